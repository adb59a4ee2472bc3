//! [`Metrics`]: serves metrics and health over HTTP, for Prometheus, container probes and `curl`.
//!
//! The server has its own thread and runtime, so that it can report a hanging broker. For each scrape it asks the broker's loop for one value
//! and formats that here. The broker never waits for a reader.
//! - Connections ≤ [`CONNECTIONS_MAX`]; the server closes further ones. A connection lasts at most [`CONNECTION_MAX`].
//! - The head of a request ≤ [`HEAD_BYTES_MAX`] and arrives within [`HEAD_MAX`]. The server reads no body.
//! - The server asks the loop one question at a time, and waits at most [`LOOK_MAX`].
//!
//! The default address is on loopback. A [`Guard`] may add TLS, and a login for all pages but those of health.

mod exposition;
mod guard;
mod health;
mod page;
mod process;
mod users;

pub use guard::Guard;

use crate::disk::Flushes;
use crate::logs::Dropped;
use exposition::{Exposition, Kind};
use health::Verdict;
use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::header::{ALLOW, AUTHORIZATION, CONTENT_TYPE, HeaderValue, WWW_AUTHENTICATE};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use ottla_net::{Lookout, NodeMetrics};
use std::convert::Infallible;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, SystemTime};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

/// Maximum number of open connections.
const CONNECTIONS_MAX: usize = 32;
/// Maximum duration of a connection. A scraper connects again.
const CONNECTION_MAX: Duration = Duration::from_secs(60);
/// Maximum time until the head of a request has arrived.
const HEAD_MAX: Duration = Duration::from_secs(5);
/// Maximum bytes of a request's head.
const HEAD_BYTES_MAX: usize = 16 * 1024;
/// How long the server waits for the broker's loop.
const LOOK_MAX: Duration = Duration::from_secs(2);
/// Pause before the answer to a wrong login. With [`CONNECTIONS_MAX`], it bounds the guesses per second.
const LOGIN_FAILURE_PAUSE: Duration = Duration::from_millis(250);
/// Pause after a failed accept.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// The server; cheap to clone.
#[derive(Clone)]
pub struct Metrics(Arc<Shared>);

/// Counters outside of the broker's loop.
#[derive(Clone, Debug, Default)]
pub struct Counted {
    /// Durations of fsyncs.
    pub flushes: Flushes,
    /// Dropped lines of the log.
    pub lines_dropped: Dropped,
    /// The certificates of the listeners.
    pub credentials: crate::tls::ListenerCredentials,
}

struct Shared {
    stage: Mutex<Stage>,
    /// Held while a request asks the broker's loop.
    turn: tokio::sync::Mutex<()>,
    started: SystemTime,
    guard: Guard,
    logins_failed: AtomicU64,
}

#[derive(Clone)]
enum Stage {
    /// The broker recovers its logs.
    Starting,
    /// Its loop runs.
    Running(Lookout, Counted),
}

/// The state of the broker's loop.
enum Seen {
    Starting,
    Node(Box<NodeMetrics>, Counted),
    Silent,
    Ended,
}

impl Metrics {
    /// Starts to serve on `listener`, while the broker is starting.
    ///
    /// # Errors
    /// No thread or no runtime.
    pub fn serve(listener: std::net::TcpListener, guard: Guard) -> io::Result<Metrics> {
        listener.set_nonblocking(true)?;
        let turn = tokio::sync::Mutex::new(());
        let shared = Shared {
            stage: Mutex::new(Stage::Starting),
            turn,
            started: SystemTime::now(),
            guard,
            logins_failed: AtomicU64::new(0),
        };
        let metrics = Metrics(Arc::new(shared));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let served = metrics.clone();
        thread::Builder::new().name("metrics".to_string()).spawn(move || {
            tokio::task::LocalSet::new().block_on(&runtime, async move {
                match TcpListener::from_std(listener) {
                    Ok(listener) => accept(listener, served).await,
                    Err(error) => panic!("a bound listener can be registered with a runtime: {error}"),
                }
            });
        })?;
        Ok(metrics)
    }

    /// The broker's loop runs.
    pub fn running(&self, lookout: Lookout, counted: Counted) {
        *self.0.stage.lock().unwrap_or_else(PoisonError::into_inner) = Stage::Running(lookout, counted);
    }

    async fn look(&self) -> Seen {
        let stage = self.0.stage.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let Stage::Running(lookout, counted) = stage else { return Seen::Starting };
        let look = async {
            let _turn = self.0.turn.lock().await;
            lookout.look().await
        };
        match timeout(LOOK_MAX, look).await {
            Ok(Some(node)) => Seen::Node(Box::new(node), counted),
            Ok(None) => Seen::Ended,
            Err(_) => Seen::Silent,
        }
    }

    async fn answer(&self, request: &Request<Incoming>) -> Response<Full<Bytes>> {
        if request.method() != Method::GET && request.method() != Method::HEAD {
            let mut refused = text(StatusCode::METHOD_NOT_ALLOWED, "Use GET.\n");
            refused.headers_mut().insert(ALLOW, HeaderValue::from_static("GET, HEAD"));
            return refused;
        }
        match request.uri().path() {
            "/health" | "/health/ready" => tell(self.verdict(health::ready).await),
            "/health/live" => tell(self.verdict(health::live).await),
            _ if !self.0.guard.admits(request.headers()) => {
                // A browser asks without a login first.
                if request.headers().contains_key(AUTHORIZATION) {
                    self.0.logins_failed.fetch_add(1, Ordering::Relaxed);
                    sleep(LOGIN_FAILURE_PAUSE).await;
                }
                let mut refused = text(StatusCode::UNAUTHORIZED, "Log in with a name and a password.\n");
                refused
                    .headers_mut()
                    .insert(WWW_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"Ottla\", charset=\"UTF-8\""));
                refused
            }
            "/metrics" => self.metrics().await,
            "/" => text(StatusCode::OK, "An Ottla broker: /metrics, /health, /health/live and /health/ready.\n"),
            _ => text(StatusCode::NOT_FOUND, "Not found. Use /metrics, /health, /health/live or /health/ready.\n"),
        }
    }

    async fn metrics(&self) -> Response<Full<Bytes>> {
        let Seen::Node(node, counted) = self.look().await else {
            return tell(self.verdict(health::live).await);
        };
        let flushes = counted.flushes.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let lines_dropped = counted.lines_dropped.load(Ordering::Acquire);
        let page = page::page(&node, &flushes, lines_dropped, &counted.credentials.expiries(), self.0.started);
        let (mut own, failed) = (Exposition::default(), self.0.logins_failed.load(Ordering::Relaxed));
        own.single("ottla_http_logins_failed_total", Kind::Counter, "HTTP requests with a wrong name or password.", failed);
        let mut response = text(StatusCode::OK, page + &own.into_text());
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(exposition::CONTENT_TYPE));
        response
    }

    async fn verdict(&self, judge: fn(&NodeMetrics) -> Verdict) -> Verdict {
        match self.look().await {
            Seen::Node(node, _) => judge(&node),
            Seen::Starting => Verdict::ill("The broker is starting: it recovers its logs."),
            Seen::Silent => Verdict::ill(format!("The broker's loop has not answered for {} seconds.", LOOK_MAX.as_secs())),
            Seen::Ended => Verdict::ill("The broker is stopping."),
        }
    }
}

fn tell(verdict: Verdict) -> Response<Full<Bytes>> {
    let status = if verdict.is_well { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    text(status, verdict.sentence + "\n")
}

fn text(status: StatusCode, body: impl Into<Bytes>) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(body.into()));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    response
}

async fn accept(listener: TcpListener, metrics: Metrics) {
    let places = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let Ok(place) = places.clone().try_acquire_owned() else { continue };
        let metrics = metrics.clone();
        tokio::task::spawn_local(async move {
            // A reader that breaks its connection, or takes too long, has itself to blame.
            let _ = timeout(CONNECTION_MAX, attend(stream, metrics)).await;
            drop(place);
        });
    }
}

async fn attend(stream: TcpStream, metrics: Metrics) {
    let Some(credentials) = metrics.0.guard.tls.clone() else { return drop(converse(stream, metrics).await) };
    let (near, far) = tokio::io::duplex(guard::BUFFER_BYTES);
    drop(tokio::join!(guard::decrypt(stream, &credentials, near, HEAD_MAX), converse(far, metrics)));
}

async fn converse(stream: impl AsyncRead + AsyncWrite + Unpin, metrics: Metrics) -> Result<(), hyper::Error> {
    let answer = service_fn(move |request| {
        let metrics = metrics.clone();
        async move { Ok::<_, Infallible>(metrics.answer(&request).await) }
    });
    http1::Builder::new()
        .timer(TokioTimer::new())
        // A guesser that hangs up keeps its place until its pause is over.
        .half_close(true)
        .header_read_timeout(HEAD_MAX)
        .max_buf_size(HEAD_BYTES_MAX)
        .serve_connection(TokioIo::new(stream), answer)
        .await
}

#[cfg(test)]
mod tests;
