//! [`Expansion`]: finds a schema for the JSON payload of an outbox event.

use crate::limits::QUOTED_BYTES_MAX;
use crate::{Data, Field, Schema, Settings, Type, Value, json};
use std::collections::BTreeMap;

#[derive(Clone, Copy)]
pub struct Expansion {
    keeps_nulls: bool,
    keeps_empty_arrays: bool,
}

/// No schema holds these values without a loss.
struct NoSchema;

impl Expansion {
    pub fn read(settings: &mut Settings) -> Option<Expansion> {
        let keeps_nulls = settings.choice("table.json.payload.null.behavior", &[("ignore", false), ("optional_bytes", true)]);
        let keeps_empty_arrays =
            settings.choice("table.json.payload.empty.array.behavior", &[("ignore", false), ("optional_string", true)]);
        settings.boolean("table.expand.json.payload", false).then_some(Expansion { keeps_nulls, keeps_empty_arrays })
    }

    /// `None` if the text is no JSON object, or has no schema. The payload then stays a string.
    pub fn apply(self, name: &str, text: &str) -> Option<Data> {
        let json = json::parse(text.as_bytes()).ok().filter(|json| matches!(json, Value::Map(_)))?;
        let schema = self.schema(name, &[&json]).ok()??;
        Some(Data::new(&schema, json::typed(&schema, &json, false).ok()?))
    }

    /// The schema of all values at one path. Without one, the field is left out.
    fn schema(self, path: &str, values: &[&Value]) -> Result<Option<Schema>, NoSchema> {
        let values: Vec<&Value> = values.iter().copied().filter(|value| !value.is_null()).collect();
        let all = |test: fn(&Value) -> bool| values.iter().copied().all(test);
        let kind = match values.first() {
            None => self.keeps_nulls.then_some(Type::Bytes),
            Some(Value::Boolean(_)) => Some(Type::Boolean),
            Some(Value::String(_)) => Some(Type::String),
            Some(Value::Map(_)) => return Ok(Some(Schema::of_fields(self.fields(path, &values)?).named(path).optional())),
            _ if all(|value| matches!(value, Value::Array(_))) => self.items(path, &values)?.map(Type::Array),
            _ if all(|value| value.as_i64().is_some_and(|number| i32::try_from(number).is_ok())) => Some(Type::Int32),
            _ if all(|value| value.as_i64().is_some()) => Some(Type::Int64),
            _ if all(fits_double) => Some(Type::Float64),
            _ => return Err(NoSchema),
        };
        Ok(kind.map(|kind| Schema::new(kind).optional()))
    }

    fn items(self, path: &str, arrays: &[&Value]) -> Result<Option<Schema>, NoSchema> {
        let items: Vec<&Value> = arrays.iter().flat_map(|array| array.items()).collect();
        if items.is_empty() {
            return Ok(self.keeps_empty_arrays.then(|| Schema::new(Type::String).optional()));
        }
        let are_objects = items.iter().all(|item| matches!(item, Value::Map(_)));
        Ok(Some(self.schema(path, &items)?.ok_or(NoSchema)?.with_optional(!are_objects)))
    }

    fn fields(self, path: &str, objects: &[&Value]) -> Result<Vec<Field>, NoSchema> {
        let (mut names, mut members) = (Vec::new(), BTreeMap::<&str, Vec<&Value>>::new());
        for (name, value) in objects.iter().flat_map(|object| object.entries()) {
            let name = name.as_str().unwrap_or_default();
            let values = members.entry(name).or_default();
            names.extend(values.is_empty().then_some(name));
            values.push(value);
        }
        // Each field repeats the path, so a long one is shortened.
        let path = &path[..path.floor_char_boundary(QUOTED_BYTES_MAX)];
        let mut fields = Vec::new();
        for name in names {
            fields.extend(self.schema(&format!("{path}.{name}"), &members[name])?.map(|schema| Field::new(name, schema)));
        }
        Ok(fields)
    }
}

fn fits_double(value: &Value) -> bool {
    matches!(value, Value::Float64(_)) || value.as_i64().is_some_and(|number| number.unsigned_abs() <= 1 << f64::MANTISSA_DIGITS)
}
