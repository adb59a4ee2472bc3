//! [`ClientChanges`]: the changes of topics, settings, ACLs, users and groups that clients have made through this broker.
//!
//! The broker writes a log line for each change that a client makes, such as a new value of a topic's setting. It notes the old
//! value when the request arrives, and logs the change when the controller or coordinator has made it. It logs nothing for a
//! request that times out, although that request may take effect later. Unlike the audit log, these lines need no authorizer and
//! never make the broker refuse a request. They contain no passwords.
//!
//! The broker tracks admin requests, such as CreateTopics, only to log what they changed. [`CLIENT_CHANGES_MAX`] limits three
//! counts: the unanswered requests that it tracks, the changes per request, and the completed changes that are not logged yet.

use super::Broker;
use super::notices::listed;
use crate::api::questions::Answer;
use crate::api::{CoordinatorJob, View};
use crate::config::{Change, Edit, Setting, Values, broker_setting, store_setting};
use crate::controller::{ClusterState, ConfigChange, ConfigResource, ConfigTarget, ControllerRequest, ControllerResponse};
use crate::coordinator::group::{self, Groups};
use crate::ids::ConnectionId;
use crate::limits::CLIENT_CHANGES_MAX;
use crate::protocol::messages::offset_commit::OffsetCommitRequest;
use crate::protocol::{ErrorCode, Text, Uuid};
use crate::security::{AccessEdit, AccessPart, Identity};
use crate::sorted::SortedMap;
use core::net::IpAddr;

/// Partitions whose offsets one change lists.
const OFFSETS_LISTED: usize = 8;
/// Stands for the value of a sensitive setting.
const HIDDEN: &str = "(hidden)";

/// One change.
#[expect(missing_docs, reason = "the names of the fields say it")]
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Changed {
    /// A topic is new.
    TopicCreated { topic: String, partitions: i32, replication_factor: i16 },
    /// A topic is gone.
    TopicDeleted { topic: String },
    /// A topic has more partitions.
    TopicGrown { topic: String, old: usize, new: i32 },
    /// A partition moves to other brokers. Without `new`, its reassignment is cancelled.
    Reassigned { topic: String, partition: i32, old: String, new: Option<String> },
    /// A setting has another value; `None` stands for the default.
    Setting { target: ConfigTarget, name: String, old: Option<String>, new: Option<String> },
    /// ACLs, users, tokens or quotas differ, in the words of the audit log.
    Access { part: AccessPart, what: String },
    /// The cluster has other brokers or controllers, or a higher level.
    Cluster { what: String },
    /// A group is gone.
    GroupDeleted { group: String },
    /// A client that is no member has committed offsets of a group, such as `0: 17 -> 5, 1: none -> 0`.
    OffsetsSet { group: String, topic: String, offsets: String },
    /// A group has lost offsets of a topic.
    OffsetsDeleted { group: String, topic: String },
}

/// The client that makes a change.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Author {
    /// Its user.
    pub principal: String,
    /// Its address.
    pub address: Option<IpAddr>,
}

/// Changes since they were last taken out.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ClientChanges {
    /// The first of them, in order. A topic that the broker creates because a client needs it has no author.
    pub listed: Vec<(Option<Author>, Changed)>,
    /// About how many more there were.
    pub left_out: u64,
}

/// Open and finished changes.
#[derive(Debug, Default)]
pub(super) struct Changes {
    /// By the number of the parked request. The controller answers even if the client has disconnected.
    open: SortedMap<u64, Open>,
    /// The group for which each connection has last committed without being a member. Consumers that assign partitions themselves
    /// do that every few seconds, so only the first commit counts as a change.
    committers: SortedMap<ConnectionId, String>,
    done: ClientChanges,
}

/// The changes that one request asks for.
#[derive(Debug)]
pub(super) struct Open {
    author: Author,
    /// Each with the place of its result in the response.
    asked: Vec<(usize, Changed)>,
    left_out: u64,
}

impl Broker {
    /// Takes the changes that clients have made.
    pub fn take_client_changes(&mut self) -> ClientChanges {
        core::mem::take(&mut self.control.changes.done)
    }
}

impl Open {
    fn new(view: &View<'_>, address: Option<IpAddr>, mut asked: impl Iterator<Item = (usize, Changed)>) -> Open {
        let author = Author { principal: Identity::principal_of(view.identity().as_deref()).to_owned(), address };
        Open { author, asked: asked.by_ref().take(CLIENT_CHANGES_MAX).collect(), left_out: asked.count() as u64 }
    }

    /// The changes of a request to the controller; `None` if it changes nothing.
    pub(super) fn of_controller(view: &View<'_>, address: Option<IpAddr>, request: &ControllerRequest) -> Option<Open> {
        let cluster = view.cluster;
        let whole = |what: String| Open::new(view, address, core::iter::once((0, Changed::Cluster { what })));
        Some(match request {
            ControllerRequest::CreateTopics { validate_only: true, .. }
            | ControllerRequest::AlterConfigs { validate_only: true, .. }
            | ControllerRequest::CreatePartitions { validate_only: true, .. }
            | ControllerRequest::Finalize { validate_only: true, .. }
            | ControllerRequest::AllocateProducerIds
            | ControllerRequest::DescribeQuorum => return None,
            // The response says all.
            ControllerRequest::CreateTopics { .. } | ControllerRequest::DeleteTopics { .. } => {
                Open::new(view, address, core::iter::empty())
            }
            ControllerRequest::AlterConfigs { changes, .. } => {
                let each = |(place, change)| settings(cluster, change).into_iter().map(move |changed| (place, changed));
                Open::new(view, address, changes.iter().enumerate().flat_map(each))
            }
            ControllerRequest::CreatePartitions { topics, .. } => {
                let grown = topics.iter().filter_map(|growth| {
                    let old = cluster.topic(&growth.name)?.partitions.len();
                    Some((0, Changed::TopicGrown { topic: growth.name.clone(), old, new: growth.count }))
                });
                Open::new(view, address, grown)
            }
            ControllerRequest::Reassign { topics, .. } => {
                let targets = topics.iter().flat_map(|topic| topic.targets.iter().map(|target| (&topic.name, target)));
                let moves = targets.enumerate().filter_map(|(place, (topic, (partition, new)))| {
                    let old = listed(cluster.topic(topic)?.partition(*partition)?.replicas.iter().copied());
                    let new = new.as_ref().map(|new| listed(new.iter().copied()));
                    Some((place, Changed::Reassigned { topic: topic.clone(), partition: *partition, old, new }))
                });
                Open::new(view, address, moves)
            }
            ControllerRequest::EditAccess(change) => Open::new(view, address, change.edits.iter().map(|edit| (0, access(edit)))),
            ControllerRequest::SetController { broker, is_voter: true, .. } => whole(format!("add controller {broker}")),
            ControllerRequest::SetController { broker, is_voter: false, .. } => whole(format!("remove controller {broker}")),
            ControllerRequest::Unregister(broker) => whole(format!("unregister broker {broker}")),
            ControllerRequest::Finalize { level, .. } => whole(format!("finalize level {level}")),
        })
    }
}

impl Changes {
    /// Whether a request to the coordinators is a change that the operator should see.
    pub(super) fn is_change(&mut self, connection: ConnectionId, job: &CoordinatorJob) -> bool {
        let CoordinatorJob::OffsetCommit(request) = job else {
            return matches!(
                job,
                CoordinatorJob::DeleteGroups(_)
                    | CoordinatorJob::OffsetDelete(_)
                    | CoordinatorJob::AlterShareGroupOffsets(_)
                    | CoordinatorJob::DeleteShareGroupOffsets(_)
            );
        };
        let group = &request.group_id[..request.group_id.floor_char_boundary(256)];
        let is_first = request.member_id.is_empty() && self.committers.get(&connection).is_none_or(|last| last != group);
        if is_first {
            self.committers.insert(connection, group.to_owned());
        }
        is_first
    }

    /// The changes of such a request. `groups` is the state of its first coordinator.
    pub(super) fn of_groups(view: &View<'_>, address: Option<IpAddr>, job: &CoordinatorJob, groups: Option<&Groups>) -> Open {
        if let CoordinatorJob::DeleteGroups(request) = job {
            let deleted = request.groups_names.iter().map(|group| Changed::GroupDeleted { group: group.to_string() });
            Open::new(view, address, deleted.enumerate())
        } else if let CoordinatorJob::OffsetCommit(request) = job {
            Open::new(view, address, offsets(view.cluster, request, groups).into_iter().map(|changed| (0, changed)))
        } else if let CoordinatorJob::OffsetDelete(request) = job {
            let topics = request.topics.iter().take(CLIENT_CHANGES_MAX).map(|topic| topic.name.to_string());
            Open::new(
                view,
                address,
                topics.map(|topic| (0, Changed::OffsetsDeleted { group: request.group_id.to_string(), topic })),
            )
        } else if let CoordinatorJob::AlterShareGroupOffsets(request) = job {
            let set = request.topics.iter().take(CLIENT_CHANGES_MAX).map(|topic| {
                let starts = topic
                    .partitions
                    .iter()
                    .take(OFFSETS_LISTED)
                    .map(|one| format!("{}: {}", one.partition_index, one.start_offset));
                let offsets = starts.collect::<Vec<_>>().join(", ");
                (0, Changed::OffsetsSet { group: request.group_id.to_string(), topic: topic.topic_name.to_string(), offsets })
            });
            Open::new(view, address, set)
        } else if let CoordinatorJob::DeleteShareGroupOffsets(request) = job {
            let topics = request.topics.iter().take(CLIENT_CHANGES_MAX).map(|topic| topic.topic_name.to_string());
            Open::new(
                view,
                address,
                topics.map(|topic| (0, Changed::OffsetsDeleted { group: request.group_id.to_string(), topic })),
            )
        } else {
            Open::new(view, address, core::iter::empty())
        }
    }

    /// Keeps the changes of a parked request until its outcome is known.
    pub(super) fn open(&mut self, number: u64, open: Option<Open>) {
        match open {
            Some(open) if self.open.len() < CLIENT_CHANGES_MAX => _ = self.open.insert(number, open),
            Some(_) => self.done.left_out += 1,
            None => {}
        }
    }

    /// The controller has answered a parked request.
    pub(super) fn controller_answered(&mut self, number: u64, response: &ControllerResponse) {
        let Some(open) = self.open.remove(&number) else { return };
        self.topics(Some(&open.author), response);
        if let ControllerResponse::AccessEdited(removed) = response {
            removed.iter().flatten().for_each(|acl| self.note(Some(&open.author), access(&AccessEdit::RemoveAcl(acl.clone()))));
        }
        self.finish(open, |place, changed| match response {
            ControllerResponse::AlterConfigs(refusals) | ControllerResponse::Reassign(refusals) => {
                refusals.get(place).is_some_and(Option::is_none)
            }
            ControllerResponse::CreatePartitions(grown) => grown
                .iter()
                .any(|one| one.refusal.is_none() && matches!(changed, Changed::TopicGrown { topic, .. } if *topic == one.name)),
            ControllerResponse::Verdict(refusal) => refusal.is_none(),
            ControllerResponse::AccessEdited(_) => true,
            ControllerResponse::CreateTopics(_)
            | ControllerResponse::DeleteTopics(_)
            | ControllerResponse::ProducerIds { .. }
            | ControllerResponse::Quorum(_)
            | ControllerResponse::Failed(_) => false,
        });
    }

    /// Notes the topics that a response has created or deleted.
    pub(super) fn topics(&mut self, author: Option<&Author>, response: &ControllerResponse) {
        if let ControllerResponse::CreateTopics(all) = response {
            for (topic, new) in all.iter().filter_map(|one| Some((one.name.clone(), one.result.as_ref().ok()?))) {
                let (partitions, replication_factor) = (new.partitions, new.replication_factor);
                self.note(author, Changed::TopicCreated { topic, partitions, replication_factor });
            }
        } else if let ControllerResponse::DeleteTopics(all) = response {
            for topic in all.iter().filter(|one| one.refusal.is_none()).filter_map(|one| one.name.clone()) {
                self.note(author, Changed::TopicDeleted { topic });
            }
        }
    }

    /// The coordinators have answered a parked request.
    pub(super) fn groups_answered(&mut self, number: u64, cluster: &ClusterState, answers: &[Result<Answer, ErrorCode>]) {
        let Some(open) = self.open.remove(&number) else { return };
        self.finish(open, |place, changed| {
            let Some(Ok(Answer::Group(answer))) = answers.get(place) else { return false };
            if let (group::Answer::OffsetCommit(response), Changed::OffsetsSet { topic, .. }) = (answer, changed) {
                let mut named = response.topics.iter().filter(|one| name_of(cluster, &one.name, one.topic_id) == Some(topic));
                named.any(|one| one.partitions.iter().any(|partition| partition.error_code == 0))
            } else if let (group::Answer::OffsetDelete(response), Changed::OffsetsDeleted { topic, .. }) = (answer, changed) {
                let mut named = response.topics.iter().filter(|one| *one.name == **topic);
                response.error_code == 0 && named.any(|one| one.partitions.iter().any(|partition| partition.error_code == 0))
            } else if let (
                group::Answer::Progress(states),
                Changed::OffsetsSet { topic, .. } | Changed::OffsetsDeleted { topic, .. },
            ) = (answer, changed)
            {
                cluster.topic(topic).is_some_and(|topic| topic.partitions.iter().any(|one| states.contains_key(&one.log_id)))
            } else {
                true
            }
        });
    }

    /// A parked request gets no answer, because its client has disconnected.
    pub(super) fn forget_request(&mut self, number: u64) {
        self.open.remove(&number);
    }

    pub(super) fn forget_connection(&mut self, connection: ConnectionId) {
        self.committers.remove(&connection);
    }

    fn finish(&mut self, Open { author, asked, left_out }: Open, is_made: impl Fn(usize, &Changed) -> bool) {
        let made: Vec<_> = asked.into_iter().filter(|(place, changed)| is_made(*place, changed)).collect();
        self.done.left_out += if made.is_empty() { 0 } else { left_out };
        made.into_iter().for_each(|(_, changed)| self.note(Some(&author), changed));
    }

    fn note(&mut self, author: Option<&Author>, changed: Changed) {
        if self.done.listed.len() < CLIENT_CHANGES_MAX {
            self.done.listed.push((author.cloned(), changed));
        } else {
            self.done.left_out += 1;
        }
    }
}

fn access(edit: &AccessEdit) -> Changed {
    Changed::Access { part: edit.part(), what: edit.to_string() }
}

/// The settings of one resource that get another value.
fn settings(cluster: &ClusterState, ConfigChange { target, change }: &ConfigChange) -> Vec<Changed> {
    let before: &Values = match target {
        ConfigTarget::Topic(name) => match cluster.topic(name) {
            Some(topic) => &topic.configs,
            None => &Values::new(),
        },
        ConfigTarget::Other(resource) => cluster.configs(resource),
    };
    let after: SortedMap<&String, Option<String>> = match change {
        Change::Replace(values) => {
            let reset = before.keys().map(|name| (name, None));
            reset.chain(values.iter().map(|(name, value)| (name, Some(value.clone())))).collect()
        }
        Change::Edit(edits) => edits.iter().map(|(name, edit)| (name, edited(edit))).collect(),
    };
    let is_of_broker = matches!(target, ConfigTarget::Other(ConfigResource::Broker(_) | ConfigResource::AllBrokers));
    let changed = after.into_iter().filter(|(name, new)| before.get(*name) != new.as_ref()).map(|(name, new)| {
        // As in DescribeConfigs, an unknown setting of a broker may be a secret.
        let setting = broker_setting(name).or_else(|| Some(store_setting(name)?.1));
        let is_hidden = is_of_broker && setting.is_none_or(Setting::is_sensitive);
        let shown = |value: Option<String>| value.map(|value| if is_hidden { HIDDEN.to_owned() } else { value });
        Changed::Setting { target: target.clone(), name: name.clone(), old: shown(before.get(name).cloned()), new: shown(new) }
    });
    changed.collect()
}

fn edited(edit: &Edit) -> Option<String> {
    match edit {
        Edit::Set(value) => Some(value.clone()),
        Edit::Delete => None,
        Edit::Append(items) => Some(format!("the same with {items}")),
        Edit::Subtract(items) => Some(format!("the same without {items}")),
    }
}

/// One change for each topic of a commit.
fn offsets(cluster: &ClusterState, request: &OffsetCommitRequest, groups: Option<&Groups>) -> Vec<Changed> {
    let changed = request.topics.iter().take(CLIENT_CHANGES_MAX).filter_map(|asked| {
        let topic = name_of(cluster, &asked.name, asked.topic_id)?;
        let one = asked.partitions.iter().take(OFFSETS_LISTED).map(|one| {
            let old = groups.and_then(|groups| groups.committed(&request.group_id, topic, one.partition_index));
            let old = old.map_or_else(|| "none".to_owned(), |offset| offset.to_string());
            format!("{}: {old} -> {}", one.partition_index, one.committed_offset)
        });
        let more = asked.partitions.len().checked_sub(OFFSETS_LISTED).filter(|more| *more > 0).map(|more| format!("{more} more"));
        let offsets = one.chain(more).collect::<Vec<_>>().join(", ");
        Some(Changed::OffsetsSet { group: request.group_id.to_string(), topic: topic.clone(), offsets })
    });
    changed.collect()
}

fn name_of<'a>(cluster: &'a ClusterState, name: &Text, id: Uuid) -> Option<&'a String> {
    if id.is_zero() { cluster.topic(name) } else { cluster.topic_by_id(id.into()) }.map(|topic| &topic.name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_setting_shows_no_value() {
        let edits =
            ["ssl.key.password", "listener.name.x.plain.sasl.jaas.config"].map(|name| (name.to_owned(), Edit::Set("pw".into())));
        let change = ConfigChange { target: ConfigTarget::Other(ConfigResource::AllBrokers), change: Change::Edit(edits.into()) };
        let changed = settings(&ClusterState::default(), &change);
        assert_eq!(changed.len(), 2);
        assert!(changed.iter().all(|one| matches!(one, Changed::Setting { old: None, new: Some(new), .. } if new == HIDDEN)));
    }

    #[test]
    fn changes_that_the_shell_does_not_take_have_a_bound() {
        let mut changes = Changes::default();
        (0..=CLIENT_CHANGES_MAX).for_each(|_| changes.note(None, Changed::TopicDeleted { topic: "orders".into() }));
        assert_eq!((changes.done.listed.len(), changes.done.left_out), (CLIENT_CHANGES_MAX, 1));
    }
}
