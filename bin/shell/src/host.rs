//! [`TokioHost`]: gives a broker its sockets, timers and tasks on a single-threaded tokio runtime. Each network thread has its
//! own clone of the `TokioHost`, and all clones share one clock.
//!
//! Work that is not urgent, such as compaction, runs on a separate thread with low priority ([`Background`]).
//!
//! `TokioHost` sends and receives bytes, but does not parse them. It must run inside a [`tokio::task::LocalSet`].

use crate::background::Background;
use crate::disk::Folders;
use crate::sockets::{self, Listener, PeerTls, SocketReader, SocketWriter};
use crate::threads::NetworkThreads;
use crate::trouble::{self, Link, TroubledReader, TroubledWriter};
use ottla_core::time::{Instant, Now, WallTime};
use ottla_net::Host;
use ottla_net::limits::WORK_AT_ONCE_MAX;
use std::future::Future;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::net::TcpListener;
use tokio::sync::Semaphore;

/// The real network, clocks and disk.
#[derive(Clone)]
pub struct TokioHost {
    start: tokio::time::Instant,
    workers: Arc<Semaphore>,
    background: Background,
    /// Encrypts the connections to other brokers.
    tls: Option<PeerTls>,
    /// The same for their inter-broker listeners.
    inter_broker_tls: Option<PeerTls>,
    /// These threads also serve the connections to other brokers that have no TLS.
    link_threads: Option<NetworkThreads>,
}

impl Default for TokioHost {
    fn default() -> TokioHost {
        TokioHost::new()
    }
}

impl TokioHost {
    /// A host whose monotonic clock starts here.
    #[must_use]
    pub fn new() -> TokioHost {
        let workers = Arc::new(Semaphore::new(WORK_AT_ONCE_MAX));
        TokioHost {
            start: tokio::time::Instant::now(),
            workers,
            background: Background::default(),
            tls: None,
            inter_broker_tls: None,
            link_threads: None,
        }
    }

    /// The same host, which connects to controller listeners and inter-broker listeners with this TLS.
    #[must_use]
    pub fn with_tls(self, [tls, inter_broker_tls]: [Option<PeerTls>; 2]) -> TokioHost {
        TokioHost { tls, inter_broker_tls, ..self }
    }

    /// The same host, which moves its connections with other brokers to these threads. There must be one at least.
    #[must_use]
    pub fn with_link_threads(self, link_threads: Option<NetworkThreads>) -> TokioHost {
        TokioHost { link_threads, ..self }
    }
}

impl Host for TokioHost {
    type Listener = Listener;
    type Reader = SocketReader;
    type Writer = SocketWriter;
    type Disk = Folders;

    fn now(&self) -> Now {
        let monotonic = u64::try_from(self.start.elapsed().as_micros()).unwrap_or(u64::MAX);
        let wall = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis());
        let wall = i64::try_from(wall).unwrap_or(i64::MAX).saturating_add(trouble::clock_ms()).max(0);
        Now { monotonic: Instant(monotonic), wall: WallTime(wall) }
    }

    fn sleep_until(&self, at: Instant) -> impl Future<Output = ()> + 'static {
        tokio::time::sleep_until(self.start + Duration::from_micros(at.0))
    }

    fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        drop(tokio::task::spawn_local(task));
    }

    fn work<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> impl Future<Output = T> + 'static {
        let workers = self.workers.clone();
        async move {
            let permit = workers.acquire_owned().await.expect("it is never closed");
            let done = tokio::task::spawn_blocking(move || {
                let done = work();
                drop(permit);
                done
            });
            // A bug there is one here, as it would be in the core.
            done.await.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))
        }
    }

    fn work_in_background<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> impl Future<Output = T> + 'static {
        self.background.run(work)
    }

    async fn listen(&self, address: &str) -> io::Result<Listener> {
        TcpListener::bind(address).await.map(Listener::Plain)
    }

    async fn accept(&self, listener: &mut Listener) -> io::Result<(SocketReader, SocketWriter, String)> {
        let ((reader, writer), from) = listener.accept().await?;
        let from = crate::ports::canonical(from);
        if trouble::is_allowed() && listener.is_for_clients() {
            return Ok((TroubledReader::around(reader), TroubledWriter::around(writer, Link::ToClients), from.to_string()));
        }
        Ok((reader, writer, from.to_string()))
    }

    async fn connect(&self, address: &str) -> io::Result<(SocketReader, SocketWriter)> {
        let (reader, writer) = sockets::connect(address, &[], self.tls.as_ref()).await?;
        match address.rsplit(':').next().and_then(|port| port.parse().ok()).filter(|_| trouble::is_allowed()) {
            Some(port) => Ok((reader, TroubledWriter::around(writer, Link::ToBroker(port)))),
            None => Ok((reader, writer)),
        }
    }

    async fn connect_inter_broker(&self, address: &str) -> io::Result<(SocketReader, SocketWriter)> {
        sockets::connect(address, &[sockets::BROKER_MARK], self.inter_broker_tls.as_ref()).await
    }

    fn offload(&self, reader: SocketReader, writer: SocketWriter) -> (SocketReader, SocketWriter) {
        match &self.link_threads {
            Some(threads) => sockets::offload((reader, writer), threads),
            None => (reader, writer),
        }
    }

    async fn resolve(&self, address: &str) -> io::Result<Vec<IpAddr>> {
        Ok(tokio::net::lookup_host(address).await?.map(|found| found.ip()).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host_tests::run;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::thread;

    #[test]
    fn so_much_work_is_done_at_once_and_elsewhere() {
        run(async {
            let host = TokioHost::new();
            let (now, most) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0)));
            let works: Vec<_> = (0..3 * WORK_AT_ONCE_MAX)
                .map(|number| {
                    let (now, most) = (now.clone(), most.clone());
                    tokio::task::spawn_local(host.work(move || {
                        most.fetch_max(now.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
                        thread::sleep(Duration::from_millis(50));
                        now.fetch_sub(1, Ordering::SeqCst);
                        (number, thread::current().id())
                    }))
                })
                .collect();
            for (number, work) in works.into_iter().enumerate() {
                let (done, thread) = work.await.expect("it ends");
                assert_eq!(done, number);
                assert_ne!(thread, thread::current().id());
            }
            assert_eq!(most.load(Ordering::SeqCst), WORK_AT_ONCE_MAX);
        });
    }
}
