"""Starts and stops a real `ottla sql serve` beside a cluster, and runs statements with `ottla sql`."""
import json
import subprocess
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from brokers import Cluster, binary, free_ports, with_parent
from containers import call, expect, wait_for


class SqlServer:
    """One server on loopback, as a context. Its log and its state are in the cluster's folder."""

    def __init__(self, cluster: Cluster, port: int | None = None, settings: Sequence[str] = ()) -> None:
        self.options = [f"--set={setting}" for setting in settings]
        self.port = port or free_ports(1)[0]
        self.url, self.bootstrap = f"http://127.0.0.1:{self.port}", cluster.bootstrap
        self.state, self.log = Path(cluster.folder, f"sql-{self.port}"), Path(cluster.folder, f"sql-{self.port}.log")

    def start(self) -> None:
        command = [binary(), "sql", "serve", "--bootstrap-server", self.bootstrap, "--listen", f"127.0.0.1:{self.port}", "--state-dir", self.state]
        with self.log.open("a") as log:
            self.process = subprocess.Popen(command + self.options, stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=with_parent())
        wait_for(lambda: f"the SQL server:\n{self.log.read_text()}", lambda: self.accepts("SHOW STREAMS;"))

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait(120)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def accepts(self, statements: str) -> bool:
        expect(self.process.poll() is None, f"the SQL server has ended:\n{self.log.read_text()}")
        return subprocess.run([binary(), "sql", self.url, "-e", statements], capture_output=True, timeout=120, check=False).returncode == 0

    def run(self, statements: str) -> list[Any]:
        """The rows and results. All statements must succeed."""
        return [json.loads(line) for line in call(binary(), "sql", self.url, "--output", "json", feed=statements).splitlines()]

    def __enter__(self) -> "SqlServer":
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()


def check_count(run: Callable[[str], str], value_format: str) -> None:
    """Counts two rows, which needs a folder for state and the time zones. `run` passes statements to `ottla sql --output json`."""
    insert = "INSERT INTO visits VALUES ('2024-07-01T12:00:00');"
    hour = "FORMAT_TIMESTAMP(seen, 'HH', 'Europe/Oslo')"
    got = run(f"""SET 'auto.offset.reset' = 'earliest';
        CREATE STREAM visits (seen TIMESTAMP) WITH (kafka_topic='visits', value_format='{value_format}', partitions=1);
        CREATE TABLE counts AS SELECT {hour} AS h, COUNT(*) AS n FROM visits GROUP BY {hour};
        {insert} {insert}
        SELECT * FROM counts WHERE n > 1 EMIT CHANGES LIMIT 1;""")
    expect(got.endswith('{"H":"14","N":2}\n'), f"the SQL server has counted: {got}")
