//! [`Inbox`]: the only input queue of a broker. Clients, other brokers, the disk and signals add events, and the main loop takes
//! them out.
//!
//! The queue has no limit of its own, because each of its sources has one:
//! - Requests: at most [`crate::limits::CONNECTIONS_MAX`] connections, each with limited requests in flight. A closed connection
//!   counts until the main loop has taken its last input. [`crate::limits::CLOSED_BYTES_MAX`] limits the requests of closed
//!   connections.
//! - Messages from other brokers: [`crate::limits::PEER_UNREAD_BYTES_MAX`].
//! - Completions of the disk and the remote store: only those of operations that the broker has issued.
//! - Results of other shards: those of the inputs above, and of their timers.
//! - Requests for metrics or ACLs: each reader waits for its answer.

use crate::metrics::{Glance, Look, NodeMetrics};
use futures_channel::{mpsc, oneshot};
use ottla_core::broker::FromShard;
use ottla_core::disk::{DiskDone, DiskStage};
use ottla_core::ids::DiskId;
use ottla_core::input::Input;
use ottla_core::security::Authorizer;
use std::sync::Arc;

/// An entry of the queue.
#[derive(Debug)]
pub(crate) enum Fact {
    /// For the core.
    Input(Input),
    /// The same from one poll of a network thread.
    Inputs(Vec<Input>),
    /// Appends that one fsync has made durable. They share one entry, one wake-up and one round.
    Durable(Vec<DiskId>),
    /// The results of another shard's round.
    Shard(FromShard),
    /// A request for the node's metrics.
    Look(Look),
    /// The same, after the broker has measured the lag of its groups.
    Scrape(Look),
    /// A request for the ACLs, with the copy that the reader has already.
    Acls(Option<Arc<Authorizer>>, oneshot::Sender<Arc<Authorizer>>),
}

/// Puts facts in; cheap to clone, usable from any thread.
#[derive(Clone, Debug)]
pub struct Inbox(mpsc::UnboundedSender<Fact>);

/// Reads the metrics of a running node, from any thread.
#[derive(Clone, Debug)]
pub struct Lookout(mpsc::UnboundedSender<Fact>);

/// Takes facts out; the node owns it.
#[derive(Debug)]
pub struct InboxReceiver(pub(crate) mpsc::UnboundedReceiver<Fact>, std::vec::IntoIter<Input>);

pub(crate) fn durable(id: DiskId) -> Input {
    Input::Disk(DiskDone { id, stage: DiskStage::Durable })
}

impl Inbox {
    /// A new queue.
    #[must_use]
    pub fn new() -> (Inbox, InboxReceiver) {
        let (sender, receiver) = mpsc::unbounded();
        (Inbox(sender), InboxReceiver(receiver, Vec::new().into_iter()))
    }
    /// Adds a fact. If the node has ended, drops the fact.
    pub fn send(&self, input: Input) {
        let _ = self.0.unbounded_send(Fact::Input(input));
    }
    pub(crate) fn send_all(&self, inputs: Vec<Input>) {
        let _ = self.0.unbounded_send(Fact::Inputs(inputs));
    }
    /// Reports disk operations as durable, for less than each of them would cost with [`Inbox::send`].
    pub fn send_durable(&self, ids: Vec<DiskId>) {
        let _ = self.0.unbounded_send(Fact::Durable(ids));
    }
    /// Passes the results of a round of another shard.
    pub fn send_from_shard(&self, results: FromShard) {
        let _ = self.0.unbounded_send(Fact::Shard(results));
    }

    /// A reader of the node's metrics.
    #[must_use]
    pub fn lookout(&self) -> Lookout {
        Lookout(self.0.clone())
    }
}

impl Lookout {
    /// The broker's present ACLs: `known` again, unless they have changed. `None` if the broker has not registered, or has ended.
    pub async fn authorizer(&self, known: Option<Arc<Authorizer>>) -> Option<Arc<Authorizer>> {
        let (sender, seen) = oneshot::channel();
        self.0.unbounded_send(Fact::Acls(known, sender)).ok()?;
        seen.await.ok()
    }

    /// The metrics after the next round; `None` if the node has ended. Waits without a timeout: callers set one.
    pub async fn look(&self) -> Option<NodeMetrics> {
        let (sender, seen) = oneshot::channel();
        self.0.unbounded_send(Fact::Look(Look::All(sender))).ok()?;
        seen.await.ok()
    }

    /// The same for a few sums, which cost the node little even with many partitions.
    pub async fn glance(&self) -> Option<Glance> {
        let (sender, seen) = oneshot::channel();
        self.0.unbounded_send(Fact::Look(Look::Sums(sender))).ok()?;
        seen.await.ok()
    }

    /// As [`Lookout::look`], with the present lag of consumer groups. The broker asks the leaders first, and waits at most 250 ms.
    pub async fn scrape(&self) -> Option<NodeMetrics> {
        let (sender, seen) = oneshot::channel();
        self.0.unbounded_send(Fact::Scrape(Look::All(sender))).ok()?;
        seen.await.ok()
    }
}

impl InboxReceiver {
    /// The next input for the core; `None` if all senders are gone. For tests; the node takes facts itself.
    pub async fn next(&mut self) -> Option<Input> {
        loop {
            if let Some(input) = self.1.next() {
                return Some(input);
            }
            match self.0.recv().await.ok()? {
                Fact::Input(input) => return Some(input),
                Fact::Durable(ids) => self.1 = Vec::from_iter(ids.into_iter().map(durable)).into_iter(),
                Fact::Inputs(inputs) => self.1 = inputs.into_iter(),
                Fact::Shard(_) | Fact::Look(_) | Fact::Scrape(_) | Fact::Acls(..) => {}
            }
        }
    }
}
