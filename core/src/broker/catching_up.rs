//! Asks the controller whether this broker's metadata is up to date, for group coordinators that have offsets of unknown topics.
//! `coordinator/group/unknown_topics.rs` has the rules.

use super::Broker;
use crate::controller::{ControllerRequest, ControllerResponse};
use crate::ids::LogId;
use crate::log::Members;
use crate::partition::Asker;
use crate::time::{Instant, Now};

const QUESTION: ControllerRequest = ControllerRequest::DescribeQuorum;

impl Broker {
    /// Sends the questions that are due. Each has its time as its number.
    pub(super) fn ask_about_unknown_topics(&mut self, now: Now) {
        if !self.cluster().has_forgotten_deletions() {
            return;
        }
        for (log_id, live) in self.control.coordinators.groups.runtime.lives_mut() {
            if live.unknown_topics.begin_question(self.local.controller.state(), now.monotonic) {
                self.local.controller.submit(now, QUESTION, Some(Asker::Coordinator { log_id, number: now.monotonic.0 }));
            }
        }
    }

    /// The controller has answered such a question.
    pub(super) fn told_about_unknown_topics(&mut self, now: Now, log_id: LogId, number: u64, response: &ControllerResponse) {
        let asked_at = Instant(number);
        // An answer waits until this broker has applied as much as the controller, but not beyond the timeout.
        let is_applied = now.monotonic < asked_at.plus_ms(QUESTION.timeout_ms());
        let quorum = if let ControllerResponse::Quorum(quorum) = response { is_applied.then_some(quorum) } else { None };
        let voters: Vec<_> = self.members(LogId::CONTROLLER).into_iter().flat_map(Members::settled_voters).collect();
        if let Some((_, live)) = self.control.coordinators.groups.runtime.lives_mut().find(|(other, _)| *other == log_id) {
            live.unknown_topics.answered(asked_at, quorum, &voters);
        }
    }
}
