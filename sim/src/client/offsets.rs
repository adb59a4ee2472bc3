//! A client's requests about offsets: start and end of a log, its newest record, and the end of a leader epoch.
//!
//! From version 4 on, the client names the leader epoch that it knows, like Java's client. It gets the answer of that leader, or
//! an error.

use super::{Client, Doing};
use crate::action::Action;
use crate::check::breach::{Breach, breach};
use crate::check::history::Key;
use crate::check::promises::Note;
use crate::client::Shared;
use crate::dice::Choices;
use crate::wire::{self, OffsetTold, error};
use bytes::Bytes;

/// The place in a log that a client asks for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Place {
    Latest,
    Earliest,
    /// The first record with a timestamp of 0 or more, which is the first one of the log.
    FirstOfTimes,
    Newest,
    EarliestLocal,
    LatestTiered,
    EarliestPendingUpload,
}

impl Place {
    const SPECIAL: [Place; 6] =
        [Place::Earliest, Place::Newest, Place::Newest, Place::EarliestLocal, Place::LatestTiered, Place::EarliestPendingUpload];

    fn timestamp(self) -> i64 {
        match self {
            Place::FirstOfTimes => 0,
            Place::Latest => -1,
            Place::Earliest => -2,
            Place::Newest => -3,
            Place::EarliestLocal => -4,
            Place::LatestTiered => -5,
            Place::EarliestPendingUpload => -6,
        }
    }

    /// The first version of ListOffsets with this place.
    fn version_min(self) -> i16 {
        match self {
            Place::FirstOfTimes | Place::Latest | Place::Earliest => 1,
            Place::Newest => 7,
            Place::EarliestLocal => 8,
            Place::LatestTiered => 9,
            Place::EarliestPendingUpload => 11,
        }
    }
}

impl Client {
    pub(super) fn offsets(&mut self, shared: &Shared, key: Key) -> Action {
        let is_end = self.random.chance(3, 4);
        if self.is_modern && is_end && self.random.chance(3, 4) {
            let count = u64::try_from(Place::SPECIAL.len()).expect("few");
            let chosen = usize::try_from(self.random.below(count + 3)).expect("an index");
            return match Place::SPECIAL.get(chosen) {
                Some(place) => self.ask_offsets(shared, key, *place),
                None => self.ask_epoch_end(shared, key),
            };
        }
        // The search by timestamp runs outside the core and takes longer.
        let start = if self.correlation % 2 == 0 { Place::FirstOfTimes } else { Place::Earliest };
        self.ask_offsets(shared, key, if is_end { Place::Latest } else { start })
    }

    pub(super) fn ask_offsets(&mut self, shared: &Shared, key: Key, place: Place) -> Action {
        let broker = self.broker_of(key);
        let version =
            if place.version_min() == 1 { self.random.version(1, 10) } else { self.random.version(place.version_min(), 11) };
        let correlation = self.correlation();
        let plan = shared.plan(key);
        let known = self.leaders.get(key).map_or(-1, |seen| seen.epoch);
        let epoch = if version >= 4 && place != Place::Latest { known } else { -1 };
        let frame = wire::list_offsets(&plan.name, key.partition, place.timestamp(), epoch, version, correlation);
        let is_end = place == Place::Latest;
        let told = if is_end { shared.history.latest_told(key) } else { shared.history.earliest_told(key) };
        let label = format!("{}-{}", plan.name, key.partition);
        let note = if is_end && !plan.is_mortal {
            Note::Latest { version, label }
        } else if place == Place::Newest && !plan.is_mortal && epoch >= 0 {
            Note::Newest { version, label, epoch }
        } else {
            Note::Other
        };
        self.doing = Doing::Offsets { key, version, place, epoch, told };
        Action::Ask { broker, frame, note, wait_us: 1_500_000 }
    }

    /// Asks for the end of one of the last epochs, like a consumer after a leader change.
    fn ask_epoch_end(&mut self, shared: &Shared, key: Key) -> Action {
        let broker = self.broker_of(key);
        let (version, correlation) = (self.random.version(2, 4), self.correlation());
        let plan = shared.plan(key);
        let epoch = self.leaders.get(key).map_or(0, |seen| seen.epoch.max(0));
        let asked = (epoch - i32::try_from(self.random.below(4)).expect("small")).max(0);
        let frame = wire::epoch_end(&plan.name, key.partition, epoch, asked, version, correlation);
        let label = format!("{}-{}", plan.name, key.partition);
        let note = if plan.is_mortal { Note::Other } else { Note::EpochEnd { version, label, epoch, asked } };
        self.doing = Doing::EpochEnd { key, version };
        Action::Ask { broker, frame, note, wait_us: 1_500_000 }
    }

    pub(super) fn offsets_replied(
        &mut self,
        shared: &mut Shared,
        (key, version, place): (Key, i16, Place),
        (epoch, told): (i32, usize),
        frame: Bytes,
    ) -> Result<(), Breach> {
        let answer = wire::list_offsets_answer(frame, version)?;
        let Some(found @ OffsetTold { error: error::NONE, offset, .. }) = answer else {
            self.is_stale = true;
            self.last_trouble = format!("ListOffsets of {key:?} answered {answer:?}");
            return Ok(());
        };
        match place {
            // A compaction may have removed the first record.
            Place::FirstOfTimes if offset < 0 || shared.plan(key).is_compacted() => Ok(()),
            Place::FirstOfTimes | Place::Earliest | Place::EarliestLocal => self.started(shared, key, told, epoch, offset),
            Place::Latest if offset < 0 => {
                breach("list-offsets", format!("The latest offset is 0 or more, but that of {key:?} is {offset}."))
            }
            // ListOffsets names topics, so an answer may belong to another life of the topic. After the loss of a disk, it may be
            // from before.
            Place::Latest if found.epoch >= 0 && !shared.plan(key).is_mortal && !shared.plan(key).is_frail => {
                self.leaders.epoch_seen(shared, key, found.epoch);
                shared.history.latest(key, found.epoch, offset, told)
            }
            Place::Latest | Place::Newest => Ok(()),
            Place::LatestTiered | Place::EarliestPendingUpload if offset != -1 => {
                breach("list-offsets", format!("There is no tiered storage, but {key:?} answered {found:?} for {place:?}."))
            }
            Place::LatestTiered | Place::EarliestPendingUpload => Ok(()),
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
