//! [`Chain`]: a connector's transforms, each with its predicate.

mod expand;
mod extract;
mod fields;
mod mask;
mod outbox;
mod predicate;
mod routers;
mod unwrap;

pub use predicate::PREDICATE_CLASSES;

use crate::envelope::Change;
use crate::error::quoted;
use crate::limits::TRANSFORMS_MAX;
use crate::{Data, DataError, Record, Settings, Struct, Value};
use predicate::Predicate;
use std::fmt;

/// The transforms.
pub const TRANSFORM_CLASSES: &[&str] = &[
    "io.debezium.transforms.ExtractNewRecordState",
    "io.debezium.transforms.outbox.EventRouter",
    "org.apache.kafka.connect.transforms.ExtractField$Key",
    "org.apache.kafka.connect.transforms.ExtractField$Value",
    "org.apache.kafka.connect.transforms.Filter",
    "org.apache.kafka.connect.transforms.InsertField$Key",
    "org.apache.kafka.connect.transforms.InsertField$Value",
    "org.apache.kafka.connect.transforms.MaskField$Key",
    "org.apache.kafka.connect.transforms.MaskField$Value",
    "org.apache.kafka.connect.transforms.RegexRouter",
    "org.apache.kafka.connect.transforms.ReplaceField$Key",
    "org.apache.kafka.connect.transforms.ReplaceField$Value",
    "org.apache.kafka.connect.transforms.TimestampRouter",
    "org.apache.kafka.connect.transforms.ValueToKey",
];

/// A record that a transform refuses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransformError {
    /// The transform's name in the setting `transforms`.
    pub alias: String,
    /// Its class.
    pub class: &'static str,
    /// The reason.
    pub error: DataError,
}

impl fmt::Display for TransformError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "transform {}: {}", quoted(&self.alias), self.error)
    }
}

/// The transforms of a connector, in order.
#[derive(Clone, Default)]
pub struct Chain(Vec<Step>);

#[derive(Clone)]
struct Step {
    alias: String,
    class: &'static str,
    predicate: Option<Predicate>,
    is_negated: bool,
    is_for_key: bool,
    transform: Transform,
}

#[derive(Clone)]
enum Transform {
    Unwrap(Box<unwrap::Unwrap>),
    Outbox(Box<outbox::Outbox>),
    Extract(extract::ExtractField),
    ValueToKey(extract::ValueToKey),
    Insert(fields::InsertField),
    Replace(fields::ReplaceField),
    Mask(mask::MaskField),
    RegexRouter(routers::RegexRouter),
    TimestampRouter(routers::TimestampRouter),
    Filter,
}

impl Chain {
    /// Reads `transforms`, `predicates` and the settings below them.
    pub fn read(settings: &mut Settings) -> Chain {
        let mut predicates = Vec::new();
        for alias in aliases(settings, "predicates") {
            let predicate = settings.within(&format!("predicates.{alias}."), Predicate::read);
            predicates.push((alias, predicate));
        }
        let mut steps = Vec::new();
        for alias in aliases(settings, "transforms") {
            steps.extend(settings.within(&format!("transforms.{alias}."), |settings| Step::read(settings, &alias, &predicates)));
        }
        Chain(steps)
    }

    /// Makes sure that no transform of a sink drops a delete or a truncate, unless its settings ask for that.
    pub fn adapt_to_sink(&mut self, settings: &mut Settings) {
        for step in &mut self.0 {
            if let Transform::Unwrap(unwrap) = &mut step.transform {
                settings.within(&format!("transforms.{}.", step.alias), |settings| unwrap.adapt_to_sink(settings));
            }
        }
    }

    /// Whether it has no transform.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a record can leave with another topic than it came with.
    #[must_use]
    pub fn changes_topics(&self) -> bool {
        self.0.iter().any(|step| step.transform.changes_topics())
    }

    /// Where the records of a topic go. It is `None` if that depends on the records.
    #[must_use]
    pub fn route(&self, topic: &str) -> Option<String> {
        let mut record = Record { topic: topic.into(), ..Record::default() };
        for step in self.0.iter().filter(|step| step.transform.changes_topics()) {
            if !matches!(step.predicate, None | Some(Predicate::TopicNameMatches(_))) {
                return None;
            }
            if step.applies_to(&record).ok()? {
                let Transform::RegexRouter(router) = &step.transform else { return None };
                record.topic = router.clone().route(&record.topic).ok()?;
            }
        }
        Some(record.topic.into())
    }

    /// What a user should know about the last record.
    pub fn take_warning(&mut self) -> Option<String> {
        self.0.iter_mut().find_map(|step| {
            let Transform::Outbox(outbox) = &mut step.transform else { return None };
            outbox.warning.take()
        })
    }

    /// The record after all transforms, unless one of them drops it.
    pub fn apply(&mut self, mut record: Record) -> Result<Option<Record>, TransformError> {
        for step in &mut self.0 {
            match step.apply(record) {
                Ok(Some(next)) => record = next,
                Ok(None) => return Ok(None),
                Err(error) => return Err(TransformError { alias: step.alias.clone(), class: step.class, error }),
            }
        }
        Ok(Some(record))
    }
}

impl fmt::Debug for Chain {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_list().entries(self.0.iter().map(|step| &step.alias)).finish()
    }
}

fn aliases(settings: &mut Settings, list: &str) -> Vec<String> {
    let mut aliases = settings.list(list);
    if aliases.len() > TRANSFORMS_MAX || (1..aliases.len()).any(|index| aliases[..index].contains(&aliases[index])) {
        settings.problem(list, format!("List at most {TRANSFORMS_MAX} names, each of them once."));
        aliases.truncate(TRANSFORMS_MAX);
    }
    settings.within(&format!("{list}."), |settings| {
        for name in settings.names() {
            if !aliases.iter().any(|alias| name.strip_prefix(alias).is_some_and(|rest| rest.starts_with('.'))) {
                let alias = quoted(name.split('.').next().unwrap_or_default());
                settings.problem(&name, format!("Add {alias} to the list in \"{list}\", or remove this setting."));
            }
        }
    });
    aliases
}

/// The setting `type`. If that is wrong, the settings beside it are not judged.
fn class(settings: &mut Settings, classes: &[&'static str]) -> Option<&'static str> {
    let found = settings.class("type", classes);
    settings.required("type", &format!("a class such as {}", classes[0]));
    if found.is_none() {
        settings.with_prefix("");
    }
    found.map(|index| classes[index])
}

impl Step {
    fn read(settings: &mut Settings, alias: &str, predicates: &[(String, Option<Predicate>)]) -> Option<Step> {
        let class = class(settings, TRANSFORM_CLASSES)?;
        let (wanted, is_negated) = (settings.optional("predicate"), settings.boolean("negate", false));
        let found = predicates.iter().find(|(alias, _)| Some(alias) == wanted.as_ref());
        if found.is_none() && (wanted.is_some() || is_negated) {
            settings.problem("predicate", "Set it to a name from the list in \"predicates\".");
        }
        let transform = Transform::read(settings, class.rsplit('.').next()?.split('$').next()?)?;
        if wanted.is_none() && matches!(transform, Transform::Filter) {
            settings.warn("predicate", "Without a predicate, this filter drops every record.");
        }
        let predicate = found.and_then(|(_, predicate)| predicate.clone());
        Some(Step { alias: alias.to_owned(), class, predicate, is_negated, is_for_key: class.ends_with("$Key"), transform })
    }

    fn applies_to(&self, record: &Record) -> Result<bool, DataError> {
        self.predicate.as_ref().map_or(Ok(true), |predicate| Ok(predicate.holds(record)? != self.is_negated))
    }

    fn apply(&mut self, mut record: Record) -> Result<Option<Record>, DataError> {
        if !self.applies_to(&record)? {
            return Ok(Some(record));
        }
        let data = if self.is_for_key { &record.key } else { &record.value };
        let changed = match &mut self.transform {
            Transform::Filter => return Ok(None),
            Transform::Unwrap(unwrap) => return unwrap.apply(record),
            Transform::Outbox(outbox) => return outbox.apply(record),
            Transform::RegexRouter(router) => return Ok(Some(Record { topic: router.route(&record.topic)?, ..record })),
            Transform::TimestampRouter(router) => return Ok(Some(Record { topic: router.route(&record)?, ..record })),
            Transform::ValueToKey(copy) => return Ok(Some(Record { key: copy.apply(data)?, ..record })),
            Transform::Extract(extract) => extract.apply(data)?,
            _ if data.value.is_null() => return Ok(Some(record)),
            Transform::Insert(insert) => insert.apply(data, &record)?,
            Transform::Replace(replace) => replace.apply(data)?,
            Transform::Mask(mask) => mask.apply(data)?,
        };
        *(if self.is_for_key { &mut record.key } else { &mut record.value }) = changed;
        Ok(Some(record))
    }
}

impl Transform {
    fn read(settings: &mut Settings, name: &str) -> Option<Transform> {
        Some(match name {
            "ExtractNewRecordState" => Transform::Unwrap(Box::new(unwrap::Unwrap::read(settings))),
            "EventRouter" => Transform::Outbox(Box::new(outbox::Outbox::read(settings)?)),
            "ExtractField" => Transform::Extract(extract::ExtractField::read(settings)),
            "ValueToKey" => Transform::ValueToKey(extract::ValueToKey::read(settings)),
            "InsertField" => Transform::Insert(fields::InsertField::read(settings)),
            "ReplaceField" => Transform::Replace(fields::ReplaceField::read(settings)),
            "MaskField" => Transform::Mask(mask::MaskField::read(settings)),
            "RegexRouter" => Transform::RegexRouter(routers::RegexRouter::read(settings)?),
            "TimestampRouter" => Transform::TimestampRouter(routers::TimestampRouter::read(settings)),
            "Filter" => Transform::Filter,
            _ => unreachable!("each of the classes has its line here"),
        })
    }

    fn changes_topics(&self) -> bool {
        match self {
            Transform::Unwrap(unwrap) => unwrap.routes(),
            other => matches!(other, Transform::Outbox(_) | Transform::RegexRouter(_) | Transform::TimestampRouter(_)),
        }
    }
}

/// What the transforms of fields work on.
enum Row<'a> {
    Struct(&'a Struct),
    Map(&'a [(Value, Value)]),
}

impl Row<'_> {
    fn of(data: &Data) -> Result<Row<'_>, DataError> {
        match &data.value {
            Value::Struct(row) => Ok(Row::Struct(row)),
            Value::Map(entries) if data.schema.is_none() => Ok(Row::Map(entries)),
            Value::Null => Err(DataError::new("a tombstone has no fields; leave it out with the predicate RecordIsTombstone")),
            other => Err(DataError(format!("it needs a struct or a JSON object, and got {}; check the converter", other.kind()))),
        }
    }
}

/// Whether a transform reads a null as the field's default.
#[derive(Clone, Copy)]
struct Nulls {
    are_replaced: bool,
}

impl Nulls {
    fn read(settings: &mut Settings) -> Nulls {
        Nulls { are_replaced: settings.boolean("replace.null.with.default", false) }
    }

    fn values(self, row: &Struct) -> impl Iterator<Item = Value> {
        let fields = row.schema().fields().iter().zip(row.values());
        fields.map(move |(field, value)| field.schema.or_default(value, self.are_replaced).clone())
    }

    /// A field that a schema must have. Without a schema, a missing field is null.
    fn field(self, row: &Data, name: &str) -> Result<Data, DataError> {
        let value = row.value.get(name).unwrap_or(&Value::Null);
        let Some(schema) = &row.schema else { return Ok(Data::schemaless(value.clone())) };
        let schema = schema.field(name).ok_or_else(|| no_field(name))?;
        Ok(Data::new(schema, if row.value.is_null() { value } else { schema.or_default(value, self.are_replaced) }.clone()))
    }
}

/// Refuses to pass on the fields that a user wants to hide, because they are within the row of a change event.
fn check_reach(data: &Data, hidden: &[String]) -> Result<(), DataError> {
    let Ok(Change::Upsert(row) | Change::Delete(row)) = Change::of(data) else { return Ok(()) };
    let missed = hidden.iter().find(|name| data.value.get(name).is_none() && row.value.get(name).is_some());
    let remedy = "put ExtractNewRecordState first, which needs records with schemas";
    missed.map_or(Ok(()), |name| Err(DataError(format!("it would stay visible in the change event; {remedy}")).in_field(name)))
}

fn no_field(name: &str) -> DataError {
    DataError(format!("there is no field {}; correct the name, or limit the transform with a predicate", quoted(name)))
}

fn required_fields(settings: &mut Settings) -> Vec<String> {
    let fields = settings.list("fields");
    if fields.is_empty() {
        settings.problem("fields", "This setting is missing. Set it to names of fields, with commas between them.");
    }
    fields
}
