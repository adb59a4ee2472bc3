//! Watches the dead letters that wait. Only a group's coordinator always knows of them. So each second, it reminds the leaders of
//! their partitions. A new leader then writes the letters without a fetch, and each leader answers why they wait.

use super::calls::Purpose;
use super::message::Question;
use super::{Key, Timer};
use crate::broker::Broker;
use crate::coordinator::group::Groups;
use crate::ids::LogId;
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_share_group_offsets::Response;
use crate::share::{Progress, Standing};
use crate::sorted::SortedMap;
use crate::time::{Instant, Now};
use bytes::Bytes;

/// Milliseconds between two reminders.
const REMIND_MS: u64 = 1_000;
/// Bytes of a cause in a response.
const CAUSE_BYTES_MAX: usize = 1_024;

/// A coordinator's knowledge of the letters that wait.
#[derive(Debug, Default)]
pub(super) struct Stalls {
    /// The last answer of each leader. It is empty if nothing hinders the letters.
    causes: SortedMap<Key, String>,
    has_timer: bool,
}

fn has_letters(progress: &Progress) -> bool {
    progress.unfinished.iter().any(|range| matches!(range.standing, Standing::Dead(_)))
}

impl Broker {
    /// A coordinator has loaded its groups.
    pub(in crate::broker) fn look_for_letters(&mut self) {
        if self.group_states().flat_map(Groups::all_progress).any(|(.., progress)| has_letters(progress)) {
            self.remind_at(Instant::default());
        }
    }

    /// A leader stores this state.
    pub(super) fn watch_letters(&mut self, now: Now, progress: &Progress) {
        if !self.sharing.stalls.has_timer && has_letters(progress) {
            self.remind_at(now.monotonic.plus_ms(REMIND_MS));
        }
    }

    fn remind_at(&mut self, at: Instant) {
        self.sharing.stalls.has_timer = true;
        self.sharing.timers.set(Timer::Reminders, at);
    }

    pub(super) fn remind_leaders(&mut self, now: Now) {
        let mut before = core::mem::take(&mut self.sharing.stalls).causes;
        let waiting = self.group_states().flat_map(Groups::all_progress).filter(|(.., progress)| has_letters(progress));
        let waiting = waiting.filter(|(_, log_id, _)| self.cluster().partition_of(*log_id).is_some());
        for key in waiting.map(|(group, log_id, _)| Key::new(log_id, group)).collect::<Vec<_>>() {
            self.sharing.stalls.causes.insert(key.clone(), before.remove(&key).unwrap_or_default());
            self.call(now, key.log_id, Question::Reminder(key.clone()), Purpose::Reminder(key));
        }
        if !self.sharing.stalls.causes.is_empty() {
            self.remind_at(now.monotonic.plus_ms(REMIND_MS));
        }
    }

    /// The answer of the coordinator in this log to a census.
    pub(super) fn logs_with_letters(&self, coordinator: LogId, group: &str) -> Result<Bytes, ErrorCode> {
        let groups = self.control.coordinators.groups.runtime.state(coordinator).ok_or(ErrorCode::CoordinatorLoadInProgress)?;
        let waiting = groups.progress(group).iter().filter(|(_, progress)| has_letters(progress));
        Ok(waiting.flat_map(|(log_id, _)| log_id.0.to_be_bytes()).collect())
    }

    /// The leader's side: goes on with the letters, and returns why they wait.
    pub(super) fn reminded(&mut self, now: Now, key: &Key) -> Result<Bytes, ErrorCode> {
        if !self.before_registration.is_open() {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        // A broker that has not heard of the dead-letter topic yet would finish the records without letters.
        let settings = self.share_settings(&key.group);
        if settings.dead_letter_topic.is_none() {
            return Ok(Bytes::new());
        }
        match self.open_share(now, key, &settings) {
            Ok(share) => Ok(share.stall.clone().unwrap_or_default().into()),
            // The broker is at its limit of share partitions.
            Err((ErrorCode::KafkaStorageError, why)) => Ok(why.into()),
            Err((error, _)) => Err(error),
        }
    }

    pub(super) fn reminder_answered(&mut self, key: &Key, answer: Result<Bytes, ErrorCode>) {
        if let Some(cause) = self.sharing.stalls.causes.get_mut(key) {
            let silent = |_| "The partition's leader does not answer.".to_owned();
            *cause = answer.map_or_else(silent, |text| String::from_utf8_lossy(&text).into_owned());
        }
    }

    /// Adds ` cause=TEXT` to the counts that Ottla's tools have asked for, in each partition whose letters can't go on.
    pub(super) fn add_stall_causes(&self, now: Now, response: &mut Response) {
        for group in &mut response.groups {
            for topic in &mut group.topics {
                for entry in topic.partitions.iter_mut().filter(|entry| entry.error_code == 0) {
                    let Some(counts) = &entry.error_message else { continue };
                    let log_id = self.cluster().log_of(&topic.topic_name, entry.partition_index);
                    if let Some(cause) = log_id.and_then(|log_id| self.stall_cause(now, &Key::new(log_id, &group.group_id))) {
                        let cause = &cause[..cause.floor_char_boundary(CAUSE_BYTES_MAX)];
                        entry.error_message = Some(format!("{} cause={cause}", counts.as_str()).into());
                    }
                }
            }
        }
    }

    fn stall_cause(&self, now: Now, key: &Key) -> Option<String> {
        self.group_states().find_map(|groups| groups.progress(&key.group).get(&key.log_id)).filter(|it| has_letters(it))?;
        let told = || self.sharing.stalls.causes.get(key).filter(|cause| !cause.is_empty()).cloned();
        self.letter_route(now, key).err().or_else(told)
    }
}
