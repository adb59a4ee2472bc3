//! Compares the committed batches of a replica with those of the others. That finds a batch of another log whose offset, length
//! and CRC are all valid.
//!
//! A replica asks the others for the CRCs of a range of entries. Entries have the same index everywhere, so segment borders and
//! log starts play no part. A replica that knows one of the asker's hashes says so, and nobody reads anything. A compaction gives
//! the same files on all replicas, so archived files are compared by their hashes if they have the same name.
//!
//! Each replica judges only itself. A batch for which a majority has another CRC is *foreign*: the log treats it as a hole. A
//! difference without a majority is a *tie*: the replica reports it, changes nothing, and asks again later.
//!
//! If too few replicas can answer, the rest of the comparison is *owed*, and is tried again and again.
//!
//! A shard has one open question, which takes one read of each replica at most.

use super::Replicas;
use super::summing::Summed;
use crate::disk::FileName;
use crate::ids::{BrokerId, Index, LogId, Offset};
use crate::limits::SHARDS_MAX;
use crate::log::{Hole, majority};
use crate::mutant::Mutant;
use crate::output::Outputs;
use crate::raft::MessageKind;
use crate::raft::comparison_message::{NAMES_MAX, Question, Subject, Sums};
use crate::raft::damage::{Damage, HealingNews, NO_MAJORITY};
use crate::raft::repair_message::RepairMessage;
use crate::random::keyed;
use crate::sorted::SortedMap;
use crate::time::{Instant, Now};
use core::ops::Range;
use ottla_base::levels::COMPARISON_LEVEL;
use std::collections::VecDeque;

/// Milliseconds for which a question waits for answers.
const ANSWER_MS: u64 = 3_000;
/// Milliseconds for which later questions don't wait for a broker that has not answered, unless it does.
const SILENCE_MS: u64 = 30_000;
/// The first and the longest pause between two looks at a tie, in milliseconds. Each is twice as long as the one before.
const TIE_PAUSE_MS: (u64, u64) = (250, 8_000);
/// Milliseconds from a comparison that has too few answers to the next try at an owed one.
const OWED_PAUSE_MS: u64 = 1_000;
/// At most so many comparisons wait. The next pass of the scrubber makes up for further ones.
const TASKS_MAX: usize = 256;

/// Why a replica compares.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Reason {
    /// The scrubber has read its files.
    Scrub,
    /// Gaps or fillers have kept the scrubber from checking the hash of a segment.
    Unhashed,
    /// This segment has another hash than the log knows. If no batch turns out to be foreign, the log's memory is wrong.
    OtherHash(Hole),
    /// Another replica has seen a difference.
    Hint,
    /// The replica looks at a tie again.
    Tie,
}

/// The batches that a comparison has not reached yet.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Task {
    log_id: LogId,
    reason: Reason,
    /// The archived files from this offset on come first.
    files: Option<Offset>,
    entries: Range<Index>,
    has_hinted: bool,
    has_found: bool,
    was_owed: bool,
}

/// A question that waits for answers, and then for this replica's own checksums.
#[derive(Debug)]
struct Asking {
    task: Task,
    number: u64,
    answers: SortedMap<BrokerId, Option<Sums>>,
    until: Instant,
    own: Option<Vec<Summed>>,
    is_reading: bool,
    generation: Option<u64>,
}

/// The first place of a log at which the replicas differ without a majority.
#[derive(Debug)]
struct Tie {
    /// It is lost if all replicas have said what they have.
    place: Hole,
    /// A replica that has another batch.
    other: BrokerId,
    /// The operator hears of it after the second look, because a repair may be about to give a third replica its batch back.
    looks: u32,
    due: Instant,
}

/// All comparisons of a broker.
#[derive(Debug, Default)]
pub(super) struct Comparing {
    tasks: VecDeque<Task>,
    asking: Option<Asking>,
    questions: u64,
    ties: SortedMap<LogId, Tie>,
    silent: SortedMap<BrokerId, Instant>,
    /// By log, and by whether the task has to read all its batches.
    owed: SortedMap<(LogId, bool), Task>,
    /// When the next owed comparison begins, and the key of the last one. They take turns.
    owed_at: Instant,
    last_owed: Option<(LogId, bool)>,
    /// The newest questions of the other brokers.
    pub asked: SortedMap<(BrokerId, LogId), Question>,
    differences: u64,
}

impl Comparing {
    fn all_tasks(&self) -> impl Iterator<Item = &Task> {
        self.tasks.iter().chain(self.asking.as_ref().map(|asking| &asking.task))
    }

    /// Whether the scrubber has to wait for a result.
    pub(super) fn is_busy(&self) -> bool {
        self.all_tasks().any(|task| task.reason != Reason::Tie) || self.ties.values().any(|tie| tie.looks < 2)
    }

    /// Whether a segment of this log has a wrong hash, and the replica does not know why yet.
    pub(super) fn is_searching(&self, log_id: LogId) -> bool {
        self.all_tasks().any(|task| task.log_id == log_id && matches!(task.reason, Reason::OtherHash(_)))
    }

    pub(super) fn is_due(&self, now: Instant) -> bool {
        self.all_tasks().next().is_some()
            || self.ties.values().any(|tie| tie.due <= now)
            || !self.owed.is_empty() && self.owed_at <= now
    }

    /// The number of comparisons that have lacked answers, and have not been completed since.
    pub(super) fn owed(&self) -> usize {
        self.owed.len() + self.all_tasks().filter(|task| task.was_owed).count()
    }

    /// Keeps the rest of a comparison for later, together with what its log owes already.
    fn owe(&mut self, now: Instant, task: &Task) {
        self.owed_at = now.plus_ms(OWED_PAUSE_MS);
        let is_unhashed = task.reason == Reason::Unhashed;
        let reason = if is_unhashed { Reason::Unhashed } else { Reason::Scrub };
        let anew = || Task { reason, has_hinted: false, was_owed: true, ..task.clone() };
        let owed = self.owed.entry((task.log_id, is_unhashed)).or_insert_with(anew);
        owed.files = owed.files.or(task.files).map(|_| Offset(0));
        owed.entries = owed.entries.start.min(task.entries.start)..owed.entries.end.max(task.entries.end);
    }

    /// Begins an owed comparison, if it is time.
    fn take_up_owed(&mut self, now: Instant) -> bool {
        if now < self.owed_at || !self.tasks.is_empty() {
            return false;
        }
        let later = self.last_owed.and_then(|last| self.owed.range(last..).map(|(key, _)| *key).find(|it| *it != last));
        self.last_owed = later.or_else(|| self.owed.keys().next().copied());
        self.tasks.extend(self.last_owed.and_then(|key| self.owed.remove(&key)));
        !self.tasks.is_empty()
    }

    /// Has all ties looked at before further logs, because the operator may have repaired them.
    pub(super) fn hurry_ties(&mut self) {
        self.ties.values_mut().filter(|tie| tie.looks >= 2).for_each(|tie| tie.due = Instant(0));
    }

    /// The logs with a tie that the operator has heard of.
    pub(super) fn tied_logs(&self) -> impl Iterator<Item = LogId> {
        self.ties.iter().filter(|(_, tie)| tie.looks >= 2).map(|(log_id, _)| *log_id)
    }

    /// Each shard of the other broker may have a question open.
    pub(super) fn take_question(&mut self, from: BrokerId, log_id: LogId, question: Question) {
        if self.asked.range((from, LogId(0))..=(from, LogId(u64::MAX))).count() < SHARDS_MAX {
            self.asked.insert((from, log_id), question);
        }
    }

    pub(super) fn take_answer(&mut self, from: BrokerId, sums: Sums) {
        self.silent.remove(&from);
        let asking = self.asking.as_mut().filter(|asking| asking.number == sums.number);
        if let Some(place) = asking.and_then(|asking| asking.answers.get_mut(&from)) {
            *place = Some(sums);
        }
    }

    pub(super) fn take_own(&mut self, number: u64, own: Vec<Summed>) {
        if let Some(asking) = self.asking.as_mut().filter(|asking| asking.number == number) {
            asking.own = Some(own);
        }
    }

    pub(super) fn end(&mut self, log_id: LogId) {
        self.tasks.retain(|task| task.log_id != log_id);
        self.asking.take_if(|asking| asking.task.log_id == log_id);
        self.ties.remove(&log_id);
        self.owed.retain(|_, task| task.log_id != log_id);
    }
}

/// Whether later answers may say more: no other replica has the batches yet, or silent ones are needed for a majority.
fn lacks_answers(answers: &SortedMap<BrokerId, Option<Sums>>, own: &[Summed]) -> bool {
    let is_whole = |own: &Summed| own.as_ref().is_some_and(|(_, sum)| *sum != 0);
    let has_gap = |answer: &Sums| answer.sums.iter().zip(own).any(|(its, own)| *its == 0 && is_whole(own));
    let heard = || answers.values().flatten().filter(|answer| answer.until != Index(u64::MAX));
    let needed = if answers.values().any(Option::is_none) { majority(answers.len() + 1) - 1 } else { 1 };
    heard().count() < answers.len() && heard().filter(|answer| !has_gap(answer)).count() < needed
}

impl Replicas {
    /// How many differences between replicas this broker has seen since its start.
    #[doc(hidden)]
    pub fn differences_seen(&self) -> u64 {
        self.healing.comparing.differences
    }

    /// The ties, as damage.
    pub(super) fn ties(&self) -> impl Iterator<Item = Damage> {
        let comparing = &self.healing.comparing;
        comparing
            .tied_logs()
            .map(|log_id| Damage { refusal: Some(NO_MAJORITY), ..self.describe(log_id, &comparing.ties[&log_id].place) })
    }

    /// Whether there are other replicas, and all brokers know the messages.
    pub(super) fn may_compare(&self, log_id: LogId) -> bool {
        self.level() >= COMPARISON_LEVEL && self.group(log_id).is_some_and(|group| group.has_followers())
    }

    /// Has the archived files from an offset on compared, and then these entries. False if that is not possible.
    pub(super) fn compare(&mut self, log_id: LogId, reason: Reason, files: Option<Offset>, entries: Range<Index>) -> bool {
        let Some(log) = self.comparable_log(log_id).filter(|_| self.may_compare(log_id)) else { return false };
        let entries = entries.start..entries.end.min(Index(log.settled().0 + 1));
        let task = Task { log_id, reason, files, entries, has_hinted: false, has_found: false, was_owed: false };
        let tasks = &mut self.healing.comparing.tasks;
        if tasks.len() < TASKS_MAX && !tasks.contains(&task) {
            tasks.push_back(task);
            self.healing.has_work = true;
            return true;
        }
        tasks.contains(&task)
    }

    /// Has the place at an entry compared, or the archive for index 0.
    fn compare_at(&mut self, log_id: LogId, reason: Reason, index: Index) -> bool {
        self.compare(log_id, reason, (index == Index(0)).then_some(Offset(0)), index..Index(index.0.saturating_add(1)))
    }

    /// Another replica has another batch at this entry than this one, or another archived file.
    pub(super) fn take_hint(&mut self, log_id: LogId, index: Index) {
        if let Some(span) = self.comparable_log(log_id).and_then(|log| log.span_of(index)) {
            self.suspect(span.file, 0..u64::MAX);
        }
        self.compare_at(log_id, Reason::Hint, index);
    }

    pub(super) fn send_hint(&mut self, log_id: LogId, to: BrokerId, index: Index) {
        if self.may_compare(log_id) {
            self.outbox.other(to, MessageKind::Repair.number(), RepairMessage::Hint(index).encode(log_id));
        }
    }

    /// Takes the next step of a comparison. False if all have to wait.
    pub(super) fn go_on_comparing(&mut self, now: Now, out: &mut Outputs) -> bool {
        let Some(asking) = self.healing.comparing.asking.take() else { return self.ask_next(now) };
        let (comparing, down) = (&mut self.healing.comparing, &self.healing.down);
        comparing.silent.retain(|_, until| now.monotonic < *until);
        let is_awaited = |other: &BrokerId| !down.contains(other) && !comparing.silent.contains_key(other);
        let open: Vec<_> =
            asking.answers.iter().filter(|(_, sums)| sums.is_none()).map(|(other, _)| *other).filter(is_awaited).collect();
        if !open.is_empty() && now.monotonic < asking.until || asking.is_reading && asking.own.is_none() {
            comparing.asking = Some(asking);
            return false;
        }
        comparing.silent.extend(open.into_iter().map(|other| (other, now.monotonic.plus_ms(SILENCE_MS))));
        let Task { log_id, ref entries, ref reason, .. } = asking.task;
        if asking.own.is_none()
            && asking.answers.values().flatten().any(|answer| !answer.sums.is_empty())
            && let Some(bytes) = self.read_sums(log_id, (self.config.broker, asking.number), entries.clone(), out)
        {
            if !matches!(reason, Reason::Hint | Reason::Tie) {
                // The operator sees that the pass goes on.
                self.healing.totals.scrubbing.iter_mut().for_each(|pass| pass.bytes_total += u64::from(bytes));
                self.count_scrub(now, bytes.into(), true);
            }
            self.healing.comparing.asking = Some(Asking { is_reading: true, ..asking });
        } else {
            self.count_votes(now, asking);
        }
        true
    }

    fn ask_next(&mut self, now: Now) -> bool {
        let (comparing, may_read) = (&mut self.healing.comparing, self.healing.scrubber.may_read(now.monotonic));
        let at = comparing.tasks.iter().position(|task| may_read || !matches!(task.reason, Reason::Scrub | Reason::Unhashed));
        let Some(mut task) = at.and_then(|at| comparing.tasks.remove(at)) else {
            return self.look_at_tie(now) || self.healing.comparing.take_up_owed(now.monotonic);
        };
        let (log_id, me) = (task.log_id, self.config.broker);
        let Some((log, members)) = self.comparable_log(log_id).zip(self.repair_members(log_id)) else {
            self.finish(task);
            return true;
        };
        let files: Vec<Hole> = task.files.into_iter().flat_map(|offset| log.archived_from(offset)).take(NAMES_MAX).collect();
        task.files = files.last().map(|last| Offset(last.first.offset.0 + 1));
        task.entries.start = task.entries.start.max(log.first_index());
        let (subject, own) = if !files.is_empty() {
            let names = files.iter().filter_map(|place| place.file.numbers()).collect();
            let summed = |place: &Hole| Some((place.clone(), log.archived_sum(place.file)));
            (Subject::Files(names), Some(files.iter().map(summed).collect()))
        } else if task.entries.is_empty() {
            self.finish(task);
            return true;
        } else {
            // Equal hashes show only what the replicas have in memory. The scrubber has compared the disk with that.
            let count = if matches!(task.reason, Reason::Scrub | Reason::Hint) { NAMES_MAX } else { 0 };
            let chains = log.known_chains().take_while(|(last, _)| *last >= task.entries.start).take(count);
            (Subject::Entries(task.entries.clone(), chains.collect()), None)
        };
        let since = |other: BrokerId| Some((other, members.since(me).zip(members.since(other))?));
        let others: Vec<_> = members.brokers().filter(|other| *other != me).filter_map(since).collect();
        self.healing.comparing.questions += 1;
        let number = keyed(self.recalls.life(), &[self.healing.comparing.questions]);
        for &(other, since) in &others {
            let question = RepairMessage::Question(Question { number, since, subject: subject.clone() });
            self.outbox.other(other, MessageKind::Repair.number(), question.encode(log_id));
        }
        let answers = others.into_iter().map(|(other, _)| (other, None)).collect();
        let (until, generation) = (now.monotonic.plus_ms(ANSWER_MS), self.generation(log_id));
        self.healing.comparing.asking = Some(Asking { task, number, answers, until, own, is_reading: false, generation });
        true
    }

    /// Has a tie compared again, if one is due. Forgets it if its batches are gone.
    fn look_at_tie(&mut self, now: Now) -> bool {
        let mut ties = self.healing.comparing.ties.iter_mut();
        let Some((&log_id, tie)) = ties.find(|(_, tie)| tie.due <= now.monotonic) else { return false };
        tie.due = now.monotonic.plus_ms(TIE_PAUSE_MS.1.min(TIE_PAUSE_MS.0 << tie.looks.min(8)));
        let Hole { file, first, .. } = tie.place;
        let is_there = self.group(log_id).is_some_and(|group| group.log().file_length(file).is_some());
        let files = matches!(file, FileName::Archive { .. }).then_some(first.offset);
        if !is_there || !self.compare(log_id, Reason::Tie, files, first.index..Index(first.index.0 + 1)) {
            self.end_tie(log_id);
        }
        true
    }

    /// A log has only its first tie listed, so the rest of it is compared again.
    fn end_tie(&mut self, log_id: LogId) {
        self.healing.comparing.ties.remove(&log_id);
        self.compare(log_id, Reason::Scrub, Some(Offset(0)), Index(0)..Index(u64::MAX));
    }

    fn finish(&mut self, task: Task) {
        let is_there = |hole: &Hole| self.comparable_log(task.log_id).is_some_and(|log| log.file_length(hole.file).is_some());
        if let Reason::OtherHash(hole) = task.reason.clone()
            && !task.has_found
            && is_there(&hole)
        {
            self.found_other_batches(task.log_id, hole);
        }
        self.healing.wake(task.log_id);
    }

    /// Counts the votes for each batch that this replica has read.
    fn count_votes(&mut self, now: Now, Asking { mut task, answers, own, generation, is_reading, .. }: Asking) {
        let (log_id, own) = (task.log_id, own.unwrap_or_default());
        if generation != self.generation(log_id) {
            return self.healing.comparing.tasks.push_front(task);
        }
        let needed = if self.config.mutant.is(Mutant::MinorityOverrules) { 1 } else { majority(answers.len() + 1) };
        let said = || answers.iter().filter_map(|(other, sums)| Some((*other, sums.as_ref()?)));
        // Each replica has its own rows, so the answers end at different entries.
        let own_end = is_reading.then_some(Index(task.entries.start.0 + own.len() as u64));
        let end = said().map(|(_, answer)| answer.until).chain(own_end).min().unwrap_or(task.entries.end);
        let mut tie = None;
        for (at, (place, sum)) in own.iter().enumerate().filter_map(|(at, it)| Some((at, it.as_ref()?))) {
            if task.files.is_none() && place.first.index >= end {
                break;
            }
            let vote =
                |answer: &Sums| if answer.is_same { Some(*sum) } else { answer.sums.get(at).copied().filter(|it| *it != 0) };
            let votes = || said().filter_map(|(other, answer)| Some((other, vote(answer)?)));
            let count = |wanted: u32| votes().filter(|(_, its)| *its == wanted).count();
            let differing = || votes().filter(|(_, its)| its != sum && *sum != 0);
            let Some((other, _)) = differing().next() else { continue };
            self.healing.comparing.differences += 1;
            if differing().any(|(_, its)| count(its) >= needed) {
                task.has_found = true;
                self.found_foreign(log_id, place, *sum);
                continue;
            }
            if matches!(task.reason, Reason::Scrub | Reason::Unhashed) && !core::mem::replace(&mut task.has_hinted, true) {
                differing().for_each(|(other, _)| self.send_hint(log_id, other, place.first.index));
            }
            if count(*sum) + 1 < needed && tie.is_none() && !matches!(task.reason, Reason::OtherHash(_)) {
                tie = Some((Hole { is_lost: votes().count() == answers.len(), ..place.clone() }, other));
            }
        }
        if task.reason == Reason::Tie {
            let is_heard = |other| answers.get(&other).is_none_or(|it| it.as_ref().is_some_and(|it| it.until != Index(u64::MAX)));
            return self.tie_compared(log_id, tie, is_heard);
        }
        if let Some((place, other)) = tie {
            let due = now.monotonic.plus_ms(TIE_PAUSE_MS.0);
            self.healing.comparing.ties.entry(log_id).or_insert(Tie { place, other, looks: 1, due });
        }
        if lacks_answers(&answers, &own) && !matches!(task.reason, Reason::OtherHash(_)) {
            self.healing.comparing.owe(now.monotonic, &task);
            return self.finish(task);
        }
        if task.files.is_none() {
            task.entries.start = if end > task.entries.start { end } else { task.entries.end };
        }
        self.healing.comparing.tasks.push_front(task);
    }

    /// The replica has looked at a tie again. It lasts until the replica that differed has been heard.
    fn tie_compared(&mut self, log_id: LogId, found: Option<(Hole, BrokerId)>, is_heard: impl Fn(BrokerId) -> bool) {
        let Some(tie) = self.healing.comparing.ties.get_mut(&log_id) else { return };
        // Also at its end, because the operator may have deleted the record meanwhile.
        if tie.looks >= 2 {
            self.healing.misled.insert(log_id);
        }
        match found {
            Some(found) => (tie.place, tie.other) = found,
            None if is_heard(tie.other) => return self.end_tie(log_id),
            None => {}
        }
        tie.looks = tie.looks.saturating_add(1);
        let is_news = tie.looks == 2;
        let news = self.ties().find(|damage| is_news && damage.log_id == log_id);
        if let Some(damage) = news {
            self.healing.misled.insert(log_id);
            self.healing.count_found();
            self.healing.tell(HealingNews::Found(damage));
        }
    }

    /// A majority has another batch or archived file than this one.
    fn found_foreign(&mut self, log_id: LogId, place: &Hole, sum: u32) {
        let Some(group) = self.groups.get_mut(&log_id) else { return };
        let is_archived = matches!(place.file, FileName::Archive { .. });
        let is_new = group.log_mut().note_foreign(place.clone(), (!is_archived).then_some(sum));
        if !is_archived {
            self.healing.misled.insert(log_id);
            // A start that has read the batch has also taken its hash, its time and its producer.
            self.repair_of(log_id).unhashed.insert(place.file);
            self.suspect(place.file, place.positions.clone());
        } else if is_new {
            self.found_other_batches(log_id, place.clone());
        }
    }
}
