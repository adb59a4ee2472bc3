//! AlterReplicaLogDirs: moves replicas of this broker to another one of its data folders.
//!
//! The broker answers as soon as the replicas begin to move. DescribeLogDirs shows their progress. A request for a replica's
//! current folder cancels its unfinished move.
//!
//! Source: KIP-113; Kafka `ReplicaManager.alterReplicaLogDirs`. Tests compare with the recorded answers of a real Kafka: the
//! cases `alter-replica-log-dirs` in `tests/golden`.

use super::{TopicKey, View};
use crate::ids::LogId;
use crate::protocol::ErrorCode;
use crate::protocol::messages::alter_replica_log_dirs::response::{Partitions, Results};
use crate::protocol::messages::alter_replica_log_dirs::{AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse};
use crate::sorted::SortedMap;

/// The place of the new folder for each log, and the answer.
pub(crate) fn decide(
    view: &View<'_>,
    request: &AlterReplicaLogDirsRequest,
) -> (SortedMap<LogId, usize>, AlterReplicaLogDirsResponse) {
    let (folders, rules) = (view.log_dirs(), view.cluster.folder_rules_with(view.broker, &view.settings.given));
    let mut moves = SortedMap::new();
    let mut look = |path: &str, topic: &str, number: i32| -> Result<(), ErrorCode> {
        let place = folders.iter().position(|folder| folder.path == path).ok_or(ErrorCode::LogDirNotFound)?;
        let log_id = view.log_of(TopicKey::Name(topic), number)?;
        if folders[place].is_offline || view.replicas.is_offline(log_id) {
            return Err(ErrorCode::KafkaStorageError);
        }
        // kafka-reassign-partitions asks again on this error, until a reassignment has created the replica.
        view.replica(log_id).ok_or(ErrorCode::ReplicaNotAvailable)?;
        let is_there = folders[place].logs.as_ref().is_none_or(|logs| logs.contains(&log_id));
        if !is_there && rules.is_cordoned(path) {
            return Err(ErrorCode::InvalidReplicaAssignment);
        }
        moves.insert(log_id, place);
        Ok(())
    };
    let asked = request.dirs.iter().flat_map(|dir| dir.topics.iter().map(move |topic| (&dir.path, topic)));
    let results = asked.map(|(path, topic)| {
        let partitions = topic.partitions.iter().map(|number| Partitions {
            partition_index: *number,
            error_code: look(path, &topic.name, *number).map_or_else(ErrorCode::code, |()| 0),
        });
        Results { topic_name: topic.name.clone(), partitions: partitions.collect() }
    });
    let answer = AlterReplicaLogDirsResponse { results: results.collect(), ..AlterReplicaLogDirsResponse::default() };
    (moves, answer)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker::rig::Rig;
    use crate::protocol::messages::alter_replica_log_dirs::request::{Dirs, Topics};
    use crate::protocol::messages::describe_log_dirs::DescribeLogDirsRequest;

    #[test]
    fn alter_replica_log_dirs() {
        let mut rig = Rig::new();
        rig.topic("dr", 2, &[]);
        let dirs = rig.ask(&DescribeLogDirsRequest { topics: None }, 4);
        let own = dirs.results[0].log_dir.to_string();
        let mut ask = |path: &str, topic: &str, numbers: &[i32]| -> Vec<i16> {
            let topics = vec![Topics { name: topic.into(), partitions: numbers.to_vec() }];
            let dirs = vec![Dirs { path: path.into(), topics }];
            let answer = rig.ask(&AlterReplicaLogDirsRequest { dirs }, 2);
            answer.results[0].partitions.iter().map(|p| p.error_code).collect()
        };
        assert_eq!(ask("/no/such/dir", "dr", &[0, 1]), [57, 57]);
        assert_eq!(ask("/no/such/dir", "absent", &[0]), [57], "the folder is looked at first");
        assert_eq!(ask(&own, "dr", &[0, 7]), [0, 3]);
        assert_eq!(ask(&own, "absent", &[0]), [3]);
    }
}
