#!/usr/bin/env python3
"""Compares log compaction of Ottla and Apache Kafka, in one run on one machine.

    cargo build --profile dist -p ottla && python3 tests/lanes/compaction_speed.py       everything; about half an hour, 15 GB of disk
    python3 tests/lanes/compaction_speed.py --quick                                 a short look, with a twentieth of the data

| part | what it measures |
|---|---|
| topic | a topic with one partition and 1 million keys, compacted when it has 10 GB: its size afterwards, the time, the broker's CPU and memory |
| producers | p99 of a producer at 10 MB/s (acks=1) while the topic is compacted again, in pairs with one while it is not |
| offsets | `__consumer_offsets` after 10 million commits to 100,000 partitions of groups: its size, and the time from SIGKILL until all groups have a coordinator |

Both brokers have their default settings, except that they look for logs to compact every second and delete old files at once, not
during a later measurement. They take turns. A topic is not
compacted until `min.cleanable.dirty.ratio` is below 1. Memory is the highest anonymous memory of the process. Cells are medians.

Not a test: it never fails because of its figures.
"""
import argparse
import os
import socket
import struct
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from bench import bench, figure  # noqa: E402
from brokers import Cluster, LaneFailed, binary, say, use_dist_binary  # noqa: E402
from figures import Figures  # noqa: E402
from group_speed import coordinator, cpu_seconds, java_partition, wire  # noqa: E402

SETTINGS = ["log.cleaner.backoff.ms=1000", "log.segment.delete.delay.ms=0"]
TOPIC, OTHER = "compacted", "other"
BATCH_BYTES = 16384
SEGMENT_BYTES = 100_000_000
# Size of the log must not change for so many seconds.
QUIET_S = 4
PARTITIONS = 100 # of the topic whose offsets the groups commit
COMMITTERS = 16
OFFSETS = "__consumer_offsets"


class System:
    """A running broker."""

    def __init__(self, name, cluster):
        self.name, self.cluster, self.broker = name, cluster, cluster.brokers[0]

    @property
    def pid(self):
        return self.broker.process.pid

    def ottla(self, *words):
        done = subprocess.run([binary()] + list(words) + ["--bootstrap", self.cluster.bootstrap], capture_output=True, text=True)
        if done.returncode != 0:
            raise LaneFailed("%s: ottla %s: %s" % (self.name, " ".join(words), done.stderr))

    def compact(self, is_on):
        self.ottla("config", "set", "--topic", TOPIC, "min.cleanable.dirty.ratio=%s" % (0.01 if is_on else 1))

    def create(self):
        settings = ["cleanup.policy=compact", "segment.bytes=%d" % SEGMENT_BYTES, "min.cleanable.dirty.ratio=1"]
        self.ottla("topic", "create", TOPIC, "--partitions", "1", *[word for one in settings for word in ("--config", one)])

    def fill(self, size, keys):
        """Writes so many bytes to the topic."""
        words = ["produce", "--topic", TOPIC, "--acks", "1", "--keys", str(keys), "--record-bytes", "1000", "--batch-bytes", str(BATCH_BYTES)]
        bench(words + ["--requests", str(size // BATCH_BYTES), "--seconds", "3600", "--warm-up", "0", "--bootstrap", self.cluster.bootstrap])
        os.sync() # or the kernel writes Kafka's records during the next measurement

    def size(self, topic=TOPIC):
        """Size of the topic's log files."""
        total = 0
        for folder, _, files in os.walk(self.broker.data):
            if os.path.basename(folder).startswith(topic + "-"):
                for file in files:
                    try:
                        total += os.path.getsize(os.path.join(folder, file)) if file.endswith(".log") else 0
                    except FileNotFoundError:
                        pass
        return total

    def anonymous_bytes(self):
        with open("/proc/%d/status" % self.pid) as status:
            return next(int(line.split()[1]) * 1024 for line in status if line.startswith("RssAnon"))

    def p99_ms(self, seconds):
        words = ["produce", "--topic", OTHER, "--acks", "1", "--record-bytes", "1000", "--batch-bytes", str(BATCH_BYTES),
                 "--rate", str(10_000_000 // BATCH_BYTES), "--seconds", str(seconds), "--bootstrap", self.cluster.bootstrap]
        return figure(bench(words), "p99_us") / 1000


class Watch:
    """What a compaction costs, until the size of the log stays the same."""

    def __init__(self, system, topic=TOPIC, look_s=0.1):
        self.system, self.topic, self.look_s = system, topic, look_s
        self.begun, self.cpu = time.monotonic(), cpu_seconds(system.pid)
        self.before = self.size = system.size(topic)
        self.changed, self.used, self.memory = self.begun, self.cpu, 0

    def look(self):
        size, now = self.system.size(self.topic), time.monotonic()
        self.memory = max(self.memory, self.system.anonymous_bytes())
        if size != self.size:
            self.size, self.changed, self.used = size, now, cpu_seconds(self.system.pid)
        return now

    def wait(self, below, seconds=1800):
        """Until the log is smaller than `below` and does not change."""
        while self.look() < self.changed + QUIET_S or self.size >= below:
            if time.monotonic() > self.begun + seconds:
                raise LaneFailed("%s: %s has %d bytes after %d s" % (self.system.name, self.topic, self.size, seconds))
            time.sleep(self.look_s)
        return self.changed - self.begun, self.used - self.cpu


def topic(figures, systems, options):
    """A large topic is compacted once."""
    what = "%g GB with %s keys" % (options.gigabytes, "{:,}".format(options.keys))
    for system in systems:
        system.fill(int(options.gigabytes * 1e9), options.keys)
        watch = Watch(system)
        system.compact(True)
        took, cpu = watch.wait(watch.before / 2)
        system.compact(False)
        figures.note(what, "MB afterwards", system.name, watch.size / 1e6)
        figures.note(what, "s", system.name, took)
        figures.note(what, "s of the broker's CPU", system.name, cpu)
        figures.note(what, "MB of memory", system.name, watch.memory / 1e6)


def producers(figures, systems, options):
    """The topic is compacted again and again, beside a producer."""
    what = "producer at 10 MB/s, acks=1"
    for system in systems:
        system.p99_ms(options.seconds) # warms up
        if system.size() == 0:
            system.fill(options.keys * 1000, options.keys)
        for repeat in range(options.repeats):
            system.fill(options.keys * 1000, options.keys)
            quiet = system.p99_ms(options.seconds) if repeat % 2 == 0 else None
            watch = Watch(system)
            system.compact(True)
            busy = system.p99_ms(options.seconds)
            if watch.look() > watch.changed + QUIET_S / 2:
                say("%s: the compaction ended before the measurement" % system.name)
            watch.wait(watch.before)
            system.compact(False)
            quiet = quiet or system.p99_ms(options.seconds)
            figures.note(what, "p99 ms", system.name, quiet)
            figures.note(what + ", during a compaction", "p99 ms", system.name, busy)
            figures.note(what, "ratio of the two", system.name, busy / quiet)


def commit_rounds(system, groups, rounds):
    """Commits an offset of each partition for each group, `rounds` times, each time another one."""
    address, name = (system.broker.host, system.broker.port), "offsets-%06d"
    frames = []
    for offset in rounds:
        offsets = [{"PartitionIndex": p, "CommittedOffset": offset, "CommittedLeaderEpoch": -1, "CommittedMetadata": ""} for p in range(PARTITIONS)]
        body = {"GroupId": name % 0, "GenerationIdOrMemberEpoch": -1, "MemberId": "", "GroupInstanceId": None,
                "Topics": [{"Name": "speed", "Partitions": offsets}]}
        frame = wire.header(wire.MESSAGES[("OffsetCommit", "request")].key, 8, 1, "speed") + wire.encode("OffsetCommit", 8, body)
        frames.append(struct.pack(">i", len(frame)) + frame)

    def some(numbers):
        whole = None
        with socket.create_connection(address, 60) as connection:
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for frame in frames:
                for number in numbers:
                    connection.sendall(frame.replace((name % 0).encode(), (name % number).encode()))
                    answer = received(connection)
                    if whole is None:
                        errors = {p["ErrorCode"] for p in wire.decode("OffsetCommit", 8, answer[8:])["Topics"][0]["Partitions"]}
                        if errors != {0}:
                            raise LaneFailed("%s: a commit got errors %s" % (system.name, errors))
                        whole = answer
                    elif answer != whole:
                        raise LaneFailed("%s: a commit got another answer than the first one" % system.name)
    with ThreadPoolExecutor(COMMITTERS) as pool:
        list(pool.map(some, [range(n, groups, COMMITTERS) for n in range(COMMITTERS)]))


def received(connection):
    """The next answer, with its size."""
    answer = connection.recv(1 << 16)
    while len(answer) < 4 or len(answer) < 4 + struct.unpack(">i", answer[:4])[0]:
        part = connection.recv(1 << 16)
        if not part:
            raise LaneFailed("a broker closed the connection")
        answer += part
    return answer


def loaded_s(system):
    """Seconds from the start of the broker until the groups of every partition have a coordinator that knows their offsets."""
    groups = {}
    for number in range(2000):
        groups.setdefault(java_partition("offsets-%06d" % number), "offsets-%06d" % number)
    system.broker.kill()
    begun = time.monotonic()
    system.broker.start()
    system.broker.wait_ready()
    for group in groups.values():
        coordinator(system.cluster, group, pause=0.01)
    return time.monotonic() - begun


def offsets(figures, systems, options):
    """Many commits of the same offsets."""
    groups = options.offsets // PARTITIONS
    what = "{:,} commits of {:,} offsets".format(options.commits, options.offsets)
    for system in systems:
        system.ottla("topic", "create", "speed", "--partitions", str(PARTITIONS))
        coordinator(system.cluster, "first", pause=2)
        commit_rounds(system, groups, [0])
        newest = system.size(OFFSETS)
        watch = Watch(system, OFFSETS)
        commit_rounds(system, groups, range(1, options.commits // options.offsets))
        figures.note(what, "s", system.name, time.monotonic() - watch.begun)
        time.sleep(options.settle)
        figures.note(what, "size / size of the newest values", system.name, system.size(OFFSETS) / newest)
        for _ in range(options.repeats):
            figures.note(what, "s from the start after SIGKILL until all groups have a coordinator", system.name, loaded_s(system))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--gigabytes", type=float, default=10)
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--commits", type=int, default=10_000_000)
    parser.add_argument("--offsets", type=int, default=100_000, help="partitions of all groups together")
    parser.add_argument("--settle", type=int, default=30, help="seconds for compaction after the last commit")
    parser.add_argument("--seconds", type=int, default=5, help="of one measurement of producers")
    parser.add_argument("--repeats", type=int, default=5)
    parser.add_argument("--parts", default="topic,producers,offsets")
    parser.add_argument("--no-kafka", action="store_true")
    parser.add_argument("--quick", action="store_true", help="a twentieth of the data, one repeat")
    options = parser.parse_args()
    use_dist_binary()
    if options.quick:
        options.gigabytes, options.keys, options.commits, options.offsets = options.gigabytes / 20, options.keys // 20, options.commits // 20, options.offsets // 10
        options.repeats, options.seconds = 1, 2
    kinds = {"Ottla": Cluster}
    if not options.no_kafka:
        from kafka import Kafka
        kinds["Kafka"] = Kafka
    figures = Figures(*kinds)
    clusters = []
    try:
        systems = []
        for name, kind in kinds.items():
            clusters.append(kind(1, SETTINGS).__enter__())
            systems.append(System(name, clusters[-1]))
            systems[-1].create()
        for part in (topic, producers, offsets):
            if part.__name__ in options.parts.split(","):
                part(figures, systems, options)
    finally:
        for cluster in clusters:
            cluster.__exit__(*sys.exc_info())
    figures.show()


if __name__ == "__main__":
    main()
