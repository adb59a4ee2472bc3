"""Runs one command, and ends every process that the command has started.

    keeper.py [--idle] [--own-network] [--caller PID] -- COMMAND...

The processes end when the command does, on SIGTERM, and on Linux also when the caller dies. The keeper waits for all of them, so
its own CPU time includes theirs. Knows nothing of lanes.
"""
import argparse
import contextlib
import ctypes
import fcntl
import os
import signal
import socket
import struct
import sys
import time
from pathlib import Path

PR_SET_PDEATHSIG, PR_SET_CHILD_SUBREAPER = 1, 36
CLONE_NEWNET = 0x4000_0000
SIOCSIFFLAGS, IFF_UP = 0x8914, 1
# After SIGINT, a lane has so long to stop its brokers and to release its mounts.
GRACE_SECONDS = 10


def enter_own_network(libc: ctypes.CDLL) -> None:
    if sys.platform != "linux" or libc.unshare(CLONE_NEWNET) != 0:
        sys.exit("a network namespace needs Linux and root")
    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))


def children() -> list[int]:
    """On Linux, a process of the command becomes our child when its parent ends."""
    found = []
    for path in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError, IndexError):
            if int((path / "stat").read_bytes().rpartition(b")")[2].split()[1]) == os.getpid():
                found.append(int(path.name))
    return found


def reap(statuses: dict[int, int]) -> bool:
    """Notes the status of each child that has ended. Returns whether a child is left."""
    try:
        while (ended := os.waitpid(-1, os.WNOHANG))[0]:
            statuses.setdefault(ended[0], os.waitstatus_to_exitcode(ended[1]))
    except ChildProcessError:
        return False
    return True


def signal_group(leader: int, number: int) -> None:
    with contextlib.suppress(OSError):
        os.killpg(leader, number)


def keep(command: list[str]) -> int:
    stops: list[int] = []
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda received, _: stops.append(received))
    # A group, but no session: Linux shares the processors equally among sessions, whatever their nice values are.
    leader = os.posix_spawnp(command[0], command, os.environ, setpgroup=0, setsigdef=(signal.SIGPIPE, signal.SIGXFSZ))
    statuses: dict[int, int] = {}
    while reap(statuses) and leader not in statuses and not stops:
        time.sleep(0.1)
    if stops:
        signal_group(leader, signal.SIGINT)
        deadline = time.monotonic() + GRACE_SECONDS
        while reap(statuses) and time.monotonic() < deadline:
            time.sleep(0.1)
    signal_group(leader, signal.SIGKILL)
    # A process that waits for a disk may not end at all.
    deadline = time.monotonic() + GRACE_SECONDS
    while reap(statuses) and time.monotonic() < deadline:
        for child in children():
            with contextlib.suppress(OSError):
                os.kill(child, signal.SIGKILL)
        time.sleep(0.02)
    return 0 if statuses.get(leader) == 0 and not stops else 1


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--idle", action="store_true", help="with the lowest priority")
    parser.add_argument("--own-network", action="store_true", help="in a network namespace that has only loopback")
    parser.add_argument("--caller", type=int, help="start nothing if this process is no longer the parent")
    parser.add_argument("command", nargs="+")
    options = parser.parse_args()
    libc = ctypes.CDLL(None)
    if sys.platform == "linux":
        libc.prctl(PR_SET_PDEATHSIG, signal.SIGTERM)
        libc.prctl(PR_SET_CHILD_SUBREAPER, 1)
    if options.caller not in (None, os.getppid()):
        return 1
    if options.own_network:
        enter_own_network(libc)
    if options.idle:
        os.nice(19)
    return keep(options.command)


if __name__ == "__main__":
    sys.exit(main())
