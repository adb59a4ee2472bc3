"""Writes, reads and watches topics, for the lanes of backups, adoption and tiers. Needs confluent-kafka."""
import json
import time
from collections.abc import Iterable
from typing import Any

from brokers import Broker, Cluster, LaneFailed
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition
from containers import expect, wait_for
from pipeline import tool

SECONDS = 60
TIERED = "--config remote.storage.enable=true --config segment.bytes=1048576 --config local.retention.ms=1000"


def numbered(name: str, count: int, length: int = 0) -> list[str]:
    return [f"{name}-{number}".ljust(length, ".") for number in range(count)]


def create(cluster: Cluster, topic: str, options: str = "") -> None:
    """Creates a topic with a replica on each broker, and waits for its leaders."""
    tool(cluster, f"topic create {topic} --replication-factor {len(cluster.brokers)} {options}")
    tool(cluster, f"kafka-get-offsets --topic {topic}")


def produce(cluster: Cluster, topic: str, values: Iterable[str], options: str = "--batch 10") -> None:
    tool(cluster, f"produce {topic} {options}", "".join(f"{value}\n" for value in values))


def producer(cluster: Cluster, more: dict[str, Any] | None = None) -> Producer:
    return Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True, "linger.ms": 0, "log_level": 0, **(more or {})})


def consumer(cluster: Cluster, group: str, more: dict[str, Any] | None = None) -> Consumer:
    return Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": group, "enable.auto.commit": False, "fetch.wait.max.ms": 100,
                     "log_level": 0, **(more or {})})


class Transactions:
    """A transactional producer for partition 0 of one topic."""

    def __init__(self, cluster: Cluster, topic: str, name: str) -> None:
        self.topic, self.producer = topic, producer(cluster, {"transactional.id": name, "transaction.timeout.ms": 600_000})
        self.producer.init_transactions(SECONDS)

    def begin(self, values: Iterable[str]) -> "Transactions":
        self.producer.begin_transaction()
        return self.add(values)

    def add(self, values: Iterable[str]) -> "Transactions":
        for value in values:
            self.producer.produce(self.topic, value, partition=0)
        expect(self.producer.flush(SECONDS) == 0, f"{self.topic} takes no transaction")
        return self

    def commit(self) -> None:
        self.producer.commit_transaction(SECONDS)

    def abort(self) -> None:
        self.producer.abort_transaction(SECONDS)


def entries(cluster: Cluster, topic: str, isolation: str = "read_committed") -> list[tuple[int, int, str | None, str | None]]:
    """The partition, offset, key and value of all records."""
    found, end = [], time.monotonic() + SECONDS
    with consumer(cluster, "reader", {"enable.partition.eof": True, "isolation.level": isolation}) as reader:
        left = set(reader.list_topics(timeout=SECONDS).topics[topic].partitions) if has_topic(cluster, topic) else set()
        reader.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in left])
        while left:
            expect(time.monotonic() < end, f"a consumer of {topic} is stuck after {len(found)} records")
            for message in reader.consume(10_000, 0.05):
                if not (error := message.error()):
                    texts = [None if part is None else part.decode() for part in (message.key(), message.value())]
                    found.append((message.partition(), message.offset(), *texts))
                elif error.code() == KafkaError._PARTITION_EOF:
                    left.discard(message.partition())
                elif error.code() == KafkaError.INVALID_MSG:
                    raise LaneFailed(f"a consumer of {topic} gets {error.str()} after {len(found)} records")
    return sorted(found)


def values(cluster: Cluster, topic: str, isolation: str = "read_committed") -> list[str | None]:
    return [value for *_, value in entries(cluster, topic, isolation)]


def expect_values(cluster: Cluster, topic: str, wanted: list[str]) -> None:
    found = values(cluster, topic)
    strangers = [str(value)[:20] for value in set(found) - set(wanted)][:3]
    expect(found == wanted, f"{topic} has {len(found)} records in place of {len(wanted)}" + (f", such as {strangers}" if strangers else ""))


def has_topic(cluster: Cluster, topic: str) -> bool:
    return topic in tool(cluster, "topic list").split()


def offset(cluster: Cluster, topic: str, kind: str = "latest") -> int:
    """An offset of partition 0, or -1."""
    lines = tool(cluster, f"kafka-get-offsets --topic-partitions {topic}:0 --time {kind}") if has_topic(cluster, topic) else ""
    return int(lines.strip().split(":")[-1] or -1)


def wait_until_remote(cluster: Cluster, topic: str) -> None:
    """Waits until only the remote store has the records of a topic with the settings of `TIERED`."""
    end = offset(cluster, topic)
    wait_for(f"the uploads of {topic}", lambda: offset(cluster, topic, "earliest-local") >= end, SECONDS)


def committed(cluster: Cluster, group: str, topic: str) -> int | None:
    with consumer(cluster, group) as asker:
        found = asker.committed([TopicPartition(topic, 0)], SECONDS)[0].offset
    return found if found >= 0 else None


def commit(cluster: Cluster, group: str, topic: str, position: int) -> None:
    tool(cluster, f"group reset {group} --topic {topic} --to-offset {position} --execute")


def leader(cluster: Cluster, topic: str) -> Broker:
    """The leader of partition 0."""
    def node() -> int:
        return max(0, json.loads(tool(cluster, f"topic describe {topic} --output json"))["partitions"][0]["leader"] or 0)
    return cluster.brokers[wait_for(f"a leader of {topic}", node, SECONDS) - 1]
