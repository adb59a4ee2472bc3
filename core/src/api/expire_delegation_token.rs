//! ExpireDelegationToken: changes when a delegation token expires. If the request's expiry period is negative, the token is
//! removed at once.
//!
//! The behaviour follows KIP-48. Tests compare with the recorded answers of a real Kafka: the cases `tokens-*` in `tests/golden`.

use super::{Plan, View, tokens};
use crate::controller::ControllerResponse;
use crate::protocol::messages::expire_delegation_token::{Request, Response};
use crate::security::{AccessEdit, DelegationToken};

/// Translates the request for the controller.
#[must_use]
pub fn plan(view: &View<'_>, request: &Request) -> Plan<Response> {
    let ms = request.expiry_time_period_ms;
    tokens::plan(tokens::find(view, &request.hmac).and_then(|token| {
        let token = if ms < 0 {
            DelegationToken { expiry_ms: view.now.wall.0, ..token.clone() }
        } else {
            tokens::expiring_in(view, token, ms)?
        };
        let edit = AccessEdit::ExpireToken(token.id.clone(), (ms >= 0).then_some(token.expiry_ms));
        Ok((token, vec![edit]))
    }))
}

/// The answer, from what the controller decided.
#[must_use]
pub fn respond(view: &View<'_>, _request: &Request, response: ControllerResponse) -> Response {
    match tokens::outcome(view, response) {
        Ok(token) => Response { expiry_timestamp_ms: token.expiry_ms, ..Response::default() },
        Err(error) => {
            Response { error_code: error.code(), expiry_timestamp_ms: tokens::expiry_beside(error), throttle_time_ms: 0 }
        }
    }
}
