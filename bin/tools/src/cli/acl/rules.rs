//! [`Rules`]: the options with which `ottla acl allow`, `deny` and `remove` describe ACLs.

use super::resources::{Application, Resources};
use crate::cli::Failed;
use crate::client::access::{Wording, check_name, check_operation, operation, word};
use ottla_core::security::{Acl, AclFilter, Operation, PatternType, Permission, ResourceType, WILDCARD};
use std::collections::BTreeSet;
use std::net::IpAddr;

const WORDING: Wording = Wording { prefixed: "--prefixed", several_topics: "repeat --topic for each topic" };

/// ACLs without their principal and permission.
#[derive(Debug, clap::Args)]
pub struct Rules {
    #[command(flatten)]
    pub application: Application,
    /// The operations that the ACLs cover, separated by commas. Examples are read, write, create, delete, alter, describe,
    /// describe-configs and alter-configs. `all` stands for every operation.
    #[arg(long, value_delimiter = ',', value_parser = operation)]
    operation: Vec<Operation>,
    #[command(flatten)]
    pub resources: Resources,
    /// Treat the values of --topic, --group and the other resource options as prefixes. An ACL then covers each resource whose
    /// name begins with its prefix.
    #[arg(long, requires = "resources")]
    prefixed: bool,
    /// Only clients with this IP address.
    #[arg(long, value_name = "IP")]
    host: Vec<IpAddr>,
}

impl Rules {
    /// The ACLs to create.
    pub fn acls(&self, principal: &str, permission: Permission) -> Result<BTreeSet<Acl>, Failed> {
        let mut acls = BTreeSet::new();
        for (resource_type, name) in self.resources.named() {
            check_name(resource_type, self.pattern(resource_type), name, WORDING).map_err(Failed)?;
            for operation in self.operations(resource_type)? {
                acls.extend(or_none(&self.host).into_iter().map(|host| Acl {
                    resource_type,
                    pattern: self.pattern(resource_type),
                    name: name.to_owned(),
                    principal: principal.to_owned(),
                    host: host.map_or(WILDCARD.to_owned(), |host| host.to_string()),
                    operation,
                    permission,
                }));
            }
        }
        Ok(acls)
    }

    /// Filters for the ACLs to remove. An option that is missing selects all.
    pub fn filters(&self, principal: &str, permission: Option<Permission>) -> Result<Vec<AclFilter>, Failed> {
        let mut filters = Vec::new();
        for (kind, name) in or_none(&self.resources.named()).into_iter().map(Option::unzip) {
            for operation in or_none(&kind.map_or_else(|| Ok(self.operation.clone()), |kind| self.operations(kind))?) {
                filters.extend(or_none(&self.host).into_iter().map(|host| AclFilter {
                    resource_type: kind,
                    pattern: kind.map(|kind| self.pattern(kind)),
                    name: name.map(str::to_owned),
                    is_match: false,
                    principal: Some(principal.to_owned()),
                    host: host.map(|host| host.to_string()),
                    operation,
                    permission,
                }));
            }
        }
        Ok(filters)
    }

    fn pattern(&self, kind: ResourceType) -> PatternType {
        if self.prefixed && kind != ResourceType::Cluster { PatternType::Prefixed } else { PatternType::Literal }
    }

    fn operations(&self, kind: ResourceType) -> Result<Vec<Operation>, Failed> {
        if !self.application.is_named() {
            let mut single = self.operation.iter().filter(|operation| **operation != Operation::All);
            single.try_for_each(|operation| check_operation(*operation, kind)).map_err(Failed)?;
            return Ok(self.operation.clone());
        }
        let operations = self.application.operations(kind);
        let unused = "--producer is for topics and transactional ids, and --consumer for topics and groups";
        if operations.is_empty() {
            return Err(Failed(format!("{unused}; use --operation in another command for the {}", word(kind.name()))));
        }
        Ok(operations)
    }
}

/// Each of the values, or one `None` if there are none.
pub fn or_none<T: Copy>(values: &[T]) -> Vec<Option<T>> {
    if values.is_empty() { vec![None] } else { values.iter().copied().map(Some).collect() }
}
