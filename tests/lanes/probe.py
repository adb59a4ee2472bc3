#!/usr/bin/env python3
"""Sends brokers the requests that a real Kafka answered, and compares outcome, error codes and all fields of the answers.

    probe.py                compare; fails on a difference without a reason, and on a reason without a difference
    probe.py --update       rewrite the tables of differences: known reasons stay, new differences get the reason `TODO`
    probe.py --security     only the section `security`; also with --update
    probe.py --record       write the golden answers of the section `security` from a real Kafka; needs Java and Maven

Kafka's answers: tests/golden/probe/semantics.tsv of one broker, semantics-3-brokers.tsv of three. Reasons:
tests/golden/differences.md. The number of differences has a
limit. The section `security` has its own answers (security.tsv, security-off.tsv), its own reasons and its own limit.
"""
import os
import re
import subprocess
import sys
import time

import differences
from brokers import ROOT, Cluster, LaneFailed, main, say, testing_properties
from kafka import Kafka

GOLDEN = os.path.join(ROOT, "tests", "golden", "probe")
COUNTED = "Other answers"
# A client that asks a moment later is answered as by Kafka: these may differ or not, and count whether they do or not.
MOMENTARY = "Answers that depend on the moment"
COUNTED_MAX = 25
SECTIONS = "^(api_versions|framing|metadata|produce|idempotence|fetch|list_offsets|topics|configs|cluster|internal|groups|groups_848|transactions)$"
ABSENT = "not asked"
SECURITY = "Security"
SECURITY_MAX = 10


def read_answers(lines):
    """case -> ('outcome: codes', fields), from the probe's columns 5 to 7."""
    found = {}
    for line in lines:
        if line.startswith("#") or line.startswith("case\t"):
            continue
        fields = (line.rstrip("\n") + "\t\t\t").split("\t")
        found[fields[0]] = ((fields[4] + (": " + fields[5] if fields[5] else "")).strip(), fields[6])
    return found


def only_served(ours, kafka):
    """ApiVersions: what is told must be told as Kafka tells it; what is not told is not served."""
    told = ours["api-versions-v4"][1]
    served = set(re.findall(r"\b(\d+):\d+-\d+", told)) | set(re.findall(r"Name=([\w.]+)", told))
    served.remove("ottla.version")  # Kafka has no such feature; the lane `tools` shows it
    def cut(fields):
        fields = re.sub(r"(?<=ApiKeys=\[)[^\]]*", lambda keys: " ".join(k for k in keys.group().split() if k.split(":")[0] in served), fields)
        fields = re.sub(r" ?\{Name=([\w.]+)[^}]*\}", lambda feature: feature.group() if feature.group(1) in served else "", fields)
        # An answer's first bytes tell how many entries it has.
        return re.sub(r"(?<=first-bytes=0000000000)[0-9a-f]{2}0000", "<count>", fields).replace("[ ", "[")
    for answers in (ours, kafka):
        for case, (outcome, fields) in answers.items():
            if case.startswith(("api-versions", "frame-")):
                answers[case] = (outcome, cut(fields))


def sides(mine, theirs):
    """How two answers differ: outcome and codes, or else the words of the fields that only one has."""
    if mine[0] != theirs[0]:
        return mine[0], theirs[0]
    words = [answer[1].split(" ") for answer in (mine, theirs)]
    only = [" ".join(w for w in one if w not in other) or "in another order" for one, other in (words, words[::-1])]
    return "fields: " + only[0].replace("|", "¦"), "fields: " + only[1].replace("|", "¦")


def compare(ours, kafka):
    """case -> (ours, Kafka's) of all that differs."""
    absent = (ABSENT, "")
    cases = list(kafka) + [c for c in ours if c not in kafka]
    return {c: sides(ours.get(c, absent), kafka.get(c, absent)) for c in cases if ours.get(c) != kafka.get(c)}


def check_the_check():
    """The comparison itself must be able to fail, in each of its ways."""
    kafka = {"a": ("answer: 0 NONE", "x=1 y=2"), "b": ("closed", "")}
    assert compare(kafka, kafka) == {}
    assert compare(dict(kafka, a=("closed", "")), kafka) == {"a": ("closed", "answer: 0 NONE")}
    assert compare(dict(kafka, a=("answer: 0 NONE", "x=1 y=3")), kafka) == {"a": ("fields: y=3", "fields: y=2")}
    assert compare({"b": kafka["b"]}, kafka) == {"a": (ABSENT, "answer: 0 NONE")}
    assert compare(dict(kafka, c=("closed", "")), kafka) == {"c": ("closed", ABSENT)}


def run(cluster, name, *words):
    """The output of a program of the probe, which also stays in target/ci."""
    out = subprocess.run([sys.executable] + list(words), cwd=GOLDEN, stdout=subprocess.PIPE, text=True,
                         env=dict(os.environ, PYTHONDONTWRITEBYTECODE="1"))
    kept = os.path.join(ROOT, "target", "ci", "probe-%s.tsv" % name)
    os.makedirs(os.path.dirname(kept), exist_ok=True)
    with open(kept, "w") as file:
        file.write(out.stdout)
    if out.returncode != 0:
        raise LaneFailed("the probe ended with status %d" % out.returncode)
    for broker in cluster.brokers:
        if broker.process.poll() is not None:
            raise LaneFailed("broker %d did not survive the probe:\n%s" % (broker.node, broker.tail()))
    return out.stdout


def ask(count, golden, sections):
    """What `count` brokers answer, and what Kafka did."""
    # The broker that gave the golden answers made topics of one partition.
    settings = [line for line in testing_properties() if not line.startswith("num.partitions=")]
    with Cluster(count, settings) as cluster:
        if count > 1:
            time.sleep(3) # the probe asks at once which brokers there are
        out = run(cluster, count, "probe.py", cluster.bootstrap.split(",")[0], "--section", sections)
    with open(os.path.join(GOLDEN, golden)) as lines:
        return read_answers(out.splitlines()), read_answers(lines)


def ask_security(brokers):
    """Golden file -> what a broker of this kind answers: with SASL and an authorizer, and without."""
    settings = [line for line in testing_properties() if not line.startswith("num.partitions=")]
    secured = brokers(1, settings + testing_properties("golden/probe/security.properties"))
    ports = secured.brokers[0].listen("SASL", "BRIEF")
    with secured:
        found = {"security.tsv": run(secured, "security", "security.py", secured.bootstrap, *map(str, ports))}
    with brokers(1, settings) as cluster:
        found["security-off.tsv"] = run(cluster, "security-off", "probe.py", cluster.bootstrap, "--section", "^security_off$")
    return found


def without_texts(answers):
    """Only the texts of error messages may differ."""
    return {case: (outcome, re.sub(r'ErrorMessage=("[^"]+"|[^"<\s}]+)', "ErrorMessage=<text>", fields)) for case, (outcome, fields) in answers.items()}


def security():
    ours, kafka = {}, {}
    for golden, out in ask_security(Cluster).items():
        ours.update(read_answers(out.splitlines()))
        with open(os.path.join(GOLDEN, golden)) as lines:
            kafka.update(read_answers(lines))
    differing = compare(without_texts(ours), without_texts(kafka))
    differences.judge([SECURITY], differing, "--update" in sys.argv[1:])
    reasons = {reason for _, _, reason in differences.read([SECURITY]).values()}
    say("security, %d cases: %d answers differ from Kafka's, for %d reasons; the limit is %d reasons" % (len(kafka), len(differing), len(reasons), SECURITY_MAX))
    if len(reasons) > SECURITY_MAX:
        raise LaneFailed("%d differences from Kafka in security are more than the limit of %d" % (len(reasons), SECURITY_MAX))


def record():
    for golden, out in ask_security(Kafka).items():
        if "probe stopped here" in out:
            raise LaneFailed("the probe stopped on the way; see target/ci/probe-%s" % golden)
        with open(os.path.join(GOLDEN, golden), "w") as file:
            file.write(out)


def semantics():
    ours, kafka = ask(1, "semantics.tsv", SECTIONS)
    only_served(ours, kafka)
    for answers, more in zip((ours, kafka), ask(3, "semantics-3-brokers.tsv", "^replicas$")):
        answers.update(more)
    differing = compare(ours, kafka)
    say("%d cases: %d answers equal Kafka's in outcome, codes and fields; %d differ" % (len(kafka), len(kafka) - len(differing), len(differing)))
    differences.judge([COUNTED], differing, "--update" in sys.argv[1:], [MOMENTARY])
    counted = len(differences.read([COUNTED, MOMENTARY]))
    say("%d differences have a reason; the limit is %d" % (counted, COUNTED_MAX))
    if counted > COUNTED_MAX:
        raise LaneFailed("%d differences from Kafka are more than the limit of %d" % (counted, COUNTED_MAX))


def lane():
    if "--record" in sys.argv[1:]:
        return record()
    check_the_check()
    if "--security" not in sys.argv[1:]:
        semantics()
    security()


if __name__ == "__main__":
    main(lane)
