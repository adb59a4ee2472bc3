//! The default in a column's schema. As in Debezium, a constant gives its value, a function gives zero, and all else gives none.

use super::kind::Kind;
use super::{ColumnType, PgType};
use ottla_connect_data::Value;

/// Whether Debezium's schemas have the defaults of this type.
pub(super) fn is_shown(found: &PgType) -> bool {
    const NAMES: &str = "bool bit varbit int2 int4 int8 float4 float8 numeric text varchar bpchar uuid json jsonb xml date time timestamp timestamptz interval";
    found.kind == b'e' || NAMES.split(' ').any(|name| name == found.name)
}

pub(super) fn value(column: &ColumnType, expression: &str) -> Option<Value> {
    if !is_call(expression) {
        let mut text = constant(expression)?;
        if let (Kind::ZonedTimestamp(digits @ 1..), Some(point), Some(zone)) = (&column.kind, text.find('.'), text.find('+')) {
            // The constant may have more digits than its column.
            text = [text.get(..zone.min(point + 1 + digits))?, &text[zone..]].concat();
        }
        return column.parse(&text).ok();
    }
    let zero = match (&column.kind, column.schema.name()) {
        (Kind::Uuid, _) => "00000000-0000-0000-0000-000000000000",
        (_, Some("io.debezium.data.Json")) => "{}",
        (kind, _) => kind.zero(),
    };
    column.parse(zero).ok()
}

fn is_call(expression: &str) -> bool {
    let is_name = |name: &str| name.chars().all(|letter| letter.is_alphanumeric() || "_.".contains(letter));
    let start = expression.trim_start_matches('(');
    start.starts_with("CURRENT_") || start.split_once('(').is_some_and(|(name, _)| is_name(name))
}

/// The text of an expression such as `7`, `true` or `'it''s'::text`. An operator would have parentheses around it.
fn constant(expression: &str) -> Option<String> {
    match expression.strip_prefix('\'') {
        Some(rest) => Some(rest.rsplit_once('\'')?.0.replace("''", "'")),
        None => (expression.parse::<f64>().is_ok() || expression.parse::<bool>().is_ok()).then(|| expression.to_owned()),
    }
}
