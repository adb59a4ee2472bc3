#!/usr/bin/env python3
"""Compares each SQL function that parses or formats with the Java library that ksqlDB calls for it, on generated input.

    cargo build --release -p ottla && python3 tests/lanes/sql_functions.py      needs Java 17 and Maven

Each call becomes a test of `ottla sql test`. A result must be Java's, unless one of `DIFFERENCES` explains it.
"""
import argparse
import json
import re
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime, time
from pathlib import Path

from brokers import ROOT, LaneSkipped, binary, main, say
from containers import expect
from sql_functions_input import Call, calls

sys.path.insert(0, str(Path(__file__).with_name("clients")))
from catalogue import BUILD, Missing, jars, javac, need_command

SOURCE = Path(__file__).with_name("sql-functions")
ZONE_NAMES = Path(ROOT) / "bin/sql/language/src/time/zone_names.tsv"
TESTS_PER_FILE = 5000

DATE, TIMESTAMP = "FROM_DAYS(CAST(a AS INT))", "FROM_UNIXTIME(CAST(a AS BIGINT))"
TIME = f"CAST({TIMESTAMP} AS TIME)"
MS_OF_TIME = "UNIX_TIMESTAMP(CAST('1970-01-01T' + FORMAT_TIME({}, 'HH:mm:ss.SSS') AS TIMESTAMP))"
# The SQL of a call, where it is not the function with its arguments. The arguments are the columns a, b and c.
EXPRESSIONS = {
    "FORMAT_DATE": f"FORMAT_DATE({DATE}, b)",
    "DATETOSTRING": "DATETOSTRING(CAST(a AS INT), b)",
    "FORMAT_TIME": f"FORMAT_TIME({TIME}, b)",
    "FORMAT_TIMESTAMP": f"FORMAT_TIMESTAMP({TIMESTAMP}, {{rest}})",
    "TIMESTAMPTOSTRING": "TIMESTAMPTOSTRING(CAST(a AS BIGINT), {rest})",
    "PARSE_DATE": "UNIX_DATE(PARSE_DATE(a, b))",
    "PARSE_TIME": MS_OF_TIME.format("PARSE_TIME(a, b)"),
    "PARSE_TIMESTAMP": "UNIX_TIMESTAMP(PARSE_TIMESTAMP(a, {rest}))",
    "CONVERT_TZ": f"UNIX_TIMESTAMP(CONVERT_TZ({TIMESTAMP}, b, c))",
    "UNIX_DATE": "UNIX_DATE(CAST(a AS DATE))",
    "UNIX_TIMESTAMP": "UNIX_TIMESTAMP(CAST(a AS TIMESTAMP))",
    "STRING AS TIME": MS_OF_TIME.format("CAST(a AS TIME)"),
    "STRING AS INT": "CAST(a AS INT)",
    "STRING AS BIGINT": "CAST(a AS BIGINT)",
    "STRING AS DOUBLE": "CAST(a AS DOUBLE)",
    "STRING AS DECIMAL": "CAST(a AS DECIMAL(12, 3))",
    "DATE AS STRING": DATE,
    "TIME AS STRING": TIME,
    "TIMESTAMP AS STRING": TIMESTAMP,
    "JSON_RECORDS": "JSON_RECORDS(a)[b]",
    "TO_BYTES": "FROM_BYTES(TO_BYTES(a, b), 'base64')",
    "FROM_BYTES": "FROM_BYTES(TO_BYTES(a, 'base64'), b)",
}
PARSERS = ("PARSE_TIMESTAMP", "STRINGTOTIMESTAMP", "TIMESTAMP_FORMAT", "STRINGTODATE", "PARSE_TIME")
CASTS_TO_TIMES = ("UNIX_DATE", "UNIX_TIMESTAMP", "STRING AS TIME")


@dataclass
class Outcome:
    name: str
    arguments: list[str]
    java: str | None
    # What the Java program noticed about the input.
    facts: list[str]
    ottla: str | None

    def reads_more(self, *names: str) -> bool:
        return self.name in names and self.java is None


def has_other_region(outcome: Outcome) -> bool:
    """Whether the text has a name that the table of names gives to another region than Java does."""
    rows = [line.split("\t") for line in ZONE_NAMES.read_text().splitlines() if line.startswith("read")]
    regions = [region for _, name, region, _ in rows if outcome.arguments[0].lower().endswith(" " + name.lower())]
    return outcome.name in PARSERS and outcome.ottla is not None and any(f"region {region}" not in outcome.facts for region in regions)


def is_iso(outcome: Outcome) -> bool:
    text = outcome.arguments[0].strip()
    try:
        (time if outcome.name == "STRING AS TIME" else datetime).fromisoformat(text)
    except ValueError:
        return False
    return not re.search(r"[:.](?!\d)|[T:]\d(?!\d)|T(?!\d)", text)


def with_exact_numbers(text: str | None) -> str:
    return re.sub(r"-?\d+\.\d+(E-?\d+)?", lambda number: repr(float(number[0]) + 0.0), str(text))


# The book lists these, in sql-expressions.md and sql-formats.md.
DIFFERENCES: dict[str, Callable[[Outcome], bool]] = {
    "dates before 1583 are Gregorian": lambda of: "Julian" in of.facts and (of.java is None) == (of.ottla is None),
    "the hours around a change of the clocks": lambda of: "clocks change" in of.facts and of.ottla is not None,
    "Java reads a zone's name as a region with other clocks": has_other_region,
    "a region without a name has the offset of the instant": lambda of: "z|zzzz|v|vvvv|VV" in of.arguments and str(of.java).startswith("GMT")
        and re.sub(r"[+-]\d\d:\d\d", "", str(of.java)) == re.sub(r"[+-]\d\d:\d\d", "", str(of.ottla)),
    "Java's CONVERT_TZ takes some offsets for 0": lambda of: of.name == "CONVERT_TZ" and bool({"UTC-07:00", "+01:02:03"} & set(of.arguments)),
    "CAST refuses a half field, and a day that the month lacks": lambda of: of.name in CASTS_TO_TIMES and of.ottla is None and not is_iso(of),
    "PARSE_DATE takes each form of an offset": lambda of: of.reads_more("PARSE_DATE") and bool(set("XZz") & set(of.arguments[1])),
    "Ottla reads a date or a time that Java refuses": lambda of: of.reads_more(*PARSERS, *CASTS_TO_TIMES),
    "a double has its shortest digits, and zero its sign": lambda of: (of.name == "STRING AS DOUBLE" or "DOUBLE" in of.arguments[-1])
        and with_exact_numbers(of.java) == with_exact_numbers(of.ottla),
    "a number that is too large makes a bad record": lambda of: "too large" in of.facts and of.ottla is None,
    "a map can be an array of entries": lambda of: "entries" in of.facts and of.java is None,
    "a broken array contains nothing": lambda of: "no JSON" in of.facts and of.ottla == "false",
    "Ottla reads a URL or a host that Java refuses": lambda of: of.java is None and bool({"no URL", "no host"} & set(of.facts)),
    "%26 stays in a parameter": lambda of: of.name == "URL_EXTRACT_PARAMETER" and "%26" in of.arguments[0],
    "Java takes %+a for an escape": lambda of: of.name == "URL_DECODE_PARAM" and bool(re.search("%[+-]", of.arguments[0])) and of.ottla is None,
    "bytes that are no UTF-8 give more marks": lambda of: "utf8" in of.arguments[1:]
        and re.sub("\ufffd+", "?", str(of.java)) == re.sub("\ufffd+", "?", str(of.ottla)),
    "base64 has no line breaks": lambda of: of.name == "FROM_BYTES" and str(of.java).replace("\r\n", "") == of.ottla,
}


def java_command() -> list[str]:
    try:
        need_command("javac", "default-jdk-headless")
        version = subprocess.run(["java", "--version"], capture_output=True, text=True, check=True).stdout.split()[1]
        if version.split(".")[0] != "17":
            raise Missing(f"each Java has other names of zones, and this is {version}, not 17")
        classes = str(Path(BUILD) / "sql-functions")
        path = jars(str(SOURCE / "pom.xml"), classes)
        javac(classes, path, [str(file) for file in SOURCE.glob("*.java")])
    except Missing as reason:
        raise LaneSkipped(str(reason)) from reason
    return ["java", "-Dfile.encoding=UTF-8", "-XX:TieredStopAtLevel=1", "-cp", f"{classes}:{path}"]


def run_java(command: list[str], lines: list[Call]) -> str:
    done = subprocess.run(command, input="".join(json.dumps(line) + "\n" for line in lines).encode(), capture_output=True, timeout=900)
    expect(done.returncode == 0, done.stderr.decode())
    return done.stdout.decode()


def literal(text: str | None) -> str:
    if text is not None and not text.isprintable():
        return f"FROM_BYTES(TO_BYTES('{text.encode().hex()}', 'hex'), 'utf8')"
    return "NULL" if text is None else "'" + text.replace("'", "''") + "'"


def statements(name: str, arguments: list[str]) -> str:
    """They write the result to the column r of the stream o, or write nothing for a bad record."""
    if name == "JSON record":
        return f"""CREATE STREAM raw (b BYTES) WITH (KAFKA_TOPIC='i', VALUE_FORMAT='KAFKA');
            CREATE STREAM i (val {arguments[1]}) WITH (KAFKA_TOPIC='i', VALUE_FORMAT='JSON');
            CREATE STREAM o AS SELECT 'row ' + IFNULL(CAST(val AS STRING), 'null') AS r FROM i;
            INSERT INTO raw VALUES ({literal(arguments[0])});"""
    columns = list("abc"[:len(arguments)])
    expression = EXPRESSIONS.get(name, f"{name}({', '.join(columns)})").replace("{rest}", ", ".join(columns[1:]))
    if name == "TIMESTAMP_FORMAT":
        return f"""CREATE STREAM raw (a STRING) WITH (KAFKA_TOPIC='i', VALUE_FORMAT='JSON');
            CREATE STREAM i (a STRING) WITH (KAFKA_TOPIC='i', VALUE_FORMAT='JSON', TIMESTAMP='a', TIMESTAMP_FORMAT={literal(arguments[1])});
            CREATE STREAM o AS SELECT CAST(ROWTIME AS STRING) AS r FROM i;
            INSERT INTO raw VALUES ({literal(arguments[0])});"""
    return f"""CREATE STREAM i ({', '.join(column + ' STRING' for column in columns)}) WITH (KAFKA_TOPIC='i', VALUE_FORMAT='JSON');
        CREATE STREAM o AS SELECT CAST({expression} AS STRING) AS r FROM i;
        INSERT INTO i VALUES ({', '.join(map(literal, arguments))});"""


def run_ottla(command: list[str], outcomes: list[Outcome]) -> None:
    """Corrects `ottla` in each outcome whose test fails."""
    with tempfile.NamedTemporaryFile(suffix=".sql") as file:
        for number, outcome in enumerate(outcomes):
            test = f"--@test: {number}\n{statements(outcome.name, outcome.arguments)}\nASSERT VALUES o (r) VALUES ({literal(outcome.java)});\n"
            file.write(test.encode())
        file.flush()
        done = subprocess.run([*command, file.name], capture_output=True, timeout=1800)
    report = done.stdout.decode()
    failures = re.findall(r"(?m)^>>>>> Test failed: .*: (\d+)\n((?: .*\n)+)", report)
    expect(report.endswith(f"{len(outcomes) - len(failures)} of {len(outcomes)} tests passed.\n"), report[-1000:] + done.stderr.decode())
    for number, reason in failures:
        actual = re.search(r"(?m)^ +actual: +R=(.*?)(, a tombstone)?$", reason)
        expect(actual or "Record 1 of O is missing" in reason, f"{outcomes[int(number)]}:\n{reason}")
        outcomes[int(number)].ottla = json.loads(actual[1]) if actual else None


def judge(outcomes: list[Outcome], shown: str | None) -> None:
    reasons: Counter[str] = Counter()
    wrong = []
    for outcome in outcomes:
        if outcome.java != outcome.ottla:
            reason = next((reason for reason, explains in DIFFERENCES.items() if explains(outcome)), None)
            if reason is None:
                wrong.append(outcome)
                continue
            reasons[reason] += 1
            if shown is not None and shown in reason:
                say(f"{reason}: {outcome}")
    for name, count in sorted(Counter(outcome.name for outcome in outcomes).items()):
        equal = [outcome.java for outcome in outcomes if outcome.name == name and outcome.java == outcome.ottla]
        say(f"{name:22} {len(equal):6} of {count:6} are equal, {equal.count(None):6} of them null")
        expect(wrong or len(equal) - equal.count(None) >= count // 20, f"too few calls of {name} have a result")
    for reason, count in reasons.most_common():
        say(f"{count:6} differ on purpose: {reason}")
    wrong.sort(key=lambda outcome: outcome.name)
    expect(not wrong, f"{len(wrong)} of {len(outcomes)} calls differ:\n" + "\n".join(map(str, wrong[:300])))


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--rounds", type=int, default=1000, help="of about 50 calls each")
    parser.add_argument("--tester", metavar="PROGRAM", help="the example sql-test, in place of `ottla sql test`")
    parser.add_argument("--show", metavar="TEXT", help="print the calls that differ for a reason with this text")
    parser.add_argument("--record", action="store_true", help="write the table of zone names from Java's answers")
    options = parser.parse_args()
    java = java_command()
    if options.record:
        ZONE_NAMES.write_bytes(run_java([*java, "ZoneNames"], []).encode())
        return

    def answers(lines: list[Call]) -> list[list]:
        return [json.loads(line) for line in run_java([*java, "Reference"], lines).split("\n")[:-1]]

    generated = calls(options.seed, options.rounds, lambda lines: [answer[0] for answer in answers(lines)])
    outcomes = [Outcome(name, arguments, result, facts, result) for (name, *arguments), (result, *facts) in zip(generated, answers(generated), strict=True)]
    for start in range(0, len(outcomes), TESTS_PER_FILE):
        run_ottla([options.tester] if options.tester else [binary(), "sql", "test"], outcomes[start:start + TESTS_PER_FILE])
    judge(outcomes, options.show)


if __name__ == "__main__":
    main(lane)
