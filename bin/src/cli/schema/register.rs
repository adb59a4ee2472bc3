//! `ottla schema register` and `ottla schema check`: send the schema in a file to the registry, to add it or only to get a
//! verdict.

use super::file::SchemaFile;
use super::reach::RegistryReach;
use super::{catalog, cell, printable, subject_name};
use crate::cli::output::{Format, Section};
use crate::cli::{Failed, Print, print};
use crate::client::{RegistryClient, RegistryFailure};
use serde_json::{Value, json};
use std::process::ExitCode;

pub(super) const REGISTER_EXAMPLES: &str = r#"Examples:
  ottla schema register orders-value orders-value.avsc
  ottla schema register customer customer.proto
  ottla schema register payments-value payment.proto --reference customer.proto=customer:1
  echo '"string"' | ottla schema register orders-key - --type avro"#;

pub(super) const CHECK_EXAMPLES: &str = "\
Examples:
  ottla schema check orders-value.avsc    # the subject is orders-value
  ottla schema check payment.proto --topic payments --reference customer.proto=customer:1
  ottla schema check customer.proto --subject customer --output json";

/// The command line of `ottla schema register`.
#[derive(Debug, clap::Args)]
pub struct Register {
    /// The subject. Serializers use TOPIC-value for the values of a topic, and TOPIC-key for its keys.
    #[arg(value_parser = subject_name())]
    subject: String,
    #[command(flatten)]
    schema: SchemaFile,
    #[command(flatten)]
    reach: RegistryReach,
    #[command(flatten)]
    print: Print,
}

/// The command line of `ottla schema check`.
#[derive(Debug, clap::Args)]
pub struct Check {
    #[command(flatten)]
    schema: SchemaFile,
    /// The subject. Without --subject and --topic, the subject is the file's name without its extension.
    #[arg(long, conflicts_with = "topic", value_parser = subject_name())]
    subject: Option<String>,
    /// Check against the subject TOPIC-value.
    #[arg(long)]
    topic: Option<String>,
    #[command(flatten)]
    reach: RegistryReach,
    #[command(flatten)]
    print: Print,
}

impl Register {
    pub(super) fn run(self) -> Result<(), Failed> {
        let (subject, body, registry) = (&self.subject, self.schema.body()?, self.reach.client()?);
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

impl Check {
    pub(super) fn run(self) -> Result<ExitCode, Failed> {
        let named = self.subject.clone().or_else(|| self.topic.as_ref().map(|topic| format!("{topic}-value")));
        let subject = named.or_else(|| self.schema.stem().map(str::to_owned));
        let subject = subject.ok_or_else(|| Failed("the schema has no file name: add --subject or --topic".to_owned()))?;
        let (body, registry) = (self.schema.body()?, self.reach.client()?);
        let reasons = reasons(&registry, &subject, &body)?;
        // A misspelled subject accepts every schema, so the user must see it.
        let is_new = reasons.is_empty() && catalog::versions(&registry, &subject, false).is_ok_and(|all| all.is_empty());
        match self.print.output {
            Format::Json => {
                let row =
                    json!({ "subject": subject, "compatible": reasons.is_empty(), "new_subject": is_new, "reasons": reasons });
                print(&format!("{}\n", json!({ "checked": [row] })))?;
            }
            Format::Table if is_new => {
                print(&format!("The subject {subject} has no versions yet, so every schema is compatible.\n"))?
            }
            Format::Table if reasons.is_empty() => print(&format!("The schema is compatible with the subject {subject}.\n"))?,
            Format::Table => return Err(incompatible(&subject, &reasons)),
        }
        Ok(if reasons.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    }
}

/// The reasons why the subject would refuse the schema; none if it is compatible.
fn reasons(registry: &RegistryClient, subject: &str, body: &Value) -> Result<Vec<String>, RegistryFailure> {
    const NO_VERSIONS: [u64; 2] = [40401, 40402];
    let path = ["compatibility", "subjects", subject, "versions", "latest"];
    let ask = |path: &[&str]| registry.send("POST", path, &[("verbose", "true")], body.clone());
    // Older registries compare only with a version that the path names.
    let answer = match ask(&path[..4]).or_else(|failure| if failure.is_missing() { ask(&path) } else { Err(failure) }) {
        Err(failure) if NO_VERSIONS.contains(&failure.code) => return Ok(Vec::new()),
        answer => answer?,
    };
    let verdict = answer["is_compatible"].as_bool();
    if verdict.ok_or_else(|| RegistryFailure::nonsense("the registry's answer has no verdict".to_owned()))? {
        return Ok(Vec::new());
    }
    let given: Vec<String> =
        answer["messages"].as_array().into_iter().flatten().filter_map(Value::as_str).map(printable).collect();
    Ok(if given.is_empty() { vec!["The registry gives no reason.".to_owned()] } else { given })
}

fn incompatible(subject: &str, reasons: &[String]) -> Failed {
    Failed(format!("the schema is not compatible with the subject {subject}:\n  {}", reasons.join("\n  ")))
}
