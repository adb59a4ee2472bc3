#!/usr/bin/env python3
"""Lane `tiered`: three brokers keep a topic in MinIO, a real S3 server, and kcat and Kafka's Java consumer read it.

- A topic of more than ten times its local limit reads back whole, by time, and with read_committed.
- While the bucket is away, producers and readers of the tail go on, no segment goes, and a real Prometheus fires the alert.
- The log names a damaged object. Deletions reach the bucket, and leave a backup's objects.
- No log, answer, page or data folder has a key, also after the server has refused one.
"""
import contextlib
import re
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Iterator
from pathlib import Path

from brokers import ROOT, Cluster, LaneSkipped, binary, free_ports, main, say, wait_registered
from containers import call, expect, wait_for
from kafkatools import Missing, Tools
from minio import Minio
from unpacked import unpack

MIB = 1 << 20
WRONG_SECRET = "a-secret-that-the-server-refuses"


def tiered_settings(s3: Minio) -> list[str]:
    """The settings of a broker. Takes all keys out of this process's variables, so that only these settings count."""
    s3.forget_keys()
    return ["remote.log.storage.system.enable=true", "remote.log.manager.task.interval.ms=500", f"ottla.remote.storage={s3.place('a')}",
            f"ottla.remote.s3.endpoint={s3.endpoint}", f"ottla.remote.s3.access.key.id={s3.access_key}",
            f"ottla.remote.s3.secret.access.key={s3.secret_key}", *(f"ottla.{name}.listener=off" for name in ("registry", "console", "metrics"))]


def ottla(cluster: Cluster, words: str, feed: str = "", *, fails: bool = False) -> str:
    return str(call(binary(), *words.split(), "--bootstrap-server", cluster.bootstrap, feed=feed, fails=fails, seconds=1800))


def offset(cluster: Cluster, kind: str) -> int:
    return int(ottla(cluster, f"kafka-get-offsets --topic orders --time {kind}").split(":")[-1] or -1)


def page(port: int, path: str) -> str:
    with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=60) as answer:
        return str(answer.read().decode())


def logs(cluster: Cluster) -> str:
    return "".join(Path(broker.log).read_text() for broker in cluster.brokers)


def segments(cluster: Cluster) -> set[Path]:
    return set(Path(cluster.folder).glob("data-*/orders-0.*/*.log"))


def read(cluster: Cluster, start: str, isolation: str = "read_committed") -> str:
    return str(call("kcat", "-C", "-q", "-e", "-b", cluster.bootstrap, "-t", "orders", "-o", start, "-X", f"isolation.level={isolation}"))


def lines(name: str, count: int) -> str:
    return "".join(f"{name}-{number}".ljust(9_999, ".") + "\n" for number in range(count))


def wait_until_uploaded(cluster: Cluster) -> None:
    wait_for("each replica to have at most three segments", lambda: len(segments(cluster)) <= 3 * len(cluster.brokers), 300)


def reads_back_whole(cluster: Cluster) -> str:
    """Returns the committed records."""
    ottla(cluster, f"topic create orders --replication-factor 3 --config remote.storage.enable=true --config local.retention.bytes={MIB}")
    first, aborted, second = lines("first", 400), lines("aborted", 250), lines("second", 900)
    produce = "produce orders --transactional-id lane --batch 10"
    ottla(cluster, produce, first)
    # The last line is too large, so the command aborts its transaction.
    ottla(cluster, produce, aborted + "x" * 2 * MIB + "\n", fails=True)
    between = int(time.time() * 1000) + 1
    ottla(cluster, produce, second)
    wait_until_uploaded(cluster)
    expect(offset(cluster, "earliest") == 0 and offset(cluster, "earliest-local") > (first + aborted).count("\n"), "the first records are not remote")
    for broker in cluster.brokers:
        broker.kill()
        broker.start()
    wait_for("a leader", lambda: offset(cluster, "latest-tiered") > 0)
    expect(read(cluster, "beginning") == first + second, "read_committed gives other records")
    expect(read(cluster, "beginning", "read_uncommitted") == first + aborted + second, "read_uncommitted gives other records")
    expect(read(cluster, f"s@{between}", "read_uncommitted") == second, "a read by time gives other records")
    say("15 MB with a local limit of 1 MiB read back whole after a kill of all brokers, also by time and with read_committed")
    return first + second


def java_reads(cluster: Cluster, tools: Tools, records: str) -> None:
    words = (f"--bootstrap-server {cluster.bootstrap} --topic orders --partition 0 --offset earliest --isolation-level read_committed "
             f"--max-messages {len(records.splitlines())} --timeout-ms 120000")
    with tools:
        status, output, errors = tools.call("ConsoleConsumer", words.split())
    # The tool may print its own notices among the records, which are much longer.
    found = [line for line in output.splitlines() if line.endswith("." * 100)]
    expect(status == "0" and found == records.splitlines(), f"Kafka's consumer gives {len(found)} other records: {errors}")
    say("Kafka's Java consumer reads the same committed records")


@contextlib.contextmanager
def prometheus(folder: str, targets: list[int]) -> Iterator[int]:
    """A server with our alerts, which wait for seconds in place of minutes. Gives its port."""
    programs, files, [port] = f"{unpack('prometheus')}/usr/bin", f"{ROOT}/bin/deploy/monitoring", free_ports(1)
    Path(folder, "alerts.yml").write_text(re.sub(r"(for: \d+)m", r"\1s", Path(files, "alerts.yml").read_text()))
    Path(folder, "prometheus.yml").write_text(
        "global: {scrape_interval: 3s, evaluation_interval: 3s}\nrule_files: [alerts.yml]\n"
        f"scrape_configs: [{{job_name: ottla, static_configs: [{{targets: {[f'127.0.0.1:{target}' for target in targets]}}}]}}]\n")
    command = ["setpriv", "--pdeathsig", "KILL", f"{programs}/prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=prometheus"]
    with subprocess.Popen([*command, f"--web.listen-address=127.0.0.1:{port}"], cwd=folder, stderr=subprocess.DEVNULL) as server:
        try:
            yield port
        finally:
            server.kill()


def fires(port: int, alert: str) -> bool | None:
    """`None` while Prometheus starts."""
    try:
        return alert in page(port, "/api/v1/query?query=ALERTS%7Balertstate=%22firing%22%7D")
    except OSError:
        return None


def survives_an_outage(cluster: Cluster, s3: Minio, alerts: int) -> str:
    """Returns the new records."""
    wait_for("a quiet Prometheus", lambda: fires(alerts, "OttlaRemoteStoreFails") is False)
    s3.stop()
    end, later = offset(cluster, "latest"), lines("later", 500)
    ottla(cluster, "produce orders --batch 10", later)
    wait_for("the alert", lambda: fires(alerts, "OttlaRemoteStoreFails"), 300)
    expect(read(cluster, str(end)) == later, "the tail has other records")
    local, uploaded = offset(cluster, "earliest-local"), offset(cluster, "latest-tiered") + 1
    expect(offset(cluster, "earliest") == 0 and local <= uploaded <= end, f"the disks begin at {local}, and the uploads end at {uploaded}")
    s3.start()
    wait_until_uploaded(cluster)
    wait_for("the end of the alert", lambda: fires(alerts, "OttlaRemoteStoreFails") is False)
    say("without the bucket, clients of the tail go on, no record goes, and OttlaRemoteStoreFails fires")
    return later


def names_damage(cluster: Cluster, s3: Minio, alerts: int) -> None:
    # No broker has read this object, so none has it in memory.
    local = offset(cluster, "earliest-local")
    bases = {name: int(Path(name).name.split("-")[0]) for name in s3.names("a/tiered/") if name.endswith(".log")}
    base, name = max((base, name) for name, base in bases.items() if base < local)
    whole = s3.get(name)
    s3.put(name, whole.replace(b"later", b"LATER"))
    refusal = ottla(cluster, f"consume orders --partition 0 --from {base} --max-messages 1 --patience-ms 5000", fails=True)
    expect("LATER" not in refusal, "a consumer gets damaged records")
    wait_for("the object's name in the log", lambda: f"{name.removeprefix('a/')} is damaged" in logs(cluster))
    wait_for("the alert", lambda: fires(alerts, "OttlaRemoteObjectDamaged"))
    s3.put(name, whole)
    # The broker remembers the error for a second.
    time.sleep(5)
    say(f"the log names a damaged object, and the consumer says: {refusal.strip()}")


def hides_the_keys(cluster: Cluster, s3: Minio, ports: list[int]) -> None:
    broker = cluster.brokers[0]
    broker.stop()
    broker.set(f"ottla.remote.s3.secret.access.key={WRONG_SECRET}")
    broker.start()
    wait_for("the server's refusal in the log", lambda: "SignatureDoesNotMatch" in logs(cluster))
    texts = {path: page(ports[-1], path) for path in ("/api/brokers/1", "/api/cluster", "/api/events")}
    texts |= {"/metrics": page(ports[0], "/metrics"), "a log": logs(cluster)}
    texts["DescribeConfigs"] = ottla(cluster, "kafka-configs --describe --all --entity-type brokers --entity-name 1")
    texts |= {verb: call(binary(), "config", verb, broker.config) for verb in ("check", "print")}
    broker.stop()
    texts |= {str(path): path.read_text("latin-1") for path in Path(broker.data).rglob("*") if path.is_file()}
    for place, text in texts.items():
        expect(not any(key in text for key in (s3.access_key, s3.secret_key, WRONG_SECRET)), f"{place} has a key")
    say(f"none of {len(texts)} logs, answers, pages and files has a key")


def deletes(cluster: Cluster, s3: Minio) -> None:
    s3.put("a/backups/orders-0.2/kept.log", b"kept")
    for words in ("topic delete-records orders --partition 0 --before 300", f"config set --topic orders retention.bytes={5 * MIB}"):
        ottla(cluster, words)
        wait_for(f"the effect of `{words}`", lambda: all(
            int(Path(name).name.split("-")[1]) > offset(cluster, "earliest") > 0
            for name in [name for name in s3.names("a/tiered/") if name.endswith(".log")][:1]))
    wait_for("retention", lambda: 0 < sum(name.endswith(".log") for name in s3.names("a/tiered/")) * MIB <= 6 * MIB)
    ottla(cluster, "topic delete orders")
    wait_for("a bucket with only the backup", lambda: s3.names() == ["a/backups/orders-0.2/kept.log"])
    say("DeleteRecords, retention and the deletion of the topic reach the bucket, and leave the backup")


def lane() -> None:
    try:
        tools = Tools()
    except Missing as missing:
        raise LaneSkipped(str(missing)) from missing
    with tempfile.TemporaryDirectory(prefix="ottla-lane-") as folder, Minio(folder) as s3:
        cluster, ports = Cluster(3, [*tiered_settings(s3), f"log.segment.bytes={MIB}", "ottla.log.level=debug"]), free_ports(4)
        for broker, port in zip(cluster.brokers, ports, strict=False):
            broker.set(f"ottla.metrics.listener=127.0.0.1:{port}")
        cluster.brokers[0].set(f"ottla.console.listener=127.0.0.1:{ports[-1]}")
        with cluster:
            wait_registered(cluster.bootstrap)
            records = reads_back_whole(cluster)
            java_reads(cluster, tools, records)
            with prometheus(folder, ports[:-1]) as alerts:
                records += survives_an_outage(cluster, s3, alerts)
                names_damage(cluster, s3, alerts)
            expect(read(cluster, "beginning") == records, "the topic has other records after the outage and the repair")
            deletes(cluster, s3)
            hides_the_keys(cluster, s3, ports)


if __name__ == "__main__":
    main(lane)
