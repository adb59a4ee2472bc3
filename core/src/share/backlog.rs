//! [`Backlog`]: the start offset and the lag of a share group in one partition.
//!
//! The stored state changes only with fetches. Meanwhile the log grows, and retention deletes records that still wait.

use super::{Progress, Standing};
use core::ops::Range;

/// The records that a group has yet to finish.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Backlog {
    /// The first offset.
    pub(crate) start: i64,
    /// The number of offsets.
    pub(crate) lag: i64,
}

impl Backlog {
    /// `log` has the offsets from the start of the log to its high watermark. A deleted record counts only while a member holds
    /// it, or while it waits for its dead letter.
    pub(crate) fn of(progress: &Progress, log: &Range<i64>) -> Backlog {
        let delivered = progress.unfinished.iter().map(|range| {
            let first = if range.standing == Standing::Available { log.start } else { 0 };
            range.offsets.start.max(first)..range.offsets.end
        });
        // A deposed leader may report an end that the group has passed.
        let new = progress.end.max(log.start)..log.end;
        let rest = delivered.chain([new.clone()]).filter(|offsets| !offsets.is_empty());
        Backlog {
            start: rest.clone().next().map_or(new.start, |offsets| offsets.start),
            lag: rest.map(|offsets| offsets.end - offsets.start).sum(),
        }
    }
}
