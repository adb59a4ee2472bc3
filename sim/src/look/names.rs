//! Turns the simulator's internal numbers of brokers, clients and logs into readable names, such as `broker 2`.

use crate::cast::INSPECTOR;
use crate::cluster::broker_id;
use crate::network::End;
use ottla_core::controller::ClusterState;
use ottla_core::ids::{BrokerId, LogId, TopicId};
use ottla_core::sorted::SortedMap;
use std::cmp::Ordering;

/// The id under which people know the broker at this place.
pub(crate) fn number_of(node: usize) -> i32 {
    broker_id(node).0
}

/// The place of a broker.
pub(crate) fn node_of(broker: BrokerId) -> usize {
    usize::try_from(broker.0 - broker_id(0).0).unwrap_or(0)
}

/// `broker 2`.
pub(crate) fn broker(node: usize) -> String {
    format!("broker {}", number_of(node))
}

/// `client 3`. The inspector creates the topics and makes the final checks, and the checker asks new leaders and waits for news.
pub(crate) fn client(client: usize) -> String {
    match client.cmp(&INSPECTOR) {
        Ordering::Less => format!("client {client}"),
        Ordering::Equal => "the inspector".into(),
        Ordering::Greater => "the checker".into(),
    }
}

/// A broker or a client.
pub(crate) fn end(end: End) -> String {
    match end {
        End::Broker(node) => broker(node),
        End::Client(number) => client(number),
    }
}

/// `1, 2, 3`, or `none`.
pub(crate) fn brokers(nodes: &[usize]) -> String {
    let list: Vec<String> = nodes.iter().map(|node| number_of(*node).to_string()).collect();
    if list.is_empty() { "none".into() } else { list.join(", ") }
}

/// `1 record`, `2 records`.
pub(crate) fn plural(count: usize, word: &str) -> String {
    format!("{count} {word}{}", if count == 1 { "" } else { "s" })
}

/// `offset 4` or `offsets 4-6`, for the range from `first` to before `end`.
pub(crate) fn offsets(first: i64, end: i64) -> String {
    if end <= first + 1 { format!("offset {first}") } else { format!("offsets {first}-{}", end - 1) }
}

/// The names of all logs and topics that a run has had so far.
#[derive(Debug, Default)]
pub(crate) struct Names {
    logs: SortedMap<LogId, String>,
    topics: SortedMap<TopicId, String>,
}

impl Names {
    /// Learns the topics that a broker knows.
    pub(crate) fn learn(&mut self, cluster: &ClusterState) {
        for topic in cluster.topics() {
            self.topics.entry(topic.id).or_insert_with(|| topic.name.clone());
            for number in (0..).take(topic.partitions.len()) {
                if let Some(log_id) = cluster.log_of(&topic.name, number) {
                    self.logs.entry(log_id).or_insert_with(|| format!("{}-{number}", topic.name));
                }
            }
        }
    }

    /// `t0-1`.
    pub(crate) fn log(&self, log_id: LogId) -> String {
        match self.logs.get(&log_id) {
            Some(name) => name.clone(),
            None if log_id == LogId::CONTROLLER => "the controller's log".into(),
            None => format!("log {log_id}"),
        }
    }

    /// All logs of partitions, oldest first. A topic that is created again has new logs with the old names.
    pub(crate) fn logs(&self) -> impl DoubleEndedIterator<Item = (LogId, &str)> {
        self.logs.iter().map(|(log_id, name)| (*log_id, name.as_str()))
    }

    /// The newest log with this name.
    pub(crate) fn log_named(&self, name: &str) -> Option<LogId> {
        self.logs().rev().find(|(_, other)| *other == name).map(|(log_id, _)| log_id)
    }

    /// `t0-1`, for a request that has either the topic's name or its id.
    pub(crate) fn partition(&self, topic: &str, id: TopicId, number: i32) -> String {
        let topic = if topic.is_empty() { self.topics.get(&id).map_or("unknown", String::as_str) } else { topic };
        format!("{topic}-{number}")
    }
}
