#!/usr/bin/env python3
"""Fills the disk of a real broker, then makes room again.

The broker's volume has 64 MiB. While it is nearly full, the broker refuses new records with KAFKA_STORAGE_ERROR and still serves
consumers. With not a byte left it waits. After a topic is deleted, it accepts records again, and every acknowledged record is
still there.

    full.py

Needs root (it mounts a small file system for the broker's folder) and confluent-kafka.
"""
import os
import subprocess
import sys
import time

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests", "lanes"))
from brokers import Cluster, LaneFailed, LaneSkipped, main, say  # noqa: E402
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition  # noqa: E402
from confluent_kafka.admin import AdminClient, NewTopic  # noqa: E402

VOLUME_MIB, RESERVE_MIB = 64, 16
VALUE = os.urandom(10_000)


def say_and_check(holds, what):
    if not holds:
        raise LaneFailed("this is not true: " + what)
    say("  " + what)


def run(*words):
    return subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def produce(bootstrap, topic, count, patience_ms=20000):
    """Sends up to `count` records and stops at the first error. Returns the number of acknowledged records, and the error."""
    producer = Producer({"bootstrap.servers": bootstrap, "acks": "all", "retries": 0, "message.timeout.ms": patience_ms, "linger.ms": 0})
    told = []
    for number in range(count):
        producer.produce(topic, VALUE, key=str(number), on_delivery=lambda error, message: told.append(error))
        producer.flush()
        if told[-1] is not None:
            return number, told[-1]
    return count, None


def read(bootstrap, topic):
    """Reads a topic and returns how many records it has."""
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "none", "enable.auto.commit": False})
    place = TopicPartition(topic, 0, 0)
    end = consumer.get_watermark_offsets(place, timeout=20)[1]
    consumer.assign([place])
    found, deadline = 0, time.monotonic() + 30
    while found < end and time.monotonic() < deadline:
        found += sum(message.error() is None and message.value() == VALUE for message in consumer.consume(500, 1))
    consumer.close()
    return found


def wait(what, holds, seconds=20):
    deadline = time.monotonic() + seconds
    while not holds():
        if time.monotonic() > deadline:
            raise LaneFailed("still not true after %d s: %s" % (seconds, what))
        time.sleep(0.2)
    say("  " + what)


def lane():
    cluster = Cluster(1, ["ottla.disk.reserve.bytes=%d" % (RESERVE_MIB << 20), "num.partitions=1"])
    broker = cluster.brokers[0]
    os.mkdir(broker.data)
    mounted = run("mount", "-t", "tmpfs", "-o", "size=%dm" % VOLUME_MIB, "ottla-full", broker.data)
    if mounted.returncode != 0:
        raise LaneSkipped("this machine can't mount a file system: " + mounted.stdout.strip())
    try:
        with cluster:
            try:
                fill(cluster, broker)
            finally:
                # The cluster can only delete its folder when nothing is mounted in it.
                broker.stop()
                run("umount", broker.data)
    finally:
        run("umount", broker.data)  # in case the cluster did not start


def fill(cluster, broker):
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    for topic in ["first", "second"]:
        admin.create_topics([NewTopic(topic, 1, 1)])[topic].result()
    first, error = produce(cluster.bootstrap, "first", 1500)
    say_and_check(error is None, "the broker accepts %d records of 10 kB" % first)
    second, error = produce(cluster.bootstrap, "second", 10_000)
    say_and_check(error is not None and error.code() == KafkaError.KAFKA_STORAGE_ERROR, "after %d more it refuses records: %s" % (second, error))
    left = os.statvfs(broker.data)
    left_mib = left.f_bavail * left.f_frsize >> 20
    say_and_check(0 < left_mib <= RESERVE_MIB, "%d MiB of the disk are free" % left_mib)
    say_and_check((read(cluster.bootstrap, "first"), read(cluster.bootstrap, "second")) == (first, second), "a consumer reads all records")

    # Another program fills the reserve to the last byte. The partitions of a new topic can't write their first entry.
    filler = os.path.join(broker.data, "filler")
    with open(filler, "wb", buffering=0) as out:
        try:
            while True:
                out.write(bytes(4096))
        except OSError:
            pass
    try:
        admin.create_topics([NewTopic("third", 50, 1)], operation_timeout=2, request_timeout=3)["third"].result()
    except KafkaException as e:
        say("  with no byte free, creating a topic fails: %s" % e.args[0].str())

    def is_served(partition):
        consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "none"})
        try:
            return consumer.get_watermark_offsets(TopicPartition("third", partition), timeout=2) == (0, 0)
        except KafkaException:
            return False
        finally:
            consumer.close()

    say_and_check(not is_served(49), "with no byte free, the broker does not serve the new partitions yet")
    say_and_check(broker.process.poll() is None, "the broker still runs")
    say_and_check(read(cluster.bootstrap, "second") == second, "a consumer still reads all records")
    os.remove(filler)
    wait("with the reserve free again, the broker serves the new partitions", lambda: is_served(49))
    count, error = produce(cluster.bootstrap, "second", 1)
    say_and_check(error is not None and error.code() == KafkaError.KAFKA_STORAGE_ERROR, "it still refuses records, to keep the reserve")

    admin.delete_topics(["first"])["first"].result()
    more = []

    def is_taken():
        count, _ = produce(cluster.bootstrap, "second", 1)
        more.extend([1] * count)
        return count == 1

    wait("after a topic is deleted, the broker accepts records again", is_taken)
    count, error = produce(cluster.bootstrap, "second", 100)
    say_and_check(error is None, "it accepts %d more" % count)
    say_and_check(read(cluster.bootstrap, "second") == second + len(more) + count, "a consumer reads every acknowledged record")
    broker.kill()
    broker.start()
    broker.wait_ready()
    say_and_check(read(cluster.bootstrap, "second") == second + len(more) + count, "also after kill -9 and a restart")


if __name__ == "__main__":
    main(lane)
