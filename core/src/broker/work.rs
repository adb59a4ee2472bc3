//! [`Work`] describes why a request is *parked*, that is, waiting as in Kafka's purgatory.

use super::commit_wait::CommitWait;
use super::coordinator_work::CoordinatorWork;
use crate::api::delete_records::DeleteRecordsJob;
use crate::api::elect_leaders::Election;
use crate::api::fetch::FetchJob;
use crate::api::list_offsets::ListOffsetsJob;
use crate::api::produce::ProduceJob;
use crate::api::write_txn_markers::MarkersJob;
use crate::api::{ControllerJob, Notes};
#[cfg(any(test, feature = "mutants"))]
use crate::ids::LogId;
use crate::protocol::messages::metadata::MetadataRequest;

/// A parked request waits …
#[derive(Debug)]
pub(crate) enum Work {
    /// For its batches to be written or committed.
    Produce(ProduceJob),
    /// For data, or for the disk once its answer is due. Boxed, because it is much larger than a Produce request.
    Fetch(Box<FetchJob>),
    /// For the commit of records that were acknowledged before it came.
    Commits(Box<CommitWait>),
    /// For the disk, or a search.
    ListOffsets(ListOffsetsJob),
    /// For the start of a log to move.
    DeleteRecords(DeleteRecordsJob),
    /// For the controller.
    Admin(Box<(ControllerJob, Notes)>),
    /// For other leaders.
    Elect(Box<Election>),
    /// For the first leader of a partition.
    Metadata(MetadataRequest),
    /// For coordinators of groups or transactions.
    Coordinators(Box<CoordinatorWork>),
    /// For records of a share group, or for its coordinator.
    Share(Box<crate::api::share_job::ShareJob>),
    /// For the ends of the logs that a share group reads.
    ShareLag(Box<super::sharing::AwaitedEnds>),
    /// For markers of transactions to be written.
    WriteMarkers(MarkersJob),
    /// For the tally, whose records are in this log.
    #[cfg(any(test, feature = "mutants"))]
    Tally(LogId),
}
