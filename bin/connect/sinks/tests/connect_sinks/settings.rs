//! Wrong settings name their remedy.

use crate::host::{config, connector};
use ottla_connect_data::Report;
use ottla_connect_runtime::Connector;
use ottla_connect_sinks::limits::BATCH_RECORDS_MAX;
use ottla_connect_sinks::{POSTGRES, REDIS, SEARCH};

const TABLES: &str = "connector.class=JdbcSink connection.url=jdbc:postgresql://db.invalid/copy connection.username=u";
const INDEX: &str = "connector.class=ElasticsearchSink connection.url=http://search.invalid:9200";
const CACHE: &str = "connector.class=RedisSink redis.uri=redis://cache.invalid";
const UNWRAP: &str = "transforms=u transforms.u.type=ExtractNewRecordState";

fn read(base: &str, more: &str) -> Report {
    Connector::read(&[POSTGRES, REDIS, SEARCH], &config(&format!("name=c topics=t {base} {more}"))).1
}

#[test]
fn each_mistake_is_one_problem_with_a_remedy_and_without_the_password() {
    for (base, mistake, remedy) in [
        (TABLES, "connection.url=jdbc:mysql://db.invalid/copy?password=hunter2", "Apache's workers"),
        (TABLES, "connection.url=jdbc:postgresql://a.invalid,b.invalid/copy", "one host"),
        (TABLES, "connection.url=jdbc:postgresql://db.invalid/copy?password=a&hunter2", "Remove its parameters"),
        (TABLES, "connection.url=jdbc:postgresql://db.invalid/copy?sslmode=yes", "verify-full"),
        (TABLES, "connection.username=", "the role"),
        (TABLES, "insert.mode=upsert", "record_key"),
        (TABLES, "delete.enabled=true primary.key.mode=kafka", "record_key"),
        (TABLES, "collection.name.format=a.b.c", "SCHEMA.TABLE"),
        (TABLES, "collection.name.format=${table}", "${topic}"),
        (TABLES, "field.exclude.list=card.*", "List each field"),
        (TABLES, "value.converter.schemas.enable=false", "Avro"),
        (TABLES, "schema.evolutoin=basic", "schema.evolution"),
        (TABLES, &format!("batch.size={}", BATCH_RECORDS_MAX + 1), "whole number"),
        (INDEX, "connection.url=search.invalid:9200", "http://HOST"),
        (INDEX, "connection.url=http://u:1/hunter2@search.invalid", "http://HOST"),
        (INDEX, "elastic.security.protocol=SSL", "https://HOST"),
        (INDEX, "behavior.on.malformed.documents=warn", "errors.tolerance=all"),
        (INDEX, "topic.index.map=a:b", "RegexRouter"),
        (CACHE, "redis.uri=redis-sentinel://hunter2@cache.invalid", "redis://HOST"),
        (CACHE, "redis.command=ZADD", "HSET"),
        (CACHE, "redis.command=SET redis.type=HASH", "Remove one"),
        (CACHE, "redis.cluster=true", "false"),
        (CACHE, "redis.wait.replicas=1", "Remove it"),
        (CACHE, &format!("{UNWRAP} transforms.u.delete.tombstone.handling.mode=rewrite"), "rewrite-with-tombstone"),
        (CACHE, &format!("{UNWRAP} transforms.u.route.by.field=a"), "to the source"),
        (CACHE, "redis.key=", "${topic}"),
    ] {
        let problems = read(base, mistake).problems;
        let is_helpful = matches!(&problems[..], [only] if only.message.contains(remedy) && !only.message.contains("hunter2"));
        assert!(is_helpful, "{mistake}: {problems:?}");
    }
}

#[test]
fn settings_that_tune_java_get_a_warning() {
    for (base, more) in [
        (TABLES, "connection.pool.max_size=3"),
        (TABLES, "connection.url=jdbc:postgresql://[::1]:5/copy?stringtype=unspecified&password=a@b"),
        (INDEX, "type.name=_doc"),
        (CACHE, "redis.pool=2 redis.type=hash redis.keyspace="),
    ] {
        let report = read(base, more);
        assert_eq!((report.problems, report.warnings.len()), (vec![], 1), "{more}");
    }
}

#[test]
fn sinks_that_replace_by_key_need_fixed_partitions() {
    for (class, base, replacing, appending) in [
        (POSTGRES, TABLES, "insert.mode=upsert primary.key.mode=record_key", ""),
        (SEARCH, INDEX, "write.method=upsert", "key.ignore=true"),
        (REDIS, CACHE, "redis.command=SET", ""),
    ] {
        let needs = |more| connector(class, &format!("{} {more}", base.split_once(' ').unwrap().1)).needs_fixed_partitions();
        assert_eq!([replacing, appending].map(needs), [true, false], "{base}");
    }
}
