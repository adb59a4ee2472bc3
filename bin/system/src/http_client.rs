//! [`Exchange`]: one HTTP/1.1 request and its answer, with a size limit and a timeout. The broker downloads an OAuth server's
//! keys with it, and the tools ask schema registries.
//!
//! An exchange blocks, has a connection of its own, and follows no redirect. `ureq` speaks the protocol.

#[cfg(test)]
mod tests;
mod tls;

use rustls::ClientConfig;
use std::net::IpAddr;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;
use std::{env, fmt, io};
use ureq::http::Request;
use ureq::unversioned::resolver::DefaultResolver;
use ureq::unversioned::transport::{ConnectProxyConnector, Connector, TcpConnector};
use ureq::{Agent, Body, Error, Proxy, ProxyProtocol};

/// If this variable is `true`, `HTTPS_PROXY` and its relatives apply. Many machines set those for other programs, and Kafka ignores them.
const PROXY_VARIABLE: &str = "OTTLA_USE_PROXY";
/// Bytes of an answer's status line and headers.
const HEAD_BYTES_MAX: usize = 64 * 1024;

/// An `http:` or `https:` address.
#[derive(Clone, Debug)]
pub struct Url {
    /// Whether it is an `https:` address.
    pub has_tls: bool,
    /// The host, with the port if the address names one.
    authority: String,
    host: String,
    /// With the query.
    path: String,
}

/// A request, and the limits of its answer.
pub struct Exchange<'a> {
    /// Such as `GET`.
    pub method: &'a str,
    /// Names and values. The exchange adds `Host`, `User-Agent`, `Connection` and `Content-Length`.
    pub headers: &'a [(&'a str, &'a str)],
    /// Empty if the request has none.
    pub body: &'a [u8],
    /// Bytes of the answer's body.
    pub answer_bytes_max: usize,
    /// Whether to wait for the body of an answer whose status is not 200.
    pub reads_errors: bool,
    /// Time for the whole exchange.
    pub patience: Duration,
}

impl Url {
    /// Reads the part after the scheme's colon.
    pub fn parse(has_tls: bool, rest: &str) -> Result<Url, &'static str> {
        const FORM: &str = "is not of the form https://host[:port]/path";
        let rest = rest.strip_prefix("//").filter(|rest| rest.bytes().all(|byte| byte.is_ascii_graphic())).ok_or(FORM)?;
        let rest = rest.split('#').next().unwrap_or_default();
        let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        let host = match authority.rsplit_once(':').filter(|_| !authority.ends_with(']')) {
            Some((host, port)) => port.parse::<u16>().map(|_| host).map_err(|_| FORM)?,
            None => authority,
        };
        if host.is_empty() || host.contains('@') {
            return Err(FORM);
        }
        let path = if path.starts_with('/') { path.to_string() } else { format!("/{path}") };
        Ok(Url { has_tls, authority: authority.to_string(), host: host.trim_matches(['[', ']']).to_string(), path })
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

impl FromStr for Url {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Url, &'static str> {
        match text.split_once(':') {
            Some((scheme, rest)) if scheme.eq_ignore_ascii_case("http") => Url::parse(false, rest),
            Some((scheme, rest)) if scheme.eq_ignore_ascii_case("https") => Url::parse(true, rest),
            Some(_) | None => Err("must begin with http:// or https://"),
        }
    }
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
        self.ask(url, tls, proxy()).map_err(|error| self.explain(error))
    }

    /// The status, and a reader that gives the body as it arrives. The caller bounds the bytes that it keeps.
    pub fn open(&self, url: &Url, tls: Option<&Arc<ClientConfig>>) -> Result<(u16, impl io::Read + Send + use<>), String> {
        let (status, body) = self.send(url, tls, proxy()).map_err(|error| self.explain(error))?;
        Ok((status, body.into_reader()))
    }

    fn ask(&self, url: &Url, tls: Option<&Arc<ClientConfig>>, proxy: Option<Proxy>) -> Result<(u16, Vec<u8>), Error> {
        let (status, body) = self.send(url, tls, proxy)?;
        let body = body.into_with_config().limit(self.answer_bytes_max as u64);
        Ok((status, if status == 200 || self.reads_errors { body.read_to_vec()? } else { Vec::new() }))
    }

    fn send(&self, url: &Url, tls: Option<&Arc<ClientConfig>>, proxy: Option<Proxy>) -> Result<(u16, Body), Error> {
        // Callers send passwords to loopback without TLS, so such a request must not leave the machine.
        let proxy = proxy.filter(|_| !url.is_loopback());
        if proxy.as_ref().is_some_and(|proxy| proxy.protocol() != ProxyProtocol::Http) {
            return Err(io::Error::other("the address of the proxy must begin with http://").into());
        }
        let config = Agent::config_builder()
            .proxy(proxy)
            .max_redirects(0)
            .http_status_as_error(false)
            .max_response_header_size(HEAD_BYTES_MAX)
            .timeout_global(Some(self.patience))
            .user_agent("ottla");
        let connector = ().chain(ConnectProxyConnector::default()).chain(TcpConnector::default()).chain(tls::Tls(tls.cloned()));
        let agent = Agent::with_parts(config.build(), connector, DefaultResolver::default());
        let query = url.path.find('?').map_or("", |start| &url.path[start..]);
        let head = Request::builder().method(self.method).uri(format!("{url}{query}")).header("Connection", "close");
        let head = self.headers.iter().fold(head, |head, (name, value)| head.header(*name, *value));
        let answer = if self.body.is_empty() { agent.run(head.body(())?) } else { agent.run(head.body(self.body)?) }?;
        Ok((answer.status().as_u16(), answer.into_body()))
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the library's own words do for its other errors")]
    fn explain(&self, error: Error) -> String {
        match error {
            Error::Timeout(_) => format!("the server did not answer within {} ms", self.patience.as_millis()),
            Error::BodyExceedsLimit(bytes) => format!("the answer has more than {bytes} bytes"),
            Error::LargeResponseHeader(..) => format!("the answer's headers have more than {HEAD_BYTES_MAX} bytes"),
            Error::Protocol(_) => "the answer is not HTTP".to_owned(),
            // The library's words may have the query.
            Error::BadUri(_) => "the address is not a valid URL".to_owned(),
            other => other.into_io().to_string(),
        }
    }
}

fn proxy() -> Option<Proxy> {
    env::var(PROXY_VARIABLE).is_ok_and(|value| value == "true").then(Proxy::try_from_env).flatten()
}
