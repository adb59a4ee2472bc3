#!/usr/bin/env python3
"""Measures how far a standby is behind at half of its source's highest rate. It judges nothing.

    standby_speed.py [--repeats 5] [--seconds 4] [--megabytes 300] [--partitions 4] [--only plain transactions]

Each cluster is one broker on this machine. The highest rate is the median of three runs of one producer without a standby, with
records of 1,000 bytes and acks=all. Transactions last 100 ms. The lag is the metric `ottla_standby_lag_seconds`, read ten times a
second until the standby has all records. Each repeat has new clusters. Needs confluent-kafka.
"""
import argparse
import re
import statistics
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from backup_speed import RECORDS_PER_MEGABYTE, copied
from brokers import Cluster, main, say, use_dist_binary
from containers import call, expect
from pipeline import PATIENCE, SMALL, command
from scraped import expose_metrics, standby_lag
from storage_site import QUIET, Background
from topics import create

LOADS = {"plain": "", "transactions": "--transactional-id bulk --transaction-duration-ms 100"}


def producer(source: Cluster, load: str, records: int, rate: int = -1) -> list[str]:
    options = f"--num-records {records} --record-size 1000 --throughput {rate} {LOADS[load]} --command-property acks=all"
    return command(source, f"kafka-producer-perf-test --topic bulk {options}")


def records_per_second(output: str) -> float:
    return float(re.findall(r"([\d.]+) records/sec", output)[-1])


@contextmanager
def new_source(load: str, partitions: int) -> Iterator[Cluster]:
    with Cluster(1, [*SMALL, *QUIET]) as source:
        create(source, "bulk", f"--partitions {partitions}")
        call(*producer(source, load, 100))  # It creates the internal topics.
        yield source


def highest_rate(load: str, options: argparse.Namespace) -> float:
    with new_source(load, options.partitions) as source:
        argv = producer(source, load, options.megabytes * RECORDS_PER_MEGABYTE)
        return statistics.median(records_per_second(call(*argv)) for _ in range(3))


def watch(standby: Cluster, writer: Background, following: Background) -> list[float]:
    """The lags until a checkpoint is newer than the producer's end."""
    lags, began, ended = [], time.monotonic(), None
    while True:
        time.sleep(0.1)
        ended = ended or (None if writer.is_running() else time.monotonic())
        now, lag = time.monotonic(), standby_lag(standby)
        expect(lag is not None and following.is_running() and now < began + PATIENCE, f"the standby does not follow: {following.text()}")
        lags.append(lag)
        if ended and now - lag > ended:
            return lags


def one_repeat(load: str, rate: int, options: argparse.Namespace) -> list[float]:
    with new_source(load, options.partitions) as source, expose_metrics(Cluster(1, [*SMALL, *QUIET])) as standby, ExitStack() as stack:
        following = Background(stack, command(standby, f"adopt --standby --from {source.bootstrap}"), Path(standby.folder, "standby.out"))
        following.wait_until_it_says("The standby is ready")
        records = rate * options.seconds
        writer = Background(stack, producer(source, load, records, rate), Path(source.folder, "producer.out"))
        lags = watch(standby, writer, following)
        writer.end().expect_success("the producer")
        expect(copied(standby) >= records, "the standby lacks records")
        say(f"  {records_per_second(writer.output.read_text()) / RECORDS_PER_MEGABYTE:.1f} MB/s: {summary(lags)}")
        return lags


def summary(lags: list[float]) -> str:
    return f"median lag {statistics.median(lags):.2f} s, largest {max(lags):.2f} s"


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--repeats", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=4, help="of each repeat's load")
    parser.add_argument("--megabytes", type=int, default=300, help="of each run that finds the highest rate")
    parser.add_argument("--partitions", type=int, default=4)
    parser.add_argument("--only", nargs="+", choices=LOADS, default=list(LOADS))
    options = parser.parse_args()
    use_dist_binary()
    for load in options.only:
        highest = highest_rate(load, options)
        say(f"{load}: the source alone takes {highest / RECORDS_PER_MEGABYTE:.1f} MB/s")
        lags = [lag for _ in range(options.repeats) for lag in one_repeat(load, round(highest / 2), options)]
        say(f"{load}, at half of that: {summary(lags)}")


if __name__ == "__main__":
    main(lane)
