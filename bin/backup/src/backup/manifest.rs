//! The manifest of a backup: all that is no record, and the objects that have the records.
//!
//! ```text
//! ottla-backup <version> <CRC-64/NVME of the rest, 16 hex digits> LF
//! <Manifest as JSON>
//! ```
//!
//! The test at the end has an example. The objects of a partition are in the order of their offsets. The first one may begin before
//! the partition's start.
//!
//! A manifest has version 1, unless it has gaps. Earlier releases would restore it as if it were whole, but refuse version 2.

use crate::access::{AclRow, Quota, ResourceSettings, Users};
use crate::error::Result;
use crate::groups::{Groups, begin_new_partitions};
use crate::limits::MANIFEST_BYTES_MAX;
use crate::topics::Topic;
use bytes::Bytes;
use ottla_client::TopicPartition;
use ottla_store::{BACKUPS, SegmentObject, StoreError, checksum};
use serde::{Deserialize, Serialize};
use std::ops::Range;

const VERSION: u32 = 1;
const VERSION_WITH_GAPS: u32 = 2;

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Manifest {
    /// The id of the cluster.
    pub cluster: String,
    /// The id that tells clusters apart: see the module `owner`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
    /// The moment that the backup shows, in milliseconds since 1970.
    pub time_ms: i64,
    /// Whether it lacks topics of the cluster.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_partial: bool,
    /// The options that have chosen the topics of a partial backup. Earlier releases did not store them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub selection: Option<String>,
    /// The value of `--job`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub job: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_without_users: bool,
    /// A sentence for each gap that has no offsets.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lacks: Vec<String>,
    /// Whether it is the draft of a run that trusts no earlier object.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_full: bool,
    pub topics: Vec<SavedTopic>,
    pub groups: Groups,
    pub settings: Vec<ResourceSettings>,
    pub users: Users,
    pub acls: Vec<AclRow>,
    pub quotas: Vec<Quota>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct SavedTopic {
    pub topic: Topic,
    /// One for each partition.
    pub logs: Vec<SavedLog>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct SavedLog {
    pub start: i64,
    pub end: i64,
    /// The CRC of the last batch. The next backup continues this log only if the partition still has that batch.
    pub last_crc: u32,
    pub objects: Vec<SavedObject>,
    /// The offsets that the cluster could not read, ascending. No object spans one of them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<Range<i64>>,
    /// Whether the partition had no leader, so that it may have had records after `end`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_cut_off: bool,
}

/// First offset, end offset, length and checksum.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct SavedObject(i64, i64, u32, u64);

impl SavedObject {
    pub(super) fn new(object: SegmentObject) -> SavedObject {
        let length = object.length.try_into().expect("an object is smaller than two responses");
        SavedObject(object.base_offset, object.end_offset, length, object.checksum)
    }

    pub(super) fn get(&self) -> SegmentObject {
        SegmentObject { base_offset: self.0, end_offset: self.1, length: self.2.into(), checksum: self.3 }
    }
}

/// The folder of a partition's objects.
pub(super) fn folder(topic: &Topic, partition: i32) -> String {
    format!("{BACKUPS}/topics/{}/{}/{partition}", topic.name, topic.id)
}

/// Names a gap for the user.
pub(super) fn gap_text(at: &TopicPartition, offsets: &Range<i64>) -> String {
    format!("offsets {} to {} of {at}", offsets.start, offsets.end.saturating_sub(1))
}

impl Manifest {
    /// A sentence for each gap.
    pub(super) fn gaps(&self) -> Vec<String> {
        let logs = self.topics.iter().flat_map(|saved| saved.topic.partitions().zip(&saved.logs));
        let mut gaps = self.lacks.clone();
        for (at, log) in logs {
            gaps.extend(
                log.gaps.iter().map(|gap| format!("{}: the cluster could not read them for the backup", gap_text(&at, gap))),
            );
            gaps.extend(log.is_cut_off.then(|| format!("offsets from {} on of {at}: it had no leader for the backup", log.end)));
        }
        gaps
    }

    /// The choice of topics: empty for all, and `None` if it is unknown.
    pub(super) fn series(&self) -> Option<&str> {
        if self.is_partial { self.selection.as_deref() } else { Some("") }
    }

    /// Whether the same cluster has made both backups, with the same options. That is unknown without an owner.
    pub(super) fn is_of_series(&self, other: &Manifest) -> bool {
        self.owner.is_some()
            && (&self.owner, &self.job, self.is_without_users) == (&other.owner, &other.job, other.is_without_users)
            && self.series() == other.series()
    }

    /// Whether it has a topic that is not internal.
    pub(super) fn has_ordinary_topics(&self) -> bool {
        self.topics.iter().any(|saved| ottla_client::internal::topic(&saved.topic.name).is_none())
    }

    /// Gives the share groups of a backup by release 0.2 the offsets that they lack.
    pub(super) fn begin_new_partitions(&mut self) {
        if self.owner.is_none() {
            begin_new_partitions(&mut self.groups, self.topics.iter().map(|saved| &saved.topic));
        }
    }

    /// All objects with their folders.
    pub(super) fn objects(&self) -> impl Iterator<Item = (String, SegmentObject)> {
        let logs =
            self.topics.iter().flat_map(|saved| (0..).zip(&saved.logs).map(|(number, log)| (folder(&saved.topic, number), log)));
        logs.flat_map(|(folder, log)| log.objects.iter().map(move |object| (folder.clone(), object.get())))
    }

    pub(super) fn bytes(&self) -> u64 {
        self.objects().map(|(_, object)| object.length).sum()
    }

    pub(super) fn encode(&self) -> Result<Vec<Bytes>> {
        self.encode_within(MANIFEST_BYTES_MAX)
    }

    fn encode_within(&self, bytes_max: u64) -> Result<Vec<Bytes>> {
        let body = Bytes::from(serde_json::to_vec(self).map_err(|error| error.to_string())?);
        let head = head(if self.gaps().is_empty() { VERSION } else { VERSION_WITH_GAPS }, &body);
        if (head.len() + body.len()) as u64 > bytes_max {
            return Err(format!(
                "the list of objects has more than {bytes_max} bytes; back up fewer topics at once with --topic"
            )
            .into());
        }
        Ok(vec![head.into(), body])
    }

    /// `name` is that of the object, for errors.
    pub(super) fn decode(name: &str, mut bytes: Bytes) -> Result<Manifest> {
        let damaged = || StoreError::Damaged(name.to_owned());
        let line = bytes.split_to(bytes.iter().position(|byte| *byte == b'\n').ok_or_else(damaged)? + 1);
        let version = String::from_utf8_lossy(&line).split(' ').nth(1).and_then(|word| word.parse().ok());
        match version.filter(|version| head(*version, &bytes).as_bytes() == line).ok_or_else(damaged)? {
            VERSION | VERSION_WITH_GAPS => {
                Ok(serde_json::from_slice(&bytes).ok().filter(Manifest::is_sound).ok_or_else(damaged)?)
            }
            later => Err(format!("the object {name} has version {later}, and needs a newer release of Ottla").into()),
        }
    }

    fn is_sound(&self) -> bool {
        self.topics.iter().all(|SavedTopic { topic, logs }| {
            usize::try_from(topic.partitions) == Ok(logs.len()) && logs.iter().all(|log| (0..=log.end).contains(&log.start))
        })
    }
}

fn head(version: u32, body: &Bytes) -> String {
    format!("ottla-backup {version} {:016x}\n", checksum(std::slice::from_ref(body)))
}

#[cfg(test)]
mod tests {
    use super::*;

    const VERSION_1: &str = concat!(
        "ottla-backup 1 947e3433635bd4b7\n",
        r#"{"cluster":"c","time_ms":7,"topics":[{"topic":{"name":"orders","id":"Id","partitions":1,"replicas":3,"#,
        r#""settings":{"segment.ms":"9"},"inherited":{"retention.ms":"-1"}},"#,
        r#""logs":[{"start":5,"end":8,"last_crc":1,"objects":[[4,8,90,255]]}]}],"#,
        r#""groups":{"billing":{"is_share":false,"offsets":{"orders":{"0":[6,"note"]}}}},"#,
        r#""settings":[{"kind":4,"name":"","values":{"log.retention.ms":"-1"}}],"users":{"alice":["SCRAM-SHA-256$4096$AA==$AA=="]},"#,
        r#""acls":[["ALLOW","User:alice","*","READ","TOPIC","LITERAL","orders"]],"#,
        r#""quotas":[{"entity":{"user":null},"values":{"producer_byte_rate":1000.0}}]}"#,
    );

    #[test]
    fn a_manifest_of_version_1_stays_readable() {
        let manifest = Manifest::decode("m", VERSION_1.into()).unwrap();
        assert_eq!(manifest.encode().unwrap().concat(), VERSION_1.as_bytes());
        let names: Vec<String> = manifest.objects().map(|(folder, object)| object.name(&folder)).collect();
        assert_eq!(names, ["backups/topics/orders/Id/0/00000000000000000004-00000000000000000008-00000000000000ff.log"]);
        assert_eq!(crate::access::acl_row(&crate::access::acl_of(&manifest.acls[0]).unwrap()), manifest.acls[0]);
    }

    #[test]
    fn a_share_group_of_the_last_release_skips_no_job_of_a_new_partition() {
        let offsets_after = |is_share, owner: Option<&str>| {
            let mut manifest = Manifest::decode("m", VERSION_1.into()).unwrap();
            manifest.topics[0].topic.partitions = 2;
            manifest.groups.get_mut("billing").unwrap().is_share = is_share;
            manifest.owner = owner.map(str::to_owned);
            crate::real::run(async { manifest.begin_new_partitions() });
            Vec::from_iter(manifest.groups["billing"].places().map(|(_, offset)| offset))
        };
        assert_eq!(offsets_after(true, None), [6, 0]);
        assert_eq!(offsets_after(false, None), [6]);
        assert_eq!(offsets_after(true, Some("a")), [6]);
    }

    #[test]
    fn a_manifest_above_its_limit_is_not_written() {
        let (manifest, length) = (Manifest::decode("m", VERSION_1.into()).unwrap(), VERSION_1.len() as u64);
        assert!(manifest.encode_within(length).is_ok());
        assert!(manifest.encode_within(length - 1).unwrap_err().to_string().contains("back up fewer topics"));
    }

    #[test]
    fn each_changed_or_missing_byte_is_noticed() {
        for place in 0..VERSION_1.len() {
            let mut changed = VERSION_1.as_bytes().to_vec();
            changed[place] ^= 1;
            for bytes in [changed.into(), Bytes::from(&VERSION_1[..place])] {
                assert!(
                    Manifest::decode("m", bytes).is_err_and(|error| error.to_string().starts_with("the object m ")),
                    "{place}"
                );
            }
        }
    }
}
