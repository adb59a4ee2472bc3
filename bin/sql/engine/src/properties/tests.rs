//! Tests of the table of properties.

use super::*;

#[test]
fn a_property_is_honoured_or_changes_no_row_or_is_refused_with_the_reason() {
    for (name, value, expected) in [
        ("ksql.streams.main.consumer.auto.offset.reset", " Earliest", Ok("auto.offset.reset=earliest")),
        ("ksql.streams.statestore.cache.max.bytes", "10", Ok("cache.max.bytes.buffering=10")),
        ("ksql.fail.on.deserialization.error", "true", Ok("ottla.bad.records=stop")),
        (
            "default.deserialization.exception.handler",
            "org.apache.kafka.streams.errors.LogAndFailExceptionHandler",
            Ok("ottla.bad.records=stop"),
        ),
        (
            "deserialization.exception.handler",
            "org.apache.kafka.streams.errors.LogAndContinueExceptionHandler",
            Ok("ottla.bad.records=skip"),
        ),
        ("ksql.functions.collect_list.limit", "-1", Ok("ksql.functions.collect_list.limit=-1")),
        ("ksql.assert.topic.default.timeout.ms", "5000", Ok("ksql.assert.topic.default.timeout.ms=5000")),
        ("ksql.create.or.replace.enabled", "TRUE", Ok("")),
        ("ksql.query.pull.range.scan.enabled", "false", Ok("")),
        ("ksql.runtime.feature.shared.enabled", "true", Ok("")),
        ("ksql.streams.__emit.interval.ms.kstreams.windowed.aggregation__", "0", Ok("")),
        ("ksql.streams.producer.compression.zstd.level", "3", Ok("")),
        ("restore.consumer.auto.offset.reset", "earliest", Ok("")),
        ("ksql.streams.admin.request.timeout.ms", "1", Ok("")),
        ("auto.offset.reset", "none", Err("is not one of earliest, latest")),
        ("ksql.create.or.replace.enabled", "false", Err("this feature is always on")),
        ("ksql.cast.strings.preserve.nulls", "false", Err("a cast of null is null")),
        ("ksql.nested.error.set.null", "false", Err("an element that fails is null")),
        ("consumer.isolation.level", "read_uncommitted", Err("supports only isolation.level=read_committed")),
        ("producer.partitioner.ignore.keys", "true", Err("the key chooses the partition")),
        ("producer.partitioner.class", "a.B", Err("Java classes")),
        ("default.timestamp.extractor", "a.B", Err("WITH (TIMESTAMP=")),
        ("default.deserialization.exception.handler", "a.B", Err("use ottla.bad.records")),
        ("ksql.sink.partitions", "4", Err("use PARTITIONS")),
        ("ksql.streams.topic.retention.ms", "1", Err("its own topics")),
        ("ksql.query.pull.max.qps", "1", Err("about the whole server")),
        ("global.consumer.bootstrap.servers", "a:1", Err("about the whole server")),
        ("ksql.query.pull.rang.scan.enabled", "true", Err("There is no property")),
    ] {
        let mut properties = Properties::new();
        let outcome = set(&mut properties, name, value);
        let stored = String::from_iter(properties.iter().map(|(name, value)| format!("{name}={value}")));
        match expected {
            Ok(expected) => assert_eq!((outcome, &*stored), (Ok(()), expected), "{name}"),
            Err(part) => {
                assert!(outcome.as_ref().is_err_and(|why| why.contains(part)) && stored.is_empty(), "{name}: {outcome:?}")
            }
        }
        unset(&mut properties, name);
        assert!(properties.is_empty(), "{name}");
    }
}

#[test]
fn no_name_hides_another() {
    for (treatment, names) in foreign::TABLE {
        for name in names.split(' ') {
            assert!(!is_honoured(name) && short_name(name) == name, "{name}");
            assert_eq!(foreign::treatment(name), Some(*treatment), "{name}");
        }
    }
    assert_eq!(names().find(|name| foreign::treatment(name).is_some()), None);
}
