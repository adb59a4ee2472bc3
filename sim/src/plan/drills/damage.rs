//! Generates small simulations (*drills*) that stress the repair of damaged files.

use super::Drill;
use ottla_plan::Setting;

/// Brokers start with damage while leaders change, and while another replica has entries that were never committed.
pub(super) fn starts(drill: &mut Drill) {
    drill.quick_elections();
    drill.set(Setting::ShrinksIsr, 0, 0);
    drill.set(Setting::SegmentBytesCap, 256, 1_024);
    drill.heal_ms += 2_000;
    let retention = *drill.dice.pick(&[-1, 512]);
    drill.line(format_args!("config log.retention.check.interval.ms 200\nconfig log.retention.ms -1"));
    drill.line(format_args!("topic t0 partitions=3 replicas=3 retention.bytes={retention}"));
    drill.writer(0, 3, "1", 100, 100);
    for at in drill.times(1_200, 1_200) {
        let ([apart, damaged, third], lasts) = (drill.brokers(), drill.dice.between(800, 1_500));
        drill.fault(at, format_args!("isolate broker={apart} for={lasts}ms"));
        for _ in 0..drill.dice.between(1, 4) {
            let pick = drill.dice.below(0xffff);
            drill.fault(at + lasts, format_args!("rot broker={damaged} for=1ms dice={pick:x}"));
        }
        let later = drill.dice.log_between(1, 300);
        drill.fault(at + lasts + later - 1, format_args!("pause broker={third} for=400ms"));
    }
}

/// All disks decay under load, and nothing else goes wrong.
pub(super) fn newest_entries(drill: &mut Drill) {
    drill.line(format_args!("topic t0 partitions=2 replicas=3"));
    drill.writer(0, 2, "all", 40, 400);
    let (at, ppm) = (drill.dice.between(2_500, 3_500), drill.dice.log_between(20_000, 600_000));
    drill.fault(at, format_args!("decay ppm={ppm}"));
}

/// Bits flip in logs while brokers compact them at different speeds, and a consumer reads them.
pub(super) fn archives(drill: &mut Drill) {
    drill.set(Setting::SegmentBytesCap, 512, 2_048);
    let backoff = drill.dice.between(100, 1_500);
    drill.line(format_args!("config log.cleaner.backoff.ms {backoff}\nclient 1 plain"));
    let settings = "cleanup.policy=compact min.cleanable.dirty.ratio=0 min.compaction.lag.ms=0 segment.ms=10";
    drill.line(format_args!("topic t0 partitions=2 replicas=3 {settings}"));
    drill.set(Setting::RaftTailBytesMax, 128, 128);
    drill.writer(0, 2, "all", 60, 100);
    for at in drill.times(2_500, 700) {
        let (broker, pick) = (drill.dice.below(3), drill.dice.below(0xffff));
        drill.fault(at, format_args!("rot-live broker={broker} dice={pick:x}"));
        drill.operation(at + 1, 1, format_args!("fetch topic=t0 others=1 rewind"));
        if drill.dice.chance(1, 3) {
            drill.fault(at, format_args!("hang-disk broker={broker} for=2s"));
        }
    }
}
