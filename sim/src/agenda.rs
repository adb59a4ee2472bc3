//! The operations that one simulated client still has to perform, and the source of all its random numbers.
//!
//! A simulated client performs its scheduled operations in order, each when its time has come and the previous one has ended.
//! Delaying or removing one operation must not change the random choices of another one. So each operation has its own seed
//! (`dice`) for its choices and record values. The simulated client library makes random choices, too. It derives each from the
//! run's seed, the client, the kind of choice ([`Purpose`]) and a counter for that kind.

use crate::action::Action;
use crate::check::history::Key;
use crate::client::Shared;
use crate::dice::{Draw, Stream, draw};
use ottla_plan::{Operation, OperationKind};
use std::collections::VecDeque;

/// An operation waits so many microseconds beyond its time for its topic or its group. Then the program drops it.
const OVERDUE_US: u64 = 3_000_000;
/// Microseconds between two looks at an operation that waits.
pub(crate) const LOOK_US: u64 = 100_000;
/// The values of an operation start at its dice times this number. They have at most eight digits, which fit into the smallest record.
const VALUES_PER_DICE: u64 = 1_000;
const DICE_OF_VALUES: u64 = 1 << 16;

/// Why a client library draws a number outside of any operation. Append new purposes at the end.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Purpose {
    Metadata,
    FindCoordinator,
    /// The pause after a failed request.
    Backoff,
    Heartbeat,
    /// Joining a group, or getting a producer id.
    Join,
    /// Choices during a rebalance.
    Rebalance,
    /// Requests for a position, and commits that no operation asked for.
    Offsets,
    /// The topics at the start, and the final checks.
    Checks,
}

/// The operations and the dice of one program.
#[derive(Debug)]
pub(crate) struct Agenda {
    seed: u64,
    client: u64,
    operations: VecDeque<Operation>,
    /// Number of draws so far, by purpose.
    counts: [u64; Purpose::Checks as usize + 1],
    /// The dice of the present operation.
    pub(crate) dice: Draw,
    /// The next value of the present operation, unless another one has it.
    value: u64,
}

impl Agenda {
    /// `operations` are in the order of their times.
    pub(crate) fn new(seed: u64, client: usize, operations: Vec<Operation>) -> Agenda {
        let client = u64::try_from(client).expect("few clients");
        Agenda { seed, client, operations: operations.into(), counts: Default::default(), dice: dice_of(0), value: 1 }
    }

    /// The next operation, if its time has come.
    pub(crate) fn due(&self, now: u64) -> Option<&OperationKind> {
        self.operations.front().filter(|operation| operation.at <= now).map(|operation| &operation.kind)
    }

    /// The time of the next operation.
    pub(crate) fn next_at(&self) -> Option<u64> {
        self.operations.front().map(|operation| operation.at)
    }

    /// Whether the next operation has waited for too long.
    pub(crate) fn is_overdue(&self, now: u64) -> bool {
        self.next_at().is_some_and(|at| now >= at.saturating_add(OVERDUE_US))
    }

    /// Takes the next operation off the agenda. Draws and values are its own from now on.
    pub(crate) fn begin(&mut self) {
        if let Some(operation) = self.operations.pop_front() {
            self.dice = dice_of(operation.dice);
            // The last digits decide on keys and tombstones.
            self.value = operation.dice % DICE_OF_VALUES * VALUES_PER_DICE + 1 + self.dice.below(30);
        }
    }

    /// Begins work that has no line in the plan.
    pub(crate) fn begin_unplanned(&mut self, purpose: Purpose) {
        self.dice = self.background(purpose);
        self.value = (DICE_OF_VALUES + 100 * self.client) * VALUES_PER_DICE;
    }

    /// The next draw of the client library for a purpose.
    pub(crate) fn background(&mut self, purpose: Purpose) -> Draw {
        let count = &mut self.counts[purpose as usize];
        *count += 1;
        draw(self.seed, Stream::Clients, &[self.client, purpose as u64, *count])
    }

    /// New values of the present operation, for a partition.
    pub(crate) fn values(&mut self, shared: &mut Shared, key: Key, count: u64) -> Vec<u64> {
        let next = |_| {
            let value = shared.history.new_value(key, self.value);
            self.value = value + 1;
            value
        };
        let values: Vec<u64> = (0..count).map(next).collect();
        shared.history.witness.batch(self.client, key, &values);
        values
    }

    /// Sleeps until the next operation, the end of the faults or `until`, whichever comes first.
    pub(crate) fn sleep(&self, shared: &Shared, until: u64) -> Action {
        let at = self.next_at().unwrap_or(u64::MAX).min(shared.heal_at).min(until);
        // A host may end the faults a little late.
        Action::Sleep { us: if at > shared.now { at - shared.now } else { 5_000 } }
    }
}

fn dice_of(dice: u64) -> Draw {
    draw(dice, Stream::Operation, &[])
}
