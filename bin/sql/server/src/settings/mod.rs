//! [`Settings`]: the checked settings of a server. They have ksqlDB's names where ksqlDB has the setting.

pub mod processing_log;
pub mod properties;
#[cfg(test)]
mod tests;

pub use ottla_service::settings::{Endpoint, Sources};

use crate::limits::{SQL_SERVICE_ID_CHARS_MAX, SQL_STACK_BYTES};
use crate::store::MEMORY_BYTES_MIN;
use ottla_client::connect::ConnectClient;
use ottla_service::Product;
use ottla_service::settings::{ALLOWED_HOSTS, ServerSettings, Values, Vocabulary};
use ottla_sql_engine::Properties;
use ottla_system::configuration::is_provider_setting;
use std::collections::BTreeMap;
use std::ops::Deref;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

pub const SQL: Product = Product {
    key: "sql",
    title: "SQL server",
    request: "statement",
    job: "query",
    definitions: "streams, tables and queries",
    redo: "run your statements again",
    variable_prefix: "KSQL_",
    advertised_setting: "ksql.advertised.listener",
    stack_bytes: SQL_STACK_BYTES,
};

/// The start of the names that SQL servers use for themselves in a cluster.
pub const INTERNAL_PREFIX: &str = "_ottla-sql-";

pub const REGISTRY_URL: &str = "ksql.schema.registry.url";
pub const CONNECT_URL: &str = "ksql.connect.url";
pub const PERSISTENT_QUERIES: &str = "ksql.query.persistent.active.limit";
pub const PUSH_QUERIES: &str = "ksql.max.push.queries";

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
const FAMILIES: [&str; 7] =
    ["sasl.", "ssl.", "ksql.schema.registry.", "schema.registry.", "ottla.flink.", CONNECT_URL, processing_log::SECRET];
/// Settings of ksqlDB that limit access.
const PROTECTIONS: [&str; 4] =
    ["authentication.roles", "ksql.authentication.plugin.class", "ksql.security.extension.class", "ksql.queries.file"];

/// ksqlDB takes the settings of its Kafka clients also with the prefix `ksql.streams.`.
fn usual_name(name: &str) -> &str {
    if DEFAULTS.iter().any(|(known, _)| *known == name) { name } else { properties::short_name(name) }
}

fn is_known(name: &str) -> bool {
    is_of_server(usual_name(name)) || properties::is_known(name)
}

fn is_of_server(name: &str) -> bool {
    let is_plain = name.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter));
    DEFAULTS.iter().any(|(known, _)| *known == name)
        || (is_plain && FAMILIES.iter().any(|family| name.starts_with(family)))
        || (is_plain && name.starts_with(processing_log::PREFIX))
        || is_provider_setting(name)
}

pub struct Settings {
    pub server: Arc<ServerSettings>,
    pub warnings: Vec<String>,
    pub advertised: Option<Endpoint>,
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
    /// The Connect worker, without a login.
    pub connect: Option<ConnectClient>,
    pub processing_log: processing_log::ProcessingLog,
}

impl Settings {
    /// The error is a sentence without a full stop.
    pub fn read(sources: &Sources) -> Result<Settings, String> {
        let (defaults, suggestions) = (&DEFAULTS, properties::names().collect());
        let known = Vocabulary { product: &SQL, defaults, suggestions, is_known, usual_name, protections: &PROTECTIONS };
        let (values, mut warnings) = sources.gather(&known)?;
        let server = Arc::new(ServerSettings::read(&SQL, values)?);
        let values = &server.values;
        let advertised = Some("ksql.advertised.listener").filter(|name| !values.text(name).is_empty());
        Ok(Settings {
            processing_log: processing_log::ProcessingLog::read(values, &mut warnings),
            connect: connect_client(values, &mut warnings),
            warnings,
            advertised: advertised
                .map(|name| Endpoint::parse(values.text(name)).map_err(|why| format!("{name} {why}")))
                .transpose()?,
            service_id: values.id("ksql.service.id", SQL_SERVICE_ID_CHARS_MAX)?,
            state_folder: state_folder(values)?,
            state_memory_bytes: values.number("ottla.state.memory.bytes", MEMORY_BYTES_MIN..=1 << 40)?,
            persistent_queries_max: values.number(PERSISTENT_QUERIES, 0..=i32::MAX as usize)?,
            push_queries_max: values.number(PUSH_QUERIES, 0..=i32::MAX as usize)?,
            internal_replicas: values.number("ksql.internal.topic.replicas", -1..=i16::MAX)?,
            session_timeout: Duration::from_millis(values.number("ottla.session.timeout.ms", 100..=3_600_000)?),
            query_defaults: query_defaults(values)?,
            flink: ottla_sql_flink::Settings::new(&values.given)?,
            server,
        })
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
}

impl Deref for Settings {
    type Target = ServerSettings;

    fn deref(&self) -> &ServerSettings {
        &self.server
    }
}

/// Queries don't need the worker, so a wrong address does not stop the server.
fn connect_client(values: &Values, warnings: &mut Vec<String>) -> Option<ConnectClient> {
    let filled = |name: &str| Some(values.text(name).to_owned()).filter(|text| !text.is_empty());
    // The client acts for users, so it must not show the server's certificate.
    let trust = |name: &str| filled(name).filter(|_| name.starts_with("ssl.truststore.") || name.starts_with("ssl.ca."));
    let client = ConnectClient::new(&filled(CONNECT_URL)?, &trust);
    client.map_err(|why| warnings.push(format!("the SQL server ignores {CONNECT_URL}. {why}"))).ok()
}

fn state_folder(values: &Values) -> Result<PathBuf, String> {
    let path = values.text("ksql.streams.state.dir");
    if path.is_empty() || path.starts_with(['"', '\'', '“', '‘']) || path.contains(" #") {
        return Err(format!("ksql.streams.state.dir={path:?} must be the path of a folder, without quotes or a comment"));
    }
    Ok(path.into())
}

fn query_defaults(values: &Values) -> Result<Properties, String> {
    let mut defaults = Properties::new();
    for (name, value) in values.given.iter().filter(|(name, _)| properties::is_known(name)) {
        properties::set(&mut defaults, name, value)?;
    }
    Ok(defaults)
}
