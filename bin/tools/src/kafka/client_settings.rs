//! [`ClientSettings`]: the settings of Kafka's Java clients, as `--command-config` and similar options give them.
//!
//! Each `kafka-*` tool uses only the client settings that it supports. It ignores the others and lists them in a warning, as
//! Kafka's clients do for unused settings.

use crate::cli::Failed;
use crate::client::{CONFIG_VARIABLE, Client, REGISTRY_URL, Security};
use crate::configuration::{ClientEntries, is_provider_setting};
use std::cell::{OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Kafka's default of `default.api.timeout.ms`.
const PATIENCE_MS: u64 = 60_000;

/// Names with values.
#[derive(Default)]
pub struct ClientSettings {
    entries: ClientEntries,
    /// Resolved at the first use, because the command line may add a provider or override a placeholder.
    values: OnceCell<Result<BTreeMap<String, String>, String>>,
    /// Names that the tool asked for.
    read: RefCell<BTreeSet<String>>,
}

impl ClientSettings {
    /// Reads a `.properties` file, if there is one.
    pub fn read(file: Option<&Path>) -> Result<ClientSettings, Failed> {
        let Some(path) = file else { return Ok(ClientSettings::default()) };
        Ok(ClientSettings { entries: ClientEntries::read(path).map_err(Failed)?, ..ClientSettings::default() })
    }

    /// Reads the file of a client: this one, or else the one that the environment names.
    pub fn of_client(file: Option<&Path>) -> Result<ClientSettings, Failed> {
        let default = std::env::var_os(CONFIG_VARIABLE).filter(|path| !path.is_empty()).map(PathBuf::from);
        ClientSettings::read(file.or(default.as_deref()))
    }

    /// A client with the TLS, the login and the patience of these settings.
    pub fn client(&self, bootstrap: Vec<String>) -> Result<Client, Failed> {
        self.values()?;
        let security = Security::read(&|name| self.get(name).map(str::to_owned)).map_err(Failed)?;
        Ok(Client::new(bootstrap, security, self.patience()?).on_notice(crate::cli::print_notice))
    }

    /// The same settings, overridden by those of the command line, each written `name=value`.
    pub fn with(mut self, overrides: &[String]) -> Result<ClientSettings, Failed> {
        self.entries.set(pairs(overrides)?);
        self.values.take();
        Ok(self)
    }

    fn values(&self) -> Result<&BTreeMap<String, String>, Failed> {
        self.values.get_or_init(|| self.entries.resolve()).as_ref().map_err(|why| Failed(why.clone()))
    }

    /// The value of a setting. If a placeholder has no value, no setting has one, and [`ClientSettings::client`] fails.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.read.borrow_mut().insert(name.to_owned());
        self.values().ok()?.get(name).map(String::as_str)
    }

    /// All names and values for a formatter or a reader. As in Kafka, these have no placeholders, and a separator keeps its blanks.
    pub fn into_pairs(self) -> Vec<(String, String)> {
        let is_text = |name: &str| [".separator", ".delimiter", ".literal", ".marker"].iter().any(|end| name.ends_with(end));
        let pair = |(name, value): (&str, &str)| (name.to_owned(), if is_text(name) { value } else { value.trim() }.to_owned());
        self.entries.written().map(pair).collect()
    }

    /// How long a tool retries: `default.api.timeout.ms`.
    pub fn patience(&self) -> Result<Duration, Failed> {
        Ok(self.time("default.api.timeout.ms")?.unwrap_or(Duration::from_millis(PATIENCE_MS)))
    }

    /// The value of a setting in milliseconds.
    pub fn time(&self, name: &str) -> Result<Option<Duration>, Failed> {
        let Some(text) = self.get(name) else { return Ok(None) };
        let millis = text.parse().ok().filter(|millis| *millis > 0);
        let millis = millis.ok_or_else(|| Failed(format!("{name}={text} is not a number of milliseconds")))?;
        Ok(Some(Duration::from_millis(millis)))
    }

    /// Warns about settings that the tool did not read.
    pub fn warn_of_unread(&self) {
        let unread = self.unread();
        if !unread.is_empty() {
            eprintln!("WARN These settings have no effect in this tool: {}", unread.join(", "));
        }
    }

    fn unread(&self) -> Vec<&str> {
        let read = self.read.borrow();
        // The command line names the brokers. `ottla dev` writes the registry's address for `ottla schema`.
        let is_unread = |name: &&str| {
            !["bootstrap.servers", REGISTRY_URL].contains(name) && !read.contains(*name) && !is_provider_setting(name)
        };
        let unread: BTreeSet<&str> = self.entries.written().map(|(name, _)| name).filter(is_unread).collect();
        unread.into_iter().collect()
    }
}

/// Names and values of options that are written `name=value`.
pub fn pairs(options: &[String]) -> Result<Vec<(String, String)>, Failed> {
    let pair = |option: &String| match option.split_once('=') {
        Some((name, value)) => Ok((name.to_owned(), value.to_owned())),
        None => Err(Failed(format!("{option} is not of the form name=value"))),
    };
    options.iter().map(pair).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scratch::Scratch;

    fn read(text: &str) -> Result<ClientSettings, String> {
        let folder = Scratch::new();
        let path = folder.path().join("client.properties");
        std::fs::write(&path, text).expect("writable");
        ClientSettings::read(Some(&path)).map_err(|Failed(sentence)| sentence)
    }

    #[test]
    fn settings_without_an_effect_are_known() {
        let plain =
            read("security.protocol=plaintext\nsasl.mechanism=PLAIN\nretries=3\ndefault.api.timeout.ms=3000").expect("plain");
        assert_eq!(plain.patience().ok(), Some(Duration::from_secs(3)));
        assert!(plain.client(Vec::new()).is_ok());
        assert_eq!(plain.unread(), ["retries", "sasl.mechanism"]);
        assert!(read("default.api.timeout.ms=soon").expect("readable").patience().is_err());
    }
}
