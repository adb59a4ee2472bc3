//! [`Cluster`]: a client that remembers the leaders of partitions. Its methods try once, unless they say that they retry.

use crate::error::{Error, Result};
use crate::host;
use ottla_client::{Client, EARLIEST, Failure, LATEST, Retries, Target, TopicPartition};
use ottla_core::api::backup::BackupOrder;
use ottla_core::api::import::IMPORT_CLIENT_ID;
use ottla_core::protocol::messages::describe_configs::response::Configs;
use ottla_core::protocol::{ErrorCode, Uuid};
use ottla_tools::cli::Reach;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

/// The client gives up on a frozen broker after this time, and looks for the next leader.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

pub(crate) type Offsets = BTreeMap<TopicPartition, i64>;
/// The first offset and the end of each partition.
pub(crate) type Extents = BTreeMap<TopicPartition, Range<i64>>;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Leader {
    /// -1 for none.
    pub broker: i32,
    pub epoch: i32,
    pub topic_id: Uuid,
}

#[derive(Debug)]
pub(crate) struct Cluster {
    pub client: Client,
    /// The partitions that a backup does without, because they have no leader.
    pub away: BTreeSet<TopicPartition>,
    /// The ids of the command's copies. Another topic with such a name has no leader.
    pub copy_ids: BTreeMap<String, String>,
    leaders: BTreeMap<TopicPartition, Leader>,
}

/// An error after which [`Cluster::retry`] tries again.
pub(crate) fn passing(about: impl std::fmt::Display) -> Error {
    Failure::of(ErrorCode::LeaderNotAvailable, about).into()
}

impl Cluster {
    pub(crate) fn new(client: Client) -> Cluster {
        let client = host::connect(client.with_request_timeout(REQUEST_TIMEOUT));
        Cluster { client, away: BTreeSet::new(), copy_ids: BTreeMap::new(), leaders: BTreeMap::new() }
    }

    /// The cluster that a command imports into.
    pub(crate) fn target(reach: &Reach) -> Cluster {
        Cluster::new(reach.client().named(IMPORT_CLIENT_ID))
    }

    /// Repeats `attempt` with fresh leaders while its error may pass, up to the client's patience.
    pub(crate) async fn retry<T>(&mut self, mut attempt: impl AsyncFnMut(&mut Cluster) -> Result<T>) -> Result<T> {
        let mut retries = Retries::new(&self.client, self.client.patience());
        loop {
            match attempt(self).await {
                Err(Error::Cluster(failure)) if failure.may_pass() && retries.wait_async(&failure).await => self.forget_leaders(),
                outcome => return outcome,
            }
        }
    }

    pub(crate) fn forget_leaders(&mut self) {
        self.leaders.clear();
    }

    /// Asks for the leaders of these topics, or of all. A topic that does not exist has none.
    pub(crate) async fn load_leaders(&mut self, topics: Option<&[&str]>) -> Result<BTreeMap<TopicPartition, Leader>> {
        let mut found = BTreeMap::new();
        for topic in self.client.metadata_async(topics).await?.topics {
            let name = topic.name.unwrap_or_default();
            for one in topic.partitions {
                let leader = Leader { broker: one.leader_id, epoch: one.leader_epoch, topic_id: topic.topic_id };
                found.insert(TopicPartition::new(&name, one.partition_index), leader);
            }
        }
        self.leaders.extend(found.clone());
        Ok(found)
    }

    pub(crate) async fn leader(&mut self, at: &TopicPartition) -> Result<Leader> {
        if !self.leaders.contains_key(at) {
            self.load_leaders(Some(&[at.topic.as_str()])).await?;
        }
        let leader = *self.leaders.get(at).ok_or_else(|| Failure::of(ErrorCode::UnknownTopicOrPartition, at))?;
        if self.copy_ids.get(at.topic.as_str()).is_some_and(|id| *id != leader.topic_id.to_string()) {
            // It may pass: the broker may still know an earlier topic.
            let message = Some("another topic has replaced the copy".to_owned());
            return Err(Failure::Told { code: ErrorCode::UnknownTopicId, message, about: at.to_string() }.into());
        }
        if leader.broker < 0 { Err(passing(at)) } else { Ok(leader) }
    }

    /// The offset of each partition at `EARLIEST` or `LATEST`.
    pub(crate) async fn offsets(&mut self, partitions: &[TopicPartition], time: i64) -> Result<Offsets> {
        let (mut led, mut offsets) = (BTreeMap::<i32, Vec<TopicPartition>>::new(), Offsets::new());
        for at in partitions {
            led.entry(self.leader(at).await?.broker).or_default().push(at.clone());
        }
        for (broker, partitions) in led {
            let mut places = self.client.places_at_async(broker, &partitions, time).await?;
            for at in partitions {
                let place = places.remove(&at).ok_or_else(|| Failure::unmentioned(&at))??;
                if place.offset < 0 {
                    return Err(passing(at));
                }
                offsets.insert(at, place.offset);
            }
        }
        Ok(offsets)
    }

    pub(crate) async fn extents(&mut self, partitions: &[TopicPartition]) -> Result<Extents> {
        let starts = self.offsets(partitions, EARLIEST).await?;
        Ok(extents(starts, &self.offsets(partitions, LATEST).await?))
    }

    pub(crate) async fn extent(&mut self, at: &TopicPartition) -> Result<Range<i64>> {
        Ok(self.extents(std::slice::from_ref(at)).await?[at].clone())
    }

    /// The ids of the running brokers.
    pub(crate) async fn brokers(&mut self) -> Result<Vec<i32>> {
        Ok(self.client.metadata_async(Some(&[])).await?.brokers.iter().map(|broker| broker.node_id).collect())
    }

    /// Gives an order to an Ottla broker, and returns the rows of its answer.
    pub(crate) async fn order(&mut self, broker: Target, order: BackupOrder) -> Result<Vec<Configs>> {
        let mut answer = self.client.ask_async(broker, &order.request()).await?.results.pop().unwrap_or_default();
        if answer.error_code == ErrorCode::ClusterAuthorizationFailed.code() {
            let other_way = if order == BackupOrder::Credentials { ", or leave the users out with --without-users" } else { "" };
            return Err(format!(
                "this needs a super user: log in with --command-config as a user that super.users names{other_way}"
            )
            .into());
        }
        Failure::check(answer.error_code, answer.error_message.as_ref(), || "the cluster".to_owned())?;
        if answer.configs.is_empty() {
            return Err(
                "--bootstrap-server must name an Ottla cluster of this release; it names Kafka or an older release".into()
            );
        }
        Ok(answer.configs.split_off(1))
    }

    /// Fails unless this is Ottla, and the client is a super user. Retries.
    pub(crate) async fn require_super_user(&mut self) -> Result<()> {
        self.retry(async |cluster| cluster.order(Target::Any, BackupOrder::Check).await).await.map(drop)
    }
}

/// Pairs the starts and the ends of the same partitions.
pub(crate) fn extents(starts: Offsets, ends: &Offsets) -> Extents {
    starts.into_iter().zip(ends.values()).map(|((at, start), end)| (at, start.min(*end)..*end)).collect()
}
