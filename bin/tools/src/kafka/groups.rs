//! `kafka-groups`: lists the groups of all types.

use super::KafkaTool;
use super::bootstrap::Bootstrap;
use super::exception::Exception;
use crate::cli::{Failed, print};
use crate::client::printable;
use clap::{ArgGroup, Parser};
use std::process::ExitCode;

const EXAMPLES: &str = "\
Examples:
  ottla kafka-groups --list --bootstrap-server 127.0.0.1:9092
  ottla kafka-groups --list --share --bootstrap-server 127.0.0.1:9092";

const TYPES: [&str; 4] = ["Classic", "Consumer", "Share", "Streams"];
const WIDTH_MIN: usize = 20;

/// List the groups of all types.
#[derive(Debug, Parser)]
#[command(after_help = EXAMPLES, group = ArgGroup::new("kind").conflicts_with_all(["group_type", "protocol"]))]
pub struct Groups {
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// List the groups with their types and protocols.
    #[arg(long, required = true)]
    list: bool,
    /// List only consumer groups, of both protocols.
    #[arg(long, group = "kind")]
    consumer: bool,
    /// List only share groups.
    #[arg(long, group = "kind")]
    share: bool,
    /// List only streams groups.
    #[arg(long, group = "kind")]
    streams: bool,
    /// List only groups of this type.
    #[arg(long, value_name = "TYPE", value_parser = TYPES, ignore_case = true)]
    group_type: Option<String>,
    /// List only groups with this protocol, such as consumer or connect.
    #[arg(long)]
    protocol: Option<String>,
}

impl KafkaTool for Groups {
    fn run(self) -> Result<ExitCode, Failed> {
        let groups = self.bootstrap.client()?.groups(&[], &[]).map_err(|failure| Failed(Exception::from(failure).to_string()))?;
        let mut rows = Vec::new();
        for group in &groups {
            let kind = TYPES.into_iter().find(|kind| kind.eq_ignore_ascii_case(&group.group_type)).unwrap_or("Unknown");
            if self.selects(kind, &group.protocol_type) {
                rows.push([group.group_id.as_str(), kind, group.protocol_type.as_str()].map(printable));
            }
        }
        let width = rows.iter().flatten().map(|cell| cell.chars().count()).fold(WIDTH_MIN, usize::max);
        let line = |[name, kind, protocol]: &[String; 3]| format!("{name:<width$} {kind:<width$} {protocol:<width$}");
        let header = line(&["GROUP", "TYPE", "PROTOCOL"].map(String::from));
        let lines: String = rows.iter().map(|row| line(row) + " \n").collect();
        print(&format!("{header}\n{lines}"))?;
        Ok(ExitCode::SUCCESS)
    }
}

impl Groups {
    fn selects(&self, kind: &str, protocol: &str) -> bool {
        (!self.consumer || kind == "Consumer" || (kind == "Classic" && ["", "consumer"].contains(&protocol)))
            && (!self.share || kind == "Share")
            && (!self.streams || kind == "Streams")
            && self.group_type.as_ref().is_none_or(|wanted| wanted.eq_ignore_ascii_case(kind))
            && self.protocol.as_ref().is_none_or(|wanted| wanted == protocol)
    }
}
