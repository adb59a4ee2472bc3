//! A model of PostgreSQL with one table and one slot, behind its real protocol.
//!
//! It has the traps of the real one: changes share LSNs, a new slot waits for open writers, a crash takes the slot back, a slot
//! that is ahead skips changes in silence, and a failover uses lost LSNs again.

mod log;
mod statements;
mod wire;

use crate::model::{Change, Database, LinkId, Rows, Server};
use log::Log;
use ottla_base::random::Random;
use std::collections::BTreeMap;
use std::time::Duration;
use wire::{Output, lsn_text};

/// `wal_sender_timeout`.
const SENDER_TIMEOUT: Duration = Duration::from_secs(10);

pub fn new(random: &mut Random) -> Box<dyn Database> {
    let mut postgres = Postgres { page_rows: random.between(1, 6), batch_changes: random.between(2, 9), ..Postgres::default() };
    postgres.log.append();
    Box::new(postgres)
}

#[derive(Default)]
struct Slot {
    /// `None` while it is being created.
    confirmed: Option<u64>,
    /// What the disk has of `confirmed`.
    saved: Option<u64>,
    is_lost: bool,
    holder: Option<LinkId>,
}

impl Slot {
    fn at(lsn: u64) -> Slot {
        Slot { confirmed: Some(lsn), saved: Some(lsn), ..Slot::default() }
    }
}

#[derive(Default)]
enum State {
    #[default]
    New,
    Ready,
    /// A new slot waits for the transactions up to this one.
    Creating {
        is_temporary: bool,
        last_xid: u32,
    },
    Streaming {
        sent: u64,
        has_described: bool,
    },
}

#[derive(Default)]
struct Connection {
    state: State,
    output: Output,
    heard: Duration,
    snapshot: u64,
    has_lock: bool,
}

#[derive(Default)]
struct Postgres {
    page_rows: u64,
    batch_changes: u64,
    now: Duration,
    connections: BTreeMap<LinkId, Connection>,
    log: Log,
    slot: Option<Slot>,
    is_published: bool,
    /// The ends of the earlier timelines.
    forks: Vec<u64>,
    /// The LSNs of the last rewrite of the table, of the last new slot, and of the last `settle`.
    rewritten: u64,
    newest_slot: u64,
    settled: u64,
}

impl Postgres {
    fn crash(&mut self) {
        self.end_stream();
        self.connections.clear();
        self.log.open.clear();
        if let Some(slot) = &mut self.slot {
            slot.confirmed = slot.saved;
        }
    }

    fn end_stream(&mut self) {
        if let Some(link) = self.slot.as_ref().and_then(|slot| slot.holder) {
            self.close(link);
        }
    }

    /// Loses the last commits, but none before `floor`. The new log soon passes the old end. Gives the LSN where they part.
    fn lose_commits(&mut self, floor: u64, random: &mut Random) -> u64 {
        self.crash();
        let (end, first_lost) = (self.log.end, self.log.committed.iter().rev().take(random.between(1, 4) as usize).next_back());
        let cut = first_lost.map_or(end, |lost| lost.commit).max(floor).max(self.forks.last().copied().unwrap_or(0)).min(end);
        self.log.cut(cut);
        self.rewritten = self.rewritten.min(cut);
        if let Some(slot) = &mut self.slot {
            slot.saved = slot.saved.min(Some(cut));
            slot.confirmed = slot.saved;
        }
        while self.log.end <= end && random.chance(9, 10) {
            self.log.work(random);
        }
        cut
    }

    fn take_status(&mut self, connection: &mut Connection, update: &[u8]) {
        let (State::Streaming { sent, .. }, Some(slot)) = (&connection.state, &mut self.slot) else {
            panic!("a status without a stream")
        };
        slot.confirmed = slot.confirmed.max(Some(u64::from_be_bytes(update[9..17].try_into().unwrap())));
        if update[33] == 1 {
            connection.output.keepalive(*sent);
        }
    }
}

impl Server for Postgres {
    fn settings(&self) -> Vec<(&'static str, String)> {
        vec![
            ("connector.class", "io.debezium.connector.postgresql.PostgresConnector".into()),
            ("database.hostname", "database".into()),
            ("database.dbname", "shop".into()),
            ("database.user", "ottla".into()),
            ("database.sslmode", "disable".into()),
            ("topic.prefix", "shop".into()),
            ("snapshot.fetch.size", self.page_rows.to_string()),
            ("max.batch.size", self.batch_changes.to_string()),
        ]
    }

    fn tick(&mut self, now: Duration) {
        self.now = now;
        let holder = self.slot.as_ref().and_then(|slot| self.connections.get(&slot.holder?));
        if holder.is_some_and(|holder| now > holder.heard + SENDER_TIMEOUT) {
            self.end_stream();
        }
    }

    fn accept(&mut self, link: LinkId) {
        self.connections.insert(link, Connection::default());
    }

    fn receive(&mut self, link: LinkId, bytes: &[u8]) {
        let Some(mut connection) = self.connections.remove(&link) else { return };
        connection.heard = self.now;
        match (&connection.state, bytes[0]) {
            (State::New, _) => {
                connection.output.message(b'R', &[0; 4]);
                connection.output.message(b'Z', b"I");
                connection.state = State::Ready;
            }
            (State::Ready, b'Q') => match self.run(link, &mut connection, str::from_utf8(&bytes[5..bytes.len() - 1]).unwrap()) {
                Ok(Some(rows)) => connection.output.rows(&rows),
                Ok(None) => {}
                Err((code, text)) => connection.output.error(code, text),
            },
            (_, b'd') => self.take_status(&mut connection, &bytes[5..]),
            (_, b'X') => return self.close(link),
            (_, tag) => panic!("the message {} comes at the wrong time", char::from(tag)),
        }
        self.connections.insert(link, connection);
    }

    fn send(&mut self, link: LinkId) -> Option<Vec<u8>> {
        let connection = self.connections.get_mut(&link)?;
        match &mut connection.state {
            State::Creating { is_temporary, last_xid } if self.log.open.iter().all(|writer| writer.xid > *last_xid) => {
                self.log.append();
                if !*is_temporary {
                    self.slot = Some(Slot::at(self.log.end));
                }
                connection.output.rows(&[format!("slot|{}||pgoutput", lsn_text(self.log.end))]);
                (connection.state, connection.snapshot, self.newest_slot) = (State::Ready, self.log.end, self.log.end);
            }
            State::Streaming { sent, has_described } if *sent < self.log.end => {
                for done in self.log.committed.iter().filter(|done| done.commit >= *sent) {
                    connection.output.transaction(done, !std::mem::replace(has_described, true));
                }
                *sent = self.log.end;
                connection.output.keepalive(*sent);
            }
            State::New | State::Ready | State::Creating { .. } | State::Streaming { .. } => {}
        }
        Some(std::mem::take(&mut connection.output.0))
    }

    fn close(&mut self, link: LinkId) {
        self.connections.remove(&link);
        if let Some(slot) = self.slot.as_mut().filter(|slot| slot.holder == Some(link)) {
            slot.holder = None;
            self.slot.take_if(|slot| slot.confirmed.is_none());
        }
    }

    fn disturb(&mut self, random: &mut Random) -> &'static str {
        match random.below(5) {
            0 => {
                self.crash();
                self.forks.push(self.log.end);
                "a failover without loss"
            }
            1 if !self.connections.values().any(|connection| connection.has_lock) => {
                self.rewritten = self.log.append();
                "the table is rewritten"
            }
            2 => {
                self.end_stream();
                "the stream is terminated"
            }
            _ => {
                self.crash();
                "a crash takes the slot back"
            }
        }
    }

    fn rows(&self) -> Rows {
        self.log.rows_at(self.log.end)
    }
}

impl Database for Postgres {
    fn work(&mut self, random: &mut Random) {
        self.log.work(random);
        if let Some(slot) = self.slot.as_mut().filter(|_| random.chance(1, 10)) {
            slot.saved = slot.confirmed;
        }
    }

    fn settle(&mut self) {
        while !self.log.open.is_empty() {
            self.log.commit(0);
        }
        self.log.append();
        self.settled = self.log.end;
    }

    fn changes(&self) -> Vec<Change> {
        self.log.changes()
    }

    fn make_gap(&mut self, random: &mut Random) -> &'static str {
        self.end_stream();
        match random.below(6) {
            0 => {
                self.slot = None;
                "the slot is dropped"
            }
            1 => {
                self.slot.iter_mut().for_each(|slot| slot.is_lost = true);
                "the slot is lost"
            }
            2 => {
                let fork = self.lose_commits(0, random);
                self.forks.push(fork);
                "a failover loses commits"
            }
            3 => {
                self.lose_commits(self.newest_slot, random);
                "the disk is put back"
            }
            _ => {
                (0..3).for_each(|_| self.log.work(random));
                self.slot = Some(Slot::at(self.log.end));
                "the slot is created again"
            }
        }
    }

    fn is_confirmed(&self) -> bool {
        self.slot.as_ref().is_some_and(|slot| slot.confirmed >= Some(self.settled))
    }
}
