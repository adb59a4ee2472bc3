//! Our types against the values of Debezium, which `tests/lanes/connect_debezium.py` records, and where they differ on purpose.

use ottla_connect_data::envelope::{PLACEHOLDER, Placeholder};
use ottla_connect_data::{Config, Converter, Data, Part, Schema, Settings, Value, json};
use ottla_connect_postgres::types::{ColumnType, Modes, PgType, PgTypes};
use serde_json::{Value as Json, from_value, json};

fn lines() -> impl Iterator<Item = Json> {
    include_str!("../../../../../tests/golden/connect/debezium.jsonl").lines().map(|line| line.parse().unwrap())
}

fn catalog() -> PgTypes {
    let entry = |line| {
        let (oid, name, kind, element, delimiter, base, base_modifier, labels): (_, _, char, _, char, _, _, _) =
            from_value(line).ok()?;
        Some((oid, PgType { name, kind: kind as u8, element, delimiter: delimiter as u8, base, base_modifier, labels }))
    };
    lines().map_while(entry).collect()
}

fn modes(settings: &Json) -> Modes {
    Modes::read(&mut Settings::new(&from_value(settings.clone()).unwrap()))
}

/// Each recorded column with its line.
fn columns() -> Vec<(ColumnType, Json)> {
    let (types, mut present, mut columns) = (catalog(), modes(&json!({})), Vec::new());
    for line in lines().skip(types.len()) {
        match from_value(line["type"].clone()) {
            Ok((oid, modifier)) => columns.push((ColumnType::of(oid, modifier, &types, &present).unwrap(), line)),
            Err(_) => present = modes(&line["settings"]),
        }
    }
    assert!(columns.len() > 300);
    columns
}

fn schema_json(schema: &Schema) -> Json {
    let mut converter = Converter::read(&mut Settings::new(&Config::new()), Part::Value);
    serde_json::from_slice::<Json>(&converter.encode("t", &Data::new(schema, Value::Null)).unwrap().unwrap()).unwrap()["schema"]
        .take()
}

/// Fails unless the value fits the column's schema.
fn payload(column: &ColumnType, value: &Value) -> Json {
    let mut text = Vec::new();
    json::write(&mut text, Some(&column.schema(false, None)), value, json::Style::default()).unwrap();
    serde_json::from_slice(&text).unwrap()
}

fn texts(line: &Json) -> impl Iterator<Item = &String> {
    line["values"].as_object().into_iter().flat_map(|values| values.keys())
}

#[test]
fn schemas_and_values_are_those_of_debezium() {
    for (column, line) in columns() {
        for (fact, theirs) in line.as_object().unwrap().iter().filter(|(fact, _)| *fact != "type") {
            let ours = match fact.as_str() {
                "schema" => schema_json(&column.schema(true, None)),
                "default" => json!([theirs[0], schema_json(&column.schema(true, theirs[0].as_str()))["default"]]),
                "zero" => payload(&column, &column.zero()),
                "placeholder" => payload(&column, &column.placeholder().unwrap()),
                _ => texts(&line).map(|text| (text, payload(&column, &column.parse(text).unwrap()))).collect(),
            };
            assert_eq!(ours, *theirs, "{fact} of {}", line["type"]);
        }
    }
}

#[test]
fn sinks_know_every_placeholder_with_and_without_its_schema() {
    let forms = [PLACEHOLDER, "gone"].map(Placeholder::new);
    for (column, _) in columns() {
        let Some(value) = column.placeholder() else { continue };
        let loose = json::parse(payload(&column, &value).to_string().as_bytes()).unwrap();
        assert!(forms.iter().any(|form| form.matches(&value) && form.matches(&loose)), "{value}");
    }
}

#[test]
fn a_damaged_text_gives_an_error_or_a_value_that_fits() {
    for (column, line) in columns() {
        for (start, end) in texts(&line).flat_map(|text| text.char_indices().take(32).map(|(at, _)| text.split_at(at))) {
            for text in [start.to_owned(), format!("{start}é{end}"), format!("{start}99999{end}")] {
                assert!(column.parse(&text).ok().is_none_or(|value| !payload(&column, &value).is_null()));
            }
        }
    }
}

#[test]
fn what_debezium_loses_is_kept_or_refused_with_a_remedy() {
    let (types, usual) = (catalog(), json!({}));
    let as_text = json!({"time.precision.mode": "isostring", "decimal.handling.mode": "string", "interval.handling.mode": "string",
        "money.fraction.digits": "0"});
    let hundreds = (5 << 16 | 0x7fe) + 4;
    let cases = [
        ("numeric", -1, &usual, "NaN", Err("decimal.handling.mode=string")),
        ("_int4", -1, &usual, "{{1},{2}}", Err("column.exclude.list")),
        ("timestamp", -1, &usual, "294276-12-31 00:00:00", Err("time.precision.mode=isostring")),
        ("timestamp", -1, &as_text, "294276-12-31 00:00:00", Ok(json!("+294276-12-31T00:00:00Z"))),
        ("interval", -1, &usual, "infinity", Err("interval.handling.mode=string")),
        ("interval", -1, &usual, "P178000000Y", Err("interval.handling.mode=string")),
        ("interval", -1, &as_text, "infinity", Ok(json!("infinity"))),
        ("time", -1, &as_text, "24:00:00", Ok(json!("24:00:00Z"))),
        ("numeric", hundreds, &usual, "1200", Ok(json!("DA=="))),
        ("money", -1, &as_text, "-$1,234.50", Ok(json!("-123450"))),
        ("_mood", -1, &usual, r#"{"so, so",NULL}"#, Ok(json!(["so, so", null]))),
        ("_price", -1, &usual, "{2.500}", Ok(json!(["CcQ="]))),
        ("_interval", -1, &usual, "{P500YT0.000001S}", Ok(json!([15_778_800_000_000_001_i64]))),
        ("_numbers", -1, &usual, r#"{"{1,2}","{}"}"#, Ok(json!([[1, 2], []]))),
    ];
    for (name, modifier, settings, text, expected) in cases {
        let (oid, _) = types.iter().find(|(_, found)| found.name == name).unwrap();
        let column = ColumnType::of(*oid, modifier, &types, &modes(settings)).unwrap();
        match expected {
            Ok(json) => assert_eq!(payload(&column, &column.parse(text).unwrap()), json),
            Err(remedy) => assert!(column.parse(text).unwrap_err().contains(remedy), "{text}"),
        }
    }
}
