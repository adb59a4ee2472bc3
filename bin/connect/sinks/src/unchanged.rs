//! [`Unchanged`]: finds the placeholders of large values that an update has not changed. No sink stores one.

use crate::quoted;
use ottla_connect_data::envelope::{Change, PLACEHOLDER, Placeholder};
use ottla_connect_data::{DataError, Record, Settings, Value};
use std::sync::LazyLock;

const REMEDY: &str = "In the source database, run ALTER TABLE … REPLICA IDENTITY FULL. \
    If the value only looks like the placeholder, set a private unavailable.value.placeholder in source and sinks";

pub(crate) struct Unchanged {
    placeholder: Placeholder,
    /// The placeholder within JSON that no converter has read.
    in_json: Option<String>,
}

impl Unchanged {
    pub fn read(settings: &mut Settings) -> Unchanged {
        let text = settings.text("unavailable.value.placeholder", PLACEHOLDER);
        Unchanged { placeholder: Placeholder::new(&text), in_json: Some(format!(":\"{text}\"")) }
    }

    /// For rows in which each value is data, such as those of a target.
    pub fn none() -> &'static Unchanged {
        static NONE: LazyLock<Unchanged> = LazyLock::new(|| Unchanged { placeholder: Placeholder::new(""), in_json: None });
        &NONE
    }

    /// A copied or inserted row lacks no value. But a create with an old key comes from an update.
    pub fn of(&self, record: &Record) -> &Unchanged {
        let is_whole = matches!(record.value.value.get_str("op"), Some("r" | "c"))
            && record.headers.iter().all(|header| header.name != "__debezium.oldkey")
            && matches!(Change::of(&record.value), Ok(Change::Upsert(_)));
        if is_whole { Unchanged::none() } else { self }
    }

    /// Whether a field is the placeholder. A sink can't leave a part of a field alone, so one further down is an error.
    pub fn is_field(&self, value: &Value) -> Result<bool, DataError> {
        if self.placeholder.matches(value) { Ok(true) } else { refuse_if(self.is_within(value)).map(|()| false) }
    }

    /// Fails if a value that is stored as a whole has a placeholder.
    pub fn check_whole(&self, value: &Value) -> Result<(), DataError> {
        let text = value.as_str().or_else(|| str::from_utf8(value.as_bytes()?).ok());
        refuse_if(self.is_within(value) || text.zip(self.in_json.as_ref()).is_some_and(|(text, form)| text.contains(form)))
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
