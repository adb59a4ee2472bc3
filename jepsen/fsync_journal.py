#!/usr/bin/env python3
"""Does to a broker's journal what `fsync.py` does to a segment. Every acknowledged record must still be there.

    fsync_journal.py

The disk fails under the segments at a checkpoint, or under the journal. The broker restarts on the same page cache, and then the
power fails while a producer writes to all partitions. The disk has the broker's second data folder, so that no write of the
metadata can meet the fault first. Needs what `fsync.py` needs.
"""
import fcntl
import re
import struct
import subprocess
import threading
import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

from fsync import BLOCK, Volume, run, try_run
from brokers import Broker, Cluster, LaneFailed, binary, main, say  # fsync.py knows where it is
from secured import dial, kafka_wire

TOPIC = "spread"
FIBMAP, LOOP_SET_STATUS64, LOOP_GET_STATUS64 = 1, 0x4C04, 0x4C05
REQUESTS_MAX, ATTEMPTS = 3000, 3


class Trial:
    """A broker whose partitions are all on the volume, and the records that it has acknowledged."""

    def __init__(self, broker: Broker, volume: Volume, partitions: int) -> None:
        self.broker, self.volume, self.partitions = broker, volume, range(partitions)
        self.journal = Path(volume.mount_point, "ottla-journal")
        self.acknowledged: dict[tuple[int, int], bytes] = {}
        self.requests = 0
        self.log_start = 0

    def ottla(self, words: str) -> None:
        subprocess.run([binary(), *words.split(), "--bootstrap-server", f"127.0.0.1:{self.broker.port}"], check=True, capture_output=True)

    def log(self) -> str:
        """The lines since the last start."""
        return Path(self.broker.log).read_bytes()[self.log_start:].decode()

    def restart(self) -> int:
        """Returns the bytes that the replay has restored."""
        self.broker.kill()
        self.log_start = Path(self.broker.log).stat().st_size
        self.broker.start()
        self.broker.wait_ready(120)
        self.wait_for("logs recovered")
        restored = sum(map(int, re.findall(r"restored_bytes: (\d+)", self.log())))
        if "are offline" not in self.log():
            self.ottla(f"kafka-get-offsets --topic {TOPIC}")
        return restored

    def wait_for(self, pattern: str) -> str:
        deadline = time.monotonic() + 60
        while not (found := re.search(pattern, self.log())):
            if time.monotonic() > deadline:
                raise LaneFailed(f"the broker does not log {pattern!r}:\n{self.broker.tail()}")
            time.sleep(0.02)
        return found[0]

    def produce(self, requests: int) -> int:
        """Each request has a record for each partition. Returns how many succeed before the first error."""
        with closing(dial(self.broker.port, timeout=60)) as connection:
            for done in range(requests):
                self.requests += 1
                batch = kafka_wire.batch([(None, f"{self.requests:07} " * 30)], first_timestamp=int(time.time() * 1000))
                data = [{"Name": TOPIC, "PartitionData": [{"Index": index, "Records": batch} for index in self.partitions]}]
                answer = connection.call("Produce", 9, {"Acks": -1, "TimeoutMs": 30_000, "TopicData": data})
                taken = [part for part in answer["Responses"][0]["PartitionResponses"] if part["ErrorCode"] == 0]
                for part in taken:
                    if self.acknowledged.setdefault((part["Index"], part["BaseOffset"]), batch) != batch:
                        raise LaneFailed(f"the broker has acknowledged two records at one offset: {part}")
                if len(taken) < len(self.partitions):
                    return done
        return requests

    def warm_up(self) -> None:
        for _ in range(REQUESTS_MAX):
            had_journal = (self.journal / "ballast").exists()
            if self.produce(5) < 5:
                raise LaneFailed("the broker refuses records although its disk works:\n" + self.broker.tail())
            if had_journal:
                return
        raise LaneFailed("the broker creates no journal")

    def lags(self) -> bool:
        """Whether a segment lacks the last acknowledged record."""
        return f"{self.requests:07} ".encode() not in max(self.journal.parent.glob(f"{TOPIC}-0.*/*.log")).read_bytes()

    def check(self) -> None:
        found = {}
        with closing(dial(self.broker.port, timeout=60)) as connection:
            for index in self.partitions:
                offset = 0
                while data := fetch(connection, index, offset):
                    while data:
                        offset, size = struct.unpack_from(">qi", data)
                        found[index, offset], data, offset = data[16:12 + size], data[12 + size:], offset + 1
        # The broker writes the offset and the leader epoch into the first 16 bytes.
        if lost := [place for place, batch in self.acknowledged.items() if found.get(place) != batch[16:]]:
            raise LaneFailed(f"{len(lost)} acknowledged records are lost, at these partitions and offsets: {lost[:10]}")

    def fail(self, begin: Callable[[], None], end: Callable[[], None], expected: str) -> bool:
        """Produces until the disk fails, and restarts the broker. Returns whether the expected write has failed first."""
        self.warm_up()
        begin()
        taken = self.produce(REQUESTS_MAX)
        end()
        reason = self.wait_for("(?<=until the broker restarts: ).*(?=, broker:)")
        restored = self.restart()
        if "unmount the volume and mount it again" in self.log():
            say("  the broker asks for a new mount")
            restored += self.reboot()
        say(f"  after {taken} requests, {reason.replace(self.volume.mount_point + '/', '')}; the replay restored {restored} bytes")
        return re.search(expected, reason) is not None

    def reboot(self) -> int:
        self.broker.kill()
        self.volume.mount_again()
        return self.restart()

    def cut_power(self) -> bool:
        """Returns whether some records were only in the journal."""
        self.warm_up()
        # Only a fast load makes records wait in memory, so a busy machine may not get there.
        lags = any(self.produce(10) and self.lags() for _ in range(15))
        cut = threading.Timer(0.02, self.volume.cut_power)
        cut.start()
        self.produce(REQUESTS_MAX)
        cut.join()
        restored = self.reboot()
        self.check()
        say(f"  a power cut{', with records in memory,' if lags else ''} lost none of {len(self.acknowledged)} records; the replay restored {restored} bytes")
        return restored > 0

    def repair_late(self) -> None:
        """A checkpoint ends at its first error. Before the repair, the kernel fails to write the other segments too."""
        try_run("sync", "-f", self.volume.mount_point)
        self.volume.repair_disk()

    def break_journal(self) -> None:
        """Lets the disk end before the journal. `Volume.break_disk` spares it, because its blocks exist already."""
        run("sync", "-f", self.volume.mount_point)
        self.limit_disk(BLOCK * min(min(blocks_of(self.journal / name)) for name in "01"))

    def limit_disk(self, size: int = 0) -> None:
        with open(self.volume.loop, "rb") as device:
            status = bytearray(fcntl.ioctl(device, LOOP_GET_STATUS64, bytes(232)))
            struct.pack_into("Q", status, 32, size)  # lo_sizelimit
            fcntl.ioctl(device, LOOP_SET_STATUS64, status)

    def survive(self, begin: Callable[[], None], end: Callable[[], None], expected: str) -> None:
        for _ in range(ATTEMPTS):
            has_hit = self.fail(begin, end, expected)
            if self.cut_power() and has_hit:
                return
        raise LaneFailed(f"this run proves too little: no attempt had {expected!r}, and then records only in the journal")


def fetch(connection: kafka_wire.Connection, partition: int, offset: int) -> bytes:
    topics = [{"Topic": TOPIC, "Partitions": [{"Partition": partition, "FetchOffset": offset, "PartitionMaxBytes": 1 << 24}]}]
    part = connection.call("Fetch", 4, {"ReplicaId": -1, "MaxBytes": 1 << 24, "Topics": topics})["Responses"][0]["Partitions"][0]
    if part["ErrorCode"]:
        raise LaneFailed(f"partition {partition} can't be read at offset {offset}: {kafka_wire.MESSAGES['errors'][part['ErrorCode']]}")
    return part["Records"] or b""


def blocks_of(path: Path) -> list[int]:
    with path.open("rb") as file:
        return [struct.unpack("i", fcntl.ioctl(file, FIBMAP, struct.pack("i", block)))[0] for block in range(path.stat().st_size // BLOCK)]


def lane() -> None:
    # From 128 segments on, a checkpoint uses one `syncfs` if the machine has few dirty pages.
    for partitions in (24, 200):
        say(f"{partitions} partitions")
        cluster = Cluster(1, ["ottla.journal.bytes=4194304"])
        broker, second = cluster.brokers[0], Path(cluster.folder, "second")
        broker.set(f"log.dirs={broker.data},{second}", f"cordoned.log.dirs={broker.data}")
        second.mkdir()
        with Volume(str(second)) as volume, cluster:
            trial = Trial(broker, volume, partitions)
            trial.ottla(f"topic create {TOPIC} --partitions {partitions}")
            trial.ottla(f"kafka-get-offsets --topic {TOPIC}")
            trial.survive(volume.break_disk, trial.repair_late, "a checkpoint of .* has failed")
            trial.survive(trial.break_journal, trial.limit_disk, "ottla-journal/[01] can't be flushed")


if __name__ == "__main__":
    main(lane)
