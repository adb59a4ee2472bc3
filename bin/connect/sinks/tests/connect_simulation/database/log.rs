//! The table, the application's transactions, and the log.

use crate::model::{Change, Rows};
use ottla_base::random::Random;

const IDS: u64 = 12;
const WRITERS: u64 = 3;

/// An insert has only `new`, and a delete only `old`.
#[derive(Clone, Copy)]
pub struct Write {
    pub lsn: u64,
    pub old: Option<i32>,
    pub new: Option<(i32, i64)>,
}

impl Write {
    pub fn removed(&self) -> Option<i32> {
        self.old.filter(|old| self.new.is_none_or(|(id, _)| id != *old))
    }

    fn apply(&self, rows: &mut Rows) {
        rows.retain(|id, _| Some(*id) != self.old);
        rows.extend(self.new);
    }
}

#[derive(Default)]
pub struct Transaction {
    pub xid: u32,
    pub writes: Vec<Write>,
    pub commit: u64,
    pub end: u64,
}

#[derive(Default)]
pub struct Log {
    pub end: u64,
    pub committed: Vec<Transaction>,
    pub open: Vec<Transaction>,
    pub last_xid: u32,
    last_n: i64,
}

impl Log {
    /// Adds an entry, and gives its LSN.
    pub fn append(&mut self) -> u64 {
        self.end += 8;
        self.end - 8
    }

    /// The rows of a snapshot at this LSN.
    pub fn rows_at(&self, lsn: u64) -> Rows {
        let mut rows = Rows::new();
        self.committed
            .iter()
            .filter(|done| done.commit < lsn)
            .flat_map(|done| &done.writes)
            .for_each(|write| write.apply(&mut rows));
        rows
    }

    pub fn changes(&self) -> Vec<Change> {
        let changes = |write: &Write| {
            [write.removed().map(|id| Change { id, n: None }), write.new.map(|(id, n)| Change { id, n: Some(n) })]
        };
        self.committed.iter().flat_map(|done| &done.writes).flat_map(changes).flatten().collect()
    }

    /// Several transactions are open at once, so the LSNs of changes go backwards between commits.
    pub fn work(&mut self, random: &mut Random) {
        let index = (random.below(WRITERS) as usize).min(self.open.len());
        if index == self.open.len() {
            self.last_xid += 1;
            self.open.push(Transaction { xid: self.last_xid, ..Transaction::default() });
        }
        self.write(index, random);
        match random.below(10) {
            0 => drop(self.open.remove(index)),
            1..=6 => self.commit(index),
            _ => {}
        }
    }

    fn write(&mut self, index: usize, random: &mut Random) {
        let mut rows = self.rows_at(self.end);
        self.open[index].writes.iter().for_each(|write| write.apply(&mut rows));
        let others = self.open.iter().filter(|other| other.xid != self.open[index].xid).flat_map(|other| &other.writes);
        let locked = Vec::from_iter(others.flat_map(|write| [write.old, write.new.map(|(id, _)| id)]).flatten());
        // The rows of one COPY share an LSN.
        let shared = random.chance(1, 2).then(|| self.append());
        for _ in 0..random.between(1, 6) {
            let [id, other] = [(); 2].map(|()| random.below(IDS) as i32 + 1);
            if locked.contains(&id) {
                continue;
            }
            let (old, new) = match random.below(5) {
                _ if !rows.contains_key(&id) => (None, Some(id)),
                0 => (Some(id), None),
                1 if !rows.contains_key(&other) && !locked.contains(&other) => (Some(id), Some(other)),
                _ => (Some(id), Some(id)),
            };
            self.last_n += 1;
            let write = Write { lsn: shared.unwrap_or_else(|| self.append()), old, new: new.map(|id| (id, self.last_n)) };
            write.apply(&mut rows);
            self.open[index].writes.push(write);
        }
    }

    pub fn commit(&mut self, index: usize) {
        let transaction = Transaction { commit: self.append(), end: self.end, ..self.open.remove(index) };
        if !transaction.writes.is_empty() {
            self.committed.push(transaction);
        }
    }

    /// Loses all from this LSN on.
    pub fn cut(&mut self, lsn: u64) {
        self.committed.retain(|done| done.commit < lsn);
        self.end = lsn;
    }
}
