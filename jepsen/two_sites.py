#!/usr/bin/env python3
"""Runs four brokers in two distant sites with min.insync.racks=2, destroys the site with most controllers, and rebuilds it.

Producers, a consumer group and programs with transactions work meanwhile. The rebuild follows "Two sites" in the book's data-centres.md.
No acknowledged message, offset or transaction may be lost, and all work must go on. Needs root and confluent-kafka.
"""
import argparse
import json
import subprocess
import time

from elastic import operate
from fire import TOPIC, Producers, consume, create, judge, retry, verify
from groups import MEMBERS, SETTINGS, Group
from once import COPIES, Copier, check_closed, check_copied, copy_of, install
from once_history import check_partition
from sites import Node, await_writes, destroy, distant_cluster
from brokers import Cluster, LaneFailed, binary, main, say  # fire.py knows where it is
from confluent_kafka.admin import AdminClient
from long_links import LongLinks

LOST, KEPT = 1, 2
# Node 4 is only a broker.
SITES = (LOST, LOST, KEPT, KEPT)
PARTITIONS = 6
REBUILD = "ottla.rebuild.lost.site=true"
TOPICS = {TOPIC, COPIES, "__consumer_offsets", "__transaction_state"}
SMALL_AND_QUICK = ("offsets.topic.num.partitions=4", "transaction.state.log.num.partitions=4", "leader.imbalance.check.interval.seconds=5",
                   "transaction.abort.timed.out.transaction.cleanup.interval.ms=1000")


class Load:
    """The producers, a group that reads their messages, and two programs that copy them in transactions."""

    def __init__(self, cluster: Cluster, rate: int) -> None:
        self.cluster = cluster
        self.producers, self.group = Producers(cluster, PARTITIONS, rate), Group(cluster, PARTITIONS, "eager")
        self.copiers = [Copier(cluster, number, install("librdkafka")[0], "classic") for number in range(2)]

    def transactions(self, outcome: str) -> set[int]:
        for copier in self.copiers:
            copier.read()
        return {number for copier in self.copiers for number in copier.transactions(outcome)}

    def await_work(self, when: str) -> None:
        transactions, offsets = self.transactions("committed"), retry("the group's offsets", self.group.committed)

        def expect_commits() -> None:
            if self.transactions("committed") == transactions:
                raise LaneFailed("no transaction commits")
            if self.group.committed() == offsets:
                raise LaneFailed("the group commits nothing")

        await_writes(when, self.producers)
        retry(f"commits {when}", expect_commits, seconds=180)

    def kill_consumers(self) -> None:
        for member in list(self.group.members):
            self.group.kill(member)
        for copier in self.copiers:
            copier.kill()

    def start_consumers(self) -> None:
        for _ in range(MEMBERS):
            self.group.join()
        for copier in self.copiers:
            copier.start()

    def expect_messages(self) -> None:
        """A gap would stop the producers, and the lane would only report their silence."""
        self.producers.acked_count()
        logs = consume(self.cluster.bootstrap, PARTITIONS)
        lost = [len(acked.keys() - {message for _, message in log}) for acked, log in zip(self.producers.acked, logs, strict=True)]
        if any(lost):
            raise LaneFailed(f"the partitions have lost so many acknowledged messages: {lost}")

    def check_group(self, rebuilt: dict[int, int]) -> list[str]:
        """`rebuilt` has the group's offsets after the rebuild, before any new member has joined."""
        retry("the group", lambda: self.group.has_read(self.producers.acked), seconds=120)
        members, findings = self.group.finish()
        read = {(event[2], event[4]) for events in members for event in events if event[0] == "read"}
        commits = [event[3] for killed in members[MEMBERS:] for event in killed if event[0] == "committed"]
        for partition, acked in enumerate(self.producers.acked):
            if skipped := sorted(offset for message, offset in acked.items() if (partition, message) not in read):
                findings.append(f"partition {partition}: the group has skipped {len(skipped)} messages, at offsets {skipped[:10]}")
            if (last := max(commit.get(partition, 0) for commit in commits)) > rebuilt.get(partition, 0):
                findings.append(f"partition {partition}: the group had committed {last}, and has {rebuilt.get(partition)} after the rebuild")
        return findings

    def check_copies(self, source: list[list[tuple[int, tuple[int, int]]]]) -> list[str]:
        retry("copies", lambda: check_copied(self.cluster, source), seconds=120)
        for copier in self.copiers:
            copier.processes[-1].finish()
            copier.ended()
        retry("a transaction is still open", lambda: check_closed(self.cluster, COPIES, PARTITIONS))
        copies, aborted = consume(self.cluster.bootstrap, PARTITIONS, COPIES, copy_of), self.transactions("aborted")
        findings = [f"copies of partition {partition}: {finding}"
                    for partition, found in enumerate(copies) for finding in check_partition(source[partition], found, [], aborted)]
        if lost := self.transactions("committed") - {transaction for found in copies for _, (_, transaction, _) in found}:
            findings.append(f"committed transactions are lost: {sorted(lost)}")
        return findings


def ottla(cluster: Cluster, words: str, status: int = 0) -> str:
    done = subprocess.run([binary(), *words.split(), "--bootstrap", cluster.bootstrap], capture_output=True, text=True, timeout=120, check=False)
    if done.returncode != status or (status != 0 and not done.stdout):
        raise LaneFailed(f"ottla {words} ended with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


def expect_forecast(cluster: Cluster, *, could_lose: bool) -> None:
    answer = json.loads(ottla(cluster, f"cluster what-if --lose rack=site-{LOST} --output json", status=1))
    stopped = {topic["topic"] for topic in answer["topics"] if topic["could_stop"] == topic["partitions"]}
    lossy = [topic["topic"] for topic in answer["topics"] if topic["could_lose_records"]]
    if not (answer["controllers"][0]["could_stop"] and stopped >= TOPICS and bool(lossy) == could_lose):
        raise LaneFailed(f"it must say that all stops, and that {'some' if could_lose else 'no'} records could be lost: {answer}")
    say(f"what-if: all could stop, and these topics could lose records: {lossy}")


def expect_leaders(admin: AdminClient, topic: str, site: int) -> None:
    leaders = [partition.leader for partition in admin.list_topics(topic, timeout=5).topics[topic].partitions.values()]
    if len(leaders) != PARTITIONS or any(leader < 0 or SITES[leader - 1] != site for leader in leaders):
        raise LaneFailed(f"{topic} prefers site {site}, but has the leaders {leaders}")


def await_leaders(admin: AdminClient) -> None:
    retry("ottla.leader.rack", lambda: (expect_leaders(admin, TOPIC, LOST), expect_leaders(admin, COPIES, KEPT)), seconds=120)
    say("the leaders of both topics are in their preferred racks")


def await_whole(cluster: Cluster) -> None:
    retry("a whole cluster", lambda: operate(cluster, f"wait --brokers {len(SITES)}"))


def lose_site(links: LongLinks, victims: list[Node]) -> None:
    """The link between the sites fails first. The clients still reach leaders whose majority is in the doomed site."""
    links.ip("route", "add", "blackhole", links.address(KEPT), inside=LOST)
    time.sleep(2)
    destroy(links, victims)
    links.ip("route", "del", "blackhole", links.address(KEPT), inside=LOST)
    say(f"site {LOST} is destroyed")


def rebuild(cluster: Cluster, links: LongLinks, victims: list[Node]) -> None:
    links.cut.clear()
    for victim in victims:
        victim.set(REBUILD)
        victim.start()
    await_whole(cluster)
    for victim in victims:
        victim.configure(lambda line: None if line == REBUILD else line)
        victim.stop()
        victim.start()
        victim.wait_ready()
        await_whole(cluster)


def trial(options: argparse.Namespace, cluster: Cluster, links: LongLinks) -> None:
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 2})
    victims = [broker for broker in cluster.brokers if broker.site == LOST]
    await_whole(cluster)
    for topic, site in ((TOPIC, LOST), (COPIES, KEPT)):
        # Of three replicas, one site has a majority. With four, the lane would pass without min.insync.racks.
        retry("create a topic", lambda topic=topic: create(admin, PARTITIONS, topic))
        ottla(cluster, f"config set --topic {topic} ottla.leader.rack=site-{site}")
    load = Load(cluster, options.rate)
    try:
        load.await_work("at the start")
        retry("what-if", lambda: expect_forecast(cluster, could_lose=True))
        ottla(cluster, f"config set --all-brokers min.insync.racks={options.racks}")
        await_leaders(admin)
        time.sleep(options.seconds)
        retry("what-if", lambda: expect_forecast(cluster, could_lose=options.racks == 1))
        load.await_work("before the loss")
        lose_site(links, victims)
        load.kill_consumers()
        rebuild(cluster, links, victims)
        load.expect_messages()
        offsets = retry("the group's offsets", load.group.committed)
        load.start_consumers()
        load.await_work("after the rebuild")
        await_leaders(admin)
        load.producers.finish()
        found = consume(cluster.bootstrap, PARTITIONS)
        findings = load.producers.errors + load.check_group(offsets) + load.check_copies(found)
    finally:
        load.kill_consumers()
        for client in load.producers.clients:
            client.kill()
    await_whole(cluster)
    say(f"{load.producers.acked_count()} messages and {len(load.transactions('committed'))} transactions were acknowledged")
    if findings := verify(cluster) + judge(cluster, load.producers, [[]] * PARTITIONS, found) + findings:
        raise LaneFailed("\n  ".join([f"{len(findings)} finding(s)", *findings[:40]]))


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=10, help="of steady load before the loss (10)")
    parser.add_argument("--delay-ms", type=int, default=40, help="between the sites, in each direction (40)")
    parser.add_argument("--rate", type=int, default=60, help="messages per second of all producers (60)")
    parser.add_argument("--racks", type=int, choices=(1, 2), default=2, help="min.insync.racks; with 1, the lane must fail (2)")
    options = parser.parse_args()
    cluster, links = distant_cluster(SITES, options.delay_ms, [*SETTINGS, *SMALL_AND_QUICK])
    with cluster:
        trial(options, cluster, links)


if __name__ == "__main__":
    main(lane)
