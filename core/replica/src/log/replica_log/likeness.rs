//! Describes a log for a comparison with the other replicas: by the hashes that it knows, and by the rows that have to be read.

use super::ReplicaLog;
use crate::disk::FileName;
use crate::ids::{Index, Offset};
use crate::log::Hole;
use crate::log::survey::{Border, Span};
use crate::random::keyed;

impl ReplicaLog {
    /// The hash over all entries up to `index`, if the log still knows it.
    pub(crate) fn known_chain(&self, index: Index) -> Option<u64> {
        if (self.settled..=self.last_index).contains(&index) {
            return Some(self.chain_at(index));
        }
        let next = Index(index.0.checked_add(1)?);
        self.segment_of_index(next).filter(|segment| segment.base_index == next).map(|segment| segment.base_chain)
    }

    /// The committed entries whose hash the log knows, each with that hash. The newest comes first.
    pub(crate) fn known_chains(&self) -> impl Iterator<Item = (Index, u64)> {
        let borders = self.segments.iter().rev().map(|segment| (Index(segment.base_index.0 - 1), segment.base_chain));
        core::iter::once((self.settled, self.settled_chain)).chain(borders.filter(|(last, _)| *last < self.settled))
    }

    /// Rows of one file, from the one with the first of these entries on, until they have so many bytes.
    pub(crate) fn spans_of(&self, entries: core::ops::Range<Index>, bytes: u64) -> Vec<Span> {
        let Some(first) = self.span_of(entries.start) else { return Vec::new() };
        let end = first.position.saturating_add(bytes);
        let next = |span: &Span| self.span_at(span.file, span.positions().end);
        let is_wanted = |span: &Span| span.position < end && span.first.index < entries.end;
        core::iter::successors(Some(first), next).take_while(is_wanted).collect()
    }

    /// The archived files from an offset on, each as a whole.
    pub(crate) fn archived_from(&self, offset: Offset) -> impl Iterator<Item = Hole> {
        let files = self.archive.files.iter().filter(move |file| file.range.base_offset >= offset);
        files.map(|file| Hole {
            end: Border { index: Index(0), offset: file.end() },
            ..Hole::somewhere_in(file.range.file(self.log_id), 0..file.range.length)
        })
    }

    /// A checksum of an archived file, from the hash of its batches. 0 if the log has no such file, or if the next piece of a
    /// compaction may append to it.
    pub(crate) fn archived_sum(&self, file: FileName) -> u32 {
        let running = self.archive.progress.filter(|progress| !progress.is_complete).map(|progress| progress.entry);
        let mut names = self.archive.files.iter().map(|it| it.range.file(self.log_id));
        if running.and_then(|entry| names.rfind(|name| name.numbers().is_some_and(|(_, by)| by == entry))) == Some(file) {
            return 0;
        }
        let hash = self.file_chains(file).zip(self.file_length(file)).map(|((_, chain), length)| keyed(chain, &[length]));
        hash.map_or(0, |hash| crate::log::Donation::half(hash).max(1))
    }
}
