//! [`TopicPattern`]: the regular expression with which Kafka's tools choose topics.
//!
//! As in Kafka's `TopicFilter`, the regular expression must match the whole topic name. A comma separates alternatives, like
//! `|`. Spaces and surrounding quotes are ignored.

use crate::cli::Failed;
use crate::cli::consume::Topics;
use ottla_core::coordinator::Pattern;
use ottla_core::protocol::Text;

/// A set of topic names.
#[derive(Clone, Debug)]
pub struct TopicPattern(Pattern);

/// The topics of a consumer: those that match `include`, or the one with this name.
pub fn topics(name: Option<&str>, include: Option<&str>) -> Result<Topics, Failed> {
    let Some(pattern) = include else { return Ok(Topics::Named(name.into_iter().map(Text::from).collect())) };
    let pattern = TopicPattern::parse(pattern)?;
    Ok(Topics::Matching(Box::new(move |name| pattern.matches(name))))
}

impl TopicPattern {
    /// Reads the text of an option.
    pub fn parse(text: &str) -> Result<TopicPattern, Failed> {
        let text = text.replace(',', "|").replace(' ', "");
        let text = text.trim_matches(['"', '\'']);
        Pattern::new(text).map(TopicPattern).map_err(|error| Failed(format!("{text} is an invalid regex: {error}")))
    }

    /// Whether the topic belongs to the set.
    pub fn matches(&self, topic: &str) -> bool {
        self.0.matches(topic)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_describe_whole_names() {
        let cases = [
            ("a", "a", true),
            ("a", "ab", false),
            ("a|b", "ab", false),
            ("'x, user.*'", "user-events", true),
            (r"\w+", "a_1", true),
        ];
        for (pattern, topic, is_match) in cases {
            assert_eq!(TopicPattern::parse(pattern).expect("valid").matches(topic), is_match, "{pattern} {topic}");
        }
        assert!(TopicPattern::parse("*a").is_err());
    }
}
