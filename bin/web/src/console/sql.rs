//! The console's HTTP handlers for SQL. They pass statements to the SQL server, and parse none.
//!
//! A read-only console allows only `GET`. So a `GET` sends either a statement of its own, or the user's text to the server's
//! `/query`, which runs only `SELECT` and `PRINT`.

mod relay;

use super::input::{Input, needed, parameter, parsed};
use crate::client::sql::{Event, Rows, SqlClient, SqlFailure, cell_text};
use crate::configuration::CONSOLE_SQL_URL;
use crate::http::limits::{HANDLERS_MAX, STREAM_MAX};
use crate::http::{Call, Refusal, Reply, Sink};
use relay::{Entities, Gated, member};
use serde_json::{Value, json};
use std::io::Read;
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};

/// Time for a list or a description.
const LOOKUP_MAX: Duration = Duration::from_secs(6);
/// Time for the user's statements. The page waits a minute.
const STATEMENT_MAX: Duration = Duration::from_secs(55);
/// Rows of one query. The console then ends the query.
const ROWS_MAX: usize = 10_000;
/// Characters of a cell. The console cuts off the rest.
const CELL_CHARS_MAX: usize = 2_000;

/// Handlers that wait for the SQL server. A server that hangs must leave threads for the console's other pages.
static WAITING: Semaphore = Semaphore::const_new(HANDLERS_MAX / 2);

/// `GET /api/sql`
pub fn overview(call: &mut Call) -> Result<Reply, Refusal> {
    if call.here().sql.is_none() {
        return Ok(Reply::Json(json!({ "has_server": false })));
    }
    look_up(call, "SHOW STREAMS; SHOW TABLES; SHOW QUERIES;", |lists| {
        let (streams, tables, queries) = (member(lists, 0, "streams"), member(lists, 1, "tables"), member(lists, 2, "queries"));
        format!(r#"{{"has_server":true,"streams":{streams},"tables":{tables},"queries":{queries}}}"#)
    })
}

/// `GET /api/sql/sources/{name}`
pub fn source(call: &mut Call) -> Result<Reply, Refusal> {
    let statement = format!("DESCRIBE {};", quoted(call.part("name")));
    look_up(call, &statement, |answer| member(answer, 0, "sourceDescription").to_owned())
}

/// `GET /api/sql/queries/{id}`
pub fn query(call: &mut Call) -> Result<Reply, Refusal> {
    let statement = format!("EXPLAIN {};", quoted(call.part("id")));
    look_up(call, &statement, |answer| member(answer, 0, "queryDescription").to_owned())
}

/// `POST /api/sql/statements`
pub fn execute(call: &mut Call) -> Result<Reply, Refusal> {
    let request = request(call)?;
    let (client, place) = connect(call)?;
    let results = client.post_unread("/ksql", &request, STATEMENT_MAX)?;
    relay::passed(call, br#"{"results":"#.chain(results).chain(&b"}"[..]), Some(place))
}

/// `GET` and `POST /api/sql/rows`
pub fn rows(call: &mut Call) -> Result<Reply, Refusal> {
    let mut request = request(call)?;
    request["warnings"] = json!(true);
    let (client, _place) = connect(call)?;
    let write = move |_: &mut Call, sink: &mut Sink| {
        let _ = match relay(&client, &request, sink).map_err(Refusal::from) {
            Ok(is_complete) => sink.event("end", &json!({ "is_complete": is_complete })),
            Err(refusal) => sink.event("error", &json!({ "error": refusal.error, "message": refusal.message })),
        };
    };
    Ok(Reply::Stream { content_type: "text/event-stream", file_name: None, write: Box::new(write) })
}

/// Sends the rows of a query as events, and tells whether these were all.
fn relay(client: &SqlClient, request: &Value, sink: &mut Sink) -> Result<bool, SqlFailure> {
    let mut count = 0;
    let mut rows = Rows::new(Gated::new(client.post_unread("/query", request, STREAM_MAX + LOOKUP_MAX)?));
    while let Some(event) = rows.next() {
        let event = event?;
        count += usize::from(matches!(event, Event::Row { .. } | Event::Text(_)));
        if count > ROWS_MAX || sink.is_gone() {
            return Ok(false);
        }
        let sent = match event {
            Event::Columns(names) => sink.event("columns", &names.into()),
            Event::Row { cells, is_tombstone } => {
                let cells: Value = cells.iter().map(|cell| (cell != "null").then(|| shortened(cell_text(cell)))).collect();
                sink.event("row", &json!({ "cells": cells, "is_tombstone": is_tombstone }))
            }
            Event::Text(line) => sink.event("row", &json!({ "cells": [shortened(line)], "is_tombstone": false })),
            Event::Idle | Event::End(_) => match rows.take_warning() {
                Some(warning) => sink.event("warning", &warning.into()),
                None => sink.send(":\n\n"),
            },
        };
        if sent.is_err() {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The request for the SQL server. The user's JSON is in the body, or in the parameter `request`.
fn request(call: &Call) -> Result<Value, Refusal> {
    const FIELDS: &[&str] = &["sql", "properties", "variables"];
    let input = match parameter(call, "request") {
        Some(text) => Input::object(parsed("request", serde_json::from_str(text).map_err(|error| error.to_string()))?, FIELDS),
        None => Input::of(call, FIELDS),
    }?;
    let sql = needed("sql as a string", input.value("sql").and_then(Value::as_str))?;
    let object = |name: &str| input.value(name).cloned().unwrap_or_else(|| json!({}));
    Ok(json!({ "ksql": sql, "streamsProperties": object("properties"), "sessionVariables": object("variables") }))
}

fn look_up(call: &mut Call, statements: &str, pick: impl FnOnce(&Entities<'_>) -> String) -> Result<Reply, Refusal> {
    let (client, _place) = connect(call)?;
    relay::picked(call, client.post_unread("/ksql", &json!({ "ksql": statements }), LOOKUP_MAX)?, pick)
}

fn connect(call: &Call) -> Result<(SqlClient, SemaphorePermit<'static>), Refusal> {
    let missing = || Refusal::new(409, "NO_SQL_SERVER", format!("This broker knows no SQL server. Set {CONSOLE_SQL_URL}."));
    let server = call.here().sql.as_ref().ok_or_else(missing)?;
    let place = WAITING.try_acquire().map_err(|_| Refusal::busy("Too many requests wait for the SQL server. Try again."))?;
    Ok((server.client(call.caller(), call.header("authorization"))?, place))
}

fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

fn shortened(mut text: String) -> String {
    if let Some((end, _)) = text.char_indices().nth(CELL_CHARS_MAX) {
        text.replace_range(end.., "…");
        text.shrink_to_fit();
    }
    text
}
