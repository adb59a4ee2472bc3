"""Writes and reads records with the serializers of confluent-kafka, and carries the records of all languages through topics.

../README.md describes the commands.
"""
import json
import sys
import uuid

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext, SerializationError
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory, timestamp_pb2

SECONDS = 60

with open(sys.argv[3], encoding="utf-8") as file:
    FORMATS = json.loads(file.read().replace("LANGUAGE", "python"))


def parcel_class():
    pool = descriptor_pool.DescriptorPool()
    pool.AddSerializedFile(timestamp_pb2.DESCRIPTOR.serialized_pb)
    for name in ("address", "parcel"):
        pool.Add(json_format.ParseDict(FORMATS["protobuf"][name], descriptor_pb2.FileDescriptorProto()))
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Parcel"))


def context(topic, headers=None):
    return SerializationContext(topic, MessageField.VALUE, headers)


def raised(kind, function, *arguments):
    try:
        function(*arguments)
    except kind as error:
        return error
    sys.exit("the call with %r should raise %s" % (arguments, kind.__name__))


def parcel_schema(client, kind):
    """Registers the address. The serializer registers the parcel."""
    given, subject = FORMATS[kind], "python-%s-address" % kind
    client.register_schema(subject, Schema(json.dumps(given["address"]), kind.upper()))
    return Schema(json.dumps(given["parcel"]), kind.upper(), [SchemaReference(given["name"], subject, 1)])


def write(client):
    def show(topic, serializer, value):
        print(topic, serializer(value, context(topic)).hex())

    show("python-avro", AvroSerializer(client, parcel_schema(client, "avro")), FORMATS["avro"]["value"])
    validating = JSONSerializer(parcel_schema(client, "json"), client)
    show("python-json", validating, FORMATS["json"]["value"])
    raised(SerializationError, validating, FORMATS["json"]["invalid"], context("python-json"))
    parcel = parcel_class()
    show("python-protobuf", ProtobufSerializer(parcel, client), json_format.ParseDict(FORMATS["protobuf"]["value"], parcel()))


def read(client):
    readers = {"avro": AvroDeserializer(client), "json": JSONDeserializer(None, schema_registry_client=client),
               "protobuf": ProtobufDeserializer(parcel_class(), schema_registry_client=client)}
    for topic, payload in map(str.split, sys.stdin):
        kind = topic.split("-")[1]
        value = readers[kind](bytes.fromhex(payload), context(topic))
        print(topic, json.dumps(json_format.MessageToDict(value) if kind == "protobuf" else value))


def check_settings(client, other):
    """Serializers that may not register find the schemas of `write`, at another broker."""
    value, schema, topic = FORMATS["avro"]["value"], parcel_schema(client, "avro"), context("python-avro")
    registered = AvroSerializer(client, schema)(value, topic)
    fixed = {"auto.register.schemas": False}
    assert AvroSerializer(other, schema, conf=fixed)(value, topic) == registered
    assert AvroSerializer(other, conf={**fixed, "use.latest.version": True})(value, topic) == registered
    assert raised(SchemaRegistryError, AvroSerializer(other, schema, conf=fixed), value, context("unknown")).error_code == 40401
    assert raised(SchemaRegistryError, AvroSerializer(other, '"int"', conf=fixed), 1, topic).error_code == 40403

    parcel, topic = parcel_class(), context("python-protobuf")
    value = json_format.ParseDict(FORMATS["protobuf"]["value"], parcel())
    registered = ProtobufSerializer(parcel, client)(value, topic)
    for config in (fixed, {**fixed, "use.latest.version": True}):
        assert ProtobufSerializer(parcel, other, config)(value, topic) == registered, config

    # In two subjects, two orders of attributes get one id only with normalize.schemas.
    one = FORMATS["json"]["address"]
    for is_normalized in (False, True):
        payloads = set()
        for name, schema, registry in (("one", one, client), ("other", dict(reversed(one.items())), other)):
            serializer = JSONSerializer(json.dumps(schema), registry, conf={"normalize.schemas": is_normalized})
            payloads.add(serializer({"city": "Brno"}, context("order-%s-%s" % (name, is_normalized))))
        assert len(payloads) == (1 if is_normalized else 2), (is_normalized, payloads)


def carry(client, bootstrap, other_url):
    records = {topic: bytes.fromhex(payload) for topic, payload in map(str.split, sys.stdin)}
    validated = {"confluent.value.schema.validation": "true"}
    admin = AdminClient({"bootstrap.servers": bootstrap})
    topics = [NewTopic(topic, 1, 3, config=validated) for topic in records] + [NewTopic("headers", 1, 3)]
    for created in admin.create_topics(topics).values():
        created.result(SECONDS)
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": 0})

    def send(topic, value, headers=None):
        """Returns the error code, or None."""
        errors = []
        producer.produce(topic, value, headers=headers, on_delivery=lambda error, _: errors.append(error and error.code()))
        assert producer.flush(SECONDS) == 0, "the broker does not answer for the topic %s" % topic
        return errors[0]

    for refused in (b"\0" + (999999).to_bytes(4, "big") + records["python-avro"][5:], b"plain text"):
        code = send("python-avro", refused)
        assert code == KafkaError.INVALID_RECORD, "the record %r gets the error %s" % (refused, code)
    for topic, value in records.items():
        code = send(topic, value)
        assert code is None, "the record of %s gets the error %s" % (topic, code)

    with_header = context("headers", [])
    serializer = AvroSerializer(client, parcel_schema(client, "avro"), conf={"schema.id.serializer": header_schema_id_serializer})
    assert send("headers", serializer(FORMATS["avro"]["value"], with_header), with_header.headers) is None

    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "unused", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic.topic, 0, OFFSET_BEGINNING) for topic in topics])
    for record in consumer.consume(len(topics), SECONDS):
        assert record.error() is None and record.offset() == 0, (record.error(), record.topic(), record.offset())
        if record.topic() == "headers":
            from_header = record
        else:
            print(record.topic(), record.value().hex())
    consumer.close()

    other = SchemaRegistryClient({"url": other_url})
    guid = client.get_latest_version("headers-value").guid
    assert from_header.headers() == [("__value_schema_id", b"\1" + uuid.UUID(guid).bytes)], from_header.headers()
    assert AvroDeserializer(other)(from_header.value(), context("headers", from_header.headers())) == FORMATS["avro"]["value"]
    check_settings(client, other)


if __name__ == "__main__":
    {"write": write, "read": read, "carry": carry}[sys.argv[1]](SchemaRegistryClient({"url": sys.argv[2]}), *sys.argv[4:])
