//! Tests the code that fsyncs files, with fsyncs that take as long as the test wants. An append may count as durable only after
//! an fdatasync that began after the write. A new file also needs an fsync of its folder that began after the file's creation.

use super::flush::Syncs;
use super::*;
use crate::scratch::Scratch;
use ottla_core::ids::{Index, LogId, Offset};
use ottla_core::input::Input;
use ottla_core::random::Random;
use ottla_net::{Inbox, InboxReceiver};
use std::collections::BTreeSet;
use std::sync::Condvar;
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;

const LOG: LogId = LogId(7);

fn segment(base: i64) -> FileName {
    FileName::Segment { log_id: LOG, base_offset: Offset(base), base_index: Index(2) }
}

/// A sync that goes on, with what it will have saved: what was there when it began.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Sync {
    Data { name: FileName, length: u64 },
    Folder { entries: BTreeSet<PathBuf> },
}

/// Holds up each sync until the test ends it.
#[derive(Clone, Debug, Default)]
struct SlowSyncs(Arc<(Mutex<Running>, Condvar)>);

#[derive(Debug, Default)]
struct Running {
    begun: u64,
    syncs: BTreeMap<u64, Sync>,
}

impl SlowSyncs {
    fn last(&self, sync: Sync) {
        let (running, changed) = &*self.0;
        let mut running = running.lock().expect("no test panics with it");
        let number = running.begun;
        running.begun += 1;
        running.syncs.insert(number, sync);
        changed.notify_all();
        drop(changed.wait_while(running, |running| running.syncs.contains_key(&number)));
    }

    /// The syncs that go on; waits a moment for the first one.
    fn running(&self) -> Vec<(u64, Sync)> {
        let (running, changed) = &*self.0;
        let running = running.lock().expect("no test panics with it");
        let waited = changed.wait_timeout_while(running, Duration::from_millis(1), |running| running.syncs.is_empty());
        let (running, _) = waited.expect("no test panics with it");
        running.syncs.iter().map(|(number, sync)| (*number, sync.clone())).collect()
    }

    fn end(&self, number: u64) {
        let (running, changed) = &*self.0;
        running.lock().expect("no test panics with it").syncs.remove(&number);
        changed.notify_all();
    }
}

impl Syncs for SlowSyncs {
    fn data(&self, name: FileName, file: &File) -> io::Result<()> {
        self.last(Sync::Data { name, length: file.metadata()?.len() });
        Ok(())
    }
    fn folder(&self, folder: &Path) -> io::Result<()> {
        let entries: io::Result<BTreeSet<PathBuf>> = fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect();
        self.last(Sync::Folder { entries: entries? });
        Ok(())
    }
}

/// A disk with slow syncs, and what a power cut would leave.
struct Fixture {
    _folder: Scratch,
    disk: FileDisk,
    inbox: InboxReceiver,
    syncs: SlowSyncs,
    /// Each append with its file and the end of what it wrote.
    appends: Vec<(FileName, u64)>,
    saved: BTreeMap<FileName, u64>,
    entries: BTreeSet<PathBuf>,
}

impl Fixture {
    fn new() -> Fixture {
        let folder = Scratch::new();
        fs::create_dir(folder.path().join(META)).expect("a fresh folder");
        fs::create_dir(folder.path().join(format!("orders-0.{LOG}"))).expect("a fresh folder");
        let (inbox, receiver) = Inbox::new();
        let syncs = SlowSyncs::default();
        let disk = FileDisk::of_test(folder.path(), inbox, Box::new(syncs.clone()));
        let (appends, saved, entries) = Default::default();
        Fixture { _folder: folder, disk, inbox: receiver, syncs, appends, saved, entries }
    }

    fn append(&mut self, file: FileName, is_awaited: bool) {
        let position = self.appends.iter().rfind(|(other, _)| *other == file).map_or(0, |(_, end)| *end);
        let id = DiskId(self.appends.len() as u64);
        self.appends.push((file, position + 3));
        let action = DiskAction::Append { file, position, data: vec![Bytes::from_static(b"abc")], is_awaited, is_cold: false };
        self.disk.submit(vec![DiskOp { id, action }]);
    }

    /// Ends a sync. All that was told by then is durable: a file is synced again only after the last sync of it was told.
    fn end(&mut self, (number, sync): (u64, Sync)) -> Vec<u64> {
        let told = self.told();
        match sync {
            Sync::Data { name, length } => _ = self.saved.insert(name, length.max(self.saved.get(&name).copied().unwrap_or(0))),
            Sync::Folder { entries } => self.entries.extend(entries),
        }
        self.syncs.end(number);
        told
    }

    /// The only sync that goes on, or will soon.
    fn only(&self) -> (u64, Sync) {
        let mut looks = (0..30_000).map(|_| self.syncs.running());
        looks.find_map(|mut running| running.pop()).expect("something is synced within half a minute")
    }

    /// The appends that were told durable since the last call.
    fn told(&mut self) -> Vec<u64> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().expect("a runtime");
        let mut told = Vec::new();
        let mut next = || runtime.block_on(async { tokio::time::timeout(Duration::ZERO, self.inbox.next()).await });
        while let Ok(Some(Input::Disk(done))) = next() {
            if done.stage == DiskStage::Durable {
                told.push(done.id.0);
            }
        }
        for id in &told {
            let (file, end) = self.appends[usize::try_from(*id).expect("few")];
            let saved = self.saved.get(&file).copied().unwrap_or(0);
            assert!(end <= saved, "append {id} of {file:?} ends at {end} and is reported as durable, but {saved} bytes are");
            let path = self.disk.layout.path(file).expect("it has a folder");
            assert!(
                self.entries.contains(&path),
                "append {id} is reported as durable, but a power cut would take {}",
                path.display()
            );
        }
        told
    }
}

#[test]
fn an_append_during_an_fsync_waits_for_the_next_one() {
    let mut fixture = Fixture::new();
    fixture.append(segment(0), true);
    let first = fixture.only();
    assert_eq!(first.1, Sync::Data { name: segment(0), length: 3 });
    fixture.append(segment(0), true);
    assert_eq!(fixture.end(first), [0; 0]);
    let folder = fixture.only();
    assert!(matches!(folder.1, Sync::Folder { .. }), "the file is new: {folder:?}");
    fixture.append(segment(0), true);
    assert_eq!(fixture.end(folder), [0; 0], "its entry was not durable yet");
    let second = fixture.only();
    assert_eq!(second.1, Sync::Data { name: segment(0), length: 9 });
    assert_eq!(fixture.end(second), [0], "the others were written after the first sync began");
    fixture.append(segment(0), true);
    let third = fixture.only();
    assert_eq!(fixture.end(third), [1, 2]);
}

#[test]
fn the_first_append_to_a_segment_waits_for_an_fsync_of_the_segment_before_it() {
    let mut fixture = Fixture::new();
    fixture.append(segment(0), true);
    (0..2).for_each(|_| _ = fixture.end(fixture.only()));
    fixture.append(segment(1), true);
    let mut synced = Vec::new();
    while !synced.contains(&Sync::Data { name: segment(0), length: 3 }) {
        let sync = fixture.only();
        synced.push(sync.1.clone());
        assert!(!fixture.end(sync).contains(&1), "{synced:?}");
    }
}

#[test]
fn no_append_is_reported_as_durable_before_its_fsync() {
    const APPENDS: usize = 60;
    for seed in 0..40 {
        let mut fixture = Fixture::new();
        let mut random = Random::stream(seed, 1);
        let mut told = 0;
        while told < APPENDS {
            if fixture.appends.len() < APPENDS && random.chance(2, 3) {
                // Not more files than may wait to be synced: an append would wait, too.
                fixture.append(segment(i64::try_from(random.below(4)).expect("small")), random.chance(1, 2));
                continue;
            }
            told += fixture.told().len();
            let mut running = fixture.syncs.running();
            if !running.is_empty() {
                let sync = running.swap_remove(usize::try_from(random.below(running.len() as u64)).expect("few"));
                told += fixture.end(sync).len();
            }
        }
    }
}

/// Reports the length of each file that leaves the page cache.
#[derive(Debug)]
struct Uncached(Sender<u64>);

impl Syncs for Uncached {
    fn data(&self, _: FileName, _: &File) -> io::Result<()> {
        Ok(())
    }
    fn folder(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }
    fn uncache(&self, _: FileName, file: &File) {
        self.0.send(file.metadata().expect("it is open").len()).expect("the test listens");
    }
}

#[test]
fn only_cold_appends_leave_the_page_cache_and_they_can_be_read() {
    let folder = Scratch::new();
    fs::create_dir(folder.path().join(META)).expect("a fresh folder");
    let ((inbox, mut done), (sender, lengths)) = (Inbox::new(), channel());
    let mut disk = FileDisk::of_test(folder.path(), inbox, Box::new(Uncached(sender)));
    let file = FileName::Meta(1);
    let mut perform = |number, action| {
        disk.submit(vec![DiskOp { id: DiskId(number), action }]);
        let stages = std::iter::from_fn(|| super::tests::next(&mut done));
        let mut stages = stages.filter_map(|input| if let Input::Disk(done) = input { Some(done.stage) } else { None });
        stages.find(|stage| *stage != DiskStage::Written)
    };
    let step = Bytes::from(vec![b'x'; usize::try_from(uncached::STEP_BYTES).expect("small")]);
    let mut position = 0;
    for (number, data, is_cold) in [(0, step.clone(), false), (1, "abc".into(), true), (2, step, true)] {
        let length = data.len() as u64;
        let append = DiskAction::Append { file, position, data: vec![data], is_awaited: true, is_cold };
        assert_eq!(perform(number, append), Some(DiskStage::Durable));
        position += length;
    }
    assert_eq!(lengths.recv_timeout(Duration::from_secs(30)), Ok(position));
    let read = |position| DiskAction::Read { file, position, length: 3, is_cold: true };
    assert_eq!(perform(3, read(uncached::STEP_BYTES + 1)), Some(DiskStage::Read(Bytes::from("bcx").into())));
    assert!(matches!(perform(4, read(position - 2)), Some(DiskStage::Failed(_))), "the file is shorter");
}

/// Fails the fsyncs of the file that the test names.
#[derive(Clone, Debug, Default)]
struct FailingFile(Arc<Mutex<Option<FileName>>>);

impl Syncs for FailingFile {
    fn data(&self, name: FileName, _: &File) -> io::Result<()> {
        if *self.0.lock().expect("no test panics with it") == Some(name) { Err(Errno::IO.into()) } else { Ok(()) }
    }
    fn folder(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn the_first_append_to_a_segment_fails_if_the_fsync_of_the_segment_just_before_it_fails() {
    let folder = Scratch::new();
    fs::create_dir(folder.path().join(META)).expect("a fresh folder");
    fs::create_dir(folder.path().join(format!("orders-0.{LOG}"))).expect("a fresh folder");
    let ((inbox, mut done), syncs) = (Inbox::new(), FailingFile::default());
    let mut disk = FileDisk::of_test(folder.path(), inbox, Box::new(syncs.clone()));
    let mut begin = |base: u8| {
        let data = vec![Bytes::from_static(b"abc")];
        let action = DiskAction::Append { file: segment(base.into()), position: 0, data, is_awaited: true, is_cold: false };
        disk.submit(vec![DiskOp { id: DiskId(base.into()), action }]);
        let stages = std::iter::from_fn(|| super::tests::next(&mut done));
        let mut stages = stages.filter_map(|input| if let Input::Disk(done) = input { Some(done.stage) } else { None });
        stages.find(|stage| *stage != DiskStage::Written)
    };
    (0..2).for_each(|base| assert_eq!(begin(base), Some(DiskStage::Durable)));
    *syncs.0.lock().expect("no test panics with it") = Some(segment(1));
    assert!(matches!(begin(2), Some(DiskStage::Failed(_))));
}
