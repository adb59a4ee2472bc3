//! [`HttpPorts`]: chooses free ports for the consoles and the schema registries of `ottla dev`, and tells the
//! first user's properties where the registries are.

use super::{DEFAULT_PORT, Dev, METRICS_PORTS, PEER_PORTS};
use crate::client::REGISTRY_URL;
use crate::configuration::parse_pairs;
use crate::private_file;
use std::net::TcpListener;
use std::path::Path;
use std::{fs, io};

/// The first broker's console, if the brokers have their default ports.
const CONSOLE_PORT: u16 = 8080;
/// The first broker's registry, if the brokers have their default ports. Clients look for a registry there.
const REGISTRY_PORT: u16 = 8081;
/// The other consoles' ports are this much above the clients' ports. The first range that is free applies.
const CONSOLE_PORTS: [u16; 4] = [300, 310, 320, 330];
/// The same for registries, unless they get [`REGISTRY_PORT`].
const REGISTRY_PORTS: [u16; 4] = [400, 410, 420, 430];

/// The ports of one broker.
#[derive(Clone, Copy, Debug)]
pub(super) struct HttpPorts {
    pub(super) console: u16,
    pub(super) registry: u16,
}

impl Dev {
    /// The ports of all brokers.
    pub(super) fn http_ports(&self) -> Result<Vec<HttpPorts>, String> {
        let mut taken: Vec<u16> = [0, PEER_PORTS, METRICS_PORTS].iter().flat_map(|above| self.range(self.port + above)).collect();
        let is_usual = self.port == DEFAULT_PORT;
        let mut consoles =
            self.free_range(self.console, None, CONSOLE_PORTS, &taken).ok_or_else(|| self.no_ports("consoles", "console"))?;
        taken.extend(&consoles);
        let registries = self.free_range(self.registry, is_usual.then_some(REGISTRY_PORT), REGISTRY_PORTS, &taken);
        let registries = registries.ok_or_else(|| self.no_ports("schema registries", "registry"))?;
        taken.extend(&registries);
        if is_usual && self.console.is_none() && is_free(CONSOLE_PORT, &taken) {
            consoles[0] = CONSOLE_PORT;
        }
        Ok(consoles.into_iter().zip(registries).map(|(console, registry)| HttpPorts { console, registry }).collect())
    }

    /// One free port for each broker. They begin at the given port, else at the usual one, else above the clients' ports.
    fn free_range(&self, given: Option<u16>, usual: Option<u16>, above: [u16; 4], taken: &[u16]) -> Option<Vec<u16>> {
        let defaults = usual.into_iter().chain(above.into_iter().filter_map(|above| self.port.checked_add(above)));
        let firsts: Vec<u16> = given.map_or_else(|| defaults.collect(), |given| vec![given]);
        let mut ranges = firsts.into_iter().map(|first| self.range(first));
        ranges.find(|ports| ports.len() == usize::from(self.nodes) && ports.iter().all(|port| is_free(*port, taken)))
    }

    fn range(&self, first: u16) -> Vec<u16> {
        (first..=u16::MAX).take(self.nodes.into()).collect()
    }

    fn no_ports(&self, listeners: &str, option: &str) -> String {
        format!("The {listeners} need {} free ports in a row. Choose the first one with --{option}.", self.nodes)
    }
}

/// The addresses of all registries, with commas between them.
pub(super) fn registry_urls(http: &[HttpPorts]) -> String {
    http.iter().map(|ports| format!("http://127.0.0.1:{}", ports.registry)).collect::<Vec<_>>().join(",")
}

/// Writes the registries of this run into a client's properties, unless the user has named another registry there.
pub(super) fn name_registries(properties: &Path, http: &[HttpPorts]) -> Result<(), String> {
    let write = || -> io::Result<()> {
        let (text, earlier) = (fs::read_to_string(properties)?, format!("{REGISTRY_URL}=http://127.0.0.1:"));
        let kept: String = text.lines().filter(|line| !line.starts_with(&earlier)).flat_map(|line| [line, "\n"]).collect();
        if parse_pairs(&kept).iter().any(|(name, _)| name == REGISTRY_URL) {
            return Ok(());
        }
        // If the file is a link, the link stays.
        private_file::replace(&fs::canonicalize(properties)?, &format!("{kept}{REGISTRY_URL}={}\n", registry_urls(http)))
    };
    write().map_err(|error| format!("{} can't be updated: {error}.", properties.display()))
}

pub(super) fn is_free(port: u16, taken: &[u16]) -> bool {
    !taken.contains(&port) && TcpListener::bind(("127.0.0.1", port)).is_ok()
}
