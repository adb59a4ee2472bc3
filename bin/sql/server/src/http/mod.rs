//! ksqlDB's REST API. A request passes the guard against web pages, then the login. The active server handles it, and a
//! standby forwards it. While no server is active, the request waits.

mod about;
mod forward;
mod guard;
mod handlers;
mod lines;
mod listener;
mod reply;
mod route;
mod tls;

use crate::error::{ApiError, Code};
use crate::limits::{
    SQL_BODIES_BYTES_MAX, SQL_BODY_BYTES_MAX, SQL_HANDLERS_MAX, SQL_INSERT_STREAMS_MAX, SQL_LOGINS_MAX, SQL_STACK_BYTES,
    SQL_WAIT_MAX,
};
use crate::logins::Logins;
use crate::memory::{Budget, Lease, Room};
use crate::service::{Role, Service};
use crate::settings::Endpoint;
use crate::user::User;
use crate::{store, threads};
use bytes::Bytes;
use forward::{FORWARDED, Upstream};
use guard::Guard;
use http_body_util::BodyExt;
use http_body_util::combinators::BoxBody;
use hyper::body::{Body as _, Incoming};
use hyper::header::{AUTHORIZATION, CACHE_CONTROL, HeaderValue, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS};
use hyper::http::request::Parts;
use hyper::{Request, Response, StatusCode};
use ottla_web::http::limits::BODY_MAX;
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
/// Bytes of the head, the task and the buffers of an open request.
const REQUEST_BYTES: usize = 48 * 1024;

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
    budget: Arc<Budget>,
    started: SystemTime,
}

/// A request that may run.
struct Call {
    head: Parts,
    route: Route,
    user: Arc<User>,
    room: Room,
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
        budget: Budget::new(store::request_bytes(settings.state_memory_bytes)),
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
        let (head, body) = request.into_parts();
        let route = self.guard.check(&head).and_then(|()| Route::of(&head));
        let room = self.budget.room(matches!(route, Ok(Route::Query | Route::QueryStream | Route::InsertsStream)));
        let outcome = async { self.try_answer(head, route?, body, &room).await };
        let mut answer = outcome.await.unwrap_or_else(|error| reply::error(&room, error).map(boxed));
        if answer.status() == StatusCode::UNAUTHORIZED {
            answer
                .headers_mut()
                .insert(WWW_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"ottla-sql\", charset=\"UTF-8\""));
        }
        answer.headers_mut().insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
        answer.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        answer
    }

    async fn try_answer(&self, head: Parts, route: Route, body: Incoming, room: &Room) -> Result<Answer, ApiError> {
        let announced = body.size_hint().exact().and_then(|bytes| usize::try_from(bytes).ok()).unwrap_or(SQL_BODY_BYTES_MAX);
        let unread = announced.min(listener::WINDOW_BYTES as usize);
        // The probes of a container platform must pass even a full server.
        let is_probe = route.is_public() && announced == 0;
        let open = match if is_probe { Ok(room.overbook(0)) } else { room.lease(REQUEST_BYTES + unread) } {
            Ok(lease) => lease,
            Err(error) if route == Route::InsertsStream => return Err(error),
            Err(error) => return Err(discard(body, error).await),
        };
        let is_open = route.is_public() || !self.service.settings.needs_login();
        let user = if is_open { self.service.own.clone() } else { self.log_in(&head).await? };
        let (mut call, _rest, _place);
        if route == Route::InsertsStream {
            call = Call { head, route, user, room: room.clone(), bytes: Bytes::new(), stream: Some(body.boxed()) };
        } else {
            _rest = match room.await_lease(if announced > SQL_BODY_BYTES_MAX { 0 } else { announced - unread }).await {
                Ok(lease) => lease,
                Err(error) => return Err(discard(body, error).await),
            };
            let bytes;
            (bytes, _place) = read_body(body, SQL_BODY_BYTES_MAX, &self.body_bytes).await?;
            call = Call { head, route, user, room: room.clone(), bytes, stream: None };
        }
        Ok(holding(self.await_answer(&mut call).await?, open))
    }

    async fn await_answer(&self, call: &mut Call) -> Result<Answer, ApiError> {
        let start = Instant::now();
        loop {
            let patience = if self.service.view().problem().is_some() { PROBLEM_WAIT } else { SQL_WAIT_MAX };
            match self.dispatch(call).await {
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
        let buffers = call.room.await_lease(4 * forward::BUFFER_BYTES).await?;
        let upstream = Upstream::connect(&active, self.tls.as_ref(), replaced).await.map_err(unreachable)?;
        let body = call.take_body();
        Ok(holding(upstream.forward(&call.head, body).await?, buffers))
    }
}

fn boxed(body: Body) -> AnyBody {
    body.map_err(|never| match never {}).boxed()
}

/// Keeps the lease until the answer ends.
fn holding(answer: Answer, lease: Lease) -> Answer {
    let hold = move |error| {
        let _held = &lease;
        error
    };
    answer.map(|body| body.map_err(hold).boxed())
}

/// Reads the body of a refused request. Many clients see no answer if the server closes the connection while they send.
async fn discard(mut body: Incoming, refusal: ApiError) -> ApiError {
    let _ = timeout(BODY_MAX, async { while let Some(Ok(_)) = body.frame().await {} }).await;
    refusal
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
