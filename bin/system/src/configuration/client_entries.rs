//! [`ClientEntries`]: the settings of a client as its file and its command line give them, and their effective values.

use super::settings_file::{misspelling, read_properties};
use super::{Entry, Origin, providers, variables};
use std::collections::BTreeMap;
use std::path::Path;

/// The first words of the names of clients' settings.
const FAMILIES: [&str; 22] = [
    "acks",
    "auto",
    "basic",
    "batch",
    "bootstrap",
    "client",
    "compression",
    "default",
    "delivery",
    "enable",
    "fetch",
    "group",
    "isolation",
    "linger",
    "max",
    "request",
    "sasl",
    "schema",
    "security",
    "session",
    "ssl",
    "transactional",
];

/// The settings in order, with their placeholders.
#[derive(Clone, Default)]
pub struct ClientEntries(Vec<Entry>);

impl ClientEntries {
    /// Reads a properties file. The error is a sentence without a full stop.
    pub fn read(path: &Path) -> Result<ClientEntries, String> {
        let mut entries = Vec::new();
        for line in read_properties(path)? {
            let origin = Origin::Line { file: path.display().to_string(), line: line.number };
            // A title such as "Client settings" is no setting.
            let is_title = !line.name.contains('.') && !line.name.eq_ignore_ascii_case("acks");
            if let Some(sentence) = misspelling(&line.name, is_client_setting).filter(|_| !is_title) {
                return Err(format!("{origin}: {sentence}"));
            }
            entries.push(Entry { name: line.name, value: line.value, origin });
        }
        Ok(ClientEntries(entries))
    }

    /// Adds settings of the command line, which override the others.
    pub fn set(&mut self, pairs: Vec<(String, String)>) {
        self.0.extend(pairs.into_iter().map(|(name, value)| Entry { name, value, origin: Origin::CommandLine }));
    }

    /// The names and values as they are written.
    pub fn written(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|entry| (entry.name.as_str(), entry.value.as_str()))
    }

    /// The effective values, without blanks around them. The error has a line for each placeholder without a value.
    pub fn resolve(&self) -> Result<BTreeMap<String, String>, String> {
        let mut entries = self.0.clone();
        let faults = providers::resolve(&mut entries, &variables::of_process(), |_| true);
        if faults.is_empty() {
            return Ok(entries.into_iter().map(|entry| (entry.name, entry.value.trim().to_owned())).collect());
        }
        // A tool's option for settings is not called --set.
        let lines =
            faults.into_iter().map(|(_, at)| if at.origin == Some(Origin::CommandLine) { at.sentence } else { at.to_string() });
        Err(lines.collect::<Vec<_>>().join("\n").trim_end_matches('.').to_owned())
    }
}

/// Plugins have settings with capitals inside of a word, so only a capital at the start of a word is a mistake.
fn is_client_setting(name: &str) -> bool {
    let is_plain =
        |word: &str| !word.starts_with(char::is_uppercase) && word.chars().all(|c| c.is_ascii_alphanumeric() || "_-".contains(c));
    name.split('.').next().is_some_and(|family| FAMILIES.contains(&family)) && name.split('.').take(3).all(is_plain)
}
