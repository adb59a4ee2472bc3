//! [`Front`]: the site of the console's listener. It checks a request, and passes it to a file or to a handler.
//!
//! The checks run in this order: `Host`, the rules against CSRF, the login, the route, the body.

use super::limits::{
    BODIES_BYTES_MAX, BODY_BYTES_MAX, BODY_MAX, CONNECTIONS_MAX, HANDLERS_MAX, REUSE_MAX, STACK_BYTES, STREAM_MAX, STREAMS_MAX,
};
use super::origin::{Hosts, check_change};
use super::pool::Pool;
use super::{Assets, Body, Bounds, Call, Caller, Gateway, Refusal, Reply, Route, Sink, Site};
use crate::configuration::{Anonymous, CONSOLE_ANONYMOUS, NodeConfiguration};
use bytes::Bytes;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use hyper::body::{Body as _, Incoming};
use hyper::header::{CACHE_CONTROL, CONTENT_DISPOSITION, HeaderValue, LOCATION};
use hyper::{HeaderMap, Method, Request, Response, StatusCode};
use ottla_core::security::Identity;
use serde_json::json;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::timeout;

/// The headers of every response.
const PROTECTION: [(&str, &str); 5] = [
    (
        "content-security-policy",
        "default-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'; object-src 'none'",
    ),
    ("x-content-type-options", "nosniff"),
    ("referrer-policy", "no-referrer"),
    ("cross-origin-resource-policy", "same-origin"),
    // Otherwise nginx holds the events of a stream back.
    ("x-accel-buffering", "no"),
];

/// The site; cheap to clone.
#[derive(Clone)]
pub struct Front(Arc<Shared>);

struct Shared {
    routes: &'static [Route],
    assets: Assets,
    book: Assets,
    gateway: Gateway,
    hosts: Hosts,
    is_read_only: bool,
    handlers: Pool,
    files: Pool,
    streams: Arc<Semaphore>,
    body_bytes: Semaphore,
}

impl Front {
    /// The site with these routes below `/api/`, and these files elsewhere.
    pub fn new(node: &NodeConfiguration, routes: &'static [Route], assets: Assets, gateway: Gateway) -> Front {
        Front(Arc::new(Shared {
            routes,
            assets,
            book: Assets::embedded(super::embedded::BOOK),
            gateway,
            hosts: Hosts::of(node),
            is_read_only: node.console.anonymous == Some(Anonymous::Read),
            handlers: Pool::new(HANDLERS_MAX),
            files: Pool::new(2),
            streams: Arc::new(Semaphore::new(STREAMS_MAX)),
            body_bytes: Semaphore::new(BODIES_BYTES_MAX),
        }))
    }

    async fn respond(&self, request: Request<Incoming>, from: SocketAddr) -> Result<Response<Body>, Refusal> {
        self.0.hosts.check(request.headers())?;
        let (head, body) = request.into_parts();
        let method = if head.method == Method::HEAD { Method::GET } else { head.method };
        let path = head.uri.path();
        if !path.starts_with("/api/") {
            if method != Method::GET {
                return Err(Refusal::new(405, "METHOD_NOT_ALLOWED", "Use GET for this path."));
            }
            let front = self.clone();
            return self.0.files.run(move || front.file(head.uri.path(), &head.headers)).await;
        }
        if method != Method::GET {
            check_change(&head.headers, !body.is_end_stream())?;
        }
        let address = from.ip().to_canonical();
        let caller = Caller { principal: Identity::principal_of(None).to_owned(), groups: Vec::new(), address };
        if (&method, path) == (&Method::GET, "/api/me") {
            return self.me(caller).await;
        }
        let (handle, parts) = Route::find(self.0.routes, Some(&method), path)?;
        if method != Method::GET && self.0.is_read_only {
            return Err(Refusal::new(403, "READ_ONLY", format!("This console changes nothing: {CONSOLE_ANONYMOUS} is read.")));
        }
        let (body, _room) = self.read(body).await?;
        let mut call = Call::new(self.0.gateway.clone(), caller, parts, head.uri.query().unwrap_or_default());
        (call.headers, call.body) = (head.headers, body);
        let front = self.clone();
        self.0.handlers.run(move || front.deliver(handle(&mut call)?, call)).await?
    }

    /// A file of the page or of the book. May block.
    fn file(&self, path: &str, headers: &HeaderMap) -> Response<Body> {
        if path == "/docs" {
            // The links of the book are relative, and need the slash.
            let mut response = Body::text(StatusCode::PERMANENT_REDIRECT, "The book is at docs/.\n");
            response.headers_mut().insert(LOCATION, HeaderValue::from_static("docs/"));
            return response;
        }
        path.strip_prefix("/docs/").map_or_else(|| self.0.assets.answer(path, headers), |path| self.0.book.answer(path, headers))
    }

    /// Tells the page who the caller is, and what it may do.
    async fn me(&self, caller: Caller) -> Result<Response<Body>, Refusal> {
        let mut call = Call::new(self.0.gateway.clone(), caller.clone(), Vec::new(), "");
        let operations = self.0.handlers.run(move || call.cluster_operations()).await??;
        let me = json!({
            "principal": caller.principal,
            "login": false,
            "read_only": self.0.is_read_only,
            "broker": self.0.gateway.here().id,
            "cluster_operations": operations.iter().map(|operation| operation.name()).collect::<Vec<_>>(),
        });
        Ok(Body::json(StatusCode::OK, &me))
    }

    /// Reads a body, and holds its share of [`BODIES_BYTES_MAX`].
    async fn read(&self, body: Incoming) -> Result<(Bytes, Option<SemaphorePermit<'_>>), Refusal> {
        let too_large = || Refusal::new(413, "MESSAGE_TOO_LARGE", format!("A body may have at most {BODY_BYTES_MAX} bytes."));
        let bytes = body.size_hint().exact().unwrap_or(BODY_BYTES_MAX as u64);
        let bytes = u32::try_from(bytes).ok().filter(|bytes| *bytes as usize <= BODY_BYTES_MAX).ok_or_else(too_large)?;
        let reading = async {
            let room = self.0.body_bytes.acquire_many(bytes).await.ok();
            Limited::new(body, BODY_BYTES_MAX).collect().await.map(|body| (body.to_bytes(), room))
        };
        match timeout(BODY_MAX, reading).await {
            Ok(Ok(read)) => Ok(read),
            Ok(Err(error)) if error.is::<LengthLimitError>() => Err(too_large()),
            Ok(Err(error)) => Err(Refusal::invalid(format!("The body can't be read: {error}."))),
            Err(_) => Err(Refusal::new(408, "REQUEST_TIMED_OUT", format!("The body took over {} seconds.", BODY_MAX.as_secs()))),
        }
    }

    /// Turns a reply into a response. A stream gets a thread of its own, so that streams can't starve other requests.
    fn deliver(&self, reply: Reply, mut call: Call) -> Result<Response<Body>, Refusal> {
        let (content_type, file_name, write) = match reply {
            Reply::Json(value) => return Ok(Body::json(StatusCode::OK, &value)),
            Reply::Stream { content_type, file_name, write } => (content_type, file_name, write),
        };
        let busy =
            || Refusal::busy(format!("This broker sends {STREAMS_MAX} streams already. Close one, or use another broker."));
        let place = self.0.streams.clone().try_acquire_owned().map_err(|_| busy())?;
        let (mut sink, body) = Sink::new();
        let stream = move || {
            write(&mut call, &mut sink);
            drop(place);
        };
        std::thread::Builder::new().name("http-stream".to_owned()).stack_size(STACK_BYTES).spawn(stream).map_err(|_| busy())?;
        let mut response = body.into_response(StatusCode::OK, content_type);
        if let Some(name) = file_name {
            let name = name.replace(|letter: char| !letter.is_ascii_alphanumeric() && !".-".contains(letter), "_");
            let value = HeaderValue::from_str(&format!("attachment; filename=\"{name}\"")).expect("the name is plain ASCII");
            response.headers_mut().insert(CONTENT_DISPOSITION, value);
        }
        Ok(response)
    }
}

impl Site for Front {
    const BOUNDS: Bounds = Bounds {
        connections_max: CONNECTIONS_MAX,
        connection_max: STREAM_MAX.saturating_add(REUSE_MAX).saturating_add(REUSE_MAX),
        allows_half_close: false,
    };

    async fn answer(&self, request: Request<Incoming>, from: SocketAddr) -> Response<Body> {
        protect(self.respond(request, from).await.unwrap_or_else(|refusal| refusal.response()))
    }
}

/// Adds the headers that restrict what a browser does with a response.
pub fn protect(mut response: Response<Body>) -> Response<Body> {
    for (name, value) in PROTECTION {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response.headers_mut().entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}
