//! [`ListenerSettings`]: the settings as one listener sees them: `listener.name.NAME.KEY` if that is set, and `KEY` otherwise.
//!
//! Source: Kafka's `AbstractConfig.valuesWithPrefixOverride`. A setting for one SASL mechanism has that mechanism after the
//! listener's prefix, as in `listener.name.NAME.plain.sasl.jaas.config`.

use super::address::Listener;
use super::providers::{self, is_provider_setting};
use super::{Entry, Origin, variables};
use ottla_base::config::{Setting, Values, broker_setting, store_setting};
use ottla_base::security::sasl::Mechanism;
use std::collections::BTreeMap;
use std::fmt;

const PREFIX: &str = "listener.name.";

/// Values by key, each with the name under which it is set. `Debug` shows no values, because some are passwords.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct ListenerSettings {
    listener: String,
    values: BTreeMap<String, (String, String)>,
}

impl ListenerSettings {
    /// The view of the listener with this name on the settings of a broker.
    pub fn of<'a>(listener: &str, all: impl IntoIterator<Item = (&'a str, &'a str)>) -> ListenerSettings {
        let prefix = format!("{PREFIX}{listener}.");
        let mut values = BTreeMap::new();
        for (name, value) in all {
            let entry = (name.to_string(), value.to_string());
            match name.split_at_checked(prefix.len()).filter(|(start, _)| start.eq_ignore_ascii_case(&prefix)) {
                Some((_, key)) => _ = values.insert(key.to_string(), entry),
                None if name.starts_with(PREFIX) => {}
                None => _ = values.entry(name.to_string()).or_insert(entry),
            }
        }
        ListenerSettings { listener: listener.to_string(), values }
    }

    /// The name of the listener.
    pub fn listener(&self) -> &str {
        &self.listener
    }

    /// Settings without prefixes, such as those of a client.
    pub fn flat<'a>(all: impl IntoIterator<Item = (&'a str, &'a str)>) -> ListenerSettings {
        ListenerSettings::of("", all)
    }

    /// These settings, overridden by a broker's dynamic settings of stores. The error is a sentence without a full stop.
    ///
    /// Only passwords and PEM texts may have placeholders: an error about a path would show the client what its placeholder hides.
    pub fn with_stores(&self, dynamic: &Values) -> Result<ListenerSettings, String> {
        let own = ListenerSettings::of(&self.listener, dynamic.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        let mut all = self.clone();
        if own.values.is_empty() {
            return Ok(all);
        }
        for (name, value) in own.values.values() {
            // Inside a PEM text, the hidden value would become part of a certificate or of an error.
            let is_whole =
                value.trim().strip_prefix("${").and_then(|rest| rest.split_once('}')).is_some_and(|(_, after)| after.is_empty());
            if value.contains("${") && !is_whole && !name.ends_with(".password") {
                return Err(format!("{name} must be one placeholder, or have none"));
            }
            // The main loop waits while the broker tries the password on each key.
            if value.split("-----BEGIN ").filter(|block| block.starts_with("ENCRYPTED")).count() > 1 {
                return Err(format!("{name} has several encrypted keys; give one"));
            }
        }
        let pairs = self.values.values().filter(|(name, _)| is_provider_setting(name)).chain(own.values.values());
        let mut entries = pairs.cloned().map(|(name, value)| Entry { name, value, origin: Origin::CommandLine }).collect();
        let is_secret = |name: &str| store_setting(name).is_some_and(|(_, setting)| setting.is_sensitive());
        let environment = variables::of_process();
        if let Some((_, fault)) = providers::resolve(&mut entries, &environment, is_secret).first() {
            return Err(fault.sentence.trim_end_matches('.').to_owned());
        }
        let resolved = entries.iter().map(|entry| (entry.name.as_str(), entry.value.as_str()));
        all.values.extend(ListenerSettings::of(&self.listener, resolved).values);
        Ok(all)
    }

    /// The value without surrounding blanks; `None` if it is not set or empty.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&str> {
        self.given(key).filter(|value| !value.is_empty())
    }

    /// The same, but an empty value counts as set.
    #[must_use]
    pub fn given(&self, key: &str) -> Option<&str> {
        self.values.get(key).map(|(_, value)| value.trim())
    }

    /// The name under which the value is set, for messages; the key itself if it is not set.
    #[must_use]
    pub fn name_of<'a>(&'a self, key: &'a str) -> &'a str {
        self.values.get(key).map_or(key, |(name, _)| name)
    }
}

impl fmt::Debug for ListenerSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.values.keys()).finish()
    }
}

/// The setting of Kafka's table that a name with the prefix of a listener, of a SASL mechanism, or of both stands for.
#[must_use]
pub fn setting_behind_prefix(name: &str) -> Option<&'static Setting> {
    let is_of_mechanism =
        name.split_once('.').is_some_and(|(first, _)| Mechanism::of_name(&first.to_ascii_uppercase()).is_some());
    let rest = if is_of_mechanism { name } else { name.strip_prefix(PREFIX)? };
    rest.match_indices('.').find_map(|(dot, _)| broker_setting(&rest[dot + 1..]))
}

/// The reason why a setting with a listener's prefix has no effect, although the general one has. `listeners` is that setting's value.
pub fn why_prefix_is_idle(name: &str, listeners: &str) -> Option<&'static str> {
    let setting = setting_behind_prefix(name).filter(|setting| setting.is_used)?;
    if !["ssl.", "sasl.", "connections.max.reauth.ms"].iter().any(|start| setting.name.starts_with(start)) {
        return Some("only the settings of TLS and SASL can differ between listeners");
    }
    let names = Listener::parse_all(listeners).ok()?.into_iter().map(|listener| listener.name);
    // The listener of metrics has the name HTTP.
    let is_meant =
        names.chain(["HTTP".to_string()]).any(|listener| ListenerSettings::of(&listener, [(name, "")]).values.len() == 1);
    (!is_meant).then_some("this broker has no listener of that name")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listeners_own_value_wins_and_those_of_others_do_not_count() {
        let all = [
            ("listener.name.in.ssl.client.auth", "required"),
            ("listener.name.out.ssl.key.password", "other"),
            ("ssl.client.auth", "none"),
            ("ssl.key.password", " hunter2 "),
            ("ssl.provider", ""),
        ];
        let settings = ListenerSettings::of("IN", all);
        assert_eq!((settings.get("ssl.client.auth"), settings.get("ssl.key.password")), (Some("required"), Some("hunter2")));
        assert_eq!((settings.get("ssl.provider"), settings.given("ssl.provider")), (None, Some("")));
        assert_eq!(settings.name_of("ssl.client.auth"), "listener.name.in.ssl.client.auth");
        assert!(!format!("{settings:?}").contains("hunter2"));
    }

    #[test]
    fn a_prefix_that_no_listener_obeys_is_named() {
        let is_idle = |name| why_prefix_is_idle(name, "SASL_SSL://:1").is_some();
        assert!(!is_idle("listener.name.sasl_ssl.ssl.client.auth") && !is_idle("ssl.client.auth"));
        assert!(is_idle("listener.name.sasl.ssl.ssl.client.auth") && is_idle("listener.name.sasl_ssl.max.connections"));
    }

    #[test]
    fn a_name_with_a_prefix_stands_for_a_setting_of_the_table() {
        let behind = |name| setting_behind_prefix(name).map(|setting| setting.name);
        assert_eq!(behind("listener.name.in.ssl.key.password"), Some("ssl.key.password"));
        assert_eq!(behind("listener.name.in.plain.sasl.jaas.config"), Some("sasl.jaas.config"));
        assert_eq!((behind("listener.name.in.ssl.nonsense"), behind("ssl.key.password")), (None, None));
    }
}
