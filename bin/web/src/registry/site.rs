//! [`RegistrySite`]: receives the HTTP requests to the schema registry, checks their headers and login, and writes the answers.
//!
//! Users log in as at the console, with HTTP Basic or a client certificate. The registry has no page of its own, so it refuses
//! requests of web pages. Otherwise any site could register schemas through the browser of a developer.

use super::Service;
use super::limits::{ANSWERS_BYTES_MAX, BODY_BYTES_MAX, CONNECTIONS_MAX, READERS_MAX, SMALL_ANSWER_BYTES_MAX, WRITERS_MAX};
use crate::configuration::NodeConfiguration;
use crate::http::limits::{BODIES_BYTES_MAX, REUSE_MAX};
use crate::http::{Body, Bounds, Hosts, Pool, Refusal, Sessions, Site, check_json_size, check_site, protect, read_body};
use crate::url;
use hyper::body::{Bytes, Incoming};
use hyper::header::{ACCEPT, CONTENT_TYPE, HeaderValue, ORIGIN, USER_AGENT, WWW_AUTHENTICATE};
use hyper::{HeaderMap, Method, Response, StatusCode};
use ottla_registry::{Answer, Code, Error, Request};
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The media types of requests and answers. The first one is the default.
const MEDIA_TYPES: [&str; 4] = [
    "application/vnd.schemaregistry.v1+json",
    "application/vnd.schemaregistry+json",
    "application/json",
    "application/octet-stream",
];

/// The site; cheap to clone.
#[derive(Clone)]
pub struct RegistrySite(Arc<Shared>);

struct Shared {
    service: Arc<Service>,
    sessions: Arc<Sessions>,
    hosts: Hosts,
    readers: Pool,
    writers: Pool,
    body_bytes: Semaphore,
    /// For answers up to the size of one schema, and for larger ones. So unread listings keep no serializer from its schema.
    answer_bytes: [Arc<Semaphore>; 2],
}

/// A large answer, which keeps its room until the connection has sent it.
struct Large {
    text: String,
    _room: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Large {
    fn as_ref(&self) -> &[u8] {
        self.text.as_bytes()
    }
}

impl RegistrySite {
    /// The site of this service.
    pub fn new(node: &NodeConfiguration, service: Arc<Service>, sessions: Arc<Sessions>) -> RegistrySite {
        let (readers, writers, body_bytes) = (Pool::new(READERS_MAX), Pool::new(WRITERS_MAX), Semaphore::new(BODIES_BYTES_MAX));
        let answer_bytes = [(); 2].map(|()| Arc::new(Semaphore::new(ANSWERS_BYTES_MAX)));
        RegistrySite(Arc::new(Shared { service, sessions, hosts: Hosts::of(node), readers, writers, body_bytes, answer_bytes }))
    }

    async fn respond(&self, request: hyper::Request<Incoming>, from: SocketAddr) -> Result<String, Error> {
        let (head, body) = request.into_parts();
        self.check_browser(&head.headers).map_err(refused)?;
        // A tool checks that it has reached the right cluster before it sends a password.
        if head.method == Method::GET && head.uri.path() == "/v1/metadata/id" {
            return Ok(self.0.service.cluster().to_string());
        }
        let caller = self.0.sessions.caller(&head, from.ip().to_canonical()).await.map_err(refused)?;
        let login = || plain(401, "Log in with a user of this cluster. Clients take it in basic.auth.user.info=NAME:PASSWORD.");
        let caller = caller.ok_or_else(login)?;
        let is_get = head.method == Method::GET || head.method == Method::HEAD;
        let (body, _room) = read_body(body, BODY_BYTES_MAX, &self.0.body_bytes).await.map_err(refused)?;
        if !body.is_empty() && head.headers.get(CONTENT_TYPE).is_some_and(|given| media_type(given).is_none()) {
            return Err(plain(415, &format!("Send the body with Content-Type: {}.", MEDIA_TYPES[0])));
        }
        let (service, is_read_only) = (self.0.service.clone(), self.0.sessions.is_read_only(&caller));
        let work = move || {
            check_json_size(&body).map_err(|refusal| Error::new(Code::Malformed, refusal.message))?;
            let malformed = |error| Error::new(Code::Malformed, format!("The body is not JSON: {error}."));
            let request = Request {
                method: if is_get { "GET" } else { head.method.as_str() }.to_owned(),
                path: head.uri.path().split('/').skip(1).map(url::decode).collect(),
                query: url::pairs(head.uri.query().unwrap_or_default()),
                body: if body.is_empty() || is_get {
                    Default::default()
                } else {
                    serde_json::from_slice(&body).map_err(malformed)?
                },
            };
            Ok(match service.answer(&caller, is_read_only, &request)? {
                Answer::Json(value) => value.to_string(),
                Answer::Text(text) => text,
            })
        };
        let pool = if is_get { &self.0.readers } else { &self.0.writers };
        pool.run(work).await.map_err(|_| plain(503, "The schema registry has too many requests. Try again."))?
    }

    fn with_room(&self, text: String) -> Result<Bytes, Error> {
        if text.len() <= SMALL_ANSWER_BYTES_MAX {
            return Ok(text.into());
        }
        let bytes = u32::try_from(text.len().min(ANSWERS_BYTES_MAX)).expect("the limit is small");
        let room = self.0.answer_bytes[usize::from(text.len() > BODY_BYTES_MAX)].clone().try_acquire_many_owned(bytes);
        let room = room.map_err(|_| plain(503, "Other clients have not read their large answers yet. Try again."))?;
        Ok(Bytes::from_owner(Large { text, _room: room }))
    }

    /// Other programs reach the registry under any name, such as that of a load balancer.
    fn check_browser(&self, headers: &HeaderMap) -> Result<(), Refusal> {
        if headers.contains_key(ORIGIN) || check_site(headers).is_err() {
            return Err(Refusal::new(403, "CROSS_SITE_REQUEST", "Web pages may not use the schema registry. Use the console."));
        }
        let is_browser = headers.get(USER_AGENT).is_some_and(|agent| agent.as_bytes().starts_with(b"Mozilla/"));
        if is_browser { self.0.hosts.check(headers) } else { Ok(()) }
    }
}

impl Site for RegistrySite {
    const BOUNDS: Bounds =
        Bounds { connections_max: CONNECTIONS_MAX, connection_max: REUSE_MAX.saturating_mul(3), allows_half_close: false };

    async fn answer(&self, request: hyper::Request<Incoming>, from: SocketAddr) -> Response<Body> {
        let accepted = request.headers().get(ACCEPT).map_or(Some(MEDIA_TYPES[0]), media_type);
        let outcome = match accepted {
            Some(_) => self.respond(request, from).await.and_then(|text| self.with_room(text)),
            None => Err(plain(406, &format!("The registry answers with {}.", MEDIA_TYPES[0]))),
        };
        let (status, text) = outcome.map_or_else(|error| (error.status(), error.json().to_string().into()), |text| (200, text));
        let status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let mut response = protect(Body::whole(status, accepted.unwrap_or(MEDIA_TYPES[0]), text));
        if status == StatusCode::UNAUTHORIZED {
            response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"Ottla\""));
        }
        response
    }
}

/// The first of the registry's media types that a header lists or covers with a star.
fn media_type(header: &HeaderValue) -> Option<&'static str> {
    let listed: Vec<&str> = header.to_str().ok()?.split(',').filter_map(|item| item.split(';').next()).map(str::trim).collect();
    let covers =
        |known: &str| listed.iter().any(|item| item.eq_ignore_ascii_case(known) || matches!(*item, "*/*" | "application/*" | ""));
    MEDIA_TYPES.into_iter().find(|known| covers(known))
}

/// An error of HTTP, for which Confluent has no code of its own.
fn plain(status: u16, message: &str) -> Error {
    Error { code: status.into(), message: message.to_owned() }
}

fn refused(refusal: Refusal) -> Error {
    plain(refusal.status, &refusal.message)
}
