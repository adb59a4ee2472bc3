#!/usr/bin/env python3
"""Lane `laptops`: `cargo check` of the workspace for macOS and for Linux on arm64. It links nothing and runs nothing.

    laptops.py [TARGET...]

The compiler and its standard libraries come from conda-forge, in a version next to that of `rust-toolchain.toml`. The C code of
three libraries is left out, because it needs each target's C compiler and headers. $CARGO names another command for cargo.
"""
import os
import re
import subprocess
import sys
from pathlib import Path

from brokers import ROOT, LaneFailed, LaneSkipped, main, say
from containers import write
from packages import succeeds

# Each target with its version of Rust.
TARGETS = {"aarch64-apple-darwin": "1.96.0", "aarch64-unknown-linux-gnu": "1.94.0"}
TOOLS = Path(os.environ.get("CARGO_TARGET_DIR", f"{ROOT}/target"), "ci", "laptops").absolute()
# Our code has `if let` guards, which are stable from Rust 1.95 on.
WITH_GUARDS = '#!/bin/sh\nRUSTC_BOOTSTRAP=1 exec "$@" "-Zcrate-attr=feature(if_let_guard)"\n'
# These compile for macOS, but the first finds nothing there, and the others leave the data in the drive's cache.
UNPORTABLE = re.compile(r'"/proc/|rustix::fs::[^;]*\bf(data)?sync\b')


def c_libraries() -> list[str]:
    """The `links` names of the libraries with C code. Cargo skips a build script whose results are in its configuration."""
    [ring] = re.findall(r'name = "ring"\nversion = "(.*)"', Path(ROOT, "Cargo.lock").read_text())
    return ["mimalloc", "zstd", f"ring_core_{ring.replace('.', '_')}_"]


def check_sources() -> None:
    sources = [path for path in Path(ROOT, "bin").glob("**/src/**/*.rs") if path.parent.name != "platform" and not path.stem.endswith("tests")]
    found = [str(path) for path in sources if UNPORTABLE.search(path.read_text())]
    if found:
        raise LaneFailed(f"use bin/system/src/platform or File::sync_all in {', '.join(found)}")


def check(target: str) -> None:
    rust = TARGETS[target]
    tools, packages = TOOLS / f"{target}-{rust}", [f"rust={rust}", f"rust-std-{target}={rust}"]
    is_installed = (tools / "lib/rustlib" / target).exists()
    if not is_installed and not succeeds("micromamba", "create", "-y", "-q", "-p", str(tools), "-c", "conda-forge", *packages):
        raise LaneSkipped("micromamba can't install " + " and ".join(packages))
    command = [os.environ.get("CARGO", "cargo"), "check", "--locked", "--workspace", "--keep-going", "--ignore-rust-version"]
    command += [f"--target={target}", f"--target-dir={TOOLS}/target"]
    command += [f"--config=target.{target}.{library}.rustc-link-lib=[]" for library in c_libraries()]
    environment = {**os.environ, "RUSTC": f"{tools}/bin/rustc"}
    if rust == "1.94.0":
        environment["RUSTC_WORKSPACE_WRAPPER"] = write(f"{tools}/with-guards", WITH_GUARDS, 0o755)
    if subprocess.run(command, cwd=ROOT, env=environment, check=False).returncode:
        raise LaneFailed(f"the workspace does not compile for {target}")
    say(f"Rust {rust} accepts the workspace for {target}")


def lane() -> None:
    if not set(sys.argv[1:]) <= set(TARGETS):
        sys.exit("the targets are " + " and ".join(TARGETS))
    for target in sys.argv[1:] or TARGETS:
        check(target)
    check_sources()


if __name__ == "__main__":
    main(lane)
