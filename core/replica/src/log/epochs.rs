//! The leader epochs of a log and where each begins: serves raft's `term(index)` and Kafka's OffsetForLeaderEpoch.
//!
//! Invariants of the list of leader epochs: Raft terms and start indexes strictly ascend, and start offsets never descend. The
//! first row stands for the dummy entry with which every log begins (term 1, index 1, offset 0). No client sees it.
//!
//! Source: KIP-101, `LeaderEpochFileCache`. As in Kafka, clients do not see a leader epoch without records, whose start offset
//! equals that of the next epoch.

use crate::ids::{Index, LeaderEpoch, Offset, Term};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Row {
    term: Term,
    index: Index,
    offset: Offset,
}

/// The table of epochs.
#[derive(Debug, Clone)]
pub(crate) struct Epochs {
    rows: Vec<Row>,
}

impl Epochs {
    pub(crate) fn born() -> Epochs {
        Epochs { rows: vec![Row { term: Term::BIRTH, index: Index::BIRTH, offset: Offset(0) }] }
    }

    /// The table of a log whose first entries are deleted. The entry before `index` has `term`, and the next record has `offset`.
    pub(crate) fn resumed(term: Term, index: Index, offset: Offset) -> Epochs {
        let mut epochs = Epochs::born();
        if term > Term::BIRTH {
            epochs.append(term, Index(index.0 - 1), offset);
        }
        epochs
    }

    /// The table of a log with an archive. `epochs` began before the live part.
    pub(crate) fn archived(epochs: &[(Term, Index, Offset)]) -> Epochs {
        let mut table = Epochs::born();
        epochs.iter().for_each(|(term, index, offset)| table.append(*term, *index, *offset));
        table
    }

    /// Whether the table has the epoch of a record at `offset`.
    pub(crate) fn knows(&self, offset: Offset) -> bool {
        self.rows.get(1).is_some_and(|row| row.offset <= offset)
    }

    /// Notes that the entry at `index` has `term`, and that the next record has `offset`.
    pub(crate) fn append(&mut self, term: Term, index: Index, offset: Offset) {
        let last = self.last();
        assert!(term >= last.term, "terms never descend along a log: {term} at {index} after {}", last.term);
        if term > last.term {
            assert!(index > last.index, "a term starts after the one before it");
            assert!(offset >= last.offset, "offsets never descend along a log");
            self.rows.push(Row { term, index, offset });
        }
    }

    /// The terms that begin with one of the entries `from..to`, and where.
    pub(crate) fn began(&self, from: Index, to: Index) -> impl Iterator<Item = (Term, Index, Offset)> {
        let rows = self.rows.iter().filter(move |row| (from..to).contains(&row.index));
        rows.map(|row| (row.term, row.index, row.offset))
    }

    /// Removes the entry `index` and all later ones.
    pub(crate) fn truncate(&mut self, index: Index) {
        while self.rows.len() > 1 && self.last().index >= index {
            self.rows.pop();
        }
    }

    /// Frees spare memory.
    pub(crate) fn rest(&mut self) {
        self.rows.shrink_to_fit();
    }

    fn last(&self) -> Row {
        *self.rows.last().expect("the birth row is never removed")
    }

    pub(crate) fn last_term(&self) -> Term {
        self.last().term
    }

    /// Term of the entry at `index`, which must be in the log.
    pub(crate) fn term(&self, index: Index) -> Term {
        let last = self.last();
        if index >= last.index {
            return last.term;
        }
        let after = self.rows.partition_point(|row| row.index <= index);
        assert!(after > 0, "index {index} is before the birth of the log");
        self.rows[after - 1].term
    }

    /// Epoch of the record at `offset`.
    pub(crate) fn epoch_at(&self, offset: Offset) -> LeaderEpoch {
        let after = self.rows.partition_point(|row| row.offset <= offset);
        self.rows[after.max(1) - 1].term.leader_epoch()
    }

    /// The largest epoch with records that is not above `epoch`, and its end offset. (-1, -1) if there is none, or if `epoch` is
    /// above the last one. Ignores records before `log_start`.
    pub(crate) fn epoch_end(&self, epoch: LeaderEpoch, log_start: Offset, log_end: Offset) -> (LeaderEpoch, Offset) {
        let none = (LeaderEpoch::NONE, Offset::NONE);
        if epoch.0 < 0 || self.rows.len() < 2 {
            return none;
        }
        let rows = &self.rows[1..];
        let last = rows[rows.len() - 1];
        if epoch > last.term.leader_epoch() {
            return none;
        }
        if epoch == last.term.leader_epoch() {
            return (epoch, log_end);
        }
        let after = rows.partition_point(|row| row.term.leader_epoch() <= epoch);
        // An epoch has no records if the next row starts at the same offset. The last row always counts.
        let end = rows[after].offset.max(log_start);
        match rows[..after].iter().rposition(|row| row.offset.max(log_start) < end) {
            Some(at) => (rows[at].term.leader_epoch(), end),
            None => (epoch, end),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table() -> Epochs {
        let mut epochs = Epochs::born();
        epochs.append(Term(2), Index(2), Offset(0));
        epochs.append(Term(4), Index(9), Offset(5));
        epochs.append(Term(6), Index(10), Offset(5));
        epochs
    }

    #[test]
    fn terms_are_found_by_index() {
        let epochs = table();
        for (index, term) in [(1, 1), (2, 2), (8, 2), (9, 4), (10, 6), (99, 6)] {
            assert_eq!(epochs.term(Index(index)), Term(term), "index {index}");
        }
    }

    #[test]
    fn epoch_ends_are_those_of_kafka() {
        let epochs = table();
        for (asked, epoch, end) in [(-1, -1, -1), (0, 0, 5), (1, 0, 5), (2, 0, 5), (3, 0, 5), (4, 4, 8), (5, -1, -1)] {
            assert_eq!(
                epochs.epoch_end(LeaderEpoch(asked), Offset(0), Offset(8)),
                (LeaderEpoch(epoch), Offset(end)),
                "epoch {asked}"
            );
        }
    }

    #[test]
    fn epochs_without_records_after_the_log_start_are_ignored() {
        let mut live = Epochs::born();
        for (term, index, offset) in [(2, 2, 0), (3, 10, 4), (5, 20, 9)] {
            live.append(Term(term), Index(index), Offset(offset));
        }
        // The first segment, up to the entry before index 12 and offset 5, is deleted.
        let mut resumed = Epochs::resumed(Term(3), Index(12), Offset(5));
        resumed.append(Term(5), Index(20), Offset(9));
        for epochs in [live, resumed] {
            assert_eq!((epochs.term(Index(11)), epochs.term(Index(12)), epochs.term(Index(20))), (Term(3), Term(3), Term(5)));
            for (asked, epoch, end) in [(0, 0, 6), (1, 1, 9), (2, 1, 9), (3, 3, 12)] {
                let expected = (LeaderEpoch(epoch), Offset(end));
                assert_eq!(epochs.epoch_end(LeaderEpoch(asked), Offset(6), Offset(12)), expected, "epoch {asked}");
            }
        }
    }

    #[test]
    fn a_truncation_removes_later_terms() {
        let mut epochs = table();
        epochs.truncate(Index(9));
        assert_eq!(epochs.last_term(), Term(2));
        epochs.append(Term(5), Index(9), Offset(5));
        assert_eq!(epochs.term(Index(9)), Term(5));
    }
}
