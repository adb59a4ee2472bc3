//! DescribeLogDirs: the data folders of this broker, and how much disk space the replicas in each take.
//!
//! The size of a replica is the size of its segment files, which contain Raft's own entries as well as records. While a replica
//! moves to another data folder, the response also lists it there, as a future replica. Such a move copies files and not
//! records, so the broker estimates the offset lag from the bytes still to copy. As in Kafka, -1 means that the size of a
//! volume is unknown.
//!
//! Source: KIP-113, KIP-827 (volume). Tests compare with the recorded answers of a real Kafka: the cases `log-dirs-*` in
//! `tests/golden`.

use super::View;
use crate::controller::TopicState;
use crate::disk::Folder;
use crate::log::ReplicaLog;
use crate::protocol::messages::describe_log_dirs::response::{Partitions, Results, Topics};
use crate::protocol::messages::describe_log_dirs::{DescribeLogDirsRequest, DescribeLogDirsResponse};
use crate::protocol::{ErrorCode, Text};
use crate::sorted::{SortedMap, SortedSet};

/// Answers a request.
#[must_use]
pub fn respond(view: &View<'_>, request: &DescribeLogDirsRequest) -> DescribeLogDirsResponse {
    let mut wanted: SortedMap<&str, SortedSet<i32>> = SortedMap::new();
    for topic in request.topics.iter().flatten() {
        wanted.entry(topic.topic.as_str()).or_default().extend(&topic.partitions);
    }
    let rules = view.cluster.folder_rules_with(view.broker, &view.settings.given);
    let result = |folder: &Folder| {
        let mut topics: Vec<Topics> = match request.topics {
            None => view.cluster.topics().map(|topic| describe(view, folder, topic, |_| true)).collect(),
            Some(_) => {
                let known = wanted.iter().filter_map(|(name, partitions)| Some((view.cluster.topic(name)?, partitions)));
                known.map(|(topic, partitions)| describe(view, folder, topic, |number| partitions.contains(&number))).collect()
            }
        };
        topics.retain(|topic| !topic.partitions.is_empty());
        Results {
            error_code: if folder.is_offline { ErrorCode::KafkaStorageError.code() } else { 0 },
            log_dir: folder.path.as_str().into(),
            topics,
            total_bytes: folder.volume.map_or(-1, |volume| as_i64(volume.total_bytes)),
            usable_bytes: folder.volume.map_or(-1, |volume| as_i64(volume.usable_bytes)),
            is_cordoned: !view.cluster.takes_replicas(view.broker) || rules.is_cordoned(&folder.path),
        }
    };
    DescribeLogDirsResponse { results: view.log_dirs().iter().map(result).collect(), ..DescribeLogDirsResponse::default() }
}

/// Adds the replicas that another shard has in the same folder.
pub(super) fn join(folder: &mut Results, other: Results) {
    let mut topics: SortedMap<Text, Vec<Partitions>> = SortedMap::new();
    folder.topics.drain(..).chain(other.topics).for_each(|topic| topics.entry(topic.name).or_default().extend(topic.partitions));
    topics.values_mut().for_each(|partitions| partitions.sort_by_key(|it| it.partition_index));
    folder.topics.extend(topics.into_iter().map(|(name, partitions)| Topics { name, partitions }));
}

/// The replicas of a topic in a folder.
fn describe(view: &View<'_>, folder: &Folder, topic: &TopicState, is_wanted: impl Fn(i32) -> bool) -> Topics {
    let numbered = (0..).zip(&topic.partitions).filter(|(number, _)| is_wanted(*number));
    let partitions = numbered.filter_map(|(partition_index, partition)| {
        let log = view.replica(partition.log_id)?.1.log();
        if folder.logs.as_ref().is_none_or(|logs| logs.contains(&partition.log_id)) {
            return Some(Partitions {
                partition_index,
                partition_size: as_i64(log.bytes()),
                offset_lag: 0,
                is_future_key: false,
            });
        }
        let copied = log.bytes().min(*folder.arriving.get(&partition.log_id)?);
        Some(Partitions { partition_index, partition_size: as_i64(copied), offset_lag: lag(log, copied), is_future_key: true })
    });
    Topics { name: Text::from(&topic.name), partitions: partitions.collect() }
}

/// The offsets that a copy lacks, if all records have the same size.
fn lag(log: &ReplicaLog, copied: u64) -> i64 {
    let offsets = i128::from(log.log_end().0 - log.log_start().0);
    i64::try_from(offsets * i128::from(log.bytes() - copied) / i128::from(log.bytes().max(1))).unwrap_or(i64::MAX)
}

/// The largest possible number for a size that does not fit, as in Kafka.
fn as_i64(bytes: u64) -> i64 {
    i64::try_from(bytes).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::produce::tests::{hello, to};
    use crate::broker::rig::Rig;
    use crate::disk::Volume;
    use crate::protocol::messages::describe_log_dirs::request;

    fn shown(rig: &mut Rig, topics: Option<&[(&str, &[i32])]>, version: i16) -> Vec<(String, Vec<i32>)> {
        let topics = topics.map(|topics| {
            let one =
                |(name, partitions): &(&str, &[i32])| request::Topics { topic: (*name).into(), partitions: partitions.to_vec() };
            topics.iter().map(one).collect()
        });
        let answer = rig.ask(&DescribeLogDirsRequest { topics }, version);
        assert_eq!((answer.error_code, answer.results.len()), (0, 1));
        let numbers = |topic: Topics| topic.partitions.iter().map(|p| p.partition_index).collect();
        answer.results[0].topics.iter().cloned().map(|topic| (topic.name.to_string(), numbers(topic))).collect()
    }

    #[test]
    fn log_dirs() {
        let mut rig = Rig::new();
        rig.topic("dr", 2, &[]);
        rig.topic("a", 1, &[]);
        let named = |pairs: &[(&str, &[i32])]| pairs.iter().map(|(n, p)| ((*n).to_string(), p.to_vec())).collect::<Vec<_>>();
        for version in 1..=5 {
            assert_eq!(shown(&mut rig, Some(&[("dr", &[0, 1])]), version), named(&[("dr", &[0, 1])]));
        }
        assert_eq!(shown(&mut rig, None, 4), named(&[("a", &[0]), ("dr", &[0, 1])]));
        assert_eq!(shown(&mut rig, Some(&[]), 4), named(&[]));
        assert_eq!(shown(&mut rig, Some(&[("absent", &[0]), ("dr", &[1, 9, 1])]), 4), named(&[("dr", &[1])]));
        assert_eq!(shown(&mut rig, Some(&[("a", &[5])]), 4), named(&[]), "a topic without partitions is left out");
    }

    #[test]
    fn sizes_grow_with_records() {
        let mut rig = Rig::new();
        rig.topic("dr", 1, &[]);
        let size = |rig: &mut Rig| {
            let answer = rig.ask(&DescribeLogDirsRequest { topics: None }, 5);
            (answer.results[0].topics[0].partitions[0].partition_size, answer.results[0].total_bytes)
        };
        let before = size(&mut rig);
        let batch = hello();
        let bytes = i64::try_from(batch.len()).expect("small");
        rig.ask(&to("dr", -1, &[(0, Some(batch))]), 9);
        assert_eq!(size(&mut rig), (before.0 + bytes, -1));
    }

    #[test]
    fn the_volume_is_told_where_it_is_known() {
        let mut rig = Rig::new();
        let mut told = |volume: Option<Volume>, version: i16| {
            let folders = || vec![Folder { volume, ..Folder::default() }];
            let number =
                rig.send_with(&DescribeLogDirsRequest { topics: None }, version, |request| request.tell_folders(folders));
            let answer = rig.answer::<DescribeLogDirsRequest>(number, version).expect("at once");
            (answer.results[0].total_bytes, answer.results[0].usable_bytes)
        };
        let volume = Some(Volume { total_bytes: 1000, usable_bytes: 300 });
        assert_eq!(told(volume, 4), (1000, 300));
        assert_eq!(told(volume, 3), (-1, -1), "KIP-827 came with version 4");
        assert_eq!(told(None, 5), (-1, -1));
        let huge = Some(Volume { total_bytes: u64::MAX, usable_bytes: u64::MAX });
        assert_eq!(told(huge, 5), (i64::MAX, i64::MAX));
    }
}
