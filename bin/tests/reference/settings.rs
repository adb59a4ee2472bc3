//! Checks that the book's page of settings agrees with the output of `ottla config explain`.

use super::{expect, section, with_generated};
use crate::broker::ottla;
use serde_json::Value;

const COLUMNS: [&str; 3] = ["setting", "default", "meaning"];

#[test]
fn the_book_lists_the_settings() {
    let all = explained();
    let is_own = |setting: &Value| text(setting, "setting").starts_with("ottla.");
    let rows = |of: &str, own: bool| -> Vec<Vec<String>> {
        all.iter().filter(|one| one["of"] == of && one["effect"] == true && is_own(one) == own).map(row).collect()
    };
    let mut idle: Vec<String> = all.iter().filter(|one| one["effect"] == false).map(|one| code(text(one, "setting"))).collect();
    idle.dedup();
    let generated = section("Topics", &COLUMNS, [rows("topic", false), rows("topic", true)].concat())
        + &section("Consumer groups", &COLUMNS, rows("group", false))
        + &section("Brokers: Ottla's own settings", &COLUMNS, rows("broker", true))
        + &section("Brokers: Kafka's settings", &COLUMNS, rows("broker", false))
        + "## Settings without an effect\n\nThe broker accepts these, so that Kafka's files work.\n\n"
        + &idle.join(",\n");
    expect("settings.md", &with_generated("settings.md", &generated));
}

/// All settings, as the program explains them.
pub(super) fn explained() -> Vec<Value> {
    let output = ottla().args(["config", "explain", "--output", "json"]).output().expect("the program was built for this test");
    let all: Value = serde_json::from_slice(&output.stdout).expect("the command prints JSON");
    all["settings"].as_array().expect("a list").clone()
}

fn row(setting: &Value) -> Vec<String> {
    let mut meaning = text(setting, "meaning").to_owned();
    if let Some(values) = setting["legal_values"].as_str() {
        meaning += &format!(" Values: {values}.");
    }
    if let Some(name) = setting["broker_setting"].as_str() {
        meaning += &format!(" The broker's `{name}` changes the default.");
    }
    if setting["of"] == "broker" && setting["can_be_set"] == "at run time" {
        meaning += " Can change at run time.";
    }
    // The default of a class is too wide for its column.
    let default =
        setting["default"].as_str().map(|value| if setting["type"] == "class" { "Kafka's".to_owned() } else { code(value) });
    vec![code(text(setting, "setting")), default.unwrap_or_default(), meaning]
}

fn text<'a>(setting: &'a Value, field: &str) -> &'a str {
    setting[field].as_str().expect("each setting has this field")
}

fn code(text: &str) -> String {
    format!("`{text}`")
}
