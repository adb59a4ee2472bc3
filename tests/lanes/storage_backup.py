"""Checks of the lane `storage`: no other command hides or destroys a backup, and damage costs only the damaged records."""
import re
import time

from brokers import Cluster
from containers import expect
from pipeline import tool
from s3_proxy import Request
from storage_replicas import HISTORY, batch_at, offsets_of, tiered_cluster
from storage_site import Outcome, Site, attempt, if_known, restart
from topics import create, expect_values, numbered, produce, values

ORDERS = numbered("order", 100)
# A backup has three objects for these records.
BULK = numbered("bulk", 1000, 10_000)
SLOW_SECONDS = 8


def with_orders(site: Site, orders: list[str] = ORDERS) -> Cluster:
    cluster = site.cluster()
    create(cluster, "orders")
    produce(cluster, "orders", orders)
    return cluster


def expect_restore(site: Site, cluster: Cluster, orders: list[str] = ORDERS, line: str = "restore") -> None:
    site.backup(line, cluster).expect_success("the restore")
    expect_values(cluster, "orders", orders)
    produce(cluster, "orders", ["the topic is open"])


def a_backup_of_an_emptied_cluster_hides_no_good_one(site: Site) -> None:
    cluster = with_orders(site)
    site.back_up(cluster)
    restart(cluster, loses_disks=True)
    nightly = site.backup("create", cluster)
    expect_restore(site, cluster)
    nightly.expect_failure("the backup of the emptied cluster", "--take-over")


def an_interrupted_restore_goes_on_after_a_nightly_backup(site: Site) -> None:
    site.back_up(with_orders(site, BULK))
    new, last = site.cluster(), site.objects("backups/topics/orders")[-1].rsplit("/", 1)[1]
    with site.proxy.holding(lambda request: request.is_for_records("GET", last)) as wait:
        restore = site.spawn(site.backup_command("restore", new))
        wait()
        restore.kill()
    nightly = [site.backup("create", new), attempt(new, f"backup create --to {site.folder}/elsewhere")]
    expect_restore(site, new, BULK)
    for done in nightly:
        done.expect_failure("a backup of the unfinished restore", "restore")


def a_restored_copy_does_not_take_the_place_of_production(site: Site) -> None:
    production = site.back_up(with_orders(site))
    copy, third = site.cluster(), site.cluster()
    expect_restore(site, copy)
    refusal = site.backup("create", copy)
    site.backup(f"create {if_known('backup create', '--take-over')}", copy).expect_success("the copy's backup")
    guess = site.backup("restore", third)
    expect(guess.code != 0, f"the restore has chosen a cluster by itself, and the last record is `{values(third, 'orders')[-1:]}`")
    guess.expect_failure("a restore from a place of two clusters", "--backup")
    refusal.expect_failure("the copy's first backup", "--take-over")
    expect_restore(site, third, line=f"restore --backup {production}")


def expect_whole_backup(site: Site, cluster: Cluster, created: Outcome) -> None:
    """A command that the lock has refused must succeed now."""
    if created.code != 0:
        created.expect_failure("`backup create`", "lock")
        site.back_up(cluster)
    site.backup("verify").expect_success("after a successful `backup create`, `backup verify`")
    expect_restore(site, site.cluster())


def a_deletion_destroys_no_backup_that_begins_beside_it(site: Site) -> None:
    cluster = with_orders(site)
    first = site.back_up(cluster)
    with site.proxy.holding(Request.is_deletion, only_first=True) as wait:
        deletion = site.spawn(site.backup_command(f"delete --backup {first}"))
        wait()
        created = site.backup("create", cluster)
    deletion.end().expect_success("the deletion")
    expect_whole_backup(site, cluster, created)


def a_deletion_destroys_no_backup_that_is_about_to_end(site: Site) -> None:
    cluster = with_orders(site)
    site.back_up(cluster)
    with site.proxy.holding(lambda request: request.command == "PUT" and "/manifests/" in request.path, only_first=True) as wait:
        creation = site.spawn(site.backup_command("create", cluster))
        wait()
        site.backup("create", cluster)
        for name in site.s3.names(f"{site.name}/backups/manifests/"):
            site.backup(f"delete --backup {name.rsplit('/', 1)[1]}")
    expect_whole_backup(site, cluster, creation.end())


def restore_with_gap(site: Site, written: list[str], gap: range, settings: tuple[str, ...] = ()) -> None:
    """The topic `orders` lacks exactly the gap, and `other` is whole."""
    new = site.cluster(1, settings)
    restored = site.backup(f"restore {if_known('backup restore', '--skip-damage')}", new)
    expect_values(new, "orders", written[:gap.start] + written[gap.stop:])
    expect_values(new, "other", ORDERS)
    restored.expect_failure("a restore with a gap", "orders", f"{gap[0]} to {gap[-1]}")
    for topic in ("orders", "other"):
        produce(new, topic, ["the topic is open"])


def add_other(cluster: Cluster) -> None:
    create(cluster, "other")
    produce(cluster, "other", ORDERS)


def a_damaged_object_costs_a_restore_only_its_own_records(site: Site) -> None:
    cluster = with_orders(site, BULK)
    add_other(cluster)
    site.back_up(cluster)
    first = site.objects("backups/topics/orders")[0]
    site.flip_a_bit(first)
    site.back_up(cluster)
    site.backup("verify").expect_failure("`backup verify`", "damaged")
    restore_with_gap(site, BULK, offsets_of(first))


def back_up_with_gap(site: Site, cluster: Cluster, gap: range) -> None:
    add_other(cluster)
    created = site.backup("create --patience-ms 3000", cluster)
    expect(re.search(r"\d{8}-\d{6}", site.backup("list").text), f"there is no backup: {created.text}")
    created.expect_failure("a backup with a gap", "orders", f"{gap[0]} to {gap[-1]}")


def a_lost_batch_costs_a_backup_only_its_own_records(site: Site) -> None:
    cluster = with_orders(site)
    batch = batch_at(cluster.brokers[0], "orders", 50)
    batch.flip_a_bit()
    restart(cluster)
    attempt(cluster, "damage scrub").expect_failure("the scrub", "lost")
    back_up_with_gap(site, cluster, batch.offsets)
    restore_with_gap(site, ORDERS, batch.offsets)


def a_missing_tiered_object_costs_a_backup_only_its_own_records(site: Site) -> None:
    cluster = tiered_cluster(site)
    missing = site.objects("tiered")[1]
    site.s3.delete(missing)
    back_up_with_gap(site, cluster, offsets_of(missing))
    restore_with_gap(site, HISTORY, offsets_of(missing), tuple(site.tiers()))


def slow_down(site: Site, method: str) -> None:
    """The bucket refuses everything for some seconds, from the first such request for records."""
    end = None

    def rule(request: Request) -> tuple[int, str] | None:
        nonlocal end
        if end is None and request.is_for_records(method):
            end = time.monotonic() + SLOW_SECONDS
        return (503, "SlowDown") if end and time.monotonic() < end else None
    site.proxy.rule = rule


def a_backup_outlasts_a_bucket_that_says_slow_down(site: Site) -> None:
    cluster = with_orders(site)
    slow_down(site, "PUT")
    site.backup("create", cluster).expect_success("the backup")
    expect(site.proxy.refusals, "the bucket has refused nothing")
    tool(cluster, "topic delete orders")
    expect_restore(site, cluster, line="restore --topic orders")


def a_restore_outlasts_a_bucket_that_says_slow_down(site: Site) -> None:
    site.back_up(with_orders(site))
    slow_down(site, "GET")
    expect_restore(site, site.cluster())
    expect(site.proxy.refusals, "the bucket has refused nothing")


CHECKS = [a_backup_of_an_emptied_cluster_hides_no_good_one, an_interrupted_restore_goes_on_after_a_nightly_backup,
          a_restored_copy_does_not_take_the_place_of_production, a_deletion_destroys_no_backup_that_begins_beside_it,
          a_deletion_destroys_no_backup_that_is_about_to_end, a_damaged_object_costs_a_restore_only_its_own_records,
          a_lost_batch_costs_a_backup_only_its_own_records, a_missing_tiered_object_costs_a_backup_only_its_own_records,
          a_backup_outlasts_a_bucket_that_says_slow_down, a_restore_outlasts_a_bucket_that_says_slow_down]
