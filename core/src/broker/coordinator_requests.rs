//! Splits a request about groups or transactions into parts (*questions*), each for one coordinator. The broker answers the
//! request when all its parts are answered.
//!
//! If the transaction coordinator may need a new producer id for a request, the broker first gets one from the controller.

use super::Broker;
use super::changes::Changes;
use super::coordinator_work::{CoordinatorWork, Part};
use super::coordinators::{Coordinators, Kind, OfKind};
use super::parking::Parked;
use super::refused_joins::Joiner;
use super::sharing::{AwaitedEnds, Reset};
use super::verification_messages::{OF_LEADERS, is_verification};
use super::work::Work;
use crate::api::describe_share_group_offsets::OffsetsReport;
use crate::api::questions::{Answer, Question, Questions};
use crate::api::{CoordinatorJob, ReplyTo, alter_share_group_offsets};
use crate::controller::{ControllerRequest, ControllerResponse};
use crate::coordinator::group::{Client, Groups};
use crate::coordinator::transaction::{Producer, Transactions};
use crate::coordinator::{Caller, group, transaction};
use crate::ids::LogId;
use crate::output::Outputs;
use crate::partition::Asker;
use crate::protocol::ErrorCode;
use crate::time::Now;

impl Kind for Groups {
    const TOPIC: &'static str = group::TOPIC;

    fn of_kind(all: &mut Coordinators) -> &mut OfKind<Groups> {
        &mut all.groups
    }

    fn answered(
        broker: &mut Broker,
        now: Now,
        _log_id: LogId,
        caller: Caller,
        answer: Result<group::Answer, ErrorCode>,
        out: &mut Outputs,
    ) {
        if caller.request & OF_LEADERS != 0 {
            return broker.progress_answered(caller, answer);
        }
        broker.question_answered(now, caller, answer.map(Answer::Group), out);
    }
}

impl Kind for Transactions {
    const TOPIC: &'static str = transaction::TOPIC;

    fn of_kind(all: &mut Coordinators) -> &mut OfKind<Transactions> {
        &mut all.transactions
    }

    fn answered(
        broker: &mut Broker,
        now: Now,
        log_id: LogId,
        caller: Caller,
        answer: Result<transaction::Answer, ErrorCode>,
        out: &mut Outputs,
    ) {
        if is_verification(caller) {
            broker.answer_verification(now, caller, answer);
        } else if caller != Caller::BROKER {
            broker.question_answered(now, caller, answer.map(Answer::Transaction), out);
        } else if let Ok(transaction::Answer::Ending(ending)) = answer {
            broker.end_transaction(now, log_id, ending);
        }
    }
}

impl Broker {
    /// Asks the coordinators that a request needs.
    pub(super) fn ask_coordinators(
        &mut self,
        now: Now,
        reply: ReplyTo,
        client: &Client,
        job: Box<CoordinatorJob>,
        out: &mut Outputs,
    ) {
        let is_without_offsets = self.local.controller.state().topic(group::TOPIC).is_none();
        let questions = job.questions(&self.local.view_for(now, reply));
        let is_denied = || {
            matches!(
                questions[..],
                [(Err(ErrorCode::TransactionalIdAuthorizationFailed | ErrorCode::GroupAuthorizationFailed), _)]
            )
        };
        if is_without_offsets && matches!(*job, CoordinatorJob::AddOffsetsToTxn(_)) && !is_denied() {
            self.create_topics(now, core::iter::once(group::TOPIC));
        }
        if questions.is_empty() {
            return job.respond(&self.local.view_for(now, reply), Vec::new(), reply, out);
        }
        let open = alter_share_group_offsets::starts_to_check(&questions);
        if !open.is_empty() {
            return self.ask_for_ends(now, reply, AwaitedEnds::Alter(Reset { client: client.clone(), job, questions, open }));
        }
        self.ask_questions(now, reply, client, job, questions, out);
    }

    /// Parks a request, and gives its questions to their coordinators.
    pub(super) fn ask_questions(
        &mut self,
        now: Now,
        reply: ReplyTo,
        client: &Client,
        job: Box<CoordinatorJob>,
        mut questions: Questions,
        out: &mut Outputs,
    ) {
        if let Err(error) = crate::api::import_fence::check_offsets(&self.local.view_for(now, reply), client.id.as_deref(), &job)
        {
            questions.iter_mut().for_each(|(log_id, _)| *log_id = log_id.and(Err(error)));
        }
        let open = self.control.changes.is_change(reply.connection, &job).then(|| {
            let groups = questions.first().and_then(|(log_id, _)| self.groups(log_id.ok()?));
            Changes::of_groups(&self.local.view_of(now, reply), client.address, &job, groups)
        });
        let parts = questions.iter().map(|(log_id, _)| Part::Asked(log_id.unwrap_or_default())).collect();
        let work = Box::new(CoordinatorWork { joiner: Joiner::of(&job, client), job, missing: questions.len(), parts });
        let request = self.parking.park(Parked { reply, deadline: None, work: Work::Coordinators(work) });
        self.control.changes.open(request, open);
        for (part, (log_id, question)) in questions.into_iter().enumerate() {
            let caller = Caller { request, part };
            match (log_id, question) {
                (Err(error), _) => self.question_answered(now, caller, Err(error), out),
                (Ok(log_id), Question::Group(question)) => {
                    let ask = group::Ask { client: client.clone(), question };
                    self.ask_coordinator::<Groups>(now, log_id, caller, ask, out);
                }
                (Ok(log_id), Question::Transaction(question)) if question.needs_producer_id() => {
                    self.get_producer_id(now, caller, Some(Box::new((log_id, question))));
                }
                (Ok(log_id), Question::Transaction(question)) => {
                    let ask = transaction::Ask { question, producer_id: None };
                    self.ask_coordinator::<Transactions>(now, log_id, caller, ask, out);
                }
                (Ok(_), Question::ProducerId) => self.get_producer_id(now, caller, None),
            }
        }
    }

    /// Asks the controller for a new producer id.
    fn get_producer_id(&mut self, now: Now, caller: Caller, then: Option<Box<(LogId, transaction::Question)>>) {
        let Some(Parked { work: Work::Coordinators(work), .. }) = self.parking.get_mut(caller.request) else { return };
        work.parts[caller.part] = Part::NeedsProducerId(then);
        let asker = Asker::Request { number: caller.request, part: caller.part };
        self.local.controller.submit(now, ControllerRequest::AllocateProducerIds, Some(asker));
    }

    /// The controller gave a new producer id: asks the question that needs it.
    pub(super) fn producer_id_given(&mut self, now: Now, caller: Caller, response: &ControllerResponse, out: &mut Outputs) {
        let Some(Parked { work: Work::Coordinators(work), .. }) = self.parking.get_mut(caller.request) else { return };
        let part = &mut work.parts[caller.part];
        let ControllerResponse::ProducerIds { first, .. } = *response else {
            // Clients repeat the request after this error. A Kafka broker without a block of ids answers the same.
            return self.question_answered(now, caller, Err(ErrorCode::CoordinatorLoadInProgress), out);
        };
        let Part::NeedsProducerId(then) = part else { unreachable!("{part:?} needs no producer id") };
        let Some(then) = then.take() else {
            return self.question_answered(now, caller, Ok(Producer { id: first, epoch: 0 }.into()), out);
        };
        let (log_id, question) = *then;
        *part = Part::Asked(log_id);
        let ask = transaction::Ask { question, producer_id: Some(first) };
        self.ask_coordinator::<Transactions>(now, log_id, caller, ask, out);
    }

    /// A question has its answer: the client's request may be complete.
    fn question_answered(&mut self, now: Now, caller: Caller, answer: Result<Answer, ErrorCode>, out: &mut Outputs) {
        let Some(Parked { work: Work::Coordinators(work), .. }) = self.parking.get_mut(caller.request) else { return };
        work.parts[caller.part] = Part::Answered(answer);
        work.missing -= 1;
        if work.missing == 0
            && let Some(Parked { reply, work: Work::Coordinators(work), .. }) = self.parking.take(caller.request)
        {
            let CoordinatorWork { job, parts, joiner, .. } = *work;
            let answers = parts.into_iter().map(|part| match part {
                Part::Answered(answer) => answer,
                Part::Asked(_) | Part::NeedsProducerId(_) => unreachable!("{part:?} is not answered"),
            });
            let mut answers: Vec<_> = answers.collect();
            if let [Ok(Answer::Group(group::Answer::StreamsGroupHeartbeat(answer)))] = &mut answers[..] {
                self.create_streams_topics(now, reply, answer);
            }
            if let Some((joiner, answer)) = joiner.zip(answers.first()) {
                self.note_join(*joiner, answer);
            }
            self.control.changes.groups_answered(caller.request, self.local.controller.state(), &answers);
            if let CoordinatorJob::DescribeShareGroupOffsets(request) = &*job {
                let report = OffsetsReport::new(&self.local.view_for(now, reply), request, answers);
                return self.answer_with_share_lag(now, reply, report, out);
            }
            job.respond(&self.local.view_for(now, reply), answers, reply, out);
        }
    }

    /// The client of a request disconnected: no coordinator needs to answer it.
    pub(super) fn forget_questions(&mut self, request: u64, work: &CoordinatorWork) {
        self.control.changes.forget_request(request);
        for (part, log_id) in work.open() {
            self.control.coordinators.forget(log_id, Caller { request, part });
        }
    }
}
