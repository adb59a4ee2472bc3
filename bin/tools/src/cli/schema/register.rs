//! `ottla schema register`: sends the schema in a file to the registry, as the next version of a subject.

use super::check::{incompatible, reasons};
use super::file::SchemaOptions;
use super::reach::RegistryReach;
use super::{catalog, cell, subject_name};
use crate::cli::output::Section;
use crate::cli::{Failed, Print};
use std::path::PathBuf;

pub(super) const EXAMPLES: &str = r#"Examples:
  ottla schema register orders-value orders-value.avsc
  ottla schema register customer customer.proto
  ottla schema register payments-value payment.proto --reference customer.proto=customer:1
  echo '"string"' | ottla schema register orders-key - --type avro"#;

/// The command line of `ottla schema register`.
#[derive(Debug, clap::Args)]
pub struct Register {
    /// The subject. Serializers use TOPIC-value for the values of a topic, and TOPIC-key for its keys.
    #[arg(value_parser = subject_name())]
    subject: String,
    /// The file with the schema, or - for standard input.
    file: PathBuf,
    #[command(flatten)]
    schema: SchemaOptions,
    #[command(flatten)]
    reach: RegistryReach,
    #[command(flatten)]
    print: Print,
}

impl Register {
    pub(super) fn run(self) -> Result<(), Failed> {
        let (subject, body, registry) = (&self.subject, self.schema.body(&self.file)?, self.reach.client()?);
        let mut answer = match registry.send("POST", &["subjects", subject, "versions"], &[], body.clone()) {
            Err(failure) if failure.status == Some(409) => {
                // The refusal has all reasons in one paragraph. The check gives them one by one.
                let reasons = reasons(&registry, subject, &body).ok().filter(|reasons| !reasons.is_empty());
                return Err(reasons.map_or_else(|| failure.into(), |reasons| incompatible(subject, &reasons)));
            }
            answer => answer?,
        };
        let id = catalog::number(&answer["id"]).ok_or_else(|| Failed("the registry's answer has no id".to_owned()))?;
        if answer["version"].is_null() {
            // Older registries answer only with the id.
            answer = registry.send("POST", &["subjects", subject], &[], body).unwrap_or_default();
        }
        let mut done = Section::new("registered", &["subject", "version", "id"]);
        done.row(vec![subject.as_str().into(), cell(&answer["version"]), id.into()]);
        let version = catalog::number(&answer["version"]).map_or("a version".to_owned(), |number| format!("version {number}"));
        self.print.acknowledge(&format!("The schema is {version} of the subject {subject}, with the id {id}."), done)
    }
}
