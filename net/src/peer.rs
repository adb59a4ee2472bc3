//! [`Peers`]: the connections to the other brokers (peers). A broker opens two to each peer: one for control messages and one for
//! data.
//!
//! Each broker connects to every other one, and sends its messages only on the connections that it has opened. On the connections
//! that it has accepted, it receives messages and sends only heartbeats. This module does not know the content of frames. It may
//! lose frames, but never damages them or reorders them within a *class* (control or data).
//! - A connection carries frames only after both brokers have authenticated (`handshake.rs`): right cluster, right broker, known
//!   version.
//! - A new accepted connection of a peer and class replaces the earlier one, so that frames of an earlier process never follow
//!   those of a later one.
//! - If two processes claim the same broker id, this broker accepts the one at the address in `controller.quorum.voters`. It
//!   refuses the other one.
//! - The broker's state machine receives `PeerUp` when both classes are connected, and `PeerDown` when one breaks. Then this
//!   broker reconnects both.
//! - At most [`PEER_OUTBOX_BYTES_MAX`](crate::limits::PEER_OUTBOX_BYTES_MAX) bytes wait for each connection. Beyond that, its
//!   queue drops frames. Once the queue is empty, the state machine receives `PeerDown` and `PeerUp`, so that raft probes for the
//!   missing entries.
//!
//! `topology.rs` says which listener a connection uses, and when a peer opens it in this node's place.
//!
//! Brokers send heartbeats on these connections, because TCP alone would take minutes to detect a network partition.

mod accepting;
mod directory;
mod gateway;
mod route;

pub use directory::identity_at;
pub use gateway::{Gateway, GatewaySettings, Question, Ticket};

use crate::bell::Bell;
use crate::client::Clients;
use crate::complaints::Complaints;
use crate::handshake::Stream;
use crate::hello::{Hello, Role, Versions, is_same_cluster};
use crate::host::{Host, Reader, Writer, within};
use crate::inbox::Inbox;
use crate::limits::{
    HANDSHAKES_PER_PEER_MAX, HELLO_MS_MAX, PEER_PING_MS, PEER_RETRY_MS_MAX, PEER_RETRY_MS_MIN, PEER_SILENCE_MS_MAX,
    PEER_UNREAD_BYTES_MAX, STRANGERS_MAX,
};
use crate::metrics::PeerMetrics;
use crate::outbox::Outbox;
use crate::secret::{Purpose, Secret};
use crate::strangers::Strangers;
use crate::topology::{PeerListener, Topology, Unproven};
use crate::voter_addresses::VoterAddresses;
use accepting::{accept, receive_all};
use bytes::Bytes;
use core::cell::{Cell, RefCell};
use core::future::{Future, pending, poll_fn};
use core::pin::pin;
use core::task::Poll;
use futures_util::future::select;
use ottla_core::ids::{BrokerId, ClusterBirth, ListenerId};
use ottla_core::input::Input;
use ottla_core::output::PeerClass;
use ottla_core::raft::is_only_metadata;
use ottla_core::time::Instant;
use route::{Connections, Returns};
use slog::{Logger, info, warn};
use std::collections::BTreeMap;
use std::rc::Rc;

/// Milliseconds after which received data proves that a process is alive: by then, this broker has read all that a dead process had sent.
const SURELY_ALIVE_MS: u64 = 250;
/// Milliseconds between two checks whether a process is alive.
const LOOK_MS: u64 = 10;

/// This broker's identity and the addresses of the others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerBook {
    /// Brokers of another cluster are refused.
    pub cluster_id: String,
    /// This broker.
    pub broker: BrokerId,
    /// A random number of this process.
    pub boot: u64,
    /// The birth number of the cluster that the data folder belongs to; 0 for an empty folder.
    pub birth: ClusterBirth,
    /// Secret randomness for handshakes.
    pub seed: [u64; 4],
    /// The secret of the cluster. Without one, this broker accepts connections from the addresses of `peers` only.
    pub secret: Secret,
    /// The other brokers of `controller.quorum.voters` and their addresses, `host:port`. The core names further ones later.
    pub peers: Vec<(BrokerId, String)>,
    /// Addresses of controllers whose ids this broker does not know.
    pub bootstrap: Vec<String>,
    /// Where the others reach this broker.
    pub address: String,
}

/// All links of a broker; cheap to clone.
#[derive(Clone)]
pub struct Peers(Rc<Links>);

struct Links {
    book: PeerBook,
    topology: Topology,
    inbox: Inbox,
    log: Logger,
    links: RefCell<BTreeMap<BrokerId, Rc<Link>>>,
    /// The finalized level of the cluster.
    level: Cell<u16>,
    /// Who serves Admin clients that connect to this port (KIP-919), and as which listener.
    admins: RefCell<Option<(Clients, ListenerId)>>,
    /// Takes the visits of other brokers' consoles.
    entrance: RefCell<Option<Rc<gateway::Entrance>>>,
    /// The birth number of the cluster, from the data folder or from the first broker that has one.
    birth: Cell<ClusterBirth>,
    /// Accepted streams without a hello.
    strangers: Strangers,
    /// The same for connections from the addresses of brokers, so that a flood from elsewhere can't close them.
    neighbours: Strangers,
    addresses: RefCell<VoterAddresses>,
    complaints: Complaints,
    random: Secret,
    hellos: Cell<u64>,
    bytes_in: Cell<u64>,
    bytes_out: Cell<u64>,
    frames_dropped: Cell<u64>,
    handshakes_failed: Cell<u64>,
}

struct Link {
    /// The peer's controller listener; empty if it has none.
    address: RefCell<String>,
    /// Its inter-broker listener, and the address from which it has connected, if it has no controller listener.
    inter_broker: RefCell<String>,
    source: RefCell<String>,
    /// The address that the peer gave as its own when it answered at a bootstrap address.
    bootstrap_alias: RefCell<Option<String>>,
    /// The cluster's metadata lists the peer as a broker.
    is_broker: Cell<bool>,
    /// The present connections to the peer must carry no records.
    is_only_for_metadata: Cell<bool>,
    /// The peer's last hello has said that it admits any program as a broker.
    is_open_to_all: Cell<bool>,
    returns: Returns,
    standing: Cell<Standing>,
    control: Outbox,
    data: Outbox,
    /// Accepted streams of the peer.
    control_in: Incoming,
    data_in: Incoming,
    /// Bytes of frames that wait in the node's inbox.
    unread: Cell<usize>,
    /// The process that answers at the peer's address, while this broker is connected to it.
    answering: Cell<Option<Process>>,
    /// Time of the last data from that process.
    heard: Cell<Instant>,
    /// Rings when `answering` may be of another cluster.
    parting: Bell,
}

/// Why this broker has a link.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Standing {
    /// `controller.quorum.voters` names the peer. That address holds, whatever the peer says.
    Configured,
    /// The core has named the peer.
    Member,
    /// The peer has connected, or it has left the cluster. The link ends when it breaks.
    Guest,
}

/// One life of a broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Process {
    boot: u64,
    birth: ClusterBirth,
}

/// The current accepted stream of a peer and class.
struct Incoming {
    generation: Cell<u64>,
    process: Cell<Option<Process>>,
    bell: Bell,
    /// Streams with the hello of this peer that have not authenticated yet.
    strangers: Strangers,
}

impl Peers {
    /// Links to all peers in the book. [`Peers::serve`] connects them.
    #[must_use]
    pub fn new(book: PeerBook, inbox: Inbox, log: Logger) -> Peers {
        Peers::in_topology(Topology::with_secret(&book.secret), book, inbox, log)
    }

    pub(crate) fn in_topology(topology: Topology, book: PeerBook, inbox: Inbox, log: Logger) -> Peers {
        let links =
            RefCell::new(book.peers.iter().map(|(peer, address)| (*peer, Link::new(address, Standing::Configured))).collect());
        Peers(Rc::new(Links {
            addresses: RefCell::new(VoterAddresses::new(book.peers.iter().map(|(_, address)| address).chain([&book.address]))),
            level: Cell::new(0),
            admins: RefCell::new(None),
            entrance: RefCell::new(None),
            random: Secret::of_seed(book.seed),
            birth: Cell::new(book.birth),
            book,
            topology,
            inbox,
            log,
            links,
            strangers: Strangers::new(STRANGERS_MAX),
            neighbours: Strangers::new(STRANGERS_MAX),
            complaints: Complaints::default(),
            hellos: Cell::new(0),
            bytes_in: Cell::new(0),
            bytes_out: Cell::new(0),
            frames_dropped: Cell::new(0),
            handshakes_failed: Cell::new(0),
        }))
    }

    /// Connects to all peers and, with a listener, accepts connections.
    pub fn serve<H: Host>(&self, host: &H, listener: Option<H::Listener>) {
        if let Some(listener) = listener {
            host.spawn(accept(self.clone(), host.clone(), listener, PeerListener::Controller));
        }
        for (peer, link) in self.0.links.borrow().iter() {
            host.spawn(dial(self.clone(), host.clone(), *peer, link.clone()));
        }
        host.spawn(directory::seek(self.clone(), host.clone()));
    }

    /// Accepts the connections that brokers open to the inter-broker listener.
    pub(crate) fn serve_inter_broker<H: Host>(&self, host: &H, listener: H::Listener) {
        host.spawn(accept(self.clone(), host.clone(), listener, PeerListener::InterBroker));
    }

    fn has_controller_listener(&self) -> bool {
        !self.0.book.address.is_empty() || self.0.topology.inter_broker.is_none()
    }

    /// Hands Admin clients that connect to the brokers' port to `clients`, which has so many listeners of its own.
    pub(crate) fn serve_admins(&self, clients: Clients, listeners: usize) {
        let listener = ListenerId(listeners.try_into().expect("a broker has few listeners"));
        self.0.admins.replace(Some((clients, listener)));
    }

    pub(crate) fn secret(&self) -> &Secret {
        &self.0.book.secret
    }

    /// Puts a frame into an outbox. Drops it while the peer is not connected.
    pub fn send(&self, to: BrokerId, class: PeerClass, frame: Vec<Bytes>) {
        let bytes: usize = frame.iter().map(Bytes::len).sum();
        let link = self.link(to).filter(|link| !link.is_only_for_metadata.get() || is_only_metadata(&frame.concat().into()));
        if link.is_some_and(|link| link.outbox(class).push(frame)) {
            self.0.bytes_out.set(self.0.bytes_out.get() + bytes as u64);
        } else {
            self.0.frames_dropped.set(self.0.frames_dropped.get() + 1);
        }
    }

    /// The metrics of all links.
    pub(crate) fn metrics(&self) -> PeerMetrics {
        let links = self.0.links.borrow();
        let connected = links.values().filter(|link| link.control.is_open() && link.data.is_open());
        PeerMetrics {
            peers: links.len() as u64,
            connected: connected.count() as u64,
            bytes_out: self.0.bytes_out.get(),
            bytes_in: self.0.bytes_in.get(),
            frames_dropped: self.0.frames_dropped.get(),
            handshakes_failed: self.0.handshakes_failed.get(),
        }
    }

    /// The connected peers whose controller listeners admit any program as a broker.
    pub(crate) fn open_controllers(&self) -> Vec<BrokerId> {
        let links = self.0.links.borrow();
        links.iter().filter(|(_, link)| link.is_open_to_all.get() && link.control.is_open()).map(|(peer, _)| *peer).collect()
    }

    /// The node has taken a frame of `bytes` out of the inbox.
    pub fn taken(&self, from: BrokerId, bytes: usize) {
        self.0.bytes_in.set(self.0.bytes_in.get() + bytes as u64);
        if let Some(link) = self.link(from) {
            let before = link.unread.replace(link.unread.get().saturating_sub(bytes));
            if before >= PEER_UNREAD_BYTES_MAX {
                link.control_in.bell.ring();
                link.data_in.bell.ring();
            }
        }
    }

    /// Sets the birth number of this broker's cluster, and closes connections to brokers of another one.
    pub fn belong(&self, birth: ClusterBirth) {
        if self.0.birth.replace(birth) == ClusterBirth(0) {
            info!(self.0.log, "this broker joined the cluster"; "birth_number" => birth.0);
        }
        for link in self.0.links.borrow().values() {
            link.parting.ring();
            let is_foreign = |process: Process| !is_same_cluster(process.birth, birth);
            [&link.control_in, &link.data_in].into_iter().for_each(|incoming| _ = incoming.end_if(is_foreign));
        }
    }

    /// A broker with an empty data folder joins the cluster of the first broker that knows a birth number.
    fn met(&self, birth: ClusterBirth) {
        if self.0.birth.get() == ClusterBirth(0) && birth != ClusterBirth(0) {
            self.belong(birth);
        }
    }

    fn hello(&self, class: PeerClass, to: BrokerId) -> Hello {
        let (book, number) = (&self.0.book, self.0.hellos.get());
        self.0.hellos.set(number + 1);
        let random = self.0.random.proof(Purpose::Random, &[&number.to_le_bytes()]);
        let topology = &self.0.topology;
        let served = topology.inter_broker.as_ref().filter(|_| topology.needs_inter_broker || !self.has_controller_listener());
        Hello {
            inter_broker: served.map(|listener| listener.address.clone()).unwrap_or_default(),
            role: match (topology.is_broker, topology.needs_inter_broker) {
                (false, _) => Role::Controller,
                (true, false) => Role::Broker,
                (true, true) => Role::GuardedBroker,
            },
            needs_return: topology.needs_return() && self.has_controller_listener(),
            is_open_to_all: topology.controller.unproven == Unproven::Brokers && !book.address.is_empty(),
            boot: book.boot,
            birth: self.0.birth.get(),
            random: *random.first_chunk().expect("a proof is longer"),
            has_secret: !book.secret.is_none(),
            address: book.address.clone(),
            versions: Versions::at(self.0.level.get()),
            ..Hello::new(class, book.broker, to, book.cluster_id.clone())
        }
    }

    fn link(&self, peer: BrokerId) -> Option<Rc<Link>> {
        self.0.links.borrow().get(&peer).cloned()
    }
}

impl Link {
    fn new(address: &str, standing: Standing) -> Rc<Link> {
        Rc::new(Link {
            address: RefCell::new(address.to_owned()),
            inter_broker: RefCell::default(),
            source: RefCell::default(),
            bootstrap_alias: RefCell::default(),
            is_broker: Cell::new(false),
            is_only_for_metadata: Cell::new(false),
            is_open_to_all: Cell::new(false),
            returns: Returns::default(),
            standing: Cell::new(standing),
            control: Outbox::default(),
            data: Outbox::default(),
            control_in: Incoming::new(),
            data_in: Incoming::new(),
            unread: Cell::new(0),
            answering: Cell::new(None),
            heard: Cell::new(Instant(0)),
            parting: Bell::default(),
        })
    }

    fn outbox(&self, class: PeerClass) -> &Outbox {
        match class {
            PeerClass::Control => &self.control,
            PeerClass::Data => &self.data,
        }
    }
    fn incoming(&self, class: PeerClass) -> &Incoming {
        match class {
            PeerClass::Control => &self.control_in,
            PeerClass::Data => &self.data_in,
        }
    }

    /// Notes the process that answers at the peer's address, and closes connections from other processes with the same id.
    fn answers<H: Host>(&self, peers: &Peers, host: &H, peer: BrokerId, hello: &Hello) {
        self.heard.set(host.now().monotonic);
        self.answering.set(Some(Process { boot: hello.boot, birth: hello.birth }));
        let is_other = |process: Process| process.boot != hello.boot;
        if self.control_in.end_if(is_other) | self.data_in.end_if(is_other) {
            warn!(
                peers.0.log,
                "a new process identifies itself as broker {}, so this broker disconnected the previous process; \
                 if both still run, give each its own node.id",
                peer.0
            );
        }
        peers.met(hello.birth);
    }

    /// Whether another process than this one is the peer. A restarted broker may connect as soon as its earlier process is gone: when that
    /// one's connections close, or when its heartbeats stop.
    async fn is_other_alive<H: Host>(&self, host: &H, boot: u64) -> bool {
        let since = host.now().monotonic;
        while self.answering.get().is_some_and(|process| process.boot != boot) {
            if self.heard.get() > since.plus_ms(SURELY_ALIVE_MS) {
                return true;
            }
            if host.now().monotonic > since.plus_ms(SURELY_ALIVE_MS + 2 * PEER_PING_MS) {
                return false;
            }
            host.sleep_until(host.now().monotonic.plus_ms(LOOK_MS)).await;
        }
        false
    }
}

impl Incoming {
    fn new() -> Incoming {
        let strangers = Strangers::new(HANDSHAKES_PER_PEER_MAX);
        Incoming { generation: Cell::new(0), process: Cell::new(None), bell: Bell::default(), strangers }
    }

    /// Replaces the current stream. Returns the number of the new one.
    fn replace(&self, process: Option<Process>) -> u64 {
        self.process.set(process);
        self.generation.set(self.generation.get() + 1);
        self.bell.ring();
        self.generation.get()
    }

    /// Ends the stream if `is_it` holds for its process.
    fn end_if(&self, is_it: impl Fn(Process) -> bool) -> bool {
        let ends = self.process.get().is_some_and(is_it);
        if ends {
            self.replace(None);
        }
        ends
    }
}

/// The result of the task that ends first.
async fn first<T>(one: impl Future<Output = T> + Unpin, other: impl Future<Output = T> + Unpin) -> T {
    select(one, other).await.factor_first().0
}

/// Keeps the links to one peer: connects, sends until one link breaks, and reconnects.
async fn dial<H: Host>(peers: Peers, host: H, peer: BrokerId, link: Rc<Link>) {
    let (log, inbox) = (&peers.0.log, &peers.0.inbox);
    let link = &*link;
    let mut retry_ms = PEER_RETRY_MS_MIN;
    let mut told = String::new();
    loop {
        let route = peers.route(link);
        let (address, awaits_return) = (route.address.clone(), peers.awaits_return(&route));
        let broken = match within(&host, HELLO_MS_MAX, peers.connect(&host, peer, link)).await {
            None if awaits_return => "it does not connect to this node's controller listener".to_string(),
            None => format!("no answer within {HELLO_MS_MAX} ms"),
            Some(Err(reason)) => reason,
            Some(Ok(Connections { control, data, .. })) if control.theirs.boot != data.theirs.boot => {
                format!("two processes answer at this address as broker {}; each broker needs its own address", peer.0)
            }
            Some(Ok(Connections { control, data, returns })) => {
                info!(log, "connected to broker {}", peer.0; "address" => &address);
                link.answers(&peers, &host, peer, &control.theirs);
                link.is_only_for_metadata.set(control.is_only_for_metadata || data.is_only_for_metadata);
                link.is_open_to_all.set(control.theirs.is_open_to_all);
                link.control.open();
                link.data.open();
                inbox.send(Input::PeerUp { peer });
                let control = pin!(send(&peers, &host, peer, link, &link.control, control.stream));
                let data = pin!(send(&peers, &host, peer, link, &link.data, data.stream));
                let receiving = pin!(async {
                    let Some([control, data]) = returns else { return pending().await };
                    first(pin!(receive_all(&peers, &host, link, control)), pin!(receive_all(&peers, &host, link, data))).await;
                    "the connection was closed".to_string()
                });
                let reason = first(pin!(first(control, data)), pin!(first(pin!(parting(&peers, link)), receiving))).await;
                link.answering.set(None);
                link.control.shut();
                link.data.shut();
                (retry_ms, told) = (PEER_RETRY_MS_MIN, String::new());
                reason
            }
        };
        if broken != told {
            warn!(log, "broker {} can't be reached: {}", peer.0, broken; "address" => &address);
            inbox.send(Input::PeerDown { peer });
            told = broken;
        }
        if link.standing.get() == Standing::Guest {
            return peers.drop_link(peer);
        }
        if !awaits_return {
            host.sleep_until(host.now().monotonic.plus_ms(retry_ms)).await;
        }
        retry_ms = (retry_ms * 2).min(PEER_RETRY_MS_MAX);
    }
}

/// Ends when the peer turns out to be of another cluster.
async fn parting(peers: &Peers, link: &Link) -> String {
    poll_fn(|cx| {
        link.parting.listen(cx);
        let is_ours = link.answering.get().is_none_or(|process| is_same_cluster(process.birth, peers.0.birth.get()));
        if is_ours { Poll::Pending } else { Poll::Ready(()) }
    })
    .await;
    "its data is of another cluster with the same cluster.id".to_string()
}

/// Sends an outbox until the stream breaks; says why.
async fn send<H: Host>(peers: &Peers, host: &H, peer: BrokerId, link: &Link, outbox: &Outbox, stream: Stream<H>) -> String {
    let ((mut reader, mut writer), mut frames) = (host.offload(stream.reader, stream.writer), stream.frames);
    let heard = Cell::new(host.now().monotonic);
    let writing = async {
        loop {
            let payloads = within(host, PEER_PING_MS, outbox.next()).await.unwrap_or_else(|| vec![Vec::new()]);
            if let Err(error) = writer.write_frames(payloads).await {
                return error.to_string();
            }
            if outbox.has_lost() {
                warn!(peers.0.log, "this broker dropped messages to broker {}, which reads too slowly", peer.0);
                peers.0.inbox.send(Input::PeerDown { peer });
                peers.0.inbox.send(Input::PeerUp { peer });
            }
        }
    };
    let listening = async {
        loop {
            match reader.read_frame(&mut frames, || ()).await {
                Ok(_) => heard.set(host.now().monotonic),
                Err(reason) => return reason,
            }
            link.heard.set(heard.get());
        }
    };
    let waiting = silence(host, &heard);
    first(pin!(writing), pin!(first(pin!(listening), pin!(waiting)))).await
}

/// Ends when no data has arrived for [`PEER_SILENCE_MS_MAX`].
async fn silence<H: Host>(host: &H, heard: &Cell<Instant>) -> String {
    loop {
        let end = heard.get().plus_ms(PEER_SILENCE_MS_MAX);
        if host.now().monotonic >= end {
            return format!("no heartbeat for {PEER_SILENCE_MS_MAX} ms");
        }
        host.sleep_until(end).await;
    }
}

#[cfg(test)]
#[path = "peer_tests.rs"]
mod tests;
