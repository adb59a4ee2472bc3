//! A *shift*: the resetter works off the backlog of one broker's partitions, as the only member of a new group.
//!
//! It fetches few records at a time, and accepts them in the same way after each fetch. `check::share_turns` watches the order.
//! Any error ends the shift, because the resetter then no longer knows which records wait.

use super::{FETCH_VERSION, in_session};
use crate::check::breach::Breach;
use crate::check::history::Key;
use crate::check::share_turns::TurnHistory;
use crate::client::Shared;
use crate::dice::Draw;
use crate::leaders::Leaders;
use crate::wire::shares::{self, Verdict, Verdicts};
use crate::wire::{self, error, groups};
use bytes::Bytes;
use ottla_core::protocol::messages::share_fetch;
use ottla_core::sorted::SortedMap;

const OFFSETS_VERSION: i16 = 5;
const LATEST: i64 = -1;

/// The next request, or the one under way.
#[derive(Clone, Copy, Debug)]
enum Step {
    End,
    FindCoordinator,
    Reset {
        coordinator: usize,
    },
    Fetch,
    /// ShareAcknowledge, with the number of those that follow it.
    Commit {
        further: usize,
    },
}

#[derive(Debug)]
pub(super) struct Shift {
    pub(super) group: String,
    pub(super) broker: usize,
    keys: Vec<Key>,
    until: u64,
    /// The elections of the run before the shift.
    elections: u64,
    /// The ShareAcknowledge requests between two fetches. Without one, the fetches carry the acknowledgements.
    commits: usize,
    /// The limits of each fetch.
    sizes: share_fetch::Request,
    step: Step,
    asked_at: u64,
    epoch: i32,
    held: Verdicts,
    history: TurnHistory,
}

impl Shift {
    /// `None` unless one broker leads several of these partitions.
    pub(super) fn new(
        shared: &Shared,
        leaders: &Leaders,
        keys: &[Key],
        group: String,
        us: u64,
        dice: &mut Draw,
    ) -> Option<Shift> {
        let led = |broker: usize| keys.iter().copied().filter(move |key| leaders.broker(*key) == Some(broker));
        let broker = keys.iter().filter_map(|key| leaders.broker(*key)).max_by_key(|broker| led(*broker).count())?;
        let keys = Some(led(broker).collect::<Vec<_>>()).filter(|keys| keys.len() > 1)?;
        let (max_records, max_bytes) = *dice.pick(&[(1, i32::MAX), (1, i32::MAX), (3, i32::MAX), (500, 1)]);
        let sizes = share_fetch::Request { max_wait_ms: 50, max_records, max_bytes, share_acquire_mode: 1, ..Default::default() };
        Some(Shift {
            group,
            broker,
            until: shared.now + us,
            elections: shared.elections,
            commits: if dice.chance(1, 2) { keys.len() - 1 } else { dice.index(3) },
            keys,
            sizes,
            step: Step::End,
            asked_at: 0,
            epoch: 0,
            held: Verdicts::new(),
            history: TurnHistory::default(),
        })
    }

    /// Whether the shift may have a session with locks.
    pub(super) fn has_session(&self) -> bool {
        self.epoch > 0
    }

    /// The next request, and its broker.
    pub(super) fn request(&mut self, shared: &Shared) -> (usize, Bytes) {
        let topic = &shared.plan(self.keys[0]).name;
        self.asked_at = shared.now;
        let frame = match self.step {
            Step::End => wire::list_offsets(topic, self.keys[self.history.len()].partition, LATEST, -1, OFFSETS_VERSION, 1),
            Step::FindCoordinator => groups::find_coordinator(&self.group, 0, 4, 1),
            Step::Reset { coordinator } => {
                return (coordinator, shares::reset_offsets(&self.group, topic, self.keys.iter().map(|key| (key.partition, 0))));
            }
            Step::Fetch => wire::frame(&self.next_in_session(shared), FETCH_VERSION, 1),
            Step::Commit { .. } => wire::frame(&shares::acknowledge(self.next_in_session(shared)), FETCH_VERSION, 1),
        };
        (self.broker, frame)
    }

    fn next_in_session(&mut self, shared: &Shared) -> share_fetch::Request {
        let mut verdicts = core::mem::take(&mut self.held);
        self.keys.iter().for_each(|key| _ = verdicts.entry(key.partition).or_default());
        let topics = vec![shares::topic(shared.lives.get(self.keys[0].life).id, &verdicts)];
        let share_fetch::Request { group_id, member_id, share_session_epoch, .. } = in_session(&self.group, self.epoch);
        self.epoch += 1;
        share_fetch::Request { group_id, member_id, share_session_epoch, topics, ..self.sizes.clone() }
    }

    /// Takes the answer. Returns whether the shift goes on.
    pub(super) fn replied(&mut self, shared: &Shared, frame: Bytes) -> Result<bool, Breach> {
        // After an unclean election, a partition may lack the records of its backlog.
        let has_election = |key: &Key| shared.last_elections.of(&shared.plan(*key).name, key.partition) > self.elections;
        if self.has_session() && self.keys.iter().any(has_election) {
            return Ok(false);
        }
        let after = |commits: usize| commits.checked_sub(1).map_or(Step::Fetch, |further| Step::Commit { further });
        let next = match self.step {
            Step::End => {
                wire::list_offsets_answer(frame, OFFSETS_VERSION)?.filter(|told| told.error == error::NONE).map(|told| {
                    self.history.add(self.keys[self.history.len()].partition, told.offset);
                    if self.history.len() < self.keys.len() { Step::End } else { Step::FindCoordinator }
                })
            }
            Step::FindCoordinator => {
                let node = groups::coordinator(frame, 4)?.ok().and_then(|node| node.try_into().ok());
                node.map(|coordinator| Step::Reset { coordinator })
            }
            Step::Reset { .. } => shares::is_reset(frame)?.then_some(Step::Fetch),
            Step::Fetch => self.fetched(shared, shares::fetched(frame, FETCH_VERSION)?)?.then(|| after(self.commits)),
            Step::Commit { further } => is_good(&shares::acknowledged(frame, FETCH_VERSION)?).then(|| after(further)),
        };
        self.step = next.unwrap_or(self.step);
        Ok(next.is_some() && shared.now < self.until)
    }

    /// Returns whether the fetch got records, and no error.
    fn fetched(&mut self, shared: &Shared, answer: shares::Answer) -> Result<bool, Breach> {
        if !is_good(&answer) {
            return Ok(false);
        }
        let mut delivered = SortedMap::new();
        for partition in answer.1 {
            for offset in partition.acquired_records.iter().flat_map(|range| range.first_offset..=range.last_offset) {
                self.held.entry(partition.partition_index).or_default().push((offset, Verdict::Accept));
                delivered.insert(partition.partition_index, offset);
            }
        }
        self.history.fetched(&self.group, shared.now - self.asked_at, &delivered)?;
        Ok(!delivered.is_empty())
    }
}

fn is_good((code, partitions): &shares::Answer) -> bool {
    *code == error::NONE && partitions.iter().all(|one| [one.error_code, one.acknowledge_error_code] == [error::NONE; 2])
}
