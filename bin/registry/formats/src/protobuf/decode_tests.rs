//! Tests of decoding records to JSON.

use super::parse_tests::{EVERYTHING, parse_with, proto3};
use super::{Protobuf, time};
use crate::{Budget, Format, Invalid};

/// A message with fields of many kinds.
pub const RECORD: &str = "import 'google/protobuf/any.proto'; import 'google/protobuf/struct.proto';
    import 'google/protobuf/timestamp.proto'; import 'google/protobuf/wrappers.proto'; import 'google/protobuf/field_mask.proto';
    message M { int32 small_one = 1; sint64 big = 2; string text = 3; bytes raw = 4; float ratio = 5; E e = 6; \
        repeated uint32 list = 7;
    map<int32, M> map = 8; M next = 9; oneof o { bool yes = 10; bool no = 11; } google.protobuf.Timestamp at = 12;
    google.protobuf.Any any = 13; google.protobuf.Struct json = 14; google.protobuf.Int64Value count = 15;
    google.protobuf.FieldMask mask = 16; } message Second { message Inner { int32 n = 1; } } enum E { Z = 0; ONE = 1; }";

/// Payloads of [`RECORD`] with their JSON.
pub const RECORDS: [(&[u8], &str); 16] = [
    (b"\0", "{}"),
    (b"\x04\x02\0\x08\x07", r#"{"n":7}"#),
    (b"\0\x10\x03\x08\x01\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", r#"{"smallOne":-1,"big":"-2"}"#),
    (b"\0\x08\0\x1a\x02\"\n\x22\x01\xff", r#"{"text":"\"\n","raw":"/w=="}"#),
    (b"\0\x2d\xcd\xcc\xcc\x3d\x30\x01", r#"{"ratio":0.1,"e":"ONE"}"#),
    (b"\0\x2d\0\0\x80\xff\x30\x09", r#"{"ratio":"-Infinity","e":9}"#),
    (b"\0\x3a\x02\x01\0\x38\x03", r#"{"list":[1,0,3]}"#),
    (b"\0\x42\x06\x08\x05\x12\x02\x08\x01\x42\0\x42\x02\x08\x05", r#"{"map":{"0":{},"5":{}}}"#),
    (b"\0\x4a\x02\x08\x01\x4a\x02\x30\x01\x50\x01\x58\0", r#"{"next":{"smallOne":1,"e":"ONE"},"no":false}"#),
    (b"\0\xf8\x07\x01\xfb\x07\x0b\x0c\xfc\x07\x0a\x01x", "{}"),
    (b"\0\x62\x07\x08\x3d\x10\xc0\x84\xbd\0\x7a\0", r#"{"at":"1970-01-01T00:01:01.001Z","count":"0"}"#),
    (b"\0\x6a\x09\x0a\x03x/M\x12\x02\x08\x01", r#"{"any":{"@type":"x/M","smallOne":1}}"#),
    (b"\0\x6a\x09\x0a\x03x/Y\x12\x02\x08\x01", r#"{"any":{"@type":"x/Y","value":"CAE="}}"#),
    (b"\0\x72\x11\x0a\x0f\x0a\x01k\x12\x0a\x32\x08\x0a\x02\x08\0\x0a\x02\x20\x01", r#"{"json":{"k":[null,true]}}"#),
    (b"\0\x82\x01\x08\x0a\x03a_b\x0a\x01c", r#"{"mask":"aB,c"}"#),
    (b"\0\x62\x08\x08\xff\xff\xff\xff\xff\xff\x01", r#"{"at":{"seconds":"8796093022207"}}"#),
];

/// Decodes with the budget of one record.
pub fn decode(schema: &Protobuf, payload: &[u8]) -> Result<String, Invalid> {
    schema.decode(payload, &mut Budget::of(1_000_000 + 16 * payload.len() as u64))
}

#[test]
fn a_record_decodes_to_the_json_mapping() {
    let schema = proto3(RECORD);
    for (payload, json) in RECORDS {
        assert_eq!(decode(&schema, payload).as_deref(), Ok(json));
    }
}

#[test]
fn groups_extensions_and_empty_values_of_proto2_are_shown() {
    let json = decode(&parse_with(EVERYTHING, &[]).unwrap(), b"\0\x0a\0\x53\x54\xa2\x06\0").unwrap();
    assert_eq!(json, r#"{"Label":"","stop":[{}],"[depot.v1.Crate.spare]":{}}"#);
}

#[test]
fn a_broken_record_is_refused_with_its_reason() {
    let schema = proto3(RECORD);
    for (payload, reason) in [
        (&b""[..], "end in the middle"),
        (b"\x01", "-1 message indexes"),
        (b"\x02\x04", "message index 2"),
        (b"\0\x1a\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", "end in the middle"),
        (b"\0\0", "field number 0"),
        (b"\0\x0b\x14", "wire type 4"),
    ] {
        let error = decode(&schema, payload).unwrap_err().0;
        assert!(error.contains(reason), "{payload:?}: {error}");
    }
}

#[test]
fn times_are_right_at_the_ends_of_their_range_and_on_leap_days() {
    assert_eq!(time::timestamp(-62_135_596_800, 0).unwrap(), "0001-01-01T00:00:00Z");
    assert_eq!(time::timestamp(253_402_300_799, 1).unwrap(), "9999-12-31T23:59:59.000000001Z");
    assert_eq!(time::timestamp(951_782_400, 100_000).unwrap(), "2000-02-29T00:00:00.000100Z");
    assert_eq!(time::duration(0, -500_000_000).unwrap(), "-0.500s");
    assert_eq!((time::duration(1, -1), time::duration(i64::MIN, i32::MIN)), (None, None));
}
