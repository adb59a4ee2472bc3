#!/usr/bin/env python3
"""Debezium and Ottla read one database. Their keys, values, schemas, headers and partitions must be equal, but for DIFFERENCES.

    python3 tests/lanes/connect_debezium.py [--record]      needs PostgreSQL, Java 17, Maven and confluent-kafka

With --record, it keeps Debezium's values in tests/golden/connect/debezium.jsonl, for `cargo test --test connect_postgres`.
"""
import argparse
import collections
import json
import re

from brokers import Cluster, main, say
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, TopicPartition
from connect_debezium_differences import DIFFERENCES, MISSING
from connect_debezium_golden import record
from connect_debezium_tables import MODES, after_the_copy, before_the_copy
from connect_servers import ApacheWorker, Postgres, Worker, ottla
from containers import expect, wait_for

PARTITIONS = 5
KEEP_NULLS = {f"{part}.converter.replace.null.with.default": "false" for part in ("key", "value")}
# Both go on after a row that they can't convert.
SIDES = {"theirs": {"event.processing.failure.handling.mode": "warn"}, "ours": {"errors.tolerance": "all"}}
TIMES = ("ts_ms", "ts_us", "ts_ns")


def consume(cluster, topic):
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "lane", "enable.auto.commit": False,
                         "enable.partition.eof": True, "isolation.level": "read_committed"})
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in range(PARTITIONS)])
    messages, ended = [], set()
    while len(ended) < PARTITIONS:
        message = consumer.poll(90)
        expect(message is not None, f"{topic} does not end")
        if message.error():
            expect(message.error().code() == KafkaError._PARTITION_EOF, str(message.error()))
            ended.add(message.partition())
        else:
            messages.append(message)
    consumer.close()
    return messages


def wait_for_mark(cluster, worker, name, count):
    def has_mark():
        task = worker.task(name)
        expect(task.get("state") != "FAILED", f"{name} has failed: {task.get('trace')}")
        return len(consume(cluster, f"{name}_marks")) >= count
    wait_for(f"mark {count} of {name}", has_mark, 300)


def run_sources(cluster, database, workers):
    """One connector for each side and mode. It sends all tables but the marks to one topic."""
    database.sql(before_the_copy())
    connectors = [(f"{side}_{mode}", side, mode) for mode in MODES for side in SIDES]
    for name, side, mode in connectors:
        for topic in (name, f"{name}_marks"):
            ottla(cluster, "topic", "create", topic, "--partitions", str(PARTITIONS))
        workers[side].create(name, database.source(name, r"public\..*") | MODES[mode] | SIDES[side] | {
            "topic.prefix": mode, "transforms": "route", "transforms.route.type": "org.apache.kafka.connect.transforms.RegexRouter",
            "transforms.route.regex": r".*?(_marks)?$", "transforms.route.replacement": f"{name}$1"})
        wait_for_mark(cluster, workers[side], name, 1)
    database.sql(after_the_copy())
    for name, side, _ in connectors:
        wait_for_mark(cluster, workers[side], name, 2)


def facts_of(message):
    """All that is compared. Times of processing are left out, and so is the moment of each side's own copy."""
    facts = {f"header.{name}": value and value.decode() for name, value in message.headers() or []}
    if message.key():
        facts |= {"key": message.key().decode(), "partition": message.partition()}
    if message.value() is None:
        return facts
    schema, payload = json.loads(message.value()).values()
    for side, row in zip(("before", "after"), schema["fields"]):
        facts |= {f"schema.{field.pop('field')}": field for field in row.pop("fields")}
        facts |= {f"{side}.{column}": value for column, value in (payload[side] or {}).items()}
        payload[side] = payload[side] and [column for column in payload[side] if column not in ("one", "many", "required", "preset")]
    own = ("version", "lsn", "txId", "sequence", *TIMES) if payload["op"] == "r" else ("version",)
    facts |= {f"source.{name}": value for name, value in payload.pop("source").items() if name not in own}
    return facts | {"envelope": schema, "payload": payload | dict.fromkeys(TIMES)}


def events(cluster, side):
    """The facts of each record, by a name such as `usual t_text c100`: mode, table, operation and id. A tombstone has the operation x."""
    found, last = {}, {}
    for mode in MODES:
        for message in consume(cluster, f"{side}_{mode}"):
            facts = facts_of(message)
            if "payload" in facts:
                last[message.key()] = facts["source.table"], facts.get("after.id", facts.get("before.id", ""))
            table, row = last[message.key()] if message.key() or "payload" in facts else ("keyless", "")
            name = f"{mode} {table} {facts.get('payload', {}).get('op', 'x')}{row}"
            expect(name not in found, f"{side}: {name} came twice")
            found[name] = facts
    return found


def differences(ours, theirs):
    for name in sorted(ours | theirs):
        if name not in ours or name not in theirs:
            yield name, ours.get(name, MISSING), theirs.get(name, MISSING)
            continue
        for fact in ours[name] | theirs[name]:
            our, their = (side[name].get(fact, MISSING) for side in (ours, theirs))
            if repr(our) != repr(their):
                yield f"{name} {fact}", our, their


def compare(ours, theirs):
    """Returns the places of the listed differences."""
    counts, places, wrong = collections.Counter(), set(), []
    for place, our, their in differences(ours, theirs):
        reasons = [reason for reason, pattern, holds in DIFFERENCES if re.search(pattern, place) and holds(our, their)]
        counts.update(reasons[:1])
        places.add(place)
        wrong += [] if reasons else [f"{place}: ours {our!r:.300}, theirs {their!r:.300}"]
    expect(not wrong, f"{len(wrong)} differences are not listed:\n" + "\n".join(wrong[:40]))
    for reason in dict.fromkeys(reason for reason, _, _ in DIFFERENCES):
        expect(counts[reason], f"this is no difference: {reason}")
        say(f"{counts[reason]:6} times: {reason}")
    say(f"all else is equal in {len(ours)} records")
    return places


def lane():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--record", action="store_true", help="write the file for `cargo test` again")
    is_recording = parser.parse_args().record
    with Cluster(1) as cluster, Postgres(cluster, ["fsync=off", "autovacuum=off"]) as database:
        with ApacheWorker(cluster, KEEP_NULLS) as apache, Worker(cluster) as worker:
            run_sources(cluster, database, {"theirs": apache, "ours": worker})
            theirs, ours = (events(cluster, side) for side in SIDES)
        listed = compare(ours, theirs)
        if is_recording:
            record(database, theirs, listed)


if __name__ == "__main__":
    main(lane)
