#!/usr/bin/env python3
"""Kills real brokers, and programs that copy messages in transactions. Then checks that each message was copied exactly once.

Three broker processes and three producers as in fire.py. Four programs are members of one group. They read the producers' topic,
and write a copy of each message into a second topic, together with their offsets, in transactions. Meanwhile brokers and programs
get SIGKILL and a restart, and programs hang for longer than their session. At the end, a consumer with read_committed must find a
copy of every message: once, in order, in the same partition.

    once.py [--client both] [--protocol P] [--minutes 0.6] [--seed N] [--rate 200] [--partitions 6] [--kafka]

Two programs use librdkafka, two use Kafka's Java client. The seed decides the group's protocol, and what is killed when. Needs
confluent-kafka, and Java with Maven for the Java client.
"""
import argparse
import collections
import os
import random
import re
import signal
import sys
import time

from fire import HERE, TOPIC, Client, Producers, Program, all_in_sync, consume, create, ends, read_lines, reader, retry, verify
from fire_client import message_of
from groups import SETTINGS
from once_client import PROTOCOLS, SESSION_MS
from once_history import check_partition, check_the_check
from brokers import Cluster, LaneFailed, LaneSkipped, main, say  # fire.py knows where it is
from coordinators import CONSUMERS, TRANSACTION, committed, coordinator
from confluent_kafka.admin import AdminClient

sys.path.append(os.path.join(HERE, "..", "tests", "lanes", "clients"))
from catalogue import Missing, java_program  # noqa: E402

COPIES, GROUP = "copies", "once"
PROGRAMS = 4
# A run goes on beyond its minutes until its faults have hit what they aim at, but not beyond this many faults.
FAULTS_MORE_MAX = 20


class Copier(Program):
    """A program that copies messages. Its transactional id stays the same. Counts how often it was killed with an open transaction."""

    def __init__(self, cluster, number, argv, protocol):
        self.opened = self.earlier_lines = 0
        super().__init__(cluster, "program %d" % number, lambda path, start: argv + [cluster.bootstrap, TOPIC, COPIES, path, number, start, protocol])

    def has_transaction(self):
        """Whether a transaction is open, as far as the program has told since its last start."""
        return self.read()[0] == "began" and len(self.lines) > self.earlier_lines

    def await_transaction(self):
        """Waits a moment for the next transaction, so that the next fault hits it."""
        until = time.monotonic() + 5
        while not self.has_transaction() and time.monotonic() < until:
            time.sleep(0.01)

    def kill(self):
        super().kill()
        self.opened += self.has_transaction()
        self.earlier_lines = len(self.lines)

    def transactions(self, word):
        return {int(words[1]) for words in self.lines if words[0] == word}


def copy_of(message):
    """A copy as once_history.py has it."""
    offset, transaction, message = message.value().split(b" ", 2)
    return int(offset), int(transaction), message_of(message)


def hits(coordinators: int, programs: list[Copier]) -> tuple[int, int, int]:
    """The killed coordinators, the programs that were killed in a transaction, and the aborted transactions. A run needs each."""
    for program in programs:
        program.read()
    return coordinators, sum(program.opened for program in programs), sum(len(program.transactions("aborted")) for program in programs)


def burn(args, dice, cluster, admin, programs, producers):
    """Injects one fault after the other. Returns how many coordinators were killed."""
    coordinators = number = more = 0
    until = time.monotonic() + args.minutes * 60
    while time.monotonic() < until or number < 3 or (not all(hits(coordinators, programs)) and more < FAULTS_MORE_MAX):
        more += time.monotonic() >= until
        time.sleep(dice.uniform(0.5, 3.0))
        number += 1
        # In turn: a broker with some programs, a pause, only a broker, only programs.
        if number % 4 == 2:
            told, broker = pause(dice, dice.choice(programs)), None
        else:
            victims = dice.sample(programs, dice.choice((1, 1, 2, 3))) if number % 4 != 3 else []
            broker, is_coordinator = choose_broker(dice, cluster) if number % 2 else (None, False)
            coordinators += is_coordinator
            if victims:
                victims[0].await_transaction()
                victims[0].send(signal.SIGSTOP)  # it would commit while the broker dies
            told = kill(dice, broker, victims)
        say("%3d: %s; %d messages acknowledged" % (number, told, producers.acked_count()))
        if broker:
            retry("all replicas in sync after fault %d" % number, lambda: all_in_sync(admin, [b.node for b in cluster.brokers]))
    return coordinators


def pause(dice, program):
    """Makes a zombie: other programs copy its messages, and it still has an open transaction when it goes on."""
    program.await_transaction()
    program.send(signal.SIGSTOP)
    seconds = SESSION_MS / 1000 + dice.uniform(0.5, 3.0)
    time.sleep(seconds)
    program.send(signal.SIGCONT)
    return "paused %s for %.1f s" % (program.name, seconds)


def choose_broker(dice, cluster):
    """Half of the time it is a coordinator for sure. Returns also whether it is one."""
    asked = [(GROUP, CONSUMERS)] + [("once-%d" % number, TRANSACTION) for number in range(PROGRAMS)]
    hosts = retry("coordinators", lambda: [coordinator(cluster.bootstrap, name, kind)[0] for name, kind in asked])
    node = dice.choice((dice.choice(hosts), dice.choice(cluster.brokers).node))
    return next(b for b in cluster.brokers if b.node == node), node in hosts


def kill(dice, broker, victims):
    """Kills a broker and some programs, and starts them again. Returns what it has killed."""
    if broker:
        broker.kill()
    for victim in victims:
        victim.kill()
    time.sleep(dice.uniform(0.0, 3.0))
    if broker:
        broker.start()
        broker.wait_ready()
    for victim in victims:
        victim.start()
    return "killed " + " and ".join(["broker %d" % b.node for b in [broker] if b] + [victim.name for victim in victims])


def check_copied(cluster, source):
    """Raises LaneFailed until the group has committed all offsets of the source."""
    offsets = committed(cluster.bootstrap, GROUP)
    missing = {p: messages[-1][0] + 1 - offsets.get((TOPIC, p), 0) for p, messages in enumerate(source)
               if messages and messages[-1][0] >= offsets.get((TOPIC, p), 0)}
    if missing:
        raise LaneFailed("the programs have not copied the last messages of partitions %s" % missing)


def check_closed(cluster, topic, partitions):
    """Raises LaneFailed while an open transaction hides messages."""
    last_stable, written = (ends(reader(cluster.bootstrap, isolation), topic, partitions) for isolation in ("read_committed", "read_uncommitted"))
    if last_stable != written:
        raise LaneFailed("consumers with read_committed can read up to offsets %s of %s" % (last_stable, written))


def trial(args, dice, cluster, clients):
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 2})
    for topic in (TOPIC, COPIES):
        retry("create the topic " + topic, lambda: create(admin, args.partitions, topic, len(cluster.brokers)))
    retry("all replicas in sync", lambda: all_in_sync(admin, [b.node for b in cluster.brokers]))
    protocol = args.protocol or dice.choice(sorted(PROTOCOLS))
    say("the group has the %s protocol" % protocol)
    programs = [Copier(cluster, n, clients[n % len(clients)], protocol) for n in range(PROGRAMS)]
    producers = Producers(cluster, args.partitions, args.rate)
    following = Client(cluster, "read", args.partitions, "reader", topic=COPIES)
    findings = []
    try:
        time.sleep(3)
        coordinators = burn(args, dice, cluster, admin, programs, producers)
        producers.finish()
        source = consume(cluster.bootstrap, args.partitions)
        retry("copies", lambda: check_copied(cluster, source), seconds=90)
        for program in programs:
            program.processes[-1].finish()
        for program in programs:
            program.ended()
        try:
            retry("a transaction is still open, although no program runs", lambda: check_closed(cluster, COPIES, args.partitions), seconds=15)
        except LaneFailed as e:
            findings.append(str(e))
        copies = consume(cluster.bootstrap, args.partitions, COPIES, copy_of, args.isolation)
        time.sleep(1)  # the reader gets the last copies
        following.finish()
        seen, errors = read_lines(following.ended(), args.partitions)
    finally:
        for process in producers.clients + [following] + [program.processes[-1] for program in programs]:
            process.kill()
    aborted = set().union(*(program.transactions("aborted") for program in programs))
    for p, found in enumerate(copies):
        findings += ["partition %d: %s" % (p, f) for f in check_partition(source[p], found, seen[p], aborted)]
    findings += errors + producers.errors + ([] if args.kafka else verify(cluster))
    report(programs, copies, seen)
    say("killed %d coordinators, and %d programs with an open transaction" % hits(coordinators, programs)[:2])
    if not all(hits(coordinators, programs)):
        findings.append("this run proves too little: it killed %d coordinators and %d programs with an open transaction, and %d transactions were "
                        "aborted" % hits(coordinators, programs))
    if sum(map(len, source)) < 1000:
        findings.append("this run proves too little: there were only %d messages" % sum(map(len, source)))
    if findings:
        raise LaneFailed("%d finding(s)\n  %s" % (len(findings), "\n  ".join(findings[:40])))


def report(programs, copies, seen):
    """Prints what the programs did, and which errors the brokers gave them."""
    for program in programs:
        say("%s: %d starts; %s" % (program.name, len(program.processes), ", ".join(
            "%d transactions %s" % (len(program.transactions(word)), word) for word in ("began", "committed", "aborted"))))
    errors = collections.Counter(re.sub(r"\d+", "N", " ".join(words[1:])) for program in programs for words in program.lines if words[0] == "error")
    for text, count in errors.most_common(8):
        say("  %d times: %s" % (count, text[:160]))
    say("%d copies, %d of them read during the run" % (sum(map(len, copies)), sum(map(len, seen))))


def install(wanted):
    """The beginnings of the programs' command lines."""
    clients = [[sys.executable, os.path.join(HERE, "once_client.py")]]
    if wanted == "librdkafka":
        return clients
    try:
        java = java_program("OnceClient", [os.path.join(HERE, "OnceClient.java")])
    except Missing as e:
        if wanted == "java":
            raise LaneSkipped(str(e)) from None
        say("not everything was tried: %s" % e)
        return clients
    return [java] if wanted == "java" else clients + [java]


def lane():
    parser = argparse.ArgumentParser(description="Kill brokers and programs with transactions, and check that each message was copied exactly once.",
                                     epilog="example: once.py --minutes 5 --client java")
    parser.add_argument("--client", choices=("both", "librdkafka", "java"), default="both", help="the client library of the programs")
    parser.add_argument("--protocol", choices=sorted(PROTOCOLS), help="the protocol of their group; the seed decides if not given")
    parser.add_argument("--minutes", type=float, default=0.5, help="inject faults for this long")
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 32), help="repeat the faults of an earlier run")
    parser.add_argument("--rate", type=int, default=200, help="messages per second of all producers")
    parser.add_argument("--partitions", type=int, default=6, help="partitions of each topic")
    parser.add_argument("--kafka", action="store_true", help="test Apache Kafka instead; shows that the lane itself is right")
    parser.add_argument("--isolation", choices=("read_committed", "read_uncommitted"), default="read_committed",
                        help="of the last consumer; with read_uncommitted, the lane must fail")
    args = parser.parse_args()
    check_the_check()
    clients = install(args.client)
    say("seed %d (repeat with --seed %d)" % (args.seed, args.seed))
    with cluster_of(args) as cluster:
        trial(args, random.Random(args.seed), cluster, clients)


def cluster_of(args, more=()):
    # The coordinator aborts the transactions of dead programs after 10 to 11 seconds.
    settings = SETTINGS + ["transaction.abort.timed.out.transaction.cleanup.interval.ms=1000", *more]
    if not args.kafka:
        return Cluster(3, settings)
    from kafka import Kafka  # needs Java
    return Kafka(3, settings)


if __name__ == "__main__":
    main(lane)
