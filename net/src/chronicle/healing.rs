//! Turns the steps of repairs and scrubs into events.

use super::Chronicle;
use super::rows::Sort;
use crate::event::Event;
use ottla_core::Broker;
use ottla_core::disk::Folder;
use ottla_core::raft::{Damage, HealingNews};

impl Chronicle {
    /// Reports the steps of the round that [`Chronicle::round`] has just seen. `folders` gives the files their whole paths.
    pub fn healing(&mut self, broker: &Broker, news: Vec<HealingNews>, folders: impl FnOnce() -> Vec<Folder>) {
        if !news.is_empty() {
            let folders = folders();
            news.into_iter().for_each(|news| self.rows.tell_or_count(Sort::Other, event(broker, news, &folders)));
        }
    }
}

fn event(broker: &Broker, news: HealingNews, folders: &[Folder]) -> Event {
    let place = |damage: &Damage| (broker.partition_name(damage.log_id), damage.path(folders));
    let records = |damage: &Damage| broker.damaged_place(damage, folders).records();
    match news {
        HealingNews::Found(damage) => {
            let ((topic, partition), path) = place(&damage);
            Event::DamageSeen { topic, partition, path, position: damage.positions.start }
        }
        HealingNews::Rewritten(damage) => {
            let ((topic, partition), path) = place(&damage);
            Event::DamageRewritten { topic, partition, path }
        }
        HealingNews::Copying(damage) => {
            let ((topic, partition), path) = place(&damage);
            Event::DamageCopying { topic, partition, path }
        }
        HealingNews::CopyRefused(damage, leader) => {
            let ((topic, partition), path) = place(&damage);
            Event::DamageReceived { topic, partition, path, peer: leader.0 }
        }
        HealingNews::Lost(damage) => {
            let ((topic, partition), path) = place(&damage);
            Event::DamageLost { topic, partition, path, records: records(&damage) }
        }
        HealingNews::GivenUp(damage) => {
            let ((topic, partition), path) = place(&damage);
            Event::DamageGivenUp { topic, partition, path, records: records(&damage) }
        }
        HealingNews::NotGivenUp(damage, why) => {
            let ((topic, partition), path) = place(&damage);
            Event::DamageKept { topic, partition, path, reason: why.to_owned() }
        }
        HealingNews::Repaired { log_id, bytes, .. } => {
            let (topic, partition) = broker.partition_name(log_id);
            Event::DamageRepaired { topic, partition, bytes }
        }
        HealingNews::ScrubBegun(bytes) => Event::ScrubBegun { bytes },
        HealingNews::ScrubEnded(pass) => Event::ScrubEnded { bytes: pass.bytes_read, count: pass.found },
    }
}
