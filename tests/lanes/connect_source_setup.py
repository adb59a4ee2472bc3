"""Logins, and the errors for a database that lacks something, for `connect_source.py`."""
import base64
import os
import re

from connect_servers import ottla
from connect_source_case import TABLE, Case, contains, same
from containers import expect
from secured import Authority


def grants(case: Case) -> None:
    """The statements in the errors are all that a new role needs."""
    case.sql(TABLE + f"""INSERT INTO t VALUES (1); ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE ROLE reader LOGIN PASSWORD 'of-the-role';
        REVOKE ALL ON SCHEMA public FROM PUBLIC; REVOKE ALL ON DATABASE {case.name} FROM PUBLIC""")
    login = {"database.user": "reader", "database.password": "of-the-role"}
    for parts in (["GRANT CONNECT"], ["REPLICATION;", "GRANT USAGE", "GRANT SELECT", "BYPASSRLS", "CREATE PUBLICATION"]):
        message = case.refusal(login)
        contains(message, *parts)
        case.sql("".join(set(re.findall(r"[Rr]un ([A-Z][^;]*;)", message))))
    case.run("", login)
    case.sql("INSERT INTO t VALUES (2)")
    case.expect_changes("r1 c2")
    case.sql("ALTER ROLE reader NOBYPASSRLS")
    case.reset()
    case.wait_status("trace", "BYPASSRLS")


def unfit_tables(case: Case) -> None:
    case.sql(TABLE + """CREATE TABLE keyless AS SELECT 1 n; CREATE UNLOGGED TABLE unlogged (id int PRIMARY KEY);
        CREATE TABLE deferred (id int PRIMARY KEY DEFERRABLE); CREATE TABLE "xä" (id int PRIMARY KEY); CREATE TABLE "xö" (id int PRIMARY KEY);
        CREATE TABLE indexed (id int PRIMARY KEY, n int NOT NULL UNIQUE); ALTER TABLE indexed REPLICA IDENTITY USING INDEX indexed_n_key""")
    for table, remedy in {"keyless": "ALTER TABLE public.keyless REPLICA IDENTITY FULL;", "unlogged": "SET LOGGED", "x.": "share the topic",
                          "deferred": "no replica identity", "indexed": "lacks columns of its key", "missing": "No table"}.items():
        contains(case.refusal({"table.include.list": f"public.{table}"}), remedy)
    case.sql("ALTER TABLE deferred REPLICA IDENTITY FULL")
    contains(case.refusal({"table.include.list": "public.deferred"}), "NOT DEFERRABLE")
    contains(case.refusal({"publication.autocreate.mode": "all_tables"}), "public.keyless")
    contains(case.refusal({"publication.autocreate.mode": "disabled"}), "CREATE PUBLICATION")
    contains(case.refusal({"message.key.columns": "public.t:n"}), "REPLICA IDENTITY FULL")
    case.run("", {"publication.autocreate.mode": ""})
    same(case.sql("UPDATE keyless SET n = 2; SELECT tablename FROM pg_publication_tables"), "t")
    case.sql("CREATE PUBLICATION inserts FOR TABLE t WITH (publish = 'insert')")
    contains(case.refusal({"publication.name": "inserts", "slot.name": "inserts"}), "leaves out the operation u")


def colliding_topics(case: Case) -> None:
    case.sql("CREATE SCHEMA a; CREATE SCHEMA a_b; CREATE TABLE a.b_c (id int PRIMARY KEY); CREATE TABLE a_b.c (id int PRIMARY KEY)")
    contains(case.refusal({"table.include.list": "a.*"}), "collides", "topic.delimiter=-")
    case.run("INSERT INTO a.b_c VALUES (1); INSERT INTO a_b.c VALUES (1)", {"table.include.list": "a.*", "topic.delimiter": "-"})


def offsets_of_sinks(case: Case) -> None:
    case.run(TABLE + "CREATE TABLE ottla_connect_offsets (id int PRIMARY KEY)", {"table.include.list": "public.*"})
    same([table["name"] for table in case.offset()["tables"].values()], ["t"])


def unfit_server(case: Case) -> None:
    with case.own_server("wal_level=replica", "max_replication_slots=1"):
        case.sql(TABLE)
        contains(case.refusal(), "ALTER SYSTEM SET wal_level = logical;", "max_replication_slots by 1")
        contains(case.refusal({"database.dbname": "nowhere"}), "database.dbname", "nowhere")
        contains(case.refusal({"database.sslmode": "require"}), "has no TLS")
        contains(case.refusal({"database.password": ""}), "asks for a password")
        message = case.refusal({"database.password": "a-wrong-one"})
        contains(message, "database.password", "28P01")
        expect("a-wrong-one" not in message + case.worker.log.read_text(), "a password was repeated")


def logins(case: Case) -> None:
    folder = case.cluster.folder
    ours, other = Authority(folder, f"{case.name}-ours"), Authority(folder, f"{case.name}-other")
    certificate, _ = ours.issue("database.pem", "database")
    client, _ = ours.issue("client.pem", "by_cert")
    os.chmod(certificate, 0o600)
    rules = os.path.join(folder, "rules")
    with open(rules, "w") as file:
        for kind, user, method in [("hostssl", "postgres", "scram-sha-256"), ("hostnossl", "by_md5", "md5"),
                                   ("hostssl", "by_password", "password"), ("hostssl", "by_cert", "cert")]:
            print(kind, "all", user, "127.0.0.0/8", method, file=file)
    with case.own_server("ssl=on", f"ssl_cert_file='{certificate}'", f"ssl_key_file='{certificate}'", f"ssl_ca_file='{ours.certificate}'",
                         f"hba_file='{rules}'", "password_encryption=md5", "listen_addresses='127.0.0.1,127.0.0.2'") as server:
        case.run(TABLE + "".join(f"CREATE ROLE by_{kind} SUPERUSER LOGIN PASSWORD '{server.password}';" for kind in ("md5", "password", "cert")))
        # The certificate lacks the second address.
        good = [{"sslmode": "allow"}, {"sslmode": "verify-full", "sslrootcert": ours.certificate}, {"user": "by_md5"},
                {"sslmode": "verify-ca", "sslrootcert": ours.certificate, "hostname": "127.0.0.2"},
                {"user": "by_password", "sslmode": "require"}, {"user": "by_cert", "sslcert": client, "sslkey": client}]
        for number, settings in enumerate(good):
            case.stop()
            case.run(f"INSERT INTO t VALUES ({number})", {f"database.{name}": value for name, value in settings.items()})
        case.expect_changes("c0 c1 c2 c3 c4 c5")
        case.worker.ask("DELETE", case.path)
        contains(case.refusal({"database.sslmode": "disable"}), "pg_hba.conf")
        contains(case.refusal({"database.sslmode": "require", "database.user": "by_md5"}), "pg_hba.conf")
        for mode, authority in (("verify-ca", other), ("require", other), ("verify-full", ours)):
            settings = {"database.hostname": "127.0.0.2", "database.sslmode": mode, "database.sslrootcert": authority.certificate}
            contains(case.refusal(settings), "certificate")


def stored_password(case: Case) -> None:
    case.run(TABLE)
    commands = ottla(case.cluster, "consume", "_ottla-connect-connect-commands", "--timeout-ms", "3000")
    contains(commands, case.name, "database.password")
    for form in (case.server.password, base64.b64encode(case.server.password.encode()).decode()):
        expect(form not in commands, "the command topic has the password")


CHECKS = [stored_password, grants, unfit_tables, colliding_topics, offsets_of_sinks, unfit_server, logins]
