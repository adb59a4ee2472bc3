//! [`ProtocolMap`]: the protocols that `listener.security.protocol.map` gives to listeners.
//!
//! Kafka refuses to start if a listener has no protocol in `listener.security.protocol.map`. Ottla uses PLAINTEXT for such a
//! listener, unless some setting asks for TLS or SASL: then Ottla refuses to start too. So a misspelt listener name can't open
//! an unprotected port on a secured broker.

use super::Protocol;
use super::address::Listener;
use super::listener_settings::setting_behind_prefix;

/// The name of the setting.
pub(super) const PROTOCOL_MAP: &str = "listener.security.protocol.map";

/// Names of listeners with their protocols.
pub(super) struct ProtocolMap<'a>(Vec<(&'a str, Protocol)>);

impl<'a> ProtocolMap<'a> {
    /// Reads the setting's value. The error is a sentence.
    pub(super) fn parse(text: &'a str) -> Result<ProtocolMap<'a>, String> {
        let mut pairs: Vec<(&str, Protocol)> = Vec::new();
        for pair in text.split(',').map(str::trim).filter(|pair| !pair.is_empty()) {
            let parts = pair.split_once(':').map(|(name, word)| (name.trim(), word.trim())).filter(|(name, _)| !name.is_empty());
            let (name, word) = parts.ok_or_else(|| format!("{PROTOCOL_MAP}: {pair:?} is not of the form NAME:PROTOCOL."))?;
            let known = "use PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL";
            let unknown = || format!("{PROTOCOL_MAP}: {word} of the listener {name} is no security protocol; {known}.");
            let protocol = Protocol::parse(word).ok_or_else(unknown)?;
            if pairs.iter().any(|(other, its)| other.eq_ignore_ascii_case(name) && *its != protocol) {
                return Err(format!("{PROTOCOL_MAP} gives the listener {name} two protocols."));
            }
            pairs.push((name, protocol));
        }
        Ok(ProtocolMap(pairs))
    }

    /// The protocol from the map, or from the listener's name if that is a protocol.
    pub(super) fn protocol(&self, listener: &str) -> Option<Protocol> {
        let mapped = self.0.iter().find(|(name, _)| name.eq_ignore_ascii_case(listener));
        mapped.map(|(_, protocol)| *protocol).or_else(|| Protocol::parse(listener))
    }

    /// Refuses a listener without a protocol, if a listener, the map or the name of a setting asks for security.
    pub(super) fn check<'b>(&self, listeners: &[Listener], mut settings: impl Iterator<Item = &'b str>) -> Result<(), String> {
        let Some(Listener { name, .. }) = listeners.iter().find(|at| self.protocol(&at.name).is_none()) else { return Ok(()) };
        let named = listeners.iter().filter_map(|at| self.protocol(&at.name));
        let mut protocols = named.chain(self.0.iter().map(|(_, protocol)| *protocol));
        if protocols.all(|protocol| protocol == Protocol::Plaintext) && !settings.any(is_about_security) {
            return Ok(());
        }
        Err(format!(
            "{PROTOCOL_MAP} has no protocol for the listener {name}, and other settings ask for TLS or SASL; add {name}:SASL_SSL, \
             {name}:SSL or {name}:SASL_PLAINTEXT, or {name}:PLAINTEXT for a listener without protection."
        ))
    }
}

/// The listener of metrics has no place in the map, so its own settings do not count.
fn is_about_security(name: &str) -> bool {
    let key = setting_behind_prefix(name).map_or(name, |setting| setting.name);
    (key.starts_with("ssl.") || key.starts_with("sasl.")) && !name.to_ascii_lowercase().starts_with("listener.name.http.")
}
