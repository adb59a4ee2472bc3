"""Becomes a process of a container: changes the root, gives up root and all capabilities, and executes a command.

The only argument is JSON with root, hostname, user, group, folder, environment and command. The caller has made the namespaces.
"""
import ctypes
import json
import os
import signal
import socket
import sys

PR_CAPBSET_DROP, PR_SET_NO_NEW_PRIVS = 24, 38

wish = json.loads(sys.argv[1])
prctl = ctypes.CDLL(None).prctl
if wish["hostname"]:
    socket.sethostname(wish["hostname"])
# After the change of the root, Python can't import what this function needs.
os.get_exec_path()
os.chroot(wish["root"])
os.chdir(wish["folder"])
# An engine leaves root its rights over files: CAP_CHOWN, CAP_DAC_OVERRIDE and CAP_FOWNER.
for capability in set(range(64)) - ({0, 1, 3} if wish["user"] == 0 else set()):
    prctl(PR_CAPBSET_DROP, capability, 0, 0, 0)
prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
os.setgroups([])
os.setgid(wish["group"])
os.setuid(wish["user"])
for number in (signal.SIGPIPE, signal.SIGXFSZ):
    signal.signal(number, signal.SIG_DFL)
os.execvpe(wish["command"][0], wish["command"], wish["environment"])
