//! Records the sends, polls and transactions of the simulated clients as a *history*, in the format of Jepsen's Kafka workload.
//! At the end of a run, the crate `ottla-history` checks this history for anomalies, as it does for real clients.
//!
//! The simulator records a produced batch or a transaction as one Jepsen operation, from its first request to its
//! acknowledgement. A batch with acks=0 or acks=1 has an unknown outcome. A consumer counts as a separate client (a Jepsen
//! *process*) in each partition, and after each seek.
//!
//! The client results that the simulator records for its Jepsen-style checker leave out the cases that Jepsen's model can't
//! express. The simulator's other checks cover them:
//! - compacted partitions, and partitions whose only replica is on a disk that may be lost;
//! - records that a producer without idempotence wrote twice;
//! - `read_uncommitted` polls of partitions with transactions.

use super::breach::{Breach, breach};
use super::history::Key;
use super::transactions::End;
use crate::batch::RecordRead;
use crate::client::Shared;
use ottla_core::sorted::{SortedMap, SortedSet};
use ottla_history::{Action, Details, History, Op, Step, Type};

/// A number that orders the events of one microsecond, too; and the simulated time.
type Moment = (u64, u64);

#[derive(Debug)]
struct Batch {
    client: u64,
    key: Key,
    values: Vec<u64>,
    /// Its first request, and its acknowledgement or else its last request.
    span: Option<(Moment, Moment)>,
    /// The offset of its first record, in the first acknowledgement with acks=all.
    offset: Option<i64>,
}

#[derive(Debug)]
struct Poll {
    at: Moment,
    process: u64,
    key: Key,
    is_read_committed: bool,
    records: Vec<(i64, u64)>,
}

/// The notes from which [`Witness::history`] makes the history.
#[derive(Debug, Default)]
pub(crate) struct Witness {
    /// Simulated microseconds.
    pub(crate) now: u64,
    moments: u64,
    /// By their first value.
    batches: SortedMap<u64, Batch>,
    polls: Vec<Poll>,
    /// The process and the position of each consumer in each partition.
    consumers: SortedMap<(usize, Key), (u64, i64)>,
    processes: u64,
    /// The confirmed commits, by transaction.
    commits: SortedMap<usize, Moment>,
}

/// A batch or a transaction.
struct Write {
    client: u64,
    span: (Moment, Moment),
    outcome: Type,
    is_transaction: bool,
    steps: Vec<Step>,
}

impl Witness {
    /// A client puts new values into one batch.
    pub(crate) fn batch(&mut self, client: u64, key: Key, values: &[u64]) {
        if let Some(first) = values.first() {
            self.batches.insert(*first, Batch { client, key, values: values.to_vec(), span: None, offset: None });
        }
    }

    /// A client sends a value, maybe once more.
    pub(crate) fn sending(&mut self, value: u64) {
        let now = self.moment();
        if let Some(batch) = self.batches.get_mut(&value).filter(|batch| batch.offset.is_none()) {
            batch.span.get_or_insert((now, now)).1 = now;
        }
    }

    /// A broker acknowledged a value with acks=all.
    pub(crate) fn acked(&mut self, value: u64, offset: i64) {
        self.sending(value);
        if let Some(batch) = self.batches.get_mut(&value) {
            batch.offset.get_or_insert(offset);
        }
    }

    /// The coordinator confirmed a commit.
    pub(crate) fn committed(&mut self, transaction: usize) {
        let now = self.moment();
        self.commits.insert(transaction, now);
    }

    /// A consumer at `position` got these records. With `read_committed`, it gave only the `visible` values to its user.
    pub(crate) fn polled(&mut self, who: usize, key: Key, position: i64, records: &[RecordRead], visible: Option<&[u64]>) {
        let Some(last) = records.last().filter(|last| last.offset >= position) else { return };
        let process = match self.consumers.get(&(who, key)) {
            Some((process, next)) if *next == position => *process,
            Some(_) | None => {
                self.processes += 1;
                self.processes
            }
        };
        self.consumers.insert((who, key), (process, last.offset + 1));
        // The visible values have the order of the records.
        let mut due = visible.map(|values| values.iter().peekable());
        let is_visible = |record: &&RecordRead| due.as_mut().is_none_or(|due| due.next_if_eq(&&record.value).is_some());
        let records = records.iter().filter(is_visible).filter(|record| record.offset >= position);
        let records = records.map(|record| (record.offset, record.value)).collect();
        let at = self.moment();
        self.polls.push(Poll { at, process, key, is_read_committed: visible.is_some(), records });
    }

    fn moment(&mut self) -> Moment {
        self.moments += 1;
        (self.moments, self.now)
    }

    /// Judges the history of a run that has made its final reads.
    pub(crate) fn check(shared: &Shared) -> Result<(), Breach> {
        let verdict = ottla_history::check(&Witness::history(shared));
        let Some(finding) = verdict.broken().next() else { return Ok(()) };
        let (meaning, example) = (finding.anomaly.meaning(), &finding.example);
        breach(finding.anomaly.name(), format!("{meaning} {example} `cargo sim replay … --edn FILE` writes these operations."))
    }

    /// The history so far.
    pub(crate) fn history(shared: &Shared) -> History {
        let witness = &shared.history.witness;
        let repeated = shared.history.repeated(|value| shared.transactions.of.contains_key(&value));
        let keys: SortedSet<Key> = witness.batches.values().map(|batch| batch.key).filter(|key| is_told(shared, *key)).collect();
        let mut entries: Vec<(Moment, Op)> = Vec::new();
        let mut add = |at: Moment, process, kind, action| entries.push((at, Op::new(at.1 * 1_000, process, kind, action)));

        // A process has one operation at a time, so a client with several batches in flight is several processes.
        let (mut idle, mut processes) = (SortedMap::<u64, Vec<(Moment, u64)>>::new(), witness.processes);
        for Write { client, span, outcome, is_transaction, steps } in witness.writes(shared, &keys, &repeated) {
            let idle = idle.entry(client).or_default();
            let process =
                idle.iter().position(|(since, _)| *since < span.0).map(|place| idle.remove(place).1).unwrap_or_else(|| {
                    processes += 1;
                    processes
                });
            idle.extend((outcome != Type::Info).then_some((span.1, process)));
            let action = if is_transaction { Action::Txn } else { Action::Send };
            add(span.0, process, Type::Invoke, action(steps.iter().map(without_offset).collect()));
            add(span.1, process, outcome, action(steps));
        }

        let transactional: SortedSet<Key> =
            shared.transactions.all.iter().flat_map(|all| &all.values).map(|(key, _)| *key).collect();
        for poll in &witness.polls {
            if !poll.records.is_empty()
                && is_told(shared, poll.key)
                && (poll.is_read_committed || !transactional.contains(&poll.key))
            {
                let records = poll.records.iter().copied().filter(|(_, value)| !repeated.contains(value)).collect();
                add(poll.at, poll.process, Type::Invoke, Action::Poll(vec![Step::Poll(Vec::new())]));
                add(poll.at, poll.process, Type::Ok, Action::Poll(vec![Step::Poll(vec![(number(poll.key), records)])]));
            }
        }
        entries.sort_by_key(|(at, _)| at.0);
        let mut history = History { ops: entries.into_iter().map(|(_, op)| op).collect() };
        witness.add_topics(shared, &keys, &mut history);
        history
    }

    /// All batches and transactions that clients have sent, by their start.
    fn writes(&self, shared: &Shared, keys: &SortedSet<Key>, repeated: &SortedSet<u64>) -> Vec<Write> {
        let mut batches: Vec<_> = self.batches.values().filter_map(|batch| Some((batch.span?, batch))).collect();
        batches.sort_by_key(|(span, _)| span.0);
        let (mut writes, mut transactions) = (Vec::<Write>::new(), SortedMap::new());
        for (span, batch) in batches.into_iter().filter(|(_, batch)| keys.contains(&batch.key)) {
            let send = |(n, value): (i64, &u64)| Step::Send {
                key: number(batch.key),
                value: *value,
                offset: batch.offset.map(|first| first + n),
            };
            let steps = (0..).zip(&batch.values).filter(|(_, value)| !repeated.contains(value)).map(send).collect();
            let Some(transaction) = shared.transactions.of.get(&batch.values[0]) else {
                let outcome = if batch.offset.is_some() { Type::Ok } else { Type::Info };
                writes.push(Write { client: batch.client, span, outcome, is_transaction: false, steps });
                continue;
            };
            let place = *transactions.entry(*transaction).or_insert_with(|| {
                let outcome = match shared.transactions.all[*transaction].end {
                    End::NotCommitted => Type::Fail,
                    End::Unknown => Type::Info,
                    End::Committed => Type::Ok,
                };
                writes.push(Write { client: batch.client, span, outcome, is_transaction: true, steps: Vec::new() });
                writes.len() - 1
            });
            writes[place].steps.extend(steps);
            writes[place].span.1 = self.commits.get(transaction).copied().unwrap_or(span.1);
        }
        writes
    }

    /// Ends the history with the names of its keys, and with the records and topics that clients deleted.
    fn add_topics(&self, shared: &Shared, keys: &SortedSet<Key>, history: &mut History) {
        let mut add = |action: Action, topic: &str| {
            for kind in [Type::Invoke, Type::Ok] {
                let details = Details { topic: topic.to_string(), ..Details::default() };
                history.ops.push(Op::new(self.now * 1_000, 0, kind, action.clone()).with(details));
            }
        };
        for life in keys.iter().map(|key| key.life).collect::<SortedSet<_>>() {
            let plan = shared.plan(Key { life, partition: 0 });
            let all: Vec<_> = (0..plan.partitions).map(|partition| number(Key { life, partition })).collect();
            add(Action::CreateTopic(all.clone()), &plan.name);
            if shared.lives.is_gone(life) {
                add(Action::DeleteTopic(all), &plan.name);
            }
        }
        let starts = keys.iter().map(|key| (number(*key), shared.history.start_told(*key))).filter(|(_, start)| *start > 0);
        add(Action::DeleteRecords(starts.collect()), "");
        if shared.is_read {
            add(Action::ReadToEnd(keys.iter().map(|key| number(*key)).collect()), "");
        }
    }
}

fn is_told(shared: &Shared, key: Key) -> bool {
    !shared.history.is_frail(key) && !shared.plan(key).is_compacted()
}

/// For example 2000003 for partition 3 of life 2.
fn number(key: Key) -> u64 {
    u64::try_from(key.life).expect("small") * 1_000_000 + u64::from(key.partition.unsigned_abs())
}

fn without_offset(step: &Step) -> Step {
    match step {
        Step::Send { key, value, .. } => Step::Send { key: *key, value: *value, offset: None },
        Step::Poll(_) => Step::Poll(Vec::new()),
    }
}
