//! Holds the cluster metadata: the result of applying all records (*commands*) of the metadata log (log 0) in order.
//!
//! [`ClusterState::apply`] depends only on the current metadata and the record (*command*), so all brokers come to the same
//! state. They all ignore a record that is invalid in the current state. Such a record can come from a race between the old and
//! the new active controller, or from a later release of Ottla.
//!
//! Invariants of the cluster metadata:
//! - The indexes `names` and `collisions` list exactly the topics in `topics`, and `logs` lists exactly their partitions.
//! - Every log id is below `next_log`, which is at least 1. Log ids are unique, and so are producer ids.
//! - Every partition has at least one replica. Its replicas are on different brokers, which are all registered.
//! - A recreated topic reuses no leader epoch of the deleted one, unless one of its partitions had more than
//!   [`LEADER_EPOCHS_AHEAD`](crate::limits::LEADER_EPOCHS_AHEAD) elections that were not yet reported to the controller.
//! - `bytes` is the size of all topics and settings in a snapshot.
//!
//! This state has the same role as Kafka's `MetadataImage`.

mod access;
mod bytes;
mod deleted_epochs;
mod difference;
mod elastic;
mod epochs;
mod invariants;

use super::command::{Command, NewPartition, Registration, RequestId};
use super::config_resource::ConfigResource;
use super::topic_name::{check_topic_name, collision_key};
use crate::config::{BrokerLayers, Values};
use crate::ids::{BrokerId, ClusterBirth, LeaderEpoch, LogId, TopicId};
use crate::limits::{CLUSTER_STATE_BYTES_MAX, CONFIG_RESOURCES_MAX, DELETED_TOPICS_REMEMBERED};
use crate::sorted::{SortedMap, SortedSet};
use access::AccessState;
use core::ops::Bound;
use deleted_epochs::DeletedEpochs;
use elastic::Elastic;
use std::collections::VecDeque;

/// Brokers, topics, partitions and counters, equal on every broker that applied the same commands.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClusterState {
    birth: ClusterBirth,
    brokers: SortedMap<BrokerId, BrokerState>,
    topics: SortedMap<String, TopicState>,
    names: SortedMap<TopicId, String>,
    collisions: SortedMap<String, String>,
    logs: SortedMap<LogId, (TopicId, i32)>,
    next_log: LogId,
    next_producer_id: i64,
    deleted: VecDeque<DeletedTopic>,
    deleted_epochs: DeletedEpochs,
    elastic: Elastic,
    access: AccessState,
    /// Without empty entries.
    configs: SortedMap<ConfigResource, Values>,
    /// About the bytes of all topics and settings in a snapshot.
    bytes: usize,
}

/// A registered broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BrokerState {
    /// Its last registration.
    pub registration: Registration,
    /// It has stopped, or has sent no heartbeat for `broker.session.timeout.ms`.
    pub is_fenced: bool,
    /// The first log that is newer than the broker's data folder. The replicas of older logs may have been in a folder that the
    /// broker lost.
    pub logs_from: LogId,
    /// No leader had an epoch above this one in the data folders that this broker lost; -1 if it lost none.
    pub lost_epoch_max: LeaderEpoch,
}

/// A topic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TopicState {
    /// Its name.
    pub name: String,
    /// Its id.
    pub id: TopicId,
    /// Overrides by name.
    pub configs: SortedMap<String, String>,
    /// Partition n is entry n.
    pub partitions: Vec<PartitionState>,
    /// The request that created it.
    pub created_by: RequestId,
    /// The request that last added partitions; the default if none did.
    pub grown_by: RequestId,
    /// No leader of an earlier topic with this name had an epoch above this one; -1 if there was none. Each partition's first
    /// leader begins above it.
    pub earlier_epoch_max: LeaderEpoch,
}

/// A partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PartitionState {
    /// Its raft group.
    pub log_id: LogId,
    /// Its replicas, the preferred leader first.
    pub replicas: Vec<BrokerId>,
}

/// A deleted topic. The controller remembers it for a while, so that a repeated request finds its own work.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DeletedTopic {
    /// Its name.
    pub name: String,
    /// Its id.
    pub id: TopicId,
    /// The request that deleted it.
    pub deleted_by: RequestId,
}

/// What a command changed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Change {
    /// The command is illegal here.
    Ignored,
    /// The rest of the broker need not know the change.
    Quiet,
    /// The cluster has its birth number.
    Begun(ClusterBirth),
    /// A broker's entry changed.
    Broker(BrokerId),
    /// The cluster has a higher level.
    Finalized,
    /// A profile is new, changed or gone.
    Profiles,
    /// These logs have other assignments.
    Assigned(Vec<LogId>),
    /// There is a new topic.
    TopicCreated(TopicId),
    /// A topic has more partitions.
    PartitionsAdded {
        topic: TopicId,
        /// The first new one; all after it are new.
        first: usize,
    },
    /// A topic has other overrides.
    TopicConfigs(TopicId),
    /// A resource that is no topic has other settings.
    Configs(ConfigResource),
    /// This topic was deleted.
    TopicDeleted(Box<TopicState>),
}

impl TopicState {
    /// One of its partitions.
    #[must_use]
    pub fn partition(&self, number: i32) -> Option<&PartitionState> {
        self.partitions.get(usize::try_from(number).ok()?)
    }
}

impl PartitionState {
    /// Whether `replicas` has all its replicas, each once.
    pub(super) fn is_order(&self, replicas: &[BrokerId]) -> bool {
        let sorted = |replicas: &[BrokerId]| replicas.iter().copied().collect::<SortedSet<_>>();
        replicas.len() == self.replicas.len() && sorted(replicas) == sorted(&self.replicas)
    }

    fn new(partition: &NewPartition) -> PartitionState {
        PartitionState { log_id: partition.log_id, replicas: partition.replicas.clone() }
    }
}

impl Default for ClusterState {
    fn default() -> Self {
        ClusterState {
            birth: ClusterBirth(0),
            brokers: SortedMap::new(),
            topics: SortedMap::new(),
            names: SortedMap::new(),
            collisions: SortedMap::new(),
            logs: SortedMap::new(),
            next_log: LogId(LogId::CONTROLLER.0 + 1),
            next_producer_id: 0,
            deleted: VecDeque::new(),
            deleted_epochs: DeletedEpochs::default(),
            configs: SortedMap::new(),
            elastic: Elastic::default(),
            access: AccessState::default(),
            bytes: 0,
        }
    }
}

impl ClusterState {
    /// The birth number of the cluster; 0 until its first leader has drawn one.
    #[must_use]
    pub fn birth(&self) -> ClusterBirth {
        self.birth
    }
    /// A topic by name.
    #[must_use]
    pub fn topic(&self, name: &str) -> Option<&TopicState> {
        self.topics.get(name)
    }
    /// A topic by id.
    #[must_use]
    pub fn topic_by_id(&self, id: TopicId) -> Option<&TopicState> {
        self.names.get(&id).and_then(|name| self.topics.get(name))
    }
    /// All topics by name, ascending.
    pub fn topics(&self) -> impl Iterator<Item = &TopicState> {
        self.topics.values()
    }
    /// All topics whose names come after this one, ascending.
    pub fn topics_after(&self, name: &str) -> impl Iterator<Item = &TopicState> {
        self.topics.range::<str, _>((Bound::Excluded(name), Bound::Unbounded)).map(|(_, topic)| topic)
    }
    /// Two numbers that tell whether topics or partitions have changed. New ones raise the first, and deletions lower the second.
    #[must_use]
    pub fn topics_revision(&self) -> (LogId, usize) {
        (self.next_log, self.topics.len())
    }
    /// The log of a partition.
    #[must_use]
    pub fn log_of(&self, topic: &str, partition: i32) -> Option<LogId> {
        Some(self.topic(topic)?.partition(partition)?.log_id)
    }
    /// The partition a log replicates.
    #[must_use]
    pub fn partition_of(&self, log_id: LogId) -> Option<(TopicId, i32)> {
        self.logs.get(&log_id).copied()
    }
    /// Whether a log's partition has existed, and is gone.
    #[must_use]
    pub fn has_deleted(&self, log_id: LogId) -> bool {
        log_id != LogId::CONTROLLER && log_id < self.next_log && self.partition_of(log_id).is_none()
    }
    /// A broker, live or fenced.
    #[must_use]
    pub fn broker(&self, id: BrokerId) -> Option<&BrokerState> {
        self.brokers.get(&id)
    }
    /// All brokers, ascending.
    pub fn brokers(&self) -> impl Iterator<Item = &BrokerState> {
        self.brokers.values()
    }
    /// All brokers that are not fenced, ascending.
    pub fn live_brokers(&self) -> impl Iterator<Item = &BrokerState> {
        self.brokers.values().filter(|broker| !broker.is_fenced)
    }
    /// The log the next partition gets.
    #[must_use]
    pub fn next_log(&self) -> LogId {
        self.next_log
    }
    /// The first producer id of the next block.
    #[must_use]
    pub fn next_producer_id(&self) -> i64 {
        self.next_producer_id
    }
    /// Settings of a resource at run time; empty if it has none.
    #[must_use]
    pub fn configs(&self, resource: &ConfigResource) -> &Values {
        static NONE: Values = Values::new();
        self.configs.get(resource).unwrap_or(&NONE)
    }
    /// All resources with settings at run time, topics apart, ascending.
    pub fn config_resources(&self) -> impl Iterator<Item = &ConfigResource> {
        self.configs.keys()
    }
    /// About the bytes of all topics and settings in a snapshot. [`CLUSTER_STATE_BYTES_MAX`] bounds them.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes
    }
    /// Whether the state has reached its limit, so that clients can't add anything.
    pub(super) fn is_full(&self) -> bool {
        self.bytes >= CLUSTER_STATE_BYTES_MAX
    }
    /// The sources of the settings of a broker with this file.
    #[must_use]
    pub fn broker_layers<'a>(&'a self, broker: BrokerId, file: &'a Values) -> BrokerLayers<'a> {
        let own = self.configs(&ConfigResource::Broker(broker));
        BrokerLayers { own, cluster: self.configs(&ConfigResource::AllBrokers), file }
    }
    /// The topic whose name differs from `name` in `.` and `_` only.
    pub(super) fn colliding(&self, name: &str) -> Option<&str> {
        self.collisions.get(&collision_key(name)).map(String::as_str).filter(|other| *other != name)
    }
    /// The name of a topic that was deleted not long ago.
    #[must_use]
    pub fn deleted(&self, id: TopicId) -> Option<&str> {
        self.deleted.iter().find(|topic| topic.id == id).map(|topic| topic.name.as_str())
    }
    /// A topic that an earlier copy of this request deleted.
    pub(super) fn deleted_by(&self, request: RequestId, is_it: impl Fn(&DeletedTopic) -> bool) -> Option<&DeletedTopic> {
        self.deleted.iter().find(|topic| topic.deleted_by == request && is_it(topic))
    }

    /// Applies one command.
    pub(super) fn apply(&mut self, command: &Command) -> Change {
        match command {
            Command::RegisterBroker(registration) => self.register(registration),
            Command::FenceBroker { id, incarnation } => self.fence(*id, *incarnation),
            Command::CreateTopic { name, id, configs, partitions, origin } => {
                let topic = TopicState {
                    name: name.clone(),
                    id: *id,
                    configs: configs.iter().cloned().collect(),
                    partitions: partitions.iter().map(PartitionState::new).collect(),
                    created_by: *origin,
                    grown_by: RequestId::default(),
                    earlier_epoch_max: LeaderEpoch::NONE,
                };
                self.create(topic)
            }
            Command::DeleteTopic { id, origin } => self.delete(*id, *origin),
            Command::ProducerIdBlock { broker, first, length } => self.give_producer_ids(*broker, *first, *length),
            Command::SetTopicConfigs { id, configs } => self.set_topic_configs(*id, configs.iter().cloned().collect()),
            Command::SetConfigs { resource, configs } => self.set_configs(resource, configs.iter().cloned().collect()),
            Command::EditTopicConfigs { id, edits } => self.edit_topic_configs(*id, edits),
            Command::EditConfigs { resource, edits } => self.set_configs(resource, edited(self.configs(resource), edits)),
            Command::AddPartitions { id, partitions, origin } => self.grow(*id, partitions, *origin),
            Command::OrderReplicas { id, orders } => self.order_replicas(*id, orders),
            Command::BeginCluster(birth) => self.begin(*birth),
            Command::Finalize { level, voters } => self.finalize(*level, voters),
            Command::SetProfile(broker, profile) => self.set_profile(*broker, profile),
            Command::Assign(assignments) => self.assign(assignments),
            Command::UnregisterBroker(broker) => self.unregister(*broker),
            Command::Pin(logs) => self.pin(logs),
            Command::EditAccess { edits, origin } => self.edit_access(edits, *origin),
        }
    }

    fn begin(&mut self, birth: ClusterBirth) -> Change {
        if self.birth != ClusterBirth(0) || birth == ClusterBirth(0) {
            return Change::Ignored;
        }
        self.birth = birth;
        Change::Begun(birth)
    }

    fn register(&mut self, registration: &Registration) -> Change {
        if registration.id.0 < 0 {
            return Change::Ignored;
        }
        let before = self.brokers.get(&registration.id);
        let (logs_from, lost_epoch_max) = match before {
            None => (self.next_log, LeaderEpoch::NONE),
            Some(before) if before.registration.directory == registration.directory => (before.logs_from, before.lost_epoch_max),
            Some(before) => (self.next_log, self.epoch_max_on(before)),
        };
        let entry = BrokerState { registration: registration.clone(), is_fenced: false, logs_from, lost_epoch_max };
        if before == Some(&entry) {
            return Change::Quiet;
        }
        self.brokers.insert(registration.id, entry);
        Change::Broker(registration.id)
    }

    fn fence(&mut self, id: BrokerId, incarnation: u64) -> Change {
        match self.brokers.get_mut(&id) {
            Some(broker) if broker.registration.incarnation == incarnation && !broker.is_fenced => {
                broker.is_fenced = true;
                Change::Broker(id)
            }
            Some(_) | None => Change::Ignored,
        }
    }

    fn create(&mut self, mut topic: TopicState) -> Change {
        if !self.may_create(&topic) {
            return Change::Ignored;
        }
        topic.earlier_epoch_max = self.deleted_epochs.take(&topic.name);
        let id = topic.id;
        for (number, partition) in (0..).zip(&topic.partitions) {
            let replaced = self.logs.insert(partition.log_id, (id, number));
            assert!(replaced.is_none(), "log {} was given twice", partition.log_id);
            self.next_log = LogId(partition.log_id.0 + 1);
        }
        self.bytes += bytes::of_topic(&topic);
        self.names.insert(id, topic.name.clone());
        self.collisions.insert(collision_key(&topic.name), topic.name.clone());
        self.topics.insert(topic.name.clone(), topic);
        Change::TopicCreated(id)
    }

    fn grow(&mut self, id: TopicId, partitions: &[NewPartition], origin: RequestId) -> Change {
        let added: Vec<PartitionState> = partitions.iter().map(PartitionState::new).collect();
        let Some(topic) = self.topic_by_id(id).filter(|_| self.may_add(&added)) else { return Change::Ignored };
        let (name, first) = (topic.name.clone(), topic.partitions.len());
        if i32::try_from(first + added.len()).is_err() {
            return Change::Ignored;
        }
        for (number, partition) in (first..).zip(&added) {
            let number = i32::try_from(number).expect("it was just checked");
            let replaced = self.logs.insert(partition.log_id, (id, number));
            assert!(replaced.is_none(), "log {} was given twice", partition.log_id);
            self.next_log = LogId(partition.log_id.0 + 1);
        }
        self.bytes += bytes::of_partitions(&added);
        let topic = self.topics.get_mut(&name).expect("names and topics hold the same topics");
        topic.partitions.extend(added);
        topic.grown_by = origin;
        Change::PartitionsAdded { topic: id, first }
    }

    /// Only for partitions whose members have never changed.
    fn order_replicas(&mut self, id: TopicId, orders: &[(i32, Vec<BrokerId>)]) -> Change {
        let Some(topic) = self.names.get(&id).and_then(|name| self.topics.get_mut(name)) else { return Change::Ignored };
        let is_legal = orders.iter().all(|(number, order)| {
            topic.partition(*number).is_some_and(|p| p.is_order(order) && !self.elastic.assignments.contains_key(&p.log_id))
        });
        if orders.is_empty() || !is_legal {
            return Change::Ignored;
        }
        for (number, order) in orders {
            let place = usize::try_from(*number).expect("there is such a partition");
            topic.partitions[place].replicas.clone_from(order);
        }
        Change::Quiet
    }

    fn set_topic_configs(&mut self, id: TopicId, configs: Values) -> Change {
        let Some(topic) = self.names.get(&id).and_then(|name| self.topics.get_mut(name)) else { return Change::Ignored };
        self.bytes = self.bytes + bytes::of_values(&configs) - bytes::of_values(&topic.configs);
        topic.configs = configs;
        Change::TopicConfigs(id)
    }

    fn edit_topic_configs(&mut self, id: TopicId, edits: &[(String, Option<String>)]) -> Change {
        match self.topic_by_id(id) {
            Some(topic) => self.set_topic_configs(id, edited(&topic.configs, edits)),
            None => Change::Ignored,
        }
    }

    /// Replaces all settings of a resource.
    fn set_configs(&mut self, resource: &ConfigResource, configs: Values) -> Change {
        let is_new = !self.configs.contains_key(resource);
        if is_new && !configs.is_empty() && self.configs.len() >= CONFIG_RESOURCES_MAX {
            return Change::Ignored;
        }
        self.bytes += bytes::of_resource(resource, &configs);
        let before =
            if configs.is_empty() { self.configs.remove(resource) } else { self.configs.insert(resource.clone(), configs) };
        self.bytes -= before.map_or(0, |before| bytes::of_resource(resource, &before));
        Change::Configs(resource.clone())
    }

    /// Whether these may be partitions of a topic: the next logs, each with a good list of replicas.
    fn may_add(&self, partitions: &[PartitionState]) -> bool {
        let are_logs_next = (self.next_log.0..).zip(partitions).all(|(next, p)| p.log_id.0 == next);
        let is_good_list = |replicas: &[BrokerId]| {
            let distinct: SortedSet<_> = replicas.iter().collect();
            !replicas.is_empty() && distinct.len() == replicas.len() && replicas.iter().all(|b| self.brokers.contains_key(b))
        };
        !partitions.is_empty() && are_logs_next && partitions.iter().all(|p| is_good_list(&p.replicas))
    }

    fn may_create(&self, topic: &TopicState) -> bool {
        check_topic_name(&topic.name).is_ok()
            && topic.id != TopicId(0)
            && !self.names.contains_key(&topic.id)
            && !self.collisions.contains_key(&collision_key(&topic.name))
            && i32::try_from(topic.partitions.len()).is_ok()
            && self.may_add(&topic.partitions)
    }

    fn delete(&mut self, id: TopicId, origin: RequestId) -> Change {
        let Some(name) = self.names.remove(&id) else { return Change::Ignored };
        self.collisions.remove(&collision_key(&name));
        let topic = self.topics.remove(&name).expect("names and topics hold the same topics");
        self.bytes -= bytes::of_topic(&topic);
        for partition in &topic.partitions {
            self.logs.remove(&partition.log_id);
            self.elastic.pinned.remove(&partition.log_id);
            self.bytes -= self.elastic.assignments.remove(&partition.log_id).as_ref().map_or(0, bytes::of_assignment);
        }
        self.deleted_epochs.remember(&name, self.epoch_max_of(&topic));
        self.deleted.push_back(DeletedTopic { name, id, deleted_by: origin });
        if self.deleted.len() > DELETED_TOPICS_REMEMBERED {
            self.deleted.pop_front();
        }
        Change::TopicDeleted(Box::new(topic))
    }

    fn give_producer_ids(&mut self, broker: BrokerId, first: i64, length: i32) -> Change {
        let end = first.checked_add(i64::from(length)).filter(|end| *end > first);
        match end {
            Some(end) if first == self.next_producer_id && self.brokers.contains_key(&broker) => {
                self.next_producer_id = end;
                Change::Quiet
            }
            Some(_) | None => Change::Ignored,
        }
    }
}

/// Settings after these edits; `None` deletes a setting.
fn edited(settings: &Values, edits: &[(String, Option<String>)]) -> Values {
    let mut settings = settings.clone();
    for (name, value) in edits {
        match value {
            Some(value) => _ = settings.insert(name.clone(), value.clone()),
            None => _ = settings.remove(name),
        }
    }
    settings
}

#[cfg(test)]
mod tests;
