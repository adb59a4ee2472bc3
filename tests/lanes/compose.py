#!/usr/bin/env python3
"""Runs the Kafka services of any compose file on Ottla's image. Then kcat produces, and consumes in a group.

Docker Compose reads the file. Each service gets its own variables, command, mounts, names and published ports, in Linux namespaces
without a route to other machines. A mount is a copy, so the file's folder stays as it is. The other services do not run.

The client connects as a program on the engine's machine would, and also knows the containers' names. Its settings are those of
librdkafka, by default in `kcat.properties` beside the compose file. `compose_stores.py` makes key stores. Needs root and Debian.
"""
import argparse
import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from brokers import LaneFailed, LaneSkipped, binary, main, say
from containers import DEPLOY, SERVING, Container, Engine, bind, call, expect, wait_for
from networks import BRIDGE
from packages import ISOLATED, install

Service = dict[str, Any]
# The value of ${IMAGE}, as in Apache's examples.
IMAGE = "apache/kafka"
KAFKA_IMAGE = re.compile(r"(^|/)(kafka|kafka-native|cp-kafka|cp-server|confluent-local|ottla)([:@]|$)")
BROKER_VARIABLE = re.compile(r"KAFKA_(CFG_)?(PROCESS_ROLES|(ADVERTISED_)?LISTENERS)$")
RECORDS = [f"record-{number}" for number in range(20)]


def kafka_services(file: Path, chosen: list[str] | None = None) -> dict[str, Service]:
    def is_node(service: Service) -> bool:
        # Services that create topics have the image, too.
        is_plain = KAFKA_IMAGE.search(service.get("image", "")) and not service.get("command") and not service.get("entrypoint")
        return bool(is_plain) or any(map(BROKER_VARIABLE.match, service.get("environment", {})))

    text = call("env", f"IMAGE={IMAGE}", "docker-compose", "--file", str(file), "--profile", "*", "config", "--format", "json")
    # The output is a compose file again, so it doubles each dollar sign.
    services = json.loads(text.replace("$$", "$"))["services"]
    found = {name: service for name, service in services.items() if (name in chosen if chosen else is_node(service))}
    expect(found, f"{file} has no service of Kafka; name one with --service")
    for service in found.values():
        for kind, folder in (("secrets", "/run/secrets"), ("configs", "/")):
            for use in service.get(kind, []):
                source = json.loads(text)[kind][use["source"]]
                expect("file" in source, f"only {kind} from files can be mounted")
                target = os.path.join(folder, use.get("target", use["source"]))
                service.setdefault("volumes", []).append({"type": "bind", "source": source["file"], "target": target})
    return found


def is_root(service: Service) -> bool:
    return service.get("user", "").split(":")[0] in ("0", "root")


def mounts_of(engine: Engine, service: Service, root: Path) -> dict[str, str]:
    """A copy of each mounted file or folder below `root`, and an empty folder for each volume. The container's user owns them."""
    mounts = {}
    for volume in sorted(service.get("volumes", []), key=lambda volume: volume["target"]):
        source = Path(volume["source"]).resolve() if volume["type"] == "bind" else None
        is_there = source is not None and source.exists()
        if is_there and not source.is_relative_to(root):
            say(f"{source} is outside of {root}, and is not mounted; see --root")
            continue
        copy = tempfile.mkdtemp(dir=engine.folder) + "/mount"
        call(*(["cp", "-R", str(source), copy] if is_there else ["mkdir", copy]))
        call("chown", "-R", "0:0" if is_root(service) else f"{engine.image.user}:{engine.image.group}", copy)
        mounts[volume["target"]] = copy
    return mounts


def up(engine: Engine, services: dict[str, Service], root: Path) -> list[Container]:
    """Starts the services, and waits until all are healthy."""
    nodes = []
    for name, service in services.items():
        aliases = [alias for network in service.get("networks", {}).values() for alias in (network or {}).get("aliases", [])]
        environment = {variable: value for variable, value in service.get("environment", {}).items() if value is not None}
        command = (service.get("entrypoint") or []) + (service.get("command") or [])
        nodes.append(Container(engine, service.get("hostname", name), environment, command, mounts_of(engine, service, root),
                               [name, service.get("container_name", name), *aliases], root="rw", is_root=is_root(service)))
        for port in service.get("ports", []):
            if port.get("published"):
                # All addresses of this network namespace, which has only loopback and the bridge.
                engine.publish(int(port["published"]), nodes[-1], port["target"], "0.0.0.0")

    def serves(node: Container) -> bool:
        expect(node.process.poll() is None, f"{node.name} ended with {node.process.returncode}:\n{node.log()[-3000:]}")
        # A command of the file may start the broker without the image's script.
        return SERVING in node.log() or node.command != engine.image.command and node.is_healthy()

    wait_for(lambda: "all nodes:\n" + logs(nodes), lambda: sum(map(serves, nodes)) == len(nodes))
    return nodes


def logs(nodes: list[Container]) -> str:
    return "".join(f"---- {node.name}\n{node.log()[-2000:]}" for node in nodes)


def first_address(services: dict[str, Service]) -> str:
    """The first published port of a node with clients, or else Kafka's usual port in its container."""
    def has_clients(service: Service) -> bool:
        return all(value != "controller" for name, value in service.get("environment", {}).items() if name.endswith("PROCESS_ROLES"))

    brokers = {name: service for name, service in services.items() if has_clients(service)}
    published = [f"localhost:{port['published']}" for service in brokers.values() for port in service.get("ports", []) if port.get("published")]
    return (published + [f"{name}:9092" for name in brokers])[0]


def kcat(address: str, client: Path | None) -> list[str]:
    return ["kcat", "-b", address, *(["-F", str(client)] if client else [])]


def round_trip(address: str, client: Path | None) -> int:
    """Writes to a topic with replicas on up to three brokers, and reads it in a group. Returns the number of replicas."""
    command = kcat(address, client)
    replicas = min(3, len(json.loads(call(*command, "-L", "-J", "-m", "30"))["brokers"]))
    call(binary(), "topic", "create", "trip", "--partitions", "3", "--replication-factor", str(replicas), "--bootstrap-server", address,
         *(["--command-config", str(client)] if client else []))
    call(*command, "-P", "-t", "trip", "-K", ":", "-X", "acks=all", feed="".join(f"{record}:{record}\n" for record in RECORDS), seconds=60)
    got = call(*command, "-G", "trip", "-X", "auto.offset.reset=earliest", "-c", str(len(RECORDS)), "trip", seconds=60)
    expect(sorted(got.split()) == sorted(RECORDS), f"the group read {got!r}")
    return replicas


def network(folder: str, files: str, count: int) -> Engine:
    """An engine whose names this process resolves, too."""
    engine = Engine(folder, files, count)
    engine.names["host.docker.internal"] = BRIDGE
    bind(engine.hosts, "/etc/hosts")
    return engine


def try_file(options: argparse.Namespace) -> None:
    beside = options.file.with_name("kcat.properties")
    client = options.client or (beside if beside.exists() else None)
    services = kafka_services(options.file, options.service)
    call(f"{DEPLOY}/image/assemble", binary(), f"{options.inside}/image")
    engine = network(options.inside, f"{options.inside}/image", len(services))
    nodes = up(engine, services, (options.root or options.file.parent).resolve())
    try:
        replicas = round_trip(options.bootstrap or first_address(services), client)
    except LaneFailed as error:
        raise LaneFailed(f"{error}\n{logs(nodes)}") from None
    if options.logs:
        say("".join(f"---- {node.name}\n{node.log()}" for node in nodes))
    say(f"{options.file}: {len(nodes)} node(s) serve; a group has read {len(RECORDS)} records with {replicas} replica(s)")


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("file", type=Path, help="the compose file")
    parser.add_argument("--bootstrap", metavar="HOST:PORT", help="where the client connects; default: the first published port")
    parser.add_argument("--client", type=Path, help="the client's settings; its user must be allowed to create a topic")
    parser.add_argument("--service", action="append", help="run this service; default: all that look like Kafka")
    parser.add_argument("--root", type=Path, help="mount only what is in this folder; default: that of the file")
    parser.add_argument("--logs", action="store_true", help="print the nodes' logs")
    parser.add_argument("--inside", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.inside:
        expect(os.getpid() == 1, "--inside is only for this script")
        try_file(options)
    elif missing := install({"busybox", "strip", "ip", "docker-compose", "kcat"}):
        raise LaneSkipped("this machine lacks " + ", ".join(missing))
    else:
        with tempfile.TemporaryDirectory(prefix="ottla-lane-") as folder:
            sys.exit(subprocess.run([*ISOLATED, sys.executable, *sys.argv, "--inside", folder], check=False).returncode)


if __name__ == "__main__":
    main(lane)
