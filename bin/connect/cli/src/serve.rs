//! `ottla connect serve`: runs a worker until a signal stops it.

use ottla_connect_server::Server;
use ottla_service::settings::{Sources, pair};
use ottla_system::configuration::variables;
use std::io::{self, Write};
use std::path::PathBuf;

pub const EXAMPLES: &str = "\
Variables such as CONNECT_BOOTSTRAP_SERVERS override the file, and options override both. `ottla docs connectors/worker` lists the settings.

Example:
  ottla connect serve --bootstrap-server 127.0.0.1:9092 --listen 127.0.0.1:9999 --group-id reports";

#[derive(Debug, clap::Args)]
pub struct Serve {
    /// A properties file, such as Kafka's connect-distributed.properties or the file of a Kafka client.
    file: Option<PathBuf>,
    /// Addresses of brokers, separated by commas. The default is localhost:9092.
    #[arg(short, long, alias = "bootstrap", value_name = "HOST:PORT")]
    bootstrap_server: Option<String>,
    /// Address of the REST API. Begin it with https:// for TLS. The default is 127.0.0.1:8083.
    #[arg(long, value_name = "HOST:PORT")]
    listen: Option<String>,
    /// Workers with the same id share their connectors: one is active, and the others stand by. The default is connect-cluster.
    #[arg(long, value_name = "ID")]
    group_id: Option<String>,
    /// Address of the schema registry, for Avro.
    #[arg(long, value_name = "URL")]
    schema_registry: Option<String>,
    /// A folder whose files connectors may read and write. You can repeat this option.
    #[arg(long, value_name = "DIR", value_parser = folder)]
    allow_path: Vec<String>,
    /// Any other setting. You can repeat this option.
    #[arg(long, value_name = "NAME=VALUE", value_parser = pair)]
    set: Vec<(String, String)>,
    /// Stop when standard input closes. `ottla dev` uses this.
    #[arg(long, hide = true)]
    stop_with_parent: bool,
}

impl Serve {
    pub fn run(self) -> Result<(), String> {
        let stopped = ottla_service::stop::requests(self.stop_with_parent)?;
        let server = Server::start(&self.sources())?;
        let _ = writeln!(io::stdout(), "The Connect worker listens on {}", server.url);
        let _ = stopped.recv();
        server.stop();
        Ok(())
    }

    fn sources(self) -> Sources {
        let options = [
            ("bootstrap.servers", self.bootstrap_server),
            ("listeners", self.listen),
            ("group.id", self.group_id),
            ("schema.registry.url", self.schema_registry),
            ("ottla.allowed.paths", Some(self.allow_path.join(",")).filter(|paths| !paths.is_empty())),
        ];
        let flags = options.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).chain(self.set).collect();
        Sources { file: self.file, variables: variables::of_process(), flags }
    }
}

/// The setting is a list, so a comma would allow two other folders.
fn folder(path: &str) -> Result<String, &'static str> {
    if path.contains(',') { Err("a path must have no comma; repeat the option for several") } else { Ok(path.to_owned()) }
}
