#!/usr/bin/env python3
"""Lane `installed`: `cargo install --locked --git` of this repository's HEAD gives a program that runs `ottla dev` anywhere.

    installed.py [TARGET_FOLDER]

Cargo runs outside the checkout, so `.cargo/config.toml` does not apply, as for a user. It builds in TARGET_FOLDER if there is one,
so that the next run finds the libraries compiled. Do not name the checkout's own `target`: that is built with other flags.
"""
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from brokers import ROOT, free_ports, main, say
from containers import call, expect, wait_for

# `ottla dev` has its other ports up to so far above the first one.
PORTS = 410


def try_dev(ottla: list[str], folder: str) -> None:
    """`ottla` is the command line that runs the program in an empty folder. The output goes to `folder`."""
    port = free_ports(1, PORTS)[0]
    output, server = Path(folder, "dev.out"), ["--bootstrap-server", f"127.0.0.1:{port}"]
    with output.open("w") as out:
        dev = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *ottla, "dev", "--port", str(port)],
                               stdin=subprocess.DEVNULL, stdout=out, stderr=out)
    try:
        wait_for(lambda: f"`ottla dev`:\n{output.read_text()}", lambda: "The cluster is ready" in output.read_text() or dev.poll() is not None)
        expect(dev.poll() is None, f"`ottla dev` ended:\n{output.read_text()}")
        call(*ottla, "topic", "create", "greetings", "--replication-factor", "3", *server)
        call(*ottla, "produce", "greetings", *server, feed="hello\n")
        got = call(*ottla, "consume", "greetings", "--group", "g", "--from-beginning", "--max-messages", "1", *server)
        expect(got == "hello\n", f"the consumer read {got!r}")
        expect("ottla dev" in call(*ottla, "docs", "start", "--print"), "the program lacks its book")
    finally:
        dev.terminate()
        status = dev.wait(60)
    expect(status == 0, f"`ottla dev` ended with {status}:\n{output.read_text()}")


def lane() -> None:
    commit = call("git", "-C", ROOT, "rev-parse", "HEAD").strip()
    [toolchain] = re.findall(r'channel = "(.*)"', Path(ROOT, "rust-toolchain.toml").read_text())
    with tempfile.TemporaryDirectory(prefix="ottla-lane-") as folder:
        target = os.path.abspath(sys.argv[1]) if sys.argv[1:] else f"{folder}/target"
        # Cargo assumes that its git checkouts never change, and would install the program of an earlier commit.
        for fingerprint in Path(target).glob("release/.fingerprint/ottla-*"):
            shutil.rmtree(fingerprint)
        # Several packages have programs, so the command must name one.
        call("env", "-C", folder, f"RUSTUP_TOOLCHAIN={toolchain}", "cargo", "install", "--locked", "--git", Path(ROOT).as_uri(), "--rev", commit,
             "--root", folder, "--target-dir", target, "ottla", seconds=3600)
        expect(os.listdir(f"{folder}/bin") == ["ottla"], "cargo installs other programs, too")
        os.mkdir(f"{folder}/home")
        try_dev(["env", "-i", "-C", f"{folder}/home", f"{folder}/bin/ottla"], folder)
    say(f"the program of commit {commit[:8]} runs three brokers outside the checkout")


if __name__ == "__main__":
    main(lane)
