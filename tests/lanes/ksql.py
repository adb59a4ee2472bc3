#!/usr/bin/env python3
"""Lane `ksql`: runs ksqlDB's recorded cases, and checks the formats of SQL against Confluent's serializers for Python.

    ksql.py                both parts
    ksql.py cases          only the cases, from $KSQL_CASES or ../shared/golden/ksql
    ksql.py serializers    only the serializers, through `ottla dev`

The cases have a licence of their own, so they are not in this repository.
"""
import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from brokers import ROOT, binary, main, say
from clients import Dev
from containers import call, expect, wait_for
from schemas_serializers import python

CASES = Path(os.environ.get("KSQL_CASES") or Path(ROOT).parent / "shared/golden/ksql")
PERCENT_OF_ALL, PERCENT_OF_FILE = 95, 90
TABLE_ROW = re.compile(r"(?m)^(\S+) +(\d+) of (\d+) +(\d+) of (\d+)$")
FAILED_CASE = re.compile(r"(?m)^>>>>> Test failed: (.*)$")
LACKING_CASE = re.compile(r"(?m)^>>> Passed but for final rows that ksqlDB loses: (.*)$")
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
# These cases of window.jsonl record that ksqlDB loses a final row. Each lost row is its key, start, end, count and timestamp.
LOST_WINDOWS = {
    "suppress/should include out of order events before window end plus grace period passes": [("k1", 0, 2, 4, 1)],
    "suppress/should drop out of order event after window end plus grace period passes": [("k1", 0, 2, 4, 1)],
    "suppress/should handle null values": [("k1", 0, 2, 1, 1)],
    "suppress/should support final results for tumbling windows": [("k1", 0, 2, 4, 1)],
    "suppress/should support final results for hopping windows": [("k1", 2, 7, 3, 6)],
    "suppress/should suppress multiple keys": [("k1", 0, 2, 2, 1), ("k2", 0, 2, 2, 1)],
    "suppress/should suppress after a filter WHERE clause": [("k1", 0, 2, 1, 0)],
}


def run_cases(files: list[Path], *flags: str) -> str:
    done = subprocess.run([binary(), "sql", "test", *flags, "--cases", *files], capture_output=True, text=True, timeout=900)
    expect(done.returncode in (0, 1), f"ottla sql test ended with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


def with_lost_windows(file: Path, folder: Path) -> Path:
    """A copy of the file, whose cases also expect the rows that ksqlDB loses."""
    lines = file.read_bytes().splitlines()
    for at, line in enumerate(lines):
        case = json.loads(line)
        for key, start, end, count, timestamp in LOST_WINDOWS.get(case["id"], []):
            window = {"start": start, "end": end, "type": "time"}
            row = {"topic": "OUTPUT", "key": key, "value": {"COUNT": count}, "timestamp": timestamp, "window": window}
            case["outputs"].append(row)
            case["outputs"].sort(key=lambda row: row["window"]["start"])
            lines[at] = json.dumps(case).encode()
    copy = folder / file.name
    copy.write_bytes(b"\n".join(lines) + b"\n")
    return copy


def check_lost_windows(report: str) -> None:
    """Only the known cases may lack final rows, and they must pass exactly once they have them."""
    known, found = {f"window.jsonl: {name}" for name in LOST_WINDOWS}, set(LACKING_CASE.findall(report))
    expect(found == known, f"other cases than the known ones lack final rows: {sorted(found ^ known)}")
    with tempfile.TemporaryDirectory() as folder:
        completed = run_cases([with_lost_windows(CASES / "window.jsonl", Path(folder))])
    wrong = known & {*FAILED_CASE.findall(completed), *LACKING_CASE.findall(completed)}
    expect(not wrong, f"with their lost rows added, these cases do not pass: {sorted(wrong)}\n{completed}")


def check_share(subject: str, passed: int, count: int, percent: int) -> None:
    expect(100 * passed >= percent * count, f"{subject}: {passed} of {count} pass, which is less than {percent} %")


def cases() -> None:
    files = sorted(CASES.glob("*.jsonl"))
    if not files:
        say(f"not everything was tried: ksqlDB's cases are not in {CASES}; KSQL_CASES names their folder")
        return
    report = run_cases(files)
    say(report)
    check_lost_windows(report)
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
