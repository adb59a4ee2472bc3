"""Uses each call of the Python package `ksqldb`: client.py URL"""
import asyncio
import sys

from ksqldb import KSQLdbClient

SECONDS_MAX = 60
client = KSQLdbClient(sys.argv[1])


async def push() -> None:
    rows = client.query_async("SELECT * FROM rainfall EMIT CHANGES;", timeout=SECONDS_MAX)
    header = await anext(rows)
    assert (header["columnNames"], header["columnTypes"]) == (["TOWN", "MM"], ["STRING", "INTEGER"]), header
    answers = client.inserts_stream("showers", [{"town": "Tromsø", "mm": 3}, {"town": "Tromsø", "mm": 4}])
    assert answers == [{"status": "ok", "seq": 0}, {"status": "ok", "seq": 1}], answers
    assert [await anext(rows), await anext(rows)] == [["Tromsø", 3], ["Tromsø", 7]]
    assert client.close_query(header["queryId"])
    assert [row async for row in rows] == []


assert "ksql.service.id" in [setting["name"] for setting in client.get_properties()]
created = client.ksql("""CREATE STREAM showers (town STRING KEY, mm INT) WITH (kafka_topic='showers', value_format='JSON', partitions=2);
    CREATE TABLE rainfall AS SELECT town, SUM(mm) AS mm FROM showers GROUP BY town;""", {"ksql.streams.auto.offset.reset": "earliest"})
assert [entity["commandStatus"]["status"] for entity in created] == ["SUCCESS", "SUCCESS"], created
assert "RAINFALL" in [table["name"] for table in client.ksql("SHOW TABLES;")[0]["tables"]]
asyncio.run(push())
pulled = client.query_sync("SELECT mm FROM showers WHERE town = 'Tromsø';", timeout=SECONDS_MAX)
assert pulled[1:] == [[3], [4]], pulled
