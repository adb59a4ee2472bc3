//! Tests the journals of several data folders beside moves, deletions, failures and a stop.

use super::*;
use crate::disk::folders::journals::STOP_PATIENCE;
use crate::disk::{OnDamage, has_journal, replay_journal};
use ottla_core::controller::JOURNAL_LEVEL;
use ottla_journal::Rules;

const OTHER: LogId = LogId(8);

impl Fixture {
    /// Gives a folder a journal that keeps each small append in memory, and begins no checkpoint by itself.
    fn start_journal_in(&mut self, place: usize) {
        let rules = Rules { calm_appends: u32::MAX, busy_appends: 0, ..Rules::with_size(1 << 20) };
        let mark: crate::disk::MarkFormat = |_| Ok(());
        self.folders.journal_rules = Some((Rules { tail_us_max: 1 << 40, checkpoint_us: 1 << 40, ..rules }, mark));
        self.folders.order(FolderOrder::Level(JOURNAL_LEVEL));
        let path = self.root(place).join("orders-0.8").join(segment(OTHER, 1).base_name());
        let stays_in_memory = |length| {
            assert_eq!(self.run(append(segment(OTHER, 1), length, b"x")), DiskStage::Durable);
            fs::read(&path).expect("it exists").get(usize::try_from(length).expect("small")) != Some(&b'x')
        };
        assert!((0..100_000).any(stays_in_memory));
    }

    /// The log has `abcdef`, and only the journal has the second half.
    fn with_tail_in(place: usize) -> Fixture {
        let mut fixture = Fixture::with_log_in(place);
        fixture.create_in(place, OTHER);
        fixture.start_journal_in(place);
        assert_eq!(fixture.run(append(segment(LOG, 1), 3, b"def")), DiskStage::Durable);
        assert_eq!(fixture.found()[&segment(LOG, 1)], b"abc");
        fixture
    }

    /// The log's segment after a kill and a replay.
    fn replayed(self) -> Option<Vec<u8>> {
        drop(self.folders);
        for root in &self.scratch {
            replay_journal(root.path(), OnDamage::Refuse).expect("it is whole");
        }
        Fixture::on(self.scratch, 0).found().remove(&segment(LOG, 1))
    }
}

#[test]
fn a_log_moves_with_the_records_that_only_the_journal_had() {
    for (from, to) in [(0, 1), (1, 2), (2, 0)] {
        let mut fixture = Fixture::with_tail_in(from);
        fixture.folders.order(FolderOrder::Move(LOG, to));
        fixture.finish_moves();
        assert_eq!((fixture.traces(), fixture.replayed()), (vec![to], Some(b"abcdef".to_vec())));
    }
}

#[test]
fn a_journal_that_starts_during_a_move_takes_nothing_of_the_moving_log() {
    let mut fixture = Fixture::with_log_in(1);
    fixture.create_in(1, OTHER);
    fixture.run(append(segment(LOG, 1), 3, &[1; 1000]));
    fixture.folders.order(FolderOrder::Rules(FolderRules { move_bytes_per_second: Some(10), ..FolderRules::default() }));
    fixture.folders.order(FolderOrder::Move(LOG, 2));
    fixture.until(|fixture| fixture.folders.folders()[2].arriving[&LOG] > 0);
    fixture.start_journal_in(1);
    assert_eq!(fixture.run(append(segment(LOG, 1), 1003, b"def")), DiskStage::Durable);
    fixture.folders.order(FolderOrder::Rules(FolderRules::default()));
    fixture.finish_moves();
    assert_eq!((fixture.traces(), fixture.replayed().map(|bytes| bytes.len())), (vec![2], Some(1006)));
}

#[test]
fn a_replay_writes_nothing_into_a_log_that_was_deleted_and_created_again() {
    for place in [0, 1] {
        let mut fixture = Fixture::with_tail_in(place);
        assert_eq!(fixture.run(DiskAction::RemoveLog { log_id: LOG }), DiskStage::Durable);
        fixture.create_in(place, LOG);
        fixture.run(append(segment(LOG, 1), 0, b"second life"));
        assert_eq!(fixture.replayed(), Some(b"second life".to_vec()));
    }
}

#[test]
fn a_failed_folder_keeps_its_journal_and_replays_it_only_into_its_own_segments() {
    for is_replaced in [false, true] {
        let mut fixture = Fixture::with_tail_in(1);
        fixture.folders.disk(1).report.broke("a worn disk".to_owned());
        fixture.until(|fixture| !fixture.news.is_empty());
        if is_replaced {
            fixture.run(DiskAction::RemoveLog { log_id: LOG });
            fixture.create_in(2, LOG);
            fixture.submit(append(segment(LOG, 1), 0, b"second"));
            fixture.until(|fixture| fixture.root(2).join("ottla-journal/ballast").exists());
        }
        assert_eq!(fixture.replayed().expect("it exists"), if is_replaced { b"second" } else { b"abcdef" });
    }
}

#[test]
fn a_stop_deletes_the_journal_unless_that_takes_too_long() {
    let mut fixture = Fixture::with_tail_in(1);
    let disk = fixture.folders.disk(1).settled();
    while !disk.flusher.is_idle() || disk.with_journal(|journal| journal.is_writing()) == Some(true) {
        std::thread::yield_now();
    }
    assert!(!disk.is_at_rest(STOP_PATIENCE / 2) && disk.is_at_rest(STOP_PATIENCE));
    drop(disk);
    fixture.folders.begin_stop();
    fixture.until(|fixture| fixture.folders.is_synced() == Ok(true) && !has_journal(fixture.root(1)));
    assert_eq!(fixture.found()[&segment(LOG, 1)], b"abcdef");
}
