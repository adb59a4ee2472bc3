#!/usr/bin/env python3
"""Restarts two of three brokers in turn under load, with 1, 4 and 2 shards. The third runs a release without shards all the time.

The producers and the reader of fire.py must see no error. Each acknowledged message must be in the log once and in order, and the
replicas must be equal. Needs confluent-kafka.
"""
import argparse
import os
import subprocess
import time

from elastic import operate, restart, wait_in_sync
from fire import TOPIC, Client, Producers, consume, create, judge, read_lines, retry, verify
from brokers import SHARDS_VARIABLE, Cluster, LaneFailed, binary, main, say  # fire.py knows where it is
from confluent_kafka.admin import AdminClient

SHARDS = (1, 4, 2)


def spread_leaders(cluster: Cluster, admin: AdminClient) -> None:
    words = f"kafka-leader-election --election-type preferred --all-topic-partitions --bootstrap-server {cluster.bootstrap}"
    subprocess.run([binary(), *words.split()], stdout=subprocess.DEVNULL, timeout=60, check=False)
    leaders = [partition.leader for partition in admin.list_topics(TOPIC, timeout=5).topics[TOPIC].partitions.values()]
    for broker in cluster.brokers:
        if leaders.count(broker.node) < len(leaders) / len(cluster.brokers) / 2:
            raise LaneFailed(f"broker {broker.node} leads only {leaders.count(broker.node)} of {len(leaders)} partitions")


def expect_progress(producers: Producers, before: list[int]) -> None:
    producers.acked_count()
    if stuck := [partition for partition, count in enumerate(before) if len(producers.acked[partition]) == count]:
        raise LaneFailed(f"partitions {stuck} acknowledge nothing")


def serve(cluster: Cluster, admin: AdminClient, producers: Producers, seconds: float) -> None:
    """Lets each broker work as a leader, until each partition has taken new messages."""
    retry("leaders on all brokers", lambda: spread_leaders(cluster, admin))
    producers.acked_count()
    before = [len(acked) for acked in producers.acked]
    time.sleep(seconds)
    retry("the producers", lambda: expect_progress(producers, before))


def trial(options: argparse.Namespace, cluster: Cluster) -> None:
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 2})
    retry("create the topic", lambda: create(admin, options.partitions))
    wait_in_sync(cluster)
    producers, reader = Producers(cluster, options.partitions, options.rate), Client(cluster, "read", options.partitions, "reader")
    try:
        serve(cluster, admin, producers, options.pause)
        for shards in SHARDS:
            for broker in cluster.brokers[1:]:
                broker.set(f"ottla.shards={shards}")
                restart(cluster, broker, binary())
                operate(cluster, "wait --brokers 3")
                broker.expect_shards(shards)
                serve(cluster, admin, producers, options.pause)
                say(f"broker {broker.node} has {shards} shard(s); {producers.acked_count()} messages so far")
        producers.finish()
        reader.finish()
        seen, errors = read_lines(reader.ended(), options.partitions)
    finally:
        for client in [*producers.clients, reader]:
            client.kill()
    found = consume(cluster.bootstrap, options.partitions)
    time.sleep(2)  # the followers get the last commit index
    for broker in cluster.brokers:
        broker.wait_ready()
    findings = producers.errors + errors + verify(cluster) + judge(cluster, producers, seen, found)
    if findings:
        raise LaneFailed("\n  ".join([f"{len(findings)} finding(s)", *findings[:40]]))


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("previous", metavar="BINARY", help="a release without shards; all brokers begin with it")
    parser.add_argument("--pause", type=float, default=2, help="seconds of load after each restart (2)")
    parser.add_argument("--rate", type=int, default=600, help="messages per second of all producers (600)")
    parser.add_argument("--partitions", type=int, default=48, help="partitions of the topic (48)")
    options = parser.parse_args()
    os.environ.pop(SHARDS_VARIABLE, None)
    with Cluster(3, program=options.previous) as cluster:
        trial(options, cluster)


if __name__ == "__main__":
    main(lane)
