//! Tests of the verdicts, paths and descriptions of the comparison.

use super::parse_tests::{budget, parse};
use crate::{Comparison, FAULTS_MAX, Fault, Format};

const LENIENT: Comparison = Comparison { is_lenient: true, ..Comparison::BACKWARD };

fn faults(writer: &str, reader: &str, comparison: Comparison) -> Vec<Fault> {
    let parse = |text: &str| {
        let types = [("STR", "string"), ("INT", "integer"), ("NUM", "number"), ("NULL", "null")];
        let text = types.iter().fold(text.to_owned(), |text, (short, name)| text.replace(short, &format!("{{'type':'{name}'}}")));
        parse(&text.replace("CLOSED", "'additionalProperties':false")).expect(&text)
    };
    parse(reader).faults(&parse(writer), comparison, &mut budget()).unwrap()
}

/// The kinds of the faults, without the ending that many of them share.
fn kinds(writer: &str, reader: &str, comparison: Comparison) -> String {
    let kinds: Vec<_> =
        faults(writer, reader, comparison).iter().map(|one| one.kind.trim_end_matches("_CONTENT_MODEL")).collect();
    kinds.join(" ")
}

/// Each case has an old schema, a new schema, the backward faults and the forward faults.
fn check(cases: &[(&str, &str, &str, &str)]) {
    for &(old, new, backward, forward) in cases {
        assert_eq!(kinds(old, new, Comparison::BACKWARD), backward, "backward: {old} to {new}");
        assert_eq!(kinds(new, old, Comparison::FORWARD), forward, "forward: {old} to {new}");
        assert_eq!(
            kinds(old, old, Comparison::BACKWARD) + &kinds(new, new, Comparison::BACKWARD),
            "",
            "{old} or {new} with itself"
        );
    }
}

#[test]
fn everyday_changes_get_the_verdicts_of_confluent() {
    let old = "{'type':'object','properties':{'id':INT,'tag':{'type':'string','maxLength':8},'mass':NUM,'state':{'enum':['on']}},\
               'required':['id'],CLOSED}";
    for (from, to, backward, forward) in [
        ("'id':INT", "'id':INT,'note':STR", "", "PROPERTY_REMOVED_FROM_CLOSED"),
        ("['id']", "['id','tag']", "REQUIRED_ATTRIBUTE_ADDED", ""),
        ("'mass':NUM,", "", "PROPERTY_REMOVED_FROM_CLOSED", ""),
        ("INT", "NUM", "", "TYPE_NARROWED"),
        (":8", ":9", "", "MAX_LENGTH_DECREASED"),
        ("'on'", "'on','off'", "", "ENUM_ARRAY_NARROWED"),
        ("CLOSED", "'additionalProperties':true", "", "ADDITIONAL_PROPERTIES_REMOVED"),
        ("'string'", "['string','null']", "", "TYPE_CHANGED"),
        ("NUM", "{'type':'number','multipleOf':2}", "MULTIPLE_OF_ADDED", ""),
        ("'type':'object'", "'type':'object','title':'Part','$id':'urn:part'", "", ""),
    ] {
        check(&[(old, &old.replace(from, to), backward, forward)]);
    }
}

#[test]
fn a_reader_may_only_widen_scalars() {
    check(&[
        ("STR", "INT", "TYPE_CHANGED", "TYPE_CHANGED"),
        ("STR", "{}", "", "TYPE_CHANGED"),
        ("false", "NULL", "", "TYPE_CHANGED"),
        ("STR", "{'type':'string','minLength':1,'pattern':'a'}", "MIN_LENGTH_ADDED PATTERN_ADDED", ""),
        ("{'pattern':'a'}", "{'pattern':'b'}", "PATTERN_CHANGED", "PATTERN_CHANGED"),
        ("{'minimum':1,'maximum':5}", "{'minimum':1.5,'maximum':5.5}", "MINIMUM_INCREASED", "MAXIMUM_DECREASED"),
        ("{'exclusiveMaximum':9007199254740993}", "{'exclusiveMaximum':9007199254740992}", "EXCLUSIVE_MAXIMUM_DECREASED", ""),
        ("{'multipleOf':0.3}", "{'multipleOf':0.1}", "", "MULTIPLE_OF_EXPANDED"),
        ("{'multipleOf':100}", "{'multipleOf':0.25}", "", "MULTIPLE_OF_EXPANDED"),
        ("{'multipleOf':10}", "{'multipleOf':4}", "MULTIPLE_OF_CHANGED", "MULTIPLE_OF_CHANGED"),
        ("{'multipleOf':1e300}", "{'multipleOf':1e-300}", "", "MULTIPLE_OF_EXPANDED"),
        ("{'enum':[1,{'a':1,'b':2}]}", "{'enum':[{'b':2.0,'a':1},1.0]}", "", ""),
        ("{'enum':[1]}", "{'enum':['1']}", "ENUM_ARRAY_CHANGED", "ENUM_ARRAY_CHANGED"),
        ("{'const':1}", "{'const':2}", "ENUM_ARRAY_CHANGED", "ENUM_ARRAY_CHANGED"),
        ("{'not':NUM}", "{'title':'','definitions':{'a':STR},'not':INT}", "", "NOT_TYPE_EXTENDED"),
    ]);
}

#[test]
fn the_content_model_decides_about_added_and_removed_properties() {
    let (added, removed) = ("PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN", "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN");
    let (added, removed) = (format!("{added} TYPE_NARROWED"), format!("{removed} TYPE_NARROWED"));
    let closed = "PROPERTY_REMOVED_FROM_CLOSED";
    check(&[
        ("{'type':'object'}", "{'properties':{'a':STR}}", "OPTIONAL_PROPERTY_ADDED_TO_OPEN", ""),
        ("{'type':'object'}", "{'properties':{'a':STR},'required':['a']}", "REQUIRED_PROPERTY_ADDED_TO_OPEN", ""),
        ("{'type':'object'}", "{'properties':{'a':{}}}", "", ""),
        ("{CLOSED}", "{'properties':{'a':STR},'required':['a'],CLOSED}", "REQUIRED_PROPERTY_ADDED_TO_UNOPEN", closed),
        ("{CLOSED}", "{'properties':{'a':{'default':1}},'required':['a'],CLOSED}", "", closed),
        ("{CLOSED}", "{'properties':{'a':false},CLOSED}", "", ""),
        ("{@2020,'unevaluatedProperties':false}", "{@2020,'properties':{'a':STR},'unevaluatedProperties':false}", "", closed),
        ("{'additionalProperties':NUM}", "{'properties':{'a':INT},'additionalProperties':NUM}", &added, ""),
        ("{'patternProperties':{'^n':INT}}", "{'properties':{'n1':NUM},'patternProperties':{'^n':INT}}", "", &removed),
        ("{'patternProperties':{'^n':INT}}", "{'properties':{'m':STR},'patternProperties':{'^n':INT}}", "", closed),
        ("{'patternProperties':{'(?i)N':NUM},CLOSED}", "{'properties':{'n':INT},CLOSED}", &added, closed),
        ("{'type':'object'}", "{'additionalProperties':STR}", "ADDITIONAL_PROPERTIES_NARROWED", ""),
        ("{'additionalProperties':INT}", "{'additionalProperties':NUM}", "", "TYPE_NARROWED"),
        ("{'minProperties':1}", "{'maxProperties':3}", "MAX_PROPERTIES_ADDED", "MIN_PROPERTIES_ADDED"),
        ("{'dependencies':{'a':['b']}}", "{@2019,'dependentRequired':{'a':['b','c']}}", "DEPENDENCY_ARRAY_EXTENDED", ""),
        ("{'dependencies':{'a':['b']}}", "{'dependencies':{'a':{}}}", "DEPENDENCY_SCHEMA_ADDED", "DEPENDENCY_ARRAY_ADDED"),
        (
            "{'dependencies':{'a':{'minProperties':2}}}",
            "{@2019,'dependentSchemas':{'a':{'minProperties':3}}}",
            "MIN_PROPERTIES_INCREASED",
            "",
        ),
    ]);
}

#[test]
fn the_lenient_policy_allows_optional_properties_to_come_and_go() {
    for (old, new, wanted) in [
        ("{'type':'object'}", "{'properties':{'a':STR}}", ""),
        ("{'type':'object'}", "{'properties':{'a':{'type':'string','default':''}},'required':['a']}", ""),
        ("{'type':'object'}", "{'properties':{'a':STR},'required':['a']}", "REQUIRED_PROPERTY_ADDED_TO_OPEN"),
        ("{'properties':{'a':STR}}", "{CLOSED}", ""),
        ("{'oneOf':[NULL,{'type':'object'}]}", "{'oneOf':[NULL,{'properties':{'a':STR}}]}", ""),
        ("{'properties':{'a':STR}}", "{'properties':{'a':INT}}", "TYPE_CHANGED"),
        ("{'items':[STR]}", "{'items':[STR,STR]}", "ITEM_ADDED_TO_OPEN"),
    ] {
        assert_eq!(kinds(old, new, LENIENT), wanted, "{old} to {new}");
        assert_ne!(kinds(old, new, Comparison::BACKWARD), "", "{old} to {new}");
    }
}

#[test]
fn arrays_and_tuples_compare_alike_in_all_drafts() {
    let not_covered = "ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN TYPE_NARROWED";
    check(&[
        (
            "{'type':'array'}",
            "{'items':STR,'uniqueItems':true,'maxItems':3}",
            "SCHEMA_ADDED MAX_ITEMS_ADDED UNIQUE_ITEMS_ADDED",
            "",
        ),
        ("{'items':INT}", "{@2020,'items':NUM}", "", "TYPE_NARROWED"),
        ("{@2019,'minContains':1}", "{@2019,'minContains':2}", "MIN_CONTAINS_INCREASED", ""),
        ("{'items':[INT]}", "{@2020,'prefixItems':[INT,STR]}", "ITEM_ADDED_TO_OPEN", ""),
        (
            "{'items':[INT],'additionalItems':false}",
            "{@2020,'prefixItems':[INT,STR],'items':false}",
            "",
            "ITEM_REMOVED_FROM_CLOSED",
        ),
        ("{'items':[STR],'additionalItems':INT}", "{@2020,'prefixItems':[STR,NUM],'unevaluatedItems':INT}", "", not_covered),
        ("{'items':[STR]}", "{'items':[STR],'additionalItems':false}", "ADDITIONAL_ITEMS_REMOVED", ""),
        ("{'items':[STR]}", "{'items':[STR],'additionalItems':STR}", "ADDITIONAL_ITEMS_NARROWED", ""),
    ]);
}

#[test]
fn each_member_of_a_combination_needs_a_partner() {
    let members = "COMBINED_TYPE_SUBSCHEMAS_CHANGED";
    let (value, length) = (format!("{members} ENUM_ARRAY_NARROWED"), format!("{members} MAX_LENGTH_DECREASED"));
    check(&[
        ("{'oneOf':[STR,INT,STR]}", "{'oneOf':[INT,STR]}", "", ""),
        ("{'type':['string','null']}", "{'anyOf':[NULL,INT,STR]}", "", "SUM_TYPE_NARROWED"),
        ("{'oneOf':[STR,INT]}", "{'anyOf':[STR,INT]}", "", "COMBINED_TYPE_CHANGED"),
        ("{'oneOf':[STR,INT]}", "{'oneOf':[STR,NULL]}", members, members),
        ("{'allOf':[{'minimum':1},INT]}", "{'allOf':[INT]}", "", "PRODUCT_TYPE_EXTENDED"),
        ("{'allOf':[STR]}", "STR", "", ""),
        ("{'type':'string','enum':['a']}", "STR", "", "TYPE_CHANGED"),
        ("{'type':'string','enum':['a']}", "{'type':'string','enum':['a','b']}", "", &value),
        // The member with 1 first takes the member with 5, and must then give it up.
        ("{'anyOf':[{'maxLength':1},{'maxLength':4}]}", "{'anyOf':[{'maxLength':5},{'maxLength':2}]}", "", &length),
        ("{'$ref':'#/$defs/a','minimum':1,'$defs':{'a':INT}}", "INT", "", ""),
        ("{@2019,'$ref':'#/$defs/a','minimum':1,'$defs':{'a':INT}}", "INT", "", "TYPE_CHANGED"),
    ]);
}

#[test]
fn recursive_schemas_compare_to_any_depth() {
    let list = "{'properties':{'next':{'$ref':'#'},'value':INT}}";
    let unrolled = "{'properties':{'next':{'properties':{'next':{'$ref':'#'},'value':NUM}},'value':INT}}";
    check(&[(list, unrolled, "", "TYPE_NARROWED")]);
}

#[test]
fn a_success_does_not_outlive_the_assumption_that_it_needed() {
    // The pair of `b` succeeds while the pair of `a` is open. Then `a` fails, and `first` falls back to its other alternative.
    let schema = |first: &str, value: &str| {
        format!(
            "{{'properties':{{'first':{first},'second':{{'$ref':'#/$defs/b'}}}},'$defs':{{\
             'a':{{'properties':{{'b':{{'$ref':'#/$defs/b'}},'value':{value}}}}},'b':{{'items':{{'$ref':'#/$defs/a'}}}}}}}}"
        )
    };
    let found = faults(&schema("{'$ref':'#/$defs/a'}", "STR"), &schema("{'anyOf':[{'$ref':'#/$defs/a'},{}]}", "INT"), LENIENT);
    assert_eq!(found.iter().map(|fault| &fault.path).collect::<Vec<_>>(), ["#/properties/second/items/properties/value"]);
}

#[test]
fn the_comparison_accepts_the_unsafe_changes_that_confluent_accepts() {
    check(&[
        ("STR", "{'type':'string','format':'uuid'}", "", ""),
        ("{'type':'object'}", "{'required':['a'],'propertyNames':false,'patternProperties':{'':false}}", "", ""),
        ("{'if':STR,'then':true}", "{'if':STR,'then':false}", "", ""),
        ("{'type':'string','connect.type':'bytes'}", "{'type':'number','connect.type':'bytes'}", "", ""),
    ]);
}

#[test]
fn every_fault_has_its_own_path() {
    let schema = |kind: &str, more: &str| {
        format!(
            "{{'properties':{{'a/b':{{'$ref':'#/x'}},'c':{{'oneOf':[NULL,{{'$ref':'#/x'}}]}}}},'x':{{'items':[{kind}]}}{more}}}"
        )
    };
    let found = faults(&schema("STR", ""), &schema("INT", ",'required':['c']"), Comparison::BACKWARD);
    let paths: Vec<_> = found.iter().map(|fault| &fault.path).collect();
    assert_eq!(paths, ["#/properties/a~1b/items/0", "#/required/c", "#/properties/c", "#/properties/c/oneOf/1/items/0"]);
    assert_eq!(faults("STR", "INT", Comparison::BACKWARD)[0].path, "#/");
    let tuple = |kind: &str| format!("{{'items':[{}]}}", vec![kind; 80].join(","));
    assert_eq!(faults(&tuple("STR"), &tuple("INT"), Comparison::BACKWARD).len(), FAULTS_MAX);
}

#[test]
fn the_description_explains_the_open_content_model_in_both_directions() {
    let (without, with) = ("{'type':'object'}", "{'properties':{'note':STR}}");
    for (comparison, wanted) in [
        (Comparison::BACKWARD, ["new schema adds the property \"note\"", "old records may", "\"additionalProperties\": false"]),
        (Comparison::FORWARD, ["new schema removes the property \"note\"", "new records may", "LENIENT"]),
    ] {
        let description = &faults(without, with, comparison)[0].description;
        assert!(wanted.iter().all(|part| description.contains(part)), "{description}");
    }
}
