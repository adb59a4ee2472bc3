//! `ottla config explain`: explains settings. It reads the tables that brokers use to validate values and answer DescribeConfigs.

use super::output::{Cell, Report, Section};
use super::{Failed, Print};
use crate::configuration::OWN_SETTINGS;
use clap::Args;
use ottla_core::config::{
    BROKER_SETTINGS, CLIENT_METRICS_SETTINGS, DEAD_LETTER_GROUP_SETTINGS, DEAD_LETTER_TOPIC_SETTINGS, GROUP_SETTINGS,
    OWN_TOPIC_SETTINGS, SCHEMA_SETTINGS, Setting, TOPIC_SETTINGS, nearest_setting,
};
use std::process::ExitCode;

/// Meaning of the columns, and examples.
pub const HELP: &str = "\
The output has one row per setting, or two if a broker setting and a topic setting share a name. For a topic or group setting,
the column BROKER SETTING names the broker setting that supplies its default. Ottla accepts some Kafka settings but ignores them;
the column EFFECT shows which. If the column CAN BE SET says \"at start\", a change needs a restart of the broker.

Examples:
  ottla config explain retention.ms
  ottla config explain log.dirs compression.type --output json";

const COLUMNS: [&str; 9] =
    ["setting", "of", "type", "default", "legal values", "can be set", "broker setting", "effect", "meaning"];

/// The command line of `ottla config explain`.
#[derive(Debug, Args)]
pub struct Explain {
    /// Settings to explain, such as retention.ms. If you name none, the command explains all settings.
    names: Vec<String>,
    #[command(flatten)]
    print: Print,
}

impl Explain {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        self.print.report(&explained(&self.names).map_err(Failed)?)?;
        Ok(ExitCode::SUCCESS)
    }
}

/// The settings with these names, or all settings. Fails if a name is unknown.
fn explained(names: &[String]) -> Result<Report, String> {
    let tables: [(&str, &[Setting]); _] = [
        ("broker", &BROKER_SETTINGS),
        ("topic", &TOPIC_SETTINGS),
        ("topic", &SCHEMA_SETTINGS),
        ("topic", OWN_TOPIC_SETTINGS),
        ("group", &GROUP_SETTINGS),
        ("group", &DEAD_LETTER_GROUP_SETTINGS),
        ("topic", &DEAD_LETTER_TOPIC_SETTINGS),
        ("client metrics", &CLIENT_METRICS_SETTINGS),
    ];
    let all = tables.iter().flat_map(|(of, settings)| settings.iter().map(move |setting| (setting.name, row_of(of, setting))));
    let mut all: Vec<(&str, Vec<Cell>)> = all.collect();
    all.extend(OWN_SETTINGS.iter().map(|own| {
        let default = own.default.map_or(Cell::None, Cell::from);
        let (at_start, meaning) = ("at start".into(), own.doc.into());
        let row = vec![
            own.name.into(),
            "broker".into(),
            "string".into(),
            default,
            Cell::None,
            at_start,
            Cell::None,
            Cell::Flag(true),
            meaning,
        ];
        (own.name, row)
    }));
    all.sort_by_key(|(name, _)| *name);
    for name in names {
        if !all.iter().any(|(known, _)| known == name) {
            let near = nearest_setting(name, all.iter().map(|(known, _)| *known));
            let hint = near.map_or_else(|| ".".to_owned(), |near| format!("; did you mean {near}?"));
            return Err(format!("unknown setting {name}{hint}"));
        }
    }
    let mut section = Section::new("settings", &COLUMNS);
    for (_, row) in all.into_iter().filter(|(known, _)| names.is_empty() || names.iter().any(|name| name == known)) {
        section.row(row);
    }
    let mut report = Report::default();
    report.add(section);
    Ok(report)
}

fn row_of(of: &'static str, setting: &Setting) -> Vec<Cell> {
    let default = match setting.default {
        Some("") => "\"\"".into(),
        other => other.map_or(Cell::None, Cell::from),
    };
    vec![
        setting.name.into(),
        of.into(),
        setting.kind.word().into(),
        default,
        setting.range().map_or(Cell::None, Cell::Text),
        if setting.is_read_only { "at start" } else { "at run time" }.into(),
        setting.synonym.map_or(Cell::None, Cell::from),
        Cell::Flag(setting.is_used),
        Cell::Text(setting.explanation()),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::output::Format;

    fn json(names: &[&str]) -> Result<String, String> {
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        explained(&names).map(|report| report.render(Format::Json))
    }

    #[test]
    fn a_setting_is_explained_from_the_table() {
        let expected = concat!(
            r#"{"settings":[{"setting":"retention.ms","of":"topic","type":"long","default":"604800000","legal_values":"at least -1","#,
            r#""can_be_set":"at run time","broker_setting":"log.retention.ms","effect":true,"#,
            r#""meaning":"How long the broker keeps records, in milliseconds. -1 keeps them for ever."}]}"#,
            "\n"
        );
        assert_eq!(json(&["retention.ms"]).as_deref(), Ok(expected));
        let both = json(&["compression.type", "log.cleaner.threads", "ottla.log.level"]).expect("known");
        for part in [
            r#""of":"broker","type":"string","default":"producer""#,
            r#""of":"topic""#,
            r#""effect":false"#,
            "\"default\":\"info\"",
        ] {
            assert!(both.contains(part), "{part}: {both}");
        }
        assert_eq!(both.matches("\"setting\":").count(), 4);
    }

    #[test]
    fn an_unknown_name_suggests_the_nearest_known_one() {
        let fails = |name: &str, expected: &str| assert_eq!(json(&[name]), Err(expected.to_owned()));
        fails("retention.sm", "unknown setting retention.sm; did you mean retention.ms?");
        fails("ottla.log.lvl", "unknown setting ottla.log.lvl; did you mean ottla.log.level?");
        fails("frobnicate", "unknown setting frobnicate.");
    }

    #[test]
    fn without_a_name_all_settings_are_explained() {
        let lines = explained(&[]).expect("nothing is asked for").render(Format::Table).lines().count();
        let known = BROKER_SETTINGS.len()
            + TOPIC_SETTINGS.len()
            + SCHEMA_SETTINGS.len()
            + OWN_TOPIC_SETTINGS.len()
            + GROUP_SETTINGS.len()
            + DEAD_LETTER_GROUP_SETTINGS.len()
            + DEAD_LETTER_TOPIC_SETTINGS.len()
            + CLIENT_METRICS_SETTINGS.len();
        assert_eq!(lines, 1 + known + OWN_SETTINGS.len());
    }
}
