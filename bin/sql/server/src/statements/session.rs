//! [`Session`]: the user, the properties and the variables of one request.

use super::facts::ClusterFacts;
use crate::error::{ApiError, Code};
use crate::limits::SQL_STATEMENTS_MAX;
use crate::memory;
use crate::registry::SchemaRegistry;
use crate::service::Service;
use crate::settings::properties;
use crate::user::User;
use ottla_sql_engine::{Catalog, Planned, Properties};
use ottla_sql_language::ast::{Statement, StatementKind};
use ottla_sql_language::limits::SCRIPT_BYTES_MAX;
use ottla_sql_language::{Variables, hide_secrets, split};
use serde_json::Value;
use std::sync::Arc;
use std::time::Instant;

#[derive(Clone)]
pub struct Session {
    pub service: Arc<Service>,
    pub user: Arc<User>,
    pub registry: Arc<SchemaRegistry>,
    /// The properties that the request has set.
    pub overrides: Properties,
    pub variables: Variables,
    pub started: Instant,
    /// The client takes items with warnings between the rows of a query.
    pub wants_warnings: bool,
}

impl Session {
    /// Reads the body of a request. ksqlDB's old and new endpoints name the members differently; each takes both names here.
    pub fn new(service: Arc<Service>, user: Arc<User>, body: &Value) -> Result<Session, ApiError> {
        service.queries.rights.meet(&user);
        let mut overrides = Properties::new();
        for (name, value) in [pairs(body, "streamsProperties")?, pairs(body, "properties")?].concat() {
            properties::set(&mut overrides, &name, &value).map_err(|why| Code::BadRequest.error(why + "."))?;
        }
        let variables = pairs(body, "sessionVariables")?.into_iter().collect();
        Ok(Session {
            registry: SchemaRegistry::new(&service.settings),
            service,
            user,
            overrides,
            variables,
            started: Instant::now(),
            wants_warnings: body["warnings"] == true,
        })
    }

    pub fn parse(&self, body: &Value) -> Result<Vec<Statement>, ApiError> {
        let text = body["ksql"].as_str().or(body["sql"].as_str());
        let text = text.ok_or_else(|| Code::BadRequest.error("The body needs the statement as text in \"ksql\" or \"sql\"."))?;
        let (mut statements, mut variables, mut bytes) = (Vec::new(), self.variables.clone(), 0);
        for piece in split(text) {
            let mut statement =
                piece.parse(&mut variables).map_err(|error| ApiError::from(error).in_statement(&hide_secrets(piece.text)))?;
            memory::check()?;
            bytes += statement.text.len();
            if statements.len() == SQL_STATEMENTS_MAX || bytes > SCRIPT_BYTES_MAX {
                return Err(Code::TooLarge.error(format!(
                    "A request may have {SQL_STATEMENTS_MAX} statements, and {SCRIPT_BYTES_MAX} bytes with the values of its variables."
                )));
            }
            if matches!(statement.kind, StatementKind::Connector(_)) {
                statement.text = hide_secrets(&statement.text);
            }
            statements.push(statement);
        }
        Ok(statements)
    }

    /// The request's properties over the server's.
    pub fn properties(&self) -> Properties {
        self.service.settings.query_defaults.clone().into_iter().chain(self.overrides.clone()).collect()
    }

    pub fn facts(&self) -> ClusterFacts {
        ClusterFacts::new(self.user.clone(), self.registry.clone())
    }

    pub fn plan(&self, catalog: &Catalog, statement: &Statement, facts: &mut ClusterFacts) -> Result<Planned, ApiError> {
        let planned = catalog.plan(statement, &self.properties(), facts);
        memory::check()?;
        planned.map_err(|error| facts.take_failure().unwrap_or_else(|| error.into()))
    }

    /// Runs `SET`, `UNSET`, `DEFINE` or `UNDEFINE`. Returns false for all other statements.
    #[expect(clippy::wildcard_enum_match_arm, reason = "no other statement changes a session")]
    pub fn adjust(&mut self, statement: &Statement) -> Result<bool, ApiError> {
        match &statement.kind {
            StatementKind::Set { name, value } => {
                properties::set(&mut self.overrides, name, value).map_err(|why| name.error(why + "."))?
            }
            StatementKind::Unset(name) => properties::unset(&mut self.overrides, name).map_err(|why| name.error(why + "."))?,
            StatementKind::Define { name, value } => {
                self.undefine(name);
                self.variables.insert(name.node.clone(), value.clone());
            }
            StatementKind::Undefine(name) => self.undefine(name),
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn undefine(&mut self, name: &str) {
        self.variables.retain(|known, _| !known.eq_ignore_ascii_case(name));
    }
}

/// The members of an object as text. Clients also send numbers and booleans.
fn pairs(body: &Value, member: &str) -> Result<Vec<(String, String)>, ApiError> {
    if !body[member].is_null() && !body[member].is_object() {
        return Err(Code::BadRequest.error(format!("\"{member}\" must be a JSON object.")));
    }
    let given = body[member].as_object().into_iter().flatten().filter(|(_, value)| !value.is_null());
    Ok(given.map(|(name, value)| (name.clone(), value.as_str().map_or_else(|| value.to_string(), str::to_owned))).collect())
}
