//! Code shared by the handlers that create, renew, expire and describe delegation tokens, such as the check whether a client may
//! renew a token.
//!
//! The behaviour follows KIP-48, KIP-373.

use super::{Notes, Plan, View};
use crate::controller::{AccessChange, ControllerRequest, ControllerResponse, Refusal};
use crate::protocol::{ErrorCode, Text};
use crate::security::{AccessEdit, DelegationToken, Identity, Proof, TokenKey};
use std::sync::Arc;
use subtle::ConstantTimeEq;

/// Each try costs an HMAC, and other users' tokens only choose between two errors.
const FOREIGN_TOKENS_TRIED: usize = 100;

/// The client and the key of tokens, if that client may use these APIs.
pub(super) fn begin(view: &View<'_>) -> Result<(Arc<Identity>, TokenKey), ErrorCode> {
    let is_proved = |identity: &Arc<Identity>| [Proof::Sasl, Proof::Certificate].contains(&identity.proof);
    let identity = view.identity().filter(is_proved).ok_or(ErrorCode::DelegationTokenRequestNotAllowed)?;
    let key = view.settings.given.get("delegation.token.secret.key").and_then(|key| TokenKey::new(key));
    Ok((identity, key.ok_or(ErrorCode::DelegationTokenAuthDisabled)?))
}

/// Whether a principal owns a token, has asked for it, or may renew it.
pub(super) fn belongs_to(token: &DelegationToken, principal: &str) -> bool {
    [&token.owner, &token.requester].into_iter().chain(&token.renewers).any(|own| own == principal)
}

/// The token with this HMAC, if the client may renew and expire it.
pub(super) fn find<'a>(view: &View<'a>, hmac: &[u8]) -> Result<&'a DelegationToken, ErrorCode> {
    let (identity, key) = begin(view)?;
    let tokens = view.cluster.access().logins().tokens.values();
    let is_own = |token: &&DelegationToken| token.owner == identity.principal || token.renewers.contains(&identity.principal);
    let is_it = |token: &&DelegationToken| bool::from(key.hmac(&token.id).ct_eq(hmac));
    tokens.clone().filter(is_own).find(is_it).ok_or_else(|| {
        let is_foreign = tokens.take(FOREIGN_TOKENS_TRIED).any(|token| is_it(&token));
        if is_foreign { ErrorCode::DelegationTokenOwnerMismatch } else { ErrorCode::DelegationTokenNotFound }
    })
}

/// A token with an expiry in so many milliseconds, but not after its end.
pub(super) fn expiring_in(view: &View<'_>, token: &DelegationToken, ms: i64) -> Result<DelegationToken, ErrorCode> {
    if token.expiry_ms < view.now.wall.0 {
        return Err(ErrorCode::DelegationTokenExpired);
    }
    Ok(DelegationToken { expiry_ms: view.now.wall.0.saturating_add(ms).min(token.max_ms), ..token.clone() })
}

/// The milliseconds that a client asks for, at most those of a setting. A client that names none gets those.
pub(super) fn period(view: &View<'_>, asked_ms: i64, setting: &str) -> i64 {
    let ms_max = view.settings.number(setting).unwrap_or(0);
    if asked_ms > 0 { asked_ms.min(ms_max) } else { ms_max }
}

/// Asks the controller for the edits, after which the token is as given.
pub(super) fn plan<Response>(decided: Result<(DelegationToken, Vec<AccessEdit>), ErrorCode>) -> Plan<Response> {
    match decided {
        Ok((token, edits)) => {
            let asked = ControllerRequest::EditAccess(AccessChange { edits, ..AccessChange::default() });
            Plan::AskNoting(Some(asked), Notes { token: Some(token), ..Notes::default() })
        }
        Err(error) => Plan::AskNoting(None, Notes { refused: [(0, Refusal::new(error, ""))].into(), token: None }),
    }
}

/// The token of [`plan`], unless this broker or the controller has refused.
pub(super) fn outcome<'a>(view: &View<'a>, response: ControllerResponse) -> Result<&'a DelegationToken, ErrorCode> {
    if let Some(refusal) = view.refused(0) {
        return Err(refusal.code);
    }
    response.access_edited().map_err(|refusal| refusal.code)?;
    view.notes.and_then(|notes| notes.token.as_ref()).ok_or(ErrorCode::UnknownServerError)
}

/// The expiry in Kafka's response with an error.
pub(super) fn expiry_beside(error: ErrorCode) -> i64 {
    if error == ErrorCode::DelegationTokenRequestNotAllowed { -1 } else { 0 }
}

/// The type and the name of a principal.
pub(super) fn parts(principal: &str) -> (Text, Text) {
    let (kind, name) = principal.split_once(':').unwrap_or_default();
    (kind.into(), name.into())
}
