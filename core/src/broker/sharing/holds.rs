//! Keeps a record in its log until its dead letter has the copy. Retention stops before such a record. DeleteRecords waits for a
//! letter that is on its way, and fails for one that can't go on.
//!
//! A new leader does not know these records until the coordinators remind it (`stalls`). So in a cluster where a group copies
//! records, it deletes nothing for [`NEW_LEADER_MS`].

use super::Timer;
use crate::broker::Broker;
use crate::broker::parking::Parked;
use crate::broker::work::Work;
use crate::config::share::{DEAD_LETTER_COPY, DEAD_LETTER_TOPIC};
use crate::controller::ConfigResource;
use crate::ids::{LogId, Offset, Term};
use crate::output::Outputs;
use crate::protocol::{ErrorCode, Text};
use crate::share::Standing;
use crate::share::share_partition::SharePartition;
use crate::sorted::SortedMap;
use crate::time::{Instant, Now};

const NEW_LEADER_MS: u64 = 5_000;
/// Milliseconds between two looks at a deletion that waits.
const LOOK_MS: u64 = 50;

#[derive(Debug, Default)]
pub(super) struct Holds {
    /// Until when this broker counts as the new leader of a log.
    new_until: SortedMap<LogId, Instant>,
    /// The new starts that are not proposed yet, each with its parked request.
    deletions: Vec<(u64, LogId, Offset)>,
}

impl Broker {
    /// This broker has won an election.
    pub(in crate::broker) fn hold_as_new_leader(&mut self, now: Now, log_id: LogId, term: Term) {
        if term.leader_epoch().0 > 0 {
            self.sharing.holds.new_until.insert(log_id, now.monotonic.plus_ms(NEW_LEADER_MS));
        }
    }

    /// Forgets the elections that no longer hold a log. Call it before [`Broker::held_from`].
    pub(in crate::broker) fn review_holds(&mut self, now: Now) {
        if self.sharing.holds.new_until.is_empty() {
            return;
        }
        let cluster = self.local.controller.state();
        let mut groups =
            cluster.config_resources().filter_map(|it| if let ConfigResource::Group(id) = it { Some(id) } else { None });
        // Until it has registered, the broker may not know all settings.
        let may_copy = !self.before_registration.is_open() || groups.any(|group| self.copies_letters(group));
        self.sharing.holds.new_until.retain(|_, until| may_copy && *until > now.monotonic);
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

    /// Retention must keep the records from this offset on. That includes locked ones, which their worker may still reject.
    pub(in crate::broker) fn held_from(&self, log_id: LogId) -> Offset {
        if self.sharing.holds.new_until.contains_key(&log_id) {
            return Offset(0);
        }
        let firsts =
            self.copying_shares(log_id).filter_map(|(_, share)| first(share, |standing| standing != Standing::Available));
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
            let is_dead = |standing| matches!(standing, Standing::Dead(_));
            let needing =
                self.copying_shares(log_id).filter(|(_, share)| first(share, is_dead).is_some_and(|first| first < start.0));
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

/// The first offset whose state passes the test. While the state loads, that may be any offset.
fn first(share: &SharePartition, test: impl Fn(Standing) -> bool) -> Option<i64> {
    let Some(window) = &share.window else { return Some(0) };
    window.progress(0).unfinished.iter().find(|range| test(range.standing)).map(|range| range.offsets.start)
}
