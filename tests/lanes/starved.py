#!/usr/bin/env python3
"""Creates very many partitions on three brokers that each get only a part of a core, as in containers with a CPU limit.

The partitions must elect their leaders with few attempts, and then stay asleep. They must also come to rest after a record to each of
them, and after the restart of a broker. The lane judges counts; its times are only printed.
"""
import argparse
import contextlib
import os
import signal
import sys
import threading
import time
import urllib.request
from collections import Counter
from collections.abc import Iterator

from bench import bench
from brokers import Cluster, LaneFailed, free_ports, main, say
from scale import create

ELECTIONS, SLEEPS, LEADERS = "ottla_raft_elections_won_total", "ottla_raft_sleeps_total", "kafka_server_replicamanager_leadercount"
ELECTIONS_PER_PARTITION_MAX = 1.5
# As Linux does for a container, the limit applies to each period.
PERIOD_SECONDS = 0.1
LOOK_SECONDS = 5
REST_SECONDS = 15


def cpu_seconds(pid: int) -> float:
    """Reads Linux's clock for the CPU time of another process."""
    return time.clock_gettime(~pid << 3 | 2)


@contextlib.contextmanager
def limited(cluster: Cluster, cores: float) -> Iterator[None]:
    """Stops each broker until the next period when it has used its CPU time. Unlike a cgroup, this needs no root."""
    pids, is_over = [broker.process.pid for broker in cluster.brokers], threading.Event()

    def enforce() -> None:
        allowed = {pid: cpu_seconds(pid) for pid in pids}
        while not is_over.is_set():
            end = time.monotonic() + PERIOD_SECONDS
            allowed = {pid: min(allowed[pid], cpu_seconds(pid)) + cores * PERIOD_SECONDS for pid in pids}
            running = [pid for pid in pids if cpu_seconds(pid) < allowed[pid]]
            for pid in running:
                os.kill(pid, signal.SIGCONT)
            while time.monotonic() < end:
                time.sleep(0.003)
                for pid in [pid for pid in running if cpu_seconds(pid) >= allowed[pid]]:
                    os.kill(pid, signal.SIGSTOP)
                    running.remove(pid)

    thread = threading.Thread(target=enforce)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


def totals(ports: list[int]) -> Counter[str]:
    """The sums over all brokers. Empty if one is too busy to answer."""
    found: Counter[str] = Counter()
    try:
        for port in ports:
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=60) as page:
                rows = (line.split() for line in page.read().decode().splitlines() if line.startswith((ELECTIONS, SLEEPS, LEADERS)))
                found.update({name: int(value) for name, value in rows})
    except OSError:
        found.clear()
    return found


def come_to_rest(what: str, ports: list[int], options: argparse.Namespace, before: Counter[str], begun: float) -> Counter[str]:
    """Waits until the replicas have gone to sleep, and checks that none does so again."""
    now: Counter[str] = Counter()
    earlier = before
    while now[LEADERS] < options.partitions or now[SLEEPS] - before[SLEEPS] < len(ports) * options.partitions or now != earlier:
        if time.monotonic() - begun > options.patience:
            raise LaneFailed(f"{what}: the partitions do not come to rest: {dict(now)}")
        time.sleep(LOOK_SECONDS)
        earlier, now = now, totals(ports)
        print(f"{time.monotonic() - begun:.0f} s: {dict(now)}", file=sys.stderr)
    elections, sleeps = ((now[name] - before[name]) / options.partitions for name in (ELECTIONS, SLEEPS))
    say(f"| {what} | {time.monotonic() - begun:.0f} | {elections:.2f} | {sleeps / len(ports):.2f} |")
    if elections > ELECTIONS_PER_PARTITION_MAX:
        raise LaneFailed(f"{what}: {elections:.2f} elections for each partition")
    time.sleep(REST_SECONDS)
    later = totals(ports)
    if later != now:
        raise LaneFailed(f"{what}: idle partitions wake: {dict(now)}, and then {dict(later)}")
    return now


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--partitions", type=int, default=10_000, help="each has three replicas (10000)")
    parser.add_argument("--cores", type=float, default=0.2, help="the CPU limit of each broker (0.2)")
    parser.add_argument("--patience", type=int, default=500, help="the seconds after which a step counts as endless (500)")
    options, ports = parser.parse_args(), free_ports(3)
    cluster = Cluster(3, ["auto.leader.rebalance.enable=false"])
    for broker, port in zip(cluster.brokers, ports, strict=True):
        broker.set(f"ottla.metrics.listener=127.0.0.1:{port}")
    say("| after | seconds until all sleep | elections for each partition | sleeps of each replica |\n|---|---|---|---|")
    with cluster:
        create(cluster, "first", 1, 3)
        with limited(cluster, options.cores):
            before, begun = totals(ports), time.monotonic()
            create(cluster, "many", options.partitions, 3)
            before, begun = come_to_rest("their creation", ports, options, before, begun), time.monotonic()
            load = f"--all-partitions --batches 100 --batch-bytes 1 --record-bytes 1 --requests {options.partitions // 100 + 3} --acks all"
            bench(f"produce --topic many --bootstrap {cluster.bootstrap} --warm-up 0 --seconds {options.patience} {load}".split(), None)
            come_to_rest("a record to each", ports, options, before, begun)
        before, begun = totals(ports[1:]), time.monotonic()
        cluster.brokers[0].kill()
        cluster.brokers[0].start()
        with limited(cluster, options.cores):
            come_to_rest("a restart of one broker", ports, options, before, begun)


if __name__ == "__main__":
    main(lane)
