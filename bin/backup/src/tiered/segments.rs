//! [`Segments`]: the remote segments in the folder of a partition, with their indexes.
//!
//! Only the partition's log knew which uploads were committed, and the checksums of their indexes. But each upload has only committed
//! records, so each object with the checksum of its name is good. An index counts only if it agrees with those names.

use super::folders::Folder;
use crate::error::Result;
use crate::host::Store;
use bytes::Bytes;
use ottla_core::log::SegmentId;
use ottla_core::remote::{ObjectRow, RemoteIndex, segment_of_folder};
use ottla_store::{SegmentObject, StoreError};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

const INDEX: &str = "index";
/// No broker writes a larger object, so it counts as damaged, and is not read into memory.
pub(super) const OBJECT_BYTES_MAX: u64 = 1 << 30;

/// One attempt to upload a segment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Segment {
    pub id: SegmentId,
    pub path: String,
    /// The objects that the place has, ascending.
    pub objects: Vec<SegmentObject>,
    /// Missing until it is read.
    pub index: std::result::Result<Index, StoreError>,
    has_index: bool,
}

/// A [`RemoteIndex`] in the store's terms.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Index {
    /// Each object with its greatest timestamp.
    pub rows: Vec<(SegmentObject, i64)>,
    /// The producer of each aborted transaction, and the offsets from its first record to its marker.
    pub aborted: Vec<(i64, Range<i64>)>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Segments {
    /// Ascending by base offset.
    pub current: Vec<Segment>,
    /// Segments of offsets that a later leader has written again, as after an unclean election.
    pub replaced: Vec<Segment>,
}

impl Index {
    /// No checksum vouches for these bytes, so the rows must ascend.
    fn decode(bytes: Bytes) -> Option<Index> {
        let RemoteIndex { objects, aborted } = RemoteIndex::decode(&bytes)?;
        let ascends = objects.iter().all(|row| row.base < row.end) && objects.windows(2).all(|pair| pair[0].end <= pair[1].base);
        let row = |ObjectRow { base, end, max_timestamp, length, checksum }| {
            (SegmentObject { base_offset: base.0, end_offset: end.0, length: length.into(), checksum }, max_timestamp)
        };
        let aborted = aborted.iter().map(|aborted| (aborted.producer_id, aborted.first.0..aborted.marker.0)).collect();
        ascends.then(|| Index { rows: objects.into_iter().map(row).collect(), aborted })
    }

    fn names(&self, object: &SegmentObject) -> bool {
        let found = self.rows.binary_search_by_key(&object.base_offset, |(row, _)| row.base_offset);
        found.is_ok_and(|at| is_same_name(&self.rows[at].0, object))
    }
}

fn is_same_name(one: &SegmentObject, other: &SegmentObject) -> bool {
    SegmentObject { length: other.length, ..*one } == *other
}

impl Segment {
    pub(super) fn index_name(&self) -> String {
        format!("{}/{INDEX}", self.path)
    }

    /// The object with the name of this row, with the length that it has in the place.
    pub(super) fn listed(&self, row: &SegmentObject) -> Option<SegmentObject> {
        let later = &self.objects[self.objects.partition_point(|object| object.base_offset < row.base_offset)..];
        later.iter().take_while(|object| object.base_offset == row.base_offset).find(|object| is_same_name(row, object)).copied()
    }

    /// The offsets, as far as its index or else its objects tell.
    pub(super) fn offsets(&self) -> Range<i64> {
        let named = self.index.iter().filter_map(|index| index.rows.last()).map(|(row, _)| row);
        self.id.base.0..named.chain(&self.objects).map(|object| object.end_offset).fold(self.id.base.0, i64::max)
    }

    /// Its objects, and then its index.
    pub(super) fn names(&self) -> impl Iterator<Item = String> {
        self.objects.iter().map(|object| object.name(&self.path)).chain(self.has_index.then(|| self.index_name()))
    }

    /// Fails only if the store does.
    pub(super) async fn read_index(&mut self, store: &Store) -> Result<()> {
        if !self.has_index {
            return Ok(());
        }
        let check = |bytes| Index::decode(bytes).filter(|index| self.objects.iter().all(|object| index.names(object)));
        self.index = match store.get(&self.index_name(), OBJECT_BYTES_MAX).await {
            Err(error @ StoreError::Failed(_)) => return Err(error.into()),
            bytes => bytes.and_then(|bytes| check(bytes).ok_or_else(|| StoreError::Damaged(self.index_name()))),
        };
        Ok(())
    }
}

impl Segments {
    /// Lists the objects, but reads none.
    pub(super) async fn list(store: &Store, folder: &Folder) -> Result<Segments> {
        let (mut all, prefix) = (BTreeMap::new(), format!("{}/", folder.path));
        for listed in store.list(&folder.path).await? {
            let Some((name, file)) = listed.name.strip_prefix(&prefix).and_then(|rest| rest.split_once('/')) else { continue };
            let object =
                SegmentObject::parse(&listed).filter(|it| !file.contains('/') && (0..it.end_offset).contains(&it.base_offset));
            let Some(id) = segment_of_folder(name).filter(|_| file == INDEX || object.is_some()) else { continue };
            let segment = all.entry((id.base, Reverse(id.term), id.nonce)).or_insert_with(|| {
                let path = format!("{prefix}{name}");
                let index = Err(StoreError::Missing(format!("{path}/{INDEX}")));
                Segment { id, path, objects: Vec::new(), index, has_index: false }
            });
            segment.objects.extend(object);
            segment.has_index |= file == INDEX;
        }
        Ok(Segments::of(all.into_values().collect()))
    }

    /// Lists the objects, and reads the indexes.
    pub(super) async fn read(store: &Store, folder: &Folder) -> Result<Segments> {
        let mut segments = Segments::list(store, folder).await?;
        for segment in &mut segments.current {
            segment.read_index(store).await?;
        }
        Ok(segments)
    }

    /// A leader uploads from the end of the committed segments. If it begins before the base of an earlier leader's segment, the
    /// partition had lost what that leader has uploaded from there on.
    fn of(ascending: Vec<Segment>) -> Segments {
        let (mut forks, mut oldest) = (BTreeMap::new(), None);
        for same_base in ascending.chunk_by(|one, other| one.id.base == other.id.base).rev() {
            let newest = same_base[0].id;
            if oldest.is_some_and(|oldest| oldest < newest.term) {
                forks.insert(newest.base, newest.term);
            }
            oldest = same_base.iter().map(|segment| segment.id.term).chain(oldest).min();
        }
        let mut floor = None;
        let (current, replaced) = ascending.into_iter().partition(|segment| {
            floor = floor.max(forks.get(&segment.id.base).copied());
            floor <= Some(segment.id.term)
        });
        Segments { current, replaced }
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Segment> {
        self.current.iter().chain(&self.replaced)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.current.is_empty()
    }

    pub(super) fn offsets(&self) -> Range<i64> {
        let start = self.current.first().map_or(0, |first| first.id.base.0);
        start..self.current.iter().map(|segment| segment.offsets().end).fold(start, i64::max)
    }

    pub(super) fn bytes(&self) -> u64 {
        self.all().flat_map(|segment| &segment.objects).fold(0, |sum, object| object.length.saturating_add(sum))
    }

    /// The producers of the aborted transactions that are open at this offset. `None` if no index tells.
    pub(super) fn aborted_at(&self, offset: i64) -> Option<Vec<i64>> {
        let before = self.current.iter().filter(|segment| segment.offsets().contains(&(offset - 1)));
        let index = before.filter_map(|segment| Some((segment.id.term, segment.index.as_ref().ok()?))).max_by_key(|it| it.0)?.1;
        Some(index.aborted.iter().filter(|(_, span)| span.start < offset && offset <= span.end).map(|(id, _)| *id).collect())
    }
}
