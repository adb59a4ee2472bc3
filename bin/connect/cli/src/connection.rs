//! [`WorkerOptions`]: the options with which a command finds a worker and logs in.

use ottla_client::connect::{ConnectClient, ConnectFailure, Summary};
use ottla_client::{CONFIG_VARIABLE, ClientFile};
use ottla_tools::cli::Failed;
use serde_json::Value;
use std::net::TcpStream;
use std::path::PathBuf;
use std::time::Duration;

/// The worker of `ottla dev`, whose third schema registry has Connect's usual port.
const DEV_ADDRESS: &str = "127.0.0.1:8087";
const USUAL_ADDRESS: &str = "127.0.0.1:8083";
/// A request may wait for an active worker, and then for a database.
const PATIENCE: Duration = Duration::from_secs(180);

#[derive(Debug, Default, PartialEq, clap::Args)]
#[command(next_help_heading = "Options to reach a worker")]
pub struct WorkerOptions {
    /// The address of a worker, as a URL or HOST:PORT.
    /// Without this option, the command uses the environment variable OTTLA_CONNECT_SERVER. The default
    /// is port 8087 of this machine if `ottla dev` listens there, and else port 8083.
    #[arg(long, global = true, value_name = "URL")]
    server: Option<String>,
    /// Log in as this user of the cluster.
    #[arg(short, long, global = true, value_name = "NAME")]
    user: Option<String>,
    /// The user's password. Other users of this machine can see options, so prefer the environment variable OTTLA_CONNECT_PASSWORD.
    #[arg(short, long, global = true, allow_hyphen_values = true)]
    password: Option<String>,
    /// A Kafka client's properties file with the settings for TLS, and a SASL user. Without this option, the command reads the
    /// file that the environment variable OTTLA_CLIENT_CONFIG names.
    #[arg(long, global = true, visible_alias = "command-config", value_name = "FILE")]
    config_file: Option<PathBuf>,
}

/// A worker with a login.
pub struct Worker(ConnectClient);

impl WorkerOptions {
    pub fn connect(&self) -> Result<Worker, Failed> {
        let path = self.config_file.clone().or_else(|| variable(CONFIG_VARIABLE).map(PathBuf::from));
        let file = path.map(|path| ClientFile::read(&path)).transpose().map_err(Failed)?.unwrap_or_default();
        let local = || format!("http://{}", if TcpStream::connect(DEV_ADDRESS).is_ok() { DEV_ADDRESS } else { USUAL_ADDRESS });
        let url = self.server.clone().or_else(|| variable("OTTLA_CONNECT_SERVER")).unwrap_or_else(local);
        let url = if url.contains("://") { url } else { format!("http://{url}") };
        let client = ConnectClient::new(&url, &|name| file.get(name).map(str::to_owned)).map_err(Failed)?;
        match (&self.user, self.password.clone().or_else(|| variable("OTTLA_CONNECT_PASSWORD"))) {
            (Some(user), Some(password)) => Ok(Worker(client.with_login(user, &password))),
            (Some(_), None) => Err(Failed("--user needs a password. Set OTTLA_CONNECT_PASSWORD, or add --password.".to_owned())),
            (None, _) if self.password.is_some() => Err(Failed("--password needs --user.".to_owned())),
            (None, _) => Ok(Worker(client.with_sasl_user(&file))),
        }
    }
}

impl Worker {
    pub fn send(&self, method: &str, path: &[&str], query: &str, body: Option<&Value>) -> Result<Value, Failed> {
        self.0.send(method, path, query, body, PATIENCE).map_err(explain)
    }

    pub fn summaries(&self) -> Result<Vec<Summary>, Failed> {
        self.0.summaries(PATIENCE).map_err(explain)
    }

    /// A connector's status without secrets, and its topics.
    pub fn summary(&self, connector: &str) -> Result<(Summary, Vec<Value>), Failed> {
        self.0.summary(connector, PATIENCE).map_err(explain)
    }

    /// A request without a body, about one connector.
    pub fn ask(&self, method: &str, connector: &str, part: &str) -> Result<Value, Failed> {
        self.send(method, &["connectors", connector, part], "", None)
    }

    /// Null if the worker lacks this part of a connector, or keeps it from the user.
    pub fn find(&self, connector: &str, part: &str) -> Result<Value, Failed> {
        match self.0.send("GET", &["connectors", connector, part], "", None, PATIENCE) {
            Err(ConnectFailure { status: Some(403 | 404), .. }) => Ok(Value::Null),
            answer => answer.map_err(explain),
        }
    }
}

fn explain(ConnectFailure { status, message }: ConnectFailure) -> Failed {
    Failed(match status {
        None => format!("{message} Start one with `ottla dev` or `ottla connect serve`, or name it with --server."),
        Some(401) => format!("{message} Log in with --user, or with --config-file."),
        Some(_) => message,
    })
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}
