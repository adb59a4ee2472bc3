//! Generates small simulations (*drills*) that stress the transaction coordinator and the group coordinator.

use super::{Drill, READY_MS};
use ottla_plan::Setting;

/// With the old protocol, all transactions of a producer have one epoch. Markers and their answers get lost or arrive again.
pub(super) fn late_frames(drill: &mut Drill) {
    drill.set(Setting::NetReplayPpm, 200_000, 600_000);
    drill.set(Setting::NetReplayMax, 300_000, 2_000_000);
    drill.set(Setting::NetLossPpm, 10_000, 100_000);
    drill.set(Setting::RoundMax, 5, 500);
    drill.line(format_args!("topic t0 partitions=3 replicas=3"));
    for client in 0..2 {
        drill.line(format_args!("client {client} transactional id=tx-{client} old-protocol"));
        transactions(drill, client, 150, &["end=commit", "end=abort"]);
    }
}

/// Transactions stay open while retention or compaction cleans their log, and while the offsets of their groups expire.
pub(super) fn long_transactions(drill: &mut Drill) {
    drill.set(Setting::SegmentBytesCap, 256, 512);
    drill.set(Setting::DiskSyncMax, 2_000, 60_000);
    drill.heal_ms = 4_000;
    drill.line(format_args!("config log.retention.check.interval.ms 50\nconfig log.retention.ms -1"));
    drill.line(format_args!(
        "config log.cleaner.backoff.ms 30\nconfig transaction.abort.timed.out.transaction.cleanup.interval.ms 100"
    ));
    drill.line(format_args!("config offsets.retention.check.interval.ms 100\nconfig offsets.retention.minutes 1"));
    let (lag, settings) = (drill.dice.below(2) * drill.dice.between(1, 200), "min.cleanable.dirty.ratio=0 segment.ms=10");
    if drill.dice.chance(1, 4) {
        drill.line(format_args!("topic t0 partitions=3 replicas=3 retention.bytes=256"));
    } else {
        drill
            .line(format_args!("topic t0 partitions=3 replicas=3 cleanup.policy=compact min.compaction.lag.ms={lag} {settings}"));
    }
    for client in 0..3 {
        let timeout = drill.dice.between(500, 1_000);
        drill.line(format_args!("client {client} transactional id=tx-{client} timeout={timeout}ms"));
        transactions(drill, client, 400, &["offset end=commit", "offset end=time-out", "end=abort", "end=crash"]);
    }
    for at in drill.times(2_000, 800) {
        (0..3).for_each(|broker| drill.fault(at, format_args!("step-clock broker={broker} by=70s")));
    }
    if drill.dice.chance(1, 2) {
        let at = drill.heal_ms - 100;
        drill.fault(at, format_args!("crash-all how=kill for=50ms"));
    }
    // Compaction has other rules below level 3.
    drill.set(Setting::Outdated, 0, 1);
}

/// Transactions on the three partitions of `t0`, every `gap` on average, each with one of `ends`.
pub(super) fn transactions(drill: &mut Drill, client: u64, gap: u64, ends: &[&str]) {
    for at in drill.times(READY_MS, gap) {
        let (partition, others, bytes) = (drill.dice.below(3), drill.dice.below(3), drill.dice.between(8, 400));
        let end = *drill.dice.pick(ends);
        drill.operation(
            at,
            client,
            format_args!("transaction topic=t0 partition={partition} others={others} bytes={bytes} {end}"),
        );
    }
}

/// A broker does not hear of a new topic, because it can't reach the controller. The coordinators of groups move to it.
pub(super) fn late_topic(drill: &mut Drill) {
    drill.set(Setting::RaftPreVote, 1, 1);
    drill.set(Setting::RaftCheckQuorum, 1, 1);
    drill.set(Setting::ShrinksIsr, 0, 0);
    drill.set(Setting::RoundMax, 5, 500);
    drill.heal_ms = 6_000;
    drill.line(format_args!("config offsets.retention.check.interval.ms 100\nconfig offsets.topic.num.partitions 3"));
    drill.line(format_args!("topic t0 partitions=1 replicas=3\ntopic t1 partitions=1 replicas=2\nclient 0 plain"));
    drill.line(format_args!("client 1 member group=early topics=t0 protocol=manual"));
    drill.operation(READY_MS, 1, format_args!("join"));
    // The first broker is usually the active controller.
    let apart = drill.dice.between(1, 2);
    drill.fault(2_000, format_args!("cut broker=0 other={apart} for=4s"));
    drill.operation(2_100, 0, format_args!("create-topic topic=t1"));
    for client in 2..5 {
        let name = drill.dice.below(100);
        drill.line(format_args!("client {client} member group=late-{client}-{name} topics=t1 protocol=manual"));
        drill.operation(2_300, client, format_args!("join"));
        for at in drill.times(2_500, 500) {
            drill.operation(at, client, format_args!("poll"));
            drill.operation(at + 1, client, format_args!("commit"));
        }
    }
    for at in drill.times(3_500, 600) {
        drill.fault(at, format_args!("crash broker={} how=kill for=5ms", 3 - apart));
    }
}

/// A topic is recreated again and again while a broker is cut off. The members of a group commit after they lost their partitions.
pub(super) fn changing_topics(drill: &mut Drill) {
    drill.set(Setting::ControllerSegmentBytesMin, 100, 200);
    drill.set(Setting::RaftPreVote, 1, 1);
    drill.line(format_args!("topic t0 partitions=2 replicas=3\ntopic t1 partitions=1 replicas=3\nclient 0 plain"));
    let (broker, lasts) = (drill.dice.between(1, 2), drill.heal_ms - 2_000);
    drill.fault(1_500, format_args!("isolate broker={broker} for={lasts}ms"));
    for at in drill.times(1_500, 300) {
        drill.operation(at, 0, format_args!("recreate-topic topic=t1"));
    }
    let protocol = *drill.dice.pick(&["eager", "cooperative"]);
    for client in 1..4 {
        drill.line(format_args!("client {client} member group=g topics=t0 protocol={protocol} session=600ms rebalance=800ms"));
        drill.operation(READY_MS, client, format_args!("join"));
        for at in drill.times(READY_MS, 200) {
            let step = *drill.dice.pick(&["poll", "commit", "commit-stale", "commit-stale", "join", "join", "leave"]);
            drill.operation(at, client, format_args!("{step}"));
        }
    }
}
