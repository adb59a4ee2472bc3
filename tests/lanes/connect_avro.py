#!/usr/bin/env python3
"""Copies a table of each type once as Avro, through a real registry, and once as JSON. A sink must get the same rows from both.

    python3 tests/lanes/connect_avro.py      needs PostgreSQL
"""
import re
from pathlib import Path

from brokers import Cluster, free_ports, main, say
from connect_debezium_tables import MODES, SAMPLES, before_the_copy
from connect_servers import Postgres, Worker, ottla
from containers import expect, wait_for

FORMATS = {"json": {}, "avro": {"value.converter": "AvroConverter", "value.converter.value.subject.name.strategy": "RecordNameStrategy"}}


def rows(cluster, database, worker, name):
    file = Path(cluster.folder, f"{name}.txt")
    file.touch()
    ottla(cluster, "topic", "create", name, "--partitions", "1")
    worker.create(name, database.source(name, r"public\..*") | MODES["adaptive"] | FORMATS[name] | {
        "transforms": "route", "transforms.route.type": "RegexRouter", "transforms.route.regex": ".*", "transforms.route.replacement": name})
    worker.create(f"{name}-sink", {"connector.class": "FileStreamSink", "topics": name, "file": str(file)} | FORMATS[name])

    def is_done():
        for task in map(worker.task, (name, f"{name}-sink")):
            expect(task.get("state") != "FAILED", task.get("trace"))
        return b'"snapshot":"last"' in file.read_bytes()
    wait_for(f"the last row in {file}", is_done)
    return re.findall(r'"after":(.*),"source":', file.read_text())


def lane():
    registry = f"127.0.0.1:{free_ports(1)[0]}"
    with Cluster(1, [f"ottla.registry.listener={registry}"]) as cluster, Postgres(cluster, ["fsync=off"]) as database:
        database.sql(before_the_copy())
        database.sql("".join(f"DELETE FROM {table} WHERE one::text ~ 'NaN|Inf';" for table in ("t_numeric", "t_numeric_10_2")))
        with Worker(cluster, {"schema.registry.url": f"http://{registry}", "ottla.allowed.paths": cluster.folder}) as worker:
            from_json, from_avro = (rows(cluster, database, worker, name) for name in FORMATS)
        expect(len(from_json) > len(SAMPLES) and from_avro == from_json, f"the rows differ: {set(from_avro) ^ set(from_json)}")
        shown = ottla(cluster, "consume", "avro", "--decode", "--registry", f"http://{registry}", "--max-messages", str(len(from_avro)))
        expect(shown.count('"postgresql"') == len(from_avro), f"the registry's own decoder can't read all records: {shown[:500]}")
        say(f"{len(from_avro)} rows are equal")


if __name__ == "__main__":
    main(lane)
