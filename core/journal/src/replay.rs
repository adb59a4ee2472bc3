//! [`Replay`]: the bytes that a start has to find in the segments, read from the journal's two files.
//!
//! A frame begins only when the one before is durable. So only the last one can be torn, and it is torn only if one of its
//! sectors is intact and still has an older generation. Every other incomplete frame is damage.

use crate::frame::read_entries;
use crate::sector::{BLOCK, Header, SECTOR, Stamp};
use ottla_base::disk::FileName;
use ottla_base::mutant::Mutant;
use ottla_base::sorted::SortedMap;

/// Consecutive bytes of a segment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Run {
    /// Their place.
    pub position: u64,
    /// The bytes.
    pub data: Vec<u8>,
}

/// A place where acknowledged appends may be missing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Damage {
    /// 0 or 1.
    pub file: usize,
    /// The start of the frame or header.
    pub position: usize,
}

/// The content of a journal.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Replay {
    /// The bytes of all intact frames, ascending in each segment.
    pub segments: SortedMap<FileName, Vec<Run>>,
    /// The first damage. With any, the broker must not use the data folder.
    pub damage: Option<Damage>,
    /// Whether the last frame is torn. Nobody has been told that it is durable.
    pub is_torn: bool,
}

impl Replay {
    /// Reads both files. A missing one is empty.
    #[must_use]
    pub fn of(files: [&[u8]; 2], mutant: Mutant) -> Replay {
        let mut replay = Replay::default();
        let headers = replay.read_headers(files);
        let skipped = usize::from(mutant.is(Mutant::ReplaySkipsOlderFile));
        let mut torn = None;
        for header in headers.into_iter().skip(skipped) {
            torn = replay.read_file(header, files[header.file()], torn).or(torn);
        }
        replay.is_torn = torn.is_some();
        replay.damage.take_if(|_| mutant.is(Mutant::JournalDamageTakenForTorn));
        replay
    }

    /// The generations to read, the older one first.
    fn read_headers(&mut self, files: [&[u8]; 2]) -> Vec<Header> {
        let mut headers: Vec<Header> = (0..2).filter_map(|file| Header::read(file, files[file])).collect();
        headers.sort_by_key(|header| header.generation);
        match headers[..] {
            [older, newer] if newer.generation - older.generation == 1 => headers,
            // The other header is lost or outdated. Older frames in its file may be trimmed, but those of the next generation are not.
            [.., known] => {
                let file = 1 - known.file();
                self.damage = Some(Damage { file, position: 0 });
                let next = known.generation.checked_add(1).map(|generation| Header { generation, bytes: files[file].len() });
                [known].into_iter().chain(next).collect()
            }
            [] => {
                self.damage = Some(Damage { file: 0, position: 0 });
                headers
            }
        }
    }

    /// Returns the place of a torn frame. `end` is that of the older file.
    fn read_file(&mut self, header: Header, content: &[u8], mut end: Option<Damage>) -> Option<Damage> {
        let (file, mut position, mut torn) = (header.file(), BLOCK, None);
        let stamps = |from: usize, to: usize| (from..to).step_by(SECTOR).map(|at| Stamp::read(file, content, at));
        let is_stale = |stamp: Option<Stamp>| stamp.is_some_and(|stamp| stamp.generation < header.generation);
        while position < header.bytes && position <= content.len().max(BLOCK) {
            let here = Damage { file, position };
            let Some(stamp) = stamps(position, position + BLOCK).flatten().find(|stamp| stamp.generation >= header.generation)
            else {
                if end.is_none() && !stamps(position, position + BLOCK).any(is_stale) {
                    self.damage.get_or_insert(here);
                }
                end.get_or_insert(here);
                position += BLOCK;
                continue;
            };
            // The first blocks of a torn frame may be missing altogether.
            let start = Damage { file, position: position.saturating_sub(usize::from(stamp.block) * BLOCK) };
            let next = (start.position + usize::from(stamp.blocks) * BLOCK).max(position + BLOCK);
            self.damage = self.damage.or(end.filter(|end| *end != start));
            let is_present = |stamp: Option<Stamp>| stamp.is_some_and(|stamp| stamp.generation == header.generation);
            let is_whole = stamps(start.position, next).all(is_present);
            if !is_whole && stamps(start.position, next).any(is_stale) {
                (end, torn) = (Some(start), Some(start));
            } else if !is_whole
                || read_entries(&content[start.position..next], |file, at, data| self.add(file, at, data)).is_none()
            {
                self.damage.get_or_insert(start);
            }
            position = next;
        }
        torn
    }

    fn add(&mut self, file: FileName, position: u64, data: &[u8]) {
        let runs = self.segments.entry(file).or_default();
        match runs.last_mut().filter(|run| run.position + run.data.len() as u64 == position) {
            Some(run) => run.data.extend_from_slice(data),
            None => runs.push(Run { position, data: data.to_vec() }),
        }
    }
}
