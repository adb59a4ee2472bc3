//! Checks the form of a member's acknowledgements, without a look at the records.
//!
//! Source: KIP-932, KIP-1222 (renewals), and the answers of a real Kafka 4.3.1.

use super::Fault;
use crate::limits::SHARE_RECORDS_MAX;
use crate::protocol::ErrorCode;
use core::ops::Range;

/// A member's verdict on a record, with its number in the protocol.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Verdict {
    /// The offset has no record for the application.
    Gap = 0,
    Accept = 1,
    Release = 2,
    Reject = 3,
    Renew = 4,
}

/// First offset, last offset, and one verdict for all offsets or one for each.
pub(crate) type WireBatch = (i64, i64, Vec<i8>);

/// Ascending ranges that don't overlap, each with one verdict.
pub(crate) type Verdicts = Vec<(Range<i64>, Verdict)>;

/// Reads the batches of one partition. `allowed` has the verdicts that the request may use.
pub(crate) fn verdicts(batches: &[WireBatch], allowed: &[Verdict]) -> Result<Verdicts, Fault> {
    const INVALID: Fault = (ErrorCode::InvalidRequest, "");
    let (mut all, mut last_before, mut named): (Verdicts, i64, usize) = (Vec::new(), -1, 0);
    for (first, last, numbers) in batches {
        named += numbers.len();
        let is_for_each = i128::from(*last) - i128::from(*first) + 1 == numbers.len() as i128;
        if first > last || *first < last_before || !(is_for_each || numbers.len() == 1) || named as i64 > 2 * SHARE_RECORDS_MAX {
            return Err(INVALID);
        }
        if *first == last_before && !all.is_empty() {
            return Err((ErrorCode::InvalidRecordState, "The request acknowledges an offset twice."));
        }
        let mut from = *first;
        for same in numbers.chunk_by(|a, b| a == b) {
            let verdict = *allowed.iter().find(|verdict| **verdict as i8 == same[0]).ok_or(INVALID)?;
            let end = if is_for_each { from.saturating_add(same.len() as i64) } else { last.saturating_add(1) };
            all.push((from..end, verdict));
            from = end;
        }
        last_before = *last;
    }
    Ok(all)
}

impl Verdict {
    /// The verdicts of a request that announces renewals.
    pub(crate) const ALL: &[Verdict] = &[Verdict::Gap, Verdict::Accept, Verdict::Release, Verdict::Reject, Verdict::Renew];
    /// The verdicts of any other request.
    pub(crate) const FINAL: &[Verdict] = Verdict::ALL.split_at(4).0;
}
