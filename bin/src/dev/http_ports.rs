//! [`HttpPorts`]: chooses free ports for the consoles and the schema registries of `ottla dev`.

use super::{DEFAULT_PORT, Dev, METRICS_PORTS, PEER_PORTS};
use std::net::TcpListener;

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

fn is_free(port: u16, taken: &[u16]) -> bool {
    !taken.contains(&port) && TcpListener::bind(("127.0.0.1", port)).is_ok()
}
