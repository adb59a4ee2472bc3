//! Generates the JSON schema of a type, with the annotations that Confluent's converter for Kafka Connect reads.

use ottla_formats::json::quoted;
use ottla_sql_language::{Field, SqlType};

/// The schema of a row, which is a struct of its columns.
pub fn generate(whole: &SqlType, title: Option<&str>) -> String {
    let title = title.map(|title| format!(r#","title":{}"#, quoted(title))).unwrap_or_default();
    format!("{{{}{title}}}", keywords(whole))
}

/// The schema of a bare column.
pub fn generate_bare(of: &SqlType) -> String {
    format!("{{{}}}", or_null(of))
}

fn or_null(of: &SqlType) -> String {
    format!(r#""oneOf":[{{"type":"null"}},{{{}}}]"#, keywords(of))
}

fn keywords(of: &SqlType) -> String {
    let plain = |kind: &str, connect: &str| format!(r#""type":"{kind}","connect.type":"{connect}""#);
    let logical = |kind: &str, name: &str, connect: &str| {
        format!(
            r#""type":"{kind}","title":"org.apache.kafka.connect.data.{name}","connect.version":1,"connect.type":"{connect}""#
        )
    };
    match of {
        SqlType::Boolean => r#""type":"boolean""#.to_owned(),
        SqlType::String => r#""type":"string""#.to_owned(),
        SqlType::Integer => plain("integer", "int32"),
        SqlType::Bigint => plain("integer", "int64"),
        SqlType::Double => plain("number", "float64"),
        SqlType::Bytes => plain("string", "bytes"),
        SqlType::Date => logical("integer", "Date", "int32"),
        SqlType::Time => logical("integer", "Time", "int32"),
        SqlType::Timestamp => logical("integer", "Timestamp", "int64"),
        SqlType::Decimal { precision, scale } => {
            let base = logical("number", "Decimal", "bytes");
            format!(r#"{base},"connect.parameters":{{"scale":"{scale}","connect.decimal.precision":"{precision}"}}"#)
        }
        SqlType::Array(items) => format!(r#""type":"array","items":{}"#, generate_bare(items)),
        SqlType::Map(_, values) => format!(r#"{},"additionalProperties":{}"#, plain("object", "map"), generate_bare(values)),
        SqlType::Struct(fields) => {
            let property = |(index, field): (usize, &Field)| {
                format!(r#"{}:{{"connect.index":{index},{}}}"#, quoted(&field.name), or_null(&field.sql_type))
            };
            format!(
                r#""type":"object","properties":{{{}}}"#,
                fields.iter().enumerate().map(property).collect::<Vec<_>>().join(",")
            )
        }
    }
}
