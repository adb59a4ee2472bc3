//! Repairs the holes of one replica, one after the other. An *attempt* reads the damaged row, asks all other replicas, and writes
//! the first answer that helps. The next attempt then finds the row whole.
//!
//! If attempts keep failing, the answers say why. A replica that has moved on, for example by a compaction, can send a snapshot.
//! If all have the same damage, the hole is *lost* until the operator gives it up.

use super::holding::Held;
use super::passed::{is_for_passed, is_passed};
use super::{Purpose, Replicas, inspect};
use crate::disk::{DiskAction, FileName};
use crate::ids::{BrokerId, Index, LogId, Offset, Term};
use crate::log::{Hole, Members, Part, Patch, Position, Span, majority};
use crate::mutant::Mutant;
use crate::output::Outputs;
use crate::raft::MessageKind;
use crate::raft::damage::HealingNews;
use crate::raft::repair_message::{Answer, Ask, FilePlace, RepairMessage, Verdict};
use crate::random::keyed;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Instant, Now};
use bytes::Bytes;

/// Milliseconds for which an attempt waits for answers. A late one still counts for the next attempt.
const ANSWER_MS: u64 = 1_000;
/// The pause after a failed attempt is as long as the attempts before it took, within these milliseconds. Later it is a tenth.
const PAUSE_MS: (u64, u64) = (50, 500);
/// Milliseconds between the attempts at a lost hole.
const LOST_PAUSE_MS: u64 = 30_000;
/// Milliseconds without progress on any replica, after which the replicas can't help each other.
const PATIENCE_MS: u64 = 2_000;
/// Milliseconds between two requests for a snapshot.
const RENEW_MS: u64 = 1_000;
/// Milliseconds between two hand-overs of a leader that needs a copy. It may win the next election again.
const HAND_OVER_MS: u64 = 10_000;

/// The failed attempts at one hole.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Tries {
    pub count: u32,
    /// How often a held replica has read too little to see the end of the damage.
    pub widenings: u32,
    /// When the first of them ended, after the last progress of another replica.
    since: Option<Instant>,
    pub due: Instant,
    /// What they have asked for.
    place: Option<(Index, Option<FilePlace>)>,
    /// Whether the operator has given the hole up, if it ends at this offset or before.
    given_up: Option<Offset>,
}

/// An attempt that waits for answers.
#[derive(Debug)]
pub(super) struct Attempt {
    pub hole: Hole,
    /// The damaged row, its bytes and its survey. `None` for a file without batches.
    pub read: Option<(Span, Bytes, Vec<Part>)>,
    ask: Ask,
    /// The other replicas.
    pub answers: SortedMap<BrokerId, Option<Answer>>,
    generation: Option<u64>,
    until: Instant,
}

impl Attempt {
    pub(super) fn said(&self) -> impl Iterator<Item = (BrokerId, &Answer)> {
        self.answers.iter().filter_map(|(from, answer)| Some((*from, answer.as_ref().filter(|it| it.verdict != Verdict::Later)?)))
    }

    pub(super) fn is_answered_by_all(&self) -> bool {
        self.said().count() == self.answers.len()
    }

    /// Whether a replica without damage has the records, or has moved on.
    fn has_sound_copy(&self) -> bool {
        self.said().any(|(_, answer)| answer.is_sound && matches!(answer.verdict, Verdict::Whole | Verdict::Gone))
    }

    fn gap(&self) -> Option<&Part> {
        let (span, _, parts) = self.read.as_ref()?;
        parts.iter().find(|part| part.is_gap() && Hole::of(span, part).key() == self.hole.key())
    }
}

/// What a failed attempt means.
#[derive(Debug, Clone, Copy)]
pub(super) struct Failure {
    /// Whether waiting does not help.
    pub is_final: bool,
    pub is_given_up: bool,
}

#[derive(Debug, Default)]
pub(super) enum Step {
    #[default]
    Idle,
    /// A held replica has lost all its files, and maybe its folder.
    Creating,
    /// The scan of a held replica reads.
    Scanning,
    /// It reads the row with the hole at this position.
    Reading(Span, u64),
    Asking(Box<Attempt>),
    /// It writes into this file, up to this position.
    Writing(FileName, u64),
    /// A held replica writes into the row with this entry, which its scan has passed.
    WritingPassed(Index),
}

/// The repair of one replica.
#[derive(Debug, Default)]
pub(super) struct Repair {
    pub step: Step,
    pub held: Option<Box<Held>>,
    pub tries: SortedMap<(FileName, u64), Tries>,
    /// Damage that is no hole of the log: the place at which a held replica waits, or a file with a wrong hash.
    pub unplaced: Option<Hole>,
    /// Files that the operator has heard of.
    pub named: SortedSet<FileName>,
    pub refusal: Option<&'static str>,
    /// Segments that had a foreign batch. After their repair, their hash shows whether the log's memory has it too.
    pub unhashed: SortedSet<FileName>,
    /// Donors that have been told that a batch of theirs is in doubt.
    pub hinted: SortedSet<BrokerId>,
    bytes: u64,
    /// Whether the open write has fillers.
    is_filling: bool,
    /// Whether a gap may hide a whole entry from another replica, which then takes that entry for lost.
    pub hides_entry: bool,
    has_handed_over: bool,
    renew_at: Instant,
    /// When a leader that wants a snapshot tries again to become a follower.
    hand_over_at: Instant,
}

impl Repair {
    pub(super) fn answered(&mut self, from: BrokerId, answer: Answer) {
        if let Step::Asking(attempt) = &mut self.step
            && attempt.ask.number == answer.number
            && let Some(place) = attempt.answers.get_mut(&from)
        {
            *place = Some(answer);
        }
    }
}

impl Replicas {
    /// Gives up the damage that [`Replicas::damage`] lists at this place, unless one more attempt repairs it. False if there is none.
    #[doc(hidden)]
    pub fn give_up(&mut self, file: FileName, position: u64) -> bool {
        let Some(damage) = self.damage().find(|it| (it.file, it.positions.start) == (file, position)) else { return false };
        let is_hole = |hole: &Hole| hole.key() == (file, position);
        if self.group(damage.log_id).is_some_and(|group| !group.log().holes().iter().any(is_hole)) {
            return false;
        }
        self.repair_of(damage.log_id).refusal = None;
        let tries = self.repair_of(damage.log_id).tries.entry((file, position)).or_default();
        (tries.given_up, tries.due) = (Some(damage.offsets.end), Instant(0));
        self.healing.wake(damage.log_id);
        true
    }

    pub(super) fn repair_of(&mut self, log_id: LogId) -> &mut Repair {
        self.healing.repairs.entry(log_id).or_default()
    }

    /// The newest members that this broker knows of.
    pub(super) fn repair_members(&self, log_id: LogId) -> Option<&Members> {
        self.held(log_id).map(|held| &held.members).into_iter().chain(self.recorded_members(log_id)).max_by_key(|it| it.epoch)
    }

    fn donors(&self, log_id: LogId) -> Vec<BrokerId> {
        self.repair_members(log_id).into_iter().flat_map(Members::brokers).filter(|other| *other != self.config.broker).collect()
    }

    pub(super) fn go_on_repairing(&mut self, now: Now, log_id: LogId, out: &mut Outputs) {
        // Until the broker has recorded a foreign batch, only that batch can tell of it after a crash.
        if self.healing.misled.contains(&log_id) {
            return;
        }
        let Some(repair) = self.healing.repairs.get_mut(&log_id) else { return };
        match core::mem::take(&mut repair.step) {
            Step::Idle if repair.held.is_some() => self.go_on_holding(now, log_id, out),
            Step::Idle => self.read_next_hole(now, log_id, out),
            Step::Asking(attempt) => self.weigh_answers(now, log_id, attempt, out),
            step @ (Step::Creating | Step::Scanning | Step::Reading(..) | Step::Writing(..) | Step::WritingPassed(_)) => {
                repair.step = step
            }
        }
        self.remind_leader(now, log_id);
    }

    fn read_next_hole(&mut self, now: Now, log_id: LogId, out: &mut Outputs) {
        let is_suspected = self.is_suspected(log_id);
        let (Some(group), Some(repair)) = (self.groups.get_mut(&log_id), self.healing.repairs.get_mut(&log_id)) else { return };
        if group.generation().is_none() {
            return;
        }
        group.log_mut().forget_deleted_holes();
        let log = group.log();
        // A new suspicion may have followed the snapshot before this look.
        let is_replaced = |hole: &Hole| !hole.is_lost && !group.wants_snapshot();
        repair.unplaced.take_if(|hole| !log.is_damaged() || is_replaced(hole) || log.file_length(hole.file).is_none());
        repair.tries.retain(|key, _| log.holes().binary_search_by_key(key, Hole::key).is_ok());
        if log.holes().is_empty() && repair.unplaced.is_none() && !is_suspected {
            if let Some(file) = repair.unhashed.pop_first() {
                return self.suspect(file, 0..u64::MAX);
            }
            group.log_mut().set_sound();
            group.want_snapshot(None);
            if let Some(repair) = self.healing.repairs.remove(&log_id).filter(|repair| !repair.named.is_empty()) {
                self.healing.tell(HealingNews::Repaired { log_id, label: self.label(log_id), bytes: repair.bytes });
            }
            return self.touch(log_id);
        }
        let due = |hole: &&Hole| repair.tries.get(&hole.key()).map_or(Instant(0), |tries| tries.due);
        let Some(hole) = log.holes().iter().min_by_key(due).filter(|hole| due(hole) <= now.monotonic) else { return };
        if let Some(span) = log.span_at(hole.file, hole.positions.start) {
            let action = inspect(&span);
            repair.step = Step::Reading(span, hole.positions.start);
            self.operate(log_id, action, Purpose::Repair, out);
        }
    }

    /// The disk has completed a step. `data` is `None` if the log was truncated or replaced meanwhile.
    pub(super) fn repair_step_done(&mut self, now: Now, log_id: LogId, data: Option<Bytes>) {
        self.healing.wake(log_id);
        let repair = self.repair_of(log_id);
        let reveals =
            matches!(repair.step, Step::Writing(..) | Step::WritingPassed(_)) && core::mem::take(&mut repair.hides_entry);
        if core::mem::take(&mut repair.is_filling) || reveals {
            for other in self.donors(log_id) {
                self.outbox.other(other, MessageKind::Repair.number(), RepairMessage::Filled.encode(log_id));
            }
        }
        let repair = self.repair_of(log_id);
        match (core::mem::take(&mut repair.step), &mut repair.held, data) {
            (Step::Scanning, Some(held), Some(data)) => held.scan.read_done(data),
            // The row may have further gaps.
            (Step::WritingPassed(index), Some(held), _) => held.hidden = Some(index),
            (Step::Writing(file, end), Some(held), _) => held.patched(file, end),
            (Step::Reading(span, _), Some(_), Some(data)) if is_passed(&span) => self.passed_row_read(now, log_id, span, data),
            (Step::Reading(span, _), Some(_), Some(data)) => self.held_span_read(now, log_id, span, data),
            (Step::Reading(span, position), None, Some(data)) => {
                let parts = span.survey(&data);
                self.note_survey(log_id, &span, &parts);
                let holes = parts.iter().filter(|part| part.is_gap()).map(|gap| Hole::of(&span, gap));
                if let Some(hole) = holes.into_iter().find(|hole| hole.positions.start == position) {
                    self.ask_for(now, log_id, hole, Some((span, data, parts)));
                }
            }
            (Step::Idle | Step::Creating | Step::Scanning | Step::Reading(..) | Step::Asking(_), ..)
            | (Step::Writing(..) | Step::WritingPassed(_), ..) => {}
        }
    }

    /// Asks all other replicas for the bytes of a hole.
    pub(super) fn ask_for(&mut self, now: Now, log_id: LogId, hole: Hole, read: Option<(Span, Bytes, Vec<Part>)>) {
        let count = self.repair_of(log_id).tries.entry(hole.key()).or_default().count;
        let (window, span) = (self.held(log_id).map(|_| Held::window(count)), read.as_ref().map(|(span, ..)| span));
        let archived = span.filter(|span| span.is_archived()).and_then(|span| Some((span.file.numbers()?, span.position)));
        let archived = archived.map(|((base_offset, made_by), position)| (base_offset, made_by, position));
        let size = u32::try_from(hole.positions.end - hole.positions.start).unwrap_or(u32::MAX);
        let (first, bytes) = match (span, window) {
            (None, _) => (Index(0), 0),
            (Some(span), _) if span.is_archived() => {
                let bytes =
                    self.held(log_id).map_or(span.length, |held| held.scan.archived_rest(span.position, Held::window(count)));
                (self.meta.state().logs[&log_id].start.index, bytes)
            }
            (Some(_), Some(window)) if size == 0 => (hole.first.index, window),
            // The entry after the hole may prove those before it.
            (Some(_), _) => (hole.first.index, size.saturating_add(u32::from(window.is_some() && count > 0))),
        };
        let place = hole.file.numbers().map_or([0; 2], |(offset, index)| [offset.0.unsigned_abs(), index.0]);
        let number = keyed(self.recalls.life(), &[place[0], place[1], hole.positions.start, first.0]);
        self.repair_of(log_id).tries.entry(hole.key()).or_default().place = Some((first, archived));
        let ask = Ask { number, is_new: count == 0, since: (0, 0), first, bytes, archived };
        let answers: SortedMap<_, _> = self.donors(log_id).into_iter().map(|other| (other, None)).collect();
        answers.keys().for_each(|other| self.send_ask(log_id, *other, ask));
        let (generation, until) = (self.generation(log_id), now.monotonic.plus_ms(ANSWER_MS << (count / 8).min(3)));
        self.repair_of(log_id).step = Step::Asking(Box::new(Attempt { hole, read, ask, answers, generation, until }));
        self.healing.wake(log_id);
    }

    fn send_ask(&mut self, log_id: LogId, to: BrokerId, ask: Ask) {
        if let Some(since) =
            self.repair_members(log_id).and_then(|members| members.since(self.config.broker).zip(members.since(to)))
        {
            self.outbox.other(to, MessageKind::Repair.number(), RepairMessage::Ask(Ask { since, ..ask }).encode(log_id));
        }
    }

    /// Another replica has come back, or has got as far as its own new question, so it may have bytes that it lacked.
    pub(super) fn ask_again(&mut self, now: Now, log_id: LogId, peer: BrokerId, its_ask: Option<Ask>) {
        let (is_back, its_place) = (its_ask.is_none(), its_ask.map(|ask| (ask.first, ask.archived)));
        let Some(repair) = self.healing.repairs.get_mut(&log_id) else { return };
        // A held replica can't go on with another hole meanwhile.
        let is_urgent = is_back || repair.held.is_some();
        for tries in repair.tries.values_mut().filter(|tries| tries.place != its_place) {
            (tries.since, tries.due) = (None, if is_urgent { now.monotonic } else { tries.due });
        }
        if let Step::Asking(attempt) = &mut repair.step
            && let Some(answer) = attempt.answers.get_mut(&peer)
            && (is_back || is_urgent && answer.take_if(|answer| answer.verdict != Verdict::Whole).is_some())
        {
            let ask = Ask { is_new: false, ..attempt.ask };
            self.send_ask(log_id, peer, ask);
        }
        self.healing.wake(log_id);
    }

    fn weigh_answers(&mut self, now: Now, log_id: LogId, mut attempt: Box<Attempt>, out: &mut Outputs) {
        let is_deleted = self.group(log_id).is_some_and(|group| group.log().file_length(attempt.hole.file).is_none());
        if is_deleted || attempt.generation != self.generation(log_id) {
            return self.healing.wake(log_id);
        }
        if self.bound_lost_end(log_id, &attempt) {
            return self.healing.wake(log_id);
        }
        let is_open = attempt.answers.iter().any(|(from, answer)| answer.is_none() && !self.healing.down.contains(from));
        let waits = is_open && now.monotonic < attempt.until;
        let answers = self.sift(log_id, &mut attempt, waits);
        if !self.repair_of(log_id).has_handed_over {
            let sound = attempt.said().filter(|(_, answer)| answer.is_sound).map(|(from, _)| from);
            self.repair_of(log_id).has_handed_over = self.hand_over(log_id, sound);
        }
        let is_passed = self.held(log_id).is_some() && is_for_passed(&attempt);
        // A replica with the right command may still be busy with its own earlier damage.
        // The attempts at a passed row share the patience of the place at which the scan waits.
        let tries = self.repair_of(log_id).tries.iter().filter(|(key, _)| is_passed || **key == attempt.hole.key());
        let since = tries.filter_map(|(_, tries)| tries.since).min();
        // A failed attempt at the tail would truncate the log.
        let is_at_tail = self.held(log_id).is_some_and(|held| held.scan.is_at_tail());
        let is_choosy = !is_at_tail && since.is_none_or(|since| now.monotonic < since.plus_ms(PATIENCE_MS));
        let doubtful = || if waits { None } else { self.find_patch(log_id, &attempt, true, is_choosy) };
        if let Some((file, patch)) = self.find_patch(log_id, &attempt, false, is_choosy).or_else(doubtful) {
            // The patch of a missing file takes space.
            if log_id != LogId::CONTROLLER && patch.data.len() as u64 > self.disk.room.spare_bytes(log_id) {
                self.repair_of(log_id).tries.entry(attempt.hole.key()).or_default().due = now.monotonic.plus_ms(PAUSE_MS.1);
                return self.healing.wake(log_id);
            }
            self.healing.totals.bytes_repaired += patch.data.len() as u64;
            self.repair_of(log_id).bytes += patch.data.len() as u64;
            self.write_patch(log_id, file, patch, out);
            if is_passed {
                self.repair_of(log_id).step = Step::WritingPassed(attempt.hole.first.index);
            }
            return;
        }
        if waits {
            attempt.answers = answers;
            return self.repair_of(log_id).step = Step::Asking(attempt);
        }
        if is_passed {
            return self.healing.wake(log_id);
        }
        let tries = self.repair_of(log_id).tries.entry(attempt.hole.key()).or_default();
        let waited_ms = (now.monotonic.0 - tries.since.get_or_insert(now.monotonic).0) / 1000;
        let is_final = waited_ms >= PATIENCE_MS || attempt.answers.is_empty();
        let is_given_up = tries.given_up.take_if(|_| is_final).is_some_and(|end| attempt.hole.end.offset <= end);
        let pause_ms = waited_ms.clamp(PAUSE_MS.0, PAUSE_MS.1).max(LOST_PAUSE_MS.min(waited_ms / 10));
        (tries.count, tries.due) = (tries.count.saturating_add(1), now.monotonic.plus_ms(pause_ms));
        let is_refused = is_given_up && attempt.read.is_some() && attempt.has_sound_copy();
        if is_refused {
            self.write_fillers(log_id, &attempt.hole, Err("another replica has a whole log, which this one can copy"), out);
        }
        let failure = Failure { is_final, is_given_up: is_given_up && !is_refused };
        let is_lost = match self.held(log_id) {
            Some(_) => self.held_attempt_failed(now, log_id, &attempt, failure, out),
            None => self.attempt_failed(log_id, &attempt, failure, out),
        };
        if is_lost {
            self.repair_of(log_id).tries.entry(attempt.hole.key()).or_default().due = now.monotonic.plus_ms(LOST_PAUSE_MS);
        }
        self.healing.wake(log_id);
    }

    /// With `is_choosy`, it takes nothing from a damaged replica that this one's own bytes put in doubt.
    fn find_patch(&self, log_id: LogId, attempt: &Attempt, is_second_choice: bool, is_choosy: bool) -> Option<(FileName, Patch)> {
        let (span, own, parts) = attempt.read.as_ref()?;
        // Another replica may still have the records that one has given up. And commands have no offsets, so a damaged replica
        // may have one in the place of another.
        let is_doubtful = |it: &Answer| {
            it.donation.has_fillers() || !it.is_sound && (log_id == LogId::CONTROLLER || it.donation.has_private_batches())
        };
        let is_contradicted = || {
            attempt.said().any(|(_, it)| {
                !is_doubtful(it) && it.verdict == Verdict::Whole && it.donation.settled >= attempt.hole.first.index
            })
        };
        if is_second_choice && log_id == LogId::CONTROLLER && is_contradicted() {
            return None;
        }
        let mut answers = attempt.said().map(|(_, it)| it).filter(|it| is_doubtful(it) == is_second_choice);
        if span.is_archived() {
            let merge = |other| span.merge(own, other).or_else(|| self.held(log_id)?.scan.hashed(span)?.merge(own, other));
            return answers.find_map(|it| Some((span.file, merge(&it.donation.entries.first()?.1)?)));
        }
        let held = self.held(log_id).filter(|_| !is_passed(span));
        let gap = if held.is_some() { parts.first() } else { attempt.gap() };
        let before = gap.and_then(|gap| parts.iter().find(|part| part.bytes.end == gap.bytes.start)?.batch);
        let crc_before = held.map_or(before.map_or(0, |batch| batch.own_crc()), |held| held.scan.crc_before());
        let follows = |it: &Answer| it.donation.begins_segment || it.donation.follows(crc_before);
        // The batch before the gap may be a misdirected one. In the controller's log, a donor waits until it can tell.
        let doubts_start = log_id != LogId::CONTROLLER
            && crc_before != 0
            && (is_choosy || attempt.said().any(|(_, it)| it.is_sound && !follows(it)));
        let may_be_shifted = |patch: &Patch| doubts_start && gap.is_some_and(|gap| span.may_be_shifted(own, gap, patch));
        let choose = |it: &Answer, patch: Patch| {
            let is_suspect =
                it.donation.crc_before == 0 && may_be_shifted(&patch) || is_choosy && span.has_other_records(own, &patch);
            if is_suspect && !it.is_sound {
                return None;
            }
            if is_choosy && is_second_choice { span.uncontradicted(own, patch) } else { Some(patch) }
        };
        if let Some(held) = held {
            return answers.find_map(|it| {
                let (file, patch) = held.scan.prove(span, own, parts, &it.donation)?;
                Some((file, if file == span.file { choose(it, patch)? } else { patch }))
            });
        }
        let log = self.group(log_id).map(|group| group.log()).or_else(|| Some(self.held(log_id)?.scan.log()))?;
        let gap = gap?;
        let in_memory = (gap.first.index.0..gap.end.index.0).map(Index).filter_map(|index| Some((index, log.entry(index)?)));
        let mut answers = answers.filter(|it| !gap.is_first_sure || follows(it));
        let patch = span.place(own, gap, &in_memory.collect::<Vec<_>>()).filter(|patch| !may_be_shifted(patch));
        Some((span.file, patch.or_else(|| answers.find_map(|it| choose(it, span.place(own, gap, &it.donation.entries)?)))?))
    }

    pub(super) fn write_patch(&mut self, log_id: LogId, file: FileName, patch: Patch, out: &mut Outputs) {
        let repair = self.repair_of(log_id);
        repair.step = Step::Writing(file, patch.end());
        repair.tries.values_mut().filter(|tries| tries.given_up.is_none()).for_each(|tries| tries.since = None);
        self.operate(log_id, DiskAction::Overwrite { file, position: patch.position, data: patch.data }, Purpose::Repair, out);
    }

    /// Writes the fillers for a hole that the operator has given up.
    pub(super) fn write_fillers(&mut self, log_id: LogId, hole: &Hole, fillers: Result<Patch, &'static str>, out: &mut Outputs) {
        let damage = self.describe(log_id, hole);
        match fillers {
            Ok(patch) => {
                self.repair_of(log_id).is_filling = true;
                self.repair_of(log_id).tries.remove(&hole.key());
                self.healing.tell(HealingNews::GivenUp(damage));
                self.write_patch(log_id, hole.file, patch, out);
            }
            Err(why) => {
                self.repair_of(log_id).refusal = Some(why);
                self.healing.tell(HealingNews::NotGivenUp(damage, why));
            }
        }
    }

    /// Returns whether the hole is lost.
    fn attempt_failed(&mut self, log_id: LogId, attempt: &Attempt, failure: Failure, out: &mut Outputs) -> bool {
        let (Some(group), Some((span, ..))) = (self.groups.get_mut(&log_id), &attempt.read) else { return false };
        let hole = &attempt.hole;
        if failure.is_given_up {
            let fillers = attempt.gap().and_then(|gap| span.fill(gap, Term::BIRTH));
            self.write_fillers(log_id, hole, fillers.ok_or("no batches fit into the damaged bytes"), out);
            return false;
        }
        let is_settled = span.is_archived() || hole.first.index <= group.log().settled();
        let has_moved_on = |answer: &Answer| {
            answer.verdict == Verdict::Gone || answer.verdict == Verdict::Whole && answer.is_sound && is_settled
        };
        let others = attempt.said().filter(|(from, it)| group.members().is_voter(*from) && it.verdict != Verdict::Damaged);
        if !is_settled && others.count() >= majority(group.members().voters().count()) {
            group.abstain(&self.config, hole.first.index);
            self.touch(log_id);
        } else if !failure.is_final {
            return false;
        } else if attempt.said().any(|(_, answer)| has_moved_on(answer)) && !self.config.mutant.is(Mutant::DamageNeverCopied) {
            self.want_snapshot(log_id, hole);
            self.hand_over(log_id, attempt.said().filter(|(_, answer)| has_moved_on(answer)).map(|(from, _)| from));
        } else if attempt.is_answered_by_all() {
            if let Some(hole) = group.log_mut().set_lost(hole.key()) {
                self.healing.tell(HealingNews::Lost(self.describe(log_id, &hole)));
            }
            // A replica that is behind may still come to have the bytes.
            return attempt.said().all(|(_, answer)| answer.verdict == Verdict::Damaged);
        }
        false
    }

    /// A file has only whole batches, but not those that were written.
    pub(super) fn found_other_batches(&mut self, log_id: LogId, hole: Hole) {
        let Some(group) = self.groups.get_mut(&log_id) else { return };
        group.log_mut().suspect();
        let (others, hole) = (group.voters(), Hole { is_lost: !group.has_followers(), ..hole });
        self.found(log_id, &hole);
        if !hole.is_lost {
            self.healing.misled.insert(log_id);
            self.want_snapshot(log_id, &hole);
            self.hand_over(log_id, others.into_iter());
        }
        self.repair_of(log_id).unplaced = Some(hole);
    }

    fn want_snapshot(&mut self, log_id: LogId, hole: &Hole) {
        if let Some(group) = self.groups.get_mut(&log_id).filter(|group| !group.wants_snapshot()) {
            group.want_snapshot(Some(Position { term: Term::BIRTH, index: Index::BIRTH }));
            self.healing.totals.copies += 1;
            self.healing.tell(HealingNews::Copying(self.describe(log_id, hole)));
        }
    }

    fn remind_leader(&mut self, now: Now, log_id: LogId) {
        let Some(group) = self.groups.get(&log_id).filter(|group| group.wants_snapshot()) else { return };
        let Some(repair) = self.healing.repairs.get_mut(&log_id).filter(|repair| repair.renew_at <= now.monotonic) else {
            return;
        };
        if let Some(leader) = group.renewer() {
            repair.renew_at = now.monotonic.plus_ms(RENEW_MS);
            self.outbox.other(leader, MessageKind::Repair.number(), RepairMessage::Renew.encode(log_id));
        } else if group.is_leader() && repair.unplaced.is_some() && repair.hand_over_at <= now.monotonic {
            // A new leader does not know yet which follower can take over.
            let pause_ms = if self.hand_over(log_id, group.voters().into_iter()) { HAND_OVER_MS } else { RENEW_MS };
            self.repair_of(log_id).hand_over_at = now.monotonic.plus_ms(pause_ms);
        }
    }

    /// Hands the leadership to the first of these replicas that can take it. Returns whether there was one.
    fn hand_over(&mut self, log_id: LogId, mut others: impl Iterator<Item = BrokerId>) -> bool {
        let Some(group) = self.groups.get_mut(&log_id).filter(|group| group.is_leader()) else { return false };
        let is_handed = others.any(|to| to != self.config.broker && group.hand_to_donor(&self.config, to));
        self.touch(log_id);
        is_handed
    }
}
