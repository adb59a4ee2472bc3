//! Carries verification requests from partition leaders to transaction coordinators, and carries the answers back (KIP-890).
//! `verification` decides when a leader asks.
//!
//! If a connection between brokers fails, a verification request or its answer may be lost. The partition leader then asks again.
//!
//! The verification messages are little-endian. A question has the byte 0, its number (u64), and the body of an
//! AddPartitionsToTxn request of version 5 for one transaction. An answer has the byte 1, the same number, and the body of the
//! response.

use super::Broker;
use crate::api::questions::Question;
use crate::api::verification::QUESTION_VERSION;
use crate::api::{View, add_partitions_to_txn};
use crate::coordinator::Caller;
use crate::coordinator::transaction::{self, Ask, Transactions};
use crate::ids::BrokerId;
use crate::output::Outputs;
use crate::protocol::messages::add_partitions_to_txn::{AddPartitionsToTxnRequest, AddPartitionsToTxnResponse};
use crate::protocol::{ErrorCode, Message, Reader, Writer};
use crate::raft::MessageKind;
use crate::sorted::SortedMap;
use crate::time::Now;
use bytes::{Buf, BufMut, Bytes, BytesMut};

const QUESTION: u8 = 0;
const ANSWER: u8 = 1;

/// Callers with this bit in their request number are leaders. No client's request has such a high number.
pub(super) const OF_LEADERS: u64 = 1 << 63;

/// Questions that a coordinator of this broker has not answered.
#[derive(Debug, Default)]
pub(crate) struct VerificationQuestions {
    number: u64,
    asked: SortedMap<u64, Asked>,
}

#[derive(Debug)]
struct Asked {
    from: BrokerId,
    question: u64,
    request: AddPartitionsToTxnRequest,
}

/// Whether a partition's leader asked, and not a client.
pub(super) fn is_verification(caller: Caller) -> bool {
    caller.request & OF_LEADERS != 0
}

impl Broker {
    /// Asks the coordinator of a transactional id. The answer goes to `Broker::transaction_answered`.
    pub(super) fn request_verification(
        &mut self,
        now: Now,
        question: u64,
        transactional_id: &str,
        request: &AddPartitionsToTxnRequest,
    ) {
        match self.local.view(now).coordinator_broker(transaction::TOPIC, transactional_id) {
            None => self.transaction_answered(now, question, Err(ErrorCode::CoordinatorNotAvailable)),

            Some(to) => self.send_message(to, MessageKind::Verification, message(QUESTION, question, request)),
        }
    }

    /// A question or an answer of another broker.
    pub(super) fn verification_message(&mut self, now: Now, from: BrokerId, mut message: Bytes, out: &mut Outputs) {
        let (Ok(kind), Ok(question)) = (message.try_get_u8(), message.try_get_u64_le()) else { return };
        let mut body = Reader::new(message);
        match kind {
            QUESTION => {
                if let Ok(request) = Message::decode(&mut body, QUESTION_VERSION) {
                    self.verify_for(now, Asked { from, question, request }, out);
                }
            }
            ANSWER => {
                if let Ok(response) = Message::decode(&mut body, QUESTION_VERSION) {
                    self.transaction_answered(now, question, errors_of(&response));
                }
            }
            _ => {}
        }
    }

    /// Asks a coordinator of this broker.
    fn verify_for(&mut self, now: Now, asked: Asked, out: &mut Outputs) {
        let view = View { version: QUESTION_VERSION, ..self.local.view(now) };
        let mut questions = add_partitions_to_txn::questions(&view, &asked.request);
        let Some((log_id, Question::Transaction(question))) = questions.pop().filter(|_| questions.is_empty()) else { return };
        match log_id {
            Ok(log_id) => {
                self.control.verification_questions.number += 1;
                let number = self.control.verification_questions.number;
                self.control.verification_questions.asked.insert(number, asked);
                let caller = Caller { request: OF_LEADERS | number, part: 0 };
                self.ask_coordinator::<Transactions>(now, log_id, caller, Ask { question, producer_id: None }, out);
            }
            Err(error) => self.send_answer(now, &asked, Err(error)),
        }
    }

    /// The coordinator answered a leader's question.
    pub(super) fn answer_verification(&mut self, now: Now, caller: Caller, answer: Result<transaction::Answer, ErrorCode>) {
        if let Some(asked) = self.control.verification_questions.asked.remove(&(caller.request & !OF_LEADERS)) {
            self.send_answer(now, &asked, answer);
        }
    }

    fn send_answer(&mut self, now: Now, asked: &Asked, answer: Result<transaction::Answer, ErrorCode>) {
        let view = View { version: QUESTION_VERSION, ..self.local.view(now) };
        let answers = vec![answer.map(crate::api::questions::Answer::Transaction)];
        let response = add_partitions_to_txn::respond(&view, &asked.request, answers);

        self.send_message(asked.from, MessageKind::Verification, message(ANSWER, asked.question, &response));
    }
}

/// The shard whose question a message answers.
pub(super) fn asking_shard(message: &[u8]) -> Option<u8> {
    message.strip_prefix(&[ANSWER])?.try_get_u64_le().ok().map(super::shards::shard_in)
}

fn message(kind: u8, question: u64, body: &impl Message) -> Bytes {
    let mut writer = Writer::new();
    body.encode(&mut writer, QUESTION_VERSION);
    let body = writer.finish_contiguous();
    let mut message = BytesMut::with_capacity(9 + body.len());
    message.put_u8(kind);
    message.put_u64_le(question);
    message.extend_from_slice(&body);
    message.freeze()
}

/// The error code of each partition, in their order.
fn errors_of(response: &AddPartitionsToTxnResponse) -> Result<Vec<ErrorCode>, ErrorCode> {
    let code = |code: i16| ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError);
    if response.error_code != 0 {
        return Err(code(response.error_code));
    }
    let topics = response.results_by_transaction.iter().flat_map(|transaction| &transaction.topic_results);
    Ok(topics.flat_map(|topic| &topic.results_by_partition).map(|of| code(of.partition_error_code)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker::rig::Rig;
    use crate::protocol::messages::add_partitions_to_txn::request;

    #[test]
    fn nothing_stays_of_another_brokers_questions() {
        let mut rig = Rig::new();
        let mut out = Outputs::default();
        let transaction = request::Transactions { transactional_id: "tx".into(), verify_only: true, ..Default::default() };
        for count in 0..3 {
            let transactions = vec![transaction.clone(); count];
            let asked = AddPartitionsToTxnRequest { transactions, ..AddPartitionsToTxnRequest::default() };
            rig.broker.verification_message(rig.now, BrokerId(2), message(QUESTION, 7, &asked), &mut out);
        }
        for damaged in [&b""[..], &[QUESTION, 1], &[QUESTION; 12], &[ANSWER; 12], &[9; 40]] {
            rig.broker.verification_message(rig.now, BrokerId(2), Bytes::copy_from_slice(damaged), &mut out);
        }
        assert!(rig.broker.control.verification_questions.asked.is_empty());
    }
}
