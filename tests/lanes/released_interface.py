#!/usr/bin/env python3
"""Prints the commands, flags, HTTP routes, settings and metrics of a release, from its binary and its commit.

    released_interface.py BINARY 9ff52b19 > tests/golden/released.tsv

`bin/src/released_tests.rs` and `bin/tests/reference/released.rs` check that this build still has them all.
"""
import json
import re
import subprocess
import sys
from collections.abc import Iterator

from brokers import ROOT

Row = tuple[str, str, str]

# No help text and no table of routes has these. They are read from the release's source by hand.
UNLISTED: list[Row] = [
    *(("flag", f"kafka-cluster {command}", "--config") for command in ("cluster-id", "unregister", "list-endpoints")),
    ("flag", "kafka-get-offsets", "--broker-list"),
    ("flag", "produce", "--acks=-1"),
    ("flag", "bench produce", "--acks=-1"),
    *(("route", "console", route) for route in ("GET /", "GET /docs/", "GET /api/me", "POST /api/session", "DELETE /api/session")),
    *(("route", "registry", f"GET /v1/metadata/{name}") for name in ("id", "version")),
    *(("route", "metrics", f"GET {path}") for path in ("/metrics", "/health", "/health/ready", "/health/live")),
]


def output(*command: str) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def listed(label: str, text: str) -> list[str]:
    """The words of `[label: a, b]`."""
    return [word.strip('"') for words in re.findall(rf"\[(?:{label}): ([^\]]*)\]", text) for word in words.split(", ")]


def command_line(binary: str, path: list[str]) -> Iterator[Row]:
    text, place = output(binary, *path, "-h"), " ".join(path) or "ottla"
    options = re.sub(r"\n {10}", " ", text)
    for short, long, rest in re.findall(r"(?m)^  (?:(-\w), | {4})(--[\w.-]*\w)(.*)", options):
        values = [f"{long}={value}" for value in listed("possible values", rest)]
        yield from (("flag", place, name) for name in [short, long, *listed("alias|aliases", rest), *values] if name)
    commands = re.findall(r"(?m)^  (\w[\w-]*)(.*)", text.partition("\nCommands:\n")[2].partition("\n\n")[0])
    commands += re.findall(r"(kafka-[\w-]+)()", text.partition("\nKafka's commands")[2].partition("\n\n")[0])
    for name, rest in commands:
        if name != "help":
            yield from (("command", place, word) for word in [name, *listed("alias|aliases", rest)])
            yield from command_line(binary, [*path, name])


def settings(binary: str) -> Iterator[Row]:
    for setting in json.loads(output(binary, "config", "explain", "--output", "json"))["settings"]:
        yield "setting" if setting["effect"] else "idle setting", setting["of"], setting["setting"]


def routes(commit: str) -> Iterator[Row]:
    console = output("git", "-C", ROOT, "grep", "-h", "Route::", commit, "--", "*/console/routes.rs")
    for method, path in re.findall(r'Route::(get|post|patch|delete)\("([^"]*)"', console):
        yield "route", "console", f"{method.upper()} {path}"
    registry = output("git", "-C", ROOT, "show", f"{commit}:bin/registry/src/api/mod.rs")
    for method, path in re.findall(r'(?m)^    \("([A-Z]+)", "([^"]*)"', registry):
        yield "route", "registry", f"{method} /{path}"


def metrics(commit: str) -> Iterator[Row]:
    """The release's tests have compared this page with a running broker."""
    page = output("git", "-C", ROOT, "show", f"{commit}:bin/book/src/metrics.md")
    for name, kind, meaning in re.findall(r"(?m)^\| `(\w+)` \| (\w+) \| (.*) \|$", page):
        yield "metric", name, kind
        yield from (("label", name, label) for label in re.findall(r"\w+", meaning.partition(" Labels: ")[2]))


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    binary, commit = sys.argv[1:]
    print(f"# The interface of commit {commit}. tests/lanes/released_interface.py writes this file.")
    for row in sorted({*command_line(binary, []), *settings(binary), *routes(commit), *metrics(commit), *UNLISTED}):
        print(*row, sep="\t")


if __name__ == "__main__":
    main()
