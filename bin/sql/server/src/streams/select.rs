//! Runs `SELECT`. A push query reads topics with the user's own login. A pull query reads the committed state of a table.

use super::rows::Rows;
use super::{Outlet, freshness};
use crate::commands::Metastore;
use crate::error::{ApiError, Code};
use crate::queries::seed;
use crate::settings::properties::{self, OFFSET_RESET};
use crate::statements::Session;
use crate::store::Snapshot;
use crate::threads::poll_until;
use crate::user::CONFIRM_EVERY;
use ottla_client::Driver;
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
    session.user.require(Operation::Read, plan.inputs.iter().map(|input| &input.topic))?;
    let open = session.service.transients.open(session, text, Some(plan), outlet)?;
    let from_start = properties::get(&session.properties(), OFFSET_RESET) == "earliest";
    let mut query = PushQuery::new(plan.clone(), from_start, seed(), session.registry.clone());
    outlet.final_message = Some("Query Completed");
    let mut rows = Rows { outlet, query_id: Some(&open.id), columns: plan.columns(), key_columns: &[], warning: None };
    let outcome = Driver::default().run(&mut session.user.client(), |exchange| {
        if let Err(error) = session.user.confirm() {
            return Poll::Ready(Ok(Err(error)));
        }
        let had_warning = rows.warning.is_some();
        let polled = query.poll(exchange, now_ms(), &mut rows).map_err(|why| Code::Internal.error(why));
        // A client may insert a row as soon as it has the header, and expects to see that row.
        if query.is_positioned() {
            rows.begin();
        }
        if let Some(warning) = rows.warning.as_ref().filter(|_| !had_warning) {
            warn!(session.service.log, "{warning}"; "query" => &open.id);
        }
        rows.outlet.keep_alive();
        if rows.outlet.is_over() { Poll::Ready(Ok(Ok(()))) } else { polled.map(Ok) }
    });
    outcome??;
    rows.begin();
    if query.is_limit_reached() {
        outlet.final_message = Some("Limit Reached");
    }
    Ok(())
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
    check()?;
    let (columns, key_columns) = (pull.columns.clone(), pull.key_columns.clone());
    let mut rows = Rows { outlet, query_id: None, columns: &columns, key_columns: &key_columns, warning: None };
    let mut authorized = Instant::now();
    while !rows.outlet.is_over() {
        // Each page has the newest rows, and a slow reader can make the query last.
        if authorized.elapsed() >= CONFIRM_EVERY {
            authorized = Instant::now();
            session.user.require(Operation::Read, [&table.topic])?;
        }
        let mut state = snapshot(session, &store, &pull.query_id, check)?;
        let Some(page) = pull.next_page(&mut state, now_ms()).map_err(|failure| Code::Internal.error(failure))? else { break };
        // The store can't reuse space while a snapshot lasts, and the reader may be slow.
        drop(state);
        page.into_iter().for_each(|values| rows.row(ResultRow { values, is_tombstone: false }));
    }
    rows.begin();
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
