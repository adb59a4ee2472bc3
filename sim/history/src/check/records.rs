//! Checks the records that clients saw: each record has one offset, no committed record is lost, and no other record appears.

use super::facts::{Call, Facts, Log, Record};
use crate::op::Type;
use crate::verdict::{Anomaly, Verdict};

const NEW_EPOCH: &str = "librdkafka sent the records again under another producer epoch";

pub(super) fn check(facts: &Facts<'_>, verdict: &mut Verdict) {
    check_places(facts, verdict);
    for (number, record) in facts.records.iter().enumerate() {
        match (facts.writer(number), record.reader.map(|call| &facts.calls[call])) {
            (None, Some(reader)) => check_stranger(facts, number, reader, verdict),
            (Some(writer), Some(reader)) if writer.outcome == Type::Fail => {
                let text = || {
                    format!(
                        "The history says that {} failed, but {} read its {}.",
                        writer.name(),
                        reader.name(),
                        facts.name(number)
                    )
                };
                verdict.add(Anomaly::G1a, None, &text);
            }
            (Some(writer), _) if writer.is_committed && !record.is_read => check_unread(facts, number, writer, verdict),
            (Some(_) | None, _) => {}
        }
    }
    for (number, call) in facts.calls.iter().enumerate() {
        if let Some(read) = facts.reads(call).iter().find(|read| facts.records[read.record].writer == Some(number)) {
            let text = || format!("The poll in {} has {}, which the same operation sent.", call.name(), facts.name(read.record));
            verdict.add(Anomaly::PrecommittedRead, None, &text);
        }
        if call.is_transaction() {
            check_atomic(facts, call, verdict);
        }
    }
}

fn check_places(facts: &Facts<'_>, verdict: &mut Verdict) {
    let mut first_offsets = vec![None; facts.records.len()];
    for log in &facts.logs {
        for same in log.places.chunk_by(|a, b| a.0 == b.0) {
            if let [(offset, one), (_, other), ..] = *same {
                let (one, other) = (facts.records[one].value, facts.records[other].value);
                let text = || format!("Offset {offset} of {} has value {one} and value {other}.", log.name());
                verdict.add(Anomaly::InconsistentOffsets, None, &text);
            }
        }
        for &(offset, record) in &log.places {
            let first = *first_offsets[record].get_or_insert(offset);
            // A record without a writer is a finding of `check_stranger`.
            if let Some(writer) = facts.writer(record).filter(|_| first != offset) {
                let text = || {
                    format!("The log has {} at offsets {first} and {offset}; {} sent it once.", facts.name(record), writer.name())
                };
                verdict.add(Anomaly::Duplicate, writer.op.details().has_new_epoch.then_some(NEW_EPOCH), &text);
            }
        }
    }
}

/// A record that no producer sent to this key may come from an earlier topic of the same name.
fn check_stranger(facts: &Facts<'_>, number: usize, reader: &Call<'_>, verdict: &mut Verdict) {
    let Record { log, value, .. } = facts.records[number];
    let earlier = |log: &Log<'_>| log.predecessor.map(|log| &facts.logs[log]);
    let mut predecessors = std::iter::successors(earlier(&facts.logs[log]), |log| earlier(log));
    let Some((old, writer)) = predecessors.find_map(|old| Some((old, facts.writer(*old.by_value.get(&value)?)?))) else {
        let text = || format!("The poll in {} has {}, but no operation sent it there.", reader.name(), facts.name(number));
        return verdict.add(Anomaly::GhostRead, None, &text);
    };
    let was_over =
        writer.outcome == Type::Ok && !writer.op.details().is_retried && old.deleted.is_none_or(|at| writer.index < at);
    let allowed = (!was_over && writer.outcome != Type::Fail).then_some("a Produce request names its topic and may arrive late");
    let text = || {
        format!(
            "The poll in {} has {}, which {} sent to the deleted {}.",
            reader.name(),
            facts.name(number),
            writer.name(),
            old.name()
        )
    };
    verdict.add(Anomaly::DeletedRead, allowed, &text);
}

fn check_unread(facts: &Facts<'_>, number: usize, writer: &Call<'_>, verdict: &mut Verdict) {
    let record = &facts.records[number];
    let log = &facts.logs[record.log];
    if may_be_deleted(log, record) {
        return;
    }
    let sent = || {
        let place = record.offset.map_or(String::new(), |offset| format!(" at offset {offset}"));
        format!("No consumer read {}, which {} wrote{place}", facts.name(number), writer.name())
    };
    if let Some(read_max) = log.read_max.filter(|_| is_passed(log, record)) {
        verdict.add(Anomaly::LostWrite, None, &|| format!("{}. Consumers read up to offset {read_max}.", sent()));
    }
    if writer.outcome == Type::Ok {
        verdict.add(Anomaly::Unseen, None, &|| format!("{}.", sent()));
    }
}

fn check_atomic(facts: &Facts<'_>, call: &Call<'_>, verdict: &mut Verdict) {
    let sends = facts.sends(call);
    if let Some(seen) = sends.iter().find(|record| facts.records[**record].reader.is_some())
        && let Some(missing) = sends.iter().find(|record| is_missing(facts, **record))
    {
        let text =
            || format!("Consumers read {} from {}, but never its {}.", facts.name(*seen), call.name(), facts.name(*missing));
        verdict.add(Anomaly::TornTransaction, None, &text);
    }
}

/// Whether consumers would have read a record of a transaction if the transaction had committed it.
pub(super) fn is_missing(facts: &Facts<'_>, number: usize) -> bool {
    let record = &facts.records[number];
    let log = &facts.logs[record.log];
    record.reader.is_none() && !may_be_deleted(log, record) && (log.is_read_to_end || is_passed(log, record))
}

fn may_be_deleted(log: &Log<'_>, record: &Record) -> bool {
    log.deleted.is_some() || record.offset.unwrap_or(0).max(0) < log.start
}

fn is_passed(log: &Log<'_>, record: &Record) -> bool {
    record.offset.is_some() && record.offset <= log.read_max
}
