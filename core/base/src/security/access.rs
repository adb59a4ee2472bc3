//! [`Access`]: the ACLs, SCRAM users, delegation tokens and quotas of a cluster. [`AccessEdit`] is one change of them.
//!
//! The ACLs, SCRAM users, delegation tokens and quotas each have a size limit of their own. So users who create many tokens can't
//! keep an operator from adding an ACL. Brokers that apply the same changes in the same order end up with the same `Access`.
//!
//! Invariant: `Access` counts the bytes of its ACLs, users, tokens and quotas separately, to enforce a size limit on each. Each
//! count equals the total size ([`AccessEdit::bytes`]) of the edits that would create these entries from nothing
//! ([`Access::edits`]).

use super::{Acl, Acls, DelegationToken, Logins, QuotaEntity, QuotaKind, QuotaName, QuotaValue, Quotas};
use super::{ScramCredential, ScramMechanism};
use crate::limits::{ACLS_BYTES_MAX, QUOTAS_BYTES_MAX, TOKENS_BYTES_MAX, USERS_BYTES_MAX};
use crate::sorted::SortedMap;
use core::fmt;
use std::sync::Arc;

/// About the bytes of an entry beside its texts.
pub(super) const ENTRY_BYTES: usize = 40;

/// One change. It has no effect if the state is as it says.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AccessEdit {
    /// Adds an ACL.
    AddAcl(Acl),
    /// Removes an ACL.
    RemoveAcl(Acl),
    /// Sets or removes a credential of a user.
    SetCredential(String, ScramMechanism, Option<ScramCredential>),
    /// Adds a token.
    AddToken(DelegationToken),
    /// Gives the token with this id another expiry if it still exists, or removes it.
    ExpireToken(String, Option<i64>),
    /// Sets or removes a quota.
    SetQuota(QuotaEntity, QuotaKind, Option<QuotaValue>),
}

/// The parts of [`Access`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AccessPart {
    /// ACLs.
    Acls,
    /// SCRAM credentials.
    Users,
    /// Delegation tokens.
    Tokens,
    /// Quotas.
    Quotas,
}

/// The replicated state of security.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Access {
    acls: Acls,
    logins: Arc<Logins>,
    quotas: Quotas,
    bytes: [usize; 4],
}

impl AccessPart {
    /// Its limit in bytes, and its name for people.
    #[must_use]
    pub fn limit(self) -> (usize, &'static str) {
        match self {
            AccessPart::Acls => (ACLS_BYTES_MAX, "ACLs"),
            AccessPart::Users => (USERS_BYTES_MAX, "SCRAM users"),
            AccessPart::Tokens => (TOKENS_BYTES_MAX, "delegation tokens"),
            AccessPart::Quotas => (QUOTAS_BYTES_MAX, "quotas"),
        }
    }
}

impl AccessEdit {
    /// The part that it changes.
    #[must_use]
    pub fn part(&self) -> AccessPart {
        match self {
            AccessEdit::AddAcl(_) | AccessEdit::RemoveAcl(_) => AccessPart::Acls,
            AccessEdit::SetCredential(..) => AccessPart::Users,
            AccessEdit::AddToken(_) | AccessEdit::ExpireToken(..) => AccessPart::Tokens,
            AccessEdit::SetQuota(..) => AccessPart::Quotas,
        }
    }

    /// About the bytes of the entry that it adds; 0 if it adds none.
    #[must_use]
    pub fn bytes(&self) -> usize {
        match self {
            AccessEdit::AddAcl(acl) => acl.bytes(),
            AccessEdit::SetCredential(user, _, Some(credential)) => credential_bytes(user, credential),
            AccessEdit::AddToken(token) => token_bytes(token),
            AccessEdit::SetQuota(entity, _, Some(_)) => quota_bytes(entity),
            AccessEdit::RemoveAcl(_) | AccessEdit::SetCredential(..) | AccessEdit::ExpireToken(..) | AccessEdit::SetQuota(..) => {
                0
            }
        }
    }
}

/// For the audit log. It shows no secret.
impl fmt::Display for AccessEdit {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AccessEdit::AddAcl(acl) => write!(out, "add ACL {acl}"),
            AccessEdit::RemoveAcl(acl) => write!(out, "remove ACL {acl}"),
            AccessEdit::SetCredential(user, mechanism, Some(_)) => write!(out, "set {} password of {user}", mechanism.name()),
            AccessEdit::SetCredential(user, mechanism, None) => write!(out, "remove {} password of {user}", mechanism.name()),
            AccessEdit::AddToken(token) => write!(out, "create token {} for {}", token.id, token.owner),
            AccessEdit::ExpireToken(id, Some(ms)) => write!(out, "set expiry of token {id} to {ms}"),
            AccessEdit::ExpireToken(id, None) => write!(out, "remove token {id}"),
            AccessEdit::SetQuota(entity, kind, Some(value)) => write!(out, "set {}={} for {entity}", kind.name(), value.get()),
            AccessEdit::SetQuota(entity, kind, None) => write!(out, "remove {} for {entity}", kind.name()),
        }
    }
}

impl Access {
    /// The ACLs.
    #[must_use]
    pub fn acls(&self) -> &Acls {
        &self.acls
    }

    /// The users and tokens. An edit replaces the `Arc` while somebody else holds it.
    #[must_use]
    pub fn logins(&self) -> &Arc<Logins> {
        &self.logins
    }

    /// The quotas.
    #[must_use]
    pub fn quotas(&self) -> &Quotas {
        &self.quotas
    }

    /// About the bytes of one part.
    #[must_use]
    pub fn bytes(&self, part: AccessPart) -> usize {
        self.bytes[part as usize]
    }

    /// Whether it has the entry that an edit adds or replaces.
    #[must_use]
    pub fn has_entry(&self, edit: &AccessEdit) -> bool {
        match edit {
            AccessEdit::AddAcl(acl) | AccessEdit::RemoveAcl(acl) => self.acls.has(acl),
            AccessEdit::SetCredential(user, mechanism, _) => {
                self.logins.users.get(user).is_some_and(|all| all.contains_key(mechanism))
            }
            AccessEdit::AddToken(DelegationToken { id, .. }) | AccessEdit::ExpireToken(id, _) => {
                self.logins.tokens.contains_key(id)
            }
            AccessEdit::SetQuota(entity, kind, _) => self.quotas.0.get(entity).is_some_and(|all| all.contains_key(kind)),
        }
    }

    /// Sets [`Logins::decoy_key`].
    pub fn set_decoy_key(&mut self, key: [u8; 32]) {
        Arc::make_mut(&mut self.logins).decoy_key = Some(key);
    }

    /// Applies one edit.
    pub fn apply(&mut self, edit: &AccessEdit) {
        let replaced = match edit {
            AccessEdit::AddAcl(acl) => (!self.acls.add(acl)).then(|| acl.bytes()),
            AccessEdit::RemoveAcl(acl) => self.acls.remove(acl).then(|| acl.bytes()),
            AccessEdit::SetCredential(user, mechanism, credential) => {
                let before = set(&mut Arc::make_mut(&mut self.logins).users, user, *mechanism, credential.clone());
                before.map(|before| credential_bytes(user, &before))
            }
            AccessEdit::AddToken(token) => {
                Arc::make_mut(&mut self.logins).tokens.insert(token.id.clone(), token.clone()).as_ref().map(token_bytes)
            }
            AccessEdit::ExpireToken(id, None) => Arc::make_mut(&mut self.logins).tokens.remove(id).as_ref().map(token_bytes),
            AccessEdit::ExpireToken(id, Some(expiry_ms)) => {
                if let Some(token) = Arc::make_mut(&mut self.logins).tokens.get_mut(id) {
                    token.expiry_ms = *expiry_ms;
                }
                None
            }
            AccessEdit::SetQuota(entity, kind, value) => {
                set(&mut self.quotas.0, entity, *kind, *value).map(|_| quota_bytes(entity))
            }
        };
        let bytes = &mut self.bytes[edit.part() as usize];
        *bytes = *bytes + edit.bytes() - replaced.unwrap_or(0);
    }

    /// The edits that make this state from an empty one.
    pub fn edits(&self) -> impl Iterator<Item = AccessEdit> {
        let users = self.logins.users.iter().flat_map(|(user, credentials)| {
            credentials.iter().map(|(mechanism, one)| AccessEdit::SetCredential(user.clone(), *mechanism, Some(one.clone())))
        });
        let quotas = self.quotas.0.iter().flat_map(|(entity, values)| {
            values.iter().map(|(kind, value)| AccessEdit::SetQuota(entity.clone(), *kind, Some(*value)))
        });
        let tokens = self.logins.tokens.values().cloned().map(AccessEdit::AddToken);
        self.acls.iter().cloned().map(AccessEdit::AddAcl).chain(users).chain(tokens).chain(quotas)
    }
}

/// Sets or removes a value in a map of maps, none of which stays empty. Returns the earlier value.
fn set<Outer: Ord + Clone, Inner: Ord, T>(
    all: &mut SortedMap<Outer, SortedMap<Inner, T>>,
    outer: &Outer,
    inner: Inner,
    value: Option<T>,
) -> Option<T> {
    let values = all.entry(outer.clone()).or_default();
    let before = match value {
        Some(value) => values.insert(inner, value),
        None => values.remove(&inner),
    };
    if values.is_empty() {
        all.remove(outer);
    }
    before
}

fn credential_bytes(user: &str, credential: &ScramCredential) -> usize {
    ENTRY_BYTES + user.len() + credential.salt.len() + credential.stored_key.len() + credential.server_key.len()
}

/// About the bytes of a token.
#[must_use]
pub fn token_bytes(token: &DelegationToken) -> usize {
    let texts = [&token.id, &token.owner, &token.requester].into_iter().chain(&token.renewers);
    texts.map(|text| ENTRY_BYTES + text.len()).sum()
}

fn quota_bytes(entity: &QuotaEntity) -> usize {
    let named = entity.parts().map(|(_, name)| if let QuotaName::Named(name) = name { name.len() } else { 0 });
    ENTRY_BYTES + named.iter().sum::<usize>()
}
