"""Installs and calls Apache Kafka's own command line tools.

They come from Maven and stay under target/ci. All calls go through one JVM (`kafka-tools/Tools.java`), which returns the output
and the exit status that the tool would have alone. Needs Java and Python's standard library only.
"""
import base64
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "clients"))
from catalogue import BUILD, Missing, jars, javac, need_command, run

SOURCE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "kafka-tools")
PACKAGE = "org.apache.kafka.tools."
CLASSES = {
    "StreamsGroupCommand": PACKAGE + "streams.StreamsGroupCommand",
    "ConfigCommand": "kafka.admin.ConfigCommand",
    "ConsoleConsumer": PACKAGE + "consumer.ConsoleConsumer",
    "ConsumerGroupCommand": PACKAGE + "consumer.group.ConsumerGroupCommand",
    "ReassignPartitionsCommand": PACKAGE + "reassign.ReassignPartitionsCommand",
    "ConsoleShareConsumer": PACKAGE + "consumer.ConsoleShareConsumer",
    "ShareGroupCommand": PACKAGE + "consumer.group.ShareGroupCommand",
}
__all__ = ["Missing", "Tools"]


def install():
    """The class path, after Maven and the compiler have done their part; raises `Missing` with the reason if they can't."""
    need_command("javac", "default-jdk-headless")
    classes = os.path.join(BUILD, "kafka-tools")
    path = jars(os.path.join(SOURCE, "pom.xml"), classes)
    javac(classes, path, [os.path.join(SOURCE, "Tools.java")])
    return classes + ":" + path


class Tools:
    """The JVM, as a context."""

    # These flags favour a quick start.
    flags = ["-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]

    def __init__(self):
        self.path, self.process = install(), None

    def __enter__(self):
        argv = ["java", *self.flags, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
                "-cp", self.path, "Tools"]
        self.process = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.communicate()

    def call(self, tool, args, stdin=""):
        """Runs a tool; its exit status as text, standard output and standard error."""
        words = [CLASSES.get(tool, PACKAGE + tool), stdin] + list(args)
        self.process.stdin.write(" ".join("=" + base64.b64encode(word.encode()).decode() for word in words) + "\n")
        self.process.stdin.flush()
        answer = self.process.stdout.readline().split()
        if len(answer) != 3:
            raise RuntimeError("the JVM of the tools has ended")
        return [answer[0]] + [base64.b64decode(word[1:]).decode(errors="replace") for word in answer[1:]]
