//! Tracks the lives of each topic name. When a client deletes a topic and creates it again, a new life begins: another topic,
//! with another id and no old records.
//!
//! Simulated clients learn topic ids from Metadata responses. At most one topic with a given name may exist, not counting topics
//! that are being deleted. A name may get a new topic id only after a client has asked to delete the previous topic. Otherwise
//! the simulation fails with `lost-topic`.
//!
//! The behaviour follows KIP-516.

use crate::check::breach::{Breach, breach};
use ottla_core::ids::TopicId;

/// Whether a topic is deleted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum End {
    /// No client has asked for it.
    No,
    /// A client sent DeleteTopics. Its outcome is unknown.
    Doomed,
    /// A broker confirmed the deletion.
    Gone,
}

/// One topic from its creation to its deletion.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Life {
    /// Place in the plan's list of topics.
    pub(crate) topic: usize,
    /// Its id.
    pub(crate) id: TopicId,
    end: End,
}

/// All known lives, in the order of their discovery.
#[derive(Debug, Default)]
pub(crate) struct Lives {
    lives: Vec<Life>,
}

impl Lives {
    /// A broker named this id in Metadata. Returns the life that has it.
    pub(crate) fn seen(&mut self, topic: usize, id: TopicId) -> Result<usize, Breach> {
        if let Some(known) = self.lives.iter().position(|life| life.id == id) {
            return Ok(known);
        }
        if let Some(other) = self.lives.iter().find(|life| life.topic == topic && life.end == End::No) {
            return breach(
                "lost-topic",
                format!(
                    "A topic exists until a client deletes it, but topic {topic} has id {:x}, and no client deleted the one with id {:x}.",
                    id.0, other.id.0
                ),
            );
        }
        self.lives.push(Life { topic, id, end: End::No });
        Ok(self.lives.len() - 1)
    }

    /// All lives, by their numbers.
    pub(crate) fn all(&self) -> &[Life] {
        &self.lives
    }

    /// A life by its number.
    pub(crate) fn get(&self, life: usize) -> &Life {
        &self.lives[life]
    }

    /// The latest life of a topic, unless its deletion is known.
    pub(crate) fn current(&self, topic: usize) -> Option<usize> {
        self.lives.iter().rposition(|life| life.topic == topic).filter(|life| !self.is_gone(*life))
    }

    /// For each topic, whether it exists.
    pub(crate) fn are_there(&self, topics: usize) -> Vec<bool> {
        (0..topics).map(|topic| self.current(topic).is_some()).collect()
    }

    /// A client asked to delete it.
    pub(crate) fn doom(&mut self, life: usize) {
        if self.lives[life].end == End::No {
            self.lives[life].end = End::Doomed;
        }
    }

    /// A broker confirmed its deletion.
    pub(crate) fn bury(&mut self, life: usize) {
        self.lives[life].end = End::Gone;
    }

    /// The life with this topic id.
    pub(crate) fn by_id(&self, id: TopicId) -> Option<usize> {
        self.lives.iter().position(|life| life.id == id)
    }

    /// Whether a client asked to delete the topic with this id.
    pub(crate) fn may_be_gone(&self, id: TopicId) -> bool {
        self.by_id(id).is_none_or(|life| self.lives[life].end != End::No || self.is_gone(life))
    }

    /// Whether a broker confirmed its deletion, or a later life of its name proves it.
    pub(crate) fn is_gone(&self, life: usize) -> bool {
        let of = &self.lives[life];
        of.end == End::Gone || self.lives[life + 1..].iter().any(|later| later.topic == of.topic)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_id_needs_a_deletion() {
        let mut lives = Lives::default();
        assert_eq!(lives.seen(0, TopicId(7)), Ok(0));
        assert_eq!(lives.seen(0, TopicId(7)), Ok(0));
        assert_eq!(lives.seen(0, TopicId(8)).expect_err("it was not deleted").check, "lost-topic");
        lives.doom(0);
        assert_eq!((lives.current(0), lives.seen(0, TopicId(8))), (Some(0), Ok(1)));
        assert!(lives.is_gone(0) && lives.current(0) == Some(1));
        lives.bury(1);
        assert_eq!(lives.current(0), None);
        assert_eq!(lives.seen(0, TopicId(7)), Ok(0), "a broker that is behind still names it");
    }
}
