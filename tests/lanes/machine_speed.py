#!/usr/bin/env python3
"""Shows how close Ottla comes to the disk and the wire: one table with goals, beside Apache Kafka and the null servers.

    cargo build --profile dist -p ottla && python3 tests/lanes/machine_speed.py      everything; about 100 minutes and 30 GB of disk
    python3 tests/lanes/machine_speed.py --lines 1,3 --no-kafka                 only some lines, without Kafka

The lines: 1 durable writes, 2 replication, 3 CPU, 4 fetch, 5 end to end, 6 starts, 7 idle partitions, 8 faults.
Line 8 runs lanes of `.ci/run`, which build this checkout, install packages and need root.
The environment variable OTTLA selects another binary.

The systems take turns (A B C C B A). A cell is the median with the range of the repeats. A ratio is the median of the ratios within
each repeat. Lines 6 and 7 measure one system after the other, because of the disk space and the idle CPU. Kafka gets at most 10,000
partitions. Line 7 has one measurement per cell. Cores and null servers are as in `bench.py`. Kafka answers without an fsync.

Not a test: it never fails because of its figures. A measurement that breaks says why, and its goal gets no verdict.
"""
import argparse
import collections
import contextlib
import glob
import multiprocessing
import os
import re
import resource
import statistics
import subprocess
import tempfile
import threading
import time

from bench import RECORD_1K, SINGLE, WARM_BYTES, WIDE, Server, bench, figure, null_server, pinned, run_json, shown, warm
from brokers import ROOT, Cluster, LaneFailed, binary, say, use_dist_binary
from kafka import Kafka
from scale import create, resident, used
from wire import Connection, produce_error, produce_request

HEADER = ["line", "load", "figure", "Ottla", "Kafka", "null or reference", "goal", "met"]
FULL = RECORD_1K + " --connections 4 --in-flight 16 --acks "
FULL_TEXT = "4 connections, 16 batches of 16 KiB in flight on each"
ONE_AT_A_TIME = "--record-bytes 100 --batch-bytes 100 --connections 1 --in-flight 1 --acks all"
# 20 MB/s.
STEADY = RECORD_1K + " --rate 1220 --sleep --in-flight 1000 --acks "
# Batches of 16 KiB: 1 GB in all.
FILL = RECORD_1K + " --acks 1 --warm-up 0 --requests 60000 " + WIDE
# Kafka refuses to create a topic of 10,000 partitions.
TOPIC_PARTITIONS_MAX = 5000
KAFKA_PARTITIONS_MAX = 10000
START_GOALS_MS = {10000: 1000, 100000: 5000}
# Seconds until a broker has finished the work that follows a start or a new topic.
SETTLE_SECONDS = 10
# Seconds for the plain file beside each measurement of line 5.
DISK_SECONDS = 5
CPU_PER_GB = "server_CPU_s/GB"


def column(rows, name, divisor=1):
    """One figure of each repeat. None stands for a measurement that broke."""
    return [None if row is None or row[name] is None else figure(row, name) / divisor for row in rows]


def paired(combine, *series):
    """Combines the figures of the same repeat."""
    return [combine(*values) if all(values) else None for values in zip(*series)]


def ratios(above, below):
    return paired(lambda a, b: a / b, above, below)


def median(values):
    values = [value for value in values if value is not None]
    return statistics.median(values) if values else None


def cell(repeats):
    values = [value for value in repeats if value is not None]
    text = shown(median(values)) + (" (%s to %s)" % (shown(min(values)), shown(max(values))) if len(values) > 1 else "")
    return text + (", only %d of %d repeats" % (len(values), len(repeats)) if 0 < len(values) < len(repeats) else "")


def is_complete(values):
    return bool(values) and None not in values


def at_least(values, bound, text="%s"):
    """A goal: its text, and whether the median meets it. If a repeat broke, the goal is neither met nor missed."""
    return "at least " + text % ("%g" % bound), median(values) >= bound if is_complete(values) else None


def at_most(values, bound, text="%s"):
    return "at most " + text % ("%g" % bound), median(values) <= bound if is_complete(values) else None


def attempt(measure, *arguments):
    try:
        return measure(*arguments)
    except (LaneFailed, OSError) as e:
        say("not measured: %s" % e)
        return None


def poll(broker, question, pause, seconds=600):
    """Asks over one connection until the answer is true. Connects again while the broker does not listen."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline and broker.process.poll() is None:
        with contextlib.suppress(OSError), Connection(broker) as connection:
            while time.monotonic() < deadline:
                if question(connection):
                    return
                time.sleep(pause)
        time.sleep(pause)
    raise LaneFailed("the broker ended, or was not ready after %d s:\n%s" % (seconds, broker.tail()))


def wait_led(broker, topics):
    """Waits until the broker answers ListOffsets for every partition, which only a leader does. It asks for a whole topic only
    after one missing partition has answered, so the questions cost the broker little."""
    missing = {topic: range(partitions) for topic, partitions in topics.items()}

    def all_led(connection):
        for topic, partitions in list(missing.items()):
            if not connection.log_ends(topic, partitions[-1:]):
                return False
            led = connection.log_ends(topic, partitions)
            missing[topic] = [partition for partition in partitions if partition not in led]
            if not missing[topic]:
                del missing[topic]
        return not missing

    poll(broker, all_led, 0.01)


def start_ms(broker, wait):
    """Milliseconds from the start of the process until `wait` returns."""
    begun = time.monotonic()
    broker.start()
    wait()
    return (time.monotonic() - begun) * 1000


def evict(broker, topic):
    """Removes the topic's segments from the page cache, and returns their paths."""
    paths = glob.glob(os.path.join(broker.data, topic + "-0*", "*.log"))
    if not paths:
        raise LaneFailed("topic %s has no segments in %s" % (topic, broker.data))
    for path in paths:
        with open(path, "rb") as segment:
            os.fdatasync(segment.fileno())
            os.posix_fadvise(segment.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    return paths


def percentiles(seconds):
    seconds = sorted(seconds)
    return {"p%g_us" % part: seconds[int(len(seconds) * part / 100)] * 1e6 for part in (50, 99, 99.9)}


def fsync_times(folder):
    """Appends 100 B to a plain file and fsyncs it, again and again for a second. Returns the duration of each."""
    times, until = [], time.monotonic() + 1
    with tempfile.TemporaryFile(buffering=0, dir=folder) as file:
        while time.monotonic() < until:
            begun = time.perf_counter()
            file.write(b"x" * 100)
            os.fdatasync(file.fileno())
            times.append(time.perf_counter() - begun)
    return times


def fsyncs(folder, programs):
    """The latency of an fsync while so many programs share the disk, each with its own file."""
    with multiprocessing.Pool(programs) as pool:
        return percentiles(sum(pool.map(fsync_times, [folder] * programs, 1), []))


def paced_fsyncs(folder, rate, seconds):
    """Appends `rate` records of 1 KiB per second to a plain file. All records that are due share one fsync. Returns the latency from
    a record's due time until it is durable."""
    times = []
    with tempfile.TemporaryFile(buffering=0, dir=folder) as file:
        start = time.perf_counter()
        while len(times) < rate * seconds:
            due = range(len(times), int((time.perf_counter() - start) * rate) + 1)
            if due:
                file.write(b"x" * 1024 * len(due))
                os.fdatasync(file.fileno())
                durable = time.perf_counter() - start
                times += [durable - number / rate for number in due]
    return percentiles(times)


class Run:
    """One run."""

    def __init__(self, options, folder):
        self.options, self.folder, self.rows = options, folder, []
        self.names = ["ottla"] if options.no_kafka else ["ottla", "kafka"]
        # Bytes per second of the last run of a load on a server.
        self.rates = {}

    def run(self):
        lines = self.options.lines
        alone = {1: self.durable_writes, 3: self.cpu, 4: self.fetch, 5: self.end_to_end}
        if lines & set(alone):
            with self.servers(1) as servers:
                for line in sorted(lines & set(alone)):
                    attempt(alone[line], servers)
        if 2 in lines:
            attempt(self.three_brokers)
        if 6 in lines:
            self.kills()
        if lines & {6, 7}:
            self.many_partitions()
        if 8 in lines:
            self.faults()

    def three_brokers(self):
        with self.servers(3) as servers:
            self.replication(servers)

    def add(self, line, load, unit, ours, kafka=(), reference=(), reference_name="", goal=("", None)):
        reference = "%s: %s" % (reference_name, cell(reference)) if reference else "-"
        self.add_text([str(line), load, unit, cell(ours), cell(kafka), reference], goal)

    def add_text(self, cells, goal):
        cells = cells + [goal[0], {True: "yes", False: "no", None: "-"}[goal[1]]]
        self.rows.append(cells)
        say("done: " + " | ".join(cells))

    def add_ratio(self, line, unit, values, judge, bound, kafka=()):
        if values:
            self.add(line, "the same", unit, values, kafka, goal=judge(values, bound))

    def show(self):
        say("\n| " + " | ".join(HEADER) + " |\n|" + "---|" * len(HEADER))
        for row in sorted(self.rows, key=lambda row: row[0]):
            say("| " + " | ".join(row) + " |")

    @staticmethod
    def cluster(name, count):
        # By default Kafka keeps the files of a deleted topic for a minute, and the disk would write them during other measurements.
        return Kafka(count, ["log.segment.delete.delay.ms=500"]) if name == "kafka" else Cluster(count)

    @contextlib.contextmanager
    def servers(self, count):
        """Clusters of `count` brokers by name, warmed up."""
        with contextlib.ExitStack() as stack:
            servers = {}
            for name in self.names:
                cluster = stack.enter_context(self.cluster(name, count))
                server = Server(name, cluster.bootstrap, [b.process.pid for b in cluster.brokers], 0 if count == 1 else None, count)
                server.brokers, servers[name] = cluster.brokers, server
            if "kafka" in servers and self.options.warm_up:
                say("warming up Kafka's compiler")
                kafka, seconds = servers["kafka"], max(1, self.options.warm_up // 3)
                kafka.produce(FULL + "all --warm-up 0", seconds)
                kafka.produce(SINGLE + " --in-flight 64 --warm-up 0", seconds)
                attempt(self.trip, kafka, 2000, seconds)
            yield servers

    def interleaved(self, measures):
        """The results of each measurement by name, one for each repeat."""
        found = collections.defaultdict(list)
        for repeat in range(self.options.repeats):
            for name in measures if repeat % 2 == 0 else reversed(measures):
                found[name].append(attempt(measures[name]))
        return found

    def warm(self, size):
        warm(self.folder, min(size, WARM_BYTES))

    def produce(self, server, load):
        """One run of a load on a broker, or on a null server of this mode."""
        guess = 1e9 if "16384" in load and "--rate" not in load else 3e7
        with null_server(server, self.folder) if isinstance(server, str) else contextlib.nullcontext(server) as target:
            if server != "discard":
                self.warm(self.rates.get((server, load), guess) * target.replicas * (self.options.seconds + 1))
            row = target.produce(load, self.options.seconds)
        self.rates[server, load] = figure(row, "MB/s") * 1.1e6
        return row

    def producers(self, servers, load, null=None):
        """Measurements of one load for `interleaved`."""
        targets = dict(servers, null=null) if null else servers
        return {name: lambda server=server: self.produce(server, load) for name, server in targets.items()}

    def durable_writes(self, servers):
        measures = self.producers(servers, FULL + "all", "durable")
        found = self.interleaved({"acks=1": lambda: self.produce(servers["ottla"], FULL + "1"), **measures})
        ours, kafka, null, fast = (column(found[name], "MB/s") for name in ("ottla", "kafka", "null", "acks=1"))
        self.add(1, FULL_TEXT + ", acks=1", "MB/s", fast)
        self.add(1, FULL_TEXT + ", acks=all", "MB/s", ours, kafka, null, "durable null")
        self.add_ratio(1, "ratio to the lower of acks=1 and null", ratios(ours, paired(min, fast, null)), at_least, 0.9)
        self.add_ratio(1, "ratio to Kafka", ratios(ours, kafka), at_least, 1.5)

    def replication(self, servers):
        found = self.interleaved(self.producers(servers, FULL + "all", "durable"))
        ours, kafka, null = (column(found[name], "MB/s") for name in ("ottla", "kafka", "null"))
        goal = at_least(ours, round(min(350, (median(null) or 1400) / 4)), "%s (350, or a quarter of null)")
        self.add(2, "RF 3, " + FULL_TEXT + ", acks=all", "MB/s", ours, kafka, null, "durable null", goal)

        references = {"fsync": lambda: fsyncs(self.folder, 1), "three": lambda: fsyncs(self.folder, 3),
                      "trip": lambda: self.produce("discard", ONE_AT_A_TIME)}
        found = self.interleaved({**self.producers(servers, ONE_AT_A_TIME), **references})
        for part in ("p50", "p99"):
            ours, kafka, fsync, trip = (column(found[name], part + "_us") for name in ("ottla", "kafka", "fsync", "trip"))
            self.add(2, "one append of 100 B with fdatasync", part + " us", (), (), fsync, "plain file")
            self.add(2, "the same, three programs at once", part + " us", (), (), column(found["three"], part + "_us"), "plain files")
            self.add(2, "one round trip on loopback", part + " us", (), (), trip, "discarding null")
            both = paired(lambda a, b: a + b, fsync, trip)
            self.add(2, "RF 3, one record of 100 B at a time, acks=all", part + " us", ours, kafka, both, "fsync and round trip")
            if part == "p50":
                self.add_ratio(2, "p50, ratio to the reference", ratios(ours, both), at_most, 2)

        found = self.interleaved({name: lambda server=server: self.follower_delay(server) for name, server in servers.items()})
        for part in ("p50", "p99"):
            ours, kafka = (column(found[name], part + "_us", 1000) for name in ("ottla", "kafka"))
            self.add(2, "RF 3, 20 records/s, from the acknowledgement to a consumer on a follower", part + " ms", ours, kafka, goal=at_most(ours, 10))

    def follower_delay(self, server):
        """The rate is low, because otherwise the next record would tell the follower about the commit."""
        topic = server.topic()
        try:
            leaders = []
            deadline = time.monotonic() + 30
            while not leaders and time.monotonic() < deadline:
                time.sleep(0.2)
                told = run_json(["topic", "describe", topic, "--bootstrap", server.bootstrap], None)["partitions"][0]
                leaders = [told["leader"]] if told["leader"] is not None and len(told["in_sync"]) == 3 else []
            follower = next(b.node for b in server.brokers if b.node not in leaders)
            words = ["end-to-end", "--topic", topic, "--acks", "all", "--rate", "20", "--read-from", str(follower), "--after-acknowledgement"]
            return bench(words + server.told(self.options.seconds), None)
        finally:
            server.drop(topic)

    def cpu(self, servers):
        found = self.interleaved(self.producers(servers, FULL + "1", "page-cache"))
        ours, kafka, null = (column(found[name], CPU_PER_GB) for name in ("ottla", "kafka", "null"))
        self.add(3, FULL_TEXT + ", acks=1", "CPU s/GB", ours, kafka, null, "page-cache null")
        self.add_ratio(3, "ratio to null", ratios(ours, null), at_most, 1.5, ratios(kafka, null))
        for connections, bound in ((1, 3), (64, 4)):
            found = self.interleaved(self.producers(servers, SINGLE + " --in-flight 64 --connections %d" % connections, "page-cache"))
            ours, kafka, null = (column(found[name], "server_CPU_us/request") for name in ("ottla", "kafka", "null"))
            load = "one record of 100 B, acks=1, depth 64, %d conn" % connections
            self.add(3, load, "CPU us/request", ours, kafka, null, "page-cache null", at_most(ours, bound))

    def fetch(self, servers):
        with contextlib.ExitStack() as stack:
            readable, topics = dict(servers, null=stack.enter_context(null_server("page-cache", self.folder))), {}
            for name, server in readable.items():
                self.warm(1e9)
                topics[name] = server.produce(FILL, 120, keep=True)[1]
                stack.callback(server.drop, topics[name])
            os.sync()
            self.cached_reads(readable, topics)
            for acks in ("all", "1"):
                self.cold_reads(servers, topics, acks)

    def cached_reads(self, servers, topics):
        def consume(name, consumers):
            return bench(["consume", "--topic", topics[name], "--consumers", str(consumers)] + servers[name].told(self.options.seconds))

        found = self.interleaved({(name, count): lambda n=name, c=count: consume(n, c) for name in servers for count in (1, 10)})
        rate, cpu = ({count: [column(found[name, count], unit) for name in ("ottla", "kafka", "null")] for count in (1, 10)}
                     for unit in ("MB/s", CPU_PER_GB))
        self.add(4, "fetch from the page cache, one consumer", "MB/s", *rate[1], "page-cache null")
        self.add_ratio(4, "ratio to null", ratios(rate[1][0], rate[1][2]), at_least, 0.9, ratios(rate[1][1], rate[1][2]))
        self.add(4, "the same", "CPU s/GB", *cpu[1], "page-cache null")
        self.add(4, "ten consumers of the same records", "MB/s", *rate[10], "page-cache null")
        self.add_ratio(4, "MB/s, ratio to one consumer", ratios(rate[10][0], rate[1][0]), at_least, 1, ratios(rate[10][1], rate[1][1]))
        self.add(4, "the same", "CPU s/GB", *cpu[10], "page-cache null")
        self.add_ratio(4, "CPU, ratio to one consumer", ratios(cpu[10][0], cpu[1][0]), at_most, 0.8, ratios(cpu[10][1], cpu[1][1]))

    def cold_reads(self, servers, topics, acks):
        measures = {}
        for name, server in servers.items():
            measures[name, "calm"] = lambda server=server: self.produce(server, STEADY + acks)
            measures[name, "cold"] = lambda server=server: self.beside_cold_reader(server, topics[server.name], STEADY + acks)
        measures["plain"] = lambda: self.beside_cold_reader(servers["ottla"], topics["ottla"], STEADY + acks, is_plain=True)
        found = self.interleaved(measures)
        plain = column(found["plain"], "p99_us")
        calm, cold = ([column(found[name, kind], "p99_us") for name in ("ottla", "kafka")] for kind in ("calm", "cold"))
        load = "producer at 20 MB/s, acks=" + acks
        self.add(4, load, "p99 us", *calm)
        self.add(4, load + ", beside a low-priority consumer that reads from the disk", "p99 us", *cold, plain, "Ottla beside `cat` of the same files")
        self.add_ratio(4, "ratio to p99 without the consumer", ratios(cold[0], calm[0]), at_most, 1.2, ratios(cold[1], calm[1]))
        self.add(4, "the same", "MB/s of the consumer", *(column(found[name, "cold"], "read") for name in ("ottla", "kafka")))

    def beside_cold_reader(self, server, topic, load, is_plain=False):
        """The producer has core 1. The consumer, or a plain program in its place, runs on the broker's core, and gets only the time that the broker leaves."""
        done, rates = threading.Event(), []
        words = ["consume", "--topic", topic, "--once", "--warm-up", "0", "--seconds", str(self.options.seconds + 2), "--bootstrap", server.bootstrap]

        def read():
            # On Linux both calls change only this thread and the programs that it starts.
            os.sched_setaffinity(0, {0})
            os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
            while not done.is_set():
                paths = evict(server.brokers[0], topic)
                if is_plain:
                    subprocess.run(["cat"] + paths, stdout=subprocess.DEVNULL, check=True)
                else:
                    rates.append(figure(bench(words, 0), "MB/s"))

        reader = threading.Thread(target=attempt, args=(read,))
        reader.start()
        try:
            row = self.produce(server, load)
            has_read = reader.is_alive()
        finally:
            done.set()
            reader.join()
        if not has_read:
            raise LaneFailed("the consumer ended before the producer")
        return dict(row, read=median(rates))

    def trip(self, server, rate, seconds):
        """One end-to-end run."""
        self.warm(rate * 1100 * (seconds + 1))
        topic = server.topic()
        try:
            return bench(["end-to-end", "--topic", topic, "--acks", "1", "--record-bytes", "1024", "--rate", str(rate)] + server.told(seconds))
        finally:
            server.drop(topic)

    def peak(self, server, ceiling):
        """The highest end-to-end rate up to `ceiling` at which no backlog grows, to about 10 %. A backlog shows in the median."""
        def keeps_up(rate):
            row = attempt(self.trip, server, rate, 2)
            return row is not None and figure(row, "p50_us") < 10000

        if ceiling and keeps_up(ceiling):
            return ceiling
        low, high = 0, ceiling
        while not high or (high - low > high / 10 and high > 100):
            rate = (low + high) // 2 if high else max(2 * low, 16000)
            # One stall of the machine must not halve the result.
            low, high = (rate, high) if keeps_up(rate) or keeps_up(rate) else (low, rate)
        return max(low, 100)

    def end_to_end(self, servers):
        peak = None
        for server in reversed(servers.values()):
            peak = self.peak(server, peak)
        for part in (10, 50, 80):
            rate = peak * part // 100
            seconds = self.options.cell_seconds
            trips = {name: lambda server=server: self.trip(server, rate, seconds) for name, server in servers.items()}
            found = self.interleaved({"disk": lambda: paced_fsyncs(self.folder, rate, min(seconds, DISK_SECONDS)), **trips})
            load = "end to end, 1 KiB, acks=1, %d/s (%d %% of the slower system's peak)" % (rate, part)
            for name in ("p50", "p99", "p99.9"):
                ours, kafka, disk = (column(found[system], name + "_us") for system in ("ottla", "kafka", "disk"))
                is_better = median(ours) < median(kafka) if is_complete(ours) and is_complete(kafka) else None
                goal = ("", None) if name == "p50" else ("below Kafka", is_better)
                self.add(5, load, name + " us", ours, kafka, disk, "plain file with fdatasync, %d s" % min(seconds, DISK_SECONDS), goal)

    def padded(self, values):
        """Adds None for each repeat that a failure has prevented."""
        return values + [None] * (self.options.repeats - len(values))

    def kills(self):
        found = collections.defaultdict(list)
        for name in self.names:
            attempt(self.kill_repeatedly, name, found)
        for gigabytes in self.options.gigabytes:
            for acks in ("all", "1"):
                ours, kafka = (self.padded(found[name, gigabytes, acks]) for name in ("ottla", "kafka"))
                load = "kill -9 at full load with acks=%s and %g GB of logs" % (acks, gigabytes)
                self.add(6, load, "ms from the start to an acknowledgement", ours, kafka, goal=at_most(ours, 150))

    def kill_repeatedly(self, name, found):
        with self.cluster(name, 1) as cluster:
            server, topic = Server(name, cluster.bootstrap, []), None
            for gigabytes in self.options.gigabytes:
                for acks in self.options.repeats * ["all", "1"]:
                    # Each kill adds to the log. A log that has grown too far beyond its size starts again.
                    if topic is None or logged_bytes(cluster.brokers[0], topic) > gigabytes * 1.25e9:
                        if topic:
                            server.drop(topic)
                        topic = server.topic()
                    found[name, gigabytes, acks].append(kill_and_start(cluster, topic, acks, gigabytes * 1e9))
                    say("%s, %g GB, acks=%s: %s ms" % (name, gigabytes, acks, shown(found[name, gigabytes, acks][-1])))

    def many_partitions(self):
        found = collections.defaultdict(list)
        for name in self.names:
            counts = [count for count in self.options.partitions if name == "ottla" or count <= KAFKA_PARTITIONS_MAX]
            if counts:
                attempt(self.grow_new_cluster, name, counts, found)
        for count in self.options.partitions:
            start, memory, restarted, cpu = ([found[name, count, what] for name in ("ottla", "kafka")]
                                             for what in ("start", "memory", "restarted", "cpu"))
            load = "{:,} empty idle partitions, RF 1".format(count)
            if 6 in self.options.lines:
                start = [self.padded(values) for values in start]
                goal = at_most(start[0], START_GOALS_MS[count]) if count in START_GOALS_MS else ("", None)
                self.add(6, load + ", kill -9", "ms from the start until all have a leader", *start, goal=goal)
            if 7 in self.options.lines:
                self.add(7, load, "KiB of RSS per partition", *memory, goal=at_most(memory[0], 4))
                self.add(7, load + ", after a restart", "KiB of RSS per partition", *restarted, goal=at_most(restarted[0], 4))
                self.add(7, load, "% of a core", *cpu, goal=at_most(cpu[0], 2))

    def grow_new_cluster(self, name, counts, found):
        with self.cluster(name, 1) as cluster:
            self.grow(name, cluster, counts, found)

    def grow(self, name, cluster, counts, found):
        """Gives one broker more and more partitions, and measures it at each count."""
        broker, topics = cluster.brokers[0], {}
        create(cluster, "first", 1, 1)
        # The broker first returns the memory that only its start needed.
        time.sleep(SETTLE_SECONDS)
        empty = resident(broker)
        for count in counts:
            while sum(topics.values()) < count:
                topic = "many-%d" % len(topics)
                topics[topic] = min(TOPIC_PARTITIONS_MAX, count - sum(topics.values()))
                create(cluster, topic, topics[topic], 1)
                wait_led(broker, {topic: topics[topic]})
            if 7 in self.options.lines:
                time.sleep(SETTLE_SECONDS)
                before = used(broker)
                time.sleep(self.options.idle_seconds)
                found[name, count, "cpu"].append((used(broker) - before) / self.options.idle_seconds * 100)
                found[name, count, "memory"].append((resident(broker) - empty) / count)
            for _ in range(self.options.repeats if 6 in self.options.lines else 1):
                broker.kill()
                found[name, count, "start"].append(start_ms(broker, lambda: wait_led(broker, topics)))
            if 7 in self.options.lines:
                time.sleep(SETTLE_SECONDS)
                found[name, count, "restarted"].append((resident(broker) - empty) / count)

    def faults(self):
        loads = {"sim": "{:,} simulated seeds".format(self.options.seeds), "fsync": "a failed fsync, then a power cut",
                 "jepsen": "real faults, with power cuts"}
        for lane, load in loads.items():
            result = lane_result(lane, self.options.seeds)
            # A lane that skipped all or some of its work neither meets nor misses the goal.
            is_met = False if result.startswith("FAILED") else result == "PASSED" or None
            self.add_text(["8", load, "result of the lane `%s`" % lane, result, "-", "-"], ("PASSED", is_met))


def lane_result(lane, seeds):
    """Runs a lane of `.ci/run`, and returns what its table says about the lane."""
    say("running the lane %s; its output is in target/ci/%s.log" % (lane, lane))
    done = subprocess.run([os.path.join(ROOT, ".ci", "run"), lane], env=dict(os.environ, SIM_SEEDS=str(seeds)),
                          stdout=subprocess.PIPE, text=True, errors="replace")
    results = re.findall(r"^%s +\d+ s  (.*)$" % lane, done.stdout, re.MULTILINE)
    return results[-1] if results else "FAILED (status %d)" % done.returncode


def logged_bytes(broker, topic):
    """From the end offset, because a file can be longer than its records. Each record has 1 KiB."""
    with Connection(broker) as connection:
        return connection.log_ends(topic, [0]).get(0, 0) * 1024


def kill_and_start(cluster, topic, acks, size):
    """Kills the broker under full load, once the topic has `size` bytes. Returns the milliseconds from its start until it
    acknowledges a record of that topic with acks=all."""
    broker = cluster.brokers[0]
    wait_led(broker, {topic: 1})
    # The load runs for at least 200 MB, so that the kill meets full queues.
    size = max(size, logged_bytes(broker, topic) + 2e8)
    words = [binary(), "bench", "produce", "--topic", topic, "--seconds", "3600", "--bootstrap", cluster.bootstrap] + (FULL + acks).split()
    load = subprocess.Popen(pinned(1, words), stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
    try:
        while logged_bytes(broker, topic) < size:
            if load.poll() is not None:
                raise LaneFailed("the load ended early: %s" % load.stderr.read())
            time.sleep(0.03)
        broker.kill()
    finally:
        load.kill()
        load.communicate()
    request = produce_request(topic, -1, b"x" * 1024)
    return start_ms(broker, lambda: poll(broker, lambda connection: produce_error(connection.ask(request)[0], topic) == 0, 0.002))


def main():
    def numbers(kind):
        def numbers_with_commas(text):
            return sorted(map(kind, text.split(",")))
        return numbers_with_commas

    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--no-kafka", action="store_true", help="leave Apache Kafka out; it needs Java and Maven")
    for name, kind, default, text in (
            ("lines", numbers(int), "1,2,3,4,5,6,7,8", "the lines to measure"),
            ("seconds", int, 2, "seconds of one measurement"),
            ("repeats", int, 5, "measurements for each cell"),
            ("cell-seconds", int, 60, "seconds of one measurement in line 5"),
            # A broker with 100,000 partitions sums up its replicas every 50 s. A shorter measurement would hit or miss that by chance.
            ("idle-seconds", int, 100, "seconds of one measurement of CPU in line 7"),
            ("warm-up", int, 60, "seconds for Kafka's compiler, for each cluster"),
            ("seeds", int, 20000, "simulated seeds in line 8"),
            ("gigabytes", numbers(float), "1,20", "sizes of the log in line 6"),
            ("partitions", numbers(int), "10000,100000", "partitions in lines 6 and 7; with few, fixed costs dominate")):
        parser.add_argument("--" + name, type=kind, default=default, help=text + " (default: %(default)s)")
    options = parser.parse_args()
    use_dist_binary()
    options.lines = set(options.lines)
    if not options.lines <= set(range(1, 9)):
        parser.error("the lines are 1 to 8")
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    with tempfile.TemporaryDirectory(prefix="ottla-bench-") as folder:
        run = Run(options, folder)
        try:
            run.run()
        except LaneFailed as e:
            raise SystemExit("FAILED: %s" % e) from None
        except KeyboardInterrupt:
            raise SystemExit("interrupted") from None
        finally:
            run.show()


if __name__ == "__main__":
    main()
