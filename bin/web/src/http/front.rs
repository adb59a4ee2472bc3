//! [`Front`]: receives every HTTP request to the console. It checks the request, and then serves a file or calls a handler.
//!
//! The console checks a request in this order: the header `Host`, the rules against cross-site request forgery (CSRF), the login,
//! the route, the body.

use super::incoming::{read, read_body};
use super::limits::{
    BODIES_BYTES_MAX, BODY_BYTES_MAX, BODY_MAX, CONNECTIONS_MAX, FILES_MAX, HANDLERS_MAX, LOGIN_BYTES_MAX, REUSE_MAX,
    STACK_BYTES, STREAM_MAX, STREAMS_MAX,
};
use super::origin::{Hosts, check_change, check_site};
use super::pool::Pool;
use super::sessions::Login;
use super::{Assets, Body, Bounds, Call, Caller, Gateway, Refusal, Reply, Route, Sessions, Sink, Site};
use crate::configuration::{CONSOLE_ANONYMOUS, NodeConfiguration};
use hyper::body::{Body as _, Incoming};
use hyper::header::{CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_TYPE, HeaderValue, LOCATION, SET_COOKIE};
use hyper::http::request::Parts;
use hyper::{HeaderMap, Method, Request, Response, StatusCode};
use ottla_core::security::Proof;
use serde_json::{Value, json};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use tokio::sync::Semaphore;
use tokio::time::Instant;

/// The headers of every response, but see [`lighten`].
const PROTECTION: [(&str, &str); 5] = [
    (
        "content-security-policy",
        "default-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'; object-src 'none'; worker-src 'none'",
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
    sessions: Arc<Sessions>,
    handlers: Pool,
    files: Pool,
    streams: Arc<Semaphore>,
    body_bytes: Semaphore,
}

impl Front {
    /// The site with these routes below `/api/`, and these files elsewhere.
    pub fn new(
        node: &NodeConfiguration,
        routes: &'static [Route],
        assets: Assets,
        book: Assets,
        gateway: Gateway,
        sessions: Arc<Sessions>,
    ) -> Front {
        Front(Arc::new(Shared {
            routes,
            assets,
            book,
            gateway,
            hosts: Hosts::of(node),
            sessions,
            handlers: Pool::new(HANDLERS_MAX),
            files: Pool::new(FILES_MAX),
            streams: Arc::new(Semaphore::new(STREAMS_MAX)),
            body_bytes: Semaphore::new(BODIES_BYTES_MAX),
        }))
    }

    async fn respond(&self, request: Request<Incoming>, from: SocketAddr) -> Result<Response<Body>, Refusal> {
        self.0.hosts.check(request.headers())?;
        let (head, body) = request.into_parts();
        let method = if head.method == Method::HEAD { Method::GET } else { head.method.clone() };
        let path = head.uri.path();
        if !path.starts_with("/api/") {
            if method != Method::GET {
                return Err(Refusal::new(405, "METHOD_NOT_ALLOWED", "Use GET for this path."));
            }
            let front = self.clone();
            return self.0.files.run(move || front.file(head.uri.path(), &head.headers)).await;
        }
        check_site(&head.headers)?;
        if method != Method::GET {
            check_change(&head.headers, !body.is_end_stream())?;
        }
        let address = from.ip().to_canonical();
        if path == "/api/session" {
            return self.session(&head, body, address).await;
        }
        let login = self.0.sessions.login(&head);
        let caller = self.0.sessions.caller(&head, address).await?;
        if (&method, path) == (&Method::GET, "/api/me") {
            return self.me(caller).await;
        }
        let caller = caller.ok_or_else(|| Refusal::new(401, "LOGIN_REQUIRED", "Log in with a user of this cluster."))?;
        let (handle, parts) = Route::find(self.0.routes, Some(&method), path)?;
        if method != Method::GET && self.0.sessions.is_read_only(&caller) {
            return Err(Refusal::new(403, "READ_ONLY", format!("This console changes nothing: {CONSOLE_ANONYMOUS} is read.")));
        }
        // A visitor who may only read must not take the room of changes.
        let (body, _room) = read_body(body, if method == Method::GET { 0 } else { BODY_BYTES_MAX }, &self.0.body_bytes).await?;
        let mut call = Call::new(self.0.gateway.clone(), caller, parts, head.uri.query().unwrap_or_default());
        call.is_read_only = method == Method::GET;
        call.body = body;
        call.headers = head.headers;
        let front = self.clone();
        let work = move || {
            super::json::check_size(&call.body)?;
            front.deliver(handle(&mut call)?, call, login)
        };
        self.0.handlers.run(work).await?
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

    /// Logs in or out.
    async fn session(&self, head: &Parts, body: Incoming, address: IpAddr) -> Result<Response<Body>, Refusal> {
        let (principal, cookie) = if head.method == Method::DELETE {
            (None, self.0.sessions.log_out())
        } else if head.method == Method::POST {
            let body = read(body, LOGIN_BYTES_MAX, Instant::now() + BODY_MAX).await?;
            let (user, password) = credentials(&body)?;
            let (caller, cookie) = self.0.sessions.log_in(head, &user, &password, address).await?;
            (Some(caller.principal), cookie)
        } else {
            return Err(Refusal::new(405, "METHOD_NOT_ALLOWED", "Use POST or DELETE for this path."));
        };
        let mut response = Body::json(StatusCode::OK, &json!({ "principal": principal }));
        response.headers_mut().insert(SET_COOKIE, cookie);
        Ok(response)
    }

    /// Tells the page who the caller is, and what it may do.
    async fn me(&self, caller: Option<Caller>) -> Result<Response<Body>, Refusal> {
        let mut operations = Vec::new();
        if let Some(caller) = caller.clone() {
            let mut call = Call::new(self.0.gateway.clone(), caller, Vec::new(), "");
            operations = self.0.handlers.run(move || call.cluster_operations()).await??;
        }
        let me = json!({
            "principal": caller.as_ref().map(|caller| &caller.principal),
            "login": self.0.sessions.needs_login(),
            "read_only": caller.as_ref().is_some_and(|caller| self.0.sessions.is_read_only(caller)),
            "broker": self.0.gateway.here().id,
            "cluster_operations": operations.iter().map(|operation| operation.name()).collect::<Vec<_>>(),
        });
        Ok(Body::json(StatusCode::OK, &me))
    }

    /// Turns a reply into a response. A stream gets a thread of its own, so that streams can't starve other requests.
    fn deliver(&self, reply: Reply, mut call: Call, login: Option<Login>) -> Result<Response<Body>, Refusal> {
        let (content_type, file_name, write) = match reply {
            Reply::Json(value) => return Ok(Body::json(StatusCode::OK, &value)),
            Reply::Stream { content_type, file_name, write } => (content_type, file_name, write),
        };
        let busy =
            || Refusal::busy(format!("This broker sends {STREAMS_MAX} streams already. Close one, or use another broker."));
        let place = (!call.has_own_limit).then(|| self.0.streams.clone().try_acquire_owned()).transpose().map_err(|_| busy())?;
        let (mut sink, body) = Sink::new();
        if call.caller().proof == Proof::Sasl {
            let sessions = self.0.sessions.clone();
            tokio::spawn(sink.watch_login(move || login.as_ref().is_some_and(|login| sessions.holds(login))));
        }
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
        lighten(protect(self.respond(request, from).await.unwrap_or_else(|refusal| refusal.response())))
    }
}

/// Takes from a script the headers that only add weight. It runs under the policy of its page, which forbids workers.
fn lighten(mut response: Response<Body>) -> Response<Body> {
    let headers = response.headers_mut();
    if headers.get(CONTENT_TYPE).is_some_and(|kind| kind.as_bytes().starts_with(b"text/javascript")) {
        headers.remove("content-security-policy");
        headers.remove("x-accel-buffering");
    }
    response
}

/// Adds the headers that restrict what a browser does with a response.
pub fn protect(mut response: Response<Body>) -> Response<Body> {
    for (name, value) in PROTECTION {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response.headers_mut().entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}

/// The name and the password of a login. The parsed JSON can be large, so it must not wait with the login.
fn credentials(body: &[u8]) -> Result<(String, String), Refusal> {
    let login: Value = serde_json::from_slice(body).unwrap_or_default();
    let text = |name: &str| login[name].as_str().map(str::to_owned);
    text("user").zip(text("password")).ok_or_else(|| Refusal::invalid("A login is JSON with the texts user and password."))
}
