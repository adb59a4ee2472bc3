//! Finds out whether the rows of a topic are current: each query from which they come must run.

use crate::commands::{Deployment, Metastore};
use crate::error::{ApiError, Code};
use crate::queries::Deployed;
use crate::statements::Session;
use std::sync::Arc;

/// Fails if a query on which the table of `keeper` depends has failed, or waits for its author's rights. The table's rows would be
/// wrong without a sign.
pub fn require_running(session: &Session, metastore: &Metastore, keeper: &Deployed, table: &str) -> Result<(), ApiError> {
    for deployed in [keeper.clone()].into_iter().chain(metastore.upstream(keeper.inputs())) {
        if let Some(failure) = failure(session, &deployed) {
            let id = &deployed.query.id;
            let hint = format!("See EXPLAIN {id}. To read the table's last rows, PAUSE {id}.");
            return Err(Code::Unavailable.error(format!("The table {table} is not current. {failure}\nHint: {hint}")));
        }
    }
    Ok(())
}

/// A sentence with the query's id, its state and the cause. `None` if it runs, or if a user has paused it.
fn failure(session: &Session, deployed: &Deployed) -> Option<String> {
    let queries = &session.service.queries;
    // For a table on Flink, a runner of another name keeps the rows.
    let runner = deployed.runner().filter(|_| deployed.is_on_flink()).map(|name| Deployed {
        query: deployed.query.clone(),
        deployment: Arc::new(Deployment { name, ..(*deployed.deployment).clone() }),
    });
    [deployed].into_iter().chain(&runner).filter(|_| !deployed.query.is_paused).find_map(|part| {
        let report = queries.report(part);
        let cause = session.readable_error(deployed, &report.pause.as_ref().or(report.error.as_ref())?.0);
        Some(format!("The query {} is in the state {}: {cause}", deployed.query.id, report.state(deployed)))
    })
}

/// A sentence for a warning, if the query does not work at the moment.
pub fn standstill(session: &Session, deployed: &Deployed) -> Option<String> {
    let (id, report) = (&deployed.query.id, session.service.queries.report(deployed));
    let how = match report.state(deployed) {
        "RUNNING" => report.status.problem.map(|_| "waits".to_owned())?,
        state => format!("is in the state {state}"),
    };
    Some(format!("Rows may be old or missing, because the query {id} {how}. See EXPLAIN {id}."))
}
