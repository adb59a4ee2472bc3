"""Checks of the lane `storage`: `ottla adopt` moves everything, or says that it has not."""
import json
import signal
import time

from brokers import Cluster
from confluent_kafka import TopicPartition
from containers import expect, wait_for
from pipeline import command, tool
from sql_server import SqlServer
from storage_site import Background, Outcome, Site, attempt, if_known
from topics import SECONDS, commit, committed, consumer, create, entries, expect_values, has_topic, numbered, offset, produce, producer, values

ORDERS = numbered("order", 100)
QUICK = ["ottla.session.timeout.ms=6000"]


class Move:
    """A source with 100 orders, and an empty cluster."""

    def __init__(self, site: Site) -> None:
        self.site, self.source, self.target = site, site.source(), site.cluster()
        create(self.source, "orders")
        produce(self.source, "orders", ORDERS)

    def follow(self) -> Background:
        return self.site.spawn(command(self.target, f"adopt --from {self.source.bootstrap}"))

    def wait_for_copy(self, topic: str = "orders") -> None:
        wait_for(f"the copy of {topic}", lambda: offset(self.target, topic) == offset(self.source, topic), SECONDS)

    def adopt(self, line: str) -> Outcome:
        return attempt(self.target, f"adopt {line} --from {self.source.bootstrap}")

    def finish(self) -> None:
        """The command refuses until all topics have copies, and the source's groups are empty."""
        refusals: dict[str, None] = {}

        def succeeds() -> bool:
            done = self.adopt("finish --quiet-ms 100")
            refusals[done.text] = None
            return done.code == 0
        wait_for(lambda: "`adopt finish`, which has said:\n" + "\n".join(refusals), succeeds, SECONDS)


def run_queries(cluster: Cluster) -> None:
    """Leaves a sum and a copy of 100 payments."""
    with SqlServer(cluster, settings=QUICK) as sql:
        sql.run("""SET 'auto.offset.reset' = 'earliest';
            CREATE STREAM payments (account STRING KEY, amount INT, note STRING) WITH (kafka_topic='payments', value_format='JSON', partitions=1);
            CREATE TABLE sums WITH (kafka_topic='sums') AS
                SELECT account, SUM(amount) AS total, LATEST_BY_OFFSET(note) AS note FROM payments GROUP BY account;
            CREATE STREAM copies WITH (kafka_topic='copies') AS SELECT * FROM payments;""")
        expect(pay(cluster, numbered("old", 100)) == (100, 100), "the queries are wrong from the start")
        sql.stop()


def pay(cluster: Cluster, notes: list[str]) -> tuple[int, int]:
    """Writes a payment of 1 for each note. Returns the sum and the number of copies, when both queries have come to the last one."""
    produce(cluster, "payments", [f"a:{json.dumps({'amount': 1, 'note': note})}" for note in notes], "--key-separator :")

    def results() -> tuple[int, int] | None:
        sums, copies = ([json.loads(str(value)) for value in values(cluster, topic)] for topic in ("sums", "copies"))
        return (sums[-1]["TOTAL"], len(copies)) if all(rows and rows[-1]["NOTE"] == notes[-1] for rows in (sums, copies)) else None
    return wait_for("the queries", results, SECONDS)


def adopted_queries_count_each_record_once(site: Site) -> None:
    move = Move(site)
    run_queries(move.source)
    move.follow()
    move.wait_for_copy("copies")
    move.finish()
    with SqlServer(move.target, settings=QUICK):
        total, copies = pay(move.target, ["new"])
    expect((total, copies) == (101, 101), f"101 payments have the sum {total}, and {copies} copies")


def a_second_restore_lets_no_query_count_twice(site: Site) -> None:
    old, new = site.cluster(), site.cluster()
    run_queries(old)
    site.back_up(old)
    site.backup("restore", new).expect_success("the first restore")
    for topic in json.loads(tool(new, "topic describe --output json"))["topics"]:
        if not topic["topic"].startswith("__"):
            tool(new, f"topic delete {topic['topic']} {if_known('topic delete', '--force')}")
    site.backup("restore", new).expect_success("the second restore")

    def counts() -> list[int]:
        return [len(values(new, topic)) for topic in ("sums", "copies")]

    before = counts()
    with SqlServer(new, settings=QUICK) as sql:
        def have_stopped() -> bool:
            return all(any(query in line and "could count twice" in line for line in sql.log.read_text().splitlines() if " ERRO " in line)
                       for query in ("CTAS_SUMS", "CSAS_COPIES"))
        wait_for("the queries to stop, or to write", lambda: have_stopped() or counts() != before, SECONDS)
        expect(counts() == before, f"without a new payment, the queries have gone from {before} to {counts()} results")


def adopt_refuses_a_topic_that_a_client_has_created_first(site: Site) -> None:
    move = Move(site)
    create(move.source, "other")
    commit(move.source, "billing", "orders", 60)
    create(move.target, "orders")
    move.follow()
    move.wait_for_copy("other")
    for line in ("finish --quiet-ms 100", "status", "verify"):
        move.adopt(line).expect_failure(f"without the orders, `adopt {line}`", "orders")
    tool(move.target, "topic delete orders")
    move.wait_for_copy()
    move.finish()
    expect_values(move.target, "orders", ORDERS)
    expect(committed(move.target, "billing", "orders") == 60, "the group has lost its offset")


def adopt_is_not_finished_when_a_client_replaces_the_only_copy(site: Site) -> None:
    move = Move(site)
    following = move.follow()
    move.wait_for_copy()
    following.process.send_signal(signal.SIGSTOP)
    tool(move.target, "topic delete orders")
    create(move.target, "orders")
    following.process.send_signal(signal.SIGCONT)
    following.wait_until_it_says("Ottla has a topic orders already")
    # A command that has ended copies no further topic.
    create(move.source, "later")
    wait_for("the next round", lambda: not following.is_running() or has_topic(move.target, "later"), SECONDS)
    expect(following.is_running(), f"with 0 of 100 records, the command has ended: {following.text()}")
    move.adopt("finish --quiet-ms 100").expect_failure("`adopt finish`", "orders")


def adopt_verify_fails_for_a_topic_without_a_copy(site: Site) -> None:
    move = Move(site)
    following = move.follow()
    move.wait_for_copy()
    following.kill()
    create(move.source, "later")
    move.adopt("verify").expect_failure("without the topic `later`, `adopt verify`", "later")


def adopt_copies_the_offset_of_a_group_without_lag(site: Site) -> None:
    move = Move(site)
    writer, end = producer(move.source), len(ORDERS)
    with consumer(move.source, "billing") as group, consumer(move.target, "billing") as copy:
        def keep_up() -> None:
            """The topic grows, and the group commits its end, many times in each round of the command."""
            nonlocal end
            for _ in range(100):
                writer.produce("orders", "more")
                writer.flush(SECONDS)
                end += 1
                group.commit(offsets=[TopicPartition("orders", 0, end)], asynchronous=False)

        def copied_offset() -> int:
            return int(copy.committed([TopicPartition("orders", 0)], SECONDS)[0].offset)

        keep_up()
        following, deadline = move.follow(), time.monotonic() + SECONDS / 2
        # One offset can be luck, so the copy must follow the group several times.
        seen: set[int] = set()
        while len(seen) < 3:
            expect(time.monotonic() < deadline, f"after {end - len(ORDERS)} commits, the copy has had the offsets {sorted(seen)}")
            keep_up()
            seen |= {position for position in [copied_offset()] if position >= 0}
        following.kill()
        wait_for("the finish", lambda: attempt(move.target, "adopt finish --without-source --quiet-ms 200").code == 0, SECONDS)
        expect(max(seen) <= copied_offset() <= offset(move.target, "orders"), f"the group goes on at {copied_offset()}")


def adopt_forgets_a_group_that_the_source_has_deleted(site: Site) -> None:
    move = Move(site)
    commit(move.source, "billing", "orders", 80)
    following = move.follow()
    move.wait_for_copy()
    wait_for("the copy of the offset", lambda: committed(move.target, "billing", "orders") == 80, SECONDS)
    following.kill()
    tool(move.source, "group delete billing")
    move.finish()
    first = tool(move.target, "consume orders --group billing --max-messages 1").strip()
    expect(first == ORDERS[0], f"the deleted group goes on at {first}")


def change_during_finish(site: Site, change: str, topic: str, partition: int) -> None:
    move = Move(site)
    following = move.follow()
    move.wait_for_copy()
    following.kill()
    finish = site.spawn(command(move.target, "adopt finish --quiet-ms 3000"))
    finish.wait_until_it_says("Watching the source")
    finish.process.send_signal(signal.SIGSTOP)
    tool(move.source, change)
    wait_for("the new partition", lambda: f"{topic}:{partition}:" in attempt(move.source, "kafka-get-offsets").text, SECONDS)
    produce(move.source, topic, ["late"], f"--partition {partition}")
    finish.process.send_signal(signal.SIGCONT)
    if (first := finish.end()).code != 0:
        first.expect_failure("`adopt finish`", topic)
        expect("are open" not in first.text, f"`adopt finish` has noticed the change too late: {first.text}")
        move.follow()
        move.finish()
    expect(entries(move.target, topic) == entries(move.source, topic), f"the late record is missing, and `adopt finish` has said: {first.text}")


def adopt_finish_notices_a_new_partition(site: Site) -> None:
    change_during_finish(site, "topic create-partitions orders --partitions 2", "orders", 1)


def adopt_finish_notices_a_new_topic(site: Site) -> None:
    change_during_finish(site, "topic create later", "later", 0)


CHECKS = [adopted_queries_count_each_record_once, a_second_restore_lets_no_query_count_twice, adopt_refuses_a_topic_that_a_client_has_created_first,
          adopt_is_not_finished_when_a_client_replaces_the_only_copy, adopt_verify_fails_for_a_topic_without_a_copy,
          adopt_copies_the_offset_of_a_group_without_lag, adopt_forgets_a_group_that_the_source_has_deleted,
          adopt_finish_notices_a_new_partition, adopt_finish_notices_a_new_topic]
