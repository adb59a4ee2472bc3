//! The life of a persistent query: its id, `PAUSE`, `RESUME` and `TERMINATE`.

use std::sync::Arc;

use ottla_sql_language::Error;
use ottla_sql_language::ast::Name;

use super::{Planned, Planner};
use crate::catalog::PersistentQuery;
use crate::plan::Plan;

#[derive(Clone, Copy, PartialEq)]
pub enum Control {
    Pause,
    Resume,
    Terminate,
}

impl Planner<'_, '_> {
    pub(super) fn new_query(&self, prefix: &str, creates: Option<&Name>, plan: Plan) -> PersistentQuery {
        let number = self.catalog.next_query_number();
        let name = creates.map(|name| format!("_{}", name.to_ascii_uppercase())).unwrap_or_default();
        PersistentQuery {
            id: format!("{prefix}{name}_{number}"),
            number,
            statement: self.resolver.command.statement.clone(),
            properties: self.properties().clone(),
            plan: Arc::new(plan),
            is_paused: false,
            creates: creates.map(|name| name.node.clone()),
        }
    }

    /// Controls one query, or all of them.
    pub(super) fn control(&self, control: Control, id: Option<&Name>) -> Result<Planned, Error> {
        let mut queries = match id {
            Some(id) => vec![self.catalog.find_query(id)?],
            None => self.catalog.queries().collect(),
        };
        queries.retain(|query| control != Control::Terminate || query.plan.sink.is_some());
        if let Some(id) = id.filter(|_| queries.is_empty()) {
            return Err(id.error(format!("The query {id} belongs to a source table.")).with_hint("Drop the table to end it."));
        }
        let verb = match control {
            Control::Pause => "pause",
            Control::Resume => "resume",
            Control::Terminate => "terminate",
        };
        let mut change = self.change(format!("{verb}/{}/execute", id.map_or("ALL", |id| id.as_str())), format!("Query {verb}d."));
        for query in queries {
            change.require_rights_of(&query.plan);
            match control {
                Control::Pause => change.applied.paused.push(query.id.clone()),
                Control::Resume => change.applied.resumed.push(query.id.clone()),
                Control::Terminate => change.applied.terminated.push(query.clone()),
            }
        }
        Ok(change.into())
    }
}
