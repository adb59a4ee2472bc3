"""Drives queries on the embedded engine and on Flink, for `sql_flink.py` and `nexmark.py`."""
import contextlib
import json
import os
import urllib.error
import urllib.request
from collections.abc import Iterator
from typing import Any

from brokers import Cluster, LaneFailed, free_ports, with_parent
from flink import LocalFlink, http, install, local_flink

BROKER_SETTINGS = ["offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
                   "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1", "ottla.console.listener=off",
                   "ottla.metrics.listener=off", "ottla.registry.listener=off",
                   # The records have old timestamps, so the broker would delete or compact them at once.
                   "log.retention.ms=-1", "log.cleaner.min.compaction.lag.ms=9000000000000", "log.retention.check.interval.ms=86400000"]


class Refused(LaneFailed):
    """The SQL server has answered with an error."""


def ksql(url: str, statements: str, properties: dict[str, str] | None = None) -> Any:
    """The answer to the last statement. Queries read from the start."""
    body = json.dumps({"ksql": statements, "streamsProperties": {"auto.offset.reset": "earliest", **(properties or {})}}).encode()
    try:
        with local_flink.HTTP.open(urllib.request.Request(url + "/ksql", body, {"Content-Type": "application/json"}), timeout=900) as answer:
            return json.load(answer)[-1]
    except urllib.error.HTTPError as error:
        raise Refused(f"{json.load(error)['message']} The statement: {statements[:80]}") from None


def group_of(query_id: str) -> str:
    """The name of the query's consumer group, and of its job."""
    return "_ottla-sql-default_-" + query_id


@contextlib.contextmanager
def started_flink(cluster: Cluster, task_managers: int, settings: dict[str, object]) -> Iterator[LocalFlink]:
    patient = {"heartbeat.timeout": "300s", "pekko.ask.timeout": "120s", **settings}
    with contextlib.closing(LocalFlink(install(), os.path.join(cluster.folder, "flink"), free_ports(3), patient, with_parent())) as flink:
        flink.start_cluster(task_managers)
        yield flink


def last_failure(job_url: str) -> str:
    """The innermost cause of the job's last failure, if it had one."""
    entries = http(job_url + "/exceptions")["exceptionHistory"]["entries"]
    return entries[0]["stacktrace"].split("Caused by: ")[-1][:800] if entries else ""


class Progress:
    """Watches the committed offsets of a query's consumer group."""

    def __init__(self, bootstrap: str, group: str, ends: dict[tuple[str, int], int]) -> None:
        from confluent_kafka import Consumer, TopicPartition
        self.consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": group, "enable.auto.commit": False})
        self.partitions, self.total = [TopicPartition(*partition) for partition in ends], sum(ends.values())

    def records(self) -> int:
        return sum(max(partition.offset, 0) for partition in self.consumer.committed(self.partitions, 120))

    def close(self) -> None:
        self.consumer.close()
