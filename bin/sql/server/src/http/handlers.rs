//! Answers a request on this server.

use super::lines::Lines;
use super::route::Route;
use super::{Api, Call, about, blocking, permit, reply};
use crate::error::{ApiError, Code};
use crate::limits::SQL_INSERT_STREAMS_MAX;
use crate::memory::Room;
use crate::statements::{self, Session};
use crate::streams::{self, Framing, Outlet};
use crate::{dead_letters, metrics};
use hyper::header::ACCEPT;
use hyper::{Response, StatusCode};
use ottla_web::http::{Body, check_json_size};
use ottla_web::metrics::exposition::CONTENT_TYPE;
use serde_json::{Value, json};

pub(super) async fn handle(api: &Api, call: &mut Call) -> Result<Response<Body>, ApiError> {
    let (service, user, body, started) = (api.service.clone(), call.user.clone(), call.bytes.clone(), api.started);
    let ok = |value: Value| Body::json(StatusCode::OK, &value);
    let room = call.room.clone();
    match &call.route {
        Route::Info => Ok(ok(about::info(&service))),
        Route::Health => Ok(about::health(&service)),
        Route::Metadata => Ok(ok(about::metadata(&service))),
        Route::MetadataId => Ok(ok(about::metadata(&service)["clusterId"].take())),
        Route::Statuses => reply::json(&room, &about::statuses(&service, &user)),
        Route::Status(id) => reply::json(&room, &about::status(&service, &user, id)?),
        Route::Metrics => {
            let page = blocking(&api.handlers, move || room.meter(|| metrics::page(&service, &user, started))).await?;
            reply::text(&call.room, CONTENT_TYPE, page + &api.budget.metrics())
        }
        Route::Ksql => {
            let execute = move |room: &Room| {
                let body = object(&body)?;
                let session = Session::new(service, user, &body)?;
                let script = session.parse(&body)?;
                drop(body);
                statements::execute(session, &script, room)
            };
            let entities = blocking(&api.handlers, move || room.meter(|| execute(&room))).await?;
            Ok(reply::entities(&call.room, entities))
        }
        Route::Query | Route::QueryStream => {
            let query = move |outlet: &mut Outlet| {
                let body = object(&body)?;
                let session = Session::new(service, user, &body)?;
                let statements = session.parse(&body)?;
                drop(body);
                streams::query(&session, &statements, outlet)
            };
            Outlet::stream(framing(call), permit(&api.handlers).await?, room, query).await
        }
        Route::InsertsStream => inserts(api, call).await,
        Route::CloseQuery => {
            let id = query_id(&body)?;
            service
                .transients
                .find(&user, &id)
                .ok_or_else(|| Code::BadRequest.error(format!("No query with id {id}.")))?
                .closed
                .set();
            Ok(Body::text(StatusCode::OK, ""))
        }
        Route::Replay => {
            let id = query_id(&body)?;
            let letters = blocking(&api.handlers, move || room.meter(|| dead_letters::replay(&service, &user, &id))).await?;
            Ok(ok(json!({ "replayed": letters.finished - letters.skipped, "skipped": letters.skipped })))
        }
    }
}

async fn inserts(api: &Api, call: &mut Call) -> Result<Response<Body>, ApiError> {
    let busy = |_| Code::TooManyRequests.error(format!("{SQL_INSERT_STREAMS_MAX} requests insert rows already. Try again."));
    let permit = api.insert_streams.clone().try_acquire_owned().map_err(busy)?;
    let (service, user, mut lines) = (api.service.clone(), call.user.clone(), Lines::new(call.take_body()));
    let insert = move |outlet: &mut Outlet| {
        outlet.is_acknowledging = true;
        let mut first = lines.next().transpose()?.unwrap_or_default().into_iter();
        let arguments = object(&first.next().unwrap_or_default())?;
        let session = Session::new(service, user, &arguments)?;
        streams::insert_rows(&session, &arguments, [Ok(first.collect())].into_iter().chain(lines), outlet)
    };
    Outlet::stream(framing(call), permit, call.room.clone(), insert).await
}

/// The first known media type in `Accept` chooses the form.
fn framing(call: &Call) -> Framing {
    let accepted = call.head.headers.get(ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let chosen = accepted.split([',', ';']).find_map(|media_type| match media_type.trim() {
        "application/vnd.ksqlapi.delimited.v1" => Some(Framing::Lines),
        "application/json" if call.route == Route::Query => Some(Framing::Wrapped),
        "application/json" => Some(Framing::Array),
        "application/vnd.ksql.v1+json" if call.route != Route::InsertsStream => Some(Framing::Wrapped),
        _ => None,
    });
    chosen.unwrap_or(if call.route == Route::Query { Framing::Wrapped } else { Framing::Lines })
}

fn object(body: &[u8]) -> Result<Value, ApiError> {
    let wrong = |why: String| Code::BadRequest.error(format!("The body is not a JSON object: {why}."));
    let text = ottla_system::text_file::decode(body).map_err(wrong)?;
    check_json_size(text.as_bytes())?;
    serde_json::from_str(&text).map(Value::Object).map_err(|error| wrong(error.to_string()))
}

fn query_id(body: &[u8]) -> Result<String, ApiError> {
    object(body)?["queryId"].as_str().map(str::to_owned).ok_or_else(|| Code::BadRequest.error("The body needs a \"queryId\"."))
}
