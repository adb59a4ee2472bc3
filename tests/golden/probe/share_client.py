"""The requests of share groups, for the cases of share.py: a group with its own topic, and its members."""
import time
import uuid
from typing import Any

import kafka_wire as kw
from probe import Probe, coordinator, dig, produce_body, short_id

Body = dict[str, Any]
# First offset, last offset, and one type for all offsets or one for each.
Acknowledgement = tuple[int, ...]
GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)
GROUP_RESOURCE = 32
# A fetch that must get records waits this long, and any other fetch only briefly.
LONG_WAIT_MS, SHORT_WAIT_MS = 8000, 300


class ShareProbe(Probe):
    """A probe that knows the acknowledgement's error code and message."""

    sasl_port = 0

    def show(self, value: Any, name: str, codes: list[int], messages: list[str]) -> str:
        if name == "AcknowledgeErrorCode":
            codes.append(value)
        if name == "AcknowledgeErrorMessage" and value:
            messages.append(value)
            return "<text>"
        if name == "Partitions" and isinstance(value, list) and all(isinstance(one, int) for one in value):
            value = sorted(value)
        # The number of steps to an assignment depends on how soon the broker has stored the state of the partitions.
        if name in ("MemberEpoch", "GroupEpoch", "AssignmentEpoch") and value > 0:
            return "<epoch>"
        return super().show(value, name, codes, messages)


def settings_body(group: str, settings: dict[str, str]) -> Body:
    configs = [{"Name": name, "ConfigOperation": 0, "Value": value} for name, value in settings.items()]
    return {"Resources": [{"ResourceType": GROUP_RESOURCE, "ResourceName": group, "Configs": configs}]}


class Queue:
    """A topic and a share group of the same name. The group starts at the earliest offset, unless a setting says otherwise."""

    def __init__(self, p: ShareProbe, short: str, *batch_sizes: int, partitions: int = 1, **settings: Any) -> None:
        self.p, self.name, self.partitions = p, p.topic(short, partitions), partitions
        self.topic_id = p.id_of(short)
        coordinator(p, self.name)
        self.configure(**{"auto_offset_reset": "earliest", **settings})
        for size in batch_sizes:
            self.produce(size)

    def configure(self, **settings: Any) -> None:
        wanted = {"share." + name.replace("_", "."): str(value) for name, value in settings.items()}
        self.p.quiet("IncrementalAlterConfigs", 1, settings_body(self.name, wanted))
        asked = {"Resources": [{"ResourceType": GROUP_RESOURCE, "ResourceName": self.name, "ConfigurationKeys": list(wanted)}]}
        self.p.quiet("DescribeConfigs", 4, asked, tries=50,
                     until=lambda answer: {one["Name"]: one["Value"] for one in answer["Results"][0]["Configs"]} == wanted)

    def produce(self, count: int, partition: int = 0, transaction: str | None = None, **header: int) -> None:
        records = kw.batch([(None, "v")] * count, **header)
        self.p.quiet("Produce", 12, produce_body(12, self.name, None, [(partition, records)], txn=transaction), tries=50,
                     until=lambda answer: dig(answer, "Responses", 0, "PartitionResponses", 0, "ErrorCode") == 0)

    def offsets_body(self, *partitions: int) -> Body:
        topics = [{"TopicName": self.name, "Partitions": list(partitions)}] if partitions else None
        return {"Groups": [{"GroupId": self.name, "Topics": topics}]}

    def offsets(self, case: str, sent: str) -> None:
        self.p.run("share-" + case, "DescribeShareGroupOffsets", 1, self.offsets_body(), sent)


class Member:
    """A share consumer with its own connection. It counts the epochs of its membership and of its session."""

    def __init__(self, queue: Queue, label: str = "a") -> None:
        self.queue, self.p, self.id = queue, queue.p, short_id(str(uuid.uuid4()))
        self.p.members[self.id] = f"<member-{label}>"
        self.connection = self.p.connect(20)
        self.epoch = self.session_epoch = 0

    def send(self, case: str, api: str, version: int, body: Body, sent: str) -> Body:
        """Without a case, the answer is not reported."""
        body = {"GroupId": self.queue.name, "MemberId": self.id, **body}
        if not case:
            return self.connection.call(api, version, body)
        return self.p.run("share-" + case, api, version, body, sent, conn=self.connection)

    def heartbeat(self, case: str = "", sent: str = "", **fields: Any) -> Body:
        body = {"MemberEpoch": self.epoch, "SubscribedTopicNames": None if self.epoch else [self.queue.name], **fields}
        answer = self.send(case, "ShareGroupHeartbeat", 1, body, sent)
        if answer.get("ErrorCode") == 0:
            self.epoch = max(answer["MemberEpoch"], 0)
        return answer

    def join(self, **fields: Any) -> "Member":
        """Sends heartbeats until the member has all partitions."""
        for _ in range(300):
            answer = self.heartbeat(SubscribedTopicNames=[self.queue.name], **fields)
            if len(dig(answer, "Assignment", "TopicPartitions", 0, "Partitions", default=[])) == self.queue.partitions:
                return self
            time.sleep(0.1)
        raise TimeoutError(f"no assignment: {answer}")

    def leave(self) -> None:
        if self.session_epoch:
            self.acknowledge("", "", ShareSessionEpoch=-1)
        self.heartbeat(MemberEpoch=-1)

    def restart(self) -> "Member":
        """Kafka reads a group's stored state again only after it has noticed that the group's last connection is closed."""
        self.connection.close()
        time.sleep(1)
        return Member(self.queue).join()

    def topics(self, *acknowledgements: Acknowledgement, partition: int = 0, topic_id: str | None = None) -> list[Body]:
        batches = [{"FirstOffset": first, "LastOffset": last, "AcknowledgeTypes": types} for first, last, *types in acknowledgements]
        return [{"TopicId": topic_id or self.queue.topic_id, "Partitions": [{"PartitionIndex": partition, "AcknowledgementBatches": batches}]}]

    def in_session(self, case: str, api: str, version: int, body: Body, sent: str) -> Body:
        body = {"ShareSessionEpoch": self.session_epoch, **body}
        answer = self.send(case, api, version, body, sent)
        if answer.get("ErrorCode") == 0:
            self.session_epoch = body["ShareSessionEpoch"] + 1
        return answer

    def fetch(self, case: str, sent: str, *acknowledgements: Acknowledgement, version: int = 2, **fields: Any) -> Body:
        body = {"MaxWaitMs": LONG_WAIT_MS, "MinBytes": 1, "MaxBytes": 1 << 20, "MaxRecords": 500, "BatchSize": 500,
                "Topics": self.topics(*acknowledgements), **fields}
        return self.in_session(case, "ShareFetch", version, body, sent)

    def fetch_briefly(self, case: str, sent: str, *acknowledgements: Acknowledgement, **fields: Any) -> Body:
        return self.fetch(case, sent, *acknowledgements, **{"MaxWaitMs": SHORT_WAIT_MS, **fields})

    def acknowledge(self, case: str, sent: str, *acknowledgements: Acknowledgement, version: int = 2, **fields: Any) -> Body:
        body = {"Topics": self.topics(*acknowledgements) if acknowledgements else [], **fields}
        return self.in_session(case, "ShareAcknowledge", version, body, sent)
