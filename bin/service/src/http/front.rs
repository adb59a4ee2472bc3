//! [`Front`]: the steps of a request before and after its handler.

use super::forward::{FORWARDED, Upstream};
use super::guard::Guard;
use super::tls::Tls;
use super::{Answer, Port, blocking};
use crate::Product;
use crate::commands::Metastore;
use crate::error::{Code, Error};
use crate::limits::{SERVER_LOGINS_MAX, SERVER_WAIT_MAX};
use crate::logins::Logins;
use crate::node::{Node, Role};
use crate::settings::{Endpoint, ServerSettings};
use crate::user::User;
use hyper::StatusCode;
use hyper::header::{AUTHORIZATION, CACHE_CONTROL, HeaderValue, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS};
use hyper::http::request::Parts;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;
use tokio::time::sleep;

/// Pause before a request looks at the server's role again.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// A request waits only so long if the server knows why it is not ready.
const PROBLEM_WAIT: Duration = Duration::from_secs(5);

pub struct Front {
    pub(super) settings: Arc<ServerSettings>,
    guard: Guard,
    pub(super) tls: Option<Tls>,
    logins: Arc<Logins>,
    /// Logins have their own limit, so that wrong passwords don't delay other requests.
    login_checks: Arc<Semaphore>,
}

impl Front {
    pub fn new(settings: &Arc<ServerSettings>, port: &Port, advertised: &Endpoint) -> Result<Front, String> {
        let own_hosts = [advertised, &settings.listener].map(|endpoint| endpoint.address.host.clone());
        let address = port.listener.local_addr().map_err(|error| format!("the HTTP server can't start: {error}"))?;
        Ok(Front {
            settings: settings.clone(),
            guard: Guard {
                title: settings.product.title,
                hosts: [&own_hosts[..], &settings.allowed_hosts].concat(),
                is_on_loopback: address.ip().to_canonical().is_loopback(),
            },
            tls: settings.listener.has_tls.then(|| Tls::load(settings)).transpose()?,
            logins: Arc::new(Logins::new()?),
            login_checks: Arc::new(Semaphore::new(SERVER_LOGINS_MAX)),
        })
    }

    /// Fails for a request of a web page.
    pub fn guard(&self, head: &Parts) -> Result<(), Error> {
        self.guard.check(head)
    }

    pub async fn log_in(&self, head: &Parts) -> Result<Arc<User>, Error> {
        let header = head.headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok()).unwrap_or_default().to_owned();
        if let Some(user) = self.logins.find(&header) {
            return Ok(user);
        }
        let (logins, settings) = (self.logins.clone(), self.settings.clone());
        blocking(&self.login_checks, move || logins.find(&header).map_or_else(|| logins.check(&settings, &header), Ok)).await
    }

    /// A standby's connection to the active server.
    pub async fn connect<M: Metastore>(&self, node: &Arc<Node<M>>, active: Endpoint) -> Result<Upstream, Error> {
        let (service, node, role) = (service_of(node), node.clone(), Role::Standby(active.clone()));
        let replaced = async move {
            while node.role() == role {
                sleep(LOOK_EVERY).await;
            }
        };
        let unreachable =
            |error| Code::NotReady.error(format!("This server stands by, and can't reach the active server {active}: {error}."));
        Upstream::connect(&active, service, self.tls.as_ref(), replaced).await.map_err(unreachable)
    }

    pub(super) fn with_headers(&self, mut answer: Answer) -> Answer {
        if answer.status() == StatusCode::UNAUTHORIZED {
            let challenge = format!("Basic realm=\"{}\", charset=\"UTF-8\"", self.settings.product.client_id());
            answer.headers_mut().insert(WWW_AUTHENTICATE, challenge.try_into().expect("the name of a product is plain"));
        }
        answer.headers_mut().insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
        answer.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        answer
    }
}

/// A restored or adopted command topic names the active server of the old cluster, until one of the new cluster takes over.
fn service_of<M: Metastore>(node: &Node<M>) -> String {
    format!("{}/{}", ottla_system::url::encode(&node.view().cluster_id), node.command_topic)
}

/// The server to which this one must forward a request. `None` if it answers by itself.
pub async fn destination<M: Metastore>(
    node: &Arc<Node<M>>,
    head: &Parts,
    handlers: &Arc<Semaphore>,
) -> Result<Option<Endpoint>, Error> {
    // Older releases send `1`.
    let is_foreign = || head.headers.get(FORWARDED).is_some_and(|sender| sender != "1" && *sender != service_of(node));
    match node.role() {
        Role::Active | Role::Unused | Role::Standby(_) if is_foreign() => Err(Code::Unavailable
            .error("No server has taken over yet: the last active one serves another cluster or group. Try again.")),
        Role::Active => Ok(None),
        Role::Unused => {
            let node = node.clone();
            blocking(handlers, move || node.check_unused().map(|()| None)).await
        }
        Role::Standby(active) if !head.headers.contains_key(FORWARDED) => Ok(Some(active)),
        Role::Starting | Role::Standby(_) => {
            let Product { title, advertised_setting, .. } = node.server.product;
            let unknown = || format!("no server has taken over, or two servers have the same {advertised_setting}.");
            let why = node.view().problem().cloned().unwrap_or_else(unknown);
            Err(Code::NotReady.error(format!("The {title} is not ready: {why}")))
        }
    }
}

/// Whether a request that has failed with [`Code::NotReady`] should run again. Pauses if so.
pub async fn waits_again<M: Metastore>(node: &Node<M>, start: Instant) -> bool {
    let patience = if node.view().problem().is_some() { PROBLEM_WAIT } else { SERVER_WAIT_MAX };
    let has_time = start.elapsed() < patience;
    if has_time {
        sleep(LOOK_EVERY).await;
    }
    has_time
}
