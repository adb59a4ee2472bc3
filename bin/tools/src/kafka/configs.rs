//! `kafka-configs`: shows and changes the settings of topics, brokers, groups and client metrics at run time.
//!
//! The quotas of users, client ids and IP addresses, and SCRAM credentials, have APIs of their own. `configs/clients.rs` has
//! that part of `kafka-configs`.

mod clients;
mod entity;

use super::KafkaTool;
use super::bootstrap::Bootstrap;
use super::exception::Exception;
use crate::cli::{Failed, print};
use crate::client::internal::{self, Change};
use crate::client::{Client, Failure, Resource, Target, printable};
use crate::configuration::read_properties;
use clap::{ArgGroup, Parser};
use entity::{Chosen, Entity, Kind, Names};
use ottla_core::protocol::messages::describe_configs::response::Configs as Described;
use ottla_core::protocol::messages::list_config_resources::ListConfigResourcesRequest;
use ottla_core::protocol::messages::list_groups::ListGroupsRequest;
use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::ExitCode;

const EXAMPLES: &str = "\
Examples:
  ottla kafka-configs --describe --entity-type topics --entity-name orders --bootstrap-server 127.0.0.1:9092
  ottla kafka-configs --alter --entity-type topics --entity-name orders --add-config retention.ms=86400000 --bootstrap-server 127.0.0.1:9092
  ottla kafka-configs --alter --user carol --add-config 'SCRAM-SHA-512=[password=carol-secret]' --bootstrap-server 127.0.0.1:9092
  ottla kafka-configs --alter --user carol --add-config producer_byte_rate=1048576 --bootstrap-server 127.0.0.1:9092";

/// Kafka's names for the places of values, by their numbers from 1 on.
const SOURCES: [&str; 8] = [
    "DYNAMIC_TOPIC_CONFIG",
    "DYNAMIC_BROKER_CONFIG",
    "DYNAMIC_DEFAULT_BROKER_CONFIG",
    "STATIC_BROKER_CONFIG",
    "DEFAULT_CONFIG",
    "DYNAMIC_BROKER_LOGGER_CONFIG",
    "DYNAMIC_CLIENT_METRICS_CONFIG",
    "DYNAMIC_GROUP_CONFIG",
];

/// Show and change settings of topics, brokers, groups and client metrics, quotas, and SCRAM credentials.
#[derive(Parser)]
#[command(
    after_help = EXAMPLES,
    group = ArgGroup::new("action").required(true),
    group = ArgGroup::new("changes").multiple(true)
)]
pub struct Configs {
    /// Show settings that were changed at run time.
    #[arg(long, group = "action")]
    describe: bool,
    /// Change settings.
    #[arg(long, group = "action", requires = "changes")]
    alter: bool,
    /// Show all settings, also those of the broker's configuration file and defaults.
    #[arg(long, requires = "describe")]
    all: bool,
    #[arg(
        long,
        value_name = "SETTINGS",
        group = "changes",
        requires = "alter",
        help = "Settings and new values, separated by commas. Brackets keep a list together: retention.ms=1000,cleanup.policy=[compact,delete]"
    )]
    add_config: Option<String>,
    /// A .properties file with settings and new values.
    #[arg(long, value_name = "FILE", group = "changes", requires = "alter", conflicts_with = "add_config")]
    add_config_file: Option<PathBuf>,
    /// Names of settings to remove, separated by commas, so that the next value applies.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', group = "changes", requires = "alter")]
    delete_config: Vec<String>,
    #[command(flatten)]
    entity: Entity,
    #[command(flatten)]
    names: Names,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

impl Kind {
    /// Kafka's number for it, its word in sentences, and the place of values that were set for one of it.
    fn facts(self) -> (i8, &'static str, i8) {
        match self {
            Kind::Topics => (Resource::TOPIC, "topic", 1),
            Kind::Brokers => (Resource::BROKER, "broker", 2),
            Kind::BrokerLoggers => (Resource::BROKER_LOGGER, "broker-logger", 6),
            Kind::ClientMetrics => (Resource::CLIENT_METRICS, "client-metric", 7),
            Kind::Groups => (Resource::GROUP, "group", 8),
        }
    }
}

/// Fails if no resource of this kind can have this name.
fn check_name(kind: Kind, name: &str) -> Result<(), Failed> {
    let word = kind.facts().1;
    if name.is_empty() && kind != Kind::Brokers {
        Err(Failed(format!("--entity-default is not possible for a {word}")))
    } else if matches!(kind, Kind::Brokers | Kind::BrokerLoggers) && !name.is_empty() && name.parse::<i32>().is_err() {
        Err(Failed(format!("The entity name for a {word} is the id of a broker, a number, but it is: {name}")))
    } else {
        Ok(())
    }
}

impl KafkaTool for Configs {
    fn run(self) -> Result<ExitCode, Failed> {
        let chosen = self.entity.chosen(&self.names)?;
        if let Chosen::Resource(kind, Some(name)) = &chosen {
            check_name(*kind, name)?;
        }
        let client = &mut self.bootstrap.client()?;
        let outcome = match chosen {
            Chosen::Resource(kind, name) if self.describe => self.describe(client, kind, name),
            Chosen::Resource(kind, name) => self.with_edits(|edits| alter(client, kind, name, edits)),
            Chosen::Clients(parts) if self.describe => clients::describe(client, &parts),
            Chosen::Clients(parts) => self.with_edits(|edits| clients::alter(client, &parts, edits)),
        };
        outcome.map_err(|exception| Failed(format!("Error while executing config command: {exception}")))?;
        Ok(ExitCode::SUCCESS)
    }
}

impl Configs {
    fn describe(&self, client: &mut Client, kind: Kind, name: Option<String>) -> Result<(), Exception> {
        let (number, word, _) = kind.facts();
        let is_default = name.as_deref() == Some("");
        let names = if is_default { BTreeSet::new() } else { known(client, kind)? };
        let names = match name {
            Some(name) if !is_default && !names.contains(&name) => {
                return Ok(print(&format!("The {word} '{name}' doesn't exist and doesn't have dynamic config.\n"))?);
            }
            Some(name) => vec![name],
            None => names.into_iter().chain((kind == Kind::Brokers).then(String::new)).collect(),
        };
        for name in names {
            let configs = client.configs(&Resource { kind: number, name: name.clone() }, &[])?;
            let head = match (name.as_str(), self.all) {
                ("", _) => "Default configs for brokers in the cluster".to_owned(),
                (name, true) => format!("All configs for {word} {name}"),
                (name, false) => format!("Dynamic configs for {word} {name}"),
            };
            print(&format!("{} are:\n{}", printable(&head), self.lines(kind, &name, configs)))?;
        }
        Ok(())
    }

    /// One line for each setting, sorted by name.
    fn lines(&self, kind: Kind, name: &str, mut configs: Vec<Described>) -> String {
        let place = if name.is_empty() { 3 } else { kind.facts().2 };
        let value = |value: &Option<ottla_core::protocol::Text>| printable(value.as_deref().unwrap_or("null"));
        configs.retain(|config| self.all || config.config_source == place);
        configs.sort_by(|one, other| one.name.cmp(&other.name));
        let line = |config: &Described| {
            let synonyms = config.synonyms.iter().map(|synonym| {
                let source = usize::try_from(synonym.source - 1).ok().and_then(|at| SOURCES.get(at)).unwrap_or(&"UNKNOWN");
                format!("{source}:{}={}", synonym.name, value(&synonym.value))
            });
            let synonyms = synonyms.collect::<Vec<_>>().join(", ");
            format!("  {}={} sensitive={} synonyms={{{synonyms}}}\n", config.name, value(&config.value), config.is_sensitive)
        };
        configs.iter().map(line).collect()
    }

    /// Calls `alter` with the settings to change: those without a value are to be removed.
    fn with_edits(&self, alter: impl FnOnce(&[(&str, Option<&str>)]) -> Result<(), Exception>) -> Result<(), Exception> {
        let added = match (&self.add_config, &self.add_config_file) {
            (Some(text), _) => settings(text)?,
            (None, Some(path)) => {
                let lines = read_properties(path).map_err(Failed)?.into_iter();
                Vec::from_iter(lines.map(|line| (line.name, line.value.trim().to_owned())).collect::<BTreeMap<_, _>>())
            }
            (None, None) => Vec::new(),
        };
        let mut edits: Vec<(&str, Option<&str>)> =
            added.iter().map(|(name, value)| (name.as_str(), Some(value.as_str()))).collect();
        edits.extend(self.delete_config.iter().map(|name| (name.trim(), None)));
        alter(&edits)
    }
}

fn alter(client: &mut Client, kind: Kind, name: Option<String>, edits: &[(&str, Option<&str>)]) -> Result<(), Exception> {
    let (number, word, _) = kind.facts();
    let name = name.ok_or_else(|| Exception::illegal_argument("an entity name is needed with --alter"))?;
    if matches!(kind, Kind::Topics) {
        internal::check_topic(&name, Change::Settings(edits)).map_err(|why| Exception::internal(&why, "config"))?;
    }
    client.alter_configs(&Resource { kind: number, name: name.clone() }, edits)?;
    let about = if name.is_empty() {
        "default config for brokers in the cluster".to_owned()
    } else {
        format!("config for {word} {name}")
    };
    Ok(print(&format!("Completed updating {about}.\n"))?)
}

/// The names of all topics or brokers, or of the groups or client metrics that exist or have settings.
fn known(client: &mut Client, kind: Kind) -> Result<BTreeSet<String>, Failure> {
    match kind {
        Kind::Topics => {
            let topics = client.persist(|client| client.metadata(None))?.topics;
            Ok(topics.iter().filter_map(|topic| topic.name.as_ref().map(ToString::to_string)).collect())
        }
        Kind::Brokers | Kind::BrokerLoggers => {
            let brokers = client.persist(|client| client.metadata(Some(&[])))?.brokers;
            Ok(brokers.iter().map(|broker| broker.node_id.to_string()).collect())
        }
        Kind::ClientMetrics | Kind::Groups => {
            let number = kind.facts().0;
            let request = ListConfigResourcesRequest { resource_types: vec![number] };
            let answer = client.persist(|client| {
                let answer = client.ask(Target::Any, &request)?;
                Failure::check(answer.error_code, None, || "the list of settings".to_owned())?;
                Ok(answer)
            })?;
            let resources = answer.config_resources.iter().filter(|resource| resource.resource_type == number);
            let mut names: BTreeSet<String> = resources.map(|resource| resource.resource_name.to_string()).collect();
            if kind == Kind::Groups && client.speaks::<ListGroupsRequest>(Target::Any)? {
                names.extend(client.groups(&[], &[])?.iter().map(|group| group.group_id.to_string()));
            }
            Ok(names)
        }
    }
}

/// Names and values from `a=1,b=[2,3]`.
fn settings(text: &str) -> Result<Vec<(String, String)>, Exception> {
    let mut is_list = false;
    let parts = text.split(|letter| {
        is_list = letter == '[' || is_list && letter != ']';
        letter == ',' && !is_list
    });
    let pair = |part: &str| {
        let (name, value) = part.split_once('=')?;
        Some((name.trim().to_owned(), value.replace(['[', ']'], "").trim().to_owned()))
    };
    let wrong = "Invalid entity config: all configs to be added must be in the format \"key=val\" or \"key=[val1,val2]\".";
    parts.map(|part| pair(part).ok_or_else(|| Exception::illegal_argument(wrong))).collect()
}

#[cfg(test)]
mod tests {
    use super::settings;

    #[test]
    fn brackets_keep_lists_together() {
        let pairs = settings("a=1, b=[2,3],c=,d=e=f").expect("valid");
        let pairs: Vec<(&str, &str)> = pairs.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        assert_eq!(pairs, [("a", "1"), ("b", "2,3"), ("c", ""), ("d", "e=f")]);
        assert!(settings("a").is_err());
    }
}
