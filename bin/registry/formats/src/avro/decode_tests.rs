//! Tests of decoding. The schemas and the JSON here use `'` in place of `"`.

use super::parse_tests::{avro, budget, record};
use crate::Format;

/// An int or a long in the binary encoding.
pub fn long(value: i64) -> Vec<u8> {
    let (mut bits, mut bytes) = (((value << 1) ^ (value >> 63)) as u64, Vec::new());
    while bits >= 0x80 {
        bytes.push(bits as u8 | 0x80);
        bits >>= 7;
    }
    bytes.push(bits as u8);
    bytes
}

fn assert_decodes(cases: &[(&str, &[u8], &str)]) {
    for (schema, payload, expected) in cases {
        assert_eq!(avro(schema).decode(payload, &mut budget()), Ok(expected.replace('\'', "\"")), "{schema}");
    }
}

#[test]
fn every_type_decodes_to_plain_json() {
    let node = record("N", "{'name':'v','type':'boolean'},{'name':'next','type':['null','N']}");
    assert_decodes(&[
        ("'null'", &[], "null"),
        ("'int'", &[0x81, 1], "-65"),
        ("'long'", &long(i64::MIN), "-9223372036854775808"),
        ("'float'", &0.1_f32.to_le_bytes(), "0.1"),
        ("'float'", &f32::NAN.to_le_bytes(), "'NaN'"),
        ("'double'", &1e300_f64.to_le_bytes(), "1e300"),
        ("'double'", &f64::NEG_INFINITY.to_le_bytes(), "'-Infinity'"),
        ("'string'", b"\x08\xc3\xa9\n\xff", "'é\\n\u{fffd}'"),
        ("'bytes'", b"\x04a\xff", "'\\u0004aÿ'"),
        ("['bytes']", b"\x00\x04a\xff", "'aÿ'"),
        ("{'type':'fixed','name':'F','size':2}", b"ab", "'ab'"),
        ("{'type':'enum','name':'E','symbols':['A','B']}", &[2], "'B'"),
        ("{'type':'array','items':'int'}", &[2, 2, 3, 4, 4, 6, 0], "[1,2,3]"),
        ("{'type':'map','values':'int'}", b"\x04\x02a\x02\x02b\x04\x00", "{'a':1,'b':2}"),
        (&node, &[1, 2, 0, 0], "{'v':true,'next':{'v':false,'next':null}}"),
    ]);
}

#[test]
fn logical_types_appear_as_text_where_they_are_valid() {
    let logical = |of, name| format!("{{'type':'{of}','logicalType':'{name}'}}");
    let fixed = |size, rest| format!("{{'type':'fixed','name':'F','size':{size},'logicalType':{rest}}}");
    let decimal = "{'type':'bytes','logicalType':'decimal','precision':40,'scale':2}";
    assert_decodes(&[
        (decimal, &[0x30, 0x39], "'123.45'"),
        (decimal, &[0xff], "'-0.01'"),
        (decimal, &[0], "'0.00'"),
        (decimal, &i128::MIN.to_be_bytes(), "'-1701411834604692317316873037158841057.28'"),
        (&decimal.replace("40", "1"), b"a", "'a'"),
        (&fixed(1, "'decimal','precision':2"), b"a", "'97'"),
        (&fixed(1, "'decimal','precision':3"), b"a", "'a'"),
        (&fixed(16, "'uuid'"), b"0123456789abcdef", "'30313233-3435-3637-3839-616263646566'"),
        (&fixed(12, "'duration'"), &[1, 0, 0, 0, 2, 0, 0, 0, 0, 4, 0, 0], "'P1M2DT1.024S'"),
        (&logical("int", "date"), &long(11_016), "'2000-02-29'"),
        (&logical("int", "date"), &long(-719_528), "'0000-01-01'"),
        (&logical("long", "date"), &long(1), "1"),
        (&logical("int", "time-millis"), &long(3_723_004), "'01:02:03.004'"),
        (&logical("long", "time-micros"), &long(-1), "-1"),
        (&logical("long", "timestamp-millis"), &long(-1), "'1969-12-31T23:59:59.999Z'"),
        (&logical("long", "timestamp-millis"), &long(i64::MAX), "9223372036854775807"),
        (&logical("long", "timestamp-nanos"), &long(i64::MIN), "'1677-09-21T00:12:43.145224192Z'"),
        (&logical("long", "local-timestamp-micros"), &long(1), "'1970-01-01T00:00:00.000001'"),
    ]);
}

#[test]
fn the_decoder_says_why_bytes_do_not_fit() {
    let cases: [(&str, &[u8], &str); 10] = [
        ("'int'", &[2, 0], "after 1 bytes: the value ends, but 1 more"),
        ("'int'", &[0x80], "only 0 follow"),
        ("'int'", &long(1 << 31), "more than 32 bits"),
        ("'long'", &[0xff; 11], "more than 64 bits"),
        ("'boolean'", &[2], "a boolean is 2"),
        ("'string'", &[1], "a length is -1"),
        ("'string'", &long(i64::MAX), "only 0 follow"),
        ("{'type':'fixed','name':'F','size':2147483647}", &[0], "only 1 follow"),
        ("['null']", &[2], "the index 1"),
        ("{'type':'enum','name':'E','symbols':['A']}", &[1], "the index -1"),
    ];
    for (schema, payload, expected) in cases {
        let reason = avro(schema).decode(payload, &mut budget()).unwrap_err().0;
        assert!(reason.contains(expected), "{schema}: {reason}");
    }
}
