//! Checks the promises of share groups, from the requests and answers of their members alone.
//!
//! | check | promise |
//! |---|---|
//! | `share-again` | No fetch that begins after a confirmed acceptance or rejection gets that record. |
//! | `share-count` | Each delivery of a record has a higher count than the earlier ones, up to the limit. |
//! | `share-lock` | A leader gives a record to no second member while the first one's lock and session last. |
//! | `share-lost` | In the end, a member has accepted each record, or the record has a dead letter. |
//! | `dead-letter` | A letter has the value, the last delivery count and the true cause of its record. |
//!
//! Locks end with the leadership, so two members may work on a record after an election. A deposed coordinator's old state makes a
//! leader drop its locks too. So an election in the record's partition or in `__consumer_offsets` excuses a second holder, and
//! nothing else: the counts still rise, and the first holder gets a confirmation only if the record is finished.

use super::breach::{Breach, breach};
use super::history::Key;
use crate::wire::shares::{Letter, Verdict};
use ottla_core::sorted::SortedMap;

/// A partition and an offset.
pub(crate) type Place = (Key, i64);

/// A request in a share session.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Asked {
    /// The session's number in the run.
    pub(crate) session: u64,
    pub(crate) broker: usize,
    pub(crate) at: u64,
    /// The elections of the run so far.
    pub(crate) elections: u64,
}

#[derive(Debug)]
struct Delivery {
    asked: Asked,
    got_at: u64,
    count: i16,
    /// The lock began at this time or later. `None`: the member has given it up.
    locked_at: Option<u64>,
}

#[derive(Debug, Default)]
struct RecordHistory {
    value: Option<u64>,
    deliveries: Vec<Delivery>,
    /// Acceptances and rejections that members have sent, and no broker has refused.
    acceptances: u32,
    rejections: u32,
    finished_at: Option<u64>,
    /// When a broker confirmed the verdict of a member that had lost the record. That is right only for a finished record.
    overruled_at: Option<u64>,
    /// Whether a dead letter has a copy of it.
    has_letter: bool,
}

/// The elections that may end locks. Each number counts the elections of the run up to such a one.
#[derive(Debug, Default)]
pub(crate) struct LastElections {
    of_partitions: SortedMap<String, u64>,
    of_coordinators: u64,
}

impl LastElections {
    /// The partition with this label has a new leader. A log without a label may be that of a coordinator.
    pub(crate) fn note(&mut self, label: Option<&str>, elections: u64) {
        match label.filter(|label| !label.starts_with("__consumer_offsets-")) {
            Some(label) => _ = self.of_partitions.insert(label.into(), elections),
            None => self.of_coordinators = elections,
        }
    }

    /// The last one that concerns a partition.
    pub(crate) fn of(&self, topic: &str, partition: i32) -> u64 {
        self.of_partitions.get(&format!("{topic}-{partition}")).copied().unwrap_or(0).max(self.of_coordinators)
    }
}

/// The history of one share group.
#[derive(Debug, Default)]
pub(crate) struct ShareHistory {
    lock_us: u64,
    limit: i16,
    records: SortedMap<Place, RecordHistory>,
    /// For a session: when another one got a record of it. That is right only if the session had ended by then.
    taken_from: SortedMap<u64, (u64, Place)>,
}

impl ShareHistory {
    pub(crate) fn new(lock_us: u64, limit: i16) -> ShareHistory {
        // The clock of a broker may run a little fast.
        ShareHistory { lock_us: lock_us - lock_us / 100, limit, ..ShareHistory::default() }
    }

    /// A member sends a verdict.
    pub(crate) fn sending(&mut self, asked: Asked, place: Place, verdict: Verdict) {
        let record = self.records.entry(place).or_default();
        record.acceptances += u32::from(verdict == Verdict::Accept);
        record.rejections += u32::from(verdict == Verdict::Reject);
        let own = record.deliveries.iter_mut().filter(|one| one.asked.session == asked.session && verdict != Verdict::Renew);
        own.for_each(|one| one.locked_at = None);
    }

    /// The broker has answered that the member does not hold the record, or another one in the same request.
    pub(crate) fn refused(&mut self, place: Place, verdict: Verdict) {
        let record = self.records.entry(place).or_default();
        record.acceptances -= u32::from(verdict == Verdict::Accept);
        record.rejections -= u32::from(verdict == Verdict::Reject);
    }

    /// The broker has confirmed a verdict.
    pub(crate) fn confirmed(&mut self, now: u64, asked: Asked, place: Place, verdict: Verdict) {
        let record = self.records.entry(place).or_default();
        let own = record.deliveries.iter().rfind(|one| one.asked.session == asked.session).map_or(0, |one| one.count);
        if record.deliveries.iter().any(|other| other.count > own && other.got_at <= asked.at) {
            record.overruled_at.get_or_insert(now);
        }
        match verdict {
            Verdict::Gap | Verdict::Accept | Verdict::Reject => _ = record.finished_at.get_or_insert(now),
            Verdict::Release => {}
            Verdict::Renew => {
                // A renewal of a finished record succeeds too, while another member's delivery may be on its way.
                let own = record.deliveries.iter_mut().rfind(|one| one.asked.session == asked.session);
                own.and_then(|one| one.locked_at.as_mut())
                    .filter(|at| now < **at + self.lock_us)
                    .into_iter()
                    .for_each(|at| *at = asked.at);
            }
        }
    }

    /// The broker still knew the session when it got this request.
    pub(crate) fn session_lives(&self, asked: Asked) -> Result<(), Breach> {
        let Some((at, (key, offset))) = self.taken_from.get(&asked.session).filter(|(at, _)| *at <= asked.at) else {
            return Ok(());
        };
        let (broker, session) = (asked.broker, asked.session);
        breach(
            "share-lock",
            format!(
                "A record has one holder, but broker {broker} delivered offset {offset} of {key:?} at {at} us, while session {session} \
             had its lock."
            ),
        )
    }

    /// A fetch has acquired an offset. `got` has the time of its answer, and the elections up to the last one that may end locks.
    pub(crate) fn delivered(
        &mut self,
        [asked, got]: [Asked; 2],
        place: Place,
        count: i16,
        value: Option<u64>,
    ) -> Result<(), Breach> {
        let ((key, offset), record) = (place, self.records.entry(place).or_default());
        if let Some(at) = record.finished_at.filter(|at| *at <= asked.at) {
            let what = format!("offset {offset} of {key:?} came again after its confirmation at {at} us");
            return breach("share-again", format!("An accepted or rejected record is finished, but {what}."));
        }
        if let Some(at) = record.overruled_at.filter(|at| *at <= asked.at) {
            let what = format!("a former holder of offset {offset} of {key:?} got a confirmation at {at} us");
            return breach("share-lock", format!("Only its holder acknowledges an unfinished record, but {what}."));
        }
        let clashes =
            |one: &Delivery| (one.count == count && count < self.limit) || (one.count > count && one.got_at <= asked.at);
        if !(1..=self.limit).contains(&count) || record.deliveries.iter().any(clashes) {
            let counts: Vec<i16> = record.deliveries.iter().map(|one| one.count).collect();
            let what = format!("offset {offset} of {key:?} had the counts {counts:?} and then {count}");
            return breach("share-count", format!("Each delivery raises the count, up to {}, but {what}.", self.limit));
        }
        for earlier in record.deliveries.iter().filter(|one| one.count < count || one.got_at <= asked.at) {
            let is_same_leader = earlier.asked.broker == got.broker && got.elections <= earlier.asked.elections;
            if is_same_leader && earlier.locked_at.is_some_and(|at| got.at < at + self.lock_us) {
                self.taken_from.entry(earlier.asked.session).or_insert((got.at, place));
            }
        }
        record.value = record.value.or(value);
        record.deliveries.push(Delivery { asked, got_at: got.at, count, locked_at: Some(asked.at) });
        Ok(())
    }

    /// The dead-letter topic has this letter about a record of `key`.
    pub(crate) fn letter(&mut self, key: Key, letter: &Letter) -> Result<(), Breach> {
        let record = self.records.entry((key, letter.offset)).or_default();
        record.has_letter |= letter.value.is_some();
        let has_cause = if letter.is_rejected { record.rejections > 0 } else { letter.count == self.limit };
        let has_value = letter.value.zip(record.value).is_none_or(|(copy, value)| copy == value);
        if has_cause && has_value && record.deliveries.iter().all(|one| one.count <= letter.count) {
            return Ok(());
        }
        breach("dead-letter", format!("A dead letter tells the truth, but {letter:?} of {key:?} is about {record:?}."))
    }

    /// The group has passed this record, and all letters are read.
    pub(crate) fn passed(&self, place: Place, value: u64) -> Result<(), Breach> {
        let ((key, offset), record) = (place, self.records.get(&place));
        if record.is_some_and(|record| record.has_letter || (record.acceptances > 0 && record.value == Some(value))) {
            return Ok(());
        }
        let what = format!(
            "offset {offset} of {key:?} has neither, after {} deliveries",
            record.map_or(0, |record| record.deliveries.len())
        );
        breach("share-lost", format!("A share group passes a record only after its acceptance or its dead letter, but {what}."))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLACE: Place = (Key { life: 0, partition: 0 }, 5);
    const FIRST: Asked = Asked { session: 1, broker: 0, at: 1, elections: 3 };
    const SECOND: Asked = Asked { session: 2, broker: 0, at: 2, elections: 4 };

    /// Two members get a record, with an election in this partition between them.
    fn two_holders(label: &str) -> ShareHistory {
        let (mut history, mut last) = (ShareHistory::new(1_000, 5), LastElections::default());
        history.delivered([FIRST; 2], PLACE, 1, None).expect("the first delivery");
        last.note(Some(label), SECOND.elections);
        let got = Asked { elections: last.of("jobs", 0), ..SECOND };
        history.delivered([SECOND, got], PLACE, 2, None).expect("the first session may have ended");
        history
    }

    #[test]
    fn only_an_election_of_its_leader_or_coordinator_ends_a_lock() {
        for (label, is_excused) in [("jobs-0", true), ("__consumer_offsets-0", true), ("jobs-1", false)] {
            assert_eq!(two_holders(label).session_lives(Asked { at: 3, ..FIRST }).is_ok(), is_excused, "{label}");
        }
    }

    #[test]
    fn an_election_excuses_no_repeated_count_and_no_verdict_of_the_former_holder() {
        let (mut history, third) = (two_holders("jobs-0"), Asked { session: 3, broker: 1, at: 9, elections: 5 });
        assert_eq!(history.delivered([third; 2], PLACE, 2, None).map_err(|it| it.check), Err("share-count"));
        history.confirmed(4, Asked { at: 3, ..FIRST }, PLACE, Verdict::Release);
        assert_eq!(history.delivered([third; 2], PLACE, 3, None).map_err(|it| it.check), Err("share-lock"));
    }

    #[test]
    fn a_letter_with_a_wrong_cause_count_or_value_is_found() {
        let (mut history, key) = (ShareHistory::new(1_000, 2), Key { life: 0, partition: 0 });
        let asked = Asked { session: 1, broker: 0, at: 1, elections: 0 };
        history.delivered([asked; 2], (key, 5), 2, Some(7)).expect("the first delivery");
        let good = Letter { partition: 0, offset: 5, count: 2, is_rejected: false, value: Some(7) };
        assert_eq!(history.letter(key, &good), Ok(()));
        for bad in [Letter { is_rejected: true, ..good }, Letter { count: 1, ..good }, Letter { value: Some(8), ..good }] {
            assert!(history.letter(key, &bad).is_err(), "{bad:?}");
        }
    }
}
