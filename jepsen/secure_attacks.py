"""The hostile frames of secure.py: what an attacker sends to each port of a broker, before and after a login.

An attacker sends one frame and waits until the broker answers or closes the connection, or for a moment. So every frame that it
counts has reached an open connection. Each frame is a real one with a mutation, or garbage, or a size without its bytes.
"""
import collections
import os
import random
import socket
import ssl
import struct
from concurrent.futures import ThreadPoolExecutor

from brokers import ROOT, LaneFailed
from secured import dial, kafka_wire
from strangers import frame, heartbeat, hello

import sasl  # `secured` has added its folder to the path

USER = "mallory"
PREFIX = "pb-" # of the topics and groups in the recorded requests; mallory may read and write them
THREADS = 8 # most of them wait: a broker delays its answer to a failed login
MOMENT = 0.15
EXTREMES = [b"\x7f\xff\xff\xff", b"\xff\xff\xff\xff", b"\x80\0\0\0", b"\0\0\0\0", b"\x7f\xff", b"\xff\xff\xff\xff\x0f", b"\xff" * 10]
ENDED = (OSError, kafka_wire.Closed, kafka_wire.TimedOut)


def request(api, version, body):
    key = kafka_wire.MESSAGES[api, "request"].key
    return kafka_wire.header(key, version, 1, USER) + kafka_wire.encode(key, version, body)


def recorded_requests():
    with open(os.path.join(ROOT, "tests", "golden", "exchanges.tsv")) as lines:
        return [bytes.fromhex(line.split("\t")[1]) for line in lines if not line.startswith("#")]


def sized(data):
    return struct.pack(">i", len(data)) + data


def abort(sock):
    """Closes with a reset, so that the attacker does not run out of ports."""
    try:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    except OSError:
        pass # a failed handshake has closed it
    sock.close()


class Attacker:
    """One thread. `brokers` have `node`, `port` (SASL in TLS), `peer_port` and `ports` with MUTUAL and HTTP."""

    def __init__(self, brokers, tls, requests, seed):
        self.brokers, self.tls, self.requests, self.dice = brokers, tls, requests, random.Random(seed)
        self.counts = collections.Counter()
        outgoing = ssl.MemoryBIO()
        try:
            tls.wrap_bio(ssl.MemoryBIO(), outgoing, server_hostname="localhost").do_handshake()
        except ssl.SSLWantReadError:
            self.client_hello = outgoing.read()

    def run(self, frames):
        while sum(self.counts[way] for way in WAYS) < frames:
            way, opened = self.dice.choices(WAYS, WEIGHTS)[0], []
            def connect(port, tls=None):
                opened.append(dial(port, tls))
                return opened[-1]
            try:
                self.way = way
                getattr(self, way)(connect, self.dice.choice(self.brokers))
            except ENDED + (sasl.Refused,):
                self.counts["unprepared"] += 1
                if self.counts["unprepared"] > 20 + frames // 20:
                    raise LaneFailed("the attacker often can't connect or log in, last for %s" % way) from None
            for connection in opened:
                abort(connection.sock)
        return self.counts

    def mutated(self, data):
        data, dice = bytearray(data), self.dice
        at, kind = dice.randrange(len(data) + 1), dice.random()
        if kind < 0.7:
            data[at:at + 1] = dice.randbytes(1)
        elif kind < 0.9:
            extreme = dice.choice(EXTREMES)
            data[at:at + len(extreme)] = extreme
        elif kind < 0.95:
            del data[at:]
        else:
            data[at:at] = dice.randbytes(dice.randrange(1, 200))
        return bytes(data)

    def kafka_frame(self):
        if self.dice.random() < 0.02:
            return struct.pack(">i", self.dice.choice([-1, 0, 500_000, 100 << 20, (1 << 31) - 1])) + bytes(100)
        return sized(self.mutated(self.dice.choice(self.requests)))

    def send(self, connection, data, is_kafka=False):
        """Whether the broker answered."""
        self.counts[self.way] += 1
        try:
            connection.sock.settimeout(MOMENT)
            connection.sock.sendall(data)
            is_answered = bool(connection.receive(MOMENT) if is_kafka else connection.sock.recv(4096))
        except ENDED + (struct.error,):
            return False
        self.counts[self.way + " answered"] += is_answered
        return is_answered

    def after_login(self, connect, broker):
        connection = sasl.login(connect(broker.port, self.tls), USER)
        for _ in range(100):
            connection.sent = connection.got = b""
            if not self.send(connection, self.kafka_frame(), is_kafka=True):
                return

    def before_login(self, connect, broker):
        self.send(connect(broker.port, self.tls), self.kafka_frame())

    def sasl_messages(self, connect, broker):
        connection, mechanism, version = connect(broker.port, self.tls), self.dice.choice(["PLAIN", *sasl.HASHES]), self.dice.randrange(2)
        if self.dice.random() < 0.2:
            return self.send(connection, sized(self.mutated(request("SaslHandshake", version, {"Mechanism": mechanism}))))
        connection.call("SaslHandshake", version, {"Mechanism": mechanism})
        messages = [sasl.plain(USER)] if mechanism == "PLAIN" else [b"n,,n=%s,r=abc,tokenauth=false" % USER.encode(), b"c=biws,r=abc,p=" + b"A" * 44]
        for message in map(self.mutated, messages):
            if not self.send(connection, sized(request("SaslAuthenticate", 2, {"AuthBytes": message}) if version else message), is_kafka=True):
                return

    def tls_garbage(self, connect, broker):
        port = self.dice.choice([broker.port, broker.peer_port, *broker.ports.values()])
        self.send(connect(port), self.dice.choice([self.mutated(self.client_hello)] * 3 + [self.dice.randbytes(300), self.kafka_frame()]))

    def tls_records(self, connect, broker):
        """Forged records after a good handshake."""
        connection = connect(self.dice.choice([broker.port, broker.peer_port]), self.tls)
        connection.sock = socket.socket(fileno=connection.sock.detach())
        self.send(connection, self.mutated(b"\x17\x03\x03\x00\x40" + self.dice.randbytes(64)))

    def no_certificate(self, connect, broker):
        if self.send(connect(broker.ports["MUTUAL"], self.tls), sized(request("ApiVersions", 0, {}))):
            raise LaneFailed("broker %d answers a client without a certificate" % broker.node)

    def controller(self, connect, broker):
        opening = hello(broker.node % len(self.brokers) + 1, broker.node)
        data = [frame(self.mutated(opening)) + frame(self.dice.randbytes(32)) * 2 + frame(heartbeat(1 << 40)), self.mutated(frame(opening)), self.kafka_frame()]
        self.send(connect(broker.peer_port, self.tls), self.dice.choice(data))

    def http(self, connect, broker):
        page = b"GET /metrics HTTP/1.1\r\nHost: localhost\r\nAuthorization: Basic YTpi\r\nContent-Length: 0\r\n\r\n"
        self.send(connect(broker.ports["HTTP"], self.tls), self.dice.choice([self.mutated(page)] * 9 + [b"GET /" + b"a" * 100_000]))


WAYS = ("after_login", "before_login", "sasl_messages", "tls_garbage", "tls_records", "no_certificate", "controller", "http")
WEIGHTS = (10, 2, 2, 3, 1, 1, 2, 1)


def attack(brokers, tls, frames, seed):
    """Sends at least this many frames, and returns the counts of each way."""
    requests = recorded_requests()
    with ThreadPoolExecutor(THREADS) as pool:
        shares = pool.map(lambda n: Attacker(brokers, tls, requests, seed * THREADS + n).run(frames / THREADS), range(THREADS))
        counts = sum(shares, collections.Counter())
    if idle := [way for way in WAYS + ("after_login answered", "sasl_messages answered", "http answered") if not counts[way]]:
        raise LaneFailed("these attacks never happened: %s" % ", ".join(idle))
    return counts
