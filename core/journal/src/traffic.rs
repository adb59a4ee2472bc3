//! [`Traffic`]: tells whether the recent appends went to many partitions, and whether they came fast.

use crate::Rules;
use ottla_base::ids::LogId;

/// The recent appends of a data folder.
#[derive(Debug, Default)]
pub(crate) struct Traffic {
    /// The last two partitions, the newer one first.
    recent: [Option<LogId>; 2],
    /// So many more appends count as spread over many partitions.
    spread_for: u32,
    /// Spread appends in this period, and in the last one.
    counts: [u32; 2],
}

impl Traffic {
    /// Notes an append. Returns whether more than two partitions have had one recently.
    pub fn note(&mut self, log_id: LogId, rules: &Rules) -> bool {
        let is_third = self.recent.iter().all(|recent| recent.is_some_and(|recent| recent != log_id));
        self.spread_for = if is_third { rules.calm_appends } else { self.spread_for.saturating_sub(1) };
        if self.recent[0] != Some(log_id) {
            self.recent = [Some(log_id), self.recent[0]];
        }
        let is_spread = self.spread_for > 0 || rules.calm_appends == u32::MAX;
        self.counts[0] = self.counts[0].saturating_add(is_spread.into());
        is_spread
    }

    pub fn is_busy(&self, rules: &Rules) -> bool {
        self.counts.iter().any(|count| *count >= rules.busy_appends)
    }

    pub fn end_period(&mut self) {
        self.counts = [0, self.counts[0]];
    }
}
