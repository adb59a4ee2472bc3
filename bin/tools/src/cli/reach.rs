//! [`Reach`]: the options with which every tool finds a cluster and logs in.

use crate::client::{CONFIG_VARIABLE, Client, ClientFile, Notice};
use crate::configuration::Address;
use clap::Args;
use std::path::Path;
use std::sync::{LazyLock, Once};
use std::time::Duration;

/// The first broker of `ottla dev`.
const DEFAULT_SERVER: &str = "127.0.0.1:9092";
const SERVERS_HELP: &str = "Addresses of one or more brokers, separated by commas. The tool discovers the other brokers from them. \
    Without this option, the tool uses bootstrap.servers from the --command-config file, if set [default: 127.0.0.1:9092]";

/// The file that the environment names.
static CONFIG_DEFAULT: LazyLock<Option<String>> =
    LazyLock::new(|| std::env::var(CONFIG_VARIABLE).ok().filter(|path| !path.is_empty()));

/// How to reach the cluster. Every tool that asks a cluster has these options.
#[derive(Debug, Args)]
pub struct Reach {
    #[arg(
        long,
        help = SERVERS_HELP,
        visible_alias = "bootstrap",
        value_name = "HOST:PORT",
        value_delimiter = ',',
        value_parser = host_and_port
    )]
    bootstrap_server: Vec<String>,
    /// The client's properties.
    #[command(flatten)]
    pub config: CommandConfig,
    /// If a request to the cluster fails, retry it for at most this many milliseconds.
    #[arg(long, value_name = "MS", default_value_t = 30_000, value_parser = clap::value_parser!(u64).range(1..))]
    patience_ms: u64,
}

/// The option `--command-config`.
#[derive(Debug, Args)]
pub struct CommandConfig {
    /// A Kafka client's properties file with the settings for TLS and SASL, such as security.protocol. Without this option, the
    /// tool reads the file that the environment variable OTTLA_CLIENT_CONFIG names.
    #[arg(long, value_name = "FILE", default_value = CONFIG_DEFAULT.as_deref(), value_parser = client_file)]
    command_config: Option<ClientFile>,
}

impl Reach {
    /// A client with these options.
    pub fn client(&self) -> Client {
        Client::new(self.servers(), self.config.file().security, self.patience()).on_notice(print_notice)
    }

    /// The bootstrap servers.
    pub fn servers(&self) -> Vec<String> {
        if !self.bootstrap_server.is_empty() {
            return self.bootstrap_server.clone();
        }
        self.config.servers()
    }

    /// How long a tool retries.
    pub fn patience(&self) -> Duration {
        Duration::from_millis(self.patience_ms)
    }
}

impl CommandConfig {
    /// The file; one without settings if the user names none.
    pub fn file(&self) -> ClientFile {
        self.command_config.clone().unwrap_or_default()
    }

    /// The bootstrap servers of the file, or the default.
    pub fn servers(&self) -> Vec<String> {
        servers(&self.file()).ok().flatten().unwrap_or_else(|| vec![DEFAULT_SERVER.to_owned()])
    }
}

/// Prints a client's notice on standard error. A quota delays many answers, so only its first notice appears.
pub fn print_notice(notice: &Notice) {
    static THROTTLED: Once = Once::new();
    if matches!(notice, Notice::Throttled(_)) { THROTTLED.call_once(|| eprintln!("{notice}")) } else { eprintln!("{notice}") }
}

fn client_file(path: &str) -> Result<ClientFile, String> {
    let file = ClientFile::read(Path::new(path)).and_then(|file| servers(&file).map(|_| file));
    let is_default = CONFIG_DEFAULT.as_deref() == Some(path);
    file.map_err(|why| if is_default { format!("{why} ({CONFIG_VARIABLE} names this file)") } else { why })
}

fn servers(file: &ClientFile) -> Result<Option<Vec<String>>, String> {
    let parse = |servers: &str| servers.split(',').map(|server| host_and_port(server.trim())).collect::<Result<_, _>>();
    file.get("bootstrap.servers").map(parse).transpose().map_err(|why| format!("bootstrap.servers: {why}"))
}

/// An address as it was typed, if it has a port: without one, the client would retry in vain.
///
/// Drops the name of a listener, as in `PLAINTEXT://localhost:9092`. Kafka's clients ignore it, too.
pub fn host_and_port(text: &str) -> Result<String, String> {
    let address = text.split_once("://").map_or(text, |(_, address)| address);
    Address::parse(address).map(|_| address.to_owned())
}
