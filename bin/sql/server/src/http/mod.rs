//! ksqlDB's REST API. `ottla-service` has the listener, the guard against web pages, the logins and the forwarding.

mod about;
mod handlers;
mod lines;
mod reply;
mod route;

use crate::error::{ApiError, Code};
use crate::limits::{SQL_BODIES_BYTES_MAX, SQL_BODY_BYTES_MAX, SQL_HANDLERS_MAX, SQL_INSERT_STREAMS_MAX};
use crate::memory::{Budget, Lease, Room};
use crate::service::Service;
use crate::settings::Endpoint;
use crate::store;
use crate::user::User;
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::Request;
use hyper::body::{Body as _, Incoming};
use hyper::http::request::Parts;
use ottla_service::http::{
    Answer, Answering, AnyBody, BUFFER_BYTES, Front, Port, WINDOW_BYTES, blocking, boxed, destination, discard, permit,
    waits_again,
};
use ottla_web::http::{Body, read_body};
use route::Route;
use std::sync::Arc;
use std::time::{Instant, SystemTime};
use tokio::sync::Semaphore;

/// Bytes of the head, the task and the buffers of an open request.
const REQUEST_BYTES: usize = 48 * 1024;

struct Api {
    service: Arc<Service>,
    front: Front,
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
pub fn serve(port: Port, service: &Arc<Service>) -> Result<(), String> {
    let settings = &service.settings;
    let api = Arc::new(Api {
        service: service.clone(),
        front: Front::new(&settings.server, &port, &service.advertised)?,
        handlers: Arc::new(Semaphore::new(SQL_HANDLERS_MAX)),
        insert_streams: Arc::new(Semaphore::new(SQL_INSERT_STREAMS_MAX)),
        body_bytes: Semaphore::new(SQL_BODIES_BYTES_MAX),
        budget: Budget::new(store::request_bytes(settings.state_memory_bytes)),
        started: SystemTime::now(),
    });
    ottla_service::http::serve(port, api)
}

impl ottla_service::http::Api for Api {
    fn front(&self) -> &Front {
        &self.front
    }

    fn answer(&self, request: Request<Incoming>) -> Answering<'_> {
        Box::pin(self.respond(request))
    }
}

impl Api {
    async fn respond(&self, request: Request<Incoming>) -> Answer {
        let (head, body) = request.into_parts();
        let route = self.front.guard(&head).map_err(ApiError::from).and_then(|()| Route::of(&head));
        let room = self.budget.room(matches!(route, Ok(Route::Query | Route::QueryStream | Route::InsertsStream)));
        let outcome = async { self.try_answer(head, route?, body, &room).await };
        outcome.await.unwrap_or_else(|error| reply::error(&room, error).map(boxed))
    }

    async fn try_answer(&self, head: Parts, route: Route, body: Incoming, room: &Room) -> Result<Answer, ApiError> {
        let announced = body.size_hint().exact().and_then(|bytes| usize::try_from(bytes).ok()).unwrap_or(SQL_BODY_BYTES_MAX);
        let unread = announced.min(WINDOW_BYTES as usize);
        // The probes of a container platform must pass even a full server.
        let is_probe = route.is_public() && announced == 0;
        let open = match if is_probe { Ok(room.overbook(0)) } else { room.lease(REQUEST_BYTES + unread) } {
            Ok(lease) => lease,
            Err(error) if route == Route::InsertsStream => return Err(error),
            Err(error) => return Err(discard(body, error).await),
        };
        let is_open = route.is_public() || !self.service.settings.needs_login();
        let user = if is_open { self.service.own.clone() } else { self.front.log_in(&head).await? };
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
            let outcome = self.dispatch(call).await;
            let is_early = outcome.as_ref().is_err_and(|error| error.code == Code::NotReady);
            if !is_early || !waits_again(&self.service.node, start).await {
                return outcome;
            }
        }
    }

    async fn dispatch(&self, call: &mut Call) -> Result<Answer, ApiError> {
        if !call.route.is_local()
            && let Some(active) = destination(&self.service.node, &call.head, &self.handlers).await?
        {
            return self.forward(call, active).await;
        }
        Ok(handlers::handle(self, call).await?.map(boxed))
    }

    async fn forward(&self, call: &mut Call, active: Endpoint) -> Result<Answer, ApiError> {
        let buffers = call.room.await_lease(4 * BUFFER_BYTES).await?;
        let upstream = self.front.connect(&self.service.node, active).await?;
        let body = call.take_body();
        Ok(holding(upstream.forward(&call.head, body).await?, buffers))
    }
}

/// Keeps the lease until the answer ends.
fn holding(answer: Answer, lease: Lease) -> Answer {
    let hold = move |error| {
        let _held = &lease;
        error
    };
    answer.map(|body| body.map_err(hold).boxed())
}
