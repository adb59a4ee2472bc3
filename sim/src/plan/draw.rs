//! Generates a plan (the description of one simulation) from a random seed: a cluster, faults with their times, topics and
//! clients.
//!
//! The simulator chooses every setting of a run at random, because with fixed settings, all runs would test nearly the same
//! situation. A quarter of the ordinary runs are *duels*, in which several candidates compete in each Raft election. A duel turns
//! off pre-vote and check-quorum, and has timeouts as short as a network delay. Its brokers may crash between saving Raft state
//! and sending the message that depends on it. They restart faster than messages travel. Only duels find brokers that vote or
//! acknowledge too early.
//!
//! Most events of a simulation are timer ticks and heartbeats. To save time, three of four seeds generate a brief run: its faults
//! end sooner, and its timers tick less often.
//!
//! The generator first decides whether a seed becomes a *drill*: a small test that stresses one mechanism of the brokers
//! (`drills.rs`). A third of the seeds do.
//!
//! The generator chooses the faults of a simulation first. It then chooses topics, clients and settings with which brokers must
//! survive those faults (`survivable.rs`).

use super::{SECOND, faults, operations, topics};
use crate::dice::{Stream, draw};
use ottla_core::security::SCHEMAS_TOPIC;
use ottla_plan::{FaultKind, Plan, Setting};

/// A sleep that outlasts the run.
const LONG_SLEEP_TICKS: u64 = 6_000;

/// The rare combinations of settings and faults that a seed aims at.
#[derive(Clone, Copy, Debug)]
pub(super) struct Theme {
    /// Several candidates compete in each election.
    pub(super) is_duel: bool,
    /// Old answers reach a broker that leads again.
    pub(super) is_stale: bool,
    /// The run is short and has few ticks.
    is_brief: bool,
}

impl Theme {
    fn of(seed: u64) -> Theme {
        let mut dice = draw(seed, Stream::Swarm, &[7]);
        Theme { is_duel: dice.below(4) == 0, is_stale: dice.below(12) == 0, is_brief: dice.below(4) != 0 }
    }
}

/// The plan of a seed.
#[must_use]
pub fn draw_plan(seed: u64) -> Plan {
    let mut plan = drill_or_ordinary(seed);
    operations::add_resetter(&mut plan);
    operations::add_tier_changes(&mut plan);
    // Followers sleep only with pre-vote and check-quorum. After a short sleep, they would wake even with a bug.
    let sleeps_long = plan.is(Setting::RaftPreVote)
        && plan.is(Setting::RaftCheckQuorum)
        && plan.get(Setting::RaftSleepTicks) == LONG_SLEEP_TICKS;
    if sleeps_long && plan.brokers() >= 3 {
        plan.set(Setting::FailsOver, 1);
    }
    if plan.brokers() >= 2 && draw(seed, Stream::Checks, &[0, 10]).chance(1, 4) {
        plan.set(Setting::Swaps, 1);
    } else if draw(seed, Stream::Checks, &[0, 13]).chance(1, 4) {
        plan.set(Setting::Bursts, 1);
    }
    plan.set(Setting::ShardsMax, 4);
    if plan.faults.iter().any(|fault| !matches!(fault.kind, FaultKind::Decay { .. }))
        && draw(seed, Stream::Swarm, &[299]).chance(1, 2)
    {
        plan.set(Setting::ShardsPause, 1);
    }
    plan
}

fn drill_or_ordinary(seed: u64) -> Plan {
    if let Some(drill) = super::drills::of_racks(seed) {
        return around(&drill, seed, Theme { is_duel: false, is_stale: false, is_brief: true });
    }
    if let Some(mut drill) = super::drills::of(seed) {
        // Some clients can only be judged in a plan without faults, and so can decay of the newest entries.
        if drill.faults.iter().any(|fault| !matches!(fault.kind, FaultKind::Decay { .. })) {
            crate::aim::add_rare_aims(seed, drill.heal_at, &mut drill.faults);
        }
        return around(&drill, seed, Theme { is_duel: false, is_stale: false, is_brief: true });
    }
    if super::tiered::is_drill(seed) {
        let mut plan =
            around(&super::drills::of_tiered_storage(seed), seed, Theme { is_duel: false, is_stale: false, is_brief: true });
        operations::add_workers(&mut plan);
        super::tiered::add(&mut plan);
        return plan;
    }
    if let Some(drill) = super::drills::of_share_groups(seed) {
        let mut plan = around(&drill, seed, Theme { is_duel: false, is_stale: false, is_brief: true });
        super::tiered::add_sometimes(&mut plan);
        return plan;
    }
    let theme = Theme::of(seed);
    let mut dice = draw(seed, Stream::Swarm, &[0]);
    let brokers: &[u64] = match theme {
        Theme { is_stale: true, .. } => &[5],
        Theme { is_duel: true, .. } => &[3, 3, 3, 5],
        Theme { .. } => &[1, 3, 3, 3, 3, 3, 3, 5],
    };
    let (shortest_ms, longest_ms) = match theme {
        Theme { is_brief: false, .. } => (6_000, 14_000),
        Theme { is_duel: true, .. } => (4_000, 7_000),
        Theme { .. } => (6_000, 10_000),
    };
    let mut plan = Plan { seed, heal_at: dice.between(shortest_ms, longest_ms) * 1_000, ..Plan::default() };
    plan.settings.insert(Setting::Brokers, *dice.pick(brokers));
    // The plan then names brokers as the simulator's messages do.
    plan.set(Setting::FirstBrokerId, 0);
    faults::add(&mut plan, theme, operations::first_clients(seed));
    let mut plan = complete(plan, &Plan::default(), theme);
    if dice.below(4) != 0 {
        warm_up(&mut plan);
    }
    operations::add_registries(&mut plan);
    operations::add_workers(&mut plan);
    shorten_lag_time(&mut plan);
    super::tiered::add_sometimes(&mut plan);
    operations::add_streams(&mut plan);
    operations::add_importer(&mut plan);
    starve_sometimes(&mut plan);
    plan
}

/// Lets the brokers of some plans lack CPU time beside their other faults.
fn starve_sometimes(plan: &mut Plan) {
    let mut dice = draw(plan.seed, Stream::Swarm, &[295]);
    if !plan.faults.is_empty() && dice.chance(1, 12) {
        plan.set(Setting::CpuCost, dice.log_between(5, 60));
        plan.set(Setting::CpuCrowd, dice.between(4, 16));
    }
}

/// The default of `replica.lag.time.max.ms` outlasts all faults of a run, so with it no follower leaves the ISR for its lag.
fn shorten_lag_time(plan: &mut Plan) {
    let mut dice = draw(plan.seed, Stream::Swarm, &[200]);
    if dice.below(3) == 0 {
        let election_ms = plan.get(Setting::RaftTickMs) * plan.get(Setting::RaftElectionTicks);
        plan.configs.insert("replica.lag.time.max.ms".into(), (2 * election_ms + dice.between(1_000, 3_000)).to_string());
    }
}

/// Delays the first faults until the cluster has probably formed and has its topics. Otherwise many seeds would have no records
/// before the healing.
fn warm_up(plan: &mut Plan) {
    let election_us = 1_000 * plan.get(Setting::RaftTickMs) * plan.get(Setting::RaftElectionTicks);
    let warm_at = (SECOND / 2 + 2 * election_us).min(plan.heal_at / 3);
    // Some pairs of steps occur only while a cluster forms, so aimed faults keep their time.
    for fault in plan.faults.iter_mut().filter(|fault| fault.at < warm_at && !matches!(fault.kind, FaultKind::Aim { .. })) {
        fault.at += warm_at;
    }
    plan.sort();
}

/// A plan with the faults and the number of brokers of `given`, and with all other lines that it states. The seed draws the rest,
/// but adds no fault and no rate of faults.
#[must_use]
pub fn draw_around(given: &Plan, seed: u64) -> Plan {
    around(given, seed, Theme { is_stale: false, ..Theme::of(seed) })
}

fn around(given: &Plan, seed: u64, theme: Theme) -> Plan {
    let (settings, faults) = (given.settings.clone(), given.faults.clone());
    let plan = Plan { seed, bug: given.bug, settings, faults, heal_at: given.heal_at, ..Plan::default() };
    complete(plan, given, theme)
}

/// Draws all lines but the faults. The lines of `given` win.
fn complete(mut plan: Plan, given: &Plan, theme: Theme) -> Plan {
    raft(&mut plan, theme);
    speeds(&mut plan, theme);
    scrubber(&mut plan);
    if draw(plan.seed, Stream::Swarm, &[10]).below(3) == 0 {
        plan.configs.insert("min.insync.replicas".into(), "2".into());
    }
    // The clients that a seed draws must not use the topic of the schema registries.
    plan.topics = given.topics.iter().filter(|it| it.name != SCHEMAS_TOPIC || !given.operations.is_empty()).cloned().collect();
    let changes =
        if plan.topics.is_empty() { topics::add(&mut plan, theme.is_stale.then_some(5)) } else { topics::Changes::default() };
    plan.configs.extend(given.configs.clone());
    elastic(&mut plan);
    let mut dice = draw(plan.seed, Stream::Swarm, &[6]);
    plan.set(Setting::AsksFreshLeaders, u64::from(dice.below(4) == 0));
    plan.set(Setting::AwaitsLeaders, u64::from(dice.below(8) == 0));
    plan.set(Setting::FirstProducerEpoch, if dice.below(3) == 0 { 32_766 - dice.below(5) } else { 0 });
    keep(&mut plan, given);
    if given.operations.is_empty() {
        operations::add(&mut plan, &changes);
    } else {
        (plan.clients, plan.operations) = (given.clients.clone(), given.operations.clone());
    }
    plan.sort();
    plan
}

/// Restores the settings that `given` states. A drawn setting that would contradict one of them gets its default.
fn keep(plan: &mut Plan, given: &Plan) {
    if given.settings.is_empty() {
        return;
    }
    let drawn = std::mem::take(&mut plan.settings);
    let mut bare = Plan { settings: given.settings.clone(), ..Plan::default() };
    for (setting, value) in drawn.into_iter().filter(|(setting, _)| !given.settings.contains_key(setting)) {
        bare.settings.insert(setting, value);
        if bare.check().is_err() || super::survivable::check_timeout(&bare).is_err() {
            bare.settings.remove(&setting);
        }
    }
    plan.settings = bare.settings;
}

fn raft(plan: &mut Plan, theme: Theme) {
    let mut dice = draw(plan.seed, Stream::Swarm, &[1]);
    if theme.is_duel {
        plan.set(Setting::RaftTickMs, if theme.is_brief { dice.between(40, 80) } else { dice.between(20, 60) });
        plan.set(Setting::RaftElectionTicks, dice.between(2, 4));
        plan.set(Setting::RaftPreVote, 0);
        plan.set(Setting::RaftCheckQuorum, 0);
    } else {
        let election_ticks = if theme.is_brief { *dice.pick(&[3, 3, 4, 6, 6]) } else { dice.between(3, 20) };
        let (tick_ms, heartbeat_ticks) = if theme.is_brief {
            (dice.between(80, 200), election_ticks / 3)
        } else {
            (dice.log_between(30, 200), dice.between(1, election_ticks / 3))
        };
        plan.set(Setting::RaftTickMs, tick_ms);
        plan.set(Setting::RaftElectionTicks, election_ticks);
        plan.set(Setting::RaftHeartbeatTicks, heartbeat_ticks);
        plan.set(Setting::RaftPreVote, u64::from(dice.below(4) != 0));
        plan.set(Setting::RaftCheckQuorum, u64::from(dice.below(4) != 0));
    }
    plan.set(Setting::RaftTickPhases, if theme.is_brief { 1 } else { *dice.pick(&[1, 1, 2, 5]) });
    plan.set(Setting::RaftInflightMax, dice.log_between(1, 64));
    plan.set(Setting::RaftMessageBytesMax, dice.log_between(64, 64 * 1024));
    let needs_reads = |kind: &FaultKind| {
        matches!(
            kind,
            FaultKind::RotLive { .. } | FaultKind::Unreadable { .. } | FaultKind::Misdirect { .. } | FaultKind::Misread { .. }
        )
    };
    // Brokers read a damaged disk only if they keep little in memory.
    let tail_bytes_max = if plan.faults.iter().any(|fault| needs_reads(&fault.kind)) { 256 } else { u64::MAX };
    plan.set(Setting::RaftTailBytesMax, dice.log_between(128, 64 * 1024).min(tail_bytes_max));
    plan.set(Setting::MetaBytesMax, dice.log_between(512, 64 * 1024));
    // Small segments in three seeds of four, so that logs have several of them.
    if dice.below(4) != 0 {
        plan.set(Setting::SegmentBytesCap, dice.log_between(2 * 1024, 64 * 1024));
    }
    // Snapshots of the cluster metadata after a few commands, in half of the seeds.
    if dice.below(2) == 0 {
        plan.set(Setting::ControllerSegmentBytesMin, dice.log_between(100, 4 * 1024));
    }
    if dice.below(2) == 0 {
        plan.set(Setting::RecoveryPointBytes, dice.log_between(200, 4 * 1024));
    }
    if dice.below(3) == 0 {
        plan.set(Setting::RaftCommitNewsMs, dice.log_between(2, 50));
    }
    if dice.below(2) == 0 {
        plan.set(Setting::RaftIdleTicks, dice.log_between(1, 10));
        // The simulated network also loses frames without breaking the connection. Then only the end of the sleep helps.
        let is_lossy =
            [Setting::NetLossPpm, Setting::NetFlipPpm, Setting::NetReplayPpm].into_iter().any(|rate| plan.get(rate) > 0);
        plan.set(Setting::RaftSleepTicks, if is_lossy { dice.between(3, 10) } else { LONG_SLEEP_TICKS });
    }
    plan.set(Setting::RaftStartsWithoutWrites, u64::from(dice.below(4) != 0));
    if dice.below(4) == 0 {
        plan.set(Setting::UnsyncedBytesMax, dice.log_between(50, 2 * 1024));
    }
}

/// A scrubber that passes several times in a run, or none, so that damage waits for a read.
fn scrubber(plan: &mut Plan) {
    let mut dice = draw(plan.seed, Stream::Swarm, &[180]);
    let has_damage = plan.faults.iter().any(|fault| fault.kind.is_damage());
    if dice.chance(1, if has_damage { 3 } else { 10 }) {
        plan.set(Setting::ScrubRate, dice.log_between(4 << 20, 256 << 20));
        plan.set(Setting::ScrubPauseMs, dice.log_between(500, 5_000));
    } else if has_damage && dice.chance(3, 4) {
        plan.set(Setting::ScrubRate, 0);
    }
}

/// The usual delays of network, disks and brokers.
fn speeds(plan: &mut Plan, theme: Theme) {
    let mut dice = draw(plan.seed, Stream::Swarm, &[8]);
    let timeout_us = (plan.get(Setting::RaftTickMs) * 1_000 * plan.get(Setting::RaftElectionTicks)).min(SECOND);
    let (delay_us_max, sync_us_max) = if theme.is_duel {
        (dice.between(timeout_us / 4, timeout_us), dice.log_between(2_000, 40_000))
    } else {
        (dice.log_between(200, 20_000), dice.log_between(500, 30_000))
    };
    plan.set(Setting::NetDelayMin, dice.between(20, 200));
    plan.set(Setting::NetDelayMax, delay_us_max);
    plan.set(Setting::NetExponential, u64::from(dice.below(8) == 0));
    plan.set(Setting::DiskWriteMax, dice.log_between(20, 5_000));
    plan.set(Setting::DiskSyncMax, sync_us_max);
    // A slow broker handles ticks and several messages about one log in the same round.
    plan.set(Setting::RoundMax, if dice.below(6) == 0 { dice.between(2_000, 50_000) } else { dice.log_between(5, 500) });
    plan.set(Setting::DiskPreallocates, dice.below(2));
    plan.set(Setting::DiskJournalBytes, [0, 64 << 10, 128 << 10, 512 << 10][usize::try_from(dice.below(4)).expect("small")]);
}

/// Lets brokers join later, or begin with the previous release. If a disk gets lost, it must not have the only copy of a record.
fn elastic(plan: &mut Plan) {
    let mut dice = draw(plan.seed, Stream::Swarm, &[100]);
    let loses_disk = plan.faults.iter().any(|fault| fault.kind.is_loss());
    plan.set(Setting::ShrinksIsr, u64::from(dice.below(8) != 0 && (super::survivable::keeps_two(plan) || !loses_disk)));
    let founders = if loses_disk { 3 } else { *dice.pick(&[1, 1, 2, 3]) };
    match dice.below(12) {
        0 => plan.set(Setting::Outdated, 1),
        1..=6 if founders < plan.get(Setting::Brokers) => plan.set(Setting::Founders, founders),
        _ => {}
    }
}
