//! [`Providers`]: replaces `${file:…}` and `${env:…}` in a connector's settings.
//!
//! A connector can send any of its settings to a host of its author's choice. So it may use only the providers for which the
//! worker's own settings list the allowed paths or variables.

use crate::sealing::Keys;
use ottla_connect_data::{Config, Problem};
use ottla_service::settings::Values;
use ottla_system::configuration::{Entry, Origin, is_provider_setting, providers};

const PROVIDERS: &str = "config.providers";
const REMEDY: &str = "Providers belong to the worker's own settings, and a connector may use one only if it has \
    param.allowed.paths or param.allowlist.pattern.";

pub struct Providers {
    settings: Vec<Entry>,
    variables: Vec<(String, String)>,
    /// They open the passwords of all connectors, so none gets them, even from an allowed place.
    keys: Keys,
}

impl Providers {
    pub fn new(values: &Values, variables: Vec<(String, String)>, keys: Keys) -> Providers {
        let is_bounded = |name: &&str| {
            let reads_variables = values.text(&format!("{PROVIDERS}.{name}.class")).ends_with("EnvVarConfigProvider");
            let bound = if reads_variables { "allowlist.pattern" } else { "allowed.paths" };
            values.list(&format!("{PROVIDERS}.{name}.param.{bound}")).next().is_some()
        };
        let mut settings = values.given.clone();
        settings.retain(|name, _| is_provider_setting(name));
        settings.insert(PROVIDERS.to_owned(), Vec::from_iter(values.list(PROVIDERS).filter(is_bounded)).join(","));
        Providers { settings: settings.iter().map(entry).collect(), variables, keys }
    }

    /// Reads the files again at each call.
    pub fn resolve(&self, config: &Config) -> Result<Config, Vec<Problem>> {
        if let Some(name) = config.keys().find(|name| is_provider_setting(name)) {
            return Err(vec![Problem::new(name, format!("Remove this setting. {REMEDY}"))]);
        }
        let mut entries = Vec::from_iter(config.iter().map(entry).chain(self.settings.iter().cloned()));
        let faults = providers::resolve(&mut entries, &self.variables, |_| true);
        if let Some(entry) = entries.iter().find(|entry| self.keys.appear_in(&entry.value)) {
            return Err(vec![Problem::new(&entry.name, "This value has the worker's own secret. Choose another one.")]);
        }
        if faults.is_empty() {
            return Ok(entries.into_iter().take(config.len()).map(|entry| (entry.name, entry.value)).collect());
        }
        let problems = faults.iter().map(|(name, fault)| {
            // What looks like a placeholder may be a part of a password.
            let is_private = config.get(name).is_some_and(|value| crate::secrets::is_hidden(name, value));
            let why = fault.sentence.strip_prefix(&format!("{name}: ")).filter(|_| !is_private);
            Problem::new(name, format!("The value is unknown: {} {REMEDY}", why.unwrap_or("a placeholder in it has no value.")))
        });
        Err(problems.collect())
    }
}

fn entry((name, value): (&String, &String)) -> Entry {
    Entry { name: name.clone(), value: value.clone(), origin: Origin::CommandLine }
}
