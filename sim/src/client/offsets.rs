//! A client's requests about offsets: start and end of a log, its newest record, and the end of a leader epoch.
//!
//! Like Java's client, the simulated client sends the leader epoch that it knows, so a leader of another epoch answers with an
//! error. In ListOffsets it does so from version 4 on, except when it asks for the latest offset.

use super::{Client, Doing};
use crate::action::Action;
use crate::check::breach::{Breach, breach};
use crate::check::history::Key;
use crate::check::promises::Note;
use crate::client::Shared;
use crate::wire::{self, OffsetTold, error};
use bytes::Bytes;
use ottla_plan::Which;

/// The timestamp that asks for an offset, and the first version of ListOffsets that knows it.
fn timestamp_of(which: Which) -> (i64, i16) {
    match which {
        Which::FirstOfTimes => (0, 1),
        Which::Latest => (-1, 1),
        Which::Earliest => (-2, 1),
        Which::Newest => (-3, 7),
        Which::EarliestLocal => (-4, 8),
        Which::LatestTiered => (-5, 9),
        Which::EarliestPendingUpload => (-6, 11),
    }
}

/// A write that a broker has acknowledged.
#[derive(Clone, Copy, Debug)]
pub(super) struct OwnWrite {
    broker: usize,
    /// The broker led in this epoch before the write.
    epoch: i32,
    /// The offset after the last record.
    end: i64,
}

impl Client {
    /// The leader that the client knows has acknowledged records before `end`.
    pub(super) fn note_write(&mut self, key: Key, end: i64) {
        if let Some((broker, seen)) = self.leaders.broker(key).zip(self.leaders.get(key)) {
            self.written.insert(key, OwnWrite { broker, epoch: seen.epoch, end });
        }
    }

    /// The latest offset includes the client's own writes. With acks=1, that holds only while the leadership lasts.
    fn check_own_write(&self, key: Key, epoch: i32, offset: i64) -> Result<(), Breach> {
        match self.written.get(&key) {
            Some(own) if self.leaders.broker(key) == Some(own.broker) && epoch == own.epoch && offset < own.end => breach(
                "own-write",
                format!(
                    "The latest offset includes a client's acknowledged writes, but the leader of {key:?} in epoch {epoch} \
                     acknowledged the records before {} and then answered {offset}.",
                    own.end
                ),
            ),
            Some(_) | None => Ok(()),
        }
    }

    pub(super) fn ask_offsets(&mut self, shared: &Shared, key: Key, which: Which) -> Action {
        let broker = self.broker_of(key);
        let (timestamp, version_min) = timestamp_of(which);
        let version = self.agenda.dice.version(version_min, if version_min == 1 { 10 } else { 11 });
        let correlation = self.correlation();
        let plan = shared.plan(key);
        let known = self.leaders.get(key).map_or(-1, |seen| seen.epoch);
        let epoch = if version >= 4 && which != Which::Latest { known } else { -1 };
        let frame = wire::list_offsets(&plan.name, key.partition, timestamp, epoch, version, correlation);
        let is_end = which == Which::Latest;
        let told = if is_end { shared.history.latest_told(key) } else { shared.history.earliest_told(key) };
        let label = format!("{}-{}", plan.name, key.partition);
        let note = if is_end && !plan.is_mortal {
            Note::Latest { version, label }
        } else if which == Which::Newest && !plan.is_mortal && epoch >= 0 {
            Note::Newest { version, label, epoch }
        } else {
            Note::Other
        };
        self.doing = Doing::Offsets { key, version, which, epoch, told };
        Action::Ask { broker, frame, note, wait_us: 1_500_000 }
    }

    /// Asks for the end of one of the last epochs, like a consumer after a leader change.
    pub(super) fn ask_epoch_end(&mut self, shared: &Shared, key: Key, back: u64) -> Action {
        let broker = self.broker_of(key);
        let (version, correlation) = (self.agenda.dice.version(2, 4), self.correlation());
        let plan = shared.plan(key);
        let epoch = self.leaders.get(key).map_or(0, |seen| seen.epoch.max(0));
        let asked = (epoch - i32::try_from(back).expect("small")).max(0);
        let frame = wire::epoch_end(&plan.name, key.partition, epoch, asked, version, correlation);
        let label = format!("{}-{}", plan.name, key.partition);
        let note = if plan.is_mortal { Note::Other } else { Note::EpochEnd { version, label, epoch, asked } };
        self.doing = Doing::EpochEnd { key, version };
        Action::Ask { broker, frame, note, wait_us: 1_500_000 }
    }

    pub(super) fn offsets_replied(
        &mut self,
        shared: &mut Shared,
        (key, version, which): (Key, i16, Which),
        (epoch, told): (i32, usize),
        frame: Bytes,
    ) -> Result<(), Breach> {
        let answer = wire::list_offsets_answer(frame, version)?;
        let Some(found @ OffsetTold { error: error::NONE, offset, .. }) = answer else {
            self.is_stale = true;
            self.last_trouble = format!("ListOffsets of {key:?} answered {answer:?}");
            return Ok(());
        };
        match which {
            // These offsets say nothing about the records that consumers can read.
            Which::EarliestLocal | Which::LatestTiered | Which::EarliestPendingUpload if shared.plan(key).is_tiered() => Ok(()),
            // A compaction may have removed the first record.
            Which::FirstOfTimes if offset < 0 || shared.plan(key).is_compacted() => Ok(()),
            Which::FirstOfTimes | Which::Earliest | Which::EarliestLocal => self.started(shared, key, told, epoch, offset),
            Which::Latest if offset < 0 => {
                breach("list-offsets", format!("The latest offset is 0 or more, but that of {key:?} is {offset}."))
            }
            // ListOffsets names topics, so an answer may belong to another life of the topic. After the loss of a disk, it may be
            // from before.
            Which::Latest if found.epoch >= 0 && !shared.plan(key).is_mortal && !shared.plan(key).is_frail => {
                self.check_own_write(key, found.epoch, offset)?;
                self.leaders.epoch_seen(shared, key, found.epoch);
                shared.history.latest(key, found.epoch, offset, told)
            }
            Which::Latest | Which::Newest => Ok(()),
            Which::LatestTiered | Which::EarliestPendingUpload if offset != -1 => {
                breach("list-offsets", format!("The topic has no tiered storage, but {key:?} answered {found:?} for {which:?}."))
            }
            Which::LatestTiered | Which::EarliestPendingUpload => Ok(()),
        }
    }

    pub(super) fn epoch_end_replied(&mut self, key: Key, version: i16, frame: Bytes) -> Result<(), Breach> {
        match wire::epoch_end_answer(frame, version)? {
            Some((error::NONE, ..)) => {}
            other => {
                self.is_stale = true;
                self.last_trouble = format!("OffsetForLeaderEpoch of {key:?} answered {other:?}");
            }
        }
        Ok(())
    }
}
