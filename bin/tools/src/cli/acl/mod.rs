//! `ottla acl`: allows and denies operations, lists and removes ACLs, and explains the broker's decisions.

pub mod resources;
mod rules;
mod why;

use super::output::{Format, Report, Section};
use super::user::note_if_unknown;
use super::{Failed, Print, Reach};
use crate::client::Failure;
use crate::client::access::{NO_AUTHORIZER, any_principal, operation, principal};
use clap::ArgGroup;
use ottla_core::protocol::ErrorCode;
use ottla_core::security::{Acl, AclFilter, Operation, Permission, ResourceType};
use resources::Resources;
use rules::{Rules, or_none};
use std::process::ExitCode;

pub(super) const EXAMPLES: &str = "\
Examples:
  ottla acl allow alice --producer --topic orders
  ottla acl why alice write topic:orders
  ottla acl list";

const ALLOW_EXAMPLES: &str = "\
Examples:
  ottla acl allow alice --producer --topic orders
  ottla acl allow bob --consumer --topic orders --group billing
  ottla acl allow Role:readers --operation read --topic sales. --group sales. --prefixed";

const WHY_EXAMPLES: &str = "\
Examples:
  ottla acl why alice write topic:orders
  ottla acl why bob read group:billing --host 10.0.0.7";

/// A verb of `ottla acl`.
#[derive(Debug, clap::Subcommand)]
pub enum AclCommand {
    /// Allow a user, an OAuth group or a role to do operations on resources.
    #[command(after_help = ALLOW_EXAMPLES)]
    Allow(Addition),
    /// Deny operations on resources. A DENY overrides every ALLOW, but does not apply to super users.
    #[command(after_help = "Example:\n  ottla acl deny bob --operation read --topic sales.salaries")]
    Deny(Addition),
    /// List ACLs. If you name a resource, such as a topic, the command lists the ACLs that apply to it, including prefixed and
    /// wildcard ACLs.
    #[command(after_help = "Examples:\n  ottla acl list\n  ottla acl list alice\n  ottla acl list --topic orders")]
    List(Listing),
    /// Remove the matching ACLs, and print each removed ACL. The command fails if no ACL matches.
    ///
    /// Select the ACLs to remove with the same options as for `ottla acl allow`. If you name no operation, ACLs for any operation
    /// match. Without --host, ACLs for any host match.
    #[command(after_help = "Examples:\n  ottla acl remove alice --producer --topic orders\n  ottla acl remove bob --all")]
    Remove(Removal),
    /// Ask a broker whether a user may perform an operation on a resource, and which ACL or setting decides that. The exit code
    /// is 0 if the broker allows the operation, and 1 otherwise.
    #[command(after_help = WHY_EXAMPLES)]
    Why(why::Why),
}

/// ACLs to create.
#[derive(Debug, clap::Args)]
#[command(group = ArgGroup::new("operations").args(["producer", "consumer", "operation"]).multiple(true).required(true))]
pub struct Addition {
    /// A user's name, '*' for all users, Group:NAME for an OAuth group, or Role:NAME.
    #[arg(value_parser = principal, requires = "resources")]
    name: String,
    #[command(flatten)]
    rules: Rules,
    #[command(flatten)]
    reach: Reach,
    #[command(flatten)]
    print: Print,
}

/// ACLs to list.
#[derive(Debug, clap::Args)]
pub struct Listing {
    /// List only the ACLs of this principal: a user's name, Group:NAME for an OAuth group, or Role:NAME.
    #[arg(value_parser = any_principal)]
    name: Option<String>,
    #[command(flatten)]
    resources: Resources,
    /// List only the ACLs for these operations. Separate the operations with commas.
    #[arg(long, value_delimiter = ',', value_parser = operation)]
    operation: Vec<Operation>,
    #[command(flatten)]
    reach: Reach,
    #[command(flatten)]
    print: Print,
}

/// ACLs to remove.
#[derive(Debug, clap::Args)]
pub struct Removal {
    /// The principal whose ACLs to remove: a user's name, '*', Group:NAME for an OAuth group, or Role:NAME.
    #[arg(value_parser = any_principal)]
    name: String,
    #[command(flatten)]
    rules: Rules,
    /// Remove the principal's ACLs for all resources. The principal also loses the roles that it got with `ottla role grant`.
    #[arg(long, conflicts_with_all = ["resources", "producer", "consumer", "prefixed"], required_unless_present = "resources")]
    all: bool,
    /// Remove only ALLOW ACLs. This is the default with --producer and --consumer.
    #[arg(long, conflicts_with = "deny")]
    allow: bool,
    /// Remove only DENY ACLs.
    #[arg(long)]
    deny: bool,
    #[command(flatten)]
    reach: Reach,
    #[command(flatten)]
    print: Print,
}

impl AclCommand {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        match self {
            AclCommand::Allow(addition) => addition.run(Permission::Allow)?,
            AclCommand::Deny(addition) => addition.run(Permission::Deny)?,
            AclCommand::List(listing) => listing.run()?,
            AclCommand::Remove(removal) => removal.run()?,
            AclCommand::Why(why) => return why.run(),
        }
        Ok(ExitCode::SUCCESS)
    }
}

impl Addition {
    fn run(self, permission: Permission) -> Result<(), Failed> {
        let acls = self.rules.acls(&self.name, permission)?;
        let mut client = self.reach.client();
        client.create_acls(&acls).map_err(explain)?;
        changed(&self.print, "Added these ACLs:", table("added", &acls))?;
        if permission == Permission::Allow && self.rules.application.consumer && !self.rules.resources.has(ResourceType::Group) {
            eprintln!("A consumer that joins a group or commits offsets also needs an ACL for that group: add --group.");
        }
        if permission == Permission::Deny && self.rules.application.producer && !self.rules.application.consumer {
            eprintln!(
                "--producer also denies DESCRIBE, which stops reading, too. To stop only writing, deny --operation write instead."
            );
        }
        note_if_unknown(&mut client, &self.name);
        Ok(())
    }
}

impl Listing {
    fn run(self) -> Result<(), Failed> {
        let filters = or_none(&self.resources.named()).into_iter().map(Option::unzip).map(|(resource_type, name)| AclFilter {
            resource_type,
            name: name.map(str::to_owned),
            is_match: name.is_some(),
            principal: self.name.clone(),
            ..AclFilter::default()
        });
        let mut acls = self.reach.client().acls(&filters.collect::<Vec<_>>()).map_err(explain)?;
        acls.retain(|acl| self.operation.is_empty() || self.operation.contains(&acl.operation));
        let mut report = Report::default();
        report.add(table("acls", &acls));
        self.print.report(&report)
    }
}

impl Removal {
    fn run(self) -> Result<(), Failed> {
        let allow = (self.allow || self.rules.application.is_named()).then_some(Permission::Allow);
        let filters = self.rules.filters(&self.name, self.deny.then_some(Permission::Deny).or(allow))?;
        let removed = self.reach.client().delete_acls(&filters).map_err(explain)?;
        if removed.is_empty() {
            return Err(Failed(format!("no ACL matches; `ottla acl list '{}'` shows those that exist", self.name)));
        }
        changed(&self.print, "Removed these ACLs:", table("removed", &removed))
    }
}

fn changed(print: &Print, sentence: &str, acls: Section) -> Result<(), Failed> {
    if print.output == Format::Table {
        eprintln!("{sentence}");
    }
    let mut report = Report::default();
    report.add(acls);
    print.report(&report)
}

/// One row for each ACL.
pub(super) fn table<'a>(title: &'static str, acls: impl IntoIterator<Item = &'a Acl>) -> Section {
    let mut section = Section::new(title, &["principal", "permission", "operation", "resource type", "name", "pattern", "host"]);
    for Acl { resource_type, pattern, name, principal, host, operation, permission } in acls {
        let cells = [principal, permission.name(), operation.name(), resource_type.name(), name, pattern.name(), host];
        section.row(cells.map(Into::into).into());
    }
    section
}

/// Says how to turn ACLs on, if they are off.
pub(super) fn explain(failure: Failure) -> Failed {
    if failure.is(ErrorCode::SecurityDisabled) { Failed(NO_AUTHORIZER.to_owned()) } else { failure.into() }
}
