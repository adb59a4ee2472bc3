#!/usr/bin/env python3
"""Kills real brokers and Kafka Streams programs that count words. Then checks that each word was counted exactly once.

Three broker processes and three producers as in fire.py. Three programs with `processing.guarantee=exactly_once_v2` count the words
of the producers' messages in windows of time. They keep the counts in RocksDB and in a changelog topic. Meanwhile brokers and
programs get SIGKILL and a restart, and some programs lose their state directory. At the end, the counts must be exactly those of the
messages, and the programs must have written each lower count once, in order.

    streams.py [--minutes 0.5] [--seed N] [--rate 200] [--partitions 4] [--protocol streams] [--kafka]

The seed decides what is killed when. Needs confluent-kafka, Java and Maven.
"""
import argparse
import collections
import os
import random
import re
import shutil
import signal
import subprocess
import time

from fire import HERE, TOPIC, Producers, Program, all_in_sync, consume, create, reader, retry, verify, watermarks
from once import check_closed, cluster_of, kill
from streams_history import WINDOW, check_counts, check_the_check, expected, last_counts
from brokers import Cluster, LaneFailed, LaneSkipped, binary, main, say  # fire.py knows where it is
from catalogue import Missing, java_program  # once.py knows where it is
from coordinators import coordinator
from confluent_kafka.admin import AdminClient

COUNTS, GROUP = "counts", "streams"
REPARTITIONED = "streams-words-repartition"  # Streams creates this topic, and deletes the records that it has counted
PROGRAMS = 3
# With group.protocol=streams, the brokers have the settings that WordCount.java has for the classic protocol.
STREAMS_SETTINGS = ["group.streams.min.session.timeout.ms=6000", "group.streams.session.timeout.ms=6000", "group.streams.num.standby.replicas=1",
                    "group.streams.min.heartbeat.interval.ms=500", "group.streams.heartbeat.interval.ms=500"]


class JavaProgram(Program):
    """Each start gets an empty folder for temporary files: a killed JVM leaves native libraries there."""

    def __init__(self, cluster, name, java, arguments):
        """`arguments` gets the path of the file to write."""
        def command(path, _):
            temporary = os.path.join(cluster.folder, name.replace(" ", "-") + "-tmp")
            shutil.rmtree(temporary, ignore_errors=True)
            os.mkdir(temporary)
            options = ["-Djava.io.tmpdir=" + temporary, "-Dorg.slf4j.simpleLogger.logFile=%s.log" % path,
                       "-Dorg.slf4j.simpleLogger.showDateTime=true", "-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS"]
            return java[:-1] + options + java[-1:] + arguments(path)
        super().__init__(cluster, name, command)


class WordCount(JavaProgram):
    """A program that counts words. One kill of four deletes its state directory."""

    def __init__(self, cluster, number, java, epoch, dice, guarantee, protocol="classic"):
        self.state, self.dice, self.counting = os.path.join(cluster.folder, "state-%d" % number), dice, 0
        super().__init__(cluster, "program %d" % number, java, lambda path: [cluster.bootstrap, TOPIC, COUNTS, path, self.state, epoch, guarantee, protocol])

    def is_running(self):
        return self.read() == ["state", "RUNNING"]

    def kill(self):
        self.counting += self.is_running()
        super().kill()
        if self.dice.random() < 0.25:
            shutil.rmtree(self.state, ignore_errors=True)


def burn(args, dice, cluster, admin, programs, producers):
    """Injects one fault after the other."""
    number = 0
    until = time.monotonic() + args.minutes * 60
    while time.monotonic() < until or number < 3:
        number += 1
        # In turn: a broker with some programs, only programs, only a broker.
        victims = dice.sample(programs, dice.choice((1, 1, 2, 3))) if number % 3 else []
        await_running(victims or programs)
        time.sleep(dice.uniform(0.0, 3.0))
        broker = choose_broker(dice, cluster, GROUP, number) if number % 3 != 2 else None
        told = kill(dice, broker, victims)
        say("%3d: %s; %d messages acknowledged" % (number, told, producers.acked_count()))
        if broker:
            retry("all replicas in sync after fault %d" % number, lambda: all_in_sync(admin, [b.node for b in cluster.brokers]))


def choose_broker(dice, cluster, group, number):
    """In turn the coordinator of the group and any broker."""
    node = retry("coordinator", lambda: coordinator(cluster.bootstrap, group)[0]) if number % 2 else dice.choice(cluster.brokers).node
    return next(b for b in cluster.brokers if b.node == node)


def await_running(programs):
    """Waits until one of the programs counts, so that the next fault hits its work."""
    until = time.monotonic() + 300
    while not any([program.is_running() for program in programs]):
        if time.monotonic() > until:
            raise LaneFailed("no program counts after 300 s: the last lines are %s" % [program.read() for program in programs])
        time.sleep(0.1)


def check_protocol(cluster: Cluster, protocol: str) -> None:
    """Raises LaneFailed unless the programs' group has this type."""
    command = [binary(), "kafka-streams-groups", "--list", "--bootstrap-server", cluster.bootstrap]
    listed = subprocess.run(command, capture_output=True, text=True, check=False)
    if listed.returncode or (GROUP in listed.stdout.split()) != (protocol == "streams"):
        raise LaneFailed(f"with group.protocol={protocol}, the streams groups are: {listed.stdout}{listed.stderr}")


def read_counts(cluster, partitions):
    def count_of(message):
        word, window, count = message.value().decode().split()
        return word, int(window), int(count)
    return consume(cluster.bootstrap, partitions, COUNTS, count_of)


def offsets(cluster, topic, partitions):
    """(first offset, end offset) of each partition."""
    consumer = reader(cluster.bootstrap, "read_committed")
    return [watermarks(consumer, topic, p) for p in range(partitions)]


def check_counted(cluster, partitions, wanted):
    """Raises LaneFailed until the programs have counted all words."""
    missing = wanted - collections.Counter(last_counts(read_counts(cluster, partitions)))
    if missing:
        raise LaneFailed("the programs have not counted %d words: %s" % (missing.total(), missing.most_common(5)))


def trial(args, dice, cluster, java):
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 2})
    for topic in (TOPIC, COUNTS):
        retry("create the topic " + topic, lambda: create(admin, args.partitions, topic, len(cluster.brokers)))
    retry("all replicas in sync", lambda: all_in_sync(admin, [b.node for b in cluster.brokers]))
    # The time of the messages runs faster than the clock, and brokers refuse timestamps that are an hour ahead.
    epoch = int(time.time() - 20 * 3600) // WINDOW * WINDOW * 1000
    programs = [WordCount(cluster, n, java, epoch, dice, args.guarantee, args.protocol) for n in range(PROGRAMS)]
    producers = Producers(cluster, args.partitions, args.rate)
    findings = []
    try:
        burn(args, dice, cluster, admin, programs, producers)
        producers.finish()
        retry("the type of the group", lambda: check_protocol(cluster, args.protocol))
        source = consume(cluster.bootstrap, args.partitions)
        messages = [message for partition in source for _, message in partition]
        try:
            retry("counts", lambda: check_counted(cluster, args.partitions, expected(messages)), seconds=300)
        except LaneFailed as e:
            findings.append(str(e))
        for program in programs:
            await_running([program])  # a JVM that is still starting dies of the signal
        for program in programs:
            program.send(signal.SIGTERM)
        for program in programs:
            program.ended()
        try:
            retry("a transaction is still open, although no program runs", lambda: check_closed(cluster, COUNTS, args.partitions), seconds=15)
        except LaneFailed as e:
            findings.append(str(e))
        counts = read_counts(cluster, args.partitions)
        purged = offsets(cluster, REPARTITIONED, args.partitions)
    finally:
        for process in producers.clients + [program.processes[-1] for program in programs]:
            process.kill()
    for p, acked in enumerate(producers.acked):
        lost = set(acked) - {message for _, message in source[p]}
        findings += ["partition %d: %d acknowledged messages are lost: %s" % (p, len(lost), sorted(lost)[:5])] if lost else []
    findings += check_counts(messages, counts) + producers.errors + ([] if args.kafka else verify(cluster))
    if not any(start for start, _ in purged):
        findings.append("the programs deleted no record of their repartition topic: its offsets are %s" % purged)
    report(programs, messages, counts)
    counting = sum(program.counting for program in programs)
    if not counting or len(messages) < 1000:
        findings.append("this run proves too little: it killed %d programs that counted, and there were %d messages" % (counting, len(messages)))
    if findings:
        raise LaneFailed("%d finding(s)\n  %s" % (len(findings), "\n  ".join(findings[:40])))


def report(programs, messages, counts):
    """Prints what the programs did, and the errors that they could not handle."""
    errors = collections.Counter(re.sub(r"\d+", "N", " ".join(words[1:])) for program in programs for words in program.lines if words[0] == "error")
    for text, count in errors.most_common(8):
        say("  %d times: %s" % (count, text[:400]))
    say("%d messages; %d counts of %d words and windows; the programs started %d times" % (
        len(messages), sum(map(len, counts)), len(last_counts(counts)), sum(len(program.processes) for program in programs)))


def install(program, *sources):
    """The beginning of the command line of a program. Its sources are in ecosystem/, or it is in Kafka's own libraries."""
    folder = os.path.join(HERE, "ecosystem")
    try:
        return java_program(program, [os.path.join(folder, source) for source in sources], os.path.join(folder, "pom.xml"), "warn")
    except Missing as e:
        raise LaneSkipped(str(e)) from None


def lane():
    parser = argparse.ArgumentParser(description="Kill brokers and Kafka Streams programs, and check that each word was counted exactly once.",
                                     epilog="example: streams.py --minutes 5 --seed 7")
    parser.add_argument("--minutes", type=float, default=0.5, help="inject faults for this long")
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 32), help="repeat the faults of an earlier run")
    parser.add_argument("--rate", type=int, default=200, help="messages per second of all producers")
    parser.add_argument("--partitions", type=int, default=4, help="partitions of each topic")
    parser.add_argument("--kafka", action="store_true", help="test Apache Kafka instead; shows that the lane itself is right")
    parser.add_argument("--guarantee", choices=("exactly_once_v2", "at_least_once"), default="exactly_once_v2",
                        help="of the programs; with at_least_once, the lane must fail")
    parser.add_argument("--protocol", choices=("classic", "streams"), default="classic", help="group.protocol of the programs")
    args = parser.parse_args()
    check_the_check()
    java = install("WordCount", "WordCount.java")
    say("seed %d (repeat with --seed %d)" % (args.seed, args.seed))
    with cluster_of(args, STREAMS_SETTINGS) as cluster:
        trial(args, random.Random(args.seed), cluster, java)


if __name__ == "__main__":
    main(lane)
