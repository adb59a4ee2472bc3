#!/usr/bin/env python3
"""Makes an fsync of a real broker fail, restarts the broker and cuts the power. Every acknowledged record must still be there.
Then cuts the power while a producer sends small records, so that the broker writes its segments ahead of time.

    fsync.py

Linux marks pages as clean even if it failed to write them: the broker can read them, and the next fsync succeeds, but the disk
does not have them. The failing disk is ext4 on a sparse image on a tmpfs: when the tmpfs is full, writes to new blocks fail. The
power cut is ext4's own shutdown, which writes nothing more, followed by a new mount. Needs root, loop devices, mkfs.ext4 and
confluent-kafka.

Some kernels refuse to read the blocks that they could not write. There the broker refuses to start and asks for a new mount, and
the lane does what it says. A broker that trusts the page cache starts on these kernels too, and loses records.
"""
import fcntl
import glob
import os
import shutil
import struct
import subprocess
import sys
import tempfile
import threading

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests", "lanes"))
from brokers import Cluster, LaneFailed, LaneSkipped, main, say  # noqa: E402
from confluent_kafka import Consumer, Producer, TopicPartition  # noqa: E402
from confluent_kafka.admin import AdminClient, NewTopic  # noqa: E402
from fire import watermarks  # noqa: E402

TMPFS_MIB, IMAGE_MIB, BLOCK = 160, 512, 4096
SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, 2  # EXT4_IOC_SHUTDOWN and its flag
TOPIC, BUSY_TOPIC, ROUNDS = "orders", "busy", 3


def run(*words):
    done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if done.returncode != 0:
        raise LaneSkipped("`%s` does not work here: %s" % (" ".join(words), done.stdout.strip()))
    return done.stdout.strip()


def try_run(*words):
    subprocess.run(words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


class Volume:
    """A file system whose disk can fail and lose power. A context: it removes everything at its end."""

    def __init__(self, mount_point):
        self.mount_point, self.loop = mount_point, None
        self.memory = tempfile.mkdtemp(prefix="ottla-lane-disk-")
        self.filler = os.path.join(self.memory, "filler")

    def __enter__(self):
        try:
            run("mount", "-t", "tmpfs", "-o", "size=%dm" % TMPFS_MIB, "ottla-fsync", self.memory)
            image = os.path.join(self.memory, "image")
            with open(image, "wb") as out:
                out.truncate(IMAGE_MIB << 20)
            run("mkfs.ext4", "-q", "-F", "-b", str(BLOCK), "-J", "size=8", "-E", "lazy_itable_init=0,lazy_journal_init=0,nodiscard", image)
            # Allocate the journal and the tables now. If ext4 can't write those, it refuses all writes, and nothing is lost
            # silently.
            journal = [int(block) for block in run("debugfs", "-R", "blocks <8>", image).splitlines()[-1].split()]
            with open(image, "r+b", buffering=0) as disk:
                for block in list(range(2048)) + journal:
                    os.pwrite(disk.fileno(), os.pread(disk.fileno(), BLOCK, block * BLOCK), block * BLOCK)
            self.loop = run("losetup", "-f", "--show", image)
            # The loop device reports success when it could write only a part of a larger request.
            with open("/sys/block/%s/queue/max_sectors_kb" % os.path.basename(self.loop), "w") as out:
                out.write(str(BLOCK // 1024))
            self.mount()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        try_run("umount", self.mount_point)
        if self.loop is not None:
            try_run("losetup", "-d", self.loop)
        try_run("umount", self.memory)
        shutil.rmtree(self.memory, ignore_errors=True)

    def mount(self):
        run("mount", "-t", "ext4", self.loop, self.mount_point)

    def break_disk(self):
        run("sync", "-f", self.mount_point)
        with open(self.filler, "wb", buffering=0) as out:
            try:
                while True:
                    out.write(bytes(BLOCK))
            except OSError:
                pass

    def repair_disk(self):
        os.remove(self.filler)

    def cut_power(self):
        folder = os.open(self.mount_point, os.O_RDONLY)
        try:
            fcntl.ioctl(folder, SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        except OSError as error:
            raise LaneSkipped("this kernel can't shut down ext4: %s" % error)
        finally:
            os.close(folder)

    def mount_again(self):
        run("umount", self.mount_point)
        self.mount()


def produce(bootstrap, numbers, topic=TOPIC, size=10_000):
    """Sends a record for each number until one fails. Returns the acknowledged numbers, each with its offset."""
    producer = Producer({"bootstrap.servers": bootstrap, "acks": "all", "retries": 0, "message.timeout.ms": 3000, "linger.ms": 0,
                         "log_level": 0, "log.connection.close": False})
    acknowledged = {}
    for number in numbers:
        told = []
        producer.produce(topic, str(number).encode() + os.urandom(size), key=str(number),
                         on_delivery=lambda error, message: told.append((error, message)))
        producer.flush()
        error, message = told[0]
        if error is not None:
            break
        acknowledged[number] = message.offset()
    return acknowledged


def read(bootstrap, topic=TOPIC):
    """The number of each record by its offset."""
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "none", "enable.auto.commit": False, "auto.offset.reset": "error"})
    try:
        place = TopicPartition(topic, 0, 0)
        end = watermarks(consumer, topic, 0)[1]
        consumer.assign([place])
        found = {}
        while end - 1 not in found:
            messages = consumer.consume(500, 10)
            if not messages or any(message.error() for message in messages):
                raise LaneFailed("the consumer got only %d records below offset %d: %s" % (len(found), end, [m.error() for m in messages][:1]))
            found.update((message.offset(), int(message.key())) for message in messages)
        return found
    finally:
        consumer.close()


def lane():
    cluster = Cluster(1, ["num.partitions=1"])
    broker = cluster.brokers[0]
    os.mkdir(broker.data)
    with Volume(broker.data) as volume:
        with cluster:
            try:
                fail_and_cut(cluster, broker, volume)
                cut_while_busy(cluster, broker, volume)
            finally:
                broker.stop()  # before its volume is unmounted


def restart(broker, volume):
    """Starts the broker after its disk failed. Mounts the volume again only if the broker asks for that."""
    broker.start()
    try:
        broker.wait_ready()
    except LaneFailed:
        if broker.process.poll() != 1 or "unmount the volume and mount it again" not in broker.tail().splitlines()[-1]:
            raise
        say("  this kernel refuses to read the failed blocks: the broker asks for a new mount")
        volume.mount_again()
        broker.start()
        broker.wait_ready()


def fail_and_cut(cluster, broker, volume):
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    admin.create_topics([NewTopic(TOPIC, 1, 1)])[TOPIC].result()
    acknowledged, following = {}, 0

    def send(count):
        nonlocal following
        taken = produce(cluster.bootstrap, range(following, following + count))
        following += count
        acknowledged.update(taken)
        return len(taken)

    for number in range(1, ROUNDS + 1):
        if send(50) != 50:
            raise LaneFailed("the broker refuses records although its disk works:\n" + broker.tail())
        volume.break_disk()
        before = send(50)
        try:
            status = broker.process.wait(20)
        except subprocess.TimeoutExpired:
            raise LaneFailed("the broker still runs 20 s after its disk began to fail:\n" + broker.tail())
        volume.repair_disk()
        restart(broker, volume)
        subprocess.run([broker.program, "cluster", "wait", "--bootstrap", cluster.bootstrap], check=True, capture_output=True)
        after = send(50)
        volume.cut_power()
        broker.kill()
        volume.mount_again()
        broker.start()
        broker.wait_ready()
        found = read(cluster.bootstrap)
        lost = [record for record, offset in acknowledged.items() if found.get(offset) != record]
        say("  round %d: %d records acknowledged before an fsync failed (exit status %d), %d after the restart; the power cut lost %d of %d"
            % (number, before, status, after, len(lost), len(acknowledged)))
        if lost or after != 50:
            raise LaneFailed("acknowledged records are lost: %s" % lost[:10] if lost else "the restarted broker refuses records")


def cut_while_busy(cluster, broker, volume):
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    admin.create_topics([NewTopic(BUSY_TOPIC, 1, 1, config={"segment.bytes": str(1 << 20)})])[BUSY_TOPIC].result()
    acknowledged, with_zeros = {}, 0

    def segments():
        return sorted(glob.glob(os.path.join(broker.data, BUSY_TOPIC + "-0.*", "*.log")))

    def numbers(first, count, cut):
        """Cuts the power after `count` records, while the producer goes on."""
        for number in range(first, first + 10_000):
            if number == first + count:
                cut.start()
            yield number

    # A segment takes 340 records. In the first round, the power fails when the second segment begins.
    for number, count in enumerate((340, 500, 700), 1):
        cut = threading.Thread(target=volume.cut_power)
        acknowledged.update(produce(cluster.bootstrap, numbers(number * 10_000, count, cut), BUSY_TOPIC, 3_000))
        if cut.ident is None:
            raise LaneFailed("the broker refuses records although its disk works:\n" + broker.tail())
        cut.join()
        broker.kill()
        volume.mount_again()
        sizes = {path: os.path.getsize(path) for path in segments()}
        broker.start()
        broker.wait_ready()
        found = read(cluster.bootstrap, BUSY_TOPIC)
        truncated = sum(size - (os.path.getsize(path) if os.path.exists(path) else 0) for path, size in sizes.items())
        with_zeros += truncated > 4_000
        lost = [record for record, offset in acknowledged.items() if found.get(offset) != record]
        say("  busy round %d: the start truncated %d bytes of %d segments; the power cut lost %d of %d records"
            % (number, truncated, len(sizes), len(lost), len(acknowledged)))
        if lost:
            raise LaneFailed("acknowledged records are lost: %s" % lost[:10])
    if not with_zeros:
        raise LaneFailed("no power cut met a segment that was written ahead of time")


if __name__ == "__main__":
    main(lane)
