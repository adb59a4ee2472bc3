//! Answers requests for metrics at the end of a pass of the broker's main loop. Collects the values that only that loop's thread
//! can read, such as the totals over all replicas.

use super::{Machine, Node};
use crate::host::{Disk, Host};
use crate::metrics::{ClientMetrics, DiskMetrics, Glance, Look, NodeMetrics};
use futures_channel::oneshot;
use ottla_core::security::Authorizer;
use ottla_core::time::Now;
use std::sync::Arc;

/// The sums over all replicas stay for one millisecond per so many replicas: five seconds for 10,000.
const REPLICAS_PER_MS: u64 = 2;

impl<H: Host, M: Machine> Node<H, M> {
    /// Lets a reader wait until the broker has measured the lag of its groups.
    pub(super) fn scrape(&mut self, now: Now, look: Look) {
        self.broker.measure_group_lag(now);

        self.watch.scrapes.push(look);
    }

    /// Copies the ACLs only if they differ from those that the reader knows. A broker without the cluster's state does not answer.
    pub(super) fn show_acls(&self, known: Option<Arc<Authorizer>>, reader: oneshot::Sender<Arc<Authorizer>>) {
        if let Some(revision) = self.broker.acl_revision() {
            let known = known.filter(|known| known.revision == revision);
            let _ = reader.send(known.unwrap_or_else(|| Arc::new(self.broker.authorizer())));
        }
    }

    /// Answers the readers at the end of a round.
    pub(super) fn show_all(&mut self) {
        if !self.broker.is_measuring_group_lag() {
            self.watch.looks.append(&mut self.watch.scrapes);
        }
        let mut looks = self.watch.end_round();
        if looks.is_empty() && self.watch.surveyed.is_empty() {
            return;
        }
        looks.extract_if(.., |look| matches!(look, Look::Sums(_))).for_each(|look| self.show(look));
        self.show_surveyed();
        if self.broker.is_surveying() {
            // These wait for the next survey. While a shard hangs, their readers give up, as if this loop did.
            looks.retain(|look| !matches!(look, Look::All(reader) if reader.is_canceled()));
            self.watch.looks = looks;
        } else if !looks.is_empty() {
            self.watch.surveyed = looks;
            self.broker.survey_shards();
            self.feed_shards();
            self.show_surveyed();
        }
    }

    fn show_surveyed(&mut self) {
        if !self.broker.is_surveying() && !self.watch.surveyed.is_empty() {
            self.remote.show(self.broker.remote_metrics(self.host.now()));
            std::mem::take(&mut self.watch.surveyed).into_iter().for_each(|look| self.show(look));
        }
    }

    /// Answers a reader, which may have gone away.
    fn show(&mut self, look: Look) {
        match look {
            Look::All(reader) => {
                let metrics = self.metrics();
                self.clients.report(&self.host, move |clients| _ = reader.send(NodeMetrics { clients, ..metrics }));
            }
            Look::Sums(reader) => {
                let glance = self.glance();
                self.clients.report(&self.host, move |clients| _ = reader.send(Glance { clients, ..glance }));
            }
        }
    }

    fn glance(&mut self) -> Glance {
        let now = self.host.now().monotonic;
        if now >= self.watch.totals.1 {
            let totals = self.broker.replica_totals();
            self.watch.totals = (totals, now.plus_ms(totals.replicas / REPLICAS_PER_MS));
        }
        Glance {
            traffic: self.broker.traffic(),
            replicas: self.watch.totals.0,
            elections_won: self.broker.status().elections_won,
            clients: ClientMetrics::default(),
            peers: self.peers.metrics(),
            disk_open: self.watch.disk(now).open,
        }
    }

    fn metrics(&self) -> NodeMetrics {
        let now = self.host.now();
        let folders_offline = self.disk.folders().iter().filter(|folder| folder.is_offline).count();
        let (logins, logins_failed) = self.reception.counts();
        NodeMetrics {
            logins,
            logins_failed,
            broker: self.broker.metrics(now),
            clients: ClientMetrics::default(),
            peers: self.peers.metrics(),
            disk: DiskMetrics { folders_offline, ..self.watch.disk(now.monotonic) },
            rounds: self.watch.rounds,
        }
    }
}
