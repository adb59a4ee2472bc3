//! [`RegistryUrls`] and [`RegistryReach`]: the options with which a tool finds a schema registry and logs in.

use super::RegistrySearch;
use crate::cli::Failed;
use crate::cli::reach::CommandConfig;
use crate::client::{ClientFile, REGISTRY_URL, RegistryClient};
use crate::configuration::Address;
use std::time::Duration;

/// The environment variable with the registry's addresses.
const VARIABLE: &str = "OTTLA_REGISTRY";
/// The first registry of `ottla dev`.
pub(super) const DEFAULT_URL: &str = "http://127.0.0.1:8081";
const URLS_HELP: &str = "Addresses of the schema registry, separated by commas. Without this option, the tool uses the \
    environment variable OTTLA_REGISTRY, or else schema.registry.url from the --command-config file. If you name only a \
    cluster, the tool looks for that cluster's registry on this machine [default: http://127.0.0.1:8081]";

/// The option `--registry`.
#[derive(Debug, clap::Args)]
pub struct RegistryUrls {
    #[arg(long, value_name = "URL", help = URLS_HELP)]
    registry: Option<String>,
}

/// The options of a tool that asks only the registry.
#[derive(Debug, clap::Args)]
pub struct RegistryReach {
    #[command(flatten)]
    urls: RegistryUrls,
    #[command(flatten)]
    config: CommandConfig,
    /// Wait for an answer of the registry, or retry while it is busy, for at most this many milliseconds.
    #[arg(long, value_name = "MS", default_value_t = 30_000, value_parser = clap::value_parser!(u32).range(1..))]
    patience_ms: u32,
}

impl RegistryUrls {
    /// A client of the registry that the option, the environment or the file names; `None` if they name none.
    pub fn client(&self, file: &ClientFile, servers: &[String], patience: Duration) -> Result<Option<RegistryClient>, Failed> {
        let given = self.registry.clone().or_else(|| std::env::var(VARIABLE).ok().filter(|urls| !urls.is_empty()));
        given.as_deref().or(file.get(REGISTRY_URL)).map(|urls| client(urls, file, servers, patience)).transpose()
    }
}

/// A client. The registry is the cluster's own if the file names it, or if it is on the host of one of `servers`.
pub(super) fn client(urls: &str, file: &ClientFile, servers: &[String], patience: Duration) -> Result<RegistryClient, Failed> {
    let hosts: Vec<String> = servers.iter().filter_map(|server| Some(Address::parse(server).ok()?.host)).collect();
    let client = RegistryClient::new(urls, "--registry", file, patience).map_err(Failed)?.on_notice(crate::cli::print_notice);
    Ok(client.with_sasl_user(file, |url| file.get(REGISTRY_URL) == Some(urls) || hosts.iter().any(|host| url.has_host(host))))
}

impl RegistryReach {
    /// A client with these options.
    pub(super) fn client(&self) -> Result<RegistryClient, Failed> {
        let (file, servers, patience) = (self.config.file(), self.config.servers(), self.patience());
        match self.urls.client(&file, &servers, patience)? {
            Some(named) => Ok(named),
            // Without properties, the user has named no cluster and has no password to lose.
            None if file.is_empty() => client(DEFAULT_URL, &file, &servers, patience),
            None => RegistrySearch { file, servers, patience }.run(),
        }
    }

    pub(super) fn patience(&self) -> Duration {
        Duration::from_millis(self.patience_ms.into())
    }
}
