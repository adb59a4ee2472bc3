//! [`Settings`]: the checked settings of a worker. They have Kafka Connect's names where it has the setting.

use crate::host::Folders;
use crate::limits::{WORKER_GROUP_CHARS_MAX, WORKER_STACK_BYTES};
use crate::placeholders::Providers;
use crate::sealing::{Keys, RECIPE, SECRET, SECRET_FILE};
use ottla_client::REGISTRY_URL;
use ottla_connect_data::{Config, Converter, Part};
use ottla_connect_runtime::Names;
use ottla_service::Product;
use ottla_service::settings::{ALLOWED_HOSTS, Endpoint, ServerSettings, Sources, Values, Vocabulary};
use ottla_system::configuration::is_provider_setting;
use ring::digest::{SHA256, digest};
use std::sync::Arc;
use std::time::Duration;

pub const CONNECT: Product = Product {
    key: "connect",
    title: "Connect worker",
    request: "request",
    job: "connector",
    definitions: "connectors",
    redo: "create your connectors again",
    variable_prefix: "CONNECT_",
    advertised_setting: "rest.advertised.host.name and rest.advertised.port",
    stack_bytes: WORKER_STACK_BYTES,
};

const PATHS: &str = "ottla.allowed.paths";
const TLS_PATHS: &str = "ottla.allowed.tls.paths";
const ADVERTISED_HOST: &str = "rest.advertised.host.name";
const ADVERTISED_PORT: &str = "rest.advertised.port";
const ADVERTISED_SCHEME: &str = "rest.advertised.listener";

const DEFAULTS: [(&str, &str); 21] = [
    ("authentication.method", "NONE"),
    ("bootstrap.servers", "localhost:9092"),
    ("config.storage.replication.factor", "-1"),
    ("group.id", "connect-cluster"),
    ("listeners", "http://127.0.0.1:8083"),
    ("offset.storage.replication.factor", "-1"),
    ("ottla.allow.anonymous", "false"),
    (ALLOWED_HOSTS, ""),
    (PATHS, ""),
    (TLS_PATHS, ""),
    ("ottla.log.format", "human"),
    ("ottla.log.level", "info"),
    ("ottla.login.mechanisms", ""),
    (SECRET, ""),
    (SECRET_FILE, ""),
    (ADVERTISED_HOST, ""),
    (ADVERTISED_SCHEME, ""),
    (ADVERTISED_PORT, ""),
    (REGISTRY_URL, ""),
    ("security.protocol", "PLAINTEXT"),
    ("session.timeout.ms", "10000"),
];
const CONVERTERS: [&str; 3] = ["key.converter", "value.converter", "header.converter"];
/// Settings of Apache's worker that limit access.
const PROTECTIONS: [&str; 2] = ["rest.extension.classes", "listeners.https.ssl.client.auth"];

pub struct Settings {
    pub server: Arc<ServerSettings>,
    pub warnings: Vec<String>,
    pub group: String,
    /// -1 means the brokers' default.
    pub command_replicas: i16,
    pub offset_replicas: i16,
    pub session_timeout: Duration,
    /// The folders of the file connectors.
    pub files: Folders,
    /// The folders with certificates and keys for connectors.
    pub tls_files: Folders,
    pub providers: Providers,
    pub keys: Keys,
}

impl Settings {
    /// The error is a sentence without a full stop.
    pub fn read(sources: &Sources) -> Result<Settings, String> {
        let (defaults, suggestions, protections) = (&DEFAULTS, CONVERTERS.to_vec(), &PROTECTIONS);
        let known = Vocabulary { product: &CONNECT, defaults, suggestions, is_known, usual_name: |name| name, protections };
        let (values, warnings) = sources.gather(&known)?;
        let keys = Keys::read(&values)?;
        let settings = Settings {
            warnings,
            group: values.id("group.id", WORKER_GROUP_CHARS_MAX)?,
            command_replicas: values.number("config.storage.replication.factor", -1..=i16::MAX)?,
            offset_replicas: values.number("offset.storage.replication.factor", -1..=i16::MAX)?,
            session_timeout: Duration::from_millis(values.number("session.timeout.ms", 100..=3_600_000)?),
            files: Folders::new(PATHS, values.list(PATHS), [own_files(sources, &values), tls_places(&values)].concat())?,
            tls_files: Folders::new(TLS_PATHS, values.list(TLS_PATHS).chain(values.list(PATHS)), own_files(sources, &values))?,
            providers: Providers::new(&values, sources.variables.clone(), keys.clone()),
            keys,
            server: Arc::new(ServerSettings::read(&CONNECT, values)?),
        };
        settings.check_converters()?;
        let server = &settings.server;
        if server.needs_login() && settings.keys.secrets.is_empty() {
            return Err(format!(
                "a worker with logins needs a secret to sign its connectors. Set {SECRET} to the output of {RECIPE}, \
                 followed by the word `none` if its group has had connectors"
            ));
        }
        ottla_service::registry::connect(server, &server.client, &server.client.security, REGISTRY_URL)?;
        Ok(settings)
    }

    /// The address at which the other workers reach this one. `own` gives the parts that no setting has.
    pub fn advertised(&self, mut own: Endpoint) -> Result<Endpoint, String> {
        let values = &self.server.values;
        let is_set = |name| !values.text(name).is_empty();
        if is_set(ADVERTISED_HOST) {
            values.text(ADVERTISED_HOST).trim_matches(['[', ']']).clone_into(&mut own.address.host);
        }
        if is_set(ADVERTISED_PORT) {
            own.address.port = values.number(ADVERTISED_PORT, 1..=u16::MAX)?;
        }
        if is_set(ADVERTISED_SCHEME) {
            own.has_tls = values.choice(ADVERTISED_SCHEME, &["http", "https"])? == "https";
        }
        Endpoint::parse(&own.to_string()).map_err(|_| format!("{ADVERTISED_HOST} must be a host without a scheme or a port"))
    }

    /// The name of one of this group's own topics, groups or transactional ids.
    pub fn internal_name(&self, end: &str) -> String {
        format!("_ottla-connect-{}-{end}", self.group)
    }

    /// A connector's name may have any letters, so a hash keeps two of them apart. These names must never change.
    pub fn names(&self, connector: &str) -> Names {
        let plain = connector.chars().map(|letter| if letter.is_ascii_alphanumeric() { letter } else { '-' });
        let hash = digest(&SHA256, format!("{}/{connector}", self.group).as_bytes());
        let hash = hash.as_ref()[..10].iter().fold(0, |number, byte| number << 8 | u128::from(*byte));
        let name = self.internal_name(&format!("connector-{}-{hash:020x}", String::from_iter(plain.take(64))));
        Names { group: self.group.clone(), connector: connector.to_owned(), transactional_id: name.clone(), offsets_topic: name }
    }

    /// Gives a connector the worker's converters and registry, where it names none.
    pub fn add_defaults(&self, config: &mut Config) {
        Converter::inherit(config, &self.server.values.given);
    }

    fn check_converters(&self) -> Result<(), String> {
        let mut config = Config::new();
        self.add_defaults(&mut config);
        let mut reader = ottla_connect_data::Settings::new(&config);
        for part in [Part::Key, Part::Value, Part::Header] {
            Converter::read(&mut reader, part);
        }
        reader.finish().problems.first().map_or(Ok(()), |problem| Err(problem.to_string()))
    }
}

fn is_known(name: &str) -> bool {
    let is_plain = name.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter));
    let is_of_family = CONVERTERS.iter().chain(&["sasl.", "ssl.", "schema.registry."]).any(|family| name.starts_with(family));
    DEFAULTS.iter().any(|(known, _)| *known == name) || (is_plain && is_of_family) || is_provider_setting(name)
}

/// The files with the worker's own login and secret.
fn own_files(sources: &Sources, values: &Values) -> Vec<std::path::PathBuf> {
    let keys = ["ssl.keystore.location", "ssl.key.location", "schema.registry.ssl.keystore.location", SECRET_FILE]
        .map(|name| values.text(name).into());
    sources.file.iter().chain(&keys).filter_map(|path| path.canonicalize().ok()).collect()
}

/// What TLS trusts or logs in with. A file sink could add a CA there. A folder that holds an allowed one stays open.
fn tls_places(values: &Values) -> Vec<std::path::PathBuf> {
    let real = |path: &str| std::fs::canonicalize(path).ok();
    let stores = values.given.iter().filter(|(name, _)| name.ends_with(".location")).map(|(_, path)| path.as_str());
    let places = stores.chain(values.list(TLS_PATHS)).filter_map(real);
    places.filter(|place| !values.list(PATHS).filter_map(real).any(|root| root.starts_with(place))).collect()
}
