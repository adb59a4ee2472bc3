//! `ottla config check` and `ottla config print`: show the configuration with which a broker would start, and its errors. Both
//! commands read the same sources as `ottla serve`: the configuration file, the environment and `--set`.

use super::output::{Cell, Format, Report, Section};
use super::{Failed, Print};
use crate::configuration::{Finding, Layers, OWN_SETTINGS, Origin, Sources, Thoroughness, own_setting, setting_behind_prefix};
use clap::Args;
use ottla_core::config::{BROKER_SETTINGS, Setting, broker_setting};
use std::path::PathBuf;
use std::process::ExitCode;

/// Exit code for an unreadable file.
const UNREADABLE: u8 = 2;

/// Rules, exit codes and examples of `check`.
pub const CHECK_HELP: &str = "\
The command prints each error on standard error, with the file and line, or the environment variable, that caused it. An unknown
setting counts as an error, although a broker only warns about it. For a Kafka setting that has no effect in Ottla, the command
prints a note. With --output json, it prints all errors and notes as one object on standard output.

Each error comes with the line to write instead. The command also opens the key stores and the other files that the settings name,
looks at the data folders, and prints a note for each port that is not free. It changes nothing.

Exit code: 0 no error, 1 errors, 2 unreadable file.

Examples:
  ottla config check server.properties
  ottla config check server.properties --output json";

/// Rules, exit codes and examples of `print`.
pub const PRINT_HELP: &str = "\
--set overrides environment variables (such as KAFKA_LOG_DIRS for log.dirs), which override the configuration file. To learn what
a setting does, run `ottla config explain NAME`.

Exit code: 0 if a broker would start with these settings, 1 if it would refuse (standard error lists the errors), 2 if the file is
unreadable.

Examples:
  ottla config print server.properties --origin
  KAFKA_NUM_PARTITIONS=3 ottla config print server.properties --set log.retention.ms=1000 --origin --output json
  ottla config print server.properties --all";

/// The command line of `ottla config check`.
#[derive(Debug, Args)]
pub struct Check {
    /// The broker configuration file to check: a Kafka `.properties` file, or TOML if the name ends in `.toml`.
    file: PathBuf,
    #[command(flatten)]
    print: Print,
}

/// The command line of `ottla config print`.
#[derive(Debug, Args)]
pub struct PrintFile {
    /// The broker's configuration file: a Kafka `.properties` file, or TOML if the name ends in `.toml`. Without a file, the
    /// command reads settings only from environment variables and --set options.
    file: Option<PathBuf>,
    /// Show the source of each value, such as the configuration file, an environment variable or a --set option.
    #[arg(long)]
    origin: bool,
    /// Also show the settings that have their default value.
    #[arg(long)]
    all: bool,
    /// Override a setting of the configuration file, such as num.partitions=3. Repeat the option for more settings.
    #[arg(long, value_name = "KEY=VALUE", value_parser = super::key_and_value)]
    set: Vec<(String, String)>,
    #[command(flatten)]
    print: Print,
}

impl Check {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        let layers = match Sources::of_process(Some(self.file), Vec::new()).read() {
            Ok(layers) => layers,
            Err(reason) => return Ok(unreadable(&reason)),
        };
        let mut judgement = layers.judge(Thoroughness::Everything);
        crate::start_check::complete(&layers, &mut judgement);
        let notes: Vec<Finding> = judgement.remarks.iter().cloned().chain(judgement.idle_findings()).collect();
        match self.print.output {
            Format::Table => tell(&layers, &notes, &judgement.faults),
            Format::Json => self.print.report(&findings(&layers, &notes, &judgement.faults))?,
        }
        Ok(judgement.code())
    }
}

impl PrintFile {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        let layers = match Sources::of_process(self.file, self.set).read() {
            Ok(layers) => layers,
            Err(reason) => return Ok(unreadable(&reason)),
        };
        self.print.report(&report(&layers, self.origin, self.all))?;
        let judgement = layers.judge(Thoroughness::Counting);
        tell(&layers, &judgement.remarks, &judgement.faults);
        Ok(judgement.code())
    }
}

fn unreadable(reason: &str) -> ExitCode {
    eprintln!("error: {reason}");
    ExitCode::from(UNREADABLE)
}

/// Prints notes and errors on standard error.
fn tell(layers: &Layers, notes: &[Finding], faults: &[Finding]) {
    for note in notes {
        eprintln!("note: {note}");
    }
    for fault in faults {
        eprintln!("error: {fault}");
        layers.correction(fault).inspect(|line| eprintln!("  write: {line}"));
    }
}

/// Notes and errors for programs.
fn findings(layers: &Layers, notes: &[Finding], faults: &[Finding]) -> Report {
    let mut section = Section::new("findings", &["kind", "place", "line", "sentence", "write"]);
    let kinds = [("note", notes), ("error", faults)];
    for (kind, finding) in kinds.into_iter().flat_map(|(kind, findings)| findings.iter().map(move |finding| (kind, finding))) {
        let (place, line) = match &finding.origin {
            Some(Origin::Line { file, line }) => (file.as_str().into(), (*line).into()),
            Some(origin) => (Cell::Text(origin.to_string()), Cell::None),
            None => (Cell::None, Cell::None),
        };
        let correction = layers.correction(finding).filter(|_| kind == "error").map_or(Cell::None, Cell::Text);
        section.row(vec![kind.into(), place, line, finding.sentence.as_str().into(), correction]);
    }
    let mut report = Report::default();
    report.add(section);
    report
}

/// The effective values, sorted by name. Leaves out unknown settings.
fn report(layers: &Layers, with_origin: bool, with_defaults: bool) -> Report {
    let counting = layers.counting();
    let shown = |setting: Option<&Setting>, value: Option<&str>| match value {
        Some(_) if setting.is_some_and(Setting::is_sensitive) => "(hidden)".into(),
        Some(value) => Cell::Text(setting.and_then(|setting| setting.check(value).ok()).unwrap_or_else(|| value.to_owned())),
        None => Cell::None,
    };
    let of_kafka = |name: &str| broker_setting(name).or_else(|| setting_behind_prefix(name));
    let is_known = |name: &str| of_kafka(name).is_some() || own_setting(name).is_some();
    let mut rows: Vec<(&str, Cell, String)> = counting
        .iter()
        .filter(|(name, _)| is_known(name))
        .map(|(name, entry)| {
            // The broker refuses a key in the URL of a bucket, but this table comes first.
            let has_key = name.starts_with("ottla.remote.") && entry.value.contains(['@', '?']);
            let is_hidden = has_key || own_setting(name).is_some_and(|own| own.is_sensitive);
            let value = if is_hidden { "(hidden)".into() } else { shown(of_kafka(name), Some(&entry.value)) };
            (*name, value, entry.origin.to_string())
        })
        .collect();
    if with_defaults {
        let others = BROKER_SETTINGS.iter().filter(|setting| !counting.contains_key(setting.name));
        rows.extend(others.map(|setting| (setting.name, shown(Some(setting), setting.default), "default".to_owned())));
        let own = OWN_SETTINGS.iter().filter(|setting| !counting.contains_key(setting.name));
        rows.extend(own.map(|setting| (setting.name, shown(None, setting.default), "default".to_owned())));
    }
    rows.sort_by_key(|(name, _, _)| *name);
    let columns: &[&str] = if with_origin { &["setting", "value", "origin"] } else { &["setting", "value"] };
    let mut section = Section::new("settings", columns);
    for (name, value, origin) in rows {
        let mut cells = vec![name.into(), value];
        if with_origin {
            cells.push(Cell::Text(origin));
        }
        section.row(cells);
    }
    let mut report = Report::default();
    report.add(section);
    report
}

#[cfg(test)]
mod tests {
    use super::*;
    fn layers() -> Layers {
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let environment =
            vec![pair("KAFKA_NUM_PARTITIONS", " 3 "), pair("KAFKA_SSL_KEY_PASSWORD", "hunter2"), pair("KAFKA_X", "1")];
        let set = vec![pair("cluster.id", "abc"), pair("ottla.cluster.secret", "correct horse battery")];
        Sources { file: None, environment, set }.read().expect("there is no file")
    }

    #[test]
    fn effective_values_are_shown_with_their_origin_and_without_secrets() {
        let expected = "\
SETTING               VALUE     ORIGIN
cluster.id            abc       --set
num.partitions        3         KAFKA_NUM_PARTITIONS
ottla.cluster.secret  (hidden)  --set
ssl.key.password      (hidden)  KAFKA_SSL_KEY_PASSWORD
";
        assert_eq!(report(&layers(), true, false).render(Format::Table), expected);
        let json = report(&layers(), false, false).render(Format::Json);
        assert!(json.starts_with(r#"{"settings":[{"setting":"cluster.id","value":"abc"},"#), "{json}");
    }

    #[test]
    fn findings_have_places_for_programs() {
        let at = |origin: &Origin| Finding::at(origin, "no.");
        let notes = [at(&Origin::Line { file: "f".into(), line: 3 })];
        let faults = [at(&Origin::Environment("KAFKA_X".into())), Finding { origin: None, sentence: "none.".into() }];
        let expected = concat!(
            r#"{"findings":[{"kind":"note","place":"f","line":3,"sentence":"no.","write":null},"#,
            r#"{"kind":"error","place":"KAFKA_X","line":null,"sentence":"no.","write":null},"#,
            r#"{"kind":"error","place":null,"line":null,"sentence":"none.","write":null}]}"#,
            "\n"
        );
        assert_eq!(findings(&Layers::default(), &notes, &faults).render(Format::Json), expected);
        assert_eq!(findings(&Layers::default(), &[], &[]).render(Format::Json), "{\"findings\":[]}\n");
    }

    #[test]
    fn defaults_are_shown_if_asked_for() {
        let all = report(&layers(), true, true).render(Format::Table);
        assert_eq!(all.lines().count(), 1 + BROKER_SETTINGS.len() + OWN_SETTINGS.len(), "the head, Kafka's table and ours");
        let line = |name: &str| all.lines().find(|line| line.starts_with(name)).expect(name).split_whitespace().skip(1);
        assert_eq!(line("message.max.bytes ").collect::<Vec<_>>(), ["1048588", "default"]);
        assert_eq!(line("ssl.keystore.password ").collect::<Vec<_>>(), ["-", "default"]);
    }
}
