"""The clients below this folder: how each is installed, how it is called, and what its library can't do.

Needs are kept where a second run finds them: programs under target/ci, libraries in the caches of their package managers. A client that
can't be had raises `Missing` with the reason. Versions are pinned here and in the lock files beside the sources.
"""
import filecmp
import glob
import os
import shutil
import subprocess
import sys
import threading

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(os.path.dirname(HERE)))
BUILD = os.path.join(os.path.abspath(os.environ.get("CARGO_TARGET_DIR", os.path.join(ROOT, "target"))), "ci")
# The Rust clients compile librdkafka. Optimising it takes minutes, and the lanes send few records.
QUICK_C = {"CFLAGS": "-O0 -g0", "CXXFLAGS": "-O0 -g0"}
# Only the hashes of logins are optimised. All Go programs need the same flags, or Go compiles its own packages again.
QUICK_GO = {"GOFLAGS": "-buildvcs=false '-gcflags=all=-N -l -dwarf=false' -gcflags=crypto/...=-dwarf=false -ldflags=-s", "GOGC": "400",
            "GOTOOLCHAIN": "local"}


class Missing(Exception):
    """Why a client can't be had on this machine."""


def run(what, argv, cwd=None, **environment):
    """A step of an installation: quiet when it works, its last words are the reason when it doesn't."""
    try:
        out = subprocess.run(argv, cwd=cwd, env=dict(os.environ, **environment), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                             stderr=subprocess.STDOUT, text=True, errors="replace", timeout=1800)
    except (OSError, subprocess.TimeoutExpired) as e:
        raise Missing("%s: %s" % (what, e))
    if out.returncode != 0:
        raise Missing("%s: %s" % (what, " / ".join(out.stdout.strip().splitlines()[-3:])[:300]))
    return out.stdout


def need_command(command, *packages):
    """A command, from Debian's packages if it is not there."""
    if shutil.which(command):
        return
    sudo = [] if os.geteuid() == 0 else ["sudo", "-n"]
    run("%s is not installed and apt-get can't install it" % command, sudo + ["apt-get", "update", "-qq"])
    run("%s is not installed and apt-get can't install it" % command, sudo + ["apt-get", "install", "-y", "-qq"] + list(packages))


class Client:
    """One client. What it can't do is a dictionary from what to why, and shown in the table.

    without: kinds of records it can't write; unread: kinds it can't read, so that it reads
    no topic with them; views: what it can't tell apart when it reads (`rule.py`); notes: what it does in another way than the others;
    writes_raw, reads_raw: why it doesn't, or None; alone: why it does not read by group, or None; protocols: those of its groups.
    """

    def __init__(self, name, install, without=None, unread=None, views=None, notes=None, writes_raw=None, reads_raw=None, alone=None,
                 protocols=("classic",)):
        self.name, self.install = name, install
        self.without, self.unread, self.views, self.notes = without or {}, unread or {}, views or {}, notes or {}
        self.writes_raw, self.reads_raw = writes_raw, reads_raw
        self.alone, self.protocols = alone, protocols
        self.argv = None # how it is called, once it is installed


# ---- installing: each returns the beginning of a command line --------------------------------------------------------------------

# crc32c is for kafka-python: its own checksums take a minute for all records.
PYTHON_PACKAGES = ("confluent-kafka==2.16.1", "kafka-python==3.0.12", "crc32c==2.9.post0", "lz4==4.4.5", "zstandard==0.25.0",
                   "python-snappy==0.7.3")


ONE_VENV = threading.Lock()


def python(folder):
    def install():
        with ONE_VENV:
            return into_venv()

    def into_venv():
        venv = os.path.join(BUILD, "venv-clients")
        done = os.path.join(venv, "installed")
        wanted = "\n".join(PYTHON_PACKAGES)
        if not os.path.exists(done) or open(done).read() != wanted:
            run("a virtual environment", [sys.executable, "-m", "venv", venv])
            run("pip install", [os.path.join(venv, "bin", "pip"), "install", "-q"] + list(PYTHON_PACKAGES))
            with open(done, "w") as out:
                out.write(wanted)
        return [os.path.join(venv, "bin", "python"), os.path.join(HERE, folder, "client.py")]
    return install


def go(folder):
    def install():
        need_command("go", "golang-go")
        program = os.path.join(BUILD, "clients", folder)
        run("go build", ["go", "build", "-o", program, "./" + folder], cwd=os.path.join(HERE, "go"), **QUICK_GO)
        return [program]
    return install


def java():
    return java_program("Client", glob.glob(os.path.join(HERE, "java", "*.java")))


def jars(pom, folder):
    """The class path of what a pom.xml names, after Maven has copied it below `folder`."""
    need_command("mvn", "maven")
    libs = os.path.join(folder, "libs")
    done, wanted = os.path.join(libs, "complete"), open(pom).read()
    if not os.path.exists(done) or open(done).read() != wanted:
        run("mvn", ["mvn", "-q", "-B", "-f", pom, "dependency:copy-dependencies", "-DoutputDirectory=" + libs, "-DincludeScope=runtime"])
        with open(done, "w") as out:
            out.write(wanted)
    return os.path.join(libs, "*")


def javac(classes: str, path: str, sources: list[str]) -> None:
    """Compiles only after a change, because another lane may be running these classes."""
    done = os.path.join(classes, os.path.basename(min(sources)) + ".compiled")
    wanted = repr([(file, os.stat(file).st_mtime_ns) for file in sorted(sources) + [os.path.join(os.path.dirname(path), "complete")]])
    if not os.path.exists(done) or open(done).read() != wanted:
        run("javac", ["javac", "-d", classes, "-cp", path] + sources)
        with open(done, "w") as out:
            out.write(wanted)


def java_program(name, sources, pom=os.path.join(HERE, "java", "pom.xml"), log="error"):
    """The command line of a program with the libraries of a pom.xml; Kafka's Java client if none is given. No sources: a program of a library."""
    need_command("javac", "default-jdk-headless")
    classes = os.path.join(BUILD, "clients", os.path.basename(os.path.dirname(pom)))
    path = jars(pom, classes)
    if sources:
        javac(classes, path, sources)
    return ["java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=" + log,
            "-cp", classes + ":" + path, name]


def node():
    return node_program("kafkajs")


def node_program(folder):
    """The command line of a folder's client.js, with the packages of its lock file."""
    need_command("node", "nodejs", "npm")
    need_command("npm", "npm")
    source, build = os.path.join(HERE, folder), os.path.join(BUILD, "clients", folder)
    os.makedirs(build, exist_ok=True)
    lock = os.path.join(source, "package-lock.json")
    done = os.path.join(build, "installed")
    if not os.path.exists(done) or open(done).read() != open(lock).read():
        for name in ("package.json", "package-lock.json"):
            shutil.copy(os.path.join(source, name), build)
        run("npm ci", ["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"], cwd=build)
        shutil.copy(lock, done)
    for name in os.listdir(source):
        original, copy = os.path.join(source, name), os.path.join(build, name)
        # Another lane may be reading the copy.
        if name.endswith(".js") and not (os.path.exists(copy) and filecmp.cmp(original, copy, shallow=False)):
            shutil.copy(original, copy)
    return ["node", os.path.join(build, "client.js")]


def rust(program):
    def install():
        need_command("pkg-config", "pkg-config")
        if subprocess.run(["pkg-config", "--exists", "openssl"]).returncode != 0:
            raise Missing("librdkafka needs OpenSSL's headers for TLS: install libssl-dev")
        source, target = os.path.join(HERE, "rust"), os.path.join(BUILD, "clients", "rust")
        run("cargo build", ["cargo", "build", "--release", "--locked", "--bin", program], cwd=source, CARGO_TARGET_DIR=target, **QUICK_C)
        return [os.path.join(target, "release", program)]
    return install


def kcat():
    need_command("kcat", "kcat")
    return [sys.executable, os.path.join(HERE, "kcat", "client.py")]


# ---- the list --------------------------------------------------------------------------------------------------------------------

UTF8_NAMES = "header names are text"
BOTH = ("classic", "consumer")

CLIENTS = [
    Client("kcat", kcat,
           without={"own-headers": "gives all records of a run the same headers",
                    "timestamps": "can't be told any: they are its clock's, and all must read the same",
                    "zero": "headers are arguments, which end at a zero byte",
                    "null-header": "headers are `name=value`, and there is no null",
                    "null-empty": "overlooks a line without a key and without a value"},
           views={"header-zero": "prints a header's value up to its first zero byte"},
           notes={"creates topics by writing to them": "it has no other way"}),
    Client("confluent", python("confluent"), writes_raw=UTF8_NAMES, reads_raw=UTF8_NAMES, protocols=BOTH),
    Client("kafka-python", python("kafka-python"), without={"null-header": "refuses None as the value of a header",
                                                             "null-null": "refuses a record whose key and value are both None"},
           writes_raw=UTF8_NAMES, reads_raw=UTF8_NAMES),
    Client("franz-go", go("franz-go")),
    Client("kafka-go", go("kafka-go"), views={"empty-is-null": "its reader gives nothing for both"}),
    Client("java", java, writes_raw=UTF8_NAMES, reads_raw=None, views={"names-replaced": "names that are not UTF-8 are decoded with U+FFFD"},
           protocols=BOTH),
    Client("kafkajs", node, without={"null-header": "takes the length of a header's value, and null has none"},
           views={"names-replaced": "names that are not UTF-8 are decoded with U+FFFD"}, writes_raw=UTF8_NAMES),
    Client("rdkafka", rust("rdkafka"), writes_raw=UTF8_NAMES, reads_raw=UTF8_NAMES, protocols=BOTH),
    Client("rskafka", rust("rskafka"), without={"repeated": "headers are a map", "null-header": "headers have no null"},
           unread={"null-header": "calls a batch malformed that has a null header"}, views={"header-map": "headers are a map"},
           writes_raw=UTF8_NAMES, reads_raw=UTF8_NAMES, alone="it has no consumer groups"),
]
