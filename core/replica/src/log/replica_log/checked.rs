//! Validates bytes from the disk before a client or follower receives them. Checks the CRC, and compares the fields outside the
//! CRC with the values that the log expects.

use super::reading::RunBudget;
use super::{CatchUpPlan, RecordRun, ReplicaLog, Stretch};
use crate::disk::ReadBytes;
use crate::ids::{Index, Offset};
use crate::log::archive::hash_of;
use crate::log::batch::{Batch, BatchError};
use crate::mutant::Mutant;
use crate::record::{shown_filler, verify_crc};
use bytes::Bytes;
use core::ops::Range;

impl ReplicaLog {
    /// The entries from `low` on, from the bytes that were read for `plan`. The error describes damage in one sentence. Offset
    /// and epoch are compared with the log, because the CRC does not cover them.
    pub(crate) fn parse_catch_up(
        &self,
        plan: &CatchUpPlan,
        low: Index,
        bytes: &ReadBytes,
        mutant: Mutant,
    ) -> Result<Vec<Bytes>, String> {
        let (read, mut entries) = (bytes.data(), Vec::new());
        let (mut at, mut index, mut offset) = (0, plan.first, plan.stretch.offset);
        let mut is_known = mutant.is(Mutant::PlaceNotChecked);
        let trusts_no_ops = mutant.is(Mutant::NoOpNotChecked);
        loop {
            let is_checked = |batch: &Batch| at + batch.length <= read.len() && bytes.is_checked_until(at + batch.length);
            match Batch::parse(&read[at..]).ok().filter(is_checked).map_or_else(|| Batch::parse_whole(&read[at..]), Ok) {
                Ok(batch) if !(trusts_no_ops && batch.is_noop()) && is_elsewhere(&plan.stretch, at, &batch, &mut is_known) => {
                    let position = plan.position + at as u64;
                    return Err(format!("{:?} position {position}: another batch where entry {index} was written", plan.file));
                }
                Ok(batch)
                    if index >= low && self.foreign_in(plan.file).any(|it| it == (plan.position + at as u64, batch.crc)) =>
                {
                    return Err(format!("{:?}: the other replicas have another entry {index}", plan.file));
                }
                Ok(batch) if batch.base_offset != offset || batch.term != self.term(index) => {
                    let position = plan.position + at as u64;
                    return Err(format!(
                        "{:?} position {position}: offset {} of epoch {} where entry {index} with offset {offset} was written",
                        plan.file,
                        batch.base_offset,
                        batch.term.leader_epoch()
                    ));
                }
                Ok(batch) => {
                    offset = batch.end_offset;
                    if index >= low {
                        entries.push(read.slice(at..at + batch.length));
                    }
                    at += batch.length;
                    index.0 += 1;
                }
                // A read to the end of the segment ends with a whole batch.
                Err(BatchError::Short(_)) if index > low && (at == read.len() || !plan.is_to_end || trusts_no_ops) => {
                    // Only the first entry of a term is a no-op.
                    let may_be_no_op = trusts_no_ops || self.term(Index(index.0 - 2)) != self.term(Index(index.0 - 1));
                    return self.without_doubtful_end(plan, at, entries, may_be_no_op);
                }
                Err(error) => {
                    let position = plan.position + at as u64;
                    return Err(format!("{:?} position {position}: {error:?} where entry {index} was written", plan.file));
                }
            }
        }
    }

    /// A private batch has no offset, so only the batch after it shows that no misdirected write has put it there. Drops the last
    /// entry, which ends `end` bytes into the read, if a hole follows it, or if the read may have ended within its row.
    fn without_doubtful_end(
        &self,
        plan: &CatchUpPlan,
        end: usize,
        mut entries: Vec<Bytes>,
        may_be_no_op: bool,
    ) -> Result<Vec<Bytes>, String> {
        let position = plan.position + end as u64;
        let is_before_hole = self.holes().iter().any(|hole| hole.key() == (plan.file, position));
        let (end, row) = (end as u64, plan.stretch.length);
        let is_cut_off = end < row || !plan.is_to_end && end > row && (entries.len() > 1 || row > 0);
        if is_before_hole || is_cut_off {
            let is_in_place = |batch: &Batch| batch.is_noop() && (may_be_no_op || batch.is_filler);
            entries.pop_if(|last| Batch::parse(last).is_ok_and(|batch| batch.is_private && !is_in_place(&batch)));
        }
        if entries.is_empty() {
            return Err(format!("{:?} position {position}: damage follows an entry without an offset", plan.file));
        }
        Ok(entries)
    }

    /// The records from the bytes that were read for a [`super::ReadPlan::Disk`], which begins with `stretch`. Takes the same
    /// arguments as the plan.
    ///
    /// # Errors
    /// Damage, described in one sentence. Every complete batch is checked: the CRC, and offset, epoch and length, which the CRC
    /// does not cover. Only the last batch may be cut short. Clients ignore it.
    pub fn finish_read(
        &self,
        from: Offset,
        end: Offset,
        bytes_max: u32,
        stretch: Stretch,
        bytes: &ReadBytes,
        mutant: Mutant,
    ) -> Result<RecordRun, String> {
        let (read, mut run) = (bytes.data(), RunBudget::new(end, bytes_max));
        if stretch.archived_end.is_some_and(|last| !has_ascending_offsets(read, stretch.offset..last)) {
            let first = stretch.offset;
            return Err(format!("log {}, a compacted batch from offset {first} on is damaged: its offset is wrong", self.log_id));
        }
        let is_other = |(before, after)| hash_of(read, before).is_some_and(|found| found != (after, read.len()));
        if stretch.chains.is_some_and(is_other) && !mutant.is(Mutant::ShiftNotChecked) {
            return Err(format!(
                "log {}, the compacted batches from offset {} on have another hash",
                self.log_id, stretch.offset
            ));
        }
        // Neighbouring batches share one slice, so the response need not copy or list each of them.
        let mut parts: Vec<Range<usize>> = Vec::new();
        let (mut at, mut next) = (0, stretch.offset);
        let mut is_known = mutant.is(Mutant::PlaceNotChecked);
        // Entries after `end` may be truncated during the read.
        while next < end && at < read.len() {
            let here = next;
            let damage =
                |what: &str| format!("log {}, the batch with the record at offset {here} is damaged: {what}", self.log_id);
            let batch = match Batch::parse(&read[at..]) {
                Ok(batch) => batch,
                Err(BatchError::Short(_)) => break,
                Err(BatchError::Invalid(what)) => return Err(damage(what)),
            };
            if batch.base_offset < next || (batch.base_offset > next && stretch.archived_end.is_none()) {
                return Err(damage("its offset is wrong"));
            }
            if is_elsewhere(&stretch, at, &batch, &mut is_known) {
                return Err(damage("another batch"));
            }
            let (start, data) = (at, &read[at..(at + batch.length).min(read.len())]);
            at += data.len();
            next = batch.end_offset;
            if batch.end_offset <= from || batch.is_private {
                // In the archive, no later batch would contradict a wrong last offset.
                if stretch.archived_end.is_some() && !bytes.is_checked_until(at) && !verify_crc(data) {
                    return Err(damage("its CRC does not match"));
                }
                continue;
            }
            if self.is_foreign(batch.base_offset, batch.crc) {
                if parts.is_empty() {
                    return Err(damage("the other replicas have another one"));
                }
                break;
            }
            if data.len() < batch.length {
                if parts.is_empty() {
                    return Err(damage("its length is wrong"));
                }
            } else if self.epochs.knows(batch.base_offset) && batch.term.leader_epoch() != self.epochs.epoch_at(batch.base_offset)
            {
                return Err(damage("its leader epoch is wrong"));
            } else if !mutant.is(Mutant::ReadNotChecked) && !bytes.is_checked_until(at) && !verify_crc(data) {
                return Err(damage("its CRC does not match"));
            }
            if batch.is_filler {
                let Some(shown) = shown_filler(data).filter(|_| parts.is_empty()) else { break };
                return Ok(RecordRun { bytes: shown.len(), slices: vec![shown] });
            }
            let Some(length) = run.take(data.len(), batch.end_offset) else { break };
            match parts.last_mut() {
                Some(last) if last.end == start => last.end += length,
                Some(_) | None => parts.push(start..start + length),
            }
            if run.is_full() {
                break;
            }
        }
        if parts.is_empty() && stretch.archived_end.is_none() {
            Err(format!("log {}: no batch has the record at offset {from}", self.log_id))
        } else {
            Ok(run.finish(parts.into_iter().map(|part| read.slice(part)).collect()))
        }
    }
}

/// Whether compacted batches begin with the first of `offsets`, ascend, and stay within them. Also looks at batches that the reader
/// does not get: an offset that is too high looks like a gap, until the next batch contradicts it.
fn has_ascending_offsets(read: &[u8], offsets: Range<Offset>) -> bool {
    let (mut at, mut next) = (0, offsets.start);
    while let Some(Ok(batch)) = read.get(at..).map(Batch::parse) {
        if batch.base_offset < next || (at == 0 && batch.base_offset > next) || batch.end_offset > offsets.end {
            return false;
        }
        (at, next) = (at + batch.length, batch.end_offset);
    }
    true
}

/// Whether the disk returned a batch from another place. Looks at the first batch that is no no-op, once per read (`is_known`).
fn is_elsewhere(stretch: &Stretch, at: usize, batch: &Batch, is_known: &mut bool) -> bool {
    let is_first = !*is_known && (!batch.is_noop() || batch.is_filler || stretch.is_marked_by(at));
    *is_known |= is_first;
    is_first && !batch.is_filler && !stretch.may_begin_with(at, batch.crc)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{LogId, Term};
    use crate::log::batch::{encode_private, test_batch};
    use crate::log::{CheckedBlock, ReadPlan};
    use crate::record::{PrivateKind, patch_offset_and_epoch};
    use bytes::BytesMut;

    /// A log of a no-op and `count` records, and its bytes. Every log begins in the same way.
    fn filled(log_id: u64, count: i64) -> (ReplicaLog, Bytes) {
        let (mut log, mut writes) = (ReplicaLog::born(LogId(log_id), u64::MAX, 0), Vec::new());
        let term = Term(4);
        log.append(encode_private(PrivateKind::Noop, Offset(0), term, &[]), &mut writes);
        for n in 0..count {
            let mut batch = test_batch(1, 40, -1, 1_000 * i64::try_from(log_id).expect("small") + n);
            patch_offset_and_epoch(&mut batch, Offset(n), term.leader_epoch());
            log.append(batch.freeze(), &mut writes);
        }
        let mut all = BytesMut::new();
        for write in writes {
            write.data.iter().for_each(|part| all.extend_from_slice(part));
            log.written(write.file, write.end, write.last_index);
        }
        log.settle(log.last_index());
        (log, all.freeze())
    }

    fn range(bytes: &Bytes, position: u64, length: u32) -> Bytes {
        let at = usize::try_from(position).expect("small");
        bytes.slice(at..at + usize::try_from(length).expect("small"))
    }

    #[test]
    fn a_read_that_returns_another_logs_bytes_is_noticed() {
        let ((log, own), (_, foreign)) = (filled(5, 600), filled(6, 600));
        let (end, mut stretches) = (Offset(600), 0);
        for from in (0..600).step_by(7).map(Offset) {
            let ReadPlan::Disk { position, length, stretch, .. } = log.plan_read(from, end, 300) else {
                panic!("nothing is in memory");
            };
            stretches = stretches.max(position);
            let read = |bytes| log.finish_read(from, end, 300, stretch, &range(bytes, position, length).into(), Mutant::None);
            assert!(read(&own).expect("its own").bytes > 0);
            let what = read(&foreign).expect_err("offsets, epochs and CRCs fit");
            assert!(what.contains("another batch"), "{what}");
        }
        for low in (3..600).step_by(7).map(Index) {
            let plan = log.plan_catch_up(low, 300);
            let parse = |bytes| log.parse_catch_up(&plan, low, &range(bytes, plan.position, plan.length).into(), Mutant::None);
            assert!(!parse(&own).expect("its own").is_empty());
            let what = parse(&foreign).expect_err("offsets, epochs and CRCs fit");
            assert!(what.contains("another batch"), "{what}");
        }
        assert!(stretches > 0, "there are several stretches");
    }

    #[test]
    fn a_foreign_batch_reaches_neither_a_consumer_nor_a_follower() {
        let (mut log, own) = filled(5, 4);
        let span = log.span_of(Index(2)).expect("one row");
        let third = span.survey(&own).into_iter().find(|part| part.first.offset == Offset(2)).expect("four batches");
        let ReadPlan::Disk { stretch, .. } = log.plan_read(Offset(0), Offset(4), 1000) else { panic!("nothing is in memory") };
        let batches = |log: &ReplicaLog, from| {
            let run = log.finish_read(Offset(from), Offset(4), 1000, stretch, &own.clone().into(), Mutant::None);
            run.ok().map(|run| run.whole_batches().len())
        };
        let plan = log.plan_catch_up(Index(2), 1000);
        let is_sent = |log: &ReplicaLog| log.parse_catch_up(&plan, Index(2), &own.clone().into(), Mutant::None).is_ok();
        assert_eq!(([0, 2, 3].map(|from| batches(&log, from)), is_sent(&log)), ([Some(4), Some(2), Some(1)], true));
        log.note_foreign(crate::log::Hole::of(&span, &third), third.batch.map(|batch| batch.crc));
        assert_eq!(([0, 2, 3].map(|from| batches(&log, from)), is_sent(&log)), ([Some(2), None, Some(1)], false));
    }

    #[test]
    fn a_shared_read_finds_the_same_damage_as_any_other_read() {
        let (log, own) = filled(5, 4);
        let ReadPlan::Disk { stretch, .. } = log.plan_read(Offset(0), Offset(4), 1000) else { panic!("nothing is in memory") };
        let finish = |read: ReadBytes| log.finish_read(Offset(0), Offset(4), 1000, stretch, &read, Mutant::None);
        let records = own.slice(filled(5, 0).1.len()..);
        assert_eq!(finish(own.clone().into()).map(|run| run.slices), Ok(vec![records]), "all batches share one slice");
        for at in 0..own.len() {
            let mut damaged = own.to_vec();
            damaged[at] ^= 1;
            let shared = CheckedBlock::new(damaged.clone().into()).read(0..own.len()).expect("the whole block");
            assert_eq!(finish(shared), finish(Bytes::from(damaged).into()), "byte {at}");
        }
    }

    #[test]
    fn a_read_has_no_private_batch_and_stops_at_its_end_and_at_its_size() {
        let (log, own) = filled(5, 4);
        let ReadPlan::Disk { stretch, .. } = log.plan_read(Offset(0), Offset(4), 1000) else { panic!("nothing is in memory") };
        let records = own.slice(filled(5, 0).1.len()..);
        let one = records.len() / 4;
        let (before, after) = own.split_at(own.len() - 2 * one);
        let read = Bytes::from([before, &encode_private(PrivateKind::Noop, Offset(2), Term(4), &[]), after].concat()).into();
        for (end, length) in [(3, 3 * one), (4, 4 * one)] {
            for bytes_max in 0..1000 {
                let run = log.finish_read(Offset(0), Offset(end), bytes_max, stretch, &read, Mutant::None).expect("no damage");
                let length = (bytes_max as usize).clamp(one, length);
                assert_eq!((run.bytes, &run.slices.concat()[..]), (length, &records[..length]), "{bytes_max} bytes up to {end}");
            }
        }
    }

    #[test]
    fn a_read_from_memory_has_no_private_batch_and_stops_at_its_end() {
        let (mut log, mut records) = (ReplicaLog::born(LogId(5), u64::MAX, 1 << 20), Vec::new());
        for offset in (0..3).map(Offset) {
            log.append(encode_private(PrivateKind::Noop, offset, Term(4), &[]), &mut Vec::new());
            let mut batch = test_batch(1, 40, -1, 1_000);
            patch_offset_and_epoch(&mut batch, offset, Term(4).leader_epoch());
            records.push(batch.to_vec());
            log.append(batch.freeze(), &mut Vec::new());
        }
        let ReadPlan::Ready(run) = log.plan_read(Offset(0), Offset(2), 1000) else { panic!("everything is in memory") };
        assert_eq!(run.slices.concat(), records[..2].concat());
    }

    #[test]
    fn a_no_op_in_the_place_of_a_record_never_reaches_a_follower() {
        let (log, own) = filled(5, 2);
        let plan = log.plan_catch_up(Index(2), 1000);
        let noop = filled(5, 0).1.len();
        let record = (own.len() - noop) / 2;
        // The first record is the mark of its stretch, and the second one ends the segment.
        for (offset, at, length) in [(0, noop, 2 * noop), (1, noop + record, own.len())] {
            let mut bytes = own.to_vec();
            bytes[at..at + noop].copy_from_slice(&encode_private(PrivateKind::Noop, Offset(offset), Term(4), &[]));
            bytes.truncate(length);
            assert!(log.parse_catch_up(&plan, Index(2), &Bytes::from(bytes).into(), Mutant::None).is_err(), "at offset {offset}");
        }
    }

    #[test]
    fn a_read_of_no_ops_accepts_no_other_batches() {
        let ((log, own), (_, foreign)) = (filled(5, 0), filled(6, 1));
        let plan = log.plan_catch_up(Index(2), 300);
        let parse = |bytes: &Bytes| log.parse_catch_up(&plan, Index(2), &bytes.clone().into(), Mutant::None);
        assert_eq!(parse(&own).map(|entries| entries.len()), Ok(1));
        assert_eq!(
            parse(&range(&foreign, 0, plan.length)).map(|entries| entries.len()),
            Ok(1),
            "the no-op of the other log is identical"
        );
        assert!(parse(&foreign.slice(own.len()..)).is_err());
    }
}
