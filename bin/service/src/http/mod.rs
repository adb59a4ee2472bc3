//! The HTTP side of a server. A request passes the guard against web pages, then the login. The active server handles it, and a
//! standby forwards it. While no server is active, the request waits.

mod forward;
mod front;
mod guard;
mod listener;
mod port;
mod tls;

pub use forward::BUFFER_BYTES;
pub use front::{Front, destination, waits_again};
pub use listener::WINDOW_BYTES;
pub use port::Port;

use crate::error::{Code, Error};
use crate::limits::SERVER_WAIT_MAX;
use bytes::Bytes;
use http_body_util::BodyExt;
use http_body_util::combinators::BoxBody;
use hyper::body::Incoming;
use hyper::{Request, Response};
use ottla_web::http::Body;
use ottla_web::http::limits::BODY_MAX;
use std::pin::Pin;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

pub type AnyBody = BoxBody<Bytes, hyper::Error>;
pub type Answer = Response<AnyBody>;

pub type Answering<'a> = Pin<Box<dyn Future<Output = Answer> + Send + 'a>>;

/// The REST API of a server. It must not block.
pub trait Api: Send + Sync {
    fn front(&self) -> &Front;
    fn answer(&self, request: Request<Incoming>) -> Answering<'_>;
}

/// Serves the port on a new thread.
pub fn serve(Port { listener, .. }: Port, api: Arc<dyn Api>) -> Result<(), String> {
    let failed = |error: std::io::Error| format!("the HTTP server can't start: {error}");
    let product = api.front().settings.product;
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder
        .enable_all()
        .thread_name(format!("{}-handler", product.key))
        .thread_stack_size(product.stack_bytes)
        .build()
        .map_err(failed)?;
    listener.set_nonblocking(true).map_err(failed)?;
    let listener = runtime.block_on(async { tokio::net::TcpListener::from_std(listener) }).map_err(failed)?;
    product.spawn("http", move || runtime.block_on(listener::accept(listener, api))).map(drop).map_err(failed)
}

pub fn boxed(body: Body) -> AnyBody {
    body.map_err(|never| match never {}).boxed()
}

/// Reads the body of a refused request. Many clients see no answer if the server closes the connection while they send.
pub async fn discard<E>(mut body: Incoming, refusal: E) -> E {
    let _ = timeout(BODY_MAX, async { while let Some(Ok(_)) = body.frame().await {} }).await;
    refusal
}

pub async fn permit(limit: &Arc<Semaphore>) -> Result<OwnedSemaphorePermit, Error> {
    let permit = timeout(SERVER_WAIT_MAX, limit.clone().acquire_owned()).await;
    permit.ok().and_then(Result::ok).ok_or_else(|| Code::Unavailable.error("The server is busy. Try again."))
}

/// Runs work that blocks. It runs to its end, and keeps its permit, also if the client leaves.
pub async fn blocking<T: Send + 'static, E: From<Error> + Send + 'static>(
    limit: &Arc<Semaphore>,
    work: impl FnOnce() -> Result<T, E> + Send + 'static,
) -> Result<T, E> {
    let permit = permit(limit).await?;
    tokio::task::spawn_blocking(move || (work(), permit).0).await.map_err(|_| Error::bug())?
}
