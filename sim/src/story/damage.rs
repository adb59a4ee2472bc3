//! Lets a story damage chosen records, and act as their operator.

use super::World;
use crate::check::damage::{Piece, pieces};
use crate::disk::Damage;
use ottla_core::broker::{HealingNews, ScrubRules};
use ottla_core::disk::FileName;
use ottla_core::ids::LogId;
use ottla_core::record::BatchHeader;

impl World {
    /// Flips the lowest bit of one byte of the batch that begins with this offset. Returns its file. If that was its last copy, the
    /// simulator no longer compares this log's replicas.
    ///
    /// # Panics
    /// The broker has no such batch.
    pub fn flip(&mut self, broker: usize, log_id: LogId, offset: i64, byte: u64) -> FileName {
        let (cluster, disk) = (&self.cluster, self.cluster.disk(broker));
        let is_it =
            |piece: &Piece<'_>| BatchHeader::parse(piece.bytes).is_ok_and(|it| it.base_offset.0 == offset && !it.is_private());
        let all = disk.files().filter(|file| file.log_id() == Some(log_id));
        let piece = all.flat_map(|file| pieces(disk, file)).find(is_it).expect("a batch with this offset");
        let (file, position) = (piece.file, piece.position + byte);
        if !(0..cluster.shape.brokers).any(|other| other != broker && cluster.watch.has_whole(other, cluster.disk(other), &piece))
        {
            self.cluster.watch.write_off(log_id);
        }
        self.cluster.damage(broker, file, Damage::Flip { position, mask: 1 });
        file
    }

    /// Describes damage that a disk has, or that a broker still reports.
    #[must_use]
    pub fn damage_left(&self) -> Option<String> {
        self.cluster.damage_left()
    }

    /// Sets the pace of all scrubbers, also for later starts.
    pub fn set_scrub_rules(&mut self, rules: ScrubRules) {
        self.cluster.repairs.scrub = rules;
        for node in 0..self.cluster.shape.brokers {
            self.cluster.broker_mut(node).into_iter().for_each(|broker| broker.set_scrub_rules(rules));
        }
    }

    /// Takes what a broker has to tell its operator about damage.
    pub fn take_healing_news(&mut self, broker: usize) -> Vec<HealingNews> {
        self.cluster.broker_mut(broker).map(|broker| broker.take_healing_news()).unwrap_or_default()
    }

    /// Gives up the damaged records at a position.
    ///
    /// # Errors
    /// The broker is down, or refuses.
    pub fn give_up(&mut self, broker: usize, file: FileName, position: u64) -> Result<(), &'static str> {
        self.cluster.broker_mut(broker).ok_or("the broker is down")?.give_up(file, position)
    }
}
