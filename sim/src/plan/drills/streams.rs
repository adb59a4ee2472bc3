//! The drill of streams groups. In an ordinary simulation, the faults leave a group little time to move its tasks.

use super::{Drill, READY_MS};
use ottla_plan::Setting;

/// Threads come and go while the others lose answers of their coordinator.
pub(super) fn moving_tasks(drill: &mut Drill) {
    let partitions = drill.dice.between(3, 6);
    drill.heal_ms += 4_000;
    drill.set(Setting::MembersRunStreams, 1, 1);
    drill.line(format_args!("topic t0 partitions={partitions} replicas=3"));
    for client in 0..4 {
        drill.line(format_args!("client {client} member group=g topics=t0 protocol=consumer session=2s"));
        drill.operation(READY_MS, client, format_args!("join"));
        for at in drill.times(READY_MS, 400) {
            let operation = *drill.dice.pick(&["join", "join", "poll", "poll", "commit", "commit-stale", "leave"]);
            drill.operation(at, client, format_args!("{operation}"));
        }
    }
    drill.writer(4, partitions, "all", 300, 50);
    for at in drill.times(READY_MS, 700) {
        let client = drill.dice.below(4);
        for broker in 0..3 {
            drill.fault(at, format_args!("cut-client-one-way client={client} broker={broker} for=500ms"));
        }
    }
    let (at, broker) = (drill.dice.between(READY_MS, drill.heal_ms), drill.dice.below(3));
    drill.fault(at, format_args!("crash broker={broker} how=power-cut for=500ms"));
}
