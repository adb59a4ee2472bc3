//! Tests of compatibility. The schemas here use `'` in place of `"`.

use super::parse_tests::{avro, budget, record};
use crate::{Comparison, FAULTS_MAX, Format};

/// Each fault as its kind and path.
fn faults(reader: &str, writer: &str) -> String {
    let faults = avro(reader).faults(&avro(writer), Comparison::BACKWARD, &mut budget()).unwrap();
    let faults: Vec<String> = faults.iter().map(|fault| format!("{} {}", fault.kind, fault.path)).collect();
    faults.join(", ").replace("READER_FIELD_MISSING_DEFAULT_VALUE", "NO_DEFAULT")
}

#[test]
fn common_changes_get_the_right_faults_in_both_directions() {
    let old = record(
        "Base",
        "{'name':'name','type':'string'},{'name':'code','type':'int'},{'name':'tag','type':['null','string'],'default':null},\
         {'name':'level','type':{'type':'enum','name':'Level','symbols':['LOW','HIGH']}},\
         {'name':'ids','type':{'type':'array','items':{'type':'map','values':{'type':'fixed','name':'Id','size':4}}}}",
    );
    let name = "{'name':'name','type':'string'},";
    let cases = [
        ("'fields':[", "'fields':[{'name':'more','type':'int','default':0},", "", ""),
        ("'fields':[", "'fields':[{'name':'more','type':'int'},", "NO_DEFAULT /more", ""),
        (name, "", "", "NO_DEFAULT /name"),
        (name, "{'name':'a','type':'int'},{'name':'b','type':'int'},", "NO_DEFAULT /a, NO_DEFAULT /b", "NO_DEFAULT /name"),
        ("'int'", "'long'", "", "TYPE_MISMATCH /code"),
        ("'int'", "['null','int']", "", "TYPE_MISMATCH /code"),
        ("'int'", "{'type':'int','logicalType':'date'}", "", ""),
        ("'string'", "'bytes'", "", ""),
        ("'code'", "'number','aliases':['code']", "", "NO_DEFAULT /code"),
        ("'code'", "'code','aliases':['code']", "", ""),
        ("'code'", "'code','aliases':['name']", "NAME_MISMATCH /code", ""),
        ("'HIGH'", "'HIGH','TOP'", "", "MISSING_ENUM_SYMBOLS /level"),
        (",'HIGH']", "],'default':'LOW'", "", ""),
        ("'string']", "'string','long']", "", "MISSING_UNION_BRANCH /tag"),
        ("'Base'", "'Other'", "NAME_MISMATCH /", "NAME_MISMATCH /"),
        ("'Base'", "'Other','aliases':['Base']", "", "NAME_MISMATCH /"),
        ("'Base'", "'moved.Base'", "", ""),
        ("4", "8", "FIXED_SIZE_MISMATCH /ids[]{}", "FIXED_SIZE_MISMATCH /ids[]{}"),
        ("'fixed'", "'enum','symbols':[]", "TYPE_MISMATCH /ids[]{}", "TYPE_MISMATCH /ids[]{}"),
    ];
    for (from, to, backward, forward) in cases {
        let new = old.replacen(from, to, 1);
        assert_ne!(new, old);
        assert_eq!((faults(&new, &old).as_str(), faults(&old, &new).as_str()), (backward, forward), "{to}");
    }
}

#[test]
fn a_reader_accepts_only_the_promotions_of_the_specification() {
    let all = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"];
    let promotions =
        ["int long", "int float", "int double", "long float", "long double", "float double", "bytes string", "string bytes"];
    for (writer, reader) in all.iter().flat_map(|writer| all.iter().map(move |reader| (writer, reader))) {
        let can_read = writer == reader || promotions.contains(&format!("{writer} {reader}").as_str());
        assert_eq!(faults(&format!("'{reader}'"), &format!("'{writer}'")).is_empty(), can_read);
        assert_eq!(faults(&format!("['{reader}']"), &format!("'{writer}'")).is_empty(), can_read);
    }
}

#[test]
fn a_union_tries_every_matching_branch_and_explains_a_failure() {
    let value = |name, of| record(name, &format!("{{'name':'v','type':'{of}'}}"));
    let reader = format!("['null',{},{}]", value("a.V", "int"), value("b.V", "string"));
    assert_eq!(faults(&reader, &value("a.V", "string")), "");
    assert_eq!(faults(&reader, &value("a.V", "long")), "MISSING_UNION_BRANCH /, TYPE_MISMATCH /v");
    assert_eq!(faults(&reader, &value("a.W", "int")), "MISSING_UNION_BRANCH /");
    assert_eq!(faults(&reader.replace("'b.V'", "'b.V','aliases':['a.W']"), &value("a.W", "string")), "");
    let list = |of| format!("['null',{{'type':'array','items':'{of}'}}]");
    assert_eq!(faults(&list("int"), &list("long")), "MISSING_UNION_BRANCH /, TYPE_MISMATCH /[]");
}

#[test]
fn a_failure_spreads_through_recursive_types() {
    let node = |of| record("Node", &format!("{{'name':'next','type':['null','Node']}},{{'name':'v','type':'{of}'}}"));
    assert_eq!(faults(&node("long"), &node("int")), "");
    assert!(faults(&node("int"), &node("long")).contains("TYPE_MISMATCH"));
    // The branch b.A can read the field x. The field y still needs a.A, through B.
    let inner = record("B", "{'name':'back','type':'a.A'}");
    let cycle = |of| record("a.A", &format!("{{'name':'b','type':{inner}}},{{'name':'v','type':'{of}'}}"));
    let root = |x: String| record("R", &format!("{{'name':'x','type':{x}}},{{'name':'y','type':'a.B'}}"));
    assert_eq!(
        faults(&root(format!("[{},{}]", cycle("int"), record("b.A", ""))), &root(cycle("long"))),
        "TYPE_MISMATCH /y/back/v"
    );
}

#[test]
fn a_description_names_the_schemas_and_a_repair_for_the_direction() {
    let (with, without) = (avro(&record("R", "{'name':'a','type':'int'}")), avro(&record("R", "")));
    let describe = |comparison| with.faults(&without, comparison, &mut budget()).unwrap().remove(0).description;
    let expected = "The field \"a\" has no default in the new schema and is missing in the old schema. Give the field a default.";
    assert_eq!(describe(Comparison::BACKWARD), expected);
    assert!(describe(Comparison::FORWARD).contains("in the old schema and is missing in the new schema. Keep the field"));
}

#[test]
fn the_number_of_faults_has_a_limit() {
    let fields: Vec<String> = (0..200).map(|index| format!("{{'name':'f{index}','type':'int'}}")).collect();
    assert_eq!(faults(&record("R", &fields.join(",")), &record("R", "")).split(", ").count(), FAULTS_MAX);
}
