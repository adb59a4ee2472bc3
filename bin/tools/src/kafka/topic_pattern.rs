//! [`TopicPattern`]: the regular expression with which Kafka's tools choose topics.
//!
//! As in Kafka's `TopicFilter`, the regular expression must match the whole topic name. A comma separates alternatives, like
//! `|`. Spaces and surrounding quotes are ignored. The consumers' `--include` takes a regular expression as it is.

use crate::cli::Failed;
use crate::cli::consume::Topics;
use crate::java_regex::JavaRegex;
use ottla_core::protocol::Text;

/// A set of topic names.
#[derive(Clone, Debug)]
pub struct TopicPattern(JavaRegex);

/// The topics of a consumer: those that match `include`, or the one with this name.
pub fn topics(name: Option<&str>, include: Option<&str>) -> Result<Topics, Failed> {
    let Some(pattern) = include else { return Ok(Topics::Named(name.into_iter().map(Text::from).collect())) };
    let pattern = TopicPattern::compile(pattern)?;
    Ok(Topics::Matching(Box::new(move |name| pattern.matches(name))))
}

impl TopicPattern {
    /// Reads the text of an option.
    pub fn parse(text: &str) -> Result<TopicPattern, Failed> {
        let text = text.trim().replace(',', "|").replace(' ', "");
        TopicPattern::compile(text.trim_matches(['"', '\'']))
    }

    fn compile(text: &str) -> Result<TopicPattern, Failed> {
        JavaRegex::new(text).map(TopicPattern).map_err(|error| Failed(format!("{text} is an invalid regex: {error}")))
    }

    /// Whether the topic belongs to the set.
    pub fn matches(&self, topic: &str) -> Result<bool, Failed> {
        self.0.matches(topic).map_err(|error| Failed(format!("the topic {topic} can't be compared: {error}")))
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
            ("t[a-z&&[^b]]*", "ta", true),
            ("t[a-z&&[^b]]*", "tb", false),
            (r"[\w-.]+", "a-b.c", true),
            ("(?!__).*", "_a", true),
            ("(?!__).*", "__consumer_offsets", false),
        ];
        for (pattern, topic, is_match) in cases {
            assert_eq!(TopicPattern::parse(pattern).expect("valid").matches(topic).ok(), Some(is_match), "{pattern} {topic}");
        }
        assert!(TopicPattern::parse("*a").is_err());
    }

    #[test]
    fn a_comma_in_include_stays_a_comma() {
        let Ok(Topics::Matching(matches)) = topics(None, Some("a{1,2}")) else { panic!("the pattern is valid") };
        assert_eq!(matches("aa").ok(), Some(true));
    }
}
