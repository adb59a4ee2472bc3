#!/usr/bin/env python3
"""Measures share groups in Ottla and in Apache Kafka: three brokers, three replicas, records of 100 bytes, and franz-go as the client.

Ottla fsyncs each delivery and each acknowledgement. Kafka has its defaults, and does not fsync.

    scale       A group of 100 or 1,000 consumers starts on one partition, and accepts 20 records for each consumer. The row has the
                time, the brokers' CPU time, and the growth of their memory: anonymous memory in Ottla, live objects in Kafka.
                The CPU time to join includes two descriptions of the group in each second. Memory varies by about 1 MB.
    throughput  Six consumers accept a backlog in three partitions, with 500 or 10 records in a fetch. The first 40 % warm the
                brokers up. The row has the confirmed records for each CPU second of the three brokers.
    failover    One consumer takes a record every 10 ms. The row has its longest pause after a SIGKILL of the partition's leader.

Not a test: it never fails because of its figures.
"""
import argparse
import itertools
import resource
import subprocess
import threading
import time
from typing import Any

from brokers import Cluster, main, say, use_dist_binary, wait_registered, with_parent
from figures import Figures
from group_speed import cpu_seconds, live_bytes
from kafka import Kafka
from share_queue import Queue, until
from share_workers import install_load

SYSTEMS = {"ottla": Cluster, "kafka": Kafka}
SETTINGS = ["group.share.max.size=1000", "max.connections.per.ip=20000", "offsets.topic.num.partitions=3",
            "share.coordinator.state.topic.num.partitions=3", "group.share.min.heartbeat.interval.ms=1000"]
WARM_UP, MEASURED_END = 0.4, 0.9
FAILOVER_SECONDS_MAX = 40


class Consumers:
    """The program clients/go/share-load, as a context. `flags` are its options."""

    def __init__(self, program: list[str], queue: Queue, **flags: Any) -> None:
        flags |= {"bootstrap": queue.cluster.bootstrap, "group": queue.name, "topic": queue.name}
        self.process = subprocess.Popen(program + [f"-{name}={value}" for name, value in flags.items()], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True, preexec_fn=with_parent())
        self.times: list[float] = []
        self.confirmed = 0
        threading.Thread(target=self.listen, daemon=True).start()

    def listen(self) -> None:
        for at, count in map(str.split, self.process.stdout):
            self.times.append(float(at))
            self.confirmed = int(count)

    def reach(self, count: float) -> int:
        until(f"{count:.0f} records are confirmed", lambda: self.confirmed >= count, pause=0.005)
        return self.confirmed

    def __enter__(self) -> "Consumers":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.stdin.close()
        try:
            self.process.wait(10)
        except subprocess.TimeoutExpired:
            self.process.kill()


class Bench:
    """The rows of one system."""

    def __init__(self, system: str, cluster: Cluster, program: list[str], figures: Figures) -> None:
        self.system, self.cluster, self.program, self.figures = system, cluster, program, figures

    def cpu(self) -> float:
        return sum(cpu_seconds(broker.process.pid) for broker in self.cluster.brokers)

    def memory(self) -> int:
        return sum(map(live_bytes, self.cluster.brokers))

    def backlog(self, name: str, partitions: int, records: int) -> Queue:
        queue = Queue(self.cluster, name, partitions)
        # Kafka assigns a new group's partitions only at a later heartbeat.
        queue.configure("share.heartbeat.interval.ms=1000")
        fill(queue, records)
        return queue

    def scale(self, counts: list[int]) -> None:
        with Consumers(self.program, self.backlog("first", 1, 2000), records=10) as consumers:
            consumers.reach(2000)
        # One baseline for all sizes, because a broker reuses the memory of the smaller group.
        memory = self.memory()
        for count in sorted(counts):
            queue, row = Queue(self.cluster, f"scale-{count}", 1), f"{count} consumers"
            began, cpu = time.monotonic(), self.cpu()
            with Consumers(self.program, queue, consumers=count, records=10, wait="5s") as consumers:
                wait_assigned(queue, count)
                joined, cpu_joined = time.monotonic(), self.cpu()
                fill(queue, 20 * count)
                consumers.reach(20 * count)
                for unit, value in (("s to join", joined - began), ("CPU s to join", cpu_joined - cpu),
                                    ("s for 20 records each", time.monotonic() - joined), ("CPU s for 20 records each", self.cpu() - cpu_joined),
                                    ("MB of memory", (self.memory() - memory) / 1e6)):
                    self.figures.note(row, unit, self.system, value)

    def throughput(self, fetch_records: int, records: int) -> None:
        queue = self.backlog(f"throughput-{fetch_records}", 3, records)
        with Consumers(self.program, queue, consumers=6, records=fetch_records) as consumers:
            first, began, cpu = consumers.reach(WARM_UP * records), time.monotonic(), self.cpu()
            count = consumers.reach(MEASURED_END * records) - first
            for unit, seconds in (("records per CPU s", self.cpu() - cpu), ("records per s", time.monotonic() - began)):
                self.figures.note(f"{fetch_records} records in a fetch", unit, self.system, count / seconds, higher=True)

    def failover(self) -> None:
        queue = self.backlog("failover", 1, 5000)
        leader = queue.leader()
        with Consumers(self.program, queue, records=1, pause="10ms") as consumers:
            consumers.reach(50)
            before = len(consumers.times) - 1
            leader.kill()
            wanted, deadline = consumers.confirmed + 50, time.monotonic() + FAILOVER_SECONDS_MAX
            until("deliveries resume", lambda: consumers.confirmed >= wanted or time.monotonic() > deadline)
            if consumers.confirmed < wanted:
                say(f"{self.system}: deliveries have not resumed after {FAILOVER_SECONDS_MAX} s; repeat with --rows failover")
                return
            pause = max(later - earlier for earlier, later in itertools.pairwise(consumers.times[before:]))
        self.figures.note("kill of the leader", "s without deliveries", self.system, pause)


def fill(queue: Queue, records: int) -> None:
    queue.ottla(f"kafka-producer-perf-test --topic {queue.name} --num-records {records} --record-size 100 --throughput -1")


def wait_assigned(queue: Queue, count: int) -> None:
    until(f"{count} members have a partition", lambda: sum(bool(member["partitions"]) for member in queue.describe("members")) == count, pause=0.5)


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    rows = ["scale", "throughput", "failover"]
    parser.add_argument("--systems", nargs="+", choices=SYSTEMS, default=list(SYSTEMS))
    parser.add_argument("--rows", nargs="+", choices=rows, default=rows)
    parser.add_argument("--consumers", nargs="+", type=int, default=[100, 1000], help="the sizes of the groups in the row scale")
    parser.add_argument("--fetches", type=int, default=8000, help="the size of each backlog in the row throughput, in fetches")
    options = parser.parse_args()
    use_dist_binary()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    program, figures = install_load(), Figures(*options.systems)
    for system in options.systems:
        with SYSTEMS[system](3, SETTINGS) as cluster:
            wait_registered(cluster.bootstrap)
            bench = Bench(system, cluster, program, figures)
            if "scale" in options.rows:
                bench.scale(options.consumers)
            if "throughput" in options.rows:
                for fetch_records in (10, 500):
                    bench.throughput(fetch_records, fetch_records * options.fetches)
            if "failover" in options.rows:
                bench.failover()
            # The last brokers of a Kafka cluster would wait in vain for a controller.
            for broker in cluster.brokers:
                broker.kill()
    figures.show()


if __name__ == "__main__":
    main(lane)
