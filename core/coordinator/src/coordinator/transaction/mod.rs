//! Transactions of producers with a transactional id. The records of `__transaction_state` define the state.
//!
//! ```text
//!         AddPartitionsToTxn          EndTxn, timeout                    all markers are written
//!  Empty ───────────────────► Ongoing ──────────────► PrepareCommit/Abort ──────────────► CompleteCommit/Abort
//!    ▲                           ▲                                                          │       │
//!    │ InitProducerId            └──────────────────── AddPartitionsToTxn ──────────────────┘       │
//!    └──────────────────────────────────────────────────────────────────────────────────────────────┘
//! ```
//!
//! | file | what |
//! |---|---|
//! | `transactions` | [`Transactions`]: all transactional ids of one partition; their timers |
//! | `transaction` | [`Transaction`]: the state of one transactional id |
//! | `record` | the records, as Kafka writes them |
//! | `version` | [`TransactionVersion`]: the version of the transaction protocol that a producer uses |
//! | `ask` | the requests to the transaction coordinator, and its responses |
//! | `init` | InitProducerId: starts a producer, and fences the previous one |
//! | `partitions` | AddPartitionsToTxn: adds partitions to a transaction |
//! | `end` | EndTxn: commits or aborts a transaction |
//! | `listing` | lists and describes transactions |
//!
//! A transaction ends in two steps. First the coordinator writes its decision, the record `PrepareCommit` or `PrepareAbort`. When
//! that record is committed, the client gets its response, and the coordinator asks the broker for the markers
//! ([`Answer::Ending`]). Second, the broker writes a marker into each partition, and reports back to the coordinator
//! ([`Question::Ended`]). Until then, the client's next request gets CONCURRENT_TRANSACTIONS, and the client retries.
//!
//! Ottla supports transaction versions 0 and 2 (KIP-890). With version 2, the partition leaders add partitions to a transaction
//! in place of the producer, and each commit or abort bumps the producer's epoch. The API version of a request shows which of the
//! two the producer uses.
//!
//! Source: Kafka 4.3 `TransactionCoordinator`, `TransactionMetadata`, `TransactionStateManager`; KIP-98, 360, 890; answers of a
//! real Kafka 4.3.1.

mod ask;
mod end;
mod init;
mod listing;
mod partitions;
mod record;
#[cfg(test)]
mod rig;
#[cfg(test)]
mod tests;
#[expect(clippy::module_inception, reason = "one main type per file, and this is the folder's")]
mod transaction;
mod transactions;
mod version;

pub use super::Producer;
pub use ask::{Answer, Ask, Ending, Question};
pub use end::{CLIENT_EPOCH_MAX, End};
pub use listing::Filter;
pub use record::decode as decode_record;
pub use transaction::{NamedPartition, State, Transaction};
pub use transactions::Transactions;
pub use version::TransactionVersion;

/// The topic whose records are the state of all transactional ids.
pub const TOPIC: &str = crate::controller::TRANSACTION_STATE;
