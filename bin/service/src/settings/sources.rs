//! [`Sources`]: gathers the server's settings from a properties file, variables and the command line.

use super::Values;
use crate::Product;
use ottla_core::config::nearest_setting;
use ottla_system::configuration::settings_file::misspelling;
use ottla_system::configuration::{Entry, Origin, providers, read_properties};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The settings that one kind of server knows.
pub struct Vocabulary {
    pub product: &'static Product,
    /// Its own settings with their defaults. None of them is a secret.
    pub defaults: &'static [(&'static str, &'static str)],
    /// Further names that a warning may suggest.
    pub suggestions: Vec<&'static str>,
    pub is_known: fn(&str) -> bool,
    /// The one name of a setting that has several.
    pub usual_name: fn(&str) -> &str,
    /// Settings of the original that limit access, and that Ottla lacks.
    pub protections: &'static [&'static str],
}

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
    #[doc(hidden)]
    pub fn gather(&self, known: &Vocabulary) -> Result<(Values, Vec<String>), String> {
        let Vocabulary { product, defaults, is_known, usual_name, .. } = *known;
        let mut entries = self.file_entries()?;
        entries.extend(self.variables.iter().filter_map(|(variable, value)| {
            Some(Entry {
                name: setting_of(product, variable)?,
                value: value.clone(),
                origin: Origin::Environment(variable.clone()),
            })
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
                warnings.push(ignored(known, &entry)?);
            }
        }
        Ok((Values { given: values, defaults }, warnings))
    }

    fn file_entries(&self) -> Result<Vec<Entry>, String> {
        let Some(path) = &self.file else { return Ok(Vec::new()) };
        let origin = |line| Origin::Line { file: path.display().to_string(), line };
        let lines = read_properties(path)?.into_iter();
        Ok(lines.map(|line| Entry { origin: origin(line.number), name: line.name, value: line.value }).collect())
    }
}

/// Confluent's images write a dot as `_`, an underscore as `__` and a dash as `___`.
fn setting_of(product: &Product, variable: &str) -> Option<String> {
    Some(
        variable
            .strip_prefix(product.variable_prefix)?
            .to_ascii_lowercase()
            .replace('_', ".")
            .replace("...", "-")
            .replace("..", "_"),
    )
}

/// The warning for an unknown setting, or an error if the server would be less protected without it.
fn ignored(known: &Vocabulary, Entry { name, origin, .. }: &Entry) -> Result<String, String> {
    let (is_known, title) = (known.is_known, known.product.title);
    if let Some(sentence) = misspelling(name, is_known) {
        return Err(format!("{origin}: {sentence}"));
    }
    if known.protections.contains(&name.as_str()) {
        return Err(format!(
            "{origin}: Ottla has no {name}. Remove it, and limit access with authentication.method=BASIC and ACLs"
        ));
    }
    // A line without a dotted name may be the rest of a password.
    if !name.contains('.') || !name.chars().all(|letter| letter.is_ascii_lowercase() || "._-0123456789".contains(letter)) {
        return Ok(format!("{origin}: this is no setting of the {title}"));
    }
    let near = nearest_setting(name, known.defaults.iter().map(|(name, _)| *name).chain(known.suggestions.iter().copied()));
    Ok(format!("{origin}: the {title} ignores {name}{}", near.map(|near| format!("; did you mean {near}?")).unwrap_or_default()))
}

/// Reads the value of the option `--set`.
pub fn pair(text: &str) -> Result<(String, String), &'static str> {
    text.split_once('=').map(|(name, value)| (name.trim().to_owned(), value.to_owned())).ok_or("write it as NAME=VALUE")
}
