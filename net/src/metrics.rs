//! [`NodeMetrics`]: the current metric values of a running broker, from its state machine and its network layer.
//!
//! The network layer counts connections and bytes, and measures how long requests and disk operations take. `bin/web/src/metrics/`
//! formats these figures for Prometheus.

use crate::timing::Timing;
use futures_channel::oneshot;
use ottla_core::broker::{BrokerMetrics, ReplicaTotals};
use ottla_core::disk::{DiskDone, DiskStage, FolderNews};
use ottla_core::input::Input;
use ottla_core::partition::Traffic;
use ottla_core::protocol::ApiKey;
use ottla_core::time::Instant;
use std::collections::BTreeMap;

/// A node at one moment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeMetrics {
    /// Metrics of the core.
    pub broker: BrokerMetrics,
    /// Its clients.
    pub clients: ClientMetrics,
    /// Successful SASL logins, repeated ones included.
    pub logins: u64,
    /// Failed SASL logins.
    pub logins_failed: u64,
    /// Its connections to other brokers.
    pub peers: PeerMetrics,
    /// Its disk.
    pub disk: DiskMetrics,
    /// Rounds of the loop.
    pub rounds: u64,
}

/// The sums of a node at one moment.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Glance {
    /// The records and bytes of all partitions since the start.
    pub traffic: Traffic,
    /// Its replicas. With thousands of them, the sums are a few seconds old.
    pub replicas: ReplicaTotals,
    /// Elections won, over all logs.
    pub elections_won: u64,
    /// Its clients.
    pub clients: ClientMetrics,
    /// Its connections to other brokers.
    pub peers: PeerMetrics,
    /// Open disk operations.
    pub disk_open: u64,
}

/// A reader that waits for the end of the round.
#[derive(Debug)]
pub(crate) enum Look {
    All(oneshot::Sender<NodeMetrics>),
    Sums(oneshot::Sender<Glance>),
}

/// Clients and their requests.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ClientMetrics {
    /// Open connections.
    pub connections: u64,
    /// Accepted connections.
    pub connections_accepted: u64,
    /// Connections that were closed before they were let in, because there were as many as `max.connections`.
    pub refused_for_all: u64,
    /// The same for `max.connections.per.ip`.
    pub refused_for_address: u64,
    /// The same for the `connection_creation_rate` of their address.
    pub refused_for_rate: u64,
    /// Connections that were closed because of what their client did, or did not do.
    pub sent_away: u64,
    /// TLS handshakes that failed.
    pub handshakes_failed: u64,
    /// Batches that failed the check of schema ids.
    pub schemas_refused: u64,
    /// Bytes received from clients.
    pub bytes_in: u64,
    /// Bytes sent to clients.
    pub bytes_out: u64,
    /// Bytes of requests that are here, see [`crate::Connection::request_bytes`].
    pub queued_bytes: u64,
    /// Requests in the core.
    pub requests_open: u64,
    /// Requests by API and version; -1 for unsupported versions.
    pub requests: BTreeMap<(ApiKey, i16), u64>,
    /// From the arrival of a request's last byte to the core's answer; requests that have none included.
    pub times: BTreeMap<ApiKey, Timing>,
}

impl ClientMetrics {
    /// Adds the clients of another thread.
    pub(crate) fn add(&mut self, other: &ClientMetrics) {
        let ClientMetrics {
            connections,
            connections_accepted,
            refused_for_all,
            refused_for_address,
            refused_for_rate,
            sent_away,
            handshakes_failed,
            schemas_refused,
            bytes_in,
            bytes_out,
            queued_bytes,
            requests_open,
            requests,
            times,
        } = other;
        self.connections += connections;
        self.connections_accepted += connections_accepted;
        self.refused_for_all += refused_for_all;
        self.refused_for_address += refused_for_address;
        self.refused_for_rate += refused_for_rate;
        self.sent_away += sent_away;
        self.handshakes_failed += handshakes_failed;
        self.schemas_refused += schemas_refused;
        self.bytes_in += bytes_in;
        self.bytes_out += bytes_out;
        self.queued_bytes += queued_bytes;
        self.requests_open += requests_open;
        requests.iter().for_each(|(kind, count)| *self.requests.entry(*kind).or_default() += count);
        times.iter().for_each(|(key, times)| self.times.entry(*key).or_default().add(times));
    }
}

/// Connections between brokers.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct PeerMetrics {
    /// Brokers in the book, this one apart.
    pub peers: u64,
    /// Connected brokers.
    pub connected: u64,
    /// Bytes of frames given to be sent.
    pub bytes_out: u64,
    /// Bytes of frames that came.
    pub bytes_in: u64,
    /// Frames that were dropped because a peer was not there or too slow.
    pub frames_dropped: u64,
    /// TLS handshakes on the brokers' port that failed.
    pub handshakes_failed: u64,
}

/// The disk as the node's loop sees it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct DiskMetrics {
    /// Open operations.
    pub open: u64,
    /// Completed operations.
    pub done: u64,
    /// Milliseconds since the disk last ended one, or was last idle; 0 while it is idle, and while operations wait for room on the volume.
    pub silent_ms: u64,
    /// Whether the broker refuses new records because the volume is almost full.
    pub is_full: bool,
    /// Data folders that have failed.
    pub folders_offline: usize,
}

/// Notes open disk operations, to detect a stuck disk, and open requests for metrics.
#[derive(Debug, Default)]
pub(crate) struct Watch {
    open: u64,
    done: u64,
    since: Instant,
    is_full: bool,
    has_full_logs: bool,
    /// Whether operations wait for room on the volume.
    is_waiting: bool,
    pub(crate) rounds: u64,
    /// Answered after the round.
    pub(crate) looks: Vec<Look>,
    /// Answered when the lag of groups is measured.
    pub(crate) scrapes: Vec<Look>,
    /// Answered when the other shards have sent their figures.
    pub(crate) surveyed: Vec<Look>,
    /// The sums over all replicas, and when they expire.
    pub(crate) totals: (ReplicaTotals, Instant),
}

impl Watch {
    /// A round is over; who wants to see the node?
    pub(crate) fn end_round(&mut self) -> Vec<Look> {
        self.rounds += 1;
        std::mem::take(&mut self.looks)
    }

    /// A fact goes to the core.
    pub(crate) fn sees(&mut self, input: &Input, now: Instant) {
        match input {
            // The append is not durable yet.
            Input::Disk(DiskDone { stage: DiskStage::Written, .. }) => {}
            Input::Disk(_) => self.ended(now),
            Input::Tick
            | Input::Opened { .. }
            | Input::Closed { .. }
            | Input::Request { .. }
            | Input::Peer { .. }
            | Input::PeerUp { .. }
            | Input::PeerDown { .. }
            | Input::Searched { .. }
            | Input::Store(_)
            | Input::Computed(_)
            | Input::Folders(FolderNews::Offline(_) | FolderNews::Room(_) | FolderNews::Places(_))
            | Input::Stop => {}
            Input::DiskFull { is_full } => self.is_full = *is_full,
            Input::Folders(FolderNews::Full(logs)) => self.has_full_logs = !logs.is_empty(),
        }
    }

    pub(crate) fn issued(&mut self, count: usize, now: Instant) {
        if self.open == 0 {
            self.since = now;
        }
        self.open += count as u64;
    }

    /// Whether operations wait for free space. Then the disk is not stuck, and a restart would not help.
    pub(crate) fn waits_for_room(&mut self, is_waiting: bool, now: Instant) {
        if std::mem::replace(&mut self.is_waiting, is_waiting) && !is_waiting {
            self.since = now;
        }
    }

    fn ended(&mut self, now: Instant) {
        // Operations from before the start of the node do not count.
        self.open = self.open.saturating_sub(1);
        self.done += 1;
        self.since = now;
    }

    pub(crate) fn disk(&self, now: Instant) -> DiskMetrics {
        let silent_ms = if self.open == 0 || self.is_waiting { 0 } else { now.since_us(self.since) / 1000 };
        DiskMetrics {
            open: self.open,
            done: self.done,
            silent_ms,
            is_full: self.is_full || self.has_full_logs,
            folders_offline: 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_silent_while_something_is_open_and_nothing_ends() {
        let at = |ms: u64| Instant(0).plus_ms(ms);
        let mut watch = Watch::default();
        assert_eq!(watch.disk(at(9000)).silent_ms, 0);
        watch.issued(2, at(9000));
        watch.issued(1, at(9500));
        assert_eq!(watch.disk(at(10_000)), DiskMetrics { open: 3, silent_ms: 1000, ..DiskMetrics::default() });
        watch.ended(at(10_000));
        assert_eq!(watch.disk(at(10_100)).silent_ms, 100);
        watch.ended(at(10_100));
        watch.ended(at(10_100));
        assert_eq!(watch.disk(at(99_000)), DiskMetrics { done: 3, ..DiskMetrics::default() });
    }

    #[test]
    fn a_disk_without_room_is_not_silent() {
        let at = |ms: u64| Instant(0).plus_ms(ms);
        let mut watch = Watch::default();
        watch.issued(1, at(1000));
        watch.sees(&Input::DiskFull { is_full: true }, at(1000));
        watch.waits_for_room(true, at(1000));
        assert_eq!(watch.disk(at(60_000)), DiskMetrics { open: 1, is_full: true, ..DiskMetrics::default() });
        watch.waits_for_room(false, at(60_000));
        watch.sees(&Input::DiskFull { is_full: false }, at(60_000));
        assert_eq!(watch.disk(at(61_000)), DiskMetrics { open: 1, silent_ms: 1000, ..DiskMetrics::default() });
    }
}
