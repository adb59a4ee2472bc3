//! [`NodeConfiguration`]: the settings that a broker needs to open its sockets and files: ids, listeners, controller quorum and
//! data folders. The broker passes all other settings to its Kafka logic in `core/`.
//!
//! The names and defaults of the settings come from Kafka's `KafkaConfig`. Unlike Kafka, Ottla reads `cluster.id` from the
//! configuration. If it is not set, the broker derives the id from the voters of the controller quorum.

mod background;

use super::address::{Address, Listener};
use super::authorization::read_authorization;
use super::cluster_secret::read_secret;
use super::console::{ConsoleSettings, openness_fault};
use super::http::{HttpPlace, HttpSettings};
use super::layers::Counting;
use super::log_settings::LogSettings;
use super::own::{AUDIT_FILE, DISK_THREADS, JOURNAL_BYTES, OPEN, SCRUB_PAUSE, SCRUB_RATE};
use super::own::{BALANCER, BALANCER_RATE, CLUSTER_ID, DISK_RESERVE, METRICS_LISTENER, SECRET, SECRET_FILE, SHRINK, own_setting};
use super::protocol_map::{PROTOCOL_MAP, ProtocolMap};
use super::sasl::login_faults;
use super::{Finding, ListenerSettings, Protocol, id_text};
use ottla_core::broker::{RaftSettings, Upkeep};
use ottla_core::config::broker_setting;
use ottla_core::controller::Profile;
use ottla_core::ids::BrokerId;
use ottla_core::limits::SHARDS_MAX;
use ottla_core::limits::{FOLDERS_MAX, LISTENERS_MAX};
use ottla_core::raft::ScrubRules;
use ottla_core::random::keyed;
use ottla_core::security::SecuritySettings;
use ottla_net::Secret;
use std::path::PathBuf;

/// Kafka's default name of the controllers' listener.
const CONTROLLER: &str = "CONTROLLER";

/// Settings that the shell reads itself. The core gets their effective values, or none.
const OWN: [&str; 24] = [
    "node.id",
    "broker.id",
    "listeners",
    "advertised.listeners",
    "controller.listener.names",
    "controller.quorum.voters",
    "log.dirs",
    "log.dir",
    "broker.rack",
    "process.roles",
    "listener.security.protocol.map",
    "inter.broker.listener.name",
    CLUSTER_ID,
    METRICS_LISTENER,
    DISK_RESERVE,
    DISK_THREADS,
    JOURNAL_BYTES,
    SCRUB_RATE,
    SCRUB_PAUSE,
    SECRET,
    SECRET_FILE,
    SHRINK,
    BALANCER,
    BALANCER_RATE,
];

/// A listener for clients.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClientListener {
    /// Its name, in capitals.
    pub name: String,
    /// Where the broker listens.
    pub address: Address,
    /// The advertised address for clients of this listener.
    pub advertised: Address,
    /// From `listener.security.protocol.map`, or from its name.
    pub protocol: Protocol,
    /// The settings, with those of this listener in the place of the general ones.
    pub settings: ListenerSettings,
}

/// The configuration of `ottla serve`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeConfiguration {
    /// `node.id`, or `broker.id`.
    pub broker: BrokerId,
    /// The listeners for clients, from `listeners` and `advertised.listeners`. None for a process that is only a controller.
    pub clients: Vec<ClientListener>,
    /// The listener for other brokers, from `listeners`. A cluster of one broker needs none, nor does a node that is
    /// only a broker.
    pub peers: Option<Address>,
    /// The name of that listener, on this node or on the controllers.
    pub peers_name: String,
    /// The protocol of that listener, and of this broker's connections to other brokers.
    pub peers_protocol: Protocol,
    /// The settings as that listener sees them.
    pub peers_settings: ListenerSettings,
    /// `controller.quorum.voters`, ascending; this broker alone if it starts a cluster by itself; empty if it has `bootstrap`.
    pub voters: Vec<(BrokerId, Option<Address>)>,
    /// `controller.quorum.bootstrap.servers`, if this broker joins a cluster by them.
    pub bootstrap: Vec<Address>,
    /// `process.roles`, and the address at which the other brokers reach this one.
    pub profile: Profile,
    /// How the cluster looks after its replicas.
    pub upkeep: Upkeep,
    /// `log.dirs`, or `log.dir`. One at least.
    pub data: Vec<PathBuf>,
    /// `cluster.id`.
    pub cluster_id: Option<String>,
    /// `ottla.cluster.secret`, or the content of `ottla.cluster.secret.file`.
    pub secret: Secret,
    /// `ottla.cluster.open`.
    pub is_open: bool,
    /// The authorizer and the first users.
    pub security: SecuritySettings,
    /// `ottla.audit.log.file`.
    pub audit_file: Option<PathBuf>,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// `ottla.metrics.listener`.
    pub metrics: HttpPlace,
    /// `ottla.registry.listener`.
    pub registry: HttpPlace,
    /// The settings that begin with `ottla.console.`.
    pub console: ConsoleSettings,
    /// The TLS of the HTTP listeners, and the login for metrics.
    pub http: HttpSettings,
    /// `ottla.disk.reserve.bytes`.
    pub disk_reserve: u64,
    /// `ottla.disk.threads.enable`, if it is set.
    pub disk_threads: Option<bool>,
    /// `ottla.shards`, if it is set.
    pub shards: Option<usize>,
    /// With `ottla.election.timeout.ms`.
    pub raft: RaftSettings,
    /// `ottla.balancer=auto`.
    pub balances_if_new: bool,
    /// `ottla.rebuild.lost.site`.
    pub rebuilds_site: bool,
    /// `ottla.journal.bytes`.
    pub journal_bytes: usize,
    /// The settings that begin with `ottla.scrub.`.
    pub scrub: ScrubRules,
    /// All other settings, for the core.
    pub settings: Vec<(String, String)>,
}

/// Heartbeats keep their pace, so the brokers of a cluster may have different timeouts.
fn with_timeout(text: &str) -> Option<RaftSettings> {
    let (ms, raft): (u64, _) = (text.parse().ok().filter(|ms| (900..=4_000).contains(ms))?, RaftSettings::default());
    Some(RaftSettings { election_ticks: ms.div_ceil(raft.tick_ms).try_into().ok()?, ..raft })
}

impl NodeConfiguration {
    /// Whether it reads this setting itself.
    #[must_use]
    pub fn reads(name: &str) -> bool {
        OWN.contains(&name)
    }

    /// Reads the effective values. Adds the first error of each setting to the faults. A wrong setting gets a stand-in
    /// value, so that the caller can look for further errors. `None` if the listeners are unreadable.
    #[must_use]
    pub fn read(counting: &Counting<'_>, faults: &mut Vec<Finding>) -> Option<NodeConfiguration> {
        let mut reader = Reader { counting, faults };
        let broker = reader.broker_id();
        reader.roles();
        let (security, wrong) = read_authorization(counting);
        wrong.into_iter().for_each(|(name, sentence)| reader.note(name, sentence));
        let audit_file = reader.filled(AUDIT_FILE).map(PathBuf::from);
        let listeners = reader.listeners();
        let advertised = reader.advertised(listeners.as_ref().map(|(clients, _)| clients.as_slice()));
        reader.inter_broker(listeners.as_ref().map(|(clients, _)| clients.as_slice()));
        let own = listeners
            .as_ref()
            .map(|(_, peers)| peers.as_ref().map(|peers| reader.advertised_to_brokers(peers, advertised.as_deref())));
        let bound = listeners.as_ref().and_then(|(_, peers)| peers.clone());
        let bootstrap = reader.bootstrap(own.clone().flatten().as_ref(), bound.clone().map(Address::with_host) != bound);
        let data = reader.data();
        let voters = reader.voters(broker, data.iter().flatten().next(), own.as_ref().map(Option::as_ref), !bootstrap.is_empty());
        let upkeep = reader.upkeep();
        let (cluster_id, rack) = (reader.filled(CLUSTER_ID), reader.filled("broker.rack"));
        let metrics = HttpPlace::read(counting, METRICS_LISTENER).map_err(|(name, sentence)| reader.note(name, sentence));
        let registry =
            HttpPlace::read(counting, super::REGISTRY_LISTENER).map_err(|(name, sentence)| reader.note(name, sentence));
        let console = ConsoleSettings::read(counting).map_err(|(name, sentence)| reader.note(name, sentence));
        let http = HttpSettings::read(counting).map_err(|(name, sentence)| reader.note(name, sentence));
        let disk_reserve = reader.disk_reserve();
        let count = |text: &str| text.parse().ok().filter(|count| (1..=SHARDS_MAX).contains(count)).map(Some);
        let shards = reader.choice(super::own::SHARDS, None, &format!("a number from 1 to {SHARDS_MAX}"), count);
        let disk_threads = reader.choice(DISK_THREADS, None, "true or false", |text| text.parse().ok().map(Some));
        let raft =
            reader.choice(super::own::ELECTION_TIMEOUT, RaftSettings::default(), "a number from 900 to 4000", with_timeout);
        let journal_bytes = reader.journal_bytes();
        let scrub = reader.scrub();
        let balances_if_new = reader.filled(BALANCER).is_none_or(|mode| mode.trim().eq_ignore_ascii_case("auto"));
        let rebuilds_site = reader.choice(super::own::REBUILD, false, "true or false", |text| text.parse().ok());
        let secret = read_secret(counting).map_err(|(name, sentence)| reader.note(name, sentence));
        for (name, sentence) in LogSettings::read(counting).1 {
            reader.note(name, sentence);
        }
        let others = counting.values().filter(|entry| broker_setting(&entry.name).is_some() && !Self::reads(&entry.name));
        let has_one_role = !reader.has_role("broker") || bound.is_none();
        let is_open = reader.choice(OPEN, has_one_role, "true or false", |text| text.parse().ok());
        let (_, peers) = listeners?;
        let peers_name = reader.peers_name();
        let as_voter = voters.iter().flatten().find(|(id, _)| Some(*id) == broker);
        if rebuilds_site == Some(true) && as_voter.is_some() && voters.iter().flatten().count() == 1 {
            let name = super::own::REBUILD;
            reader.note(
                name,
                format!(
                    "{name}: the only controller would start a new cluster. Name the other controllers, or restore a backup."
                ),
            );
        }
        // A first controller of a dynamic quorum may have another address or role by now.
        let as_voter = as_voter.filter(|(_, address)| address.is_none() || reader.filled("controller.quorum.voters").is_some());
        let address = as_voter.and_then(|(_, address)| address.clone()).or(own?).filter(|_| peers.is_some());
        let profile = Profile {
            address: address.map(|address| address.to_string()).unwrap_or_default(),
            is_broker: reader.has_role("broker"),
            is_controller: reader.has_role("controller") || as_voter.is_some(),
            ..Profile::default()
        };
        let node = NodeConfiguration {
            broker: broker.unwrap_or(BrokerId(0)),
            clients: advertised?,
            peers,
            peers_protocol: reader.protocol(&peers_name).unwrap_or_default(),
            peers_settings: reader.settings_of(&peers_name),
            peers_name,
            voters: voters.unwrap_or_default(),
            bootstrap,
            profile,
            upkeep: upkeep.unwrap_or_default(),
            data: data.unwrap_or_default(),
            cluster_id: cluster_id.map(str::to_string),
            secret: secret.or_else(|()| Secret::new("stands in for a wrong secret")).ok()?,
            is_open: is_open.unwrap_or_default(),
            security,
            audit_file,
            rack: rack.map(str::to_string),
            metrics: metrics.unwrap_or(HttpPlace::Off),
            registry: registry.unwrap_or(HttpPlace::Off),
            console: console.unwrap_or(ConsoleSettings {
                place: HttpPlace::Off,
                anonymous: None,
                hosts: Vec::new(),
                assets: None,
                sql: None,
                connect: None,
            }),
            http: http.unwrap_or_default(),
            disk_reserve: disk_reserve.unwrap_or_default(),
            disk_threads: disk_threads.flatten(),
            shards: shards.flatten(),
            raft: raft.unwrap_or_default(),
            journal_bytes: journal_bytes.unwrap_or_default(),
            scrub: scrub.unwrap_or_default(),
            balances_if_new,
            rebuilds_site: rebuilds_site.unwrap_or_default(),
            settings: others.map(|entry| (entry.name.clone(), entry.value.clone())).collect(),
        };
        node.topology_faults().into_iter().chain(openness_fault(&node)).for_each(|(name, sentence)| reader.note(name, sentence));
        login_faults(&node).into_iter().for_each(|(name, sentence)| reader.note(&name, sentence));
        Some(node)
    }

    /// The settings for the core, which also describes them to clients: all others, and the effective values of the shell's settings.
    #[must_use]
    pub fn for_core(&self) -> Vec<(String, String)> {
        let mut listeners: Vec<String> = self.clients.iter().map(|at| format!("{}://{}", at.name, at.address)).collect();
        listeners.extend(self.peers.iter().map(|peers| format!("{CONTROLLER}://{peers}")));
        let voters: Vec<String> = self.voters.iter().filter_map(|(id, at)| Some(format!("{}@{}", id.0, at.as_ref()?))).collect();
        let own = [
            ("listeners", listeners.join(",")),
            ("controller.quorum.voters", voters.join(",")),
            ("log.dirs", self.data.iter().map(|path| path.display().to_string()).collect::<Vec<_>>().join(",")),
            ("broker.rack", self.rack.clone().unwrap_or_default()),
        ];
        let own = own.into_iter().filter(|(_, value)| !value.is_empty()).map(|(name, value)| (name.to_string(), value));
        self.settings.iter().cloned().chain(own).collect()
    }

    /// The cluster id of a new data folder if none is configured. All brokers get the same one, because it follows from the voters. A broker
    /// alone gets a random one from `entropy`.
    #[must_use]
    pub fn fresh_cluster_id(&self, entropy: u64) -> String {
        let voters: Vec<String> =
            self.voters.iter().filter_map(|(id, address)| Some(format!("{}@{}", id.0, address.as_ref()?))).collect();
        let key: Vec<u64> = voters.join(",").bytes().map(u64::from).collect();
        let seed = if voters.is_empty() { entropy } else { 0 };
        id_text([keyed(seed, &key), keyed(seed ^ 1, &key)])
    }
}

/// Reads the settings one after the other and collects their errors.
struct Reader<'a> {
    counting: &'a Counting<'a>,
    faults: &'a mut Vec<Finding>,
}

impl<'a> Reader<'a> {
    fn text(&self, name: &str) -> Option<&'a str> {
        self.counting.get(name).map(|entry| entry.value.trim())
    }

    /// The same; an empty value counts as not set.
    fn filled(&self, name: &str) -> Option<&'a str> {
        self.text(name).filter(|text| !text.is_empty())
    }

    /// Adds an error of this setting.
    fn note(&mut self, name: &str, sentence: impl Into<String>) {
        self.faults
            .push(Finding { origin: self.counting.get(name).map(|entry| entry.origin.clone()), sentence: sentence.into() });
    }

    /// The same, for a setting without a usable value.
    fn fault<T>(&mut self, name: &str, sentence: impl Into<String>) -> Option<T> {
        self.note(name, sentence);
        None
    }

    fn broker_id(&mut self) -> Option<BrokerId> {
        // -1 is Kafka's default of the older name, and images write it.
        let (node, broker) = (self.text("node.id"), self.text("broker.id").filter(|id| *id != "-1"));
        let (name, text) = match (node, broker) {
            (Some(node), Some(broker)) if node != broker => {
                return self.fault(
                    "node.id",
                    format!("node.id={node} and broker.id={broker} contradict each other; set node.id alone."),
                );
            }
            (Some(id), _) => ("node.id", id),
            (None, Some(id)) => ("broker.id", id),
            (None, None) => return self.fault("node.id", "node.id is missing: set it to this broker's number, 0 or more."),
        };
        match parse_id(text) {
            Some(id) => Some(id),
            None => self.fault(name, format!("{name}={text} is not a number from 0.")),
        }
    }

    fn roles(&mut self) {
        let Some(roles) = self.filled("process.roles") else { return };
        let roles: Vec<&str> = roles.split(',').map(str::trim).collect();
        if let Some(unknown) = roles.iter().find(|role| !["broker", "controller"].contains(role)) {
            self.note("process.roles", format!("process.roles: unknown role {unknown:?}; use broker,controller."));
        }
    }

    fn has_role(&self, role: &str) -> bool {
        self.filled("process.roles").is_none_or(|roles| roles.split(',').any(|named| named.trim() == role))
    }

    fn choice<T>(&mut self, name: &str, default: T, legal: &str, parse: impl Fn(&str) -> Option<T>) -> Option<T> {
        let Some(text) = self.filled(name) else { return Some(default) };
        parse(&text.to_ascii_lowercase()).or_else(|| self.fault(name, format!("{name}={text} is not {legal}.")))
    }

    fn is_controller(&self, name: &str) -> bool {
        let names = self.filled("controller.listener.names").unwrap_or(CONTROLLER);
        names.split(',').any(|known| known.trim().eq_ignore_ascii_case(name))
    }

    /// The name of the listener for other brokers.
    fn peers_name(&self) -> String {
        let all = Listener::parse_all(self.text("listeners").unwrap_or_default()).unwrap_or_default();
        let own = all.into_iter().map(|listener| listener.name).find(|name| self.is_controller(name));
        let first =
            self.filled("controller.listener.names").unwrap_or(CONTROLLER).split(',').next().filter(|_| self.only_joins());
        own.or(first.map(|name| name.trim().to_ascii_uppercase())).unwrap_or_default()
    }

    /// Whether this node is only a broker, and other nodes are its controllers.
    fn only_joins(&self) -> bool {
        let quorum = self.filled("controller.quorum.voters").or(self.filled("controller.quorum.bootstrap.servers"));
        quorum.is_some() && !self.has_role("controller")
    }

    fn settings_of(&self, listener: &str) -> ListenerSettings {
        ListenerSettings::of(listener, self.counting.values().map(|entry| (entry.name.as_str(), entry.value.as_str())))
    }

    /// The protocol of a listener: from the map, or from its name if that is a protocol.
    fn protocol(&self, listener: &str) -> Option<Protocol> {
        ProtocolMap::parse(self.text(PROTOCOL_MAP).unwrap_or_default()).ok()?.protocol(listener)
    }

    /// Notes a malformed map, or a listener that would be PLAINTEXT by mistake.
    fn check_protocols(&mut self, listeners: &[Listener]) {
        let settings = self.counting.values().filter(|entry| !entry.value.trim().is_empty()).map(|entry| entry.name.as_str());
        let map = ProtocolMap::parse(self.text(PROTOCOL_MAP).unwrap_or_default());
        if let Err(sentence) = map.and_then(|map| map.check(listeners, settings)) {
            self.note(if self.text(PROTOCOL_MAP).is_some() { PROTOCOL_MAP } else { "listeners" }, sentence);
        }
    }

    /// The listeners for clients, and the address for brokers.
    fn listeners(&mut self) -> Option<(Vec<Listener>, Option<Address>)> {
        const NAME: &str = "listeners";
        let all = match Listener::parse_all(self.text(NAME).unwrap_or("PLAINTEXT://:9092")) {
            Ok(all) => all,
            Err(reason) => return self.fault(NAME, format!("{NAME}: {reason}")),
        };
        let of_controllers = Listener { name: self.peers_name(), address: Address { host: String::new(), port: 0 } };
        self.check_protocols(&all.iter().cloned().chain(self.only_joins().then_some(of_controllers)).collect::<Vec<_>>());
        let (mut clients, mut peers): (Vec<Listener>, Option<Listener>) = (Vec::new(), None);
        for listener in all {
            let name = listener.name.clone();
            let known = || clients.iter().chain(&peers);
            if known().any(|other| other.name == name) {
                self.note(NAME, format!("{NAME} names {name} twice; each listener needs its own name."));
                continue;
            }
            if let Some(other) = known().find(|other| other.address == listener.address && listener.address.port != 0) {
                self.note(NAME, format!("{NAME}: {} and {name} have the same address; each needs its own port.", other.name));
            }
            if !self.is_controller(&name) {
                clients.push(listener);
            } else if let Some(other) = peers.replace(listener) {
                let sentence =
                    format!("{NAME} names both {} and {name}; this version serves one listener for controllers.", other.name);
                self.note(NAME, sentence);
            }
        }
        if !self.has_role("broker") && self.has_role("controller") {
            if !clients.is_empty() || peers.is_none() {
                return self.fault(
                    NAME,
                    format!("{NAME}: a process that is only a controller has one listener, such as CONTROLLER://localhost:9093."),
                );
            }
        } else if clients.is_empty() {
            return self.fault(NAME, format!("{NAME} names no listener for clients, such as PLAINTEXT://localhost:9092."));
        }
        if clients.len() > LISTENERS_MAX {
            return self.fault(NAME, format!("{NAME} names {} listeners for clients, at most {LISTENERS_MAX}.", clients.len()));
        }
        Some((clients, peers.map(|peers| peers.address)))
    }

    fn advertised(&mut self, clients: Option<&[Listener]>) -> Option<Vec<ClientListener>> {
        const NAME: &str = "advertised.listeners";
        let told = Listener::parse_all(self.filled(NAME).unwrap_or_default());
        let told = told.map_err(|reason| self.note(NAME, format!("{NAME}: {reason}"))).unwrap_or_default();
        let clients = clients?;
        if let Some(stranger) =
            told.iter().find(|told| !self.is_controller(&told.name) && !clients.iter().any(|l| l.name == told.name))
        {
            let (name, port, given) =
                (&stranger.name, stranger.address.port, self.text("listeners").unwrap_or("PLAINTEXT://:9092"));
            self.note(
                NAME,
                format!("{NAME} names {name}, which listeners does not name; write listeners={given},{name}://:{port}."),
            );
        }
        let mut listeners = Vec::new();
        for Listener { name, address } in clients {
            let advertised = told.iter().find(|told| told.name == *name).map_or(address, |told| &told.address).clone();
            listeners.push(ClientListener {
                name: name.clone(),
                address: address.clone(),
                advertised: advertised.with_host(),
                protocol: self.protocol(name).unwrap_or_default(),
                settings: self.settings_of(name),
            });
        }
        Some(listeners)
    }

    /// The setting must name a listener for clients, as in Kafka.
    fn inter_broker(&mut self, clients: Option<&[Listener]>) {
        const NAME: &str = "inter.broker.listener.name";
        let Some((name, clients)) = self.filled(NAME).zip(clients).filter(|_| self.has_role("broker")) else { return };
        if !clients.iter().any(|listener| listener.name.eq_ignore_ascii_case(name)) {
            let names: Vec<&str> = clients.iter().map(|listener| listener.name.as_str()).collect();
            self.note(NAME, format!("{NAME}={name} is no listener for clients; there are {}.", names.join(", ")));
        }
    }

    /// The voters; `peers` is `None` if the listeners are wrong.
    fn voters(
        &mut self,
        broker: Option<BrokerId>,
        folder: Option<&PathBuf>,
        peers: Option<Option<&Address>>,
        has_bootstrap: bool,
    ) -> Option<Vec<(BrokerId, Option<Address>)>> {
        const NAME: &str = "controller.quorum.voters";
        let text = match (self.filled(NAME), folder) {
            (None, Some(folder)) => super::first_controllers::read(folder),
            (text, _) => Ok(text.unwrap_or_default().to_owned()),
        };
        let voters = match text.and_then(|text| parse_voters(&text)) {
            Ok(voters) => voters,
            Err(reason) => return self.fault(NAME, reason),
        };
        let (broker, peers) = (broker?, peers?);
        if voters.is_empty() && !has_bootstrap {
            return Some(vec![(broker, None)]);
        }
        let is_voter = voters.iter().any(|(id, _)| *id == broker);
        if (has_bootstrap || voters.iter().any(|(id, _)| *id != broker)) && peers.is_none() && (is_voter || !self.only_joins()) {
            let given = self.text("listeners").unwrap_or("PLAINTEXT://:9092");
            let port =
                voters.iter().find_map(|(id, address)| address.as_ref().filter(|_| *id == broker)).map_or(9093, |at| at.port);
            let name = self.filled("controller.listener.names").unwrap_or(CONTROLLER);
            let other = if is_voter { "" } else { ", or process.roles=broker" };
            let sentence =
                format!("listeners names no listener for the other brokers; write listeners={given},{name}://:{port}{other}.");
            return self.fault("listeners", sentence);
        }
        Some(voters)
    }

    /// Where the other brokers reach this one. A listener on all interfaces has the host that clients get.
    fn advertised_to_brokers(&self, peers: &Address, clients: Option<&[ClientListener]>) -> Address {
        let told = Listener::parse_all(self.filled("advertised.listeners").unwrap_or_default()).unwrap_or_default();
        let own = told.into_iter().find(|told| self.is_controller(&told.name)).map_or_else(|| peers.clone(), |told| told.address);
        match clients.and_then(<[_]>::first) {
            Some(first) if own.clone().with_host() != own => Address { host: first.advertised.host.clone(), ..own },
            Some(_) | None => own.with_host(),
        }
    }

    /// The controllers of the cluster that this broker joins. Kafka's file for a single broker names that broker itself.
    fn bootstrap(&mut self, own: Option<&Address>, is_on_all_interfaces: bool) -> Vec<Address> {
        const NAME: &str = "controller.quorum.bootstrap.servers";
        let text = self.text(NAME).filter(|_| self.filled("controller.quorum.voters").is_none()).unwrap_or_default();
        let servers = text.split(',').map(str::trim).filter(|server| !server.is_empty()).map(Address::parse);
        let mut servers: Vec<Address> =
            servers.filter_map(|server| server.map_err(|reason| self.note(NAME, format!("{NAME}: {reason}"))).ok()).collect();
        // A broker on 127.0.0.2 shares its port with another broker on 127.0.0.1.
        let is_apart = |own: &Address| own.host.starts_with("127.") && own.host != "127.0.0.1" && !is_on_all_interfaces;
        // Only an address of this machine can be bound.
        let is_here = |server: &Address| {
            is_on_all_interfaces && std::net::UdpSocket::bind((server.host.as_str(), 0)).is_ok()
                || ["localhost", "127.0.0.1"].contains(&server.host.as_str()) && !own.is_some_and(is_apart)
        };
        servers.retain(|server| !own.is_some_and(|own| own == server || own.port == server.port && is_here(server)));
        servers
    }

    fn disk_reserve(&mut self) -> Option<u64> {
        let default = own_setting(DISK_RESERVE).and_then(|own| own.default);
        let text = self.filled(DISK_RESERVE).or(default).unwrap_or_default();
        match text.parse() {
            Ok(bytes) => Some(bytes),
            Err(_) => self.fault(DISK_RESERVE, format!("{DISK_RESERVE}={text} is not a number of bytes, 0 or more.")),
        }
    }

    fn journal_bytes(&mut self) -> Option<usize> {
        let text = self.filled(JOURNAL_BYTES).or(own_setting(JOURNAL_BYTES)?.default)?;
        let (least, most) = (ottla_journal::Rules::BYTES_MIN, ottla_journal::Rules::BYTES_MAX);
        match text.parse() {
            Ok(bytes) if bytes == 0 || (least..=most).contains(&bytes) => Some(bytes),
            Ok(_) | Err(_) => {
                self.fault(JOURNAL_BYTES, format!("{JOURNAL_BYTES}={text} is neither 0 nor a number from {least} to {most}."))
            }
        }
    }

    fn data(&mut self) -> Option<Vec<PathBuf>> {
        let Some((name, data)) = ["log.dirs", "log.dir"].iter().find_map(|name| Some((name, self.filled(name)?))) else {
            return self.fault("log.dirs", "log.dirs is missing: set it to the folder for this broker's data.");
        };
        let folders: Vec<PathBuf> = data.split(',').map(str::trim).filter(|path| !path.is_empty()).map(PathBuf::from).collect();
        if !(1..=FOLDERS_MAX).contains(&folders.len()) {
            return self.fault(name, format!("{name}={data} must name 1 to {FOLDERS_MAX} folders, with commas between them."));
        }
        Some(folders)
    }
}

fn parse_id(text: &str) -> Option<BrokerId> {
    text.parse().ok().filter(|id: &i32| *id >= 0 && *id < i32::MAX).map(BrokerId)
}

fn parse_voters(text: &str) -> Result<Vec<(BrokerId, Option<Address>)>, String> {
    let mut voters = Vec::new();
    for voter in text.split(',').map(str::trim).filter(|voter| !voter.is_empty()) {
        let wrong = || format!("controller.quorum.voters: {voter:?} is not of the form id@host:port.");
        let (id, address) = voter.split_once('@').ok_or_else(wrong)?;
        voters.push((parse_id(id).ok_or_else(wrong)?, Some(Address::parse(address).map_err(|_| wrong())?)));
    }
    voters.sort_by_key(|(id, _)| *id);
    if let Some(pair) = voters.windows(2).find(|pair| pair[0].0 == pair[1].0) {
        return Err(format!("controller.quorum.voters names broker {} twice.", pair[0].0.0));
    }
    Ok(voters)
}

#[cfg(test)]
#[path = "node_tests.rs"]
mod tests;
