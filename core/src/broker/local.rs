//! Holds the state that request handlers read: this broker's replicas, its copy of the cluster metadata, and the leader of each
//! partition.
//!
//! `Local` is a struct apart from `Broker` because of Rust's borrow rules: a request handler can read all of `Local` while the
//! broker changes a waiting request.

use crate::api::{Gate, ReplyTo, View};
use crate::controller::Controller;
use crate::ids::{BrokerId, ListenerId, LogId};
use crate::mutant::Mutant;
use crate::partition::{LeaderTable, OfflineTable, Partitions};
use crate::raft::Replicas;
use crate::sorted::SortedSet;
use crate::time::Now;
use crate::tracked::Tracked;

/// Replicas and metadata of a broker.
#[derive(Debug)]
pub(crate) struct Local {
    pub(crate) broker: BrokerId,
    pub(crate) cluster_id: String,
    pub(crate) mutant: Mutant,
    pub(crate) first_producer_epoch: i16,
    /// Whether consumers read from a replica in their own rack.
    pub(crate) is_rack_aware: bool,
    /// `replica.lag.time.max.ms`.
    pub(crate) replica_lag_ms_max: u64,
    /// `fetch.max.bytes`.
    pub(crate) fetch_bytes_max: i32,
    /// Whether no data folder has room for records.
    pub(crate) is_disk_full: bool,
    /// The logs whose own data folder has none.
    pub(crate) full_logs: SortedSet<LogId>,
    pub(crate) replicas: Replicas,
    pub(crate) controller: Controller,
    pub(crate) partitions: Tracked<Partitions>,
    pub(crate) leaders: Tracked<LeaderTable>,
    pub(crate) offline: OfflineTable,
    /// The authorizer.
    pub(crate) gate: Gate,
    /// Names of the listeners for clients.
    pub(crate) listeners: Vec<String>,
}

impl Local {
    /// The name of a client listener.
    ///
    /// # Panics
    /// The shell invented a listener.
    pub(crate) fn listener(&self, id: ListenerId) -> &str {
        self.listeners.get(usize::from(id.0)).expect("clients come by a listener that the broker was told of")
    }

    /// For the handler that answers this request.
    pub(crate) fn view_for(&self, now: Now, reply: ReplyTo) -> View<'_> {
        let random = self.controller.draw(&[now.monotonic.0, reply.connection.0, reply.number.0]);
        View { random, ..self.view_of(now, reply) }
    }

    /// The same without random bits, which Produce and Fetch don't need.
    pub(crate) fn view_of(&self, now: Now, reply: ReplyTo) -> View<'_> {
        View { version: reply.version, client: Some((reply.connection, reply.api)), ..self.view_by(now, reply.listener) }
    }

    /// For the broker's own questions, and for requests whose ACLs are checked already. It allows everything.
    pub(crate) fn view(&self, now: Now) -> View<'_> {
        self.view_by(now, ListenerId::default())
    }

    /// For handlers that answer a client of this listener.
    pub(crate) fn view_by(&self, now: Now, listener: ListenerId) -> View<'_> {
        View {
            listener: self.listener(listener),
            version: 0,
            client: None,
            gate: &self.gate,
            notes: None,
            random: 0,
            folders: &[],
            cluster_id: &self.cluster_id,
            settings: self.controller.settings(),
            now,
            broker: self.broker,
            mutant: self.mutant,
            is_rack_aware: self.is_rack_aware,
            replica_lag_ms_max: self.replica_lag_ms_max,
            fetch_bytes_max: self.fetch_bytes_max,
            is_disk_full: self.is_disk_full,
            full_logs: &self.full_logs,
            cluster: self.controller.state(),
            replicas: &self.replicas,
            partitions: &self.partitions,
            leaders: &self.leaders,
            offline: &self.offline,
        }
    }
}
