"""Lets SQL queries read the records of Confluent's serializers, and Confluent's deserializers read the results.

    ksql_serializers.py BOOTSTRAP REGISTRY_URL SQL_URL

`ksql.py` runs it in the virtual environment that has the serializers.
"""
import base64
import json
import sys
from datetime import date, datetime, time, timezone
from decimal import Decimal
from pathlib import Path
from typing import Any

import requests
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, _init_pool
from confluent_kafka.serialization import MessageField, SerializationContext
from containers import call, expect, wait_for
from google.protobuf import descriptor_pool, json_format, message_factory
from schemas_serializers import SCHEMAS, python

BOOTSTRAP, REGISTRY, SERVER = sys.argv[1:]
SECONDS = 120
FORMATS = {"avro": "AVRO", "json": "JSON_SR", "protobuf": "PROTOBUF"}
ALL_TYPES = """sender, `TO`, -12.50 AS fee, 25E-1 AS ratio, TO_BYTES('00ff', 'hex') AS seal, ARRAY[-1, 300] AS sizes,
    MAP('a' := true) AS flags, CAST('1969-12-30' AS DATE) AS due, CAST('23:59:58' AS TIME) AS cutoff, FROM_UNIXTIME(-1) AS seen,
    CAST(NULL AS STRING) AS note"""
ALIKE = {"SENDER": "python", "TO": {"CITY": "Plzeň"}, "RATIO": 2.5, "SIZES": [-1, 300]}
ENTRIES = [{"key": "a", "value": True}]
GENERATED = {
    "avro": {**ALIKE, "FEE": Decimal("-12.50"), "SEAL": b"\0\xff", "FLAGS": ENTRIES, "DUE": date(1969, 12, 30),
             "CUTOFF": time(23, 59, 58), "SEEN": datetime(1969, 12, 31, 23, 59, 59, 999000, timezone.utc), "NOTE": None},
    "json": {**ALIKE, "FEE": -12.5, "SEAL": "AP8=", "FLAGS": {"a": True}, "DUE": -2, "CUTOFF": 86398000, "SEEN": -1, "NOTE": None},
    "protobuf": {**ALIKE, "FEE": {"value": "+x4=", "precision": 4, "scale": 2}, "SEAL": "AP8=", "FLAGS": ENTRIES,
                 "DUE": {"year": 1969, "month": 12, "day": 30}, "CUTOFF": {"hours": 23, "minutes": 59, "seconds": 58},
                 "SEEN": "1969-12-31T23:59:59.999Z"},
}


def execute(statements: str) -> None:
    request = {"ksql": statements, "streamsProperties": {"auto.offset.reset": "earliest"}}
    answer = requests.post(SERVER + "/ksql", json=request, timeout=SECONDS)
    expect(answer.ok, f"{statements} gets {answer.text}")


def is_healthy() -> bool:
    try:
        return requests.get(SERVER + "/healthcheck", timeout=SECONDS).ok
    except requests.ConnectionError:
        return False


def produce(records: dict[str, bytes]) -> None:
    admin, producer = AdminClient({"bootstrap.servers": BOOTSTRAP}), Producer({"bootstrap.servers": BOOTSTRAP})
    for topic, created in admin.create_topics([NewTopic(topic, 1) for topic in records]).items():
        created.result(SECONDS)
        producer.produce(topic, records[topic])
    expect(producer.flush(SECONDS) == 0, "the brokers do not take the records")


def first_value(topic: str) -> bytes:
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "unused", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
    record = consumer.poll(SECONDS)
    consumer.close()
    expect(record is not None and record.error() is None, f"the topic {topic} gets no record")
    return record.value()


def schema_id(value: bytes) -> int:
    return int.from_bytes(value[1:5], "big")


def deserialize(kind: str, topic: str) -> Any:
    """Reads a record with the registered schema alone."""
    client, value, context = SchemaRegistryClient({"url": REGISTRY}), first_value(topic), SerializationContext(topic, MessageField.VALUE)
    if kind != "protobuf":
        return (AvroDeserializer(client) if kind == "avro" else JSONDeserializer(None, schema_registry_client=client))(value, context)
    pool = descriptor_pool.DescriptorPool()
    _init_pool(pool)
    pool.AddSerializedFile(base64.b64decode(client.get_schema(schema_id(value), fmt="serialized").schema_str))
    message = message_factory.GetMessageClass(pool.FindMessageTypeByName("ConnectDefault1"))
    return json_format.MessageToDict(ProtobufDeserializer(message, schema_registry_client=client)(value, context))


def check() -> None:
    lines = call(*python(), "write", REGISTRY, SCHEMAS).splitlines()
    records = {topic: bytes.fromhex(value) for topic, value in map(str.split, lines)}
    produce(records)
    wait_for("the SQL server", is_healthy)
    for kind, name in FORMATS.items():
        message = ", VALUE_SCHEMA_FULL_NAME='shop.Parcel'" if kind == "protobuf" else ""
        source, by_id = f"KAFKA_TOPIC='python-{kind}', VALUE_FORMAT='{name}'", f"VALUE_SCHEMA_ID={schema_id(records['python-' + kind])}"
        execute(f"""CREATE STREAM exact_{kind} WITH ({source}, {by_id}{message});
            CREATE STREAM copy_{kind} WITH (KAFKA_TOPIC='copy-{kind}', {by_id}{message}) AS SELECT * FROM exact_{kind};
            CREATE STREAM inferred_{kind} WITH ({source}{message});
            CREATE STREAM all_{kind} WITH (KAFKA_TOPIC='all-{kind}') AS SELECT {ALL_TYPES} FROM inferred_{kind};""")

    given = json.loads(Path(SCHEMAS).read_text("utf-8").replace("LANGUAGE", "python"))
    copies = "".join(f"copy-{kind} {first_value('copy-' + kind).hex()}\n" for kind in FORMATS)
    for kind, line in zip(FORMATS, call(*python(), "read", REGISTRY, SCHEMAS, feed=copies).splitlines(), strict=True):
        expect(json.loads(line.split(" ", 1)[1]) == given[kind]["value"], f"the copy differs: {line}")
        row = deserialize(kind, f"all-{kind}")
        expect(row == GENERATED[kind], f"the query in {kind} writes {row}, not {GENERATED[kind]}")
        print(f"{FORMATS[kind]}: a query copies a record whose schema has references, and Python reads a generated schema")


if __name__ == "__main__":
    check()
