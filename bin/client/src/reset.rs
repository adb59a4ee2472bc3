//! Chooses new committed offsets for a group, or start offsets for a share group. Nothing changes until the caller stores them.
//!
//! A reset keeps a group's new offset between the partition's log start offset and log end offset. The exception is a reset to
//! the current offset ([`Goal::Current`]), which leaves a committed offset unchanged even outside that range.

use super::{Client, Committed, EARLIEST, Failure, LATEST, TopicPartition};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// Where a group should continue.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Goal {
    /// At the first record.
    Earliest,
    /// At the end.
    Latest,
    /// Where it is; at the end, if it has no committed offset.
    Current,
    /// At this offset.
    Offset(i64),
    /// So many records further, or back if negative.
    ShiftBy(i64),
    /// At the first record with this timestamp or a later one; at the end, if there is none. Milliseconds since 1970.
    Time(i64),
}

/// Why the new offset is not the one that was asked for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Adjusted {
    /// This offset is after the end.
    TooHigh(i64),
    /// This offset is before the first record.
    TooLow(i64),
    /// No record has this timestamp or a later one.
    AfterLastRecord,
}

/// The change in one partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Move {
    /// The committed offset.
    pub now: Option<i64>,
    /// The new one.
    pub then: i64,
    /// Records between both; negative if the group reads them again. `None` without a committed offset.
    pub skipped: Option<i64>,
    /// If the new offset is another one than was asked for.
    pub adjusted: Option<Adjusted>,
}

/// The offsets of a partition that a goal depends on.
#[derive(Clone, Copy, Debug)]
struct Facts {
    committed: Option<i64>,
    start: i64,
    end: i64,
    /// The answer to [`Goal::Time`]; -1 if there is none.
    at_time: i64,
}

impl Goal {
    /// `None`: the partition needs a committed offset for this goal.
    fn choose(self, facts: Facts) -> Option<Move> {
        let Facts { committed, start, end, at_time } = facts;
        let wish = match self {
            Goal::Earliest => start,
            Goal::Latest => end,
            Goal::Current => committed.unwrap_or(end),
            Goal::Offset(offset) => offset,
            Goal::ShiftBy(count) => committed?.saturating_add(count),
            Goal::Time(_) if at_time < 0 => end,
            Goal::Time(_) => at_time,
        };
        let is_kept = self == Goal::Current && committed.is_some();
        let then = if is_kept { wish } else { wish.clamp(start, end.max(start)) };
        let adjusted = if matches!(self, Goal::Time(_)) && at_time < 0 {
            Some(Adjusted::AfterLastRecord)
        } else if wish > then {
            Some(Adjusted::TooHigh(wish))
        } else {
            (wish < then).then_some(Adjusted::TooLow(wish))
        };
        let skipped = committed.map(|now| then - if is_kept { then } else { now.clamp(start, end.max(start)) });
        Some(Move { now: committed, then, skipped, adjusted })
    }
}

/// Why there is no plan.
#[derive(Debug)]
pub enum NoPlan {
    /// The cluster does not say what the plan needs.
    Failure(Failure),
    /// The group has no committed offset in this partition, so that nothing can be shifted.
    NoOffset(TopicPartition),
    /// The file with the offsets can't be read.
    File(String),
}

impl From<Failure> for NoPlan {
    fn from(failure: Failure) -> NoPlan {
        NoPlan::Failure(failure)
    }
}

impl fmt::Display for NoPlan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NoPlan::Failure(failure) => failure.fmt(f),
            NoPlan::File(sentence) => f.write_str(sentence),
            NoPlan::NoOffset(TopicPartition { topic, partition }) => {
                write!(f, "Cannot shift offset for partition {topic}-{partition} since there is no current committed offset")
            }
        }
    }
}

/// The changes that lead to the goals.
pub fn plan(
    client: &mut Client,
    group: &str,
    goals: &BTreeMap<TopicPartition, Goal>,
) -> Result<BTreeMap<TopicPartition, Move>, NoPlan> {
    let committed = client.committed(group, None)?;
    plan_from(client, goals, |at| committed.get(at).map(|committed| committed.offset))
}

/// The changes that lead a share group to the goals. Its start offsets take the place of committed offsets.
pub fn plan_share(
    client: &mut Client,
    group: &str,
    mut goals: BTreeMap<TopicPartition, Goal>,
) -> Result<BTreeMap<TopicPartition, Move>, NoPlan> {
    let offsets = client.share_offsets(group)?;
    // An error can hide a partition's start offset. `Goal::Current` must not skip the waiting records of that partition.
    goals.retain(|at, goal| *goal != Goal::Current || offsets.get(at).is_none_or(|offset| offset.start.is_some()));
    plan_from(client, &goals, |at| offsets.get(at)?.start)
}

fn plan_from(
    client: &mut Client,
    goals: &BTreeMap<TopicPartition, Goal>,
    current: impl Fn(&TopicPartition) -> Option<i64>,
) -> Result<BTreeMap<TopicPartition, Move>, NoPlan> {
    let partitions: BTreeSet<TopicPartition> = goals.keys().cloned().collect();
    let mut ask = |partitions: &BTreeSet<TopicPartition>, time| -> Result<BTreeMap<TopicPartition, i64>, Failure> {
        client.log_offsets(partitions, time)?.into_iter().map(|(at, offset)| Ok((at, offset?))).collect()
    };
    let (start, end) = (ask(&partitions, EARLIEST)?, ask(&partitions, LATEST)?);
    let mut by_time: BTreeMap<i64, BTreeSet<TopicPartition>> = BTreeMap::new();
    for (at, goal) in goals {
        if let Goal::Time(time) = goal {
            by_time.entry(*time).or_default().insert(at.clone());
        }
    }
    let mut at_time = BTreeMap::new();
    for (time, partitions) in by_time {
        at_time.extend(ask(&partitions, time)?);
    }
    let choose = |(at, goal): (&TopicPartition, &Goal)| {
        let facts =
            Facts { committed: current(at), start: start[at], end: end[at], at_time: at_time.get(at).copied().unwrap_or(-1) };
        let change = goal.choose(facts).ok_or_else(|| NoPlan::NoOffset(at.clone()))?;
        Ok((at.clone(), change))
    };
    goals.iter().map(choose).collect()
}

/// The new offsets, to commit them.
pub fn offsets(plan: &BTreeMap<TopicPartition, Move>) -> BTreeMap<TopicPartition, Committed> {
    plan.iter().map(|(at, change)| (at.clone(), Committed { offset: change.then, leader_epoch: -1 })).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The log has the records 10 to 19, and the record 15 is the first one of the time.
    fn check(goal: Goal, committed: Option<i64>, expected: Option<(i64, Option<i64>, Option<Adjusted>)>) {
        let change = goal.choose(Facts { committed, start: 10, end: 20, at_time: 15 });
        let expected = expected.map(|(then, skipped, adjusted)| Move { now: committed, then, skipped, adjusted });
        assert_eq!(change, expected, "{goal:?} from {committed:?}");
    }

    #[test]
    fn a_group_reads_records_again_or_skips_them() {
        check(Goal::Earliest, Some(13), Some((10, Some(-3), None)));
        check(Goal::Latest, Some(13), Some((20, Some(7), None)));
        check(Goal::Latest, None, Some((20, None, None)));
        check(Goal::Current, Some(13), Some((13, Some(0), None)));
        check(Goal::Current, None, Some((20, None, None)));
        check(Goal::Time(1), Some(13), Some((15, Some(2), None)));
        check(Goal::Offset(11), Some(13), Some((11, Some(-2), None)));
        check(Goal::ShiftBy(-2), Some(13), Some((11, Some(-2), None)));
        check(Goal::ShiftBy(-2), None, None);
    }

    #[test]
    fn the_new_offset_is_one_that_the_log_has() {
        check(Goal::Offset(21), Some(13), Some((20, Some(7), Some(Adjusted::TooHigh(21)))));
        check(Goal::Offset(3), Some(13), Some((10, Some(-3), Some(Adjusted::TooLow(3)))));
        check(Goal::ShiftBy(i64::MAX), Some(13), Some((20, Some(7), Some(Adjusted::TooHigh(i64::MAX)))));
        check(Goal::ShiftBy(-100), Some(13), Some((10, Some(-3), Some(Adjusted::TooLow(-87)))));
        let late = Goal::Time(1).choose(Facts { committed: None, start: 10, end: 20, at_time: -1 });
        assert_eq!(late, Some(Move { now: None, then: 20, skipped: None, adjusted: Some(Adjusted::AfterLastRecord) }));
    }

    #[test]
    fn records_that_retention_deleted_are_not_skipped() {
        check(Goal::Earliest, Some(4), Some((10, Some(0), None)));
        check(Goal::Latest, Some(4), Some((20, Some(10), None)));
        check(Goal::Current, Some(4), Some((4, Some(0), None)));
    }
}
