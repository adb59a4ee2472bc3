//! Tells the network layer about credentials and connection quotas, and creates the first users of a cluster.
//!
//! SASL logins wait until the broker has registered with the controller and the cluster's first users exist. Only then does the
//! network layer get the credentials. Refusing an early login would look like a wrong password, and clients do not retry after
//! that.

use super::Broker;
use crate::controller::{ACCESS_LEVEL, AccessChange, ControllerRequest};
use crate::output::{Output, Outputs};

use crate::security::{AccessEdit, Authorizer, ConnectionRates, Logins, SecurityNews};
use crate::time::{Instant, Now};
use std::sync::Arc;

/// Milliseconds between two requests for the first users.
const FIRST_USERS_MS: u64 = 1_000;

/// The credentials and quotas that the broker has sent to its host.
#[derive(Debug, Default)]
pub(super) struct SecurityTold {
    revision: Option<u64>,
    logins: Option<Arc<Logins>>,
    rates: ConnectionRates,
    first_users_at: Instant,
}

impl Broker {
    /// If the ACLs have changed since that revision, no fetch waits for further records: its client may have lost the right to them.
    pub(super) fn end_waiting_after(&mut self, now: Now, acl_revision: u64) {
        if self.cluster().acl_revision() == acl_revision {
            return;
        }
        let parked: Vec<(u64, bool)> = self.parking.iter().map(|(number, parked)| (number, parked.deadline.is_some())).collect();
        for (number, is_waiting) in parked {
            self.end_share_waiting(number);
            if let Some(job) = self.parking.fetch_job(number) {
                job.spread.is_over = true;
                if is_waiting {
                    self.parking.set_deadline(number, now.monotonic);
                }
            }
        }
        self.end_spread_waiting();
    }

    /// Names the users of PLAIN. Only the host has their passwords.
    #[doc(hidden)]
    pub fn set_plain_users(&mut self, names: impl IntoIterator<Item = String>) {
        let names: crate::sorted::SortedSet<String> = names.into_iter().collect();
        self.set_in_all(|shard| shard.local.gate.plain_users.clone_from(&names));
    }

    /// The revision of the ACLs; `None` until the broker has registered, because its ACLs may be out of date until then.
    #[must_use]
    pub fn acl_revision(&self) -> Option<u64> {
        self.before_registration.is_open().then(|| self.local.controller.state().acl_revision())
    }

    /// Copies the ACLs. The cost grows with their number.
    #[must_use]
    pub fn authorizer(&self) -> Authorizer {
        let cluster = self.local.controller.state();
        Authorizer {
            settings: self.local.gate.settings().clone(),
            acls: cluster.access().acls().clone(),
            revision: cluster.acl_revision(),
        }
    }

    /// Tells the host what has changed in this round.
    pub(super) fn tell_security(&mut self, now: Now, out: &mut Outputs) {
        let (cluster, told) = (self.local.controller.state(), &mut self.control.security_told);
        let first_users = &self.config.security.first_users;
        if !self.before_registration.is_open() {
            return;
        }
        if !first_users.is_empty() && !cluster.has_had_users() && cluster.level() >= ACCESS_LEVEL {
            if now.monotonic >= told.first_users_at {
                told.first_users_at = now.monotonic.plus_ms(FIRST_USERS_MS);
                let edits = first_users
                    .iter()
                    .cloned()
                    .map(|(user, mechanism, one)| AccessEdit::SetCredential(user, mechanism, Some(one)));
                let change = AccessChange { edits: edits.collect(), filters: Vec::new(), is_first: true };
                self.local.controller.submit(now, ControllerRequest::EditAccess(change), None);
                self.run_controller(now, out);
            }
            return;
        }
        if told.revision.replace(cluster.access_revision()) == Some(cluster.access_revision()) {
            return;
        }
        let (logins, rates) = (cluster.access().logins(), cluster.access().quotas().connection_rates());
        if !told.logins.replace(logins.clone()).is_some_and(|before| Arc::ptr_eq(&before, logins)) {
            out.push(Output::Security(SecurityNews::Logins(logins.clone())));
        }
        if told.rates != rates {
            told.rates = rates.clone();
            out.push(Output::Security(SecurityNews::ConnectionRates(rates)));
        }
    }
}
