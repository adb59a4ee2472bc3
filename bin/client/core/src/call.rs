//! Finds the coordinator of a group or of a transactional id, and repeats a request until it has a final answer.

use crate::{Backoff, Exchange, Failure, RequestId, Target};
use ottla_base::protocol::messages::find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse, response};
use ottla_base::protocol::{ApiKey, Request, Text};
use std::fmt::Debug;
use std::task::{Poll, ready};

/// The thing that a coordinator is responsible for.
#[derive(Clone, Debug)]
pub enum CoordinatorKey {
    /// A consumer group.
    Group(Text),
    /// A transactional id.
    Transaction(Text),
}

impl CoordinatorKey {
    /// The request that finds the coordinator.
    pub fn request(&self) -> FindCoordinatorRequest {
        let (key_type, _, key) = self.parts();
        FindCoordinatorRequest { key_type, coordinator_keys: vec![key.clone()], ..Default::default() }
    }

    /// The coordinator in the response.
    pub fn read(&self, response: FindCoordinatorResponse) -> Result<response::Coordinators, Failure> {
        let (_, kind, key) = self.parts();
        let about = || format!("the coordinator of {kind} {key}");
        let found = response.coordinators.into_iter().find(|found| found.key == *key);
        let found = found.ok_or_else(|| Failure::unmentioned(about()))?;
        Failure::check(found.error_code, found.error_message.as_ref(), about)?;
        Ok(found)
    }

    fn parts(&self) -> (i8, &str, &Text) {
        match self {
            CoordinatorKey::Group(key) => (0, "group", key),
            CoordinatorKey::Transaction(key) => (1, "transactional id", key),
        }
    }
}

/// One request at a time to a coordinator; by default, to any broker.
#[derive(Debug, Default)]
pub(crate) struct Call {
    key: Option<CoordinatorKey>,
    /// Known until a request fails.
    coordinator: Option<i32>,
    in_flight: Option<(ApiKey, RequestId)>,
    backoff: Backoff,
    /// Whether an attempt has got no answer. The broker may still get it, even after a later attempt.
    pub(crate) has_stray: bool,
}

impl Call {
    pub(crate) fn to(key: CoordinatorKey) -> Call {
        Call { key: Some(key), ..Call::default() }
    }

    /// Sends the request in a version up to `version_max`, and retries while `judge` finds a retriable error.
    pub(crate) fn poll<R: Request + Debug + Send + 'static, T>(
        &mut self,
        exchange: &mut Exchange,
        version_max: i16,
        request: R,
        judge: impl FnOnce(R::Response) -> Result<T, Failure>,
    ) -> Poll<Result<T, Failure>> {
        if !self.backoff.is_due(exchange) {
            return Poll::Pending;
        }
        let result = match ready!(self.poll_target(exchange)) {
            Ok(target) => {
                let answer: Result<R::Response, Failure> = ready!(self.poll_once(exchange, target, version_max, request));
                self.has_stray |= answer.is_err();
                answer.and_then(judge)
            }
            Err(failure) => Err(failure),
        };
        if result.is_err() {
            self.coordinator = None;
        }
        self.backoff.settle(exchange, result).map_or(Poll::Pending, Poll::Ready)
    }

    /// Gives up the present request. The broker may still get it.
    pub(crate) fn cancel(&mut self, exchange: &mut Exchange) {
        if let Some((_, id)) = self.in_flight.take() {
            exchange.forget(id);
        }
        self.backoff = Backoff::default();
    }

    fn poll_target(&mut self, exchange: &mut Exchange) -> Poll<Result<Target, Failure>> {
        if self.coordinator.is_none()
            && let Some(key) = self.key.clone()
        {
            let found = key.read(ready!(self.poll_once(exchange, Target::Any, i16::MAX, key.request()))?)?;
            exchange.outputs.brokers.insert(found.node_id, (found.host, found.port));
            self.coordinator = Some(found.node_id);
        }
        Poll::Ready(Ok(self.coordinator.map_or(Target::Any, Target::Broker)))
    }

    fn poll_once<R: Request + Debug + Send + 'static>(
        &mut self,
        exchange: &mut Exchange,
        target: Target,
        version_max: i16,
        request: R,
    ) -> Poll<Result<R::Response, Failure>> {
        if self.in_flight.is_some_and(|(key, _)| key != R::KEY) {
            self.cancel(exchange);
        }
        let (_, id) = *self.in_flight.get_or_insert_with(|| {
            let outgoing = exchange.send(target, request);
            outgoing.versions.1 = outgoing.versions.1.min(version_max);
            (R::KEY, outgoing.id)
        });
        let result = ready!(exchange.poll::<R>(id));
        self.in_flight = None;
        Poll::Ready(result)
    }
}
