//! Damages each byte and each sector of a row, and checks what the survey finds and what closes the gaps.

use super::*;
use crate::ids::LogId;
use crate::log::archive::{Archive, ArchivedFile};
use crate::log::batch::{encode_private, test_batch};
use crate::log::{ReadPlan, ReplicaLog};
use crate::mutant::Mutant;
use crate::record::{ImportRun, PrivateKind, patch_offset_and_epoch};

fn records(offset: i64, term: u64, bytes: usize) -> Bytes {
    let mut batch = test_batch(2, bytes, -1, 1_000 + offset);
    patch_offset_and_epoch(&mut batch, Offset(offset), Term(term).leader_epoch());
    batch.freeze()
}

/// A log of two terms, each with a no-op and `count` batches.
fn log_of(count: usize) -> (ReplicaLog, Span, Bytes, Vec<(Index, Bytes)>) {
    let (mut log, mut writes, mut entries) = (ReplicaLog::born(LogId(7), 1 << 30, 0), Vec::new(), Vec::new());
    for (term, number) in [2, 5].into_iter().flat_map(|term| (0..=count).map(move |number| (term, number))) {
        let noop = encode_private(PrivateKind::Noop, log.log_end(), Term(term), &[]);
        let data = if number == 0 { noop } else { records(log.log_end().0, term, 10 + 7 * (number % 5)) };
        log.append(data.clone(), &mut writes);
        entries.push((log.last_index(), data));
    }
    log.written(writes[0].file, writes[0].end, log.last_index());
    log.rest();
    let span = log.span_at(writes[0].file, 0).expect("it is written");
    (log, span, writes[0].data.concat().into(), entries)
}

fn changed(bytes: &Bytes, change: impl FnOnce(&mut [u8])) -> Bytes {
    let mut copy = bytes.to_vec();
    change(&mut copy);
    copy.into()
}

fn patched(bytes: &Bytes, patch: &Patch) -> Bytes {
    changed(bytes, |all| all[patch.position as usize..][..patch.data.len()].copy_from_slice(&patch.data))
}

fn gaps(span: &Span, bytes: &Bytes) -> Vec<Part> {
    span.survey(bytes).into_iter().filter(Part::is_gap).collect()
}

#[test]
fn each_flipped_byte_is_one_gap_of_one_entry_that_a_donation_closes() {
    let (_, span, whole, entries) = log_of(4);
    assert_eq!(gaps(&span, &whole), []);
    for (at, mask) in (0..whole.len()).flat_map(|at| [(at, 1), (at, 0x80)]) {
        let bad = changed(&whole, |bytes| bytes[at] ^= mask);
        let [gap] = &gaps(&span, &bad)[..] else { panic!("byte {at}: {:?}", gaps(&span, &bad)) };
        assert!(gap.bytes.contains(&at) && gap.entries() == 1 && gap.is_first_sure && gap.is_end_sure, "byte {at}: {gap:?}");
        assert_eq!(patched(&bad, &span.place(&bad, gap, &entries).expect("a patch")), whole, "byte {at}");
    }
}

#[test]
fn entries_of_another_term_close_no_gap() {
    let (_, span, whole, entries) = log_of(4);
    let bad = changed(&whole, |bytes| bytes[entries[0].1.len() + entries[1].1.len() + 65] ^= 1);
    assert_eq!(span.place(&bad, &gaps(&span, &bad)[0], &[(entries[2].0, records(2, 3, 24))]), None);
}

#[test]
fn a_gap_whose_first_entry_is_lost_shrinks_from_its_end() {
    let (_, span, whole, mut entries) = log_of(8);
    let bad = changed(&whole, |bytes| bytes[200..600].fill(0));
    let gap = &gaps(&span, &bad)[0];
    entries.retain(|(index, _)| *index != gap.first.index);
    let better = patched(&bad, &span.place(&bad, gap, &entries).expect("a patch"));
    assert_eq!((gap.entries() > 3, gaps(&span, &better)[0].entries()), (true, 1));
}

#[test]
fn fillers_close_any_two_gaps_and_keep_all_other_batches() {
    let (_, span, whole, entries) = log_of(10);
    for (one, other) in
        (0..whole.len() - 300).step_by(53).flat_map(|one| (one..whole.len() - 300).step_by(97).map(move |o| (one, o)))
    {
        let mut bytes = changed(&whole, |bytes| [one, other].into_iter().for_each(|at| bytes[at..at + 300].fill(0)));
        let kept = span.survey(&bytes).iter().filter(|part| !part.is_gap()).count();
        for _ in 0..gaps(&span, &bytes).len() {
            bytes = patched(&bytes, &span.fill(&gaps(&span, &bytes)[0], Term::BIRTH).unwrap_or_else(|| panic!("{one} {other}")));
        }
        let batches: Vec<Batch> = span.survey(&bytes).iter().filter_map(|part| part.batch).collect();
        assert_eq!((batches.len(), batches.iter().filter(|it| !it.is_filler).count()), (entries.len(), kept), "{one} {other}");
    }
}

#[test]
fn only_the_records_of_a_lost_hole_are_unreadable_and_a_filler_reads_as_an_empty_batch() {
    let (mut log, span, whole, _) = log_of(8);
    let bad = changed(&whole, |bytes| bytes[300..500].fill(0));
    let hole = log.note_survey(&span, &span.survey(&bad)).expect("a hole");
    log.set_lost(hole.key());
    let read = |log: &ReplicaLog, disk: &Bytes, from| {
        let ReadPlan::Disk { position, length, stretch, .. } = log.plan_read(from, log.log_end(), 10_000) else {
            panic!("in memory")
        };
        let data = disk.slice(position as usize..position as usize + length as usize);
        log.finish_read(from, log.log_end(), 10_000, stretch, &data.into(), Mutant::None)
    };
    for from in (0..log.log_end().0).map(Offset) {
        assert_eq!(read(&log, &bad, from).is_err(), (hole.first.offset..hole.end.offset).contains(&from), "{from}");
    }
    let filled = patched(&bad, &span.fill(&gaps(&span, &bad)[0], Term::BIRTH).expect("fillers"));
    log.note_survey(&span, &span.survey(&filled));
    let shown = Batch::parse_whole(&read(&log, &filled, hole.first.offset).expect("no damage").slices[0]).expect("a batch");
    assert_eq!((shown.length, shown.end_offset, shown.is_filler), (BatchHeader::SIZE, hole.end.offset, false));
}

#[test]
fn a_log_notes_a_bounded_number_of_holes() {
    use crate::limits::HOLES_PER_LOG_MAX;
    let (mut log, span, whole, _) = log_of(3 * HOLES_PER_LOG_MAX);
    let bad = changed(&whole, |bytes| bytes.iter_mut().step_by(400).for_each(|byte| *byte ^= 1));
    let mut at = 0;
    while let Some(span) = log.span_at(span.file, at) {
        at = span.positions().end;
        log.note_survey(&span, &span.survey(&bad.slice(span.position as usize..at as usize)));
    }
    assert_eq!(log.holes().len(), HOLES_PER_LOG_MAX);
}

#[test]
fn two_damaged_copies_of_an_archived_row_make_a_whole_one_and_no_read_takes_a_moved_offset() {
    let (mut log, ..) = log_of(40);
    let batches = [0, 16, 32, 48].map(|offset| records(offset, 2, 19));
    let mut file = ArchivedFile::new(Offset(0), Index(9));
    batches.iter().for_each(|batch| file.add(&Batch::parse(batch).expect("a batch")));
    let name = file.range.file(LogId(7));
    log.set_archive(Archive { files: vec![file], ..Archive::default() });
    let (span, whole) = (log.span_at(name, 0).expect("a row"), Bytes::from(batches.concat()));
    let ReadPlan::Disk { stretch, .. } = log.plan_read(Offset(0), Offset(50), 1_000) else { panic!("in memory") };
    let overlapping = gaps(&span, &changed(&whole, |bytes| bytes[87] = 40));
    assert_eq!(
        overlapping.iter().map(|gap| (gap.bytes.clone(), gap.first.offset.0..gap.end.offset.0)).collect::<Vec<_>>(),
        [(80..240, 2..48)]
    );
    for at in 0..whole.len() {
        let own = changed(&whole, |bytes| bytes[at] ^= 1);
        assert!(log.finish_read(Offset(0), Offset(50), 1_000, stretch, &own.clone().into(), Mutant::None).is_err(), "byte {at}");
        assert_ne!(gaps(&span, &own), [], "byte {at}");
        let other = changed(&whole, |bytes| bytes[(at + 80) % whole.len()] ^= 1);
        assert_eq!(patched(&own, &span.merge(&own, &other).expect("a patch")), whole, "byte {at}");
    }
}

#[test]
fn a_moved_offset_does_not_make_a_repair_replace_the_whole_batch_after_it() {
    let whole = Bytes::from([0, 16, 32].map(|offset| records(offset, 2, 19)).concat());
    let file = ArchivedFile::new(Offset(0), Index(9)).range.file(LogId(7));
    let span = Span::unindexed(file, 0, 240, Border { index: Index(0), offset: Offset(0) }, Term(2)..=Term(2));
    // Both copies lack the first batch. This one has moved the second batch past the third, and the other has moved the third.
    let own = changed(&whole, |bytes| (bytes[70], bytes[87]) = (!bytes[70], 40));
    let other = changed(&whole, |bytes| (bytes[70], bytes[167]) = (!bytes[70], 44));
    assert_eq!(span.merge(&own, &other), None);
    // The third batch also stays if both copies have moved the second one alike.
    assert_eq!(span.merge(&own, &changed(&other, |bytes| bytes[87] = 40)), None);
}

#[test]
fn a_partial_repair_replaces_an_offset_that_leaves_no_room_for_the_batches_before_it() {
    let whole = Bytes::from([0, 2, 4].map(|offset| records(offset, 2, 19)).concat());
    let file = ArchivedFile::new(Offset(0), Index(9)).range.file(LogId(7));
    let span = Span::unindexed(file, 0, 240, Border { index: Index(0), offset: Offset(0) }, Term(2)..=Term(2));
    // Both copies lack the third batch.
    let other = changed(&whole, |bytes| bytes[230] ^= 1);
    let own = changed(&other, |bytes| bytes[87] = 1);
    assert_eq!(patched(&own, &span.merge(&own, &other).expect("a patch")), other);
}

#[test]
fn a_damaged_batch_still_contradicts_another_one_by_its_crc() {
    let (_, span, ..) = log_of(1);
    let command = |payload: &[u8]| encode_private(PrivateKind::Command, Offset(0), Term(2), payload);
    let (first, second, misdirected) = (command(b"one"), command(b"two"), command(b"ten"));
    let patch = |batches: &[Bytes]| Patch { position: 0, data: batches.concat().into() };
    let whole = patch(&[first.clone(), second]);
    // One bit flips in the CRC of the first batch, and one in the timestamp of the second.
    let own = changed(&whole.data, |bytes| [17, first.len() + 30].into_iter().for_each(|at| bytes[at] ^= 1));
    assert_eq!(span.uncontradicted(&own, whole.clone()), Some(whole));
    assert_eq!(span.uncontradicted(&own, patch(&[first.clone(), misdirected.clone()])), Some(patch(&[first])));
    assert_eq!(span.uncontradicted(&own, patch(&[misdirected])), None);
}

#[test]
fn misdirected_records_of_another_length_shift_no_patch() {
    let (_, span, whole, entries) = log_of(4);
    let position = entries[..2].iter().map(|(_, data)| data.len() as u64).sum();
    // The right batch has 24 bytes of records.
    let [shorter, longer] = [20, 28].map(|bytes| patched(&whole, &Patch { position, data: records(2, 2, bytes) }));
    assert_eq!(span.place(&shorter, &gaps(&span, &shorter)[0], &entries[..4]), None);
    let gap = &gaps(&span, &longer)[0];
    assert!(span.may_be_shifted(&longer, gap, &span.place(&longer, gap, &entries).expect("a patch")));
    let zeroed = changed(&whole, |bytes| bytes[position as usize..][..100].fill(0));
    let gap = &gaps(&span, &zeroed)[0];
    assert!(!span.may_be_shifted(&zeroed, gap, &span.place(&zeroed, gap, &entries).expect("a patch")));
}

#[test]
fn a_donors_misdirected_records_of_another_length_are_noticed() {
    let (_, span, whole, entries) = log_of(4);
    let bad = changed(&whole, |bytes| bytes[entries[0].1.len() + entries[1].1.len() + 65] ^= 1);
    let place = |bytes| span.place(&bad, &gaps(&span, &bad)[0], &[(entries[2].0, records(2, 2, bytes))]);
    assert_eq!(
        [20, 24, 28].map(|bytes| place(bytes).map(|it| span.has_other_records(&bad, &it))),
        [None, Some(false), Some(true)]
    );
}

fn command(bytes: usize) -> Bytes {
    encode_private(PrivateKind::Command, Offset(0), Term(2), &vec![7; bytes])
}

/// A log of these commands, its file, and the file's bytes after the disk has written `stray` over the second command.
fn misdirected(commands: &[Bytes], stray: Bytes) -> (ReplicaLog, FileName, Bytes) {
    let (mut log, mut writes) = (ReplicaLog::born(LogId(7), 1 << 30, 0), Vec::new());
    commands.iter().for_each(|command| _ = log.append(command.clone(), &mut writes));
    log.written(writes[0].file, writes[0].end, log.last_index());
    log.rest();
    (log, writes[0].file, patched(&commands.concat().into(), &Patch { position: commands[0].len() as u64, data: stray }))
}

#[test]
fn a_follower_gets_no_private_batch_that_a_hole_follows() {
    let commands = [10, 100, 20, 30].map(command);
    for stray in [commands[3].clone(), encode_private(PrivateKind::Noop, Offset(0), Term(2), &[])] {
        let (mut log, file, disk) = misdirected(&commands, stray);
        let span = log.span_at(file, 0).expect("it is written");
        let disk = changed(&disk, |bytes| bytes[commands[0].len() + commands[1].len()..].fill(0));
        log.note_survey(&span, &span.survey(&disk)).expect("a hole");
        let send = |low| {
            let plan = log.plan_catch_up(low, 1_000);
            log.parse_catch_up(&plan, low, &disk.slice(..plan.length as usize).into(), Mutant::None).ok()
        };
        assert_eq!([send(span.first.index), send(Index(span.first.index.0 + 1))], [Some(vec![commands[0].clone()]), None]);
    }
}

#[test]
fn a_follower_gets_no_command_that_ends_just_before_its_row() {
    let commands = [16_000, 1_000, 980].map(command);
    let (log, _, disk) = misdirected(&commands, commands[2].clone());
    let plan = log.plan_catch_up(Index(2), 1);
    let sent = log.parse_catch_up(&plan, Index(2), &disk.slice(..plan.length as usize).into(), Mutant::None);
    assert_eq!(sent, Ok(vec![commands[0].clone()]));
}

#[test]
fn fillers_span_the_many_offsets_of_an_imports_gap_batches() {
    let (mut log, mut writes, mut run) = (ReplicaLog::born(LogId(7), 1 << 30, 0), Vec::new(), ImportRun::new(Offset(0)));
    run.skip_to(Offset(5_000_000_000)).expect("an import takes them");
    for batch in run.records() {
        let mut batch = bytes::BytesMut::from(&batch[..]);
        patch_offset_and_epoch(&mut batch, log.log_end(), Term(2).leader_epoch());
        log.append(batch.freeze(), &mut writes);
    }
    log.written(writes[0].file, writes[0].end, log.last_index());
    log.rest();
    let span = log.span_at(writes[0].file, 0).expect("it is written");
    let bad = Bytes::from(vec![0xff; 3 * BatchHeader::SIZE]);
    let filled = patched(&bad, &span.fill(&gaps(&span, &bad)[0], Term::BIRTH).expect("fillers"));
    assert_eq!(gaps(&span, &filled), []);
}
