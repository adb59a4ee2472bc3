#!/usr/bin/env python3
"""Replaces all brokers of a cluster under load, then checks that the clients noticed nothing.

Three broker processes become five, and then three others, one at a time. Two new ones have two data folders. The producers of fire.py and a consumer group run all the
while. No error may reach them, no message may be lost or written twice, and the last replicas must be equal.

    elastic.py [--pause 1] [--rate 600] [--partitions 12] [--previous BINARY]

With --previous, the cluster begins with that earlier release. It is first upgraded broker by broker, downgraded, upgraded again, and
finalized. Then the earlier release must refuse the data if this build has a higher level, and else go on with it. Needs confluent-kafka.
"""
import argparse
import os
import subprocess
import time
from contextlib import closing

from fire import Client, Producers, all_in_sync, consume, create, judge, read_lines, retry, verify
from groups import SETTINGS, Group, report
from groups_history import check_group
from brokers import Cluster, LaneFailed, binary, environment_of, main, say  # fire.py knows where it is
from confluent_kafka.admin import AdminClient
from secured import dial

JOURNAL_LEVEL = 4


def operate(cluster, words, refusal=None):
    """Runs `ottla cluster`, which must succeed, or else print this refusal."""
    done = subprocess.run([binary(), "cluster", *words.split(), "--bootstrap", cluster.bootstrap], capture_output=True, text=True, timeout=120)
    if (done.returncode == 0) != (refusal is None) or (refusal or "") not in done.stderr:
        raise LaneFailed("ottla cluster %s ended with %d:\n%s%s" % (words, done.returncode, done.stdout, done.stderr))
    say("ottla cluster %s: %s" % (words, done.stderr.strip().rpartition("\n")[2]))


def wait_in_sync(cluster):
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 2})
    retry("all replicas in sync", lambda: all_in_sync(admin, [broker.node for broker in cluster.brokers]))


def restart(cluster, broker, program):
    broker.stop()
    broker.program = program
    broker.start()
    broker.wait_ready()
    wait_in_sync(cluster)


def expect_journals(cluster: Cluster, count: int) -> None:
    found = sum(os.path.exists(os.path.join(broker.data, "ottla-journal")) for broker in cluster.brokers)
    if found != count:
        raise LaneFailed("%d brokers have a journal, instead of %d" % (found, count))


def level_max(broker) -> int:
    """The highest level of `ottla.version` that the broker's program has."""
    with closing(dial(broker.port)) as connection:
        answer = connection.call("ApiVersions", 4, {"ClientSoftwareName": "elastic", "ClientSoftwareVersion": "1"})
    return next(feature["MaxVersion"] for feature in answer["SupportedFeatures"] if feature["Name"] == "ottla.version")


def upgrade(args, cluster):
    first = cluster.brokers[0]
    earlier = level_max(first)
    had_journals = earlier >= JOURNAL_LEVEL
    for program in (binary(), args.previous, binary()):
        for broker in cluster.brokers:
            if broker is cluster.brokers[-1] and program == binary() and level_max(first) > earlier:
                operate(cluster, "finalize", "error: ")
            restart(cluster, broker, program)
            time.sleep(args.pause)
        say("all brokers run %s" % program)
        expect_journals(cluster, len(cluster.brokers) if had_journals else 0)
    retry("finalize", lambda: operate(cluster, "finalize"))
    retry("the journals", lambda: expect_journals(cluster, len(cluster.brokers)))
    time.sleep(1)
    is_higher = level_max(first) > earlier
    first.kill()  # The earlier release meets a journal.
    if is_higher:
        refused = subprocess.run([args.previous, "serve", "--config", first.config], capture_output=True, text=True, timeout=20,
                                 env=environment_of(args.previous))
        reasons = ("format version", "finalized level") if had_journals else ("format version",)
        if refused.returncode == 0 or not any(reason in refused.stderr for reason in reasons):
            raise LaneFailed("the earlier release must refuse a folder of a higher level before it reads any log:\n%s" % refused.stderr)
        say("the earlier release says: %s" % refused.stderr.strip().rpartition("\n")[2])
    else:
        restart(cluster, first, args.previous)
        say("the earlier release has level %d too, and goes on with the journal of this build" % earlier)
    restart(cluster, first, binary())


def replace_all(args, cluster):
    for node in (4, 5):
        cluster.join(node, SETTINGS, folders=2)
        operate(cluster, "balance")
        time.sleep(args.pause)
    for old, new in zip(cluster.brokers[2::-1], (4, 5, 6)):
        if new == 6:
            operate(cluster, "drain %d" % old.node, "no other broker can take the replica")
            cluster.join(new, SETTINGS)
        operate(cluster, "unregister %d" % old.node, "replica(s)")
        operate(cluster, "drain %d --dry-run" % old.node)
        operate(cluster, "drain %d" % old.node)
        operate(cluster, "unregister %d" % old.node, "still a controller")
        operate(cluster, "add-controller %d" % new)
        operate(cluster, "remove-controller %d" % old.node)
        operate(cluster, "unregister %d" % old.node)
        old.process.wait(20)
        if "the operator has unregistered it" not in old.tail():
            raise LaneFailed("broker %d ended for another reason:\n%s" % (old.node, old.tail()))
        cluster.brokers.remove(old)
        time.sleep(args.pause)


def lose_controllers(cluster):
    """`ottla cluster status` must not call a cluster healthy whose controllers have no majority."""
    for broker in cluster.brokers:
        broker.kill()
    cluster.brokers[0].start()
    cluster.brokers[1].start()
    retry("two of three controllers", lambda: operate(cluster, "status"))
    cluster.brokers[1].kill()
    time.sleep(3)
    operate(cluster, "status --patience-ms 1000", "No controller is active")


def p99(latencies, begin, end):
    times = sorted(ms for at, ms in latencies if begin <= at / 1000 < end)
    if len(times) < 100:
        raise LaneFailed("this run proves too little: the brokers acknowledged only %d messages in one phase" % len(times))
    return times[len(times) * 99 // 100]


def trial(args, cluster):
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 2})
    retry("create the topic", lambda: create(admin, args.partitions))
    wait_in_sync(cluster)
    group, producers = Group(cluster, args.partitions, "cooperative"), Producers(cluster, args.partitions, args.rate)
    reader = Client(cluster, "read", args.partitions, "reader")
    try:
        time.sleep(5)
        if args.previous:
            upgrade(args, cluster)
            time.sleep(3)
        calm = time.monotonic()
        time.sleep(3 * args.pause)
        began = time.monotonic()
        replace_all(args, cluster)
        ended = time.monotonic()
        producers.finish()
        retry("the group", lambda: group.has_read(producers.acked))
        events, findings = group.finish()
        reader.finish()
        seen, errors = read_lines(reader.ended(), args.partitions)
    finally:
        for client in producers.clients + group.members + [reader]:
            client.kill()
    # The brokers must find each other although their settings name only one that has left.
    for step in ("kill", "start", "wait_ready"):
        for broker in cluster.brokers:
            getattr(broker, step)()
    wait_in_sync(cluster)
    found = consume(cluster.bootstrap, args.partitions)
    time.sleep(2)  # the followers get the last commit index
    findings += producers.errors + errors + check_group(producers.acked, events, group.fetched) + verify(cluster)
    findings += judge(cluster, producers, seen, found)
    report(group, events)
    say("%d messages; p99 of acks=all: %.1f ms before, %.1f ms in the %.0f s of the changes"
        % (producers.acked_count(), p99(producers.latencies, calm, began), p99(producers.latencies, began, ended), ended - began))
    if findings:
        raise LaneFailed("%d finding(s)\n  %s" % (len(findings), "\n  ".join(findings[:40])))


def lane():
    parser = argparse.ArgumentParser(description="Replace all brokers under load.", epilog="example: elastic.py --pause 10")
    parser.add_argument("--pause", type=float, default=1, help="seconds between two steps")
    parser.add_argument("--rate", type=int, default=600, help="messages per second of all producers")
    parser.add_argument("--partitions", type=int, default=12, help="partitions of the topic")
    parser.add_argument("--previous", metavar="BINARY", help="begin with this earlier release of ottla")
    args = parser.parse_args()
    with Cluster(3, SETTINGS, program=args.previous) as cluster:
        trial(args, cluster)
        lose_controllers(cluster)


if __name__ == "__main__":
    main(lane)
