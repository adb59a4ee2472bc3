//! The console's HTTP handlers that list roles, and grant and revoke them. The cluster stores a role as ACLs; see
//! [`crate::client::access`].

use super::acls::{explain, listed, show};
use super::input::{Input, parsed, patient};
use super::listing::{Key, Listing};
use crate::client::access::{any_principal, grants, member, membership, memberships, role};
use crate::http::{Call, Refusal, Reply};
use ottla_core::protocol::ErrorCode;
use ottla_core::security::{Acl, AclFilter, ROLE};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The ACLs of one role.
#[derive(Default)]
struct Role<'a> {
    rules: Vec<&'a Acl>,
    members: Vec<&'a Acl>,
}

/// `GET /api/roles`
pub fn list(call: &mut Call) -> Result<Reply, Refusal> {
    let listing = Listing::of(call, &["name"])?;
    listed(call, AclFilter::default(), |acls| {
        let mut roles: BTreeMap<&str, Role<'_>> = BTreeMap::new();
        for acl in acls {
            if let Some(name) = acl.principal.strip_prefix(ROLE) {
                roles.entry(name).or_default().rules.push(acl);
            }
            if let Some(name) = acl.name.strip_prefix(ROLE).filter(|_| memberships().matches(acl)) {
                roles.entry(name).or_default().members.push(acl);
            }
        }
        let found = roles.into_iter().filter(|(name, _)| listing.finds(name));
        listing.page(found, |(name, _)| Key::text(name)).json(|(name, role)| {
            let member =
                |acl: &&Acl| json!({ "principal": acl.principal, "permission": acl.permission.name(), "host": acl.host });
            let rules: Value = role.rules.iter().copied().map(show).collect();
            json!({ "name": name, "members": role.members.iter().map(member).collect::<Value>(), "rules": rules })
        })
    })
}

/// `POST /api/roles/{role}/members`
pub fn grant(call: &mut Call) -> Result<Reply, Refusal> {
    let role = parsed("role", role(call.part("role")))?;
    let member = parsed("member", member(Input::of(call, &["member"])?.needed_text("member")?))?;
    patient(call).create_acls(&[membership(&role, &member)].into()).map_err(explain)?;
    Ok(changed(&role, &member))
}

/// `DELETE /api/roles/{role}/members/{member}`
pub fn revoke(call: &mut Call) -> Result<Reply, Refusal> {
    let (role, member) = (parsed("role", role(call.part("role")))?, parsed("member", any_principal(call.part("member")))?);
    Input::of(call, &[])?.confirm(call.part("member"))?;
    if patient(call).delete_acls(&[grants(&role, &member)]).map_err(explain)?.is_empty() {
        return Err(Refusal::not_found(ErrorCode::ResourceNotFound.name(), format!("No ACL grants {role} to {member}.")));
    }
    Ok(changed(&role, &member))
}

fn changed(role: &str, member: &str) -> Reply {
    Reply::Json(json!({ "role": role.strip_prefix(ROLE), "member": member }))
}
