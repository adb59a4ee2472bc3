//! ElectLeaders: gives partitions back to their preferred leaders, or holds unclean elections.
//!
//! In a preferred election, the current leader hands its leadership to the preferred replica, if that replica is live and in
//! sync. The broker answers when it sees all new leaders, or when the request times out. An unclean election is for a partition
//! that has lost the majority of its Raft voters. The controller makes one live replica the only voter, and prefers a replica
//! that was a voter before.
//!
//! Source: KIP-460, KIP-183, Kafka `ReplicationControlManager.electLeaders` and `DelayedElectLeader`. Tests compare with the
//! recorded answers of a real Kafka: the cases `elect-*` in `tests/golden`.

use super::{TopicKey, View};
use crate::ids::{BrokerId, LogId};
use crate::protocol::messages::elect_leaders::response::{PartitionResult, ReplicaElectionResults};
use crate::protocol::messages::elect_leaders::{ElectLeadersRequest, ElectLeadersResponse};
use crate::protocol::{ErrorCode, Text};
use crate::time::Instant;

/// An election that a client waits for.
#[derive(Debug)]
pub(crate) struct Election {
    pub(crate) job: ElectJob,
    /// When the client is answered at the latest.
    pub(crate) end: Instant,
    /// How often the broker has looked whether the leaders have changed.
    pub(crate) looks: u64,
}

const PREFERRED: i8 = 0;
const UNCLEAN: i8 = 1;

/// A request and how far it is.
#[derive(Debug)]
pub struct ElectJob {
    error: ErrorCode,
    pub(crate) is_unclean: bool,
    /// The request has no list of partitions. The answer then leaves out those that need no election.
    is_about_all: bool,
    topics: Vec<(Text, Vec<Slot>)>,
}

/// One partition of the request.
#[derive(Debug)]
struct Slot {
    partition: i32,
    state: SlotState,
}

#[derive(Clone, Debug)]
enum SlotState {
    /// Its leader has to hand over.
    Waiting {
        log_id: LogId,
        preferred: BrokerId,
    },
    Done(ErrorCode, Option<Text>),
}

use SlotState::{Done, Waiting};

fn done(code: ErrorCode, message: impl Into<Text>) -> SlotState {
    Done(code, Some(message.into()))
}

impl ElectJob {
    /// Settles the partitions that are unknown or need no election; the others wait.
    #[must_use]
    pub fn new(view: &View<'_>, request: &ElectLeadersRequest) -> ElectJob {
        let kind = request.election_type;
        let is_known = [PREFERRED, UNCLEAN].contains(&kind);
        let slot = |topic: &str, partition: i32| {
            let state = if is_known {
                look(view, topic, partition, kind)
            } else {
                done(ErrorCode::InvalidRequest, format!("Unknown election type {kind}"))
            };
            Slot { partition, state }
        };
        let topics = match &request.topic_partitions {
            Some(topics) => topics
                .iter()
                .map(|asked| (asked.topic.clone(), asked.partitions.iter().map(|number| slot(&asked.topic, *number)).collect()))
                .collect(),
            None => view
                .cluster
                .topics()
                .map(|topic| {
                    let numbers = (0..).zip(&topic.partitions).map(|(number, _)| number);
                    (Text::from(&topic.name), numbers.map(|number| slot(&topic.name, number)).collect())
                })
                .collect(),
        };
        let error = if is_known { ErrorCode::None } else { ErrorCode::InvalidRequest };
        ElectJob { error, is_unclean: kind == UNCLEAN, is_about_all: request.topic_partitions.is_none(), topics }
    }

    /// Logs that wait, with the broker that should lead, in the order of the request.
    pub fn waiting(&self) -> impl Iterator<Item = (LogId, BrokerId)> {
        self.topics.iter().flat_map(|(_, slots)| slots).filter_map(|slot| match slot.state {
            Waiting { log_id, preferred } => Some((log_id, preferred)),
            Done(..) => None,
        })
    }

    /// Settles the partitions that have their preferred leader.
    pub fn look_again(&mut self, view: &View<'_>) {
        for slot in self.topics.iter_mut().flat_map(|(_, slots)| slots) {
            let Waiting { log_id, preferred } = slot.state else { continue };
            if view.cluster.partition_of(log_id).is_none() {
                slot.state = Done(ErrorCode::UnknownTopicOrPartition, None);
            } else if view.leader(log_id) == Some(preferred) {
                slot.state = Done(ErrorCode::None, None);
            }
        }
    }

    /// The answer. Partitions that still wait have timed out.
    #[must_use]
    pub fn respond(self) -> ElectLeadersResponse {
        let is_told = |code: ErrorCode| !self.is_about_all || code != ErrorCode::ElectionNotNeeded;
        let results = self.topics.into_iter().map(|(topic, slots)| ReplicaElectionResults {
            topic,
            partition_result: slots
                .into_iter()
                .map(|slot| match slot.state {
                    Waiting { .. } => (slot.partition, ErrorCode::RequestTimedOut, None),
                    Done(code, message) => (slot.partition, code, message),
                })
                .filter(|(_, code, _)| is_told(*code))
                .map(|(partition_id, code, error_message)| PartitionResult {
                    partition_id,
                    error_code: code.code(),
                    error_message,
                })
                .collect(),
        });
        ElectLeadersResponse {
            error_code: self.error.code(),
            replica_election_results: results.collect(),
            ..ElectLeadersResponse::default()
        }
    }
}

fn look(view: &View<'_>, topic: &str, number: i32, kind: i8) -> SlotState {
    let Ok(known) = view.topic(TopicKey::Name(topic)) else {
        return done(ErrorCode::UnknownTopicOrPartition, format!("No such topic as {topic}"));
    };
    let Some(partition) = usize::try_from(number).ok().and_then(|number| known.partitions.get(number)) else {
        return done(ErrorCode::UnknownTopicOrPartition, format!("No such partition as {topic}-{number}"));
    };
    let is_live = |id: BrokerId| view.cluster.broker(id).is_some_and(|broker| !broker.is_fenced);
    let leadership = view.leaders.get(partition.log_id);
    let leader = view.leader(partition.log_id).filter(|id| is_live(*id));
    let not_needed = "Leader election not needed for topic partition.";
    if kind == UNCLEAN {
        return match view.cluster.unclean_leader(partition.log_id) {
            Some(preferred) => Waiting { log_id: partition.log_id, preferred },
            None if leader.is_some() && !view.cluster.needs_unclean_election(partition.log_id) => {
                done(ErrorCode::ElectionNotNeeded, not_needed)
            }
            None => done(ErrorCode::EligibleLeadersNotAvailable, "Eligible topic partition leaders are not available."),
        };
    }
    let preferred = partition.replicas[0];
    if leader == Some(preferred) {
        return done(ErrorCode::ElectionNotNeeded, not_needed);
    }
    let is_in_sync = leadership.is_some_and(|known| known.in_sync.contains(&preferred));
    let is_full = view.cluster.profile(preferred).is_some_and(|profile| profile.is_full);
    if leader.is_none() || !is_live(preferred) || !is_in_sync || is_full {
        return done(ErrorCode::PreferredLeaderNotAvailable, "The preferred leader was not available.");
    }
    Waiting { log_id: partition.log_id, preferred }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker::rig::Rig;
    use crate::ids::Term;
    use crate::partition::{Leadership, Tell};
    use crate::protocol::messages::elect_leaders::request::TopicPartitions;

    fn ask(kind: i8, topics: Option<&[(&str, &[i32])]>) -> ElectLeadersRequest {
        let one =
            |(topic, partitions): &(&str, &[i32])| TopicPartitions { topic: (*topic).into(), partitions: partitions.to_vec() };
        let topic_partitions = topics.map(|topics| topics.iter().map(one).collect());
        ElectLeadersRequest { election_type: kind, topic_partitions, timeout_ms: 5000 }
    }

    /// `error; topic partition=code ...; ...`.
    fn shown(response: &ElectLeadersResponse) -> String {
        let mut parts = vec![response.error_code.to_string()];
        for topic in &response.replica_election_results {
            let partitions = topic.partition_result.iter().map(|p| format!(" {}={}", p.partition_id, p.error_code));
            parts.push(format!("{}{}", topic.topic, partitions.collect::<String>()));
        }
        parts.join("; ")
    }

    #[test]
    fn elect() {
        let mut rig = Rig::new();
        rig.topic("dr", 1, &[]);
        rig.topic("drc", 2, &[]);
        for version in 0..=2 {
            let answer = rig.ask(&ask(0, Some(&[("dr", &[0])])), version);
            assert_eq!(shown(&answer), "0; dr 0=84");
            let message = answer.replica_election_results[0].partition_result[0].error_message.as_deref();
            assert_eq!(message, Some("Leader election not needed for topic partition."));
        }
        let mut elect = |kind, topics| shown(&rig.ask(&ask(kind, topics), 2));
        assert_eq!(elect(1, Some(&[("dr", &[0])])), "0; dr 0=84", "elect-unclean");
        assert_eq!(elect(9, Some(&[("dr", &[0])])), "42; dr 0=42", "elect-type-9");
        assert_eq!(elect(0, Some(&[("absent", &[0]), ("dr", &[9])])), "0; absent 0=3; dr 9=3", "elect-unknown");
        assert_eq!(elect(0, None), "0; dr; drc", "elect-all");
        assert_eq!(elect(0, Some(&[])), "0", "elect-none");
        assert_eq!(elect(0, Some(&[("dr", &[0, 0])])), "0; dr 0=84 0=84");
    }

    /// A topic of this broker alone, and what the leader table says of it.
    fn job(leadership: Leadership, kind: i8, before: impl FnOnce(&mut Rig)) -> (Rig, ElectJob) {
        let mut rig = Rig::new();
        rig.topic("dr", 1, &[]);
        before(&mut rig);
        let log_id = rig.broker.local.controller.state().topic("dr").expect("there").partitions[0].log_id;
        rig.broker.local.leaders.observe(log_id, Leadership { term: Term(99), ..leadership }, Tell::Nobody);
        let job = ElectJob::new(&rig.broker.local.view(rig.now), &ask(kind, Some(&[("dr", &[0])])));
        (rig, job)
    }

    #[test]
    fn without_a_leader_nobody_is_eligible() {
        let none = || Leadership { leader: None, in_sync: vec![BrokerId(1)], ..Leadership::default() };
        assert_eq!(shown(&job(none(), 0, |_| ()).1.respond()), "0; dr 0=80");
        assert_eq!(shown(&job(none(), 1, |_| ()).1.respond()), "0; dr 0=83");
    }
}
