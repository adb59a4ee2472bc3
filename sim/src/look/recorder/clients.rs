//! Records the requests of clients and their responses. Each has four events: it leaves, arrives, is answered, and returns.

use super::Recorder;
use crate::look::journal::{Kind, Lane};
use crate::look::names::{self, broker};
use crate::look::requests::{Request, Response};
use crate::network::End;
use bytes::Bytes;
use ottla_core::ids::{ConnectionId, LogId, RequestNumber};
use ottla_core::sorted::SortedMap;

/// The open requests of one connection.
#[derive(Debug)]
pub(super) struct Conversation {
    pub(super) client: usize,
    node: usize,
    /// Number of requests so far.
    sent: u64,
    open: SortedMap<u64, Exchange>,
}

#[derive(Debug)]
struct Exchange {
    request: Request,
    logs: Vec<LogId>,
    /// Its latest event.
    event: usize,
    response: Option<Response>,
}

impl Recorder {
    /// A client opens a connection.
    pub(crate) fn connected(&mut self, connection: ConnectionId, client: usize, node: usize) {
        self.conversations.insert(connection, Conversation { client, node, sent: 0, open: SortedMap::new() });
    }

    /// A client sends a request frame, without its size.
    pub(crate) fn request_leaves(&mut self, connection: ConnectionId, frame: &[u8]) {
        let Some(conversation) = self.conversations.get_mut(&connection) else { return };
        let (client, node, number) = (conversation.client, conversation.node, conversation.sent);
        conversation.sent += 1;
        let Some(request) = Request::read(frame, &self.names) else { return };
        let logs: Vec<LogId> = request.partitions.iter().filter_map(|name| self.names.log_named(name)).collect();
        let (who, whom) = (names::client(client), broker(node));
        let (text, causes) = (format!("{who} sends {whom} {}", request.text), self.causes_of_client(client));
        let event = self.add(Lane::Client(client), Kind::Request, text, causes, logs.clone());
        if let Some(path) = &mut self.path {
            path.produced((event, self.now), &request, &format!("{who} sends it to {whom} with {}", request.acks));
        }
        if let Some(conversation) = self.conversations.get_mut(&connection) {
            conversation.open.insert(number, Exchange { request, logs, event, response: None });
        }
    }

    pub(super) fn request_arrives(&mut self, connection: ConnectionId, number: RequestNumber) -> Option<usize> {
        let (client, node, mut exchange) = self.take_exchange(connection, number.0)?;
        let (who, whom) = (broker(node), names::client(client));
        let text = format!("{who} receives from {whom} {}", exchange.request.text);
        let event = self.add(Lane::Broker(node), Kind::Request, text, vec![exchange.event], exchange.logs.clone());
        if let Some(path) = &mut self.path {
            path.produced((event, self.now), &exchange.request, &format!("{who} receives it from {whom}"));
        }
        exchange.event = event;
        self.conversations.get_mut(&connection)?.open.insert(number.0, exchange);
        Some(event)
    }

    pub(super) fn response_leaves(&mut self, connection: ConnectionId, number: RequestNumber, frame: Bytes) {
        let Some((client, node, mut exchange)) = self.take_exchange(connection, number.0) else { return };
        let response = exchange.request.response(frame, &self.names);
        // A fetch request in a session need not name its partitions.
        let fetched = response.fetched.iter().filter_map(|(name, _)| self.names.log_named(name));
        exchange.logs.extend(fetched.filter(|log_id| !exchange.logs.contains(log_id)).collect::<Vec<_>>());
        let (who, whom) = (broker(node), names::client(client));
        let text = format!("{who} sends {whom} {}", response.text);
        exchange.event =
            self.add_output(Lane::Broker(node), kind_of(&response), text, exchange.logs.clone(), Some(exchange.event));
        if let Some(path) = &mut self.path {
            path.answered((exchange.event, self.now), &exchange.request, &response, &format!("{who} sends {whom}"));
        }
        exchange.response = Some(response);
        if let Some(conversation) = self.conversations.get_mut(&connection) {
            conversation.open.insert(number.0, exchange);
        }
    }

    /// A client receives the next response of a connection.
    pub(crate) fn response_arrives(&mut self, connection: ConnectionId) {
        let Some(conversation) = self.conversations.get(&connection) else { return };
        let Some(number) = conversation.open.iter().find(|(_, one)| one.response.is_some()).map(|(number, _)| *number) else {
            return;
        };
        let Some((client, node, Exchange { request, logs, event, response: Some(response) })) =
            self.take_exchange(connection, number)
        else {
            return;
        };
        let (who, whom) = (names::client(client), broker(node));
        let text = format!("{who} receives from {whom} {}", response.text);
        let event = self.add(Lane::Client(client), kind_of(&response), text, vec![event], logs);
        self.context = Some(event);
        if let Some(path) = &mut self.path {
            path.answered((event, self.now), &request, &response, &format!("{who} receives"));
            path.fetched((event, self.now), &response, &format!("{who} reads it from {whom}"), &self.names);
        }
    }

    /// A client closes its connection, or notices that it is closed: `how` is the verb.
    pub(crate) fn closed(&mut self, connection: ConnectionId, how: &str) {
        let Some(&Conversation { client, node, .. }) = self.conversations.get(&connection) else { return };
        let text = format!("{} {how} its connection to {}", names::client(client), broker(node));
        let event = self.add(Lane::Client(client), Kind::Connection, text, self.causes_of_client(client), vec![]);
        if self.context.and_then(|cause| self.journal.get(cause)).is_none_or(|cause| cause.kind != Kind::Fault) {
            self.context = Some(event);
        }
    }

    /// The network loses bytes of a connection, which delivers nothing more.
    pub(crate) fn stream_broken(&mut self, connection: ConnectionId) {
        let Some(&Conversation { client, node, .. }) = self.conversations.get(&connection) else { return };
        let is_request =
            self.latest.and_then(|sent| self.journal.get(sent)).is_some_and(|sent| sent.lane == Lane::Client(client));
        let (client, node) = (End::Client(client), End::Broker(node));
        let (from, to) = if is_request { (client, node) } else { (node, client) };
        let text =
            format!("the network loses bytes from {} to {}, and their connection breaks", names::end(from), names::end(to));
        self.lost(from, to, text);
    }

    pub(super) fn client_of(&self, connection: ConnectionId) -> String {
        self.conversations.get(&connection).map_or("a client".into(), |conversation| names::client(conversation.client))
    }

    /// A client acts on a response, on a fault, or at the end of a wait that one of its own events has begun.
    pub(super) fn causes_of_client(&self, client: usize) -> Vec<usize> {
        let is_own = |event: &usize| self.journal.get(*event).is_some_and(|entry| entry.lane == Lane::Client(client));
        Vec::from_iter(self.context.or(self.sleeper.filter(is_own)))
    }

    fn take_exchange(&mut self, connection: ConnectionId, number: u64) -> Option<(usize, usize, Exchange)> {
        let conversation = self.conversations.get_mut(&connection)?;
        Some((conversation.client, conversation.node, conversation.open.remove(&number)?))
    }
}

fn kind_of(response: &Response) -> Kind {
    if response.has_error { Kind::Refusal } else { Kind::Request }
}
