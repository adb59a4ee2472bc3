//! `kafka-acls`: adds, removes and lists ACLs.
//!
//! Differs from Kafka's tool: `--cluster` works with every pattern type. Kafka's tool ignores it unless the type is literal.

use super::KafkaTool;
use super::bootstrap::Bootstrap;
use super::exception::Exception;
use crate::cli::acl::resources::{Application, Resources};
use crate::cli::{Failed, print};
use crate::client::access::operation;
use crate::client::{Client, printable};
use clap::{ArgGroup, Parser, ValueEnum};
use ottla_core::security::{Acl, AclFilter, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType, WILDCARD};
use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

const EXAMPLES: &str = "\
Examples:
  ottla kafka-acls --add --allow-principal User:carol --producer --topic payments --bootstrap-server 127.0.0.1:9092
  ottla kafka-acls --list --topic payments --bootstrap-server 127.0.0.1:9092
  ottla kafka-acls --remove --force --allow-principal User:carol --operation Create --topic payments --bootstrap-server 127.0.0.1:9092";

/// How the names of the command line select resources.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, ValueEnum)]
enum Pattern {
    /// ACLs with this name, literal or prefixed.
    Any,
    /// All ACLs that cover the resource with this name.
    Match,
    /// The resource with this name.
    Literal,
    /// All resources whose names begin with this name.
    Prefixed,
}

/// A resource as the command line names it.
type Resource<'a> = (ResourceType, &'a str, Pattern);
/// An ACL without its resource: principal, host, operation and permission.
type Entry<'a> = (&'a str, &'a str, Operation, Permission);

/// Add, remove and list ACLs.
#[derive(Debug, Parser)]
#[command(
    after_help = EXAMPLES,
    group = ArgGroup::new("action").required(true),
    group = ArgGroup::new("principals").args(["allow_principal", "deny_principal"]).multiple(true),
    mut_arg("consumer", |consumer| consumer.requires("group"))
)]
#[expect(clippy::struct_excessive_bools, reason = "they are Kafka's options")]
pub struct Acls {
    /// Add ACLs.
    #[arg(long, group = "action", requires_all = ["resources", "principals"])]
    add: bool,
    /// Remove ACLs. Without principals, the tool removes all ACLs of the resources.
    #[arg(long, group = "action", requires = "resources")]
    remove: bool,
    /// List the ACLs of some resources, or all.
    #[arg(long, group = "action", conflicts_with_all = ["producer", "consumer", "principals", "allow_host", "deny_host"])]
    list: bool,
    #[command(flatten)]
    resources: Resources,
    /// How the names select resources. --add takes only literal and prefixed.
    #[arg(long, value_name = "TYPE", ignore_case = true, default_value = "literal")]
    resource_pattern_type: Pattern,
    /// A principal that may do the operations, such as User:alice or User:*.
    #[arg(long, value_name = "PRINCIPAL")]
    allow_principal: Vec<String>,
    /// A principal that must not do the operations, even if another ACL allows them.
    #[arg(long, value_name = "PRINCIPAL", conflicts_with_all = ["producer", "consumer"])]
    deny_principal: Vec<String>,
    /// An IP address for --allow-principal. The default is all addresses.
    #[arg(long, value_name = "IP")]
    allow_host: Vec<String>,
    /// An IP address for --deny-principal. The default is all addresses.
    #[arg(long, value_name = "IP", conflicts_with_all = ["producer", "consumer"])]
    deny_host: Vec<String>,
    /// An operation, such as Read, Write, Create, Delete, Alter, Describe, DescribeConfigs or AlterConfigs. The default is All.
    #[arg(long, value_parser = operation)]
    operation: Vec<Operation>,
    #[command(flatten)]
    application: Application,
    /// With --producer: also IDEMPOTENT_WRITE on the cluster.
    #[arg(long, requires = "producer")]
    idempotent: bool,
    /// With --list: only the ACLs of this principal.
    #[arg(long, conflicts_with_all = ["add", "remove"])]
    principal: Vec<String>,
    /// Remove ACLs without asking.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

impl KafkaTool for Acls {
    fn run(self) -> Result<ExitCode, Failed> {
        let entries = if self.list { BTreeMap::new() } else { self.entries()? };
        let mut client = self.bootstrap.client()?;
        let mut principals = self.allow_principal.iter().chain(&self.deny_principal).chain(&self.principal);
        let outcome = match principals.find(|principal| !principal.contains(':')) {
            Some(wrong) => {
                let sentence = format!("expected a string in format principalType:principalName but got {wrong}");
                Err(format!("{sentence}\n{}", Exception::illegal_argument(&sentence)))
            }
            None if self.list => self.list(&mut client).map_err(|exception| exception.of_request()),
            None if self.add => add(&mut client, &entries).map_err(|exception| exception.of_request()),
            None => self.remove(&mut client, &entries).map_err(|exception| exception.of_request()),
        };
        let Err(error) = outcome else { return Ok(ExitCode::SUCCESS) };
        print(&format!("Error while executing ACL command: {error}\n\n"))?;
        Ok(ExitCode::FAILURE)
    }
}

impl Acls {
    fn named(&self) -> Vec<Resource<'_>> {
        let pattern = |kind| if kind == ResourceType::Cluster { Pattern::Literal } else { self.resource_pattern_type };
        let cluster = self.idempotent.then_some((ResourceType::Cluster, CLUSTER_NAME));
        self.resources.named().into_iter().chain(cluster).map(|(kind, name)| (kind, name.trim(), pattern(kind))).collect()
    }

    /// The entries to add or remove, by resource.
    fn entries(&self) -> Result<BTreeMap<Resource<'_>, BTreeSet<Entry<'_>>>, Failed> {
        let (pattern, application) = (self.resource_pattern_type, &self.application);
        if self.add && pattern.specific().is_none() {
            return Err(Failed(format!(
                "A '--resource-pattern-type' value of '{}' is not valid when adding acls.",
                pattern.name()
            )));
        }
        let has_more = self.resources.has(ResourceType::Cluster) || self.resources.has(ResourceType::TransactionalId);
        if application.consumer && !application.producer && has_more {
            return Err(Failed("With --consumer, no --cluster or --transactional-id option should be specified.".to_owned()));
        }
        let sides = [
            (&self.allow_principal, &self.allow_host, Permission::Allow),
            (&self.deny_principal, &self.deny_host, Permission::Deny),
        ];
        let mut all = BTreeMap::new();
        for resource in self.named() {
            for operation in self.operations(resource.0)? {
                let entries: &mut BTreeSet<_> = all.entry(resource).or_default();
                for (principals, hosts, permission) in sides {
                    for host in hosts.iter().map(|host| host.trim()).chain(hosts.is_empty().then_some(WILDCARD)) {
                        entries.extend(principals.iter().map(|principal| (principal.trim(), host, operation, permission)));
                    }
                }
            }
        }
        Ok(all)
    }

    fn operations(&self, kind: ResourceType) -> Result<Vec<Operation>, Failed> {
        if self.idempotent && kind == ResourceType::Cluster {
            Ok(vec![Operation::IdempotentWrite])
        } else if self.application.is_named() {
            Ok(self.application.operations(kind))
        } else if self.operation.is_empty() {
            Ok(vec![Operation::All])
        } else if self.operation.iter().all(|operation| *operation == Operation::All || kind.operations().contains(operation)) {
            Ok(self.operation.clone())
        } else {
            let names: Vec<&str> = kind.operations().iter().map(|operation| operation.name()).collect();
            Err(Failed(format!("ResourceType {} only supports operations [ALL, {}]", kind.name(), names.join(", "))))
        }
    }

    fn list(&self, client: &mut Client) -> Result<(), Exception> {
        let filters: Vec<AclFilter> = self.named().into_iter().map(filter).collect();
        let acls = if filters.is_empty() { client.acls(&[AclFilter::default()])? } else { client.acls(&filters)? };
        if self.principal.is_empty() {
            print(&blocks("Current", acls.iter()))?;
        }
        for principal in self.principal.iter().map(|principal| principal.trim()).collect::<BTreeSet<_>>() {
            let own = blocks("Current", acls.iter().filter(|acl| acl.principal == principal));
            print(&format!("ACLs for principal `{principal}`\n{own}"))?;
        }
        Ok(())
    }

    fn remove(&self, client: &mut Client, all: &BTreeMap<Resource<'_>, BTreeSet<Entry<'_>>>) -> Result<(), Exception> {
        for (resource, entries) in all {
            let (named, lines) = (show_resource(*resource), lines(entries.iter().copied()));
            let question = if entries.is_empty() {
                format!("Are you sure you want to delete all ACLs for resource filter `{named}`? (y/n)\n")
            } else {
                format!("Are you sure you want to remove ACLs: \n {lines} from resource filter `{named}`? (y/n)\n")
            };
            let filters = entries.iter().map(|(principal, host, operation, permission)| AclFilter {
                principal: Some((*principal).to_owned()),
                host: Some((*host).to_owned()),
                operation: Some(*operation),
                permission: Some(*permission),
                ..filter(*resource)
            });
            if self.force || confirm(&question)? {
                client.delete_acls(&filters.chain(entries.is_empty().then(|| filter(*resource))).collect::<Vec<_>>())?;
            }
        }
        Ok(())
    }
}

impl Pattern {
    fn specific(self) -> Option<PatternType> {
        match self {
            Pattern::Any | Pattern::Match => None,
            Pattern::Literal => Some(PatternType::Literal),
            Pattern::Prefixed => Some(PatternType::Prefixed),
        }
    }

    fn name(self) -> String {
        format!("{self:?}").to_ascii_uppercase()
    }
}

fn add(client: &mut Client, all: &BTreeMap<Resource<'_>, BTreeSet<Entry<'_>>>) -> Result<(), Exception> {
    let existing = client.acls(&all.keys().copied().map(filter).collect::<Vec<_>>())?;
    let mut new = BTreeSet::new();
    for (resource, entries) in all {
        for entry @ (principal, host, operation, permission) in entries.iter().copied() {
            let acl = Acl {
                resource_type: resource.0,
                pattern: resource.2.specific().expect("--add takes no other patterns"),
                name: resource.1.to_owned(),
                principal: principal.to_owned(),
                host: host.to_owned(),
                operation,
                permission,
            };
            if existing.contains(&acl) {
                print(&format!("Acl (pattern={}, entry={}) already exists.\n", show_resource(*resource), show_entry(entry)))?;
            } else {
                new.insert(acl);
            }
        }
    }
    print(&blocks("Adding", new.iter()).replace("`:\n\t", "`: \n \t"))?;
    if !new.is_empty() {
        client.create_acls(&new)?;
    }
    Ok(())
}

fn confirm(question: &str) -> Result<bool, Failed> {
    print(question)?;
    let answer = std::io::stdin().lines().next().and_then(Result::ok);
    let answer = answer.ok_or_else(|| Failed("standard input has no answer; use --force in scripts".to_owned()))?;
    Ok(answer.trim().eq_ignore_ascii_case("y"))
}

fn filter((kind, name, pattern): Resource<'_>) -> AclFilter {
    AclFilter {
        resource_type: Some(kind),
        name: Some(name.to_owned()),
        pattern: pattern.specific(),
        is_match: pattern == Pattern::Match,
        ..AclFilter::default()
    }
}

/// A heading and the entries for each resource, sorted as text.
fn blocks<'a>(word: &str, acls: impl Iterator<Item = &'a Acl>) -> String {
    let mut by_resource: BTreeMap<String, Vec<Entry<'_>>> = BTreeMap::new();
    for acl in acls {
        let pattern = if acl.pattern == PatternType::Literal { Pattern::Literal } else { Pattern::Prefixed };
        let entries = by_resource.entry(show_resource((acl.resource_type, &acl.name, pattern))).or_default();
        entries.push((&acl.principal, &acl.host, acl.operation, acl.permission));
    }
    let block = |(resource, entries)| format!("{word} ACLs for resource `{resource}`:\n{}\n", lines(entries));
    by_resource.into_iter().map(block).collect()
}

fn lines<'a>(entries: impl IntoIterator<Item = Entry<'a>>) -> String {
    let lines: BTreeSet<String> = entries.into_iter().map(|entry| format!("\t{}\n", show_entry(entry))).collect();
    lines.into_iter().collect()
}

fn show_resource((kind, name, pattern): Resource<'_>) -> String {
    let name = printable(name);
    format!("ResourcePattern(resourceType={}, name={name}, patternType={})", kind.name(), pattern.name())
}

fn show_entry((principal, host, operation, permission): Entry<'_>) -> String {
    let (principal, host) = (printable(principal), printable(host));
    format!("(principal={principal}, host={host}, operation={}, permissionType={})", operation.name(), permission.name())
}
