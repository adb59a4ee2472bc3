//! Parses the names of principals, roles and operations that a user types. Refuses ACLs that could never match, such as one for
//! the topic `orders*`, because a DENY with such a name would protect nothing.
//!
//! The cluster stores a role only as ACLs. The role's permissions are the ACLs of the principal `Role:NAME`. A user is a member
//! of the role if an ACL allows it ALL on the resource of type USER with the name `Role:NAME`.

use ottla_base::security::{Acl, AclFilter, Operation, PatternType, Permission, ROLE, ResourceType, WILDCARD};

/// Says how to turn ACLs on.
pub const NO_AUTHORIZER: &str = "the brokers check no ACLs; set \
    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer and super.users, or try `ottla dev --secure`";

/// The options of a tool, as its sentences name them.
#[derive(Clone, Copy, Debug)]
pub struct Wording {
    /// The option that makes a name a prefix.
    pub prefixed: &'static str,
    /// The way to name several topics.
    pub several_topics: &'static str,
}

/// `alice` for `alice` and for `User:alice`.
pub fn user_name(text: &str) -> Result<String, String> {
    match text.strip_prefix("User:").unwrap_or(text) {
        "" => Err("the name is empty".to_owned()),
        name => Ok(name.to_owned()),
    }
}

/// `User:alice` for `alice`. Refuses the types of principals that no client has.
pub fn principal(text: &str) -> Result<String, String> {
    let principal = any_principal(text)?;
    let is_known = ["User:", "Group:", "Role:"].iter().any(|kind| principal.starts_with(kind));
    is_known.then_some(principal).ok_or_else(|| "write NAME, User:NAME, Group:NAME or Role:NAME".to_owned())
}

/// The same with any type, as Kafka's tools may have stored it.
pub fn any_principal(text: &str) -> Result<String, String> {
    match text.split_once(':').map_or(text, |(_, name)| name) {
        "" => Err("the name is empty".to_owned()),
        name if name == text => Ok(format!("User:{name}")),
        _ => Ok(text.to_owned()),
    }
}

/// `Role:readers` for `readers`.
pub fn role(text: &str) -> Result<String, String> {
    match text.strip_prefix(ROLE).unwrap_or(text) {
        "" => Err("the name is empty".to_owned()),
        name if name.starts_with("User:") || name.starts_with("Group:") => Err("name the role first, then its member".to_owned()),
        name => Ok(format!("{ROLE}{name}")),
    }
}

/// A principal that can have roles.
pub fn member(text: &str) -> Result<String, String> {
    if text.starts_with(ROLE) { Err("a role can't have roles".to_owned()) } else { principal(text) }
}

/// The ACL that grants a role.
pub fn membership(role: &str, member: &str) -> Acl {
    Acl {
        resource_type: ResourceType::User,
        pattern: PatternType::Literal,
        name: role.to_owned(),
        principal: member.to_owned(),
        host: WILDCARD.to_owned(),
        operation: Operation::All,
        permission: Permission::Allow,
    }
}

/// Selects the ACLs that grant or deny roles, if their resource is a role.
pub fn memberships() -> AclFilter {
    AclFilter {
        resource_type: Some(ResourceType::User),
        pattern: Some(PatternType::Literal),
        operation: Some(Operation::All),
        ..AclFilter::default()
    }
}

/// Selects the ACLs that grant this role to this member, from any host.
pub fn grants(role: &str, member: &str) -> AclFilter {
    AclFilter {
        name: Some(role.to_owned()),
        principal: Some(member.to_owned()),
        permission: Some(Permission::Allow),
        ..memberships()
    }
}

/// Parses `read`, `DescribeConfigs` or `describe-configs`.
pub fn operation(text: &str) -> Result<Operation, String> {
    Operation::of_name(text.trim()).ok_or_else(|| format!("the operations are {}", list(Operation::ALL)))
}

/// Fails unless the operation means something for this type of resource.
pub fn check_operation(operation: Operation, kind: ResourceType) -> Result<(), String> {
    if kind.operations().contains(&operation) {
        return Ok(());
    }
    let (kind_word, operation) = (word(kind.name()), word(operation.name()));
    Err(format!("a {kind_word} has no operation {operation}; it has {}", list(kind.operations())))
}

/// Fails if an ACL with this name would cover no resource that its author means.
pub fn check_name(kind: ResourceType, pattern: PatternType, name: &str, wording: Wording) -> Result<(), String> {
    let Wording { prefixed, several_topics } = wording;
    if name == WILDCARD && pattern == PatternType::Prefixed {
        Err(format!("'*' stands for all names only without {prefixed}"))
    } else if name != WILDCARD && name.ends_with(WILDCARD) {
        let prefix = name.trim_end_matches(WILDCARD);
        Err(format!("ACLs have no patterns such as {name}; write {prefix} with {prefixed}"))
    } else if kind == ResourceType::Topic && name.contains(',') {
        Err(format!("no topic can have the name {name}; {several_topics}"))
    } else {
        Ok(())
    }
}

/// `transactional-id` for `TRANSACTIONAL_ID`.
pub fn word(name: &str) -> String {
    name.to_ascii_lowercase().replace('_', "-")
}

/// `read, describe-configs`
fn list(operations: &[Operation]) -> String {
    operations.iter().map(|operation| word(operation.name())).collect::<Vec<_>>().join(", ")
}
