#!/usr/bin/env python3
"""Runs the same queries on the embedded engine and on Flink with two task managers, and compares the records that they write.

    cargo build --release -p ottla && python3 tests/lanes/sql_flink.py      needs Java 17 and Maven

The SQL server submits, lists and stops all jobs. `sql_flink_cases.py` has the queries and their input. The last four queries run
together, and one task manager gets SIGKILL while they have open transactions.
"""
import argparse
import collections
import contextlib
import json
import signal
from collections.abc import Iterable
from typing import Any

import sql_flink_cases as cases
from brokers import Cluster, LaneFailed, binary, main, say
from containers import call, expect
from flink import LocalFlink, http, wait_for
from sql_engines import BROKER_SETTINGS, Progress, Refused, group_of, ksql, last_failure, started_flink
from sql_server import SqlServer

FLINK_SETTINGS: dict[str, object] = {
    "parallelism.default": 2, "taskmanager.numberOfTaskSlots": 8, "heartbeat.interval": "2s",
    "env.java.default-opts.all": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:ReservedCodeCacheSize=200m",
}
ON_FLINK = {"ottla.engine": "flink"}


class Topics:
    """Writes the input, and reads results."""

    def __init__(self, bootstrap: str) -> None:
        from confluent_kafka import Producer
        self.bootstrap, self.ends = bootstrap, collections.Counter[tuple[str, int]]()
        self.producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "partitioner": "murmur2", "log_level": 0})

    def write(self, records: Iterable[cases.Record]) -> None:
        def count(error: object, message: Any) -> None:
            expect(not error, f"the broker refuses a record: {error}")
            self.ends[message.topic(), message.partition()] += 1

        for topic, key, value, timestamp in records:
            raw = json.dumps(value) if isinstance(value, dict) else value
            self.producer.produce(topic, raw, key, timestamp=timestamp, headers={"trace": str(timestamp)}, on_delivery=count)
        expect(self.producer.flush(300) == 0, "the broker has not taken the input")

    def read(self, topic: str, isolation: str = "read_committed") -> list[Any]:
        from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, TopicPartition
        settings = {"bootstrap.servers": self.bootstrap, "group.id": "check", "isolation.level": isolation, "enable.partition.eof": True,
                    "enable.auto.commit": False, "fetch.wait.max.ms": 10}
        with contextlib.closing(Consumer(settings)) as consumer:
            messages, unread = [], set(consumer.list_topics(topic, 120).topics[topic].partitions)
            consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in unread])
            while unread:
                message = consumer.poll(120)
                expect(message is not None, f"the consumer does not reach the end of {topic}")
                if error := message.error():
                    expect(error.code() == KafkaError._PARTITION_EOF, f"the consumer fails: {error}")
                    unread.discard(message.partition())
                else:
                    messages.append(message)
        return messages


class Pair:
    """One query on both engines."""

    def __init__(self, server: str, flink: str, topics: Topics, name: str, query: cases.Query) -> None:
        self.server, self.topics, self.name, self.query = server, topics, name, query
        self.embedded_id, self.flink_id = self.create("embedded", {}), self.create("flink", ON_FLINK)
        jobs = [job["jid"] for job in http(flink + "/jobs/overview")["jobs"] if job["name"] == group_of(self.flink_id)]
        expect(len(jobs) == 1, f"Flink has {len(jobs)} jobs for {name}")
        self.job = f"{flink}/jobs/{jobs[0]}"
        self.sources = [source.lower() for source in ksql(server, f"EXPLAIN {self.flink_id};")["queryDescription"]["sources"]]

    def create(self, engine: str, properties: dict[str, str]) -> str:
        name = f"{self.name}_{engine}"
        statement = f"CREATE {self.query.kind} {name} WITH (kafka_topic='{name}'{self.query.options}) AS {self.query.select};"
        answer = ksql(self.server, statement, properties | self.query.properties)
        expect(not answer["warnings"], f"{name}: {answer['warnings']}")
        return answer["commandStatus"]["queryId"]

    def wait_read(self, query_id: str, may_restart: bool = False) -> None:
        def is_read() -> bool:
            if not may_restart and (cause := last_failure(self.job)):
                raise LaneFailed(f"the job of {self.name} fails: {cause}")
            return progress.records() >= progress.total

        ends = {partition: end for partition, end in self.topics.ends.items() if partition[0] in self.sources}
        with contextlib.closing(Progress(self.topics.bootstrap, group_of(query_id), ends)) as progress:
            wait_for(f"{query_id} to read its input", is_read)

    def result(self, engine: str) -> list[dict[str, Any]]:
        """The records by key. Numbers keep their digits."""
        rows = []
        for message in self.topics.read(f"{self.name}_{engine}"):
            value = json.loads(message.value(), parse_float=lambda digits: {"number": digits}) if message.value() else {"tombstone": True}
            row = {"key": message.key(), "time": message.timestamp()[1], **(value if isinstance(value, dict) else {"bare": value})}
            # A window or an unmatched row has no record of its own, whose headers it could keep.
            if "WINDOW" not in self.query.select and "OUTER" not in self.query.select:
                row |= {"headers": message.headers(), "partition": message.key() and message.partition()}
            rows.append(row)
        if self.query.kind == "STREAM":
            return sorted(rows, key=lambda row: (row["time"], json.dumps(row, default=repr, sort_keys=True)))
        if self.query.has_free_order:
            updates = collections.Counter(row["key"] for row in rows)
            rows = list({row["key"]: row | {"updates": updates[row["key"]]} for row in rows}.values())
        return sorted(rows, key=lambda row: row["key"])

    def finish(self, may_restart: bool = False) -> None:
        """Stops both queries at the end of the input, and compares their results."""
        self.wait_read(self.embedded_id, may_restart)
        self.wait_read(self.flink_id, may_restart)
        ours = self.result("embedded")
        # The last watermark can follow the last offset. If rows stay missing, the comparison names them.
        with contextlib.suppress(LaneFailed):
            wait_for("Flink's last rows", lambda: len(self.result("flink")) >= len(ours))
        if self.query.kind == "TABLE":
            self.check_pull()
        for query_id, engine in ((self.embedded_id, "embedded"), (self.flink_id, "flink")):
            wait_for(f"SHOW QUERIES to list {query_id}", lambda: (query_id, engine, "RUNNING") in self.listed())
            ksql(self.server, f"TERMINATE {query_id};")
        wait_for("the end of the job", lambda: http(self.job + "/status")["status"] == "FINISHED")
        expect(all(query[0] != self.flink_id for query in self.listed()), f"SHOW QUERIES still lists {self.flink_id}")
        theirs = self.result("flink")
        expect(ours and ours == theirs, f"{self.name} has {len(ours)} records embedded, and {len(theirs)} on Flink{differences(ours, theirs)}")
        say(f"{self.name}: {len(ours)} equal records")

    def check_pull(self) -> None:
        """The server's copy of Flink's table answers as the embedded table does."""
        def pull(engine: str) -> list[str]:
            statement = f"SELECT *, ROWTIME FROM {self.name}_{engine};"
            return sorted(call(binary(), "sql", self.server, "--output", "json", feed=statement).splitlines())

        with contextlib.suppress(LaneFailed):
            wait_for("the copy of Flink's table", lambda: pull("flink") == pull("embedded"))
        ours, theirs = pull("embedded"), pull("flink")
        expect(ours and ours == theirs, f"pull queries over {self.name} differ in {sorted(set(ours) ^ set(theirs))[:4]}")
        say(f"{self.name}: {len(ours)} equal rows in a pull query")

    def listed(self) -> list[tuple[str, str, str]]:
        return [(query["id"], query["engine"], query["state"]) for query in ksql(self.server, "SHOW QUERIES;")["queries"]]

    def uncommitted(self) -> int:
        return len(self.topics.read(self.name + "_flink", "read_uncommitted")) - len(self.topics.read(self.name + "_flink"))


def differences(ours: list[dict[str, Any]], theirs: list[dict[str, Any]]) -> str:
    """The first difference in each column."""
    found: dict[str, str] = {}
    for one, other in zip(ours, theirs):
        for name in (name for name in one | other if one.get(name) != other.get(name)):
            found.setdefault(name, f"\n  {name!r} at {one['time']}: {one.get(name)!r} embedded, {other.get(name)!r} on Flink")
        if one["time"] != other["time"]:
            break
    return "".join(found.values())


def check_refusal(server: str) -> None:
    before = ksql(server, "SHOW ALL TOPICS;")
    try:
        ksql(server, "CREATE STREAM refused AS SELECT id, TRANSFORM(a, x => x + 1) AS b FROM awkward;", ON_FLINK)
    except Refused as error:
        expect("the function TRANSFORM" in str(error), f"the refusal does not name the function: {error}")
        expect(ksql(server, "SHOW ALL TOPICS;") == before, "a refused query has created a topic")
    else:
        raise LaneFailed("Flink takes a lambda")


def feed_round(topics: Topics, pairs: list[Pair], number: int) -> None:
    """The embedded engine joins with the table as it has read it, so the table's rows go first."""
    for records in (cases.users(number), cases.traffic(number)):
        for pair in pairs:
            pair.wait_read(pair.embedded_id, may_restart=True)
        topics.write(records)


def check_kill(server: SqlServer, flink: LocalFlink, topics: Topics) -> None:
    pairs = [Pair(server.url, flink.url, topics, name, query) for name, query in cases.KILLED.items()]
    feed_round(topics, pairs, cases.ROUNDS)
    for pair in pairs:
        pair.wait_read(pair.flink_id)
    # No checkpoint can begin while the job manager is paused, so the next rows stay in open transactions.
    flink.job_manager.send_signal(signal.SIGSTOP)
    feed_round(topics, pairs, cases.ROUNDS + 1)
    for pair in pairs:
        wait_for(f"an open transaction of {pair.name}", lambda: pair.uncommitted() > 0)
    flink.task_managers[0].kill()
    flink.job_manager.send_signal(signal.SIGCONT)
    feed_round(topics, pairs, cases.ROUNDS + 2)
    feed_round(topics, pairs, cases.ROUNDS + 3)
    for pair in pairs:
        pair.wait_read(pair.embedded_id, may_restart=True)
    topics.write(cases.users(cases.ROUNDS + 4))
    for pair in pairs:
        pair.finish(may_restart=True)
        restarts, aborted = http(pair.job + "/checkpoints")["counts"]["restored"], pair.uncommitted()
        say(f"  restarts from a checkpoint: {restarts}; records in aborted transactions: {aborted}")
        expect(restarts and aborted, f"the kill has not hit {pair.name}, so this run proves nothing")


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--queries", nargs="*", choices=cases.QUERIES, default=list(cases.QUERIES), help="the queries before the last four")
    names = parser.parse_args().queries
    with Cluster(1, BROKER_SETTINGS) as cluster, started_flink(cluster, 2, FLINK_SETTINGS) as flink:
        # No partition may count as idle because this machine is slow. The input's last records move all watermarks.
        settings = {"gateway.url": flink.gateway, "config.table.exec.source.idle-timeout": "0s", "config.execution.checkpointing.interval": "3s"}
        with SqlServer(cluster, settings=[f"ottla.flink.{name}={value}" for name, value in settings.items()]) as server:
            topics = Topics(cluster.bootstrap)
            ksql(server.url, cases.SOURCES)
            topics.write(cases.first_input())
            check_refusal(server.url)
            for name in names:
                Pair(server.url, flink.url, topics, name, cases.QUERIES[name]).finish()
            check_kill(server, flink, topics)


if __name__ == "__main__":
    main(lane)
