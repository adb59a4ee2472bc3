//! Tests reads and repairs of damaged files.

use super::*;
use ottla_core::RecoveryStep;

fn bytes(data: &'static [u8]) -> DiskStage {
    DiskStage::Read(Bytes::from_static(data).into())
}

fn overwrite(fixture: &mut Fixture, position: u64, data: &'static [u8]) {
    fixture.submit(DiskAction::Overwrite { file: segment(0), position, data: Bytes::from_static(data) });
    assert_eq!(fixture.done().stage, DiskStage::Durable);
}

#[test]
fn a_short_or_missing_file_of_a_log_reads_as_zeros() {
    let mut fixture = Fixture::new();
    fixture.append(segment(0), 0, &[b"abc"]);
    fixture.stages(2);
    for (file, expected) in [(segment(0), b"bc\0"), (segment(9), &[0; 3])] {
        assert_eq!(fixture.read(file, 1, 3), bytes(expected));
        fixture.submit(DiskAction::Inspect { file, position: 1, length: 3 });
        assert_eq!(fixture.done().stage, bytes(expected));
    }
}

#[test]
fn consumers_that_share_a_block_get_the_repaired_bytes() {
    let mut fixture = Fixture::new();
    fixture.append(segment(0), 0, &[&[b'a'; 100_000]]);
    fixture.stages(2);
    (0..3).for_each(|_| _ = fixture.read(segment(0), 0, 50_000));
    overwrite(&mut fixture, 0, &[b'b'; 50_000]);
    assert!(fixture.read(segment(0), 0, 50_000) == bytes(&[b'b'; 50_000]));
}

#[test]
fn appends_go_to_the_file_that_a_repair_has_created_again() {
    let mut fixture = Fixture::new();
    let (length, path) = (make_busy(&mut fixture, segment(0)), fixture.disk.path(segment(0)).expect("it has a folder"));
    fs::remove_file(&path).expect("it exists");
    overwrite(&mut fixture, 0, b"abc");
    fixture.append(segment(0), length, &[b"xyz"]);
    assert_eq!(fs::read(path).expect("it exists"), [&b"abc"[..], &[0; 147], b"xyz"].concat());
}

#[test]
fn a_start_takes_zeros_only_for_durable_bytes_of_a_log() {
    let mut fixture = Fixture::new();
    [segment(0), FileName::Meta(1)].into_iter().for_each(|file| _ = fixture.append(file, 0, &[b"abc"]));
    fixture.stages(4);
    let (layout, inventory) = Layout::scan(fixture.folder.path()).expect("readable");
    let mut found = FoundDisk::settle(&layout, &inventory).expect("the disk is fine");
    let results = [(segment(0), false), (segment(0), true), (FileName::Meta(1), false)].map(|(file, is_from_disk)| {
        let mut step = RecoveryStep::Read { file, position: 0, length: 4, is_from_disk };
        found.recover(&mut step, |step| std::mem::replace(step, RecoveryStep::Done), |_, data| assert_eq!(data, "abc\0")).is_ok()
    });
    assert_eq!(results, [true, false, false]);
}

#[test]
fn an_append_goes_on_after_the_lost_bytes_of_a_short_or_missing_segment() {
    let mut fixture = Fixture::new();
    fs::write(fixture.folder.path().join(salvage::LANDMARK), "").expect("writable");
    let [short, missing] = [0, 9].map(|base| fixture.disk.path(segment(base)).expect("it has a folder"));
    fs::write(&short, "a").expect("writable");
    fixture.append(segment(0), 2, &[b"x"]);
    fixture.append(segment(9), 2, &[b"x"]);
    assert_eq!([short, missing].map(|path| fs::read_to_string(path).expect("it exists")), ["a\0x", "\0\0x"]);
}

#[test]
fn a_second_inspection_of_a_place_ends_wrong_bytes_that_only_a_cache_has() {
    let mut fixture = Fixture::new();
    fixture.append(segment(0), 0, &[&[b'a'; 100_000]]);
    fixture.stages(2);
    (0..3).for_each(|_| _ = fixture.read(segment(0), 0, 50_000));
    fs::write(fixture.disk.path(segment(0)).expect("it has a folder"), "b".repeat(100_000)).expect("writable");
    (0..2).for_each(|_| _ = fixture.submit(DiskAction::Inspect { file: segment(0), position: 0, length: 9 }));
    fixture.stages(2);
    assert!(fixture.read(segment(0), 0, 50_000) == bytes(&[b'b'; 50_000]));
}

#[test]
fn a_volume_that_has_gone_is_a_failure_and_no_damage() {
    let mut fixture = Fixture::new();
    fs::remove_dir_all(fixture.folder.path()).and_then(|()| fs::create_dir(fixture.folder.path())).expect("writable");
    assert!(matches!(fixture.read(segment(0), 0, 3), DiskStage::Failed(_)));
}
