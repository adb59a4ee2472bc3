//! The TLS of the listener, and of a standby's connections to the active server. Both use the `ssl.` settings, as in ksqlDB.

use crate::settings::ServerSettings;
use ottla_system::configuration::{CLIENT_AUTH, ListenerSettings, Protocol};
use ottla_system::tls::context::{Context, client_config, provider};
use ottla_system::tls::stores::{key_store, trust_store};
use ottla_system::tls::system::system_authorities;
use ottla_system::tls::trust::Trust;
use std::sync::Arc;
use tokio_rustls::{TlsAcceptor, TlsConnector};

pub struct Tls {
    pub acceptor: TlsAcceptor,
    pub connector: TlsConnector,
}

impl Tls {
    /// Reads the stores. The error is a sentence without a full stop.
    pub fn load(settings: &ServerSettings) -> Result<Tls, String> {
        let stores = ListenerSettings::flat(settings.given().map(|setting| match setting {
            ("ssl.client.authentication", value) => (CLIENT_AUTH, value),
            (CLIENT_AUTH, "true") => (CLIENT_AUTH, "required"),
            (CLIENT_AUTH, "false") => (CLIENT_AUTH, "none"),
            other => other,
        }));
        let mut server = Arc::unwrap_or_clone(Context::load(&stores, Protocol::Ssl, false)?.server);
        server.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        let trust = Trust::new(trust_store(&stores)?.unwrap_or_else(system_authorities), &Arc::new(provider()));
        Ok(Tls { acceptor: Arc::new(server).into(), connector: client_config(&stores, trust, key_store(&stores)?)?.into() })
    }
}
