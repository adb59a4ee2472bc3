#!/usr/bin/env python3
"""Runs three brokers in three distant sites under load, then destroys a site, and rebuilds it.

No leader may change before the loss, and writes must go on after it. Each acknowledged message must be in the log once and in order.
Needs root and confluent-kafka.
"""
import argparse
import os
import shutil
import statistics
import time
from pathlib import Path

from elastic import operate, wait_in_sync
from fire import Client, Producers, consume, create, judge, read_lines, retry, verify
from shards import expect_progress, spread_leaders
from brokers import Broker, Cluster, LaneFailed, LaneSkipped, main, say  # fire.py knows where it is
from confluent_kafka.admin import AdminClient
from long_links import CALLER, LongLinks

SITES = (1, 2, 3)
PARTITIONS = 12
SETTINGS = ("min.insync.replicas=2", "auto.leader.rebalance.enable=false", "ottla.cluster.secret=only-for-the-lane-of-sites-0123456789")


class Site(Broker):
    """A broker with a rack and a namespace of its own."""

    def __init__(self, node: int, links: LongLinks, folder: str) -> None:
        voters = ",".join(f"{site}@{links.address(site)}:9093" for site in SITES)
        super().__init__(node, links.address(node), 9092, 9093, voters, folder, [*SETTINGS, f"broker.rack=site-{node}"])
        self.links = links

    def start(self) -> None:
        self.links.enter(self.links.handles[self.node])
        try:
            super().start()
        finally:
            self.links.enter(self.links.handles[CALLER])


def reports_of_elections(cluster: Cluster) -> int:
    return sum(Path(broker.log).read_text().count("new leaders were elected") for broker in cluster.brokers)


def lose_site(cluster: Cluster, links: LongLinks, producers: Producers) -> None:
    victim, elections = cluster.brokers[-1], reports_of_elections(cluster)
    operate(cluster, f"what-if --lose rack=site-{victim.node}")
    links.cut.add(victim.node)
    victim.kill()
    shutil.rmtree(victim.data)
    time.sleep(2)  # the producers note the last answers of that site
    producers.acked_count()
    before = [len(acked) for acked in producers.acked]
    retry("writes without a site", lambda: expect_progress(producers, before), seconds=180)
    say(f"writes go on without site {victim.node}")
    links.cut.clear()
    victim.start()
    victim.wait_ready()
    wait_in_sync(cluster)
    if reports_of_elections(cluster) == elections:
        raise LaneFailed("the logs report no election after the loss, so they can't show a needless one")


def trial(options: argparse.Namespace, cluster: Cluster, links: LongLinks) -> None:
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 2})
    retry("create the topic", lambda: create(admin, PARTITIONS))
    wait_in_sync(cluster)
    retry("leaders in all sites", lambda: spread_leaders(cluster, admin))
    producers, reader = Producers(cluster, PARTITIONS, options.rate), Client(cluster, "read", PARTITIONS, "reader")
    try:
        time.sleep(15)  # the clients' internal topics get their first leaders
        elections = reports_of_elections(cluster)
        time.sleep(options.seconds)
        if reports_of_elections(cluster) > elections:
            raise LaneFailed("leaders changed without a fault")
        count, median_ms = producers.acked_count(), statistics.median(ms for _, ms in producers.latencies)
        say(f"no election; {count} messages took {median_ms:.0f} ms (median), with a round trip of {2 * options.delay_ms} ms")
        lose_site(cluster, links, producers)
        producers.finish()
        reader.finish()
        seen, errors = read_lines(reader.ended(), PARTITIONS)
    finally:
        for client in [*producers.clients, reader]:
            client.kill()
    found = consume(cluster.bootstrap, PARTITIONS)
    time.sleep(2)  # the followers get the last commit index
    if findings := producers.errors + errors + verify(cluster) + judge(cluster, producers, seen, found):
        raise LaneFailed("\n  ".join([f"{len(findings)} finding(s)", *findings[:40]]))


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=600, help="of load before the loss (600)")
    parser.add_argument("--delay-ms", type=int, default=40, help="between two sites, in each direction (40)")
    parser.add_argument("--rate", type=int, default=200, help="messages per second of all producers (200)")
    options = parser.parse_args()
    if os.geteuid() != 0 or not os.path.exists("/dev/net/tun"):
        raise LaneSkipped("network namespaces with long links need root and /dev/net/tun")
    links, cluster = LongLinks(len(SITES), options.delay_ms / 1000), Cluster(0)
    cluster.brokers = [Site(node, links, cluster.folder) for node in SITES]
    with cluster:
        trial(options, cluster, links)


if __name__ == "__main__":
    main(lane)
