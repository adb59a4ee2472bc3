//! [`Exchange`]: the time and the responses that a host gives to machines, and the requests that they give to it.

use crate::{Failure, Notice};
use ottla_base::protocol::{ApiKey, Bytes, Request, Text, decode_response, encode_request};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::task::{Poll, ready};
use std::time::Duration;

/// The broker that must answer a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Target {
    /// Any broker.
    Any,
    /// The broker that Metadata names as controller.
    Controller,
    /// The broker with this id.
    Broker(i32),
}

/// Names a request within its exchange.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct RequestId(u64);

/// A request for the host to send. The host must [`Exchange::deliver`] one result for it: a failure if the answer is late.
#[derive(Debug)]
pub struct Outgoing {
    /// Its name.
    pub id: RequestId,
    /// Its broker.
    pub target: Target,
    /// Its API.
    pub key: ApiKey,
    /// The first and the last version that the host may choose.
    pub versions: (i16, i16),
    /// False for Produce with acks=0. The host sends these in order, and delivers an empty [`Response`] for each.
    pub has_response: bool,
    body: Box<dyn Body>,
}

trait Body: Debug + Send {
    fn frame(&self, version: i16, correlation_id: i32, client_id: &str) -> Vec<Bytes>;
}

impl<R: Request + Debug + Send> Body for R {
    fn frame(&self, version: i16, correlation_id: i32, client_id: &str) -> Vec<Bytes> {
        encode_request(self, version, correlation_id, client_id)
    }
}

impl Outgoing {
    /// Header and body, without the size.
    pub fn frame(&self, version: i16, correlation_id: i32, client_id: &str) -> Vec<Bytes> {
        self.body.frame(version, correlation_id, client_id)
    }
}

/// A broker's answer.
#[derive(Debug, Default)]
pub struct Response {
    /// The broker's address, for error messages.
    pub address: String,
    /// The version that the host chose.
    pub version: i16,
    /// Header and body, without the size.
    pub frame: Bytes,
}

/// The outputs that the client's state machines have handed to their host.
#[derive(Debug, Default)]
pub struct Outputs {
    /// Host and port of the brokers that responses have named.
    pub brokers: BTreeMap<i32, (Text, i32)>,
    /// Requests, which may all be in flight at once.
    pub requests: Vec<Outgoing>,
    /// Notices for the user.
    pub notices: Vec<Notice>,
}

/// The only link between machines and their host. A machine must stay with one exchange.
///
/// A host repeats four steps: [`Exchange::begin`], poll the machines, send [`Exchange::take_outputs`], and wait for a response
/// or for [`Exchange::wake_time`].
#[derive(Debug, Default)]
pub struct Exchange {
    now: Duration,
    patience: Duration,
    wake_time: Option<Duration>,
    sent: u64,
    /// The requests whose results a machine still wants.
    awaited: BTreeMap<RequestId, Option<Result<Response, Failure>>>,
    /// All partitions of a dead broker retry at once, and one notice is enough for them.
    quiet_until: Duration,
    pub(crate) outputs: Outputs,
}

impl Exchange {
    /// Begins a step. `now` counts from any fixed moment. Machines retry a request for up to `patience`.
    pub fn begin(&mut self, now: Duration, patience: Duration) {
        (self.now, self.patience, self.wake_time) = (now, patience, None);
    }

    /// Takes what the machines have handed over since the last call.
    pub fn take_outputs(&mut self) -> Outputs {
        std::mem::take(&mut self.outputs)
    }

    /// The time for the next step if no response comes before.
    pub fn wake_time(&self) -> Option<Duration> {
        self.wake_time
    }

    /// Gives the result of a request to its machine.
    pub fn deliver(&mut self, id: RequestId, result: Result<Response, Failure>) {
        if let Some(place) = self.awaited.get_mut(&id) {
            *place = Some(result);
        }
    }

    /// The time of this step.
    pub fn now(&self) -> Duration {
        self.now
    }

    /// Whether `time` has come. If not, the host makes another step by then.
    pub fn has_reached(&mut self, time: Duration) -> bool {
        if self.now < time {
            self.wake_time = Some(self.wake_time.map_or(time, |other| other.min(time)));
        }
        self.now >= time
    }

    /// Asks for the next step at once. A machine with much work lets its host carry requests in between.
    pub fn wake_now(&mut self) {
        self.wake_time = Some(self.now);
    }

    /// Drops the results of all requests so far. Call it after you have dropped their machines.
    pub fn forget_all(&mut self) {
        self.awaited.clear();
    }

    pub(crate) fn patience(&self) -> Duration {
        self.patience
    }

    /// Queues a request. The caller may still change its options.
    pub(crate) fn send<R: Request + Debug + Send + 'static>(&mut self, target: Target, request: R) -> &mut Outgoing {
        self.sent += 1;
        let (id, body) = (RequestId(self.sent), Box::new(request));
        self.awaited.insert(id, None);
        self.outputs.requests.push_mut(Outgoing { id, target, key: R::KEY, versions: versions(R::KEY), has_response: true, body })
    }

    pub(crate) fn poll_frame(&mut self, id: RequestId) -> Poll<Result<Response, Failure>> {
        let Some(result) = self.awaited.get_mut(&id).and_then(Option::take) else { return Poll::Pending };
        self.forget(id);
        Poll::Ready(result)
    }

    pub(crate) fn poll<R: Request>(&mut self, id: RequestId) -> Poll<Result<R::Response, Failure>> {
        let Response { address, version, frame } = ready!(self.poll_frame(id))?;
        Poll::Ready(decode_response(frame, version).map(|(_, body)| body).map_err(|error| Failure::unreadable(&address, error)))
    }

    /// Drops the result of a request, now or when it comes.
    pub(crate) fn forget(&mut self, id: RequestId) {
        self.awaited.remove(&id);
    }

    pub(crate) fn note_throttle(&mut self, ms: i32) {
        self.outputs.notices.extend((ms > 0).then_some(Notice::Throttled(ms)));
    }

    pub(crate) fn note_retry(&mut self, notice: Notice) {
        if self.now >= self.quiet_until {
            self.quiet_until = self.now.saturating_add(self.patience);
            self.outputs.notices.push(notice);
        }
    }
}

/// The first and the last version of an API that the client uses. From the next version on, these requests have topic ids instead of names
/// (KIP-516).
pub fn versions(key: ApiKey) -> (i16, i16) {
    // Newer versions of AddPartitionsToTxn are for brokers.
    const LAST: [(ApiKey, i16); 5] = [
        (ApiKey::Produce, 12),
        (ApiKey::Fetch, 12),
        (ApiKey::OffsetCommit, 9),
        (ApiKey::OffsetFetch, 9),
        (ApiKey::AddPartitionsToTxn, 3),
    ];
    // Older versions ask about one group only, in other fields. Kafka has newer ones since 3.0. After version 0 of
    // SaslHandshake, the login has no Kafka headers.
    const FIRST: [(ApiKey, i16); 4] =
        [(ApiKey::FindCoordinator, 4), (ApiKey::OffsetFetch, 8), (ApiKey::LeaveGroup, 3), (ApiKey::SaslHandshake, 1)];
    let of = |table: &[(ApiKey, i16)]| table.iter().find(|(other, _)| *other == key).map(|(_, version)| *version);
    (of(&FIRST).unwrap_or(key.versions().0), of(&LAST).unwrap_or(key.version_last_stable()))
}
