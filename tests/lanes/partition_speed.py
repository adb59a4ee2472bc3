#!/usr/bin/env python3
"""Compares Ottla with Apache Kafka on topics with up to 1,000 partitions, and prints one Markdown table, row by row.

    cargo build --profile dist -p ottla && python3 tests/lanes/partition_speed.py      half an hour; 15 GB of disk
    python3 tests/lanes/partition_speed.py --rows keyed-1000 --replicas 1 --systems ottla --repeats 1

All producers have acks=all. `ottla bench` opens 4 connections to each broker, with 5 requests in flight on each, unless a row
says otherwise. Brokers and load share all cores. The systems take turns (A B C C B A). A cell has the median and the range of the repeats.

- "with write-back" adds the time of a `sync` after the run, in which the kernel writes the rest of the records.
- "disk bytes / byte" is all that the device has written for the run, for each byte of batches on each replica.
- The reader of old records runs for at most 2 s, after its topic has left the page cache.
- Kafka's clients have their default settings, and send a fixed number of records.
- The rows "CPU time" (--rows ceiling) have a network thread and a disk thread, as on a larger machine. They show each kind of thread.
- Without --rows, only some rows have three replicas, or a Kafka that fsyncs. Three Kafka brokers then need six cores.

A measurement that breaks prints its reason to standard error, and the others go on. The exit status is then 1. No figure fails a run.
"""
import argparse
import contextlib
import functools
import os
import subprocess
import sys
import time
from collections.abc import Callable
from typing import TypeVar

import partition_loads as loads
from bench import shown
from brokers import Cluster, LaneFailed, binary, say
from kafka import Kafka
from kafkatools import Missing, Tools, need_command
from machine_speed import cell, median, ratios
from partition_loads import KEPT_BYTES_MAX, KEYED, LARGE, SINGLE, Figures, Topic

T = TypeVar("T")
Measure = Callable[[Topic, int], Figures]

SYSTEMS = {"ottla": "Ottla", "kafka": "Kafka", "flushing": "Kafka, flush.messages=1", "earlier": "earlier Ottla"}
# The partitions and the title of each row. Consumers come first, because they read from offset 0. The largest topic comes last, so that
# its idle replicas burden no other row.
ROWS = {
    "fetch": (1, "a consumer, from the page cache"),
    "cold": (1, "a producer at 20 MB/s, and a reader of old records"),
    "large-1": (1, "batches of 16 KiB"),
    "java": (100, "kafka-producer-perf-test, 100 B, and a group"),
    "librdkafka": (100, "librdkafka, keyed, 100 B, and a group"),
    "keyed-100": (100, "16 batches of 1 to 8 keyed records"),
    "large-100": (100, "batches of 16 KiB"),
    "consumed-100": (100, "batches of 16 KiB, and a group"),
    "keyed-deep-100": (100, "keyed, 256 requests in flight"),
    "deep-100": (100, "16 KiB, 256 requests in flight"),
    "heavy-100": (100, "16 KiB, 32 MiB in flight"),
    "millions": (100, "records of 100 B in batches of 128 KiB"),
    "session": (1000, "one record and its fetch, in a session of idle partitions"),
    "keyed-1000": (1000, "16 batches of 1 to 8 keyed records"),
    "large-1000": (1000, "batches of 16 KiB"),
}
LOADS = {"keyed": KEYED, "large": LARGE, "keyed-deep": loads.KEYED_DEEP, "deep": loads.DEEP, "heavy": loads.HEAVY, "millions": loads.MILLIONS}
# Unless the user names rows, only these have three replicas, or a Kafka that fsyncs.
REPLICATED = ["keyed-100", "large-100", "millions", "keyed-1000"]
FLUSHING = ["keyed-100", "large-100"]
# With fewer cores for each, Kafka's brokers starve each other.
KAFKA_CORES = 2
OWN_THREADS = ["num.network.threads=1", "ottla.disk.threads.enable=true"]
CEILINGS = [
    (1, "a consumer", None),
    (1, "one record of 100 B, 500 connections", loads.CROWD),
    (100, "keyed records", KEYED),
    (100, "batches of 16 KiB", LARGE),
    (100, "16 KiB, 256 requests in flight", loads.DEEP),
]
# These settings only shorten the waits between two runs.
SETTINGS = ["log.retention.check.interval.ms=1000", "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1"]
KAFKA_SETTINGS = ["log.segment.delete.delay.ms=0", "log.initial.task.delay.ms=0"]
# As in kafka-producer-perf-test.sh.
PERF_TEST_FLAGS = ["-Xmx512m", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20"]


class Run:
    """The rows of one replication factor. Each cluster starts once."""

    def __init__(self, options: argparse.Namespace, replicas: int, stack: contextlib.ExitStack) -> None:
        self.options, self.replicas, self.stack, self.failures = options, replicas, stack, 0
        self.clusters: dict[str, Cluster | None] = {}
        self.topics: dict[tuple[Cluster, int], Topic] = {}

    def attempt(self, what: str, work: Callable[..., T], *arguments: object) -> T | None:
        begun = time.monotonic()
        try:
            return work(*arguments)
        except (LaneFailed, Missing, OSError, RuntimeError, ZeroDivisionError, subprocess.SubprocessError) as error:
            print(f"FAILED: {what}: {error}", file=sys.stderr)
            self.failures += 1
            return None
        finally:
            print(f"{what}: {time.monotonic() - begun:.1f} s", file=sys.stderr)

    def start(self, system: str, *settings: str) -> Cluster:
        program = self.options.earlier if system == "earlier" else self.options.broker
        cluster = Kafka(self.replicas, SETTINGS + KAFKA_SETTINGS, "1g") if system == "kafka" else Cluster(self.replicas, [*SETTINGS, *settings], program)
        self.stack.enter_context(cluster)
        # A graceful stop would hand over each partition.
        for broker in cluster.brokers:
            self.stack.callback(broker.kill)
        if system == "kafka" and self.options.warm_up:
            self.attempt("Kafka's warm-up", self.warm_up, cluster)
        return cluster

    def warm_up(self, cluster: Cluster) -> None:
        """Small requests make the JVM compile the most code for the fewest bytes."""
        topic, seconds = self.topic(cluster, 100), max(1, self.options.warm_up // 8)
        # Deleted segments make the JVM compile some code again.
        for is_first in (True, False):
            topic.bench("produce", SINGLE, 2 * seconds)
            topic.bench("produce", loads.bounded(topic, KEYED), seconds)
            if is_first:
                # It reads from offset 0.
                topic.bench("consume", "--fetch-bytes 4096", seconds)
                topic.bench("produce", loads.bounded(topic, LARGE), seconds)
            topic.empty()

    def topic(self, cluster: Cluster, partitions: int) -> Topic:
        if (cluster, partitions) not in self.topics:
            self.topics[cluster, partitions] = Topic(cluster, partitions)
        return self.topics[cluster, partitions]

    def measure(self, system: str, partitions: int, measure: Measure, seconds: int) -> Figures:
        cluster = self.clusters["kafka" if system == "flushing" else system]
        if cluster is None:
            raise LaneFailed("its cluster has not started")
        topic = self.topic(cluster, partitions)
        for other in self.topics.values():
            other.empty(KEPT_BYTES_MAX if other.partitions == partitions else KEPT_BYTES_MAX // 10)
        topic.set_flushing(system == "flushing")
        return measure(topic, seconds)

    def row(self, systems: list[str], partitions: int, title: str, measure: Measure) -> None:
        found: dict[str, list[Figures]] = {system: [] for system in SYSTEMS}
        for repeat in range(self.options.repeats):
            for system in reversed(systems) if repeat % 2 else systems:
                what = f"{SYSTEMS[system]}, {partitions} x {self.replicas}, {title}"
                found[system].append(self.attempt(what, self.measure, system, partitions, measure, self.options.seconds) or {})
        head = [str(self.replicas), f"{partitions:,}", title]
        for name in dict.fromkeys(name for repeats in found.values() for figures in repeats for name in figures) or ["-"]:
            values = {system: [figures.get(name) for figures in repeats] for system, repeats in found.items()}
            cells = ["failed" if found[system] and not any(found[system]) else cell(values[system]) for system in self.options.systems]
            say("| " + " | ".join([*head, name, *cells, shown(median(ratios(values["ottla"], values["kafka"])))]) + " |")
            head = ["", "", ""]

    @functools.cached_property
    def tools(self) -> Tools:
        tools = Tools()
        tools.flags = PERF_TEST_FLAGS
        return self.stack.enter_context(tools)

    def load(self, row: str, topic: Topic, seconds: int) -> Figures:
        if row == "fetch":
            return loads.fetch(topic, seconds)
        if row == "cold":
            return loads.cold_reader(topic, self.topic(topic.cluster, 2), seconds)
        if row in ("java", "librdkafka"):
            need_command("kcat", "kcat")
            return loads.java(self.tools, topic, seconds) if row == "java" else loads.librdkafka(topic, seconds)
        if row == "consumed-100":
            need_command("kcat", "kcat")
            return loads.consumed(topic, seconds)
        if row == "session":
            return loads.idle_session(topic, seconds)
        return loads.produce(LOADS[row.rstrip("-01")], topic, seconds)

    def compare(self) -> None:
        chosen = self.options.rows or (ROWS if self.replicas == 1 else REPLICATED)
        is_starved = not self.options.rows and self.replicas > 1 and (os.cpu_count() or 1) < KAFKA_CORES * self.replicas
        if is_starved:
            print("Three Kafka brokers would starve each other on this machine. They run only with --rows.", file=sys.stderr)
        for row, (partitions, title) in ROWS.items():
            is_about_reads = row in ("fetch", "cold", "session")
            left_out = {
                "kafka": is_starved,
                "flushing": is_starved or is_about_reads or row not in (self.options.rows or FLUSHING),
                "earlier": partitions > 1,
            }
            systems = [system for system in self.options.systems if not left_out.get(system)]
            if row not in chosen or not systems or (is_about_reads and self.replicas > 1):
                continue
            for name in ("kafka" if system == "flushing" else system for system in systems):
                if name not in self.clusters:
                    self.clusters[name] = self.attempt(f"the start of {SYSTEMS[name]}", self.start, name)
            measure = functools.partial(self.load, row)
            # This creates the topic of the offsets, and warms up the client's JVM and Kafka's code for groups and idempotence.
            if row in ("java", "librdkafka") and self.options.warm_up and (row == "java" or "java" not in chosen):
                for system in (system for system in systems if system != "flushing"):
                    self.attempt(f"the clients' warm-up on {SYSTEMS[system]}", self.measure, system, partitions, measure, 2)
            self.row(systems, partitions, title, measure)

    def ceilings(self) -> None:
        if "ceiling" in (self.options.rows or ["ceiling"]) and "ottla" in self.options.systems:
            systems = [system for system in self.options.systems if system in ("ottla", "earlier")]
            for system in systems:
                settings = OWN_THREADS if system == "ottla" else OWN_THREADS[:1]
                self.clusters[system] = self.attempt(f"the start of {SYSTEMS[system]}", self.start, system, *settings)
            for partitions, title, load in CEILINGS:
                if self.replicas == 1 or partitions > 1:
                    self.row(systems, partitions, f"CPU time: {title}", functools.partial(loads.threads, load))


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for flag, choices in (("--rows", [*ROWS, "ceiling"]), ("--systems", ["ottla", "kafka", "flushing"]), ("--replicas", ["1", "3"])):
        parser.add_argument(flag, nargs="+", choices=choices, default=choices, metavar="NAME", help="some of: " + " ".join(choices))
    parser.set_defaults(rows=[])
    parser.add_argument("--seconds", type=int, default=2, help="the length of a run (2)")
    parser.add_argument("--repeats", type=int, default=5, help="the runs for each cell (5)")
    parser.add_argument("--warm-up", type=int, default=80, help="the seconds of load before Kafka's first run (80)")
    parser.add_argument("--broker", help="Ottla's binary ($OTTLA, or target/dist/ottla)")
    parser.add_argument("--load", help="the binary for `ottla bench` (that of the broker)")
    parser.add_argument("--earlier", help="an earlier binary of Ottla, for the rows with one partition and those of CPU time")
    options = parser.parse_args()
    if min(options.seconds, options.repeats) < 1:
        parser.error("--seconds and --repeats must be at least 1")
    options.systems = options.systems + ["earlier"] * bool(options.earlier)
    options.broker = options.broker or binary("dist")
    return options


def main() -> None:
    options, failures = parse_options(), 0
    os.environ["OTTLA"] = options.load or options.broker
    header = ["replicas", "partitions", "load", "figure", *(SYSTEMS[system] for system in options.systems), "Ottla / Kafka"]
    say("| " + " | ".join(header) + " |\n|" + "---|" * len(header))
    for replicas in options.replicas:
        for part in (Run.compare, Run.ceilings):
            with contextlib.ExitStack() as stack:
                run = Run(options, int(replicas), stack)
                part(run)
                failures += run.failures
    sys.exit(1 if failures else 0)


if __name__ == "__main__":
    main()
