//! [`StoreCheck`]: a request that changes key stores or trust stores waits until the shell has opened them.
//!
//! The core reads no files. So the shell takes each such request right after the step that brought it, and gives it back with its
//! refusals. The request has passed the ACLs by then: a client without them learns nothing about the broker's files.
//!
//! Source: Kafka `ConfigAdminManager.preprocess`.

use super::Broker;
use crate::api::{ControllerJob, Notes, ReplyTo, View};
use crate::config::{BrokerLayers, Change, ChangeFault, ConfigKind, Values, changed, store_setting, store_values};
use crate::controller::{ConfigChange, ConfigResource, ConfigTarget, ControllerRequest, Refusal};
use crate::ids::BrokerId;
use crate::output::Outputs;
use crate::protocol::ErrorCode;
use crate::security::Identity;
use crate::sorted::SortedMap;
use crate::time::Now;
use core::net::IpAddr;

/// What a client wants for the stores of one broker.
#[derive(Debug)]
pub struct StoreChange {
    /// That broker. On a controller's listener, it need not be this one.
    pub broker: BrokerId,
    /// Its dynamic settings of stores now.
    pub before: Values,
    /// The same after the change.
    pub after: Values,
    /// Whether the client is in `super.users`.
    pub is_of_super_user: bool,
    /// The reason why the change is not made, for the client.
    pub refusal: Option<String>,
}

/// A request that waits for the shell.
#[derive(Debug)]
pub struct StoreCheck {
    /// The shell sets the refusals.
    pub changes: Vec<StoreChange>,
    pub(super) reply: ReplyTo,
    pub(super) address: Option<IpAddr>,
    pub(super) job: ControllerJob,
    pub(super) notes: Notes,
}

impl Broker {
    /// This broker's dynamic settings; `None` until it has registered, because they may be out of date until then.
    #[must_use]
    pub fn dynamic_settings(&self) -> Option<&Values> {
        self.before_registration.is_open().then(|| self.cluster().configs(&ConfigResource::Broker(self.config.broker)))
    }

    /// Takes the oldest request that waits for the shell.
    pub fn take_store_check(&mut self) -> Option<StoreCheck> {
        self.control.store_checks.pop_front()
    }

    /// Goes on with such a request. The end of a round must follow, as after a step.
    pub fn stores_checked(&mut self, now: Now, check: StoreCheck, out: &mut Outputs) {
        let StoreCheck { changes, reply, address, job, mut notes } = check;
        let refusals: SortedMap<_, _> = changes.into_iter().filter_map(|one| Some((one.broker, one.refusal?))).collect();
        for (place, broker) in crate::api::alter_configs::brokers_of(&job).into_iter().enumerate() {
            if let Some(message) = broker.and_then(|broker| refusals.get(&broker)) {
                notes.refused.entry(place).or_insert_with(|| Refusal::new(ErrorCode::InvalidRequest, message.clone()));
            }
        }
        if let Some(planned) = job.plan(&View { notes: Some(&notes), ..self.local.view_for(now, reply) }, reply, out) {
            self.submit_job(now, reply, address, job, planned, out);
        }
    }

    /// The changes of stores in a request. Setting the present value counts, because it asks the broker to read the file again.
    pub(super) fn store_changes(&self, view: &View<'_>, asked: &ControllerRequest) -> Vec<StoreChange> {
        let ControllerRequest::AlterConfigs { changes, .. } = asked else { return Vec::new() };
        let identity = view.identity();
        let is_of_super_user =
            self.config.security.super_users.iter().any(|user| user == Identity::principal_of(identity.as_deref()));
        let mut found: Vec<StoreChange> = Vec::new();
        for ConfigChange { target, change } in changes {
            let ConfigTarget::Other(resource @ ConfigResource::Broker(broker)) = target else { continue };
            let current = view.cluster.configs(resource);
            let is_about_stores = match change {
                Change::Edit(edits) => edits.iter().any(|(name, _)| store_setting(name).is_some()),
                Change::Replace(values) => {
                    values.iter().map(|(name, _)| name).chain(current.keys()).any(|name| store_setting(name).is_some())
                }
            };
            if !is_about_stores {
                continue;
            }
            // The names 1 and 01 stand for one broker.
            if let Some(first) = found.iter_mut().find(|first| first.broker == *broker) {
                first.refusal = Some("Each resource must appear at most once.".to_owned());
                continue;
            }
            let (after, refusal) = match changed(ConfigKind::Broker, current, change, BrokerLayers::of_file(&view.settings.given))
            {
                Ok(values) => (store_values(&values), None),
                Err(ChangeFault::Config(message) | ChangeFault::Request(message)) => (Values::new(), Some(message)),
            };
            found.push(StoreChange { broker: *broker, before: store_values(current), after, is_of_super_user, refusal });
        }
        found
    }
}
