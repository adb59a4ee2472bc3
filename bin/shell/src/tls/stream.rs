//! [`TlsReader`] and [`TlsWriter`]: the two halves of a socket with TLS, on the thread that owns the socket.
//!
//! One system call reads or writes up to [`TLS_CHUNK_BYTES`] bytes, enough for many TLS records. Each thread has a pool of read
//! buffers. A connection borrows one and returns it as soon as it is empty, so an idle connection holds none.

use super::Credentials;
use super::context::Context;
use crate::slices::Slices;
use bytes::{Bytes, BytesMut};
use core::task::{self, Poll, Waker, ready};
use ottla_core::security::Identity;
use ottla_net::limits::TLS_CHUNK_BYTES;
use ottla_net::{Reader, Writer};
use rustls::pki_types::ServerName;
use rustls::{CertificateError, ClientConnection, Connection, Error, ServerConnection};
use std::cell::RefCell;
use std::future::poll_fn;
use std::io::{self, BufRead, ErrorKind, IoSlice, Write};
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;

/// Steps of clients' handshakes in one turn of a thread's loop. So a flood of handshakes delays other connections by milliseconds only.
const STEPS_PER_TURN: usize = 8;
/// Empty buffers that a thread keeps.
const SPARE_BUFFERS: usize = 4;
/// Time for a refused client to read the alert. A socket that closes with unread bytes resets the connection.
const LINGER: Duration = Duration::from_millis(100);

thread_local! {
    static SPARE: RefCell<Vec<Vec<u8>>> = RefCell::default();
    static STEPS: Rc<Semaphore> = Rc::new(Semaphore::new(STEPS_PER_TURN));
}

struct Session {
    socket: TcpStream,
    tls: Connection,
}

/// The reading half.
pub struct TlsReader {
    session: Rc<RefCell<Session>>,
    context: Arc<Context>,
    /// Whether its handshake waits for those of other clients.
    takes_turns: bool,
    /// Received bytes; `rustls` has seen them up to `taken`.
    sealed: Vec<u8>,
    taken: usize,
}

/// The writing half.
pub struct TlsWriter(Rc<RefCell<Session>>);

/// The halves of an accepted socket, before the handshake.
pub fn accept(socket: TcpStream, credentials: &Credentials) -> io::Result<(TlsReader, TlsWriter)> {
    let context = credentials.present();
    let tls = ServerConnection::new(context.server.clone()).map_err(io::Error::other)?;
    halves(socket, tls.into(), context)
}

/// The same for another broker, whose handshake does not wait for those of clients.
pub fn accept_broker(socket: TcpStream, credentials: &Credentials) -> io::Result<(TlsReader, TlsWriter)> {
    accept(socket, credentials).map(|(reader, writer)| (TlsReader { takes_turns: false, ..reader }, writer))
}

/// The halves of a socket that is connected to another broker at `host:port`, before the handshake.
pub fn connect(socket: TcpStream, address: &str, credentials: &Credentials) -> io::Result<(TlsReader, TlsWriter)> {
    let context = credentials.present();
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
    let host = ServerName::try_from(host.to_string()).map_err(|_| io::Error::other("TLS does not allow this host name"))?;
    let config = context.client.clone().ok_or_else(|| io::Error::other("this listener is not for brokers"))?;
    halves(socket, ClientConnection::new(config, host).map_err(io::Error::other)?.into(), context)
}

fn halves(socket: TcpStream, mut tls: Connection, context: Arc<Context>) -> io::Result<(TlsReader, TlsWriter)> {
    socket.set_nodelay(true)?;
    tls.set_buffer_limit(Some(TLS_CHUNK_BYTES));
    let takes_turns = matches!(tls, Connection::Server(_));
    let session = Rc::new(RefCell::new(Session { socket, tls }));
    Ok((TlsReader { session: session.clone(), context, takes_turns, sealed: Vec::new(), taken: 0 }, TlsWriter(session)))
}

/// A socket as `rustls` wants it: `WouldBlock` stands for `Pending`.
struct Polled<'a, 'b>(&'a mut TcpStream, &'a mut task::Context<'b>);

fn blocking<T>(poll: Poll<io::Result<T>>) -> io::Result<T> {
    match poll {
        Poll::Ready(result) => result,
        Poll::Pending => Err(ErrorKind::WouldBlock.into()),
    }
}

fn polled<T>(result: io::Result<T>) -> Poll<io::Result<T>> {
    if result.as_ref().is_err_and(|error| error.kind() == ErrorKind::WouldBlock) { Poll::Pending } else { Poll::Ready(result) }
}

impl io::Read for Polled<'_, '_> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let mut buffer = ReadBuf::new(bytes);
        blocking(Pin::new(&mut *self.0).poll_read(self.1, &mut buffer)).map(|()| buffer.filled().len())
    }
}

impl Write for Polled<'_, '_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_vectored(&[IoSlice::new(bytes)])
    }

    fn write_vectored(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        blocking(Pin::new(&mut *self.0).poll_write_vectored(self.1, slices))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Session {
    fn poll_flush(&mut self, cx: &mut task::Context<'_>) -> Poll<io::Result<()>> {
        while self.tls.wants_write() {
            if ready!(polled(self.tls.write_tls(&mut Polled(&mut self.socket, cx))))? == 0 {
                return Poll::Ready(Err(ErrorKind::WriteZero.into()));
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Writes the last alert if the socket takes it at once, and closes this direction.
    fn end(&mut self) {
        let cx = &mut task::Context::from_waker(Waker::noop());
        let _ = self.poll_flush(cx);
        let _ = Pin::new(&mut self.socket).poll_shutdown(cx);
    }
}

impl TlsReader {
    async fn receive(&self) -> io::Result<usize> {
        poll_fn(|cx| {
            let Session { socket, tls } = &mut *self.session.borrow_mut();
            polled(tls.read_tls(&mut Polled(socket, cx)))
        })
        .await
    }

    async fn step(&self) -> Result<(), Error> {
        let steps = STEPS.with(Rc::clone);
        let turn = if self.takes_turns { steps.acquire().await.ok() } else { None };
        let outcome = self.session.borrow_mut().tls.process_new_packets().map(drop);
        if turn.is_some() {
            tokio::task::yield_now().await;
        }
        outcome
    }

    async fn refuse(&self, reason: String) -> io::Error {
        self.session.borrow_mut().end();
        let drain = poll_fn(|cx| {
            let socket = &mut self.session.borrow_mut().socket;
            polled(io::copy(&mut Polled(socket, cx), &mut io::sink()))
        });
        let _ = tokio::time::timeout(LINGER, drain).await;
        io::Error::other(reason)
    }

    fn return_buffer(&mut self) {
        let mut buffer = std::mem::take(&mut self.sealed);
        buffer.clear();
        self.taken = 0;
        SPARE.with_borrow_mut(|spare| spare.extend((spare.len() < SPARE_BUFFERS).then_some(buffer)));
    }
}

impl Reader for TlsReader {
    fn poll_read(&mut self, cx: &mut task::Context<'_>, buffer: &mut BytesMut) -> Poll<io::Result<usize>> {
        let session = self.session.clone();
        let Session { socket, tls } = &mut *session.borrow_mut();
        if self.context.is_void.load(std::sync::atomic::Ordering::Relaxed) && tls.peer_certificates().is_some() {
            return Poll::Ready(Err(io::Error::other("the broker has checked its certificate before it knew its trust store")));
        }
        let start = buffer.len();
        while buffer.len() < buffer.capacity() {
            let mut plain = tls.reader();
            match polled(plain.fill_buf())? {
                Poll::Ready([]) => break,
                Poll::Ready(bytes) => {
                    let count = bytes.len().min(buffer.capacity() - buffer.len());
                    buffer.extend_from_slice(&bytes[..count]);
                    plain.consume(count);
                }
                Poll::Pending if self.taken < self.sealed.len() => {
                    self.taken += tls.read_tls(&mut &self.sealed[self.taken..])?;
                    if self.taken == self.sealed.len() {
                        self.return_buffer();
                    }
                    tls.process_new_packets().map_err(|error| io::Error::other(explain(&error)))?;
                }
                Poll::Pending if buffer.len() > start => break,
                Poll::Pending => {
                    self.sealed = SPARE.with_borrow_mut(Vec::pop).unwrap_or_else(|| Vec::with_capacity(TLS_CHUNK_BYTES));
                    let read = pin!(socket.read_buf(&mut self.sealed)).poll(cx);
                    if self.sealed.is_empty() {
                        self.return_buffer();
                        // Frames have sizes, so an end without `close_notify` can't pass off a part as the whole.
                        return read;
                    }
                }
            }
        }
        Poll::Ready(Ok(buffer.len() - start))
    }

    fn is_encrypted(&self) -> bool {
        true
    }

    async fn handshake(&mut self) -> io::Result<Option<Arc<Identity>>> {
        let is_server = matches!(self.session.borrow().tls, Connection::Server(_));
        let mut is_first = true;
        loop {
            poll_fn(|cx| self.session.borrow_mut().poll_flush(cx)).await?;
            if !self.session.borrow().tls.is_handshaking() {
                break;
            }
            match self.receive().await {
                Ok(1..) => {}
                Err(error) if error.kind() == ErrorKind::InvalidData => return Err(error),
                _ if is_first && is_server => return Err(io::Error::new(ErrorKind::NotConnected, "it left without a word")),
                _ if is_first => {
                    return Err(io::Error::other("it does not answer a TLS handshake; check that its listener has TLS"));
                }
                _ => {
                    return Err(io::Error::other("it left during the TLS handshake; it may not trust this broker's certificate"));
                }
            }
            match self.step().await {
                Ok(()) => is_first = false,
                Err(Error::InvalidMessage(_)) if is_first && is_server => {
                    let reason = "it speaks plaintext, but this listener has TLS; check its security.protocol and port";
                    return Err(self.refuse(reason.to_string()).await);
                }
                Err(error) => return Err(self.refuse(explain(&error)).await),
            }
        }
        let session = self.session.borrow();
        let certificate = session.tls.peer_certificates().and_then(<[_]>::first);
        // The rules for principals need not match the certificate of a server.
        self.context.identity(certificate).or_else(|why| if is_server { Err(io::Error::other(why)) } else { Ok(None) })
    }
}

impl Writer for TlsWriter {
    async fn write_all(&mut self, slices: Vec<Bytes>) -> io::Result<()> {
        let mut slices = Slices::from(slices);
        while !slices.is_empty() {
            let taken = self.0.borrow_mut().tls.writer().write_vectored(&slices.views());
            // `rustls` repeats the error that ended the reading.
            let cause = taken.as_ref().err().and_then(|error| error.get_ref()?.downcast_ref()).map(explain);
            slices.advance(cause.map_or(taken, |cause| Err(io::Error::other(cause)))?)?;
            poll_fn(|cx| self.0.borrow_mut().poll_flush(cx)).await?;
        }
        Ok(())
    }
}

impl Drop for TlsWriter {
    fn drop(&mut self) {
        let mut session = self.0.borrow_mut();
        if !session.tls.is_handshaking() {
            session.tls.send_close_notify();
        }
        session.end();
    }
}

/// The reason for the log, about the other side.
fn explain(error: &Error) -> String {
    if let Error::AlertReceived(alert) = error {
        return format!(
            "it refuses this broker's TLS with the alert {alert:?}; check its trust store and the certificate's names"
        );
    }
    if *error == Error::NoCertificatesPresented {
        return "it has no certificate, and ssl.client.auth is required".to_string();
    }
    if let Error::PeerIncompatible(why) = error {
        return format!("it has no TLS version, cipher suite or signature scheme in common with this broker ({why:?})");
    }
    let Error::InvalidCertificate(why) = error else { return format!("TLS failed: {error}") };
    if matches!(why, CertificateError::UnknownIssuer | CertificateError::BadSignature) {
        "its certificate is signed by no authority in this broker's trust store".to_string()
    } else if matches!(why, CertificateError::Expired | CertificateError::ExpiredContext { .. }) {
        "its certificate has expired".to_string()
    } else if matches!(why, CertificateError::NotValidYetContext { .. }) {
        "its certificate is not valid yet; check the clocks".to_string()
    } else if format!("{why:?}").contains("UnsupportedCertVersion") {
        "an authority in its chain is of X.509 version 1; add that authority to this broker's trust store".to_string()
    } else {
        format!("its certificate is refused: {}", why.to_string().replace(char::is_control, " "))
    }
}
