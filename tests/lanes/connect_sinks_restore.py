"""The cases of `connect_sinks.py` in which the cluster is lost, and comes back from `ottla backup`."""
import base64
import json
import shutil
from pathlib import Path

from connect_servers import ottla, records
from connect_sinks_site import Ledger, Stream, expect_equal, expect_words, wait_equal

STRINGS = {"value.converter": "org.apache.kafka.connect.storage.StringConverter"}
FLAT = {"transforms": "flat", "transforms.flat.type": "io.debezium.transforms.ExtractNewRecordState"}


class Pipelines:
    """A connector of each class. The table and the file get the numbers from 1 on."""

    def __init__(self, site, name):
        self.site, self.name, self.count, self.topic = site, name, 0, f"{name}.public.{name}"
        self.input, self.output, self.place = (Path(site.cluster.folder, f"{name}.{end}") for end in ("in", "out", "backup"))
        self.output.touch()
        site.database.sql(f"CREATE TABLE {name} (id int PRIMARY KEY, note text)")
        self.write()
        site.topic(self.topic, 3)
        site.worker.create(name, site.database.source(name, f"public.{name}"))
        site.worker.create(f"{name}-in", STRINGS | {"connector.class": "FileStreamSource", "file": str(self.input), "topic": name})
        site.worker.create(f"{name}-out", STRINGS | {"connector.class": "FileStreamSink", "file": str(self.output), "topics": name})
        self.keyed = [sink.start() for sink in site.sinks(self.topic)]
        ledger = Ledger(site, self.topic)
        ledger.table += "_ledger"
        self.logs = [ledger.start({"collection.name.format": ledger.table}), Stream(site, self.topic).start(FLAT)]
        self.wait_complete()

    def write(self):
        first, self.count = self.count + 1, self.count + 10
        self.site.database.sql(f"INSERT INTO {self.name} SELECT n, n FROM generate_series({first}, {self.count}) n")
        with self.input.open("a") as file:
            print(*range(first, self.count + 1), sep="\n", file=file)

    def numbers(self):
        return list(range(1, self.count + 1))

    def lines(self):
        return [int(line) for line in self.output.read_text().split()]

    def wait_complete(self):
        for sink in self.keyed:
            sink.wait_notes({number: str(number) for number in self.numbers()})
        for sink in self.logs:
            wait_equal(sink.ids, self.numbers())
        wait_equal(lambda: sorted(set(self.lines())), self.numbers())

    def expect_each_once_in_the_topics(self):
        changes = [json.loads(record["value"])["payload"] for record in records(self.site.cluster, self.topic)]
        expect_equal(sorted(change["after"]["id"] for change in changes), self.numbers())
        expect_equal([int(record["value"]) for record in records(self.site.cluster, self.name)], self.numbers())

    def order_sinks(self, *words):
        for sink in self.keyed + self.logs:
            sink.order(*words)

    def back_up(self):
        ottla(self.site.cluster, "backup", "create", "--to", str(self.place))

    def restore(self, only_files_ran=False):
        """The new cluster has another id, so it holds the connectors that ran at the backup. Resumes those."""
        running = [f"{self.name}-in", f"{self.name}-out"]
        if not only_files_ran:
            running += [self.name, *(sink.name for sink in self.keyed + self.logs)]
        broker, = self.site.cluster.brokers
        self.site.worker.kill()
        broker.kill()
        shutil.rmtree(broker.data)
        broker.set("cluster.id=" + base64.urlsafe_b64encode(self.name.ljust(16).encode()).decode().rstrip("="))
        broker.start()
        broker.wait_ready()
        ottla(self.site.cluster, "backup", "restore", "--from", str(self.place))
        self.site.worker.start()
        for name in running:
            expect_words(self.site.worker.wait_state(name, "PAUSED")["activity"], ["another cluster"])
        wait_equal(lambda: self.site.database.sql(f"SELECT active FROM pg_replication_slots WHERE slot_name = '{self.name}'"), "f")
        for name in running:
            self.site.worker.ask("PUT", f"/connectors/{name}/resume")


def all_connectors_go_on_exactly_after_a_restore(site):
    pipelines = Pipelines(site, "restored")
    pipelines.write()
    pipelines.wait_complete()
    site.worker.stop()
    pipelines.back_up()
    pipelines.write()
    pipelines.restore()
    pipelines.write()
    pipelines.wait_complete()
    pipelines.expect_each_once_in_the_topics()
    expect_equal(pipelines.lines(), pipelines.numbers())


def sinks_that_went_on_after_the_backup_repeat_nothing_after_a_restore(site):
    pipelines = Pipelines(site, "behind")
    pipelines.order_sinks("stop")
    pipelines.write()
    records(site.cluster, pipelines.topic, pipelines.count)
    site.connect("stop", "behind")
    pipelines.back_up()
    pipelines.order_sinks("resume")
    pipelines.wait_complete()
    pipelines.restore(only_files_ran=True)
    pipelines.write()
    site.connect("resume", "behind")
    pipelines.order_sinks("resume")
    pipelines.wait_complete()
    pipelines.expect_each_once_in_the_topics()


def a_restore_that_lacks_changes_is_an_error(site):
    pipelines = Pipelines(site, "older")
    pipelines.back_up()
    pipelines.write()
    pipelines.wait_complete()
    end = site.database.sql("SELECT pg_current_wal_lsn()")
    wait_equal(lambda: site.database.sql(f"SELECT confirmed_flush_lsn >= '{end}' FROM pg_replication_slots WHERE slot_name = 'older'"), "t")
    pipelines.restore()
    pipelines.write()
    expect_words(site.worker.wait_state("older", "FAILED")["trace"], ["ottla connect reset older"])
    # The new copy gives the offsets of the lost records to other records.
    site.connect("reset", "older", "--yes")
    records(site.cluster, pipelines.topic, 10 + pipelines.count)
    pipelines.order_sinks("stop")
    for sink in pipelines.keyed + pipelines.logs:
        sink.resume()
        sink.wait_failure("older backup", f"ottla connect reset {sink.name}")
    pipelines.logs = []
    pipelines.order_sinks("reset", "--yes")
    pipelines.wait_complete()


CASES = [
    all_connectors_go_on_exactly_after_a_restore,
    sinks_that_went_on_after_the_backup_repeat_nothing_after_a_restore,
    a_restore_that_lacks_changes_is_an_error,
]
