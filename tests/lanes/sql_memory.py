#!/usr/bin/env python3
"""A step of the lane `sql`: 32 parallel requests of each kind, at their largest size, keep the server below 1.5 times its memory limit.

Each request gets its answer or a refusal that names the limit, and a small request passes meanwhile.

    sql_memory.py [--limit-mib N] [KIND...]    only this step; each kind gets a new server, so that it has its own peak
"""
import argparse
import http.client
import json
import re
import socket
import struct
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from brokers import Cluster, binary, main, say
from containers import call, expect, wait_for
from sql_server import SqlServer

MIB, PARALLEL, PATIENCE_SECONDS = 1 << 20, 32, 300
SETTINGS = ["offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "group.initial.rebalance.delay.ms=0"]
FIELDS = ", ".join(f"f{number} INT" for number in range(1000))
DEFINITIONS = f"""SET 'auto.offset.reset' = 'earliest';
    CREATE STREAM one (k STRING KEY, v STRING) WITH (kafka_topic='one', value_format='JSON', partitions=1);
    CREATE STREAM big (v STRING) WITH (kafka_topic='big', value_format='DELIMITED', partitions=1);
    CREATE STREAM lists (v ARRAY<INT>) WITH (kafka_topic='lists', value_format='JSON', partitions=1);
    CREATE TABLE lasts AS SELECT k, LATEST_BY_OFFSET(v) AS v FROM one GROUP BY k;
    CREATE TYPE part AS STRUCT<{FIELDS}>;
    CREATE STREAM wide ({", ".join(f"c{number} part" for number in range(99))}) WITH (kafka_topic='wide', value_format='JSON', partitions=1);
    INSERT INTO one VALUES ('a', 'x');"""
# A row of 16 MB, from a statement of a hundred bytes.
HUGE = "RPAD(v, 8000000, v) AS a, RPAD(v, 7999999, v) AS b"
NUMBERS = "1," * 125_000 + "1"


def body(statements: str, **variables: str) -> bytes:
    return json.dumps({"ksql": statements, "streamsProperties": {"auto.offset.reset": "earliest"}, "sessionVariables": variables}).encode()


FUNCTIONS, ROWS = body("SHOW FUNCTIONS;" * 2000), body(f"SELECT {HUGE} FROM one EMIT CHANGES LIMIT 1;")
# The path, the body, and whether the client reads its answer.
KINDS = {
    "answers": ("/ksql", FUNCTIONS, True),
    "unread answers": ("/ksql", body("SHOW VARIABLES;" * 17, a="x" * 1_000_000), False),
    "descriptions": ("/ksql", body("DESCRIBE wide;"), True),
    "statements": ("/ksql", body(f"EXPLAIN SELECT ARRAY[{NUMBERS}] FROM missing EMIT CHANGES;" * 4), True),
    "variables": ("/ksql", body("EXPLAIN SELECT '${a}' FROM one EMIT CHANGES;" * 16, a="\x01" * 170_000), True),
    "pull queries": ("/query", body(f"SELECT {HUGE} FROM lasts;"), True),
    "push queries": ("/query-stream", ROWS, True),
    "unread rows": ("/query-stream", ROWS, False),
    "state": ("/query-stream", body("SELECT v, COLLECT_LIST(v)[0] FROM big GROUP BY v EMIT CHANGES LIMIT 15;"), True),
    "print": ("/query", body("PRINT big FROM BEGINNING LIMIT 16;"), False),
    "inserts": ("/inserts-stream", b'{"target":"lists"}\n{"v":[' + b"1," * 524_000 + b"1]}\n", True),
}


def send(server: SqlServer, path: str, data: bytes | None, keep: ExitStack | None = None) -> tuple[int, bytes]:
    """The status, and the ends of the answer. With `keep`, a successful answer stays unread."""
    connection = http.client.HTTPConnection("127.0.0.1", server.port, timeout=PATIENCE_SECONDS)
    connection.request("GET" if data is None else "POST", path, data)
    answer = connection.getresponse()
    if keep is not None:
        keep.callback(connection.close)
        keep.callback(answer.close)
        return answer.status, b""
    ends = b""
    while piece := answer.read(MIB):
        ends = ends[-MIB:] + piece
    connection.close()
    return answer.status, ends


def over_http1(path: str, data: bytes, reads: bool, server: SqlServer, keep: ExitStack) -> list[int]:
    with ThreadPoolExecutor(PARALLEL) as pool:
        sent = [pool.submit(send, server, path, data, None if reads else keep) for _ in range(PARALLEL)]
        check_small(server)
        answers = [one.result() for one in sent]
    for status, text in answers:
        names_limit = not reads or re.search(rb"ottla\.state\.memory\.bytes|The answers have over|MISSING does not exist", text)
        expect(status == 200 or (status in (400, 413, 429) and names_limit), f"{path} answers {status}: {text[-500:]!r}")
    return [status for status, _ in answers]


def over_http2(server: SqlServer, keep: ExitStack) -> list[int]:
    """Requests on one connection, whose client lets no answer through. Returns no statuses, because HPACK hides them."""
    def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
        return len(payload).to_bytes(3) + struct.pack(">BBI", kind, flags, stream) + payload

    data, headers, settings = 0, 1, 4
    connection = keep.enter_context(socket.create_connection(("127.0.0.1", server.port), PATIENCE_SECONDS))
    connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(settings, 0, 0, b""))
    for stream in range(1, 2 * PARALLEL, 2):
        connection.sendall(frame(headers, 4, stream, b"\x83\x86\x04\x06/query\x01\x09localhost") + frame(data, 1, stream, ROWS))
    frames, answered = keep.enter_context(connection.makefile("rb")), 0
    while answered < PARALLEL:
        head = frames.read(9)
        expect(len(head) == 9, "the server has closed the HTTP/2 connection")
        frames.read(int.from_bytes(head[:3]))
        answered += head[3] == headers
    return []


def check_small(server: SqlServer) -> None:
    status, text = send(server, "/ksql", body("SHOW STREAMS;"))
    expect(status == 200, f"large requests shut out a small one: {text!r}")


def used_bytes(server: SqlServer) -> int:
    found = re.search(rb"\nottla_sql_request_memory_bytes (\d+)", send(server, "/metrics", None)[1])
    return int(found[1]) if found else 0


def peak_bytes(server: SqlServer) -> int:
    return int(re.findall(r"VmHWM:\s*(\d+) kB", Path(f"/proc/{server.process.pid}/status").read_text())[0]) * 1024


Load = Callable[[SqlServer, ExitStack], list[int]]
LOADS: dict[str, Load] = {**{name: partial(over_http1, *kind) for name, kind in KINDS.items()}, "HTTP/2": over_http2}


def prepare(server: SqlServer) -> None:
    server.run(DEFINITIONS)
    call(binary(), "produce", "big", "--bootstrap-server", server.bootstrap, feed="".join(f"{letter * 1_000_000}\n" for letter in "abcdefghijklmnop"))
    wait_for(lambda: "the row of the table", lambda: server.accepts("SELECT v FROM lasts;") and server.run("SELECT v FROM lasts;") != [])


def apply(server: SqlServer, name: str) -> list[int]:
    with ExitStack() as keep:
        statuses = LOADS[name](server, keep)
        check_small(server)
    wait_for(lambda: f"the memory of the {name} to return", lambda: used_bytes(server) < MIB)
    return statuses


def check_memory(server: SqlServer, limit_mib: int = 256) -> None:
    prepare(server)
    for name in LOADS:
        apply(server, name)
        expect(peak_bytes(server) <= 1.5 * limit_mib * MIB, f"{name}: the server has used {peak_bytes(server) // MIB} MiB")
    status, text = send(server, "/query-stream", ROWS)
    expect(status == 200 and text.endswith(b'xx"]\n'), f"an idle server refuses a large row: {text[-500:]!r}")
    say(f"{PARALLEL} requests of each of {len(LOADS)} kinds take at most {peak_bytes(server) // MIB} MiB, with a limit of {limit_mib} MiB")


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--limit-mib", type=int, default=256, help="the server's memory limit")
    parser.add_argument("kinds", nargs="*", default=list(LOADS))
    options = parser.parse_args()
    settings, peaks = [f"ottla.state.memory.bytes={options.limit_mib * MIB}", "ottla.session.timeout.ms=6000"], []
    with Cluster(1, SETTINGS) as cluster, SqlServer(cluster, settings=settings) as server:
        prepare(server)
        for name in options.kinds:
            statuses = apply(server, name)
            peaks.append(peak_bytes(server) / MIB)
            say(f"{name}: {peaks[-1]:.0f} MiB, statuses {({status: statuses.count(status) for status in sorted(statuses)})}")
            server.process.terminate()
            server.process.wait()
            server.start()
    expect(max(peaks) <= 1.5 * options.limit_mib, f"the server has used more than 1.5 times its limit of {options.limit_mib} MiB")


if __name__ == "__main__":
    main(lane)
