"""Runs the image's files as a container engine would, for the lane `packages`.

A container has its own network, process ids and host name, a read-only root, the user of the Dockerfile and no capabilities.
Unlike an engine, this sets no seccomp filter and no cgroup. The caller must be process 1 of its own namespaces: its end removes
all processes and mounts.
"""
import json
import os
import signal
import socket
import subprocess
import sys
import threading
import time

from brokers import ROOT, LaneFailed, LaneSkipped
from networks import Networks

DEPLOY = os.path.join(ROOT, "bin", "deploy")
CONFINE = [sys.executable, "-S", "-I", os.path.join(ROOT, "tests", "lanes", "confine.py")]
# The end of the line that the image prints when its broker serves clients.
SERVING = "Kafka Server started"


def expect(fact, text):
    if not fact:
        raise LaneFailed(text)


def call(*command, feed=None, fails=False, seconds=180):
    """Runs a command, and returns its standard output; both outputs if it must fail."""
    try:
        done = subprocess.run(command, input=feed or "", capture_output=True, text=True, timeout=seconds)
    except subprocess.TimeoutExpired as late:
        raise LaneFailed(f"{' '.join(command)[-300:]} takes more than {seconds} s: {late.stderr}") from None
    expect((done.returncode != 0) == fails, f"{' '.join(command)[-300:]} ended with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout + done.stderr if fails else done.stdout


def wait_for(text, fact, seconds=90):
    """Waits until `fact` returns something true, and returns that. `text` may be a function."""
    end = time.monotonic() + seconds
    while not (found := fact()):
        if time.monotonic() >= end:
            raise LaneFailed(f"after {seconds} s, the lane still waits for {text() if callable(text) else text}")
        time.sleep(0.05)
    return found


def write(path, text, mode=0o644):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w") as file:
        file.write(text)
    os.chmod(path, mode)
    return path


def read(path):
    with open(path, errors="replace") as file:
        return file.read()


def overlay(lower, folder):
    """Mounts a copy of `lower` whose changes stay in memory, and returns its path."""
    os.makedirs(folder)
    try:
        call("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", folder)
        for name in ("changes", "scratch", "merged"):
            os.mkdir(f"{folder}/{name}")
        call("mount", "-t", "overlay", "-o", f"lowerdir={lower},upperdir={folder}/changes,workdir={folder}/scratch", "overlay", f"{folder}/merged")
    except LaneFailed as error:
        raise LaneSkipped(str(error)) from error
    return f"{folder}/merged"


def bind(source, target):
    if os.path.isdir(source):
        os.makedirs(target, exist_ok=True)
    elif not os.path.exists(target):
        write(target, "")
    call("mount", "--bind", source, target)


class Image:
    """The files of `image/assemble`, and the instructions of the Dockerfile's last stage."""

    def __init__(self, files):
        stage = read(f"{DEPLOY}/Dockerfile").split("\nFROM ")[-1].splitlines()[1:]
        told = dict(line.split(" ", 1) for line in stage if line and not line.startswith("#"))
        expect(set(told) == {"LABEL", "COPY", "ENV", "USER", "WORKDIR", "VOLUME", "EXPOSE", "HEALTHCHECK", "CMD"},
               f"the lane does not know all instructions of the Dockerfile: {sorted(told)}")
        self.files, self.folder, self.volume = files, told["WORKDIR"], told["VOLUME"]
        self.environment = dict(pair.split("=") for pair in told["ENV"].split())
        self.user, self.group = map(int, told["USER"].split(":"))
        self.command, self.health = json.loads(told["CMD"]), json.loads(told["HEALTHCHECK"].split(" CMD ")[1])


class Engine(Networks):
    """The image, a network for each of `count` containers, their names, volumes and published ports."""

    def __init__(self, folder, files, count):
        self.folder, self.image, self.lock = folder, Image(files), threading.Lock()
        self.names, self.published, self.used = {}, {}, 0
        self.hosts = write(f"{folder}/hosts", "")
        try:
            self.make(count)
        except LaneFailed as error:
            raise LaneSkipped(str(error)) from error

    def attach(self, names):
        """Gives these names a network that no container has had, and returns its number."""
        with self.lock:
            self.used += 1
            expect(self.used in self.handles, "the lane has started more containers than it has networks")
            self.names.update({name: self.address(self.used) for name in names})
            # Running containers must never see an empty file.
            with open(self.hosts, "r+") as hosts:
                hosts.write("".join(f"{address:15} {name}\n" for name, address in {"localhost": "127.0.0.1", **self.names}.items()))
            return self.used

    def volume(self, name, target):
        """A folder that outlasts containers. A new one has the owner of the folder that it covers."""
        path = f"{self.folder}/volumes/{name}"
        if not os.path.exists(path):
            covered = os.stat(self.image.files + target)
            os.makedirs(path)
            os.chown(path, covered.st_uid, covered.st_gid)
        return path

    def publish(self, port, container, inner, host="127.0.0.1"):
        """Passes connections to `port` on to the container."""
        is_new = port not in self.published
        self.published[port] = (container.address, inner)
        if is_new:
            threading.Thread(target=self.accept, args=(socket.create_server((host, port)), port), daemon=True).start()

    def accept(self, server, port):
        while True:
            outer = server.accept()[0]
            inner = socket.socket()
            if inner.connect_ex(self.published[port]) != 0:
                outer.close()
                inner.close()
                continue
            for ends in ((outer, inner), (inner, outer)):
                ends[0].setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=copy, args=ends, daemon=True).start()


def copy(source, sink):
    try:
        while data := source.recv(1 << 18):
            sink.sendall(data)
    except OSError:
        pass
    try:
        sink.shutdown(socket.SHUT_RDWR)
    except OSError:
        pass


class Container:
    """One container. `mounts` maps paths inside it to files and folders of the machine. `root` is "ro" or "rw"."""

    def __init__(self, engine, name, environment, command=None, mounts=None, aliases=(), root="ro", is_root=False):
        self.engine, self.name, image = engine, name, engine.image
        self.user, self.group = (0, 0) if is_root else (image.user, image.group)
        self.network = engine.attach([name, *aliases])
        self.address, own = engine.address(self.network), f"{name}-{self.network}"
        self.environment = {**image.environment, "HOSTNAME": name, **environment}
        self.command, self.log_file = command or image.command, f"{engine.folder}/{own}.log"
        self.root = overlay(image.files, f"{engine.folder}/{own}")
        devices = {f"/dev/{device}": f"/dev/{device}" for device in ("null", "urandom")}
        for target, source in {image.volume: engine.volume(own, image.volume), "/etc/hosts": engine.hosts, **devices, **(mounts or {})}.items():
            bind(source, self.root + target)
        if root == "ro":
            call("mount", "-o", "remount,bind,ro", self.root)
        self.start()

    def start(self):
        network = "--net=/proc/%d/fd/%d" % (os.getpid(), self.engine.handles[self.network])
        spaces = ["nsenter", network, "unshare", "--uts", "--pid", "--fork", f"--mount-proc={self.root}/proc"]
        with open(self.log_file, "w") as log:
            self.process = subprocess.Popen(spaces + self.confined(self.command, self.name), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        wait_for(f"the first process of {self.name}", lambda: children(self.process.pid) or self.process.poll() is not None)
        self.pid = (children(self.process.pid) or [None])[0]

    def confined(self, command, hostname=None):
        image = self.engine.image
        return CONFINE + [json.dumps({"root": self.root, "hostname": hostname, "user": self.user, "group": self.group,
                                      "folder": image.folder, "environment": self.environment, "command": command})]

    def entering(self, *command):
        """The command line of `docker exec`."""
        return ["nsenter", "--target", str(self.pid), "--net", "--uts", "--pid", "--mount"] + self.confined(command)

    def run(self, line, **how):
        return call(*self.entering("bash", "-c", line), **how)

    def is_healthy(self):
        return subprocess.run(self.entering(*self.engine.image.health), capture_output=True).returncode == 0

    def log(self):
        return read(self.log_file)

    def wait_log(self, phrase=SERVING):
        wait_for(lambda: f"{phrase!r} in the log of {self.name}:\n{self.log()[-3000:]}", lambda: phrase in self.log() or self.process.poll() is not None)
        expect(phrase in self.log(), f"{self.name} ended with {self.process.returncode}:\n{self.log()[-3000:]}")

    def processes(self):
        """The fields of /proc/PID/status, for process 1 and all below it."""
        found, pids = [], [self.pid]
        for pid in pids:
            try:
                found.append(dict(line.split(":\t", 1) for line in read(f"/proc/{pid}/status").splitlines() if ":\t" in line))
            except OSError:
                continue
            pids += children(pid)
        return found

    def stop(self, number=signal.SIGTERM):
        """Sends the signal to process 1, and returns the exit code."""
        if self.process.poll() is None:
            os.kill(self.pid, number)
        wait_for(lambda: f"the end of {self.name}:\n{self.log()[-3000:]}", lambda: self.process.poll() is not None, 40)
        return self.process.returncode


def children(pid):
    """Not every kernel has /proc/PID/task/TID/children."""
    found = []
    for entry in filter(str.isdigit, os.listdir("/proc")):
        try:
            if int(read(f"/proc/{entry}/stat").rsplit(")", 1)[1].split()[1]) == pid:
                found.append(int(entry))
        except (OSError, IndexError):
            continue
    return found
