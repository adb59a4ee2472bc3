//! Generates the small simulation (*drill*) that stresses tiered storage.

use super::{Drill, READY_MS, transactions};
use ottla_plan::Setting;

/// A broker is cut off from the others, but not from the store, and believes that it still leads. It misses a new topic. Transactions
/// span several segments, and a client reads and searches from the start.
pub(super) fn deposed_leaders(drill: &mut Drill) {
    drill.quick_elections();
    drill.set(Setting::SegmentBytesCap, 300, 900);
    drill.set(Setting::RoundMax, 5, 500);
    drill.line(format_args!("config transaction.abort.timed.out.transaction.cleanup.interval.ms 100"));
    drill.line(format_args!("topic t0 partitions=3 replicas=3\ntopic t1 partitions=2 replicas=2\nclient 1 plain timeout=300ms"));
    if drill.dice.chance(1, 2) {
        drill.writer(0, 3, "all", 60, 300);
    } else {
        drill.line(format_args!("client 0 transactional id=tx-0 timeout=600ms\nclient 2 transactional id=tx-2 timeout=600ms"));
        transactions::transactions(drill, 0, 120, &["end=commit", "end=abort"]);
        transactions::transactions(drill, 2, 400, &["end=abort", "end=time-out"]);
    }
    let (at, broker) = (drill.dice.between(1_800, 2_600), drill.dice.below(3));
    drill.fault(at, format_args!("isolate broker={broker} for=4s"));
    drill.operation(at + 300, 1, format_args!("create-topic topic=t1"));
    if drill.dice.chance(1, 2) {
        drill.operation(drill.heal_ms - 500, 1, format_args!("recreate-topic topic=t1"));
    }
    for then in drill.times(READY_MS, 120) {
        let (partition, which) = (drill.dice.below(2), *drill.dice.pick(&["max-timestamp", "by-time"]));
        match drill.dice.below(3) {
            0 if then > at + 300 => {
                drill.operation(then, 1, format_args!("produce topic=t1 partition={partition} batches=2 bytes=500"))
            }
            1 => drill.operation(then, 1, format_args!("list-offsets topic=t0 partition={partition} which={which}")),
            _ => drill.operation(then, 1, format_args!("fetch topic=t0 partition={partition} rewind")),
        }
    }
}
