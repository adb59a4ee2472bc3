//! Judges a history. `facts` indexes it once, and each other module looks for one family of anomalies.
//!
//! The checker is stricter than Jepsen's in three places. Jepsen allows `poll-skip` and `nonmonotonic-poll` for a whole test that
//! subscribes; here only a subscribed consumer may do that. Jepsen allows every `G1c` if it infers the order of writes; here a
//! cycle is allowed only if it needs that order. `G1a` counts in failed transactions, too, because a poll never shows aborted records.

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
