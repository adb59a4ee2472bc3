//! Builds a connector's TLS from its settings, with the code that reads the brokers' stores.

use super::Folders;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_connect_runtime::{Error, Result, Tls, Verify};
use ottla_system::configuration::ListenerSettings;
use ottla_system::tls::context::{client_config, provider};
use ottla_system::tls::stores::{KEY_STORE, TRUST_STORE, key_store, trust_store};
use ottla_system::tls::system::system_authorities;
use ottla_system::tls::trust::Trust;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, SignatureScheme};
use std::sync::Arc;

const PEM_BYTES_MAX: usize = 1024 * 1024;

pub fn config(folders: &Folders, tls: &Tls) -> Result<Arc<ClientConfig>> {
    let stores = stores(folders, tls)?;
    let unusable = |why| Error::Fatal(format!("the connector's files for TLS can't be used: {why}"));
    let of_system = || if tls.verify == Verify::Nothing { Vec::new() } else { system_authorities() };
    let trust = Trust::new(trust_store(&stores).map_err(unusable)?.unwrap_or_else(of_system), &Arc::new(provider()));
    let mut config = client_config(&stores, trust.clone(), key_store(&stores).map_err(unusable)?).map_err(unusable)?;
    if tls.verify == Verify::Nothing {
        Arc::make_mut(&mut config).dangerous().set_certificate_verifier(Arc::new(AnyServer(trust)));
    }
    Ok(config)
}

/// The words for a failed connection, with the remedy for a refused certificate.
pub fn explain(error: &std::io::Error) -> String {
    if matches!(error.get_ref().and_then(|inner| inner.downcast_ref()), Some(rustls::Error::InvalidCertificate(_))) {
        format!("{error}; give the connector the server's CA, and a host name that its certificate has")
    } else {
        error.to_string()
    }
}

/// The same settings under Kafka's names.
fn stores(folders: &Folders, tls: &Tls) -> Result<ListenerSettings> {
    let location =
        |path: &Option<String>| path.as_ref().map(|path| folders.admit(path).map(|real| real.display().to_string())).transpose();
    let mut values = vec![
        (TRUST_STORE, location(&tls.ca_file)?),
        ("ssl.truststore.password", tls.ca_password.clone()),
        ("ssl.keystore.password", tls.key_password.clone()),
        ("ssl.endpoint.identification.algorithm", (tls.verify != Verify::Full).then(String::new)),
    ];
    if let (Some(certificate), Some(key)) = (&tls.certificate_file, &tls.key_file) {
        let label = if tls.key_password.is_some() { "ENCRYPTED PRIVATE KEY" } else { "PRIVATE KEY" };
        values.push(("ssl.keystore.certificate.chain", Some(pem(folders, certificate, "CERTIFICATE")?)));
        values.push(("ssl.keystore.key", Some(pem(folders, key, label)?)));
    } else {
        values.push((KEY_STORE, location(&tls.key_file)?.or(location(&tls.certificate_file)?)));
    }
    Ok(ListenerSettings::flat(values.iter().filter_map(|(name, value)| Some((*name, value.as_deref()?)))))
}

/// A file as PEM. PostgreSQL's driver for Java wants keys as DER, so users have those.
fn pem(folders: &Folders, path: &str, label: &str) -> Result<String> {
    let missing = || Error::Fatal(format!("the file {path} does not exist on the worker"));
    let bytes = folders.read(path, 0, PEM_BYTES_MAX)?.ok_or_else(missing)?.bytes;
    let text = ottla_system::text_file::decode(&bytes).ok().filter(|text| text.contains("-----BEGIN"));
    Ok(text.unwrap_or_else(|| format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", STANDARD.encode(&bytes))))
}

/// Accepts any certificate whose key the server has.
#[derive(Debug)]
struct AnyServer(Trust);

type Signed = Result<HandshakeSignatureValid, rustls::Error>;

impl ServerCertVerifier for AnyServer {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(&self, message: &[u8], signer: &CertificateDer<'_>, signature: &DigitallySignedStruct) -> Signed {
        self.0.verify_tls12_signature(message, signer, signature)
    }

    fn verify_tls13_signature(&self, message: &[u8], signer: &CertificateDer<'_>, signature: &DigitallySignedStruct) -> Signed {
        self.0.verify_tls13_signature(message, signer, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}
