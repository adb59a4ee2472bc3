#!/usr/bin/env python3
"""Writes backups and tiered objects for `tests/golden/folders/`, which every later release has to read (`bin/tests/golden_store.rs`).

    OTTLA=BINARY_OF_THE_RELEASE target/ci/venv/bin/python tests/lanes/golden_store.py COMMIT_OF_THE_RELEASE

The archive has two folders: `store` with the objects, and `data` of the broker that wrote them. Never replace an existing archive.
"""
import os
import subprocess
import sys

from brokers import ROOT, Cluster, main
from containers import wait_for
from pipeline import tool
from secured import AUTHORIZER
from topics import TIERED, Transactions, commit, create, offset, produce, values, wait_until_remote

SETTINGS = ["offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "log.retention.ms=-1", "log.cleaner.backoff.ms=100",
            "remote.log.storage.system.enable=true", "remote.log.manager.task.interval.ms=100", *AUTHORIZER]


def add_history(cluster: Cluster) -> None:
    """An aborted transaction spans three remote segments, and its producer then commits another one."""
    create(cluster, "history", TIERED)
    till = Transactions(cluster, "history", "archive")
    till.begin(["a"]).commit()
    wait_for("the marker", lambda: offset(cluster, "history") == 2)
    # Each large record begins a segment.
    large = "." * 600_000
    till.begin([f"aborted{large}"])
    produce(cluster, "history", [f"b{large}"])
    till.add([f"aborted{large}"]).abort()
    till.begin(["c"]).commit()
    wait_for("the markers", lambda: offset(cluster, "history") == 8)
    wait_until_remote(cluster, "history")


def fill(cluster: Cluster) -> None:
    back_up = f"backup create --to {cluster.folder}/store"
    add_history(cluster)
    create(cluster, "prices", "--config cleanup.policy=compact --config max.compaction.lag.ms=1")
    produce(cluster, "prices", ["tea:1", "milk:2", "rum:3", "tea:4", "rum:NULL"], "--key-separator : --null-marker NULL --batch 1")
    wait_for("a compaction", lambda: values(cluster, "prices") == ["2", "4", None])
    tool(cluster, "user create alice --password-file -", "alice-pw\n")
    tool(cluster, "acl allow alice --consumer --topic orders --group billing")
    create(cluster, "orders")
    till = Transactions(cluster, "orders", "till")
    till.begin(["a", "b"]).commit()
    till.begin(["aborted"]).abort()
    # This transaction is open in the first backup, and committed in the second.
    till.begin(["c"])
    commit(cluster, "billing", "orders", 1)
    tool(cluster, back_up)
    till.commit()
    till.begin(["open"])
    produce(cluster, "orders", ["d"])
    commit(cluster, "billing", "orders", 2)
    tool(cluster, back_up)
    till.abort()


def write() -> None:
    cluster = Cluster(1, SETTINGS)
    os.mkdir(f"{cluster.folder}/store")
    cluster.brokers[0].set(f"ottla.remote.storage={cluster.folder}/store")
    with cluster:
        tool(cluster, "cluster wait")
        fill(cluster)
        cluster.brokers[0].stop()
        with open(f"{ROOT}/tests/golden/folders/store-of-{sys.argv[1]}.tar.gz", "xb") as out:
            subprocess.run(["tar", "cz", "--owner=0", "--group=0", "--transform=s/^data-1/data/", "-C", cluster.folder, "data-1", "store"],
                           stdout=out, check=True)


if __name__ == "__main__":
    main(write)
