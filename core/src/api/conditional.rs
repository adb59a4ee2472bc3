//! A conditional Produce request appends its batch only if the partition's log ends at a given offset.
//!
//! The schema registry writes this way. Each broker reads `_schemas` to its end, decides, and appends on the condition that no
//! other broker was faster. So the brokers need not elect a leader among their registries.
//!
//! A client with the id [`CONDITIONAL_CLIENT_ID`] writes the expected offset plus 1 into the base offset of its batch, which the
//! CRC does not cover. Kafka and older releases of Ottla refuse every base offset but 0, so they never append such a batch without
//! the check. The leader compares when it assigns offsets (`partition::round`), and counts batches that are not committed yet. If
//! the log ends elsewhere, it answers [`CONDITION_FAILED`].
//!
//! Invariant: of all conditional batches for one offset, at most one is committed, and that one begins at this offset.
//!
//! Source: the idea of KIP-27 (conditional publish), which Kafka has not adopted.

use crate::ids::Offset;
use crate::protocol::ErrorCode;

/// The batches of a client with this id may have a condition.
pub const CONDITIONAL_CLIENT_ID: &str = "__conditional_producer";

/// The error of a batch whose log ends at another offset. No other Produce request gets it.
pub const CONDITION_FAILED: ErrorCode = crate::partition::CONDITION_FAILED;

/// After one of these errors, the batch is certainly not in the log.
pub const REFUSALS: [ErrorCode; 5] = [
    CONDITION_FAILED,
    ErrorCode::InvalidRecord,
    ErrorCode::LeaderNotAvailable,
    ErrorCode::MessageTooLarge,
    ErrorCode::NotEnoughReplicas,
];

/// Writes into a built batch that the log must end at `log_end`, which is at least 0.
pub fn expect_log_end(batch: &mut [u8], log_end: Offset) {
    if let Some(field) = batch.first_chunk_mut() {
        *field = log_end.0.saturating_add(1).to_be_bytes();
    }
}

/// Takes the condition out of a batch, which then has the base offset 0 like any other.
pub(super) fn take_condition(batch: &mut [u8]) -> Option<Offset> {
    let field = batch.first_chunk_mut()?;
    let log_end = i64::from_be_bytes(*field).checked_sub(1).filter(|log_end| *log_end >= 0)?;
    *field = [0; 8];
    Some(Offset(log_end))
}

#[cfg(test)]
#[path = "conditional_tests.rs"]
mod tests;
