#!/usr/bin/env python3
"""Kills leaders and measures how long their partitions accept no records.

    cargo build --profile dist -p ottla && python3 tests/lanes/failover_speed.py         100 kills for each row; about ten minutes
    python3 tests/lanes/failover_speed.py --broker OTHER_BUILD --kills 5            the brokers of another build

Three brokers have one topic with replication factor 3. Each leads a third of its partitions, and they get SIGKILL in turns.
`ottla bench outage` sends records of 1 KiB with acks=all, one after the other and at most 1,000 a second. An outage lasts from the
last acknowledgement of the killed broker until all its partitions have accepted a record again.

Not a test: it never fails because of its figures.
"""
import argparse
import contextlib
import json
import math
import signal
import subprocess
import time

from bench import run_json
from brokers import Cluster, LaneFailed, binary, say, use_dist_binary, wait_registered
from figures import shown
from move_speed import bench, figure, ottla

TOPIC = "failover"


def described(cluster):
    return run_json(["topic", "describe", TOPIC, "--bootstrap", cluster.bootstrap], None)["partitions"]


def balance(cluster):
    """Waits until the first replica of each partition leads it, and all replicas are in sync."""
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        partitions = described(cluster)
        if all(len(p["in_sync"]) == 3 for p in partitions):
            if all(p["replicas"][0] in (p["leader"], 4) for p in partitions):
                return
            subprocess.run([binary(), "kafka-leader-election", "--election-type", "preferred", "--all-topic-partitions",
                            "--bootstrap-server", cluster.bootstrap], capture_output=True, timeout=90)
        time.sleep(0.1)
    raise LaneFailed("the brokers do not get their partitions back")


def outage_ms(cluster, words, victim, freezes):
    if freezes:
        words = words + ["--request-timeout-ms", "20"]
    load = subprocess.Popen([binary()] + words + ["--seconds", "1", "--output", "json"], stdout=subprocess.PIPE, text=True)
    try:
        time.sleep(0.7)
        if load.poll() is not None:
            raise LaneFailed("the producer ended before the kill")
        victim.process.send_signal(signal.SIGSTOP if freezes else signal.SIGKILL)
        told = json.loads(load.communicate(timeout=90)[0])["outage"][0]
    finally:
        load.kill()
    victim.kill()
    victim.start()
    victim.wait_ready()
    balance(cluster)
    if int(told["failures"]) == 0:
        say("  this kill does not count: the producer was not measuring")
        return None
    return float(told["longest_outage_ms"])


def begin_moves(cluster, partitions):
    """Moves the replicas of broker 3 to a new broker, at a throttle with which they never arrive. A leader that restarts
    forgets what it has sent, so the logs need two megabytes for each kill."""
    cluster.join(4)
    ottla(cluster, "bench produce --topic %s --warm-up 0 --seconds 120 --requests %d --connections %d" % (TOPIC, 7000 * partitions, partitions))
    ottla(cluster, "kafka-configs --alter --entity-type brokers --entity-default --add-config leader.replication.throttled.rate=1000")
    ottla(cluster, "kafka-configs --alter --topic %s --add-config leader.replication.throttled.replicas=*" % TOPIC)
    with contextlib.suppress(subprocess.TimeoutExpired):
        ottla(cluster, "cluster drain 3 --at-once 10000", timeout=3)


def row(partitions, options):
    with Cluster(3, program=options.broker) as cluster:
        wait_registered(cluster.bootstrap)
        words = ["bench", "outage", "--topic", TOPIC, "--partitions", str(partitions), "--replication-factor", "3", "--rate", "1000",
                 "--record-bytes", "1024", "--bootstrap", cluster.bootstrap]
        run_json(words + ["--until-acknowledged"], None)
        balance(cluster)
        if options.moving:
            begin_moves(cluster, partitions)
        victims = 2 if options.moving else 3
        times = [outage_ms(cluster, words, cluster.brokers[kill % victims], options.freeze) for kill in range(options.kills)]
        if options.moving and any(len(p["replicas"]) != 4 for p in described(cluster)):
            raise LaneFailed("the moves ended before the last kill")
    times = sorted(ms for ms in times if ms is not None)
    if not times:
        raise LaneFailed("no kill was measured")
    cells = [shown(times[math.ceil(share * len(times)) - 1]) for share in (0.5, 0.99, 1)]
    say("| %d | %d | %s |" % (partitions, len(times), " | ".join(cells)))


def full_speed(minutes):
    """Counts the elections while a producer writes as fast as it can, and no broker dies."""
    settings = ["log.retention.bytes=67108864", "log.segment.bytes=33554432", "log.retention.check.interval.ms=1000",
                "log.initial.task.delay.ms=0", "auto.leader.rebalance.enable=false"]
    with Cluster(3, settings) as cluster:
        wait_registered(cluster.bootstrap)
        ottla(cluster, "topic create %s --partitions 10 --replication-factor 3" % TOPIC)
        balance(cluster)

        def epochs():
            return sum(p["epoch"] for p in described(cluster))
        before = epochs()
        load = bench(cluster, "produce --topic %s --acks all --in-flight 16 --connections 10 --seconds %d" % (TOPIC, 60 * minutes))
        say("%g minutes at %.0f MB/s: %d elections" % (minutes, figure(load, "MB/s"), epochs() - before))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--partitions", default="10,1000")
    parser.add_argument("--kills", type=int, default=100)
    parser.add_argument("--broker", metavar="BINARY", help="another build of ottla for the brokers")
    parser.add_argument("--freeze", action="store_true", help="send SIGSTOP, so that no connection breaks")
    parser.add_argument("--moving", action="store_true", help="kill the leaders during a reassignment")
    parser.add_argument("--full-speed", type=float, metavar="MINUTES", help="kill no broker, and count the elections under load")
    options = parser.parse_args()
    use_dist_binary()
    if options.full_speed:
        return full_speed(options.full_speed)
    say("| partitions | kills | p50 ms | p99 ms | max ms |\n|---|---|---|---|---|")
    for partitions in options.partitions.split(","):
        row(int(partitions), options)


if __name__ == "__main__":
    main()
