"""The traps of the position, the slot and the publication, for `connect_source.py`."""
import shutil
from concurrent.futures import ThreadPoolExecutor

from connect_servers import Postgres, Worker
from connect_source_case import SLOWLY, TABLE, Case, contains, same, series
from containers import expect, wait_for


def shared_lsns(case: Case) -> None:
    """The worker dies within one COPY. The next transaction has a change with a lower LSN."""
    case.run(TABLE, SLOWLY)
    with case.transaction("INSERT INTO t VALUES (0)"):
        case.sql("COPY t (id) FROM STDIN;\n" + "".join(f"{number}\n" for number in range(1, 3001)) + "\\.\n")
    wait_for("a part of the COPY", lambda: case.offset().get("transaction"))
    case.worker.kill()
    case.worker.start()
    expect(wait_for("the offset", case.offset)["transaction"]["changes"] < 3000, "the COPY was not interrupted")
    case.start()
    lsns = [value["source"]["lsn"] for value in case.expect_changes(series("c", 1, 3000) + "c0")]
    expect(len(set(lsns)) < 100 and lsns[-1] < lsns[0], "the LSNs have no trap")


def slot_falls_back(case: Case) -> None:
    with case.own_server() as server:
        case.run(TABLE)
        # The slot reaches the disk when its other fields change. Its first state makes the fall certain.
        state = server.data / "pg_replslot" / case.name / "state"
        saved = state.read_bytes()
        case.sql("INSERT INTO t VALUES (1); INSERT INTO t VALUES (2), (3)")
        case.catch_up()
        server.kill()
        state.write_bytes(saved)
        case.wait_status("problem", str(server.port))
        server.start()
        case.sql("INSERT INTO t VALUES (4)")
        case.catch_up()
        # A shutdown waits until the connector has confirmed the whole log.
        server.stop()
        server.start()
        case.sql("INSERT INTO t VALUES (5)")
        case.expect_changes("c1 c2 c3 c4 c5")


def slot_dropped(case: Case) -> None:
    case.run(TABLE + "INSERT INTO t VALUES (1)")
    case.stop()
    case.sql(f"SELECT pg_drop_replication_slot('{case.name}'); INSERT INTO t VALUES (2)")
    case.resume()
    case.expect_gap("is missing")
    case.stop()
    case.sql(f"SELECT pg_create_logical_replication_slot('{case.name}', 'pgoutput'); INSERT INTO t VALUES (3)")
    case.resume()
    case.expect_gap("beyond the position")
    contains(case.reset(), "deleted meanwhile")
    case.expect_changes("r1 r1 r2 r3")


def slot_lost(case: Case) -> None:
    with case.own_server("max_slot_wal_keep_size=32MB"):
        case.run(TABLE)
        expect("max_slot_wal_keep_size" not in str(case.task()), "a warning in spite of a bound")
        case.stop()
        case.sql("".join(f"INSERT INTO t VALUES ({number}); SELECT pg_switch_wal();" for number in range(1, 6)) + "CHECKPOINT")
        case.resume()
        case.expect_gap("is lost")
        case.reset()
        case.expect_changes(series("r", 1, 5))


def gap_accepted(case: Case) -> None:
    case.run(TABLE + "INSERT INTO t VALUES (1)")
    case.stop()
    case.sql(f"INSERT INTO t VALUES (2); SELECT pg_replication_slot_advance('{case.name}', pg_current_wal_lsn()); INSERT INTO t VALUES (3)")
    case.resume()
    case.expect_gap("beyond the position")
    case.stop()
    offset = {"partition": {"server": case.name}, "offset": {"lsn": case.slot("confirmed_flush_lsn")}}
    case.worker.ask("PATCH", f"{case.path}/offsets", {"offsets": [offset]})
    case.resume()
    case.expect_changes("r1 c3")


def failover_with_loss(case: Case) -> None:
    with case.own_server() as primary:
        case.run(TABLE)
        standby = Postgres(case.cluster, standby_of=primary)
        shutil.copytree(primary.data / "pg_replslot" / case.name, standby.data / "pg_replslot" / case.name)
        case.sql("INSERT INTO t VALUES (1)")
        case.expect_changes("c1")
    with standby:
        case.server = standby
        contains(case.refusal(), "standby")
        case.sql("SELECT pg_promote(); INSERT INTO t SELECT generate_series(2, 1000)")
        case.start()
        case.expect_gap("has left timeline 1")


def failover_slot(case: Case) -> None:
    settings = {"slot.failover": "true"}
    if not case.newest:
        contains(case.refusal(settings), "PostgreSQL 17")
        return
    with case.own_server() as primary:
        case.run(TABLE + "SELECT pg_create_physical_replication_slot('standby', true)")
        case.start(settings)
        case.wait_status("warnings", "synchronized_standby_slots")
        wait_for("the slot's option", lambda: case.slot("failover") == "t")
        following = ["primary_slot_name=standby", "hot_standby_feedback=on", "sync_replication_slots=on"]
        with Postgres(case.cluster, following, standby_of=primary) as standby:
            case.sql("INSERT INTO t VALUES (1)")

            def is_synchronized() -> bool:
                case.sql("SELECT pg_log_standby_snapshot()")
                case.catch_up()
                return standby.sql("SELECT synced AND NOT temporary FROM pg_replication_slots") == "t"

            wait_for("the slot on the standby", is_synchronized)
            case.stop()
            case.sql("INSERT INTO t VALUES (2)")
            primary.stop()
            case.server = standby
            case.run("SELECT pg_promote(); INSERT INTO t VALUES (3)", settings)
            case.expect_changes("c1 c2 c3")
            same(case.offset()["history"]["timeline"], 2)


def disk_put_back(case: Case) -> None:
    """System, timeline and slot look right, and the new log is longer than the old one."""
    with case.own_server() as server:
        case.run(TABLE)
        server.stop()
        shutil.copytree(server.data, server.folder / "old")
        server.start()
        case.sql("INSERT INTO t VALUES (1)")
        case.expect_changes("c1")
        case.stop()
        server.stop()
        shutil.rmtree(server.data)
        (server.folder / "old").rename(server.data)
        server.start()
        case.sql("INSERT INTO t VALUES (2); CREATE TABLE other AS SELECT generate_series(1, 50000)")
        case.resume()
        case.expect_gap("is not what the connector has read")


def disk_from_before_the_copy(case: Case) -> None:
    """No change is streamed. Until the slot on the disk has passed the copy, a crash would look the same."""
    with case.own_server() as server:
        case.sql(TABLE + f"CREATE PUBLICATION {case.name} FOR TABLE t; SELECT pg_create_logical_replication_slot('{case.name}', 'pgoutput')")
        server.stop()
        shutil.copytree(server.data, server.folder / "old")
        server.start()

        def put_back() -> None:
            end = case.sql("SELECT pg_current_wal_lsn()")
            server.stop()
            shutil.rmtree(server.data)
            shutil.copytree(server.folder / "old", server.data)
            server.start()
            wait_for("a longer log", lambda: case.sql(
                f"SELECT pg_logical_emit_message(true, 'lane', repeat('x', 1000000)) > '{end}'::pg_lsn + 500000") == "t")
            case.resume()

        case.sql("INSERT INTO t SELECT generate_series(1, 3000)")
        case.start(SLOWLY)
        case.wait_status("activity", "copies the table")
        case.stop()
        put_back()
        case.expect_lasting_warning("If it got an older disk")
        case.reset()
        case.catch_up()
        wait_for("the slot on the disk", lambda: case.sql("CHECKPOINT") or case.offset()["disk"]["settled"] != "0/0")
        case.stop()
        put_back()
        case.expect_gap("a disk from before the copy")


def another_server(case: Case) -> None:
    case.run(TABLE)
    with case.own_server():
        case.sql(TABLE)
        case.start()
        case.expect_gap("another database")
        same(case.sql("TABLE pg_publication; TABLE pg_replication_slots"), "")


def retained_log(case: Case) -> None:
    """The tables are quiet, and another database is busy."""
    busy = "CREATE TABLE busy AS SELECT generate_series(1, 50000); DROP TABLE busy; SELECT pg_current_wal_lsn()"
    case.run(TABLE)
    case.wait_status("warnings", "max_slot_wal_keep_size")
    end = case.server.sql(busy)
    wait_for("the slot to free the log", lambda: case.server.sql("CHECKPOINT") or case.slot(f"restart_lsn >= '{end}'") == "t")
    wait_for("few retained bytes", lambda: case.metric("retained_bytes") < 2e6)
    case.stop()
    case.server.sql(busy)
    wait_for("many retained bytes", lambda: case.metric("retained_bytes") > 2e6)
    case.worker.ask("DELETE", case.path)
    wait_for("the statement in the log", lambda: f"SELECT pg_drop_replication_slot('{case.name}');" in case.worker.log.read_text())
    same(case.slot("plugin"), "pgoutput")


def younger_publication(case: Case) -> None:
    """PostgreSQL 15 fails, and 18 only warns."""
    case.sql(TABLE + f"SELECT pg_create_logical_replication_slot('{case.name}', 'pgoutput'); INSERT INTO t VALUES (1)")
    contains(case.refusal({"snapshot.mode": "no_data"}), "younger", "pg_drop_replication_slot")
    case.sql(f"CREATE PUBLICATION {case.name} FOR TABLE t; INSERT INTO t VALUES (2)")
    case.start({"snapshot.mode": "no_data"})
    case.expect_gap("skipped loading publication" if case.newest else "does not exist")
    case.start()
    case.reset()
    case.expect_changes("r1 r2")


def publication_changed(case: Case) -> None:
    case.run(TABLE)
    alter = f"ALTER PUBLICATION {case.name}"
    for number, (before, after, cause) in enumerate([
        (f"{alter} DROP TABLE t", f"{alter} ADD TABLE t", "has left the publication"),
        (f"{alter} SET (publish = 'update')", f"{alter} SET (publish = 'insert, update, delete')", "its options"),
        (f"DROP PUBLICATION {case.name}", "", "is missing"),
    ], 1):
        case.stop()
        case.sql(f"{before}; INSERT INTO t VALUES ({number}); {after}")
        case.resume()
        case.expect_gap(cause)
        case.reset()
        case.catch_up()
    case.expect_changes("r1 r1 r2 r1 r2 r3")
    case.sql(f"{alter} DROP TABLE t")
    case.expect_gap("has left the publication")


def unseen_commit(case: Case) -> None:
    """A commit waits for a standby. The stream has its new table, and the catalog does not show it yet."""
    with case.own_server("synchronous_standby_names=absent", "synchronous_commit=local"), ThreadPoolExecutor() as pool:
        case.run(TABLE, {"publication.autocreate.mode": "all_tables"})
        commit = pool.submit(case.sql, """BEGIN; SET synchronous_commit = on; CREATE TABLE t2 (id int PRIMARY KEY);
            INSERT INTO t2 VALUES (7); COMMIT""")
        case.wait_status("problem", "synchronous_standby_names")
        case.sql("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
        commit.result()
        case.expect_changes("c7", "t2")


def takeover(case: Case) -> None:
    """The slot and the publication are as a stopped Debezium leaves them."""
    case.run(TABLE + f"""INSERT INTO t VALUES (1); CREATE PUBLICATION {case.name} FOR ALL TABLES;
        SELECT pg_create_logical_replication_slot('{case.name}', 'pgoutput'); INSERT INTO t VALUES (2)""", {"snapshot.mode": "no_data"})
    case.sql("BEGIN; CREATE TABLE t2 (id int PRIMARY KEY); INSERT INTO t2 VALUES (7); INSERT INTO t VALUES (3); COMMIT")
    case.expect_changes("c7", "t2")
    case.expect_changes("c2 c3")
    with Worker(case.cluster, group=case.name) as stranger:
        contains(stranger.request("PUT", "/connectors/stranger/config", case.settings()), "400", "reads the slot")


CHECKS = [shared_lsns, slot_falls_back, slot_dropped, slot_lost, gap_accepted, failover_with_loss, failover_slot, disk_put_back,
          disk_from_before_the_copy, another_server, retained_log, younger_publication, publication_changed, unseen_commit, takeover]
