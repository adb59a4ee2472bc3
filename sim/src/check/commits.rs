//! Checks that a group's committed offset changes only when the coordinator accepts a commit, the topic is deleted, or the offset
//! expires. Offsets may expire only in a group without members. The coordinator must reject commits from an old generation or
//! from a removed member. This is the simulator's invariant I13.
//!
//! A simulated client numbers its offset commits, and sends the number as the metadata of the offset. So the simulator recognizes
//! each commit in the answers to OffsetFetch, and in the committed records of `__consumer_offsets`. It checks those records at
//! the end of a run.

use super::breach::{Breach, breach};
use super::group_log::Recorded;
use super::history::Key;
use crate::lives::Lives;
use crate::wire::groups::{Committer, OffsetCommitted};
use ottla_core::ids::{TopicId, TopicPartition};
use ottla_core::protocol::Text;
use ottla_core::protocol::messages::stored::offset_commit_key::OffsetCommitKey;
use ottla_core::protocol::messages::stored::offset_commit_value::OffsetCommitValue;
use ottla_core::sorted::{SortedMap, SortedSet};

/// Kafka's codes for commits that the coordinator surely did not perform.
const REFUSED: [i16; 7] = [3, 22, 25, 27, 82, 100, 113];
const UNKNOWN_TOPIC: [i16; 2] = [3, 100];

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Outcome {
    Unknown,
    /// With the number of commits that clients had sent by then.
    Acked(usize),
    Refused(i16),
}

/// A commit of one offset.
#[derive(Debug)]
struct Commit {
    who: Committer,
    key: Key,
    offset: i64,
    outcome: Outcome,
}

/// All commits, by their numbers.
#[derive(Debug, Default)]
pub(crate) struct Commits {
    all: Vec<Commit>,
    /// Commits that a client found in an answer to OffsetFetch.
    found: SortedSet<usize>,
    /// Whether offsets may expire during the run.
    pub(crate) can_expire: bool,
}

/// The offsets of the groups of one log, in the order of its records.
#[derive(Debug, Default)]
pub(crate) struct Logged {
    commits: SortedSet<usize>,
    /// For each partition of a group: the highest number of a commit so far.
    newest: SortedMap<(Text, Key), usize>,
    /// For each group, topic and partition with an offset: the id of the topic.
    topics: SortedMap<(Text, Text, i32), TopicId>,
    /// The newest generation of each group that committed before the log had it.
    early: SortedMap<Text, i32>,
    /// The leader epoch of the last batch.
    epoch: i32,
}

impl Logged {
    /// A batch of this leader epoch follows. A new coordinator reuses the number of a generation that is not in the log.
    pub(super) fn enter(&mut self, epoch: i32) {
        if std::mem::replace(&mut self.epoch, epoch) != epoch {
            self.early.clear();
        }
    }

    /// A classic group ends, or changes its protocol.
    pub(super) fn ended(&mut self, group: &Text) {
        self.early.remove(group);
    }

    /// The log has a generation from here on. None of its members may have committed before.
    pub(super) fn recorded(&self, group: &Text, generation: i32) -> Result<(), Breach> {
        if self.early.get(group) != Some(&generation) {
            return Ok(());
        }
        breach(
            "I13",
            format!("Members commit after they got their partitions, but generation {generation} of {group} did so before."),
        )
    }
}

impl Commits {
    /// A client sends a commit. Returns the metadata for it.
    pub(crate) fn sending(&mut self, who: &Committer, key: Key, offset: i64) -> String {
        self.all.push(Commit { who: who.clone(), key, offset, outcome: Outcome::Unknown });
        (self.all.len() - 1).to_string()
    }

    /// The client got an answer to a commit with this metadata.
    pub(crate) fn answered(&mut self, metadata: &str, code: i16) {
        let sent = self.all.len();
        let Some(commit) = metadata.parse().ok().and_then(|number: usize| self.all.get_mut(number)) else { return };
        if code == 0 {
            commit.outcome = Outcome::Acked(sent);
        } else if REFUSED.contains(&code) {
            commit.outcome = Outcome::Refused(code);
        }
    }

    /// A client asked for the committed offset of a partition, and got this one.
    pub(crate) fn found(&mut self, group: &str, key: Key, answer: &OffsetCommitted) -> Result<(), Breach> {
        if answer.offset < 0 {
            return Ok(());
        }
        let number = answer.metadata.parse().unwrap_or(usize::MAX);
        self.found.insert(number);
        self.check(group, key, answer.offset, number).map(drop)
    }

    /// The commit with this number, which must be the one of this offset.
    fn check(&self, group: &str, key: Key, offset: i64, number: usize) -> Result<&Commit, Breach> {
        let commit = self.all.get(number);
        if let Some(commit) = commit.filter(|commit| *commit.who.group == *group && (commit.key, commit.offset) == (key, offset))
        {
            return Ok(commit);
        }
        breach(
            "I13",
            format!(
                "A committed offset is one that a client committed, but group {group} has offset {offset} for {key:?}, which should come from \
                 commit {number}: {commit:?}."
            ),
        )
    }

    /// The next record of an offset. `recorded` has the generations up to here.
    pub(super) fn record(
        &self,
        logged: &mut Logged,
        recorded: &Recorded,
        lives: &Lives,
        place: &OffsetCommitKey,
        value: Option<&OffsetCommitValue>,
    ) -> Result<(), Breach> {
        let OffsetCommitKey { group, topic, partition } = place;
        let slot = (group.clone(), topic.clone(), *partition);
        let Some(value) = value else {
            let has_members = recorded.has_members(group);
            let is_over = logged.topics.remove(&slot).is_none_or(|id| lives.may_be_gone(id));
            if is_over || (self.can_expire && !has_members) {
                return Ok(());
            }
            return breach(
                "I13",
                format!(
                    "An offset stays while its topic exists and its group has members, but group {group} lost that of {topic}-{partition} in {recorded:?}."
                ),
            );
        };
        let number = value.metadata.parse().unwrap_or(usize::MAX);
        let id = TopicId(value.topic_id.0);
        let Some(life) = lives.by_id(id) else {
            return breach("I13", format!("Group {group} has an offset for topic {id:?}, which no client knows."));
        };
        let key = Key { life, partition: *partition };
        let commit = self.check(group, key, value.offset, number)?;
        // A coordinator that is deposed while the commit waits names a topic that was deleted meanwhile. Its offsets are void anyway.
        if let Outcome::Refused(code) = commit.outcome
            && !(UNKNOWN_TOPIC.contains(&code) && lives.may_be_gone(id))
        {
            return breach(
                "I13",
                format!("A refused commit changes nothing, but {commit:?}, refused with error {code}, is in the log."),
            );
        }
        if !recorded.may_commit(&commit.who, TopicPartition { topic: id, partition: *partition }) {
            return breach(
                "I13",
                format!(
                    "Only members of the present generation commit offsets, but the group accepted {commit:?} in {recorded:?}."
                ),
            );
        }
        if !recorded.has_generation(group, commit.who.generation) {
            logged.early.insert(group.clone(), commit.who.generation);
        }
        let newest = logged.newest.entry((group.clone(), key)).or_insert(number);
        if matches!(commit.outcome, Outcome::Acked(sent) if sent <= *newest) {
            return breach(
                "I13",
                format!("An acknowledged commit comes before all later ones, but {commit:?} comes after commit {newest}."),
            );
        }
        *newest = number.max(*newest);
        logged.commits.insert(number);
        logged.topics.insert(slot, id);
        Ok(())
    }

    /// Every acknowledged commit is in the log, and every offset that a client found.
    pub(crate) fn finish(&self, logged: &[Logged]) -> Result<(), Breach> {
        for (number, commit) in self.all.iter().enumerate() {
            let how = match commit.outcome {
                Outcome::Acked(_) => "acknowledged",
                Outcome::Unknown | Outcome::Refused(_) if self.found.contains(&number) => "found by a client",
                Outcome::Unknown | Outcome::Refused(_) => continue,
            };
            if !logged.iter().any(|log| log.commits.contains(&number)) {
                return breach(
                    "I13",
                    format!("A committed offset is never lost, but commit {number}, {how}, is not in the log: {commit:?}."),
                );
            }
        }
        Ok(())
    }
}
