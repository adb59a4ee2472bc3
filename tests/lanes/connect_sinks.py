"""The three sinks with real PostgreSQL, Valkey and OpenSearch: `python3 tests/lanes/connect_sinks.py [PART_OF_A_CASE_NAME ...]`.

This file has the cases for all sinks. `connect_sinks_targets.py` has those for one, and `connect_sinks_restore.py` those with backups.
"""
import json
import signal
import subprocess

import connect_sinks_mixups
import connect_sinks_restore
import connect_sinks_targets
from brokers import binary, main, with_parent
from connect_servers import ottla, records
from connect_sinks_site import Index, Ledger, Relay, Stream, as_texts, expect_equal, expect_words, run_cases, wait_equal, with_schema
from containers import expect, wait_for

ODD_IDS = (7, 8, 19)
NOTES = {key: f"note {key}" for key in range(20)}
GOOD_NOTES = {key: note for key, note in NOTES.items() if key not in ODD_IDS}


def started(site, topic):
    """The three sinks, after they have written one row."""
    site.produce(site.topic(topic), {1: "first"})
    sinks = [sink.start() for sink in site.sinks(topic)]
    for sink in sinks:
        sink.wait_notes({1: "first"})
    return sinks


def refusing(site, topic):
    """Three sinks that have not started, and whose targets refuse some records of their topic."""
    site.produce(site.topic(topic), NOTES | {key: {"note": NOTES[key], "odd": "yes"} for key in ODD_IDS})
    sinks = site.sinks(topic)
    for sink in sinks:
        sink.refuse(ODD_IDS)
    return sinks


def change_events_need_no_transform_and_keep_large_values(site):
    site.database.sql("""CREATE TABLE items (id int PRIMARY KEY, note text, large text); ALTER TABLE items ALTER large SET STORAGE EXTERNAL;
        INSERT INTO items SELECT n, 'copied', repeat(n::text, 5000) FROM generate_series(1, 3) n""")
    site.worker.create("shop", site.database.source("shop", "public.items"))
    sinks = [sink.start() for sink in site.sinks("shop.public.items")]
    for change in ("", "UPDATE items SET note = 'changed' WHERE id = 1; UPDATE items SET note = NULL WHERE id = 2; DELETE FROM items WHERE id = 3",
                   "BEGIN; UPDATE items SET large = repeat('y', 5000) WHERE id = 1; UPDATE items SET note = 'again'; COMMIT"):
        site.database.sql(change)
        for sink in sinks:
            wait_equal(sink.rows, {str(row["id"]): as_texts(row) for row in site.database.rows("TABLE items")})
    expect("__debezium_unavailable_value" in str(records(site.cluster, "shop.public.items", 4)), "the source wrote no placeholder")
    site.database.sql("UPDATE items SET id = 9 WHERE id = 1")
    for sink in sinks:
        sink.wait_failure("large", "REPLICA IDENTITY FULL")
        sink.wait_notes({2: "again"})


def only_committed_records_arrive_and_the_group_has_the_offsets(site):
    sinks = started(site, "committed")
    command = [binary(), "produce", "committed", "--bootstrap-server", site.cluster.bootstrap, "--key-separator", "\t", "--transactional-id", "t"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, text=True, preexec_fn=with_parent()) as producer:
        print(with_schema({"id": 2}), with_schema({"id": 2, "note": "aborted"}), sep="\t", file=producer.stdin, flush=True)
        expect_words(ottla(site.cluster, "consume", "committed", "--isolation", "read_uncommitted", "--max-messages", "2"), ["aborted"])
        producer.kill()
    site.produce("committed", {1: None, 3: "committed"}, "--transactional-id", "t")
    for sink in sinks:
        sink.wait_notes({3: "committed"})
        wait_equal(lambda sink=sink: lags(site, sink), [0])


def lags(site, sink):
    return [row["lag"] for row in json.loads(ottla(site.cluster, "group", "describe", f"connect-{sink.name}", "--output", "json"))["partitions"]]


def a_bad_record_stops_a_sink(site):
    for sink in refusing(site, "stop"):
        sink.start().wait_failure("offset 7 of partition 0 of topic stop", "errors.tolerance")
        # A search engine takes the other items of a request.
        sink.wait_notes(GOOD_NOTES if isinstance(sink, Index) else {key: NOTES[key] for key in range(7)})
        sink.accept(ODD_IDS)
        sink.order("restart")
        sink.wait_notes(NOTES)


def bad_records_are_skipped_and_counted(site):
    sinks = refusing(site, "skip")
    ottla(site.cluster, "produce", "skip", feed="no JSON\n")
    for sink in sinks:
        sink.start({"errors.tolerance": "all"}).wait_notes(GOOD_NOTES)
        sink.wait_bad(len(ODD_IDS) + 1)


def dead_letters_are_kept_and_replayed_once(site):
    sinks, originals = refusing(site, "letters"), records(site.cluster, "letters", len(NOTES))
    for sink in sinks:
        sink.start_with_letters().wait_notes(GOOD_NOTES)
        for letter, key in zip(sink.letters(len(ODD_IDS)), ODD_IDS, strict=True):
            expect_equal((letter["key"], letter["payload"]), (originals[key]["key"], originals[key]["value"]))
            expect_words(json.dumps(letter["headers"]), ["__connect.errors.offset", f'"{key}"', sink.name, "TASK_PUT"])
        sink.wait_bad(len(ODD_IDS))
        sink.accept(ODD_IDS)
        sink.order("replay")
        sink.wait_notes(NOTES)
    site.produce("letters", {7: "newer"})
    for sink in sinks:
        sink.wait_notes(NOTES | {7: "newer"})
        sink.order("replay")
    site.produce("letters", {20: "last"})
    for sink in sinks:
        sink.wait_notes(NOTES | {7: "newer", 20: "last"})


def an_outage_is_no_bad_record(site):
    site.produce(site.topic("outage"), {1: "first"})
    sinks = [sink.start_with_letters() for sink in site.sinks("outage")]
    for sink in sinks:
        sink.wait_notes({1: "first"})
        sink.server.kill()
    site.produce("outage", {2: "meanwhile"})
    for sink in sinks:
        sink.wait_outage()
        expect_equal(sink.metric("waiting"), 1)
        wait_equal(lambda sink=sink: sink.metric("lag") > 0, True)
        sink.server.start()
    for sink in sinks:
        sink.wait_notes({1: "first", 2: "meanwhile"})
        wait_equal(lambda sink=sink: (sink.task().get("problem"), sink.metric("waiting"), sink.metric("dead_letters_total")), (None, 0, 0))


def retention_that_passes_a_sink_stops_it(site):
    sinks = started(site, "retention")
    for sink in sinks:
        sink.order("stop")
    site.produce("retention", {2: "lost", 3: "kept"})
    ottla(site.cluster, "topic", "delete-records", "retention", "--partition", "0", "--before", "2")
    for sink in sinks:
        sink.resume()
        sink.wait_failure("retention", f"ottla connect reset {sink.name}")
        sink.wait_notes({1: "first"})
        sink.order("reset", "--yes")
        sink.wait_notes({1: "first", 3: "kept"})


def a_topic_that_is_created_again_stops_a_sink(site):
    sinks = started(site, "again")
    ottla(site.cluster, "topic", "delete", "again")
    site.produce(site.topic("again"), {1: "new", 2: "new"})
    for sink in sinks:
        sink.wait_failure("created again", f"ottla connect reset {sink.name}")
        sink.wait_notes({1: "first"})
        sink.order("reset", "--yes")
        sink.wait_notes({1: "new", 2: "new"})


def vanished_offsets_stop_a_sink(site):
    sinks = started(site, "vanished")
    for sink in sinks:
        sink.empty()
        sink.lose_offsets()
    site.produce("vanished", {2: "second"})
    for sink in sinks:
        sink.wait_failure("lost", f"ottla connect reset {sink.name}")
        sink.wait_notes({})
        sink.order("reset", "--yes")
        sink.wait_notes({1: "first", 2: "second"})


def names_and_values_stay_text(site):
    texts = ["'); DROP TABLE texts; --", '"}}\n{"delete":{"_index":"texts","_id":"$1"}}\n', "\r\nFLUSHALL\r\n", "$1", "../a?b#c %2F\\", "é😀"]
    rows = {text: {"id": text, "note": text, 'a" text); --': text, "${topic}\r\n*1": text} for text in texts}
    site.produce(site.topic("texts"), rows)
    sinks = [sink.start() for sink in site.sinks("texts")]
    for sink in sinks:
        wait_equal(sink.rows, rows)
    site.produce("texts", {key: row | {"note": "__debezium_unavailable_value", "more": "1"} for key, row in rows.items()})
    for sink in sinks:
        wait_equal(sink.rows, {key: row | {"more": "1"} for key, row in rows.items()})


def no_record_overwrites_the_offsets(site):
    for sink, reserved in zip(started(site, "victim"), ("ottla_connect_offsets", "_ottla-connect", "ottla-connect-offsets"), strict=True):
        other = type(sink)(site, site.topic(f"other-{sink.name}"))
        site.produce(other.topic, {f"connect:{sink.name}": {"group_id": "connect", "connector": sink.name, "checkpoint": "none"}})
        route = connect_sinks_targets.routed_to(reserved)
        other.expect_refusal(route, "offsets of sinks")
        other.start(route | {"topics": "", "topics.regex": other.topic}).wait_failure("offsets of sinks")
        site.produce("victim", {1: reserved})
        sink.wait_notes({1: reserved})


def a_lost_answer_to_a_commit_repeats_nothing(site):
    for kind, marker in ((Ledger, b"COMMIT"), (Stream, b"EXEC")):
        sink = kind(site, site.topic(f"lost_{kind.__name__.lower()}"))
        relay = Relay(sink, loses_answer=True)
        site.produce(sink.topic, {1: "a"})
        wait_equal(sink.start(relay.settings).ids, [1])
        relay.marker = marker
        relay.release.set()
        site.produce(sink.topic, {2: "b"})
        wait_for("the commit", relay.delivered.is_set)
        expect_equal(sink.ids(), [1, 2])
        site.produce(sink.topic, {3: "c"})
        wait_equal(sink.ids, [1, 2, 3])


def a_frozen_worker_overwrites_nothing(site):
    """One table's sink freezes before its transaction, and another one within it."""
    sinks = [*site.sinks(site.topic("frozen")), Ledger(site, "frozen_ledger")]
    relays = [Relay(sink) for sink in sinks]
    site.produce("frozen", {1: "first"})
    for sink, relay, marker in zip(sinks, relays, (b"BEGIN", b"stale", b"stale", b"COMMIT"), strict=True):
        table = {"collection.name.format": sink.table} if isinstance(sink, Ledger) else {}
        sink.start(relay.settings | table | {"topics": "frozen"}).wait_notes({1: "first"})
        relay.marker = marker
    site.produce("frozen", {1: "stale"})
    wait_for("the writes", lambda: all(relay.held.is_set() for relay in relays))
    frozen, site.worker = site.worker, site.new_worker()
    frozen.process.send_signal(signal.SIGSTOP)
    site.produce("frozen", {1: "newest"})
    for sink, relay in zip(sinks, relays, strict=True):
        sink.wait_notes({1: "newest"})
        relay.release.set()
        wait_for("the late write", relay.delivered.is_set)
    frozen.process.send_signal(signal.SIGCONT)
    wait_for("the old worker to stand by", lambda: "standby" in str(frozen.request("GET", "/health")))
    frozen.stop()
    for sink in sinks:
        expect_equal(sink.notes(), {"1": "newest"})
    site.produce("frozen", {2: "last"})
    for sink in sinks:
        sink.wait_notes({1: "newest", 2: "last"})
    expect_equal(sinks[-1].ids(), [1, 1, 1, 2])


CASES = [
    *connect_sinks_targets.CASES,
    *connect_sinks_mixups.CASES,
    change_events_need_no_transform_and_keep_large_values,
    only_committed_records_arrive_and_the_group_has_the_offsets,
    a_bad_record_stops_a_sink,
    bad_records_are_skipped_and_counted,
    dead_letters_are_kept_and_replayed_once,
    retention_that_passes_a_sink_stops_it,
    a_topic_that_is_created_again_stops_a_sink,
    vanished_offsets_stop_a_sink,
    names_and_values_stay_text,
    no_record_overwrites_the_offsets,
    a_lost_answer_to_a_commit_repeats_nothing,
    *connect_sinks_restore.CASES,
    an_outage_is_no_bad_record,
    a_frozen_worker_overwrites_nothing,
]

if __name__ == "__main__":
    main(lambda: run_cases(CASES))
