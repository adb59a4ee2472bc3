//! A replica whose log startup can't read is *held*: it is offline, and its scan waits at the damage while the broker runs.
//!
//! Without its log, the replica does not know what it has acknowledged, so it takes no part in raft. It needs no leader to get the
//! damaged entries. If no replica can prove them (`log/scan/stuck.rs`), it copies the log of a leader whose term is at least its
//! own. That leader has each entry that the replica helped to commit.
//!
//! Damage after the durable mark looks like a write that a crash has torn, but may have hit acknowledged entries. So the replica
//! asks for those too before it truncates them, though only for a short time.

use super::repairing::{Attempt, Failure, Step};
use super::{Purpose, Replicas, inspect};
use crate::disk::{DiskAction, FileName};
use crate::ids::{Index, LogId};
use crate::limits::REPAIR_READ_BYTES_MAX;
use crate::log::{Hole, LogScan, Members, MetaRecord, Part, Position, Promises, ScanStep, Span, SpanEnd, majority};
use crate::output::Outputs;
use crate::raft::damage::HealingNews;
use crate::raft::repair_message::Verdict;
use crate::raft::replicas::Offline;
use crate::sorted::SortedMap;
use crate::time::{Instant, Now};
use bytes::Bytes;

/// Milliseconds for which a replica keeps a torn tail while no majority answers.
const TAIL_MS: u64 = 10_000;
/// Bytes of the first read at a damaged place.
const WINDOW_BYTES: u32 = 64 * 1024;

#[derive(Debug)]
pub(super) struct Held {
    pub scan: LogScan,
    /// All files of the log, with their lengths.
    pub files: SortedMap<FileName, u64>,
    /// The replica records no members meanwhile.
    pub members: Members,
    /// The first place in each file at which the scan has assumed fillers.
    bridged: SortedMap<FileName, u64>,
    tail_until: Option<Instant>,
    /// An entry that another replica needs, and that earlier damage in its row hides.
    pub hidden: Option<Index>,
}

impl Held {
    /// How many bytes an attempt reads after so many that read too little. A batch may be larger than the first read.
    pub(super) fn window(failures: u32) -> u32 {
        (WINDOW_BYTES << (2 * failures.min(6))).min(REPAIR_READ_BYTES_MAX)
    }

    pub(super) fn patched(&mut self, file: FileName, end: u64) {
        let length = self.files.entry(file).or_default();
        *length = end.max(*length);
        self.scan.patched(file, end);
    }
}

impl Replicas {
    /// Takes a replica whose scan has met damage.
    pub(crate) fn hold(&mut self, log_id: LogId, scan: LogScan, files: Vec<(FileName, u64)>, out: &mut Outputs) {
        if files.is_empty() {
            self.repair_of(log_id).step = Step::Creating;
            self.operate(log_id, DiskAction::CreateLog { log_id, label: self.label(log_id) }, Purpose::Repair, out);
        }
        let (members, files) = (self.meta.state().logs[&log_id].members.clone(), files.into_iter().collect());
        self.repair_of(log_id).held =
            Some(Box::new(Held { scan, files, members, bridged: SortedMap::new(), tail_until: None, hidden: None }));
        self.offline.insert(log_id, Offline::Damaged);
        self.healing.wake(log_id);
    }

    pub(super) fn held(&self, log_id: LogId) -> Option<&Held> {
        self.healing.repairs.get(&log_id)?.held.as_deref()
    }

    pub(super) fn held_mut(&mut self, log_id: LogId) -> Option<&mut Held> {
        self.healing.repairs.get_mut(&log_id)?.held.as_deref_mut()
    }

    /// Tells a held replica whom it can ask now.
    #[doc(hidden)]
    pub fn tell_held(&mut self, log_id: LogId, members: &Members) {
        if let Some(held) = self.held_mut(log_id).filter(|held| held.members.epoch < members.epoch) {
            held.members.clone_from(members);
        }
    }

    pub(super) fn go_on_holding(&mut self, now: Now, log_id: LogId, out: &mut Outputs) {
        if let Some(is_hollow) = self.group(log_id).map(|group| group.is_hollow()) {
            if !is_hollow {
                self.release(log_id);
            }
            return;
        }
        let is_read = self.healing.operations.values().any(|(other, ..)| *other == log_id);
        let repair = self.repair_of(log_id);
        let Some(held) = &mut repair.held else { return };
        match held.scan.poll() {
            ScanStep::Read { file, position, length, .. } => {
                repair.step = Step::Scanning;
                self.operate(log_id, DiskAction::Inspect { file, position, length }, Purpose::Repair, out);
            }
            // The replica truncates and deletes files when it opens.
            ScanStep::Done if is_read => {}
            ScanStep::Done => self.reopen(log_id, out),
            ScanStep::Corrupt(_) => {
                let side_file = held.scan.stuck_side_file().map(|file| (file, 0));
                let Some(key) = held.scan.stuck_span(0).map(|span| (span.file, span.position)).or(side_file) else { return };
                repair.tries.retain(|other, _| *other == key);
                let tries = repair.tries.entry(key).or_default();
                match held.scan.stuck_span(Held::window(tries.widenings)) {
                    _ if now.monotonic < tries.due => self.read_passed_row(log_id, out),
                    None => self.ask_for_held(now, log_id, Hole::somewhere_in(key.0, 0..0), None),
                    Some(span) if span.length == 0 => self.held_span_read(now, log_id, span, Bytes::new()),
                    Some(span) => {
                        let action = inspect(&span);
                        repair.step = Step::Reading(span, key.1);
                        self.operate(log_id, action, Purpose::Repair, out);
                    }
                }
            }
        }
    }

    pub(super) fn held_span_read(&mut self, now: Now, log_id: LogId, span: Span, data: Bytes) {
        let parts = LogScan::survey(&span, &data);
        if let Some(held) = self.held_mut(log_id) {
            held.scan.surveyed(&span, &parts);
        }
        let nothing = Hole { first: span.first, end: span.first, ..Hole::somewhere_in(span.file, span.position..span.position) };
        let hole = parts.first().map_or(nothing, |gap| Hole::of(&span, gap));
        self.ask_for_held(now, log_id, hole, Some((span, data, parts)));
    }

    fn ask_for_held(&mut self, now: Now, log_id: LogId, hole: Hole, read: Option<(Span, Bytes, Vec<Part>)>) {
        let known = self.repair_of(log_id).unplaced.take().filter(|known| known.key() == hole.key());
        if self.held(log_id).is_some_and(|held| !held.scan.is_at_tail()) {
            if known.is_none() {
                self.found(log_id, &hole);
            }
            self.repair_of(log_id).unplaced = Some(Hole { is_lost: known.is_some_and(|known| known.is_lost), ..hole.clone() });
        }
        self.ask_for(now, log_id, hole, read);
    }

    /// Opens a log that has lost its end, if a leader has answered. As after a lost disk, the replica then helps no candidate to win
    /// whose log is shorter than that leader's.
    pub(super) fn bound_lost_end(&mut self, log_id: LogId, attempt: &Attempt) -> bool {
        let meta = &self.meta.state().logs[&log_id];
        let Some(lead) = attempt.said().find_map(|(_, answer)| answer.lead.filter(|lead| lead.term >= meta.term)) else {
            return false;
        };
        let Some(held) = self.held_mut(log_id).filter(|held| held.scan.is_at_lost_end()) else { return false };
        held.scan.drop_tail();
        self.meta.record(&MetaRecord::Promises { log_id, promises: Promises::Bounded(lead) });
        true
    }

    /// Returns whether the replica has to wait for the operator.
    pub(super) fn held_attempt_failed(
        &mut self,
        now: Now,
        log_id: LogId,
        attempt: &Attempt,
        failure: Failure,
        out: &mut Outputs,
    ) -> bool {
        let (term, me, hole) = (self.meta.state().logs[&log_id].term, self.config.broker, &attempt.hole);
        let leader = attempt.said().find_map(|(_, answer)| Some((answer.lead.filter(|lead| lead.term >= term)?, answer.verdict)));
        let lead = leader.filter(|(_, verdict)| *verdict != Verdict::Damaged).map(|(lead, _)| lead);
        let is_read = self.healing.operations.values().any(|(other, ..)| *other == log_id);
        let repair = self.repair_of(log_id);
        let Some(held) = &mut repair.held else { return false };
        if held.scan.is_at_tail() {
            let has_majority = attempt.said().count() + 1 >= majority(attempt.answers.len() + 1);
            let is_late = now.monotonic >= *held.tail_until.get_or_insert(now.monotonic.plus_ms(TAIL_MS));
            if lead.is_some() || attempt.is_answered_by_all() || (has_majority || is_late) && failure.is_final {
                held.scan.drop_tail();
            }
            return false;
        }
        // A replica that has campaigned alone is ahead of its leader's term, so no leader counts on its acknowledgements. Once it is
        // hollow, its answer to a heartbeat causes an election.
        let is_ahead = leader.is_none()
            && attempt.is_answered_by_all()
            && attempt.said().any(|(_, answer)| answer.lead.is_some() && answer.verdict != Verdict::Damaged);
        let lead = lead.or(is_ahead.then_some(Position { term, index: Index(0) }));
        if let Some(floor) = lead.filter(|_| failure.is_final || attempt.is_answered_by_all() && attempt.read.is_none()) {
            if !is_read {
                self.hollow(log_id, hole, floor, out);
            }
            return false;
        }
        let tries = repair.tries.entry(hole.key()).or_default();
        // A longer read may show where the damage ends, and how many entries it has.
        let is_measured = Held::window(tries.widenings) == REPAIR_READ_BYTES_MAX
            || attempt.read.as_ref().is_none_or(|(span, _, parts)| {
                span.end != SpanEnd::Unknown || parts.len() > 1 && (hole.is_end_sure || span.is_archived())
            });
        let is_endless = attempt.read.as_ref().is_some_and(|(.., parts)| parts.len() == 1);
        tries.widenings += u32::from(!is_measured && (is_endless || failure.is_final && attempt.is_answered_by_all()));
        if tries.count == 1 && attempt.read.is_some() {
            // The scan's own read may have been wrong.
            held.scan.go_on();
            tries.due = now.monotonic;
            return false;
        }
        if failure.is_given_up {
            let Some((span, own, parts)) = &attempt.read else {
                held.scan.go_on();
                self.healing.tell(HealingNews::GivenUp(self.describe(log_id, hole)));
                return false;
            };
            // One replica guesses the number of entries, and the others copy its fillers.
            let knows_better = attempt.said().any(|(from, it)| it.verdict == Verdict::Damaged && (it.is_open || from < me));
            let fillers = match held.scan.fillers(span, own, parts) {
                _ if !attempt.is_answered_by_all() && !hole.is_end_sure => {
                    Err("all replicas have to run, to agree on the lost entries")
                }
                _ if knows_better && !hole.is_end_sure => Err("another replica has to give it up first"),
                fillers => fillers.ok_or("the file contradicts the others; restore it from a backup, or delete the topic"),
            };
            self.write_fillers(log_id, hole, fillers, out);
            return false;
        }
        if failure.is_final && attempt.said().any(|(_, answer)| answer.verdict == Verdict::Whole) {
            // Whole bytes don't fit here, so an earlier batch may have moved to a higher offset.
            held.scan.doubt_archived_file();
        }
        let has_help = attempt.said().any(|(_, answer)| matches!(answer.verdict, Verdict::Whole | Verdict::Gone));
        if !failure.is_final || !attempt.is_answered_by_all() || has_help {
            return false;
        }
        if !is_measured {
            tries.due = now.monotonic;
            return false;
        }
        // Replicas that never had the entries may elect a leader without them.
        let is_everywhere = attempt.said().all(|(_, answer)| answer.verdict == Verdict::Damaged);
        if let Some((span, own, parts)) = &attempt.read
            && (is_everywhere || held.scan.is_committed(hole.first.index) && !span.is_archived())
            && held.scan.bridge(span, own, parts, attempt.answers.is_empty())
        {
            held.bridged.entry(span.file).or_insert(span.position);
            return false;
        }
        if let Some(known) = repair.unplaced.as_mut().filter(|known| !known.is_lost) {
            known.is_lost = true;
            self.healing.tell(HealingNews::Lost(self.describe(log_id, &Hole { is_lost: true, ..hole.clone() })));
        }
        is_everywhere
    }

    /// Lets the replica follow a leader, only to copy its log.
    fn hollow(&mut self, log_id: LogId, hole: &Hole, floor: Position, out: &mut Outputs) {
        let Some(held) = self.held_mut(log_id) else { return };
        let scanned = held.scan.hollow();
        let renamed = |file: FileName| scanned.rename.iter().find(|(from, _)| *from == file).map_or(file, |(_, to)| *to);
        let files = held.files.keys().copied().map(renamed).filter(|file| !matches!(file, FileName::Producers { .. })).collect();
        self.open_scanned(log_id, scanned, true, out);
        self.groups.get_mut(&log_id).expect("it was just added").set_hollow(files, floor);
        self.healing.totals.copies += 1;
        self.healing.tell(HealingNews::Copying(self.describe(log_id, hole)));
    }

    /// The scan has reached the end of the log.
    fn reopen(&mut self, log_id: LogId, out: &mut Outputs) {
        let Some(held) = self.release(log_id) else { return };
        let scanned = held.scan.finish();
        if scanned.log.last_term() > self.meta.state().logs[&log_id].term {
            // As at startup: that term has a leader, so no vote in it counts.
            self.meta.record(&MetaRecord::Vote { log_id, term: scanned.log.last_term(), vote: None });
        }
        self.open_scanned(log_id, scanned, false, out);
        held.bridged.into_iter().for_each(|(file, position)| self.suspect(file, position..u64::MAX));
        if !self.repair_of(log_id).named.is_empty() {
            self.scrub_soon(log_id);
        }
    }

    fn release(&mut self, log_id: LogId) -> Option<Box<Held>> {
        self.offline.remove(&log_id);
        self.healing.reopened.push(log_id);
        self.healing.wake(log_id);
        let repair = self.repair_of(log_id);
        repair.unplaced = None;
        repair.tries.clear();
        repair.held.take()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_read_at_a_damaged_place_grows_up_to_its_bound() {
        assert_eq!(
            [0, 1, 6, u32::MAX].map(Held::window),
            [WINDOW_BYTES, 4 * WINDOW_BYTES, REPAIR_READ_BYTES_MAX, REPAIR_READ_BYTES_MAX]
        );
    }
}
