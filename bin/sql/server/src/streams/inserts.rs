//! `/inserts-stream`: the first line names a stream, and each further line is a row.
//!
//! The server acknowledges a row when the brokers have it. The first row that fails ends the request.

use super::Outlet;
use crate::error::{ApiError, Code};
use crate::statements::{Inserter, Session};
use ottla_sql_engine::{Insert, Source};
use ottla_sql_formats::rest::read_row;
use serde_json::{Value, json};
use std::sync::Arc;

/// Each item of `batches` has the lines that have arrived together.
pub fn insert_rows(
    session: &Session,
    arguments: &Value,
    batches: impl Iterator<Item = Result<Vec<Vec<u8>>, ApiError>>,
    outlet: &mut Outlet,
) -> Result<(), ApiError> {
    let source = target(session, arguments)?;
    Inserter::authorize(&session.user, &source)?;
    outlet.begin();
    let (mut inserter, mut acknowledged) = (Inserter::new(session), 0_u64);
    for batch in batches {
        let mut added = acknowledged;
        let outcome = batch.and_then(|lines| {
            session.user.confirm()?;
            check_unchanged(session, &source)?;
            lines.iter().try_for_each(|line| inserter.add(&row(&source, line)?).map(|()| added += 1))
        });
        let flushed = inserter.flush().map(|()| {
            outlet.send((acknowledged..added).map(|seq| format!(r#"{{"status":"ok","seq":{seq}}}"#)));
            acknowledged = added;
        });
        if let Err(error) = flushed.and(outcome) {
            let mut answer = error.to_json();
            (answer["status"], answer["seq"]) = (json!("error"), json!(acknowledged));
            outlet.send([answer.to_string()]);
            break;
        }
        if outlet.is_over() {
            break;
        }
    }
    Ok(())
}

fn target(session: &Session, arguments: &Value) -> Result<Arc<Source>, ApiError> {
    let name =
        arguments["target"].as_str().ok_or_else(|| Code::BadRequest.error(r#"The first line must be {"target": "STREAM"}."#))?;
    let quoted = ['`', '"'].into_iter().find_map(|quote| name.strip_prefix(quote)?.strip_suffix(quote));
    let name = quoted.map_or_else(|| name.to_uppercase(), str::to_owned);
    let source = session.service.metastore().catalog.source(&name).cloned();
    source.ok_or_else(|| Code::BadStatement.error(format!("There is no stream {name}. SHOW STREAMS lists them.")))
}

fn check_unchanged(session: &Session, source: &Arc<Source>) -> Result<(), ApiError> {
    if session.service.metastore().catalog.source(&source.name).is_some_and(|known| Arc::ptr_eq(known, source)) {
        return Ok(());
    }
    Err(Code::BadStatement.error(format!("{} was changed or dropped. Send a new request.", source.name)))
}

fn row(source: &Arc<Source>, line: &[u8]) -> Result<Insert, ApiError> {
    let columns: Vec<_> = source.key.iter().chain(&source.value).cloned().collect();
    let text = str::from_utf8(line).map_err(|_| Code::BadRequest.error("The row is not UTF-8."))?;
    let values = read_row(text, &columns).map_err(|error| Code::BadRequest.error(error))?;
    let named = columns.into_iter().map(|column| column.name).zip(values).collect();
    Insert::of_values(source, named).map_err(|why| Code::BadRequest.error(why))
}
