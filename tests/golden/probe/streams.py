#!/usr/bin/env python3
"""The probe's cases of streams groups. The arguments and the broker's settings are those of share.py."""
import sys

import kafka_wire as kw
import sasl
from acls import GROUP, TOPIC, acl
from probe import coordinator, meta_bytes
from share import run_parts
from share_client import Body, settings_body
from streams_client import NO_TASKS, Application, Member, StreamsProbe


def tasks(*partitions: int, subtopology: str = "0") -> list[Body]:
    return [{"SubtopologyId": subtopology, "Partitions": list(partitions)}]


def part_requests(p: StreamsProbe) -> None:
    app = Application(p, "requests")
    cases: dict[str, Body] = {
        "empty-group": {"GroupId": ""}, "empty-member": {"MemberId": ""}, "empty-rack": {"RackId": ""}, "static": {"InstanceId": "i"},
        "no-timeout": {"RebalanceTimeoutMs": -1}, "no-topology": {"Topology": None}, "null-tasks": dict.fromkeys(NO_TASKS),
        "owned-tasks": {"ActiveTasks": tasks(0)}, "task-offsets": {"TaskOffsets": []}, "epoch-minus-2": {"MemberEpoch": -2},
        "epoch-minus-3": {"MemberEpoch": -3}, "unknown-group": {"MemberEpoch": 3}, "leave-unknown-group": {"MemberEpoch": -1},
    }
    topologies: dict[str, Body] = {
        "pattern": {"SourceTopicRegex": ["a.*"]}, "bad-name": {"SourceTopics": ["a b"]}, "brokers-topic": {"SourceTopics": ["__consumer_offsets"]},
        "no-source": {"SourceTopics": []}, "sized-changelog": {"StateChangelogTopics": [{"Name": "c", "Partitions": 2}]},
        "no-writer": {"RepartitionSourceTopics": [{"Name": "r"}]},
        "loop": {"SourceTopics": [], "RepartitionSourceTopics": [{"Name": "r"}], "RepartitionSinkTopics": ["r"]},
        "bad-copartition": {"CopartitionGroups": [{"SourceTopics": [7]}]},
    }
    for case, fields in cases.items():
        Member(app).heartbeat(case, str(fields), **fields)
    for case, changes in topologies.items():
        Member(app).heartbeat("topology-" + case, str(changes), Topology=app.topology(**changes))
    app.describe("unknown", "after refused joins")
    p.run("streams-describe-empty-id", "StreamsGroupDescribe", 0, {"GroupIds": [""]}, "group ''")


def part_members(p: StreamsProbe) -> None:
    app = Application(p, "members")
    a, b = Member(app), Member(app, "b")
    a.heartbeat("join", "the first member", RackId="r", ClientTags=[{"Key": "zone", "Value": "z"}])
    a.heartbeat("join-again", "epoch 0 again", MemberEpoch=0)
    a.report("report", "its tasks")
    a.heartbeat("plain", "nothing new")
    cases: dict[str, Body] = {
        "epoch-ahead": {"MemberEpoch": 9}, "epoch-behind": {"MemberEpoch": 1}, "unknown-member": {"MemberId": "x"},
        "leave-unknown-member": {"MemberId": "x", "MemberEpoch": -1}, "one-list": {"StandbyTasks": None}, "warmup": {"WarmupTasks": tasks(0)},
        "unknown-task": {"ActiveTasks": tasks(2)}, "unknown-subtopology": {"ActiveTasks": tasks(0, subtopology="9")},
        "late-topology": {"Topology": app.topology()}, "answer-lost": NO_TASKS,
    }
    for case, fields in cases.items():
        a.report(case, str(fields), **fields)
    app.describe("stable", "one member")
    b.heartbeat("other-topology", "without the store", Topology=app.topology(StateChangelogTopics=[]))
    b.heartbeat("newer-topology", "topology epoch 1", Topology=app.topology(1))
    b.heartbeat("second-joins", "the first has all tasks")
    a.heartbeat("revoke", "the first loses a task")
    b.heartbeat("second-waits", "the first has not confirmed")
    app.describe("reconciling", "a task moves")
    a.report("revoked", "the first confirms")
    a.report("previous-epoch", "with its tasks", MemberEpoch=a.epoch - 1)
    a.heartbeat("previous-epoch-no-tasks", "without tasks", MemberEpoch=a.epoch - 1)
    a.report("previous-epoch-more-tasks", "with the revoked task", MemberEpoch=a.epoch - 1, ActiveTasks=tasks(0, 1))
    b.heartbeat("second-gets", "the task is free")
    commits(a)
    b.heartbeat("leave-and-stop", "ShutdownApplication", MemberEpoch=-1, ShutdownApplication=True)
    app.describe("assigning", "a member has left")
    a.heartbeat("stopped", "the other member asked for that")
    a.leave()
    app.describe("empty", "all have left")
    a.heartbeat("join-after-stop", "the group was empty")


def commits(a: Member) -> None:
    """The member has partition 0 since its previous epoch, and has given up partition 1."""
    p, app = a.p, a.application
    coordinator(p, app.name, 1)
    given = p.quiet("InitProducerId", 4, {"TransactionalId": app.name, "TransactionTimeoutMs": 60000}, tries=100, until=lambda r: r["ErrorCode"] == 0)
    producer = {"TransactionalId": app.name, "ProducerId": given["ProducerId"], "ProducerEpoch": given["ProducerEpoch"]}
    p.quiet("AddOffsetsToTxn", 3, {"GroupId": app.name, **producer})
    for case, member, epoch, partition in (("own", a.id, a.epoch, 0), ("ahead", a.id, a.epoch + 1, 0), ("older", a.id, a.epoch - 1, 0),
                                           ("older-revoked", a.id, a.epoch - 1, 1), ("too-old", a.id, 1, 0), ("unknown", "x", a.epoch, 0),
                                           ("outside", "", -1, 0)):
        body, sent = {"MemberId": member, **app.offsets(partition)}, f"member '{member}', epoch {epoch}, partition {partition}"
        p.run("streams-commit-" + case, "OffsetCommit", 9, {"GenerationIdOrMemberEpoch": epoch, **body}, sent)
        p.run("streams-txn-commit-" + case, "TxnOffsetCommit", 3, {"GenerationId": epoch, **producer, **body}, sent)
        group = {"GroupId": app.name, "MemberId": member or None, "MemberEpoch": epoch, "Topics": None}
        p.run("streams-fetch-" + case, "OffsetFetch", 9, {"Groups": [group]}, sent)
    p.run("streams-commit-v8", "OffsetCommit", 8, {"MemberId": a.id, "GenerationIdOrMemberEpoch": a.epoch, **app.offsets(0)}, "no member epochs")
    p.quiet("EndTxn", 3, {"Committed": True, **producer})


def part_standbys(p: StreamsProbe) -> None:
    app = Application(p, "standbys", 1, num_standby_replicas=1)
    a, b = Member(app), Member(app, "b")
    a.heartbeat("endpoint-first", "one process", UserEndpoint={"Host": "a", "Port": 1})
    b.heartbeat("endpoint-second", "it gets the standby", UserEndpoint={"Host": "b", "Port": 2})
    a.report("endpoint-news", "an older endpoint epoch")
    a.heartbeat("endpoint-known", "the present endpoint epoch")
    app.describe("standbys", "two processes")
    app.configure(num_standby_replicas=0, heartbeat_interval_ms=6000)
    b.heartbeat("standby-revoked", "other settings")
    for name, value in (("num.standby.replicas", "3"), ("session.timeout.ms", "1"), ("heartbeat.interval.ms", "99999"), ("initial.rebalance.delay.ms", "-1")):
        p.run("streams-set-" + name, "IncrementalAlterConfigs", 1, settings_body(app.name, {"streams." + name: value}), value)


def part_delays(p: StreamsProbe) -> None:
    app = Application(p, "delay", initial_rebalance_delay_ms=40000)
    Member(app).heartbeat("initial-delay", "topology epoch 2", Topology=app.topology(2))
    Member(app, "b").heartbeat("stale-topology", "topology epoch 1", Topology=app.topology(1))
    app = Application(p, "interval", assignment_interval_ms=15000)
    Member(app).heartbeat()
    Member(app, "b").heartbeat("assignment-interval", "just after an assignment")


def part_topics(p: StreamsProbe) -> None:
    app = Application(p, "topics", has_changelog=False)
    table, moved, a = p.name("table"), app.name + "-repartition", Member(app)
    app.subtopologies = [
        {"SubtopologyId": "0", "SourceTopics": [app.name], "RepartitionSinkTopics": [moved]},
        {"SubtopologyId": "1", "SourceTopics": [table], "RepartitionSourceTopics": [{"Name": moved}],
         "StateChangelogTopics": [{"Name": app.changelog, "ReplicationFactor": 1, "TopicConfigs": [{"Key": "cleanup.policy", "Value": "compact"}]}],
         "CopartitionGroups": [{"SourceTopics": [0], "RepartitionSourceTopics": [0]}]}]
    a.heartbeat("missing-source", "a join with a table that does not exist")
    app.describe("not-ready", "a source topic is missing")
    p.topic("table", 3)
    app.settle()
    a.heartbeat("missing-internal", "the table has 3 partitions")
    for name in (moved, app.changelog):
        p.wait_topic(name, 3)
    app.settle()
    a.heartbeat("topics-created", "the broker has created the internal topics")
    app.describe("ready", "with internal topics")
    resource = {"ResourceType": 2, "ResourceName": app.changelog, "ConfigurationKeys": ["cleanup.policy"]}
    p.run("streams-changelog-settings", "DescribeConfigs", 4, {"Resources": [resource]}, "from the topology")
    p.quiet("CreatePartitions", 3, {"Topics": [{"Name": table, "Count": 4, "Assignments": None}], "TimeoutMs": 10000})
    app.settle()
    a.report("source-grew", "the internal topics have too few partitions")
    other = Application(p, "unequal")
    joined = other.topology(SourceTopics=[other.name, table], CopartitionGroups=[{"SourceTopics": [0, 1]}], StateChangelogTopics=[])
    Member(other).heartbeat("not-copartitioned", "2 and 4 partitions", Topology=joined)


def part_kinds(p: StreamsProbe) -> None:
    app = Application(p, "kinds")
    name, a = app.name, Member(app)
    joins = {"GroupId": name, "MemberId": "m", "SubscribedTopicNames": [name]}
    classic = {"GroupId": name, "SessionTimeoutMs": 30000, "RebalanceTimeoutMs": 30000, "ProtocolType": "consumer",
               "Protocols": [{"Name": "range", "Metadata": meta_bytes(name)}]}
    p.quiet("OffsetCommit", 9, app.offsets(0))
    app.describe("classic", "a classic group with offsets")
    a.heartbeat("join-empty-classic", "a classic group with offsets")
    p.run("streams-asked-by-JoinGroup", "JoinGroup", 9, classic, "with a member")
    p.run("streams-delete-live", "DeleteGroups", 2, {"GroupsNames": [name]}, "with a member")
    for state in ("live", "empty"):
        answer = p.quiet("ListGroups", 5, {"TypesFilter": ["Streams"]})
        p.row("streams-list-" + state, 16, 5, "by type", "answer", {"Groups": [group for group in answer["Groups"] if group["GroupId"] == name]})
        for api, version, body in (
            ("DescribeGroups", 6, {"Groups": [name]}), ("ConsumerGroupDescribe", 1, {"GroupIds": [name]}), ("ShareGroupHeartbeat", 1, joins),
            ("ConsumerGroupHeartbeat", 1, {"RebalanceTimeoutMs": 30000, "TopicPartitions": [], **joins}),
            ("Heartbeat", 4, {"GroupId": name, "MemberId": a.id}), ("SyncGroup", 5, {"GroupId": name, "MemberId": a.id}),
            ("LeaveGroup", 5, {"GroupId": name, "Members": [{"MemberId": a.id}]}), ("OffsetFetch", 9, {"Groups": [{"GroupId": name, "Topics": None}]}),
            ("OffsetDelete", 0, {"GroupId": name, "Topics": [{"Name": name, "Partitions": [{"PartitionIndex": 0}]}]}),
        ):
            p.run(f"streams-{state}-asked-by-{api}", api, version, body, state)
        a.leave()
    p.run("streams-delete-empty", "DeleteGroups", 2, {"GroupsNames": [name]}, "without members")
    a.heartbeat("join-after-deletion", "another topology", Topology=app.topology(StateChangelogTopics=[]))
    a.leave()
    p.quiet("JoinGroup", 3, classic)
    a.heartbeat("join-live-classic", "a classic member has taken the empty group")


def part_acls(p: StreamsProbe) -> None:
    app = Application(p, "rights", has_changelog=False)
    grants = [acl(GROUP, app.name, user, "read") for user in ("carol", "bob", "alice")] + [acl(TOPIC, app.changelog, "alice", "create")]
    grants += [acl(TOPIC, topic, user, "describe") for user in ("bob", "alice") for topic in (app.name, app.changelog)]
    p.quiet("CreateAcls", 3, {"Creations": grants})
    app.settle()
    for user, sent in (("bob", "Read on the group, Describe on the topics"), ("nobody", "no ACL"), ("carol", "Read on the group"), ("alice", "also Create")):
        a = Member(app)
        a.connection = sasl.login(kw.Connection(p.host, p.sasl_port, 20), user)
        a.heartbeat(f"acl-{user}-join", sent)
        body = {"GroupIds": [app.name], "IncludeAuthorizedOperations": True}
        p.run(f"streams-acl-{user}-describe", "StreamsGroupDescribe", 0, body, sent, conn=a.connection)
        if user == "alice":
            p.wait_topic(app.changelog, 2)
        app.settle()
        a.heartbeat(f"acl-{user}-later", sent)


if __name__ == "__main__":
    run_parts("streams", StreamsProbe, [part_requests, part_members, part_standbys, part_delays, part_topics, part_kinds, part_acls], *sys.argv[1:])
