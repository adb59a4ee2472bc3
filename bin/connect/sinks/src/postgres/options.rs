//! [`Options`]: the settings of the PostgreSQL sink.

use super::login;
use super::names::Naming;
use crate::known_topics;
use crate::limits::BATCH_RECORDS_MAX;
use crate::unchanged::Unchanged;
use ottla_connect_data::{Chain, Settings};
use ottla_connect_postgres::Login;

const KEY_MODE: &str = "primary.key.mode";
const KEY_MODES: [(&str, KeyMode); 5] = [
    ("none", KeyMode::None),
    ("kafka", KeyMode::Kafka),
    ("record_key", KeyMode::RecordKey),
    ("record_value", KeyMode::RecordValue),
    ("record_header", KeyMode::RecordHeader),
];
const JAVA_ONLY: [&str; 9] = [
    "connection.pool.*",
    "connection.provider",
    "connection.restart.on.errors",
    "dialect.*",
    "flush.max.retries",
    "flush.retry.delay.ms",
    "hibernate.c3p0.*",
    "hibernate.dialect",
    "use.reduction.buffer",
];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum InsertMode {
    Insert,
    Upsert,
    Update,
}

/// Where a row's primary key comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum KeyMode {
    None,
    Kafka,
    RecordKey,
    RecordValue,
    RecordHeader,
}

pub(super) struct Options {
    pub login: Login,
    pub naming: Naming,
    pub insert_mode: InsertMode,
    pub key_mode: KeyMode,
    pub key_fields: Vec<String>,
    pub deletes: bool,
    pub truncates: bool,
    pub evolves: bool,
    pub batch_records: usize,
    pub unchanged: Unchanged,
    pub topics: Vec<String>,
    pub chain: Chain,
    /// Entries of both lists are `FIELD` or `TOPIC:FIELD`.
    included: Vec<String>,
    excluded: Vec<String>,
}

impl Options {
    pub fn read(settings: &mut Settings) -> Options {
        settings.only("use.time.zone", "UTC");
        settings.only("database.time_zone", "UTC");
        settings.java_only(&JAVA_ONLY);
        let modes = [("insert", InsertMode::Insert), ("upsert", InsertMode::Upsert), ("update", InsertMode::Update)];
        let options = Options {
            login: login::read(settings),
            naming: Naming::read(settings),
            insert_mode: settings.choice("insert.mode", &modes),
            key_mode: settings.choice(KEY_MODE, &KEY_MODES),
            key_fields: settings.list("primary.key.fields"),
            deletes: settings.boolean("delete.enabled", false),
            truncates: settings.boolean("truncate.enabled", false),
            evolves: settings.choice("schema.evolution", &[("none", false), ("basic", true)]),
            batch_records: settings.integer("batch.size", 500, 1..=BATCH_RECORDS_MAX) as usize,
            unchanged: Unchanged::read(settings),
            topics: known_topics(settings),
            chain: Chain::read(settings),
            included: settings.list("field.include.list"),
            excluded: settings.list("field.exclude.list"),
        };
        options.check(settings);
        options
    }

    fn check(&self, settings: &mut Settings) {
        if self.deletes && self.key_mode != KeyMode::RecordKey {
            settings.problem(KEY_MODE, "With delete.enabled=true, set it to record_key.");
        } else if self.insert_mode != InsertMode::Insert && self.key_mode == KeyMode::None {
            settings
                .problem(KEY_MODE, "This insert.mode needs a key. Set it to record_key, record_value, record_header or kafka.");
        }
        if !self.included.is_empty() && !self.excluded.is_empty() {
            settings.problem("field.exclude.list", "Remove this setting or field.include.list.");
        }
        for (name, fields) in [("field.include.list", &self.included), ("field.exclude.list", &self.excluded)] {
            if fields.iter().any(|field| field.contains(['*', '\\', '|'])) {
                settings.problem(name, "Patterns are not supported. List each field as FIELD or TOPIC:FIELD.");
            }
        }
        let schemas = "value.converter.schemas.enable";
        let is_json = settings.optional("value.converter").is_none_or(|class| class.ends_with("JsonConverter"));
        if is_json && settings.optional(schemas).is_some_and(|value| value.eq_ignore_ascii_case("false")) {
            settings.problem(schemas, "This sink needs the types of fields. Set it to true here and in the source, or use Avro.");
        }
    }

    pub fn takes_field(&self, topic: &str, field: &str) -> bool {
        let included = fields_of(&self.included, topic);
        (included.is_empty() || included.contains(&field)) && !fields_of(&self.excluded, topic).contains(&field)
    }
}

fn fields_of<'a>(list: &'a [String], topic: &str) -> Vec<&'a str> {
    let field =
        |entry: &'a String| entry.split_once(':').map_or(Some(&**entry), |(named, field)| (named == topic).then_some(field));
    list.iter().filter_map(field).collect()
}
