//! [`Context`]: the TLS configuration of one listener, made from its settings and the present content of its stores.
//!
//! The listener never resumes a TLS session, so it checks each connection against the present trust store.
//!
//! Source: Kafka `DefaultSslEngineFactory`, and KIP-684: a SASL_SSL listener obeys `ssl.client.auth` only if the setting has the
//! prefix of that listener.

use super::certificate::Certificate;
use super::choice::Choice;
use super::principal::PrincipalRules;
use super::stores::{KEY_STORE, TRUST_STORE, key_store, trust_store};
use super::trust::Trust;
use crate::configuration::{CLIENT_AUTH, ListenerSettings, Protocol};
use ottla_base::security::{Identity, Proof};
use rustls::client::Resumption;
use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::NoServerSessionStorage;
use rustls::server::danger::ClientCertVerifier;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, ServerConfig, SupportedCipherSuite, SupportedProtocolVersion};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

const RULES: &str = "ssl.principal.mapping.rules";

/// Everything that a handshake needs.
pub struct Context {
    /// For accepted connections.
    pub server: Arc<ServerConfig>,
    /// For connections to other brokers; `None` on a listener for clients.
    pub client: Option<Arc<ClientConfig>>,
    /// The name in the broker's certificate.
    pub name: String,
    /// The encoded alternative names in that certificate.
    pub hosts: Vec<Vec<u8>>,
    /// Set when a starting broker learns that a dynamic setting had replaced this trust store. Its connections then end.
    pub is_void: AtomicBool,
    /// The last second in which that certificate is valid, since 1970.
    pub expiry: u64,
    /// Why brokers with these settings would refuse this one's certificate; `None` on a listener for clients.
    pub doubt: Option<String>,
    /// `None` if SASL names the user.
    rules: Option<PrincipalRules>,
}

impl Context {
    /// Reads the stores. `dials`: the broker also connects to listeners like this one. The error is a sentence without a full stop.
    pub fn load(settings: &ListenerSettings, protocol: Protocol, dials: bool) -> Result<Context, String> {
        let keys = key_store(settings)?;
        let key = keys.first().cloned().ok_or(format!("TLS needs a key and a certificate; set {KEY_STORE}"))?;
        let own = key.cert.first().and_then(|der| Certificate::parse(der));
        let hosts = own.iter().flat_map(|own| &own.alternative_names).map(|name| name.to_vec()).collect();
        let (name, expiry) = own.map(|own| (own.name().unwrap_or_default(), own.valid.1)).unwrap_or_default();
        let (provider, versions) = algorithms(settings)?;
        let trust = trust_store(settings)?.map(|known| Trust::new(known, &provider));
        let trust_for =
            |who: &str| trust.clone().ok_or(format!("the broker can't check the certificates of {who}; set {TRUST_STORE}"));
        let builder = ServerConfig::builder_with_provider(provider).with_protocol_versions(&versions);
        let builder = builder.map_err(|error| error.to_string())?;
        let builder = match client_auth(settings, protocol)? {
            None => builder.with_no_client_auth(),
            Some(is_mandatory) => {
                let mut trust = trust_for("clients")?;
                trust.is_mandatory = is_mandatory;
                builder.with_client_cert_verifier(Arc::new(trust))
            }
        };
        let mut server = builder.with_cert_resolver(Arc::new(SingleCertAndKey::from(key.clone())));
        server.ignore_client_order = true;
        server.session_storage = Arc::new(NoServerSessionStorage {});
        server.send_tls13_tickets = 0;
        let client = dials.then(|| client_config(settings, trust_for("other brokers")?, keys)).transpose()?;
        let doubt = trust.filter(|_| dials).and_then(|trust| doubt(trust, &key, protocol.client_auth(settings) != "none"));
        let rules = rules(settings)?;
        Ok(Context {
            hosts,
            is_void: AtomicBool::new(false),
            server: Arc::new(server),
            client,
            name,
            expiry,
            doubt,
            rules: (!protocol.has_sasl()).then_some(rules),
        })
    }

    /// The errors of the parts that [`Context::load`] reads, which stops at the first one.
    pub fn faults(settings: &ListenerSettings, protocol: Protocol) -> impl Iterator<Item = String> {
        let parts = [
            algorithms(settings).err(),
            trust_store(settings).err(),
            client_auth(settings, protocol).err(),
            rules(settings).err(),
        ];
        parts.into_iter().flatten()
    }

    /// The principal that this listener gives to the broker's own certificate.
    pub fn own_principal(&self) -> Option<String> {
        Some(Identity::user(&self.rules.as_ref()?.user(&self.name)?, Proof::Certificate).principal)
    }

    /// The identity of a client with this verified certificate.
    pub fn identity(&self, certificate: Option<&CertificateDer<'_>>) -> Result<Option<Arc<Identity>>, String> {
        let Some((rules, der)) = self.rules.as_ref().zip(certificate) else { return Ok(None) };
        let name = Certificate::parse(der).and_then(|parsed| parsed.name()).ok_or("the name in its certificate is damaged")?;
        let user = rules.user(&name).ok_or_else(|| format!("no rule in {RULES} matches its certificate, {name:?}"))?;
        Ok(Some(Arc::new(Identity::user(&user, Proof::Certificate))))
    }
}

/// Whether a client must have a certificate; `None` if the listener asks for none.
fn client_auth(settings: &ListenerSettings, protocol: Protocol) -> Result<Option<bool>, String> {
    match protocol.client_auth(settings).as_str() {
        "none" => Ok(None),
        wish @ ("requested" | "required") => Ok(Some(wish == "required")),
        other => Err(format!("{}={other} is not none, requested or required", settings.name_of(CLIENT_AUTH))),
    }
}

fn rules(settings: &ListenerSettings) -> Result<PrincipalRules, String> {
    PrincipalRules::parse(settings.get(RULES).unwrap_or("DEFAULT")).map_err(|why| format!("{}: {why}", settings.name_of(RULES)))
}

/// Checks a broker's own certificate as another broker would, except for the host.
fn doubt(mut trust: Trust, key: &CertifiedKey, is_client_too: bool) -> Option<String> {
    trust.checks_host = false;
    let ((own, signers), now) = (key.cert.split_first()?, UnixTime::now());
    let as_server = trust.verify_server_cert(own, signers, &ServerName::from(Ipv4Addr::LOCALHOST), &[], now).err();
    let error = as_server.or_else(|| trust.verify_client_cert(own, signers, now).err().filter(|_| is_client_too))?;
    // Some errors go on with long lists of bytes.
    let error = error.to_string();
    let cause = error.trim_start_matches("invalid peer certificate: ").split("Context").next()?;
    Some(format!(
        "brokers with the same trust store will refuse this broker's certificate ({cause}); have an authority in that store sign it \
         again, with `openssl x509 -req -sha256 -extfile FILE` and the line extendedKeyUsage=serverAuth,clientAuth in FILE"
    ))
}

/// The configuration for connections to brokers.
pub fn client_config(
    settings: &ListenerSettings,
    mut trust: Trust,
    keys: impl IntoIterator<Item = CertifiedKey>,
) -> Result<Arc<ClientConfig>, String> {
    const HOST_CHECK: &str = "ssl.endpoint.identification.algorithm";
    trust.checks_host = match settings.given(HOST_CHECK).unwrap_or("https") {
        "" => false,
        word if word.eq_ignore_ascii_case("https") => true,
        other => return Err(format!("{}={other} is neither https nor empty", settings.name_of(HOST_CHECK))),
    };
    let (provider, versions) = algorithms(settings)?;
    let builder = ClientConfig::builder_with_provider(provider).with_protocol_versions(&versions);
    let builder = builder.map_err(|error| error.to_string())?.dangerous().with_custom_certificate_verifier(Arc::new(trust));
    let mut config = builder.with_client_cert_resolver(Arc::new(Choice(keys.into_iter().map(Arc::new).collect())));
    config.resumption = Resumption::disabled();
    Ok(Arc::new(config))
}

/// All algorithms that Ottla's TLS has.
#[expect(deprecated, reason = "ring has no post-quantum key exchange; the provider that has one takes minutes to build")]
pub fn provider() -> CryptoProvider {
    ring::default_provider()
}

/// The cipher suites in the order of preference, and the versions of TLS. Names that `rustls` lacks are left out.
fn algorithms(settings: &ListenerSettings) -> Result<(Arc<CryptoProvider>, Vec<&'static SupportedProtocolVersion>), String> {
    const SUITES: &str = "ssl.cipher.suites";
    const VERSIONS: &str = "ssl.enabled.protocols";
    let name = |suite: &SupportedCipherSuite| suite.suite().as_str().unwrap_or_default().replace("TLS13_", "TLS_");
    let mut provider = provider();
    // The fastest cipher comes first.
    provider.cipher_suites.sort_by_key(|suite| !name(suite).contains("AES_128"));
    if let Some(wanted) = settings.get(SUITES) {
        let all = std::mem::take(&mut provider.cipher_suites);
        provider
            .cipher_suites
            .extend(wanted.split(',').filter_map(|wanted| all.iter().find(|suite| name(suite) == wanted.trim())));
        if provider.cipher_suites.is_empty() {
            let known: Vec<String> = all.iter().map(name).collect();
            return Err(format!("{} names none of Ottla's cipher suites: {}", settings.name_of(SUITES), known.join(", ")));
        }
    }
    let wanted = settings.get(VERSIONS).unwrap_or("TLSv1.2,TLSv1.3");
    let versions = [("TLSv1.3", &TLS13), ("TLSv1.2", &TLS12)].into_iter().filter(|(name, version)| {
        wanted.split(',').any(|wanted| wanted.trim() == *name)
            && provider.cipher_suites.iter().any(|suite| suite.version() == *version)
    });
    let versions: Vec<_> = versions.map(|(_, version)| version).collect();
    if versions.is_empty() {
        return Err(format!(
            "{}={wanted} must name TLSv1.2 or TLSv1.3, and {SUITES} a suite of that version",
            settings.name_of(VERSIONS)
        ));
    }
    provider.cipher_suites.retain(|suite| versions.contains(&suite.version()));
    Ok((Arc::new(provider), versions))
}
