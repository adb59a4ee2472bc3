//! The life of a share partition on its leader: the first fetch loads it from the group's coordinator, each change is stored
//! there, and the leader drops it when it is unused, refused, or led by another broker.

use super::calls::Purpose;
use super::message::Question;
use super::{Key, Timer};
use crate::broker::Broker;
use crate::config::share::{ShareSettings, Start};
use crate::controller::ConfigResource;
use crate::coordinator::group;
use crate::ids::{LeaderEpoch, LogId};
use crate::limits::SHARE_PARTITIONS_MAX;
use crate::output::Outputs;
use crate::protocol::{ErrorCode, Text};
use crate::share::read_ahead::ReadAhead;
use crate::share::share_partition::{Letters, SharePartition};
use crate::share::window::Window;
use crate::share::{Fault, Progress};
use crate::time::Now;

/// Milliseconds between two looks at whether a share partition is still in use, and still equals its stored state.
pub(super) const REVIEW_MS: u64 = 30_000;

/// After this error, clients refresh their metadata and fetch again.
pub(super) const NOT_LEADER: Fault = (ErrorCode::NotLeaderOrFollower, "");

impl Broker {
    pub(super) fn share_settings(&self, group: &str) -> ShareSettings {
        ShareSettings::of(self.cluster().configs(&ConfigResource::Group(group.to_owned())), &self.settings)
    }

    /// The share partition of a log that this broker leads. A new one begins to load.
    pub(super) fn open_share(&mut self, now: Now, key: &Key, settings: &ShareSettings) -> Result<&mut SharePartition, Fault> {
        if self.local.share(key).is_none() {
            if self.sharing.loaded >= self.ties.owners.part_of(self.place().number, SHARE_PARTITIONS_MAX) {
                return Err((ErrorCode::KafkaStorageError, "The broker serves too many partitions of share groups."));
            }
            let term = self.local.replicas.group(key.log_id).ok_or(NOT_LEADER)?.term();
            let new = SharePartition::new(self.sharing.next_number(), term, settings.clone(), now.monotonic.plus_ms(REVIEW_MS));
            self.local.partitions.get_mut(key.log_id).ok_or(NOT_LEADER)?.shares.insert(key.group.clone(), Box::new(new));
            self.sharing.loaded += 1;
        }
        self.sharing.woken.insert(key.clone());
        let share = self.local.share_mut(key).ok_or(NOT_LEADER)?;
        share.configure(settings);
        share.is_used = true;
        Ok(share)
    }

    /// A member begins to fetch a partition. The group may have been empty, so an administrator may have changed its offsets.
    pub(super) fn doubt_share(&mut self, key: &Key) {
        match self.local.share_mut(key).filter(|share| share.window.is_some() && !share.is_reading) {
            Some(share) if share.is_at_rest() && !share.window.as_ref().is_some_and(Window::has_unsent) => {
                self.drop_share(key, NOT_LEADER)
            }
            Some(share) => share.storage.is_in_doubt = true,
            None => {}
        }
    }

    /// Does all that a share partition can do now.
    pub(super) fn look_at_share(&mut self, now: Now, key: &Key, out: &mut Outputs) {
        let Some(term) = self.local.share(key).map(|share| share.term) else { return };
        let Some(raft) = self.local.replicas.group(key.log_id).filter(|raft| raft.is_leader() && raft.term() == term) else {
            return self.drop_share(key, NOT_LEADER);
        };
        // Until then, the high watermark may be too low.
        if raft.is_serving() {
            self.resume_lookup(now, key, out);
            self.feed_fetches(now, key, out);
            self.write_letters(now, key, out);
            self.ask_about_share(now, key);
        }
        self.end_awaited_turns(key);
        if let Some(share) = self.local.share(key) {
            self.sharing.timers.set(Timer::Partition(key.clone()), share.next_deadline().max(now.monotonic.plus_ms(1)));
        }
    }

    /// Stores the changes of a share partition, or reads its stored state.
    fn ask_about_share(&mut self, now: Now, key: &Key) {
        let Some(share) = self.local.share_mut(key).filter(|share| share.storage.call.is_none()) else { return };
        if share.write_at().is_some_and(|at| at > now.monotonic) {
            return;
        }
        let changed = share.window.as_ref().filter(|window| window.revision() > share.storage.revision);
        let (question, purpose) = match changed {
            Some(window) => {
                let (expected, revision) = (share.storage.stamp, window.revision());
                let mut progress = window.progress(share.term.leader_epoch().0);
                share.storage.last_write = (now.monotonic, progress.unfinished.len() as u64);
                let stamp = self.unique_number(now);
                progress.stamp = stamp;
                (Question::Store { key: key.clone(), expected, progress }, Purpose::Store { key: key.clone(), stamp, revision })
            }
            None if share.storage.is_in_doubt => (Question::Load(key.clone()), Purpose::Load(key.clone())),
            None => return,
        };
        let partition = self.local.view(now).coordinator_partition(group::TOPIC, &key.group);
        let Some(coordinator) = partition.and_then(|partition| self.cluster().log_of(group::TOPIC, partition)) else {
            return self.drop_share(
                key,
                (ErrorCode::UnknownTopicOrPartition, "The broker knows no coordinator of this share group yet."),
            );
        };
        let call = self.call(now, coordinator, question, purpose);
        if let Some(share) = self.local.share_mut(key) {
            (share.storage.call, share.storage.is_in_doubt) = (Some(call), false);
        }
    }

    /// The coordinator has sent the stored state. No bytes: it has none.
    pub(super) fn share_loaded(&mut self, now: Now, key: &Key, bytes: &[u8], out: &mut Outputs) {
        let stored = if bytes.is_empty() { Some(Progress::at(-1)) } else { Progress::decode(bytes) };
        let Some(share) = self.local.share_mut(key) else { return };
        let Some(stored) = stored.filter(|stored| share.window.is_none() || stored.stamp == share.storage.stamp) else {
            return self.drop_share(key, NOT_LEADER);
        };
        (share.storage.call, share.storage.stamp) = (None, stored.stamp);
        self.sharing.woken.insert(key.clone());
        match share.settings.start {
            _ if share.window.is_some() => {}
            // This broker is probably deposed, and a write would void its successor's locks. But an unclean election can lower the
            // epoch, so it yields only until the next review.
            _ if stored.leader_epoch > share.term.leader_epoch().0 && !share.storage.has_yielded => {
                share.storage.has_yielded = true
            }
            _ if stored.end >= 0 => self.continue_share(key, stored),
            // The window skips to the start of the log by itself.
            Start::Earliest => self.begin_share(key, Some(0)),
            Start::Latest => self.begin_share(key, None),
            Start::Age(ms) => self.look_up_start(now, key, now.wall.0.saturating_sub(ms).max(0), out),
        }
    }

    /// Continues from a stored state. After an unclean election, other records may have offsets that the group has passed.
    fn continue_share(&mut self, key: &Key, mut stored: Progress) {
        let Some(raft) = self.local.replicas.group(key.log_id) else { return };
        if stored.is_unchecked_reset() && stored.end > raft.log().log_end().0 {
            let (partition, group, start) = (self.label(key.log_id), key.group.as_str(), stored.end);
            self.notices.warn(format!(
                "share group {group:?} was reset to offset {start}, beyond the end of {partition}, and has skipped all records since. \
                 It goes on at the end. To get those records, reset it again"
            ));
            return self.begin_share(key, None);
        }
        let is_of_earlier_leader = (0..raft.term().leader_epoch().0).contains(&stored.leader_epoch);
        let end = is_of_earlier_leader.then(|| raft.epoch_end(LeaderEpoch(stored.leader_epoch)).1.0);
        if let Some(end) = end.filter(|end| (0..stored.end).contains(end)) {
            let (partition, group) = (self.label(key.log_id), key.group.as_str());
            self.notices.warn(format!(
                "{partition} has lost records: share group {group:?} goes back from offset {} to {end}",
                stored.end
            ));
            stored.truncate(end);
        }
        if let Some(share) = self.local.share_mut(key) {
            share.window = Some(Window::load(&stored, self.config.mutant));
        }
    }

    /// A group without a stored state begins at this offset, or else at the end.
    pub(super) fn begin_share(&mut self, key: &Key, offset: Option<i64>) {
        let Some(share) = self.local.share_mut(key).filter(|share| share.window.is_none()) else { return };
        let offset = offset.or(share.first_end).expect("a leader knows its high watermark before it loads");
        share.window = Some(Window::begin(offset, self.config.mutant));
        self.sharing.woken.insert(key.clone());
    }

    /// The coordinator has committed a revision.
    pub(super) fn share_stored(&mut self, key: Key, stamp: u64, revision: u64) {
        let Some(share) = self.local.share_mut(&key) else { return };
        (share.storage.call, share.storage.stamp, share.storage.revision) = (None, stamp, revision);
        while let Some((_, number)) = share.unstored.first().copied().filter(|(needed, _)| *needed <= revision) {
            share.unstored.pop_first();
            if let Some(job) = self.parking.share_job(number) {
                job.unstored.remove(&key.log_id);
                self.sharing.advanced.insert(number);
            }
        }
        self.sharing.woken.insert(key);
    }

    /// The coordinator has refused a question for good.
    pub(super) fn share_refused(&mut self, key: &Key, error: ErrorCode) {
        let unknown = (ErrorCode::UnknownTopicOrPartition, "No member of this share group subscribes to the topic.");
        self.drop_share(key, if error == ErrorCode::GroupIdNotFound { unknown } else { NOT_LEADER });
    }

    /// Ends locks and pauses, and reviews the share partition.
    pub(super) fn share_timer(&mut self, now: Now, key: Key) {
        let settings = self.share_settings(&key.group);
        let Some(share) = self.local.share_mut(&key) else { return };
        share.configure(&settings);
        self.sharing.totals.expired_locks += share.window.as_mut().map_or(0, |window| window.expire(now.monotonic, &settings));
        if matches!(share.letters, Letters::PausedUntil(at) if at <= now.monotonic) {
            share.letters = Letters::Idle;
        }
        if share.review_at <= now.monotonic {
            if !share.is_used && share.is_at_rest() {
                return self.drop_share(&key, NOT_LEADER);
            }
            (share.is_used, share.review_at, share.read) = (false, now.monotonic.plus_ms(REVIEW_MS), ReadAhead::default());
            share.storage.is_in_doubt |= share.window.is_some() || share.storage.has_yielded;
        }
        self.sharing.woken.insert(key);
    }

    /// This broker gives up its replica of a partition.
    pub(in crate::broker) fn drop_shares(&mut self, now: Now, log_id: LogId) {
        let groups: Vec<Text> = self.local.partitions.get(log_id).into_iter().flat_map(|of| of.shares.keys().cloned()).collect();
        for group in groups {
            self.drop_share(&Key { log_id, group }, (self.local.view(now).why_no_replica(log_id), ""));
        }
    }

    /// Forgets a share partition with its locks and its unstored changes. Its requests get the error.
    pub(super) fn drop_share(&mut self, key: &Key, fault: Fault) {
        // With this error, the group has no state in the partition, or the partition is gone.
        if fault.0 != ErrorCode::UnknownTopicOrPartition {
            self.hold_without(key);
        }
        self.sharing.unpacking.leave(key);
        let Some(partition) = self.local.partitions.get_mut(key.log_id) else { return };
        let (place, Some(share)) = (partition.place(), partition.shares.remove(&key.group)) else { return };
        self.sharing.loaded -= 1;
        self.note_drop(key, fault);
        self.sharing.lookups.remove(key);
        self.sharing.timers.cancel(&Timer::Partition(key.clone()));
        if let Some(call) = share.storage.call {
            self.cancel_call(call);
        }
        for number in share.queue.union(&share.writers) {
            let Some(job) = self.parking.share_job(*number) else { continue };
            job.unstored.remove(&key.log_id);
            job.has_lost_partition = true;
            if job.turn().is_none() {
                job.demand.records = 0;
            }
            let part = job.part(place, key.log_id);
            (part.error, part.delivery) = (Some(fault), Default::default());
            part.fail_unstored(share.storage.revision, fault);
            self.sharing.advanced.insert(*number);
        }
    }
}
