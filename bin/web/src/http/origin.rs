//! Stops the pages of other web sites from using the console through a user's browser. The console checks the header `Host` to
//! prevent DNS rebinding, and other headers to prevent cross-site request forgery (CSRF).
//!
//! The console refuses a request that changes something unless it has the header `X-Ottla: 1`. A browser lets another site's page
//! send this header only after a CORS preflight request, which the console never approves.

use super::Refusal;
use crate::configuration::{Address, CONSOLE_HOSTS, NodeConfiguration};
use hyper::HeaderMap;
use std::net::IpAddr;

/// The media types of a body.
const JSON: [&str; 3] = ["application/json", "application/x-ndjson", "application/jsonl"];

/// The names under which browsers reach the console.
pub struct Hosts(Vec<String>);

impl Hosts {
    /// The names in a broker's configuration.
    pub fn of(node: &NodeConfiguration) -> Hosts {
        let own = node.console.place.address().cloned().map(Address::with_host);
        let known = node.clients.iter().map(|listener| listener.advertised.clone()).chain(own).map(|address| address.host);
        let given = node.console.hosts.iter().map(|host| without_port(host).to_owned());
        Hosts(known.chain(given).chain(["localhost".to_owned()]).collect())
    }

    /// DNS rebinding needs a name, so every IP address passes. The port may differ behind a tunnel or a container.
    pub fn check(&self, headers: &HeaderMap) -> Result<(), Refusal> {
        let host = without_port(header(headers, "host").unwrap_or_default());
        if host.parse::<IpAddr>().is_ok() || self.0.iter().any(|known| known.eq_ignore_ascii_case(host)) {
            return Ok(());
        }
        Err(Refusal::new(403, "UNKNOWN_HOST", format!("The console does not know the host {host:?}. Add it to {CONSOLE_HOSTS}.")))
    }
}

/// Refuses a request of another site's page. It could not read the answer, but it could start searches and downloads, and time them.
pub fn check_site(headers: &HeaderMap) -> Result<(), Refusal> {
    // With `none`, the user has typed the address.
    if headers.get("sec-fetch-site").is_some_and(|site| site != "same-origin" && site != "none") {
        return Err(cross_site("Only the console's own page may use the API from a browser."));
    }
    Ok(())
}

/// Refuses a change that a page of another site may have sent, also from a browser that does not name the site.
pub(super) fn check_change(headers: &HeaderMap, has_body: bool) -> Result<(), Refusal> {
    let media_type = header(headers, "content-type").and_then(|value| value.split(';').next()).map(str::trim);
    let is_json = media_type.map_or(!has_body, |given| JSON.iter().any(|known| known.eq_ignore_ascii_case(given)));
    if header(headers, "x-ottla") != Some("1") || !is_json {
        return Err(cross_site("A change needs the headers Content-Type: application/json and X-Ottla: 1."));
    }
    Ok(())
}

fn cross_site(message: &str) -> Refusal {
    Refusal::new(403, "CROSS_SITE_REQUEST", message)
}

fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

/// The name or address in the value of a header `Host`.
pub fn without_port(host: &str) -> &str {
    let name = host.strip_prefix('[').map_or_else(|| host.split(':').next(), |inner| inner.split(']').next());
    name.unwrap_or_default()
}
