//! Tests which records a filter matches, the error messages for wrong filters, and the limits of filters.

use super::*;
use ottla_core::record::{BatchBuilder, BatchHeader, Draft, Records};

const ORDER: &str = r#"{"id": 18446744073709551615, "total": 120.5, "n": 3, "name": "Zo\u00eb", "none": null, "a\"b": 1,
    "items": [{"sku": "a", "count": 1}, {"sku": "b", "count": 4}], "at": "2026-01-31T18:30:00Z"}"#;

/// All of these hold for [`ORDER`].
const TRUE: &[&str] = &[
    r#"value.total > 100 && headers.source == "web""#,
    "value.id == 18446744073709551615u && value.id != 18446744073709551614",
    "value.n == 3.0 && value.n * 1.5 == 4.5 && 7 / 2 == 3 && -7 % 2 == -1 && 1 + 2 * 3 == 7 && 10 - 2 - 3 == 5 && 0x10 == 1.6e1",
    r#"value.name == "Zoë" && size(value.name) == 3 && size(bytes(value.name)) == 4 && value['a"b'] == 1"#,
    "value.none == null && has(value.none) && !has(value.other) && 'total' in value && !('x' in headers) && headers.empty == null",
    "value.items[1].sku in ['b', 'c'] && value.items.size() == 2 && value.items[0] == {'count': 1, 'sku': 'a'}",
    "value.items.exists(i, i.count > 3) && !value.items.all(i, i.count > 3) && value.items.exists_one(i, i.sku == 'a')",
    "value.items.filter(i, i.count > 1).map(i, i.sku) == ['b'] && [1, 2].map(x, x > 1, x * 2) + [5] == [4, 5]",
    "[[1], [2]].all(x, x.all(x, x > 0)) && headers.exists(name, name.startsWith('sou')) && {1: 'a'}[1] == 'a'",
    "[1] != [1, 2] && {'a': 1} != {'a': 1, 'b': 2} && {'a': 1, 'b': 2} != {'a': 1} && 1 != '1' && null != false",
    r#"key == "k-17" && key.matches(r"^k-\d+$") && matches(key, '(?i)K') && key.endsWith('17') && value.name.matches('^Zo.$')"#,
    r#"value_text.contains("sku") && key.upperAscii() == 'K' + '-17' && key == b"\x6b-17" && '\101\n' == """A\u000a""""#,
    "partition == 2 && offset >= 40 && (offset < 0 ? false : true) // a remark",
    "timestamp == timestamp(value.at) + duration('1m30s') && timestamp - timestamp(value.at) > -duration('1.5h')",
    "int('12') == 12 && int(value.total) == 120 && double('1.5') == 1.5 && string(3) + string(0.5) + string(2.0) == '30.52'",
    "string(timestamp) == '2026-01-31T18:31:30Z' && timestamp(int(timestamp)) == timestamp && string(duration('90s')) == '90s'",
    "value.other > 1 || true",
    "!(value.other > 1 && false)",
    "[0, 1].exists(x, 1 / x == 1)",
];

fn judge(text: &str, value: &[u8]) -> Result<bool, String> {
    let headers: [(&[u8], Option<&[u8]>); 3] = [(b"source", Some(b"app")), (b"empty", None), (b"source", Some(b"web"))];
    let mut builder = BatchBuilder::new();
    builder.add(&Draft { headers: &headers, ..Draft::default() });
    let batch = builder.build();
    let headers = Records::new(&batch[BatchHeader::SIZE..], 1).flatten().next().expect("one record").headers;
    let subject =
        Subject { key: Some(b"k-17"), value: Some(value), headers, partition: 2, offset: 40, timestamp: 1_769_884_290_000 };
    let filter = Filter::parse(text)?;
    filter.judge(&subject).0.map_err(|fault| filter.explain(fault))
}

fn fails(text: &str, value: &str, expected: &str) {
    let said = judge(text, value.as_bytes()).expect_err(text);
    assert!(said.contains(expected), "{text}: {said}");
}

#[test]
fn expressions_mean_the_same_as_in_cel() {
    for text in TRUE {
        assert_eq!(judge(text, ORDER.as_bytes()), Ok(true), "{text}");
        assert_eq!(judge(&format!("!({text}\n)"), ORDER.as_bytes()), Ok(false), "{text}");
    }
    assert_eq!(judge("value.startsWith('[INFO]')", b"[INFO] started"), Ok(true));
    assert_eq!(judge("value.a == 1", b"\0\0\0\0\x07 {\"a\":1}"), Ok(true));
}

#[test]
fn errors_name_their_place() {
    for (text, expected) in [
        ("value.total = 1", "character 13: write =="),
        ("'é' == web", "character 8: there is no variable web; write value.web for a field"),
        ("(1 > 2", "character 7: expected \")\""),
        ("key.beginsWith('a')", "character 5: there is no function beginsWith"),
        ("key == 'a", "character 8: this string has no closing quote"),
        ("key.matches('(')", "character 13: this regular expression is invalid"),
        ("key == 'a' and true", "character 12: expected an operator"),
        ("true && value.totl > 1", "character 15: the record has no such field"),
        ("value.name > 1", "character 12: these two values have no order"),
        ("value.total", "character 1: this is neither true nor false"),
        ("1 / 0 == 1 || false", "character 3: the result overflows, or this divides by zero"),
        ("value.id * value.id > 0", "overflows"),
        ("timestamp('999999999-01-01T00:00:00Z') > timestamp", "can't be converted"),
    ] {
        fails(text, ORDER, expected);
    }
}

#[test]
fn hostile_expressions_end_at_a_bound() {
    for (open, close) in [("(", ")"), ("[", "]"), ("!", ""), ("-", ""), ("size(", ")"), ("true?1:", ""), ("key[", "]")] {
        fails(&format!("{}1{}", open.repeat(500), close.repeat(500)), ORDER, "more than 16 levels");
    }
    assert_eq!(judge(&format!("{}true{}", "(".repeat(LEVELS_MAX), ")".repeat(LEVELS_MAX)), b""), Ok(true));
    assert_eq!(judge(&format!("{}1 == 2001", "1+".repeat(2000)), b""), Ok(true));
    fails(&" ".repeat(TEXT_BYTES_MAX + 1), ORDER, "the limit is 4096");
    fails("key.matches('((a{99}){99}){99}')", ORDER, "too large");
    fails(&format!("key.matches('{}a{}')", "(".repeat(1000), ")".repeat(1000)), ORDER, "invalid");
    fails(&["key.matches('a')"; 9].join("||"), ORDER, "more than 8 regular expressions");
    fails(&format!("[1]{} == []", ".map(x,[x])".repeat(300)), ORDER, "too many levels");
    let large = format!("{{{}\"a\":\"{}\"}}", " ".repeat(1 << 20), "x".repeat(1 << 20));
    for (text, value) in [
        (format!("{}true{} || true", "[1,2,3,4,5,6,7,8].all(x,".repeat(14), ")".repeat(14)), ORDER),
        (format!("['ab']{} == []", ".map(x,x+x)".repeat(60)), ORDER),
        (format!("[[1]]{} == []", ".map(x,x+x)".repeat(60)), ORDER),
        (format!("[1]{}.all(x, x == x)", ".map(x,[x,x,x])".repeat(30)), ORDER),
        (["has(value.b)"; 100].join("||"), &large),
        ("value.a.matches('x{500}y')".to_owned(), &large),
    ] {
        fails(&text, value, "more than 1000000 steps");
    }
    let deep = |levels| format!("{}1{}", "{\"a\":".repeat(levels), "}".repeat(levels));
    assert_eq!(judge("value == value", deep(64).as_bytes()), Ok(true));
    fails("value.a == 1", &deep(100_000), "too deep");
}

#[test]
fn the_groups_of_a_pattern_have_a_bound() {
    let filter = |group: &str, count| format!("key.matches('k{}')", group.repeat(count));
    assert_eq!([filter("(x?)", 16), filter("(?:x?)", 99)].map(|text| judge(&text, b"")), [Ok(true), Ok(true)]);
    fails(&filter("()", 600), ORDER, "more than 16 groups");
}

#[test]
fn each_copy_of_a_string_is_paid() {
    let (plain, escaped) = ("x".repeat(1 << 20), format!(r#"{{"a":"\n{}"}}"#, "x".repeat(1 << 20)));
    for (copy, value) in [("value.lowerAscii()", &plain), ("value + 'x'", &plain), ("value.a", &escaped)] {
        fails(&format!("[1, 2, 3, 4, 5].map(x, {copy}) == []"), value, "more than 1000000 steps");
    }
}

#[test]
fn comparisons_are_right_at_their_borders() {
    for (sign, expected) in [("<", "100"), ("<=", "110"), (">", "001"), (">=", "011")] {
        let results = [41, 40, 39].map(|other| if judge(&format!("offset {sign} {other}"), b"") == Ok(true) { "1" } else { "0" });
        assert_eq!(results.concat(), expected, "{sign}");
    }
}

#[test]
fn mutated_expressions_and_values_never_panic() {
    const EXTREMES: [&str; 8] =
        ["170141183460469231731687303715884105727", "9223372036854775", "1e999", "-", "'\\U0010ffff'", "é", "\\", "99999999999"];
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    let mut below = move |bound: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) as usize % bound
    };
    let mut evaluated = 0;
    for round in 0..30_000 {
        let mut texts = [TRUE[below(TRUE.len())].as_bytes().to_vec(), ORDER.as_bytes().to_vec()];
        for _ in 0..=below(2) {
            let (text, donor) = (&mut texts[round % 2], TRUE[below(TRUE.len())].as_bytes());
            let (at, from) = (below(text.len()), below(donor.len()));
            let piece = match below(3) {
                0 => EXTREMES[below(EXTREMES.len())].as_bytes(),
                1 => &donor[from..donor.len().min(from + below(12))],
                _ => &[below(256) as u8],
            };
            text.splice(at..text.len().min(at + below(4)), piece.iter().copied());
        }
        evaluated += usize::from(judge(&String::from_utf8_lossy(&texts[0]), &texts[1]).is_ok());
    }
    assert!(evaluated > 5000, "only {evaluated} mutations had a result");
}
