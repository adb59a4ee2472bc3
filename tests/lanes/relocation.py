#!/usr/bin/env python3
"""Lane `relocation`: a cluster with every feature is backed up, restored into a second one, and adopted by a third.

It has committed, aborted and open transactions, a compacted and a tiered topic, a share group, a consumer group, a Streams application,
SQL queries, schemas, users and ACLs. The applications go on in each cluster, and all counts are exact at the end.

Each command gets SIGKILL, and loses a broker, while a proxy holds back one of its requests to MinIO, or while it waits. Then it
is killed later and later, until it ends by itself. Needs Java, Maven, confluent-kafka and micromamba.
"""
import json
import re
import signal
import subprocess
import tempfile
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

import backup
from brokers import Broker, Cluster, free_ports, main, say
from confluent_kafka import AcknowledgeType, ShareConsumer
from containers import expect, wait_for
from minio import Minio
from pipeline import PATIENCE, Pipeline, command, compiled, has_counts, pipeline, place, records, tool
from s3_proxy import Request
from secured import write
from share_queue import Queue
from sql_server import SqlServer
from storage_site import Background, Outcome, Site, attempt
from topics import TIERED, Transactions, create, entries, expect_values, leader, numbered, offset, produce, values, wait_until_remote

QUERIES = """SET 'auto.offset.reset' = 'earliest';
    CREATE STREAM orders (shop STRING KEY, name STRING) WITH (kafka_topic='orders', format='KAFKA');
    CREATE STREAM copies WITH (kafka_topic='copies', value_format='JSON') AS SELECT * FROM orders;
    CREATE TABLE digits WITH (kafka_topic='digits', value_format='JSON', partitions=1) AS
        SELECT SUBSTRING(name, -1) AS digit, COUNT(*) AS n FROM copies GROUP BY SUBSTRING(name, -1);"""
PRICES = "--key-separator : --null-marker NULL --batch 1"


class Business:
    """The applications, and all that they have written so far."""

    def __init__(self, site: Site) -> None:
        self.site, self.program, self.registries = site, compiled(), dict[Cluster, str]()
        self.history: list[str] = []
        self.jobs: list[str] = []
        self.worked: list[str] = []
        self.prices: dict[str, str] = {}
        self.schemas: list[str] = []

    def new_cluster(self) -> Cluster:
        registry = f"127.0.0.1:{free_ports(1)[0]}"
        cluster = backup.brokers(registry)
        for broker in cluster.brokers:
            broker.set(*self.site.tiers(), "default.replication.factor=3", "share.coordinator.state.topic.replication.factor=3")
        self.registries[cluster] = registry
        return self.site.start(cluster)

    def found(self, cluster: Cluster) -> None:
        for topic, options in (("orders", "--partitions 3"), ("counts", ""), ("history", TIERED),
                               ("prices", "--config cleanup.policy=compact --config max.compaction.lag.ms=1000")):
            create(cluster, topic, options)
        self.queue = Queue(cluster, "jobs", 2)
        add_users(cluster)
        tool(cluster, "acl allow alice --consumer --topic orders --group billing")
        self.acls = tool(cluster, "acl list")

    def schema(self, cluster: Cluster, line: str) -> str:
        return backup.schemas(self.registries[cluster], line)

    def add(self, cluster: Cluster, name: str) -> Transactions:
        """Gives each feature more data, and leaves jobs waiting. Returns a producer without an open transaction."""
        archive = Transactions(cluster, "history", "archive")
        for part in ("early", "late"):
            archive.begin(numbered("aborted", 100, 10_000)).abort()
            kept = numbered(f"{name}-{part}", 200, 10_000)
            archive.begin(kept).commit()
            self.history += kept
        produce(cluster, "prices", ["tea:replaced", f"{name}:1", "rum:replaced", f"tea:{name}", "rum:NULL"], PRICES)
        self.prices |= {name: "1", "tea": name}
        self.add_jobs(cluster, f"{name}-early")
        self.work(cluster)
        self.add_jobs(cluster, f"{name}-waiting")
        schema = write(f"{cluster.folder}/schema.avsc", [json.dumps({"type": "enum", "name": name, "symbols": ["A"]})])
        self.schema(cluster, f"register {name}-value {schema}")
        listed = [" ".join(line.split()) for line in self.schema(cluster, "list").splitlines()]
        expect(set(self.schemas) < set(listed) and len(listed) == max(len(self.schemas), 1) + 1, f"the schemas {self.schemas} became {listed}")
        self.schemas = listed
        wait_for("a compaction", lambda: "replaced" not in values(cluster, "prices"), PATIENCE)
        wait_for("the end of the transaction", lambda: len(values(cluster, "history")) >= len(self.history), PATIENCE)
        wait_until_remote(cluster, "history")
        return archive

    def add_jobs(self, cluster: Cluster, name: str) -> None:
        for partition in range(2):
            jobs = numbered(f"{name}-{partition}", 20)
            produce(cluster, "jobs", jobs, f"--partition {partition}")
            self.jobs += jobs

    def work(self, cluster: Cluster) -> None:
        settings = {"bootstrap.servers": cluster.bootstrap, "group.id": "jobs", "share.acknowledgement.mode": "explicit", "log_level": 0}
        with ShareConsumer(settings) as worker:
            def has_all() -> bool:
                for job in worker.poll(0.2):
                    self.worked.append(job.value().decode())
                    worker.acknowledge(job, AcknowledgeType.ACCEPT)
                worker.commit_sync()
                return set(self.worked) >= set(self.jobs)
            worker.subscribe(["jobs"])
            wait_for(lambda: f"the jobs {set(self.jobs) - set(self.worked)}", has_all, PATIENCE)
        self.queue.cluster = cluster
        wait_for("the end of the queue", self.queue.is_done, PATIENCE)

    @contextmanager
    def applications(self, cluster: Cluster, name: str) -> Iterator[tuple[Pipeline, SqlServer]]:
        with pipeline(self.program, cluster, name) as java, SqlServer(cluster, settings=["ottla.session.timeout.ms=6000"]) as sql:
            yield java, sql

    def check(self, cluster: Cluster) -> None:
        """Checks all but the orders."""
        expect_values(cluster, "history", self.history)
        prices = {key: value for _, _, key, value in entries(cluster, "prices")}
        expect({key: value for key, value in prices.items() if value} == self.prices, f"the prices are {prices}")
        expect(tool(cluster, "acl list") == self.acls, "the ACLs differ")
        backup.check_login(cluster)


def add_users(cluster: Cluster) -> None:
    for user in ("admin", "alice"):
        tool(cluster, f"user create {user} --password-file -", f"{user}-pw\n")


def kill(victim: Background, what: str) -> None:
    killed = victim.kill()
    expect(killed.code == -signal.SIGKILL, f"{what} had ended with {killed.code} before its kill: {killed.text}")
    say(f"killed {what}")


def crash(broker: Broker, witness: Background, what: str) -> None:
    broker.kill()
    expect(broker.process.returncode == -signal.SIGKILL and witness.is_running(), f"the kill of a broker has missed {what}: {witness.text()}")
    say(f"killed broker {broker.node} under {what}")


def revive(cluster: Cluster) -> None:
    for broker in cluster.brokers:
        if broker.process.poll() is not None:
            broker.start()
    tool(cluster, "cluster wait --brokers 3 --patience-ms 120000")


def kill_later_and_later(site: Site, argv: list[str], what: str, first_words: str = "") -> Outcome:
    """Returns the outcome of the run that ends by itself. The time of each run begins when it says these words."""
    kills, seconds = 0, 0.005
    while True:
        run = site.spawn(argv)
        wait_for(what, lambda run=run: first_words in run.text() or not run.is_running(), PATIENCE)
        try:
            run.process.wait(seconds)
        except subprocess.TimeoutExpired:
            seconds *= 1.4
        if (outcome := run.kill()).code != -signal.SIGKILL:
            expect(kills, f"no kill has hit {what}: {outcome.text}")
            say(f"killed {what} {kills} more times, within its first {seconds:.2f} s")
            return outcome
        kills += 1
        expect(seconds < PATIENCE, f"{what} does not end: {outcome.text}")


def back_up(business: Business, first: Cluster) -> tuple[list[tuple[int, ...]], list[dict[str, Any]]]:
    """Returns the orders that the group had read before the last backup, and all orders."""
    site = business.site
    with business.applications(first, "first") as (java, sql):
        sql.run(QUERIES)
        archive = business.add(first, "first")
        archive.begin(["open in the backup"])
        wait_for("the first counts", lambda: has_counts(first) and values(first, "digits"), PATIENCE)
        with site.proxy.holding(lambda request: request.is_for_records("PUT", "/history/")) as wait:
            creation = site.spawn(site.backup_command("create", first))
            wait()
            kill(creation, "`backup create`")
        java.wait_for_more()
        with site.proxy.holding(lambda request: request.is_for_records("PUT", "/orders/")) as wait:
            creation = site.spawn(site.backup_command("create", first))
            wait()
            crash(leader(first, "history"), creation, "`backup create`")
        creation.end().expect_success("the backup that has lost a broker")
        revive(first)
        java.wait_for_more()
        read = java.read()
        kill_later_and_later(site, site.backup_command("create", first), "`backup create`").expect_success("the last backup")
        java.wait_for_more()
        archive.commit()
    site.backup("verify").expect_success("`backup verify`")
    return read, records(first, "orders", "read_uncommitted")


def restore(site: Site, second: Cluster) -> None:
    argv, last_object = site.backup_command("restore", second), site.objects("backups/topics/history")[-1].rsplit("/", 1)[1]

    def is_history(request: Request) -> bool:
        return request.is_for_records("GET", "/topics/history/")

    # No run gets this object, so none of them can end.
    with site.proxy.holding(lambda request: request.is_for_records("GET", last_object)):
        with site.proxy.holding(is_history) as wait:
            run = site.spawn(argv)
            wait()
            kill(run, "`backup restore`")
        expect("POLICY_VIOLATION" in tool(second, "produce orders", "early\n", fails=True), "a half-restored cluster takes records")
        with site.proxy.holding(is_history) as wait:
            run = site.spawn(argv)
            wait()
            crash(leader(second, "history"), run, "`backup restore`")
        wait_for(lambda: f"the restore to go on:\n{run.text()}", lambda: offset(second, "history") > 0, PATIENCE)
        kill(run, "`backup restore`, after it has found the new leader")
    revive(second)
    last = kill_later_and_later(site, argv, "`backup restore`")
    # A kill may come after the last step.
    expect(last.code == 0 or "never overwrites" in last.text, last.text)


def adopt(business: Business, second: Cluster, third: Cluster) -> list[tuple[int, ...]]:
    """Returns the orders that the group has read in the second cluster."""
    site, follow = business.site, command(third, f"adopt --from {second.bootstrap}")
    with business.applications(second, "second") as (java, sql):
        java.wait_for_more()
        archive = business.add(second, "second")
        archive.begin(["open in the adoption"])
        business.history.append("open in the adoption")
        # The source then has no object in memory, so the copy of the tiered topic waits for the proxy.
        for broker in second.brokers:
            broker.stop()
            revive(second)
        with site.proxy.holding(lambda request: request.is_for_records("GET", "/tiered/")) as wait:
            following = site.spawn(follow)
            wait()
            kill(following, "`adopt`")
            expect(offset(third, "history") < offset(second, "history"), "the copy was complete before the kill")
            following = site.spawn(follow)
            wait_for("the first orders", lambda: offset(third, "orders") > 0, PATIENCE)
            crash(leader(third, "history"), following, "`adopt`, in the target")
        revive(third)
        crash(leader(second, "orders"), following, "`adopt`, in the source")
        java.wait_for_more()
        revive(second)
        java.stop()
        sql.stop()
        read = java.read()
    wait_for("`adopt finish` to refuse", lambda: "open transaction in partition 0 of topic history" in attempt(third, "adopt finish --quiet-ms 0").text)
    archive.commit()
    wait_for("the applications to leave their groups", lambda: not re.search("Stable|Rebalance", tool(second, "group list")), PATIENCE)
    wait_for("the end of the transaction", lambda: len(values(second, "history")) == len(business.history), PATIENCE)
    finish(site, third, following)
    for topic in ("orders", "history", "counts", "copies", "jobs"):
        expect(entries(third, topic, "read_uncommitted") == entries(second, topic, "read_uncommitted"), f"the copy of {topic} differs")
    return read


def finish(site: Site, third: Cluster, following: Background) -> None:
    kill(following, "`adopt`")
    waiting = site.spawn(command(third, "adopt finish --quiet-ms 600000"))
    waiting.wait_until_it_says("Watching the source")
    crash(leader(third, "orders"), waiting, "`adopt finish`")
    kill(waiting, "`adopt finish`")
    # That broker stays away, so the command meets its elections.
    last = kill_later_and_later(site, command(third, "adopt finish --quiet-ms 0"), "`adopt finish`", "Watching the source")
    expect(last.code == 0 or "or is finished" in last.text, last.text)
    revive(third)


def check_queries(cluster: Cluster, orders: list[dict[str, Any]]) -> None:
    names = [str(order["value"]) for order in orders]
    wait_for("the queries", lambda: min(len(values(cluster, topic)) for topic in ("copies", "digits")) >= len(names), PATIENCE)
    expect(sorted(json.loads(str(row))["NAME"] for row in values(cluster, "copies")) == sorted(names), "the query has copied other orders")
    counts = sorted((key, json.loads(str(value))["N"]) for _, _, key, value in entries(cluster, "digits"))
    digits = Counter(name[-1] for name in names)
    expect(counts == sorted((digit, n + 1) for digit, last in digits.items() for n in range(last)), f"SQL has counted {digits} as {dict(counts)}")


def relocate(business: Business) -> None:
    first = business.new_cluster()
    business.found(first)
    read_first, written = back_up(business, first)
    for broker in first.brokers:
        broker.kill()

    second = business.new_cluster()
    restore(business.site, second)
    restored = records(second, "orders", "read_uncommitted")
    ends = dict(map(place, restored))
    expect(restored == [it for it in written if it["offset"] <= ends[it["partition"]]], "the restored orders differ")
    business.check(second)
    expect(values(second, "history", "read_uncommitted")[-1] == "open in the backup", "the backup has missed the open transaction")
    say(f"the second cluster has {len(restored)} of {len(written)} orders")

    third = business.new_cluster()
    read = adopt(business, second, third)
    for broker in second.brokers:
        broker.kill()
    # An adoption takes no passwords along.
    add_users(third)
    with business.applications(third, "third") as (java, _):
        java.wait_for_more()
        business.add(third, "third")
        business.work(third)
        orders = java.finish(third)
        check_queries(third, orders)
        read = sorted(read + java.read())
    business.check(third)
    places, firsts = list(map(place, orders)), {partition: at for partition, at in reversed(read)}
    expect(read == [it for it in places if it[1] >= firsts[it[0]]], "the group has skipped or repeated orders")
    expect(set(read_first) <= set(places) - set(read) <= set(map(place, restored)), "the group did not go on where it was")
    expect(Counter(business.worked) == Counter(business.jobs), f"jobs were done twice: {Counter(business.worked) - Counter(business.jobs)}")
    shops = Counter(order["key"] for order in orders)
    expect(set(shops) == {"first", "second", "third"}, f"a cluster has taken no orders: {shops}")
    say(f"all counts are exact: the orders {dict(shops)}, {len(business.jobs)} jobs, and {len(business.history)} tiered records")


def lane() -> None:
    with tempfile.TemporaryDirectory(prefix="ottla-lane-") as folder, Minio(folder) as s3, ExitStack() as stack:
        s3.forget_keys()
        relocate(Business(Site("shop", folder, s3, stack)))


if __name__ == "__main__":
    main(lane)
