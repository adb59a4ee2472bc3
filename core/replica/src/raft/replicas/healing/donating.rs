//! Answers a replica that asks for bytes. Each replica is a *donor*, whether it leads or not, and even if it is damaged itself.
//!
//! The first entry that is damaged anywhere has only whole entries before it, so a replica that has it can find it. That is why
//! the replicas heal each other as long as each batch is whole on one of them.

use super::{Purpose, Replicas, inspect};
use crate::disk::FileName;
use crate::ids::{BrokerId, Index, LogId};
use crate::limits::REPAIR_READ_BYTES_MAX;
use crate::log::{Donation, Part, Position, ReplicaLog, Span, SpanEnd};
use crate::output::Outputs;
use crate::raft::MessageKind;
use crate::raft::repair_message::{Answer, Ask, RepairMessage, Verdict};
use bytes::Bytes;

/// How far a replica that waits at damage looks beyond it for another one.
const LOOK_AHEAD_BYTES: u32 = 1024 * 1024;

impl Replicas {
    /// The log of a replica, or as much of it as startup could read.
    fn donor_log(&self, log_id: LogId) -> Option<&ReplicaLog> {
        match (self.held(log_id), self.group(log_id)) {
            (Some(held), group) if group.is_none_or(|group| group.is_hollow()) => {
                (!held.scan.has_copies()).then(|| held.scan.log())
            }
            (_, group) => group.filter(|group| group.generation().is_some() || group.log().bytes() == 0).map(|group| group.log()),
        }
    }

    pub(super) fn donate(&mut self, log_id: LogId, to: BrokerId, ask: Ask, out: &mut Outputs) {
        match self.find_span(log_id, to, ask) {
            Ok(span) => self.operate(log_id, inspect(&span), Purpose::Donate(to, ask, span), out),
            Err(verdict) => self.answer(log_id, to, ask, verdict, Donation::default()),
        }
    }

    fn find_span(&self, log_id: LogId, to: BrokerId, ask: Ask) -> Result<Span, Verdict> {
        // After an unclean election, replicas from before it may have other committed entries.
        let since = self.repair_members(log_id).and_then(|members| members.since(to).zip(members.since(self.config.broker)));
        let log =
            self.donor_log(log_id).filter(|_| log_id == LogId::CONTROLLER || since == Some(ask.since)).ok_or(Verdict::Later)?;
        let held = self.held(log_id).filter(|held| core::ptr::eq(held.scan.log(), log));
        let span = if ask.bytes == 0 {
            Err(if held.is_some() { Verdict::Damaged } else { Verdict::Gone })
        } else if let Some((base_offset, made_by, position)) = ask.archived {
            let file = FileName::Archive { log_id, base_offset, made_by, pass: 0 };
            let is_listed = || self.meta.state().logs[&log_id].archive.files.iter().any(|range| range.file(log_id) == file);
            let length =
                held.map_or_else(|| log.file_length(file), |held| held.files.get(&file).copied().filter(|_| is_listed()));
            let is_short = length.is_none_or(|length| length < position.saturating_add(u64::from(ask.bytes)));
            if is_short && self.group(log_id).is_some_and(|group| group.will_compact(made_by)) {
                return Err(Verdict::Later);
            }
            let absence = if log.first_index() < ask.first { Verdict::Lacking } else { Verdict::Gone };
            let length = u32::try_from(length.ok_or(absence)?.saturating_sub(position)).unwrap_or(u32::MAX);
            Ok(log.span_in_archive(file, position, length.min(ask.bytes).min(REPAIR_READ_BYTES_MAX), base_offset))
        } else if ask.first < log.first_index() {
            Err(Verdict::Gone)
        } else if ask.first <= log.last_index() {
            log.span_of(ask.first).ok_or(Verdict::Later)
        } else {
            let bytes_max = if self.group(log_id).is_some() { REPAIR_READ_BYTES_MAX } else { LOOK_AHEAD_BYTES };
            held.ok_or(Verdict::Lacking)?.scan.later_span(ask.first, bytes_max).ok_or(Verdict::Later)
        };
        span.and_then(|span| if span.length == 0 { Err(Verdict::Damaged) } else { Ok(span) })
    }

    pub(super) fn donation_read(&mut self, log_id: LogId, to: BrokerId, ask: Ask, span: &Span, data: Option<Bytes>) {
        let (Some(data), Some(log)) = (data, self.donor_log(log_id)) else {
            return self.answer(log_id, to, ask, Verdict::Later, Donation::default());
        };
        if span.is_archived() {
            let row = log.span_at(span.file, span.position).filter(|row| row.positions() == span.positions());
            let parts = row.as_ref().unwrap_or(span).survey(&data);
            let is_whole = !parts.iter().take(if row.is_some() { parts.len() } else { 1 }).any(Part::is_gap);
            match row {
                Some(row) => _ = self.note_survey(log_id, &row, &parts),
                None if !is_whole && self.held(log_id).is_none() => self.suspect(span.file, span.positions()),
                None => {}
            }
            let verdict = if is_whole { Verdict::Whole } else { Verdict::Damaged };
            return self.answer(log_id, to, ask, verdict, Donation { entries: vec![(Index(0), data)], ..Donation::default() });
        }
        let (parts, before) = (span.survey(&data), Index(ask.first.0 - 1));
        let wanted = &parts[parts.partition_point(|part| part.end.index <= ask.first)..];
        let from = wanted.first().map_or(0, |part| part.bytes.start);
        let near = wanted.iter().take_while(|part| part.bytes.start - from < ask.bytes as usize);
        let has_damage = parts.iter().any(Part::is_gap);
        let whole = near.filter(|part| part.is_first_sure && !part.is_gap() && !(has_damage && is_stray(log, part)));
        let entries: Vec<(Index, Bytes)> = whole.map(|part| (part.first.index, data.slice(part.bytes.clone()))).collect();
        let verdict = match entries.first() {
            Some((index, _)) if *index == ask.first => Verdict::Whole,
            _ if !span.epochs.is_empty() || span.first.index == ask.first => Verdict::Damaged,
            _ if wanted.is_empty() && matches!(span.end, SpanEnd::NotBefore(_)) && parts.iter().all(|part| part.is_end_sure) => {
                Verdict::Lacking
            }
            _ => Verdict::Later,
        };
        let previous = parts.iter().find(|part| part.first.index == before && part.is_first_sure).and_then(|part| part.batch);
        let begins_segment = span.position == 0 && span.first.index == ask.first;
        let chain = || log.start_at(ask.first).filter(|_| begins_segment).map_or(0, |start| Donation::half(start.chain));
        let crc_before = previous.map_or_else(chain, |batch| batch.own_crc());
        let term_before = if log.first_index() <= ask.first && before <= log.last_index() {
            log.term(before)
        } else {
            previous.map(|batch| batch.term).unwrap_or_default()
        };
        // Without that term, a held replica could not use the entries, and might truncate its own.
        let is_early = verdict == Verdict::Whole && term_before.0 == 0 && self.group(log_id).is_none();
        // Only the CRC of the command before shows that the other replica has counted its commands right. An open replica is
        // about to repair that one.
        let lacks_crc =
            log_id == LogId::CONTROLLER && self.held(log_id).is_none() && span.first.index < ask.first && previous.is_none();
        let verdict = if is_early || lacks_crc && verdict == Verdict::Whole { Verdict::Later } else { verdict };
        let settled = log.settled().max(self.meta.state().logs[&log_id].commit);
        if !span.epochs.is_empty() {
            self.note_survey(log_id, span, &parts);
            if verdict == Verdict::Damaged {
                self.note_hidden_entry(log_id, ask.first, &parts);
            }
        }
        self.answer(log_id, to, ask, verdict, Donation { entries, settled, term_before, crc_before, begins_segment });
    }

    fn answer(&mut self, log_id: LogId, to: BrokerId, ask: Ask, verdict: Verdict, donation: Donation) {
        let group = self.group(log_id).filter(|group| !group.is_hollow());
        let leader = group.filter(|group| group.is_serving() && verdict != Verdict::Later);
        let lead = leader.map(|group| Position { term: group.term(), index: group.last_proposed() });
        let is_sound = group.is_some_and(|group| !group.log().is_damaged());
        let answer = Answer { number: ask.number, verdict, is_open: group.is_some(), is_sound, lead, donation };
        self.outbox.bulk(to, MessageKind::Repair.number(), RepairMessage::Answer(answer).encode(log_id));
    }
}

/// Whether a command stands where a term begins. Each term begins with a no-op, so a misdirected write has put the command there.
fn is_stray(log: &ReplicaLog, part: &Part) -> bool {
    let (index, before) = (part.first.index, Index(part.first.index.0 - 1));
    let knows_before = log.first_index() <= index && before <= log.last_index();
    let command = part.batch.filter(|batch| batch.is_private && !batch.is_noop() && !batch.is_filler);
    command.is_some_and(|command| knows_before && log.term(before) < command.term)
}
