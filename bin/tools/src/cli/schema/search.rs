//! [`RegistrySearch`]: finds the registry of a cluster, if the user names the cluster but no registry.
//!
//! Brokers don't tell the address of their registry, so the search tries the usual ports of this machine. Another cluster or
//! another program may listen there. So the search first asks each address for its cluster id, without any login.

use super::reach::{DEFAULT_URL, client};
use crate::cli::Failed;
use crate::client::{Client, ClientFile, RegistryClient};
use crate::configuration::Address;
use std::time::Duration;

/// The registry of a broker of `ottla dev --port` is this much above its port for clients.
const DEV_PORTS_ABOVE: u16 = 400;
/// Time for the answer of one address.
const PATIENCE_MAX: Duration = Duration::from_secs(3);
const ADVICE: &str = "name the registry with --registry URL, or with schema.registry.url in the client's properties";

/// A cluster whose registry is unknown.
pub struct RegistrySearch {
    /// The client's properties.
    pub file: ClientFile,
    /// The bootstrap servers.
    pub servers: Vec<String>,
    /// Time for one request.
    pub patience: Duration,
}

impl RegistrySearch {
    /// A client of the first usual address that has the cluster's id.
    pub fn run(&self) -> Result<RegistryClient, Failed> {
        let mut brokers =
            Client::new(self.servers.clone(), self.file.security.clone(), self.patience).on_notice(crate::cli::print_notice);
        let metadata = brokers.persist(|client| client.metadata(Some(&[])));
        let metadata = metadata.map_err(|failure| Failed(format!("{failure}. To do without a broker, {ADVICE}")))?;
        let (urls, mut foreign) = (self.usual_urls(), None);
        for url in &urls {
            let anonymous = RegistryClient::new(url, "--registry", &ClientFile::default(), self.patience.min(PATIENCE_MAX))
                .map(|client| client.on_notice(crate::cli::print_notice));
            let answer = anonymous.map_err(Failed)?.get(&["v1", "metadata", "id"], &[]).unwrap_or_default();
            match answer["scope"]["clusters"]["kafka-cluster"].as_str() {
                Some(id) if metadata.cluster_id.as_deref() == Some(id) => {
                    return client(url, &self.file, &self.servers, self.patience);
                }
                Some(_) => foreign = Some(url),
                None => {}
            }
        }
        let servers = self.servers.join(",");
        Err(Failed(match foreign {
            Some(url) => format!("the schema registry at {url} belongs to another cluster than {servers}: {ADVICE}"),
            None => format!("no schema registry of the cluster {servers} answers at {}: {ADVICE}", urls.join(" or ")),
        }))
    }

    fn usual_urls(&self) -> Vec<String> {
        let of_dev = self.servers.iter().filter_map(|server| {
            let address = Address::parse(server).ok().filter(|it| ["127.0.0.1", "localhost"].contains(&it.host.as_str()))?;
            Some(format!("http://127.0.0.1:{}", address.port.checked_add(DEV_PORTS_ABOVE)?))
        });
        of_dev.chain([DEFAULT_URL.to_owned()]).collect()
    }
}
