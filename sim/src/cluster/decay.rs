//! Damages random sectors of the segments and compacted files of all brokers at once. Each batch stays whole on one of them.

use super::event::Event;
use super::{Cluster, n64};
use crate::check::damage::Piece;
use crate::dice::{Stream, draw};
use crate::disk::{CrashKind, Damage, SECTOR};
use ottla_core::disk::FileName;
use ottla_core::ids::Index;
use ottla_plan::Meanwhile;

/// A broker that stops for the damage does not restart by itself.
const FOR_EVER_US: u64 = u64::MAX / 4;

impl Cluster {
    pub(crate) fn decay(&mut self, ppm: u64, meanwhile: Meanwhile, pick: u64) {
        match meanwhile {
            Meanwhile::Any => {
                let all = [Meanwhile::Running, Meanwhile::Stopped, Meanwhile::Killed];
                return self.decay(ppm, *draw(self.seed, Stream::Disk, &[pick, 16]).pick(&all), pick);
            }
            Meanwhile::Running => return self.damage_sectors(ppm, pick),
            Meanwhile::Stopped => (0..self.shape.brokers).for_each(|node| self.stop(node, FOR_EVER_US)),
            Meanwhile::Killed => (0..self.shape.brokers).for_each(|node| self.crash(node, CrashKind::Kill, None)),
        }
        self.decay_when_down(ppm, pick);
    }

    /// Waits for the graceful stops, damages the disks, and restarts the brokers.
    pub(super) fn decay_when_down(&mut self, ppm: u64, pick: u64) {
        if self.nodes.iter().any(|node| node.broker.is_some() && node.stop_down_us.is_some()) {
            return self.schedule(self.now + 10_000, Event::Decay { ppm, pick });
        }
        if self.is_buggy {
            self.damage_sectors(ppm, pick);
        }
        for node in 0..self.shape.brokers {
            let down_us = draw(self.seed, Stream::Disk, &[pick, n64(node), 17]).log_between(1_000, 300_000);
            self.schedule(self.now + down_us, Event::Restart { node, life: self.nodes[node].life });
        }
    }

    fn damage_sectors(&mut self, ppm: u64, pick: u64) {
        let (mut dice, brokers) = (draw(self.seed, Stream::Disk, &[pick, 18]), self.shape.brokers);
        let mut sectors = Vec::new();
        for node in 0..brokers {
            for (file, length) in self.disk(node).inventory().files {
                let hit = (0..length.div_ceil(SECTOR)).filter(|_| dice.ppm(ppm));
                sectors.extend(hit.map(|number| (node, file, number * SECTOR)));
            }
        }
        sectors.sort_by_cached_key(|_| dice.next());
        for (node, file, position) in sectors {
            let (FileName::Segment { log_id, .. } | FileName::Archive { log_id, .. }) = file else { continue };
            let Some(promised) = self.watch.promised(node, log_id) else { continue };
            let last = if self.repairs.has_backups || promised.voters.len() == 1 {
                self.provable_end(node, log_id)
            } else {
                Index(u64::MAX)
            };
            let mut hit = self.targets(node, file, last);
            hit.retain(|piece| position < piece.end() && piece.position < position + SECTOR);
            let is_elsewhere = |piece: &Piece<'_>| {
                (0..brokers).any(|other| other != node && self.watch.has_whole(other, self.disk(other), piece))
            };
            let Some(piece) = hit.last().filter(|_| hit.iter().all(is_elsewhere)) else { continue };
            // Zeros after the durable mark look like the end of the log.
            let is_zeros = piece.index <= Some(promised.mark) && dice.chance(1, 2);
            let range = position..piece.end().min(position + SECTOR);
            let bytes = range.map(|_| if is_zeros { 0 } else { dice.next().to_le_bytes()[0] }).collect();
            self.damage(node, file, Damage::Foreign { position, bytes });
            self.counters.decayed += 1;
        }
    }
}
