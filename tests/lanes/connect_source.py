"""Runs the PostgreSQL source against real servers: each known way to lose or repeat a change, and each error of a set-up."""
import argparse

import connect_source_arrivals
import connect_source_rows
import connect_source_setup
import connect_source_slot
from brokers import Cluster, LaneFailed, main, say
from connect_servers import Postgres, Worker
from connect_source_case import Case
from containers import expect

PARTS = (connect_source_setup, connect_source_rows, connect_source_arrivals, connect_source_slot)
CHECKS = {check.__name__: check for part in PARTS for check in part.CHECKS}


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--version", choices=["15", "18"], action="append", help="of PostgreSQL; by default, both")
    parser.add_argument("checks", nargs="*", default=list(CHECKS), help=", ".join(CHECKS))
    options, failed = parser.parse_args(), []
    with Cluster(1) as cluster, Worker(cluster, {"ottla.allowed.paths": cluster.folder}) as worker:
        for version in options.version or ["15", "18"]:
            with Postgres(cluster, ["fsync=off", f"max_replication_slots={2 * len(CHECKS)}"], newest=version == "18") as server:
                for name in options.checks:
                    case = Case(f"{name}_{version}", cluster, worker, server, newest=version == "18")
                    try:
                        CHECKS[name](case)
                        say(f"{case.name}: passed")
                    except LaneFailed as failure:
                        say(f"{case.name}: {failure}")
                        failed.append(case.name)
                    worker.request("DELETE", case.path)
        expect(Postgres.password not in worker.log.read_text(), "the worker's log has the password")
        expect(not failed, ", ".join(failed))


if __name__ == "__main__":
    main(lane)
