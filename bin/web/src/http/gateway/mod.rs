//! [`Gateway`]: connects the console's HTTP handlers to every broker, as Kafka clients with the principal and address of the
//! logged-in user. It keeps no password.
//!
//! The console also asks other brokers for data that no Kafka request returns, such as their events ([`Call::ask_brokers`]). The
//! gateway sends these queries. It also answers those of other brokers, even if this broker's console is off. The protocol
//! between the brokers is in `net/src/peer/gateway.rs`.

mod dialler;
mod questions;
mod shelf;

use super::here::AskRegistry;
use super::limits::{ANSWERERS_MAX, BROKER_MAX};
use super::pool::Pool;
use super::{Call, Caller, Here, Reply, Route, Server};
use crate::client::Client;
use crate::configuration::NodeConfiguration;
use crate::host::TokioHost;
use dialler::{Dialler, Visitor};
use futures_util::StreamExt;
use ottla_net::{GatewaySettings, Node, Passwords, Question};
use questions::Questions;
use serde_json::Value;
use shelf::Shelf;
use std::sync::Arc;
use std::time::Instant;

/// The client id that quotas and the brokers' logs see.
const CLIENT_ID: &str = "ottla-console";

/// The gateway; cheap to clone.
#[derive(Clone)]
pub struct Gateway(Arc<Shared>);

struct Shared {
    here: Here,
    routes: &'static [Route],
    dialler: Dialler,
    clients: Shelf<Client>,
    questions: Shelf<Questions>,
    /// Questions have their own threads: otherwise the handlers of two brokers could wait for each other.
    answerers: Pool,
}

impl Gateway {
    /// Opens the gateway of a node, on the node's thread. Returns the node's check of passwords, too.
    pub fn open(
        configuration: &NodeConfiguration,
        (node, host): (&Node<TokioHost>, &TokioHost),
        server: &Server,
        here: Here,
        routes: &'static [Route],
    ) -> (Gateway, Passwords) {
        let listeners: Vec<String> = configuration.clients.iter().map(|listener| listener.name.clone()).collect();
        let listener = listeners.first().cloned().unwrap_or_default();
        // A process that is only a controller has no listener that could tell, and trusts the broker that asks.
        let admits_anonymous = listeners.is_empty() || configuration.admits_anonymous();
        let (questions, asked) = futures_channel::mpsc::unbounded();
        let (entrance, passwords) = node.open_gateway(GatewaySettings { listeners, admits_anonymous, questions });
        let gateway = Gateway(Arc::new(Shared {
            dialler: Dialler::start(here.id, listener, entrance, host, server),
            here,
            routes,
            clients: Shelf::new(server.runtime().clone()),
            questions: Shelf::new(server.runtime().clone()),
            answerers: Pool::new(ANSWERERS_MAX),
        }));
        let answering = gateway.clone();
        server.runtime().spawn(asked.for_each(move |question| {
            tokio::spawn(answering.clone().answer_broker(question));
            async {}
        }));
        (gateway, passwords)
    }

    /// Lets handlers reach the schema registry, which itself needs the gateway.
    pub fn serve_registry(&self, ask: AskRegistry) {
        let _ = self.0.here.registry.set(ask);
    }

    pub(super) fn here(&self) -> &Here {
        &self.0.here
    }

    /// A client for this caller, with the connections of an earlier call if there are any.
    pub(super) fn client(&self, caller: &Caller) -> Client {
        let mut client = self.0.clients.take(caller).unwrap_or_else(|| self.new_client(caller));
        client.reset(BROKER_MAX);
        client
    }

    /// A client for this caller, without connections.
    pub fn new_client(&self, caller: &Caller) -> Client {
        Client::through(Arc::new(Visitor(self.0.dialler.clone(), caller.clone())), BROKER_MAX).named(CLIENT_ID)
    }

    /// Keeps the client of a finished call.
    pub(super) fn give_back(&self, caller: &Caller, client: Client) {
        self.0.clients.put(caller.clone(), client);
    }

    /// Asks all nodes, and waits at most [`BROKER_MAX`] for the other ones.
    pub(super) fn ask(&self, caller: &Caller, question: &str) -> Vec<(i32, Result<Value, String>)> {
        let Some(others) = self.0.dialler.others() else {
            return vec![(self.0.here.id, Err("its loop does not answer".to_owned()))];
        };
        let (end, home) = (Instant::now() + BROKER_MAX, self.0.here.id);
        let mut lines = self.0.questions.take(caller).unwrap_or_default();
        let sent: Vec<_> =
            others.into_iter().map(|broker| (broker, lines.send(&self.0.dialler, caller, broker, question))).collect();
        let mut answers = vec![(home, self.answer(caller.clone(), question))];
        answers.extend(sent.into_iter().map(|(broker, line)| (broker, line.and_then(|line| lines.receive(broker, line, end)))));
        answers.sort_by_key(|(broker, _)| *broker);
        self.0.questions.put(caller.clone(), lines);
        answers
    }

    async fn answer_broker(self, Question { visit, text, answer }: Question) {
        let (gateway, caller) = (self.clone(), Caller::new(visit.identity, visit.address));
        let work = move || questions::encode(gateway.answer(caller, &String::from_utf8_lossy(&text)));
        let _ = answer.send(self.0.answerers.run(work).await.unwrap_or_else(|busy| questions::encode(Err(busy.message))));
    }

    fn answer(&self, caller: Caller, question: &str) -> Result<Value, String> {
        let (path, query) = question.split_once('?').unwrap_or((question, ""));
        let (handle, parts) =
            Route::find(self.0.routes, None, path).map_err(|_| "it runs a release without this route".to_owned())?;
        match handle(&mut Call::new(self.clone(), caller, parts, query)) {
            Ok(Reply::Json(value)) => Ok(value),
            Ok(Reply::Stream { .. }) => Err("a route for brokers can't stream".to_owned()),
            Err(refusal) => Err(refusal.message),
        }
    }
}
