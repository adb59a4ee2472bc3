//! Checks the ACLs for client requests. No other code asks the authorizer.
//!
//! For each API, the table in `served.rs` lists the ACL operations that a client needs ([`Need`]). Three places enforce these
//! ACLs: `Broker::request` for the cluster, [`View::topic`] for topics, and `questions.rs` for groups and transactional ids. A
//! handler that needs a further ACL check calls [`View::allow`]. A handler that lists resources calls [`View::may`], to leave
//! out those that the client may not see.
//!
//! The broker caches the authorizer's decisions for each connection until the ACLs change. So the number of ACLs does not slow
//! down a producer. The audit log gets one line for each connection and topic, not one for each request. Administrative
//! changes, such as the deletion of a topic, bypass the cache, so the audit log gets each of them.
//!
//! Invariant: the broker's cache of ACL decisions takes at most [`DECISIONS_BYTES_MAX`] bytes. At that limit, the broker
//! empties the cache.

use super::dead_letter_settings::user::LetterUser;
use super::{View, served};
use crate::controller::{ClusterState, Refusal};
use crate::ids::ConnectionId;
use crate::limits::{ACCESS_NAME_BYTES_MAX, DECISIONS_BYTES_MAX};
use crate::protocol::{ApiKey, ErrorCode};
use crate::security::{
    AuditEvent, AuditEvents, AuditQueue, Audited, CLUSTER_NAME, Decision, Identity, Operation, Proof, Requester, ResourceType,
    SecuritySettings,
};
use crate::sorted::SortedMap;
use core::cell::RefCell;
use core::net::IpAddr;
use std::sync::Arc;

/// About the bytes of a remembered decision beside the name of its resource.
const DECISION_BYTES: usize = 64;

/// An API needs this operation on each resource of this type that its request names. If it lists two operations for one type,
/// either is enough.
pub type Need = (Operation, ResourceType);

/// The clients of a broker, their remembered decisions, and the events for the audit log.
#[derive(Debug)]
pub struct Gate {
    settings: Arc<SecuritySettings>,
    /// The users of PLAIN, whom the controller does not know.
    pub(crate) plain_users: crate::sorted::SortedSet<String>,
    /// A handler can't change the broker, but its questions leave traces here.
    memory: RefCell<Memory>,
}

#[derive(Debug, Default)]
struct Memory {
    clients: SortedMap<ConnectionId, Known>,
    /// The revision of the ACLs from which the decisions follow.
    revision: u64,
    bytes: usize,
    audit: AuditQueue,
}

#[derive(Debug)]
struct Known {
    identity: Option<Arc<Identity>>,
    address: Option<IpAddr>,
    requester: Option<Arc<Requester>>,
    /// Whether the broker has had its password. A connection outlives the deletion of its user.
    had_password: bool,
    decisions: SortedMap<Need, SortedMap<String, bool>>,
    bytes: usize,
}

impl Gate {
    /// A gate without clients.
    #[must_use]
    pub fn new(settings: SecuritySettings) -> Gate {
        Gate { settings: Arc::new(settings), plain_users: Default::default(), memory: RefCell::default() }
    }

    /// The settings.
    #[must_use]
    pub fn settings(&self) -> &Arc<SecuritySettings> {
        &self.settings
    }

    /// Notes who sends the next request of a connection. A client may authenticate again, and have other groups then.
    pub(crate) fn meet(&mut self, connection: ConnectionId, identity: Option<Arc<Identity>>, address: Option<IpAddr>) {
        if identity.is_none() && !self.settings.has_authorizer && !self.settings.audits {
            return;
        }
        let is_same = |known: &Known| known.identity == identity && known.address == address;
        if !self.memory.get_mut().clients.get(&connection).is_some_and(is_same) {
            self.forget(connection);
            let known = Known { identity, address, requester: None, had_password: false, decisions: SortedMap::new(), bytes: 0 };
            self.memory.get_mut().clients.insert(connection, known);
        }
    }

    /// Forgets a closed connection.
    pub(crate) fn forget(&mut self, connection: ConnectionId) {
        let memory = self.memory.get_mut();
        memory.bytes -= memory.clients.remove(&connection).map_or(0, |known| known.bytes);
    }

    /// Takes out the events for the audit log.
    pub(crate) fn take_audit(&mut self, now: crate::time::Instant) -> AuditEvents {
        self.memory.get_mut().audit.take(now)
    }
}

impl Memory {
    /// The client of a connection, without decisions that may be wrong by now.
    fn client(&mut self, connection: ConnectionId, cluster: &ClusterState) -> Option<&mut Known> {
        if self.revision != cluster.acl_revision() || self.bytes + DECISION_BYTES + ACCESS_NAME_BYTES_MAX > DECISIONS_BYTES_MAX {
            (self.revision, self.bytes) = (cluster.acl_revision(), 0);
            for known in self.clients.values_mut() {
                (known.requester, known.decisions, known.bytes) = (None, SortedMap::new(), 0);
            }
        }
        self.clients.get_mut(&connection)
    }
}

impl View<'_> {
    /// Whether the broker checks ACLs.
    #[must_use]
    pub fn has_authorizer(&self) -> bool {
        self.gate.settings.has_authorizer
    }

    /// The client's address.
    pub(crate) fn address(&self) -> Option<IpAddr> {
        self.gate.memory.borrow().clients.get(&self.client?.0)?.address
    }

    /// The client, if it has authenticated.
    #[must_use]
    pub fn identity(&self) -> Option<Arc<Identity>> {
        self.gate.memory.borrow().clients.get(&self.client?.0)?.identity.clone()
    }

    /// The client as the authorizer sees it. `None` without an authorizer, and for the broker's own questions.
    #[must_use]
    pub fn requester(&self) -> Option<Arc<Requester>> {
        let (connection, _) = self.client.filter(|_| self.has_authorizer())?;
        let mut memory = self.gate.memory.borrow_mut();
        let Known { identity, address, requester, had_password, .. } = memory.client(connection, self.cluster)?;
        *had_password |= requester.is_none() && self.has_password(identity.as_deref());
        let new =
            || Arc::new(Requester::new(self.gate.settings.clone(), self.cluster.access().acls(), identity.as_deref(), *address));
        Some(requester.get_or_insert_with(new).clone())
    }

    /// Whether this broker has a password of this user, for SCRAM or PLAIN.
    pub(super) fn has_password(&self, identity: Option<&Identity>) -> bool {
        let name = identity.and_then(|identity| identity.principal.strip_prefix("User:"));
        name.is_some_and(|name| self.cluster.access().logins().users.contains_key(name) || self.gate.plain_users.contains(name))
    }

    /// The client, for checks after it has gone.
    pub(super) fn letter_user(&self) -> LetterUser {
        let memory = self.gate.memory.borrow();
        let known = self.client.and_then(|(connection, _)| memory.clients.get(&connection));
        let identity = known.and_then(|known| known.identity.as_deref());
        let anonymous =
            || Identity { principal: Identity::principal_of(None).to_owned(), groups: Vec::new(), proof: Proof::None };
        LetterUser {
            identity: identity.cloned().unwrap_or_else(anonymous),
            address: known.and_then(|known| known.address),
            had_password: known.is_some_and(|known| known.had_password) || self.has_password(identity),
        }
    }

    /// Whether a user without a connection may do an operation on a topic.
    pub(super) fn allows_absent(&self, user: &LetterUser, operation: Operation, topic: &str) -> bool {
        let acls = self.cluster.access().acls();
        let requester = || Requester::new(self.gate.settings.clone(), acls, Some(&user.identity), user.address);
        !self.has_authorizer() || requester().decide(acls, operation, ResourceType::Topic, topic).is_allowed()
    }

    /// Checks what the table says that this API needs on a resource of this type.
    ///
    /// # Errors
    /// Kafka's authorization error for the type.
    #[inline]
    pub fn require(&self, kind: ResourceType, name: &str) -> Result<(), ErrorCode> {
        match self.client {
            Some((_, api)) if self.has_authorizer() => self.require_for(api, kind, name),
            Some(_) | None => Ok(()),
        }
    }

    fn require_for(&self, api: ApiKey, kind: ResourceType, name: &str) -> Result<(), ErrorCode> {
        let needs = served(api).expect("the broker decodes only APIs that it serves").needs;
        let mut operations = needs.iter().filter(|(_, of)| *of == kind).map(|(operation, _)| *operation);
        let Some(first) = operations.next() else { return Ok(()) };
        self.allow(operations.find(|other| self.may(*other, kind, name)).unwrap_or(first), kind, name)
    }

    /// Checks one operation, and tells the audit log.
    ///
    /// # Errors
    /// Kafka's authorization error for the type.
    pub fn allow(&self, operation: Operation, kind: ResourceType, name: &str) -> Result<(), ErrorCode> {
        let Some((connection, _)) = self.client.filter(|_| self.has_authorizer()) else { return Ok(()) };
        let remembered = {
            let mut memory = self.gate.memory.borrow_mut();
            memory.client(connection, self.cluster).and_then(|known| known.decisions.get(&(operation, kind))?.get(name).copied())
        };
        if remembered.unwrap_or_else(|| self.decide(connection, operation, kind, name)) { Ok(()) } else { Err(denial(kind)) }
    }

    /// The same, unless the client may do the operation on the whole cluster.
    ///
    /// # Errors
    /// As [`View::allow`].
    pub fn allow_or_on_cluster(&self, operation: Operation, kind: ResourceType, name: &str) -> Result<(), ErrorCode> {
        let requester = self.requester();
        let acls = self.cluster.access().acls();
        match requester.map(|requester| requester.decide(acls, operation, ResourceType::Cluster, CLUSTER_NAME)) {
            Some(decision) if decision.is_allowed() => {
                self.audit_decision(operation, kind, name, decision).then_some(()).ok_or(denial(kind))
            }
            Some(_) | None => self.allow(operation, kind, name),
        }
    }

    /// Checks that the client is a super user. Without an authorizer, each client is one.
    pub(crate) fn require_super_user(&self) -> Result<(), Refusal> {
        if self.has_authorizer() { self.require_listed_super_user() } else { Ok(()) }
    }

    /// Checks that `super.users` names the client, and tells the audit log of a denial.
    pub(crate) fn require_listed_super_user(&self) -> Result<(), Refusal> {
        let identity = self.identity();
        let principal = Identity::principal_of(identity.as_deref());
        if self.gate.settings.super_users.iter().any(|user| user == principal) {
            return Ok(());
        }
        self.audit_decision(Operation::All, ResourceType::Cluster, CLUSTER_NAME, Decision::NoAclAllows);
        Err(Refusal::new(ErrorCode::ClusterAuthorizationFailed, "This needs a user that super.users names."))
    }

    /// Whether the client may do an operation. The audit log does not hear of it: this is for listings.
    #[must_use]
    pub fn may(&self, operation: Operation, kind: ResourceType, name: &str) -> bool {
        let decide =
            |requester: Arc<Requester>| requester.decide(self.cluster.access().acls(), operation, kind, name).is_allowed();
        self.client.is_none() || !self.has_authorizer() || self.requester().is_some_and(decide)
    }

    /// The *authorized operations* of a response: one bit for each operation that the client may do.
    #[must_use]
    pub fn operations(&self, kind: ResourceType, name: &str) -> i32 {
        kind.operations()
            .iter()
            .filter(|operation| self.may(**operation, kind, name))
            .map(|operation| 1 << *operation as i32)
            .sum()
    }

    /// Tells the audit log. Returns `false` for a change that it has no room for: the broker must not make that change.
    pub(crate) fn audit(&self, what: impl FnOnce() -> Audited) -> bool {
        let Some((connection, api)) = self.client.filter(|_| self.gate.settings.audits) else { return true };
        let Memory { clients, audit, .. } = &mut *self.gate.memory.borrow_mut();
        clients.get(&connection).is_some_and(|known| {
            let principal = Identity::principal_of(known.identity.as_deref()).to_owned();
            audit.push(self.now.monotonic, AuditEvent { principal, address: known.address, api, what: what() })
        })
    }

    fn decide(&self, connection: ConnectionId, operation: Operation, kind: ResourceType, name: &str) -> bool {
        use Operation::{IdempotentWrite, Write};
        let (Some(requester), acls) = (self.requester(), self.cluster.access().acls()) else { return false };
        let mut decision = requester.decide(acls, operation, kind, name);
        if operation == IdempotentWrite && !decision.is_allowed() {
            decision = requester.decide_any_topic(acls, Write);
        }
        if !self.audit_decision(operation, kind, name, decision) {
            return false;
        }
        let Memory { clients, bytes, .. } = &mut *self.gate.memory.borrow_mut();
        if let Some(known) =
            clients.get_mut(&connection).filter(|_| !operation.is_change() && name.len() <= ACCESS_NAME_BYTES_MAX)
        {
            known.decisions.entry((operation, kind)).or_default().insert(name.to_owned(), decision.is_allowed());
            known.bytes += DECISION_BYTES + name.len();
            *bytes += DECISION_BYTES + name.len();
        }
        decision.is_allowed()
    }

    fn audit_decision(&self, operation: Operation, resource_type: ResourceType, name: &str, decision: Decision<'_>) -> bool {
        self.audit(|| Audited::Decision {
            operation,
            resource_type,
            resource: name[..name.floor_char_boundary(ACCESS_NAME_BYTES_MAX)].to_owned(),
            is_allowed: decision.is_allowed(),
            rule: decision.to_string(),
        })
    }
}

fn denial(kind: ResourceType) -> ErrorCode {
    match kind {
        ResourceType::Topic => ErrorCode::TopicAuthorizationFailed,
        ResourceType::Group => ErrorCode::GroupAuthorizationFailed,
        ResourceType::Cluster => ErrorCode::ClusterAuthorizationFailed,
        ResourceType::TransactionalId => ErrorCode::TransactionalIdAuthorizationFailed,
        ResourceType::DelegationToken | ResourceType::User => ErrorCode::DelegationTokenAuthorizationFailed,
    }
}

/// An authorization error with Kafka's message.
pub(super) fn denied(error: ErrorCode) -> Refusal {
    let messages = [
        (ErrorCode::TopicAuthorizationFailed, "Topic authorization failed."),
        (ErrorCode::GroupAuthorizationFailed, "Group authorization failed."),
        (ErrorCode::ClusterAuthorizationFailed, "Cluster authorization failed."),
        (ErrorCode::TransactionalIdAuthorizationFailed, "Transactional Id authorization failed."),
    ];
    Refusal::new(error, messages.iter().find(|(code, _)| *code == error).map_or("", |(_, message)| message))
}

#[cfg(test)]
#[path = "gate_tests.rs"]
mod tests;
