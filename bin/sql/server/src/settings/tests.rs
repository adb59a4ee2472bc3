//! Tests of the server's settings and of the properties of queries.

use super::*;
use crate::limits::SQL_PROPERTY_BYTES_MAX;
use ottla_system::scratch::Scratch;

fn read(file: &str, variables: &[(&str, &str)], flags: &[(&str, &str)]) -> Result<Settings, String> {
    let folder = Scratch::new();
    let path = folder.path().join("server.properties");
    std::fs::write(&path, file).expect("writable");
    let owned = |pairs: &[(&str, &str)]| pairs.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect();
    Settings::read(&Sources { file: Some(path), variables: owned(variables), flags: owned(flags) })
}

#[test]
fn flags_override_variables_which_override_the_file() {
    let file = "\u{feff}ksql.service.id=file\r\nksql.streams.auto.offset.reset=Earliest \r\nlisteners=http://localhost:1/\r\n";
    let variables = [("KSQL_KSQL_SERVICE_ID", "variable"), ("KSQL_BOOTSTRAP_SERVERS", "a:1"), ("HOME", "/")];
    let settings = read(file, &variables, &[("bootstrap.servers", "PLAINTEXT://b:2, c:3")]).expect("valid");
    assert_eq!((&*settings.service_id, settings.bootstrap.join(",")), ("variable", "b:2,c:3".to_owned()));
    assert_eq!((&*settings.query_defaults["auto.offset.reset"], settings.listener.address.port), ("earliest", 1));
    assert_eq!((settings.warnings.len(), settings.state_memory_bytes), (0, crate::store::MEMORY_BYTES_DEFAULT));
}

#[test]
fn a_wrong_setting_is_named() {
    let long_id = format!("ksql.service.id={}", "a".repeat(SQL_SERVICE_ID_CHARS_MAX + 1));
    for (file, expected) in [
        (long_id.as_str(), "must have 1 to"),
        ("ksql.service.id=a/b", "must have 1 to"),
        ("listeners=http://a:1,http://b:2", "listeners must be one URL"),
        ("Authentication.Method=BASIC", ":1: this line does not set authentication.method"),
        ("authentication.method=BASIC", "security.protocol must be"),
        ("authentication.roles=admin", "has no authentication.roles"),
        ("ksql.insert.into.values.enabled=false", "supports only"),
        ("ottla.bad.records=drop", "skip, stop, dead-letter"),
        ("ottla.state.memory.bytes=1", "not a whole number from"),
    ] {
        let error = read(file, &[], &[]).err().expect(file);
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn warnings_and_shown_settings_have_no_secret() {
    let file = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=a\nsasl.password=hunter2\nhunter2\n\
        ksql.schema.registry.url=http://a:hunter2@b\nksql.servce.id=hunter2\nksql.streams.producer.ssl.key.password=hunter2";
    let settings = read(file, &[], &[]).expect("valid");
    let all = format!("{:?}", (settings.shown(), &settings.warnings, &settings.query_defaults));
    assert!(!all.contains("hunter2") && all.contains("did you mean ksql.service.id?"), "{all}");
}

#[test]
fn a_request_sets_no_address_and_no_login() {
    let set = |name: &str, value: &str| properties::set(&mut Properties::new(), name, value);
    for name in [
        "bootstrap.servers",
        "ksql.streams.consumer.bootstrap.servers",
        REGISTRY_URL,
        "ottla.flink.gateway.url",
        "sasl.jaas.config",
    ] {
        assert!(set(name, "x").is_err_and(|why| why.contains("A request can't set")), "{name}");
    }
    assert!(set("auto.ofset.reset", "latest").is_err_and(|why| why.contains("'auto.offset.reset'")));
    assert!(set(properties::DEAD_LETTER_TOPIC, &"a".repeat(SQL_PROPERTY_BYTES_MAX + 1)).is_err());
    assert_eq!(set("consumer.isolation.level", "READ_COMMITTED"), Ok(()));
    assert_eq!(set("processing.guarantee", "exactly_once_v2"), Ok(()));
}

#[test]
fn a_property_of_ksqldb_passes_in_a_request_and_gets_a_warning_in_the_settings() {
    let set = |name: &str, value: u128| properties::set(&mut Properties::new(), name, &value.to_string());
    assert_eq!(set("ksql.query.push.v2.max.catchup.consumers", 1), Ok(()));
    let settings = read("ksql.create.or.replace.enabled=false\nksql.udfs.enabled=true", &[], &[]).expect("it starts");
    assert_eq!(settings.warnings.len(), 2);
    for (name, most) in [
        (properties::COMMIT_INTERVAL, ottla_sql_runtime::limits::COMMIT_INTERVAL_MS_MAX.into()),
        (properties::ASSERT_TOPIC_TIMEOUT, crate::limits::SQL_ASSERT_MAX.as_millis()),
    ] {
        assert!(set(name, most).is_ok() && set(name, most + 1).is_err(), "{name}");
    }
}
