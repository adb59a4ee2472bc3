//! Tests of parsing, references, patterns, the stored texts and decoding.

use super::pattern::Pattern;
use super::{JsonSchema, uri};
use crate::{Budget, Comparison, DECODED_BYTES_MAX, Format, Invalid, Source};

/// The budget of one request.
pub fn budget() -> Budget {
    Budget::of(5_000_000)
}

/// Turns a test's shorthand into JSON: `'` is a quote, and `@4`, `@2019` and `@2020` are `$schema` members.
pub fn json(text: &str) -> String {
    text.replace("@4", "'$schema':'http://json-schema.org/draft-04/schema#'")
        .replace("@2019", "'$schema':'https://json-schema.org/draft/2019-09/schema'")
        .replace("@2020", "'$schema':'https://json-schema.org/draft/2020-12/schema'")
        .replace('\'', "\"")
}

/// Parses a schema in shorthand.
pub fn parse(text: &str) -> Result<JsonSchema, Invalid> {
    parse_with(text, &[])
}

fn parse_with(text: &str, sources: &[(&str, &str)]) -> Result<JsonSchema, Invalid> {
    let texts: Vec<_> = sources.iter().map(|(name, text)| (*name, json(text))).collect();
    let sources: Vec<_> = texts.iter().map(|(name, text)| Source { name, text }).collect();
    JsonSchema::parse(&json(text), &sources, &mut budget())
}

fn is_null(schema: &JsonSchema) -> bool {
    let null = parse("{'type':'null'}").unwrap();
    [(schema, &null), (&null, schema)]
        .iter()
        .all(|(one, other)| one.faults(other, Comparison::BACKWARD, &mut budget()) == Ok(vec![]))
}

#[test]
fn each_draft_accepts_its_own_forms() {
    for text in [
        "true",
        "false",
        "{'properties':{'size':{'$ref':'#/$defs/size'}},'$defs':{'size':{'type':'string','examples':'XL'}}}",
        "{@2020,'title':1,'description':null,'$comment':['a'],'readOnly':'true','deprecated':'since 2'}",
        "{'x-note':{'type':'nothing'},'default':{'$ref':'nowhere'},'enum':[{'$ref':'nowhere'}]}",
        "{'properties':{'type':{},'$ref':true},'maxLength':2.0}",
        "{@4,'minimum':1,'exclusiveMinimum':true,'$id':5}",
        "{'$schema':'urn:unknown','items':[true],'prefixItems':1}",
        "{@2019,'items':[true],'$recursiveAnchor':true,'additionalItems':{'$recursiveRef':'#'}}",
        "{@2020,'$dynamicAnchor':'node','prefixItems':[{'$dynamicRef':'#node'}]}",
        "{'properties':{'next':{'$ref':'#'},'rules':{'$ref':'http://json-schema.org/draft-07/schema#'}}}",
    ] {
        assert_eq!(parse(text).err(), None, "{text}");
    }
}

#[test]
fn an_invalid_schema_gets_an_error_with_the_place_and_the_value() {
    for (text, wanted) in [
        ("{", "not valid JSON"),
        ("[]", "at # is [], but must be a schema"),
        ("{'type':'nothing'}", "at #/type is \"nothing\""),
        ("{'type':[]}", "#/type"),
        ("{'properties':{'a/b':{'minLength':-1}}}", "#/properties/a~1b/minLength is -1"),
        ("{'definitions':{'a':{'maxItems':1.5}}}", "#/definitions/a/maxItems"),
        ("{'anyOf':[{},3]}", "#/anyOf/1 is 3"),
        ("{'oneOf':[]}", "one or more"),
        ("{'required':true}", "#/required"),
        ("{'multipleOf':0}", "above 0"),
        ("{'exclusiveMinimum':true}", "a number"),
        ("{@4,'exclusiveMinimum':1}", "true or false"),
        ("{@2020,'items':[{}]}", "#/items"),
        ("{@2019,'dependentRequired':{'a':{}}}", "#/dependentRequired"),
        ("{'dependencies':{'a':[1]}}", "#/dependencies"),
        ("{'pattern':'(a'}", "a ( has no )"),
        ("{'patternProperties':{'[z-a]':{}}}", "larger character first"),
        ("{'$ref':'https://example.com/a.json'}", "unknown schema"),
        ("{'not':{'$ref':'#/definitions/a'}}", "points to nothing"),
        ("{'not':{'$ref':'#a'}}", "points to nothing"),
        ("{'allOf':[{}],'not':{'$ref':'#/allOf/00'}}", "points to nothing"),
        ("{'$ref':'#/x','x':{'type':1}}", "in the target of the $ref \"#/x\""),
        ("{'$ref':'#'}", "leads back to itself"),
        ("{@2020,'$defs':{'a':{'$ref':'#/$defs/b','title':''},'b':{'$ref':'#/$defs/a'}}}", "leads back to itself"),
    ] {
        let error = parse(text).expect_err(text).0;
        assert!(error.contains(wanted), "{text}: {error}");
    }
    let error = parse_with("{}", &[("a.json", "{'$ref':'b.json'}")]).unwrap_err().0;
    assert!(error.starts_with("in the reference \"a.json\", the $ref \"b.json\""), "{error}");
}

#[test]
fn a_reference_finds_its_target_in_the_same_document() {
    for text in [
        "{'$ref':'#/definitions/a~1b~01%20%C3%A9','definitions':{'a/b~1 é':NULL}}",
        "{'$ref':'#/parts/1/x','parts':[0,{'x':{'$ref':'#/$defs/a'}}],'$defs':{'a':NULL}}",
        "{'$ref':'#a','definitions':{'x':{'$id':'#a','type':'null'}}}",
        "{@4,'$ref':'#a','definitions':{'x':{'id':'#a','type':'null'}}}",
        "{@2020,'$ref':'#a','$defs':{'x':{'$anchor':'a','type':'null'}}}",
        "{'$id':'urn:a:b','$ref':'urn:a:b#/$defs/a','$defs':{'a':NULL}}",
        "{'$id':'http://h/a/b','$ref':'../c','$defs':{'a':false,'x':{'$id':'/c','$ref':'#/$defs/a','$defs':{'a':NULL}}}}",
        "{'$ref':'#/$defs/x','$defs':{'a':NULL,'x':{'$id':'/x','$ref':'#/$defs/a'}}}",
    ] {
        assert!(is_null(&parse(&text.replace("NULL", "{'type':'null'}")).expect(text)), "{text}");
    }
}

#[test]
fn a_reference_finds_its_target_in_a_source() {
    let null = "{'type':'null'}";
    let nested = "{'$id':'http://h/own','$ref':'#/$defs/a','$defs':{'a':{'$anchor':'it','type':'null'}}}";
    let cases: [(&str, &[(&str, &str)]); 10] = [
        ("{'$ref':'a.json'}", &[("b.json", "false"), ("a.json", null)]),
        ("{'$ref':'./a.json#'}", &[("a.json", null)]),
        ("{'$ref':'../a.json'}", &[("a.json", "false"), ("../a.json", null)]),
        ("{'$id':'http://h/x/m','$ref':'a.json'}", &[("http://h/x/a.json", null)]),
        ("{'$id':'http://h/x/m','$ref':'http://h/x/a.json'}", &[("a.json", null)]),
        ("{'$ref':'a#/$defs/a','$defs':{'a':false}}", &[("a", nested)]),
        ("{'$ref':'http://h/own#it'}", &[("a", nested)]),
        ("{'$id':'http://h/own','$ref':'a','$defs':{'a':false}}", &[("a", nested)]),
        ("{'$ref':'x/a'}", &[("b", null), ("x/a", "{'$ref':'b'}")]),
        ("{'$ref':'a'}", &[("b", null), ("a", "{'$id':'http://h/a','$ref':'http://h/b'}")]),
    ];
    for (text, sources) in cases {
        let schema = parse_with(text, sources).expect(text);
        assert!(is_null(&schema), "{text}");
        assert_eq!(schema.canonical(), json(text));
    }
}

#[test]
fn a_relative_uri_resolves_against_its_base() {
    for (base, relative, wanted) in [
        ("http://h", "a", "http://h/a"),
        ("http://h/a/b?q", "../../../c/./d?r", "http://h/c/d?r"),
        ("http://h/a/b", "//g/c", "http://g/c"),
        ("http://h/a/b/c", "..", "http://h/a/"),
        ("http://h/a", "urn:x:y", "urn:x:y"),
        ("a/b", "../../c", "../c"),
    ] {
        assert_eq!(uri::resolve(base, relative), wanted);
    }
}

#[test]
fn a_pattern_matches_anywhere_in_a_name() {
    for (pattern, name, wanted) in [
        ("b", "abc", Some(true)),
        ("^b", "abc", Some(false)),
        ("^(ab|é)+$", "abéab", Some(true)),
        (r"^[\w-]{2,3}$", "a-b", Some(true)),
        (r"^[\w-]{2,3}$", "a-bc", Some(false)),
        (r"^[^a-c\d]\x41\.?$", "dA", Some(true)),
        (r"^[^a-c\d]", "7", Some(false)),
        ("^(?!x-).*?$", "x-a", Some(false)),
        (r"(?<=a)b\b", "ab c", Some(true)),
        ("^a{b}$", "a{b}", Some(true)),
        ("^(a*)*(a?){4000000000}b", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", Some(false)),
        (r"(a)\1", "aa", None),
        (r"^\p{L}+$", "a", None),
    ] {
        assert_eq!(Pattern::parse(pattern).expect(pattern).finds(name, &mut budget()), Ok(wanted), "{pattern} {name}");
    }
}

#[test]
fn the_canonical_text_keeps_the_order_and_the_normalized_text_sorts() {
    let schema = parse("{ 'type': 'object',\n 'properties': {'b': {'enum': [2, 1.5]}, 'a': true} }").unwrap();
    assert_eq!(schema.canonical(), json("{'type':'object','properties':{'b':{'enum':[2,1.5]},'a':true}}"));
    assert_eq!(schema.normalized(), json("{'properties':{'a':true,'b':{'enum':[2,1.5]}},'type':'object'}"));
}

#[test]
fn decoding_returns_well_formed_json_as_written() {
    let schema = parse("false").unwrap();
    let deep = "[".repeat(100_000) + &"]".repeat(100_000);
    for text in [" { \"a\": 0.10000000000000000000001, \"a\": 1e999 }\n", "123456789012345678901234567890", "\"é\"", &deep] {
        assert_eq!(schema.decode(text.as_bytes(), &mut budget()).as_deref(), Ok(text));
    }
    let huge = vec![b'1'; DECODED_BYTES_MAX + 1];
    for payload in [&b""[..], b"{", b"1 2", b"01", b"[1,]", b"{1:2}", b"NaN", b"\"\xff\"", b"\"\n\"", b"\"\\x\"", &huge] {
        assert!(schema.decode(payload, &mut budget()).is_err(), "{:?}", payload.get(..8).unwrap_or(payload));
    }
}

/// Needs the feature `float_roundtrip` of `serde_json`. Without it, the stored text changes each time it is parsed.
#[test]
fn the_stored_text_keeps_every_digit_of_a_float() {
    let text = json("{'maximum':7836834773340068.0}");
    assert_eq!(parse(&text).unwrap().canonical(), text);
}
