#!/usr/bin/env python3
"""Checks the schema registry against the recordings of another registry, and with Confluent's serializers.

    schemas.py                  all parts
    schemas.py answers topic    only these

- `answers`: three brokers answer the questions of tests/golden/registry, and write the recorded keys to `_schemas`.
- `topic`: a broker serves the recorded `_schemas` with the same ids.
- `serializers`: Python, Go and JavaScript register Avro, Protobuf and JSON Schema, and read each other's records.

If Go or JavaScript can't be installed, the lane says so and runs without it.
"""
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from brokers import Cluster, LaneFailed, free_ports, main, say, wait_registered
from schemas_golden import answers_and_records, recorded_topic
from schemas_serializers import INSTALLS, every_pairing
from catalogue import Missing # schemas_serializers adds its folder to the path

PARTS = ("answers", "topic", "serializers")


@contextmanager
def registries(count):
    """A new cluster, and the address of each broker's registry."""
    cluster = Cluster(count)
    taken = {port for broker in cluster.brokers for port in (broker.port, broker.peer_port)}
    ports = [port for port in free_ports(3 * count) if port not in taken][:count]
    for broker, port in zip(cluster.brokers, ports):
        broker.set("ottla.registry.listener=127.0.0.1:%d" % port)
    with cluster:
        if count > 1:
            wait_registered(cluster.bootstrap)
        yield cluster, ["http://127.0.0.1:%d" % port for port in ports]
        for broker in cluster.brokers:
            if broker.process.poll() is not None:
                raise LaneFailed("broker %d did not survive:\n%s" % (broker.node, broker.tail()))


def serializers(installing):
    programs, missing = {}, []
    for language, installed in installing.items():
        try:
            programs[language] = installed.result()
        except Missing as reason:
            missing.append("%s (%s)" % (language, reason))
    if missing:
        say("not everything was tried: the serializers of %s" % "; ".join(missing))
    # Python carries the records of all languages.
    if "python" in programs:
        with registries(3) as (cluster, urls):
            every_pairing(cluster, urls, programs)


def lane():
    parts = sys.argv[1:] or PARTS
    if not set(parts) <= set(PARTS):
        sys.exit(__doc__)
    # The installations need the processor, while the first two parts mostly wait.
    with ThreadPoolExecutor() as pool:
        installing = {install.__name__: pool.submit(install) for install in INSTALLS if "serializers" in parts}
        if "answers" in parts:
            with registries(3) as (cluster, urls):
                answers_and_records(cluster, urls)
        if "topic" in parts:
            with registries(1) as (cluster, urls):
                recorded_topic(cluster, urls)
        if "serializers" in parts:
            serializers(installing)


if __name__ == "__main__":
    main(lane)
