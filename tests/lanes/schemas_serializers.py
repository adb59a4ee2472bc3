"""Lets Confluent's serializers for Python, Go and JavaScript write three formats with references, and read each other's records.

Installs the programs of clients/serializers, whose README describes them. Knows nothing of the recorded registry.
"""
import json
import os
import subprocess
import sys
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from brokers import LaneFailed, say

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "clients"))
from catalogue import BUILD, HERE, QUICK_GO, need_command, node_program, run

SOURCE = os.path.join(HERE, "serializers")
SCHEMAS = os.path.join(SOURCE, "schemas.json")
FORMATS = ("avro", "json", "protobuf")
PROGRAM_SECONDS = 120


def python():
    """Adds the serializers' libraries to the virtual environment of the lane `confluent`."""
    venv, pins = os.path.join(BUILD, "venv"), os.path.join(SOURCE, "python", "requirements.txt")
    done = os.path.join(venv, "serializers")
    if not os.path.exists(done) or open(done).read() != open(pins).read():
        if not os.path.exists(os.path.join(venv, "bin", "pip")):
            run("a virtual environment", [sys.executable, "-m", "venv", venv])
        run("pip install", [os.path.join(venv, "bin", "pip"), "install", "-q", "--no-compile", "--no-deps", "-r", pins])
        with open(done, "w") as out:
            out.write(open(pins).read())
    return [os.path.join(venv, "bin", "python"), os.path.join(SOURCE, "python", "client.py")]


def go():
    need_command("go", "golang-go")
    program = os.path.join(BUILD, "clients", "serializers-go")
    run("go build", ["go", "build", "-o", program, "."], cwd=os.path.join(SOURCE, "go"), **QUICK_GO)
    return [program]


def javascript():
    return node_program(os.path.join("serializers", "javascript"))


INSTALLS = (python, go, javascript)


def call(language, argv, given=""):
    try:
        out = subprocess.run(argv, input=given, capture_output=True, encoding="utf-8", timeout=PROGRAM_SECONDS)
    except subprocess.TimeoutExpired:
        raise LaneFailed("%s does not end in %d s" % (" ".join(argv), PROGRAM_SECONDS))
    if out.returncode != 0:
        raise LaneFailed("the program in %s ended with status %d:\n%s" % (language, out.returncode, out.stderr[-3000:]))
    return out.stdout


def check_references(url, line):
    """The record's schema must have exactly one reference: well-known Protobuf files need none."""
    topic, payload = line.split()
    with urllib.request.urlopen("%s/schemas/ids/%d" % (url, int(payload[2:10], 16)), timeout=60) as answer:
        references = json.load(answer).get("references", [])
    if len(references) != 1:
        raise LaneFailed("the schema of %s should have one reference, but has %s" % (topic, references))


def every_pairing(cluster, urls, programs):
    """`programs` maps a language to the start of its command line. Each one writes at its own broker and reads at the next."""
    def everywhere(command, first, given=""):
        def one(n, language):
            return call(language, programs[language] + [command, urls[(first + n) % len(urls)], SCHEMAS], given)
        with ThreadPoolExecutor() as pool:
            return list(pool.map(one, range(len(programs)), programs))

    written = "".join(everywhere("write", 0))
    carried = call("python", programs["python"] + ["carry", urls[0], SCHEMAS, cluster.bootstrap, urls[1]], written)
    if sorted(carried.splitlines()) != sorted(written.splitlines()):
        raise LaneFailed("the producer sent\n%sbut the consumer read\n%s" % (written, carried))
    say("A validated topic refuses an unknown id and plain text. Python's serializer works with four more settings.")
    for line in carried.splitlines():
        check_references(urls[2], line)
    with open(SCHEMAS, encoding="utf-8") as file:
        text = file.read()
    expected = {"%s-%s" % (language, kind): json.loads(text.replace("LANGUAGE", language))[kind]["value"]
                for language in programs for kind in FORMATS}
    for language, out in zip(programs, everywhere("read", 1, carried)):
        read = {topic: json.loads(value) for topic, value in (line.split(" ", 1) for line in out.splitlines())}
        for topic, value in expected.items():
            if read.get(topic) != value:
                raise LaneFailed("%s reads %s from the topic %s, not %s" % (language, read.get(topic), topic, value))
        say("%s registers %d formats with references, and reads the %d records of %s" % (
            language, len(FORMATS), len(expected), ", ".join(programs)))
