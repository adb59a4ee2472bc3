"""The sources, the records and the queries of `sql_flink.py`."""
import random
import struct
from collections.abc import Iterator
from typing import NamedTuple

from sql_flink_values import AWKWARD_COLUMNS, EXPRESSIONS, TEXTS, awkward_values

# A topic, a key, a value and a timestamp.
Record = tuple[str, bytes | str | None, dict[str, object] | str | None, int]
START_MS = 1_767_225_600_000
# The rounds of the first input. Each takes a minute of event time.
ROUNDS = 3
USERS = [f"Zoë {number}" for number in range(12)]


class Query(NamedTuple):
    kind: str
    select: str
    options: str = ""
    has_free_order: bool = False  # Several partitions update one key, so only the last update is certain.
    properties: dict[str, str] = {}


def name(text: str) -> str:
    return "`" + text.replace("`", "``") + "`"


def literal(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


NAMES = [text for text in TEXTS if text.strip() and text.isprintable()]
JSON = "value_format='JSON', kafka_topic"
SOURCES = f"""
    CREATE STREAM awkward (id BIGINT KEY, {AWKWARD_COLUMNS}) WITH ({JSON}='awkward', partitions=1);
    CREATE STREAM named (id INT KEY, {", ".join(name(text) + " STRING" for text in NAMES)}) WITH ({JSON}='named', partitions=1);
    CREATE STREAM late (id STRING KEY, n INT, d DOUBLE, s STRING) WITH ({JSON}='late', key_format='JSON', partitions=1);
    CREATE TABLE users (id STRING PRIMARY KEY, city STRING, age INT) WITH ({JSON}='users', partitions=2);
    CREATE STREAM orders (id INT KEY, userId STRING, cents INT) WITH ({JSON}='orders', partitions=2);
    CREATE STREAM payments (userId STRING KEY, orderId INT, paid BIGINT) WITH ({JSON}='payments', partitions=2, timestamp='paid');
"""
BOUNDS = "WINDOWSTART AS began, WINDOWEND AS ended"
PAID = "o.cents, o.ROWTIME AS ordered, p.paid FROM orders o {} JOIN payments p WITHIN (1 SECOND, 3 SECONDS) {} ON o.id = p.orderId"

QUERIES = {
    "formats": Query("STREAM", "SELECT *, ROWTIME AS rt, ROWOFFSET AS ro, ROWPARTITION AS rp FROM awkward"),
    "expressions": Query("STREAM", f"SELECT id, {', '.join(f'{one} AS {name(one)}' for one in EXPRESSIONS)} FROM awkward"),
    "names": Query("STREAM", f"SELECT *, {', '.join(map(literal, TEXTS))} FROM named", properties={"ottla.bad.records": "stop"}),
    "rekeyed": Query("STREAM", "SELECT s, i, EXPLODE(a) AS item FROM awkward PARTITION BY s, i",
                     ", key_format='JSON', wrap_single_value=false, partitions=3"),
    "adults": Query("TABLE", "SELECT id, city FROM users WHERE age >= 18"),
    "hopping": Query("TABLE", f"""SELECT id, COUNT(*), COUNT(n), SUM(n), SUM(d), SUM(CAST(d AS DECIMAL(2, 1))), MAX(s),
        MIN(n), MAX(d), MIN(d), AVG(n), AVG(d), LATEST_BY_OFFSET(s),
        EARLIEST_BY_OFFSET(n), {BOUNDS} FROM late WINDOW HOPPING (SIZE 5 SECONDS, ADVANCE BY 2 SECONDS, GRACE PERIOD 1 SECOND)
        GROUP BY id HAVING COUNT(*) % 4 < 2"""),
    "totals": Query("TABLE", "SELECT userId, SUM(paid) AS total FROM payments GROUP BY userId"),
    "closed": Query("TABLE", f"""SELECT userId, COUNT(*), {BOUNDS} FROM payments WINDOW HOPPING (SIZE 5 SECONDS, ADVANCE BY 2 SECONDS)
        GROUP BY userId HAVING COUNT(*) > 1 EMIT FINAL"""),
    "sessions": Query("TABLE", f"SELECT userId, SUM(cents), {BOUNDS} FROM orders WINDOW SESSION (2 SECONDS) GROUP BY userId EMIT FINAL"),
    "unpaid": Query("STREAM", "SELECT ROWKEY, " + PAID.format("FULL OUTER", "GRACE PERIOD 1 SECOND")),
    "known": Query("STREAM", "SELECT userId, paid, city FROM payments JOIN users ON userId = id"),
}
KILLED = {
    "filter": Query("STREAM", "SELECT * FROM orders WHERE NOT (cents < 500)", properties={"auto.offset.reset": "latest"}),
    "windows": Query("TABLE", "SELECT userId, COUNT(*), SUM(cents) FROM orders WINDOW TUMBLING (SIZE 150 SECONDS) GROUP BY userId",
                     has_free_order=True),
    "stream_table": Query("STREAM", "SELECT userId, o.id, cents, city FROM orders o LEFT JOIN users u ON userId = u.id"),
    "stream_stream": Query("STREAM", "SELECT o.id, " + PAID.format("INNER", "").replace("3 SECONDS", "70 SECONDS")),
}


def users(number: int) -> Iterator[Record]:
    """The table's updates and tombstones at the start of a round. Two users never have a row."""
    chance = random.Random(number)
    for user in USERS[2:]:
        row: dict[str, object] = {"city": f"city {number}", "age": chance.randrange(40)}
        yield "users", user, row if chance.random() < 0.8 else None, START_MS + number * 60_000


def traffic(number: int) -> Iterator[Record]:
    """The orders and payments of a round. Many lie exactly on the edge of a window, and some pay an order of the round before."""
    chance, start = random.Random(number), START_MS + number * 60_000
    for step in range(120):
        order, time, user = number * 120 + step, start + step * 250, chance.choice([*USERS, None])
        value: dict[str, object] = {"userId": user, "cents": chance.choice([None, *range(0, 1000, 70)])}
        yield "orders", struct.pack(">i", order), {17: None, 18: "no JSON"}.get(step, value), time
        paid = None if step == 30 else order - chance.choice([-5, -4, 1, 7, 12, 13, 120])
        yield "payments", user, "{" if step == 40 else {"ORDERID": paid, "Paid": time}, time
    # The round ends at one time in all partitions. That closes the same windows in both engines.
    for step, user in enumerate(USERS):
        order = -1000 - number * 100 - step
        yield "orders", struct.pack(">i", order), {"userid": user, "cents": 1}, start + 55_000
        yield "payments", user, {"orderid": order, "paid": start + 55_000}, start + 55_000
    # Bad records give no rows, but they move Flink's watermarks past that time.
    for step, user in enumerate(USERS):
        yield "orders", struct.pack(">i", step), "bad", start + 55_001
        yield "payments", user, {"orderid": "bad", "paid": start + 55_001}, start + 55_001


def first_input() -> Iterator[Record]:
    keys = [None, *(struct.pack(">q", number) for number in (0, -1, 2**63 - 1, -2**63, 0x0123456789ABCDEF))]
    for number, value in enumerate(awkward_values()):
        yield "awkward", keys[number % len(keys)], value, START_MS + number
    yield "awkward", b"short", "{}", START_MS + 1000
    for number, key in enumerate((0, -1, 2**31 - 1, -2**31)):
        yield "named", struct.pack(">i", key), {text: text * number for text in NAMES}, START_MS + number
    chance = random.Random(0)
    for number in range(200):
        row = {"n": chance.choice([None, 1, -7, 2**31 - 1]), "d": chance.choice([None, "NaN", *[0.1, -2.5] * 5]), "s": chance.choice([None, "a", "b"])}
        yield "late", chance.choice(['"a"', ' "a"', '"é"', "7", "null", None]), row, max(1, 250 * (number - chance.choice([0, 0, 3, 9, 30])))
    for number in range(ROUNDS):
        yield from users(number)
        yield from traffic(number)
    yield from users(ROUNDS)
