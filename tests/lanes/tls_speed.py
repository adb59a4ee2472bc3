#!/usr/bin/env python3
"""Measures what security costs. Run it by hand, on a quiet machine.

    tls_speed.py            produce and fetch with TLS, Ottla beside Apache Kafka in one interleaved run; four minutes
    tls_speed.py --acls     instructions per small request under callgrind, without and with 10,000 ACLs; needs valgrind

The first form has the loads and the cores of `bench.py`: each broker runs on core 0, and `ottla bench` on core 1. In the second form
the authorizer is on both times. The user is no super user, and has one ACL that allows its requests.

Not a test: it never fails because of its figures.
"""
import argparse
import contextlib
import glob
import os
import re
import shutil
import statistics
import subprocess
import time

import bench
import secured
from brokers import Cluster, LaneFailed, LaneSkipped, binary, main, say, use_dist_binary
from figures import Figures
from kafka import Kafka
from secured import Authority, dial, kafka_wire, write

# `secured` has added the folder of these to the path.
import sasl
from acls import DENY, GROUP, PREFIXED, TOPIC, acl, where

LOADS = {"produce, 1 KiB records, acks=1": bench.RECORD_1K + " --acks 1 " + bench.WIDE,
         "produce, 100 B records, acks=1": bench.RECORD_100 + " --acks 1 " + bench.WIDE}
ACLS, REQUESTS, ROUNDS = 10_000, 1_000, 7
TOPIC_NAME = "orders-5000"


def rates(options):
    figures = Figures("ottla", "kafka")
    clusters = {"ottla": Cluster(1), "kafka": Kafka(1)}
    folder = clusters["ottla"].folder
    authority = Authority(folder)
    os.environ["OTTLA_CLIENT_CONFIG"] = write(os.path.join(folder, "client.properties"), ["security.protocol=SSL"] + authority.trusted())
    settings = authority.certify(clusters["ottla"].brokers[0]) + [secured.protocols(TLS="SSL")]
    with contextlib.ExitStack() as stack:
        servers = []
        for name, cluster in clusters.items():
            broker = cluster.brokers[0]
            port, = broker.listen("TLS")
            broker.set(*settings)
            stack.enter_context(cluster)
            servers.append(bench.Server(name, cluster.addresses("TLS"), [broker.process.pid]))
            say("%s agrees on %s with OpenSSL" % (name, dial(port, authority.context()).sock.cipher()[0]))

        def note(load, server, row):
            figures.note(load, "MB/s", server.name, bench.figure(row, "MB/s"), higher=True)
            figures.note(load, "CPU s/GB", server.name, bench.figure(row, "server_CPU_s/GB"))

        def fetch(server, seconds):
            return bench.bench(["consume", "--topic", filled[server]] + server.told(seconds))
        say("warming up Kafka's compiler")
        first = next(iter(LOADS.values()))
        servers[1].produce(first, options.warm_up)
        filled = {server: server.produce(first, 1, keep=True)[1] for server in servers}
        fetch(servers[1], options.warm_up)
        for repeat in range(options.repeats):
            order = servers if repeat % 2 == 0 else servers[::-1]
            for what, load in LOADS.items():
                for server in order:
                    bench.warm(folder)
                    note(what, server, server.produce(load, options.seconds))
            for server in order:
                note("fetch from the page cache", server, fetch(server, options.seconds))
    figures.show()
    say("good: produce 2.5x, fetch 1.2x")


def many_acls():
    """ACLs that do not decide the measured requests, but stand near the one that does: the same user, topic or start of a name."""
    for n in range(ACLS // 10):
        yield acl(TOPIC, TOPIC_NAME, "user-%d" % n, "read")
        yield acl(TOPIC, "orders-", "user-%d" % n, "write", PREFIXED)
        yield acl(TOPIC, "*", "auditor-%d" % n, "describe")
        yield acl(TOPIC, "orders-%d-" % (4500 + n), "alice", "all", PREFIXED, DENY)
        yield acl(GROUP, "group-%d" % n, "alice", "read")
        for k in range(5):
            yield acl(TOPIC, "orders-%d-%d" % (4500 + n, k), "alice" if k == 0 else "user-%d" % n, "read")


def small_requests():
    """Name -> (API, version, body)."""
    record = [{"Index": 0, "Records": kafka_wire.batch([(None, "x" * 100)], first_timestamp=int(time.time() * 1000))}]
    return {"produce": ("Produce", 9, {"Acks": 1, "TimeoutMs": 30000, "TopicData": [{"Name": TOPIC_NAME, "PartitionData": record}]}),
            "fetch": ("Fetch", 12, {"MaxBytes": 200, "Topics": [{"Topic": TOPIC_NAME, "Partitions": [{"PartitionMaxBytes": 200}]}]}),
            "metadata": ("Metadata", 12, {"Topics": [{"Name": TOPIC_NAME}]})}


def instructions(cluster, connection, api, version, body):
    """The quartiles of the instructions of all threads per request, with one request in flight. They vary with the broker's timers
    and fsyncs."""
    def control(option):
        subprocess.run(["callgrind_control", option, str(cluster.brokers[0].process.pid)], check=True, capture_output=True)

    def ask(count):
        for _ in range(count):
            connection.sent = connection.got = b""
            answer = connection.call(api, version, body, timeout=60)
            if re.search(r"'ErrorCode': [^0]", repr(answer)):
                raise LaneFailed("%s is answered with an error: %s" % (api, answer))
    found = []
    for _ in range(ROUNDS):
        control("--zero")
        ask(REQUESTS)
        control("--dump")
        dump, = glob.glob(os.path.join(cluster.folder, "callgrind.*"))
        with open(dump) as text:
            found.append(int(re.search(r"(?m)^(?:summary|totals): (\d+)", text.read()).group(1)) / REQUESTS)
        os.remove(dump)
    return statistics.quantiles(found, n=4)


def counted(acls):
    """Instructions per request of a new broker with these ACLs."""
    cluster = Cluster(1, secured.AUTHORIZER + [secured.protocols(SASL="SASL_PLAINTEXT")] + secured.mechanisms("SASL", "PLAIN", users=["alice"]))
    broker = cluster.brokers[0]
    port, = broker.listen("SASL")
    broker.program = write(os.path.join(cluster.folder, "ottla"), [
        "#!/bin/sh", 'exec valgrind -q --tool=callgrind --callgrind-out-file="%s/callgrind" "%s" "$@"' % (cluster.folder, binary())])
    os.chmod(broker.program, 0o755)
    with cluster:
        admin = dial(broker.port)
        secured.create_topic(admin, TOPIC_NAME, [[1]])
        acls = [acl(TOPIC, TOPIC_NAME, "alice", "all")] + acls
        for at in range(0, len(acls), 500):
            secured.change(admin, "CreateAcls", 3, {"Creations": acls[at:at + 500]})

        def check_all_known():
            known = sum(len(one["Acls"]) for one in admin.call("DescribeAcls", 3, where(), timeout=60)["Resources"])
            if known != len(acls):
                raise LaneFailed("it has %d of %d" % (known, len(acls)))
        secured.until("the broker has all ACLs", check_all_known)
        alice = sasl.login(dial(port), "alice")
        return {name: instructions(cluster, alice, *request) for name, request in small_requests().items()}


def acl_costs():
    if not shutil.which("callgrind_control"):
        raise LaneSkipped("valgrind is not installed")
    few, many = counted([]), counted(list(many_acls()))
    say("| request | instructions | with %d more ACLs | change | noise |\n|---|---|---|---|---|" % ACLS)
    for name in few:
        before, after = few[name][1], many[name][1]
        noise = max((high - low) / middle for low, middle, high in (few[name], many[name]))
        say("| %s | %.0f | %.0f | %+.1f %% | %.1f %% |" % (name, before, after, 100 * (after / before - 1), 100 * noise))
    say("good: at most +2 %")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--acls", action="store_true")
    parser.add_argument("--seconds", type=int, default=2, help="of one measurement")
    parser.add_argument("--repeats", type=int, default=3)
    parser.add_argument("--warm-up", type=int, default=25, help="seconds for Kafka's compiler, twice")
    given = parser.parse_args()
    use_dist_binary()
    main(acl_costs if given.acls else lambda: rates(given))
