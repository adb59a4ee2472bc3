"""Compares Ottla's schema registry with the recorded answers and the recorded topic of another registry.

The recordings and the reasons for all differences are in tests/golden/registry. Knows no client library.
"""
import itertools
import json
import os
import subprocess
import sys
import time
from urllib.parse import quote, unquote_plus

import differences
from brokers import ROOT, LaneFailed, binary, say
from schemas_meaning import answer_sides, brief, check_the_check, fields, id_names, is_registration, meaning
from wire import Connection

GOLDEN = os.path.join(ROOT, "tests", "golden", "registry")
sys.path.insert(0, GOLDEN)
import ask

TOPIC = "_schemas"


class Asker(ask.Asker):
    """Sends each request to the next registry, so each broker must know at once what another one has just confirmed."""

    def __init__(self, urls):
        super().__init__(urls[0])
        self.urls = itertools.cycle(urls)

    def ask(self, name, *request):
        # The other brokers may answer for a known id from memory, and so notice its deletion up to a second later.
        if name != "delete-version-for-good-then-id":
            self.url = next(self.urls)
        answer = super().ask(name, *request)
        exchange = self.exchanges[-1]
        if exchange["content_type"] != ask.JSON_TYPE:
            raise LaneFailed("%s: the answer has the content type %s" % (name, exchange["content_type"]))
        if exchange["status"] != 200 and not (isinstance(answer, dict) and answer.get("message")):
            raise LaneFailed("%s: the error %r has no message" % (name, answer))
        if isinstance(answer, dict) and answer.get("is_compatible") is False and not all(answer.get("messages") or [""]):
            raise LaneFailed("%s: the verdict %r gives no reasons" % (name, answer))
        return answer


def ottla(cluster, *words, given=b""):
    out = subprocess.run([binary(), *words, "--bootstrap", cluster.bootstrap], input=given, capture_output=True, timeout=120)
    if out.returncode != 0:
        raise LaneFailed("`ottla %s` ended with status %d: %s" % (" ".join(words), out.returncode, out.stderr.decode()))
    return out.stdout


def recorded_exchanges():
    with open(os.path.join(GOLDEN, "exchanges.jsonl"), encoding="utf-8") as lines:
        return [json.loads(line) for line in lines]


def recorded_records():
    """Key and value of each record, as bytes."""
    with open(os.path.join(GOLDEN, "schemas-topic.txt"), "rb") as lines:
        return [tuple(line.rstrip(b"\n").split(b"\t")[1:]) for line in lines]


def log_end(cluster):
    """The end offset of the topic, from the broker that leads it."""
    deadline = time.monotonic() + 30
    while time.monotonic() < deadline:
        for broker in cluster.brokers:
            with Connection(broker) as connection:
                if ends := connection.log_ends(TOPIC, [0]):
                    return ends[0]
        time.sleep(0.1)
    raise LaneFailed("%s has no leader after 30 s" % TOPIC)


def stored_records(cluster):
    """As `recorded_records`, from the cluster. The value of a tombstone is None."""
    lines = ottla(cluster, "consume", TOPIC, "--output", "json", "--max-messages", str(log_end(cluster)), "--timeout-ms", "30000").splitlines()
    return [tuple(None if r[part] is None else r[part].encode() for part in ("key", "value")) for r in map(json.loads, lines)]


def judge(section, count, differing):
    """Fails on a difference that the section does not list, and on a row without a difference."""
    listed = differences.read([section], os.path.join(GOLDEN, "differences.md"))
    if findings := differences.compare(differing, listed):
        raise LaneFailed("%d finding(s) in the section \"%s\" of tests/golden/registry/differences.md\n  %s" % (
            len(findings), section, "\n  ".join(findings).replace("Kafka's", "recorded")))
    say("%s: %d of %d are equal, and %d differ for a listed reason" % (section, count - len(differing), count, len(differing)))


def differing_answers(ours, our_ids, recorded, recorded_ids):
    theirs = {exchange["name"]: meaning(exchange, recorded_ids) for exchange in recorded}
    mine = {exchange["name"]: meaning(exchange, our_ids) for exchange in ours}
    if list(mine) != list(theirs):
        raise LaneFailed("only one side has the exchanges %s" % sorted(set(mine) ^ set(theirs)))
    return {name: answer_sides(mine[name], theirs[name]) for name in mine if mine[name] != theirs[name]}


def histories(records, ids):
    """key -> the meaning of each of its values, in the order of the topic."""
    found = {}
    for key, value in records:
        found.setdefault(key, []).append("tombstone" if value is None else fields(json.loads(value), ids))
    return found


def compare_records(ours, our_ids, recorded_ids):
    if empty := [key for key, value in ours if value == b""]:
        raise LaneFailed("the key %s has an empty value, which compaction never removes" % empty[0].decode())
    recorded = [(key, value or None) for key, value in recorded_records()]
    mine, theirs = histories(ours, our_ids), histories(recorded, recorded_ids)
    keys = list({**theirs, **mine})
    differing = {}
    for key in (key for key in keys if mine.get(key) != theirs.get(key)):
        # Only the records from the first difference on.
        one, other = mine.get(key, []), theirs.get(key, [])
        same = len(list(itertools.takewhile(lambda pair: pair[0] == pair[1], zip(one, other))))
        differing[key.decode()] = brief(one[same:]), brief(other[same:])
    judge("Keys of `_schemas`", len(keys), differing)
    one, other = ([key for key, _ in records if key.decode() not in differing] for records in (ours, recorded))
    if one != other:
        raise LaneFailed("%s has the recorded keys in another order: %s, not %s" % (TOPIC, one, other))


def answers_and_records(cluster, urls):
    """Asks an empty registry the recorded questions, and compares its answers and its topic."""
    check_the_check()
    differences.check_the_check()
    asker, recorded = Asker(urls), recorded_exchanges()
    ask.questions(asker)
    our_ids, recorded_ids = id_names(asker.exchanges), id_names(recorded)
    judge("Answers", len(recorded), differing_answers(asker.exchanges, our_ids, recorded, recorded_ids))
    compare_records(stored_records(cluster), our_ids, recorded_ids)


def questions_after_a_move(records):
    """Exchanges with the answers that follow from the recordings, for a registry that has read these records."""
    def exchange(name, method, path, request, response):
        return {"name": name, "method": method, "path": path, "request": request, "response": response,
                "status": 404 if "error_code" in response else 200}

    recorded = recorded_exchanges()
    questions = [old for old in recorded if old["name"].startswith("final-")]
    versions = [json.loads(value) for key, value in dict(records).items() if value and json.loads(key)["keytype"] == "SCHEMA"]
    schemas = {v["id"]: {name: v.get(name) for name in ("schema", "schemaType", "references")} for v in versions}
    for number in range(1, max(schemas) + 2):
        questions.append(exchange("id-%d" % number, "GET", "/schemas/ids/%d" % number, None, schemas.get(number, {"error_code": 40403})))
    deleted = {json.loads(key)["subject"]: json.loads(value)["version"] for key, value in records if b"DELETE_SUBJECT" in key}
    for old in (old for old in recorded if is_registration(old) and old["status"] == 200):
        subject = unquote_plus(old["path"].split("/")[2])
        path, query = "/subjects/" + quote(subject, safe=""), old["path"].partition("?")[2]
        request = {name: part for name, part in old["request"].items() if name not in ("id", "version")}
        version = next((v for v in versions if (v["subject"], v["id"]) == (subject, old["response"]["id"])), None)
        found = {name: part for name, part in version.items() if name != "deleted"} if version else {"error_code": 40403}
        questions.append(exchange("look-up-" + old["name"], "POST", path + "?deleted=true&" + query, request, found))
        # A deleted schema would become a new version.
        if version and not version["deleted"] and subject not in deleted:
            questions.append(exchange("register-" + old["name"], "POST", path + "/versions?" + query, request, old["response"]))
    new = exchange("register-new", "POST", "/subjects/new/versions", {"schema": '"bytes"'}, {"id": max(schemas) + 1})
    return questions + [new]


def recorded_topic(cluster, urls):
    """Copies the recorded topic into an empty cluster, as a user does who moves to Ottla."""
    records = recorded_records()
    ottla(cluster, "topic", "create", TOPIC, "--partitions", "1", "--config", "cleanup.policy=compact")
    ottla(cluster, "produce", TOPIC, "--key-separator", "\t", given=b"".join(b"%s\t%s\n" % record for record in records))
    asker, expected = Asker(urls), questions_after_a_move(records)
    for exchange in expected:
        asker.ask(*(exchange[part] for part in ("name", "method", "path", "request")))
    judge("Answers from the recorded topic", len(expected), differing_answers(asker.exchanges, {}, expected, {}))
    stored = stored_records(cluster)
    if stored[:-1] != records:
        raise LaneFailed("%s should have the %d recorded records and one new one, but has %d; the unexpected ones are %s" % (
            TOPIC, len(records), len(stored), [record for record in stored[:-1] if record not in records]))
