//! What a sink stores, both as JSON: a [`Checkpoint`] in its target, and a [`State`] in the offsets topic.
//!
//! The target's checkpoint says where the task goes on. The state tells whether that checkpoint can be trusted: a task announces
//! each round in the state after it has read the round's records, and before it writes them. So a target can only have a round that
//! the state lacks if the cluster has gone back in time.

use super::inputs::Original;
use crate::Result;
use crate::offset_store::unreadable;
use crate::pipeline::RawRecord;
use ottla_client_core::TopicPartition;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};

const VERSION: u32 = 1;
/// Stands for the topic of dead letters among the keys of partitions.
pub(super) const REPLAY_KEY: &str = "replay";

/// `TOPIC:PARTITION`.
pub(super) fn key_of(at: &TopicPartition) -> String {
    format!("{}:{}", at.topic, at.partition)
}

pub(super) fn partition_of(key: &str) -> Option<TopicPartition> {
    let (topic, partition) = key.split_once(':')?;
    Some(TopicPartition::new(&topic.into(), partition.parse().ok()?))
}

/// A sink's position in one partition.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct Place {
    /// Empty if the place must be checked against the partition before its next use.
    pub(super) topic_id: String,
    /// That of the next record.
    pub(super) offset: i64,
    /// Offset and checksum of the furthest record that the target may have.
    pub(super) last: Option<(i64, u32)>,
    /// Of a sink that deletes by key: no tombstone that the target needs was compacted before this time.
    pub(super) current_ms: Option<i64>,
    /// A bit for each known partitioner that would have put one of its records elsewhere.
    #[serde(default)]
    pub(super) missed: u8,
}

impl Place {
    pub(super) fn new(topic_id: impl ToString, offset: i64) -> Place {
        Place { topic_id: topic_id.to_string(), offset, last: None, current_ms: None, missed: 0 }
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct Checkpoint {
    version: u32,
    pub(super) round: i64,
    /// Counts the writes of the round.
    pub(super) step: u32,
    pub(super) generation: u32,
    /// [`State::letters`] at the time of the write.
    pub(super) letters: u64,
    /// The number of dead letters that replays and resets have passed.
    pub(super) passed_letters: u64,
    pub(super) places: BTreeMap<String, Place>,
    /// The ids of the topics that have got more partitions after their first records. A reset keeps them.
    pub(super) grown: BTreeSet<String>,
    /// For each topic that has repeated its offsets, the generation in which it last did so. A reset keeps them.
    pub(super) incarnations: BTreeMap<String, u32>,
}

impl Default for Checkpoint {
    fn default() -> Checkpoint {
        let (places, grown, incarnations) = Default::default();
        Checkpoint {
            version: VERSION,
            round: 0,
            step: 0,
            generation: 0,
            letters: 0,
            passed_letters: 0,
            places,
            grown,
            incarnations,
        }
    }
}

impl Checkpoint {
    pub(super) fn parse(text: &str) -> Option<Checkpoint> {
        let is_valid = |place: &Place| place.offset >= 0 && place.last.is_none_or(|(offset, _)| (0..i64::MAX).contains(&offset));
        serde_json::from_str(text).ok().filter(|it: &Checkpoint| it.version == VERSION && it.places.values().all(is_valid))
    }

    pub(super) fn text(&self) -> String {
        serde_json::to_string(self).expect("its keys are strings")
    }

    pub(super) fn offset(&self, at: &TopicPartition) -> Option<i64> {
        self.places.get(&key_of(at)).map(|place| place.offset)
    }
}

#[derive(Default, Debug, Serialize, Deserialize)]
pub(super) struct State {
    /// The last announced round. Rounds follow the clock, so a restored cluster does not repeat those that it has lost.
    pub(super) round: i64,
    /// A checkpoint that the target has reached.
    pub(super) done: Option<Checkpoint>,
    /// The number of all dead letters so far.
    pub(super) letters: u64,
    /// How many of them the last order of a replay has missed. Negative if their topic had more.
    pub(super) missing_letters: i64,
    /// Offset and checksum of the records after `done` that have a dead letter. No task delivers them, or writes another one.
    pub(super) lettered: BTreeMap<String, BTreeSet<(i64, u32)>>,
    /// The exceptions: a replay has passed their letters, so a task delivers these records when it comes to them.
    #[serde(default)]
    pub(super) released: BTreeMap<String, BTreeSet<i64>>,
    /// The offsets that the group has last got, by the topic's id and the partition.
    pub(super) copied: BTreeMap<String, i64>,
    /// Whether a user has reset the offsets since the last start.
    pub(super) is_reset: bool,
    /// The offsets that a user has set or forgotten since then.
    pub(super) edits: BTreeMap<String, Option<Place>>,
    /// The end of the dead letters whose replay a user has ordered.
    pub(super) replay_end: Option<Place>,
}

impl State {
    pub(super) fn read(stored: Option<Json>) -> Result<State> {
        stored.map_or(Ok(State::default()), |stored| serde_json::from_value(stored).map_err(|_| unreadable()))
    }

    pub(super) fn json(&self) -> Json {
        json!(self)
    }

    pub(super) fn is_released(&self, key: &str, offset: i64) -> bool {
        self.released.get(key).is_some_and(|all| all.contains(&offset))
    }

    pub(super) fn has_letter(&self, key: &str, offset: i64, raw: &RawRecord) -> bool {
        self.lettered.get(key).is_some_and(|all| all.contains(&(offset, raw.checksum())))
    }

    /// A letter must not overtake the records before its original. Returns whether that is still to come, and takes its place.
    pub(super) fn release(&mut self, Original { at, offset, raw }: &Original, position: &Checkpoint) -> bool {
        let is_ahead = position.offset(at).is_some_and(|next| next <= *offset) && self.has_letter(&key_of(at), *offset, raw);
        if is_ahead {
            self.released.entry(key_of(at)).or_default().insert(*offset);
        }
        is_ahead
    }

    pub(super) fn is_edited(&self) -> bool {
        self.is_reset || !self.edits.is_empty()
    }

    pub(super) fn apply_edits(&self, checkpoint: &mut Checkpoint) {
        if self.is_reset {
            checkpoint.places.clear();
        }
        for (key, edit) in &self.edits {
            checkpoint.places.remove(key);
            checkpoint.places.extend(edit.clone().map(|place| (key.clone(), place)));
        }
    }

    /// The position as far as the cluster knows it.
    pub(super) fn position(&self) -> Checkpoint {
        let mut checkpoint = self.done.clone().unwrap_or_default();
        self.apply_edits(&mut checkpoint);
        checkpoint
    }
}
