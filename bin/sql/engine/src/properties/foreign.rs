//! The properties of ksqlDB, Kafka Streams, consumers and producers that have no effect in Ottla.
//!
//! One that could change a row is refused, unless its value says what Ottla does anyway.
//!
//! Source: ksqlDB's `KsqlConfig`, and `StreamsConfig`, `ConsumerConfig` and `ProducerConfig` of Kafka 3.9 and 4.3.

use Treatment::{Accepted, OfServer, Only, Refused};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Treatment {
    Accepted,
    /// The only value, and the reason.
    Only(&'static str, &'static str),
    /// With the reason.
    Refused(&'static str),
    OfServer,
}

/// Each treatment with its names. A `*` at the end of a name stands for any text.
pub const TABLE: &[(Treatment, &str)] = &[
    // These tune Kafka Streams and its clients. No value makes a row of Ottla wrong.
    (
        Accepted,
        "__emit.interval.ms.* acceptable.recovery.lag acks allow.auto.create.topics auto.commit.interval.ms \
         auto.include.jmx.reporter batch.size buffer.memory buffered.records.per.partition built.in.metrics.version \
         check.crcs client.dns.lookup client.id client.rack client.tag.* compression.* connections.max.idle.ms \
         default.api.timeout.ms default.dsl.store delivery.timeout.ms dsl.store.* enable.auto.commit enable.idempotence \
         enable.metrics.push ensure.explicit.internal.resource.naming exclude.internal.topics fetch.* group.instance.id \
         group.protocol group.remote.assignor heartbeat.interval.ms internal.* linger.ms log.summary.interval.ms \
         max.block.ms max.in.flight.requests.per.connection max.partition.fetch.bytes max.poll.interval.ms max.poll.records \
         max.request.size max.task.idle.ms max.warmup.replicas metadata.* metrics.* num.standby.replicas num.stream.threads \
         partition.assignment.strategy partitioner.adaptive.partitioning.enable partitioner.availability.timeout.ms poll.ms \
         probing.rebalance.interval.ms processing.guarantee rack.aware.assignment.* receive.buffer.bytes reconnect.backoff.* \
         repartition.purge.interval.ms replication.factor request.timeout.ms retries retry.backoff.* rocksdb.config.setter \
         send.buffer.bytes session.timeout.ms share.* shutdown.timeout.ms socket.connection.setup.* state.cleanup.* \
         task.assignor.class task.timeout.ms topology.optimization transaction.timeout.ms upgrade.from \
         windowstore.changelog.additional.retention.ms",
    ),
    // These tune ksqlDB, or switch a feature that is always on here. With any value, a statement that ksqlDB runs has the same rows.
    (
        Accepted,
        "ksql.endpoint.migrate.query ksql.error.classifier.regex* ksql.fetch.remote.hosts.max.timeout.seconds \
         ksql.key.format.enabled ksql.lambdas.enabled ksql.metrics.tags.custom ksql.new.query.planner.enabled \
         ksql.persistent.prefix ksql.query.cleanup.shutdown.timeout.ms ksql.query.error.max.queue.size \
         ksql.query.pull.enable.standby.reads ksql.query.pull.forwarding.timeout.ms ksql.query.pull.interpreter.enabled \
         ksql.query.pull.limit.clause.enabled ksql.query.pull.max.allowed.offset.lag ksql.query.pull.metrics.enabled \
         ksql.query.pull.range.scan.enabled ksql.query.pull.stream.enabled ksql.query.push.v2.alos.enabled \
         ksql.query.push.v2.catchup.consumer.msg.window ksql.query.push.v2.enabled ksql.query.push.v2.interpreter.enabled \
         ksql.query.push.v2.latest.reset.age.ms ksql.query.push.v2.max.catchup.consumers ksql.query.push.v2.metrics.enabled \
         ksql.query.push.v2.new.latest.delay.ms ksql.query.push.v2.registry.installed ksql.query.retry.backoff.* \
         ksql.query.status.running.threshold.seconds ksql.runtime.feature.shared.enabled ksql.shared.runtimes.count \
         ksql.sink.window.change.log.additional.retention ksql.suppress.buffer.size.bytes ksql.suppress.enabled \
         ksql.transient.prefix ksql.udf.collect.metrics",
    ),
    (Only("read_committed", "a query never reads the records of an aborted transaction"), "isolation.level"),
    (Only("true", "a query stops at a result that it can't write"), "ksql.fail.on.production.error"),
    (
        Only("true", "this feature is always on"),
        "ksql.create.or.replace.enabled ksql.headers.columns.enabled ksql.insert.into.values.enabled \
         ksql.json_sr.converter.deserializer.enabled ksql.pull.queries.enable ksql.rowpartition.rowoffset.enabled \
         ksql.source.table.materialization.enabled ksql.variable.substitution.enable",
    ),
    (
        Only("false", "answers have no tokens"),
        "ksql.query.pull.consistency.token.enabled ksql.query.push.v2.continuation.tokens.enabled",
    ),
    (Only("true", "a cast of null is null"), "ksql.cast.strings.preserve.nulls"),
    (Only("true", "an element that fails is null, and the rest of its value stays"), "ksql.nested.error.set.null"),
    (Only("false", "SUBSTRING takes a position from 1, and a length"), "ksql.functions.substring.legacy.args"),
    (
        Only("true", "GRACE PERIOD decides when a join writes a row without a partner"),
        "__enable.kstreams.outer.join.spurious.results.fix__",
    ),
    (Only("false", "the key chooses the partition"), "partitioner.ignore.keys"),
    (Only("false", "a query commits its own transactions"), "transaction.two.phase.commit.enable"),
    (Refused("use ottla.bad.records and ottla.dead.letter.topic"), "errors.dead.letter.queue.topic.name"),
    (Refused("name the column with the time in WITH (TIMESTAMP=…)"), "default.timestamp.extractor"),
    (
        Refused("KEY_FORMAT, VALUE_FORMAT and WINDOW_SIZE in WITH say how to read and write records"),
        "default.key.serde default.list.* default.value.serde key.deserializer key.serializer value.deserializer \
         value.serializer window.size.ms windowed.inner.class.serde",
    ),
    (
        Refused("it is about Java classes, and Ottla runs none"),
        "default.client.supplier default.production.exception.handler interceptor.classes ksql.extension.dir \
         ksql.functions._global_.* ksql.metrics.extension ksql.udf.enable.security.manager ksql.udfs.enabled \
         metric.reporters partitioner.class processing.exception.handler* processor.wrapper.class \
         production.exception.handler",
    ),
    (Refused("the server names each query, and EXPLAIN shows its group"), "application.id group.id transactional.id"),
    (Refused("use PARTITIONS and REPLICAS in WITH"), "ksql.sink.partitions ksql.sink.replicas"),
    (Refused("the server chooses the settings of its own topics"), "ksql.internal.topic.min.insync.replicas topic.*"),
    (
        OfServer,
        "allow.os.group.write.access application.server bootstrap.servers config.providers* ksql.access.validator.enable \
         ksql.authorization.* ksql.client.ip_port.configuration.enabled ksql.connect.* ksql.deployment.type \
         ksql.hidden.topics ksql.internal.topic.replicas ksql.logging.* ksql.metastore.backup.location \
         ksql.properties.overrides.denylist ksql.query.persistent.* ksql.query.pull.max.concurrent.requests \
         ksql.query.pull.max.hourly.bandwidth.megabytes ksql.query.pull.max.qps ksql.query.pull.router.thread.pool.size \
         ksql.query.pull.thread.pool.size ksql.query.push.v2.max.hourly.bandwidth.megabytes \
         ksql.query.transient.max.bytes.buffering.total ksql.queryanonymizer.* ksql.readonly.topics ksql.schema.registry.* \
         ksql.security.extension.class ksql.service.id ksql.transient.query.cleanup.* ksql.websocket.* sasl.* security.* \
         ssl.* state.dir",
    ),
];

/// The treatment of a short name.
pub fn treatment(name: &str) -> Option<Treatment> {
    // No row depends on where these clients begin to read.
    if let Some(name) = ["admin.", "global.consumer.", "restore.consumer."].iter().find_map(|prefix| name.strip_prefix(prefix)) {
        return if name == super::OFFSET_RESET { Some(Accepted) } else { find(name) };
    }
    find(name)
}

fn find(name: &str) -> Option<Treatment> {
    let matches = |known: &str| known.strip_suffix('*').map_or(known == name, |start| name.starts_with(start));
    TABLE.iter().find(|(_, names)| names.split(' ').any(matches)).map(|(treatment, _)| *treatment)
}
