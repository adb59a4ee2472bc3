//! Gives the brokers of some seeds small disks of unequal sizes.

use super::{Fault, FaultKind};
use crate::dice::{Stream, draw};
use ottla_plan::Plan;

/// Adds them to a plan that has its other faults.
pub(super) fn add(plan: &mut Plan) {
    let mut dice = draw(plan.seed, Stream::Faults, &[190]);
    // A damaged replica may stay behind, which the check of progress does not allow for.
    if dice.below(4) != 0 || plan.faults.iter().any(|fault| fault.kind.is_damage()) {
        return;
    }
    let reserve_bytes = dice.log_between(500, 200_000);
    for node in 0..plan.brokers() {
        let (at, room_bytes) = (dice.between(plan.heal_at / 8, plan.heal_at * 2 / 3), dice.log_between(50, 10_000));
        let pick = if dice.chance(1, 4) { dice.next() } else { 0 };
        if dice.chance(1, 2) {
            plan.faults.push(Fault { at, kind: FaultKind::SmallDisk { node, room_bytes, reserve_bytes, pick } });
        }
    }
}
