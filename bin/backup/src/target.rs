//! Creates the topics of an import, keeps their settings like those of their sources, and opens them for producers. Each step retries.

use crate::cluster::{Cluster, passing};
use crate::error::{Error, Result, some_of};
use crate::mutant::Mutant;
use crate::progress::warn;
use crate::topics::{Pair, Settings, Topic};
use ottla_client::{Failure, Resource, Retries, Target};
use ottla_core::config::{IMPORT_SETTING, LEADER_RACK, MIN_INSYNC_RACKS, topic_setting};
use ottla_core::protocol::ErrorCode;
use ottla_core::protocol::messages::describe_cluster::DescribeClusterRequest;
use ottla_core::protocol::messages::{create_topics, describe_configs, incremental_alter_configs as alter};
use std::collections::BTreeMap;

/// Kafka's number for the deletion of a setting.
const DELETE: i8 = 1;

/// The new value of each setting; `None` deletes it.
type Edits = BTreeMap<String, Option<String>>;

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
        Some(_) if [IMPORT_SETTING, MIN_INSYNC_RACKS, LEADER_RACK].contains(&name) || name.ends_with(".throttled.replicas") => {
            Err("it belongs to its own cluster".to_owned())
        }
        // Kafka shows a small ratio as 1.0E-4.
        Some(setting)
            if value.contains("E-")
                && let Ok(ratio) = value.parse::<f64>() =>
        {
            setting.check(&ratio.to_string())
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

/// The edits that give a copy the settings of its source.
fn differences(source: &Topic, copy: &Topic) -> Edits {
    let wanted = portable_settings(source);
    let differs = |(name, value): &(&String, &String)| {
        copy.setting(name).and_then(|own| portable(name, own).ok()).as_ref() != Some(*value)
            || (source.settings.contains_key(*name) && !copy.settings.contains_key(*name))
    };
    let set = wanted.iter().filter(differs).map(|(name, value)| (name.clone(), Some(value.clone())));
    let gone = copy.settings.iter().filter(|(name, value)| !wanted.contains_key(*name) && portable(name, value).is_ok());
    set.chain(gone.map(|(name, _)| (name.clone(), None))).collect()
}

/// How the `present` topic with the name of a copy differs from the original. The cluster may have refused the settings of tiers.
fn change_of(Pair { original, copy }: &Pair, present: Option<&Topic>) -> Option<String> {
    let Some(present) = present.filter(|present| present.id == copy.id) else {
        return Some(format!("{} was deleted", copy.name));
    };
    if present.partitions != original.partitions {
        return Some(format!("{} has {} partitions", copy.name, present.partitions));
    }
    let (name, value) = differences(original, present).into_iter().find(|(name, _)| !is_of_tiers(name))?;
    Some(format!("{} should have {}", copy.name, value.map_or(format!("no {name}"), |value| format!("{name}={value}"))))
}

impl Cluster {
    /// Also those that are fenced.
    pub(crate) async fn broker_count(&mut self) -> Result<usize> {
        let all = DescribeClusterRequest { include_fenced_brokers: true, ..Default::default() };
        Ok(self.client.persist_async(async |client| client.ask_async(Target::Any, &all).await).await?.brokers.len())
    }

    /// Creates an empty copy of `source`, whose setting `ottla.import` is `origin`.
    pub(crate) async fn create_copy(&mut self, source: &Topic, origin: &str, replication: Replication) -> Result<Topic> {
        let brokers = self.broker_count().await?;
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
        let copy = self.topic(&source.name).await?;
        if copy.import() == Some(origin) {
            Ok(copy)
        } else {
            Err(format!("topic {} was opened or replaced meanwhile", copy.name).into())
        }
    }

    /// Gives a copy the partitions and the settings of its source.
    pub(crate) async fn align(&mut self, source: &Topic, copy: &Topic) -> Result<()> {
        if copy.partitions > source.partitions {
            return Err(format!(
                "the copy {} has more partitions than its original; delete the topic to copy it again",
                copy.name
            )
            .into());
        }
        if copy.partitions < source.partitions {
            self.during([copy], async |it| Ok(it.client.create_partitions_async(&copy.name, source.partitions, None).await?))
                .await?;
        }
        let mut edits = differences(source, copy);
        match self.edit(copy, &edits).await {
            Err(Error::Cluster(failure)) if !failure.may_pass() && edits.keys().any(|name| is_of_tiers(name)) => {
                // If the cluster has tiers, a value is wrong.
                if self
                    .client
                    .check_configs_async(&Resource::topic(&copy.name), &[("remote.storage.enable", Some("true"))])
                    .await
                    .is_ok()
                {
                    return Err(failure.into());
                }
                edits.retain(|name, _| !is_of_tiers(name));
                self.edit(copy, &edits).await?;
                warn(format!("topic {} keeps all its records on the brokers' disks: {failure}", copy.name));
                Ok(())
            }
            outcome => outcome,
        }
    }

    async fn edit(&mut self, copy: &Topic, edits: &Edits) -> Result<()> {
        if edits.is_empty() {
            return Ok(());
        }
        // The controller refuses to give an open topic its origin again, even if the broker has not heard of the opening.
        let origin = copy.import().filter(|_| !Mutant::NoFence.is_on()).map(|origin| (IMPORT_SETTING, Some(origin)));
        let edits: Vec<_> = edits.iter().map(|(name, value)| (name.as_str(), value.as_deref())).chain(origin).collect();
        self.during([copy], async |it| Ok(it.client.alter_configs_async(&Resource::topic(&copy.name), &edits).await?)).await
    }

    /// Opens topics whose imports have ended. Fails if one is gone, or lacks the partitions or settings of its original.
    pub(crate) async fn open(&mut self, pairs: &[Pair]) -> Result<()> {
        self.require_aligned(pairs).await.map_err(|error| format!("{error}; run the command again"))?;
        self.open_as_they_are(&pairs.iter().map(|pair| &pair.copy).collect::<Vec<_>>()).await?;
        Ok(self.require_aligned(pairs).await.map_err(|error| format!("the topics are open, but {error}"))?)
    }

    /// Another command may have written older settings. It waits for a broker that has not heard of this command's own changes.
    async fn require_aligned(&mut self, pairs: &[Pair]) -> Result<()> {
        let mut retries = Retries::new(&self.client, self.client.patience());
        loop {
            let present = self.topics_among(pairs.iter().map(|pair| &pair.copy.name)).await?;
            let changes = some_of(pairs.iter().filter_map(|pair| change_of(pair, present.get(&pair.copy.name))));
            if changes.is_empty() {
                return Ok(());
            }
            if !retries.wait_async(&Failure::of(ErrorCode::InvalidConfig, &changes)).await {
                return Err(format!("another client has changed the copies meanwhile: {changes}").into());
            }
        }
    }

    /// One request opens them all, so that a killed command leaves no mix.
    pub(crate) async fn open_as_they_are(&mut self, topics: &[&Topic]) -> Result<()> {
        let Some(Topic { name: last, .. }) = topics.last() else { return Ok(()) };
        let resource = |copy: &&Topic| alter::request::Resources {
            resource_type: Resource::TOPIC,
            resource_name: copy.name.as_str().into(),
            configs: vec![alter::request::Configs {
                name: IMPORT_SETTING.into(),
                config_operation: DELETE,
                value: Some(copy.id.as_str().into()),
            }],
        };
        let request = alter::Request { resources: topics.iter().map(resource).collect(), validate_only: false };
        self.client
            .persist_async(async |client| {
                let answers = client.ask_async(Target::Any, &request).await?.responses;
                answers.iter().try_for_each(|it| {
                    Failure::check(it.error_code, it.error_message.as_ref(), || format!("topic {}", it.resource_name))
                })
            })
            .await
            .map_err(|failure| {
                if failure.is(ErrorCode::PolicyViolation) {
                    "a client has deleted a copy meanwhile".into()
                } else {
                    Error::from(failure)
                }
            })?;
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

#[cfg(test)]
mod tests {
    #[test]
    fn a_ratio_with_an_exponent_comes_along() {
        assert_eq!(super::portable("min.cleanable.dirty.ratio", "1.0E-4").unwrap(), "0.0001");
    }
}
