"""The load and the checks that the Python lanes beside this file share. It is no lane itself.

Three producer processes send numbered messages with acks=all to one topic, and a fourth process reads them. At the end every
acknowledged message must be in the log: once, in order, at the acknowledged offset. Every message that the reader saw must still be
there, and all replicas must be byte-equal. Needs confluent-kafka.
"""
import glob
import json
import os
import signal
import subprocess
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(HERE, "..", "tests", "lanes"))
from brokers import LaneFailed, binary, say, with_parent  # noqa: E402
from confluent_kafka import Consumer, KafkaError, KafkaException, TopicPartition  # noqa: E402
from confluent_kafka.admin import NewTopic  # noqa: E402
from fire_client import login, message_of  # noqa: E402
from fire_history import check_partition  # noqa: E402

TOPIC = "fire"
PRODUCERS = 3


class Process:
    """A client process and the lines that it has written to its file so far."""

    def __init__(self, path, argv):
        self.path, self.lines, self.unread = path, None, ""
        self.process = subprocess.Popen([str(word) for word in argv], stdin=subprocess.DEVNULL, preexec_fn=with_parent())

    def news(self):
        """The lines written since the last call, as lists of words."""
        if self.lines is None:
            if not os.path.exists(self.path):
                return []
            self.lines = open(self.path)
        text = self.unread + self.lines.read()
        whole, _, self.unread = text.rpartition("\n")
        return [line.split() for line in whole.split("\n") if line]

    def finish(self):
        """A process that is still starting would die of the signal. It makes its file when it is ready."""
        until = time.monotonic() + 150
        while not os.path.exists(self.path) and self.process.poll() is None and time.monotonic() < until:
            time.sleep(0.05)
        self.process.send_signal(signal.SIGTERM)

    def ended(self):
        """Waits until the process ends and returns its last lines."""
        try:
            self.process.wait(150)
        except subprocess.TimeoutExpired:
            raise LaneFailed("client process %s did not end within 150 s" % os.path.basename(self.path)) from None
        lines = self.news()
        if not lines or lines[-1] != ["end"]:
            raise LaneFailed("client process %s crashed with status %d" % (os.path.basename(self.path), self.process.returncode))
        return lines[:-1]

    def kill(self):
        if self.process.poll() is None:
            self.process.kill()
            self.process.wait()


class Program:
    """A client program that starts again after each kill. Keeps all processes that it has had, and the lines that they wrote."""

    def __init__(self, cluster, name, command):
        """`command` returns the command line of a process. It gets the path of the file to write, and the number of the start."""
        self.cluster, self.name, self.command = cluster, name, command
        self.processes, self.lines = [], []
        self.start()

    def start(self):
        start = len(self.processes)
        path = os.path.join(self.cluster.folder, "%s-%d" % (self.name.replace(" ", "-"), start))
        self.processes.append(Process(path, self.command(path, start)))

    def read(self):
        """Takes what the program has written, and returns its last line."""
        self.lines += self.processes[-1].news()
        return self.lines[-1] if self.lines else [""]

    def kill(self):
        self.processes[-1].kill()

    def send(self, sign):
        self.processes[-1].process.send_signal(sign)

    def ended(self):
        self.lines += self.processes[-1].ended()


class Client(Process):
    """A process of fire_client.py."""

    def __init__(self, cluster, what, partitions, name, *more, topic=TOPIC):
        path = os.path.join(cluster.folder, name)
        super().__init__(path, [sys.executable, os.path.join(HERE, "fire_client.py"), what, cluster.bootstrap, topic, partitions, path, *more])


class Producers:
    """The producer processes and every acknowledgement they got."""

    def __init__(self, cluster, partitions, rate):
        self.clients = [Client(cluster, "produce", partitions, "producer-%d" % n, n, max(1, rate // PRODUCERS)) for n in range(PRODUCERS)]
        self.sent = [{} for _ in range(partitions)]
        self.acked = [{} for _ in range(partitions)]
        self.times = [[] for _ in range(partitions)]
        self.latencies = []
        self.errors = []

    def take(self, producer, lines):
        for words in lines:
            if words[0] == "sent":
                self.sent[int(words[1])][producer] = int(words[2])
            elif words[0] == "error":
                self.errors.append("producer %d: %s" % (producer, " ".join(words[1:])))
            else:
                partition, number, offset, at, took_us = map(int, words)
                self.latencies.append((at, took_us / 1000))
                if (producer, number) in self.acked[partition]:
                    self.errors.append("producer %d: message %d of partition %d was acknowledged twice" % (producer, number, partition))
                self.acked[partition][producer, number] = offset
                self.times[partition].append(at)

    def acked_count(self):
        for n, client in enumerate(self.clients):
            self.take(n, client.news())
        return sum(len(a) for a in self.acked)

    def finish(self):
        for client in self.clients:
            client.finish()
        for n, client in enumerate(self.clients):
            self.take(n, client.ended())
        for times in self.times:
            times.sort()


def retry(what, call, seconds=60):
    """Calls until it stops raising."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            return call()
        except (KafkaException, LaneFailed) as e:
            if time.monotonic() > deadline:
                raise LaneFailed("%s: %s" % (what, e)) from e
            time.sleep(0.2)


def create(admin, partitions, topic=TOPIC, replicas=3):
    futures = admin.create_topics([NewTopic(topic, partitions, replicas, config={"min.insync.replicas": "2", "segment.bytes": "1048576"})], request_timeout=10)
    try:
        futures[topic].result()
    except KafkaException as e:
        if e.args[0].name() != "TOPIC_ALREADY_EXISTS":
            raise


def all_in_sync(admin, brokers, topic=TOPIC):
    for p in admin.list_topics(topic, timeout=5).topics[topic].partitions.values():
        if p.leader < 0 or sorted(p.isrs) != brokers:
            raise LaneFailed("partition %d: leader %d, in sync %s of %s" % (p.id, p.leader, sorted(p.isrs), brokers))


def reader(bootstrap, isolation):
    return Consumer({"bootstrap.servers": bootstrap, "group.id": "fire-reader", "enable.auto.commit": False, "log_level": 2,
                     "isolation.level": isolation, "enable.partition.eof": True, **login()})


def watermarks(consumer, topic, partition):
    """The first offset and the end of a partition, as soon as it has a leader."""
    def ask():
        try:
            return consumer.get_watermark_offsets(TopicPartition(topic, partition), timeout=10)
        except KafkaException:
            # librdkafka takes a partition without a leader for unknown, also with Kafka, until it gets new metadata.
            consumer.list_topics(topic, timeout=10)
            raise
    return retry("offsets of partition %d of %s" % (partition, topic), ask)


def ends(consumer, topic, partitions):
    """The offsets up to which the consumer can read."""
    return [watermarks(consumer, topic, p)[1] for p in range(partitions)]


def consume(bootstrap, partitions, topic=TOPIC, parse=lambda m: message_of(m.value()), isolation="read_committed"):
    """All messages of every partition, as (offset, message), up to the end at the time of the call."""
    consumer = reader(bootstrap, isolation)
    wanted = ends(consumer, topic, partitions)
    consumer.assign([TopicPartition(topic, p, 0) for p in range(partitions)])
    found = [[] for _ in range(partitions)]
    reached = [0] * partitions  # the last offsets of a partition may be markers, which are no messages
    deadline = time.monotonic() + 120
    while any(at < end for at, end in zip(reached, wanted)):
        for m in consumer.consume(1000, timeout=1):
            if m.error() is None:
                found[m.partition()].append((m.offset(), parse(m)))
            elif m.error().code() == KafkaError._PARTITION_EOF:
                reached[m.partition()] = m.offset()
        if time.monotonic() > deadline:
            raise LaneFailed("read partitions up to offsets %s of %s in 120 s" % (reached, wanted))
    consumer.close()
    return found


def read_lines(lines, partitions):
    seen, errors = [[] for _ in range(partitions)], []
    for words in lines:
        if words[0] == "error":
            errors.append("reader: " + " ".join(words[1:]))
        else:
            partition, offset, producer, number = map(int, words)
            seen[partition].append((offset, (producer, number)))
    return seen, errors


def producer_epochs(broker, partitions):
    """For each partition: {offset: producer epoch} of all records in the broker's logs with an epoch above 0."""
    epochs = [{} for _ in range(partitions)]
    with subprocess.Popen([binary(), "log", "dump", "--output", "json", broker.data], stdout=subprocess.PIPE, text=True) as dump:
        for line in dump.stdout:
            batch = json.loads(line)
            folder = os.path.basename(os.path.dirname(batch["file"]))  # TOPIC-PARTITION.LOG
            if (batch.get("producer_epoch") or 0) > 0 and folder.startswith(TOPIC + "-"):
                of = epochs[int(folder.rpartition(".")[0].rpartition("-")[2])]
                of.update(dict.fromkeys(range(batch["offset_first"], batch["offset_last"] + 1), batch["producer_epoch"]))
    if dump.returncode != 0:
        raise LaneFailed("`ottla log dump` of broker %d ended with status %d" % (broker.node, dump.returncode))
    return epochs


def judge(cluster, producers, seen, found):
    """Compares the logs with what the clients saw; one sentence for each broken promise."""
    findings, anew = [], 0
    holders = cluster.brokers[:-2] or cluster.brokers  # they have at least one of three replicas
    dumps = [producer_epochs(broker, len(found)) for broker in holders]
    for p in range(len(found)):
        epochs = {offset: epoch for dump in dumps for offset, epoch in dump[p].items()}
        of, again = check_partition(producers.sent[p], producers.acked[p], seen[p], found[p], epochs)
        findings += ["partition %d: %s" % (p, f) for f in of]
        anew += again
    if anew:
        say("librdkafka sent %d messages again under a new producer epoch; no broker can recognise those as duplicates" % anew)
    return findings


def verify(cluster):
    """Kills the brokers and compares the replicas of all logs; findings."""
    for b in cluster.brokers:
        b.kill()
    folders = [folder for b in cluster.brokers for folder in [b.data, *glob.glob(b.data + "-*")]]
    if subprocess.run([binary(), "log", "replay", *folders]).returncode:
        return ["`ottla log replay` of the data folders has failed"]
    done = subprocess.run([binary(), "log", "verify"] + [b.data for b in cluster.brokers], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    say(done.stdout.rstrip())
    return ["`ottla log verify` of the data folders ended with status %d" % done.returncode] if done.returncode else []
