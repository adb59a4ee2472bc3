//! [`Guard`]: the login and the TLS in front of an HTTP listener. By default it has neither.

use super::users::HttpUsers;
use crate::configuration::{HTTP_TLS, HTTP_USERS_FILE, HttpSettings};
use crate::tls::stream::accept;
use crate::tls::{Credentials, ListenerCredentials};
use bytes::BytesMut;
use hyper::HeaderMap;
use hyper::header::AUTHORIZATION;
use ottla_net::{Reader, Writer};
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::net::TcpStream;

/// Decrypted bytes that wait in each direction.
pub(super) const BUFFER_BYTES: usize = 16 * 1024;

/// The protection of one listener.
#[derive(Default)]
pub struct Guard {
    users: Option<HttpUsers>,
    pub(super) tls: Option<Credentials>,
}

impl Guard {
    /// Reads the file of users. The error is a sentence.
    pub fn load(settings: &HttpSettings, credentials: &ListenerCredentials) -> Result<Guard, String> {
        let read = |path: &String| {
            let text = std::fs::read_to_string(path).map_err(|error| format!("can't be read: {error}"));
            text.and_then(|text| HttpUsers::parse(&text)).map_err(|why| format!("{HTTP_USERS_FILE}={path} {why}."))
        };
        Ok(Guard { users: settings.users_file.as_ref().map(read).transpose()?, tls: credentials.http.clone() })
    }

    /// A warning for the log, if a listener at this address is too open.
    pub fn warning(&self, address: SocketAddr) -> Option<String> {
        if address.ip().to_canonical().is_loopback() {
            None
        } else if self.users.is_none() {
            Some(format!("other machines can read the metrics at {address} without a login; set {HTTP_USERS_FILE}"))
        } else {
            self.tls.is_none().then(|| format!("passwords reach {address} without encryption; set {HTTP_TLS}=true"))
        }
    }

    /// The scheme of the listener's URLs.
    pub fn scheme(&self) -> &'static str {
        if self.tls.is_some() { "https" } else { "http" }
    }

    /// Whether a request with these headers may see a protected page.
    pub(super) fn admits(&self, headers: &HeaderMap) -> bool {
        let login = headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok());
        self.users.as_ref().is_none_or(|users| login.is_some_and(|login| users.admits(login)))
    }
}

/// Does the TLS handshake within `patience`. Then it carries bytes between the socket and a pipe, until the HTTP server closes its end.
pub(super) async fn decrypt(
    socket: TcpStream,
    credentials: &Credentials,
    server: DuplexStream,
    patience: Duration,
) -> io::Result<()> {
    let (mut reader, mut writer) = accept(socket, credentials)?;
    tokio::time::timeout(patience, reader.handshake()).await??;
    let (mut answers, mut requests) = tokio::io::split(server);
    let inward = async {
        let mut buffer = BytesMut::with_capacity(BUFFER_BYTES);
        while poll_fn(|cx| reader.poll_read(cx, &mut buffer)).await.is_ok_and(|count| count > 0)
            && requests.write_all(&buffer).await.is_ok()
        {
            buffer.clear();
        }
        drop(requests.shutdown().await);
        // The server's last answer may still be on its way.
        std::future::pending().await
    };
    let outward = async {
        loop {
            let mut buffer = BytesMut::with_capacity(BUFFER_BYTES);
            if answers.read_buf(&mut buffer).await? == 0 {
                return Ok(());
            }
            writer.write_all(vec![buffer.freeze()]).await?;
        }
    };
    tokio::select! { outcome = inward => outcome, outcome = outward => outcome }
}
