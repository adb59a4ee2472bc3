"""Performs the commands of `jepsen` with librdkafka. Worker.java does the same with Kafka's Java client.

A command is a line `SESSION VERB WORD…` on standard input. Its answer is `SESSION ok WORD…` or `SESSION error TEXT`. A session has one
producer, one consumer and one admin client at most, and one command at a time. This process serves one session; the JVM serves many.
A worker decides nothing and repeats nothing. No command takes much longer than PATIENCE. `T:P` is a topic and a partition.

    producer|consumer|admin NAME=VALUE…   creates that client
    send BYTES T:P:VALUE…                 sends all at once -> an offset or `-` for each, maybe `new-epoch`, maybe `#` and an error
    init | begin | end commit|abort       transactions
    offsets T:P:OFFSET…                   adds the consumer's offsets to the transaction
    assign T:P:OFFSET…                    -1 is the start of the log
    subscribe T…
    poll MILLISECONDS                     -> T:P:OFFSET:VALUE for each record, and T:P for each partition that came or went
    commit T:P:OFFSET…                    -> the member's generation, unless a partition came or went since its last poll
    committed|earliest|latest T:P…        -> an offset for each; -1 is none
    leave                                 closes the consumer in order
    create T PARTITIONS REPLICAS NAME=VALUE… | delete T | delete-records T:P:OFFSET
    move T:P BROKER…                      only Java; without brokers, it cancels the move
    drop                                  only Java, no answer: ends the session as a crash would
"""
import logging
import os
import struct
import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

PATIENCE = 10
POLL_RECORDS_MAX = 500


def settings(words):
    return dict(word.split("=", 1) for word in words)


def places(words):
    return [TopicPartition(topic, *map(int, numbers)) for topic, *numbers in (word.split(":") for word in words)]


def checked(partitions):
    for partition in partitions:
        if partition.error:
            raise KafkaException(partition.error)
    return partitions


def value_of(message):
    """A damaged record becomes a value that no producer sends."""
    word = (message.value() or b"").split(b" ")[0]
    return int(word) if word.isdigit() else 0


def generation_of(consumer: Consumer) -> int:
    """Only the serialised metadata of the group shows the generation."""
    magic, generation = struct.unpack_from("=7si", consumer.consumer_group_metadata())
    if magic != b"CGMDv2:":
        raise ValueError(f"the group's metadata has the unknown format {magic!r}")
    return generation


class Session(logging.Handler):
    def __init__(self):
        super().__init__()
        self.producer = self.consumer = self.admin = None
        self.has_new_epoch = False
        self.moved = []

    def emit(self, record):
        """Only librdkafka's log shows that it sends unanswered batches again under another epoch."""
        text = record.getMessage()
        is_drain = "Beginning partition drain" in text
        self.has_new_epoch |= is_drain
        if is_drain or record.levelno > logging.DEBUG:
            print(text, file=sys.stderr)

    def do_producer(self, *words):
        log = logging.Logger("producer", logging.DEBUG)
        log.addHandler(self)
        self.producer = Producer(dict(settings(words), logger=log))

    def do_consumer(self, *words):
        self.consumer = Consumer(settings(words))

    def do_admin(self, *words):
        self.admin = AdminClient(settings(words))

    def do_send(self, size, *words):
        offsets, errors = ["-"] * len(words), []
        self.producer.poll(0)
        self.has_new_epoch = False

        def on_delivery(number):
            def delivered(error, message):
                if error is None and message.offset() is not None and message.offset() >= 0:
                    offsets[number] = message.offset()
                else:
                    errors.append(error or "the acknowledgement has no offset")
            return delivered

        try:
            for number, (topic, partition, value) in enumerate(word.split(":") for word in words):
                self.producer.produce(topic, value.ljust(int(size)), value, int(partition), on_delivery(number))
            if self.producer.flush(PATIENCE):
                errors.append("no acknowledgement within %d s" % PATIENCE)
        except (KafkaException, SystemError) as e:  # a fatal error during a line of the log becomes a SystemError
            errors.append(e)
        return offsets + ["new-epoch"] * self.has_new_epoch + (["#", errors[0]] if errors else [])

    def do_init(self):
        self.producer.init_transactions(PATIENCE)

    def do_begin(self):
        self.producer.begin_transaction()

    def do_end(self, how):
        {"commit": self.producer.commit_transaction, "abort": self.producer.abort_transaction}[how](PATIENCE)

    def do_offsets(self, *words):
        self.producer.send_offsets_to_transaction(places(words), self.consumer.consumer_group_metadata(), PATIENCE)

    def do_assign(self, *words):
        # Not OFFSET_BEGINNING: if the answer to its ListOffsets comes after the next `assign`, librdkafka asks again half a second
        # later and rewinds. If offset 0 is deleted, `auto.offset.reset` finds the start.
        self.consumer.assign([TopicPartition(p.topic, p.partition, max(p.offset, 0)) for p in places(words)])

    def do_subscribe(self, *topics):
        def note(_, partitions):
            self.moved += ["%s:%d" % (p.topic, p.partition) for p in partitions]
        self.consumer.subscribe(list(topics), on_assign=note, on_revoke=note, on_lost=note)

    def do_poll(self, milliseconds):
        records = []
        for turn in range(POLL_RECORDS_MAX):
            message = self.consumer.poll(0 if turn else int(milliseconds) / 1000)
            if message is None:
                break
            if message.error() is None:
                records.append("%s:%d:%d:%d" % (message.topic(), message.partition(), message.offset(), value_of(message)))
            elif message.error().fatal():
                raise KafkaException(message.error())
            else:
                print(message.error(), file=sys.stderr)
        moved, self.moved = self.moved, []
        return records + moved

    def do_commit(self, *words):
        generation = generation_of(self.consumer)
        checked(self.consumer.commit(offsets=places(words), asynchronous=False))
        return [] if self.moved else [generation]

    def do_committed(self, *words):
        found = {(p.topic, p.partition): p.offset for p in checked(self.consumer.committed(places(words), PATIENCE))}
        return [max(found[p.topic, p.partition], -1) for p in places(words)]

    def do_earliest(self, *words):
        return [self.consumer.get_watermark_offsets(p, PATIENCE)[0] for p in places(words)]

    def do_latest(self, *words):
        return [self.consumer.get_watermark_offsets(p, PATIENCE)[1] for p in places(words)]

    def do_leave(self):
        self.consumer.close()

    def do_create(self, topic, partitions, replicas, *words):
        new = NewTopic(topic, int(partitions), int(replicas), config=settings(words))
        self.admin.create_topics([new], request_timeout=PATIENCE)[topic].result()

    def do_delete(self, topic):
        self.admin.delete_topics([topic], request_timeout=PATIENCE)[topic].result()

    def do_delete_records(self, word):
        for future in self.admin.delete_records(places([word]), request_timeout=PATIENCE).values():
            future.result()


def main():
    session = Session()
    for line in sys.stdin:
        number, verb, *words = line.split()
        try:
            answer = ["ok"] + (getattr(session, "do_" + verb.replace("-", "_"))(*words) or [])
        except Exception as e:  # `jepsen` decides what an error means
            answer = ["error", repr(e.__cause__ or e)]
        print(number, " ".join(map(str, answer)).replace("\n", " "), flush=True)
    os._exit(0)


if __name__ == "__main__":
    main()
