//! [`Input`]: the JSON body and the query parameters of an HTTP request to the console. Invalid input gets the status 400 with an
//! explanation.
//!
//! The console refuses a request that has an unknown field. Otherwise a user who misspelt `replication_factor` would get a
//! topic with the default replication factor, without noticing.

use crate::client::Client;
use crate::http::{Call, Refusal};
use serde_json::{Map, Value};
use std::str::FromStr;
use std::time::Duration;

/// Bytes of a text. Kafka's protocol has no longer strings.
const TEXT_BYTES_MAX: usize = 32_767;
/// How long a change may take. It waits for the controller or a coordinator, which may have to be elected first.
const CHANGE_PATIENCE: Duration = Duration::from_secs(10);

/// A JSON object. A field that is `null` counts as missing.
#[derive(Debug)]
pub struct Input(Map<String, Value>);

impl Input {
    /// The body of a call, which may have these fields and `confirm`. An empty body has no fields.
    pub fn of(call: &Call, fields: &[&str]) -> Result<Input, Refusal> {
        if call.body().is_empty() { Ok(Input(Map::new())) } else { Input::object(call.json()?, fields) }
    }

    /// An object that may have these fields and `confirm`.
    pub fn object(value: Value, fields: &[&str]) -> Result<Input, Refusal> {
        let Value::Object(object) = value else { return Err(Refusal::invalid("Send a JSON object.")) };
        match object.keys().find(|name| *name != "confirm" && !fields.contains(&name.as_str())) {
            Some(name) if fields.is_empty() => Err(Refusal::invalid(format!("The field {name} is unknown."))),
            Some(name) => Err(Refusal::invalid(format!("The field {name} is unknown; the fields are {}.", fields.join(", ")))),
            None => Ok(Input(object)),
        }
    }

    /// A field of any type.
    pub fn value(&self, name: &str) -> Option<&Value> {
        self.0.get(name).filter(|value| !value.is_null())
    }

    /// A text that is not empty.
    pub fn text(&self, name: &str) -> Result<Option<&str>, Refusal> {
        let wrong = || Refusal::invalid(format!("{name} must be a text of 1 to {TEXT_BYTES_MAX} bytes."));
        let is_fit = |text: &&str| (1..=TEXT_BYTES_MAX).contains(&text.len());
        self.value(name).map(|value| value.as_str().filter(is_fit).ok_or_else(wrong)).transpose()
    }

    /// A text that must be there.
    pub fn needed_text(&self, name: &str) -> Result<&str, Refusal> {
        needed(name, self.text(name)?)
    }

    /// A whole number from `min` on, written as a number or as a string.
    pub fn number<T: TryFrom<i64>>(&self, name: &str, min: i64) -> Result<Option<T>, Refusal> {
        let Some(value) = self.value(name) else { return Ok(None) };
        match value.as_i64().or_else(|| value.as_str()?.parse().ok()) {
            None => Err(Refusal::invalid(format!("{name} must be a whole number."))),
            Some(number) if number < min => Err(Refusal::invalid(format!("{name} must be at least {min}."))),
            Some(number) => T::try_from(number).map(Some).map_err(|_| Refusal::invalid(format!("{name} is too large."))),
        }
    }

    /// A number that must be there.
    pub fn needed_number<T: TryFrom<i64>>(&self, name: &str, min: i64) -> Result<T, Refusal> {
        needed(name, self.number(name, min)?)
    }

    /// A list that is not empty.
    pub fn list(&self, name: &str) -> Result<Option<&[Value]>, Refusal> {
        let wrong = || Refusal::invalid(format!("{name} must be a list that is not empty."));
        self.value(name)
            .map(|value| value.as_array().map(Vec::as_slice).filter(|list| !list.is_empty()).ok_or_else(wrong))
            .transpose()
    }

    /// The field `settings`, sorted by name. A value is `None` for `null`.
    pub fn settings(&self) -> Result<Vec<(&str, Option<String>)>, Refusal> {
        let Some(settings) = self.value("settings") else { return Ok(Vec::new()) };
        let wrong = || Refusal::invalid(r#"settings must be an object, such as {"retention.ms": "86400000"}."#);
        let mut all = Vec::new();
        for (name, value) in settings.as_object().ok_or_else(wrong)? {
            let text = match value {
                Value::Null => None,
                Value::String(text) => Some(text.clone()),
                Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
                Value::Array(_) | Value::Object(_) => return Err(wrong()),
            };
            if name.len().max(text.as_ref().map_or(0, String::len)) > TEXT_BYTES_MAX {
                return Err(Refusal::invalid(format!(
                    "The name and the value of a setting may have {TEXT_BYTES_MAX} bytes each."
                )));
            }
            all.push((name.as_str(), text));
        }
        all.sort();
        Ok(all)
    }

    /// Fails with the refusal of a check in `ottla_client::internal`, unless the field `force` is true.
    pub fn allow(&self, checked: Result<(), String>) -> Result<(), Refusal> {
        let is_forced = self.value("force").map_or(Some(false), Value::as_bool);
        match (checked, is_forced.ok_or_else(|| Refusal::invalid("force must be true or false."))?) {
            (Err(why), false) => Err(Refusal::invalid(format!(
                "The {why}. To do it anyway, use the command line with --force, or send \"force\": true."
            ))),
            (Ok(()), _) | (_, true) => Ok(()),
        }
    }

    /// Refuses unless the field `confirm` repeats the name of the thing that the request destroys.
    pub fn confirm(&self, name: &str) -> Result<(), Refusal> {
        if self.value("confirm").and_then(Value::as_str) == Some(name) {
            return Ok(());
        }
        Err(Refusal::invalid(format!("This can't be undone. Confirm it with \"confirm\": {} in the body.", Value::from(name))))
    }
}

/// Refuses if a field or a parameter is missing.
pub fn needed<T>(name: &str, value: Option<T>) -> Result<T, Refusal> {
    value.ok_or_else(|| Refusal::invalid(format!("The request needs {name}.")))
}

/// Turns the sentence of a parser about a field or a parameter into a refusal.
pub fn parsed<T>(name: &str, outcome: Result<T, String>) -> Result<T, Refusal> {
    outcome.map_err(|why| Refusal::invalid(format!("{name} is wrong: {why}.")))
}

/// A parameter of the query. An empty one counts as missing, because forms send their empty fields.
pub fn parameter<'a>(call: &'a Call, name: &str) -> Option<&'a str> {
    call.query(name).filter(|text| !text.is_empty())
}

/// A parameter of the query, which must be `expected`, such as "a number".
pub fn typed<T: FromStr>(call: &Call, name: &str, expected: &str) -> Result<Option<T>, Refusal> {
    let wrong = |_| Refusal::invalid(format!("{name} must be {expected}."));
    parameter(call, name).map(|text| text.parse().map_err(wrong)).transpose()
}

/// Whether the request must change nothing. A bare `?dry_run` is a mistake, and not a permission to change.
pub fn is_dry_run(call: &Call) -> Result<bool, Refusal> {
    call.query("dry_run").map_or(Ok(false), str::parse).map_err(|_| Refusal::invalid("dry_run must be true or false."))
}

/// The caller's client, with the patience that a change needs.
pub fn patient(call: &mut Call) -> &mut Client {
    let client = call.client();
    client.set_patience(CHANGE_PATIENCE);
    client
}
