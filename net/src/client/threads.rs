//! [`ClientThreads`]: carries the responses and other outputs of the broker's main loop to the threads that serve client connections.
//!
//! Each thread has its own connections ([`Clients`]). Thread 0 is that of the broker's main loop,
//! which calls it directly. The loop sends each other thread one batch of commands ([`Order`]s) per pass, such as responses to
//! write. A thread's queue of commands needs no limit of its own, because each connection limits its requests in flight.

use super::census::Census;
use super::{Clients, EVICTED};
use crate::client_limits::ClientLimits;
use crate::host::{Host, within};
use crate::inbox::Inbox;
use crate::metrics::ClientMetrics;
use crate::reception::Reception;
use bytes::Bytes;
use futures_channel::{mpsc, oneshot};
use futures_util::future::{join, join_all};
use ottla_core::ids::{ConnectionId, ListenerId, RequestNumber};
use ottla_core::record::TopicIntake;
use ottla_core::time::Instant;
use slog::Logger;
use std::sync::Arc;

/// Something that a thread must do or know.
pub(crate) enum Order {
    /// Hand a response to its connection.
    Reply { connection: ConnectionId, number: RequestNumber, frame: Option<Vec<Bytes>> },
    /// End a connection before request `number`.
    Close { connection: ConnectionId, number: RequestNumber, reason: &'static str },
    /// Take no request from a connection for so many milliseconds.
    Pause { connection: ConnectionId, ms: u64 },
    /// Take over changes of `compression.type`.
    Intakes(Vec<TopicIntake>),
    /// Close a stranger whose seat a connection of another thread has taken.
    Evict(ConnectionId),
    /// Read again: the queued bytes are below their bound.
    Resume,
    /// Report the metrics.
    Look(oneshot::Sender<ClientMetrics>),
    /// Close all connections within so many milliseconds, and report whether all replies are written.
    Finish(u64, oneshot::Sender<bool>),
}

/// The values that all threads of a broker have in common.
#[derive(Clone)]
pub(crate) struct Setup {
    pub(crate) inbox: Inbox,
    pub(crate) limits: ClientLimits,
    pub(crate) log: Logger,
    pub(crate) reception: Arc<Reception>,
}

/// A thread's place among the others.
#[derive(Clone)]
pub(super) struct Neighbours {
    pub(super) own: usize,
    pub(super) census: Arc<Census>,
    mailboxes: Vec<mpsc::UnboundedSender<Vec<Order>>>,
}

/// The share of one network thread in the clients, on its way to that thread. It is no shard of the broker's partitions.
pub struct Shard {
    setup: Setup,
    neighbours: Neighbours,
    mailbox: mpsc::UnboundedReceiver<Vec<Order>>,
}

/// Takes a [`Shard`] to a network thread, and calls [`Shard::serve`] there.
pub type ShardStarter = Box<dyn FnOnce(Shard)>;

/// All threads, as the node sees them.
pub(crate) struct ClientThreads {
    /// The connections of the node's own thread.
    pub(crate) home: Clients,
    /// The orders of this round for thread 1, 2 and so on.
    batches: Vec<Vec<Order>>,
}

impl Neighbours {
    /// The places of so many threads, and their mailboxes.
    pub(super) fn of(threads: usize) -> Vec<(Neighbours, mpsc::UnboundedReceiver<Vec<Order>>)> {
        let census = Arc::new(Census::new(threads));
        let (mailboxes, receivers): (Vec<_>, Vec<_>) = (0..threads).map(|_| mpsc::unbounded()).unzip();
        let place = |own| Neighbours { own, census: census.clone(), mailboxes: mailboxes.clone() };
        receivers.into_iter().enumerate().map(|(own, mailbox)| (place(own), mailbox)).collect()
    }

    /// Drops the orders if the thread has ended.
    pub(super) fn send(&self, thread: usize, orders: Vec<Order>) {
        let _ = self.mailboxes[thread].unbounded_send(orders);
    }

    /// Lets the connections of all other threads read again.
    pub(super) fn resume_others(&self) {
        (0..self.mailboxes.len()).filter(|thread| *thread != self.own).for_each(|thread| self.send(thread, vec![Order::Resume]));
    }
}

impl Shard {
    /// Serves the connections of these listeners on the thread of `host`.
    pub fn serve<H: Host>(self, host: &H, listeners: Vec<(ListenerId, H::Listener)>) {
        let clients = Clients::new(self.setup, self.neighbours);
        clients.serve(host, listeners);
        let gathering = clients.clone();
        host.spawn(async move { gathering.0.inbox.gather().await });
        host.spawn(take_orders(clients, host.clone(), self.mailbox));
    }
}

impl ClientThreads {
    /// Prepares this thread, and one for each starter.
    pub(crate) fn start<H: Host>(host: &H, setup: Setup, starters: Vec<ShardStarter>) -> ClientThreads {
        let mut places = Neighbours::of(1 + starters.len());
        let (neighbours, mailbox) = places.remove(0);
        let batches: Vec<_> = starters.iter().map(|_| Vec::new()).collect();
        for (start, (neighbours, mailbox)) in starters.into_iter().zip(places) {
            start(Shard { setup: setup.clone(), neighbours, mailbox });
        }
        let home = Clients::new(setup, neighbours);
        if !batches.is_empty() {
            host.spawn(take_orders(home.clone(), host.clone(), mailbox));
        }
        ClientThreads { home, batches }
    }

    /// Gives an order to the thread of a connection.
    pub(crate) fn address<H: Host>(&mut self, host: &H, connection: ConnectionId, order: Order, now: Instant) {
        match self.home.0.neighbours.census.thread_of(connection) {
            0 => self.home.obey(host, order, now),
            thread => self.batches[thread - 1].push(order),
        }
    }

    /// Gives an order to each thread.
    pub(crate) fn broadcast<H: Host>(&mut self, host: &H, order: impl Fn() -> Order, now: Instant) {
        self.home.obey(host, order(), now);
        self.batches.iter_mut().for_each(|batch| batch.push(order()));
    }

    /// Sends the orders of this round.
    pub(crate) fn flush(&mut self) {
        for (thread, batch) in (1..).zip(&mut self.batches).filter(|(_, batch)| !batch.is_empty()) {
            self.home.0.neighbours.send(thread, std::mem::take(batch));
        }
    }

    /// Sums up the clients of all threads, and calls `then` with them.
    pub(crate) fn report<H: Host>(&self, host: &H, then: impl FnOnce(ClientMetrics) + 'static) {
        let mut clients = self.home.metrics(host.now().monotonic);
        if self.batches.is_empty() {
            return then(clients);
        }
        let parts = join_all(self.ask_others(Order::Look));
        host.spawn(async move {
            parts.await.into_iter().flatten().for_each(|part| clients.add(&part));
            then(clients);
        });
    }

    /// Closes the connections of all threads within `ms`. Returns whether all replies were written.
    pub(crate) async fn close_all_within<H: Host>(&self, host: &H, ms: u64) -> bool {
        let home = self.home.close_all_within(host, ms);
        if self.batches.is_empty() {
            return home.await;
        }
        let others = within(host, ms, join_all(self.ask_others(|answer| Order::Finish(ms, answer))));
        let (home, others) = join(home, others).await;
        home && others.is_some_and(|answers| answers.iter().all(|answer| *answer == Ok(true)))
    }

    fn ask_others<T>(&self, order: impl Fn(oneshot::Sender<T>) -> Order) -> Vec<oneshot::Receiver<T>> {
        let ask = |thread| {
            let (sender, answer) = oneshot::channel();
            self.home.0.neighbours.send(thread, vec![order(sender)]);
            answer
        };
        (1..=self.batches.len()).map(ask).collect()
    }
}

impl Clients {
    /// Carries out an order. Ignores one about a connection that is closed.
    pub(super) fn obey<H: Host>(&self, host: &H, order: Order, now: Instant) {
        match order {
            Order::Reply { connection, number, frame } => self.reply(connection, number, frame, now),
            Order::Close { connection, number, reason } => self.close(connection, number, reason),
            Order::Pause { connection, ms } => self.pause(connection, now.plus_ms(ms)),
            Order::Intakes(news) => self.learn_intakes(news),
            Order::Evict(connection) => self.with(connection, |client| self.leave(client, EVICTED)),
            Order::Resume => self.resume(),
            Order::Look(reader) => _ = reader.send(self.metrics(now)),
            Order::Finish(ms, answer) => {
                let (clients, own) = (self.clone(), host.clone());
                host.spawn(async move { _ = answer.send(clients.close_all_within(&own, ms).await) });
            }
        }
    }
}

async fn take_orders<H: Host>(clients: Clients, host: H, mut mailbox: mpsc::UnboundedReceiver<Vec<Order>>) {
    while let Ok(orders) = mailbox.recv().await {
        let now = host.now().monotonic;
        orders.into_iter().for_each(|order| clients.obey(&host, order, now));
    }
}
