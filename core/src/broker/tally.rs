//! Handles requests to the *tally*, a minimal coordinator that only keeps counts. Only tests and the simulator use it, and
//! release builds omit this file.

use super::Broker;
use super::coordinators::{Coordinators, Kind, OfKind};
use super::parking::Parked;
use super::work::Work;
use crate::api::ReplyTo;
use crate::coordinator::Caller;
use crate::coordinator::tally::{self, Tally};
use crate::ids::{ConnectionId, ListenerId, LogId, RequestNumber};
use crate::output::{Output, Outputs};
use crate::protocol::ErrorCode;
use crate::time::Now;

impl Kind for Tally {
    const TOPIC: &'static str = tally::TOPIC;

    fn of_kind(all: &mut Coordinators) -> &mut OfKind<Tally> {
        &mut all.tally
    }

    fn answered(
        broker: &mut Broker,
        _now: Now,
        _log_id: LogId,
        caller: Caller,
        answer: Result<u64, ErrorCode>,
        out: &mut Outputs,
    ) {
        if let Some(Parked { reply, .. }) = broker.parking.take(caller.request) {
            answer_tally(&reply, answer, out);
        }
    }
}

impl Broker {
    /// A client asks the tally whose state is in partition 0 of its topic. As cheap as [`Broker::step`], and answered like a
    /// request.
    pub fn ask_tally(&mut self, now: Now, connection: ConnectionId, number: RequestNumber, ask: tally::Ask, out: &mut Outputs) {
        let reply = ReplyTo {
            connection,
            number,
            api: crate::protocol::ApiKey::ApiVersions,
            throttle_ms: 0,
            version: 0,
            correlation_id: 0,
            listener: ListenerId::default(),
        };
        let log_id = match self.local.view(now).coordinator(tally::TOPIC, "") {
            Ok(log_id) => log_id,
            Err(error) => return answer_tally(&reply, Err(error), out),
        };
        let request = self.parking.park(Parked { reply, deadline: None, work: Work::Tally(log_id) });
        self.ask_coordinator::<Tally>(now, log_id, Caller { request, part: 0 }, ask, out);
    }
}

fn answer_tally(reply: &ReplyTo, answer: Result<u64, ErrorCode>, out: &mut Outputs) {
    let frame = Some(vec![tally::encode_answer(answer)]);
    out.push(Output::Reply { connection: reply.connection, number: reply.number, frame });
}
