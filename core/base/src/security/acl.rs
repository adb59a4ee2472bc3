//! [`Acl`]: one rule of access, and [`AclFilter`]: selects such rules. The numbers of the enums are those of Kafka's protocol.
//!
//! The behaviour follows KIP-11, KIP-140, KIP-290.

use core::fmt;

/// The name that stands for all resources, and the host that stands for all hosts.
pub const WILDCARD: &str = "*";
/// The name of the only resource of type [`ResourceType::Cluster`].
pub const CLUSTER_NAME: &str = "kafka-cluster";

macro_rules! coded {
    ($(#[$doc:meta])* $name:ident { $($variant:ident = $code:literal $text:literal,)* }) => {
        $(#[$doc])*
        #[expect(missing_docs, reason = "the names are Kafka's")]
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum $name { $($variant = $code,)* }

        impl $name {
            /// All of them.
            pub const ALL: &[$name] = &[$($name::$variant,)*];

            /// The one with this number.
            #[must_use]
            pub fn of_code(code: i8) -> Option<$name> {
                Self::ALL.iter().copied().find(|one| *one as i8 == code)
            }

            /// The one with this name, in any case, with or without `_` and `-`.
            #[must_use]
            pub fn of_name(name: &str) -> Option<$name> {
                let plain = |text: &str| text.replace(['_', '-'], "").to_ascii_uppercase();
                Self::ALL.iter().copied().find(|one| plain(one.name()) == plain(name))
            }

            /// Its name as Kafka's tools print it.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self { $($name::$variant => $text,)* }
            }
        }
    };
}

coded! {
    /// The kinds of things that ACLs protect.
    ResourceType {
        Topic = 2 "TOPIC",
        Group = 3 "GROUP",
        Cluster = 4 "CLUSTER",
        TransactionalId = 5 "TRANSACTIONAL_ID",
        DelegationToken = 6 "DELEGATION_TOKEN",
        User = 7 "USER",
    }
}

coded! {
    /// How an ACL names its resources.
    PatternType {
        Literal = 3 "LITERAL",
        Prefixed = 4 "PREFIXED",
    }
}

coded! {
    /// The things that a client does with a resource.
    Operation {
        All = 2 "ALL",
        Read = 3 "READ",
        Write = 4 "WRITE",
        Create = 5 "CREATE",
        Delete = 6 "DELETE",
        Alter = 7 "ALTER",
        Describe = 8 "DESCRIBE",
        ClusterAction = 9 "CLUSTER_ACTION",
        DescribeConfigs = 10 "DESCRIBE_CONFIGS",
        AlterConfigs = 11 "ALTER_CONFIGS",
        IdempotentWrite = 12 "IDEMPOTENT_WRITE",
        CreateTokens = 13 "CREATE_TOKENS",
        DescribeTokens = 14 "DESCRIBE_TOKENS",
        TwoPhaseCommit = 15 "TWO_PHASE_COMMIT",
    }
}

coded! {
    /// Whether an ACL allows or denies.
    Permission {
        Deny = 2 "DENY",
        Allow = 3 "ALLOW",
    }
}

impl Operation {
    /// Whether it changes topics, settings or the cluster, and does not only use them.
    #[must_use]
    pub fn is_change(self) -> bool {
        use Operation::{Alter, AlterConfigs, ClusterAction, Create, CreateTokens, Delete};
        [Create, Delete, Alter, AlterConfigs, ClusterAction, CreateTokens].contains(&self)
    }
}

impl ResourceType {
    /// The operations that mean something for this type.
    #[must_use]
    pub fn operations(self) -> &'static [Operation] {
        use Operation::{
            Alter, AlterConfigs, ClusterAction, Create, CreateTokens, Delete, Describe, DescribeConfigs, DescribeTokens,
            IdempotentWrite, Read, TwoPhaseCommit, Write,
        };
        match self {
            ResourceType::Topic => &[Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs],
            ResourceType::Group => &[Read, Delete, Describe, DescribeConfigs, AlterConfigs],
            ResourceType::Cluster => &[Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite],
            ResourceType::TransactionalId => &[Write, Describe, TwoPhaseCommit],
            ResourceType::DelegationToken => &[Describe],
            ResourceType::User => &[CreateTokens, DescribeTokens],
        }
    }
}

/// One rule.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Acl {
    /// The type of its resources.
    pub resource_type: ResourceType,
    /// Whether `name` is a whole name or a prefix.
    pub pattern: PatternType,
    /// The name of its resources. A literal `*` stands for all.
    pub name: String,
    /// `User:alice`, `User:*`, `Group:sales` or `Role:readers`.
    pub principal: String,
    /// The client's IP address, or `*`.
    pub host: String,
    /// The operation.
    pub operation: Operation,
    /// Whether it allows or denies.
    pub permission: Permission,
}

/// Selects ACLs. `None` matches anything.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AclFilter {
    /// See [`Acl`].
    pub resource_type: Option<ResourceType>,
    /// See [`Acl`].
    pub pattern: Option<PatternType>,
    /// See [`Acl`].
    pub name: Option<String>,
    /// Kafka's pattern type MATCH: `name` is that of a resource, and the filter selects all ACLs that cover it.
    pub is_match: bool,
    /// See [`Acl`].
    pub principal: Option<String>,
    /// See [`Acl`].
    pub host: Option<String>,
    /// See [`Acl`].
    pub operation: Option<Operation>,
    /// See [`Acl`].
    pub permission: Option<Permission>,
}

impl Acl {
    /// About its bytes in a snapshot.
    #[must_use]
    pub fn bytes(&self) -> usize {
        super::access::ENTRY_BYTES + self.name.len() + self.principal.len() + self.host.len()
    }

    /// Whether it applies to the resource of its type with this name.
    #[must_use]
    pub fn covers(&self, name: &str) -> bool {
        match self.pattern {
            PatternType::Literal => self.name == name || self.name == WILDCARD,
            PatternType::Prefixed => name.starts_with(&self.name),
        }
    }
}

impl AclFilter {
    /// Whether it selects this ACL.
    #[must_use]
    pub fn matches(&self, acl: &Acl) -> bool {
        fn is<T: PartialEq>(wanted: Option<&T>, found: &T) -> bool {
            wanted.is_none_or(|wanted| wanted == found)
        }
        is(self.resource_type.as_ref(), &acl.resource_type)
            && is(self.pattern.as_ref(), &acl.pattern)
            && self.name.as_ref().is_none_or(|name| if self.is_match { acl.covers(name) } else { *name == acl.name })
            && is(self.principal.as_ref(), &acl.principal)
            && is(self.host.as_ref(), &acl.host)
            && is(self.operation.as_ref(), &acl.operation)
            && is(self.permission.as_ref(), &acl.permission)
    }
}

/// `ALLOW User:alice READ on TOPIC orders`
impl fmt::Display for Acl {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Acl { resource_type, pattern, name, principal, host, operation, permission } = self;
        let prefix = if *pattern == PatternType::Prefixed { "prefix " } else { "" };
        write!(out, "{} {principal} {} on {} {prefix}{name}", permission.name(), operation.name(), resource_type.name())?;
        if host == WILDCARD { Ok(()) } else { write!(out, " from {host}") }
    }
}

/// `ALLOW any READ on TOPIC orders from any`
impl fmt::Display for AclFilter {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words = [
            self.permission.map(Permission::name),
            self.principal.as_deref(),
            self.operation.map(Operation::name),
            Some("on"),
            self.resource_type.map(ResourceType::name),
            if self.is_match { Some("MATCH") } else { self.pattern.map(PatternType::name) },
            self.name.as_deref(),
            Some("from"),
            self.host.as_deref(),
        ];
        out.write_str(&words.map(|word| word.unwrap_or("any")).join(" "))
    }
}
