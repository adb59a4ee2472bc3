//! Asks a cluster about batches of other partitions, which a copy would inherit.

use crate::cluster::Cluster;
use crate::error::Result;
use crate::topics::Topic;
use ottla_client::{Failure, Resource, Target, TopicPartition};
use ottla_core::api::backup::{COMPARE_ALL_SETTING, read_again_setting, replicas_differ_setting};
use ottla_core::api::damage::{DamageOrder, DamageReport, is_crowded};
use ottla_core::raft::NOT_RECORDED;
use std::collections::BTreeSet;

/// The beginning of a doubt about all partitions.
pub(crate) const ALL_DOUBTED: &str = "records may be wrong";

/// The findings that the brokers have recorded among their settings.
#[derive(Default, PartialEq, Eq)]
pub(crate) struct Findings {
    /// The partitions in which a broker has found a batch of another one. Earlier copies may have it.
    pub misread: BTreeSet<TopicPartition>,
    /// A sentence for each reason why a leader may still serve such a batch.
    pub doubts: BTreeSet<String>,
    /// Whether a broker has ever found one. The operator may have deleted the name of its partition.
    pub has_history: bool,
    /// Whether the settings name any partition, also of a deleted topic.
    pub names_any: bool,
}

/// The topic and the partition of such a sentence. Manifests keep the sentences, so their beginning must not change.
pub(crate) fn doubted_in(sentence: &str) -> Option<(&str, i32)> {
    let (partition, topic) =
        sentence.strip_prefix("records of partition ")?.split_once(" may be wrong: ")?.0.split_once(" of topic ")?;
    Some((topic, partition.parse().ok()?))
}

fn tie(at: &TopicPartition) -> String {
    let setting = replicas_differ_setting(&at.topic, at.partition);
    format!(
        "records of {at} may be wrong: its replicas differed, and no majority of them agreed; once `ottla damage scrub` passes \
         with all brokers running, run `ottla config delete --all-brokers {setting}`"
    )
}

impl Cluster {
    pub(crate) async fn findings(&mut self, topics: impl IntoIterator<Item = &Topic>) -> Result<Findings> {
        let settings = self.client.configs_async(&Resource { kind: Resource::BROKER, name: String::new() }, &[]).await?;
        let names: BTreeSet<String> = settings.iter().map(|it| it.name.to_string()).collect();
        let names_any = names.iter().any(|name| name.starts_with("backup.re"));
        let mut findings = Findings { names_any, has_history: names.contains(COMPARE_ALL_SETTING), ..Findings::default() };
        for at in topics.into_iter().flat_map(Topic::partitions) {
            let is_tied = names.contains(&replicas_differ_setting(&at.topic, at.partition));
            findings.doubts.extend(is_tied.then(|| tie(&at)));
            findings.misread.extend((is_tied || names.contains(&read_again_setting(&at.topic, at.partition))).then_some(at));
        }
        Ok(findings)
    }

    /// The doubts that the leaders know of, also if no controller has recorded them. Retries.
    pub(crate) async fn doubts_of_leaders(&mut self, topics: impl IntoIterator<Item = &Topic>) -> Result<BTreeSet<String>> {
        let wanted: BTreeSet<TopicPartition> = topics.into_iter().flat_map(Topic::partitions).collect();
        self.retry(async |cluster| cluster.ask_leaders(&wanted).await).await
    }

    async fn ask_leaders(&mut self, wanted: &BTreeSet<TopicPartition>) -> Result<BTreeSet<String>> {
        let leaders = self.load_leaders(None).await?;
        let led = leaders.iter().filter(|(at, leader)| leader.broker >= 0 && wanted.contains(at) && !self.away.contains(at));
        let brokers: BTreeSet<i32> = led.map(|(_, leader)| leader.broker).collect();
        let mut doubts = BTreeSet::new();
        for broker in brokers {
            // The report of all partitions names each damaged replica, but may have no room for its places.
            for name in self.damage(broker, DamageOrder::List(None)).await?.replicas {
                let at = TopicPartition::new(&name.0.as_str().into(), name.1);
                if !wanted.contains(&at) {
                    continue;
                }
                for place in self.damage(broker, DamageOrder::List(Some(name))).await?.places {
                    if place.is_tie() {
                        doubts.insert(tie(&at));
                    } else if place.refusal.as_deref() == Some(NOT_RECORDED) {
                        doubts.insert(format!("records of {at} may be wrong: broker {broker} has a batch of another partition"));
                    }
                }
            }
        }
        Ok(doubts)
    }

    /// Kafka and releases without a scrubber report nothing.
    async fn damage(&mut self, broker: i32, order: DamageOrder) -> Result<DamageReport> {
        let answer = self.client.ask_async(Target::Broker(broker), &order.request()).await?.results.pop().unwrap_or_default();
        Failure::check(answer.error_code, answer.error_message.as_ref(), || format!("the damage of broker {broker}"))?;
        if is_crowded(&answer.configs) {
            return Err("the settings of all brokers have no room for findings of damage; delete some".into());
        }
        if answer.configs.is_empty() {
            return Ok(DamageReport::default());
        }
        Ok(DamageReport::decode(&answer.configs).ok_or_else(|| format!("broker {broker}'s report of damage is unreadable"))?)
    }
}
