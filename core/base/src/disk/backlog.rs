//! [`Backlog`]: the operations of one volume that found no space, in the order in which a host tries them again. The server and the
//! simulator both run it.
//!
//! An operation waits only behind those of its own log. So a large append of records holds up no vote and no deletion. The meta log
//! and the controller's log get new space first.
//!
//! The broker takes no records for a volume with a backlog, so the limits on unsynced bytes bound it.

use super::{DiskAction, DiskOp};
use crate::ids::LogId;
use crate::mutant::Mutant;
use crate::sorted::SortedMap;
use std::collections::VecDeque;

/// The waiting operations.
#[derive(Debug, Default)]
pub struct Backlog {
    /// `None` is the meta log. It sorts first, and the controller's log second. No queue is empty.
    queues: SortedMap<Option<LogId>, VecDeque<DiskOp>>,
    mutant: Mutant,
}

impl Backlog {
    /// An empty backlog of a host with a deliberate bug.
    #[must_use]
    pub fn with_mutant(mutant: Mutant) -> Backlog {
        Backlog { queues: SortedMap::new(), mutant }
    }

    fn queue_of(&self, action: &DiskAction) -> Option<LogId> {
        action.log_id().filter(|_| !self.mutant.is(Mutant::FollowerFillsDisk))
    }

    /// Whether nothing waits.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.queues.is_empty()
    }

    /// Whether an operation of this log waits. `None` stands for the meta log.
    #[must_use]
    pub fn has(&self, log_id: Option<LogId>) -> bool {
        self.queues.contains_key(&log_id)
    }

    /// Whether a new operation has to wait, even if the volume has space for it.
    #[must_use]
    pub fn holds_up(&self, action: &DiskAction) -> bool {
        matches!(action, DiskAction::Append { .. } | DiskAction::CreateLog { .. }) && self.has(self.queue_of(action))
    }

    /// Adds an operation that found no space, or that is held up.
    pub fn push(&mut self, operation: DiskOp) {
        let queue = self.queue_of(&operation.action);
        self.queues.entry(queue).or_default().push_back(operation);
    }

    /// Tries the operations again. `perform` returns false if there is still no space for one.
    pub fn retry(&mut self, mut perform: impl FnMut(&DiskOp) -> bool) {
        self.queues.retain(|_, queue| {
            while queue.pop_front_if(|operation| perform(operation)).is_some() {}
            !queue.is_empty()
        });
    }

    /// Takes out the operations of a log. The host reports each as [`super::DiskStage::Abandoned`].
    pub fn abandon(&mut self, log_id: LogId) -> Vec<DiskOp> {
        self.queues.remove(&Some(log_id)).unwrap_or_default().into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::DiskId;

    fn create(id: u64, log_id: LogId) -> DiskOp {
        DiskOp { id: DiskId(id), action: DiskAction::CreateLog { log_id, label: String::new() } }
    }

    #[test]
    fn an_operation_waits_only_behind_its_own_log_and_metadata_goes_first() {
        let mut backlog = Backlog::default();
        [create(1, LogId(7)), create(2, LogId(7)), create(3, LogId(8))].into_iter().for_each(|operation| backlog.push(operation));
        assert!(backlog.holds_up(&create(4, LogId(7)).action) && !backlog.holds_up(&create(4, LogId::CONTROLLER).action));
        backlog.push(create(4, LogId::CONTROLLER));
        let mut tried = Vec::new();
        backlog.retry(|operation| {
            tried.push(operation.id.0);
            operation.id.0 != 1
        });
        assert_eq!(tried, [4, 1, 3]);
        assert_eq!(backlog.abandon(LogId(7)), [create(1, LogId(7)), create(2, LogId(7))]);
        assert!(backlog.is_empty());
    }
}
