//! [`Address`] and [`Listener`]: an address is `host:port`, and a listener is `NAME://host:port`.

use std::fmt;

/// A host and a port.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Address {
    /// Name or IP address; empty in `listeners` means all interfaces.
    pub host: String,
    /// The port.
    pub port: u16,
}

/// An address with the name of what listens there.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Listener {
    /// Its name, in capitals.
    pub name: String,
    /// Its address.
    pub address: Address,
}

impl Address {
    /// Reads `host:port`; an IPv6 address stands in brackets.
    ///
    /// # Errors
    /// The end of a sentence, without a full stop.
    pub fn parse(text: &str) -> Result<Address, String> {
        let (host, port) = text.rsplit_once(':').ok_or_else(|| format!("{text:?} is not of the form host:port"))?;
        let port = port.parse().map_err(|_| format!("{port:?} in {text:?} is not a port number"))?;
        Ok(Address { host: host.trim_start_matches('[').trim_end_matches(']').to_string(), port })
    }

    /// The address to bind.
    #[must_use]
    pub fn to_bind(&self) -> String {
        let host = if self.host.is_empty() { "0.0.0.0" } else { &self.host };
        Address { host: host.to_string(), port: self.port }.to_string()
    }

    /// Whether it stands for all interfaces.
    #[must_use]
    pub fn is_wildcard(&self) -> bool {
        ["", "0.0.0.0", "::"].contains(&self.host.as_str())
    }

    /// Clients can't connect to "all interfaces": Kafka tells them the machine's name then.
    #[must_use]
    pub fn with_host(self) -> Address {
        if !self.is_wildcard() {
            return self;
        }
        Address { host: crate::platform::host_name().unwrap_or_else(|| "localhost".to_string()), port: self.port }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

impl Listener {
    /// Reads `NAME://host:port`, several with commas between them.
    ///
    /// # Errors
    /// A sentence about the first invalid listener.
    pub fn parse_all(text: &str) -> Result<Vec<Listener>, String> {
        let mut listeners = Vec::new();
        for listener in text.split(',').map(str::trim).filter(|listener| !listener.is_empty()) {
            let (name, address) =
                listener.split_once("://").ok_or_else(|| format!("{listener:?} is not of the form NAME://host:port."))?;
            let address = Address::parse(address).map_err(|reason| format!("{reason}."))?;
            listeners.push(Listener { name: name.to_ascii_uppercase(), address });
        }
        Ok(listeners)
    }
}
