//! A model of Kafka in memory, with logs, transactions and their markers, and the committed offsets of two consumer groups. The
//! model has no faults, so its clients get correct results, with which tests exercise the anomaly checker.

use crate::op::{Key, Offset, Value};
use std::collections::BTreeMap;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    Open,
    Committed,
    Aborted,
}

#[derive(Clone, Copy)]
enum Entry {
    Record { value: Value, transaction: Option<usize> },
    Marker,
}

#[derive(Default)]
pub(super) struct Group {
    pub(super) generation: u64,
    pub(super) offsets: BTreeMap<Key, Offset>,
    /// The number of open transactions with offsets.
    pub(super) pending: usize,
    /// The generation and the process of each key's last owner.
    owners: BTreeMap<Key, (u64, u64)>,
}

#[derive(Default)]
pub(super) struct Kafka {
    pub(super) groups: [Group; 2],
    logs: BTreeMap<Key, Vec<Entry>>,
    transactions: Vec<(State, Vec<Key>)>,
}

impl Kafka {
    pub(super) fn begin(&mut self) -> usize {
        self.transactions.push((State::Open, Vec::new()));
        self.transactions.len() - 1
    }

    pub(super) fn append(&mut self, key: Key, value: Value, transaction: Option<usize>) -> Offset {
        if let Some(transaction) = transaction {
            self.transactions[transaction].1.push(key);
        }
        self.logs.entry(key).or_default().push(Entry::Record { value, transaction });
        self.end(key) - 1
    }

    pub(super) fn end_transaction(&mut self, transaction: usize, state: State) {
        for key in std::mem::replace(&mut self.transactions[transaction], (state, Vec::new())).1 {
            self.logs.entry(key).or_default().push(Entry::Marker);
        }
    }

    pub(super) fn end(&self, key: Key) -> Offset {
        self.logs.get(&key).map_or(0, |log| log.len() as Offset)
    }

    /// Reads committed records up to the first open transaction, and moves the position.
    pub(super) fn read(&self, key: Key, position: &mut Offset, most: usize) -> Vec<(Offset, Value)> {
        let mut records = Vec::new();
        while let Some(entry) = self.logs.get(&key).and_then(|log| log.get(*position as usize)).filter(|_| records.len() < most) {
            if let Entry::Record { value, transaction } = *entry {
                match transaction.map_or(State::Committed, |transaction| self.transactions[transaction].0) {
                    State::Open => break,
                    State::Committed => records.push((*position, value)),
                    State::Aborted => {}
                }
            }
            *position += 1;
        }
        records
    }

    /// Gives a member its generation and the committed offsets of its keys: those that it has, and up to two free ones. While a
    /// transaction has offsets, the member gets nothing.
    pub(super) fn join(&mut self, group: usize, process: u64, keys: Key) -> (Option<u64>, BTreeMap<Key, Offset>) {
        let Group { generation, offsets, pending, owners } = &mut self.groups[group];
        if *pending > 0 {
            return (None, BTreeMap::new());
        }
        let free: Vec<Key> = (0..keys).filter(|key| owners.get(key).is_none_or(|(since, _)| since < generation)).collect();
        owners.extend(free.iter().take(2).map(|key| (*key, (*generation, process))));
        let own = owners.iter().filter(|(_, owner)| **owner == (*generation, process));
        (Some(*generation), own.map(|(key, _)| (*key, offsets.get(key).copied().unwrap_or(0))).collect())
    }
}
