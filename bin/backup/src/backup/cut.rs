//! Finds a *cut*: an end for each partition and the offsets of all groups, with each transaction wholly before it or not committed.
//!
//! The brokers pause commits. The command waits until the decided ones have all their markers, and asks for the groups' offsets and
//! then for the ends. A pause may end early, so it proves nothing. The proof is that `__transaction_state` has no new commit, and that
//! no leader has changed. A restore aborts the transactions that are open at the cut.
//!
//! Kafka can't pause commits, and lists a decided one late. So there, a cut needs a moment in which no commit begins or ends.

use crate::cluster::{Cluster, Extents, Leader, Offsets, extents, passing};
use crate::error::Result;
use crate::groups::{Groups, Pending};
use crate::host;
use crate::mutant::Mutant;
use crate::topics::Topic;
use ottla_client::{EARLIEST, LATEST, Target, TopicPartition};
use ottla_core::api::backup::BackupOrder;
use ottla_core::controller::{TRANSACTION_STATE, is_internal_topic};
use ottla_core::coordinator::CoordinatorRecord;
use ottla_core::coordinator::transaction::{State, decode_record};
use ottla_core::limits::COMMIT_PAUSE_MS_MAX;
use ottla_core::protocol::ErrorCode;
use ottla_core::protocol::messages::describe_transactions::DescribeTransactionsRequest;
use ottla_core::protocol::messages::list_transactions::ListTransactionsRequest;
use ottla_core::record::each_record;
use ottla_core::security::SCHEMAS_TOPIC;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const MARKERS_POLL: Duration = Duration::from_millis(2);

#[derive(Debug)]
pub(crate) struct Cut {
    pub extents: Extents,
    pub groups: Groups,
    pub time_ms: i64,
    /// The leaders and the ends of `__transaction_state` from before the cut, and those ends after it.
    leaders: BTreeMap<TopicPartition, Leader>,
    decisions: Extents,
    is_of_ottla: bool,
    /// How long commits have had to wait.
    pub pause: Duration,
}

impl Cut {
    /// Tries once. The cut is valid only after [`Cut::check_commits`] and [`Cut::check_leaders`].
    pub(crate) async fn take(cluster: &mut Cluster, topics: &[Topic]) -> Result<Cut> {
        Cut::take_from(cluster, topics, true).await
    }

    /// The same for Ottla or Kafka.
    pub(crate) async fn take_from(cluster: &mut Cluster, topics: &[Topic], is_of_ottla: bool) -> Result<Cut> {
        let mut leaders = leaders(cluster, topics).await?;
        let is_same = |topic: &Topic| {
            let own =
                leaders.range(TopicPartition::new(&topic.name.as_str().into(), 0)..).take_while(|(at, _)| at.topic == topic.name);
            own.filter(|(_, leader)| leader.topic_id.to_string() == topic.id).count() == topic.partitions().count()
        };
        if let Some(topic) = topics.iter().find(|topic| !is_same(topic)) {
            return Err(format!("topic {} has changed", topic.name).into());
        }
        let partitions: Vec<_> = topics.iter().flat_map(Topic::partitions).filter(|at| !cluster.away.contains(at)).collect();
        leaders.retain(|at, _| !cluster.away.contains(at));
        let logs: Vec<_> = leaders.keys().filter(|at| at.topic == TRANSACTION_STATE).cloned().collect();
        let mut coordinators = BTreeSet::new();
        for at in &logs {
            coordinators.insert(cluster.leader(at).await?.broker);
        }
        let starts = cluster.offsets(&partitions, EARLIEST).await?;
        // A broker holds the offsets of a share group back while it looks for a leader, which would use up the pause.
        let shares = if cluster.away.is_empty() { None } else { Some(cluster.groups(Pending::Ignore).await?) };
        let (paused, began) = (if is_of_ottla { coordinators.clone() } else { BTreeSet::new() }, host::now());
        let cut = async {
            pause(cluster, &paused, COMMIT_PAUSE_MS_MAX).await?;
            let before: Offsets = cluster.offsets(&logs, LATEST).await?;
            for broker in &coordinators {
                await_markers(cluster, *broker).await?;
            }
            // With the ends first, a group could be past records that the backup lacks.
            let groups = cluster.groups_beside(Pending::Ignore, shares.as_ref()).await?;
            pause(cluster, &paused, COMMIT_PAUSE_MS_MAX).await?;
            let mut ends = cluster.offsets(&partitions, LATEST).await?;
            // The schemas come last, so that the backup has the schema of each record.
            let schemas: Vec<_> = partitions.iter().filter(|at| at.topic == SCHEMAS_TOPIC).cloned().collect();
            ends.extend(cluster.offsets(&schemas, LATEST).await?);
            for broker in coordinators.difference(&paused) {
                await_markers(cluster, *broker).await?;
            }
            let decisions = extents(before, &cluster.offsets(&logs, LATEST).await?);
            let pause = if paused.is_empty() { Duration::ZERO } else { host::since(began) };
            Ok(Cut { extents: extents(starts, &ends), groups, time_ms: host::unix_ms(), leaders, decisions, is_of_ottla, pause })
        };
        let cut = cut.await;
        // The pause also ends by itself.
        let _ = pause(cluster, &paused, 0).await;
        cut
    }

    /// Fails if a coordinator may have decided a commit while the command took the cut.
    pub(crate) async fn check_commits(&self, cluster: &mut Cluster) -> Result<()> {
        for (at, offsets) in &self.decisions {
            let (mut harmless, mut batches) = (0, cluster.batches(at, offsets.clone()));
            while let Some(batch) = batches.next().await? {
                each_record(&batch.bytes, &batch.header, |_, record| {
                    let record = CoordinatorRecord {
                        key: record.key.unwrap_or_default().to_vec(),
                        value: record.value.map(<[u8]>::to_vec),
                    };
                    let state = decode_record(&record).map(|(_, transaction)| transaction.map(|it| it.state));
                    harmless += i64::from(state.is_some_and(|state| {
                        state != Some(State::PrepareCommit) && (self.is_of_ottla || state != Some(State::CompleteCommit))
                    }));
                    true
                });
            }
            // A record that compaction has removed may have been a commit, too.
            if harmless != offsets.end - offsets.start && !Mutant::CutIgnoresCommits.is_on() {
                return Err("a transaction was committed".into());
            }
        }
        Ok(())
    }

    /// Fails if a former leader may have answered for the cut.
    pub(crate) async fn check_leaders(&self, cluster: &mut Cluster, topics: &[Topic]) -> Result<()> {
        let mut leaders = leaders(cluster, topics).await?;
        leaders.retain(|at, _| !cluster.away.contains(at));
        if leaders == self.leaders { Ok(()) } else { Err("a partition got a new leader".into()) }
    }
}

impl Cluster {
    /// Fails if Kafka would hide transactions from this user, so that a cut would only seem valid.
    pub(crate) async fn require_all_transactions(&mut self) -> Result<()> {
        let request = DescribeTransactionsRequest { transactional_ids: vec![format!("{:x}", host::random()?).into()] };
        let ids = self.client.ask_async(Target::Any, &request).await?.transaction_states.into_iter().map(|it| it.error_code);
        let topics = self.client.metadata_async(Some(&[TRANSACTION_STATE])).await?.topics.into_iter().map(|it| it.error_code);
        let denials = [ErrorCode::TransactionalIdAuthorizationFailed, ErrorCode::TopicAuthorizationFailed].map(ErrorCode::code);
        if ids.chain(topics).any(|code| denials.contains(&code)) {
            return Err(format!("a standby needs READ on {TRANSACTION_STATE}, and DESCRIBE on all transactional ids").into());
        }
        Ok(())
    }
}

/// The leaders of these topics and of the coordinators' topics.
async fn leaders(cluster: &mut Cluster, topics: &[Topic]) -> Result<BTreeMap<TopicPartition, Leader>> {
    let (names, mut all): (BTreeSet<&str>, _) =
        (topics.iter().map(|topic| topic.name.as_str()).collect(), cluster.load_leaders(None).await?);
    all.retain(|at, _| is_internal_topic(&at.topic) || names.contains(at.topic.as_str()));
    Ok(all)
}

/// Asks every broker, even after one has failed.
async fn pause(cluster: &mut Cluster, brokers: &BTreeSet<i32>, ms: u64) -> Result<()> {
    let ms = if Mutant::CutIgnoresCommits.is_on() { 0 } else { ms };
    let mut outcome = Ok(());
    for broker in brokers {
        outcome = outcome.and(cluster.order(Target::Broker(*broker), BackupOrder::PauseCommits(ms)).await.map(drop));
    }
    outcome
}

/// Whether a transaction has a partition without a leader. It can't get all its markers, and spans that gap anyway.
async fn is_stuck(cluster: &mut Cluster, id: &str) -> bool {
    !cluster.away.is_empty()
        && cluster.client.transaction_async(id).await.is_ok_and(|(_, described)| {
            let is_away = |topic, number: &i32| cluster.away.contains(&TopicPartition::new(topic, *number));
            described.topics.iter().any(|it| it.partitions.iter().any(|number| is_away(&it.topic, number)))
        })
}

async fn await_markers(cluster: &mut Cluster, broker: i32) -> Result<()> {
    let request = ListTransactionsRequest { state_filters: vec![State::PrepareCommit.name().into()], ..Default::default() };
    let began = host::now();
    loop {
        let answer = cluster.client.ask_async(Target::Broker(broker), &request).await?;
        ottla_client::Failure::check(answer.error_code, None, || format!("the transactions of broker {broker}"))?;
        let mut listed = answer.transaction_states.iter();
        let waiting = loop {
            let Some(next) = listed.next() else { return Ok(()) };
            if !is_stuck(cluster, &next.transactional_id).await {
                break next;
            }
        };
        if host::since(began) > Duration::from_millis(COMMIT_PAUSE_MS_MAX / 2) {
            return Err(passing(format_args!("a partition of the transaction {}", waiting.transactional_id)));
        }
        host::sleep(MARKERS_POLL).await;
    }
}
