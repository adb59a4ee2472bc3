#!/usr/bin/env python3
"""Measures cold reads of a tiered topic beside a plain copy of the same objects from the same MinIO, and the broker's memory.

    tiered_speed.py [--megabytes 1000 10000] [--repeats 3]

The plain copy downloads eight objects at a time, as the broker reads ahead, and drops their bytes. The cold read is one consumer
of one partition, on a broker that has just started. Its time begins when it has joined its group. The script judges no figure.
"""
import argparse
import re
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from brokers import Cluster, main, use_dist_binary
from containers import expect, wait_for
from figures import Figures
from minio import Minio
from tiered import MIB, offset, ottla, tiered_settings

RECORD_BYTES = 10_000
NO_DELAY = "group.initial.rebalance.delay.ms=0"
# The disk holds at most so many megabytes beside the bucket.
STEP_MEGABYTES = 500


def peak_megabytes(cluster: Cluster) -> float:
    [kilobytes] = re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{cluster.brokers[0].process.pid}/status").read_text())
    return int(kilobytes) * 1024 / 1e6


def fill(cluster: Cluster, megabytes: int) -> None:
    ottla(cluster, f"topic create orders --config remote.storage.enable=true --config local.retention.bytes=1 --config segment.bytes={128 * MIB}")
    for done in range(0, megabytes, STEP_MEGABYTES):
        records = min(STEP_MEGABYTES, megabytes - done) * 1_000_000 // RECORD_BYTES
        ottla(cluster, f"kafka-producer-perf-test --topic orders --num-records {records} --record-size {RECORD_BYTES} "
                       "--command-property batch.size=262144 --throughput -1")
        wait_for("the uploads", lambda: (offset(cluster, "latest") - offset(cluster, "latest-tiered")) * RECORD_BYTES < 256 * MIB, 900)
    ottla(cluster, "config set --topic orders local.retention.ms=1")
    wait_for("an empty local log", lambda: offset(cluster, "earliest-local") == offset(cluster, "latest"), 900)


def measure(megabytes: int, repeats: int, figures: Figures) -> None:
    load = f"{megabytes} MB"
    with tempfile.TemporaryDirectory(prefix="ottla-lane-") as folder, Minio(folder) as s3, Cluster(1, [*tiered_settings(s3), NO_DELAY]) as cluster:
        fill(cluster, megabytes)
        figures.note(load, "peak memory while it writes, MB", "Ottla", peak_megabytes(cluster))
        names, [broker] = s3.names(), cluster.brokers
        for _ in range(repeats):
            began = time.monotonic()
            with ThreadPoolExecutor(8) as threads:
                size = sum(threads.map(lambda name: len(s3.get(name)), names))
            figures.note(load, "cold read, MB/s", "plain copy", size / 1e6 / (time.monotonic() - began), higher=True)
            broker.stop()
            broker.start()
            broker.wait_ready()
            records = offset(cluster, "latest")
            result = ottla(cluster, f"kafka-consumer-perf-test --topic orders --num-records {records} --timeout 60000")
            columns = dict(zip(*(line.split(", ") for line in result.splitlines()[-2:]), strict=True))
            figures.note(load, "cold read, MB/s", "Ottla", size / 1e3 / float(columns["fetch.time.ms"]), higher=True)
            expect(f", {records}, " in result, f"the consumer has not read {records} records: {result}")
            figures.note(load, "peak memory while it reads, MB", "Ottla", peak_megabytes(cluster))


def lane() -> None:
    parser = argparse.ArgumentParser(description="Measure cold reads of tiered storage.")
    parser.add_argument("--megabytes", type=int, nargs="+", default=[1_000, 10_000])
    parser.add_argument("--repeats", type=int, default=3)
    options, figures = parser.parse_args(), Figures("Ottla", "plain copy")
    use_dist_binary()
    for megabytes in options.megabytes:
        measure(megabytes, options.repeats, figures)
    figures.show()


if __name__ == "__main__":
    main(lane)
