//! Checks a history (the recorded calls and results of Kafka clients). `facts` indexes the history once, and each other module
//! looks for one family of anomalies, such as lost records.
//!
//! Ottla's checker of client results is stricter than Jepsen's in three places:
//! - If a test subscribes to topics, Jepsen lets all its consumers skip or repeat offsets (`poll-skip`, `nonmonotonic-poll`).
//!   Ottla allows that only for the consumers that have subscribed, and `members` limits it for those that name their group.
//! - Operations may depend on each other in a cycle of writes and reads (`G1c`). Jepsen allows all such cycles if it infers the
//!   order of writes from offsets. Ottla allows only cycles that include a dependency between two writes, because Kafka does not
//!   isolate writes.
//! - Ottla reports a read of an aborted record (`G1a`) even if the reader's own transaction failed. A `read_committed` poll must
//!   never return aborted records.

mod cycles;
mod facts;
mod graph;
mod groups;
mod members;
mod order;
mod records;

use crate::op::History;
use crate::verdict::Verdict;
use facts::Facts;

/// Looks for every [`Anomaly`](crate::Anomaly). The history must end with reads of all partitions, or records count as `unseen`.
pub fn check(history: &History) -> Verdict {
    let mut verdict = Verdict::default();
    let facts = Facts::of(history, &mut verdict);
    records::check(&facts, &mut verdict);
    order::check(&facts, &mut verdict);
    groups::check(&facts, &mut verdict);
    members::check(&facts, &mut verdict);
    cycles::check(&facts, &mut verdict);
    verdict.findings.sort_by_key(|finding| (finding.allowed.is_some(), finding.anomaly));
    verdict
}
