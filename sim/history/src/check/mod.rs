//! Checks a history (the recorded calls and results of Kafka clients). `facts` indexes the history once, and each other module
//! looks for one family of anomalies, such as lost records.
//!
//! Ottla's checker of client results is stricter than Jepsen's in three places:
//! - Jepsen lets all consumers skip or repeat offsets (`poll-skip`, `nonmonotonic-poll`) in a test that subscribes. Here only a
//!   subscribed consumer may do that.
//! - Jepsen allows every cycle of writes and reads (`G1c`) if it infers the order of writes. Here a cycle is allowed only if it
//!   needs that order.
//! - Here a read of an aborted record (`G1a`) counts even if the reader's own transaction failed. A `read_committed` poll never
//!   returns aborted records.

mod cycles;
mod facts;
mod graph;
mod groups;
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
    cycles::check(&facts, &mut verdict);
    verdict.findings.sort_by_key(|finding| (finding.allowed.is_some(), finding.anomaly));
    verdict
}
