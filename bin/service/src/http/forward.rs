//! [`Upstream`]: a standby's connection to the active server, for one request. Both bodies stream through it.

use super::listener::Transport;
use super::tls::Tls;
use super::{Answer, AnyBody};
use crate::error::{Code, Error};
use crate::settings::Endpoint;
use http_body_util::BodyExt;
use hyper::Request;
use hyper::client::conn::http1::{Builder, SendRequest};
use hyper::header::{ACCEPT, AUTHORIZATION, CONNECTION, CONTENT_TYPE, HOST, TRANSFER_ENCODING};
use hyper::http::request::Parts;
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use std::io;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::timeout;

/// Marks a forwarded request, so that two standbys never pass it back and forth. Its value names the sender's service.
pub const FORWARDED: &str = "x-ottla-forwarded";
/// Bytes of the buffer for each direction.
pub const BUFFER_BYTES: usize = 32 * 1024;
const CONNECT_MAX: Duration = Duration::from_secs(5);

pub struct Upstream {
    active: Endpoint,
    service: String,
    requests: SendRequest<AnyBody>,
}

impl Upstream {
    /// The connection closes when `replaced` ends: a frozen server would keep it open for ever.
    pub async fn connect(
        active: &Endpoint,
        service: String,
        tls: Option<&Tls>,
        replaced: impl Future<Output = ()> + Send + 'static,
    ) -> io::Result<Upstream> {
        let transport = timeout(CONNECT_MAX, open(active, tls)).await??;
        let handshake = Builder::new().max_buf_size(BUFFER_BYTES).handshake(TokioIo::new(transport));
        let (requests, connection) = handshake.await.map_err(io::Error::other)?;
        tokio::spawn(async move {
            tokio::select! { _ = connection => {}, () = replaced => {} }
        });
        Ok(Upstream { active: active.clone(), service, requests })
    }

    pub async fn forward(mut self, head: &Parts, body: AnyBody) -> Result<Answer, Error> {
        let target = head.uri.path_and_query().map_or("/", |target| target.as_str());
        let mut request = Request::builder().method(&head.method).uri(target);
        for (name, value) in head.headers.iter().filter(|(name, _)| [ACCEPT, AUTHORIZATION, CONTENT_TYPE].contains(name)) {
            request = request.header(name, value);
        }
        let request = request.header(HOST, self.active.address.to_string()).header(FORWARDED, &self.service).body(body);
        let answer = self.requests.send_request(request.map_err(|error| Code::BadRequest.error(error))?).await;
        let mut answer = answer.map_err(|error| {
            Code::Unavailable
                .error(format!("The active server {} did not answer: {error}. It may have run the request.", self.active))
        })?;
        answer.headers_mut().remove(CONNECTION);
        answer.headers_mut().remove(TRANSFER_ENCODING);
        Ok(answer.map(BodyExt::boxed))
    }
}

async fn open(active: &Endpoint, tls: Option<&Tls>) -> io::Result<Box<dyn Transport>> {
    // A password that came with TLS must not go on without it.
    if active.has_tls != tls.is_some() {
        return Err(io::Error::other("only one of the two servers has TLS"));
    }
    let socket = TcpStream::connect(active.address.to_string()).await?;
    socket.set_nodelay(true)?;
    let Some(tls) = tls else { return Ok(Box::new(socket)) };
    let name = ServerName::try_from(active.address.host.clone()).map_err(io::Error::other)?;
    Ok(Box::new(tls.connector.connect(name, socket).await?))
}
