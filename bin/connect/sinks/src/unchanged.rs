//! [`Unchanged`]: finds the placeholders of large values that an update has not changed. No sink stores one.

use crate::quoted;
use ottla_connect_data::envelope::{PLACEHOLDER, Placeholder};
use ottla_connect_data::{DataError, Settings, Value};

const REMEDY: &str = "In the source database, run ALTER TABLE … REPLICA IDENTITY FULL";

pub(crate) struct Unchanged {
    placeholder: Placeholder,
    /// The placeholder within JSON that no converter has read.
    in_json: String,
}

impl Unchanged {
    pub fn read(settings: &mut Settings) -> Unchanged {
        let text = settings.text("unavailable.value.placeholder", PLACEHOLDER);
        Unchanged { placeholder: Placeholder::new(&text), in_json: format!(":\"{text}\"") }
    }

    /// Whether a field is the placeholder. A sink can't leave a part of a field alone, so one further down is an error.
    pub fn is_field(&self, value: &Value) -> Result<bool, DataError> {
        if self.placeholder.matches(value) { Ok(true) } else { refuse_if(self.is_within(value)).map(|()| false) }
    }

    /// Fails if a value that is stored as a whole has a placeholder.
    pub fn check_whole(&self, value: &Value) -> Result<(), DataError> {
        let text = value.as_str().or_else(|| str::from_utf8(value.as_bytes()?).ok());
        refuse_if(self.is_within(value) || text.is_some_and(|text| text.contains(&self.in_json)))
    }

    fn is_within(&self, value: &Value) -> bool {
        self.placeholder.matches(value)
            || matches!(value, Value::Struct(row) if row.values().iter().any(|value| self.is_within(value)))
            || matches!(value, Value::Map(entries) if entries.iter().any(|(_, value)| self.is_within(value)))
            || matches!(value, Value::Array(items) if items.iter().any(|value| self.is_within(value)))
    }
}

fn refuse_if(has_placeholder: bool) -> Result<(), DataError> {
    if has_placeholder {
        Err(DataError(format!("the record has a placeholder instead of a large value. {REMEDY}")))
    } else {
        Ok(())
    }
}

/// The reason why a record is bad whose field neither it nor the target has.
pub(crate) fn nothing_to_keep(field: &str) -> String {
    format!("the record lacks the large value of {}, and the target has none to keep. {REMEDY}", quoted(field))
}
