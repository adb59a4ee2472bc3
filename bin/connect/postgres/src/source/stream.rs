//! [`Stream`]: the changes from the slot, one at a time. No transaction is ever held in memory.
//!
//! PostgreSQL can only begin at a whole transaction, and the LSNs of changes neither rise nor differ. So the stream counts the
//! changes of a transaction, and passes over as many as are done.

use super::arrivals::Proof;
use super::events::{Events, Origin};
use super::layout::Layout;
use super::lsn::Lsn;
use super::pgoutput::{self, Change, Frame, Message, Relation};
use super::position::{Doubt, Position, Transaction};
use super::{Database, READ_TIME, arrivals, catalog, partitions, replacements, slot, tables};
use crate::limits::{RELATIONS_MAX, STREAM_PATIENCE};
use crate::session::{Part, malformed};
use crate::{ServerError, Session, quote_identifier};
use ottla_connect_runtime::{Batch, Error, Io, Mutant, Result};
use std::collections::BTreeMap;
use std::time::Duration;

/// The codes of a missing or lost slot, and of a publication that did not exist at a change. PostgreSQL 18 only warns of that.
const GAPS: [&str; 2] = ["42704", "55000"];
/// A pause of this length ends a batch.
const LINGER: Duration = Duration::from_millis(5);
/// A batch gathers changes for at most this time, unless more have already arrived.
const GATHER_TIME: Duration = Duration::from_millis(100);
/// Log without changes moves the position only so often, because each move is a transaction in Ottla.
const QUIET_INTERVAL: Duration = Duration::from_secs(1);
/// So often, the server is asked for a sign of life.
const PING_INTERVAL: Duration = Duration::from_secs(5);

/// A table that the stream has described.
struct Described {
    relation: Relation,
    /// `None` if its changes are dropped.
    layout: Option<Layout>,
}

/// The transaction whose changes are arriving.
struct Open {
    transaction: Transaction,
    /// Its changes that an earlier task has done.
    done: u64,
    xid: u32,
    origin: Origin,
}

pub(super) struct Stream {
    pub session: Session,
    events: Events,
    tables: BTreeMap<u32, Described>,
    /// The descriptions before the next change. Only that tells which of them is a mere partition.
    announced: Vec<Relation>,
    open: Option<Open>,
    /// The transaction that must come first. Another one proves that the database has another past.
    expected: Option<Transaction>,
    last_commit: Option<Lsn>,
    /// The log that this stream has passed with whole transactions, and when the position last followed it.
    passed: Lsn,
    followed: Duration,
    owes_reply: bool,
    confirmed: Lsn,
    pinged: Duration,
}

impl Stream {
    pub async fn start(database: &mut Database, position: &mut Position) -> Result<Stream> {
        let mut session = slot::connect(database, position).await?;
        slot::enable_failover(database, &mut session).await?;
        // The server passes over what is confirmed. The rest up to the position comes again, and must be the same.
        let start = position.known_since();
        // The commands of replication know no backslashes in strings.
        let command = format!(
            "START_REPLICATION SLOT {} LOGICAL {start} (proto_version '1', publication_names '{}')",
            quote_identifier(&database.options.slot),
            quote_identifier(&database.options.publication).replace('\'', "''")
        );
        session.start_stream(&command).await?.map_err(|error| refused(database, error))?;
        session.set_patience(STREAM_PATIENCE);
        // Only now can nobody else move the slot.
        let confirmed = slot::verify(database, position).await?;
        database.io.info(&format!("streams the changes after {}", position.lsn));
        Ok(Stream {
            session,
            events: Events::new(database),
            tables: BTreeMap::new(),
            announced: Vec::new(),
            open: None,
            expected: position.transaction.filter(|last| confirmed <= last.commit),
            last_commit: None,
            passed: start.max(confirmed),
            followed: database.io.now(),
            owes_reply: false,
            confirmed,
            pinged: database.io.now(),
        })
    }

    /// Fills a batch, and says whether this stream goes on.
    pub async fn read(&mut self, database: &mut Database, position: &mut Position, batch: &mut Batch<'_>) -> Result<bool> {
        let (mut deadline, mut changes) = (database.io.now() + READ_TIME, 0);
        while !batch.is_full() && changes < database.options.batch_changes && !self.owes_reply {
            match self.session.part()? {
                Some(Part::Data(data)) => {
                    let frame = Frame::parse(data)?;
                    match frame.message()? {
                        Message::Keepalive { wants_reply } => self.keepalive(database, frame.lsn, wants_reply)?,
                        Message::Begin { commit, time_us, xid } => {
                            self.begin(database, Transaction { commit, time_us, changes: 0 }, xid)?;
                        }
                        Message::Origin { name, lsn } => self.open()?.origin.replicated_from(name, lsn),
                        Message::Relation(_) if self.announced.len() >= RELATIONS_MAX => {
                            return Err(malformed("too many tables for one change"));
                        }
                        Message::Relation(relation) => self.announced.push(relation),
                        Message::Type => {}
                        Message::Change { tables, change } => {
                            if !self.announced.is_empty() {
                                self.take_announced(database, position, tables).await?;
                            }
                            if self.count(database, position, frame.lsn)? {
                                changes += 1;
                                tables.iter().try_for_each(|oid| self.write(database, position, *oid, &change, batch))?;
                            }
                        }
                        Message::Commit { end } => self.commit(database, position, end)?,
                    }
                }
                Some(Part::Notice(notice)) if !GAPS.contains(&notice.code.as_str()) => database.io.warn(&notice.to_string()),
                Some(Part::Notice(error) | Part::Refusal(error)) => return Err(refused(database, error)),
                Some(Part::Row(_) | Part::Complete(_) | Part::Ready) => {
                    return Err(Error::Outage("PostgreSQL has ended the stream, as it does when it shuts down".into()));
                }
                None if self.wait(&database.io, &mut deadline, changes > 0).await? => self.events.read_clock(),
                None => break,
            }
        }
        if self.passed > position.lsn && (self.owes_reply || database.io.now() >= self.followed + QUIET_INTERVAL) {
            (position.lsn, self.followed) = (self.passed, database.io.now());
        }
        Ok(self.tables.len() <= RELATIONS_MAX || self.open.is_some())
    }

    /// Whether more bytes have come for this batch. A sleep gathers many small messages for one read.
    async fn wait(&mut self, io: &Io, deadline: &mut Duration, has_changes: bool) -> Result<bool> {
        let now = io.now();
        if now >= *deadline {
            return Ok(false);
        }
        if !has_changes {
            return self.session.fill(*deadline - now).await;
        }
        if self.session.fill(Duration::ZERO).await? {
            return Ok(true);
        }
        *deadline = (*deadline).min(now + GATHER_TIME);
        io.sleep(LINGER).await?;
        self.session.fill(Duration::ZERO).await
    }

    fn open(&mut self) -> Result<&mut Open> {
        self.open.as_mut().ok_or_else(|| malformed("a change outside a transaction"))
    }

    fn keepalive(&mut self, database: &Database, lsn: Lsn, wants_reply: bool) -> Result<()> {
        self.owes_reply |= wants_reply;
        match self.expected {
            Some(expected) if lsn > expected.commit => return Err(another_past(database, expected)),
            None if self.open.is_none() => self.passed = self.passed.max(lsn),
            Some(_) | None => {}
        }
        Ok(())
    }

    fn begin(&mut self, database: &Database, transaction: Transaction, xid: u32) -> Result<()> {
        let done = match self.expected.take() {
            Some(last) if (last.commit, last.time_us) == (transaction.commit, transaction.time_us) => last.changes,
            Some(last) => return Err(another_past(database, last)),
            None => 0,
        };
        self.open = Some(Open { transaction, done, xid, origin: Origin::new(transaction.time_us, Some(xid), self.last_commit) });
        Ok(())
    }

    /// Counts a change, and says whether it is new.
    fn count(&mut self, database: &Database, position: &mut Position, lsn: Lsn) -> Result<bool> {
        let open = self.open()?;
        open.origin.lsn = lsn;
        open.transaction.changes = if database.io.has(Mutant::ResumeByChangeLsn) { lsn.0 } else { open.transaction.changes + 1 };
        if open.transaction.changes <= open.done {
            return Ok(false);
        }
        if open.transaction.commit < position.lsn {
            return Err(another_past(database, open.transaction));
        }
        position.transaction = Some(open.transaction);
        Ok(true)
    }

    fn commit(&mut self, database: &Database, position: &mut Position, end: Lsn) -> Result<()> {
        let open = self.open()?;
        if open.transaction.changes < open.done {
            return Err(another_past(database, open.transaction));
        }
        (self.open, self.last_commit, self.passed) = (None, Some(end), self.passed.max(end));
        position.lsn = position.lsn.max(end);
        Ok(())
    }

    /// Before the first change of a partition under the name of its root, the server describes the root and then the partition.
    async fn take_announced(&mut self, database: &mut Database, position: &mut Position, changed: &[u32]) -> Result<()> {
        let mut relations = std::mem::take(&mut self.announced);
        let leaf = relations.pop_if(|last| !changed.contains(&last.id.oid));
        for relation in relations {
            self.describe(database, position, relation).await?;
        }
        let (Some(leaf), [root]) = (leaf, changed) else { return Ok(()) };
        let Open { transaction, done, xid, .. } = *self.open()?;
        let is_covered = position.tables.get(root).is_none_or(|known| known.copy_covers(transaction.commit));
        if is_covered || transaction.changes < done || position.accepts(transaction.commit) {
            return Ok(());
        }
        partitions::in_stream(database, position, *root, &leaf.id, xid).await
    }

    async fn describe(&mut self, database: &mut Database, position: &mut Position, relation: Relation) -> Result<()> {
        let (id, mut layout) = (&relation.id, None);
        let (commit, done) = self.open().map(|open| (open.transaction.commit, open.done))?;
        // A table that is described again for changes that are done may be forgotten by now.
        let is_repeated = self.open()?.transaction.changes < done;
        if !is_repeated {
            replacements::in_stream(database, position, id, commit)?;
        }
        if database.options.chooses(&id.schema, &id.name)? {
            let definition = catalog::definition_after(database, id.oid, &relation.columns, self.open()?.xid).await?;
            if !is_repeated && !position.tables.contains_key(&id.oid) {
                catalog::wait_for_commit(database, self.open()?.xid).await?;
                arrivals::admit(database, position, id).await?;
            }
            let mut key = position.tables.get(&id.oid).map(|known| known.key.clone()).unwrap_or_default();
            let made = layout.insert(Layout::of_stream(database, &relation, &definition, &mut key).await?);
            follow_key(database, position, &relation, key, commit)?;
            made.warnings.iter().for_each(|warning| database.io.warn(warning));
            if self.tables.get(&id.oid).is_none_or(|old| old.relation != relation) {
                database.io.info(&format!("the table {id} has the columns {}", made.summary));
            }
        }
        self.tables.insert(id.oid, Described { relation, layout });
        Ok(())
    }

    fn write(
        &mut self,
        database: &Database,
        position: &mut Position,
        oid: u32,
        change: &Change<'_>,
        batch: &mut Batch<'_>,
    ) -> Result<()> {
        let (Some(table), Some(open)) = (self.tables.get_mut(&oid), &self.open) else {
            return Err(malformed("a change of a table that was not described"));
        };
        match (&mut table.layout, position.tables.get_mut(&oid)) {
            (_, Some(known)) if known.copy_covers(open.transaction.commit) => {}
            (Some(layout), known) => {
                if let Some(arrival) = known.and_then(|known| known.arrival.as_mut()) {
                    arrival.note(change, open.xid, open.transaction.commit);
                }
                self.events.change(layout, &open.origin, change, batch)?;
            }
            (None, Some(known)) if !known.has_records() => {
                known.arrival.iter_mut().for_each(|arrival| arrival.proof = Proof::Missing);
            }
            (None, _) => tables::forget(database, position, oid),
        }
        Ok(())
    }

    /// `lsn` is committed in Ottla, so PostgreSQL may remove the log before it.
    pub async fn confirm(&mut self, io: &Io, lsn: Lsn) -> Result<()> {
        // What is not yet compared with the position stays for the next attempt.
        let lsn = lsn.min(self.passed);
        let pings = io.now() >= self.pinged + PING_INTERVAL;
        if pings {
            self.pinged = io.now();
        }
        if std::mem::take(&mut self.owes_reply) || pings || lsn != self.confirmed {
            self.confirmed = lsn;
            self.session.send_data(&pgoutput::status_update(lsn, io.now_ms(), pings)).await?;
        }
        Ok(())
    }
}

/// Fails if the records get another key: no change would reach the rows that targets keep under the old one.
fn follow_key(database: &Database, position: &mut Position, relation: &Relation, key: Vec<String>, commit: Lsn) -> Result<()> {
    let (id, names) = (&relation.id, Vec::from_iter(relation.columns.iter().map(|column| column.name.as_str())));
    let is_accepted = position.accepts(commit);
    let Some(known) = position.tables.get_mut(&id.oid).filter(|known| !known.copy_covers(commit)) else { return Ok(()) };
    let old = std::mem::replace(&mut known.key, key);
    if old.is_empty() || old == known.key || is_accepted || database.options.chosen_key(&id.schema, &id.name, &names)?.is_some() {
        return Ok(());
    }
    let may_be_renamed =
        old.len() == known.key.len() && old.iter().all(|name| known.key.contains(name) || !names.contains(&name.as_str()));
    if !may_be_renamed {
        return Err(database.table_gap(&format!("the key of {id} has other columns now")));
    }
    known.doubts.insert(Doubt::Key);
    Ok(())
}

fn refused(database: &Database, error: ServerError) -> Error {
    if GAPS.contains(&error.code.as_str()) {
        database.gap(&ServerError { hint: String::new(), ..error }.to_string())
    } else {
        error.into()
    }
}

fn another_past(database: &Database, transaction: Transaction) -> Error {
    database.gap(&format!("PostgreSQL's log at {} is not what the connector has read before", transaction.commit))
}
