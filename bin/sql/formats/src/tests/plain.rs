//! The formats without schemas, and the checks of a statement.

use super::*;

#[test]
fn json_members_match_exactly_or_by_upper_case() {
    let topic = Topic::declared(Format::Json, "ID INT, `tag` STRING, `GRÖSSE` INT");
    assert_eq!(topic.read(r#"{"größe":3,"x":[{}],"Id":1,"id":2,"TAG":"no"}"#).unwrap(), "[2,null,3]");
    assert_eq!(topic.read("\u{feff} {\"id\":1,\"ID\":2,\"t\\u0061g\":\"yes\"}\r\n").unwrap(), r#"[2,"yes",null]"#);
    assert_eq!(topic.read("null").unwrap(), "[]");
    let twins = Topic::declared(Format::Json, "ID INT, `id` STRING");
    assert_eq!(twins.read(r#"{"id":4}"#).unwrap(), r#"[4,"4"]"#);
    assert_eq!(twins.read(r#"{"id":"x","ID":5}"#).unwrap(), r#"[5,"x"]"#);
    let wide = Topic::declared(Format::Json, &(0..50).map(|at| format!("C{at} INT")).collect::<Vec<_>>().join(","));
    assert!(wide.read(r#"{"c49":1,"C48":2}"#).unwrap().ends_with("null,2,1]"));
}

#[test]
fn json_values_are_coerced_or_refused_with_their_column() {
    let read = |of: &str, json: &str| Topic::declared(Format::Json, &format!("A {of}")).read(format!(r#"{{"a": {json}}}"#));
    for (of, json, expected) in [
        ("INT", r#""-12""#, "-12"),
        ("INT", "7.9", "7"),
        ("DOUBLE", r#""NaN""#, r#""NaN""#),
        ("DOUBLE", "20000000", "2.0E7"),
        ("DECIMAL(5, 2)", "1e2", "100.00"),
        ("STRING", r#""\u001f""#, r#""\u001F""#),
        ("DECIMAL(5, 3)", "-0.05", "-0.050"),
        ("DECIMAL(5, 0)", "-70", "-70"),
        ("DECIMAL(19, 18)", "-9.223372036854775808", "-9.223372036854775808"),
        ("DECIMAL(19, 19)", "0.9", "0.9000000000000000000"),
        ("STRING", "1.50", r#""1.50""#),
        ("STRING", r#"{"b": [1, " "]}"#, r#""{\"b\":[1,\" \"]}""#),
        ("STRING", r#"["x",[2]]"#, r#""[x, [2]]""#),
        ("BYTES", r#""AP\r\n8""#, r#""AP8=""#),
        ("TIMESTAMP", r#""1970-01-01T02:00:00+01:00""#, r#""1970-01-01T01:00:00.000""#),
        ("MAP<STRING, INT>", r#"[{"key":"k","value":1}]"#, r#"{"k":1}"#),
    ] {
        assert_eq!(read(of, json).unwrap(), format!("[{expected}]"), "{json} as {of}");
    }
    assert!(read("STRING", r#""cut \ud83d""#).unwrap().starts_with("[\"cut \u{fffd}"));
    let numbers =
        [("INT", "2147483648"), ("BIGINT", "9223372036854775808"), ("BIGINT", "-9223372036854775809"), ("TIME", "86400000")];
    let others = [("BOOLEAN", "1"), ("DECIMAL(3, 1)", "1.25"), ("DECIMAL(3, 1)", "1e999999999"), ("ARRAY<INT>", "{}")];
    numbers.into_iter().chain(others).for_each(|(of, json)| refused(read(of, json), "A: "));
    refused(read("INT", "1 {"), "not valid JSON");
}

#[test]
fn the_last_of_equal_json_members_counts_at_each_level() {
    for (of, json, expected) in [
        ("STRING", r#"{"a":"new","a":"paid"}"#, r#""paid""#),
        ("INT", r#"{"a":1,"a":null}"#, "null"),
        ("INT", r#"{"A":null,"a":1}"#, "null"),
        ("INT", r#"{"a":"no number","a":2}"#, "2"),
        ("INT", r#"{"A":2,"a":"no number"}"#, "2"),
        ("ARRAY<STRUCT<B INT, C INT>>", r#"{"a":[{"b":1,"c":2,"b":3}]}"#, r#"[{"B":3,"C":2}]"#),
        ("STRUCT<B INT, C INT>", r#"{"a":{"b":1},"a":{"c":2}}"#, r#"{"B":null,"C":2}"#),
        ("MAP<STRING, INT>", r#"{"a":{"k":true,"k":2}}"#, r#"{"k":2}"#),
        ("STRING", r#"{"a":[{"k":1,"l":"\u00e9","k":1e3}]}"#, r#""[{\"k\":1E+3,\"l\":\"é\"}]""#),
        ("BIGINT", r#"{"a":9007199254740993.0}"#, "9007199254740993"),
    ] {
        let read = |format, bytes: &[u8]| Topic::declared(format, &format!("A {of}")).read(bytes).unwrap();
        assert_eq!(read(Format::Json, json.as_bytes()), format!("[{expected}]"), "{json}");
        assert_eq!(read(Format::JsonSr, &framed(1, json.as_bytes())), format!("[{expected}]"), "{json}");
    }
    refused(Topic::declared(Format::Json, "A INT").read(r#"{"a":1,"a":"no number"}"#), "A: ");
    let wide = Topic::declared(Format::Json, &(0..200).map(|at| format!("C{at} INT")).collect::<Vec<_>>().join(","));
    assert!(wide.read(r#"{"C199":1,"c199":2}"#).unwrap().ends_with("null,1]"));
}

#[test]
fn the_first_json_value_counts_in_each_encoding() {
    let (topic, json, row) = (Topic::declared(Format::Json, "A STRING"), r#"{"a":"é😀"}"#, r#"["é😀"]"#);
    for tail in [&b"\0"[..], b",", b"\n{\"a\":\"y\"}", b"\xff\xfe"] {
        assert_eq!(topic.read([json.as_bytes(), tail].concat()).unwrap(), row);
        assert_eq!(topic.read(framed(1, &[json.as_bytes(), tail].concat())).unwrap(), row);
    }
    for text in [json.to_owned(), format!("\u{feff}{json}\0")] {
        let utf16 = |bytes: fn(u16) -> [u8; 2]| Vec::from_iter(text.encode_utf16().flat_map(bytes));
        let utf32 = |bytes: fn(u32) -> [u8; 4]| Vec::from_iter(text.chars().map(u32::from).flat_map(bytes));
        for bytes in [utf16(u16::to_le_bytes), utf16(u16::to_be_bytes), utf32(u32::to_le_bytes), utf32(u32::to_be_bytes)] {
            assert_eq!(topic.read(&bytes).unwrap(), row);
            assert_eq!(Topic::declared(Format::JsonSr, "A STRING").read(framed(1, &bytes)).unwrap(), row);
        }
    }
    assert_eq!(topic.read([&[0, 0x7b, 0, 0x22, 0], json.as_bytes()].concat()).unwrap(), row, "a large schema id");
    refused(topic.read(b"{\"a\":\"\xe9\"}"), "UTF-8");
    let mut bare = Topic::declared(Format::Json, "A INT");
    bare.encoding.wrap_single = Some(false);
    assert_eq!(bare.read("12 x").unwrap(), "[12]");
    refused(bare.read(53i32.to_be_bytes()), "not valid JSON");
    refused(bare.read("12,5"), "not valid JSON");
    refused(rest::read_value("12 x", &ottla_sql_language::SqlType::Integer), "not valid JSON");
}

#[test]
fn an_unused_column_still_makes_a_record_bad() {
    let topic = Topic::declared(Format::Json, "A STRING, B STRING, C INT");
    let mut reader = topic.reader().only(&[true, false, false]);
    assert_eq!(topic.read_with(&mut reader, br#"{"a":"x","b":"y"}"#).unwrap(), r#"["x",null,null]"#);
    refused(topic.read_with(&mut reader, br#"{"a":"x","c":"y"}"#), "C: ");
}

#[test]
fn lines_have_the_quotes_of_ksqldb() {
    let mut topic = Topic::declared(Format::Delimited, "A INT, B STRING, C DATE");
    topic.pins(r#"[-3,"a,\"b\"\n","1969-12-31"]"#, "\"-3\",\"a,\"\"b\"\"\n\",-1");
    topic.pins("[null,null,null]", ",,");
    Topic::declared(Format::Delimited, "A INT").pins("[null]", "");
    let mut reader = topic.reader();
    for line in ["\u{feff}1,x,\r\n", "1,x,", "\u{feff}1,\"x\",\n"] {
        assert_eq!(topic.read_with(&mut reader, line.as_bytes()).unwrap(), r#"[1,"x",null]"#);
    }
    refused(topic.read("1,x"), "needs 3 fields");
    refused(topic.read("1,x,2,3"), "but has 4");
    refused(topic.read("1,x,2\n3,y,4"), "more than one line");
    topic.encoding.delimiter = Some('§');
    topic.pins(r#"[1,"¢§",null]"#, "1§\"¢§\"§");
}

#[test]
fn numbers_and_windows_are_big_endian() {
    Topic::declared(Format::Kafka, "A INT").pins("[258]", [0, 0, 1, 2]);
    Topic::declared(Format::Kafka, "A DOUBLE").pins("[-2.0]", [0xc0, 0, 0, 0, 0, 0, 0, 0]);
    refused(Topic::declared(Format::Kafka, "A BIGINT").read("12"), "8 bytes");
    let mut key = b"k".to_vec();
    window::append_session(&mut key, 1, 2);
    assert_eq!(key, b"k\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0\x01");
    assert_eq!(window::split_session(&key), Ok((&b"k"[..], 1, 2)));
    refused(window::split_session(&key[2..]), "too short");
}

#[test]
fn a_format_refuses_columns_that_it_cannot_hold() {
    for (format, part, text, words) in [
        (Format::Kafka, Part::Key, "A INT, B INT", "KEY_FORMAT='JSON'"),
        (Format::Kafka, Part::Value, "A DATE", "can't hold"),
        (Format::Delimited, Part::Value, "A ARRAY<INT>", "can't hold"),
        (Format::Json, Part::Key, "A STRUCT<B MAP<STRING, INT>>", "can't hold a map"),
        (Format::Avro, Part::Value, "`a\"b` INT", "not valid"),
        (Format::Protobuf, Part::Value, "`a = 9; int32 b` INT", "can't hold the name"),
        (Format::Protobuf, Part::Value, "A ARRAY<ARRAY<INT>>", "arrays of arrays"),
    ] {
        refused(Encoding::new(format).check(part, &columns(text)), words);
    }
    assert_eq!(default_key_name("PAGE_VIEWS"), "io.confluent.ksql.avro_schemas.PageViewsKey");
}

#[test]
fn an_inserted_row_names_each_column_at_most_once() {
    let columns = columns("A INT, `b` INT");
    assert_eq!(rest::read_row(r#"{"`b`":2,"a":1}"#, &columns), Ok(vec![1.into(), 2.into()]));
    refused(rest::read_row(r#"{"B":2}"#, &columns), "no column");
    refused(rest::read_row(r#"{"a":1,"A":2}"#, &columns), "twice");
}

#[test]
fn print_guesses_the_format() {
    let topic = Topic::declared(Format::Avro, "A INT");
    for (bytes, format, text) in [
        (&topic.write("[5]").unwrap()[..], "AVRO", r#"{"A":5}"#),
        (b"[1]", "JSON", "[1]"),
        (b"four", "KAFKA_STRING", "four"),
        (&9_i64.to_be_bytes(), "KAFKA_BIGINT", "9"),
        (b"\x1b[m", "BYTES", "\\x1b[m"),
    ] {
        assert_eq!(describe(bytes, &*topic.registry), (format, text.to_owned()));
    }
}

#[test]
fn print_finds_the_window_of_a_key() {
    let shown = |key: &[u8], times: &[i64]| {
        describe_key(&Vec::from_iter(key.iter().copied().chain(times.iter().flat_map(|time| time.to_be_bytes()))), &NoRegistry).1
    };
    assert_eq!(shown(b"pier", &[1_800_000_000_000]), "[pier@1800000000000/-]");
    assert_eq!(shown(&[0, 0, 0, 7], &[1_800_000_000_009, 1_800_000_000_000]), "[7@1800000000000/1800000000009]");
    assert_eq!(shown(b"", &[1_800_000_000_000]), "1800000000000");
    assert_eq!(shown(b"a key of some length", &[]), "a key of some length");
}

#[test]
fn one_special_character_is_enough_for_an_escape_or_quotes() {
    Topic::declared(Format::Json, "A STRING").pins(r#"["a\\b"]"#, r#"{"A":"a\\b"}"#);
    Topic::declared(Format::Delimited, "A STRING, B STRING").pins(r#"["a "," b"]"#, r#""a "," b""#);
}
