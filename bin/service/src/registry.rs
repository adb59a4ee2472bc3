//! A server's way to its schema registry.

use crate::settings::ServerSettings;
use crate::user::PATIENCE;
use ottla_client::{ClientFile, REGISTRY_URL, RegistryClient, Security};
use ottla_system::configuration::Address;

/// `None` if `file` names no registry. The SASL password of `security` goes only to the hosts of the server's brokers. Errors
/// call the address `setting`.
pub fn connect(
    settings: &ServerSettings,
    file: &ClientFile,
    security: &Security,
    setting: &'static str,
) -> Result<Option<RegistryClient>, String> {
    let Some(urls) = file.get(REGISTRY_URL).filter(|urls| !urls.is_empty()) else { return Ok(None) };
    let brokers: Vec<Address> = settings.bootstrap.iter().filter_map(|address| Address::parse(address).ok()).collect();
    let client = RegistryClient::new(urls, setting, file, PATIENCE)?;
    let mut login = ClientFile::default();
    login.security = security.clone();
    Ok(Some(client.with_sasl_user(&login, |url| brokers.iter().any(|broker| url.has_host(&broker.host)))))
}

/// The topic whose ACLs apply to a subject.
pub fn topic_of(subject: &str) -> &str {
    subject.strip_suffix("-value").or_else(|| subject.strip_suffix("-key")).unwrap_or(subject)
}
