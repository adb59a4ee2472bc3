//! Stores the [`Progress`] of share groups, for the leaders of their partitions and for administrators.
//!
//! A leader replaces a state only if it names that state's stamp. This one rule refuses a deposed leader, a late message, and a
//! leader that has missed a reset of the offsets. For the same reason, a deletion of offsets leaves a state with a new stamp.
//! Clients never see that state, and it goes with its topic or its group.

use super::groups::{Group, Groups};
use super::{Answer, Turn, known_topics, share};
use crate::controller::{ClusterState, TopicState};
use crate::coordinator::{Caller, CoordinatorRecord};
use crate::ids::LogId;
use crate::limits::{COORDINATOR_BATCH_BYTES_MAX, EXPIRY_BYTES_PER_TURN};
use crate::mutant::Mutant;
use crate::protocol::{ErrorCode, Text};
use crate::sorted::{SortedMap, SortedSet};
use ottla_base::share_progress::{Progress, ProgressRecord, Standing};

/// A question about the progress of a share group.
#[derive(Clone, Debug)]
pub struct ProgressQuestion {
    #[doc(hidden)]
    pub group: Text,
    #[doc(hidden)]
    pub action: ProgressAction,
}

/// States by the log of their partition.
pub type ProgressByLog = SortedMap<LogId, Progress>;

#[derive(Clone, Debug)]
#[doc(hidden)]
pub enum ProgressAction {
    /// The answer has the state. A new partition has one that begins at 0.
    Load(LogId),
    /// Replaces the state that has the stamp `expected`.
    Store { log_id: LogId, expected: u64, progress: Progress },
    /// The answer has all states, also of new partitions, and a negative start for the other partitions of subscribed topics.
    List,
    /// Sets start offsets. The answer has the new states.
    Alter(SortedMap<LogId, i64>),
    /// The answer has the deleted states.
    Delete(Vec<LogId>),
}

/// The leader epoch of a hidden state, such as the one that a deletion leaves.
const DELETED: i32 = -2;

static NONE: ProgressByLog = ProgressByLog::new();

pub(super) fn decide(groups: &Groups, turn: &mut Turn<'_>, caller: Caller, question: ProgressQuestion) {
    match act(groups, turn, &question.group, question.action) {
        Ok(states) => turn.answer(caller, Answer::Progress(states)),
        Err(error) => turn.refuse(caller, error),
    }
}

fn act(groups: &Groups, turn: &mut Turn<'_>, id: &Text, action: ProgressAction) -> Result<ProgressByLog, ErrorCode> {
    let (stored, cluster) = (groups.progress(id), turn.context.cluster);
    let copy = |log_id: LogId| Some((log_id, stored.get(&log_id)?.clone()));
    match action {
        ProgressAction::Load(log_id) => {
            check_use(groups, turn, id, log_id)?;
            Ok(core::iter::once(copy(log_id).unwrap_or((log_id, Progress::at(0)))).collect())
        }
        ProgressAction::Store { log_id, expected, progress } => {
            let stamp = stamp_of(stored, log_id);
            if stamp == expected || turn.context.mutant.is(Mutant::StaleProgressStored) {
                check_use(groups, turn, id, log_id)?;
                write(turn, id, log_id, Some(&progress));
            } else if stamp != progress.stamp {
                return Err(ErrorCode::FencedStateEpoch);
            }
            Ok(ProgressByLog::new())
        }
        ProgressAction::List => {
            let topics =
                groups.share(id).into_iter().flat_map(|group| cluster.topics().filter(|topic| group.subscribes(&topic.name)));
            let mut all: ProgressByLog =
                stored.keys().copied().filter(|log_id| is_listed(stored, *log_id)).filter_map(copy).collect();
            all.extend(new_partitions(groups, cluster, id, cluster.topics()));
            if !groups.may_hold_locks(id) {
                let locked =
                    all.values_mut().flat_map(|one| &mut one.unfinished).filter(|range| range.standing == Standing::Locked);
                locked.for_each(|range| range.standing = Standing::Available);
            }
            for partition in topics.flat_map(|topic| &topic.partitions) {
                all.entry(partition.log_id).or_insert(Progress::at(-1));
            }
            Ok(all)
        }
        ProgressAction::Alter(starts) => {
            check_size(id, starts.len())?;
            if groups.groups.contains_key(id) {
                check_empty(groups, id)?
            } else {
                share::ShareGroup::create(groups, turn, id).map_err(|refusal| refusal.error)?
            }
            let topics = topics_of(cluster, starts.keys());
            known_topics::meet(groups, turn, id, topics.iter().copied());
            known_topics::remember(turn, id, stored, topics.iter().map(|topic| topic.name.as_str()));
            let kept = if turn.context.mutant.is(Mutant::ShareResetOnlyForward) { stored } else { &NONE };
            let new: ProgressByLog = starts
                .into_iter()
                .map(|(log_id, start)| (log_id, kept.get(&log_id).map_or(start, |old| old.end.max(start))))
                .map(|(log_id, start)| (log_id, Progress::reset(start, turn.context.random)))
                .collect();
            new.iter().for_each(|(log_id, progress)| write(turn, id, *log_id, Some(progress)));
            Ok(new)
        }
        ProgressAction::Delete(logs) => {
            check_empty(groups, id)?;
            let topics = topics_of(cluster, logs.iter());
            let listed = logs.into_iter().filter(|log_id| is_listed(stored, *log_id)).filter_map(copy);
            let deleted: ProgressByLog = listed.chain(new_partitions(groups, cluster, id, topics.iter().copied())).collect();
            check_size(id, deleted.len())?;
            topics.iter().for_each(|topic| known_topics::forget(turn, id, stored, &topic.name));
            let fence = hidden(turn.context.random | 1);
            deleted.keys().for_each(|log_id| write(turn, id, *log_id, Some(&fence)));
            Ok(deleted)
        }
    }
}

/// The topics of these logs, each once.
fn topics_of<'a, 'b>(cluster: &'a ClusterState, logs: impl Iterator<Item = &'b LogId>) -> Vec<&'a TopicState> {
    let ids: SortedSet<_> = logs.filter_map(|log_id| Some(cluster.partition_of(*log_id)?.0)).collect();
    ids.into_iter().filter_map(|id| cluster.topic_by_id(id)).collect()
}

/// The partitions of these topics that are new to the group, and have no stored state yet.
fn new_partitions<'a>(
    groups: &Groups,
    cluster: &ClusterState,
    id: &str,
    topics: impl Iterator<Item = &'a TopicState>,
) -> ProgressByLog {
    let is_known = known_topics::known(groups, cluster, id);
    let logs = topics.filter(|topic| is_known(topic)).flat_map(|topic| &topic.partitions).map(|partition| partition.log_id);
    logs.filter(|log_id| !groups.progress(id).contains_key(log_id)).map(|log_id| (log_id, Progress::at(0))).collect()
}

/// A state without a start, which clients don't see.
pub(super) fn hidden(stamp: u64) -> Progress {
    Progress::at(-1).stamped(stamp, DELETED)
}

fn stamp_of(stored: &ProgressByLog, log_id: LogId) -> u64 {
    stored.get(&log_id).map_or(0, |present| present.stamp)
}

/// Whether the partition has a state that clients see.
pub(super) fn is_listed(stored: &ProgressByLog, log_id: LogId) -> bool {
    stored.get(&log_id).is_some_and(|present| present.leader_epoch != DELETED)
}

/// A partition gets its first state only while a member subscribes to its topic. So a late fetch revives no deleted offsets.
fn check_use(groups: &Groups, turn: &Turn<'_>, id: &str, log_id: LogId) -> Result<(), ErrorCode> {
    if is_listed(groups.progress(id), log_id) {
        return Ok(());
    }
    let cluster = turn.context.cluster;
    let topic = cluster.partition_of(log_id).and_then(|(topic, _)| cluster.topic_by_id(topic));
    // The metadata of this broker or of the leader is behind, so the client must get an error that allows a retry.
    let topic = topic.ok_or(ErrorCode::FencedStateEpoch)?;
    let is_subscribed = groups.share(id).is_some_and(|group| group.subscribes(&topic.name));
    if is_subscribed { Ok(()) } else { Err(ErrorCode::GroupIdNotFound) }
}

fn check_empty(groups: &Groups, id: &str) -> Result<(), ErrorCode> {
    if groups.share(id).ok_or(ErrorCode::GroupIdNotFound)?.is_empty() { Ok(()) } else { Err(ErrorCode::NonEmptyGroup) }
}

/// Each key repeats the group's id, so a small request could build a huge batch before the runtime refuses it.
fn check_size(id: &str, records: usize) -> Result<(), ErrorCode> {
    if id.len().saturating_mul(records) > COORDINATOR_BATCH_BYTES_MAX { Err(ErrorCode::RecordListTooLarge) } else { Ok(()) }
}

/// Writes a state, or its tombstone.
pub(super) fn write(turn: &mut Turn<'_>, id: &str, log_id: LogId, progress: Option<&Progress>) {
    turn.write_encoded(CoordinatorRecord { key: ProgressRecord::key(id, log_id), value: progress.map(Progress::encode) });
}

/// The group's last subscriber of these topics has gone. As in Kafka, their partitions stay in the group until an administrator
/// deletes the offsets, so those that nobody has fetched get a state. It has a start only in a new partition.
///
/// That state keeps the stamp, so it refuses no leader's first write. It only affects listings, so a full turn omits it.
pub(super) fn keep_listed<'a>(turn: &mut Turn<'_>, id: &str, stored: &ProgressByLog, topics: impl Iterator<Item = &'a Text>) {
    let (cluster, names): (_, Vec<&str>) = (turn.context.cluster, topics.map(Text::as_str).collect());
    known_topics::remember(turn, id, stored, names.iter().copied());
    let partitions = names.into_iter().filter_map(|name| cluster.topic(name)).flat_map(|topic| &topic.partitions);
    for partition in partitions.filter(|partition| !is_listed(stored, partition.log_id)) {
        if turn.bytes() >= EXPIRY_BYTES_PER_TURN {
            return;
        }
        let start = if stored.contains_key(&partition.log_id) { -1 } else { 0 };
        write(turn, id, partition.log_id, Some(&Progress::at(start).stamped(stamp_of(stored, partition.log_id), 0)));
    }
}

/// Removes the states of deleted topics. Returns whether the turn had room for all tombstones.
pub(super) fn expire(turn: &mut Turn<'_>, id: &str, group: &Group) -> bool {
    let cluster = turn.context.cluster;
    // A higher log id belongs to a topic that this broker has not heard of yet.
    for log_id in group.progress.keys().filter(|log_id| **log_id < cluster.next_log() && cluster.partition_of(**log_id).is_none())
    {
        if turn.bytes() >= EXPIRY_BYTES_PER_TURN {
            return false;
        }
        write(turn, id, *log_id, None);
    }
    true
}

impl Groups {
    /// The progress of a share group.
    #[must_use]
    pub fn progress(&self, group: &str) -> &ProgressByLog {
        self.groups.get(group).map_or(&NONE, |group| &group.progress)
    }

    /// Whether a share group has members. Otherwise its stored locks are those of a dead leader, which no fetch has cleared.
    #[doc(hidden)]
    pub fn may_hold_locks(&self, group: &str) -> bool {
        self.share(group).is_some_and(|group| !group.is_empty())
    }

    /// The progress of all share groups.
    #[doc(hidden)]
    pub fn all_progress(&self) -> impl Iterator<Item = (&Text, LogId, &Progress)> {
        self.groups.iter().flat_map(|(id, group)| group.progress.iter().map(move |(log_id, progress)| (id, *log_id, progress)))
    }
}
