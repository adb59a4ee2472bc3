//! Checks the clients and operations of a plan (the text file that describes a test run). Rejects those that are impossible with
//! a Kafka client library.
//!
//! A valid plan (the description of a test run) stays valid when an operation is removed, or a client that has no operations. So
//! the simulator can shrink a failing plan by removing such lines.

use crate::time::{self, SECOND};
use crate::{Acks, Client, ClientKind, Operation, OperationKind, Statement};

/// The shortest timeout of a request or a transaction, and of a session.
const TIMEOUT_US_MIN: u64 = SECOND / 10;
const SESSION_US_MIN: u64 = SECOND / 2;
/// A value has room for eight digits.
const VALUE_BYTES_MIN: u64 = 8;
/// With the overhead of its records, a batch stays below the default of `message.max.bytes`.
const BATCH_BYTES_MAX: u64 = 500_000;
const RECORDS_MAX: u64 = 1_000;
const BATCHES_MAX: u64 = 1_000;
const NAME_BYTES_MAX: usize = 200;

/// `earlier` are the clients before this one.
pub(crate) fn check_client(kind: &ClientKind, earlier: &[Client]) -> Result<(), String> {
    match kind {
        ClientKind::Plain { timeout_us, .. } | ClientKind::Registry { timeout_us } => {
            at_least("timeout", *timeout_us, TIMEOUT_US_MIN)
        }
        ClientKind::Idempotent { timeout_us, sequence } => {
            within("sequence", *sequence, 0, i32::MAX.unsigned_abs().into())?;
            at_least("timeout", *timeout_us, TIMEOUT_US_MIN)
        }
        ClientKind::Share { group, lock_us, limit, locks, .. } => {
            let is_peer = |other: &&Client| matches!(&other.kind, ClientKind::Share { group: theirs, .. } if theirs == group);
            if let Some(other) = earlier.iter().filter(is_peer).find(|other| other.kind != *kind) {
                return Err(format!("The members of a share group have the same options, but client {} differs.", other.id));
            }
            if !group.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') {
                return Err(format!("The group `{group}` gives its name to a topic, so use only letters, digits and `-`."));
            }
            name("group", group).and(at_least("lock", *lock_us, SECOND))?;
            within("limit", *limit, 2, 10).and(within("locks", *locks, 100, 4_000))
        }
        ClientKind::Transactional { id, timeout_us, .. } => name("id", id).and(at_least("timeout", *timeout_us, TIMEOUT_US_MIN)),
        ClientKind::Member { group, topics, sharing, session_us, rebalance_us, .. } => {
            if topics.is_empty() || (1..topics.len()).any(|n| topics[..n].contains(&topics[n])) {
                return Err("A member needs at least one topic, and each only once.".into());
            }
            let differs = |other: &&Client| {
                matches!(&other.kind, ClientKind::Member { group: theirs, topics: read, sharing: shared, .. }
                    if theirs == group && (read, shared) != (topics, sharing))
            };
            if let Some(other) = earlier.iter().find(differs) {
                return Err(format!(
                    "The members of a group have the same topics and protocol, but client {} differs.",
                    other.id
                ));
            }
            name("group", group)?;
            at_least("session", *session_us, SESSION_US_MIN).and(at_least("rebalance", *rebalance_us, *session_us))
        }
        ClientKind::ReadCommitted {}
        | ClientKind::Admin {}
        | ClientKind::Import {}
        | ClientKind::Resetter { .. }
        | ClientKind::Tally {} => Ok(()),
    }
}

pub(crate) fn check_operation(Operation { client: id, kind, .. }: &Operation, clients: &[Client]) -> Result<(), String> {
    let fitting = kind.clients();
    let Some(client) = clients.iter().find(|client| client.id == *id) else {
        return Err(format!("The plan has no client {id}. Add a line `client {id} {}`.", fitting[0]));
    };
    let (word, is) = (kind.row().name, client.kind.row().name);
    if !fitting.contains(&is) {
        return Err(format!("Client {id} is `{is}`, but `{word}` needs a client that is `{}`.", fitting.join("` or `")));
    }
    if is == "idempotent" && matches!(kind, OperationKind::Produce { acks: Acks::Leader | Acks::None, .. }) {
        return Err(format!("Client {id} is idempotent, so it needs `acks=all`. Use a client that is `plain`."));
    }
    if let OperationKind::Produce { batches, records, bytes, .. } | OperationKind::Transaction { batches, records, bytes, .. } =
        kind
    {
        within("batches", *batches, 1, BATCHES_MAX)?;
        within("records", *records, 1, RECORDS_MAX)?;
        within("bytes", *bytes, VALUE_BYTES_MIN, BATCH_BYTES_MAX / records)
    } else if let OperationKind::Fetch { bytes, .. } = kind {
        within("bytes", *bytes, 1, 1 << 30)
    } else if let OperationKind::EpochEnd { back, .. } = kind {
        within("back", *back, 0, 1_000)
    } else if let OperationKind::DeleteRecords { percent, .. } = kind {
        within("percent", *percent, 0, 200)
    } else if let OperationKind::ResetOffsets { percent } = kind {
        within("percent", *percent, 0, 100)
    } else if let OperationKind::Register { subject, .. }
    | OperationKind::DeleteVersion { subject, .. }
    | OperationKind::DeleteSubject { subject, .. } = kind
    {
        // Other signs could name a context, which has ids of its own.
        if !subject.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
            return Err(format!("The subject is `{subject}`, but may have only letters and digits here."));
        }
        name("subject", subject)
    } else if let OperationKind::Move { to, .. } | OperationKind::MoveCoordinator { to, .. } = kind
        && to.is_empty()
    {
        Err("`to` needs at least one broker.".into())
    } else {
        Ok(())
    }
}

fn within(key: &str, number: u64, low: u64, high: u64) -> Result<(), String> {
    if (low..=high).contains(&number) { Ok(()) } else { Err(format!("`{key}` is {number}, but goes from {low} to {high} here.")) }
}

fn at_least(key: &str, us: u64, us_min: u64) -> Result<(), String> {
    if us >= us_min {
        Ok(())
    } else {
        Err(format!("`{key}` is {}, but must be at least {}.", time::write(us), time::write(us_min)))
    }
}

fn name(key: &str, text: &str) -> Result<(), String> {
    if (1..=NAME_BYTES_MAX).contains(&text.len()) {
        Ok(())
    } else {
        Err(format!("`{key}` needs a name of 1 to {NAME_BYTES_MAX} bytes."))
    }
}
