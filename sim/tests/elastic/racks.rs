//! Tests the settings of topics that span racks, and the balancer beside them. Brokers 1 and 2 are in rack a, and 3 and 4 in rack b.

use super::{Cluster, TOPIC};
use ottla_core::broker::{Balancer, Upkeep};
use ottla_core::protocol::ErrorCode;
use ottla_core::random::keyed_below;
use ottla_sim::{Shape, story::World};

const TWO_RACKS: &[(&str, &str)] = &[("min.insync.racks", "2")];

fn shape(balancer: Balancer) -> Shape {
    let (racks, upkeep) = (["c", "a", "a", "b", "b"].map(str::to_owned).into(), Upkeep { balancer, ..Upkeep::default() });
    Shape { founders: 1, racks, upkeep, raft: Default::default(), ..Shape::calm(5, 1) }
}

fn cluster(balancer: Balancer, partitions: i32, replicas: &[i32], settings: &[(&str, &str)]) -> Cluster {
    Cluster::of(shape(balancer), partitions, replicas, settings)
}

/// The world checks each change of the members, and each commit. `SIM_BALANCER_SEEDS` sets the number of seeds.
#[test]
fn the_balancer_loses_nothing_among_crashes_and_comes_to_rest() {
    for seed in 0..crate::heap_seeds::from_environment("SIM_BALANCER_SEEDS", 2) {
        let host = if seed % 2 == 0 { ottla_sim::World::Heap } else { ottla_sim::World::Madsim };
        let world = World::with_shards(host, seed, shape(Balancer::On), 1..=4);
        let mut cluster = Cluster::in_world(world, 5, &[1, 2, 3], &[TWO_RACKS[0], ("ottla.balancer.enable", "true")]);
        let mut last = 0;
        cluster.0.advance(60_000);
        for step in 0..60 {
            let is_moving =
                |world: &World| world.broker(0).unwrap().cluster().changed_assignments().any(|(_, it)| it.is_moving());
            let has_begun = (0..10).any(|_| {
                cluster.0.advance(100);
                is_moving(&cluster.0)
            });
            if has_begun && keyed_below(seed, &[step], 2) == 0 {
                let broker = 1 + usize::try_from(keyed_below(seed, &[step, 1], 4)).unwrap();
                cluster.0.crash(broker);
                cluster.0.advance(keyed_below(seed, &[step, 2], 2_000));
                cluster.0.restart(broker);
            }
            let offset = cluster.write(10);
            assert!(offset.is_none_or(|offset| offset > std::mem::replace(&mut last, offset)), "seed {seed}");
        }
        let [first, later] = [30_000; 2].map(|ms| {
            cluster.0.advance(ms);
            Vec::from_iter(cluster.partitions().into_iter().map(|it| it.replica_nodes))
        });
        assert!(first == later && (0..5).all(|id| first.concat().contains(&id)), "seed {seed}: {first:?}, then {later:?}");
        assert!(cluster.write(10) > Some(last), "seed {seed}");
    }
}

#[test]
fn one_rack_acknowledges_nothing_if_all_brokers_demand_two() {
    let mut cluster = cluster(Balancer::Off, 1, &[1, 2, 3], &[]);
    cluster.set_on_all_brokers("min.insync.racks", "2");
    cluster.0.isolate(3);
    assert_eq!(cluster.write_after(100), None);
    cluster.0.advance(35_000);
    assert_eq!(cluster.produce(10), Some(Err(ErrorCode::NotEnoughReplicas.code())));
    cluster.set_on_all_brokers("min.insync.racks", "1");
    assert_eq!(cluster.write_after(100), Some(2));
}

#[test]
fn a_move_must_keep_the_racks() {
    let mut cluster = cluster(Balancer::Off, 1, &[1, 2, 3], TWO_RACKS);
    assert_eq!(cluster.reassign(Some(&[1, 2])), ErrorCode::InvalidConfig.code());
    assert_eq!(cluster.reassign(Some(&[1, 2, 4])), 0);
    assert_eq!((cluster.write_after(3_000), cluster.in_sync()), (Some(1), vec![1, 2, 4]));
}

#[test]
fn a_rack_keeps_its_old_replica_until_the_new_one_has_all_records() {
    let mut cluster = cluster(Balancer::Off, 1, &[1, 2, 3], TWO_RACKS);
    let log_id = cluster.0.log_id(TOPIC, 0).unwrap();
    cluster.reassign(Some(&[1, 2, 4]));
    while cluster.0.broker(1).unwrap().members(log_id).unwrap().voters().count() < 4 {
        cluster.0.advance(1);
    }
    cluster.0.cut(1, 4);
    assert_eq!(cluster.write(10), Some(1));
    cluster.0.advance(5_000);
    assert!(cluster.0.has_log(3, log_id));
    cluster.0.heal();
    assert_eq!((cluster.write_after(5_000), cluster.0.has_log(3, log_id)), (Some(2), false));
}

#[test]
fn leaders_go_to_their_rack() {
    let mut cluster = cluster(Balancer::Off, 2, &[1, 3, 4], &[("ottla.leader.rack", "b")]);
    cluster.0.advance(25_000);
    assert_eq!(Vec::from_iter(cluster.partitions().iter().map(|it| it.leader_id)), [3, 4]);
}

#[test]
fn the_balancer_leaves_assigned_replicas_alone() {
    let mut cluster = cluster(Balancer::On, 4, &[1], &[]);
    cluster.0.bounce(0);
    cluster.0.advance(100_000);
    assert!(cluster.partitions().iter().all(|it| it.replica_nodes == [1]));
}

#[test]
fn a_new_leader_replaces_the_dead_replica_of_the_other_rack() {
    let mut cluster = cluster(Balancer::Off, 1, &[1, 2, 3], TWO_RACKS);
    cluster.0.kill(3);
    cluster.0.bounce(1);
    assert_eq!((cluster.write_after(5_000), cluster.reassign(Some(&[1, 2, 4]))), (None, 0));
    assert_eq!((cluster.write_after(5_000), cluster.moving()), (Some(1), None));
}

#[test]
fn a_full_disk_in_the_other_rack_leaves_no_record_uncommitted() {
    let mut cluster = cluster(Balancer::Off, 1, &[1, 2, 3], TWO_RACKS);
    cluster.0.shrink_disk(3, 50_000, 200_000);
    let refusal = (0..50).find_map(|_| cluster.produce(10_000)?.err());
    assert_eq!(refusal, Some(ErrorCode::KafkaStorageError.code()));
}

#[test]
fn a_learner_in_the_leaders_rack_does_not_hold_up_the_other_rack() {
    let racks = ["a", "a", "a", "b", "b"].map(str::to_owned).into();
    let mut cluster = Cluster::of(Shape { racks, ..shape(Balancer::Off) }, 1, &[1, 2, 3], TWO_RACKS);
    cluster.0.kill(3);
    cluster.0.bounce(1);
    cluster.0.advance(5_000);
    [1, 2].into_iter().for_each(|voter| cluster.0.cut(voter, 4));
    assert_eq!((cluster.reassign(Some(&[1, 2, 0, 4])), cluster.write_after(2_000)), (0, None));
    cluster.0.heal();
    assert_eq!((cluster.write_after(5_000), cluster.moving()), (Some(1), None));
}

#[test]
fn a_leader_that_has_not_heard_of_the_demand_keeps_the_other_racks_vote() {
    let mut cluster = cluster(Balancer::Off, 1, &[1, 3], &[]);
    let log_id = cluster.0.log_id(TOPIC, 0).unwrap();
    cluster.0.cut(0, 1);
    cluster.set_on_all_brokers("min.insync.racks", "2");
    cluster.0.kill(3);
    assert_eq!(cluster.write_after(3_000), None);
    assert_eq!(cluster.0.broker(0).unwrap().cluster().assignment(log_id).unwrap().members.voters().count(), 2);
}

#[test]
fn the_demand_is_refused_while_a_leader_could_not_hear_of_it() {
    let mut cluster = cluster(Balancer::Off, 1, &[1, 2, 3], &[]);
    cluster.0.cut(1, 0);
    cluster.0.advance(20_000);
    assert_eq!(cluster.try_on_all_brokers("min.insync.racks", "2"), ErrorCode::InvalidConfig.code());
}
