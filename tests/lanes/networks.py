"""Gives each container of a lane a network of its own: network namespaces, joined by a bridge.

`Networks` moves the calling process into a new namespace with a bridge, and creates one more namespace for each broker, connected
to the bridge by a veth pair. The calling process and its children reach the brokers at `address(n)`; only the brokers run in
their own namespaces. The namespaces have no names on the machine and no route to it. The kernel deletes a namespace with its last
process and file handle, so there is nothing to clean up, however the lane ends.

Needs root (CAP_SYS_ADMIN and CAP_NET_ADMIN) and `ip`. Python's standard library only.
"""
import ctypes
import os
import subprocess

from brokers import LIBC, LaneFailed

NEW_NETWORK = 0x40000000  # CLONE_NEWNET of <sched.h>
SUBNET = "10.99.0."
BRIDGE = SUBNET + "254"


def _check(result, what):
    if result != 0:
        raise LaneFailed("%s: %s" % (what, os.strerror(ctypes.get_errno())))


def _new_namespace():
    """Moves this process into a new network namespace and returns a handle on it."""
    _check(LIBC.unshare(NEW_NETWORK), "can't create a network namespace")
    return os.open("/proc/self/ns/net", os.O_RDONLY | os.O_CLOEXEC)


class Networks:
    """The bridge and one namespace for each broker 1..count."""

    def make(self, count):
        self.bridge = _new_namespace()
        self.handles = {n: _new_namespace() for n in range(1, count + 1)}
        self.enter(self.bridge)
        self.ip("link", "set", "lo", "up")
        self.ip("link", "add", "bridge", "type", "bridge")
        self.ip("addr", "add", BRIDGE + "/24", "dev", "bridge")
        self.ip("link", "set", "bridge", "up")
        for n in self.handles:
            self.ip("link", "add", self.port(n), "type", "veth", "peer", "name", "wire")
            self.ip("link", "set", "wire", "netns", "/proc/%d/fd/%d" % (os.getpid(), self.handles[n]))
            self.ip("link", "set", self.port(n), "master", "bridge", "up")
            self.ip("link", "set", "lo", "up", inside=n)
            self.ip("addr", "add", self.address(n) + "/24", "dev", "wire", inside=n)
            self.ip("link", "set", "wire", "up", inside=n)

    @staticmethod
    def port(n):
        """The bridge's end of the cable to broker n."""
        return "broker%d" % n

    @staticmethod
    def address(n):
        return SUBNET + str(n)

    @staticmethod
    def enter(handle):
        _check(LIBC.setns(handle, NEW_NETWORK), "can't enter a network namespace")

    def into(self, n):
        """For `preexec_fn`: moves a child process into the network of broker n."""
        return lambda: self.enter(self.handles[n])

    def run(self, command, inside=None):
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              preexec_fn=None if inside is None else self.into(inside))
        if done.returncode != 0:
            raise LaneFailed("`%s` failed: %s" % (" ".join(command), done.stdout.strip()))

    def ip(self, *words, inside=None):
        self.run(["ip"] + list(words), inside)
