"""Cases of ShareFetch and ShareAcknowledge."""
import time

from probe import UNKNOWN_ID, coordinator, dig
from share_client import ACCEPT, GAP, REJECT, RELEASE, RENEW, Member, Queue, ShareProbe


def part_sessions(p: ShareProbe) -> None:
    queue = Queue(p, "sessions", 2, partitions=2)
    a = Member(queue).join()
    for name, send in (("fetch", a.fetch_briefly), ("ack", a.acknowledge)):
        for epoch in (1, -1, -2):
            send(f"{name}-no-session-epoch{epoch}", f"epoch {epoch} without a session", ShareSessionEpoch=epoch)
        for case, fields in (("null-group", {"GroupId": None}), ("empty-group", {"GroupId": ""}), ("null-member", {"MemberId": None}),
                             ("empty-member", {"MemberId": ""}), ("short-member", {"MemberId": "m"}), ("long-member", {"MemberId": "m" * 37})):
            send(f"{name}-{case}", "epoch 1 without a session", ShareSessionEpoch=1, **fields)
    a.acknowledge("ack-epoch-0", "ShareAcknowledge opens a session")
    a.fetch_briefly("fetch-open-with-ack", "epoch 0 with an acknowledgement", (0, 0, ACCEPT))
    a.fetch("fetch-open", "epoch 0, one batch of 2 records")
    a.fetch_briefly("fetch-nothing-new", "the partition is named again")
    a.fetch_briefly("fetch-no-topics", "no partition is named", Topics=[])
    for name, send in (("fetch", a.fetch_briefly), ("ack", a.acknowledge)):
        send(f"{name}-epoch-ahead", "session epoch + 5", ShareSessionEpoch=a.session_epoch + 5)
        send(f"{name}-epoch-behind", "session epoch - 1", ShareSessionEpoch=a.session_epoch - 1)
    a.acknowledge("ack-no-topics", "the right epoch after wrong ones")
    queue.produce(1)
    a.fetch("fetch-remembered", "a new record in a partition that is not named", Topics=[])
    a.fetch_briefly("fetch-add-partition", "adds the empty partition 1", Topics=a.topics(partition=1))
    queue.produce(1, partition=1)
    a.fetch_briefly("fetch-forget", "forgets partition 1, which has a record", Topics=[],
                    ForgottenTopicsData=[{"TopicId": queue.topic_id, "Partitions": [1]}])
    a.fetch_briefly("fetch-reopen", "epoch 0 while the member holds 0-2", ShareSessionEpoch=0)
    a.acknowledge("ack-close", "epoch -1, accepts 0", (0, 0, ACCEPT), ShareSessionEpoch=-1)
    a.fetch("fetch-after-close", "a new session")
    a.fetch_briefly("fetch-close", "epoch -1, accepts 1", (1, 1, ACCEPT), ShareSessionEpoch=-1)
    a.fetch("fetch-after-second-close", "a new session")
    a.connection.close()
    Member(queue, "b").fetch("fetch-after-disconnect", "the holder's connection has closed; this member never sent a heartbeat")


def part_unknown(p: ShareProbe) -> None:
    queue = Queue(p, "unknown", 1)
    a = Member(queue)
    a.fetch("fetch-unknown-group", "no member has ever joined", GroupId=p.name("none"))
    a.join()
    a.fetch_briefly("fetch-open-empty", "epoch 0 without partitions", Topics=[], ShareSessionEpoch=0)
    a.acknowledge("ack-never-fetched", "nobody has fetched the partition", (0, 0, ACCEPT))
    a.acknowledge("ack-unknown-topic", "accepts 0", Topics=a.topics((0, 0, ACCEPT), topic_id=UNKNOWN_ID))
    a.fetch_briefly("fetch-unknown-topic", "epoch 0", Topics=a.topics(topic_id=UNKNOWN_ID), ShareSessionEpoch=0)
    for case, where in (("partition", {"partition": 9}), ("negative-partition", {"partition": -1})):
        a.fetch_briefly(f"fetch-unknown-{case}", "epoch 0", Topics=a.topics(**where), ShareSessionEpoch=0)
        a.fetch_briefly(f"fetch-unknown-{case}-again", "no partition is named", Topics=[])
        a.acknowledge(f"ack-unknown-{case}", "accepts 0", Topics=a.topics((0, 0, ACCEPT), **where))


def part_acknowledgements(p: ShareProbe) -> None:
    for v in (1, 2):
        queue = Queue(p, f"types-v{v}", 3, 3)
        a = Member(queue).join()
        a.fetch(f"fetch-v{v}", "two batches of 3", version=v)
        a.acknowledge(f"ack-each-v{v}", "0-3: accept, release, reject, gap", (0, 3, ACCEPT, RELEASE, REJECT, GAP), version=v)
        queue.offsets(f"offsets-after-each-v{v}", "0, 2 and 3 are done")
        a.fetch(f"fetch-with-ack-v{v}", "accepts 4-5; 1 was released", (4, 5, ACCEPT), version=v)
        a.fetch_briefly(f"fetch-with-last-ack-v{v}", "accepts 1", (1, 1, ACCEPT), version=v)
        queue.offsets(f"offsets-all-done-v{v}", "0-5 are done")
    queue = Queue(p, "wrong", 10)
    a, b = Member(queue).join(), Member(queue, "b").join()
    a.fetch("", "")
    b.fetch_briefly("fetch-all-locked", "another member holds all records")
    b.acknowledge("ack-of-other-member", "accepts 0-9", (0, 9, ACCEPT))
    b.fetch_briefly("fetch-ack-of-other-member", "accepts 0", (0, 0, ACCEPT))
    for case, *batches in (
        ("reversed", (3, 2, ACCEPT)), ("overlap", (2, 4, ACCEPT), (3, 5, ACCEPT)), ("descending", (4, 4, ACCEPT), (2, 2, ACCEPT)),
        ("no-types", (2, 2)), ("too-few-types", (2, 4, ACCEPT, ACCEPT)), ("type-5", (2, 2, 5)), ("type-negative", (2, 2, -1)),
        ("beyond", (20, 21, ACCEPT)), ("across-end", (8, 12, ACCEPT)), ("huge", (8, 2**63 - 1, ACCEPT)), ("negative", (-5, -3, ACCEPT)),
        ("middle", (5, 5, ACCEPT)), ("twice", (5, 5, ACCEPT)), ("release-accepted", (5, 5, RELEASE)),
        ("one-wrong", (4, 4, ACCEPT), (5, 5, ACCEPT)), ("after-one-wrong", (4, 4, ACCEPT)),
        ("first", (0, 1, ACCEPT)), ("below-start", (0, 1, ACCEPT)), ("across-start", (1, 2, ACCEPT)),
        ("touching", (6, 7, ACCEPT), (7, 8, ACCEPT)), ("release", (9, 9, RELEASE)), ("accept-released", (9, 9, ACCEPT)),
    ):
        a.acknowledge(f"ack-{case}", f"acquired 0-9; (first, last, types) {batches}", *batches)
    a.fetch("fetch-with-bad-ack", "3-2; 9 was released", (3, 2, ACCEPT))
    queue.offsets("offsets-after-wrong", "after the acknowledgements above")


def part_renewals(p: ShareProbe) -> None:
    a = Member(Queue(p, "renew", 4)).join()
    a.fetch("", "")
    a.acknowledge("renew", "renews 0-3", (0, 3, RENEW), IsRenewAck=True)
    a.acknowledge("renew-without-flag", "renews 0", (0, 0, RENEW))
    a.acknowledge("renew-v1", "renews 0", (0, 0, RENEW), version=1)
    a.acknowledge("renew-mixed", "renews 0, accepts 1", (0, 1, RENEW, ACCEPT), IsRenewAck=True)
    a.acknowledge("renew-accepted", "renews 1", (1, 1, RENEW), IsRenewAck=True)
    a.queue.produce(1)
    a.fetch("renew-in-fetch", "all sizes 0; a record waits", (0, 0, RENEW), IsRenewAck=True, MaxWaitMs=0, MinBytes=0, MaxBytes=0, MaxRecords=0)
    a.fetch_briefly("renew-in-fetch-with-sizes", "sizes are not 0", (0, 0, RENEW), IsRenewAck=True)
    a = Member(Queue(p, "no-renew", 1, renew_acknowledge_enable="false")).join()
    a.fetch("", "")
    a.acknowledge("renew-disabled", "share.renew.acknowledge.enable=false", (0, 0, RENEW), IsRenewAck=True)


def part_sizes(p: ShareProbe) -> None:
    for case, fields in (("max-records-2", {"MaxRecords": 2}), ("max-records-5", {"MaxRecords": 5}), ("batch-size-2", {"BatchSize": 2}),
                         ("batch-size-5", {"BatchSize": 5}), ("max-bytes-1", {"MaxBytes": 1}),
                         ("record-limit-3", {"MaxRecords": 3, "ShareAcquireMode": 1}),
                         ("record-limit-batch-size", {"MaxRecords": 6, "BatchSize": 2, "ShareAcquireMode": 1})):
        a = Member(Queue(p, case, 4, 4, 4)).join()
        a.fetch(f"fetch-{case}", f"three batches of 4; {fields}", **fields)
        a.fetch_briefly(f"fetch-{case}-next", "the same again", **fields, MaxWaitMs=1500)
    for case, fields in (("max-records-0", {"MaxRecords": 0}), ("mode-2", {"ShareAcquireMode": 2}), ("min-bytes", {"MinBytes": 10000})):
        Member(Queue(p, case, 4)).join().fetch(f"fetch-{case}", f"one batch of 4; {fields}", **fields, MaxWaitMs=1500)
    a = Member(Queue(p, "locks", 60, 60, 60, partition_max_record_locks=100)).join()
    a.fetch("locks-limit", "three batches of 60, at most 100 locks")
    a.fetch_briefly("locks-full", "accepts 1-59", (1, 59, ACCEPT))
    a.acknowledge("", "", (0, 0, ACCEPT))
    a.fetch("locks-free-again", "0-59 are accepted")


def part_deliveries(p: ShareProbe) -> None:
    queue = Queue(p, "limit", 1, delivery_count_limit=2)
    a = Member(queue).join()
    for count in (1, 2):
        a.fetch(f"delivery-{count}", "share.delivery.count.limit=2")
        a.acknowledge(f"delivery-{count}-release", "releases 0", (0, 0, RELEASE))
    a.fetch_briefly("delivery-exhausted", "released twice")
    queue.offsets("offsets-exhausted", "the only record is exhausted")
    a = Member(Queue(p, "poison", 8)).join()
    for count in range(1, 7):
        answer = a.fetch(f"redelivery-{count}", "one batch of 8; each delivery is released", MaxWaitMs=2000)
        acquired = dig(answer, "Responses", 0, "Partitions", 0, "AcquiredRecords", default=[])
        a.acknowledge("", "", *[(one["FirstOffset"], one["LastOffset"], RELEASE) for one in acquired])
    queue = Queue(p, "timeout", 2, record_lock_duration_ms=2000)
    a, b = Member(queue).join(), Member(queue, "b").join()
    a.fetch("lock-short", "share.record.lock.duration.ms=2000")
    b.fetch("lock-expired", "waits for the other member's locks")
    a.acknowledge("lock-expired-ack", "the first member accepts 0-1", (0, 1, ACCEPT))


def part_starts(p: ShareProbe) -> None:
    queue = Queue(p, "latest", 2, auto_offset_reset="latest")
    a = Member(queue).join()
    queue.produce(1)
    a.fetch("start-latest", "2 records before the assignment, 1 after it", MaxWaitMs=1500)
    queue.produce(1)
    a.fetch("start-latest-next", "1 record after the first fetch")
    queue = Queue(p, "duration", 2, auto_offset_reset="by_duration:PT1H")
    queue.produce(1, first_timestamp=int(time.time() * 1000))
    Member(queue).join().fetch("start-duration", "by_duration:PT1H; 2 old records and a new one")
    queue = Queue(p, "retention", 2, 2, 2)
    a = Member(queue).join()
    a.fetch("", "", MaxRecords=2)
    p.quiet("DeleteRecords", 2, {"Topics": [{"Name": queue.name, "Partitions": [{"PartitionIndex": 0, "Offset": 4}]}], "TimeoutMs": 5000})
    # Kafka spends one fetch on noticing the new start of the log.
    answer = a.fetch("", "")
    if not dig(answer, "Responses", 0, "Partitions", 0, "AcquiredRecords"):
        answer = a.fetch("", "")
    p.row("share-fetch-after-retention", 78, 2, "holds 0-1; the log starts at 4", "answer", answer)
    a.acknowledge("ack-after-retention", "accepts 0-1", (0, 1, ACCEPT))


def part_transactions(p: ShareProbe) -> None:
    for level in ("read_committed", "read_uncommitted"):
        queue = Queue(p, level, isolation_level=level)
        coordinator(p, queue.name, 1)
        named = {"TransactionalId": queue.name}
        answer = p.quiet("InitProducerId", 4, {**named, "TransactionTimeoutMs": 60000}, tries=150, until=lambda r: r["ErrorCode"] == 0)
        for is_committed in (False, True, None):
            producer, epoch = answer["ProducerId"], answer["ProducerEpoch"]
            queue.produce(2, transaction=queue.name, attributes=0x10, pid=producer, epoch=epoch, sequence=0)
            if is_committed is not None:
                body = {**named, "ProducerId": producer, "ProducerEpoch": epoch, "Committed": is_committed}
                answer = p.quiet("EndTxn", 5, body, tries=50, until=lambda r: r["ErrorCode"] == 0)
        Member(queue).join().fetch(f"fetch-{level}", "0-1 aborted, 3-4 committed, 6-7 open")


PARTS = [part_sessions, part_unknown, part_acknowledgements, part_renewals, part_sizes, part_deliveries, part_starts, part_transactions]
