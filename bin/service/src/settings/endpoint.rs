//! [`Endpoint`]: the URL of a server.

use ottla_system::configuration::Address;
use std::fmt;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Endpoint {
    pub has_tls: bool,
    pub address: Address,
}

impl Endpoint {
    /// Reads `http://HOST:PORT`, `https://HOST:PORT` or `HOST:PORT`. The error is the end of a sentence.
    pub fn parse(text: &str) -> Result<Endpoint, &'static str> {
        let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
        let has_tls = scheme.eq_ignore_ascii_case("https");
        let is_plain =
            |address: &Address| address.host.chars().all(|letter| letter.is_ascii_alphanumeric() || ".:_-".contains(letter));
        let address = Address::parse(rest.trim_end_matches('/')).ok().filter(is_plain);
        let address = address.filter(|_| has_tls || scheme.eq_ignore_ascii_case("http"));
        Ok(Endpoint { has_tls, address: address.ok_or("must be one URL of the form http://HOST:PORT or https://HOST:PORT")? })
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", if self.has_tls { "https" } else { "http" }, self.address)
    }
}
