#!/usr/bin/env python3
"""Checks that tests/golden/connect/originals.jsonl has the results of Kafka's and Debezium's converters and transforms.

    python3 tests/lanes/connect_data.py [--record]      needs Java 17 and Maven

`cargo test --test connect_data` compares ours with that file, and lists the differences.
"""
import argparse
import json
from pathlib import Path

from brokers import ROOT, main, say
from connect_data_cases import CASES, RECORDS, USUAL
from connect_needs import java_program
from containers import call, expect

HERE = Path(__file__).resolve().parent / "connect-data"
GOLDEN = Path(ROOT, "tests/golden/connect/originals.jsonl")


def changes(result, record):
    """A result without the parts that the record already had."""
    return result if isinstance(result, str) else {part: value for part, value in result.items() if value != record[part]}


def lane():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--record", action="store_true", help="write the file again")
    is_recording = parser.parse_args().record
    tests = [{"settings": settings, "record": USUAL | RECORDS[name]} for settings, names in CASES for name in names]
    results = iter(json.loads(call(*java_program("Originals", [str(HERE / "Originals.java")], str(HERE / "pom.xml")), feed=json.dumps(tests))))
    lines = [{"name": name, "record": USUAL | record} for name, record in RECORDS.items()]
    lines += [{"settings": settings, "results": {name: changes(next(results), USUAL | RECORDS[name]) for name in names}} for settings, names in CASES]
    text = "".join(json.dumps(line, separators=(",", ":")) + "\n" for line in lines)
    if is_recording:
        GOLDEN.write_text(text)
    expect(GOLDEN.read_text() == text, f"the originals' results differ from {GOLDEN}; see how with --record and git diff")
    say(f"{len(tests)} results are as recorded")


if __name__ == "__main__":
    main(lane)
