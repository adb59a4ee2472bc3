//! Tests operators, conversions and scalar functions.

use super::{check_all, constant, context, run};
use crate::functions::{self, FunctionKind};
use crate::{Columns, TableFunction, Value, bind, bind_as, parse_expression};

#[test]
fn operators_and_casts_give_their_values_and_types() {
    check_all(include_str!("operators.txt"), run);
}

#[test]
fn functions_give_their_values() {
    check_all(include_str!("functions.txt"), run);
}

#[test]
fn patterns_and_doubles_are_those_of_java() {
    check_all(include_str!("java.txt"), run);
}

#[test]
fn an_inserted_value_is_never_rounded_or_shortened() {
    let cases = "DECIMAL(4, 2): 5 ⇒ 5.00
        DECIMAL(4, 2): 5.125 ⇒ refused: does not fit
        DECIMAL(4, 2): 50 * 2 ⇒ refused: does not fit
        INT: 2147483648 ⇒ refused: BIGINT, not INTEGER
        STRING: 5 ⇒ refused: INTEGER, not STRING
        DATE: '2030-13-01' ⇒ refused: not a date
        ARRAY<DATE>: ARRAY[NULL, '2030'] ⇒ [null, 2030-01-01]
        MAP<STRING, INT>: MAP() ⇒ {}
        STRUCT<A INT, B DOUBLE>: STRUCT(b := 1) ⇒ Struct{null, 1.0}
        STRUCT<A INT>: STRUCT(c := 1) ⇒ refused: no field C";
    check_all(cases, |case| {
        let (to, value) = case.split_once(": ").unwrap();
        match bind_as(&parse_expression(value).unwrap(), &to.parse().unwrap(), &mut Columns(&[])) {
            Ok(bound) => bound.evaluate(&[], &mut context()).unwrap().to_string(),
            Err(error) => format!("refused: {error}"),
        }
    });
}

#[test]
fn table_functions_give_their_rows() {
    let cases = "EXPLODE(ARRAY[4, NULL]) ⇒ [4, null]
        EXPLODE(CAST(NULL AS ARRAY<INT>)) ⇒ []
        CUBE_EXPLODE(ARRAY[4, NULL, 5]) ⇒ [[null, null, null], [null, null, 5], [4, null, null], [4, null, 5]]
        CUBE_EXPLODE(GENERATE_SERIES(1, 100)) ⇒ fails: more than";
    check_all(cases, |call| {
        let function = TableFunction::bind(&parse_expression(call).unwrap(), &mut Columns(&[])).unwrap();
        function.evaluate(&[], &mut context()).map_or_else(|why| format!("fails: {why}"), |rows| Value::array(rows).to_string())
    });
}

/// Arguments at the ends of a parameter's range.
fn extremes(type_name: &str) -> &'static [&'static str] {
    match type_name {
        "INT" => &["2", "0", "-2147483648", "2147483647"],
        "BIGINT" => &["2", "-9223372036854775808", "9223372036854775807"],
        "DOUBLE" => &["1E0", "0E0 / 0", "-1E0 / 0", "1.7E308", "5E-324"],
        "NUMBER" => &["-2147483648", "-9223372036854775808", "0.0", "0E0 / 0"],
        "DECIMAL" => &["99.5", "-0.001", "0."],
        "BOOLEAN" => &["TRUE"],
        "UNIT" => &["DAYS"],
        "BYTES" => &["TO_BYTES('ff', 'hex')", "TO_BYTES('', 'hex')"],
        "DATE" => &["FROM_DAYS(-2147483648)", "FROM_DAYS(2147483647)"],
        "TIME" => &["'23:59'"],
        "TIMESTAMP" => &["FROM_UNIXTIME(-9223372036854775808)", "FROM_UNIXTIME(9223372036854775807)"],
        "MAP<K, V>" => &["MAP('a' := 1, NULL := NULL)"],
        _ if type_name.starts_with("ARRAY") => &["ARRAY[1, NULL]", "SLICE(ARRAY[1], 1, 0)"],
        _ => &["'Z'", "''", "'é😀%é'", "'+18'", "'YwyX'", "'$[é'"],
    }
}

#[test]
fn no_function_panics_at_extreme_arguments() {
    let mut evaluated = 0;
    for function in functions::all().into_iter().filter(|function| function.kind() == FunctionKind::Scalar) {
        for signature in function.signatures().into_iter().filter(|signature| signature.parameters.len() <= 4) {
            let lists = signature.parameters.iter().fold(vec![Vec::new()], |lists, parameter| {
                let choices = extremes(parameter.type_name).iter().chain(&["NULL"]);
                choices.flat_map(|choice| lists.iter().map(move |list| [list.as_slice(), &[*choice]].concat())).collect()
            });
            for list in lists.iter().step_by(lists.len() / 100 * 2 + 1) {
                let call = parse_expression(&format!("{}({})", function.name, list.join(", "))).unwrap();
                let value = bind(&call, &mut Columns(&[])).ok().and_then(|bound| bound.evaluate(&[], &mut context()).ok());
                evaluated += usize::from(value.map(|value| value.to_string()).is_some());
            }
        }
    }
    assert!(evaluated > 2000, "{evaluated}");
}

#[test]
fn equal_values_have_equal_hashes() {
    use std::hash::{BuildHasher, RandomState};
    let hasher = RandomState::new();
    for (a, b) in [("1.10", "1.1"), ("0E0 / 0", "-(0E0 / 0)"), ("MAP(1 := 2, 3 := 4)", "MAP(3 := 4, 1 := 2)")] {
        let (a, b) = (constant(a).1, constant(b).1);
        assert_eq!((hasher.hash_one(&a), a), (hasher.hash_one(&b), b));
    }
}

#[test]
fn one_part_of_a_text_is_the_element_of_its_array() {
    for text in ["'/ä//b/'", "'a/b'", "''", "no_text"] {
        for number in -1..7 {
            assert_eq!(run(&format!("SPLIT({text}, '/')[{number}]")), run(&format!("SPLIT({text}, '/')[{number} + 0]")));
        }
    }
}

#[test]
fn results_hold_at_the_edges_of_ranges() {
    let cases = "qty BETWEEN 7 AND 7 ⇒ true
        0E0 / 0 <> 1 ⇒ true
        0E0 / 0 >= 1 ⇒ false
        CAST(-price AS BIGINT) ⇒ -19
        FORMAT_TIMESTAMP('2030-03-31T00:59:59.999', 'HH:mm', 'Europe/Berlin') ⇒ 01:59
        FORMAT_TIMESTAMP('2030-03-31T01:00', 'HH:mm', 'Europe/Berlin') ⇒ 03:00";
    check_all(cases, run);
}

#[test]
fn the_results_of_version_1_stay() {
    super::check_all(include_str!("version_1.txt"), |text| {
        let mut bound = crate::bind(&crate::parse_expression(text).unwrap(), &mut crate::Columns(&[])).unwrap();
        bound.use_version_1();
        bound.evaluate(&[], &mut super::context()).unwrap_or_default().to_text(&bound.sql_type)
    });
}
