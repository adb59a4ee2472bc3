//! Finds out whether the rows of a topic are current: each query from which they come must run.

use crate::commands::{Deployment, Metastore};
use crate::error::{ApiError, Code};
use crate::queries::Deployed;
use crate::statements::Session;
use crate::threads::poll_until;
use std::sync::Arc;
use std::time::Duration;

/// Like [`require_running`], but first waits until each of these queries has shown whether it works.
pub fn await_running(
    session: &Session,
    metastore: &Metastore,
    keeper: &Deployed,
    table: &str,
    wait: Duration,
) -> Result<(), ApiError> {
    let mut starting = None;
    poll_until(wait, || {
        let sources = sources(session, metastore, keeper);
        let is_confirmed = |part: &Deployed| session.service.queries.report(part).is_confirmed;
        starting =
            sources.iter().find(|deployed| !parts(deployed).iter().all(is_confirmed)).map(|deployed| deployed.query.id.clone());
        require_all(session, &sources, table).map(|()| starting.is_none())
    })?;
    let Some(id) = starting else { return Ok(()) };
    Err(Code::Unavailable
        .error(format!("The query {id} is still starting or restoring its state. Try again, or see EXPLAIN {id}.")))
}

/// Fails if a query on which the table of `keeper` depends has failed, or waits for its author's rights. The table's rows would be
/// wrong without a sign.
pub fn require_running(session: &Session, metastore: &Metastore, keeper: &Deployed, table: &str) -> Result<(), ApiError> {
    require_all(session, &sources(session, metastore, keeper), table)
}

/// The keeper, the queries on which it depends, those on which these depend, and so on.
fn sources(session: &Session, metastore: &Metastore, keeper: &Deployed) -> Vec<Deployed> {
    let (mut found, mut others) = (vec![keeper.clone()], metastore.upstream(keeper.inputs()));
    let mut next = 0;
    while let Some(reader) = found.get(next).cloned() {
        found.extend(others.extract_if(.., |writer| depends_on(session, metastore, &reader, writer)));
        next += 1;
    }
    found
}

/// A reader depends on the query that has created its source. It also depends on the other writers of that topic whose author is
/// its own or the source's, while they have their rights. The rest are like any producer, and cause only a warning: the reader's
/// author has not chosen them, and may be unable to see or pause them.
fn depends_on(session: &Session, metastore: &Metastore, reader: &Deployed, writer: &Deployed) -> bool {
    let (Some(sink), author) = (&writer.query.plan.sink, &writer.deployment.author) else { return false };
    reader.query.plan.sources().filter(|source| source.topic == sink.topic).any(|source| {
        let is_maker = |kind| metastore.makers.get(&format!("{kind}/`{}`", source.name)) == Some(author);
        let is_chosen = *author == reader.deployment.author || ["stream", "table"].into_iter().any(is_maker);
        let counts = || writer.query.creates.is_some() || session.service.queries.rights.pause(writer).is_none();
        writer.query.creates.as_ref() == Some(&source.name) || is_chosen && counts()
    })
}

fn require_all(session: &Session, sources: &[Deployed], table: &str) -> Result<(), ApiError> {
    for deployed in sources {
        if let Some(failure) = failure(session, deployed) {
            let id = &deployed.query.id;
            let hint = format!("See EXPLAIN {id}. To read the table's last rows, PAUSE {id}.");
            return Err(Code::Unavailable.error(format!("The table {table} is not current. {failure}\nHint: {hint}")));
        }
    }
    Ok(())
}

/// The parts of a query that have a report each. None if a user has paused it.
fn parts(deployed: &Deployed) -> Vec<Deployed> {
    // For a table on Flink, a runner of another name keeps the rows.
    let runner = deployed.runner().filter(|_| deployed.is_on_flink()).map(|name| Deployed {
        query: deployed.query.clone(),
        deployment: Arc::new(Deployment { name, ..(*deployed.deployment).clone() }),
    });
    [deployed.clone()].into_iter().chain(runner).filter(|_| !deployed.query.is_paused).collect()
}

/// A sentence with the query's id, its state and the cause. `None` if it runs, or if a user has paused it.
fn failure(session: &Session, deployed: &Deployed) -> Option<String> {
    parts(deployed).iter().find_map(|part| {
        let report = session.service.queries.report(part);
        let cause = match &report.pause {
            Some((reason, _)) => reason.as_str(),
            None => session.readable_error(deployed, &report.error.as_ref()?.0),
        };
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
