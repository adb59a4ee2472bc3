//! [`Resources`]: the options of `ottla acl` and `kafka-acls` that name the resources of an ACL, such as `--topic`. This file
//! also defines which operations `--producer` and `--consumer` stand for.

use ottla_core::security::{CLUSTER_NAME, Operation, ResourceType};

/// Resources. Each option may come several times.
#[derive(Debug, clap::Args)]
#[group(id = "resources", multiple = true)]
pub struct Resources {
    /// A topic. '*' stands for all topics.
    #[arg(long)]
    topic: Vec<String>,
    /// A consumer group. '*' stands for all groups.
    #[arg(long)]
    group: Vec<String>,
    /// The cluster itself.
    #[arg(long)]
    cluster: bool,
    /// A transactional id. '*' stands for all of them.
    #[arg(long, value_name = "ID")]
    transactional_id: Vec<String>,
    /// The id of a delegation token. '*' stands for all tokens.
    #[arg(long, value_name = "ID")]
    delegation_token: Vec<String>,
    /// A user as the resource of the ACL, such as User:alice. Such an ACL controls who may create or describe delegation tokens
    /// for that user.
    #[arg(long, value_name = "PRINCIPAL")]
    user_principal: Vec<String>,
}

impl Resources {
    /// The type and the name of each.
    pub fn named(&self) -> Vec<(ResourceType, &str)> {
        let lists = [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
            (ResourceType::DelegationToken, &self.delegation_token),
            (ResourceType::User, &self.user_principal),
        ];
        let named = lists.into_iter().flat_map(|(kind, names)| names.iter().map(move |name| (kind, name.as_str())));
        named.chain(self.cluster.then_some((ResourceType::Cluster, CLUSTER_NAME))).collect()
    }

    /// Whether one of them has this type.
    pub fn has(&self, kind: ResourceType) -> bool {
        self.named().iter().any(|(named, _)| *named == kind)
    }
}

/// Short names for the operations of applications.
#[derive(Debug, clap::Args)]
pub struct Application {
    /// Select the operations that a producer needs: WRITE, DESCRIBE and CREATE on each --topic, and WRITE and DESCRIBE on each
    /// --transactional-id.
    #[arg(long, requires = "topic", conflicts_with = "operation")]
    pub producer: bool,
    /// Select the operations that a consumer needs: READ and DESCRIBE on each --topic, and READ on each --group.
    #[arg(long, requires = "topic", conflicts_with = "operation")]
    pub consumer: bool,
}

impl Application {
    /// Whether the command line has one of the options.
    pub fn is_named(&self) -> bool {
        self.producer || self.consumer
    }

    /// The operations on a resource of this type.
    pub fn operations(&self, kind: ResourceType) -> Vec<Operation> {
        use Operation::{Create, Describe, Read, Write};
        let (producer, consumer): (&[Operation], &[Operation]) = match kind {
            ResourceType::Topic => (&[Write, Describe, Create], &[Read, Describe]),
            ResourceType::Group => (&[], &[Read]),
            ResourceType::TransactionalId => (&[Write, Describe], &[]),
            ResourceType::Cluster | ResourceType::DelegationToken | ResourceType::User => (&[], &[]),
        };
        [self.producer.then_some(producer), self.consumer.then_some(consumer)].into_iter().flatten().flatten().copied().collect()
    }
}
