"""Tables and partitions that come or go while a source exists, for `connect_source.py`."""
import os
import subprocess

from brokers import binary
from connect_source_case import SLOWLY, TABLE, Case, contains
from containers import expect, wait_for

TREE = "CREATE TABLE t (id int PRIMARY KEY, n int) PARTITION BY LIST (id); CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1);"
VIA_ROOT = {"publish.via.partition.root": "true"}
# Then the stream finds a table before a look at the catalog does.
RARE_LOOKS = {"status.update.interval.ms": "600000"}


def arrive(case: Case, published: str) -> None:
    """Rows come and go in new partitions: while the source runs, while it is stopped, and while its list changes."""
    case.run(TREE + f"CREATE PUBLICATION {case.name} FOR {published}", RARE_LOOKS)
    case.sql("CREATE TABLE t2 PARTITION OF t FOR VALUES IN (2, 3); INSERT INTO t VALUES (2), (3); DELETE FROM t WHERE id = 2")
    case.expect_changes("c2 c3 d2 -2", "t2")
    case.stop()
    case.run("""BEGIN; CREATE TABLE t3 (LIKE t); ALTER TABLE t ATTACH PARTITION t3 DEFAULT; COMMIT; INSERT INTO t VALUES (4), (5);
        DELETE FROM t WHERE id = 4""", {"table.include.list": "public.t.*,public.more"})
    case.expect_changes("c4 c5 d4 -4", "t3")


def new_among_all_tables(case: Case) -> None:
    arrive(case, "ALL TABLES")


def new_in_schema(case: Case) -> None:
    arrive(case, "TABLES IN SCHEMA public")


def new_under_parent(case: Case) -> None:
    arrive(case, "TABLE t")


def new_root(case: Case) -> None:
    """Its partition has a chosen name too, and is no table of its own. The count does not see the open writer."""
    case.run("CREATE TABLE t0 (id int PRIMARY KEY)", VIA_ROOT | {"publication.autocreate.mode": "all_tables"})
    case.stop()
    case.sql(TREE + "CREATE TABLE t2 PARTITION OF t DEFAULT; INSERT INTO t VALUES (1)")
    with case.transaction("INSERT INTO t VALUES (2)"):
        case.sql("INSERT INTO t VALUES (3)")
        case.resume()
        wait_for("the new table", lambda: len(case.offset()["tables"]) > 1)
    case.expect_changes("c1 c3 c2")


def chosen_partition(case: Case) -> None:
    """Each new stream describes the partition, whose name the list matches."""
    case.run(TREE, VIA_ROOT)
    for statement in ("INSERT INTO t VALUES (1)", "UPDATE t SET n = 1", "UPDATE t SET n = 2"):
        case.stop()
        case.run(statement, VIA_ROOT)
    case.expect_changes("c1 u1 u1")
    expect("public.t1" not in str(case.task()), "a warning of the partition")


def new_with_rows(case: Case) -> None:
    """A table that brings rows along is copied. If its topic already has changes, only a user can allow that."""
    case.run(TREE + f"CREATE PUBLICATION {case.name} FOR TABLE t")
    attach = "CREATE TABLE t{0} (LIKE t); INSERT INTO t{0} VALUES ({0}); ALTER TABLE t ATTACH PARTITION t{0} FOR VALUES IN ({0}, 1{0});"
    case.sql(f"BEGIN; {attach.format(2)} COMMIT")
    case.expect_changes("r2", "t2")
    case.sql(f"BEGIN; {attach.format(3)} INSERT INTO t VALUES (13); COMMIT")
    case.wait_status("trace", "public.t3", "would repeat")
    case.accept_gap()
    case.expect_changes("c13 r3 r13", "t3")


def renamed_into_the_list(case: Case) -> None:
    case.run(TABLE, {"publication.autocreate.mode": "all_tables"})
    case.stop()
    case.sql("""CREATE TABLE away (id int PRIMARY KEY); INSERT INTO away VALUES (1); ALTER TABLE away RENAME TO t2;
        INSERT INTO t2 VALUES (2); DELETE FROM t2 WHERE id = 2""")
    case.resume()
    contains(case.worker.wait_state(case.name, "FAILED")["trace"], "public.t2", "would repeat")
    case.accept_gap()
    case.expect_changes("c2 d2 -2 r1", "t2")


def published_by_owner(case: Case) -> None:
    """One table has waited with rows, and one is published while it is empty."""
    case.run(TABLE + f"CREATE PUBLICATION {case.name} FOR TABLE t", {"publication.autocreate.mode": "disabled"})
    case.sql("BEGIN; CREATE TABLE t2 (LIKE t INCLUDING ALL); CREATE TABLE t3 (LIKE t INCLUDING ALL); INSERT INTO t2 VALUES (1); COMMIT")
    case.wait_status("warnings", "public.t3 is not read yet")
    case.catch_up()
    case.sql(f"""BEGIN; ALTER PUBLICATION {case.name} ADD TABLE t2, t3 WHERE (id > 1); INSERT INTO t2 VALUES (2); COMMIT""")
    case.expect_changes("r1 r2", "t2")
    case.sql("INSERT INTO t3 VALUES (1), (2)")
    case.expect_changes("c2", "t3")


def passing_partition(case: Case) -> None:
    """No look at the catalog sees it. Without a change meanwhile, the topic still equals the table."""
    case.run(TREE + "CREATE TABLE p (LIKE t); INSERT INTO p VALUES (2)", VIA_ROOT)
    visit = "BEGIN; ALTER TABLE t ATTACH PARTITION p DEFAULT; {}; ALTER TABLE t DETACH PARTITION p; {}; COMMIT"
    case.sql(visit.format("", ""))
    case.catch_up()
    for statements in [("INSERT INTO t VALUES (3)", ""), ("UPDATE p SET n = 1 WHERE id = 2", "DROP TABLE p")]:
        case.sql(visit.format(*statements))
        case.expect_gap("public.p came, had changes, and went")
        case.accept_gap()
    case.expect_changes("c3 u2")


def passing_the_copy(case: Case) -> None:
    """The copy reads a partition that no look has seen, and that can leave as soon as the copy pauses."""
    case.sql("""CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE p1 PARTITION OF t FOR VALUES FROM (1) TO (99999);
        INSERT INTO t SELECT generate_series(1, 50000); CREATE TABLE p2 (LIKE t); INSERT INTO p2 VALUES (99999)""")
    case.start(VIA_ROOT | SLOWLY)
    case.wait_status("activity", "copies the table")
    case.sql("ALTER TABLE t ATTACH PARTITION p2 DEFAULT")
    case.expect_gap("p2 was attached")
    expect(all("copy" in table for table in case.offset()["tables"].values()), "the gap was found only after the copy")


def leave_and_return(case: Case, via_root: bool, cause: str) -> None:
    case.run(TREE + f"INSERT INTO t VALUES (1); CREATE PUBLICATION {case.name} FOR TABLE t WITH (publish_via_partition_root = {via_root})")
    case.sql("BEGIN; ALTER TABLE t DETACH PARTITION t1; UPDATE t1 SET n = 1; ALTER TABLE t ATTACH PARTITION t1 DEFAULT; COMMIT")
    case.expect_gap(cause)
    case.accept_gap()


def returning_to_root(case: Case) -> None:
    leave_and_return(case, True, "public.t1 was detached for a time")


def returning_to_parent(case: Case) -> None:
    leave_and_return(case, False, "public.t1 has left the publication")


def return_unseen(case: Case, moved: str, script: str) -> None:
    """The count fits the changes, but an update is missing."""
    case.run(TREE + f"CREATE TABLE sub PARTITION OF t DEFAULT PARTITION BY LIST (id); CREATE PUBLICATION {case.name} FOR TABLE t")
    case.stop()
    parent = "t" if moved == "sub" else "sub"
    trip = f"ALTER TABLE {parent} DETACH PARTITION {moved}; UPDATE t2 SET n = 1; ALTER TABLE {parent} ATTACH PARTITION {moved} DEFAULT"
    case.sql(script.format("CREATE TABLE t2 PARTITION OF sub DEFAULT", f"INSERT INTO t VALUES (2); {trip}"))
    case.resume()
    case.wait_status("trace", "public.t2", "would repeat")
    case.accept_gap()
    case.expect_changes("c2 r2", "t2")


def new_and_back(case: Case) -> None:
    return_unseen(case, "t2", "{}; BEGIN; {}; COMMIT")


def new_and_back_at_once(case: Case) -> None:
    return_unseen(case, "t2", "BEGIN; {}; {}; COMMIT")


def new_and_back_with_parent(case: Case) -> None:
    return_unseen(case, "sub", "{}; {}")


def new_and_filled_at_once(case: Case) -> None:
    case.run(TREE + f"CREATE PUBLICATION {case.name} FOR TABLE t")
    case.sql("BEGIN; CREATE TABLE t2 PARTITION OF t DEFAULT; INSERT INTO t VALUES (2); COMMIT")
    case.catch_up()
    case.expect_changes("c2", "t2")


def passing_under_a_warning(case: Case) -> None:
    case.run(TREE + "CREATE TABLE p0 PARTITION OF t DEFAULT", VIA_ROOT)
    case.sql("DROP TABLE p0")
    case.wait_status("warnings", "partition")
    case.sql("BEGIN; CREATE TABLE p PARTITION OF t DEFAULT; INSERT INTO t VALUES (2); DROP TABLE p; COMMIT")
    case.expect_gap("public.p came, had changes, and went")


def migrations(case: Case) -> None:
    """Each statement commits by itself, and all precede the counts."""
    settings = {"table.include.list": "public.t.*,public.t2"}
    case.run(TREE + f"CREATE PUBLICATION {case.name} FOR TABLE t", settings)
    case.wait_status("warnings", "matches no table yet")
    with case.frozen_worker():
        case.sql(f"""CREATE TABLE t2 (LIKE t INCLUDING ALL, b bool DEFAULT true, c char(3) DEFAULT 'é', at timestamptz DEFAULT now(),
                e text DEFAULT '', g int GENERATED ALWAYS AS (id) STORED);
            ALTER PUBLICATION {case.name} ADD TABLE t2; INSERT INTO t2 VALUES (1); BEGIN; SAVEPOINT s; INSERT INTO t2 VALUES (2); COMMIT;
            CREATE TABLE t3 (LIKE t); ALTER TABLE t ATTACH PARTITION t3 FOR VALUES IN (3); INSERT INTO t VALUES (3);
            CREATE TABLE sub (LIKE t) PARTITION BY LIST (id); ALTER TABLE t ATTACH PARTITION sub DEFAULT;
            CREATE TABLE t4 PARTITION OF sub DEFAULT; INSERT INTO t VALUES (4)""")
    for table, changes in {"t2": "c1 c2", "t3": "c3", "t4": "c4"}.items():
        case.expect_changes(changes, table)
    wait_for("the warning's end", lambda: "no table yet" not in str(case.task()))


def early_mover(case: Case, afterwards: str = "") -> None:
    """The transaction that takes the table away and back is older than all its changes."""
    case.run(TREE + f"CREATE PUBLICATION {case.name} FOR TABLE t")
    case.stop()
    case.sql("CREATE TABLE t2 PARTITION OF t DEFAULT")
    trip = "ALTER TABLE t DETACH PARTITION t2; UPDATE t2 SET n = 1; ALTER TABLE t ATTACH PARTITION t2 DEFAULT"
    with case.transaction("CREATE TABLE early ()", trip):
        case.sql("INSERT INTO t VALUES (2)")
    case.sql(afterwards)
    case.resume()
    case.wait_status("trace", "public.t2", "would repeat")


def early_mover_overwritten(case: Case) -> None:
    early_mover(case, "UPDATE t SET n = 2")


def leaving_writer(case: Case) -> None:
    """One transaction has a published and an unpublished change, and an older one brings the table back."""
    case.run(TREE + f"CREATE PUBLICATION {case.name} FOR TABLE t")
    case.stop()
    case.sql("CREATE TABLE t2 PARTITION OF t DEFAULT")
    with case.transaction("CREATE TABLE early ()", "ALTER TABLE t ATTACH PARTITION t2 DEFAULT"):
        case.sql("BEGIN; INSERT INTO t VALUES (2); ALTER TABLE t DETACH PARTITION t2; UPDATE t2 SET n = 7; COMMIT")
    case.resume()
    case.wait_status("trace", "public.t2", "would repeat")


def loaded_after_truncate(case: Case) -> None:
    """The error's commands work as they are."""
    case.run(TABLE, {"publication.autocreate.mode": "all_tables"})
    case.stop()
    case.sql("""CREATE TABLE t2 (LIKE t INCLUDING ALL); TRUNCATE t2; ALTER TABLE t2 SET UNLOGGED; INSERT INTO t2 VALUES (1);
        ALTER TABLE t2 SET LOGGED""")
    case.resume()
    case.wait_status("trace", "public.t2", "would repeat")
    commands = case.task()["trace"].split("`")[1]
    contains(commands, case.offset()["lsn"])
    subprocess.run(["sh", "-c", 'ottla() { command "$0" "$@"; }; ' + commands, binary()], check=True, stdout=subprocess.DEVNULL,
                   env=os.environ | {"OTTLA_CONNECT_SERVER": case.worker.url})
    case.expect_changes("r1", "t2")


def only_inserts(case: Case) -> None:
    """An unpublished delete must not make up for a row that was brought along."""
    case.run(TREE + f"CREATE PUBLICATION {case.name} FOR TABLE t WITH (publish = 'insert')", {"skipped.operations": "u,d,t"})
    with case.frozen_worker():
        case.sql("CREATE TABLE t2 PARTITION OF t FOR VALUES IN (2, 3); INSERT INTO t VALUES (2), (3); DELETE FROM t WHERE id = 2")
    case.expect_changes("c2 c3", "t2")
    with case.frozen_worker():
        case.sql("""BEGIN; CREATE TABLE t3 (LIKE t); INSERT INTO t3 VALUES (4); ALTER TABLE t ATTACH PARTITION t3 DEFAULT; COMMIT;
            INSERT INTO t VALUES (5); DELETE FROM t WHERE id = 5""")
    case.wait_status("trace", "public.t3", "would repeat")


def retention(case: Case) -> None:
    case.run(TREE + "CREATE TABLE p PARTITION OF t DEFAULT; INSERT INTO t VALUES (1), (2); ANALYZE t", VIA_ROOT)
    case.sql("DROP TABLE p")
    case.wait_status("warnings", "public.t has other partitions")
    case.stop()
    case.run("", VIA_ROOT | {"skipped.operations": "none"})
    case.sql("DROP TABLE t1")
    case.expect_gap("skipped.operations")


CHECKS = [new_among_all_tables, new_in_schema, new_under_parent, new_root, chosen_partition, new_with_rows, renamed_into_the_list,
          published_by_owner, passing_partition, passing_the_copy, returning_to_root, returning_to_parent, new_and_back,
          new_and_back_at_once, new_and_back_with_parent, new_and_filled_at_once, passing_under_a_warning, migrations, early_mover,
          early_mover_overwritten, leaving_writer, loaded_after_truncate, only_inserts, retention]
