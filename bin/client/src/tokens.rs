//! Sends the requests that create, list, renew and expire delegation tokens.

use super::{Client, Failure, Target};
use crate::carrier::at_once;
use ottla_base::protocol::messages::{
    create_delegation_token as create, describe_delegation_token as describe, expire_delegation_token as expire,
    renew_delegation_token as renew,
};
use ottla_base::protocol::{Bytes, Text};
use ottla_base::security::DelegationToken;

/// A delegation token with its password.
pub struct Token {
    /// Its id, principals and times.
    pub facts: DelegationToken,
    /// Its password.
    pub hmac: Bytes,
}

impl Client {
    /// Creates a token for `owner`, or else for this client. With a lifetime of -1, the broker chooses it.
    pub fn create_token(&mut self, owner: Option<&str>, renewers: &[String], max_lifetime_ms: i64) -> Result<Token, Failure> {
        let (owner_principal_type, owner_principal_name) = owner.map(parts).unzip();
        let renewer = |(principal_type, principal_name)| create::request::Renewers { principal_type, principal_name };
        let named = renewers.iter().map(|principal| renewer(parts(principal))).collect();
        let request = create::Request { owner_principal_type, owner_principal_name, renewers: named, max_lifetime_ms };
        let created = self.persist(|client| {
            let created = client.ask(Target::Any, &request)?;
            Failure::check(created.error_code, None, about).map(|()| created)
        })?;
        let facts = DelegationToken {
            id: created.token_id.to_string(),
            owner: format!("{}:{}", created.principal_type, created.principal_name),
            requester: format!("{}:{}", created.token_requester_principal_type, created.token_requester_principal_name),
            renewers: renewers.to_vec(),
            issued_ms: created.issue_timestamp_ms,
            expiry_ms: created.expiry_timestamp_ms,
            max_ms: created.max_timestamp_ms,
        };
        self.wait_for_expiry(&created.hmac, Some(facts.expiry_ms));
        Ok(Token { facts, hmac: created.hmac })
    }

    /// The tokens that these principals own, have asked for or may renew. Without principals: all that this client may see.
    pub fn tokens(&mut self, principals: &[String]) -> Result<Vec<Token>, Failure> {
        self.persist(|client| client.describe_tokens(Target::Any, principals))
    }

    /// Renews a token and returns its expiry. With a period of -1, the broker chooses it.
    pub fn renew_token(&mut self, hmac: &[u8], renew_period_ms: i64) -> Result<i64, Failure> {
        let request = renew::Request { hmac: hmac.to_vec().into(), renew_period_ms };
        let expiry_ms = self.persist(|client| {
            let renewed = client.ask(Target::Any, &request)?;
            Failure::check(renewed.error_code, None, about).map(|()| renewed.expiry_timestamp_ms)
        })?;
        self.wait_for_expiry(hmac, Some(expiry_ms));
        Ok(expiry_ms)
    }

    /// Makes a token expire after a period, or at once if that is negative. Returns its expiry.
    pub fn expire_token(&mut self, hmac: &[u8], expiry_time_period_ms: i64) -> Result<i64, Failure> {
        let request = expire::Request { hmac: hmac.to_vec().into(), expiry_time_period_ms };
        let expiry_ms = self.persist(|client| {
            let expired = client.ask(Target::Any, &request)?;
            Failure::check(expired.error_code, None, about).map(|()| expired.expiry_timestamp_ms)
        })?;
        self.wait_for_expiry(hmac, (expiry_time_period_ms > 0).then_some(expiry_ms));
        Ok(expiry_ms)
    }

    /// Waits until the brokers have the token with this expiry; with `None`, until they no longer have it.
    fn wait_for_expiry(&mut self, hmac: &[u8], expiry_ms: Option<i64>) {
        at_once(self.wait_for_brokers(async |client, broker| {
            let known = client.describe_tokens(broker, &[])?;
            Ok(known.iter().find(|token| token.hmac == hmac).map(|token| token.facts.expiry_ms) == expiry_ms)
        }));
    }

    fn describe_tokens(&mut self, target: Target, principals: &[String]) -> Result<Vec<Token>, Failure> {
        let owner = |(principal_type, principal_name)| describe::request::Owners { principal_type, principal_name };
        let owners = (!principals.is_empty()).then(|| principals.iter().map(|principal| owner(parts(principal))).collect());
        let answer = self.ask(target, &describe::Request { owners })?;
        Failure::check(answer.error_code, None, about)?;
        let tokens = answer.tokens.into_iter().map(|token| Token {
            facts: DelegationToken {
                id: token.token_id.to_string(),
                owner: format!("{}:{}", token.principal_type, token.principal_name),
                requester: format!("{}:{}", token.token_requester_principal_type, token.token_requester_principal_name),
                renewers: token.renewers.iter().map(|one| format!("{}:{}", one.principal_type, one.principal_name)).collect(),
                issued_ms: token.issue_timestamp,
                expiry_ms: token.expiry_timestamp,
                max_ms: token.max_timestamp,
            },
            hmac: token.hmac,
        });
        Ok(tokens.collect())
    }
}

fn about() -> String {
    "delegation tokens".to_owned()
}

/// The type and the name of `User:alice`.
fn parts(principal: &str) -> (Text, Text) {
    let (kind, name) = principal.split_once(':').unwrap_or(("", principal));
    (Text::from(kind), Text::from(name))
}
