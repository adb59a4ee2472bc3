#!/usr/bin/env python3
"""Runs three brokers in three distant sites under load, then destroys a site, and rebuilds it.

No leader may change before the loss, and writes must go on after it. Each acknowledged message must be in the log once and in order.
Needs root and confluent-kafka.
"""
import argparse
import os
import shutil
import socket
import statistics
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from elastic import operate, wait_in_sync
from fire import TOPIC, Client, Producers, consume, create, judge, read_lines, retry, verify
from shards import expect_progress, spread_leaders
from brokers import Broker, Cluster, LaneFailed, LaneSkipped, main, say  # fire.py knows where it is
from confluent_kafka import Message, Producer
from confluent_kafka.admin import AdminClient
from long_links import CALLER, LongLinks

SITES = (1, 2, 3)
PARTITIONS = 12
SETTINGS = ("min.insync.replicas=2", "ottla.cluster.secret=only-for-the-lane-of-sites-0123456789")
# The logs report a planned change of leaders as an election, too.
STEADY_LEADERS = ("auto.leader.rebalance.enable=false", "ottla.balancer=off")
CONTROLLERS = (1, 2, 3)
CLIENT_PORTS, PEER_PORTS = 9100, 9200
REPEATS, SAMPLES = 5, 15
RECORD = b"x" * 400


@contextmanager
def inside(links: LongLinks, site: int) -> Iterator[None]:
    """The sockets, threads and processes that begin in this context stay in the site."""
    links.enter(links.handles[site])
    try:
        yield
    finally:
        links.enter(links.handles[CALLER])


class Node(Broker):
    """A broker in the rack and the namespace of its site. `sites` has the site of each node, from node 1 on."""

    def __init__(self, node: int, sites: Sequence[int], links: LongLinks, folder: str) -> None:
        self.links, self.site = links, sites[node - 1]
        voters = ",".join(f"{voter}@{links.address(sites[voter - 1])}:{PEER_PORTS + voter}" for voter in CONTROLLERS)
        own = [f"broker.rack=site-{self.site}", "process.roles=" + ("broker,controller" if node in CONTROLLERS else "broker")]
        super().__init__(node, links.address(self.site), CLIENT_PORTS + node, PEER_PORTS + node, voters, folder, [*SETTINGS, *own])

    def start(self) -> None:
        with inside(self.links, self.site):
            super().start()


def distant_cluster(sites: Sequence[int], delay_ms: int, settings: Sequence[str]) -> tuple[Cluster, LongLinks]:
    if os.geteuid() != 0 or not os.path.exists("/dev/net/tun"):
        raise LaneSkipped("network namespaces with long links need root and /dev/net/tun")
    links, cluster = LongLinks(max(sites), delay_ms / 1000), Cluster(0)
    cluster.brokers = [Node(node, sites, links, cluster.folder) for node in range(1, len(sites) + 1)]
    for broker in cluster.brokers:
        broker.set(*settings)
    return cluster, links


def destroy(links: LongLinks, victims: Sequence[Node]) -> None:
    """Their site stays cut off, so nobody sees a connection close."""
    links.cut.update(victim.site for victim in victims)
    for victim in victims:
        victim.kill()
        shutil.rmtree(victim.data)
    time.sleep(2)  # the producers note the last answers of that site


def await_writes(when: str, producers: Producers) -> None:
    producers.acked_count()
    before = [len(acked) for acked in producers.acked]
    retry(f"writes {when}", lambda: expect_progress(producers, before), seconds=180)
    say(f"all partitions take writes {when}")


def reports_of_elections(cluster: Cluster) -> int:
    return sum(Path(broker.log).read_text().count("new leaders were elected") for broker in cluster.brokers)


def lose_site(cluster: Cluster, links: LongLinks, producers: Producers) -> None:
    victim, elections = cluster.brokers[-1], reports_of_elections(cluster)
    operate(cluster, f"what-if --lose rack=site-{victim.site}")
    destroy(links, [victim])
    await_writes(f"without site {victim.site}", producers)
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
        say(f"no election during {producers.acked_count()} messages")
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


def timed_ms(action: Callable[[], object]) -> float:
    began = time.monotonic()
    action()
    return (time.monotonic() - began) * 1000


def write_ms(producer: Producer, count: int, gap_s: float) -> list[float]:
    """Sends records at a steady pace. Returns the time from each send to its acknowledgement."""
    answers: list[Message] = []
    for _ in range(count):
        producer.produce(TOPIC, RECORD, partition=0, on_delivery=lambda _, message: answers.append(message))
        due = time.monotonic() + gap_s
        while (rest_s := due - time.monotonic()) > 0:
            producer.poll(max(rest_s, 0.001))
    if producer.flush(60) or any(answer.error() for answer in answers):
        raise LaneFailed("a write was not acknowledged")
    return [answer.latency() * 1000 for answer in answers]


def measure(cluster: Cluster, links: LongLinks) -> None:
    """A round trip is a TCP handshake, which the other site's kernel answers. So it includes all overhead of the links."""
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 2})
    retry("create the topic", lambda: create(admin, 1))
    wait_in_sync(cluster)
    leader = cluster.brokers[admin.list_topics(TOPIC, timeout=10).topics[TOPIC].partitions[0].leader - 1]
    other = next(broker for broker in cluster.brokers if broker.site != leader.site)
    with inside(links, leader.site), Path(cluster.folder, "fsync").open("wb", buffering=0) as file:
        producer = Producer({"bootstrap.servers": f"{leader.host}:{leader.port}", "acks": "all", "enable.idempotence": True,
                             "linger.ms": 0, "socket.nagle.disable": True, "log_level": 2})

        def sample() -> tuple[float, float, float]:
            file.write(RECORD)
            return (timed_ms(lambda: socket.create_connection((other.host, other.port), 10).close()),
                    timed_ms(lambda: os.fdatasync(file)), write_ms(producer, 1, 0)[0])

        sample()  # the producer connects and gets its id
        say("medians in ms; the aim is 1.2 round trips and an fsync")
        say("".join(f"{title:>14}" for title in ("round trip", "fsync", "aim", "lone write", "overlapping")))
        for _ in range(REPEATS):
            trip, fsync, lone = map(statistics.median, zip(*(sample() for _ in range(SAMPLES)), strict=True))
            # Three writes are under way. With more than five, they would wait in the client.
            overlapping = statistics.median(write_ms(producer, 3 * SAMPLES, trip / 3000))
            say("".join(f"{ms:14.1f}" for ms in (trip, fsync, 1.2 * trip + fsync, lone, overlapping)))


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=600, help="of load before the loss (600)")
    parser.add_argument("--delay-ms", type=int, default=40, help="between two sites, in each direction (40)")
    parser.add_argument("--rate", type=int, default=200, help="messages per second of all producers (200)")
    parser.add_argument("--latency", action="store_true", help="only print how long acks=all takes in the leader's site; takes half a minute")
    options = parser.parse_args()
    cluster, links = distant_cluster(SITES, options.delay_ms, STEADY_LEADERS)
    with cluster:
        if options.latency:
            measure(cluster, links)
        else:
            trial(options, cluster, links)


if __name__ == "__main__":
    main(lane)
