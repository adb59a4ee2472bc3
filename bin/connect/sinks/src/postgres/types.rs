//! The type of a new column. No text of a schema reaches the statement: only fixed words and numbers.

use super::time::Temporal;
use ottla_connect_data::{Schema, Type, logical};

pub(super) const BITS: &str = logical::BITS;
pub(super) const POINT: &str = "io.debezium.data.geometry.Point";
pub(super) const JSON: &str = "io.debezium.data.Json";
pub(super) const ZONED_TIMESTAMP: &str = "io.debezium.time.ZonedTimestamp";
pub(super) const ISO_TIMESTAMP: &str = "io.debezium.time.IsoTimestamp";
pub(super) const ISO_DATE: &str = "io.debezium.time.IsoDate";

/// PostgreSQL's limit for `bit(N)`.
const BITS_MAX: usize = 83_886_080;

pub(super) fn of(schema: &Schema) -> String {
    if let Some(temporal) = Temporal::of(schema) {
        return temporal.type_name().to_owned();
    }
    let name = match (schema.name().unwrap_or_default(), schema.kind()) {
        (logical::DECIMAL, _) => return decimal(schema),
        (logical::VARIABLE_DECIMAL, _) => "numeric",
        (BITS, _) => return bit_count(schema).map_or("bit varying".to_owned(), |count| format!("bit({count})")),
        (POINT, _) => "point",
        (JSON, _) => "json",
        (ZONED_TIMESTAMP, _) => "timestamp(6) with time zone",
        (ISO_TIMESTAMP, _) => "timestamp(6)",
        (ISO_DATE, _) => "date",
        ("io.debezium.time.IsoTime", _) => "time(6)",
        ("io.debezium.time.ZonedTime", _) => "time(6) with time zone",
        ("io.debezium.time.Interval", _) => "interval",
        ("io.debezium.data.Uuid", _) => "uuid",
        ("io.debezium.data.Xml", _) => "xml",
        ("io.debezium.data.Ltree", _) => "ltree",
        ("io.debezium.data.Tsvector", _) => "tsvector",
        (_, Type::Boolean) => "boolean",
        (_, Type::Int8 | Type::Int16) => "smallint",
        (_, Type::Int32) => "integer",
        (_, Type::Int64) => "bigint",
        (_, Type::Float32) => "real",
        (_, Type::Float64) => "double precision",
        (_, Type::String) => "text",
        (_, Type::Bytes) => "bytea",
        (_, Type::Array(items)) if !matches!(items.kind(), Type::Array(_)) => return of(items) + "[]",
        (_, Type::Array(_) | Type::Map(..) | Type::Struct(_)) => "jsonb",
    };
    name.to_owned()
}

fn decimal(schema: &Schema) -> String {
    let number = |name| schema.parameter(name)?.parse::<u16>().ok();
    match (number("connect.decimal.precision"), number("scale")) {
        (Some(precision @ 1..=1000), Some(scale)) if scale <= precision => format!("numeric({precision},{scale})"),
        _ => "numeric".to_owned(),
    }
}

/// `None` for bits without a limit.
pub(super) fn bit_count(schema: &Schema) -> Option<usize> {
    schema.parameter("length")?.parse().ok().filter(|count| (1..=BITS_MAX).contains(count))
}
