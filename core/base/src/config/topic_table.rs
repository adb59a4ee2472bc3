//! Kafka's topic settings, in the order in which a Kafka broker lists them.
//!
//! Each line of the table defines one topic setting: its name, type, default, the broker setting that applies without an
//! override, and the valid range. The line also documents the setting: `used` describes a setting that has an effect in Ottla,
//! and `idle` says why a setting has none.
//!
//! Source: DescribeConfigs of Apache Kafka 4.3.1 for names, types, defaults, synonyms and order. The documentation is Ottla's
//! own.

use super::setting::Kind::{Boolean, Double, Int, List, Long, Text};
use super::setting::{CLEANUP, COMPRESSION, Setting, TIMESTAMP_TYPE, rw};
use super::{IMPORT_SETTING, LEADER_RACK, MIN_INSYNC_RACKS, TOPIC_BALANCER, Values};

/// All topic settings.
#[rustfmt::skip]
pub static TOPIC_SETTINGS: [Setting; 33] = [
    rw("compression.type", Text, "producer").synonym("compression.type").one_of(COMPRESSION).used("Codec in which the broker stores batches. With producer, it stores them as they were sent."),
    rw("remote.log.delete.on.disable", Boolean, "false").used("Allows remote.storage.enable=false for a tiered topic, which deletes its remote records."),
    rw("leader.replication.throttled.replicas", List, "").throttled_replicas().used("Leaders that obey their broker's leader.replication.throttled.rate when they send to replicas that catch up: partition:broker, or *."),
    rw("remote.storage.enable", Boolean, "false").used("Leaders upload the topic's complete segments to the remote store. Not for compacted topics."),
    rw("min.insync.replicas", Int, "1").synonym("min.insync.replicas").at_least(1).used("Number of in-sync replicas that acks=all needs. The broker also waits for a majority of the voters. At 1, the leader may be the only voter."),
    rw("segment.jitter.ms", Long, "0").synonym("log.roll.jitter.ms").at_least(0).idle("The broker rolls segments without jitter."),
    rw("remote.log.copy.disable", Boolean, "false").used("Stops the uploads of a tiered topic. Its remote records stay readable until they expire."),
    rw("local.retention.ms", Long, "-2").synonym("log.local.retention.ms").at_least(-2).used("How long brokers keep uploaded records on their disks, in milliseconds. -2 means retention.ms."),
    rw("cleanup.policy", List, "delete").synonym("log.cleanup.policy").one_of(CLEANUP).used("delete removes old segments. compact keeps the newest record of each key, and records without a key are refused."),
    rw("flush.ms", Long, "9223372036854775807").synonym("log.flush.interval.ms").at_least(0).idle("The broker fsyncs every batch before it acknowledges it."),
    rw("follower.replication.throttled.replicas", List, "").throttled_replicas().used("Replicas that obey their broker's follower.replication.throttled.rate while they catch up: partition:broker, or *."),
    rw("compression.lz4.level", Int, "9").synonym("compression.lz4.level").between(1, 17).idle("The broker has only one lz4 level."),
    rw("segment.bytes", Int, "1073741824").synonym("log.segment.bytes").at_least(1_048_576).used("Largest size of a segment, in bytes. Then the broker begins a new one."),
    rw("retention.ms", Long, "604800000").synonym("log.retention.ms").at_least(-1).used("How long the broker keeps records, in milliseconds. -1 keeps them for ever."),
    rw("compression.gzip.level", Int, "-1").synonym("compression.gzip.level").gzip_level().used("gzip level, if compression.type is gzip."),
    rw("flush.messages", Long, "9223372036854775807").synonym("log.flush.interval.messages").at_least(1).idle("The broker fsyncs every batch before it acknowledges it."),
    rw("compression.zstd.level", Int, "3").synonym("compression.zstd.level").between(-131_072, 22).used("zstd level, if compression.type is zstd. Levels above 12 work like 12."),
    rw("max.compaction.lag.ms", Long, "9223372036854775807").synonym("log.cleaner.max.compaction.lag.ms").at_least(1).used("With cleanup.policy=compact, the broker compacts a record after this time at the latest, in milliseconds."),
    rw("file.delete.delay.ms", Long, "60000").synonym("log.segment.delete.delay.ms").at_least(0).idle("The broker deletes the files of old segments at once."),
    rw("max.message.bytes", Int, "1048588").synonym("message.max.bytes").at_least(0).used("Largest size of a record batch, in bytes after compression."),
    rw("min.compaction.lag.ms", Long, "0").synonym("log.cleaner.min.compaction.lag.ms").at_least(0).used("With cleanup.policy=compact, a record stays at least for this time, in milliseconds."),
    rw("message.timestamp.type", Text, "CreateTime").synonym("log.message.timestamp.type").one_of(TIMESTAMP_TYPE).used("Timestamp of records: from the producer (CreateTime) or from the leader's clock (LogAppendTime)."),
    rw("local.retention.bytes", Long, "-2").synonym("log.local.retention.bytes").at_least(-2).used("Size up to which brokers keep uploaded segments on their disks, in bytes per partition. -2 means retention.bytes."),
    rw("preallocate", Boolean, "false").synonym("log.preallocate").idle("The broker preallocates only busy segments."),
    rw("index.interval.bytes", Int, "4096").synonym("log.index.interval.bytes").at_least(0).idle("The broker keeps the index in memory and chooses its interval itself."),
    rw("min.cleanable.dirty.ratio", Double, "0.5").synonym("log.cleaner.min.cleanable.ratio").between(0, 1).used("With cleanup.policy=compact, the broker compacts a partition when the new segments are a larger part of it than this."),
    rw("unclean.leader.election.enable", Boolean, "false").synonym("unclean.leader.election.enable").used("Lets a replica that is not in sync lead when the in-sync replicas are down. The partition then loses the records that this replica lacks."),
    rw("retention.bytes", Long, "-1").synonym("log.retention.bytes").used("Size up to which the broker keeps old segments, in bytes per partition. -1 means no limit."),
    rw("delete.retention.ms", Long, "86400000").synonym("log.cleaner.delete.retention.ms").at_least(0).used("With cleanup.policy=compact, a record without a value stays for this time after its first compaction, in milliseconds. Consumers that read from the start need to see it."),
    rw("message.timestamp.after.max.ms", Long, "3600000").synonym("log.message.timestamp.after.max.ms").at_least(0).used("Largest difference by which a record's timestamp may be ahead of the leader's clock, in milliseconds."),
    rw("message.timestamp.before.max.ms", Long, "9223372036854775807").synonym("log.message.timestamp.before.max.ms").at_least(0).used("Largest difference by which a record's timestamp may be behind the leader's clock, in milliseconds."),
    rw("segment.ms", Long, "604800000").synonym("log.roll.ms").at_least(1).used("Milliseconds after which the broker begins a new segment."),
    rw("segment.index.bytes", Int, "10485760").synonym("log.index.size.max.bytes").at_least(4).idle("The broker keeps the index in memory."),
];

const SUBJECT_NAMINGS: &[&str] = &[
    "io.confluent.kafka.serializers.subject.TopicNameStrategy",
    "io.confluent.kafka.serializers.subject.RecordNameStrategy",
    "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy",
];

/// The topic settings for the schema registry. Apache Kafka lacks them, so the broker describes them only for a topic that sets
/// them. Source: Confluent's documentation of broker-side schema id validation.
#[rustfmt::skip]
pub static SCHEMA_SETTINGS: [Setting; 4] = [
    rw("confluent.key.schema.validation", Boolean, "false").used("The broker refuses a record whose key does not begin with the id of a registered schema. Null keys pass."),
    rw("confluent.value.schema.validation", Boolean, "false").used("The broker refuses a record whose value does not begin with the id of a registered schema. Tombstones pass."),
    rw("confluent.key.subject.name.strategy", Text, SUBJECT_NAMINGS[0]).one_of(SUBJECT_NAMINGS).used("The subjects in which the broker looks for a key's schema id: TOPIC-key, any subject, or any subject that begins with TOPIC-."),
    rw("confluent.value.subject.name.strategy", Text, SUBJECT_NAMINGS[0]).one_of(SUBJECT_NAMINGS).used("The subjects in which the broker looks for a value's schema id: TOPIC-value, any subject, or any subject that begins with TOPIC-."),
];

/// Ottla's own topic settings. The broker describes them only for a topic that sets them.
#[rustfmt::skip]
pub static OWN_TOPIC_SETTINGS: &[Setting] = &[
    rw(IMPORT_SETTING, Text, "").used("The source of a topic that is being restored or adopted. The topic refuses producers, and its retention and compaction pause. Only the commands set and remove it."),
    rw(MIN_INSYNC_RACKS, Int, "1").between(1, 2).used("1 or 2: the racks in which a record must be on disk before acks=all succeeds and consumers get it. `ottla config set --all-brokers` sets its default; a broker's file can't."),
    rw(LEADER_RACK, Text, "").used("The controller makes a replica in this rack the preferred leader of each partition that has one."),
    rw(TOPIC_BALANCER, Boolean, "true").used("Whether the balancer may move the topic's partitions. Unless you set it, the balancer moves only those whose replicas no person has chosen."),
];

/// The settings that the broker describes for a topic with these overrides.
pub fn described_settings(overrides: &Values) -> impl Iterator<Item = &'static Setting> {
    TOPIC_SETTINGS.iter().chain(
        SCHEMA_SETTINGS
            .iter()
            .chain(&super::DEAD_LETTER_TOPIC_SETTINGS)
            .chain(OWN_TOPIC_SETTINGS)
            .filter(|setting| overrides.contains_key(setting.name)),
    )
}
