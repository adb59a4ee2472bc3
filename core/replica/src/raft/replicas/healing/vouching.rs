//! Keeps a donor's foreign batch out of a repair. Its offset, length, term and CRC may all be valid.
//!
//! The damaged replica often still has the header, and so the CRC, of its own batch. It takes a batch with that CRC at once. If
//! the header has another CRC, two donors have to agree. Without a header, it waits for all answers, and takes the batch that most
//! of them have.

use super::Replicas;
use super::repairing::Attempt;
use crate::ids::{BrokerId, Index, LogId};
use crate::log::{Batch, Evidence};
use crate::mutant::Mutant;
use crate::raft::repair_message::{Answer, Verdict};
use crate::sorted::SortedMap;
use bytes::Bytes;

/// The batch of an entry, if it has records.
fn records(data: &Bytes) -> Option<Batch> {
    Batch::parse(data).ok().filter(|batch| !batch.is_private && !batch.is_filler)
}

fn batch_of(answer: &Answer, index: Index) -> Option<Batch> {
    let entries = &answer.donation.entries;
    records(&entries[entries.binary_search_by_key(&index, |(index, _)| *index).ok()?].1)
}

impl Replicas {
    /// Removes the batches from the answers for which nothing vouches. With `waits`, further answers may come. Returns the
    /// answers as they were.
    pub(super) fn sift(&mut self, log_id: LogId, attempt: &mut Attempt, waits: bool) -> SortedMap<BrokerId, Option<Answer>> {
        let all = attempt.answers.clone();
        let is_trusting = self.config.mutant.is(Mutant::DonorTrusted);
        let Some((span, own, parts)) = attempt.read.as_ref().filter(|(span, ..)| !span.is_archived() && !is_trusting) else {
            return all;
        };
        // The end of a log is torn after many crashes, and the donors still have those entries in memory.
        let waits = waits && !self.held(log_id).is_some_and(|held| held.scan.is_at_tail());
        let first = attempt.hole.first.index;
        let start = parts.iter().find(|part| part.first.index == first && part.is_first_sure).map(|part| part.bytes.start);
        for (from, answer) in attempt.answers.iter_mut().filter_map(|(from, answer)| Some((*from, answer.as_mut()?))) {
            let (mut next, mut disputed) = (start.map(|at| (first, at)), None);
            answer.donation.entries.retain(|(index, data)| {
                let at = next.filter(|(expected, _)| expected == index).map(|(_, at)| at);
                next = at.map(|at| (Index(index.0.saturating_add(1)), at + data.len()));
                let Some(batch) = records(data) else { return true };
                let place = |it: &Batch| (it.base_offset, it.length, it.term);
                let alike =
                    || all.values().flatten().filter_map(|it| batch_of(it, *index)).filter(|it| place(it) == place(&batch));
                let votes = alike().filter(|it| it.crc == batch.crc).count();
                let has_most = 2 * votes > alike().count();
                let (is_taken, is_doubted) = match at.map_or(Evidence::Nothing, |at| span.evidence(own, at, data)) {
                    Evidence::For => (true, false),
                    Evidence::Against => (has_most && votes > 1, !has_most || votes < 2),
                    Evidence::Nothing => (has_most && (votes > 1 || !waits), !has_most),
                };
                disputed = disputed.or(is_doubted.then_some(*index));
                is_taken
            });
            let Some(index) = disputed else { continue };
            if index == first {
                // So this replica neither hands over to that one, nor copies its log.
                (answer.verdict, answer.is_sound) = (Verdict::Damaged, false);
            }
            if self.repair_of(log_id).hinted.insert(from) {
                self.send_hint(log_id, from, index);
            }
        }
        all
    }
}
