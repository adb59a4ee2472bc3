#!/usr/bin/env python3
"""Lane `standby`: a whole cluster gets SIGKILL under load, its standby is promoted, and later the applications go back.

    standby.py [--only ottla kafka]

The cluster has transactions over two topics, a group that writes in transactions, a plain group, a queue, SQL queries, schemas, users
and ACLs. A shorter part loses an Apache Kafka. Needs confluent-kafka, and for that part Java and Maven.
"""
import argparse
import json
import signal
import sys
import time
from collections import Counter
from contextlib import ExitStack
from pathlib import Path

import backup
import standby_shop
from brokers import Cluster, binary, free_ports, main, say
from containers import call, expect, wait_for
from kafka import Kafka
from pipeline import PATIENCE, SMALL, command, place, records, tool
from relocation import QUERIES, check_queries, kill, revive
from scraped import expose_metrics, standby_lag
from secured import jaas, write
from share_queue import Queue
from sql_server import SqlServer
from storage_site import QUIET, Background, Outcome, attempt, outcome, restart
from topics import Transactions, commit, committed, create, entries, expect_values, numbered, offset, produce, values

JOURNAL = "_ottla-standby"
TEXT_TOPICS = ("orders", "payments", "invoices", "jobs", "history", "copies", "digits", "_schemas")
# Topic, partition and offset; in `TEXT_TOPICS` also key and value.
Row = tuple[str | int | None, ...]


class Centre:
    """Three brokers with logins, a registry and metrics. All that runs there ends with `stack`."""

    def __init__(self, stack: ExitStack) -> None:
        self.stack, self.registry = stack, f"127.0.0.1:{free_ports(1)[0]}"
        self.cluster = backup.brokers(self.registry)
        for broker in self.cluster.brokers:
            broker.set(*QUIET, "default.replication.factor=3", "share.coordinator.state.topic.replication.factor=3")
        self.cluster.brokers[0].set(f"ottla.registry.listener={self.registry}")
        revive(stack.enter_context(expose_metrics(self.cluster)))
        self.add_user("admin")

    def add_user(self, user: str, rights: str = "") -> None:
        tool(self.cluster, f"user create {user} --password-file -", f"{user}-pw\n")
        if rights:
            tool(self.cluster, f"acl allow {user} {rights}")

    def add_schema(self, name: str) -> None:
        schema = write(f"{self.cluster.folder}/schema.avsc", [json.dumps({"type": "enum", "name": name, "symbols": ["A"]})])
        backup.schemas(self.registry, f"register {name}-value {schema}")

    def lists(self) -> list[str]:
        return [tool(self.cluster, "user list"), tool(self.cluster, "acl list"), backup.schemas(self.registry, "list")]

    def login(self, user: str = "admin", password: str = "") -> str:
        secret = jaas(backup.SCRAM, username=user, password=password or f"{user}-pw")
        return str(write(f"{self.cluster.folder}/{user}.properties", ["security.protocol=SASL_PLAINTEXT", f"sasl.mechanism={backup.SCRAM}", secret]))

    def command(self, line: str, user: str = "admin", password: str = "") -> list[str]:
        return [binary(), *line.split(), "--bootstrap-server", self.cluster.addresses("LOGIN"), "--command-config", self.login(user, password)]

    def adopt(self, line: str, source: "Centre") -> list[str]:
        return self.command(f"adopt {line} --from {source.cluster.addresses('LOGIN')} --from-config {source.login()}")

    def follow(self, source: "Centre") -> Background:
        return Background(self.stack, self.adopt("--standby", source), Path(self.cluster.folder, "standby.out"))

    def read_as(self, user: str, topic: str, password: str = "") -> Outcome:
        return outcome(self.command(f"consume {topic} --max-messages 1 --timeout-ms 30000", user, password))


class Applications:
    """One run of the shop and of the SQL server."""

    def __init__(self, centre: Centre, name: str) -> None:
        self.cluster = centre.cluster
        argv = [sys.executable, standby_shop.__file__, self.cluster.addresses("LOGIN"), name]
        self.shop = Background(centre.stack, argv, Path(self.cluster.folder, f"{name}.out"))
        self.sql = centre.stack.enter_context(SqlServer(self.cluster, settings=["ottla.session.timeout.ms=6000"]))

    def told(self, kind: str) -> list[str]:
        expect(self.shop.process.poll() in (None, 0, -signal.SIGKILL), f"the shop has failed: {self.shop.text()}")
        return [line.split(" ", 1)[1] for line in self.shop.output.read_text().split("\n")[:-1] if line.startswith(kind)]

    def wait_for_more(self) -> None:
        goals = {kind: len(self.told(kind)) + 10 for kind in ("sold", "billed", "audited", "worked")}
        wait_for(f"the shop to reach {goals}", lambda: all(len(self.told(kind)) >= goal for kind, goal in goals.items()), PATIENCE)

    def stop(self) -> None:
        self.shop.process.communicate(timeout=PATIENCE)
        self.shop.end().expect_success("the shop")
        self.sql.stop()

    def finish(self, *earlier: "Applications") -> None:
        """Stops the sales, and checks that all applications have done all their work."""
        assert self.shop.process.stdin
        self.shop.process.stdin.write(b"\n")
        wait_for("the last sale", lambda: self.told("stopped"), PATIENCE)
        last = self.told("sold")[-1].split()[0]
        wait_for("its markers", lambda: sales(self.cluster)[last] == len(standby_shop.SALE), PATIENCE)
        expect_whole(self.cluster)
        for kind, topic in (("audited", "orders"), ("worked", "jobs")):
            self.expect_continued(kind, described(self.cluster, topic), {line for run in earlier for line in run.told(kind)})
        orders = described(self.cluster, "orders")
        wait_for("the invoices", lambda: len(values(self.cluster, "invoices")) >= len(orders), PATIENCE)
        check_queries(self.cluster, records(self.cluster, "orders"))
        self.stop()
        expect(Counter(values(self.cluster, "invoices")) == Counter(orders), "not each order has exactly one invoice")
        say(f"the invoices and SQL's counts of {len(orders)} orders are exact; the group and the queue have skipped nothing")

    def expect_continued(self, kind: str, wanted: list[str], before: set[str]) -> None:
        def skipped() -> set[str]:
            return set(wanted) - before - set(self.told(kind))
        wait_for(lambda: f"{sorted(skipped())[:5]} to be {kind}", lambda: not skipped(), PATIENCE)
        expect(wanted[0] not in self.told(kind), f"the first record was {kind} again")


def described(cluster: Cluster, topic: str) -> list[str]:
    """The records as the shop prints them."""
    return [f"{partition}:{at}:{value}" for partition, at, _, value in entries(cluster, topic)]


def sales(cluster: Cluster) -> Counter[str | None]:
    return Counter(values(cluster, "orders") + values(cluster, "payments"))


def expect_whole(cluster: Cluster) -> None:
    broken = {name: count for name, count in sales(cluster).items() if count != len(standby_shop.SALE) or name == "aborted"}
    expect(not broken, f"transactions are aborted or not whole: {broken}")


def contents(cluster: Cluster) -> set[Row]:
    """All committed records of the applications, with SQL's state."""
    rows = set[Row]()
    for topic in tool(cluster, "kafka-topics --list").split():
        if topic in TEXT_TOPICS:
            rows |= {(topic, *entry) for entry in entries(cluster, topic)}
        elif topic != JOURNAL and not topic.startswith("__"):
            rows |= {(topic, *place(record)) for record in records(cluster, topic)}
    return rows


def wait_for_checkpoint(standby: Cluster, following: Background) -> None:
    """Waits until the metric tells of a checkpoint that is newer than this call."""
    began = time.time()

    def is_newer() -> bool:
        expect(following.is_running(), f"`adopt --standby` has ended: {following.text()}")
        time.sleep(0.2)
        passed, lag = time.time() - began, standby_lag(standby)
        return lag is not None and lag < passed
    wait_for(lambda: f"a checkpoint:\n{following.text()}", is_newer, PATIENCE)


def destroy(cluster: Cluster) -> None:
    for broker in cluster.brokers:
        expect(broker.process.poll() is None, f"broker {broker.node} has ended by itself: {broker.tail()}")
        broker.process.kill()
    for broker in cluster.brokers:
        broker.process.wait()


def found(main_site: Centre) -> None:
    for topic, partitions in (("orders", 3), ("payments", 1), ("invoices", 2), ("history", 1)):
        create(main_site.cluster, topic, f"--partitions {partitions}")
    Queue(main_site.cluster, "jobs", 2)
    main_site.add_user("shop", "--producer --consumer --topic * --group * --transactional-id *")
    for user in ("renewed", "deleted", "revoked"):
        main_site.add_user(user, "--operation read --topic orders")
    main_site.add_schema("early")


def change_access(main_site: Centre) -> None:
    tool(main_site.cluster, "user password renewed --password-file -", "another-pw\n")
    tool(main_site.cluster, "user delete deleted")
    tool(main_site.cluster, "acl remove revoked --all")
    main_site.add_user("curious", "--operation read --topic *")


def check_access(centre: Centre, lists: list[str]) -> None:
    expect(centre.lists() == lists, f"the users, ACLs and schemas are {centre.lists()} in place of {lists}")
    centre.read_as("renewed", "orders", "another-pw").expect_success("a new password")
    centre.read_as("renewed", "orders").expect_failure("an old password", "uthentication")
    centre.read_as("deleted", "orders").expect_failure("a deleted user", "uthentication")
    centre.read_as("revoked", "orders").expect_failure("a removed ACL", "TOPIC_AUTHORIZATION_FAILED")
    check_journal(centre)


def check_journal(centre: Centre) -> None:
    centre.read_as("curious", "orders").expect_success("a user with READ on all topics")
    centre.read_as("curious", JOURNAL).expect_failure(f"that user's read of {JOURNAL}", "TOPIC_AUTHORIZATION_FAILED")


def follow_with_a_break(main_site: Centre, spare: Centre, first: Applications) -> Background:
    following = spare.follow(main_site)
    following.wait_until_it_says("The standby is ready")
    for user in ("renewed", "deleted", "revoked"):
        spare.read_as(user, "orders").expect_success(f"the user {user} in the standby")
    kill(following, "`adopt --standby`")
    killed = time.time()
    change_access(main_site)
    main_site.add_schema("late")
    first.wait_for_more()
    passed, lag = time.time() - killed, standby_lag(spare.cluster)
    expect(lag is not None and lag >= passed, f"the metric is {lag}, although the command has been down for {passed} s")
    following = spare.follow(main_site)
    wait_for_checkpoint(spare.cluster, following)
    check_journal(spare)
    return following


def lose(main_site: Centre, spare: Centre, first: Applications) -> None:
    following = follow_with_a_break(main_site, spare, first)
    promote, lists = spare.command("adopt promote --output json"), main_site.lists()
    outcome(promote).expect_failure("a promotion beside a running source", "still answers")
    archive = Transactions(main_site.cluster, "history", "archive").begin(["committed too late"])
    certain = len(first.told("sold"))
    wait_for_checkpoint(spare.cluster, following)
    first.wait_for_more()
    # The pause makes sure that each application loses something.
    following.process.send_signal(signal.SIGSTOP)
    archive.commit()
    first.wait_for_more()
    destroy(main_site.cluster)
    kill(first.shop, "the source and its applications")
    first.sql.kill()
    following.process.send_signal(signal.SIGCONT)

    until = json.loads(call(*promote))["checkpoint"][0]["timestamp"]
    following.kill()
    expect_whole(spare.cluster)
    kept, sold = sales(spare.cluster), [line.split() for line in first.told("sold")]
    promised = [name for name, at in sold if int(at) < until]
    expect(len(promised) >= certain, "the checkpoint is older than the metric has said")
    expect(set(promised) <= set(kept), f"sales from before the checkpoint are lost: {set(promised) - set(kept)}")
    expect(values(spare.cluster, "history", "read_uncommitted") == ["committed too late"], "the standby has missed the open transaction")
    expect_values(spare.cluster, "history", [])
    wait_for("the end of the metric", lambda: standby_lag(spare.cluster) is None)
    check_access(spare, lists)
    say(f"the promoted cluster has {len(kept)} of {len(sold)} sales, all whole, and the newest users, ACLs and schemas")


def save(old: Cluster, argv: list[str], promoted: set[Row]) -> set[Row]:
    """`promoted` is what the standby had right after its promotion. Returns the saved records."""
    folder = Path(old.folder, "lost")

    def has_saved() -> bool:
        done = outcome([*argv, "--to", str(folder), "--quiet-ms", "2000"])
        expect(done.code == 0 or "not at rest" in done.text, f"`adopt save` fails: {done.text}")
        return done.code == 0
    wait_for("the old site to abort its open transactions", has_saved, PATIENCE)
    lines = [json.loads(line) for file in folder.rglob("*.jsonl") for line in file.read_bytes().splitlines()]
    saved = Counter((it["topic"], *place(it), *((it["key"], it["value"]) if it["topic"] in TEXT_TOPICS else ())) for it in lines)
    had = contents(old)
    missing = Counter(had - promoted)
    expect(promoted <= had, f"the old site has not committed {promoted - had}")
    expect(saved == missing, f"the files lack {list(missing - saved)}, and should not have {list(saved - missing)}")
    say(f"`adopt save` has written exactly the missing records: {dict(Counter(row[0] for row in saved))}")
    return set(saved)


def go_back(main_site: Centre, spare: Centre, first: Applications) -> None:
    outcome(main_site.adopt("--standby", spare)).expect_failure("a standby with old records", "adopt save")
    restart(main_site.cluster, loses_disks=True)
    main_site.add_user("admin")
    second, following = Applications(spare, "second"), main_site.follow(spare)
    following.wait_until_it_says("The standby is ready")
    spare.add_schema("abroad")
    second.wait_for_more()
    wait_for_checkpoint(main_site.cluster, following)
    second.finish(first)
    wait_for("the applications to leave their groups", lambda: "Stable" not in tool(spare.cluster, "group list"), PATIENCE)
    outcome(main_site.adopt("finish --quiet-ms 1000", spare)).expect_success("`adopt finish`")
    following.end().expect_success("`adopt --standby`, after `adopt finish`,")
    wait_for("the end of the metric", lambda: standby_lag(main_site.cluster) is None)
    expect(contents(main_site.cluster) == contents(spare.cluster), "the planned switch has changed records")
    check_access(main_site, spare.lists())
    destroy(spare.cluster)
    say("the main site is open again")
    third = Applications(main_site, "third")
    third.wait_for_more()
    third.finish(first, second)
    again = [line for kind in ("audited", "worked") for line in third.told(kind) if "third" not in line]
    expect(not again, f"after the planned switch, these records came again: {again}")


def from_ottla(stack: ExitStack) -> None:
    main_site, spare = Centre(stack), Centre(stack)
    found(main_site)
    first = Applications(main_site, "first")
    first.sql.run(QUERIES)
    first.wait_for_more()
    wait_for("the first counts", lambda: values(main_site.cluster, "digits"), PATIENCE)
    lose(main_site, spare, first)
    promoted = contents(spare.cluster)
    # A new record takes the offset of a lost one, which `adopt save` must still find.
    produce(spare.cluster, "jobs", numbered("after the promotion", 20), "--partition 0")
    revive(main_site.cluster)
    saved = save(main_site.cluster, main_site.adopt("save", spare), promoted)
    expect({row[0] for row in saved} >= {"orders", "payments", "invoices", "jobs", "history"}, "the kill has lost too little for this test")
    go_back(main_site, spare, first)


def from_kafka(stack: ExitStack) -> None:
    kafka, standby = stack.enter_context(Kafka(1, SMALL, "512m")), stack.enter_context(expose_metrics(Cluster(1, [*SMALL, *QUIET])))
    for topic in ("orders", "payments"):
        create(kafka, topic, "--patience-ms 120000")
    seller, sold = Transactions(kafka, "orders", "sales"), numbered("sale", 5)

    def begin(name: str) -> Transactions:
        seller.begin([]).producer.produce("payments", name)
        return seller.add([name])
    following = Background(stack, command(standby, f"adopt --standby --from {kafka.bootstrap}"), Path(standby.folder, "standby.out"))
    following.wait_until_it_says("The standby is ready")
    for name in sold:
        begin("aborted").abort()
        begin(name).commit()
        wait_for_checkpoint(standby, following)
    commit(kafka, "billing", "orders", position := offset(kafka, "orders"))
    begin("committed too late")
    wait_for_checkpoint(standby, following)
    kill(following, "`adopt --standby`")
    seller.commit()
    destroy(kafka)
    attempt(standby, "adopt promote").expect_success("the promotion")
    promoted = contents(standby)
    expect(committed(standby, "billing", "orders") == position, "the group is not where it was")
    for topic in ("orders", "payments"):
        produce(standby, topic, ["new"])
        expect_values(standby, topic, [*sold, "new"])
    kafka.brokers[0].start()
    kafka.brokers[0].wait_ready()
    saved = save(kafka, command(kafka, f"adopt save --from {standby.bootstrap}"), promoted)
    expect([row[-1] for row in saved] == 2 * ["committed too late"], f"the files have {saved}")


def lane() -> None:
    parts = {"ottla": from_ottla, "kafka": from_kafka}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", nargs="+", choices=parts, default=list(parts))
    for name in parser.parse_args().only:
        with ExitStack() as stack:
            parts[name](stack)


if __name__ == "__main__":
    main(lane)
