"""Runs and judges the Java applications of `applications/Pipeline.java`, for the lanes `backup` and `adopt`."""
import json
import subprocess
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import kafkatools  # noqa: F401 - it tells Python where `catalogue` is
from brokers import ROOT, Cluster, LaneSkipped, binary
from catalogue import Missing, java_program
from containers import call, expect, wait_for

PATIENCE = 300
PARTITIONS = 3
SMALL = ["offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2", "transaction.state.log.min.isr=1",
         "group.initial.rebalance.delay.ms=0", "log.cleaner.backoff.ms=500", "share.coordinator.state.topic.num.partitions=1",
         "share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1"]


def java(name: str, *sources: str) -> list[str]:
    """The command line of a program with Kafka Streams and MirrorMaker 2."""
    try:
        return list(java_program(name, list(sources), f"{ROOT}/jepsen/ecosystem/pom.xml"))
    except Missing as missing:
        raise LaneSkipped(str(missing)) from missing


def command(cluster: Cluster, line: str) -> list[str]:
    return [binary(), *line.split(), "--bootstrap-server", cluster.bootstrap]


def tool(cluster: Cluster, line: str, feed: str = "", *, fails: bool = False) -> str:
    return str(call(*command(cluster, line), feed=feed, fails=fails, seconds=3600))


@contextmanager
def running(argv: list[str], output: Path) -> Iterator[subprocess.Popen[bytes]]:
    """A process that gets SIGKILL at the end. Its messages go to a second file, which ends with `.log`."""
    with (output.open("w") as out, output.with_suffix(".log").open("a") as log,
          subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *argv], stdin=subprocess.PIPE, stdout=out, stderr=log, bufsize=0) as process):
        try:
            yield process
        finally:
            process.kill()


def records(cluster: Cluster, topic: str, isolation: str = "read_committed") -> list[dict[str, Any]]:
    """All records by partition and offset."""
    lines = tool(cluster, f"consume {topic} --isolation {isolation} --timeout-ms 3000 --output json").splitlines()
    return sorted(map(json.loads, lines), key=place)


def place(record: dict[str, Any]) -> tuple[int, int]:
    return record["partition"], record["offset"]


def has_counts(cluster: Cluster) -> bool:
    return bool(tool(cluster, "consume counts --isolation read_committed --max-messages 1 --timeout-ms 3000"))


class Pipeline:
    """One run of the applications."""

    def __init__(self, process: subprocess.Popen[bytes], output: Path) -> None:
        self.process, self.output = process, output

    def read(self) -> list[tuple[int, ...]]:
        """The partitions and offsets that the group has read and committed."""
        expect(self.process.poll() in (None, 0), f"the applications have failed:\n{self.output.with_suffix('.log').read_text()[-3000:]}")
        return [tuple(map(int, line.split())) for line in self.output.read_text().split("\n")[:-1]]

    def wait_for_more(self) -> None:
        goal = len(self.read()) + 10 * PARTITIONS
        wait_for("the group", lambda: len(self.read()) >= goal, PATIENCE)

    def stop(self) -> None:
        self.process.communicate(timeout=PATIENCE)

    def finish(self, cluster: Cluster) -> list[dict[str, Any]]:
        """Lets the applications come to their end, checks transactions and counts, and returns the orders."""
        assert self.process.stdin
        self.process.stdin.write(b"\n")
        wait_for("the producer", lambda: self.read() and "has stopped" in self.output.with_suffix(".log").read_text(), PATIENCE)
        orders = records(cluster, "orders")
        values = Counter(order["value"] for order in orders)
        expect("aborted" not in values and set(values.values()) == {PARTITIONS}, f"transactions are aborted or not whole: {values}")
        wait_for("all counts", lambda: len(records(cluster, "counts")) >= len(orders), PATIENCE)
        wait_for("the group", lambda: set(dict(map(place, orders)).items()) <= set(self.read()), PATIENCE)
        self.stop()
        counts = sorted((count["key"], int(count["value"])) for count in records(cluster, "counts"))
        digits = Counter(order["value"][-1] for order in orders)
        expect(counts == sorted((digit, n + 1) for digit, last in digits.items() for n in range(last)), f"{digits} were counted as {counts}")
        return orders


@contextmanager
def pipeline(program: list[str], cluster: Cluster, name: str) -> Iterator[Pipeline]:
    output = Path(cluster.folder, f"{name}.out")
    with running([*program, cluster.bootstrap, f"{cluster.folder}/state", name], output) as process:
        yield Pipeline(process, output)


def compiled() -> list[str]:
    return java("Pipeline", f"{ROOT}/tests/lanes/applications/Pipeline.java")
