//! [`Credentials`]: the current TLS configuration of a listener. A background thread reloads it when the key store or trust
//! store file changes.
//!
//! Only new connections use a reloaded TLS configuration. If a changed key store or trust store is invalid, the broker keeps
//! the old configuration. It does not warn at once, because another program may still be writing the file. It logs one warning
//! if the file is unchanged at the next poll.

mod dynamic;

pub use dynamic::DynamicStores;

use super::context::Context;
use super::stores::{KEY_STORE, TRUST_STORE};
use crate::configuration::{HTTP_LISTENER, ListenerSettings, NodeConfiguration, Protocol};
use crate::datetime;
use ottla_net::Topology;
use slog::{Logger, info, warn};
use std::os::unix::fs::MetadataExt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Time between two looks at the files.
const LOOK_PAUSE: Duration = Duration::from_millis(250);

/// The credentials of one listener; cheap to clone.
#[derive(Clone)]
pub struct Credentials(Arc<Source>);

struct Source {
    listener: String,
    /// The settings of the configuration file.
    settings: ListenerSettings,
    /// With the dynamic ones. Whoever loads the stores holds this lock, so that an older load never replaces a newer one.
    in_force: Mutex<ListenerSettings>,
    protocol: Protocol,
    dials: bool,
    /// The files just before the first load.
    first: Stamps,
    present: Mutex<Arc<Context>>,
}

/// The credentials of all listeners of a broker; `None` for a listener without TLS.
#[derive(Clone, Debug, Default)]
pub struct ListenerCredentials {
    /// In the order of the listeners for clients.
    pub clients: Vec<Option<Credentials>>,
    /// Of the listener for other brokers.
    pub peers: Option<Credentials>,
    /// Of the HTTP listener.
    pub http: Option<Credentials>,
}

/// Inode, size and time of the last change of both stores, after following links.
type Stamps = [Option<(u64, u64, i64, i64)>; 2];

fn stamps(settings: &ListenerSettings) -> Stamps {
    [KEY_STORE, TRUST_STORE].map(|key| {
        let file = std::fs::metadata(settings.get(key)?).ok()?;
        Some((file.ino(), file.len(), file.ctime(), file.ctime_nsec()))
    })
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Credentials").field(&self.0.listener).finish()
    }
}

impl Credentials {
    fn load(listener: &str, protocol: Protocol, settings: &ListenerSettings, dials: bool) -> Result<Option<Credentials>, String> {
        if !protocol.has_tls() {
            return Ok(None);
        }
        let first = stamps(settings);
        let context = Context::load(settings, protocol, dials).map_err(|first| {
            let all = [first.clone()].into_iter().chain(Context::faults(settings, protocol).filter(|why| *why != first));
            all.map(|why| format!("Listener {listener}: {why}.")).collect::<Vec<_>>().join("\n")
        })?;
        let (listener, settings, present) = (listener.to_string(), settings.clone(), Mutex::new(Arc::new(context)));
        Ok(Some(Credentials(Arc::new(Source {
            in_force: Mutex::new(settings.clone()),
            listener,
            settings,
            protocol,
            dials,
            first,
            present,
        }))))
    }

    /// The configuration for a new connection.
    pub(super) fn present(&self) -> Arc<Context> {
        self.0.present.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn in_force(&self) -> MutexGuard<'_, ListenerSettings> {
        self.0.in_force.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn reload(&self) -> Result<(), String> {
        let settings = self.in_force();
        self.replace(self.read(&settings)?);
        Ok(())
    }

    fn read(&self, settings: &ListenerSettings) -> Result<Context, String> {
        let context = Context::load(settings, self.0.protocol, self.0.dials)?;
        if has_expired(&context) && !has_expired(&self.present()) {
            return Err(format!("the new certificate expired on {}", day(&context)));
        }
        Ok(context)
    }

    /// Returns the previous configuration.
    fn replace(&self, context: Context) -> Arc<Context> {
        std::mem::replace(&mut self.0.present.lock().unwrap_or_else(PoisonError::into_inner), Arc::new(context))
    }

    fn tell(&self, what: &str, log: &Logger) {
        let (context, listener) = (self.present(), &self.0.listener);
        info!(log, "listener {listener} {what}"; "valid_until" => day(&context), "name" => &context.name);
        if has_expired(&context) {
            warn!(log, "the certificate of listener {listener} has expired, and clients will refuse it; replace its key store");
        } else if let Some(doubt) = &context.doubt {
            warn!(log, "listener {listener}: {doubt}");
        }
    }
}

fn has_expired(context: &Context) -> bool {
    UNIX_EPOCH + Duration::from_secs(context.expiry) < SystemTime::now()
}

fn day(context: &Context) -> String {
    datetime::format(UNIX_EPOCH + Duration::from_secs(context.expiry), "yyyy-MM-dd")
}

impl ListenerCredentials {
    /// Reads the stores of all listeners with TLS. The error has a line for each fault.
    pub fn load(node: &NodeConfiguration) -> Result<ListenerCredentials, String> {
        let mut faults = Vec::new();
        let mut keep = |loaded: Result<Option<Credentials>, String>| loaded.map_err(|why| faults.push(why)).ok().flatten();
        let clients = node.clients.iter().enumerate().map(|(place, at)| {
            let load = |dials| Credentials::load(&at.name, at.protocol, &at.settings, dials);
            let dials = node.inter_broker() == Some(place) && (node.peers.is_some() || !node.is_sole());
            // Without a trust store, the listener still serves clients.
            let is_optional = dials && (node.is_sole() || !node.serves_inter_broker());
            load(dials).or_else(|why| if is_optional { load(false) } else { Err(why) })
        });
        let clients = clients.map(&mut keep).collect();
        // As a listener with SASL, it obeys `ssl.client.auth` only with its own prefix. A certificate then names a user of the console.
        let protocol =
            |settings| if Protocol::SaslSsl.client_auth(settings) == "none" { Protocol::SaslSsl } else { Protocol::Ssl };
        let http = node.http.tls.as_ref().map(|settings| Credentials::load(HTTP_LISTENER, protocol(settings), settings, false));
        let http = http.and_then(&mut keep);
        let peers = keep(Credentials::load("CONTROLLER", node.peers_protocol, &node.peers_settings, true));
        if faults.is_empty() { Ok(ListenerCredentials { clients, peers, http }) } else { Err(faults.join("\n")) }
    }

    /// The credentials of the controller listener and of the inter-broker listener.
    pub fn between_nodes(&self, node: &NodeConfiguration) -> [Option<Credentials>; 2] {
        [self.peers.clone(), node.inter_broker().and_then(|place| self.clients[place].clone())]
    }

    /// The topology of a node with these certificates.
    pub fn topology(&self, node: &NodeConfiguration) -> Topology {
        let both = self.between_nodes(node);
        let can_dial = both[1].as_ref().is_none_or(|inter_broker| inter_broker.0.dials);
        node.topology(both.map(|credentials| credentials?.present().own_principal()), can_dial)
    }

    /// Whether a listener for clients or brokers has TLS.
    pub fn has_tls(&self) -> bool {
        self.clients.iter().chain([&self.peers]).any(Option::is_some)
    }

    /// Each listener with TLS, and the last second in which its certificate is valid.
    pub fn expiries(&self) -> Vec<(String, u64)> {
        self.all().map(|credentials| (credentials.0.listener.clone(), credentials.present().expiry)).collect()
    }

    /// A sentence for each listener whose certificate other brokers would refuse.
    pub fn doubts(&self) -> Vec<String> {
        self.all().filter_map(|one| Some(format!("Listener {}: {}.", one.0.listener, one.present().doubt.as_ref()?))).collect()
    }

    /// Logs the certificates, and starts the thread that watches their files.
    pub fn watch(&self, log: &Logger) -> std::io::Result<()> {
        self.all().for_each(|credentials| credentials.tell("has TLS", log));
        let mut watched: Vec<Watched> =
            self.all().map(|it| Watched { credentials: it.clone(), settled: it.0.first, failed: None }).collect();
        if watched.is_empty() {
            return Ok(());
        }
        let log = log.clone();
        let run = move || {
            loop {
                std::thread::sleep(LOOK_PAUSE);
                watched.iter_mut().for_each(|one| one.look(&log));
            }
        };
        std::thread::Builder::new().name("certificates".to_string()).spawn(run).map(drop)
    }

    fn all(&self) -> impl Iterator<Item = &Credentials> {
        self.clients.iter().chain([&self.peers, &self.http]).flatten()
    }
}

struct Watched {
    credentials: Credentials,
    /// The files that the broker has loaded last.
    settled: Stamps,
    /// Later files that it could not load, and whether it has warned of them.
    failed: Option<(Stamps, bool)>,
}

impl Watched {
    /// Tries again at each look, because the cause of a failure may pass: a lack of file handles does.
    fn look(&mut self, log: &Logger) {
        let seen = stamps(&self.credentials.in_force());
        if seen == self.settled {
            return;
        }
        let Err(why) = self.credentials.reload() else {
            (self.settled, self.failed) = (seen, None);
            return self.credentials.tell("has reloaded its certificates", log);
        };
        if self.failed == Some((seen, false)) {
            warn!(log, "listener {} keeps its previous certificates: {why}", self.credentials.0.listener);
        }
        self.failed = Some((seen, self.failed.is_some_and(|(before, _)| before == seen)));
    }
}
