//! Tests of parsing, printing and the check of defaults. The schemas here use `'` in place of `"`.

use super::Avro;
use crate::{Budget, Format, Invalid, Source};

/// The budget of one request.
pub fn budget() -> Budget {
    Budget::of(5_000_000)
}

/// Parses `text` with these sources.
pub fn parse_with(text: &str, sources: &[&str]) -> Result<Avro, Invalid> {
    let texts: Vec<String> = sources.iter().map(|text| text.replace('\'', "\"")).collect();
    let sources: Vec<Source<'_>> = texts.iter().map(|text| Source { name: "other", text }).collect();
    Avro::parse(&text.replace('\'', "\""), &sources, &mut budget())
}

/// Parses a valid schema.
pub fn avro(text: &str) -> Avro {
    parse_with(text, &[]).unwrap_or_else(|reason| panic!("{text:.300}: {reason}"))
}

/// The text of a record.
pub fn record(name: &str, fields: &str) -> String {
    format!("{{'type':'record','name':'{name}','fields':[{fields}]}}")
}

#[test]
fn the_canonical_text_has_the_form_of_java() {
    let cases = [
        ("{'type':'string'}", "'string'"),
        ("/* é */ {'type':'int', // a 'note'\n 'x':'a\\'//b'} // end", "{'type':'int','x':'a\\'//b'}"),
        ("{'z':1,'a':[2.50,null],'doc':'lost','type':'long'}", "{'type':'long','z':1,'a':[2.5,null]}"),
        (
            "{'p':1,'items':{'values':[],'type':'map'},'type':'array'}",
            "{'type':'array','items':{'type':'map','values':[]},'p':1}",
        ),
        (
            "{'aliases':['a.G','b.H','G','.I'],'p':1,'size':2,'doc':'d','namespace':'x','name':'a.F','type':'fixed'}",
            "{'type':'fixed','name':'F','namespace':'a','doc':'d','size':2,'p':1,'aliases':['G','b.H','.I']}",
        ),
        (
            "{'p':1,'default':'B','symbols':['B','Ä'],'name':'my-db.E','type':'enum'}",
            "{'type':'enum','name':'E','namespace':'my-db','symbols':['B','Ä'],'default':'B','p':1}",
        ),
        (
            "{'type':'error','name':'R','fields':[{'p':1,'aliases':['b'],'order':'IGNORE','default':'1.5','doc':'d',\
             'type':'float','name':'a'},{'name':'c','type':{'type':'R'},'order':'ascending','aliases':[]}]}",
            "{'type':'error','name':'R','fields':[{'name':'a','type':'float','doc':'d','default':1.5,'order':'ignore',\
             'aliases':['b'],'p':1},{'name':'c','type':'R'}]}",
        ),
        (
            &record("a.R", "{'name':'x','type':['a.R',{'type':'fixed','name':'.F','size':1}]},{'name':'y','type':'F'}"),
            "{'type':'record','name':'R','namespace':'a','fields':[{'name':'x','type':['R',{'type':'fixed','name':'F',\
             'namespace':'','size':1}]},{'name':'y','type':'F'}]}",
        ),
        (
            &record("R", "{'name':'x','type':'F'},{'name':'y','type':{'type':'fixed','name':'F','size':1}}"),
            &record("R", "{'name':'x','type':{'type':'fixed','name':'F','size':1}},{'name':'y','type':'F'}"),
        ),
    ];
    for (text, expected) in cases {
        assert_eq!(avro(text).canonical(), expected.replace('\'', "\""));
        assert_eq!(avro(expected).canonical(), expected.replace('\'', "\""));
    }
}

#[test]
fn the_normalized_text_sorts_properties_aliases_and_defaults() {
    let cases = [
        ("{'type':'int','z':{'b':1,'a':2},'a':1}", "{'type':'int','a':1,'z':{'a':2,'b':1}}"),
        (
            "{'type':'bytes','scale':1,'a':1,'precision':4,'logicalType':'decimal'}",
            "{'type':'bytes','logicalType':'decimal','precision':4,'scale':1,'a':1}",
        ),
        ("{'type':'int','logicalType':'unknown','a':1}", "{'type':'int','a':1,'logicalType':'unknown'}"),
        (
            "{'type':'error','name':'R','doc':'','aliases':['Z','A'],'fields':[{'name':'f','type':'double','default':1}]}",
            "{'type':'record','name':'R','fields':[{'name':'f','type':'double','default':1.0}],'aliases':['A','Z']}",
        ),
    ];
    for (text, expected) in cases {
        assert_eq!(avro(text).normalized(), expected.replace('\'', "\""));
        assert_eq!(avro(expected).normalized(), expected.replace('\'', "\""));
    }
}

#[test]
fn the_parser_says_why_a_schema_is_not_valid() {
    let cases = [
        ("{", "not valid JSON"),
        ("'int' /* open", "not valid JSON"),
        ("7", "7 is not a type"),
        ("'Nope'", "\"Nope\" is unknown"),
        ("{'type':{'type':'int'}}", "attribute \"type\""),
        ("{'type':'array'}", "attribute \"items\""),
        ("{'type':'map'}", "attribute \"values\""),
        ("{'type':'record','name':'R'}", "attribute \"fields\""),
        ("{'type':'record','fields':[]}", "attribute \"name\""),
        (&record("1R", ""), "\"1R\" is not valid"),
        (&record("int", ""), "belongs to a primitive"),
        (&record(&"n".repeat(1025), ""), "at most 1024"),
        (&record("R", "{'name':'a-b','type':'int'}"), "\"a-b\" is not valid"),
        (&record("R", "{'name':'a'}"), "attribute \"type\""),
        (&record("R", "{'name':'a','type':'int','order':'up'}"), "attribute \"order\""),
        (&record("R", "{'name':'a','type':'int','aliases':'b'}"), "attribute \"aliases\""),
        (&record("R", "{'name':'a','type':'int'},{'name':'a','type':'int'}"), "field \"a\" twice"),
        (&record("R", &format!("{{'name':'a','type':{}}}", record("R", ""))), "defined twice"),
        ("{'type':'enum','name':'E','symbols':['A','A']}", "symbol \"A\" twice"),
        ("{'type':'enum','name':'E','symbols':['']}", "symbol \"\" is not valid"),
        ("{'type':'enum','name':'E','symbols':['A'],'default':'B'}", "not one of its symbols"),
        ("{'type':'fixed','name':'F','size':-1}", "attribute \"size\""),
        ("['int',{'type':'int','logicalType':'date'}]", "\"int\" twice"),
        ("[{'type':'fixed','name':'F','size':1},'F']", "\"F\" twice"),
        ("['int',['long']]", "another union"),
    ];
    for (text, expected) in cases {
        let reason = parse_with(text, &[]).expect_err(text).0;
        assert!(reason.contains(expected) && reason.len() < 200, "{text}: {reason}");
    }
}

#[test]
fn types_from_sources_appear_by_name_and_may_arrive_twice() {
    let money = record("shop.Money", "{'name':'cents','type':'long'}");
    let holder = |name, of: &str| record(name, &format!("{{'name':'m','type':{of}}}"));
    let (price, tax) = (holder("shop.Price", &money), holder("state.Tax", &money));
    let text = holder("shop.Bill", "['shop.Price','state.Tax','Money']");
    let bill = parse_with(&text, &[&money, &price, &tax, &tax]).unwrap();
    let expected =
        "{'type':'record','name':'Bill','namespace':'shop','fields':[{'name':'m','type':['Price','state.Tax','Money']}]}";
    assert_eq!(bill.canonical(), expected.replace('\'', "\""));
    assert_eq!(bill.decode(&[2, 6], &mut budget()).unwrap(), r#"{"m":{"m":{"cents":3}}}"#);
    let reason = parse_with(&text, &[&money.replace("long", "int"), &price, &tax]).unwrap_err().0;
    assert!(reason.starts_with("in the reference \"other\", the type \"shop.Money\" has two different"), "{reason}");
    assert!(parse_with(&text, &[&price]).unwrap_err().0.contains("\"state.Tax\" is unknown"));
}

#[test]
fn only_the_check_of_defaults_refuses_a_wrong_default() {
    let point = record("P", "{'name':'x','type':'int'},{'name':'y','type':'int','default':0}");
    let cases = [
        ("'int'", "2147483647", "2147483648"),
        ("'int'", "-1", "'text'"),
        ("'long'", "2147483648", "1.0"),
        ("'double'", "'NaN'", "'many'"),
        ("'boolean'", "true", "null"),
        ("'bytes'", "'ÿ'", "[]"),
        ("['null','string']", "'second'", "1"),
        ("{'type':'array','items':'int'}", "[1]", "[1,null]"),
        ("{'type':'map','values':'int'}", "{'a':1}", "{'a':''}"),
        ("{'type':'enum','name':'E','symbols':['A']}", "'A'", "0"),
        (&point, "{'x':1}", "{'y':1}"),
    ];
    for (of, right, wrong) in cases {
        let text = |default| record("R", &format!("{{'name':'a','type':{of},'default':{default}}}"));
        assert_eq!(avro(&text(right)).check_defaults(&mut budget()), Ok(()));
        assert!(avro(&text(wrong)).check_defaults(&mut budget()).expect_err(of).0.contains("of the field \"a\""));
        assert_eq!(parse_with("'R'", &[&text(wrong)]).unwrap().check_defaults(&mut budget()), Ok(()));
    }
}
