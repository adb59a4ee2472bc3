#!/usr/bin/env python3
"""Kills real brokers and Kafka Connect workers, and checks what their connectors copied.

Three broker processes, and two workers with `exactly.once.source.support=enabled`. Their connectors are Kafka's own:

- A source reads the lines of a growing file into a topic. The topic must have each line exactly once, in order.
- MirrorMaker 2 copies a topic and the offsets of two groups from a real Apache Kafka. The copy must be exact, and no group may skip
  a message when it goes on here.
- Three sinks write the topic to files. They read each line as JSON, and some lines are none. One sink stops at the first of these,
  until the lane sets its offset behind it. One skips them, one puts them into a dead-letter topic. No good line may be missing.
  Sinks may write a line again after a kill, and a killed worker may lose the dead letters that it had not sent yet.

    connect.py [--minutes 0.5] [--seed N] [--rate 100] [--no-mirror] [--kafka]

The seed decides what is killed when. Needs confluent-kafka, Java and Maven.
"""
import argparse
import itertools
import json
import os
import random
import signal
import subprocess
import threading
import time
import urllib.error
import urllib.request

from fire import TOPIC, Producers, all_in_sync, consume, create, retry, verify
from once import check_closed, cluster_of, kill
from once_history import check_partition
from streams import JavaProgram, choose_broker, install
from brokers import LaneFailed, free_ports, main, say  # fire.py knows where it is
from coordinators import committed
from kafka import Kafka
from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import AdminClient

LINES, DEAD, MIRRORED = "lines", "dead-letters", "kafka." + TOPIC
WORKERS = 2
CLASSES = "org.apache.kafka.connect."
MIRRORED_PARTITIONS = 2
FENCED = ("ProducerFencedException", "InvalidProducerEpochException", "InvalidTxnStateException")


def is_json(number):
    """Whether this line of the file is JSON."""
    return number % 40 != 39


def line(number):
    return "%d" % number if is_json(number) else "line %d" % number


class Writer:
    """Appends numbered lines to the file of the source."""

    def __init__(self, path, rate):
        self.path, self.rate, self.count, self.is_over = path, rate, 0, False
        self.thread = threading.Thread(target=self.write, daemon=True)
        self.thread.start()

    def write(self):
        with open(self.path, "a", buffering=1) as out:
            while not self.is_over:
                out.write(line(self.count) + "\n")
                self.count += 1
                time.sleep(1 / self.rate)

    def finish(self):
        self.is_over = True
        self.thread.join()


class Workers:
    """The Connect workers, and the connectors through their REST interface."""

    def __init__(self, cluster, java):
        self.cluster, self.ports = cluster, free_ports(WORKERS)
        self.programs = [JavaProgram(cluster, "worker %d" % n, java, lambda path, port=port: [self.settings(path, port)])
                         for n, port in enumerate(self.ports)]

    def settings(self, path, port):
        replicas = len(self.cluster.brokers)
        with open(path + ".properties", "w") as out:
            out.write("\n".join([
                "bootstrap.servers=" + self.cluster.bootstrap, "group.id=connect", "listeners=http://127.0.0.1:%d" % port,
                "config.storage.topic=connect-configs", "config.storage.replication.factor=%d" % replicas,
                "offset.storage.topic=connect-offsets", "offset.storage.replication.factor=%d" % replicas, "offset.storage.partitions=3",
                "status.storage.topic=connect-status", "status.storage.replication.factor=%d" % replicas, "status.storage.partitions=1",
                "exactly.once.source.support=enabled", "consumer.isolation.level=read_committed", "offset.flush.interval.ms=1000",
                "key.converter=%sstorage.StringConverter" % CLASSES, "value.converter=%sstorage.StringConverter" % CLASSES,
                "session.timeout.ms=6000", "heartbeat.interval.ms=500", "consumer.session.timeout.ms=6000", "consumer.heartbeat.interval.ms=500", "scheduled.rebalance.max.delay.ms=1000",
                # A worker waits at its start for the open transactions of dead workers.
                "producer.transaction.timeout.ms=10000", "plugin.discovery=service_load"]) + "\n")
        return path + ".properties"

    def ask(self, method, path, body=None):
        """The answer of any worker. Raises LaneFailed if none has one."""
        error = None
        for port in self.ports:
            request = urllib.request.Request("http://127.0.0.1:%d/connectors%s" % (port, path), json.dumps(body).encode() if body else None,
                                             {"Content-Type": "application/json"}, method=method)
            try:
                with urllib.request.urlopen(request, timeout=20) as answer:
                    return json.loads(answer.read() or "null")
            except urllib.error.HTTPError as e:
                error = "%s: %s" % (e, e.read().decode(errors="replace")[:500])
            except OSError as e:
                error = e
        raise LaneFailed("the workers answer %s %s with %s" % (method, path, error))

    def revive(self):
        """Starts failed sources again, as an administrator would do it. Two things make a source fail that are no broker's fault: its
        transaction took longer than 10 seconds on a busy machine, or Kafka's producer (4.3.1) committed before it had sent the records.
        Other errors fail the lane."""
        for name in [name for name in self.ask("GET", "") if name in ("source", "mirror")]:
            for task in self.ask("GET", "/%s/status" % name)["tasks"]:
                if task["state"] != "FAILED":
                    continue
                cause = [words for words in task["trace"].splitlines() if words.startswith("Caused by: ")] or task["trace"].splitlines()
                if not any(error in cause[-1] for error in FENCED):
                    raise LaneFailed("the task of the connector %s failed: %s" % (name, cause[-1]))
                say("     the task of the connector %s starts again: %s" % (name, cause[-1]))
                self.ask("POST", "/%s/tasks/%d/restart" % (name, task["id"]))

    def state(self, connector):
        """The state of the connector's task."""
        tasks = self.ask("GET", "/%s/status" % connector)["tasks"]
        return tasks[0]["state"] if tasks else None

    def stop(self):
        for program in self.programs:
            program.send(signal.SIGTERM)
        for program in self.programs:
            try:
                program.processes[-1].process.wait(150)
            except subprocess.TimeoutExpired:
                raise LaneFailed("%s did not end within 150 s" % program.name) from None


def connectors(cluster, kafka, file, sinks):
    """The settings of each connector."""
    sink = {"connector.class": CLASSES + "file.FileStreamSinkConnector", "topics": LINES, "value.converter": CLASSES + "json.JsonConverter",
            "value.converter.schemas.enable": "false"}
    found = {
        "source": {"connector.class": CLASSES + "file.FileStreamSourceConnector", "file": file, "topic": LINES, "exactly.once.support": "required"},
        # A sink that stops does not write the messages of its last poll, so one poll has one message.
        "stops": dict(sink, file=sinks["stops"], **{"errors.tolerance": "none", "consumer.override.max.poll.records": "1"}),
        "skips": dict(sink, file=sinks["skips"], **{"errors.tolerance": "all"}),
        "buries": dict(sink, file=sinks["buries"], **{
            "errors.tolerance": "all", "errors.deadletterqueue.topic.name": DEAD, "errors.deadletterqueue.context.headers.enable": "true"}),
    }
    if kafka:
        mirror = {"source.cluster.alias": "kafka", "target.cluster.alias": "ottla", "source.cluster.bootstrap.servers": kafka.bootstrap,
                  "target.cluster.bootstrap.servers": cluster.bootstrap, "key.converter": CLASSES + "converters.ByteArrayConverter",
                  "value.converter": CLASSES + "converters.ByteArrayConverter"}
        replicas = len(cluster.brokers)
        found["mirror"] = dict(mirror, **{
            "connector.class": CLASSES + "mirror.MirrorSourceConnector", "topics": TOPIC, "replication.factor": replicas, "sync.topic.acls.enabled": "false",
            "offset-syncs.topic.replication.factor": 1, "offset.lag.max": 0, "exactly.once.support": "required", "consumer.isolation.level": "read_committed"})
        found["groups"] = dict(mirror, **{
            "connector.class": CLASSES + "mirror.MirrorCheckpointConnector", "groups": "half|whole", "checkpoints.topic.replication.factor": replicas,
            "sync.group.offsets.enabled": "true", "sync.group.offsets.interval.seconds": 1, "emit.checkpoints.interval.seconds": 1,
            "refresh.groups.interval.seconds": 2})
    return {name: {key: str(value) for key, value in settings.items()} for name, settings in found.items()}


def read_file(path):
    return open(path).read().splitlines() if os.path.exists(path) else []


def burn(args, dice, cluster, admin, workers, writer, sink):
    """Injects one fault after the other."""
    number = 0
    until = time.monotonic() + args.minutes * 60
    while time.monotonic() < until or number < 2:
        number += 1
        copied = len(read_file(sink))
        retry("lines in the file of a sink before fault %d" % number, lambda: check_grown(workers, sink, copied), seconds=300)
        time.sleep(dice.uniform(0.0, 3.0))
        # In turn: a broker with a worker, some workers, only a broker.
        victims = dice.sample(workers.programs, 1 if number % 3 == 1 else dice.choice((1, 2))) if number % 3 else []
        broker = choose_broker(dice, cluster, "connect", number) if number % 3 != 2 else None
        told = kill(dice, broker, victims)
        say("%3d: %s; %d lines in the file" % (number, told, writer.count))
        if broker:
            retry("all replicas in sync after fault %d" % number, lambda: all_in_sync(admin, [b.node for b in cluster.brokers], LINES))


def check_grown(workers, path, before):
    workers.revive()
    if len(read_file(path)) <= before:
        raise LaneFailed("%s still has %d lines" % (os.path.basename(path), before))


def check_copy(what, source, copy):
    """One sentence for each kind of broken promise: the copy must have each message of the source exactly once, in order."""
    where = {message: n for n, message in enumerate(source)}
    found = [(offset, (where.get(message), 0, message)) for offset, message in enumerate(copy)]
    return ["%s: %s" % (what, finding) for finding in check_partition(list(enumerate(source)), found, [], set())]


def check_the_check():
    """Shows that `check_copy` finds each kind of broken promise."""
    for copy, word in (("abc", None), ("ac", "lost"), ("abbc", "twice"), ("acb", "order"), ("abcd", "no such")):
        findings = check_copy("copy", "abc", copy)
        assert len(findings) == (word is not None) and all(word in finding for finding in findings), findings
    has_letter = {39: False, 79: True, 119: False, 159: False, 199: True, 239: False}
    assert never_sent(has_letter, [1, 170, 165, 300]) == {119, 159} and not never_sent(has_letter, [1, 170, 300])


def letter_of(message):
    """(value, topic, partition, offset, connector, stage) of a dead letter."""
    headers = {name: value.decode() for name, value in message.headers()}
    named = [headers.get("__connect.errors." + name) for name in ("topic", "partition", "offset", "connector.name", "stage")]
    return (message.value().decode(), *named)


def values(cluster, topic, partitions=1, parse=lambda message: message.value().decode()):
    """The messages of each partition, without their offsets."""
    return [[message for _, message in partition] for partition in consume(cluster.bootstrap, partitions, topic, parse)]


def offsets(cluster):
    """The offset of each line in the topic."""
    return [offset for offset, _ in consume(cluster.bootstrap, 1, LINES, lambda message: None)[0]]


def check_lines(cluster, sinks, count):
    """Compares the topic, the files of the sinks that go on, and the dead letters with the lines of the source's file."""
    findings = check_copy("topic", [line(number) for number in range(count)], values(cluster, LINES)[0])
    for name in ("skips", "buries"):
        findings += check_sink(name, sinks, count)
    letters = {n: (line(n), LINES, "0", str(offset), "buries", "VALUE_CONVERTER") for n, offset in enumerate(offsets(cluster)[:count]) if not is_json(n)}
    found = dict.fromkeys(values(cluster, DEAD, parse=letter_of)[0])
    unsent = never_sent({n: letter in found for n, letter in letters.items()}, [int(text) for text in read_file(sinks["buries"])])
    findings += check_copy("dead letters", [letter for n, letter in letters.items() if n not in unsent], list(found))
    if not findings:
        say("%d dead letters; %d more died with their worker" % (len(found), len(unsent)))
    return findings


def never_sent(has_letter, written):
    """The bad lines whose dead letters may have died with a worker. Connect (4.3.1) commits the offsets of a sink without waiting for
    its dead letters. So the last letters may be missing before each line at which the sink began again, and only these."""
    unsent = set()
    for again in [number for before, number in zip(written, written[1:]) if number <= before]:
        earlier = [n for n in has_letter if n < again]
        unsent.update(itertools.takewhile(lambda n: not has_letter[n], reversed(earlier)))
    return unsent


def check_sink(name, sinks, count):
    """The file must have all good lines below a number. It may have some of them again."""
    return check_copy("sink that " + name, [line(n) for n in range(count) if is_json(n)], list(dict.fromkeys(read_file(sinks[name]))))


def check_stopped(workers, sinks, bad):
    """The sink must have written each good line before a bad one, and have failed there."""
    state = workers.state("stops")
    return check_sink("stops", sinks, bad) + ([] if state == "FAILED" else ["the task of the sink that stops is %s" % state])


def repair(workers, offset):
    """Lets the sink that stops go on at this offset, as a user would do it."""
    change = {"offsets": [{"partition": {"kafka_topic": LINES, "kafka_partition": 0}, "offset": {"kafka_offset": offset}}]}
    for method, path, body in (("PUT", "stop", None), ("PATCH", "offsets", change), ("PUT", "resume", None)):
        retry("repair of the sink: " + path, lambda: workers.ask(method, "/stops/" + path, body))


def check_mirror(cluster, kafka, half):
    """Compares the copied topic and groups with those of Kafka."""
    findings = []
    source, copy = consume(kafka.bootstrap, MIRRORED_PARTITIONS), consume(cluster.bootstrap, MIRRORED_PARTITIONS, MIRRORED)
    for p in range(MIRRORED_PARTITIONS):
        findings += check_copy("partition %d of the mirrored topic" % p, [message for _, message in source[p]], [message for _, message in copy[p]])
    for group, ends in (("half", half), ("whole", [partition[-1][0] + 1 for partition in source])):
        offsets = committed(cluster.bootstrap, group)
        for p, end in enumerate(ends):
            here = offsets.get((MIRRORED, p), 0)
            unread, rest = ([message for offset, message in partition if offset >= start] for partition, start in ((source[p], end), (copy[p], here)))
            # MirrorMaker 2 may let a group read some messages again, but not if it has read everything.
            if here == 0 or len(rest) < len(unread) or (not unread and rest):
                findings.append("group %s goes on at offset %d of partition %d, before %d messages instead of %d" % (group, here, p, len(rest), len(unread)))
    return findings


def commit(kafka, group, offsets):
    consumer = Consumer({"bootstrap.servers": kafka.bootstrap, "group.id": group, "log_level": 2})
    retry("commit of group " + group, lambda: consumer.commit(offsets=[TopicPartition(TOPIC, p, offset) for p, offset in enumerate(offsets)], asynchronous=False))
    consumer.close()


def await_whole(what, check, seconds, workers=None):
    """Waits until a check finds nothing; its findings at the end."""
    def whole():
        if workers:
            workers.revive()
        findings = check()
        if findings:
            raise LaneFailed("; ".join(findings))
    try:
        retry(what, whole, seconds)
    except LaneFailed as e:
        return [str(e)]
    return []


def trial(args, dice, cluster, kafka, java):
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 2})
    ids = [b.node for b in cluster.brokers]
    for topic in (LINES, DEAD):
        retry("create the topic " + topic, lambda: create(admin, 1, topic, len(ids)))
    file = os.path.join(cluster.folder, "lines")
    sinks = {name: os.path.join(cluster.folder, name) for name in ("stops", "skips", "buries")}
    workers, writer, mirrored, findings = Workers(cluster, java), Writer(file, args.rate), None, []
    try:
        if kafka:
            create(AdminClient({"bootstrap.servers": kafka.bootstrap}), MIRRORED_PARTITIONS, TOPIC, 1)
            mirrored = Producers(kafka, MIRRORED_PARTITIONS, args.rate)
        for name, settings in connectors(cluster, kafka, file, sinks).items():
            retry("connector " + name, lambda: workers.ask("PUT", "/%s/config" % name, settings), seconds=300)
        burn(args, dice, cluster, admin, workers, writer, sinks["skips"])
        writer.finish()
        findings += await_whole("lines", lambda: check_lines(cluster, sinks, writer.count), 300, workers)
        first, second = [number for number in range(writer.count) if not is_json(number)][:2]
        findings += await_whole("sink that stops", lambda: check_stopped(workers, sinks, first), 300)
        repair(workers, offsets(cluster)[first + 1])
        findings += await_whole("repaired sink", lambda: check_stopped(workers, sinks, second), 300)
        if kafka:
            mirrored.finish()
            ends = [partition[-1][0] + 1 for partition in consume(kafka.bootstrap, MIRRORED_PARTITIONS)]
            half = [end // 2 for end in ends]
            commit(kafka, "half", half)
            commit(kafka, "whole", ends)
            findings += await_whole("mirror", lambda: check_mirror(cluster, kafka, half), 300, workers)
        workers.stop()
        findings += await_whole("transactions", lambda: check_closed(cluster, LINES, 1) or [], 60)
    finally:
        writer.finish()
        for process in [program.processes[-1] for program in workers.programs] + (mirrored.clients if mirrored else []):
            process.kill()
    findings += [] if args.kafka else verify(cluster)
    files = ", ".join("the sink that %s wrote %d" % (name, len(read_file(path))) for name, path in sinks.items())
    say("%d lines; %s; the workers started %d times" % (writer.count, files, sum(len(program.processes) for program in workers.programs)))
    if findings:
        raise LaneFailed("%d finding(s)\n  %s" % (len(findings), "\n  ".join(findings[:40])))


def lane():
    parser = argparse.ArgumentParser(description="Kill brokers and Kafka Connect workers, and check what their connectors copied.",
                                     epilog="example: connect.py --minutes 5 --seed 7")
    parser.add_argument("--minutes", type=float, default=0.5, help="inject faults for this long")
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 32), help="repeat the faults of an earlier run")
    parser.add_argument("--rate", type=int, default=100, help="lines per second")
    parser.add_argument("--no-mirror", action="store_true", help="leave out MirrorMaker 2 and the Apache Kafka that it copies")
    parser.add_argument("--kafka", action="store_true", help="test Apache Kafka instead; shows that the lane itself is right")
    args = parser.parse_args()
    check_the_check()
    java = install(CLASSES + "cli.ConnectDistributed")
    say("seed %d (repeat with --seed %d)" % (args.seed, args.seed))
    with cluster_of(args) as cluster:
        if args.no_mirror:
            return trial(args, random.Random(args.seed), cluster, None, java)
        kafka = Kafka(1)
        kafka.brokers[0].heap = "256m"
        with kafka:
            trial(args, random.Random(args.seed), cluster, kafka, java)


if __name__ == "__main__":
    main(lane)
