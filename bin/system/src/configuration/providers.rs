//! Replaces placeholders such as `${env:PASSWORD}` in settings, with the providers that `config.providers` lists.
//!
//! Kafka keeps the text of a placeholder that it can't resolve, so that text may become a password. In Ottla it is an error.
//! Errors name the placeholder, and never a value. As in Kafka, a provider's value is not searched for further placeholders.
//!
//! Source: KIP-297, KIP-421, KIP-632, KIP-887 and KIP-993.

use super::settings_file::{FILE_BYTES_MAX, read_properties, read_text};
use super::{Entry, Finding};
use crate::java_regex::JavaRegex;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

const PROVIDERS: &str = "config.providers";
const PACKAGE: &str = "org.apache.kafka.common.config.provider.";
const ENVIRONMENT: &str = "EnvVarConfigProvider";
const FILE: &str = "FileConfigProvider";
const DIRECTORY: &str = "DirectoryConfigProvider";
const PATTERN: &str = "param.allowlist.pattern";
const PATHS: &str = "param.allowed.paths";

/// The most bytes that providers put into all settings together.
const PROVIDED_BYTES_MAX: usize = 4 * FILE_BYTES_MAX;

/// One of Kafka's providers, with the names or paths that it may read. Without any, it may read all.
enum Provider {
    Environment(Option<JavaRegex>),
    File(Vec<PathBuf>),
    Directory(Vec<PathBuf>),
}

struct Providers<'a> {
    /// `None` for a provider whose own settings are wrong.
    by_name: BTreeMap<String, Option<Provider>>,
    environment: &'a [(String, String)],
    bytes_left: usize,
}

/// Whether the setting lists or configures providers.
pub fn is_provider_setting(name: &str) -> bool {
    let is_of_one = |rest: &str| rest.starts_with('.') && [".class", PATTERN, PATHS].iter().any(|end| rest.ends_with(end));
    name.strip_prefix(PROVIDERS).is_some_and(|rest| rest.is_empty() || is_of_one(rest))
}

/// Resolves the placeholders of the settings that `is_read` chooses, and returns each error with the name of its setting.
/// An overridden entry that can't be resolved is no error, and is removed.
pub fn resolve(
    entries: &mut Vec<Entry>,
    environment: &[(String, String)],
    is_read: impl Fn(&str) -> bool,
) -> Vec<(String, Finding)> {
    let mut faults = Vec::new();
    let mut providers = Providers { by_name: BTreeMap::new(), environment, bytes_left: PROVIDED_BYTES_MAX };
    let counting: BTreeMap<&str, &Entry> = entries.iter().map(|entry| (entry.name.as_str(), entry)).collect();
    let names: BTreeSet<&str> = counting.get(PROVIDERS).into_iter().flat_map(|entry| list(&entry.value)).collect();
    for name in names {
        let setting = |key: &str| counting.get(format!("{PROVIDERS}.{name}.{key}").as_str()).copied();
        let Some(class) = setting("class") else { continue };
        let provider = Provider::new(class, setting(PATTERN), setting(PATHS)).map_err(|fault| faults.push(fault));
        providers.by_name.insert(name.to_owned(), provider.ok());
    }
    let last: BTreeMap<String, usize> = entries.iter().enumerate().map(|(place, entry)| (entry.name.clone(), place)).collect();
    for (place, mut entry) in std::mem::take(entries).into_iter().enumerate() {
        if is_read(&entry.name) && !is_provider_setting(&entry.name) {
            match providers.replace(&entry.value) {
                Ok(value) => entry.value = value,
                Err(_) if last.get(&entry.name) != Some(&place) => continue,
                Err(reasons) => faults.extend(reasons.iter().map(|why| fault(&entry, why))),
            }
        }
        entries.push(entry);
    }
    faults
}

/// A remark if a value has `${NAME}`, which looks like a placeholder but is text, in Kafka too.
pub fn lookalike(entry: &Entry) -> Option<Finding> {
    let mut insides = entry.value.split("${").skip(1).filter_map(|rest| Some(rest.split_once('}')?.0));
    // In a mapping rule, it names a group of the pattern.
    (!entry.name.ends_with(".rules") && insides.any(|inside| !inside.contains(':'))).then(|| {
        fault(entry, "${NAME} without a provider stays as it is; for a variable, write ${env:NAME} and set config.providers").1
    })
}

fn fault(entry: &Entry, why: &str) -> (String, Finding) {
    (entry.name.clone(), Finding::at(&entry.origin, format!("{}: {why}.", entry.name)))
}

/// Refuses a pipe or a device, whose read may never end.
fn regular(path: PathBuf) -> Result<PathBuf, String> {
    let is_special = path.metadata().is_ok_and(|found| !found.is_file() && !found.is_dir());
    if is_special { Err(format!("{} is no regular file", path.display())) } else { Ok(path) }
}

fn list(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|item| !item.is_empty())
}

impl Provider {
    fn new(class: &Entry, pattern: Option<&Entry>, paths: Option<&Entry>) -> Result<Provider, (String, Finding)> {
        let allowed = || {
            let Some(entry) = paths else { return Ok(Vec::new()) };
            let real = |path: &str| Path::new(path).canonicalize().ok().filter(|_| Path::new(path).is_absolute());
            let wrong = |path: &str| fault(entry, &format!("{path} must exist and begin with a slash"));
            list(&entry.value).map(|path| real(path).ok_or_else(|| wrong(path))).collect()
        };
        let compile = |entry: &Entry| JavaRegex::new(entry.value.trim()).map_err(|why| fault(entry, &why.to_string()));
        match class.value.trim().strip_prefix(PACKAGE) {
            Some(ENVIRONMENT) => pattern.map(compile).transpose().map(Provider::Environment),
            Some(FILE) => allowed().map(Provider::File),
            Some(DIRECTORY) => allowed().map(Provider::Directory),
            Some(_) | None => {
                let (name, value) = (&class.name, class.value.trim());
                let instead = format!("write {name}={PACKAGE}{FILE}, or {ENVIRONMENT} or {DIRECTORY} of that package");
                Err(fault(class, &format!("Ottla can't run Java classes such as {value}; {instead}")))
            }
        }
    }
}

impl Providers<'_> {
    /// The text with the values of its placeholders, or the reason for each one that has no value.
    fn replace(&mut self, text: &str) -> Result<String, Vec<String>> {
        let (mut replaced, mut reasons, mut rest) = (String::new(), Vec::new(), text);
        while let Some((before, after)) = rest.split_once("${")
            && let Some((inside, after)) = after.split_once('}')
        {
            replaced.push_str(before);
            rest = after;
            match inside.split_once(':').map(|(name, address)| self.value(name, address)) {
                None => replaced.extend(["${", inside, "}"]),
                Some(Ok(value)) if value.len() > self.bytes_left => {
                    return Err(vec![format!("with ${{{inside}}}, the providers' values exceed {PROVIDED_BYTES_MAX} bytes")]);
                }
                Some(Ok(value)) => {
                    self.bytes_left -= value.len();
                    replaced.push_str(&value);
                }
                // Such a placeholder reaches into the next options of a login module, which may be passwords.
                Some(Err(_)) if inside.contains(['"', '\'', '=', '\n']) => reasons.push("a placeholder lacks its }".to_owned()),
                Some(Err(why)) => reasons.push(format!("the placeholder ${{{inside}}} has no value: {why}")),
            }
        }
        if self.by_name.keys().any(|name| rest.contains(&format!("${{{name}:"))) {
            reasons.push("a placeholder lacks its }".to_owned());
        }
        if reasons.is_empty() { Ok(replaced + rest) } else { Err(reasons) }
    }

    fn value(&self, name: &str, address: &str) -> Result<String, String> {
        let (path, key) = address.split_once(':').unwrap_or(("", address));
        let Some(provider) = self.by_name.get(name) else {
            let class = if path.is_empty() {
                ENVIRONMENT
            } else if Path::new(path).is_dir() {
                DIRECTORY
            } else {
                FILE
            };
            let names: Vec<&str> = self.by_name.keys().map(String::as_str).chain([name]).collect();
            let lines = format!("{PROVIDERS}={} and {PROVIDERS}.{name}.class={PACKAGE}{class}", names.join(","));
            return Err(format!("there is no provider {name}; write {lines}"));
        };
        let admit = |allowed: &[PathBuf]| {
            if path.is_empty() {
                return Err(format!("it has no path; write ${{{name}:PATH:KEY}}"));
            }
            let real = Path::new(path).canonicalize().map_err(|error| format!("{path} can't be read: {error}"))?;
            let is_allowed = allowed.is_empty() || allowed.iter().any(|allowed| real.starts_with(allowed));
            is_allowed.then_some(real).ok_or_else(|| format!("{path} is outside of {PROVIDERS}.{name}.{PATHS}; add it there"))
        };
        match provider {
            None => Err(format!("the settings of the provider {name} are wrong")),
            Some(Provider::Environment(_)) if !path.is_empty() => {
                Err(format!("a variable has neither a path nor a default; write ${{{name}:VARIABLE}}"))
            }
            Some(Provider::Environment(Some(pattern))) if !pattern.matches(key).is_ok_and(|matches| matches) => {
                Err(format!("{key} does not match {PROVIDERS}.{name}.{PATTERN}; add |{key} there"))
            }
            Some(Provider::Environment(_)) => {
                let found = self.environment.iter().find(|(variable, _)| variable == key);
                found.map(|(_, value)| value.clone()).ok_or_else(|| format!("set the environment variable {key}"))
            }
            Some(Provider::File(allowed)) => {
                let found = read_properties(&regular(admit(allowed)?)?)?.into_iter().rfind(|line| line.name == key);
                found.map(|line| line.value).ok_or_else(|| format!("add the line {key}=VALUE to {path}"))
            }
            Some(Provider::Directory(_)) if key.contains('/') => {
                Err(format!("write ${{{name}:FOLDER:FILE}}, with no slash in FILE"))
            }
            Some(Provider::Directory(allowed)) => read_text(&regular(admit(allowed)?.join(key))?),
        }
    }
}

#[cfg(test)]
#[path = "providers_tests.rs"]
mod tests;
