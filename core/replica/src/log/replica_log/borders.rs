//! Tells tiered storage where the files of a log end.

use super::ReplicaLog;
use crate::ids::Offset;

impl ReplicaLog {
    /// The ends of the complete files that have records from `offset` on, ascending.
    #[doc(hidden)]
    pub fn ends_after(&self, offset: Offset) -> impl Iterator<Item = Offset> {
        let archived = self.archive.files.iter().skip(1).map(|file| file.range.base_offset);
        archived.chain(self.segments.iter().map(|segment| segment.base_offset)).filter(move |end| *end > offset)
    }

    /// Size of the records from `offset` on. It may be too low, by one archived file or one row of the sparse index.
    #[doc(hidden)]
    pub fn bytes_after(&self, offset: Offset) -> u64 {
        let archived = self.archive.files.iter().filter(|file| file.range.base_offset >= offset).map(|file| file.range.length);
        let live = self.segments.iter().map(|segment| {
            let row = segment.rows.get(segment.rows.partition_point(|row| row.offset < offset));
            row.map_or(0, |row| segment.length - row.position)
        });
        archived.chain(live).sum()
    }
}
