"""Reads Ottla's segment files with Kafka's DumpLogSegments. It must print the same records as a consumer gets.

Raft's own entries in a segment take no offset and show as control batches of an unknown type. All other batches are ordinary
ones.
"""
import glob
import os
import re
import subprocess
import time

from brokers import LaneFailed, binary

TOPIC = "dumped"
COMPACTED = "compacted"
COMPACTED_WITHIN_S = 60
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
READER = ("parse.key=true", "parse.headers=true", "key.separator=:", "null.marker=NULL", "headers.delimiter=|", "headers.separator=;",
          "headers.key.separator==")
LINES = "h=a;h=b|key:value\nNULL|k2:NULL\ng=NULL|NULL:v3\nNULL|NULL:NULL\nNULL|:\nx=1|k6:v6\n"
PRINTED = ("print.key=true", "print.headers=true", "print.offset=true", "print.timestamp=true", "key.separator=\t", "headers.separator=;",
           "null.literal=NULL")


def called(tools, *call, stdin=""):
    code, out, err = tools.call(call[0], call[1:], stdin)
    if code != "0":
        raise LaneFailed("%s ended with %s:\n%s%s" % (" ".join(call), code, out, err))
    return out


def words(flag, values):
    return [word for value in values for word in (flag, value)]


def consumed(tools, bootstrap, count, topic=TOPIC):
    """(offset, time, header names, key, value) of each record, as a consumer has them; null and "NULL" are the same here."""
    out = called(tools, "ConsoleConsumer", "--bootstrap-server", bootstrap, "--topic", topic, "--partition", "0", "--offset", "earliest",
                 "--max-messages", str(count), *words("--formatter-property", PRINTED))
    found = []
    for line in out.splitlines():
        time, offset, headers, key, value = line.split("\t")
        names = [] if headers == "NO_HEADERS" else [header.split(":")[0] for header in headers.split(";")]
        found.append((int(offset.split(":")[1]), int(time.split(":")[1]), names, key, value))
    return found


def told(text):
    """The same, as DumpLogSegments prints them, and how many batches had which codec."""
    found, codecs, is_control = [], {}, False
    for line in text.splitlines():
        if line.startswith("baseOffset: "):
            if not line.endswith("isvalid: true"):
                raise LaneFailed("DumpLogSegments finds an invalid batch: " + line)
            is_control = "isControl: true" in line
            codec = "private" if is_control else re.search(r"compresscodec: (\w+)", line).group(1)
            codecs[codec] = codecs.get(codec, 0) + 1
        elif line.startswith("| ") and not is_control:
            m = re.fullmatch(r"\| offset: (\d+) CreateTime: (\d+) keySize: (-?\d+) valueSize: (-?\d+) sequence: \d+ headerKeys: \[(.*?)\]"
                             r"(?: key: (.*?))?(?: payload: (.*))?", line)
            if m is None:
                raise LaneFailed("DumpLogSegments prints a line in an unknown form: " + line)
            key = "NULL" if m.group(3) == "-1" else m.group(6)
            value = "NULL" if m.group(4) == "-1" else m.group(7)
            found.append((int(m.group(1)), int(m.group(2)), m.group(5).split(",") if m.group(5) else [], key, value))
    return found, codecs


def check(tools, bootstrap, data):
    """Writes records of every kind by idempotent producers in all codecs, and compares; `data` is the folder of the one broker."""
    boot = ("--bootstrap-server", bootstrap)
    called(tools, "TopicCommand", *boot, "--create", "--topic", TOPIC, "--partitions", "1")
    for codec in CODECS:
        called(tools, "ConsoleProducer", *boot, "--topic", TOPIC, "--compression-codec", codec, *words("--reader-property", READER), stdin=LINES)
    count = len(CODECS) * len(LINES.splitlines())
    text = ""
    for path in sorted(glob.glob(os.path.join(data, TOPIC + "-0.*", "*.log"))):
        text += called(tools, "DumpLogSegments", "--deep-iteration", "--print-data-log", "--files", path)
    dump, codecs = told(text)
    seen = consumed(tools, bootstrap, count)
    if len(seen) != count or dump != seen:
        raise LaneFailed("DumpLogSegments prints\n%s\nbut a consumer gets\n%s" % (dump, seen))
    if not set(CODECS) < set(codecs):
        raise LaneFailed("the segments lack a codec, they have only: %s" % codecs)
    return "DumpLogSegments reads our segments: %d records as a consumer sees them, batches %s" % (len(dump), codecs)


def check_compacted(tools, bootstrap, data):
    """Writes a transaction, then each key several times in all codecs. Waits for a compaction, and compares the archived files."""
    boot = ("--bootstrap-server", bootstrap)
    called(tools, "TopicCommand", *boot, "--create", "--topic", COMPACTED, "--partitions", "1",
           *words("--config", ("cleanup.policy=compact", "segment.ms=100")))
    subprocess.run([binary(), "produce", COMPACTED, *boot, "--key-separator", ":", "--transactional-id", "dumped"],
                   input=b"committed:value\n", check=True, capture_output=True, timeout=60)
    for number, codec in enumerate(CODECS):
        lines = "".join("h=%d|key-%d:value-%d\n" % (number, key, number) for key in range(number, 8)) + "g=1|gone:NULL\n"
        called(tools, "ConsoleProducer", *boot, "--topic", COMPACTED, "--compression-codec", codec, *words("--reader-property", READER),
               stdin=lines)
    deadline, folder = time.monotonic() + COMPACTED_WITHIN_S, os.path.join(data, COMPACTED + "-0.*")
    while not glob.glob(os.path.join(folder, "*.archive.log")) or len(glob.glob(os.path.join(folder, "*.log"))) > 2:
        if time.monotonic() > deadline:
            raise LaneFailed("no compaction within %d s: %s" % (COMPACTED_WITHIN_S, glob.glob(os.path.join(folder, "*"))))
        time.sleep(0.2)
    text = "".join(called(tools, "DumpLogSegments", "--deep-iteration", "--print-data-log", "--files", path)
                   for path in sorted(glob.glob(os.path.join(folder, "*.log"))))
    dump, codecs = told(text)
    seen = consumed(tools, bootstrap, len(dump), COMPACTED)
    keys = [key for _, _, _, key, _ in seen]
    if dump != seen or sorted(keys) != sorted(["committed", "gone"] + ["key-%d" % key for key in range(8)]):
        raise LaneFailed("DumpLogSegments prints\n%s\nbut a consumer gets\n%s" % (dump, seen))
    archived = [part for part in text.split("Dumping ") if part.partition("\n")[0].endswith(".archive.log")]
    if "".join(archived).count("endTxnMarker: COMMIT") != 1:
        raise LaneFailed("DumpLogSegments does not print the transaction's marker in an archived file:\n" + text)
    return "DumpLogSegments reads archived files: a COMMIT marker and %d records with gaps between their offsets, batches %s" % (len(dump), codecs)
