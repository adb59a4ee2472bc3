"""The rule of README.md: what each producer writes, and the digest of what a consumer read."""
import hashlib
import itertools
import os
import struct
import sys
from collections import namedtuple

PARTITIONS = 3
RECORDS = 1000
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")

# timestamp: milliseconds; key and value: bytes or None; headers: list of (bytes, bytes or None)
Record = namedtuple("Record", "partition timestamp key value headers")


def record(client, codec, n, time=0, without=()):
    key = (None, b"", b"%s-%d" % (client.encode(), n), bytes((0, 255, n >> 8 & 255, n & 255)))[n % 4]
    if n % 7 == 0:
        value = b"" if key is None and "null-null" in without else None
    elif n % 7 == 1:
        value = b""
    elif n % 7 == 2:
        value = b"%s %s %d" % (client.encode(), codec.encode(), n)
    else:
        value = bytes((31 * n + i * i + (i >> 8)) & 255 for i in range(100000 if n % 1000 == 999 else 37 * n % 300))
    if key is None and value == b"" and "null-empty" in without:
        value = None
    return Record(n % PARTITIONS, time + n, key, value, headers(client, codec, n, without))


def headers(client, codec, n, without):
    if n % 5 == 1:
        return [(b"client", client.encode())]
    if n % 5 == 2 and "repeated" not in without:
        return [(b"h", b"1"), (b"h", b""), (b"h", b"2")]
    if n % 5 == 3 and "null-header" not in without:
        return [(b"null", None), (b"after", b"x")]
    if n % 5 == 4:
        return [(b"h\xff" if codec == "raw" else "ключ".encode(), b"\xff" if "zero" in without else b"\0\xff")]
    return []


def runs(client, codec, time=0, without=()):
    """The records of a codec as they are written by who gives all records of a run the same headers: for each run its records."""
    def key(r):
        return r.headers, r.value is None, r.value is None and r.key == b""
    records = [record(client, codec, n, time, without) for n in range(RECORDS)]
    return [list(run) for _, run in itertools.groupby(sorted(records, key=key), key)]


def sequence(client, codec, time=0, without=()):
    """The records of a codec in the order in which they are written."""
    if "own-headers" in without:
        return list(itertools.chain(*runs(client, codec, time, without)))
    return [record(client, codec, n, time, without) for n in range(RECORDS)]


class Digest:
    """What a consumer prints of one partition."""

    def __init__(self):
        self.sha = hashlib.sha256()
        self.count = 0

    def add(self, offset, timestamp, key, value, headers):
        self.count += 1
        self.sha.update(struct.pack(">qq", offset, timestamp) + sized(key) + sized(value) + struct.pack(">i", len(headers))
                        + b"".join(sized(name) + sized(value) for name, value in headers))

    def line(self, topic, partition):
        return "%s %d %d %s" % (topic, partition, self.count, self.sha.hexdigest())


class Reading:
    """The records that all members of a group have read. `ends`: (topic, partition) -> end offset when the group starts."""

    def __init__(self, ends):
        self.digests = {partition: Digest() for partition in ends}
        self.records = self.left = sum(ends.values())
        self.members, self.again = [0, 0, 0], 0

    def add(self, member, partition, offset, *rest):
        digest = self.digests[partition]
        if offset > digest.count:
            sys.exit("member %d read offset %d of %s-%d, but no member has read offset %d" % ((member, offset) + partition + (digest.count,)))
        if offset < digest.count:
            self.again += 1
            return
        digest.add(offset, *rest)
        self.left -= 1
        self.members[member] += 1

    def is_read(self, quarters):
        return 4 * (self.records - self.left) >= quarters * self.records

    def by(self, join):
        """Reads everything as README.md has it below "The group". `join(n)` returns member n, which can `read`, `pause` and `leave`."""
        one = join(0)
        while not self.is_read(quarters=1):
            one.read()
        one.pause()
        two = join(1)
        while not self.members[1]:
            one.read()
            two.read()
        one.leave()
        while not self.is_read(quarters=3):
            two.read()
        two.leave()
        three = join(2)
        while self.left:
            three.read()
        three.leave()
        for partition, digest in self.digests.items():
            print(digest.line(*partition))
        print("members", *self.members, self.again)


def sized(data):
    return b"\xff\xff\xff\xff" if data is None else struct.pack(">i", len(data)) + data


# ---- what the lane expects ---------------------------------------------------------------------------------------------------------

def blurred(r, views):
    """A record as a client sees it that can't tell some apart."""
    key, value, headers = r.key, r.value, list(r.headers)
    if "empty-is-null" in views:
        key, value, headers = key or None, value or None, [(name, v or None) for name, v in headers]
    if "names-replaced" in views:
        headers = [(name.decode(errors="replace").encode(), v) for name, v in headers]
    if "header-zero" in views:
        headers = [(name, v and v.split(b"\0")[0]) for name, v in headers]
    if "header-map" in views:
        headers = sorted(dict(headers).items())
    return key, value, headers


def blurred_digests(topic, partitions, views):
    """The lines that a consumer prints of the records of each partition."""
    lines = []
    for p, records in enumerate(partitions):
        digest = Digest()
        for offset, r in enumerate(records):
            digest.add(offset, r.timestamp, *blurred(r, views))
        lines.append(digest.line(topic, p))
    return lines


def librdkafka_login(environment=os.environ):
    """The settings of librdkafka for the README's section "TLS and logins"; none without `CLIENT_CA`."""
    if "CLIENT_CA" not in environment:
        return {}
    return {"security.protocol": "SASL_SSL", "ssl.ca.location": environment["CLIENT_CA"], "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.username": environment["CLIENT_USER"], "sasl.password": environment["CLIENT_PASSWORD"]}
