//! [`Unchanged`]: finds the placeholders of large values that an update has not changed. No sink stores one.

use crate::quoted;
use ottla_connect_data::envelope::{Omissions, PLACEHOLDER, Placeholder};
use ottla_connect_data::{DataError, Settings, Value};
use ottla_connect_runtime::SinkRecord;
use std::rc::Rc;

const REMEDY: &str = "In the source database, run ALTER TABLE … REPLICA IDENTITY FULL. \
    If the value only looks like the placeholder, set a private unavailable.value.placeholder in source and sinks";

struct Forms {
    placeholder: Placeholder,
    /// The placeholder within JSON that no converter has read.
    in_json: String,
}

/// The default is for rows in which each value is data, such as those of a target.
#[derive(Clone, Default)]
pub(crate) struct Unchanged {
    forms: Option<Rc<Forms>>,
    /// Whether the placeholder could also be data, so that a sink can neither store nor skip it.
    is_doubtful: bool,
}

impl Unchanged {
    pub fn read(settings: &mut Settings) -> Unchanged {
        Unchanged::new(&settings.text("unavailable.value.placeholder", PLACEHOLDER))
    }

    fn new(text: &str) -> Unchanged {
        let forms = Forms { placeholder: Placeholder::new(text), in_json: format!(":\"{text}\"") };
        Unchanged { forms: Some(Rc::new(forms)), is_doubtful: false }
    }

    /// The header of a record overrides the settings.
    pub fn of(&self, record: &SinkRecord) -> Unchanged {
        match &record.omissions {
            Omissions::None => Unchanged::default(),
            Omissions::Named(text) => Unchanged::new(text),
            Omissions::Possible => self.clone(),
            Omissions::Doubtful => Unchanged { is_doubtful: true, ..self.clone() },
        }
    }

    /// Whether a field is the placeholder. A sink can't leave a part of a field alone, so one further down is an error.
    pub fn is_field(&self, value: &Value) -> Result<bool, DataError> {
        let Some(Forms { placeholder, .. }) = self.forms.as_deref() else { return Ok(false) };
        if placeholder.matches(value) && !self.is_doubtful {
            Ok(true)
        } else {
            refuse_if(placeholder.is_within(value)).map(|()| false)
        }
    }

    /// Fails if a value that is stored as a whole has a placeholder.
    pub fn check_whole(&self, value: &Value) -> Result<(), DataError> {
        let Some(Forms { placeholder, in_json }) = self.forms.as_deref() else { return Ok(()) };
        let text = value.as_str().or_else(|| str::from_utf8(value.as_bytes()?).ok());
        refuse_if(placeholder.is_within(value) || text.is_some_and(|text| text.contains(in_json)))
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
