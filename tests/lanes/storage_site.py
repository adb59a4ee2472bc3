"""The surroundings of one check of the lane `storage`: a MinIO behind a proxy, clusters, and commands."""
import ctypes
import os
import shutil
import subprocess
from collections.abc import Iterable
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from brokers import LIBC, Broker, Cluster, LaneSkipped, binary
from containers import call, expect, wait_for
from kafka import Kafka
from minio import Minio
from pipeline import SMALL, command, running, tool
from s3_proxy import Proxy
from secured import AUTHORIZER, write
from topics import SECONDS

CLONE_NEWNS = 0x20000
QUIET = [f"ottla.{name}.listener=off" for name in ("registry", "console", "metrics")]
UPLOADS = ["remote.log.storage.system.enable=true", "remote.log.manager.task.interval.ms=200", "log.retention.check.interval.ms=200"]


class Outcome(NamedTuple):
    code: int
    text: str

    def expect_success(self, what: str) -> None:
        expect(self.code == 0, f"{what} fails: {self.text}")

    def expect_failure(self, what: str, *words: str) -> None:
        """Code 2 would be a wrong command line."""
        expect(self.code == 1, f"{what} exits with {self.code}: {self.text}")
        expect(all(word in self.text for word in words), f"{what} does not name {words}: {self.text}")


def outcome(argv: list[str]) -> Outcome:
    done = subprocess.run(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False, timeout=5 * SECONDS)
    return Outcome(done.returncode, done.stdout.strip())


def attempt(cluster: Cluster, line: str) -> Outcome:
    return outcome(command(cluster, line))


def if_known(line: str, option: str) -> str:
    """The option, if that command has it. An earlier release then fails a check for its behaviour, and not for its command line."""
    return option if option in call(binary(), *line.split(), "--help") else ""


class Background:
    """A command that runs beside the lane, at most until `stack` ends."""

    def __init__(self, stack: ExitStack, argv: list[str], output: Path) -> None:
        self.output = output
        output.with_suffix(".log").unlink(missing_ok=True)
        self.process = stack.enter_context(running(argv, output))

    def text(self) -> str:
        return self.output.with_suffix(".log").read_text().strip()

    def is_running(self) -> bool:
        return self.process.poll() is None

    def wait_until_it_says(self, words: str) -> None:
        wait_for(lambda: f"`{words}` in:\n{self.text()}", lambda: not self.is_running() or words in self.text(), SECONDS)
        expect(words in self.text(), f"the command has ended without `{words}`: {self.text()}")

    def end(self) -> Outcome:
        return Outcome(self.process.wait(5 * SECONDS), self.text())

    def kill(self) -> Outcome:
        self.process.kill()
        return self.end()


class Site:
    """All that a check starts here ends with it. The check has the prefix `name` in the bucket."""

    def __init__(self, name: str, folder: str, s3: Minio, stack: ExitStack, *, has_kafka: bool = False) -> None:
        self.name, self.folder, self.s3, self.stack, self.has_kafka = name, folder, s3, stack, has_kafka
        self.proxy = stack.enter_context(Proxy(s3))
        self.store = {"s3.endpoint": self.proxy.endpoint, "s3.access.key.id": s3.access_key, "s3.secret.access.key": s3.secret_key}
        self.commands = 0

    def start(self, cluster: Cluster) -> Cluster:
        self.stack.enter_context(cluster)
        tool(cluster, f"cluster wait --brokers {len(cluster.brokers)} --patience-ms 120000")
        return cluster

    def planned(self, count: int = 1, settings: Iterable[str] = ()) -> Cluster:
        """A cluster that does not run yet."""
        return Cluster(count, [*SMALL, *QUIET, *AUTHORIZER, *settings])

    def cluster(self, count: int = 1, settings: Iterable[str] = ()) -> Cluster:
        return self.start(self.planned(count, settings))

    def source(self) -> Cluster:
        """The cluster to adopt."""
        return self.start(Kafka(1, SMALL, "512m")) if self.has_kafka else self.cluster()

    def tiers(self) -> list[str]:
        """The settings of brokers that upload to the bucket."""
        return [*UPLOADS, f"ottla.remote.storage={self.s3.place(self.name)}", *(f"ottla.remote.{key}={value}" for key, value in self.store.items())]

    def configure_store(self, settings: dict[str, str]) -> None:
        """Adds the settings that the binary knows, as `if_known` does with options. Its refusal of an unknown one lists them."""
        unknown = write(f"{self.folder}/unknown.properties", ["unknown=1"])
        known = call(binary(), "backup", "list", "--from", self.s3.place(self.name), "--store-config", unknown, fails=True)
        self.store |= {key: value for key, value in settings.items() if key in known}

    def write_store_config(self) -> str:
        return str(write(f"{self.folder}/store.properties", [f"{key}={value}" for key, value in self.store.items()]))

    def backup_command(self, line: str, cluster: Cluster | None = None) -> list[str]:
        """`ottla backup` with the check's place."""
        line = f"backup {line} {'--to' if line.startswith('create') else '--from'} {self.s3.place(self.name)} --store-config {self.write_store_config()}"
        return command(cluster, line) if cluster else [binary(), *line.split()]

    def backup(self, line: str, cluster: Cluster | None = None) -> Outcome:
        return outcome(self.backup_command(line, cluster))

    def back_up(self, cluster: Cluster) -> str:
        """Returns the backup's id."""
        return str(call(*self.backup_command("create", cluster)).strip())

    def objects(self, folder: str) -> list[str]:
        """The objects with records."""
        return [name for name in self.s3.names(f"{self.name}/{folder}") if name.endswith(".log")]

    def flip_a_bit(self, name: str) -> None:
        content = bytearray(self.s3.get(name))
        content[len(content) // 2] ^= 1
        self.s3.put(name, bytes(content))

    def spawn(self, argv: list[str]) -> Background:
        self.commands += 1
        return Background(self.stack, argv, Path(self.folder, f"command-{self.commands}.out"))


def restart(cluster: Cluster, *, loses_disks: bool = False) -> None:
    for broker in cluster.brokers:
        broker.stop()
    for broker in cluster.brokers:
        if loses_disks:
            shutil.rmtree(broker.data)
        broker.start()
    tool(cluster, f"cluster wait --brokers {len(cluster.brokers)} --patience-ms 120000")


def log_of(broker: Broker) -> str:
    return Path(broker.log).read_text()


def own_mounts() -> None:
    """Only this thread and its new processes see later mounts."""
    if LIBC.unshare(CLONE_NEWNS) != 0:
        raise LaneSkipped(f"a mount namespace needs root: {os.strerror(ctypes.get_errno())}")
    call("mount", "--make-rprivate", "/")
