//! The line that declares a topic in a plan (the text file that describes a test run):
//! `topic orders partitions=3 replicas=3 retention.bytes=512`.

use crate::arguments::Arguments;
use crate::field::Field;
use crate::statement::{self, Argument};

/// A topic that the clients create and use.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Topic {
    /// Its name.
    pub name: String,
    /// Number of partitions.
    pub partitions: u64,
    /// Number of replicas of each partition.
    pub replicas: u64,
    /// Kafka's settings of the topic, other than the defaults.
    pub configs: Vec<(String, String)>,
}

impl Topic {
    /// A topic with default settings.
    #[must_use]
    pub fn new(name: &str, partitions: u64, replicas: u64) -> Topic {
        Topic { name: name.into(), partitions, replicas, configs: Vec::new() }
    }

    /// Its values, without the settings of Kafka.
    pub fn arguments(&mut self) -> Vec<Argument<'_>> {
        vec![
            Argument { key: "partitions", default: None, field: Field::Count(&mut self.partitions) },
            Argument { key: "replicas", default: None, field: Field::Count(&mut self.replicas) },
        ]
    }

    pub(crate) fn read(name: &str, mut arguments: Arguments<'_>) -> Result<Topic, String> {
        let mut topic = Topic { configs: arguments.take_dotted(), ..Topic::new(name, 1, 1) };
        arguments.fill("topic", topic.arguments())?;
        Ok(topic)
    }

    /// Its line.
    #[must_use]
    pub fn write(&self) -> String {
        let mut line = statement::write(&format!("topic {}", self.name), &self.clone().arguments(), 0);
        for (name, value) in &self.configs {
            line.extend([" ", name, "=", value]);
        }
        line
    }
}
