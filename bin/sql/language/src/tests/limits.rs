//! Tests each limit. The deepest expressions fit the 2 MiB of a test's stack, without optimisation.

use super::statements::printed;
use super::{check_all, run};
use crate::limits::*;
use crate::{BigDecimal, Field, SqlType, fit_decimal, parse_decimal, parse_duration};

#[track_caller]
fn check(expression: &str, expected: &str) {
    check_all(&format!("{expression} ⇒ {expected}"), run);
}

#[test]
fn long_statements_and_scripts_are_refused() {
    let statement = |bytes: usize| format!("PRINT '{}';", "x".repeat(bytes - 9));
    assert_eq!(printed(&statement(STATEMENT_BYTES_MAX)).len(), STATEMENT_BYTES_MAX);
    assert!(printed(&statement(STATEMENT_BYTES_MAX + 1)).contains("statement has more than"));
    assert!(printed(&" ".repeat(SCRIPT_BYTES_MAX + 1)).contains("bytes together"));
    assert!(printed(&format!("DEFINE a = 'x'; {}", "DEFINE a = '${a}${a}';".repeat(60))).contains("statement has more than"));
}

#[test]
fn deep_expressions_are_refused() {
    let nested = |open: &str, close: &str, levels| format!("{}qty{}", open.repeat(levels), close.repeat(levels));
    for (open, close) in [("(", ")"), ("ABS(0 + 1 * ", ")"), ("CASE WHEN TRUE THEN ", " END"), ("ARRAY[", "][1]"), ("+ ", "")] {
        check(&nested(open, close, NESTING_MAX), "7");
        check(&nested(open, close, NESTING_MAX + 1), "refused: levels of brackets");
    }
    check(&nested("", " + 0", DEPTH_MAX - 1), "7");
    for (open, close) in [("", " + 0"), ("", "->a"), ("", " IS NULL"), ("NOT ", ""), ("a OR a AND a = a || a + a * f(", ")")] {
        check(&nested(open, close, DEPTH_MAX), "refused: levels of");
    }
    check(&format!("{}TRUE", "qty = 1 OR ".repeat(10 * DEPTH_MAX)), "true");
    assert!(printed(&"EXPLAIN ".repeat(10_000)).starts_with("refused"));
}

#[test]
fn large_types_are_refused() {
    let nested = |levels| format!("{}INT{}", "ARRAY<".repeat(levels), ">".repeat(levels)).parse::<SqlType>();
    assert!(nested(NESTING_MAX).is_ok() && nested(NESTING_MAX + 1).is_err());
    let wide = |count| SqlType::structure(vec![Field::new("A", SqlType::Date); count]).check_size();
    assert!(wide(TYPE_PARTS_MAX).is_ok() && wide(TYPE_PARTS_MAX + 1).is_err());
    check(&format!("{}tags{}", "TRANSFORM(".repeat(40), ", x => STRUCT(a := x, b := x))".repeat(40)), "refused: parts");
    let large = format!("{}tags{}", "TRANSFORM(".repeat(12), ", x => STRUCT(a := x, b := x))".repeat(12));
    let often = "y, ".repeat(EXPRESSION_TYPE_PARTS_MAX / 8000);
    check(&format!("TRANSFORM({large}, y => ARRAY[{often}y] IS NULL)"), "refused: parts together");
}

#[test]
fn large_numbers_are_refused() {
    check(&format!("CAST(1 AS DECIMAL({DECIMAL_DIGITS_MAX}, 0))"), "1");
    check(&format!("CAST(1 AS DECIMAL({DECIMAL_DIGITS_MAX}, 0)) + 1"), "refused: out of range");
    assert!(parse_decimal("1e999999999").is_err() && parse_decimal(&"9".repeat(100_000)).is_err());
    assert!(fit_decimal(&BigDecimal::new(1.into(), i64::MIN), 9, 2).is_err());
    assert_eq!(parse_duration(&format!("{DURATION_MS_MAX} MILLISECONDS")), Ok(DURATION_MS_MAX));
    assert!(parse_duration(&format!("{DURATION_MS_MAX} DAYS")).is_err());
}

#[test]
fn large_results_fail() {
    for expression in [
        "LPAD('', 2000000000, 'x')",
        &format!("TO_JSON_STRING(TRANSFORM(GENERATE_SERIES(1, 9999), n => STRUCT({} := n)))", "a".repeat(9999)),
        "GENERATE_SERIES(0, 9223372036854775807)",
        "REPLACE(LPAD('', 99999, 'x'), 'x', LPAD('', 99999, 'y'))",
        "REGEXP_REPLACE(LPAD('', 99999, 'x'), 'x', LPAD('', 9999, 'y'))",
        "ARRAY_JOIN(GENERATE_SERIES(1, 99999), LPAD('', 99999, 'y'))",
        "REDUCE(GENERATE_SERIES(1, 99), 'x', (s, n) => s + s)",
        "TRANSFORM(GENERATE_SERIES(1, 9999), n => LPAD('', 999999, 'x'))",
    ] {
        check(expression, &format!("fails: more than {VALUE_BYTES_MAX} bytes"));
    }
}

#[test]
fn an_expression_holds_a_bounded_size_of_operands() {
    const LARGE: &str = "LPAD('', 8000000, 'xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx')";
    for (open, close) in [("IFNULL(@, ", ")"), ("@ + SUBSTRING(", ", 1, 1)"), ("CASE @ WHEN ", " THEN 'a' ELSE 'b' END")] {
        let large = |levels| format!("({}'x'{}) IS NULL", open.repeat(levels), close.repeat(levels)).replace('@', LARGE);
        check(&large(3), "false");
        check(&large(5), &format!("fails: more than {OPERANDS_BYTES_MAX} bytes together"));
    }
    check(&format!("{}TRUE", format!("{LARGE} = '' OR ").repeat(5)), "true");
    check(&format!("city IN ({}'Köln')", format!("{LARGE}, ").repeat(5)), "true");
    check("LEN(REDUCE(GENERATE_SERIES(1, 40), LPAD('', 999999, 'x'), (s, n) => s + ''))", "999999");
}

#[test]
fn long_work_fails() {
    let too_long = format!("fails: more than {STEPS_MAX} steps");
    check("FILTER(GENERATE_SERIES(1, 9999), n => LPAD('', 999999, 'x') = '')", &too_long);
    check("LPAD('', 99999, 'x') LIKE RPAD('%', 9999, '_') + 'y'", &too_long);
    let pattern = "-".repeat(PATTERN_BYTES_MAX + 1);
    check(&format!("REGEXP_EXTRACT('{pattern}', city)"), "refused: more than");
    check(&format!("PARSE_DATE(city, '{pattern}')"), "refused: more than");
    check(&format!("PARSE_TIMESTAMP(city, '{}')", "[".repeat(NESTING_MAX + 1)), "refused: levels");
}

#[test]
fn operators_in_a_lambda_count_as_its_steps() {
    let repeated =
        |count, test| format!("TRANSFORM(ARRAY[LPAD('', 999999, 'x')], s => FILTER(GENERATE_SERIES(1, {count}), n => {test}))");
    for (count, test) in [
        (999, "s <> s"),
        (999, "s + s IS NULL"),
        (20, "s LIKE '%y'"),
        (2000, "CAST(REGEXP_EXTRACT('(' + CAST(n AS STRING), '') AS INT) = 1"),
    ] {
        check(&repeated(1, test), "[[]]");
        check(&repeated(count, test), &format!("fails: more than {STEPS_MAX} steps"));
    }
    check(&format!("{0} = {0}", repeated(100, "s <> s")), "true");
    check("TRANSFORM(ARRAY[GENERATE_SERIES(1, 9999)], a => FILTER(a, n => a[n] < 2))", "[[1]]");
}
