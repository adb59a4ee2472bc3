//! [`Server`]: one thread that serves all HTTP listeners of a broker. Each listener has a [`Site`] that answers its requests.
//!
//! The HTTP thread has its own async runtime. So it can still report a hanging broker, and the broker never waits for an HTTP
//! client. A [`Site`] (the handler of a listener's requests) must not block this thread. Without connections the thread sleeps.
//! - A listener has at most [`Bounds::connections_max`] connections; the server closes further ones.
//! - The request line and headers may take at most [`HEAD_BYTES_MAX`] bytes, and must arrive within [`HEAD_MAX`].
//! - A connection lasts at most [`Bounds::connection_max`], and takes no new request once it is older than [`REUSE_MAX`].

use super::limits::{HEAD_BYTES_MAX, HEAD_MAX, REUSE_MAX, STACK_BYTES, STALL_MAX};
use super::stall::Stall;
use super::{Body, tls};
use crate::tls::Credentials;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioIo, TokioTimer};
use ottla_core::security::Identity;
use std::cell::OnceCell;
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Handle};
use tokio::sync::{Semaphore, mpsc};
use tokio::task::{LocalSet, spawn_local};
use tokio::time::{sleep, timeout};

/// Pause after a failed accept.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Answers the requests of one listener; cheap to clone.
pub trait Site: Clone + Send + 'static {
    /// The bounds of its listener.
    const BOUNDS: Bounds;

    /// Answers a request of the client at this address. The identity in its certificate is an extension of the request.
    fn answer(&self, request: Request<Incoming>, from: SocketAddr) -> impl Future<Output = Response<Body>>;
}

/// The bounds in which listeners differ.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    /// Open connections.
    pub connections_max: usize,
    /// Duration of a connection.
    pub connection_max: Duration,
    /// Whether the server finishes an answer after the client has closed its side. If not, it cancels the answer.
    pub allows_half_close: bool,
}

type Job = Box<dyn FnOnce() + Send>;

/// The server. Its thread runs until the process ends.
#[derive(Clone, Debug)]
pub struct Server {
    jobs: mpsc::UnboundedSender<Job>,
    runtime: Handle,
}

impl Server {
    /// Starts the thread, without a listener.
    ///
    /// # Errors
    /// No thread or no runtime.
    pub fn start() -> io::Result<Server> {
        let runtime =
            Builder::new_current_thread().enable_all().thread_name("http-handler").thread_stack_size(STACK_BYTES).build()?;
        let (jobs, mut queue) = mpsc::unbounded_channel::<Job>();
        let server = Server { jobs, runtime: runtime.handle().clone() };
        std::thread::Builder::new().name("http".to_string()).spawn(move || {
            LocalSet::new().block_on(&runtime, async move {
                while let Some(job) = queue.recv().await {
                    job();
                }
                std::future::pending::<()>().await;
            });
        })?;
        Ok(server)
    }

    /// Serves a site on a bound listener, with TLS if there are credentials.
    ///
    /// # Errors
    /// The runtime does not take the listener.
    pub fn serve(&self, listener: std::net::TcpListener, tls: Option<Credentials>, site: impl Site) -> io::Result<()> {
        listener.set_nonblocking(true)?;
        let _runtime = self.runtime.enter();
        let listener = TcpListener::from_std(listener)?;
        self.spawn(move || accept(listener, tls, site))
    }

    /// Makes a task on the server's thread, and runs it there.
    pub(super) fn spawn<F: Future<Output = ()> + 'static>(&self, task: impl FnOnce() -> F + Send + 'static) -> io::Result<()> {
        let job: Job = Box::new(move || drop(spawn_local(task())));
        self.jobs.send(job).map_err(|_| io::Error::other("the HTTP thread has ended"))
    }

    /// The runtime of the server's thread.
    pub fn runtime(&self) -> &Handle {
        &self.runtime
    }
}

async fn accept<S: Site>(listener: TcpListener, tls: Option<Credentials>, site: S) {
    let places = Arc::new(Semaphore::new(S::BOUNDS.connections_max));
    loop {
        let Ok((stream, from)) = listener.accept().await.map(|(stream, from)| (stream, crate::ports::canonical(from))) else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let Ok(place) = places.clone().try_acquire_owned() else { continue };
        let (tls, site) = (tls.clone(), site.clone());
        spawn_local(async move {
            // A client that breaks its connection, or takes too long, is no error of the broker.
            let _ = timeout(S::BOUNDS.connection_max, attend(stream, from, tls, site)).await;
            drop(place);
        });
    }
}

async fn attend(stream: TcpStream, from: SocketAddr, tls: Option<Credentials>, site: impl Site) {
    // The events of a stream are small, and must not wait for each other.
    let _ = stream.set_nodelay(true);
    let certified = OnceCell::new();
    let Some(credentials) = tls else { return converse(stream, from, &certified, site).await };
    let (near, far) = tokio::io::duplex(tls::BUFFER_BYTES);
    drop(tokio::join!(tls::decrypt(stream, &credentials, near, &certified), converse(far, from, &certified, site)));
}

async fn converse<S: Site>(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    from: SocketAddr,
    certified: &OnceCell<Arc<Identity>>,
    site: S,
) {
    let answer = service_fn(move |mut request: Request<Incoming>| {
        if let Some(identity) = certified.get() {
            request.extensions_mut().insert(identity.clone());
        }
        let site = site.clone();
        async move { Ok::<_, Infallible>(site.answer(request, from).await) }
    });
    let mut connection = pin!(
        http1::Builder::new()
            .timer(TokioTimer::new())
            .half_close(S::BOUNDS.allows_half_close)
            .header_read_timeout(HEAD_MAX)
            .max_buf_size(HEAD_BYTES_MAX)
            .serve_connection(TokioIo::new(Stall::new(stream, STALL_MAX)), answer)
    );
    if timeout(REUSE_MAX, connection.as_mut()).await.is_err() {
        connection.as_mut().graceful_shutdown();
        drop(connection.await);
    }
}
