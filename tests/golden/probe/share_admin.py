"""Cases of the membership, offsets, settings and ACLs of share groups."""
import kafka_wire as kw
import sasl
from acls import GROUP, TOPIC, acl, settle
from probe import meta_bytes
from share_client import ACCEPT, GROUP_RESOURCE, Body, Member, Queue, ShareProbe, settings_body


def describe(p: ShareProbe, case: str, sent: str, *groups: str, with_operations: bool = False) -> None:
    p.run("share-describe-" + case, "ShareGroupDescribe", 1, {"GroupIds": groups, "IncludeAuthorizedOperations": with_operations}, sent)


def commit_body(group: str, topic: str) -> Body:
    return {"GroupId": group, "Topics": [{"Name": topic, "Partitions": [{"PartitionIndex": 0, "CommittedOffset": 0}]}]}


def alter_body(group: str, topic: str, offset: int, partition: int = 0) -> Body:
    return {"GroupId": group, "Topics": [{"TopicName": topic, "Partitions": [{"PartitionIndex": partition, "StartOffset": offset}]}]}


def delete_body(group: str, *topics: str) -> Body:
    return {"GroupId": group, "Topics": [{"TopicName": topic} for topic in topics]}


def part_members(p: ShareProbe) -> None:
    queue = Queue(p, "members")
    a = Member(queue)
    for case, fields in (("blank-group", {"GroupId": " "}), ("empty-member", {"MemberId": ""}), ("empty-rack", {"RackId": ""}),
                         ("long-member", {"MemberId": "m" * 37}),
                         ("null-topics", {"SubscribedTopicNames": None}), ("no-topics", {"SubscribedTopicNames": []}),
                         ("epoch-minus-2", {"MemberEpoch": -2}), ("unknown-group", {"MemberEpoch": 3}),
                         ("leave-unknown-group", {"MemberEpoch": -1})):
        Member(queue).heartbeat("heartbeat-" + case, str(fields), **fields)
    a.heartbeat("heartbeat-join-absent-topic", "the topic does not exist", SubscribedTopicNames=[p.name("absent")])
    describe(p, "absent-topic", "one member without partitions", queue.name)
    a.join(RackId="r1")
    a.heartbeat("heartbeat-plain", "nothing changes")
    a.heartbeat("heartbeat-full", "the same topics again", SubscribedTopicNames=[queue.name])
    a.heartbeat("heartbeat-epoch-ahead", "epoch + 5", MemberEpoch=a.epoch + 5)
    Member(queue, "x").heartbeat("heartbeat-unknown-member", "epoch 1", MemberEpoch=1)
    Member(queue, "x").heartbeat("heartbeat-leave-unknown-member", "epoch -1", MemberEpoch=-1)
    b, c, first = Member(queue, "b"), Member(queue, "c"), a.epoch
    b.heartbeat("heartbeat-second", "two members, one partition")
    a.heartbeat("heartbeat-after-second", "the first member")
    a.heartbeat("heartbeat-previous-epoch", "the epoch before the last answer", MemberEpoch=first)
    describe(p, "two", "two members", queue.name, with_operations=True)
    c.join()
    a.heartbeat()
    a.heartbeat("heartbeat-older-epoch", "two epochs back", MemberEpoch=first)
    a.heartbeat("heartbeat-rejoin", "epoch 0 of a known member", MemberEpoch=0, SubscribedTopicNames=[queue.name])
    more = [Member(queue, "more").join() for _ in range(7)]
    Member(queue, "x").heartbeat("heartbeat-group-full", "the 11th member, group.share.max.size=10")
    for member in (b, c, *more):
        member.leave()
    a.heartbeat("heartbeat-unsubscribe", "no topics", SubscribedTopicNames=[])
    p.run("share-delete-group-live", "DeleteGroups", 2, {"GroupsNames": [queue.name]}, "one member")
    a.heartbeat("heartbeat-leave", "epoch -1", MemberEpoch=-1)
    describe(p, "empty", "all have left", queue.name)
    describe(p, "empty-name", "group ''", "")
    p.run("share-delete-group", "DeleteGroups", 2, {"GroupsNames": [queue.name]}, "no member")
    describe(p, "deleted", "after DeleteGroups", queue.name)


def part_kinds(p: ShareProbe) -> None:
    queue = Queue(p, "kinds")
    name, classic = queue.name, p.name("classic")
    a = Member(queue).join()
    for case, body in (("all", {}), ("type", {"TypesFilter": ["Share"]}), ("other-type", {"TypesFilter": ["consumer"]})):
        answer = p.quiet("ListGroups", 5, body)
        answer["Groups"] = [group for group in answer["Groups"] if group["GroupId"] == name]
        p.row("share-list-" + case, 16, 5, str(body), "answer", answer)
    a.leave()
    for api, version, body in (
        ("DescribeGroups", 6, {"Groups": [name]}), ("ConsumerGroupDescribe", 1, {"GroupIds": [name]}),
        ("OffsetCommit", 9, commit_body(name, name)), ("OffsetFetch", 9, {"Groups": [{"GroupId": name, "Topics": None}]}),
        ("OffsetDelete", 0, {"GroupId": name, "Topics": [{"Name": name, "Partitions": [{"PartitionIndex": 0}]}]}),
        ("ConsumerGroupHeartbeat", 1, {"GroupId": name, "MemberId": a.id, "RebalanceTimeoutMs": 30000, "SubscribedTopicNames": [name], "TopicPartitions": []}),
        ("JoinGroup", 9, {"GroupId": name, "SessionTimeoutMs": 30000, "RebalanceTimeoutMs": 30000, "ProtocolType": "consumer",
                          "Protocols": [{"Name": "range", "Metadata": meta_bytes(name)}]}),
    ):
        p.run("share-group-asked-by-" + api, api, version, body, "an empty share group")
    p.quiet("OffsetCommit", 9, commit_body(classic, name))
    sent = "a classic group that has only offsets"
    Member(queue).heartbeat("heartbeat-classic", sent, GroupId=classic)
    describe(p, "classic", sent, classic)
    p.run("share-offsets-classic", "DescribeShareGroupOffsets", 1, {"Groups": [{"GroupId": classic, "Topics": None}]}, sent)
    p.run("share-alter-classic", "AlterShareGroupOffsets", 0, alter_body(classic, name, 0), sent)
    p.run("share-delete-classic", "DeleteShareGroupOffsets", 0, delete_body(classic, name), sent)


def part_offsets(p: ShareProbe) -> None:
    queue = Queue(p, "offsets", 3, 3, partitions=2)
    name, absent = queue.name, p.name("absent")

    def ask(case: str, sent: str, body: Body, version: int = 1) -> None:
        p.run("share-offsets-" + case, "DescribeShareGroupOffsets", version, body, sent)

    def alter(case: str, sent: str, body: Body) -> None:
        p.run("share-alter-" + case, "AlterShareGroupOffsets", 0, body, sent)

    def delete(case: str, sent: str, body: Body) -> None:
        p.run("share-delete-" + case, "DeleteShareGroupOffsets", 0, body, sent)

    ask("unknown-group", "all topics", queue.offsets_body())
    ask("unknown-group-named", "partition 0", queue.offsets_body(0))
    ask("empty-name", "group ''", {"Groups": [{"GroupId": "", "Topics": None}]})
    delete("unknown-group", "no member has ever joined", delete_body(name, name))
    a = Member(queue).join()
    ask("assigned", "before the first fetch", queue.offsets_body())
    a.fetch("", "")
    ask("fetched", "0-5 are acquired", queue.offsets_body(0))
    a.acknowledge("", "", (0, 1, ACCEPT), (4, 4, ACCEPT))
    for version in (0, 1):
        ask(f"v{version}", "0, 1 and 4 are accepted", queue.offsets_body(0, 1), version)
    ask("unknown-partition", "partition 9", queue.offsets_body(9))
    ask("unknown-topic", "the topic does not exist", {"Groups": [{"GroupId": name, "Topics": [{"TopicName": absent, "Partitions": [0]}]}]})
    ask("no-topics", "an empty list", {"Groups": [{"GroupId": name, "Topics": []}]})
    alter("live", "one member", alter_body(name, name, 0))
    delete("live", "one member", delete_body(name, name))
    a.acknowledge("", "", (2, 3, ACCEPT), (5, 5, ACCEPT))
    a.leave()
    alter("empty-name", "group ''", alter_body("", name, 0))
    alter("unknown-topic", "the topic does not exist", alter_body(name, absent, 0))
    alter("unknown-partition", "partition 9", alter_body(name, name, 0, 9))
    alter("no-topics", "an empty list", {"GroupId": name, "Topics": []})
    for case, offset in (("beyond", 100), ("minus-1", -1), ("minus-5", -5), ("back", 1)):
        alter(case, f"offset {offset}; the log ends at 6", alter_body(name, name, offset))
        ask("after-" + case, f"altered to {offset}", queue.offsets_body(0))
    a = a.restart()
    a.fetch("fetch-after-alter", "altered to 1")
    a.acknowledge("", "", (1, 5, ACCEPT))
    a.leave()
    alter("new-group", "the group does not exist", alter_body(p.name("new"), name, 2))
    describe(p, "made-by-alter", "no member has ever joined", p.name("new"))
    ask("made-by-alter", "all topics", {"Groups": [{"GroupId": p.name("new"), "Topics": None}]})
    delete("empty-name", "group ''", delete_body("", name))
    delete("unknown-topic", "the topic does not exist", delete_body(name, absent))
    delete("no-topics", "an empty list", delete_body(name))
    delete("offsets", "no member", delete_body(name, name))
    delete("again", "the same again", delete_body(name, name))
    ask("deleted", "all topics", queue.offsets_body())
    ask("deleted-named", "partition 0", queue.offsets_body(0))
    a = a.restart()
    a.fetch("fetch-after-delete", "the offsets were deleted")
    a.acknowledge("", "", (0, 5, ACCEPT))
    a.leave()
    p.quiet("DeleteGroups", 2, {"GroupsNames": [name]})
    ask("deleted-group", "partition 0", queue.offsets_body(0))


SETTINGS = {
    "share.auto.offset.reset": ("none", "EARLIEST", "by_duration", "by_duration:1h", "by_duration:-PT1H", "by_duration:P1DT2H"),
    "share.isolation.level": ("serializable", "read_committed"),
    "share.record.lock.duration.ms": ("999", "60001", "soon", "60000"),
    "share.delivery.count.limit": ("1", "11", "10"),
    "share.partition.max.record.locks": ("99", "4001", "4000"),
    "share.renew.acknowledge.enable": ("maybe", "false"),
    "share.session.timeout.ms": ("44999", "60001", "60000"),
    "share.heartbeat.interval.ms": ("4999", "15001", "6000"),
    "share.assignment.interval.ms": ("-2", "15001", "500"),
}


def part_settings(p: ShareProbe) -> None:
    def show(case: str, group: str) -> None:
        for name in SETTINGS:
            body = {"Resources": [{"ResourceType": GROUP_RESOURCE, "ResourceName": group, "ConfigurationKeys": [name]}], "IncludeSynonyms": True}
            p.run(f"share-{case}-{name}", "DescribeConfigs", 4, body, "with synonyms")

    queue = Queue(p, "settings")
    show("default", p.name("plain"))
    for name, values in SETTINGS.items():
        for value in values:
            p.run(f"share-set-{name}={value}", "IncrementalAlterConfigs", 1, settings_body(queue.name, {name: value}), "")
    settle(p.connect())
    show("changed", queue.name)
    Member(queue).join().heartbeat("heartbeat-own-interval", "share.heartbeat.interval.ms=6000")


def part_acls(p: ShareProbe) -> None:
    queue = Queue(p, "acls", 1)
    name = queue.name
    grants = [acl(GROUP, name, "carol", "all"), acl(GROUP, name, "bob", "read"), acl(TOPIC, name, "bob", "describe"),
              acl(GROUP, name, "alice", "read"), acl(TOPIC, name, "alice", "read")]
    p.quiet("CreateAcls", 3, {"Creations": grants})
    settle(p.connect())
    for user, sent in (("nobody", "no ACL"), ("carol", "All on the group"), ("bob", "Read on the group, Describe on the topic"),
                       ("alice", "Read on both")):
        other, a = Member(queue, "other").join(), Member(queue)
        a.connection = sasl.login(kw.Connection(p.host, p.sasl_port, 20), user)
        case = "acl-" + user
        p.run(f"share-{case}-describe", "ShareGroupDescribe", 1, {"GroupIds": [name], "IncludeAuthorizedOperations": True}, sent, conn=a.connection)
        a.heartbeat(case + "-heartbeat", sent)
        a.fetch(case + "-fetch", sent)
        a.acknowledge(case + "-ack", sent, (0, 0, ACCEPT))
        a.leave()
        other.leave()
        for what, api, version, body in (("offsets-all", "Describe", 1, queue.offsets_body()), ("offsets", "Describe", 1, queue.offsets_body(0)),
                                         ("alter", "Alter", 0, alter_body(name, name, 0)), ("delete", "Delete", 0, delete_body(name, name))):
            p.run(f"share-{case}-{what}", api + "ShareGroupOffsets", version, body, sent, conn=a.connection)


PARTS = [part_members, part_kinds, part_offsets, part_settings, part_acls]
