//! [`Metrics`]: serves metrics and health over HTTP, for Prometheus, container probes and `curl`.
//!
//! The broker's HTTP [`Server`] passes the requests of the metrics listener to this module. For each scrape, the module asks
//! the broker's main loop for all metrics at once, and formats them outside that loop.
//! - The listener has at most [`CONNECTIONS_MAX`] connections, each for at most [`CONNECTION_MAX`]. It reads no request body.
//! - The module sends the main loop one query at a time, and waits at most [`LOOK_MAX`] for the answer.
//!
//! By default, the metrics listener binds to loopback. The operator can turn on TLS and a login for it ([`Guard`]). The health
//! pages never need a login.

pub mod exposition;
mod group_counts;
mod guard;
pub mod health;
mod page;
pub mod process;
mod remote;
mod shards;
mod shares;
mod volumes;

pub use guard::Guard;
pub use volumes::Volumes;

use crate::disk::Flushes;
use crate::http::limits::LOOK_MAX;
use crate::http::{Body, Bounds, Server, Site};
use crate::logs::Dropped;
use exposition::{Exposition, Kind};
use health::Verdict;
use hyper::body::Incoming;
use hyper::header::{ALLOW, AUTHORIZATION, CONTENT_TYPE, HeaderValue, WWW_AUTHENTICATE};
use hyper::{Method, Request, Response, StatusCode};
use ottla_net::{Lookout, NodeMetrics, OpenControllers, ShardTimes};
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, SystemTime};
use tokio::time::{sleep, timeout};

/// Maximum number of open connections.
const CONNECTIONS_MAX: usize = 32;
/// Maximum duration of a connection. A scraper connects again.
const CONNECTION_MAX: Duration = Duration::from_secs(60);
/// Pause before the answer to a wrong login. With [`CONNECTIONS_MAX`], it bounds the guesses per second.
const LOGIN_FAILURE_PAUSE: Duration = Duration::from_millis(250);

/// The site; cheap to clone.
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
    /// The data folders.
    pub volumes: Volumes,
}

struct Shared {
    stage: Mutex<Stage>,
    /// Held while a request asks the broker's loop.
    turn: tokio::sync::Mutex<()>,
    started: SystemTime,
    guard: Guard,
    logins_failed: AtomicU64,
    open_controllers: OnceLock<OpenControllers>,
    shard_times: OnceLock<ShardTimes>,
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
    /// The server does not take the listener.
    pub fn serve(server: &Server, listener: std::net::TcpListener, guard: Guard) -> io::Result<Metrics> {
        let turn = tokio::sync::Mutex::new(());
        let shared = Shared {
            stage: Mutex::new(Stage::Starting),
            turn,
            started: SystemTime::now(),
            guard,
            logins_failed: AtomicU64::new(0),
            open_controllers: OnceLock::new(),
            shard_times: OnceLock::new(),
        };
        let metrics = Metrics(Arc::new(shared));
        server.serve(listener, metrics.0.guard.tls.clone(), metrics.clone())?;
        Ok(metrics)
    }

    /// The broker's loop runs.
    pub fn running(&self, lookout: Lookout, counted: Counted) {
        *self.0.stage.lock().unwrap_or_else(PoisonError::into_inner) = Stage::Running(lookout, counted);
    }

    pub(crate) fn show_open_controllers(&self, controllers: OpenControllers) {
        self.0.open_controllers.get_or_init(|| controllers);
    }

    pub(crate) fn show_shards(&self, times: &ShardTimes) {
        self.0.shard_times.get_or_init(|| times.clone());
    }

    async fn look(&self, ask: impl AsyncFnOnce(&Lookout) -> Option<NodeMetrics>) -> Seen {
        let stage = self.0.stage.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let Stage::Running(lookout, counted) = stage else { return Seen::Starting };
        let look = async {
            let _turn = self.0.turn.lock().await;
            ask(&lookout).await
        };
        match timeout(LOOK_MAX, look).await {
            Ok(Some(node)) => Seen::Node(Box::new(node), counted),
            Ok(None) => Seen::Ended,
            Err(_) => Seen::Silent,
        }
    }

    async fn page(&self, request: &Request<Incoming>) -> Response<Body> {
        if request.method() != Method::GET && request.method() != Method::HEAD {
            let mut refused = Body::text(StatusCode::METHOD_NOT_ALLOWED, "Use GET.\n");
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
                let mut refused = Body::text(StatusCode::UNAUTHORIZED, "Log in with a name and a password.\n");
                refused
                    .headers_mut()
                    .insert(WWW_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"Ottla\", charset=\"UTF-8\""));
                refused
            }
            "/metrics" => self.metrics().await,
            "/" => Body::text(StatusCode::OK, "An Ottla broker: /metrics, /health, /health/live and /health/ready.\n"),
            _ => Body::text(StatusCode::NOT_FOUND, "Not found. Use /metrics, /health, /health/live or /health/ready.\n"),
        }
    }

    async fn metrics(&self) -> Response<Body> {
        let Seen::Node(node, counted) = self.look(Lookout::scrape).await else {
            return tell(self.verdict(health::live).await);
        };
        let flushes = counted.flushes.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let lines_dropped = counted.lines_dropped.load(Ordering::Acquire);
        let page = page::page(&node, &flushes, lines_dropped, &counted.credentials.expiries(), self.0.started);
        let (mut own, failed) = (Exposition::default(), self.0.logins_failed.load(Ordering::Relaxed));
        own.single("ottla_http_logins_failed_total", Kind::Counter, "HTTP requests with a wrong name or password.", failed);
        let help = "Controllers that admit any program as a broker, although this broker checks its clients.";
        own.single("ottla_open_controllers", Kind::Gauge, help, self.0.open_controllers.get().map_or(0, |open| open.ids().len()));
        if let Some(times) = self.0.shard_times.get() {
            shards::write(times, &mut own);
        }
        counted.volumes.write(node.broker.damage.replicas_lost > 0, &mut own);
        let mut response = Body::text(StatusCode::OK, page + &own.into_text());
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(exposition::CONTENT_TYPE));
        response
    }

    async fn verdict(&self, judge: fn(&NodeMetrics) -> Verdict) -> Verdict {
        match self.look(Lookout::look).await {
            Seen::Node(node, _) => judge(&node),
            Seen::Starting => Verdict::ill("The broker is starting: it recovers its logs."),
            Seen::Silent => Verdict::ill(format!("The broker's loop has not answered for {} seconds.", LOOK_MAX.as_secs())),
            Seen::Ended => Verdict::ill("The broker is stopping."),
        }
    }
}

impl Site for Metrics {
    // A guesser that hangs up keeps its place until its pause is over.
    const BOUNDS: Bounds = Bounds { connections_max: CONNECTIONS_MAX, connection_max: CONNECTION_MAX, allows_half_close: true };

    async fn answer(&self, request: Request<Incoming>, _: SocketAddr) -> Response<Body> {
        self.page(&request).await
    }
}

fn tell(verdict: Verdict) -> Response<Body> {
    let status = if verdict.is_well { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    Body::text(status, verdict.sentence + "\n")
}

#[cfg(test)]
mod tests;
