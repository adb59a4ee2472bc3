//! Tests the simulated schema registries with short plans. The seeds in `heap_seeds.rs` test them under faults.

use ottla_plan::{ClientKind, Plan};
use ottla_sim::{Options, check_plan, draw_around, run_plan, run_plan_on_madsim};

const RACE: &str = "
config log.cleaner.backoff.ms 100
config log.cleaner.dedupe.buffer.size 3000
topic _schemas partitions=1 replicas=3 cleanup.policy=compact min.cleanable.dirty.ratio=0 min.compaction.lag.ms=0 segment.ms=10
client 0 registry
client 1 registry
at 0s client=0 register subject=a schema=1
at 3s client=1 reread
at 4s client=0 register subject=a schema=2
at 4s client=1 register subject=a schema=3
at 5s client=0 delete-version subject=a
at 5s client=0 delete-version subject=a permanent
at 7s client=1 reread
at 7s client=1 register subject=b schema=4
heal 8s";

fn parsed(lines: &str) -> Plan {
    Plan::parse(&format!("ottla-plan 1\n{lines}")).unwrap()
}

#[test]
fn two_registries_race_for_an_offset_and_reuse_no_id_after_a_compaction() {
    for run in [run_plan, run_plan_on_madsim] {
        let report = run(&parsed(RACE), &Options::default()).unwrap();
        let counted = report.counters;
        assert_eq!(report.failure, None);
        // Each registry registers one more schema at the end, and one of them shows its state twice.
        assert_eq!((counted.schemas_registered, counted.schemas_deleted_permanently, counted.registries_compared), (6, 1, 3));
        assert!(counted.conditions_failed > 0 && counted.schema_rereads_compacted == 2, "{counted:?}");
    }
}

#[test]
fn a_plan_whose_registries_could_miss_a_record_is_refused() {
    let topic = "topic _schemas partitions=1 replicas=1";
    for (lines, why) in [
        (format!("{topic} delete.retention.ms=100\nclient 0 registry"), "must see all changes"),
        (format!("{topic}\nclient 0 registry\nset shrinks_isr no\nat 1s lose-disk broker=1 for=1s"), "Give it two replicas"),
        (format!("{topic}\nclient 0 plain\nat 1s client=0 produce topic=_schemas"), "Only a client that is `registry`"),
        (format!("{topic}\nclient 0 member group=g topics=_schemas"), "Only a client that is `registry`"),
    ] {
        let error = check_plan(&parsed(&lines)).unwrap_err();
        assert!(error.message.contains(why), "{lines}: {error}");
    }
}

#[test]
fn seeds_around_a_plan_draw_no_client_for_the_topic_of_registries() {
    for seed in 0..10 {
        let plan = draw_around(&parsed("topic _schemas partitions=1 replicas=3\ntopic t partitions=1 replicas=3"), seed);
        assert_eq!(check_plan(&plan), Ok(()));
        assert!(plan.clients.iter().all(|client| !matches!(client.kind, ClientKind::Registry { .. })));
    }
}
