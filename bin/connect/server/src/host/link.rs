//! [`Socket`]: a connector's TCP connection, with or without TLS.

use super::leash::{LOOK_EVERY, Leash, late};
use super::tls;
use crate::worker::Worker;
use bytes::BytesMut;
use ottla_connect_runtime::{Error, Link, Result, Tls, Work};
use ottla_system::configuration::Address;
use rustls::pki_types::ServerName;
use rustls::{ClientConnection, Stream};
use std::io::{self, ErrorKind, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

const READ_BYTES: usize = 256 * 1024;

pub struct Socket {
    worker: Arc<Worker>,
    leash: Rc<Leash>,
    host: String,
    /// Host and port, for messages.
    peer: String,
    stream: TcpStream,
    tls: Option<ClientConnection>,
    /// The time for which a call of the stream blocks.
    timeout: Option<Duration>,
    buffer: Vec<u8>,
}

trait Wire: Read + Write {}

impl<T: Read + Write> Wire for T {}

/// One read or write, which gets the socket's buffer.
type Transfer<'a> = dyn FnMut(&mut dyn Wire, &mut [u8]) -> io::Result<usize> + 'a;

impl Socket {
    pub fn open(worker: &Arc<Worker>, leash: &Rc<Leash>, host: &str, port: u16, patience: Duration) -> Result<Socket> {
        let host = host.trim_matches(['[', ']']).to_owned();
        let address = Address { host: host.clone(), port };
        let peer = address.to_string();
        let stream = leash.aside(&peer, patience, move || dial(&address, patience).map_err(|error| error.to_string()))?;
        let (worker, leash) = (worker.clone(), leash.clone());
        Ok(Socket { worker, leash, host, peer, stream, tls: None, timeout: None, buffer: vec![0; READ_BYTES] })
    }

    /// Repeats a call until it has a result. `None` if the time is up before.
    fn persist(&mut self, time: Duration, call: &mut Transfer<'_>) -> Result<Option<usize>> {
        let (start, mut left) = (Instant::now(), time);
        loop {
            self.leash.check(&self.peer)?;
            let result = self.set_timeout(left.min(LOOK_EVERY)).and_then(|()| match &mut self.tls {
                Some(tls) => call(&mut Stream::new(tls, &mut self.stream), &mut self.buffer),
                None => call(&mut self.stream, &mut self.buffer),
            });
            match result {
                Ok(count) => return Ok(Some(count)),
                Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {}
                Err(error) if error.kind() == ErrorKind::UnexpectedEof => return Err(self.closed()),
                Err(error) => {
                    return Err(Error::Outage(format!("the connection to {} has failed: {}", self.peer, tls::explain(&error))));
                }
            }
            left = time.saturating_sub(start.elapsed());
            if left.is_zero() {
                return Ok(None);
            }
        }
    }

    fn set_timeout(&mut self, timeout: Duration) -> io::Result<()> {
        let before = self.timeout.replace(timeout);
        if before.is_some_and(|before| before.is_zero()) != timeout.is_zero() {
            self.stream.set_nonblocking(timeout.is_zero())?;
        }
        if before == Some(timeout) || timeout.is_zero() { Ok(()) } else { self.stream.set_read_timeout(Some(timeout)) }
    }

    /// Completes a handshake, and sends what TLS has buffered.
    fn flush(&mut self, start: Instant, patience: Duration) -> Result<()> {
        while self.tls.as_ref().is_some_and(|tls| tls.is_handshaking() || tls.wants_write()) {
            let flushed = self.persist(patience.saturating_sub(start.elapsed()), &mut |wire, _| wire.flush().map(|()| 0))?;
            flushed.filter(|_| start.elapsed() < patience).ok_or_else(|| late(&self.peer, patience))?;
        }
        Ok(())
    }

    fn closed(&self) -> Error {
        Error::Outage(format!("{} has closed the connection", self.peer))
    }
}

impl Link for Socket {
    fn write<'a>(&'a mut self, mut bytes: &'a [u8], patience: Duration) -> Work<'a, ()> {
        Box::pin(async move {
            let start = Instant::now();
            while !bytes.is_empty() {
                match self.persist(patience.saturating_sub(start.elapsed()), &mut |wire, _| wire.write(bytes))? {
                    Some(count) if count > 0 || start.elapsed() < patience => bytes = &bytes[count..],
                    Some(_) | None => return Err(late(&self.peer, patience)),
                }
            }
            self.flush(start, patience)
        })
    }

    fn read<'a>(&'a mut self, into: &'a mut BytesMut, wait: Duration) -> Work<'a, usize> {
        Box::pin(async move {
            let Some(count) = self.persist(wait, &mut |wire, buffer| wire.read(buffer))? else { return Ok(0) };
            into.extend_from_slice(&self.buffer[..count]);
            if count == 0 { Err(self.closed()) } else { Ok(count) }
        })
    }

    fn start_tls<'a>(&'a mut self, tls: &'a Tls, patience: Duration) -> Work<'a, ()> {
        Box::pin(async move {
            let unusable = |why: &dyn std::fmt::Display| Error::Fatal(format!("TLS to {} can't start: {why}", self.peer));
            let name = ServerName::try_from(self.host.clone()).map_err(|error| unusable(&error))?;
            let connection = ClientConnection::new(tls::config(&self.worker.settings.tls_files, tls)?, name);
            self.tls = Some(connection.map_err(|error| unusable(&error))?);
            self.flush(Instant::now(), patience)
        })
    }
}

/// The addresses of a host share the time.
fn dial(address: &Address, patience: Duration) -> io::Result<TcpStream> {
    let all = Vec::from_iter((address.host.as_str(), address.port).to_socket_addrs()?);
    let share = patience / all.len().clamp(1, 4) as u32;
    let mut stream = Err(io::Error::other("the host has no address"));
    for address in &all {
        stream = stream.or_else(|_| TcpStream::connect_timeout(address, share));
    }
    let stream = stream?;
    stream.set_nodelay(true)?;
    stream.set_write_timeout(Some(LOOK_EVERY))?;
    rustix::net::sockopt::set_socket_keepalive(&stream, true)?;
    Ok(stream)
}
