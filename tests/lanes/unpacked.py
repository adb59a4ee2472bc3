"""Unpacks Debian's packages below target/ci, for lanes that need a server's program but not its service.

An installation would create users, start the service, and for rsyslog replace the machine's own logger.
"""
import glob
import os
import shutil
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "clients"))
from catalogue import BUILD, Missing, run

__all__ = ["Missing", "unpack"]


def unpack(*packages):
    """The folder with the files of these packages, without those of their dependencies. Raises `Missing` with the reason."""
    root = os.path.join(BUILD, "debian", packages[0])
    done = os.path.join(root, "+".join(packages))
    if os.path.exists(done):
        return root
    shutil.rmtree(root, ignore_errors=True)
    os.makedirs(root)
    with tempfile.TemporaryDirectory() as folder:
        what, download = "apt-get can't download " + packages[0], ["apt-get", "download", "-qq", *packages]
        try:
            run(what, download, cwd=folder)
        except Missing:
            run(what, ([] if os.geteuid() == 0 else ["sudo", "-n"]) + ["apt-get", "update", "-qq"])
            run(what, download, cwd=folder)
        for package in glob.glob(os.path.join(folder, "*.deb")):
            run("dpkg-deb", ["dpkg-deb", "--extract", package, root])
    open(done, "w").close()
    return root
