"""Lane `sql_state`: a query keeps ten times as much state as the server's memory limit, and the process stays within it.

The lane fills a table in random order of keys, updates a part, and asks for rows. Then it kills the server twice: once it keeps its
state folder, and once it must rebuild it from the changelog.
"""
import argparse
import hashlib
import os
import re
import shutil
import subprocess
import time
from pathlib import Path

from brokers import Cluster, binary, main, say
from containers import expect
from sql_server import SqlServer

MIB = 1 << 20
VALUE_BYTES = 1024
PATIENCE_SECONDS = 1800
SETTINGS = ["offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "group.initial.rebalance.delay.ms=0"]
STATEMENTS = f"""SET 'auto.offset.reset' = 'earliest';
    CREATE STREAM notes (k STRING KEY, v STRING) WITH (kafka_topic='notes', value_format='DELIMITED', partitions=1);
    CREATE TABLE firsts WITH (value_format='JSON') AS
    SELECT k, COUNT(*) AS n, SUBSTRING(EARLIEST_BY_OFFSET(v), {VALUE_BYTES - 15}) AS ending FROM notes GROUP BY k;"""


def key(number: int) -> str:
    return hashlib.sha256(str(number).encode()).hexdigest()[:16]


def produce(cluster: Cluster, numbers: range, repeats: int) -> None:
    """The value of each record is its key, repeated."""
    command = [binary(), "produce", "notes", "--key-separator", ":", "--bootstrap-server", cluster.bootstrap]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True) as producer:
        assert producer.stdin is not None
        producer.stdin.writelines(f"{name}:{name * repeats}\n" for name in map(key, numbers))
    expect(producer.returncode == 0, "the producer has failed")


def check_rows(server: SqlServer, updated: range, count: int) -> None:
    """Waits for the last update. Then a scan of the whole table must find exactly the updated rows."""
    last, deadline = f"SELECT n FROM firsts WHERE k = '{key(updated[-1])}';", time.monotonic() + PATIENCE_SECONDS
    while not (server.accepts(last) and server.run(last) == [{"N": count}]):
        expect(time.monotonic() < deadline, f"the query does not catch up:\n{server.log.read_text()}")
        time.sleep(1)
    found = sorted((row["K"], row["N"], row["ENDING"]) for row in server.run("SELECT * FROM firsts WHERE n <> 1 OR ending <> k;"))
    expect(found == sorted((name, count, name) for name in map(key, updated)), f"the table has wrong rows among {len(found)}")


def status_bytes(server: SqlServer, name: str) -> int:
    return int(re.findall(rf"{name}:\s*(\d+) kB", Path(f"/proc/{server.process.pid}/status").read_text())[0]) * 1024


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--limit-mib", type=int, default=96, help="the server's memory limit")
    parser.add_argument("--times", type=float, default=10, help="the size of the state, in memory limits")
    options = parser.parse_args()
    limit = options.limit_mib * MIB
    numbers = range(int(options.times * limit) // VALUE_BYTES)
    os.environ["KSQL_OTTLA_STATE_MEMORY_BYTES"] = str(limit)
    with Cluster(1, SETTINGS) as cluster, SqlServer(cluster) as server:
        server.run(STATEMENTS)
        peaks = []
        for count, step in enumerate(["fill", "restart", "rebuild"], start=2):
            began = time.monotonic()
            if step == "fill":
                produce(cluster, numbers, VALUE_BYTES // 16)
            else:
                server.kill()
                if step == "rebuild":
                    shutil.rmtree(server.state)
                server.start()
            produce(cluster, numbers[::20], 1)
            check_rows(server, numbers[::20], count)
            stored = sum(file.stat().st_blocks * 512 for file in server.state.rglob("*.redb"))
            code = status_bytes(server, "RssFile")
            peaks.append(status_bytes(server, "VmHWM"))
            say(f"{step}: {len(numbers)} keys, {stored // MIB} MiB on disk, at most {peaks[-1] // MIB} MiB resident, "
                f"with {code // MIB} MiB of code, {time.monotonic() - began:.0f} s")
            expect(stored >= options.times * limit, "the state is too small for this test")
        expect(max(peaks) <= limit, f"the server has used more than its limit of {options.limit_mib} MiB")


if __name__ == "__main__":
    main(lane)
