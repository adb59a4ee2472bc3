//! [`SchemaFile`]: the arguments that name a schema on disk, its type and its references. The registry parses the schema.

use crate::cli::Failed;
use ottla_formats::SchemaType;
use ottla_registry::{Reference, Schema};
use serde_json::Value;
use std::io::Read;
use std::path::PathBuf;

/// Bytes of a file. Registries take about 1 MB.
const BYTES_MAX: u64 = 16 << 20;

/// A schema, as the command line names it.
#[derive(Debug, clap::Args)]
pub(super) struct SchemaFile {
    /// The file with the schema, or - for standard input.
    file: PathBuf,
    /// The schema's type. Without this option, the file's extension decides: .avsc, .proto or .json.
    #[arg(long = "type", value_name = "TYPE", ignore_case = true, value_parser = ["avro", "protobuf", "json"])]
    schema_type: Option<String>,
    /// A registered schema that this schema uses. NAME is the full name of an Avro type, the file that Protobuf imports, or the
    /// $ref in JSON Schema. Repeat the option for each reference.
    #[arg(long, value_name = "NAME=SUBJECT:VERSION", value_parser = reference)]
    reference: Vec<Reference>,
}

impl SchemaFile {
    /// The file's name without folder and extension; `None` for standard input.
    pub(super) fn stem(&self) -> Option<&str> {
        self.file.file_stem()?.to_str().filter(|_| !self.is_input())
    }

    /// Reads the file, and returns the body of a request.
    pub(super) fn body(&self) -> Result<Value, Failed> {
        let name = if self.is_input() { "standard input".to_owned() } else { self.file.display().to_string() };
        let of_extension = match self.file.extension().and_then(|extension| extension.to_str()) {
            Some("avsc") => Some(SchemaType::Avro),
            Some("proto") => Some(SchemaType::Protobuf),
            Some("json") => Some(SchemaType::Json),
            _ => None,
        };
        let schema_type = self.schema_type.as_ref().map_or(of_extension, |given| SchemaType::named(&given.to_ascii_uppercase()));
        let schema_type = schema_type
            .ok_or_else(|| Failed(format!("the type of the schema in {name} is unknown: add --type avro, protobuf or json")))?;
        let mut text = String::new();
        let read = if self.is_input() {
            std::io::stdin().take(BYTES_MAX + 1).read_to_string(&mut text)
        } else {
            std::fs::File::open(&self.file).and_then(|file| file.take(BYTES_MAX + 1).read_to_string(&mut text))
        };
        if read.map_err(|error| Failed(format!("{name} can't be read: {error}")))? as u64 > BYTES_MAX {
            return Err(Failed(format!("{name} has more than {BYTES_MAX} bytes: split the schema with references")));
        }
        // Some editors begin a file with a byte order mark.
        let text = text.trim_start_matches('\u{feff}').to_owned();
        Ok(Schema { schema_type, text, references: self.reference.clone(), ..Schema::default() }.json().into())
    }

    fn is_input(&self) -> bool {
        self.file.as_os_str() == "-"
    }
}

/// The name may be a URL, and the subject may have a context, so both may have colons.
fn reference(text: &str) -> Result<Reference, String> {
    let parse = || {
        let (rest, version) = text.rsplit_once(':')?;
        let (name, subject) = rest.rsplit_once('=').filter(|(name, subject)| !name.is_empty() && !subject.is_empty())?;
        let version = version.parse().ok().filter(|version| *version > 0)?;
        Some(Reference { name: name.to_owned(), subject: subject.to_owned(), version })
    };
    parse().ok_or_else(|| "expected NAME=SUBJECT:VERSION, such as shop.Customer=customer:1".to_owned())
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
