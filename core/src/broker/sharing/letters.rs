//! Writes dead letters (KIP-1191), in three steps: the coordinator stores that a record is dead, the dead-letter topic commits
//! the letter, and the leader archives the record. After a crash in between, the next leader writes the letter again.
//!
//! While the topic takes no letters, or their user lacks a right, the records stay unfinished. The broker warns once for each cause.

use super::Key;
use super::calls::Purpose;
use super::message::Question;
use super::reads::Reader;
use crate::broker::Broker;
use crate::broker::markers::error_of;
use crate::config::TopicSettings;
use crate::config::share::{DEAD_LETTER_COPY, DEAD_LETTER_TOPIC};
use crate::controller::{ConfigResource, TopicState, dead_letter_topic};
use crate::ids::LogId;
use crate::limits::REQUEST_BYTES_MAX;
use crate::mutant::Mutant;
use crate::output::Outputs;
use crate::partition::{Acks, AppendEnd, Asker};
use crate::protocol::ErrorCode;
use crate::record::{CheckLimits, TopicRules, check};
use crate::share::dead_letters::{DeadLetters, ORIGIN_BYTES, Obstacle};
use crate::share::read_ahead::ReadAhead;
use crate::share::share_partition::Letters;
use crate::time::{Instant, Now};
use bytes::Bytes;

/// Milliseconds between two attempts.
const PAUSE_MS: u64 = 1_000;
/// Milliseconds until the broker reads the record of a letter that is too large again. Compaction or an operator may have removed it.
const MISFIT_MS: u64 = 60_000;

/// Where a group's letters go at present.
pub(super) struct Route<'a> {
    target: &'a TopicState,
    copies_records: bool,
    /// The largest batch that the target takes.
    bytes_max: usize,
}

impl Broker {
    /// Begins with the next dead records, if there are any.
    pub(super) fn write_letters(&mut self, now: Now, key: &Key, out: &mut Outputs) {
        let Some(share) = self.local.share(key).filter(|share| share.letters == Letters::Idle) else { return };
        let offsets: Vec<i64> = share.dead().map(|(offset, ..)| offset).collect();
        let Some(first) = offsets.first() else { return };
        let Some((replica, raft)) = self.local.view(now).replica(key.log_id) else { return };
        let from = replica.log_start(raft).0.max(*first);
        let misfit = share.misfit.filter(|(.., until)| now.monotonic < *until).map(|(offset, bytes_max, _)| (offset, bytes_max));
        match self.letter_route(now, key) {
            Ok(Some(route)) if route.copies_records && misfit == Some((from, route.bytes_max)) => {
                return self.rest_letters(key, now.monotonic.plus_ms(PAUSE_MS));
            }
            Ok(Some(_)) => {}
            Ok(None) => return self.letters_ended(now, key, share.life, Ok(offsets)),
            Err(why) => return self.pause_letters(now, key, why),
        }
        let range = from..raft.high_watermark().0.max(from.saturating_add(1));
        if let Some(read) = self.read_for_share(now, key, range, Reader::Letters, out) {
            self.send_letters(now, key, read);
        }
    }

    /// Checks the group's dead-letter topic, if it has one, and the rights of its user. An error says why the letters must wait.
    pub(super) fn letter_route(&self, now: Now, key: &Key) -> Result<Option<Route<'_>>, String> {
        let (view, own) = (self.local.view(now), self.cluster().configs(&ConfigResource::Group(key.group.to_string())));
        let Some(name) = own.get(DEAD_LETTER_TOPIC).filter(|name| !name.is_empty()) else { return Ok(None) };
        let (source, _) = self.named_partition(key.log_id).ok_or("The topic of the records no longer exists.")?;
        let copies_records = own.get(DEAD_LETTER_COPY).is_some_and(|copy| copy == "true");
        view.check_letter_rights(own, name, copies_records.then_some(source))?;
        let target = dead_letter_topic(self.cluster(), name, view.layers())?;
        let settings = TopicSettings::resolve(view.layers(), &target.configs);
        let bytes_max = settings.max_message_bytes.min(settings.segment_bytes).unsigned_abs() as usize;
        Ok(Some(Route { target, copies_records, bytes_max }))
    }

    /// The dead records are read: sends one batch of letters.
    pub(super) fn send_letters(&mut self, now: Now, key: &Key, read: Result<ReadAhead, ErrorCode>) {
        let read = match read {
            Ok(read) => read,
            Err(error) => return self.pause_letters(now, key, format!("The leader can't read the records: {}.", error.name())),
        };
        let Route { target, copies_records, bytes_max } = match self.letter_route(now, key) {
            Ok(Some(route)) => route,
            Ok(None) => return self.rest_letters(key, now.monotonic),
            Err(why) => return self.pause_letters(now, key, why),
        };
        let Some((share, (topic, partition))) = self.local.share(key).zip(self.named_partition(key.log_id)) else { return };
        let Some((replica, raft)) = self.local.view(now).replica(key.log_id) else { return };
        let mut letters = DeadLetters {
            group: &key.group,
            topic,
            partition,
            timestamp: now.wall.0,
            is_own_topic: target.name == topic,
            copies_records,
            bytes_max,
            may_unpack_large: self.sharing.unpacking.turn_of(key) <= now.monotonic,
            ..DeadLetters::default()
        };
        let obstacle = letters.fill(share.dead(), replica.log_start(raft).0, &read).err();
        let (life, DeadLetters { batch, offsets, unpacked, .. }) = (share.life, letters);
        let log_id = target.partitions[partition.unsigned_abs() as usize % target.partitions.len()].log_id;
        self.sharing.unpacking.pay(now.monotonic, unpacked);
        match obstacle.filter(|_| offsets.is_empty()) {
            Some(Obstacle::LargeBatch) => {
                let turn = self.sharing.unpacking.wait(key);
                return self.rest_letters(key, turn);
            }
            Some(Obstacle::LargeLetter { offset, bytes }) => {
                let remedy = if bytes > REQUEST_BYTES_MAX {
                    "No topic takes so many. Save the record, and"
                } else {
                    "Raise max.message.bytes of the dead-letter topic, or"
                };
                let why = format!("The letter of offset {offset} has {bytes} bytes. {remedy} set {DEAD_LETTER_COPY}=false.");
                self.pause_letters(now, key, why);
                let misfit = Some((offset, bytes_max, now.monotonic.plus_ms(MISFIT_MS)));
                return self.local.share_mut(key).into_iter().for_each(|share| share.misfit = misfit);
            }
            Some(Obstacle::Full) | None if batch.count() == 0 => return self.letters_ended(now, key, life, Ok(offsets)),
            Some(Obstacle::Full) | None => self.sharing.unpacking.leave(key),
        }
        if let Some(share) = self.local.share_mut(key) {
            share.letters = Letters::Busy;
        }
        if self.config.mutant.is(Mutant::ArchivedBeforeDeadLetter) {
            self.letters_ended(now, key, life, Ok(offsets.clone()));
        }
        self.call(now, log_id, Question::Letters(batch.build().freeze()), Purpose::Letters { key: key.clone(), life, offsets });
    }

    /// Archives the records whose letters are committed, or tries again later.
    pub(super) fn letters_ended(&mut self, now: Now, key: &Key, life: u64, offsets: Result<Vec<i64>, ErrorCode>) {
        let Some(share) = self.local.share_mut(key).filter(|share| share.life == life) else { return };
        let why = match offsets {
            Ok(offsets) => {
                share.window.iter_mut().for_each(|window| window.archive(&offsets));
                (share.letters, share.stall, share.misfit) = (Letters::Idle, None, None);
                self.sharing.unpacking.leave(key);
                self.sharing.woken.insert(key.clone());
                return;
            }
            Err(ErrorCode::InvalidRecord) => "The dead-letter topic demands keys or schemas.".to_owned(),
            Err(ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge) => {
                "A letter is too large. Raise max.message.bytes or segment.bytes of the dead-letter topic.".to_owned()
            }
            Err(ErrorCode::RequestTimedOut) => {
                "The dead-letter topic takes no records: it has no leader, too few replicas in sync, or a full disk.".to_owned()
            }
            Err(error) => format!("The dead-letter topic refuses the letters with {}.", error.name()),
        };
        let why = self.letter_route(now, key).err().unwrap_or(why);
        self.pause_letters(now, key, why);
    }

    fn rest_letters(&mut self, key: &Key, until: Instant) {
        if let Some(share) = self.local.share_mut(key) {
            share.letters = Letters::PausedUntil(until);
            self.sharing.woken.insert(key.clone());
        }
    }

    fn pause_letters(&mut self, now: Now, key: &Key, why: String) {
        self.rest_letters(key, now.monotonic.plus_ms(PAUSE_MS));
        self.sharing.unpacking.leave(key);
        let (partition, Some(share)) = (self.label(key.log_id), self.local.share_mut(key)) else { return };
        share.misfit = None;
        if share.stall.as_ref() != Some(&why) {
            let (group, shown) = (key.group.as_str(), why.replace(char::is_control, "\u{fffd}"));
            self.notices.warn(format!("dead records of share group {group:?} in {partition} wait for their letters. {shown}"));
            share.stall = Some(why);
        }
    }

    /// Appends letters to a log that this broker leads, under the rules for a producer with acks=all.
    pub(super) fn append_letters(&mut self, now: Now, number: u64, log_id: LogId, batch: &[u8]) -> Result<(), ErrorCode> {
        self.local.room_for_records(now, log_id)?;
        let partition = self.local.partitions.get(log_id).ok_or(ErrorCode::NotLeaderOrFollower)?;
        let mut batch = check(batch.into(), &CheckLimits::default()).map_err(|fault| fault.error_code())?;
        if partition.rules().schemas.is_on() || batch.header.producer_id >= 0 || batch.header.is_transactional() {
            return Err(ErrorCode::InvalidRecord);
        }
        // The topic's codec may make random bytes a little longer.
        let bytes_max = partition.rules().message_bytes_max;
        let message_bytes_max = bytes_max + bytes_max / 256 + ORIGIN_BYTES;
        // A broker's clock has set the timestamps.
        let rules = TopicRules { message_bytes_max, before_ms_max: i64::MAX, after_ms_max: i64::MAX, ..*partition.rules() };
        batch.apply_topic_rules(&rules, now.wall, &partition.label).map_err(|fault| fault.error_code())?;
        self.append(log_id, batch, Acks::All, Asker::Share { number });
        Ok(())
    }

    pub(super) fn letters_appended(&mut self, number: u64, end: AppendEnd) {
        let error = error_of(end);
        self.answer_call(number, if error == ErrorCode::None { Ok(Bytes::new()) } else { Err(error) });
    }
}
