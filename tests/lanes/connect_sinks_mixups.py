"""The cases of `connect_sinks.py` in which a sink could mix up values, writers, partitions or offsets."""
import shlex
import subprocess

from connect_servers import ottla, records
from connect_sinks_site import Cache, Index, Ledger, Table, expect_equal, wait_equal, with_schema
from connect_sinks_targets import routed_to

PLACEHOLDER = "__debezium_unavailable_value"
UNWRAP = {"transforms": "row", "transforms.row.type": "io.debezium.transforms.ExtractNewRecordState"}


def mixup_of_an_unwrapped_text_with_the_placeholder(site):
    for name, in_source, in_sink in (("early", UNWRAP, {}), ("late", {}, UNWRAP)):
        site.database.sql(f"""CREATE TABLE {name} (id int PRIMARY KEY, note text); CREATE TABLE {name}_public_{name} (LIKE {name} INCLUDING ALL);
            INSERT INTO {name} VALUES (1, '{PLACEHOLDER}'); INSERT INTO {name}_public_{name} VALUES (1, 'old')""")
        site.worker.create(name, site.database.source(name, f"public.{name}") | in_source)
        sink = Table(site, f"{name}.public.{name}").start(in_sink)
        sink.wait_notes({1: PLACEHOLDER})
        site.database.sql(f"INSERT INTO {name} VALUES (2, '{PLACEHOLDER}')")
        sink.wait_notes({1: PLACEHOLDER, 2: PLACEHOLDER})


def mixup_of_a_changed_key_without_headers_with_an_insert(site):
    site.database.sql("""CREATE TABLE bare (id int PRIMARY KEY, note text); ALTER TABLE bare ALTER note SET STORAGE EXTERNAL;
        INSERT INTO bare VALUES (1, repeat('x', 5000))""")
    site.worker.create("bare", site.database.source("bare", "public.bare"))
    Table(site, "bare.public.bare").start().wait_notes({1: "x" * 5000})
    site.database.sql("UPDATE bare SET id = 2")
    moved = records(site.cluster, "bare.public.bare", 4)[-1]
    ottla(site.cluster, "produce", site.topic("headless"), "--key-separator", "\t", feed=f"{moved['key']}\t{moved['value']}\n")
    sink = Table(site, "headless").start()
    sink.wait_failure("placeholder", "REPLICA IDENTITY FULL")
    expect_equal(sink.notes(), {})


def mixup_of_two_sinks_in_one_place(site):
    for key, topic in enumerate(("owner", "guest", "heir")):
        site.produce(site.topic(topic), {key: topic})
    for kind, run in ((Table, site.database.sql), (Cache, lambda line: site.redis.ask(*shlex.split(line))),
                      (Index, lambda line: site.search.ask(*line.split()))):
        owner, guest, heir = (kind(site, topic) for topic in ("owner", "guest", "heir"))
        there = {"collection.name.format": "public.owner"} if kind is Table else routed_to("owner")
        owner.start().wait_notes({0: "owner"})
        guest.start(there).wait_failure(owner.name, "ottla.shared.target=true")
        expect_equal(owner.notes(), {"0": "owner"})
        guest.start(there | {"ottla.shared.target": "true"})
        owner.wait_notes({0: "owner", 1: "guest"})
        heir.start(there).wait_failure(owner.name)
        run(heir.task()["trace"].partition("run in the target: ")[2])
        heir.order("restart")
        owner.wait_notes({0: "owner", 1: "guest", 2: "heir"})


def mixup_of_a_table_with_its_view(site):
    for topic in ("base", "facade"):
        site.produce(site.topic(topic), {1: topic})
    base = Table(site, "base").start()
    base.wait_notes({1: "base"})
    site.database.sql("CREATE VIEW middle AS TABLE base; CREATE VIEW facade AS TABLE middle")
    Table(site, "facade").start().wait_failure(base.name, "ottla.shared.target=true")
    expect_equal(base.notes(), {"1": "base"})


def mixup_of_an_index_with_its_alias(site):
    for topic in ("proper", "nickname"):
        site.produce(site.topic(topic), {1: topic})
    proper = Index(site, "proper").start()
    proper.wait_notes({1: "proper"})
    site.search.ask("PUT", "/proper/_alias/nickname")
    Index(site, "nickname").start().wait_failure(proper.name, "ottla.shared.target=true")
    expect_equal(proper.notes(), {"1": "proper"})


def mixup_of_a_truncate_with_the_rows_of_another_sink(site):
    for key, topic in enumerate(("journal", "second", "cutter")):
        site.produce(site.topic(topic), {key: topic})
    journal = Ledger(site, "journal").start()
    Ledger(site, "second").start(routed_to("journal"))
    wait_equal(journal.ids, [0, 1])
    Ledger(site, "cutter").start(routed_to("journal") | {"truncate.enabled": "true", "ottla.shared.target": "true"}).wait_failure("truncate.enabled=false")


def no_mixup_with_a_former_name_or_a_refilled_topic(site):
    for key, topic in enumerate(("west", "east")):
        site.produce(site.topic(topic), {key: "old"})
    both = routed_to("west") | {"topics": "west,east", "truncate.enabled": "true"}
    sink = Table(site, "west").start(both)
    sink.wait_notes({0: "old", 1: "old"})
    site.worker.ask("DELETE", f"/connectors/{sink.name}")
    site.database.sql("TRUNCATE west")
    sink.name = "renamed"
    sink.start(both).wait_notes({0: "old", 1: "old"})
    sink.order("stop")
    ottla(site.cluster, "topic", "delete", "west")
    site.produce(site.topic("west"), {0: "new"})
    stranger = Table(site, "west")
    stranger.name = "stranger"
    stranger.start(both | {"topics": "west"}).wait_failure("an earlier topic of that name", "in both and remove the list")
    site.worker.ask("DELETE", f"/connectors/{sink.name}/offsets")
    sink.resume()
    sink.wait_notes({0: "new", 1: "old"})


def no_mixup_of_keys_that_never_meet(site):
    by_offset = {"primary.key.mode": "kafka", "delete.enabled": "false"}
    for name, first, second in (("sharing", {"ottla.shared.target": "true"}, {}), ("numbered", by_offset, by_offset)):
        for key, topic in enumerate((name, f"{name}2")):
            site.produce(site.topic(topic), {key: "a"})
        sink = Table(site, name).start(first)
        sink.wait_notes({0: "a"})
        Table(site, f"{name}2").start(routed_to(name) | second)
        sink.wait_notes({0: "a", 1: "a"})


def mixup_of_topics_in_an_index_by_their_case(site):
    for topic in ("Cased", "cased"):
        site.produce(site.topic(topic), {1: topic})
    Index(site, "cased").start({"topics": "Cased,cased", "write.method": "upsert"}).wait_failure("another topic")


def mixup_of_partitions_from_before_the_first_start(site):
    notes = dict.fromkeys(range(50), "old")
    lines = "".join(f"{with_schema({'id': key})}\t{with_schema({'id': key, 'note': 'old'})}\n" for key in notes)
    for name in ("murmur2", "consistent", "fnv1a"):
        subprocess.run(["kcat", "-Pb", site.cluster.bootstrap, "-t", site.topic(name, 3), "-K\t", f"-Xpartitioner={name}"],
                       input=lines, text=True, check=True, timeout=60)
        Table(site, name).start().wait_notes(notes)
    site.produce(site.topic("widened", 2), notes)
    ottla(site.cluster, "topic", "create-partitions", "widened", "--partitions", "3")
    site.produce("widened", dict.fromkeys(notes, "new"))
    Table(site, "widened").start().wait_failure("another partition", "murmur2_random", "ottla.custom.partitioner")


def mixup_of_the_group_with_the_position(site):
    site.produce(site.topic("rewound"), {1: "a"})
    sink = Ledger(site, "rewound").start()
    wait_equal(sink.ids, [1])
    sink.order("restart")
    ottla(site.cluster, "group", "reset", f"connect-{sink.name}", "--topic", "rewound", "--to-earliest", "--execute")
    site.produce("rewound", {2: "b"})
    sink.wait_failure(f"ottla group delete connect-{sink.name}", '{"offsets":[', '{"kafka_offset":0}')
    ottla(site.cluster, "group", "delete", f"connect-{sink.name}")
    sink.order("restart")
    site.produce("rewound", {3: "c"})
    wait_equal(sink.ids, [1, 2, 3])


CASES = [
    mixup_of_an_unwrapped_text_with_the_placeholder,
    mixup_of_a_changed_key_without_headers_with_an_insert,
    mixup_of_two_sinks_in_one_place,
    mixup_of_a_table_with_its_view,
    mixup_of_an_index_with_its_alias,
    mixup_of_a_truncate_with_the_rows_of_another_sink,
    no_mixup_with_a_former_name_or_a_refilled_topic,
    no_mixup_of_keys_that_never_meet,
    mixup_of_topics_in_an_index_by_their_case,
    mixup_of_partitions_from_before_the_first_start,
    mixup_of_the_group_with_the_position,
]
