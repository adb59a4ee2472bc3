//! Forwards admin requests to the controller, and asks the controller to auto-create topics that a client needs.

use super::changes::Open;
use super::parking::Parked;
use super::work::Work;
use super::{Broker, StoreCheck};
use crate::api::View;
use crate::api::{ControllerJob, Notes, ReplyTo, find_coordinator, metadata};
use crate::controller::{ControllerRequest, NewTopic, auto_created_topic};
use crate::controller::{ControllerResponse, Refusal};
use crate::output::Outputs;
use crate::partition::Asker;
use crate::protocol::ErrorCode;
use crate::protocol::messages::find_coordinator::FindCoordinatorRequest;
use crate::protocol::messages::metadata::MetadataRequest;
use crate::security::Audited;
use crate::time::Now;
use core::net::IpAddr;

/// Milliseconds that the controller has for an automatic creation; the client asks again anyway.
const AUTO_CREATE_MS: i32 = 5_000;

impl Broker {
    /// Asks the controller and parks the request until the response comes. The controller keeps the client's deadline.
    pub(super) fn ask_controller(
        &mut self,
        now: Now,
        reply: ReplyTo,
        address: Option<IpAddr>,
        job: ControllerJob,
        out: &mut Outputs,
    ) {
        let Some((asked, notes)) = job.plan(&self.local.view_for(now, reply), reply, out) else { return };
        let changes = self.store_changes(&self.local.view_of(now, reply), &asked);
        if changes.is_empty() {
            self.submit_job(now, reply, address, job, (asked, notes), out);
        } else {
            self.control.store_checks.push_back(StoreCheck { changes, reply, address, job, notes });
        }
    }

    /// The rest of [`Broker::ask_controller`], for a request that has passed this broker's checks.
    pub(super) fn submit_job(
        &mut self,
        now: Now,
        mut reply: ReplyTo,
        address: Option<IpAddr>,
        job: ControllerJob,
        (asked, notes): (ControllerRequest, Notes),
        out: &mut Outputs,
    ) {
        let is_audited = |view: View<'_>| {
            let ControllerRequest::EditAccess(change) = &asked else { return true };
            change.edits.iter().all(|edit| view.audit(|| Audited::Change(edit.to_string())))
                && change.filters.iter().all(|filter| view.audit(|| Audited::Change(format!("remove ACLs that match {filter}"))))
        };
        let refusal = if !is_audited(self.local.view_of(now, reply)) {
            let message = "The audit log can't take so many changes at once. Send fewer.";
            Some(ControllerResponse::Verdict(Some(Refusal::new(ErrorCode::PolicyViolation, message))))
        } else {
            let is_throttled = !self.charge_mutations(now, &mut reply, &asked, out);
            is_throttled.then_some(ControllerResponse::Failed(ErrorCode::ThrottlingQuotaExceeded))
        };
        if let Some(refusal) = refusal {
            return job.respond(&View { notes: Some(&notes), ..self.local.view_for(now, reply) }, refusal, reply, out);
        }
        let number = self.parking.park(Parked { reply, deadline: None, work: Work::Admin(Box::new((job, notes))) });
        self.control.changes.open(number, Open::of_controller(&self.local.view_of(now, reply), address, &asked));
        self.local.controller.submit(now, asked, Some(Asker::Request { number, part: 0 }));
    }

    /// Answers a Metadata request, and creates the topics that it may create.
    pub(super) fn answer_metadata(&mut self, now: Now, reply: ReplyTo, request: &MetadataRequest, out: &mut Outputs) {
        let metadata::Answer { response, create } = metadata::respond(&self.local.view_for(now, reply), request);
        reply.answer(&response, out);
        if !create.is_empty() && self.charge_auto_creation(now, reply.connection, create.len()) {
            self.create_topics(now, create.iter().map(|name| &**name));
        }
    }

    /// Answers a FindCoordinator request, and creates the topic of the coordinators if there is none.
    pub(super) fn find_coordinator(&mut self, now: Now, reply: ReplyTo, request: &FindCoordinatorRequest, out: &mut Outputs) {
        let find_coordinator::Answer { response, create } = find_coordinator::respond(&self.local.view_for(now, reply), request);
        reply.answer(&response, out);
        self.create_topics(now, create.into_iter());
    }

    /// Creates topics that clients need. No request waits for that: clients ask again.
    pub(super) fn create_topics<'a>(&mut self, now: Now, names: impl Iterator<Item = &'a str>) {
        // The first controllers count before they have registered.
        let members = self.members(crate::ids::LogId::CONTROLLER);
        let brokers = || members.map_or(1, |all| all.brokers().filter(|id| self.cluster().takes_replicas(*id)).count().max(1));
        let topics: Vec<_> = names.map(|name| auto_created_topic(name, &self.settings, brokers())).collect();
        self.submit_topics(now, topics);
    }

    /// The same, for topics with their own partitions and settings.
    pub(super) fn submit_topics(&mut self, now: Now, topics: Vec<NewTopic>) {
        if !topics.is_empty() {
            let asked = ControllerRequest::CreateTopics { topics, validate_only: false, timeout_ms: AUTO_CREATE_MS };
            self.local.controller.submit(now, asked, Some(Asker::TopicsNeeded));
        }
    }
}
