#!/usr/bin/env python3
"""Writes a data folder for `tests/golden/folders/`, which every later release has to open (`bin/tests/golden_folders.rs`).

    cargo build --release -p ottla && python3 tests/lanes/golden_folder.py LEVEL

Run it once for each new level of ottla.version, after you have added the new formats here. Never replace the folder of a release.
From level 5 on, the archive has two folders: `data`, and `store` with the objects of tiered storage and of a backup.
"""
import glob
import os
import subprocess
import sys
import time
from collections.abc import Callable

from brokers import ROOT, Broker, Cluster, binary, main
from tools import wait_until

sys.path.insert(0, os.path.join(ROOT, "tests", "golden", "probe"))
from streams_client import Application, Member, StreamsProbe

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
    wait_until("prices is compacted", lambda: has_file(cluster.brokers[0], "prices-0.*/*.archive.log"))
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
    if level >= 5:
        add_groups(cluster.brokers[0], ottla)
        add_objects(cluster.brokers[0], ottla)
    if level >= 6:
        ottla("kafka-topics --create --topic pinned --replica-assignment 1")
        ottla("topic create failed --partitions 1 --config errors.deadletterqueue.group.enable=true")
        ottla("kafka-configs --alter --entity-type groups --entity-name menders --add-config share.auto.offset.reset=earliest,"
              "errors.deadletterqueue.topic.name=failed,errors.deadletterqueue.copy.record.enable=true")
    time.sleep(2)
    if level >= 4:
        crash_with_journal(cluster.brokers[0], ottla)


def has_file(broker: Broker, pattern: str) -> bool:
    return bool(glob.glob(os.path.join(broker.data, pattern)))


def add_groups(broker: Broker, ottla: Callable[..., None]) -> None:
    """Leaves a share group with records in each state, and a streams group with an active task and a standby."""
    ottla("topic create jobs --partitions 1")
    ottla("produce jobs", "accepted\nrejected\nreleased\nwaiting\n")
    ottla("kafka-configs --alter --entity-type groups --entity-name workers --add-config share.auto.offset.reset=earliest")
    for verdict in ("", "--reject", "--release"):
        ottla("kafka-console-share-consumer --topic jobs --group workers --max-messages 1 " + verdict)
    probe = StreamsProbe(broker.host, broker.port)
    probe.prefix = ""
    application = Application(probe, "words", 1, num_standby_replicas=1)
    for member in [Member(application, name) for name in "ab"] * 3:
        member.report()


def add_objects(broker: Broker, ottla: Callable[..., None]) -> None:
    """Leaves a record that only the remote store has, a backup, and an imported topic with a gap."""
    ottla("topic create history --partitions 1 --config remote.storage.enable=true --config segment.ms=100 --config local.retention.bytes=1")
    for value in ("old", "new"):
        ottla("produce history", value + "\n")
        time.sleep(0.5)
    wait_until("a segment has left the disk", lambda: not has_file(broker, "history-0.*/%020d.*.log" % 0))
    ottla("topic create stock --partitions 1 --config cleanup.policy=compact")
    ottla("produce stock --key-separator : --batch 1", "milk:1\ntea:2\ntea:3\n")
    ottla("config set --topic stock segment.ms=100")
    wait_until("stock is compacted", lambda: has_file(broker, "stock-0.*/*.archive.log"))
    ottla(f"backup create --to {broker.folder}/store")
    ottla(f"backup restore --from {broker.folder}/store --topic stock --as imported --config cleanup.policy=delete")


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
    cluster = Cluster(1, settings)
    contents = ["-C", cluster.brokers[0].data, "."]
    if level >= 5:
        os.mkdir(f"{cluster.folder}/store")
        cluster.brokers[0].set("remote.log.storage.system.enable=true", f"ottla.remote.storage={cluster.folder}/store",
                               "remote.log.manager.task.interval.ms=100")
        contents = ["--transform=s/^data-1/data/", "-C", cluster.folder, "data-1", "store"]
    with cluster:
        fill(cluster, level)
        cluster.brokers[0].kill()
        with open(os.path.join(ROOT, "tests", "golden", "folders", "level-%d.tar.gz" % level), "xb") as out:
            subprocess.run(["tar", "cz", "--owner=0", "--group=0", *contents], stdout=out, check=True)


if __name__ == "__main__":
    main(write)
