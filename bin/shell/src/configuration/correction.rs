//! Proposes the line that replaces a wrong one, for errors whose sentence has none.
//!
//! A proposal never repeats a password, and never turns a protection off. Capitals stand for what only the operator knows.

use super::{Finding, Layers, own_setting, setting_behind_prefix};
use ottla_core::config::{Setting, broker_setting};

/// Values for the settings whose default is missing, or is not what somebody who sets them wants.
const EXAMPLES: [(&str, &str); 19] = [
    ("node.id", "1"),
    ("broker.id", "1"),
    ("log.dirs", "FOLDER"),
    ("log.dir", "FOLDER"),
    ("process.roles", "broker,controller"),
    ("listeners", "NAME://HOST:PORT,OTHER_NAME://HOST:OTHER_PORT"),
    ("advertised.listeners", "NAME://HOST:PORT,..."),
    ("listener.security.protocol.map", "NAME:PROTOCOL,..."),
    ("inter.broker.listener.name", "NAME"),
    ("controller.quorum.voters", "ID@HOST:PORT,..."),
    ("controller.quorum.bootstrap.servers", "HOST:PORT,..."),
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("security.inter.broker.protocol", "SSL"),
    ("sasl.enabled.mechanisms", "MECHANISM,..."),
    ("sasl.jaas.config", "CLASS required NAME=\"VALUE\";"),
    ("ssl.client.auth", "required"),
    ("ssl.principal.mapping.rules", "RULE:PATTERN/REPLACEMENT/,DEFAULT"),
    ("ottla.console.anonymous", "read"),
    ("ottla.http.tls.enable", "true"),
];

impl Layers {
    /// The line to write for an error; `None` if its sentence says what to do, or if it is about no setting.
    pub fn correction(&self, Finding { origin, sentence }: &Finding) -> Option<String> {
        if ["write ", "Write ", "remove ", "Remove ", "; set listener.name.", "the placeholder "]
            .iter()
            .any(|verb| sentence.contains(verb))
        {
            return None;
        }
        let entry = self.entries.iter().find(|entry| Some(&entry.origin) == origin.as_ref());
        if let Some(entry) = entry.filter(|_| sentence.starts_with("unknown setting")) {
            let Some((_, meant)) = sentence.trim_end_matches('?').split_once("did you mean ") else {
                return Some(format!("# {}=...", entry.name));
            };
            let value = of_kafka(meant).filter(|it| !it.is_sensitive()).and_then(|it| it.check(&entry.value).ok());
            return Some(format!("{meant}={}", value.as_deref().unwrap_or("...")));
        }
        let is_setting = |word: &&str| word.contains('.') && (of_kafka(word).is_some() || own_setting(word).is_some());
        let mut named = sentence.split([' ', '=', ':', ';', ',']).map(|word| word.trim_end_matches('.')).filter(is_setting);
        let password = named.clone().find(|name| name.ends_with(".password"));
        let name = password.or_else(|| named.next()).or(entry.map(|entry| entry.name.as_str()))?;
        // The sentence may name a setting without the prefix of its listener.
        let name = entry.map(|entry| entry.name.as_str()).filter(|own| own.ends_with(name)).unwrap_or(name);
        Some(format!("{name}={}", example(name)))
    }
}

fn of_kafka(name: &str) -> Option<&'static Setting> {
    broker_setting(name).or_else(|| setting_behind_prefix(name))
}

fn example(name: &str) -> String {
    let setting = of_kafka(name);
    let listed = EXAMPLES.iter().find(|(known, _)| *known == setting.map_or(name, |it| it.name)).map(|(_, value)| *value);
    let value = listed.or_else(|| setting?.default).or_else(|| own_setting(name)?.default).filter(|value| !value.is_empty());
    // A default is no guess at what was meant: that of a retention could delete records.
    if listed.is_none() && value.is_some_and(|value| value.parse::<f64>().is_ok()) {
        return "NUMBER".to_owned();
    }
    // The last word of a name says what the value is: PASSWORD, FILE, MS.
    value.map_or_else(|| name.rsplit('.').next().unwrap_or(name).to_ascii_uppercase(), str::to_owned)
}
