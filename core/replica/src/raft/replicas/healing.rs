//! Finds damage in the files of this broker's replicas, and repairs it from the other replicas.
//!
//! All replicas store the same batches, byte for byte. So a repair writes the right bytes over the wrong ones, and changes nothing
//! else: no entry is truncated, and no vote forgotten. A crash in between leaves the same damage, or less.
//!
//! | file | what |
//! |---|---|
//! | `checking` | reads files and notes their holes |
//! | `scrubbing` | has all files checked, slowly |
//! | `comparing` | finds whole batches that the other replicas don't have |
//! | `summing` | reads the checksums for that |
//! | `repairing` | asks the other replicas for the bytes of a hole |
//! | `vouching` | decides which of their batches to believe |
//! | `holding` | the same for a replica that startup could not read |
//! | `donating` | answers such questions |
//!
//! Source: Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018;
//! `core/decisions/2026-12-29-damage-is-repaired-in-place.md`.

mod checking;
mod comparing;
mod donating;
mod holding;
mod passed;
mod repairing;
mod scrubbing;
mod summing;
mod vouching;

use self::checking::{Check, Checking};
use self::comparing::Comparing;
use self::repairing::Repair;
use self::scrubbing::Scrubber;
use self::summing::Summing;
use super::Replicas;
use crate::disk::{DiskAction, FileName};
use crate::ids::{BrokerId, DiskId, LogId};
use crate::limits::{HEALING_NEWS_MAX, HEALING_OPERATIONS_MAX};
use crate::log::{Hole, Span};
use crate::output::Outputs;
use crate::raft::damage::{Damage, HealingNews, HealingTotals};
use crate::raft::disk_queue::Owner;
use crate::raft::group::Finding;
use crate::raft::repair_message::{Answer, Ask, RepairMessage};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Instant, Now};
use bytes::Bytes;

/// Milliseconds between two looks at the timers of all repairs.
const LOOK_MS: u64 = 50;

/// Why a disk operation runs.
#[derive(Debug)]
enum Purpose {
    Check(Checking),
    /// It deletes or overwrites a damaged file without batches.
    Rewrite(FileName),
    /// The log's repair waits for it.
    Repair,
    /// It reads for this broker.
    Donate(BrokerId, Ask, Span),
    Sum(Summing),
}

/// All checks and repairs of a broker.
#[derive(Debug, Default)]
pub(super) struct Healing {
    repairs: SortedMap<LogId, Box<Repair>>,
    /// Repairs that may have a step to take.
    ready: SortedSet<LogId>,
    /// Files in which a read has met damage.
    suspects: SortedMap<(LogId, FileName), Check>,
    scrubber: Scrubber,
    comparing: Comparing,
    /// The newest question of each other replica.
    asked: SortedMap<(LogId, BrokerId), Ask>,
    /// With the generation of the log when they began.
    operations: SortedMap<DiskId, (LogId, Option<u64>, Purpose)>,
    /// Brokers whose connection has broken.
    down: SortedSet<BrokerId>,
    /// Replicas that were offline because of damage, until the broker takes them.
    reopened: Vec<LogId>,
    /// Logs that may have had a foreign batch, until the broker has recorded that.
    misled: SortedSet<LogId>,
    news: Vec<HealingNews>,
    totals: HealingTotals,
    look_at: Instant,
    pub(super) has_work: bool,
}

impl Healing {
    fn tell(&mut self, news: HealingNews) {
        if self.news.len() < HEALING_NEWS_MAX {
            self.news.push(news);
        }
    }

    fn count_found(&mut self) {
        self.totals.found += 1;
        self.totals.scrubbing.iter_mut().for_each(|pass| pass.found += 1);
    }

    fn wake(&mut self, log_id: LogId) {
        self.ready.insert(log_id);
        self.has_work = true;
    }

    /// Ends all work on a replica that is removed, or whose folder has failed.
    pub(super) fn end(&mut self, log_id: LogId) {
        self.repairs.remove(&log_id);
        self.comparing.end(log_id);
        self.suspects.retain(|_, check| check.log_id != log_id);
        self.operations.retain(|_, (other, ..)| *other != log_id);
    }
}

impl Replicas {
    /// The damage that this broker knows of.
    pub fn damage(&self) -> impl Iterator<Item = Damage> {
        let repaired = self.healing.repairs.iter().flat_map(|(log_id, repair)| {
            let holes = self.group(*log_id).map_or(&[][..], |group| group.log().holes());
            holes.iter().chain(&repair.unplaced).map(|hole| self.describe(*log_id, hole))
        });
        repaired.chain(self.ties())
    }

    /// The replicas that are being checked or repaired, or have lost records.
    #[doc(hidden)]
    pub fn damaged_logs(&self) -> impl Iterator<Item = LogId> {
        let repairs = &self.healing.repairs;
        repairs.keys().copied().chain(self.healing.comparing.tied_logs().filter(|log_id| !repairs.contains_key(log_id)))
    }

    /// The logs that have had a batch of another partition. Their repairs wait until the caller has recorded and removed them.
    #[doc(hidden)]
    pub fn misled_logs(&mut self) -> &mut SortedSet<LogId> {
        &mut self.healing.misled
    }

    /// The logs whose replicas differ without a majority.
    #[doc(hidden)]
    pub fn tied_logs(&self) -> impl Iterator<Item = LogId> {
        self.healing.comparing.tied_logs()
    }

    /// Counters of repairs, and the state of the scrubber.
    pub fn healing_totals(&self) -> HealingTotals {
        HealingTotals {
            replicas_damaged: self.damaged_logs().count(),
            uncompared: self.healing.comparing.owed(),
            ..self.healing.totals
        }
    }

    /// Takes the steps of repairs and scrubs, for the operator.
    pub fn take_healing_news(&mut self) -> Vec<HealingNews> {
        core::mem::take(&mut self.healing.news)
    }

    /// Takes a replica that was offline because of damage, and takes part again.
    #[doc(hidden)]
    pub fn take_reopened(&mut self) -> Option<LogId> {
        self.healing.reopened.pop()
    }

    #[doc(hidden)]
    pub fn label(&self, log_id: LogId) -> String {
        self.meta.label(log_id).unwrap_or_default().to_owned()
    }

    fn describe(&self, log_id: LogId, hole: &Hole) -> Damage {
        let (label, positions, offsets) = (self.label(log_id), hole.positions.clone(), hole.first.offset..hole.end.offset);
        let refusal = self.healing.repairs.get(&log_id).and_then(|repair| repair.refusal);
        let refusal = refusal.or((self.healing.misled.contains(&log_id) && !hole.is_lost).then_some(crate::raft::NOT_RECORDED));
        Damage {
            log_id,
            label,
            file: hole.file,
            positions,
            offsets,
            is_lost: hole.is_lost,
            is_offline: self.is_offline(log_id),
            refusal,
        }
    }

    /// Counts new damage, and names each file once. Disks seldom fail in one place only, so the scrubber begins.
    fn found(&mut self, log_id: LogId, hole: &Hole) {
        self.healing.count_found();
        self.healing.scrubber.alarm();
        if self.healing.repairs.entry(log_id).or_default().named.insert(hole.file) {
            self.healing.tell(HealingNews::Found(self.describe(log_id, hole)));
        }
        self.healing.wake(log_id);
    }

    /// Takes the damage that a group has met.
    pub(super) fn take_finding(&mut self, log_id: LogId, finding: Finding) {
        match finding {
            Finding::Own(file, positions) => self.suspect(file, positions),
            Finding::Copied(file, position, leader) => {
                let damage = self.describe(log_id, &Hole::somewhere_in(file, position..position));
                self.healing.tell(HealingNews::CopyRefused(damage, leader));
            }
        }
    }

    pub(super) fn repair_message(&mut self, now: Now, from: BrokerId, body: Bytes) {
        let Some((log_id, message)) = RepairMessage::decode(body) else { return self.dropped.frames += 1 };
        // A comparison waits for the answer of a broker that has no such replica yet.
        if self.recorded_members(log_id).is_none() && !matches!(message, RepairMessage::Question(_)) {
            return self.dropped.unknown_log += 1;
        }
        match message {
            RepairMessage::Ask(ask) => {
                self.healing.asked.insert((log_id, from), ask);
                self.healing.has_work = true;
                if ask.is_new {
                    self.ask_again(now, log_id, from, Some(ask));
                }
            }
            RepairMessage::Answer(answer) => self.answered(log_id, from, answer),
            RepairMessage::Question(question) => {
                self.healing.comparing.take_question(from, log_id, question);
                self.healing.has_work = true;
            }
            RepairMessage::Sums(sums) => {
                self.healing.comparing.take_answer(from, sums);
                self.healing.has_work = true;
            }
            RepairMessage::Hint(index) => self.take_hint(log_id, index),
            RepairMessage::Filled => self.ask_again(now, log_id, from, None),
            RepairMessage::Renew => {
                if let Some(group) = self.groups.get_mut(&log_id).filter(|group| group.is_leader()) {
                    group.renew_follower(from);
                    self.touch(log_id);
                }
            }
            RepairMessage::Refuse((base_offset, base_index, position)) => {
                let archived = FileName::Archive { log_id, base_offset, made_by: base_index, pass: 0 };
                for file in [archived, FileName::Segment { log_id, base_offset, base_index }] {
                    self.suspect(file, position..u64::MAX);
                }
            }
        }
    }

    fn answered(&mut self, log_id: LogId, from: BrokerId, answer: Answer) {
        self.healing.totals.bytes_fetched += answer.donation.entries.iter().map(|(_, data)| data.len() as u64).sum::<u64>();
        if let Some(repair) = self.healing.repairs.get_mut(&log_id) {
            repair.answered(from, answer);
            self.healing.wake(log_id);
        }
    }

    /// The connection to a peer has broken or is back.
    pub(super) fn donor_changed(&mut self, now: Now, peer: BrokerId, is_up: bool) {
        if !is_up {
            self.healing.down.insert(peer);
            return;
        }
        self.healing.down.remove(&peer);
        for log_id in self.healing.repairs.keys().copied().collect::<Vec<_>>() {
            self.ask_again(now, log_id, peer, None);
        }
    }

    pub(super) fn tick_healing(&mut self, now: Now) {
        let healing = &mut self.healing;
        healing.has_work |= healing.scrubber.is_due(now.monotonic) || healing.comparing.is_due(now.monotonic);
        if !healing.repairs.is_empty() && healing.look_at <= now.monotonic {
            healing.look_at = now.monotonic.plus_ms(LOOK_MS);
            healing.ready.extend(healing.repairs.keys().copied());
            healing.has_work = true;
        }
    }

    /// Takes all steps that need not wait.
    pub(super) fn heal(&mut self, now: Now, out: &mut Outputs) {
        while self.healing.operations.len() < self.shard.part_of(HEALING_OPERATIONS_MAX) {
            if let Some(((log_id, from), ask)) = self.healing.asked.pop_first() {
                self.donate(log_id, from, ask, out);
            } else if let Some(log_id) = self.healing.ready.pop_first() {
                self.go_on_repairing(now, log_id, out);
            } else if let Some(((from, log_id), question)) = self.healing.comparing.asked.pop_first() {
                self.answer_question(log_id, from, question, out);
            } else if !self.go_on_checking(now, out) && !self.go_on_comparing(now, out) {
                break;
            }
        }
        self.healing.has_work = false;
    }

    /// Starts a disk operation. The log deletes and truncates no file until it is complete.
    fn operate(&mut self, log_id: LogId, action: DiskAction, purpose: Purpose, out: &mut Outputs) {
        let id = self.disk.issue(Owner::Healing(log_id), action, out);
        let generation = self.groups.get_mut(&log_id).and_then(|group| {
            group.read_started(id);
            group.generation()
        });
        self.healing.operations.insert(id, (log_id, generation, purpose));
    }

    /// Such an operation is complete. `data` has the bytes of a read.
    pub(super) fn healing_done(&mut self, now: Now, log_id: LogId, id: DiskId, data: Bytes, out: &mut Outputs) {
        self.healing.has_work = true;
        match self.groups.get_mut(&log_id).map(|group| group.mending_done(id)) {
            Some(true) => self.touch(log_id),
            Some(false) => {}
            None => self.operation_of_removed(log_id, out),
        }
        let Some((_, generation, purpose)) = self.healing.operations.remove(&id) else { return };
        let data = (generation == self.generation(log_id)).then_some(data);
        match purpose {
            Purpose::Check(checking) => self.checked(checking, data, out),
            Purpose::Rewrite(file) => self.rewritten(log_id, file),
            Purpose::Sum(summing) => self.sums_read(log_id, summing, data),
            Purpose::Repair => self.repair_step_done(now, log_id, data),
            Purpose::Donate(to, ask, span) => self.donation_read(log_id, to, ask, &span, data),
        }
    }

    fn generation(&self, log_id: LogId) -> Option<u64> {
        self.group(log_id)?.generation()
    }
}

fn inspect(span: &Span) -> DiskAction {
    DiskAction::Inspect { file: span.file, position: span.position, length: span.length }
}
