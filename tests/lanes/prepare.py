#!/usr/bin/env python3
"""Installs ahead of time what lanes would install when they start, so that they then need no network.

    prepare.py NAME...

Each name calls the function that the lane itself calls. `.ci/schedule` says which lane needs which name.
"""
import os
import sys

import book_needs
import connect_needs
import console
import kafkatools
import packages
import schemas_serializers
import sql
from book_page import Page, names
from brokers import ROOT, LaneSkipped
from catalogue import CLIENTS, Missing, java_program, run  # book_needs.py knows where it is


def for_book() -> None:
    book_needs.conda("mdbook", "mdbook")
    needs = {need for name in names() for need in Page(name).needs}
    book_needs.install(sorted(needs - {"simulator"}), book_needs.NEEDS)


def for_packages() -> None:
    if missing := packages.install({program for programs in packages.PARTS.values() for program in programs}):
        raise Missing("there is no " + ", ".join(sorted(missing)))


def for_workers() -> None:
    commands = run("the workers of jepsen", [sys.executable, os.path.join(ROOT, "jepsen", "clients", "install.py")])
    if "SKIPPED" in commands:
        raise Missing(commands)


INSTALLS = {
    "book": for_book,
    "clients": lambda: [client.install() for client in CLIENTS],
    "connect": connect_needs.install,
    "console": lambda: console.install(screenshots=False),
    "once": lambda: java_program("OnceClient", [os.path.join(ROOT, "jepsen", "OnceClient.java")]),
    "packages": for_packages,
    "postgresql": connect_needs.postgresql,
    "prometheus": book_needs.NEEDS["prometheus"],
    "serializers": lambda: [install() for install in schemas_serializers.INSTALLS],
    "sql": sql.install,
    "tools": kafkatools.install,
    "workers": for_workers,
}

if __name__ == "__main__":
    if not sys.argv[1:] or not set(sys.argv[1:]) <= set(INSTALLS):
        sys.exit(f"{__doc__}\nThe names are: {', '.join(INSTALLS)}")
    try:
        for wanted in sys.argv[1:]:
            INSTALLS[wanted]()
    except (Missing, LaneSkipped) as reason:
        sys.exit(str(reason))
