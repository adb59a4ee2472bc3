//! Reads the bodies of requests. No error quotes a value, because it may be a password.

use crate::limits::{WORKER_BODY_BYTES_MAX, WORKER_NAME_BYTES_MAX, WORKER_SETTINGS_MAX};
use ottla_connect_data::Config;
use ottla_service::error::{Code, Error};
use ottla_system::text_file;
use serde_json::{Map, Value};

pub fn object(body: &[u8]) -> Result<Map<String, Value>, Error> {
    let text = text_file::decode(body).map_err(|why| Code::BadRequest.error(format!("The body can't be read: {why}.")))?;
    let value = serde_json::from_str(&text).map_err(|error| Code::BadRequest.error(format!("The body is not JSON: {error}.")))?;
    let Value::Object(members) = value else { return Err(Code::BadRequest.error("The body must be a JSON object.")) };
    Ok(members)
}

/// Adds settings to `config`. Null removes one.
pub fn settings(mut config: Config, members: Map<String, Value>) -> Result<Config, Error> {
    for (name, value) in members {
        // In a properties file with a wrong separator, the value ends up in the name.
        if name.contains(['=', '\n']) || name.len() > WORKER_NAME_BYTES_MAX {
            return Err(Code::BadRequest.error("The name of a setting is too long, or has a line break or an equals sign."));
        }
        match value {
            Value::Null => config.remove(&name),
            Value::String(text) => config.insert(name, text),
            Value::Bool(_) | Value::Number(_) => config.insert(name, value.to_string()),
            Value::Object(_) if name == "config" => {
                return Err(Code::BadRequest.error("This path takes only the settings. Send the content of \"config\"."));
            }
            Value::Array(_) | Value::Object(_) => {
                return Err(Code::BadRequest.error(format!("The value of {name:?} must be a text. Write a list as \"a,b\".")));
            }
        };
    }
    Ok(config)
}

pub fn check_size(config: &Config) -> Result<(), Error> {
    let bytes: usize = config.iter().map(|(name, value)| name.len() + value.len()).sum();
    if config.len() <= WORKER_SETTINGS_MAX && bytes <= WORKER_BODY_BYTES_MAX {
        return Ok(());
    }
    Err(Code::TooLarge
        .error(format!("A connector has at most {WORKER_SETTINGS_MAX} settings of {WORKER_BODY_BYTES_MAX} bytes in all.")))
}

/// Checks a connector's name, and adds it to its settings.
pub fn add_name(config: &mut Config, name: &str) -> Result<(), Error> {
    let is_odd = name.trim() != name || name.contains(char::is_control) || name.contains("${");
    if is_odd || ["", ".", ".."].contains(&name) || name.len() > WORKER_NAME_BYTES_MAX {
        return Err(Code::BadRequest.error(format!(
            "Give the connector a \"name\" of 1 to {WORKER_NAME_BYTES_MAX} bytes, without control characters, placeholders or blanks at its ends."
        )));
    }
    if config.insert("name".to_owned(), name.to_owned()).is_some_and(|given| given.trim() != name) {
        return Err(Code::BadRequest.error(format!("The setting \"name\" differs from the connector's name {name}. Remove it.")));
    }
    Ok(())
}
