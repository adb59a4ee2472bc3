//! The drill of brokers that lack CPU time. They have the timers of real brokers, and more partitions than in other simulations.

use super::{Drill, READY_MS};
use ottla_plan::Setting;

/// The heartbeats of all partitions take more time than a broker has.
pub(super) fn starved_brokers(drill: &mut Drill) {
    let partitions = drill.dice.between(12, 20);
    drill.heal_ms += 4_000;
    drill.line(format_args!("topic t0 partitions={partitions} replicas=3"));
    for (setting, low, high) in [
        (Setting::CpuCost, 70, 140),
        (Setting::Starves, 1, 1),
        (Setting::RaftTickMs, 100, 100),
        (Setting::RaftElectionTicks, 9, 9),
        (Setting::RaftHeartbeatTicks, 2, 2),
        (Setting::RaftPreVote, 1, 1),
        (Setting::RaftCheckQuorum, 1, 1),
        (Setting::RaftIdleTicks, 5, 30),
        (Setting::RaftSleepTicks, 6_000, 6_000),
    ] {
        drill.set(setting, low, high);
    }
    if drill.dice.chance(1, 3) {
        drill.set(Setting::CpuCrowd, 2, 12);
    }
    drill.writer(0, partitions, "all", 300, 50);
    let (at, broker) = (drill.dice.between(READY_MS, drill.heal_ms), drill.dice.below(3));
    drill.fault(at, format_args!("crash broker={broker} how=power-cut for=500ms"));
}
