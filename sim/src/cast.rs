//! Collects the simulated clients and their operations from a plan (the description of a test run). Derives from them which
//! topics may change, and which settings the brokers need.
//!
//! The simulator rejects a plan (the description of a test run) if it could not check the results of one of its clients. An
//! example is a request that names a topic which the plan deletes and creates again. Removing a client operation never makes a
//! valid plan invalid, so `sim shrink` may remove any of them to minimize a failing test.

use crate::agenda::Agenda;
use crate::importer::IMPORTED_TOPIC;
use crate::workload::TopicPlan;
use ottla_core::security::SCHEMAS_TOPIC;
use ottla_plan::time::{self, SECOND};
use ottla_plan::{ClientKind, Error, Fate, Operation, OperationKind, Setting, Sharing};

/// The number of the client that every run has. A plan's clients have smaller ones. Network delays depend on these numbers, so
/// this one does not depend on the plan.
pub(crate) const INSPECTOR: usize = 40;
/// The longest timeout of a client. A healed cluster has to wait for several of them, and must still recover in time.
const TIMEOUT_US_MAX: u64 = 6 * SECOND;

/// The settings of brokers in a plan that does not state them. With Kafka's defaults, a run would be over before a group forms.
const SETTINGS: [(&str, &str); 9] = [
    ("group.consumer.assignment.interval.ms", "0"),
    ("group.consumer.min.heartbeat.interval.ms", "100"),
    ("group.consumer.min.session.timeout.ms", "100"),
    ("group.initial.rebalance.delay.ms", "0"),
    ("group.min.session.timeout.ms", "100"),
    // The checks of groups read the whole log of their offsets.
    ("log.cleaner.min.compaction.lag.ms", "86400000"),
    ("offsets.topic.num.partitions", "1"),
    ("transaction.abort.timed.out.transaction.cleanup.interval.ms", "500"),
    ("transaction.state.log.num.partitions", "1"),
];
const CONSUMER_SESSION: &str = "group.consumer.session.timeout.ms";
const ONLY_REGISTRIES: &str = "Only a client that is `registry` reads and writes `_schemas`. Use another topic.";

/// One client and its operations, in their order.
#[derive(Clone, Debug)]
pub(crate) struct Role {
    pub(crate) id: usize,
    pub(crate) kind: ClientKind,
    pub(crate) operations: Vec<Operation>,
}

/// All clients of a run, by number.
#[derive(Clone, Debug, Default)]
pub(crate) struct Cast {
    pub(crate) roles: Vec<Role>,
    /// The topic of the schema registries. The other clients and their checks don't know it, because its values are no numbers.
    pub(crate) schemas_topic: Option<TopicPlan>,
    /// The settings `members.migrate` and `members.regex`.
    pub(crate) migrates: bool,
    pub(crate) uses_regex: bool,
    /// The groups that the setting `members.streams` applies to.
    pub(crate) streams_groups: Vec<String>,
    /// The session timeout of the consumer protocol. The brokers have one for all members.
    pub(crate) consumer_session_us: u64,
}

impl Role {
    pub(crate) fn agenda(&self, seed: u64) -> Agenda {
        Agenda::new(seed, self.id, self.operations.clone())
    }

    /// Its group or its transactional id. A transactional producer commits offsets for a group of that name.
    fn group(&self) -> Option<&str> {
        let (ClientKind::Member { group: name, .. }
        | ClientKind::Share { group: name, .. }
        | ClientKind::Transactional { id: name, .. }) = &self.kind
        else {
            return None;
        };
        Some(name)
    }
}

impl Cast {
    /// The clients of a checked plan. Marks the topics that their operations change, and adds the settings that they need.
    /// Takes `_schemas` out of the topics.
    pub(crate) fn of(
        plan: &ottla_plan::Plan,
        topics: &mut Vec<TopicPlan>,
        settings: &mut Vec<(String, String)>,
    ) -> Result<Cast, Error> {
        for operation in &plan.operations {
            for topic in topics.iter_mut() {
                let is_it = |name: &String| *name == topic.name;
                topic.is_late |= matches!(&operation.kind, OperationKind::CreateTopic { topic: name } if is_it(name));
                topic.is_mortal |= matches!(&operation.kind, OperationKind::RecreateTopic { topic: name } if is_it(name));
                topic.is_retiered |= matches!(&operation.kind, OperationKind::Tier { topic: name, .. } if is_it(name));
                topic.is_shortened |= matches!(&operation.kind, OperationKind::DeleteRecords { topic: name, .. } if is_it(name));
            }
        }
        let schemas_topic = topics.iter().position(|topic| topic.name == SCHEMAS_TOPIC).map(|place| topics.remove(place));
        let (migrates, uses_regex) = (plan.is(Setting::MembersMigrate), plan.is(Setting::MembersUseRegex));
        let mut cast = Cast { schemas_topic, migrates, uses_regex, ..Cast::default() };
        if plan.is(Setting::MembersRunStreams) {
            cast.streams_groups = possible_streams_groups(plan);
        }
        for client in &plan.clients {
            let operations = plan.operations.iter().filter(|operation| operation.client == client.id).cloned().collect();
            let role = Role { id: client.id, kind: client.kind.clone(), operations };
            cast.check(plan, &role).map_err(|why| Error::of_plan(format!("`{}`: {why}", client.write(plan.first_id()))))?;
            for operation in &role.operations {
                check_topic(&role.kind, &operation.kind, topics)
                    .map_err(|why| Error::of_plan(format!("`{}`: {why}", operation.write(plan.first_id()))))?;
            }
            // The final checks use each group, but other clients without operations do nothing.
            if !role.operations.is_empty() || matches!(role.kind, ClientKind::Member { .. }) {
                cast.roles.push(role);
            }
        }
        cast.add_settings(settings);
        cast.add_streams_settings(settings);
        Ok(cast)
    }

    fn check(&self, plan: &ottla_plan::Plan, role: &Role) -> Result<(), String> {
        let longest_us = match &role.kind {
            ClientKind::Plain { timeout_us: us, .. }
            | ClientKind::Idempotent { timeout_us: us, .. }
            | ClientKind::Transactional { timeout_us: us, .. }
            | ClientKind::Share { lock_us: us, .. }
            | ClientKind::Registry { timeout_us: us }
            | ClientKind::Member { rebalance_us: us, .. } => *us,
            ClientKind::ReadCommitted {}
            | ClientKind::Admin {}
            | ClientKind::Import {}
            | ClientKind::Resetter { .. }
            | ClientKind::Tally {} => 0,
        };
        let kind = |role: &Role| core::mem::discriminant(&role.kind);
        let clashes = |other: &Role| role.group().is_some() && other.group() == role.group() && kind(other) != kind(role);
        if role.id >= INSPECTOR {
            Err(format!("The simulator has clients with the numbers 0 to {}.", INSPECTOR - 1))
        } else if longest_us > TIMEOUT_US_MAX {
            Err(format!("The simulator needs timeouts of at most {}.", time::write(TIMEOUT_US_MAX)))
        } else if matches!(role.kind, ClientKind::Transactional { has_old_protocol: true, .. }) && has_late_requests(plan) {
            Err("With the old protocol, a late request may hit the next transaction. Remove late frames, or all other faults."
                .into())
        } else if matches!(role.kind, ClientKind::Share { .. } | ClientKind::Resetter { .. }) && plan.is(Setting::Outdated) {
            Err("The previous release has no share groups.".into())
        } else if self.roles.iter().any(clashes) {
            Err("A group and a transactional id need different names.".into())
        } else if let ClientKind::Import {} = role.kind {
            let is_taken =
                plan.topics.iter().any(|it| it.name == IMPORTED_TOPIC) || self.roles.iter().any(|it| it.kind == role.kind);
            let is_possible = !is_taken && plan.brokers() >= 3 && !plan.is(Setting::Outdated);
            is_possible
                .then_some(())
                .ok_or(format!("An importer needs three brokers that are not outdated, and `{IMPORTED_TOPIC}` for itself."))
        } else if let ClientKind::Registry { .. } = role.kind {
            self.check_schemas_topic()
        } else if matches!(&role.kind, ClientKind::Member { topics, .. } if topics.iter().any(|name| name == SCHEMAS_TOPIC)) {
            Err(ONLY_REGISTRIES.into())
        } else {
            Ok(())
        }
    }

    /// The topic must keep its records and its tombstones, as the real one does.
    fn check_schemas_topic(&self) -> Result<(), String> {
        match &self.schemas_topic {
            Some(topic) if topic.is_frail => Err("The topic `_schemas` may lose its only replica. Give it two replicas.".into()),
            Some(topic) if topic.has_retention() || topic.configs.iter().any(|(name, _)| name == "delete.retention.ms") => {
                Err("A registry must see all changes. Remove retention.bytes and delete.retention.ms from `_schemas`.".into())
            }
            Some(_) | None => Ok(()),
        }
    }

    fn add_settings(&mut self, settings: &mut Vec<(String, String)>) {
        if self.roles.iter().any(|role| matches!(role.kind, ClientKind::Share { .. })) {
            settings.push(("group.share.min.record.lock.duration.ms".into(), "1000".into()));
        }
        let stated = settings.iter().find(|(name, _)| name == CONSUMER_SESSION).and_then(|(_, ms)| ms.parse::<u64>().ok());
        let first = self.roles.iter().find_map(|role| {
            let ClientKind::Member { sharing: Sharing::Assigned, session_us, .. } = role.kind else { return None };
            Some(session_us / 1_000)
        });
        let session_ms = stated.or(first).unwrap_or(2_000);
        self.consumer_session_us = session_ms.saturating_mul(1_000).min(time::TIME_MAX);
        let session = [(CONSUMER_SESSION, session_ms), ("group.consumer.heartbeat.interval.ms", session_ms / 3)];
        let all = SETTINGS.map(|(name, value)| (name, value.to_string())).into_iter();
        for (name, value) in all.chain(session.map(|(name, ms)| (name, ms.to_string()))) {
            if settings.iter().all(|(stated, _)| stated != name) {
                settings.push((name.into(), value));
            }
        }
    }

    /// Streams groups get the timeouts and intervals of consumer groups.
    fn add_streams_settings(&self, settings: &mut Vec<(String, String)>) {
        if self.streams_groups.is_empty() {
            return;
        }
        let same = settings.iter().filter_map(|(name, value)| Some((name.strip_prefix("group.consumer.")?, value.as_str())));
        let all = same.chain([("num.standby.replicas", "1"), ("initial.rebalance.delay.ms", "100")]);
        let all: Vec<_> = all.map(|(name, value)| (format!("group.streams.{name}"), value.to_owned())).collect();
        settings.extend(all);
    }

    /// Whether a client acts for its group or its transactional id after the faults end. The one with the smallest number does.
    /// A producer whose last transaction ends in a crash stays away, so the coordinator has to end that transaction.
    pub(crate) fn is_last(&self, role: &Role) -> bool {
        let stays_away = |role: &Role| {
            role.operations.last().is_some_and(|last| matches!(last.kind, OperationKind::Transaction { fate: Fate::Crash, .. }))
        };
        self.roles
            .iter()
            .find(|other| other.group() == role.group() && !stays_away(other))
            .is_some_and(|first| first.id == role.id)
    }

    /// Number of clients that may write records, or reset a share group.
    pub(crate) fn producers(&self) -> usize {
        let writes = |role: &&Role| {
            matches!(
                role.kind,
                ClientKind::Plain { .. }
                    | ClientKind::Idempotent { .. }
                    | ClientKind::Import {}
                    | ClientKind::Resetter { .. }
                    | ClientKind::Transactional { .. }
            )
        };
        self.roles.iter().filter(writes).count() + self.registries()
    }

    /// Number of schema registries.
    pub(crate) fn registries(&self) -> usize {
        self.roles.iter().filter(|role| matches!(role.kind, ClientKind::Registry { .. })).count()
    }

    /// Number of consumer groups and share groups.
    pub(crate) fn groups(&self) -> usize {
        self.roles
            .iter()
            .filter(|role| matches!(role.kind, ClientKind::Member { .. } | ClientKind::Share { .. }) && self.is_last(role))
            .count()
    }

    /// The topics that transactions write to.
    pub(crate) fn topics_of_transactions(&self) -> Vec<String> {
        let producers = self.roles.iter().filter(|role| matches!(role.kind, ClientKind::Transactional { .. }));
        let mut topics: Vec<String> =
            producers.flat_map(|role| &role.operations).filter_map(|it| Some(it.kind.place()?.0)).collect();
        topics.sort();
        topics.dedup();
        topics
    }

    /// Whether an operator replaces a broker with a new one.
    pub(crate) fn replaces_brokers(&self) -> bool {
        self.roles.iter().flat_map(|role| &role.operations).any(|it| matches!(it.kind, OperationKind::ReplaceBroker { .. }))
    }

    /// The operations of all operators.
    pub(crate) fn operator(&self, seed: u64) -> Agenda {
        let admins = self.roles.iter().filter(|role| role.kind == ClientKind::Admin {});
        let mut operations: Vec<Operation> = admins.flat_map(|role| role.operations.clone()).collect();
        operations.sort_by_key(|operation| operation.at);
        Agenda::new(seed, INSPECTOR, operations)
    }

    /// The operations of each client of the tally.
    pub(crate) fn tallies(&self, seed: u64) -> Vec<Agenda> {
        self.roles.iter().filter(|role| role.kind == ClientKind::Tally {}).map(|role| role.agenda(seed)).collect()
    }
}

/// The groups that can be streams groups. Their members need one topology, and the newest format level. Tasks name their topics, so
/// the checks could not tell two lives of a topic apart.
pub(crate) fn possible_streams_groups(plan: &ottla_plan::Plan) -> Vec<String> {
    let members = plan.clients.iter().filter_map(|client| {
        let ClientKind::Member { group, topics, sharing, .. } = &client.kind else { return None };
        Some((group, topics, *sharing))
    });
    let is_mortal = |name: &String| {
        plan.operations.iter().any(|it| matches!(&it.kind, OperationKind::RecreateTopic { topic } if topic == name))
    };
    let possible = members.clone().filter(|(group, topics, _)| {
        let is_uniform = members.clone().all(|other| other.0 != *group || other == (*group, *topics, Sharing::Assigned));
        is_uniform && !topics.iter().any(is_mortal) && !plan.is(Setting::Outdated)
    });
    possible.map(|(group, ..)| group.clone()).collect()
}

/// Whether frames may arrive late or twice while other faults restart brokers or clients. The first version of the protocol of
/// transactions does not bear that.
pub(crate) fn has_late_requests(plan: &ottla_plan::Plan) -> bool {
    let has = |settings: &[Setting]| settings.iter().any(|setting| plan.is(*setting));
    let restarts = [Setting::CrashInRoundPpm, Setting::CrashAtPromisePpm, Setting::DiskSyncFailurePpm, Setting::Forgets];
    has(&[Setting::NetReplayPpm, Setting::NetDuplicatePpm, Setting::NetLatePpm]) && (has(&restarts) || !plan.faults.is_empty())
}

/// Whether the checks can judge an operation of this client on its topic.
fn check_topic(client: &ClientKind, operation: &OperationKind, topics: &[TopicPlan]) -> Result<(), String> {
    if *client != (ClientKind::Admin {}) && operation.place().is_some_and(|(name, _)| name == SCHEMAS_TOPIC) {
        return Err(ONLY_REGISTRIES.into());
    }
    if let ClientKind::Share { topic, .. } | ClientKind::Resetter { topic } = client
        && !topics.iter().any(|it| it.name == *topic && !it.is_mortal && !it.is_frail)
    {
        return Err(format!("A share group must account for all records, so it needs a topic that lasts. `{topic}` does not."));
    }
    let is_idempotent = matches!(client, ClientKind::Idempotent { .. });
    let is_numbered = is_idempotent || matches!(client, ClientKind::Transactional { .. });
    let is_by_name = is_numbered || matches!(operation, OperationKind::DeleteRecords { .. } | OperationKind::Consume { .. });
    let Some((name, _)) = is_by_name.then(|| operation.place()).flatten() else { return Ok(()) };
    match topics.iter().find(|topic| topic.name == name) {
        Some(topic) if topic.is_mortal => {
            Err(format!("This request names its topic, so it could hit either life of `{name}`. Recreate another topic."))
        }
        Some(topic) if is_numbered && topic.is_frail => Err(format!(
            "The topic `{name}` may lose its only replica, and with it the producer's sequences. Give it two replicas."
        )),
        Some(topic) if is_idempotent && topic.is_compacted() => {
            Err(format!("The records of an idempotent producer have no keys, so the compacted topic `{name}` refuses them."))
        }
        Some(_) | None => Ok(()),
    }
}
