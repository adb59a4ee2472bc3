//! ksqlDB's REST API. A request passes the guard against web pages, then the login. The active server handles it, and a
//! standby forwards it. While no server is active, the request waits.

mod about;
mod forward;
mod guard;
mod handlers;
mod lines;
mod listener;
mod route;
mod tls;

use crate::error::{ApiError, Code};
use crate::limits::{
    SQL_BODIES_BYTES_MAX, SQL_BODY_BYTES_MAX, SQL_HANDLERS_MAX, SQL_INSERT_STREAMS_MAX, SQL_LOGINS_MAX, SQL_STACK_BYTES,
    SQL_WAIT_MAX,
};
use crate::logins::Logins;
use crate::service::{Role, Service};
use crate::settings::Endpoint;
use crate::threads;
use crate::user::User;
use bytes::Bytes;
use forward::{FORWARDED, Upstream};
use guard::Guard;
use http_body_util::BodyExt;
use http_body_util::combinators::BoxBody;
use hyper::body::Incoming;
use hyper::header::{AUTHORIZATION, CACHE_CONTROL, HeaderValue, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS};
use hyper::http::request::Parts;
use hyper::{Request, Response, StatusCode};
use ottla_web::http::{Body, read_body};
use route::Route;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};
use tls::Tls;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{sleep, timeout};

/// Pause before a request looks at the server's role again.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// A request waits only so long if the server knows why it is not ready.
const PROBLEM_WAIT: Duration = Duration::from_secs(5);

type AnyBody = BoxBody<Bytes, hyper::Error>;
type Answer = Response<AnyBody>;

struct Api {
    service: Arc<Service>,
    guard: Guard,
    tls: Option<Tls>,
    logins: Arc<Logins>,
    /// Logins have their own limit, so that wrong passwords don't delay statements.
    login_checks: Arc<Semaphore>,
    handlers: Arc<Semaphore>,
    insert_streams: Arc<Semaphore>,
    body_bytes: Semaphore,
    started: SystemTime,
}

/// A request that may run.
struct Call {
    head: Parts,
    route: Route,
    user: Arc<User>,
    bytes: Bytes,
    /// The body of `/inserts-stream`, which need not end.
    stream: Option<AnyBody>,
}

impl Call {
    fn take_body(&mut self) -> AnyBody {
        self.stream.take().unwrap_or_else(|| boxed(Body::Whole(self.bytes.clone())))
    }
}

/// Serves the listener on a new thread.
pub fn serve(listener: std::net::TcpListener, service: &Arc<Service>) -> Result<(), String> {
    let failed = |error: std::io::Error| format!("the HTTP server can't start: {error}");
    let settings = &service.settings;
    let own_hosts = [&service.advertised, &settings.listener].map(|endpoint| endpoint.address.host.clone());
    let api = Arc::new(Api {
        service: service.clone(),
        guard: Guard {
            hosts: [&own_hosts[..], &settings.allowed_hosts].concat(),
            is_on_loopback: listener.local_addr().map_err(failed)?.ip().to_canonical().is_loopback(),
        },
        tls: settings.listener.has_tls.then(|| Tls::load(settings)).transpose()?,
        logins: Arc::new(Logins::new()?),
        login_checks: Arc::new(Semaphore::new(SQL_LOGINS_MAX)),
        handlers: Arc::new(Semaphore::new(SQL_HANDLERS_MAX)),
        insert_streams: Arc::new(Semaphore::new(SQL_INSERT_STREAMS_MAX)),
        body_bytes: Semaphore::new(SQL_BODIES_BYTES_MAX),
        started: SystemTime::now(),
    });
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_all().thread_name("sql-handler").thread_stack_size(SQL_STACK_BYTES).build().map_err(failed)?;
    listener.set_nonblocking(true).map_err(failed)?;
    let listener = runtime.block_on(async { tokio::net::TcpListener::from_std(listener) }).map_err(failed)?;
    threads::spawn("sql-http", move || runtime.block_on(listener::accept(listener, api))).map(drop).map_err(failed)
}

impl Api {
    async fn answer(&self, request: Request<Incoming>) -> Answer {
        let mut answer = self.try_answer(request).await.unwrap_or_else(|error| {
            let status = StatusCode::from_u16(error.code.status()).expect("each code begins with a status");
            Body::json(status, &error.to_json()).map(boxed)
        });
        if answer.status() == StatusCode::UNAUTHORIZED {
            answer
                .headers_mut()
                .insert(WWW_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"ottla-sql\", charset=\"UTF-8\""));
        }
        answer.headers_mut().insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
        answer.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        answer
    }

    async fn try_answer(&self, request: Request<Incoming>) -> Result<Answer, ApiError> {
        let (head, body) = request.into_parts();
        self.guard.check(&head)?;
        let route = Route::of(&head)?;
        let is_open = route.is_public() || !self.service.settings.needs_login();
        let user = if is_open { self.service.own.clone() } else { self.log_in(&head).await? };
        let ((bytes, _room), stream) = if route == Route::InsertsStream {
            ((Bytes::new(), None), Some(body.boxed()))
        } else {
            (read_body(body, SQL_BODY_BYTES_MAX, &self.body_bytes).await?, None)
        };
        let (mut call, start) = (Call { head, route, user, bytes, stream }, Instant::now());
        loop {
            let patience = if self.service.view().problem().is_some() { PROBLEM_WAIT } else { SQL_WAIT_MAX };
            match self.dispatch(&mut call).await {
                Err(error) if error.code == Code::NotReady && start.elapsed() < patience => sleep(LOOK_EVERY).await,
                outcome => return outcome,
            }
        }
    }

    async fn log_in(&self, head: &Parts) -> Result<Arc<User>, ApiError> {
        let header = head.headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok()).unwrap_or_default().to_owned();
        if let Some(user) = self.logins.find(&header) {
            return Ok(user);
        }
        let (logins, settings) = (self.logins.clone(), self.service.settings.clone());
        blocking(&self.login_checks, move || logins.find(&header).map_or_else(|| logins.check(&settings, &header), Ok)).await
    }

    async fn dispatch(&self, call: &mut Call) -> Result<Answer, ApiError> {
        let service = self.service.clone();
        match Some(service.role()).filter(|_| !call.route.is_local()) {
            None | Some(Role::Active) => {}
            Some(Role::Unused) => blocking(&self.handlers, move || service.check_unused()).await?,
            Some(Role::Standby(active)) if !call.head.headers.contains_key(FORWARDED) => return self.forward(call, active).await,
            Some(Role::Starting | Role::Standby(_)) => {
                const UNKNOWN: &str = "no server has taken over, or two servers have the same ksql.advertised.listener.";
                let view = service.view();
                return Err(
                    Code::NotReady.error(format!("The SQL server is not ready: {}", view.problem().map_or(UNKNOWN, |why| why)))
                );
            }
        }
        Ok(handlers::handle(self, call).await?.map(boxed))
    }

    async fn forward(&self, call: &mut Call, active: Endpoint) -> Result<Answer, ApiError> {
        let (service, role) = (self.service.clone(), Role::Standby(active.clone()));
        let replaced = async move {
            while service.role() == role {
                sleep(LOOK_EVERY).await;
            }
        };
        let unreachable =
            |error| Code::NotReady.error(format!("This server stands by, and can't reach the active server {active}: {error}."));
        let upstream = Upstream::connect(&active, self.tls.as_ref(), replaced).await.map_err(unreachable)?;
        let body = call.take_body();
        upstream.forward(&call.head, body).await
    }
}

fn boxed(body: Body) -> AnyBody {
    body.map_err(|never| match never {}).boxed()
}

async fn permit(limit: &Arc<Semaphore>) -> Result<OwnedSemaphorePermit, ApiError> {
    let permit = timeout(SQL_WAIT_MAX, limit.clone().acquire_owned()).await;
    permit.ok().and_then(Result::ok).ok_or_else(|| Code::Unavailable.error("The server is busy. Try again."))
}

/// Runs work that blocks. It runs to its end, and keeps its permit, also if the client leaves.
async fn blocking<T: Send + 'static>(
    limit: &Arc<Semaphore>,
    work: impl FnOnce() -> Result<T, ApiError> + Send + 'static,
) -> Result<T, ApiError> {
    let permit = permit(limit).await?;
    tokio::task::spawn_blocking(move || (work(), permit).0).await.map_err(|_| ApiError::bug())?
}
