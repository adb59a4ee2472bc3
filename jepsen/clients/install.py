"""Installs the client libraries, and prints the command line of each worker: `librdkafka` or `java`, then its words, with tabs between.

For a library that this machine can't have, it prints `SKIPPED library: reason`.
"""
import os
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(HERE, "..", "..", "tests", "lanes", "clients"))
from catalogue import BUILD, PYTHON_PACKAGES, Missing, java_program, run  # noqa: E402


def librdkafka():
    """Shares the virtual environment of `.ci/run`."""
    venv = os.path.join(BUILD, "venv")
    python = os.path.join(venv, "bin", "python")
    if not os.path.exists(python) or subprocess.run([python, "-c", "import confluent_kafka"], capture_output=True).returncode != 0:
        run("a virtual environment", [sys.executable, "-m", "venv", venv])
        run("pip install", [python, "-m", "pip", "install", "-q", next(p for p in PYTHON_PACKAGES if p.startswith("confluent-kafka"))])
    return [python, os.path.join(HERE, "worker.py")]


def java():
    return java_program("Worker", [os.path.join(HERE, "Worker.java")], log="warn")


for install in (librdkafka, java):
    try:
        print("\t".join([install.__name__] + install()))
    except Missing as e:
        print("SKIPPED %s: %s" % (install.__name__, e))
