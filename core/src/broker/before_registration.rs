//! Holds client requests until the broker has registered with the controller.
//!
//! Right after startup, a broker has not applied the metadata log. It would not know existing topics, and would answer with old
//! settings. Kafka's broker opens its port only after it has caught up. Ottla's broker accepts connections at once, answers
//! ApiVersions, and holds all other requests until it has registered with the controller. The registration is a record in the
//! metadata log, so a broker that has applied it also has all earlier metadata.
//!
//! The broker holds client requests that arrive before it has registered with the controller, at most [`HELD_REQUESTS_MAX`] of
//! them. After the registration, it handles them in the order of their arrival, across all connections.
//!
//! Source: `BrokerServer.startup` of Kafka, which waits for the initial catch-up and the unfencing before it enables requests.

use super::Broker;
use crate::api::{Ask, ClientRequest};
use crate::config::is_of_trust_store;
use crate::ids::{ConnectionId, RequestNumber};
use crate::limits::HELD_REQUESTS_MAX;
use crate::output::{Output, Outputs};
use crate::security::Proof;
use crate::time::Now;
use std::collections::VecDeque;

/// Requests that wait for the registration.
#[derive(Debug, Default)]
pub(crate) struct BeforeRegistration {
    is_open: bool,
    requests: VecDeque<(ConnectionId, RequestNumber, ClientRequest)>,
}

impl BeforeRegistration {
    /// Whether the broker has registered and answers clients.
    pub(super) fn is_open(&self) -> bool {
        self.is_open
    }

    /// How many wait.
    pub(crate) fn len(&self) -> usize {
        self.requests.len()
    }

    /// The relations of the module doc.
    ///
    /// # Panics
    /// When one is broken.
    pub(crate) fn check_invariants(&self) {
        assert!(self.requests.len() <= HELD_REQUESTS_MAX, "{} requests are held", self.requests.len());
        assert!(!self.is_open || self.requests.is_empty(), "requests are held although the doors are open");
    }

    /// Drops the requests of a closed connection.
    pub(super) fn drop_connection(&mut self, connection: ConnectionId) {
        self.requests.retain(|(of, _, _)| *of != connection);
    }
}

impl Broker {
    /// Decides a request, or holds it until the broker has registered.
    pub(super) fn decide_or_hold(
        &mut self,
        now: Now,
        connection: ConnectionId,
        number: RequestNumber,
        request: ClientRequest,
        out: &mut Outputs,
    ) {
        if self.before_registration.is_open || matches!(request.ask, Ask::ApiVersions(_)) {
            self.request(now, connection, number, request, out);
        } else if self.is_stopping() {
            out.push(Output::Close { connection, number, reason: "the broker stops before it knows the cluster" });
        } else if self.before_registration.requests.len() >= HELD_REQUESTS_MAX {
            out.push(Output::Close { connection, number, reason: "too many requests before the broker knows the cluster" });
        } else {
            self.before_registration.requests.push_back((connection, number, request));
        }
    }

    /// Decides the held requests once the broker has registered. Later requests are decided at once.
    pub(super) fn release_held(&mut self, now: Now, out: &mut Outputs) {
        if self.before_registration.is_open || !self.local.controller.is_registered() {
            return;
        }
        self.before_registration.is_open = true;
        let has_other_trust = self.dynamic_settings().is_some_and(|own| own.keys().any(|name| is_of_trust_store(name)));
        for (connection, number, request) in std::mem::take(&mut self.before_registration.requests) {
            if has_other_trust && request.identity.as_ref().is_some_and(|identity| identity.proof == Proof::Certificate) {
                out.push(Output::Close {
                    connection,
                    number,
                    reason: "the broker has checked its certificate before it knew its trust store",
                });
            } else {
                self.request(now, connection, number, request, out);
            }
        }
    }

    /// A stopping broker closes the connections of held requests, so that their clients ask another broker.
    pub(super) fn refuse_held(&mut self, out: &mut Outputs) {
        for (connection, number, _) in std::mem::take(&mut self.before_registration.requests) {
            out.push(Output::Close { connection, number, reason: "the broker stops before it knows the cluster" });
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::broker::rig::Rig;
    use crate::input::Input;
    use crate::limits::HELD_REQUESTS_MAX;
    use crate::protocol::messages::api_versions::ApiVersionsRequest;
    use crate::protocol::messages::metadata::MetadataRequest;

    /// All topics.
    fn metadata() -> MetadataRequest {
        MetadataRequest { topics: None, ..MetadataRequest::default() }
    }

    /// A restarted broker whose disk hangs: it wins no election, so it can't register.
    fn restarted() -> Rig {
        let mut rig = Rig::new();
        rig.topic("orders", 1, &[]);
        rig.fsync_stalls = true;
        let rig = rig.restart_without_waiting();
        assert!(!rig.broker.local.controller.is_registered());
        rig
    }

    #[test]
    fn a_broker_that_started_anew_knows_its_topics_when_it_answers() {
        let mut rig = restarted();
        let asked = rig.send(&metadata(), 12);
        assert_eq!(rig.broker.before_registration.len(), 1);
        assert!(rig.answer::<MetadataRequest>(asked, 12).is_none());
        rig.release_fsyncs();
        rig.advance(1_000);
        let answer = rig.answer::<MetadataRequest>(asked, 12).expect("it is registered by now");
        assert_eq!(answer.topics.len(), 1);
        assert_eq!(rig.broker.before_registration.len(), 0);
    }

    #[test]
    fn api_versions_is_answered_at_once() {
        let mut rig = restarted();
        assert_eq!(rig.ask(&ApiVersionsRequest::default(), 0).error_code, 0);
    }

    #[test]
    fn one_request_too_many_closes_its_connection() {
        let mut rig = restarted();
        let asked: Vec<u64> = (0..HELD_REQUESTS_MAX).map(|_| rig.send(&metadata(), 12)).collect();
        assert!(rig.closed.is_empty());
        let refused = rig.send(&metadata(), 12);
        assert!(rig.closed.contains(&refused));
        rig.release_fsyncs();
        rig.advance(1_000);
        assert!(asked.into_iter().all(|number| rig.answer::<MetadataRequest>(number, 12).is_some()));
    }

    #[test]
    fn nothing_is_held_for_a_client_that_is_gone() {
        let mut rig = restarted();
        let asked = rig.send(&metadata(), 12);
        rig.close();
        assert_eq!(rig.broker.before_registration.len(), 0);
        rig.release_fsyncs();
        rig.advance(1_000);
        assert!(rig.answer::<MetadataRequest>(asked, 12).is_none());
    }

    #[test]
    fn a_stop_before_the_registration_closes_who_waits() {
        let mut rig = restarted();
        let asked = rig.send(&metadata(), 12);
        rig.step(Input::Stop);
        assert!(rig.closed.contains(&asked) && rig.is_stopped);
        let late = rig.send(&metadata(), 12);
        assert!(rig.closed.contains(&late));
    }
}
