//! [`Url`]: the parts of an address in a setting.

use percent_encoding::percent_decode_str;

/// It has no `Debug`, because of the password. All parts but `address` and `path` are decoded.
#[derive(Default)]
pub(crate) struct Url {
    pub scheme: String,
    pub user: Option<String>,
    pub password: Option<String>,
    /// Host and port as they were written.
    pub address: String,
    pub host: String,
    pub port: Option<u16>,
    /// Without the slashes around it.
    pub path: String,
    pub parameters: Vec<(String, String)>,
}

impl Url {
    /// Reads `SCHEME://[USER[:PASSWORD]@]HOST[:PORT][/PATH][?NAME=VALUE&…]`.
    pub fn parse(text: &str, schemes: &[&str]) -> Option<Url> {
        let (scheme, rest) = text.split_once("://").filter(|(scheme, _)| schemes.contains(scheme))?;
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
        let (login, address) = authority.rsplit_once('@').unwrap_or(("", authority));
        let (user, password) = login.split_once(':').unwrap_or((login, ""));
        let (host, port) = host_and_port(address)?;
        let pairs = query.split('&').filter(|pair| !pair.is_empty()).map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        let parameters: Vec<_> = pairs.map(|(name, value)| (name.to_owned(), decoded(&value.replace('+', " ")))).collect();
        // A password with a bare `/` or `?` would pass for other parts, which messages repeat.
        let is_plain = !path.contains(['@', '#']) && parameters.iter().all(|(name, _)| !name.contains('@'));
        let unless_empty = |part: &str| (!part.is_empty()).then(|| decoded(part));
        is_plain.then(|| Url {
            scheme: scheme.to_owned(),
            user: unless_empty(user),
            password: unless_empty(password),
            address: address.to_owned(),
            host: host.to_owned(),
            port,
            path: path.trim_end_matches('/').to_owned(),
            parameters,
        })
    }
}

fn host_and_port(address: &str) -> Option<(&str, Option<u16>)> {
    let (host, rest) = match address.strip_prefix('[') {
        Some(rest) => rest.split_once(']')?,
        None => address.split_at(address.find(':').unwrap_or(address.len())),
    };
    let port = if rest.is_empty() { None } else { Some(rest.strip_prefix(':')?.parse().ok()?) };
    let is_host = !host.is_empty() && host.chars().all(|letter| letter.is_ascii_alphanumeric() || ".-_:".contains(letter));
    is_host.then_some((host, port))
}

pub(crate) fn decoded(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}
