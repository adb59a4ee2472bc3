//! Checks the committed states of share groups in `__consumer_offsets`: no stored delivery count falls, and no finished or dead
//! record comes back. The only exception is a reset, in a group whose client asks for resets.

use super::breach::{Breach, breach};
use super::share_resets::GROUP_PREFIX;
use ottla_core::ids::LogId;
use ottla_core::protocol::Text;
use ottla_core::share::{Progress, ProgressRecord, Standing, Unfinished};
use ottla_core::sorted::SortedMap;

/// The last state of each group and partition.
#[derive(Debug, Default)]
pub(super) struct ShareLog {
    states: SortedMap<(Text, LogId), Progress>,
    first_fault: Option<String>,
}

impl ShareLog {
    /// Takes the next record of the log.
    pub(super) fn record(&mut self, key: &[u8], value: Option<&[u8]>) {
        let Some(ProgressRecord { group, log_id, progress: Some(next) }) = ProgressRecord::decode(key, value) else { return };
        let is_reset = next.leader_epoch < 0 && next.unfinished.is_empty() && group.as_str().starts_with(GROUP_PREFIX);
        if let Some(last) =
            self.states.insert((group.clone(), log_id), next.clone()).filter(|last| !is_reset && !may_follow(last, &next))
        {
            self.first_fault.get_or_insert_with(|| format!("group {group} has {next:?} after {last:?} in log {log_id}"));
        }
    }

    pub(super) fn verdict(&self) -> Result<(), Breach> {
        let Some(what) = &self.first_fault else { return Ok(()) };
        breach("share-state", format!("The stored state of a share group never goes back, but {what}."))
    }
}

fn may_follow(last: &Progress, next: &Progress) -> bool {
    let continues = |range: &Unfinished, offset: i64| {
        let before = last.unfinished.iter().find(|before| before.offsets.contains(&offset));
        before.is_some_and(|it| {
            it.count <= range.count && (it.standing == range.standing || !matches!(it.standing, Standing::Dead(_)))
        })
    };
    let is_known =
        |range: &Unfinished| (range.offsets.start..range.offsets.end.min(last.end)).all(|offset| continues(range, offset));
    last.end <= next.end && last.dead <= next.dead && next.unfinished.iter().all(is_known)
}
