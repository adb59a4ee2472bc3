//! The errors by which a query or a connector decides whether a restart helps.

use ottla_base::protocol::ErrorCode;

/// These errors end a transaction, but a producer with a new epoch can go on.
pub const ABORTING: [ErrorCode; 6] = [
    ErrorCode::InvalidProducerEpoch,
    ErrorCode::InvalidProducerIdMapping,
    ErrorCode::InvalidTxnState,
    ErrorCode::OutOfOrderSequenceNumber,
    ErrorCode::TransactionAbortable,
    ErrorCode::UnknownProducerId,
];

/// A topic refuses the same record at each restart, until a person raises this setting of it.
pub const TOPIC_LIMITS: [(ErrorCode, &str); 2] = [
    (ErrorCode::MessageTooLarge, "max.message.bytes"),
    (ErrorCode::InvalidTimestamp, "message.timestamp.after.max.ms or message.timestamp.before.max.ms"),
];
