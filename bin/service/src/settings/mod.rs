//! [`ServerSettings`]: the checked settings that each server has, for its brokers, its listener, its logins and its log.

mod endpoint;
mod sources;
mod values;

pub use endpoint::Endpoint;
pub use sources::{Sources, Vocabulary, pair};
pub use values::Values;

use crate::Product;
use ottla_client::ClientFile;
use ottla_shell::configuration::{LogFormat, LogSettings};
use ottla_system::configuration::Address;

pub const ALLOWED_HOSTS: &str = "ottla.allowed.hosts";
/// The SASL mechanisms that take a name and a password.
const MECHANISMS: [&str; 3] = ["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"];

pub struct ServerSettings {
    pub product: &'static Product,
    pub values: Values,
    pub bootstrap: Vec<String>,
    /// The settings for the brokers and the registry, as a Kafka client names them.
    pub client: ClientFile,
    pub listener: Endpoint,
    pub allowed_hosts: Vec<String>,
    pub allows_anonymous: bool,
    /// The mechanisms with which the server tries a user's password. Empty if the server asks for no login.
    pub login_mechanisms: Vec<String>,
    pub log: LogSettings,
}

impl ServerSettings {
    /// The error is a sentence without a full stop.
    pub fn read(product: &'static Product, values: Values) -> Result<ServerSettings, String> {
        let client = values.client()?;
        Ok(ServerSettings {
            product,
            bootstrap: values.bootstrap()?,
            listener: Endpoint::parse(values.text("listeners")).map_err(|why| format!("listeners {why}"))?,
            allowed_hosts: values.list(ALLOWED_HOSTS).map(str::to_owned).collect(),
            allows_anonymous: values.choice("ottla.allow.anonymous", &["false", "true"])? == "true",
            login_mechanisms: values.login_mechanisms(&client)?,
            log: values.log()?,
            client,
            values,
        })
    }

    /// The settings that the user gave, with their secrets.
    pub fn given(&self) -> impl Iterator<Item = (&str, &str)> {
        self.values.given.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    pub fn needs_login(&self) -> bool {
        !self.login_mechanisms.is_empty()
    }
}

impl Values {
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
        let mut values = self.given.clone();
        let of_registry = self.given.iter().filter(|(name, _)| name.starts_with("ksql.schema.registry."));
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
        self.list(given).map(|word| values::choice(NAME, word, &MECHANISMS).map(str::to_owned)).collect()
    }

    fn log(&self) -> Result<LogSettings, String> {
        let is_json = self.choice("ottla.log.format", &["human", "json"])? == "json";
        let level = self.choice("ottla.log.level", &["error", "warn", "info", "debug"])?.parse().unwrap_or(slog::Level::Info);
        Ok(LogSettings { format: if is_json { LogFormat::Json } else { LogFormat::Human }, level })
    }
}
