#!/usr/bin/env python3
"""Lane `balance`: one of three brokers gets 80 % of the traffic, and a fourth joins. The balancer has its default settings.

The brokers' own counters of bytes must end within a fifth of each other, and then nothing may move. No client sees an error, and
the busiest partition stays where a person has put it. Takes a quarter of an hour, with little CPU. Needs confluent-kafka.
"""
import time
from collections import Counter
from typing import Any, NamedTuple

from brokers import Cluster, free_ports, main, say
from confluent_kafka import KafkaError, Message
from containers import expect, wait_for
from pipeline import tool
from scraped import expose_metrics, samples
from storage_site import QUIET, log_of
from topics import SECONDS, consumer, create, producer

Partition = tuple[str, int]
MANUAL = ("manual", 0)
RECORD_BYTES = 1000
# A round of the load takes at least a second.
CALM_ROUNDS = 90
SETTLING_ROUNDS_MAX = 1200
# As long as the mean of a rate, so that a balancer that swings shows.
WATCHED_ROUNDS = 300


class Place(NamedTuple):
    leader: int
    replicas: list[int]


class Load:
    """A producer, and a group that must get each record once and in order."""

    def __init__(self, cluster: Cluster) -> None:
        self.errors: list[Any] = []
        self.sent, self.read = Counter[Partition](), Counter[Partition]()
        self.writer = producer(cluster, {"error_cb": self.errors.append, "linger.ms": 100})
        # The consumer's own requests count as received bytes, so it sends few.
        self.reader = consumer(cluster, "readers", {"error_cb": self.errors.append, "auto.offset.reset": "earliest", "enable.auto.commit": True,
                                                    "fetch.wait.max.ms": 500, "fetch.min.bytes": 500_000})
        self.reader.subscribe(["skewed", "manual"])
        self.records_per_round = {at: 35 if place.replicas[0] == 1 else 5 for at, place in self.places().items() if at[0] == "skewed"}
        self.records_per_round[MANUAL] = 50

    def places(self) -> dict[Partition, Place]:
        """Also of the internal topics."""
        topics = self.reader.list_topics(timeout=SECONDS).topics
        return {(name, it.id): Place(it.leader, it.replicas) for name, topic in topics.items() for it in topic.partitions.values()}

    def on_delivery(self, error: KafkaError | None, _: Message) -> None:
        if error:
            self.errors.append(error)

    def has_read_all(self) -> bool:
        for message in self.reader.consume(10_000, 0.05):
            expect(not message.error(), f"the consumer gets {message.error()}")
            at, number = (message.topic(), message.partition()), int(message.value())
            expect(number == self.read[at], f"the consumer gets record {number} of {at} in place of {self.read[at]}")
            self.read[at] += 1
        expect(not self.errors, f"the clients see errors: {self.errors[:5]}")
        return self.read == self.sent

    def round(self) -> None:
        end = time.monotonic() + 1
        for at, count in self.records_per_round.items():
            for number in range(self.sent[at], self.sent[at] + count):
                self.writer.produce(at[0], str(number).ljust(RECORD_BYTES), partition=at[1], on_delivery=self.on_delivery)
            self.sent[at] += count
        expect(self.writer.flush(SECONDS) == 0, "the producer is stuck")
        self.has_read_all()
        time.sleep(max(0, end - time.monotonic()))

    def leaders_records(self, cluster: Cluster, places: dict[Partition, Place]) -> list[float]:
        return [sum(count for at, count in self.records_per_round.items() if places[at].leader == broker.node) for broker in cluster.brokers]


def counters(cluster: Cluster, load: Load) -> dict[str, list[float]]:
    wait_for("the consumer", load.has_read_all)
    return {kind: [samples(broker, f"ottla_{kind}_bytes_total")[0] for broker in cluster.brokers] for kind in ("received", "sent")}


def shares_since(before: dict[str, list[float]], cluster: Cluster, load: Load) -> list[list[float]]:
    """Each broker's percentage of the bytes from clients, and of those to clients."""
    shares = []
    for kind, counts in counters(cluster, load).items():
        grown = [new - old for new, old in zip(counts, before[kind], strict=True)]
        shares.append([round(100 * count / sum(grown), 1) for count in grown])
        say(f"the brokers have {kind} {shares[-1]} % of the bytes")
    return shares


def is_even(amounts: list[float]) -> bool:
    return 5 * max(amounts) <= 6 * min(amounts)


def settle(cluster: Cluster, load: Load) -> dict[Partition, Place]:
    places, changed = load.places(), 0
    for number in range(SETTLING_ROUNDS_MAX):
        load.round()
        if (now := load.places()) != places:
            places, changed = now, number
            say(f"round {number}: the leaders get {load.leaders_records(cluster, places)} records")
        expect(places[MANUAL].replicas == [1, 2, 3], f"the partition that a person has assigned is now at {places[MANUAL]}")
        if is_settled := number - changed >= CALM_ROUNDS and is_even(load.leaders_records(cluster, places)):
            break
    expect(is_settled, f"the brokers are not even and at rest:\n{reasons(cluster)}")
    return places


def reasons(cluster: Cluster) -> str:
    return "\n".join([line for broker in cluster.brokers for line in log_of(broker).splitlines() if "% of the" in line][-8:])


def balance(cluster: Cluster, load: Load) -> None:
    before = counters(cluster, load)
    for _ in range(15):
        load.round()
    expect(all(shares[0] > 75 for shares in shares_since(before, cluster, load)), "broker 1 does not begin with most of the traffic")
    port = free_ports(1)[0]
    settings = [line for line in QUIET if "metrics" not in line]
    cluster.join(4, [*settings, f"ottla.metrics.listener=127.0.0.1:{port}"]).ports["metrics"] = port
    settled, before = settle(cluster, load), counters(cluster, load)
    say(f"at rest; the brokers have {sorted(Counter(node for place in settled.values() for node in place.replicas).items())} replicas")
    for number in range(WATCHED_ROUNDS):
        load.round()
        moved = {at: (settled[at].replicas, place.replicas) for at, place in load.places().items() if place.replicas != settled[at].replicas}
        expect(not moved, f"after {CALM_ROUNDS + number} calm rounds, these partitions move: {moved}\n{reasons(cluster)}")
    expect(all(map(is_even, shares_since(before, cluster, load))), "the brokers differ by more than a fifth")
    say(f"nothing has moved in {CALM_ROUNDS + WATCHED_ROUNDS} rounds; the group has read all {load.read.total()} records, without an error")


def lane() -> None:
    with expose_metrics(Cluster(3, QUIET)) as cluster:
        tool(cluster, "cluster wait --brokers 3 --patience-ms 120000")
        tool(cluster, "kafka-topics --create --topic manual --replica-assignment 1:2:3")
        create(cluster, "skewed", "--partitions 30")
        load = Load(cluster)
        with load.reader:
            balance(cluster, load)


if __name__ == "__main__":
    main(lane)
