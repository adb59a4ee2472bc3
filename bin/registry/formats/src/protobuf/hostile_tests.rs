//! Tests that deep, huge and damaged input ends in a result or an error. A test thread has a stack of 2 MiB.

use super::Protobuf;
use super::decode_tests::{RECORD, RECORDS, decode};
use super::parse_tests::{EVERYTHING, assert_stable, parse_with, proto3};
use super::wire::Item;
use crate::json::Json;
use crate::{Budget, Comparison, Format};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

fn numbered(count: usize, each: impl Fn(usize) -> String) -> String {
    (1..=count).map(each).collect()
}

/// `inner` as the field `number` of a message, so many times over.
fn wrapped(inner: Vec<u8>, number: i32, times: usize) -> Vec<u8> {
    (0..times).fold(inner, |inner, _| {
        let mut outer = Vec::new();
        Item::Bytes(&inner).write(number, &mut outer);
        outer
    })
}

#[test]
fn a_hostile_schema_is_refused() {
    let own = "import 'google/protobuf/descriptor.proto'; message R { optional R r = 1; }
        extend google.protobuf.FileOptions { optional R r = 5000; }";
    let ranges = numbered(5000, |n| format!("{n},"));
    let long = vec!["p".repeat(1000); 30].join(".");
    for (text, reason) in [
        ("message M {".repeat(50_000), "nested more than 100"),
        ("message M {".repeat(40) + &"}".repeat(40), "nest"),
        (format!("option (a) = {}", "{a".repeat(50_000)), "nested more than 100"),
        (format!("option (a) = {{a:{}{}}};", "[".repeat(90), "]".repeat(90)), "nested more than 16"),
        (format!("{own} option (r){} = {{}};", ".r".repeat(5000)), "nested more than 16"),
        (format!("package {}a;", "a.".repeat(5000)), "more than 32 parts"),
        (format!("message {} {{}}", "M".repeat(500_000)), "longer than 1024"),
        (format!("message M {{ extensions {ranges} 9999 [{} a = 1]; }}", "a = 1,".repeat(5000)), "too complex"),
        (format!("extend {long} {{ {} }}", "A a = 1;".repeat(5000)), "too complex"),
        (format!("package {long}; message M {{ {} }}", numbered(99, |n| format!("optional M f{n} = {n};"))), "when printed"),
        (STANDARD.encode(wrapped(wrapped(Vec::new(), 3, 5000), 4, 1)), "nested more than 32"),
        (STANDARD.encode(wrapped(b"\x0b".repeat(100_000), 8, 1)), "end in the middle"),
        ("import 'a';".to_owned(), "imports itself"),
    ] {
        let error = parse_with(&text, &[("a", "import public 'b';"), ("b", "import public 'a';")]).unwrap_err().0;
        assert!(error.contains(reason) && error.len() < 300, "{reason}: {error}");
    }
}

#[test]
fn the_longest_tokens_and_the_deepest_nesting_fit_the_stack() {
    let (text, space) = ("é".repeat(30_000) + &"x".repeat(100_000), " ".repeat(100_000));
    proto3(&format!("/*{text}*/ //{text}\n{space} option java_package = '{text}';"));
    let option = format!("option (a) = {}1{};", "{a:".repeat(32), "}".repeat(32));
    assert_stable(&proto3(&format!("{} map<int32, M> m = 1; {option} {}", "message M {".repeat(31), "}".repeat(31))));
    let groups = numbered(30, |n| format!("oneof o {{ group G{n} = 1 {{"));
    assert_stable(&parse_with(&format!("message M {{ {groups} {option} {}", "}".repeat(61)), &[]).unwrap());
}

#[test]
fn a_hundred_files_that_all_import_each_other_publicly_load_once_each() {
    let files: Vec<_> = (1..=100).map(|n| (n.to_string(), numbered(n - 1, |n| format!("import public '{n}';")) + ";")).collect();
    let reversed = |text: &str| text.split_inclusive(';').rev().collect::<String>();
    let files: Vec<_> = files.iter().map(|(name, text)| (name.as_str(), reversed(text))).collect();
    parse_with("import '100';", &files.iter().map(|(name, text)| (*name, text.as_str())).collect::<Vec<_>>()).unwrap();
}

#[test]
fn a_megabyte_with_ten_thousand_fields_needs_a_tenth_of_the_budget() {
    let fields = numbered(10_000, |n| format!("  string customer_field_{n} = {n}; // {}\n", "c".repeat(60)));
    let budget = &mut Budget::of(500_000);
    let schema = Protobuf::parse(&format!("syntax = 'proto3'; message M {{ {fields} }}"), &[], budget).unwrap();
    assert_eq!(schema.faults(&schema, Comparison::BACKWARD, budget), Ok(Vec::new()));
}

#[test]
fn a_chain_of_thousands_of_types_compares_without_recursion() {
    let chain = numbered(2000, |n| format!("message M{n} {{ optional M{0} a = 1; optional M{0} b = 2; }}", n % 2000 + 1));
    let schema = parse_with("import 'a'; message M { optional M1 m = 1; }", &[("a", &chain)]).unwrap();
    assert_eq!(schema.faults(&schema, Comparison::BACKWARD, &mut Budget::of(100_000)), Ok(Vec::new()));
}

#[test]
fn a_hostile_record_is_refused() {
    let any = (0..300).fold(Vec::new(), |inner, _| wrapped([b"\x0a\x01M".to_vec(), wrapped(inner, 2, 1)].concat(), 13, 1));
    let maps = (0..300).fold(Vec::new(), |inner, _| wrapped(wrapped(inner, 2, 1), 8, 1));
    for payload in [wrapped(Vec::new(), 9, 2000), any, maps] {
        let error = decode(&proto3(RECORD), &[&[0], payload.as_slice()].concat()).unwrap_err().0;
        assert!(error.contains("nested more than 256"), "{error}");
    }
    let loud = proto3(&format!("enum E {{ {} = 0; }} message M {{ repeated E e = 1; }}", "A".repeat(1000)));
    assert!(decode(&loud, &[vec![0], wrapped(vec![0; 9000], 1, 1)].concat()).unwrap_err().0.contains("bytes as JSON"));
}

/// A fixed sequence of small changes.
struct Mutator(u64);

impl Mutator {
    fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % limit
    }

    fn mutate<T: Copy>(&mut self, items: &[T], spare: &[T]) -> Vec<T> {
        let mut items = items.to_vec();
        for _ in 0..=self.below(2) {
            let (place, other) = (self.below(items.len()), spare[self.below(spare.len())]);
            match self.below(4) {
                0 => items.insert(place, other),
                1 if items.len() > 1 => drop(items.remove(place)),
                _ => items[place] = other,
            }
        }
        items
    }
}

#[test]
fn a_damaged_schema_is_refused_or_has_stable_texts() {
    let (mut mutator, original) = (Mutator(1), parse_with(EVERYTHING, &[]).unwrap());
    let words: Vec<_> = EVERYTHING.split_inclusive([' ', '\n']).filter(|word| *word != " ").collect();
    let (descriptor, bytes) = (STANDARD.decode(original.serialized()).unwrap(), Vec::from_iter(0..=255));
    for _ in 0..500 {
        for text in [mutator.mutate(&words, &words).concat(), STANDARD.encode(mutator.mutate(&descriptor, &bytes))] {
            if let Ok(schema) = parse_with(&text, &[]) {
                assert_stable(&schema);
                schema.faults(&original, Comparison::BACKWARD, &mut Budget::of(100_000)).unwrap();
            }
        }
    }
}

#[test]
fn a_damaged_record_is_refused_or_gives_valid_json() {
    let (mut mutator, schema, bytes) = (Mutator(2), proto3(RECORD), Vec::from_iter(0..=255));
    for (payload, _) in RECORDS.iter().cycle().take(8000) {
        if let Ok(json) = decode(&schema, &mutator.mutate(payload, &bytes)) {
            assert!(Json::parse(&json).is_ok(), "{json}");
        }
    }
}
