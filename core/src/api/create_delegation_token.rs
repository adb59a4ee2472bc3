//! CreateDelegationToken: issues a token for the client, or for another user. Whenever the controller stores a new token, it
//! also removes the tokens that expired more than `delegation.token.expiry.check.interval.ms` ago.
//!
//! An OAuth token can put its user into groups, and a DENY ACL can apply to such a group. A login with a delegation token has
//! no groups, so it would bypass that ACL. So while such an ACL may apply, a user with OAuth groups can't create a delegation
//! token for itself.
//!
//! The behaviour follows KIP-48, KIP-373. Tests compare with the recorded answers of a real Kafka: the cases `tokens-*` in
//! `tests/golden`.

use super::{Plan, View, tokens};
use crate::controller::ControllerResponse;
use crate::limits::ACCESS_NAME_BYTES_MAX;
use crate::protocol::ErrorCode;
use crate::protocol::messages::create_delegation_token::{Request, Response};
use crate::random::keyed_uuid;
use crate::security::{AccessEdit, Acl, DelegationToken, Identity, Operation, Permission, ROLE, ResourceType};

/// Translates the request for the controller.
#[must_use]
pub fn plan(view: &View<'_>, request: &Request) -> Plan<Response> {
    tokens::plan(issue(view, request).map(|token| {
        let kept_ms = tokens::period(view, 0, "delegation.token.expiry.check.interval.ms");
        let expired =
            view.cluster.access().logins().tokens.values().filter(|old| old.expiry_ms.saturating_add(kept_ms) < token.issued_ms);
        let edits = expired
            .map(|old| AccessEdit::ExpireToken(old.id.clone(), None))
            .chain([AccessEdit::AddToken(token.clone())])
            .collect();
        (token, edits)
    }))
}

/// The answer, from what the controller decided.
#[must_use]
pub fn respond(view: &View<'_>, request: &Request, response: ControllerResponse) -> Response {
    let identity = view.identity();
    let requester = Identity::principal_of(identity.as_deref());
    let (principal_type, principal_name) = tokens::parts(&owner(request, requester));
    let (token_requester_principal_type, token_requester_principal_name) = tokens::parts(requester);
    let named = Response {
        principal_type,
        principal_name,
        token_requester_principal_type,
        token_requester_principal_name,
        ..Response::default()
    };
    match tokens::outcome(view, response).and_then(|token| Ok((token, tokens::begin(view)?.1))) {
        Ok((token, key)) => Response {
            issue_timestamp_ms: token.issued_ms,
            expiry_timestamp_ms: token.expiry_ms,
            max_timestamp_ms: token.max_ms,
            token_id: (&token.id).into(),
            hmac: key.hmac(&token.id).into(),
            ..named
        },
        Err(error) => {
            Response { error_code: error.code(), issue_timestamp_ms: -1, expiry_timestamp_ms: -1, max_timestamp_ms: -1, ..named }
        }
    }
}

fn owner(request: &Request, requester: &str) -> String {
    match request.owner_principal_name.as_deref() {
        None | Some("") => requester.to_owned(),
        Some(name) => format!("{}:{name}", request.owner_principal_type.as_deref().unwrap_or_default()),
    }
}

fn issue(view: &View<'_>, request: &Request) -> Result<DelegationToken, ErrorCode> {
    let (identity, _) = tokens::begin(view)?;
    let owner = owner(request, &identity.principal);
    let may_lose = |acl: &Acl| {
        acl.permission == Permission::Deny && (acl.principal.starts_with(ROLE) || identity.groups.contains(&acl.principal))
    };
    if owner != identity.principal {
        view.allow(Operation::CreateTokens, ResourceType::User, &owner)?;
    } else if !identity.groups.is_empty() && view.cluster.access().acls().iter().any(may_lose) {
        return Err(ErrorCode::DelegationTokenRequestNotAllowed);
    }
    let renewers: Vec<String> =
        request.renewers.iter().map(|one| format!("{}:{}", one.principal_type, one.principal_name)).collect();
    if !renewers
        .iter()
        .chain([&owner])
        .all(|principal| principal.starts_with("User:") && principal.len() <= ACCESS_NAME_BYTES_MAX)
    {
        return Err(ErrorCode::InvalidPrincipalType);
    }
    let issued_ms = view.now.wall.0;
    let max_ms = issued_ms.saturating_add(tokens::period(view, request.max_lifetime_ms, "delegation.token.max.lifetime.ms"));
    let expiry_ms = issued_ms.saturating_add(tokens::period(view, 0, "delegation.token.expiry.time.ms")).min(max_ms);
    let id = keyed_uuid(view.random, &[]).to_string();
    Ok(DelegationToken { id, owner, requester: identity.principal.clone(), renewers, issued_ms, expiry_ms, max_ms })
}
