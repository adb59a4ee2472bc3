//! `ottla role`: grants and revokes roles, and lists their rules and members.

use super::acl::{explain, table};
use super::output::{Report, Section};
use super::user::note_if_unknown;
use super::{Failed, Print, Reach};
use crate::client::Client;
use crate::client::access::{any_principal, grants, member, membership, memberships, role};
use ottla_core::security::{Acl, AclFilter, ROLE};
use std::process::ExitCode;

pub(super) const EXAMPLES: &str = "\
Examples:
  ottla acl allow Role:readers --operation read --topic sales. --group sales. --prefixed
  ottla role grant readers alice
  ottla role list";

/// A verb of `ottla role`.
#[derive(Debug, clap::Subcommand)]
pub enum RoleCommand {
    /// Grant a role to a user or an OAuth group. To add ACLs to the role, run `ottla acl allow Role:NAME`.
    #[command(after_help = "Examples:\n  ottla role grant readers alice\n  ottla role grant readers Group:sales")]
    Grant {
        /// Name of the role.
        #[arg(value_parser = role)]
        role: String,
        /// A user's name, or Group:NAME for an OAuth group.
        #[arg(value_parser = member)]
        name: String,
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
    /// Revoke a role from a user or an OAuth group. The role keeps its ACLs.
    #[command(after_help = "Example:\n  ottla role revoke readers alice")]
    Revoke {
        /// Name of the role.
        #[arg(value_parser = role)]
        role: String,
        /// A user's name, or Group:NAME for an OAuth group.
        #[arg(value_parser = any_principal)]
        name: String,
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
    /// List the rules and the members of roles.
    #[command(after_help = "Examples:\n  ottla role list\n  ottla role list readers")]
    List {
        /// Only this role.
        #[arg(value_parser = role)]
        role: Option<String>,
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
}

impl RoleCommand {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        match self {
            RoleCommand::Grant { role, name, reach, print } => grant(&mut reach.client(), &role, &name, &print)?,
            RoleCommand::Revoke { role, name, reach, print } => {
                let revoked = reach.client().delete_acls(&[grants(&role, &name)]).map_err(explain)?;
                if revoked.is_empty() {
                    return Err(Failed(format!("no ACL grants {role} to {name}; `ottla role list` shows the members")));
                }
                print.acknowledge(&format!("Revoked {role} from {name}."), members("revoked", &revoked))?;
            }
            RoleCommand::List { role, reach, print } => {
                let is_asked = |name: &str| role.as_ref().map_or(name.starts_with(ROLE), |role| role == name);
                let acls = reach.client().acls(&[AclFilter::default()]).map_err(explain)?;
                let mut rules: Vec<&Acl> = acls.iter().filter(|acl| is_asked(&acl.principal)).collect();
                rules.sort_by_key(|acl| &acl.principal);
                let mut report = Report::default();
                report.add(table("rules", rules));
                report.add(members("members", acls.iter().filter(|acl| memberships().matches(acl) && is_asked(&acl.name))));
                print.report(&report)?;
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}

fn grant(client: &mut Client, role: &str, name: &str, print: &Print) -> Result<(), Failed> {
    let rules = client.acls(&[AclFilter { principal: Some(role.to_owned()), ..AclFilter::default() }]).map_err(explain)?;
    let membership = membership(role, name);
    client.create_acls(&[membership.clone()].into())?;
    print.acknowledge(&format!("Granted {role} to {name}."), members("granted", [&membership]))?;
    note_if_unknown(client, name);
    if rules.is_empty() {
        eprintln!("The role has no rules yet. Add some with `ottla acl allow {role}`.");
    }
    Ok(())
}

fn members<'a>(title: &'static str, acls: impl IntoIterator<Item = &'a Acl>) -> Section {
    let mut section = Section::new(title, &["role", "member", "permission", "host"]);
    for acl in acls {
        section.row([&acl.name, &acl.principal, acl.permission.name(), &acl.host].map(Into::into).into());
    }
    section
}
