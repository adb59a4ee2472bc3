"""A worker of a share group with librdkafka. README.md describes its jobs and its output."""
import select
import sys
import time

from confluent_kafka import AcknowledgeType, KafkaException, Message, ShareConsumer

TYPES = {"r": AcknowledgeType.RELEASE, "x": AcknowledgeType.REJECT}


def note(event: str, job: Message) -> None:
    sys.stdout.write(f"{time.time_ns() // 1000} {event} {job.value().decode().split()[0]} {job.delivery_count()}\n")
    sys.stdout.flush()


def work(consumer: ShareConsumer) -> None:
    jobs = list(consumer.poll(0.2))
    for job in jobs:
        if job.error():
            sys.exit(f"a record has an error: {job.error()}")
        note("got", job)
    for job in jobs:
        step = job.value().decode().split()[1][:job.delivery_count()][-1]
        if step == "s":
            time.sleep(3)
        kind = TYPES.get(step, AcknowledgeType.ACCEPT)
        note(kind.name.lower(), job)
        consumer.acknowledge(job, kind)
    if jobs:
        confirmed = {at.partition for at, error in consumer.commit_sync(10).items() if error is None}
        for job in jobs:
            if job.partition() in confirmed:
                note("confirmed", job)


def main(bootstrap: str, group: str, topic: str) -> None:
    settings = {"bootstrap.servers": bootstrap, "group.id": group, "share.acknowledgement.mode": "explicit", "max.poll.records": 20,
                "socket.timeout.ms": 5000, "reconnect.backoff.max.ms": 1000}
    with ShareConsumer(settings) as consumer:
        consumer.subscribe([topic])
        while not select.select([sys.stdin], [], [], 0)[0]:
            try:
                work(consumer)
            except KafkaException as error:
                print(error, file=sys.stderr)
                time.sleep(0.2)


if __name__ == "__main__":
    main(*sys.argv[1:])
