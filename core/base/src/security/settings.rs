//! [`SecuritySettings`]: a broker's settings for authorization (such as `super.users`) and the audit log, and the SCRAM users of
//! a new cluster.

use super::{ScramCredential, ScramMechanism};

/// How a broker authorizes, and the users with which a cluster begins.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SecuritySettings {
    /// Whether the broker checks ACLs: `authorizer.class.name` is set.
    pub has_authorizer: bool,
    /// `super.users`: principals that may do everything.
    pub super_users: Vec<String>,
    /// `allow.everyone.if.no.acl.found`.
    pub allows_without_acl: bool,
    /// Whether the broker collects events for the audit log.
    pub audits: bool,
    /// `ottla.scram.first.users`. The controller creates them once, if the cluster has never had a SCRAM user.
    pub first_users: Vec<(String, ScramMechanism, ScramCredential)>,
}
