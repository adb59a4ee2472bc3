//! [`Listener`] accepts a broker's TCP connections. [`SocketReader`] and [`SocketWriter`] read and write one connection, with
//! or without TLS.

use crate::slices::Slices;
use crate::threads::NetworkThreads;
use crate::tls::Credentials;
use crate::tls::pump::{self, PumpReader, PumpWriter};
use crate::tls::stream::{self, TlsReader, TlsWriter};
use crate::trouble::{self, TroubledReader, TroubledWriter};
use bytes::{Bytes, BytesMut};
use core::task::{Context, Poll};
use ottla_core::security::Identity;
use ottla_net::{Reader, Writer};
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot};

/// An accepted socket on its way to its thread, or the failure to accept one.
pub type Arrival = io::Result<(std::net::TcpStream, SocketAddr)>;

/// A source of connections.
pub enum Listener {
    /// A port without TLS whose connections stay on this thread.
    Plain(TcpListener),
    /// A network thread's share of the connections of a port.
    Share(mpsc::Receiver<Arrival>, Option<Credentials>),
    /// The brokers' port with TLS.
    Pumped(TcpListener, PeerTls),
}

/// TLS between brokers: the credentials, and the threads that encrypt.
#[derive(Clone)]
pub struct PeerTls(pub Credentials, pub NetworkThreads);

/// The reading half of a stream.
pub enum SocketReader {
    /// Without TLS.
    Plain(OwnedReadHalf),
    /// This thread decrypts.
    Tls(TlsReader),
    /// Another thread decrypts.
    Pumped(PumpReader),
    /// One of the others, in a broker of `ottla dev --plan`.
    Troubled(Box<TroubledReader>),
}

/// The writing half of a stream.
pub enum SocketWriter {
    /// Without TLS.
    Plain(OwnedWriteHalf),
    /// This thread encrypts.
    Tls(TlsWriter),
    /// Another thread encrypts.
    Pumped(PumpWriter),
    /// One of the others, in a broker of `ottla dev --plan`.
    Troubled(Box<TroubledWriter>),
}

impl Listener {
    /// The next stream and the client's address. Does not wait for a handshake.
    pub async fn accept(&mut self) -> io::Result<((SocketReader, SocketWriter), SocketAddr)> {
        match self {
            Listener::Plain(port) => port.accept().await.and_then(|(socket, from)| Ok((plain(socket)?, from))),
            Listener::Share(arrivals, credentials) => {
                let (socket, from) = arrivals.recv().await.ok_or(io::ErrorKind::NotConnected)??;
                let socket = TcpStream::from_std(socket)?;
                let Some(credentials) = credentials else { return Ok((plain(socket)?, from)) };
                let (reader, writer) = stream::accept(socket, credentials)?;
                Ok(((SocketReader::Tls(reader), SocketWriter::Tls(writer)), from))
            }
            Listener::Pumped(port, PeerTls(credentials, threads)) => {
                let (socket, from) = port.accept().await?;
                let (socket, credentials) = (socket.into_std()?, credentials.clone());
                let (arrived, arrival) = oneshot::channel();
                let (reader, writer) = pump::start(threads, async move || {
                    let _ = arrived.send(());
                    stream::accept(TcpStream::from_std(socket)?, &credentials)
                });
                // In a flood, sockets wait in the kernel, where they take no file handle.
                let _ = arrival.await;
                Ok(((SocketReader::Pumped(reader), SocketWriter::Pumped(writer)), from))
            }
        }
    }

    /// Whether clients connect here, and not other brokers. Only a broker that takes faults knows that.
    pub fn is_for_clients(&self) -> bool {
        match self {
            Listener::Plain(port) => port.local_addr().is_ok_and(|address| !trouble::is_peer_port(address.port())),
            Listener::Share(..) => true,
            Listener::Pumped(..) => false,
        }
    }

    /// The address of a port without TLS.
    #[cfg(test)]
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        if let Listener::Plain(port) = self { port.local_addr() } else { Err(io::ErrorKind::Unsupported.into()) }
    }
}

/// Connects to another broker, and completes the TLS handshake if there is one.
pub async fn connect(address: &str, tls: Option<&PeerTls>) -> io::Result<(SocketReader, SocketWriter)> {
    let Some(PeerTls(credentials, threads)) = tls else { return plain(TcpStream::connect(address).await?) };
    let (address, credentials) = (address.to_string(), credentials.clone());
    let (mut reader, writer) = pump::start(threads, async move || stream::connect(&address, &credentials).await);
    reader.handshake().await?;
    Ok((SocketReader::Pumped(reader), SocketWriter::Pumped(writer)))
}

fn plain(socket: TcpStream) -> io::Result<(SocketReader, SocketWriter)> {
    // Frames are written whole: waiting for more would only delay them.
    socket.set_nodelay(true)?;
    let (reader, writer) = socket.into_split();
    Ok((SocketReader::Plain(reader), SocketWriter::Plain(writer)))
}

impl Reader for SocketReader {
    fn poll_read(&mut self, cx: &mut Context<'_>, buffer: &mut BytesMut) -> Poll<io::Result<usize>> {
        match self {
            // The future of one poll: the socket, not the future, remembers who waits.
            SocketReader::Plain(socket) => pin!(socket.read_buf(buffer)).poll(cx),
            SocketReader::Tls(reader) => reader.poll_read(cx, buffer),
            SocketReader::Pumped(reader) => reader.poll_read(cx, buffer),
            SocketReader::Troubled(reader) => reader.poll_read(cx, buffer),
        }
    }

    fn is_encrypted(&self) -> bool {
        match self {
            SocketReader::Plain(_) => false,
            SocketReader::Tls(_) | SocketReader::Pumped(_) => true,
            SocketReader::Troubled(reader) => reader.inner.is_encrypted(),
        }
    }

    async fn handshake(&mut self) -> io::Result<Option<Arc<Identity>>> {
        match self {
            SocketReader::Plain(_) => Ok(None),
            SocketReader::Tls(reader) => reader.handshake().await,
            SocketReader::Pumped(reader) => reader.handshake().await,
            SocketReader::Troubled(reader) => Box::pin(reader.inner.handshake()).await,
        }
    }
}

impl Writer for SocketWriter {
    async fn write_all(&mut self, slices: Vec<Bytes>) -> io::Result<()> {
        match self {
            SocketWriter::Plain(socket) => {
                let mut slices = Slices::from(slices);
                while !slices.is_empty() {
                    let written = socket.write_vectored(&slices.views()).await?;
                    slices.advance(written)?;
                }
                Ok(())
            }
            SocketWriter::Tls(writer) => writer.write_all(slices).await,
            SocketWriter::Pumped(writer) => writer.write_all(slices).await,
            SocketWriter::Troubled(writer) => writer.write_all(slices).await,
        }
    }
}
