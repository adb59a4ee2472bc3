//! Wrong settings get their remedy, and secrets stay where they are.

use crate::rig::{AVRO, assert_says, chain, config};
use ottla_connect_data::limits::TRANSFORMS_MAX;
use ottla_connect_data::settings::is_secret;
use ottla_connect_data::{Chain, Converter, Part, Report, Settings};

fn report(pairs: &str) -> Report {
    let mut settings = Settings::new(&config(pairs));
    settings.integer("batch.size", 1, 1..=9);
    settings.java_only(&["batch.*"]);
    Converter::read(&mut settings, Part::Value);
    Chain::read(&mut settings);
    settings.finish()
}

#[test]
fn a_wrong_setting_gets_one_problem_with_its_remedy() {
    let cases = [
        ("batch.size=hunter2", "batch.size", "from 1 to 9"),
        ("batch.size=10", "batch.size", "from 1 to 9"),
        ("value.converter.schema.enable=false", "value.converter.schema.enable", "Did you mean value.converter.schemas.enable?"),
        ("colour=hunter2", "colour", "Remove it."),
        ("value.converter.schemas.enable=hunter2", "value.converter.schemas.enable", "true or false"),
        ("value.converter=hunter2 value.converter.its.own=1", "value.converter", "Apache's workers"),
        ("value.converter=AvroConverter", "value.converter.schema.registry.url", "http://localhost:8081"),
        (&AVRO.replace("//", "//me:hunter2@"), "value.converter.schema.registry.url", "basic.auth.user.info"),
        (
            "transforms=a transforms.a.type=ExtractNewRecordState transforms.a.drop.tombstones=false",
            "transforms.a.drop.tombstones",
            "mode=tombstone.",
        ),
        ("transforms=a", "transforms.a.type", "missing"),
        ("transforms.a.type=Filter", "transforms.a.type", "to the list"),
        ("transforms=a,a transforms.a.type=Filter", "transforms", "once"),
        ("transforms=a transforms.a.type=Filter transforms.a.predicate=p", "transforms.a.predicate", "from the list"),
        ("transforms=a transforms.a.type=org.apache.kafka.connect.transforms.MaskField", "transforms.a.type", "$Key or $Value"),
        (
            "transforms=a transforms.a.type=EventRouter transforms.a.route.topic.regex=(",
            "transforms.a.route.topic.regex",
            "Correct",
        ),
    ];
    for (pairs, setting, remedy) in cases {
        let problems = report(pairs).problems;
        assert_eq!(Vec::from_iter(problems.iter().map(|problem| &problem.setting)), [setting], "{problems:?}");
        assert_says(&problems, remedy);
        assert!(!problems[0].message.contains("hunter2"));
    }
    let aliases = Vec::from_iter((0..=TRANSFORMS_MAX).map(|number| number.to_string())).join(",");
    assert_says(&report(&format!("transforms={aliases}")).problems[0], "at most");
}

#[test]
fn a_setting_without_effect_gets_a_warning() {
    let report = report("batch.size=2 batch.threads=2 value.converter=StringConverter value.converter.schemas.enable=false");
    assert_eq!(report.problems, []);
    assert_eq!(
        Vec::from_iter(report.warnings.iter().map(|warning| &warning.setting)),
        ["batch.threads", "value.converter.schemas.enable"]
    );
}

#[test]
fn secrets_are_known_by_name_or_value() {
    let secrets = "database.password=a database.pasword=a redis.pass=a value.converter.basic.auth.user.info=a redis.uri=redis://:a@b \
                   connection.url=jdbc:postgresql://b/c?PASSWORD=a keyfile=a http.authorization=a azblob.account.key=a";
    assert!(config(secrets).iter().all(|(name, value)| is_secret(name, value)));
    let others = "database.user=a@b key.converter=a connection.url=http://b basic.auth.credentials.source=USER_INFO \
                  transforms.hidePassword.type=MaskField$Value";
    assert!(config(others).iter().all(|(name, value)| !is_secret(name, value)));
}

#[test]
fn the_workers_login_goes_only_to_the_workers_registry() {
    let converter = format!("{AVRO} value.converter.basic.auth.user.info=a:b");
    let elsewhere = "value.converter.schema.registry.url=http://other";
    let cases = [
        ("", converter.as_str()),
        (elsewhere, &format!("value.converter=AvroConverter {elsewhere}")),
        ("value.converter=AvroConverter", &AVRO.replace("//registry", "//usual")),
        ("value.converter=JsonConverter", "value.converter=JsonConverter"),
    ];
    for (own, expected) in cases {
        let mut connector = config(own);
        Converter::inherit(&mut connector, &config(&format!("{converter} schema.registry.url=http://usual")));
        assert_eq!(connector, config(expected));
    }
}

#[test]
fn a_route_is_known_unless_the_record_decides() {
    let router = |alias| {
        format!("transforms.{alias}.type=RegexRouter transforms.{alias}.regex=.* transforms.{alias}.replacement=$0{alias}")
    };
    let both = format!("transforms=b,a {} {}", router("a"), router("b"));
    let limited = format!("{both} transforms.a.predicate=p predicates=p predicates.p.type");
    assert_eq!(chain(&both).route("t").as_deref(), Some("tba"));
    assert_eq!(chain(&format!("{limited}=TopicNameMatches predicates.p.pattern=t")).route("t").as_deref(), Some("tb"));
    assert_eq!(chain(&format!("{limited}=RecordIsTombstone")).route("t"), None);
    for class in ["EventRouter", "TimestampRouter", "ExtractNewRecordState transforms.a.route.by.field=f"] {
        assert_eq!(chain(&format!("transforms=a transforms.a.type={class}")).route("t"), None);
    }
}
