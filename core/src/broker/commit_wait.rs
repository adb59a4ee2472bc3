//! [`CommitWait`]: a ListOffsets or DeleteRecords request, and the acknowledged batches whose commit it waits for.

use crate::api::{View, list_offsets};
use crate::ids::{LogId, Offset, Term};
use crate::limits::COMMIT_WAIT_MS_MAX;
use crate::mutant::Mutant;
use crate::partition::Partitions;
use crate::protocol::messages::delete_records::DeleteRecordsRequest;
use crate::protocol::messages::list_offsets::ListOffsetsRequest;
use crate::security::{Operation, ResourceType};

/// A request whose answer depends on high watermarks.
#[derive(Debug)]
pub(super) enum AboutEnds {
    ListOffsets(ListOffsetsRequest),
    DeleteRecords(DeleteRecordsRequest),
}

/// Such a request, while it waits.
#[derive(Debug)]
pub(crate) struct CommitWait {
    pub(super) request: AboutEnds,
    /// The request watches the partition of the last one.
    pub(super) awaited: Vec<Acknowledged>,
}

/// The last batch of a log whose producer did not wait for the commit.
#[derive(Clone, Copy, Debug)]
pub(super) struct Acknowledged {
    pub(super) log_id: LogId,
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
    pub(super) fn is_uncommitted(&self, view: &View<'_>) -> bool {
        view.leader_replica(self.log_id, -1)
            .is_ok_and(|(_, raft)| raft.term() == self.term && raft.high_watermark() <= self.base_offset)
    }
}

impl AboutEnds {
    pub(super) fn awaited(&self, view: &View<'_>) -> Vec<Acknowledged> {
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

    pub(super) fn wait_ms(&self) -> u64 {
        let timeout_ms = match self {
            AboutEnds::ListOffsets(request) => request.timeout_ms,
            AboutEnds::DeleteRecords(request) => request.timeout_ms,
        };
        // Older versions of ListOffsets have no timeout.
        u64::try_from(timeout_ms).ok().filter(|ms| (1..COMMIT_WAIT_MS_MAX).contains(ms)).unwrap_or(COMMIT_WAIT_MS_MAX)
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
