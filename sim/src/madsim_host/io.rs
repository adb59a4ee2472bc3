//! Implements `ottla_net::Host` with madsim's sockets, tasks and timers.

use super::broker::MadDisk;
use super::{Notice, PipeId, node_at};
use crate::clock::Clock;
use crate::dice::Draw;
use bytes::{Bytes, BytesMut};
use futures_channel::mpsc::UnboundedSender;
use madsim::net::{TcpListener, TcpStream};
use madsim::time::TimeHandle;
use ottla_core::time::{Instant, Now};
use ottla_net::{Host, Reader, Writer};
use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, ReadHalf, WriteHalf, split};

/// madsim's clock, in microseconds since the start of the run.
#[derive(Clone)]
pub(super) struct Time {
    handle: TimeHandle,
    start: madsim::time::Instant,
}

impl Time {
    pub(super) fn start() -> Time {
        let handle = TimeHandle::current();
        Time { start: handle.now_instant() - handle.elapsed(), handle }
    }

    pub(super) fn now(&self) -> u64 {
        u64::try_from(self.handle.elapsed().as_micros()).expect("runs are short")
    }

    /// The future must stay in one task.
    pub(super) fn sleep_until(&self, at: u64) -> impl Future<Output = ()> + use<> {
        let mut sleep = self.handle.sleep_until(self.start);
        // A new timer of madsim takes at least a millisecond, but one that is reset does not.
        Pin::new(&mut sleep).reset(self.start + Duration::from_micros(at));
        let mut is_set = false;
        // Each poll would add one more timer to madsim's queue.
        poll_fn(move |cx| {
            if std::mem::replace(&mut is_set, true) && !sleep.is_elapsed() {
                Poll::Pending
            } else {
                Pin::new(&mut sleep).poll(cx)
            }
        })
    }
}

/// The surroundings of one process of a broker.
#[derive(Clone)]
pub(super) struct MadHost {
    pub(super) node: usize,
    own: Rc<Own>,
}

struct Own {
    time: Time,
    clock: Clock,
    dice: RefCell<Draw>,
    /// The number of the last pipe. Its upper half is the life of the process.
    pipes: Cell<u64>,
    notices: UnboundedSender<Notice>,
}

/// Binds its address at the first `accept`: that takes time in madsim, and the broker's first round does not wait.
pub(super) struct Listener {
    address: SocketAddr,
    bound: Option<TcpListener>,
}

pub(super) struct MadReader(ReadHalf<TcpStream>);

pub(super) enum MadWriter {
    Client(Socket),
    /// The cluster has the socket, and applies the faults of the link.
    Peer(PipeId, MadHost),
}

/// The writing half of a stream.
pub(crate) struct Socket(WriteHalf<TcpStream>);

pub(super) fn halves(stream: TcpStream) -> (ReadHalf<TcpStream>, Socket) {
    let (reader, writer) = split(stream);
    (reader, Socket(writer))
}

impl Socket {
    pub(super) async fn send(&mut self, slices: &[Bytes]) -> io::Result<()> {
        for slice in slices {
            self.0.write_all(slice).await?;
        }
        self.0.flush().await
    }
}

impl Listener {
    pub(super) fn at(address: SocketAddr) -> Listener {
        Listener { address, bound: None }
    }
}

impl MadHost {
    pub(super) fn new(
        node: usize,
        life: u64,
        (time, clock): (Time, Clock),
        dice: Draw,
        notices: UnboundedSender<Notice>,
    ) -> MadHost {
        MadHost { node, own: Rc::new(Own { time, clock, dice: RefCell::new(dice), pipes: Cell::new(life << 32), notices }) }
    }

    pub(super) fn tell(&self, notice: Notice) {
        drop(self.own.notices.unbounded_send(notice));
    }

    fn adopt(&self, stream: TcpStream, other: SocketAddr) -> (MadReader, MadWriter) {
        let (reader, socket) = halves(stream);
        let Some(to) = node_at(other) else { return (MadReader(reader), MadWriter::Client(socket)) };
        self.own.pipes.set(self.own.pipes.get() + 1);
        let pipe = PipeId { from: self.node, to, number: self.own.pipes.get() };
        self.tell(Notice::Piped { pipe, socket });
        (MadReader(reader), MadWriter::Peer(pipe, self.clone()))
    }
}

/// Addresses are numeric here: there is no name service.
fn parsed(address: &str) -> io::Result<SocketAddr> {
    address.parse().map_err(io::Error::other)
}

impl Host for MadHost {
    type Listener = Listener;
    type Reader = MadReader;
    type Writer = MadWriter;
    type Disk = MadDisk;

    fn now(&self) -> Now {
        self.own.clock.now(self.own.time.now())
    }

    fn sleep_until(&self, at: Instant) -> impl Future<Output = ()> + 'static {
        self.own.time.sleep_until(self.own.clock.when(at, self.own.time.now()))
    }

    fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        drop(madsim::task::spawn_local(task));
    }

    fn work<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> impl Future<Output = T> + 'static {
        // There is only one thread. The delay lets other events happen before the work is done.
        let delay = self.own.time.sleep_until(self.own.time.now() + self.own.dice.borrow_mut().log_between(10, 100_000));
        async move {
            delay.await;
            work()
        }
    }

    async fn listen(&self, address: &str) -> io::Result<Listener> {
        parsed(address).map(Listener::at)
    }

    async fn accept(&self, listener: &mut Listener) -> io::Result<(MadReader, MadWriter, String)> {
        let bound = match &mut listener.bound {
            Some(bound) => bound,
            unbound @ None => unbound.insert(TcpListener::bind(listener.address).await?),
        };
        let (stream, other) = bound.accept().await?;
        let (reader, writer) = self.adopt(stream, other);
        Ok((reader, writer, other.to_string()))
    }

    async fn connect(&self, address: &str) -> io::Result<(MadReader, MadWriter)> {
        let other = parsed(address)?;
        Ok(self.adopt(TcpStream::connect(other).await?, other))
    }

    async fn resolve(&self, address: &str) -> io::Result<Vec<IpAddr>> {
        Ok(vec![parsed(address)?.ip()])
    }
}

impl Reader for MadReader {
    fn poll_read(&mut self, cx: &mut Context<'_>, buffer: &mut BytesMut) -> Poll<io::Result<usize>> {
        pin!(self.0.read_buf(buffer)).poll(cx)
    }
}

impl Writer for MadWriter {
    async fn write_all(&mut self, slices: Vec<Bytes>) -> io::Result<()> {
        match self {
            MadWriter::Client(socket) => socket.send(&slices).await?,
            MadWriter::Peer(pipe, host) => host.tell(Notice::Wrote { pipe: *pipe, slices }),
        }
        Ok(())
    }
}

impl Drop for MadWriter {
    fn drop(&mut self) {
        if let MadWriter::Peer(pipe, host) = self {
            host.tell(Notice::Shut { pipe: *pipe });
        }
    }
}
