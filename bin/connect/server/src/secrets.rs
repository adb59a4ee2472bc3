//! Keeps a connector's passwords out of answers and logs.

use crate::metastore::Definition;
use crate::sealing::Keys;
use ottla_connect_data::Config;
use ottla_connect_data::settings::{HIDDEN, is_secret};
use ottla_service::error::{Code, Error};
use ottla_service::user::User;

/// A shorter text would match parts of ordinary words.
const SCRUBBED_BYTES_MIN: usize = 4;
/// A setting with one of these in its name decides who gets a password.
const DESTINATIONS: [&str; 9] = ["host", "port", "url", "uri", "ssl", "tls", "cert", "insecure", "protocol"];

/// Whether answers leave this value out. A value that is just one placeholder tells nothing.
pub fn is_hidden(name: &str, value: &str) -> bool {
    let inside = value.strip_prefix("${").and_then(|rest| rest.strip_suffix('}'));
    let is_placeholder = inside.is_some_and(|inside| inside.contains(':') && !inside.contains('}'));
    is_secret(name, value) && !value.is_empty() && !is_placeholder
}

/// The settings as answers have them.
pub fn shown(config: &Config) -> Config {
    config.iter().map(|(name, value)| (name.clone(), if is_hidden(name, value) { HIDDEN } else { value }.to_owned())).collect()
}

/// Puts the stored secrets where a request has [`HIDDEN`], so that a client can send back what it has read.
///
/// Another user must not work with the author's password, and no user may send an unseen password to another host.
pub fn restore(config: &mut Config, stored: Option<&Definition>, user: &User, keys: &Keys) -> Result<(), Error> {
    let hidden = Vec::from_iter(config.iter().filter(|(_, value)| *value == HIDDEN).map(|(name, _)| name.clone()));
    let Some(first) = hidden.first() else { return Ok(()) };
    let refusal = |name: &str, why: &str| Code::BadRequest.error(format!("Give the real value of {name:?}: {why}."));
    let stored = stored.ok_or_else(|| refusal(first, "a new connector has no hidden value"))?;
    if stored.author != user.name {
        return Err(refusal(first, "only the connector's author may keep a hidden value"));
    }
    let stored = keys.open(stored).map_err(|_| refusal(first, "this worker lacks the secret that has encrypted it"))?;
    for name in &hidden {
        let value = stored.get(name).ok_or_else(|| refusal(name, "the connector has no such value"))?;
        config.insert(name.clone(), value.clone());
    }
    let mut changed = config.keys().chain(stored.keys()).filter(|name| config.get(*name) != stored.get(*name));
    let moved = changed.find(|name| DESTINATIONS.iter().any(|word| name.contains(word)));
    moved.map_or(Ok(()), |name| Err(refusal(first, &format!("a hidden value does not outlast a change of {name:?}"))))
}

/// Takes secrets out of messages. A database may quote what it was sent.
#[derive(Clone, Default)]
pub struct Scrubber(Vec<(String, String)>);

impl Scrubber {
    /// `given` are the settings of the request, and `resolved` those with which the connector runs.
    pub fn new(given: &Config, resolved: &Config) -> Scrubber {
        let shown = shown(given);
        let mut pairs = Vec::new();
        for (name, value) in resolved {
            let substitute = shown.get(name).map(String::as_str).or_else(|| is_secret(name, value).then_some(HIDDEN));
            pairs.extend(substitute.map(|substitute| (value.trim().to_owned(), substitute.to_owned())));
            if is_secret(name, value) {
                pairs.extend(passwords_in(value).map(|password| (password.to_owned(), HIDDEN.to_owned())));
            }
        }
        // If a password is also the user's name, a gap in a message would tell it.
        let is_public = |secret: &str| shown.iter().any(|(name, value)| name.contains(secret) || value.contains(secret));
        pairs.retain(|(secret, substitute)| secret != substitute && secret.len() >= SCRUBBED_BYTES_MIN && !is_public(secret));
        pairs.sort_by_key(|(secret, _)| std::cmp::Reverse(secret.len()));
        Scrubber(pairs)
    }

    pub fn scrub(&self, mut text: &str) -> String {
        let mut clean = String::new();
        while let Some(letter) = text.chars().next() {
            let plain = &text[..letter.len_utf8()];
            let found = self.0.iter().find(|(secret, _)| text.starts_with(secret));
            let (old, new) = found.map_or((plain, plain), |(secret, substitute)| (secret, substitute));
            clean.push_str(new);
            text = &text[old.len()..];
        }
        clean
    }
}

/// The passwords in `NAME:PASSWORD`, or in the login and the query of a URL.
fn passwords_in(url: &str) -> impl Iterator<Item = &str> {
    let login = url.split_once("://").map_or(Some(url), |(_, rest)| Some(rest.rsplit_once('@')?.0));
    let of_login = login.map(|login| login.split_once(':').map_or(login, |(_, password)| password));
    of_login.into_iter().chain(url.split("password=").skip(1).filter_map(|rest| rest.split('&').next()))
}
