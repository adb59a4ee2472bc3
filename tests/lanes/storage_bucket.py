"""Checks of the lane `storage`: backups and tiers work with the buckets that companies have."""
import base64
import copy
import hashlib
import os
import threading
from pathlib import Path

from brokers import Cluster
from containers import call, expect, wait_for
from pipeline import tool
from s3_proxy import Request
from secured import write
from storage_backup import BULK, expect_restore, with_orders
from storage_replicas import HISTORY, tiered_cluster
from storage_site import Site, own_mounts
from topics import SECONDS, expect_values, produce, wait_until_remote

KMS_KEY = "lane-key"
DOMAIN = "s3.localhost"
RETENTION = (b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention><Mode>COMPLIANCE</Mode>"
             b"<Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>")


def use_backups_and_tiers(site: Site) -> Cluster:
    """Writes, reads, lists and deletes objects, with the commands and with a broker. Leaves a backup and a tiered topic."""
    cluster = with_orders(site)
    first = site.back_up(cluster)
    site.backup(f"delete --backup {first}").expect_success("the deletion")
    expect(not site.objects("backups"), "the deletion has left objects")
    site.back_up(cluster)
    expect_restore(site, site.cluster())
    tiered = tiered_cluster(site)
    expect_values(tiered, "orders", HISTORY)
    objects = site.objects("tiered")
    tool(tiered, f"topic delete-records orders --partition 0 --before {len(HISTORY) // 2}")
    wait_for("the broker to delete an object", lambda: objects[0] not in site.objects("tiered"), SECONDS)
    return tiered


def uploads_have_the_checksum_that_object_lock_demands(site: Site) -> None:
    site.s3 = copy.copy(site.s3)
    site.s3.bucket = "locked"
    site.s3.call("PUT", "", more={"x-amz-bucket-object-lock-enabled": "true"})
    site.s3.call("PUT", "", RETENTION, "object-lock=", {"content-md5": base64.b64encode(hashlib.md5(RETENTION).digest()).decode()})

    # MinIO checks a checksum, but only Amazon demands one.
    def rule(request: Request) -> tuple[int, str] | None:
        has_checksum = any(name.lower().startswith(("content-md5", "x-amz-checksum-")) for name in request.headers)
        return (400, "InvalidRequest") if request.command == "PUT" and not has_checksum else None
    site.proxy.rule = rule
    use_backups_and_tiers(site)
    for name in (site.objects("backups")[0], site.objects("tiered")[-1]):
        expect(b"COMPLIANCE" in site.s3.call("GET", name, query="retention="), f"{name} is not locked")


def deletions_work_without_the_bulk_request(site: Site) -> None:
    site.configure_store({"s3.bulk.delete": "false"})
    site.proxy.rule = lambda request: (501, "NotImplemented") if request.command == "POST" and request.is_deletion() else None
    use_backups_and_tiers(site)


def has_order(path: Path) -> bool:
    try:
        return b"order-" in path.read_bytes()
    except FileNotFoundError:  # a temporary file of the server
        return False


def expect_encryption(site: Site, kind: str) -> None:
    def readable() -> list[str]:
        place = Path(site.s3.folder, "data", site.s3.bucket, site.name)
        files = [Path(folder, name) for folder, _, names in os.walk(place) for name in names]
        return [str(path) for path in files if has_order(path)]

    def rule(request: Request) -> tuple[int, str] | None:
        return (403, "AccessDenied") if request.command == "PUT" and request.headers["x-amz-server-side-encryption"] != kind else None
    site.configure_store({"s3.encryption": kind})
    site.proxy.rule = rule
    use_backups_and_tiers(site)
    expect(not readable(), f"the server has records without encryption: {readable()}")
    site.s3.put(f"{site.name}/plain", b"order-1")
    expect(readable(), "the lane can't see the server's files")


def the_server_encrypts_with_its_own_key(site: Site) -> None:
    expect_encryption(site, "AES256")


def the_server_encrypts_with_a_kms_key(site: Site) -> None:
    site.configure_store({"s3.kms.key.id": KMS_KEY})
    expect_encryption(site, "aws:kms")
    site.store["s3.kms.key.id"] = "another-key"
    site.backup("create --take-over --patience-ms 1000", with_orders(site)).expect_failure("a backup with an unknown key", "KeyNotFound")


def the_bucket_can_be_a_host_name(site: Site) -> None:
    own_mounts()
    host = f"{site.s3.bucket}.{DOMAIN}"
    call("mount", "--bind", write(f"{site.folder}/hosts", [f"127.0.0.1 localhost {DOMAIN} {host}"]), "/etc/hosts")
    site.stack.callback(call, "umount", "/etc/hosts")
    site.configure_store({"s3.endpoint": f"http://{DOMAIN}:{site.proxy.server_port}", "s3.address.style": "virtual"})
    site.proxy.rule = lambda request: None if request.headers["host"].startswith(host) else (403, "PathStyleDomainForbidden")
    use_backups_and_tiers(site)


class ExpiringKeys:
    """Temporary keys of MinIO. They last for at least 15 minutes there, so the proxy ends them earlier."""

    def __init__(self, site: Site, *, has_key_file: bool) -> None:
        self.site, self.has_key_file, self.token = site, has_key_file, ""
        # Old keys still serve the requests that were under way: those of a command with one partition, or those of a broker too.
        self.under_way = 16 if has_key_file else 3
        self.expired: dict[str, int] = {}
        self.renewing = threading.Lock()
        self.renew()
        site.proxy.rule = self.rule

    def renew(self) -> None:
        key, secret, self.token = self.site.s3.temporary_keys()
        if self.has_key_file:
            lines = ["[lane]", f"aws_access_key_id = {key}", f"aws_secret_access_key = {secret}", f"aws_session_token = {self.token}"]
            write(f"{self.site.folder}/credentials", lines)
        else:
            self.site.store |= {"s3.access.key.id": key, "s3.secret.access.key": secret, "s3.session.token": self.token}
            self.site.write_store_config()

    def rule(self, request: Request) -> tuple[int, str] | None:
        """Each object with records that is written or read renews the keys. The old ones then end."""
        token = request.headers["x-amz-security-token"]
        if token in self.expired:
            self.expired[token] += 1
        if not token or self.expired.get(token, 0) > self.under_way:
            return 400, "ExpiredToken"
        with self.renewing:
            if request.path.endswith(".log") and token == self.token:
                self.renew()
                self.expired[token] = 0
        return None


def commands_follow_keys_that_expire(site: Site) -> None:
    keys = ExpiringKeys(site, has_key_file=False)
    site.backup("create", with_orders(site, BULK)).expect_success("the backup")
    expect_restore(site, site.cluster(), BULK)
    expect(len(keys.expired) > 1, "no keys have expired")


def brokers_and_commands_follow_a_key_file(site: Site) -> None:
    keys = ExpiringKeys(site, has_key_file=True)
    site.store = {"s3.endpoint": site.proxy.endpoint}
    site.configure_store({"s3.profile": "lane", "s3.credentials.file": f"{site.folder}/credentials"})
    tiered = use_backups_and_tiers(site)
    before = len(keys.expired)
    produce(tiered, "orders", HISTORY)
    wait_until_remote(tiered, "orders")
    expect(len(keys.expired) > before, "no keys have expired")


CHECKS = [uploads_have_the_checksum_that_object_lock_demands, deletions_work_without_the_bulk_request, the_server_encrypts_with_its_own_key,
          the_server_encrypts_with_a_kms_key, the_bucket_can_be_a_host_name, commands_follow_keys_that_expire, brokers_and_commands_follow_a_key_file]
