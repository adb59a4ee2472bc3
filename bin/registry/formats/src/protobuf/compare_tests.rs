//! Tests of the changes that a Protobuf schema may and may not have.

use super::Protobuf;
use super::parse_tests::{parse_with, proto3};
use crate::{Budget, Comparison, FAULTS_MAX, Format};

fn faults(reader: &Protobuf, writer: &Protobuf) -> String {
    let faults = reader.faults(writer, Comparison::BACKWARD, &mut Budget::of(100_000)).unwrap();
    faults.iter().map(|fault| format!("{} {}", fault.kind, fault.path)).collect::<Vec<_>>().join(", ")
}

#[test]
fn each_change_gets_confluents_verdict_in_both_directions() {
    let base = "package p; message M { enum E { Z = 0; } message N { string s = 1; } message Spare {} optional int64 id = 1;
        string name = 2; int32 code = 3; E e = 4; map<string, string> tags = 5; oneof o { string a = 6; string \
            b = 7; } N n = 8; }";
    let same = "=";
    for (from, to, backward, forward) in [
        ("N n = 8;", "N n = 8; string more = 9;", "", ""),
        ("map<string, string> tags = 5;", "", "", ""),
        ("tags = 5", "labels = 5", "", ""),
        ("string name = 2", "bytes title = 2", "", ""),
        ("name = 2", "name = 12", "", ""),
        ("int32 code", "int64 code", "", ""),
        ("E e", "bool e", "", ""),
        ("Z = 0;", "Y = 0; X = 1;", "", ""),
        ("string name", "repeated string name", "", ""),
        ("int32 code", "repeated int32 code", "", ""),
        ("oneof o", "oneof other", "", ""),
        ("int32 code = 3;", "oneof alone { int32 code = 3; }", "", ""),
        ("optional int64", "repeated int64", "FIELD_NUMERIC_LABEL_CHANGED #/M/1", same),
        ("int32 code", "string code", "FIELD_SCALAR_KIND_CHANGED #/M/3", same),
        ("int32 code", "sint32 code", "FIELD_SCALAR_KIND_CHANGED #/M/3", same),
        ("string a", "float a", "FIELD_SCALAR_KIND_CHANGED #/M/o/6", same),
        ("string s", "double s", "FIELD_SCALAR_KIND_CHANGED #/M/N/1", same),
        ("map<string, string>", "map<int32, string>", "FIELD_SCALAR_KIND_CHANGED #/M/5", same),
        ("map<string, string>", "repeated N", "FIELD_KIND_CHANGED #/M/5", same),
        ("N n", "bytes n", "FIELD_KIND_CHANGED #/M/8", same),
        ("N n", "Spare n", "FIELD_NAMED_TYPE_CHANGED #/M/8", same),
        ("message Spare {}", "", "MESSAGE_REMOVED #/M/Spare", ""),
        ("string b = 7;", "", "ONEOF_FIELD_REMOVED #/M/o/7", ""),
        (
            "string name = 2; int32 code = 3;",
            "oneof x { string name = 2; int32 code = 3; }",
            "MULTIPLE_FIELDS_MOVED_TO_ONEOF #/M/x",
            "",
        ),
        ("} N n = 8;", "N n = 8; }", "FIELD_MOVED_TO_EXISTING_ONEOF #/M/o", ""),
        ("string b = 7;", "} oneof second { string b = 7;", "", "FIELD_MOVED_TO_EXISTING_ONEOF #/M/o"),
        ("string b = 7; }", "} string b = 7;", "", "FIELD_MOVED_TO_EXISTING_ONEOF #/M/o"),
        ("string b = 7; }", "} optional string b = 7;", "", "FIELD_MOVED_TO_EXISTING_ONEOF #/M/o"),
        ("oneof o { string a = 6;", "oneof other {", "ONEOF_FIELD_REMOVED #/M/o/6", ""),
        ("oneof o { string a = 6; string b = 7; }", "string a = 6;", "ONEOF_FIELD_REMOVED #/M/o/7", ""),
        ("oneof o { string a = 6; string b = 7; }", "", "", ""),
        ("package p", "package q", "PACKAGE_CHANGED #/", same),
    ] {
        assert!(base.contains(from));
        let (old, new) = (proto3(base), proto3(&base.replace(from, to)));
        assert_eq!(faults(&new, &old), backward, "{from} to {to}");
        assert_eq!(faults(&old, &new), if forward == same { backward } else { forward }, "{to} to {from}");
    }
}

#[test]
fn a_required_field_may_neither_come_nor_go() {
    let [without, with] = ["message M {}", "message M { required int32 a = 1; }"].map(|text| parse_with(text, &[]).unwrap());
    assert_eq!(faults(&with, &without), "REQUIRED_FIELD_ADDED #/M/1");
    assert_eq!(faults(&without, &with), "REQUIRED_FIELD_REMOVED #/M/1");
}

#[test]
fn a_change_in_an_imported_type_counts_only_when_a_field_uses_the_type() {
    let with = |source| parse_with("import 'a'; message M { map<int32, A> a = 1; }", &[("a", source)]).unwrap();
    let old = with("message A { optional A next = 1; optional int32 n = 2; } message Unused {}");
    assert_eq!(faults(&with("message A { optional A next = 1; }"), &old), "");
    assert_eq!(
        faults(&with("message A { optional A next = 1; optional string n = 2; }"), &old),
        "FIELD_SCALAR_KIND_CHANGED #/A/2"
    );
}

#[test]
fn faults_name_both_schemas_and_are_limited() {
    let all = |kind| proto3(&format!("message M {{ {} }}", (1..99).map(|n| format!("{kind} f{n} = {n};")).collect::<String>()));
    let faults = all("int32").faults(&all("string"), Comparison::FORWARD, &mut Budget::of(10_000)).unwrap();
    assert_eq!(faults.len(), FAULTS_MAX);
    assert!(
        faults[0].description.starts_with("The field 'f1' = 1 is 'int32' in the old schema, but 'string' in the new schema.")
    );
}
