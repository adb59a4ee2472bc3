//! Answers a SaslAuthenticate request that comes at the wrong time: on a listener without SASL, or after the login. The
//! connection stays open.
//!
//! During a login, the SASL code of the connection answers these requests itself (`security/sasl/`). They do not reach this file.
//!
//! Source: Kafka `KafkaApis.handleSaslAuthenticateRequest`. Tests compare with the recorded answers of a real Kafka: the cases
//! `sasl-authenticate-plaintext` in `tests/golden`.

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
