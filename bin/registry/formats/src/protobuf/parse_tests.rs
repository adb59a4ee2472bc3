//! Tests of parsing, of the stored texts and of the serialized form. The other test files use the functions here.

use super::{Protobuf, built_in};
use crate::{Budget, Format, Invalid, Source};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use protox::prost_reflect::prost::Message;
use protox::prost_reflect::prost_types::FileDescriptorProto;

/// Every construct of proto2, in the canonical layout.
pub const EVERYTHING: &str = r#"syntax = "proto2";
package depot.v1;

import "google/protobuf/descriptor.proto";
import public "confluent/meta.proto";

option java_package = "org.depot";
option optimize_for = CODE_SIZE;
option (limit) = {
  low: -inf,
  steps: [
    -1,
    2
  ],
  inner: {
    low: 1e30
  },
  [depot.v1.note]: "é\n\377"
};

message Crate {
  reserved 20, 30 to 40;
  reserved "lid";

  option deprecated = true;

  required sint64 id = 2 [default = -5];
  optional string label = 1 [
    (confluent.field_meta) = {
      tags: [
        "PII"
      ]
    },
    default = "a\"b",
    json_name = "Label"
  ];
  optional bytes seal = 3 [default = "\000\377z"];
  optional float tilt = 4 [default = -inf];
  optional Size size = 5 [default = LARGE];
  repeated int32 marks = 6 [packed = true];
  map<int32, Crate> inside = 7;

  oneof owner {
    string person = 9;
    uint64 firm = 8;
  }

  extensions 100 to max;

  repeated group Stop = 10 {
    optional double hours = 1 [default = 0.25];
  }
  message Empty {}
  enum Size {
    reserved -3 to -1;

    option allow_alias = true;
    SMALL = 1;
    LARGE = 0 [deprecated = true];
    BIG = 0;
  }

  extend Crate {
    optional Empty spare = 100;
  }
}
message Limit {
  optional double low = 1;
  repeated sint32 steps = 2;
  optional Limit inner = 3;

  extensions 10 [verification = UNVERIFIED];
}

extend google.protobuf.FileOptions {
  optional Limit limit = 50000;
}
extend Limit {
  optional bytes note = 10;
}

service Depot {
  rpc Store (stream Crate) returns (Crate.Empty);
  rpc Watch (Limit) returns (stream Crate) {
    option idempotency_level = IDEMPOTENT;
  };
}
"#;

/// Parses with the budget of one request.
pub fn parse_with(text: &str, sources: &[(&str, &str)]) -> Result<Protobuf, Invalid> {
    let sources: Vec<_> = sources.iter().map(|(name, text)| Source { name, text }).collect();
    Protobuf::parse(text, &sources, &mut Budget::of(5_000_000))
}

/// Parses valid proto3 declarations.
pub fn proto3(declarations: &str) -> Protobuf {
    parse_with(&format!("syntax = 'proto3'; {declarations}"), &[]).unwrap()
}

/// Checks that each stored form of `schema` parses to itself.
pub fn assert_stable(schema: &Protobuf) {
    let again = |text: &str| parse_with(text, &[]).unwrap_or_else(|error| panic!("{error} in\n{text}"));
    assert_eq!(again(&schema.canonical()).canonical(), schema.canonical());
    assert_eq!(again(&schema.normalized()).normalized(), schema.normalized());
}

fn edited(schema: &Protobuf, edit: impl FnOnce(&mut FileDescriptorProto)) -> String {
    let mut file = FileDescriptorProto::decode(STANDARD.decode(schema.serialized()).unwrap().as_slice()).unwrap();
    edit(&mut file);
    STANDARD.encode(file.encode_to_vec())
}

#[test]
fn the_canonical_text_and_the_descriptor_lose_nothing() {
    let schema = parse_with(EVERYTHING, &[]).unwrap();
    assert_eq!(schema.canonical(), EVERYTHING);
    assert_eq!(parse_with(&schema.serialized(), &[]).unwrap().canonical(), EVERYTHING);
    assert_stable(&schema);
}

#[test]
fn the_canonical_text_has_confluents_layout() {
    let schema = proto3(
        "package a.b; option java_package = 'x'; import 'google/protobuf/timestamp.proto'; // why
        message M { enum E { Z = 0; } message N { optional int32 n = 1; } .google.protobuf.Timestamp at = 1; /* é */
        map<string, b.M.N> all = 2; oneof o { string s = 4; } M.E e = 3 [json_name = 'e']; reserved 7, 9 to 11; }",
    );
    let expected = "syntax = \"proto3\";\npackage a.b;\n\nimport \"google/protobuf/timestamp.proto\";\n\noption \
        java_package = \"x\";\n\n\
        message M {\n  reserved 7, 9 to 11;\n\n  google.protobuf.Timestamp at = 1;\n  map<string, N> all = 2;\n  E e = 3;\n\n  \
        oneof o {\n    string s = 4;\n  }\n\n  message N {\n    optional int32 n = 1;\n  }\n  enum E {\n    Z = 0;\n  }\n}\n";
    assert_eq!(schema.canonical(), expected);
    assert_eq!(parse_with(&schema.serialized(), &[]).unwrap().canonical(), expected);
}

#[test]
fn the_normalized_text_sorts_everything_but_messages() {
    let schema = proto3(
        "package p; import 'google/type/date.proto'; import 'google/protobuf/any.proto'; message Z { reserved 9, 8;
        A b = 2; map<int32, A> a = 1; } message A {} enum E { N = 0; P = 2; M = -1; }",
    );
    let expected = "syntax = \"proto3\";\npackage p;\n\nimport \"google/protobuf/any.proto\";\nimport \
        \"google/type/date.proto\";\n\n\
        message Z {\n  reserved 8;\n  reserved 9;\n\n  map<int32, .p.A> a = 1;\n  .p.A b = 2;\n}\nmessage A {}\n\
        enum E {\n  N = 0;\n  M = -1;\n  P = 2;\n}\n";
    assert_eq!(schema.normalized(), expected);
}

#[test]
fn two_spellings_of_one_schema_have_one_canonical_text() {
    let meta = |options: &str| format!("import 'confluent/meta.proto'; message M {{ int32 a = 1 [{options}]; }}");
    let entry = "message M { repeated .M.TagsEntry tags = 1; message TagsEntry { option map_entry = true; \
        string key = 1; M value = 2; } }";
    for (one, other) in [
        (
            meta("(confluent.field_meta).doc = 'a' 'b', deprecated = true"),
            meta("deprecated = true, (.confluent.field_meta) = { doc: 'ab' }"),
        ),
        (meta("(confluent.field_meta) = { tags: 'a' tags: 'b' }"), meta("(confluent.field_meta) = { tags: ['a', 'b'] }")),
        (entry.to_owned(), "message M { map<string, M> tags = 1; }".to_owned()),
    ] {
        assert_eq!(proto3(&one).canonical(), proto3(&other).canonical());
    }
}

#[test]
fn a_hidden_type_gets_a_longer_name() {
    for (declarations, line) in [
        ("package p; message A {} message M { message A {} p.A a = 1; }", "  p.A a = 1;"),
        ("package p; message A {} message M { A A = 1; int32 p = 2; }", "  .p.A A = 1;"),
        ("message string {} message M { .string a = 1; }", "  .string a = 1;"),
    ] {
        let schema = proto3(declarations);
        assert!(schema.canonical().contains(line), "{}", schema.canonical());
        assert_stable(&schema);
    }
}

#[test]
fn an_option_without_a_definition_is_kept_as_written() {
    let schema = proto3("message M { int32 a = 1 [(my.rule).max = 1.50, (confluent.field_meta) = { doc: 'x' }]; }");
    assert!(schema.canonical().contains("(my.rule).max = 1.5,\n    (confluent.field_meta) = {\n      doc: \"x\"\n"));
    assert_stable(&schema);
}

#[test]
fn a_map_entry_before_a_nested_message_keeps_that_messages_index() {
    let text = proto3("message M { map<string, int32> all = 1; message N { int32 n = 1; } }");
    let descriptor = parse_with(&edited(&text, |file| file.message_type[0].nested_type.reverse()), &[]).unwrap();
    let stored = parse_with(&descriptor.canonical(), &[]).unwrap();
    assert_eq!(text.decode(&[4, 0, 0, 8, 7], &mut Budget::of(99)).unwrap(), r#"{"n":7}"#);
    assert_eq!(stored.decode(&[4, 0, 2, 8, 7], &mut Budget::of(99)).unwrap(), r#"{"n":7}"#);
    assert_eq!(descriptor.normalized(), text.normalized());
}

#[test]
fn the_serialized_file_has_confluents_name_and_full_type_names() {
    edited(&proto3("package p; message M { M m = 1; }"), |file| {
        assert_eq!((file.name(), file.message_type[0].field[0].type_name()), ("default", ".p.M"));
    });
}

#[test]
fn an_import_is_a_source_in_either_form_or_a_built_in_file() {
    let unnamed = edited(&proto3("package q; message A {}"), |file| file.name = None);
    let own = "package google.type; message Own {}";
    let sources =
        [("a", unnamed.as_str()), ("b", "import public 'a';"), ("c", "import public 'b';"), ("google/type/date.proto", own)];
    let text = "import 'c'; import 'google/type/date.proto'; message M { optional q.A a = 1; optional google.type.Own o = 2; }";
    parse_with(text, &sources).unwrap();
    assert!(parse_with("import 'b'; message M { optional q.A a = 1; }", &[sources[0], ("b", "import 'a';")]).is_err());
    let google = built_in::GOOGLE_TYPES.map(|(name, _)| format!("import 'google/type/{name}.proto';")).concat();
    proto3(&format!("{google} import 'confluent/type/decimal.proto'; import 'google/protobuf/api.proto';"));
}

#[test]
fn an_invalid_schema_is_refused_with_its_reason() {
    let many = edited(&proto3("message M {}"), |file| file.message_type[0].name = Some("M {} message N".to_owned()));
    let edition = edited(&proto3("message M {}"), |file| file.syntax = Some("editions".to_owned()));
    let stray = edited(&proto3("message M { int32 a = 1; }"), |file| file.message_type[0].field[0].oneof_index = Some(3));
    for (text, reason) in [
        ("", "it is empty"),
        ("hello", "neither .proto text nor"),
        ("\nmessage {", "line 2"),
        ("edition = '2023';", "does not support Protobuf editions"),
        (&edition, "does not support Protobuf editions"),
        (&many, "is not valid: use letters"),
        (&stray, "member of a oneof"),
        ("import 'x.proto';", "'x.proto' is missing"),
        ("message M { optional Nope n = 1; }", "the type 'Nope' is not defined"),
        ("message M {} enum M { A = 0; }", "'M' is defined twice"),
        ("message M { optional int32 a = 1; optional int32 b = 1; }", "which another field has"),
        ("message M { reserved 1 to 9, 2; optional int32 a = 5; }", "reserved"),
        ("message M { optional int32 a = 19000; }", "not 19000"),
        ("message M { option map_entry = true; }", "is a map entry"),
        ("message M {} extend M { optional int32 a = 1; }", "no extension range"),
        ("enum E { A = 0; B = 0; }", "allow_alias"),
        ("syntax = 'proto3'; enum E { A = 1; }", "the value 0"),
        ("enum E { A = 0; } message M { optional E e = 1 [default = B]; }", "does not fit"),
        ("option java_package = 1;", "does not fit"),
    ] {
        let error = parse_with(text, &[]).unwrap_err().0;
        assert!(error.contains(reason), "{text}: {error}");
    }
}
