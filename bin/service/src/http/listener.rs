//! Accepts connections, and speaks HTTP/1.1 or HTTP/2 on each. The client's first bytes choose the version.

use super::{Api, Front};
use crate::limits::{
    SERVER_CONNECTION_REQUESTS_MAX, SERVER_CONNECTIONS_MAX, SERVER_HEAD_BYTES_MAX, SERVER_HEAD_MAX, SERVER_IDLE_MAX,
    SERVER_STALL_MAX,
};
use http_body_util::BodyExt;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use ottla_web::http::Stall;
use std::convert::Infallible;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

/// Pause after a failed accept.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// Bytes of a body that an HTTP/2 client may send before the server reads them.
pub const WINDOW_BYTES: u32 = 64 * 1024;
/// Bytes of an answer that wait for an HTTP/2 client.
const SEND_BUFFER_BYTES: usize = 64 * 1024;

/// A connection with or without TLS.
pub trait Transport: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Transport for T {}

pub(super) async fn accept(listener: TcpListener, api: Arc<dyn Api>) {
    let places = Arc::new(Semaphore::new(SERVER_CONNECTIONS_MAX));
    loop {
        let Ok((socket, _)) = listener.accept().await else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let Ok(place) = places.clone().try_acquire_owned() else { continue };
        let api = api.clone();
        tokio::spawn(async move {
            // A client that breaks its connection is no error of the server.
            if let Ok(Ok(transport)) = timeout(SERVER_HEAD_MAX, open(socket, api.front())).await {
                serve(transport, api).await;
            }
            drop(place);
        });
    }
}

async fn open(socket: TcpStream, front: &Front) -> io::Result<Box<dyn Transport>> {
    socket.set_nodelay(true)?;
    // A query without rows writes nothing, so only the kernel's probes find a client whose machine is gone.
    rustix::net::sockopt::set_socket_keepalive(&socket, true)?;
    socket.peek(&mut [0]).await?;
    let socket = Stall::new(socket, SERVER_STALL_MAX);
    Ok(match &front.tls {
        Some(tls) => Box::new(tls.acceptor.accept(socket).await?),
        None => Box::new(socket),
    })
}

async fn serve(transport: Box<dyn Transport>, api: Arc<dyn Api>) {
    // Each open request holds a clone until its answer ends, so the count of references tells whether one is open.
    let was_used = Arc::new(AtomicBool::new(false));
    let service = service_fn(|request| {
        let (api, was_used) = (api.clone(), was_used.clone());
        was_used.store(true, Ordering::Relaxed);
        async move {
            let hold = move |error| {
                let _held = &was_used;
                error
            };
            let answer = api.front().with_headers(api.answer(request).await);
            Ok::<_, Infallible>(answer.map(|body| body.map_err(hold).boxed()))
        }
    });
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder.http1().timer(TokioTimer::new()).header_read_timeout(SERVER_HEAD_MAX).max_buf_size(SERVER_HEAD_BYTES_MAX as usize);
    builder
        .http2()
        .max_concurrent_streams(SERVER_CONNECTION_REQUESTS_MAX)
        .max_header_list_size(SERVER_HEAD_BYTES_MAX)
        .initial_stream_window_size(WINDOW_BYTES)
        .initial_connection_window_size(4 * WINDOW_BYTES)
        .max_send_buf_size(SEND_BUFFER_BYTES);
    let mut connection = pin!(builder.serve_connection(TokioIo::new(transport), service));
    while timeout(SERVER_IDLE_MAX, connection.as_mut()).await.is_err() {
        if !was_used.swap(false, Ordering::Relaxed) && Arc::strong_count(&was_used) == 1 {
            connection.as_mut().graceful_shutdown();
            drop(timeout(SERVER_HEAD_MAX, connection).await);
            return;
        }
    }
}
