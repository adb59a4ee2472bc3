//! Makes the client of an S3 bucket. The client takes its endpoint and keys only from [`StoreSettings`].

use crate::StoreSettings;
use crate::key_file::{DEFAULT_PROFILE, KeyFile, Renewed};
use object_store::aws::{AmazonS3, AmazonS3Builder};
use object_store::{BackoffConfig, ClientOptions, RetryConfig};
use std::sync::Arc;
use std::time::Duration;

/// A request fails after this time. A segment object then needs 35 KB/s.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(120);
/// Without a patience, the client repeats a failed request so often, within this time.
const RETRY_TIMEOUT: Duration = Duration::from_secs(15);
const RETRIES_MAX: usize = 5;
/// With a patience, the pauses grow up to this time.
const BACKOFF_MAX: Duration = Duration::from_secs(2);

pub(crate) fn client(bucket: &str, settings: &StoreSettings) -> object_store::Result<AmazonS3> {
    // An error means that the process has its provider already.
    #[expect(deprecated, reason = "ring is our only library for cryptography")]
    let _ = rustls::crypto::ring::default_provider().install_default();
    let is_plain = settings.endpoint.as_deref().is_some_and(|endpoint| endpoint.starts_with("http://"));
    // The client exchanges this token for keys over HTTPS, whatever the endpoint is.
    let has_token = settings.credentials.iter().any(|(name, _)| *name == "AWS_WEB_IDENTITY_TOKEN_FILE");
    // A machine without root certificates can still reach a server without TLS.
    let options = ClientOptions::new().with_allow_http(is_plain).with_no_system_certificates(is_plain && !has_token);
    let retry = match settings.patience {
        None => RetryConfig { max_retries: RETRIES_MAX, retry_timeout: RETRY_TIMEOUT, ..RetryConfig::default() },
        Some(retry_timeout) => {
            let backoff = BackoffConfig { max_backoff: BACKOFF_MAX, ..BackoffConfig::default() };
            RetryConfig { max_retries: usize::MAX, retry_timeout, backoff }
        }
    };
    let dialect = &settings.dialect;
    let mut builder = AmazonS3Builder::new()
        .with_bucket_name(bucket)
        .with_client_options(options.with_timeout(REQUEST_TIMEOUT))
        .with_retry(retry)
        .with_virtual_hosted_style_request(dialect.is_virtual_hosted)
        .with_disable_bulk_delete(dialect.deletes_singly);
    let options = [
        ("aws_checksum_algorithm", dialect.checksum),
        ("aws_server_side_encryption", dialect.encryption),
        ("aws_sse_kms_key_id", dialect.kms_key.as_deref()),
    ];
    for (name, value) in options.into_iter().filter_map(|(name, value)| Some((name, value?))) {
        builder = builder.with_config(name.parse()?, value);
    }
    if let Some(endpoint) = &settings.endpoint {
        builder = builder.with_endpoint(endpoint);
    }
    if let Some(region) = &settings.region {
        builder = builder.with_region(region);
    }
    for (name, value) in &settings.credentials {
        builder = builder.with_config(name.to_ascii_lowercase().parse()?, value);
    }
    if let Some(keys) = renewed(settings).map_err(|why| object_store::Error::Generic { store: "S3", source: why.into() })? {
        builder = builder.with_credentials(Arc::new(keys));
    }
    builder.build()
}

/// The keys, if they are from a file.
fn renewed(settings: &StoreSettings) -> Result<Option<Renewed>, String> {
    if let Some(file) = &settings.key_file {
        return Ok(Some(Renewed::new(file.clone(), file.read()?)));
    }
    let Some(path) = settings.origin.clone() else { return Ok(None) };
    // Properties have escapes and other separators too. Keys that are written so stay as they were read.
    let (file, given) =
        (KeyFile { path, profile: DEFAULT_PROFILE.to_owned() }, settings.credentials.iter().map(|(_, value)| value));
    let first = file.read().ok().filter(|keys| [&keys.key_id, &keys.secret_key].into_iter().chain(&keys.token).eq(given));
    Ok(first.map(|keys| Renewed::new(file, keys)))
}
