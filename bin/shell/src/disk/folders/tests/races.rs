//! Tests races during the move of a log between two data folders. At chosen steps of the move, the tests change or remove the
//! log, fail a folder, or request another move.

use super::*;
use crate::disk::flush::{Flusher, Syncs};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

impl Fixture {
    /// Stops the move before its last pass, as a slow job of the pool does. The move goes on when the result is dropped.
    fn hold(&mut self) -> Arc<()> {
        self.folders.order(FolderOrder::Move(LOG, 2));
        let mut job = Arc::default();
        wait(|| {
            job = self.folders.disk(1).settled().era.clone();
            self.folders.attend();
            self.folders.moves.is_holding()
        });
        job
    }

    /// Takes the move to the step at which its thread changes the link.
    fn switch(&mut self) {
        drop(self.hold());
        wait(|| {
            self.folders.attend();
            self.folders.moves.is_switching()
        });
    }

    fn outcome(&mut self, id: DiskId) -> DiskStage {
        self.until(|fixture| fixture.done.contains_key(&id) && fixture.folders.moves.is_idle());
        self.done[&id].clone()
    }
}

fn wait(mut is_over: impl FnMut() -> bool) {
    let began = Instant::now();
    while !is_over() {
        assert!(began.elapsed().as_secs() < 30, "the folders make no progress");
        std::thread::sleep(Duration::from_micros(200));
    }
}

/// Each fsync waits for the lock, and fails.
#[derive(Debug)]
struct FailingSyncs(Arc<Mutex<()>>);

impl Syncs for FailingSyncs {
    fn data(&self, _: FileName, _: &File) -> io::Result<()> {
        drop(self.0.lock());
        Err(io::Error::other("the disk has failed"))
    }

    fn folder(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn a_move_copies_a_file_again_that_was_truncated_and_has_its_old_length() {
    let (mut fixture, file) = (Fixture::with_log_in(1), segment(LOG, 1));
    fixture.folders.order(FolderOrder::Move(LOG, 2));
    fixture.until(|fixture| fixture.folders.moves.is_in_pass());
    wait(|| fixture.folders.moves.arriving(2)[&LOG] == 3);
    fixture.submit(DiskAction::Truncate { file, length: 1 });
    wait(|| fixture.found()[&file] == b"a");
    let id = fixture.submit(append(file, 1, b"yz"));
    assert_eq!((fixture.outcome(id), fixture.traces()), (DiskStage::Durable, vec![2]));
    assert_eq!(fixture.found()[&file], b"ayz");
}

#[test]
fn a_cancelled_move_releases_the_operations_that_wait() {
    let mut fixture = Fixture::with_log_in(1);
    let job = fixture.hold();
    let id = fixture.submit(append(segment(LOG, 1), 3, b"d"));
    fixture.folders.attend();
    assert!(!fixture.folders.moves.is_switching(), "the last pass waits for the pool");
    fixture.folders.order(FolderOrder::Move(LOG, 1));
    drop(job);
    assert_eq!((fixture.outcome(id), fixture.traces()), (DiskStage::Durable, vec![1]));
}

#[test]
fn a_log_stays_if_its_last_fsync_fails() {
    let (mut fixture, gate) = (Fixture::with_log_in(1), Arc::new(Mutex::new(())));
    let (mut disk, closed) = (fixture.folders.disk(1).settled(), gate.lock());
    disk.flusher = Flusher::start(disk.report.clone(), 4, Box::new(FailingSyncs(gate.clone()))).expect("threads start");
    drop(disk);
    fixture.submit(append(segment(LOG, 1), 3, b"d"));
    drop(fixture.hold());
    let held = fixture.submit(append(segment(LOG, 1), 4, b"e"));
    fixture.folders.attend();
    drop(closed);
    assert_eq!((fixture.outcome(held), fixture.traces()), (DiskStage::Abandoned, vec![1]));
}

#[test]
fn a_log_moves_back_if_the_order_comes_too_late_to_cancel() {
    let mut fixture = Fixture::with_log_in(1);
    fixture.switch();
    fixture.folders.order(FolderOrder::Move(LOG, 1));
    let id = fixture.submit(append(segment(LOG, 1), 3, b"d"));
    assert_eq!((fixture.outcome(id), fixture.traces()), (DiskStage::Durable, vec![1]));
    assert_eq!(fixture.found()[&segment(LOG, 1)], b"abcd");
}

#[test]
fn a_log_is_removed_from_its_new_folder_if_the_old_one_fails_during_the_switch() {
    let mut fixture = Fixture::with_log_in(1);
    fixture.switch();
    fixture.folders.disk(1).report.broke("a test".to_owned());
    let id = fixture.submit(DiskAction::RemoveLog { log_id: LOG });
    assert_eq!((fixture.outcome(id), fixture.traces()), (DiskStage::Durable, vec![]));
}

#[test]
fn the_removal_of_a_log_ends_its_move() {
    let mut fixture = Fixture::with_log_in(1);
    fixture.run(append(segment(LOG, 1), 3, &[0; 1000]));
    fixture.folders.order(FolderOrder::Rules(FolderRules { move_bytes_per_second: Some(10), ..FolderRules::default() }));
    fixture.folders.order(FolderOrder::Move(LOG, 2));
    fixture.until(|fixture| fixture.folders.moves.arriving(2)[&LOG] > 0);
    let id = fixture.submit(DiskAction::RemoveLog { log_id: LOG });
    assert_eq!((fixture.outcome(id), fixture.traces()), (DiskStage::Durable, vec![]));
}
