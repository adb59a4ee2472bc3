//! [`Path`] follows every record that ever has a given offset of a partition during a simulation, for `cargo sim why`.
//!
//! To follow a record, this module identifies it by partition, offset and Raft term, because two leaders may write different
//! records at one offset. A produce request has no offset yet, so a hash of its batch ties the request to the record. The
//! simulated disks, not the brokers, tell whether the record is fsynced.

use super::batches::batches;
use super::journal::Kind;
use super::names::{Names, broker, brokers, plural};
use super::replicas::Replica;
use super::requests::{Request, Response};
use crate::check::log_mirror::NodeMirror;
use crate::disk::SimDisk;
use crate::trace::clock;
use ottla_core::disk::FileName;
use ottla_core::ids::{LogId, Offset, Term};
use ottla_core::log::ReplicaLog;
use ottla_core::raft::Role;
use ottla_core::sorted::SortedMap;
use std::fmt::Write as _;

/// A broker that runs handles an input within so many microseconds.
const ROUND_US_MAX: u64 = 100_000;
const DELETES: &str = "deletes it with its segment";

/// The number and the time of an event.
type Moment = (usize, u64);

/// Whose step it is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Subject {
    /// The record of this log and term.
    Record(LogId, Term),
    /// Every record of the batches with this fingerprint.
    Batch(u32),
}

#[derive(Debug)]
struct Step {
    moment: Moment,
    subject: Subject,
    text: String,
}

/// A record that had the offset.
#[derive(Debug, Default)]
struct Record {
    /// The fingerprint of its batch, and its value in words.
    content: Option<(u32, String)>,
    is_committed: bool,
}

/// The record at the offset, on one disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Stored {
    #[default]
    Nothing,
    Written(Term),
    Fsynced(Term),
    Compacted(Term),
}

/// The offset on one replica.
#[derive(Debug, Default)]
struct Held {
    /// The term of the record in the broker's log.
    term: Option<Term>,
    /// The term of the last record that the broker knew as committed.
    committed: Option<Term>,
    is_below_start: bool,
    stored: Stored,
    /// The place of the step in which the disk dropped the record's file, until the broker's next round tells the reason.
    dropped: Option<usize>,
}

/// The steps so far.
#[derive(Debug, Default)]
pub(crate) struct Path {
    partition: String,
    offset: i64,
    records: SortedMap<(LogId, Term), Record>,
    /// The fingerprints of the batches that a broker acknowledged with this offset.
    acknowledged: Vec<u32>,
    steps: Vec<Step>,
    held: SortedMap<(usize, LogId), Held>,
    /// The highest log end of any replica of the partition.
    log_end: i64,
}

impl Path {
    pub(crate) fn new(partition: &str, offset: i64) -> Path {
        Path { partition: partition.to_string(), offset, ..Path::default() }
    }

    /// A produce request leaves or arrives.
    pub(crate) fn produced(&mut self, moment: Moment, request: &Request, text: &str) {
        for batch in request.produced.iter().filter(|batch| batch.partition == self.partition) {
            self.steps.push(Step { moment, subject: Subject::Batch(batch.fingerprint), text: text.to_string() });
        }
    }

    /// Its response leaves or arrives. `start` is the sentence before its object.
    pub(crate) fn answered(&mut self, moment: Moment, request: &Request, response: &Response, start: &str) {
        let Some((_, answer)) = response.answers.iter().find(|(partition, _)| *partition == self.partition) else { return };
        for batch in request.produced.iter().filter(|batch| batch.partition == self.partition) {
            let text = match answer {
                Ok(base) if (*base..base.saturating_add(batch.records)).contains(&self.offset) => {
                    if !self.acknowledged.contains(&batch.fingerprint) {
                        self.acknowledged.push(batch.fingerprint);
                    }
                    format!("{start} the acknowledgement ({})", request.acks)
                }
                Ok(base) => format!("{start} an acknowledgement of its batch at another offset, {base}"),
                Err(error) => format!("{start} the error {error}"),
            };
            self.steps.push(Step { moment, subject: Subject::Batch(batch.fingerprint), text });
        }
    }

    /// A client receives a response, which may have fetched batches.
    pub(crate) fn fetched(&mut self, moment: Moment, response: &Response, text: &str, names: &Names) {
        let name = self.partition.clone();
        for (_, data) in response.fetched.iter().filter(|(partition, _)| *partition == name) {
            for batch in batches(data) {
                let Some(value) = batch.record_at(self.offset) else { continue };
                // A response does not tell which topic of this name it is from, and a compaction may have changed the batch.
                let is_it = |((_, term), record): &(&(LogId, Term), &Record)| {
                    *term == batch.term() && record.content.as_ref().is_some_and(|(_, known)| *known == value)
                };
                let known = self.records.iter().rev().find(is_it).map(|((log_id, _), _)| *log_id);
                let Some(log_id) = known.or_else(|| names.log_named(&name)) else { continue };
                self.step(moment, log_id, batch.term(), text.to_string());
            }
        }
    }

    /// Entries of a log go to a disk, or with a sentence to another broker.
    pub(crate) fn entries(&mut self, moment: Moment, log_id: LogId, data: &[u8], text: Option<&str>, names: &Names) {
        if names.log(log_id) != self.partition {
            return;
        }
        for batch in batches(data) {
            let Some(value) = batch.record_at(self.offset) else { continue };
            self.records.entry((log_id, batch.term())).or_default().content.get_or_insert((batch.fingerprint(), value));
            if let Some(text) = text {
                self.step(moment, log_id, batch.term(), text.to_string());
            }
        }
    }

    /// The network loses the message that left in the event `sent`.
    pub(crate) fn lost(&mut self, sent: usize, event: usize, at: u64) {
        let recent = self.steps.iter().rev().take_while(|step| step.moment.0 >= sent);
        let subjects: Vec<Subject> = recent.filter(|step| step.moment.0 == sent).map(|step| step.subject).collect();
        let text = "the network loses that message";
        self.steps.extend(subjects.into_iter().map(|subject| Step { moment: (event, at), subject, text: text.into() }));
    }

    /// A round has changed a replica, with these events.
    #[allow(clippy::too_many_arguments, reason = "one caller")]
    pub(crate) fn replica(
        &mut self,
        events: &[(Kind, usize)],
        at: u64,
        node: usize,
        replica: &Replica,
        is_new: bool,
        log: &ReplicaLog,
        name: &str,
    ) {
        let (Some((_, first)), true) = (events.first(), name == self.partition) else { return };
        let (view, offset, who) = (&replica.view, Offset(self.offset), broker(node));
        let moment = |wanted: Kind| (events.iter().find(|(kind, _)| *kind == wanted).map_or(*first, |(_, event)| *event), at);
        self.log_end = self.log_end.max(view.log_end.0);
        let mut held = self.held.remove(&(node, view.log_id)).unwrap_or_default();
        held.is_below_start = offset < view.log_start;
        if let Some(step) = held.dropped.take().map(|place| &mut self.steps[place])
            && held.is_below_start
            && at < step.moment.1 + ROUND_US_MAX
        {
            step.text = format!("{who} {DELETES}");
        }
        let term = match held.term {
            // The log forgets the terms of the records that it has compacted.
            Some(term) if !held.is_below_start && held.committed == Some(term) && offset < view.high_watermark => Some(term),
            Some(_) | None => (view.log_start <= offset && offset < view.log_end).then(|| log.epoch_at(offset).term()),
        };
        if let Some(old) = held.term.filter(|old| Some(*old) != term) {
            let text = if held.is_below_start {
                format!("{who} moves the log start to offset {}, so consumers can't read it there", view.log_start)
            } else {
                format!("{who} truncates it in term {}", view.term)
            };
            self.step(moment(Kind::Log), view.log_id, old, text);
        }
        // A committed record that survives a restart is no news.
        if let Some(new) = term.filter(|new| Some(*new) != held.term && !(is_new && Some(*new) == held.committed)) {
            let text = if is_new {
                format!("{who} has it in the log that it opens")
            } else {
                format!("{who} appends it as {}", replica.role())
            };
            self.step(moment(Kind::Append), view.log_id, new, text);
        }
        if let Some(new) = term.filter(|new| Some(*new) != held.committed && offset < view.high_watermark) {
            let is_first = !std::mem::replace(&mut self.records.entry((view.log_id, new)).or_default().is_committed, true);
            let verb = if is_first && view.role == Role::Leader { "commits it" } else { "learns that it is committed" };
            self.step(
                moment(Kind::Commit),
                view.log_id,
                new,
                format!("{who} {verb}: the high watermark is {}", view.high_watermark),
            );
            held.committed = term;
        }
        held.term = term;
        self.held.insert((node, view.log_id), held);
    }

    /// The process of a broker ends.
    pub(crate) fn ended(&mut self, node: usize) {
        self.held.iter_mut().filter(|((other, _), _)| *other == node).for_each(|(_, held)| held.term = None);
    }

    /// The disk of a broker may have changed.
    pub(crate) fn disk(&mut self, moment: Moment, node: usize, is_up: bool, disk: &SimDisk, mirror: &NodeMirror, names: &Names) {
        let logs: Vec<LogId> = names.logs().filter(|(_, name)| *name == self.partition).map(|(log_id, _)| log_id).collect();
        let (offset, who) = (Offset(self.offset), broker(node));
        for log_id in logs {
            let log = mirror.log(log_id);
            let stored = match log.and_then(|log| log.entry_of_offset(offset)) {
                Some((_, entry, true)) => Stored::Fsynced(entry.term),
                Some((_, entry, false)) => Stored::Written(entry.term),
                None => self.compacted(disk, log_id).map_or(Stored::Nothing, Stored::Compacted),
            };
            let held = self.held.entry((node, log_id)).or_default();
            let (before, is_below_start) = (std::mem::replace(&mut held.stored, stored), held.is_below_start);
            if let Some(term) = before.term().filter(|term| Some(*term) != stored.term()) {
                let is_gone = matches!(before, Stored::Compacted(_)) || log.is_some_and(|log| log.is_offset_gone(offset));
                held.dropped = is_gone.then_some(self.steps.len());
                let text = match log {
                    Some(_) if is_below_start => DELETES,
                    Some(_) if is_gone => "removes it in a compaction",
                    Some(_) if is_up => "removes it from its disk",
                    None if is_up => "deletes it with its whole replica",
                    Some(_) | None if before == Stored::Written(term) => "loses it in the crash, because it was not fsynced",
                    Some(_) | None => "loses it, although it was fsynced",
                };
                self.step(moment, log_id, term, format!("{who} {text}"));
            }
            let (term, text) = match stored {
                Stored::Written(term) if before != stored => (term, "has written it to the page cache"),
                Stored::Fsynced(term) if before != stored => (term, "has fsynced it"),
                Stored::Compacted(term) if before != stored => (term, "keeps it in a compacted file"),
                Stored::Nothing | Stored::Written(_) | Stored::Fsynced(_) | Stored::Compacted(_) => continue,
            };
            self.step(moment, log_id, term, format!("{who} {text}"));
        }
    }

    /// The term of the record at the offset in a compacted file.
    fn compacted(&self, disk: &SimDisk, log_id: LogId) -> Option<Term> {
        let is_archive = |file: &FileName| matches!(file, FileName::Archive { log_id: of, pass: 0, .. } if *of == log_id);
        let mut contents = disk.files().filter(is_archive).filter_map(|file| disk.content(file));
        contents.find_map(|(data, _)| batches(data).iter().find(|batch| batch.record_at(self.offset).is_some()).map(|b| b.term()))
    }

    fn step(&mut self, moment: Moment, log_id: LogId, term: Term, text: String) {
        self.records.entry((log_id, term)).or_default();
        self.steps.push(Step { moment, subject: Subject::Record(log_id, term), text });
    }

    /// The answer for people.
    pub(crate) fn into_text(mut self, names: &Names) -> String {
        self.steps.sort_by_key(|step| step.moment);
        let place = format!("{}@{}", self.partition, self.offset);
        let is_appended =
            |print: &u32| self.records.values().any(|record| record.content.as_ref().is_some_and(|c| c.0 == *print));
        let ghosts: Vec<u32> = self.acknowledged.iter().copied().filter(|print| !is_appended(print)).collect();
        let count = self.records.len() + ghosts.len();
        if count == 0 {
            return format!("No record ever had the offset {place}. {}\n", self.absence(names));
        }
        let mut text =
            if count > 1 { format!("{count} records had the offset {place}, one after the other.\n\n") } else { String::new() };
        for ((log_id, term), record) in &self.records {
            let (print, value) = record.content.as_ref().map_or((None, "a record"), |(print, value)| (Some(*print), value));
            let is_old = names.log_named(&self.partition) != Some(*log_id);
            let topic = if is_old { ", in an earlier topic of this name" } else { "" };
            let _ = writeln!(text, "{place} is {value}, from term {term} (leader epoch {}){topic}:", term.leader_epoch());
            self.write_steps(&mut text, &[Some(Subject::Record(*log_id, *term)), print.map(Subject::Batch)]);
            let holds = |((_, of), held): &(&(usize, LogId), &Held)| of == log_id && held.stored.term() == Some(*term);
            let holders: Vec<usize> = self.held.iter().filter(holds).map(|((node, _), _)| *node).collect();
            let is_acknowledged = print.is_some_and(|print| self.acknowledged.contains(&print));
            let disks = match holders.as_slice() {
                [] => "no disk has it".into(),
                [one] => format!("only {} has it", broker(*one)),
                several => format!("brokers {} have it", brokers(several)),
            };
            let fate = match (record.is_committed, is_acknowledged) {
                (true, true) => "committed and acknowledged",
                (true, false) => "committed, but not acknowledged",
                (false, true) => "acknowledged, but not committed",
                (false, false) => "neither committed nor acknowledged",
            };
            let _ = writeln!(
                text,
                "It was {fate}. At the end, {disks}.
"
            );
        }
        for print in ghosts {
            let _ = writeln!(text, "A broker acknowledged a record as {place}, but no broker wrote it there:");
            self.write_steps(&mut text, &[Some(Subject::Batch(print))]);
        }
        text.trim_end().to_string() + "\n"
    }

    /// Writes the steps of these subjects. Consumers may read a record again and again, so such a line counts its repetitions.
    fn write_steps(&self, text: &mut String, subjects: &[Option<Subject>]) {
        let steps: Vec<&Step> = self.steps.iter().filter(|step| subjects.contains(&Some(step.subject))).collect();
        for (place, step) in steps.iter().enumerate() {
            let same = |others: &[&Step]| {
                others.iter().filter(|other| other.text == step.text && other.text.contains(" reads ")).count()
            };
            if same(&steps[..place]) == 0 {
                let again = same(&steps[place + 1..]);
                let again = if again == 0 { String::new() } else { format!(", and {} later", plural(again, "more time")) };
                let _ = writeln!(text, "{:>7} {}  {}{again}", format!("#{}", step.moment.0), clock(step.moment.1), step.text);
            }
        }
    }

    fn absence(&self, names: &Names) -> String {
        let mut all: Vec<&str> = names.logs().map(|(_, name)| name).collect();
        all.sort_unstable();
        all.dedup();
        match (all.contains(&self.partition.as_str()), self.log_end) {
            (false, _) if all.is_empty() => "The run has no partition.".into(),
            (false, _) => format!("The run has no partition {}. It has {}.", self.partition, all.join(", ")),
            (true, 0) => format!("{} never had a record.", self.partition),
            (true, end) => format!("The highest offset of {} was {}.", self.partition, end - 1),
        }
    }
}

impl Stored {
    fn term(self) -> Option<Term> {
        match self {
            Stored::Nothing => None,
            Stored::Written(term) | Stored::Fsynced(term) | Stored::Compacted(term) => Some(term),
        }
    }
}
