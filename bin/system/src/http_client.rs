//! [`Exchange`]: one HTTP/1.1 request and its answer, with a size limit and a timeout. The broker downloads an OAuth server's
//! keys with it, and the tools ask schema registries.
//!
//! An exchange blocks, has a connection of its own, follows no redirect, and uses no proxy. Source: RFC 9112.

use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection, StreamOwned};
use std::fmt;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{IpAddr, TcpStream, ToSocketAddrs};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// An `http:` or `https:` address.
#[derive(Clone, Debug)]
pub struct Url {
    /// Whether it is an `https:` address.
    pub has_tls: bool,
    /// The host, with the port if the address names one.
    authority: String,
    host: String,
    port: u16,
    /// With the query.
    path: String,
}

/// A request, and the limits of its answer.
pub struct Exchange<'a> {
    /// Such as `GET`.
    pub method: &'a str,
    /// Lines that end with CR LF. The exchange adds `Host`, `User-Agent`, `Connection` and `Content-Length`.
    pub headers: &'a str,
    /// Empty if the request has none.
    pub body: &'a [u8],
    /// Bytes of the answer, with its head.
    pub answer_bytes_max: usize,
    /// Whether to wait for the body of an answer whose status is not 200.
    pub reads_errors: bool,
    /// Time for the whole exchange.
    pub patience: Duration,
}

/// A socket whose reads and writes end at a deadline.
struct Timed(TcpStream, Instant);

impl Url {
    /// Reads the part after the scheme's colon.
    pub fn parse(has_tls: bool, rest: &str) -> Result<Url, &'static str> {
        const FORM: &str = "is not of the form https://host[:port]/path";
        let rest = rest.strip_prefix("//").filter(|rest| rest.bytes().all(|byte| byte.is_ascii_graphic())).ok_or(FORM)?;
        let rest = rest.split('#').next().unwrap_or_default();
        let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        let (host, port) = match authority.rsplit_once(':').filter(|_| !authority.ends_with(']')) {
            Some((host, port)) => (host, port.parse().map_err(|_| FORM)?),
            None => (authority, if has_tls { 443 } else { 80 }),
        };
        if host.is_empty() || host.contains('@') {
            return Err(FORM);
        }
        let path = if path.starts_with('/') { path.to_string() } else { format!("/{path}") };
        Ok(Url { has_tls, authority: authority.to_string(), host: host.trim_matches(['[', ']']).to_string(), port, path })
    }

    /// Whether the host is this machine.
    pub fn is_loopback(&self) -> bool {
        is_loopback(&self.host)
    }

    /// Whether it has this host. All names of this machine's loopback count as one.
    pub fn has_host(&self, host: &str) -> bool {
        self.host.eq_ignore_ascii_case(host) || (self.is_loopback() && is_loopback(host))
    }

    /// The address below this one. `rest` is percent-encoded and begins with a slash.
    pub fn join(&self, rest: &str) -> Url {
        let base = self.path.split('?').next().unwrap_or_default().trim_end_matches('/');
        Url { path: format!("{base}{rest}"), ..self.clone() }
    }
}

fn is_loopback(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost") || host.parse().is_ok_and(|ip: IpAddr| ip.to_canonical().is_loopback())
}

impl fmt::Display for Url {
    /// Leaves out the query, which may have a secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = if self.has_tls { "https" } else { "http" };
        write!(f, "{scheme}://{}{}", self.authority, self.path.split('?').next().unwrap_or_default())
    }
}

impl Exchange<'_> {
    /// The status and the body of the answer. An `https:` address needs `tls`.
    pub fn run(&self, url: &Url, tls: Option<&Arc<ClientConfig>>) -> Result<(u16, Vec<u8>), String> {
        let fetch = || {
            let socket = connect(url, self.patience)?;
            if !url.has_tls {
                return self.ask(url, socket);
            }
            let name = ServerName::try_from(url.host.clone()).map_err(io::Error::other)?;
            let tls = tls.ok_or_else(|| io::Error::other("the broker trusts no certificate"))?;
            self.ask(url, StreamOwned::new(ClientConnection::new(tls.clone(), name).map_err(io::Error::other)?, socket))
        };
        fetch().map_err(|error| {
            let is_late = [io::ErrorKind::TimedOut, io::ErrorKind::WouldBlock].contains(&error.kind());
            if is_late { format!("the server did not answer within {} ms", self.patience.as_millis()) } else { error.to_string() }
        })
    }

    fn ask(&self, Url { path, authority, .. }: &Url, mut stream: impl Read + Write) -> io::Result<(u16, Vec<u8>)> {
        let Exchange { method, headers, body, answer_bytes_max, .. } = *self;
        let length = if body.is_empty() { String::new() } else { format!("Content-Length: {}\r\n", body.len()) };
        let own = "User-Agent: ottla\r\nConnection: close";
        let head = format!("{method} {path} HTTP/1.1\r\nHost: {authority}\r\n{headers}{length}{own}\r\n\r\n");
        stream.write_all(&[head.as_bytes(), body].concat())?;
        stream.flush()?;
        let mut answer = BufReader::new(stream).take(answer_bytes_max as u64 + 1);
        let read = read_status(&mut answer).and_then(|status| {
            Ok((status, if status == 200 || self.reads_errors { read_body(&mut answer)? } else { Vec::new() }))
        });
        if answer.limit() == 0 {
            Err(io::Error::other(format!("the answer has more than {answer_bytes_max} bytes")))
        } else {
            read
        }
    }
}

fn connect(url: &Url, patience: Duration) -> io::Result<Timed> {
    let addresses: Vec<_> = (url.host.as_str(), url.port).to_socket_addrs()?.collect();
    let (deadline, mut failure) = (Instant::now() + patience, io::Error::other("its host has no address"));
    for address in &addresses {
        // An address that drops packets leaves time for the next one.
        match TcpStream::connect_timeout(address, time_left(deadline)? / if addresses.len() > 1 { 3 } else { 1 }) {
            Ok(socket) => return Ok(Timed(socket, deadline)),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

fn malformed() -> io::Error {
    io::Error::other("the answer is not HTTP")
}

fn read_status(answer: &mut impl BufRead) -> io::Result<u16> {
    line(answer)?.split(' ').nth(1).and_then(|status| status.parse().ok()).ok_or_else(malformed)
}

fn read_body(answer: &mut impl BufRead) -> io::Result<Vec<u8>> {
    let (mut length, mut is_chunked, mut body) = (None, false, Vec::new());
    while let Some((name, value)) = line(answer)?.to_ascii_lowercase().split_once(':') {
        is_chunked |= name == "transfer-encoding" && value.trim() == "chunked";
        length = length.or_else(|| value.trim().parse::<u64>().ok().filter(|_| name == "content-length"));
    }
    if !is_chunked {
        // A body that was cut off is no JSON, so the end of the stream needs no proof.
        return match answer.take(length.unwrap_or(u64::MAX)).read_to_end(&mut body) {
            Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => Err(error),
            Ok(_) | Err(_) => Ok(body),
        };
    }
    loop {
        let size =
            u64::from_str_radix(line(answer)?.split(';').next().unwrap_or_default().trim(), 16).map_err(|_| malformed())?;
        if answer.take(size).read_to_end(&mut body)? == 0 {
            return Ok(body);
        }
        line(answer)?;
    }
}

fn line(answer: &mut impl BufRead) -> io::Result<String> {
    let mut line = Vec::new();
    answer.read_until(b'\n', &mut line)?;
    Ok(String::from_utf8_lossy(&line).trim_end().to_string())
}

fn time_left(deadline: Instant) -> io::Result<Duration> {
    Some(deadline.saturating_duration_since(Instant::now()))
        .filter(|left| left.as_millis() > 0)
        .ok_or(io::ErrorKind::TimedOut.into())
}

impl Read for Timed {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.set_read_timeout(Some(time_left(self.1)?))?;
        self.0.read(buffer)
    }
}

impl Write for Timed {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.set_write_timeout(Some(time_left(self.1)?))?;
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
