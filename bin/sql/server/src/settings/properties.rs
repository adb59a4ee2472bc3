//! The properties of queries, as the server takes them from requests and from its own settings. The engine has their table.

use super::{is_of_server, usual_name};
use crate::limits::SQL_PROPERTY_BYTES_MAX;
use ottla_core::config::nearest_setting;
use ottla_sql_engine::{Properties, properties as table};

pub use table::{
    ASSERT_SCHEMA_TIMEOUT, ASSERT_TOPIC_TIMEOUT, BAD_RECORDS, CACHE_BYTES, COMMIT_INTERVAL, DEAD_LETTER_TOPIC, ENGINE,
    OFFSET_RESET, get, names, short_name,
};

/// The server does not start if its settings give one of these a value that it can't honour. An operator would rely on it.
const PROMISES: [&str; 5] = [
    "isolation.level",
    "ksql.fail.on.production.error",
    "ksql.insert.into.values.enabled",
    "ksql.query.push.v2.continuation.tokens.enabled",
    "ksql.variable.substitution.enable",
];

/// Whether the server reads this property in its settings. It warns about ksqlDB's other ones.
pub(super) fn is_known(name: &str) -> bool {
    table::is_honoured(name) || PROMISES.contains(&short_name(name))
}

/// Checks a property, and sets it under its short name. The error is a sentence without a full stop.
pub fn set(properties: &mut Properties, name: &str, value: &str) -> Result<(), String> {
    check_name(name)?;
    if value.len() > SQL_PROPERTY_BYTES_MAX {
        return Err(format!("The value of {name} has more than {SQL_PROPERTY_BYTES_MAX} bytes"));
    }
    table::set(properties, name, value)
}

pub fn unset(properties: &mut Properties, name: &str) -> Result<(), String> {
    check_name(name).map(|()| table::unset(properties, name))
}

fn check_name(name: &str) -> Result<(), String> {
    if name.len() > SQL_PROPERTY_BYTES_MAX {
        Err(format!("The name of a property has more than {SQL_PROPERTY_BYTES_MAX} bytes"))
    } else if is_of_server(usual_name(name)) {
        Err(format!("A request can't set {name}. Set it in the server's properties file"))
    } else if table::is_known(name) {
        Ok(())
    } else {
        let hint = nearest_setting(short_name(name), names()).map(|near| format!("A similar one is '{near}'"));
        Err(format!("There is no property {name:?}. {}", hint.as_deref().unwrap_or("SHOW PROPERTIES lists those with an effect")))
    }
}
