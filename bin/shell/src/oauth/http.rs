//! [`get`]: downloads an OAuth server's public keys, with a size limit and a timeout. It blocks, and follows no redirect.

use super::limits::JWKS_BYTES_MAX;
use crate::http_client::Exchange;
pub(super) use crate::http_client::Url;
use rustls::ClientConfig;
use std::sync::Arc;
use std::time::Duration;

/// The body of the answer. An `https:` address needs `tls`.
pub(super) fn get(url: &Url, tls: Option<&Arc<ClientConfig>>, patience: Duration) -> Result<Vec<u8>, String> {
    let headers = &[("Accept", "application/json, application/jwk-set+json, */*;q=0.1")];
    let exchange =
        Exchange { method: "GET", headers, body: &[], answer_bytes_max: JWKS_BYTES_MAX, reads_errors: false, patience };
    match exchange.run(url, tls)? {
        (200, body) => Ok(body),
        (status, _) => Err(format!("the server answered with HTTP status {status}")),
    }
}
