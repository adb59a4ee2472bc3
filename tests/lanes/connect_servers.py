"""Starts PostgreSQL, Valkey, OpenSearch and the workers of Ottla and Apache on free loopback ports, for the lanes of Connect.

    with Cluster(1) as cluster, Postgres(cluster) as database, Worker(cluster) as worker:
        database.sql("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
        worker.create("shop", database.source("shop", "public.t"))
        first, = records(cluster, "shop.public.t", 1)

Each server is a context, keeps its files in the cluster's folder, and ends with the lane's process at the latest.
"""
import base64
import contextlib
import json
import os
import signal
import subprocess
import urllib.error
import urllib.request
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Self

import connect_needs
from brokers import Cluster, binary, free_ports, with_parent
from connect_needs import AS_USER
from containers import call, expect, wait_for

JSON_CONVERTER = "org.apache.kafka.connect.json.JsonConverter"
WITHOUT_PROXY = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Server:
    """One process. It can start again after `stop` or `kill`, with the same port and files."""

    stop_signal = signal.SIGTERM

    def __init__(self, cluster: Cluster) -> None:
        self.port, = free_ports(1)
        self.folder = Path(cluster.folder, f"{type(self).__name__.lower()}-{self.port}")
        self.folder.mkdir()
        self.log = self.folder / "log"
        self.command: list[str] = []
        self.environment: dict[str, str] = {}

    def is_ready(self) -> bool:
        raise NotImplementedError

    def launch(self) -> None:
        """As `start`, without the wait."""
        with self.log.open("a") as log:
            self.process = subprocess.Popen(self.command, cwd=self.folder, env=os.environ | self.environment, stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log, preexec_fn=with_parent())

    def start(self) -> None:
        self.launch()
        wait_for(self.tail, lambda: self.process.poll() is not None or self.is_ready(), 300)
        expect(self.process.poll() is None, f"status {self.process.returncode} from {self.tail()}")

    def stop(self) -> None:
        self.process.send_signal(self.stop_signal)
        self.process.wait(120)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def tail(self) -> str:
        return f"{self.folder.name}:\n{self.log.read_text(errors='replace')[-3000:]}"

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()


class Postgres(Server):
    """Has `wal_level=logical` and SCRAM logins. `settings` are like `fsync=off`. With `standby_of`, it follows that server."""

    user, password = "postgres", "secret-of-the-database"
    stop_signal = signal.SIGINT

    def __init__(self, cluster: Cluster, settings: Sequence[str] = (), newest: bool = False, standby_of: "Postgres | None" = None) -> None:
        super().__init__(cluster)
        self.programs: Path = standby_of.programs if standby_of else connect_needs.postgresql(newest)
        self.data = self.folder / "data"
        if standby_of:
            call(*standby_of.client("pg_basebackup"), "--pgdata", str(self.data), "--write-recovery-conf", "--checkpoint=fast", "--no-sync")
        else:
            (self.folder / "password").write_text(self.password)
            call(*AS_USER, f"{self.programs}/initdb", "--auth=scram-sha-256", f"--username={self.user}", f"--pwfile={self.folder}/password",
                 "--encoding=UTF8", "--no-locale", "--no-sync", str(self.data))
        with (self.data / "postgresql.conf").open("a") as file:
            print(f"port={self.port}", "listen_addresses='127.0.0.1'", "unix_socket_directories=''", "dynamic_shared_memory_type=mmap",
                  "wal_level=logical", "max_replication_slots=50", "max_wal_senders=50", *settings, sep="\n", file=file)
        self.command = [*AS_USER, f"{self.programs}/postgres", "-D", str(self.data)]

    def client(self, program: str, database: str = "postgres") -> list[str]:
        """The command line of a program such as `psql` or `pgbench`, with the superuser's login."""
        return ["env", "PGHOST=127.0.0.1", f"PGPORT={self.port}", f"PGUSER={self.user}", f"PGPASSWORD={self.password}",
                f"PGDATABASE={database}", "PGCLIENTENCODING=UTF8", f"{self.programs}/{program}"]

    def is_ready(self) -> bool:
        return subprocess.run([*self.client("pg_isready"), "-q"], check=False).returncode == 0

    def sql(self, statements: str, database: str = "postgres", fails: bool = False, seconds: int = 180) -> str:
        """A line for each row, with `|` between columns."""
        return call(*self.client("psql", database), "-XAtq", "-vON_ERROR_STOP=1", feed=statements, fails=fails, seconds=seconds).rstrip("\n")

    def rows(self, query: str, database: str = "postgres") -> list[dict[str, Any]]:
        return json.loads(self.sql(f"SELECT coalesce(json_agg(found), '[]') FROM ({query}) found", database))

    def kill(self) -> None:
        """Also kills the server's children, which would keep a new server from starting."""
        if self.process.poll() is not None:
            return
        self.process.send_signal(signal.SIGSTOP)
        os.waitpid(self.process.pid, os.WUNTRACED)
        for child in Path("/proc").glob("[0-9]*"):
            if state_and_parent(child)[1] == str(self.process.pid):
                os.kill(int(child.name), signal.SIGKILL)
                wait_for(f"the end of {child}", lambda child=child: state_and_parent(child)[0] == "Z")
        super().kill()

    def source(self, name: str, tables: str, database: str = "postgres") -> dict[str, str]:
        """The settings of a source whose slot, publication and topic prefix have this name."""
        return {"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput",
                "database.hostname": "127.0.0.1", "database.port": str(self.port), "database.dbname": database,
                "database.user": self.user, "database.password": self.password, "table.include.list": tables,
                "topic.prefix": name, "slot.name": name, "publication.name": name, "publication.autocreate.mode": "filtered"}

    def sink(self, topics: str, database: str = "postgres") -> dict[str, str]:
        """The settings of a sink that creates its tables, and keeps the newest row of each key."""
        return {"connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector", "topics": topics,
                "connection.url": f"jdbc:postgresql://127.0.0.1:{self.port}/{database}",
                "connection.username": self.user, "connection.password": self.password,
                "insert.mode": "upsert", "primary.key.mode": "record_key", "delete.enabled": "true", "schema.evolution": "basic"}


def state_and_parent(process: Path) -> list[str]:
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        return (process / "stat").read_text().rpartition(")")[2].split()[:2]
    return ["Z", ""]


class Redis(Server):
    """Valkey, which keeps each write over a kill. `options` are like `--maxmemory`, `1mb`."""

    def __init__(self, cluster: Cluster, options: Sequence[str] = (), password: str = "") -> None:
        super().__init__(cluster)
        programs = connect_needs.valkey()
        self.url = f"redis://127.0.0.1:{self.port}"
        self.command = [f"{programs}/redis-server", "--bind", "127.0.0.1", "--port", str(self.port), "--appendonly", "yes",
                        "--appendfsync", "always", "--requirepass", password, *options]
        self.client = [f"{programs}/redis-cli", "-h", "127.0.0.1", "-p", str(self.port), *(["-a", password] if password else [])]

    def is_ready(self) -> bool:
        return b"PONG" in subprocess.run([*self.client, "PING"], capture_output=True, check=False).stdout

    def ask(self, *words: str) -> Any:
        """The reply to a command, which must succeed. A hash is a dictionary."""
        return json.loads(call(*self.client, "-e", "--json", *words))


class HttpServer(Server):
    """A server that speaks JSON. `login` is `USER:PASSWORD`."""

    health, login = "/health", ""

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    def request(self, method: str, path: str, body: Any = None) -> tuple[int, Any]:
        """The status, and the answer as JSON or else as text. Without an answer, the status is 0."""
        headers = {"Content-Type": "application/json"}
        if self.login:
            headers["Authorization"] = "Basic " + base64.b64encode(self.login.encode()).decode()
        request = urllib.request.Request(self.url + path, None if body is None else json.dumps(body).encode(), headers, method=method)
        try:
            with WITHOUT_PROXY.open(request, timeout=120) as answer:
                status, text = answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            status, text = error.code, error.read().decode()
        except OSError as error:
            return 0, str(error)
        with contextlib.suppress(ValueError):
            return status, json.loads(text)
        return status, text

    def ask(self, method: str, path: str, body: Any = None) -> Any:
        """The answer to a request that must succeed."""
        status, answer = self.request(method, path, body)
        expect(200 <= status < 300, f"{method} {path} got {status}: {answer}")
        return answer

    def is_ready(self) -> bool:
        return self.request("GET", self.health)[0] == 200


class OpenSearch(HttpServer):
    """One node without logins. `settings` are like `http.max_content_length=1mb`."""

    health = "/_cluster/health?wait_for_status=yellow"

    def __init__(self, cluster: Cluster, settings: Sequence[str] = ()) -> None:
        super().__init__(cluster)
        ours = ["discovery.type=single-node", "network.host=127.0.0.1", f"http.port={self.port}", f"transport.port={free_ports(1)[0]}",
                f"path.data={self.folder}/data", f"path.logs={self.folder}/logs"]
        self.command = connect_needs.opensearch() + [f"-E{setting}" for setting in (*ours, *settings)]
        self.environment = {"OPENSEARCH_TMPDIR": str(self.folder)}

    def documents(self, index: str) -> dict[str, Any]:
        """All documents by their ids; none if the index is missing."""
        if self.request("POST", f"/{index}/_refresh")[0] == 404:
            return {}
        found, page = {}, self.ask("POST", f"/{index}/_search?scroll=1m", {"size": 10000, "sort": "_doc"})
        while hits := page["hits"]["hits"]:
            found |= {hit["_id"]: hit["_source"] for hit in hits}
            page = self.ask("POST", "/_search/scroll", {"scroll": "1m", "scroll_id": page["_scroll_id"]})
        self.request("DELETE", "/_search/scroll/_all")
        return found


class Worker(HttpServer):
    """`ottla connect serve`, from $OTTLA_CONNECT or else the binary under test. Its converters write JSON with schemas."""

    def __init__(self, cluster: Cluster, settings: Mapping[str, str] | None = None, group: str = "connect") -> None:
        super().__init__(cluster)
        self.file = self.folder / "worker.properties"
        self.settings = {"bootstrap.servers": cluster.bootstrap, "group.id": group, "listeners": self.url,
                         "ottla.password.secret": "the-same-for-all-workers-of-the-lanes",
                         "key.converter": JSON_CONVERTER, "value.converter": JSON_CONVERTER, **(settings or {})}
        self.command = [os.environ.get("OTTLA_CONNECT") or binary(), "connect", "serve", str(self.file)]

    def launch(self) -> None:
        self.file.write_text("".join(f"{name}={value}\n" for name, value in self.settings.items()))
        super().launch()

    def create(self, name: str, settings: Mapping[str, str]) -> None:
        """Creates or changes a connector. Does not wait for its task."""
        self.ask("PUT", f"/connectors/{name}/config", settings)

    def task(self, name: str) -> dict[str, Any]:
        """The status of the connector's task; empty while it has none."""
        status, answer = self.request("GET", f"/connectors/{name}/status")
        return answer["tasks"][0] if status == 200 and answer["tasks"] else {}

    def wait_state(self, name: str, state: str = "RUNNING") -> dict[str, Any]:
        """Returns the task's status once it has this state."""
        return wait_for(lambda: f"{name} to be {state}: {self.task(name)}", lambda: (task := self.task(name)).get("state") == state and task)


class ApacheWorker(Worker):
    """Apache's worker with its file connectors, and these plugins of Debezium: `postgres`, `jdbc`."""

    def __init__(self, cluster: Cluster, settings: Mapping[str, str] | None = None, group: str = "apache",
                 plugins: Sequence[str] = ("postgres",)) -> None:
        ours = {"plugin.path": "plugins", "plugin.discovery": "service_load", "offset.flush.interval.ms": "1000",
                "offset.storage.partitions": "1", "status.storage.partitions": "1"}
        for kind in ("config", "offset", "status"):
            ours |= {f"{kind}.storage.topic": f"{group}-{kind}", f"{kind}.storage.replication.factor": "-1"}
        super().__init__(cluster, {**ours, **(settings or {})}, group)
        (self.folder / "plugins").mkdir()
        for plugin in plugins:
            call("tar", "xzf", str(connect_needs.debezium(plugin)), "-C", f"{self.folder}/plugins")
        self.command = [*connect_needs.apache_worker(), str(self.file)]


def ottla(cluster: Cluster, *words: str, feed: str = "") -> str:
    """The output of a command such as `topic create`, which must succeed."""
    return call(binary(), *words, "--bootstrap-server", cluster.bootstrap, feed=feed)


def records(cluster: Cluster, topic: str, count: int | None = None, quiet_seconds: int = 2) -> list[dict[str, Any]]:
    """Committed records as `ottla consume --output json` prints them: waits for the first `count`, or reads until no more come."""
    wait_for(f"the topic {topic}", lambda: topic in ottla(cluster, "topic", "list").split())
    end = ["--timeout-ms", str(quiet_seconds * 1000)] if count is None else ["--timeout-ms", "90000", "--max-messages", str(count)]
    printed = ottla(cluster, "consume", topic, "--isolation", "read_committed", "--output", "json", *end)
    found = [json.loads(line) for line in printed.split("\n") if line]
    expect(count in (None, len(found)), f"{topic} has {len(found)} records instead of {count}")
    return found


def check_copy(run: Callable[[str], str], folder: str, connect: str = "ottla connect", consume: str = "ottla consume") -> None:
    """A packaged worker copies a line of a file to a topic. `run` runs a line of the shell where the worker has `folder`."""
    settings = {"name": "lines", "connector.class": "FileStreamSource", "file": f"{folder}/lines.txt", "topic": "lines",
                # Only a worker with a secret accepts a password. Lines have no key, so nothing uses this one.
                "key.converter": "AvroConverter", "key.converter.schema.registry.url": "http://127.0.0.1:8081",
                "key.converter.basic.auth.user.info": "ann:unused"}
    run(f"echo '{json.dumps(settings)}' | {connect} create -")
    wait_for(lambda: run(f"{connect} describe lines"), lambda: "first line" in run(f"{consume} lines --max-messages 1 --timeout-ms 1000 || true"))
