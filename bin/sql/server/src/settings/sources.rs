//! [`Sources`]: gathers the server's settings from a properties file, `KSQL_*` variables and the command line.

use super::{DEFAULTS, is_known, properties};
use ottla_core::config::nearest_setting;
use ottla_system::configuration::settings_file::misspelling;
use ottla_system::configuration::{Entry, Origin, providers, read_properties};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The start of the name of a variable that is a setting.
const VARIABLE_PREFIX: &str = "KSQL_";

/// The places with settings. Each overrides the one before it.
#[derive(Default)]
pub struct Sources {
    /// A properties file.
    pub file: Option<PathBuf>,
    /// All variables of the environment.
    pub variables: Vec<(String, String)>,
    /// Names and values from the command line.
    pub flags: Vec<(String, String)>,
}

impl Sources {
    /// The values of the known settings, and a warning for each other one.
    pub(super) fn gather(&self) -> Result<(BTreeMap<String, String>, Vec<String>), String> {
        let mut entries = self.file_entries()?;
        entries.extend(self.variables.iter().filter_map(|(variable, value)| {
            Some(Entry { name: setting_of(variable)?, value: value.clone(), origin: Origin::Environment(variable.clone()) })
        }));
        entries.extend(self.flags.iter().cloned().map(|(name, value)| Entry { name, value, origin: Origin::CommandLine }));
        if let Some((_, fault)) = providers::resolve(&mut entries, &self.variables, is_known).first() {
            return Err(fault.to_string().trim_end_matches('.').to_owned());
        }
        let (mut values, mut warnings) = (BTreeMap::new(), Vec::new());
        for entry in entries {
            if is_known(&entry.name) {
                values.insert(usual_name(&entry.name).to_owned(), entry.value.trim().to_owned());
            } else {
                warnings.push(ignored(&entry)?);
            }
        }
        Ok((values, warnings))
    }

    fn file_entries(&self) -> Result<Vec<Entry>, String> {
        let Some(path) = &self.file else { return Ok(Vec::new()) };
        let origin = |line| Origin::Line { file: path.display().to_string(), line };
        let lines = read_properties(path)?.into_iter();
        Ok(lines.map(|line| Entry { origin: origin(line.number), name: line.name, value: line.value }).collect())
    }
}

/// ksqlDB takes the settings of its Kafka clients also with the prefix `ksql.streams.`.
pub(super) fn usual_name(name: &str) -> &str {
    if DEFAULTS.iter().any(|(known, _)| *known == name) { name } else { properties::short_name(name) }
}

/// Confluent's images write a dot as `_`, an underscore as `__` and a dash as `___`.
fn setting_of(variable: &str) -> Option<String> {
    Some(variable.strip_prefix(VARIABLE_PREFIX)?.to_ascii_lowercase().replace('_', ".").replace("...", "-").replace("..", "_"))
}

/// The warning for an unknown setting, or an error if the server would be less protected without it.
fn ignored(Entry { name, origin, .. }: &Entry) -> Result<String, String> {
    const PROTECTIONS: [&str; 4] =
        ["authentication.roles", "ksql.authentication.plugin.class", "ksql.security.extension.class", "ksql.queries.file"];
    if let Some(sentence) = misspelling(name, is_known) {
        return Err(format!("{origin}: {sentence}"));
    }
    if PROTECTIONS.contains(&name.as_str()) {
        return Err(format!(
            "{origin}: Ottla has no {name}. Remove it, and limit access with authentication.method=BASIC and ACLs"
        ));
    }
    // A line without a dotted name may be the rest of a password.
    if !name.contains('.') || !name.chars().all(|letter| letter.is_ascii_lowercase() || "._-0123456789".contains(letter)) {
        return Ok(format!("{origin}: this is no setting of the SQL server"));
    }
    let near = nearest_setting(name, DEFAULTS.iter().map(|(name, _)| *name).chain(properties::names()));
    Ok(format!(
        "{origin}: the SQL server ignores {name}{}",
        near.map(|near| format!("; did you mean {near}?")).unwrap_or_default()
    ))
}
