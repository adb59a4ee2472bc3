"""Lane `copy`: the example of `ottla-client` copies a topic exactly once in Apache Kafka, although it is killed several times.

    copy_topic.py COMMAND...        the command runs the tests of bin/tests, and takes the name of one

Kafka's own consumer then compares both topics, so that the client's reader can't hide a mistake of its producer.
"""
import os
import subprocess
import sys

from brokers import LaneFailed, LaneSkipped, main, say
from kafka import Kafka, KafkaBroker
from kafkatools import Missing, Tools


def committed(tools: Tools, servers: str, topic: str) -> list[str]:
    """A line for each record, by partition and then by offset."""
    arguments = ["--bootstrap-server", servers, "--topic", topic, "--isolation-level", "read_committed", "--timeout-ms", "10000"]
    for part in ("timestamp", "partition", "headers", "key"):
        arguments += ["--formatter-property", f"print.{part}=true"]
    outputs = (tools.call("ConsoleConsumer", [*arguments, "--partition", str(n), "--offset", "earliest"])[1] for n in range(3))
    return [line for output in outputs for line in output.splitlines() if line.startswith("CreateTime:")]


def lane() -> None:
    try:
        tools = Tools()
    except Missing as missing:
        raise LaneSkipped(str(missing)) from missing
    KafkaBroker.options = ("-XX:TieredStopAtLevel=1",)
    with Kafka(3, ["offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3"]) as cluster, tools:
        test = [*sys.argv[1:], "the_example_copies_a_topic_exactly_once"]
        if subprocess.run(test, env={**os.environ, "COPY_TOPIC_SERVERS": cluster.bootstrap}, check=False).returncode != 0:
            raise LaneFailed("the copier's test has failed")
        source, target = (committed(tools, cluster.bootstrap, topic) for topic in ("source", "target"))
        if not source or source != target:
            raise LaneFailed(f"Kafka's consumer finds {len(source)} records in the source, and {len(target)} others in the copy")
        say(f"Kafka's consumer finds the same {len(source)} records in both topics")


if __name__ == "__main__":
    main(lane)
