//! Damages bytes on a simulated disk, but only bytes that the broker has recorded as fsynced. A broker that reads these bytes
//! must notice the damage.
//!
//! The simulator never damages bytes above a log's durable mark, because a broker could not tell that from a write that a crash
//! interrupted. It also never flips a bit in the first 17 bytes of a batch (offset, length, leader epoch and magic byte), because
//! the CRC does not cover them.

use super::event::Event;
use super::{Cluster, n64};
use crate::dice::{Draw, Stream, draw};
use crate::disk::{CrashKind, Damage};
use crate::look::Lane;
use bytes::Bytes;
use ottla_core::disk::FileName;
use ottla_core::ids::{BrokerId, Index, LogId};
use ottla_core::record::BatchHeader;

/// An entry in its file: positions of its first byte and its end.
type Place = (FileName, u64, u64);

impl Cluster {
    /// A broker loses power. From then on, its disk returns one wrong bit in an entry that the meta log calls durable.
    pub(crate) fn rot(&mut self, node: usize, pick: u64, down_us: u64) {
        self.crash(node, CrashKind::PowerCut, Some(down_us));
        let mut dice = draw(pick, Stream::Disk, &[n64(node)]);
        let mirror = self.watch.mirror(node);
        let logs: Vec<LogId> = mirror.logs().collect();
        let Some(log_id) = logs.get(usize::try_from(dice.below(n64(logs.len()))).expect("an index")) else { return };
        let mark = self.watch.promised(node, *log_id).map_or(0, |promised| promised.mark.0);
        let index = Index(2 + dice.below(mark.saturating_sub(2)));
        let Some(place) = mirror.log(*log_id).filter(|_| index.0 < mark).and_then(|log| log.place(index)) else { return };
        self.flip(node, place, &mut dice);
    }

    fn flip(&mut self, node: usize, (file, begin, end): Place, dice: &mut Draw) {
        let position = begin + 17 + dice.below(end - begin - 17);
        self.tell(|recorder| recorder.damaged(node, file, &format!("a bit of byte {position} flips")));
        self.nodes[node].disk.damage(file, Damage::Flip { position, mask: 1 << dice.below(8) });
    }

    /// From now on, the disk of a running broker returns wrong bits in some entries.
    pub(crate) fn rot_live(&mut self, node: usize, pick: u64) {
        let mut dice = draw(pick, Stream::Disk, &[n64(node)]);
        for _ in 0..dice.between(4, 40) {
            if let Some(place) = self.provable(node, &mut dice) {
                self.flip(node, place, &mut dice);
                self.counters.damaged += 1;
            }
        }
    }

    /// From now on, some reads fail.
    pub(crate) fn make_unreadable(&mut self, node: usize, pick: u64) {
        let mut dice = draw(pick, Stream::Disk, &[n64(node)]);
        for _ in 0..dice.between(1, 4) {
            if let Some((file, begin, end)) = self.provable(node, &mut dice) {
                let position = begin + dice.below(end - begin);
                self.nodes[node].disk.damage(file, Damage::Unreadable { position });
                self.counters.damaged += 1;
            }
        }
    }

    /// The disk wrote an entry to the place of another one, in this or another file. Its own place has zeros.
    pub(crate) fn misdirect(&mut self, node: usize, pick: u64) {
        let mut dice = draw(pick, Stream::Disk, &[n64(node)]);
        let (Some((file, begin, end)), Some((other, at, _))) = (self.provable(node, &mut dice), self.provable(node, &mut dice))
        else {
            return;
        };
        if (file, begin) == (other, at) {
            return;
        }
        let disk = &self.nodes[node].disk;
        let written = |file: FileName, begin: u64, end: u64| {
            let (data, _) = disk.content(file)?;
            data.get(usize::try_from(begin).ok()?..usize::try_from(end).ok()?).map(Bytes::copy_from_slice)
        };
        let Some(bytes) = written(file, begin, end) else { return };
        // Equal bytes are no damage: the empty entries of new leaders are often equal. A broker can't notice a difference in the
        // leader epoch only, because no checksum of Kafka's format covers it. Nor can it tell two entries without offsets apart, such
        // as commands of the controller, that have the same offset, length and epoch: a batch has no place for the index.
        // It also accepts any batch with the right offset in place of the last marked entry, because a torn tail may follow there.
        let last = other.log_id().and_then(|log_id| self.watch.mirror(node).log(log_id)?.place(self.provable_end(node, log_id)));
        if last.is_some_and(|(file, begin, _)| (file, begin) == (other, at))
            && written(other, at, at + 8).as_deref() == bytes.get(..8)
        {
            return;
        }
        let is_unnoticed = |there: &Bytes| {
            let has_no_offset = BatchHeader::parse(&bytes).is_ok_and(|header| header.is_private());
            there.get(..12) == bytes.get(..12)
                && (there.get(16..) == bytes.get(16..) || (has_no_offset && there.get(12..16) == bytes.get(12..16)))
        };
        if written(other, at, at + (end - begin)).as_ref().is_some_and(is_unnoticed) {
            return;
        }
        self.tell(|recorder| {
            recorder.damaged(node, file, &format!("bytes {begin} to {end} are zeros"));
            recorder.damaged(node, other, &format!("a misdirected write lies at byte {at}"));
        });
        let zeros = Bytes::from(vec![0; bytes.len()]);
        self.nodes[node].disk.damage(file, Damage::Foreign { position: begin, bytes: zeros });
        self.nodes[node].disk.damage(other, Damage::Foreign { position: at, bytes });
        self.counters.misdirected += 1;
    }

    /// For a while, some reads of a running broker return the bytes of another place.
    pub(crate) fn misread(&mut self, node: usize, us: u64, ppm: u64) {
        let until = self.now + us;
        self.nodes[node].disk.misread(until, ppm);
        self.band(Lane::Disk(node), "misreading", us);
    }

    /// For a while, a disk only claims to sync its segments. Then the broker loses power.
    pub(crate) fn lie(&mut self, node: usize, us: u64, down_us: u64) {
        let until = self.now + us;
        self.nodes[node].disk.lie(until);
        self.band(Lane::Disk(node), "skipping fsyncs", us);
        self.schedule(until, Event::PowerCut { node, down_us });
    }

    /// A power cut after syncs that only claimed to succeed. A file loses its end, or has zeros there, if the broker's meta log
    /// calls it durable. Otherwise the disk has written the bytes in time.
    pub(super) fn lose_lies(&mut self, node: usize) {
        let lies = self.nodes[node].disk.lies();
        for (file, honest, durable) in lies {
            let FileName::Segment { log_id, base_index, .. } = file else { continue };
            let mut dice = draw(self.seed, Stream::Disk, &[n64(node), self.nodes[node].life, log_id.0, base_index.0, 9]);
            let bound = self.provable_end(node, log_id);
            let Some(log) = self.watch.mirror(node).log(log_id) else { continue };
            let ends = (base_index.0..=bound.0).map_while(|n| log.place(Index(n)).filter(|(other, ..)| *other == file));
            let Some((_, _, last)) = ends.last() else { continue };
            if last <= honest {
                continue;
            }
            let cut = honest + dice.below(last - honest);
            // An entry may end in zeros, like a batch whose last record has no headers. The broker can't miss those, and the
            // bytes after the entry are not known to be durable.
            let range = usize::try_from(cut).expect("simulated files are small")..usize::try_from(last).expect("so are these");
            let is_zero_anyway = self.nodes[node]
                .disk
                .content(file)
                .is_none_or(|(data, _)| data.get(range).is_none_or(|lost| lost.iter().all(|byte| *byte == 0)));
            // A start does not read the bytes that an index covers, so it finds no zeros there.
            let is_indexed = self.nodes[node].disk.files().any(|other| {
                matches!(other, FileName::Index { base_index: named, .. } if other.log_id() == Some(log_id) && named > base_index)
            });
            let damage = if dice.below(2) == 0 || is_zero_anyway || is_indexed {
                Damage::Short { length: cut }
            } else {
                let lost = usize::try_from(durable.max(last) - cut).expect("simulated files are small");
                Damage::Foreign { position: cut, bytes: Bytes::from(vec![0; lost]) }
            };
            self.nodes[node].disk.damage(file, damage);
            self.counters.lies += 1;
        }
    }

    /// A power cut in which a disk loses up to `entries_max` of the newest entries of each log, although it had reported them as
    /// synced. It loses only entries above the recorded mark, so the broker does not notice and starts. The caller makes sure
    /// that the other replicas have these entries.
    pub(crate) fn crash_forgetting(&mut self, node: usize, entries_max: u64, down_us: Option<u64>) {
        // The power cut may keep a mark that was on its way, so its entries must stay, too.
        self.crash(node, CrashKind::PowerCut, down_us);
        let mut dice = draw(self.seed, Stream::Disk, &[n64(node), self.nodes[node].life, u64::MAX, 11]);
        let mirror = self.watch.mirror(node);
        let mut forgotten = Vec::new();
        for log_id in mirror.logs() {
            let Some(log) = mirror.log(log_id) else { continue };
            let Some((first, last)) = log.last_segment() else { continue };
            // A log with one replica would lose its records for good.
            let Some(promised) = self.watch.promised(node, log_id).filter(|promised| promised.voters.len() > 1) else { continue };
            // So could a log with a voter that has not created its replica yet: that voter would elect this broker.
            let has_log =
                |voter: &BrokerId| self.disk(usize::try_from(voter.0).expect("a node")).inventory().logs.contains(&log_id);
            if !promised.voters.iter().all(has_log) {
                continue;
            }
            let kept = promised.mark.max(first);
            let entries = last.0.saturating_sub(kept.0).min(entries_max);
            if entries > 0 {
                let from = Index(last.0 + 1 - dice.between(1, entries));
                forgotten.extend(log.place(from).map(|(file, begin, _)| (file, begin)));
            }
        }
        for (file, length) in forgotten {
            self.counters.forgotten += 1;
            self.nodes[node].disk.forget(file, length);
        }
        self.look_at_disk(node);
    }

    /// The meta log of a broker calls entries up to this index durable and committed.
    fn provable_end(&self, node: usize, log_id: LogId) -> Index {
        self.watch.promised(node, log_id).map_or(Index(0), |promised| promised.mark.min(promised.commit))
    }

    /// The place of a random such entry.
    fn provable(&self, node: usize, dice: &mut Draw) -> Option<Place> {
        let mirror = self.watch.mirror(node);
        let logs: Vec<LogId> = mirror.logs().collect();
        let log_id = *logs.get(usize::try_from(dice.below(n64(logs.len()))).expect("an index"))?;
        let end = self.provable_end(node, log_id).0;
        let index = Index(2 + dice.below(end.saturating_sub(1)));
        mirror.log(log_id).filter(|_| index.0 <= end)?.place(index)
    }
}
