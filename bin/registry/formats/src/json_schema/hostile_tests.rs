//! Tests with huge, deep and damaged input. Each must end in a result or an error, on the 2 MiB stack of a test thread.

use super::JsonSchema;
use super::parse_tests::{budget, json, parse};
use crate::{Budget, Comparison, FAULTS_MAX, Fault, Format, Invalid};

fn joined(count: usize, each: impl Fn(usize) -> String) -> String {
    (0..count).map(each).collect::<Vec<_>>().join(",")
}

/// A chain of definitions. `NEXT` in `link` refers to the next one.
fn chain(length: usize, link: &str, last: &str) -> String {
    let links = joined(length, |at| format!("'{at}':{}", link.replace("NEXT", &format!("{{'$ref':'#/$defs/{}'}}", at + 1))));
    format!("{{'$ref':'#/$defs/0','$defs':{{{links},'{length}':{last}}}}}")
}

/// Parses both schemas and compares them, with so many steps in all.
fn compare(writer: &str, reader: &str, steps: u64) -> Result<Vec<Fault>, Invalid> {
    let budget = &mut Budget::of(steps);
    let (writer, reader) = (JsonSchema::parse(&json(writer), &[], budget)?, JsonSchema::parse(&json(reader), &[], budget)?);
    reader.faults(&writer, Comparison::BACKWARD, budget)
}

#[test]
fn two_schemas_with_ten_thousand_fields_need_a_tenth_of_the_budget() {
    let field = |at| format!("'field_{at}':{{'type':'string','maxLength':{at},'description':'{}'}}", "d".repeat(24));
    let required = joined(10_000, |at| format!("'field_{at}'"));
    let text = format!("{{'properties':{{{}}},'required':[{required}]}}", joined(10_000, field));
    assert!(text.len() > 950_000);
    assert_eq!(compare(&text, &text, 500_000), Ok(vec![]));
}

#[test]
fn a_long_union_in_a_new_order_takes_linear_work() {
    let union = |each: fn(usize) -> String| format!("{{'oneOf':[{}]}}", joined(2000, each));
    let old = union(|at| format!("{{'const':{at}}}"));
    assert_eq!(compare(&old, &union(|at| format!("{{'const':{}}}", 1999 - at)), 100_000), Ok(vec![]));
    assert_eq!(compare(&old, &union(|at| format!("{{'const':{at},'title':''}}")), 100_000), Ok(vec![]));
    let error = compare(&old, &union(|at| format!("{{'const':{},'title':''}}", 1999 - at)), 100_000).unwrap_err();
    assert!(error.0.contains("too complex"));
}

#[test]
fn a_chain_of_pure_references_may_be_long() {
    assert_eq!(compare(&chain(5000, "NEXT", "{'type':'null'}"), "{'type':'null'}", 200_000), Ok(vec![]));
    assert!(parse(&chain(5000, "NEXT", "{'$ref':'#/$defs/2500'}")).unwrap_err().0.contains("leads back"));
}

#[test]
fn deep_nesting_ends_in_an_error_before_the_stack_ends() {
    for link in
        ["{'properties':{'a':NEXT}}", "{'items':[NEXT]}", "{'not':NEXT}", "{'anyOf':[NEXT]}", "{'dependencies':{'a':NEXT}}"]
    {
        let (writer, reader) = (chain(300, link, "{}"), chain(300, &link.replace("NEXT", "{'allOf':[NEXT]}"), "{}"));
        for reader in [&writer, &reader] {
            assert!(compare(&writer, reader, 500_000).unwrap_err().0.contains("levels deep"), "{link}");
        }
    }
    let pattern = format!("{{'patternProperties':{{'{}a{}':{{}}}}}}", "(".repeat(32), ")?".repeat(32));
    let link = "{'additionalProperties':NEXT}";
    assert_eq!(compare(&chain(250, link, "{'properties':{'a':{}}}"), &chain(250, link, &pattern), 500_000), Ok(vec![]));
    assert!(parse(&format!("{}true{}", "{'not':".repeat(127), "}".repeat(127))).is_ok());
    assert!(parse(&"{'not':".repeat(100_000)).is_err());
    assert!(parse(&format!("{{'pattern':'{}'}}", "(".repeat(50_000))).is_err());
}

#[test]
fn a_billion_paths_to_one_fault_give_a_short_report() {
    let link = format!("{{'properties':{{'{}':NEXT,'b':NEXT}}}}", "é".repeat(200));
    let (writer, reader) = (chain(100, &link, "{'type':'null'}"), chain(100, &link, "{'type':'string'}"));
    assert_eq!(compare(&writer, &writer, 50_000), Ok(vec![]));
    let faults = compare(&writer, &reader, 50_000).unwrap();
    assert_eq!(faults.len(), FAULTS_MAX);
    assert!(faults.iter().all(|fault| fault.path.len() < 1000));
}

#[test]
fn long_texts_cost_budget_and_stay_out_of_errors() {
    let long = "x".repeat(50_000);
    let ids = format!("{{'$id':'{long}/','allOf':[{}]}}", joined(1000, |at| format!("{{'$id':'{at}'}}")));
    assert!(compare(&ids, "{}", 100_000).unwrap_err().0.contains("too complex"));
    let (name, pattern) = (format!("{{'properties':{{'{long}':{{}}}}}}"), "{'patternProperties':{'(?=.*y)':{}}}");
    assert!(compare(&name, pattern, 100_000).unwrap_err().0.contains("too complex"));
    for text in ["{'type':'LONG'}", "{'$ref':'LONG'}", "{'pattern':'(LONG'}", "{'properties':{'LONG':1}}"] {
        assert!(parse(&text.replace("LONG", &long)).unwrap_err().0.len() < 300, "{text}");
    }
}

#[test]
fn damaged_schemas_and_records_never_panic() {
    let seeds = [
        "{'$id':'http://h/a/b','properties':{'né':{'$ref':'../a/b#/$defs/x%41'},'b':{'multipleOf':0.25}},'$defs':{'xA':{}}}",
        r"{'patternProperties':{'^(?!é)[a-z\\d-]{1,3}(b|\\u0041)*$':{'enum':[1,'a']}},'properties':{'ab':{}},'required':['ab']}",
        "{@2020,'oneOf':[{'type':['array','null'],'prefixItems':[{'$ref':'#'}],'items':false},{'not':{'const':1.5}}]}",
    ];
    let pieces: Vec<char> = r##"{}[]()",:\/#%~.-^$*+?|0129eé"##.chars().collect();
    let mut state = 7_u64;
    let mut below = |limit: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) as usize % limit
    };
    let (originals, mut valid) = (seeds.map(|seed| parse(seed).unwrap()), 0);
    for round in 0..6000 {
        let original = &originals[round % seeds.len()];
        let mut characters: Vec<char> = original.canonical().chars().collect();
        for _ in 0..=below(2) {
            let at = below(characters.len());
            characters.splice(at..at + below(2), (below(3) > 0).then_some(pieces[below(pieces.len())]));
        }
        let text: String = characters.into_iter().collect();
        let is_json = original.decode(text.as_bytes(), &mut budget()).is_ok();
        let _ = original.decode(&text.as_bytes()[..below(text.len())], &mut budget());
        let Ok(schema) = JsonSchema::parse(&text, &[], &mut budget()) else { continue };
        valid += 1;
        assert!(is_json, "{text}");
        assert_eq!(schema.faults(&schema, Comparison::BACKWARD, &mut budget()), Ok(vec![]), "{text}");
        assert!(schema.faults(original, Comparison::BACKWARD, &mut budget()).is_ok(), "{text}");
        assert!(original.faults(&schema, Comparison::FORWARD, &mut budget()).is_ok(), "{text}");
        for stored in [schema.canonical(), schema.normalized()] {
            assert_eq!(JsonSchema::parse(&stored, &[], &mut budget()).unwrap().canonical(), stored);
        }
    }
    assert!(valid > 1000, "{valid}");
}
