//! [`Ports`]: binds a broker's listeners, and assigns each one to the thread of the broker's main loop or to the network threads.
//!
//! For a listener that is assigned to the network threads, the first network thread accepts all connections. It distributes
//! them round-robin over all network threads.

mod inter_broker;
mod wildcard;

pub use wildcard::{canonical, listen};

use crate::configuration::{Address, NodeConfiguration};
use crate::host::TokioHost;
use crate::sockets::{Arrival, Listener, PeerTls};
use crate::threads::{NetworkThreads, Plan};
use crate::tls::ListenerCredentials;
use inter_broker::Sorter;
use ottla_core::ids::ListenerId;
use ottla_net::{Shard, ShardStarter};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::mpsc;

/// Accepted sockets of one port that wait for one thread. Further ones wait in the kernel.
const ARRIVALS_MAX: usize = 4;
/// Pause after a failed accept.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// The bound ports, as the node wants them.
pub struct Ports {
    /// The listeners for clients; `None` for each that the network threads serve.
    pub clients: Vec<Option<Listener>>,
    /// The listener for other brokers.
    pub peers: Option<Listener>,
    /// The brokers that connect to the inter-broker listener, if this node expects them there.
    pub inter_broker: Option<Listener>,
    /// One starter for each network thread.
    pub starters: Vec<ShardStarter>,
}

impl Ports {
    /// Binds all listeners. No connection is served before the node starts. The error is a sentence.
    pub fn bind(
        node: &NodeConfiguration,
        host: &TokioHost,
        credentials: &ListenerCredentials,
        (plan, threads): (Plan, &NetworkThreads),
    ) -> Result<Ports, String> {
        let (mut clients, mut inter_broker) = (Vec::new(), None);
        let mut shares: Vec<Vec<_>> = (0..threads.count()).map(|_| Vec::new()).collect();
        for ((id, listener), credentials) in (0..).map(ListenerId).zip(&node.clients).zip(&credentials.clients) {
            let port = bind(node, &listener.address)?;
            let sorter = (node.serves_inter_broker() && node.inter_broker() == Some(id.0.into())).then(|| {
                let (sender, brokers) = mpsc::channel(ARRIVALS_MAX);
                inter_broker = Some(Listener::Brokers(brokers, credentials.clone().map(|tls| PeerTls(tls, threads.clone()))));
                Sorter::new(sender)
            });
            if credentials.is_none() && !plan.serves_plain {
                clients.push(Some(if sorter.is_some() {
                    let (sender, arrivals) = mpsc::channel(ARRIVALS_MAX);
                    tokio::task::spawn_local(deal(port, sorter, vec![sender]));
                    Listener::Share(arrivals, None)
                } else {
                    Listener::Plain(port)
                }));
                continue;
            }
            let mut senders = Vec::new();
            for share in &mut shares {
                let (sender, arrivals) = mpsc::channel(ARRIVALS_MAX);
                share.push((id, Listener::Share(arrivals, credentials.clone())));
                senders.push(sender);
            }
            let port = port.into_std().map_err(|error| cannot_listen(&listener.address, &error))?;
            threads.spawn(0, async move || {
                deal(TcpListener::from_std(port).expect("the runtime takes a socket"), sorter, senders).await
            });
            clients.push(None);
        }
        let peers = match (&node.peers, &credentials.peers) {
            (Some(address), Some(tls)) => Some(Listener::Pumped(bind(node, address)?, PeerTls(tls.clone(), threads.clone()))),
            (Some(address), None) => Some(Listener::Plain(bind(node, address)?)),
            (None, _) => None,
        };
        let starter = |(thread, listeners)| -> ShardStarter {
            let (host, threads) = (host.clone(), threads.clone());
            Box::new(move |shard: Shard| threads.spawn(thread, async move || shard.serve(&host, listeners)))
        };
        Ok(Ports { clients, peers, inter_broker, starters: shares.into_iter().enumerate().map(starter).collect() })
    }
}

fn bind(node: &NodeConfiguration, address: &Address) -> Result<TcpListener, String> {
    // Two listeners may share a port, one for IPv4 and one for IPv6 (KIP-797).
    let on_port = node.clients.iter().map(|at| &at.address).chain(&node.peers).filter(|other| other.port == address.port);
    let port = if on_port.count() > 1 { std::net::TcpListener::bind(address.to_bind()) } else { listen(address) };
    let port = port.and_then(|port| port.set_nonblocking(true).and_then(|()| TcpListener::from_std(port)));
    port.map_err(|error| cannot_listen(address, &error))
}

fn cannot_listen(address: &Address, error: &std::io::Error) -> String {
    format!("listeners: the broker can't listen on {}: {error}.", address.to_bind())
}

/// A thread hears of a failure, too: it logs it, and closes a stranger to free a file handle.
async fn deal(port: TcpListener, mut sorter: Option<Sorter>, threads: Vec<mpsc::Sender<Arrival>>) {
    for thread in threads.iter().cycle() {
        let accepted = match &mut sorter {
            Some(sorter) => sorter.accept(&port).await,
            None => port.accept().await,
        };
        let arrival = accepted.and_then(|(socket, from)| Ok((socket.into_std()?, from)));
        let has_failed = arrival.is_err();
        if thread.send(arrival).await.is_err() {
            return;
        }
        if has_failed {
            tokio::time::sleep(ACCEPT_PAUSE).await;
        }
    }
}
