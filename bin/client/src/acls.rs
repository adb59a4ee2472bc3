//! Sends the requests that list, create and delete ACLs. It can also ask a broker whether the ACLs allow a user to do an
//! operation.

use super::access::word;
use super::{Client, Failure, Target};
use crate::carrier::at_once;
use ottla_base::protocol::Text;
use ottla_base::protocol::messages::create_acls::{self, CreateAclsRequest};
use ottla_base::protocol::messages::delete_acls::{self, DeleteAclsRequest};
use ottla_base::protocol::messages::describe_acls::DescribeAclsRequest;
use ottla_base::request_values::{ANY, MATCH, WHY, WHY_ALLOWED};
use ottla_base::security::{Acl, AclFilter, Operation, PatternType, Permission, ResourceType, WILDCARD};
use std::collections::BTreeSet;

/// A broker's decision about one operation.
#[derive(Debug)]
pub struct Verdict {
    /// Whether the broker allows the operation.
    pub is_allowed: bool,
    /// The decision and its reason, in the broker's words.
    pub sentence: String,
    /// The ACL that decides, if one does.
    pub acl: Option<Acl>,
}

impl Client {
    /// The ACLs that at least one of the filters selects.
    pub fn acls(&mut self, filters: &[AclFilter]) -> Result<BTreeSet<Acl>, Failure> {
        at_once(self.acls_async(filters))
    }

    #[doc(hidden)]
    pub async fn acls_async(&mut self, filters: &[AclFilter]) -> Result<BTreeSet<Acl>, Failure> {
        let mut all = BTreeSet::new();
        for filter in filters {
            all.extend(self.persist_async(async |client| client.describe_acls(Target::Any, &describe(filter)).await).await?.0);
        }
        Ok(all)
    }

    /// Creates ACLs. An ACL that exists is no error.
    pub fn create_acls(&mut self, acls: &BTreeSet<Acl>) -> Result<(), Failure> {
        at_once(self.create_acls_async(acls))
    }

    #[doc(hidden)]
    pub async fn create_acls_async(&mut self, acls: &BTreeSet<Acl>) -> Result<(), Failure> {
        let creations = acls.iter().map(|acl| create_acls::request::Creations {
            resource_type: acl.resource_type as i8,
            resource_name: Text::from(&acl.name),
            resource_pattern_type: acl.pattern as i8,
            principal: Text::from(&acl.principal),
            host: Text::from(&acl.host),
            operation: acl.operation as i8,
            permission_type: acl.permission as i8,
        });
        let request = CreateAclsRequest { creations: creations.collect() };
        self.persist_async(async |client| {
            let results = client.ask_async(Target::Any, &request).await?.results;
            let mut results = results.iter().zip(acls);
            results.try_for_each(|(result, acl)| {
                Failure::check(result.error_code, result.error_message.as_ref(), || acl.to_string())
            })
        })
        .await?;
        self.wait_for_brokers(async |client, broker| Ok(client.count_known(broker, acls).await? == acls.len())).await;
        Ok(())
    }

    /// Deletes the ACLs that the filters select, and returns them.
    pub fn delete_acls(&mut self, filters: &[AclFilter]) -> Result<BTreeSet<Acl>, Failure> {
        at_once(self.delete_acls_async(filters))
    }

    #[doc(hidden)]
    pub async fn delete_acls_async(&mut self, filters: &[AclFilter]) -> Result<BTreeSet<Acl>, Failure> {
        let filters = filters.iter().map(describe).map(|filter| delete_acls::request::Filters {
            resource_type_filter: filter.resource_type_filter,
            resource_name_filter: filter.resource_name_filter,
            pattern_type_filter: filter.pattern_type_filter,
            principal_filter: filter.principal_filter,
            host_filter: filter.host_filter,
            operation: filter.operation,
            permission_type: filter.permission_type,
        });
        let request = DeleteAclsRequest { filters: filters.collect() };
        let mut deleted = BTreeSet::new();
        self.persist_async(async |client| {
            for result in client.ask_async(Target::Any, &request).await?.filter_results {
                Failure::check(result.error_code, result.error_message.as_ref(), about)?;
                for acl in result.matching_acls {
                    Failure::check(acl.error_code, acl.error_message.as_ref(), about)?;
                    let codes = [acl.resource_type, acl.pattern_type, acl.operation, acl.permission_type];
                    deleted.insert(read(codes, [&acl.resource_name, &acl.principal, &acl.host])?);
                }
            }
            Ok(())
        })
        .await?;
        self.wait_for_brokers(async |client, broker| Ok(client.count_known(broker, &deleted).await? == 0)).await;
        Ok(deleted)
    }

    /// Asks an Ottla broker whether a client of this user, with these OAuth groups, can do the operation of `question` on its
    /// resource, from its host.
    pub fn why(&mut self, user: &str, groups: &[String], question: &AclFilter) -> Result<Verdict, Failure> {
        let group = |name: &String| format!("Group:{}", name.strip_prefix("Group:").unwrap_or(name));
        let groups: Vec<String> = groups.iter().map(group).collect();
        let verdict = self.decide(user, &groups, question)?;
        // A client looks up a topic's leaders or a group's coordinator before it reads or writes.
        if verdict.is_allowed
            && let Some(operation @ (Operation::Read | Operation::Write)) = question.operation
            && let Some(kind @ (ResourceType::Topic | ResourceType::Group)) = question.resource_type
        {
            let lookup = self.decide(user, &groups, &AclFilter { operation: Some(Operation::Describe), ..question.clone() })?;
            if !lookup.is_allowed {
                let (denial, operation, kind) = (lookup.sentence.trim_end_matches('.'), operation.name(), word(kind.name()));
                let sentence =
                    format!("{denial}. {operation} itself is allowed, but a client also needs DESCRIBE to find the {kind}.");
                return Ok(Verdict { sentence, ..lookup });
            }
        }
        Ok(verdict)
    }

    /// Whether `question` has no host, although ACLs with a host could change the answer of [`Client::why`].
    pub fn lacks_host(&mut self, question: &AclFilter) -> Result<bool, Failure> {
        // ACLs on users grant roles.
        let deciding = [
            AclFilter { is_match: true, operation: None, ..question.clone() },
            AclFilter { resource_type: Some(ResourceType::User), ..AclFilter::default() },
        ];
        Ok(question.host.is_none() && self.acls(&deciding)?.iter().any(|acl| acl.host != WILDCARD))
    }

    fn decide(&mut self, user: &str, groups: &[String], question: &AclFilter) -> Result<Verdict, Failure> {
        let principals: Vec<&str> = [user].into_iter().chain(groups.iter().map(String::as_str)).collect();
        let principal_filter = Some(principals.join("\n").into());
        let request = DescribeAclsRequest { pattern_type_filter: WHY, principal_filter, ..describe(question) };
        let (mut acls, sentence) = self.persist(|client| at_once(client.describe_acls(Target::Any, &request)))?;
        if sentence.is_empty() {
            return Err(Failure::Nonsense("only Ottla's brokers explain their decisions".to_owned()));
        }
        Ok(Verdict { is_allowed: sentence.starts_with(WHY_ALLOWED), sentence, acl: acls.pop() })
    }

    /// The number of these ACLs that a broker has.
    async fn count_known(&mut self, broker: Target, acls: &BTreeSet<Acl>) -> Result<usize, Failure> {
        let mut count = 0;
        for principal in acls.iter().map(|acl| &acl.principal).collect::<BTreeSet<_>>() {
            let filter = AclFilter { principal: Some(principal.clone()), ..AclFilter::default() };
            count += self.describe_acls(broker, &describe(&filter)).await?.0.iter().filter(|acl| acls.contains(acl)).count();
        }
        Ok(count)
    }

    /// The ACLs and the message of one answer.
    async fn describe_acls(&mut self, target: Target, request: &DescribeAclsRequest) -> Result<(Vec<Acl>, String), Failure> {
        let answer = self.ask_async(target, request).await?;
        Failure::check(answer.error_code, answer.error_message.as_ref(), about)?;
        let acls = answer.resources.iter().flat_map(|resource| {
            resource.acls.iter().map(|acl| {
                let codes = [resource.resource_type, resource.pattern_type, acl.operation, acl.permission_type];
                read(codes, [&resource.resource_name, &acl.principal, &acl.host])
            })
        });
        Ok((acls.collect::<Result<_, _>>()?, answer.error_message.as_deref().unwrap_or_default().to_owned()))
    }
}

fn about() -> String {
    "ACLs".to_owned()
}

fn describe(filter: &AclFilter) -> DescribeAclsRequest {
    DescribeAclsRequest {
        resource_type_filter: filter.resource_type.map_or(ANY, |kind| kind as i8),
        resource_name_filter: filter.name.as_ref().map(Text::from),
        pattern_type_filter: if filter.is_match { MATCH } else { filter.pattern.map_or(ANY, |pattern| pattern as i8) },
        principal_filter: filter.principal.as_ref().map(Text::from),
        host_filter: filter.host.as_ref().map(Text::from),
        operation: filter.operation.map_or(ANY, |operation| operation as i8),
        permission_type: filter.permission.map_or(ANY, |permission| permission as i8),
    }
}

fn read(codes: [i8; 4], [name, principal, host]: [&Text; 3]) -> Result<Acl, Failure> {
    let [resource_type, pattern, operation, permission] = codes;
    let unknown =
        || Failure::Nonsense(format!("an ACL of {principal} for {name} has a type or operation that this program does not know"));
    Ok(Acl {
        resource_type: ResourceType::of_code(resource_type).ok_or_else(unknown)?,
        pattern: PatternType::of_code(pattern).ok_or_else(unknown)?,
        operation: Operation::of_code(operation).ok_or_else(unknown)?,
        permission: Permission::of_code(permission).ok_or_else(unknown)?,
        name: name.to_string(),
        principal: principal.to_string(),
        host: host.to_string(),
    })
}
