//! [`Intakes`]: the topics whose produced batches need work before the broker's main loop sees them.
//!
//! A topic's *intake* is that work: another codec (`recoding`), a check of schema ids (`schema_rule`), or both. The core tells the
//! network layer about changes. The network layer's list may be out of date, so the leader checks each batch against the topic's
//! present settings.

use super::recoding::CodecRule;
use super::schema_rule::SchemaRule;
use crate::ids::TopicId;
use crate::sorted::SortedMap;

/// A topic whose codec or schema rule has changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicIntake {
    /// Its id.
    pub topic: TopicId,
    /// Its name.
    pub name: String,
    /// `None` if the broker stores batches as the producer sent them, or if the topic was deleted.
    pub rule: Option<CodecRule>,
    /// The topic's check of schema ids; off if the topic was deleted.
    pub schemas: SchemaRule,
}

/// The topics that set a codec or validate schema ids. Most clusters have none.
#[derive(Debug, Clone, Default)]
pub struct Intakes {
    topics: SortedMap<TopicId, TopicIntake>,
    names: SortedMap<String, TopicId>,
}

impl Intakes {
    /// Applies changes from the core. The order of changes to different topics does not matter, even if one topic has the name of
    /// a deleted one.
    pub fn learn(&mut self, news: Vec<TopicIntake>) {
        for news in news {
            if news.rule.is_some() || news.schemas.is_on() {
                self.names.insert(news.name.clone(), news.topic);
                self.topics.insert(news.topic, news);
            } else {
                self.topics.remove(&news.topic);
                if self.names.get(&news.name) == Some(&news.topic) {
                    self.names.remove(&news.name);
                }
            }
        }
    }

    /// Whether no topic sets a codec or validates schema ids.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.topics.is_empty()
    }

    /// The topic with this id.
    #[must_use]
    pub fn by_id(&self, topic: TopicId) -> Option<&TopicIntake> {
        self.topics.get(&topic)
    }

    /// The topic with this name.
    #[must_use]
    pub fn by_name(&self, name: &str) -> Option<&TopicIntake> {
        self.by_id(*self.names.get(name)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::Codec;

    fn rule(codec: Codec) -> CodecRule {
        CodecRule { codec, level: None, message_bytes_max: 1_000 }
    }

    #[test]
    fn topics_are_known_by_id_and_by_name() {
        let told =
            |id, rule| TopicIntake { topic: TopicId(id), name: "orders".to_string(), rule, schemas: SchemaRule::default() };
        let rules = |intakes: &Intakes| [intakes.by_id(TopicId(1)), intakes.by_name("orders")].map(|topic| topic?.rule);
        let mut intakes = Intakes::default();
        intakes.learn(vec![told(1, Some(rule(Codec::Zstd)))]);
        assert_eq!(rules(&intakes), [Some(rule(Codec::Zstd)); 2]);
        // The topic was deleted and created again. Both changes arrive at once, in either order.
        for news in [[told(1, None), told(2, Some(rule(Codec::Lz4)))], [told(2, Some(rule(Codec::Lz4))), told(1, None)]] {
            let mut intakes = intakes.clone();
            intakes.learn(news.to_vec());
            assert_eq!(rules(&intakes), [None, Some(rule(Codec::Lz4))]);
            intakes.learn(vec![told(2, None)]);
            assert!(intakes.is_empty() && intakes.by_name("orders").is_none());
        }
    }
}
