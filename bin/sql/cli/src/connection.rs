//! [`ServerOptions`]: the options with which a command finds the SQL server and logs in.

use crate::failure::Failure;
use crate::limits::STATEMENT_MAX;
use ottla_client::sql::SqlClient;
use ottla_client::{CONFIG_VARIABLE, ClientFile};
use serde_json::Value;
use std::path::PathBuf;

/// The SQL server of `ottla dev`.
const DEFAULT_URL: &str = "http://127.0.0.1:8088";
const SERVER_HELP: &str = "The address of the SQL server. Without this option, the command uses the environment variable \
    OTTLA_SQL_SERVER [default: http://127.0.0.1:8088]";

/// The options.
#[derive(Clone, Debug, clap::Args)]
pub struct ServerOptions {
    #[arg(long, value_name = "URL", help = SERVER_HELP)]
    pub server: Option<String>,
    /// Log in as this user of the cluster.
    #[arg(short, long, value_name = "NAME")]
    user: Option<String>,
    /// The user's password. Other users of this machine can see options, so prefer the environment variable OTTLA_SQL_PASSWORD.
    #[arg(short, long, requires = "user", allow_hyphen_values = true)]
    password: Option<String>,
    /// A Kafka client's properties file with the settings for TLS, such as ssl.truststore.location, and a SASL user. Without this
    /// option, the command reads the file that the environment variable OTTLA_CLIENT_CONFIG names.
    #[arg(long, visible_alias = "command-config", value_name = "FILE")]
    config_file: Option<PathBuf>,
}

/// A server with a login.
#[derive(Clone)]
pub struct Connection(pub SqlClient);

impl ServerOptions {
    /// Reads the files that the options name. The server gets no request yet.
    pub fn connect(&self) -> Result<Connection, Failure> {
        let path = self.config_file.clone().or_else(|| variable(CONFIG_VARIABLE).map(PathBuf::from));
        let read =
            |path: PathBuf| ClientFile::read(&path).map_err(|reason| Failure::Usage(format!("{}: {reason}.", path.display())));
        let file = path.map(read).transpose()?.unwrap_or_default();
        let url = self.server.clone().or_else(|| variable("OTTLA_SQL_SERVER"));
        let client = SqlClient::new(url.as_deref().unwrap_or(DEFAULT_URL), &|name| file.get(name).map(str::to_owned))
            .map_err(|reason| Failure::Usage(format!("{reason}.")))?;
        let Some(user) = &self.user else { return Ok(Connection(client.with_sasl_user(&file))) };
        let missing = || Failure::Usage("--user needs a password. Set OTTLA_SQL_PASSWORD, or add --password.".to_owned());
        let password = self.password.clone().or_else(|| variable("OTTLA_SQL_PASSWORD")).ok_or_else(missing)?;
        Ok(Connection(client.with_login(user, &password)))
    }
}

impl Connection {
    /// Sends JSON to a path, and returns the answer.
    pub fn post(&self, path: &str, body: &Value) -> Result<Value, Failure> {
        Ok(self.0.post(path, body, STATEMENT_MAX)?)
    }
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}
