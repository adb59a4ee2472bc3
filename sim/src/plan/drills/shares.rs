//! Generates the small simulation (*drill*) that stresses share groups.

use super::{Drill, READY_MS};
use ottla_plan::Setting;

/// Busy members on slow disks, so that a fault often falls between a decision and its commit. Old messages come again.
pub(super) fn busy_members(drill: &mut Drill) {
    drill.quick_elections();
    drill.set(Setting::RoundMax, 5, 500);
    drill.set(Setting::NetDelayMax, 1_000, 8_000);
    drill.set(Setting::DiskSyncMax, 10_000, 40_000);
    drill.set(Setting::NetReplayPpm, 0, 30_000);
    drill.set(Setting::NetReplayMax, 200_000, 1_000_000);
    drill.line(format_args!("topic t0 partitions=3 replicas=3"));
    drill.writer(0, 3, "all", 60, 20);
    drill.writer(1, 3, "1", 40, 20);
    let limit = *drill.dice.pick(&[2, 4, 10]);
    for client in 2..7 {
        drill.line(format_args!("client {client} share group=workers topic=t0 limit={limit}"));
        drill.operation(READY_MS / 2, client, format_args!("work for=6s"));
    }
    for at in drill.times(2 * READY_MS, 700) {
        let (broker, ms) = (drill.dice.below(3), drill.dice.between(100, 600));
        match drill.dice.below(3) {
            0 => drill.fault(at, format_args!("isolate broker={broker} for={ms}ms")),
            1 => drill.fault(at, format_args!("crash broker={broker} how=power-cut for={ms}ms")),
            _ => {
                // The broker dies with questions that it could not send.
                let to = (broker + drill.dice.between(1, 2)) % 3;
                drill.fault(at, format_args!("cut-one-way from={broker} to={to} for=200ms"));
                drill.fault(at + 200, format_args!("crash broker={broker} how=power-cut for={ms}ms"));
            }
        }
    }
}
