"""Checks that a large transaction, and the copy of its table, need no more of the worker's memory than a tenth of them."""
import argparse
import os
from pathlib import Path

from brokers import Cluster, main, say
from connect_servers import Postgres, Worker
from connect_source_case import Case
from containers import expect, wait_for
from sql_memory import MIB, peak_bytes

# The allocator keeps freed pages for a while, so two equal runs differ by some batches.
NOISE_BYTES = 12 * MIB
# Without these, ten million records would take 5 GB of disk, twice.
SMALL_TOPIC = {"topic.creation.default.retention.bytes": str(64 * MIB), "topic.creation.default.segment.bytes": str(64 * MIB)}


def cpu_seconds(worker: Worker) -> float:
    return sum(map(int, Path(f"/proc/{worker.process.pid}/stat").read_text().rpartition(")")[2].split()[11:13])) / os.sysconf("SC_CLK_TCK")


def measure(case: Case, what: str, rows: int) -> int:
    """Lets the stopped connector write so many records, and gives the worker's peak of memory."""
    written, seconds = case.metric("records_out_total"), cpu_seconds(case.worker)
    case.resume()
    case.catch_up(3600)
    wait_for(lambda: f"{rows} records, not {case.metric('records_out_total') - written}",
             lambda: case.metric("records_out_total") - written == rows)
    peak, seconds = peak_bytes(case.worker), cpu_seconds(case.worker) - seconds
    say(f"{what} of {rows:,} rows: at most {peak / MIB:.0f} MiB, {rows / seconds:,.0f} rows for each CPU second of the worker")
    case.stop()
    return peak


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", type=int, default=int(os.environ.get("CONNECT_ROWS", "10000000")), help="or $CONNECT_ROWS")
    large, peaks = parser.parse_args().rows, []
    with Cluster(1, ["log.retention.check.interval.ms=1000"]) as cluster, Postgres(cluster, ["fsync=off", "autovacuum=off"]) as server:
        for rows in (large // 10, large):
            with Worker(cluster, group=f"rows-{rows}") as worker:
                case = Case(f"rows_{rows}", cluster, worker, server, newest=False)
                case.run("CREATE TABLE t (id int PRIMARY KEY, note text)", SMALL_TOPIC | {"status.update.interval.ms": ""})
                case.stop()
                server.sql(f"INSERT INTO t SELECT i, 'row ' || i FROM generate_series(1, {rows}) i", case.name, seconds=1800)
                streamed = measure(case, "a transaction", rows)
                worker.ask("DELETE", f"{case.path}/offsets")
                peaks.append((streamed, measure(case, "a copy", rows)))
        for small, big in zip(*peaks, strict=True):
            expect(big <= small + NOISE_BYTES, f"ten times the rows take {big // MIB} MiB instead of {small // MIB} MiB")


if __name__ == "__main__":
    main(lane)
