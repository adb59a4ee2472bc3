#!/usr/bin/env python3
"""Lane `ksql`: runs ksqlDB's recorded cases, and checks the formats of SQL against Confluent's serializers for Python.

    ksql.py                both parts
    ksql.py cases          only the cases, from $KSQL_CASES or ../shared/golden/ksql
    ksql.py serializers    only the serializers, through `ottla dev`

The cases have a licence of their own, so they are not in this repository.
"""
import os
import re
import subprocess
import sys
from pathlib import Path

from brokers import ROOT, binary, main, say
from clients import Dev
from containers import call, expect, wait_for
from schemas_serializers import python

CASES = Path(os.environ.get("KSQL_CASES") or Path(ROOT).parent / "shared/golden/ksql")
PERCENT_OF_ALL, PERCENT_OF_FILE = 95, 90
TABLE_ROW = re.compile(r"(?m)^(\S+) +(\d+) of (\d+) +(\d+) of (\d+)$")
FAILED_CASE = re.compile(r"(?m)^>>>>> Test failed: (.*)$")
MISNAMED = "it expects a null under a name that its query does not select"
EXPONENT = "it expects an integer for a DOUBLE, which Ottla writes with an exponent, as Java does"
ON_PURPOSE = {
    "expression.jsonl: cast/of nulls": MISNAMED,
    "function.jsonl: cube/cube two columns with udf on third": "it expects a number with a point for an INT",
    "function.jsonl: encode/encode hex": MISNAMED,
    "function.jsonl: encode/encode null": MISNAMED,
    "function.jsonl: greatest/test implicit casting to double": EXPONENT,
    "function.jsonl: least/test implicit casting to double": EXPONENT,
    "join-table.jsonl: group-by/windowed join with window bounds": "Ottla allows WINDOWSTART over a join",
}


def run_cases(files: list[Path], *flags: str) -> str:
    done = subprocess.run([binary(), "sql", "test", *flags, "--cases", *files], capture_output=True, text=True, timeout=900)
    expect(done.returncode in (0, 1), f"ottla sql test ended with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


def check_share(subject: str, passed: int, count: int, percent: int) -> None:
    expect(100 * passed >= percent * count, f"{subject}: {passed} of {count} pass, which is less than {percent} %")


def cases() -> None:
    files = sorted(CASES.glob("*.jsonl"))
    if not files:
        say(f"not everything was tried: ksqlDB's cases are not in {CASES}; KSQL_CASES names their folder")
        return
    report = run_cases(files)
    say(report)
    for name in sorted(ON_PURPOSE.keys() & FAILED_CASE.findall(report)):
        say(f"{name} fails on purpose, and counts as failed: {ON_PURPOSE[name]}.")
    table = {name: [int(count) for count in counts] for name, *counts in TABLE_ROW.findall(report)}
    for file in files:
        passed, with_outputs, _, must_fail = table[file.name]
        expect(with_outputs + must_fail == len(file.read_bytes().splitlines()), f"not all cases of {file.name} ran")
        check_share(file.name, passed, with_outputs, PERCENT_OF_FILE)
    passed, with_outputs, refused, must_fail = table["all"]
    check_share("the cases with outputs", passed, with_outputs, PERCENT_OF_ALL)
    check_share("the cases that must fail", refused, must_fail, PERCENT_OF_ALL)
    rebuilt = run_cases(files, "--rebuild-state")
    is_same = all(pattern.findall(rebuilt) == pattern.findall(report) for pattern in (FAILED_CASE, TABLE_ROW))
    expect(is_same, f"with --rebuild-state, other cases pass:\n{rebuilt}")
    say("The same cases pass when each query restarts from its changelog after each record.")


def serializers() -> None:
    interpreter, _ = python()
    with Dev() as dev:
        def address(name: str) -> str:
            pattern = re.compile(name + r"[^\n]*?(http://127\.0\.0\.1:\d+)")
            return wait_for(lambda: f"the address of {name} in:\n{dev.text()}", lambda: pattern.search(dev.text()))[1]

        program = str(Path(__file__).with_name("ksql_serializers.py"))
        say(call(interpreter, program, dev.bootstrap, address("schema registry:"), address("SQL server:"), seconds=600))


def lane() -> None:
    parts = {"cases": cases, "serializers": serializers}
    if not set(sys.argv[1:]) <= set(parts):
        sys.exit(__doc__)
    for name in sys.argv[1:] or parts:
        parts[name]()


if __name__ == "__main__":
    main(lane)
