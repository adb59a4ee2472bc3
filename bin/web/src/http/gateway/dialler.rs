//! [`Dialler`]: gives an HTTP handler of the console a blocking connection to any broker.
//!
//! The console runs inside one broker, the local broker. Its HTTP handlers send their Kafka requests into a socket pair. If the
//! requests are for the local broker, that broker reads them from the pair as from a client's connection. Otherwise the HTTP
//! server's thread relays them to the remote broker, so they cause no work for the local broker's main loop.

use crate::client::Tunnel;
use crate::host::TokioHost;
use crate::http::limits::{LOOK_MAX, PIECE_BYTES_MAX, STALL_MAX};
use crate::http::{Caller, Server};
use crate::sockets::{SocketReader, SocketWriter};
use bytes::BytesMut;
use ottla_core::ids::BrokerId;
use ottla_core::security::Identity;
use ottla_net::{Errand, Reader, Ticket, Visit, Writer};
use std::convert::Infallible;
use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::net::TcpStream;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// Opens streams; cheap to clone.
#[derive(Clone)]
pub(super) struct Dialler {
    home: i32,
    listener: String,
    host: TokioHost,
    server: Server,
    orders: mpsc::UnboundedSender<Order>,
}

/// Work for the broker's own thread. A handler waits for each of its orders.
enum Order {
    Adopt(Visit, TcpStream),
    Ticket(i32, oneshot::Sender<Option<Ticket>>),
    Others(Sender<Vec<BrokerId>>),
}

/// A stream whose broker may not have accepted it yet. It takes writes at once.
pub(super) struct Opening {
    pub(super) socket: TcpStream,
    outcome: Receiver<Result<(), String>>,
}

/// The tunnel of one user.
pub(super) struct Visitor(pub(super) Dialler, pub(super) Caller);

impl Dialler {
    /// Call it on the broker's own thread. Metadata names the brokers that have `listener`.
    pub(super) fn start(home: i32, listener: String, gateway: ottla_net::Gateway, host: &TokioHost, server: &Server) -> Dialler {
        let (orders, mut queue) = mpsc::unbounded_channel();
        let dialler = Dialler { home, listener, host: host.clone(), server: server.clone(), orders };
        let host = host.clone();
        tokio::task::spawn_local(async move {
            while let Some(order) = queue.recv().await {
                match order {
                    Order::Adopt(visit, socket) => {
                        halves(socket).into_iter().for_each(|stream| gateway.adopt(&host, visit.clone(), stream))
                    }
                    Order::Others(others) => drop(others.send(gateway.others())),
                    Order::Ticket(broker, ticket) => drop(ticket.send(gateway.ticket(BrokerId(broker)))),
                }
            }
        });
        dialler
    }

    /// The other nodes of the cluster; `None` if the broker's loop does not answer.
    pub(super) fn others(&self) -> Option<Vec<i32>> {
        let (give, others) = channel();
        self.orders.send(Order::Others(give)).ok()?;
        Some(others.recv_timeout(LOOK_MAX).ok()?.into_iter().map(|broker| broker.0).collect())
    }

    /// Begins to open a stream.
    pub(super) fn open(&self, broker: i32, caller: &Caller, errand: Errand) -> io::Result<Opening> {
        let identity = Identity { principal: caller.principal.clone(), groups: caller.groups.clone(), proof: caller.proof };
        let visit = Visit { errand, identity, address: caller.address, listener: self.listener.clone() };
        // The client and the broker use only calls that all stream sockets have, so they can take these for TCP.
        let (socket, far) = UnixStream::pair().map(|(near, far)| (OwnedFd::from(near).into(), OwnedFd::from(far).into()))?;
        let (report, outcome) = channel();
        let stopping = |_| io::Error::other("this broker is stopping");
        if broker == self.home {
            self.orders.send(Order::Adopt(visit, far)).map_err(stopping)?;
            let _ = report.send(Ok(()));
            return Ok(Opening { socket, outcome });
        }
        let ((give, ticket), host) = (oneshot::channel(), self.host.clone());
        self.orders.send(Order::Ticket(broker, give)).map_err(stopping)?;
        self.server.spawn(async move || {
            let opened = match ticket.await.ok().flatten() {
                Some(ticket) => ticket.redeem(&host, &visit).await,
                None => Err("it is down, or this broker can't reach it".to_owned()),
            };
            let _ = report.send(opened.as_ref().map(drop).map_err(String::clone));
            if let (Ok((from_broker, to_broker)), Ok((from_handler, to_handler))) = (opened, halves(far)) {
                tokio::select! { _ = copy(from_broker, to_handler) => {}, _ = copy(from_handler, to_broker) => {} }
            }
        })?;
        Ok(Opening { socket, outcome })
    }
}

impl Opening {
    /// The reason why the broker has not accepted the stream, if it is known by now.
    pub(super) fn refusal(&self) -> Option<String> {
        self.outcome.try_recv().ok()?.err()
    }
}

impl Tunnel for Visitor {
    fn home(&self) -> i32 {
        self.0.home
    }

    fn open(&self, broker: i32, patience: Duration) -> io::Result<TcpStream> {
        let Opening { socket, outcome } = self.0.open(broker, &self.1, Errand::Requests)?;
        outcome
            .recv_timeout(patience)
            .map_err(|_| io::Error::new(ErrorKind::TimedOut, "it took too long"))?
            .map_err(io::Error::other)?;
        Ok(socket)
    }
}

impl std::fmt::Debug for Visitor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.1.fmt(f)
    }
}

fn halves(socket: TcpStream) -> io::Result<(SocketReader, SocketWriter)> {
    socket.set_nonblocking(true)?;
    let (reader, writer) = tokio::net::TcpStream::from_std(socket)?.into_split();
    Ok((SocketReader::Plain(reader), SocketWriter::Plain(writer)))
}

/// Copies bytes until one side ends.
async fn copy(mut reader: SocketReader, mut writer: SocketWriter) -> io::Result<Infallible> {
    let mut buffer = BytesMut::new();
    loop {
        buffer.reserve(PIECE_BYTES_MAX);
        if poll_fn(|cx| reader.poll_read(cx, &mut buffer)).await? == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        let bytes = vec![buffer.split().freeze()];
        tokio::time::timeout(STALL_MAX, writer.write_all(bytes)).await??;
    }
}
