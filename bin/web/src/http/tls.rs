//! TLS in front of the HTTP server, with the same code and certificates as the Kafka listeners.

use super::limits::{HEAD_MAX, STALL_MAX};
use crate::tls::Credentials;
use crate::tls::stream::accept;
use bytes::BytesMut;
use ottla_core::security::Identity;
use ottla_net::{Reader, Writer};
use std::cell::OnceCell;
use std::future::poll_fn;
use std::io;
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};

/// Decrypted bytes that wait in each direction.
pub(super) const BUFFER_BYTES: usize = 16 * 1024;

/// The answer to a request without TLS. Browsers and curl can't show the alert that TLS would send.
const USE_TLS: &[u8] = b"HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\n\
    This port needs TLS. Begin the address with https://.\n";

/// Answers [`USE_TLS`] and fails if the client begins with a letter, as each method of HTTP does. TLS begins with the byte 22.
async fn refuse_plain_http(socket: &mut TcpStream) -> io::Result<()> {
    let mut first = [0];
    socket.peek(&mut first).await?;
    if !first[0].is_ascii_uppercase() {
        return Ok(());
    }
    socket.write_all(USE_TLS).await?;
    socket.shutdown().await?;
    // Closing a socket with unread bytes resets the connection, and the client may lose the answer.
    tokio::io::copy(&mut socket.take(BUFFER_BYTES as u64), &mut tokio::io::sink()).await?;
    Err(io::ErrorKind::InvalidData.into())
}

/// Does the TLS handshake within [`HEAD_MAX`]. Then it carries bytes between the socket and a pipe, until the HTTP server closes its end.
pub(super) async fn decrypt(
    mut socket: TcpStream,
    credentials: &Credentials,
    server: DuplexStream,
    certified: &OnceCell<Arc<Identity>>,
) -> io::Result<()> {
    let deadline = Instant::now() + HEAD_MAX;
    timeout_at(deadline, refuse_plain_http(&mut socket)).await??;
    let (mut reader, mut writer) = accept(socket, credentials)?;
    if let Some(identity) = timeout_at(deadline, reader.handshake()).await?? {
        certified.get_or_init(|| identity);
    }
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
            timeout(STALL_MAX, writer.write_all(vec![buffer.freeze()])).await??;
        }
    };
    tokio::select! { outcome = inward => outcome, outcome = outward => outcome }
}
