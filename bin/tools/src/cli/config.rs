//! `ottla config`: shows and changes the settings of topics and brokers at run time. `config_file.rs` reads configuration files.

use super::force::Force;
use super::output::{Cell, Report, Section};
use super::{Failed, Print, Reach};
use crate::client::internal::{self, Change};
use crate::client::{Client, Resource};
use clap::Args;
use std::process::ExitCode;

pub(super) const EXAMPLES: &str = "\
Examples:
  ottla config get --topic orders
  ottla config set --topic orders retention.ms=86400000
  ottla config explain retention.ms";

/// Kafka's number for a default value.
const SOURCE_DEFAULT: i8 = 5;

/// A verb of `ottla config`.
#[derive(Debug, clap::Subcommand)]
pub enum ConfigCommand {
    /// Show the settings of a topic or broker, and the source of each value. If you name no setting, the command shows all that
    /// differ from their default.
    #[command(after_help = "Examples:\n  ottla config get --topic orders\n  ottla config get --broker 1 message.max.bytes")]
    Get {
        /// Names of the settings, such as retention.ms.
        names: Vec<String>,
        /// Also show the settings that have their default value.
        #[arg(long)]
        all: bool,
        #[command(flatten)]
        whose: Whose,
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
    /// Change settings of a topic or of brokers. If one change is invalid, the broker applies none of them.
    #[command(after_help = "Example:\n  ottla config set --topic orders retention.ms=86400000 max.message.bytes=2000000")]
    Set {
        /// Each setting to change, with its new value, such as retention.ms=86400000.
        #[arg(required = true, value_name = "KEY=VALUE", value_parser = super::topic::setting)]
        values: Vec<(String, String)>,
        #[command(flatten)]
        whose: Whose,
        #[command(flatten)]
        force: Force,
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
    /// Remove settings that were set on a topic or on running brokers. Each setting reverts to its cluster-wide value, to its
    /// value in the configuration file, or to its default.
    #[command(after_help = "Example:\n  ottla config delete --topic orders retention.ms")]
    Delete {
        /// Names of the settings, such as retention.ms.
        #[arg(required = true)]
        names: Vec<String>,
        #[command(flatten)]
        whose: Whose,
        #[command(flatten)]
        force: Force,
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
    /// Explain the type, default, valid values and effect of settings. This command works without a running broker.
    #[command(after_help = super::explain::HELP)]
    Explain(super::explain::Explain),
    /// Check a broker's configuration file and list all errors. This command works without a running broker.
    #[command(after_help = super::config_file::CHECK_HELP)]
    Check(super::config_file::Check),
    /// Print the settings that a broker would use if you started it with `ottla serve`. This command works without a running
    /// broker.
    #[command(after_help = super::config_file::PRINT_HELP)]
    Print(super::config_file::PrintFile),
}

/// The topic or broker to which the settings belong.
#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
pub struct Whose {
    /// Run the command on the settings of this topic.
    #[arg(long, value_name = "TOPIC")]
    topic: Option<String>,
    /// Run the command on the settings of the broker with this node.id.
    #[arg(long, value_name = "ID", value_parser = clap::value_parser!(i32).range(0..))]
    broker: Option<i32>,
    /// Run the command on the cluster-wide defaults, which apply to all brokers.
    #[arg(long, visible_alias = "broker-defaults")]
    all_brokers: bool,
}

impl Whose {
    fn resource(&self) -> Resource {
        let broker = self.broker.map(|id| id.to_string()).unwrap_or_default();
        self.topic.as_deref().map_or(Resource { kind: Resource::BROKER, name: broker }, Resource::topic)
    }

    fn check(&self, edits: &[(&str, Option<&str>)]) -> Result<(), String> {
        self.topic.as_deref().map_or(Ok(()), |topic| internal::check_topic(topic, Change::Settings(edits)))
    }

    fn for_people(&self) -> String {
        self.resource().about()
    }
}

impl ConfigCommand {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        match self {
            ConfigCommand::Get { names, all, whose, reach, print } => {
                print.report(&get(&mut reach.client(), &whose, &names, all)?)?;
            }
            ConfigCommand::Set { values, whose, force, reach, print } => {
                let edits = values.iter().map(|(name, value)| (name.as_str(), Some(value.as_str()))).collect::<Vec<_>>();
                force.allow(whose.check(&edits))?;
                reach.client().alter_configs(&whose.resource(), &edits)?;
                print.acknowledge(&format!("Updated the settings of {}.", whose.for_people()), edited("set", &whose, &edits))?;
            }
            ConfigCommand::Delete { names, whose, force, reach, print } => {
                let edits = names.iter().map(|name| (name.as_str(), None)).collect::<Vec<_>>();
                force.allow(whose.check(&edits))?;
                reach.client().alter_configs(&whose.resource(), &edits)?;
                print.acknowledge(
                    &format!("Updated the settings of {}.", whose.for_people()),
                    edited("deleted", &whose, &edits),
                )?;
            }
            ConfigCommand::Explain(explain) => return explain.run(),
            ConfigCommand::Check(check) => return check.run(),
            ConfigCommand::Print(print) => return print.run(),
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// The changed settings with their new values; a removed value is null.
fn edited(title: &'static str, whose: &Whose, edits: &[(&str, Option<&str>)]) -> Section {
    let mut section = Section::new(title, &["set for", "setting", "value"]);
    for (name, value) in edits {
        section.row(vec![whose.for_people().as_str().into(), (*name).into(), value.map_or(Cell::None, Cell::from)]);
    }
    section
}

fn get(client: &mut Client, whose: &Whose, names: &[String], all: bool) -> Result<Report, Failed> {
    let mut configs = client.configs(&whose.resource(), names)?;
    // For all brokers, the answer has only those settings that have a value.
    let is_known = |name: &&String| whose.all_brokers || configs.iter().any(|config| config.name.as_str() == name.as_str());
    if let Some(unknown) = names.iter().find(|name| !is_known(name)) {
        return Err(Failed(format!("{} has no setting {unknown}", whose.for_people())));
    }
    configs.sort_by(|one, other| one.name.cmp(&other.name));
    let mut section = Section::new("settings", &["setting", "value", "set for"]);
    for config in &configs {
        if names.is_empty() && !all && config.config_source == SOURCE_DEFAULT {
            continue;
        }
        let value = if config.is_sensitive { "(hidden)".into() } else { config.value.as_deref().map_or(Cell::None, Cell::from) };
        section.row(vec![config.name.as_str().into(), value, place(config.config_source)]);
    }
    let mut report = Report::default();
    report.add(section);
    Ok(report)
}

/// Names Kafka's number for the place where a value is set.
fn place(source: i8) -> Cell {
    match source {
        1 => "topic".into(),
        2 => "broker".into(),
        3 => "all brokers".into(),
        4 => "broker's file".into(),
        _ => Cell::None,
    }
}
