#!/usr/bin/env python3
"""Lane `packages`: runs what `bin/deploy/` makes, without a container engine.

    packages.py [image] [compose] [kafka] [chart] [debian]

Each part is a file `packages_PART.py`. The parts run side by side, each with its own network, mounts and process ids, so that
they leave nothing behind. Needs root and Debian. Installs its tools with apt and from conda-forge; a part without its tools is
not tried, and the last line says so. The lane packs the binary of the other lanes, so it needs no build with the profile `dist`.
"""
import importlib
import os
import shutil
import subprocess
import sys
import tempfile

from brokers import ROOT, LaneFailed, LaneSkipped, binary, main, say, with_parent

TOOLS = os.path.join(os.environ.get("CARGO_TARGET_DIR", os.path.join(ROOT, "target")), "ci", "packages")
SECONDS_MAX = 600
# The programs of each part.
PARTS = {
    "image": ["busybox", "strip", "ip", "openssl"],
    "compose": ["busybox", "strip", "ip", "docker-compose"],
    "kafka": ["busybox", "strip", "ip", "openssl", "docker-compose", "kcat", "keytool"],
    "chart": ["busybox", "strip", "ip", "openssl", "helm", "kube-apiserver", "etcd"],
    "debian": ["strip", "ip", "strace", "systemd-analyze", "man"],
}
FROM_DEBIAN = {"busybox": "busybox", "strip": "binutils", "ip": "iproute2", "openssl": "openssl", "strace": "strace",
               "systemd-analyze": "systemd", "man": "man-db", "kcat": "kcat", "keytool": "default-jre-headless"}
FROM_CONDA = {"docker-compose": "docker-compose", "helm": "kubernetes-helm", "kube-apiserver": "kubernetes-server", "etcd": "etcd"}
ISOLATED = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]


def succeeds(*command):
    return shutil.which(command[0]) is not None and subprocess.run(command, capture_output=True).returncode == 0


def install(programs):
    """Installs the missing programs, and returns those that are still missing."""
    os.environ["PATH"] = "%s/bin:%s:/usr/sbin:/sbin" % (os.path.abspath(TOOLS), os.environ["PATH"])
    debian = [package for program, package in FROM_DEBIAN.items() if program in programs and not shutil.which(program)]
    if debian and succeeds("apt-get", "update", "-qq"):
        succeeds("apt-get", "install", "-y", "-qq", "--no-install-recommends", *debian)
    conda = [package for program, package in FROM_CONDA.items() if program in programs and not os.path.exists(f"{TOOLS}/bin/{program}")]
    if conda:
        verb = "install" if os.path.exists(TOOLS) else "create"
        succeeds("micromamba", verb, "-y", "-q", "-p", os.path.abspath(TOOLS), "-c", "conda-forge", *conda)
    return {program for program in programs if not shutil.which(program)}


def lane():
    wanted = sys.argv[1:] or list(PARTS)
    if not set(wanted) <= set(PARTS):
        sys.exit(__doc__)
    if not shutil.which("dpkg") or not succeeds(*ISOLATED, "true"):
        raise LaneSkipped("the lane needs Debian, and root for namespaces")
    missing = install({program for part in wanted for program in PARTS[part]})
    untried = ["%s lacks %s" % (part, ", ".join(missing & set(PARTS[part]))) for part in wanted if missing & set(PARTS[part])]
    wanted = [part for part in wanted if not missing & set(PARTS[part])]
    folder, failed, passed = tempfile.mkdtemp(prefix="ottla-lane-"), [], []
    os.chmod(folder, 0o755)
    if set(wanted) - {"debian"}:
        subprocess.run([f"{ROOT}/bin/deploy/image/assemble", binary(), f"{folder}/image-files"], check=True)
    parts = {part: subprocess.Popen(ISOLATED + [sys.executable, os.path.abspath(__file__), "--inside", part, folder], preexec_fn=with_parent())
             for part in wanted}
    for part, process in parts.items():
        try:
            status = process.wait(SECONDS_MAX)
        except subprocess.TimeoutExpired:
            process.kill()
            status = 1
        if status == 77:
            untried.append(f"{part} can't run on this kernel")
        else:
            (failed if status else passed).append(part)
    if failed:
        raise LaneFailed("%s; data and logs are kept in %s" % (", ".join(failed), folder))
    shutil.rmtree(folder)
    if not passed:
        raise LaneSkipped("; ".join(untried))
    if untried:
        say("not everything was tried: " + "; ".join(untried))


def inside(part, folder):
    os.mkdir(f"{folder}/{part}")
    try:
        importlib.import_module("packages_" + part).run(f"{folder}/{part}", f"{folder}/image-files")
    except (LaneFailed, LaneSkipped) as error:
        say(f"{part}: {error}")
        sys.exit(77 if isinstance(error, LaneSkipped) else 1)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--inside"]:
        inside(*sys.argv[2:])
    else:
        main(lane)
