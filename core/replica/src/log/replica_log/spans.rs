//! Describes the rows of a log's files as spans, against which a survey checks the bytes on the disk.

use super::ReplicaLog;
use crate::disk::FileName;
use crate::ids::{Index, Offset, Term};
use crate::log::archive::ArchivedFile;
use crate::log::archive_index::{decode_archive_index, encode_archive_index};
use crate::log::segment::Mark;
use crate::log::segment_index::{decode_index, encode_index};
use crate::log::survey::{Border, Span, SpanEnd};
use bytes::Bytes;

impl ReplicaLog {
    fn segment_number(&self, file: FileName) -> Option<usize> {
        self.segments.binary_search_by_key(&file, |segment| segment.file(self.log_id)).ok()
    }

    fn archived_file(&self, file: FileName) -> Option<&ArchivedFile> {
        let FileName::Archive { base_offset, .. } = file else { return None };
        let number = self.archive.files.partition_point(|other| other.range.base_offset < base_offset);
        let mut alike = self.archive.files[number..].iter().take(2);
        alike.find(|other| other.range.file(self.log_id) == file && !self.archive.is_hidden)
    }

    /// The length of a segment or an archived file. `None` if it is not part of the log.
    pub(crate) fn file_length(&self, file: FileName) -> Option<u64> {
        let of_segment = self.segment_number(file).map(|number| self.segments[number].length);
        of_segment.or_else(|| Some(self.archived_file(file)?.range.length))
    }

    /// The hash before and after a file that no longer changes.
    pub(crate) fn file_chains(&self, file: FileName) -> Option<(u64, u64)> {
        let Some(number) = self.segment_number(file) else { return Some((0, self.archived_file(file)?.range.chain)) };
        let next = self.segments.get(number + 1).filter(|next| next.base_index <= self.settled)?;
        Some((self.segments[number].base_chain, next.base_chain))
    }

    /// The hash before a file, the last entry that a check of the file covers, and the hash after that entry. In a segment that may
    /// still change, that is the last committed entry.
    pub(crate) fn checked_chains(&self, file: FileName) -> Option<(u64, Index, u64)> {
        if let Some((before, after)) = self.file_chains(file) {
            let next = self.segment_number(file).map(|number| self.segments[number + 1].base_index);
            return Some((before, next.map_or(Index(u64::MAX), |next| Index(next.0 - 1)), after));
        }
        let segment = &self.segments[self.segment_number(file)?];
        (segment.base_index <= self.settled).then_some((segment.base_chain, self.settled, self.settled_chain))
    }

    /// The row that has this byte. `None` if there is none, or if it is not completely written.
    pub(crate) fn span_at(&self, file: FileName, position: u64) -> Option<Span> {
        self.file_length(file).filter(|length| position < *length)?;
        match self.segment_number(file) {
            Some(number) => {
                self.segment_span(number, self.segments[number].rows.partition_point(|row| row.position <= position) - 1)
            }
            None => self.archived_span(self.archived_file(file)?, position),
        }
    }

    /// The row that has this entry.
    pub(crate) fn span_of(&self, index: Index) -> Option<Span> {
        let number = self.segments.partition_point(|segment| segment.base_index <= index).checked_sub(1)?;
        (index <= self.last_index).then(|| self.segment_span(number, self.segments[number].row_of_index(index)))?
    }

    fn segment_span(&self, number: usize, row_number: usize) -> Option<Span> {
        let segment = &self.segments[number];
        let (row, position_end) = (segment.rows.get(row_number)?, segment.row_end(row_number));
        let (index, offset) = (segment.rows.get(row_number + 1).map(|next| (next.index, next.offset)))
            .or_else(|| self.segments.get(number + 1).map(|next| (next.base_index, next.base_offset)))
            .unwrap_or((Index(self.last_index.0 + 1), self.log_end));
        let terms = self.epochs.term(row.index)..=self.epochs.term(Index(index.0 - 1));
        let later = self.epochs.began(Index(row.index.0 + 1), index);
        let epochs = core::iter::once((*terms.start(), row.index, row.offset)).chain(later).collect();
        let (first, length) = (Border { index: row.index, offset: row.offset }, u32::try_from(position_end - row.position).ok()?);
        let span = Span::unindexed(segment.file(self.log_id), row.position, length, first, terms);
        (position_end <= segment.written).then_some(Span {
            end: SpanEnd::At(Border { index, offset }),
            epochs,
            mark: row.mark,
            foreign: self.foreign_in(span.file).collect(),
            ..span
        })
    }

    fn archived_span(&self, file: &ArchivedFile, position: u64) -> Option<Span> {
        let number = file.rows.partition_point(|row| row.position <= position).checked_sub(1)?;
        let row = &file.rows[number];
        let length = u32::try_from(file.row_end(number) - row.position).ok()?;
        Some(Span {
            end: SpanEnd::At(Border { index: Index(0), offset: row.end }),
            mark: Some(Mark { at: 0, crc: row.crc }),
            chains: file.chains(number..number + 1),
            ..self.span_in_archive(file.range.file(self.log_id), row.position, length, row.offset)
        })
    }

    /// A range of an archived file, whose first batch has this offset or a later one.
    pub(crate) fn span_in_archive(&self, file: FileName, position: u64, length: u32, offset: Offset) -> Span {
        let span = Span::unindexed(file, position, length, Border { index: Index(0), offset }, Term::BIRTH..=self.last_term());
        Span { epochs: self.epochs.began(Index(Index::BIRTH.0 + 1), Index(u64::MAX)).collect(), ..span }
    }

    /// Whether the last segment has no index file, so that it may grow.
    pub(crate) fn has_active_segment(&self) -> bool {
        self.indexed < self.segments.len()
    }

    /// Whether a start could use an index file with this content.
    pub(crate) fn is_index_whole(&self, file: FileName, data: Bytes) -> bool {
        if let Some(archived) = self.archive.files.iter().find(|archived| archived.index_file(self.log_id) == file) {
            return decode_archive_index(data, &archived.range).is_some();
        }
        let FileName::Index { base_index, .. } = file else { return false };
        self.segment_of_index(base_index)
            .is_none_or(|segment| decode_index(data, segment.base_offset, segment.base_index).is_some())
    }

    /// The content of an index file of this length. `None` for a recovery point, and for forms that this version does not write.
    pub(crate) fn index_content(&self, file: FileName, length: usize) -> Option<Bytes> {
        let archived = self.archive.files.iter().filter(|archived| archived.index_file(self.log_id) == file);
        let pairs = self.segments.iter().zip(self.segments.iter().skip(1));
        let of_segment = pairs.filter(|(segment, _)| segment.index_file(self.log_id) == file).map(|(segment, next)| {
            let terms = self.epochs.began(segment.base_index, next.base_index);
            encode_index(segment, next.base_chain, next.base_offset, Index(next.base_index.0 - 1), terms)
        });
        let of_archive =
            archived.flat_map(|archived| [true, false].map(|with_chains| encode_archive_index(archived, with_chains)));
        of_segment.chain(of_archive).find(|content| content.len() == length)
    }
}
