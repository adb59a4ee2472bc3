#!/usr/bin/env python3
"""Runs SQL's statements about connectors, and the console's routes for them, against Ottla's worker and against Apache's.

    connect_sql.py [ottla] [apache]

The database's password must be in no answer, log, history or topic of the SQL server.
"""
import json
import os
import pty
import select
import subprocess
import sys
import urllib.request
from pathlib import Path
from typing import Any

from brokers import Cluster, binary, free_ports, main, say, with_parent
from connect_servers import WITHOUT_PROXY, ApacheWorker, Postgres, Worker, ottla, records
from containers import call, expect, wait_for
from sql_server import SqlServer

# A name that changes a URL unless it is encoded.
SINK, SINK_IN_URL = "a b?c#d", "a%20b%3Fc%23d"


def clean(text: str) -> str:
    expect(Postgres.password not in text, f"the password is in:\n{text}")
    return text


def create(kind: str, name: str, settings: dict[str, str]) -> str:
    return f"CREATE {kind} CONNECTOR {name} WITH ({', '.join(f'{name!r} = {value!r}' for name, value in settings.items())});"


class User:
    """Uses the shell and the console, and looks for the password in all that it gets."""

    def __init__(self, server: SqlServer, console_port: int) -> None:
        self.server, self.base = server, f"http://127.0.0.1:{console_port}/api/"

    def sql(self, statements: str, *wanted: str, fails: bool = False, output: str = "tabular") -> str:
        printed = clean(call(binary(), "sql", self.server.url, "--output", output, feed=statements, fails=fails))
        expect(all(part in printed for part in wanted), f"{statements}\nlacks one of {wanted}:\n{printed}")
        return printed

    def console(self, path: str, method: str = "GET") -> Any:
        headers = {"Content-Type": "application/json", "X-Ottla": "1"}
        with WITHOUT_PROXY.open(urllib.request.Request(self.base + path, None, headers, method=method), timeout=120) as answer:
            return json.loads(clean(answer.read().decode()))

    def sees(self, name: str, state: str) -> dict[str, Any]:
        def row() -> dict[str, Any] | None:
            return next((one for one in self.console("connectors")["items"] if (one["name"], one["state"]) == (name, state)), None)
        return wait_for(lambda: f"{name} to be {state}: {self.console('connectors')}", row)


def check_source(user: User, cluster: Cluster, settings: dict[str, str]) -> None:
    user.sql("SHOW CONNECTOR PLUGINS;", settings["connector.class"])
    for name, value in [("connector.class", "NoSuchClass"), ("database.port", "many"), ("database.dbname", "missing")]:
        user.sql(create("SOURCE", "shop", settings | {name: value}), "error", name if value == "many" else value, fails=True)
    user.sql("SHOW CONNECTORS;", "There are no connectors")
    user.sql(f"SPOOL '{cluster.folder}/spool';\n" + create("SOURCE", "shop", settings), '"connector_info"', output="json")
    expect("database.password" in clean(Path(cluster.folder, "spool").read_text()), "the spool lacks the statement")
    records(cluster, "shop.public.t", 1)
    user.sees("SHOP", "RUNNING")
    user.sql(create("SOURCE", "shop", settings), "exists already", fails=True)
    user.sql(create("SOURCE", "IF NOT EXISTS shop", settings), "already exists")
    user.sql(f"DEFINE password = '{Postgres.password}'; CREATE STREAM changes (x INT) WITH (kafka_topic='shop.public.t', value_format='JSON');")
    wait_for("the connector's topic", lambda: user.console("connectors/SHOP")["topics"] == ["shop.public.t"])
    user.sql("DESCRIBE CONNECTOR shop; SHOW SOURCE CONNECTORS;", "CHANGES", "PostgresConnector", "RUNNING (1/1 tasks RUNNING)")
    for verb, state in [("pause", "PAUSED"), ("resume", "RUNNING")]:
        user.console(f"connectors/SHOP/{verb}", "POST")
        user.sees("SHOP", state)


def check_failed_sink(user: User, cluster: Cluster) -> None:
    """A bad record stops the sink. After the record is gone, a restart helps."""
    file = Path(cluster.folder, "texts.txt")
    ottla(cluster, "topic", "create", "texts", "--partitions", "1")
    settings = {"connector.class": "FileStreamSink", "topics": "texts", "file": str(file), "value.converter.schemas.enable": "false",
                "value.converter": "org.apache.kafka.connect.json.JsonConverter"}
    user.sql(create("SINK", f"`{SINK}`", settings), f"Created connector {SINK}")
    ottla(cluster, "produce", "texts", feed="no JSON\n")
    cause = user.sees(SINK, "FAILED")["cause"]
    user.sql(f"DESCRIBE CONNECTOR `{SINK}`;", cause)
    expect("SHOP" not in user.sql("SHOW SINK CONNECTORS;", "WARNING (0/1 tasks RUNNING)"), "a source is among the sinks")
    ottla(cluster, "topic", "delete", "texts")
    ottla(cluster, "topic", "create", "texts", "--partitions", "1")
    ottla(cluster, "produce", "texts", feed="4711\n")
    user.console(f"connectors/{SINK_IN_URL}/restart", "POST")
    wait_for(lambda: f"the record: {user.console('connectors')}", lambda: file.exists() and "4711" in file.read_text())


def check_history(server: SqlServer, folder: str, statement: str) -> None:
    ours, theirs = pty.openpty()
    shell = subprocess.Popen([binary(), "sql", server.url], env={"HOME": folder, "TERM": "dumb"}, stdin=theirs, stdout=theirs, stderr=theirs,
                             preexec_fn=with_parent())
    os.write(ours, f"{statement}\n{statement.replace('CONNECTOR', 'CONECTOR')}\nDEFINE db_password = '{Postgres.password}';\nSHOW TYPES;\nexit\n".encode())

    def has_ended() -> bool:
        if select.select([ours], [], [], 0)[0]:
            os.read(ours, 1 << 16)
        return shell.poll() is not None
    wait_for("the end of the shell", has_ended)
    expect("SHOW TYPES;" in clean(Path(folder, ".ottla_sql_history").read_text()), "the history lacks a harmless statement")


def check(kind: type[Worker]) -> None:
    cluster, (console_port,) = Cluster(1, ["group.initial.rebalance.delay.ms=0"]), free_ports(1)
    worker = kind(cluster, {"ottla.allowed.paths": cluster.folder})
    cluster.brokers[0].set(f"ottla.console.listener=127.0.0.1:{console_port}", f"ottla.console.connect.url={worker.url}")
    with cluster, worker, Postgres(cluster) as database, SqlServer(cluster, settings=[f"ksql.connect.url={worker.url}", "ottla.log.level=debug"]) as server:
        user, settings = User(server, console_port), database.source("shop", "public.t")
        database.sql("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
        check_source(user, cluster, settings)
        check_failed_sink(user, cluster)
        check_history(server, cluster.folder, create("SOURCE", "shop", settings))
        if kind is Worker:
            database.stop()
            expect(user.sees("SHOP", "WAITING")["cause_age_ms"] is not None, "the outage has no age")
        user.sql("DROP CONNECTOR shop;", "pg_drop_replication_slot" if kind is Worker else '"drop_connector"', output="json")
        user.sql(f"DROP CONNECTOR `{SINK}`; DROP CONNECTOR IF EXISTS shop; SHOW CONNECTORS;",
                 f"Dropped connector {SINK}", "does not exist", "There are no connectors")
        worker.kill()
        user.sql("SHOW CONNECTORS;", "No Connect worker answers", fails=True)
        clean(server.log.read_text() + Path(cluster.brokers[0].log).read_text())
        expect("shop.public.t" in clean(str(records(cluster, "_ottla-sql-default_-commands"))), "the lane can't read the command topic")


def lane() -> None:
    for name in sys.argv[1:] or ("ottla", "apache"):
        check({"ottla": Worker, "apache": ApacheWorker}[name])
        say(f"{name}: SQL and the console create, show, pause, restart and drop connectors, and show no password")


if __name__ == "__main__":
    main(lane)
