#!/usr/bin/env python3
"""Downloads Apache Flink, and runs a job manager, task managers and the SQL gateway on loopback until Ctrl-C.

Needs Java 17 and Maven. Flink comes from its Python packages; its connectors and its gateway come from Maven.
"""
import argparse
import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable, Mapping, Sequence
from typing import Any

VERSION = "2.2.0"
PACKAGES = ["apache-flink==" + VERSION, "apache-flink-libraries==" + VERSION]
JARS = ["flink-sql-connector-kafka:5.0.0-2.2", "flink-sql-avro-confluent-registry:" + VERSION, "flink-sql-gateway:" + VERSION]
START_SECONDS_MAX = 600
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class FlinkError(Exception):
    """Flink can't be installed, or one of its processes has failed."""


def install(folder: str, further_packages: Sequence[str] = ()) -> str:
    """Installs Flink below `folder`, unless it is there. Returns Flink's home."""
    python = "%d.%d" % sys.version_info[:2]
    venv = os.path.join(folder, "venv-flink-" + python)
    home = os.path.join(venv, "lib", "python" + python, "site-packages", "pyflink")
    done, wanted = os.path.join(venv, "installed"), "\n".join([*PACKAGES, *further_packages, *JARS])
    with contextlib.suppress(FileNotFoundError), open(done) as installed:
        if installed.read() == wanted:
            return home
    if missing := [command for command in ("java", "mvn") if not shutil.which(command)]:
        raise FlinkError("Install Java 17 and Maven first: the command %s is missing." % missing[0])
    print("Downloading Flink %s (350 MB) into %s" % (VERSION, venv), flush=True)
    run(sys.executable, "-m", "venv", "--clear", venv)
    run(os.path.join(venv, "bin", "pip"), "install", "-q", "--no-deps", *PACKAGES, *further_packages)
    for jar in JARS:
        run("mvn", "-q", "-B", "dependency:copy", "-Dartifact=org.apache.flink:" + jar, "-DoutputDirectory=%s/lib" % home)
    # The SQL client needs this library in `lib`, and the gateway's script looks for it in `opt`.
    shutil.copy("%s/lib/flink-sql-gateway-%s.jar" % (home, VERSION), home + "/opt")
    with open(done, "w") as out:
        out.write(wanted)
    return home


def run(*words: str) -> None:
    out = subprocess.run(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
    if out.returncode:
        raise FlinkError("%s failed: %s" % (" ".join(words), out.stdout[-600:]))


def http(url: str, body: object = None) -> Any:
    """The JSON answer to a GET, or to a POST if there is a body."""
    request = urllib.request.Request(url, None if body is None else json.dumps(body).encode(), {"Content-Type": "application/json"})
    with HTTP.open(request, timeout=120) as answer:
        return json.load(answer)


class LocalFlink:
    """Flink's processes. `folder` gets their settings, logs and checkpoints. `ports` are for the web page, RPC and the gateway."""

    def __init__(self, home: str, folder: str, ports: Sequence[int], settings: Mapping[str, object],
                 in_child: Callable[[], object] | None = None) -> None:
        self.home, self.folder, self.in_child = home, folder, in_child
        self.processes: list[subprocess.Popen[bytes]] = []
        self.task_managers: list[subprocess.Popen[bytes]] = []
        web, rpc, gateway = ports
        self.url, self.gateway = "http://127.0.0.1:%d" % web, "http://127.0.0.1:%d" % gateway
        settings = {
            "rest.bind-address": "127.0.0.1", "rest.port": web, "jobmanager.rpc.port": rpc, "io.tmp.dirs": folder, "web.tmpdir": folder,
            "sql-gateway.endpoint.rest.address": "127.0.0.1", "sql-gateway.endpoint.rest.bind-address": "127.0.0.1",
            "sql-gateway.endpoint.rest.port": gateway, "env.pid.dir": folder, "web.submit.enable": "false",
            "execution.checkpointing.dir": "file://%s/checkpoints" % folder,
            "execution.checkpointing.savepoint-dir": "file://%s/savepoints" % folder,
            "taskmanager.load-balance.mode": "SLOTS", **settings,
        }
        shutil.copytree(os.path.join(home, "conf"), folder, dirs_exist_ok=True)
        with open(os.path.join(folder, "config.yaml"), "a") as config:
            config.write("".join("%s: %s\n" % setting for setting in settings.items()))

    def start(self, script: str, *words: str) -> "subprocess.Popen[bytes]":
        """Runs one of Flink's scripts."""
        environment = dict(os.environ, FLINK_HOME=self.home, FLINK_CONF_DIR=self.folder, FLINK_LOG_DIR=self.folder, HOME=self.folder)
        with open(os.path.join(self.folder, script + ".out"), "a") as log:
            self.processes.append(subprocess.Popen([os.path.join(self.home, "bin", script + ".sh"), *words], env=environment, cwd=self.folder,
                                                   stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=self.in_child))
        return self.processes[-1]

    def start_cluster(self, task_managers: int) -> None:
        """Returns when the gateway answers and the task managers have registered."""
        self.job_manager = self.start("jobmanager", "start-foreground")
        self.start("sql-gateway", "start-foreground")
        self.task_managers = [self.start("taskmanager", "start-foreground") for _ in range(task_managers)]
        deadline = time.monotonic() + START_SECONDS_MAX
        while time.monotonic() < deadline and all(process.poll() is None for process in self.processes):
            with contextlib.suppress(OSError, ValueError, KeyError):
                if http(self.url + "/overview")["taskmanagers"] == task_managers and http(self.gateway + "/v2/info"):
                    return
            time.sleep(1)
        raise FlinkError("Flink did not start. Are its ports free? Its logs are in %s." % self.folder)

    def close(self) -> None:
        for process in self.processes:
            process.kill()
            process.wait()


def setting(text: str) -> tuple[str, str]:
    name, value = text.split("=", 1)
    return name, value


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--folder", default="flink", help="the folder for the download, the logs and the checkpoints")
    parser.add_argument("--task-managers", type=int, choices=range(1, 65), metavar="N", default=2, help="each has eight slots")
    parser.add_argument("--port", type=int, default=8090, help="the port of Flink's web page; the gateway and RPC take the next two")
    parser.add_argument("--set", type=setting, action="append", default=[], metavar="NAME=VALUE", help="a setting of Flink")
    options = parser.parse_args()
    folder, ports = os.path.abspath(options.folder), [options.port, options.port + 2, options.port + 1]
    settings = {"parallelism.default": options.task_managers, "taskmanager.numberOfTaskSlots": 8, **dict(options.set)}
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit(0))
    try:
        with contextlib.closing(LocalFlink(install(folder), os.path.join(folder, "cluster"), ports, settings)) as flink:
            flink.start_cluster(options.task_managers)
            print("Flink's web page is at %s\nFlink's SQL gateway listens on %s" % (flink.url, flink.gateway), flush=True)
            flink.job_manager.wait()
            sys.exit("Flink's job manager has ended. Its log is in %s." % flink.folder)
    except (FlinkError, OSError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
