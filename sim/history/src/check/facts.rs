//! Indexes a history (the recorded calls and results of Kafka clients). Pairs each call with its result, and rebuilds the log of
//! each partition from acknowledgements and polls.
//!
//! The checker rebuilds each partition's log from the offsets that clients saw: in committed sends, and in polls, even those of
//! failed operations. A rebuilt log has gaps, because transaction markers and aborted records take offsets, too. In the checker's
//! index, calls, records and logs refer to each other by their positions in lists.

use crate::op::{Action, History, Key, Offset, Op, Process, Step, Type, Value};
use crate::verdict::{Anomaly, Verdict};
use std::collections::BTreeMap;
use std::ops::Range;

/// One operation of a client, from its invocation to its completion.
pub(super) struct Call<'a> {
    /// The completion; the invocation if there is none.
    pub(super) op: &'a Op,
    pub(super) process: u64,
    /// Never `Invoke`.
    pub(super) outcome: Type,
    /// The index of the invocation.
    pub(super) invoked: usize,
    /// The index of `op`.
    pub(super) index: usize,
    /// It succeeded, or its outcome is unknown and a successful poll has one of its records.
    pub(super) is_committed: bool,
    sends: Range<usize>,
    reads: Range<usize>,
}

impl Call<'_> {
    pub(super) fn is_transaction(&self) -> bool {
        matches!(self.op.action, Action::Txn(_))
    }

    /// Whether a request of the call may take effect after the call has ended.
    pub(super) fn may_be_late(&self) -> bool {
        self.outcome == Type::Info || self.op.details().is_retried
    }

    pub(super) fn name(&self) -> String {
        format!("operation {} of process {}", self.index, self.process)
    }
}

/// One value of one key.
pub(super) struct Record {
    pub(super) log: usize,
    pub(super) value: Value,
    pub(super) writer: Option<usize>,
    /// The first call that polled it.
    pub(super) reader: Option<usize>,
    /// A successful call polled it.
    pub(super) is_read: bool,
    /// The offset in its acknowledgement, or else in its first poll.
    pub(super) offset: Option<Offset>,
    /// The record that last came after it in a poll. It saves most searches by value.
    next: usize,
}

/// A record in a poll.
#[derive(Clone, Copy)]
pub(super) struct Read {
    pub(super) log: usize,
    pub(super) record: usize,
    pub(super) offset: Offset,
}

/// One key.
#[derive(Default)]
pub(super) struct Log<'a> {
    pub(super) key: Key,
    /// Offsets with their records, ascending.
    pub(super) places: Vec<(Offset, usize)>,
    pub(super) by_value: BTreeMap<Value, usize>,
    /// The highest offset in a successful poll.
    pub(super) read_max: Option<Offset>,
    /// The records before this offset may be deleted.
    pub(super) start: Offset,
    /// The index of the first invocation that may have deleted its topic.
    pub(super) deleted: Option<usize>,
    pub(super) is_read_to_end: bool,
    /// The topic and the partition.
    pub(super) name: Option<(&'a str, usize)>,
    /// The log that had this name before.
    pub(super) predecessor: Option<usize>,
}

impl Log<'_> {
    pub(super) fn name(&self) -> String {
        match self.name {
            Some((topic, partition)) => format!("key {} ({topic}-{partition})", self.key),
            None => format!("key {}", self.key),
        }
    }

    /// The places from `first` up to, but without, `end`.
    pub(super) fn between(&self, first: Offset, end: Offset) -> &[(Offset, usize)] {
        if first >= end {
            return &[];
        }
        let rest = &self.places[self.places.partition_point(|(offset, _)| *offset < first)..];
        &rest[..rest.partition_point(|(offset, _)| *offset < end)]
    }
}

/// The index of a history.
#[derive(Default)]
pub(super) struct Facts<'a> {
    /// In the order of their completions.
    pub(super) calls: Vec<Call<'a>>,
    pub(super) records: Vec<Record>,
    pub(super) logs: Vec<Log<'a>>,
    pub(super) by_key: BTreeMap<Key, usize>,
    by_name: BTreeMap<(&'a str, usize), usize>,
    sends: Vec<usize>,
    reads: Vec<Read>,
}

impl<'a> Facts<'a> {
    pub(super) fn of(history: &'a History, verdict: &mut Verdict) -> Facts<'a> {
        let mut facts = Facts::default();
        let mut open = BTreeMap::new();
        for (index, op) in history.ops.iter().enumerate() {
            let Process::Client(process) = op.process else { continue };
            if op.kind != Type::Invoke {
                // Without an invocation, the operation may have begun at any earlier time.
                facts.add_call(op, process, open.remove(&process).unwrap_or(0)..index, verdict);
            } else if let Some(earlier) = open.insert(process, index) {
                let text = || format!("Process {process} invokes operation {index} while its operation {earlier} is open.");
                verdict.add(Anomaly::Malformed, None, &text);
            }
        }
        for (process, index) in open {
            facts.add_call(&history.ops[index], process, index..index, verdict);
        }
        facts.place_sends();
        verdict.compared.keys = facts.logs.len() as u64;
        verdict.compared.polled = facts.reads.len() as u64;
        facts
    }

    /// The records that a call sent, in order.
    pub(super) fn sends(&self, call: &Call<'_>) -> &[usize] {
        &self.sends[call.sends.clone()]
    }

    /// The records that a call polled, in order.
    pub(super) fn reads(&self, call: &Call<'_>) -> &[Read] {
        &self.reads[call.reads.clone()]
    }

    pub(super) fn writer(&self, record: usize) -> Option<&Call<'a>> {
        self.records[record].writer.map(|call| &self.calls[call])
    }

    /// The offset of a sent record, if the record is known to be in its log.
    pub(super) fn place(&self, record: usize) -> Option<Offset> {
        let Record { reader, offset, .. } = &self.records[record];
        offset.filter(|_| reader.is_some() || self.writer(record).is_some_and(|call| call.is_committed))
    }

    /// For example "value 7 of key 2".
    pub(super) fn name(&self, record: usize) -> String {
        let Record { log, value, .. } = &self.records[record];
        format!("value {value} of {}", self.logs[*log].name())
    }

    fn add_call(&mut self, op: &'a Op, process: u64, span: Range<usize>, verdict: &mut Verdict) {
        let outcome = if op.kind == Type::Invoke { Type::Info } else { op.kind };
        let (sends, reads) = (self.sends.len(), self.reads.len());
        match &op.action {
            Action::Send(steps) | Action::Poll(steps) | Action::Txn(steps) => self.add_steps(steps, op, span.end, verdict),
            _ if outcome == Type::Fail => {}
            Action::CreateTopic(keys) => self.name_logs(&op.details().topic, keys),
            Action::DeleteTopic(keys) => {
                verdict.compared.topics_deleted += u64::from(outcome == Type::Ok);
                for key in keys {
                    let log = self.log(*key);
                    self.logs[log].deleted.get_or_insert(span.start);
                }
            }
            Action::DeleteRecords(offsets) => {
                for (key, offset) in offsets {
                    let log = self.log(*key);
                    self.logs[log].start = self.logs[log].start.max(*offset);
                }
            }
            Action::ReadToEnd(keys) => {
                for key in keys {
                    let log = self.log(*key);
                    self.logs[log].is_read_to_end |= outcome == Type::Ok;
                }
            }
            Action::Assign(_) | Action::Subscribe(_) | Action::Commit(_) | Action::Committed(_) | Action::Other { .. } => {}
        }
        let (sends, reads) = (sends..self.sends.len(), reads..self.reads.len());
        let call = Call { op, process, outcome, invoked: span.start, index: span.end, is_committed: false, sends, reads };
        let compared = &mut verdict.compared;
        compared.rebalances += u64::from(!op.details().rebalanced.is_empty());
        match outcome {
            Type::Ok => {
                compared.ok += 1;
                compared.acknowledged += call.sends.len() as u64;
                compared.committed += u64::from(call.is_transaction());
            }
            Type::Fail => {
                compared.failed += 1;
                compared.aborted += u64::from(call.is_transaction());
            }
            Type::Info | Type::Invoke => compared.unknown += 1,
        }
        self.calls.push(call);
    }

    fn add_steps(&mut self, steps: &[Step], op: &Op, index: usize, verdict: &mut Verdict) {
        let call = self.calls.len();
        for step in steps {
            match step {
                Step::Send { key, value, offset } => {
                    let log = self.log(*key);
                    let record = self.record(log, *value);
                    if self.records[record].writer.replace(call).is_some() {
                        let text = || format!("Values must be unique, but operation {index} sends {} again.", self.name(record));
                        verdict.add(Anomaly::Malformed, None, &text);
                    }
                    self.records[record].offset = offset.or(self.records[record].offset);
                    self.sends.push(record);
                }
                Step::Poll(polled) => {
                    for (key, records) in polled {
                        let log = self.log(*key);
                        records.iter().for_each(|(offset, value)| self.add_read(log, *offset, *value, op.kind));
                    }
                }
            }
        }
    }

    fn add_read(&mut self, log: usize, offset: Offset, value: Value, outcome: Type) {
        let previous = self.reads.last().map(|read| read.record);
        let is_it = |next: &usize| (self.records[*next].log, self.records[*next].value) == (log, value);
        let record =
            previous.map(|previous| self.records[previous].next).filter(is_it).unwrap_or_else(|| self.record(log, value));
        if let Some(previous) = previous {
            self.records[previous].next = record;
        }
        let known = &mut self.records[record];
        if known.reader.is_none() || known.offset != Some(offset) {
            self.logs[log].places.push((offset, record));
        }
        known.reader.get_or_insert(self.calls.len());
        known.offset.get_or_insert(offset);
        if outcome == Type::Ok {
            known.is_read = true;
            self.logs[log].read_max = self.logs[log].read_max.max(Some(offset));
        }
        self.reads.push(Read { log, record, offset });
    }

    fn name_logs(&mut self, topic: &'a str, keys: &[Key]) {
        for (partition, key) in keys.iter().enumerate() {
            let log = self.log(*key);
            if self.logs[log].name.is_none() {
                self.logs[log].name = Some((topic, partition));
                self.logs[log].predecessor = self.by_name.insert((topic, partition), log);
            }
        }
    }

    fn log(&mut self, key: Key) -> usize {
        *self.by_key.entry(key).or_insert_with(|| {
            self.logs.push(Log { key, ..Log::default() });
            self.logs.len() - 1
        })
    }

    fn record(&mut self, log: usize, value: Value) -> usize {
        *self.logs[log].by_value.entry(value).or_insert_with(|| {
            self.records.push(Record { log, value, writer: None, reader: None, is_read: false, offset: None, next: 0 });
            self.records.len() - 1
        })
    }

    fn place_sends(&mut self) {
        for call in &mut self.calls {
            let sends = &self.sends[call.sends.clone()];
            let is_read = || sends.iter().any(|record| self.records[*record].is_read);
            call.is_committed = call.outcome == Type::Ok || (call.outcome == Type::Info && is_read());
            for record in sends.iter().filter(|_| call.is_committed) {
                let Record { log, offset, .. } = self.records[*record];
                self.logs[log].places.extend(offset.map(|offset| (offset, *record)));
            }
        }
        for log in &mut self.logs {
            log.places.sort_unstable();
            log.places.dedup();
        }
    }
}
