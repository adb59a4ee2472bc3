//! Kafka v2 record batches: everything a broker must know about the bytes it stores.
//!
//! | file | purpose |
//! |---|---|
//! | `batch` | reads the 61-byte batch header, changes its fields in place, and computes the CRC |
//! | `walker` | reads the records of an uncompressed batch, without copying them |
//! | `compression` | compresses and decompresses gzip, snappy, lz4 and zstd, with size limits |
//! | `check` | which batches a producer may send, and the error for all others |
//! | `rules` | the checks that depend on topic settings |
//! | `recoding` | recompresses batches for topics that set `compression.type` |
//! | `schema_rule` | a topic's demand for registered schema ids, which connections check |
//! | `intake` | the topics for which connections recompress batches or check schema ids |
//! | `rewriting` | removes records from a batch, for compaction |
//! | `imported` | batches that keep the offsets of another log |
//! | `marker` | the control batch that ends a transaction |
//! | `private` | Ottla's own batches, which take a raft index but no Kafka offset |
//! | `scan` | checks the batches of a log, for recovery and tools |
//! | `builder` | builds batches, for tools and tests |
//!
//! This module handles single batches. It knows nothing of partitions, producer state, files or requests.

mod batch;
mod builder;
mod check;
mod compression;
mod filler;
mod imported;
mod intake;
mod marker;
mod private;
mod recoding;
mod rewriting;
mod rules;
mod scan;
mod schema_rule;
mod varint;
mod walker;

pub use batch::{
    BatchHeader, Codec, HeaderFault, crc_of, patch_offset_and_epoch, set_max_timestamp, stamp_log_append_time, verify_crc,
};
pub use builder::{BatchBuilder, Draft};
pub use check::{BatchFault, CheckLimits, CheckedBatch, Recoded, RecordError, RecordFacts, check};
pub use compression::{CompressionFault, compress, compress_at, decompress, decompress_body};
#[doc(hidden)]
pub use filler::{filler, shown_filler};
#[doc(hidden)]
pub use imported::{ImportBorder, check_imported};
pub use imported::{ImportRun, import_end};
pub use intake::{Intakes, TopicIntake};
pub use marker::EndMarker;
pub use private::{PrivateFault, PrivateKind, decode_private, encode_private, private_length};
pub use recoding::CodecRule;
#[doc(hidden)]
pub use rewriting::emptied;
pub use rewriting::{Rewritten, each_record, rewrite};
pub use rules::{TimestampKind, TopicRules};
pub use scan::{Continuity, ScanFault, verify_batch};
pub use schema_rule::{SchemaRule, SchemaVerdict, SubjectNaming};
pub use walker::{Headers, Record, RecordFault, Records};
