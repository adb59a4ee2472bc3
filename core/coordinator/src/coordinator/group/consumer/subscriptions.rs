//! [`Subscriptions`]: the topics that the members of a group want to read, by name and by regular expression.
//!
//! Members mostly have equal subscriptions, so the group stores each distinct subscription once. It also stores the topics that
//! each regular expression matched when the coordinator last looked (see `matching`).
//!
//! The subscriptions may name topics that do not exist. This file does not check that.

use crate::protocol::Text;
use crate::sorted::SortedMap;
use std::sync::Arc;

/// About the memory of a topic in a subscription beside its name.
const TOPIC_BYTES: usize = 48;

/// The subscription of a member.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Subscription {
    /// Names of topics, ascending. A topic need not exist.
    pub topics: Vec<Text>,
    /// A regular expression for names of topics; empty: none.
    pub pattern: Text,
}

/// The topics that a regular expression matched.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Matched {
    /// Their names, ascending.
    pub topics: Vec<Text>,
    /// Higher for a newer state of the cluster.
    pub version: i64,
    /// When the coordinator looked, in milliseconds since 1970.
    pub timestamp: i64,
}

/// The subscriptions of all members.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Subscriptions {
    /// The number of members with each subscription.
    members: SortedMap<Arc<Subscription>, usize>,
    /// The number of members with each regular expression.
    patterns: SortedMap<Text, usize>,
    matched: SortedMap<Text, Matched>,
    /// In how many subscriptions and matches each topic is.
    topics: SortedMap<Text, usize>,
    /// About the memory of all subscriptions.
    bytes: usize,
}

impl Subscription {
    /// The names in any order.
    pub fn new(mut topics: Vec<Text>, pattern: Text) -> Subscription {
        topics.sort_unstable();
        topics.dedup();
        Subscription { topics, pattern }
    }

    /// About its memory.
    pub fn bytes(&self) -> usize {
        self.pattern.len() + self.topics.iter().map(|topic| TOPIC_BYTES + topic.len()).sum::<usize>()
    }
}

impl Subscriptions {
    /// A member subscribes. Returns the subscription as the group has it.
    pub fn add(&mut self, subscription: &Arc<Subscription>) -> Arc<Subscription> {
        if !subscription.pattern.is_empty() {
            *self.patterns.entry(subscription.pattern.clone()).or_default() += 1;
        }
        if let Some((known, _)) = self.members.get_key_value(subscription) {
            let known = Arc::clone(known);
            *self.members.entry(Arc::clone(&known)).or_default() += 1;
            return known;
        }
        self.bytes += subscription.bytes();
        self.members.insert(Arc::clone(subscription), 1);
        count(&mut self.topics, &subscription.topics);
        Arc::clone(subscription)
    }

    /// A member no longer has this subscription.
    pub fn remove(&mut self, subscription: &Arc<Subscription>) {
        if discount(&mut self.members, subscription) {
            self.bytes -= subscription.bytes();
            subscription.topics.iter().for_each(|topic| {
                discount(&mut self.topics, topic);
            });
        }
        if !subscription.pattern.is_empty() {
            discount(&mut self.patterns, &subscription.pattern);
        }
    }

    /// The regular expression matches these topics. `None`: forgets the earlier ones.
    pub fn set_matched(&mut self, pattern: &Text, matched: Option<Matched>) {
        if let Some(matched) = &matched {
            count(&mut self.topics, &matched.topics);
        }
        let before = match matched {
            Some(matched) => self.matched.insert(pattern.clone(), matched),
            None => self.matched.remove(pattern),
        };
        before.iter().flat_map(|matched| &matched.topics).for_each(|topic| {
            discount(&mut self.topics, topic);
        });
    }

    /// About the memory of all subscriptions.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// All topics, ascending.
    pub fn topics(&self) -> impl Iterator<Item = &Text> {
        self.topics.keys()
    }

    /// Whether a member subscribes to the topic.
    pub fn has_topic(&self, topic: &str) -> bool {
        self.topics.contains_key(topic)
    }

    /// The regular expressions of the members, ascending.
    pub fn patterns(&self) -> impl ExactSizeIterator<Item = &Text> {
        self.patterns.keys()
    }

    /// The number of members with this regular expression.
    pub fn members_with(&self, pattern: &str) -> usize {
        self.patterns.get(pattern).copied().unwrap_or_default()
    }

    /// The topics that a regular expression matches. `None`: the first search has not ended.
    pub fn matched(&self, pattern: &str) -> Option<&Matched> {
        self.matched.get(pattern)
    }

    /// All regular expressions with their topics, ascending.
    pub fn all_matched(&self) -> impl ExactSizeIterator<Item = (&Text, &Matched)> {
        self.matched.iter()
    }

    /// The topics of a subscription, by name and by regular expression. Some may come twice.
    pub fn all_topics<'a>(&'a self, subscription: &'a Subscription) -> impl Iterator<Item = &'a Text> {
        let matched = self.matched(&subscription.pattern).into_iter();
        subscription.topics.iter().chain(matched.flat_map(|matched| &matched.topics))
    }

    /// Whether the subscription has the topic, by name or by regular expression.
    pub fn covers(&self, subscription: &Subscription, topic: &str) -> bool {
        let has = |topics: &[Text]| topics.binary_search_by(|name| name.as_str().cmp(topic)).is_ok();
        has(&subscription.topics) || self.matched(&subscription.pattern).is_some_and(|matched| has(&matched.topics))
    }
}

fn count(topics: &mut SortedMap<Text, usize>, names: &[Text]) {
    names.iter().for_each(|name| *topics.entry(name.clone()).or_default() += 1);
}

/// Counts one less. Returns whether that was the last one.
pub fn discount<Key: Ord>(counts: &mut SortedMap<Key, usize>, key: &Key) -> bool {
    match counts.get_mut(key) {
        Some(count) if *count > 1 => {
            *count -= 1;
            false
        }
        Some(_) => counts.remove(key).is_some(),
        None => false,
    }
}
