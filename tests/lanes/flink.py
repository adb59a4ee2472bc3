#!/usr/bin/env python3
"""Apache Flink joins two Avro topics in SQL and writes the result exactly once, while brokers and Flink's task manager get SIGKILL.

    cargo build --release -p ottla && python3 tests/lanes/flink.py      about three minutes; needs Java 17 and Maven
    python3 tests/lanes/flink.py --guarantee at-least-once              must fail: shows that the check finds duplicates

By hand, not in CI. The SQL is that of the book's page `recipes/flink.md`. Flink's format `avro-confluent` uses Confluent's Java client for
the registry. The first run installs Flink from PyPI and Maven below target/ci.
"""
import argparse
import collections
import contextlib
import io
import json
import os
import re
import site
import struct
import subprocess
import sys
import threading
import time

from book_page import Page
from brokers import ROOT, Cluster, LaneFailed, LaneSkipped, binary, free_ports, main, say, wait_registered, with_parent

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "clients"))
sys.path.insert(0, os.path.join(ROOT, "bin", "deploy"))
import local_flink
from catalogue import BUILD, Missing, need_command
from local_flink import FlinkError, LocalFlink, http

FLINK = local_flink.VERSION
PACKAGES = ["confluent-kafka==2.16.1", "fastavro==1.12.1"]
OUTPUT = "paid_orders"
ORDERS_PER_SECOND = 20
# The payment of an order follows so many orders later. So each checkpoint has orders that wait in the join's state.
PAYMENT_LAG = 50
WAIT_SECONDS_MAX = 300


def install():
    """Returns Flink's folder. Afterwards, this program can import the packages."""
    try:
        need_command("mvn", "maven")
        home = local_flink.install(BUILD, PACKAGES)
    except (Missing, FlinkError) as error:
        raise LaneSkipped(error)
    site.addsitedir(os.path.dirname(home))
    return home


def wait_for(what, attempt):
    """The first true result of `attempt`. An error of the network counts as false."""
    deadline, last = time.monotonic() + WAIT_SECONDS_MAX, ""
    while time.monotonic() < deadline:
        try:
            if result := attempt():
                return result
        except OSError as error:
            last = "; the last error: %s" % error
        time.sleep(0.3)
    raise LaneFailed("the test waited %d s for %s%s" % (WAIT_SECONDS_MAX, what, last))


def ottla(cluster, *words, feed=""):
    return subprocess.run([binary(), *words, "--bootstrap", cluster.bootstrap], input=feed, capture_output=True, text=True, timeout=90)


def partitions(cluster, topic):
    out = ottla(cluster, "topic", "describe", topic, "--output", "json")
    if out.returncode:
        raise OSError(out.stderr)
    return json.loads(out.stdout)["partitions"]


def row(number):
    """The result for an order. Each tenth order has no payment, and so no row."""
    return None if number % 10 == 9 else {"id": number, "customer": "Zoë %d" % (number % 97), "cents": number * 37 % 10007}


class Input:
    """Writes orders and payments until `finish`, with an idempotent producer."""

    def __init__(self, cluster, registry):
        from confluent_kafka import Producer
        self.producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True, "log_level": 0})
        self.count, self.errors, self.schemas, self.is_done = 0, [], {}, threading.Event()
        self.order_fields = [{"name": "id", "type": "long"}, {"name": "customer", "type": "string"}]
        self.register(registry, "orders", self.order_fields)
        self.register(registry, "payments", [{"name": "order_id", "type": "long"}, {"name": "cents", "type": "int"}])
        self.thread = threading.Thread(target=self.feed, daemon=True)

    def register(self, registry, topic, fields):
        schema = {"type": "record", "name": topic, "fields": fields}
        answer = wait_for("a new schema", lambda: http("%s/subjects/%s-value/versions" % (registry, topic), {"schema": json.dumps(schema)}))
        self.schemas[topic] = answer["id"], schema

    def evolve(self, registry):
        """Later orders have one more field. It comes first, so a reader with the wrong schema gets wrong values."""
        self.order_fields = [{"name": "note%d" % len(self.order_fields), "type": "string", "default": "new"}] + self.order_fields
        self.register(registry, "orders", self.order_fields)

    def send(self, topic, record):
        import fastavro
        (schema_id, schema), value = self.schemas[topic], io.BytesIO()
        value.write(struct.pack(">bi", 0, schema_id))
        fastavro.schemaless_writer(value, schema, record)
        self.producer.produce(topic, value.getvalue(), str(self.count), on_delivery=lambda error, _: error and self.errors.append(error))
        self.producer.poll(0)

    def pay(self, number):
        if number >= 0 and row(number):
            self.send("payments", {"order_id": number, "cents": row(number)["cents"]})

    def feed(self):
        while not self.is_done.wait(1 / ORDERS_PER_SECOND):
            self.send("orders", row(self.count) or {"id": self.count, "customer": "unpaid"})
            self.pay(self.count - PAYMENT_LAG)
            self.count += 1

    def finish(self):
        """Returns the rows that the join must write."""
        if not self.thread.is_alive():
            raise LaneFailed("the producer has ended too early")
        self.is_done.set()
        self.thread.join()
        for number in range(self.count - PAYMENT_LAG, self.count):
            self.pay(number)
        if self.producer.flush(WAIT_SECONDS_MAX) or self.errors:
            raise LaneFailed("the brokers did not accept all input: %s" % self.errors[:3])
        return [row(number) for number in range(self.count) if row(number)]


class Flink(LocalFlink):
    """A job manager and a task manager on free loopback ports. Their logs go to the cluster's folder."""

    def __init__(self, home, folder):
        self.job = None
        settings = {
            "parallelism.default": 2, "taskmanager.numberOfTaskSlots": 2,
            # The job manager notices a killed task manager soon, and the JVMs spend little time in their compilers.
            "heartbeat.interval": "1s", "env.java.default-opts.all": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC",
        }
        super().__init__(home, os.path.join(folder, "flink"), free_ports(3), settings, with_parent())

    def submit(self, bootstrap, registries, guarantee):
        for step in (step for step in Page("recipes/flink.md").steps if step.file):
            sql = step.code
            for option, value in [("bootstrap.servers", bootstrap), ("avro-confluent.url", registries), ("delivery-guarantee", guarantee)]:
                sql = re.sub(r"(%s' = ')[^']*" % re.escape(option), r"\g<1>" + value, sql)
            with open(os.path.join(self.folder, step.file), "w") as out:
                out.write(sql)
        self.start("jobmanager", "start-foreground")
        self.task_manager = self.start("taskmanager", "start-foreground")
        wait_for("Flink's task manager", lambda: http(self.url + "/overview")["slots-total"])
        client = self.start("sql-client", "--init", "tables.sql", "--file", "join.sql")
        wait_for("Flink's SQL client", lambda: client.poll() is not None)
        jobs = http(self.url + "/jobs")["jobs"]
        if not jobs:
            raise LaneFailed("Flink has no job; see %s/sql-client.out" % self.folder)
        self.job = "%s/jobs/%s" % (self.url, jobs[0]["id"])

    def checkpoints(self):
        return http(self.job + "/checkpoints")["counts"]

    def wait_checkpoints(self, count=1):
        wanted = self.checkpoints()["completed"] + count
        wait_for("a checkpoint", lambda: self.checkpoints()["completed"] >= wanted)

    def crash(self):
        """Kills the task manager between two checkpoints, and waits until the job runs on a new one."""
        self.wait_checkpoints()
        time.sleep(2)
        restored = self.checkpoints()["restored"]
        self.task_manager.kill()
        self.task_manager.wait()
        self.task_manager = self.start("taskmanager", "start-foreground")
        wait_for("a restart from a checkpoint", lambda: self.checkpoints()["restored"] > restored)
        self.wait_checkpoints()
        say("  killed Flink's task manager; the job has restarted from a checkpoint")

    def failures(self):
        """The last cause of each failure of the job."""
        entries = http(self.job + "/exceptions")["exceptionHistory"]["entries"]
        return [re.findall(r"(?m)^\S.*", entry["stacktrace"])[-1][:200] for entry in reversed(entries)]


def read(cluster, registry, isolation):
    """All rows of the result that a consumer with this isolation level can read now."""
    import fastavro
    from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, TopicPartition
    settings = {"bootstrap.servers": cluster.bootstrap, "group.id": "check", "isolation.level": isolation, "enable.partition.eof": True,
                "enable.auto.commit": False}
    rows, schemas, unread = [], {}, {0, 1, 2}
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    with contextlib.closing(Consumer(settings)) as consumer:
        consumer.assign([TopicPartition(OUTPUT, partition, OFFSET_BEGINNING) for partition in unread])
        while unread:
            if time.monotonic() > deadline:
                raise LaneFailed("the consumer does not reach the end of partitions %s" % unread)
            if (message := consumer.poll(1)) is None:
                continue
            if message.error():
                if message.error().code() != KafkaError._PARTITION_EOF:
                    raise LaneFailed("the consumer fails: %s" % message.error())
                unread.discard(message.partition())
                continue
            schema_id = int.from_bytes(message.value()[1:5], "big")
            if schema_id not in schemas:
                schemas[schema_id] = fastavro.parse_schema(json.loads(http("%s/schemas/ids/%d" % (registry, schema_id))["schema"]))
            rows.append(fastavro.schemaless_reader(io.BytesIO(message.value()[5:]), schemas[schema_id]))
    return rows


def kill_brokers(cluster, registries, flink, source):
    """Each broker is down once. The leader of `_schemas` goes first, and Flink restarts while it is down."""
    left = list(cluster.brokers)
    while left:
        leader = partitions(cluster, "_schemas")[0]["leader"]
        victim = next((broker for broker in left if broker.node == leader), left[0])
        victim.kill()
        say("killed broker %d%s at order %d" % (victim.node, ", the leader of _schemas," if victim.node == leader else "", source.count))
        source.evolve(next(url for node, url in registries.items() if node != victim.node))
        if len(left) == 3:
            flink.crash()
        else:
            flink.wait_checkpoints(2)
        victim.start()
        victim.wait_ready()
        for topic in ("_schemas", "orders", "payments", OUTPUT):
            wait_for("the replicas of " + topic, lambda: all(len(p["in_sync"]) == 3 for p in partitions(cluster, topic)))
        left.remove(victim)


def check(cluster, registry, flink, expected):
    def counted(rows):
        return collections.Counter(json.dumps(one, sort_keys=True) for one in rows)

    # A late duplicate must have time to appear, too. Missing rows get a few more checkpoints.
    wanted = counted(expected)
    for _ in range(6):
        flink.wait_checkpoints(2)
        committed = counted(read(cluster, registry, "read_committed"))
        if not wanted - committed:
            break
    aborted = len(read(cluster, registry, "read_uncommitted")) - committed.total()
    missing, wrong = list(wanted - committed), [one for one in committed if one not in wanted]
    doubled = [one for one in wanted if committed[one] > 1]
    say("Flink completed %(completed)d checkpoints, and restarted from one %(restored)d times:" % flink.checkpoints())
    for failure in flink.failures():
        say("  " + failure)
    say("%d rows expected; read_committed has %d: %d missing, %d duplicated, %d wrong; read_uncommitted has %d more, of aborted transactions"
        % (len(expected), committed.total(), len(missing), len(doubled), len(wrong), aborted))
    if missing or doubled or wrong:
        raise LaneFailed("the result is not exactly once; missing %s, duplicated %s, wrong %s" % (missing[:2], doubled[:2], wrong[:2]))
    if not aborted:
        raise LaneFailed("no restart of Flink aborted a row, so this run proves nothing; run it again")


def lane():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--guarantee", choices=["exactly-once", "at-least-once"], default="exactly-once", help="Flink's sink.delivery-guarantee")
    guarantee = parser.parse_args().guarantee
    home = install()
    cluster = Cluster(3, ["default.replication.factor=3", "min.insync.replicas=2", "offsets.topic.num.partitions=3",
                          "transaction.state.log.num.partitions=3", "ottla.console.listener=off", "ottla.metrics.listener=off"])
    registries = {}
    for broker, port in zip(cluster.brokers, free_ports(3)):
        broker.set("ottla.registry.listener=127.0.0.1:%d" % port)
        registries[broker.node] = "http://127.0.0.1:%d" % port
    with cluster, contextlib.closing(Flink(home, cluster.folder)) as flink:
        wait_registered(cluster.bootstrap)
        for words in (["orders"], ["payments"], [OUTPUT, "--config", "confluent.value.schema.validation=true"]):
            if (out := ottla(cluster, "topic", "create", "--partitions", "3", *words)).returncode:
                raise LaneFailed(out.stderr)
        if "INVALID_RECORD" not in (out := ottla(cluster, "produce", OUTPUT, feed="no Avro\n")).stderr:
            raise LaneFailed("%s does not refuse a record without a schema: %s" % (OUTPUT, out.stderr))
        source = Input(cluster, registries[1])
        try:
            # Flink asks the first registry first. It is that of the first broker to die.
            leader = partitions(cluster, "_schemas")[0]["leader"]
            flink.submit(cluster.bootstrap, ",".join(registries[node] for node in sorted(registries, key=lambda node: node != leader)), guarantee)
            source.thread.start()
            flink.wait_checkpoints(2)
            say("Flink %s runs the join with %s" % (FLINK, guarantee))
            kill_brokers(cluster, registries, flink, source)
            flink.crash()
            check(cluster, registries[1], flink, source.finish())
        finally:
            source.is_done.set()


if __name__ == "__main__":
    main(lane)
