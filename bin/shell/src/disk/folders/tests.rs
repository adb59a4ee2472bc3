//! Tests a broker with several data folders on a real file system.

mod journals;
mod races;
mod stalls;

use super::*;
use crate::disk::links::Link;
use crate::disk::tests::next;
use crate::disk::{META, partitions_in};
use crate::scratch::Scratch;
use bytes::Bytes;
use ottla_core::disk::FileName;
use ottla_core::ids::{Index, Offset};
use ottla_core::random::Random;
use ottla_net::InboxReceiver;
use std::path::Path;

const LOG: LogId = LogId(7);
const NAME: &str = "orders-0.7";

fn segment(log_id: LogId, base: u64) -> FileName {
    FileName::Segment { log_id, base_offset: Offset(0), base_index: Index(base) }
}

struct Fixture {
    folders: Folders,
    inbox: InboxReceiver,
    scratch: [Scratch; 3],
    issued: u64,
    /// The last stage of each operation, and the news.
    done: SortedMap<DiskId, DiskStage>,
    news: Vec<FolderNews>,
    room: ottla_core::disk::RoomReport,
}

impl Fixture {
    fn new() -> Fixture {
        Fixture::on([Scratch::new(), Scratch::new(), Scratch::new()], 0)
    }

    fn on(scratch: [Scratch; 3], reserve: u64) -> Fixture {
        let (sender, inbox) = Inbox::new();
        let folders =
            Folders::of_test(&scratch.each_ref().map(Scratch::path), sender, reserve).with_threads().expect("threads start");
        Fixture { folders, inbox, scratch, issued: 0, done: SortedMap::new(), news: Vec::new(), room: Default::default() }
    }

    /// With one log of three bytes in this folder.
    fn with_log_in(place: usize) -> Fixture {
        let mut fixture = Fixture::new();
        fixture.create_in(place, LOG);
        assert_eq!(fixture.run(append(segment(LOG, 1), 0, b"abc")), DiskStage::Durable);
        fixture
    }

    fn restart(self) -> Fixture {
        drop(self.folders);
        Fixture::on(self.scratch, 0)
    }

    fn root(&self, place: usize) -> &Path {
        self.scratch[place].path()
    }

    fn create_in(&mut self, place: usize, log_id: LogId) {
        let cordoned = (0..3).filter(|other| *other != place).map(|other| self.root(other).display().to_string()).collect();
        self.folders.order(FolderOrder::Rules(FolderRules { cordoned, move_bytes_per_second: None }));
        assert_eq!(self.run(DiskAction::CreateLog { log_id, label: "orders-0".to_owned() }), DiskStage::Durable);
        assert_eq!(self.folders.place_of(log_id), Some(place));
    }

    fn submit(&mut self, action: DiskAction) -> DiskId {
        self.issued += 1;
        self.folders.submit(vec![DiskOp { id: DiskId(self.issued), action }]);
        DiskId(self.issued)
    }

    fn run(&mut self, action: DiskAction) -> DiskStage {
        let id = self.submit(action);
        self.until(|fixture| fixture.done.contains_key(&id));
        self.done[&id].clone()
    }

    /// Runs rounds as a node does.
    fn until(&mut self, is_over: impl Fn(&Fixture) -> bool) {
        let began = std::time::Instant::now();
        while !is_over(self) {
            assert!(began.elapsed().as_secs() < 30, "the folders make no progress");
            self.folders.attend();
            self.folders.inbox.send(Input::Stop);
            loop {
                match next(&mut self.inbox).expect("the folders have the sender") {
                    Input::Stop => break,
                    Input::Disk(DiskDone { stage: DiskStage::Written, .. }) | Input::Tick | Input::DiskFull { .. } => {}
                    Input::Disk(DiskDone { id, stage }) => {
                        assert!(stage != DiskStage::Abandoned || !self.news.is_empty(), "the news come first");
                        assert_eq!(self.done.insert(id, stage), None, "an operation completes once");
                    }
                    Input::Folders(FolderNews::Room(room)) => self.room = room,
                    Input::Folders(FolderNews::Places(_)) => {}
                    Input::Folders(news) => self.news.push(news),
                    other @ (Input::Opened { .. }
                    | Input::Closed { .. }
                    | Input::Request { .. }
                    | Input::Peer { .. }
                    | Input::PeerUp { .. }
                    | Input::PeerDown { .. }
                    | Input::Searched { .. }
                    | Input::Store(_)
                    | Input::Computed(_)) => panic!("{other:?}"),
                }
            }
            std::thread::sleep(std::time::Duration::from_micros(200));
        }
    }

    fn finish_moves(&mut self) {
        self.until(|fixture| fixture.folders.moves.is_idle());
    }

    /// The places that have a folder of a log or of a copy.
    fn traces(&self) -> Vec<usize> {
        let has = |root: &Path| [root.to_path_buf(), root.join("future")].iter().any(|at| at.join(NAME).exists());
        (0..3).filter(|place| has(self.root(*place)) || self.root(*place).join("ottla-trash").exists()).collect()
    }

    /// The files of the log as the next start finds them.
    fn found(&self) -> SortedMap<FileName, Vec<u8>> {
        self.folders.disks().for_each(|(_, disk)| drop(disk.settled()));
        let (layout, inventory) = Layout::scan(self.root(0)).expect("readable");
        let read = |file| fs::read(layout.path(file).expect("it was found")).expect("readable");
        inventory.files.iter().map(|(file, _)| (*file, read(*file))).collect()
    }
}

fn append(file: FileName, position: u64, data: &[u8]) -> DiskAction {
    DiskAction::Append { file, position, data: vec![Bytes::copy_from_slice(data)], is_awaited: true, is_cold: false }
}

#[test]
fn new_logs_spread_over_the_folders_and_leave_nothing_behind() {
    let mut fixture = Fixture::new();
    for id in 0..9 {
        fixture.run(DiskAction::CreateLog { log_id: LogId(id), label: format!("orders-{id}") });
    }
    let counts = |fixture: &Fixture| [0, 1, 2].map(|place| partitions_in(fixture.root(place)).expect("readable").len());
    assert_eq!((counts(&fixture), fixture.folders.place_of(LogId::CONTROLLER)), ([3, 3, 3], Some(0)));
    let mut fixture = fixture.restart();
    for id in 0..9 {
        assert_eq!(fixture.run(DiskAction::RemoveLog { log_id: LogId(id) }), DiskStage::Durable);
    }
    assert_eq!((counts(&fixture), Layout::scan(fixture.root(0)).expect("readable").1.logs), ([0, 0, 0], Vec::new()));
}

#[test]
fn a_failed_folder_takes_only_its_own_logs_offline_and_completes_their_operations() {
    let mut fixture = Fixture::with_log_in(1);
    fixture.create_in(2, LogId(8));
    let failing = fixture.submit(append(segment(LOG, 2), 5, b"no such file"));
    let later = fixture.submit(append(segment(LOG, 1), 3, b"def"));
    fixture.until(|fixture| fixture.done.contains_key(&later));
    assert_eq!([&fixture.done[&failing], &fixture.done[&later]], [&DiskStage::Abandoned; 2]);
    assert_eq!(fixture.news, [FolderNews::Offline(vec![LOG])]);
    assert_eq!(fixture.run(append(segment(LogId(8), 1), 0, b"x")), DiskStage::Durable);
    let offline: Vec<bool> = fixture.folders.folders().iter().map(|folder| folder.is_offline).collect();
    assert_eq!(offline, [false, true, false]);
    // The repair of a start must not give the log an empty folder elsewhere.
    assert_eq!(fixture.run(DiskAction::CreateLog { log_id: LOG, label: "orders-0".to_owned() }), DiskStage::Abandoned);
    assert_eq!(fixture.found()[&segment(LOG, 1)], b"abc");
    assert_eq!(fixture.run(DiskAction::RemoveLog { log_id: LOG }), DiskStage::Durable);
    fixture.create_in(0, LOG);
    assert_eq!(fixture.restart().traces(), [0], "the start deletes the old replica when the folder is back");
}

#[test]
fn a_busy_log_moves_without_its_zeros() {
    let mut fixture = Fixture::with_log_in(1);
    let mut length = 3;
    let mut burst = |fixture: &mut Fixture| {
        for _ in 0..120 {
            fixture.submit(append(segment(LOG, 1), length, b"abc"));
            length += 3;
        }
    };
    burst(&mut fixture);
    assert!(fixture.found()[&segment(LOG, 1)].ends_with(&[0]), "the segment is written ahead");
    fixture.folders.order(FolderOrder::Move(LOG, 2));
    fixture.until(|fixture| fixture.folders.moves.copying().is_some());
    burst(&mut fixture);
    fixture.finish_moves();
    assert_eq!(fixture.traces(), [2]);
    assert_eq!(fixture.found()[&segment(LOG, 1)], b"abc".repeat(241));
}

#[test]
fn a_failure_of_the_first_folder_stops_the_broker() {
    let mut fixture = Fixture::new();
    fs::remove_dir(fixture.root(0).join(META)).expect("it is empty");
    assert!(matches!(fixture.run(append(FileName::Meta(1), 0, b"x")), DiskStage::Failed(_)));
}

#[test]
fn the_core_learns_the_logs_of_full_folders() {
    let scratch = Fixture::with_log_in(1).scratch;
    let mut fixture = Fixture::on(scratch, u64::MAX / 2);
    fixture.until(|fixture| fixture.folders.is_full && !fixture.news.is_empty());
    assert_eq!(fixture.news, [FolderNews::Full([LOG].into())]);
}

#[test]
fn a_log_keeps_its_bytes_while_it_moves_and_changes() {
    let (mut fixture, mut random) = (Fixture::with_log_in(0), Random::stream(1, 1));
    let mut model = SortedMap::from([(segment(LOG, 1), b"abc".to_vec())]);
    for to in [1, 2, 0, 2, 1, 0] {
        // The first pass takes long enough for many changes.
        fixture.folders.order(FolderOrder::Rules(FolderRules { move_bytes_per_second: Some(20_000), ..FolderRules::default() }));
        fixture.folders.order(FolderOrder::Move(LOG, to));
        for step in 0..400 {
            let (file, other) = (segment(LOG, random.below(3)), segment(LOG, 3));
            let length = model.get(&file).map_or(0, Vec::len);
            let action = match if step < 60 && length > 0 { random.below(6) } else { 5 } {
                0 => {
                    model.remove(&file);
                    DiskAction::Remove { files: vec![file] }
                }
                1 => {
                    model.entry(file).or_default().truncate(length / 2);
                    DiskAction::Truncate { file, length: length as u64 / 2 }
                }
                2 => {
                    let moved = model.remove(&file).unwrap_or_default();
                    model.insert(other, moved);
                    DiskAction::Rename { files: vec![(file, other)] }
                }
                _ => {
                    let data = random.below(u64::MAX).to_le_bytes().repeat(4);
                    model.entry(file).or_default().extend(&data);
                    append(file, length as u64, &data)
                }
            };
            assert_eq!(fixture.run(action), DiskStage::Durable);
            if step == 60 {
                fixture.folders.order(FolderOrder::Rules(FolderRules::default()));
            }
            if fixture.folders.moves.is_idle() {
                break;
            }
        }
        fixture.finish_moves();
        assert_eq!((fixture.folders.place_of(LOG), fixture.traces()), (Some(to), vec![to]));
        assert!(fixture.found() == model, "the files differ after the move to folder {to}");
    }
}

#[test]
fn a_throttled_move_can_be_cancelled() {
    let mut fixture = Fixture::with_log_in(1);
    fixture.run(append(segment(LOG, 1), 3, &[0; 1000]));
    fixture.folders.order(FolderOrder::Rules(FolderRules { move_bytes_per_second: Some(10), ..FolderRules::default() }));
    fixture.folders.order(FolderOrder::Move(LOG, 2));
    fixture.until(|fixture| fixture.folders.folders()[2].arriving[&LOG] > 0);
    fixture.folders.order(FolderOrder::Move(LOG, 1));
    fixture.finish_moves();
    assert_eq!((fixture.folders.place_of(LOG), fixture.traces()), (Some(1), vec![1]));
}

#[test]
fn a_start_believes_the_link_and_goes_on_with_a_move() {
    let mut fixture = Fixture::with_log_in(1);
    fixture.folders.order(FolderOrder::Move(LOG, 2));
    // What crashes leave: an old copy, a complete copy without its link, and a copy that has wrong bytes.
    let file = fixture.folders.disk(1).settled().path(segment(LOG, 1)).map(|path| name_of(&path)).expect("it has a folder");
    for folder in
        [fixture.root(0).join(NAME), fixture.root(2).join(NAME), fixture.root(2).join("future").join(NAME).join("files")]
    {
        fs::create_dir_all(&folder).and_then(|()| fs::write(folder.join(&file), b"old")).expect("writable");
    }
    fs::create_dir(fixture.root(2).join("backup.2026")).expect("writable");
    let mut fixture = fixture.restart();
    fixture.finish_moves();
    assert_eq!((fixture.traces(), fixture.found()[&segment(LOG, 1)].as_slice()), (vec![2], &b"abc"[..]));
    assert!(fixture.root(2).join("backup.2026").exists(), "the broker deletes only what it has named");
}

#[test]
fn a_start_deletes_only_the_files_of_logs() {
    let fixture = Fixture::with_log_in(1);
    let foreign = [(0, "trash"), (1, "trash"), (1, "backup-2026.12")].map(|(place, name)| fixture.root(place).join(name));
    for folder in &foreign {
        fs::create_dir(folder).and_then(|()| fs::write(folder.join("letter"), b"x")).expect("writable");
    }
    let _fixture = fixture.restart();
    assert_eq!(foreign.map(|folder| folder.join("letter").exists()), [true; 3]);
}

#[test]
fn a_start_keeps_a_copy_of_a_log_that_it_cannot_read() {
    let fixture = Fixture::with_log_in(1);
    fs::rename(fixture.root(1).join(NAME), fixture.root(2).join(NAME)).expect("writable");
    fs::create_dir_all(fixture.root(2).join("future").join(NAME)).expect("writable");
    let (layout, _) = Layout::scan_without(fixture.root(0), &[&name_of(fixture.root(1))]).expect("readable");
    let mut specs: Vec<FolderSpec> = (0..3).map(|place| FolderSpec::of_test(fixture.root(place))).collect();
    specs[1].lock = None;
    Folders::start(specs, &layout, Inbox::new().0, (12, 0), fixture.folders.log.clone()).expect("threads start");
    assert_eq!(fs::read_dir(fixture.root(2).join("orders-0.7.1-stray")).map(Iterator::count).ok(), Some(1));
    assert!(fixture.root(2).join("future/orders-0.7.1-stray").exists(), "also the copy of a move");
}

#[test]
fn a_move_does_not_use_the_reserve_of_its_new_folder() {
    let scratch = Fixture::with_log_in(1).scratch;
    let mut fixture = Fixture::on(scratch, u64::MAX / 2);
    fixture.until(|fixture| fixture.folders.is_full);
    fixture.folders.order(FolderOrder::Move(LOG, 2));
    fixture.finish_moves();
    assert_eq!((fixture.folders.place_of(LOG), fixture.traces()), (Some(1), vec![1]));
}

#[test]
fn a_lost_log_begins_again_without_its_link() {
    let fixture = Fixture::new();
    fixture.folders.links.add(&Link { name: NAME.to_owned(), folder_id: "given-up".to_owned() }).expect("writable");
    let mut fixture = fixture.restart();
    fixture.create_in(0, LOG);
    fixture.run(append(segment(LOG, 1), 0, b"abc"));
    assert_eq!(fixture.restart().found()[&segment(LOG, 1)], b"abc");
}

#[test]
fn a_new_log_goes_to_another_folder_if_the_best_one_fails() {
    let mut fixture = Fixture::new();
    let cordoned = [0, 2].map(|place| fixture.root(place).display().to_string()).into();
    fixture.folders.order(FolderOrder::Rules(FolderRules { cordoned, move_bytes_per_second: None }));
    fs::write(fixture.root(1).join(NAME), b"in the way").expect("writable");
    assert_eq!(fixture.run(DiskAction::CreateLog { log_id: LOG, label: "orders-0".to_owned() }), DiskStage::Durable);
    assert_eq!(fixture.run(append(segment(LOG, 1), 0, b"abc")), DiskStage::Durable);
}

/// Makes the log of [`Fixture::with_log_in`] busy. Returns whether its segment then ends with zeros.
fn is_preallocated_when_busy(fixture: &mut Fixture) -> bool {
    (1..120).for_each(|number| _ = fixture.submit(append(segment(LOG, 1), 3 * number, b"abc")));
    fixture.found()[&segment(LOG, 1)].ends_with(&[0])
}

#[test]
fn the_rounds_of_a_broker_cut_the_zeros_off_an_idle_segment() {
    let mut fixture = Fixture::with_log_in(1);
    assert!(is_preallocated_when_busy(&mut fixture));
    fixture.until(|fixture| fixture.found()[&segment(LOG, 1)] == b"abc".repeat(120));
}

#[test]
fn a_log_is_preallocated_again_after_it_has_moved_away_and_back() {
    let mut fixture = Fixture::with_log_in(1);
    for place in [2, 1] {
        fixture.folders.order(FolderOrder::Move(LOG, place));
        fixture.finish_moves();
    }
    assert!(is_preallocated_when_busy(&mut fixture));
}

/// Otherwise a slow stop could truncate records that the next process has appended.
#[cfg(target_os = "linux")]
#[test]
fn a_stop_cuts_the_zeros_off_before_it_unlocks_the_folder() {
    use rustix::fs::inotify::{CreateFlags, Reader, WatchFlags, add_watch, init};
    let mut fixture = Fixture::with_log_in(0);
    assert!(is_preallocated_when_busy(&mut fixture));
    fixture.until(|fixture| fixture.done.len() as u64 == fixture.issued);
    let events = init(CreateFlags::NONBLOCK).expect("Linux has it");
    // The lock of a test is a handle of the folder itself.
    let unlock = add_watch(&events, fixture.root(0), WatchFlags::CLOSE_NOWRITE).expect("it exists");
    let cut = add_watch(&events, fixture.root(0).join(NAME), WatchFlags::MODIFY).expect("it exists");
    drop(fixture.folders);
    let mut buffer = [std::mem::MaybeUninit::uninit(); 1_024];
    let mut reader = Reader::new(&events, &mut buffer);
    assert_eq!([(); 2].map(|()| reader.next().expect("an event").wd()), [cut, unlock]);
}

#[test]
fn a_stop_notices_a_failure_of_any_folder() {
    for place in 0..3 {
        let mut fixture = Fixture::with_log_in(place);
        fixture.until(|fixture| fixture.folders.is_synced() == Ok(true));
        fixture.folders.begin_stop();
        fixture.folders.disk(place).report.broke("a test".to_owned());
        // Takes a further folder offline, as during the handover. Then the operator sends a second signal.
        fixture.folders.attend();
        fixture.folders.begin_stop();
        let failed = Err(format!("in {}, a test", fixture.root(place).display()));
        fixture.until(|fixture| fixture.folders.is_synced() == failed);
    }
}
