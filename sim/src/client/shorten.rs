//! A simulated client deletes old records (DeleteRecords). It also resets its position to the log start when the position is out
//! of range.

use super::{Client, Doing};
use crate::action::Action;
use crate::check::breach::{Breach, breach};
use crate::check::history::Key;
use crate::check::promises::Note;
use crate::client::Shared;
use crate::wire::{self, error};
use bytes::Bytes;
use ottla_plan::Which;

impl Client {
    /// Deletes a share of the records that clients know.
    pub(super) fn shorten(&mut self, shared: &mut Shared, key: Key, percent: u64) -> Action {
        let end = u64::try_from(shared.history.known_end(key)).expect("not negative");
        let offset = i64::try_from((end * percent).div_ceil(100)).expect("small");
        shared.history.deleting(key, offset);
        let (broker, version, correlation) = (self.broker_of(key), self.agenda.dice.version(0, 2), self.correlation());
        let frame = wire::delete_records(&shared.plan(key).name, key.partition, offset, version, correlation);
        self.doing = Doing::DeleteRecords { key, offset, version };
        Action::Ask { broker, frame, note: Note::Other, wait_us: 1_500_000 }
    }

    pub(super) fn records_deleted(
        &mut self,
        shared: &mut Shared,
        key: Key,
        offset: i64,
        answer: Option<(i16, i64)>,
    ) -> Result<(), Breach> {
        match answer {
            Some((error::NONE, start)) if start < offset => breach(
                "delete-records",
                format!("A broker answers DeleteRecords after the deletion, but {key:?} starts at {start} instead of {offset}."),
            ),
            Some((error::NONE, _)) => {
                shared.counters.records_deleted += 1;
                Ok(())
            }
            other => {
                self.is_stale = true;
                self.last_trouble = format!("DeleteRecords of {key:?} answered {other:?}");
                Ok(())
            }
        }
    }

    /// The position of the client is not in the log. If the log may have lost old records, the client asks for its start.
    pub(super) fn out_of_range(&mut self, shared: &mut Shared, key: Key) {
        if shared.plan(key).may_begin_later() {
            shared.counters.out_of_range += 1;
            self.to_restart.push(key);
        }
    }

    /// The request of a consumer that restarts from the log start.
    pub(super) fn restart(&mut self, shared: &Shared) -> Option<Action> {
        let key = self.to_restart.pop().filter(|key| self.leaders.get(*key).is_some())?;
        Some(self.ask_offsets(shared, key, Which::Earliest))
    }

    /// Takes the answer with the log start.
    pub(super) fn started(&mut self, shared: &mut Shared, key: Key, told: usize, epoch: i32, offset: i64) -> Result<(), Breach> {
        shared.log_starts(key, told, epoch, offset)?;
        let positions = if self.to_read.contains_key(&key) { &mut self.to_read } else { &mut self.positions };
        if let Some(position) = positions.get_mut(&key) {
            // A lost log starts again at 0.
            *position = if shared.plan(key).is_frail { offset } else { offset.max(*position) };
        } else if offset > 0 {
            positions.insert(key, offset);
        }
        Ok(())
    }

    /// Takes the answer to DeleteRecords.
    pub(super) fn deletion_replied(
        &mut self,
        shared: &mut Shared,
        key: Key,
        offset: i64,
        version: i16,
        frame: Bytes,
    ) -> Result<(), Breach> {
        let answer = wire::delete_records_answer(frame, version)?;
        self.records_deleted(shared, key, offset, answer)
    }
}
