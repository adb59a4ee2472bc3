#!/usr/bin/env python3
"""The unmodified share consumers of Java, librdkafka and franz-go work off queues. clients/share/README.md describes the workers.

First each library works alone on one broker, and each job must have exactly its expected events. Then all libraries share one
partition on three brokers, whose leader is killed.
"""
import argparse
import contextlib
import itertools
import subprocess
from collections.abc import Iterator
from pathlib import Path

from brokers import Cluster, LaneFailed, LaneSkipped, main, say, testing_properties, wait_registered, with_parent
from kafka import Kafka
from kafkatools import Missing
from share_queue import PATIENCE_SECONDS, Queue, until
from share_workers import WORKERS

DELIVERY_LIMIT = 3
# The steps of a job -> the acknowledgement of each delivery.
JOBS = {"a": ["accept"], "n": ["accept"], "x": ["reject"], "ra": ["release", "accept"], "r": ["release"] * DELIVERY_LIMIT}
SETTINGS = ["group.share.min.heartbeat.interval.ms=500", "group.share.heartbeat.interval.ms=500", "group.share.record.lock.duration.ms=60000",
            "offsets.topic.num.partitions=3"]
Events = dict[int, list[tuple[str, int]]]


@contextlib.contextmanager
def worker(queue: Queue, library: str, argv: list[str]) -> Iterator[Path]:
    """Runs a worker, and gives the file of its events. The worker must end without an error."""
    path = Path(queue.cluster.folder, f"{queue.name}-{library}.events")
    with path.open("w") as out, path.with_suffix(".log").open("w") as log:
        process = subprocess.Popen([*argv, queue.cluster.bootstrap, queue.name, queue.name], stdin=subprocess.PIPE, stdout=out, stderr=log,
                                   preexec_fn=with_parent())
    try:
        yield path
        process.communicate(timeout=PATIENCE_SECONDS)
    finally:
        process.kill()
    if process.wait() != 0:
        raise LaneFailed(f"{library} ends with status {process.returncode}:\n{path.with_suffix('.log').read_text()[-2000:]}")


def read(path: Path) -> Events:
    """The events of each job with their delivery counts."""
    events: Events = {}
    for line in path.read_text().split("\n")[:-1]:
        _, event, job, count = line.split()
        events.setdefault(int(job), []).append((event, int(count)))
    return events


def expected(library: str, steps: str) -> list[tuple[str, int]]:
    renewal = ["renew", "confirmed"] if steps == "n" and library != "librdkafka" else []
    return [(event, count) for count, kind in enumerate(JOBS[steps], 1) for event in ("got", *renewal, kind, "confirmed")]


def fill(queue: Queue) -> dict[int, str]:
    """Writes jobs with each codec. The markers of the transactions leave gaps between the offsets."""
    jobs: dict[int, str] = {}
    transactions = f"produce --key-separator : --transactional-id {queue.name} --transaction-records 7"
    compressed = "kafka-console-producer --reader-property parse.key=true --reader-property key.separator=: --compression-codec "
    for producer in (transactions, *(compressed + codec for codec in ("gzip", "snappy", "lz4", "zstd"))):
        some = dict(enumerate(list(JOBS) * 6, len(jobs)))
        lines = "".join(f"{job}:{job} {steps}\n" for job, steps in some.items())
        queue.ottla(f"{producer} --topic {queue.name}", lines)
        jobs |= some
    return jobs


def alone(cluster: Cluster, library: str, argv: list[str]) -> None:
    queue, has_dead_letters = Queue(cluster, library, 3), not isinstance(cluster, Kafka)
    queue.configure(f"share.delivery.count.limit={DELIVERY_LIMIT}", "share.isolation.level=read_committed")
    if has_dead_letters:
        queue.ottla(f"topic create {library}-dead --config errors.deadletterqueue.group.enable=true")
        queue.configure(f"errors.deadletterqueue.topic.name={library}-dead", "errors.deadletterqueue.copy.record.enable=true")
    jobs = fill(queue)
    with worker(queue, library, argv) as path:
        until(f"{library} has finished all jobs", queue.is_done)
    events = read(path)
    for job, steps in jobs.items():
        if events.get(job) != expected(library, steps):
            raise LaneFailed(f"{library}, job {job} {steps}: {events.get(job)} instead of {expected(library, steps)}")
    if queue.describe("members"):
        raise LaneFailed(f"{library} has not left its group")
    if has_dead_letters:
        dead = sorted(f"{job} {steps}" for job, steps in jobs.items() if "accept" not in JOBS[steps])
        until(f"the dead letters are the failed jobs of {library}",
              lambda: sorted(queue.ottla(f"consume {library}-dead --timeout-ms 1000").splitlines()) == dead)
    say(f"{library}: each of {len(jobs)} jobs has exactly its deliveries and confirmations")


def together(cluster: Cluster, workers: dict[str, list[str]]) -> None:
    queue, numbers = Queue(cluster, "together", 1), itertools.count()

    def feed_all(paths: list[Path], when: str) -> None:
        first = next(numbers)
        queue.ottla("produce together", f"{first} a\n")

        def has_each_a_job() -> bool:
            # The oldest fetch gets the records first, so there must be enough for all.
            queue.ottla("produce together --batch 20", "".join(f"{next(numbers)} a\n" for _ in range(60)))
            return all(any(job >= first and events[-1][0] == "confirmed" for job, events in read(path).items()) for path in paths)
        until(f"each library has finished a job {when}", has_each_a_job)

    with contextlib.ExitStack() as stack:
        paths = [stack.enter_context(worker(queue, library, argv)) for library, argv in workers.items()]
        feed_all(paths, "before the kill")
        queue.leader().kill()
        feed_all(paths, "after the kill")
        until("the group has finished all jobs", queue.is_done)
    count = next(numbers)
    accepted = {job for path in paths for job, events in read(path).items() if "accept" in dict(events)}
    if lost := set(range(count)) - accepted:
        raise LaneFailed(f"no worker has accepted the jobs {sorted(lost)}")
    say(f"{', '.join(workers)} share {count} jobs of one partition, and each works on after a kill of its leader")


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--libraries", nargs="+", choices=WORKERS, default=list(WORKERS))
    parser.add_argument("--kafka", action="store_true", help="run the first part against Apache Kafka, to test the lane's expectations")
    options = parser.parse_args()
    try:
        workers = {library: WORKERS[library]() for library in options.libraries}
    except Missing as reason:
        raise LaneSkipped(reason) from reason
    single = [*testing_properties("golden/probe/groups.properties"), "transaction.state.log.min.isr=1", *SETTINGS]
    with (Kafka if options.kafka else Cluster)(1, single) as cluster:
        for library, argv in workers.items():
            alone(cluster, library, argv)
    if not options.kafka:
        with Cluster(3, SETTINGS) as cluster:
            wait_registered(cluster.bootstrap)
            together(cluster, workers)


if __name__ == "__main__":
    main(lane)
