//! Says which broker a fault hits and which network links it cuts. So a fault means the same in the simulator and with real
//! brokers.

use crate::FaultKind;

impl FaultKind {
    /// The same fault with its broker named, if it is a fault of a leader or of the active controller. `leader` gets the fault's
    /// dice, and returns the place of a broker that leads some partition now.
    #[must_use]
    pub fn with_broker(self, brokers: usize, leader: impl FnOnce(u64) -> usize, controller: impl FnOnce() -> usize) -> FaultKind {
        if let FaultKind::CrashLeader { pick, kind, down_us } = self {
            FaultKind::Crash { node: leader(pick), kind, down_us }
        } else if let FaultKind::PauseLeader { pick, us } = self {
            FaultKind::Pause { node: leader(pick), us }
        } else if let FaultKind::IsolateLeader { pick, us } = self {
            FaultKind::Isolate { node: leader(pick), us }
        } else if let FaultKind::PairLeader { pick, us } = self {
            let node = leader(pick);
            FaultKind::Split { side: (0..brokers).filter(|n| *n == node || *n == (node + 1) % brokers).collect(), us }
        } else if let FaultKind::IsolateController { us } = self {
            FaultKind::Isolate { node: controller(), us }
        } else {
            self
        }
    }

    /// If the fault cuts links between named brokers: each direction as sender and receiver, and the microseconds of the cut.
    #[must_use]
    pub fn cuts(&self, brokers: usize) -> Option<(Vec<(usize, usize)>, u64)> {
        let links = |is_cut: &dyn Fn(usize, usize) -> bool, us: &u64| {
            let all = (0..brokers).flat_map(|from| (0..brokers).map(move |to| (from, to)));
            Some((all.filter(|(from, to)| from != to && is_cut(*from, *to)).collect(), *us))
        };
        if let FaultKind::CutOneWay { from, to, us } = self {
            links(&|a, b| (a, b) == (*from, *to), us)
        } else if let FaultKind::CutLink { a, b, us } = self {
            links(&|from, to| (from, to) == (*a, *b) || (to, from) == (*a, *b), us)
        } else if let FaultKind::Isolate { node, us } | FaultKind::Swizzle { node, us } = self {
            links(&|a, b| a == *node || b == *node, us)
        } else if let FaultKind::Split { side, us } = self {
            links(&|a, b| side.contains(&a) != side.contains(&b), us)
        } else if let FaultKind::Bridge { node, side, us } = self {
            links(&|a, b| a != *node && b != *node && side.contains(&a) != side.contains(&b), us)
        } else if let FaultKind::Ring { order, us } = self {
            let place = |node: usize| order.iter().position(|other| *other == node);
            let are_apart = |a: usize, b: usize| (2..order.len() - 1).contains(&a.abs_diff(b));
            links(&|a, b| place(a).zip(place(b)).is_some_and(|(a, b)| are_apart(a, b)), us)
        } else {
            None
        }
    }
}
