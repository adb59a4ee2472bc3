#!/usr/bin/env python3
"""Compares the coordinators of consumer groups of Ottla and Apache Kafka, in one run on one machine.

    cargo build --profile dist -p ottla && python3 tests/lanes/group_speed.py          everything; about ten minutes
    python3 tests/lanes/group_speed.py --members 10,100 --groups 500 --repeats 1   a short look

All members are connections of this one program, which sends raw requests. Both brokers have `group.initial.rebalance.delay.ms=0`
and the same heartbeat interval. Both run all the time and take turns, so that noise of the machine hits both. Cells are medians.

| row | what it measures |
|---|---|
| stable | seconds from the first request until every member has its share of the partitions in the same generation |
| failover | seconds from SIGKILL of the coordinator of all groups until they accept commits again, three brokers |
| CPU | CPU time of the broker until the group is stable |
| heartbeat | CPU time of the broker for one heartbeat of a classic member |
| memory | bytes of memory for one group with ten committed offsets: Ottla's anonymous memory; Kafka's live objects after a full collection.
Without what the same commits take when they come again: Ottla keeps the newest records of each log in memory |

Not a test: it never fails because of its figures.
"""
import argparse
import itertools
import os
import selectors
import socket
import statistics
import struct
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from brokers import ROOT, Cluster, LaneFailed, say, use_dist_binary  # noqa: E402

sys.path.insert(0, os.path.join(ROOT, "tests", "golden", "probe"))
import kafka_wire as wire  # noqa: E402

HEARTBEAT_S = 0.5
PARTITIONS = 500
SETTINGS = ["group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=50", "group.consumer.min.heartbeat.interval.ms=%d" % (HEARTBEAT_S * 1000),
            "group.consumer.heartbeat.interval.ms=%d" % (HEARTBEAT_S * 1000), "auto.create.topics.enable=true", "max.connections.per.ip=20000"]
SUBSCRIPTION = struct.pack(">hih5si", 0, 1, 5, b"speed", -1)
COMMITTERS = 32
ROUNDS = 5 # in each repeat, because a group is stable within a second
REBALANCE_IN_PROGRESS, ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID, MEMBER_ID_REQUIRED = 27, 22, 25, 79


class Member:
    """A connection that sends one request at a time. `next` gets the answer and returns the next request."""

    def __init__(self, address):
        self.socket = socket.create_connection(address, 10)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.setblocking(False)
        self.buffer, self.asked, self.due = b"", None, 0.0

    def send(self, name, version, body):
        key = wire.MESSAGES[(name, "request")].key
        frame = wire.header(key, version, 1, "speed") + wire.encode(name, version, body)
        self.asked = (name, version)
        self.socket.setblocking(True)
        self.socket.sendall(struct.pack(">i", len(frame)) + frame)
        self.socket.setblocking(False)

    def answer(self):
        """The answer, when it is complete."""
        part = self.socket.recv(1 << 20)
        if not part:
            raise LaneFailed("a broker closed the connection of a member after %s" % (self.asked,))
        self.buffer += part
        if len(self.buffer) < 4 or len(self.buffer) < 4 + struct.unpack(">i", self.buffer[:4])[0]:
            return None
        payload, self.buffer = self.buffer[8:], b""
        name, version = self.asked
        self.asked = None
        return name, wire.decode(name, version, payload)


class Classic(Member):
    """A member of the classic protocol. The leader gives each member one partition after the other."""

    def __init__(self, address, group):
        super().__init__(address)
        self.group, self.id, self.generation, self.state = group, "", -1, "joining"

    def begin(self):
        self.state = "joining"
        self.send("JoinGroup", 7, {"GroupId": self.group, "SessionTimeoutMs": 30000, "RebalanceTimeoutMs": 60000, "MemberId": self.id,
                                   "GroupInstanceId": None, "ProtocolType": "consumer",
                                   "Protocols": [{"Name": "range", "Metadata": SUBSCRIPTION}]})

    def tick(self):
        self.send("Heartbeat", 4, {"GroupId": self.group, "GenerationId": self.generation, "MemberId": self.id, "GroupInstanceId": None})

    @staticmethod
    def leave(members):
        gone = [{"MemberId": m.id, "GroupInstanceId": None, "Reason": None} for m in members]
        call(members[0].socket.getpeername(), "LeaveGroup", 5, {"GroupId": members[0].group, "Members": gone})

    def take(self, name, body):
        error = body["ErrorCode"]
        if name == "JoinGroup":
            if error == MEMBER_ID_REQUIRED:
                self.id = body["MemberId"]
                return self.begin()
            if error:
                self.id = "" if error == UNKNOWN_MEMBER_ID else self.id
                return self.begin()
            self.id, self.generation = body["MemberId"], body["GenerationId"]
            assigned = [{"MemberId": m["MemberId"], "Assignment": b"share"} for m in body["Members"]]
            return self.send("SyncGroup", 5, {"GroupId": self.group, "GenerationId": self.generation, "MemberId": self.id, "GroupInstanceId": None,
                                              "ProtocolType": "consumer", "ProtocolName": "range", "Assignments": assigned})
        if error in (REBALANCE_IN_PROGRESS, ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID):
            return self.begin()
        if error:
            raise LaneFailed("%s answered error %d" % (name, error))
        self.state = "stable"
        self.due = time.monotonic() + HEARTBEAT_S

    @staticmethod
    def are_stable(members):
        return all(m.state == "stable" for m in members) and len({m.generation for m in members}) == 1


class Consumer(Member):
    """A member of the consumer protocol (KIP-848)."""

    def __init__(self, address, group):
        super().__init__(address)
        self.group, self.id, self.epoch, self.owned = group, os.urandom(11).hex(), 0, []

    def begin(self):
        self.send("ConsumerGroupHeartbeat", 1, {"GroupId": self.group, "MemberId": self.id, "MemberEpoch": 0, "InstanceId": None, "RackId": None,
                                                "RebalanceTimeoutMs": 60000, "SubscribedTopicNames": ["speed"], "SubscribedTopicRegex": None,
                                                "ServerAssignor": None, "TopicPartitions": []})

    def tick(self, owned=None):
        self.send("ConsumerGroupHeartbeat", 1, {"GroupId": self.group, "MemberId": self.id, "MemberEpoch": self.epoch, "InstanceId": None,
                                                "RackId": None, "RebalanceTimeoutMs": -1, "SubscribedTopicNames": None,
                                                "SubscribedTopicRegex": None, "ServerAssignor": None, "TopicPartitions": owned})

    @staticmethod
    def leave(members):
        for m in members:
            m.epoch = -1
            m.tick()

    def take(self, _name, body):
        if body["ErrorCode"]:
            raise LaneFailed("a heartbeat got error %d: %s" % (body["ErrorCode"], body["ErrorMessage"]))
        self.epoch = body["MemberEpoch"]
        if body["Assignment"] is not None:
            self.owned = body["Assignment"]["TopicPartitions"]
            return self.tick(self.owned) # tells at once what it has given up and taken
        self.due = time.monotonic() + HEARTBEAT_S

    @staticmethod
    def are_stable(members):
        owned = sum(len(topic["Partitions"]) for m in members for topic in m.owned)
        return owned == PARTITIONS and len({m.epoch for m in members}) == 1


def run(members, is_over, seconds=300):
    """Lets members talk until `is_over`."""
    selector = selectors.DefaultSelector()
    for member in members:
        selector.register(member.socket, selectors.EVENT_READ, member)
        member.begin()
    end = time.monotonic() + seconds
    while not is_over():
        if time.monotonic() > end:
            raise LaneFailed("the members did not come to an end in %d s" % seconds)
        for key, _ in selector.select(0.02):
            answer = key.data.answer()
            if answer is not None:
                key.data.take(*answer)
        now = time.monotonic()
        for member in members:
            if member.asked is None and member.due <= now:
                member.tick()
    selector.close()


def call(address, name, version, body):
    connection = wire.Connection(*address)
    try:
        return connection.call(name, version, body)
    finally:
        connection.close()


def coordinator(cluster, group, seconds=300, pause=0.05):
    """Address of the group's coordinator, as soon as there is one that answers."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        for broker in cluster.brokers:
            try:
                found = call((broker.host, broker.port), "FindCoordinator", 4, {"KeyType": 0, "CoordinatorKeys": [group]})["Coordinators"][0]
                address = found["Host"], found["Port"]
                if found["ErrorCode"] == 0 and call(address, "OffsetFetch", 7, {"GroupId": group, "Topics": None, "RequireStable": False})["ErrorCode"] == 0:
                    return address
            except (OSError, wire.Closed, wire.TimedOut):
                pass
        time.sleep(pause)
    raise LaneFailed("group %s has no coordinator after %d s" % (group, seconds))


def create_topic(cluster, partitions, replicas):
    broker = cluster.brokers[0]
    topic = {"Name": "speed", "NumPartitions": partitions, "ReplicationFactor": replicas, "Assignments": [], "Configs": []}
    end = time.monotonic() + 30
    while time.monotonic() < end:
        done = call((broker.host, broker.port), "CreateTopics", 5, {"Topics": [topic], "timeoutMs": 20000})["Topics"][0]
        if done["ErrorCode"] in (0, 36):
            # Until there is a coordinator, Kafka's controller gets a request to create its topic for each question.
            coordinator(cluster, "first", pause=2)
            return
        time.sleep(0.5)
    raise LaneFailed("the topic was not created: %s" % done)


def stable(cluster, kind, count, number):
    """Seconds until a new group is stable, and the milliseconds of CPU that the broker needs."""
    group = "stable-%s-%d-%d" % (kind.__name__, count, number)
    address, pid = coordinator(cluster, group), cluster.brokers[0].process.pid
    members = [kind(address, group) for _ in range(count)]
    before, began = cpu_seconds(pid), time.monotonic()
    run(members, lambda: kind.are_stable(members))
    took, cpu = time.monotonic() - began, cpu_seconds(pid) - before
    finish(members)
    return took, 1000 * cpu


def finish(members):
    """Lets all members leave, so that the next measurement has no expiring sessions beside it."""
    settle(members)
    members[0].leave(members)
    settle(members)
    for member in members:
        member.socket.close()


def settle(members):
    """Takes the answers that are on their way."""
    for member in members:
        member.socket.setblocking(True)
        while member.asked:
            member.answer()


def cpu_seconds(pid):
    """Nanoseconds count: /proc has hundredths of seconds. The number is what clock_getcpuclockid(3) gives for a process."""
    return time.clock_gettime(~pid << 3 | 2)


def heartbeat_us(cluster, count=100, beats=40000):
    """CPU of the broker for one heartbeat, from `count` members that send at the same time. As many heartbeats come before, because
    Java compiles what it runs often."""
    address = coordinator(cluster, "beats")
    members = [Classic(address, "beats") for _ in range(count)]
    run(members, lambda: Classic.are_stable(members))
    pid = cluster.brokers[0].process.pid
    settle(members)
    requests = []
    for member in members:
        body = {"GroupId": member.group, "GenerationId": member.generation, "MemberId": member.id, "GroupInstanceId": None}
        frame = wire.header(12, 4, 1, "speed") + wire.encode("Heartbeat", 4, body)
        requests.append(struct.pack(">i", len(frame)) + frame)
    for _ in range(2):
        before = cpu_seconds(pid)
        for _ in range(beats // count):
            for member, request in zip(members, requests):
                member.socket.sendall(request)
            for member in members:
                member.socket.recv(1024)
    took = cpu_seconds(pid) - before
    finish(members)
    return took / beats * 1e6


def live_bytes(broker):
    """Memory that the broker uses: Kafka's live objects, or Ottla's anonymous memory."""
    if "kafka" in type(broker).__name__.lower():
        shown = subprocess.run(["jcmd", str(broker.process.pid), "GC.class_histogram"], capture_output=True, text=True, check=True).stdout
        return int(shown.strip().splitlines()[-1].split()[2])
    with open("/proc/%d/status" % broker.process.pid) as status:
        return next(int(line.split()[1]) * 1024 for line in status if line.startswith("RssAnon"))


def commit(connection, group, partitions=10):
    offsets = [{"PartitionIndex": p, "CommittedOffset": 1, "CommittedLeaderEpoch": -1, "CommittedMetadata": ""} for p in range(partitions)]
    body = {"GroupId": group, "GenerationIdOrMemberEpoch": -1, "MemberId": "", "GroupInstanceId": None, "Topics": [{"Name": "speed", "Partitions": offsets}]}
    return connection.call("OffsetCommit", 8, body)["Topics"][0]["Partitions"][0]["ErrorCode"]


def coordinators(cluster):
    """Address of the coordinator by partition of `__consumer_offsets`."""
    found = {}
    for n in range(2000):
        group = "home-%d" % n
        if java_partition(group) not in found:
            found[java_partition(group)] = coordinator(cluster, group)
    return found


def commit_all(homes, groups):
    """Commits offsets of all groups, each at its coordinator, over `COMMITTERS` connections: a commit waits for an fsync."""
    def some(part):
        connections = {}
        for group in part:
            address = homes[java_partition(group)]
            if address not in connections:
                connections[address] = wire.Connection(*address, timeout=60)
            error = commit(connections[address], group)
            if error:
                raise LaneFailed("a commit of %s got error %d" % (group, error))
        for connection in connections.values():
            connection.close()
    with ThreadPoolExecutor(COMMITTERS) as pool:
        list(pool.map(some, [groups[n::COMMITTERS] for n in range(COMMITTERS)]))


def java_partition(group):
    value = 0
    for letter in group:
        value = (31 * value + ord(letter)) & 0xffffffff
    return abs(value - (1 << 32) if value >> 31 else value) % 50


def memory_bytes(cluster, number, count):
    """Memory for each new group. The second commits of the same groups make no group, but as many records in the log."""
    homes = coordinators(cluster)
    commit_all(homes, ["warm-%d-%d" % (number, n) for n in range(500)])
    groups = ["memory-%d-%d" % (number, n) for n in range(count)]
    used = [live_bytes(cluster.brokers[0])]
    for _ in range(2):
        commit_all(homes, groups)
        used.append(live_bytes(cluster.brokers[0]))
    say("%d groups: %d, %d, %d bytes" % (count, *used))
    return ((used[1] - used[0]) - (used[2] - used[1])) / count


def failover(cluster, count):
    """Seconds until one group of each partition that the killed broker led accepts commits again. It led those of all groups."""
    homes = coordinators(cluster)
    ports = [port for _, port in homes.values()]
    victim = max(cluster.brokers, key=lambda broker: ports.count(broker.port))
    names = ("failover-%d" % n for n in itertools.count())
    groups = list(itertools.islice((name for name in names if homes[java_partition(name)][1] == victim.port), count))
    commit_all(homes, groups)
    first = {java_partition(group): group for group in groups}
    victim.kill()
    began = time.monotonic()
    survivors = type("Survivors", (), {"brokers": [b for b in cluster.brokers if b is not victim]})
    for group in first.values():
        while True:
            address = coordinator(survivors, group)
            try:
                connection = wire.Connection(*address)
                error = commit(connection, group)
                connection.close()
                if error == 0:
                    break
            except (OSError, wire.Closed, wire.TimedOut):
                pass
            time.sleep(0.02)
    return time.monotonic() - began


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--members", default="10,100,500")
    parser.add_argument("--groups", type=int, default=10000, help="for failover and memory")
    parser.add_argument("--repeats", type=int, default=3)
    parser.add_argument("--no-failover", action="store_true")
    args = parser.parse_args()
    use_dist_binary()
    from kafka import Kafka
    systems = {"ottla": Cluster, "kafka": Kafka}
    rows = {}

    def note(row, system, value):
        rows.setdefault(row, {}).setdefault(system, []).append(value)
        say("%-28s %-6s %.3f" % (row, system, value))

    with Cluster(1, SETTINGS) as ours, Kafka(1, SETTINGS) as theirs:
        clusters = {"ottla": ours, "kafka": theirs}
        for cluster in clusters.values():
            create_topic(cluster, PARTITIONS, 1)
        sizes = [int(count) for count in args.members.split(",")]
        # The first repeat warms up: Java compiles what it runs often.
        for repeat in range(-1, args.repeats):
            for count, kind, number, system in itertools.product(sizes, (Classic, Consumer), range(ROUNDS), systems):
                took, cpu = stable(clusters[system], kind, count, repeat * ROUNDS + number)
                if repeat >= 0:
                    row = "%s %d members" % (kind.__name__.lower(), count)
                    note("stable, %s, s" % row, system, took)
                    note("CPU, %s, ms" % row, system, cpu)
        for repeat in range(args.repeats):
            for system, cluster in clusters.items():
                note("heartbeat, us CPU", system, heartbeat_us(cluster))
            for system, cluster in clusters.items():
                note("memory per group, bytes", system, memory_bytes(cluster, repeat, args.groups))
    for _ in range(0 if args.no_failover else args.repeats):
        for system, start in systems.items():
            with start(3, SETTINGS) as cluster:
                create_topic(cluster, 10, 3)
                note("failover of %d groups, s" % args.groups, system, failover(cluster, args.groups))
    print("| row | Ottla | Kafka | Kafka / Ottla |\n|---|---|---|---|")
    for row, values in rows.items():
        ours, theirs = (statistics.median(values[system]) for system in systems)
        print("| %s | %.3f | %.3f | %.2f |" % (row, ours, theirs, theirs / ours if ours else float("inf")))


if __name__ == "__main__":
    main()
