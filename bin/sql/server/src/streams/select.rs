//! Runs `SELECT`. A push query reads topics with the user's own login, unless it reads the processing log. A pull query reads the
//! committed state of a table.

use super::rows::Rows;
use super::warnings::Watched;
use super::{Outlet, freshness};
use crate::commands::Metastore;
use crate::error::{ApiError, Code};
use crate::processing_log::{self, Gated};
use crate::queries::seed;
use crate::settings::properties::{self, OFFSET_RESET};
use crate::statements::Session;
use crate::store::Snapshot;
use crate::threads::poll_until;
use crate::user::CONFIRM_EVERY;
use ottla_client::Driver;
use ottla_client::protocol::ErrorCode;
use ottla_core::security::Operation;
use ottla_sql_engine::{Output, Plan, Pull, ResultRow};
use ottla_sql_runtime::PushQuery;
use ottla_system::datetime::now_ms;
use slog::warn;
use std::sync::Arc;
use std::task::Poll;
use std::time::{Duration, Instant};

/// A pull query waits so long for the state of its table.
const RESTORE_WAIT: Duration = Duration::from_secs(15);

pub fn push(session: &Session, text: &str, plan: &Arc<Plan>, outlet: &mut Outlet) -> Result<(), ApiError> {
    let (service, inputs) = (&session.service, Vec::from_iter(plan.inputs.iter().map(|input| input.topic.clone())));
    let authorize = || session.user.require(Operation::Read, service.processing_log.others(&inputs));
    authorize()?;
    let reads_log = service.processing_log.is_among(&inputs);
    if reads_log {
        processing_log::prepare(service)?;
    }
    let open = service.transients.open(session, text, Some(plan), outlet)?;
    let from_start = properties::get(&session.properties(), OFFSET_RESET) == "earliest";
    let mut query = PushQuery::new(plan.clone(), from_start, seed(), Gated::for_user(session));
    outlet.final_message = Some("Query Completed");
    let rows = Rows { outlet, query_id: Some(&open.id), columns: plan.columns(), key_columns: &[], warning: None };
    let (mut watched, mut authorized) =
        (Watched::new(session, rows, &open.id, inputs.clone(), Some(plan.clone()), None), Instant::now());
    // With the server's own login, the brokers don't check the user's rights on the other inputs of a join.
    let mut client = if reads_log { service.own.client() } else { session.user.client() };
    let outcome = Driver::default().run(&mut client, |exchange| {
        let is_due = reads_log && authorized.elapsed() >= CONFIRM_EVERY;
        if let Err(error) = if is_due { authorize().map(|()| authorized = Instant::now()) } else { session.user.confirm() } {
            return Poll::Ready(Ok(Err(error.into())));
        }
        let had_warning = watched.rows.warning.is_some();
        let polled = query.poll(exchange, now_ms(), &mut watched).map_err(push_error);
        // A client may insert a row as soon as it has the header, and expects to see that row.
        if query.is_positioned() {
            watched.rows.begin();
        }
        if let Some(warning) = watched.rows.warning.as_ref().filter(|_| !had_warning) {
            warn!(service.log, "{warning}"; "query" => &open.id);
        }
        if !plan.is_bounded {
            watched.tick();
        }
        watched.rows.outlet.keep_alive();
        if watched.rows.outlet.is_over() { Poll::Ready(Ok(Ok(()))) } else { polled.map(Ok) }
    });
    outcome??;
    if query.is_limit_reached() {
        watched.rows.outlet.final_message = Some("Limit Reached");
    }
    watched.finish();
    Ok(())
}

/// A push query that has lost a right ends with the code that it would get at its start.
fn push_error(why: String) -> ApiError {
    let is_denied = why.contains(ErrorCode::TopicAuthorizationFailed.name());
    if is_denied { Code::TopicDenied } else { Code::Internal }.error(why)
}

pub fn pull(session: &Session, metastore: &Metastore, mut pull: Pull, outlet: &mut Outlet) -> Result<(), ApiError> {
    session.user.require(Operation::Read, [&pull.table.topic])?;
    let _place = session.service.transients.admit_pull()?;
    outlet.release_permit();
    let unkept = || Code::BadStatement.error("No query keeps the state of this table.");
    let keeper = metastore.query(&pull.query_id).ok_or_else(unkept)?;
    let store = metastore.store_name(&keeper.runner().ok_or_else(unkept)?);
    let table = pull.table.clone();
    let check = || freshness::require_running(session, metastore, &keeper, &table.name);
    freshness::await_running(session, metastore, &keeper, &table.name, RESTORE_WAIT)?;
    let (columns, key_columns) = (pull.columns.clone(), pull.key_columns.clone());
    let rows = Rows { outlet, query_id: None, columns: &columns, key_columns: &key_columns, warning: None };
    let mut watched =
        Watched::new(session, rows, &format!("pull_{}", seed()), vec![table.topic.clone()], None, Some(keeper.clone()));
    let mut authorized = Instant::now();
    while !watched.rows.outlet.is_over() {
        let _cached = crate::memory::Forgotten::from_here();
        // Each page has the newest rows, and a slow reader can make the query last.
        if authorized.elapsed() >= CONFIRM_EVERY {
            authorized = Instant::now();
            session.user.require(Operation::Read, [&table.topic])?;
        }
        let mut state = snapshot(session, &store, &pull.query_id, check)?;
        let Some(page) = pull.next_page(&mut state, now_ms()).map_err(|failure| Code::Internal.error(failure))? else { break };
        // The store can't reuse space while a snapshot lasts, and the reader may be slow.
        drop(state);
        watched.take(pull.take_incidents());
        page.into_iter().for_each(|values| watched.row(ResultRow { values, is_tombstone: false }));
    }
    watched.finish();
    Ok(())
}

fn snapshot(
    session: &Session,
    store: &str,
    query_id: &str,
    check: impl Fn() -> Result<(), ApiError>,
) -> Result<Snapshot, ApiError> {
    let mut found = None;
    poll_until(RESTORE_WAIT, || {
        found = session.service.queries.stores.snapshot(store).map_err(|why| Code::Unavailable.error(why))?;
        if found.is_some() { Ok(true) } else { check().map(|()| false) }
    })?;
    found.ok_or_else(|| {
        Code::Unavailable.error(format!("The server is restoring the table. Try again, or see EXPLAIN {query_id}."))
    })
}
