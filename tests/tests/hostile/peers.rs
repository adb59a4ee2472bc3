//! Tests that brokers drop the messages of a faulty broker: real messages with impossible numbers in their fields. No Raft term,
//! leader or log may change, and the cluster must still accept records.

use bytes::Bytes;
use ottla_core::ids::{BrokerId, Index, LogId, Term};
use ottla_core::invariants::check_invariants;
use ottla_core::raft::{LogView, Role};
use ottla_core::random::Random;
use ottla_core::record::BatchBuilder;
use ottla_tests::bare::{Bare, Cost, Tap, VERSION, produce_request};

const TOPIC: &str = "orders";
const BROKERS: [BrokerId; 3] = [BrokerId(1), BrokerId(2), BrokerId(3)];
/// Frames between two checks of the cluster.
const LOOK_EVERY: u64 = 200;
const IMPOSSIBLE: [u64; 6] = [(1 << 31) + 1, 1 << 40, (1 << 62) - 1, 1 << 62, 1 << 63, u64::MAX];

/// For every broker and log: term, role and last index. For the controller's log only the term counts, because brokers keep
/// adding entries about themselves.
type State = Vec<Vec<(LogId, Term, Role, Index)>>;

fn state(bare: &Bare) -> State {
    let of = |broker: &BrokerId| {
        let views = bare.broker(*broker).inspect().logs;
        let end = |view: &LogView| if view.log_id == LogId::CONTROLLER { Index(0) } else { view.last_index };
        views.into_iter().map(|view| (view.log_id, view.term, view.role, end(&view))).collect()
    };
    BROKERS.iter().map(of).collect()
}

fn produce(bare: &mut Bare, leader: BrokerId) {
    let mut builder = BatchBuilder::new();
    builder.push(1_700_000_000_000, None, Some(b"value"));
    let answer = bare.call(leader, &produce_request(TOPIC, builder.build().freeze()), VERSION);
    assert_eq!(answer.responses[0].partition_responses[0].error_code, 0);
}

/// Records the frames between serving brokers: sender, receiver, bytes.
fn record(bare: &mut Bare, leader: BrokerId) -> Vec<(BrokerId, BrokerId, Vec<u8>)> {
    bare.tap = true;
    for _ in 0..5 {
        produce(bare, leader);
    }
    bare.pass(5_000);
    bare.tap = false;
    let frames = bare.taps.drain(..).filter_map(|(from, tap)| match tap {
        Tap::Peer(to, slices) => Some((from, to, slices.concat())),
        Tap::Append(..) | Tap::Reply(_) => None,
    });
    frames.collect()
}

#[test]
fn frames_with_impossible_numbers_change_nothing() {
    let count = super::from_environment("HOSTILE_FRAMES", super::FRAMES) / 2;
    let mut random = Random::stream(super::from_environment("HOSTILE_SEED", 1), 77);
    let mut bare = Bare::new(BROKERS.len(), Cost::default);
    let leader = bare.create_topic(TOPIC, 3);
    let frames = record(&mut bare, leader);
    assert!(frames.len() > 50, "only {} frames", frames.len());
    let mut before = state(&bare);
    for number in 1..=count {
        let pick = |count: usize, random: &mut Random| usize::try_from(random.below(count as u64)).expect("small");
        let (from, to, mut frame) = frames[pick(frames.len(), &mut random)].clone();
        for _ in 0..random.between(1, 2) {
            let fields = frame.len() / 8;
            let at = 8 * pick(fields, &mut random);
            let impossible = IMPOSSIBLE[pick(IMPOSSIBLE.len(), &mut random)];
            frame[at..at + 8].copy_from_slice(&impossible.to_le_bytes());
        }
        bare.hear(from, to, Bytes::from(frame));
        if number.is_multiple_of(LOOK_EVERY) {
            bare.pass(1_000);
            assert_eq!(state(&bare), before, "after {number} frames");
            produce(&mut bare, leader);
            bare.pass(1_000);
            BROKERS.iter().for_each(|broker| check_invariants(bare.broker(*broker)));
            before = state(&bare);
        }
    }
}
