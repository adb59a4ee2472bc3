"""A minimal Kafka client, for lanes that must decide themselves when each request is sent. It never retries and never waits between
requests. It knows Produce v9 with one record and ListOffsets v1, without TLS or logins."""
import socket
import struct
import time


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def compact(data):
    return varint(len(data) + 1) + data


def framed(key, version, body):
    request = struct.pack(">hhih", key, version, 0, 4) + b"lane" + body
    return struct.pack(">i", len(request)) + request


def produce_request(topic, acks, value):
    """One record for partition 0."""
    record = b"\0\0\0\1" + varint(2 * len(value)) + value + b"\0"
    now = int(time.time() * 1000)
    checked = struct.pack(">hiqqqhii", 0, 0, now, now, -1, -1, -1, 1) + varint(2 * len(record)) + record
    batch = struct.pack(">qiibI", 0, 9 + len(checked), -1, 2, crc32c(checked)) + checked
    partitions = b"\2" + struct.pack(">i", 0) + compact(batch) + b"\0"
    return framed(0, 9, b"\0\0" + struct.pack(">hi", acks, 30000) + b"\2" + compact(topic.encode()) + partitions + b"\0\0")


def produce_error(answer, topic):
    return struct.unpack_from(">h", answer, 6 + len(compact(topic.encode())) + 5)[0]


class Connection:
    """A connection to a broker of `brokers.py`, as a context. Its methods raise OSError when the connection breaks."""

    def __init__(self, broker):
        self.socket = socket.create_connection((broker.host, broker.port), 120)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.incoming = self.socket.makefile("rb")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.incoming.close()
        self.socket.close()

    def ask(self, request, times=1):
        """Sends the request so many times in one write, and returns all answers."""
        self.socket.sendall(request * times)
        return [self.read(int.from_bytes(self.read(4), "big")) for _ in range(times)]

    def read(self, size):
        data = self.incoming.read(size)
        if len(data) < size:
            raise ConnectionError("the broker closed the connection")
        return data

    def log_ends(self, topic, partitions):
        """The end offset of each of these partitions that the broker leads."""
        body = struct.pack(">iih", -1, 1, len(topic)) + topic.encode() + struct.pack(">i", len(partitions))
        answer, = self.ask(framed(2, 1, body + b"".join(struct.pack(">iq", partition, -1) for partition in partitions)))
        return {partition: offset for partition, error, _, offset in struct.iter_unpack(">ihqq", answer[14 + len(topic):]) if error == 0}
