//! Generates the `.proto` file of some columns, with the names that Confluent's converter for Kafka Connect gives its messages.

use crate::error::excerpt;
use crate::{Error, Nullable};
use ottla_sql_language::{Field, SqlType};
use std::collections::BTreeSet;

/// A file with one message, whose fields count from 1.
pub fn generate(columns: &[Field], full_name: Option<&str>, nullable: Nullable) -> Result<String, Error> {
    let mut file = File { nullable, imports: BTreeSet::new(), unnamed: 0 };
    let full_name = full_name.map_or_else(|| file.next_name(), str::to_owned);
    full_name.split('.').try_for_each(check_name)?;
    let (package, name) = match full_name.rsplit_once('.') {
        Some((package, name)) => (format!("package {package};\n"), name),
        None => (String::new(), full_name.as_str()),
    };
    let message = file.message(name, columns)?;
    let imports: Vec<String> = file.imports.iter().map(|import| format!("import \"{import}.proto\";\n")).collect();
    Ok(format!("syntax = \"proto3\";\n{package}{}\n{message}", imports.concat()))
}

/// A name becomes a part of the file's text, so it must be one word.
fn check_name(name: &str) -> Result<(), Error> {
    if name.starts_with(|first: char| !first.is_ascii_digit())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
    {
        return Ok(());
    }
    Err(Error::Invalid(format!(
        "Protobuf can't hold the name {}. Use letters, digits and _, with no digit first.",
        excerpt(name)
    )))
}

struct File {
    nullable: Nullable,
    imports: BTreeSet<&'static str>,
    unnamed: usize,
}

impl File {
    fn next_name(&mut self) -> String {
        self.unnamed += 1;
        format!("ConnectDefault{}", self.unnamed)
    }

    fn message(&mut self, name: &str, fields: &[Field]) -> Result<String, Error> {
        let (mut body, mut nested) = (String::new(), String::new());
        for (number, Field { name, sql_type }) in (1..).zip(fields) {
            check_name(name)?;
            let (label, item) = match sql_type {
                SqlType::Array(item) if matches!(**item, SqlType::Array(_) | SqlType::Map(..)) => {
                    return Err(
                        Error::invalid("Protobuf has no arrays of arrays or maps. Put the items into a STRUCT").within(name)
                    );
                }
                SqlType::Array(item) => ("repeated ", &**item),
                SqlType::Map(..) => ("repeated ", sql_type),
                _ => (if self.nullable == Nullable::Optional { "optional " } else { "" }, sql_type),
            };
            body += &format!("  {label}{} {name} = {number}{};\n", self.type_name(item, &mut nested)?, self.options(item));
        }
        Ok(format!("message {name} {{\n{body}{nested}}}\n"))
    }

    /// Appends the message that the type needs to `nested`.
    fn type_name(&mut self, of: &SqlType, nested: &mut String) -> Result<String, Error> {
        let (name, fields) = match of {
            SqlType::Boolean => return Ok(self.scalar("bool", "Bool")),
            SqlType::Integer => return Ok(self.scalar("int32", "Int32")),
            SqlType::Bigint => return Ok(self.scalar("int64", "Int64")),
            SqlType::Double => return Ok(self.scalar("double", "Double")),
            SqlType::String => return Ok(self.scalar("string", "String")),
            SqlType::Bytes => return Ok(self.scalar("bytes", "Bytes")),
            SqlType::Date => return Ok(self.imported("google/type/date", "google.type.Date")),
            SqlType::Time => return Ok(self.imported("google/type/timeofday", "google.type.TimeOfDay")),
            SqlType::Timestamp => return Ok(self.imported("google/protobuf/timestamp", "google.protobuf.Timestamp")),
            SqlType::Decimal { .. } => return Ok(self.imported("confluent/type/decimal", "confluent.type.Decimal")),
            SqlType::Array(item) => return self.type_name(item, nested),
            SqlType::Map(key, value) => {
                (self.next_name() + "Entry", vec![Field::new("key", (**key).clone()), Field::new("value", (**value).clone())])
            }
            SqlType::Struct(fields) => (self.next_name(), fields.to_vec()),
        };
        nested.push_str(&self.message(&name, &fields)?);
        Ok(name)
    }

    fn scalar(&mut self, plain: &str, wrapper: &str) -> String {
        if self.nullable != Nullable::Wrapper {
            return plain.to_owned();
        }
        self.imported("google/protobuf/wrappers", &format!("google.protobuf.{wrapper}Value"))
    }

    /// The dot keeps a package such as `io.confluent` from hiding the type.
    fn imported(&mut self, file: &'static str, name: &str) -> String {
        self.imports.insert(file);
        format!(".{name}")
    }

    fn options(&mut self, of: &SqlType) -> String {
        let SqlType::Decimal { precision, scale } = of else { return String::new() };
        self.imports.insert("confluent/meta");
        let parameters = format!(r#"{{ key: "precision", value: "{precision}" }}, {{ key: "scale", value: "{scale}" }}"#);
        format!(" [(confluent.field_meta) = {{ params: [{parameters}] }}]")
    }
}
