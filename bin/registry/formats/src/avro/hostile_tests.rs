//! Tests that large, deep and damaged input ends in a result or an error. A test's thread has a stack of 2 MiB.

use super::Avro;
use super::decode_tests::long;
use super::parse_tests::{avro, budget, parse_with, record};
use crate::json::Json;
use crate::{Budget, Comparison, Format};

fn joined(count: usize, item: impl Fn(usize) -> String) -> String {
    (0..count).map(item).collect::<Vec<_>>().join(",")
}

/// A union of the types T0 to T`count`. Each type has `width` fields of the type before it.
fn chain(count: usize, width: usize, leaf: &str) -> String {
    let fields = |of: &str| joined(width, |index| format!("{{'name':'f{index}','type':'{of}','default':{{}}}}"));
    let types = joined(count, |index| record(&format!("T{}", index + 1), &fields(&format!("T{index}"))));
    format!("[{},{types}]", record("T0", leaf))
}

#[test]
fn large_schemas_need_a_tenth_of_the_budget() {
    let doc = "d".repeat(34);
    let wide = joined(10_000, |index| format!("{{'name':'field_{index}','type':['null','int'],'default':null,'doc':'{doc}'}}"));
    let events = joined(500, |index| record(&format!("table{index}.Value"), &format!("{{'name':'f{index}','type':'int'}}")));
    for text in [record("Wide", &wide), format!("[{events}]")] {
        let budget = &mut Budget::of(500_000);
        let schema = Avro::parse(&text.replace('\'', "\""), &[], budget).unwrap();
        assert_eq!(schema.check_defaults(budget), Ok(()));
        assert_eq!(schema.faults(&schema, Comparison::BACKWARD, budget), Ok(Vec::new()));
    }
}

#[test]
fn a_fault_at_the_end_of_a_long_chain_has_a_short_path() {
    let schema = |of| parse_with("'T2000'", &[&chain(2000, 2, &format!("{{'name':'v','type':'{of}'}}"))]).unwrap();
    let (reader, writer) = (schema("int"), schema("long"));
    let faults = reader.faults(&writer, Comparison::BACKWARD, &mut budget()).unwrap();
    assert!(faults.len() == 1 && faults[0].path.ends_with("/f0/v") && faults[0].path.len() < 300, "{faults:?}");
    assert!(reader.decode(&[], &mut budget()).unwrap_err().0.contains("nested"));
}

#[test]
fn types_that_double_at_each_level_end_at_the_budget() {
    let text = chain(60, 2, "");
    assert!(avro(&text).check_defaults(&mut Budget::of(50_000)).unwrap_err().0.contains("too complex"));
    assert!(avro(&text).decode(&long(60), &mut Budget::of(50_000)).unwrap_err().0.contains("too complex"));
}

#[test]
fn endless_values_end_at_a_limit() {
    let endless = avro(&record("R", "{'name':'r','type':['R'],'default':{}}"));
    assert!(endless.check_defaults(&mut budget()).unwrap_err().0.contains("nested"));
    assert!(endless.decode(&[0; 1000], &mut budget()).unwrap_err().0.contains("nested"));
    let nulls = avro("{'type':'array','items':'null'}");
    for payload in [long(i64::MAX), [long(i64::MIN), long(0)].concat()] {
        assert!(nulls.decode(&payload, &mut Budget::of(50_000)).unwrap_err().0.contains("too complex"));
    }
    let item = record("R", &format!("{{'name':'{}','type':'null'}}", "n".repeat(1000)));
    let wordy = avro(&format!("{{'type':'array','items':{item}}}"));
    assert!(wordy.decode(&long(i64::MAX), &mut budget()).unwrap_err().0.contains("bytes as JSON"));
}

#[test]
fn the_parser_refuses_a_schema_that_it_could_not_read_again() {
    let nested = |depth| format!("{}'int'{}", "{'type':'array','items':".repeat(depth), "}".repeat(depth));
    let deepest = avro(&nested(127));
    assert_eq!(deepest.faults(&deepest, Comparison::BACKWARD, &mut budget()), Ok(Vec::new()));
    assert!(parse_with(&nested(10_000), &[]).is_err());
    let forward = joined(1000, |index| record(&format!("T{index}"), &format!("{{'name':'f','type':'T{}'}}", (index + 1) % 1000)));
    assert!(parse_with(&format!("[{forward}]"), &[]).unwrap_err().0.contains("levels"));
    let name = format!("{}.map", "n".repeat(1000));
    let growing = record(&name, &joined(100, |index| format!("{{'name':'f{index}','type':'map'}}")));
    assert!(parse_with(&growing, &[]).unwrap_err().0.contains("grows"));
}

#[test]
fn damaged_schemas_and_payloads_never_panic() {
    let text = record(
        "a.R",
        "{'name':'u','type':['null','R',{'type':'enum','name':'E','symbols':['A','B'],'default':'A'}],'default':null},/*é*/\
         {'name':'m','type':{'type':'map','values':{'type':'array','items':'double'}},'aliases':['n'],'default':{'k':[1.5]}},\
         {'name':'d','type':{'type':'fixed','name':'b.F','size':2,'logicalType':'decimal','precision':4,'scale':1}},\
         {'name':'t','type':{'type':'long','logicalType':'timestamp-micros'},'doc':'é'}",
    );
    let (original, payload) = (avro(&text), b"\x04\x02\x02\x02k\x02abcdefgh\x00\x00\xff\x01\x80\x01");
    assert!(original.decode(payload, &mut budget()).is_ok());
    let mut state = 1_u64;
    let mut random = |limit: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) as usize % limit
    };
    let mut valid = 0;
    for _ in 0..3000 {
        let (mut words, mut bytes): (Vec<&str>, _) = (text.split('\'').collect(), payload.to_vec());
        let (to, from) = (random(words.len()), random(words.len()));
        words[to] = [words[from], words[from], "", ".", "a.", ".E", "/*", "\\"][random(8)];
        let at = random(bytes.len());
        bytes.splice(at..=at, vec![random(256) as u8; random(4)]);
        let damaged = parse_with(&words.join("'"), &[]).ok();
        for schema in damaged.iter().chain([&original]) {
            assert!(schema.decode(&bytes, &mut Budget::of(2000)).iter().all(|json| Json::parse(json).is_ok()));
        }
        let Some(damaged) = damaged else { continue };
        valid += 1;
        assert_eq!(avro(&damaged.canonical()).canonical(), damaged.canonical());
        assert_eq!(avro(&damaged.normalized()).normalized(), damaged.normalized());
        assert_eq!(damaged.faults(&avro(&damaged.normalized()), Comparison::BACKWARD, &mut budget()), Ok(Vec::new()));
        assert!(damaged.faults(&original, Comparison::FORWARD, &mut budget()).is_ok());
        let _ = damaged.check_defaults(&mut budget());
    }
    assert!(valid > 100, "{valid}");
}
