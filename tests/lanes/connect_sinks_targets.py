"""The cases of `connect_sinks.py` that are about one kind of target."""
import json
import re
import subprocess
from pathlib import Path

from brokers import binary, free_ports, with_parent
from connect_servers import Redis, ottla
from connect_sinks_site import Cache, Index, Stream, Table, expect_equal, expect_words, wait_equal
from containers import call, expect


def routed_to(name):
    return {"transforms": "to", "transforms.to.type": "org.apache.kafka.connect.transforms.RegexRouter",
            "transforms.to.regex": ".+", "transforms.to.replacement": name}


def validation_creates_nothing(site):
    def everything():
        return (site.database.sql("SELECT count(*) FROM pg_class"), site.redis.ask("DBSIZE"), "checked" in ottla(site.cluster, "topic", "list"),
                sorted(site.search.ask("GET", "/*/_alias?expand_wildcards=all")))

    before = everything()
    for sink in site.sinks("checked"):
        settings = sink.settings() | {"name": sink.name, "topics": sink.topic}
        answer = site.worker.ask("PUT", f"/connector-plugins/{settings['connector.class']}/config/validate", settings)
        expect_equal(answer["error_count"], 0)
        sink.expect_refusal({"errors.tolerence": "all"}, "errors.tolerance")
    Index(site, "checked").expect_refusal({"connection.url": site.worker.url}, "connection.url")
    Cache(site, "checked").expect_refusal({"redis.uri": f"redis://127.0.0.1:{site.worker.port}"}, "redis.uri")
    expect_equal(everything(), before)


def postgres_names_each_missing_grant(site):
    sink, sql = Table(site, site.topic("granted")), site.database.sql
    sql("CREATE ROLE writer LOGIN PASSWORD 'hunter2'; CREATE DATABASE closed")
    sql("CREATE SCHEMA shop; CREATE TABLE shop.granted (id int, note text)", "closed")
    settings = site.database.sink("granted", "closed") | {"collection.name.format": "shop.${topic}", "schema.evolution": "none"}
    sink.expect_refusal(settings | {"connection.password": "hunter2"}, "connection.password")
    sink.expect_refusal(site.database.sink("granted", "absent"), "CREATE DATABASE")
    sink.expect_refusal(settings | {"topics": "absent"}, "schema.evolution=basic")
    sink.expect_refusal(settings, "ADD PRIMARY KEY")
    sql("ALTER TABLE shop.granted ADD PRIMARY KEY (id); REVOKE CONNECT ON DATABASE closed FROM PUBLIC", "closed")
    settings |= {"connection.username": "writer", "connection.password": "hunter2"}
    for grants in (["GRANT CONNECT"], ["GRANT CREATE", "GRANT USAGE"], ["GRANT SELECT, INSERT, UPDATE, DELETE"]):
        sql(";".join(re.findall(r'GRANT .*? TO "writer"', sink.expect_refusal(settings, *grants))), "closed")
    expect_equal(sql("SELECT to_regclass('ottla_connect_offsets')", "closed"), "")
    sink.start_with_letters(settings)
    sql("REVOKE INSERT ON shop.granted FROM writer", "closed")
    site.produce("granted", {1: "a"})
    sink.wait_outage("GRANT")
    sql("GRANT INSERT ON shop.granted TO writer", "closed")
    wait_equal(lambda: sql("TABLE shop.granted", "closed"), "1|a")


def postgres_only_adds_optional_columns(site):
    sink = Table(site, site.topic("evolved"))
    site.produce("evolved", {1: {"n": 1}, 2: {"n": 2, "note": "added"}, 3: {"n": "no number", "never": 1}, 4: {"n": 4}})
    sink.start_with_letters().wait_notes({1: None, 2: "added", 4: None})
    columns = "SELECT column_name, data_type, is_nullable FROM information_schema.columns WHERE table_name = 'evolved' ORDER BY 1"
    expect_equal(site.database.sql(columns).split(), ["id|bigint|NO", "n|bigint|NO", "note|text|YES"])
    sink.start({"schema.evolution": "none"})
    site.produce("evolved", {5: {"n": 5, "more": 1}})
    sink.wait_failure('ALTER TABLE "evolved" ADD COLUMN "more" bigint')


def postgres_finds_the_record_that_fails_a_commit(site):
    site.database.sql("""CREATE TABLE deferred (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, note text UNIQUE DEFERRABLE INITIALLY DEFERRED,
        twice int GENERATED ALWAYS AS (2 * id) STORED)""")
    notes = {key: str(key) for key in range(700) if key != 333}
    site.produce(site.topic("deferred"), {key: {"note": notes.get(key, "5"), "twice": 2 * key} for key in range(700)})
    sink = Table(site, "deferred").start_with_letters()
    sink.wait_notes(notes)
    sink.wait_bad(1)


def postgres_rounds_no_number(site):
    site.database.sql("CREATE TABLE narrow (id int PRIMARY KEY, note numeric(6,2), ratio real)")
    site.produce(site.topic("narrow"), {1: "1.2500", 2: "1.255", 3: {"ratio": "0.1"}, 4: {"ratio": "0.123456789012"}})
    sink = Table(site, "narrow").start_with_letters()
    sink.wait_notes({1: "1.25", 3: None})
    for letter in sink.letters(2):
        site.database.sql(re.search("ALTER TABLE.*", "\n".join(letter["headers"]))[0])
    sink.order("replay")
    sink.wait_notes({1: "1.25", 2: "1.255", 3: None, 4: None})


def postgres_keeps_records_out_of_its_catalog(site):
    site.produce(site.topic("pg_description"), {1: "a"})
    Table(site, "pg_description").start().wait_failure("PostgreSQL's own")
    Table(site, "quoted").start(routed_to('a"; --') | {"topics": "pg_description"})
    wait_equal(lambda: site.database.sql("""SELECT count(*) FROM pg_tables WHERE tablename = 'a"; --'"""), "1")


def postgres_truncates_only_from_one_partition(site):
    site.database.sql("CREATE TABLE emptied (id int PRIMARY KEY, note text); INSERT INTO emptied VALUES (1, 'old'); CREATE SCHEMA public_copy")
    site.worker.create("cut", site.database.source("cut", "public.emptied") | {"skipped.operations": "none"})
    sink = Table(site, "cut.public.emptied")
    sink.table = "public_copy.emptied"
    sink.start({"truncate.enabled": "true", "collection.name.format": "${source.schema}_copy.${source.table}"}).wait_notes({1: "old"})
    site.database.sql("TRUNCATE emptied; INSERT INTO emptied VALUES (2, 'new'), (3, 'new'); DELETE FROM emptied WHERE id = 3")
    sink.wait_notes({2: "new"})
    for kind in (Cache, Index):
        kind(site, sink.topic).start().wait_failure("truncated")
    site.produce(site.topic("spread", 2), {1: "a"}, "--partition", "1")
    Table(site, "spread").start({"truncate.enabled": "true", "ottla.custom.partitioner": "true"}).wait_failure("several partitions")


def postgres_ends_the_session_of_a_frozen_worker(site):
    """psql stands for a worker whose session no timeout ends."""
    site.produce(site.topic("locked"), {1: "a"})
    sink = Table(site, "locked").start()
    sink.wait_notes({1: "a"})
    command = [*site.database.client("psql", "postgres"), "-XAtq", "-vON_ERROR_STOP=1"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, preexec_fn=with_parent()) as frozen:
        print(f"""SET application_name = 'ottla-connect {sink.name}'; BEGIN;
            SELECT count(*) FROM (SELECT FROM ottla_connect_offsets WHERE connector = '{sink.name}' FOR UPDATE) own;""", file=frozen.stdin, flush=True)
        expect_equal(frozen.stdout.readline(), "1\n")
        site.produce("locked", {1: "b"})
        sink.wait_outage("lock")
        sink.wait_notes({1: "b"})


def redis_names_a_missing_right(site):
    sink, login = Cache(site, site.topic("rights")), {"redis.username": "writer", "redis.password": "hunter2"}
    sink.expect_refusal(login, "redis.password")
    site.redis.ask("ACL", "SETUSER", "writer", "on", ">hunter2", "+@all", "~_ottla-connect:*")
    sink.expect_refusal(login, "NOPERM")
    site.redis.ask("ACL", "SETUSER", "writer", "-@all")
    site.redis.ask(*re.search(r"ACL SETUSER.*KEYSPACE\*", sink.expect_refusal(login))[0].replace("NAME", "writer").replace("KEYSPACE", "rights").split())
    site.produce("rights", {1: "a"})
    sink.start(login).wait_notes({1: "a"})
    with Redis(site.cluster, ["--cluster-enabled", "yes", "--cluster-port", str(free_ports(1)[0])]) as node:
        Cache(site, "cluster").expect_refusal({"redis.uri": node.url}, "Redis Cluster")


def redis_takes_strings_over_tls(site):
    folder, (port,) = Path(site.cluster.folder, "tls"), free_ports(1)
    call(binary(), "security", "init", "--dir", str(folder), "--broker", "127.0.0.1")
    pem = str(next(folder.rglob("broker.pem")))
    with Redis(site.cluster, ["--tls-port", str(port), "--tls-cert-file", pem, "--tls-key-file", pem, "--tls-auth-clients", "no"], "hunter2") as server:
        sink = Cache(site, site.topic("strings"))
        settings = {"redis.uri": f"rediss://:hunter2@127.0.0.1:{port}/3", "redis.command": "SET", "redis.key": "my-${topic}",
                    "redis.separator": "/", "redis.key.ttl": "100000"}
        sink.expect_refusal(settings, "certificate")
        site.produce("strings", {1: "a"})
        sink.start(settings | {"redis.cacert": str(next(folder.rglob("ca.pem")))})
        wait_equal(lambda: json.loads(server.ask("-n", "3", "GET", "my-strings/1") or "{}"), {"id": 1, "note": "a"})
        expect(server.ask("-n", "3", "TTL", "my-strings/1") > 0, "the key does not expire")
        expect_equal(server.ask("-n", "3", "TTL", f"_ottla-connect:connect:{sink.name}"), -1)
        sink.order("stop")


def redis_without_memory_waits_or_evicts(site):
    sink = Stream(site, site.topic("memory")).start_with_letters()
    site.redis.ask("CONFIG", "SET", "maxmemory", "1")
    site.produce("memory", {1: "a", 2: "b"})
    sink.wait_outage("maxmemory")
    site.redis.ask("CONFIG", "SET", "maxmemory", "0")
    wait_equal(sink.ids, [1, 2])
    site.redis.ask("CONFIG", "SET", "maxmemory", "1", "maxmemory-policy", "allkeys-lru")
    sink.wait_failure(f"ottla connect reset {sink.name}")
    site.redis.ask("CONFIG", "SET", "maxmemory", "0", "maxmemory-policy", "noeviction")


def redis_fails_one_command_of_a_transaction(site):
    """The stream has the right type, but no id is left."""
    site.redis.ask("XADD", site.topic("exhausted"), f"{2**64 - 1}-{2**64 - 1}", "id", "0")
    site.produce("exhausted", {1: "a"})
    sink = Stream(site, "exhausted").start()
    sink.wait_failure("only a part", "exhausted")
    site.redis.ask("DEL", "exhausted")
    sink.order("stop")
    sink.resume()
    sink.wait_failure("lost")
    sink.order("reset", "--yes")
    wait_equal(sink.ids, [1])


def search_isolates_a_long_id_and_a_large_document(site):
    good = {"é" * 256: "a", "half": "x " * 100_000, "other half": "x " * 100_000}
    site.produce(site.topic("sizes"), {"é" * 256 + "x": "a", "large": "x " * 200_000} | good)
    sink = Index(site, "sizes").start_with_letters()
    sink.wait_notes(good)
    expect_words(str([letter["headers"] for letter in sink.letters(2)]), ["513 bytes", "max_content_length"])


def search_retries_items_that_an_index_cannot_take(site):
    site.produce(site.topic("busy"), {1: "2024-01-01"})
    sink = Index(site, "busy").start_with_letters()
    sink.wait_notes({1: "2024-01-01"})
    block = "index.blocks.read_only_allow_delete"
    for cause, begin, end in (("429", ("PUT", "/busy/_settings", {block: True}), ("PUT", "/busy/_settings", {block: None})),
                              ("index_closed", ("POST", "/busy/_close"), ("POST", "/busy/_open"))):
        site.search.ask(*begin)
        site.produce("busy", {1: cause})
        sink.wait_outage(cause)
        site.search.ask(*end)
        sink.wait_notes({1: cause})


def search_stops_when_offsets_no_longer_order_a_key(site):
    custom = {"ottla.custom.partitioner": "true"}
    grown, moved = Index(site, site.topic("grown")), Index(site, site.topic("moved", 2))
    for sink in (grown, moved):
        site.produce(sink.topic, {1: "a", 2: "b"}, "--partition", "0")
        sink.start(custom).wait_notes({1: "a", 2: "b"})
    expect_equal(site.search.ask("GET", "/grown/_doc/2")["_version"] >> 12, 1)
    ottla(site.cluster, "topic", "create-partitions", "grown", "--partitions", "2")
    site.produce("moved", {2: "elsewhere"}, "--partition", "1")
    grown.wait_failure("more partitions")
    moved.wait_failure("another partition", "write.method=upsert")
    moved.start(custom | {"write.method": "upsert"}).wait_notes({1: "a", 2: "elsewhere"})


def search_upserts_and_keeps_logs(site):
    site.produce(site.topic("merged"), {1: {"note": "a", "kept": "yes"}, 2: "b"})
    site.produce("merged", {1: "c", 2: None, 3: None})
    wait_equal(Index(site, "merged").start({"write.method": "upsert"}).rows, {"1": {"id": "1", "note": "c", "kept": "yes"}})
    log = Index(site, "log").start(routed_to("Log") | {"topics": "merged", "key.ignore": "true"})
    log.wait_notes({"merged+0+0": "a", "merged+0+1": "b", "merged+0+2": "c"})
    ottla(site.cluster, "topic", "delete", "merged")
    site.produce(site.topic("merged"), {1: "d"})
    log.wait_failure("created again")
    log.order("reset", "--yes")
    log.wait_notes({"merged+0+0": "a", "merged+0+1": "b", "merged+0+2": "c", "merged~1+0+0": "d"})


CASES = [
    validation_creates_nothing,
    postgres_names_each_missing_grant,
    postgres_only_adds_optional_columns,
    postgres_finds_the_record_that_fails_a_commit,
    postgres_rounds_no_number,
    postgres_keeps_records_out_of_its_catalog,
    postgres_truncates_only_from_one_partition,
    postgres_ends_the_session_of_a_frozen_worker,
    redis_names_a_missing_right,
    redis_takes_strings_over_tls,
    redis_without_memory_waits_or_evicts,
    redis_fails_one_command_of_a_transaction,
    search_isolates_a_long_id_and_a_large_document,
    search_retries_items_that_an_index_cannot_take,
    search_stops_when_offsets_no_longer_order_a_key,
    search_upserts_and_keeps_logs,
]
