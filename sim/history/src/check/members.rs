//! Checks the members of consumer groups that the history names.
//!
//! - A member goes back only in a rebalance that moves the key. It then resumes at the committed offset or later.
//! - A group refuses a member's commit of a key after another member has committed that key in a later generation.
//!
//! The polls of transactions are left to `groups`, because a program rewinds by itself after an abort.

use super::facts::{Call, Facts};
use crate::op::{Action, Key, Offset, Type};
use crate::verdict::{Anomaly, Verdict};
use std::collections::BTreeMap;

const LAST_AGAIN: &str = "librdkafka may repeat the last record of a partition that it keeps in a rebalance";

/// The commits that did not fail, by group and key, in the order of their completions.
type Commits<'a> = BTreeMap<(&'a str, Key), Vec<(Offset, &'a Call<'a>)>>;

struct Member<'a> {
    group: &'a str,
    /// The index of the invocation of its subscription.
    subscribed: usize,
    /// The last offset that it read of each key.
    polled: BTreeMap<Key, Offset>,
    /// The keys that moved since it last read them, each with the invocation of the latest poll that said so.
    moved: BTreeMap<Key, usize>,
}

pub(super) fn check(facts: &Facts<'_>, verdict: &mut Verdict) {
    let mut commits = Commits::new();
    for call in facts.calls.iter().filter(|call| call.outcome != Type::Fail && !call.op.details().group.is_empty()) {
        let details = call.op.details();
        let offsets = if let Action::Commit(offsets) = &call.op.action { offsets } else { &details.offsets };
        offsets.iter().for_each(|(key, offset)| commits.entry((&details.group, *key)).or_default().push((*offset, call)));
    }
    commits.iter().for_each(|((group, key), commits)| check_generations(group, *key, commits, verdict));
    let mut members: BTreeMap<u64, Member<'_>> = BTreeMap::new();
    for call in &facts.calls {
        let (action, group) = (&call.op.action, call.op.details().group.as_str());
        if matches!(action, Action::Subscribe(_)) && call.outcome == Type::Ok && !group.is_empty() {
            members.insert(
                call.process,
                Member { group, subscribed: call.invoked, polled: BTreeMap::new(), moved: BTreeMap::new() },
            );
        } else if let (Action::Poll(_), Type::Ok, Some(member)) = (action, call.outcome, members.get_mut(&call.process)) {
            member.check_poll(facts, call, &commits, verdict);
        } else if matches!(action, Action::Subscribe(_) | Action::Assign(_) | Action::Poll(_) | Action::Txn(_)) {
            members.remove(&call.process);
        }
    }
}

impl Member<'_> {
    fn check_poll(&mut self, facts: &Facts<'_>, call: &Call<'_>, commits: &Commits<'_>, verdict: &mut Verdict) {
        let (group, rebalanced) = (self.group, &call.op.details().rebalanced);
        for read in facts.reads(call) {
            let (log, offset) = (&facts.logs[read.log], read.offset);
            let last = self.polled.insert(log.key, offset);
            let moved = self.moved.remove(&log.key).or_else(|| rebalanced.contains(&log.key).then_some(call.invoked));
            // Kafka deletes the offsets of a topic with the topic.
            if log.deleted.is_some() || last.is_some_and(|last| last < offset && log.between(last + 1, offset).is_empty()) {
                continue;
            }
            let step = || format!("A member of group {group} read offset {offset} of {} in {}", log.name(), call.name());
            if let (Some(last), None) = (last, moved) {
                if offset <= last {
                    let text = || format!("{}, after offset {last} and without a rebalance.", step());
                    verdict.add(Anomaly::GroupRewind, (offset == last).then_some(LAST_AGAIN), &text);
                }
                continue;
            }
            let commits = commits.get(&(group, log.key)).map_or(&[][..], Vec::as_slice);
            if let Some((lowest, commit)) = lowest_committed(commits, moved.unwrap_or(self.subscribed), call.index)
                && offset < lowest
            {
                let text = || format!("{}, but {} had committed offset {lowest}.", step(), commit.name());
                verdict.add(Anomaly::GroupRewind, None, &text);
            }
        }
        // The records of this poll may be from before the rebalance.
        self.moved.extend(rebalanced.iter().map(|key| (*key, call.invoked)));
    }
}

/// The lowest offset that may have been the committed one between two indexes of the history. `None` if there may have been none.
fn lowest_committed<'a>(commits: &[(Offset, &'a Call<'a>)], from: usize, to: usize) -> Option<(Offset, &'a Call<'a>)> {
    let settled = commits.iter().filter(|(_, commit)| commit.outcome == Type::Ok && commit.index < from);
    let latest = settled.map(|(_, commit)| commit.invoked).max()?;
    let possible = commits.iter().filter(|(_, commit)| commit.invoked < to && (commit.may_be_late() || commit.index >= latest));
    possible.copied().min_by_key(|(offset, _)| *offset)
}

fn check_generations(group: &str, key: Key, commits: &[(Offset, &Call<'_>)], verdict: &mut Verdict) {
    // The accepted commits that raised the highest generation.
    let mut newest: Vec<(u64, &Call<'_>)> = Vec::new();
    for (_, commit) in commits.iter().filter(|(_, commit)| commit.outcome == Type::Ok) {
        let Some(generation) = commit.op.details().generation else { continue };
        let earlier = &newest[..newest.partition_point(|(_, other)| other.index < commit.invoked)];
        if let Some((later, other)) = earlier.last().filter(|(later, _)| *later > generation) {
            let text = || {
                let (one, other) = (commit.name(), other.name());
                format!(
                    "Group {group} accepted {one} for key {key} in generation {generation}, after {other} in generation {later}."
                )
            };
            verdict.add(Anomaly::StaleCommit, None, &text);
        }
        if newest.last().is_none_or(|(highest, _)| *highest < generation) {
            newest.push((generation, commit));
        }
    }
}
