//! Makes random edits (*gambles*) to a failing plan (the description of a simulation), when no systematic edit can shrink it
//! further. Each gamble depends only on the plan and on the gamble's number.
//!
//! `sim shrink` minimizes a failing test by removing random lines, and sometimes also changes the test's random seed. With the
//! same seed, the simulation runs as before up to the first removed line. With another seed, the remaining lines get another
//! timing, which may bring the failure back.

use super::{FAULTS_GOAL, OPERATIONS_GOAL, edits, is_small};
use crate::dice::{Draw, Stream, draw};
use ottla_plan::Plan;

/// The plan after the gamble with this number, if it is simpler.
pub(super) fn edited(plan: &Plan, number: usize) -> Option<Plan> {
    let number = wide(number);
    let mut dice = draw(number, Stream::Swarm, &[200]);
    let (faults, operations) = (plan.fault_count(), plan.operations.len());
    let hits_faults = match (faults > FAULTS_GOAL, operations > OPERATIONS_GOAL) {
        (true, false) => dice.below(5) != 0,
        (false, true) => dice.below(5) == 0,
        (true, true) | (false, false) => operations == 0 || dice.below(2) == 0,
    };
    let mut edited = plan.clone();
    let is_listed = dice.below(5) == 0 || (hits_faults && dice.below(wide(faults)) >= wide(plan.faults.len()));
    if is_listed {
        let list = if dice.below(4) == 0 { edits::gaps(plan) } else { edits::parts(plan) };
        // Most of these edits name something that the plan does not have.
        edited = (0..list.len()).find_map(|_| edits::apply(dice.pick(&list), plan))?;
    } else if hits_faults {
        let mut stays = survivors(&mut dice, plan.faults.len()).into_iter();
        edited.faults.retain(|_| stays.next() == Some(true));
    } else {
        let mut stays = survivors(&mut dice, operations).into_iter();
        edited.operations.retain(|_| stays.next() == Some(true));
    }
    if edited == *plan {
        return None;
    }
    // The search has tried a listed edit with the same dice, and all single lines of a small plan.
    if is_listed || is_small(faults, operations) || dice.below(2) == 0 {
        edited.seed = number;
    }
    Some(edited)
}

/// For each of `count` lines, whether it stays. Up to half of them go: neighbours, or scattered ones.
fn survivors(dice: &mut Draw, count: usize) -> Vec<bool> {
    let count = wide(count);
    let gone = dice.log_between(1, (count / 2).max(1)).min(count);
    let first = dice.below(count - gone + 1);
    let mut stays: Vec<bool> = (0..count).map(|n| !(first..first + gone).contains(&n)).collect();
    if dice.below(2) == 0 {
        stays.sort_by_cached_key(|_| dice.next());
    }
    stays
}

fn wide(count: usize) -> u64 {
    u64::try_from(count).expect("64 bits hold every count")
}
