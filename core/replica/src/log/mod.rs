//! Stores logs on disk: one log per partition replica, and one *meta log* with the Raft state of all replicas on the broker.
//!
//! This module does no I/O. It plans reads and writes as values, and the server or simulator performs them. It knows neither the
//! types of the Raft library nor clients.
//!
//! | file | what |
//! |---|---|
//! | `replica_log` | the log of one replica: segments of plain Kafka v2 batches, which are also raft's log |
//! | `segment`, `segment_index`, `tail`, `epochs` | a segment and its sparse index; the newest entries in memory; leader epochs |
//! | `checked_block` | checks CRCs once for all consumers that share a read |
//! | `scan` | reads a log back at startup |
//! | `survey` | finds the damaged batches of a file, and the bytes that repair them |
//! | `archive`, `archive_index`, `archive_list` | the older part of a log that was compacted |
//! | `compaction`, `compact_command` | computes a new archive; the entry with which a leader asks for that |
//! | `manifest` | a snapshot of a log, for a follower that is far behind |
//! | `producer_entry`, `producer_window`, `producer_table`, `producer_bytes` | producer state, for idempotence and transactions |
//! | `remote_log` | the list of the segments in tiered storage |
//! | `time_search` | finds a record by its timestamp |
//! | `meta_log`, `meta_state`, `promises` | terms, votes, members and open truncations of all logs of a broker |
mod archive;
mod archive_check;
mod archive_index;
mod archive_list;
mod batch;
mod checked_block;
mod compact_command;
mod compaction;
mod epochs;
mod import_stage;
mod log_start;
mod manifest;
mod meta_log;
mod meta_state;
mod producer_bytes;
mod producer_entry;
mod producer_table;
mod producer_window;
mod promises;
mod remote_log;
mod replica_log;
mod scan;
mod segment;
mod segment_index;
mod survey;
mod tail;
mod time_search;
pub(crate) use archive::{Archive, digest};
pub use archive_check::ArchiveCheck;
#[cfg(test)]
pub(crate) use archive_list::ArchiveList;
#[cfg(test)]
pub(crate) use batch::test_batch;
pub(crate) use batch::{Batch, encode_private, private_payload};
pub use checked_block::CheckedBlock;
pub use compact_command::{CompactCommand, CompactEntry, InPieces, Until};
pub use compaction::Compaction;
pub(crate) use compaction::{ArchiveAppend, CompactionNeeds, CompactionStep, Piece};
#[doc(hidden)]
pub use import_stage::ImportStage;
pub(crate) use log_start::{LogStart, StartCommand};
pub(crate) use manifest::{FileRange, Manifest};
#[doc(hidden)]
pub use meta_log::MetaRound;
pub(crate) use meta_log::{MetaFault, MetaLog, read_meta_file};
pub(crate) use meta_state::{Install, LogMeta, MetaRecord, MetaState};
pub use ottla_base::members::{Member, Members, majority};
pub use ottla_base::sequence::sequence_plus;
#[doc(hidden)]
pub use producer_bytes::{decode_producers, encode_producers};
pub use producer_entry::{EntryKind, ProducerEntry};
pub use producer_table::{AbortedTransaction, ProducerRules, ProducerTable};
pub use producer_window::{ProducedBatch, ProducerStatus, ProducerWindow};
pub(crate) use promises::Position;
#[doc(hidden)]
pub use promises::Promises;
pub use remote_log::RemoteLog;
pub(crate) use remote_log::take_offset;
#[doc(hidden)]
pub use remote_log::{RemoteCommand, RemoteSegment, SegmentId};
pub(crate) use replica_log::Hole;
pub(crate) use replica_log::{CatchUpPlan, Truncation, Write, walk_run};
pub use replica_log::{ReadPlan, RecordRun, ReplicaLog, Stretch, TimedStretch};
pub use scan::ControllerRecord;
pub(crate) use scan::{Donation, LogScan, ScanStep, Scanned};
pub(crate) use survey::{Evidence, Part, Patch, Span, SpanEnd};
pub use time_search::{SearchEnd, Sought, TimeSearch, TimeSearched, TimedRecord};
