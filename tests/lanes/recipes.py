#!/usr/bin/env python3
"""Runs the recipes of the book with the real programs: rsyslog, PostgreSQL, Debezium, Chromium and Apache Kafka.

    recipes.py [PAGE.md …]

`book.py` runs the pages' own commands and files. This file only installs the programs, and starts no service. Kafka comes from
Maven, so small scripts here stand in for those of its download.
"""
import glob
import os
import sys

import book_needs
import kafkatools
from book import run_pages
from book_needs import conda, scripts
from book_page import names
from brokers import ROOT, main
from catalogue import BUILD, java_program, need_command, run  # book_needs.py knows where it is
from unpacked import unpack

FOLDER = os.path.join(BUILD, "recipes")
DEBEZIUM = "3.7.1.Final"
PYTHON_PACKAGES = ("confluent-kafka==2.16.1", "psycopg[binary]==3.2.10")


def rsyslog():
    need_command("logger", "bsdutils")
    root = unpack("rsyslog", "rsyslog-kafka", "libestr0", "libfastjson4", "liblognorm5", "librdkafka1", "libsasl2-2")
    modules, = glob.glob(os.path.join(root, "usr/lib/*/rsyslog"))
    variables = ["LD_LIBRARY_PATH=" + os.path.dirname(modules), "RSYSLOG_MODDIR=%s/" % modules]
    return scripts("rsyslog", {"rsyslogd": ["env", *variables, os.path.join(root, "usr/sbin/rsyslogd")]})


def postgresql():
    """The machine's, or conda-forge's. The server refuses root, so it gets another user id in a namespace."""
    found = glob.glob("/usr/lib/postgresql/*/bin/initdb")
    folder = os.path.dirname(found[0]) if found else conda("postgresql", "initdb")
    as_user = ["unshare", "--map-user=65534", "--map-group=65534"]
    return scripts("postgresql", {name: as_user + [os.path.join(folder, name)] for name in ("initdb", "pg_ctl", "psql")})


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


def debezium():
    archive = os.path.join(FOLDER, "debezium-connector-postgres-%s-plugin.tar.gz" % DEBEZIUM)
    if not os.path.exists(archive):
        need_command("mvn", "maven")
        artifact = "io.debezium:debezium-connector-postgres:%s:tar.gz:plugin" % DEBEZIUM
        run("mvn", ["mvn", "-q", "-B", "dependency:copy", "-Dartifact=" + artifact, "-DoutputDirectory=" + FOLDER])
    return {"DEBEZIUM": archive}


NEEDS = {**book_needs.NEEDS, "rsyslog": rsyslog, "postgresql": postgresql, "python-packages": python_packages, "kafka": kafka,
         "debezium": debezium, "chromium": book_needs.command("chromium")}


def lane():
    run_pages([os.path.join("recipes", name) for name in sys.argv[1:]] or names("recipes"), NEEDS, side_by_side=2, seconds=180)


if __name__ == "__main__":
    main(lane)
