"""The requests of streams groups, for the cases of streams.py: an application with its own topics, and its members."""
import time
from typing import Any

from acls import settle
from probe import Probe, coordinator
from share_client import Body, settings_body

NO_TASKS: Body = {"ActiveTasks": [], "StandbyTasks": [], "WarmupTasks": []}


class StreamsProbe(Probe):
    """A probe that takes the detail of a status for a message."""

    sasl_port = 0

    def show(self, value: Any, name: str, codes: list[int], messages: list[str]) -> str:
        if name == "StatusDetail":
            messages.append(value)
            return "<text>"
        return super().show(value, name, codes, messages)


class Application:
    """A group that reads the topic of its name, and has one store. It assigns tasks without delay, unless a setting says otherwise."""

    def __init__(self, p: StreamsProbe, short: str, partitions: int = 2, has_changelog: bool = True, **settings: int) -> None:
        self.p, self.name = p, p.topic(short, partitions)
        self.changelog = self.name + "-store-changelog"
        if has_changelog:
            p.topic(short + "-store-changelog", partitions)
        self.subtopologies: list[Body] = [{"SubtopologyId": "0", "SourceTopics": [self.name], "StateChangelogTopics": [{"Name": self.changelog}]}]
        coordinator(p, self.name)
        p.quiet("StreamsGroupDescribe", 0, {"GroupIds": [self.name]}, tries=100, until=lambda answer: answer["Groups"][0]["ErrorCode"] == 69)
        self.configure(**{"initial_rebalance_delay_ms": 0, "assignment_interval_ms": 0, **settings})

    def configure(self, **settings: int) -> None:
        wanted = {"streams." + name.replace("_", "."): str(value) for name, value in settings.items()}
        self.p.quiet("IncrementalAlterConfigs", 1, settings_body(self.name, wanted))
        self.settle()

    def settle(self) -> None:
        """Kafka's coordinator sees new metadata a moment after its broker."""
        settle(self.p.connect())
        time.sleep(0.3)

    def topology(self, epoch: int = 0, **changes: Any) -> Body:
        """The changes apply to the first subtopology."""
        return {"Epoch": epoch, "Subtopologies": [{**self.subtopologies[0], **changes}, *self.subtopologies[1:]]}

    def describe(self, case: str, sent: str) -> None:
        self.p.run("streams-describe-" + case, "StreamsGroupDescribe", 0, {"GroupIds": [self.name]}, sent)

    def offsets(self, *partitions: int) -> Body:
        return {"GroupId": self.name, "Topics": [{"Name": self.name, "Partitions": [{"PartitionIndex": one, "CommittedOffset": 0} for one in partitions]}]}


class Member:
    """The only thread of a process. It keeps its epochs and its tasks."""

    def __init__(self, application: Application, label: str = "a") -> None:
        self.application, self.p, self.id = application, application.p, label
        self.connection = self.p.connect(20)
        self.epoch = self.endpoint_epoch = 0
        self.tasks = NO_TASKS

    def heartbeat(self, case: str = "", sent: str = "", **fields: Any) -> None:
        """Without a case, the answer is not reported."""
        body = {"GroupId": self.application.name, "MemberId": self.id, "MemberEpoch": self.epoch, "EndpointInformationEpoch": self.endpoint_epoch, **fields}
        if body["MemberEpoch"] == 0:
            body = {"RebalanceTimeoutMs": 60000, "ProcessId": "process-" + self.id, "Topology": self.application.topology(), **NO_TASKS, **body}
        if case:
            answer = self.p.run("streams-" + case, "StreamsGroupHeartbeat", 0, body, sent, conn=self.connection)
        else:
            answer = self.connection.call("StreamsGroupHeartbeat", 0, body)
        if answer.get("ErrorCode") == 0:
            self.epoch, self.endpoint_epoch = max(answer["MemberEpoch"], 0), answer["EndpointInformationEpoch"]
            if answer["ActiveTasks"] is not None:
                self.tasks = {name: answer[name] for name in NO_TASKS}

    def report(self, case: str = "", sent: str = "", **fields: Any) -> None:
        """A heartbeat that names the member's tasks."""
        self.heartbeat(case, sent, **{**self.tasks, **fields})

    def leave(self) -> None:
        self.heartbeat(MemberEpoch=-1)
