#!/usr/bin/env python3
"""Runs `kafka-streams-groups` against Ottla: Kafka's own tool, or Ottla's. Golden output: tests/golden/cli/streams.txt.

The probe plays the threads of the application, so their ids and epochs are the same in each run.
"""
import argparse
import contextlib
import subprocess
import sys
import tempfile
from pathlib import Path

from brokers import Cluster, LaneFailed, LaneSkipped, binary, main, say
from kafka import Kafka
from kafkatools import Missing, Tools
from tools import Section, described, read, sides, write

sys.path.insert(0, str(Path(__file__).parents[1] / "golden" / "probe"))
from streams_client import Application, Member, StreamsProbe

GROUPS = "StreamsGroupCommand"
SCRIPTS = {GROUPS: "kafka-streams-groups", "TopicCommand": "kafka-topics", "ConsoleProducer": "kafka-console-producer"}
# The probe changes an ACL to see when the broker has caught up.
SETTINGS = ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"]
RESET = "--reset-offsets --group words "
WITH_MEMBERS = [
    *described("words"), ("-list", "--list"), ("-list-state", "--list --state"), ("-list-empty", "--list --state empty"),
    ("-reset", RESET + "--all-input-topics --to-earliest --execute --delete-all-internal-topics"),
    ("-delete", "--delete --group words --delete-all-internal-topics"),
]
WITHOUT_MEMBERS = [
    *described("words"), ("-all", "--describe --all-groups --state"), ("-unknown", "--describe --group absent"),
    ("-dry-run", RESET + "--input-topic words:0 --to-latest --dry-run"), ("-shift", RESET + "--all-input-topics --shift-by 1 --execute"),
    ("-export", RESET + "--all-input-topics --to-current --dry-run --export"),
    ("-other-topic", RESET + "--input-topic words-store-changelog --to-latest --execute"),
    ("-delete-offsets", "--delete-offsets --group words --all-input-topics"), ("-delete-unknown", "--delete --group absent"),
]


class BuiltIn:
    """Ottla's tools in the place of Kafka's."""

    def call(self, tool: str, arguments: list[str], stdin: str) -> tuple[str, str, str]:
        done = subprocess.run([binary(), SCRIPTS[tool], *arguments], input=stdin, capture_output=True, text=True, timeout=120, check=False)
        return str(done.returncode), done.stdout, done.stderr


def commands(tool: Section) -> None:
    host, port = tool.bootstrap.rsplit(":", 1)
    probe = StreamsProbe(host, int(port))
    probe.prefix = ""
    application = Application(probe, "words", 1, num_standby_replicas=1)
    tool("streams-produce", "ConsoleProducer", "--topic words", stdin="a\nb\nc\n")
    probe.quiet("OffsetCommit", 9, application.offsets(0))
    members = [Member(application, name) for name in "ab"]
    for name, words in WITH_MEMBERS:
        for member in members * 2:
            member.report()
        tool("streams-live" + name, GROUPS, words)
    for member in members:
        member.leave()
    for name, words in WITHOUT_MEMBERS:
        tool("streams-empty" + name, GROUPS, words)
    tool("streams-topics-before", "TopicCommand", "--list --topic words.*")
    tool("streams-delete", GROUPS, "--delete --group words --delete-all-internal-topics")
    application.settle()
    tool("streams-topics-after", "TopicCommand", "--list --topic words.*")
    tool("streams-list-after", GROUPS, "--list")


def result(output: str) -> list[str]:
    """The lines of standard output, and the exit code. Kafka lists members in the order of a hash table."""
    return sorted(line.rstrip() for line in output.split("--- stderr")[0].split("--- exit")[0].splitlines()) + output.split()[-1:]


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--built-in", action="store_true", help="run Ottla's tool, which needs no Java")
    mode.add_argument("--record", action="store_true", help="write the golden output from a real Kafka")
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        try:
            tools = BuiltIn() if options.built_in else stack.enter_context(Tools())
        except Missing as reason:
            raise LaneSkipped(reason) from reason
        cluster = stack.enter_context((Kafka if options.record else Cluster)(1, SETTINGS))
        section = Section(tools, cluster.bootstrap, stack.enter_context(tempfile.TemporaryDirectory(prefix="ottla-tools-")))
        commands(section)
    if options.record:
        write("streams", section.found)
        return
    ours, kafka = section.found, read("streams")
    differing = {name: sides(ours[name], kafka[name]) for name in kafka if result(ours[name]) != result(kafka[name])}
    say(f"{len(kafka)} commands: {len(differing)} print something else than Kafka's tool with Kafka")
    if differing:
        raise LaneFailed("\n  ".join(f"{name}: {both}" for name, both in differing.items()))


if __name__ == "__main__":
    main(lane)
