//! [`NodeSettings`] and [`Node::start`]: set up a broker's main loop (the *node*), and start its connections.

use super::remote::NoStore;
use super::{Machine, Node};
use crate::chronicle::Chronicle;
use crate::client::{ClientThreads, Setup, ShardStarter};
use crate::client_limits::ClientLimits;
use crate::host::Host;
use crate::inbox::{Inbox, InboxReceiver};
use crate::metrics::Watch;
use crate::peer::{PeerBook, Peers};
use crate::reception::{Reception, ReceptionSettings};
use crate::topology::Topology;
use ottla_core::Broker;
use ottla_core::ids::ListenerId;
use ottla_core::output::Outputs;
use slog::{Logger, o};
use std::sync::Arc;

/// The parts of a node besides its host and its broker.
pub struct NodeSettings<H: Host> {
    /// Clients connect here: one for each of [`ottla_core::BrokerConfig::listeners`], in its order. `None` if network threads serve it.
    pub clients: Vec<Option<H::Listener>>,
    /// One starter for each network thread.
    pub threads: Vec<ShardStarter>,
    /// Other brokers connect here. A cluster of one broker needs no listener.
    pub peers: Option<H::Listener>,
    /// The other brokers.
    pub book: PeerBook,
    /// Limits of client connections.
    pub limits: ClientLimits,
    /// Settings of logins and new connections.
    pub reception: ReceptionSettings,
    /// The broker's log.
    pub log: Logger,
    /// The audit log.
    pub audit: Logger,
}

impl<H: Host> Node<H> {
    /// Starts the connections of a recovered broker; its first outputs go out in the first round. `disk` reports completions to `inbox`.
    pub fn start(
        host: H,
        broker: (Broker, Outputs),
        disk: H::Disk,
        inbox: (Inbox, InboxReceiver),
        settings: NodeSettings<H>,
    ) -> Node<H> {
        Node::start_in((Topology::with_secret(&settings.book.secret), None), host, broker, disk, inbox, settings)
    }

    /// The same in any topology. `inter_broker` gives the connections that other brokers open to the inter-broker listener.
    pub fn start_in(
        topology: (Topology, Option<H::Listener>),
        host: H,
        (broker, first): (Broker, Outputs),
        disk: H::Disk,
        inbox: (Inbox, InboxReceiver),
        settings: NodeSettings<H>,
    ) -> Node<H> {
        Node::start_with(topology, host, (Box::new(broker), first), disk, inbox, settings)
    }
}

impl<H: Host, M: Machine> Node<H, M> {
    /// As [`Node::start_in`], with any holder of the broker.
    pub fn start_with(
        (topology, inter_broker): (Topology, Option<H::Listener>),
        host: H,
        (broker, first): (M, Outputs),
        disk: H::Disk,
        (sender, inbox): (Inbox, InboxReceiver),
        settings: NodeSettings<H>,
    ) -> Self {
        let component = |name: &'static str| settings.log.new(o!("component" => name));
        let (book, log) = (&settings.book, component("clients"));
        let reception = Arc::new(Reception::new(settings.reception, book.seed, log.clone(), settings.audit.clone()));
        let setup = Setup { inbox: sender.clone(), limits: settings.limits, log, reception: reception.clone() };
        let clients = ClientThreads::start(&host, setup, settings.threads);
        let remote = Box::new(NoStore(sender.clone()));
        let peers = Peers::in_topology(topology, settings.book, sender, component("peers"));
        let chronicle = Chronicle::new(&settings.log);
        peers.serve_admins(clients.home.clone(), settings.clients.len());
        let own = (0..).map(ListenerId).zip(settings.clients).filter_map(|(id, listener)| Some((id, listener?)));
        clients.home.serve(&host, own.collect());
        peers.serve(&host, settings.peers);
        inter_broker.into_iter().for_each(|listener| peers.serve_inter_broker(&host, listener));
        let watch = Watch::default();
        Node {
            host,
            broker,
            disk,
            inbox,
            remote,
            alarm: Default::default(),
            clients,
            reception,
            peers,
            outputs: first,
            disk_ops: Vec::new(),
            watch,
            chronicle,
            audit: settings.audit,
            stores: None,
            shards: None,
            open_controllers: Default::default(),
            timeline: Box::new(|_| ()),
        }
    }
}
