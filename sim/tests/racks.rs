//! Runs the seeds that take a rack away. `SIM_RACK_SEEDS` and `SIM_BASE` choose others.

use crate::heap_seeds::from_environment;
use ottla_plan::Plan;
use ottla_sim::{Options, RACK_SEEDS, World, draw_plan};

fn run_seeds(world: World) {
    let (seeds, mut wipes) = (from_environment("SIM_RACK_SEEDS", 12), 0);
    for seed in (from_environment("SIM_BASE", 0) / RACK_SEEDS + 1..).map(|number| number * RACK_SEEDS - 1).take(seeds as usize) {
        let report = world.run_plan(&draw_plan(seed), &Options::default()).unwrap();
        assert_eq!(report.failure, None, "seed {seed}");
        wipes += report.counters.wipes;
    }
    assert!(wipes > seeds / 4, "{wipes} disks were destroyed");
}

#[test]
fn a_lost_rack_does_no_more_harm_than_foretold_on_the_heap() {
    run_seeds(World::Heap);
}

#[test]
fn a_lost_rack_does_no_more_harm_than_foretold_under_madsim() {
    run_seeds(World::Madsim);
}

#[test]
fn the_check_notices_a_safe_topic_that_stops() {
    let writes: String = (10..90).map(|at| format!("at {}ms client=0 produce topic=t acks=all\n", 100 * at)).collect();
    let failure = |further: &str| {
        let text = format!(
            "ottla-plan 1\nset racks 3\nset check.what_if yes\ntopic t partitions=1 replicas=3 min.insync.replicas=2\n\
             client 0 plain timeout=300ms\n{writes}at 4s isolate-rack broker=1 for=5s\n{further}\nheal 9s"
        );
        World::Heap.run_plan(&Plan::parse(&text).unwrap(), &Options::default()).unwrap().failure.map(|it| it.check.to_string())
    };
    assert_eq!([failure(""), failure("at 5s isolate broker=2 for=4s")], [None, Some("what-if".into())]);
}

#[test]
fn a_site_is_rebuilt_although_the_survivor_heard_only_its_leader_during_a_move() {
    let writes: String = (5..45).map(|at| format!("at {}ms client=0 produce topic=t acks=all\n", 200 * at)).collect();
    for (controller, leader) in [(0, 2), (2, 0)] {
        let text = format!(
            "ottla-plan 1\nseed 1\nset first_broker_id 0\nset racks 2\nconfig min.insync.replicas 2\n\
             topic t partitions=1 replicas=2 min.insync.racks=2\nclient 0 plain timeout=300ms\nclient 1 admin\n{writes}\
             at 1500ms client=1 move topic=t partition=0 to={leader},1\nat 4s cut-one-way from={controller} to=1 for=2s\n\
             at 4010ms client=1 move topic=t partition=0 to={controller},1\nat 5500ms lose-rack broker=0 for=3s\nheal 9s"
        );
        assert_eq!(World::Heap.run_plan(&Plan::parse(&text).unwrap(), &Options::default()).unwrap().failure, None);
    }
}

/// In the first seed, a hint follows the copy at once. In the second, the only whole replica answers too late.
#[test]
fn a_slow_replica_keeps_no_foreign_batch_from_its_repair() {
    for seed in [492_531, 579_438] {
        assert_eq!(World::Madsim.run_plan(&draw_plan(seed), &Options::default()).unwrap().failure, None, "seed {seed}");
    }
}
