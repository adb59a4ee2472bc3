//! Turns the steps of repairs and scrubs into events.

use super::Chronicle;
use super::rows::Sort;
use crate::event::Event;
use ottla_core::Broker;
use ottla_core::disk::Folder;
use ottla_core::raft::{Damage, HealingNews};
use ottla_core::time::Now;

impl Chronicle {
    /// As [`Chronicle::round`], with the steps of repairs. `folders` gives the files their whole paths.
    pub fn round_with_repairs(&mut self, broker: &mut Broker, now: Now, folders: impl FnOnce() -> Vec<Folder>) {
        self.round(broker, now);
        let news = broker.take_healing_news();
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
