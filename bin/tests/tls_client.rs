//! A test helper: a client that speaks Kafka's protocol over TLS, with the certificates in `fixtures/tls`.

use crate::client::{Client, framed};
use ottla_core::protocol::messages::api_versions::ApiVersionsRequest;
use ottla_core::protocol::{Request, decode_response};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned, SupportedProtocolVersion};
use std::io::{self, Read, Write};
use std::net::TcpStream;

/// The path of a key, certificate or store.
pub fn fixture(name: &str) -> String {
    format!("{}/tests/fixtures/tls/{name}", env!("CARGO_MANIFEST_DIR"))
}

pub fn certificate(name: &str) -> CertificateDer<'static> {
    CertificateDer::from_pem_file(fixture(name)).expect("a fixture")
}

/// A connection whose handshake happens with its first request.
pub struct TlsClient(pub StreamOwned<ClientConnection, TcpStream>);

impl TlsClient {
    /// With the key and certificate in this file, or with none.
    pub fn to(port: u16, own: Option<&str>) -> TlsClient {
        TlsClient::speaking(&rustls::version::TLS13, port, own)
    }

    pub fn speaking(version: &'static SupportedProtocolVersion, port: u16, own: Option<&str>) -> TlsClient {
        TlsClient::signing(version, port, own.zip(own))
    }

    /// With the certificate in one file and the key in another.
    #[expect(deprecated, reason = "the broker has the same provider")]
    pub fn signing(version: &'static SupportedProtocolVersion, port: u16, own: Option<(&str, &str)>) -> TlsClient {
        let mut roots = RootCertStore::empty();
        roots.add(certificate("ca.pem")).expect("well-formed");
        let builder = ClientConfig::builder_with_protocol_versions(&[version]).with_root_certificates(roots);
        let config = match own {
            Some((own, key)) => {
                let key = PrivateKeyDer::from_pem_file(fixture(key)).expect("a fixture");
                let key = builder.crypto_provider().key_provider.load_private_key(key).expect("a key");
                let own = SingleCertAndKey::from(CertifiedKey::new(vec![certificate(own)], key));
                builder.with_client_cert_resolver(std::sync::Arc::new(own))
            }
            None => builder.with_no_client_auth(),
        };
        let tls = ClientConnection::new(config.into(), "127.0.0.1".try_into().expect("an address")).expect("a configuration");
        TlsClient(StreamOwned::new(tls, Client::to(&format!("127.0.0.1:{port}")).0))
    }

    pub fn read<R: Request>(&mut self, version: i16) -> io::Result<R::Response> {
        let mut size = [0; 4];
        self.0.read_exact(&mut size)?;
        let mut frame = vec![0; u32::from_be_bytes(size) as usize];
        self.0.read_exact(&mut frame)?;
        Ok(decode_response(frame.into(), version).expect("an answer of its version").1)
    }

    pub fn ask<R: Request>(&mut self, request: &R, version: i16) -> io::Result<R::Response> {
        self.0.write_all(&framed(request, version, 7))?;
        self.read::<R>(version)
    }

    /// Whether the broker answers a request.
    pub fn is_served(&mut self) -> bool {
        self.ask(&ApiVersionsRequest::default(), 0).is_ok()
    }

    /// The certificate that the broker has presented.
    pub fn presented(&mut self) -> CertificateDer<'static> {
        assert!(self.is_served());
        self.0.conn.peer_certificates().expect("the handshake is over")[0].clone()
    }
}
