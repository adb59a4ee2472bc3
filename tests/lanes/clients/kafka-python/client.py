"""kafka-python under the rule of ../README.md."""
import os
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition
from kafka.admin import NewTopic

from rule import PARTITIONS, RECORDS, Reading, record

ONE_AT_A_TIME = threading.Lock()
LOGIN = {}
if "CLIENT_CA" in os.environ:
    LOGIN = {"security_protocol": "SASL_SSL", "ssl_cafile": os.environ["CLIENT_CA"], "sasl_mechanism": "SCRAM-SHA-512",
             "sasl_plain_username": os.environ["CLIENT_USER"], "sasl_plain_password": os.environ["CLIENT_PASSWORD"]}


def produce(bootstrap, topic, client, codecs, time, without):
    admin = KafkaAdminClient(bootstrap_servers=bootstrap, **LOGIN)
    admin.create_topics([NewTopic(topic, num_partitions=PARTITIONS, replication_factor=3)])
    admin.close()
    for codec in codecs:
        producer = KafkaProducer(bootstrap_servers=bootstrap, **LOGIN, acks="all", compression_type=None if codec in ("none", "raw") else codec, linger_ms=5)
        sent = []
        for n in range(RECORDS):
            r = record(client, codec, n, time, without)
            headers = [(name.decode(), value) for name, value in r.headers]
            sent.append(producer.send(topic, r.value, r.key, headers, r.partition, r.timestamp))
        producer.flush(60)
        for future in sent:
            future.get(60)
        producer.close()


class Member:
    """While it is paused, a thread polls for it: version 3.0.12 drops an assignment that arrives between two calls of `poll`, so the
    next member must be able to wait for its assignment in one call."""

    def __init__(self, number, bootstrap, group, topics, reading):
        self.number, self.reading, self.thread, self.is_leaving = number, reading, None, False
        self.consumer = KafkaConsumer(*topics, bootstrap_servers=bootstrap, **LOGIN, group_id=group, auto_offset_reset="earliest",
                                      heartbeat_interval_ms=500)

    def read(self):
        if self.thread is None:
            self.poll()

    def poll(self):
        for tp, records in self.consumer.poll(timeout_ms=10000).items():
            for r in records:
                headers = [(name.encode(), value) for name, value in r.headers]
                with ONE_AT_A_TIME:
                    self.reading.add(self.number, (tp.topic, tp.partition), r.offset, r.timestamp, r.key, r.value, headers)

    def pause(self):
        def stay():
            while not self.is_leaving:
                self.poll()
        self.consumer.pause(*self.consumer.assignment())
        self.thread = threading.Thread(target=stay, daemon=True)
        self.thread.start()

    def leave(self):
        self.is_leaving = True
        if self.thread is not None:
            self.thread.join()
        self.consumer.close()


def consume(bootstrap, group, topics):
    asking = KafkaConsumer(bootstrap_servers=bootstrap, **LOGIN)
    ends = asking.end_offsets([TopicPartition(topic, p) for topic in topics for p in range(PARTITIONS)])
    asking.close()
    reading = Reading({(tp.topic, tp.partition): end for tp, end in ends.items()})
    reading.by(lambda number: Member(number, bootstrap, group, topics, reading))


if sys.argv[1] == "produce":
    bootstrap, topic, client, codecs, time, without = sys.argv[2:]
    produce(bootstrap.split(","), topic, client, codecs.split(","), int(time), without.split(","))
else:
    consume(sys.argv[2].split(","), sys.argv[3], sys.argv[5:])
