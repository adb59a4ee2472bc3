//! [`Partition`]: one replica of a topic partition on this broker, with its settings, its idempotent producers and its waiting requests.
//!
//! On the leader, a partition collects the record batches that arrive in one pass of the broker's loop (a round). Then it appends them to the
//! log together. A produce request with acks=all waits here until its batch is committed. A fetch request waits here for new records.
//!
//! The partition's raft group owns the log and the high watermark, and knows which broker leads.
//!
//! Invariant: each batch that the leader accepts is in exactly one of three states. It waits to be appended, or it is in the log
//! and waits for its acknowledgement, or its sender has got the result.

use super::{AckQueue, Asker, Producers, Round, Traffic};
use crate::config::{CompressionType, TimestampType, TopicSettings};
use crate::ids::{LogId, Offset, Term, TopicId, TopicPartition};
use crate::limits::ROUND_PROPOSE_BYTES_MAX;
use crate::log::{ImportStage, Members, ProducerRules, ProducerTable, majority};
use crate::mutant::Mutant;
use crate::protocol::{ErrorCode, Text};
use crate::raft::{Proposed, RaftGroup};
use crate::record::{CheckedBatch, Codec, TimestampKind, TopicRules};
use crate::remote::Tier;
use crate::share::share_partition::SharePartition;
use crate::sorted::{SortedMap, SortedSet};
use std::collections::VecDeque;
use std::sync::Arc;

/// What the producer wants to wait for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Acks {
    /// acks=0: nothing; an error closes the connection.
    None,
    /// acks=1: the leader's page cache. If its disk is far behind, also the fsync or the commit.
    Leader,
    /// acks=all (-1): the commit.
    All,
}

/// A batch that was admitted and waits for the end of the round.
#[derive(Debug)]
pub struct PendingBatch {
    /// What to append.
    pub batch: CheckedBatch,
    /// What the asker waits for.
    pub acks: Acks,
    /// Who waits.
    pub asker: Asker,
}

/// A replica of a partition.
#[derive(Debug)]
pub struct Partition {
    /// Its log.
    pub log_id: LogId,
    /// Its topic.
    pub topic: TopicId,
    /// Its number in the topic.
    pub partition: i32,
    /// For people: `<topic>-<partition>`.
    pub label: String,
    /// The replication factor.
    pub factor: usize,
    /// Of an internal topic: its last number of replicas, if that follows the size of the cluster (`broker/growth.rs`).
    pub(crate) growing_from: Option<u8>,
    pub(crate) is_importing: bool,
    /// Appended batches whose askers wait.
    pub acks: AckQueue,
    /// Parked requests that wait for the next commit, mostly fetches.
    pub fetchers: SortedSet<u64>,
    /// On the leader: the share groups that fetch from it, by group id.
    pub(crate) shares: SortedMap<Text, Box<SharePartition>>,
    /// What went through it.
    pub traffic: Traffic,
    producers: Producers,
    pending: VecDeque<PendingBatch>,
    /// The partitions of a topic share them.
    settings: Arc<TopicSettings>,
    rules: TopicRules,
}

impl Partition {
    /// A partition for which nobody waits, with the effective settings of its topic.
    #[must_use]
    pub fn new(
        place: TopicPartition,
        log_id: LogId,
        label: String,
        factor: usize,
        settings: Arc<TopicSettings>,
        producers: ProducerRules,
    ) -> Self {
        Partition {
            log_id,
            topic: place.topic,
            partition: place.partition,
            label,
            factor,
            growing_from: None,
            is_importing: false,
            acks: AckQueue::default(),
            fetchers: SortedSet::new(),
            shares: SortedMap::new(),
            traffic: Traffic::default(),
            producers: Producers::recovered(ProducerTable::new(producers)),
            pending: VecDeque::new(),
            rules: rules_of(&settings),
            settings,
        }
    }

    /// Its topic and number.
    pub(crate) fn place(&self) -> TopicPartition {
        TopicPartition { topic: self.topic, partition: self.partition }
    }

    /// Effective settings of the topic.
    #[must_use]
    pub fn settings(&self) -> &TopicSettings {
        &self.settings
    }

    /// The topic's settings changed: they count for every batch that is judged from here on.
    pub fn set_settings(&mut self, settings: Arc<TopicSettings>) {
        self.rules = rules_of(&settings);
        self.settings = settings;
    }

    /// Whether its topic is being imported. Then it takes no other batches, and its retention and compaction pause.
    #[must_use]
    pub fn is_importing(&self) -> bool {
        self.is_importing
    }

    /// The offsets before this one come from an import.
    pub(crate) fn imported_end(&self) -> Offset {
        match self.producers.import_stage() {
            ImportStage::Never => Offset(0),
            ImportStage::Running => Offset(i64::MAX),
            ImportStage::Ended(end) => end,
        }
    }

    /// Whether its topic is open, but its log's import has no end. The leader must write one before any other batch.
    pub(crate) fn has_abandoned_import(&self) -> bool {
        self.producers.import_stage() == ImportStage::Running && !self.is_importing
    }

    /// Those settings that decide about a batch.
    #[must_use]
    pub fn rules(&self) -> &TopicRules {
        &self.rules
    }

    /// Collects a batch for this round's proposal.
    pub fn collect(&mut self, batch: PendingBatch) {
        self.pending.push_back(batch);
    }

    /// Frees the memory of empty queues, because the partition is idle.
    pub fn rest(&mut self) {
        self.pending.shrink_to_fit();
        self.acks.rest();
        self.producers.rest();
    }

    /// Its producers.
    #[must_use]
    pub fn producers(&self) -> &Producers {
        &self.producers
    }

    /// Its producers.
    pub fn producers_mut(&mut self) -> &mut Producers {
        &mut self.producers
    }

    /// Whether the producer has a transaction open here, in this epoch. Counts what is not committed, too. An imported
    /// transaction does not count, because it belongs to another cluster's producer with that id.
    #[must_use]
    pub fn has_open_transaction(&self, producer: i64, epoch: i16) -> bool {
        self.producers.import_stage() != ImportStage::Running && self.producers.has_open_transaction(producer, epoch)
    }

    /// Its segments in tiered storage.
    pub(crate) fn remote(&self) -> Tier<'_> {
        Tier { log_id: self.log_id, log: self.producers.committed().remote() }
    }

    /// The log start offset that clients see. With tiered storage, the log of `raft` begins later.
    #[must_use]
    pub fn log_start(&self, raft: &RaftGroup) -> Offset {
        let local = raft.log().log_start();
        self.remote().log.first_offset().map_or(local, |remote| remote.min(local))
    }

    /// The last stable offset: consumers with `read_committed` read up to here. `raft` is the partition's group.
    /// Not above the high watermark. Not below the log start, although a client may delete records of an open transaction.
    #[must_use]
    pub fn last_stable_offset(&self, raft: &RaftGroup) -> Offset {
        let high_watermark = raft.high_watermark();
        match self.producers.unstable_from() {
            Some(unstable) => unstable.max(raft.log().log_start()).min(high_watermark),
            None => high_watermark,
        }
    }

    /// Judges the batches of one proposal, whose first one gets `place` in `term`.
    pub fn judge(&mut self, taken: Vec<PendingBatch>, place: Proposed, term: Term, mutant: Mutant) -> Round {
        if self.is_importing {
            return Round {
                refused: taken.iter().map(|pending| (pending.asker, ErrorCode::PolicyViolation)).collect(),
                ..Round::default()
            };
        }
        Round::judge(taken, &mut self.producers, place, term, mutant)
    }

    /// Takes what one proposal may carry: at least one batch, then while they fit.
    pub fn take_pending(&mut self) -> Vec<PendingBatch> {
        let mut bytes = 0;
        let fitting = self.pending.iter().take_while(|next| {
            bytes += next.batch.bytes.len();
            bytes <= ROUND_PROPOSE_BYTES_MAX
        });
        let count = fitting.count().max(1);
        if count < self.pending.len() {
            return self.pending.drain(..count).collect();
        }
        // The next round probably collects as many.
        core::mem::replace(&mut self.pending, VecDeque::with_capacity(count)).into()
    }

    /// Whether batches are left for a later proposal.
    #[must_use]
    pub fn has_pending(&self) -> bool {
        !self.pending.is_empty()
    }

    /// Whether any asker waits for a batch.
    #[must_use]
    pub fn has_askers(&self) -> bool {
        !self.acks.is_empty() || !self.pending.is_empty()
    }

    /// Everybody who waits for a batch, collected or appended.
    pub fn askers(&self) -> impl Iterator<Item = Asker> {
        self.acks.iter().map(|appended| appended.asker).chain(self.pending.iter().map(|pending| pending.asker))
    }

    /// Drops everything collected, and returns who waits for it.
    pub fn drop_pending(&mut self) -> Vec<Asker> {
        self.pending.drain(..).map(|pending| pending.asker).collect()
    }

    /// Drops collected batches of some askers, who need not hear of it.
    pub fn withdraw(&mut self, of: impl Fn(&Asker) -> bool) {
        self.pending.retain(|pending| !of(&pending.asker));
    }

    /// How many replicas must hold a batch for acks=all, and how many must be in sync to take it at all. Never more than there
    /// are: min.insync.replicas above the number of replicas does not block, as in Kafka.
    #[must_use]
    pub fn replicas_min(&self) -> usize {
        usize::try_from(self.settings.min_insync_replicas).unwrap_or(1).clamp(1, self.factor.max(1))
    }

    /// In how many racks voters must hold a batch before it is committed.
    #[must_use]
    pub fn racks_min(&self) -> usize {
        self.settings.min_insync_racks
    }

    /// Whether a commit alone is not enough for acks=all because min.insync.replicas is above a majority.
    #[must_use]
    pub fn wants_more_than_quorum(&self, members: &Members) -> bool {
        self.replicas_min() > majority(members.settled_voters().count())
    }
}

pub(crate) fn rules_of(settings: &TopicSettings) -> TopicRules {
    TopicRules {
        message_bytes_max: usize::try_from(settings.max_message_bytes).unwrap_or(0),
        segment_bytes: usize::try_from(settings.segment_bytes).unwrap_or(0),
        timestamps: match settings.timestamp_type {
            TimestampType::CreateTime => TimestampKind::CreateTime,
            TimestampType::LogAppendTime => TimestampKind::LogAppendTime,
        },
        before_ms_max: settings.timestamp_before_max_ms,
        after_ms_max: settings.timestamp_after_max_ms,
        schemas: settings.schemas,
        is_compacted: settings.cleanup_policy.compact,
        codec: match settings.compression_type {
            CompressionType::Producer => None,
            CompressionType::Uncompressed => Some(Codec::None),
            CompressionType::Gzip => Some(Codec::Gzip),
            CompressionType::Snappy => Some(Codec::Snappy),
            CompressionType::Lz4 => Some(Codec::Lz4),
            CompressionType::Zstd => Some(Codec::Zstd),
        },
        level: match settings.compression_type {
            CompressionType::Gzip => Some(settings.gzip_level),
            CompressionType::Zstd => Some(settings.zstd_level),
            CompressionType::Producer | CompressionType::Uncompressed | CompressionType::Snappy | CompressionType::Lz4 => None,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::{BatchBuilder, CheckLimits, check};
    use bytes::BytesMut;

    #[test]
    fn one_proposal_carries_so_much_and_a_larger_batch_alone() {
        let place = TopicPartition { topic: TopicId(1), partition: 0 };
        let rules = ProducerRules { expiration_ms: 1, producers_max: 1, mutant: Mutant::None };
        let mut partition = Partition::new(place, LogId(1), "orders-0".to_string(), 1, Arc::default(), rules);
        let collect = |partition: &mut Partition, bytes: usize| {
            let mut batch = BatchBuilder::new();
            batch.push(0, None, Some(&vec![b'x'; bytes]));
            let batch = check(BytesMut::from(batch.build().as_ref()), &CheckLimits::default()).expect("a good batch");
            partition.collect(PendingBatch { batch, acks: Acks::All, asker: Asker::Request { number: 0, part: 0 } });
        };
        for bytes in [
            ROUND_PROPOSE_BYTES_MAX / 2,
            ROUND_PROPOSE_BYTES_MAX / 4,
            ROUND_PROPOSE_BYTES_MAX / 2,
            2 * ROUND_PROPOSE_BYTES_MAX,
            1,
        ] {
            collect(&mut partition, bytes);
        }
        // A batch does not wake its partition before it is proposed, so the upkeep may still take the partition for idle.
        partition.rest();
        let rounds: Vec<usize> =
            std::iter::repeat_with(|| partition.take_pending().len()).take_while(|taken| *taken > 0).collect();
        assert_eq!(rounds, [2, 1, 1, 1], "what does not fit waits, and nothing waits for ever");
        assert!(!partition.has_pending());
    }
}
