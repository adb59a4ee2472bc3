#!/usr/bin/env python3
"""Lanes `sql` and `sql_kafka`: a small application in the shell on a terminal, and two ksqlDB clients as they are published.

    sql.py            against one broker of Ottla; then the largest requests must keep the server near its memory limit
    sql.py --kafka    against Apache Kafka; then the SQL server is killed, and goes on with and without its folder
"""
import argparse
import os
import re
import select
import shutil
import subprocess
import sys
import termios
from pathlib import Path

from brokers import Cluster, LaneSkipped, binary, main, say, with_parent
from containers import call, expect, wait_for
from kafka import Kafka, KafkaBroker
from kafkatools import BUILD, Missing, need_command, run
from sql_memory import check_memory
from sql_quick_start import CREATE, FERRIES, INSERT, PULL, PUSH
from sql_server import SqlServer

CLIENTS = Path(__file__).with_name("clients") / "ksqldb"
INSTALLED = Path(BUILD, "ksqldb-clients")
FROM_PYPI, FROM_NPM = ["ksqldb==1.0.1", "httpx[http2]==0.29.0", "requests==2.34.2"], ["ksqldb-client@1.0.5"]
SETTINGS = ["offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "transaction.state.log.min.isr=1",
            "group.initial.rebalance.delay.ms=0"]
COLUMNS = 60
UP, CTRL_C, CTRL_D = "\x1b[A", "\x03", "\x04"
NEAR = ["sandwave", "seaspray", "moonbeam"]


class Terminal:
    """The shell on a pseudo-terminal."""

    def __init__(self, server: SqlServer) -> None:
        self.keyboard, device = os.openpty()
        termios.tcsetwinsize(device, (24, COLUMNS))
        environment = {"PATH": os.environ["PATH"], "HOME": str(server.log.parent), "TERM": "xterm"}
        self.process = subprocess.Popen(["setsid", "--ctty", binary(), "sql", server.url], stdin=device, stdout=device, stderr=device,
                                        env=environment, preexec_fn=with_parent())
        self.type("", "sql> ")

    def type(self, keys: str, pattern: str) -> str:
        """Presses the keys, and returns the new output as soon as it has the pattern."""
        output = bytearray()

        def has_pattern() -> bool:
            while select.select([self.keyboard], [], [], 0)[0]:
                output.extend(os.read(self.keyboard, 1 << 16))
            return re.search(pattern.encode(), output, re.DOTALL) is not None

        os.write(self.keyboard, keys.replace("\n", "\r").encode())
        wait_for(lambda: f"{pattern!r} in {bytes(output[-2000:])!r}", has_pattern)
        return output.decode()

    def enter(self, statement: str, pattern: str) -> str:
        return self.type(statement + "\n", pattern + ".*sql> ")

    def leave(self, keys: str) -> None:
        self.type(keys, "")
        expect(self.process.wait(60) == 0, f"after {keys!r}, the shell ends with {self.process.returncode}")


def install() -> None:
    done, wanted = INSTALLED / "installed", " ".join(FROM_PYPI + FROM_NPM)
    need_command("npm", "nodejs", "npm")
    if not done.exists() or done.read_text() != wanted:
        run("a virtual environment", [sys.executable, "-m", "venv", INSTALLED])
        run("pip install", [INSTALLED / "bin/pip", "install", "-q", *FROM_PYPI])
        run("npm install", ["npm", "install", "--prefix", INSTALLED, "--no-save", "--ignore-scripts", "--no-audit", *FROM_NPM])
        done.write_text(wanted)


def wait_ferries(server: SqlServer, near: list[str], further: list[str]) -> None:
    def rows() -> list[tuple[float, list[str], int]]:
        return sorted((row["KILOMETRESTOPORT"], row["FERRIES"], row["COUNT"]) for row in server.run(PULL))

    wanted = [(0.0, near, len(near)), (10.0, further, len(further))]
    wait_for(lambda: f"{wanted}, and has {rows()}", lambda: server.accepts(PULL) and rows() == wanted)


def check_quick_start(server: SqlServer) -> None:
    shell = Terminal(server)
    for statement in CREATE:
        shell.enter(statement, "[Cc]reated")
    comment, query = PUSH.split("\n", 1)
    shell.enter(comment, "\n")
    shell.type(query + "\n", "LONGITUDE")
    server.run("".join(INSERT.format(*ferry) for ferry in FERRIES))
    wait_ferries(server, NEAR, ["driftice"])
    live = shell.type("", NEAR[-1]) + shell.type(CTRL_C, "3 rows.*sql> ")
    expect(re.findall(r"\| (\w{8}) ", live) == NEAR, f"the push query shows:\n{live}")
    wait_for("the end of the push query", lambda: len(server.run("SHOW QUERIES;")[0]["queries"]) == 2)
    table = re.findall(r"[+|].*[+|]", shell.enter(PULL, "2 rows"))
    expect({len(line) for line in table} == {COLUMNS}, "the table does not fit the terminal:\n" + "\n".join(table))
    shell.leave("exit\n")
    say("the application runs as typed; Ctrl-C ends its push query")


def check_editing(server: SqlServer) -> None:
    shell = Terminal(server)
    shell.enter(UP, "2 rows")
    shell.type("DROP TABLE\n" + CTRL_C, "\x1b\\[\\?2004h.*sql> ")
    shell.enter("SELECT latitdue FROM ferryReports;", r"line 1:8.*\^.*LATITUDE")
    shell.enter("sele\t ucas\t(calls\t) from ferryr\t limit 1;", "ALBATROSS")
    shell.leave(CTRL_D)
    say("the shell keeps its history, completes names, and goes on after a mistake")


def check_clients(server: SqlServer) -> None:
    call(str(INSTALLED / "bin/python"), str(CLIENTS / "client.py"), server.url)
    call("env", f"NODE_PATH={INSTALLED}/node_modules", "node", str(CLIENTS / "client.js"), str(server.port))
    say(f"{FROM_PYPI[0]} and {FROM_NPM[0]} create, list, insert, pull, push and close")


def check_restarts(server: SqlServer) -> None:
    """A ferry moves while the server is down. Only the old state tells from which row the ferry must leave."""
    for moved in (1, 2):
        server.kill()
        if moved == 2:
            shutil.rmtree(server.state)
        record = f'{{"callSign": "{NEAR[moved - 1]}", "latitude": 54.41, "longitude": 10.2}}\n'
        call(binary(), "produce", "reports", "--bootstrap-server", server.bootstrap, feed=record)
        server.start()
        wait_ferries(server, NEAR[moved:], ["driftice", *NEAR[:moved]])
    updates = call(binary(), "sql", server.url, "-e", "CREATE STREAM updates (north DOUBLE) WITH (kafka_topic='LASTSEEN', value_format='JSON');"
                   "SELECT * FROM updates;")
    expect(updates.endswith(f"\n{len(FERRIES) + 2} rows\n"), f"the query has not written one update for each record:\n{updates}")
    say("after SIGKILL the queries go on with their state, also without their folder")


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--kafka", action="store_true")
    with_kafka = parser.parse_args().kafka
    KafkaBroker.options = ("-XX:TieredStopAtLevel=1",)
    try:
        install()
        cluster = Kafka(1, SETTINGS) if with_kafka else Cluster(1, SETTINGS)
    except Missing as missing:
        raise LaneSkipped(str(missing)) from missing
    with cluster, SqlServer(cluster) as server:
        check_quick_start(server)
        check_editing(server)
        check_clients(server)
        if with_kafka:
            check_restarts(server)
        else:
            check_memory(server)


if __name__ == "__main__":
    main(lane)
