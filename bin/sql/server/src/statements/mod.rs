//! Runs the statements of a request to `/ksql`.
//!
//! A dry run first plans all statements on a copy of the catalog, and checks rights, topics and schemas. So a request with a
//! wrong statement creates nothing. Then the server plans and runs the statements one after the other.

mod assertion;
mod change;
mod connectors;
mod deployment;
mod describe;
mod explain;
mod facts;
mod fields;
mod inserter;
mod old_rules;
mod session;
mod show;
mod text;
mod visibility;

pub use inserter::Inserter;
pub use session::Session;
pub use visibility::Visibility;

use crate::commands::CommandWriter;
use crate::error::{ApiError, Code};
use crate::limits::SQL_ANSWER_BYTES_MAX;
use crate::memory::{self, Room};
use crate::threads::lock;
use bytes::Bytes;
use facts::ClusterFacts;
use ottla_sql_engine::{Catalog, Planned};
use ottla_sql_language::Error;
use ottla_sql_language::ast::{Assertion, ConnectorStatement, Statement, StatementKind};
use serde_json::{Value, json};

/// Returns ksqlDB's *entities*: one answer for each statement that has one, as JSON text.
pub fn execute(mut session: Session, statements: &[Statement], room: &Room) -> Result<Vec<Bytes>, ApiError> {
    let locate = |error: ApiError, statement: &Statement| error.or_at(statement.position).in_statement(&statement.text);
    let mut trial = DryRun {
        catalog: session.service.metastore().catalog.clone(),
        facts: session.facts(),
        session: session.clone(),
        connectors: connectors::Trial::default(),
        has_change: false,
    };
    statements.iter().try_for_each(|statement| trial.check(statement).map_err(|error| locate(error, statement)))?;
    let writer = if trial.has_change { Some(session.service.writer()?) } else { session.service.view().active_writer() };
    drop(trial);
    let (mut entities, mut bytes, mut inserter) = (Vec::new(), 0, Inserter::new(&session));
    for (place, statement) in statements.iter().enumerate() {
        let outcome = if bytes > SQL_ANSWER_BYTES_MAX {
            Err(Code::TooLarge
                .error(format!("The answers have over {SQL_ANSWER_BYTES_MAX} bytes. Send the other statements apart.")))
        } else {
            memory::check().and_then(|()| run(&mut session, writer.as_deref(), &mut inserter, statement))
        };
        match outcome.and_then(|entity| entity.map(|entity| text_of(entity, statement, room)).transpose()) {
            Ok(entity) => entities.extend(entity.inspect(|text| bytes += text.len())),
            Err(error) => return Err(after(locate(error, statement), &statements[..place], entities)),
        }
    }
    Ok(entities)
}

/// A statement that has taken effect always gets its answer.
fn text_of(mut entity: Value, statement: &Statement, room: &Room) -> Result<Bytes, ApiError> {
    entity["statementText"] = json!(statement.text);
    entity["warnings"] = entity.get("warnings").cloned().unwrap_or_else(|| json!([]));
    if has_effect(statement) {
        return Ok(room.copy(text::of(&entity).as_bytes()));
    }
    memory::check()?;
    let text = text::of(&entity);
    drop(entity);
    memory::keep(room, text.into_bytes())
}

/// Many clients show only the message of an error, and `INSERT … VALUES` has no entity. So the message tells what has run.
fn after(mut error: ApiError, earlier: &[Statement], entities: Vec<Bytes>) -> ApiError {
    if earlier.iter().any(has_effect) {
        error.message += &match earlier.len() {
            1 => "\nThe first statement of the request has taken effect.".to_owned(),
            count => format!("\nThe first {count} statements of the request have taken effect."),
        };
    }
    error.entities = entities;
    error
}

/// Whether the statement can change something that outlasts the request.
fn has_effect(statement: &Statement) -> bool {
    !matches!(
        statement.kind,
        StatementKind::Show { .. }
            | StatementKind::Describe { .. }
            | StatementKind::DescribeAll { .. }
            | StatementKind::DescribeFunction(_)
            | StatementKind::Connector(
                ConnectorStatement::Describe(_) | ConnectorStatement::List(_) | ConnectorStatement::Plugins
            )
            | StatementKind::Explain(_)
            | StatementKind::ExplainQuery(_)
            | StatementKind::Assert(_)
            | StatementKind::Set { .. }
            | StatementKind::Unset(_)
            | StatementKind::Define { .. }
            | StatementKind::Undefine(_)
    )
}

struct DryRun {
    session: Session,
    catalog: Catalog,
    facts: ClusterFacts,
    connectors: connectors::Trial,
    has_change: bool,
}

impl DryRun {
    fn check(&mut self, statement: &Statement) -> Result<(), ApiError> {
        self.check_kind(&statement.kind)?;
        if self.session.adjust(statement)? || show::push_query_named(&self.session, statement).is_some() {
            return Ok(());
        }
        match self.session.plan(&self.catalog, statement, &mut self.facts)? {
            Planned::Change(change) => {
                change::authorize(&self.session, &self.catalog, &change)?;
                change::try_out(&self.session, &self.facts, &change)?;
                self.catalog.apply(&change.command)?;
                self.facts.assume(&change);
                self.has_change = true;
            }
            Planned::Insert(insert) => {
                Inserter::authorize(&self.session.user, &insert.source)?;
                insert.record(0, &(self.facts.schemas.clone() as _)).map_err(|why| Code::BadStatement.error(why))?;
            }
            Planned::Nothing(_) | Planned::Push(_) | Planned::Pull(_) | Planned::Explain(_) | Planned::Other => {}
        }
        Ok(())
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the planner checks all other statements")]
    fn check_kind(&mut self, kind: &StatementKind) -> Result<(), ApiError> {
        match kind {
            StatementKind::Query(_) | StatementKind::Print(_) => {
                Err(Code::WrongEndpoint.error("Send SELECT and PRINT to /query or /query-stream, not to /ksql."))
            }
            StatementKind::RunScript(_) => {
                Err(Error::new("The server reads no files.").with_hint("Use `ottla sql -f FILE`.").into())
            }
            StatementKind::Assert(Assertion::Values(_) | Assertion::Tombstone(_) | Assertion::Source(_)) => {
                Err(assertion::only_for_tests())
            }
            StatementKind::Describe { name, .. } => Ok(self.catalog.find_source(name).map(drop)?),
            StatementKind::DescribeFunction(name) => describe::function(name).map(drop),
            StatementKind::Connector(statement) => self.connectors.check(&self.session, statement),
            _ => Ok(()),
        }
    }
}

fn run(
    session: &mut Session,
    writer: Option<&CommandWriter>,
    inserter: &mut Inserter,
    statement: &Statement,
) -> Result<Option<Value>, ApiError> {
    if session.adjust(statement)? {
        return Ok(None);
    }
    let push_query = show::push_query_named(session, statement);
    Ok(Some(match (&statement.kind, push_query) {
        (StatementKind::Terminate(_), Some(query)) => {
            query.closed.set();
            change::status(&format!("terminate/{}/execute", query.id), "Query terminated.", None, -1)
        }
        (_, Some(query)) => explain::entity(explain::push_query(session, &query)),
        (StatementKind::Show { listing, extended: false }, _) => show::list(session, listing)?,
        (StatementKind::Show { listing, extended: true }, _) => show::list_extended(session, listing)?,
        (StatementKind::Describe { name, extended }, _) => describe::one(session, name, (*extended).into())?,
        (StatementKind::DescribeAll { kind, extended }, _) => describe::all(session, *kind, (*extended).into())?,
        (StatementKind::DescribeFunction(name), _) => describe::function(name)?,
        (StatementKind::Connector(statement), _) => connectors::run(session, statement)?,
        (StatementKind::Assert(assertion), _) => memory::settle().and_then(|()| assertion::check(session, assertion))?,
        _ => return run_planned(session, writer, inserter, statement),
    }))
}

fn run_planned(
    session: &Session,
    writer: Option<&CommandWriter>,
    inserter: &mut Inserter,
    statement: &Statement,
) -> Result<Option<Value>, ApiError> {
    let keeps_catalog =
        matches!(statement.kind, StatementKind::InsertValues(_) | StatementKind::Explain(_) | StatementKind::ExplainQuery(_));
    let _changing = (!keeps_catalog).then(|| memory::settle().map(|()| lock(&session.service.changing))).transpose()?;
    let metastore = session.service.metastore();
    match session.plan(&metastore.catalog, statement, &mut session.facts())? {
        Planned::Change(change) => {
            // A topic of the same name may follow, with other partitions and sequence numbers.
            *inserter = Inserter::new(session);
            let writer = writer.ok_or_else(|| Code::Unavailable.error("This server is not active. Send the statement again."))?;
            change::execute(session, &metastore, writer, &change).map(Some)
        }
        Planned::Nothing(message) if matches!(statement.kind, StatementKind::CreateSource(_) | StatementKind::CreateAs(_)) => {
            Ok(Some(json!({ "@type": "warning_entity", "message": message })))
        }
        Planned::Nothing(message) => {
            Ok(Some(change::status(&idle_command_id(statement), &message, None, metastore.offset_end - 1)))
        }
        Planned::Insert(insert) => {
            // Since the dry run, the name may have come to mean another topic.
            Inserter::authorize(&session.user, &insert.source)?;
            inserter.add(&insert).and_then(|()| inserter.flush()).map(|()| None)
        }
        Planned::Explain(plan) => explain::statement(session, &metastore, statement, &plan).map(Some),
        Planned::Push(_) | Planned::Pull(_) | Planned::Other => Err(Code::BadStatement.error("/ksql can't run this statement.")),
    }
}

/// ksqlDB's id for a statement that had nothing to do.
#[expect(clippy::wildcard_enum_match_arm, reason = "the others are about all queries, when there is none")]
fn idle_command_id(statement: &Statement) -> String {
    match &statement.kind {
        StatementKind::Drop { kind, name, .. } => format!("{}/`{name}`/drop", fields::kind_name(*kind).to_lowercase()),
        StatementKind::CreateType { name, .. } => format!("type/{name}/create"),
        StatementKind::DropType { name, .. } => format!("type/{name}/drop"),
        StatementKind::Pause(_) => "pause/ALL/execute".to_owned(),
        StatementKind::Resume(_) => "resume/ALL/execute".to_owned(),
        _ => "terminate/ALL/execute".to_owned(),
    }
}
