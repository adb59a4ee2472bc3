//! [`Transactions`]: all transactional ids whose records are in one partition of `__transaction_state`.
//!
//! Each transactional id has one timer. When it fires, the coordinator aborts a transaction that has timed out, resends the
//! markers of a commit or abort, or expires an unused id. So the coordinator never scans all ids. Kafka does scan, every
//! `transaction.abort.timed.out.transaction.cleanup.interval.ms`, and Ottla rounds timeouts up to a multiple of that interval to
//! behave alike.

use super::{Answer, Ask, Ending, Producer, Question, State, Transaction, end, init, listing, partitions, record};
use crate::coordinator::{Caller, Context, Coordinator, CoordinatorChange, CoordinatorRecord, Decision, Timers};
use crate::mutant::Mutant;
use crate::protocol::{ErrorCode, Text};
use crate::sorted::SortedMap;
use crate::time::Instant;

/// Milliseconds after which the broker is asked again for the markers of a transaction. It repeats lost messages itself; this is
/// for the case that it did not get the question.
const MARKERS_AGAIN_MS: u64 = 5_000;

/// Transactional ids with their states.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Transactions {
    ids: SortedMap<Text, Transaction>,
}

/// The result of a question about one transactional id.
#[derive(Debug)]
pub(super) struct Step {
    /// The new state of the transactional id.
    pub write: Option<Transaction>,
    /// The answer, once the new state is committed.
    pub answer: Result<Answer, ErrorCode>,
}

impl Step {
    pub fn answer(answer: Answer) -> Step {
        Step { write: None, answer: Ok(answer) }
    }

    pub fn refuse(error: ErrorCode) -> Step {
        Step { write: None, answer: Err(error) }
    }
}

impl Coordinator for Transactions {
    type Ask = Ask;
    type Answer = Answer;
    /// A timer for each transactional id.
    type Live = Timers<Text>;

    fn begin(&self, timers: &mut Timers<Text>, context: &Context<'_>) {
        for (id, transaction) in &self.ids {
            let is_forgotten = match transaction.state {
                State::Ongoing => context.mutant.is(Mutant::TimeoutNotLoaded),
                State::PrepareCommit | State::PrepareAbort => context.mutant.is(Mutant::DecisionNotLoaded),
                State::Empty | State::CompleteCommit | State::CompleteAbort => false,
            };
            if is_forgotten {
                continue;
            }
            let at = if transaction.state.is_ending() { context.now.monotonic } else { due(context, transaction) };
            timers.set(id.clone(), at);
        }
    }

    fn decide(&self, timers: &mut Timers<Text>, context: &Context<'_>, caller: Caller, ask: Ask) -> Decision<Answer> {
        let now_ms = context.now.wall.0;
        let mut changes = Vec::new();
        let (id, step) = match ask.question {
            Question::Init { transactional_id: id, timeout_ms, former } => {
                let known = self.ids.get(&id);
                let mut step = match ask.producer_id {
                    Some(id) => {
                        init::init(known, timeout_ms, former, Producer { id, epoch: context.first_producer_epoch }, now_ms)
                    }
                    None => Step::refuse(ErrorCode::CoordinatorLoadInProgress),
                };
                if let Some(next) = step.write.as_mut().filter(|next| next.state == State::PrepareAbort) {
                    if context.mutant.is(Mutant::EpochRaisedTwice) {
                        next.producer.epoch = next.producer.epoch.wrapping_add(1);
                    }
                    changes.push(CoordinatorChange::TransactionFenced { transactional_id: id.clone() });
                }
                (id, step)
            }
            Question::AddPartitions { transactional_id: id, producer, partitions, version } => {
                let step = partitions::add(self.ids.get(&id), context.cluster, producer, partitions, version, now_ms);
                (id, step)
            }
            Question::Verify { transactional_id: id, producer, partitions } => {
                let step = partitions::verify(self.ids.get(&id), context.cluster, producer, &partitions);
                (id, step)
            }
            Question::End(mut request) => {
                if context.mutant.is(Mutant::LateEndAccepted)
                    && let Some(known) = self.ids.get(&request.transactional_id)
                {
                    request.producer = known.producer;
                }
                let step = end::end(self.ids.get(&request.transactional_id), &request, ask.producer_id, now_ms);
                (request.transactional_id, step)
            }
            Question::Ended { transactional_id: id, producer } => {
                let ending = self.ids.get(&id).filter(|known| known.state.is_ending() && known.producer == producer);
                let write = ending.map(|ending| ending.next(now_ms).completed());
                (id, Step { write, answer: Ok(Answer::Noted) })
            }
            Question::Describe(id) => {
                let described = self.ids.get(&id).map(|known| listing::describe(id.clone(), known));
                let answer = described.map(Answer::Described).ok_or(ErrorCode::TransactionalIdNotFound);
                (id, Step { write: None, answer })
            }
            Question::List(filter) => {
                let listed = Answer::Listed(listing::list(self, &filter, now_ms));
                return Decision { answers: vec![(caller, Ok(listed))], ..Decision::default() };
            }
        };
        let mut decision = self.change(timers, context, id, step.write);
        decision.answers.push((caller, step.answer));
        decision.changes = changes;
        decision
    }

    fn next_deadline(timers: &Timers<Text>) -> Option<Instant> {
        timers.next_deadline()
    }

    fn expire(&self, timers: &mut Timers<Text>, context: &Context<'_>) -> Decision<Answer> {
        let Some(id) = timers.pop_due(context.now.monotonic) else { return Decision::default() };
        let Some(known) = self.ids.get(&id) else { return Decision::default() };
        let now_ms = context.now.wall.0;
        match known.state {
            State::Ongoing => {
                let change = CoordinatorChange::TransactionTimedOut { transactional_id: id.clone(), after_ms: known.timeout_ms };
                let mut next = known.fenced(now_ms);
                if context.mutant.is(Mutant::FencedWithoutEpoch) {
                    next.producer = known.producer;
                }
                Decision { changes: vec![change], ..self.change(timers, context, id, Some(next)) }
            }
            State::PrepareCommit | State::PrepareAbort => {
                timers.set(id.clone(), due(context, known));
                Decision { answers: vec![markers(&id, known)], ..Decision::default() }
            }
            State::Empty | State::CompleteCommit | State::CompleteAbort if is_expired(context, known) => {
                Decision { records: vec![record::encode(&id, None)], ..Decision::default() }
            }
            State::Empty | State::CompleteCommit | State::CompleteAbort => {
                timers.set(id, due(context, known));
                Decision::default()
            }
        }
    }

    fn forget(_timers: &mut Timers<Text>, _caller: Caller) {}

    fn replay(&mut self, record: &CoordinatorRecord) {
        match record::decode(record) {
            Some((id, Some(transaction))) => {
                self.ids.insert(id, transaction);
            }
            Some((id, None)) => {
                self.ids.remove(&id);
            }
            None => {}
        }
    }
}

impl Transactions {
    /// All transactional ids, ascending.
    pub fn iter(&self) -> impl Iterator<Item = (&Text, &Transaction)> {
        self.ids.iter()
    }

    /// Writes the new state of a transactional id, if there is one, and sets its timer.
    fn change(&self, timers: &mut Timers<Text>, context: &Context<'_>, id: Text, next: Option<Transaction>) -> Decision<Answer> {
        let Some(next) = next else { return Decision::default() };
        let records = vec![record::encode(&id, Some(&next))];
        let goes_on = next.state == State::Ongoing && self.ids.get(&id).is_some_and(|known| known.state == State::Ongoing);
        // The runtime refuses records for which the log has no room.
        if context.room.is_ok() && !goes_on {
            timers.set(id.clone(), due(context, &next));
        }
        let answers = if next.state.is_ending() { vec![markers(&id, &next)] } else { Vec::new() };
        Decision { records, answers, ..Decision::default() }
    }
}

/// Asks the broker for the markers of a transaction, once its end is committed.
fn markers(id: &Text, transaction: &Transaction) -> (Caller, Result<Answer, ErrorCode>) {
    let ending = Ending {
        transactional_id: id.clone(),
        producer: transaction.producer,
        is_commit: transaction.state == State::PrepareCommit,
        time_ms: transaction.updated_ms,
        partitions: transaction.partitions.iter().map(|(place, log_id)| (place.clone(), *log_id)).collect(),
    };
    (Caller::BROKER, Ok(Answer::Ending(ending)))
}

/// When the timer of a transactional id is due.
fn due(context: &Context<'_>, transaction: &Transaction) -> Instant {
    let (since, limit_ms, check) = match transaction.state {
        State::Ongoing => {
            let timeout_ms = i64::from(transaction.timeout_ms);
            (transaction.started_ms, timeout_ms, "transaction.abort.timed.out.transaction.cleanup.interval.ms")
        }
        State::PrepareCommit | State::PrepareAbort => return context.now.monotonic.plus_ms(MARKERS_AGAIN_MS),
        State::Empty | State::CompleteCommit | State::CompleteAbort => {
            let expiration_ms = context.number("transactional.id.expiration.ms");
            (transaction.updated_ms, expiration_ms, "transaction.remove.expired.transaction.cleanup.interval.ms")
        }
    };
    // The wall clock may have moved, and a record may have any time.
    let rest_ms = since.saturating_add(limit_ms).saturating_sub(context.now.wall.0).clamp(0, limit_ms.max(0));
    let at = context.now.monotonic.plus_ms(u64::try_from(rest_ms).unwrap_or(0));
    let interval_us = u64::try_from(context.number(check)).unwrap_or(0).max(1).saturating_mul(1_000);
    Instant(at.0.div_ceil(interval_us).saturating_mul(interval_us))
}

fn is_expired(context: &Context<'_>, transaction: &Transaction) -> bool {
    context.now.wall.0.saturating_sub(transaction.updated_ms) >= context.number("transactional.id.expiration.ms")
}
