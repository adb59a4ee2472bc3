//! Tests that the broker's tables equal those of a real Kafka 4.3.1: names, types, defaults, order, read-only and sensitive flags
//! of all settings, the versions of every served API, and all error codes. `tests/golden/tables/` has Kafka's tables.

use ottla_core::api::SERVED;
use ottla_core::config::{BROKER_SETTINGS, CLIENT_METRICS_SETTINGS, GROUP_SETTINGS, Setting, TOPIC_SETTINGS};
use ottla_core::protocol::ErrorCode;

/// A row: name, number of the type, default, read-only, secret.
fn ours(settings: &[Setting]) -> Vec<String> {
    let row = |setting: &Setting| {
        let default = match setting.default {
            _ if setting.is_sensitive() => "<null>",
            None => "<null>",
            Some("") => "<empty>",
            Some(value) => value,
        };
        format!("{} {} {default} {} {}", setting.name, setting.kind as i8, setting.is_read_only, setting.is_sensitive())
    };
    settings.iter().map(row).collect()
}

fn kafkas(table: &str) -> Vec<String> {
    let row = |line: &str| {
        let fields: Vec<&str> = line.split('\t').collect();
        let [name, kind, _, value, default, _, source, is_read_only, is_sensitive, ..] = fields[..] else {
            panic!("a row: {line}")
        };
        // Without a DEFAULT synonym, the default is the value of a setting that is not set.
        let default = if default == "-" && source == "DEFAULT" { value } else { default };
        // Kafka's default may also be null, which has no synonym.
        let default = if default == "-" { "<null>" } else { default };
        format!("{name} {kind} {default} {is_read_only} {is_sensitive}")
    };
    table.lines().skip(1).map(row).collect()
}

#[test]
fn settings_equal_those_of_a_real_kafka() {
    assert_eq!(ours(&TOPIC_SETTINGS), kafkas(include_str!("../../golden/tables/topic-configs.tsv")));
    assert_eq!(ours(&BROKER_SETTINGS), kafkas(include_str!("../../golden/tables/broker-configs.tsv")));
    assert_eq!(ours(&GROUP_SETTINGS), kafkas(include_str!("../../golden/tables/group-configs.tsv")));
    assert_eq!(ours(&CLIENT_METRICS_SETTINGS), kafkas(include_str!("../../golden/tables/client-metrics-configs.tsv")));
}

#[test]
fn advertised_versions_equal_those_of_a_real_kafka() {
    let table = include_str!("../../golden/tables/api-versions.tsv");
    for served in SERVED {
        let Some((first, last)) = served.advertised else { continue };
        let row = format!("{}\t{:?}\t{first}\t{last}", served.key.code(), served.key);
        assert!(table.lines().any(|line| line == row), "{row}");
    }
}

/// All other checks use `SERVED` or ApiVersions, so none of them would notice a missing API.
#[test]
fn no_served_api_is_missing() {
    let served: Vec<i16> = SERVED.iter().map(|served| served.key.code()).collect();
    let expected = [
        0, 1, 2, 3, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30, 31, 32, 33, 34, 35,
        36, 37, 38, 39, 40, 41, 42, 43, 44, 45, 46, 47, 48, 49, 50, 51, 55, 57, 60, 61, 64, 65, 66, 68, 69, 71, 72, 74, 75, 76,
        77, 78, 79, 80, 81, 88, 89, 90, 91, 92,
    ];
    assert_eq!(served, expected, "add a new API to this list; removing one is a loss for clients");
}

#[test]
fn error_codes_equal_those_of_a_real_kafka() {
    let ours: Vec<String> =
        ErrorCode::all().map(|error| format!("{} {} {}", error.code(), error.name(), error.is_retriable())).collect();
    let kafkas: Vec<String> = include_str!("../../golden/tables/errors.tsv")
        .lines()
        .filter(|line| !line.starts_with('#'))
        .skip(1)
        .map(|line| line.split('\t').take(3).collect::<Vec<_>>().join(" "))
        .collect();
    assert_eq!(ours, kafkas);
}
