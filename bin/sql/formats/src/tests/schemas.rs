//! The formats with schemas: inference, generation, evolution, and the bytes that the specifications prescribe.

use super::*;

#[test]
fn each_type_survives_each_format_and_its_generated_schema() {
    for format in WITH_ALL_TYPES {
        let mut topic = Topic::declared(format, ALL_TYPES);
        topic.encoding.full_name = format.uses_registry().then(|| "io.confluent.Row".to_owned());
        topic.encoding.check(Part::Value, &topic.columns).unwrap();
        assert_eq!(topic.read(topic.write(ALL_VALUES).unwrap()).unwrap(), ALL_VALUES, "{format}");
        assert!(!format.uses_registry() || topic.infer().unwrap() == topic.columns, "{format}: {:?}", topic.infer());
    }
}

#[test]
fn avro_has_enums_unions_fixed_decimals_and_maps() {
    let topic = Topic::inferred(
        Format::Avro,
        r#"{"type":"record","name":"Parcel","namespace":"post-office","fields":[
            {"name":"weight","type":["int","null",{"type":"enum","name":"Class","symbols":["S","L"]}]},
            {"name":"fee","type":{"type":"fixed","name":"Fee","size":2,"logicalType":"decimal","precision":4,"scale":2}},
            {"name":"stops","type":{"type":"map","values":"Class"},"default":{"x":"S"}}]}"#,
    );
    assert_eq!(topic.columns, columns("WEIGHT STRUCT<`INT` INT, CLASS STRING>, FEE DECIMAL(4, 2), STOPS MAP<STRING, STRING>"));
    topic.pins(r#"[{"INT":null,"CLASS":"L"},-0.02,{"a":"L"}]"#, framed(1, b"\x04\x02\xff\xfe\x02\x02a\x02\0"));
    assert_eq!(topic.read(topic.write("[null,1,null]").unwrap()).unwrap(), r#"[null,1.00,{"x":"S"}]"#);
    refused(topic.write("[null,null,null]"), "requires a value");
    refused(topic.write(r#"[{"CLASS":"XL"},1,null]"#), "XL");
    refused(topic.write(r#"[{"INT":1,"CLASS":"S"},1,null]"#), "only one field");
}

#[test]
fn each_record_is_read_with_the_schema_of_its_writer() {
    let record = |fields: &str| format!(r#"{{"type":"record","name":"R","fields":[{fields}]}}"#);
    let topic = Topic::declared(Format::Avro, "N BIGINT, NOTE STRING")
        .with_schema(&record(r#"{"name":"n","type":"int"}"#))
        .with_schema(&record(r#"{"name":"note","type":"boolean"},{"name":"x","type":"int"},{"name":"n","type":"long"}"#))
        .with_schema(&record(r#"{"name":"n","type":"string"}"#));
    let mut reader = topic.reader();
    assert_eq!(topic.read_with(&mut reader, &framed(1, &[6])).unwrap(), "[3,null]");
    assert_eq!(topic.read_with(&mut reader, &framed(2, &[1, 0, 8])).unwrap(), r#"[4,"true"]"#);
    refused(topic.read_with(&mut reader, &framed(3, &[0])), "N: The schema has the type STRING");
    refused(topic.read_with(&mut reader, &framed(4, &[0])), "no schema with the id 4");
    refused(topic.read_with(&mut reader, b"{\"n\":1}"), "zero byte");
    // The latest schema can't hold the columns, so the writer registers one.
    assert_eq!(topic.write("[1,null]").unwrap(), framed(4, &[2, 2, 0]));
    assert_eq!(topic.read_with(&mut reader, &framed(4, &[2, 2, 0])).unwrap(), "[1,null]");
}

#[test]
fn protobuf_has_nested_messages_oneofs_and_packed_numbers() {
    let mut topic = Topic::declared(Format::Protobuf, "A INT").with_schema(
        "syntax = 'proto3'; package p; message Other {} message Outer { message Trip { enum Mode { WALK = 0; BUS = 5; }
         Mode mode = 4; repeated sint32 legs = 1; oneof pay { string card = 2; fixed32 coins = 3; } map<int32, bool> seats = 5;
         Trip next = 6; } }",
    );
    topic.encoding.full_name = Some("p.Outer.Trip".to_owned());
    topic.columns = topic.infer().unwrap();
    assert_eq!(
        topic.columns,
        columns("PAY_0 STRUCT<CARD STRING, COINS BIGINT>, MODE STRING, LEGS ARRAY<INT>, SEATS MAP<STRING, BOOLEAN>")
    );
    let bytes = b"\x04\x02\0\x0a\x02\x01\x04\x1d\0\0\0\0\x20\x05\x2a\x04\x08\x07\x10\x01";
    topic.pins(r#"[{"CARD":null,"COINS":0},"BUS",[-1,2],{"7":true}]"#, framed(1, bytes));
    topic.pins(r#"[null,"WALK",[],{}]"#, framed(1, b"\x04\x02\0"));
    let unusual = b"\x04\x02\0\x08\x01\x1d\0\0\0\0\x12\x01v\x08\x04\x78\x01\x20\x09";
    assert_eq!(topic.read(framed(1, unusual)).unwrap(), r#"[{"CARD":"v","COINS":null},"9",[-1,2],{}]"#);
    refused(topic.write(r#"[{"COINS":-1},null,null,null]"#), "-1");
    refused(topic.read(framed(1, b"\x02\x08")), "no message");
}

#[test]
fn protobuf_keeps_null_only_with_a_representation() {
    let mut topic = Topic::declared(Format::ProtobufNoSr, "A INT, B INT");
    assert_eq!(topic.read(topic.write("[null,0]").unwrap()).unwrap(), "[0,0]");
    for (nullable, bytes) in [(Nullable::Optional, b"\x10\0"), (Nullable::Wrapper, b"\x12\0")] {
        topic.encoding.nullable = nullable;
        topic.pins("[null,0]", bytes);
    }
}

#[test]
fn json_schema_has_references_unions_and_required_properties() {
    let topic = Topic::inferred(
        Format::JsonSr,
        r##"{"type":"object","required":["id"],"definitions":{"name":{"type":["string","null"]}},"properties":{
            "id":{"oneOf":[{"type":"string"},{"type":"integer"}]},"name":{"$ref":"#/definitions/name"},
            "parent":{"$ref":"#"},"level":{"enum":["low"]}}}"##,
    );
    assert_eq!(
        topic.columns,
        columns("ID STRUCT<CONNECT_UNION_FIELD_0 STRING, CONNECT_UNION_FIELD_1 BIGINT>, NAME STRING, LEVEL STRING")
    );
    topic.pins(r#"[{"CONNECT_UNION_FIELD_0":null,"CONNECT_UNION_FIELD_1":7},null,null]"#, framed(1, br#"{"id":7,"name":null}"#));
    refused(topic.write("[null,null,null]"), "requires a value");
}

#[test]
fn a_schema_id_keeps_names_and_fixes_the_order_of_a_sink() {
    let mut topic = Topic::inferred(Format::Protobuf, "syntax = 'proto3'; message M { int32 a = 1; string b = 2; }");
    topic.encoding.schema_id = Some(1);
    assert_eq!(topic.infer().unwrap(), columns("`a` INT, `b` STRING"));
    let sink = |text| schema_to_register(&*topic.registry, "out", Part::Value, &topic.encoding, &columns(text), true);
    assert_eq!(sink("`a` INT").unwrap().unwrap().0, "out-value");
    ["A INT", "`b` STRING", "`a` BIGINT"].into_iter().for_each(|text| refused(sink(text), "Select its fields in order"));
}

#[test]
fn avro_microseconds_and_nanoseconds_are_scaled_for_a_declared_time() {
    let text = r#"{"type":"record","name":"R","fields":[
        {"name":"a","type":["null",{"type":"long","logicalType":"timestamp-micros"}]},
        {"name":"b","type":{"type":"array","items":{"type":"long","logicalType":"time-micros"}}},
        {"name":"c","type":{"type":"map","values":{"type":"long","connect.name":"io.debezium.time.NanoTimestamp"}}}]}"#;
    let numbers = Topic::inferred(Format::Avro, text);
    assert_eq!(numbers.columns, columns("A BIGINT, B ARRAY<BIGINT>, C MAP<STRING, BIGINT>"));
    let times = Topic::declared(Format::Avro, "C MAP<STRING, TIMESTAMP>, A TIMESTAMP, B ARRAY<TIME>").with_schema(text);
    let row = r#"[{"k":"1970-01-01T00:00:03.000"},"1969-12-31T23:59:59.999",["00:00:02"]]"#;
    times.pins(row, numbers.write(r#"[-1000,[2000000],{"k":3000000000}]"#).unwrap());
    assert_eq!(times.read(numbers.write(r#"[-1,[2000999],{"k":3000000001}]"#).unwrap()).unwrap(), row);
    refused(times.write(r#"[{"k":"2300-01-01"},null,[]]"#), "does not allow");
}

#[test]
fn a_null_item_is_zero_in_protobuf() {
    let topic = Topic::declared(Format::ProtobufNoSr, "A ARRAY<DATE>, B ARRAY<TIME>, C ARRAY<DECIMAL(2, 1)>");
    assert_eq!(topic.read(topic.write("[[null],[null],[null]]").unwrap()).unwrap(), r#"[["1970-01-01"],["00:00"],[0.0]]"#);
}
