//! The settings of a subject or a context: its [`Config`] with the compatibility [`Level`], and its [`Mode`].

use crate::error::excerpt;
use crate::{Code, Error};
use serde_json::{Map, Value};

/// The name of the level in `_schemas` and in answers. Requests call it `compatibility`.
const LEVEL: &str = "compatibilityLevel";
const POLICY: &str = "compatibilityPolicy";
const GROUP: &str = "compatibilityGroup";
const NORMALIZE: &str = "normalize";
/// Confluent's settings that Ottla does not have. It refuses them, so that no user relies on them.
const UNSUPPORTED: [&str; 6] =
    ["alias", "validateFields", "defaultMetadata", "overrideMetadata", "defaultRuleSet", "overrideRuleSet"];
/// Bytes of the name of a compatibility group.
const GROUP_BYTES_MAX: usize = 255;

/// A compatibility level: the old versions that a new version must fit, and how.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Level {
    pub(crate) name: &'static str,
    /// The new schema must read records of the old one.
    pub(crate) is_backward: bool,
    /// The old schema must read records of the new one.
    pub(crate) is_forward: bool,
    /// All versions count, not only the latest.
    pub(crate) is_transitive: bool,
}

/// The first one is the default.
const LEVELS: [Level; 7] = [
    Level { name: "BACKWARD", is_backward: true, is_forward: false, is_transitive: false },
    Level { name: "BACKWARD_TRANSITIVE", is_backward: true, is_forward: false, is_transitive: true },
    Level { name: "FORWARD", is_backward: false, is_forward: true, is_transitive: false },
    Level { name: "FORWARD_TRANSITIVE", is_backward: false, is_forward: true, is_transitive: true },
    Level { name: "FULL", is_backward: true, is_forward: true, is_transitive: false },
    Level { name: "FULL_TRANSITIVE", is_backward: true, is_forward: true, is_transitive: true },
    Level { name: "NONE", is_backward: false, is_forward: false, is_transitive: false },
];

/// The fields of a CONFIG record. It keeps fields that another registry wrote, even those without an effect here.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Config(pub(crate) Map<String, Value>);

/// The changes that a subject accepts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Mode {
    /// The registry chooses ids and versions.
    #[default]
    ReadWrite,
    /// None.
    ReadOnly,
    /// None, whatever the modes of the context's subjects are.
    ReadOnlyOverride,
    /// The client chooses ids and versions, and the registry checks no compatibility.
    Import,
}

impl Config {
    /// The settings that a request changes.
    pub(crate) fn from_request(json: &Value) -> Result<Config, Error> {
        let invalid = |message: String| Error::new(Code::InvalidConfig, message);
        if let Some(name) = UNSUPPORTED.iter().find(|name| !matches!(json[**name], Value::Null | Value::Bool(false))) {
            return Err(invalid(format!("This registry does not support the setting {name}.")));
        }
        let mut config = Config::default();
        let levels = LEVELS.map(|level| level.name);
        for (asked, stored, words) in [("compatibility", LEVEL, &levels[..]), (POLICY, POLICY, &["STRICT", "LENIENT"])] {
            if !json[asked].is_null() {
                let word = json[asked].as_str().and_then(|given| words.iter().find(|word| word.eq_ignore_ascii_case(given)));
                let wrong =
                    || invalid(format!("The {asked} {} is not one of {}.", excerpt(&json[asked].to_string()), words.join(", ")));
                config.0.insert(stored.to_owned(), (*word.ok_or_else(wrong)?).into());
            }
        }
        let is_group = json[GROUP].as_str().is_some_and(|group| group.len() <= GROUP_BYTES_MAX);
        for (name, is_valid, form) in
            [(NORMALIZE, json[NORMALIZE].is_boolean(), "true or false"), (GROUP, is_group, "a short string")]
        {
            if is_valid {
                config.0.insert(name.to_owned(), json[name].clone());
            } else if !json[name].is_null() {
                return Err(invalid(format!("The setting {name} must be {form}.")));
            }
        }
        if config.0.is_empty() {
            return Err(Error::new(Code::Malformed, r#"The body needs a setting, as in {"compatibility":"FULL"}."#));
        }
        Ok(config)
    }

    /// The settings as the answer to a change names them.
    pub(crate) fn as_request(&self) -> Value {
        self.0.iter().map(|(name, value)| (if name == LEVEL { "compatibility" } else { name.as_str() }, value.clone())).collect()
    }

    /// These settings, and those of `fallback` that they lack.
    pub(crate) fn over(mut self, fallback: &Config) -> Config {
        for (name, value) in &fallback.0 {
            self.0.entry(name).or_insert_with(|| value.clone());
        }
        self
    }

    /// These settings, with the default level if they have none.
    pub(crate) fn with_level(mut self) -> Config {
        self.0.insert(LEVEL.to_owned(), self.level().name.into());
        self
    }

    pub(crate) fn level(&self) -> Level {
        LEVELS.into_iter().find(|level| self.text(LEVEL) == Some(level.name)).unwrap_or(LEVELS[0])
    }

    pub(crate) fn is_lenient(&self) -> bool {
        self.text(POLICY) == Some("LENIENT")
    }

    pub(crate) fn normalizes(&self) -> bool {
        self.0.get(NORMALIZE) == Some(&Value::Bool(true))
    }

    /// A property in the metadata. Only versions with the same value of it must be compatible.
    pub(crate) fn group(&self) -> Option<&str> {
        self.text(GROUP)
    }

    fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.as_str()
    }
}

impl Mode {
    pub(crate) fn named(name: &str) -> Option<Mode> {
        [Mode::ReadWrite, Mode::ReadOnly, Mode::ReadOnlyOverride, Mode::Import]
            .into_iter()
            .find(|mode| mode.name().eq_ignore_ascii_case(name))
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Mode::ReadWrite => "READWRITE",
            Mode::ReadOnly => "READONLY",
            Mode::ReadOnlyOverride => "READONLY_OVERRIDE",
            Mode::Import => "IMPORT",
        }
    }
}
