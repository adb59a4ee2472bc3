"""A topic and a share group of the same name, for the lanes. Ottla's tools manage both, also in a cluster of Kafka."""
import json
import subprocess
import time
from collections.abc import Callable
from typing import Any

from brokers import Broker, Cluster, LaneFailed, binary

PATIENCE_SECONDS = 120


def until(what: str, is_so: Callable[[], Any], pause: float = 0.2) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not is_so():
        if time.monotonic() > deadline:
            raise LaneFailed(f"still not true after {PATIENCE_SECONDS} s: {what}")
        time.sleep(pause)


class Queue:
    """The group starts at the earliest offset. The topic has a replica on each broker."""

    def __init__(self, cluster: Cluster, name: str, partitions: int) -> None:
        self.cluster, self.name = cluster, name
        self.ottla(f"topic create {name} --partitions {partitions} --replication-factor {len(cluster.brokers)}")
        self.configure("share.auto.offset.reset=earliest")

    def ottla(self, words: str, stdin: str = "") -> str:
        argv = [binary(), *words.split(), "--bootstrap-server", self.cluster.bootstrap]
        done = subprocess.run(argv, input=stdin, capture_output=True, text=True, timeout=PATIENCE_SECONDS, check=False)
        if done.returncode != 0:
            raise LaneFailed(f"ottla {words}: {done.stdout}{done.stderr}")
        return done.stdout

    def configure(self, *settings: str) -> None:
        self.ottla(f"kafka-configs --alter --entity-type groups --entity-name {self.name} --add-config {','.join(settings)}")

    def describe(self, section: str) -> list[dict[str, Any]]:
        """The group's `members` or `partitions`; none before its first member."""
        try:
            return json.loads(self.ottla(f"group describe {self.name} --output json"))[section]
        except LaneFailed as error:
            if "does not exist" in str(error):
                return []
            raise

    def is_done(self) -> bool:
        return {partition["lag"] for partition in self.describe("partitions")} == {0}

    def leader(self) -> Broker:
        """The leader of partition 0."""
        return self.cluster.brokers[json.loads(self.ottla(f"topic describe {self.name} --output json"))["partitions"][0]["leader"] - 1]
