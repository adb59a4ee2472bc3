//! [`Window`]: the records of a share partition that were delivered and are not finished.
//!
//! ```text
//! new ─► reserved ─► locked ─► finished: accepted, or archived
//!         ▲   │        │ │         ▲
//!         │   ▼        │ └► dead ──┘ after its dead letter
//!        available ◄───┘
//! ```
//!
//! A record is *reserved* while the coordinator stores its delivery. Finished records take no memory. Each change costs O(log n)
//! for each span that it touches, whatever the number of members.
//!
//! Invariants: spans don't overlap, and end at or before `end`. A delivery count never falls. Each index has exactly the spans of
//! its state.
//!
//! Source: KIP-932, and the answers of a real Kafka 4.3.1.

use super::acknowledgement::{Verdict, Verdicts};
use super::{Cause, Fault, Progress, Standing, Unfinished};
use crate::config::share::ShareSettings;
use crate::mutant::Mutant;
use crate::protocol::{ErrorCode, Text};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Instant;
use core::ops::Range;

/// The unfinished records of a share partition.
#[derive(Debug, Default)]
pub(crate) struct Window {
    /// By first offset.
    spans: SortedMap<i64, Span>,
    end: i64,
    dead_total: u64,
    /// Grows with each change that the coordinator must store.
    revision: u64,
    available: SortedSet<i64>,
    dead: SortedSet<i64>,
    deadlines: SortedSet<(Instant, i64)>,
    holders: SortedSet<(Text, i64)>,
    mutant: Mutant,
}

#[derive(Clone, Debug)]
struct Span {
    end: i64,
    count: u8,
    /// The number of records that were first delivered together with these.
    width: i64,
    state: State,
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum State {
    Available,
    /// Available, and the count includes a delivery that the leader never sent.
    Unsent,
    Reserved,
    Locked {
        member: Text,
        until: Instant,
    },
    Dead {
        cause: Cause,
        revision: u64,
    },
}

/// The records that the next fetch may get.
#[derive(Debug)]
pub(crate) struct Offer {
    /// For new records, the range ends where the limit of locks is reached.
    pub(crate) offsets: Range<i64>,
    /// Their deliveries so far.
    pub(super) deliveries: u8,
    /// As [`Span::width`]; `None` for new records.
    pub(super) width: Option<i64>,
}

impl Window {
    /// Continues from a stored state. The locks of earlier leaders are void. Their end exhausts no record, because no consumer
    /// has failed.
    pub(crate) fn load(progress: &Progress, mutant: Mutant) -> Window {
        let mut window = Window { end: progress.end, dead_total: progress.dead, mutant, ..Window::default() };
        for Unfinished { offsets, count, standing } in &progress.unfinished {
            let state = match *standing {
                Standing::Locked if mutant.is(Mutant::LockedRecordsNotLoaded) => continue,
                Standing::Available | Standing::Locked => State::Available,
                Standing::Dead(cause) => State::Dead { cause, revision: 0 },
            };
            let count = if mutant.is(Mutant::DeliveryCountNotLoaded) { 0 } else { *count };
            window.put(offsets.start, Span { end: offsets.end, count, width: offsets.end - offsets.start, state });
        }
        window
    }

    /// A group that begins at this offset, which is not stored yet.
    pub(crate) fn begin(offset: i64, mutant: Mutant) -> Window {
        Window { end: offset, revision: 1, mutant, ..Window::default() }
    }

    /// The state to store, without its stamp.
    pub(crate) fn progress(&self, leader_epoch: i32) -> Progress {
        let mut unfinished: Vec<Unfinished> = Vec::new();
        for (first, span) in &self.spans {
            let standing = match span.state {
                State::Available | State::Unsent => Standing::Available,
                State::Reserved | State::Locked { .. } => Standing::Locked,
                State::Dead { cause, .. } => Standing::Dead(cause),
            };
            match unfinished.last_mut() {
                Some(last) if (last.offsets.end, last.count, last.standing) == (*first, span.count, standing) => {
                    last.offsets.end = span.end;
                }
                Some(_) | None => unfinished.push(Unfinished { offsets: *first..span.end, count: span.count, standing }),
            }
        }
        let mut progress = Progress::at(self.end).stamped(0, leader_epoch);
        (progress.dead, progress.unfinished) = (self.dead_total, unfinished);
        progress
    }

    pub(crate) fn revision(&self) -> u64 {
        self.revision
    }

    /// The first unfinished offset.
    pub(super) fn start(&self) -> i64 {
        self.spans.first_key_value().map_or(self.end, |(first, _)| *first)
    }

    /// Whether nothing happens here without a further fetch.
    pub(super) fn is_at_rest(&self) -> bool {
        self.available.len() == self.spans.len()
    }

    /// Whether a stored count includes a delivery that the leader never sent. Only this window knows that.
    pub(crate) fn has_unsent(&self) -> bool {
        self.spans.values().any(|span| span.state == State::Unsent)
    }

    /// When the next lock expires.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.deadlines.first().map(|(until, _)| *until).filter(|_| !self.mutant.is(Mutant::LocksNeverExpire))
    }

    /// The oldest available records, or else new ones. As in Kafka, the limit of locks counts from the first unfinished offset.
    pub(crate) fn offer(&self, settings: &ShareSettings) -> Option<Offer> {
        if let Some(first) = self.available.first() {
            let span = &self.spans[first];
            let deliveries = span.count.saturating_sub(u8::from(span.state == State::Unsent));
            return Some(Offer { offsets: *first..span.end, deliveries, width: Some(span.width) });
        }
        let offsets = self.end..self.start().saturating_add(settings.locks_max);
        (!offsets.is_empty()).then_some(Offer { offsets, deliveries: 0, width: None })
    }

    /// Reserves the first records of an offer. Returns their delivery count.
    pub(super) fn reserve(&mut self, offer: &Offer, end: i64, settings: &ShareSettings) -> u8 {
        let first = offer.offsets.start;
        self.split(end);
        let before = self.take(first).map_or(0, |span| span.count);
        let count = offer.deliveries.saturating_add(1).min(settings.deliveries_max).max(before);
        self.put(first, Span { end, count, width: offer.width.unwrap_or(end - first), state: State::Reserved });
        self.end = self.end.max(end);
        self.revision += 1;
        count
    }

    /// The leader sends the reserved records that begin at `first`.
    pub(crate) fn lock(&mut self, first: i64, member: &Text, until: Instant) {
        self.end_reservation(first, State::Locked { member: member.clone(), until });
    }

    /// The leader won't send the reserved records that begin at `first`.
    pub(crate) fn cancel(&mut self, first: i64) {
        self.end_reservation(first, State::Unsent);
        self.revision += 1;
    }

    fn end_reservation(&mut self, first: i64, state: State) {
        let span = self.take(first).expect("only its request ends a reservation");
        assert_eq!(span.state, State::Reserved, "the records from offset {first} on");
        self.put(first, Span { state, ..span });
    }

    /// Finishes the available and new offsets before `end`, because the log has nothing to deliver there.
    pub(crate) fn skip_to(&mut self, end: i64) {
        while let Some(first) = self.available.first().copied().filter(|first| *first < end) {
            if let Some(rest) = self.take(first).filter(|span| span.end > end) {
                self.put(end, rest);
            }
            self.revision += 1;
        }
        self.revision += u64::from(end > self.end);
        self.end = self.end.max(end);
    }

    /// Applies all verdicts or none. Returns the number of records for each kind of verdict.
    pub(crate) fn acknowledge(
        &mut self,
        now: Instant,
        member: &Text,
        verdicts: &Verdicts,
        settings: &ShareSettings,
    ) -> Result<[u64; 5], Fault> {
        // Kafka ignores offsets before the start.
        let start = self.start();
        let open = verdicts.iter().filter(|(offsets, _)| offsets.end > start);
        let open = open.map(|(offsets, verdict)| (offsets.start.max(start)..offsets.end, *verdict));
        for (offsets, verdict) in open.clone() {
            if verdict == Verdict::Renew && !settings.may_renew {
                return Err((ErrorCode::InvalidRecordState, "The group has share.renew.acknowledge.enable=false."));
            }
            self.check_held(member, offsets)?;
        }
        self.revision += 1;
        let mut counts = [0; 5];
        for (offsets, verdict) in open {
            counts[verdict as usize] += offsets.end.abs_diff(offsets.start);
            for (first, span) in self.take_all(offsets) {
                match verdict {
                    Verdict::Gap | Verdict::Accept => {}
                    Verdict::Release => self.release(first, span, settings),
                    Verdict::Reject => self.give_up(first, span, Cause::Rejected, settings),
                    Verdict::Renew if self.mutant.is(Mutant::RenewalIgnored) => self.put(first, span),
                    Verdict::Renew => {
                        let state = State::Locked { member: member.clone(), until: now.plus_ms(settings.lock_ms) };
                        self.put(first, Span { state, ..span });
                    }
                }
            }
        }
        Ok(counts)
    }

    fn check_held(&self, holder: &Text, mut offsets: Range<i64>) -> Result<(), Fault> {
        if offsets.end > self.end && !self.spans.is_empty() {
            return Err((ErrorCode::InvalidRequest, "The request acknowledges offsets that the broker has not delivered."));
        }
        let is_holder = |member| member == holder || self.mutant.is(Mutant::AnyMemberAcknowledges);
        while !offsets.is_empty() {
            match self.spans.range(..=offsets.start).next_back() {
                Some((_, Span { end, state: State::Locked { member, .. }, .. })) if *end > offsets.start && is_holder(member) => {
                    offsets.start = *end;
                }
                Some(_) | None => return Err(NOT_HELD),
            }
        }
        Ok(())
    }

    /// Releases the records whose locks have expired. Returns their number.
    pub(crate) fn expire(&mut self, now: Instant, settings: &ShareSettings) -> u64 {
        let mut records = 0;
        while self.next_deadline().is_some_and(|until| until <= now)
            && let Some((_, first)) = self.deadlines.first().copied()
            && let Some(span) = self.take(first)
        {
            records += span.end.abs_diff(first);
            self.release(first, span, settings);
        }
        records
    }

    /// Releases all records of a member.
    pub(crate) fn release_member(&mut self, member: &Text, settings: &ShareSettings) {
        let from = if self.mutant.is(Mutant::CloseReleasesOthers) { Text::default() } else { member.clone() };
        let held: Vec<i64> = self.holders.range((from, 0)..=(member.clone(), i64::MAX)).map(|(_, first)| *first).collect();
        for first in held {
            let span = self.take(first).expect("the index has only spans");
            self.release(first, span, settings);
        }
    }

    fn release(&mut self, first: i64, span: Span, settings: &ShareSettings) {
        self.revision += 1;
        if span.count >= settings.deliveries_max {
            self.give_up(first, span, Cause::Exhausted, settings);
        } else {
            self.put(first, Span { state: State::Available, ..span });
        }
    }

    fn give_up(&mut self, first: i64, span: Span, cause: Cause, settings: &ShareSettings) {
        self.dead_total = self.dead_total.saturating_add(span.end.abs_diff(first));
        if settings.dead_letter_topic.is_some() {
            self.put(first, Span { state: State::Dead { cause, revision: self.revision }, ..span });
        }
    }

    /// The records that were dead in this revision, and still wait for their dead letters: offset, delivery count and cause.
    pub(crate) fn dead_as_of(&self, stored: u64) -> impl Iterator<Item = (i64, u8, Cause)> {
        let spans = self.dead.iter().filter_map(move |first| {
            let Span { end, count, state: State::Dead { cause, revision }, .. } = self.spans[first] else { return None };
            (revision <= stored).then(|| (*first..end).map(move |offset| (offset, count, cause)))
        });
        spans.flatten()
    }

    /// Finishes dead records. The offsets ascend.
    pub(crate) fn archive(&mut self, offsets: &[i64]) {
        for run in offsets.chunk_by(|a, b| a + 1 == *b) {
            self.take_all(run[0]..run[run.len() - 1] + 1);
            self.revision += 1;
        }
    }

    fn take_all(&mut self, offsets: Range<i64>) -> Vec<(i64, Span)> {
        if offsets.is_empty() {
            return Vec::new();
        }
        self.split(offsets.start);
        self.split(offsets.end);
        let firsts: Vec<i64> = self.spans.range(offsets).map(|(first, _)| *first).collect();
        firsts.into_iter().filter_map(|first| Some((first, self.take(first)?))).collect()
    }

    /// Lets a span begin at this offset, if one contains it.
    fn split(&mut self, at: i64) {
        if let Some((_, span)) = self.spans.range_mut(..at).next_back().filter(|(_, span)| span.end > at) {
            let rest = span.clone();
            span.end = at;
            self.put(at, rest);
        }
    }

    fn put(&mut self, first: i64, span: Span) {
        match &span.state {
            State::Available | State::Unsent => _ = self.available.insert(first),
            State::Reserved => {}
            State::Locked { member, until } => {
                self.deadlines.insert((*until, first));
                self.holders.insert((member.clone(), first));
            }
            State::Dead { .. } => _ = self.dead.insert(first),
        }
        self.spans.insert(first, span);
    }

    fn take(&mut self, first: i64) -> Option<Span> {
        let span = self.spans.remove(&first)?;
        match &span.state {
            State::Available | State::Unsent => _ = self.available.remove(&first),
            State::Reserved => {}
            State::Locked { member, until } => {
                self.deadlines.remove(&(*until, first));
                self.holders.remove(&(member.clone(), first));
            }
            State::Dead { .. } => _ = self.dead.remove(&first),
        }
        Some(span)
    }
}

/// The answer to an acknowledgement without a lock.
pub(crate) const NOT_HELD: Fault = (
    ErrorCode::InvalidRecordState,
    "The member does not hold the record: it was acknowledged before, its lock has expired, or the partition has a new leader.",
);
