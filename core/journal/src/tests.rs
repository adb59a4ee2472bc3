//! Runs a journal over files in memory.

use super::*;
use bytes::Bytes;
use ottla_base::disk::{DiskAction, DiskOp, FileName};
use ottla_base::ids::{DiskId, Index, LogId, Offset};
use ottla_base::mutant::Mutant;
use ottla_base::sorted::SortedMap;

fn segment(log: u64) -> FileName {
    FileName::Segment { log_id: LogId(log), base_offset: Offset(300), base_index: Index(2) }
}

#[derive(Default)]
struct Memory {
    performed: Vec<DiskAction>,
    /// The length of each write to a segment.
    pieces: Vec<usize>,
    written: usize,
    chore: Option<Chore>,
    dirty: Option<FileName>,
    is_full: bool,
    has_ballast: bool,
}

impl Host for Memory {
    fn perform(&mut self, operation: DiskOp) {
        self.performed.push(operation.action);
    }
    fn is_behind(&self, _: LogId) -> bool {
        false
    }
    fn will_sync(&self, file: FileName) -> bool {
        self.dirty == Some(file)
    }
    fn write(&mut self, _: FileName, _: u64, data: &[Bytes]) -> bool {
        let has_space = !self.is_full;
        self.pieces.extend(has_space.then(|| data.concat().len()));
        self.is_full &= !self.has_ballast;
        has_space
    }
    fn report_written(&mut self, _: DiskId) {
        self.written += 1;
    }
    fn begin(&mut self, chore: Chore) {
        assert_eq!(self.chore.replace(chore), None);
    }
}

struct Fixture {
    journal: Journal,
    host: Memory,
    files: [Vec<u8>; 2],
    lengths: SortedMap<u64, u64>,
    now_us: u64,
}

impl Fixture {
    /// A journal that has its files, and no entries.
    fn new(rules: Rules) -> Fixture {
        let (host, files, lengths, now_us) = Default::default();
        let mut fixture = Fixture { journal: Journal::new(rules), host, files, lengths, now_us };
        fixture.journal.set_spare_bytes(u64::MAX);
        (1..=3).for_each(|log| fixture.append(log, 10));
        fixture.settle();
        fixture.host.performed.clear();
        fixture
    }

    fn submit(&mut self, action: DiskAction) {
        self.journal.submit(DiskOp { id: DiskId(1), action }, &mut self.host);
    }

    fn append(&mut self, log: u64, length: usize) {
        let position = *self.lengths.entry(log).or_insert(1);
        self.lengths.insert(log, position + length as u64);
        let data = vec![vec![7; length].into()];
        self.submit(DiskAction::Append { file: segment(log), position, data, is_awaited: true, is_cold: false });
    }

    /// Writes all frames, and returns their number.
    fn commit(&mut self) -> usize {
        let mut count = 0;
        while let Some(frame) = self.journal.next_frame() {
            frame.write(&mut self.files[frame.file()][frame.position..][..frame.bytes()]);
            self.journal.frame_done();
            count += 1;
        }
        count
    }

    /// Does the next chore, and returns it.
    fn step(&mut self) -> Option<Chore> {
        self.commit();
        while self.journal.attend(self.now_us, &mut self.host) == Some(self.now_us) {}
        let chore = self.host.chore.take()?;
        let mut grow = |file: usize, from: usize, to: usize| {
            self.files[file].resize(to, 0);
            write_blank(file, from, &mut self.files[file][from..]);
        };
        match &chore {
            Chore::Create(headers) => {
                headers.iter().for_each(|header| grow(header.file(), 0, header.bytes));
                headers.iter().for_each(|header| header.write(&mut self.files[header.file()][..BLOCK]));
            }
            Chore::Grow { file, range } => grow(*file, range.start, range.end),
            Chore::Trim(header) => header.write(&mut self.files[header.file()][..BLOCK]),
            Chore::Delete => self.files = Default::default(),
            Chore::Sync { .. } => {}
        }
        self.journal.chore_done();
        Some(chore)
    }

    fn settle(&mut self) {
        while self.step().is_some() {}
    }
}

fn replay(files: &[Vec<u8>; 2]) -> Replay {
    Replay::of([&files[0], &files[1]], Mutant::None)
}

fn real() -> Rules {
    Rules::with_size(256 << 20)
}

fn small() -> Rules {
    Rules { calm_appends: u32::MAX, ..Rules::with_size(Rules::BYTES_MIN) }
}

#[test]
fn a_round_is_one_frame_for_any_number_of_partitions() {
    for partitions in [3, 100, 3_000] {
        let mut fixture = Fixture::new(real());
        (1..=partitions).for_each(|log| fixture.append(log, 600));
        assert_eq!((fixture.commit(), fixture.host.performed.len()), (1, 0));
        assert_eq!(replay(&fixture.files).segments.len() as u64, partitions);
    }
}

#[test]
fn large_appends_and_those_to_two_partitions_are_written_once() {
    let mut fixture = Fixture::new(real());
    (1..=10).for_each(|log| fixture.append(log, real().large_bytes));
    assert_eq!((fixture.commit(), fixture.host.performed.len()), (0, 10));
    (0..40).for_each(|number| fixture.append(1 + number % 2, 100));
    fixture.commit();
    (0..40).for_each(|number| fixture.append(1 + number % 2, 100));
    assert_eq!(fixture.commit(), 0);
}

#[test]
fn behind_a_long_queue_appends_of_medium_size_are_written_once() {
    let mut fixture = Fixture::new(real());
    (1..=20).for_each(|log| fixture.append(log, 64 << 10));
    fixture.append(21, 16 << 10);
    assert_eq!((fixture.commit(), fixture.host.performed.len()), (1, 4));
    fixture.append(1, 64 << 10);
    assert_eq!((fixture.commit(), fixture.host.performed.len()), (1, 4), "the queue is short again");
}

#[test]
fn an_append_joins_the_next_fsync_of_its_segment_after_the_tail() {
    let mut fixture = Fixture::new(Rules { busy_appends: 0, ..real() });
    fixture.host.dirty = Some(segment(1));
    [(1, 100), (1, 16_000), (2, 16_001)].into_iter().for_each(|(log, length)| fixture.append(log, length));
    assert_eq!((fixture.host.pieces.as_slice(), fixture.host.performed.len()), (&[100, 16_001][..], 1));
}

#[test]
fn the_host_can_tell_that_a_checkpoint_waits_for_a_frame() {
    let mut fixture = Fixture::new(real());
    fixture.append(1, 100);
    assert!(!fixture.journal.is_between_chores());
    fixture.journal.attend(real().checkpoint_us, &mut fixture.host);
    assert!(fixture.host.chore.is_none() && fixture.journal.is_between_chores());
}

#[test]
fn the_files_and_the_queue_stay_within_their_bounds() {
    let rules = Rules { file_bytes_min: 2 * BLOCK, queued_bytes_max: 5_000, ..small() };
    let mut fixture = Fixture::new(rules);
    for log in 1..200 {
        fixture.append(log, 1_000);
        fixture.settle();
    }
    assert_eq!((fixture.files.concat().len(), fixture.host.performed.len()), (Rules::BYTES_MIN, 0));
    (1..=10).for_each(|log| fixture.append(log, 1_000));
    assert_eq!(fixture.host.performed.len(), 6, "the queue has space for four");
    for log in 1..=100 {
        fixture.commit();
        fixture.append(log, 1_000);
    }
    assert!(fixture.host.performed.len() > 90, "no checkpoint ends, so appends skip the full journal");
    assert_eq!(Rules::with_size(usize::MAX).file_bytes_max, Rules::BYTES_MAX / 2);
}

#[test]
fn busy_segments_get_large_pieces_and_memory_is_bounded() {
    let mut fixture = Fixture::new(Rules { busy_appends: 0, ..real() });
    (0..300).for_each(|number| fixture.append(1 + number % 3, 1_024));
    assert_eq!(std::mem::take(&mut fixture.host.pieces), [real().piece_bytes; 9]);
    (4..1_000).for_each(|log| fixture.append(log, 1_024));
    let in_memory = |fixture: &Fixture| (12 + 996) * 1_024 - fixture.host.pieces.iter().sum::<usize>();
    assert_eq!(in_memory(&fixture), Rules::tail_bytes_max(real().file_bytes_min));
    fixture.now_us += real().tail_us_max;
    fixture.settle();
    assert_eq!(in_memory(&fixture), 0);
}

#[test]
fn an_append_with_acks_1_is_in_its_segment_when_it_counts_as_written() {
    let mut fixture = Fixture::new(Rules { busy_appends: 0, ..real() });
    fixture.append(1, 100);
    assert_eq!((fixture.host.pieces.len(), fixture.host.written), (0, 0));
    let (position, data) = (fixture.lengths[&1], vec![Bytes::from_static(b"abc")]);
    fixture.submit(DiskAction::Append { file: segment(1), position, data, is_awaited: false, is_cold: false });
    assert_eq!((fixture.host.pieces.as_slice(), fixture.host.written), (&[100, 3][..], 1));
}

#[test]
fn a_change_of_a_segment_waits_until_a_replay_cant_undo_it() {
    let file = segment(1);
    for action in [
        DiskAction::Truncate { file, length: 5 },
        DiskAction::Remove { files: vec![file] },
        DiskAction::RemoveLog { log_id: LogId(1) },
        DiskAction::Rename {
            files: vec![(FileName::Copy { log_id: LogId(1), base_offset: Offset(0), base_index: Index(2) }, file)],
        },
        DiskAction::Overwrite { file, position: 0, data: Bytes::from_static(b"x") },
    ] {
        let mut fixture = Fixture::new(small());
        fixture.append(1, 100);
        fixture.submit(action.clone());
        assert!(matches!(fixture.step(), Some(Chore::Sync { files, .. }) if files == [file]));
        assert!(matches!(fixture.step(), Some(Chore::Trim(_))) && fixture.host.performed.is_empty());
        fixture.settle();
        assert_eq!((replay(&fixture.files), fixture.host.performed), (Replay::default(), vec![action]));
    }
}

#[test]
fn on_a_full_volume_the_journal_stays_until_its_tails_are_written() {
    let mut fixture = Fixture::new(Rules { busy_appends: 0, ..small() });
    fixture.append(1, 100);
    fixture.host.is_full = true;
    fixture.journal.set_spare_bytes(0);
    fixture.submit(DiskAction::Read { file: segment(1), position: 0, length: 50, is_cold: false });
    assert!(fixture.step().is_none() && fixture.journal.is_stuck() && fixture.host.performed.is_empty());
    (fixture.host.is_full, fixture.now_us) = (false, 1_000_000);
    fixture.settle();
    assert!(fixture.journal.is_gone() && fixture.host.pieces == [100] && fixture.host.performed.len() == 1);
}

#[test]
fn the_tails_get_the_last_space_of_a_volume_before_any_new_append() {
    for log in [1, 4] {
        let mut fixture = Fixture::new(Rules { busy_appends: 0, ..small() });
        (1..=3).for_each(|log| fixture.append(log, 100));
        (fixture.host.is_full, fixture.host.has_ballast) = (true, true);
        fixture.append(log, 5_000);
        assert!(fixture.host.pieces.starts_with(&[100; 3]), "{:?}", fixture.host.pieces);
        (fixture.host.is_full, fixture.host.has_ballast) = (true, false);
        fixture.append(2, 100);
        fixture.submit(DiskAction::RemoveLog { log_id: LogId(3) });
        fixture.settle();
        assert_eq!(fixture.host.performed.last(), Some(&DiskAction::RemoveLog { log_id: LogId(3) }));
    }
}

#[test]
fn a_truncation_does_not_wait_for_a_file_to_grow() {
    let mut fixture = Fixture::new(Rules { file_bytes_min: 2 * BLOCK, ..small() });
    fixture.append(1, 100);
    fixture.submit(DiskAction::Truncate { file: segment(1), length: 5 });
    assert!(matches!([fixture.step(), fixture.step()], [Some(Chore::Sync { .. }), Some(Chore::Trim(_))]));
}

#[test]
fn a_repair_waits_for_a_running_checkpoint_and_later_appends_cant_put_it_off() {
    let mut fixture = Fixture::new(small());
    fixture.append(1, 100);
    fixture.now_us += small().checkpoint_us;
    fixture.step();
    fixture.submit(DiskAction::Overwrite { file: segment(1), position: 20, data: Bytes::from_static(b"x") });
    fixture.append(1, 100);
    assert_eq!((fixture.commit(), fixture.host.performed.len()), (0, 0));
    fixture.settle();
    assert!(matches!(fixture.host.performed[..], [DiskAction::Overwrite { .. }]));
}

#[test]
fn a_checkpoint_waits_for_the_last_frame_of_its_file() {
    let mut fixture = Fixture::new(small());
    fixture.append(1, 100);
    for _ in ["queued", "being written"] {
        fixture.journal.attend(small().checkpoint_us, &mut fixture.host);
        assert_eq!(fixture.host.chore, None);
        fixture.journal.next_frame();
    }
    fixture.journal.frame_done();
    assert!(matches!(fixture.step(), Some(Chore::Sync { .. })));
}

#[test]
fn a_new_segment_begins_outside_the_journal_and_after_the_last_tail() {
    let mut fixture = Fixture::new(Rules { busy_appends: 0, ..small() });
    fixture.append(1, 100);
    let file = FileName::Segment { log_id: LogId(1), base_offset: Offset(301), base_index: Index(3) };
    let data = vec![Bytes::from_static(b"abc")];
    fixture.submit(DiskAction::Append { file, position: 0, data, is_awaited: true, is_cold: false });
    assert_eq!((fixture.host.pieces.as_slice(), fixture.host.performed.len()), (&[100][..], 1));
}

#[test]
fn a_log_may_move_only_when_the_journal_has_nothing_of_it() {
    let mut fixture = Fixture::new(Rules { busy_appends: 0, ..small() });
    fixture.append(1, 100);
    for _ in ["fsync", "trim"] {
        assert!(!fixture.journal.exclude(LogId(1)) && fixture.step().is_some());
        fixture.append(1, 10);
    }
    assert!(fixture.journal.exclude(LogId(1)));
    assert_eq!((fixture.commit(), fixture.host.performed.len(), fixture.host.pieces.as_slice()), (0, 2, &[100][..]));
    fixture.journal.include(LogId(1));
    fixture.append(1, 10);
    assert_eq!(fixture.commit(), 1);
}

/// The files after each of four generations has got its only frame, which is for the log 1, 2, 3 or 4.
fn four_generations() -> [[Vec<u8>; 2]; 4] {
    let mut fixture = Fixture::new(small());
    [1, 2, 3, 4].map(|log| {
        fixture.settle();
        fixture.now_us += small().checkpoint_us;
        fixture.step();
        fixture.append(log, 100);
        fixture.commit();
        fixture.files.clone()
    })
}

#[test]
fn a_file_from_an_earlier_time_is_damage_and_brings_nothing_back() {
    let [[old, _], .., [_, new]] = four_generations();
    let Replay { segments, damage, .. } = replay(&[old, new]);
    assert_eq!((segments.into_keys().collect(), damage), (vec![segment(4)], Some(Damage { file: 0, position: 0 })));
}

#[test]
fn frames_behind_a_lost_header_are_read_only_if_no_trim_can_have_dropped_them() {
    for (file, kept) in [(0, vec![segment(4)]), (1, vec![segment(3), segment(4)])] {
        let [.., mut files] = four_generations();
        files[file][..BLOCK].fill(0);
        let Replay { segments, damage, .. } = replay(&files);
        assert_eq!((segments.into_keys().collect(), damage), (kept, Some(Damage { file, position: 0 })));
    }
}

/// The files before and after the second of two frames. The first has one block, and the second has two.
fn two_frames() -> [[Vec<u8>; 2]; 2] {
    let mut fixture = Fixture::new(small());
    [(1, 100), (2, 5_000)].map(|(log, length)| {
        fixture.append(log, length);
        fixture.commit();
        fixture.files.clone()
    })
}

#[test]
fn a_torn_last_frame_is_no_damage() {
    let [before, after] = two_frames();
    for arrived in (1..0xffff_u32).step_by(85).chain([0xff, 0xff00, 0x8000]) {
        let mut files = before.clone();
        for at in (0..16).filter(|sector| arrived >> sector & 1 == 1).map(|sector| 2 * BLOCK + sector * SECTOR) {
            files[0][at..at + SECTOR].copy_from_slice(&after[0][at..at + SECTOR]);
        }
        assert_eq!(replay(&files), Replay { is_torn: true, ..replay(&before) }, "{arrived:b}");
    }
}

#[test]
fn damage_is_never_taken_for_a_torn_frame_not_even_in_the_last_one() {
    let [_, whole] = two_frames();
    let harms: [fn(&mut Vec<u8>, usize); 6] = [
        |file, at| file[at + at % 509] ^= 4,
        |file, at| file[at..at + SECTOR].fill(0),
        |file, at| file[at / BLOCK * BLOCK..][..BLOCK].fill(0xff),
        |file, at| file[at..].fill(0),
        |file, at| file.copy_within(7 * BLOCK..7 * BLOCK + SECTOR, at),
        |file, at| file.truncate(at),
    ];
    for (number, harm) in harms.into_iter().enumerate() {
        for at in (BLOCK..4 * BLOCK).step_by(SECTOR) {
            let mut files = whole.clone();
            harm(&mut files[0], at);
            assert!(replay(&files).damage.is_some(), "harm {number} at {at}");
        }
    }
    assert!(replay(&[whole[0][..SECTOR].to_vec(), whole[1].clone()]).damage.is_some(), "only a copy of the header is left");
    assert_eq!(replay(&[whole[0].clone(), Vec::new()]).damage, Some(Damage { file: 1, position: 0 }));
}

#[test]
fn a_lost_write_before_a_later_frame_is_damage_and_that_frame_is_still_read() {
    for lost in [SECTOR, BLOCK] {
        let [_, mut files] = two_frames();
        write_blank(0, BLOCK, &mut files[0][BLOCK..BLOCK + lost]);
        let Replay { segments, damage, .. } = replay(&files);
        assert_eq!((segments.into_keys().collect(), damage), (vec![segment(2)], Some(Damage { file: 0, position: BLOCK })));
    }
}

#[test]
fn damage_outside_all_frames_is_harmless() {
    let [_, whole] = two_frames();
    let mut files = whole.clone();
    [9, 4 * BLOCK, 6 * BLOCK].into_iter().for_each(|at| files[0][at] ^= 1);
    assert_eq!(replay(&files), replay(&whole));
}

#[test]
fn the_bytes_are_those_of_the_drawings() {
    let [[file, _], _] = two_frames();
    assert_eq!(file[..16], *b"OTTLAJ01\0\x80\0\0\0\0\0\0");
    let sector = &file[BLOCK..BLOCK + SECTOR];
    assert_eq!(sector[..7], [100, 1, 0xac, 2, 2, 11, 7]);
    assert_eq!(sector[496..508], [2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0]);
    assert_eq!(sector[508..], (crc_fast::crc32_iscsi(&sector[..508]) ^ 8).to_le_bytes());
}
