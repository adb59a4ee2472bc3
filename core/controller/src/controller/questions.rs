//! Tracks this broker's unanswered requests to the active controller (*questions*), and says when to repeat each one or time it
//! out. The caller does the sending.
//!
//! Messages between brokers may be lost, repeated or late. So each question has an id that no other one ever has ([`RequestId`]),
//! and the broker that asks repeats it until the answer comes or the time is over. The asked broker recognises a repeated
//! question by its id.
//!
//! The active controller's answer may depend on a metadata record that this broker has not applied yet. The broker holds the
//! answer back until it has applied that record. So a client that gets the answer also finds the change on this broker.
//!
//! Invariant: each request to the active controller ends exactly once, with an answer or with a timeout.

use super::command::RequestId;
use crate::ids::Index;
use crate::sorted::SortedMap;
use crate::time::Instant;

/// Milliseconds after which a question without an answer is sent again: the message or its answer was lost.
const REPEAT_MS: u64 = 1000;
/// Milliseconds after which a question is sent again when the asked broker could not answer.
const REPEAT_SOON_MS: u64 = 100;

/// The open questions of this broker, each with the purpose of its answer.
#[derive(Debug)]
pub(super) struct Questions<Purpose, Question, Answer> {
    incarnation: u64,
    next_number: u64,
    open: SortedMap<u64, Open<Purpose, Question, Answer>>,
}

#[derive(Debug)]
struct Open<Purpose, Question, Answer> {
    purpose: Purpose,
    question: Question,
    bytes: usize,
    deadline: Instant,
    repeat_at: Instant,
    /// The answer, until this broker has applied the entry.
    answer: Option<(Index, Answer)>,
}

impl<Purpose, Question, Answer> Questions<Purpose, Question, Answer> {
    /// No questions yet of this life of the broker.
    pub(super) fn new(incarnation: u64) -> Self {
        Questions { incarnation, next_number: 0, open: SortedMap::new() }
    }

    /// Adds a question that takes so many bytes in a message.
    pub(super) fn ask(
        &mut self,
        now: Instant,
        purpose: Purpose,
        question: Question,
        bytes: usize,
        deadline: Instant,
    ) -> RequestId {
        let number = self.next_number;
        self.next_number += 1;
        self.open.insert(number, Open { purpose, question, bytes, deadline, repeat_at: now, answer: None });
        self.id(number)
    }

    /// The question, to be sent at once, and again after [`REPEAT_MS`].
    pub(super) fn repeat(&mut self, now: Instant, id: RequestId) -> Option<&Question> {
        let open = self.get_mut(id)?;
        open.repeat_at = now.plus_ms(REPEAT_MS);
        Some(&open.question)
    }

    /// The asked broker could not answer, so another one may soon.
    pub(super) fn repeat_soon(&mut self, now: Instant, id: RequestId) {
        if let Some(open) = self.get_mut(id) {
            open.repeat_at = open.repeat_at.min(now.plus_ms(REPEAT_SOON_MS));
        }
    }

    /// An answer that tells of entry `index` came. Returned if this broker has `applied` that much; else
    /// [`Questions::take_answered`] returns it.
    pub(super) fn answered(&mut self, id: RequestId, index: Index, answer: Answer, applied: Index) -> Option<(Purpose, Answer)> {
        let open = self.get_mut(id)?;
        if index > applied {
            open.answer.get_or_insert((index, answer));
            return None;
        }
        self.open.remove(&id.number).map(|open| (open.purpose, answer))
    }

    /// Takes out the answers that waited until this broker had `applied` so much, in the order of their questions.
    pub(super) fn take_answered(&mut self, applied: Index) -> Vec<(Purpose, Answer)> {
        let is_ready = |open: &Open<_, _, Answer>| open.answer.as_ref().is_some_and(|(index, _)| *index <= applied);
        let ready: Vec<u64> = self.open.iter().filter(|(_, open)| is_ready(open)).map(|(number, _)| *number).collect();
        let taken = ready.iter().filter_map(|number| self.open.remove(number));
        taken.filter_map(|open| Some((open.purpose, open.answer?.1))).collect()
    }

    /// Questions that have expired or must be repeated.
    pub(super) fn due(&self, now: Instant) -> Vec<RequestId> {
        self.open.iter().filter(|(_, open)| open.next_deadline() <= now).map(|(number, _)| self.id(*number)).collect()
    }

    /// Takes out a question whose time is over, with the answer if it came.
    pub(super) fn take_expired(&mut self, now: Instant, id: RequestId) -> Option<(Purpose, Option<Answer>)> {
        self.get_mut(id).filter(|open| open.deadline <= now)?;
        self.open.remove(&id.number).map(|open| (open.purpose, open.answer.map(|(_, answer)| answer)))
    }

    /// Questions without an answer.
    pub(super) fn unanswered(&self) -> Vec<RequestId> {
        self.open.iter().filter(|(_, open)| open.answer.is_none()).map(|(number, _)| self.id(*number)).collect()
    }

    /// When [`Questions::due`] has one.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.open.values().map(Open::next_deadline).min()
    }

    /// The purposes of all questions.
    pub(super) fn purposes(&self) -> impl Iterator<Item = &Purpose> {
        self.open.values().map(|open| &open.purpose)
    }

    /// How many questions are open.
    pub(super) fn len(&self) -> usize {
        self.open.len()
    }

    /// Bytes of all questions.
    pub(super) fn bytes(&self) -> usize {
        self.open.values().map(|open| open.bytes).sum()
    }

    fn id(&self, number: u64) -> RequestId {
        RequestId { incarnation: self.incarnation, number }
    }

    /// `None` also for a question of an earlier life of this broker.
    fn get_mut(&mut self, id: RequestId) -> Option<&mut Open<Purpose, Question, Answer>> {
        self.open.get_mut(&id.number).filter(|_| id.incarnation == self.incarnation)
    }
}

impl<Purpose, Question, Answer> Open<Purpose, Question, Answer> {
    /// A question with an answer only waits for this broker's own log.
    fn next_deadline(&self) -> Instant {
        if self.answer.is_some() { self.deadline } else { self.deadline.min(self.repeat_at) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Instant = Instant(1_000_000);

    fn one() -> (Questions<&'static str, &'static str, &'static str>, RequestId) {
        let mut questions = Questions::new(7);
        let id = questions.ask(START, "test", "how much?", 9, START.plus_ms(2_500));
        (questions, id)
    }

    #[test]
    fn a_question_is_repeated_until_its_time_is_over() {
        let (mut questions, id) = one();
        assert_eq!(questions.repeat(START, id), Some(&"how much?"));
        assert_eq!(questions.next_deadline(), Some(START.plus_ms(REPEAT_MS)));
        questions.repeat_soon(START, id);
        assert_eq!(questions.next_deadline(), Some(START.plus_ms(REPEAT_SOON_MS)));
        assert_eq!(questions.due(START.plus_ms(REPEAT_SOON_MS)), [id]);
        assert_eq!(questions.take_expired(START.plus_ms(2_499), id), None);
        assert_eq!(questions.take_expired(START.plus_ms(2_500), id), Some(("test", None)));
        assert_eq!((questions.len(), questions.repeat(START, id)), (0, None));
    }

    #[test]
    fn an_answer_waits_for_the_entry_that_it_tells_of() {
        let (mut questions, id) = one();
        assert_eq!(questions.answered(id, Index(5), "much", Index(4)), None);
        assert_eq!((questions.take_answered(Index(4)), questions.unanswered()), (vec![], vec![]));
        assert_eq!(questions.next_deadline(), Some(START.plus_ms(2_500)), "nothing to repeat");
        assert_eq!(questions.take_answered(Index(5)), [("test", "much")]);
        assert_eq!(questions.len(), 0);
    }

    #[test]
    fn an_answer_to_an_earlier_life_is_dropped() {
        let (mut questions, id) = one();
        let earlier = RequestId { incarnation: 6, ..id };
        assert_eq!(questions.answered(earlier, Index(1), "much", Index(4)), None);
        assert_eq!(questions.answered(id, Index(4), "little", Index(4)), Some(("test", "little")));
    }
}
