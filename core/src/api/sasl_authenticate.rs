//! SaslAuthenticate, where no login is due: on a listener without SASL, or after the login. The connection stays open.
//!
//! A connection answers the messages of a login itself (`security/sasl/`).
//!
//! Source: Kafka `KafkaApis.handleSaslAuthenticateRequest`; golden `sasl-authenticate-plaintext`.

use super::View;
use crate::protocol::ErrorCode;
use crate::protocol::messages::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};

/// Answers a request.
#[must_use]
pub fn respond(_view: &View<'_>, _request: &SaslAuthenticateRequest) -> SaslAuthenticateResponse {
    SaslAuthenticateResponse {
        error_code: ErrorCode::IllegalSaslState.code(),
        error_message: Some("SaslAuthenticate request received after successful authentication".into()),
        ..SaslAuthenticateResponse::default()
    }
}
