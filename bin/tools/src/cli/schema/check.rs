//! `ottla schema check`: asks the registry whether the schemas in some files are compatible with their subjects.
//!
//! The command is for build pipelines. So an unknown subject is an error, and an incompatible schema has an exit code of its own.

use super::file::{SchemaOptions, is_input, type_of_extension};
use super::reach::RegistryReach;
use super::{catalog, printable, subject_name};
use crate::cli::output::Format;
use crate::cli::{Failed, Print, print};
use crate::client::{RegistryClient, RegistryFailure};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

pub(super) const EXAMPLES: &str = "\
Exit code: 0 compatible, 3 incompatible, 1 the check failed, 2 wrong usage.

Examples:
  ottla schema check orders-value.avsc    # the subject is orders-value
  ottla schema check *.avsc --allow-new
  ottla schema check payment.proto --topic payments --reference customer.proto=customer:latest
  ottla schema check customer.proto --subject customer --output json";

/// The exit code if the command has checked all files, and a schema is incompatible.
const INCOMPATIBLE: u8 = 3;
/// The registry's code for an unknown subject.
const NO_SUBJECT: u64 = 40401;
/// The same for an unknown version.
const NO_VERSION: u64 = 40402;

/// The command line of `ottla schema check`.
#[derive(Debug, clap::Args)]
pub struct Check {
    /// The files with the schemas, or - for standard input.
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    #[command(flatten)]
    schema: SchemaOptions,
    /// The subject. Without --subject and --topic, the subject is the file's name without its extension, or else with it.
    #[arg(long, conflicts_with = "topic", value_parser = subject_name())]
    subject: Option<String>,
    /// Check against the subject TOPIC-value.
    #[arg(long)]
    topic: Option<String>,
    /// Accept a subject that has no versions yet. Without this option, the check fails, because the name may be wrong.
    #[arg(long)]
    allow_new: bool,
    #[command(flatten)]
    reach: RegistryReach,
    #[command(flatten)]
    print: Print,
}

/// The result for one file.
struct Verdict {
    subject: String,
    is_new: bool,
    /// Empty if the schema is compatible.
    reasons: Vec<String>,
}

impl Check {
    pub(super) fn run(self) -> Result<ExitCode, Failed> {
        if let [subject, file] = &self.files[..]
            && !(is_input(subject) || subject.is_file() || type_of_extension(subject).is_some())
        {
            let (subject, file) = (subject.display(), file.display());
            return Err(Failed(format!(
                "{subject} is no file. If it is the subject, run `ottla schema check {file} --subject {subject}`"
            )));
        }
        let inputs = self.files.iter().map(|file| Ok((file, self.subjects(file)?, self.schema.body(file)?)));
        let inputs: Vec<_> = inputs.collect::<Result<_, Failed>>()?;
        let registry = self.reach.client()?;
        let (mut rows, mut code) = (Vec::new(), None);
        for (file, subjects, body) in inputs {
            let prefix = if self.files.len() > 1 { format!("{}: ", file.display()) } else { String::new() };
            let Verdict { subject, is_new, reasons } = match self.judge(&registry, subjects, &body) {
                Ok(verdict) => verdict,
                Err(failure) if failure.is_general() => return Err(failure.into()),
                Err(failure) => {
                    eprintln!("error: {prefix}{}", Failed::from(failure).0);
                    code = Some(ExitCode::FAILURE);
                    continue;
                }
            };
            let is_compatible = reasons.is_empty();
            code = code.or((!is_compatible).then_some(ExitCode::from(INCOMPATIBLE)));
            match self.print.output {
                Format::Json => rows.push(json!({
                    "file": file.to_string_lossy(),
                    "subject": subject,
                    "compatible": is_compatible,
                    "new_subject": is_new,
                    "reasons": reasons,
                })),
                Format::Table if !is_compatible => eprintln!("error: {prefix}{}", incompatible(&subject, &reasons).0),
                Format::Table if is_new => {
                    print(&format!("{prefix}The subject {subject} has no versions yet, so every schema is compatible.\n"))?;
                }
                Format::Table => print(&format!("{prefix}The schema is compatible with the subject {subject}.\n"))?,
            }
        }
        if !rows.is_empty() {
            print(&format!("{}\n", json!({ "checked": rows })))?;
        }
        Ok(code.unwrap_or(ExitCode::SUCCESS))
    }

    /// The subject of a file, and a second choice. Confluent's serializers register an imported file under its whole name.
    fn subjects(&self, file: &Path) -> Result<(String, Option<String>), Failed> {
        if let Some(named) = self.subject.clone().or_else(|| self.topic.as_ref().map(|topic| format!("{topic}-value"))) {
            return Ok((named, None));
        }
        let [stem, name] = [file.file_stem(), file.file_name()].map(|name| Some(name?.to_str()?.to_owned()));
        let stem = stem.filter(|_| !is_input(file));
        Ok((stem.ok_or_else(|| Failed("the schema has no file name: add --subject or --topic".to_owned()))?, name))
    }

    fn judge(
        &self,
        registry: &RegistryClient,
        (mut subject, second): (String, Option<String>),
        body: &Value,
    ) -> Result<Verdict, RegistryFailure> {
        let mut is_known = has_versions(registry, &subject, body);
        if let Some(second) = second
            && is_known.as_ref().map_or_else(|failure| !failure.is_general(), |is_known| !is_known)
            && has_versions(registry, &second, body).unwrap_or(false)
        {
            (subject, is_known) = (second, Ok(true));
        }
        let is_new = !is_known?;
        // Also for a new subject: the schema may be invalid, or the server may be no registry.
        let reasons = reasons(registry, &subject, body)?;
        if is_new && !self.allow_new {
            let message = format!(
                "the subject {subject} has no versions. Name the right one with --subject or --topic (see `ottla schema list`), \
                 or add --allow-new if the subject is new"
            );
            return Err(RegistryFailure { status: Some(404), code: NO_SUBJECT, message });
        }
        Ok(Verdict { subject, is_new, reasons })
    }
}

fn has_versions(registry: &RegistryClient, subject: &str, body: &Value) -> Result<bool, RegistryFailure> {
    match catalog::versions(registry, subject, false) {
        // A user who may only write can't list the versions, but can look a schema up.
        Err(failure) if failure.status == Some(403) => match registry.send("POST", &["subjects", subject], &[], body.clone()) {
            Err(failure) if failure.is_missing() => Ok(failure.code != NO_SUBJECT),
            found => found.map(|_| true),
        },
        versions => versions.map(|all| !all.is_empty()),
    }
}

/// The reasons why the subject would refuse the schema; none if it is compatible.
pub(super) fn reasons(registry: &RegistryClient, subject: &str, body: &Value) -> Result<Vec<String>, RegistryFailure> {
    let path = ["compatibility", "subjects", subject, "versions", "latest"];
    let ask = |path: &[&str]| registry.send("POST", path, &[("verbose", "true")], body.clone());
    // Older registries compare only with a version that the path names.
    let answer = match ask(&path[..4]).or_else(|failure| if failure.is_missing() { ask(&path) } else { Err(failure) }) {
        Err(failure) if [NO_SUBJECT, NO_VERSION].contains(&failure.code) => return Ok(Vec::new()),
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

/// The error for a schema with these reasons against it.
pub(super) fn incompatible(subject: &str, reasons: &[String]) -> Failed {
    Failed(format!("the schema is not compatible with the subject {subject}:\n  {}", reasons.join("\n  ")))
}
