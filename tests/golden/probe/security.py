#!/usr/bin/env python3
"""The probe's section `security`: SASL, authorization of every API, ACLs, SCRAM users, delegation tokens and quotas.

    security.py HOST:PORT SASL_PORT BRIEF_PORT [PARTS] > out.tsv        PARTS: a regular expression over the parts' names

It needs one new broker with the settings of security.properties; PORT is its PLAINTEXT listener. The columns are those of probe.py.
Unlike there, arrays keep the broker's order, except those in `HASH_ORDER`, and error messages stand among the fields too.

`admin` is a super user. `nobody` has no ACL. `bob` may describe every topic, group and transactional id of the run, and the
cluster. `alice` may do everything with those whose names start with `ok-`, and nothing else. `carol`'s ACLs change.
"""
import base64
import re
import struct
import sys
import time

import kafka_wire as kw
import sasl
from acls import (ALLOW, CLUSTER, DENY, GROUP, LITERAL, MATCH, OPERATIONS, PREFIXED, TOKEN, TOPIC, TRANSACTION, USER, acl, on_cluster,
                  settle, where)
from probe import UNKNOWN_ID, Probe, coordinator, dig, fetch_body, meta_bytes, produce_body

ONE_RECORD = kw.batch([(None, "v")])
# API -> its arrays that Kafka fills from a hash map.
HASH_ORDER = {
    "Produce": "Responses", "DescribeAcls": "Resources Acls", "DeleteAcls": "MatchingAcls", "DescribeClientQuotas": "Entries Entity Values",
    "AlterClientQuotas": "Entries Entity", "DescribeDelegationToken": "Tokens", "AlterUserScramCredentials": "Results",
    "DescribeUserScramCredentials": "Results CredentialInfos", "DeleteTopics": "Responses", "DeleteRecords": "Topics",
    "ListGroups": "Groups", "ListTransactions": "TransactionStates", "SaslHandshake": "Mechanisms",
    "AlterReplicaLogDirs": "Results", "WriteTxnMarkers": "Topics", "ElectLeaders": "ReplicaElectionResults",
    "AddPartitionsToTxn": "ResultsByTopicV3AndBelow TopicResults", "ListOffsets": "Topics", "CreateTopics": "Topics",
    "CreatePartitions": "Results", "DescribeGroups": "Groups", "ConsumerGroupDescribe": "Groups", "DeleteGroups": "Results",
    "DescribeTopicPartitions": "Topics",
}


class Secured(Probe):
    """A probe that logs in."""

    def __init__(self, host, port, sasl_port, brief_port):
        super().__init__(host, port)
        self.sasl_port, self.brief_port, self.unordered = sasl_port, brief_port, ()

    def dial(self, port=None):
        return kw.Connection(self.host, port or self.sasl_port, 10.0)

    def ask(self, user, case, api, v, body, sent="", unordered="", **more):
        """One request of a user on a new connection, one row."""
        c = sasl.login(self.dial(), user)
        answer = self.on(c, case, api, v, body, ("as %s " % user + sent).strip(), unordered, **more)
        c.close()
        return answer

    def on(self, c, case, api, v, body, sent="", unordered="", **more):
        self.unordered = (HASH_ORDER.get(api, "") + " " + unordered).split()
        return self.run(case, api, v, body, sent, conn=c, **more)

    def fact(self, case, sent, text):
        self.row(case, None, None, sent, "answer", {}, body=text)

    def is_open(self, c, case):
        """A row that tells whether the connection still takes requests."""
        outcome = ""
        try:
            while code := c.call("Metadata", 13, {"Topics": []}, timeout=3)["ErrorCode"]:
                if outcome:
                    break
                outcome = "error %d, then " % code
            outcome += "open"
        except (kw.Closed, kw.TimedOut) as e:
            outcome += "closed" if isinstance(e, kw.Closed) else "silent"
        self.row(case + "-then", None, None, "Metadata on the same connection", outcome, {})
        c.close()

    def settle(self):
        c = self.connect()
        settle(c)
        c.close()

    def grant(self, user, *acls):
        """Replaces the user's ACLs."""
        self.quiet("DeleteAcls", 3, {"Filters": [where(PrincipalFilter="User:" + user)]})
        if acls:
            self.quiet("CreateAcls", 3, {"Creations": list(acls)})
        self.settle()

    def show(self, value, name, codes, messages):
        if name in ("ThrottleTimeMs", "SessionLifetimeMs") and value > 0:
            return "<positive>"
        if name in ("GroupEpoch", "AssignmentEpoch") and value > 0:
            return "<epoch>" # the section `groups_848` compares them
        if name in ("Hmac", "TokenId") and value:
            return "<%d long>" % len(value)
        if name == "AuthBytes":
            text = re.sub(r"^(r|v)=[^,]+", r"\1=<random>", value.decode(errors="replace"))
            return '"%s"' % (text if ",s=c2FsdCBvZ" in text else re.sub(",s=[^,]+", ",s=<random>", text))
        if isinstance(value, dict):
            parts = []
            for k, x in value.items():
                if k.endswith("ErrorCode"):
                    codes.append(x)
                if k == "ErrorMessage" and x:
                    messages.append(x)
                if (k, x) != ("ThrottleTimeMs", 0):
                    # `clean` masks every `Host`, but the host of an ACL does not vary.
                    parts.append("%s=%s" % ("From" if k == "Host" and "Principal" in value else k, self.show(x, k, codes, messages)))
            return "{" + " ".join(parts) + "}" if name else " ".join(parts)
        if isinstance(value, list):
            if name in self.unordered:
                value = sorted(value, key=lambda x: self.clean(self.show(x, name, [], [])))
            return "[" + " ".join(self.show(x, name, codes, messages) for x in value) + "]"
        return super().show(value, name, codes, messages)

    def clean(self, text):
        return super().clean(re.sub(r"Request Request\(.*?\) needs", "Request <request> needs", text))


# ---- SASL --------------------------------------------------------------------------------------

def shake(p, mechanism="PLAIN", v=1, port=None):
    c = p.dial(port)
    c.call("SaslHandshake", v, {"Mechanism": mechanism})
    return c


def token(p, c, case, data, sent="", v=2):
    return p.on(c, case, "SaslAuthenticate", v, {"AuthBytes": data}, sent)


def bare(p, c, case, data, sent):
    """A SASL message without a request header, as clients send it after a handshake of version 0."""
    try:
        c.send_bytes(struct.pack(">i", len(data)) + data)
        got = c.read_exactly(struct.unpack(">i", c.read_exactly(4))[0])
    except (kw.Closed, kw.TimedOut) as e:
        return p.row(case, None, None, sent, "closed" if isinstance(e, kw.Closed) else "silent", {})
    p.fact(case, sent, p.show(got, "AuthBytes", [], []))
    return got


def scram_login(p, case, mechanism, user, password, nonce=None, is_unknown=False, **more):
    """Rows for each step of a SCRAM login; returns the connection if the login succeeded. If the broker has no such credential,
    only the last step gets a row: the one case `sasl-scram-unknown-user-first` shows at which step such a login fails."""
    c, scram = shake(p, mechanism), sasl.Scram(mechanism, user, password, **more)
    if is_unknown:
        answer = c.call("SaslAuthenticate", 2, {"AuthBytes": scram.first})
        if answer["ErrorCode"] == 0:
            answer = c.call("SaslAuthenticate", 2, {"AuthBytes": scram.final(answer["AuthBytes"])})
        p.row(case + "-last", 36, 2, mechanism, "answer", answer)
    else:
        answer = token(p, c, case + "-first", scram.first, mechanism)
        if answer.get("ErrorCode") == 0:
            answer = token(p, c, case + "-final", scram.final(answer["AuthBytes"], nonce), mechanism)
    if is_unknown:
        return c.close()
    if answer.get("ErrorCode") != 0:
        return p.is_open(c, case)
    p.fact(case + "-signature", "the broker's signature", "right" if answer["AuthBytes"] == scram.expected else "wrong")
    return c


def part_sasl(p):
    def handshake(c, case, mechanism="PLAIN", v=1, sent=""):
        p.on(c, case, "SaslHandshake", v, {"Mechanism": mechanism}, sent or mechanism)
        return c
    p.on(p.dial(), "sasl-metadata-first", "Metadata", 12, {"Topics": []}, "before any handshake")
    for v in (0, 1):
        p.is_open(handshake(p.dial(), "sasl-handshake-v%d" % v, v=v), "sasl-handshake-v%d" % v)
        p.is_open(handshake(p.dial(), "sasl-bad-mechanism-v%d" % v, "GSSAPI", v), "sasl-bad-mechanism-v%d" % v)
    handshake(p.dial(), "sasl-lower-case-mechanism", "plain")
    p.is_open(handshake(shake(p), "sasl-handshake-twice"), "sasl-handshake-twice")
    p.is_open(handshake(sasl.login(p.dial(), "alice"), "sasl-handshake-after-login", sent="no session lifetime"), "sasl-handshake-after-login")
    for case, c in (("sasl-authenticate-first", p.dial()), ("sasl-authenticate-after-login", sasl.login(p.dial(), "alice")),
                    ("sasl-authenticate-plaintext", p.connect())):
        token(p, c, case, sasl.plain("alice"))
        p.is_open(c, case)
    p.is_open(handshake(p.connect(), "sasl-handshake-plaintext"), "sasl-handshake-plaintext")
    for case, c, times in (("once", p.dial(), 1), ("twice", p.dial(), 2), ("after-handshake", shake(p), 1)):
        try:
            told = "ErrorCode=%d" % [c.call("ApiVersions", 0, {}) for _ in range(times)][-1]["ErrorCode"]
        except kw.Closed:
            told = "closed"
        p.fact("sasl-api-versions-" + case, "ApiVersions before the login", told)
    for v in (0, 1):
        token(p, shake(p), "sasl-plain-v%d" % v, sasl.plain("alice"), v=v)
    for case, data in (("good", sasl.plain("alice")), ("bad-password", sasl.plain("alice", "x")), ("unknown-user", sasl.plain("eve")),
                       ("authzid-same", sasl.plain("alice", authzid="alice")), ("authzid-other", sasl.plain("alice", authzid="admin")),
                       ("no-user", b"\0\0x"), ("no-password", b"\0alice\0"), ("two-parts", b"alice\0x"), ("four-parts", b"\0a\0b\0c"), ("empty", b"")):
        c = shake(p)
        token(p, c, "sasl-plain-" + case, data)
        p.is_open(c, "sasl-plain-" + case)
    for case, c, data in (("good", shake(p, v=0), sasl.plain("alice")), ("bad-password", shake(p, v=0), sasl.plain("alice", "x")),
                          ("after-v1", shake(p), sasl.plain("alice")), ("no-handshake", p.dial(), sasl.plain("alice"))):
        bare(p, c, "sasl-bare-" + case, data, "a PLAIN message without a header")
        p.is_open(c, "sasl-bare-" + case)
    token(p, shake(p, v=0), "sasl-authenticate-after-v0", sasl.plain("alice"))
    token(p, shake(p), "sasl-too-large", b"x" * 600000, "600,000 bytes")

    p.quiet("AlterUserScramCredentials", 0, {"Upsertions": [sasl.upsertion("alice", "pw"), sasl.upsertion("a=b,c", "pw", "SCRAM-SHA-512")]})
    p.settle()
    small, large = sasl.HASHES
    for case, mechanism, user, password, more in (
            ("256", small, "alice", "pw", {}), ("512-escaped-name", large, "a=b,c", "pw", {}), ("bad-password", small, "alice", "x", {}),
            ("unknown-user", small, "eve", "x", {"is_unknown": True}), ("other-mechanism", large, "alice", "pw", {"is_unknown": True}),
            ("authzid-same", small, "alice", "pw", {"authzid": "alice"}), ("authzid-other", small, "alice", "pw", {"authzid": "admin"}),
            ("extension", small, "alice", "pw", {"extensions": ",some=thing"}), ("other-nonce", small, "alice", "pw", {"nonce": "abc"})):
        scram_login(p, "sasl-scram-" + case, mechanism, user, password, **more)
    token(p, shake(p, small), "sasl-scram-unknown-user-first", sasl.Scram(small, "eve", "x").first)
    token(p, shake(p, small), "sasl-scram-garbage", b"garbage")
    token(p, shake(p, small), "sasl-scram-channel-binding", b"p=tls-unique,,n=alice,r=abc")
    c, scram = shake(p, small, 0), sasl.Scram(small, "alice", "pw")
    bare(p, c, "sasl-bare-scram-final", scram.final(bare(p, c, "sasl-bare-scram-first", scram.first, small)), small)
    p.is_open(c, "sasl-bare-scram")

    again = {case: sasl.login(p.dial(p.brief_port), "alice") for case in ("same", "other", "bad-password", "mechanism", "late", "expired", "request")}
    token(p, shake(p, port=p.brief_port), "sasl-lifetime", sasl.plain("alice"), "a session of 4 s")
    time.sleep(1.2)
    for case, data in (("same", sasl.plain("alice")), ("other", sasl.plain("admin")), ("bad-password", sasl.plain("alice", "x"))):
        token(p, handshake(again[case], "sasl-again-%s-handshake" % case), "sasl-again-" + case, data, "alice logs in again")
        p.is_open(again[case], "sasl-again-" + case)
    p.is_open(handshake(again["mechanism"], "sasl-again-mechanism", small), "sasl-again-mechanism")
    p.is_open(handshake(again["request"], "sasl-again-request"), "sasl-again-request")
    time.sleep(3)
    p.is_open(again["expired"], "sasl-expired")
    token(p, handshake(again["late"], "sasl-again-late-handshake"), "sasl-again-late", sasl.plain("alice"), "after the session's end")
    p.is_open(again["late"], "sasl-again-late")


# ---- every API ---------------------------------------------------------------------------------

def about_topics(p, shorts):
    """(case, API, version, body) of all requests that name only topics. Those that change a topic come last."""
    names, ids = [p.name(s) for s in shorts], [p.id_of(s) for s in shorts if "missing" not in s] + [UNKNOWN_ID]
    def each(key, keys=names, **fields):
        return [dict(fields, **{key: k}) for k in keys]
    data = [{"Index": 0, "Records": ONE_RECORD}]
    part = [{"Partition": 0, "FetchOffset": 0, "PartitionMaxBytes": 1}]
    setting = {"Name": "retention.ms", "Value": "-1"}
    yield "produce", "Produce", 12, {"Acks": -1, "TimeoutMs": 5000, "TopicData": each("Name", PartitionData=data)}
    yield "produce-id", "Produce", 13, {"Acks": -1, "TimeoutMs": 5000, "TopicData": each("TopicId", ids, PartitionData=data)}
    yield "fetch", "Fetch", 12, {"MaxBytes": 1, "Topics": each("Topic", Partitions=part)}
    yield "fetch-id", "Fetch", 17, {"MaxBytes": 1, "Topics": each("TopicId", ids, Partitions=part)}
    yield "fetch-as-replica", "Fetch", 12, {"ReplicaId": 7, "MaxBytes": 1, "Topics": each("Topic", Partitions=part)}
    yield "list-offsets", "ListOffsets", 9, {"ReplicaId": -1, "Topics": each("Name", Partitions=[{"Timestamp": -2}])}
    yield "metadata", "Metadata", 12, {"Topics": each("Name"), "AllowAutoTopicCreation": False, "IncludeTopicAuthorizedOperations": True}
    yield "metadata-id", "Metadata", 12, {"Topics": each("TopicId", ids, Name=None), "AllowAutoTopicCreation": False, "IncludeTopicAuthorizedOperations": True}
    yield "metadata-all", "Metadata", 10, {"Topics": None, "IncludeTopicAuthorizedOperations": True, "IncludeClusterAuthorizedOperations": True}
    yield "topic-partitions", "DescribeTopicPartitions", 0, {"Topics": each("Name")}
    yield "topic-partitions-all", "DescribeTopicPartitions", 0, {"Topics": []}
    yield "epoch-end", "OffsetForLeaderEpoch", 4, {"ReplicaId": -1, "Topics": each("Topic", Partitions=[{"LeaderEpoch": 0}])}
    yield "producers", "DescribeProducers", 0, {"Topics": each("Name", PartitionIndexes=[0])}
    yield "describe-configs", "DescribeConfigs", 4, {"Resources": each("ResourceName", ResourceType=2, ConfigurationKeys=["retention.ms"])}
    yield "alter-configs", "AlterConfigs", 2, {"Resources": each("ResourceName", ResourceType=2, Configs=[setting]), "ValidateOnly": True}
    yield "incremental-configs", "IncrementalAlterConfigs", 1, {"Resources": each("ResourceName", ResourceType=2, Configs=[setting])}
    yield "delete-records", "DeleteRecords", 2, {"Topics": each("Name", Partitions=[{"Offset": 0}]), "TimeoutMs": 5000}
    yield "create-partitions", "CreatePartitions", 3, {"Topics": each("Name", Count=2, Assignments=None), "TimeoutMs": 5000, "ValidateOnly": True}
    yield "create-topics", "CreateTopics", 4, {"Topics": each("Name", NumPartitions=1, ReplicationFactor=1), "validateOnly": True}
    names, ids = [n.replace("-t", "-d") if n.endswith("-t") else n for n in names], [p.id_of(s[:-1] + "e") for s in shorts if "missing" not in s]
    yield "delete-topics", "DeleteTopics", 6, {"Topics": each("Name", names), "TimeoutMs": 5000}
    yield "delete-topics-id", "DeleteTopics", 6, {"Topics": each("TopicId", ids + [UNKNOWN_ID], Name=None), "TimeoutMs": 5000}


def about_a_group(p, group, shorts):
    names, ids = [p.name(s) for s in shorts], [p.id_of(s) for s in shorts if "missing" not in s] + [UNKNOWN_ID]
    offsets = [{"PartitionIndex": 0, "CommittedOffset": 1}]
    asked = [{"Name": n, "PartitionIndexes": [0]} for n in names]
    yield "commit", "OffsetCommit", 9, {"GroupId": group, "Topics": [{"Name": n, "Partitions": offsets} for n in names]}
    yield "commit-id", "OffsetCommit", 10, {"GroupId": group, "Topics": [{"TopicId": i, "Partitions": offsets} for i in ids]}
    for v in (1, 7):
        yield "offsets-v%d" % v, "OffsetFetch", v, {"GroupId": group, "Topics": asked}
    yield "offsets", "OffsetFetch", 9, {"Groups": [{"GroupId": group, "Topics": asked}]}
    yield "offsets-id", "OffsetFetch", 10, {"Groups": [{"GroupId": group, "Topics": [{"TopicId": i, "PartitionIndexes": [0]} for i in ids]}]}
    yield "offsets-all", "OffsetFetch", 9, {"Groups": [{"GroupId": group, "Topics": None}]}
    yield "offset-delete", "OffsetDelete", 0, {"GroupId": group, "Topics": [{"Name": n, "Partitions": [{"PartitionIndex": 0}]} for n in names]}
    yield "coordinator-v3", "FindCoordinator", 3, {"Key": group}
    yield "join", "JoinGroup", 9, {"GroupId": group, "SessionTimeoutMs": 10000, "MemberId": "m", "ProtocolType": "consumer",
                                   "Protocols": [{"Name": "range", "Metadata": meta_bytes(*names)}]}
    yield "sync", "SyncGroup", 5, {"GroupId": group, "MemberId": "m", "ProtocolType": "consumer", "ProtocolName": "range"}
    yield "heartbeat", "Heartbeat", 4, {"GroupId": group, "MemberId": "m"}
    yield "leave", "LeaveGroup", 5, {"GroupId": group, "Members": [{"MemberId": "m"}]}
    yield "heartbeat-848", "ConsumerGroupHeartbeat", 1, joining(group + "-848", names)


def joining(group, topics):
    return {"GroupId": group, "MemberId": "m", "RebalanceTimeoutMs": 30000, "SubscribedTopicNames": topics, "TopicPartitions": []}


def about_groups(p, sides):
    groups = [p.name(side + end) for end in ("-g", "-missing") for side in sides]
    ids = [p.name(side + end) for end in ("-x", "-missing") for side in sides]
    yield "coordinators", "FindCoordinator", 6, {"CoordinatorKeys": groups}
    yield "coordinators-txn", "FindCoordinator", 6, {"KeyType": 1, "CoordinatorKeys": ids}
    yield "offsets-groups", "OffsetFetch", 9, {"Groups": [{"GroupId": g, "Topics": []} for g in groups]}
    for v in (5, 6):
        yield "describe-groups-v%d" % v, "DescribeGroups", v, {"Groups": groups, "IncludeAuthorizedOperations": True}
    yield "describe-848", "ConsumerGroupDescribe", 1, {"GroupIds": [p.name(s + e) for e in ("-empty", "-busy", "-missing") for s in sides if (s, e) != ("no", "-busy")],
                                                       "IncludeAuthorizedOperations": True}
    yield "list-groups", "ListGroups", 5, {"TypesFilter": ["classic"]}
    yield "describe-transactions", "DescribeTransactions", 0, {"TransactionalIds": ids}
    yield "list-transactions", "ListTransactions", 1, {}
    resources = [{"ResourceType": 32, "ResourceName": g} for g in groups[:len(sides)]]
    yield "describe-group-configs", "DescribeConfigs", 4, {"Resources": [dict(r, ConfigurationKeys=["consumer.session.timeout.ms"]) for r in resources]}
    yield "alter-group-configs", "IncrementalAlterConfigs", 1, {"Resources": resources, "ValidateOnly": True}
    yield "delete-groups", "DeleteGroups", 2, {"GroupsNames": groups}


def about_a_transaction(p, txn, group, shorts, producer):
    names = [p.name(s) for s in shorts]
    who = {"TransactionalId": txn, "ProducerId": producer["ProducerId"], "ProducerEpoch": producer["ProducerEpoch"]}
    data = kw.batch([(None, "v")], attributes=0x10, pid=who["ProducerId"], epoch=who["ProducerEpoch"], sequence=0)
    yield "add-partitions", "AddPartitionsToTxn", 3, dict({"V3AndBelow" + k: x for k, x in who.items()}, V3AndBelowTopics=[{"Name": n, "Partitions": [0]} for n in names])
    yield "add-offsets", "AddOffsetsToTxn", 3, dict(who, GroupId=group)
    yield "txn-commit", "TxnOffsetCommit", 3, dict(who, GroupId=group, Topics=[{"Name": n, "Partitions": [{"CommittedOffset": 1}]} for n in names])
    yield "txn-produce", "Produce", 9, produce_body(9, p.name("ok-t"), None, [(0, data)], txn=txn)
    yield "end-txn", "EndTxn", 3, who


def about_the_cluster(p):
    topic, node = p.name("ok-t"), next(iter(p.nodes))
    yield "describe-cluster", "DescribeCluster", 2, {"IncludeClusterAuthorizedOperations": True}
    yield "init-idempotent", "InitProducerId", 4, {"TransactionalId": None}
    yield "init-transactional", "InitProducerId", 4, {"TransactionalId": p.name("no-x"), "TransactionTimeoutMs": 60000}
    yield "add-partitions-v4", "AddPartitionsToTxn", 4, {"Transactions": [{"TransactionalId": p.name("ok-x"), "Topics": [{"Name": topic, "Partitions": [0]}]}]}
    yield "markers", "WriteTxnMarkers", 1, {"Markers": [{"ProducerId": 5, "Topics": [{"Name": topic, "PartitionIndexes": [0]}]}]}
    yield "elect", "ElectLeaders", 2, {"TopicPartitions": [{"Topic": topic, "Partitions": [0]}]}
    yield "elect-all", "ElectLeaders", 2, {"TopicPartitions": None}
    yield "move-dirs", "AlterReplicaLogDirs", 2, {"Dirs": [{"Path": "/none", "Topics": [{"Name": topic, "Partitions": [0]}]}]}
    yield "log-dirs", "DescribeLogDirs", 4, {"Topics": []}
    yield "reassign", "AlterPartitionReassignments", 0, {"Topics": [{"Name": topic, "Partitions": [{"Replicas": None}]}]}
    yield "reassignments", "ListPartitionReassignments", 0, {"Topics": None}
    yield "config-resources", "ListConfigResources", 1, {"ResourceTypes": [4]}
    resources = [{"ResourceType": kind, "ResourceName": name} for kind, name in ((4, str(node)), (4, ""), (8, str(node)), (16, "metrics"))]
    yield "describe-broker-configs", "DescribeConfigs", 4, {"Resources": [dict(r, ConfigurationKeys=["none"]) for r in resources]}
    yield "alter-broker-configs", "AlterConfigs", 2, {"Resources": resources[:2] + resources[3:], "ValidateOnly": True}
    yield "incremental-broker-configs", "IncrementalAlterConfigs", 1, {"Resources": resources, "ValidateOnly": True}
    yield "quorum", "DescribeQuorum", 2, {"Topics": [{"TopicName": "none", "Partitions": [{}]}]}
    yield "features", "UpdateFeatures", 1, {"FeatureUpdates": [{"Feature": "group.version", "MaxVersionLevel": 1}], "ValidateOnly": True}
    yield "unregister", "UnregisterBroker", 0, {"BrokerId": 77}
    yield "add-voter", "AddRaftVoter", 0, {"ClusterId": "other", "TimeoutMs": 1000, "VoterId": 77}
    yield "remove-voter", "RemoveRaftVoter", 0, {"ClusterId": "other", "VoterId": 77}
    yield "push-telemetry", "PushTelemetry", 0, {}
    yield "describe-acls", "DescribeAcls", 3, where(PrincipalFilter="User:eve")
    yield "create-acls", "CreateAcls", 3, {"Creations": [acl(TOPIC, "t", "eve", "read")] * 2}
    yield "delete-acls", "DeleteAcls", 3, {"Filters": [where(PrincipalFilter="User:eve")] * 2}
    yield "describe-scram", "DescribeUserScramCredentials", 0, {"Users": [{"Name": "eve"}]}
    yield "alter-scram", "AlterUserScramCredentials", 0, {"Deletions": [{"Name": "eve", "Mechanism": 1}], "Upsertions": [sasl.upsertion("dave", "x", iterations=1)]}
    yield "describe-quotas", "DescribeClientQuotas", 1, {"Components": [{"EntityType": "user", "Match": "eve"}]}
    yield "alter-quotas", "AlterClientQuotas", 1, {"Entries": [quota({"user": "eve"}, producer_byte_rate=1)], "ValidateOnly": True}


def part_apis(p):
    def ask_all(user, label, requests):
        for case, api, v, body in requests:
            p.ask(user, "%s-%s" % (label, case), api, v, body, unordered="Topics" if case in ("metadata-all", "metadata-id", "offsets-all") else "")
    def start(side):
        return p.quiet("InitProducerId", 4, {"TransactionalId": p.name(side + "-x"), "TransactionTimeoutMs": 60000}, 100, lambda r: r["ErrorCode"] == 0)
    coordinator(p, "g")
    coordinator(p, "x", 1)
    for side in ("no", "ok"):
        for end in "tde":
            p.topic("%s-%s" % (side, end))
    for side in ("no", "ok"):
        commit = next(about_a_group(p, p.name(side + "-g"), ["no-t", "ok-t"]))
        p.quiet(*commit[1:], tries=100, until=lambda r: dig(r, "Topics", 0, "Partitions", 0, "ErrorCode") == 0)
        p.quiet("ConsumerGroupHeartbeat", 1, joining(p.name(side + "-empty"), [p.name("ok-t")]), 100, lambda r: r["ErrorCode"] == 0)
        p.quiet("ConsumerGroupHeartbeat", 1, {"GroupId": p.name(side + "-empty"), "MemberId": "m", "MemberEpoch": -1})
    p.quiet("ConsumerGroupHeartbeat", 1, joining(p.name("ok-busy"), [p.name("no-t")]))
    producers = {side: start(side) for side in ("no", "ok")}
    kinds = (TOPIC, GROUP, TRANSACTION)
    p.grant("bob", on_cluster("bob", "describe"), *(acl(kind, p.prefix, "bob", "describe", PREFIXED) for kind in kinds))
    p.grant("alice", *(acl(kind, p.name("ok-"), "alice", "all", PREFIXED) for kind in kinds))
    denied, mixed = ["no-t", "no-missing"], ["no-t", "ok-t", "no-missing", "ok-missing"]
    for user in ("nobody", "bob"):
        ask_all(user, user, about_topics(p, denied))
        ask_all(user, user, about_a_group(p, p.name("no-g"), denied))
        ask_all(user, user, about_groups(p, ["no"]))
        ask_all(user, user, about_a_transaction(p, p.name("no-x"), p.name("no-g"), denied, producers["no"]))
        ask_all(user, user, about_the_cluster(p))
    ask_all("alice", "mixed", about_topics(p, mixed))
    ask_all("alice", "mixed", about_a_group(p, p.name("ok-g"), mixed))
    ask_all("alice", "other-group", list(about_a_transaction(p, p.name("ok-x"), p.name("no-g"), mixed, producers["ok"]))[1:3])
    ask_all("alice", "other-id", list(about_a_transaction(p, p.name("no-x"), p.name("ok-g"), mixed, producers["no"]))[1:4])
    p.quiet(*next(about_a_transaction(p, p.name("ok-x"), "", ["no-t", "ok-t"], producers["ok"]))[1:])
    p.ask("alice", "mixed-open-transaction", "DescribeTransactions", 0, {"TransactionalIds": [p.name("ok-x")]}, "it has no-t and ok-t")
    ask_all("alice", "mixed", about_a_transaction(p, p.name("ok-x"), p.name("ok-g"), mixed, producers["ok"]))
    start("ok")
    ask_all("alice", "mixed", about_groups(p, ["no", "ok"]))
    p.ask("nobody", "nobody-produce-acks-0", "Produce", 9, produce_body(9, p.name("no-t"), None, [(0, ONE_RECORD)], acks=0), timeout=2)

    # Which operation on the cluster opens which API: a row lists the requests that are not refused.
    for operation in ("create", "alter", "describe", "cluster-action", "describe-configs", "alter-configs", "idempotent-write"):
        p.grant("carol", on_cluster("carol", operation))
        c, allowed = sasl.login(p.dial(), "carol"), []
        for case, api, v, body in list(about_the_cluster(p)) + list(about_topics(p, denied))[:-2] + list(about_groups(p, ["no"])):
            if case in ("markers", "describe-cluster", "push-telemetry") or case.endswith("-all"):
                continue
            codes = []
            answer = c.call(api, v, body)
            p.show(answer, "", codes, [])
            if case.startswith("list-") and not (answer.get("Groups") or answer.get("TransactionStates") or answer.get("Topics")):
                continue
            if not {29, 30, 31, 53} & set(codes):
                allowed.append(case)
        p.fact("cluster-%s-opens" % operation, "as carol, with this operation on the cluster", " ".join(allowed))
    for operation in ("alter", "cluster-action"):
        p.grant("carol", on_cluster("carol", operation))
        p.ask("carol", "cluster-%s-markers" % operation, "WriteTxnMarkers", 1, {"Markers": [{"Topics": [{"Name": p.name("no-missing"), "PartitionIndexes": [0]}]}]})
    p.grant("eve")

    for case, acls in (("none", []), ("describe", [acl(TOPIC, p.prefix, "carol", "describe", PREFIXED)]),
                       ("create", [acl(TOPIC, p.prefix, "carol", "create", PREFIXED)]),
                       ("cluster-create", [on_cluster("carol", "create")]),
                       ("describe-and-create", [acl(TOPIC, p.prefix, "carol", o, PREFIXED) for o in ("describe", "create")]),
                       ("describe-and-cluster-create", [acl(TOPIC, p.prefix, "carol", "describe", PREFIXED), on_cluster("carol", "create")])):
        p.grant("carol", *acls)
        p.ask("carol", "auto-create-" + case, "Metadata", 12, {"Topics": [{"Name": p.name("auto-" + case)}], "AllowAutoTopicCreation": True})
        p.ask("carol", "create-with-" + case, "CreateTopics", 5, {"Topics": [{"Name": p.name("new"), "NumPartitions": 1, "ReplicationFactor": 1}], "validateOnly": True})
        time.sleep(0.3)
        p.run("auto-create-%s-result" % case, "ListOffsets", 4, {"ReplicaId": -1, "Topics": [{"Name": p.name("auto-" + case), "Partitions": [{"Timestamp": -1}]}]})

    def write(name, pattern=LITERAL, permission=ALLOW, **more):
        return acl(TOPIC, name, "carol", "write", pattern, permission, **more)
    for case, acls in (("literal", [write("a")]), ("prefixed", [write("a", PREFIXED)]), ("wildcard", [write("*")]),
                       ("all", [acl(TOPIC, "a", "carol", "all")]), ("read", [acl(TOPIC, "a", "carol", "read")]),
                       ("denied-literal", [write("a"), write("a", permission=DENY)]), ("denied-wildcard", [write("a"), write("*", permission=DENY)]),
                       ("denied-prefix", [write("ab"), write("a", PREFIXED, DENY)]), ("denied-longer-prefix", [write("a", PREFIXED), write("ab", PREFIXED, DENY)]),
                       ("wildcard-and-denied-one", [write("*"), write("a", permission=DENY)]), ("other-host", [write("a", host="10.0.0.1")])):
        p.grant("carol", *acls)
        p.ask("carol", "idempotent-" + case, "InitProducerId", 4, {"TransactionalId": None}, "KIP-679: WRITE on any topic is enough")
    for user in ("alice", "bob", "carol"):
        p.grant(user)


# ---- ACLs --------------------------------------------------------------------------------------

def part_acls(p):
    topic, group = p.topic("rules"), p.name("rules")
    coordinator(p, group)
    def operations(case, *acls):
        p.grant("carol", *acls)
        c = sasl.login(p.dial(), "carol")
        found = dig(c.call("Metadata", 12, {"Topics": [{"Name": topic}], "IncludeTopicAuthorizedOperations": True}), "Topics", 0)
        of_group = dig(c.call("DescribeGroups", 5, {"Groups": [group], "IncludeAuthorizedOperations": True}), "Groups", 0)
        cluster = c.call("DescribeCluster", 0, {"IncludeClusterAuthorizedOperations": True})["ClusterAuthorizedOperations"]
        def named(bits):
            return "<omitted>" if bits < 0 else ",".join(name for name, bit in OPERATIONS.items() if bits >> bit & 1) or "<none>"
        p.fact("operations-" + case, "as carol: error and authorized operations", "topic=%d:%s group=%d:%s cluster=%s" % (
            found["ErrorCode"], named(found["TopicAuthorizedOperations"]), of_group["ErrorCode"], named(of_group["AuthorizedOperations"]), named(cluster)))
    def everywhere(operation, **more):
        return [acl(kind, name, "carol", operation, **more) for kind, name in ((TOPIC, topic), (GROUP, group), (CLUSTER, "kafka-cluster"))]
    for operation in list(OPERATIONS)[:11]:
        operations("allow-" + operation, *everywhere(operation))
    operations("describe-and-alter-configs", *everywhere("describe"), *everywhere("alter-configs"))
    for operation in ("all", "read", "describe", "alter-configs"):
        operations("deny-" + operation, *everywhere("all"), *everywhere(operation, permission=DENY))
    operations("this-host", *everywhere("read", host="127.0.0.1"))
    operations("other-host", *everywhere("read", host="10.0.0.1"))
    operations("denied-other-host", *everywhere("read"), *everywhere("read", host="10.0.0.1", permission=DENY))
    operations("wildcard", *(acl(kind, "*", "carol", "all") for kind in (TOPIC, GROUP)))
    operations("prefixed-star", acl(TOPIC, "*", "carol", "read", PREFIXED))
    operations("whole-name-as-prefix", acl(TOPIC, topic, "carol", "read", PREFIXED))
    operations("prefix-denies-literal", acl(TOPIC, topic, "carol", "all"), acl(TOPIC, "pb", "carol", "write", PREFIXED, DENY))
    operations("every-user", acl(TOPIC, topic, "*", "read"))
    p.grant("*")
    p.grant("admin", acl(TOPIC, topic, "admin", "all", permission=DENY))
    p.ask("admin", "operations-denied-super-user", "DescribeTopicPartitions", 0, {"Topics": [{"Name": topic}]})
    p.grant("admin")
    p.grant("carol")

    good = acl(TOPIC, "foo", "eve", "read")
    def create(case, *acls, v=3):
        p.ask("admin", "acls-create-" + case, "CreateAcls", v, {"Creations": list(acls)})
    for field, values in (("ResourceType", (0, 1, 99, CLUSTER, TOKEN, USER)), ("ResourcePatternType", (0, 1, 2, 99)), ("Operation", (0, 1, 99, 13, 15)),
                          ("PermissionType", (0, 1, 99)), ("ResourceName", ("", "a b!")), ("Principal", ("", "eve", "User:", ":eve", "Group:eve")),
                          ("Host", ("", "no.address", "10.0.0.0/8"))):
        for value in values:
            create("%s-%s" % (field, re.sub(r"\W", "_", str(value)) or "empty"), good, dict(good, **{field: value}))
    create("cluster-prefixed", acl(CLUSTER, "kafka-cluster", "eve", "read", PREFIXED))
    create("cluster-wildcard", acl(CLUSTER, "*", "eve", "read"))
    create("none")
    p.settle()
    p.ask("admin", "acls-created", "DescribeAcls", 3, where(ResourceTypeFilter=TOPIC))
    p.quiet("DeleteAcls", 3, {"Filters": [where()]})
    create("twice", good, good)
    create("several-v1", good, acl(TOPIC, "foo", "eve", "write", permission=DENY, host="10.0.0.1"), acl(TOPIC, "fo", "eve", "all", PREFIXED),
           acl(TOPIC, "*", "*", "describe"), acl(TOPIC, "food", "dave", "read", PREFIXED), acl(GROUP, "foo", "dave", "read"), v=1)
    p.settle()
    filters = {"any": where(), "name": where(ResourceNameFilter="foo"), "literal": where(ResourceNameFilter="foo", PatternTypeFilter=LITERAL),
               "prefixed": where(PatternTypeFilter=PREFIXED), "match": where(ResourceTypeFilter=TOPIC, ResourceNameFilter="foo", PatternTypeFilter=MATCH),
               "match-no-name": where(PatternTypeFilter=MATCH), "star": where(ResourceNameFilter="*"), "empty-name": where(ResourceNameFilter=""),
               "principal": where(PrincipalFilter="User:dave"), "principal-star": where(PrincipalFilter="User:*"), "bad-principal": where(PrincipalFilter="eve"),
               "host": where(HostFilter="10.0.0.1"), "operation": where(Operation=3), "operation-all": where(Operation=2), "deny": where(PermissionType=DENY)}
    invalid = {"%s-%d" % (field, value): where(**{field: value}, PrincipalFilter="User:none")
               for field in ("ResourceTypeFilter", "PatternTypeFilter", "Operation", "PermissionType") for value in (0, 99)}
    for case, one in dict(filters, **invalid).items():
        p.ask("admin", "acls-describe-" + case, "DescribeAcls", 3, one)
    for case, one in invalid.items():
        p.ask("admin", "acls-delete-" + case, "DeleteAcls", 3, {"Filters": [filters["bad-principal"], one]})
    for case, names in (("none", []), ("overlapping", ["deny", "host"]), ("match", ["match"]), ("rest", ["star", "any"])):
        p.ask("admin", "acls-delete-" + case, "DeleteAcls", 3, {"Filters": [filters[name] for name in names]})


# ---- SCRAM users -------------------------------------------------------------------------------

def part_scram(p):
    def alter(case, deletions=(), upsertions=()):
        p.ask("admin", "scram-" + case, "AlterUserScramCredentials", 0, {"Deletions": [{"Name": n, "Mechanism": m} for n, m in deletions], "Upsertions": list(upsertions)})
    def describe(case, *users, default=None):
        p.settle()
        p.ask("admin", "scram-describe-" + case, "DescribeUserScramCredentials", 0, {"Users": [{"Name": u} for u in users] or default})
    def forget_all():
        for user in p.quiet("DescribeUserScramCredentials", 0, {"Users": None})["Results"]:
            for one in user["CredentialInfos"]:
                p.quiet("AlterUserScramCredentials", 0, {"Deletions": [{"Name": user["User"], "Mechanism": one["Mechanism"]}]})
    forget_all()
    good, large = sasl.upsertion("u1", "pw"), sasl.upsertion("u1", "pw", "SCRAM-SHA-512", 16384)
    describe("no-users")
    alter("nothing")
    for case, change in (("iterations-low", {"Iterations": 4095}), ("iterations-high", {"Iterations": 16385}), ("iterations-minus-1", {"Iterations": -1}),
                         ("mechanism-0", {"Mechanism": 0}), ("mechanism-9", {"Mechanism": 9}), ("empty-name", {"Name": ""}),
                         ("empty-salt", {"Name": "u3", "Salt": b""}), ("empty-password", {"Name": "u3", "SaltedPassword": b""}),
                         ("short-password", {"Name": "u3", "SaltedPassword": b"x"})):
        alter(case, upsertions=[dict(good, **change), sasl.upsertion("u2", "pw")])
    alter("twice", upsertions=[good, good])
    alter("both-mechanisms", upsertions=[good, large])
    alter("set", upsertions=[good])
    alter("set-second", upsertions=[large])
    alter("delete-and-set", [("u1", 1)], [large])
    for case, deletions in (("unknown", [("eve", 1)]), ("other-mechanism", [("u2", 2)]), ("mechanism-0", [("u1", 0)]), ("empty-name", [("", 1)]), ("twice", [("u1", 1)] * 2)):
        alter("delete-" + case, deletions)
    describe("all")
    describe("empty-list", default=[])
    describe("some", "u2", "eve", "u1", "")
    describe("twice", "u1", "u2", "u1")
    c = sasl.login(p.dial(), "u2", "pw", "SCRAM-SHA-256")
    alter("delete", [("u2", 1)])
    describe("deleted", "u2")
    p.is_open(c, "scram-deleted-user")
    forget_all()


# ---- delegation tokens -------------------------------------------------------------------------

def part_tokens(p):
    def principals(*names):
        return [dict(zip(("PrincipalType", "PrincipalName"), name.split(":"))) for name in names]
    def creation(owner=None, renewers=(), life=-1):
        kind, name = owner.split(":") if owner else (None, None)
        return {"OwnerPrincipalType": kind, "OwnerPrincipalName": name, "Renewers": principals(*renewers), "MaxLifetimeMs": life}
    def create(user, case, v=3, **more):
        made = p.ask(user, "tokens-create-" + case, "CreateDelegationToken", v, creation(**more))
        if made.get("ErrorCode") == 0:
            p.members[made["TokenId"]] = "<token:%s>" % case
            p.fact("tokens-create-%s-times" % case, "milliseconds after the issue", "expiry=%d max=%d" % tuple(
                made[k] - made["IssueTimestampMs"] for k in ("ExpiryTimestampMs", "MaxTimestampMs")))
        p.settle()
        return made
    def change(user, case, api, made, period):
        field = "RenewPeriodMs" if api == "Renew" else "ExpiryTimePeriodMs"
        answer = p.ask(user, "tokens-%s-%s" % (api.lower(), case), api + "DelegationToken", 2, {"Hmac": made["Hmac"], field: period})
        if answer.get("ErrorCode") == 0:
            p.fact("tokens-%s-%s-time" % (api.lower(), case), "hours from now", "%d" % round((answer["ExpiryTimestampMs"] / 1000 - time.time()) / 3600))
        p.settle()
    def describe(user, case, owners=None, v=3):
        p.ask(user, "tokens-describe-" + case, "DescribeDelegationToken", v, {"Owners": owners and principals(*owners)})
    def log_in(case, made, mechanism="SCRAM-SHA-256", password=None, extensions=",tokenauth=true", **more):
        password = password or base64.b64encode(made["Hmac"]).decode()
        return scram_login(p, "tokens-login-" + case, mechanism, made["TokenId"], password, extensions=extensions, **more)
    def all_four(c, case, made):
        p.on(c, "tokens-create-" + case, "CreateDelegationToken", 3, creation())
        p.on(c, "tokens-renew-" + case, "RenewDelegationToken", 2, {"Hmac": made["Hmac"], "RenewPeriodMs": -1})
        p.on(c, "tokens-expire-" + case, "ExpireDelegationToken", 2, {"Hmac": made["Hmac"], "ExpiryTimePeriodMs": -1})
        p.on(c, "tokens-describe-" + case, "DescribeDelegationToken", 3, {"Owners": None})
    hour = 3600000
    own = create("alice", "own", renewers=["User:bob"])
    create("alice", "bad-renewer", renewers=["Group:g"])
    create("alice", "for-other-denied", owner="User:bob")
    create("admin", "bad-owner-type", owner="Group:g", life=1)
    short = create("alice", "v1-short", v=1, life=1)
    p.grant("carol", acl(USER, "User:bob", "carol", "create-tokens"))
    other = create("carol", "for-other", owner="User:bob", life=1000 * hour)
    p.grant("carol")
    for user in ("alice", "bob", "carol", "nobody"):
        describe(user, "as-" + user)
    describe("admin", "no-owners", [])
    describe("admin", "of-bob", ["User:bob"])
    describe("admin", "of-carol-v2", ["User:carol"], 2)
    for case, rule in (("token-acl", acl(TOKEN, own["TokenId"], "nobody", "describe")), ("user-acl", acl(USER, "User:bob", "nobody", "describe-tokens"))):
        p.grant("nobody", rule)
        describe("nobody", case)
    p.grant("nobody")
    for api in ("Renew", "Expire"):
        for user, case, made, period in (("alice", "owner", own, 2 * hour), ("bob", "renewer", own, 1000 * hour), ("carol", "requester", other, 3 * hour),
                                         ("nobody", "stranger", own, hour), ("admin", "super-user", own, hour), ("alice", "unknown", {"Hmac": b"x"}, hour),
                                         ("alice", "expired", short, hour)):
            change(user, case, api, made, period)
    change("alice", "default", "Renew", own, -1)
    all_four(p.connect(), "plaintext", own)
    all_four(log_in("256", own), "by-token", own)
    p.grant("bob", on_cluster("bob", "alter"))
    p.on(log_in("512", other, "SCRAM-SHA-512"), "tokens-act-as-owner", "DescribeAcls", 3, where(PrincipalFilter="User:bob"), "bob's token, made by carol")
    p.grant("bob")
    log_in("bad-password", own, password="x")
    log_in("no-extension", own, extensions="", is_unknown=True)
    log_in("unknown", dict(own, TokenId="none"), is_unknown=True)
    log_in("expired", short, is_unknown=True)
    change("alice", "now", "Expire", own, -1)
    change("alice", "again", "Expire", own, -1)
    change("alice", "expired-now", "Expire", short, -1)
    change("bob", "other-now", "Expire", other, -1)
    log_in("removed", own, is_unknown=True)


# ---- quotas ------------------------------------------------------------------------------------

def quota(entity, **values):
    """An entry of AlterClientQuotas; the value None removes a quota."""
    pairs = entity.items() if isinstance(entity, dict) else entity
    return {"Entity": [{"EntityType": kind, "EntityName": name} for kind, name in pairs],
            "Ops": [{"Key": key, "Value": x or 0, "Remove": x is None} for key, x in values.items()]}


def forget_quotas(p):
    p.settle()
    for entry in p.quiet("DescribeClientQuotas", 1, {})["Entries"]:
        p.quiet("AlterClientQuotas", 1, {"Entries": [{"Entity": entry["Entity"], "Ops": [{"Key": x["Key"], "Remove": True} for x in entry["Values"]]}]})
    p.settle()


def part_quotas(p):
    def alter(case, *entries, validate=False, v=1):
        p.ask("admin", "quotas-alter-" + case, "AlterClientQuotas", v, {"Entries": list(entries), "ValidateOnly": validate})
    eve, rate = {"user": "eve"}, {"producer_byte_rate": 1000000}
    good = quota(eve, **rate)
    for case, entry in (("no-entity", quota({}, **rate)), ("bad-type", quota({"planet": "x"}, **rate)), ("empty-type", quota({"": "x"}, **rate)),
                        ("empty-name", quota({"user": ""}, **rate)), ("type-twice", quota([("user", "a"), ("user", "b")], **rate)),
                        ("user-and-ip", quota({"user": "a", "ip": "10.0.0.1"}, **rate)), ("bad-ip", quota({"ip": "not an address"}, connection_creation_rate=1)),
                        ("ip-with-bytes", quota({"ip": "10.0.0.1"}, **rate)), ("user-with-connections", quota(eve, connection_creation_rate=1)),
                        ("bad-key", quota(eve, none=1)), ("remove-bad-key", quota(eve, none=None)), ("key-twice", dict(good, Ops=good["Ops"] * 2)),
                        ("zero", quota(eve, producer_byte_rate=0)), ("negative", quota(eve, request_percentage=-1)), ("fraction", quota(eve, consumer_byte_rate=1.5)),
                        ("huge", quota(eve, producer_byte_rate=1e19)), ("ip-fraction", quota({"ip": None}, connection_creation_rate=1.5)),
                        ("ip-huge", quota({"ip": None}, connection_creation_rate=3e9)), ("no-ops", quota(eve)), ("remove-absent", quota(eve, producer_byte_rate=None)),
                        ("validate", good)):
        alter(case, entry, validate=True)
    alter("entity-twice", good, good, validate=True)
    alter("nothing")
    alter("half-valid", quota({"user": "half"}, producer_byte_rate=5, none=1), quota({"user": "dave"}, request_percentage=12.5, controller_mutation_rate=0.5))
    alter("several-v0", good, quota({"user": None}, **rate), quota({"user": "eve", "client-id": "c"}, **rate), quota({"user": "eve", "client-id": None}, **rate),
          quota({"client-id": "c"}, consumer_byte_rate=7), quota({"ip": "10.0.0.1"}, connection_creation_rate=5), quota({"ip": None}, connection_creation_rate=100000), v=0)
    p.settle()
    for case, strict, *components in (
            ("all", False), ("all-strict", True), ("user", False, ("user", 0, "eve")), ("user-strict", True, ("user", 0, "eve")),
            ("default-user", False, ("user", 1, None)), ("any-user-strict", True, ("user", 2, None)), ("client", False, ("client-id", 0, "c")),
            ("both", True, ("user", 0, "eve"), ("client-id", 2, None)), ("any-ip", False, ("ip", 2, None)), ("unknown", False, ("user", 0, "none")),
            ("bad-type", False, ("planet", 0, "x")), ("empty-type", False, ("", 0, "x")), ("type-twice", False, ("user", 0, "a"), ("user", 0, "b")),
            ("user-and-ip", False, ("user", 2, None), ("ip", 2, None)), ("exact-null", False, ("user", 0, None)), ("default-named", False, ("user", 1, "a")),
            ("any-named", False, ("user", 2, "a")), ("bad-match-type", False, ("user", 9, None))):
        p.ask("admin", "quotas-describe-" + case, "DescribeClientQuotas", 1,
              {"Components": [dict(zip(("EntityType", "MatchType", "Match"), c)) for c in components], "Strict": strict})
    forget_quotas(p)
    p.ask("admin", "quotas-describe-removed", "DescribeClientQuotas", 1, {})


def part_throttling(p):
    """Each case has a client id of its own, because a broker remembers what a client has used."""
    def limited(case, **values):
        p.quiet("AlterClientQuotas", 1, {"Entries": [quota({"client-id": p.name(case)}, **values)]})
        p.settle()
        return p.name(case)
    def pause(c, case, client):
        started = time.monotonic()
        c.call("Metadata", 12, {"Topics": []}, client, 30)
        p.fact("throttle-%s-next" % case, "the next request on the connection", "waits" if time.monotonic() - started > 0.7 else "at once")
    topic, data = p.topic("slow"), kw.batch([(None, "x" * 12000)])
    for case, v in (("produce", 9), ("produce-v5", 5)):
        c, client = sasl.login(p.dial(), "admin"), limited(case, producer_byte_rate=1000)
        p.on(c, "throttle-" + case, "Produce", v, produce_body(v, topic, None, [(0, data)]), "12 kB at 1 kB/s", client=client, waits=1)
        pause(c, case, client)
    c, client = sasl.login(p.dial(), "admin"), limited("fetch", consumer_byte_rate=1000)
    p.on(c, "throttle-fetch", "Fetch", 12, fetch_body(12, topic, None, [(0, 1)]), "12 kB at 1 kB/s", client=client, waits=1)
    pause(c, "fetch", client)
    def creation(short, count, **more):
        return dict({"Topics": [{"Name": p.name(short), "NumPartitions": count, "ReplicationFactor": 1}], "timeoutMs": 10000}, **more)
    p.grant("carol", acl(TOPIC, p.prefix, "carol", "create", PREFIXED), acl(TOPIC, p.prefix, "carol", "alter", PREFIXED), acl(TOPIC, p.prefix, "carol", "delete", PREFIXED))
    client = limited("mutations", controller_mutation_rate=0.1)
    more = {"Topics": [{"Name": topic, "Count": 2, "Assignments": None}], "TimeoutMs": 10000}
    for case, api, v, body in (("burst", "CreateTopics", 6, creation("m1", 5)), ("create-v6", "CreateTopics", 6, creation("m2", 1)),
                               ("validate-v6", "CreateTopics", 6, creation("m2", 1, validateOnly=True)), ("create-v5", "CreateTopics", 5, creation("m3", 1)),
                               ("partitions-v3", "CreatePartitions", 3, more), ("partitions-v2", "CreatePartitions", 2, more),
                               ("delete-v5", "DeleteTopics", 5, {"TopicNames": [p.name("m1")], "TimeoutMs": 10000}),
                               ("delete-v4", "DeleteTopics", 4, {"TopicNames": [p.name("m1")], "TimeoutMs": 10000})):
        p.ask("carol", "throttle-mutations-" + case, api, v, body, "0.1 partitions/s", client=client)
    p.grant("carol")
    c, client = sasl.login(p.dial(), "admin"), limited("requests", request_percentage=0.0001)
    told = any(c.call("Metadata", 12, {"Topics": None}, client, 30)["ThrottleTimeMs"] for _ in range(200))
    p.fact("throttle-requests", "up to 200 requests at 0.0001 %", "throttled" if told else "not throttled")
    forget_quotas(p)


PARTS = [part_sasl, part_apis, part_acls, part_scram, part_tokens, part_quotas, part_throttling]


def main(address, sasl_port, brief_port, parts=""):
    host, port = address.rsplit(":", 1)
    p = Secured(host, int(port), int(sasl_port), int(brief_port))
    print("# Answers collected by security.py. security.tsv is Apache Kafka 4.3.1, one KRaft node with security.properties")
    print("case\tapi\tversion\tsent\toutcome\tcodes\tanswer\tmessages")
    p.meet()
    for part in PARTS:
        if re.search(parts, part.__name__[5:]):
            try:
                part(p)
            except Exception as e:  # a part that breaks must not hide the others
                p.row("part-" + part.__name__[5:], None, None, "", "probe stopped here", {}, body="%s: %s" % (type(e).__name__, e))
    p.quiet("DeleteTopics", 5, {"TopicNames": [t["Name"] for t in p.quiet("Metadata", 1, {"Topics": None})["Topics"] if t["Name"].startswith(p.prefix)], "TimeoutMs": 10000})


if __name__ == "__main__":
    main(*sys.argv[1:])
