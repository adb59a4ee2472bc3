//! [`Requester`]: a client as the authorizer sees it. It decides whether that client may do an operation.
//!
//! The authorizer decides on an operation by the first of these rules that applies:
//! 1. If the client is a super user, the operation is allowed. So is every operation of the schema registry on `_schemas`.
//! 2. If an ACL denies the operation, it is denied.
//! 3. If an ACL allows the operation, it is allowed. READ, WRITE, DELETE and ALTER also allow DESCRIBE, and ALTER_CONFIGS also
//!    allows DESCRIBE_CONFIGS.
//! 4. If the resource has no ACL at all, for any principal, `allow.everyone.if.no.acl.found` decides.
//! 5. Otherwise the operation is denied.
//!
//! An ACL applies to a client if it names the client's user, `User:*`, one of its OAuth groups, or one of its *roles*. A role is
//! a principal `Role:NAME` with ACLs of its own. To give a user or group the role, allow it the operation ALL on the USER
//! resource with the literal name `Role:NAME`. An ACL that denies this takes the role away. Roles are thus plain ACLs, which
//! Kafka's own tools can manage. A role can't include another role.
//!
//! Source: the behaviour of Kafka's `StandardAuthorizer`; KIP-679 for [`Requester::decide_any_topic`].

use super::acl::{Acl, Operation, PatternType, Permission, ResourceType, WILDCARD};
use super::acls::{Acls, ByPrincipal};
use super::{Identity, REGISTRY_PRINCIPAL, SCHEMAS_TOPIC, SecuritySettings};
use core::fmt;
use core::net::IpAddr;
use std::sync::Arc;

/// The beginning of a role's principal.
pub const ROLE: &str = "Role:";
/// The principal that stands for all clients.
const EVERYONE: &str = "User:*";

/// A client with all its principals. Its roles are as of the ACLs with which it was made.
#[derive(Clone, Debug)]
pub struct Requester {
    settings: Arc<SecuritySettings>,
    /// The user first.
    principals: Vec<String>,
    address: Option<IpAddr>,
}

/// The rule that decides.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Decision<'a> {
    /// Allowed by `super.users`.
    SuperUser,
    /// Allowed, because the schema registry uses its own topic.
    Registry,
    /// Allowed or denied by this ACL.
    Acl(&'a Acl),
    /// Allowed by `allow.everyone.if.no.acl.found`.
    NoAclAtAll,
    /// Denied, because no ACL allows it.
    NoAclAllows,
}

impl Decision<'_> {
    /// Whether the client may do the operation.
    #[must_use]
    pub fn is_allowed(self) -> bool {
        match self {
            Decision::SuperUser | Decision::Registry | Decision::NoAclAtAll => true,
            Decision::Acl(acl) => acl.permission == Permission::Allow,
            Decision::NoAclAllows => false,
        }
    }
}

impl fmt::Display for Decision<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Decision::SuperUser => out.write_str("super.users"),
            Decision::Registry => out.write_str("the schema registry owns this topic"),
            Decision::Acl(acl) => acl.fmt(out),
            Decision::NoAclAtAll => out.write_str("allow.everyone.if.no.acl.found"),
            Decision::NoAclAllows => out.write_str("no ACL allows it"),
        }
    }
}

impl Requester {
    /// Looks up the roles of a client.
    #[must_use]
    pub fn new(settings: Arc<SecuritySettings>, acls: &Acls, identity: Option<&Identity>, address: Option<IpAddr>) -> Requester {
        let groups = identity.into_iter().flat_map(|identity| identity.groups.iter().cloned());
        let principals = [Identity::principal_of(identity), EVERYONE].map(str::to_owned).into_iter().chain(groups).collect();
        let mut requester = Requester { settings, principals, address: address.map(|address| address.to_canonical()) };
        let roles =
            acls.names_from(ResourceType::User, PatternType::Literal, ROLE).take_while(|(name, _)| name.starts_with(ROLE));
        let own = roles.filter(|(_, grants)| requester.decide_among(&[grants], Operation::All).is_allowed());
        let own: Vec<String> = own.map(|(role, _)| role.clone()).collect();
        requester.principals.extend(own);
        requester
    }

    /// Its roles, as principals.
    pub fn roles(&self) -> impl Iterator<Item = &str> {
        self.principals.iter().map(String::as_str).filter(|principal| principal.starts_with(ROLE))
    }

    /// Decides one operation on one resource.
    #[must_use]
    pub fn decide<'a>(&self, acls: &'a Acls, operation: Operation, kind: ResourceType, name: &str) -> Decision<'a> {
        if self.settings.super_users.contains(&self.principals[0]) {
            return Decision::SuperUser;
        }
        if self.principals[0] == REGISTRY_PRINCIPAL && (kind, name) == (ResourceType::Topic, SCHEMAS_TOPIC) {
            return Decision::Registry;
        }
        if (kind, name) == (ResourceType::Topic, super::STANDBY_TOPIC) {
            return Decision::NoAclAllows;
        }
        let covering = acls.covering(kind, name);
        if covering.is_empty() && self.settings.allows_without_acl {
            return Decision::NoAclAtAll;
        }
        self.decide_among(&covering, operation)
    }

    /// Decides whether there is a topic, present or future, on which the client may do the operation.
    #[must_use]
    pub fn decide_any_topic<'a>(&self, acls: &'a Acls, operation: Operation) -> Decision<'a> {
        // No topic has the character 0 in its name, so only the prefix itself and shorter ones cover such a name.
        let unnamed = self.decide(acls, operation, ResourceType::Topic, "\0");
        let names = [(PatternType::Literal, ""), (PatternType::Prefixed, "\0")].into_iter().flat_map(|(pattern, end)| {
            let own = acls.names_from(ResourceType::Topic, pattern, "").filter(|(_, rules)| self.own(rules).next().is_some());
            own.map(move |(name, _)| format!("{name}{end}"))
        });
        let named = names.map(|name| self.decide(acls, operation, ResourceType::Topic, &name));
        [unnamed].into_iter().chain(named).find(|decision| decision.is_allowed()).unwrap_or(unnamed)
    }

    fn decide_among<'a>(&self, places: &[&'a ByPrincipal], operation: Operation) -> Decision<'a> {
        let mut decision = Decision::NoAclAllows;
        for acl in places.iter().flat_map(|rules| self.own(rules)) {
            let is_named = acl.operation == operation || acl.operation == Operation::All;
            match acl.permission {
                Permission::Deny if is_named => return Decision::Acl(acl),
                Permission::Allow if !decision.is_allowed() && (is_named || implies(acl.operation, operation)) => {
                    decision = Decision::Acl(acl);
                }
                Permission::Allow | Permission::Deny => {}
            }
        }
        decision
    }

    /// The ACLs for this client's principals and address.
    fn own<'a>(&self, rules: &'a ByPrincipal) -> impl Iterator<Item = &'a Acl> {
        let is_here = |host: &str| host.parse::<IpAddr>().is_ok_and(|host| Some(host.to_canonical()) == self.address);
        let of_principals = self.principals.iter().filter_map(|principal| rules.get(principal)).flatten();
        of_principals.filter(move |acl| acl.host == WILDCARD || is_here(&acl.host))
    }
}

/// Whether an ACL that allows one operation allows the other one, too.
fn implies(allowed: Operation, asked: Operation) -> bool {
    use Operation::{Alter, AlterConfigs, Delete, Describe, DescribeConfigs, Read, Write};
    matches!((allowed, asked), (Read | Write | Delete | Alter, Describe) | (AlterConfigs, DescribeConfigs))
}

#[cfg(test)]
#[path = "requester_tests.rs"]
mod tests;
