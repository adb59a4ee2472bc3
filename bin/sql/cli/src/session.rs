//! [`Session`]: runs statements one after the other, and keeps the values of `SET` and `DEFINE` between them.
//!
//! The server has no sessions, so each request carries all these values.

use crate::background::Interrupt;
use crate::connection::Connection;
use crate::directive::Directive;
use crate::failure::Failure;
use crate::limits::{QUERY_MAX, SCRIPT_DEPTH_MAX};
use crate::output::{Format, Output, Pace, RowPrinter};
use crate::script::{Script, Step};
use ottla_client::printable;
use ottla_client::sql::Event;
use ottla_sql_language::Variables;
use ottla_sql_language::ast::StatementKind;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs::File;
use std::path::Path;
use std::time::{Duration, Instant};

/// The state of one run of `ottla sql`.
pub struct Session {
    pub connection: Connection,
    output: Output,
    pub row_limit: Option<u64>,
    pub query_timeout: Option<Duration>,
    pub interrupt: Interrupt,
    properties: BTreeMap<String, String>,
    variables: Variables,
}

impl Session {
    /// A session whose queries have no limits.
    pub fn new(connection: Connection, format: Format, variables: Variables) -> Session {
        let (interrupt, properties) = (Interrupt::default(), BTreeMap::new());
        Session {
            connection,
            output: Output { format, ..Output::default() },
            row_limit: None,
            query_timeout: None,
            interrupt,
            properties,
            variables,
        }
    }

    /// Runs the statements up to the first one that fails.
    pub fn run(&mut self, script: &Script) -> Result<(), Failure> {
        self.run_nested(script, 0)
    }

    fn run_nested(&mut self, script: &Script, depth: usize) -> Result<(), Failure> {
        script.check(self.variables.clone())?;
        for step in script.steps()? {
            let piece = match step {
                Step::Statement(piece) => piece,
                Step::Directive(directive) => {
                    self.run_directive(directive, depth)?;
                    continue;
                }
            };
            self.output.record(piece.text)?;
            let request = json!({ "ksql": piece.text, "streamsProperties": self.properties, "sessionVariables": self.variables });
            let statement = piece.parse(&mut self.variables).map_err(|error| script.failure(&error))?;
            self.run_statement(statement.kind, request, depth).map_err(|failure| script.locate(piece.position, failure))?;
        }
        Ok(())
    }

    fn run_directive(&mut self, directive: Directive, depth: usize) -> Result<(), Failure> {
        match directive {
            Directive::Output(format) => self.output.format = format,
            Directive::ColumnWidth(width) => self.output.style.width = width,
            Directive::Wrap(wraps) => self.output.style.wraps = Some(wraps),
            Directive::Spool(path) => {
                let create =
                    |path| File::create(&path).map_err(|error| Failure::Statement(format!("{path} can't be written: {error}.")));
                self.output.spool = path.map(create).transpose()?;
            }
            Directive::RunScript(path) if depth == SCRIPT_DEPTH_MAX => {
                return Err(Failure::Statement(format!(
                    "RUN SCRIPT nests more than {SCRIPT_DEPTH_MAX} files. Does {path} run itself?"
                )));
            }
            Directive::RunScript(path) => self.run_nested(&Script::from_file(Path::new(&path))?, depth + 1)?,
        }
        Ok(())
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the server runs all other statements")]
    fn run_statement(&mut self, kind: StatementKind, request: Value, depth: usize) -> Result<(), Failure> {
        match kind {
            StatementKind::Query(query) if query.emit.is_none() => self.query(request, Pace::Finite),
            StatementKind::Query(_) | StatementKind::Print(_) => self.query(request, Pace::Live),
            StatementKind::Set { name, value } => {
                // The server checks the name and the value.
                self.execute(request)?;
                if self.interrupt.is_watched() {
                    eprintln!("{}", printable(&format!("Your next statements have {name} = '{value}'.")));
                }
                self.properties.insert(short_name(&name).to_owned(), value);
                Ok(())
            }
            StatementKind::Unset(name) => {
                self.execute(request)?;
                self.properties.remove(short_name(&name));
                Ok(())
            }
            // The parser has changed the variables.
            StatementKind::Define { .. } | StatementKind::Undefine(_) => Ok(()),
            StatementKind::RunScript(path) => self.run_directive(Directive::RunScript(path), depth),
            _ => self.execute(request),
        }
    }

    fn execute(&self, request: Value) -> Result<(), Failure> {
        let connection = self.connection.clone();
        let answers = self.interrupt.spawn(move |sender| drop(sender.send(connection.post("/ksql", &request))));
        let answer = answers.next(None).inspect_err(|_| eprintln!("\nThe server may still run the statement."))?;
        let answer = answer.transpose()?.unwrap_or_default();
        Ok(answer.as_array().into_iter().flatten().try_for_each(|entity| self.output.print_entity(entity))?)
    }

    fn query(&self, mut request: Value, pace: Pace) -> Result<(), Failure> {
        request["warnings"] = json!(true);
        if pace == Pace::Live && self.interrupt.is_watched() {
            eprintln!("Press Ctrl-C to end the query.");
        }
        let mut printer = RowPrinter::new(&self.output, pace);
        // Each warning has the counts so far. A push query prints its first one at once, and the last one follows the rows.
        let (mut is_first, mut last) = (pace == Pace::Live, None);
        let warn = |warning: String| eprintln!("warning: {}", printable(&warning));
        let outcome = self.print_rows(request, &mut printer, &mut |warning| {
            if std::mem::take(&mut is_first) { warn(warning) } else { last = Some(warning) }
        });
        if matches!(outcome, Err(Failure::Interrupted)) {
            // The table's last line then covers the terminal's "^C".
            eprint!("\r");
        }
        printer.finish()?;
        last.into_iter().for_each(warn);
        outcome
    }

    fn print_rows(&self, request: Value, printer: &mut RowPrinter<'_>, warn: &mut dyn FnMut(String)) -> Result<(), Failure> {
        let client = self.connection.0.clone();
        // Without a receiver, the thread ends at the server's next line. The closed connection then ends the query.
        let events = self.interrupt.spawn(move |sender| match client.query(&request, QUERY_MAX) {
            Ok(mut rows) => {
                drop(std::iter::from_fn(|| Some((rows.next()?, rows.take_warning()))).try_for_each(|next| sender.send(next)))
            }
            Err(failure) => drop(sender.send((Err(failure), None))),
        });
        let deadline = self.query_timeout.map(|timeout| Instant::now() + timeout);
        while self.row_limit.is_none_or(|limit| printer.count() < limit)
            && let Some((event, warning)) = events.next(deadline)?
        {
            warning.into_iter().for_each(&mut *warn);
            match event? {
                Event::Columns(names) => printer.header(names)?,
                Event::Row { cells, is_tombstone: false } => printer.row(&cells)?,
                Event::Row { cells, is_tombstone: true } => printer.tombstone(&cells)?,
                Event::Text(line) => printer.text(&line)?,
                Event::End(_) | Event::Idle => {}
            }
        }
        Ok(())
    }
}

/// A property has two spellings, and the later `SET` must win.
fn short_name(name: &str) -> &str {
    name.strip_prefix("ksql.streams.").unwrap_or(name)
}
