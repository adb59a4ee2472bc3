//! [`TransactionVersion`]: how a producer takes part in transactions. The numbers are those of Kafka's feature `transaction.version`.
//!
//! | version | who adds partitions to a transaction | the producer's epoch |
//! |---|---|---|
//! | 0 | the producer, with AddPartitionsToTxn | stays when a transaction ends |
//! | 2 (KIP-890) | the partitions' leaders | is one higher after each transaction |
//!
//! Source: Kafka `TransactionVersion`. Its version 1 differs from 0 only in the format of records.

/// The transaction version of a producer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct TransactionVersion(pub i16);

impl TransactionVersion {
    /// The producer adds partitions, and keeps its epoch.
    pub const V0: TransactionVersion = TransactionVersion(0);
    /// Leaders add partitions, and each end of a transaction gives the producer the next epoch.
    pub const V2: TransactionVersion = TransactionVersion(2);
}
