//! Tests the compaction of random logs against a simple model, which keeps the newest record of each key.

use super::*;
use crate::disk::FileName;
use crate::ids::Term;
use crate::log::batch::{Batch, encode_private};
use crate::log::{CompactCommand, InPieces, ReadPlan, ReplicaLog, Until};
use crate::record::{BatchBuilder, Codec, PrivateKind, crc_of, each_record, patch_offset_and_epoch};
use crate::sorted::SortedMap;
use bytes::BytesMut;
use proptest::prelude::*;

const LOG: LogId = LogId(7);

/// Offset, key, value.
type Read = (i64, Vec<u8>, Option<Vec<u8>>);

/// A replica with its files.
struct Replica {
    log: ReplicaLog,
    files: SortedMap<FileName, Vec<u8>>,
    table_bytes: usize,
    mutant: Mutant,
    pieces: Option<InPieces>,
    is_finalized: bool,
    /// Whether each piece is abandoned once, and the compaction planned again.
    is_interrupted: bool,
    /// The greatest size of all files so far.
    peak_bytes: usize,
}

impl Replica {
    fn new(segment_bytes: u64, table_bytes: usize) -> Replica {
        let (log, pieces) = (ReplicaLog::born(LOG, segment_bytes, 0), Some(InPieces { start: Offset(0), file_bytes_max: 400 }));
        Replica {
            log,
            files: SortedMap::new(),
            table_bytes,
            mutant: Mutant::None,
            pieces,
            is_finalized: false,
            is_interrupted: false,
            peak_bytes: 0,
        }
    }

    fn append(&mut self, data: Bytes) -> Index {
        let mut writes = Vec::new();
        self.log.append(data, &mut writes);
        for write in writes {
            let file = self.files.entry(write.file).or_default();
            write.data.iter().for_each(|part| file.extend_from_slice(part));
            self.log.written(write.file, write.end, write.last_index);
        }
        self.log.settle(self.log.last_index());
        self.log.last_index()
    }

    /// Appends records with these keys and values as one batch.
    fn put(&mut self, builder: &BatchBuilder) {
        let mut data = builder.build();
        patch_offset_and_epoch(&mut data, self.log.log_end(), Term(4).leader_epoch());
        self.append(data.freeze());
    }

    fn bytes(&self) -> usize {
        self.files.values().map(Vec::len).sum()
    }

    fn archive(&self) -> Vec<(&FileName, &Vec<u8>)> {
        self.files.iter().filter(|(file, _)| matches!(file, FileName::Archive { .. })).collect()
    }

    /// Appends a Compact entry and compacts. Returns how many bytes it read, or `None` if the log stays as it is.
    fn compact(&mut self, until: Until, now_ms: i64, delete_retention_ms: i64) -> Option<usize> {
        self.try_compact(CompactCommand { until, now_ms, delete_retention_ms }).expect("no file is damaged")
    }

    /// The error is a damaged file.
    fn try_compact(&mut self, command: CompactCommand) -> Result<Option<usize>, FileName> {
        let index =
            self.append(encode_private(PrivateKind::Compact, self.log.log_end(), Term(4), &command.to_bytes(self.pieces)));
        let entry = CompactEntry { command, pieces: self.pieces };
        let needs = CompactionNeeds {
            number: 1,
            table_bytes_max: self.table_bytes,
            salt: 5,
            is_finalized: self.is_finalized,
            mutant: self.mutant,
        };
        let plan = |log: &ReplicaLog| {
            let mut compaction = log.plan_compaction(index, entry, needs)?;
            compaction.begin_piece(log.archive(), log.log_start(), u64::MAX);
            Some(compaction)
        };
        let Some(mut compaction) = plan(&self.log) else { return Ok(None) };
        let (mut read, mut must_stop) = (0, self.is_interrupted);
        loop {
            if compaction.is_piece_written() && core::mem::take(&mut must_stop) {
                self.undo(&compaction);
                compaction = plan(&self.log).expect("a piece is left");
            }
            match compaction.poll() {
                CompactionStep::Read { file, position, length } => {
                    let at = usize::try_from(position).expect("small");
                    // Half of it, so that batches are cut everywhere.
                    let end = at + usize::try_from(length).expect("small").div_ceil(2);
                    read += end - at;
                    compaction.read_done(Bytes::copy_from_slice(&self.files[&file][at..end]));
                }
                CompactionStep::Work => compaction.work(),
                CompactionStep::Append(append) => {
                    let file = self.files.entry(append.file).or_default();
                    assert_eq!(file.len() as u64, append.position);
                    file.extend(append.data.concat());
                    self.peak_bytes = self.peak_bytes.max(self.bytes());
                }
                CompactionStep::Replace(piece) => {
                    let (is_last, start) = (piece.is_last(), piece.live.and_then(|live| self.log.start_at(live)));
                    let mut old = self.log.replace(piece);
                    old.extend(self.log.set_start(start.unwrap_or(self.log.start())));
                    old.iter().for_each(|file| _ = self.files.remove(file));
                    assert_eq!(self.bytes() as u64, self.log.bytes(), "no file is left over");
                    if is_last {
                        assert!(plan(&self.log).is_none(), "a restart does not repeat it");
                        return Ok(Some(read));
                    }
                    must_stop = self.is_interrupted;
                    compaction.begin_piece(self.log.archive(), self.log.log_start(), u64::MAX);
                }
                CompactionStep::Nothing => {
                    assert!(compaction.undo().is_empty());
                    return Ok(None);
                }
                CompactionStep::Damaged(file) => return Err(file),
            }
        }
    }

    fn undo(&mut self, compaction: &Compaction) {
        for action in compaction.undo() {
            if let DiskAction::Truncate { file, length } = action {
                self.files.get_mut(&file).expect("it is open").truncate(usize::try_from(length).expect("small"));
            } else if let DiskAction::Remove { files } = action {
                files.iter().for_each(|file| _ = self.files.remove(file));
            }
        }
    }

    /// What a consumer gets that reads everything, in small steps.
    fn read(&self) -> Vec<Read> {
        let (mut found, mut next, end) = (Vec::new(), self.log.log_start(), self.log.log_end());
        while next < end {
            let run = match self.log.plan_read(next, end, 200) {
                ReadPlan::Empty => break,
                ReadPlan::Ready(run) => run,
                ReadPlan::Disk { file, position, length, stretch } => {
                    let at = usize::try_from(position).expect("small");
                    let data = &self.files[&file][at..at + usize::try_from(length).expect("small")];
                    self.log
                        .finish_read(next, end, 200, stretch, &Bytes::copy_from_slice(data).into(), Mutant::None)
                        .expect("undamaged")
                }
            };
            let before = next;
            for slice in &run.whole_batches() {
                let batch = Batch::parse(slice).expect("a batch");
                let header = BatchHeader::parse(slice).expect("a batch");
                each_record(slice, &header, |offset, record| {
                    if offset >= next && !header.is_control() {
                        found.push((offset.0, record.key.unwrap_or(b"none").to_vec(), record.value.map(<[u8]>::to_vec)));
                    }
                    true
                });
                next = next.max(batch.end_offset);
            }
            assert!(next > before, "a read always gets on: {before}");
        }
        found
    }
}

/// The newest record of each key, in the order of the log.
fn newest(all: &[Read]) -> Vec<Read> {
    let last: SortedMap<&[u8], i64> = all.iter().map(|(offset, key, _)| (&key[..], *offset)).collect();
    all.iter().filter(|(offset, key, _)| last[&key[..]] == *offset).cloned().collect()
}

fn batch(codec: usize, records: &[(u8, Option<u8>)]) -> BatchBuilder {
    let mut builder = BatchBuilder::new().codec(Codec::ALL[codec]);
    for (key, value) in records {
        builder.push(1_000, Some(&[*key]), value.map(|value| vec![value; 30]).as_deref());
    }
    builder
}

fn records() -> impl Strategy<Value = Vec<(u8, Option<u8>)>> {
    proptest::collection::vec((0u8..40, proptest::option::weighted(0.8, any::<u8>())), 1..12)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(60))]
    #[test]
    fn replicas_agree_whatever_their_segments_and_memory_are(
        rounds in proptest::collection::vec(proptest::collection::vec((0usize..5, records()), 1..12), 1..5),
    ) {
        // The second replica takes its keys in several parts.
        let mut replicas = [Replica::new(1 << 30, 1 << 20), Replica::new(500, 8 * key_table::SLOT_BYTES), Replica::new(2_000, 1 << 20)];
        replicas[2].is_interrupted = true;
        for (round, batches) in rounds.iter().enumerate() {
            for (codec, records) in batches {
                replicas.iter_mut().for_each(|replica| replica.put(&batch(*codec, records)));
            }
            let before = replicas[0].read();
            let now_ms = 10_000 * i64::try_from(round).expect("few");
            for replica in &mut replicas {
                replica.compact(Until::Itself, now_ms, 15_000).expect("it compacts");
            }
            let after = replicas[0].read();
            let kept = newest(&before);
            // Tombstones may go after the second round in which they are the newest record.
            prop_assert!(after.iter().all(|record| kept.contains(record)));
            prop_assert!(kept.iter().all(|record| after.contains(record) || record.2.is_none() && round >= 2));
            prop_assert_eq!(&replicas[1].read(), &after);
            prop_assert_eq!(&replicas[2].read(), &after);
            prop_assert!(replicas.iter().all(|replica| replica.archive() == replicas[0].archive()));
        }
    }
}

#[test]
fn a_tombstone_stays_for_its_retention_and_then_goes() {
    let mut replica = Replica::new(1 << 30, 1 << 20);
    replica.put(&batch(0, &[(1, Some(1)), (2, Some(2))]));
    replica.put(&batch(0, &[(1, None)]));
    for (now_ms, count) in [(1_000, 2), (1_999, 2), (2_000, 1), (9_000, 1)] {
        replica.put(&batch(0, &[(3, Some(1))]));
        replica.compact(Until::Itself, now_ms, 1_000).expect("it compacts");
        assert_eq!(replica.read().len(), count + 1, "at {now_ms}");
    }
    assert_eq!(replica.read()[0], (1, vec![2], Some(vec![2; 30])), "offsets stay");
}

#[test]
fn records_after_the_border_stay() {
    let mut replica = Replica { pieces: None, ..Replica::new(1 << 30, 1 << 20) };
    let three = batch(3, &[(1, Some(1)), (1, Some(2)), (1, Some(3))]);
    replica.put(&three);
    assert_eq!(replica.compact(Until::Nothing, 0, 0), None);
    let border = replica.log.last_index();
    replica.put(&three);
    assert_eq!(replica.compact(Until::Border(Index(border.0 + 1)), 0, 0), None, "there is no border");
    replica.compact(Until::Border(border), 0, 0).expect("it compacts");
    let offsets = |replica: &Replica| replica.read().iter().map(|(offset, ..)| *offset).collect::<Vec<_>>();
    assert_eq!(offsets(&replica), [2, 3, 4, 5]);
    assert_eq!(replica.compact(Until::Border(border), 0, 0), None, "it is done");
    replica.compact(Until::Itself, 0, 0).expect("it compacts");
    assert_eq!(offsets(&replica), [5]);
    assert_eq!(replica.log.log_end(), Offset(6));
}

fn marker(producer_id: i64, is_commit: bool) -> Bytes {
    EndMarker { producer_id, producer_epoch: 0, coordinator_epoch: 1, is_commit }.to_batch(1_000).bytes.freeze()
}

impl Replica {
    fn end(&mut self, producer: i64, is_commit: bool) {
        let mut data = BytesMut::from(&marker(producer, is_commit)[..]);
        patch_offset_and_epoch(&mut data, self.log.log_end(), Term(4).leader_epoch());
        self.append(data.freeze());
    }

    fn in_transaction(&mut self, producer: i64, key: u8, value: u8) {
        let mut builder = BatchBuilder::new().producer(producer, 0, 0).attributes(1 << 4);
        builder.push(1_000, Some(&[key]), Some(&[value]));
        self.put(&builder);
    }

    /// How many markers the archive has.
    fn markers(&self) -> usize {
        let archived = self.files.iter().filter(|(file, _)| matches!(file, FileName::Archive { .. }));
        let mut count = 0;
        for (_, data) in archived {
            let mut rest = &data[..];
            while let Ok(batch) = Batch::parse(rest) {
                count += usize::from(BatchHeader::parse(rest).expect("a batch").is_control());
                rest = &rest[batch.length..];
            }
        }
        count
    }
}

#[test]
fn a_record_of_an_open_transaction_replaces_nothing() {
    let first_offset = |mutant| {
        let mut replica = Replica { mutant, ..Replica::new(1 << 30, 1 << 20) };
        replica.put(&batch(0, &[(1, Some(1))]));
        replica.in_transaction(7, 1, 9);
        replica.compact(Until::Itself, 0, 1_000);
        replica.read()[0].0
    };
    assert_eq!(first_offset(Mutant::None), 0);
    if cfg!(feature = "mutants") {
        assert_eq!(first_offset(Mutant::OpenTransactionCompacted), 1, "this test can fail");
    }
}

#[test]
fn an_aborted_record_goes_and_replaces_nothing() {
    let mut replica = Replica::new(1 << 30, 1 << 20);
    replica.put(&batch(0, &[(1, Some(1)), (2, Some(1))]));
    replica.in_transaction(7, 1, 9);
    replica.in_transaction(8, 2, 9);
    assert_eq!(replica.compact(Until::Itself, 0, 1_000), None, "the outcomes are unknown");
    let border = replica.log.last_index();
    replica.end(7, false);
    replica.end(8, true);
    replica.compact(Until::Border(border), 0, 1_000).expect("the markers come after the border");
    let read: Vec<(i64, u8)> = replica.read().iter().map(|(offset, key, _)| (*offset, key[0])).collect();
    assert_eq!(read, [(0, 1), (3, 2)]);
    replica.compact(Until::Itself, 0, 1_000).expect("it compacts");
    assert_eq!((replica.read().len(), replica.markers()), (2, 2));
}

#[test]
fn a_marker_goes_after_its_records_but_version_1_keeps_abort_markers() {
    for (is_in_pieces, markers) in [(true, [2, 2, 1, 0]), (false, [2, 2, 2, 1])] {
        let mut replica = Replica::new(1 << 30, 1 << 20);
        replica.pieces = replica.pieces.filter(|_| is_in_pieces);
        replica.in_transaction(7, 1, 1);
        replica.end(7, true);
        replica.in_transaction(8, 2, 1);
        replica.end(8, false);
        for (now_ms, markers) in [0, 1, 1_000, 2_001].into_iter().zip(markers) {
            replica.put(&batch(0, &[(if now_ms == 0 { 5 } else { 1 }, Some(3))]));
            replica.compact(Until::Itself, now_ms, 1_000).expect("it compacts");
            assert_eq!(replica.markers(), markers, "at {now_ms}");
        }
    }
}

#[test]
fn pieces_need_little_room_and_read_the_log_twice_also_if_most_of_it_is_compacted() {
    let mut replica = Replica::new(400, 1 << 20);
    for keys in [0..200, 0..10] {
        keys.for_each(|key| replica.put(&batch(0, &[(key, Some(1))])));
        let before = replica.bytes();
        let read = replica.compact(Until::Itself, 0, 0).expect("it compacts");
        assert!(read <= 2 * before && replica.peak_bytes <= before + 3 * 400, "{before}: {read}, {}", replica.peak_bytes);
        assert_eq!(replica.read().len(), 200);
    }
}

#[test]
fn the_files_do_not_depend_on_segments_memory_or_interruptions() {
    // The second replica has marks for 64 records at a time.
    let mut replicas = [Replica::new(1 << 30, 1 << 20), Replica::new(700, 8), Replica::new(250, 1 << 20)];
    replicas[2].is_interrupted = true;
    for round in 0..3 {
        for replica in &mut replicas {
            replica.in_transaction(7, 100 + round, 1);
            replica.in_transaction(8, 1, 1);
            (0..40).for_each(|n| replica.put(&batch(0, &[(n % 7, Some(n)), (10 + round + n / 4, (n != 3).then_some(n))])));
            replica.end(7, true);
            replica.end(8, false);
            replica.compact(Until::Itself, 1_000 * i64::from(round), 1_500).expect("it compacts");
        }
        assert!(replicas[0].archive().len() > 2);
        for other in &replicas[1..] {
            assert_eq!((other.archive(), other.log.archive()), (replicas[0].archive(), replicas[0].log.archive()));
        }
    }
}

#[test]
fn an_entry_of_version_1_has_pieces_from_level_3_on_and_the_same_result() {
    let [whole, split] = [false, true].map(|is_finalized| {
        let mut replica = Replica { pieces: None, is_finalized, is_interrupted: true, ..Replica::new(400, 1 << 20) };
        (0..50).for_each(|key| replica.put(&batch(0, &[(key, Some(1))])));
        replica.compact(Until::Itself, 0, 0).expect("it compacts");
        replica
    });
    assert_eq!((whole.archive(), whole.log.archive()), (split.archive(), split.log.archive()));
    assert!(split.peak_bytes <= split.bytes() + 800 && whole.peak_bytes > whole.bytes() + 4_000);
}

#[test]
fn close_delete_horizons_share_one_compaction() {
    let mut replica = Replica::new(1 << 30, 1 << 20);
    for key in 0..3 {
        replica.put(&batch(0, &[(key, None)]));
        replica.compact(Until::Itself, 10 * i64::from(key), 800).expect("it compacts");
    }
    for (now_ms, left) in [(801, 2), (902, 0)] {
        assert!(replica.log.has_passed_horizon(now_ms) && !replica.log.has_passed_horizon(now_ms - 1));
        replica.compact(Until::Border(replica.log.first_index()), now_ms, 800).expect("it compacts");
        assert_eq!(replica.read().len(), left);
    }
    assert!(!replica.log.has_passed_horizon(i64::MAX));
}

/// A replica with three batches of equal size in one file, and that file.
fn with_three_batches(is_archived: bool) -> (Replica, FileName) {
    let mut replica = Replica::new(1 << 30, 1 << 20);
    [1, 2, 2, 3][usize::from(!is_archived)..].iter().for_each(|key| replica.put(&batch(0, &[(*key, Some(1))])));
    if is_archived {
        replica.compact(Until::Itself, 0, 0).expect("it compacts");
    }
    let file = replica.log.files()[0];
    (replica, file)
}

const ALL: CompactCommand = CompactCommand { until: Until::Itself, now_ms: 0, delete_retention_ms: 0 };

#[test]
fn a_flipped_bit_in_any_byte_stops_the_compaction_and_names_the_file() {
    for is_archived in [false, true] {
        let (whole, file) = with_three_batches(is_archived);
        for at in 0..whole.files[&file].len() {
            let (mut replica, _) = with_three_batches(is_archived);
            replica.files.get_mut(&file).expect("it exists")[at] ^= 1;
            assert_eq!(replica.try_compact(ALL), Err(file), "byte {at}");
        }
    }
}

#[test]
fn a_filler_goes_and_does_not_hide_a_wrong_epoch() {
    for (is_archived, epoch_error) in [(false, 0), (true, 0), (false, 1), (true, 1)] {
        let (mut replica, file) = with_three_batches(is_archived);
        let data = replica.files.get_mut(&file).expect("it exists");
        let length = data.len() / 3;
        data[53..57].copy_from_slice(&(-2_i32).to_be_bytes());
        data[57..length].fill(0);
        let crc = crc_of(&data[..length]);
        data[17..21].copy_from_slice(&crc.to_be_bytes());
        data[length + 15] ^= epoch_error;
        let kept = replica.try_compact(ALL).map(|_| replica.log.archived_bytes());
        assert_eq!(kept, if epoch_error == 0 { Ok(2 * length as u64) } else { Err(file) });
    }
}

#[test]
fn damage_is_noticed_before_it_gets_into_the_archive() {
    let mut replica = Replica::new(1 << 30, 1 << 20);
    replica.put(&batch(0, &[(1, Some(1))]));
    replica.put(&batch(0, &[(2, Some(1))]));
    let segment = replica.log.files()[0];
    let clean = replica.files[&segment].clone();
    let mut other = Replica::new(1 << 30, 1 << 20);
    other.put(&batch(0, &[(1, Some(1))]));
    other.put(&batch(0, &[(3, Some(1))]));
    let mut flipped = clean.clone();
    *flipped.last_mut().expect("not empty") ^= 1;
    for bad in [flipped, other.files[&segment].clone()] {
        let mut damaged = Replica::new(1 << 30, 1 << 20);
        damaged.append(Bytes::copy_from_slice(&clean[..clean.len() / 2]));
        damaged.append(Bytes::copy_from_slice(&clean[clean.len() / 2..]));
        damaged.files.insert(segment, bad);
        assert_eq!(damaged.try_compact(ALL), Err(segment));
    }
}

#[test]
fn a_read_of_compacted_records_notices_a_damaged_offset() {
    let mut replica = Replica { pieces: None, ..Replica::new(u64::MAX, 1 << 16) };
    (0..6).for_each(|key| replica.put(&batch(0, &[(key, Some(1))])));
    replica.put(&batch(0, &[(0, Some(2))]));
    replica.compact(Until::Itself, 0, 0).expect("the first record goes");
    let (log, end) = (&replica.log, replica.log.log_end());
    let ReadPlan::Disk { file, stretch, .. } = log.plan_read(Offset(0), end, 10_000) else { panic!("nothing is in memory") };
    let read = |bytes: Vec<u8>| log.finish_read(Offset(0), end, 10_000, stretch, &Bytes::from(bytes).into(), Mutant::None);
    let batches = read(replica.files[&file].clone()).expect("undamaged").whole_batches();
    assert_eq!(batches.len(), 6);
    for (number, bit) in (0..6).flat_map(|number| (0..64).map(move |bit| (number, bit))) {
        let mut damaged = replica.files[&file].clone();
        damaged[number * batches[0].len() + bit / 8] ^= 1 << (bit % 8);
        assert!(read(damaged).is_err(), "bit {bit} of batch {number}");
    }
}
