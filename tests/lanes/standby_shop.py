"""The applications of the lane `standby`, as a program: standby_shop.py ADDRESSES NAME

They log in as the user `shop`, and print a line for each thing that they have done. A line of input stops the sales, and the
input's end stops the rest. Any error ends the program.
"""
import os
import sys
import threading
import time
import traceback
from typing import Any

from backup import SCRAM
from confluent_kafka import AcknowledgeType, Consumer, KafkaException, Message, Producer, ShareConsumer, TopicPartition
from topics import SECONDS

SALES_MAX = 5000
# Each sale is one transaction with its name in all of these.
SALE = [("orders", 0), ("orders", 1), ("orders", 2), ("payments", 0)]


def tell(kind: str, text: str) -> None:
    os.write(1, f"{kind} {text}\n".encode())


def describe(order: Message) -> str:
    if order.error():
        raise KafkaException(order.error())
    return f"{order.partition()}:{order.offset()}:{order.value().decode()}"


class Shop:
    def __init__(self, addresses: str, name: str) -> None:
        self.name, self.sold_out, self.closed = name, threading.Event(), threading.Event()
        self.login: dict[str, Any] = {"bootstrap.servers": addresses, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": SCRAM,
                                      "sasl.username": "shop", "sasl.password": "shop-pw", "log_level": 0}

    def transactional(self, name: str) -> Producer:
        writer = Producer({**self.login, "transactional.id": name, "transaction.timeout.ms": 30_000})
        writer.init_transactions(SECONDS)
        writer.list_topics(timeout=SECONDS)
        return writer

    def member(self, group: str) -> Consumer:
        reader = Consumer({**self.login, "group.id": group, "enable.auto.commit": False, "auto.offset.reset": "earliest"})
        reader.subscribe(["orders"])
        return reader

    def sell(self) -> None:
        writer, plain = self.transactional("sales"), Producer({**self.login, "enable.idempotence": True})
        for number in range(SALES_MAX):
            name = "aborted" if number % 7 == 3 else f"{self.name}-{number}"
            writer.begin_transaction()
            for topic, partition in SALE:
                writer.produce(topic, name, self.name, partition)
                writer.flush()
            if name == "aborted":
                writer.abort_transaction()
                continue
            writer.commit_transaction()
            tell("sold", f"{name} {time.time_ns() // 1_000_000}")
            plain.produce("jobs", name, partition=number % 2)
            plain.flush()
            if self.sold_out.wait(0.1):
                break
        tell("stopped", "sales")

    def bill(self) -> None:
        """Writes an invoice for each order, in a transaction with the group's offsets."""
        writer = self.transactional("billing")
        with self.member("billing") as reader:
            while not self.closed.is_set():
                if orders := reader.consume(100, 0.3):
                    writer.begin_transaction()
                    for order in orders:
                        writer.produce("invoices", describe(order))
                    ends = {order.partition(): order.offset() + 1 for order in orders}
                    writer.send_offsets_to_transaction([TopicPartition("orders", *end) for end in ends.items()], reader.consumer_group_metadata())
                    writer.commit_transaction()
                    tell("billed", str(len(orders)))

    def audit(self) -> None:
        with self.member("audit") as reader:
            while not self.closed.is_set():
                if orders := reader.consume(100, 0.3):
                    for order in orders:
                        tell("audited", describe(order))
                    reader.commit(asynchronous=False)

    def work(self) -> None:
        with ShareConsumer({**self.login, "group.id": "jobs", "share.acknowledgement.mode": "explicit"}) as worker:
            worker.subscribe(["jobs"])
            while not self.closed.is_set():
                for job in worker.poll(0.3):
                    tell("worked", describe(job))
                    worker.acknowledge(job, AcknowledgeType.ACCEPT)
                worker.commit_sync()

    def run(self) -> None:
        for application in (self.sell, self.bill, self.audit, self.work):
            threading.Thread(target=application).start()
        sys.stdin.readline()
        self.sold_out.set()
        sys.stdin.read()
        self.closed.set()


def give_up(failure: threading.ExceptHookArgs) -> None:
    traceback.print_exception(failure.exc_value)
    os._exit(1)


if __name__ == "__main__":
    threading.excepthook = give_up
    Shop(*sys.argv[1:]).run()
