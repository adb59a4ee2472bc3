//! Generates small simulations (*drills*) that stress the files of a log: compaction, reads, searches, snapshots and truncations.

use super::{Drill, READY_MS};
use ottla_plan::Setting;

/// One compaction follows the other, with several passes each. Power cuts, full disks or stalls interrupt them.
pub(super) fn compactions(drill: &mut Drill) {
    drill.quick_elections();
    drill.set(Setting::DiskWriteMax, 1_000, 15_000);
    drill.set(Setting::DiskSyncMax, 5_000, 30_000);
    drill.set(Setting::SegmentBytesCap, 256, 2_048);
    drill.set(Setting::ClocksDrift, 0, 1);
    let (backoff, kept) = (drill.dice.between(50, 200), drill.dice.between(100, 2_000));
    let stalls = drill.dice.chance(2, 5);
    // Few of the keys fit into the smallest buffer.
    let buffer = if stalls { 96 } else { *drill.dice.pick(&[96, 1_000]) };
    drill.line(format_args!("config log.cleaner.backoff.ms {backoff}\nconfig log.cleaner.dedupe.buffer.size {buffer}"));
    let settings = "cleanup.policy=compact min.cleanable.dirty.ratio=0 min.compaction.lag.ms=0 segment.ms=10";
    drill.line(format_args!("topic t0 partitions=2 replicas=3 {settings} delete.retention.ms={kept}"));
    drill.writer(0, 2, "1", 80, 200);
    if stalls {
        drill.set(Setting::DiskStallPpm, 50_000, 100_000);
        drill.set(Setting::DiskStallMax, 3_000_000, 4_000_000);
        return;
    }
    for at in drill.times(1_500, 400) {
        let (broker, lasts) = (drill.dice.below(3), drill.dice.log_between(1, 300));
        if drill.dice.chance(1, 4) {
            drill.fault(at, format_args!("fill-disk broker={broker} for={lasts}ms nearly"));
            continue;
        }
        // A broker writes a lost index again soon after its start, so the next power cut may hit the same file.
        for _ in 0..drill.dice.between(1, 6) {
            drill.fault(at, format_args!("aim after=write-file do=crash how=power-cut for=1ms"));
        }
    }
}

/// Consumers and new replicas read small segments from disks that return the bytes of other places, or wrong bits.
pub(super) fn misreads(drill: &mut Drill) {
    drill.set(Setting::SegmentBytesCap, 256, 600);
    drill.set(Setting::RaftTailBytesMax, 128, 128);
    drill.line(format_args!("topic t0 partitions=6 replicas=1\nclient 1 plain\nclient 2 admin"));
    drill.writer(0, 6, "all", 60, 120);
    let ppm = drill.dice.between(200_000, 1_000_000);
    if drill.dice.chance(1, 4) {
        let (at, broker, pick) = (drill.heal_ms - 1_000, drill.dice.below(3), drill.dice.below(0xffff));
        drill.fault(at, format_args!("rot-live broker={broker} dice={pick:x}"));
        for partition in 0..6 {
            drill.operation(at + 1, 1, format_args!("fetch topic=t0 partition={partition} rewind"));
        }
        return;
    }
    for at in drill.times(2_500, 250) {
        let (broker, partition) = (drill.dice.below(3), drill.dice.below(6));
        drill.fault(at, format_args!("misread broker={broker} for=500ms ppm={ppm}"));
        if drill.dice.chance(1, 2) {
            drill.operation(at, 1, format_args!("fetch topic=t0 partition={partition} rewind"));
        } else {
            drill.operation(at, 2, format_args!("move topic=t0 partition={partition} to=0,1,2"));
        }
    }
}

/// A client searches by time right after its own writes and during those of another client, so the log ends with records that
/// consumers can't read yet.
pub(super) fn searches(drill: &mut Drill) {
    drill.quick_elections();
    drill.set(Setting::DiskSyncMax, 20_000, 60_000);
    drill.line(format_args!("topic t0 partitions=6 replicas=3\nclient 0 plain\nclient 1 plain"));
    for at in drill.times(READY_MS, 120) {
        let (partition, which) = (drill.dice.below(6), *drill.dice.pick(&["max-timestamp", "by-time", "latest"]));
        // A search waits for records that are acknowledged with acks=1, but not for those that wait with acks=all.
        let (writer, acks) = *drill.dice.pick(&[(0, "1"), (1, "all")]);
        drill.operation(at, writer, format_args!("produce topic=t0 partition={partition} acks={acks}"));
        drill.operation(at + 3, 0, format_args!("list-offsets topic=t0 partition={partition} which={which}"));
    }
    let at = drill.dice.between(2_000, 2_500);
    drill.fault(at, format_args!("crash-all how=kill for=10ms"));
}

/// Retention deletes the records that a follower lacks, again and again. Old frames arrive a second time, also while it pauses.
pub(super) fn snapshots(drill: &mut Drill) {
    drill.set(Setting::RaftPreVote, 1, 1);
    drill.set(Setting::SegmentBytesCap, 256, 512);
    drill.set(Setting::RoundMax, 5, 500);
    drill.set(Setting::NetReplayPpm, 500_000, 900_000);
    drill.set(Setting::NetReplayMax, 1_000_000, 3_000_000);
    drill.set(Setting::ShrinksIsr, 0, 0);
    drill.line(format_args!("config log.retention.check.interval.ms 100\nconfig log.retention.ms -1"));
    drill.line(format_args!("topic t0 partitions=2 replicas=3 retention.bytes=256"));
    drill.writer(0, 2, "1", 40, 200);
    let broker = drill.dice.below(3);
    for (turn, at) in (READY_MS..drill.heal_ms).step_by(300).enumerate() {
        let (word, lasts) = if turn % 4 == 0 { ("isolate", 300) } else { ("pause", drill.dice.between(100, 280)) };
        drill.fault(at, format_args!("{word} broker={broker} for={lasts}ms"));
    }
}

/// Two brokers lose power together, again and again, and with it the entries that a third one got. Its disk hangs meanwhile, so
/// its truncations queue up.
pub(super) fn truncations(drill: &mut Drill) {
    drill.quick_elections();
    drill.set(Setting::DiskWriteMin, 10_000, 10_000);
    drill.set(Setting::DiskWriteMax, 60_000, 100_000);
    drill.set(Setting::DiskSyncMax, 5_000, 30_000);
    drill.set(Setting::RaftTickMs, 40, 50);
    drill.set(Setting::NetDelayMax, 300, 3_000);
    drill.set(Setting::RoundMax, 5, 500);
    drill.set(Setting::ShrinksIsr, 0, 0);
    drill.line(format_args!("topic t0 partitions=6 replicas=3\nclient 0 plain"));
    drill.heal_ms = 11_000;
    drill.operation(READY_MS, 0, format_args!("produce topic=t0"));
    let ([slow, one, other], lasts) = (drill.brokers(), drill.heal_ms - 2_000);
    drill.fault(1_500, format_args!("hang-disk broker={slow} for={lasts}ms"));
    let mut at = 1_500;
    while at < 1_500 + lasts - 500 {
        for broker in [one, other] {
            drill.fault(at, format_args!("crash broker={broker} how=power-cut for=2ms"));
        }
        // About the time of a start and an election.
        at += drill.dice.between(400, 750);
    }
}

/// Appends of several sectors to many partitions fill small journals on slow disks. So faults meet frames and checkpoints on their way.
pub(super) fn journals(drill: &mut Drill) {
    drill.set(Setting::DiskJournalBytes, 64 << 10, 256 << 10);
    drill.set(Setting::DiskSyncMax, 10_000, 40_000);
    drill.set(Setting::SegmentBytesCap, 8_192, 32_768);
    drill.set(Setting::RaftTickMs, 50, 80);
    drill.set(Setting::RaftElectionTicks, 4, 4);
    drill.line(format_args!("topic t0 partitions=6 replicas=3"));
    for (client, acks) in [(0, "all"), (1, "all"), (2, "1")] {
        drill.writer(client, 6, acks, 50, 1_500);
    }
    for at in drill.times(1_500, 350) {
        let (broker, lasts, how) =
            (drill.dice.below(3), drill.dice.log_between(1, 400), *drill.dice.pick(&["kill", "power-cut"]));
        match drill.dice.below(6) {
            0 => drill.fault(at, format_args!("fail-fsync broker={broker}")),
            1 | 2 => drill.fault(at, format_args!("fill-disk broker={broker} for={lasts}ms")),
            3 => drill.fault(at, format_args!("isolate broker={broker} for=500ms")),
            _ => drill.fault(at, format_args!("crash broker={broker} how={how} for={lasts}ms")),
        }
    }
}
