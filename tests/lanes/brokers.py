"""Starts, kills and stops real `ottla` processes on free loopback ports, for the lanes beside this file and in `jepsen/`.

Knows how to configure a broker and when it is ready. Does not know what a lane tests. Ends every process through its own process
object, however the lane ends. Python's standard library only.
"""
import contextlib
import ctypes
import os
import random
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
LIBC = ctypes.CDLL(None, use_errno=True)
CLUSTER_ID = "b3R0bGEtdGVzdC1sYW5lLQ"
# A broker reads it as `ottla.shards`, and prefers it to its file.
SHARDS_VARIABLE = "KAFKA_OTTLA_SHARDS"


class LaneFailed(Exception):
    """Ottla broke a promise that the lane tests."""


class LaneSkipped(Exception):
    """This machine lacks something that the lane needs. The text says what."""


def say(text):
    print(text, flush=True)


def binary_path(profile: str = "release") -> str:
    return os.environ.get("OTTLA") or os.path.join(os.environ.get("CARGO_TARGET_DIR", os.path.join(ROOT, "target")), profile, "ottla")


def environment_of(program: str) -> dict[str, str]:
    """Only the binary under test gets the number of shards, because earlier ones refuse that setting."""
    return {name: value for name, value in os.environ.items() if name != SHARDS_VARIABLE or program == binary_path()}


def binary(profile="release"):
    """The broker under test: $OTTLA, or what Cargo made with this profile."""
    path = binary_path(profile)
    if not os.path.exists(path):
        sys.exit("no broker at %s: run `cargo build --profile %s -p ottla` first, or name a binary in OTTLA" % (path, profile))
    return path


def use_dist_binary() -> None:
    """Makes the fully optimised build the broker under test, unless $OTTLA names one. Each program that measures speed calls this."""
    os.environ["OTTLA"] = binary("dist")


def is_free(port):
    with socket.socket() as s:
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            s.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def free_ports(count, span=1):
    """Ports that were free a moment ago, each with `span` - 1 free ones after it. They are below 32768, because the kernel uses
    higher ports for outgoing connections, and a killed broker must find its port free when it restarts."""
    found = []
    while len(found) < count:
        port = random.SystemRandom().randrange(12000, 32000)
        if all(abs(port - other) >= span for other in found) and all(is_free(port + n) for n in range(span)):
            found.append(port)
    return found


def answers(port, host="127.0.0.1", tls=None):
    """Whether a broker answers ApiVersions v0 on this port; inside TLS if `tls` is a client's context."""
    try:
        with socket.create_connection((host, port), 0.5) as plain, tls.wrap_socket(plain, server_hostname=host) if tls else plain as s:
            s.settimeout(2)
            s.sendall(bytes.fromhex("0000000a" + "0012" + "0000" + "00000007" + "ffff"))
            return s.recv(8)[4:8] == bytes.fromhex("00000007")
    except OSError:
        return False


def with_parent():
    """For `preexec_fn`: the kernel kills the child process when this one ends, even by SIGKILL."""
    return lambda: LIBC.prctl(1, signal.SIGKILL)  # PR_SET_PDEATHSIG


class Broker:
    """One `ottla serve` process, its settings and its data folder."""

    def __init__(self, node, host, port, peer_port, voters, folder, extra, program=None):
        self.node, self.host, self.port, self.peer_port, self.folder = node, host, port, peer_port, folder
        self.program = program or binary()
        self.data = os.path.join(folder, "data-%d" % node)
        self.log = os.path.join(folder, "broker-%d.log" % node)
        self.config = os.path.join(folder, "broker-%d.properties" % node)
        self.process, self.ports, self.tls = None, {}, None
        lines = list(extra) + [
            "node.id=%d" % node,
            "cluster.id=%s" % CLUSTER_ID,
            "listeners=PLAINTEXT://%s:%d,CONTROLLER://%s:%d" % (host, port, host, peer_port),
            "advertised.listeners=PLAINTEXT://%s:%d" % (host, port),
            "controller.listener.names=CONTROLLER",
            "controller.quorum.voters=%s" % voters,
            "log.dirs=%s" % self.data,
        ]
        with open(self.config, "w") as out:
            out.write("\n".join(lines) + "\n")

    def configure(self, change):
        """Replaces each line of the settings by what `change` returns for it."""
        with open(self.config) as old:
            lines = [change(line) for line in old.read().splitlines()]
        with open(self.config, "w") as new:
            new.write("".join(line + "\n" for line in lines if line))

    def set(self, *lines):
        """Adds settings, which replace those of the same names."""
        names = tuple(line.split("=")[0] + "=" for line in lines)
        self.configure(lambda line: None if line.startswith(names) else line)
        with open(self.config, "a") as config:
            config.write("".join(line + "\n" for line in lines))

    def listen(self, *names):
        """Adds listeners of these names on free ports, and returns the ports. The settings must map each name to a protocol."""
        ports = free_ports(len(names))
        self.ports.update(zip(names, ports))
        more = "".join(",%s://%s:%d" % (name, self.host, port) for name, port in zip(names, ports))
        self.configure(lambda line: line + more if line.startswith(("listeners=", "advertised.listeners=")) else line)
        return ports

    def start(self):
        with open(self.log, "a") as log:
            self.process = subprocess.Popen([self.program, "serve", "--config", self.config], stdout=log, stderr=log, stdin=subprocess.DEVNULL,
                                            env=environment_of(self.program), preexec_fn=with_parent())

    def wait_ready(self, seconds=30):
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            if self.process.poll() is not None:
                raise LaneFailed("broker %d ended with status %s:\n%s" % (self.node, self.process.returncode, self.tail()))
            if answers(self.port, self.host, self.tls):
                return
            time.sleep(0.05)
        raise LaneFailed("broker %d does not answer after %d s:\n%s" % (self.node, seconds, self.tail()))

    def kill(self):
        """Sends SIGKILL: the process has no chance to clean up."""
        self.process.send_signal(signal.SIGKILL)
        self.process.wait()

    def stop(self):
        """Ends the process, also when it is paused or hangs."""
        if self.process is not None and self.process.poll() is None:
            self.process.terminate()
            self.process.send_signal(signal.SIGCONT)
            try:
                self.process.wait(30)
            except subprocess.TimeoutExpired:
                self.kill()

    def threads(self) -> dict[int, tuple[str, float]]:
        """The name and the CPU seconds of each thread, by its id. The main thread is called `shard-0` here."""
        found, pid = {}, self.process.pid
        for task in Path(f"/proc/{pid}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                name = "shard-0" if task.name == str(pid) else (task / "comm").read_text().strip()
                found[int(task.name)] = name, int((task / "schedstat").read_text().split()[0]) / 1e9
        return found

    def expect_shards(self, count: int) -> None:
        found = len({name for name, _ in self.threads().values() if name.startswith("shard-")})
        if found != count:
            raise LaneFailed(f"broker {self.node} has threads for {found} shard(s), instead of {count}")

    def tail(self):
        try:
            with open(self.log) as log:
                return "".join(log.readlines()[-15:])
        except OSError:
            return ""


class Cluster:
    """Brokers 1..n as a context: its end stops all processes, and deletes the folder unless the lane failed. The brokers listen
    on loopback. `program` replaces the binary under test, and `parent` the folder for temporary files."""

    def __init__(self, count, extra=(), program=None, parent=None):
        self.folder = tempfile.mkdtemp(prefix="ottla-lane-", dir=parent)
        ports = free_ports(2 * count)
        voters = ",".join("%d@127.0.0.1:%d" % (n + 1, ports[count + n]) for n in range(count))
        self.brokers = [Broker(n + 1, "127.0.0.1", ports[n], ports[count + n], voters, self.folder, extra, program) for n in range(count)]

    @property
    def bootstrap(self):
        return ",".join("%s:%d" % (b.host, b.port) for b in self.brokers)

    def addresses(self, listener):
        """As `bootstrap`, for a listener of `Broker.listen`."""
        return ",".join("%s:%d" % (b.host, b.ports[listener]) for b in self.brokers)

    def join(self, node, extra=(), folders=1):
        """Starts one more broker, which knows only the address of one controller."""
        port, peer_port = free_ports(2)
        known = "controller.quorum.bootstrap.servers=127.0.0.1:%d" % self.brokers[0].peer_port
        broker = Broker(node, "127.0.0.1", port, peer_port, "", self.folder, list(extra) + [known])
        broker.configure(lambda line: None if line.startswith("cluster.id=") else line)
        further = "".join(",%s-%d" % (broker.data, number) for number in range(2, folders + 1))
        broker.configure(lambda line: line + further if line.startswith("log.dirs=") else line)
        self.brokers.append(broker)
        broker.start()
        broker.wait_ready()
        # A broker answers this only after it has registered.
        subprocess.run([binary(), "topic", "list", "--bootstrap", "127.0.0.1:%d" % port], check=True, capture_output=True, timeout=60)
        return broker

    def __enter__(self):
        try:
            for b in self.brokers:
                b.start()
            for b in self.brokers:
                b.wait_ready()
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise
        return self

    def __exit__(self, kind, *_):
        for b in self.brokers:
            b.stop()
        if kind is None:
            shutil.rmtree(self.folder, ignore_errors=True)
        else:
            say("data and logs are kept in %s" % self.folder)


def wait_registered(bootstrap):
    """Until all brokers may be given replicas: one that only just answers can be unknown to the controller."""
    deadline = time.monotonic() + 30
    while True:
        out = subprocess.run([binary(), "topic", "create", "ready", "--replication-factor", "3", "--bootstrap", bootstrap],
                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60)
        if out.returncode == 0:
            return
        if time.monotonic() > deadline:
            raise LaneFailed("no topic with three replicas can be created: %s" % out.stdout)
        time.sleep(0.1)


def testing_properties(name="testing.properties"):
    """The settings of tests/testing.properties, or of another file below tests/."""
    with open(os.path.join(ROOT, "tests", name)) as lines:
        return [line.strip() for line in lines if line.strip() and not line.startswith("#")]


def main(lane):
    """Runs a lane and prints PASSED, FAILED or SKIPPED with the reason. Exit status: 0, 1 or 77."""
    started = time.monotonic()
    try:
        lane()
    except LaneSkipped as e:
        say("SKIPPED: %s" % e)
        sys.exit(77)
    except LaneFailed as e:
        say("FAILED: %s" % e)
        sys.exit(1)
    say("PASSED in %.0f s" % (time.monotonic() - started))
