#!/usr/bin/env python3
"""Lane `adopt`: moves a real Apache Kafka into three brokers, while the command and a broker get killed.

The command logs in over TLS, as a user that may only read. The topics are transactional, compacted and partly deleted. A Java group
and a Streams application continue on Ottla. At the end, Kafka loses records and recreates a topic. Needs Java and Maven.
"""
import json
import os
import subprocess
from pathlib import Path

from backup import brokers, schemas
from brokers import Cluster, free_ports, main, say
from containers import call, expect, wait_for
from kafka import Kafka, KafkaBroker
from pipeline import PATIENCE, SMALL, command, compiled, has_counts, pipeline, place, records, running, tool
from secured import AUTHORIZER, Authority, jaas, mechanisms, protocols, write

SCRAM = "SCRAM-SHA-256"
SCHEMA_ID = 4711
DOOMED = "truncated,recreated"
WORK = "kafka-console-share-consumer --topic trimmed --group workers --timeout-ms 120000 --max-messages"


class Adoption:
    """The commands of `ottla adopt` between two clusters."""

    def __init__(self, kafka: Kafka, ottla: Cluster) -> None:
        self.kafka, self.ottla, self.output = kafka, ottla, Path(ottla.folder, "adopt.out")
        authority = Authority(kafka.folder)
        kafka.brokers[0].listen("LOGIN")
        kafka.brokers[0].set(protocols(LOGIN="SASL_SSL"), *mechanisms("LOGIN", SCRAM), *authority.certify(kafka.brokers[0]))
        login = ["security.protocol=SASL_SSL", f"sasl.mechanism={SCRAM}", jaas(SCRAM, username="reader", password="reader-pw")]
        self.source = f"--from {kafka.addresses('LOGIN')} --from-config " + write(f"{kafka.folder}/reader", login + authority.trusted())

    def command(self, line: str = "") -> list[str]:
        return command(self.ottla, f"adopt {line} {self.source}")

    def says(self, line: str) -> str:
        """Both outputs, whether the command fails or not."""
        return subprocess.run(self.command(line), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False, timeout=PATIENCE).stdout

    def log(self) -> str:
        return self.output.with_suffix(".log").read_text()


def delete_records(kafka: Kafka, topic: str, offset: int) -> None:
    order = json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": 0, "offset": offset}]})
    tool(kafka, "kafka-delete-records --offset-json-file " + write(f"{kafka.folder}/delete.json", [order]))


def compact(kafka: Kafka, round_name: str) -> None:
    """Writes transactions and a tombstone to `prices`, and waits until Kafka has removed a record of them."""
    produce = "produce prices --key-separator : --null-marker NULL"
    lines = f"a:replaced\n{round_name}:kept\nb:1\nc:1\na:{round_name}\nb:NULL\n"
    tool(kafka, f"{produce} --transactional-id prices --transaction-records 2", lines)

    def is_compacted() -> bool:
        tool(kafka, produce, "c:rolls the segment\n")
        return all(record["value"] != "replaced" for record in records(kafka, "prices"))
    wait_for("Kafka's compaction", is_compacted, PATIENCE)


def fill(kafka: Kafka) -> None:
    for topic in ("orders --partitions 3", "counts", "trimmed --config compression.type=zstd --config message.timestamp.type=LogAppendTime",
                  "prices --config cleanup.policy=compact --config segment.ms=100 --config min.cleanable.dirty.ratio=0",
                  "_schemas --config cleanup.policy=compact", *DOOMED.split(",")):
        tool(kafka, f"topic create {topic} --patience-ms 120000")
    for topic in ("trimmed", *DOOMED.split(",")):
        tool(kafka, f"produce {topic} --batch 10", "".join(f"{n}\n" for n in range(100)))
    delete_records(kafka, "trimmed", 25)
    key = {"keytype": "SCHEMA", "subject": "orders-value", "version": 1, "magic": 1}
    value = {"subject": "orders-value", "version": 1, "id": SCHEMA_ID, "schema": '"string"', "deleted": False}
    tool(kafka, "produce _schemas --key-separator |", f"{json.dumps(key)}|{json.dumps(value)}\n")
    tool(kafka, "user create reader --password-file -", "reader-pw\n")
    tool(kafka, "acl allow reader --operation read,describe-configs --topic *")
    tool(kafka, "acl allow reader --operation describe,describe-configs --group * --cluster")
    tool(kafka, "kafka-configs --alter --entity-type users --entity-name alice --add-config producer_byte_rate=1000000")
    compact(kafka, "first")


def follow_under_kills(adoption: Adoption, program: list[str]) -> list[tuple[int, ...]]:
    """Returns all that the group has read in Kafka."""
    kafka, ottla = adoption.kafka, adoption.ottla
    with pipeline(program, kafka, "kafka") as applications:
        wait_for("the first count", lambda: has_counts(kafka), PATIENCE)
        for broker in ottla.brokers:
            with running(adoption.command("--replication-factor 3"), adoption.output):
                wait_for(lambda: f"the copy:\n{adoption.log()}", lambda: "caught up" in adoption.says("status --topic trimmed"), PATIENCE)
                applications.wait_for_more()
                broker.kill()
                applications.wait_for_more()
                broker.start()
                broker.wait_ready(PATIENCE)
        expect("still grows" in adoption.says("finish"), "finish does not refuse a growing source")
        expect("POLICY_VIOLATION" in tool(ottla, "produce orders", "early\n", fails=True), "an adopted topic takes records too early")
        applications.stop()
        return applications.read()


def finish(adoption: Adoption, registry: str) -> None:
    kafka, ottla = adoption.kafka, adoption.ottla
    # The applications move with a lag, and the command has missed a compaction and a deletion.
    for partition in range(3):
        tool(kafka, f"produce orders --partition {partition}", "unread-1\nunread-2\n")
    compact(kafka, "second")
    delete_records(kafka, "trimmed", 47)
    tool(kafka, "kafka-configs --alter --entity-type groups --entity-name workers --add-config share.auto.offset.reset=earliest")
    # The start offset that Kafka stores lacks the last acknowledgement, so one more record follows.
    for count in (13, 1):
        tool(kafka, f"{WORK} {count}")
    with running(adoption.command("--replication-factor 3"), adoption.output):
        wait_for(lambda: adoption.says("status"), lambda: "behind" not in call(*adoption.command("status")), PATIENCE)
        say(call(*adoption.command("verify")).strip())
        line = f"finish --quiet-ms 1000 --exclude-topic {DOOMED}"
        wait_for(lambda: adoption.says(line), lambda: "have moved" in adoption.says(line), PATIENCE)
    for topic in ("orders", "trimmed"):
        expect(records(ottla, topic, "read_uncommitted") == records(kafka, topic, "read_uncommitted"), f"{topic} differs")
    newest = [{record["key"]: record for record in records(cluster, "prices")} for cluster in (kafka, ottla)]
    expect(newest[0] == newest[1], f"the prices differ: {newest}")
    for line in ("acl list", "quota list"):
        expect(tool(ottla, line) == tool(kafka, line), f"`{line}` differs")
    job = tool(ottla, f"{WORK} 1")
    expect(job in ("60\n", "61\n"), f"the share group goes on at {job}")
    settings = tool(ottla, "kafka-configs --describe --topic trimmed")
    expect("compression.type=zstd" in settings and "retention.ms=3600000000" in settings, f"settings are missing: {settings}")
    tool(ottla, "user create admin --password-file -", "admin-pw\n")
    expect(str(SCHEMA_ID) in schemas(registry, "list"), "the schema has lost its id")


def lose_records(adoption: Adoption) -> None:
    kafka, before = adoption.kafka, records(adoption.ottla, "truncated")
    with running(adoption.command("--replication-factor 3"), adoption.output):
        tool(kafka, "topic delete recreated")
        tool(kafka, "topic create recreated")
        kafka.brokers[0].kill()
        [segment] = Path(kafka.brokers[0].data, "truncated-0").glob("*.log")
        os.truncate(segment, segment.stat().st_size // 2)
        kafka.brokers[0].start()
        kafka.brokers[0].wait_ready(PATIENCE)
        for topic in DOOMED.split(","):
            tool(kafka, f"produce {topic} --patience-ms 120000", "other\n" * 200)
        reasons = ("topic truncated has stopped: the source was truncated", "topic recreated has stopped: the source has recreated")
        wait_for(adoption.log, lambda: all(reason in adoption.log() for reason in reasons), PATIENCE)
    status = call(*adoption.command("status"), fails=True)
    expect(all(reason in status for reason in reasons), status)
    expect(records(adoption.ottla, "truncated") == before and len(records(adoption.ottla, "recreated")) == len(before), "a stopped copy has grown")


def lane() -> None:
    program, registry = compiled(), f"127.0.0.1:{free_ports(1)[0]}"
    KafkaBroker.options = ("-XX:TieredStopAtLevel=1",)  # type: ignore[assignment]
    kafka = Kafka(1, [*SMALL, *AUTHORIZER, "log.retention.hours=1000"], "512m")
    ottla = brokers(registry)
    adoption = Adoption(kafka, ottla)
    with kafka, ottla:
        fill(kafka)
        plan = call(*adoption.command("--dry-run"))
        expect("user reader" in plan and "AUTHORIZATION" not in plan, plan)
        expect("orders" not in tool(ottla, "topic list") and not any(Path(kafka.brokers[0].data).glob("__consumer_offsets*")), "a dry run writes")
        read = follow_under_kills(adoption, program)
        finish(adoption, registry)
        with pipeline(program, ottla, "ottla") as applications:
            applications.wait_for_more()
            orders = applications.finish(ottla)
            expect(sorted(read + applications.read()) == list(map(place, orders)), "the group has lost or repeated orders")
        say(f"the group has read {len(read)} orders in Kafka and {len(orders) - len(read)} in Ottla; all counts are exact")
        lose_records(adoption)
        expect("AUTHORIZATION" not in adoption.log() and "reader-pw" not in adoption.log(), adoption.log())


if __name__ == "__main__":
    main(lane)
