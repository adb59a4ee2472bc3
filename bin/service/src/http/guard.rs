//! [`Guard`]: stops web pages from using the server through a user's browser.
//!
//! Its clients send no header that a page could not send, so the console's rule does not work here. But the server has no
//! pages, and browsers add `Origin` to each POST. So the server refuses each request that has it.
//!
//! After DNS rebinding, a page can still send GET without `Origin`. So the server checks `Host`, on loopback for all clients and
//! elsewhere for browsers. Other programs may use any name, because the server can't know its names in a container network.

use crate::error::{Code, Error};
use crate::settings::ALLOWED_HOSTS;
use hyper::http::request::Parts;
use ottla_web::http::without_port;
use std::net::IpAddr;

pub struct Guard {
    pub title: &'static str,
    /// The names of this server, besides `localhost` and all IP addresses.
    pub hosts: Vec<String>,
    pub is_on_loopback: bool,
}

impl Guard {
    pub fn check(&self, request: &Parts) -> Result<(), Error> {
        let title = self.title;
        let header = |name: &str| request.headers.get(name).map(|value| value.to_str().unwrap_or_default());
        // With `none`, the user has typed the address.
        if header("origin").is_some() || header("sec-fetch-site").is_some_and(|site| site != "none") {
            return Err(Code::Forbidden.error(format!("A web page may not use the {title}. Use the console, or a program.")));
        }
        let is_browser = header("user-agent").is_some_and(|agent| agent.starts_with("Mozilla/"));
        let host = without_port(request.uri.host().or_else(|| header("host")).unwrap_or("localhost"));
        if (self.is_on_loopback || is_browser) && !self.knows(host) {
            return Err(Code::Forbidden.error(format!("The {title} does not know the host {host:?}. Add it to {ALLOWED_HOSTS}.")));
        }
        Ok(())
    }

    fn knows(&self, host: &str) -> bool {
        let mut names = self.hosts.iter().map(|name| without_port(name)).chain(["localhost"]);
        host.parse::<IpAddr>().is_ok() || names.any(|name| name.eq_ignore_ascii_case(host))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_program_on_another_machine_may_use_an_unknown_name() {
        let passes = |uri: &str, agent: &str| {
            let (request, ()) = hyper::Request::get(uri).header("user-agent", agent).body(()).expect("valid").into_parts();
            [true, false].map(|is_on_loopback| {
                Guard { title: "server", hosts: vec!["sql.test".into()], is_on_loopback }.check(&request).is_ok()
            })
        };
        assert_eq!(passes("http://other.test/info", "curl"), [false, true]);
        assert_eq!(passes("http://other.test/info", "Mozilla/5.0"), [false, false]);
        assert_eq!(passes("http://SQL.test:1/info", "Mozilla/5.0"), [true, true]);
        assert_eq!(passes("http://[::1]:1/info", "Mozilla/5.0"), [true, true]);
    }
}
