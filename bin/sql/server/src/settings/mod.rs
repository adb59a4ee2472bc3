//! [`Settings`]: the checked settings of a server. They have ksqlDB's names where ksqlDB has the setting.

mod endpoint;
pub mod processing_log;
pub mod properties;
mod sources;
#[cfg(test)]
mod tests;

pub use endpoint::Endpoint;
pub use sources::Sources;

use crate::limits::SQL_SERVICE_ID_CHARS_MAX;
use crate::store::MEMORY_BYTES_MIN;
use ottla_client::ClientFile;
use ottla_shell::configuration::{LogFormat, LogSettings};
use ottla_sql_engine::Properties;
use ottla_system::configuration::{Address, is_provider_setting};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

/// The start of the names that SQL servers use for themselves in a cluster.
pub const INTERNAL_PREFIX: &str = "_ottla-sql-";

pub const REGISTRY_URL: &str = "ksql.schema.registry.url";
pub const PERSISTENT_QUERIES: &str = "ksql.query.persistent.active.limit";
pub const PUSH_QUERIES: &str = "ksql.max.push.queries";
pub const ALLOWED_HOSTS: &str = "ottla.allowed.hosts";

/// The server's own settings with their defaults. None of them is a secret.
const DEFAULTS: [(&str, &str); 17] = [
    ("authentication.method", "NONE"),
    ("bootstrap.servers", "localhost:9092"),
    ("ksql.advertised.listener", ""),
    ("ksql.internal.topic.replicas", "-1"),
    (PUSH_QUERIES, "100"),
    (PERSISTENT_QUERIES, "100"),
    ("ksql.service.id", "default_"),
    ("ksql.streams.state.dir", "ottla-sql-state"),
    ("listeners", "http://127.0.0.1:8088"),
    ("ottla.allow.anonymous", "false"),
    (ALLOWED_HOSTS, ""),
    ("ottla.log.format", "human"),
    ("ottla.log.level", "info"),
    ("ottla.login.mechanisms", ""),
    ("ottla.session.timeout.ms", "10000"),
    ("ottla.state.memory.bytes", "268435456"),
    ("security.protocol", "PLAINTEXT"),
];
/// The starts of the names of settings that other packages read. Any of them may hold a secret.
const FAMILIES: [&str; 6] =
    ["sasl.", "ssl.", "ksql.schema.registry.", "schema.registry.", "ottla.flink.", processing_log::SECRET];
/// The SASL mechanisms that take a name and a password.
const MECHANISMS: [&str; 3] = ["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"];

fn is_known(name: &str) -> bool {
    is_of_server(sources::usual_name(name)) || properties::is_known(name)
}

fn is_of_server(name: &str) -> bool {
    let is_plain = name.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter));
    DEFAULTS.iter().any(|(known, _)| *known == name)
        || (is_plain && FAMILIES.iter().any(|family| name.starts_with(family)))
        || (is_plain && name.starts_with(processing_log::PREFIX))
        || is_provider_setting(name)
}

pub struct Settings {
    values: Values,
    pub warnings: Vec<String>,
    pub bootstrap: Vec<String>,
    /// The settings for the brokers and the registry, as a Kafka client names them.
    pub client: ClientFile,
    pub listener: Endpoint,
    pub advertised: Option<Endpoint>,
    pub allowed_hosts: Vec<String>,
    pub allows_anonymous: bool,
    /// The mechanisms with which the server tries a user's password. Empty if the server asks for no login.
    pub login_mechanisms: Vec<String>,
    pub service_id: String,
    pub state_folder: PathBuf,
    pub state_memory_bytes: usize,
    pub persistent_queries_max: usize,
    pub push_queries_max: usize,
    /// -1 means the brokers' default.
    pub internal_replicas: i16,
    pub session_timeout: Duration,
    /// The properties of a query whose request sets none.
    pub query_defaults: Properties,
    pub flink: ottla_sql_flink::Settings,
    pub log: LogSettings,
    pub processing_log: processing_log::ProcessingLog,
}

impl Settings {
    /// The error is a sentence without a full stop.
    pub fn read(sources: &Sources) -> Result<Settings, String> {
        let (values, mut warnings) = sources.gather()?;
        let values = Values(values);
        let client = values.client()?;
        let advertised = Some("ksql.advertised.listener").filter(|name| !values.text(name).is_empty());
        Ok(Settings {
            processing_log: values.processing_log(&mut warnings),
            warnings,
            bootstrap: values.bootstrap()?,
            listener: Endpoint::parse(values.text("listeners")).map_err(|why| format!("listeners {why}"))?,
            advertised: advertised
                .map(|name| Endpoint::parse(values.text(name)).map_err(|why| format!("{name} {why}")))
                .transpose()?,
            allowed_hosts: values.list(ALLOWED_HOSTS).map(str::to_owned).collect(),
            allows_anonymous: values.choice("ottla.allow.anonymous", &["false", "true"])? == "true",
            login_mechanisms: values.login_mechanisms(&client)?,
            service_id: values.service_id()?,
            state_folder: values.state_folder()?,
            state_memory_bytes: values.number("ottla.state.memory.bytes", MEMORY_BYTES_MIN..=1 << 40)?,
            persistent_queries_max: values.number(PERSISTENT_QUERIES, 0..=i32::MAX as usize)?,
            push_queries_max: values.number(PUSH_QUERIES, 0..=i32::MAX as usize)?,
            internal_replicas: values.number("ksql.internal.topic.replicas", -1..=i16::MAX)?,
            session_timeout: Duration::from_millis(values.number("ottla.session.timeout.ms", 100..=3_600_000)?),
            query_defaults: values.query_defaults()?,
            flink: ottla_sql_flink::Settings::new(&values.0)?,
            log: values.log()?,
            client,
            values,
        })
    }

    /// The settings that the user gave, with their secrets.
    pub fn given(&self) -> impl Iterator<Item = (&str, &str)> {
        self.values.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// The server's settings for `SHOW PROPERTIES`, without the values that may be secrets.
    pub fn shown(&self) -> BTreeMap<&str, &str> {
        let is_harmless = |name: &str, value: &str| {
            name.starts_with(processing_log::PREFIX) || (name.ends_with(".url") && !value.contains(['@', '?']))
        };
        let given = self.given().filter(|(name, _)| is_of_server(name));
        let given = given.map(|(name, value)| (name, if is_harmless(name, value) { value } else { "[hidden]" }));
        given.chain(DEFAULTS.iter().map(|(name, _)| (*name, self.values.text(name)))).collect()
    }

    /// The name of one of this service's own topics, groups or transactional ids.
    pub fn internal_name(&self, end: &str) -> String {
        format!("{INTERNAL_PREFIX}{}-{end}", self.service_id)
    }

    /// The name of the command topic, of its transactional id, and of the servers' group.
    pub fn command_topic(&self) -> String {
        self.internal_name("commands")
    }

    pub fn needs_login(&self) -> bool {
        !self.login_mechanisms.is_empty()
    }
}

/// The settings as text.
struct Values(BTreeMap<String, String>);

impl Values {
    fn text(&self, name: &str) -> &str {
        let default = || DEFAULTS.iter().find(|(known, _)| *known == name).map_or("", |(_, default)| *default);
        self.0.get(name).map_or_else(default, String::as_str)
    }

    fn list(&self, name: &str) -> impl Iterator<Item = &str> {
        self.text(name).split(',').map(str::trim).filter(|item| !item.is_empty())
    }

    fn number<T: FromStr + PartialOrd + Display>(&self, name: &str, range: RangeInclusive<T>) -> Result<T, String> {
        number(name, self.text(name), &range)
    }

    fn choice(&self, name: &str, words: &[&'static str]) -> Result<&'static str, String> {
        choice(name, self.text(name), words)
    }

    fn bootstrap(&self) -> Result<Vec<String>, String> {
        let address = |text: &str| {
            let address = Address::parse(text.split_once("://").map_or(text, |(_, rest)| rest));
            address.map(|address| address.to_string()).map_err(|why| format!("bootstrap.servers: {why}"))
        };
        let addresses: Vec<String> = self.list("bootstrap.servers").map(address).collect::<Result<_, _>>()?;
        if addresses.is_empty() {
            Err("bootstrap.servers is empty: set it to HOST:PORT of a broker".to_owned())
        } else {
            Ok(addresses)
        }
    }

    fn client(&self) -> Result<ClientFile, String> {
        let mut values = self.0.clone();
        let of_registry = self.0.iter().filter(|(name, _)| name.starts_with("ksql.schema.registry."));
        values.extend(of_registry.map(|(name, value)| (name.trim_start_matches("ksql.").to_owned(), value.clone())));
        // An HTTPS listener explains the `ssl.` settings, so they don't show that the brokers need TLS.
        if self.text("listeners").starts_with("https:") && !values.keys().any(|name| name.starts_with("sasl.")) {
            values.entry("security.protocol".to_owned()).or_insert_with(|| "PLAINTEXT".to_owned());
        }
        ClientFile::of_values(values)
    }

    fn login_mechanisms(&self, client: &ClientFile) -> Result<Vec<String>, String> {
        const NAME: &str = "ottla.login.mechanisms";
        if self.choice("authentication.method", &["NONE", "BASIC"])? == "NONE" {
            return Ok(Vec::new());
        }
        if !client.security.has_login() {
            return Err("with authentication.method=BASIC the brokers check the passwords, so security.protocol must be \
                SASL_SSL or SASL_PLAINTEXT"
                .to_owned());
        }
        let given = [NAME, "sasl.mechanism", "sasl.mechanisms"].into_iter().find(|name| self.list(name).next().is_some());
        let given = given.ok_or_else(|| format!("{NAME} is empty"))?;
        self.list(given).map(|word| choice(NAME, word, &MECHANISMS).map(str::to_owned)).collect()
    }

    fn service_id(&self) -> Result<String, String> {
        let id = self.text("ksql.service.id");
        let is_plain = id.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter));
        if is_plain && (1..=SQL_SERVICE_ID_CHARS_MAX).contains(&id.len()) {
            return Ok(id.to_owned());
        }
        Err(format!(
            "ksql.service.id={id:?} must have 1 to {SQL_SERVICE_ID_CHARS_MAX} letters, digits, dots, dashes or underscores"
        ))
    }

    fn state_folder(&self) -> Result<PathBuf, String> {
        let path = self.text("ksql.streams.state.dir");
        if path.is_empty() || path.starts_with(['"', '\'', '“', '‘']) || path.contains(" #") {
            return Err(format!("ksql.streams.state.dir={path:?} must be the path of a folder, without quotes or a comment"));
        }
        Ok(path.into())
    }

    fn query_defaults(&self) -> Result<Properties, String> {
        let mut defaults = Properties::new();
        for (name, value) in self.0.iter().filter(|(name, _)| properties::is_known(name)) {
            properties::set(&mut defaults, name, value)?;
        }
        Ok(defaults)
    }

    fn log(&self) -> Result<LogSettings, String> {
        let is_json = self.choice("ottla.log.format", &["human", "json"])? == "json";
        let level = self.choice("ottla.log.level", &["error", "warn", "info", "debug"])?.parse().unwrap_or(slog::Level::Info);
        Ok(LogSettings { format: if is_json { LogFormat::Json } else { LogFormat::Human }, level })
    }
}

fn number<T: FromStr + PartialOrd + Display>(name: &str, text: &str, range: &RangeInclusive<T>) -> Result<T, String> {
    let number = text.parse().ok().filter(|number| range.contains(number));
    number.ok_or_else(|| format!("{name}={text:?} is not a whole number from {} to {}", range.start(), range.end()))
}

fn choice(name: &str, text: &str, words: &[&'static str]) -> Result<&'static str, String> {
    let word = words.iter().copied().find(|word| word.eq_ignore_ascii_case(text));
    word.ok_or_else(|| format!("{name}={text:?} is not one of {}", words.join(", ")))
}
