#!/usr/bin/env python3
"""Compares the transactions of Ottla and Apache Kafka, in one run on one machine.

    cargo build --profile dist -p ottla && python3 tests/lanes/transaction_speed.py      everything; about ten minutes
    python3 tests/lanes/transaction_speed.py --quick                                a short look

The load comes from `ottla bench transactions`: each producer commits one transaction after the other. "Kafka" has its defaults and
answers before any fsync. "Kafka, fsync" has `log.flush.interval.messages=1` (`flush.messages=1` for all topics), so its
transactions survive a power failure, as Ottla's always do. Single brokers run at the same time and take turns, on core 0, with the
load on core 1. Of the clusters with three brokers, one runs after the other, on all cores. Cells are medians.

Not a test: it never fails because of its figures.
"""
import argparse
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from bench import Server, bench, figure  # noqa: E402
from brokers import Cluster, use_dist_binary, wait_registered  # noqa: E402
from figures import Figures  # noqa: E402
from kafka import Kafka  # noqa: E402

FLUSHING = ["log.flush.interval.messages=1"]
SYSTEMS = {"Ottla": lambda count: Cluster(count), "Kafka, fsync": lambda count: Kafka(count, FLUSHING), "Kafka": lambda count: Kafka(count)}
LOADS = [("1 record", 1, 1), ("1,000 records over 10 partitions", 1000, 10)]


def measure(figures, name, server, options, keep=True):
    """Runs each load once."""
    for what, records, partitions in LOADS:
        topic = "transactions-%d" % records
        words = ["transactions", "--topic", topic, "--partitions", str(partitions), "--replication-factor", str(server.replicas),
                 "--records", str(records), "--producers", str(options.producers)]
        row = bench(words + server.told(options.seconds), None if server.core is None else 1)
        if keep:
            load = "%s in a transaction, RF %d" % (what, server.replicas)
            figures.note(load, "transactions/s", name, figure(row, "requests/s"), higher=True)
            figures.note(load, "p50 ms", name, figure(row, "p50_us") / 1000)
            figures.note(load, "CPU us", name, figure(row, "server_CPU_us/request"))


def server_of(name, cluster):
    pids = [broker.process.pid for broker in cluster.brokers]
    return Server(name, cluster.bootstrap, pids, core=0 if len(pids) == 1 else None, replicas=len(pids))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=int, default=5, help="of one measurement")
    parser.add_argument("--repeats", type=int, default=5)
    parser.add_argument("--producers", type=int, default=16)
    parser.add_argument("--no-kafka", action="store_true")
    parser.add_argument("--quick", action="store_true", help="one short measurement each")
    options = parser.parse_args()
    use_dist_binary()
    if options.quick:
        options.seconds, options.repeats = 2, 1
    systems = {name: start for name, start in SYSTEMS.items() if name == "Ottla" or not options.no_kafka}
    figures = Figures(*systems)
    clusters = {}
    try:
        for name, start in systems.items():
            clusters[name] = start(1).__enter__()
        servers = {name: server_of(name, cluster) for name, cluster in clusters.items()}
        # The first repeat warms up: Java compiles what it runs often.
        for repeat in range(-1, options.repeats):
            for name in list(servers) if repeat % 2 == 0 else list(servers)[::-1]:
                measure(figures, name, servers[name], options, repeat >= 0)
    finally:
        for cluster in clusters.values():
            cluster.__exit__(*sys.exc_info())
    for name, start in systems.items():
        with start(3) as cluster:
            wait_registered(cluster.bootstrap)
            for repeat in range(-1, options.repeats):
                measure(figures, name, server_of(name, cluster), options, repeat >= 0)
    figures.show()


if __name__ == "__main__":
    main()
