"""Installs the programs that pages of the book name in `<!-- needs: NAME -->`.

A page has no network. So each function here downloads first, into the folders of the lane `clients`, and returns the variables with
which the page's own commands find the result. Its PATH goes before the usual one.
"""
import os
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "clients"))
import catalogue
from catalogue import Missing
from brokers import LaneFailed

ONE_AT_A_TIME = threading.Lock()


def command(name):
    """A command from the Debian package of the same name."""
    return lambda: catalogue.need_command(name, name)


NEEDS = {name: command(name) for name in ("curl", "jq", "kcat", "openssl")}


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
