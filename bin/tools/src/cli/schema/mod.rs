//! `ottla schema`: lists, shows, registers, checks and deletes schemas, and imports another registry.
//!
//! The commands use only Confluent's REST API, so they work with other registries too. They don't trust a registry's text:
//! [`printable`] keeps control characters away from the terminal.

mod catalog;
mod check;
mod delete;
mod file;
mod import;
mod inventory;
mod reach;
mod register;
mod search;
mod setting;
mod show;

use super::Failed;
use super::output::Cell;
use crate::client::{RegistryFailure, printable};
pub use reach::RegistryUrls;
pub use search::RegistrySearch;
use serde_json::Value;
use std::process::ExitCode;

pub(super) const EXAMPLES: &str = "\
Examples:
  ottla schema register orders-value orders-value.avsc
  ottla schema check orders-value.avsc
  ottla schema list
  ottla schema show orders-value";

/// A command about schemas.
#[derive(Debug, clap::Subcommand)]
pub enum SchemaCommand {
    /// List the subjects, each with its latest version and its compatibility level.
    #[command(after_help = show::LIST_EXAMPLES)]
    List(show::List),
    /// Show a version of a subject, or the schema with an id.
    #[command(after_help = show::SHOW_EXAMPLES)]
    Show(show::Show),
    /// Register a schema as the next version of a subject.
    ///
    /// The registry refuses a schema that breaks the subject's compatibility level. If the subject already has the schema, the
    /// command changes nothing and prints its id.
    #[command(after_help = register::EXAMPLES)]
    Register(register::Register),
    /// Check whether schemas are compatible with their subjects, without registering them.
    ///
    /// The command is for build pipelines. It prints the reasons why a schema is incompatible. A subject without versions is
    /// an error, unless you add --allow-new.
    #[command(after_help = check::EXAMPLES)]
    Check(check::Check),
    /// Delete a subject, or one of its versions.
    ///
    /// Without --permanent, the deletion is soft: the ids stay readable, so consumers can still decode old records.
    #[command(after_help = delete::EXAMPLES)]
    Delete(delete::Delete),
    /// Show or set the compatibility level of a subject, or the global one.
    #[command(after_help = setting::LEVEL_EXAMPLES)]
    Level(setting::Level),
    /// Show or set the mode of a subject, or the global one. The mode READONLY refuses all changes.
    #[command(after_help = setting::MODE_EXAMPLES)]
    Mode(setting::Mode),
    /// Copy another schema registry into this one, with the same ids and versions.
    ///
    /// The command copies all contexts, soft-deleted versions, compatibility levels and modes. It only reads the other registry.
    /// It never overwrites a version or an id: it lists what it could not copy, and then ends with exit code 1. Run it again to
    /// continue after an interruption, or to copy newer versions.
    #[command(after_help = import::EXAMPLES)]
    Import(import::Import),
}

impl SchemaCommand {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        let done = match self {
            SchemaCommand::List(command) => command.run(),
            SchemaCommand::Show(command) => command.run(),
            SchemaCommand::Register(command) => command.run(),
            SchemaCommand::Check(command) => return command.run(),
            SchemaCommand::Delete(command) => command.run(),
            SchemaCommand::Level(command) => command.run(),
            SchemaCommand::Mode(command) => command.run(),
            SchemaCommand::Import(command) => return command.run(),
        };
        done.map(|()| ExitCode::SUCCESS)
    }
}

impl From<RegistryFailure> for Failed {
    fn from(failure: RegistryFailure) -> Failed {
        Failed(printable(&failure.message))
    }
}

/// A number or a text of a registry's answer.
fn cell(json: &Value) -> Cell {
    json.as_i64().map_or_else(|| json.as_str().map(printable).into(), Cell::Number)
}

/// The parser of a subject's name. An empty name would change the meaning of a path.
fn subject_name() -> clap::builder::NonEmptyStringValueParser {
    clap::builder::NonEmptyStringValueParser::new()
}
