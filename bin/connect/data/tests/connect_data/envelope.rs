//! What sinks read in change events.

use crate::originals::records;
use crate::rig::{assert_says, chain, converter, loose};
use ottla_connect_data::envelope::{Change, PLACEHOLDER, Placeholder};
use ottla_connect_data::logical::{decimal_bytes, decimal_schema, decimal_text};
use ottla_connect_data::{Data, Record, Value};

#[test]
fn an_envelope_is_known_with_and_without_its_schema() {
    let (records, mut plain) = (records(), converter("value.converter.schemas.enable=false"));
    let mut both = |name: &str| {
        let data = converter("").decode("t", records[name]["value"].as_str().map(str::as_bytes)).unwrap();
        let bytes = plain.encode("t", &data).unwrap();
        [data, plain.decode("t", bytes.as_deref()).unwrap()].map(|data| Change::of(&data).unwrap())
    };
    assert!(both("update").iter().all(|change| matches!(change, Change::Upsert(row) if row.value.get_str("name") == Some("Bo"))));
    assert!(
        both("delete").iter().all(|change| matches!(change, Change::Delete(row) if row.value.get_str("name") == Some("Ann")))
    );
    assert_eq!(both("truncate"), [Change::Truncate, Change::Truncate]);
    assert_eq!(both("null"), [Change::Tombstone, Change::Tombstone]);
}

#[test]
fn a_row_with_a_column_named_op_is_no_envelope() {
    for row in [r#"{"op":"d","source":"web"}"#, r#"{"op":"d","source":"web","before":1,"after":2}"#].map(loose) {
        assert_eq!(Change::of(&row), Ok(Change::Row(row)));
    }
    assert!(Change::of(&loose(r#"{"op":"u","source":{"connector":"postgresql"},"after":null}"#)).is_err());
}

#[test]
fn only_the_placeholder_is_taken_for_it() {
    let placeholder = Placeholder::new(PLACEHOLDER);
    for other in ["null", "[]", "{}", "\"\"", "[95]", "[null]", &format!("\"{PLACEHOLDER}s\"")] {
        assert!(!placeholder.matches(&loose(other).value), "{other}");
    }
    let mut numeric = converter("value.converter.schemas.enable=false value.converter.decimal.format=numeric");
    let number = numeric.encode("t", &Data::new(&decimal_schema(2), Value::bytes(placeholder.bytes()))).unwrap();
    assert!(placeholder.matches(&numeric.decode("t", number.as_deref()).unwrap().value));
    assert!(Placeholder::new("hex:00ff").matches(&Value::bytes(&[0, 255])));
}

#[test]
fn decimals_keep_their_digits() {
    for text in ["0.00", "-0.01", "1.27", "1.28", "-1.28", "-1.29", "999999999999999.99", "-12345678901234567890123.45"] {
        let bytes = decimal_bytes(text, 2).unwrap();
        assert_eq!(bytes, decimal_bytes(&format!("{text}0"), 2).unwrap(), "the short way differs from the long one");
        assert_eq!(decimal_text(&decimal_schema(2), &Value::bytes(&bytes)).unwrap().unwrap(), text);
        assert!(decimal_bytes(&format!("{text}1"), 2).is_err());
    }
}

#[test]
fn a_field_to_hide_does_not_pass_within_a_change_event() {
    let value = loose(r#"{"op":"c","source":{"connector":"postgresql"},"after":{"email":"a@b","source":"web"}}"#);
    let record = Record { value, ..Record::default() };
    for transform in ["MaskField$Value transforms.a.fields", "ReplaceField$Value transforms.a.exclude"] {
        let hide = |field| chain(&format!("transforms=a transforms.a.type={transform}={field}")).apply(record.clone());
        assert_says(hide("email"), "ExtractNewRecordState");
        assert!(hide("source").is_ok() && hide("other").is_ok());
    }
}
