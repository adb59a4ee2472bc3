//! Chooses the *aimed* faults of a simulator run from its seed. An aimed fault hits a broker exactly between two consecutive
//! actions (a *pair*), such as an fsync and a vote. Together, 1,000 seeds should hit every pair with a pause, a network cut and a
//! crash. So every seed schedules faults for all rare pairs, and only some seeds do so for a frequent pair.
//!
//! The file `pairs.txt` says how often each pair of consecutive broker actions occurs, so that the simulator can aim more faults
//! at rare pairs. When the brokers or the clients change a lot, replace the file with the first table that
//! `cargo sim run --seeds 3000 --aim` prints. Saved tests do not depend on the file.

use super::{BLOWS, STEPS};
use crate::dice::{Stream, draw};
use ottla_plan::{Blow, CrashKind, Fault, FaultKind, Step, Steps};
use std::sync::LazyLock;

/// If all of 1,000 seeds took turns, about so many would aim at a pair and also come to it: a third of them for each blow.
const CHANCES: u64 = 48;
/// A pair with at most this period seldom occurs twice in a run. So its line waits from the start.
const RARE_PERIOD_MAX: u64 = 8;
/// Almost every pair that ends with one of these steps is rare. All such pairs share a line, which keeps plans short.
const RARE: [Step; 2] = [Step::Truncate, Step::Rename];

/// For each pair: one of so many seeds aims at it.
static PERIODS: LazyLock<[[u64; STEPS]; STEPS]> = LazyLock::new(|| {
    let step = |word: &str| Step::ALL.into_iter().find(|step| step.word() == word).expect("pairs.txt names steps").number();
    let mut rows = include_str!("pairs.txt").lines().filter(|line| !line.starts_with('#')).map(str::split_whitespace);
    let columns: Vec<usize> = rows.next().expect("pairs.txt has a head").skip(1).map(step).collect();
    let mut periods = [[1; STEPS]; STEPS];
    for mut row in rows {
        let Some(after) = row.next().map(step) else { continue };
        for (before, seeds) in columns.iter().zip(row) {
            periods[after][*before] = (seeds.parse().unwrap_or(0) / CHANCES).max(1);
        }
    }
    periods
});

/// The pairs that share a line of the plan. The line hits the first of them that occurs.
#[derive(Clone, Copy, Default)]
struct Line {
    after: Steps,
    before: Steps,
    has_rare_pair: bool,
}

/// Adds the aimed faults of a seed. About six of them will hit.
pub(crate) fn add_aims(seed: u64, heal_at: u64, faults: &mut Vec<Fault>) {
    add(seed, heal_at, faults, &|_| true);
}

/// Adds only the faults at truncations and renames. Some of these pairs occur only in drills, which more faults would disturb.
pub(crate) fn add_rare_aims(seed: u64, heal_at: u64, faults: &mut Vec<Fault>) {
    add(seed, heal_at, faults, &|step| RARE.contains(&step));
}

/// Aims at pairs with at least one step that `is_chosen`.
fn add(seed: u64, heal_at: u64, faults: &mut Vec<Fault>, is_chosen: &dyn Fn(Step) -> bool) {
    let mut lines = [Line::default(); STEPS + RARE.len()];
    for after in Step::ALL {
        for before in Step::ALL.into_iter().filter(|step| step.is_output() && (is_chosen(after) || is_chosen(*step))) {
            let period = PERIODS[after.number()][before.number()];
            // Three seeds in a row aim at the same pairs, each with another blow.
            let (cycle, turn) = (seed / 3 / period, seed / 3 % period);
            // Each cycle draws its turn. With fixed turns, a pair could always share its line with one that comes first.
            if turn == draw(cycle, Stream::Faults, &[41, after as u64, before as u64]).below(period) {
                let column = RARE.iter().position(|step| *step == before && period == 1);
                let line = &mut lines[column.map_or(after.number(), |column| STEPS + column)];
                line.after.add(after);
                line.before.add(before);
                line.has_rare_pair |= period <= RARE_PERIOD_MAX;
            }
        }
    }
    for (number, line) in (0..).zip(lines).filter(|(_, line)| !line.after.is_empty()) {
        let mut dice = draw(seed, Stream::Faults, &[40, number]);
        // A crash before a rare step causes pairs of other lines at the restart. These must not always get the same blow.
        let turn = if number < STEPS as u64 { seed % 3 + number } else { dice.below(3) };
        let blow = BLOWS[usize::try_from(turn % 3).expect("below 3")];
        let at = if line.has_rare_pair || dice.below(4) == 0 { 0 } else { dice.below(heal_at / 3) };
        let us = dice.log_between(1_000, 2_000_000);
        let kind = if blow == Blow::Crash && dice.below(3) > 0 { CrashKind::PowerCut } else { CrashKind::Kill };
        faults.push(Fault { at, kind: FaultKind::Aim { after: line.after, before: line.before, blow, kind, us } });
    }
}
