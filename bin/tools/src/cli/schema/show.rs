//! `ottla schema list` and `ottla schema show`: print the subjects, and one schema in a form that people can read.

use super::reach::RegistryReach;
use super::{catalog, cell, printable, subject_name};
use crate::cli::output::{Cell, Format, Report, Section};
use crate::cli::{Failed, Print, print};
use crate::client::RegistryClient;
use crate::decode::json::{self, Parts};
use ottla_registry::Schema;
use serde_json::Value;

pub(super) const LIST_EXAMPLES: &str = "\
Examples:
  ottla schema list
  ottla schema list --deleted --registry http://127.0.0.1:8081 --output json";

pub(super) const SHOW_EXAMPLES: &str = "\
Examples:
  ottla schema show orders-value
  ottla schema show orders-value --version 1 --schema-only > old.avsc
  ottla schema show --id 1";

/// A JSON object or array of at most so many bytes stays on one line.
const LINE_BYTES_MAX: usize = 80;

/// The command line of `ottla schema list`.
#[derive(Debug, clap::Args)]
pub struct List {
    /// Also list soft-deleted subjects.
    #[arg(long)]
    deleted: bool,
    #[command(flatten)]
    reach: RegistryReach,
    #[command(flatten)]
    print: Print,
}

/// The command line of `ottla schema show`.
#[derive(Debug, clap::Args)]
pub struct Show {
    /// The subject. With --id, it chooses the context, as in :.test:.
    #[arg(required_unless_present = "id", value_parser = subject_name())]
    subject: Option<String>,
    /// Show this version, even if it is soft-deleted. Without this option, the command shows the latest version.
    #[arg(long, value_name = "N", conflicts_with = "id", value_parser = clap::value_parser!(i32).range(1..))]
    version: Option<i32>,
    /// Show the schema with this id, and the versions that have it.
    #[arg(long, value_parser = clap::value_parser!(i32).range(1..))]
    id: Option<i32>,
    /// Print only the schema, as for a file.
    #[arg(long, conflicts_with = "output")]
    schema_only: bool,
    #[command(flatten)]
    reach: RegistryReach,
    #[command(flatten)]
    print: Print,
}

impl List {
    pub(super) fn run(self) -> Result<(), Failed> {
        let registry = self.reach.client()?;
        let live = catalog::subjects(&registry, false)?;
        let all = if self.deleted { catalog::subjects(&registry, true)? } else { live.clone() };
        let columns: &[&str] = &["subject", "version", "id", "type", "level", "deleted"];
        let columns = &columns[..if self.deleted { 6 } else { 5 }];
        let mut section = Section::new("subjects", columns);
        for subject in &all {
            let is_deleted = !live.contains(subject);
            let latest = registry.find(&["subjects", subject, "versions", "latest"], catalog::deleted(is_deleted))?;
            let schema_type = latest.as_ref().map(|latest| printable(latest["schemaType"].as_str().unwrap_or("AVRO")));
            let (latest, level) = (latest.unwrap_or_default(), catalog::level(&registry, subject)?);
            let mut row =
                vec![printable(subject).into(), cell(&latest["version"]), cell(&latest["id"]), schema_type.into(), level.into()];
            row.extend(self.deleted.then_some(Cell::Flag(is_deleted)));
            section.row(row);
        }
        if all.is_empty() && registry.has_login() && self.print.output == Format::Table {
            eprintln!("There are no subjects that you may read.");
            return Ok(());
        }
        let mut report = Report::default();
        report.add(section);
        self.print.report(&report)
    }
}

impl Show {
    pub(super) fn run(self) -> Result<(), Failed> {
        let registry = self.reach.client()?;
        let (schema, versions) = match self.id {
            Some(id) => self.of_id(&registry, id)?,
            None => self.of_subject(&registry, self.subject.as_deref().unwrap_or_default())?,
        };
        if self.schema_only {
            return print(&readable(&schema.text));
        }
        let mut references = Section::new("references", &["reference", "subject", "version"]);
        for it in &schema.references {
            references.row(vec![printable(&it.name).into(), printable(&it.subject).into(), it.version.into()]);
        }
        let mut report = Report::default();
        report.add(versions);
        if self.print.output == Format::Table {
            if !references.is_empty() {
                report.add(references);
            }
            return print(&format!("{}\n{}", report.render(Format::Table), readable(&schema.text)));
        }
        let mut text = Section::new("schemas", &["type", "schema"]);
        text.row(vec![schema.schema_type.name().into(), schema.text.into()]);
        report.add(references);
        report.add(text);
        self.print.report(&report)
    }

    fn of_subject(&self, registry: &RegistryClient, subject: &str) -> Result<(Schema, Section), Failed> {
        let wanted = self.version.map_or("latest".to_owned(), |number| number.to_string());
        let answer = registry.get(&["subjects", subject, "versions", &wanted], catalog::deleted(self.version.is_some()))?;
        let (schema, live) = (catalog::schema(&answer)?, catalog::versions(registry, subject, false)?);
        let mut section = Section::new("versions", &["subject", "version", "id", "type", "level", "versions", "deleted"]);
        let is_deleted = self.version.is_some_and(|number| !live.contains(&number));
        section.row(vec![
            subject.into(),
            cell(&answer["version"]),
            cell(&answer["id"]),
            schema.schema_type.name().into(),
            catalog::level(registry, subject)?.into(),
            Cell::Numbers(live.into_iter().collect()),
            is_deleted.into(),
        ]);
        Ok((schema, section))
    }

    fn of_id(&self, registry: &RegistryClient, id: i32) -> Result<(Schema, Section), Failed> {
        let (number, mut query) = (id.to_string(), Vec::from_iter(self.subject.as_deref().map(|subject| ("subject", subject))));
        let schema = catalog::schema(&registry.get(&["schemas", "ids", &number], &query)?)?;
        query.push(("deleted", "true"));
        let uses = registry.find(&["schemas", "ids", &number, "versions"], &query)?.unwrap_or_default();
        let mut section = Section::new("versions", &["subject", "version", "id", "type"]);
        for used in uses.as_array().filter(|uses| !uses.is_empty()).map_or(&[Value::Null][..], Vec::as_slice) {
            section.row(vec![cell(&used["subject"]), cell(&used["version"]), id.into(), schema.schema_type.name().into()]);
        }
        Ok((schema, section))
    }
}

/// A schema as lines for a terminal. Registries store Avro and JSON Schema on one line, so these get indented.
fn readable(text: &str) -> String {
    let mut lines = String::new();
    if json::check(text.as_bytes()).is_ok() {
        indent(text.trim().as_bytes(), 0, &mut lines);
    } else {
        lines.push_str(text);
    }
    // The escape is also valid in the strings of JSON and Protobuf.
    let shown = |letter: char| match letter {
        '\n' | '\t' => letter.to_string(),
        '\r' => String::new(),
        _ if letter.is_control() => format!("\\u{:04x}", u32::from(letter)),
        _ => letter.to_string(),
    };
    lines.trim_end().chars().map(shown).collect::<String>() + "\n"
}

/// Keeps the order of members and the digits of numbers. [`json::check`] has limited the depth.
fn indent(value: &[u8], depth: usize, out: &mut String) {
    if !json::opens(value) || value.len() <= LINE_BYTES_MAX {
        return out.push_str(&String::from_utf8_lossy(value));
    }
    let (open, close) = if value.starts_with(b"{") { ('{', '}') } else { ('[', ']') };
    out.push(open);
    for (index, (name, part)) in Parts::of(value).flatten().enumerate() {
        let (comma, colon) = (if index == 0 { "" } else { "," }, if name.is_empty() { "" } else { ": " });
        out.push_str(&format!("{comma}\n{}{}{colon}", "  ".repeat(depth + 1), String::from_utf8_lossy(name)));
        indent(part, depth + 1, out);
    }
    out.push_str(&format!("\n{}{close}", "  ".repeat(depth)));
}
