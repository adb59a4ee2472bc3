//! Tests that the broker's disk layer keeps the promises of [`ottla_core::disk`] on a real file system.

mod damage;

use super::*;
use crate::scratch::Scratch;
use ottla_core::disk::DiskDone;
use ottla_core::ids::{Index, LogId, Offset};
use ottla_core::input::Input;
use ottla_net::{Inbox, InboxReceiver};
use std::process::Command;
use std::time::Duration;

const LOG: LogId = LogId(7);

fn segment(base: i64) -> FileName {
    FileName::Segment { log_id: LOG, base_offset: Offset(base), base_index: Index(2) }
}

struct Fixture {
    folder: Scratch,
    disk: FileDisk,
    inbox: InboxReceiver,
    next: u64,
}

impl Fixture {
    fn new() -> Fixture {
        let folder = Scratch::new();
        fs::create_dir(folder.path().join(META)).expect("a fresh folder");
        let (disk, inbox) = open(folder.path());
        let mut fixture = Fixture { folder, disk, inbox, next: 0 };
        let id = fixture.submit(DiskAction::CreateLog { log_id: LOG, label: "orders-0".to_string() });
        assert_eq!(fixture.done(), DiskDone { id, stage: DiskStage::Durable });
        fixture
    }
    fn submit(&mut self, action: DiskAction) -> DiskId {
        let id = DiskId(self.next);
        self.next += 1;
        self.disk.submit(vec![DiskOp { id, action }]);
        id
    }
    fn append(&mut self, file: FileName, position: u64, data: &'static [&'static [u8]]) -> DiskId {
        self.append_for(true, file, position, data)
    }
    fn append_for(&mut self, is_awaited: bool, file: FileName, position: u64, data: &'static [&'static [u8]]) -> DiskId {
        let data = data.iter().map(|slice| Bytes::from_static(slice)).collect();
        self.submit(DiskAction::Append { file, position, data, is_awaited, is_cold: false })
    }
    fn done(&mut self) -> DiskDone {
        let Some(Input::Disk(done)) = next(&mut self.inbox) else { panic!("the disk only tells completions") };
        done
    }
    fn stages(&mut self, count: usize) -> Vec<(DiskId, DiskStage)> {
        (0..count).map(|_| self.done()).map(|done| (done.id, done.stage)).collect()
    }
    fn read(&mut self, file: FileName, position: u64, length: u32) -> DiskStage {
        self.submit(DiskAction::Read { file, position, length, is_cold: false });
        self.done().stage
    }
}

pub(super) fn next(inbox: &mut InboxReceiver) -> Option<Input> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().expect("a runtime");
    let soon = async { tokio::time::timeout(Duration::from_secs(30), inbox.next()).await };
    runtime.block_on(soon).expect("a completion within half a minute")
}

fn open(folder: &Path) -> (FileDisk, InboxReceiver) {
    let (inbox, receiver) = Inbox::new();
    (FileDisk::of_test(folder, inbox, Box::new(flush::Kernel::default())), receiver)
}

/// Makes a segment busy with appends of three bytes. Returns the length of its records.
fn make_busy(fixture: &mut Fixture, file: FileName) -> u64 {
    let count = u64::from(preallocation::BUSY_APPENDS);
    (0..count).for_each(|number| _ = fixture.append(file, 3 * number, &[b"abc"]));
    fixture.stages(2 * usize::try_from(count).expect("small"));
    assert!(length_of(fixture, file) >= preallocation::STEP_BYTES, "a busy segment is written ahead");
    3 * count
}

fn length_of(fixture: &Fixture, file: FileName) -> u64 {
    fs::metadata(fixture.disk.layout.path(file).expect("it has a folder")).expect("it exists").len()
}

#[test]
fn a_busy_segment_loses_its_zeros_at_a_roll_when_it_is_idle_and_at_a_stop() {
    let mut fixture = Fixture::new();
    let length = make_busy(&mut fixture, segment(0));
    make_busy(&mut fixture, segment(50));
    assert_eq!(length_of(&fixture, segment(0)), length);
    let start = Instant::now();
    fixture.disk.preallocation.expire(|| start + preallocation::PERIOD);
    assert!(length_of(&fixture, segment(50)) > length, "it was busy in that period");
    fixture.disk.preallocation.expire(|| start + 2 * preallocation::PERIOD);
    assert_eq!(length_of(&fixture, segment(50)), length);
    make_busy(&mut fixture, segment(100));
    let path = fixture.disk.layout.path(segment(100)).expect("it has a folder");
    drop(fixture.disk);
    assert_eq!(fs::read(path).expect("readable"), b"abc".repeat(50));
}

#[test]
fn large_appends_and_appends_without_a_waiting_client_are_not_preallocated() {
    static LARGE: [u8; 5_000] = [1; _];
    static PARTS: [&[u8]; 1] = [&LARGE];
    assert!(LARGE.len() as u64 > preallocation::SMALL_BYTES_MAX);
    let mut fixture = Fixture::new();
    (0..99).for_each(|number| _ = fixture.append(segment(0), 5_000 * number, &PARTS));
    assert_eq!(length_of(&fixture, segment(0)), 99 * 5_000);
    (0..99).for_each(|number| _ = fixture.append_for(false, segment(99), 3 * number, &[b"abc"]));
    assert_eq!(length_of(&fixture, segment(99)), 99 * 3);
}

#[test]
fn a_truncated_segment_does_not_grow_again_when_it_is_idle() {
    let mut fixture = Fixture::new();
    make_busy(&mut fixture, segment(0));
    fixture.submit(DiskAction::Truncate { file: segment(0), length: 6 });
    fixture.done();
    let start = Instant::now();
    (1..3).for_each(|periods| fixture.disk.preallocation.expire(|| start + periods * preallocation::PERIOD));
    assert_eq!(length_of(&fixture, segment(0)), 6);
}

#[test]
fn consumers_that_share_a_read_never_get_the_zeros_beyond_the_end() {
    static LARGE: [u8; 40_000] = [1; _];
    static PARTS: [&[u8]; 1] = [&LARGE];
    let mut fixture = Fixture::new();
    let start = make_busy(&mut fixture, segment(0));
    for position in [start, start + 40_000] {
        fixture.append(segment(0), position, &PARTS);
        fixture.stages(2);
        for _ in 0..2 {
            assert!(fixture.read(segment(0), position, 40_000) == DiskStage::Read(Bytes::from_static(&LARGE).into()));
        }
    }
}

#[test]
fn an_append_is_reported_as_written_then_as_durable_and_can_be_read() {
    let mut fixture = Fixture::new();
    let first = fixture.append(segment(0), 0, &[b"abc", b"", b"def"]);
    let second = fixture.append(segment(0), 6, &[b"ghi"]);
    let stages = fixture.stages(4);
    for id in [first, second] {
        let own: Vec<&DiskStage> = stages.iter().filter(|(of, _)| *of == id).map(|(_, stage)| stage).collect();
        assert_eq!(own, [&DiskStage::Written, &DiskStage::Durable]);
    }
    assert_eq!(fixture.read(segment(0), 2, 5), DiskStage::Read(Bytes::from_static(b"cdefg").into()));
}

#[test]
fn the_volume_is_as_large_as_the_system_says() {
    let fixture = Fixture::new();
    let volume = room::volume_of(fixture.folder.path()).expect("a folder is on a volume");
    let df = Command::new("df").args(["-B1", "--output=size"]).arg(fixture.folder.path()).output().expect("there is a df");
    let told = String::from_utf8(df.stdout).expect("text");
    assert_eq!(told.lines().nth(1).map(str::trim), Some(volume.total_bytes.to_string().as_str()), "{told}");
    assert!((1..=volume.total_bytes).contains(&volume.usable_bytes), "{volume:?}");
}

#[test]
fn an_append_without_a_waiting_client_is_durable_soon() {
    let mut fixture = Fixture::new();
    for number in 0..5 {
        // More files than the four that may wait to be flushed.
        for base in 0..8 {
            fixture.append_for(false, segment(base), number * 3, &[b"abc"]);
        }
    }
    let stages = fixture.stages(80);
    assert_eq!(stages.iter().filter(|(_, stage)| *stage == DiskStage::Durable).count(), 40);
}

#[test]
fn completions_of_one_file_come_in_the_order_of_issue() {
    let mut fixture = Fixture::new();
    let mut expected = Vec::new();
    for number in 0..200 {
        expected.push(fixture.append(segment(0), number * 3, &[b"abc"]));
        fixture.append(segment(9), number * 2, &[b"xy"]);
    }
    let stages = fixture.stages(800);
    for stage in [DiskStage::Written, DiskStage::Durable] {
        let order: Vec<DiskId> = stages.iter().filter(|(id, of)| *of == stage && id.0 % 2 == 1).map(|(id, _)| *id).collect();
        assert_eq!(order, expected, "{stage:?}");
    }
}

#[test]
fn files_found_at_the_next_start_are_the_ones_that_were_written() {
    let mut fixture = Fixture::new();
    fixture.append(segment(0), 0, &[b"abc"]);
    fixture.append(FileName::Meta(3), 0, &[b"hello"]);
    fixture.stages(4);
    fs::write(fixture.folder.path().join("lost+found"), b"").expect("writable");
    fs::write(fixture.folder.path().join("orders-0.7/notes.txt"), b"").expect("writable");
    let (_, inventory) = Layout::scan(fixture.folder.path()).expect("readable");
    assert_eq!(inventory.logs, [LOG]);
    assert_eq!(inventory.files, [(FileName::Meta(3), 5), (segment(0), 3)]);
    assert!(fixture.folder.path().join("orders-0.7/00000000000000000000.0000000000000002.log").exists());
}

#[test]
fn a_cut_file_goes_on_at_its_new_end() {
    let mut fixture = Fixture::new();
    fixture.append(segment(0), 0, &[b"abcdef"]);
    fixture.stages(2);
    fixture.submit(DiskAction::Truncate { file: segment(0), length: 2 });
    assert_eq!(fixture.done().stage, DiskStage::Durable);
    fixture.append(segment(0), 2, &[b"XY"]);
    fixture.stages(2);
    assert_eq!(fixture.read(segment(0), 0, 4), DiskStage::Read(Bytes::from_static(b"abXY").into()));
}

#[test]
fn removing_is_idempotent_and_a_removed_log_can_be_made_again() {
    let mut fixture = Fixture::new();
    fixture.append(segment(0), 0, &[b"abc"]);
    fixture.stages(2);
    for _ in 0..2 {
        fixture.submit(DiskAction::Remove { files: vec![segment(0), segment(5)] });
        assert_eq!(fixture.done().stage, DiskStage::Durable);
    }
    fixture.append(segment(0), 0, &[b"again"]);
    fixture.stages(2);
    for _ in 0..2 {
        fixture.submit(DiskAction::RemoveLog { log_id: LOG });
        assert_eq!(fixture.done().stage, DiskStage::Durable);
    }
    assert!(Layout::scan(fixture.folder.path()).expect("readable").1.logs.is_empty());
    fixture.submit(DiskAction::CreateLog { log_id: LOG, label: "orders-0".to_string() });
    assert_eq!(fixture.done().stage, DiskStage::Durable);
    fixture.append(segment(0), 0, &[b"new"]);
    assert_eq!(fixture.stages(2).len(), 2);
}

#[test]
fn the_broker_neither_uses_nor_deletes_files_of_others() {
    let mut fixture = Fixture::new();
    fixture.append(segment(0), 0, &[b"abc"]);
    fixture.stages(2);
    let root = fixture.folder.path().to_path_buf();
    let own = Layout::scan(&root).expect("readable").0.log_folder(LOG).expect("it has files").to_path_buf();
    let folders = [own, root.join(format!("backup-2026.{LOG}")), root.join("kafka-3.999")];
    for folder in &folders {
        fs::create_dir_all(folder).and_then(|()| fs::write(folder.join("letter"), b"x")).expect("writable");
    }
    assert_eq!(Layout::scan(&root).expect("one folder is the log's").1.logs, [LOG]);
    fixture.submit(DiskAction::RemoveLog { log_id: LOG });
    assert_eq!(fixture.done().stage, DiskStage::Durable);
    assert_eq!(Layout::scan(&root).expect("readable").1.logs, []);
    assert_eq!(folders.map(|folder| folder.join("letter").exists()), [true; 3]);
}

#[test]
fn a_renamed_file_takes_the_place_of_another_and_goes_on() {
    let mut fixture = Fixture::new();
    let copy = FileName::Copy { log_id: LOG, base_offset: Offset(0), base_index: Index(2) };
    let producers = FileName::Producers { log_id: LOG, index: Index(9) };
    let index = FileName::Index { log_id: LOG, base_offset: Offset(7), base_index: Index(4) };
    fixture.append(segment(0), 0, &[b"old and longer"]);
    fixture.append(copy, 0, &[b"abc"]);
    fixture.append(producers, 0, &[b"table"]);
    fixture.append(index, 0, &[b"ro"]);
    fixture.stages(8);
    for _ in 0..2 {
        fixture.submit(DiskAction::Rename { files: vec![(copy, segment(0))] });
        assert_eq!(fixture.done().stage, DiskStage::Durable, "also when it was renamed before");
    }
    fixture.append(segment(0), 3, &[b"def"]);
    fixture.stages(2);
    assert_eq!(fixture.read(segment(0), 0, 6), DiskStage::Read(Bytes::from_static(b"abcdef").into()));
    fixture.append(copy, 0, &[b"next"]);
    fixture.stages(2);
    let (_, inventory) = Layout::scan(fixture.folder.path()).expect("readable");
    assert_eq!(inventory.files, [(segment(0), 6), (producers, 5), (index, 2), (copy, 4)]);
}

#[test]
fn archived_files_are_found_again_and_kafka_can_read_their_names() {
    let mut fixture = Fixture::new();
    let archived = |pass| FileName::Archive { log_id: LOG, base_offset: Offset(7), made_by: Index(9), pass };
    for (pass, name) in [(0, "archive.log"), (3, "3.draft"), (255, "255.draft")] {
        fixture.append(archived(pass), 0, &[b"abc"]);
        fixture.stages(2);
        let path = fixture.folder.path().join(format!("orders-0.{LOG}/00000000000000000007.0000000000000009.{name}"));
        assert!(path.exists(), "{}", path.display());
    }
    let (_, inventory) = Layout::scan(fixture.folder.path()).expect("readable");
    assert_eq!(inventory.files, [0, 3, 255].map(|pass| (archived(pass), 3)));
}

#[test]
fn the_first_failure_is_reported_once_and_nothing_after_it() {
    let mut fixture = Fixture::new();
    let id = fixture.append(segment(0), 5, &[b"abc"]);
    let done = fixture.done();
    assert_eq!(done.id, id);
    assert!(matches!(done.stage, DiskStage::Failed(_)), "{done:?}");
    fixture.append(segment(1), 0, &[b"abc"]);
    fixture.submit(DiskAction::Read { file: segment(3), position: 0, length: 1, is_cold: false });
    drop(fixture.disk);
    assert!(next(&mut fixture.inbox).is_none(), "no report after a failure");
    assert!(!fixture.folder.path().join("orders-0.7/00000000000000000001.0000000000000002.log").exists());
}

#[test]
fn a_read_beyond_the_end_of_the_meta_log_fails() {
    let mut fixture = Fixture::new();
    fixture.append(FileName::Meta(1), 0, &[b"abc"]);
    fixture.stages(2);
    assert!(matches!(fixture.read(FileName::Meta(1), 1, 3), DiskStage::Failed(_)));
}

#[test]
fn files_that_wait_for_the_device_are_not_all_open() {
    let mut fixture = Fixture::new();
    let folder = fs::canonicalize(fixture.folder.path()).expect("it exists");
    let is_inside = |handle: &fs::DirEntry| fs::read_link(handle.path()).is_ok_and(|path| path.starts_with(&folder));
    let mut most = 0;
    for base in 0..400 {
        fixture.append(segment(base), 0, &[b"abc"]);
        let handles = fs::read_dir("/proc/self/fd").expect("Linux").flatten();
        most = most.max(handles.filter(|handle| is_inside(handle)).count());
    }
    assert_eq!(fixture.stages(800).iter().filter(|(_, stage)| *stage == DiskStage::Durable).count(), 400);
    // Four are kept, four wait, eight are flushed with their folder, and one is being appended to.
    assert!(most <= 4 + 4 + 2 * 8 + 1, "{most} files were open at once");
}

#[test]
fn more_files_than_handles_are_no_problem() {
    let mut fixture = Fixture::new();
    for round in 0..3_u64 {
        for base in 0..20 {
            fixture.append(segment(base), round * 3, &[b"abc"]);
        }
    }
    fixture.stages(120);
    for base in 0..20 {
        assert_eq!(fixture.read(segment(base), 6, 3), DiskStage::Read(Bytes::from_static(b"abc").into()));
    }
}

#[test]
fn an_append_that_finds_no_room_waits_for_it() {
    let mut fixture = Fixture::new();
    // Every write to this device finds no room.
    let segment_path = fixture.disk.path(segment(0)).expect("its log has a folder");
    std::os::unix::fs::symlink("/dev/full", &segment_path).expect("a name");
    let first = fixture.append(segment(0), 0, &[b"abc"]);
    let second = fixture.append(segment(0), 3, &[b"def"]);
    let other = fixture.append(segment(9), 0, &[b"x"]);

    assert!(!fixture.disk.backlog.is_empty());
    fixture.disk.try_again();
    assert!(!fixture.disk.backlog.is_empty(), "there is no room yet");
    fs::remove_file(&segment_path).expect("the name goes");
    fixture.disk.try_again();
    assert!(fixture.disk.backlog.is_empty());
    let mut written = Vec::new();
    let mut durable = 0;
    while durable < 3 {
        match next(&mut fixture.inbox) {
            Some(Input::Disk(DiskDone { id, stage: DiskStage::Written })) => written.push(id),
            Some(Input::Disk(DiskDone { stage: DiskStage::Durable, .. })) => durable += 1,
            Some(Input::Tick) => {}
            told => panic!("{told:?}"),
        }
    }
    assert_eq!(written, [first, second, other], "in the order of issue");
    assert_eq!(fs::read(&segment_path).expect("a file"), b"abcdef");
}

#[test]
fn an_append_to_a_full_volume_is_truncated() {
    let mut fixture = Fixture::new();
    fixture.append(segment(0), 0, &[b"abc"]);
    fixture.stages(2);
    let path = fixture.disk.path(segment(0)).expect("its log has a folder");
    fs::write(&path, b"abcde").expect("it is ours");
    let file = File::options().write(true).open(&path).expect("it is ours");
    fixture.disk.take_back(segment(0), &file, 3).expect("it can be cut");
    assert_eq!(fs::read(&path).expect("a file"), b"abc");
}

#[test]
fn consumers_that_share_a_block_never_get_truncated_bytes() {
    const HALF: usize = 200_000;
    let mut fixture = Fixture::new();
    let (file, length) = (segment(0), u32::try_from(HALF).expect("small"));
    fixture.append(file, 0, &[&[b'a'; 2 * HALF]]);
    fixture.stages(2);
    // The core goes on reading the first half while the pool has not truncated the file yet.
    fixture.disk.forget_files([file]);
    for _ in 0..3 {
        assert_eq!(fixture.read(file, 0, length), DiskStage::Read(Bytes::from_static(&[b'a'; HALF]).into()));
    }
    let path = fixture.disk.layout.path(file).expect("it has a folder");
    run(&Job::Truncate { path, length: length.into() }).expect("it is truncated");
    fixture.append(file, length.into(), &[&[b'b'; HALF]]);
    fixture.stages(2);
    assert!(fixture.read(file, length.into(), length) == DiskStage::Read(Bytes::from_static(&[b'b'; HALF]).into()));
}

#[test]
fn a_cut_keeps_the_large_and_the_unawaited_appends_to_a_busy_segment() {
    static LARGE: [u8; 5_000] = [1; _];
    static PARTS: [&[u8]; 1] = [&LARGE];
    let mut fixture = Fixture::new();
    let length = make_busy(&mut fixture, segment(0));
    fixture.append(segment(0), length, &PARTS);
    fixture.append_for(false, segment(0), length + 5_000, &[b"abc"]);
    fixture.append(segment(99), 0, &[b"abc"]);
    assert_eq!(length_of(&fixture, segment(0)), length + 5_003);
}

#[test]
fn a_log_that_is_deleted_and_created_again_loses_its_zeros_at_a_roll() {
    let mut fixture = Fixture::new();
    make_busy(&mut fixture, segment(0));
    for action in [DiskAction::RemoveLog { log_id: LOG }, DiskAction::CreateLog { log_id: LOG, label: "orders-0".to_owned() }] {
        fixture.submit(action);
        fixture.done();
    }
    let length = make_busy(&mut fixture, segment(0));
    fixture.append(segment(50), 0, &[b"abc"]);
    assert_eq!(length_of(&fixture, segment(0)), length);
}

#[test]
fn an_append_of_more_slices_than_one_call_takes_keeps_their_order() {
    let mut fixture = Fixture::new();
    let data: Vec<Bytes> = (0..3_000_u16).map(|number| Bytes::copy_from_slice(&number.to_le_bytes())).collect();
    fixture.submit(DiskAction::Append { file: segment(0), position: 0, data: data.clone(), is_awaited: true, is_cold: false });
    assert!(fs::read(fixture.disk.layout.path(segment(0)).expect("it has a folder")).expect("readable") == data.concat());
}

#[test]
fn a_start_reads_a_small_file_again_if_recovery_wants_it_from_the_disk() {
    use ottla_core::RecoveryStep;
    let mut fixture = Fixture::new();
    fixture.append(segment(0), 0, &[b"cache"]);
    fixture.stages(2);
    let (layout, inventory) = Layout::scan(fixture.folder.path()).expect("readable");
    let mut found = FoundDisk::settle(&layout, &inventory).expect("the disk is fine");
    fs::write(layout.path(segment(0)).expect("it has a folder"), "disk!").expect("writable");
    let poll = |read: &mut Option<Bytes>| match read {
        None => RecoveryStep::Read { file: segment(0), position: 0, length: 5, is_from_disk: true },
        Some(_) => RecoveryStep::Done,
    };
    let mut read = None;
    found.recover(&mut read, poll, |read, data| *read = Some(data)).expect("readable").expect("no damage");
    assert_eq!(read, Some("disk!".into()));
}

#[test]
fn a_segment_whose_bytes_come_from_large_appends_is_not_written_twice() {
    static LARGE: [u8; 300_000] = [1; _];
    static PARTS: [&[u8]; 1] = [&LARGE];
    let mut fixture = Fixture::new();
    let (mut length, mut zeros) = (make_busy(&mut fixture, segment(0)), 0);
    for _ in 0..20 {
        fixture.append(segment(0), length, &PARTS);
        fixture.append(segment(0), length + 300_000, &[b"abc"]);
        length += 300_003;
        zeros += length_of(&fixture, segment(0)) - length;
    }
    assert!(zeros < length / 4, "{zeros} zeros for {length} bytes");
}
