#!/usr/bin/env python3
"""Replaces the certificates of three brokers with TLS on every port, and attacks all their ports, while clients work.

    secure.py [PART...]       certificates, sockets, frames; all by default

- certificates: every broker gets a new certificate, twice. New connections must see it, on the controller's port too.
- sockets: HOSTILE_SOCKETS connections claim a frame of 2 GB before a login. The broker may grow by 64 MB at most.
- frames: HOSTILE_FRAMES hostile frames (`attacker.rs`) reach all ports. HOSTILE_SEED repeats their mutations.

Meanwhile, idempotent producers and a consumer work with librdkafka. Two more clients per broker never retry: one keeps
its connection, and one connects again for each request. No request may fail, and no broker may stop. Needs confluent-kafka and openssl.
"""
import json
import os
import random
import re
import resource
import socket
import struct
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

TESTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests")
sys.path += [os.path.join(TESTS, "lanes"), os.path.join(TESTS, "golden", "probe")]
import fire  # noqa: E402
import sasl  # noqa: E402
import secure_attacks  # noqa: E402
import secured  # noqa: E402
from acls import GROUP, PREFIXED, TOPIC, TRANSACTION, acl  # noqa: E402
from brokers import Cluster, LaneFailed, LaneSkipped, free_ports, main, say  # noqa: E402
from fire_history import check_the_check  # noqa: E402
from secured import Authority, dial, kafka_wire, until  # noqa: E402
from strangers import memory_mib  # noqa: E402

PARTS = ("certificates", "sockets", "frames")
PARTITIONS, RATE = 3, 150
FRAMES = int(os.environ.get("HOSTILE_FRAMES", 30_000))
SOCKETS, SOCKETS_MIB_MAX = int(os.environ.get("HOSTILE_SOCKETS", 1_500)), 61 # 64 MB
FRAMES_MIB_MAX = 192
RELOAD_SECONDS_MAX = 10
# A busy machine alone may delay an answer by a few seconds.
ANSWER_SECONDS_MAX = 5
SCRAM = "SCRAM-SHA-256"


def configure(cluster, authority):
    """No port is without TLS. CLIENTS has SASL, and MUTUAL asks for a certificate."""
    for broker in cluster.brokers:
        broker.configure(lambda line: line.replace("PLAINTEXT://", "CLIENTS://"))
        broker.listen("MUTUAL")
        broker.ports["HTTP"], broker.ports["CONSOLE"] = free_ports(2)
        broker.tls = authority.context()
        broker.set(*secured.AUTHORIZER, *authority.certify(broker), *secured.mechanisms("CLIENTS", "PLAIN", *sasl.HASHES, users=("admin", "good", secure_attacks.USER)))
        broker.set("listener.security.protocol.map=CLIENTS:SASL_SSL,MUTUAL:SSL,CONTROLLER:SSL", "listener.name.mutual.ssl.client.auth=required",
                   "super.users=User:admin", "auto.leader.rebalance.enable=false", "ottla.metrics.listener=127.0.0.1:%d" % broker.ports["HTTP"],
                   "ottla.console.listener=127.0.0.1:%d" % broker.ports["CONSOLE"],
                   "ottla.http.tls.enable=true", "ottla.http.users.file=" + secured.write(os.path.join(cluster.folder, "http.users"), ["a=b"]))


def prepare(cluster, authority):
    """Creates topics, users and ACLs. Broker n leads partition n - 1 of `calm` and of `fire`."""
    first, nodes, attacker = cluster.brokers[0], [b.node for b in cluster.brokers], secure_attacks.USER
    admin = sasl.login(dial(first.port, first.tls), "admin")
    for topic in (fire.TOPIC, "calm"):
        secured.create_topic(admin, topic, [nodes[n:] + nodes[:n] for n in range(PARTITIONS)])
    for topic in secure_attacks.topics():
        secured.create_topic(admin, topic, [[node] for node in nodes])
    rules = [acl(TOPIC, fire.TOPIC, "good", "all"), acl(TOPIC, "calm", "good", "all"), acl(GROUP, "*", "good", "read")]
    rules += [acl(kind, secure_attacks.PREFIX, attacker, operation, PREFIXED)
              for kind, operation in ((TOPIC, "read"), (TOPIC, "write"), (GROUP, "read"), (TRANSACTION, "write"))]
    secured.change(admin, "CreateAcls", 3, {"Creations": rules})
    secured.change(admin, "AlterUserScramCredentials", 0, {"Upsertions": [sasl.upsertion(user, user + "-pw", SCRAM) for user in ("good", attacker)]})
    for broker in cluster.brokers:
        until("broker %d takes a record" % broker.node, lambda: produce(sasl.login(dial(broker.port, broker.tls), "good", "good-pw", SCRAM), broker))
    login = {"security.protocol": "SASL_SSL", "ssl.ca.location": authority.certificate, "sasl.mechanism": SCRAM, "sasl.username": "good", "sasl.password": "good-pw"}
    os.environ["FIRE_SETTINGS"] = json.dumps(login)


def produce(connection, broker):
    """One record with acks=all, so that the connections between the brokers must work too."""
    data = [{"Name": "calm", "PartitionData": [{"Index": broker.node - 1, "Records": kafka_wire.batch([(None, "calm")])}]}]
    answer = connection.call("Produce", 9, {"Acks": -1, "TimeoutMs": 10000, "TopicData": data})
    connection.sent = connection.got = b""
    if code := answer["Responses"][0]["PartitionResponses"][0]["ErrorCode"]:
        raise LaneFailed("Produce: %s" % kafka_wire.MESSAGES["errors"][code])


class Calm:
    """Clients that never retry, as a context. Its end fails if a request failed or took too long."""

    def __init__(self, cluster, part):
        self.part, self.is_over, self.errors, self.seconds = part, False, [], []
        self.threads = [threading.Thread(target=self.run, args=(b, kind), daemon=True) for b in cluster.brokers for kind in ("lasting", "new")]

    def run(self, broker, kind):
        connection = None
        while not self.is_over:
            started = time.monotonic()
            try:
                connection = connection or sasl.login(dial(broker.port, broker.tls), "good")
                produce(connection, broker)
            except Exception as e:
                self.errors.append("a %s connection to broker %d: %r" % (kind, broker.node, e))
                connection = None
            self.seconds.append(time.monotonic() - started)
            if connection and kind == "new":
                connection = connection.close()
            time.sleep(0.03)

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        time.sleep(1)

    def __exit__(self, kind, *_):
        self.is_over = True
        for thread in self.threads:
            thread.join()
        times = sorted(self.seconds)
        say("%s: the calm clients sent %d requests and %d failed; median %.0f ms, slowest %.0f ms" % (
            self.part, len(times), len(self.errors), 1000 * times[len(times) // 2], 1000 * times[-1]))
        if kind is None and self.errors:
            raise LaneFailed("%s: %d requests failed\n  %s" % (self.part, len(self.errors), "\n  ".join(self.errors[:10])))
        if kind is None and times[-1] > ANSWER_SECONDS_MAX:
            raise LaneFailed("%s: a request took %.1f s, at most %d are allowed" % (self.part, times[-1], ANSWER_SECONDS_MAX))


def certificates(cluster, authority):
    # The controller's port may ask for a client's certificate, too.
    tls = authority.context(authority.issue("watcher.pem", "watcher")[0])

    def check_shown():
        for broker in cluster.brokers:
            for port in (broker.port, broker.ports["MUTUAL"], broker.peer_port):
                with dial(port, tls).sock as sock:
                    if sock.getpeercert(binary_form=True) != broker.certificate:
                        raise LaneFailed("port %d of broker %d shows another certificate than its keystore has" % (port, broker.node))
    check_shown()
    for _ in range(2):
        for broker in cluster.brokers:
            authority.certify(broker)
        started = time.monotonic()
        until("new connections see the new certificates", check_shown, RELOAD_SECONDS_MAX)
        say("certificates: all ports show the new ones after %.1f s" % (time.monotonic() - started))
        time.sleep(2)


def growth_mib(brokers, action):
    """Runs the action, and returns how far each broker's peak of memory was above its memory before."""
    before = [memory_mib(b) for b in brokers]
    for broker in brokers:
        with open("/proc/%d/clear_refs" % broker.process.pid, "w") as refs:
            refs.write("5") # resets VmHWM
    action()
    return [memory_mib(b, "VmHWM") - first for b, first in zip(brokers, before)]


def sockets(cluster, _):
    broker, held = cluster.brokers[0], []

    def claim(_):
        sock = dial(broker.port, broker.tls, 30).sock
        sock.sendall(struct.pack(">i", (1 << 31) - 1) + bytes(1000))
        # The socket stays open, but this process does not need its TLS any more.
        held.append(socket.socket(fileno=sock.detach()))

    def claim_all():
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(claim, range(SOCKETS)))
        time.sleep(1)
    try:
        grown = growth_mib([broker], claim_all)[0]
    except OSError as e:
        raise LaneFailed("sockets: connection %d failed before its claim: %r" % (len(held) + 1, e)) from e
    finally:
        for sock in held:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0)) # a reset frees the port at once
            sock.close()
    say("sockets: %d connections claimed 2 GB each, and the broker grew by %d MiB" % (len(held), grown))
    if grown >= SOCKETS_MIB_MAX:
        raise LaneFailed("sockets: the broker must grow by less than %d MiB" % SOCKETS_MIB_MAX)


def frames(cluster, authority):
    seed, started = int(os.environ.get("HOSTILE_SEED", random.getrandbits(24))), time.monotonic()
    say("frames: HOSTILE_SEED=%d" % seed)

    def attack():
        sent, counts = secure_attacks.attack(cluster.brokers, authority.certificate, FRAMES, seed)
        say("frames: %d in %.0f s: %s" % (sent, time.monotonic() - started, ", ".join("%s %d" % pair for pair in sorted(counts.items()))))
    grown = growth_mib(cluster.brokers, attack)
    say("frames: the brokers grew by %s MiB" % grown)
    if max(grown) > FRAMES_MIB_MAX:
        raise LaneFailed("frames: a broker may grow by %d MiB at most" % FRAMES_MIB_MAX)


def under_load(cluster, authority, parts):
    prepare(cluster, authority)
    producers, reader = fire.Producers(cluster, PARTITIONS, RATE), fire.Client(cluster, "read", PARTITIONS, "reader")

    def check_started():
        if not producers.acked_count():
            raise LaneFailed("no message is acknowledged")
    try:
        until("the producers have started", check_started)
        for part in parts:
            try:
                with Calm(cluster, part.__name__):
                    part(cluster, authority)
            finally:
                for broker in cluster.brokers:
                    memory_mib(broker) # fails with the log of a broker that has ended
        producers.finish()
        found = fire.consume(cluster.bootstrap, PARTITIONS)
        time.sleep(2)  # the reader gets the last records
        reader.finish()
        seen, errors = fire.read_lines(reader.ended(), PARTITIONS)
    finally:
        for client in producers.clients + [reader]:
            client.kill()
    findings = producers.errors + errors + fire.judge(cluster, producers, seen, found)
    for broker in cluster.brokers:
        with open(broker.log, errors="replace") as log:
            findings += ["broker %d: %s" % (broker.node, line.strip()) for line in log if "panicked at" in line]
    if findings:
        raise LaneFailed("%d finding(s)\n  %s" % (len(findings), "\n  ".join(findings[:40])))
    say("all %d acknowledged messages are in the log" % producers.acked_count())


def lane():
    names = sys.argv[1:] or PARTS
    if set(names) - set(PARTS):
        sys.exit(__doc__)
    check_the_check()
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if "sockets" in names and files < SOCKETS + 1000:
        raise LaneSkipped("a process may open only %d files, and the lane needs %d" % (files, SOCKETS + 1000))
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    cluster = Cluster(3)
    authority = Authority(cluster.folder)
    configure(cluster, authority)
    with cluster:
        under_load(cluster, authority, [part for part in (certificates, sockets, frames) if part.__name__ in names])


if __name__ == "__main__":
    main(lane)
