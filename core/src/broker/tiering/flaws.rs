//! Remembers the remote objects that are missing or damaged, for `ottla damage`, and scrubs the store for further ones.
//!
//! Only a leader finds such an object. It keeps it in its list also as a follower, until it has read the object whole, or the
//! records are deleted or given up. It reads a few of them again at each look, which also keeps the alert firing.

use super::Broker;
use super::checking::Asker;
use super::message::Message;
use crate::api::damage::{DamagedPlace, REMOTE_PATH};
use crate::ids::{LogId, Offset};
use crate::limits::{REMOTE_FLAWS_MAX, REMOTE_OBJECT_BYTES_TARGET};
use crate::raft::ScrubRules;
use crate::random::keyed;
use crate::remote::{CheckRead, Finding, ObjectKey, Scope};
use crate::sorted::SortedMap;
use crate::time::{Instant, Now};
use core::ops::Range;

/// Known objects that a broker reads again at one look.
const READS_PER_LOOK: usize = 4;
/// For the scrubber's rate, a request counts as so many bytes. A bucket's provider charges for each.
const REQUEST_BYTES: u64 = 256 * 1024;
const NOT_LEADER: &str = "it does not lead the partition, and the leader may have these records in another store";

/// The known damage of a broker's store, and its scrubber.
#[derive(Debug, Default)]
pub(super) struct Flaws {
    known: SortedMap<ObjectKey, Flaw>,
    rules: ScrubRules,
    /// The time of the scrubber's next segment. `None` before its first look.
    scrub_at: Option<Instant>,
    /// The scrubber's last partition, and the end of its last segment.
    scrubbed: Option<(LogId, Offset)>,
}

#[derive(Debug)]
struct Flaw {
    finding: Finding,
    /// The look at which the broker last began to read the object.
    look: u64,
    /// Why the last order to give it up had no effect.
    refusal: Option<String>,
}

impl Broker {
    pub(in crate::broker) fn set_remote_scrub_rules(&mut self, rules: ScrubRules) {
        self.tiering.flaws.rules = rules;
    }

    /// The offsets of an object, as far as consumers need it. The local log may have the later ones.
    fn needed_offsets(&self, key: &ObjectKey) -> Option<Range<Offset>> {
        let (remote, raft) = (self.local.partitions.get(key.log_id)?.remote().log, self.local.replicas.group(key.log_id)?);
        let segment = remote.after(key.segment.base).first().filter(|segment| segment.id == key.segment)?;
        let offsets = key.offsets().unwrap_or_else(|| segment.offsets());
        let offsets = offsets.start.max(remote.start)..offsets.end.min(raft.log().log_start());
        (!offsets.is_empty() && !remote.is_given_up(&offsets)).then_some(offsets)
    }

    /// Takes the result of a consumer's read, or of a check.
    pub(super) fn note_object(&mut self, now: Now, CheckRead { key, length }: CheckRead, finding: Finding) {
        let known = self.tiering.flaws.known.get(&key).map(|flaw| flaw.finding);
        let state = match finding {
            Finding::Good if length > 0 || known == Some(Finding::Missing) => return drop(self.tiering.flaws.known.remove(&key)),
            Finding::Good | Finding::Unknown => return,
            Finding::Missing => "missing",
            Finding::Damaged => "damaged",
        };
        // A newer leader may have deleted the segment, and a follower learns that late.
        let counts = self.needed_offsets(&key).is_some() && (known.is_some() || self.served(key.log_id).is_some());
        let Some(folder) = self.remote_folder(key.log_id).filter(|_| counts) else { return };
        let line = format!(
            "the remote object {folder}/{} is {state}: consumers can't read its records until you put it back, or run \
             `ottla damage give-up`",
            key.name()
        );
        self.tiering.health.note_damage(now, line, &mut self.notices);
        if known.is_some() || self.tiering.flaws.known.len() < REMOTE_FLAWS_MAX {
            let new = Flaw { finding, look: self.tiering.looks, refusal: None };
            self.tiering.flaws.known.entry(key).or_insert(new).finding = finding;
        }
    }

    /// The known objects that consumers need, with their offsets.
    fn flaws(&self) -> impl Iterator<Item = (&ObjectKey, &Flaw, Range<Offset>)> {
        self.tiering.flaws.known.iter().filter_map(|(key, flaw)| Some((key, flaw, self.needed_offsets(key)?)))
    }

    /// The offsets of the known object with this offset. An index comes before the objects that it names.
    pub(super) fn flawed_offsets(&self, log_id: LogId, offset: Offset) -> Option<Range<Offset>> {
        self.flaws().find(|(key, _, offsets)| key.log_id == log_id && offsets.contains(&offset)).map(|(.., offsets)| offsets)
    }

    /// Forgets the objects that nobody needs, and reads those again that have waited longest.
    pub(super) fn review_flaws(&mut self) {
        let mut needed: Vec<_> = self.flaws().map(|(key, flaw, offsets)| (flaw.look, *key, offsets.start)).collect();
        self.tiering.flaws.known.retain(|key, _| needed.binary_search_by_key(key, |(_, other, _)| *other).is_ok());
        needed.sort_unstable();
        for (_, key, offset) in needed.into_iter().take(READS_PER_LOOK) {
            if !self.tiering.checks.runs(key.log_id, Asker::Flaws) {
                self.tiering.flaws.known.entry(key).and_modify(|flaw| flaw.look = self.tiering.looks);
                self.check_again(key.log_id, offset);
            }
        }
    }

    pub(super) fn check_again(&mut self, log_id: LogId, offset: Offset) {
        if let Some(segment) = self.local.partitions.get(log_id).and_then(|it| it.remote().log.after(offset).first().copied()) {
            self.check_segment(log_id, (Asker::Flaws, offset.0.unsigned_abs()), segment, Scope::object_at(offset));
        }
    }

    /// Checks the next segment that only the store has, if it is time: its index, that all objects exist, and the bytes of one.
    /// To read all bytes each day would take longer than a day, and may cost much.
    pub(super) fn scrub_store(&mut self, now: Now) {
        let flaws = &mut self.tiering.flaws;
        let (rules, (from, offset)) = (flaws.rules, flaws.scrubbed.unwrap_or((LogId::CONTROLLER, Offset(0))));
        let is_due = *flaws.scrub_at.get_or_insert(now.monotonic.plus_ms(rules.first_ms)) <= now.monotonic;
        if !is_due || rules.bytes_per_second == 0 || self.tiering.checks.runs(from, Asker::Scrubber) {
            return;
        }
        let next = self.tiering.watches.range(from..).find_map(|(log_id, _)| {
            let (partition, raft) = self.served(*log_id)?;
            let segment = partition.remote().log.after(if *log_id == from { offset } else { Offset(0) }).first()?;
            (segment.id.base < raft.log().log_start()).then_some((*log_id, *segment))
        });
        self.tiering.flaws.scrubbed = next.map(|(log_id, segment)| (log_id, segment.end));
        let mut wait_ms = rules.pause_ms;
        if let Some((log_id, segment)) = next {
            let dice = keyed(self.config.seed, &[log_id.0, self.tiering.number]) >> 1;
            let chosen = segment.id.base.0 + i64::try_from(dice).unwrap_or(0) % (segment.end.0 - segment.id.base.0);
            let scope = Scope { present: segment.offsets(), ..Scope::object_at(Offset(chosen)) };
            self.check_segment(log_id, (Asker::Scrubber, dice), segment, scope);
            let object_bytes = u64::from(REMOTE_OBJECT_BYTES_TARGET);
            let bytes = (segment.bytes / object_bytes + 1) * REQUEST_BYTES + segment.bytes.min(object_bytes);
            wait_ms = bytes.saturating_mul(1_000) / rules.bytes_per_second;
        }
        self.tiering.flaws.scrub_at = Some(now.monotonic.plus_ms(wait_ms));
    }

    /// The objects that are missing or damaged, and then the segments that a store has not shown.
    pub(in crate::broker) fn remote_places(&self) -> impl Iterator<Item = (LogId, DamagedPlace)> {
        let place = |key: &ObjectKey, offsets: Range<Offset>, is_lost, refusal| {
            let path = format!("{REMOTE_PATH}{}/{}", self.remote_folder(key.log_id)?, key.name());
            let (partition, offsets, bytes) =
                (self.partition_name(key.log_id), offsets.start.0..offsets.end.0, key.length.into());
            Some((key.log_id, DamagedPlace { partition, path, position: 0, bytes, offsets, is_lost, is_offline: false, refusal }))
        };
        let doubts = self.tiering.watches.keys().filter_map(move |log_id| {
            let doubt = self.doubt(*log_id)?;
            place(&ObjectKey::of_index(*log_id, &doubt.segment), doubt.segment.offsets(), false, Some(doubt.sentence.clone()))
        });
        self.flaws().filter_map(move |(key, flaw, offsets)| place(key, offsets, true, flaw.refusal.clone())).chain(doubts)
    }

    /// Begins to give up the object with this offset. The leader first asks all stores once more.
    pub(in crate::broker) fn give_up_remote(&mut self, now: Now, log_id: LogId, offset: Offset) {
        if self.has_store()
            && let Some(watch) = self.watch_stores(log_id)
        {
            watch.orders.insert(offset);
            self.set_refusal(log_id, offset, None);
            self.follow_orders(now, log_id);
            return;
        }
        self.refuse_giving_up(log_id, offset, NOT_LEADER);
        if let Some(leader) = self.local.replicas.group(log_id).and_then(|raft| raft.leader())
            && leader != self.config.broker
        {
            self.send_about_store(leader, log_id, &Message::Doubt(offset));
        }
    }

    pub(super) fn refuse_giving_up(&mut self, log_id: LogId, offset: Offset, why: &str) {
        self.set_refusal(log_id, offset, Some(why));
    }

    fn set_refusal(&mut self, log_id: LogId, offset: Offset, why: Option<&str>) {
        let meant = self.flaws().filter(|(key, _, offsets)| key.log_id == log_id && offsets.start == offset);
        for key in meant.map(|(key, ..)| *key).collect::<Vec<_>>() {
            self.tiering.flaws.known.entry(key).and_modify(|flaw| flaw.refusal = why.map(str::to_owned));
        }
    }
}
