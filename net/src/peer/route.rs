//! Opens the connections on which a node sends to a peer, through the listener that the [`Topology`] calls for.
//!
//! A node sends its records on the connections that it opens. So on an inter-broker listener, whose address may come from an
//! unprotected controller, the node that accepts must prove itself just as the one that connects.

use super::{Link, Peers};
use crate::bell::Bell;
use crate::handshake::Stream;
use crate::hello::{Hello, Role};
use crate::host::{Host, Reader};
use crate::topology::{PeerListener, Topology, Unproven};
use core::any::Any;
use core::cell::RefCell;
use core::future::poll_fn;
use core::task::Poll;
use futures_util::future::try_join;
use ottla_core::ids::BrokerId;
use ottla_core::output::PeerClass;

/// A listener of a peer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Route {
    pub(super) listener: PeerListener,
    pub(super) address: String,
    /// Only the metadata names this controller listener, and no key protects it. A controller may be open to all, so the peer
    /// gets records only with the certificate of a node.
    pub(super) is_doubtful: bool,
}

/// A connection after its handshake.
pub(super) struct Greeted<H: Host> {
    pub(super) stream: Stream<H>,
    pub(super) theirs: Hello,
    /// It must carry no records.
    pub(super) is_only_for_metadata: bool,
}

/// The connections to one peer.
pub(super) struct Connections<H: Host> {
    pub(super) control: Greeted<H>,
    pub(super) data: Greeted<H>,
    /// The peer sends on these, because it can't connect to this node.
    pub(super) returns: Option<[Greeted<H>; 2]>,
}

/// The return connections that a peer has opened, until this node sends on them. Each is a [`Greeted`] of the node's host.
#[derive(Default)]
pub(super) struct Returns {
    offered: RefCell<Vec<Box<dyn Any>>>,
    bell: Bell,
}

impl Route {
    /// Connects and authenticates. Goes on to the peer's inter-broker listener if either broker keeps records off this one.
    pub(super) async fn open<H: Host>(mut self, host: &H, topology: &Topology, mut ours: Hello) -> Result<Greeted<H>, String> {
        loop {
            let (auth, listener) = (topology.auth(self.listener)?, self.listener);
            let connected = match listener {
                PeerListener::Controller => host.connect(&self.address).await.map_err(|error| error.to_string()),
                PeerListener::InterBroker => {
                    let failed = |error| format!("its inter-broker listener {:?}: {error}", self.address);
                    host.connect_inter_broker(&self.address).await.map_err(failed)
                }
            };
            let mut stream = Stream::<H>::new(connected?);
            if listener == PeerListener::InterBroker && auth.key.is_none() && auth.unproven == Unproven::Nobody {
                let identity = stream.reader.handshake().await.map_err(|error| error.to_string())?;
                auth.check_certificate(ours.to, identity.as_deref())?;
            }
            (ours.has_secret, ours.has_login) = (!auth.key.is_none(), !auth.logins.is_empty());
            let (theirs, answer) = stream.exchange_hellos(&ours, &auth.key).await?;
            if listener == PeerListener::Controller && ours.must_use_inter_broker(&theirs) {
                if theirs.inter_broker.is_empty() {
                    return Err(NO_INTER_BROKER.to_string());
                }
                self = Route { listener: PeerListener::InterBroker, address: theirs.inter_broker, is_doubtful: false };
                continue;
            }
            // A node without a controller listener trusts the controllers that its configuration names, as in Kafka.
            if auth.admits_nobody() && !ours.address.is_empty() {
                auth.check_certificate(ours.to, None)?;
            }
            let mut is_only_for_metadata = topology.is_only_for_metadata(listener);
            if self.is_doubtful && theirs.role == Role::Controller {
                is_only_for_metadata = true;
            } else if self.is_doubtful {
                let identity = stream.reader.handshake().await.map_err(|error| error.to_string())?;
                auth.check_certificate(ours.to, identity.as_deref())?;
            }
            stream.prove(&ours, (&theirs, &answer), &auth.key).await.map_err(|reason| auth.explain(reason))?;
            return Ok(Greeted { stream, theirs, is_only_for_metadata });
        }
    }
}

/// The sentence in the logs of both brokers.
pub(super) const NO_INTER_BROKER: &str = "the two brokers have no listener in common that is safe enough for records; give all \
                                          nodes the same ottla.cluster.secret, listener protocols and release";

impl Link {
    /// Refuses a program that poses as a controller under the id of a broker, to get around the inter-broker listener.
    pub(super) fn check_role(&self, topology: &Topology, theirs: &Hello) -> Result<(), String> {
        if topology.needs_inter_broker && theirs.role == Role::Controller && self.is_broker.get() {
            return Err(format!("it is only a controller, but node {} is registered as a broker", theirs.from.0));
        }
        Ok(())
    }
}

impl Peers {
    /// The listener at which the peer takes connections.
    pub(super) fn route(&self, link: &Link) -> Route {
        let (topology, address) = (&self.0.topology, link.address.borrow().clone());
        if address.is_empty() {
            return Route {
                listener: PeerListener::InterBroker,
                address: link.inter_broker.borrow().clone(),
                is_doubtful: false,
            };
        }
        let demands_proof = topology.inter_broker.as_ref().is_some_and(|own| own.auth.has_proof());
        // With a controller listener, this node checks the peer when that one connects back.
        let is_unchecked = !self.has_controller_listener() && topology.controller.key.is_none();
        Route { listener: PeerListener::Controller, address, is_doubtful: demands_proof && is_unchecked && !self.names(link) }
    }

    /// Whether this node waits for the peer's return connections, and opens none.
    pub(super) fn awaits_return(&self, route: &Route) -> bool {
        route.listener == PeerListener::InterBroker && self.0.topology.needs_return() && self.has_controller_listener()
    }

    /// Connects both classes. Has no timeout.
    pub(super) async fn connect<H: Host>(&self, host: &H, peer: BrokerId, link: &Link) -> Result<Connections<H>, String> {
        let (route, topology) = (self.route(link), &self.0.topology);
        if self.awaits_return(&route) {
            return Ok(link.returns.take().await);
        }
        let open = |class, is_return| route.clone().open(host, topology, Hello { is_return, ..self.hello(class, peer) });
        let (control, data) = try_join(open(PeerClass::Control, false), open(PeerClass::Data, false)).await?;
        link.check_role(topology, &control.theirs)?;
        link.check_role(topology, &data.theirs)?;
        let returns = if control.theirs.needs_return && !self.has_controller_listener() {
            Some([open(PeerClass::Control, true).await?, open(PeerClass::Data, true).await?])
        } else {
            None
        };
        returns.iter().flatten().try_for_each(|greeted| link.check_role(topology, &greeted.theirs))?;
        Ok(Connections { control, data, returns })
    }
}

impl Returns {
    /// Keeps a connection. A peer opens the one for control messages first, which replaces those of earlier attempts.
    pub(super) fn offer<H: Host>(&self, greeted: Greeted<H>) {
        let (mut offered, place) = (self.offered.borrow_mut(), usize::from(greeted.theirs.class == PeerClass::Data));
        offered.truncate(place);
        if offered.len() == place {
            offered.push(Box::new(greeted));
            self.bell.ring();
        }
    }

    async fn take<H: Host>(&self) -> Connections<H> {
        poll_fn(|cx| {
            self.bell.listen(cx);
            if self.offered.borrow().len() == 2 { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
        let next = || *self.offered.borrow_mut().remove(0).downcast().expect("a node has one kind of host");
        Connections { control: next(), data: next(), returns: None }
    }
}
