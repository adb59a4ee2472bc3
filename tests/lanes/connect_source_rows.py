"""The traps of rows and of the first copy, for `connect_source.py`."""
from connect_servers import ottla, records
from connect_source_case import SLOWLY, TABLE, Case, contains, same, series
from containers import expect

LARGE = "(SELECT string_agg(md5(i::text), '') FROM generate_series(1, 500) i)"


def large_values(case: Case) -> None:
    case.run(f"CREATE TABLE t (id int PRIMARY KEY, n int, body text); INSERT INTO t VALUES (1, 1, {LARGE})")
    case.sql("UPDATE t SET n = 2; ALTER TABLE t REPLICA IDENTITY FULL; UPDATE t SET n = 3")
    body = case.sql("SELECT body FROM t")
    same([value["after"]["body"] for value in case.expect_changes("r1 u1 u1")], [body, "__debezium_unavailable_value", body])
    same(case.metric("placeholders_total"), 1)
    case.wait_status("warnings", 'ALTER TABLE "public"."t" REPLICA IDENTITY FULL;')


def newer_catalog(case: Case) -> None:
    """All changes are read after their columns, types and tables have changed or gone."""
    case.run("""CREATE TYPE mood AS ENUM ('calm'); CREATE TABLE t (id int PRIMARY KEY, n int, m mood); ALTER TABLE t REPLICA IDENTITY FULL;
        CREATE TABLE t2 (n int, id int PRIMARY KEY); ALTER TABLE t2 REPLICA IDENTITY FULL""")
    case.stop()
    case.run("""INSERT INTO t VALUES (1, NULL, 'calm'); UPDATE t SET n = 5; DROP TYPE mood CASCADE; ALTER TABLE t RENAME id TO code;
        ALTER TABLE t ALTER n TYPE text, ALTER n SET NOT NULL, ALTER n SET DEFAULT 'x', ADD more int DEFAULT 9; INSERT INTO t VALUES (2);
        INSERT INTO t2 VALUES (5, 1); DROP TABLE t2""")
    same([(event["key"], event["value"]["after"]) for event in case.events(3)],
         [({"id": 1}, {"id": 1, "n": None, "m": "calm"}), ({"id": 1}, {"id": 1, "n": 5, "m": "calm"}),
          ({"code": 2}, {"code": 2, "n": "x", "more": 9})])
    same(case.events(1, "t2")[0]["key"], {"id": 1})
    contains(case.worker.log.read_text(), "public.t has the columns code int4, n text, more int4")
    case.wait_status("warnings", "public.t2 was dropped")


def changed_key(case: Case) -> None:
    case.run(TABLE + "INSERT INTO t VALUES (1, 1)", {"skipped.operations": "none"})
    case.sql("UPDATE t SET id = 2; ALTER TABLE t REPLICA IDENTITY FULL; UPDATE t SET n = 2; UPDATE t SET id = 3; DELETE FROM t; TRUNCATE t")
    case.expect_changes("r1 d1 -1 c2 u2 d2 -2 c3 d3 -3 t")


def partitioner(case: Case) -> None:
    case.run(TABLE + "INSERT INTO t SELECT generate_series(1, 20)", {"topic.creation.default.partitions": "5"})
    ottla(case.cluster, "topic", "create", case.name, "--partitions", "5")
    ottla(case.cluster, "produce", case.name, "--key-separator", "=", feed="".join(f'{{"id":{number}}}=x\n' for number in range(1, 21)))
    same(*({record["key"]: record["partition"] for record in records(case.cluster, topic, 20)}
           for topic in (f"{case.name}.public.t", case.name)))


def odd_values(case: Case) -> None:
    """Copy and stream agree, whatever the database's own formats are."""
    formats = ["DateStyle = German", "TimeZone = 'Asia/Kolkata'", "IntervalStyle = sql_standard", "bytea_output = escape",
               "extra_float_digits = -5"]
    values = """'NaN', 1234567890123456789012.000000001, 'infinity', '2020-01-02 03:04:05+00', '24:00', '0044-03-15 BC', '1 day', '\\x00ff',
        0.30000000000000004, NULL"""
    case.run("".join(f"ALTER DATABASE {case.name} SET {setting};" for setting in formats) + f"""
        CREATE TABLE t (id int PRIMARY KEY, nan numeric, long numeric, never timestamptz, moment timestamptz, midnight time, ides date,
            span interval, bytes bytea, sum float8, nothing int DEFAULT 7); INSERT INTO t VALUES (1, {values})""",
             {"decimal.handling.mode": "string"})
    case.sql(f"INSERT INTO t VALUES (2, {values})")
    expected = {"nan": "NAN", "long": "1234567890123456789012.000000001", "never": "infinity", "moment": "2020-01-02T03:04:05.000000Z",
                "midnight": 86400 * 10**6, "ides": int(case.sql("SELECT '0044-03-15 BC'::date - '1970-01-01'")), "span": 86400 * 10**6,
                "bytes": "AP8=", "sum": 0.1 + 0.2, "nothing": None}
    same([value["after"] for value in case.expect_changes("r1 c2")], [{"id": 1} | expected, {"id": 2} | expected])
    case.stop()
    case.run("INSERT INTO t (id, nothing) VALUES (3, NULL)", {"value.converter.replace.null.with.default": "true"})
    same(case.expect_changes("r1 c2 c3")[2]["after"]["nothing"], 7)


def bad_value(case: Case) -> None:
    """A precise decimal has no NaN."""
    case.run("CREATE TABLE t (id int PRIMARY KEY, price numeric(5, 2))")
    case.sql("INSERT INTO t VALUES (1, 4.5), (2, 'NaN'), (3, 1)")
    case.wait_status("trace", "public.t", "price", "decimal.handling.mode")
    case.stop()
    case.start({"errors.tolerance": "all"})
    same(case.expect_changes("c1 c3")[0]["after"]["price"], "AcI=")
    same(case.metric("bad_records_total"), 1)


def interrupt_copy(case: Case) -> list[str]:
    """Gives the last committed key."""
    case.start(SLOWLY)
    records(case.cluster, f"{case.name}.public.t", 10)
    case.wait_status("activity", "copies the table public.t")
    case.stop()
    table, = case.offset()["tables"].values()
    return table["copy"]["after"]


def copy_resumes(case: Case) -> None:
    case.sql(TABLE + "INSERT INTO t SELECT generate_series(3000, 1, -1), 0")
    expect(10 <= int(interrupt_copy(case)[0]) < 2999, "the copy was not interrupted")
    case.run("UPDATE t SET n = 1 WHERE id = 1; DELETE FROM t WHERE id = 2; UPDATE t SET n = 1 WHERE id = 2999; UPDATE t SET id = 0 WHERE id = 3000")
    case.expect_changes(series("r", 1, 2999) + "u1 d2 -2 u2999 d3000 -3000 c0")
    same(case.sql("SELECT count(*) FROM pg_replication_slots WHERE temporary"), "0")


def copy_without_key(case: Case) -> None:
    case.sql("CREATE TABLE t AS SELECT generate_series(1, 3000) n; ALTER TABLE t REPLICA IDENTITY FULL")
    same(interrupt_copy(case), [])
    first = len(records(case.cluster, f"{case.name}.public.t"))
    case.start()
    same([event["value"]["after"]["n"] for event in case.events(first + 3000)], [*range(1, first + 1), *range(1, 3001)])
    case.wait_status("warnings", "begins again")


def odd_keys(case: Case) -> None:
    """Each row is a page, so each key goes back to the server. Names and values have quotes."""
    table = '''"t'"";\\é"'''
    case.run(f"""CREATE SCHEMA hidden; CREATE EXTENSION citext SCHEMA hidden; CREATE TYPE size AS ENUM ('small', 'large');
        CREATE TABLE {table} (id serial, "a""b" hidden.citext, c char(3), s size, b bytea, PRIMARY KEY (s, "a""b", c, b) INCLUDE (id));
        INSERT INTO {table} ("a""b", c, s, b) SELECT a, c, s, '\\x0027' FROM unnest(ARRAY['a', 'B', 'c', 'D', '', 'it''s', '\\']) a,
            unnest(ARRAY['xy', 'xz']) c, unnest(enum_range(NULL::size)) s""", {"snapshot.fetch.size": "1", "publication.name": "It's \"a\\"})
    case.sql(f"INSERT INTO {table} VALUES (29, '', '', 'small', '')")
    events = case.events(29, "t_____")
    same(sorted(event["value"]["after"]["id"] for event in events), list(range(1, 30)))
    same({tuple(event["key"]) for event in events}, {("s", 'a"b', "c", "b")})


def open_writer(case: Case) -> None:
    case.sql(TABLE)
    with case.transaction("INSERT INTO t VALUES (1)") as process:
        case.start()
        case.wait_status("activity", "a new slot waits", f"process {process} ", "psql")
    case.expect_changes("r1")


def rewritten_table(case: Case) -> None:
    """After the snapshot, `t2` is rewritten and `t3` is dropped. Changes of `t` follow its copy."""
    case.sql(TABLE + "CREATE TABLE t2 (LIKE t INCLUDING ALL); CREATE TABLE t3 (LIKE t INCLUDING ALL);"
             "INSERT INTO t SELECT generate_series(1, 300); INSERT INTO t2 VALUES (1)")
    case.start(SLOWLY)
    case.wait_status("activity", "copies the table public.t:")
    with case.frozen_worker():
        case.sql("ALTER TABLE t2 ALTER n TYPE bigint; INSERT INTO t2 VALUES (2); DROP TABLE t3; DELETE FROM t WHERE id = 300")
    case.expect_changes("r1 r2", "t2")
    case.expect_changes(series("r", 1, 300) + "d300 -300")
    contains(case.worker.log.read_text(), "public.t2 was rewritten or renamed")


def added_tables(case: Case) -> None:
    case.run(TABLE + "CREATE TABLE t2 (LIKE t INCLUDING ALL); INSERT INTO t VALUES (1); INSERT INTO t2 VALUES (1)",
             {"table.include.list": "public.t"})
    case.stop()
    case.run("INSERT INTO t VALUES (2); INSERT INTO t2 VALUES (2)")
    case.sql("INSERT INTO t2 VALUES (3); CREATE TABLE t3 AS SELECT 1 id")
    case.wait_status("warnings", "public.t3 is not read yet")
    case.sql("UPDATE t3 SET id = 2; ALTER TABLE t3 ADD PRIMARY KEY (id)")
    case.expect_changes("r2", "t3")
    case.expect_changes("r1 r2 c3", "t2")
    case.expect_changes("r1 c2")


def silent_alter(case: Case) -> None:
    """All rows change without an event. The warning's remedy copies only that table."""
    case.run(TABLE + "CREATE TABLE t2 (LIKE t INCLUDING ALL); INSERT INTO t VALUES (1, 1); INSERT INTO t2 VALUES (1)")
    case.sql("ALTER TABLE t ALTER n TYPE int USING 100 * n")
    case.wait_status("warnings", "public.t was rewritten", "add it back")
    for tables in ("public.t2", "public.t2,public.t"):
        case.stop()
        case.run("", {"table.include.list": tables})
    same([value["after"]["n"] for value in case.expect_changes("r1 r1")], [1, 100])
    case.expect_changes("r1", "t2")


def renamed_table(case: Case) -> None:
    """A row changes while its table has a name that is not chosen."""
    case.run(TABLE + "INSERT INTO t VALUES (1)")
    case.sql("BEGIN; ALTER TABLE t RENAME TO away; INSERT INTO away VALUES (2); ALTER TABLE away RENAME TO t; COMMIT")
    case.expect_gap("public.t was replaced")
    case.accept_gap()
    case.expect_changes("r1 r1 r2")


def replaced_table(case: Case) -> None:
    """A migration puts a new table in the place of the old one. Unread changes of the old one must not follow the new copy."""
    case.run(TABLE + "INSERT INTO t VALUES (1, 1)")
    case.stop()
    case.sql("UPDATE t SET n = 2; ALTER TABLE t RENAME TO old;" + TABLE + "INSERT INTO t VALUES (1, 3)")
    case.resume()
    case.expect_gap("public.t was replaced")
    case.accept_gap()
    same([value["after"]["n"] for value in case.expect_changes("r1 u1 r1")], [1, 2, 3])
    case.sql("ALTER TABLE t RENAME TO t2")
    case.wait_status("warnings", "public.t is now public.t2")


def recreated_table(case: Case) -> None:
    """The stream has nothing of a table outside its published schema. The name of a dropped table outlasts the task."""
    case.run(TABLE + f"INSERT INTO t VALUES (1); CREATE SCHEMA away; CREATE PUBLICATION {case.name} FOR TABLES IN SCHEMA public;"
             "CREATE TABLE t2 (LIKE t INCLUDING ALL)")
    case.sql("BEGIN; ALTER TABLE t SET SCHEMA away; DELETE FROM away.t; ALTER TABLE away.t SET SCHEMA public; COMMIT")
    case.expect_gap("public.t has")
    case.accept_gap()
    case.sql("DROP TABLE t")
    case.wait_status("warnings", "public.t was dropped")
    case.stop()
    case.run("")
    case.sql(TABLE + "INSERT INTO t VALUES (2)")
    case.expect_gap("public.t was replaced")
    case.reset()
    case.expect_changes("r1 r2")


def false_placeholder(case: Case) -> None:
    text = "__debezium_unavailable_value"
    case.run(f"""CREATE TABLE t (id int PRIMARY KEY, n int, v text); ALTER TABLE t REPLICA IDENTITY FULL;
        INSERT INTO t VALUES (1, 1, '{text}'), (2, 1, 'old')""")
    case.sql("UPDATE t SET n = 2 WHERE id = 1")
    case.catch_up()
    case.sql(f"UPDATE t SET v = '{text}' WHERE id = 2")
    case.wait_status("trace", "unavailable.value.placeholder")
    case.stop()
    case.run("", {"unavailable.value.placeholder": "private"})
    same(case.expect_changes("r1 r2 u1 u2")[-1]["after"]["v"], text)


def partitions(case: Case) -> None:
    case.sql("""CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (5);
        CREATE TABLE high PARTITION OF t DEFAULT; INSERT INTO t VALUES (1), (7);
        CREATE TABLE t2 (id int PRIMARY KEY); CREATE TABLE heir () INHERITS (t2); INSERT INTO t2 VALUES (1); INSERT INTO heir VALUES (2)""")
    contains(case.refusal(), "publish.via.partition.root=true")
    case.run("", {"publish.via.partition.root": "true"})
    case.sql("UPDATE t SET id = 8 WHERE id = 1; UPDATE heir SET id = 3")
    case.expect_changes("r1 r7 d1 -1 c8")
    case.expect_changes("r1", "t2")


def partition_gaps(case: Case) -> None:
    """Routine goes on. Rows that come or go without an event stop the connector."""
    case.run("""CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE p1 PARTITION OF t FOR VALUES IN (1);
        INSERT INTO t VALUES (1)""", {"publish.via.partition.root": "true"})
    case.stop()
    case.run("""CREATE TABLE p2 PARTITION OF t FOR VALUES IN (2); INSERT INTO t VALUES (2); CREATE TABLE p3 (LIKE t);
        ALTER TABLE t ATTACH PARTITION p3 FOR VALUES IN (3); CREATE TABLE p4 (LIKE t); INSERT INTO p4 VALUES (4)""",
             {"publish.via.partition.root": "true"})
    expect("other partitions" not in str(case.task()), "a warning of new partitions")
    case.sql("VACUUM FULL p1")
    case.expect_lasting_warning("public.t has other partitions")
    for statement, cause in [("ALTER TABLE t ATTACH PARTITION p4 FOR VALUES IN (4)", "p4 was attached"),
                             ("ALTER TABLE t DETACH PARTITION p2", "p2 was detached"), ("TRUNCATE p1", "p1 was truncated")]:
        case.sql(statement)
        case.expect_gap(cause)
        case.accept_gap()
    case.expect_changes("r1 c2")


def unlogged_spell(case: Case) -> None:
    """Afterwards, the catalog looks as after VACUUM FULL."""
    case.run(TABLE, {"publication.autocreate.mode": "all_tables"})
    case.sql("BEGIN; ALTER TABLE t SET UNLOGGED; INSERT INTO t VALUES (1); ALTER TABLE t SET LOGGED; COMMIT")
    case.expect_lasting_warning("unlogged for a time")


def partition_identity(case: Case) -> None:
    """Partitions don't inherit `FULL`, so their deletes lack a key that is not the primary one."""
    settings = {"publish.via.partition.root": "true", "message.key.columns": "public.t:n"}
    case.sql("""CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL) PARTITION BY LIST (id); ALTER TABLE t REPLICA IDENTITY FULL;
        CREATE TABLE one PARTITION OF t FOR VALUES IN (1); INSERT INTO t VALUES (1, 5)""")
    contains(case.refusal(settings), "each of its partitions")
    case.run("ALTER TABLE one REPLICA IDENTITY FULL", settings)
    case.sql("DELETE FROM t")
    same([event["key"] for event in case.events(3)], [{"n": 5}] * 3)
    case.sql("CREATE TABLE two PARTITION OF t FOR VALUES IN (2)")
    case.catch_up()
    case.sql("INSERT INTO t VALUES (2, 6); DELETE FROM t")
    case.wait_status("trace", "each of its partitions")
    case.stop()
    case.sql("ALTER TABLE two REPLICA IDENTITY FULL")
    case.resume()
    case.wait_status("trace", "has not logged its key")


def stale_targets(case: Case) -> None:
    """Each step can leave a target with other rows than its table has."""
    case.run(TABLE + "CREATE TABLE t2 (LIKE t INCLUDING ALL)", {"table.include.list": "public.t"})
    case.start({"snapshot.mode": "no_data"})
    case.wait_status("warnings", "public.t2 is read without a copy", "snapshot.mode=initial")
    case.sql("BEGIN; INSERT INTO t VALUES (2, 2); ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (n);"
             "INSERT INTO t VALUES (1, 1); COMMIT")
    case.expect_gap("the key of public.t has other columns")
    case.accept_gap()
    same([event["key"] for event in case.events(2)], [{"id": 2}, {"n": 1}])
    case.start()
    case.reset()
    case.wait_status("warnings", "replaces the unread changes")


def filters(case: Case) -> None:
    """The copy has the rows and columns of the stream."""
    case.run(f"""CREATE TABLE t (id int PRIMARY KEY, n int, secret int, unpublished int);
        CREATE TABLE t2 (id int PRIMARY KEY, gone int, n int, twice int GENERATED ALWAYS AS (2 * id) STORED);
        ALTER TABLE t2 DROP gone, REPLICA IDENTITY FULL; INSERT INTO t VALUES (1), (2); INSERT INTO t2 VALUES (1, 5);
        CREATE PUBLICATION {case.name} FOR TABLE t (id, n, secret) WHERE (id % 2 = 0)""",
             {"column.exclude.list": r".*\.SECRET, public.t2.n", "message.key.columns": "public.t2:n,id", "skipped.operations": "u,t",
              "tombstones.on.delete": "false"})
    case.sql("INSERT INTO t VALUES (3), (4); UPDATE t SET n = 1; DELETE FROM t WHERE id = 2; INSERT INTO t2 VALUES (2, 6); TRUNCATE t")
    same([value["after"] for value in case.expect_changes("r2 c4 d2")], [{"id": 2, "n": None}, {"id": 4, "n": None}, None])
    same([(event["key"], event["value"]["after"]) for event in case.events(2, "t2")],
         [({"n": 5, "id": 1}, {"id": 1}), ({"n": 6, "id": 2}, {"id": 2})])
    case.wait_status("warnings", "TRUNCATE of public.t")


CHECKS = [large_values, newer_catalog, changed_key, partitioner, odd_values, bad_value, copy_resumes, copy_without_key, odd_keys,
          open_writer, rewritten_table, added_tables, silent_alter, renamed_table, replaced_table, partitions, partition_identity,
          partition_gaps, unlogged_spell, stale_targets, recreated_table, false_placeholder, filters]
