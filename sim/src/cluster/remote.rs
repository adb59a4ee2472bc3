//! Carries the brokers' operations to the simulated remote store, and its answers back.

use super::event::Event;
use super::{Cluster, n64};
use crate::check::apart::{PLACE, percent_apart};
use crate::check::tiers::Tiers;
use crate::store::Fate;
use ottla_core::input::Input;
use ottla_core::remote::{StoreAction, StoreDone, StoreOp, StoreResult, log_of_folder, segment_of_folder};

impl Cluster {
    pub(super) fn submit_to_store(&mut self, node: usize, operation: StoreOp) {
        self.trace.event(self.now, n64(node), 66);
        self.trace.bytes(operation.name.as_bytes());
        if let Some(broker) = &self.nodes[node].broker {
            self.judge(Tiers::check_name(broker, &operation.name));
        }
        let (fate, life) = (self.store.draw_fate(self.now, &operation), self.nodes[node].life);
        if fate.fails {
            self.counters.store_failures += 1;
            let done = Box::new(StoreDone { id: operation.id, result: StoreResult::Failed("no answer".into()) });
            self.schedule(self.now + fate.answer_us, Event::StoreAnswer { node, life, done });
        }
        if let Some(us) = fate.effect_us {
            self.schedule(self.now + us, Event::StoreEffect { node, life, work: Box::new((operation, fate)) });
        }
    }

    pub(super) fn store_effect(&mut self, node: usize, life: u64, (operation, fate): (StoreOp, Fate)) {
        match operation.action {
            StoreAction::Put(_) => self.counters.deposed_uploads += u64::from(self.is_of_deposed(node, &operation.name)),
            StoreAction::Get(_) => self.counters.remote_reads += 1,
            StoreAction::List => {}
            StoreAction::Delete => {
                self.counters.remote_deletions += 1;
                self.judge(self.watch.tiers.check_deletion(&operation.name));
            }
        }
        // Most damage comes after the local copy has gone. The brokers would find earlier damage, and upload the segment again.
        let damage = fate.damage.filter(|pick| pick % 4 == 0 || !self.has_local_copy(node, &operation.name));
        self.counters.remote_damage += u64::from(damage.is_some());
        let hidden = self.hide_in_other_stores(node, life, &operation);
        let done =
            Box::new(StoreDone { id: operation.id, result: hidden.unwrap_or_else(|| self.store.perform(operation, damage)) });
        if !fate.fails {
            self.schedule(self.now + fate.answer_us, Event::StoreAnswer { node, life, done });
        }
    }

    fn hide_in_other_stores(&mut self, node: usize, life: u64, operation: &StoreOp) -> Option<StoreResult> {
        let (_, value) = self.shape.settings.iter().find(|(name, _)| name == PLACE && self.is_buggy)?;
        let apart = &mut self.watch.tiers.apart;
        let place = apart.place(self.seed, percent_apart(value)?, (node, life));
        apart.intercept(place, operation)
    }

    fn has_local_copy(&self, node: usize, name: &str) -> bool {
        let mut parts = name.split('/').skip(2);
        let (log_id, segment) = (parts.next().and_then(log_of_folder), parts.next().and_then(segment_of_folder));
        let view = self.nodes[node].views.logs.iter().find(|view| Some(view.log_id) == log_id);
        view.zip(segment).is_some_and(|(view, segment)| view.log_start <= segment.base)
    }

    /// Whether another broker leads the partition of an object by now.
    fn is_of_deposed(&self, node: usize, name: &str) -> bool {
        let log_id = name.split('/').nth(2).and_then(|folder| folder.rsplit('.').next()?.parse().ok());
        log_id.and_then(|id| self.watch.latest_leader(ottla_core::ids::LogId(id))).is_some_and(|(leader, _)| leader != node)
    }

    pub(super) fn store_answer(&mut self, node: usize, life: u64, done: Box<StoreDone>) {
        if self.nodes[node].life == life && self.nodes[node].broker.is_some() {
            let id = done.id.to_le_bytes();
            self.input(node, Input::Store(done), 67, &id);
        }
    }

    /// Checks a broker's tiered partitions after its round.
    pub(super) fn look_at_tiers(&mut self, node: usize) {
        let this = &self.nodes[node];
        let Some(broker) = this.broker.as_ref().filter(|_| !self.watch.tiers.topics.is_empty()) else { return };
        self.watch.tiers.note_deletions(broker);
        let verdict = this.views.logs.iter().try_for_each(|view| {
            if self.watch.is_written_off(view.log_id) {
                self.watch.tiers.write_off(view.log_id);
            }
            self.watch.tiers.look(broker, view, &self.store).map(|added| self.counters.remote_segments += added)
        });
        self.judge(verdict);
    }

    /// Describes work with the store that is not done: an upload or a deletion.
    pub(crate) fn store_work_left(&self) -> Option<String> {
        let lag = |node: &super::Node| {
            node.broker.as_ref().map_or(0, |it| it.remote_metrics(node.clock.now(self.now)).copy_lag_segments)
        };
        let lagging =
            self.nodes.iter().position(|node| lag(node) > 0).map(|node| format!("broker {node} has segments to upload"));
        lagging.or_else(|| self.watch.tiers.garbage(&self.store))
    }
}
