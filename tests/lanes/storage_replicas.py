"""Checks of the lane `storage`: brokers notice wrong batches, bad tiered objects, wrong tier folders and full disks."""
import json
import os
import re
import shutil
import time
from pathlib import Path
from typing import NamedTuple

from brokers import Broker, Cluster, binary
from containers import call, expect, wait_for
from pipeline import tool
from storage_site import UPLOADS, Site, attempt, log_of, own_mounts, restart
from topics import SECONDS, TIERED, committed, create, expect_values, leader, numbered, offset, produce, producer, wait_until_remote

MIB = 1 << 20
# These records fill four segments.
HISTORY = numbered("order", 400, 10_000)


class Batch(NamedTuple):
    """A batch in the file of one replica."""

    file: str
    position: int
    size: int
    offsets: range

    def read(self) -> bytes:
        return Path(self.file).read_bytes()[self.position:self.position + self.size]

    def write(self, content: bytes) -> None:
        expect(len(content) == self.size, "the batches have different lengths")
        with open(self.file, "r+b") as file:
            file.seek(self.position)
            file.write(content)
            file.flush()
            os.fsync(file.fileno())

    def flip_a_bit(self) -> None:
        content = bytearray(self.read())
        content[-2] ^= 1
        self.write(bytes(content))


def batch_at(broker: Broker, topic: str, wanted: int) -> Batch:
    """Waits until the replica has the batch with this offset, and one after it."""
    def found() -> Batch | None:
        [folder] = Path(broker.data).glob(f"{topic}-0.*")
        dumped = map(json.loads, call(binary(), "log", "dump", "--output", "json", str(folder)).splitlines())
        batches = [Batch(it["file"], it["position"], it["size"], range(it["offset_first"], it["offset_last"] + 1))
                   for it in dumped if it.get("kind") == "records"]
        return next((batch for batch in batches[:-1] if wanted in batch.offsets), None)
    return wait_for(f"offset {wanted} of {topic} on broker {broker.node}", found, SECONDS)


def create_led_by_first(cluster: Cluster, topic: str, options: str = "") -> None:
    tool(cluster, f"kafka-topics --create --topic {topic} --replica-assignment 1:2:3 {options}")

    def leads() -> bool:
        attempt(cluster, f"kafka-leader-election --election-type preferred --topic {topic} --partition 0")
        return leader(cluster, topic).node == 1
    wait_for(f"broker 1 to lead {topic}", leads, SECONDS)


def with_twins(site: Site, *topics: str) -> Cluster:
    """Three brokers with topics whose batches have the same offsets and lengths. The names must have the same length."""
    cluster = site.cluster(3)
    for topic in topics:
        create_led_by_first(cluster, topic)
        produce(cluster, topic, numbered(topic, 9), "--batch 1")
    return cluster


def expect_whole_replicas(cluster: Cluster, topic: str, whole: bytes, scrub: str) -> None:
    restart(cluster)
    wrong = [broker.node for broker in cluster.brokers if batch_at(broker, topic, 4).read() != whole]
    expect(not wrong, f"the brokers {wrong} have a wrong batch in {topic}, and the scrub has said: {scrub}")
    expect_values(cluster, topic, numbered(topic, 9))


def the_scrub_finds_a_batch_of_another_partition(site: Site) -> None:
    cluster = with_twins(site, "log", "pay", "tax")
    wholes = {}
    for topic, broker in (("pay", cluster.brokers[0]), ("tax", cluster.brokers[2])):
        batch = batch_at(broker, topic, 4)
        wholes[topic] = batch.read()
        batch.write(batch_at(broker, "log", 4).read())
    scrub = attempt(cluster, "damage scrub")
    for topic, whole in wholes.items():
        expect_whole_replicas(cluster, topic, whole, scrub.text)


def a_repair_takes_no_batch_of_another_partition(site: Site) -> None:
    cluster = with_twins(site, "log", "pay", "tax")
    wholes = {}
    # Each follower has the wrong batch of one topic, because the leader may ask either of them first.
    for topic, follower in zip(("pay", "tax"), cluster.brokers[1:], strict=True):
        wholes[topic] = batch_at(follower, topic, 4).read()
        batch_at(follower, topic, 4).write(batch_at(follower, "log", 4).read())
        batch_at(cluster.brokers[0], topic, 4).flip_a_bit()
    scrub = attempt(cluster, "damage scrub --broker 1")
    for topic, whole in wholes.items():
        repaired = batch_at(cluster.brokers[0], topic, 4).read()
        expect(repaired == whole, f"after its repair, the leader of {topic} has {repaired[-6:-1]!r}, and the scrub has said: {scrub.text}")
    scrub = attempt(cluster, "damage scrub")
    for topic, whole in wholes.items():
        expect_whole_replicas(cluster, topic, whole, scrub.text)


def replicas_keep_what_their_own_tier_folder_lacks(site: Site) -> None:
    cluster = site.planned(3, UPLOADS)
    for broker in cluster.brokers:
        os.mkdir(f"{cluster.folder}/store-{broker.node}")
        broker.set(f"ottla.remote.storage={cluster.folder}/store-{broker.node}")
    site.start(cluster)
    create_led_by_first(cluster, "orders", TIERED)
    produce(cluster, "orders", HISTORY)
    lost, followers = cluster.brokers[0], cluster.brokers[1:]

    def have_deleted() -> bool:
        return not any(any(Path(broker.data).glob(f"orders-0.*/{0:020}.*.log")) for broker in followers)

    wait_for("the last upload", lambda: offset(cluster, "orders", "latest-tiered") >= len(HISTORY) - 1, SECONDS)
    wait_for("the followers to delete a segment, or to object", lambda: have_deleted() or attempt(cluster, "cluster status").code == 1, SECONDS)
    status = attempt(cluster, "cluster status")
    lost.kill()
    shutil.rmtree(f"{cluster.folder}/store-1")
    expect_values(cluster, "orders", HISTORY)
    status.expect_failure("`cluster status`", "orders", "unconfirmed")


def tiered_cluster(site: Site) -> Cluster:
    """A broker whose topic `orders` has `HISTORY` only in the bucket. The broker has read none of the objects."""
    cluster = site.cluster(1, site.tiers())
    create(cluster, "orders", TIERED)
    produce(cluster, "orders", HISTORY)
    wait_until_remote(cluster, "orders")
    return cluster


def offsets_of(name: str) -> range:
    """The offsets of an object with records."""
    first, end, _ = name.rsplit("/", 1)[1].split("-")
    return range(int(first), int(end))


def with_bad_objects(site: Site) -> tuple[Cluster, list[range]]:
    """Returns the offsets of a missing object and of a damaged one."""
    cluster = tiered_cluster(site)
    missing, _, damaged, *_ = site.objects("tiered")
    site.s3.delete(missing)
    site.flip_a_bit(damaged)
    return cluster, [offsets_of(missing), offsets_of(damaged)]


def the_scrub_finds_missing_and_damaged_tiered_objects(site: Site) -> None:
    cluster, gaps = with_bad_objects(site)
    scrub = attempt(cluster, "damage scrub")
    scrub.expect_failure("the scrub")
    # A range may also have readable records.
    rows = re.findall(r"^orders +0 +\w+ +(\d+) +(\d+)", scrub.text, re.MULTILINE)
    named = {at for first, last in rows for at in range(int(first), int(last) + 1)}
    expect(all(named.issuperset(gap) for gap in gaps), f"the scrub does not name {gaps}: {scrub.text}")


def a_stuck_consumer_shows_in_the_status_until_the_objects_are_given_up(site: Site) -> None:
    cluster, gaps = with_bad_objects(site)
    for gap in gaps:
        attempt(cluster, f"consume orders --partition 0 --from {gap[0]} --max-messages 1 --timeout-ms 3000 --patience-ms 3000")
    wait_for(lambda: f"the damage in: {attempt(cluster, 'damage list').text}", lambda: attempt(cluster, "damage list").code == 1, SECONDS / 2)
    attempt(cluster, "damage list").expect_failure("`damage list`", "orders")
    attempt(cluster, "damage scrub").expect_failure("the scrub", "orders")
    attempt(cluster, "cluster status").expect_failure("`cluster status`")
    attempt(cluster, "damage give-up orders --partition 0 --yes").expect_success("`damage give-up`")
    for _ in range(2):
        expect_values(cluster, "orders", [value for at, value in enumerate(HISTORY) if not any(at in gap for gap in gaps)])
        for line in ("damage scrub", "damage list", "cluster status"):
            attempt(cluster, line).expect_success(f"after the records are given up, `{line}`")
        restart(cluster)


def a_full_leader_hands_over(site: Site) -> None:
    own_mounts()
    cluster = site.planned(3, ["min.insync.replicas=2", f"ottla.disk.reserve.bytes={8 * MIB}", "offsets.topic.num.partitions=6"])
    volume = f"{site.folder}/volume"
    os.mkdir(volume)
    call("mount", "-t", "tmpfs", "-o", "size=256m", "small", volume)
    site.stack.callback(call, "umount", volume)
    cluster.brokers[0].set(f"log.dirs={volume}/data")
    site.start(cluster)
    create_led_by_first(cluster, "orders")
    produce(cluster, "orders", ["before"])
    groups = [f"group-{number}" for number in range(6)]
    committed(cluster, groups[0], "orders")
    attempt(cluster, "kafka-leader-election --election-type preferred --all-topic-partitions")
    expect(leader(cluster, "orders").node == 1, "broker 1 has lost the partition too early")
    with open(f"{volume}/filler", "wb") as filler:
        os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(volume).free - 4 * MIB)
    wait_for("the broker to notice its full disk", lambda: "almost full" in log_of(cluster.brokers[0]), SECONDS)
    produce(cluster, "orders", ["after"])
    expect(leader(cluster, "orders").node != 1, "the full broker still leads")
    for group in groups:
        attempt(cluster, f"group reset {group} --topic orders --to-offset 1 --execute").expect_success(f"a commit of {group}")
    expect_values(cluster, "orders", ["before", "after"])
    attempt(cluster, "cluster status").expect_failure("`cluster status`", volume)


def a_record_from_the_future_pins_no_segment(site: Site) -> None:
    cluster = site.cluster(1, site.tiers())
    create(cluster, "orders", TIERED)
    writer = producer(cluster)
    writer.produce("orders", "early", timestamp=int(time.time() + 50 * 60) * 1000)
    writer.flush(SECONDS)
    produce(cluster, "orders", HISTORY)
    wait_for("the uploads", lambda: offset(cluster, "orders", "latest-tiered") >= len(HISTORY) / 2, SECONDS)
    wait_for(lambda: f"the disk, which begins at offset {offset(cluster, 'orders', 'earliest-local')}, to lose the uploaded segments",
             lambda: offset(cluster, "orders", "earliest-local") >= len(HISTORY) / 2, SECONDS / 2)
    expect_values(cluster, "orders", ["early", *HISTORY])


CHECKS = [replicas_keep_what_their_own_tier_folder_lacks, the_scrub_finds_a_batch_of_another_partition, a_repair_takes_no_batch_of_another_partition,
          the_scrub_finds_missing_and_damaged_tiered_objects, a_stuck_consumer_shows_in_the_status_until_the_objects_are_given_up,
          a_full_leader_hands_over, a_record_from_the_future_pins_no_segment]
