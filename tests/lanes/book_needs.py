"""Installs the programs that pages of the book name in `<!-- needs: NAME -->`.

A page has no network. So each function here downloads first, into the folders of the lane `clients`, and returns the variables with
which the page's own commands find the result. Its PATH goes before the usual one.
"""
import json
import os
import shlex
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "clients"))
import catalogue
from catalogue import BUILD, Missing
from brokers import ROOT, LaneFailed
from unpacked import unpack

ONE_AT_A_TIME = threading.Lock()


def command(name):
    """A command from the Debian package of the same name."""
    return lambda: catalogue.need_command(name, name)


def scripts(name, commands):
    """Writes a script for each command line, and returns the variables with which a shell finds them."""
    folder = os.path.join(BUILD, "scripts", name)
    os.makedirs(folder, exist_ok=True)
    for command, argv in commands.items():
        # Another page may run the script at this moment.
        path = os.path.join(folder, command)
        with open(path + ".new", "w") as out:
            out.write('#!/bin/sh\nexec %s "$@"\n' % shlex.join(argv))
        os.chmod(path + ".new", 0o755)
        os.replace(path + ".new", path)
    return {"PATH": folder}


def java():
    """Maven's own repository has the client afterwards. Java finds it whatever HOME says."""
    catalogue.java()


def go():
    catalogue.go("franz-go")()
    builds, modules = catalogue.run("go env", ["go", "env", "GOCACHE", "GOMODCACHE"]).splitlines()
    return {"GOCACHE": builds, "GOMODCACHE": modules, "GOPROXY": "file://%s/cache/download" % modules, "GOSUMDB": "off",
            "GONOPROXY": "none", **catalogue.QUICK_GO}


def python():
    return {"PATH": os.path.dirname(catalogue.python("confluent")()[0]), "PIP_NO_INDEX": "1"}


def node():
    catalogue.need_command("npm", "nodejs", "npm")
    cache = os.path.join(BUILD, "clients", "npm-cache")
    with open(os.path.join(catalogue.HERE, "kafkajs", "package.json")) as file:
        package = "kafkajs@" + json.load(file)["dependencies"]["kafkajs"]
    catalogue.run("npm install", ["npm", "install", "--prefer-offline", "--no-audit", "--cache", cache, "--prefix", cache, package])
    registry = catalogue.run("npm config", ["npm", "config", "get", "registry"]).strip()
    return {"npm_config_cache": cache, "npm_config_registry": registry, "npm_config_offline": "true"}


def rust():
    catalogue.rust("rdkafka")()
    homes = {name + "_HOME": os.environ.get(name + "_HOME", os.path.expanduser("~/." + name.lower())) for name in ("CARGO", "RUSTUP")}
    return dict(homes, CARGO_TARGET_DIR=os.path.join(BUILD, "clients", "rust"), CARGO_NET_OFFLINE="true", **catalogue.QUICK_C)


def simulator():
    """$SIMULATOR, which `.ci/run` sets, or the simulator of `cargo test`. Under another name than debug/sim, it prints the book's commands."""
    if "SIMULATOR" not in os.environ:
        catalogue.run("cargo test", ["cargo", "test", "--locked", "--no-run"], cwd=ROOT)
        link = os.path.join(BUILD, "simulator")
        if not os.path.islink(link):
            os.makedirs(BUILD, exist_ok=True)
            os.symlink("../debug/sim", link)
        return {"SIMULATOR": link}
    return None


def conda(package, program):
    """A program from conda-forge; returns the folder that has it."""
    folder = os.path.join(BUILD, package)
    if not os.path.exists(os.path.join(folder, "bin", program)):
        catalogue.run("micromamba", ["micromamba", "create", "-y", "-q", "-p", folder, "-c", "conda-forge", package])
    return os.path.join(folder, "bin")


NEEDS = {name: command(name) for name in ("curl", "jq", "kcat", "openssl")}
NEEDS["prometheus"] = lambda: {"PATH": os.path.join(unpack("prometheus"), "usr", "bin")}
NEEDS["pgrep"] = lambda: catalogue.need_command("pgrep", "procps")
NEEDS.update({need.__name__: need for need in (java, go, python, node, rust, simulator)})


def install(wanted, needs):
    """The variables for a shell that needs these names. Raises `Missing` with the reason."""
    variables, folders = {}, []
    for name in wanted:
        if name not in needs:
            raise LaneFailed("a page needs %s, but there are only: %s" % (name, ", ".join(needs)))
        with ONE_AT_A_TIME:
            variables.update(needs[name]() or {})
        folders += [variables.pop("PATH")] if "PATH" in variables else []
    return dict(variables, PATH=os.pathsep.join(folders + [os.environ["PATH"]]))
