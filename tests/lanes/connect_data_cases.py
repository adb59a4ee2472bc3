"""The cases of `connect_data.py`: settings, and the records that go through them.

The converters below `in.` read a record, and the others write it. With `header.converter`, the value is written like a header.
An Avro value is its schema and its bytes.
"""
import json

KAFKA = "org.apache.kafka.connect"
USUAL = {"topic": "shop.public.t", "partition": 3, "timestamp": 1798675445006, "key": None, "value": None, "headers": []}
RECORDS = {}


def of(kind, **more):
    return {"type": kind, "optional": False, **more}


def maybe(kind, **more):
    return of(kind, optional=True, **more)


def struct(fields, **more):
    return {"type": "struct", "fields": [schema | {"field": name} for name, schema in fields.items()], "optional": False, **more}


def logical(kind, name, **more):
    return of(kind, name=f"{KAFKA}.data.{name}", version=1, **more)


def decimal(scale, **more):
    return logical("bytes", "Decimal", parameters={"scale": str(scale)}, **more)


def wrapped(schema, payload):
    return json.dumps({"schema": schema, "payload": payload}, separators=(",", ":"), ensure_ascii=False)


def row(**fields):
    return wrapped(struct({name: schema for name, (schema, _) in fields.items()}, name="a.Row"),
                   {name: value for name, (_, value) in fields.items()})


def values(**texts):
    """Adds records with these values, and returns their names."""
    RECORDS.update({name: {"value": text} for name, text in texts.items()})
    return list(texts)


def event(fields, op, before=None, after=None):
    table = struct(fields, optional=True, name="s.t.Value")
    schema = struct({"before": table, "after": table, "source": struct({"table": of("string"), "lsn": maybe("int64", default=1)}),
                     "transaction": struct({"id": of("string")}, optional=True), "op": of("string"), "ts_ms": maybe("int64")},
                    name="s.t.Envelope")
    return wrapped(schema, {"before": before, "after": after, "source": {"table": "t", "lsn": 9}, "transaction": None, "op": op, "ts_ms": 5})


def outbox(payload, op="c", **changed):
    fields = {"id": of("int32"), "aggregatetype": maybe("string"), "aggregateid": maybe("string"), "payload": maybe("string"),
              "at": maybe("int64", name="io.debezium.time.MicroTimestamp")}
    return event(fields, op, None, {"id": 2, "aggregatetype": "Order", "aggregateid": "k", "payload": payload, "at": 7654321} | changed)


def avro(digits, **fields):
    return {"hex": digits, "schema": {"type": "record", "name": "R", "namespace": "n",
                                     "fields": [{"name": name, "type": kind} for name, kind in fields.items()]}}


INNER = struct({"x": of("int32")}, optional=True, name="a.Inner")
TYPED = values(
    scalars=row(a=(of("boolean"), True), b=(of("int8"), -128), c=(of("int16"), 300), d=(of("int32"), -2**31), e=(of("int64"), 2**63 - 1),
                f=(of("float"), 1.1), g=(of("string"), 'é😀"\\/\b\t\n\f\r\x1f\x7f\u2028')),
    doubles=wrapped(of("array", items=of("double")), [0, 0.001, 0.00099, 9999999, 1e7, 0.1 + 0.2, 1.5e300]),
    decimals=row(a=(decimal(2), -1.28), b=(decimal(8), "DA=="), c=(decimal(-2), "DA=="), d=(decimal(9), "AA=="), e=(decimal(1, default="/w=="), "AIA=")),
    times=row(a=(logical("int32", "Date"), 19782), b=(logical("int32", "Time"), 3723004), c=(logical("int64", "Timestamp"), 1709212455123)),
    nested=row(a=(INNER, {"x": 1}), b=(INNER, None), c=(of("array", items=maybe("string")), ["a", None]), d=(of("array", items=INNER), []),
               e=(of("map", keys=of("string"), values=of("int32")), {"a": 1, "b": 2}),
               f=(of("map", keys=of("int32"), values=of("string")), [[1, "a"]]), g=(struct({"y": of("int8")}), {"y": 1})),
    text=wrapped(of("string"), "a b"))
PERSON = {"id": 1, "name": "Ann", "note": None, "at": {"x": 2}}
ROWS = values(
    person=wrapped(struct({"id": of("int32"), "name": maybe("string"), "note": maybe("string", default="none"), "at": INNER},
                          optional=True, name="a.Person", version=2, doc="d", parameters={"z": "1", "a": "2"}), PERSON),
    loose=wrapped(None, PERSON), tombstone=None, null=wrapped(struct({"id": maybe("int32")}, optional=True), None)) + ["text"]
ODD = values(
    empty="", bare_null="null", plain='{"a":1}', broken='{"schema":null,"payload":[1,]}', extra='{"schema":null,"payload":1,"x":2}',
    swapped='\ufeff { "payload" : 1 ,\r\n "schema" : {"type":"int8"} }\r\n', twice='{"a":1,"a":2}', zero="01", trailing="1 2",
    numbers="[1.50,1e2,-0,1E-7]", long_numbers="[12345678901234567890,0.12345678901234567890]")
MISFITS = values(
    missing=wrapped(INNER, {}), surplus=wrapped(INNER, {"y": 1, "x": 2}), unknown_type=wrapped(of("int"), 1), overflow=wrapped(of("int8"), 300),
    text_for_number=wrapped(of("int32"), "1"), nan=wrapped(of("double"), "NaN"), bad_base64=wrapped(of("bytes"), "?"),
    too_many_places=wrapped(decimal(1), 1.25))
values(bytes=wrapped(of("bytes"), "YWI="), dotted=wrapped(None, {"a.b": {"c": 1}, "a`.b": 2}))
FOREIGN = values(
    avro_kinds=avro("02616203040204000202", a={"type": "enum", "name": "E", "symbols": ["X", "Y"]}, b={"type": "fixed", "name": "F", "size": 2},
                    c={"type": "array", "items": "int"}, d=["null", "E"]),
    avro_union=avro("04026100", a=["null", "int", "string"], b=["null", "int", "string"]),
    avro_logical=avro("0280040608", a={"type": "bytes", "logicalType": "decimal", "precision": 5, "scale": 2}, b={"type": "int", "logicalType": "date"},
                      c={"type": "long", "logicalType": "timestamp-millis"}, d={"type": "long", "logicalType": "timestamp-micros"}))
TABLE, OLD = {"name": of("string"), "note": maybe("string", default="none")}, {"name": "Ann", "note": None}
EVENTS = values(update=event(TABLE, "u", OLD, OLD | {"name": "Bo"}), delete=event(TABLE, "d", OLD), truncate=event(TABLE, "t")) + ["tombstone"]
OUTBOX = values(order=outbox('{"b":1,"a":{"x":[1.5],"n":null,"e":[],"l":3000000000},"r":[{"p":true},{"q":"s"}]}'), no_payload=outbox(None, aggregateid=None))
PAYLOADS = values(blank=outbox(" "), no_json=outbox("a"), list=outbox("[1,2]"), mixed=outbox('{"a":[1,"b"]}'), widened=outbox('{"a":[1,2.5]}'),
                  only_nulls=outbox('{"a":[null],"b":{}}'), scalar=outbox("7"))
values(changed_order=outbox("a", "u"), no_route=outbox("a", aggregatetype=None))
RECORDS["keyed"] = {"key": RECORDS["person"]["value"], "headers": [["h", "1"]]}
RECORDS["keyed_delete"] = RECORDS["delete"] | {"key": wrapped(struct({"name": of("string")}, name="s.t.Key"), {"name": "Ann"})}


def below(prefix, settings):
    return {f"{prefix}.{name.replace('_', '.')}": value for name, value in settings.items()}


def transform(name, **settings):
    package = "io.debezium" if name in ("ExtractNewRecordState", "outbox.EventRouter") else KAFKA
    return {"transforms": "t", **below("transforms.t", {"type": f"{package}.transforms.{name}", **settings})}


def converter_cases():
    string, binary = f"{KAFKA}.storage.StringConverter", f"{KAFKA}.converters.ByteArrayConverter"
    registry = {"value.converter": "io.confluent.connect.avro.AvroConverter", "value.converter.schema.registry.url": "http://registry"}
    yield {}, [*TYPED, *ROWS, *ODD[1:6], *MISFITS, "bytes"]
    yield below("value.converter", {"schemas_enable": "false"}), ROWS
    yield below("in.value.converter", {"schemas_enable": "false"}), [name for name in ODD if name not in ("extra", "swapped")]
    yield below("in.value.converter", {"schema_content": json.dumps(struct({"a": of("int8")}))}), ["plain"]
    yield below("value.converter", {"decimal_format": "numeric"}), ["decimals"]
    for side in ("value.converter", "in.value.converter"):
        yield below(side, {"replace_null_with_default": "true"}), ["person"]
    yield {"value.converter": string}, [*TYPED, "person", "null"]
    yield {"value.converter": binary}, ["bytes", "text", "tombstone"]
    yield {"header.converter": f"{KAFKA}.storage.SimpleHeaderConverter"}, [*TYPED, "bytes", "null"]
    for reader in (string, binary):
        yield {"in.value.converter": reader}, ["plain", "empty", "tombstone"]
    yield registry | {"value.converter.ignore.default.for.nullables": "false"}, [*TYPED, "update"]
    yield below("in", registry), FOREIGN


def kafka_cases():
    for name, settings in {"ExtractField": {"field": "id"}, "ReplaceField": {"exclude": "at", "renames": "id:name,name:id"},
                           "InsertField": {"static_field": "s!", "static_value": "v"}, "MaskField": {"fields": "id,name,note,other"}}.items():
        yield transform(f"{name}$Value", **settings), ROWS
        yield transform(f"{name}$Key", **settings, replace_null_with_default="true"), ["keyed"]
    for field in ("note", "at", "at.x"):
        yield transform("ExtractField$Value", field=field), ROWS[:2]
    for field in ("at.x", "id.x", "`a.b`.c", "`a\\`.b`", "`a"):
        yield transform("ExtractField$Value", field=field, field_syntax_version="V2"), ["person", "dotted"]
    for fields in ("note,id", "other", ""):
        yield transform("ValueToKey", fields=fields), ROWS[:3]
    for settings in ({"include": "id,name", "exclude": "id"}, {"renames": "id:name"}, {"renames": "id"}):
        yield transform("ReplaceField$Value", **settings), ["person"]
    yield transform("InsertField$Value", topic_field="t", partition_field="p?", offset_field="o!", timestamp_field="ts"), ROWS[:2]
    for settings in ({"topic_field": "id"}, {"static_field": "s"}, {}):
        yield transform("InsertField$Value", **settings), ROWS[:2]
    yield transform("MaskField$Value", fields="a,b,c,d,e,f"), ["scalars", "times", "nested", "decimals"]
    yield transform("MaskField$Value", fields="c,e"), ["nested"]
    for replacement in ("7", "x"):
        yield transform("MaskField$Value", fields="b,c,d,e,f,g", replacement=replacement), ["scalars", "times"]
    for regex, replacement in [("(.*)", "a-$1"), (r"([^.]+)\.(?<s>\w+)\.(.*)", r"${s}\$$3$0"), ("shop", "x"), ("(.*?)", "x"), ("s|.*", "x"),
                               ("(?i)^SHOP(.*)$", "$11"), ("(.*)", "$2"), ("(", "x")]:
        yield transform("RegexRouter", regex=regex, replacement=replacement), ["tombstone"]
    yield transform("TimestampRouter"), ["tombstone"]
    for pattern in ("YYYY-'w'ww yy y M MMM MMMM D d E EEEE u", "a HH k K h mm s S SSSS 'o''clock' ''", "q", "'"):
        yield transform("TimestampRouter", topic_format="${timestamp}.${topic}", timestamp_format=pattern), ["tombstone"]
    for name, settings in [("RecordIsTombstone", {}), ("HasHeaderKey", {"name": "h"}), ("TopicNameMatches", {"pattern": "shop"}),
                           ("TopicNameMatches", {"pattern": "shop.*"})]:
        predicate = {"predicates": "p", **below("predicates.p", {"type": f"{KAFKA}.transforms.predicates.{name}", **settings})}
        for negate in ("false", "true"):
            yield transform("Filter", predicate="p", negate=negate) | predicate, ["keyed", "text"]


def debezium_cases():
    unwrap, router = "ExtractNewRecordState", "outbox.EventRouter"
    yield transform(unwrap), [*EVENTS, *ROWS, "keyed_delete"]
    for mode in ("tombstone", "drop", "rewrite", "rewrite-with-tombstone", "delete-to-tombstone"):
        yield transform(unwrap, delete_tombstone_handling_mode=mode, add_fields="op", add_headers="op,table", route_by_field="name"), EVENTS
    for fields in ("table,source.lsn,ts_ms:at", "id", "transaction.id", "other", "before.name", "a.b.c"):
        yield transform(unwrap, add_fields=fields, add_fields_prefix=""), ["update"]
        yield transform(unwrap, add_headers=fields, add_headers_prefix="h_"), ["update"]
    for settings in ({"replace_null_with_default": "true"}, {"route_by_field": "other"}):
        yield transform(unwrap, **settings), ["update"]
    yield transform(router), [*OUTBOX, "changed_order", "no_route", "delete", "tombstone", "person"]
    yield transform(router, table_op_invalid_behavior="fatal"), ["changed_order"]
    yield transform(router, table_expand_json_payload="true"), OUTBOX + PAYLOADS
    yield transform(router, route_tombstone_on_empty_payload="true"), [*OUTBOX, "blank"]
    for settings in (
            {"table_expand_json_payload": "true", "table_json_payload_null_behavior": "optional_bytes",
             "table_json_payload_empty_array_behavior": "optional_string"},
            {"table_fields_additional_placement": "aggregateid:header:k,id:partition,at:envelope:when", "table_field_event_schema_version": "id"},
            {"table_fields_additional_placement": "id:envelope", "table_field_event_payload": "at", "table_field_event_key": "id"},
            {"table_fields_additional_placement": "other:header"}, {"table_fields_additional_placement": "id:nowhere"},
            {"table_fields_additional_placement": "other:header", "table_field_additional_missing": "ignore"},
            {"table_field_event_timestamp": "at", "route_topic_regex": "O(.*)", "route_topic_replacement": "$1s", "table_field_event_id": "at"},
            {"table_field_event_timestamp": "id"}, {"table_field_event_key": "other"}):
        yield transform(router, **settings), OUTBOX


CASES = [*converter_cases(), *kafka_cases(), *debezium_cases()]
