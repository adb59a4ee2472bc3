"""confluent-kafka under the rule of ../README.md."""
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from rule import PARTITIONS, RECORDS, Reading, librdkafka_login, record

LOGIN = librdkafka_login()


def produce(bootstrap, topic, client, codecs, time, without):
    admin = AdminClient({**LOGIN, "bootstrap.servers": bootstrap})
    for future in admin.create_topics([NewTopic(topic, PARTITIONS, 3)]).values():
        future.result(30)
    for codec in codecs:
        producer = Producer({**LOGIN, "bootstrap.servers": bootstrap, "acks": "all", "enable.idempotence": True, "linger.ms": 5,
                             "compression.type": "none" if codec == "raw" else codec})
        failed = []
        for n in range(RECORDS):
            r = record(client, codec, n, time, without)
            headers = [(name.decode(), value) for name, value in r.headers]
            producer.produce(topic, r.value, r.key, r.partition, timestamp=r.timestamp, headers=headers,
                             on_delivery=lambda e, m: failed.append(e) if e else None)
            producer.poll(0)
        if producer.flush(60) or failed:
            sys.exit("not acknowledged: %s" % failed[:1])


class Member:
    def __init__(self, number, settings, topics, reading):
        self.number, self.reading = number, reading
        self.consumer = Consumer(settings)
        self.consumer.subscribe(topics)

    def read(self):
        for m in self.consumer.consume(500, timeout=0.1):
            if m.error() is not None:
                raise KafkaException(m.error())
            headers = [(name.encode(), value) for name, value in m.headers() or []]
            self.reading.add(self.number, (m.topic(), m.partition()), m.offset(), m.timestamp()[1], m.key(), m.value(), headers)

    def pause(self):
        self.consumer.pause(self.consumer.assignment())

    def leave(self):
        self.consumer.close()


def consume(bootstrap, group, protocol, topics):
    settings = {**LOGIN, "bootstrap.servers": bootstrap, "group.id": group, "group.protocol": protocol, "auto.offset.reset": "earliest"}
    if protocol == "classic":
        settings["heartbeat.interval.ms"] = 500
    asking = Consumer(settings)
    reading = Reading({(topic, p): asking.get_watermark_offsets(TopicPartition(topic, p), timeout=30)[1] for topic in topics for p in range(PARTITIONS)})
    asking.close()
    reading.by(lambda number: Member(number, settings, topics, reading))


if sys.argv[1] == "produce":
    bootstrap, topic, client, codecs, time, without = sys.argv[2:]
    produce(bootstrap, topic, client, codecs.split(","), int(time), without.split(","))
else:
    consume(*sys.argv[2:5], sys.argv[5:])
