"""The load of the lane `dashboards`: a producer, and groups that keep up, fall behind or stop.

Notes each record's timestamp and each commit on the client's side. So it can tell the true lag at any moment without asking a broker.
"""
import math
import os
import threading
import time

from confluent_kafka import OFFSET_BEGINNING, AcknowledgeType, Consumer, Producer, ShareConsumer, TopicPartition

# Partitions, records per second, and settings of the producer. A batch of `audit` spans four seconds, so commits fall within batches.
TOPICS = {"orders": (3, 300, {}), "clicks": (2, 600, {}), "audit": (1, 20, {"linger.ms": 4000, "compression.type": "zstd"})}
# The topic, the part of its records per second that the group can read, and the seconds between commits.
GROUPS = {
    "shipping": ("orders", math.inf, 0.2),
    "search": ("clicks", math.inf, 3.0),
    "billing": ("orders", 0.4, 0.1),
    "archive": ("audit", 0.5, 0.1),
    "reports": ("clicks", 0.0, 1.0),
}


class Load:
    """The clients, as a context."""

    def __init__(self, bootstrap):
        self.settings = {"bootstrap.servers": bootstrap, "log_level": 2}
        self.records = {}  # (topic, partition, offset): (timestamp, when the acknowledgement came), in seconds
        self.commits = {}  # (group, topic, partition): [(offset, when the request left, when its answer came)]
        self.is_over, self.errors = False, []
        work = [(self.produce, topic) for topic in TOPICS] + [(self.consume, group) for group in GROUPS] + [(self.share, "invoices")]
        self.threads = [threading.Thread(target=self.guard, args=pair, daemon=True) for pair in work]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, kind, *_):
        self.is_over = True
        for thread in self.threads:
            thread.join(30)
        if self.errors and kind is None:
            raise self.errors[0]

    def guard(self, work, name):
        try:
            work(name)
        except Exception as e:
            self.errors.append(e)

    def produce(self, topic):
        partitions, rate, settings = TOPICS[topic]
        producer = Producer({**self.settings, "enable.idempotence": True, "linger.ms": 20, **settings})
        def delivered(error, record):
            if error:
                raise RuntimeError("a record of %s failed: %s" % (topic, error))
            self.records[topic, record.partition(), record.offset()] = (record.timestamp()[1] / 1000, time.time())
        started, count = time.monotonic(), 0
        while not self.is_over:
            # The rate swings by a third, which gives the panels something to show.
            seconds = time.monotonic() - started
            while count < rate * (seconds + 1.5 * math.sin(seconds / 4.5)):
                producer.produce(topic, os.urandom(200).hex(), partition=count % partitions, on_delivery=delivered)
                count += 1
            producer.poll(0)
            time.sleep(0.05)
        producer.flush(20)

    def consume(self, group):
        topic, share, pause = GROUPS[group]
        partitions, rate, _ = TOPICS[topic]
        consumer = Consumer({**self.settings, "group.id": group, "enable.auto.commit": False, "fetch.wait.max.ms": 100})
        consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in range(partitions)])
        offsets, started = [0] * partitions, time.monotonic()
        while not self.is_over:
            sent = time.time()
            consumer.commit(offsets=[TopicPartition(topic, *pair) for pair in enumerate(offsets)], asynchronous=False)
            for partition, offset in enumerate(offsets):
                self.commits.setdefault((group, topic, partition), []).append((offset, sent, time.time()))
            time.sleep(pause)
            allowed = int(min(10_000, share * rate * (time.monotonic() - started) - sum(offsets)))
            for record in consumer.consume(allowed, 0.01) if allowed > 0 else []:
                if not record.error():
                    offsets[record.partition()] = record.offset() + 1
        consumer.close()

    def share(self, group: str) -> None:
        """A share consumer that holds its records for a moment, and rejects a few."""
        with ShareConsumer({**self.settings, "group.id": group, "share.acknowledgement.mode": "explicit", "max.poll.records": 100}) as consumer:
            consumer.subscribe(["orders"])
            while not self.is_over:
                for record in consumer.poll(0.2):
                    consumer.acknowledge(record, AcknowledgeType.ACCEPT if record.offset() % 50 else AcknowledgeType.REJECT)
                time.sleep(0.35)

    def true_lags(self, group, topic, partition, begin, end):
        """The lags in seconds that the group had between two moments: one for each offset that may have been the committed one."""
        commits, lags = self.commits[group, topic, partition], []
        for (offset, sent, _), (_, _, replaced) in zip(commits, commits[1:] + [(None, None, math.inf)]):
            if sent <= end and replaced >= begin:
                timestamp, acknowledged = self.records.get((topic, partition, offset), (math.inf, math.inf))
                # A record that is still on its way is no lag.
                lags += [end - timestamp] * (timestamp <= end) + [0] * (acknowledged >= begin)
        return lags
