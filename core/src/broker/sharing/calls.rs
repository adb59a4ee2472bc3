//! A *call* is a question to the leader of a log, on this broker or another one. The broker repeats it at the pace of transaction
//! markers, and as soon as the log has another leader.
//!
//! Invariant: a call ends exactly once, unless its share partition cancels it. Its number is random, so that no answer to an
//! earlier process of this broker fits.

use super::message::{Answer, Message, Question};
use super::{Key, Timer};
use crate::broker::Broker;
use crate::broker::markers::{REPEAT_MS, RETRY_MS};
use crate::broker::shards::SHARD_BIT;
use crate::broker::verification_messages::OF_LEADERS;
use crate::coordinator::Caller;
use crate::coordinator::group::{self, Client, Groups, ProgressAction, ProgressByLog, ProgressQuestion};
use crate::ids::{BrokerId, LeaderEpoch, LogId};
use crate::output::Outputs;
use crate::protocol::{ErrorCode, Text};
use crate::raft::MessageKind;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Instant, Now};
use bytes::{Buf, Bytes};
use std::collections::VecDeque;

/// Milliseconds after which a response goes without a lag, and after which the broker looks at the dead-letter settings again.
const LAG_WAIT_MS: u64 = 2_000;
const LETTERS_WAIT_MS: u64 = 10_000;

/// The calls of this broker, and those that it is answering.
#[derive(Debug, Default)]
pub(super) struct Calls {
    open: SortedMap<u64, Call>,
    /// Messages wait here, so that no answer arrives in the middle of a question.
    pub(super) inbox: VecDeque<(BrokerId, Message)>,
    /// The caller and its number, by this broker's number.
    serving: SortedMap<u64, (BrokerId, u64)>,
    /// The same callers. The broker ignores a question that comes again while it works on it.
    callers: SortedSet<(BrokerId, u64)>,
}

#[derive(Debug)]
struct Call {
    log_id: LogId,
    question: Question,
    purpose: Purpose,
    began: Instant,
    /// The leader that has the question, and since when.
    sent: Option<((BrokerId, LeaderEpoch), Instant)>,
}

/// The use of an answer.
#[derive(Debug)]
pub(super) enum Purpose {
    Load(Key),
    Store { key: Key, stamp: u64, revision: u64 },
    Lag { request: u64 },
    Letters { key: Key, life: u64, offsets: Vec<i64> },
    Reminder(Key),
    Census(Text),
}

impl Broker {
    /// A number that no broker has used before, and not 0. It names the shard.
    pub(super) fn unique_number(&mut self, now: Now) -> u64 {
        let drawn =
            self.local.controller.draw(&[self.config.broker.peer(), now.wall.0.cast_unsigned(), self.sharing.next_number()]);
        u64::from(self.place().number) << SHARD_BIT | drawn >> (u64::BITS - SHARD_BIT) | 1
    }

    /// Begins a call, and returns its number.
    pub(super) fn call(&mut self, now: Now, log_id: LogId, question: Question, purpose: Purpose) -> u64 {
        let number = self.unique_number(now);
        self.sharing.calls.open.insert(number, Call { log_id, question, purpose, began: now.monotonic, sent: None });
        self.send_call(now, number);
        number
    }

    pub(super) fn cancel_call(&mut self, number: u64) {
        self.sharing.calls.open.remove(&number);
        self.sharing.timers.cancel(&Timer::Call(number));
    }

    /// Sends the question, unless the present leader has got it a moment ago.
    pub(super) fn send_call(&mut self, now: Now, number: u64) {
        // A repeated batch of letters needs its user's rights as much as the first attempt.
        let is_barred = self.sharing.calls.open.get(&number).is_some_and(|call| {
            matches!(&call.purpose, Purpose::Letters { key, .. } if call.began < now.monotonic && self.letter_route(now, key).is_err())
        });
        let Some(call) = self.sharing.calls.open.get_mut(&number) else { return };
        let wait_ms = match call.purpose {
            Purpose::Load(_) | Purpose::Store { .. } => u64::MAX,
            Purpose::Lag { .. } | Purpose::Reminder(_) | Purpose::Census(_) => LAG_WAIT_MS,
            Purpose::Letters { .. } if is_barred => 0,
            Purpose::Letters { .. } => LETTERS_WAIT_MS,
        };
        let view = self.local.view(now);
        if call.began.plus_ms(wait_ms) <= now.monotonic || view.cluster.partition_of(call.log_id).is_none() {
            return self
                .send_share_message(self.config.broker, Message::Answer { number, answer: Err(ErrorCode::RequestTimedOut) });
        }
        self.sharing.timers.set(Timer::Call(number), now.monotonic.plus_ms(RETRY_MS));
        let Some(leader) = view.hint(call.log_id) else { return };
        if call.sent.is_none_or(|(to, at)| to != leader || at.plus_ms(REPEAT_MS) <= now.monotonic) {
            call.sent = Some((leader, now.monotonic));
            let message = Message::Question { number, log_id: call.log_id, question: call.question.clone() };
            self.send_share_message(leader.0, message);
        }
    }

    fn send_share_message(&mut self, to: BrokerId, message: Message) {
        self.send_message(to, MessageKind::Share, message.encode());
    }

    /// A question or an answer of another broker.
    pub(in crate::broker) fn share_message(&mut self, from: BrokerId, bytes: Bytes) {
        self.sharing.calls.inbox.extend(Message::decode(bytes).map(|message| (from, message)));
    }

    pub(super) fn take_share_message(&mut self, now: Now, from: BrokerId, message: Message, out: &mut Outputs) {
        match message {
            Message::Answer { number, answer } => self.call_answered(now, number, answer, out),
            Message::Question { number, log_id, question } if self.sharing.calls.callers.insert((from, number)) => {
                let own = self.sharing.next_number();
                self.sharing.calls.serving.insert(own, (from, number));
                if let Err(error) = self.serve_call(now, own, log_id, question, out) {
                    self.answer_call(own, Err(error));
                }
            }
            Message::Question { .. } => {}
        }
    }

    fn serve_call(&mut self, now: Now, own: u64, log_id: LogId, question: Question, out: &mut Outputs) -> Result<(), ErrorCode> {
        let raft = self.local.replicas.group(log_id).filter(|raft| raft.is_serving()).ok_or(ErrorCode::NotLeaderOrFollower)?;
        let (group, action) = match question {
            Question::Load(key) => (key.group, ProgressAction::Load(key.log_id)),
            Question::Store { key, expected, progress } => {
                self.watch_letters(now, &progress);
                (key.group, ProgressAction::Store { log_id: key.log_id, expected, progress })
            }
            Question::Reminder(key) => {
                let cause = self.reminded(now, &Key { log_id, ..key })?;
                self.answer_call(own, Ok(cause));
                return Ok(());
            }
            Question::Census(key) => {
                let logs = self.logs_with_letters(log_id, &key.group)?;
                self.answer_call(own, Ok(logs));
                return Ok(());
            }
            Question::Letters(batch) => return self.append_letters(now, own, log_id, &batch),
            Question::End => {
                let start = self.local.partitions.get(log_id).map_or(0, |partition| partition.log_start(raft).0);
                self.answer_call(own, Ok([raft.high_watermark().0.to_be_bytes(), start.to_be_bytes()].concat().into()));
                return Ok(());
            }
        };
        let client = Client { version: 0, id: None, address: None, requester: None };
        let ask = group::Ask { client, question: group::Question::Progress(ProgressQuestion { group, action }) };
        self.ask_coordinator::<Groups>(now, log_id, Caller { request: OF_LEADERS | own, part: 0 }, ask, out);
        Ok(())
    }

    /// A group coordinator has answered the question of a partition's leader.
    pub(in crate::broker) fn progress_answered(&mut self, caller: Caller, answer: Result<group::Answer, ErrorCode>) {
        let states = answer.map(|answer| ProgressByLog::try_from(answer).expect("leaders ask only about progress"));
        let answer = states.map(|states| states.values().next().map_or_else(Bytes::new, |progress| progress.encode().into()));
        self.answer_call(caller.request & !OF_LEADERS, answer);
    }

    pub(super) fn answer_call(&mut self, own: u64, answer: Answer) {
        if let Some((from, number)) = self.sharing.calls.serving.remove(&own) {
            self.sharing.calls.callers.remove(&(from, number));
            self.send_share_message(from, Message::Answer { number, answer });
        }
    }

    fn call_answered(&mut self, now: Now, number: u64, answer: Answer, out: &mut Outputs) {
        let Some(call) = self.sharing.calls.open.remove(&number) else { return };
        if answer.as_ref().is_err_and(|error| error.is_retriable() && *error != ErrorCode::RequestTimedOut) {
            self.sharing.calls.open.insert(number, Call { sent: None, ..call });
            return;
        }
        self.cancel_call(number);
        match (call.purpose, answer) {
            (Purpose::Load(key), Ok(bytes)) => self.share_loaded(now, &key, &bytes, out),
            (Purpose::Store { key, stamp, revision }, Ok(_)) => self.share_stored(key, stamp, revision),
            (Purpose::Load(key) | Purpose::Store { key, .. }, Err(error)) => self.share_refused(&key, error),
            (Purpose::Lag { request }, answer) => {
                let log = answer.ok().and_then(|mut bytes| {
                    let end = bytes.try_get_i64().ok()?;
                    // The start follows the end, but not from a broker of an older release.
                    Some(bytes.try_get_i64().unwrap_or(0).max(0)..end)
                });
                self.log_end_known(now, request, call.log_id, log, out);
            }
            (Purpose::Reminder(key), answer) => self.reminder_answered(&key, answer),
            (Purpose::Census(group), answer) => self.census_answered(now, &group, call.began, answer),
            (Purpose::Letters { key, life, offsets }, answer) => self.letters_ended(now, &key, life, answer.map(|_| offsets)),
        }
    }
}
