#!/usr/bin/env python3
"""Measures the PostgreSQL source beside Debezium on one database: changes for each CPU second of the worker, and its memory.

    cargo build --profile dist -p ottla && python3 tests/lanes/connect_speed.py      needs PostgreSQL, Java 17 and Maven

The sides take turns. A round copies a table, and then streams a backlog of updates, ten in each transaction. The first round
warms up the JVM, and does not count. Both have their default settings, so Debezium writes without transactions.
"""
import argparse
import collections
import itertools
import os
import statistics
import subprocess
import time

from brokers import Cluster, binary, main, say, use_dist_binary
from connect_servers import JSON_CONVERTER, ApacheWorker, Postgres, Worker, ottla, records
from connect_source_memory import cpu_seconds
from containers import wait_for
from sql_memory import MIB, peak_bytes

TABLES = """
DROP TABLE IF EXISTS orders, zz_marks;
CREATE TABLE orders (id bigint PRIMARY KEY, customer int NOT NULL, state text, total numeric(10,2), made timestamptz, note text);
INSERT INTO orders SELECT i, i % 1000, 'new', i / 100.0, clock_timestamp(), md5(i::text) FROM generate_series(1, {rows}) i;
CREATE TABLE zz_marks (id int PRIMARY KEY); INSERT INTO zz_marks VALUES (1); ANALYZE;
"""
UPDATES = """
DO $$ BEGIN FOR i IN 1..{rows} BY 10 LOOP UPDATE orders SET state = 'paid' WHERE id BETWEEN i AND i + 9; COMMIT; END LOOP; END $$;
INSERT INTO zz_marks VALUES (2);
"""


class Bench:
    def __init__(self, cluster: Cluster, database: Postgres, rows: int) -> None:
        self.cluster, self.database, self.rows = cluster, database, rows

    def round(self, worker: Worker, name: str, schemas: str) -> dict[str, float]:
        """Each phase ends with a row in the table of marks."""
        self.database.sql(TABLES.format(rows=self.rows))
        for table in ("orders", "zz_marks"):
            ottla(self.cluster, "topic", "create", f"{name}.public.{table}", "--partitions", "1")
        settings = self.database.source(name, "public.orders,public.zz_marks")
        for part in ("key", "value"):
            settings |= {f"{part}.converter": JSON_CONVERTER, f"{part}.converter.schemas.enable": schemas}
        figures = self.measure(worker, name, "copy", 1, lambda: worker.create(name, settings))
        worker.ask("PUT", f"/connectors/{name}/pause")
        worker.wait_state(name, "PAUSED")
        self.database.sql(UPDATES.format(rows=self.rows))
        figures |= self.measure(worker, name, "stream", 2, lambda: worker.ask("PUT", f"/connectors/{name}/resume"))
        worker.ask("DELETE", f"/connectors/{name}")
        wait_for("a free slot", lambda: self.database.sql("SELECT count(*) FROM pg_replication_slots WHERE active") == "0")
        self.database.sql(f"SELECT pg_drop_replication_slot('{name}'); DROP PUBLICATION {name}")
        ottla(self.cluster, "topic", "delete", f"{name}.public.orders")
        return figures

    def measure(self, worker: Worker, name: str, phase: str, mark: int, begin) -> dict[str, float]:
        cpu, clock = cpu_seconds(worker), time.monotonic()
        begin()
        records(self.cluster, f"{name}.public.zz_marks", mark)
        last = [binary(), "consume", f"{name}.public.orders", "--bootstrap-server", self.cluster.bootstrap, "--partition", "0",
                "--from", str(mark * self.rows - 1), "--max-messages", "1", "--timeout-ms", "1000"]
        wait_for(f"all rows of the {phase} of {name}", lambda: subprocess.run(last, capture_output=True, check=False).stdout)
        return {f"{phase}, rows for each CPU second": self.rows / (cpu_seconds(worker) - cpu),
                f"{phase}, rows for each second": self.rows / (time.monotonic() - clock)}


def report(figures: dict[str, tuple[list[float], list[float]]]) -> None:
    say("| median (least to most) | Ottla | Debezium | ratio |\n|---|---|---|---|")
    for name, sides in figures.items():
        cells = [f"{statistics.median(side):,.0f}" + (f" ({min(side):,.0f} to {max(side):,.0f})" if side[1:] else "") for side in sides]
        say(f"| {name} | {' | '.join(cells)} | {statistics.median(sides[0]) / statistics.median(sides[1]):.2f} |")


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", type=int, default=int(os.environ.get("CONNECT_ROWS", "200000")), help="or $CONNECT_ROWS")
    parser.add_argument("--repeats", type=int, default=5)
    parser.add_argument("--schemas", nargs="+", choices=("true", "false"), default=["true", "false"], help="the converters' schemas.enable")
    parser.add_argument("--java", default="-Xms256M -Xmx2G -XX:+UseG1GC", help="the default has the heap and collector of Kafka's scripts")
    options, figures = parser.parse_args(), collections.defaultdict(lambda: ([], []))
    use_dist_binary()
    with Cluster(1) as cluster, Postgres(cluster, ["fsync=off", "autovacuum=off"]) as database:
        bench, apache = Bench(cluster, database, options.rows), ApacheWorker(cluster)
        apache.command[1:] = [*options.java.split(), *(word for word in apache.command[1:] if not word.startswith("-X"))]
        with Worker(cluster) as ours, apache:
            figures["MiB without connectors"] = [peak_bytes(ours) / MIB], [peak_bytes(apache) / MIB]
            for repeat, schemas, (side, worker) in itertools.product(range(options.repeats + 1), options.schemas, enumerate((ours, apache))):
                for name, figure in bench.round(worker, f"shop_{repeat}_{schemas}_{side}", schemas).items():
                    figures[f"schemas.enable={schemas}, {name}"][side].extend([figure] if repeat else [])
            figures["MiB at most"] = [peak_bytes(ours) / MIB], [peak_bytes(apache) / MIB]
    report(figures)


if __name__ == "__main__":
    main(lane)
