//! Tests what a broker does about remote objects that are missing or damaged.

use super::{World, first_offset, set};
use crate::api::damage::{DamageOrder, DamageReport, DamagedPlace};
use crate::ids::Offset;
use crate::limits::REMOTE_CHECK_READS_MAX;
use crate::raft::{Proposal, ScrubRules};
use crate::record::{BatchBuilder, BatchHeader, EndMarker};
use crate::remote::StoreAction;
use bytes::Bytes;

impl World {
    fn order(&mut self, order: &DamageOrder) -> Vec<DamagedPlace> {
        DamageReport::decode(&self.ask(&order.request(), 4).results[0].configs).unwrap().places
    }

    /// The first and the end offset of each place.
    fn listed(&mut self) -> Vec<(i64, i64)> {
        self.order(&DamageOrder::List(None)).iter().map(|place| (place.offsets.start, place.offsets.end)).collect()
    }

    fn give_up_all(&mut self) {
        for place in self.order(&DamageOrder::List(None)) {
            self.order(&DamageOrder::GiveUp(place));
        }
        self.run(500);
    }

    /// Takes an object out of the store. Each segment has two objects and then its index.
    fn take(&mut self, number: usize) -> (String, Bytes) {
        let name = self.objects.keys().nth(number).unwrap().clone();
        self.objects.remove_entry(&name).unwrap()
    }

    fn flip(&mut self, number: usize) {
        let (name, whole) = self.take(number);
        let mut damaged = whole.to_vec();
        damaged[100] ^= 1;
        self.objects.insert(name, damaged.into());
    }

    /// The offsets of the records that a consumer gets from the start.
    fn consumed(&mut self) -> Vec<i64> {
        let (mut next, mut offsets) = (0, Vec::new());
        while let Ok(header) = BatchHeader::parse(&self.fetch(next).records.unwrap_or_default().into_bytes()) {
            offsets.extend((header.record_count > 0).then_some(header.base_offset.0));
            next = header.offset_end().0;
        }
        offsets
    }

    /// Three segments are in the store and on the disk.
    fn with_local_copies() -> World {
        let mut world = World::new(1);
        assert_eq!(set(&mut world.rig, "local.retention.bytes=-2"), None);
        (0..13).for_each(|time| world.put(0, time, BatchBuilder::new()));
        world.run(500);
        assert_eq!(world.segments(), 3);
        world
    }
}

#[test]
fn an_object_that_a_consumer_has_missed_is_listed_until_it_is_back() {
    let mut world = World::filled();
    let (name, whole) = world.take(3);
    assert_eq!(first_offset(&world.fetch(4)), None);
    assert_eq!(world.listed(), [(4, 6)]);
    // The alert needs a counter that goes on.
    let reads = world.rig.broker.remote_metrics(world.rig.now).damaged_reads;
    world.run(500);
    assert!(world.rig.broker.remote_metrics(world.rig.now).damaged_reads > reads);
    world.objects.insert(name, whole);
    world.run(500);
    assert_eq!(world.listed(), []);
}

#[test]
fn consumers_skip_only_the_objects_that_are_given_up_also_after_a_restart() {
    let mut world = World::filled();
    world.take(8);
    world.flip(1);
    [2, 8].into_iter().for_each(|offset| assert_eq!(first_offset(&world.fetch(offset)), None));
    assert_eq!(world.listed(), [(2, 4), (8, 12)]);
    world.give_up_all();
    // New uploads do not look for the lost index.
    (0..4).for_each(|_| world.put(0, 0, BatchBuilder::new()));
    world.run(500);
    for _ in 0..2 {
        assert_eq!(world.consumed(), [0, 1, 4, 5, 6, 7, 12, 13, 14, 15, 16]);
        assert_eq!((world.listed(), world.offsets([-2, -3, -4, 12])), (vec![], [0, 7, 16, 4]));
        world.serve();
        world.rig = world.rig.restart();
    }
}

#[test]
fn an_object_that_is_back_is_not_given_up() {
    let mut world = World::filled();
    let (name, whole) = world.take(0);
    world.fetch(0);
    let place = world.order(&DamageOrder::List(None)).remove(0);
    world.rig.send(&DamageOrder::GiveUp(place).request(), 4);
    world.objects.insert(name, whole);
    world.run(1_500);
    assert_eq!(world.consumed(), Vec::from_iter(0..13));
}

#[test]
fn the_scrubber_finds_missing_and_damaged_objects_without_a_consumer() {
    let mut world = World::filled();
    world.flip(4);
    world.take(0);
    world.rig.broker.tiering.flaws = Default::default();
    world.rig.broker.set_scrub_rules(ScrubRules { first_ms: 0, pause_ms: 100, ..ScrubRules::default() });
    world.run(10_000);
    assert_eq!(world.listed(), [(0, 2), (6, 8)]);
}

#[test]
fn a_local_segment_whose_object_is_missing_or_damaged_is_uploaded_again() {
    for harm in
        [|world: &mut World| drop(world.take(3)), |world: &mut World| world.flip(0), |world: &mut World| drop(world.take(5))]
    {
        let mut world = World::with_local_copies();
        harm(&mut world);
        assert_eq!(set(&mut world.rig, "local.retention.bytes=1"), None);
        world.run(3_000);
        assert_eq!((world.offsets([-4]), world.consumed(), world.objects.len()), ([12], Vec::from_iter(0..13), 9));
    }
}

#[test]
fn an_only_replica_keeps_its_segments_while_its_store_is_empty() {
    let mut world = World::with_local_copies();
    world.objects.clear();
    assert_eq!(set(&mut world.rig, "local.retention.bytes=1"), None);
    world.run(3_000);
    assert_eq!((world.offsets([-4]), world.objects.len(), world.listed()), ([0], 0, vec![(0, 4)]));
    assert!(world.rig.broker.remote_metrics(world.rig.now).is_failing);
    world.give_up_all();
    world.run(1_000);
    assert_eq!((world.offsets([-4]), world.consumed()), ([12], Vec::from_iter(0..13)));
}

#[test]
fn the_checks_of_a_silent_store_are_bounded_and_go_on_when_it_answers() {
    let mut world = World::new(12);
    assert_eq!(set(&mut world.rig, "local.retention.bytes=-2"), None);
    (0..60).for_each(|number| world.put(number % 12, 0, BatchBuilder::new()));
    world.run(1_000);
    assert_eq!(set(&mut world.rig, "local.retention.bytes=1"), None);
    (0..20).for_each(|_| world.rig.advance(50));
    assert_eq!(world.rig.store.iter().filter(|it| matches!(it.action, StoreAction::Get(_))).count(), REMOTE_CHECK_READS_MAX);
    world.run(1_000);
    assert!((0..12).all(|partition| world.rig.segments_of("t", partition).len() == 1));
}

#[test]
fn aborted_records_are_not_served_without_their_marker() {
    let mut world = World::new(1);
    world.put(0, 0, BatchBuilder::new());
    (0..4).for_each(|sequence| world.put(0, 0, BatchBuilder::new().in_transaction(7, 0, sequence)));
    world.rig.end_transaction("t", 0, EndMarker { producer_id: 7, producer_epoch: 0, coordinator_epoch: 0, is_commit: false });
    (0..4).for_each(|_| world.put(0, 0, BatchBuilder::new()));
    world.run(1_000);
    world.take(3);
    world.fetch(4);
    assert_eq!(world.listed(), [(4, 7)]);
    world.give_up_all();
    assert_eq!(world.consumed(), [0, 7, 8, 9]);
}

#[test]
fn records_that_are_still_local_are_never_given_up() {
    let mut world = World::with_local_copies();
    let log_id = world.rig.broker.local.partitions.iter().next().unwrap().log_id;
    // Earlier releases could move the local start into a remote segment.
    world.rig.broker.local.replicas.propose(log_id, vec![Proposal::LogStart(Offset(2))]).unwrap();
    world.take(1);
    assert_eq!(set(&mut world.rig, "local.retention.bytes=1"), None);
    world.run(1_000);
    let places = world.order(&DamageOrder::List(None));
    assert!(places.len() == 1 && !places[0].is_lost, "{places:?}");
    world.give_up_all();
    assert_eq!((world.offsets([-4]), world.consumed()), ([2], Vec::from_iter(0..13)));
}

#[test]
fn the_objects_of_forgotten_segments_stay_until_their_next_upload() {
    let mut world = World::with_local_copies();
    world.take(3);
    assert_eq!(set(&mut world.rig, "local.retention.bytes=1"), None);
    let before = world.objects.clone();
    world.refuses_writes = true;
    world.run(3_000);
    assert_eq!((world.offsets([-5]), &world.objects), ([3], &before));
}

#[test]
fn a_broker_renews_its_sign_of_life_while_it_has_remote_segments() {
    let mut world = World::filled();
    world.run(3_000);
    assert!(world.signs >= 3);
    world.delete(13);
    world.run(2_000);
    assert_eq!(world.signs, 0);
}
