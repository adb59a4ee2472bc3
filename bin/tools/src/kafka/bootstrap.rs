//! [`Bootstrap`]: the options `--bootstrap-server` and `--command-config`, shared by the tools that connect to a cluster.

use super::client_settings::ClientSettings;
use crate::cli::{Failed, host_and_port};
use crate::client::Client;
use std::path::PathBuf;

/// How to reach the cluster.
#[derive(Debug, clap::Args)]
pub struct Bootstrap {
    /// Addresses of one or more brokers, separated by commas. The brokers name all others.
    #[arg(long, value_name = "HOST:PORT", required = true, value_delimiter = ',', value_parser = host_and_port)]
    bootstrap_server: Vec<String>,
    /// File with settings of Kafka's clients, such as security.protocol and default.api.timeout.ms.
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
}

impl Bootstrap {
    /// The client with its settings.
    pub fn client(&self) -> Result<Client, Failed> {
        ClientSettings::of_client(self.command_config.as_deref())?.client(self.bootstrap_server.clone())
    }
}
