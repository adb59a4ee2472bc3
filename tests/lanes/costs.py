#!/usr/bin/env python3
"""Fails when a small produce request (100 B, acks=1) costs over 5 % more than tests/golden/costs.tsv records.

    cargo build --release -p ottla && python3 tests/lanes/costs.py      compares
    python3 tests/lanes/costs.py --write                                records the figures of this build

Callgrind counts the user instructions, allocations and system calls of the broker's busiest thread, which decides the requests.
No figure is a time. The client sends a burst of requests in one write, reads all answers, and pauses until the broker has written
them. So the broker does the same work for each burst, however busy the machine is.

Each burst is counted alone. Timers only add to a burst, and an unusual order of threads rarely takes something away. So the lane
takes the lower quartile of the bursts.

System calls that wait or wake a thread are a figure of their own, because timers cause most of them. That figure fails only when it
grows by half a call per request. Reads of the clock do not count: they are system calls only under Valgrind.

Counts depend on the compiler, the C library, Valgrind and the CPU features that select the code for checksums and copies. The lane
is skipped when these differ from the recorded ones.
"""
import argparse
import collections
import glob
import os
import platform
import re
import shutil
import subprocess
import time

from brokers import ROOT, Cluster, LaneFailed, LaneSkipped, binary, main, say, with_parent
from scale import create
from wire import Connection, produce_error, produce_request

RECORDED = os.path.join(ROOT, "tests", "golden", "costs.tsv")
TOPIC = "costs"
GROWTH_MAX = 1.05
RENEW_BELOW = 0.90
DEPTH = 64
BURSTS = 32
PAUSE_SECONDS = 0.03
# Rust calls these entry points of mimalloc. Calls from one of them to another do not count.
ALLOCATOR = re.compile(r"mi_(malloc|zalloc|calloc|realloc)")
# Rust waits for a futex through `syscall`, and wakes its event loop through `write`.
WAITING = re.compile(r"(epoll_p?wait2?|syscall|write|sched_yield)\b")
WAITS = "waits and wake-ups per request"
WAITS_GROWTH_MAX = 0.5
# Valgrind hides AVX-512 and VPCLMULQDQ from the program, so they make no difference.
FEATURES = {"sse4_2", "pclmulqdq", "avx2", "bmi2", "erms", "crc32", "pmull"}


def conditions():
    """Everything besides the source that changes the counts."""
    with open(binary(), "rb") as program:
        compiler = re.search(rb"rustc version (\d\S+)", program.read())
    with open("/proc/cpuinfo") as cpu:
        features = sorted(FEATURES.intersection(cpu.read().split()))
    return {
        "compiler": compiler.group(1).decode() if compiler else "unknown",
        "C library": " ".join(platform.libc_ver()),
        "Valgrind": subprocess.run(["valgrind", "--version"], capture_output=True, text=True).stdout.strip(),
        "CPU": " ".join([platform.machine()] + features),
    }


def counts_in(path):
    """The counts of one thread in one dump of Callgrind."""
    counts = {"instructions per request": 0, "allocations per request": 0, "system calls per request": 0, WAITS: 0}
    function, called, is_call = "", "", False
    with open(path, errors="replace") as lines:
        for line in lines:
            if line.startswith("fn="):
                function = line[3:]
            elif line.startswith("cfn="):
                called = line[4:]
            elif line.startswith("calls="):
                is_call = True
                if ALLOCATOR.match(called) and not function.startswith(("mi_", "_mi_")):
                    counts["allocations per request"] += int(line[6:].split()[0])
            elif line[0] in "0123456789+-*":
                # A position, instructions and system calls; zeros at the end are left out. After `calls=`, they are the callee's.
                _, instructions, calls, *_ = line.split() + ["0", "0"]
                if not is_call:
                    counts["instructions per request"] += int(instructions)
                    if "clock_gettime" not in function:
                        counts[WAITS if WAITING.match(function) else "system calls per request"] += int(calls)
                is_call = False
    return counts


def start_under_callgrind(broker, dumps):
    """The broker gets one core, so that it starts the same threads on every machine."""
    words = ["taskset", "-c", str(min(os.sched_getaffinity(0))), "valgrind", "--tool=callgrind", "--collect-systime=yes",
             "--separate-threads=yes", "--compress-strings=no", "--dump-line=no", "--callgrind-out-file=" + dumps,
             "--vgdb-prefix=" + os.path.join(broker.folder, "vgdb")]
    with open(broker.log, "a") as log:
        broker.process = subprocess.Popen(words + [broker.program, "serve", "--config", broker.config], stdout=log, stderr=log,
                                          stdin=subprocess.DEVNULL, preexec_fn=with_parent())
    broker.wait_ready(120)


def dump(broker, dumps):
    """The counts of the busiest thread since the last dump."""
    words = ["vgdb", "--vgdb-prefix=" + os.path.join(broker.folder, "vgdb"), "--pid=%d" % broker.process.pid, "--max-invoke-ms=1", "dump"]
    try:
        subprocess.run(words, capture_output=True, check=True, timeout=30)
    except subprocess.SubprocessError as e:
        raise LaneSkipped("vgdb can't reach the broker under Valgrind: %s" % e) from None
    paths = glob.glob(dumps + ".*")
    threads = [counts_in(path) for path in paths]
    for path in paths:
        os.remove(path)
    return max(threads, key=lambda counts: counts["instructions per request"])


def measure():
    cluster = Cluster(1)
    broker, dumps = cluster.brokers[0], os.path.join(cluster.folder, "callgrind")
    request, found = produce_request(TOPIC, 1, b"x" * 100), collections.defaultdict(list)

    def burst(connection):
        errors = {produce_error(answer, TOPIC) for answer in connection.ask(request, DEPTH)} - {0}
        time.sleep(PAUSE_SECONDS)
        return errors

    try:
        start_under_callgrind(broker, dumps)
        create(cluster, TOPIC, 1, 1)
        with Connection(broker) as connection:
            # The partition gets its leader, and buffers reach their sizes.
            for _ in range(20):
                burst(connection)
            dump(broker, dumps)
            for _ in range(BURSTS):
                errors = burst(connection)
                if errors:
                    raise LaneFailed("the broker answers error %d:\n%s" % (min(errors), broker.tail()))
                for name, count in dump(broker, dumps).items():
                    found[name].append(count)
    finally:
        cluster.__exit__(None)
    # The file has three decimals.
    return {name: round(sorted(counts)[BURSTS // 4] / DEPTH, 3) for name, counts in found.items()}


def compare(figures, recorded):
    grown = []
    for name, figure in figures.items():
        before = float(recorded[name])
        say("%s: %.3f (recorded: %.3f)" % (name, figure, before))
        if figure > (before + WAITS_GROWTH_MAX if name == WAITS else before * GROWTH_MAX):
            grown.append("%s grew from %.3f to %.3f" % (name, before, figure))
        elif figure < (before - WAITS_GROWTH_MAX if name == WAITS else before * RENEW_BELOW):
            say("  This fell by more than 10 %. Record the gain with `python3 tests/lanes/costs.py --write`.")
    if grown:
        raise LaneFailed("%s. If that is intended, run `python3 tests/lanes/costs.py --write`." % "; ".join(grown))


def lane():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--write", action="store_true", help="record the figures instead of comparing them")
    options = parser.parse_args()
    if not shutil.which("valgrind"):
        raise LaneSkipped("valgrind is not installed")
    here = conditions()
    if not options.write:
        with open(RECORDED) as lines:
            recorded = dict(line.rstrip("\n").split("\t") for line in lines if not line.startswith("#"))
        other = ["%s is %s, not %s" % (name, value, recorded.get(name)) for name, value in here.items() if recorded.get(name) != value]
        if other:
            raise LaneSkipped("the recorded costs are from other conditions: %s" % "; ".join(other))
    figures = measure()
    for name, figure in figures.items():
        if figure == 0:
            raise LaneFailed("Callgrind counted no %s. Does the binary have its symbols, and mimalloc as its allocator?" % name)
    if not options.write:
        return compare(figures, recorded)
    rows = "".join("%s\t%s\n" % row for row in list(here.items()) + [(name, "%.3f" % figure) for name, figure in figures.items()])
    with open(RECORDED, "w") as out:
        out.write("# The costs of a small produce request. `python3 tests/lanes/costs.py --write` writes this file.\n" + rows)
    say(rows.rstrip())


if __name__ == "__main__":
    main(lane)
