#!/usr/bin/env python3
"""Prints the rate of Ottla with 1, 2, 4 ... shards, and the CPU time of its threads, as one Markdown table for each load.

    cargo build --profile dist -p ottla && python3 tests/lanes/shard_speed.py
    python3 tests/lanes/shard_speed.py --loads small --repeats 1

Needs Linux and a quiet machine. Brokers and load share all cores. Each run has a new cluster, and the variants take turns
(A B C C B A). A cell has the median and the range of the repeats. A ratio compares two runs of the same repeat.

- "µs" is the CPU time for one batch, as the mean of the brokers. Threads with the same name share a row. Those that never ran have none.
- `shard-0` is the main thread, which also passes all messages on.
- "largest share" is the most that a single thread has of its broker's CPU time.
"""
import argparse
import collections
import dataclasses
import os
import re
import shutil
import statistics
import sys
import time

import partition_loads as loads
from bench import figure
from brokers import SHARDS_VARIABLE, Cluster, LaneFailed, binary, say
from machine_speed import cell, ratios
from partition_loads import Figures, Topic

CORES = len(os.sched_getaffinity(0))
SHARDS_MAX = 16
# Three brokers with 1, 2, 4, 8 or 16 shards can divide them evenly.
PARTITIONS = 96
# The consumer reads them again and again.
CONSUMED_BYTES = 100_000_000
TMPFS = "/dev/shm"
RATE, BUSIEST, PROCESS = "MB/s", "µs, busiest shard", "µs, process"
RATIOS = {RATE: "rate", BUSIEST: "busiest shard", PROCESS: "process"}


@dataclasses.dataclass(frozen=True)
class Load:
    title: str
    replicas: int
    # The options of `ottla bench produce`, or None for a consumer.
    producer: str | None
    batches_per_request: int = 1
    folder: str | None = None


@dataclasses.dataclass(frozen=True)
class Variant:
    title: str
    program: str
    shards: int | None


LOADS = {
    "large": Load("3 replicas, batches of 16 KiB", 3, loads.DEEP),
    "small": Load("1 replica on tmpfs, batches of 1 to 8 records of 100 B", 1, loads.KEYED_DEEP, 16, TMPFS),
    "consumer": Load("a consumer of batches of 16 KiB, from the page cache", 1, None),
}


def drive(load: Load, topic: Topic, options: argparse.Namespace) -> tuple[float, float]:
    """Runs the load. Returns its MB/s and the number of its batches."""
    if load.producer is None:
        rate = figure(topic.bench("consume", "", options.seconds), RATE)
        return rate, rate * 1e6 * options.seconds / loads.REQUEST_BYTES[loads.LARGE]
    # The journal has a second copy of each batch.
    room = min(loads.RUN_BYTES_MAX, shutil.disk_usage(topic.cluster.folder).free // 3)
    words = re.sub(r"--connections \d+", f"--connections {options.connections}", loads.bounded(topic, load.producer, room))
    records = topic.records()
    row = topic.bench("produce", words, options.seconds)
    requests = (topic.records() - records) * figure(row, "requests/s") / figure(row, "records/s")
    return figure(row, RATE), requests * load.batches_per_request


def cpu_figures(brokers: list[list[tuple[str, float]]]) -> Figures:
    """Sums up the name and the time of each thread of each broker."""
    totals = [sum(used for _, used in threads) for threads in brokers]
    figures: Figures = collections.defaultdict(float)
    figures[BUSIEST] = statistics.mean(max(used for name, used in threads if name.startswith("shard-")) for threads in brokers)
    figures[PROCESS] = statistics.mean(totals)
    figures["largest share of a thread"] = max(used / total for threads, total in zip(brokers, totals) for _, used in threads)
    for threads in brokers:
        for name, used in threads:
            figures[f"µs, thread `{name}`"] += used / len(brokers)
    return figures


def measure(load: Load, variant: Variant, options: argparse.Namespace) -> Figures:
    settings = [f"ottla.shards={variant.shards}"] if variant.shards else []
    if not options.default_threads:
        settings += [f"num.network.threads={options.network_threads}", "ottla.disk.threads.enable=true"]
    with Cluster(load.replicas, settings, variant.program, load.folder) as cluster:
        topic = Topic(cluster, PARTITIONS)
        if load.producer is None:
            topic.bench("produce", loads.bounded(topic, loads.DEEP, CONSUMED_BYTES), loads.PATIENCE_SECONDS)
            time.sleep(loads.SETTLE_SECONDS)
        else:
            topic.prepare(min(loads.expected_bytes(load.producer, options.seconds), shutil.disk_usage(cluster.folder).free / 2))
        before = {thread: seconds for broker in cluster.brokers for thread, (_, seconds) in broker.threads().items()}
        rate, batches = drive(load, topic, options)
        after = [broker.threads() for broker in cluster.brokers]
        for broker in cluster.brokers:
            if variant.shards:
                broker.expect_shards(variant.shards)
            # A graceful stop would hand over each partition.
            broker.kill()
    used = [[(name, (seconds - before.get(thread, 0)) * 1e6 / batches) for thread, (name, seconds) in own.items()] for own in after]
    return {RATE: rate, **cpu_figures(used)}


def print_table(load: Load, found: dict[Variant, list[Figures]]) -> None:
    """The first variant has one shard."""
    names = {name for repeats in found.values() for figures in repeats for name, value in figures.items() if value > 0}
    ordered = sorted(names, key=lambda name: re.sub(r"\d+", lambda number: number[0].zfill(4), name))
    values = {name: [[figures.get(name) for figures in repeats] for repeats in found.values()] for name in ordered}
    rows = {f"{title} / that of 1 shard": [ratios(own, values[name][0]) for own in values[name]] for name, title in RATIOS.items()}
    say(f"\n| {load.title} | " + " | ".join(variant.title for variant in found) + " |\n|" + "---|" * (len(found) + 1))
    for name, columns in (rows | values).items():
        say("| " + " | ".join([name, *map(cell, columns)]) + " |")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    counts = range(1, SHARDS_MAX + 1)
    doubling = [count for count in counts if count.bit_count() == 1 and count <= max(CORES, 4)]
    parser.add_argument("--shards", nargs="+", type=int, choices=counts, default=doubling, metavar="N", help="1 always runs (%(default)s)")
    parser.add_argument("--loads", nargs="+", choices=LOADS, default=list(LOADS), metavar="NAME", help="some of: " + " ".join(LOADS))
    parser.add_argument("--seconds", type=int, default=2, help="the length of a run (2)")
    parser.add_argument("--repeats", type=int, default=5, help="the runs for each cell (5)")
    parser.add_argument("--connections", type=int, default=max(4, CORES // 2), help="of the producer to each broker (%(default)s)")
    threads = parser.add_mutually_exclusive_group()
    threads.add_argument("--network-threads", type=int, default=max(1, CORES - 1), metavar="N", help="of each broker (%(default)s)")
    threads.add_argument("--default-threads", action="store_true", help="let the broker choose its network and disk threads")
    parser.add_argument("--broker", metavar="BINARY", help="Ottla's binary ($OTTLA, or target/dist/ottla)")
    parser.add_argument("--against", metavar="BINARY", help="another binary, which runs without ottla.shards")
    options = parser.parse_args()
    if min(options.seconds, options.repeats, options.connections, options.network_threads) < 1:
        parser.error("each number must be at least 1")
    return options


def main() -> None:
    options = parse_options()
    os.environ.pop(SHARDS_VARIABLE, None)
    program = os.environ["OTTLA"] = options.broker or binary("dist")
    variants = [Variant(f"{count} shard{'s' * (count > 1)}", program, count) for count in sorted({1, *options.shards})]
    if options.against:
        variants.append(Variant(options.against, options.against, None))
    say(f"{CORES} cores, {PARTITIONS} partitions, acks=all, {options.repeats} x {options.seconds} s")
    for load in (LOADS[name] for name in options.loads):
        found: dict[Variant, list[Figures]] = {variant: [] for variant in variants}
        for repeat in range(options.repeats):
            for variant in reversed(variants) if repeat % 2 else variants:
                try:
                    found[variant].append(measure(load, variant, options))
                except (LaneFailed, OSError) as error:
                    sys.exit(f"FAILED: {load.title}, {variant.title}: {error}")
        print_table(load, found)


if __name__ == "__main__":
    main()
