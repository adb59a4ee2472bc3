//! DescribeDelegationToken: the tokens that a client may see, with their HMACs. It leaves out expired ones.
//!
//! The behaviour follows KIP-48, KIP-373. Tests compare with the recorded answers of a real Kafka: the cases `tokens-*` in
//! `tests/golden`.

use super::{View, tokens};
use crate::protocol::messages::describe_delegation_token::response::{Renewers, Tokens};
use crate::protocol::messages::describe_delegation_token::{Request, Response};
use crate::security::{DelegationToken, Operation, ResourceType, TokenKey};
use crate::sorted::SortedSet;

/// Answers a request.
#[must_use]
pub fn respond(view: &View<'_>, request: &Request) -> Response {
    let (identity, key) = match tokens::begin(view) {
        Ok(begun) => begun,
        Err(error) => return Response { error_code: error.code(), ..Response::default() },
    };
    let named = request.owners.iter().flatten().map(|owner| format!("{}:{}", owner.principal_type, owner.principal_name));
    let named: SortedSet<String> = named.collect();
    let is_asked = |token: &&DelegationToken| {
        request.owners.is_none()
            || [&token.owner, &token.requester].into_iter().chain(&token.renewers).any(|own| named.contains(own))
    };
    let may_see = |token: &&DelegationToken| {
        let ways = [
            (Operation::Describe, ResourceType::DelegationToken, &token.id),
            (Operation::DescribeTokens, ResourceType::User, &token.owner),
        ];
        tokens::belongs_to(token, &identity.principal)
            || ways
                .into_iter()
                .any(|(operation, kind, name)| view.may(operation, kind, name) && view.allow(operation, kind, name).is_ok())
    };
    let live = view.cluster.access().logins().tokens.values().filter(|token| token.expiry_ms >= view.now.wall.0);
    Response { tokens: live.filter(is_asked).filter(may_see).map(|token| describe(token, &key)).collect(), ..Response::default() }
}

fn describe(token: &DelegationToken, key: &TokenKey) -> Tokens {
    let (principal_type, principal_name) = tokens::parts(&token.owner);
    let (token_requester_principal_type, token_requester_principal_name) = tokens::parts(&token.requester);
    let renewers = token.renewers.iter().map(|renewer| tokens::parts(renewer));
    Tokens {
        principal_type,
        principal_name,
        token_requester_principal_type,
        token_requester_principal_name,
        issue_timestamp: token.issued_ms,
        expiry_timestamp: token.expiry_ms,
        max_timestamp: token.max_ms,
        token_id: (&token.id).into(),
        hmac: key.hmac(&token.id).into(),
        renewers: renewers.map(|(principal_type, principal_name)| Renewers { principal_type, principal_name }).collect(),
    }
}
