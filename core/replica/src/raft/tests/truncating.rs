//! Tests a follower that truncates its log several times in a row, because leaders change faster than its disk writes.

use super::cluster::GROUP;
use super::sending::{Alone, NOW, OTHER, PEER, append_of};
use crate::disk::{DiskAction, FileName};
use crate::ids::{BrokerId, Index};
use crate::log::MetaRecord;
use crate::mutant::Mutant;
use crate::time::Now;
use bytes::Bytes;
use raft::eraftpb::MessageType;

/// A follower writes entries of term 3, replaces them by entries of term 4, and those by the first ones again, which the leader
/// of term 5 has.
fn truncating_twice(mutant: Mutant) -> Alone {
    let mut alone = Alone::with(&[BrokerId(0), PEER, OTHER], mutant);
    for (from, term, entries) in [(PEER, 3, &[3, 3][..]), (OTHER, 4, &[4]), (PEER, 5, &[3, 3, 5])] {
        alone.hear(from, &append_of(term, entries));
        alone.round();
    }
    alone.sent.clear();
    alone
}

/// The last entry that the follower acknowledged to the leader of term 5, and the last one that it counts as durable.
fn acknowledged(alone: &Alone) -> (u64, Index) {
    let answers = alone.sent.iter().filter(|message| message.get_msg_type() == MessageType::MsgAppendResponse);
    let highest = answers.filter(|message| message.term == 5 && !message.reject).map(|message| message.index).max();
    (highest.unwrap_or(0), alone.replicas.group(GROUP).expect("it was created").view().persisted)
}

/// The highest acknowledgement while the disk writes the three versions, before the record that closes the second truncation is
/// durable.
fn acknowledged_early(mutant: Mutant) -> (u64, Index) {
    let mut alone = truncating_twice(mutant);
    let (mut suffixes, mut most) = (0, acknowledged(&alone));
    while suffixes < 3 {
        let next = &alone.disk.first().expect("the disk has three writes to complete").action;
        suffixes += usize::from(matches!(next, DiskAction::Append { file: FileName::Segment { .. }, .. }));
        alone.complete_next();
        let (told, counted) = acknowledged(&alone);
        most = (most.0.max(told), most.1.max(counted));
    }
    alone.complete_disk();
    assert_eq!(acknowledged(&alone), (4, Index(4)), "in the end everything is durable");
    most
}

#[test]
fn entries_that_come_back_wait_for_their_own_write() {
    assert_eq!(acknowledged_early(Mutant::None), (0, Index(1)));
}

#[test]
fn a_truncation_that_the_next_start_would_repeat_holds_back_what_follows_it() {
    assert_eq!(acknowledged_early(Mutant::None), (0, Index(1)));
    if cfg!(feature = "mutants") {
        assert_eq!(acknowledged_early(Mutant::LaterTruncationTakenForClosed), (4, Index(4)), "this test can fail");
    }
}

/// The records of the group in the next append to the meta log.
fn recorded(alone: &Alone) -> Vec<MetaRecord> {
    let data = alone.disk.iter().find_map(|op| {
        if let DiskAction::Append { file: FileName::Meta(_), data, .. } = &op.action {
            Some(Bytes::from(data.concat()))
        } else {
            None
        }
    });
    let (mut rest, mut records) = (data.expect("there are records"), Vec::new());
    while !rest.is_empty() {
        let length = usize::try_from(u32::from_le_bytes(rest[..4].try_into().expect("four bytes"))).expect("small");
        let mut frame = rest.split_to(24 + length);
        records.extend(MetaRecord::decode(frame.split_off(24)));
    }
    records
}

#[test]
fn the_recorded_commit_index_does_not_include_entries_that_will_be_truncated() {
    let mut alone = Alone::of(&[BrokerId(0), PEER, OTHER]);
    alone.hear(PEER, &append_of(3, &[3, 3]));
    alone.round();
    alone.complete_disk();
    // The next leader has committed another entry 2. This broker has heard of it, but has not truncated its log yet when it
    // records its marks.
    let mut append = append_of(4, &[4]);
    append.commit = 2;
    for tick in 1..=10 {
        alone.hear(OTHER, &append);
        alone.replicas.tick(Now { monotonic: NOW.monotonic.plus_ms(tick * 1_000), ..NOW });
    }
    alone.round();
    let records = recorded(&alone);
    let truncation =
        records.iter().position(|record| matches!(record, MetaRecord::TruncationOpened { .. })).expect("it truncates");
    let marks = records[..truncation]
        .iter()
        .filter_map(|record| if let MetaRecord::Mark { log_id: GROUP, commit, .. } = record { Some(*commit) } else { None });
    assert_eq!(marks.collect::<Vec<_>>(), [Index(1)], "a power cut may keep this record and lose the next");
}
