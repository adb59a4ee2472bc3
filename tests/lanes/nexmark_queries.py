"""Nexmark's queries, in ksqlDB's language and in Flink's own.

Flink's queries are not Ottla's translations, which pay for ksqlDB's rules. They use Flink's JSON format, joins and windows.
"""
from typing import NamedTuple

COLUMNS = {
    "person": "id BIGINT, name STRING, email_address STRING, credit_card STRING, city STRING, state STRING, date_time BIGINT, extra STRING",
    "auction": "id BIGINT, item_name STRING, description STRING, initial_bid BIGINT, reserve BIGINT, date_time BIGINT, expires BIGINT, "
               "seller BIGINT, category BIGINT, extra STRING",
    "bid": "auction BIGINT, bidder BIGINT, price BIGINT, channel STRING, url STRING, date_time BIGINT, extra STRING",
}
# Two sets of events; each maps topics to kinds. People are 2 % of Nexmark's events, which would be too few to warm a JVM.
BIDS = {"auction": "auction", "bid": "bid"}
PEOPLE = {"person": "person", "sale": "auction"}


class Query(NamedTuple):
    topics: list[str]
    result: str  # The columns of the value.
    embedded: str
    flink: str
    key_columns: int = 0  # If rows are updated: the first so many columns identify one.
    settings: dict[str, str] = {}  # Flink's.


def on_bids(result: str, select: str, where: str = "") -> Query:
    return Query(["bid"], result, f"SELECT {select} FROM bid {where}", f"SELECT {select} FROM bid {where}")


# For a join that keeps all bids. With its state in the heap, Flink would write all of them at each checkpoint.
ON_DISK = {"state.backend.type": "rocksdb", "execution.checkpointing.incremental": "true"}
MINI_BATCH = {"table.exec.mini-batch.enabled": "true", "table.exec.mini-batch.allow-latency": "1s", "table.exec.mini-batch.size": "50000"}
BID = "auction BIGINT, bidder BIGINT, price BIGINT"
LOCAL = "WHERE a.category = 10 AND p.state IN ('or', 'id', 'ca')"
RANKS = ["price < 10000", "price >= 10000 AND price < 1000000", "price >= 1000000"]
PRICES = "MIN(price) AS low, MAX(price) AS high, SUM(price) / COUNT(*) AS mean, SUM(price) AS total"
EXPANDED = "bidder, price, channel, url, b.date_time AS bid_time, b.extra AS bid_extra, item_name, description, initial_bid, reserve, " \
           "a.date_time AS auction_time, expires, seller, category, a.extra AS auction_extra"
CHANNEL = """SELECT auction, bidder, price, channel, CASE WHEN {0}(channel) = 'apple' THEN '0' WHEN {0}(channel) = 'google' THEN '1'
    WHEN {0}(channel) = 'facebook' THEN '2' WHEN {0}(channel) = 'baidu' THEN '3' ELSE {1} END AS channel_id
    FROM bid WHERE {1} IS NOT NULL OR {0}(channel) IN ('apple', 'google', 'facebook', 'baidu')"""
CHANNEL_ID = "'(&|^)channel_id=([^&]*)'"

QUERIES = {
    "q0": on_bids(f"{BID}, date_time BIGINT, extra STRING", "auction, bidder, price, date_time, extra"),
    "q1": on_bids("auction BIGINT, bidder BIGINT, price DECIMAL(23, 3), date_time BIGINT, extra STRING",
                  "auction, bidder, 0.908 * price AS price, date_time, extra"),
    "q2": on_bids("auction BIGINT, price BIGINT", "auction, price", "WHERE auction % 123 = 0"),
    "q3": Query(
        ["person", "sale"], "name STRING, city STRING, state STRING, id BIGINT",
        f"SELECT a.seller, name, city, state, a.id AS id FROM sale a JOIN person p WITHIN 1 DAY ON a.seller = p.id {LOCAL}",
        f"SELECT name, city, state, a.id FROM sale a JOIN person p ON a.seller = p.id {LOCAL}"),
    "q8": Query(
        ["person", "sale"], "id BIGINT, began BIGINT, name STRING",
        """SELECT p.id AS k, AS_VALUE(p.id) AS id, WINDOWSTART AS began, LATEST_BY_OFFSET(name) AS name
           FROM person p JOIN sale a WITHIN 10 SECONDS GRACE PERIOD 4 SECONDS ON p.id = a.seller
           WINDOW TUMBLING (SIZE 10 SECONDS, GRACE PERIOD 4 SECONDS) WHERE p.date_time / 10000 = a.date_time / 10000 GROUP BY p.id""",
        """SELECT id, EXTRACT(EPOCH FROM p.window_start) * 1000, name FROM
           (SELECT id, name, window_start, window_end FROM TABLE(TUMBLE(TABLE person, DESCRIPTOR(t), INTERVAL '10' SECOND))
            GROUP BY id, name, window_start, window_end) p JOIN
           (SELECT seller, window_start, window_end FROM TABLE(TUMBLE(TABLE sale, DESCRIPTOR(t), INTERVAL '10' SECOND))
            GROUP BY seller, window_start, window_end) a ON id = seller AND p.window_start = a.window_start AND p.window_end = a.window_end""",
        key_columns=2),
    "q11": Query(
        ["bid"], "bidder BIGINT, bids BIGINT, began BIGINT, ended BIGINT",
        """SELECT bidder AS k, AS_VALUE(bidder) AS bidder, COUNT(*) AS bids, WINDOWSTART AS began, WINDOWEND AS ended
           FROM bid WINDOW SESSION (10 SECONDS, GRACE PERIOD 4 SECONDS) GROUP BY bidder EMIT FINAL""",
        "SELECT bidder, COUNT(*), MIN(date_time), MAX(date_time) FROM bid GROUP BY bidder, SESSION(t, INTERVAL '10' SECOND)"),
    "q17": Query(
        ["bid"], ", ".join(name + " BIGINT" for name in "auction began bids rank0 rank1 rank2 low high mean total".split()),
        "SELECT auction AS k, AS_VALUE(auction) AS auction, WINDOWSTART AS began, COUNT(*) AS bids, "
        + "".join(f"SUM(CASE WHEN {rank} THEN 1 ELSE 0 END) AS rank{n}, " for n, rank in enumerate(RANKS))
        + f"{PRICES} FROM bid WINDOW TUMBLING (SIZE 1 DAY) GROUP BY auction",
        "SELECT auction, date_time / 86400000 * 86400000, COUNT(*), " + "".join(f"COUNT(*) FILTER (WHERE {rank}), " for rank in RANKS)
        + f"{PRICES} FROM bid GROUP BY auction, date_time / 86400000 * 86400000",
        key_columns=2, settings=MINI_BATCH),
    "q20": Query(
        ["auction", "bid"],
        f"{BID}, channel STRING, url STRING, bid_time BIGINT, bid_extra STRING, item_name STRING, description STRING, initial_bid BIGINT, "
        "reserve BIGINT, auction_time BIGINT, expires BIGINT, seller BIGINT, category BIGINT, auction_extra STRING",
        f"SELECT a.id, AS_VALUE(b.auction) AS auction, {EXPANDED} FROM bid b JOIN auction a WITHIN 1 DAY ON b.auction = a.id WHERE category = 10",
        f"SELECT b.auction, {EXPANDED} FROM bid b JOIN auction a ON b.auction = a.id WHERE category = 10", settings=ON_DISK),
    "q21": Query(
        ["bid"], f"{BID}, channel STRING, channel_id STRING",
        CHANNEL.format("LCASE", f"REGEXP_EXTRACT({CHANNEL_ID}, url, 2)"), CHANNEL.format("LOWER", f"REGEXP_EXTRACT(url, {CHANNEL_ID}, 2)")),
    "q22": Query(
        ["bid"], f"{BID}, channel STRING, dir1 STRING, dir2 STRING, dir3 STRING",
        "SELECT auction, bidder, price, channel" + "".join(f", SPLIT(url, '/')[{n + 3}] AS dir{n}" for n in (1, 2, 3)) + " FROM bid",
        "SELECT auction, bidder, price, channel" + "".join(f", SPLIT_INDEX(url, '/', {n + 2})" for n in (1, 2, 3)) + " FROM bid"),
}
