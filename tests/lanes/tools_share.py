#!/usr/bin/env python3
"""Runs Kafka's own tools for share groups against Ottla, as tools.py does with the others. Golden output: tests/golden/cli/share.txt."""
import argparse
import re
import tempfile
import threading

import differences
from brokers import Cluster, LaneSkipped, main, say, testing_properties
from kafka import Kafka
from kafkatools import Missing, Tools
from tools import Section, described, read, sides, wait_until, write

SECTION = "Command line tools for share groups"
GROUPS, CONSUMER = "ShareGroupCommand", "ConsoleShareConsumer"
WORKER = "--topic jobs --group workers "
RESET = "--reset-offsets --group workers "


def with_member(tool: Section) -> None:
    """A console consumer is a member until it has the fourth record."""
    at = ["--bootstrap-server", tool.bootstrap]
    with Tools() as own:
        member = threading.Thread(target=own.call, args=(CONSUMER, at + (WORKER + "--max-messages 4").split()))
        member.start()
        wait_until("the member has accepted three records",
                   lambda: re.search(r"jobs +0 +\d +0", tool.tools.call(GROUPS, at + ["--describe", "--group", "workers"])[1]))
        for name, words in described("workers"):
            tool("share-live" + name, GROUPS, words)
        tool("share-live-reset", GROUPS, RESET + "--topic jobs --to-earliest --execute")
        tool("share-live-delete", GROUPS, "--delete --group workers")
        tool("share-live-delete-offsets", GROUPS, "--delete-offsets --group workers --topic jobs")
        tool("share-live-produce", "ConsoleProducer", "--topic jobs", stdin="d\n")
        member.join()


def without_member(tool: Section) -> None:
    for name, words in described("workers"):
        tool("share-empty" + name, GROUPS, words)
    tool("share-list-any-kind", "GroupsCommand", "--list")
    tool("share-other-group", "ConsumerGroupCommand", "--reset-offsets --group readers --topic jobs --to-earliest --execute")
    tool("share-list-consumer-groups", "ConsumerGroupCommand", "--list")
    for words in ("--share", "--consumer", "--streams", "--group-type classic", "--protocol share", "--group-type nope"):
        tool("share-groups" + words.replace("--", "-").replace(" ", "-"), "GroupsCommand", "--list " + words)
    for name, words in (
        ("list", "--list"), ("list-state", "--list --state"), ("list-stable", "--list --state stable"), ("list-bad-state", "--list --state nope"),
        ("describe-all", "--describe --all-groups"), ("describe-unknown", "--describe --group absent"), ("describe-none", "--describe"),
        ("describe-two-views", "--describe --group workers --members --state"),
        ("reset-latest", RESET + "--topic jobs --to-latest --dry-run"), ("reset-partition", RESET + "--topic jobs:0 --to-earliest --dry-run"),
        ("reset-datetime", RESET + "--all-topics --to-datetime 2020-01-01T00:00:00.000 --dry-run"),
        ("reset-without-execute", RESET + "--topic jobs --to-earliest"), ("reset-without-target", RESET + "--topic jobs --dry-run"),
        ("reset-no-scope", RESET + "--to-earliest --dry-run"), ("reset-unknown-topic", RESET + "--topic absent --to-earliest --dry-run"),
        ("reset-new-group", "--reset-offsets --group brand-new --topic jobs --to-latest --execute"),
        ("reset-execute", RESET + "--topic jobs --to-earliest --execute"), ("describe-after-reset", "--describe --group workers"),
    ):
        tool("share-" + name, GROUPS, words)


def acknowledgements(tool: Section) -> None:
    columns = " --formatter-property print.offset=true --formatter-property print.delivery=true"
    tool("share-consume-release", CONSUMER, WORKER + "--release --max-messages 4" + columns)
    tool("share-consume-reject", CONSUMER, WORKER + "--reject --max-messages 1")
    tool("share-consume-rest", CONSUMER, WORKER + "--max-messages 3")
    tool("share-consume-nothing", CONSUMER, WORKER + "--timeout-ms 1500")
    tool("share-consume-both", CONSUMER, WORKER + "--reject --release")
    tool("share-consume-two-groups", CONSUMER, WORKER + "--command-property group.id=others")


def deletions(tool: Section) -> None:
    for name, words in (
        ("offsets-unknown-group", "--delete-offsets --group absent --topic jobs"),
        ("offsets-unknown-topic", "--delete-offsets --group workers --topic absent"),
        ("offsets", "--delete-offsets --group workers --topic jobs"), ("offsets-describe", "--describe --group workers"),
        ("other-kind", "--delete --group readers"), ("some", "--delete --group absent --group brand-new"), ("group", "--delete --group workers"),
    ):
        tool("share-delete-" + name, GROUPS, words)


def commands(tool: Section) -> None:
    tool("share-create-topic", "TopicCommand", "--create --topic jobs --partitions 1")
    tool("share-produce", "ConsoleProducer", "--topic jobs", stdin="a\nb\nc\n")
    tool("share-list-none", GROUPS, "--list")
    tool("share-configure", "ConfigCommand", "--alter --entity-type groups --entity-name workers --add-config share.auto.offset.reset=earliest")
    for part in (with_member, without_member, acknowledgements, deletions):
        part(tool)


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--update", action="store_true", help="rewrite the table of differences; new ones get the reason TODO")
    parser.add_argument("--record", action="store_true", help="write the golden output from a real Kafka")
    options = parser.parse_args()
    try:
        tools = Tools()
    except Missing as reason:
        raise LaneSkipped(reason) from reason
    cluster = (Kafka if options.record else Cluster)(1, testing_properties("golden/probe/groups.properties"))
    with tools, cluster, tempfile.TemporaryDirectory(prefix="ottla-tools-") as folder:
        section = Section(tools, cluster.bootstrap, folder)
        commands(section)
    if options.record:
        write("share", section.found)
        return
    ours, kafka = section.found, read("share")
    differing = {name: sides(ours.get(name), kafka.get(name)) for name in kafka | ours if ours.get(name) != kafka.get(name)}
    say(f"{len(kafka)} commands: {len(differing)} print something else than with Kafka")
    differences.judge([SECTION], differing, options.update)


if __name__ == "__main__":
    main(lane)
