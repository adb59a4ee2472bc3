//! Generates the faults of a simulation from its seed: the scheduled faults, and the rates of random ones such as lost messages.
//!
//! The simulator turns each class of faults off in half of its runs, and chooses every fault rate at random. With fixed rates,
//! all runs would test nearly the same situation.

use super::draw::Theme;
use super::{SECOND, folders, index, links};
use crate::dice::{Draw, Stream, draw};
use ottla_plan::{CrashKind, Fault, FaultKind, Meanwhile, Plan, Setting};

/// Adds faults to a plan that has its seed, its brokers and its time of healing. Faults of clients hit the first `clients`.
pub(super) fn add(plan: &mut Plan, theme: Theme, clients: usize) {
    let (seed, brokers, heal_at) = (plan.seed, plan.brokers(), plan.heal_at);
    rates(plan, theme);
    plan.faults = classes(seed, brokers, clients, heal_at);
    if theme.is_stale {
        stale(plan);
    } else if brokers >= 3 {
        wipe(seed, brokers, heal_at, &mut plan.faults);
    }
    folders::add(seed, brokers, heal_at, &mut plan.faults);
    links::add(seed, brokers, clients, heal_at, &mut plan.faults);
    super::small_disks::add(plan);
    crate::aim::add_aims(seed, heal_at, &mut plan.faults);
    if plan.faults.iter().any(|fault| fault.kind.is_loss()) {
        plan.set(Setting::NetReplayPpm, 0);
        plan.set(Setting::NetReplayMax, Setting::NetReplayMax.row().default);
    }
}

fn rates(plan: &mut Plan, theme: Theme) {
    let mut dice = draw(plan.seed, Stream::Faults, &[8]);
    // Each rate is on in one seed of so many. Some have a longest delay.
    for (rate, odds, (low, high), longest) in [
        (Setting::NetLatePpm, 2, (100, 20_000), Some((Setting::NetLateMax, 10_000, 3 * SECOND))),
        (Setting::NetLossPpm, 2, (100, 100_000), None),
        (Setting::NetDuplicatePpm, 2, (100, 50_000), None),
        (Setting::NetReplayPpm, 3, (100, 50_000), Some((Setting::NetReplayMax, SECOND, 120 * SECOND))),
        (Setting::NetFlipPpm, 3, (20, 5_000), None),
        (Setting::DiskStallPpm, 3, (50, 5_000), Some((Setting::DiskStallMax, 50_000, 3 * SECOND))),
        (Setting::DiskSyncFailurePpm, 4, (5, 500), None),
        (Setting::CrashInRoundPpm, 2, (50, 2_000), None),
        (Setting::CrashAtPromisePpm, if theme.is_duel { 1 } else { 3 }, (20_000, 250_000), None),
    ] {
        if dice.below(odds) == 0 {
            plan.set(rate, dice.log_between(low, high));
            if let Some((setting, low, high)) = longest {
                plan.set(setting, dice.log_between(low, high));
            }
        }
    }
    let restart_us = if theme.is_duel { (500, 3_000) } else { (1_000, dice.log_between(10_000, 3 * SECOND)) };
    plan.set(Setting::RestartMin, restart_us.0);
    plan.set(Setting::RestartMax, restart_us.1);
    plan.set(Setting::ClocksDrift, dice.below(2));
    if plan.brokers() > 1 && dice.below(4) == 0 {
        plan.set(Setting::Forgets, 1);
        plan.set(Setting::ForgetPlace, dice.below(plan.get(Setting::Brokers)));
        plan.set(Setting::ForgetDown, dice.log_between(1_000, SECOND));
    }
}

/// Leaders that reach only one of four followers, which is no majority. They lead again later, and then get the old answers a
/// second time.
fn stale(plan: &mut Plan) {
    let mut dice = draw(plan.seed, Stream::Faults, &[9]);
    plan.set(Setting::NetReplayPpm, dice.log_between(50_000, 300_000));
    plan.set(Setting::NetReplayMax, dice.log_between(500_000, 5 * SECOND));
    for _ in 0..dice.between(4, 12) {
        let at = dice.between(SECOND, plan.heal_at - 300_000);
        let kind = FaultKind::PairLeader { pick: dice.next(), us: dice.log_between(100_000, 2 * SECOND) };
        plan.faults.push(Fault { at, kind });
    }
}

/// A lost disk, in a quarter of the seeds. No other disk may lose records before. In half of these seeds, the broker with the
/// newest records is down while one that lacks them meets the one that lost its disk.
fn wipe(seed: u64, brokers: usize, heal_at: u64, faults: &mut Vec<Fault>) {
    let mut dice = draw(seed, Stream::Faults, &[4]);
    if dice.below(4) != 0 && !folders::loses_one(seed) {
        return;
    }
    let at = dice.between(2 * SECOND, heal_at - 1_000_000);
    let node = index(&mut dice, brokers);
    let down_us = if dice.below(3) == 0 { dice.log_between(3_000, 4 * SECOND) } else { dice.between(500, 10_000) };
    faults.push(Fault { at, kind: FaultKind::Wipe { node, down_us } });
    if dice.below(2) == 0 {
        let (behind, ahead) = if dice.below(2) == 0 { (1, 2) } else { (2, 1) };
        let (behind, ahead) = ((node + behind) % brokers, (node + ahead) % brokers);
        let before_us = dice.log_between(100_000, SECOND);
        let us = before_us + down_us + dice.log_between(300_000, 3 * SECOND);
        for other in (0..brokers).filter(|other| *other != behind && *other != node) {
            faults.push(Fault { at: at - before_us, kind: FaultKind::CutLink { a: behind, b: other, us } });
        }
        let away_at = if dice.below(2) == 0 { at } else { at + down_us + dice.log_between(2_000, 200_000) };
        let us = dice.log_between(300_000, 3 * SECOND);
        let kind = match dice.below(2) {
            0 => FaultKind::Crash { node: ahead, kind: CrashKind::PowerCut, down_us: us },
            _ => FaultKind::Isolate { node: ahead, us },
        };
        faults.push(Fault { at: away_at, kind });
    }
}

/// Several damages on any brokers, in a third of the seeds. In one seed of six, all disks decay throughout the run.
fn damage(seed: u64, brokers: usize, heal_at: u64, faults: &mut Vec<Fault>) {
    let mut dice = draw(seed, Stream::Faults, &[3]);
    for _ in 0..if dice.chance(1, 3) { dice.log_between(1, 8) } else { 0 } {
        one_damage(draw(dice.next(), Stream::Faults, &[]), brokers, heal_at, faults);
    }
    if dice.chance(1, 6) {
        let ppm = dice.log_between(50_000, 500_000);
        for second in 2..heal_at / SECOND {
            faults
                .push(Fault { at: second * SECOND, kind: FaultKind::Decay { ppm, meanwhile: Meanwhile::Running, pick: second } });
        }
    }
    if !faults.is_empty() && dice.chance(2, 3) {
        // Starts find most damage. This comes after the last crash, so it lasts while the cluster recovers.
        for node in (0..brokers).chain(0..brokers) {
            faults.push(Fault { at: heal_at - 1_000, kind: FaultKind::RotLive { node, pick: dice.next() } });
        }
    }
}

fn one_damage(mut dice: Draw, brokers: usize, heal_at: u64, faults: &mut Vec<Fault>) {
    let (class, node) = (dice.below(12), dice.index(brokers));
    let at = dice.between(2 * SECOND, heal_at - 300_000);
    let kind = match class {
        0 | 5 | 6 => FaultKind::RotLive { node, pick: dice.next() },
        1 => FaultKind::Unreadable { node, pick: dice.next() },
        2 => FaultKind::Misdirect { node, pick: dice.next() },
        3 => {
            let us = dice.log_between(500_000, 8 * SECOND).min(heal_at - 200_000 - at);
            FaultKind::LieSync { node, us, down_us: dice.log_between(3_000, SECOND) }
        }
        4 => {
            // Each of them makes clients read old records again.
            for _ in 0..dice.between(2, 6) {
                let at = dice.between(2 * SECOND, heal_at - 300_000);
                let us = dice.log_between(200_000, 4 * SECOND).min(heal_at - at);
                faults.push(Fault { at, kind: FaultKind::Misread { node, us, ppm: dice.log_between(100_000, 1_000_000) } });
            }
            return;
        }
        7 | 8 => {
            let meanwhile = *dice.pick(&[Meanwhile::Running, Meanwhile::Any]);
            FaultKind::Decay { ppm: dice.log_between(10_000, 500_000), meanwhile, pick: dice.next() }
        }
        _ => FaultKind::Rot { node, pick: dice.next(), down_us: dice.log_between(500, 4 * SECOND) },
    };
    faults.push(Fault { at, kind });
}

/// Each class of faults is off in half of the seeds.
fn classes(seed: u64, brokers: usize, clients: usize, heal_at: u64) -> Vec<Fault> {
    let mut faults = Vec::new();
    damage(seed, brokers, heal_at, &mut faults);
    let mut pick = draw(seed, Stream::Faults, &[0]);
    // One class of faults for each number. Append new ones, and never renumber.
    for class in 0..21_u64 {
        if pick.below(2) == 0 {
            continue;
        }
        let mut dice = draw(seed, Stream::Faults, &[1, class]);
        let count = dice.log_between(1, 8);
        for n in 0..count {
            let mut dice = draw(seed, Stream::Faults, &[2, class, n]);
            let at = dice.between(300_000, heal_at - 300_000);
            let node = index(&mut dice, brokers);
            let other = (node + 1 + index(&mut dice, brokers.saturating_sub(1).max(1))) % brokers;
            let us = dice.log_between(20_000, 6 * SECOND);
            let kind = if dice.below(3) == 0 { CrashKind::Kill } else { CrashKind::PowerCut };
            let down_us = if dice.below(3) == 0 { dice.between(500, 3_000) } else { dice.log_between(3_000, 4 * SECOND) };
            let fault = match class {
                0 => FaultKind::Crash { node, kind, down_us },
                1 if n < 2 => FaultKind::CrashAll { kind, down_us },
                2 => FaultKind::CrashLeader { pick: dice.next(), kind, down_us },
                3 => FaultKind::Pause { node, us },
                4 => FaultKind::PauseLeader { pick: dice.next(), us },
                5 if brokers > 1 => FaultKind::CutOneWay { from: node, to: other, us },
                6 if brokers > 1 => FaultKind::CutLink { a: node, b: other, us },
                7 if brokers > 1 => FaultKind::IsolateLeader { pick: dice.next(), us },
                8 if brokers > 1 => split(&mut dice, brokers, node, us),
                9 => FaultKind::CutClient { client: index(&mut dice, clients), node, us },
                10 => {
                    let ms = i64::try_from(dice.log_between(10, 7_200_000)).expect("hours");
                    FaultKind::StepWall { node, ms: if dice.below(2) == 0 { ms } else { -ms } }
                }
                11 if dice.below(3) == 0 => FaultKind::FailSync { node },
                12 => FaultKind::Stop { node, down_us },
                13 => FaultKind::HangDisk { node, us },
                14 => FaultKind::FillDisk { node, us, is_nearly: dice.below(3) == 0 },
                15 => FaultKind::Reset { client: index(&mut dice, clients), node },
                17 => FaultKind::FlipBatch { client: index(&mut dice, clients), pick: dice.next() },
                18 => {
                    let client = index(&mut dice, clients);
                    FaultKind::CutClientOneWay { client, node, to_broker: dice.below(2) == 0, us }
                }
                19 => FaultKind::Replay { pick: dice.next() },
                // Long enough for the others to delete records that it lacks.
                20 if n < 2 => FaultKind::Crash { node, kind, down_us: dice.between(4 * SECOND, 12 * SECOND) },
                _ => FaultKind::SlowDisk { node, us, extra_us: dice.log_between(1_000, 500_000) },
            };
            faults.push(Fault { at, kind: fault });
        }
    }
    faults
}

fn split(dice: &mut Draw, brokers: usize, node: usize, us: u64) -> FaultKind {
    if dice.below(2) == 0 {
        return FaultKind::Isolate { node, us };
    }
    let side: Vec<usize> = (0..brokers).filter(|_| dice.below(2) == 0).collect();
    FaultKind::Split { side, us }
}
