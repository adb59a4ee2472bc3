//! Runs the tasks of client connections. One task accepts connections, and one closes idle and abusive connections. Each
//! connection has one task that reads and one that writes.
//!
//! A connection's task decodes each request with [`Connection`], and checks its records, before the broker's main loop (the
//! *node*) sees it. For a topic with `compression.type`, [`Host::work`] recompresses the batches; only this connection waits.
//! Each thread that serves clients lists its connections in one [`Clients`] (`threads.rs`). These limits hold for all threads
//! together (`census.rs`):
//! - At most `connections_max` connections are open. At the limit, a new connection replaces the oldest one that has not sent a
//!   request. If there is none, or the address exceeds `connections_per_address_max`, the broker closes the new connection.
//! - Queued requests take at most `queued_bytes_max` bytes, plus one request. At the limit, connections finish the frames that
//!   they have started and read no more.
//! - A closed connection counts against both limits until the main loop has processed its requests and its close.
//! - The broker closes a connection if a write takes longer than [`WRITE_MS_MAX`], or the client is idle for `idle_ms_max`. It
//!   also closes it if a frame arrives too slowly. A frame may take [`FRAME_MS_MAX`] (or `idle_ms_max`, if that is shorter) plus
//!   one millisecond for every 64 bytes.

mod admission;
mod census;
mod courier;
mod reader;
mod threads;
mod visitor;

pub(crate) use threads::{ClientThreads, Order, Setup};
pub use threads::{Shard, ShardStarter};

use crate::bell::Bell;
use crate::client_counters::{Asked, ClientCounters};
use crate::client_limits::ClientLimits;
use crate::complaints::{COMPLAINTS_MAX, Complaints};
use crate::connection::Connection;
use crate::host::{Host, Writer};
use crate::limits::{FRAME_MS_MAX, TLS_HANDSHAKES_MAX, WRITE_MS_MAX};
use crate::metrics::ClientMetrics;
use crate::reception::Reception;
use crate::strangers::{Place, Strangers};
use bytes::Bytes;
use census::{Full, Remains};
use core::cell::{Cell, RefCell};
use core::future::poll_fn;
use core::net::SocketAddr;
use core::pin::pin;
use core::task::Poll;
use courier::Courier;
use ottla_core::ids::{ConnectionId, ListenerId, RequestNumber};
use ottla_core::input::Input;
use ottla_core::log::{Compaction, TimeSearch};
use ottla_core::record::{Intakes, TopicIntake};
use ottla_core::time::Instant;
use reader::read;
use slog::{Logger, debug, info, warn};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use threads::Neighbours;

/// Milliseconds between two searches for idle and abusive connections.
const SWEEP_MS: u64 = 1_000;
/// The minimum speed of a frame after [`FRAME_MS_MAX`], bytes per millisecond.
const FRAME_BYTES_PER_MS_MIN: u64 = 64;
/// Pause after a failed accept, or while the node is behind with closed connections, milliseconds.
const ACCEPT_PAUSE_MS: u64 = 50;

/// The reason to close a stranger at the bound of connections.
const EVICTED: &str = "it sent no request or did not log in, and a new connection needed its place";

/// The open client connections of one thread; cheap to clone.
#[derive(Clone)]
pub(crate) struct Clients(Rc<Registry>);

struct Registry {
    inbox: Courier,
    log: Logger,
    limits: ClientLimits,
    neighbours: Neighbours,
    reception: Arc<Reception>,
    /// TLS connections whose handshake or first SASL login is under way.
    handshakes: Strangers,
    /// Bytes of requests of these connections, as [`Connection::request_bytes`] counts them.
    queued_bytes: Cell<usize>,
    /// Log lines about disconnected clients since the last sweep. A flood of connections must not flood the log.
    complaints: Cell<u64>,
    /// Limits the log lines about batches that fail the check of schema ids.
    schema_complaints: Complaints,
    counters: ClientCounters,
    /// The topics with `compression.type`.
    intakes: RefCell<Intakes>,
    open: RefCell<BTreeMap<ConnectionId, Rc<Client>>>,
    /// The broker stops, and takes no new connections.
    is_closed: Cell<bool>,
}

struct Client {
    id: ConnectionId,
    from: String,
    connection: RefCell<Connection>,
    asked: RefCell<Asked>,
    /// The connection's part of the queued bytes.
    queued_bytes: Cell<usize>,
    /// The connection is closed.
    gone: Cell<bool>,
    /// The client has sent a complete request, or has logged in if its listener has SASL.
    known: Cell<bool>,
    /// Its place among the handshakes, from the end of its TLS handshake until its login.
    place: RefCell<Option<Place>>,
    /// The host recompresses its last request, or the broker makes the client wait.
    is_busy: Cell<bool>,
    /// The core has paused the client until then, and its reading task has not noticed yet.
    pause: Cell<Option<Instant>>,
    heard: Cell<Instant>,
    /// Start of the incomplete frame, and the bytes received since.
    frame: Cell<Option<(Instant, u64)>>,
    /// Start of the current write.
    write: Cell<Option<Instant>>,
    reader: Bell,
    writer: Bell,
}

impl Clients {
    fn new(Setup { inbox, limits, log, reception }: Setup, neighbours: Neighbours) -> Clients {
        Clients(Rc::new(Registry {
            inbox: Courier::new(inbox),
            log,
            limits,
            neighbours,
            reception,
            handshakes: Strangers::new(TLS_HANDSHAKES_MAX),
            queued_bytes: Cell::new(0),
            complaints: Cell::new(0),
            schema_complaints: Complaints::default(),
            counters: ClientCounters::default(),
            intakes: RefCell::default(),
            open: RefCell::default(),
            is_closed: Cell::new(false),
        }))
    }

    /// Starts accepting on these listeners.
    pub(crate) fn serve<H: Host>(&self, host: &H, listeners: Vec<(ListenerId, H::Listener)>) {
        for (id, listener) in listeners {
            host.spawn(accept(self.clone(), host.clone(), id, listener));
        }
        host.spawn(sweep(self.clone(), host.clone()));
    }

    /// Serves a connection of a listener. `begun` has the bytes that were read already.
    pub(crate) fn adopt<H: Host>(
        &self,
        host: &H,
        id: ListenerId,
        (reader, writer): (H::Reader, H::Writer),
        from: String,
        begun: &[u8],
    ) {
        let Some(client) = self.enter(from, id, host.now().monotonic) else { return };
        if !begun.is_empty() {
            client.connection.borrow_mut().space().extend_from_slice(begun);
        }
        host.spawn(read(self.clone(), host.clone(), reader, client.clone()));
        host.spawn(write(self.clone(), host.clone(), writer, client));
    }

    /// Waits up to `ms` until all replies are written, then closes all connections. Returns whether the replies were written.
    async fn close_all_within<H: Host>(&self, host: &H, ms: u64) -> bool {
        let end = host.now().monotonic.plus_ms(ms);
        while !self.all_written() && host.now().monotonic < end {
            host.sleep_until(host.now().monotonic.plus_ms(10)).await;
        }
        let is_all_written = self.all_written();
        // Otherwise producers with acks=0 would go on sending while the broker waits for its disk.
        self.0.is_closed.set(true);
        self.0.open.take().values().for_each(|client| self.leave(client, "the broker stops"));
        is_all_written
    }

    /// Hands a response to its connection, unless that is closed.
    fn reply(&self, connection: ConnectionId, number: RequestNumber, frame: Option<Vec<Bytes>>, now: Instant) {
        self.with(connection, |client| {
            self.0.counters.answered(&mut client.asked.borrow_mut(), number, now);
            client.connection.borrow_mut().reply(number, frame);
        });
    }

    /// Ends a connection before request `number`.
    fn close(&self, connection: ConnectionId, number: RequestNumber, reason: &'static str) {
        self.with(connection, |client| client.connection.borrow_mut().close(number, reason));
    }

    /// Takes over changes of `compression.type`.
    fn learn_intakes(&self, news: Vec<TopicIntake>) {
        self.0.intakes.borrow_mut().learn(news);
    }

    /// Runs the search of a ListOffsets request by timestamp, in parallel to the core.
    pub(crate) fn search<H: Host>(&self, host: &H, token: u64, search: TimeSearch) {
        let (found, clients) = (host.work(move || search.search()), self.clone());
        host.spawn(async move { clients.0.inbox.send(Input::Searched { token, found: found.await }) });
    }

    /// Computes a step of a compaction, in parallel to the core.
    pub(crate) fn compute<H: Host>(&self, host: &H, mut compaction: Box<Compaction>) {
        let work = host.work_in_background(move || {
            compaction.work();
            compaction
        });
        let clients = self.clone();
        host.spawn(async move { clients.0.inbox.send(Input::Computed(work.await)) });
    }

    /// Whether all connections have written their responses.
    fn all_written(&self) -> bool {
        self.0.open.borrow().values().all(|client| client.write.get().is_none() && !client.connection.borrow().has_writes())
    }

    /// The metrics of this thread's connections.
    pub(crate) fn metrics(&self, now: Instant) -> ClientMetrics {
        let open = self.0.open.borrow();
        ClientMetrics {
            connections: open.len() as u64,
            queued_bytes: self.0.queued_bytes.get() as u64,
            requests_open: open.values().map(|client| client.asked.borrow().open() as u64).sum(),
            ..self.0.counters.look(now)
        }
    }

    fn with(&self, connection: ConnectionId, act: impl FnOnce(&Client)) {
        let client = self.0.open.borrow().get(&connection).cloned();
        if let Some(client) = client {
            act(&client);
            self.count(&client);
            client.writer.ring();
            client.reader.ring();
        }
    }

    /// Updates the queued bytes after a change of a connection.
    fn count(&self, client: &Client) {
        let bytes = if client.gone.get() { 0 } else { client.connection.borrow().request_bytes() };
        let before = client.queued_bytes.replace(bytes);
        self.0.queued_bytes.set(self.0.queued_bytes.get() - before + bytes);
        self.requeue(before, bytes);
    }

    /// Replaces a part of the queued bytes of all threads. Wakes all connections if they may read again.
    fn requeue(&self, before: usize, after: usize) {
        if self.0.limits.queued_bytes_max.is_some_and(|max| self.0.neighbours.census.requeue(before, after, max)) {
            self.resume();
            self.0.neighbours.resume_others();
        }
    }

    /// Frees the seat and the queued bytes of a connection of any thread. The node has taken its `Input::Closed`.
    pub(crate) fn release(&self, connection: ConnectionId) {
        self.requeue(self.0.neighbours.census.release(connection).queued_bytes, 0);
    }

    fn resume(&self) {
        self.0.open.borrow().values().for_each(|client| client.reader.ring());
    }

    /// Notes that a client is no stranger any more, so that no new connection takes its place.
    fn recognise(&self, client: &Client) {
        if !client.known.replace(true) {
            client.place.take();
            self.0.neighbours.census.recognise(client.id);
        }
    }

    fn is_full(&self) -> bool {
        self.0.limits.queued_bytes_max.is_some_and(|max| self.0.neighbours.census.queued_bytes() >= max)
    }

    /// Whether the connection may read: it is below its own bound, and all connections together are below theirs.
    fn reads(&self, connection: &Connection) -> bool {
        connection.wants_bytes() && (!self.is_full() || connection.has_claimed())
    }

    /// Registers a new connection, and closes an old one if necessary. `None` if a bound is reached, or the broker stops.
    fn enter(&self, from: String, listener: ListenerId, now: Instant) -> Option<Rc<Client>> {
        if self.0.is_closed.get() {
            return None;
        }
        let (id, evicted) = match self.0.neighbours.census.enter(self.0.neighbours.own, address_of(&from), &self.0.limits) {
            Ok(seated) => seated,
            Err(Full::Address) => {
                self.0.counters.note(|counters| counters.refused_for_address += 1);
                self.complain(&from, "too many connections from its address");
                return None;
            }
            Err(Full::Broker) => {
                self.0.counters.note(|counters| counters.refused_for_all += 1);
                self.complain(&from, "too many connections");
                return None;
            }
        };
        self.evict(evicted);
        self.0.counters.note(|counters| counters.connections_accepted += 1);
        let ip = from.parse::<SocketAddr>().ok().map(|from| from.ip());
        let mut connection = Connection::by(listener, ip, self.0.limits.request_bytes_max);
        connection.require_login(&self.0.reception, now);
        let client = Rc::new(Client {
            id,
            from,
            connection: RefCell::new(connection),
            asked: RefCell::default(),
            queued_bytes: Cell::new(0),
            gone: Cell::new(false),
            known: Cell::new(false),
            place: RefCell::new(None),
            is_busy: Cell::new(false),
            pause: Cell::new(None),
            heard: Cell::new(now),
            frame: Cell::new(Some((now, 0))),
            write: Cell::new(None),
            reader: Bell::default(),
            writer: Bell::default(),
        });
        self.0.open.borrow_mut().insert(id, client.clone());
        self.0.inbox.send(Input::Opened { connection: id });
        Some(client)
    }

    /// Closes a stranger that has lost its seat, on whichever thread it is.
    fn evict(&self, stranger: Option<ConnectionId>) {
        let Some(stranger) = stranger else { return };
        self.0.counters.note(|counters| counters.sent_away += 1);
        match self.0.neighbours.census.thread_of(stranger) {
            thread if thread == self.0.neighbours.own => self.with(stranger, |client| self.leave(client, EVICTED)),
            thread => self.0.neighbours.send(thread, vec![Order::Evict(stranger)]),
        }
    }

    /// Logs that the broker disconnects a client, at most [`COMPLAINTS_MAX`] times between two sweeps.
    fn complain(&self, from: &str, reason: &str) {
        let before = self.0.complaints.replace(self.0.complaints.get() + 1);
        if before < COMPLAINTS_MAX {
            info!(self.0.log, "the broker disconnects a client"; "from" => from, "reason" => reason);
        }
    }

    /// The reason to disconnect a client that is idle or too slow.
    fn wasted(&self, client: &Client, now: Instant) -> Option<&'static str> {
        let ms_since = |since: Instant| now.since_us(since) / 1000;
        let idle_ms_max = self.0.limits.idle_ms_max.unwrap_or(u64::MAX);
        let connection = client.connection.borrow();
        if client.write.get().is_some_and(|since| ms_since(since) > WRITE_MS_MAX) {
            return Some("it does not read its replies");
        }
        if connection.is_login_overdue(now) {
            return Some("its SASL login takes too long");
        }
        // While the broker does not read, the client is not late.
        if client.is_busy.get() || !self.reads(&connection) {
            return None;
        }
        let late = |(since, bytes)| ms_since(since) > FRAME_MS_MAX.min(idle_ms_max) + bytes / FRAME_BYTES_PER_MS_MIN;
        if client.frame.get().is_some_and(late) {
            return Some("a request takes too long to arrive");
        }
        (connection.is_idle() && ms_since(client.heard.get()) > idle_ms_max).then_some("it was idle too long")
    }

    /// Frees the buffers of connections that were silent since the last sweep. In a large cluster, most connections are silent most of the time.
    fn rest_silent(&self, now: Instant) {
        for client in self.0.open.borrow().values() {
            if now.since_us(client.heard.get()) >= SWEEP_MS * 1000 {
                client.connection.borrow_mut().rest();
            }
        }
    }

    fn sum_up_complaints(&self) {
        let unsaid = self.0.complaints.replace(0).saturating_sub(COMPLAINTS_MAX);
        if unsaid > 0 {
            info!(self.0.log, "the broker disconnected {} more clients", unsaid);
        }
    }

    /// Closes a connection; idempotent.
    fn leave(&self, client: &Client, reason: &str) {
        if !client.gone.replace(true) {
            debug!(self.0.log, "connection closed"; "from" => &client.from, "reason" => reason);
            self.0.open.borrow_mut().remove(&client.id);
            let bytes = client.connection.borrow().handed_bytes();
            let remains = Remains { bytes, queued_bytes: bytes.min(client.queued_bytes.get()) };
            self.requeue(0, remains.queued_bytes);
            self.count(client);
            self.0.neighbours.census.leave(client.id, remains);
            self.0.inbox.send(Input::Closed { connection: client.id });
            client.reader.ring();
            client.writer.ring();
        }
    }
}

/// The client's address without its port.
fn address_of(from: &str) -> &str {
    from.rsplit_once(':').map_or(from, |(address, _)| address)
}

async fn accept<H: Host>(clients: Clients, host: H, id: ListenerId, mut listener: H::Listener) {
    loop {
        match host.accept(&mut listener).await {
            Ok((reader, writer, from)) => admission::admit(&clients, &host, id, (reader, writer), from).await,
            Err(error) => {
                warn!(clients.0.log, "the broker can't accept a connection"; "error" => %error);
                clients.evict(clients.0.neighbours.census.evict());
                host.sleep_until(host.now().monotonic.plus_ms(ACCEPT_PAUSE_MS)).await;
            }
        }
    }
}

async fn write<H: Host>(clients: Clients, host: H, mut writer: H::Writer, client: Rc<Client>) {
    let reason = loop {
        let next = poll_fn(|cx| {
            client.writer.listen(cx);
            let mut connection = client.connection.borrow_mut();
            if client.gone.get() {
                return Poll::Ready(Err("closed here"));
            }
            if let Some(reason) = connection.finished() {
                return Poll::Ready(Err(reason));
            }
            if connection.has_writes() { Poll::Ready(Ok(connection.take_writes())) } else { Poll::Pending }
        });
        let slices = match next.await {
            Ok(slices) => slices,
            Err(reason) => break reason.to_string(),
        };
        client.write.set(Some(host.now().monotonic));
        let bytes: usize = slices.iter().map(Bytes::len).sum();
        let mut writing = pin!(writer.write_all(slices));
        let written = poll_fn(|cx| {
            client.writer.listen(cx);
            if client.gone.get() { Poll::Ready(None) } else { writing.as_mut().poll(cx).map(Some) }
        });
        match written.await {
            None => break "closed here".to_string(),
            Some(Ok(())) => {
                client.write.set(None);
                clients.0.counters.note(|counters| counters.bytes_out += bytes as u64);
                client.connection.borrow_mut().wrote();
            }
            Some(Err(error)) => break error.to_string(),
        }
        client.heard.set(host.now().monotonic);
        client.reader.ring();
    };
    clients.leave(&client, &reason);
}

async fn sweep<H: Host>(clients: Clients, host: H) {
    loop {
        host.sleep_until(host.now().monotonic.plus_ms(SWEEP_MS)).await;
        clients.sum_up_complaints();
        let now = host.now().monotonic;
        let wasteful: Vec<(Rc<Client>, &'static str)> = {
            let open = clients.0.open.borrow();
            open.values().filter_map(|client| Some((client.clone(), clients.wasted(client, now)?))).collect()
        };
        for (client, reason) in wasteful {
            clients.0.counters.note(|counters| counters.sent_away += 1);
            clients.complain(&client.from, reason);
            clients.leave(&client, reason);
        }
        clients.rest_silent(now);
        clients.0.reception.sum_up_failures(now);
    }
}

#[cfg(test)]
mod tests;
