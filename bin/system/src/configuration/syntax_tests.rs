//! Seeded property tests of the parsers for properties and JAAS, and examples whose results come from Java 17.

use super::{LoginModule, jaas, java_properties, property};
use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

const LINE_ENDS: &[&str] = &["\n", "\r\n", "\r"];
const PIECES: &[&str] = &[
    "\n",
    "\r",
    " ",
    "\\",
    "\\u",
    "d83d",
    "7",
    "=",
    ":",
    "#",
    "é",
    "😀",
    "\"",
    "'",
    ";",
    "{",
    "}",
    "${",
    "/",
    "*",
    "a",
    "S { M required ",
    "M required ",
    "a=b",
    "; };",
];

/// Any text, with many characters that mean something to a parser.
fn text() -> impl Strategy<Value = String> {
    let piece = prop_oneof![9 => select(PIECES).prop_map(str::to_owned), 1 => any::<char>().prop_map(String::from)];
    vec(piece, 0..24).prop_map(|pieces| pieces.concat())
}

fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n").replace('\r', "\\015"))
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::with_cases(1000) })]

    #[test]
    fn a_written_property_is_read_back(value in text(), end in select(LINE_ENDS), separator in select(&["=", " : ", "\t=\\\n  "][..])) {
        let file = format!("# a \\\n\n {}b=c", property("a", &value).replacen('=', separator, 1));
        prop_assert!(file.is_ascii());
        let (lines, wrong) = java_properties::parse(&file.replace('\n', end));
        prop_assert_eq!((lines.len(), wrong.len()), (2, 0));
        prop_assert_eq!((lines[0].number, lines[0].name.as_str(), &lines[0].value), (3, "a", &value));
    }

    #[test]
    fn line_ends_change_neither_results_nor_errors(text in text(), end in select(LINE_ENDS)) {
        let clean = text.replace('\r', "");
        let saved = clean.replace('\n', end);
        prop_assert_eq!(java_properties::parse(&saved), java_properties::parse(&clean));
        prop_assert_eq!(jaas::parse_file(&saved).err(), jaas::parse_file(&clean).err());
    }

    #[test]
    fn an_error_names_a_line_of_the_text(text in text()) {
        let lines = 1..=java_properties::lines(&text).count();
        let mut errors = java_properties::parse(&text).1.into_iter().chain(jaas::parse_file(&text).err());
        prop_assert!(errors.all(|(line, _)| lines.contains(&line)));
        prop_assert!(LoginModule::parse(&text).is_err() || text.contains(';'));
    }

    #[test]
    fn a_written_module_is_read_back_and_a_cut_file_is_refused(
        options in btree_map("[a-z][a-z_.-]{0,5}", text(), 0..4),
        gap in select(&[" ", "\r\n\t", "/* \" ; */", " // } \"\r"][..]),
        cut in any::<prop::sample::Index>(),
    ) {
        let written: String = options.iter().map(|(name, value)| [name, gap, "=", &quoted(value), gap].concat()).collect();
        let module = format!("a.M{gap}Required{gap}{written};");
        prop_assert_eq!(&LoginModule::parse(&module).expect("legal").options, &options);
        let file = format!("S{gap}{{N optional;{module}}}{gap};");
        let sections = jaas::parse_file(&file).expect("legal");
        prop_assert_eq!(&sections["S"].modules[1].options, &options);
        let start: String = file.chars().take(1 + cut.index(file.chars().count() - 1)).collect();
        prop_assert!(jaas::parse_file(&start).is_err());
    }
}

#[test]
fn properties_have_javas_values() {
    for (text, value) in [
        ("# c\ra=1", "1"),
        ("a=1 \t", "1 \t"),
        ("a = = \\f\\q", "= \x0cq"),
        ("a=\\ud83d\\ude00", "😀"),
        ("a=\\u00\\\n  41", "A"),
        ("a=1\\\n#2\\\n\nb=3", "1#2"),
        ("a=\u{a0}1\\", "\u{a0}1"),
    ] {
        assert_eq!(java_properties::parse_lines(text)[0].value, value, "{text}");
    }
    let wrong = java_properties::parse("a=C:\\users\nb=1\nc=\\u+041\nd=\\u41").1;
    assert_eq!(Vec::from_iter(wrong.iter().map(|(line, _)| *line)), [1, 3, 4]);
}

#[test]
fn a_mistake_in_a_jaas_file_has_its_line() {
    for (text, line, why) in [
        ("title\nS { M required; };", 1, "outside of a section"),
        ("S {\nM required\na=b\n};", 4, "semicolon after the last option"),
        ("S {\nM required a=b;\nc=d;\n};", 3, "one semicolon"),
        ("S { M required;\n}\n\nT { };", 2, "write };"),
        ("S { M required\n#a=b c=d\n; };", 2, "comments with //"),
        ("S { M required\na=b, c=d; };", 2, "comma"),
        ("S { M required\na=\"b\nc=\"d\"; };", 2, "quote"),
        ("S { M required\na=b/\nc=d\n; };", 2, "slash"),
        ("S { };\n/*\n*/ S { };", 3, "twice"),
    ] {
        let error = jaas::parse_file(text).expect_err(text);
        assert!(error.0 == line && error.1.contains(why), "{text}: {error:?}");
    }
}
