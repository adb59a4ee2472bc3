//! Tracks what the clients know about their transactions: the records, the outcome of each transaction, and the newest producer
//! of each transactional id. The checks in `isolation`, `atomicity` and `zombies` compare that with the records that consumers
//! got.

use super::breach::{Breach, breach};
use super::history::Key;
use crate::wire::transactions::Producer;
use ottla_core::sorted::{SortedMap, SortedSet};

/// How a producer ended its transaction, as far as it knows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum End {
    /// It has not asked for a commit. So it is open or aborted.
    NotCommitted,
    /// It asked for a commit and does not know the outcome.
    Unknown,
    /// The coordinator confirmed the commit.
    Committed,
}

/// One transaction.
#[derive(Debug)]
pub(crate) struct Transaction {
    /// Its records. The partition of each has acknowledged it, unless the transaction is not committed.
    pub(super) values: Vec<(Key, u64)>,
    pub(super) end: End,
}

/// All transactions of a run.
#[derive(Debug, Default)]
pub(crate) struct Transactions {
    pub(super) all: Vec<Transaction>,
    /// The transaction of each value.
    pub(super) of: SortedMap<u64, usize>,
    /// Values that consumers of committed records got.
    pub(super) seen: SortedSet<u64>,
    /// The newest producer of each transactional id that a client knows.
    newest: SortedMap<String, Producer>,
    /// Values that a producer sent first when it was fenced.
    pub(super) late: SortedSet<u64>,
}

impl Transactions {
    /// A producer begins a transaction.
    pub(crate) fn begin(&mut self) -> usize {
        self.all.push(Transaction { values: Vec::new(), end: End::NotCommitted });
        self.all.len() - 1
    }

    /// A transaction gets records. The producer has not sent them before.
    pub(crate) fn write(&mut self, transaction: usize, id: &str, producer: Producer, key: Key, values: &[u64]) {
        self.all[transaction].values.extend(values.iter().map(|value| (key, *value)));
        self.of.extend(values.iter().map(|value| (*value, transaction)));
        if self.is_fenced(id, producer) {
            self.late.extend(values);
        }
    }

    /// A group has this offset, -1 for none. Producers commit the number of their transaction as an offset. `last`: no other producer of
    /// the transactional id has committed one since this transaction.
    pub(crate) fn offset(&self, group: &str, offset: i64, last: Option<usize>) -> Result<(), Breach> {
        let number = usize::try_from(offset).ok();
        if let Some(transaction) = number.and_then(|number| self.all.get(number))
            && transaction.end == End::NotCommitted
        {
            let what = format!(
                "An offset of an aborted or open transaction does not count, but group {group} has that of transaction {offset}, which no \
                 producer asked to commit."
            );
            return breach("isolation", what);
        }
        if last.is_some() && number != last {
            let what = format!(
                "The offsets of a transaction are committed with its records, but group {group} has offset {offset} after {last:?} committed."
            );
            return breach("atomicity", what);
        }
        Ok(())
    }

    /// The producer knows more about the end.
    pub(crate) fn end(&mut self, transaction: usize, end: End) {
        self.all[transaction].end = end;
    }

    /// A client got a producer id and epoch for a transactional id.
    pub(crate) fn initialised(&mut self, id: &str, producer: Producer) {
        let newest = self.newest.entry(id.into()).or_insert(producer);
        *newest = std::cmp::max_by_key(producer, *newest, |producer| age(*producer));
    }

    /// Whether a client has a newer producer of the same transactional id.
    pub(crate) fn is_fenced(&self, id: &str, producer: Producer) -> bool {
        self.newest.get(id).is_some_and(|newest| age(producer) < age(*newest))
    }
}

/// Orders the producers of one transactional id. If a run begins near the last epoch, the next producer id begins at epoch 0, and
/// may be lower. No run uses up half of all epochs.
fn age((id, epoch): Producer) -> (bool, i64, i16) {
    (epoch < i16::MAX / 2, id, epoch)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_of_transactions_without_a_commit_and_lost_ones_are_found() {
        let mut all = Transactions::default();
        let (aborted, committed) = (all.begin(), all.begin());
        all.end(committed, End::Committed);
        let check = |offset, last| all.offset("g", offset, last).map_or_else(|b| b.check, |()| "none");
        assert_eq!([check(-1, None), check(1, None), check(1, Some(committed))], ["none"; 3]);
        assert_eq!([check(0, None), check(0, Some(aborted))], ["isolation"; 2]);
        assert_eq!([check(-1, Some(committed)), check(1, Some(aborted))], ["atomicity"; 2]);
    }
}
