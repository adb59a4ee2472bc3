//! `kafka-get-offsets`: prints the latest or earliest offset of partitions, or the offset for a timestamp.

use super::KafkaTool;
use super::bootstrap::Bootstrap;
use super::topic_pattern::TopicPattern;
use crate::cli::{Failed, print};
use crate::client::TopicPartition;
use crate::client::internal;
use clap::Parser;
use std::collections::BTreeSet;
use std::ops::Range;
use std::process::ExitCode;

const EXAMPLES: &str = "\
Each line is TOPIC:PARTITION:OFFSET.

Examples:
  ottla kafka-get-offsets --topic orders --bootstrap-server 127.0.0.1:9092
  ottla kafka-get-offsets --topic-partitions orders:0-2 --time earliest --bootstrap-server 127.0.0.1:9092";

/// Names of special times, and Kafka's numbers for them.
const TIMES: [(&str, i64); 6] = [
    ("latest", -1),
    ("earliest", -2),
    ("max-timestamp", -3),
    ("earliest-local", -4),
    ("latest-tiered", -5),
    ("earliest-pending-upload", -6),
];

/// Print offsets of partitions.
#[derive(Debug, Parser)]
#[command(after_help = EXAMPLES, mut_arg("bootstrap_server", |arg| arg.alias("broker-list")))]
pub struct GetOffsets {
    /// The topic, or a regular expression. Default: all topics.
    #[arg(long)]
    topic: Option<String>,
    /// Numbers of partitions, separated by commas. Default: all partitions.
    #[arg(long, value_name = "IDS", value_delimiter = ',')]
    partitions: Vec<i32>,
    /// Topics with partitions, separated by commas: a:1,b:0-3,c,d:5-,e:-3. The end of a range is not part of it.
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = Rule::parse, conflicts_with_all = ["topic", "partitions"])]
    topic_partitions: Vec<Rule>,
    /// latest (or -1): the next offset; earliest (-2): the first one; max-timestamp (-3): that of the record with the latest timestamp;
    /// or milliseconds since 1970: the first record from this time on.
    #[arg(long, value_name = "TIME", default_value = "latest", value_parser = time)]
    time: i64,
    /// Leave out internal topics, such as __consumer_offsets and _schemas.
    #[arg(long)]
    exclude_internal_topics: bool,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// Topics with some of their partitions.
#[derive(Clone, Debug)]
struct Rule {
    topics: TopicPattern,
    partitions: Range<i32>,
}

impl Rule {
    /// Reads `topic`, `topic:3`, `topic:0-3`, `topic:5-` or `topic:-3`.
    fn parse(text: &str) -> Result<Rule, String> {
        let wrong = |_| format!("Invalid rule specification: {text}");
        let (topics, partitions) = text.split_once(':').unwrap_or((text, "-"));
        let number =
            |text: &str, default| if text.is_empty() { Ok(default) } else { text.parse::<u16>().map(i32::from).map_err(wrong) };
        let partitions = match partitions.split_once('-') {
            Some((first, end)) => number(first, 0)?..number(end, i32::MAX)?,
            None if partitions.is_empty() => 0..i32::MAX,
            None => number(partitions, 0).map(|only| only..only + 1)?,
        };
        let topics = TopicPattern::parse(if topics.is_empty() { ".*" } else { topics }).map_err(|Failed(sentence)| sentence)?;
        Ok(Rule { topics, partitions })
    }
}

fn time(text: &str) -> Result<i64, String> {
    let known = TIMES.iter().find(|(name, _)| *name == text).map(|(_, number)| *number);
    let names = TIMES.map(|(name, number)| format!("{number} or {name}")).join(" / ");
    known.or_else(|| text.parse().ok()).ok_or_else(|| format!("use {names}, or milliseconds since 1970"))
}

impl KafkaTool for GetOffsets {
    fn run(self) -> Result<ExitCode, Failed> {
        let mut client = self.bootstrap.client()?;
        let rules = if self.topic_partitions.is_empty() {
            vec![Rule { topics: TopicPattern::parse(self.topic.as_deref().unwrap_or(".*"))?, partitions: 0..i32::MAX }]
        } else {
            self.topic_partitions
        };
        let mut asked = BTreeSet::new();
        for topic in client.persist(|client| client.metadata(None))?.topics {
            let Some(name) = topic.name.filter(|name| !(self.exclude_internal_topics && internal::topic(name).is_some())) else {
                continue;
            };
            for partition in topic.partitions.iter().map(|partition| partition.partition_index) {
                let mut is_chosen = false;
                for rule in rules.iter().filter(|rule| rule.partitions.contains(&partition)) {
                    is_chosen |= rule.topics.matches(&name)?;
                }
                if is_chosen && (self.partitions.is_empty() || self.partitions.contains(&partition)) {
                    asked.insert(TopicPartition::new(&name, partition));
                }
            }
        }
        if asked.is_empty() {
            return Err(Failed("Error occurred: Could not match any topic-partitions with the specified filters".to_owned()));
        }
        let mut lines = String::new();
        for (at, offset) in client.log_offsets(&asked, self.time)? {
            match offset {
                // No record is so late.
                Ok(..0) => {}
                Ok(offset) => lines.push_str(&format!("{}:{}:{offset}\n", at.topic, at.partition)),
                Err(failure) => {
                    eprintln!("Skip getting offsets for topic-partition {}-{} due to error: {failure}", at.topic, at.partition)
                }
            }
        }
        print(&lines)?;
        Ok(ExitCode::SUCCESS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_have_ranges_without_their_end() {
        let cases =
            [("a", 0..i32::MAX), ("a:", 0..i32::MAX), ("a:1", 1..2), (":0-3", 0..3), ("a:5-", 5..i32::MAX), ("a:-3", 0..3)];
        for (text, partitions) in cases {
            let rule = Rule::parse(text).expect("valid");
            assert!(rule.topics.matches("a").is_ok_and(|matches| matches), "{text}");
            assert_eq!(rule.partitions, partitions, "{text}");
        }
        assert!(["a:x", "a:1:2", "a:1-2-3", "a:-1-"].iter().all(|text| Rule::parse(text).is_err()));
    }

    #[test]
    fn times_have_names_and_numbers() {
        assert_eq!(["latest", "-2", "1700000000000"].map(time), [Ok(-1), Ok(-2), Ok(1_700_000_000_000)]);
        assert!(time("soon").is_err());
    }
}
