//! Generates faults in which a broker's additional data folder fails or is lost. One random seed in eight has such faults.

use super::{SECOND, index};
use crate::dice::{Draw, Stream, draw};
use ottla_plan::{CrashKind, Fault, FaultKind};

/// Whether the brokers of a seed have several folders.
fn has_folders(seed: u64) -> bool {
    draw(seed, Stream::Faults, &[139]).below(8) == 0
}

/// Whether a seed has a folder that is given up, in place of a lost disk.
pub(super) fn loses_one(seed: u64) -> bool {
    has_folders(seed) && draw(seed, Stream::Faults, &[140]).below(2) == 0
}

/// Adds folders that fail, and turns the lost disk into a lost folder.
pub(super) fn add(seed: u64, brokers: usize, heal_at: u64, faults: &mut Vec<Fault>) {
    if !has_folders(seed) {
        return;
    }
    let mut dice = draw(seed, Stream::Faults, &[141]);
    let mut added = Vec::new();
    for fault in faults.iter_mut().filter(|_| loses_one(seed)) {
        let FaultKind::Wipe { node, down_us } = fault.kind else { continue };
        let pick = pick(&mut dice);
        fault.kind = FaultKind::LoseFolder { node, pick, down_us };
        if dice.below(2) == 0 {
            let us = dice.log_between(1_000, SECOND);
            added.push(Fault { at: fault.at - us, kind: FaultKind::FailFolder { node, pick, us: 2 * us } });
        }
        if draw(seed, Stream::Faults, &[142]).below(3) == 0 {
            // The renewal has to wait for the meta log.
            added.push(Fault { at: fault.at, kind: FaultKind::SlowDisk { node, us: 8 * SECOND, extra_us: 300_000 } });
        }
        // Crashes meet the steps of the renewal.
        for _ in 0..dice.below(4) {
            let kind = FaultKind::Crash { node, kind: CrashKind::PowerCut, down_us: dice.between(500, 10_000) };
            added.push(Fault { at: (fault.at + down_us + dice.log_between(20_000, 2 * SECOND)).min(heal_at - 300_000), kind });
        }
    }
    for _ in 0..dice.between(1, 6) {
        let (at, node) = (dice.between(300_000, heal_at - 300_000), index(&mut dice, brokers));
        let kind = FaultKind::FailFolder { node, pick: pick(&mut dice), us: dice.log_between(20_000, 8 * SECOND) };
        added.push(Fault { at, kind });
    }
    faults.extend(added);
}

/// Half of the logs, or all.
fn pick(dice: &mut Draw) -> u64 {
    if dice.below(3) == 0 { u64::MAX } else { dice.next() }
}
