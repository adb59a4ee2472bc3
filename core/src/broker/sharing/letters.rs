//! Writes dead letters (KIP-1191), in three steps: the coordinator stores that a record is dead, the dead-letter topic commits
//! the letter, and the leader archives the record. After a crash in between, the next leader writes the letter again.
//!
//! While the topic takes no letters, the records stay unfinished, and the broker warns once.

use super::Key;
use super::calls::Purpose;
use super::message::Question;
use super::reads::Reader;
use crate::broker::Broker;
use crate::broker::markers::error_of;
use crate::config::share::TAKES_DEAD_LETTERS;
use crate::config::topic_value;
use crate::controller::TopicState;
use crate::ids::LogId;
use crate::mutant::Mutant;
use crate::output::Outputs;
use crate::partition::{Acks, AppendEnd, Asker};
use crate::protocol::ErrorCode;
use crate::record::{CheckLimits, check};
use crate::share::dead_letters::DeadLetters;
use crate::share::read_ahead::ReadAhead;
use crate::share::share_partition::Letters;
use crate::time::Now;
use bytes::Bytes;

/// Milliseconds between two attempts.
const PAUSE_MS: u64 = 1_000;

impl Broker {
    /// Begins with the next dead records, if there are any.
    pub(super) fn write_letters(&mut self, now: Now, key: &Key, out: &mut Outputs) {
        let Some(share) = self.local.share(key).filter(|share| share.letters == Letters::Idle) else { return };
        let offsets: Vec<i64> = share.dead().map(|(offset, ..)| offset).collect();
        let Some(first) = offsets.first() else { return };
        let Some((replica, raft)) = self.local.view(now).replica(key.log_id) else { return };
        if share.settings.dead_letter_topic.is_none() {
            return self.letters_ended(now, key, share.life, Ok(offsets));
        }
        if let Err(why) = self.dead_letter_topic(key) {
            return self.pause_letters(now, key, why);
        }
        let from = replica.log_start(raft).0.max(*first);
        let range = from..raft.high_watermark().0.max(from.saturating_add(1));
        if let Some(read) = self.read_for_share(now, key, range, Reader::Letters, out) {
            self.send_letters(now, key, read);
        }
    }

    /// The group's dead-letter topic, or why it can't have letters.
    fn dead_letter_topic(&self, key: &Key) -> Result<&TopicState, &'static str> {
        let name = self.local.share(key).and_then(|share| share.settings.dead_letter_topic.as_deref());
        let topic = name.and_then(|name| self.cluster().topic(name)).ok_or("the topic does not exist")?;
        if topic.configs.get(TAKES_DEAD_LETTERS).is_none_or(|value| value != "true") {
            return Err("the topic lacks the setting errors.deadletterqueue.group.enable=true");
        }
        let policy = topic_value("cleanup.policy", &topic.configs, self.local.controller.layers()).and_then(|found| found.value);
        if policy.is_some_and(|policy| policy.contains("compact")) {
            return Err("the topic is compacted, so it would lose letters");
        }
        Ok(topic)
    }

    /// The dead records are read: sends one batch of letters.
    pub(super) fn send_letters(&mut self, now: Now, key: &Key, read: Result<ReadAhead, ErrorCode>) {
        let Ok(read) = read else { return self.pause_letters(now, key, "the broker can't read the records") };
        let target = match self.dead_letter_topic(key) {
            Ok(target) => target,
            Err(why) => return self.pause_letters(now, key, why),
        };
        let Some((share, (topic, partition))) = self.local.share(key).zip(self.named_partition(key.log_id)) else { return };
        let Some((replica, raft)) = self.local.view(now).replica(key.log_id) else { return };
        let size = |name| topic_value(name, &target.configs, self.local.controller.layers())?.value?.parse::<usize>().ok();
        let bytes_max = size("max.message.bytes").min(size("segment.bytes")).unwrap_or(0);
        let mut letters = DeadLetters {
            group: &key.group,
            topic,
            partition,
            timestamp: now.wall.0,
            is_own_topic: target.name == topic,
            copies_records: share.settings.copies_records,
            // The topic's codec may make random bytes a little longer.
            bytes_max: bytes_max - bytes_max / 256,
            ..DeadLetters::default()
        };
        letters.fill(share.dead(), replica.log_start(raft).0, &read);
        let (life, DeadLetters { batch, offsets, .. }) = (share.life, letters);
        if batch.count() == 0 {
            return self.letters_ended(now, key, life, Ok(offsets));
        }
        let log_id = target.partitions[partition.unsigned_abs() as usize % target.partitions.len()].log_id;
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
        match offsets {
            Ok(offsets) => {
                share.window.iter_mut().for_each(|window| window.archive(&offsets));
                (share.letters, share.has_warned) = (Letters::Idle, false);
                self.sharing.woken.insert(key.clone());
            }
            Err(ErrorCode::InvalidRecord) => self.pause_letters(now, key, "the topic demands keys or schemas"),
            Err(error) => self.pause_letters(now, key, error.name()),
        }
    }

    fn pause_letters(&mut self, now: Now, key: &Key, why: &str) {
        let (partition, Some(share)) = (self.label(key.log_id), self.local.share_mut(key)) else { return };
        share.letters = Letters::PausedUntil(now.monotonic.plus_ms(PAUSE_MS));
        self.sharing.woken.insert(key.clone());
        if !core::mem::replace(&mut share.has_warned, true) {
            let (group, topic) = (key.group.as_str(), share.settings.dead_letter_topic.as_deref().unwrap_or_default());
            self.notices
                .warn(format!("dead records of share group {group:?} in {partition} wait for the topic {topic:?}: {why}"));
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
        // A broker's clock has set the timestamps.
        let rules = crate::record::TopicRules { before_ms_max: i64::MAX, after_ms_max: i64::MAX, ..*partition.rules() };
        batch.apply_topic_rules(&rules, now.wall, &partition.label).map_err(|fault| fault.error_code())?;
        self.append(log_id, batch, Acks::All, Asker::Share { number });
        Ok(())
    }

    pub(super) fn letters_appended(&mut self, number: u64, end: AppendEnd) {
        let error = error_of(end);
        self.answer_call(number, if error == ErrorCode::None { Ok(Bytes::new()) } else { Err(error) });
    }
}
