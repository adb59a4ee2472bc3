//! Finds out whether the rows of a topic are current: each query from which they come must run.

use crate::commands::{Deployment, Metastore};
use crate::error::{ApiError, Code};
use crate::queries::Deployed;
use crate::statements::Session;
use crate::threads::poll_until;
use ottla_core::security::Operation;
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
        starting = sources.iter().find(|deployed| !parts(deployed).iter().all(is_confirmed)).cloned();
        require_all(session, &sources, table).map(|()| starting.is_none())
    })?;
    let Some(starting) = starting else { return Ok(()) };
    let Some(id) = visible_id(session, &starting) else {
        return Err(Code::Unavailable.error("A query that you may not see is still starting or restoring its state. Try again."));
    };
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
            let Some(id) = visible_id(session, deployed) else {
                let cause = "A query that you may not see has failed, or lacks its author's rights.";
                return Err(
                    Code::Unavailable.error(format!("The table {table} is not current. {cause}\nHint: Ask the table's owner."))
                );
            };
            let hint = format!("See EXPLAIN {id}. To read the table's last rows, PAUSE {id}.");
            return Err(Code::Unavailable.error(format!("The table {table} is not current. {failure}\nHint: {hint}")));
        }
    }
    Ok(())
}

/// The id of a query that the user has written, or may `EXPLAIN`. The id and the errors of others would tell of their statements.
fn visible_id<'a>(session: &Session, deployed: &'a Deployed) -> Option<&'a str> {
    let is_author = session.user.name.is_some() && session.user.name == deployed.deployment.author;
    let topics = session.service.processing_log.others(deployed.topics());
    (is_author || session.user.require(Operation::Describe, topics).is_ok()).then_some(&deployed.query.id)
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
    let report = session.service.queries.report(deployed);
    let how = match report.state(deployed) {
        "RUNNING" => report.status.problem.map(|_| "waits".to_owned())?,
        state => format!("is in the state {state}"),
    };
    Some(match visible_id(session, deployed) {
        Some(id) => format!("Rows may be old or missing, because the query {id} {how}. See EXPLAIN {id}."),
        None => format!("Rows may be old or missing, because a query that you may not see {how}."),
    })
}
