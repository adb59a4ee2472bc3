"""A client process of fire.py and groups.py with librdkafka: a producer that numbers its messages, a reader, or a member of a
consumer group.

    fire_client.py produce BOOTSTRAP TOPIC PARTITIONS FILE PRODUCER RATE
    fire_client.py read BOOTSTRAP TOPIC PARTITIONS FILE
    fire_client.py member BOOTSTRAP TOPIC PARTITIONS FILE GROUP

The producer writes a line for each acknowledgement: `partition number offset milliseconds`. The reader writes one for each
message: `partition offset producer number`. The member writes the events of groups_history.py. After SIGTERM the producer waits for
its open requests and writes `sent partition count`. All then write `error text` for each error, and `end`.
"""
import json
import os
import signal
import sys
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

PADDING = b" " + b"x" * 400  # so that segments roll during the run
# `socket.timeout.ms` keeps its default of a minute, longer than any fault. When librdkafka (2.16) gives up a request by itself,
# it may send the next batch to the new leader first. The leader answers OUT_OF_ORDER_SEQUENCE_NUMBER. librdkafka then takes a new
# producer epoch and sends all unanswered batches again, and no broker can recognise these as duplicates.
COMMON = {"reconnect.backoff.max.ms": 500, "topic.metadata.refresh.interval.ms": 2000, "log_level": 2, "socket.connection.setup.timeout.ms": 2000}
# The groups of groups.py: both protocols, and the older one with both kinds of rebalances.
GROUPS = {
    "eager": {"session.timeout.ms": 6000, "heartbeat.interval.ms": 500, "partition.assignment.strategy": "range"},
    "cooperative": {"session.timeout.ms": 6000, "heartbeat.interval.ms": 500, "partition.assignment.strategy": "cooperative-sticky"},
    "kip-848": {"group.protocol": "consumer"},
}
COORDINATOR_MOVED = (KafkaError.NOT_COORDINATOR, KafkaError.COORDINATOR_NOT_AVAILABLE)
RESTARTS_MAX = 3  # of one member, see `is_stuck`
stopping = []


def login():
    """More settings of every client, which secure.py passes through the environment."""
    return json.loads(os.environ.get("FIRE_SETTINGS", "{}"))


def message_of(value):
    producer, number = value.split()[:2]
    return int(producer), int(number)


def produce(bootstrap, topic, partitions, out, producer, rate):
    """Sends 0, 1, 2 … to each partition at a steady rate, as an idempotent producer with five requests in flight."""
    errors = []

    def delivered(error, message):
        if error is not None:
            errors.append(str(error))
        else:
            # Apache Kafka sometimes acknowledges a repeated batch without its offset.
            offset = -1 if message.offset() is None else message.offset()
            out.write("%d %d %d %d %d\n" % (message.partition(), message_of(message.value())[1], offset, time.monotonic() * 1000,
                                            (message.latency() or 0) * 1e6))

    client = Producer(dict(COMMON, **login(), **{
        "bootstrap.servers": bootstrap, "acks": "all", "enable.idempotence": True, "retries": 1000000, "retry.backoff.ms": 50,
        "retry.backoff.max.ms": 500, "message.timeout.ms": 120000, "request.timeout.ms": 5000, "linger.ms": 5,
        "max.in.flight.requests.per.connection": 5, "error_cb": lambda e: e.fatal() and errors.append(str(e))}))
    sent = [0] * partitions
    turn, due = producer, time.monotonic()
    while not stopping:
        partition = turn % partitions
        try:
            client.produce(topic, value=b"%d %d" % (producer, sent[partition]) + PADDING, partition=partition, on_delivery=delivered)
            sent[partition] += 1
            turn += 1
        except BufferError:
            pass
        due = max(due + 1.0 / rate, time.monotonic() - 1)
        while client.poll(max(0.0, due - time.monotonic())) and due > time.monotonic():
            pass
    unanswered = client.flush(130)
    if unanswered:
        errors.append("the brokers never answered %d messages" % unanswered)
    for partition, count in enumerate(sent):
        out.write("sent %d %d\n" % (partition, count))
    for error in errors[:20]:
        out.write("error %s\n" % error)


def read(bootstrap, topic, partitions, out):
    """Reads all partitions from their start until SIGTERM. OFFSET_OUT_OF_RANGE is an error here (`auto.offset.reset`)."""
    client = Consumer(dict(COMMON, **login(), **{
        "bootstrap.servers": bootstrap, "group.id": "fire-reader", "enable.auto.commit": False, "auto.offset.reset": "error"}))
    client.assign([TopicPartition(topic, p, 0) for p in range(partitions)])
    while not stopping:
        for m in client.consume(1000, timeout=0.2):
            if m.error() is None:
                out.write("%d %d %d %d\n" % ((m.partition(), m.offset()) + message_of(m.value())))
            else:
                out.write("error %s\n" % m.error())
    client.close()


def is_stuck(error):
    """Whether this error of `poll` says that an OffsetFetch missed the coordinator. librdkafka (2.16) does not retry that request,
    and never reads the new partitions (its issue 5586). The application needs a new consumer."""
    return error.code() in COORDINATOR_MOVED and error.str().startswith("Failed to fetch committed offsets")


def member(bootstrap, topic, partitions, out, group):
    """Reads as a member of a group until SIGTERM, and commits what it has read every 100 ms and before it gives partitions away."""
    uncommitted = {}

    def now():
        return time.monotonic() * 1000

    def commit():
        """A commit that fails may have happened or not. The next owner then reads the messages again."""
        offsets, begin = dict(uncommitted), now()
        uncommitted.clear()
        try:
            done = client.commit(offsets=[TopicPartition(topic, p, offset) for p, offset in offsets.items()], asynchronous=False)
        except KafkaException:
            return
        out.write("committed %d %d %s\n" % (begin, now(), " ".join("%d %d" % (tp.partition, tp.offset) for tp in done if tp.error is None)))

    def changed(what):
        def write(_, moved):
            if what == "revoked" and uncommitted:
                commit()
            for tp in moved:
                uncommitted.pop(tp.partition, None)
            out.write("%s %d %s\n" % ("assigned" if what == "assigned" else "revoked", now(), " ".join(str(tp.partition) for tp in moved)))
        return write

    def join():
        consumer = Consumer(dict(COMMON, **GROUPS[group], **{
            "bootstrap.servers": bootstrap, "group.id": group, "enable.auto.commit": False, "auto.offset.reset": "earliest"}))
        consumer.subscribe([topic], on_assign=changed("assigned"), on_revoke=changed("revoked"), on_lost=changed("lost"))
        return consumer

    client, due, restarts = join(), 0, 0
    while not stopping:
        m = client.poll(0.1)
        if m is not None and m.error() is None:
            out.write("read %d %d %d %d %d\n" % ((now(), m.partition(), m.offset()) + message_of(m.value())))
            uncommitted[m.partition()] = m.offset() + 1
        elif m is not None and is_stuck(m.error()):
            restarts += 1
            if restarts > RESTARTS_MAX:
                out.write("error a member needs more than %d restarts: %s\n" % (RESTARTS_MAX, m.error()))
            client.close()
            uncommitted.clear()
            out.write("restarted %d\n" % now())
            client = join()
        elif m is not None:
            out.write("error %s\n" % m.error())
        if uncommitted and now() > due:
            commit()
            due = now() + 100
    client.close()


def main():
    signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
    what, bootstrap, topic, partitions, path = sys.argv[1:6]
    more = [int(word) if word.isdigit() else word for word in sys.argv[6:]]
    with open(path, "w", buffering=1) as out:
        {"produce": produce, "read": read, "member": member}[what](bootstrap, topic, int(partitions), out, *more)
        out.write("end\n")


if __name__ == "__main__":
    main()
