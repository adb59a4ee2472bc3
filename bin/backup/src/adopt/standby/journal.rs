//! [`Journal`]: the topic in which a standby keeps its checkpoint, and the batches that wait for it.
//!
//! A key is JSON: the version 1, the offset that the writer expects, and an [`Entry`]. A record at another offset does not count,
//! unless it is of a promotion. So no other process has written between a state and its batches, and none goes on after a promotion.

use crate::access::{AclRow, Quota, ResourceSettings};
use crate::backup::job::store_time;
use crate::cluster::{Cluster, Extents};
use crate::error::Result;
use crate::fetch::Batch;
use crate::groups::Groups;
use crate::host;
use crate::topics::Topic;
use bytes::Bytes;
use ottla_client::{Failure, TopicPartition};
use ottla_core::controller::SITES_LEVEL;
use ottla_core::protocol::ErrorCode;
use ottla_core::protocol::messages::create_topics::request::{Configs, Topics};
use ottla_core::record::{BatchBuilder, each_record};
use ottla_core::security::STANDBY_TOPIC;
use ottla_tools::cli::Reach;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

const VERSION: u8 = 1;
const SETTINGS: [(&str, &str); 7] = [
    ("cleanup.policy", "delete"),
    ("compression.type", "producer"),
    ("max.message.bytes", "104857600"),
    ("message.timestamp.type", "LogAppendTime"),
    ("retention.bytes", "-1"),
    ("retention.ms", "-1"),
    ("segment.bytes", "134217728"),
];

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Entry {
    /// The value has the source's batches for a partition of the copy with this id.
    Batches { copy: String, partition: i32 },
    /// The value is a [`State`]. Its batches begin at this offset.
    State { first: i64 },
    /// A promotion has begun.
    Promoted,
    /// The value is [`Forks`].
    Forks,
}

#[derive(Clone, Serialize, Deserialize)]
pub(in crate::adopt) struct State {
    pub(super) own: Own,
    pub(super) checkpoint: Option<Checkpoint>,
}

/// The standby had these before it followed its source, and keeps them.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Own {
    pub acls: Vec<AclRow>,
    pub users: BTreeSet<String>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Checkpoint {
    /// It has all that the source had acknowledged at this time.
    pub time_ms: i64,
    pub topics: BTreeMap<String, Copied>,
    /// The copies whose originals are deleted or left out.
    pub stale: BTreeSet<String>,
    pub groups: Groups,
    pub settings: Vec<ResourceSettings>,
    pub quotas: Vec<Quota>,
    /// The topics in which the source reports a batch of another partition. `None` if it has never had one.
    pub misread: Option<BTreeSet<String>>,
    /// The copies that have to be compared with the source.
    pub doubted: BTreeSet<String>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Copied {
    pub id: String,
    pub extents: Vec<Range<i64>>,
}

/// Where each partition of a promoted standby has parted from its original, by the id of that.
pub(super) type Forks = BTreeMap<String, Vec<Fork>>;

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Fork {
    pub end: i64,
    /// The first offset, the number of records and the CRC of the batch before that end.
    pub last: Option<(i64, i32, u32)>,
    /// The first offset of each transaction that the promotion has aborted, by its producer.
    pub aborted: BTreeMap<i64, i64>,
}

#[derive(Default)]
pub(super) struct Content {
    pub state: Option<State>,
    /// The offsets of its batches.
    pub staged: Range<i64>,
    pub is_promoted: bool,
    pub forks: Option<Forks>,
}

pub(in crate::adopt) struct Journal {
    pub(super) cluster: Cluster,
    pub(super) importer: Option<Cluster>,
    /// The offsets that this process has written since its last state.
    own: Range<i64>,
}

impl Checkpoint {
    pub(super) fn has(&self, copy: &Topic) -> bool {
        self.topics.get(&copy.name).is_some_and(|it| it.id == copy.id)
    }

    pub(super) fn extents(&self) -> Extents {
        let all = self.topics.iter().flat_map(|(name, it)| (0..).zip(&it.extents).map(move |one| (name, one)));
        all.map(|(name, (number, extent))| (TopicPartition::new(&name.into(), number), extent.clone())).collect()
    }
}

pub(super) fn place() -> TopicPartition {
    TopicPartition::new(&STANDBY_TOPIC.into(), 0)
}

pub(super) fn encode(value: &impl Serialize) -> Result<Vec<u8>> {
    Ok(serde_json::to_vec(value).map_err(|why| why.to_string())?)
}

fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T> {
    Ok(serde_json::from_slice(bytes)
        .map_err(|_| format!("{STANDBY_TOPIC} has a record of another program, or of a later release"))?)
}

/// The entry of a batch with its value, if it counts.
pub(super) fn entry_of(Batch { header, bytes }: &Batch) -> Result<Option<(Entry, Bytes)>> {
    let mut parts = [Bytes::new(), Bytes::new()];
    each_record(bytes, header, |_, record| {
        parts = [record.key, record.value].map(|part| Bytes::copy_from_slice(part.unwrap_or_default()));
        false
    });
    // A person may have produced to the topic by mistake.
    let Ok((version, expected, _)) = decode::<(u8, i64, serde::de::IgnoredAny)>(&parts[0]) else { return Ok(None) };
    if version != VERSION {
        return Err(format!("a later release has written {STANDBY_TOPIC}").into());
    }
    let (.., entry) = decode::<(u8, i64, Entry)>(&parts[0])?;
    Ok((expected == header.base_offset.0 || matches!(entry, Entry::Promoted | Entry::Forks)).then(|| (entry, parts[1].clone())))
}

impl Journal {
    pub(in crate::adopt) async fn find(reach: &Reach) -> Result<Option<Journal>> {
        Journal::find_in(Cluster::new(reach.client().named("ottla-standby"))).await
    }

    pub(super) async fn find_in(mut cluster: Cluster) -> Result<Option<Journal>> {
        let leader = cluster.retry(async |it| it.load_leaders(Some(&[STANDBY_TOPIC])).await).await?.remove(&place());
        cluster.copy_ids.extend(leader.map(|it| (STANDBY_TOPIC.to_owned(), it.topic_id.to_string())));
        Ok(leader.map(|_| Journal { cluster, importer: None, own: 0..0 }))
    }

    pub(super) async fn create(reach: &Reach) -> Result<Journal> {
        let mut cluster = Cluster::new(reach.client().named("ottla-standby"));
        if cluster.level().await? < Some(SITES_LEVEL) {
            return Err("a standby needs a newer format; run `ottla cluster finalize` in it".into());
        }
        let replication_factor = cluster.broker_count().await?.min(3).try_into().unwrap_or(1);
        let settings = SETTINGS.into_iter().chain((replication_factor == 3).then_some(("min.insync.replicas", "2")));
        let configs = settings.map(|(name, value)| Configs { name: name.into(), value: Some(value.into()) }).collect();
        let topic =
            Topics { name: STANDBY_TOPIC.into(), num_partitions: 1, replication_factor, configs, assignments: Vec::new() };
        cluster.client.create_topic_async(topic).await?;
        cluster.retry(async |it| it.leader(&place()).await).await?;
        Journal::find_in(cluster).await?.ok_or_else(|| Failure::unmentioned(STANDBY_TOPIC).into())
    }

    /// Reads all of it. The next record of this process has to follow that. Retries.
    pub(super) async fn read(&mut self) -> Result<Content> {
        let (at, mut content) = (place(), Content::default());
        let extent = self.cluster.retry(async |it| it.extent(&at).await).await?;
        self.own = extent.end..extent.end;
        let mut batches = self.cluster.batches(&at, extent.clone());
        while let Some(batch) = batches.next().await? {
            match entry_of(&batch)? {
                Some((Entry::State { first }, value)) => {
                    (content.state, content.staged) =
                        (Some(decode(&value)?), first.max(extent.start)..batch.header.base_offset.0);
                }
                Some((Entry::Promoted, _)) => content.is_promoted = true,
                Some((Entry::Forks, value)) if content.forks.is_none() => content.forks = Some(decode(&value)?),
                Some(_) | None => {}
            }
        }
        Ok(content)
    }

    /// Whether the cluster is still a standby, with the time of its checkpoint.
    pub(in crate::adopt) async fn standing(reach: &Reach) -> Result<Option<Option<i64>>> {
        let Some(mut journal) = Journal::find(reach).await? else { return Ok(None) };
        let content = journal.read_beside_writer().await?;
        Ok((!content.is_promoted).then(|| Some(content.state?.checkpoint?.time_ms)))
    }

    pub(in crate::adopt) async fn is_promoted(reach: &Reach) -> Result<bool> {
        let Some(mut journal) = Journal::find(reach).await? else { return Ok(false) };
        Ok(journal.read_beside_writer().await?.is_promoted)
    }

    /// A running standby deletes the beginning in each turn.
    pub(super) async fn read_beside_writer(&mut self) -> Result<Content> {
        for _ in 0..20 {
            match self.read().await {
                Err(error) if error.is(ErrorCode::OffsetOutOfRange) => {}
                content => return content,
            }
        }
        Err("the standby's journal changes faster than this command reads it; stop `ottla adopt --standby` first".into())
    }

    pub(super) async fn add(&mut self, entry: Entry, value: &[u8]) -> Result<()> {
        let mut batch = BatchBuilder::new();
        batch.push(host::unix_ms(), Some(&encode(&(VERSION, self.own.end, &entry))?), Some(value));
        let offset = self.cluster.send_batch(&place(), batch.build().freeze()).await?;
        if offset.0 != self.own.end && !matches!(entry, Entry::Promoted | Entry::Forks) {
            return Err(format!("{STANDBY_TOPIC} has got another record meanwhile; run only one `ottla adopt --standby`").into());
        }
        self.own.end += 1;
        Ok(())
    }

    /// Returns the offsets of its batches.
    pub(super) async fn add_state(&mut self, state: &State) -> Result<Range<i64>> {
        let staged = self.own.clone();
        self.add(Entry::State { first: staged.start }, &encode(state)?).await?;
        self.own.start = self.own.end;
        Ok(staged)
    }

    pub(super) async fn delete_before(&mut self, offset: i64) -> Result<()> {
        Ok(self.cluster.client.delete_records_async(STANDBY_TOPIC, 0, offset).await.map(drop)?)
    }

    /// For the metric `ottla_standby_lag_seconds`. The group has the name of the topic.
    pub(super) async fn tell_time(&mut self, time_ms: i64) -> Result<()> {
        store_time(&mut self.cluster, STANDBY_TOPIC, time_ms).await
    }

    pub(super) async fn forget_time(&mut self) -> Result<()> {
        match self.cluster.client.delete_group_async(STANDBY_TOPIC).await {
            Err(failure) if !failure.is(ErrorCode::GroupIdNotFound) => Err(failure.into()),
            _ => Ok(()),
        }
    }

    /// Ends a standby whose topics `ottla adopt finish` has opened.
    pub(in crate::adopt) async fn retire(reach: &Reach) -> Result<()> {
        let Some(mut journal) = Journal::find(reach).await? else { return Ok(()) };
        journal.add(Entry::Promoted, &[]).await?;
        journal.forget_time().await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_forms_stay() {
        fn check<T: Serialize + for<'a> Deserialize<'a>>(text: &str) {
            assert_eq!(encode(&decode::<T>(text.as_bytes()).unwrap()).unwrap(), text.as_bytes());
        }
        check::<Vec<Entry>>(r#"[{"Batches":{"copy":"A","partition":2}},{"State":{"first":7}},"Promoted","Forks"]"#);
        check::<Forks>(r#"{"A":[{"end":9,"last":[7,2,55],"aborted":{"1000":4}}]}"#);
        check::<State>(concat!(
            r#"{"own":{"acls":[],"users":["admin"]},"checkpoint":{"time_ms":5,"topics":{"t":{"id":"A","extents":[{"start":1,"end":9}]}},"#,
            r#""stale":["u"],"groups":{},"settings":[],"quotas":[],"misread":null,"doubted":["t"]}}"#
        ));
    }
}
