//! [`Layout`]: the racks of a cluster's brokers, and the replicas of its topics.

use crate::client::topics::{Partition, Topic};
use crate::client::{Client, Failure, Target};
use ottla_core::config::{MIN_INSYNC_RACKS, TOPIC_BALANCER};
use ottla_core::controller::outage::{is_one_rack_enough, spread};
use ottla_core::protocol::Text;
use ottla_core::protocol::messages::describe_cluster::DescribeClusterRequest;
use ottla_core::security::Operation;
use std::collections::BTreeMap;

const MIN_ISR: &str = "min.insync.replicas";

#[derive(Debug)]
pub struct Layout {
    /// Also of fenced brokers.
    pub racks: BTreeMap<i32, Option<Text>>,
    /// A partition lacks its `min_isr` if the user may not read the settings.
    pub topics: Vec<Topic>,
    racks_min: BTreeMap<Text, usize>,
    /// The topics with `ottla.balancer.enable=false`.
    pub fixed: Vec<Text>,
}

impl Layout {
    /// Only the racks.
    pub fn of_brokers(client: &mut Client) -> Result<Layout, Failure> {
        let request = DescribeClusterRequest { include_fenced_brokers: true, ..Default::default() };
        let brokers = client.persist(|client| client.ask(Target::Any, &request))?.brokers;
        Ok(Layout {
            racks: brokers.into_iter().map(|broker| (broker.broker_id, broker.rack)).collect(),
            topics: Vec::new(),
            racks_min: BTreeMap::new(),
            fixed: Vec::new(),
        })
    }

    pub fn with_topics(self, client: &mut Client) -> Result<Layout, Failure> {
        let (mut topics, _) = client.persist(|client| client.topics(None))?;
        // A question about other topics would be a denial in the audit log.
        let allowed = topics.iter().filter(|topic| topic.operations.contains(&Operation::DescribeConfigs));
        let answers = client.configs_of_topics(
            &Vec::from_iter(allowed.map(|topic| topic.name.as_str())),
            &[MIN_ISR.into(), MIN_INSYNC_RACKS.into(), TOPIC_BALANCER.into()],
        )?;
        let [minimums, racks_min] = [MIN_ISR, MIN_INSYNC_RACKS].map(|name| -> BTreeMap<Text, usize> {
            let values =
                answers.iter().filter_map(|it| Some((it, it.configs.iter().find(|config| config.name == name)?.value.as_ref()?)));
            values.filter_map(|(it, value)| Some((it.resource_name.clone(), value.parse().ok()?))).collect()
        });
        for topic in &mut topics {
            topic.partitions.iter_mut().for_each(|partition| partition.min_isr = minimums.get(&topic.name).copied());
        }
        let fixed = answers
            .into_iter()
            .filter(|it| it.configs.iter().any(|one| one.name == TOPIC_BALANCER && one.value.as_deref() == Some("false")));
        Ok(Layout { topics, racks_min, fixed: fixed.map(|it| it.resource_name).collect(), ..self })
    }

    pub fn rack_of(&self, broker: i32) -> Option<&str> {
        self.racks.get(&broker)?.as_deref()
    }

    /// The `min.insync.racks` of a topic.
    pub fn racks_min(&self, topic: &Text) -> usize {
        self.racks_min.get(topic).copied().unwrap_or(1)
    }

    pub fn rack_count(&self) -> usize {
        spread(self.racks.values().flatten()).0
    }

    /// The topics for which one rack can acknowledge a write.
    pub fn acknowledged_by_one_rack(&self) -> impl Iterator<Item = &Topic> {
        let is_enough =
            |it: &Partition| it.min_isr.is_some_and(|min| is_one_rack_enough(&it.replicas, min, |broker| self.rack_of(broker)));
        self.topics.iter().filter(move |topic| self.racks_min(&topic.name) < 2 && topic.partitions.iter().any(is_enough))
    }
}
