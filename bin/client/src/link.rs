//! [`Link`]: a blocking connection to a broker, with the API versions of that broker.
//!
//! Each request or response on the connection consists of its size as int32, its header and its body. For each API, the client
//! uses the newest version that both it and the broker support. [`versions`] gives the client's range.

use super::{Failure, Security, Stream, mistake, tunnel};
use crate::signals::Stop;
use ottla_base::limits::SASL_LOGIN_INTERVAL_MS_MIN;
use ottla_base::protocol::messages::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use ottla_base::protocol::messages::sasl_handshake::SaslHandshakeRequest;
use ottla_base::protocol::{ApiKey, Bytes, ErrorCode, Message, Request, Text, decode_response, encode_request};
use ottla_client_core::{Outgoing, Response, versions};
use std::collections::BTreeMap;
use std::io::{Error, ErrorKind, Read};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::{Duration, Instant};

/// Time for one address to accept a connection; a host that is down must not use up the patience for the others.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Bytes of the largest answer that is read: larger ones are nonsense, since we never ask for so much.
const RESPONSE_BYTES_MAX: usize = 256 * 1024 * 1024;
/// How often a wait for an answer looks whether the user stopped the program.
pub(super) const STOP_CHECK: Duration = Duration::from_millis(100);
/// Patience of a second connection that finds out why the first one was closed.
const PROBE_PATIENCE: Duration = Duration::from_secs(2);
/// Patience of a login on a connection that is in use.
const LOGIN_PATIENCE: Duration = Duration::from_secs(30);
/// Brokers refuse a further login on a connection within this time.
const LOGIN_PAUSE_MIN: Duration = Duration::from_millis(SASL_LOGIN_INTERVAL_MS_MIN);
/// The id of clients that have no other.
pub(super) const CLIENT_ID: &str = "ottla";

/// A connection.
#[derive(Debug)]
pub struct Link {
    address: String,
    pub(super) client_id: String,
    security: Security,
    stream: Stream,
    correlation_id: i32,
    versions: BTreeMap<i16, (i16, i16)>,
    /// When the link logs in again, because the broker ends its session soon after (KIP-368).
    login_due: Option<Instant>,
    /// The link waits at least so long for an answer.
    patience_min: Duration,
}

impl Link {
    /// Connects, asks what the broker speaks, and logs in.
    pub fn connect(address: &str, security: &Security, patience: Duration) -> Result<Link, Failure> {
        Link::connect_as(CLIENT_ID, address, security, patience)
    }

    /// Connects as a client with this id. Brokers show it beside the members of groups.
    pub fn connect_as(client_id: &str, address: &str, security: &Security, patience: Duration) -> Result<Link, Failure> {
        let mut link = Link::greet(client_id, address, security, patience)?;
        link.log_in(patience)?;
        Ok(link)
    }

    /// Connects and asks what the broker speaks.
    fn greet(client_id: &str, address: &str, security: &Security, patience: Duration) -> Result<Link, Failure> {
        let dialled = match &security.tunnel {
            Some(tunnel) => tunnel::dial(tunnel.as_ref(), address, patience),
            None => dial(address, patience).map(|socket| (socket, Duration::ZERO)),
        };
        let (socket, patience_min) = dialled.map_err(|why| Failure::Unreachable { address: address.to_owned(), why })?;
        let stream = match &security.encryption {
            None => Stream::Plain(socket),
            Some(encryption) => encryption.start(address, socket).map_err(|why| {
                // A listener without TLS takes the handshake for a huge request and closes the connection. So does a broker that stops.
                let is_plain = is_closed(&why) && Link::greet(client_id, address, &Security::default(), PROBE_PATIENCE).is_ok();
                if is_plain { mistake::tls_unexpected(address).into() } else { broken(address, security, why) }
            })?,
        };
        let mut link = Link {
            address: address.to_owned(),
            client_id: client_id.to_owned(),
            security: security.clone(),
            stream,
            correlation_id: 0,
            versions: BTreeMap::new(),
            login_due: None,
            patience_min,
        };
        link.learn_versions(patience)?;
        Ok(link)
    }

    fn learn_versions(&mut self, patience: Duration) -> Result<(), Failure> {
        let request = ApiVersionsRequest {
            client_software_name: Text::from("ottla"),
            client_software_version: Text::from(env!("CARGO_PKG_VERSION")),
        };
        let mut answer: ApiVersionsResponse = self.exchange(&request, 3, patience)?;
        if answer.error_code == ErrorCode::UnsupportedVersion.code() {
            answer = self.exchange(&request, 0, patience)?;
        }
        Failure::check(answer.error_code, None, || format!("{} does not say what it speaks", self.address))?;
        self.versions = answer.api_keys.iter().map(|api| (api.api_key, (api.min_version, api.max_version))).collect();
        Ok(())
    }

    fn log_in(&mut self, patience: Duration) -> Result<(), Failure> {
        let Some(login) = self.security.login.clone() else { return Ok(()) };
        self.login_due = None;
        let start = Instant::now();
        let session = login.perform(self, patience)?;
        // As early as Kafka's client, so that no request meets the end of the session.
        let due = session.and_then(|session| start.checked_add(session / 100 * 85));
        self.login_due = due.map(|due| due.max(Instant::now() + LOGIN_PAUSE_MIN));
        Ok(())
    }

    /// Whether the session ends soon.
    pub fn is_login_due(&self) -> bool {
        self.login_due.is_some_and(|due| Instant::now() >= due)
    }

    /// Logs in again if the session ends soon. The stream must block, and all requests must have their answers.
    pub fn renew_login(&mut self) -> Result<(), Failure> {
        if self.is_login_due() { self.log_in(LOGIN_PATIENCE) } else { Ok(()) }
    }

    /// The broker's address.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Whether the connection uses TLS.
    pub fn has_tls(&self) -> bool {
        self.security.has_tls()
    }

    /// The stream, for a benchmark that frames its own requests.
    pub fn stream(&mut self) -> &mut Stream {
        &mut self.stream
    }

    /// All APIs of the broker with their first and last version.
    pub fn versions(&self) -> &BTreeMap<i16, (i16, i16)> {
        &self.versions
    }

    /// The version in which both sides speak a request.
    pub fn version<R: Request>(&self) -> Result<i16, Failure> {
        self.common_version(R::KEY, versions(R::KEY))
    }

    fn common_version(&self, key: ApiKey, ours: (i16, i16)) -> Result<i16, Failure> {
        let both = self.versions.get(&key.code()).map(|theirs| (ours.0.max(theirs.0), ours.1.min(theirs.1)));
        match both {
            Some((first, last)) if first <= last => Ok(last),
            Some(_) | None => Err(Failure::Unspoken { key, address: self.address.clone() }),
        }
    }

    /// Sends a request and waits for its answer.
    pub fn ask<R: Request>(&mut self, request: &R, patience: Duration) -> Result<R::Response, Failure> {
        self.renew_login()?;
        let version = self.version::<R>()?;
        self.exchange(request, version, patience)
    }

    /// The same in one version.
    pub(super) fn ask_in<R: Request>(&mut self, version: i16, request: &R, patience: Duration) -> Result<R::Response, Failure> {
        self.renew_login()?;
        self.common_version(R::KEY, (version, version))?;
        self.exchange(request, version, patience)
    }

    /// The same. Stops waiting when the user stops the program; the connection is useless then.
    pub fn ask_until<R: Request>(&mut self, stop: &Stop, request: &R, patience: Duration) -> Result<R::Response, Failure> {
        self.renew_login()?;
        let version = self.version::<R>()?;
        self.send(request, version)?;
        self.wait(stop, patience)?;
        self.take(version, patience)
    }

    /// Sends a machine's request, and waits for its answer if it has one.
    pub(super) fn carry(&mut self, request: &Outgoing, stop: Option<&Stop>, patience: Duration) -> Result<Response, Failure> {
        self.renew_login()?;
        let version = self.common_version(request.key, request.versions)?;
        // A frozen broker takes only the start of a large request.
        self.stream.socket().set_write_timeout(Some(patience.max(self.patience_min))).map_err(|why| self.broken(why))?;
        self.write(&|correlation_id, client_id| request.frame(version, correlation_id, client_id))?;
        if !request.has_response {
            return Ok(Response::default());
        }
        if let Some(stop) = stop {
            self.wait(stop, patience)?;
        }
        let frame = self.receive(patience)?;
        self.check_correlation(&frame)?;
        Ok(Response { address: self.address.clone(), version, frame })
    }

    /// A broker that does not know our version of ApiVersions answers in version 0.
    fn exchange<R: Request>(&mut self, request: &R, version: i16, patience: Duration) -> Result<R::Response, Failure> {
        self.send(request, version)?;
        self.take(version, patience)
    }

    /// Waits for the first byte of the answer.
    fn wait(&mut self, stop: &Stop, patience: Duration) -> Result<(), Failure> {
        let start = Instant::now();
        loop {
            if stop.signal().is_some() {
                return Err(Failure::Stopped);
            }
            match self.stream.wait(patience.min(STOP_CHECK)) {
                Ok(()) => return Ok(()),
                Err(why) if is_late(&why) && start.elapsed() < patience => {}
                Err(why) => return Err(self.broken(why)),
            }
        }
    }

    fn take<M: Message>(&mut self, version: i16, patience: Duration) -> Result<M, Failure> {
        let frame = self.receive(patience)?;
        let decoded = decode_response::<M>(frame.clone(), version)
            .or_else(|error| if M::KEY == ApiKey::ApiVersions { decode_response(frame.clone(), 0) } else { Err(error) });
        let (_, response) = decoded.map_err(|error| Failure::unreadable(&self.address, error))?;
        self.check_correlation(&frame).map(|()| response)
    }

    fn check_correlation(&self, frame: &[u8]) -> Result<(), Failure> {
        if !frame.starts_with(&self.correlation_id.to_be_bytes()) {
            return Err(Failure::Nonsense(format!("{} answered another question than was asked", self.address)));
        }
        Ok(())
    }

    fn send<R: Request>(&mut self, request: &R, version: i16) -> Result<(), Failure> {
        self.write(&|correlation_id, client_id| encode_request(request, version, correlation_id, client_id))
    }

    fn write(&mut self, encode: &dyn Fn(i32, &str) -> Vec<Bytes>) -> Result<(), Failure> {
        self.correlation_id = self.correlation_id.wrapping_add(1);
        let frame = encode(self.correlation_id, &self.client_id);
        let length: usize = frame.iter().map(Bytes::len).sum();
        let size = i32::try_from(length).map_err(|_| Failure::Nonsense("a request of 2 GiB".to_owned()))?;
        self.stream.write_frame(size, &frame).map_err(|why| {
            // A broker that rejects the client's certificate has sent its reason before it closed the connection.
            let reason = self.stream.wait(STOP_CHECK).err().filter(|reason| reason.kind() == ErrorKind::InvalidData);
            self.broken(reason.unwrap_or(why))
        })
    }

    fn receive(&mut self, patience: Duration) -> Result<Bytes, Failure> {
        self.stream.socket().set_read_timeout(Some(patience.max(self.patience_min))).map_err(|why| self.broken(why))?;
        let mut size = [0; 4];
        self.stream.read_exact(&mut size).map_err(|why| self.broken(why))?;
        // The first bytes of a TLS alert.
        if matches!(size, [0x15, 3, ..]) && !self.security.has_tls() {
            return Err(mistake::tls_missing(&self.address, self.security.has_login()).into());
        }
        let size = usize::try_from(i32::from_be_bytes(size)).ok().filter(|size| *size <= RESPONSE_BYTES_MAX);
        let foreign = || Error::new(ErrorKind::InvalidData, "its answer is not in Kafka's protocol; check the port");
        let size = size.ok_or_else(|| self.broken(foreign()))?;
        self.stream.read_bytes(size).map_err(|why| self.broken(why))
    }

    fn broken(&self, why: Error) -> Failure {
        // A listener with SASL answers ApiVersions, and closes the connection at the next request.
        let is_second_request = self.correlation_id == 2 && !self.versions.is_empty();
        if is_second_request
            && is_closed(&why)
            && self.security.login.is_none()
            && self.security.tunnel.is_none()
            && let Some(enabled) = self.required_mechanisms()
        {
            return mistake::sasl_missing(&self.address, &enabled, self.security.has_tls()).into();
        }
        broken(&self.address, &self.security, why)
    }

    /// Asks on another connection for the SASL mechanisms of the listener. `None` if it has no SASL.
    fn required_mechanisms(&self) -> Option<Vec<String>> {
        let version = self.version::<SaslHandshakeRequest>().ok()?;
        let mut probe = Link::greet(&self.client_id, &self.address, &self.security, PROBE_PATIENCE).ok()?;
        // If the probe breaks, too, it must not start another one.
        probe.versions.clear();
        let answer = probe.exchange(&SaslHandshakeRequest { mechanism: Text::from("NONE") }, version, PROBE_PATIENCE).ok()?;
        let has_sasl = answer.error_code == ErrorCode::UnsupportedSaslMechanism.code();
        has_sasl.then(|| answer.mechanisms.iter().map(ToString::to_string).collect())
    }
}

fn dial(address: &str, patience: Duration) -> Result<TcpStream, Error> {
    let mut last = Error::new(ErrorKind::NotFound, "the name has no address");
    for resolved in address.to_socket_addrs()? {
        match TcpStream::connect_timeout(&resolved, patience.min(CONNECT_TIMEOUT)) {
            Ok(socket) => {
                socket.set_nodelay(true)?;
                socket.set_read_timeout(Some(patience))?;
                return Ok(socket);
            }
            Err(why) => last = why,
        }
    }
    Err(last)
}

fn broken(address: &str, security: &Security, why: Error) -> Failure {
    if let Some(encryption) = &security.encryption
        && let Some(error) = why.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>())
    {
        return mistake::of_tls(address, error, encryption.has_certificate, &encryption.trusted).into();
    }
    let why = if is_late(&why) {
        Error::new(ErrorKind::TimedOut, "it took too long")
    } else if why.kind() == ErrorKind::UnexpectedEof {
        Error::new(ErrorKind::UnexpectedEof, "it closed the connection")
    } else {
        why
    };
    Failure::Unreachable { address: address.to_owned(), why }
}

fn is_late(why: &Error) -> bool {
    matches!(why.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut)
}

fn is_closed(why: &Error) -> bool {
    matches!(why.kind(), ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::BrokenPipe)
}
