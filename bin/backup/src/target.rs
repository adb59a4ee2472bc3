//! Creates the topics of an import, keeps their settings like those of their sources, and opens them for producers. Each step retries.

use crate::cluster::{Cluster, passing};
use crate::error::Result;
use crate::progress::warn;
use crate::topics::{Settings, Topic};
use ottla_client::{Failure, Resource, Target};
use ottla_core::config::{IMPORT_SETTING, topic_setting};
use ottla_core::protocol::messages::describe_cluster::DescribeClusterRequest;
use ottla_core::protocol::messages::{create_topics, describe_configs, incremental_alter_configs as alter};

/// Kafka's number for the deletion of a setting.
const DELETE: i8 = 1;

/// The option `--replication-factor`.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct Replication {
    /// Give each new topic this many replicas. By default, it gets as many as the original, if the cluster has enough brokers.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
}

impl Replication {
    pub(crate) fn of(replication_factor: Option<i16>) -> Replication {
        Replication { replication_factor }
    }
}

/// The value that a copy gets for a topic setting, or why it gets none.
pub(crate) fn portable(name: &str, value: &str) -> std::result::Result<String, String> {
    match topic_setting(name) {
        None => Err("Ottla has no such setting".to_owned()),
        Some(_) if name == IMPORT_SETTING || name.ends_with(".throttled.replicas") => {
            Err("it belongs to its own cluster".to_owned())
        }
        Some(setting) => setting.check(value),
    }
}

/// Whether a setting works only in a cluster with tiered storage.
fn is_of_tiers(name: &str) -> bool {
    name.starts_with("remote.") || name.starts_with("local.retention.")
}

fn portable_settings(topic: &Topic) -> Settings {
    let one = |(name, value): (&String, &String)| {
        let left_out = |why: &String| warn(format!("topic {} does not get the setting {name}: {why}", topic.name));
        Some((name.clone(), portable(name, value).inspect_err(left_out).ok()?))
    };
    topic.settings.iter().chain(&topic.inherited).filter_map(one).collect()
}

impl Cluster {
    /// Creates an empty copy of `source`, whose setting `ottla.import` is `origin`.
    pub(crate) async fn create_copy(&mut self, source: &Topic, origin: &str, replication: Replication) -> Result<Topic> {
        let all = DescribeClusterRequest { include_fenced_brokers: true, ..Default::default() };
        let brokers = self.client.persist_async(async |client| client.ask_async(Target::Any, &all).await).await?.brokers.len();
        if replication.replication_factor.is_none() && brokers < source.replicas {
            warn(format!("the cluster has only {brokers} broker(s), so some topics get fewer replicas than they had"));
        }
        let replication_factor = replication.replication_factor.unwrap_or(source.replicas.min(brokers).try_into().unwrap_or(-1));
        let configs = vec![create_topics::request::Configs { name: IMPORT_SETTING.into(), value: Some(origin.into()) }];
        let (name, num_partitions) = (source.name.as_str().into(), source.partitions);
        self.client
            .create_topic_async(create_topics::request::Topics {
                name,
                num_partitions,
                replication_factor,
                configs,
                ..Default::default()
            })
            .await?;
        self.topic(&source.name).await
    }

    /// Gives a copy the partitions and the settings of its source.
    pub(crate) async fn align(&mut self, source: &Topic, copy: &Topic) -> Result<()> {
        if copy.partitions < source.partitions {
            self.client.create_partitions_async(&copy.name, source.partitions, None).await?;
        }
        let wanted = portable_settings(source);
        let differs = |(name, value): &(&String, &String)| {
            copy.setting(name) != Some(value.as_str())
                || (source.settings.contains_key(*name) && !copy.settings.contains_key(*name))
        };
        let set = wanted.iter().filter(differs).map(|(name, value)| (name.as_str(), Some(value.as_str())));
        let gone = copy.settings.iter().filter(|(name, value)| !wanted.contains_key(*name) && portable(name, value).is_ok());
        let mut edits: Vec<_> = set.chain(gone.map(|(name, _)| (name.as_str(), None))).collect();
        let mut alter = async |edits: &[(&str, Option<&str>)]| {
            if edits.is_empty() { Ok(()) } else { self.client.alter_configs_async(&Resource::topic(&copy.name), edits).await }
        };
        match alter(&edits).await {
            Err(failure) if !failure.may_pass() && edits.iter().any(|(name, _)| is_of_tiers(name)) => {
                edits.retain(|(name, _)| !is_of_tiers(name));
                alter(&edits).await?;
                warn(format!("topic {} keeps all its records on the brokers' disks: {failure}", copy.name));
                Ok(())
            }
            outcome => Ok(outcome?),
        }
    }

    /// Opens topics whose imports have ended. One request opens them all, so that a killed command leaves no mix.
    pub(crate) async fn open(&mut self, topics: &[&str]) -> Result<()> {
        let Some(last) = topics.last() else { return Ok(()) };
        let resource = |name: &&str| alter::request::Resources {
            resource_type: Resource::TOPIC,
            resource_name: (*name).into(),
            configs: vec![alter::request::Configs { name: IMPORT_SETTING.into(), config_operation: DELETE, value: None }],
        };
        let request = alter::Request { resources: topics.iter().map(resource).collect(), validate_only: false };
        self.client
            .persist_async(async |client| {
                let answers = client.ask_async(Target::Any, &request).await?.responses;
                answers.iter().try_for_each(|it| {
                    Failure::check(it.error_code, it.error_message.as_ref(), || format!("topic {}", it.resource_name))
                })
            })
            .await?;
        if let Err(error) = self.retry(async |cluster| cluster.check_known_as_open(last).await).await {
            warn(format!("the topics are open, but a broker may refuse producers until it hears of that: {error}"));
        }
        Ok(())
    }

    async fn check_known_as_open(&mut self, topic: &str) -> Result<()> {
        let resource = describe_configs::request::Resources {
            resource_type: Resource::TOPIC,
            resource_name: topic.into(),
            configuration_keys: None,
        };
        let request = describe_configs::Request { resources: vec![resource], ..Default::default() };
        for broker in self.brokers().await? {
            // A broker that is down reads the change before it answers clients again.
            let Ok(answer) = self.client.ask_async(Target::Broker(broker), &request).await else { continue };
            if answer.results.iter().flat_map(|it| &it.configs).any(|config| config.name == IMPORT_SETTING) {
                return Err(passing(format_args!("broker {broker}")));
            }
        }
        Ok(())
    }
}
