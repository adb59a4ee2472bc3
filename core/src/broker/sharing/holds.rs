//! Keeps a record in its log until its dead letter has the copy. Retention stops before such a record. DeleteRecords waits for a
//! letter that is on its way, and fails for one that can't go on.
//!
//! A new leader does not know these records until the coordinators remind it (`stalls`). So in a cluster where a group copies
//! records, it deletes nothing for [`NEW_LEADER_MS`]. A coordinator may be away for longer. So before the first deletion, the leader
//! takes a *census*: it asks the coordinator of each such group where letters wait.

use super::calls::Purpose;
use super::message::{Answer, Question};
use super::{Key, Timer};
use crate::broker::Broker;
use crate::broker::parking::Parked;
use crate::broker::work::Work;
use crate::config::share::{DEAD_LETTER_COPY, DEAD_LETTER_TOPIC};
use crate::controller::{ConfigResource, LETTER_USER_LEVEL};
use crate::coordinator::group;
use crate::ids::{LogId, Offset, Term};
use crate::output::Outputs;
use crate::protocol::{ErrorCode, Text};
use crate::share::Standing;
use crate::share::share_partition::SharePartition;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Instant, Now};
use bytes::Buf;

const NEW_LEADER_MS: u64 = 5_000;
/// Milliseconds between two looks at a deletion that waits.
const LOOK_MS: u64 = 50;
/// Milliseconds after a census until retention makes up for the look that had to wait.
const RETENTION_MS: u64 = 1_000;

#[derive(Debug, Default)]
pub(super) struct Holds {
    /// Until when this broker counts as the new leader of a log.
    new_until: SortedMap<LogId, Instant>,
    /// The logs whose share partitions were dropped while letters may have needed them. They need a census too.
    forgotten: SortedSet<LogId>,
    censuses: SortedMap<Text, Census>,
    /// The new starts that are not proposed yet, each with its parked request.
    deletions: Vec<(u64, LogId, Offset)>,
}

/// The answers of one group's coordinator.
#[derive(Debug, Default)]
struct Census {
    /// When the broker asked the last question that got its answer.
    known_at: Instant,
    is_open: bool,
    has_warned: bool,
    /// Whether the last answer has named a share partition for which the broker had no room.
    is_crowded: bool,
}

impl Broker {
    /// This broker has won an election.
    pub(in crate::broker) fn hold_as_new_leader(&mut self, now: Now, log_id: LogId, term: Term) {
        if term.leader_epoch().0 > 0 {
            self.sharing.holds.new_until.insert(log_id, now.monotonic.plus_ms(NEW_LEADER_MS));
        }
    }

    /// Call it before a share partition is dropped.
    pub(super) fn hold_without(&mut self, key: &Key) {
        if self.copies_letters(&key.group)
            && self.local.share(key).is_some_and(|share| self.first(key.log_id, share, is_dead).is_some())
        {
            self.sharing.holds.forgotten.insert(key.log_id);
        }
    }

    /// Forgets the elections that no longer hold a log, and begins the census for the others. Call it before [`Broker::held_from`].
    pub(in crate::broker) fn review_holds(&mut self, now: Now) {
        let holds = &mut self.sharing.holds;
        for log_id in core::mem::take(&mut holds.forgotten) {
            let until = holds.new_until.entry(log_id).or_default();
            *until = now.monotonic.max(*until);
        }
        if holds.new_until.is_empty() {
            return;
        }
        let due = holds.new_until.values().copied().filter(|until| *until <= now.monotonic).max();
        let groups =
            self.cluster().config_resources().filter_map(|it| if let ConfigResource::Group(id) = it { Some(id) } else { None });
        let groups: SortedSet<Text> = groups.filter(|group| self.copies_letters(group)).map(|id| id.as_str().into()).collect();
        // Until it has registered, the broker may not know all settings.
        let may_copy = !self.before_registration.is_open() || !groups.is_empty();
        self.sharing.holds.censuses.retain(|group, _| groups.contains(group));
        let known_at = groups.into_iter().map(|group| self.take_census(now, group, due)).fold(now.monotonic, Instant::min);
        self.sharing.holds.new_until.retain(|_, until| may_copy && *until > known_at);
    }

    /// Asks a group's coordinator, unless it has answered since `due`. Returns the time up to which the broker knows its letters.
    fn take_census(&mut self, now: Now, group: Text, due: Option<Instant>) -> Instant {
        let partition = self.local.view(now).coordinator_partition(group::TOPIC, &group);
        let coordinator = partition.and_then(|partition| self.cluster().log_of(group::TOPIC, partition));
        // Below that level, the coordinator may be of a release that never answers.
        let Some(log_id) = coordinator.filter(|_| self.cluster().level() >= LETTER_USER_LEVEL) else { return now.monotonic };
        let census = self.sharing.holds.censuses.entry(group.clone()).or_default();
        let known_at = census.known_at;
        if !census.is_open && due.is_some_and(|due| due > known_at) {
            census.is_open = true;
            self.call(now, log_id, Question::Census(Key::new(log_id, &group)), Purpose::Census(group));
        }
        known_at
    }

    /// Loads the share partitions in which letters wait, so that they hold their records. A log whose share partition finds no room
    /// keeps all its records until the next census.
    pub(super) fn census_answered(&mut self, now: Now, group: &Text, asked_at: Instant, answer: Answer) {
        let mut is_crowded = false;
        let outcome = answer.and_then(|mut bytes| {
            while let Ok(log_id) = bytes.try_get_u64().map(LogId) {
                if self.local.replicas.group(log_id).is_some_and(|raft| raft.is_leader()) {
                    let key = Key::new(log_id, group);
                    self.reminded(now, &key)?;
                    if self.local.share(&key).is_none() && self.copies_letters(group) {
                        let until = self.sharing.holds.new_until.entry(log_id).or_default();
                        (*until, is_crowded) = (now.monotonic.plus_ms(1).max(*until), true);
                    }
                }
            }
            Ok(())
        });
        let Some(census) = self.sharing.holds.censuses.get_mut(group) else { return };
        if outcome.is_ok() {
            let before = core::mem::replace(census, Census { known_at: asked_at, is_crowded, ..Census::default() });
            // Without this, retention and the census would start each other again and again.
            if is_crowded && before.is_crowded {
                return;
            }
            self.retention_at = self.retention_at.min(now.monotonic.plus_ms(RETENTION_MS));
            if is_crowded {
                self.notices.warn(format!(
                    "partitions in which dead letters of share group {:?} wait keep all records: this broker serves too many \
                     partitions of share groups to write the letters",
                    group.as_str()
                ));
            }
            return;
        }
        census.is_open = false;
        if !core::mem::replace(&mut census.has_warned, true) {
            self.notices.warn(format!(
                "partitions with a new leader keep all records until share group {:?} has a coordinator, or {DEAD_LETTER_COPY}=false",
                group.as_str()
            ));
        }
    }

    fn copies_letters(&self, group: &str) -> bool {
        let own = self.cluster().configs(&ConfigResource::Group(group.to_owned()));
        own.get(DEAD_LETTER_COPY).is_some_and(|copy| copy == "true")
            && own.get(DEAD_LETTER_TOPIC).is_some_and(|name| !name.is_empty())
    }

    fn copying_shares(&self, log_id: LogId) -> impl Iterator<Item = (&Text, &SharePartition)> {
        let shares = self.local.partitions.get(log_id).into_iter().flat_map(|partition| &partition.shares);
        shares.filter(|(group, _)| self.copies_letters(group)).map(|(group, share)| (group, &**share))
    }

    /// The first offset in the log whose state passes the test. While the state loads, that may be any offset.
    fn first(&self, log_id: LogId, share: &SharePartition, test: impl Fn(Standing) -> bool) -> Option<i64> {
        let Some(window) = &share.window else { return Some(0) };
        let replica = self.local.partitions.get(log_id).zip(self.local.replicas.group(log_id));
        let (start, ranges) = (replica.map_or(0, |(partition, raft)| partition.log_start(raft).0), window.progress(0).unfinished);
        ranges.iter().find(|range| range.offsets.end > start && test(range.standing)).map(|range| range.offsets.start.max(start))
    }

    /// Retention must keep the records from this offset on. That includes locked ones, which their worker may still reject.
    pub(in crate::broker) fn held_from(&self, log_id: LogId) -> Offset {
        if self.sharing.holds.new_until.contains_key(&log_id) {
            return Offset(0);
        }
        let firsts = self
            .copying_shares(log_id)
            .filter_map(|(_, share)| self.first(log_id, share, |standing| standing != Standing::Available));
        Offset(firsts.min().unwrap_or(i64::MAX))
    }

    /// Proposes the new starts that a parked DeleteRecords request asks for, as soon as no letter needs the records.
    pub(in crate::broker) fn delete_after_letters(
        &mut self,
        now: Now,
        request: u64,
        starts: Vec<(LogId, Offset)>,
        out: &mut Outputs,
    ) {
        self.sharing.holds.deletions.extend(starts.into_iter().map(|(log_id, start)| (request, log_id, start)));
        self.go_on_deleting(now, out);
    }

    pub(super) fn go_on_deleting(&mut self, now: Now, out: &mut Outputs) {
        self.review_holds(now);
        let mut has_refused = false;
        for (request, log_id, start) in core::mem::take(&mut self.sharing.holds.deletions) {
            let needing = self
                .copying_shares(log_id)
                .filter(|(_, share)| self.first(log_id, share, is_dead).is_some_and(|first| first < start.0));
            let stalls: Vec<_> = needing.map(|(group, share)| Some((group.clone(), share.stall.clone()?))).collect();
            let Some(Parked { work: Work::DeleteRecords(job), .. }) = self.parking.get_mut(request) else { continue };
            if let Some((group, cause)) = stalls.iter().flatten().next() {
                job.refuse(log_id, ErrorCode::PolicyViolation);
                has_refused = true;
                let (partition, group) = (self.label(log_id), group.as_str());
                self.notices.warn(format!(
                    "can't delete records of {partition}: dead letters of share group {group:?} need them. {cause}"
                ));
            } else if !stalls.is_empty() || self.sharing.holds.new_until.contains_key(&log_id) {
                self.sharing.holds.deletions.push((request, log_id, start));
            } else {
                self.propose_start(now, log_id, start);
            }
        }
        if !self.sharing.holds.deletions.is_empty() {
            self.sharing.timers.set(Timer::Deletions, now.monotonic.plus_ms(LOOK_MS));
        }
        if has_refused {
            self.look_at_deletions(now, out);
        }
    }
}

fn is_dead(standing: Standing) -> bool {
    matches!(standing, Standing::Dead(_))
}
