"""Lane `sql_timeouts`: the SQL server ends silent connections and stalled queries, and bounds its waits for brokers.

Each check waits for the end and not for a time, so a slow machine only makes the lane longer.
"""
import json
import signal
import socket
from base64 import b64encode

from brokers import Cluster, binary, main, say
from containers import call, expect, wait_for
from sql_rights import BROKER, SERVER, log_in
from sql_server import SqlServer

PATIENCE_SECONDS = 900
SQL_LOGINS_MAX = 4


def connect(server: SqlServer, text: str) -> socket.socket:
    connection = socket.create_connection(("127.0.0.1", server.port), timeout=PATIENCE_SECONDS)
    connection.sendall(text.encode())
    return connection


def post(path: str, body: str, login: str = "ann:ann-secret", missing_bytes: int = 0) -> str:
    return (f"POST {path} HTTP/1.1\r\nAuthorization: Basic {b64encode(login.encode()).decode()}\r\nConnection: close\r\n"
            f"Content-Length: {len(body) + missing_bytes}\r\n\r\n{body}")


def read_to_end(connection: socket.socket) -> bytes:
    with connection, connection.makefile("rb") as answer:
        return answer.read()


def check_stalled_reader(server: SqlServer) -> None:
    with connect(server, post("/query-stream", json.dumps({"sql": f"SELECT '{'x' * 100_000}' FROM taps EMIT CHANGES;"}))) as stalled:
        expect(b" 200 " in stalled.recv(100), "the push query does not start")
        call(binary(), "produce", "taps", feed="1\n" * 1000)
        show = post("/ksql", json.dumps({"ksql": "SHOW QUERIES;"}))
        wait_for("the end of the stalled query", lambda: b'"queries":[]' in read_to_end(connect(server, show)), PATIENCE_SECONDS)
    say("SQL_STALL_MAX: the query of a stalled reader has ended")


def check_frozen_broker(cluster: Cluster, server: SqlServer) -> None:
    """Each login blocks a thread until its request times out, so the last ones don't get their turn."""
    broker = cluster.brokers[0].process
    broker.send_signal(signal.SIGSTOP)
    try:
        waiting = [connect(server, post("/ksql", "{}", f"ann:{number}")) for number in range(20 * SQL_LOGINS_MAX)]
        answers = [read_to_end(waiting[0]), read_to_end(waiting[-1])]
    finally:
        broker.send_signal(signal.SIGCONT)
    expect(all(b" 503 " in answer for answer in answers) and b"is busy" in answers[-1], f"the answers are {answers}")
    say("SQL_LOGINS_MAX, SQL_WAIT_MAX: further logins have waited, and got status 503")


def lane() -> None:
    cluster = Cluster(1)
    cluster.brokers[0].set(*BROKER)
    cluster.brokers[0].set("super.users=User:ANONYMOUS;User:server;User:ann")
    cluster.brokers[0].listen("LOGIN")
    with cluster:
        log_in(cluster, "ann")
        with SqlServer(cluster, settings=[*SERVER, f"bootstrap.servers={cluster.addresses('LOGIN')}"]) as server:
            server.run("CREATE STREAM taps (fare INT) WITH (KAFKA_TOPIC='taps', VALUE_FORMAT='DELIMITED', PARTITIONS=1);")
            silent = [
                ("SQL_HEAD_MAX: a connection without a byte", connect(server, ""), b""),
                ("SQL_HEAD_MAX: half a request", connect(server, "GET /info HT"), b""),
                ("SQL_IDLE_MAX: inserts without a row", connect(server, post("/inserts-stream", '{"target":"taps"}\n', missing_bytes=9)), b"No row"),
                ("SQL_IDLE_MAX: HTTP/2 without a request", connect(server, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), b""),
            ]
            check_stalled_reader(server)
            check_frozen_broker(cluster, server)
            for name, connection, reason in silent:
                expect(reason in read_to_end(connection), f"{name}: the answer lacks {reason!r}")
                say(f"{name}: closed")
            server.run("DROP STREAM taps;")


if __name__ == "__main__":
    main(lane)
