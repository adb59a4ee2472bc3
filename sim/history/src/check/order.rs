//! Checks the order of the offsets in polls and sends: within one operation, between the operations of one client, and in real
//! time.
//!
//! The checker reports that a consumer skipped offsets only if a known record lies in the gap, because offsets need not be
//! consecutive. Polls in an operation that did not succeed, such as an aborted transaction, don't advance the consumer's expected
//! position. Jepsen's checker has the same rule.

use super::facts::{Call, Facts};
use crate::op::{Action, Key, Offset, Type};
use crate::verdict::{Anomaly, Verdict};
use std::collections::BTreeMap;

const SUBSCRIBED: &str = "a rebalance moves the position of a subscribed consumer";
const INTERLEAVED: &str = "Kafka does not isolate writes";

/// The last offset of a process in each log, with the index of the operation.
type Positions = BTreeMap<usize, (Offset, usize)>;

#[derive(Default)]
struct Client {
    is_subscribed: bool,
    polled: Positions,
    sent: Positions,
    /// The lowest offset at which it began to poll each log.
    began: BTreeMap<usize, Offset>,
}

pub(super) fn check(facts: &Facts<'_>, verdict: &mut Verdict) {
    let mut clients: BTreeMap<u64, Client> = BTreeMap::new();
    for call in &facts.calls {
        let client = clients.entry(call.process).or_default();
        if let Action::Assign(keys) | Action::Subscribe(keys) = &call.op.action
            && call.outcome != Type::Fail
        {
            client.is_subscribed = matches!(call.op.action, Action::Subscribe(_));
            client.polled.retain(|log, _| !call.op.details().seeks_to_beginning && keys.contains(&facts.logs[*log].key));
        }
        check_polls(facts, call, client, verdict);
        check_sends(facts, call, client, verdict);
        if let (Action::ReadToEnd(keys), Type::Ok) = (&call.op.action, call.outcome) {
            check_starts(facts, call, keys, client, verdict);
        }
    }
    check_real_time(facts, verdict);
}

fn check_polls(facts: &Facts<'_>, call: &Call<'_>, client: &mut Client, verdict: &mut Verdict) {
    let before = (call.outcome != Type::Ok).then(|| client.polled.clone());
    for read in facts.reads(call) {
        let Some((last, index)) = client.polled.insert(read.log, (read.offset, call.index)) else {
            client.began.entry(read.log).and_modify(|began| *began = read.offset.min(*began)).or_insert(read.offset);
            continue;
        };
        let (log, offset) = (&facts.logs[read.log], read.offset);
        let (back, skip, allowed) = if index != call.index {
            (Anomaly::NonmonotonicPoll, Anomaly::PollSkip, client.is_subscribed.then_some(SUBSCRIBED))
        } else if call.op.details().rebalanced.contains(&log.key) {
            continue;
        } else {
            (Anomaly::IntNonmonotonicPoll, Anomaly::IntPollSkip, None)
        };
        let step = || {
            let (process, name, next) = (call.process, log.name(), call.index);
            format!(
                "Process {process} read offset {last} of {name} in operation {index}, and then offset {offset} in operation {next}."
            )
        };
        if offset <= last {
            verdict.add(back, allowed, &step);
        } else if let Some((skipped, _)) = log.between(log.start.max(last + 1), offset).first() {
            verdict.add(skip, allowed, &|| format!("{} Offset {skipped} has a record, too.", step()));
        }
    }
    if let Some(before) = before {
        client.polled = before;
    }
}

/// A log may lose its first records after consumers have read them. Only the start of the final reads shows that.
fn check_starts(facts: &Facts<'_>, call: &Call<'_>, keys: &[Key], client: &Client, verdict: &mut Verdict) {
    for number in keys.iter().filter_map(|key| facts.by_key.get(key)) {
        let log = &facts.logs[*number];
        let Some(began) = client.began.get(number).filter(|_| log.deleted.is_none()) else { continue };
        // A record that no consumer read is a finding of `records`.
        if let Some((offset, record)) = log.between(log.start, *began).iter().find(|(_, record)| facts.records[*record].is_read) {
            let text = || {
                let (process, name) = (call.process, facts.name(*record));
                format!("The final reads of process {process} begin at offset {began}, but {name} was at offset {offset}.")
            };
            verdict.add(Anomaly::LostWrite, None, &text);
        }
    }
}

fn check_sends(facts: &Facts<'_>, call: &Call<'_>, client: &mut Client, verdict: &mut Verdict) {
    // Under a new epoch, a record without an acknowledgement may be known only by its first copy.
    let is_ordered = call.outcome == Type::Ok || (call.outcome == Type::Info && !call.op.details().has_new_epoch);
    for record in facts.sends(call).iter().filter(|_| is_ordered) {
        let Some(offset) = facts.place(*record) else { continue };
        let log = facts.records[*record].log;
        let Some((last, index)) = client.sent.insert(log, (offset, call.index)) else { continue };
        let step = || {
            let (process, name, next) = (call.process, facts.logs[log].name(), call.index);
            format!(
                "Process {process} wrote offset {last} of {name} in operation {index}, and then offset {offset} in operation {next}."
            )
        };
        if offset <= last {
            verdict.add(if index == call.index { Anomaly::IntNonmonotonicSend } else { Anomaly::NonmonotonicSend }, None, &step);
        } else if index == call.index && !facts.logs[log].between(last + 1, offset).is_empty() {
            verdict.add(Anomaly::IntSendSkip, Some(INTERLEAVED), &step);
        }
    }
}

/// Jepsen sees this as a `G0-realtime`, which it allows. One partition of Kafka is linearizable, though.
fn check_real_time(facts: &Facts<'_>, verdict: &mut Verdict) {
    for log in &facts.logs {
        // The successful writer of a higher offset that completed first.
        let mut first: Option<(&Call<'_>, Offset)> = None;
        for &(offset, record) in log.places.iter().rev() {
            let Some(writer) = facts.writer(record) else { continue };
            if let Some((earlier, higher)) = first.filter(|(earlier, _)| earlier.index < writer.invoked) {
                let text = || {
                    let (name, earlier, writer) = (log.name(), earlier.name(), writer.name());
                    format!(
                        "Offset {higher} of {name} was acknowledged to {earlier}. Then {writer} began, and wrote offset {offset}."
                    )
                };
                verdict.add(Anomaly::RealtimeOrder, None, &text);
            }
            let is_acknowledged = writer.outcome == Type::Ok && facts.records[record].offset == Some(offset);
            if is_acknowledged && first.is_none_or(|(earlier, _)| writer.index < earlier.index) {
                first = Some((writer, offset));
            }
        }
    }
}
