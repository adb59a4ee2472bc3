//! [`ByTopic`] is a small map whose keys are topic names, in sorted order. It holds a group's committed offsets for each topic.
//!
//! `ByTopic`, a map keyed by topic name, is a sorted vector to save memory: most groups read one topic, and a coordinator may
//! have 100,000 groups. A `SortedMap` would allocate room for four topics at once.
//! A look-up costs O(log n), and adding or removing a topic costs O(n).

use crate::protocol::Text;

/// Values by topic name.
#[derive(Debug, Default, PartialEq)]
pub struct ByTopic<T>(Vec<(Text, T)>);

impl<T: Default> ByTopic<T> {
    fn place(&self, topic: &str) -> Result<usize, usize> {
        self.0.binary_search_by(|(name, _)| (**name).cmp(topic))
    }

    /// The value of a topic.
    pub fn get(&self, topic: &str) -> Option<&T> {
        self.place(topic).ok().map(|at| &self.0[at].1)
    }

    /// The value of a topic, to change it.
    pub fn get_mut(&mut self, topic: &str) -> Option<&mut T> {
        self.place(topic).ok().map(|at| &mut self.0[at].1)
    }

    /// The value of a topic. A new topic gets the default.
    pub fn or_default(&mut self, topic: Text) -> &mut T {
        let at = self.place(&topic).unwrap_or_else(|at| {
            if self.0.is_empty() {
                self.0.reserve_exact(1);
            }
            self.0.insert(at, (topic, T::default()));
            at
        });
        &mut self.0[at].1
    }

    /// Removes a topic.
    pub fn remove(&mut self, topic: &str) {
        if let Ok(at) = self.place(topic) {
            self.0.remove(at);
        }
    }

    /// All topics with their values.
    pub fn iter(&self) -> impl Iterator<Item = (&Text, &T)> {
        self.0.iter().map(|(name, value)| (name, value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topics_stay_in_order_and_the_first_one_takes_room_only_for_itself() {
        let mut counts = ByTopic::<u32>::default();
        *counts.or_default("b".into()) += 1;
        assert_eq!(counts.0.capacity(), 1);
        for topic in ["d", "a", "b", "c"] {
            *counts.or_default(topic.into()) += 1;
        }
        counts.remove("c");
        counts.remove("x");
        let all: Vec<(&str, u32)> = counts.iter().map(|(name, count)| (&**name, *count)).collect();
        assert_eq!((all, counts.get("c")), (vec![("a", 1), ("b", 2), ("d", 1)], None));
    }
}
