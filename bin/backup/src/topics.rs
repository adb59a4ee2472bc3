//! Reads the topics of a cluster with their settings, and selects among them.

use crate::cluster::{Cluster, passing};
use crate::error::Result;
use ottla_client::{Failure, Target, TopicPartition};
use ottla_core::config::{IMPORT_SETTING, Source};
use ottla_core::protocol::messages::metadata::MetadataRequest;
use ottla_core::security::STANDBY_TOPIC;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) type Settings = BTreeMap<String, String>;

/// These settings decide which records a topic takes and keeps. A copy gets their values even if they come from the source's brokers.
const INHERITED: [&str; 11] = [
    "cleanup.policy",
    "compression.type",
    "delete.retention.ms",
    "max.compaction.lag.ms",
    "max.message.bytes",
    "message.timestamp.after.max.ms",
    "message.timestamp.before.max.ms",
    "message.timestamp.type",
    "min.compaction.lag.ms",
    "retention.bytes",
    "retention.ms",
];
const TOPICS_PER_REQUEST: usize = 500;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Topic {
    pub name: String,
    pub id: String,
    pub partitions: i32,
    pub replicas: usize,
    /// Its overrides.
    pub settings: Settings,
    /// The values of [`INHERITED`] that it does not override.
    pub inherited: Settings,
}

/// A topic that is being imported, with the one that it is to equal.
#[derive(Clone, Debug)]
pub(crate) struct Pair {
    pub original: Topic,
    pub copy: Topic,
}

/// The options that choose topics.
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct Selection {
    /// Take only these topics. Separate names with commas, or repeat the option. A name that ends with * is a prefix.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    pub topic: Vec<String>,
    /// Leave out these topics. Write the names as for --topic.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    pub exclude_topic: Vec<String>,
}

/// Whether a topic has meaning only in its own cluster.
fn is_internal_topic(name: &str) -> bool {
    ottla_core::controller::is_internal_topic(name) || name == STANDBY_TOPIC
}

fn matches(pattern: &str, name: &str) -> bool {
    pattern.trim().strip_suffix('*').map_or(pattern.trim() == name, |prefix| name.starts_with(prefix))
}

impl Selection {
    pub(crate) fn has(&self, name: &str) -> bool {
        let is_in = |patterns: &[String]| patterns.iter().any(|pattern| matches(pattern, name));
        (self.topic.is_empty() || is_in(&self.topic)) && !is_in(&self.exclude_topic)
    }

    /// Fails if a `--topic` matches none of the topics that `owner` has.
    pub(crate) fn check<'a>(&self, owner: &str, topics: impl Iterator<Item = &'a Topic> + Clone) -> Result<()> {
        let unknown = self.topic.iter().find(|pattern| !topics.clone().any(|topic| matches(pattern, &topic.name)));
        unknown.map_or(Ok(()), |name| Err(format!("{owner} has no topic {name} to copy").into()))
    }
}

impl Topic {
    /// The effective value of a setting.
    pub(crate) fn setting(&self, name: &str) -> Option<&str> {
        self.settings.get(name).or_else(|| self.inherited.get(name)).map(String::as_str)
    }

    /// Its source, while it is being imported.
    pub(crate) fn import(&self) -> Option<&str> {
        self.setting(IMPORT_SETTING)
    }

    pub(crate) fn is_compacted(&self) -> bool {
        self.setting("cleanup.policy").is_some_and(|policy| policy.contains("compact"))
    }

    /// Whether `ottla damage give-up` can have replaced its remote records. Their transactions keep their outcomes only in this cluster.
    pub(crate) fn is_tiered(&self) -> bool {
        self.setting("remote.storage.enable") == Some("true") && !self.is_compacted()
    }

    pub(crate) fn partitions(&self) -> impl Iterator<Item = TopicPartition> + use<> {
        let name = self.name.as_str().into();
        (0..self.partitions).map(move |number| TopicPartition::new(&name, number))
    }
}

impl Cluster {
    /// The selected topics by name, without those of coordinators. Retries.
    pub(crate) async fn topics(&mut self, selection: &Selection) -> Result<BTreeMap<String, Topic>> {
        self.retry(async |cluster| cluster.describe(None, |name| selection.has(name)).await).await
    }

    /// Returns the named topics that exist. Retries.
    pub(crate) async fn topics_among(&mut self, names: impl IntoIterator<Item = &String>) -> Result<BTreeMap<String, Topic>> {
        let names: BTreeSet<&str> = names.into_iter().map(String::as_str).collect();
        if names.is_empty() {
            return Ok(BTreeMap::new());
        }
        self.retry(async |cluster| cluster.describe(None, |name| names.contains(name)).await).await
    }

    /// As [`Cluster::topics`], but no broker that answers knows a further topic or partition. One that is cut off from the controller has an old list.
    pub(crate) async fn newest_topics(&mut self, selection: &Selection) -> Result<BTreeMap<String, Topic>> {
        let request = MetadataRequest { topics: None, allow_auto_topic_creation: false, ..Default::default() };
        self.retry(async |cluster| {
            let mut lists = Vec::new();
            for broker in cluster.brokers().await? {
                let answer = cluster.client.ask_async(Target::Broker(broker), &request).await;
                lists.extend(answer.into_iter().flat_map(|answer| answer.topics).filter(|topic| !topic.is_internal));
            }
            let topics = cluster.describe(None, |name| selection.has(name)).await?;
            let unknown = lists.iter().filter_map(|listed| Some((listed.name.as_deref()?, listed))).find(|(name, listed)| {
                let is_known =
                    |own: &Topic| own.id == listed.topic_id.to_string() && own.partitions().count() >= listed.partitions.len();
                selection.has(name) && !is_internal_topic(name) && !topics.get(*name).is_some_and(is_known)
            });
            match unknown {
                Some((name, _)) => Err(passing(format_args!("topic {name}, about which the brokers disagree"))),
                None => Ok(topics),
            }
        })
        .await
    }

    /// One topic. Retries, also while it is unknown.
    pub(crate) async fn topic(&mut self, name: &str) -> Result<Topic> {
        let found = self.retry(async |cluster| cluster.describe(Some(&[name]), |_| true).await).await?.remove(name);
        found.ok_or_else(|| Failure::unmentioned(name).into())
    }

    async fn describe(&mut self, names: Option<&[&str]>, is_chosen: impl Fn(&str) -> bool) -> Result<BTreeMap<String, Topic>> {
        let (mut listed, mut topics) = (self.client.topics_async(names).await?.0, BTreeMap::new());
        listed.retain(|topic| !topic.is_internal && !is_internal_topic(&topic.name) && is_chosen(&topic.name));
        for listed in listed.chunks(TOPICS_PER_REQUEST) {
            let names: Vec<&str> = listed.iter().map(|topic| topic.name.as_str()).collect();
            let described = self.client.configs_of_topics_async(&names, &[]).await?;
            for one in listed {
                one.failure.clone().map_or(Ok(()), Err)?;
                let about = || format!("the settings of topic {}", one.name);
                let answer =
                    described.iter().find(|it| it.resource_name == one.name).ok_or_else(|| Failure::unmentioned(about()))?;
                Failure::check(answer.error_code, answer.error_message.as_ref(), about)?;
                let (name, id, partitions) =
                    (one.name.to_string(), one.id.to_string(), one.partitions.len().try_into().unwrap_or(i32::MAX));
                let mut topic = Topic { name, id, partitions, replicas: one.replication_factor(), ..Topic::default() };
                for config in &answer.configs {
                    let pair = config.value.as_ref().map(|value| (config.name.to_string(), value.to_string()));
                    if config.config_source == Source::Topic.code() {
                        topic.settings.extend(pair);
                    } else if INHERITED.contains(&config.name.as_str()) {
                        topic.inherited.extend(pair);
                    }
                }
                topics.insert(topic.name.clone(), topic);
            }
        }
        Ok(topics)
    }
}
