//! Sends admin requests. Each method sends one request to the right broker, and retries it as [`Client::persist`] does.

use super::{Client, Failure, Target};
use crate::carrier::at_once;
use ottla_base::protocol::Text;
use ottla_base::protocol::messages::create_partitions::{self, CreatePartitionsRequest};
use ottla_base::protocol::messages::create_topics::{self, CreateTopicsRequest};
use ottla_base::protocol::messages::delete_records::{self, DeleteRecordsRequest};
use ottla_base::protocol::messages::delete_topics::{self, DeleteTopicsRequest};
use ottla_base::protocol::messages::describe_configs::{self, DescribeConfigsRequest};
use ottla_base::protocol::messages::incremental_alter_configs::{self, IncrementalAlterConfigsRequest};

/// Kafka's numbers for the operations on a setting.
const SET: i8 = 0;
const DELETE: i8 = 1;

/// The topic or broker to which settings belong, as requests name it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Resource {
    /// Kafka's number for its kind.
    pub kind: i8,
    /// Its name; empty for all brokers.
    pub name: String,
}

impl Resource {
    /// Kafka's numbers for the kinds of resources.
    pub const TOPIC: i8 = 2;
    /// A broker, or all of them.
    pub const BROKER: i8 = 4;
    /// The log levels of a broker.
    pub const BROKER_LOGGER: i8 = 8;
    /// A subscription to metrics of clients.
    pub const CLIENT_METRICS: i8 = 16;
    /// A consumer group.
    pub const GROUP: i8 = 32;

    /// A topic.
    pub fn topic(name: &str) -> Resource {
        Resource { kind: Resource::TOPIC, name: name.to_owned() }
    }

    /// A broker answers requests about its own settings only.
    fn target(&self) -> Target {
        let is_of_broker = self.kind == Resource::BROKER || self.kind == Resource::BROKER_LOGGER;
        if is_of_broker { self.name.parse().map_or(Target::Any, Target::Broker) } else { Target::Any }
    }

    /// The words for it in sentences.
    pub fn about(&self) -> String {
        match (self.kind, self.name.as_str()) {
            (Resource::BROKER, "") => "all brokers".to_owned(),
            (Resource::BROKER, name) => format!("broker {name}"),
            (Resource::BROKER_LOGGER, name) => format!("the logger of broker {name}"),
            (Resource::CLIENT_METRICS, name) => format!("client metrics {name}"),
            (Resource::GROUP, name) => format!("group {name}"),
            (_, name) => format!("topic {name}"),
        }
    }
}

impl Client {
    /// The request's timeout, a bit less than the client's own: the broker's answer then arrives in time.
    pub fn timeout_ms(&self) -> i32 {
        i32::try_from(self.patience().as_millis() * 9 / 10).unwrap_or(i32::MAX)
    }

    /// Creates a topic, and waits until the next command can find it.
    pub fn create_topic(&mut self, topic: create_topics::request::Topics) -> Result<create_topics::response::Topics, Failure> {
        at_once(self.create_topic_async(topic))
    }

    #[doc(hidden)]
    pub async fn create_topic_async(
        &mut self,
        topic: create_topics::request::Topics,
    ) -> Result<create_topics::response::Topics, Failure> {
        let name = topic.name.clone();
        let about = || format!("topic {name}");
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: self.timeout_ms(), validate_only: false };
        let created = self
            .persist_async(async |client| {
                let created = only(client.ask_async(Target::Controller, &request).await?.topics, about)?;
                Failure::check(created.error_code, created.error_message.as_ref(), about)?;
                Ok(created)
            })
            .await?;
        // The bootstrap server learns of the topic a little later than the controller, and the next command asks only it. If it does not
        // answer, the topic exists nevertheless.
        let _ = self.anew().persist_async(async |next| next.partitions_async(&name).await).await;
        Ok(created)
    }

    /// Adds partitions to a topic, up to this number. The broker chooses the replicas of the new ones unless `replicas` has them.
    pub fn create_partitions(&mut self, name: &str, count: i32, replicas: Option<Vec<Vec<i32>>>) -> Result<(), Failure> {
        at_once(self.create_partitions_async(name, count, replicas))
    }

    #[doc(hidden)]
    pub async fn create_partitions_async(
        &mut self,
        name: &str,
        count: i32,
        replicas: Option<Vec<Vec<i32>>>,
    ) -> Result<(), Failure> {
        let about = || format!("topic {name}");
        let assignment = |broker_ids| create_partitions::request::Assignments { broker_ids };
        let assignments = replicas.map(|replicas| replicas.into_iter().map(assignment).collect());
        let topics = vec![create_partitions::request::Topics { name: Text::from(name), count, assignments }];
        let request = CreatePartitionsRequest { topics, timeout_ms: self.timeout_ms(), validate_only: false };
        self.persist_async(async |client| {
            let grown = only(client.ask_async(Target::Controller, &request).await?.results, about)?;
            Failure::check(grown.error_code, grown.error_message.as_ref(), about)
        })
        .await
    }

    /// Deletes the records of a partition before `offset`; -1 means the high watermark. Returns the new first offset.
    pub fn delete_records(&mut self, name: &str, partition: i32, offset: i64) -> Result<i64, Failure> {
        at_once(self.delete_records_async(name, partition, offset))
    }

    #[doc(hidden)]
    pub async fn delete_records_async(&mut self, name: &str, partition: i32, offset: i64) -> Result<i64, Failure> {
        let about = || format!("partition {partition} of topic {name}");
        let partitions = vec![delete_records::request::Partitions { partition_index: partition, offset }];
        let topics = vec![delete_records::request::Topics { name: Text::from(name), partitions }];
        let request = DeleteRecordsRequest { topics, timeout_ms: self.timeout_ms() };
        self.persist_async(async |client| {
            let leader = client.leader_async(name, partition).await?;
            let answer = client.ask_async(Target::Broker(leader), &request).await?;
            let deleted = only(only(answer.topics, about)?.partitions, about)?;
            Failure::check(deleted.error_code, None, about)?;
            Ok(deleted.low_watermark)
        })
        .await
    }

    /// Deletes a topic.
    pub fn delete_topic(&mut self, name: &str) -> Result<(), Failure> {
        at_once(self.delete_topic_async(name))
    }

    #[doc(hidden)]
    pub async fn delete_topic_async(&mut self, name: &str) -> Result<(), Failure> {
        let about = || format!("topic {name}");
        let request = DeleteTopicsRequest {
            topics: vec![delete_topics::request::Topics { name: Some(Text::from(name)), ..Default::default() }],
            topic_names: vec![Text::from(name)],
            timeout_ms: self.timeout_ms(),
        };
        self.persist_async(async |client| {
            let deleted = only(client.ask_async(Target::Controller, &request).await?.responses, about)?;
            Failure::check(deleted.error_code, deleted.error_message.as_ref(), about)
        })
        .await
    }

    /// The settings of a resource with their synonyms: those of these names, or all.
    pub fn configs(
        &mut self,
        resource: &Resource,
        names: &[String],
    ) -> Result<Vec<describe_configs::response::Configs>, Failure> {
        at_once(self.configs_async(resource, names))
    }

    #[doc(hidden)]
    pub async fn configs_async(
        &mut self,
        resource: &Resource,
        names: &[String],
    ) -> Result<Vec<describe_configs::response::Configs>, Failure> {
        let request = describe(std::slice::from_ref(resource), (!names.is_empty()).then_some(names));
        self.persist_async(async |client| {
            let described = only(client.ask_async(resource.target(), &request).await?.results, || resource.about())?;
            Failure::check(described.error_code, described.error_message.as_ref(), || resource.about())?;
            Ok(described.configs)
        })
        .await
    }

    /// The settings of topics: those of these names, or all. A topic that disappeared meanwhile has none.
    pub fn configs_of_topics(
        &mut self,
        topics: &[&str],
        names: &[String],
    ) -> Result<Vec<describe_configs::response::Results>, Failure> {
        at_once(self.configs_of_topics_async(topics, names))
    }

    #[doc(hidden)]
    pub async fn configs_of_topics_async(
        &mut self,
        topics: &[&str],
        names: &[String],
    ) -> Result<Vec<describe_configs::response::Results>, Failure> {
        let resources: Vec<Resource> = topics.iter().map(|name| Resource::topic(name)).collect();
        let request = describe(&resources, (!names.is_empty()).then_some(names));
        Ok(self.persist_async(async |client| client.ask_async(Target::Any, &request).await).await?.results)
    }

    /// Sets settings to these values, and removes those without a value. The broker accepts all of them or none.
    pub fn alter_configs(&mut self, resource: &Resource, edits: &[(&str, Option<&str>)]) -> Result<(), Failure> {
        at_once(self.alter_configs_async(resource, edits))
    }

    #[doc(hidden)]
    pub async fn alter_configs_async(&mut self, resource: &Resource, edits: &[(&str, Option<&str>)]) -> Result<(), Failure> {
        self.send_edits(resource, &alteration(resource, edits)).await
    }

    /// Fails as [`Client::alter_configs`] would, but changes nothing.
    pub fn check_configs(&mut self, resource: &Resource, edits: &[(&str, Option<&str>)]) -> Result<(), Failure> {
        at_once(self.check_configs_async(resource, edits))
    }

    #[doc(hidden)]
    pub async fn check_configs_async(&mut self, resource: &Resource, edits: &[(&str, Option<&str>)]) -> Result<(), Failure> {
        self.send_edits(resource, &IncrementalAlterConfigsRequest { validate_only: true, ..alteration(resource, edits) }).await
    }

    async fn send_edits(&mut self, resource: &Resource, request: &IncrementalAlterConfigsRequest) -> Result<(), Failure> {
        self.persist_async(async |client| {
            let altered = only(client.ask_async(resource.target(), request).await?.responses, || resource.about())?;
            Failure::check(altered.error_code, altered.error_message.as_ref(), || resource.about())
        })
        .await
    }
}

fn alteration(resource: &Resource, edits: &[(&str, Option<&str>)]) -> IncrementalAlterConfigsRequest {
    let configs = edits.iter().map(|(name, value)| incremental_alter_configs::request::Configs {
        name: Text::from(*name),
        config_operation: if value.is_some() { SET } else { DELETE },
        value: value.map(Text::from),
    });
    let altered = incremental_alter_configs::request::Resources {
        resource_type: resource.kind,
        resource_name: Text::from(&resource.name),
        configs: configs.collect(),
    };
    IncrementalAlterConfigsRequest { resources: vec![altered], validate_only: false }
}

fn describe(resources: &[Resource], names: Option<&[String]>) -> DescribeConfigsRequest {
    let resources = resources.iter().map(|resource| describe_configs::request::Resources {
        resource_type: resource.kind,
        resource_name: Text::from(&resource.name),
        configuration_keys: names.map(|names| names.iter().map(Text::from).collect()),
    });
    DescribeConfigsRequest { resources: resources.collect(), include_synonyms: true, include_documentation: false }
}

/// The only answer to a request about one thing.
pub(super) fn only<T>(mut answers: Vec<T>, about: impl Fn() -> String) -> Result<T, Failure> {
    if answers.len() == 1 {
        Ok(answers.remove(0))
    } else {
        Err(Failure::Nonsense(format!("the answer is not about {}", about())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_resource_is_named_as_on_the_wire() {
        let shown = |resource: Resource| (resource.target(), resource.about());
        let broker = |name: &str| Resource { kind: Resource::BROKER, name: name.to_owned() };
        assert_eq!(shown(Resource::topic("a")), (Target::Any, "topic a".into()));
        assert_eq!(shown(broker("3")), (Target::Broker(3), "broker 3".into()));
        assert_eq!(shown(broker("")), (Target::Any, "all brokers".into()));
    }
}
