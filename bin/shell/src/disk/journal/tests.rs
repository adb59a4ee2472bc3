//! Tests the journal on real files, and counts its fsyncs.

use super::*;
use crate::disk::META;
use crate::disk::flush::Syncs;
use crate::disk::tests::next;
use crate::scratch::Scratch;
use ottla_core::disk::DiskAction;
use ottla_core::ids::{Index, Offset};
use ottla_core::input::Input;
use ottla_net::{Inbox, InboxReceiver};
use std::fs::{self, File};
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};

#[derive(Debug, Default)]
struct Counted {
    fsyncs: AtomicUsize,
    fails_segments: AtomicBool,
    fails_all: AtomicBool,
    fails_closed_files: AtomicBool,
}

impl Syncs for Arc<Counted> {
    fn data(&self, _: FileName, file: &File) -> io::Result<()> {
        if self.fails_segments.load(SeqCst) { Err(io::Error::other("a worn disk")) } else { self.journal(file) }
    }
    fn folder(&self, folder: &Path) -> io::Result<()> {
        self.journal(&File::open(folder)?)
    }
    fn closed_files(&self) -> io::Result<()> {
        if self.fails_closed_files.load(SeqCst) { Err(io::Error::other("a forgotten write")) } else { Ok(()) }
    }
    fn journal(&self, _: &File) -> io::Result<()> {
        self.fsyncs.fetch_add(1, SeqCst);
        if self.fails_all.load(SeqCst) { Err(io::Error::other("a worn disk")) } else { Ok(()) }
    }
}

fn segment(log: u64) -> FileName {
    FileName::Segment { log_id: LogId(log), base_offset: Offset(0), base_index: Index(2) }
}

struct Fixture {
    disk: FileDisk,
    inbox: InboxReceiver,
    syncs: Arc<Counted>,
    partitions: u64,
    /// The content of each segment.
    content: Vec<u8>,
    folder: Scratch,
}

impl Fixture {
    /// Partitions with one append each, and an empty journal. No tail and no checkpoint is ever due by itself.
    fn new(partitions: u64) -> Fixture {
        let (folder, (inbox, receiver), syncs) = (Scratch::new(), Inbox::new(), Arc::<Counted>::default());
        for name in (1..=partitions).map(|log| format!("orders-{log}.{log}")).chain([META.to_owned()]) {
            fs::create_dir(folder.path().join(name)).expect("a fresh folder");
        }
        let mut disk = FileDisk::of_test(folder.path(), inbox, Box::new(syncs.clone()));
        let rules = Rules { busy_appends: 0, tail_us_max: 1 << 40, checkpoint_us: 1 << 40, ..Rules::with_size(1 << 20) };
        disk.start_journal(rules, || Ok(())).expect("threads start");
        let mut fixture = Fixture { disk, inbox: receiver, syncs, partitions, content: Vec::new(), folder };
        fixture.round(b"first");
        fixture.disk.with_journal(|journal| journal.set_spare_bytes(u64::MAX));
        fixture.disk.submit(fixture.appends(b"second"));
        let mut inputs = std::iter::from_fn(|| next(&mut fixture.inbox));
        // Each append completes twice, and the new journal wakes the broker.
        (0..=2 * partitions).for_each(|_| assert!(inputs.next().is_some()));
        fixture.content.extend(b"second");
        fixture
    }

    fn appends(&self, data: &'static [u8]) -> Vec<DiskOp> {
        let position = self.content.len() as u64;
        let append =
            |log| DiskAction::Append { file: segment(log), position, data: vec![data.into()], is_awaited: true, is_cold: false };
        (1..=self.partitions).map(|log| DiskOp { id: DiskId(log), action: append(log) }).collect()
    }

    /// Appends to each partition. Returns the number of fsyncs until all is durable.
    fn round(&mut self, data: &'static [u8]) -> usize {
        let before = self.syncs.fsyncs.load(SeqCst);
        self.disk.submit(self.appends(data));
        self.content.extend(data);
        (0..self.partitions).for_each(|_| assert_eq!(self.completion(), DiskStage::Durable));
        self.syncs.fsyncs.load(SeqCst) - before
    }

    fn perform(&mut self, action: DiskAction) -> DiskStage {
        self.disk.submit(vec![DiskOp { id: DiskId(9_999), action }]);
        self.completion()
    }

    fn completion(&mut self) -> DiskStage {
        loop {
            let input = next(&mut self.inbox).expect("the disk answers");
            self.disk.end_round();
            if let Input::Disk(done) = input
                && done.stage != DiskStage::Written
            {
                return done.stage;
            }
        }
    }

    fn file(&self, log: u64) -> Option<Vec<u8>> {
        fs::read(self.folder.path().join(format!("orders-{log}.{log}")).join(segment(log).base_name())).ok()
    }

    /// As the start after a kill.
    fn replay(&mut self, on_damage: OnDamage) -> io::Result<usize> {
        self.disk.journal = None;
        Ok(replay_journal(self.folder.path(), on_damage)?.map_or(0, |replayed| replayed.segments))
    }
}

#[test]
fn a_round_has_one_fsync_for_any_number_of_partitions() {
    for partitions in [3, 100, 1_000] {
        let mut fixture = Fixture::new(partitions);
        assert_eq!([fixture.round(b"a"), fixture.round(b"b")], [1, 1], "{partitions} partitions");
    }
}

#[test]
fn a_read_and_a_replay_find_the_records_that_only_the_journal_has() {
    let mut fixture = Fixture::new(3);
    fixture.round(b"third\0\0");
    let read = fixture.perform(DiskAction::Read { file: segment(1), position: 9, length: 4, is_cold: false });
    assert!(matches!(read, DiskStage::Read(bytes) if bytes.data() == "ndth"));
    assert_eq!(fixture.file(2).expect("it exists"), b"firstsecond");
    assert_eq!(fixture.replay(OnDamage::Refuse).expect("it is whole"), 3);
    assert!((1..=3).all(|log| fixture.file(log).as_ref() == Some(&fixture.content)) && !has_journal(fixture.folder.path()));
}

#[test]
fn a_replay_brings_back_no_truncated_suffix_and_no_deleted_log() {
    let mut fixture = Fixture::new(3);
    fixture.round(b"third");
    assert_eq!(fixture.perform(DiskAction::Truncate { file: segment(1), length: 5 }), DiskStage::Durable);
    assert_eq!(fixture.perform(DiskAction::RemoveLog { log_id: LogId(2) }), DiskStage::Durable);
    fixture.replay(OnDamage::Refuse).expect("it is whole");
    assert_eq!([1, 2, 3].map(|log| fixture.file(log)), [Some(b"first".to_vec()), None, Some(fixture.content.clone())]);
}

#[test]
fn a_checkpoint_asks_the_file_system_for_errors_only_if_segments_were_closed() {
    // The disk of a test keeps four files open.
    for (partitions, fails) in [(3, false), (9, true)] {
        let mut fixture = Fixture::new(partitions);
        fixture.round(b"third");
        fixture.syncs.fails_closed_files.store(true, SeqCst);
        let stage = fixture.perform(DiskAction::Truncate { file: segment(1), length: 5 });
        assert_eq!(matches!(stage, DiskStage::Failed(reason) if reason.contains("a forgotten write")), fails);
    }
}

#[test]
fn the_journal_stays_if_a_checkpoint_fails() {
    let mut fixture = Fixture::new(3);
    fixture.round(b"third");
    fixture.syncs.fails_segments.store(true, SeqCst);
    let stage = fixture.perform(DiskAction::Truncate { file: segment(1), length: 5 });
    assert!(matches!(stage, DiskStage::Failed(reason) if reason.contains("a worn disk")));
    fs::write(fixture.disk.layout.path(segment(2)).expect("it exists"), b"firstsecond\0\0\0\0\0").expect("writable");
    fixture.replay(OnDamage::Refuse).expect("it is whole");
    assert_eq!(fixture.file(2), Some(fixture.content.clone()));
}

#[test]
fn a_failed_fsync_of_a_frame_acknowledges_nothing() {
    let mut fixture = Fixture::new(3);
    fixture.syncs.fails_all.store(true, SeqCst);
    fixture.disk.submit(fixture.appends(b"third"));
    assert!(matches!(fixture.completion(), DiskStage::Failed(reason) if reason.contains("ottla-journal/0 can't be flushed")));
}

#[test]
fn a_damaged_last_frame_is_refused_until_the_operator_gives_it_up() {
    let mut fixture = Fixture::new(3);
    fixture.round(b"third");
    fixture.round(b"fourth");
    let path = JournalFiles::new(fixture.folder.path()).path(0);
    let mut content = fs::read(&path).expect("it exists");
    content[2 * ottla_journal::BLOCK + 7] ^= 1;
    fs::write(&path, content).expect("writable");
    let refused = fixture.replay(OnDamage::Refuse).expect_err("damage").to_string();
    assert!(refused.contains("ottla-journal/0 is damaged at byte 8192") && has_journal(fixture.folder.path()), "{refused}");
    fixture.replay(OnDamage::Skip).expect("the rest is whole");
    assert_eq!(fixture.file(1).expect("it exists"), b"firstsecondthird");
}

#[test]
fn an_interrupted_replay_runs_again() {
    let mut fixture = Fixture::new(3);
    fixture.round(b"third");
    let path = fixture.disk.layout.path(segment(2)).expect("it exists");
    fs::remove_file(&path).and_then(|()| fs::create_dir(&path)).expect("writable");
    fixture.replay(OnDamage::Refuse).expect_err("the second segment can't be opened");
    // A crash between the hole and the write leaves zeros. The timeline's older file has the name of log 1.
    fs::remove_dir(&path).and_then(|()| fs::write(&path, b"firstsecond\0\0")).expect("writable");
    fs::write(fixture.folder.path().join("events.jsonl.1"), "").expect("writable");
    let replayed = replay_journal(fixture.folder.path(), OnDamage::Refuse).expect("it is whole");
    assert_eq!(replayed, Some(Replayed { segments: 3, restored_bytes: 10, has_skipped_damage: false }));
    assert!((1..=3).all(|log| fixture.file(log).as_ref() == Some(&fixture.content)));
}

#[test]
fn a_frame_becomes_durable_while_the_folders_thread_has_the_lock() {
    let mut fixture = Fixture::new(3);
    fixture.disk.take_all(fixture.appends(b"third"));
    let folder = fixture.disk.journal.as_ref().expect("it has started");
    let mut state = folder.shared.lock();
    folder.call_writer(&mut state);
    assert!(matches!(next(&mut fixture.inbox), Some(Input::Disk(done)) if done.stage == DiskStage::Durable));
}
