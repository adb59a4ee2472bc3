#!/usr/bin/env python3
"""Measures what the console costs producers: during a search, and while no browser is open.

    cargo build --profile dist -p ottla && python3 tests/lanes/console_speed.py [--against OLDER_BINARY]      about three minutes

Search: a producer writes 10 MB/s to one broker, in short runs with and without a search. The search reads a million records again and
again, and finds none. The runs alternate, and the medians of their p99s are compared. A plain program that only spins, at the
search's priority, shows the share of the machine.
Idle: with --against, this binary and an older one take turns at full speed, with large and with small requests.

Not a test: it never fails because of its figures.
"""
import argparse
import json
import os
import statistics
import subprocess
import threading
import urllib.parse
import urllib.request

from brokers import Cluster, LaneFailed, binary, free_ports, say, use_dist_binary
from move_speed import bench, figure

RECORDS = 1_000_000
SEARCHES = {"a word": {"q": "absent"}, "a filter": {"filter": "value.total < 0"}}
LOADS = {"16 KiB": "--in-flight 16 --acks 1", "small": "--record-bytes 100 --batch-bytes 100 --in-flight 64 --acks 1"}


def fill(cluster):
    lines = "".join(json.dumps({"order": n, "note": "x" * 150, "total": n % 997}) + "\n" for n in range(RECORDS))
    for words, given in (("topic create orders --partitions 3", ""), ("produce orders", lines)):
        subprocess.run([binary(), *words.split(), "--bootstrap", cluster.bootstrap], input=given, text=True, check=True, capture_output=True, timeout=300)


class Searching:
    """Repeats a search, as a context. `searches` counts the complete ones."""

    def __init__(self, port, query):
        self.url = "http://127.0.0.1:%d/api/topics/orders/records?%s" % (port, urllib.parse.urlencode(dict(query, **{"from": "oldest"})))
        self.thread, self.is_over, self.searches = threading.Thread(target=self.run), False, 0

    def run(self):
        while not self.is_over:
            with urllib.request.urlopen(self.url, timeout=60) as events:
                self.searches += str(RECORDS) in events.read().decode().rsplit("event: end", 1)[-1]

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.is_over = True
        self.thread.join()
        if not self.searches:
            raise LaneFailed("no search read all records: %s" % self.url)


def searches(repeats):
    cluster, port = Cluster(1), free_ports(1)[0]
    cluster.brokers[0].set("ottla.console.listener=127.0.0.1:%d" % port)
    with cluster:
        fill(cluster)
        os.sync()
        for acks in ("all", "1"):
            def p99():
                return figure(bench(cluster, "produce --topic busy --rate 610 --acks %s --warm-up 0 --seconds 2" % acks), "p99_us") / 1000
            runs = {name: [] for name in ("no search", *SEARCHES, "a spinning program")}
            for _ in range(repeats):
                runs["no search"].append(p99())
                for name, query in SEARCHES.items():
                    with Searching(port, query):
                        runs[name].append(p99())
                with subprocess.Popen(["nice", "-n", "10", "timeout", "2.5", "sh", "-c", "while :; do :; done"]):
                    runs["a spinning program"].append(p99())
            for name, p99s in runs.items():
                median = statistics.median(p99s)
                say("p99 with acks=%s and %s: %.2f ms, %.1f times (runs: %s)" % (
                    acks, name, median, median / statistics.median(runs["no search"]), " ".join("%.2f" % one for one in p99s)))


def idle(older, repeats):
    def rate(program, load):
        with Cluster(1, program=program) as cluster:
            return figure(bench(cluster, "produce %s --warm-up 0 --seconds 1" % load), "requests/s")
    for name, load in LOADS.items():
        ratios = sorted(rate(binary(), load) / rate(older, load) for _ in range(2 * repeats + 1))
        say("%s requests without a browser: %.2f times the older binary's rate (%.2f to %.2f)" % (name, statistics.median(ratios), ratios[0], ratios[-1]))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--against", metavar="OLDER_BINARY")
    parser.add_argument("--repeats", type=int, default=5)
    arguments = parser.parse_args()
    use_dist_binary()
    searches(arguments.repeats)
    if arguments.against:
        idle(arguments.against, arguments.repeats)
