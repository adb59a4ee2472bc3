"""What the lanes of the sinks share: servers, records, the three targets behind one interface, and a relay that delays a write."""
import contextlib
import functools
import json
import select
import socket
import socketserver
import sys
import threading
import time

from brokers import Cluster, LaneFailed, say
from connect_servers import OpenSearch, Postgres, Redis, Worker, ottla
from containers import call, expect, wait_for

TYPES = {int: "int64", str: "string", type(None): "string"}


def with_schema(row):
    """A flat row as the JSON converter writes it."""
    fields = [{"field": name, "type": TYPES[type(value)], "optional": value is None} for name, value in row.items()]
    return json.dumps({"schema": {"type": "struct", "fields": fields}, "payload": row})


def wait_equal(found, expected):
    wait_for(lambda: f"{str(expected)[:600]} instead of {str(found())[:600]}", lambda: found() == expected)


def expect_equal(found, expected):
    expect(found == expected, f"{str(found)[:600]} instead of {str(expected)[:600]}")


def expect_words(text, words):
    expect(all(word in text for word in words), f"not all of {words} are in: {text}")


class Site(contextlib.ExitStack):
    """A broker and a worker. The other servers start at their first use."""

    def __init__(self, cluster):
        super().__init__()
        self.cluster = cluster
        self.worker = self.new_worker()

    def new_worker(self):
        return self.enter_context(Worker(self.cluster, {"ottla.allowed.paths": self.cluster.folder, "session.timeout.ms": "6000"}))

    @functools.cached_property
    def database(self):
        return self.enter_context(Postgres(self.cluster))

    @functools.cached_property
    def redis(self):
        return self.enter_context(Redis(self.cluster))

    @functools.cached_property
    def search(self):
        return self.enter_context(OpenSearch(self.cluster, ["http.max_content_length=300kb"]))

    def topic(self, name, partitions=1):
        ottla(self.cluster, "topic", "create", name, "--partitions", str(partitions))
        return name

    def produce(self, topic, rows, *options):
        """`rows` has the note of each id, or all its fields, or None for a tombstone."""
        lines = []
        for key, row in rows.items():
            value = "NULL" if row is None else with_schema({"id": key} | (row if isinstance(row, dict) else {"note": row}))
            lines.append(f"{with_schema({'id': key})}\t{value}\n")
        ottla(self.cluster, "produce", topic, "--key-separator", "\t", "--null-marker", "NULL", *options, feed="".join(lines))

    def sinks(self, topic):
        return [kind(self, topic) for kind in (Table, Cache, Index)]

    def troubles(self):
        tasks = {name: self.worker.task(name) for name in self.worker.ask("GET", "/connectors")}
        return {name: task.get("trace") or task.get("problem") or task.get("state") for name, task in tasks.items()}

    def connect(self, *words):
        return call(self.worker.command[0], "connect", "--server", self.worker.url, *words)


class Sink:
    """A connector with its target. `rows` gives each row by the text of its id, without nulls."""

    def __init__(self, site, topic):
        self.site, self.topic, self.name = site, topic, f"{topic}-{type(self).__name__.lower()}"

    def start(self, more=None):
        self.site.worker.create(self.name, self.settings() | {"topics": self.topic} | (more or {}))
        return self

    def start_with_letters(self, more=None):
        return self.start({"errors.tolerance": "all", "errors.deadletterqueue.topic.name": f"{self.name}-dead",
                           "errors.deadletterqueue.topic.replication.factor": "1"} | (more or {}))

    def expect_refusal(self, more, *words):
        """Returns the message with which the worker refuses these settings."""
        settings = self.settings() | {"topics": self.topic} | more
        status, answer = self.site.worker.request("PUT", f"/connectors/{self.name}/config", settings)
        expect(status == 400 and "hunter2" not in str(answer), f"{more} got {status}: {answer}")
        expect_words(answer["message"], words)
        expect(self.name not in self.site.worker.ask("GET", "/connectors"), f"{self.name} exists")
        return answer["message"]

    def task(self):
        return self.site.worker.task(self.name)

    def order(self, verb, *options):
        self.site.connect(verb, self.name, *options)

    def resume(self):
        """The command would fail with the task."""
        self.site.worker.ask("PUT", f"/connectors/{self.name}/resume")

    def letters(self, count):
        """Waits for the first dead letters. Their headers are a list of names and values."""
        printed = call("kcat", "-CJq", "-b", self.site.cluster.bootstrap, "-t", f"{self.name}-dead", "-c", str(count))
        return [json.loads(line) for line in printed.splitlines()]

    def notes(self):
        return {key: row.get("note") for key, row in self.rows().items()}

    def wait_notes(self, notes):
        wait_equal(self.notes, {str(key): note for key, note in notes.items()})

    def wait_failure(self, *words):
        expect_words(self.site.worker.wait_state(self.name, "FAILED")["trace"], words)

    def wait_outage(self, word=""):
        task = wait_for(f"an outage of {self.name} with {word!r}",
                        lambda: (task := self.task()).get("problem") and word in task["problem"] and task)
        expect(task["state"] == "RUNNING" and task["problem_age_ms"] >= 0 and self.metric("bad_records_total") == 0, str(task))

    def metric(self, name):
        lines = self.site.worker.ask("GET", "/metrics").splitlines()
        value, = (line.split()[-1] for line in lines if line.startswith(f"ottla_connect_connector_{name}{{") and f'"{self.name}"' in line)
        return float(value)

    def wait_bad(self, count):
        wait_equal(lambda: self.metric("bad_records_total"), count)


def as_texts(row):
    return {name: str(value) for name, value in row.items() if value is not None}


class Table(Sink):
    def __init__(self, site, topic):
        super().__init__(site, topic)
        self.server, self.table = site.database, topic.replace(".", "_")

    def settings(self):
        return self.server.sink(self.topic)

    def select(self):
        return self.server.rows(f"TABLE {self.table}") if self.server.sql(f"SELECT to_regclass('{self.table}')") else []

    def rows(self):
        return {str(row["id"]): as_texts(row) for row in self.select()}

    def empty(self):
        self.server.sql(f"TRUNCATE {self.table}")

    def lose_offsets(self):
        self.server.sql(f"DELETE FROM ottla_connect_offsets WHERE connector = '{self.name}'")

    def refuse(self, _ids):
        """The rows of these ids have the field `odd`."""
        self.server.sql(f"CREATE TABLE {self.table} (id int PRIMARY KEY, note text, odd text CONSTRAINT even CHECK (odd IS NULL))")

    def accept(self, _ids):
        self.server.sql(f"ALTER TABLE {self.table} DROP CONSTRAINT even")


class Ledger(Table):
    """Has no key, so a record that comes twice shows."""

    def settings(self):
        return super().settings() | {"insert.mode": "insert", "primary.key.mode": "none", "delete.enabled": "false"}

    def ids(self):
        return sorted(row["id"] for row in self.select())


class Cache(Sink):
    command = "HSET"

    def __init__(self, site, topic):
        super().__init__(site, topic)
        self.server = site.redis

    def settings(self):
        return {"connector.class": "com.redis.kafka.connect.RedisSinkConnector", "redis.uri": self.server.url, "redis.command": self.command}

    def rows(self):
        return {key.partition(":")[2]: self.server.ask("HGETALL", key) for key in self.keys("hash")}

    def keys(self, kind):
        return self.server.ask("SCAN", "0", "MATCH", f"{self.topic}:*", "COUNT", "100000", "TYPE", kind)[1]

    def empty(self):
        self.server.ask("DEL", *self.keys("hash"))

    def lose_offsets(self):
        self.server.ask("FLUSHALL")

    def refuse(self, ids):
        for key in ids:
            self.server.ask("RPUSH", f"{self.topic}:{key}", "a list")

    def accept(self, ids):
        expect_equal(len(self.keys("list")), len(ids))
        self.server.ask("DEL", *self.keys("list"))


class Stream(Cache):
    command = "XADD"

    def ids(self):
        return sorted(int(fields[1]) for _, fields in self.server.ask("XRANGE", self.topic, "-", "+"))


class Index(Sink):
    def __init__(self, site, topic):
        super().__init__(site, topic)
        self.server = site.search

    def settings(self):
        return {"connector.class": "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector", "connection.url": self.server.url}

    def rows(self):
        if self.server.request("GET", f"/{self.topic}/_count")[0] != 200:
            return {}
        return {key: as_texts(row) for key, row in self.server.documents(self.topic).items()}

    def empty(self):
        """The engine remembers the versions of these documents."""
        self.server.ask("POST", f"/{self.topic}/_delete_by_query?refresh=true", {"query": {"match_all": {}}})

    def lose_offsets(self):
        self.server.ask("DELETE", "/ottla-connect-offsets")

    def refuse(self, _ids):
        self.server.ask("PUT", f"/{self.topic}", {"mappings": {"properties": {"odd": {"type": "long"}}}})

    def accept(self, _ids):
        self.server.ask("PUT", f"/{self.topic}/_mapping", {"properties": {"odd": {"type": "long", "ignore_malformed": True}}})


class Relay(socketserver.ThreadingTCPServer):
    """Stands before a sink's target. It holds the next write that has `marker`, until `release` is set."""

    daemon_threads = True

    def __init__(self, sink, loses_answer=False):
        super().__init__(("127.0.0.1", 0), None)
        self.port, self.loses_answer, self.marker = sink.server.port, loses_answer, None
        self.held, self.release, self.delivered = threading.Event(), threading.Event(), threading.Event()
        self.settings = {name: value.replace(f":{self.port}", f":{self.server_address[1]}") for name, value in sink.settings().items()}
        threading.Thread(target=self.serve_forever, daemon=True).start()
        sink.site.callback(self.shutdown)

    def finish_request(self, client, _address):
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.port)) as server:
            while data := (sender := select.select([client, server], [], [])[0][0]).recv(1 << 20):
                if sender is client and self.marker and self.marker in data:
                    sender, data = server, self.hold(server, data)
                    if self.loses_answer:
                        return
                (server if sender is client else client).sendall(data)

    def hold(self, server, data):
        self.marker = None
        self.held.set()
        self.release.wait(300)
        try:
            server.sendall(data)
            return server.recv(1 << 20)
        finally:
            self.delivered.set()


def run_cases(cases):
    """Runs the cases whose names have a word of the command line, or else all."""
    chosen = [case for case in cases if any(word in case.__name__ for word in sys.argv[1:] or [""])]
    expect(chosen, f"the cases are {[case.__name__ for case in cases]}")
    with Cluster(1) as cluster, Site(cluster) as site:
        failed = []
        for case in chosen:
            began = time.monotonic()
            try:
                case(site)
                say(f"ok after {time.monotonic() - began:.0f} s: {case.__name__}")
            except LaneFailed as failure:
                say(f"FAILED: {case.__name__}: {failure}\n{site.troubles()}")
                failed.append(case.__name__)
            for name in site.worker.ask("GET", "/connectors"):
                site.worker.ask("DELETE", f"/connectors/{name}")
        log = site.worker.log.read_text()
        expect(Postgres.password not in log and "hunter2" not in log, "the worker's log has a password")
        expect(not failed, ", ".join(failed))
