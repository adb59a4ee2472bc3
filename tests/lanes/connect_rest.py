"""Sends the same requests to Ottla's and Apache's Connect workers, and compares statuses and answers.

Ottla's answer must have each field of Apache's with the same value, and may have more. Of the fields in `FREE`, only the
type counts. Then the commands of `ottla connect` run against both workers.
"""
import json
from pathlib import Path
from typing import Any

from brokers import Cluster, main
from connect_servers import ApacheWorker, Worker, ottla
from containers import call, expect, wait_for

SOURCE = "org.apache.kafka.connect.file.FileStreamSourceConnector"
SINK = "org.apache.kafka.connect.file.FileStreamSinkConnector"
# Wording, addresses, versions and the layout of forms.
FREE = {"message", "trace", "worker_id", "version", "commit", "groups", "documentation", "display_name", "width", "order_in_group"}


def differences(ours: Any, theirs: Any, path: str = "") -> list[str]:
    if isinstance(ours, dict) and isinstance(theirs, dict):
        found = [f"{path}/{key} is missing" for key in theirs.keys() - ours.keys()]
        for key in theirs.keys() & ours.keys():
            if key not in FREE or type(theirs[key]) not in (type(ours[key]), type(None)):
                found += differences(ours[key], theirs[key], f"{path}/{key}")
        return found
    if isinstance(ours, list) and isinstance(theirs, list) and len(ours) == len(theirs):
        return [line for pair in zip(ours, theirs, strict=True) for line in differences(*pair, f"{path}[]")]
    return [] if ours == theirs else [f"{path}: {ours!r} instead of {theirs!r}"]


class Dialogue:
    """Records a worker's answers."""

    def __init__(self, worker: Worker) -> None:
        self.worker = worker
        self.answers: list[tuple[str, list[Any]]] = []

    def ask(self, method: str, path: str, body: Any = None, view: Any = lambda answer: answer) -> None:
        def attempt() -> tuple[int, Any] | None:
            status, answer = self.worker.request(method, path, body)
            return None if status >= 409 and "rebalance" in str(answer) else (status, answer)
        status, answer = wait_for("the end of a rebalance", attempt)
        self.answers.append((f"{method} {path}", [status, view(answer)]))

    def settle(self, path: str, text: str, count: int = 1) -> None:
        """Records an answer once it has this text."""
        def answer() -> str:
            return json.dumps(self.worker.request("GET", path)[1])
        wait_for(lambda: f"{text} in {answer()}", lambda: answer().count(text) >= count)
        self.ask("GET", path)


def without_tasks(answer: dict[str, Any]) -> dict[str, Any]:
    """Apache's worker makes the tasks after its answer."""
    return answer | {"tasks": []}


def of_topic(answer: dict[str, Any]) -> dict[str, Any]:
    """The validation of one setting. Ottla gives each setting a group."""
    entry, = (entry for entry in answer["configs"] if entry["value"]["name"] == "topic")
    entry["definition"]["group"], entry["value"]["errors"] = None, bool(entry["value"]["errors"])
    return answer | {"configs": entry, "error_count": bool(answer["error_count"])}


def ask_about_mistakes(talk: Dialogue, source: dict[str, str]) -> None:
    for path in ("/", "/health", "/connectors", "/connectors?expand=status", "/nothing", "/connector-plugins/Nothing/config"):
        talk.ask("GET", path)
    talk.ask("GET", "/connector-plugins", view=lambda plugins: {it["class"]: it for it in plugins if it["class"] in (SOURCE, SINK)})
    talk.ask("GET", f"/connector-plugins/{SINK}/config", view=lambda settings: dict.fromkeys(settings[0]))
    wrong = {name: value for name, value in source.items() if name != "topic"}
    for settings in (source, wrong):
        talk.ask("PUT", "/connector-plugins/FileStreamSource/config/validate", settings | {"name": "in"}, of_topic)
    talk.ask("PUT", f"/connector-plugins/{SINK}/config/validate", source)
    for settings in (wrong, {}, source | {"name": "other"}, source | {"tasks.max": "0"}):
        talk.ask("PUT", "/connectors/in/config", settings)
    talk.ask("POST", "/connectors", {"name": "", "config": source})
    for method, parts in (("GET", " config status tasks tasks/0/status offsets pause"), ("PUT", "pause resume stop"),
                          ("POST", "restart tasks/0/restart"), ("DELETE", " offsets")):
        for part in parts.split(" "):
            talk.ask(method, f"/connectors/missing/{part}")


def ask_about_a_life(talk: Dialogue, name: str, settings: dict[str, str], end: str) -> None:
    """`end` is a part of the offsets after the last record."""
    path = f"/connectors/{name}"
    talk.ask("POST", "/connectors", {"name": name, "config": settings}, without_tasks)
    talk.settle(f"{path}/status", "RUNNING", 2)
    talk.ask("POST", "/connectors", {"name": name, "config": settings})
    talk.settle(f"{path}/topics", "lines")
    talk.settle(f"{path}/offsets", end)
    for other in (path, f"{path}/config", f"{path}/tasks/0/status", f"{path}/tasks/1/status", "/connectors?expand=info&expand=status"):
        talk.ask("GET", other)
    talk.ask("GET", f"{path}/tasks", view=lambda tasks: [[task["id"], task["config"]["file"]] for task in tasks])
    for part in ("restart?includeTasks=true&onlyFailed=true", "restart", "tasks/0/restart"):
        talk.ask("POST", f"{path}/{part}")
    talk.ask("DELETE", f"{path}/offsets")
    for verb, text, count in (("pause", "PAUSED", 2), ("resume", "RUNNING", 2)):
        talk.ask("PUT", f"{path}/{verb}")
        talk.settle(f"{path}/status", text, count)
    talk.ask("PUT", f"{path}/stop")
    wait_for("the stop", lambda: "STOPPED" in str(talk.worker.ask("GET", f"{path}/status")))
    talk.settle(f"{path}/status", '"tasks": []')
    offsets = talk.worker.ask("GET", f"{path}/offsets")
    for method, body in (("PATCH", {"offsets": []}), ("DELETE", None), ("PATCH", offsets), ("DELETE", None)):
        talk.ask(method, f"{path}/offsets", body)
        talk.ask("GET", f"{path}/offsets")
    talk.ask("PUT", f"{path}/topics/reset")
    talk.settle(f"{path}/topics", "[]")
    talk.ask("PUT", f"{path}/config", settings | {"tasks.max": 2})
    talk.ask("PATCH", f"{path}/config", {"tasks.max": None, "errors.tolerance": "all"})
    talk.ask("DELETE", path)
    talk.settle("/connectors", "[]")


def converse(worker: Worker, folder: Path, program: str) -> list[tuple[str, list[Any]]]:
    talk = Dialogue(worker)
    source = {"connector.class": SOURCE, "file": f"{folder}/in", "topic": "lines"}
    sink = {"connector.class": SINK, "file": f"{folder}/out", "topics": "given-lines"}
    ask_about_mistakes(talk, source)
    ask_about_a_life(talk, "in", source, '"position": 8')
    ask_about_a_life(talk, "out", sink, '"kafka_offset": 2')
    talk.ask("PUT", "/connectors/bad/config", sink | {"value.converter": "org.apache.kafka.connect.json.JsonConverter"}, without_tasks)
    talk.settle("/connectors/bad/status", "FAILED")
    for command, text in (("validate -", ""), ("create -", ""), ("list", "FAILED"), ("pause in", ""), ("describe in", "PAUSED"),
                          ("resume in", ""), ("reset in --yes", ""), ("describe in", "RUNNING"), ("plugins", SINK), ("delete in", "")):
        printed = call(program, "connect", "--server", worker.url, *command.split(), feed=json.dumps(source | {"name": "in"}))
        expect(text in printed, f"ottla connect {command} printed {printed}")
    return talk.answers


def compare() -> None:
    with Cluster(1) as cluster:
        folder = Path(cluster.folder, "files")
        folder.mkdir()
        (folder / "in").write_text("one\ntwo\n")
        ottla(cluster, "topic", "create", "given-lines", "--partitions", "1")
        ottla(cluster, "produce", "given-lines", feed="one\ntwo\n")
        settings = {"value.converter": "org.apache.kafka.connect.storage.StringConverter", "ottla.allowed.paths": str(folder)}
        own = Worker(cluster, settings)
        with ApacheWorker(cluster, settings, plugins=()) as apache:
            theirs = converse(apache, folder, own.command[0])
        with own:
            ours = converse(own, folder, own.command[0])
    found = [f"{request}: {line}" for (request, our), (_, their) in zip(ours, theirs, strict=True) for line in differences(our, their)]
    expect(not found, "\n".join(found))
    print(f"{len(ours)} answers agree with those of Apache's worker")


if __name__ == "__main__":
    main(compare)
