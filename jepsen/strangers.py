#!/usr/bin/env python3
"""Attacks the port between the brokers of a real cluster, without the cluster's secret.

Eight threads send random bytes, half hellos, huge sizes, slow drips, hellos with a wrong proof, frames before the proof, and
handshakes that they recorded from real brokers; one opens hundreds of silent connections. Meanwhile clients produce and consume.
No leader, epoch or ISR may change, no broker may stop or grow, clients may not wait, and a killed broker must get into its
cluster again.

    strangers.py [--minutes 0.4]

Needs confluent-kafka.
"""
import argparse
import json
import os
import random
import socket
import struct
import subprocess
import sys
import threading
import time
import urllib.request

TESTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests")
sys.path += [os.path.join(TESTS, "lanes"), os.path.join(TESTS, "golden", "probe")]
from brokers import CLUSTER_ID, Cluster, LaneFailed, binary, free_ports, main, say  # noqa: E402
from confluent_kafka.admin import AdminClient  # noqa: E402
from fire import Client, Producers, all_in_sync, consume, create, judge, read_lines, retry  # noqa: E402
from fire_history import check_the_check, silence  # noqa: E402
from kafka_wire import crc32c  # noqa: E402

SECRET = "the attackers do not know this secret"
PARTITIONS, RATE = 6, 300
SILENT = 300
# A busy machine alone may delay acknowledgements by so many milliseconds.
PAUSE_MS_MAX = 3000
MEMORY_MIB_MAX = 192


def frame(payload):
    return struct.pack("<II", len(payload) + 4, crc32c(payload)) + payload


def hello(sender, to, klass=0, version=4, flags=1):
    """The hello of `net/src/hello.rs`."""
    cluster = CLUSTER_ID.encode()
    return (b"ottla-p2" + struct.pack("<HHBBHiiQQ", version, version, klass, flags, 0, sender, to, random.getrandbits(63), 0) + os.urandom(16)
            + struct.pack("<H", len(cluster)) + cluster)


def old_hello(sender, to, klass=0):
    """The hello of version 2, which had no proof."""
    return b"ottla-p2" + struct.pack("<HBBiiQ", 2, klass, 0, sender, to, random.getrandbits(63)) + CLUSTER_ID.encode()


def heartbeat(term):
    """A heartbeat of a leader of the controller's log (`core/replica/src/raft/frame.rs`)."""
    header = struct.pack("<BBBBI7Q", 1, 8, 0, 0, 0, 0, term, 0, 0, 0, 0, 0)
    return struct.pack("<BBHI", 1, 0, 0, len(header)) + header


class Recorder:
    """Listens on the port of a stopped broker and records the hellos and proofs of the other brokers."""

    def __init__(self, absent, seconds):
        self.said = []
        deadline = time.monotonic() + seconds
        with socket.socket() as listener:
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            listener.bind(("127.0.0.1", absent.peer_port))
            listener.listen()
            listener.settimeout(0.2)
            while time.monotonic() < deadline:
                try:
                    stream, _ = listener.accept()
                except socket.timeout:
                    continue
                with stream:
                    self.record(stream, absent.node)

    def record(self, stream, node):
        stream.settimeout(0.5)
        try:
            opening = self.frames(stream, 2)
            theirs = opening[8:]
            klass, sender = theirs[12], struct.unpack_from("<i", theirs, 16)[0]
            stream.sendall(frame(hello(node, sender, klass)) + frame(b"\0"))
            self.said.append((sender, opening, self.frames(stream, 1)))
            stream.sendall(frame(b"\0" + bytes(32)))
            if stream.recv(1):
                raise LaneFailed("broker %d sent data to a peer without a valid proof" % sender)
        except OSError:
            pass

    @staticmethod
    def frames(stream, count):
        """The next frames as raw bytes."""
        came = b""
        for _ in range(count):
            head = Recorder.exactly(stream, 4)
            came += head + Recorder.exactly(stream, struct.unpack("<I", head)[0])
        return came

    @staticmethod
    def exactly(stream, count):
        data = b""
        while len(data) < count:
            more = stream.recv(count - len(data))
            if not more:
                raise ConnectionError("closed")
            data += more
        return data


class Strangers:
    """Threads that attack all brokers until `stop`."""

    def __init__(self, brokers, recorded):
        self.brokers, self.recorded, self.is_over = brokers, recorded, False
        self.counts = {}
        ways = [self.random_bytes, self.half_hellos, self.silent, self.huge_sizes, self.drip, self.wrong_proof, self.old_version, self.replay]
        self.threads = [threading.Thread(target=self.run, args=(way,), daemon=True) for way in ways]
        for thread in self.threads:
            thread.start()

    def stop(self):
        self.is_over = True
        for thread in self.threads:
            thread.join(10)
        idle = [way for way in ("random_bytes", "half_hellos", "silent", "huge_sizes", "drip", "wrong_proof", "old_version", "replay") if not self.counts.get(way)]
        if idle:
            raise LaneFailed("these attacks never ran: %s" % ", ".join(idle))

    def run(self, way):
        while not self.is_over:
            broker = random.choice(self.brokers)
            try:
                with socket.create_connection(("127.0.0.1", broker.peer_port), 1) as stream:
                    stream.settimeout(1)
                    way(stream, broker)
                    self.counts[way.__name__] = self.counts.get(way.__name__, 0) + 1
            except OSError:
                pass  # the broker closed the connection, as it should, or it is restarting
            time.sleep(0.01)

    def others(self, broker):
        return random.choice([b.node for b in self.brokers if b is not broker])

    def random_bytes(self, stream, broker):
        stream.sendall(os.urandom(random.randrange(1, 5000)))

    def half_hellos(self, stream, broker):
        whole = frame(hello(self.others(broker), broker.node))
        stream.sendall(whole[:random.randrange(len(whole))])
        if random.random() < 0.5:
            stream.recv(1)

    def silent(self, stream, broker):
        held = []
        try:
            for _ in range(SILENT):
                held.append(socket.create_connection(("127.0.0.1", broker.peer_port), 1))
            time.sleep(1)
        finally:
            for one in held:
                one.close()

    def huge_sizes(self, stream, broker):
        stream.sendall(struct.pack("<I", random.choice([4097, 200 << 20, (1 << 31) - 1, (1 << 32) - 1])) + bytes(1000))

    def drip(self, stream, broker):
        for byte in frame(hello(self.others(broker), broker.node)):
            if self.is_over:
                return
            stream.sendall(bytes([byte]))
            time.sleep(0.02)

    def wrong_proof(self, stream, broker):
        stream.sendall(frame(hello(self.others(broker), broker.node, random.randrange(2), flags=random.randrange(2))) + frame(os.urandom(32))
                       + frame(os.urandom(32)) + frame(heartbeat(1 << 40)) * 3)
        while stream.recv(4096):
            pass

    def old_version(self, stream, broker):
        stream.sendall(frame(old_hello(self.others(broker), broker.node)) + frame(heartbeat(1 << 40)) * 3)
        while stream.recv(4096):
            pass

    def replay(self, stream, broker):
        said = [(opening, proof) for _, opening, proof in self.recorded if struct.unpack_from("<i", opening, 8 + 20)[0] == broker.node]
        if not said:
            return self.wrong_proof(stream, broker)
        opening, proof = random.choice(said)
        stream.sendall(opening)
        if random.random() < 0.8:
            Recorder.frames(stream, 2)
            stream.sendall(proof + frame(heartbeat(1 << 40)) * 3)
        while stream.recv(4096):
            pass


def state(cluster, broker):
    """Leaders, epochs and ISRs of all partitions, and the number of elections, the controller's included."""
    told = subprocess.run([binary(), "topic", "describe", "--bootstrap", cluster.bootstrap, "--output", "json"], stdout=subprocess.PIPE, text=True, check=True)
    return json.loads(told.stdout)["partitions"], [metric(b, "ottla_raft_elections_won_total") for b in cluster.brokers]


def metric(broker, name):
    page = urllib.request.urlopen("http://127.0.0.1:%d/metrics" % broker.metrics_port, timeout=5).read().decode()
    return sum(float(line.split()[-1]) for line in page.splitlines() if line.startswith(name))


def check_health(broker):
    """Fails unless the broker is healthy: it registered with the controller since its last start."""
    try:
        urllib.request.urlopen("http://127.0.0.1:%d/health" % broker.metrics_port, timeout=5)
    except OSError as e:
        raise LaneFailed("broker %d is not healthy: %s" % (broker.node, e)) from e


def memory_mib(broker, figure="VmRSS"):
    if broker.process.poll() is not None:
        raise LaneFailed("broker %d ended with status %s:\n%s" % (broker.node, broker.process.returncode, broker.tail()))
    with open("/proc/%d/status" % broker.process.pid) as lines:
        return next(int(line.split()[1]) for line in lines if line.startswith(figure + ":")) >> 10


def attack(cluster, admin, producers, recorded, seconds):
    """Attacks a healthy cluster: its state must not change. Then kills each broker: it must get into the cluster again."""
    ids = [b.node for b in cluster.brokers]
    before, memory = state(cluster, cluster.brokers[0]), [memory_mib(b) for b in cluster.brokers]
    strangers = Strangers(cluster.brokers, recorded)
    begin = time.monotonic()
    while time.monotonic() < begin + seconds:
        time.sleep(1)
        now = [memory_mib(b) for b in cluster.brokers]
        if any(after > first + MEMORY_MIB_MAX for first, after in zip(memory, now)):
            raise LaneFailed("the memory of the brokers grew from %s to %s MiB" % (memory, now))
    producers.acked_count()
    pause = max(silence(sorted(times), begin * 1000, time.monotonic() * 1000) for times in producers.times)
    after = state(cluster, cluster.brokers[0])
    say("%d s of attacks: %s; memory %s -> %s MiB; longest time without an acknowledgement in any partition: %.1f s"
        % (seconds, ", ".join("%s %d" % pair for pair in sorted(strangers.counts.items())), memory, now, pause / 1000))
    if after != before:
        raise LaneFailed("leaders, epochs, ISRs or elections changed from %s to %s" % (before, after))
    if pause > PAUSE_MS_MAX:
        raise LaneFailed("producers got no acknowledgement for %d ms, at most %d are allowed" % (pause, PAUSE_MS_MAX))
    for broker in cluster.brokers:
        broker.kill()
        started = time.monotonic()
        broker.start()
        broker.wait_ready()
        retry("broker %d joins its cluster during the attacks" % broker.node, lambda: check_health(broker), 20)
        say("killed broker %d registered with the controller %.1f s after its restart" % (broker.node, time.monotonic() - started))
        retry("all replicas in sync", lambda: all_in_sync(admin, ids))
    strangers.stop()


def lane():
    parser = argparse.ArgumentParser(description="Attack the port between the brokers of a cluster that serves clients.",
                                     epilog="example: strangers.py --minutes 10")
    parser.add_argument("--minutes", type=float, default=0.4, help="length of the attack before the first broker is killed")
    args = parser.parse_args()
    check_the_check()
    # Without this, leaders would move back to their preferred brokers, and the lane would take that for a successful attack.
    cluster = Cluster(3, ["ottla.cluster.secret=" + SECRET, "auto.leader.rebalance.enable=false"])
    for broker, port in zip(cluster.brokers, free_ports(3)):
        broker.metrics_port = port
        with open(broker.config, "a") as config:
            config.write("ottla.metrics.listener=127.0.0.1:%d\n" % port)
    with cluster:
        trial(args, cluster)


def trial(args, cluster):
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 2})
    ids = [b.node for b in cluster.brokers]
    retry("create the topic", lambda: create(admin, PARTITIONS))
    absent = cluster.brokers[2]
    absent.kill()
    recorded = Recorder(absent, 3).said
    if not {sender for sender, _, _ in recorded} == {1, 2}:
        raise LaneFailed("recorded only the handshakes of brokers %s, need those of 1 and 2" % [sender for sender, _, _ in recorded])
    absent.start()
    absent.wait_ready()
    retry("all replicas in sync", lambda: all_in_sync(admin, ids))
    producers = Producers(cluster, PARTITIONS, RATE)
    reader = Client(cluster, "read", PARTITIONS, "reader")
    try:
        time.sleep(3)
        attack(cluster, admin, producers, recorded, args.minutes * 60)
        producers.finish()
        found = consume(cluster.bootstrap, PARTITIONS)
        time.sleep(2)  # the reader gets the last records
        reader.finish()
        seen, errors = read_lines(reader.ended(), PARTITIONS)
    finally:
        for client in producers.clients + [reader]:
            client.kill()
    findings = producers.errors + errors + judge(cluster, producers, seen, found)
    if findings:
        raise LaneFailed("%d finding(s)\n  %s" % (len(findings), "\n  ".join(findings[:40])))
    say("all %d acknowledged messages are in the log" % producers.acked_count())


if __name__ == "__main__":
    main(lane)
