//! The log that a simulated importer copies: it may begin late, and has gaps, compacted batches and transactions.

use crate::agenda::{Agenda, Purpose};
use crate::check::breach::{Breach, breach};
use crate::dice::Draw;
use bytes::{Bytes, BytesMut};
use ottla_core::ids::{LeaderEpoch, Offset};
use ottla_core::protocol::messages::fetch::response::Partitions;
use ottla_core::record::{BatchBuilder, BatchHeader, EndMarker, ImportRun, Rewritten, patch_offset_and_epoch, rewrite};
use std::ops::Range;

/// The wall clocks of a simulation begin near this time.
const TIMESTAMP_MS: i64 = 1_767_225_600_000;
/// An imported batch keeps its bytes from here on, and its first offset.
const AFTER_EPOCH: usize = 16;

#[derive(Debug, Default)]
pub(super) struct Source {
    batches: Vec<(BatchHeader, Bytes)>,
    /// The first offsets of the aborted transactions.
    aborted: Vec<i64>,
}

/// The first batch of producer 0, in the source and in the cluster.
pub(super) fn first_of_a_producer() -> Bytes {
    records(BatchBuilder::new().producer(0, 0, 0), 1).freeze()
}

fn records(mut builder: BatchBuilder, count: u8) -> BytesMut {
    (0..count).for_each(|number| builder.push(TIMESTAMP_MS + i64::from(number), Some(&[number]), Some(b"imported")));
    builder.build()
}

fn header_of(batch: &[u8]) -> BatchHeader {
    BatchHeader::parse(batch).expect("the source has built it")
}

impl Source {
    pub(super) fn draw(agenda: &mut Agenda) -> Source {
        let (dice, mut source) = (&mut agenda.background(Purpose::Checks), Source::default());
        source.add(dice, first_of_a_producer().into());
        for epoch in 0..4 {
            let producer_id = *dice.pick(&[1, 2]);
            let first = source.add(dice, records(BatchBuilder::new().in_transaction(producer_id, epoch, 70), 2));
            let whole = records(BatchBuilder::new().producer(3, 0, 10 * i32::from(epoch)), 4);
            if let Rewritten::Changed(compacted) = rewrite(&whole, &header_of(&whole), None, |_, _| dice.chance(1, 2)) {
                source.add(dice, compacted.into());
            }
            let marker = EndMarker { producer_id, producer_epoch: epoch, coordinator_epoch: 90, is_commit: dice.chance(1, 2) };
            source.add(dice, marker.to_batch(TIMESTAMP_MS).bytes);
            source.aborted.extend((!marker.is_commit).then_some(first));
        }
        source
    }

    /// Adds a batch, perhaps after a gap, and returns its offset.
    fn add(&mut self, dice: &mut Draw, mut batch: BytesMut) -> i64 {
        let offset = self.end() + *dice.pick(&[0, 0, 0, 0, 0, 1, 1_000, 3_000_000_000]);
        patch_offset_and_epoch(&mut batch, Offset(offset), LeaderEpoch(500));
        self.batches.push((header_of(&batch), batch.freeze()));
        offset
    }

    pub(super) fn len(&self) -> usize {
        self.batches.len()
    }

    pub(super) fn end(&self) -> i64 {
        self.end_of_first(self.len()).0
    }

    /// The offset after so many batches.
    pub(super) fn end_of_first(&self, count: usize) -> Offset {
        self.batches[..count].last().map_or(Offset(0), |(header, _)| header.offset_end())
    }

    pub(super) fn count_before(&self, offset: i64) -> usize {
        self.batches.partition_point(|(header, _)| header.base_offset.0 < offset)
    }

    pub(super) fn has_one_offset(&self, number: usize) -> bool {
        self.batches[number].0.last_offset_delta == 0
    }

    /// The records field that imports the batches with these numbers.
    pub(super) fn run(&self, numbers: Range<usize>) -> Vec<Bytes> {
        let mut run = ImportRun::new(self.end_of_first(numbers.start));
        self.batches[numbers].iter().for_each(|(header, batch)| run.push(header, batch.clone()).expect("they are in order"));
        run.records()
    }

    /// Checks the answer to a Fetch from `from` with `read_committed`, and returns the next offset.
    pub(super) fn compare(&self, from: i64, answer: Partitions) -> Result<i64, Breach> {
        let (mut rest, mut end, mut found) = (answer.records.unwrap_or_default().into_bytes(), from, Vec::new());
        while let Ok(header) = BatchHeader::parse(&rest)
            && header.total_len() <= rest.len()
            && end < self.end()
        {
            let batch = rest.split_to(header.total_len());
            found.extend((header.record_count > 0).then(|| (header.base_offset, batch.slice(AFTER_EPOCH..))));
            end = header.offset_end().0.max(end);
        }
        let expected = self.batches[self.count_before(from)..self.count_before(end)].iter();
        if !expected.map(|(header, batch)| (header.base_offset, batch.slice(AFTER_EPOCH..))).eq(found) {
            return breach(
                "import",
                format!("Imported batches keep their offsets and bytes, but not those from {from} to {end}."),
            );
        }
        let is_read = |offset: &i64| (from..end).contains(offset);
        let listed: Vec<i64> = answer.aborted_transactions.iter().flatten().map(|it| it.first_offset).filter(is_read).collect();
        if !self.aborted.iter().copied().filter(is_read).eq(listed.iter().copied()) {
            let what = format!(
                "The imported transactions at {:?} stay aborted, but a Fetch from {from} to {end} lists {listed:?}.",
                self.aborted
            );
            return breach("import", what);
        }
        Ok(end)
    }
}
