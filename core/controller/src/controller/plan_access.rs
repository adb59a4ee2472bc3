//! The controller turns a change of ACLs, SCRAM users, delegation tokens or quotas into a metadata record. The change succeeds
//! or fails as a whole.
//!
//! The broker that received the request has already authorized and validated it, in `api/`. The active controller checks that
//! the ACLs, users, tokens and quotas stay within their size limits. It also evaluates the filters of DeleteAcls, because
//! another broker may not know the newest ACLs yet.

use super::ACCESS_LEVEL;
use super::command::{Command, RequestId};
use super::plan_cluster::not_finalized;
use super::request::Refusal;
use super::state::ClusterState;
use crate::limits::{ACL_VISITS_MAX, TOKENS_BYTES_MAX};
use crate::protocol::ErrorCode;
use crate::security::{Access, AccessEdit, AccessPart, Acl, AclFilter, token_bytes};
use crate::sorted::SortedSet;

/// A change that a client asks for.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AccessChange {
    /// The edits, in order.
    pub edits: Vec<AccessEdit>,
    /// The controller removes the ACLs that these select.
    pub filters: Vec<AclFilter>,
    /// Whether the edits are the cluster's first users. They have no effect if it has ever had a user.
    pub is_first: bool,
}

/// The ACLs that each filter has removed, and the command.
pub(super) fn plan_access(
    state: &ClusterState,
    change: &AccessChange,
    origin: RequestId,
) -> Result<(Vec<Vec<Acl>>, Option<Command>), Refusal> {
    if state.level() < ACCESS_LEVEL {
        return Err(not_finalized(ErrorCode::UnsupportedVersion));
    }
    if state.has_edited_access(origin) || change.is_first && state.has_had_users() {
        return Ok((vec![Vec::new(); change.filters.len()], None));
    }
    check_room(state.access(), &change.edits)?;
    let selected = select(state.access(), &change.filters)?;
    let removed: SortedSet<&Acl> = selected.iter().flatten().collect();
    let edits = change.edits.iter().cloned().chain(removed.into_iter().cloned().map(AccessEdit::RemoveAcl)).collect();
    Ok((selected, Some(Command::EditAccess { edits, origin })))
}

fn select(access: &Access, filters: &[AclFilter]) -> Result<Vec<Vec<Acl>>, Refusal> {
    let all = if filters.is_empty() { 0 } else { access.acls().iter().count() };
    let (mut visits, mut bytes) = (0, 0);
    let select = |filter: &AclFilter| {
        let named = AclFilter { name: filter.name.clone(), is_match: filter.is_match, ..AclFilter::default() };
        visits += if filter.name.is_some() { access.acls().select(&named).len() } else { all };
        let selected: Vec<Acl> = access.acls().select(filter).into_iter().cloned().collect();
        // The response lists an ACL once for each filter, and must fit into a message.
        bytes += selected.iter().map(Acl::bytes).sum::<usize>();
        if visits > ACL_VISITS_MAX || bytes > 2 * AccessPart::Acls.limit().0 {
            return Err(Refusal::new(ErrorCode::InvalidRequest, "The filters select too many ACLs. Send fewer at once."));
        }
        Ok(selected)
    };
    filters.iter().map(select).collect()
}

/// An edit that replaces an entry needs no room, so that users can change their passwords in a full cluster.
fn check_room(access: &Access, edits: &[AccessEdit]) -> Result<(), Refusal> {
    let expired = edits.iter().filter_map(|edit| if let AccessEdit::ExpireToken(id, None) = edit { Some(id) } else { None });
    let expired: SortedSet<&String> = expired.collect();
    let tokens = || access.logins().tokens.values().filter(|token| !expired.contains(&token.id));
    let mut added = [0; 4];
    for edit in edits.iter().filter(|edit| edit.bytes() > 0 && !access.has_entry(edit)) {
        let (part, mut present) = (edit.part(), access.bytes(edit.part()));
        if let AccessEdit::AddToken(new) = edit {
            present = tokens().map(token_bytes).sum();
            let own: usize = tokens().filter(|token| token.requester == new.requester).map(token_bytes).sum();
            if own + edit.bytes() > TOKENS_BYTES_MAX / 10 {
                let message = format!("{} has too many delegation tokens. Expire some first.", new.requester);
                return Err(Refusal::new(ErrorCode::PolicyViolation, message));
            }
        }
        added[part as usize] += edit.bytes();
        let (bytes_max, name) = part.limit();
        if present + added[part as usize] > bytes_max {
            let message = format!("The cluster's {name} have reached their limit of {bytes_max} bytes. Delete some first.");
            return Err(Refusal::new(ErrorCode::PolicyViolation, message));
        }
    }
    Ok(())
}

#[cfg(test)]
#[path = "plan_access_tests.rs"]
mod tests;
