//! Cuts the batches of a fetch to its limits, and finds their aborted transactions.

use super::{AbortedTransactions, BatchHeader, Bytes, Mutant, Offset, Partition, RecordRun, Records};

/// The aborted transactions with records in what a consumer gets from `from` on.
pub(super) fn aborted_in(partition: &Partition, from: Offset, records: &Records, mutant: Mutant) -> Vec<AbortedTransactions> {
    let table = partition.producers().committed();
    let Records::Ready(run) = records else { return Vec::new() };
    if table.aborted().next_back().is_none_or(|last| last.marker < from) {
        return Vec::new();
    }
    let Some(end) = run.slices.iter().rev().find_map(offset_end) else { return Vec::new() };
    // A compaction may have removed markers before the first batch.
    let from =
        run.slices.first().and_then(|slice| BatchHeader::parse(slice).ok()).map_or(from, |first| first.base_offset.max(from));
    let is_told = |first: Offset| first >= from || !mutant.is(Mutant::AbortedOnlyFromHere);
    let aborted = table.aborted_within(from, end).filter(|aborted| is_told(aborted.first));
    aborted.map(|a| AbortedTransactions { producer_id: a.producer_id, first_offset: a.first.0 }).collect()
}

/// The offset after the last batch whose header is in these bytes.
pub(super) fn offset_end(batches: &Bytes) -> Option<Offset> {
    let mut rest = &batches[..];
    let mut end = None;
    while let Ok(header) = BatchHeader::parse(rest) {
        end = Some(header.offset_end());
        rest = rest.get(header.total_len()..).unwrap_or_default();
    }
    end
}

/// Cuts a run of batches to `bytes_max`. As in Kafka the cut may go through a batch, and clients drop the incomplete one. With
/// `whole_first` the first batch stays whole; without it a run is empty if its first batch does not fit.
pub(super) fn cut(mut run: RecordRun, bytes_max: u32, whole_first: bool) -> Records {
    let limit = usize::try_from(bytes_max).unwrap_or(usize::MAX);
    if run.bytes <= limit {
        return Records::Ready(run);
    }
    let first = first_batch_length(&run);
    if first > limit && !whole_first {
        return Records::None;
    }
    let mut left = limit.max(first);
    for slice in &mut run.slices {
        slice.truncate(left);
        left -= slice.len();
    }
    run.slices.retain(|slice| !slice.is_empty());
    run.bytes = run.slices.iter().map(Bytes::len).sum();
    Records::Ready(run)
}

fn first_batch_length(run: &RecordRun) -> usize {
    run.slices.first().and_then(|slice| BatchHeader::parse(slice).ok()).map_or(0, |header| header.total_len())
}
