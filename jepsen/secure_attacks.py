"""The hostile frames of secure.py: the real messages that `attacker.rs` mutates, and the ports to which it sends them."""
import base64
import json
import os
import re
import subprocess

from brokers import ROOT, LaneFailed
from secured import kafka_wire
from strangers import heartbeat, hello

import sasl  # `secured` has added its folder to the path

USER = "mallory"
PREFIX = "pb-" # of the topics and groups in the recorded requests; mallory may read and write them
WAYS = ("after_login", "decodable", "before_login", "sasl_messages", "tls_garbage", "tls_records", "no_certificate", "controller", "http")
METRICS = b"GET /metrics HTTP/1.1\r\nHost: localhost\r\nAuthorization: Basic YTpi\r\nContent-Length: 0\r\n\r\n"
READS = ("cluster", "topics?q=pb&sort=-name&limit=5", "groups", "events?since=-9000&limit=9", "topics/TOPIC/partitions",
         "topics/TOPIC/records?from=-5m&limit=9&filter=value.a%5B1%5D%3E2", "topics/TOPIC/records?from=1&partition=0&q=a")


def console_requests():
    """Requests to the console: logins, and those of a user who has logged in."""
    def http(method, path, *headers, body=""):
        lines = ["%s /api/%s HTTP/1.1" % (method, path), "Host: 127.0.0.1", "X-Ottla: 1", "Content-Type: application/json", *headers]
        return ("\r\n".join(lines) + "\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)).encode()
    login, topic = "Authorization: Basic " + base64.b64encode(("%s:%s-pw" % (USER, USER)).encode()).decode(), topics()[0]
    return [http("POST", "session", body=json.dumps({"user": USER, "password": USER + "-pw"})), http("GET", "cluster"),
            http("POST", "topics/%s/records" % topic, login, body=json.dumps({"key": "a", "value": "b", "partition": 0}))] + [
            http("GET", path.replace("TOPIC", topic), login) for path in READS]


def topics():
    """The topics of the recorded requests."""
    return sorted({name.decode() for one in recorded_requests() for name in re.findall(rb"pb-[0-9a-f]{8}-(?:pr|lo|gt|tx)", one)})


def header(api, version):
    return kafka_wire.header(kafka_wire.MESSAGES[api, "request"].key, version, 1, USER)


def request(api, version, body):
    return header(api, version) + kafka_wire.encode(kafka_wire.MESSAGES[api, "request"].key, version, body)


def recorded_requests():
    with open(os.path.join(ROOT, "tests", "golden", "exchanges.tsv")) as lines:
        return [bytes.fromhex(line.split("\t")[1]) for line in lines if not line.startswith("#")]


def exchange(mechanism, version):
    messages = [sasl.plain(USER)] if mechanism == "PLAIN" else [b"n,,n=%s,r=abc,tokenauth=false" % USER.encode(), b"c=biws,r=abc,p=" + b"A" * 44]
    return {"handshake": request("SaslHandshake", version, {"Mechanism": mechanism}), "messages": messages,
            "header": header("SaslAuthenticate", 1) if version else None}


def target(broker, other):
    """A broker has `port` (SASL in TLS), `peer_port`, and `ports` with MUTUAL, HTTP and CONSOLE."""
    return {"clients": broker.port, "controller": broker.peer_port, "mutual": broker.ports["MUTUAL"],
            "ports": [broker.port, broker.peer_port, *broker.ports.values()],
            "hellos": [hello(other.node, broker.node, klass) for klass in range(3)],
            "pages": [{"port": broker.ports["HTTP"], "request": METRICS}] * 4
                     + [{"port": broker.ports["CONSOLE"], "request": one} for one in console_requests()]}


def attacker():
    """The path of the program. ATTACKER names another build of it."""
    return os.environ.get("ATTACKER") or os.path.join(ROOT, os.environ.get("CARGO_TARGET_DIR", "target"), "debug", "examples", "attacker")


def attack(brokers, authority, frames, seed):
    """Sends at least this many frames. Returns their number, and the counts of each way."""
    plan = {"seed": seed, "frames": frames, "authority": authority, "requests": recorded_requests(), "heartbeat": heartbeat(1 << 40),
            "brokers": [target(broker, brokers[at - 1]) for at, broker in enumerate(brokers)], "api_versions": request("ApiVersions", 0, {}),
            "login": [request("SaslHandshake", 1, {"Mechanism": "PLAIN"}), request("SaslAuthenticate", 1, {"AuthBytes": sasl.plain(USER)})],
            "exchanges": [exchange(mechanism, version) for mechanism in ("PLAIN", *sasl.HASHES) for version in (0, 1)]}
    if not os.path.exists(attacker()):
        raise LaneFailed("%s is missing: run `cargo test --no-run`" % attacker())
    done = subprocess.run([attacker()], input=json.dumps(plan, default=lambda data: data.decode("latin-1")), text=True, stdout=subprocess.PIPE,
                          check=True, timeout=120 + frames / 100)
    report = json.loads(done.stdout)
    sent, counts = report["frames"], report["counts"]
    if sent < frames or sum(counts.get(way + " unprepared", 0) for way in WAYS) > 20 + frames // 20:
        raise LaneFailed("the attacker often can't connect or log in: %s" % counts)
    if "no_certificate answered" in counts:
        raise LaneFailed("a broker answers a client without a certificate")
    if idle := [way for way in WAYS + ("after_login answered", "decodable answered", "sasl_messages answered", "http answered") if way not in counts]:
        raise LaneFailed("these attacks never happened: %s" % ", ".join(idle))
    return sent, counts
