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
use ottla_net::frame::FrameBuffer;
use ottla_net::{Reader, Writer, encode_frame, next_frame};
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot};

/// The first byte of a broker on an inter-broker listener. No TLS record and no Kafka request begins with it.
pub const BROKER_MARK: u8 = 0xB7;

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
    /// The brokers among the connections of the inter-broker listener.
    Brokers(mpsc::Receiver<Arrival>, Option<PeerTls>),
}

/// TLS between brokers: the credentials, and the threads that encrypt.
#[derive(Clone)]
pub struct PeerTls(pub Credentials, pub NetworkThreads);

impl PeerTls {
    async fn accept(&self, socket: std::net::TcpStream) -> (SocketReader, SocketWriter) {
        let ((arrived, arrival), credentials) = (oneshot::channel(), self.0.clone());
        let (reader, writer) = pump::start(&self.1, async move || {
            let _ = arrived.send(());
            stream::accept_broker(TcpStream::from_std(socket)?, &credentials)
        });
        // In a flood, sockets wait in the kernel, where they take no file handle.
        let _ = arrival.await;
        (SocketReader::Pumped(reader), SocketWriter::Pumped(writer))
    }
}

/// The reading half of a stream.
pub enum SocketReader {
    /// Without TLS.
    Plain(OwnedReadHalf),
    /// This thread decrypts.
    Tls(TlsReader),
    /// Another thread has the socket.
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
    /// Another thread has the socket.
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
            Listener::Pumped(port, tls) => {
                let (socket, from) = port.accept().await?;
                Ok((tls.accept(socket.into_std()?).await, from))
            }
            Listener::Brokers(arrivals, tls) => {
                let (socket, from) = arrivals.recv().await.ok_or(io::ErrorKind::NotConnected)??;
                let Some(tls) = tls else { return Ok((plain(TcpStream::from_std(socket)?)?, from)) };
                Ok((tls.accept(socket).await, from))
            }
        }
    }

    /// Whether clients connect here, and not other brokers. Only a broker that takes faults knows that.
    pub fn is_for_clients(&self) -> bool {
        match self {
            Listener::Plain(port) => port.local_addr().is_ok_and(|address| !trouble::is_peer_port(address.port())),
            Listener::Share(..) => true,
            Listener::Pumped(..) | Listener::Brokers(..) => false,
        }
    }

    /// The address of a port without TLS.
    #[cfg(test)]
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        if let Listener::Plain(port) = self { port.local_addr() } else { Err(io::ErrorKind::Unsupported.into()) }
    }
}

/// Connects to another broker, sends `mark`, and completes the TLS handshake if there is one.
pub async fn connect(address: &str, mark: &'static [u8], tls: Option<&PeerTls>) -> io::Result<(SocketReader, SocketWriter)> {
    let Some(PeerTls(credentials, threads)) = tls else { return plain(marked(address, mark).await?) };
    let (address, credentials) = (address.to_string(), credentials.clone());
    let (mut reader, writer) =
        pump::start(threads, async move || stream::connect(marked(&address, mark).await?, &address, &credentials));
    reader.handshake().await?;
    Ok((SocketReader::Pumped(reader), SocketWriter::Pumped(writer)))
}

/// Moves a socket without TLS to one of the threads. A socket with TLS is there from its start.
pub(crate) fn offload(stream: (SocketReader, SocketWriter), threads: &NetworkThreads) -> (SocketReader, SocketWriter) {
    let (SocketReader::Plain(reader), SocketWriter::Plain(writer)) = stream else { return stream };
    let socket = reader.reunite(writer).expect("the halves of one stream").into_std();
    let (reader, writer) = pump::start(threads, async move || plain(TcpStream::from_std(socket?)?));
    (SocketReader::Pumped(reader), SocketWriter::Pumped(writer))
}

async fn marked(address: &str, mark: &[u8]) -> io::Result<TcpStream> {
    let mut socket = TcpStream::connect(address).await?;
    socket.write_all(mark).await?;
    Ok(socket)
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

    async fn read_frame(&mut self, frames: &mut FrameBuffer, heard: impl Fn()) -> Result<Bytes, String> {
        if let SocketReader::Pumped(reader) = self {
            return reader.read_frame(frames, heard).await;
        }
        next_frame(self, frames, heard).await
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

    async fn write_frames(&mut self, payloads: Vec<Vec<Bytes>>) -> io::Result<()> {
        if let SocketWriter::Pumped(writer) = self {
            return writer.write_frames(payloads).await;
        }
        self.write_all(payloads.into_iter().flat_map(encode_frame).collect()).await
    }
}
