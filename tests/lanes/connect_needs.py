"""Installs the programs that connectors talk to, and the originals of our connectors. Starts nothing: `connect_servers.py` does.

Each function raises `Missing` with the reason. `NEEDS` gives the programs to the pages of the book.
"""
import os
from pathlib import Path

from book_needs import conda, scripts
from brokers import ROOT
from catalogue import BUILD, java_program, need_command, run  # book_needs.py knows where it is

DEBEZIUM = {"postgres": "3.7.1.Final", "jdbc": "3.6.0.Final"}
# PostgreSQL and OpenSearch refuse root, so they get another user id in a namespace.
AS_USER = ["unshare", "--map-user=65534", "--map-group=65534"]


def postgresql(newest: bool = False) -> Path:
    """The folder of the programs: the machine's, or else conda-forge's, which is the newest."""
    found = [] if newest else sorted(Path("/usr/lib/postgresql").glob("*/bin/initdb"))
    return found[-1].parent if found else Path(conda("postgresql", "initdb"))


def valkey() -> Path:
    """The folder of the programs, which also have Redis's names."""
    return Path(conda("valkey-server", "redis-server"))


def opensearch() -> list[str]:
    """The command line of a small server that starts quickly, and writes on a disk that is nearly full."""
    root = Path(conda("opensearch", "opensearch")).parent
    (root / "libexec/opensearch/plugins").mkdir(exist_ok=True)
    return [*AS_USER, "env", f"OPENSEARCH_JAVA_HOME={root}/lib/jvm", "OPENSEARCH_JAVA_OPTS=-Xms384m -Xmx384m -XX:TieredStopAtLevel=1",
            f"{root}/bin/opensearch", "-Ecluster.routing.allocation.disk.threshold_enabled=false"]


def debezium(connector: str) -> Path:
    """The archive of a plugin."""
    name, version = f"debezium-connector-{connector}", DEBEZIUM[connector]
    archive = Path(BUILD, "debezium", f"{name}-{version}-plugin.tar.gz")
    if not archive.exists():
        need_command("mvn", "maven")
        run("mvn", ["mvn", "-q", "-B", "dependency:copy", f"-Dartifact=io.debezium:{name}:{version}:tar.gz:plugin",
                    f"-DoutputDirectory={archive.parent}"])
    return archive


def apache_worker() -> list[str]:
    """The command line of Apache's worker, without its file of settings."""
    pom = os.path.join(ROOT, "jepsen", "ecosystem", "pom.xml")
    return java_program("org.apache.kafka.connect.cli.ConnectDistributed", [], pom, log="warn")


def install() -> None:
    for need in (postgresql, lambda: postgresql(newest=True), valkey, opensearch, apache_worker):
        need()
    for connector in DEBEZIUM:
        debezium(connector)


NEEDS = {
    "postgresql": lambda: scripts("postgresql", {name: [*AS_USER, str(postgresql() / name)] for name in ("initdb", "pg_ctl", "psql")}),
    "redis": lambda: scripts("redis", {name: [str(valkey() / name)] for name in ("redis-server", "redis-cli")}),
    "opensearch": lambda: scripts("opensearch", {"opensearch": opensearch()}),
    "debezium": lambda: {"DEBEZIUM": str(debezium("postgres"))},
}
