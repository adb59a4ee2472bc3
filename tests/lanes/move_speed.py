#!/usr/bin/env python3
"""Measures how fast a replica moves, and how soon the last replica of a partition goes on alone.

    cargo build --profile dist -p ottla && python3 tests/lanes/move_speed.py        about seven minutes, and 21 GB of disk

Moves: `ottla cluster drain` moves the only replica of a partition to a second broker at a throttle, and back without one. Meanwhile a
producer writes 20 MB/s to another partition on the second broker, in five short runs with acks=all and five with acks=1. The median
of the five p99s leaves out single stalls of the machine. The same runs beside a plain program that writes a file at the rate of the
throttle show the share of the disk. Both brokers use one disk, so the lane also shows how fast a plain program copies a file.
The producer sleeps between requests: one that spins uses up the CPU quota of a virtual machine, whose host then stops the whole
machine for many milliseconds.
Deaths: three brokers have a separate controller. Leaders get SIGKILL, ten seconds apart, until one replica is left. Apache Kafka
runs in the same layout, with its defaults.

Not a test: it never fails because of its figures.
"""
import argparse
import contextlib
import json
import os
import shutil
import statistics
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

from bench import run_json
from brokers import Cluster, binary, say, use_dist_binary
from kafka import Kafka


def ottla(cluster, words, timeout=900):
    subprocess.run([binary(), *words.split(), "--bootstrap-server", cluster.bootstrap], check=True, capture_output=True, timeout=timeout)


def bench(cluster, words):
    return subprocess.Popen([binary(), "bench", *words.split(), "--bootstrap", cluster.bootstrap, "--output", "json"], stdout=subprocess.PIPE)


def figure(load, name):
    return float(next(iter(json.loads(load.communicate(timeout=900)[0]).values()))[0][name])


def drain_seconds(cluster, node):
    began = time.monotonic()
    ottla(cluster, "cluster drain %d" % node)
    return time.monotonic() - began


def let_the_disk_rest():
    """Otherwise the next figure includes the work for gigabytes that were just written or deleted."""
    os.sync()
    time.sleep(15)


def write_file(megabytes, rate):
    """Writes and fsyncs one megabyte after the other, as a new replica does. Returns the open file: its deletion is work for the disk."""
    file, piece, began = tempfile.TemporaryFile(buffering=0), os.urandom(10**6), time.monotonic()
    for written in range(1, megabytes + 1):
        file.write(piece)
        os.fdatasync(file.fileno())
        time.sleep(max(0, began + written / rate - time.monotonic()))
    return file


def copy_rate(file):
    """Copies a file from the disk as fast as a plain program can. Returns the MB/s."""
    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    file.seek(0)
    with tempfile.TemporaryFile(buffering=0) as copy:
        began = time.monotonic()
        shutil.copyfileobj(file, copy, 2**20)
        os.fdatasync(copy.fileno())
        return copy.tell() / 1e6 / (time.monotonic() - began)


def latencies(cluster, seconds, when, calm=None):
    """Says the p99s of the ten runs, which together take at most so many seconds. Returns their medians by acks."""
    runs = {"all": [], "1": []}
    for acks in 5 * list(runs):
        load = bench(cluster, "produce --topic busy --rate 1220 --sleep --acks %s --warm-up 0 --seconds %d" % (acks, max(1, seconds / 10 - 0.5)))
        runs[acks].append(figure(load, "p99_us") / 1000)
    medians = {acks: statistics.median(p99s) for acks, p99s in runs.items()}
    for acks, p99s in runs.items():
        ratio = ", %.1f times" % (medians[acks] / calm[acks]) if calm else ""
        say("p99 with acks=%s %s: %.2f ms%s (runs: %s)" % (acks, when, medians[acks], ratio, " ".join("%.2f" % p99 for p99 in p99s)))
    return medians


def moves(megabytes, throttle):
    with Cluster(1) as cluster:
        cluster.join(2)
        ottla(cluster, "kafka-topics --create --topic large --replica-assignment 1 --config leader.replication.throttled.replicas=*")
        ottla(cluster, "kafka-topics --create --topic busy --replica-assignment 2")
        ottla(cluster, "bench produce --topic large --record-bytes 100000 --batch-bytes 100000 --warm-up 0 --seconds 600 --requests %d" % (10 * megabytes))
        broker = "kafka-configs --alter --entity-type brokers --entity-name 1 "
        ottla(cluster, broker + "--add-config leader.replication.throttled.rate=%d" % (throttle * 10**6))
        seconds = megabytes / throttle
        let_the_disk_rest()
        calm = latencies(cluster, seconds, "before")
        with ThreadPoolExecutor() as beside:
            written = beside.submit(write_file, megabytes, throttle)
            latencies(cluster, seconds, "beside a plain program", calm)
            with written.result() as file:
                let_the_disk_rest()
                moved = beside.submit(drain_seconds, cluster, 1)
                latencies(cluster, seconds, "beside the move", calm)
                say("%d MB at a throttle of %d MB/s: %.1f s" % (megabytes, throttle, moved.result()))
                ottla(cluster, "topic delete busy")
                ottla(cluster, broker + "--delete-config cordoned.log.dirs")
                let_the_disk_rest()
                say("without a throttle: %.0f MB/s" % (megabytes / drain_seconds(cluster, 2)))
                let_the_disk_rest()
                say("a plain program copies a file at %.0f MB/s" % copy_rate(file))


def three_ottla_brokers(stack):
    cluster = Cluster(1, ["process.roles=controller"])
    as_controller(cluster.brokers[0])
    stack.enter_context(cluster)
    for node in (2, 3, 4):
        cluster.join(node, ["process.roles=broker"])
    return cluster


def three_kafka_brokers(stack):
    cluster = Kafka(4)
    voters = "controller.quorum.voters=1@127.0.0.1:%d" % cluster.brokers[0].peer_port
    for node in cluster.brokers:
        roles = "process.roles=" + ("controller" if node.node == 1 else "broker")
        node.configure(lambda line: roles if line.startswith("process.roles=") else voters if line.startswith("controller.quorum.voters=")
                       else line.partition(",")[0] if line.startswith("listeners=") else line)
    as_controller(cluster.brokers[0])
    return stack.enter_context(cluster)


def as_controller(node):
    node.port = node.peer_port
    node.configure(lambda line: "listeners=CONTROLLER://127.0.0.1:%d" % node.port if line.startswith("listeners=")
                   else None if line.startswith("advertised.") else line)


def deaths(name, start, replicas):
    with contextlib.ExitStack() as stack:
        cluster = start(stack)
        controller = cluster.brokers.pop(0)
        stack.callback(controller.stop)
        brokers = {broker.node: broker for broker in cluster.brokers}
        ottla(cluster, "topic create frail --partitions 1 --replication-factor %d" % replicas)
        for left in range(replicas - 1, 0, -1):
            ottla(cluster, "bench outage --topic frail --until-acknowledged")
            load = bench(cluster, "outage --topic frail --rate 1000 --seconds %d" % (10 if left > 1 else 4))
            time.sleep(1)
            brokers[run_json(["topic", "describe", "frail", "--bootstrap", cluster.bootstrap], None)["partitions"][0]["leader"]].kill()
            say("%s, replication factor %d, %d left: no acknowledgement for %.0f ms" % (name, replicas, left, figure(load, "longest_outage_ms")))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--megabytes", type=int, default=5000)
    parser.add_argument("--throttle", type=int, default=100, help="MB/s")
    parser.add_argument("--only", choices=["moves", "deaths"])
    parser.add_argument("--no-kafka", action="store_true", help="leave Apache Kafka out; it needs Java and Maven")
    options = parser.parse_args()
    use_dist_binary()
    if options.only != "deaths":
        moves(options.megabytes, options.throttle)
    for factor in (2, 3) if options.only != "moves" else ():
        deaths("Ottla", three_ottla_brokers, factor)
        if not options.no_kafka:
            deaths("Kafka", three_kafka_brokers, factor)
