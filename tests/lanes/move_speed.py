#!/usr/bin/env python3
"""Measures how fast a replica moves, and how soon the last replica of a partition goes on alone.

    cargo build --release -p ottla && python3 tests/lanes/move_speed.py        about three minutes, and 12 GB of disk

Moves: `ottla cluster drain` moves the only replica of a partition to a second broker at a throttle, and back without one. Meanwhile a
producer writes 20 MB/s with acks=all to another partition on the second broker.
Deaths: three brokers have a separate controller. Leaders get SIGKILL, ten seconds apart, until one replica is left. Apache Kafka
runs in the same layout, with its defaults.

Not a test: it never fails because of its figures.
"""
import argparse
import contextlib
import json
import os
import subprocess
import time

from bench import run_json
from brokers import Cluster, binary, say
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


def moves(megabytes, throttle):
    with Cluster(1) as cluster:
        cluster.join(2)
        ottla(cluster, "kafka-topics --create --topic large --replica-assignment 1 --config leader.replication.throttled.replicas=*")
        ottla(cluster, "kafka-topics --create --topic busy --replica-assignment 2")
        ottla(cluster, "bench produce --topic large --record-bytes 100000 --batch-bytes 100000 --warm-up 0 --seconds 600 --requests %d" % (10 * megabytes))
        broker = "kafka-configs --alter --entity-type brokers --entity-name 1 "
        ottla(cluster, broker + "--add-config leader.replication.throttled.rate=%d" % (throttle * 10**6))
        producer = "produce --topic busy --rate 1220 --seconds %d"
        let_the_disk_rest()
        calm = figure(bench(cluster, producer % 15), "p99_us") / 1000
        load = bench(cluster, producer % max(1, megabytes // throttle - 2))
        say("%d MB at a throttle of %d MB/s: %.1f s" % (megabytes, throttle, drain_seconds(cluster, 1)))
        say("p99 of the producer: %.2f ms before, %.2f ms meanwhile" % (calm, figure(load, "p99_us") / 1000))
        ottla(cluster, "topic delete busy")
        ottla(cluster, broker + "--delete-config cordoned.log.dirs")
        let_the_disk_rest()
        say("without a throttle: %.0f MB/s" % (megabytes / drain_seconds(cluster, 2)))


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
    if options.only != "deaths":
        moves(options.megabytes, options.throttle)
    for factor in (2, 3) if options.only != "moves" else ():
        deaths("Ottla", three_ottla_brokers, factor)
        if not options.no_kafka:
            deaths("Kafka", three_kafka_brokers, factor)
