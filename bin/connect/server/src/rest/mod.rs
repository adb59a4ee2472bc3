//! Kafka Connect's REST API. Each handler blocks on a thread of its own, and a standby forwards to the active worker.

mod body;
mod changes;
mod offsets;
mod plugins;
mod routes;
mod views;

use crate::access::Access;
use crate::limits::{WORKER_BODY_BYTES_MAX, WORKER_HANDLERS_MAX, WORKER_REQUESTS_MAX};
use crate::worker::Worker;
use bytes::Bytes;
use hyper::body::Incoming;
use hyper::http::request::Parts;
use hyper::{Method, Request, Response, StatusCode};
use ottla_service::error::{Code, Error};
use ottla_service::http::{self, Answer, Answering, Front, Port, blocking, boxed, destination, waits_again};
use ottla_service::user::User;
use ottla_system::url;
use ottla_web::http::{Body, read_body};
use routes::{Place, Route};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::Semaphore;

type Reply = Result<Response<Body>, Error>;

struct Api {
    worker: Arc<Worker>,
    front: Front,
    requests: Semaphore,
    body_bytes: Semaphore,
    /// Changes have their own limit, so that a slow database delays no status.
    readers: Arc<Semaphore>,
    changers: Arc<Semaphore>,
}

/// A request that may run.
#[derive(Clone)]
struct Call {
    worker: Arc<Worker>,
    user: Arc<User>,
    /// The connector or class in the path.
    name: String,
    query: Vec<(String, String)>,
    body: Bytes,
}

pub fn serve(port: Port, worker: &Arc<Worker>) -> Result<(), String> {
    let api = Api {
        worker: worker.clone(),
        front: Front::new(&worker.settings.server, &port, &worker.node.advertised)?,
        requests: Semaphore::new(WORKER_REQUESTS_MAX),
        body_bytes: Semaphore::new(WORKER_REQUESTS_MAX * WORKER_BODY_BYTES_MAX),
        readers: Arc::new(Semaphore::new(WORKER_HANDLERS_MAX)),
        changers: Arc::new(Semaphore::new(WORKER_HANDLERS_MAX)),
    };
    http::serve(port, Arc::new(api))
}

impl http::Api for Api {
    fn front(&self) -> &Front {
        &self.front
    }

    fn answer(&self, request: Request<Incoming>) -> Answering<'_> {
        Box::pin(async move {
            self.try_answer(request).await.unwrap_or_else(|Error { code, message }| {
                let status = StatusCode::from_u16(code.status()).expect("each code has a status");
                Body::json(status, &json!({ "error_code": code.status(), "message": message })).map(boxed)
            })
        })
    }
}

impl Api {
    async fn try_answer(&self, request: Request<Incoming>) -> Result<Answer, Error> {
        let (head, body) = request.into_parts();
        self.front.guard(&head)?;
        let (route, name) = routes::find(&head)?;
        let (user, query) = (self.worker.node.own.clone(), url::pairs(head.uri.query().unwrap_or_default()));
        let mut call = Call { worker: self.worker.clone(), user, name, query, body: Bytes::new() };
        if route.place == Place::Public {
            return Ok((route.handler)(&call)?.map(boxed));
        }
        if self.worker.settings.server.needs_login() {
            call.user = self.front.log_in(&head).await?;
            self.worker.rights.meet(&call.user);
        }
        let _open = self.requests.try_acquire().map_err(|_| Code::Unavailable.error("The worker is busy. Try again."))?;
        call.body = read_body(body, WORKER_BODY_BYTES_MAX, &self.body_bytes).await?.0;
        let start = Instant::now();
        loop {
            let outcome = self.dispatch(&head, route, call.clone()).await;
            let is_early = outcome.as_ref().is_err_and(|error| error.code == Code::NotReady);
            if !is_early || !waits_again(&self.worker.node, start).await {
                return outcome;
            }
        }
    }

    async fn dispatch(&self, head: &Parts, route: Route, call: Call) -> Result<Answer, Error> {
        let (node, only_reads) = (&self.worker.node, [Method::GET, Method::HEAD].contains(&head.method));
        if route.place == Place::Active
            && let Some(active) = destination(node, head, &self.readers).await?
        {
            let answer = self.front.connect(node, active).await?.forward(head, boxed(Body::Whole(call.body))).await;
            // The next active worker can answer a question again.
            return answer.map_err(|error| if only_reads { Code::NotReady.error(error) } else { error });
        }
        let handle = move || call.user.confirm().and_then(|()| (route.handler)(&call));
        Ok(blocking(if only_reads { &self.readers } else { &self.changers }, handle).await?.map(boxed))
    }
}

impl Call {
    /// The connector in the path.
    fn access(&self) -> Result<Access, Error> {
        Access::to(&self.worker, &self.user, &self.name)
    }

    fn has(&self, name: &str, value: &str) -> bool {
        self.query.iter().any(|pair| pair.0 == name && pair.1.eq_ignore_ascii_case(value))
    }
}

fn ok(value: &Value) -> Reply {
    Ok(Body::json(StatusCode::OK, value))
}

fn empty(status: StatusCode) -> Reply {
    let mut response = Response::new(Body::Whole(Bytes::new()));
    *response.status_mut() = status;
    Ok(response)
}
