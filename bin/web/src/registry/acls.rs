//! [`UserRights`]: the rights of one user of the registry, by a copy of the cluster's ACLs.

use crate::http::Caller;
use ottla_core::security::{Authorizer, CLUSTER_NAME, Identity, Operation, Proof, Requester, ResourceType};
use ottla_registry::{Right, Rights};
use std::sync::Arc;

/// A user, with the ACLs that decide.
pub(super) struct UserRights {
    principal: String,
    /// `None` if the broker checks no ACLs.
    acls: Option<(Arc<Authorizer>, Requester)>,
}

impl UserRights {
    pub(super) fn of(caller: &Caller, authorizer: Arc<Authorizer>) -> UserRights {
        let identity = Identity { principal: caller.principal.clone(), groups: caller.groups.clone(), proof: caller.proof };
        let identity = Some(&identity).filter(|identity| identity.proof != Proof::None);
        let acls = authorizer.settings.has_authorizer.then(|| {
            let requester = Requester::new(authorizer.settings.clone(), &authorizer.acls, identity, Some(caller.address));
            (authorizer, requester)
        });
        UserRights { principal: caller.principal.clone(), acls }
    }

    fn allows(&self, right: Right, kind: ResourceType, name: &str) -> bool {
        let operation = match right {
            Right::Read => Operation::Read,
            Right::Write => Operation::Write,
            Right::Delete => Operation::Delete,
            Right::DescribeConfigs => Operation::DescribeConfigs,
            Right::AlterConfigs => Operation::AlterConfigs,
        };
        self.acls
            .as_ref()
            .is_none_or(|(authorizer, requester)| requester.decide(&authorizer.acls, operation, kind, name).is_allowed())
    }
}

impl Rights for UserRights {
    fn principal(&self) -> &str {
        &self.principal
    }

    fn on_topic(&self, right: Right, topic: &str) -> bool {
        self.allows(right, ResourceType::Topic, topic)
    }

    fn on_cluster(&self, right: Right) -> bool {
        self.allows(right, ResourceType::Cluster, CLUSTER_NAME)
    }
}
