//! Tests the reads of a data folder on a real file system.

use super::super::flush::Kernel;
use super::super::read_gate::ReadGate;
use super::super::{META, tests::next};
use super::*;
use crate::host_thread_tests::thread_bytes;
use crate::platform::drop_pages;
use crate::scratch::Scratch;
use ottla_core::disk::{DiskAction, DiskOp};
use ottla_core::ids::{Offset, Term};
use ottla_core::input::Input;
use ottla_core::log::CheckedBlock;
use ottla_core::record::{BatchBuilder, patch_offset_and_epoch};
use ottla_net::{Inbox, InboxReceiver};
use std::fs::{self, File};

const FILE: FileName = FileName::Meta(1);
const BATCHES: usize = 200;
const BATCHES_PER_READ: usize = 20;

struct Fixture {
    disk: FileDisk,
    inbox: InboxReceiver,
    content: Bytes,
    _folder: Scratch,
}

impl Fixture {
    fn new() -> Fixture {
        let (folder, (sender, inbox)) = (Scratch::new(), Inbox::new());
        fs::create_dir(folder.path().join(META)).expect("a fresh folder");
        let mut disk = FileDisk::of_test(folder.path(), sender, Box::new(Kernel::default()));
        disk.reads.has_few_cores = false;
        let mut fixture = Fixture { disk, inbox, content: Bytes::new(), _folder: folder };
        fixture.write(b'a');
        fixture
    }

    fn write(&mut self, letter: u8) -> File {
        let batch = |offset| {
            let mut builder = BatchBuilder::new();
            builder.push(0, None, Some(&[letter; 10_000]));
            let mut batch = builder.build();
            patch_offset_and_epoch(&mut batch, Offset(offset), Term(4).leader_epoch());
            batch
        };
        self.content = (0..).take(BATCHES).map(batch).collect::<Vec<_>>().concat().into();
        let path = self.disk.path(FILE).expect("it has a folder");
        fs::write(&path, &self.content).expect("writable");
        File::open(path).expect("readable")
    }

    fn perform(&mut self, action: DiskAction) -> DiskStage {
        self.disk.submit(vec![DiskOp { id: DiskId(1), action }]);
        let Some(Input::Disk(done)) = next(&mut self.inbox) else { panic!("the disk only reports completions") };
        done.stage
    }

    /// Reads as a consumer does. Returns how many reads leave CRCs for the core to check.
    fn unchecked_reads(&mut self, steps: std::ops::Range<usize>) -> usize {
        let (content, batch) = (self.content.clone(), self.content.len() / BATCHES);
        let is_unchecked = |step: &usize| {
            let (start, length) = (step * (BATCHES_PER_READ - 1) * batch, BATCHES_PER_READ * batch);
            let action = DiskAction::Read {
                file: FILE,
                position: start as u64,
                length: length.try_into().expect("small"),
                is_cold: false,
            };
            let DiskStage::Read(read) = self.perform(action) else { panic!("read {step} has failed") };
            assert!(read.data()[..] == content[start..start + length], "read {step} has other bytes");
            // A block may be longer than the read.
            let checked_until = |end| CheckedBlock::new(content.slice(start..end)).read(0..length);
            !(start + length..=content.len()).step_by(batch).any(|end| checked_until(end).as_ref() == Some(&read))
        };
        steps.filter(is_unchecked).count()
    }
}

#[test]
fn large_reads_reach_the_core_checked_and_only_with_few_cores_the_caller_copies_them() {
    for has_few_cores in [false, true] {
        let mut fixture = Fixture::new();
        fixture.disk.reads.has_few_cores = has_few_cores;
        let file = open_cached(&fixture.disk.path(FILE).expect("it has a folder"));
        let (can_skip_waits, before) = (file.is_some_and(|file| read_cached(&file, 0, &mut [0]) == 1), thread_bytes("rchar"));
        assert_eq!(fixture.unchecked_reads(0..10), 0, "one consumer");
        assert_eq!(fixture.unchecked_reads(0..10), 0, "a second one");
        assert_eq!(thread_bytes("rchar") - before > SMALL_BYTES_MAX as usize, has_few_cores && can_skip_waits);
    }
}

#[test]
fn old_records_arrive_checked_while_an_fsync_never_ends() {
    let mut fixture = Fixture::new();
    let (file, report) = (fixture.write(b'b'), fixture.disk.report.clone());
    file.sync_all().expect("a working disk");
    drop_pages(&file);
    let _fsync = report.gate().fsync();
    assert_eq!(fixture.unchecked_reads(0..10), 0);
}

#[test]
fn a_replica_reads_old_records_while_a_consumer_has_the_gate() {
    let mut fixture = Fixture::new();
    let (file, report) = (fixture.write(b'b'), fixture.disk.report.clone());
    file.sync_all().expect("a working disk");
    drop_pages(&file);
    let _fsync = report.gate().fsync();
    let stage =
        report.gate().pass(|| fixture.perform(DiskAction::Read { file: FILE, position: 0, length: 500_000, is_cold: true }));
    assert!(matches!(stage, DiskStage::Read(read) if read.data()[..] == fixture.content[..500_000]));
}

#[test]
fn a_truncation_discards_the_block_that_was_read_ahead() {
    let mut fixture = Fixture::new();
    fixture.unchecked_reads(0..3);
    // The thread takes this read after it has read ahead.
    fixture.unchecked_reads(8..9);
    assert_eq!(fixture.perform(DiskAction::Truncate { file: FILE, length: 0 }), DiskStage::Durable);
    fixture.write(b'b');
    assert_eq!(fixture.unchecked_reads(3..5), 0);
}

#[test]
fn a_read_has_small_pieces_only_beside_fsyncs() {
    let (gate, content) = (ReadGate::default(), (0..=250).cycle().take(1_000_000).collect::<Bytes>());
    let pieces = || {
        let (mut count, mut data) = (0, Vec::new());
        let read = readers::in_pieces(&gate, 1_000_000, |at, length| {
            count += 1;
            data.extend(content.slice(at as usize..(at + length) as usize));
            Ok(())
        });
        assert!(read.is_ok() && data == content);
        count
    };
    assert_eq!(pieces(), 1);
    let _fsync = gate.fsync();
    assert_eq!(pieces(), 4);
}
