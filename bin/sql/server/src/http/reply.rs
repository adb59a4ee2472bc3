//! Answers that are complete before they begin. They count in the budget of memory until the client has read them.

use crate::error::ApiError;
use crate::limits::{SQL_PIECE_BYTES_MAX, SQL_STALL_MAX};
use crate::memory::{self, Room};
use bytes::Bytes;
use hyper::header::CONTENT_LENGTH;
use hyper::{Response, StatusCode};
use ottla_web::http::Body;
use serde_json::Value;
use tokio::sync::mpsc;

const JSON: &str = "application/json";

/// Fails if the text does not fit.
pub fn text(room: &Room, media_type: &'static str, text: String) -> Result<Response<Body>, ApiError> {
    Ok(of_parts(room, StatusCode::OK, media_type, vec![memory::keep(room, text.into_bytes())?]))
}

pub fn json(room: &Room, value: &Value) -> Result<Response<Body>, ApiError> {
    text(room, JSON, value.to_string() + "\n")
}

/// The answers to statements that have run. Each is the text of an object.
pub fn entities(room: &Room, entities: Vec<Bytes>) -> Response<Body> {
    of_parts(room, StatusCode::OK, JSON, list(Bytes::from_static(b"["), entities, "]\n"))
}

/// An error always reaches the client, with all answers before it. In a full server, its long texts lose their middle.
pub fn error(room: &Room, mut error: ApiError) -> Response<Body> {
    let status = StatusCode::from_u16(error.code.status()).expect("each code begins with a status");
    let (entities, mut text) = (std::mem::take(&mut error.entities), error.to_json().to_string());
    if !room.has(text.len()) {
        text = error.shortened().to_json().to_string();
    }
    // A quote in a string has a backslash, so this finds the member.
    let parts = match text.split_once(r#""entities":["#) {
        Some((before, after)) => {
            let mut parts = list(room.copy(format!(r#"{before}"entities":["#).as_bytes()), entities, "");
            parts.extend([room.copy(after.as_bytes()), Bytes::from_static(b"\n")]);
            parts
        }
        None => vec![room.copy((text + "\n").as_bytes())],
    };
    of_parts(room, status, JSON, parts)
}

fn list(start: Bytes, items: Vec<Bytes>, end: &'static str) -> Vec<Bytes> {
    let items = items.into_iter().flat_map(|item| [Bytes::from_static(b","), item]).skip(1);
    [start].into_iter().chain(items).chain([Bytes::from_static(end.as_bytes())]).collect()
}

fn of_parts(room: &Room, status: StatusCode, media_type: &'static str, parts: Vec<Bytes>) -> Response<Body> {
    let bytes: usize = parts.iter().map(Bytes::len).sum();
    if bytes <= SQL_PIECE_BYTES_MAX {
        return Body::whole(status, media_type, room.copy(&parts.concat()));
    }
    let (pieces, body) = mpsc::channel(4);
    tokio::spawn(memory::feed(pieces, parts, SQL_STALL_MAX));
    let mut response = Body::Pieces(body).into_response(status, media_type);
    // So the client can tell if the server has given up.
    response.headers_mut().insert(CONTENT_LENGTH, bytes.into());
    response
}
