//! Debezium's `PostgresConnector`.
//!
//! | file | content |
//! |---|---|
//! | `options`, `check` | the settings, and what the database lacks for them |
//! | `position`, `lsn` | what is committed with the records |
//! | `task` | copies what is not yet copied, and then streams |
//! | `catalog`, `tables`, `partitions`, `slot` | what the database has, and whether it still fits the position |
//! | `arrivals`, `replacements` | tables that appear later, under a new name or a used one |
//! | `copy`, `stream`, `pgoutput` | the two ways in which rows arrive |
//! | `layout`, `events` | from a row to Debezium's records |
//!
//! PostgreSQL hears only of committed positions. So a slot beyond the position means that changes are gone.

mod arrivals;
mod catalog;
mod check;
mod copy;
mod digest;
mod events;
mod layout;
mod lsn;
mod options;
mod partitions;
mod pgoutput;
mod position;
mod replacements;
mod slot;
mod stream;
mod tables;
mod task;

use crate::Session;
use options::Options;
use ottla_connect_runtime::{Build, Class, Error, Findings, Io, Result, Source, SourceConnector, Work};
use position::Position;
use serde_json::{Value as Json, json};
use std::rc::Rc;
use std::time::Duration;

/// The class.
pub const POSTGRES_SOURCE: Class = Class {
    name: "io.debezium.connector.postgresql.PostgresConnector",
    build: Build::Source(|settings| Box::new(PostgresConnector(Rc::new(Options::read(settings))))),
};

/// The longest time of one read.
const READ_TIME: Duration = Duration::from_millis(500);
const COPY_MISSES_DELETES: &str = "A new copy can't know which rows were deleted meanwhile, so these stay in topics and targets";
const ACCEPT: &str = "stop the connector, and use `ottla connect offsets` to remove all fields but lsn from its offset";

struct PostgresConnector(Rc<Options>);

impl SourceConnector for PostgresConnector {
    fn check<'a>(&'a self, io: &'a Io, findings: &'a mut Findings) -> Work<'a, ()> {
        Box::pin(check::check(io, &self.0, findings))
    }

    fn open<'a>(&'a self, io: &'a Io, position: Option<Json>) -> Work<'a, Box<dyn Source>> {
        Box::pin(async move {
            let position = position.as_ref().map(Position::of).transpose().map_err(Error::Fatal)?;
            let database = Database::new(io, &self.0, Session::open(io, &self.0.login).await?).await?;
            Ok(Box::new(task::Task::open(database, position).await?) as Box<dyn Source>)
        })
    }

    fn measure<'a>(&'a self, io: &'a Io) -> Work<'a, ()> {
        Box::pin(async move {
            let mut database = Database::new(io, &self.0, Session::open(io, &self.0.login).await?).await?;
            slot::Slot::find(&mut database).await?;
            database.session.close().await;
            Ok(())
        })
    }

    fn partition(&self) -> Json {
        json!({ "server": self.0.prefix })
    }

    fn alter(&self, stored: Option<&Json>, offset: &Json) -> Result<Json, String> {
        Position::altered(stored, offset).map(|position| json!(position))
    }

    fn reset_notice(&self) -> Option<String> {
        Some(if self.0.copies {
            format!("The connector copies all its tables again. {COPY_MISSES_DELETES}.")
        } else {
            "The connector goes on where its slot is, without a copy. For a copy, set snapshot.mode=initial first.".into()
        })
    }

    fn deletion_notice(&self) -> Option<String> {
        Some(format!("PostgreSQL keeps its log for the connector's slot until you run {}", slot::drop_statement(&self.0)))
    }
}

/// The source's database, with the session that asks its catalog.
struct Database {
    io: Io,
    options: Rc<Options>,
    session: Session,
    server: catalog::Server,
}

impl Database {
    async fn new(io: &Io, options: &Rc<Options>, mut session: Session) -> Result<Database> {
        let server = catalog::server(&mut session).await?;
        Ok(Database { io: io.clone(), options: Rc::clone(options), session, server })
    }

    /// The error when the database no longer continues the position.
    fn gap(&self, cause: &str) -> Error {
        let before = if self.options.copies { "" } else { "set snapshot.mode=initial and " };
        Error::Fatal(format!(
            "{cause}, so the topics may differ from the tables. To copy all tables again, {before}run `ottla connect reset {}`. \
             {COPY_MISSES_DELETES}",
            self.io.names().connector
        ))
    }

    /// The same if the stream itself can go on.
    fn table_gap(&self, cause: &str) -> Error {
        Error::Fatal(format!("{}. To accept the gap, {ACCEPT}", self.gap(cause)))
    }

    /// A line for a shell that accepts the database as it is. An LSN beyond the committed one would skip changes.
    fn accept_commands(&self, committed: lsn::Lsn) -> String {
        let quote = |text: &str| format!("'{}'", text.replace('\'', r"'\''"));
        let offsets = json!({ "offsets": [{ "partition": { "server": self.options.prefix }, "offset": { "lsn": committed } }] });
        let (name, offsets) = (quote(&self.io.names().connector), quote(&offsets.to_string()));
        format!(
            "`ottla connect stop {name} && echo {offsets} | ottla connect offsets {name} --set - && ottla connect resume {name}`"
        )
    }

    fn show_activity(&self, activity: Option<String>) {
        self.io.status(|status| status.activity.clone_from(&activity));
    }
}
