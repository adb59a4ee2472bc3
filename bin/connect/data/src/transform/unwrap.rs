//! Debezium's `ExtractNewRecordState`, which replaces a change event by its row.

use super::{Nulls, no_field};
use crate::cache::Cache;
use crate::envelope::{Change, has_envelope_schema};
use crate::{Data, DataError, Field, Header, Record, Schema, Settings, Text, Type, Value};

#[derive(Clone)]
pub struct Unwrap {
    deletes: Deletes,
    keeps_tombstones: bool,
    refuses_truncates: bool,
    route_field: Option<String>,
    fields: Vec<Addition>,
    headers: Vec<Addition>,
    nulls: Nulls,
    schemas: Cache<Schema>,
}

/// What the event of a delete becomes.
#[derive(Clone, Copy, PartialEq)]
enum Deletes {
    Nothing,
    Null,
    Tombstone,
    /// The old row. All rows then have the field `__deleted`.
    MarkedRow,
}

/// A field of the envelope that is copied.
#[derive(Clone)]
struct Addition {
    parent: Option<String>,
    field: String,
    name: String,
}

/// Names the mode that has replaced two settings of Debezium 2. By default, they dropped both deletes and tombstones.
fn refuse_old_modes(settings: &mut Settings) {
    let keeps_tombstones = settings.is("drop.tombstones", "false");
    let mode = match (settings.is("delete.handling.mode", "rewrite"), keeps_tombstones) {
        (true, true) => "rewrite-with-tombstone",
        (true, false) => "rewrite",
        (false, false) if !settings.is("delete.handling.mode", "none") => "drop",
        (false, _) => "tombstone",
    };
    let remedy = format!("Replace drop.tombstones and delete.handling.mode with delete.tombstone.handling.mode={mode}.");
    settings.unsupported(&["drop.tombstones", "delete.handling.mode"], &remedy);
}

impl Unwrap {
    pub fn read(settings: &mut Settings) -> Unwrap {
        let modes = [
            ("tombstone", (Deletes::Null, false)),
            ("drop", (Deletes::Nothing, false)),
            ("rewrite", (Deletes::MarkedRow, false)),
            ("rewrite-with-tombstone", (Deletes::MarkedRow, true)),
            ("delete-to-tombstone", (Deletes::Tombstone, false)),
        ];
        let (deletes, keeps_tombstones) = settings.choice("delete.tombstone.handling.mode", &modes);
        refuse_old_modes(settings);
        settings.unsupported(&["drop.fields.*"], "Drop fields with ReplaceField.");
        Unwrap {
            deletes,
            keeps_tombstones,
            refuses_truncates: false,
            route_field: settings.optional("route.by.field"),
            fields: Addition::read(settings, "add.fields"),
            headers: Addition::read(settings, "add.headers"),
            nulls: Nulls::read(settings),
            schemas: Cache::default(),
        }
    }

    /// Compaction can leave only the tombstone of a delete.
    pub fn adapt_to_sink(&mut self, settings: &mut Settings) {
        const WHY: &str =
            "A sink would miss a delete of which compaction has left only the tombstone. Move the transform to the source";
        if self.deletes == Deletes::Nothing {
            return;
        }
        if self.routes() {
            settings.problem("route.by.field", format!("{WHY}, or set delete.tombstone.handling.mode=drop."));
        } else if self.deletes == Deletes::MarkedRow && !self.keeps_tombstones {
            settings.problem("delete.tombstone.handling.mode", format!("{WHY}, or choose rewrite-with-tombstone."));
        }
        (self.keeps_tombstones, self.refuses_truncates) = (true, true);
    }

    pub fn routes(&self) -> bool {
        self.route_field.is_some()
    }

    pub fn apply(&mut self, mut record: Record) -> Result<Option<Record>, DataError> {
        if record.value.value.is_null() {
            let operations = self.headers.iter().filter(|header| header.field == "op");
            record.headers.extend(operations.map(|header| Header::new(&header.name, Data::string("d"))));
            return Ok(self.keeps_tombstones.then_some(record));
        }
        if !has_envelope_schema(&record.value) {
            return Ok(Some(record));
        }
        let (row, is_deleted) = match Change::of(&record.value)? {
            Change::Upsert(row) => (row, false),
            Change::Delete(row) if self.deletes != Deletes::Nothing => (row, true),
            Change::Row(_) => return Ok(Some(record)),
            Change::Truncate if self.refuses_truncates => {
                return Err(DataError::new("it would drop a truncate; remove the transform, which Ottla's sinks don't need"));
            }
            _ => return Ok(None),
        };
        for header in &self.headers {
            record.headers.push(Header::new(&header.name, header.data(&record.value, self.nulls)?));
        }
        if let Some(name) = &self.route_field {
            let topic = self.nulls.field(&row, name)?;
            record.topic = if topic.value.is_null() { record.topic } else { Text::new(topic.to_string()) };
        }
        record.value = match self.deletes {
            Deletes::Null if is_deleted => Data { value: Value::Null, ..row },
            Deletes::Tombstone if is_deleted => Data::default(),
            _ => self.with_fields(&record.value, &row, is_deleted)?,
        };
        Ok(Some(record))
    }

    fn with_fields(&mut self, envelope: &Data, row: &Data, is_deleted: bool) -> Result<Data, DataError> {
        let (Some(envelope_schema), Value::Struct(row)) = (&envelope.schema, &row.value) else {
            return Err(DataError::new("the change event has no row"));
        };
        let added = self.fields.iter().map(|field| field.data(envelope, self.nulls)).collect::<Result<Vec<_>, _>>()?;
        let mark = (self.deletes == Deletes::MarkedRow).then(|| Value::string(if is_deleted { "true" } else { "false" }));
        let schema = self.schemas.derived(envelope_schema, &|| {
            if envelope_schema
                .field("before")
                .zip(envelope_schema.field("after"))
                .is_some_and(|(old, new)| old.fields() != new.fields())
            {
                return Err(DataError::new("\"before\" and \"after\" have different fields"));
            }
            let mut fields = row.schema().fields().to_vec();
            fields.extend(mark.as_ref().map(|_| Field::new("__deleted", Schema::new(Type::String).optional())));
            for (addition, data) in self.fields.iter().zip(&added) {
                let schema = data.schema.clone().ok_or_else(|| no_field(&addition.field))?;
                fields.push(Field::new(&addition.name, schema.optional().with_default(Value::Null)));
            }
            Ok(row.schema().clone().with_fields(fields))
        })?;
        let values = row.values().iter().cloned().chain(mark).chain(added.into_iter().map(|data| data.value));
        Ok(Data::structure(&schema, values.collect::<Vec<_>>()))
    }
}

impl Addition {
    fn read(settings: &mut Settings, list: &str) -> Vec<Addition> {
        let prefix = settings.raw(&format!("{list}.prefix")).unwrap_or("__".to_owned());
        let mut additions = Vec::new();
        for item in settings.list(list) {
            let (path, alias) = item.split_once(':').map_or((item.as_str(), None), |(path, alias)| (path, Some(alias)));
            let (parent, field) = match (path.split_once('.'), path) {
                (Some((parent, field)), _) => (Some(parent), field),
                (None, "op" | "ts_ms" | "ts_us" | "ts_ns") => (None, path),
                (None, "id" | "total_order" | "data_collection_order") => (Some("transaction"), path),
                (None, _) => (Some("source"), path),
            };
            if field.contains('.') || alias.is_some_and(|alias| alias.is_empty() || alias.contains(':')) {
                settings.problem(list, "Write each item like op, source.lsn or source.lsn:NEW_NAME.");
            }
            let name = format!("{prefix}{}", alias.unwrap_or(&path.replace('.', "_")));
            additions.push(Addition { parent: parent.map(str::to_owned), field: field.to_owned(), name });
        }
        additions
    }

    fn data(&self, envelope: &Data, nulls: Nulls) -> Result<Data, DataError> {
        let data = match &self.parent {
            Some(parent) => nulls.field(&nulls.field(envelope, parent)?, &self.field)?,
            None => nulls.field(envelope, &self.field)?,
        };
        Ok(if data.value.is_null() { Data { schema: data.schema.map(Schema::optional), ..data } } else { data })
    }
}
