#!/usr/bin/env python3
"""Lane `storage`: ordinary accidents around backups, adoptions, tiers and repairs, on real brokers and MinIO.

    storage.py                 all checks
    storage.py NAME...         the checks whose names contain one of these words
    storage.py --kafka adopt   the adoptions from Apache Kafka, in place of another Ottla; needs Java

Each check has its own process, brokers and proxy, and the lane goes on after a failed one. Release 0.2 fails all of them.
Needs confluent-kafka and micromamba. Two checks need root, for a small volume and a host name.
"""
import argparse
import base64
import multiprocessing
import secrets
import tempfile
import time
import traceback
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial

import storage_adopt
import storage_backup
import storage_bucket
import storage_replicas
from brokers import LaneFailed, LaneSkipped, main, say
from containers import expect
from minio import Minio
from storage_site import Site

CHECKS: dict[str, Callable[[Site], None]] = {
    check.__name__: check for module in (storage_replicas, storage_adopt, storage_backup, storage_bucket) for check in module.CHECKS}
# The processes of the checks inherit the server, which a pool could not send to them.
SERVER: list[Minio] = []


def run(has_kafka: bool, name: str) -> str:
    """Returns the verdict."""
    began, verdict, reason = time.monotonic(), "passed", ""
    try:
        with tempfile.TemporaryDirectory(prefix="ottla-lane-") as folder, ExitStack() as stack:
            CHECKS[name](Site(name, folder, SERVER[0], stack, has_kafka=has_kafka))
    except LaneSkipped as skip:
        verdict, reason = "skipped", f"\nnot everything was tried: {name}: {skip}"
    except LaneFailed as failure:
        verdict, reason = "failed", f": {failure}"
    except Exception:
        verdict, reason = "failed", f":\n{traceback.format_exc()}"
    say(f"{name} has {verdict} after {time.monotonic() - began:.0f} s{reason}")
    return verdict


def lane() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("words", nargs="*", metavar="NAME")
    parser.add_argument("--kafka", action="store_true")
    parser.add_argument("--parallel", type=int, default=3, help="so many checks run at once")
    options = parser.parse_args()
    names = [name for name in CHECKS if any(word in name for word in options.words or [""])]
    expect(names, f"there is no such check among {', '.join(CHECKS)}")
    key = base64.b64encode(secrets.token_bytes(32)).decode()
    variables = {"MINIO_KMS_SECRET_KEY": f"{storage_bucket.KMS_KEY}:{key}", "MINIO_DOMAIN": storage_bucket.DOMAIN}
    with tempfile.TemporaryDirectory(prefix="ottla-lane-") as folder, Minio(folder, variables=variables) as s3:
        s3.forget_keys()
        SERVER.append(s3)
        with multiprocessing.get_context("fork").Pool(options.parallel, maxtasksperchild=1) as pool:
            verdicts = pool.map(partial(run, options.kafka), names, chunksize=1)
    failed = [name for name, verdict in zip(names, verdicts, strict=True) if verdict == "failed"]
    expect(not failed, f"{len(failed)} of {len(names)} checks: {', '.join(failed)}")


if __name__ == "__main__":
    main(lane)
