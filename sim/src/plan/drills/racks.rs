//! A drill for clusters that span data centres.

use super::{Drill, READY_MS};
use ottla_plan::Setting;

/// Its second half begins after the slowest failover and the clients' timeouts.
const OUTAGE_MS: u64 = 14_000;

/// One rack is cut off or destroyed, while each topic has its own writer.
pub(super) fn lost_rack(drill: &mut Drill) {
    let (brokers, is_destroyed) = (*drill.dice.pick(&[3, 4, 5, 6, 6]), drill.dice.chance(2, 3));
    let has_two_sites = is_destroyed && drill.dice.chance(1, 3);
    let founders = if brokers >= 5 && drill.dice.chance(1, 3) { 5 } else { 3 };
    let lost_at = drill.heal_ms + 1_000;
    (drill.brokers, drill.heal_ms) = (brokers, lost_at + OUTAGE_MS);
    for (setting, low, high) in [
        (Setting::Founders, founders, founders),
        (Setting::Racks, if is_destroyed && !has_two_sites { 3 } else { 2 }, if has_two_sites { 2 } else { 3 }),
        (Setting::RacksDelay, 500, 100_000),
        (Setting::RacksRate, 200_000, 10_000_000),
        (Setting::ChecksWhatIf, 1, 1),
        (Setting::NetDelayMax, 300, 2_000),
        (Setting::DiskSyncMax, 800, 10_000),
        (Setting::RaftTickMs, 100, 100),
        (Setting::RaftElectionTicks, 9, 9),
        (Setting::RaftHeartbeatTicks, 2, 2),
        (Setting::RaftPreVote, 1, 1),
        (Setting::RaftCheckQuorum, 1, 1),
    ] {
        drill.set(setting, low, high);
    }
    drill.line(format_args!("config min.insync.replicas 2"));
    for number in 0..3 {
        let (replicas, in_sync_min) = match is_destroyed {
            true if has_two_sites => (drill.dice.between(2, brokers.min(5)), drill.dice.between(1, 2)),
            true if brokers >= 5 && drill.dice.chance(1, 3) => (5, 3),
            true => (3, 2),
            false => (drill.dice.between(1, brokers.min(5)), drill.dice.between(1, 3)),
        };
        let demand = if has_two_sites || replicas > 1 && drill.dice.chance(1, 3) { " min.insync.racks=2" } else { "" };
        drill.line(format_args!("topic t{number} partitions=1 replicas={replicas} min.insync.replicas={in_sync_min}{demand}"));
        drill.line(format_args!("client {number} plain timeout=600ms"));
        for at in drill.times(READY_MS, 350) {
            drill.operation(at, number, format_args!("produce topic=t{number} partition=0 acks=all"));
        }
    }
    let (broker, kind) = (drill.dice.below(brokers), if is_destroyed { "lose-rack" } else { "isolate-rack" });
    if has_two_sites {
        // The remaining logs get different ends, and the metadata changes until the last moment.
        let (lagging, ms) = ((broker + 1) % 2, drill.dice.between(1, 800));
        let cut = match drill.dice.below(brokers + 2) {
            from if from < brokers && from != lagging => format!("cut-one-way from={from} to={lagging}"),
            _ => format!("isolate broker={lagging}"),
        };
        drill.fault(lost_at - ms, format_args!("{cut} for={}ms", ms + 500));
        drill.line(format_args!("topic late partitions=1 replicas=2 min.insync.racks=2\nclient 3 admin"));
        let at = lost_at - drill.dice.between(1, 900);
        drill.operation(at, 3, format_args!("move topic=late partition=0 to=2,1"));
    }
    drill.fault(lost_at, format_args!("{kind} broker={broker} for={OUTAGE_MS}ms"));
}
