//! Judges damaged files and their repair from the disks alone: which batches are damaged, who still has them, and whether a repair
//! changes anything else.

use super::breach::{Breach, breach};
use super::watch::{Watch, same, slot};
use crate::batch::{crc_of, crc32c};
use crate::disk::{SimDisk, batches};
use ottla_core::disk::FileName;
use ottla_core::ids::{Index, LogId};
use ottla_core::record::BatchHeader;

/// The original bytes of a batch, or of a whole file without batches.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Piece<'a> {
    pub(crate) file: FileName,
    pub(crate) position: u64,
    pub(crate) bytes: &'a [u8],
    /// Only in a segment.
    pub(crate) index: Option<Index>,
}

impl Piece<'_> {
    pub(crate) fn end(&self) -> u64 {
        self.position + self.bytes.len() as u64
    }

    /// Whether a misdirected write has put another whole batch with the same offset in its place. Only a snapshot repairs that.
    pub(crate) fn is_replaced(&self, disk: &SimDisk) -> bool {
        let read = |length: usize| disk.read_now(self.file, self.position, u32::try_from(length).ok()?).ok();
        let shown = read(BatchHeader::SIZE).and_then(|header| read(BatchHeader::parse(&header).ok()?.total_len()));
        shown.is_some_and(|it| it[..8] == self.bytes[..8] && it.len() != self.bytes.len() && crc32c(&it[21..]) == crc_of(&it))
    }

    pub(crate) fn is_damaged(&self, disk: &SimDisk) -> bool {
        disk.is_damaged(self.file, self.position, u32::try_from(self.bytes.len()).expect("simulated files are small"))
    }
}

/// The durable pieces of a file. Meta logs and temporary files have none.
pub(crate) fn pieces(disk: &SimDisk, file: FileName) -> Vec<Piece<'_>> {
    let (data, durable) = disk.content(file).unwrap_or_default();
    let all = |first: Option<Index>| {
        let found = (0..).zip(batches(data)).map(|(number, (at, header))| {
            let index = first.map(|first| Index(first.0 + number));
            Piece { file, position: at as u64, bytes: &data[at..at + header.total_len()], index }
        });
        found.collect()
    };
    let mut pieces = match file {
        FileName::Segment { base_index, .. } => all(Some(base_index)),
        FileName::Archive { pass: 0, .. } => all(None),
        FileName::Index { .. } | FileName::Producers { .. } => vec![Piece { file, position: 0, bytes: data, index: None }],
        FileName::Archive { .. } | FileName::Copy { .. } | FileName::Meta(_) => Vec::new(),
    };
    pieces.retain(|piece| (1..=durable).contains(&piece.end()));
    pieces
}

impl Watch {
    /// Whether the replica of a broker has an undamaged copy of another one's batch.
    pub(crate) fn has_whole(&self, node: usize, disk: &SimDisk, piece: &Piece<'_>) -> bool {
        let Some(log_id) = piece.file.log_id().filter(|log_id| self.is_member(node, *log_id)) else { return false };
        let place = match piece.index {
            Some(index) => {
                self.mirror(node).log(log_id).filter(|log| log.is_durable_through(index)).and_then(|log| log.place(index))
            }
            None => matches!(piece.file, FileName::Archive { .. }).then_some((piece.file, piece.position, piece.end())),
        };
        place.is_some_and(|(file, position, _)| {
            let rest = disk.content(file).and_then(|(data, _)| data.get(usize::try_from(position).ok()?..));
            rest.is_some_and(|rest| rest.starts_with(piece.bytes)) && !Piece { file, position, ..*piece }.is_damaged(disk)
        })
    }

    /// A broker asks its disk to write over a part of a file.
    pub(crate) fn may_overwrite(
        &self,
        node: usize,
        disk: &SimDisk,
        (file, position): (FileName, u64),
        data: &[u8],
    ) -> Result<(), Breach> {
        let Some(log_id) = file.log_id() else { return Ok(()) };
        let is_changed = |piece: &Piece<'_>| {
            let new = |at: u64| data.get(usize::try_from(at.checked_sub(position)?).ok()?);
            position < piece.end() && (piece.position..).zip(piece.bytes).any(|(at, old)| new(at).is_some_and(|new| new != old))
        };
        let is_committed = |index: Index| {
            let own = self.mirror(node).log(log_id).and_then(|log| log.entry(index));
            let known = self.truth.get(&log_id).and_then(|truth| truth.committed.get(slot(index)));
            own.zip(known).is_some_and(|((own, _), (known, _))| same(&own, known))
        };
        // A compacted batch may get another replica's damage, which only the hash of the complete row shows.
        let must_stay = |piece: &Piece<'_>| {
            // An index whose fsync has failed turns into zeros when it leaves the page cache.
            let is_whole = !piece.is_damaged(disk) && piece.bytes.iter().any(|byte| *byte != 0);
            piece.index.filter(|_| !self.is_written_off(log_id)).map_or(is_whole, is_committed)
        };
        let Some(piece) = pieces(disk, file).into_iter().filter(is_changed).find(must_stay) else { return Ok(()) };
        let rule = "A repair changes no committed batch";
        breach("repair", format!("{rule}, but broker {node} writes other bytes over the one at {} of {file:?}.", piece.position))
    }

    /// Reads a segment again, to which a repair has given new content.
    pub(crate) fn rewritten(&mut self, node: usize, disk: &SimDisk, file: FileName) -> Result<(), Breach> {
        let mirror = &mut self.nodes[node].mirror;
        mirror.cut(file, 0, true);
        let Some((_, data, durable)) = disk.found().into_iter().find(|(other, ..)| *other == file) else { return Ok(()) };
        mirror.found(file, &data);
        let Some((log_id, first, last)) = mirror.synced(file, durable) else { return Ok(()) };
        self.entries_added(node, log_id, first, last)?;
        self.entries_durable(node, log_id, first, last)
    }

    /// From now on, the replicas of a log may differ from what was committed.
    pub(crate) fn write_off(&mut self, log_id: LogId) {
        self.written_off.insert(log_id);
        self.removed.insert(log_id);
        self.truth.remove(&log_id);
    }

    pub(crate) fn is_written_off(&self, log_id: LogId) -> bool {
        self.written_off.contains(&log_id)
    }
}
