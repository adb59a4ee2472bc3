//! Damages the segments, compacted files, indexes and producer states on one simulated disk. `repairs` checks what follows.
//!
//! These faults spare the bytes above a log's durable mark: if another fault keeps the other replicas away, a broker can't tell
//! damage there from a write that a crash interrupted. They also spare the two low bytes of a leader epoch in a segment. No CRC
//! covers them, so a start accepts any epoch that fits between its neighbours.

use super::event::Event;
use super::{Cluster, n64};
use crate::check::damage::{Piece, pieces};
use crate::dice::{Draw, Stream, draw};
use crate::disk::{CrashKind, Damage, SECTOR};
use crate::look::Lane;
use bytes::Bytes;
use ottla_core::disk::FileName;
use ottla_core::ids::{BrokerId, Index, LogId};
use ottla_core::record::BatchHeader;

/// An entry in its file: positions of its first byte and its end.
type Place = (FileName, u64, u64);

impl Cluster {
    /// A broker loses power. Bits flip in some of its files, and others lose their end or vanish.
    pub(crate) fn rot(&mut self, node: usize, pick: u64, down_us: u64) {
        self.crash(node, CrashKind::PowerCut, Some(down_us));
        let mut dice = draw(pick, Stream::Disk, &[n64(node)]);
        for _ in 0..dice.log_between(1, 12) {
            let Some(place @ (file, begin, end)) = self.any_target(node, &mut dice) else { continue };
            match dice.below(8) {
                0 if self.may_shorten(node, file) => self.lose_file(node, file),
                1 if self.may_shorten(node, file) => {
                    let length = if dice.chance(1, 3) { begin } else { dice.between(begin, end - 1) };
                    self.damage(node, file, Damage::Short { length });
                }
                _ => self.flip(node, place, &mut dice),
            }
        }
    }

    pub(crate) fn damage(&mut self, node: usize, file: FileName, damage: Damage) {
        let what = match &damage {
            Damage::Flip { position, .. } => format!("byte {position} changes"),
            Damage::Unreadable { position } => format!("the sector at byte {position} fails"),
            Damage::Foreign { position, bytes } => format!("{} bytes from byte {position} on change", bytes.len()),
            Damage::Short { length } => format!("all from byte {length} on is lost"),
        };
        self.tell(|recorder| recorder.damaged(node, file, &what));
        self.nodes[node].disk.damage(file, damage);
        self.counters.damaged += 1;
        self.watch_damage();
    }

    fn lose_file(&mut self, node: usize, file: FileName) {
        self.damage(node, file, Damage::Short { length: 0 });
        self.nodes[node].disk.lose_file(file);
    }

    /// The pieces of a file that may get damaged. In a segment, these are the entries up to `last`.
    pub(super) fn targets(&self, node: usize, file: FileName, last: Index) -> Vec<Piece<'_>> {
        let is_settled = |log_id: &LogId| self.watch.promised(node, *log_id).is_some_and(|promised| promised.install.is_none());
        let Some(log) = file.log_id().filter(is_settled).and_then(|log_id| self.watch.mirror(node).log(log_id)) else {
            return Vec::new();
        };
        let mut all = pieces(self.disk(node), file);
        all.retain(|piece| {
            piece.index.is_none_or(|index| index <= last && log.place(index) == Some((file, piece.position, piece.end())))
        });
        all
    }

    /// Whether the broker knows of all bytes of a file that it had them.
    fn may_shorten(&self, node: usize, file: FileName) -> bool {
        let last = file.log_id().and_then(|log_id| self.targets(node, file, self.provable_end(node, log_id)).pop());
        last.zip(self.disk(node).content(file)).is_some_and(|(last, (data, _))| last.end() == n64(data.len()))
    }

    /// A random piece of a random file. Each kind of file that the disk has is likely.
    fn any_target(&self, node: usize, dice: &mut Draw) -> Option<Place> {
        let mut files: Vec<FileName> = self.disk(node).files().filter(|file| file.log_id().is_some()).collect();
        let is_archived = |file: &FileName| matches!(file, FileName::Archive { .. });
        if dice.chance(1, 4) && files.iter().any(is_archived) {
            files.retain(is_archived);
        }
        let file = *files.get(dice.index(files.len()))?;
        let all = self.targets(node, file, self.watch.promised(node, file.log_id()?)?.mark);
        all.get(dice.index(all.len())).map(|piece| (file, piece.position, piece.end()))
    }

    fn flip(&mut self, node: usize, (file, begin, end): Place, dice: &mut Draw) {
        let (at, bits) = match dice.below(4) {
            // The offset moves a little, perhaps to one that a compaction has left unused.
            0 | 1 if matches!(file, FileName::Archive { .. }) => (7, 2),
            2 => (dice.below(n64(BatchHeader::SIZE).min(end - begin)), 8),
            _ => (dice.below(end - begin), 8),
        };
        let at = if matches!((file, at), (FileName::Segment { .. }, 14 | 15)) { at - 2 } else { at };
        self.damage(node, file, Damage::Flip { position: begin + at, mask: 1 << dice.below(bits) });
    }

    /// Bits flip on the disk of a running broker.
    pub(crate) fn rot_live(&mut self, node: usize, pick: u64) {
        let mut dice = draw(pick, Stream::Disk, &[n64(node)]);
        // Further damage in the same file would give a moved batch away.
        if let Some((file, damage)) = self.moved_batch(node, &mut draw(pick, Stream::Disk, &[n64(node), 19])) {
            return self.damage(node, file, damage);
        }
        for _ in 0..dice.log_between(1, 40) {
            if let Some(place) = self.any_target(node, &mut dice) {
                self.flip(node, place, &mut dice);
            }
        }
    }

    /// In half of the draws: damage that moves a compacted batch to the unused offset before it.
    fn moved_batch(&self, node: usize, dice: &mut Draw) -> Option<(FileName, Damage)> {
        let mut all = Vec::new();
        for file in self.disk(node).files().filter(|file| matches!(file, FileName::Archive { .. })) {
            for pair in self.targets(node, file, Index(0)).windows(2) {
                let (before, batch) = (BatchHeader::parse(pair[0].bytes).ok()?, BatchHeader::parse(pair[1].bytes).ok()?);
                let unused = batch.base_offset.0 - 1;
                if unused > before.base_offset.0 + i64::from(before.last_offset_delta) {
                    all.push((
                        file,
                        Damage::Foreign { position: pair[1].position, bytes: Bytes::copy_from_slice(&unused.to_be_bytes()) },
                    ));
                }
            }
        }
        all.get(dice.index(2 * all.len())).cloned()
    }

    /// Some sectors fail, for which the host returns zeros.
    pub(crate) fn make_unreadable(&mut self, node: usize, pick: u64) {
        let mut dice = draw(pick, Stream::Disk, &[n64(node)]);
        for _ in 0..dice.between(1, 4) {
            if let Some((file, begin, end)) = self.any_target(node, &mut dice) {
                let position = dice.between(begin, end - 1) / SECTOR * SECTOR;
                self.replace_bytes(node, file, position, (0..SECTOR).map(|_| 0).collect());
            }
        }
    }

    /// Puts other bytes into a file, as far as the broker knows it as durable and committed.
    fn replace_bytes(&mut self, node: usize, file: FileName, position: u64, mut bytes: Bytes) {
        let last = file.log_id().and_then(|log_id| self.targets(node, file, self.provable_end(node, log_id)).pop());
        bytes.truncate(usize::try_from(last.map_or(0, |last| last.end().saturating_sub(position))).expect("small"));
        if !bytes.is_empty() {
            self.damage(node, file, Damage::Foreign { position, bytes });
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
        // A batch has no place for its index, so a broker accepts any whole one with the expected offset. It notices that only if the
        // length differs, and if a marked entry has to follow: after the last one, there may be a torn tail.
        let last = other.log_id().and_then(|log_id| self.targets(node, other, self.provable_end(node, log_id)).pop());
        let alike = if last.is_some_and(|last| last.position == at) { 8 } else { 12 };
        if written(other, at, at + n64(alike)).as_deref() == bytes.get(..alike) {
            return;
        }
        self.replace_bytes(node, file, begin, vec![0; bytes.len()].into());
        self.replace_bytes(node, other, at, bytes);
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
            if dice.chance(1, 2) && self.may_shorten(node, file) {
                self.damage(node, file, Damage::Short { length: cut });
            } else {
                self.replace_bytes(node, file, cut, (cut..durable).map(|_| 0).collect());
            }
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
            // An only voter would lose its records for good, and so could one of two voters that may go on alone.
            let least = if log_id == LogId::CONTROLLER || !self.shape.upkeep.shrinks { 2 } else { 3 };
            let Some(promised) = self.watch.promised(node, log_id).filter(|promised| promised.voters.len() >= least) else {
                continue;
            };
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
    pub(super) fn provable_end(&self, node: usize, log_id: LogId) -> Index {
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
