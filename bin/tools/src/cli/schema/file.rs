//! [`SchemaOptions`]: reads a schema from a file, with the options for its type and its references. The registry parses the schema.

use crate::cli::Failed;
use crate::text_file;
use ottla_formats::SchemaType;
use ottla_registry::{Reference, Schema};
use serde_json::Value;
use std::path::Path;

/// Bytes of a file. Registries take about 1 MB.
const BYTES_MAX: u64 = 16 << 20;

/// The options that describe a schema.
#[derive(Debug, clap::Args)]
pub(super) struct SchemaOptions {
    /// The schema's type. Without this option, the file's extension decides: .avsc, .proto or .json.
    #[arg(long = "type", value_name = "TYPE", ignore_case = true, value_parser = ["avro", "protobuf", "json"])]
    schema_type: Option<String>,
    /// A registered schema that this schema uses. NAME is the full name of an Avro type, the file that Protobuf imports, or the
    /// $ref in JSON Schema. VERSION is a number or `latest`. Repeat the option for each reference.
    #[arg(long, value_name = "NAME=SUBJECT:VERSION", value_parser = reference)]
    reference: Vec<Reference>,
}

impl SchemaOptions {
    /// Reads the file, and returns the body of a request.
    pub(super) fn body(&self, file: &Path) -> Result<Value, Failed> {
        let name = if is_input(file) { "standard input".to_owned() } else { file.display().to_string() };
        let of_extension = type_of_extension(file);
        let schema_type = self.schema_type.as_ref().map_or(of_extension, |given| SchemaType::named(&given.to_ascii_uppercase()));
        let schema_type = schema_type
            .ok_or_else(|| Failed(format!("the type of the schema in {name} is unknown: add --type avro, protobuf or json")))?;
        let read = if is_input(file) {
            text_file::read_from(std::io::stdin(), BYTES_MAX)
        } else {
            std::fs::File::open(file).map_err(|error| error.to_string()).and_then(|file| text_file::read_from(file, BYTES_MAX))
        };
        // A comment would not end at a lone CR.
        let text = text_file::with_line_feeds(&read.map_err(|error| Failed(format!("{name} can't be read: {error}")))?);
        if self.schema_type.is_none() && schema_type == SchemaType::Json && is_avro(&text) {
            return Err(Failed(format!("{name} has an Avro schema, but the extension .json means JSON Schema: add --type avro")));
        }
        Ok(Schema { schema_type, text, references: self.reference.clone(), ..Schema::default() }.json().into())
    }
}

/// Whether the argument means standard input.
pub(super) fn is_input(file: &Path) -> bool {
    file.as_os_str() == "-"
}

/// The type that the file's extension stands for.
pub(super) fn type_of_extension(file: &Path) -> Option<SchemaType> {
    match file.extension()?.to_str()?.to_ascii_lowercase().as_str() {
        "avsc" => Some(SchemaType::Avro),
        "proto" => Some(SchemaType::Protobuf),
        "json" => Some(SchemaType::Json),
        _ => None,
    }
}

/// Whether the text has a `type` that Avro has and JSON Schema lacks.
fn is_avro(text: &str) -> bool {
    serde_json::from_str::<Value>(text).is_ok_and(|json| matches!(json["type"].as_str(), Some("record" | "enum" | "fixed")))
}

/// The name may be a URL, and the subject may have a context, so both may have colons.
fn reference(text: &str) -> Result<Reference, String> {
    let parse = || {
        let (rest, version) = text.rsplit_once(':')?;
        let (name, subject) = rest.rsplit_once('=').filter(|(name, subject)| !name.is_empty() && !subject.is_empty())?;
        // The registry replaces -1 with the latest version.
        let version = if version == "latest" { -1 } else { version.parse().ok().filter(|version| *version > 0)? };
        Some(Reference { name: name.to_owned(), subject: subject.to_owned(), version })
    };
    parse().ok_or_else(|| {
        "expected NAME=SUBJECT:VERSION, such as shop.Customer=customer:1 or shop.Customer=customer:latest".to_owned()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_and_the_subject_of_a_reference_may_have_colons() {
        let expected = Reference { name: "https://a/b?c=d".to_owned(), subject: ":.test:b".to_owned(), version: 3 };
        assert_eq!(reference("https://a/b?c=d=:.test:b:3"), Ok(expected));
        assert!(["a=b", "a=b:0", "=b:1", "a=:1", "b:1"].iter().all(|text| reference(text).is_err()));
    }
}
