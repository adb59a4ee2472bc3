//! [`Node`]: the main loop of a broker. Each pass (a round) gives the inputs to the broker's state machine (the core), and
//! carries out its outputs.
//!
//! The main loop makes no decisions itself, and knows no async runtime: the binary and the simulator run it over different
//! [`Host`]s. Each pass takes all waiting inputs up to a bound. So batches grow under load, and an idle broker answers at once.

mod alarm;
mod gateway;
mod inputs;
mod look;
mod machine;
mod open_controllers;
mod remote;
mod shards;
mod start;
mod stop;
mod stores;

pub use machine::Machine;
pub use open_controllers::OpenControllers;
pub use remote::RemoteStore;
pub use shards::{ShardRunner, ShardTimes};
pub use start::NodeSettings;
pub use stores::Stores;

use crate::bell::yield_once;
use crate::chronicle::Chronicle;
use crate::client::{ClientThreads, Order};
use crate::event_line::Recorded;
use crate::host::{Disk, Host};
use crate::inbox::{Fact, InboxReceiver};
use crate::limits::ROUND_INPUTS_MAX;
use crate::metrics::Watch;
use crate::peer::Peers;
use crate::reception::Reception;
use ottla_core::output::{Output, Outputs};
use ottla_core::security::SecurityNews;
use ottla_core::{Broker, disk::DiskOp, error::Fatal, input::Input};
use slog::Logger;
use std::sync::Arc;

/// Why a node ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Ended {
    /// A graceful stop is complete.
    Stopped,
    /// The broker can't continue.
    Halted(Fatal),
}

/// A broker and the world around it.
pub struct Node<H: Host, M = Box<Broker>> {
    host: H,
    broker: M,
    disk: H::Disk,
    remote: Box<dyn RemoteStore>,
    shards: Option<(Box<dyn ShardRunner>, ShardTimes)>,
    inbox: InboxReceiver,
    alarm: alarm::Alarm,
    clients: ClientThreads,
    reception: Arc<Reception>,
    peers: Peers,
    outputs: Outputs,
    disk_ops: Vec<DiskOp>,
    watch: Watch,
    chronicle: Chronicle,
    audit: Logger,
    timeline: Box<dyn FnMut(Recorded)>,
    stores: Option<Box<dyn Stores>>,
    open_controllers: core::cell::OnceCell<(OpenControllers, Logger)>,
}

impl<H: Host, M: Machine> Node<H, M> {
    /// Gives each event of the timeline to `keep`, on the node's thread. `keep` must not wait.
    #[must_use]
    pub fn with_timeline(self, keep: impl FnMut(Recorded) + 'static) -> Self {
        Node { timeline: Box::new(keep), ..self }
    }

    /// Runs rounds until the broker stops or halts.
    pub async fn run(mut self) -> Ended {
        let mut first = None;
        loop {
            let ended = self.round(first.take()).await;
            let deadline = self.broker.rest();
            if let Some(ended) = ended {
                return self.finish(ended).await;
            }
            // Connections write replies and read requests before the next round, even if it could start at once.
            yield_once().await;
            first = self.wait(deadline).await;
        }
    }

    /// Takes the waiting inputs, ends the round and carries out its outputs.
    async fn round(&mut self, first: Option<Fact>) -> Option<Ended> {
        self.broker.begin_round().await;
        let now = self.host.now();
        if self.broker.next_deadline().is_some_and(|deadline| deadline.at <= now.monotonic) {
            self.broker.take_in(now, Input::Tick, &mut self.outputs);
        }
        let mut next = first.or_else(|| self.inbox.0.try_recv().ok());
        let mut taken = 0;
        while let Some(fact) = next {
            match fact {
                Fact::Input(input) => self.take_in(now, input),
                Fact::Inputs(inputs) => taken += self.take_all(now, inputs.into_iter()),
                Fact::Durable(ids) => taken += self.take_all(now, ids.into_iter().map(crate::inbox::durable)),
                Fact::Shard(results) => self.broker.take_from_shard(now, results, &mut self.outputs),
                Fact::Look(sender) => self.watch.looks.push(sender),
                Fact::Scrape(look) => self.scrape(now, look),
                Fact::Acls(known, reader) => self.show_acls(known, reader),
            }
            taken += 1;
            next = if taken < ROUND_INPUTS_MAX { self.inbox.0.try_recv().ok() } else { None };
        }
        self.broker.decide(now, &mut self.outputs).await;
        while self.check_stores(now) {
            self.broker.end_round(now, &mut self.outputs);
        }
        self.tell_stores();
        self.time_inputs(now, taken);
        crate::audit::write(&self.audit, self.broker.take_audit(now));
        self.chronicle.round_with_repairs(&mut self.broker, now, || self.disk.folders());
        self.feed_shards();
        let ended = self.hand_out();
        self.chronicle.take().for_each(&mut self.timeline);
        self.show_all();
        self.time_round(now);
        ended
    }

    fn hand_out(&mut self) -> Option<Ended> {
        let (mut ended, now) = (None, self.host.now().monotonic);
        for output in self.outputs.drain() {
            self.chronicle.hands_out(&output);
            match output {
                Output::Reply { connection, number, frame } => {
                    self.clients.address(&self.host, connection, Order::Reply { connection, number, frame }, now)
                }
                Output::Close { connection, number, reason } => {
                    self.clients.address(&self.host, connection, Order::Close { connection, number, reason }, now)
                }
                Output::Peer { to, class, frame } => self.peers.send(to, class, frame),
                Output::Disk(operation) => self.disk_ops.push(operation),
                Output::Store(operation) => self.remote.submit(*operation),
                Output::Folders(order) => self.disk.order(order),
                Output::Search { token, search } => self.clients.home.search(&self.host, token, search),
                Output::Compact(compaction) => self.clients.home.compute(&self.host, compaction),
                Output::Security(SecurityNews::Logins(logins)) => self.reception.learn_logins(logins),
                Output::Security(SecurityNews::ConnectionRates(rates)) => self.reception.arrivals().learn(rates),
                Output::Security(SecurityNews::Pause { connection, ms }) => {
                    self.clients.address(&self.host, connection, Order::Pause { connection, ms }, now)
                }
                Output::Intakes(news) => self.clients.broadcast(&self.host, || Order::Intakes(news.clone()), now),
                Output::ClusterBegun(birth) => self.peers.belong(birth),
                Output::Peers(news) => self.peers.learn(&self.host, &news, self.broker.cluster()),
                Output::Halt(fatal) => ended = Some(Ended::Halted(fatal)),
                Output::Stopped => ended = ended.or(Some(Ended::Stopped)),
            }
        }
        self.clients.flush();
        self.disk.attend();
        if !self.disk_ops.is_empty() || self.disk.is_waiting() {
            self.watch.issued(self.disk_ops.len(), now);
            self.disk.submit(std::mem::take(&mut self.disk_ops));
            self.watch.waits_for_room(self.disk.is_waiting(), now);
        }
        ended
    }
}
