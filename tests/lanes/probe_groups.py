#!/usr/bin/env python3
"""Compares Ottla's answers about share groups and streams groups with a real Kafka's, as probe.py does for the other APIs.

A suite NAME is the program tests/golden/probe/NAME.py, Kafka's answers in NAME.tsv beside it, and a section of
tests/golden/differences.md. The program gets the broker's address, its SASL port, and the value of --parts.
"""
import argparse
from pathlib import Path

import differences
from brokers import Cluster, LaneFailed, main, say, testing_properties
from kafka import Kafka
from probe import GOLDEN, compare, read_answers, run

# Suite -> its heading in differences.md.
SUITES = {
    "share": "Share groups",
    "streams": "Streams groups",
}


def ask(kind: type[Cluster], suite: str, parts: str) -> str:
    """The suite's output for a new broker of this kind."""
    cluster = kind(1, testing_properties("golden/probe/security.properties") + testing_properties("golden/probe/groups.properties"))
    sasl_port, _ = cluster.brokers[0].listen("SASL", "BRIEF")
    with cluster:
        return run(cluster, suite, suite + ".py", cluster.bootstrap, str(sasl_port), parts)


def record(suite: str) -> None:
    answers = ask(Kafka, suite, "")
    if "probe stopped here" in answers:
        raise LaneFailed(f"the probe stopped on the way; see target/ci/probe-{suite}.tsv")
    Path(GOLDEN, suite + ".tsv").write_text(answers)


def check(suite: str, parts: str, is_update: bool) -> None:
    ours = read_answers(ask(Cluster, suite, parts).splitlines())
    kafka = read_answers(Path(GOLDEN, suite + ".tsv").read_text().splitlines())
    if parts:
        kafka = {case: answer for case, answer in kafka.items() if case in ours}
    differing = compare(ours, kafka)
    say(f"{suite}, {len(kafka)} cases: {len(differing)} answers differ from Kafka's")
    if not parts:
        differences.judge([SUITES[suite]], differing, is_update)
        return
    explained = {case: row for case, row in differences.read([SUITES[suite]]).items() if case in ours}
    if findings := differences.compare(differing, explained):
        raise LaneFailed("\n  ".join(findings))


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--suite", choices=SUITES, help="only this suite")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--parts", default="", help="only the parts whose names match this regular expression")
    mode.add_argument("--update", action="store_true", help="rewrite the table of differences; new ones get the reason TODO")
    mode.add_argument("--record", action="store_true", help="write the golden answers from a real Kafka; needs Java and Maven")
    options = parser.parse_args()
    for suite in [options.suite] if options.suite else SUITES:
        if options.record:
            record(suite)
        else:
            check(suite, options.parts, options.update)


if __name__ == "__main__":
    main(lane)
