"""A program of once.py with librdkafka. It copies messages from one topic to another, each exactly once. OnceClient.java does the
same with Kafka's Java client.

    once_client.py BOOTSTRAP SOURCE TARGET FILE PROGRAM START PROTOCOL

All programs are members of the group `once`. One transaction has the copies of some messages and the offsets up to which the group has
then read its partitions. A message goes to the partition of its number. Its copy is `offset transaction message`.

PROGRAM decides the transactional id, which stays the same over all starts of the program. The file gets the lines `began N`,
`committed N` and `aborted N` for transaction N, and `error TEXT` when the brokers refuse something. After SIGTERM, the program ends
after its transaction and writes `end`.
"""
import functools
import random
import signal
import sys
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from fire_client import COMMON, COORDINATOR_MOVED, is_stuck, message_of

SESSION_MS = 6000
# How the members share partitions. Programs of both clients can be in the same group.
PROTOCOLS = {
    "classic": {"session.timeout.ms": SESSION_MS, "heartbeat.interval.ms": 500, "partition.assignment.strategy": "range"},
    "consumer": {"group.protocol": "consumer"},
}
stopping = []


class Program:
    def __init__(self, bootstrap, source, target, out, program, start, protocol):
        self.source, self.target, self.out = source, target, out
        self.producing = dict(COMMON, **{"bootstrap.servers": bootstrap, "transactional.id": "once-%d" % program, "transaction.timeout.ms": 10000,
                                         "linger.ms": 5})
        self.consuming = dict(COMMON, **PROTOCOLS[protocol], **{"bootstrap.servers": bootstrap, "group.id": "once", "enable.auto.commit": False,
                                                                "auto.offset.reset": "earliest", "isolation.level": "read_committed"})
        self.transaction = (program * 1000 + start) * 1000000
        self.batch = []
        self.callbacks = dict(on_assign=functools.partial(take_over, protocol), on_revoke=self.release, on_lost=self.release)

    def tell(self, word, text=None):
        self.out.write("%s %s\n" % (word, self.transaction if text is None else text))

    def run(self):
        """Copies until SIGTERM. An error that ends the consumer or the producer, such as being fenced, is raised."""
        producer, consumer = Producer(self.producing), Consumer(self.consuming)
        try:
            insist(producer.init_transactions)
            consumer.subscribe([self.source], **self.callbacks)
            while not stopping:
                self.collect(consumer)
                if self.batch:
                    self.copy(producer, consumer)
        finally:
            consumer.close()

    def collect(self, consumer):
        self.batch, until = [], time.monotonic() + 0.1
        while len(self.batch) < 200 and time.monotonic() < until:
            m = consumer.poll(0.05)
            if m is not None and m.error() is None:
                self.batch.append(m)
            elif m is not None and is_stuck(m.error()):
                raise KafkaException(m.error())
            elif m is not None:
                self.tell("error", m.error())

    def release(self, _, partitions):
        """Other members copy these messages."""
        gone = {tp.partition for tp in partitions}
        self.batch = [m for m in self.batch if m.partition() not in gone]

    def copy(self, producer, consumer):
        # Its epoch shows the coordinator whether the partitions have moved since.
        member = consumer.consumer_group_metadata()
        first, after = {}, {}
        self.transaction += 1
        self.tell("began")
        try:
            producer.begin_transaction()
            for m in self.batch:
                first.setdefault(m.partition(), m.offset())
                after[m.partition()] = m.offset() + 1
                producer.produce(self.target, value=b"%d %d %d %d" % ((m.offset(), self.transaction) + message_of(m.value())), partition=m.partition())
            time.sleep(random.uniform(0, 0.2))  # most programs that are killed have an open transaction
            insist(producer.send_offsets_to_transaction, [TopicPartition(self.source, p, offset) for p, offset in after.items()], member)
            if random.random() > 0.1:
                insist(producer.commit_transaction)
                return self.tell("committed")
        except KafkaException as e:
            self.tell("error", e.args[0])
            if not e.args[0].txn_requires_abort():
                raise
        insist(producer.abort_transaction)
        self.tell("aborted")
        for p, offset in first.items():
            consumer.seek(TopicPartition(self.source, p, offset))


def take_over(protocol, consumer, partitions):
    """Fetches the offsets of new partitions, and waits for open transactions. librdkafka would do that by itself, but it applies
    `auto.offset.reset` if its assignment changes while it waits. rewind.py shows that."""
    found = consumer.committed(partitions, timeout=30) if partitions else []
    for tp in found:
        if tp.error:
            raise KafkaException(tp.error)
    assign = consumer.incremental_assign if protocol == "consumer" else consumer.assign
    # With OFFSET_BEGINNING instead of 0, a late answer to ListOffsets could rewind the next assignment.
    assign([TopicPartition(tp.topic, tp.partition, max(tp.offset, 0)) for tp in found])


def insist(call, *args):
    """Calls again after an error that passes by itself, as librdkafka's manual demands."""
    while True:
        try:
            return call(*args)
        except KafkaException as e:
            if not e.args[0].retriable():
                raise


def main():
    signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
    bootstrap, source, target, path, program, start, protocol = sys.argv[1:]
    with open(path, "w", buffering=1) as out:
        copying = Program(bootstrap, source, target, out, int(program), int(start), protocol)
        while not stopping:
            try:
                copying.run()
            except KafkaException as e:
                copying.tell("error", "the program starts again: %s" % e.args[0])
            except KafkaError as e:  # `poll` raises the error of `committed` in `take_over` without its KafkaException
                if e.code() not in COORDINATOR_MOVED:
                    raise
                copying.tell("error", "the program starts again: %s" % e)
        out.write("end\n")


if __name__ == "__main__":
    main()
