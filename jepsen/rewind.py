#!/usr/bin/env python3
"""Shows two ways in which a client copies messages twice in spite of transactions, with Ottla and with Apache Kafka.

    rewind.py [--kafka]

1. A consumer of librdkafka waits for an open transaction, and gets a further partition meanwhile. It then applies
   `auto.offset.reset` to the first one. An eager rebalance that returns the same partition has the same effect.
   `take_over` in once_client.py avoids both.
2. A Java consumer with KIP-848 and without a rebalance listener changes its epoch between two polls. A transaction with the new
   epoch commits offsets of records that another member reads, too. OnceClient.java has a listener for that reason.

Not a test: a client that is repaired only changes the output. Needs confluent-kafka, and Java with Maven.
"""
import argparse
import functools
import os
import signal
import subprocess
import threading
import time

from fire import HERE, retry
from groups import SETTINGS
from once import java_program
from once_client import PROTOCOLS, take_over
from brokers import Cluster, say
from confluent_kafka import Consumer, Producer, TopicPartition, libversion
from confluent_kafka.admin import AdminClient, NewTopic

MESSAGES, COMMITTED = 10, 7


def fill(cluster, topic):
    common = {"bootstrap.servers": cluster.bootstrap, "log_level": 2}
    admin, producer = AdminClient(common), Producer(common)
    retry("create the topic " + topic, lambda: admin.create_topics([NewTopic(topic, 2, 1)])[topic].result())
    for n in range(2 * MESSAGES):
        producer.produce(topic, b"%d" % n, partition=n % 2)
    producer.flush(30)


def first_offset(cluster, name, gets_more):
    """Where a consumer of librdkafka begins in a partition whose offset is in an open transaction."""
    fill(cluster, name)
    common = {"bootstrap.servers": cluster.bootstrap, "log_level": 2}
    consumer = Consumer({**common, "group.id": name, "enable.auto.commit": False, "auto.offset.reset": "earliest"})
    producer = open_transaction(common, name, consumer)
    consumer.incremental_assign([TopicPartition(name, 0)])
    time.sleep(2)
    if gets_more:
        consumer.incremental_assign([TopicPartition(name, 1)])
    time.sleep(2)
    producer.commit_transaction(60)
    offsets = [m.offset() for m in consumer.consume(2 * MESSAGES, 5) if m.partition() == 0]
    consumer.close()
    return offsets[0] if offsets else None


def first_offset_eager(cluster, name, other_topics, **callbacks):
    """The same for a member of a classic group. A second member causes an eager rebalance if there are `other_topics` for it."""
    fill(cluster, name)
    common = {"bootstrap.servers": cluster.bootstrap, "log_level": 2}
    settings = {**common, **PROTOCOLS["classic"], "group.id": name, "enable.auto.commit": False, "auto.offset.reset": "earliest"}
    consumer, other = Consumer(settings), Consumer(settings)
    commit = threading.Timer(10, open_transaction(common, name, consumer).commit_transaction, [60])  # `take_over` blocks this thread
    commit.start()
    consumer.subscribe([name], **callbacks)
    if other_topics:
        threading.Timer(6, other.subscribe, [other_topics]).start()
    offsets, until = [], time.monotonic() + 30
    while not offsets and time.monotonic() < until:
        offsets = [m.offset() for m in consumer.consume(1, 0.1) if m.partition() == 0]
    commit.join()
    other.close()
    consumer.close()
    return offsets[0] if offsets else None


def open_transaction(common, name, consumer):
    """Returns a producer whose open transaction has the group's offset of partition 0."""
    producer = Producer({**common, "transactional.id": name})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.send_offsets_to_transaction([TopicPartition(name, 0, COMMITTED)], consumer.consumer_group_metadata(), 60)
    return producer


def late_commit(cluster, name):
    """The answer to a Java program that was paused between its poll and its commit for longer than its session."""
    fill(cluster, name)
    argv = java_program("LateCommit", [os.path.join(HERE, file) for file in ("LateCommit.java", "OnceClient.java")], log="off") + [cluster.bootstrap, name]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as program:
        try:
            program.stdout.readline()
            program.send_signal(signal.SIGSTOP)
            other = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": name, "group.protocol": "consumer", "log_level": 2,
                              "enable.auto.commit": False, "auto.offset.reset": "earliest"})
            other.subscribe([name])
            read = len(other.consume(2 * MESSAGES, 30))
            program.send_signal(signal.SIGCONT)
            time.sleep(3)
            answer = program.communicate("\n", timeout=60)[0].strip()
            other.close()
            return "another member has read %d messages; %s" % (read, answer)
        finally:
            program.kill()


def main():
    parser = argparse.ArgumentParser(description="Show how clients copy messages twice in spite of transactions.", epilog="example: rewind.py --kafka")
    parser.add_argument("--kafka", action="store_true", help="use Apache Kafka instead of Ottla")
    kind = Cluster
    if parser.parse_args().kafka:
        from kafka import Kafka as kind
    with kind(1, SETTINGS + ["transaction.state.log.min.isr=1"]) as cluster:
        say("librdkafka %s; the transaction commits offset %d" % (libversion()[0], COMMITTED))
        say("  the assignment stays:   the consumer begins at %s" % first_offset(cluster, "stays", False))
        say("  the assignment changes: the consumer begins at %s" % first_offset(cluster, "changes", True))
        say("  no eager rebalance:     the consumer begins at %s" % first_offset_eager(cluster, "calm", []))
        say("  an eager rebalance:     the consumer begins at %s" % first_offset_eager(cluster, "eager", ["calm"]))
        say("  the same, `take_over`:  the consumer begins at %s"
            % first_offset_eager(cluster, "careful", ["calm"], on_assign=functools.partial(take_over, "classic")))
        say("Java with KIP-848, paused between poll and commit")
        say("  without a listener: %s" % late_commit(cluster, "deaf"))
        say("  with a listener:    %s" % late_commit(cluster, "listening"))


if __name__ == "__main__":
    main()
