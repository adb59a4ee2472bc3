#!/usr/bin/env python3
"""Measures `ottla backup` against a plain copy with the same store, and `ottla adopt` against MirrorMaker 2. It judges nothing.

    backup_speed.py [--megabytes 1000 10000] [--only folder bucket adopt] [--partitions 4] [--no-comparison]
    backup_speed.py --against BINARY [--megabytes 400] [--repeats 5]

The plain copy moves the backup's own objects between a local folder and the store, on as many threads, and fsyncs each file. The
source of each copy is in the page cache, if it fits. Memory is the command's peak. The times of `adopt` and MirrorMaker 2 begin with
their first copied record, so the JVM's start does not count. The disk needs twice the size, and three times for the bucket's plain copy.

With `--against`, two builds take turns. Each backs up its own broker to a folder, restores that into an empty broker, and adopts the
first broker into another empty one. An adoption counts from the command's start. The disk needs four times the size.
"""
import argparse
import os
import shutil
import statistics
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

from brokers import Cluster, binary, main, say, use_dist_binary
from containers import expect, wait_for
from kafka import Kafka
from minio import Minio
from pipeline import PATIENCE, command, java, running, tool
from secured import write

THREADS = 4
RECORDS_PER_MEGABYTE = 1000


def fill(cluster: Cluster, megabytes: int, partitions: int) -> None:
    tool(cluster, f"topic create bulk --partitions {partitions} --patience-ms 120000")
    tool(cluster, "kafka-get-offsets --topic bulk")  # It waits for the leaders.
    tool(cluster, f"kafka-producer-perf-test --topic bulk --num-records {megabytes * RECORDS_PER_MEGABYTE} --record-size 1000 --throughput -1")


def measure(argv: list[str], variables: dict[str, str] | None) -> tuple[float, int]:
    """Seconds and peak MiB. The kernel's own figure of a child would include the memory of this script."""
    os.sync()
    began, peak = time.monotonic(), 0
    with subprocess.Popen(argv, env=variables, stdout=subprocess.DEVNULL) as process:
        while process.poll() is None:
            peak = max(peak, memory(process.pid))
            time.sleep(0.02)
    expect(process.returncode == 0, f"{argv} has failed")
    return time.monotonic() - began, peak


def memory(pid: int) -> int:
    return sum(int(line.split()[1]) >> 10 for line in Path(f"/proc/{pid}/status").read_text().splitlines() if line.startswith("VmHWM"))


def in_parallel(work: Callable[[int], object], count: int) -> float:
    os.sync()
    began = time.monotonic()
    with ThreadPoolExecutor(THREADS) as pool:
        list(pool.map(work, range(count)))
    return time.monotonic() - began


def save(path: Path, content: bytes) -> None:
    with path.open("wb") as file:
        file.write(content)
        file.flush()
        os.fsync(file.fileno())


def plain_copies(folder: str, s3: Minio | None) -> tuple[float, float]:
    """Seconds into the store, and out of it."""
    local = Path(folder, "plain")
    local.mkdir()
    if s3:
        names = s3.names("place/backups/topics")
        out = in_parallel(lambda n: save(local / str(n), s3.get(names[n])), len(names))
        into = in_parallel(lambda n: s3.put(f"plain/{n}", (local / str(n)).read_bytes()), len(names))
    else:
        files = list(Path(folder, "place").rglob("*.log"))
        into = out = in_parallel(lambda n: save(local / str(n), files[n].read_bytes()), len(files))
    shutil.rmtree(local)
    return into, out


def back_up(cluster: Cluster, megabytes: int, s3: Minio | None, *, compares: bool) -> None:
    place, variables = (s3.place("place"), s3.environment()) if s3 else (f"{cluster.folder}/place", None)
    created = measure(command(cluster, f"backup create --to {place} --parallel {THREADS}"), variables)
    cluster.brokers[0].stop()
    shutil.rmtree(cluster.brokers[0].data)
    with Cluster(1) as empty:
        tool(empty, "cluster wait")
        restored = measure(command(empty, f"backup restore --from {place} --parallel {THREADS}"), variables)
        expect(copied(empty) == megabytes * RECORDS_PER_MEGABYTE, "the restore lacks records")
    plains = plain_copies(cluster.folder, s3) if compares else (None, None)
    for name, (seconds, peak), plain in zip(("backup", "restore"), (created, restored), plains, strict=True):
        comparison = f"; plain copy {megabytes / plain:.0f} MB/s; ratio {plain / seconds:.2f}" if plain else ""
        say(f"{name}, {'bucket' if s3 else 'folder'}, {megabytes} MB: {megabytes / seconds:.0f} MB/s in {peak} MiB{comparison}")


def copied(cluster: Cluster) -> int:
    lines = subprocess.run(command(cluster, "kafka-get-offsets --topic bulk"), capture_output=True, text=True, check=False).stdout.split()
    return sum(int(line.split(":")[2]) for line in lines if line.startswith("bulk:"))


def mirror_maker(kafka: Kafka, target: Cluster) -> list[str]:
    topics = ("", "offset-syncs.topic.", "checkpoints.topic.", "heartbeats.topic.", "config.storage.", "offset.storage.", "status.storage.")
    settings = ["clusters=a,b", f"a.bootstrap.servers={kafka.bootstrap}", f"b.bootstrap.servers={target.bootstrap}", "a->b.enabled=true",
                "a->b.topics=bulk", f"tasks.max={THREADS}", "b.plugin.discovery=service_load", "emit.heartbeats.enabled=false",
                "replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy", "sync.topic.acls.enabled=false",
                "b.producer.batch.size=524288", *(f"{topic}replication.factor=1" for topic in topics)]
    # The options for a quick start would slow the copy down.
    program = [word for word in java("org.apache.kafka.connect.mirror.MirrorMaker") if not word.startswith("-X")]
    return [program[0], "-Xmx1g", *program[1:], write(f"{target.folder}/mirror.properties", settings), "--clusters", "b"]


def follow(name: str, argv: Callable[[Cluster], list[str]], megabytes: int) -> float:
    os.sync()
    with Cluster(1) as target, running(argv(target), Path(target.folder, "copy.out")) as process:
        wait_for(name, lambda: any(file.stat().st_size > 1000 for file in Path(target.brokers[0].data).glob("bulk*/*.log")), PATIENCE)
        began = time.monotonic()
        wait_for(name, lambda: copied(target) >= megabytes * RECORDS_PER_MEGABYTE, 3600)
        seconds = time.monotonic() - began
        say(f"{name}, {megabytes} MB: {megabytes / seconds:.0f} MB/s in {memory(process.pid)} MiB")
    return seconds


def adopt(megabytes: int, partitions: int, *, compares: bool) -> None:
    with Kafka(1) as kafka:
        fill(kafka, megabytes, partitions)
        ours = follow("adopt", lambda target: command(target, f"adopt --from {kafka.bootstrap} --parallel {THREADS}"), megabytes)
        if compares:
            say(f"ratio {follow('MirrorMaker 2', lambda target: mirror_maker(kafka, target), megabytes) / ours:.2f}")


def stored(cluster: Cluster) -> int:
    return sum(file.stat().st_size for file in Path(cluster.brokers[0].data).glob("bulk*/*.log"))


def one_turn(source: Cluster, megabytes: int) -> dict[str, float]:
    """The seconds of each command."""
    place, records = f"{source.folder}/place", megabytes * RECORDS_PER_MEGABYTE
    seconds = {"backup": measure(command(source, f"backup create --to {place} --parallel {THREADS}"), None)[0]}
    with Cluster(1) as empty:
        tool(empty, "cluster wait")
        seconds["restore"] = measure(command(empty, f"backup restore --from {place} --parallel {THREADS}"), None)[0]
        expect(copied(empty) == records, "the restore lacks records")
    shutil.rmtree(place)
    with Cluster(1) as empty:
        tool(empty, "cluster wait")
        os.sync()
        began, almost = time.monotonic(), stored(source) * 0.99
        with running(command(empty, f"adopt --from {source.bootstrap} --parallel {THREADS}"), Path(empty.folder, "copy.out")):
            # A look at the files takes less from the copy than a command does.
            wait_for("the adoption", lambda: stored(empty) >= almost and copied(empty) == records, 3600)
            seconds["adopt"] = time.monotonic() - began
    return seconds


def side_by_side(other: str, megabytes: int, partitions: int, repeats: int) -> None:
    programs = [binary(), os.path.abspath(other)]
    turns: list[list[dict[str, float]]] = [[], []]
    with ExitStack() as stack:
        sources = []
        for program in programs:
            os.environ["OTTLA"] = program
            sources.append(stack.enter_context(Cluster(1)))
            fill(sources[-1], megabytes, partitions)
        # The first turn only warms up. It also creates the internal topics.
        for repeat in range(repeats + 1):
            for side in (repeat % 2, 1 - repeat % 2):
                os.environ["OTTLA"] = programs[side]
                turns[side].append(one_turn(sources[side], megabytes))
    os.environ["OTTLA"] = programs[0]
    for name in turns[0][0]:
        rates = [[megabytes / turn[name] for turn in side[1:]] for side in turns]
        ours, theirs = (f"{statistics.median(side):.0f} MB/s ({' '.join(f'{rate:.0f}' for rate in side)})" for side in rates)
        say(f"{name}, {megabytes} MB: {ours} against {theirs}; ratio {statistics.median(rates[0]) / statistics.median(rates[1]):.2f}")


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--megabytes", type=int, nargs="+")
    parser.add_argument("--only", nargs="+", choices=["folder", "bucket", "adopt"], default=["folder", "bucket", "adopt"])
    parser.add_argument("--partitions", type=int, default=4)
    parser.add_argument("--no-comparison", dest="compares", action="store_false", help="leave out the plain copies and MirrorMaker 2")
    parser.add_argument("--against", metavar="BINARY", help="compare with another build of Ottla, and with nothing else")
    parser.add_argument("--repeats", type=int, default=5, help="the turns of each build")
    options = parser.parse_args()
    use_dist_binary()
    if options.against:
        for megabytes in options.megabytes or [400]:
            side_by_side(options.against, megabytes, options.partitions, options.repeats)
        return
    for megabytes in options.megabytes or [1000, 10_000]:
        if "folder" in options.only:
            with Cluster(1) as cluster:
                fill(cluster, megabytes, options.partitions)
                back_up(cluster, megabytes, None, compares=options.compares)
        if "bucket" in options.only:
            with Cluster(1) as cluster, Minio(cluster.folder) as s3:
                fill(cluster, megabytes, options.partitions)
                back_up(cluster, megabytes, s3, compares=options.compares)
        if "adopt" in options.only:
            adopt(megabytes, options.partitions, compares=options.compares)


if __name__ == "__main__":
    main(lane)
