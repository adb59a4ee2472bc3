//! Answers a SaslHandshake request that comes at the wrong time: on a listener without SASL, or after the login. The connection
//! stays open.
//!
//! During a login, the SASL code of the connection answers the handshake itself (`security/sasl/`). It does not reach this file.
//!
//! Source: Kafka `KafkaApis.handleSaslHandshakeRequest`. Tests compare with the recorded answers of a real Kafka: the cases
//! `sasl-handshake-plaintext` in `tests/golden`.

use super::View;
use crate::protocol::ErrorCode;
use crate::protocol::messages::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};

/// Answers a request.
#[must_use]
pub fn respond(_view: &View<'_>, _request: &SaslHandshakeRequest) -> SaslHandshakeResponse {
    SaslHandshakeResponse { error_code: ErrorCode::IllegalSaslState.code(), mechanisms: Vec::new() }
}
