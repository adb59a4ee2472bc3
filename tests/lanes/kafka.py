"""Starts, kills and stops real Apache Kafka brokers (KRaft, broker and controller in one process), as `brokers.py` does with
ours.

`kafkatools.py` downloads the jars. The brokers have Kafka's default settings, unless a lane sets others. The heap has a fixed
size, so that the JVM does not grow during a measurement.
"""
import os
import subprocess
import time

from brokers import CLUSTER_ID, Broker, Cluster, LaneFailed, with_parent
from kafkatools import install


class KafkaBroker(Broker):
    """One `kafka.Kafka` process."""

    heap = "1g"
    options = () # more options of the JVM

    def start(self):
        java = ["java", "-Xms" + self.heap, "-Xmx" + self.heap, "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-cp", self.classes,
                "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", *self.options]
        if not os.path.exists(os.path.join(self.data, "meta.properties")):
            told = ["kafka.tools.StorageTool", "format", "-t", CLUSTER_ID, "-c", self.config]
            done = subprocess.run(java + told, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
            if done.returncode != 0:
                raise LaneFailed("Kafka's storage can't be formatted:\n" + done.stdout)
        with open(self.log, "a") as log:
            self.process = subprocess.Popen(java + ["kafka.Kafka", self.config], stdout=log, stderr=log, stdin=subprocess.DEVNULL,
                                            cwd=self.folder, preexec_fn=with_parent())

    def wait_ready(self, seconds=180):
        """On a busy machine, a JVM needs more than a minute to start."""
        super().wait_ready(seconds)


class Kafka(Cluster):
    """Brokers 1..n of Apache Kafka, as a context."""

    def __init__(self, count, extra=(), heap=None):
        replicas = min(count, 3)
        settings = ["process.roles=broker,controller", "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
                    "default.replication.factor=%d" % replicas, "offsets.topic.replication.factor=%d" % replicas,
                    "transaction.state.log.replication.factor=%d" % replicas]
        classes = install()
        super().__init__(count, settings + list(extra), program="java")
        for b in self.brokers:
            b.__class__ = KafkaBroker
            b.classes = classes
            b.heap = heap or ("1g" if count == 1 else "512m")

    def __enter__(self):
        cluster = super().__enter__()
        # A port that answers is not yet a broker that takes topics.
        time.sleep(3)
        return cluster
