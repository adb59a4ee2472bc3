//! [`Settings`]: reads a connector's settings, and collects their problems.
//!
//! No getter fails: it notes a problem and gives the default, so that the user sees all problems at once. A setting that nobody has
//! asked for is unknown. So read every setting, also those that the chosen mode does not use.

use crate::JavaRegex;
use crate::error::quoted;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::RangeInclusive;

/// Settings by name.
pub type Config = BTreeMap<String, String>;

/// What stands for a secret in answers and logs.
pub const HIDDEN: &str = "[hidden]";

/// An error or a warning about one setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The setting's name.
    pub setting: String,
    /// Whole sentences, with the remedy.
    pub message: String,
}

impl Problem {
    /// A problem.
    pub fn new(setting: &str, message: impl Into<String>) -> Problem {
        Problem { setting: setting.to_owned(), message: message.into() }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}: {}", self.setting.escape_debug(), self.message)
    }
}

/// A setting that was asked for, as the REST API describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Definition {
    /// Its name.
    pub name: String,
    /// Connect's name of its type: `STRING`, `PASSWORD`, `BOOLEAN`, `LONG`, `LIST` or `CLASS`.
    pub kind: &'static str,
    /// Whether it must be set.
    pub is_required: bool,
    /// Its default.
    pub default: Option<String>,
    /// Its possible values, if they are few.
    pub choices: Vec<String>,
}

/// The result of reading all settings.
#[derive(Clone, Debug, Default)]
pub struct Report {
    /// With one of these, the connector must not run.
    pub problems: Vec<Problem>,
    /// With these, it runs.
    pub warnings: Vec<Problem>,
    /// The settings that were asked for, in that order.
    pub definitions: Vec<Definition>,
}

/// The reader. Getters trim values, and take an empty value as not set, unless they say otherwise.
///
/// Its messages never repeat a value, because a placeholder may have put a secret there.
pub struct Settings {
    config: Config,
    known: BTreeSet<String>,
    prefix: String,
    report: Report,
}

impl Settings {
    /// A reader of these settings.
    #[must_use]
    pub fn new(config: &Config) -> Settings {
        Settings { config: config.clone(), known: BTreeSet::new(), prefix: String::new(), report: Report::default() }
    }

    /// Calls `read` with a reader that puts `prefix` before each name.
    pub fn within<T>(&mut self, prefix: &str, read: impl FnOnce(&mut Settings) -> T) -> T {
        let length = self.prefix.len();
        self.prefix.push_str(prefix);
        let result = read(self);
        self.prefix.truncate(length);
        result
    }

    fn full_name(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    fn define(&mut self, name: &str, kind: &'static str) -> &mut Definition {
        let name = self.full_name(name);
        self.known.insert(name.clone());
        let definitions = &mut self.report.definitions;
        let index = definitions.iter().position(|definition| definition.name == name).unwrap_or(definitions.len());
        if index == definitions.len() {
            definitions.push(Definition { name, kind, is_required: false, default: None, choices: Vec::new() });
        }
        &mut definitions[index]
    }

    /// Whether it is set. That does not make it known.
    #[must_use]
    pub fn has(&self, name: &str) -> bool {
        self.config.get(&self.full_name(name)).is_some_and(|value| !value.trim().is_empty())
    }

    /// Whether it is set to this word, in any case. That does not make it known.
    pub(crate) fn is(&self, name: &str, word: &str) -> bool {
        self.config.get(&self.full_name(name)).is_some_and(|value| value.trim().eq_ignore_ascii_case(word))
    }

    /// The names of all given settings. That does not make them known.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.config.keys().filter_map(|name| name.strip_prefix(&self.prefix)).map(str::to_owned).collect()
    }

    /// A text as it was given, also an empty one.
    pub fn raw(&mut self, name: &str) -> Option<String> {
        self.define(name, "STRING");
        self.config.get(&self.full_name(name)).cloned()
    }

    /// A text without a default.
    pub fn optional(&mut self, name: &str) -> Option<String> {
        self.raw(name).map(|value| value.trim().to_owned()).filter(|value| !value.is_empty())
    }

    /// A text with a default.
    pub fn text(&mut self, name: &str, default: &str) -> String {
        self.define(name, "STRING").default = Some(default.to_owned());
        self.optional(name).unwrap_or_else(|| default.to_owned())
    }

    /// A text that must be set. `what` ends the sentence "Set it to …".
    pub fn required(&mut self, name: &str, what: &str) -> String {
        self.define(name, "STRING").is_required = true;
        self.optional(name).unwrap_or_else(|| {
            self.problem(name, format!("This setting is missing. Set it to {what}."));
            String::new()
        })
    }

    /// A password, not trimmed. [`is_secret`] must know its name.
    pub fn password(&mut self, name: &str) -> Option<String> {
        self.define(name, "PASSWORD");
        self.raw(name).filter(|value| !value.is_empty())
    }

    /// `true` or `false`.
    pub fn boolean(&mut self, name: &str, default: bool) -> bool {
        self.define(name, "BOOLEAN");
        let choices = if default { [("true", true), ("false", false)] } else { [("false", false), ("true", true)] };
        self.choice(name, &choices)
    }

    /// A whole number within a range.
    pub fn integer(&mut self, name: &str, default: i64, range: RangeInclusive<i64>) -> i64 {
        self.define(name, "LONG").default = Some(default.to_string());
        let Some(text) = self.optional(name) else { return default };
        text.parse().ok().filter(|number| range.contains(number)).unwrap_or_else(|| {
            self.problem(name, format!("Set it to a whole number from {} to {}.", range.start(), range.end()));
            default
        })
    }

    /// One of some words, in any case. The first is the default.
    pub fn choice<T: Copy>(&mut self, name: &str, choices: &[(&str, T)]) -> T {
        let words: Vec<&str> = choices.iter().map(|choice| choice.0).collect();
        choices[self.word(name, &words)].1
    }

    fn word(&mut self, name: &str, words: &[&str]) -> usize {
        self.define(name, "STRING").choices = words.iter().map(|&word| word.to_owned()).collect();
        let given = self.text(name, words[0]);
        words.iter().position(|word| word.eq_ignore_ascii_case(&given)).unwrap_or_else(|| {
            self.problem(name, format!("This value is not supported. Set it to {}.", alternatives(words)));
            0
        })
    }

    /// A setting of the original, of which we support only one value.
    pub fn only(&mut self, name: &str, value: &str) {
        self.word(name, &[value]);
    }

    /// The place of a Java class among `classes`. The package may be left out. It is `None` if it is not set or unknown.
    pub fn class(&mut self, name: &str, classes: &[&str]) -> Option<usize> {
        self.define(name, "CLASS").choices = classes.iter().map(|&class| class.to_owned()).collect();
        let given = self.optional(name)?;
        let found = classes.iter().position(|class| *class == given || class.rsplit('.').next() == Some(&given));
        if found.is_none() {
            let remedy = match similar_class(&given, classes) {
                _ if classes.iter().any(|class| class.ends_with(&format!("{given}$Key"))) => {
                    "Add $Key or $Value to it.".to_owned()
                }
                Some(class) => format!("Did you mean {class}?"),
                None => format!("Set it to {}.", alternatives(classes)),
            };
            self.problem(name, format!("This class is not built in. {remedy} For other classes, run Apache's workers."));
        }
        found
    }

    /// Texts between commas, without empty ones.
    pub fn list(&mut self, name: &str) -> Vec<String> {
        self.define(name, "LIST");
        let text = self.optional(name).unwrap_or_default();
        text.split(',').map(str::trim).filter(|item| !item.is_empty()).map(str::to_owned).collect()
    }

    /// One of Java's regular expressions.
    pub fn regex(&mut self, name: &str) -> Option<JavaRegex> {
        let pattern = self.optional(name)?;
        JavaRegex::new(&pattern).map_err(|error| self.problem(name, format!("Correct this regular expression: {error}."))).ok()
    }

    /// All settings whose names start with `prefix`, without it. They are known from now on.
    pub fn with_prefix(&mut self, prefix: &str) -> Config {
        let prefix = self.full_name(prefix);
        let mut found = Config::new();
        for (name, value) in &self.config {
            if let Some(rest) = name.strip_prefix(&prefix) {
                found.insert(rest.to_owned(), value.clone());
                self.known.insert(name.clone());
            }
        }
        found
    }

    /// Warns about those of these settings that are set. A name that ends in `*` is a prefix of settings that are not yet known.
    pub fn java_only(&mut self, names: &[&str]) {
        for name in self.claim(names) {
            self.report.warnings.push(Problem::new(&name, "This setting only tunes the Java original. It has no effect here."));
        }
    }

    /// Refuses those of these settings that are set. Names are as for [`Settings::java_only`]. `remedy` is a sentence.
    pub fn unsupported(&mut self, names: &[&str], remedy: &str) {
        for name in self.claim(names) {
            self.report.problems.push(Problem::new(&name, format!("This setting is not supported. {remedy}")));
        }
    }

    fn claim(&mut self, patterns: &[&str]) -> Vec<String> {
        let mut claimed = Vec::new();
        for (name, value) in &self.config {
            let Some(rest) = name.strip_prefix(&self.prefix) else { continue };
            let matches = |pattern: &&str| pattern.strip_suffix('*').map_or(rest == *pattern, |start| rest.starts_with(start));
            if patterns.iter().any(matches) && self.known.insert(name.clone()) && !value.trim().is_empty() {
                claimed.push(name.clone());
            }
        }
        claimed
    }

    /// Notes an error, in whole sentences with the remedy.
    pub fn problem(&mut self, name: &str, message: impl Into<String>) {
        let problem = Problem::new(&self.full_name(name), message);
        self.known.insert(problem.setting.clone());
        if !self.report.problems.contains(&problem) {
            self.report.problems.push(problem);
        }
    }

    /// Notes a warning.
    pub fn warn(&mut self, name: &str, message: impl Into<String>) {
        self.report.warnings.push(Problem::new(&self.full_name(name), message));
    }

    /// Whether an error has been noted.
    #[must_use]
    pub fn has_problems(&self) -> bool {
        !self.report.problems.is_empty()
    }

    /// Ends the reading. Each setting that nobody has asked for becomes an error.
    #[must_use]
    pub fn finish(mut self) -> Report {
        for name in self.config.keys().filter(|name| !self.known.contains(*name)) {
            let mut defined = self.report.definitions.iter().map(|definition| definition.name.as_str());
            let remedy =
                most_similar(name, &mut defined).map_or("Remove it.".to_owned(), |known| format!("Did you mean {known}?"));
            self.report.problems.push(Problem::new(name, format!("The setting {} is unknown. {remedy}", quoted(name))));
        }
        self.report
    }
}

fn alternatives(words: &[&str]) -> String {
    match words {
        [others @ .., last] if !others.is_empty() => format!("{} or {last}", others.join(", ")),
        _ => words.concat(),
    }
}

/// The class that `given` probably stands for. Packages don't count: a long one makes all of its classes look alike.
#[must_use]
pub fn similar_class<'a>(given: &str, classes: &[&'a str]) -> Option<&'a str> {
    let name = most_similar(simple_name(given), &mut classes.iter().copied().map(simple_name))?;
    let mut found = classes.iter().copied().filter(|class| simple_name(class) == name);
    let first = found.clone().next();
    found.find(|class| class.ends_with("$Key") == given.ends_with("$Key")).or(first)
}

/// Without the endings that many classes share.
fn simple_name(class: &str) -> &str {
    let name = class.rsplit('.').next().unwrap_or(class);
    name.split('$').next().unwrap_or(name).trim_end_matches("Connector").trim_end_matches("Converter")
}

/// The name that `given` is probably a misspelling of.
pub fn most_similar<'a>(given: &str, names: &mut dyn Iterator<Item = &'a str>) -> Option<&'a str> {
    if given.len() > crate::limits::QUOTED_BYTES_MAX {
        return None;
    }
    let distance_max = (given.len() / 4).clamp(1, 4);
    let near = names.filter(|name| name.len().abs_diff(given.len()) <= distance_max);
    let (distance, name) = near.map(|name| (strsim::osa_distance(&given.to_lowercase(), &name.to_lowercase()), name)).min()?;
    (distance <= distance_max).then_some(name)
}

/// Whether a setting holds a secret: by its name, also a misspelt one, or because its value is a URL with a login.
#[must_use]
pub fn is_secret(name: &str, value: &str) -> bool {
    const PARTS: [&str; 13] = [
        "passw",
        "passphrase",
        "secret",
        "token",
        "jaas",
        "user.info",
        "api.key",
        "apikey",
        "keystore.key",
        "private.key",
        "account.key",
        "keyfile",
        "authorization",
    ];
    let (name, value) = (name.to_lowercase(), value.to_lowercase());
    let last_word = name.rsplit(['.', '_', '-']).next().unwrap_or_default();
    let has_login = value.contains('@') && (value.contains("://") || ["url", "uri"].contains(&last_word));
    // The user chooses the alias of a transform, such as `hidePassword`.
    let name = if name.starts_with("transforms.") || name.starts_with("predicates.") { last_word } else { &name };
    PARTS.iter().any(|part| name.contains(part))
        || ["pass", "pwd", "credentials"].contains(&last_word)
        || most_similar(last_word, &mut ["password"].into_iter()).is_some()
        || value.contains("password=")
        || has_login
}

/// A copy for answers and logs, with [`HIDDEN`] for each secret.
#[must_use]
pub fn hide_secrets(config: &Config) -> Config {
    config.iter().map(|(name, value)| (name.clone(), if is_secret(name, value) { HIDDEN } else { value }.to_owned())).collect()
}
