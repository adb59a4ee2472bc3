#!/usr/bin/env python3
"""Part of the lane `sql_kafka`: logins, ACLs, lost rights, dead letters and a standby of the SQL server, against Apache Kafka.

The server's user has only the rights that the book lists, and at first may not describe the cluster.
With `--ottla`, the same runs against our broker.
"""
import os
import sys
from pathlib import Path

from brokers import Cluster, binary, main, say
from containers import call, expect, wait_for
from kafka import Kafka, KafkaBroker
from sql_server import SqlServer

USERS = " ".join(f'user_{name}="{name}-secret"' for name in ("server", "ann", "bob"))
BROKER = [
    "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT",
    "sasl.enabled.mechanisms=PLAIN",
    f"listener.name.login.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required {USERS};",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS",
    "group.initial.rebalance.delay.ms=0",
    "offsets.topic.num.partitions=1",
    "transaction.state.log.num.partitions=1",
    "transaction.state.log.min.isr=1",
]
SERVER = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.username=server", "sasl.password=server-secret",
          "authentication.method=BASIC", "ottla.bad.records=dead-letter", "ksql.output.topic.name.prefix=city."]
OWN = "_ottla-sql-default_-"
ACLS = [
    f"server --operation all --prefixed --topic {OWN} --group {OWN} --transactional-id {OWN}",
    "server --operation read --topic city.taps",
    "server --operation write --prefixed --topic city.TOTALS",
    "bob --operation read --topic city.taps",
    "ann --operation all --prefixed --topic city.",
]


def log_in(cluster: Cluster, user: str) -> None:
    """Makes all later commands use this user."""
    file = Path(cluster.folder, f"{user}.properties")
    file.write_text(f"bootstrap.servers={cluster.addresses('LOGIN')}\n"
                    f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username={user}\nsasl.password={user}-secret\n")
    os.environ["OTTLA_CLIENT_CONFIG"] = str(file)


def acl(cluster: Cluster, words: str) -> None:
    """Changes ACLs as the super user."""
    call("env", "-u", "OTTLA_CLIENT_CONFIG", binary(), "acl", *words.split(), "--bootstrap-server", cluster.bootstrap)


def check_refusals(server: SqlServer) -> None:
    for user, password, statement, expected in [
        ("bob", "ann-secret", "SHOW STREAMS;", "password is wrong"),
        ("bob", "bob-secret", "SELECT * FROM totals;", "Read on topic city.TOTALS"),
        ("bob", "bob-secret", "INSERT INTO taps VALUES ('a', 1);", "Write on topic city.taps"),
        ("bob", "bob-secret", "TERMINATE ALL;", "Write on topic city.TOTALS"),
        ("bob", "bob-secret", "CREATE STREAM copy AS SELECT * FROM taps;", "no ACL allows"),
    ]:
        said = call(binary(), "sql", server.url, "-u", user, "-p", password, "-e", statement, fails=True)
        expect(expected in said, f"{statement} as {user}: {said}")
    shown = call(binary(), "sql", server.url, "-u", "bob", "-p", "bob-secret", "-e", "SHOW TABLES; SELECT * FROM taps;")
    expect("TOTALS" not in shown and "north" in shown, f"bob sees:\n{shown}")
    say("the brokers' passwords and ACLs hold")


def await_total(server: SqlServer, total: int) -> None:
    wait_for(lambda: f"the total {total}:\n{server.log.read_text()}", lambda: server.run("SELECT n FROM totals;") == [{"N": total}])


def await_state(server: SqlServer, state: str, reason: str = "") -> None:
    def holds() -> bool:
        query = server.run("SHOW QUERIES EXTENDED;")[0]["queryDescriptions"][0]
        return query["state"] == state and reason in str(query["queryErrors"])
    wait_for(lambda: f"the state {state}:\n{server.log.read_text()}", holds)


def check_pause(cluster: Cluster, server: SqlServer, fare: int, total: int) -> None:
    acl(cluster, "deny ann --operation read --topic city.taps")
    await_state(server, "PAUSED", "lost Read on topic city.taps")
    server.run(f"INSERT INTO taps VALUES ('north', {fare});")
    acl(cluster, "remove ann --deny --topic city.taps")
    await_state(server, "RUNNING")
    await_total(server, total)


def check(cluster: Cluster, first: SqlServer, second: SqlServer) -> None:
    first.run("""CREATE STREAM taps (gate STRING KEY, fare INT) WITH (KAFKA_TOPIC='city.taps', VALUE_FORMAT='JSON', PARTITIONS=1);
        CREATE TABLE totals AS SELECT gate, SUM(fare) AS n FROM taps GROUP BY gate;""")
    with second:
        call(binary(), "produce", "city.taps", feed="no JSON\n")
        second.run("INSERT INTO taps VALUES ('north', 1);")
        await_total(second, 1)
        check_refusals(second)
        first.kill()
        second.run("INSERT INTO taps VALUES ('north', 10);")
        await_state(second, "RUNNING")
        await_total(second, 11)
        sent = call(binary(), "sql", "replay", "CTAS_TOTALS_1", "--server", second.url)
        expect("Sent 1 " in sent, sent)
        check_pause(cluster, second, 100, 111)
        acl(cluster, "allow server --operation describe --cluster")
        second.run("CREATE OR REPLACE TABLE totals AS SELECT gate, SUM(fare) AS n FROM taps GROUP BY gate;")
        check_pause(cluster, second, 1000, 1111)
        say("a query pauses while its author lacks a right")
        second.run("DROP TABLE totals DELETE TOPIC;")
    log_in(cluster, "server")
    left = call(binary(), "topic", "list") + call(binary(), "group", "list")
    expect(OWN in left and "CTAS" not in left, f"DROP has left:\n{left}")
    say("the standby takes over, sends a dead letter again, and cleans up")


def lane() -> None:
    KafkaBroker.options = ("-XX:TieredStopAtLevel=1",)
    cluster = Cluster(1) if "--ottla" in sys.argv else Kafka(1)
    cluster.brokers[0].set(*BROKER)
    cluster.brokers[0].listen("LOGIN")
    with cluster:
        for rule in ACLS:
            acl(cluster, f"allow {rule}")
        log_in(cluster, "ann")
        settings = [*SERVER, f"bootstrap.servers={cluster.addresses('LOGIN')}"]
        with SqlServer(cluster, settings=settings) as first:
            check(cluster, first, SqlServer(cluster, settings=settings))


if __name__ == "__main__":
    main(lane)
