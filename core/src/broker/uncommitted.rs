//! Holds ListOffsets and DeleteRecords requests until the records that were acknowledged before them are committed.
//!
//! With acks=1 or acks=0, a producer goes on before its records are below the high watermark. A consumer that then seeks to the
//! end would still get them, and DeleteRecords would miss them. Kafka's only replica has no such gap, because it does not wait
//! for an fsync.
//!
//! A request waits for no record that is acknowledged after its arrival, and for at most [`COMMIT_WAIT_MS_MAX`]. It watches one
//! partition at a time, in the same list as the Fetch requests.

use super::Broker;
use super::parking::Parked;
use super::work::Work;
use crate::api::fetch::Patience;
use crate::api::{ReplyTo, View, list_offsets};
use crate::ids::{LogId, Offset, Term};
use crate::limits::COMMIT_WAIT_MS_MAX;
use crate::mutant::Mutant;
use crate::output::Outputs;
use crate::partition::Partitions;
use crate::protocol::messages::delete_records::DeleteRecordsRequest;
use crate::protocol::messages::list_offsets::ListOffsetsRequest;
use crate::security::{Operation, ResourceType};
use crate::sorted::SortedSet;
use crate::time::Now;

/// A request whose answer depends on high watermarks.
#[derive(Debug)]
pub(super) enum AboutEnds {
    ListOffsets(ListOffsetsRequest),
    DeleteRecords(DeleteRecordsRequest),
}

/// Such a request, while it waits.
#[derive(Debug)]
pub(crate) struct CommitWait {
    request: AboutEnds,
    /// The request watches the partition of the last one.
    awaited: Vec<Acknowledged>,
}

/// The last batch of a log whose producer did not wait for the commit.
#[derive(Clone, Copy, Debug)]
struct Acknowledged {
    log_id: LogId,
    term: Term,
    base_offset: Offset,
}

impl Acknowledged {
    /// That of a partition, if it is not committed and the client may do `operation` on the topic.
    fn of(view: &View<'_>, operation: Operation, topic: &str, partition: i32) -> Option<Acknowledged> {
        let log_id = view.cluster.log_of(topic, partition)?;
        let (term, base_offset) = view.partitions.get(log_id)?.acks.last_early();
        let batch = Acknowledged { log_id, term, base_offset };
        (batch.is_uncommitted(view) && view.may(operation, ResourceType::Topic, topic)).then_some(batch)
    }

    /// Whether the leadership that acknowledged the batch has yet to commit it.
    fn is_uncommitted(&self, view: &View<'_>) -> bool {
        view.leader_replica(self.log_id, -1)
            .is_ok_and(|(_, raft)| raft.term() == self.term && raft.high_watermark() <= self.base_offset)
    }
}

impl AboutEnds {
    fn awaited(&self, view: &View<'_>) -> Vec<Acknowledged> {
        let mut awaited = Vec::new();
        match self {
            AboutEnds::ListOffsets(_) if view.mutant.is(Mutant::OffsetBeforeOwnWrite) => {}
            AboutEnds::ListOffsets(request) => {
                for topic in &request.topics {
                    let asked = topic.partitions.iter().filter(|one| list_offsets::depends_on_end(one.timestamp));
                    awaited.extend(
                        asked.filter_map(|one| Acknowledged::of(view, Operation::Describe, &topic.name, one.partition_index)),
                    );
                }
            }
            AboutEnds::DeleteRecords(request) => {
                for topic in &request.topics {
                    let asked = topic.partitions.iter();
                    awaited.extend(
                        asked.filter_map(|one| Acknowledged::of(view, Operation::Delete, &topic.name, one.partition_index)),
                    );
                }
            }
        }
        awaited
    }

    fn wait_ms(&self) -> u64 {
        let timeout_ms = match self {
            AboutEnds::ListOffsets(request) => request.timeout_ms,
            AboutEnds::DeleteRecords(request) => request.timeout_ms,
        };
        // Older versions of ListOffsets have no timeout.
        u64::try_from(timeout_ms).ok().filter(|ms| (1..COMMIT_WAIT_MS_MAX).contains(ms)).unwrap_or(COMMIT_WAIT_MS_MAX)
    }
}

impl Broker {
    /// Decides the request as soon as the acknowledged records of its partitions are committed.
    pub(super) fn after_commits(&mut self, now: Now, reply: ReplyTo, request: AboutEnds, out: &mut Outputs) {
        let awaited = request.awaited(&self.local.view_of(now, reply));
        if awaited.is_empty() {
            return self.decide_about_ends(now, reply, request, &SortedSet::new(), out);
        }
        let deadline = Some(now.monotonic.plus_ms(request.wait_ms()));
        let number =
            self.parking.park(Parked { reply, deadline, work: Work::Commits(Box::new(CommitWait { request, awaited })) });
        self.look_at_commits(now, number, Patience::Left, out);
    }

    /// Lets a waiting request watch its next partition, or decides it.
    pub(super) fn look_at_commits(&mut self, now: Now, number: u64, patience: Patience, out: &mut Outputs) {
        let Some(Parked { work: Work::Commits(wait), .. }) = self.parking.get_mut(number) else { return };
        wait.unwatch(number, &mut self.local.partitions);
        let view = self.local.view(now);
        while wait.awaited.pop_if(|batch| !batch.is_uncommitted(&view)).is_some() {}
        if let (Some(next), Patience::Left) = (wait.awaited.last(), patience) {
            self.local.partitions.get_mut(next.log_id).expect("this broker leads it").fetchers.insert(number);
        } else if let Some(Parked { reply, work: Work::Commits(wait), .. }) = self.parking.take(number) {
            let late = wait.awaited.iter().filter(|batch| batch.is_uncommitted(&view)).map(|batch| batch.log_id).collect();
            self.decide_about_ends(now, reply, wait.request, &late, out);
        }
    }

    /// The `late` logs have not committed in time. They get an error after which the client asks again.
    fn decide_about_ends(&mut self, now: Now, reply: ReplyTo, request: AboutEnds, late: &SortedSet<LogId>, out: &mut Outputs) {
        match request {
            AboutEnds::ListOffsets(request) => self.list_offsets(now, reply, request, late, out),
            AboutEnds::DeleteRecords(request) => self.delete_records(now, reply, request, late, out),
        }
    }
}

impl CommitWait {
    /// The request with this number no longer waits for news of a partition.
    pub(super) fn unwatch(&self, number: u64, partitions: &mut Partitions) {
        if let Some(partition) = self.awaited.last().and_then(|batch| partitions.get_mut(batch.log_id)) {
            partition.fetchers.remove(&number);
        }
    }
}
