//! Tests a data folder whose thread is stuck, as in a system call, beside folders that work.

use super::super::queue::{STALLED_BYTES, STALLED_LOOKS};
use super::*;

const OTHER: LogId = LogId(8);

impl Fixture {
    /// Blocks the thread of a folder until the result is dropped.
    fn stall(&mut self, place: usize) -> Sender<()> {
        let ((release, released), (begin, begun)) = (channel(), channel::<()>());
        self.folders.tell(place, move |_| {
            drop(begin);
            let _ = released.recv();
        });
        let _ = begun.recv();
        release
    }

    fn stage_of(&mut self, id: DiskId) -> DiskStage {
        self.until(|fixture| fixture.done.contains_key(&id));
        self.done[&id].clone()
    }

    fn until_full(&mut self, logs: &[LogId]) {
        self.until(|fixture| fixture.news.last() == Some(&FolderNews::Full(logs.iter().copied().collect())));
    }
}

#[test]
fn a_stalled_folder_holds_up_no_other_one_and_counts_as_full_until_it_catches_up() {
    for place in [0, 1] {
        let mut fixture = Fixture::with_log_in(place);
        fixture.create_in(2, OTHER);
        let stall = fixture.stall(place);
        let waiting = fixture.submit(append(segment(LOG, 1), 3, b"def"));
        assert_eq!(fixture.run(append(segment(OTHER, 1), 0, b"x")), DiskStage::Durable);
        (0..=STALLED_LOOKS).for_each(|_| fixture.folders.disk(place).queue().look());
        fixture.until_full(&[LOG]);
        assert!(fixture.folders.folders()[place].volume.is_some() && !fixture.done.contains_key(&waiting));
        assert_eq!(fixture.folders.is_synced(), Ok(false));
        drop(stall);
        fixture.until_full(&[]);
        assert_eq!(fixture.stage_of(waiting), DiskStage::Durable);
        assert_eq!(fixture.found()[&segment(LOG, 1)], b"abcdef");
    }
}

#[test]
fn a_long_queue_takes_space_and_stops_records_and_a_failure_ends_its_operations() {
    let mut fixture = Fixture::with_log_in(1);
    let _stall = fixture.stall(1);
    let data = (0..=STALLED_BYTES >> 16).map(|_| Bytes::from_static(&[0; 1 << 16])).collect();
    let id = fixture.submit(DiskAction::Append { file: segment(LOG, 1), position: 3, data, is_awaited: false, is_cold: false });
    assert!(fixture.folders.disk(1).queue().is_stalled());
    fixture.until_full(&[LOG]);
    let measured = fixture.folders.folders()[1].volume.expect("the kernel says").usable_bytes;
    assert!(fixture.room.folders[1].is_some_and(|space| space.usable_bytes <= measured.saturating_sub(STALLED_BYTES)));
    fixture.folders.disk(1).report.broke("a test".to_owned());
    assert_eq!(fixture.stage_of(id), DiskStage::Abandoned);
}

#[test]
fn the_operations_of_a_new_log_wait_for_its_stalled_folder() {
    let mut fixture = Fixture::with_log_in(1);
    let stall = fixture.stall(1);
    fixture.submit(DiskAction::CreateLog { log_id: OTHER, label: "orders-0".to_owned() });
    let id = fixture.submit(append(segment(OTHER, 1), 0, b"x"));
    fixture.create_in(2, LogId(9));
    assert_eq!(fixture.run(DiskAction::RemoveLog { log_id: LogId(9) }), DiskStage::Durable);
    drop(stall);
    assert_eq!((fixture.stage_of(id), fixture.folders.place_of(OTHER)), (DiskStage::Durable, Some(1)));
}

#[test]
fn a_move_waits_until_its_new_folder_has_deleted_a_cancelled_copy() {
    let mut fixture = Fixture::with_log_in(1);
    let stall = fixture.stall(2);
    [2, 1, 2].into_iter().for_each(|to| fixture.folders.order(FolderOrder::Move(LOG, to)));
    for _ in 0..5 {
        drop(fixture.folders.disk(1).settled());
        fixture.folders.attend();
        assert!(!fixture.folders.moves.is_in_pass());
    }
    drop(stall);
    fixture.finish_moves();
    assert_eq!((fixture.traces(), fixture.found()[&segment(LOG, 1)].as_slice()), (vec![2], &b"abc"[..]));
}

#[test]
fn a_task_runs_after_the_operations_of_its_round() {
    let mut fixture = Fixture::with_log_in(1);
    let (disk, (sender, length)) = (fixture.folders.disk(1), channel());
    disk.take(DiskOp { id: DiskId(98), action: append(segment(LOG, 1), 3, b"de") });
    disk.take(DiskOp { id: DiskId(99), action: append(segment(LOG, 1), 5, b"f") });
    disk.tell(move |disk| _ = sender.send(disk.lengths[&segment(LOG, 1)]));
    assert_eq!(length.recv(), Ok(6));
}

#[test]
fn several_folders_also_work_without_threads() {
    let (mut fixture, (sender, inbox)) = (Fixture::new(), Inbox::new());
    (fixture.folders, fixture.inbox) = (Folders::of_test(&fixture.scratch.each_ref().map(Scratch::path), sender, 0), inbox);
    fixture.create_in(1, LOG);
    fixture.submit(append(segment(LOG, 1), 0, b"abc"));
    fixture.folders.order(FolderOrder::Move(LOG, 2));
    fixture.finish_moves();
    assert_eq!((fixture.traces(), fixture.found()[&segment(LOG, 1)].as_slice()), (vec![2], &b"abc"[..]));
    assert_eq!((fixture.run(DiskAction::RemoveLog { log_id: LOG }), fixture.traces()), (DiskStage::Durable, vec![]));
}
