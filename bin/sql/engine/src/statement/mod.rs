//! Checks a statement against the catalog, and decides its effects. Planning changes nothing.

mod built_in;
mod change;
mod create;
mod create_as;
mod define;
mod feedback;
mod formats;
mod queries;
mod replace;
mod topic;
mod version;
mod with;

use std::sync::Arc;

use ottla_sql_language::ast::{self, SourceKind, Statement, StatementKind};
use ottla_sql_language::{Error, parse_statement};

pub use change::{Change, NewSchema, NewTopic, Planned};

use crate::catalog::{Applied, Catalog};
use crate::command::{Command, Facts, Properties, Resolver};
use crate::insert::Insert;
use crate::plan::{Plan, Rules};
use crate::pull::Pull;
use crate::select::{self, Purpose};
use queries::Control;

impl Catalog {
    /// Checks a statement, and returns all that the caller must do for it. Each error has a position and a hint.
    pub fn plan(&self, statement: &Statement, properties: &Properties, facts: &mut dyn Facts) -> Result<Planned, Error> {
        let planned = Planner { catalog: self, resolver: Resolver::live(&statement.text, properties, facts) }.plan(statement);
        planned.map_err(|error| error.or_at(statement.position).or_hint("The book's page on SQL statements has the rules."))
    }

    /// Changes the catalog, for a new command or a stored one. After an error the catalog is as before.
    pub fn apply(&mut self, command: &Command) -> Result<Applied, Error> {
        let stored = command.built_in.as_deref().map(built_in::declare).transpose()?;
        let present = std::mem::replace(&mut self.built_in, stored);
        let applied = self.replay(command);
        self.built_in = present;
        applied
    }

    fn replay(&mut self, command: &Command) -> Result<Applied, Error> {
        let mut planner = Planner { catalog: self, resolver: Resolver::replay(command)? };
        let Planned::Change(change) = planner.plan(&parse_statement(&command.statement)?)? else {
            return Ok(Applied { message: "The statement changes nothing.".into(), ..Applied::default() });
        };
        if let Some(edit) = change.edit {
            self.edit(edit);
        }
        self.update_queries(&change.applied);
        Ok(change.applied)
    }
}

/// Plans one statement.
struct Planner<'a, 'f> {
    catalog: &'a Catalog,
    resolver: Resolver<'f>,
}

impl Planner<'_, '_> {
    fn plan(&mut self, statement: &Statement) -> Result<Planned, Error> {
        match &statement.kind {
            StatementKind::Query(query) => self.query(query),
            StatementKind::CreateSource(create) => self.create(create),
            StatementKind::CreateAs(create) => self.create_as(create),
            StatementKind::InsertInto(insert) => self.insert_into(insert),
            StatementKind::InsertValues(row) => self.insert_values(row),
            StatementKind::Alter { kind, name, columns } => self.alter(*kind, name, columns),
            StatementKind::Drop { name, if_exists: true, .. } if self.catalog.source(name).is_none() => {
                Ok(Planned::Nothing(format!("Source `{name}` does not exist.")))
            }
            StatementKind::Drop { kind, name, delete_topic: true, .. } => self.drop_with_topic(*kind, name),
            StatementKind::Drop { kind, name, .. } => self.drop_source(*kind, name).map(Planned::from),
            StatementKind::CreateType { name, if_not_exists: true, .. } if self.catalog.custom_type(name).is_some() => {
                Ok(Planned::Nothing(format!("The type {name} already exists.")))
            }
            StatementKind::CreateType { name, definition, .. } => self.create_type(name, definition),
            StatementKind::DropType { name, if_exists: true } if self.catalog.custom_type(name).is_none() => {
                Ok(Planned::Nothing(format!("The type {name} does not exist.")))
            }
            StatementKind::DropType { name, .. } => self.drop_type(name),
            StatementKind::Pause(id) => self.control(Control::Pause, id.as_ref()),
            StatementKind::Resume(id) => self.control(Control::Resume, id.as_ref()),
            StatementKind::Terminate(id) => self.control(Control::Terminate, id.as_ref()),
            StatementKind::Explain(inner) => self.explain(inner).map(Planned::Explain),
            StatementKind::ExplainQuery(id) => Ok(Planned::Explain(self.catalog.find_query(id)?.plan.clone())),
            StatementKind::Show { .. }
            | StatementKind::Describe { .. }
            | StatementKind::DescribeAll { .. }
            | StatementKind::DescribeFunction(_)
            | StatementKind::Print(_)
            | StatementKind::Set { .. }
            | StatementKind::Unset(_)
            | StatementKind::Define { .. }
            | StatementKind::Undefine(_)
            | StatementKind::RunScript(_)
            | StatementKind::Connector(_)
            | StatementKind::Assert(_) => Ok(Planned::Other),
        }
    }

    fn query(&mut self, query: &ast::Query) -> Result<Planned, Error> {
        let plan = self.select(query, Purpose::Transient)?;
        if plan.is_bounded && plan.result().kind == SourceKind::Table {
            let pull = Pull::new(self.catalog, plan, self.properties()).map_err(|error| error.or_at(query.from.name.position))?;
            return Ok(Planned::Pull(Box::new(pull)));
        }
        Ok(Planned::Push(Arc::new(plan)))
    }

    fn select(&mut self, query: &ast::Query, purpose: Purpose<'_>) -> Result<Plan, Error> {
        let mut sources = Vec::new();
        for relation in select::relations(query)? {
            let source = self.catalog.find_source(&relation.name)?;
            // A pull query over a table reads only state, so it need not wait for a broker.
            let reads_state = !purpose.is_persistent() && query.emit.is_none() && source.kind == SourceKind::Table;
            sources.push(if reads_state { source.clone() } else { self.current_source(&relation.name)? });
        }
        let mut plan = select::plan(self.catalog, self.properties(), query, sources, purpose)?;
        plan.steps.iter().try_for_each(|step| self.check_fields(step.key.iter().chain(&step.columns)))?;
        plan.rules = Rules::newest(&plan);
        Ok(plan)
    }

    fn insert_values(&mut self, row: &ast::RowValues) -> Result<Planned, Error> {
        let mut insert = Insert::plan(self.catalog, row)?;
        insert.source = self.current_source(&row.target)?;
        Ok(Planned::Insert(Box::new(insert)))
    }

    fn explain(&mut self, statement: &Statement) -> Result<Arc<Plan>, Error> {
        if let StatementKind::Query(query) = &statement.kind {
            return self.select(query, Purpose::Transient).map(Arc::new);
        }
        if let Planned::Change(change) = self.plan(statement)?
            && let Some(query) = change.applied.started
        {
            return Ok(query.plan.clone());
        }
        Err(Error::at(statement.position, "This statement starts no query.").with_hint("Explain a SELECT, or the id of a query."))
    }

    fn properties(&self) -> &Properties {
        &self.resolver.command.properties
    }

    /// A change without effects yet. Call it after the last question to the resolver, or the command lacks that answer.
    fn change(&self, entity: String, message: String) -> Change {
        Change::new(self.resolver.command.clone(), Applied { message, entity, ..Applied::default() })
    }
}
