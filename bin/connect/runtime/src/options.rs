//! The settings that all sources or all sinks have.

use crate::bad_record::Tolerance;
use crate::pipeline::Pipeline;
use crate::{SinkConnector, SourceConnector, TopicShape};
use ottla_base::record::Codec;
use ottla_client_core::offsets::{EARLIEST, LATEST};
use ottla_connect_data::{Config, JavaRegex, Settings};
use std::collections::BTreeSet;

pub(crate) const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";
pub(crate) const CUSTOM_PARTITIONER: &str = "ottla.custom.partitioner";
pub(crate) const SHARED_TARGET: &str = "ottla.shared.target";
pub(crate) const TOPIC_RULE: &str = "1 to 249 of the characters a-z, A-Z, 0-9, '.', '_' and '-'";
/// A dead letter is larger than its original, which may also have been compressed.
const DEAD_LETTER_BYTES: &str = "33554432";
const CODECS: [(&str, Codec); 5] =
    [("none", Codec::None), ("gzip", Codec::Gzip), ("snappy", Codec::Snappy), ("lz4", Codec::Lz4), ("zstd", Codec::Zstd)];
const JAVA_ONLY: [&str; 16] = [
    "config.action.reload",
    "tasks.max.enforce",
    "transaction.boundary.interval.ms",
    "producer.override.acks",
    "producer.override.batch.size",
    "producer.override.buffer.memory",
    "producer.override.delivery.timeout.ms",
    "producer.override.enable.idempotence",
    "producer.override.linger.ms",
    "producer.override.max.*",
    "producer.override.request.timeout.ms",
    "consumer.override.fetch.*",
    "consumer.override.heartbeat.interval.ms",
    "consumer.override.max.*",
    "consumer.override.request.timeout.ms",
    "consumer.override.session.timeout.ms",
];

pub(crate) fn is_topic_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    (1..=249).contains(&name.len()) && name.bytes().all(is_allowed) && name != "." && name != ".."
}

/// Call it last: it refuses the overrides that nobody has read.
pub(crate) fn read_common(settings: &mut Settings) {
    settings.optional("name");
    settings.integer("tasks.max", 1, 1..=i32::MAX.into());
    settings.java_only(&JAVA_ONLY);
    settings.unsupported(
        &["producer.override.*", "consumer.override.*", "admin.override.*", "offsets.storage.topic"],
        "Remove it: a connector uses the worker's brokers, login and names.",
    );
}

/// `None` for the brokers' default.
fn read_count(settings: &mut Settings, name: &str) -> Option<i16> {
    let count = settings.integer(name, -1, -1..=i16::MAX.into());
    if count == 0 {
        settings.problem(name, "Set it to at least 1, or to -1 for the brokers' default.");
    }
    i16::try_from(count).ok().filter(|count| *count > 0)
}

pub(crate) struct SourceJob {
    pub(crate) connector: Box<dyn SourceConnector>,
    pub(crate) pipeline: Pipeline,
    pub(crate) tolerance: Tolerance,
    pub(crate) shape: TopicShape,
    pub(crate) codec: Codec,
}

impl SourceJob {
    pub(crate) fn read(connector: Box<dyn SourceConnector>, settings: &mut Settings) -> SourceJob {
        let shape = settings.within("topic.creation.default.", |settings| {
            let mut configs = settings.with_prefix("");
            configs.retain(|name, _| !["partitions", "replication.factor"].contains(&name.as_str()));
            let partitions = read_count(settings, "partitions").map(i32::from);
            TopicShape { partitions, replication_factor: read_count(settings, "replication.factor"), configs }
        });
        settings.only("topic.creation.enable", "true");
        settings.unsupported(&["topic.creation.*"], "Use topic.creation.default.*, and create other kinds of topics yourself.");
        settings.unsupported(&["errors.deadletterqueue.*"], "Remove it: only sinks have dead letters.");
        settings.choice("exactly.once.support", &[("requested", ()), ("required", ())]);
        settings.choice("transaction.boundary", &[("poll", ()), ("interval", ())]);
        let codec = settings.choice("producer.override.compression.type", &CODECS);
        SourceJob { connector, pipeline: Pipeline::read(settings), tolerance: Tolerance::read(settings), shape, codec }
    }
}

pub(crate) struct SinkJob {
    pub(crate) class: &'static str,
    pub(crate) connector: Box<dyn SinkConnector>,
    pub(crate) pipeline: Pipeline,
    pub(crate) tolerance: Tolerance,
    pub(crate) topics: BTreeSet<String>,
    pub(crate) pattern: Option<JavaRegex>,
    pub(crate) dead_letters: Option<DeadLetters>,
    /// Where a new connector begins: [`EARLIEST`] or [`LATEST`].
    pub(crate) start: i64,
    pub(crate) checks_placement: bool,
    pub(crate) shares_target: bool,
    pub(crate) routing: u32,
}

pub(crate) struct DeadLetters {
    pub(crate) topic: String,
    pub(crate) shape: TopicShape,
}

/// A checksum of the settings that choose a sink's topics and their tables.
fn routing(config: &Config) -> u32 {
    const PREFIXES: [&str; 5] = ["topics", "transforms", "predicates", "collection.", "table."];
    let chosen = Vec::from_iter(config.iter().filter(|(name, _)| PREFIXES.iter().any(|prefix| name.starts_with(prefix))));
    crc_fast::crc32_iso_hdlc(serde_json::json!(chosen).to_string().as_bytes())
}

impl SinkJob {
    pub(crate) fn read(
        class: &'static str,
        connector: Box<dyn SinkConnector>,
        config: &Config,
        settings: &mut Settings,
    ) -> SinkJob {
        settings.only("consumer.override.isolation.level", "read_committed");
        let mut job = SinkJob {
            class,
            checks_placement: !settings.boolean(CUSTOM_PARTITIONER, false) && connector.needs_fixed_partitions(),
            shares_target: settings.boolean(SHARED_TARGET, false),
            routing: routing(config),
            connector,
            pipeline: Pipeline::read_for_sink(settings),
            tolerance: Tolerance::read(settings),
            topics: settings.list("topics").into_iter().collect(),
            pattern: settings.regex("topics.regex"),
            dead_letters: None,
            start: settings.choice("consumer.override.auto.offset.reset", &[("earliest", EARLIEST), ("latest", LATEST)]),
        };
        if job.topics.is_empty() != settings.has("topics.regex") {
            settings.problem("topics", "Set either topics, to names with commas between them, or topics.regex.");
        }
        if !job.topics.iter().all(|topic| is_topic_name(topic)) {
            settings.problem("topics", format!("Give each name {TOPIC_RULE}. For a pattern, use topics.regex."));
        }
        job.dead_letters = job.read_dead_letters(settings);
        job
    }

    fn read_dead_letters(&self, settings: &mut Settings) -> Option<DeadLetters> {
        const HEADERS: &str = "errors.deadletterqueue.context.headers.enable";
        if !settings.boolean(HEADERS, true) {
            settings.warn(HEADERS, "Dead letters always have these headers here, because a replay needs them.");
        }
        let replication_factor = read_count(settings, "errors.deadletterqueue.topic.replication.factor");
        let topic = settings.optional(DEAD_LETTER_TOPIC)?;
        if !is_topic_name(&topic) {
            settings.problem(DEAD_LETTER_TOPIC, format!("Give the name {TOPIC_RULE}."));
        } else if self.reads(&topic) != Ok(false) {
            settings.problem(DEAD_LETTER_TOPIC, "The connector would read its own dead letters. Choose another topic.");
        } else if !self.tolerance.skips {
            settings.warn(DEAD_LETTER_TOPIC, "A bad record stops this connector. Set errors.tolerance=all for dead letters.");
            return None;
        }
        let configs = [("cleanup.policy", "delete"), ("max.message.bytes", DEAD_LETTER_BYTES)];
        let configs = configs.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        Some(DeadLetters { topic, shape: TopicShape { partitions: Some(1), replication_factor, configs } })
    }

    /// Whether the settings choose this topic.
    pub(crate) fn reads(&self, topic: &str) -> crate::Result<bool> {
        let Some(pattern) = &self.pattern else { return Ok(self.topics.contains(topic)) };
        pattern.matches(topic).map_err(|why| crate::Error::Fatal(format!("topics.regex: {why}; use a simpler pattern")))
    }
}
