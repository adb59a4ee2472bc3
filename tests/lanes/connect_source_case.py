"""What the checks of `connect_source.py` share: a database of their own, and a source that reads it."""
import contextlib
import json
import signal
import subprocess
from collections.abc import Iterator, Mapping
from typing import Any

from brokers import Cluster
from connect_servers import Postgres, Worker, records
from containers import expect, wait_for

TABLE = "CREATE TABLE t (id int PRIMARY KEY, n int);"
# Each batch is a transaction in Ottla, so a check has minutes to interrupt some thousand rows.
SLOWLY = {"max.batch.size": "2", "snapshot.fetch.size": "7"}
Settings = Mapping[str, str] | None


def same(found: object, expected: object) -> None:
    expect(found == expected, f"{str(found)[:1500]}\ninstead of\n{str(expected)[:1500]}")


def contains(text: object, *parts: str) -> None:
    for part in parts:
        expect(part in str(text), f"{part!r} is not in {text}")


class Case:
    """The database, the connector, its slot, its publication and its topics' prefix have one name."""

    def __init__(self, name: str, cluster: Cluster, worker: Worker, server: Postgres, newest: bool) -> None:
        self.name, self.cluster, self.worker, self.newest = name, cluster, worker, newest
        self.path = f"/connectors/{name}"
        self.move_to(server)

    def move_to(self, server: Postgres) -> None:
        self.server = server
        server.sql(f"CREATE DATABASE {self.name}")

    @contextlib.contextmanager
    def own_server(self, *settings: str) -> Iterator[Postgres]:
        with Postgres(self.cluster, ["fsync=off", *settings], self.newest) as server:
            self.move_to(server)
            yield server

    def sql(self, statements: str) -> str:
        return self.server.sql(statements, self.name)

    @contextlib.contextmanager
    def transaction(self, statements: str, last: str = "") -> Iterator[str]:
        """Stays open, and then runs `last` and commits. Gives the id of its process."""
        with subprocess.Popen([*self.server.client("psql", self.name), "-XAtq", "-vON_ERROR_STOP=1"], text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as psql:
            print(f"BEGIN; {statements}; SELECT pg_backend_pid();", file=psql.stdin, flush=True)
            yield psql.stdout.readline().strip()
            psql.communicate(f"{last}; COMMIT;")
            same(psql.returncode, 0)

    @contextlib.contextmanager
    def frozen_worker(self) -> Iterator[None]:
        self.worker.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.worker.process.send_signal(signal.SIGCONT)

    def settings(self, more: Settings = None) -> dict[str, str]:
        converters = {f"{part}.converter{name}": value for part in ("key", "value")
                      for name, value in (("", "org.apache.kafka.connect.json.JsonConverter"), (".schemas.enable", "false"))}
        ours = {"status.update.interval.ms": "500", "topic.creation.default.partitions": "1"}
        return {**self.server.source(self.name, "public.t.*", self.name), **converters, **ours, **(more or {})}

    def start(self, more: Settings = None) -> None:
        """Creates, changes or resumes the connector."""
        self.worker.create(self.name, self.settings(more))
        self.resume()

    def resume(self) -> None:
        self.worker.ask("PUT", f"{self.path}/resume")

    def run(self, statements: str, more: Settings = None) -> None:
        self.sql(statements)
        self.start(more)
        self.catch_up()

    def stop(self) -> None:
        self.worker.ask("PUT", f"{self.path}/stop")
        senders = f"SELECT count(*) FROM pg_stat_activity WHERE datname = '{self.name}' AND backend_type = 'walsender'"
        wait_for("the task's end", lambda: not self.task() and self.sql(senders) == "0")

    def reset(self) -> str:
        self.stop()
        answer = self.worker.ask("DELETE", f"{self.path}/offsets")
        self.resume()
        return str(answer)

    def accept_gap(self) -> None:
        self.stop()
        offset = {"partition": {"server": self.name}, "offset": {"lsn": self.offset()["lsn"]}}
        self.worker.ask("PATCH", f"{self.path}/offsets", {"offsets": [offset]})
        self.resume()
        self.catch_up()

    def expect_lasting_warning(self, text: str) -> None:
        self.wait_status("warnings", text)
        self.catch_up()
        self.worker.stop()
        self.worker.start()
        self.wait_status("warnings", text)
        self.accept_gap()
        expect(text not in str(self.task()), "the warning has outlasted its acceptance")

    def refusal(self, more: Settings = None) -> str:
        """The error for these settings, which must leave nothing behind."""
        everything = f"TABLE pg_publication; TABLE pg_publication_rel; SELECT slot_name FROM pg_replication_slots WHERE database = '{self.name}'"
        before = self.sql(everything)
        status, answer = self.worker.request("PUT", f"{self.path}_refused/config", self.settings(more))
        expect(status == 400, f"{more} got {status}: {answer}")
        same((self.sql(everything), self.worker.request("GET", f"{self.path}_refused")[0]), (before, 404))
        return answer["message"]

    def task(self) -> dict[str, Any]:
        return self.worker.task(self.name)

    def wait_status(self, field: str, *parts: str) -> None:
        wait_for(lambda: f"{parts} in {field}: {self.task()}", lambda: all(part in str(self.task().get(field)) for part in parts))

    def expect_gap(self, cause: str) -> None:
        contains(self.worker.wait_state(self.name, "FAILED")["trace"], cause, f"ottla connect reset {self.name}", "deleted meanwhile")

    def offset(self) -> dict[str, Any]:
        status, answer = self.worker.request("GET", f"{self.path}/offsets")
        return answer["offsets"][0]["offset"] if status == 200 and answer["offsets"] else {}

    def metric(self, name: str) -> float:
        start = f'ottla_connect_connector_{name}{{connector="{self.name}"}}'
        return sum(float(line.split()[-1]) for line in self.worker.ask("GET", "/metrics").splitlines() if line.startswith(start))

    def slot(self, column: str) -> str:
        return self.sql(f"SELECT {column} FROM pg_replication_slots WHERE slot_name = '{self.name}'")

    def catch_up(self, seconds: int = 90) -> None:
        """Waits until the connector has confirmed all that the log has now, and some more."""
        wait_for(lambda: f"a slot: {self.task()}", lambda: self.is_alive() and self.slot("confirmed_flush_lsn"))
        end = self.sql("SELECT pg_logical_emit_message(true, 'lane', '')")
        wait_for(lambda: f"the slot to pass {end}: {self.task()}",
                 lambda: self.is_alive() and self.slot(f"confirmed_flush_lsn > '{end}', pg_sleep(0.2)") == "t|", seconds)
        wait_for("the copies of added tables", lambda: (offset := self.offset()) and all("copy" not in t for t in offset["tables"].values()))

    def is_alive(self) -> bool:
        task = self.task()
        expect(task.get("state") != "FAILED", f"{self.name} has failed: {task}")
        return True

    def events(self, count: int, table: str = "t") -> list[dict[str, Any]]:
        """All records of a table, which must be so many, with parsed keys and values."""
        self.catch_up()
        topic = f"{self.name}.public.{table}"
        found = records(self.cluster, topic, quiet_seconds=1)
        if len(found) < count:
            found = records(self.cluster, topic, count)
        expect(len(found) == count, f"{topic} has {len(found)} records instead of {count}: {found[-3:]}")
        return [record | {part: json.loads(record[part] or "null") for part in ("key", "value")} for record in found]

    def expect_changes(self, expected: str, table: str = "t") -> list[dict[str, Any]]:
        """`expected` has the operation and the id of each record, as in `r1 u1 d1 -1`. Gives their values."""
        found = self.events(len(expected.split()), table)
        same([f"{(event['value'] or {'op': '-'})['op']}{(event['key'] or {'id': ''})['id']}" for event in found], expected.split())
        return [event["value"] for event in found]


def series(operation: str, first: int, last: int) -> str:
    return "".join(f" {operation}{number} " for number in range(first, last + 1))
