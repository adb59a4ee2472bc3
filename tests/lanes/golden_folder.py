#!/usr/bin/env python3
"""Writes a data folder for `tests/golden/folders/`, which every later release has to open (`bin/tests/golden_folders.rs`).

    cargo build --release -p ottla && python3 tests/lanes/golden_folder.py LEVEL

Run it once for each new level of ottla.version, after you have added the new formats here. Never replace an existing folder.
"""
import glob
import os
import subprocess
import sys
import time
from collections.abc import Callable

from brokers import ROOT, Broker, Cluster, LaneFailed, binary, main

SECURED = ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
           "ottla.cluster.secret=the secret of a golden folder"]


def fill(cluster, level):
    def ottla(words, lines=""):
        subprocess.run([binary(), *words.split(), "--bootstrap-server", cluster.bootstrap], input=lines, text=True, check=True, timeout=60)

    ottla("topic create orders --partitions 1")
    ottla("produce orders", "a\nb\n")
    ottla("consume orders --group billing --from-beginning --max-messages 2")
    ottla("produce orders --transactional-id till", "c\n")
    ottla("kafka-topics --create --topic prices --partitions 1 --config cleanup.policy=compact --config segment.ms=100")
    ottla("produce prices --key-separator :", "tea:1\nmilk:2\ntea:3\n")
    deadline = time.monotonic() + 90
    while not glob.glob(os.path.join(cluster.brokers[0].data, "prices-0.*", "*.archive.log")):
        if time.monotonic() > deadline:
            raise LaneFailed("the broker does not compact the topic")
        time.sleep(0.2)
    if level >= 1:
        cluster.join(2, SECURED if level >= 2 else [])
        ottla("cluster drain 1")
        ottla("kafka-configs --alter --entity-type brokers --entity-name 1 --delete-config cordoned.log.dirs")
        ottla("cluster drain 2")
        ottla("cluster unregister 2")
    if level >= 2:
        ottla("user create alice")
        ottla("acl allow alice --producer --topic orders")
        ottla("quota set --user alice --producer-byte-rate 1000")
    if level >= 3:
        # Leaves an archive with only an empty batch.
        ottla("topic create gone --partitions 1 --config cleanup.policy=compact --config segment.ms=100 --config delete.retention.ms=0")
        ottla("produce gone --key-separator : --null-marker NULL", "tea:1\ntea:NULL\n")
    time.sleep(2)
    if level >= 4:
        crash_with_journal(cluster.brokers[0], ottla)


def crash_with_journal(broker: Broker, ottla: Callable[..., None]) -> None:
    """Leaves records that only the journal has, as a power cut does."""
    ottla("topic create spread --partitions 4")
    for value in ("first", "second", "only in the journal"):
        time.sleep(0.5)
        sizes = {path: os.path.getsize(path) for path in glob.glob(os.path.join(broker.data, "spread-*", "*.log"))}
        ottla("produce spread --key-separator :", "".join("%d:%s\n" % (key, value) for key in range(20)))
    broker.kill()
    for path, size in sizes.items():
        os.truncate(path, size)


def write():
    level = int(sys.argv[1])
    settings = ["offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "log.retention.ms=-1", "log.cleaner.backoff.ms=500"]
    if level >= 2:
        settings += SECURED
    if level >= 4:
        settings.append("ottla.journal.bytes=131072")
    with Cluster(1, settings) as cluster:
        fill(cluster, level)
        cluster.brokers[0].kill()
        with open(os.path.join(ROOT, "tests", "golden", "folders", "level-%d.tar.gz" % level), "xb") as out:
            subprocess.run(["tar", "cz", "--owner=0", "--group=0", "-C", cluster.brokers[0].data, "."], stdout=out, check=True)


if __name__ == "__main__":
    main(write)
