//! Finds a *cut*: an end for each partition and the offsets of all groups, with each transaction wholly before it or not committed.
//!
//! The brokers pause commits. The command waits until the decided ones have all their markers, and asks for the groups' offsets and
//! then for the ends. A pause may end early, so it proves nothing. The proof is that `__transaction_state` has no new commit, and that
//! no leader has changed. A restore aborts the transactions that are open at the cut.

use crate::cluster::{Cluster, Extents, Leader, Offsets, extents, passing};
use crate::error::Result;
use crate::groups::{Groups, Pending};
use crate::topics::Topic;
use ottla_client::{EARLIEST, LATEST, Target, TopicPartition};
use ottla_core::api::backup::BackupOrder;
use ottla_core::controller::{TRANSACTION_STATE, is_internal_topic};
use ottla_core::coordinator::CoordinatorRecord;
use ottla_core::coordinator::transaction::{State, decode_record};
use ottla_core::limits::COMMIT_PAUSE_MS_MAX;
use ottla_core::protocol::messages::list_transactions::ListTransactionsRequest;
use ottla_core::record::each_record;
use ottla_core::security::SCHEMAS_TOPIC;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

const MARKERS_POLL: Duration = Duration::from_millis(2);

#[derive(Debug)]
pub(super) struct Cut {
    pub extents: Extents,
    pub groups: Groups,
    pub time_ms: i64,
    /// The leaders and the ends of `__transaction_state` from before the cut, and those ends after it.
    leaders: BTreeMap<TopicPartition, Leader>,
    decisions: Extents,
}

impl Cut {
    /// Tries once. The cut is valid only after [`Cut::check_commits`] and [`Cut::check_leaders`].
    pub(super) fn take(cluster: &mut Cluster, topics: &[Topic]) -> Result<Cut> {
        let mut leaders = leaders(cluster, topics)?;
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
        let coordinators = logs.iter().map(|at| Ok(cluster.leader(at)?.broker)).collect::<Result<BTreeSet<i32>>>()?;
        let starts = cluster.offsets(&partitions, EARLIEST)?;
        // A broker holds the offsets of a share group back while it looks for a leader, which would use up the pause.
        let shares = if cluster.away.is_empty() { None } else { Some(cluster.groups(Pending::Ignore)?) };
        let cut = pause(cluster, &coordinators, COMMIT_PAUSE_MS_MAX).and_then(|()| {
            let before: Offsets = cluster.offsets(&logs, LATEST)?;
            coordinators.iter().try_for_each(|broker| await_markers(cluster, *broker))?;
            // With the ends first, a group could be past records that the backup lacks.
            let groups = cluster.groups_beside(Pending::Ignore, shares.as_ref())?;
            pause(cluster, &coordinators, COMMIT_PAUSE_MS_MAX)?;
            let mut ends = cluster.offsets(&partitions, LATEST)?;
            // The schemas come last, so that the backup has the schema of each record.
            let schemas: Vec<_> = partitions.iter().filter(|at| at.topic == SCHEMAS_TOPIC).cloned().collect();
            ends.extend(cluster.offsets(&schemas, LATEST)?);
            let decisions = extents(before, &cluster.offsets(&logs, LATEST)?);
            Ok(Cut { extents: extents(starts, &ends), groups, time_ms: ottla_system::datetime::now_ms(), leaders, decisions })
        });
        // The pause also ends by itself.
        let _ = pause(cluster, &coordinators, 0);
        cut
    }

    /// Fails if a coordinator may have decided a commit while the command took the cut.
    pub(super) fn check_commits(&self, cluster: &mut Cluster) -> Result<()> {
        for (at, offsets) in &self.decisions {
            let mut harmless = 0;
            for batch in cluster.batches(at, offsets.clone()) {
                let batch = batch?;
                each_record(&batch.bytes, &batch.header, |_, record| {
                    let record = CoordinatorRecord {
                        key: record.key.unwrap_or_default().to_vec(),
                        value: record.value.map(<[u8]>::to_vec),
                    };
                    let state = decode_record(&record).map(|(_, transaction)| transaction.map(|it| it.state));
                    harmless += i64::from(state.is_some_and(|state| state != Some(State::PrepareCommit)));
                    true
                });
            }
            // A record that compaction has removed may have been a commit, too.
            if harmless != offsets.end - offsets.start {
                return Err("a transaction was committed".into());
            }
        }
        Ok(())
    }

    /// Fails if a former leader may have answered for the cut.
    pub(super) fn check_leaders(&self, cluster: &mut Cluster, topics: &[Topic]) -> Result<()> {
        let mut leaders = leaders(cluster, topics)?;
        leaders.retain(|at, _| !cluster.away.contains(at));
        if leaders == self.leaders { Ok(()) } else { Err("a partition got a new leader".into()) }
    }
}

/// The leaders of these topics and of the coordinators' topics.
fn leaders(cluster: &mut Cluster, topics: &[Topic]) -> Result<BTreeMap<TopicPartition, Leader>> {
    let (names, mut all): (BTreeSet<&str>, _) =
        (topics.iter().map(|topic| topic.name.as_str()).collect(), cluster.load_leaders(None)?);
    all.retain(|at, _| is_internal_topic(&at.topic) || names.contains(at.topic.as_str()));
    Ok(all)
}

/// Asks every broker, even after one has failed.
fn pause(cluster: &mut Cluster, brokers: &BTreeSet<i32>, ms: u64) -> Result<()> {
    let answers: Vec<_> =
        brokers.iter().map(|broker| cluster.order(Target::Broker(*broker), BackupOrder::PauseCommits(ms))).collect();
    answers.into_iter().try_for_each(|answer| answer.map(drop))
}

/// Whether a transaction has a partition without a leader. It can't get all its markers, and spans that gap anyway.
fn is_stuck(cluster: &mut Cluster, id: &str) -> bool {
    !cluster.away.is_empty()
        && cluster.client.transaction(id).is_ok_and(|(_, described)| {
            let is_away = |topic, number: &i32| cluster.away.contains(&TopicPartition::new(topic, *number));
            described.topics.iter().any(|it| it.partitions.iter().any(|number| is_away(&it.topic, number)))
        })
}

fn await_markers(cluster: &mut Cluster, broker: i32) -> Result<()> {
    let request = ListTransactionsRequest { state_filters: vec![State::PrepareCommit.name().into()], ..Default::default() };
    let began = Instant::now();
    loop {
        let answer = cluster.client.ask(Target::Broker(broker), &request)?;
        ottla_client::Failure::check(answer.error_code, None, || format!("the transactions of broker {broker}"))?;
        let Some(waiting) = answer.transaction_states.iter().find(|it| !is_stuck(cluster, &it.transactional_id)) else {
            return Ok(());
        };
        if began.elapsed() > Duration::from_millis(COMMIT_PAUSE_MS_MAX / 2) {
            return Err(passing(format_args!("a partition of the transaction {}", waiting.transactional_id)));
        }
        std::thread::sleep(MARKERS_POLL);
    }
}
