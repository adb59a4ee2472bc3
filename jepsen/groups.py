#!/usr/bin/env python3
"""Kills real brokers and members of consumer groups under load, then checks what the groups read and committed.

Three broker processes, one topic with replication factor 3, three producers as in fire.py. Two groups of four members read the
topic. Meanwhile brokers and members get SIGKILL and a restart. Each group must read every acknowledged message at least once. Each
member must read its partitions in order, from the committed offset on, and no committed offset may go back.

    groups.py [--minutes 0.75] [--seed N] [--rate 200] [--partitions 12]

The seed decides which groups there are, and what is killed when. Needs confluent-kafka.
"""
import argparse
import random
import threading
import time

from fire import TOPIC, Client, Producers, all_in_sync, create, retry
from fire_client import GROUPS
from groups_history import check_group, check_the_check
from brokers import Cluster, LaneFailed, main, say  # fire.py knows where it is
from coordinators import committed, coordinator
from confluent_kafka.admin import AdminClient

MEMBERS = 4
# Killed members of the consumer protocol leave their group as soon as those of the classic one.
SETTINGS = ["group.consumer.min.session.timeout.ms=6000", "group.consumer.session.timeout.ms=6000",
            "group.consumer.min.heartbeat.interval.ms=500", "group.consumer.heartbeat.interval.ms=500"]


class Group:
    """The members of a group, also those that were killed, and the committed offsets that an observer fetches."""

    def __init__(self, cluster, partitions, name):
        self.cluster, self.partitions, self.name = cluster, partitions, name
        self.members, self.killed, self.fetched, self.is_over = [], [], [], False
        for _ in range(MEMBERS):
            self.join()
        self.observer = threading.Thread(target=self.observe, daemon=True)
        self.observer.start()

    def join(self):
        number = len(self.members) + len(self.killed)
        self.members.append(Client(self.cluster, "member", self.partitions, "%s-%d" % (self.name, number), self.name))

    def kill(self, member):
        member.kill()
        self.members.remove(member)
        self.killed.append(member)

    def committed(self):
        """partition -> committed offset, as its coordinator answers."""
        return {partition: offset for (topic, partition), offset in committed(self.cluster.bootstrap, self.name).items() if topic == TOPIC}

    def observe(self):
        while not self.is_over:
            begin = time.monotonic() * 1000
            try:
                offsets = self.committed()
                self.fetched.append((begin, time.monotonic() * 1000, offsets))
            except LaneFailed:
                pass  # the next one answers
            time.sleep(0.2)

    def coordinator(self):
        return coordinator(self.cluster.bootstrap, self.name)[0]

    def has_read(self, acked):
        """Raises LaneFailed until the group has committed all acknowledged messages."""
        offsets = self.committed()
        missing = {p: max(of.values()) + 1 - offsets.get(p, 0) for p, of in enumerate(acked) if of and max(of.values()) >= offsets.get(p, 0)}
        if missing:
            raise LaneFailed("it has not committed the last messages of partitions %s" % missing)

    def finish(self):
        """The members leave. Returns their events and errors."""
        self.is_over = True
        self.observer.join()
        for member in self.members:
            member.finish()
        lines = [member.ended() for member in self.members] + [member.news() for member in self.killed]
        errors = ["group %s: %s" % (self.name, " ".join(words[1:])) for of in lines for words in of if words[0] == "error"]
        return [[event(words) for words in of if words[0] != "error"] for of in lines], errors


def event(words):
    """A line of fire_client.py as groups_history.py has it."""
    kind, time, *rest = [words[0]] + [int(word) for word in words[1:]]
    if kind == "read":
        partition, offset, producer, number = rest
        return kind, time, partition, offset, (producer, number)
    if kind == "committed":
        end, *pairs = rest
        return kind, time, end, dict(zip(pairs[::2], pairs[1::2]))
    return kind, time, rest


def burn(args, dice, cluster, admin, groups, producers):
    """Kills brokers and members, one fault after the other. Returns how many killed brokers were coordinators."""
    coordinators, until = 0, time.monotonic() + args.minutes * 60
    number = 0
    while time.monotonic() < until:
        time.sleep(dice.uniform(0.5, 4.0))
        number += 1
        told = []
        broker = dice.choice(cluster.brokers) if number % 2 else None
        if broker:
            hosts = {g.name: retry("coordinator of group %s" % g.name, g.coordinator) for g in groups}
            # Every other broker is a coordinator, the first one above all: most partitions of __consumer_offsets have no group.
            if number % 4 == 1:
                host = hosts[dice.choice(groups).name]
                broker = next(b for b in cluster.brokers if b.node == host)
            led = [name for name, node in hosts.items() if node == broker.node]
            coordinators += bool(led)
            told.append("broker %d%s" % (broker.node, ", the coordinator of %s" % " and ".join(led) if led else ""))
            broker.kill()
        # Every other fault kills members, and some kill both.
        victims = [(g, m) for g in groups for m in g.members] if not broker or dice.random() < 0.3 else []
        victims = dice.sample(victims, dice.choice((1, 1, 2, 3))) if victims else []
        for group, member in victims:
            told.append("a member of %s" % group.name)
            group.kill(member)
        time.sleep(dice.uniform(0.0, 3.0))
        if broker:
            broker.start()
            broker.wait_ready()
        for group, _ in victims:
            group.join()
        say("%3d: killed %s; %d messages acknowledged" % (number, "; ".join(told), producers.acked_count()))
        if broker:
            retry("all replicas in sync after fault %d" % number, lambda: all_in_sync(admin, [b.node for b in cluster.brokers]))
    return coordinators


def trial(args, dice, cluster):
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 2})
    retry("create the topic", lambda: create(admin, args.partitions))
    retry("all replicas in sync", lambda: all_in_sync(admin, [b.node for b in cluster.brokers]))
    groups = [Group(cluster, args.partitions, name) for name in dice.sample(sorted(GROUPS), 2)]
    producers = Producers(cluster, args.partitions, args.rate)
    findings = []
    try:
        coordinators = burn(args, dice, cluster, admin, groups, producers)
        producers.finish()
        for group in groups:
            try:
                retry("group %s" % group.name, lambda: group.has_read(producers.acked))
            except LaneFailed as e:
                findings.append(str(e))
        seen = {group: group.finish() for group in groups}
    finally:
        for client in producers.clients + [m for group in groups for m in group.members]:
            client.kill()
    findings += producers.errors
    for group, (events, errors) in seen.items():
        findings += errors + ["group %s: %s" % (group.name, f) for f in check_group(producers.acked, events, group.fetched)]
        report(group, events)
    if not coordinators:
        findings.append("this run proves too little: no killed broker was a coordinator; take another seed")
    if producers.acked_count() < 1000:
        findings.append("this run proves too little: the brokers acknowledged only %d messages" % producers.acked_count())
    if findings:
        raise LaneFailed("%d finding(s)\n  %s" % (len(findings), "\n  ".join(findings[:40])))


def report(group, events):
    """Prints how much the members of a group have done."""
    of = {kind: [e for one in events for e in one if e[0] == kind] for kind in ("read", "assigned", "committed", "restarted")}
    different = len({(e[2], e[3]) for e in of["read"]})
    say("group %s: %d members, %d of them killed; %d assignments; %d messages read, %d of them again; %d commits, %d answers to the observer; "
        "%d restarts after a failed OffsetFetch"
        % (group.name, len(events), len(group.killed), len(of["assigned"]), len(of["read"]), len(of["read"]) - different, len(of["committed"]),
           len(group.fetched), len(of["restarted"])))


def lane():
    parser = argparse.ArgumentParser(description="Kill brokers and members of consumer groups, and check that the groups read every message.",
                                     epilog="example: groups.py --minutes 5")
    parser.add_argument("--minutes", type=float, default=0.75, help="inject faults for this long")
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 32), help="repeat the faults of an earlier run")
    parser.add_argument("--rate", type=int, default=200, help="messages per second of all producers")
    parser.add_argument("--partitions", type=int, default=12, help="partitions of the topic")
    args = parser.parse_args()
    check_the_check()
    say("seed %d (repeat with --seed %d)" % (args.seed, args.seed))
    with Cluster(3, SETTINGS) as cluster:
        trial(args, random.Random(args.seed), cluster)


if __name__ == "__main__":
    main(lane)
