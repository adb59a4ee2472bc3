//! SaslHandshake, where no login is due: on a listener without SASL, or after the login. The connection stays open.
//!
//! A connection answers the handshake of a login itself (`security/sasl/`).
//!
//! Source: Kafka `KafkaApis.handleSaslHandshakeRequest`; golden `sasl-handshake-plaintext`.

use super::View;
use crate::protocol::ErrorCode;
use crate::protocol::messages::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};

/// Answers a request.
#[must_use]
pub fn respond(_view: &View<'_>, _request: &SaslHandshakeRequest) -> SaslHandshakeResponse {
    SaslHandshakeResponse { error_code: ErrorCode::IllegalSaslState.code(), mechanisms: Vec::new() }
}
