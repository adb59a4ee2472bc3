//! Reads the checksums of committed entries for a comparison, and answers the other replicas' questions for them.

use super::checking::READ_BYTES;
use super::{Purpose, Replicas};
use crate::disk::{DiskAction, FileName};
use crate::ids::{BrokerId, Index, LogId};
use crate::log::{Hole, Part, ReplicaLog, Span};
use crate::output::Outputs;
use crate::raft::MessageKind;
use crate::raft::comparison_message::{Question, Subject, Sums};
use crate::raft::repair_message::RepairMessage;
use bytes::Bytes;
use core::ops::Range;

/// A place with its checksum. `None` for a damaged batch and for a filler, which may differ between replicas.
pub(super) type Summed = Option<(Hole, u32)>;

/// A read for the question with this number. The asker may be this broker.
#[derive(Debug)]
pub(super) struct Summing {
    asker: BrokerId,
    number: u64,
    entries: Range<Index>,
    spans: Vec<Span>,
}

impl Replicas {
    /// The log of a replica whose files are those that it knows.
    pub(super) fn comparable_log(&self, log_id: LogId) -> Option<&ReplicaLog> {
        self.group(log_id).filter(|group| group.generation().is_some() && !group.is_hollow()).map(|group| group.log())
    }

    pub(super) fn answer_question(&mut self, log_id: LogId, asker: BrokerId, question: Question, out: &mut Outputs) {
        let none = Sums::none(question.number);
        // After an unclean election, replicas from before it may have other committed entries.
        let since = self.repair_members(log_id).and_then(|members| members.since(asker).zip(members.since(self.config.broker)));
        let sums = match (self.comparable_log(log_id).filter(|_| since == Some(question.since)), question.subject) {
            (None, _) => none,
            (Some(log), Subject::Files(files)) => {
                let sum = |(base_offset, made_by)| log.archived_sum(FileName::Archive { log_id, base_offset, made_by, pass: 0 });
                Sums { until: Index(0), sums: files.into_iter().map(sum).collect(), ..none }
            }
            (Some(log), Subject::Entries(entries, chains)) => {
                let alike = chains.iter().filter(|(last, chain)| log.known_chain(*last) == Some(*chain)).map(|(last, _)| *last);
                if let Some(last) = alike.max().filter(|last| *last >= entries.start) {
                    Sums { until: Index(last.0 + 1), is_same: true, ..none }
                } else if entries.start < log.first_index() {
                    Sums { until: log.first_index(), ..none }
                } else if self.read_sums(log_id, (asker, question.number), entries, out).is_some() {
                    return;
                } else {
                    none
                }
            }
        };
        self.send_sums(log_id, asker, sums);
    }

    fn send_sums(&mut self, log_id: LogId, to: BrokerId, sums: Sums) {
        self.outbox.bulk(to, MessageKind::Repair.number(), RepairMessage::Sums(sums).encode(log_id));
    }

    /// Begins to read the first of these entries. Returns the size of the read, or `None` if the replica has none to compare.
    pub(super) fn read_sums(
        &mut self,
        log_id: LogId,
        (asker, number): (BrokerId, u64),
        entries: Range<Index>,
        out: &mut Outputs,
    ) -> Option<u32> {
        let log = self.comparable_log(log_id)?;
        let entries = Some(entries.start..entries.end.min(Index(log.settled().0 + 1))).filter(|entries| !entries.is_empty())?;
        let spans = log.spans_of(entries.clone(), READ_BYTES);
        let (first, last) = spans.first().zip(spans.last())?;
        let length = u32::try_from(last.positions().end - first.position).ok()?;
        let entries = entries.start..entries.end.min(last.border_after()?.index);
        let action = DiskAction::Inspect { file: first.file, position: first.position, length };
        self.operate(log_id, action, Purpose::Sum(Summing { asker, number, entries, spans }), out);
        Some(length)
    }

    /// Takes the bytes of that read. `None` if the log was truncated or replaced meanwhile.
    pub(super) fn sums_read(&mut self, log_id: LogId, Summing { asker, number, entries, spans }: Summing, data: Option<Bytes>) {
        let count = data.as_ref().map_or(0, |_| entries.end.0 - entries.start.0);
        let (mut summed, mut data) = ((0..count).map(|_| None).collect::<Vec<Summed>>(), data.unwrap_or_default());
        for span in spans.iter().filter(|_| count > 0) {
            let parts = span.survey(&data.split_to(data.len().min(span.length as usize)));
            let has_gap = parts.iter().any(Part::is_gap);
            if has_gap && self.group(log_id).is_some_and(|group| group.log().holes().is_empty()) {
                self.note_survey(log_id, span, &parts);
            }
            for part in parts.iter().filter(|part| part.is_first_sure) {
                // Next to damage, only its offset shows that a batch is counted right.
                let batch = part.batch.filter(|batch| !(batch.is_filler || has_gap && batch.is_private));
                let at = part.first.index.0.checked_sub(entries.start.0).and_then(|at| usize::try_from(at).ok());
                if let Some(place) = at.and_then(|at| summed.get_mut(at)) {
                    *place = batch.map(|batch| (Hole::of(span, part), batch.crc));
                }
            }
        }
        if asker == self.config.broker {
            return self.healing.comparing.take_own(number, summed);
        }
        let sums: Vec<u32> = summed.iter().map(|it| it.as_ref().map_or(0, |(_, sum)| *sum)).collect();
        let until = if sums.is_empty() { Index(u64::MAX) } else { entries.end };
        self.send_sums(log_id, asker, Sums { number, until, is_same: false, sums });
    }
}
