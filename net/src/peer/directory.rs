//! Opens and closes connections to other brokers when they join or leave the cluster.
//!
//! A broker connects to the brokers that its state machine lists as members of the cluster. A new broker knows only bootstrap
//! addresses: it asks which broker listens at one of them, and connects to that broker. That broker connects back to the address
//! in the new broker's first message, although the new broker is not a member yet.

use super::{Link, Peers, Standing, dial, within};
use crate::handshake::Stream;
use crate::hello::Hello;
use crate::host::Host;
use crate::limits::{HELLO_MS_MAX, PEER_RETRY_MS_MAX};
use crate::voter_addresses::VoterAddresses;
use ottla_core::controller::ClusterState;
use ottla_core::ids::BrokerId;
use ottla_core::limits::BROKERS_MAX;
use ottla_core::output::PeerNews;
use std::rc::Rc;

/// The id and the cluster id of the broker at an address. Nothing proves them until the two brokers connect.
///
/// # Errors
/// Why no broker answers, as a sentence.
pub async fn identity_at<H: Host>(host: &H, me: BrokerId, address: &str) -> Result<(BrokerId, String), String> {
    hello_at(host, me, address).await.map(|hello| (hello.from, hello.cluster_id))
}

async fn hello_at<H: Host>(host: &H, me: BrokerId, address: &str) -> Result<Hello, String> {
    let asking =
        async { Stream::<H>::new(host.connect(address).await.map_err(|error| error.to_string())?).ask_identity(me).await };
    within(host, HELLO_MS_MAX, asking).await.ok_or_else(|| format!("no answer within {HELLO_MS_MAX} ms"))?
}

/// Connects to the bootstrap addresses whenever this broker has no connection at all. They replace those that it remembers, because
/// all nodes may have moved while the cluster was down.
pub(super) async fn seek<H: Host>(peers: Peers, host: H) {
    let book = &peers.0.book;
    for address in book.bootstrap.iter().cycle() {
        if peers.metrics().connected == 0
            && let Ok(Hello { from: peer, cluster_id, address: alias, .. }) = hello_at(&host, book.broker, address).await
            // A node of another cluster replaces no address. A new link to it reports the other cluster id in the log.
            && (cluster_id == book.cluster_id || peers.link(peer).is_none())
            && let Some(link) = peers.meet(&host, peer, address)
        {
            link.bootstrap_alias.replace(Some(alias));
        }
        host.sleep_until(host.now().monotonic.plus_ms(PEER_RETRY_MS_MAX)).await;
    }
}

impl Peers {
    /// Takes the core's news about the cluster.
    pub(crate) fn learn<H: Host>(&self, host: &H, news: &PeerNews, cluster: &ClusterState) {
        self.0.level.set(news.level);
        for link in news.gone.iter().filter_map(|peer| self.link(*peer)) {
            link.standing.set(Standing::Guest);
            link.is_broker.set(false);
        }
        let without_listener = cluster.profiles().filter(|(_, profile)| profile.address.is_empty() && !profile.is_controller);
        let brokers =
            without_listener.filter_map(|(peer, _)| self.meet_at(host, peer, "", &self.inter_broker_of(cluster, peer)?));
        for link in news.addresses.iter().filter_map(|(peer, address)| self.meet(host, *peer, address)).chain(brokers) {
            if link.standing.get() == Standing::Guest {
                link.standing.set(Standing::Member);
            }
        }
        for (peer, profile) in cluster.profiles() {
            self.link(peer).inspect(|link| link.is_broker.set(profile.is_broker));
        }
    }

    /// The address that a broker has registered for the inter-broker listener. A node that never connects there takes any
    /// address of the broker, for its log.
    fn inter_broker_of(&self, cluster: &ClusterState, peer: BrokerId) -> Option<String> {
        let (endpoints, own) = (&cluster.broker(peer)?.registration.endpoints, self.0.topology.inter_broker.as_ref());
        let at = endpoints.iter().find(|at| own.is_some_and(|own| own.name == at.name)).or(endpoints.first())?;
        Some(if at.host.contains(':') { format!("[{}]:{}", at.host, at.port) } else { format!("{}:{}", at.host, at.port) })
    }

    /// Whether this node's own settings name the peer, as a voter or by a bootstrap address.
    pub(super) fn names(&self, link: &Link) -> bool {
        let address = &*link.address.borrow();
        link.standing.get() == Standing::Configured
            || self.0.book.bootstrap.iter().chain(&*link.bootstrap_alias.borrow()).any(|named| named == address)
    }

    /// Whether a broker without a link may get one.
    pub(super) fn has_room_for(&self, peer: BrokerId, address: &str) -> bool {
        let is_other = peer != self.0.book.broker && (0..i32::MAX).contains(&peer.0);
        is_other && !address.is_empty() && self.0.links.borrow().len() < BROKERS_MAX
    }

    /// The link to a peer that listens at this address; a new one is that of a guest. A link that works keeps its address.
    pub(super) fn meet<H: Host>(&self, host: &H, peer: BrokerId, address: &str) -> Option<Rc<Link>> {
        self.meet_at(host, peer, address, "")
    }

    /// The same for a peer that may have only an inter-broker listener.
    pub(super) fn meet_at<H: Host>(&self, host: &H, peer: BrokerId, address: &str, inter_broker: &str) -> Option<Rc<Link>> {
        let (reachable, inter_broker) = if address.is_empty() { (inter_broker, inter_broker) } else { (address, "") };
        if let Some(link) = self.link(peer) {
            let may_change =
                link.standing.get() != Standing::Configured && link.answering.get().is_none() && !reachable.is_empty();
            // The metadata names a new inter-broker address only once.
            let has_moved = !inter_broker.is_empty() && link.inter_broker.replace(inter_broker.to_owned()) != inter_broker;
            if (may_change && link.address.replace(address.to_owned()) != address) || has_moved {
                self.list_addresses();
            }
            return Some(link);
        }
        let link = self.has_room_for(peer, reachable).then(|| Link::new(address, Standing::Guest))?;
        link.inter_broker.replace(inter_broker.to_owned());
        self.0.links.borrow_mut().insert(peer, link.clone());
        self.list_addresses();
        host.spawn(dial(self.clone(), host.clone(), peer, link.clone()));
        Some(link)
    }

    /// Ends the link of a guest with its accepted streams, so that its next hello makes a new one.
    pub(super) fn drop_link(&self, peer: BrokerId) {
        if let Some(link) = self.0.links.borrow_mut().remove(&peer) {
            link.control_in.replace(None);
            link.data_in.replace(None);
        }
        self.list_addresses();
    }

    /// Renews the addresses from which this broker accepts connections without a secret.
    pub(super) fn list_addresses(&self) {
        // The advertised address of a listener for clients may be that of a proxy, so it counts only if this node connects there.
        let dialled = |link: &Link| Some(self.route(link)).filter(|route| !self.awaits_return(route)).map(|route| route.address);
        let of_link = |link: &Rc<Link>| [dialled(link).unwrap_or_default(), link.source.borrow().clone()];
        let linked: Vec<String> = self.0.links.borrow().values().flat_map(of_link).collect();
        let all = linked.iter().chain([&self.0.book.address]);
        self.0.addresses.replace(VoterAddresses::new(all));
    }
}
