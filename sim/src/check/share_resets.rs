//! Checks that the fetches of a share group without members follow the last confirmed change of its offsets (`share-reset`).
//!
//! After a reset, no record before its offset comes. The first delivery starts at that offset, and counts no delivery from before
//! the reset. After a deletion, no record comes at all, because only a member's subscription gives the group new offsets.

use super::breach::{Breach, breach};

/// The ids of the groups that clients reset begin with this text. The groups of workers have no dot.
pub(crate) const GROUP_PREFIX: &str = "reset.";

/// The knowledge of a group's only client about one partition.
#[derive(Debug, Default)]
pub(crate) struct ResetHistory {
    /// `None`: the group has no offsets.
    start: Option<i64>,
    /// The answered fetches since the reset. Even an empty one may have raised a stored count.
    fetches: i16,
    has_delivery: bool,
    /// Whether a fetch got no answer. It may take records at any later time.
    pub(crate) has_lost_fetch: bool,
    /// Whether the partition may lack a record at the offset of a reset.
    pub(crate) may_have_gaps: bool,
}

impl ResetHistory {
    /// The coordinator has confirmed a reset to this offset, or a deletion.
    pub(crate) fn confirmed(&mut self, start: Option<i64>) {
        (self.start, self.fetches, self.has_delivery) = (start, 0, false);
    }

    pub(crate) fn is_deleted(&self) -> bool {
        self.start.is_none()
    }

    /// A later fetch has its answer. `first` has the lowest acquired offset and its delivery count.
    pub(crate) fn fetched(&mut self, group: &str, first: Option<(i64, i16)>) -> Result<(), Breach> {
        self.fetches = self.fetches.saturating_add(1);
        let Some((offset, count)) = first else { return Ok(()) };
        let is_first = !core::mem::replace(&mut self.has_delivery, true) && !self.has_lost_fetch;
        let change = match self.start {
            None => "the deletion of its offsets".to_string(),
            Some(start) => {
                let skips = offset > start && !self.may_have_gaps;
                let is_wrong = offset < start || is_first && (skips || count > self.fetches);
                if !is_wrong {
                    return Ok(());
                }
                format!("a reset to {start}")
            }
        };
        let what = format!("{group} got offset {offset} with the count {count} in fetch {} after {change}", self.fetches);
        breach("share-reset", format!("A share group follows a confirmed change of its offsets, but {what}."))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_delivery_that_ignores_a_reset_or_a_deletion_is_found() {
        for (start, first, has_lost_fetch, is_right) in [
            (Some(5), (5, 1), false, true),
            (Some(5), (6, 1), false, false),
            (Some(5), (5, 2), false, false),
            (Some(5), (6, 2), true, true),
            (Some(5), (4, 1), true, false),
            (None, (0, 1), true, false),
        ] {
            let mut history = ResetHistory { has_lost_fetch, ..ResetHistory::default() };
            history.confirmed(start);
            assert_eq!(history.fetched("g", Some(first)).is_ok(), is_right, "{first:?} in {history:?}");
        }
    }
}
