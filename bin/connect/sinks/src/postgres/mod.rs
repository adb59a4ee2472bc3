//! The sink to PostgreSQL. One transaction swaps the checkpoint, adds tables and columns, and writes the rows in their order.
//!
//! Each batch reads the catalog again, so a person can change a table while the sink runs.

mod check;
mod checkpoint;
mod login;
mod names;
mod options;
mod rounding;
mod row;
mod statement;
mod table;
mod text;
mod time;
mod types;

use crate::unchanged::nothing_to_keep;
use crate::{BadRecords, checkpoint_changed, shortened};
use names::{FORMAT, TableName};
use options::{InsertMode, KeyMode, Options};
use ottla_connect_data::Settings;
use ottla_connect_postgres::{Answer, ServerError, Session, Statement};
use ottla_connect_runtime::{
    Destination, Effect, Error, Findings, Io, Keeping, Outcome, Result, Sink, SinkConnector, SinkRecord, Swap, Work,
};
use row::{Operation, Row};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use table::Table;

/// A frozen or vanished worker must not keep the lock on its checkpoint, and a wait for a lock must show as an outage.
/// Row security must not hide a row from a delete.
const SETTINGS: &str = "SELECT set_config('idle_in_transaction_session_timeout', '30s', true), \
    set_config('tcp_keepalives_idle', '20', true), set_config('tcp_keepalives_interval', '2', true), \
    set_config('lock_timeout', '10s', true), set_config('row_security', 'off', true), set_config('lc_monetary', 'C', true)";

/// No timeout ends the session of a worker that has frozen in the middle of a batch, so its successor does.
const END_FROZEN: &str = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() \
    AND usename = session_user AND application_name = current_setting('application_name') AND backend_xid IS NOT NULL \
    AND wait_event_type = 'Client' AND state_change < now() - interval '30 seconds'";
const LOCK_TIMEOUT: &str = "55P03";

/// The starts of the codes for which a row is to blame: values, constraints, limits and triggers. Some types report a wrong value
/// as a syntax error.
const BAD_ROW: [&str; 7] = ["22", "23", "27", "44", "54", "P0", "42601"];
/// The same for a new table or column. There, a violated constraint means that another session has been faster.
const BAD_DEFINITION: [&str; 3] = ["22", "54", "42601"];
/// This one refuses every row.
const SEQUENCE_AT_ITS_END: &str = "2200H";

pub(crate) fn build(settings: &mut Settings) -> Box<dyn SinkConnector> {
    Box::new(PostgresConnector(Rc::new(Options::read(settings))))
}

struct PostgresConnector(Rc<Options>);

impl SinkConnector for PostgresConnector {
    fn check<'a>(&'a self, io: &'a Io, findings: &'a mut Findings) -> Work<'a, ()> {
        Box::pin(async move {
            if let Err(error) = check::check(io, &self.0, findings).await {
                findings.problem(login::URL, error.to_string());
            }
            Ok(())
        })
    }

    fn open<'a>(&'a self, io: &'a Io) -> Work<'a, Box<dyn Sink>> {
        Box::pin(async move {
            let session = Session::open(io, &self.0.login).await?;
            Ok(Box::new(PostgresSink { io: io.clone(), options: self.0.clone(), session, distinct: BTreeSet::new() })
                as Box<dyn Sink>)
        })
    }

    fn keeping(&self) -> Keeping {
        Keeping::WithRecords
    }

    fn batch_records(&self) -> usize {
        self.0.batch_records
    }

    fn deletes_by_key(&self) -> bool {
        self.0.deletes
    }

    fn needs_fixed_partitions(&self) -> bool {
        self.0.deletes || (self.0.insert_mode != InsertMode::Insert && self.0.key_mode != KeyMode::Kafka)
    }
}

/// The reason why a transaction does not commit.
enum Abort {
    BadRecords(Outcome),
    Failure(Error),
}

impl From<Error> for Abort {
    fn from(error: Error) -> Abort {
        Abort::Failure(error)
    }
}

fn abort_for(bad: BadRecords) -> Result<(), Abort> {
    if bad.is_empty() { Ok(()) } else { Err(Abort::BadRecords(Outcome::Bad(bad))) }
}

/// An error for which no record is to blame. A change in the database can end it.
fn outage(error: &ServerError) -> Error {
    let remedy = match error.code.as_str() {
        "42501" => ". Give the role that right with GRANT; `ottla connect validate` names the statement",
        "42P10" => ". Give the table a primary key with the columns of the records' key",
        "42704" => ". Create the extension of that type",
        LOCK_TIMEOUT => ". End the session that holds the lock; pg_stat_activity lists it",
        _ => "",
    };
    Error::Outage(format!("{error}{remedy}"))
}

fn missing_table(table: &TableName) -> String {
    format!("The table {table} does not exist. Create it, change {FORMAT}, or set schema.evolution=basic")
}

/// The records that lack a value and have found no row. One whose row the batch deletes later does no harm.
fn without_their_rows(written: &[(usize, &Row)], answers: &[Answer]) -> BadRecords {
    let mut bad = BadRecords::new();
    for (place, (&(index, row), answer)) in written.iter().zip(answers).enumerate() {
        if let Some(lacking) = row.unchanged.first()
            && answer.count() == 0
            && !written[place..].iter().any(|(_, later)| later.deletes(row))
        {
            bad.push((index, nothing_to_keep(&lacking.column)));
        }
    }
    bad
}

fn plain(sql: impl Into<String>) -> Statement {
    Statement::new(sql, Vec::new())
}

/// Rows with the indices of their records.
type Rows = Vec<(usize, Row)>;
/// The tables that exist.
type Tables<'a> = BTreeMap<&'a TableName, Table>;

struct PostgresSink {
    io: Io,
    options: Rc<Options>,
    session: Session,
    /// The topics that are known not to share a table by accident.
    distinct: BTreeSet<String>,
}

impl Sink for PostgresSink {
    fn destination(&self, record: &SinkRecord) -> Option<Destination> {
        let effect = match &*self.options {
            Options { truncates: true, .. } => Effect::Truncates,
            Options { deletes: false, insert_mode: InsertMode::Insert, .. } => Effect::Appends,
            Options { deletes: false, key_mode: KeyMode::Kafka, .. } => Effect::ReplacesByOffset,
            Options { .. } => Effect::Replaces,
        };
        Some(Destination { name: self.options.table(record).ok()?.to_string(), spelling: String::new(), effect })
    }

    fn full_name<'a>(&'a mut self, name: &'a str) -> Work<'a, String> {
        Box::pin(async move {
            let answers = self.run(&[Statement::new(table::FULL_NAME, vec![Some(name.to_owned())])]).await?;
            Ok(answers[0].rows.first().map_or(name, |row| row.text(0)).to_owned())
        })
    }

    fn removal(&self) -> String {
        checkpoint::removal(&self.io)
    }

    fn checkpoint(&mut self) -> Work<'_, Option<String>> {
        Box::pin(async move {
            if !self.has_offsets_table().await? {
                return Ok(None);
            }
            let answers = self.run(&[checkpoint::read(&self.io)]).await?;
            Ok(answers[0].rows.first().map(|row| row.text(0).to_owned()))
        })
    }

    fn write<'a>(&'a mut self, records: &'a [SinkRecord], swap: Swap<'a>) -> Work<'a, Outcome> {
        Box::pin(async move {
            self.check_topics(swap)?;
            let (rows, bad) = self.rows(records, swap)?;
            if !bad.is_empty() {
                return Ok(Outcome::Bad(bad));
            }
            if swap.expected.is_none() && !self.has_offsets_table().await? {
                self.run(&[plain(checkpoint::creation())]).await?;
            }
            match self.transaction(&rows, swap).await {
                Ok(()) => Ok(Outcome::Written),
                Err(Abort::BadRecords(outcome)) => self.run(&[plain("ROLLBACK")]).await.map(|_| outcome),
                Err(Abort::Failure(error)) => Err(error),
            }
        })
    }
}

impl PostgresSink {
    fn check_topics(&mut self, swap: Swap<'_>) -> Result<()> {
        let topics = || swap.partitions.iter().map(|at| at.topic.as_str());
        if topics().any(|topic| !self.distinct.contains(topic)) {
            let routed = topics().filter_map(|topic| Some((self.options.chain.route(topic)?, topic)));
            self.options.naming.check_distinct(routed).map_err(Error::Fatal)?;
            self.distinct = topics().map(str::to_owned).collect();
        }
        Ok(())
    }

    fn rows(&self, records: &[SinkRecord], swap: Swap<'_>) -> Result<(Rows, BadRecords)> {
        if self.options.truncates
            && let Some(record) = records.iter().find(|record| record.at.partition > 0)
        {
            return Err(Error::Fatal(format!(
                "the topic {} has several partitions, so a truncate could remove later rows. Give it one partition, or set \
                 truncate.enabled=false",
                record.at.topic
            )));
        }
        let (mut rows, mut bad) = (Rows::new(), BadRecords::new());
        for (index, record) in records.iter().enumerate() {
            match self.options.row(&self.io, record) {
                Ok(Some(row)) if row.operation == Operation::Truncate && self.options.may_share(&row.table, record, swap) => {
                    return Err(Error::Fatal(format!(
                        "a truncate in the topic {} would empty {}, which may have rows from elsewhere. Give each source table \
                         its own table and its topic PREFIX.SCHEMA.TABLE, or set truncate.enabled=false and delete the rows yourself",
                        record.at.topic, row.table
                    )));
                }
                Ok(row) => rows.extend(row.map(|row| (index, row))),
                Err(error) => bad.push((index, error.0)),
            }
        }
        Ok((rows, bad))
    }

    async fn transaction(&mut self, rows: &Rows, swap: Swap<'_>) -> Result<(), Abort> {
        let mut tables = self.begin(rows, swap).await?;
        let (mut statements, mut written, mut bad) = (Vec::new(), Vec::new(), BadRecords::new());
        for (index, row) in rows {
            if tables.get(&row.table).is_some_and(|table| !table.takes_rows) {
                bad.push((*index, format!("{} is no table, or one of PostgreSQL's own. Change {FORMAT}", row.table)));
                continue;
            }
            if self.options.evolves && matches!(row.operation, Operation::Write(_)) {
                self.evolve(&mut tables, *index, row).await?;
            }
            match tables.get(&row.table).map(|table| statement::of(row, table)) {
                Some(Ok(statement)) => {
                    statements.push(statement);
                    written.push((*index, row));
                }
                Some(Err(error)) => bad.push((*index, error.0)),
                // There is nothing to delete before the first row.
                None if self.options.evolves && !matches!(row.operation, Operation::Write(_)) => {}
                None => return Err(Error::Outage(missing_table(&row.table)).into()),
            }
        }
        abort_for(bad)?;
        let answers = self.run_for_records(&statements, &BAD_ROW).await?;
        abort_for(without_their_rows(&written, &answers))?;
        // A deferred constraint fails only here.
        self.run_for_records(&[plain("COMMIT")], &BAD_ROW).await.map(drop)
    }

    /// Swaps the checkpoint, and reads the rows' tables.
    async fn begin<'a>(&mut self, rows: &'a Rows, swap: Swap<'_>) -> Result<Tables<'a>> {
        let names: BTreeSet<&TableName> = rows.iter().map(|(_, row)| &row.table).collect();
        let mut statements = vec![plain("BEGIN"), plain(SETTINGS), checkpoint::swap(&self.io, swap)];
        statements.extend(names.iter().map(|name| Table::describe(name)));
        let answers = self.try_run(&statements).await?;
        if answers.as_ref().is_err_and(|error| error.code == LOCK_TIMEOUT) {
            self.run(&[plain("ROLLBACK")]).await?;
            self.run(&[plain(END_FROZEN)]).await?;
        }
        let answers = answers.map_err(|error| outage(&error))?;
        if answers[2].count() != 1 {
            return Err(checkpoint_changed());
        }
        Ok(names.into_iter().zip(&answers[3..]).filter_map(|(name, answer)| Some((name, Table::of(answer)?))).collect())
    }

    async fn evolve<'a>(&mut self, tables: &mut Tables<'a>, index: usize, row: &'a Row) -> Result<(), Abort> {
        if let Some(why) = tables.get(&row.table).and_then(|table| table::doubtful_addition(table, row)) {
            // The loop first writes the records before this one, which may create the table.
            return Err(if index == 0 { Error::Fatal(why).into() } else { Abort::BadRecords(Outcome::Refused(why)) });
        }
        match table::evolution(tables.get(&row.table), row) {
            Ok(None) => Ok(()),
            Ok(Some(sql)) => {
                let answers = self.run_for_records(&[plain(sql), Table::describe(&row.table)], &BAD_DEFINITION).await?;
                tables.extend(Table::of(&answers[1]).map(|table| (&row.table, table)));
                Ok(())
            }
            Err(error) => abort_for(vec![(index, error.0)]),
        }
    }

    async fn has_offsets_table(&mut self) -> Result<bool> {
        Ok(Table::of(&self.run(&[Table::describe(&checkpoint::table())]).await?[0]).is_some())
    }

    async fn run(&mut self, statements: &[Statement]) -> Result<Vec<Answer>> {
        self.try_run(statements).await?.map_err(|error| outage(&error))
    }

    /// With one of `bad_codes`, some record is bad.
    async fn run_for_records(&mut self, statements: &[Statement], bad_codes: &[&str]) -> Result<Vec<Answer>, Abort> {
        self.try_run(statements).await?.map_err(|error| {
            if error.code != SEQUENCE_AT_ITS_END && bad_codes.iter().any(|start| error.code.starts_with(start)) {
                Abort::BadRecords(Outcome::Refused(shortened(&error.to_string()).to_owned()))
            } else {
                Abort::Failure(outage(&error))
            }
        })
    }

    /// One answer for each statement.
    async fn try_run(&mut self, statements: &[Statement]) -> Result<Result<Vec<Answer>, ServerError>> {
        let answers = self.session.pipeline(statements).await?;
        if answers.as_ref().is_ok_and(|answers| answers.len() != statements.len()) {
            return Err(Error::Outage("the server does not answer each statement. Check connection.url".into()));
        }
        Ok(answers)
    }
}
