//! `ottla sql serve`: runs a SQL server until a signal stops it.

use ottla_client::printable_lines;
use ottla_service::settings::pair;
use ottla_sql_server::{Server, Sources};
use ottla_system::configuration::variables;
use std::io::{self, Write};
use std::path::PathBuf;
use std::process::ExitCode;

const EXAMPLES: &str = "\
Variables such as KSQL_BOOTSTRAP_SERVERS override the file, and options override both. `ottla docs sql-server` lists the settings.

Examples:
  ottla sql serve --bootstrap-server 127.0.0.1:9092 --listen 127.0.0.1:9999 --service-id reports";

/// The command line of `ottla sql serve`.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub struct Serve {
    /// A properties file, such as ksqlDB's ksql-server.properties or the file of a Kafka client.
    file: Option<PathBuf>,
    /// Addresses of brokers, separated by commas. The default is localhost:9092.
    #[arg(short, long, alias = "bootstrap", value_name = "HOST:PORT")]
    bootstrap_server: Option<String>,
    /// Address of the REST API. Begin it with https:// for TLS. The default is 127.0.0.1:8088.
    #[arg(long, value_name = "HOST:PORT")]
    listen: Option<String>,
    /// Servers with the same id share their queries: one is active, and the others stand by. The default is default_.
    #[arg(long, value_name = "ID")]
    service_id: Option<String>,
    /// Folder for the local copy of the queries' state. The default is ottla-sql-state.
    #[arg(long, value_name = "DIR")]
    state_dir: Option<String>,
    /// Address of the schema registry, for Avro, Protobuf and JSON Schema.
    #[arg(long, value_name = "URL")]
    schema_registry: Option<String>,
    /// Address of Flink's SQL gateway, for queries with ottla.engine=flink.
    #[arg(long, value_name = "URL")]
    flink_gateway: Option<String>,
    /// Any other setting. You can repeat this option.
    #[arg(long, value_name = "NAME=VALUE", value_parser = pair)]
    set: Vec<(String, String)>,
    /// Stop when standard input closes. `ottla dev` uses this.
    #[arg(long, hide = true)]
    stop_with_parent: bool,
}

impl Serve {
    /// Runs the command.
    pub fn run(self) -> ExitCode {
        let Err(reason) = self.serve() else { return ExitCode::SUCCESS };
        eprintln!("error: {}.", printable_lines(reason.trim_end_matches('.')));
        ExitCode::FAILURE
    }

    fn serve(self) -> Result<(), String> {
        let stopped = ottla_service::stop::requests(self.stop_with_parent)?;
        let server = Server::start(&self.sources())?;
        let _ = writeln!(io::stdout(), "The SQL server listens on {}", server.url());
        let _ = stopped.recv();
        server.stop();
        Ok(())
    }

    fn sources(self) -> Sources {
        let options = [
            ("bootstrap.servers", self.bootstrap_server),
            ("listeners", self.listen),
            ("ksql.service.id", self.service_id),
            ("ksql.streams.state.dir", self.state_dir),
            ("ksql.schema.registry.url", self.schema_registry),
            ("ottla.flink.gateway.url", self.flink_gateway),
        ];
        let flags = options.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).chain(self.set).collect();
        Sources { file: self.file, variables: variables::of_process(), flags }
    }
}
