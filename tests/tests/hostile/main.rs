//! Sends a great many damaged and malicious requests (*frames*) through the functions of a connection and into a broker. The
//! broker must never panic, must answer each frame or close its connection, and must stay within its memory limits.
//!
//! A seed decides everything. `HOSTILE_FRAMES` is the number of frames (default 20,000; the CI job `hostile` of `.ci/run` sends a
//! million), `HOSTILE_SEED` the seed. A failure prints the number and the bytes of its frame.

#![allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, clippy::cast_possible_wrap, missing_docs)]

#[path = "../codec/layout.rs"]
#[allow(dead_code, reason = "the tests of the codec use the rest")]
mod layout;

mod conversations;
mod frames;
mod hello_target;
mod memory;
mod peer_target;
mod peers;
mod sasl_target;
mod script;
mod target;
mod world;

use frames::{Frames, TOPIC};
use ottla_core::api::{Refusal, served};
use ottla_core::limits::{DECOMPRESSED_BYTES_MAX, DESCRIBED_SETTINGS_MAX, PARTITIONS_PER_REQUEST_MAX};
use ottla_core::protocol::{ApiKey, DECODED_BYTES_MAX};
use ottla_tests::bare;
use std::fmt::Write as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{Duration, Instant};
use world::{Outcome, World};

const FRAMES: u64 = 20_000;
/// Number of frames for each broker.
const LIFE: u64 = 500;
/// The test takes a new broker when frames have created more partitions than this, because it becomes slow.
const GROUPS_MAX: usize = 200;
/// An upper estimate of the memory for a replica, in bytes.
const GROUP_BYTES: usize = 64 * 1024;
/// Maximum memory for one frame: for its decoded form and twice its decompressed batches, because a growing buffer exists twice
/// for a moment; or for the partitions that it creates, or the settings in its answer.
const FRAME_COST_MAX: usize = max(
    DECODED_BYTES_MAX + 2 * DECOMPRESSED_BYTES_MAX,
    max(PARTITIONS_PER_REQUEST_MAX * GROUP_BYTES, DESCRIBED_SETTINGS_MAX * SETTING_BYTES),
);
/// Memory for one setting in an answer, in bytes.
const SETTING_BYTES: usize = 1024;
/// Maximum memory for any other frame: a multiple of its size, and a part for cluster metadata in the answer.
const PLAIN_COST_FACTOR: usize = 64;
const PLAIN_COST: usize = 1024 * 1024;

/// APIs whose frames may need much more memory than their size. ListOffsets is one, because a search by timestamp decompresses
/// batches.
const DEAR: [ApiKey; 6] = [
    ApiKey::Produce,
    ApiKey::ListOffsets,
    ApiKey::CreateTopics,
    ApiKey::CreatePartitions,
    ApiKey::DescribeConfigs,
    ApiKey::Metadata,
];

const fn max(a: usize, b: usize) -> usize {
    if a > b { a } else { b }
}

/// Figures of a run.
#[derive(Clone, Copy, Default, Debug)]
struct Figures {
    frames: u64,
    honest: u64,
    refused: u64,
    closed: u64,
    answered: u64,
    silent: u64,
    waits: u64,
    lives: u64,
    /// The frame with the most memory among those APIs, and among the others: memory and size in bytes.
    dearest: (usize, usize),
    dearest_plain: (usize, usize),
}

impl Figures {
    fn add(mut self, other: Figures) -> Figures {
        self.frames += other.frames;
        self.honest += other.honest;
        self.refused += other.refused;
        self.closed += other.closed;
        self.answered += other.answered;
        self.silent += other.silent;
        self.waits += other.waits;
        self.lives += other.lives;
        self.dearest = self.dearest.max(other.dearest);
        self.dearest_plain = self.dearest_plain.max(other.dearest_plain);
        self
    }
}

fn from_environment(name: &str, otherwise: u64) -> u64 {
    std::env::var(name).map_or(otherwise, |text| text.parse().unwrap_or_else(|_| panic!("{name}={text} is no number")))
}

/// The id of the topic, which is the same for every broker.
fn topic_id() -> u128 {
    use ottla_core::protocol::messages::metadata::MetadataRequest;
    let mut bare = ottla_tests::bare::Bare::new(1, ottla_tests::bare::Cost::default);
    let leader = bare.create_topic(TOPIC, 1);
    let answer = bare.call(leader, &MetadataRequest { topics: None, ..Default::default() }, 12);
    answer.topics[0].topic_id.0
}

/// Sends frames `from..to` to one broker after the other.
fn feed(frames: &Frames, from: u64, to: u64) -> Figures {
    let mut figures = Figures::default();
    let mut number = from;
    while number < to {
        figures.lives += 1;
        let mut world = World::new(TOPIC);
        let logs = world.groups();
        let end = (number + LIFE).min(to);
        while number < end && world.groups() >= logs && world.groups() <= GROUPS_MAX {
            let made = frames.make(number);
            let replicas = world.groups();
            let held = memory::restart();
            let outcome = catch_unwind(AssertUnwindSafe(|| {
                let decoded = target::decode(&made.frame).is_ok();
                let outcome = world.feed(&made.frame);
                assert_eq!(decoded, outcome != Outcome::Refused, "a connection refuses what can't be decoded");
                if number.is_multiple_of(64) {
                    world.check();
                }
                outcome
            }));
            let cost = (memory::most() - held) as usize;
            let Ok(outcome) = outcome else { panic!("frame {number}: {}", hex(&made.frame)) };
            let is_plain = !key_of(&made.frame).is_some_and(|key| DEAR.contains(&key));
            // The first question for a coordinator creates its topic.
            let created = world.groups().saturating_sub(replicas) * GROUP_BYTES;
            let bound = if is_plain { PLAIN_COST + PLAIN_COST_FACTOR * made.frame.len() + created } else { FRAME_COST_MAX };
            assert!(cost <= bound, "frame {number} takes {cost} bytes of memory, and the limit is {bound}: {}", hex(&made.frame));
            figures.count(outcome, made.is_honest, (cost, made.frame.len()), is_plain);
            number += 1;
        }
        let last = number;
        let ended = catch_unwind(AssertUnwindSafe(|| world.end()));
        assert!(ended.is_ok(), "the broker failed after frame {last}");
    }
    figures
}

impl Figures {
    fn count(&mut self, outcome: Outcome, is_honest: bool, cost: (usize, usize), is_plain: bool) {
        self.frames += 1;
        self.honest += u64::from(is_honest);
        let dearest = if is_plain { &mut self.dearest_plain } else { &mut self.dearest };
        *dearest = cost.max(*dearest);
        let counter = match outcome {
            Outcome::Refused => &mut self.refused,
            Outcome::Closed => &mut self.closed,
            Outcome::Answered => &mut self.answered,
            Outcome::Silent => &mut self.silent,
            Outcome::Waits => &mut self.waits,
        };
        *counter += 1;
    }
}

fn key_of(frame: &[u8]) -> Option<ApiKey> {
    ApiKey::from_code(i16::from_be_bytes(*frame.first_chunk()?))
}

fn hex(frame: &[u8]) -> String {
    let mut text = String::new();
    for byte in frame.iter().take(4096) {
        let _ = write!(text, "{byte:02x}");
    }
    text
}

#[test]
fn valid_requests_are_accepted_if_ottla_serves_their_api() {
    let frames = Frames::new(1, 1);
    let all = frames.honest();
    assert!(all.len() > 300, "only {} requests", all.len());
    for (key, version, frame) in all {
        let served = ApiKey::from_code(key).and_then(served);
        let expected = match served {
            None => Some(Refusal::UnknownApi),
            Some(served) if served.answers(version) || served.key == ApiKey::ApiVersions => None,
            Some(_) => Some(Refusal::UnsupportedVersion),
        };
        assert_eq!(target::decode(&frame).err(), expected, "API {key} version {version}");
    }
}

/// Finds handlers that compare each element with all others: they need minutes for the 200,000 elements of the lane. Others need
/// less than a second.
#[test]
fn a_request_takes_time_in_proportion_to_its_length() {
    let elements = from_environment("HOSTILE_ELEMENTS", 5_000);
    const PATIENCE: Duration = Duration::from_secs(20);
    for frame in Frames::new(1, 1).long(elements) {
        let (key, version) = (key_of(&frame).expect("it has a header"), i16::from_be_bytes([frame[2], frame[3]]));
        let mut world = World::new(TOPIC);
        let (held, start) = (memory::restart(), Instant::now());
        let outcome = world.feed(&frame);
        let (cost, took) = ((memory::most() - held) as usize, start.elapsed());
        println!("{key} v{version}: {} bytes, {outcome:?}, {cost} bytes of memory, {} ms", frame.len(), took.as_millis());
        assert!(matches!(outcome, Outcome::Answered | Outcome::Silent | Outcome::Waits), "{key} v{version}: {outcome:?}");
        assert!(cost <= FRAME_COST_MAX, "{key} v{version} takes {cost} bytes of memory, and the limit is {FRAME_COST_MAX}");
        assert!(took <= PATIENCE, "{key} v{version} takes {took:?}");
        world.end();
    }
}

#[test]
fn hostile_frames_are_answered_or_close_their_own_connection() {
    let count = from_environment("HOSTILE_FRAMES", FRAMES);
    let frames = Frames::new(from_environment("HOSTILE_SEED", 1), topic_id());
    let workers = std::thread::available_parallelism().map_or(1, |workers| workers.get() as u64);
    let share = count.div_ceil(workers);
    let figures = std::thread::scope(|scope| {
        let frames = &frames;
        let begin = |worker: u64| scope.spawn(move || feed(frames, worker * share, ((worker + 1) * share).min(count)));
        let running: Vec<_> = (0..workers).map(begin).collect();
        let ended = running.into_iter().map(|worker| worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
        ended.fold(Figures::default(), Figures::add)
    });
    println!(
        "{} hostile frames ({} of them honest), {} brokers: {} connections closed for their bytes, {} requests answered, {} without an \
         answer (acks=0), {} closed by the broker (acks=0), {} that wait",
        figures.frames,
        figures.honest,
        figures.lives,
        figures.refused,
        figures.answered,
        figures.silent,
        figures.closed,
        figures.waits
    );
    println!(
        "memory: at most {} bytes for a plain frame (of {} bytes), {} for one of Produce, CreateTopics and the like (of {} \
         bytes; allowed: {})",
        figures.dearest_plain.0, figures.dearest_plain.1, figures.dearest.0, figures.dearest.1, FRAME_COST_MAX
    );
    assert_eq!(figures.frames, count);
    assert!(figures.answered * 5 > figures.frames, "too few frames reach the broker: {figures:?}");
    assert!(figures.refused > 0 && figures.closed > 0 && figures.silent > 0 && figures.waits > 0, "{figures:?}");
}
