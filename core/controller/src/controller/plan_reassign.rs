//! The controller decides AlterPartitionReassignments: for each partition, it sets the target replicas or returns an error.
//! `assignment.rs` says how replicas then move.
//!
//! A reassignment that only reorders a partition's replicas takes effect at once. Moving replicas to other brokers needs level 1
//! or higher of the feature `ottla.version`.
//!
//! Source: Kafka `ReplicationControlManager.alterPartitionReassignments`, KIP-455, KIP-860. Tests compare with the recorded
//! answers of a real Kafka: the cases `reassign-*` in `tests/golden`. A repeated reassignment succeeds, because the partition
//! already has those target replicas.

use super::assignment::Assignment;
use super::command::Command;
use super::placement::check_list;
use super::plan_cluster::not_finalized;
use super::request::{Reassignment, Refusal, check_room};
use super::state::{Change, ClusterState, TopicState};
use crate::ids::{BrokerId, LogId};
use crate::limits::PARTITIONS_PER_REQUEST_MAX;
use crate::mutant::Mutant;
use crate::protocol::ErrorCode;
use crate::sorted::SortedMap;

/// Returns the refusal of each partition, in order, and the commands, and applies them to `state`.
pub(super) fn plan_reassign(
    state: &mut ClusterState,
    topics: &[Reassignment],
    allow_factor_change: bool,
) -> (Vec<Option<Refusal>>, Vec<Command>) {
    let (mut verdicts, mut commands) = (Vec::new(), Vec::new());
    for asked in topics {
        let topic = state.topic(&asked.name);
        let mut changed = SortedMap::new();
        for (number, target) in &asked.targets {
            let verdict = match topic {
                // Without a message: the answer would repeat it for millions of partitions.
                _ if verdicts.len() >= PARTITIONS_PER_REQUEST_MAX => Err(Refusal::new(ErrorCode::PolicyViolation, "")),
                None => Err(unknown(format!("Unable to find a topic named {}.", asked.name))),
                Some(topic) => check(state, topic, *number, target.as_deref(), allow_factor_change),
            };
            verdicts.push(verdict.as_ref().err().cloned());
            changed.extend(verdict.ok().flatten().map(|next| (*number, next)));
        }
        let Some(id) = topic.map(|topic| topic.id).filter(|_| !changed.is_empty()) else { continue };
        let command = if state.level() == 0 {
            Command::OrderReplicas { id, orders: changed.into_iter().map(|(number, (_, next))| (number, next.target)).collect() }
        } else {
            Command::Assign(changed.into_values().collect())
        };
        if state.apply(&command) != Change::Ignored {
            commands.push(command);
        }
    }
    (verdicts, commands)
}

fn unknown(message: String) -> Refusal {
    Refusal::new(ErrorCode::UnknownTopicOrPartition, message)
}

/// The next assignment of a partition; `None` if it has that target.
fn check(
    state: &ClusterState,
    topic: &TopicState,
    number: i32,
    target: Option<&[BrokerId]>,
    allow_factor_change: bool,
) -> Result<Option<(LogId, Assignment)>, Refusal> {
    let name = &topic.name;
    let partition = topic.partition(number).ok_or_else(|| unknown(format!("Unable to find partition {name}:{number}.")))?;
    let mut next = state.next_assignment(partition.log_id).expect("the partition exists");
    let target = match target {
        Some(target) => {
            check_list(state, target, &partition.replicas)?;
            let (now, asked) = (next.target.len(), target.len());
            if now != asked && !allow_factor_change {
                let message = format!("The replication factor is changed from {now} to {asked}");
                return Err(Refusal::new(ErrorCode::InvalidReplicationFactor, message));
            }
            target.to_vec()
        }
        None if next.is_moving() => next.origin.clone(),
        None => return Err(Refusal::new(ErrorCode::NoReassignmentInProgress, "")),
    };
    if state.level() == 0 && !partition.is_order(&target) {
        return Err(not_finalized(ErrorCode::InvalidReplicaAssignment));
    }
    if target == next.target {
        return Ok(None);
    }
    let racks_min = state.racks_min(&topic.configs).min(state.racks_among(next.target.iter().copied()));
    super::racks::check_spread(state, name, &target, racks_min)?;
    for broker in target.iter().filter(|broker| !partition.replicas.contains(broker)) {
        check_room(state)?;
        next.add_learner(*broker, state.folder_of(*broker));
    }
    next.target = target;
    next.tidy(partition.log_id, Mutant::None);
    Ok(Some((partition.log_id, next)))
}

#[cfg(test)]
mod tests {
    use super::super::command::{NewPartition, RequestId};
    use super::super::testing::{registration, state_of};
    use super::*;
    use crate::ids::TopicId;

    /// Four brokers; topic `a` has two partitions on 1, 2 and 3.
    fn state() -> ClusterState {
        let mut commands: Vec<Command> = (1..=4).map(|id| Command::RegisterBroker(registration(id))).collect();
        let replicas = [1, 2, 3].map(BrokerId).to_vec();
        let partitions = (1..=2).map(|log_id| NewPartition { log_id: LogId(log_id), replicas: replicas.clone() }).collect();
        let (name, id, origin) = ("a".into(), TopicId(7), RequestId::default());
        commands.push(Command::CreateTopic { name, id, configs: vec![], partitions, origin });
        state_of(&commands)
    }

    fn topic(name: &str, targets: &[(i32, Option<&[i32]>)]) -> Reassignment {
        let ids = |list: &[i32]| list.iter().map(|id| BrokerId(*id)).collect();
        Reassignment { name: name.into(), targets: targets.iter().map(|(number, list)| (*number, list.map(ids))).collect() }
    }

    fn plan(state: &mut ClusterState, topics: &[Reassignment], allow: bool) -> (Vec<String>, usize) {
        let (verdicts, commands) = plan_reassign(state, topics, allow);
        state.check_invariants();
        let shown = verdicts.into_iter().map(|v| v.map_or("ok".into(), |r| format!("{} {}", r.code.code(), r.message)));
        (shown.collect(), commands.len())
    }

    fn lists(state: &ClusterState) -> Vec<Vec<i32>> {
        let partitions = &state.topic("a").expect("there").partitions;
        partitions.iter().map(|p| p.replicas.iter().map(|b| b.0).collect()).collect()
    }

    #[track_caller]
    fn check_one(name: &str, number: i32, target: Option<&[i32]>, allow: bool, expect: &str) {
        let mut after = state();
        assert_eq!(plan(&mut after, &[topic(name, &[(number, target)])], allow), (vec![expect.to_string()], 0));
        assert_eq!(after, state());
    }

    #[test]
    fn reassign_as_kafka_refuses() {
        check_one("a", 0, Some(&[1, 2, 3]), true, "ok");
        let prefix = "39 The manual partition assignment includes";
        check_one("a", 0, Some(&[99]), true, &format!("{prefix} broker 99, but no such broker is registered."));
        check_one("a", 0, Some(&[1, 1]), true, &format!("{prefix} the broker 1 more than once."));
        check_one("a", 0, Some(&[]), true, &format!("{prefix} an empty replica list."));
        check_one("a", 0, None, true, "85 ");
        check_one("a", 9, Some(&[1]), true, "3 Unable to find partition a:9.");
        check_one("a", -1, Some(&[1]), true, "3 Unable to find partition a:-1.");
        check_one("absent", 0, Some(&[1]), true, "3 Unable to find a topic named absent.");
        check_one("a", 0, Some(&[1, 2]), false, "38 The replication factor is changed from 3 to 2");
    }

    #[test]
    fn replicas_do_not_move_before_the_upgrade_is_finalized() {
        let sentence = &format!("39 {}", not_finalized(ErrorCode::None).message);
        check_one("a", 0, Some(&[1, 2, 4]), true, sentence);
        check_one("a", 0, Some(&[1, 2]), true, sentence);
        check_one("a", 0, Some(&[1, 2, 3, 4]), true, sentence);
        check_one("a", 0, Some(&[4, 2, 1]), false, sentence);
    }

    #[test]
    fn replicas_get_another_order_each_for_itself() {
        let mut state = state();
        let asked = [topic("a", &[(0, Some(&[2, 1, 3])), (1, Some(&[4])), (1, Some(&[3, 2, 1])), (0, None)])];
        let (shown, commands) = plan(&mut state, &asked, true);
        assert_eq!(shown.iter().map(|line| line.split(' ').next().unwrap_or("")).collect::<Vec<_>>(), ["ok", "39", "ok", "85"]);
        assert_eq!(commands, 1, "one for a topic");
        assert_eq!(lists(&state), [[2, 1, 3], [3, 2, 1]]);
        let again = [topic("a", &[(0, Some(&[2, 1, 3])), (1, Some(&[3, 2, 1]))])];
        assert_eq!(plan(&mut state, &again, false), (vec!["ok".into(), "ok".into()], 0), "it has that order");
    }

    #[test]
    fn very_many_partitions_are_refused() {
        let targets = vec![(0, None); PARTITIONS_PER_REQUEST_MAX + 1];
        let (shown, _) = plan(&mut state(), &[topic("a", &targets), topic("a", &[(0, Some(&[2, 1, 3]))])], true);
        assert_eq!(shown[PARTITIONS_PER_REQUEST_MAX - 1..], ["85 ", "44 ", "44 "]);
    }
}
