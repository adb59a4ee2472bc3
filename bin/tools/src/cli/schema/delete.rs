//! `ottla schema delete`: deletes a subject or one of its versions.
//!
//! The API deletes permanently only after a soft deletion. With `--permanent`, the command makes both.

use super::reach::RegistryReach;
use super::{catalog, subject_name};
use crate::cli::output::{Cell, Section};
use crate::cli::{Failed, Print};
use serde_json::Value;

pub(super) const EXAMPLES: &str = "\
Examples:
  ottla schema delete orders-value --version 1
  ottla schema delete orders-key --permanent";

/// The codes for a subject and for a version that are soft-deleted already.
const DELETED_ALREADY: [u64; 2] = [40404, 40406];

/// The command line of `ottla schema delete`.
#[derive(Debug, clap::Args)]
pub struct Delete {
    /// The subject.
    #[arg(value_parser = subject_name())]
    subject: String,
    /// Delete only this version.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    version: Option<i32>,
    /// Remove the schemas for good. Consumers can't decode records with their ids any more, unless another subject has the same
    /// id.
    #[arg(long)]
    permanent: bool,
    #[command(flatten)]
    reach: RegistryReach,
    #[command(flatten)]
    print: Print,
}

impl Delete {
    pub(super) fn run(self) -> Result<(), Failed> {
        let (registry, subject, version) = (self.reach.client()?, &self.subject, self.version.map(|number| number.to_string()));
        let mut path = vec!["subjects", subject];
        path.extend(version.iter().flat_map(|version| ["versions", version]));
        let name =
            version.as_ref().map_or(format!("the subject {subject}"), |it| format!("version {it} of the subject {subject}"));
        let delete = |query: &[(&str, &str)]| registry.send("DELETE", &path, query, Value::Null);
        let answer = match delete(&[]) {
            Err(failure) if !DELETED_ALREADY.contains(&failure.code) => return Err(failure.into()),
            Ok(_) | Err(_) if self.permanent => delete(&[("permanent", "true")])
                .map_err(|failure| Failed(format!("{name} is only soft-deleted: {}", failure.message)))?,
            Err(_) => return Err(Failed(format!("{name} is soft-deleted already; --permanent removes it for good"))),
            Ok(answer) => answer,
        };
        let numbers = answer.as_array().into_iter().flatten().filter_map(catalog::number).chain(self.version).collect();
        let mut done = Section::new("deleted", &["subject", "versions", "permanent"]);
        done.row(vec![subject.as_str().into(), Cell::Numbers(numbers), self.permanent.into()]);
        let how = if self.permanent { " permanently." } else { ". Consumers can still read the schemas by id." };
        self.print.acknowledge(&format!("Deleted {name}{how}"), done)
    }
}
