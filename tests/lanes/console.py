#!/usr/bin/env python3
"""Uses the console in a headless Chromium, against three live brokers and against `ottla dev`.

    console.py --timeline FILE --simulator SIM
                                          everything; FILE is from `cargo sim replay SEED --timeline FILE`
    console.py page --simulator SIM       only the simulator's page, which needs no broker; SIM is target/ci/simulator
    console.py hostile secure             only these parts; `console/main.js` lists them
    console.py --judge-times              also fail if something takes longer than promised. Needs a quiet machine
    console.py --screenshots              also write the book's pictures, light and dark

This file installs the tools, checks the page's copied libraries and starts the brokers. The files in `console/` drive the browser.
With CONSOLE_ASSETS=bin/console, the three brokers serve the page from that folder, so a change needs no build.
"""
import argparse
import glob
import hashlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile

from brokers import ROOT, Cluster, LaneFailed, LaneSkipped, binary, free_ports, main, say, wait_registered, with_parent
from sql_server import SqlServer

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "clients"))
from catalogue import BUILD, Missing, need_command, run

PACKAGES = ["playwright-core@1.66.1", "axe-core@4.14.1"]
VENDOR = os.path.join(ROOT, "bin", "console", "vendor")
PICTURES = os.path.join(ROOT, "bin", "book", "src", "images", "console")
MODULES = os.path.join(BUILD, "console", "node_modules")
SECONDS_MAX = 900
SETTINGS = ["default.replication.factor=3", "min.insync.replicas=2", "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=3"]


def vendored():
    """The lines of versions.txt: hash, file, package, file in the package."""
    with open(os.path.join(VENDOR, "versions.txt")) as lines:
        return [line.split() for line in lines if not line.startswith("#")]


def install(screenshots):
    packages = PACKAGES + sorted({line[2] for line in vendored()})
    done = os.path.join(MODULES, "installed")
    try:
        for command, package in [("node", "nodejs"), ("npm", "npm"), ("chromium", "chromium"), ("kcat", "kcat")]:
            need_command(command, package)
        if screenshots:
            need_command("pngquant", "pngquant", "fonts-inter", "fonts-jetbrains-mono")
        if not os.path.exists(done) or open(done).read().split() != packages:
            run("npm install", ["npm", "install", "--prefix", os.path.dirname(MODULES), "--no-save", "--ignore-scripts", "--no-audit"] + packages)
            with open(done, "w") as out:
                out.write(" ".join(packages))
    except Missing as e:
        raise LaneSkipped(str(e))


def check_vendor():
    lines = vendored()
    unlisted = set(os.listdir(VENDOR)) - {line[1] for line in lines} - {"versions.txt"}
    if unlisted:
        raise LaneFailed("bin/console/vendor/versions.txt lacks %s" % ", ".join(sorted(unlisted)))
    for digest, name, package, inside in lines:
        for path in (os.path.join(VENDOR, name), os.path.join(MODULES, package.split("@")[0], inside)):
            with open(path, "rb") as file:
                if hashlib.sha256(file.read()).hexdigest() != digest:
                    raise LaneFailed("%s does not have the hash that versions.txt gives for %s" % (path, name))
    say("the %d copied files are as npm publishes them" % len(lines))


def drive(plan):
    """Runs the browser's part in its own process group, so that no consumer and no `ottla dev` outlives it."""
    node = subprocess.Popen(["node", os.path.join(HERE, "console", "main.js"), json.dumps(plan)], env=dict(os.environ, NODE_PATH=MODULES),
                            stdin=subprocess.DEVNULL, start_new_session=True, preexec_fn=with_parent())
    try:
        if node.wait(SECONDS_MAX) != 0:
            raise LaneFailed("see the lines with FAILED above")
    except subprocess.TimeoutExpired:
        raise LaneFailed("the browser did not finish in %d s" % SECONDS_MAX)
    finally:
        try:
            os.killpg(node.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass


def lane():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*")
    parser.add_argument("--timeline", metavar="FILE")
    parser.add_argument("--simulator", metavar="SIM")
    parser.add_argument("--judge-times", action="store_true")
    parser.add_argument("--screenshots", nargs="?", const=PICTURES, metavar="FOLDER")
    options = parser.parse_args()
    if not options.timeline and (not options.parts or "replay" in options.parts):
        parser.error("the part `replay` needs --timeline FILE: write one with `cargo sim replay 1 --timeline FILE`")
    if not options.simulator and (not options.parts or "page" in options.parts):
        parser.error("the part `page` needs --simulator SIM: `.ci/run mutants` leaves one at target/ci/simulator")
    install(options.screenshots)
    check_vendor()
    plan = {"chromium": shutil.which("chromium"), "parts": options.parts, "judgesTimes": options.judge_times}
    for name, path in [("timeline", options.timeline), ("simulator", options.simulator), ("pictures", options.screenshots)]:
        plan[name] = path and os.path.abspath(path)
    if options.parts == ["page"]:
        with tempfile.TemporaryDirectory() as folder:
            drive(dict(plan, folder=folder, brokers=[]))
    else:
        drive_with_brokers(plan)
    if options.screenshots:
        pictures = glob.glob(os.path.join(options.screenshots, "*.png"))
        # A picture that is small already stays as it is; pngquant then ends with status 98.
        subprocess.run(["pngquant", "--force", "--ext", ".png", "--skip-if-larger", "--nofs", "--strip", "--speed", "1", "128"] + pictures)
        say("%d pictures in %s, the largest has %d KB" % (len(pictures), options.screenshots, max(map(os.path.getsize, pictures)) // 1000))


def drive_with_brokers(plan):
    assets = ["ottla.console.assets=" + os.path.abspath(os.environ["CONSOLE_ASSETS"])] if "CONSOLE_ASSETS" in os.environ else []
    cluster = Cluster(3, SETTINGS + assets)
    consoles = free_ports(3)
    for broker, port in zip(cluster.brokers, consoles):
        broker.set("ottla.console.listener=127.0.0.1:%d" % port, "ottla.metrics.listener=off")
    # A setting with markup in its value, for the part `hostile`.
    cluster.brokers[2].set("log.dirs=%s<img id=evil>" % cluster.brokers[2].data)
    # A read-only console with a SQL server, for the part `sql`.
    read_port, sql_port = free_ports(2)
    read_only = Cluster(1, [f"ottla.console.listener=127.0.0.1:{read_port}", f"ottla.console.sql.url=http://127.0.0.1:{sql_port}",
                            "ottla.console.anonymous=read", "ottla.metrics.listener=off", "ottla.registry.listener=off", *assets])
    with cluster, read_only, SqlServer(read_only, sql_port) as sql:
        plan["readOnly"] = {"base": f"http://127.0.0.1:{read_port}/", "sqlServer": sql.url}
        wait_registered(cluster.bootstrap)
        brokers = [{"id": b.node, "pid": b.process.pid, "console": "http://127.0.0.1:%d/" % port} for b, port in zip(cluster.brokers, consoles)]
        drive(dict(plan, ottla=binary(), folder=cluster.folder, bootstrap=cluster.bootstrap, brokers=brokers))


if __name__ == "__main__":
    main(lane)
