//! Creates slots, and checks that the slot and the server's history continue the position.

use super::lsn::Lsn;
use super::options::Options;
use super::position::{History, Position};
use super::{ACCEPT, COPY_MISSES_DELETES, Database, READ_TIME};
use crate::session::malformed;
use crate::{Session, quote_identifier};
use ottla_connect_runtime::{Error, Mutant, Result};

/// The code when another worker has just created the same.
pub(super) const DUPLICATE: &str = "42710";
/// Only newer servers have the column `invalidation_reason`.
const IS_LOST: &str = "(wal_status = 'lost' OR to_json(s) ->> 'invalidation_reason' IS NOT NULL)";

pub(super) struct Slot {
    /// Whether it is one of `pgoutput` in this database.
    fits: bool,
    is_lost: bool,
    /// `None` while it is being created.
    confirmed: Option<Lsn>,
    /// The process that reads it, unless that serves this connector.
    stranger: Option<i32>,
    pub fails_over: bool,
    log_end: Lsn,
    /// Where its log begins. Unlike `confirmed`, this reaches the disk whenever it moves.
    restart: Option<Lsn>,
    server_started: String,
}

impl Slot {
    /// Also reports the bytes that it retains.
    pub async fn find(database: &mut Database) -> Result<Option<Slot>> {
        let sql = format!(
            "/* slot */ SELECT plugin = 'pgoutput' AND database = current_database() AND NOT temporary AND NOT two_phase, {IS_LOST},
                confirmed_flush_lsn,
                (SELECT pid FROM pg_stat_activity WHERE pid = active_pid AND application_name <> current_setting('application_name')),
                to_json(s) ->> 'failover' = 'true', greatest(pg_current_wal_lsn() - restart_lsn, 0), pg_current_wal_lsn(),
                restart_lsn, extract(epoch FROM pg_postmaster_start_time())
            FROM pg_replication_slots s WHERE slot_name = '{}'",
            database.options.slot
        );
        let row = database.session.query(&sql).await?.pop();
        database.io.status(|status| status.retained_bytes = row.as_ref().and_then(|row| row.parse(5).ok()));
        let Some(row) = row else { return Ok(None) };
        Ok(Some(Slot {
            fits: row.flag(0),
            is_lost: row.flag(1),
            confirmed: row.parse(2).ok(),
            stranger: row.parse(3).ok(),
            fails_over: row.flag(4),
            log_end: row.parse(6)?,
            restart: row.parse(7).ok(),
            server_started: row.text(8).to_owned(),
        }))
    }

    /// Fails if the slot is not for this connector.
    pub fn check_owner(&self, name: &str) -> Result<()> {
        if !self.fits {
            let cause = format!("The slot {name} belongs to another database, or is no plain slot of pgoutput");
            return Err(Error::Fatal(format!("{cause}. Choose another slot.name.")));
        }
        let Some(process) = self.stranger else { return Ok(()) };
        Err(Error::Outage(format!("Process {process} reads the slot {name}. Stop its client, or choose another slot.name.")))
    }
}

pub(super) fn drop_statement(options: &Options) -> String {
    format!("SELECT pg_drop_replication_slot('{}');", options.slot)
}

/// Opens a session for the commands of replication, on a server whose log has all that the position depends on.
pub(super) async fn connect(database: &Database, position: &mut Position) -> Result<Session> {
    let mut session = Session::open(&database.io, &database.options.replication_login()).await?;
    if database.server.version >= 17 {
        session.query("SET transaction_timeout = 0").await?;
    }
    let row = session.row("IDENTIFY_SYSTEM").await?;
    let found = History { system: row.parse(0)?, timeline: row.parse(1)?, database: row.parse(3)? };
    match (&position.history, &mut position.disk) {
        (None, _) => position.accepted = Some(row.parse(2)?),
        // A standby's slot may be behind. The history of its timeline tells what it has.
        (Some(old), Some(disk)) if old.timeline != found.timeline => (disk.started, disk.settled) = (String::new(), Lsn(0)),
        (Some(_), _) => {}
    }
    match divergence(&mut session, position, &found, row.parse(2)?).await? {
        Some(cause) if !database.io.has(Mutant::SkipGapCheck) => return Err(database.gap(&cause)),
        Some(_) | None => position.history = Some(found),
    }
    Ok(session)
}

async fn divergence(session: &mut Session, position: &Position, found: &History, end: Lsn) -> Result<Option<String>> {
    let (History { system, timeline, database }, reach) = (position.history.as_ref().unwrap_or(found), position.reach());
    if (system, database) != (&found.system, &found.database) {
        return Ok(Some(format!("the connector has read another database before: {database} on the system {system}")));
    }
    if *timeline != found.timeline {
        match fork(session, *timeline, found.timeline).await? {
            None => return Ok(Some(format!("PostgreSQL's timeline {} does not follow timeline {timeline}", found.timeline))),
            Some(fork) if fork < reach => {
                return Ok(Some(format!("PostgreSQL has left timeline {timeline} at {fork}, before the position {reach}")));
            }
            Some(_) => {}
        }
    }
    Ok((end < reach).then(|| format!("PostgreSQL's log ends at {end}, before the position {reach}")))
}

/// The LSN at which the history of the timeline `new` leaves `old`.
async fn fork(session: &mut Session, old: u32, new: u32) -> Result<Option<Lsn>> {
    if new < old {
        return Ok(None);
    }
    let history = session.row(&format!("TIMELINE_HISTORY {new}")).await?;
    Ok(history.text(1).lines().find_map(|line| {
        let mut words = line.split_whitespace();
        if words.next()?.parse() == Ok(old) { words.next()?.parse().ok() } else { None }
    }))
}

/// Fails unless the slot has all changes after the position. Gives the LSN up to which it is confirmed.
pub(super) async fn verify(database: &mut Database, position: &mut Position) -> Result<Lsn> {
    let slot = Slot::find(database).await?;
    let name = &database.options.slot;
    database.io.status(|status| {
        status.lag_bytes = slot.as_ref().map(|slot| slot.log_end.0.saturating_sub(position.lsn.0));
    });
    let slot = slot.ok_or_else(|| database.gap(&format!("the slot {name} is missing")))?;
    slot.check_owner(name)?;
    let cause = match slot.confirmed {
        _ if slot.is_lost => "is lost: PostgreSQL has removed its log (see max_slot_wal_keep_size)".to_owned(),
        Some(confirmed) if confirmed <= position.lsn || database.io.has(Mutant::SkipGapCheck) => {
            return verify_disk(database, position, &slot, confirmed).map(|()| confirmed);
        }
        Some(confirmed) => format!(
            "is at {confirmed}, beyond the position {}: it was created again, another client has read it, or Ottla was restored",
            position.lsn
        ),
        None => "is being created again".to_owned(),
    };
    Err(database.gap(&format!("the slot {name} {cause}")))
}

/// A disk from before the copy has a slot from before it. But so has a server that crashes soon after the copy.
fn verify_disk(database: &Database, position: &mut Position, slot: &Slot, confirmed: Lsn) -> Result<()> {
    let (snapshot, disk) = (position.snapshot, position.disk.get_or_insert_default());
    let started = std::mem::replace(&mut disk.started, slot.server_started.clone());
    // The stream compares a later transaction, and that proves more.
    if position.transaction.is_none_or(|last| last.commit < snapshot) {
        if confirmed < disk.settled {
            return Err(database.table_gap("PostgreSQL has a disk from before the copy"));
        }
        disk.is_doubted |= confirmed < snapshot && !started.is_empty() && started != disk.started;
    }
    if slot.restart.is_some_and(|restart| restart >= snapshot) {
        disk.settled = snapshot;
    }
    if disk.is_doubted {
        let doubt = "PostgreSQL has restarted during the copy, or soon after it. If it got an older disk, reset the connector";
        database.io.warn(&format!("{doubt}. Otherwise, {ACCEPT}."));
    }
    Ok(())
}

/// For a connector without a position: takes the slot over, or creates it. Gives the LSN of its first change.
pub(super) async fn ensure(database: &mut Database, session: &mut Session) -> Result<Lsn> {
    let name = database.options.slot.clone();
    if let Some(slot) = Slot::find(database).await? {
        slot.check_owner(&name)?;
        if !slot.is_lost {
            database.io.info(&format!("takes over the slot {name}"));
            if database.options.copies {
                database.io.warn(&format!("A copy replaces the unread changes of the slot {name}. {COPY_MISSES_DELETES}."));
            }
            return slot.confirmed.ok_or_else(|| Error::Outage(format!("the new slot {name} waits for open transactions")));
        }
        if !database.options.copies {
            return Err(database.gap(&format!("the slot {name} is lost")));
        }
        let sql = format!(
            "/* drop */ SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots s WHERE slot_name = '{name}' AND {IS_LOST}"
        );
        database.session.query(&sql).await?;
    }
    let failover = if database.options.slot_fails_over { ", FAILOVER true" } else { "" };
    let lsn = create(database, session, &name, &format!("LOGICAL pgoutput (SNAPSHOT 'nothing'{failover})")).await?;
    database.io.info(&format!("created the slot {name} at {lsn}"));
    Ok(lsn)
}

/// Lets standbys keep a slot that was created without `slot.failover`.
pub(super) async fn enable_failover(database: &mut Database, session: &mut Session) -> Result<()> {
    if database.options.slot_fails_over && Slot::find(database).await?.is_some_and(|slot| !slot.fails_over) {
        session.query(&format!("ALTER_REPLICATION_SLOT {} (FAILOVER true)", quote_identifier(&database.options.slot))).await?;
    }
    Ok(())
}

/// Begins a transaction that sees exactly the commits before the returned LSN.
pub(super) async fn take_snapshot(database: &mut Database, session: &mut Session) -> Result<Lsn> {
    let mut random = [0; 8];
    database.io.random(&mut random);
    let name = format!("ottla_copy_{:016x}", u64::from_be_bytes(random));
    session.query("BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ").await?;
    create(database, session, &name, "TEMPORARY LOGICAL pgoutput (SNAPSHOT 'use')").await
}

async fn create(database: &mut Database, session: &mut Session, name: &str, kind: &str) -> Result<Lsn> {
    session.send(&format!("CREATE_REPLICATION_SLOT {} {kind}", quote_identifier(name))).await?;
    wait_for_blockers(database, session, "a new slot").await?;
    match session.answers().await? {
        Ok(answers) => answers.first().and_then(|answer| answer.rows.first()).ok_or_else(|| malformed("no slot"))?.parse(1),
        Err(error) if error.code == DUPLICATE => Err(Error::Outage(error.to_string())),
        Err(error) => Err(error.into()),
    }
}

/// Waits until an answer begins, and says in the status whose transactions hold it up.
pub(super) async fn wait_for_blockers(database: &mut Database, session: &mut Session, waiter: &str) -> Result<()> {
    let sql = format!(
        "/* blockers */ SELECT CASE pid WHEN 0 THEN 'a prepared transaction (see pg_prepared_xacts)'
            ELSE format('the transaction of process %s (user %s, application %L)', pid, usename, application_name) END
        FROM unnest(pg_blocking_pids({})) pid LEFT JOIN pg_stat_activity USING (pid) LIMIT 1",
        session.process()
    );
    while !session.fill(READ_TIME).await? {
        if database.io.is_stopping() {
            return Err(Error::Stopped);
        }
        if let Some(blocker) = database.session.query(&sql).await?.pop() {
            database.show_activity(Some(format!("{waiter} waits for the end of {}", blocker.text(0))));
            session.excuse_silence();
        }
    }
    database.show_activity(None);
    Ok(())
}
