//! Checks that the book's page `limits.md` agrees with the constants in the files named `limits.rs`.
//!
//! On that page, an HTML comment after each value names its constant, so that this test can check the value:
//! `100 MiB<!--REQUEST_BYTES_MAX-->`.

use super::{expect, read, sources};
use regex::{Captures, Regex};
use std::collections::BTreeMap;

/// Known constants by name. The unit of a `Duration` is the millisecond.
type Values = BTreeMap<String, i128>;

#[test]
fn the_book_lists_the_limits() {
    let constant = Regex::new(r"(?m)((?:^///[^\n]*\n)+)pub(?:\([a-z]+\))? const ([A-Z0-9_]+): ([^=]+) =([^;]+);").expect("valid");
    let files = [
        "core",
        "net/src",
        "bin/src",
        "bin/system/src",
        "bin/records/src",
        "bin/client/src",
        "bin/shell/src",
        "bin/web/src",
        "bin/tools/src",
        "bin/registry/src",
        "bin/service/src",
        "bin/sql",
        "bin/connect",
        "bin/backup/src",
    ]
    .map(sources)
    .concat();
    let (mut values, mut shown) = (Values::new(), BTreeMap::new());
    for (_, text) in files.iter().filter(|(path, _)| path.ends_with("/limits.rs")) {
        // A constant may name a later one.
        for found in constant.captures_iter(text).chain(constant.captures_iter(text)) {
            values.extend(value(&found[4], &values).map(|value| (found[2].to_owned(), value)));
        }
        for found in constant.captures_iter(text) {
            let (_, [_, name, kind, expression]) = found.extract();
            let amount = value(expression, &values).map(|value| with_unit(name, kind, value));
            let amount = amount.unwrap_or_else(|| format!("`{}`", Vec::from_iter(expression.split_whitespace()).join(" ")));
            shown.entry(name).or_insert(amount);
        }
    }
    let marked = Regex::new(r"[0-9][0-9,]*(?: [A-Za-z]+)?<!--([A-Z0-9_]+)-->").expect("valid");
    let true_value = |found: &Captures<'_>| {
        format!("{}<!--{}-->", shown.get(&found[1]).unwrap_or_else(|| panic!("there is no limit {}", &found[1])), &found[1])
    };
    expect("limits.md", &marked.replace_all(&read("limits.md"), true_value));
}

/// The value of integer arithmetic. `None` for any other expression.
fn value(expression: &str, known: &Values) -> Option<i128> {
    let text = expression.trim();
    for operators in ["+-", "*/"] {
        let mut depth = 0;
        let is_outermost = |(_, sign): &(usize, char)| {
            depth += i32::from(*sign == ')') - i32::from(*sign == '(');
            depth == 0 && operators.contains(*sign)
        };
        if let Some((at, sign)) = text.char_indices().rev().find(is_outermost) {
            let (left, right) = (value(&text[..at], known)?, value(&text[at + 1..], known)?);
            return match sign {
                '+' => left.checked_add(right),
                '-' => left.checked_sub(right),
                '*' => left.checked_mul(right),
                _ => left.checked_div(right),
            };
        }
    }
    let within = |(start, factor): (&str, i128)| Some(value(text.strip_prefix(start)?.strip_suffix(')')?, known)? * factor);
    let nested = [("(", 1), ("Duration::from_millis(", 1), ("Duration::from_secs(", 1000)].into_iter().find_map(within);
    nested.or_else(|| text.replace('_', "").parse().ok()).or_else(|| known.get(text).copied())
}

/// The value in the largest unit that divides it.
fn with_unit(name: &str, kind: &str, value: i128) -> String {
    let has = |word: &str| name.split('_').any(|part| part == word);
    let units: &[(i128, &str)] = if has("BYTES") {
        &[(1 << 30, " GiB"), (1 << 20, " MiB"), (1 << 10, " KiB"), (1, " bytes")]
    } else if has("MS") || kind == "Duration" {
        &[(3_600_000, " h"), (60_000, " min"), (1000, " s"), (1, " ms")]
    } else {
        &[(1, "")]
    };
    let (size, unit) = units.iter().find(|(size, _)| value % size == 0).expect("the last unit is 1");
    let digits: Vec<char> = (value / size).to_string().chars().collect();
    digits.rchunks(3).rev().map(String::from_iter).collect::<Vec<_>>().join(",") + unit
}

#[test]
fn values_are_computed_and_get_their_unit() {
    let known = Values::from([("A_MAX".to_owned(), 10)]);
    assert_eq!(value("(A_MAX - 2 * 3) / 2 - 1 + 1_000", &known), Some(1001));
    assert_eq!(value("Duration::from_secs(2 * 60)", &known), Some(120_000));
    assert_eq!(value("i32::MAX - 1", &known), None);
    assert_eq!(with_unit("A_BYTES_MAX", "usize", 3 << 20), "3 MiB");
    assert_eq!((with_unit("A_MAX", "Duration", 1500), with_unit("ITEMS", "u8", 100)), ("1,500 ms".to_owned(), "100".to_owned()));
}
