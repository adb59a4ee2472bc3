//! [`Gateway`]: lets the console of one broker act on every broker for a user who has logged in, without the user's password.
//!
//! A broker's web console reaches another broker over a *gateway connection*, separate from the connections for control messages
//! and data. The connecting broker proves that it belongs to the cluster, and names the console's user in a [`Visit`]. The other
//! broker accepts with an empty frame, or answers with its reason to refuse. The connection then carries either Kafka requests,
//! as for an ordinary client, or the console's queries (*questions*), one at a time. A broker keeps at most [`QUESTIONERS_MAX`]
//! connections for queries, and closes the oldest to make room.
//!
//! The gateway only carries the web console's queries between brokers: it knows neither their content nor HTTP. A broker that
//! runs without a gateway, as in the simulator, refuses connections from the consoles of other brokers.

use super::route::Route;
use super::{Peers, Standing, within};
use crate::client::Clients;
use crate::handshake::Stream;
use crate::hello::Hello;
use crate::host::Host;
use crate::limits::{HELLO_MS_MAX, QUESTION_BYTES_MAX, QUESTIONERS_MAX};
use crate::strangers::Strangers;
use crate::topology::Topology;
use crate::visit::{Errand, Visit};
use bytes::Bytes;
use core::net::SocketAddr;
use futures_channel::{mpsc, oneshot};
use ottla_core::ids::{BrokerId, ListenerId};
use ottla_core::output::PeerClass;
use ottla_core::security::Proof;
use std::rc::Rc;

/// Milliseconds after which a broker closes a connection without a question.
const QUESTION_IDLE_MS: u64 = 60_000;

/// A question of another broker's console.
#[derive(Debug)]
pub struct Question {
    /// The user who asks.
    pub visit: Visit,
    /// The question.
    pub text: Bytes,
    /// Takes the answer, which must fit into a frame between brokers.
    pub answer: oneshot::Sender<Bytes>,
}

/// The settings of a gateway.
#[derive(Debug)]
pub struct GatewaySettings {
    /// The names of the listeners for clients, in the order of their ids.
    pub listeners: Vec<String>,
    /// Whether a user without a login may visit this broker.
    pub admits_anonymous: bool,
    /// Takes the questions of other brokers.
    pub questions: mpsc::UnboundedSender<Question>,
}

/// The gateway of a node. It stays on the node's thread.
pub struct Gateway {
    peers: Peers,
    entrance: Rc<Entrance>,
}

/// The side of the gateway that takes visits.
pub(super) struct Entrance {
    settings: GatewaySettings,
    clients: Clients,
    questioners: Strangers,
}

/// The means to open one gateway connection, from any thread.
#[derive(Debug)]
pub struct Ticket {
    route: Route,
    hello: Hello,
    topology: Topology,
}

impl Gateway {
    pub(crate) fn open(peers: &Peers, clients: Clients, settings: GatewaySettings) -> Gateway {
        let entrance = Rc::new(Entrance { settings, clients, questioners: Strangers::new(QUESTIONERS_MAX) });
        peers.0.entrance.replace(Some(entrance.clone()));
        Gateway { peers: peers.clone(), entrance }
    }

    /// Serves a stream from this process as a Kafka client with the user of the visit.
    pub fn adopt<H: Host>(&self, host: &H, visit: Visit, stream: (H::Reader, H::Writer)) {
        self.entrance.adopt(host, visit, stream);
    }

    /// The other nodes of the cluster, also those that are down or are only controllers.
    #[must_use]
    pub fn others(&self) -> Vec<BrokerId> {
        self.peers.0.links.borrow().iter().filter(|(_, link)| link.standing.get() != Standing::Guest).map(|(id, _)| *id).collect()
    }

    /// A ticket to another broker; `None` while this broker has no connection to it.
    #[must_use]
    pub fn ticket(&self, to: BrokerId) -> Option<Ticket> {
        let link = self.peers.link(to).filter(|link| link.answering.get().is_some())?;
        let route = self.peers.route(&link);
        let hello = Hello { is_gateway: true, ..self.peers.hello(PeerClass::Control, to) };
        Some(Ticket { route, hello, topology: self.peers.0.topology.clone() })
    }
}

impl Ticket {
    /// Connects, and announces the visit.
    ///
    /// # Errors
    /// Why the other broker does not take it, as a sentence.
    pub async fn redeem<H: Host>(self, host: &H, visit: &Visit) -> Result<(H::Reader, H::Writer), String> {
        let visiting = async {
            let mut stream = self.route.open(host, &self.topology, self.hello).await?.stream;
            stream.write(vec![visit.encode().ok_or("the user's name is too long")?]).await?;
            let refusal = stream.next_frame().await?;
            if refusal.is_empty() {
                Ok((stream.reader, stream.writer))
            } else {
                Err(String::from_utf8_lossy(&refusal).into_owned())
            }
        };
        within(host, HELLO_MS_MAX, visiting).await.unwrap_or_else(|| Err(format!("no answer within {HELLO_MS_MAX} ms")))
    }
}

impl Entrance {
    /// Reads the visit of a broker that has authenticated, and answers it.
    pub(super) async fn admit<H: Host>(&self, stream: &mut Stream<H>) -> Result<Visit, String> {
        stream.frames.set_bytes_max(QUESTION_BYTES_MAX);
        let verdict = match Visit::decode(&stream.next_frame().await?) {
            Some(visit) if visit.identity.proof != Proof::None || self.settings.admits_anonymous => Ok(visit),
            Some(_) => Err("the console acts for a user without a login, but all listeners of the visited broker need one"),
            None => Err("the console's visit is malformed"),
        };
        stream.write(vec![Bytes::from_static(verdict.as_ref().err().map_or(b"", |reason| reason.as_bytes()))]).await?;
        verdict.map_err(str::to_owned)
    }

    /// Serves an admitted visit.
    pub(super) async fn serve<H: Host>(&self, host: &H, visit: Visit, stream: Stream<H>) {
        match visit.errand {
            Errand::Requests => self.adopt(host, visit, (stream.reader, stream.writer)),
            // The other broker reports a broken connection to its user.
            Errand::Questions => drop(self.questioners.enter().hold(self.answer(host, &visit, stream)).await),
        }
    }

    fn adopt<H: Host>(&self, host: &H, visit: Visit, stream: (H::Reader, H::Writer)) {
        let named = (0..).map(ListenerId).zip(&self.settings.listeners).find(|(_, name)| **name == visit.listener);
        let identity = Some(visit.identity).filter(|identity| identity.proof != Proof::None);
        let from = SocketAddr::new(visit.address, 0).to_string();
        self.clients.adopt_visitor(host, named.map(|(id, _)| id).unwrap_or_default(), stream, from, identity);
    }

    async fn answer<H: Host>(&self, host: &H, visit: &Visit, mut stream: Stream<H>) -> Result<(), String> {
        while let Some(text) = within(host, QUESTION_IDLE_MS, stream.next_frame()).await {
            let (answer, answered) = oneshot::channel();
            // If the host drops the question, the answer is cancelled.
            let _ = self.settings.questions.unbounded_send(Question { visit: visit.clone(), text: text?, answer });
            let answer = answered.await.map_err(|error| error.to_string())?;
            within(host, QUESTION_IDLE_MS, stream.write(vec![answer])).await.ok_or("it does not read")??;
        }
        Ok(())
    }
}
