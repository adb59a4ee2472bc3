//! Reads the committed records of `__consumer_offsets` from the disks of the brokers, in their order.
//!
//! A group coordinator's state must follow from the committed records of `__consumer_offsets`. So the simulator replays these
//! records, and compares the result with the running coordinator (invariant I14). At the end of a simulation, it also uses the
//! records to verify each group generation (I12) and each committed offset (I13).

use super::breach::{Breach, breach};
use super::commits::{Commits, Logged};
use super::delivery::Delivery;
use super::generations::{self, Generations};
use super::holders::{Holders, Members};
use super::pending::Pending;
use super::tasks::{Threads, as_consumer_record};
use super::watch::{Watch, same};
use crate::batch::{crc_of, crc32c};
use crate::disk::SimDisk;
use crate::lives::Lives;
use crate::report::Counters;
use crate::wire::groups::Committer;
use crate::workload::TopicPlan;
use ottla_core::coordinator::group::{Groups, Record, StreamsRecord};
use ottla_core::coordinator::{CoordinatorRecord, replay_batch};
use ottla_core::ids::{Index, LogId, Offset, TopicPartition};
use ottla_core::protocol::Text;
use ottla_core::record::{BatchHeader, Records};
use ottla_core::sorted::SortedSet;

/// The requests of group members and the answers that they got.
#[derive(Debug, Default)]
pub(crate) struct GroupHistory {
    pub(crate) commits: Commits,
    pub(crate) generations: Generations,
    pub(crate) holders: Holders,
    pub(crate) delivery: Delivery,
}

/// The members of the groups of one log, by protocol, in the order of its records.
#[derive(Debug, Default)]
pub(super) struct Recorded {
    classic: generations::Recorded,
    consumer: Members,
    threads: Threads,
    /// The members of both kinds of groups after the last batch.
    last: [SortedSet<(Text, Text)>; 2],
}

impl Recorded {
    /// After a batch: notes the members that are gone, and counts the groups that have changed their protocol.
    fn follow_members(&mut self, counters: &mut Counters) {
        let before = std::mem::replace(&mut self.last, [self.classic.all(), self.consumer.all()]);
        let ([were_classic, were_consumer], [classic, consumer]) = (&before, &self.last);
        counters.groups_upgraded += u64::from(were_classic.iter().any(|one| consumer.contains(one)));
        counters.groups_downgraded += u64::from(were_consumer.iter().any(|one| classic.contains(one)));
        self.consumer
            .removed
            .extend(before.into_iter().flatten().filter(|one| !classic.contains(one) && !consumer.contains(one)));
    }

    /// Whether a classic group was in this generation or a later one. True for commits without one.
    pub(super) fn has_generation(&self, group: &Text, generation: i32) -> bool {
        generation < 0 || self.classic.has_generation(group, generation)
    }

    /// Whether the group has members.
    pub(super) fn has_members(&self, group: &Text) -> bool {
        self.classic.has_some(group) || self.consumer.has_some(group)
    }

    /// Whether the coordinator may take a commit.
    pub(super) fn may_commit(&self, who: &Committer, partition: TopicPartition) -> bool {
        let Committer { group, member, generation, .. } = who;
        self.classic.may_commit(group, member, *generation)
            || self.consumer.may_commit(group, member, *generation, partition)
            || (*generation < 0 && !self.has_members(group))
    }
}

impl GroupHistory {
    /// No member has done anything. The brokers have these settings.
    pub(crate) fn new(settings: &[(String, String)]) -> GroupHistory {
        let mut history = GroupHistory::default();
        history.commits.can_expire = settings.iter().any(|(name, _)| name == "offsets.retention.minutes");
        history
    }

    /// Compares everything with the logs.
    pub(crate) fn finish(
        &self,
        logs: &[GroupLog],
        lives: &Lives,
        topics: &[TopicPlan],
        counters: &mut Counters,
    ) -> Result<(), Breach> {
        let (mut classic, mut consumer, mut all_logged) = (Vec::new(), Vec::new(), Vec::new());
        for log in logs {
            log.shares.verdict()?;
            log.pending.verdict()?;
            let (mut recorded, mut logged) = (Recorded::default(), Logged::default());
            for (batch, of_streams, epoch) in &log.batches {
                logged.enter(*epoch);
                for record in of_streams {
                    recorded.threads.record(record)?;
                    if let Some(record) = as_consumer_record(record, lives, topics) {
                        self.holders.record(&mut recorded.consumer, &record)?;
                    }
                }
                for record in batch {
                    match record {
                        Record::OffsetCommit(place, value) => {
                            self.commits.record(&mut logged, &recorded, lives, place, value.as_ref())?;
                        }
                        Record::GroupMetadata(key, value) => {
                            if let Some(value) = value {
                                logged.recorded(&key.group, value.generation)?;
                            } else {
                                logged.ended(&key.group);
                            }
                            self.generations.record(&mut recorded.classic, &key.group, value.as_ref())?;
                        }
                        Record::ConsumerGroupMetadata(..)
                        | Record::ConsumerGroupPartitionMetadata(..)
                        | Record::ConsumerGroupMemberMetadata(..)
                        | Record::ConsumerGroupTargetAssignmentMetadata(..)
                        | Record::ConsumerGroupTargetAssignmentMember(..)
                        | Record::ConsumerGroupCurrentMemberAssignment(..)
                        | Record::ConsumerGroupRegularExpression(..) => self.holders.record(&mut recorded.consumer, record)?,
                    }
                }
                recorded.consumer.check()?;
                recorded.follow_members(counters);
            }
            classic.push(recorded.classic);
            consumer.push(recorded.consumer);
            all_logged.push(logged);
        }
        self.generations.finish(&classic, |place, told| consumer.iter().any(|one| one.had(place, told, lives, topics)))?;
        self.holders.finish(&consumer)?;
        self.commits.finish(&all_logged)
    }
}

/// The committed records of one partition of `__consumer_offsets`.
#[derive(Debug)]
pub(crate) struct GroupLog {
    pub(crate) log_id: LogId,
    /// Index of the next entry to read.
    next: Index,
    /// The groups that follow from the records so far.
    groups: Groups,
    shares: super::share_log::ShareLog,
    /// The records, by batch.
    batches: Vec<(Vec<Record>, Vec<StreamsRecord>, i32)>,
    pending: Pending,
}

impl GroupLog {
    pub(crate) fn new(log_id: LogId) -> GroupLog {
        GroupLog {
            log_id,
            next: Index(2),
            groups: Groups::default(),
            shares: Default::default(),
            batches: Vec::new(),
            pending: Pending::default(),
        }
    }

    /// Reads the entries up to `commit`, as far as a disk has them.
    pub(crate) fn catch_up(&mut self, watch: &Watch, disks: &[&SimDisk], commit: Index) {
        while self.next <= commit {
            let Some(batch) = watch.committed_batch(disks, self.log_id, self.next) else { return };
            let header = BatchHeader::parse(batch).expect("its header and CRC are good");
            replay_batch(&mut self.groups, &header, batch, Offset(0)).expect("the CRC of the batch is good");
            if header.is_control() {
                self.pending.ended(header.producer_id);
            } else {
                let (mut records, mut of_streams) = (Vec::new(), Vec::new());
                for record in Records::new(&batch[BatchHeader::SIZE..], header.record_count) {
                    let record = record.expect("the CRC of its batch is good");
                    self.shares.record(record.key.unwrap_or_default(), record.value);
                    let (key, value) = (record.key.unwrap_or_default().to_vec(), record.value.map(<[u8]>::to_vec));
                    let record = CoordinatorRecord { key, value };
                    records.extend(Record::decode(&record));
                    of_streams.extend(StreamsRecord::decode(&record));
                }
                // Members commit outside transactions. Transactional producers check their offsets themselves: see `transactions`.
                if header.is_transactional() {
                    self.pending.committed(header.producer_id, &records);
                } else {
                    self.pending.plain(&records);
                    self.batches.push((records, of_streams, header.partition_leader_epoch.0));
                }
            }
            self.next = Index(self.next.0 + 1);
        }
    }

    /// I14: a coordinator whose log ends at `commit` has this state. Returns whether the disks have enough to tell.
    pub(crate) fn check(&self, node: usize, commit: Index, live: &Groups) -> Result<bool, Breach> {
        if self.next != Index(commit.0 + 1) {
            return Ok(false);
        }
        if *live == self.groups {
            return Ok(true);
        }
        breach(
            "I14",
            format!(
                "The state of a coordinator follows from its log, but broker {node} has {live:?} at index {commit} of log {}, and the log says {:?}.",
                self.log_id, self.groups
            ),
        )
    }
}

impl Watch {
    /// A committed entry, from any disk that has it undamaged.
    fn committed_batch<'a>(&self, disks: &[&'a SimDisk], log_id: LogId, index: Index) -> Option<&'a [u8]> {
        let (committed, _) = self.truth.get(&log_id)?.committed.get(super::watch::slot(index))?;
        disks.iter().zip(&self.nodes).find_map(|(disk, node)| {
            let log = node.mirror.log(log_id)?;
            let (entry, _) = log.entry(index).filter(|(entry, _)| same(entry, committed))?;
            let (file, begin, end) = log.place(index)?;
            let (data, _) = disk.content(file)?;
            let batch = data.get(usize::try_from(begin).ok()?..usize::try_from(end).ok()?)?;
            (crc_of(batch) == entry.crc && crc32c(&batch[21..]) == entry.crc).then_some(batch)
        })
    }
}
