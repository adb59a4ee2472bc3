#!/usr/bin/env python3
"""Lane `backup`: backs three brokers up to MinIO under transactional load, destroys them, and restores.

Both commands get killed on their way. Afterwards each record has its offset and bytes, a group and a Streams application go on
exactly, a user logs in, and a schema has its id. A small backup goes over HTTPS. Needs Java, Maven, openssl and micromamba.
"""
import json
import os
import tempfile
from pathlib import Path
from typing import Any
from unittest.mock import patch

from brokers import Cluster, binary, free_ports, main, say
from containers import call, expect, wait_for
from minio import Minio
from pipeline import PATIENCE, SMALL, command, compiled, has_counts, pipeline, place, records, running, tool
from secured import AUTHORIZER, Authority, jaas, mechanisms, protocols, write

SCRAM = "SCRAM-SHA-512"
BULK_RECORDS = 4000
OBJECTS = "nightly/backups/topics/bulk"


def brokers(registry: str) -> Cluster:
    cluster = Cluster(3, [*SMALL, *AUTHORIZER, protocols(LOGIN="SASL_PLAINTEXT"), *mechanisms("LOGIN", SCRAM)])
    for broker in cluster.brokers:
        broker.listen("LOGIN")
    cluster.brokers[0].set(f"ottla.registry.listener={registry}")
    return cluster


def schemas(registry: str, line: str) -> str:
    return str(call(binary(), "schema", *line.split(), "--registry", f"http://admin:admin-pw@{registry}"))


def fill(old: Cluster, registry: str) -> None:
    tool(old, "cluster wait --brokers 3")
    for topic, partitions in (("orders", 3), ("counts", 1), ("bulk", 1)):
        tool(old, f"topic create {topic} --partitions {partitions} --replication-factor 3")
    tool(old, "kafka-get-offsets --topic bulk")  # It waits for the leaders.
    tool(old, f"kafka-producer-perf-test --topic bulk --num-records {BULK_RECORDS} --record-size 10000 --throughput -1")
    for user in ("admin", "alice"):
        tool(old, f"user create {user} --password-file -", f"{user}-pw\n")
    tool(old, "acl allow alice --consumer --topic orders --group billing")
    for kind in ("int", "string"):
        schemas(registry, f"register {kind}-value " + write(f"{old.folder}/schema.avsc", [json.dumps({"type": kind})]))


def back_up(s3: Minio, old: Cluster, program: list[str]) -> tuple[list[dict[str, Any]], list[tuple[int, ...]]]:
    """Returns all orders, and those that the group had read before the last backup."""
    create = f"backup create --to {s3.place('nightly')}"
    with pipeline(program, old, "old") as applications:
        wait_for("the first count", lambda: has_counts(old), PATIENCE)
        with running(command(old, create), Path(old.folder, "killed.out")):
            first = wait_for("the first object", lambda: s3.names(OBJECTS), PATIENCE)
        tool(old, create)
        objects = s3.names(OBJECTS)
        expect(len({name.rsplit("/", 1)[1][:20] for name in objects}) == len(objects), f"the second run has repeated the first: {objects}")
        say(f"the command was killed after {len(first)} of {len(objects)} objects")
        applications.wait_for_more()
        read = applications.read()
        tool(old, create)
        expect(s3.names(OBJECTS) == objects, "the second backup has written old records again")
        applications.wait_for_more()
    return records(old, "orders", "read_uncommitted"), read


def restore(s3: Minio, new: Cluster) -> None:
    line, verify = f"backup restore --from {s3.place('nightly')}", [binary(), "backup", "verify", "--from", s3.place("nightly")]
    name = s3.names(OBJECTS)[-1]
    whole = s3.get(name)
    s3.delete(name)
    expect(f"{name.split('/', 1)[1]} is missing" in call(*verify, fails=True), "verify does not name a missing object")
    s3.put(name, whole[:-1] + b"?")
    with running(command(new, line), Path(new.folder, "killed.out")):
        wait_for("the restore", lambda: "Restoring" in Path(new.folder, "killed.log").read_text(), PATIENCE)
        wait_for("the first records", lambda: tool(new, "consume bulk --max-messages 1 --timeout-ms 3000"), PATIENCE)
        new.brokers[1].kill()
    new.brokers[1].start()
    expect(f"{name.split('/', 1)[1]} is damaged" in tool(new, line, fails=True), "restore does not name a damaged object")
    expect("POLICY_VIOLATION" in tool(new, "produce bulk", "early\n", fails=True), "a half-restored topic takes records")
    s3.put(name, whole)
    say(call(*verify).strip())
    tool(new, line)
    expect("never overwrites" in tool(new, line, fails=True), "a restore overwrites topics")


def check_login(new: Cluster) -> None:
    for password, topic, fails in (("alice-pw", "orders", False), ("wrong", "orders", True), ("alice-pw", "counts", True)):
        login = ["security.protocol=SASL_PLAINTEXT", f"sasl.mechanism={SCRAM}", jaas(SCRAM, username="alice", password=password)]
        call(binary(), "consume", topic, "--max-messages", "1", "--bootstrap-server", new.addresses("LOGIN"),
             "--command-config", write(f"{new.folder}/alice.properties", login), fails=fails)


def check_https() -> None:
    with Cluster(1) as cluster:
        ours, other = Authority(cluster.folder), Authority(cluster.folder, "other")
        with Minio(cluster.folder, ours) as s3, patch.dict(os.environ, s3.environment(), clear=True):
            tool(cluster, "cluster wait")
            tool(cluster, "topic create orders")
            tool(cluster, "produce orders", "first\n")
            create = f"backup create --to {s3.place('nightly')}"
            os.environ["SSL_CERT_FILE"] = other.certificate
            refusal = tool(cluster, f"{create} --patience-ms 10000", fails=True)
            expect("certificate" in refusal and s3.place("nightly") in refusal, f"the error does not name the certificate: {refusal}")
            expect(s3.access_key not in refusal and s3.secret_key not in refusal, "the error shows a key")
            expect(not s3.names(), "the command has written to a server that it does not trust")
            os.environ["SSL_CERT_FILE"] = ours.certificate
            tool(cluster, create)
            tool(cluster, f"backup restore --from {s3.place('nightly')} --topic orders --as again")
            expect(tool(cluster, "consume again --max-messages 1") == "first\n", "the record did not come back over HTTPS")
            say(f"HTTPS works; with another authority, the command says: {refusal.strip()}")


def lane() -> None:
    check_https()
    program, registry, bulk = compiled(), f"127.0.0.1:{free_ports(1)[0]}", f"consume bulk --max-messages {BULK_RECORDS}"
    with tempfile.TemporaryDirectory(prefix="ottla-lane-") as folder, Minio(folder) as s3:
        variables = s3.environment()
        os.environ.clear()
        os.environ.update(variables)
        with brokers(registry) as old:
            fill(old, registry)
            written, read = back_up(s3, old, program)
            before = tool(old, bulk), schemas(registry, "list")
        with brokers(registry) as new:
            tool(new, "cluster wait --brokers 3")
            restore(s3, new)
            expect((tool(new, bulk), schemas(registry, "list")) == before, "the large topic or the schemas differ")
            restored = records(new, "orders", "read_uncommitted")
            ends = dict(map(place, restored))
            expect(restored == [it for it in written if it["offset"] <= ends[it["partition"]]], "the orders differ")
            check_login(new)
            with pipeline(program, new, "new") as applications:
                applications.wait_for_more()
                orders = list(map(place, applications.finish(new)))
                again = sorted(applications.read())
            firsts = {partition: offset for partition, offset in reversed(again)}
            expect(again == [it for it in orders if it[1] >= firsts[it[0]]], "the group has skipped or repeated orders")
            expect(set(read) <= set(orders) - set(again) <= set(map(place, restored)), "the group did not go on where it was")
            say(f"{len(restored)} of {len(written)} orders were in the backup; the applications went on exactly, up to {len(orders)} orders")


if __name__ == "__main__":
    main(lane)
