//! Implements a minimal coordinator that only keeps counts. Tests and the simulator use it to check the code that runs
//! coordinators.
//!
//! This test coordinator, the *tally*, adds one to a named counter and responds with the new value. If the code that runs
//! coordinators loses an acknowledged write, or applies one twice, the test's clients see a wrong value.

use super::{Caller, Context, Coordinator, CoordinatorRecord, Decision};
use crate::protocol::ErrorCode;
use crate::sorted::SortedMap;
use crate::time::Instant;
use bytes::Bytes;

/// The topic whose partitions hold the counts.
pub const TOPIC: &str = "__tally";

/// Counts by name.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Tally {
    counts: SortedMap<Vec<u8>, u64>,
}

/// A request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Ask {
    /// Add one, and answer the new count.
    Add(Vec<u8>),
    /// Answer the count.
    Read(Vec<u8>),
    /// Answer the count as soon as it is at least this.
    Await(Vec<u8>, u64),
}

/// Requests that wait for a count: by name and count.
pub type Waiting = SortedMap<(Vec<u8>, u64), Vec<Caller>>;

impl Coordinator for Tally {
    type Ask = Ask;
    type Answer = u64;
    type Live = Waiting;

    fn begin(&self, _waiting: &mut Waiting, _context: &Context<'_>) {}

    fn decide(&self, waiting: &mut Waiting, _context: &Context<'_>, caller: Caller, ask: Ask) -> Decision<u64> {
        let count = |name: &Vec<u8>| self.counts.get(name).copied().unwrap_or(0);
        match ask {
            Ask::Add(name) => {
                let next = count(&name) + 1;
                let mut answers = vec![(caller, Ok(next))];
                let due: Vec<_> = waiting.range((name.clone(), 0)..=(name.clone(), next)).map(|(key, _)| key.clone()).collect();
                for key in due {
                    answers.extend(waiting.remove(&key).into_iter().flatten().map(|waits| (waits, Ok(next))));
                }
                let records = vec![CoordinatorRecord { key: name, value: Some(next.to_le_bytes().to_vec()) }];
                Decision { records, answers, ..Decision::default() }
            }
            Ask::Await(name, least) if count(&name) < least => {
                waiting.entry((name, least)).or_default().push(caller);
                Decision::default()
            }
            Ask::Read(name) | Ask::Await(name, _) => {
                Decision { answers: vec![(caller, Ok(count(&name)))], ..Decision::default() }
            }
        }
    }

    fn next_deadline(_waiting: &Waiting) -> Option<Instant> {
        None
    }

    fn expire(&self, _waiting: &mut Waiting, _context: &Context<'_>) -> Decision<u64> {
        Decision::default()
    }

    fn forget(waiting: &mut Waiting, caller: Caller) {
        waiting.retain(|_, callers| {
            callers.retain(|waits| *waits != caller);
            !callers.is_empty()
        });
    }

    /// # Panics
    /// When the record does not follow the one before it: the log has an addition twice, or lacks one, or has one of a state that
    /// was lost.
    fn replay(&mut self, record: &CoordinatorRecord) {
        let value = record.value.as_deref().and_then(|value| value.try_into().ok()).map_or(0, u64::from_le_bytes);
        let before = self.counts.insert(record.key.clone(), value);
        assert!(before.is_none_or(|before| value == before + 1), "the tally's count {value} follows {before:?} in its log");
    }
}

/// The bytes of an answer: error code i16, count u64, little-endian.
#[must_use]
pub fn encode_answer(answer: Result<u64, ErrorCode>) -> Bytes {
    let code = answer.map_or_else(ErrorCode::code, |_| 0);
    Bytes::from([&code.to_le_bytes()[..], &answer.unwrap_or(0).to_le_bytes()].concat())
}

/// Error code and count of an answer.
#[must_use]
pub fn decode_answer(bytes: &[u8]) -> Option<(i16, u64)> {
    let (code, count) = bytes.split_first_chunk::<2>()?;
    Some((i16::from_le_bytes(*code), u64::from_le_bytes(count.try_into().ok()?)))
}
