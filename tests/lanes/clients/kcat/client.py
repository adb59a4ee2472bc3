"""kcat under the rule of ../README.md.

When it produces, a run of kcat has one partition, one codec and one set of headers; with -Z an empty value and an empty key are null, then -k '' makes the
key empty. So each partition is written by one run after the other, which is the order that the rule has for it.
"""
import os
import select
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from time import sleep

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), up) for up in ("..", "../..")]
from brokers import with_parent
from rule import PARTITIONS, Reading, runs

AFTER_KEY, AFTER_RECORD = b"<end of the key>", b"<end of the record>"


def line(r):
    """A record as kcat takes it from standard input; without the delimiter of keys it has a null one."""
    assert not any(end in (r.key or b"") + (r.value or b"") for end in (AFTER_KEY, AFTER_RECORD)), "a delimiter in the data"
    is_plain = r.key is None and r.value is not None
    return (b"" if is_plain else (r.key or b"") + AFTER_KEY) + (r.value or b"") + AFTER_RECORD


def run(bootstrap, topic, partition, codec, records):
    """Writes records which may be one run's, and returns when all are acknowledged."""
    argv = ["kcat", "-P", "-q", "-b", bootstrap, "-t", topic, "-p", str(partition), "-z", "none" if codec == "raw" else codec,
            "-X", "enable.idempotence=true", "-K", AFTER_KEY, "-D", AFTER_RECORD]
    for name, value in records[0].headers:
        argv += ["-H", name + b"=" + value]
    if records[0].value is None:
        argv += ["-Z"]
        if records[0].key == b"":
            argv += ["-k", ""]
    out = subprocess.run(argv, input=b"".join(line(r) for r in records), stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    if out.returncode != 0:
        sys.exit("kcat: status %d; %s" % (out.returncode, out.stdout.decode(errors="replace")))


def produce(bootstrap, topic, client, codecs, time, without):
    def write(partition):
        for codec in codecs:
            for records in runs(client, codec, time, without):
                records = [r for r in records if r.partition == partition]
                if records:
                    run(bootstrap, topic, partition, codec, records)
    with ThreadPoolExecutor(PARTITIONS) as pool:
        list(pool.map(write, range(PARTITIONS)))


FORMAT = "%t %p %o %T %K %S\n%k\n%s\n%h\n"


class InOrder(Reading):
    """Members print to pipes, so the first records of a partition's next owner may come before the last ones of the old owner."""

    def __init__(self, ends):
        super().__init__(ends)
        self.early = {partition: {} for partition in ends}

    def add(self, member, partition, offset, *rest):
        if member == 2: # The others have ended, so a gap stays one.
            return super().add(member, partition, offset, *rest)
        early = self.early[partition]
        if offset in early:
            self.again += 1
        early[offset] = member, rest
        while offset in early and offset <= self.digests[partition].count:
            member, rest = early.pop(offset)
            super().add(member, partition, offset, *rest)
            offset += 1


class Member:
    def __init__(self, number, bootstrap, group, topics, reading):
        self.number, self.reading, self.text, self.is_paused = number, reading, b"", False
        argv = ["kcat", "-u", "-b", bootstrap, "-f", FORMAT, "-X", "auto.offset.reset=earliest", "-X", "heartbeat.interval.ms=500", "-G", group]
        self.log = tempfile.TemporaryFile()
        self.output, self.inlet = os.pipe()
        self.process = subprocess.Popen(argv + topics, stdin=subprocess.DEVNULL, stdout=self.inlet, stderr=self.log, preexec_fn=with_parent())

    def said(self):
        """Its standard error so far."""
        return os.pread(self.log.fileno(), 1 << 24, 0).decode(errors="replace")

    def has_all_partitions(self):
        """kcat prints a line for each rebalance, with `TOPIC [PARTITION]` for each partition that it gets or loses."""
        rebalances = [line for line in self.said().splitlines() if " rebalanced " in line] or [""]
        return rebalances[-1].partition(": assigned: ")[2].count("[") == len(self.reading.digests)

    def has_read_all(self) -> bool:
        """Whether kcat has reached the end of each partition that its last rebalance gave it."""
        rebalance, _, later = self.said().rpartition(" rebalanced ")[2].partition("\n")
        assigned = rebalance.partition(": assigned: ")[2]
        return bool(assigned) and all("Reached end of topic " + partition in later for partition in assigned.split(", "))

    def settle(self) -> None:
        """Waits until kcat takes no further record: its pipe is full, or there is none."""
        while select.select([], [self.inlet], [], 0)[1] and not self.has_read_all() and self.process.poll() is None:
            sleep(0.05)
        sleep(0.3) # A pipe counts as full while its last page has room.

    def read(self):
        """Waits a moment for output. Returns False at its end."""
        if self.is_paused:
            sleep(0.2)
        is_running = self.process.poll() is None
        if not select.select([self.output], [], [], 0.1)[0]:
            return is_running
        new = os.read(self.output, 4096 if self.is_paused else 1 << 16)
        self.text += new
        self.text = self.text[self.records():]
        return True

    def records(self):
        """Takes the complete records of the text and returns where the next one begins."""
        at = 0
        while (end := self.text.find(b"\n", at)) >= 0:
            topic, partition, offset, timestamp, *sizes = self.text[at:end].split()
            parts = []
            for size in map(int, sizes):
                parts.append(None if size < 0 else self.text[end + 1:end + 1 + size])
                end += 1 + max(size, 0)
            last = self.text.find(b"\n", end + 1)
            if last < 0:
                break
            headers = [h.partition(b"=")[::2] for h in self.text[end + 1:last].split(b",") if h]
            headers = [(name, None if value == b"NULL" else value) for name, value in headers]
            self.reading.add(self.number, (topic.decode(), int(partition)), int(offset), int(timestamp), *parts, headers)
            at = last + 1
        return at

    def pause(self):
        """kcat can't pause, and it takes part in no rebalance while its pipe is full. So the lane takes only a page of its output now and
        then. At full speed it would read all records before the next member has joined."""
        self.is_paused = True

    def leave(self):
        # If the signal comes during a poll, kcat commits that record and does not print it. So it first fills its pipe and waits there.
        self.settle()
        # If librdkafka 2.0 is closed during a rebalance, it leaves the group first and commits afterwards, which every broker refuses.
        # So the second member completes the rebalance that the first one has caused by leaving.
        if self.number == 1 and not self.has_all_partitions():
            self.pause()
            while not self.has_all_partitions() and self.read():
                pass
            self.settle()
        self.process.terminate()
        self.is_paused = False
        while self.read():
            pass
        if self.process.wait() != 0:
            sys.exit("kcat: status %d; %s" % (self.process.returncode, self.said()[-2000:]))


def consume(bootstrap, group, topics):
    asked = ["%s:%d:-1" % (topic, p) for topic in topics for p in range(PARTITIONS)]
    out = subprocess.run(["kcat", "-Q", "-b", bootstrap] + [word for one in asked for word in ("-t", one)], stdout=subprocess.PIPE, text=True, check=True)
    ends = {}
    for line in out.stdout.splitlines():  # TOPIC [PARTITION] offset END
        topic, partition, _, end = line.split()
        ends[topic, int(partition.strip("[]"))] = int(end)
    reading = InOrder(ends)
    reading.by(lambda number: Member(number, bootstrap, group, topics, reading))


if sys.argv[1] == "produce":
    bootstrap, topic, client, codecs, time, without = sys.argv[2:]
    produce(bootstrap, topic, client, codecs.split(","), int(time), without.split(","))
else:
    consume(sys.argv[2], sys.argv[3], sys.argv[5:])
