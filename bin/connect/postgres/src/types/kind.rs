//! [`Kind`]: the table from PostgreSQL's types to Debezium's schemas.

use super::modes::{Binary, Decimals, Times};
use super::{ColumnType, Modes, PgType, numbers};
use ottla_connect_data::{Field, Schema, Type, logical};

/// The way to read a text.
#[derive(Clone, Debug)]
pub(super) enum Kind {
    Boolean,
    Int16,
    Int32,
    Int64,
    Float32,
    Float64,
    Text,
    Uuid,
    /// With the column's scale, if it has one.
    Numeric(Decimals, Option<i32>),
    Money(Decimals, i32),
    Bytea(Binary),
    Bits,
    Days,
    DateText,
    Time(Unit),
    ZonedTime,
    Timestamp(Unit),
    /// With the digits after the second.
    ZonedTimestamp(usize),
    Duration,
    IntervalText,
    Point,
    Hstore,
    /// With the sign between the items.
    Array(Box<ColumnType>, char),
    /// The bytes of the text.
    Unknown(Binary),
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Unit {
    Millis,
    Micros,
    Text,
}

fn debezium(kind: Type, name: &str) -> Schema {
    Schema::new(kind).named(&format!("io.debezium.{name}")).with_version(1)
}

fn kafka(kind: Type, name: &str) -> Schema {
    Schema::new(kind).named(name).with_version(1)
}

impl Kind {
    /// For a type that is no array and no domain.
    pub fn of(found: &PgType, modifier: i32, modes: &Modes) -> Option<(Kind, Schema)> {
        let (plain, text) = (Schema::new, |name| debezium(Type::String, name));
        let binary = plain(if modes.binary == Binary::Bytes { Type::Bytes } else { Type::String });
        let digits = usize::try_from(modifier).map_or(6, |digits| digits.min(6));
        // A user's enum or table may have the name of a built-in type.
        Some(match if matches!(found.kind, b'b' | b'r') { found.name.as_str() } else { "" } {
            "bool" => (Kind::Boolean, plain(Type::Boolean)),
            "int2" => (Kind::Int16, plain(Type::Int16)),
            "int4" => (Kind::Int32, plain(Type::Int32)),
            "int8" | "oid" => (Kind::Int64, plain(Type::Int64)),
            "float4" => (Kind::Float32, plain(Type::Float32)),
            "float8" => (Kind::Float64, plain(Type::Float64)),
            "numeric" => {
                let (precision, scale) = numbers::precision_and_scale(modifier).unzip();
                (Kind::Numeric(modes.decimals, scale), numbers::schema(modes.decimals, precision, scale))
            }
            "money" => {
                (Kind::Money(modes.decimals, modes.money_scale), numbers::schema(modes.decimals, None, Some(modes.money_scale)))
            }
            "text" | "varchar" | "bpchar" | "char" | "name" | "citext" | "inet" | "cidr" | "macaddr" | "macaddr8"
            | "int4range" | "int8range" | "numrange" | "daterange" | "tsrange" | "tstzrange" => (Kind::Text, plain(Type::String)),
            "uuid" => (Kind::Uuid, text("data.Uuid")),
            "json" | "jsonb" => (Kind::Text, text("data.Json")),
            "xml" => (Kind::Text, text("data.Xml")),
            "ltree" => (Kind::Text, text("data.Ltree")),
            "tsvector" => (Kind::Text, text("data.Tsvector")),
            "bytea" => (Kind::Bytea(modes.binary), binary),
            "bit" | "varbit" if modifier == 1 => (Kind::Boolean, plain(Type::Boolean)),
            "bit" | "varbit" => {
                let length = if modifier < 0 { i32::MAX } else { modifier };
                (Kind::Bits, debezium(Type::Bytes, "data.Bits").with_parameter("length", &length.to_string()))
            }
            "date" => date(modes.times),
            "time" => time(modes.times, digits),
            "timetz" => (Kind::ZonedTime, text("time.ZonedTime")),
            "timestamp" => timestamp(modes.times, digits),
            "timestamptz" => (Kind::ZonedTimestamp(digits), text("time.ZonedTimestamp")),
            "interval" if modes.intervals_are_text => (Kind::IntervalText, text("time.Interval")),
            "interval" => (Kind::Duration, debezium(Type::Int64, "time.MicroDuration")),
            "point" => (Kind::Point, point()),
            "hstore" if modes.hstores_are_maps => {
                (Kind::Hstore, plain(Type::Map(plain(Type::String), plain(Type::String).optional())))
            }
            "hstore" => (Kind::Hstore, text("data.Json")),
            _ if found.kind == b'e' => (Kind::Text, text("data.Enum").with_parameter("allowed", &found.labels.join(","))),
            _ if modes.includes_unknown => (Kind::Unknown(modes.binary), binary),
            _ => return None,
        })
    }

    /// PostgreSQL's text for zero or nothing.
    pub fn zero(&self) -> &'static str {
        match self {
            Kind::Boolean | Kind::Int16 | Kind::Int32 | Kind::Int64 | Kind::Float32 | Kind::Float64 => "0",
            Kind::Numeric(..) | Kind::Money(..) => "0",
            Kind::Text | Kind::Uuid | Kind::Bits | Kind::Hstore | Kind::Unknown(_) => "",
            Kind::Bytea(_) => "\\x",
            Kind::Days | Kind::DateText => "1970-01-01",
            Kind::Time(_) => "00:00:00",
            Kind::ZonedTime => "00:00:00+00",
            Kind::Timestamp(_) | Kind::ZonedTimestamp(_) => "1970-01-01 00:00:00",
            Kind::Duration | Kind::IntervalText => "PT0S",
            Kind::Point => "(0,0)",
            Kind::Array(..) => "{}",
        }
    }
}

fn date(mode: Times) -> (Kind, Schema) {
    match mode {
        Times::Adaptive | Times::AdaptiveTimestamps | Times::Micros => (Kind::Days, debezium(Type::Int32, "time.Date")),
        Times::Connect => (Kind::Days, kafka(Type::Int32, logical::DATE)),
        Times::Text => (Kind::DateText, debezium(Type::String, "time.IsoDate")),
    }
}

fn time(mode: Times, digits: usize) -> (Kind, Schema) {
    let (unit, schema) = match mode {
        Times::Adaptive if digits <= 3 => (Unit::Millis, debezium(Type::Int32, "time.Time")),
        Times::Adaptive | Times::AdaptiveTimestamps | Times::Micros => (Unit::Micros, debezium(Type::Int64, "time.MicroTime")),
        Times::Connect => (Unit::Millis, kafka(Type::Int32, logical::TIME)),
        Times::Text => (Unit::Text, debezium(Type::String, "time.IsoTime")),
    };
    (Kind::Time(unit), schema)
}

fn timestamp(mode: Times, digits: usize) -> (Kind, Schema) {
    let (unit, schema) = match mode {
        Times::Adaptive | Times::AdaptiveTimestamps if digits <= 3 => (Unit::Millis, debezium(Type::Int64, "time.Timestamp")),
        Times::Adaptive | Times::AdaptiveTimestamps | Times::Micros => {
            (Unit::Micros, debezium(Type::Int64, "time.MicroTimestamp"))
        }
        Times::Connect => (Unit::Millis, kafka(Type::Int64, logical::TIMESTAMP)),
        Times::Text => (Unit::Text, debezium(Type::String, "time.IsoTimestamp")),
    };
    (Kind::Timestamp(unit), schema)
}

fn point() -> Schema {
    let fields = vec![
        Field::new("x", Schema::new(Type::Float64)),
        Field::new("y", Schema::new(Type::Float64)),
        Field::new("wkb", Schema::new(Type::Bytes).optional()),
        Field::new("srid", Schema::new(Type::Int32).optional()),
    ];
    debezium(Type::Struct(fields), "data.geometry.Point").with_doc("Geometry (POINT)")
}
