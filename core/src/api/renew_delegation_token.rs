//! RenewDelegationToken: moves the expiry of a token, at most to the end of its lifetime.
//!
//! The behaviour follows KIP-48. Tests compare with the recorded answers of a real Kafka: the cases `tokens-*` in `tests/golden`.

use super::{Plan, View, tokens};
use crate::controller::ControllerResponse;
use crate::protocol::messages::renew_delegation_token::{Request, Response};
use crate::security::AccessEdit;

/// Translates the request for the controller.
#[must_use]
pub fn plan(view: &View<'_>, request: &Request) -> Plan<Response> {
    let ms = tokens::period(view, request.renew_period_ms, "delegation.token.expiry.time.ms");
    let renewed = tokens::find(view, &request.hmac).and_then(|token| tokens::expiring_in(view, token, ms));
    tokens::plan(renewed.map(|token| (token.clone(), vec![AccessEdit::ExpireToken(token.id, Some(token.expiry_ms))])))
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
