//! Generates small simulations (*drills*) with compacted logs that are larger than a few segments, that rest, or that move under load.

use super::{Drill, READY_MS};
use ottla_plan::Setting;

const EAGER: &str = "cleanup.policy=compact min.cleanable.dirty.ratio=0 min.compaction.lag.ms=0 segment.ms=10";

/// Transactions have many keys, so each compaction has many pieces. Crashes, full disks and deletions interrupt them. Markers
/// expire while consumers read committed records.
pub(super) fn pieces(drill: &mut Drill) {
    drill.set(Setting::SegmentBytesCap, 300, 700);
    drill.set(Setting::DiskSyncMax, 2_000, 8_000);
    drill.set(Setting::RoundMax, 5, 500);
    let (backoff, kept) = (drill.dice.between(200, 800), drill.dice.log_between(1, 1_000));
    drill.line(format_args!("config log.cleaner.backoff.ms {backoff}\nconfig log.cleaner.dedupe.buffer.size 3000"));
    drill.line(format_args!("config transaction.abort.timed.out.transaction.cleanup.interval.ms 100"));
    drill.line(format_args!("topic t0 partitions=1 replicas=3 {EAGER} delete.retention.ms={kept}"));
    for client in 0..2 {
        drill.line(format_args!("client {client} transactional id=tx-{client} timeout=1s"));
        for at in drill.times(READY_MS, 200) {
            let (bytes, end) = (drill.dice.between(8, 300), *drill.dice.pick(&["commit", "commit", "abort"]));
            drill.operation(at, client, format_args!("transaction topic=t0 batches=2 bytes={bytes} end={end}"));
        }
    }
    // Each one reads from the log's start.
    for client in 2..6 {
        let at = drill.dice.between(3_000, drill.heal_ms - 200);
        drill.line(format_args!("client {client} read-committed"));
        drill.operation(at, client, format_args!("consume topic=t0 for=200ms"));
    }
    interrupt(drill);
}

/// A log rests after a few transactions, until its markers expire. Then all brokers restart.
pub(super) fn idle_log(drill: &mut Drill) {
    drill.set(Setting::RoundMax, 5, 500);
    let (backoff, kept, at) = (drill.dice.between(300, 1_000), drill.dice.log_between(1, 500), drill.heal_ms - 100);
    drill.line(format_args!("config log.cleaner.backoff.ms {backoff}\nclient 0 transactional id=tx-0"));
    drill.line(format_args!("topic t0 partitions=3 replicas=3 {EAGER} delete.retention.ms={kept}"));
    for turn in 0..drill.dice.between(3, 8) {
        let end = *drill.dice.pick(&["commit", "commit", "abort"]);
        drill.operation(READY_MS + 50 * turn, 0, format_args!("transaction topic=t0 others=2 end={end}"));
    }
    drill.fault(at, format_args!("crash-all how=kill for=10ms"));
}

/// A client deletes the oldest records of a log while its compaction works on them.
pub(super) fn deletions(drill: &mut Drill) {
    drill.set(Setting::SegmentBytesCap, 256, 600);
    let backoff = drill.dice.between(100, 600);
    drill.line(format_args!("config log.cleaner.backoff.ms {backoff}"));
    drill.line(format_args!("topic t0 partitions=1 replicas=3 {EAGER} delete.retention.ms=300\nclient 1 plain"));
    drill.writer(0, 1, "1", 80, 400);
    for at in drill.times(1_500, 200) {
        let percent = drill.dice.between(30, 100);
        drill.operation(at, 1, format_args!("delete-records topic=t0 percent={percent}"));
    }
    interrupt(drill);
}

fn interrupt(drill: &mut Drill) {
    for at in drill.times(2_500, 400) {
        let (broker, lasts) = (drill.dice.below(3), drill.dice.log_between(1, 800));
        let (step, how) = (*drill.dice.pick(&["write-file", "write-meta"]), *drill.dice.pick(&["kill", "power-cut"]));
        if drill.dice.chance(1, 8) {
            drill.fault(at, format_args!("fill-disk broker={broker} for={lasts}ms nearly"));
        } else {
            drill.fault(at, format_args!("aim after={step} do=crash how={how} for={lasts}ms"));
        }
    }
}

/// A throttled move takes longer than the time between two compactions. A client writes all the time, at a lower rate.
pub(super) fn busy_move(drill: &mut Drill) {
    drill.heal_ms = 10_000;
    drill.set(Setting::SegmentBytesCap, 256, 1_000);
    drill.set(Setting::DiskSyncMax, 2_000, 8_000);
    drill.set(Setting::RoundMax, 5, 500);
    let (rate, side) = (drill.dice.between(6_000, 8_000), *drill.dice.pick(&["leader", "follower"]));
    drill.line(format_args!("config log.cleaner.backoff.ms 100\ntopic t0 partitions=1 replicas=2 {EAGER}\nclient 1 admin"));
    drill.writer(0, 1, "1", 250, 1_500);
    drill.operation(2_000, 1, format_args!("throttle side={side} rate={rate}"));
    drill.operation(3_500, 1, format_args!("move topic=t0 partition=0 to=0,1,2"));
}
