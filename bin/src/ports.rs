//! [`Ports`]: binds a broker's listeners, and assigns each one to the thread of the broker's main loop or to the network threads.
//!
//! For a listener that is assigned to the network threads, the first network thread accepts all connections. It distributes
//! them round-robin over all network threads.

use crate::configuration::{Address, NodeConfiguration};
use crate::host::TokioHost;
use crate::sockets::{Arrival, Listener, PeerTls};
use crate::threads::{NetworkThreads, Plan};
use crate::tls::ListenerCredentials;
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
    /// One starter for each network thread.
    pub starters: Vec<ShardStarter>,
}

impl Ports {
    /// Binds all listeners. No connection is served before the node starts. The error is a sentence.
    pub async fn bind(
        node: &NodeConfiguration,
        host: &TokioHost,
        credentials: &ListenerCredentials,
        (plan, threads): (Plan, &NetworkThreads),
    ) -> Result<Ports, String> {
        let mut clients = Vec::new();
        let mut shares: Vec<Vec<_>> = (0..threads.count()).map(|_| Vec::new()).collect();
        for ((id, listener), credentials) in (0..).map(ListenerId).zip(&node.clients).zip(&credentials.clients) {
            let port = bind(&listener.address).await?;
            if credentials.is_none() && !plan.serves_plain {
                clients.push(Some(Listener::Plain(port)));
                continue;
            }
            let mut senders = Vec::new();
            for share in &mut shares {
                let (sender, arrivals) = mpsc::channel(ARRIVALS_MAX);
                share.push((id, Listener::Share(arrivals, credentials.clone())));
                senders.push(sender);
            }
            let port = port.into_std().map_err(|error| cannot_listen(&listener.address, &error))?;
            threads.spawn(0, async move || deal(TcpListener::from_std(port).expect("the runtime takes a socket"), senders).await);
            clients.push(None);
        }
        let peers = match (&node.peers, &credentials.peers) {
            (Some(address), Some(tls)) => Some(Listener::Pumped(bind(address).await?, PeerTls(tls.clone(), threads.clone()))),
            (Some(address), None) => Some(Listener::Plain(bind(address).await?)),
            (None, _) => None,
        };
        let starter = |(thread, listeners)| -> ShardStarter {
            let (host, threads) = (host.clone(), threads.clone());
            Box::new(move |shard: Shard| threads.spawn(thread, async move || shard.serve(&host, listeners)))
        };
        Ok(Ports { clients, peers, starters: shares.into_iter().enumerate().map(starter).collect() })
    }
}

async fn bind(address: &Address) -> Result<TcpListener, String> {
    TcpListener::bind(address.to_bind()).await.map_err(|error| cannot_listen(address, &error))
}

fn cannot_listen(address: &Address, error: &std::io::Error) -> String {
    format!("listeners: the broker can't listen on {}: {error}.", address.to_bind())
}

/// A thread hears of a failure, too: it logs it, and closes a stranger to free a file handle.
async fn deal(port: TcpListener, threads: Vec<mpsc::Sender<Arrival>>) {
    for thread in threads.iter().cycle() {
        let arrival = port.accept().await.and_then(|(socket, from)| Ok((socket.into_std()?, from)));
        let has_failed = arrival.is_err();
        if thread.send(arrival).await.is_err() {
            return;
        }
        if has_failed {
            tokio::time::sleep(ACCEPT_PAUSE).await;
        }
    }
}
