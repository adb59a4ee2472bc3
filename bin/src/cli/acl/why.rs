//! `ottla acl why`: asks a broker whether a user may do an operation, and which rule decides that.

use super::resources::{operation, word};
use super::rules::check_operation;
use super::{principal, table};
use crate::cli::output::{Format, Report, Section};
use crate::cli::{Failed, Print, Reach, print};
use ottla_core::security::{AclFilter, CLUSTER_NAME, Operation, ResourceType, WILDCARD};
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
    /// One of topic:NAME, group:NAME, transactional-id:NAME, delegation-token:ID, user:PRINCIPAL and cluster.
    #[arg(value_parser = resource)]
    resource: (ResourceType, String),
    /// The client's IP address. Without it, the broker does not consider ACLs with a host.
    #[arg(long, value_name = "IP")]
    host: Option<IpAddr>,
    /// A group that the user's OAuth token names.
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
        check_operation(self.operation, kind)?;
        let question = AclFilter {
            resource_type: Some(kind),
            name: Some(name),
            operation: Some(self.operation),
            host: self.host.map(|host| host.to_string()),
            ..AclFilter::default()
        };
        let group = |name: &String| format!("Group:{}", name.strip_prefix("Group:").unwrap_or(name));
        let groups: Vec<String> = self.oauth_group.iter().map(group).collect();
        let mut client = self.reach.client();
        let mut verdict = client.decide(&self.user, &groups, &question).map_err(super::explain)?;
        // A client looks up a topic's leaders or a group's coordinator before it reads or writes.
        if verdict.is_allowed
            && [Operation::Read, Operation::Write].contains(&self.operation)
            && [ResourceType::Topic, ResourceType::Group].contains(&kind)
        {
            let describe = AclFilter { operation: Some(Operation::Describe), ..question.clone() };
            let lookup = client.decide(&self.user, &groups, &describe)?;
            if !lookup.is_allowed {
                verdict = lookup;
                let (operation, kind) = (self.operation.name(), word(kind.name()));
                verdict.sentence = format!(
                    "{}. {operation} itself is allowed, but a client also needs DESCRIBE to find the {kind}.",
                    verdict.sentence.trim_end_matches('.')
                );
            }
        }
        if self.print.output == Format::Table {
            print(&format!("{}\n", verdict.sentence))?;
        } else {
            let mut decision = Section::new("decision", &["allowed", "reason"]);
            decision.row(vec![verdict.is_allowed.into(), verdict.sentence.into()]);
            let mut report = Report::default();
            report.add(decision);
            report.add(table("acls", &verdict.acl));
            self.print.report(&report)?;
        }
        // ACLs on users grant roles.
        let deciding = [
            AclFilter { is_match: true, operation: None, ..question },
            AclFilter { resource_type: Some(ResourceType::User), ..AclFilter::default() },
        ];
        if self.host.is_none() && client.acls(&deciding)?.iter().any(|acl| acl.host != WILDCARD) {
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
