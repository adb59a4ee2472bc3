#!/usr/bin/env python3
"""Kills brokers, Ottla's Connect workers and databases while `pgbench` changes a table. `cargo jepsen connect` runs this.

A source reads the table. Sinks copy it to a second PostgreSQL, to OpenSearch and to Redis. A trigger lists each change in the
transaction that makes it, so the database itself says what it has committed. Nobody restarts a connector. In the end:

- the topic has the changes of each row once, and in order;
- all three targets have the rows of the table;
- the slot has let go of the log.

The seed decides the faults.
"""
import argparse
import collections
import contextlib
import json
import random
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests" / "lanes"))
from brokers import Cluster, LaneSkipped, main, say, wait_registered, with_parent
from connect_servers import OpenSearch, Postgres, Redis, Worker, ottla, records
from containers import expect, wait_for
from unpacked import Missing

TOPIC, ROWS, SESSION_SECONDS = "shop.public.stock", 500, 3
SCHEMA = f"""
    CREATE SEQUENCE stamps;
    CREATE TABLE stock (id int PRIMARY KEY, stamp bigint NOT NULL DEFAULT nextval('stamps'), note text DEFAULT md5(random()::text));
    CREATE TABLE changes (number bigserial PRIMARY KEY, id int, op text, stamp bigint);
    INSERT INTO stock SELECT generate_series(0, {ROWS});
    INSERT INTO changes (id, op, stamp) SELECT id, 'r', stamp FROM stock;
    CREATE FUNCTION list_change() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        IF TG_OP = 'DELETE' THEN INSERT INTO changes (id, op) VALUES (OLD.id, 'd'), (OLD.id, 'tombstone');
        ELSE INSERT INTO changes (id, op, stamp) VALUES (NEW.id, CASE TG_OP WHEN 'INSERT' THEN 'c' ELSE 'u' END, NEW.stamp);
        END IF;
        RETURN NULL;
    END $$;
    CREATE TRIGGER listed AFTER INSERT OR UPDATE OR DELETE ON stock FOR EACH ROW EXECUTE FUNCTION list_change();"""
# Rows with ids above ROWS never change again, so no later change can hide that a sink has lost one.
TRANSACTION = rf"""
    \set id random(1, {ROWS})
    \set kind random(1, 100)
    BEGIN;
    INSERT INTO stock VALUES ({ROWS} + nextval('stamps'));
    \if :kind <= 20
        DELETE FROM stock WHERE id = :id;
    \elif :kind = 21
        UPDATE stock SET stamp = DEFAULT WHERE id BETWEEN :id AND least(:id + 100, {ROWS});
    \else
        INSERT INTO stock VALUES (:id) ON CONFLICT (id) DO UPDATE SET stamp = DEFAULT, note = DEFAULT;
    \endif
    \sleep 20 ms
    \if :kind > 95
        ROLLBACK;
    \else
        COMMIT;
    \endif
"""
ALL_HASHES = """local rows = {}
    for _, key in ipairs(redis.call('KEYS', ARGV[1])) do table.insert(rows, redis.call('HMGET', key, 'id', 'stamp', 'note')) end
    return rows"""


class Shop:
    """All servers, and the four connectors between them."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.cluster = stack.enter_context(Cluster(3, ["default.replication.factor=3", "min.insync.replicas=2", "num.partitions=3",
                                                       "offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
                                                       "group.min.session.timeout.ms=1000"]))
        wait_registered(self.cluster.bootstrap)
        self.source, self.copy = (stack.enter_context(Postgres(self.cluster)) for _ in range(2))
        self.cache, self.search = stack.enter_context(Redis(self.cluster)), stack.enter_context(OpenSearch(self.cluster))
        self.workers = [stack.enter_context(Worker(self.cluster, {"session.timeout.ms": str(SESSION_SECONDS * 1000)})) for _ in range(2)]
        self.source.sql(SCHEMA)
        ottla(self.cluster, "topic", "create", TOPIC, "--partitions", "3")
        self.connectors = {
            "shop": self.source.source("shop", "public.stock"),
            "copy": self.copy.sink(TOPIC),
            "search": {"connector.class": "ElasticsearchSinkConnector", "topics": TOPIC, "connection.url": self.search.url},
            "cache": {"connector.class": "RedisSinkConnector", "topics": TOPIC, "redis.uri": self.cache.url, "redis.command": "HSET"},
        }
        self.copy.sql("CREATE TABLE shop_public_stock (id int PRIMARY KEY, stamp bigint, note text)")
        for name, settings in self.connectors.items():
            self.workers[0].create(name, settings)
        records(self.cluster, TOPIC, ROWS + 1)

    def active(self) -> Worker:
        def is_active(worker: Worker) -> bool:
            status, health = worker.request("GET", "/health")
            return status == 200 and health["role"] == "active"
        return wait_for("an active worker", lambda: next(filter(is_active, self.workers), None), 300)

    def tasks(self) -> dict[str, Any]:
        """Fails if a process has ended by itself, or a connector has given up."""
        for server in [*self.workers, *self.cluster.brokers]:
            expect(server.process.poll() is None, f"a process has ended: {server.tail()}")
        tasks = {name: self.workers[0].task(name) for name in self.connectors}
        expect(all(task.get("state") != "FAILED" for task in tasks.values()), f"a connector has failed: {tasks}")
        return tasks

    def wait_flowing(self) -> None:
        """Waits until a new change is in all targets, so that the next fault hits connectors at work."""
        stamp = self.source.sql("UPDATE stock SET stamp = DEFAULT WHERE id = 0 RETURNING stamp")

        def has_arrived() -> bool:
            time.sleep(0.3)
            self.tasks()
            status, document = self.search.request("GET", f"/{TOPIC}/_source/0")
            return (status == 200 and str(document["stamp"]) == stamp and self.cache.ask("HGET", f"{TOPIC}:0", "stamp") == stamp
                    and self.copy.sql("SELECT stamp FROM shop_public_stock WHERE id = 0") == stamp)
        wait_for(lambda: f"a change in all targets: {self.tasks()}", has_arrived, 300)

    def differences(self) -> dict[str, list[tuple[str, ...]]]:
        """For each target, some rows that only it or only the source has."""
        def texts(rows: Any) -> set[tuple[str, ...]]:
            return {(str(row["id"]), str(row["stamp"]), row["note"]) for row in rows}
        wanted = texts(self.source.rows("TABLE stock"))
        targets = {"copy": texts(self.copy.rows("TABLE shop_public_stock")), "search": texts(self.search.documents(TOPIC).values()),
                   "cache": set(map(tuple, self.cache.ask("EVAL", ALL_HASHES, "0", f"{TOPIC}:*")))}
        return {name: list(rows ^ wanted)[:5] for name, rows in targets.items() if rows != wanted}


class Load:
    """`pgbench` at a fixed rate. It ends when its database is killed."""

    def __init__(self, database: Postgres, rate: int, seconds: float) -> None:
        script, self.log = database.folder / "load.sql", database.folder / "load.log"
        script.write_text(TRANSACTION)
        self.command = [*database.client("pgbench"), "--no-vacuum", "--client=4", f"--rate={rate}", f"--time={int(seconds) + 600}",
                        f"--file={script}"]
        self.start()

    def start(self) -> None:
        with self.log.open("a") as log:
            self.process = subprocess.Popen(self.command, stdout=log, stderr=log, preexec_fn=with_parent())

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()


def faults(shop: Shop, dice: random.Random) -> Iterator[tuple[str, list[Any]]]:
    """Each kind with its victims, in a new order for each round."""
    kinds = {
        "kill a broker": lambda: [dice.choice(shop.cluster.brokers)],
        "kill all brokers": lambda: shop.cluster.brokers,
        "kill the active worker": lambda: [shop.active()],
        "kill both workers": lambda: shop.workers,
        "kill the source": lambda: [shop.source],
        "kill the copy and the cache": lambda: [shop.copy, shop.cache],
        "kill a broker, the active worker and the source": lambda: [dice.choice(shop.cluster.brokers), shop.active(), shop.source],
        "freeze the active worker": lambda: [shop.active()],
        "freeze the search engine": lambda: [shop.search],
    }
    while True:
        yield from ((kind, kinds[kind]()) for kind in dice.sample(list(kinds), len(kinds)))


def strike(kind: str, victims: list[Any], dice: random.Random) -> None:
    if kind.startswith("freeze"):
        victims[0].process.send_signal(signal.SIGSTOP)
        time.sleep(dice.uniform(1, 3) * SESSION_SECONDS)
        victims[0].process.send_signal(signal.SIGCONT)
        return
    for victim in victims:
        victim.kill()
    time.sleep(dice.uniform(0, 2))
    for victim in victims:
        victim.start()


def check_topic(shop: Shop) -> int:
    """Returns the number of changes."""
    changes = shop.source.rows("SELECT * FROM changes ORDER BY number")
    wanted, found = collections.defaultdict(list), collections.defaultdict(list)
    for change in changes:
        wanted[change["id"]].append((change["op"], change["stamp"]))
    for record in records(shop.cluster, TOPIC, quiet_seconds=10):
        event = json.loads(record["value"])["payload"] if record["value"] else {"op": "tombstone", "after": None}
        found[json.loads(record["key"])["payload"]["id"]].append((event["op"], event["after"] and event["after"]["stamp"]))
    for row in sorted(wanted | found):
        expect(found[row] == wanted[row], f"row {row} had the changes\n{wanted[row]}\nbut the topic has\n{found[row]}")
    expect({change["op"] for change in changes} >= {"c", "u", "d"}, "the load lacks a kind of change")
    return len(changes)


def check(shop: Shop) -> None:
    wait_for("the end of the load", lambda: not shop.source.sql("SELECT pid FROM pg_stat_activity WHERE application_name = 'pgbench'"))
    end = shop.source.sql("SELECT pg_current_wal_lsn()")
    shop.wait_flowing()
    changes = check_topic(shop)
    wait_for(lambda: f"equal targets: {shop.differences()}", lambda: not shop.differences())
    wait_for("the slot", lambda: shop.source.sql(f"SELECT 1 FROM pg_replication_slots WHERE confirmed_flush_lsn >= '{end}'"))
    for worker in shop.workers:
        expect(Postgres.password not in worker.log.read_text(), f"{worker.log} has the password")
    say(f"{changes} changes are in the topic once, and all three targets have the {shop.source.sql('SELECT count(*) FROM stock')} rows")


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=2)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32))
    parser.add_argument("--rate", type=int, default=20, help="transactions a second")
    options = parser.parse_args()
    say(f"seed {options.seed}")
    dice = random.Random(options.seed)
    with contextlib.ExitStack() as stack:
        try:
            shop = Shop(stack)
        except Missing as reason:
            raise LaneSkipped(reason) from None
        load, began, plan = Load(shop.source, options.rate, options.minutes * 60), time.monotonic(), faults(shop, dice)
        while time.monotonic() < began + options.minutes * 60:
            shop.wait_flowing()
            time.sleep(dice.uniform(0.5, 3))
            expect(load.process.poll() is None, f"pgbench has ended:\n{load.log.read_text()[-2000:]}")
            kind, victims = next(plan)
            say(f"{time.monotonic() - began:4.0f} s: {kind}")
            strike(kind, victims, dice)
            if shop.source in victims:
                load.stop()
                load.start()
        load.stop()
        check(shop)


if __name__ == "__main__":
    main(lane)
