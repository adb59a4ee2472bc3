//! Tests that the records of the meta log, the broker's file of Raft state, are the same after encoding and after a checkpoint.

use super::*;
use crate::ids::Offset;

const LOG: LogId = LogId(7);

fn start(offset: i64, index: u64) -> LogStart {
    LogStart { offset: Offset(offset), index: Index(index), base_offset: Offset(offset), term: Term(2), chain: 5 }
}

/// The state after these records were encoded, decoded and applied.
fn folded(records: &[MetaRecord]) -> MetaState {
    let mut state = MetaState::default();
    for record in records {
        let mut bytes = BytesMut::new();
        record.encode(&mut bytes);
        let bytes = bytes.freeze();
        for length in 0..bytes.len() {
            assert_ne!(MetaRecord::decode(bytes.slice(..length)).as_ref(), Some(record), "cut to {length}");
        }
        state.apply(&MetaRecord::decode(bytes).expect("it was just made"));
    }
    state
}

#[test]
fn a_checkpoint_during_an_install_is_complete() {
    let range = FileRange { base_offset: Offset(30), base_index: Index(40), length: 1000, chain: 5, is_archived: false };
    let archived = FileRange { base_offset: Offset(3), is_archived: true, ..range };
    let archive = ArchiveList { files: vec![archived], epochs: vec![(Term(2), Index(2), Offset(0))], progress: None };
    let first = LogStart { offset: Offset(3), ..start(30, 40) };
    let install = Install {
        number: 4,
        start: first,
        last: Index(70),
        producers: Some(Index(70)),
        files: vec![range],
        archive: archive.clone(),
    };
    let records = [
        MetaRecord::Created {
            log_id: LOG,
            label: "orders-0".to_owned(),
            members: Members::first(&[BrokerId(0), BrokerId(1)]),
            is_asking: false,
            term: Term::BIRTH,
        },
        MetaRecord::Vote { log_id: LOG, term: Term(3), vote: Some(BrokerId(1)) },
        MetaRecord::TruncationOpened { log_id: LOG, number: 3, from: Index(20) },
        MetaRecord::InstallOpened { log_id: LOG, install },
        MetaRecord::TruncationOpened { log_id: LOG, number: 5, from: Index(72) },
        MetaRecord::Mark { log_id: LOG, durable: Index(71), commit: Index(71) },
        MetaRecord::Started {
            log_id: LOG,
            start: LogStart { offset: Offset(4), ..first },
            commit: Index(71),
            producers: Some(Index(71)),
            archive: archive.clone(),
        },
    ];
    let state = folded(&records);
    assert_eq!(state.logs[&LOG].truncations, [(5, Index(72))], "an install ends earlier truncations");
    assert_eq!(folded(&state.checkpoint()), state);
    let mut closed = state.clone();
    closed.apply(&MetaRecord::TruncationClosed { log_id: LOG, number: 4 });
    let log = &closed.logs[&LOG];
    assert_eq!((&log.install, log.start.offset, &log.archive), (&None, Offset(4), &archive));
    assert_eq!(folded(&closed.checkpoint()), closed);
    let (producers, archive) = (None, ArchiveList::default());
    closed.apply(&MetaRecord::Started { log_id: LOG, start: start(35, 40), commit: Index(71), producers, archive });
    assert!(closed.logs[&LOG].archive.is_empty(), "consumers begin after the archive");
    assert_eq!(folded(&closed.checkpoint()), closed);
}

#[test]
fn a_removed_log_may_be_forgotten() {
    let removed = |id| MetaRecord::Removed { log_id: LogId(id) };
    let logs = vec![LogId(7), LogId(9)];
    let state = folded(&[removed(7), removed(8), removed(9), MetaRecord::Forgotten { logs }]);
    assert_eq!(state.removed, SortedSet::from([LogId(8)]));
    assert_eq!(folded(&state.checkpoint()), state);
}

#[test]
fn a_checkpoint_keeps_which_promises_are_known() {
    let created = MetaRecord::Created {
        log_id: LOG,
        label: "orders-0".to_owned(),
        members: Members::first(&[BrokerId(0)]),
        is_asking: true,
        term: Term(9),
    };
    let mut records = vec![MetaRecord::Folder { id: 99 }, MetaRecord::Cluster { birth: ClusterBirth(66) }, created];
    let floor = Position { term: Term(3), index: Index(9) };
    let born = MetaRecord::Born { log_id: LOG, with: vec![(BrokerId(1), 55)] };
    let steps = [
        (None, Promises::Unknown),
        (Some(MetaRecord::Promises { log_id: LOG, promises: Promises::Bounded(floor) }), Promises::Bounded(floor)),
        (Some(MetaRecord::Promises { log_id: LOG, promises: Promises::Known }), Promises::Known),
        (Some(MetaRecord::Promises { log_id: LOG, promises: Promises::Unknown }), Promises::Unknown),
        (Some(born), Promises::Known),
    ];
    for (record, promises) in steps {
        records.extend(record);
        let state = folded(&records);
        assert_eq!((state.folder, state.cluster, state.logs[&LOG].promises), (99, ClusterBirth(66), promises));
        assert_eq!(folded(&state.checkpoint()), state);
    }
    assert_eq!(folded(&records).logs[&LOG].born_with, [(BrokerId(1), 55)]);
}

#[test]
fn a_checkpoint_keeps_the_bound_of_a_founder_that_has_lost_the_end_of_its_log() {
    let members = Members::first(&[BrokerId(0), BrokerId(1)]);
    let promises = Promises::Bounded(crate::log::Position { term: Term(6), index: Index(28) });
    let state = folded(&[
        MetaRecord::Created { log_id: LOG, label: "orders-0".to_owned(), members, is_asking: true, term: Term::BIRTH },
        MetaRecord::Born { log_id: LOG, with: vec![(BrokerId(1), 55)] },
        MetaRecord::Promises { log_id: LOG, promises },
    ]);
    assert_eq!(folded(&state.checkpoint()).logs[&LOG].promises, promises);
}
