"""The measurements of `partition_speed.py`. Each runs one load on one system, and returns its figures by name."""
import collections
import concurrent.futures
import contextlib
import dataclasses
import os
import re
import struct
import subprocess
import tempfile
import time
import uuid
from collections.abc import Callable
from pathlib import Path

from bench import WARM_BYTES, bench, figure, run_json, warm
from brokers import Cluster, LaneFailed, with_parent
from kafkatools import Tools
from machine_speed import STEADY, evict
from scale import create
from wire import Connection, framed, produce_request

Figures = dict[str, float]

SPREAD = "--all-partitions --acks all --connections 4 --in-flight 5 "
LARGE = SPREAD + "--record-bytes 1024 --batch-bytes 16384"
KEYED = SPREAD + "--record-bytes 100 --batch-bytes 800 --vary-batches --keys 1000000 --batches 16"
SINGLE = SPREAD + "--record-bytes 100 --batch-bytes 100"
DEEP = LARGE.replace("--in-flight 5", "--in-flight 64")
KEYED_DEEP = KEYED.replace("--in-flight 5", "--in-flight 64")
# 32 MiB are in flight.
HEAVY = DEEP + " --batches 8"
MILLIONS = SPREAD + "--record-bytes 100 --batch-bytes 131072 --batches 4"
CROWD = SINGLE.replace("--connections 4 --in-flight 5", "--connections 500 --in-flight 1")
REQUEST_BYTES = {LARGE: 16_600, KEYED: 9_700, SINGLE: 170, DEEP: 16_600, KEYED_DEEP: 9_700, HEAVY: 132_800, MILLIONS: 580_000, CROWD: 170}
SESSION_FETCHES = 1_000
# A run ends early after so many bytes on all replicas together. A topic that has more than KEPT_BYTES_MAX is emptied before the next run.
RUN_BYTES_MAX = 8_000_000_000
KEPT_BYTES_MAX = 1_500_000_000
# The consumers' topic has so many bytes for each second of a run, up to KEPT_BYTES_MAX.
FILL_BYTES = 450_000_000
# A fast reader needs about so long for that topic.
COLD_SECONDS_MAX = 2
# A virtual machine returns freed memory to its host within this time, which stalls its disk.
EVICTION_SECONDS = 4
# Kafka's clients send so many records for each second of a run, divided by the replicas.
CLIENT_RECORDS = 450_000
# Within this time, Ottla writes the last appends from its journal to their segments.
SETTLE_SECONDS = 1.2
PATIENCE_SECONDS = 120


def wait_until(what: str, is_done: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not is_done():
        if time.monotonic() > deadline:
            raise LaneFailed(f"waited {PATIENCE_SECONDS} s for {what}")
        time.sleep(0.2)


@dataclasses.dataclass
class Topic:
    """A topic with a replica on each broker. Many runs use it, because Kafka creates and deletes partitions slowly."""

    cluster: Cluster
    partitions: int
    flushes: bool = False

    def __post_init__(self) -> None:
        self.name, self.replicas = f"bench{self.partitions}", len(self.cluster.brokers)
        create(self.cluster, self.name, self.partitions, self.replicas, PATIENCE_SECONDS)
        wait_until(f"the leaders of {self.name}", lambda: len(self.ends()) == self.partitions)

    def bench(self, verb: str, load: str, seconds: int) -> dict[str, str]:
        words = f"{verb} --topic {self.name} --bootstrap {self.cluster.bootstrap} --warm-up 0 --seconds {seconds} {load}"
        return bench(words.split(), None)

    def configure(self, setting: str) -> None:
        run_json(["config", "set", "--topic", self.name, setting, "--bootstrap", self.cluster.bootstrap], None)

    def set_flushing(self, flushes: bool) -> None:
        if flushes != self.flushes:
            self.configure(f"flush.messages={1 if flushes else 2**63 - 1}")
            self.flushes = flushes

    def ends(self) -> dict[int, int]:
        ends = {}
        for broker in self.cluster.brokers:
            with Connection(broker) as connection:
                ends.update(connection.log_ends(self.name, range(self.partitions)))
        return ends

    def records(self) -> int:
        ends = self.ends()
        if len(ends) < self.partitions:
            raise LaneFailed(f"{self.partitions - len(ends)} partitions of {self.name} have no leader")
        return sum(ends.values())

    def stored_bytes(self) -> int:
        total = 0
        for path in Path(self.cluster.folder).glob(f"data-*/{self.name}-*/*.log*"):
            with contextlib.suppress(FileNotFoundError):
                total += path.stat().st_size
        return total

    def empty(self, above_bytes: int = 0) -> None:
        """Has retention delete the records, if they take more than so many bytes."""
        # An empty log of Ottla keeps a few entries without records.
        rest = 1000 * self.partitions * self.replicas
        if self.stored_bytes() > max(above_bytes, rest):
            self.configure("retention.ms=1")
            try:
                wait_until(f"retention to empty {self.name}", lambda: self.stored_bytes() <= rest)
            finally:
                self.configure("retention.ms=-1")

    def prepare(self, run_bytes: float) -> None:
        """Warms the memory for a run, wakes each partition, and leaves the disk idle."""
        warm(self.cluster.folder, min(run_bytes, WARM_BYTES))
        self.bench("produce", f"--all-partitions --batches 100 --batch-bytes 1 --record-bytes 1 --requests {self.partitions // 50 + 3}", 60)
        os.sync()


def device_bytes(folder: str) -> int | None:
    """The bytes that all programs have written to the folder's device, if the kernel counts them."""
    device = os.stat(folder).st_dev
    counts = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    return int(counts.read_text().split()[6]) * 512 if counts.exists() else None


def bounded(topic: Topic, load: str, run_bytes: int = RUN_BYTES_MAX) -> str:
    return f"{load} --requests {run_bytes // REQUEST_BYTES[load] // topic.replicas}"


def expected_bytes(load: str, seconds: int) -> float:
    return seconds * {LARGE: 4e8, DEEP: 5e8, HEAVY: 8e8, MILLIONS: 8e8}.get(load, 1.5e8)


def thread_seconds(cluster: Cluster) -> dict[str, float]:
    """The CPU time of the brokers' threads so far, by their names without numbers. Ottla's shards are the deciding ones."""
    times: dict[str, float] = collections.defaultdict(float)
    for broker in cluster.brokers:
        for name, seconds in broker.threads().values():
            times["deciding" if name.startswith("shard-") else name.rstrip("-0123456789")] += seconds
    return times


def produce(load: str, topic: Topic, seconds: int) -> Figures:
    topic.prepare(expected_bytes(load, seconds))
    records, before = topic.records(), device_bytes(topic.cluster.folder)
    row = topic.bench("produce", bounded(topic, load), seconds)
    ended = time.monotonic()
    os.sync()
    write_back = time.monotonic() - ended
    time.sleep(max(0, SETTLE_SECONDS - write_back))
    os.sync()
    after = device_bytes(topic.cluster.folder)
    rate, took = figure(row, "MB/s"), (topic.records() - records) / figure(row, "records/s")
    figures = {"1,000 records/s": figure(row, "records/s") / 1000} if load == MILLIONS else {}
    figures |= {"MB/s": rate, "p99 ms": figure(row, "p99_us") / 1000, "MB/s with write-back": rate * took / (took + write_back)}
    if before is not None and after is not None:
        figures["disk bytes / byte"] = (after - before) / (rate * 1e6 * took * topic.replicas)
    return figures


def beside_group(topic: Topic, records: int, send: Callable[[], Figures], run_bytes: float = 0) -> Figures:
    """Times a producer while a new group of librdkafka reads. The consumer prints one byte for each record."""
    topic.empty()
    topic.prepare(run_bytes or records * 120 * topic.replicas)
    # These records fill the buffer of the consumer's output, which shows that the group reads.
    topic.bench("produce", "--record-bytes 1 --batch-bytes 5000 --requests 1", PATIENCE_SECONDS)
    before = topic.records()
    words = ["kcat", "-b", topic.cluster.bootstrap, "-q", "-f", "x", "-X", "auto.offset.reset=earliest", "-G", uuid.uuid4().hex, topic.name]
    with tempfile.TemporaryFile() as out, subprocess.Popen(words, stdout=out, preexec_fn=with_parent()) as consumer:
        try:
            wait_until("the group to read", lambda: out.tell() > 0)
            begun, first = time.monotonic(), out.tell()
            figures = send()
            took, read = time.monotonic() - begun, out.tell() - first
        finally:
            consumer.kill()
    written = topic.records() - before
    if written < records:
        raise LaneFailed("the producer has not delivered all records")
    return {"1,000 records/s": written / took / 1000, **figures, "1,000 records/s to the group": read / took / 1000}


def java(tools: Tools, topic: Topic, seconds: int) -> Figures:
    records = CLIENT_RECORDS * seconds // topic.replicas
    words = f"--topic {topic.name} --num-records {records} --record-size 100 --throughput -1 --bootstrap-server {topic.cluster.bootstrap}"

    def send() -> Figures:
        status, out, errors = tools.call("ProducerPerformance", words.split())
        if status != "0":
            raise LaneFailed(f"kafka-producer-perf-test ended with {status}: {(out + errors)[-500:]}")
        return {"p99 ms": float(ms) for ms in re.findall(r"(\d+) ms 99th", out)}

    return beside_group(topic, records, send)


def librdkafka(topic: Topic, seconds: int) -> Figures:
    records = CLIENT_RECORDS * seconds // topic.replicas
    lines = b"".join(b"%012d:%s\n" % (key, b"x" * 100) for key in range(10_000))
    with tempfile.NamedTemporaryFile() as file:
        file.writelines([lines] * (records // 10_000))
        file.flush()

        def send() -> Figures:
            words = ["kcat", "-b", topic.cluster.bootstrap, "-P", "-t", topic.name, "-K", ":", "-l", file.name]
            subprocess.run(words, check=True, timeout=seconds + PATIENCE_SECONDS)
            return {}

        return beside_group(topic, records, send)


def consumed(topic: Topic, seconds: int) -> Figures:
    def send() -> Figures:
        return {"p99 ms": figure(topic.bench("produce", bounded(topic, LARGE), seconds), "p99_us") / 1000}

    return beside_group(topic, 1, send, expected_bytes(LARGE, seconds))


def session_fetch(topic: Topic, session: tuple[int, int], offsets: dict[int, int]) -> bytes:
    """A Fetch of version 7, with the id and the epoch of its session."""
    partitions = b"".join(struct.pack(">iqqi", partition, offset, -1, 1 << 20) for partition, offset in offsets.items())
    named = struct.pack(">ih", 1, len(topic.name)) + topic.name.encode() + struct.pack(">i", len(offsets)) + partitions
    return bytes(framed(1, 7, struct.pack(">iiiibii", -1, 500, 1, 1 << 20, 0, *session) + named + bytes(4)))


def idle_session(topic: Topic, _: int) -> Figures:
    """The broker's CPU time for one record and its fetch, in a session whose other partitions are idle."""
    figures, record = {}, produce_request(topic.name, -1, b"news")
    for count in (10, topic.partitions):
        ends = {partition: end for partition, end in topic.ends().items() if partition < count}
        with Connection(topic.cluster.brokers[0]) as connection:
            session = struct.unpack_from(">i", connection.ask(session_fetch(topic, (0, 0), ends))[0], 10)[0]
            before = sum(thread_seconds(topic.cluster).values())
            for number in range(SESSION_FETCHES):
                connection.ask(record)
                if b"news" not in connection.ask(session_fetch(topic, (session, number + 1), {0: ends[0] + number}))[0]:
                    raise LaneFailed("the session has missed a record")
            figures[f"CPU µs with {count:,} partitions"] = (sum(thread_seconds(topic.cluster).values()) - before) * 1e6 / SESSION_FETCHES
    return figures


def fill(topic: Topic, seconds: int) -> None:
    """Gives the topic records for consumers, unless it has them."""
    if topic.records() == 0:
        size = int(min(FILL_BYTES * seconds, 0.9 * KEPT_BYTES_MAX))
        topic.bench("produce", f"{LARGE} --requests {size // REQUEST_BYTES[LARGE]}", PATIENCE_SECONDS)
        os.sync()


def fetch(topic: Topic, seconds: int) -> Figures:
    fill(topic, seconds)
    topic.bench("consume", "--once", PATIENCE_SECONDS)
    return {"MB/s": figure(topic.bench("consume", "", seconds), "MB/s")}


def cold_reader(old: Topic, topic: Topic, seconds: int) -> Figures:
    fill(old, seconds)
    topic.prepare(0)
    evict(old.cluster.brokers[0], old.name)
    time.sleep(EVICTION_SECONDS)
    seconds = min(seconds, COLD_SECONDS_MAX)
    # Kafka reads through the page cache, and would otherwise wait for memory from the host.
    warm(old.cluster.folder, old.stored_bytes())
    os.sync()
    alone = topic.bench("produce", STEADY + "all", seconds)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        reader = pool.submit(old.bench, "consume", "--once", seconds)
        beside = topic.bench("produce", STEADY + "all", seconds)
    return {
        "p99 ms alone": figure(alone, "p99_us") / 1000,
        "p99 ms with the reader": figure(beside, "p99_us") / 1000,
        **{f"{part} with / alone": figure(beside, f"{part}_us") / figure(alone, f"{part}_us") for part in ("p99", "p50")},
        "MB/s of the reader": figure(reader.result(), "MB/s"),
    }


def threads(load: str | None, topic: Topic, seconds: int) -> Figures:
    """The CPU time of the brokers' threads for one request of a load, or of a consumer. It leaves out those below a fiftieth."""
    if load:
        topic.prepare(expected_bytes(load, seconds))
    else:
        fill(topic, seconds)
    records, before = topic.records(), thread_seconds(topic.cluster)
    row = topic.bench("produce", bounded(topic, load), seconds) if load else topic.bench("consume", "", seconds)
    used = {name: after - before[name] for name, after in thread_seconds(topic.cluster).items()}
    requests = figure(row, "requests/s") * ((topic.records() - records) / figure(row, "records/s") if load else seconds)
    used = {"all": sum(used.values()), **used}
    return {f"µs, {name}": own * 1e6 / requests for name, own in used.items() if own > used["all"] / 50}
