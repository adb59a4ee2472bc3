#!/usr/bin/env python3
"""Runs the recipes of the book with the real programs: rsyslog, PostgreSQL, OpenSearch, Valkey, Debezium, Chromium and Apache Kafka.

    recipes.py [PAGE.md …]

`book.py` runs the pages' own commands and files. This file only installs the programs, and starts no service. Kafka comes from
Maven, so small scripts here stand in for those of its download.
"""
import glob
import os
import sys

import book_needs
import connect_needs
import kafkatools
from book import run_pages
from book_needs import scripts
from book_page import recipes
from brokers import ROOT, main
from catalogue import BUILD, java_program, need_command, run  # book_needs.py knows where it is
from unpacked import unpack

FOLDER = os.path.join(BUILD, "recipes")
PYTHON_PACKAGES = ("confluent-kafka==2.16.1",)


def rsyslog():
    need_command("logger", "bsdutils")
    root = unpack("rsyslog", "rsyslog-kafka", "libestr0", "libfastjson4", "liblognorm5", "librdkafka1", "libsasl2-2")
    modules, = glob.glob(os.path.join(root, "usr/lib/*/rsyslog"))
    variables = ["LD_LIBRARY_PATH=" + os.path.dirname(modules), "RSYSLOG_MODDIR=%s/" % modules]
    return scripts("rsyslog", {"rsyslogd": ["env", *variables, os.path.join(root, "usr/sbin/rsyslogd")]})


def python_packages():
    venv = os.path.join(FOLDER, "venv")
    if not os.path.exists(os.path.join(venv, "bin", "pip")):
        run("a virtual environment", [sys.executable, "-m", "venv", venv])
    run("pip install", [os.path.join(venv, "bin", "pip"), "install", "-q", "--disable-pip-version-check", *PYTHON_PACKAGES])
    return {"PATH": os.path.join(venv, "bin")}


def kafka():
    *java, connect, _ = java_program("", [], os.path.join(ROOT, "jepsen", "ecosystem", "pom.xml"), log="warn")
    broker = kafkatools.install()
    return scripts("kafka", {
        "kafka-storage.sh": java + [broker, "kafka.tools.StorageTool"],
        "kafka-server-start.sh": java + [broker, "kafka.Kafka"],
        "connect-distributed.sh": java + [connect, "org.apache.kafka.connect.cli.ConnectDistributed"],
        "connect-mirror-maker.sh": java + [connect, "org.apache.kafka.connect.mirror.MirrorMaker"],
    })


NEEDS = {**book_needs.NEEDS, **connect_needs.NEEDS, "rsyslog": rsyslog, "python-packages": python_packages, "kafka": kafka,
         "chromium": book_needs.command("chromium")}


def lane():
    run_pages([name if name in recipes() else os.path.join("recipes", name) for name in sys.argv[1:]] or recipes(), NEEDS, side_by_side=2, seconds=900)


if __name__ == "__main__":
    main(lane)
