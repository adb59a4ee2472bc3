#!/usr/bin/env python3
"""Runs Nexmark's queries on the embedded engine and on Flink, checks that the results are equal, and prints a table of their costs.

    cargo build --profile dist -p ottla && python3 tests/lanes/nexmark.py      needs Java 17, Maven and a quiet machine

Both engines read JSON from topics of one partition, write JSON exactly once, and commit each second. The broker's work is not counted.
The embedded engine is a new process for each query, and counts from its CREATE. Flink counts its task manager and its job manager,
without their JIT compilers. It first runs one query for nothing, and the first part of each query is not counted either.
Flink runs queries in its own SQL, not the translations. It keeps state in its heap, and for q20 in RocksDB. An event is a record that
the query reads. Memory is the peak resident size; for Flink, that of both processes with default sizes, which run all queries in turn.
A busy machine favours Ottla: Flink then takes more checkpoints for the same events, and its JIT compilers finish later.
"""
import argparse
import contextlib
import os
import re
import subprocess
import time
import urllib.error
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

from brokers import Cluster, LaneFailed, binary, main, say, use_dist_binary
from containers import call, expect
from flink import BUILD, LocalFlink, http, install, wait_for
from nexmark_queries import BIDS, COLUMNS, PEOPLE, QUERIES, Query
from sql_engines import BROKER_SETTINGS, Progress, group_of, ksql, last_failure, started_flink
from sql_server import SqlServer

# Flink counts from its last commit within this share of a query's events.
WARM_SHARE = 0.6
# The time for the offsets of a completed checkpoint to reach the broker.
COMMIT_MS = 400
STALL_SECONDS_MAX = 300
# Memory has Flink's defaults. ParallelGC needs the least CPU; the second option keeps the compilers' threads, and so their times.
FLINK_SETTINGS: dict[str, object] = {
    "env.java.default-opts.taskmanager": "-XX:+UseParallelGC -XX:-UseDynamicNumberOfCompilerThreads", "taskmanager.numberOfTaskSlots": 1,
    "env.java.default-opts.jobmanager": "-XX:+UseSerialGC -XX:-UseDynamicNumberOfCompilerThreads",
    "env.java.opts.sql-gateway": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC",
    "web.checkpoints.history": 10_000, "web.refresh-interval": "200ms",
}
JOB_SETTINGS = {"execution.checkpointing.interval": "1s", "pipeline.object-reuse": "true", "table.local-time-zone": "UTC",
                "execution.checkpointing.min-pause": f"{COMMIT_MS}ms"}
END_MARK = b"end of the result\n"


class Sample(NamedTuple):
    events: int
    cpu_seconds: float
    time_ms: float = 0


class Run(NamedTuple):
    rate: float  # Events per CPU second.
    megabytes: float
    result: tuple[int, int]  # The count of rows, and the sum of their hashes.
    is_cold: bool = False


def cpu_seconds(pid: int) -> float:
    """The time of a process, without that of a JVM's compilers."""
    def ticks(stat: str) -> int:
        return sum(map(int, stat.rsplit(")", 1)[1].split()[11:13]))

    total = ticks(Path(f"/proc/{pid}/stat").read_text())
    for thread in os.listdir(f"/proc/{pid}/task"):
        with contextlib.suppress(OSError):
            stat = Path(f"/proc/{pid}/task/{thread}/stat").read_text()
            total -= ticks(stat) if "CompilerThre" in stat else 0
    return total / os.sysconf("SC_CLK_TCK")


def peak_megabytes(pid: int) -> float:
    return int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) / 1024


def rate(first: Sample, last: Sample) -> float:
    return (last.events - first.events) / max(last.cpu_seconds - first.cpu_seconds, 0.01)


def warm_start(samples: list[Sample], checkpoints: list[dict[str, Any]]) -> Sample:
    """The point from which Flink counts. A checkpoint commits the offsets of its beginning, shortly after its end."""
    def at(time_ms: float) -> Sample:
        return next((sample for sample in samples if sample.time_ms >= time_ms), samples[-1])

    points = [Sample(at(one["latest_ack_timestamp"] + COMMIT_MS).events, at(one["trigger_timestamp"]).cpu_seconds)
              for one in checkpoints if one["status"] == "COMPLETED"]
    return max((point for point in points if 0 < point.events <= WARM_SHARE * samples[-1].events), default=samples[0])


def run_on_gateway(gateway: str, settings: dict[str, str], statements: list[str]) -> str:
    """The first value of the last statement's result."""
    session = f"{gateway}/v2/sessions/" + http(gateway + "/v2/sessions", {"properties": settings})["sessionHandle"]
    for statement in statements:
        operation = http(session + "/statements", {"statement": statement})["operationHandle"]
        try:
            while (answer := http(f"{session}/operations/{operation}/result/0"))["resultType"] == "NOT_READY":
                time.sleep(0.1)
        except urllib.error.HTTPError as error:
            raise LaneFailed(f"Flink refuses {statement}: {error.read().decode().split('Caused by: ')[-1][:600]}") from None
    return answer["results"]["data"][0]["fields"][0]


class Benchmark:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.events: dict[str, int] = {}
        self.kinds: dict[str, str] = {}

    def tool(self, *words: str) -> list[str]:
        return [binary(), *words, "--bootstrap", self.cluster.bootstrap]

    def load(self, generator: str, kinds: dict[str, str], count: int) -> None:
        call(generator, self.cluster.folder, str(count), *kinds.values(), seconds=3600)
        for topic, kind in kinds.items():
            path = Path(self.cluster.folder, kind)
            call(*self.tool("topic", "create", topic, "--partitions", "1"))
            with path.open("rb") as lines, path.open("rb") as feed:
                self.kinds[topic], self.events[topic] = kind, sum(1 for _ in lines)
                subprocess.run(self.tool("produce", topic, "--batch", "1000"), stdin=feed, capture_output=True, check=True)
            path.unlink()

    def watch(self, group: str, query: Query, pids: list[int], failure: Callable[[], object]) -> list[Sample]:
        """Samples of the committed events, until the input's end."""
        ends = {(topic, 0): self.events[topic] for topic in query.topics}
        samples, moved = [Sample(0, sum(map(cpu_seconds, pids)))], time.monotonic()
        with contextlib.closing(Progress(self.cluster.bootstrap, group, ends)) as progress:
            while samples[-1].events < progress.total:
                time.sleep(0.04)
                samples.append(Sample(progress.records(), sum(map(cpu_seconds, pids)), time.time() * 1000))
                if samples[-1].events > samples[-2].events:
                    moved = time.monotonic()
                elif (stalled := time.monotonic() - moved) > 20:
                    expect(not (cause := failure()) and stalled < STALL_SECONDS_MAX, f"{group} stands at {samples[-1].events} events: {cause}")
                    time.sleep(1)
        return samples

    def digest(self, topic: str, query: Query) -> tuple[int, int]:
        """Reads the values of a stopped query. Both engines write the same bytes for the same row."""
        call(*self.tool("produce", topic, "--key-separator", ":"), feed="end:" + END_MARK.decode())
        consume = self.tool("consume", topic, "--isolation", "read_committed", "--timeout-ms", "60000")
        with subprocess.Popen(consume, stdout=subprocess.PIPE, bufsize=1 << 20) as consumer:
            rows: dict[object, int] = {}
            for number, line in enumerate(consumer.stdout or []):
                if line == END_MARK:
                    consumer.kill()
                    return len(rows), sum(rows.values())
                rows[tuple(line.split(b",")[:query.key_columns]) if query.key_columns else number] = hash(line)
        raise LaneFailed(f"{topic} has an open transaction")

    def embedded(self, name: str, query: Query) -> Run:
        kind, topic = "TABLE" if "GROUP BY" in query.embedded else "STREAM", "embedded-" + name
        with SqlServer(self.cluster) as server:
            for source in query.topics:
                ksql(server.url, f"CREATE STREAM IF NOT EXISTS {source} ({COLUMNS[self.kinds[source]]}) "
                                 f"WITH (kafka_topic='{source}', value_format='JSON', timestamp='date_time');")
            pid = server.process.pid
            start = Sample(0, cpu_seconds(pid))
            properties = {"commit.interval.ms": "1000", "cache.max.bytes.buffering": "10000000"}
            answer = ksql(server.url, f"CREATE {kind} {name} WITH (kafka_topic='{topic}') AS {query.embedded};", properties)
            query_id = answer["commandStatus"]["queryId"]
            end = self.watch(group_of(query_id), query, [pid], lambda: ksql(server.url, f"EXPLAIN {query_id};")["queryDescription"]["queryErrors"])
            megabytes = peak_megabytes(pid)
            ksql(server.url, f"TERMINATE {query_id};")
            run = Run(rate(start, end[-1]), megabytes, self.digest(topic, query))
            ksql(server.url, f"DROP {kind} {name} DELETE TOPIC;")
            # After a clean stop, the next server need not wait for this one's session.
            server.process.terminate()
            server.process.wait()
        return run

    def flink_tables(self, name: str, query: Query) -> list[str]:
        both = f"'properties.bootstrap.servers' = '{self.cluster.bootstrap}', 'value.format' = 'json'"
        time_column = ", t AS TO_TIMESTAMP_LTZ(date_time, 3), WATERMARK FOR t AS t - INTERVAL '4' SECOND" if "INTERVAL" in query.flink else ""
        sources = [f"""CREATE TEMPORARY TABLE {topic} ({COLUMNS[self.kinds[topic]]}{time_column}) WITH ({both}, 'connector' = 'kafka',
                       'topic' = '{topic}', 'properties.group.id' = '{name}', 'properties.isolation.level' = 'read_committed',
                       'scan.startup.mode' = 'earliest-offset')""" for topic in query.topics]
        columns, connector = query.result.upper(), "'kafka'"
        if query.key_columns:
            key = ", ".join(column.split()[0] for column in columns.split(",")[:query.key_columns])
            columns, connector = f"{columns}, PRIMARY KEY ({key}) NOT ENFORCED", "'upsert-kafka', 'key.format' = 'json'"
        return [*sources, f"""CREATE TEMPORARY TABLE sink ({columns}) WITH ({both}, 'connector' = {connector}, 'topic' = '{name}',
            'value.json.encode.decimal-as-plain-number' = 'true', 'sink.delivery-guarantee' = 'exactly-once',
            'sink.transactional-id-prefix' = '{name}-sink', 'properties.transaction.timeout.ms' = '900000',
            'properties.batch.size' = '262144', 'properties.linger.ms' = '50')"""]

    def on_flink(self, flink: LocalFlink, name: str, query: Query) -> Run:
        name, pids = "flink-" + name, [flink.job_manager.pid, flink.task_managers[0].pid]
        call(*self.tool("topic", "create", name, "--partitions", "1"))
        for pid in pids:
            Path(f"/proc/{pid}/clear_refs").write_text("5")  # Resets the peak.
        job = run_on_gateway(flink.gateway, JOB_SETTINGS | query.settings, [*self.flink_tables(name, query), "INSERT INTO sink " + query.flink])
        url = f"{flink.url}/jobs/{job}"
        samples = self.watch(name, query, pids, lambda: last_failure(url))
        megabytes = sum(map(peak_megabytes, pids))
        # The last watermark can follow the last offset's checkpoint.
        completed = http(url + "/checkpoints")["counts"]["completed"]
        wait_for("one more checkpoint", lambda: http(url + "/checkpoints")["counts"]["completed"] > completed)
        expect(not (cause := last_failure(url)), f"Flink has restarted {name}: {cause}")
        http(url + "/stop", {"formatType": "NATIVE"})
        wait_for("the end of the job", lambda: http(url + "/status")["status"] == "FINISHED")
        start = warm_start(samples, http(url + "/checkpoints")["history"])
        run = Run(rate(start, samples[-1]), megabytes, self.digest(name, query), is_cold=start.events == 0)
        call(*self.tool("topic", "delete", name))
        return run


def table_row(name: str, ours: Run | None, theirs: Run | None) -> str:
    rows = [run.result[0] for run in (ours, theirs) if run]
    rates = [f"{run.rate:,.0f}{' (cold)' if run.is_cold else ''}" if run else "" for run in (ours, theirs)]
    sizes = [f"{run.megabytes:,.0f}" if run else "" for run in (ours, theirs)]
    ratios = [f"{ours.rate / theirs.rate:.2f}", f"{ours.megabytes / theirs.megabytes:.2f}"] if ours and theirs else ["", ""]
    return "| " + " | ".join([name, f"{rows[0]:,}", *rates, ratios[0], *sizes, ratios[1]]) + " |"


def build_generator() -> str:
    manifest, target = str(Path(__file__).with_name("nexmark") / "Cargo.toml"), os.path.join(BUILD, "nexmark")
    call("cargo", "build", "--release", "--locked", "--manifest-path", manifest, "--target-dir", target, seconds=1800)
    return os.path.join(target, "release", "ottla-nexmark")


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--events", type=int, default=1_000_000, help="events in each of the two sets of topics (default: %(default)s)")
    parser.add_argument("--queries", nargs="+", choices=QUERIES, default=list(QUERIES), metavar="QUERY", help="of " + " ".join(QUERIES))
    parser.add_argument("--engine", choices=["embedded", "flink"], help="run only this one")
    parser.add_argument("--generator", help="a built program of tests/lanes/nexmark")
    options = parser.parse_args()
    use_dist_binary()
    queries, generator, wrong = {name: QUERIES[name] for name in options.queries}, options.generator or build_generator(), []
    install()
    with Cluster(1, [*BROKER_SETTINGS, "group.initial.rebalance.delay.ms=0"]) as cluster, contextlib.ExitStack() as stack:
        benchmark = Benchmark(cluster)
        for kinds in (BIDS, PEOPLE):
            if any(query.topics[0] in kinds for query in queries.values()):
                benchmark.load(generator, kinds, options.events)
        flink = None if options.engine == "embedded" else stack.enter_context(started_flink(cluster, 1, FLINK_SETTINGS))
        if flink:
            benchmark.on_flink(flink, "warm-up", queries[options.queries[0]])
        say("| query | rows | embedded, events per CPU second | Flink | ratio | embedded, peak MiB | Flink | ratio |\n|---|" + "---:|" * 7)
        for name, query in queries.items():
            ours = None if options.engine == "flink" else benchmark.embedded(name, query)
            theirs = benchmark.on_flink(flink, name, query) if flink else None
            say(table_row(name, ours, theirs))
            results = [run.result for run in (ours, theirs) if run]
            if results[0] != results[-1] or not results[0][0]:
                wrong.append(f"{name} ({' and '.join(str(rows) for rows, _ in results)} rows)")
    expect(not wrong, "the results differ or are empty: " + ", ".join(wrong))


if __name__ == "__main__":
    main(lane)
