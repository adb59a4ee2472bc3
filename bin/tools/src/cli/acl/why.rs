//! `ottla acl why`: asks a broker whether a user may do an operation, and which rule decides that.

use super::table;
use crate::cli::output::{Format, Report, Section};
use crate::cli::{Failed, Print, Reach, print};
use crate::client::access::{check_operation, operation, principal, word};
use crate::client::printable;
use ottla_core::security::{AclFilter, CLUSTER_NAME, Operation, ResourceType};
use std::net::IpAddr;
use std::process::ExitCode;

/// The question.
#[derive(Debug, clap::Args)]
pub struct Why {
    /// The user's name.
    #[arg(value_parser = principal)]
    user: String,
    /// The operation, such as read, write, create or describe.
    #[arg(value_parser = operation)]
    operation: Operation,
    /// The resource that the user wants to access: topic:NAME, group:NAME, transactional-id:NAME, delegation-token:ID,
    /// user:PRINCIPAL or cluster.
    #[arg(value_parser = resource)]
    resource: (ResourceType, String),
    /// The IP address from which the user connects. Without this option, the answer ignores ACLs that apply only to a specific
    /// host.
    #[arg(long, value_name = "IP")]
    host: Option<IpAddr>,
    /// Answer as if the user's OAuth token listed this group. Repeat the option for more groups.
    #[arg(long, value_name = "GROUP")]
    oauth_group: Vec<String>,
    #[command(flatten)]
    reach: Reach,
    #[command(flatten)]
    print: Print,
}

impl Why {
    /// Runs it. The exit code is 0 only if the broker allows the operation.
    pub fn run(self) -> Result<ExitCode, Failed> {
        let (kind, name) = self.resource;
        check_operation(self.operation, kind).map_err(Failed)?;
        let question = AclFilter {
            resource_type: Some(kind),
            name: Some(name),
            operation: Some(self.operation),
            host: self.host.map(|host| host.to_string()),
            ..AclFilter::default()
        };
        let mut client = self.reach.client();
        let verdict = client.why(&self.user, &self.oauth_group, &question).map_err(super::explain)?;
        if self.print.output == Format::Table {
            print(&format!("{}\n", printable(&verdict.sentence)))?;
        } else {
            let mut decision = Section::new("decision", &["allowed", "reason"]);
            decision.row(vec![verdict.is_allowed.into(), verdict.sentence.into()]);
            let mut report = Report::default();
            report.add(decision);
            report.add(table("acls", &verdict.acl));
            self.print.report(&report)?;
        }
        if client.lacks_host(&question)? {
            eprintln!("The broker did not consider ACLs with a host. Name the client's address with --host.");
        }
        Ok(if verdict.is_allowed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    }
}

fn resource(text: &str) -> Result<(ResourceType, String), String> {
    let (kind, name) = text.split_once(':').unwrap_or((text, ""));
    match ResourceType::of_name(kind) {
        Some(ResourceType::Cluster) if ["", CLUSTER_NAME].contains(&name) => Ok((ResourceType::Cluster, CLUSTER_NAME.to_owned())),
        Some(kind) if kind != ResourceType::Cluster && !name.is_empty() => Ok((kind, name.to_owned())),
        Some(_) | None => {
            let named = ResourceType::ALL.iter().filter(|kind| **kind != ResourceType::Cluster);
            let named: Vec<String> = named.map(|kind| format!("{}:NAME", word(kind.name()))).collect();
            Err(format!("write {} or cluster", named.join(", ")))
        }
    }
}
