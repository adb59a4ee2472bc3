//! The requests whose answers stream: push and pull queries, `PRINT`, and `/inserts-stream`.
//!
//! Each has its own thread and its own connections to the brokers. It holds no lock and no snapshot while it waits for its
//! reader. So a reader that stalls delays only its own query.

mod freshness;
mod inserts;
mod outlet;
mod print;
mod rows;
mod select;
mod transients;
mod warnings;

pub use inserts::insert_rows;
pub use outlet::{Framing, Outlet};
pub use transients::{Transient, Transients};

use crate::error::{ApiError, Code};
use crate::statements::Session;
use ottla_sql_engine::Planned;
use ottla_sql_language::ast::{Statement, StatementKind};

/// Answers `/query` or `/query-stream`.
pub fn query(session: &Session, statements: &[Statement], outlet: &mut Outlet) -> Result<(), ApiError> {
    let [statement] = statements else {
        return Err(Code::BadStatement.error(format!("The request must have exactly one statement, not {}.", statements.len())));
    };
    run(session, statement, outlet)
        .map_err(|error| if outlet.has_begun() { error } else { error.or_at(statement.position).in_statement(&statement.text) })
}

fn run(session: &Session, statement: &Statement, outlet: &mut Outlet) -> Result<(), ApiError> {
    if let StatementKind::Print(print) = &statement.kind {
        return print::print(session, &statement.text, print, outlet);
    }
    let metastore = session.service.metastore();
    match session.plan(&metastore.catalog, statement, &mut session.facts())? {
        Planned::Push(plan) => select::push(session, &statement.text, &plan, outlet),
        Planned::Pull(pull) => select::pull(session, &metastore, *pull, outlet),
        Planned::Change(_) | Planned::Nothing(_) | Planned::Insert(_) | Planned::Explain(_) | Planned::Other => {
            Err(Code::BadStatement.error("This endpoint takes only SELECT and PRINT. Send other statements to /ksql."))
        }
    }
}
