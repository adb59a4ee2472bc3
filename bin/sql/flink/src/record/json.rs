//! Reads and writes JSON with Flink's functions.
//!
//! Flink parses an object twice, into its names and into the texts of its values. A column takes the member of exactly its name,
//! or else the first one whose upper case is its name. The embedded engine takes the last of those. A text that does not fit its type
//! gives null.

use super::{Decoded, fits};
use crate::expression::is_finite;
use crate::refusal::Result;
use crate::syntax::{DAY_MS, all, cast, epoch_ms, exactly, quote, type_name, when};
use crate::view::Views;
use ottla_sql_language::{Field, SqlType};

/// A regular expression for a JSON string.
const STRING: &str = r#""(?:[^"\\]|\\.)*+""#;
/// A time in ISO 8601, which may lack its smaller parts. The groups are the local time, and the sign, hours and minutes of the offset.
const ISO_TIME: &str = r"'^(\d{4}-\d\d(?:-\d\d(?:[T ][\d:.]+)?)?)(?:Z|([+-])(\d\d):?(\d\d)?)?$'";

/// The texts of an array's items.
pub fn items(text: &str) -> String {
    format!("JSON_QUERY({text}, '$' RETURNING ARRAY<STRING>)")
}

fn member_names(text: &str) -> String {
    format!("JSON_QUERY({text}, '$.keys()')")
}

fn member_values(text: &str) -> String {
    format!("JSON_QUERY({text}, '$.*' RETURNING ARRAY<STRING>)")
}

/// Only an object is valid.
pub fn read_object(text: &str, fields: &[Field], views: &mut Views) -> Decoded {
    let (names, texts) = (views.share(&member_names(text)), views.share(&member_values(text)));
    let spellings = format!("{names} || UPPER({names})");
    let places = views.share(&format!("REGEXP_EXTRACT_ALL({spellings}, '{STRING}', 0)"));
    let texts = views.share(&format!("ARRAY_CONCAT({texts}, {texts})"));
    let is_present = format!("({names} IS NOT NULL)");
    let (mut values, mut checks) = (Vec::new(), vec![is_present.clone()]);
    for field in fields {
        let name = string(&field.name);
        let place = if views.is_inline() {
            // A watermark can't call ARRAY_POSITION. This counts the names before the match.
            let other = format!(r"\G[\[\],]++(?!{}){STRING}", name.chars().map(exactly).collect::<String>());
            format!("CARDINALITY(REGEXP_EXTRACT_ALL({spellings}, '{other}', 0)) + 1")
        } else {
            format!("ARRAY_POSITION({places}, {})", quote(&name))
        };
        let text = views.share(&format!("{texts}[{place}]"));
        let value = read(&text, &field.sql_type, views);
        checks.extend(value.iter().map(|value| fits(&text, value)));
        values.push(value);
    }
    Decoded { values, is_present, is_valid: all(checks) }
}

/// `text` is a string without its quotes, or any other JSON value.
pub fn read(text: &str, of: &SqlType, views: &mut Views) -> Result<String> {
    if views.is_inline() && of.is_compound() {
        // A watermark reads no such column, and each level of a struct would multiply the inline text.
        return Ok(text.to_owned());
    }
    views.check_room()?;
    let name = type_name(of)?;
    let plain = format!("TRY_CAST({text} AS {name})");
    let number_or = |iso: String| format!("COALESCE({plain}, CAST({iso} AS {name}))");
    let value = match of {
        SqlType::String => text.to_owned(),
        SqlType::Boolean => when(&format!("REGEXP({text}, '^(true|false)$')"), &plain),
        SqlType::Integer | SqlType::Bigint => {
            let digits = format!("CAST({} AS STRING)", decimal(text, "DECIMAL(38, 18)"));
            // The shortcut for plain digits pays only if the text is cheap to repeat.
            let shortcut = format!("CASE WHEN POSITION('E' IN {text}) > 0 THEN {digits} ELSE {text} END");
            format!("TRY_CAST({} AS {name})", if views.is_inline() { digits } else { shortcut })
        }
        SqlType::Decimal { scale, .. } => {
            let plain = views.share(&decimal(text, &name));
            // Flink's cast rounds. The pattern finds lost digits in a plain number, and the comparison in one with an exponent.
            let is_equal = format!("TRY_CAST(CAST({plain} AS STRING) AS DOUBLE) = TRY_CAST({text} AS DOUBLE)");
            when(&format!("NOT REGEXP({text}, '\\.\\d{{{scale}}}0*+\\d+$') AND {is_equal}"), &plain)
        }
        SqlType::Timestamp => number_or(iso_ms(text, views)),
        SqlType::Date => number_or(format!("{} / {DAY_MS}", iso_ms(text, views))),
        SqlType::Time => {
            let ms = number_or(iso_ms(&format!("'1970-01-01T' || {text}"), views));
            let ms = views.share(&ms);
            when(&format!("{ms} >= 0 AND {ms} < {DAY_MS}"), &ms)
        }
        SqlType::Array(_) => format!("TRY_CAST({} AS {name})", items(text)),
        SqlType::Map(_, item) => {
            format!(
                "MAP_FROM_ARRAYS({}, TRY_CAST({} AS ARRAY<{}>))",
                items(&member_names(text)),
                member_values(text),
                type_name(item)?
            )
        }
        SqlType::Struct(fields) => {
            let object = read_object(text, fields, views);
            let values = object.values.into_iter().collect::<Result<Vec<_>>>()?;
            when(&object.is_valid, &cast(&format!("ROW({})", values.join(", ")), of)?)
        }
        _ => plain,
    };
    Ok(views.share(&value))
}

/// Java would compute all digits of `1e99999999`, so such a text gives null at once.
fn decimal(text: &str, type_name: &str) -> String {
    format!(r"TRY_CAST(REGEXP_EXTRACT_ALL({text}, '^[\s\d.+-]++([eE][+-]?\d{{1,3}})?$', 0)[1] AS {type_name})")
}

fn iso_ms(text: &str, views: &mut Views) -> String {
    let group = |number: u8| format!("REGEXP_EXTRACT_ALL({text}, {ISO_TIME}, {number})[1]");
    let local = views.share(&format!("REPLACE({}, 'T', ' ')", group(1)));
    let parsed = format!("TRY_CAST({local} || SUBSTRING('0000-01-01 00:00:00', CHAR_LENGTH({local}) + 1) AS TIMESTAMP(3))");
    // Flink moves a day that does not exist. A watermark saves this check.
    let exists = format!("STARTSWITH(CAST({parsed} AS STRING), SUBSTRING({local}, 1, 10))");
    let local = if views.is_inline() { parsed } else { views.share(&when(&exists, &parsed)) };
    let offset = |number: u8| format!("COALESCE(TRY_CAST({} || {} AS INT), 0)", group(2), group(number));
    format!("({} - {} * 3600000 - {} * 60000)", epoch_ms(&local), offset(3), offset(4))
}

/// The JSON text of a value that is not null.
pub fn write(value: &str, of: &SqlType) -> Result<String> {
    type_name(of)?;
    Ok(match of {
        SqlType::Struct(fields) => {
            write_object(&(0..fields.len()).map(|at| format!("({value}).f{at}")).collect::<Vec<_>>(), fields)?
        }
        SqlType::Boolean => format!("LOWER(CAST({value} AS STRING))"),
        SqlType::Double => format!("CASE WHEN {} THEN CAST({value} AS STRING) ELSE JSON_STRING({value}) END", is_finite(value)),
        SqlType::String | SqlType::Array(_) | SqlType::Map(..) => format!("JSON_STRING({value})"),
        _ => format!("CAST({value} AS STRING)"),
    })
}

/// Flink's `JSON_OBJECT` would sort the members, which changes the bytes of a key.
pub fn write_object(values: &[String], fields: &[Field]) -> Result<String> {
    let mut parts = Vec::new();
    for (value, field) in values.iter().zip(fields) {
        let name = quote(&format!("{}{}:", if parts.is_empty() { '{' } else { ',' }, string(&field.name)));
        parts.push(format!("{name}, CASE WHEN {value} IS NULL THEN 'null' ELSE {} END", write(value, &field.sql_type)?));
    }
    Ok(format!("CONCAT({}, '}}')", parts.join(",\n    ")))
}

/// A JSON string as Flink writes it, with capital letters in `\u001F`.
fn string(text: &str) -> String {
    let escape = |character: char| match character {
        '"' | '\\' | '\n' | '\r' | '\t' => character.escape_default().to_string(),
        '\u{8}' => "\\b".to_owned(),
        '\u{c}' => "\\f".to_owned(),
        ..' ' => format!("\\u{:04X}", u32::from(character)),
        _ => character.to_string(),
    };
    format!("\"{}\"", text.chars().map(escape).collect::<String>())
}
