//! The command line of `ottla sql test`: reads the files, and prints the verdicts with the words of ksqlDB's two runners.

use crate::case::Case;
use crate::json_file;
use crate::running::Options;
use crate::script::scripts;
use crate::tally::{Count, Tally};
use clap::{ArgAction, ArgGroup, Args};
use ottla_client_core::printable_lines;
use ottla_system::text_file;
use std::fmt::Display;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

/// The command line of `ottla sql test`.
#[derive(Args, Debug)]
#[command(group(ArgGroup::new("tests").required(true)))]
pub struct Arguments {
    /// SQL files with --@test: lines and ASSERT statements, or folders of them.
    #[arg(value_name = "PATH", group = "tests")]
    paths: Vec<PathBuf>,
    /// A folder of such files; also -td, as for run-ksql-test.
    #[arg(short = 'd', long, value_name = "FOLDER", group = "tests")]
    test_directory: Option<PathBuf>,
    /// The statements of one test, as for ksql-test-runner.
    #[arg(short, long, value_name = "FILE", group = "tests", requires = "output_file")]
    sql_file: Option<PathBuf>,
    /// Its input records: {"inputs": [...]}.
    #[arg(short, long, value_name = "FILE", conflicts_with_all = ["paths", "test_directory", "cases"])]
    input_file: Option<PathBuf>,
    /// Its expected records: {"outputs": [...]}.
    #[arg(short, long, value_name = "FILE", conflicts_with_all = ["paths", "test_directory", "cases"])]
    output_file: Option<PathBuf>,
    /// Files with one JSON object for each test: its statements, inputs and outputs.
    #[arg(long, value_name = "FILE", num_args = 1.., group = "tests")]
    cases: Vec<PathBuf>,
    /// Run only the tests whose name or id contains this text.
    #[arg(long, value_name = "TEXT", conflicts_with = "sql_file")]
    filter: Option<String>,
    /// Restart each query from its changelog after each record.
    #[arg(long)]
    rebuild_state: bool,
    /// Not needed: the tests write no files.
    #[arg(short = 'f', long = "temp-folder", hide = true)]
    _temp_folder: Option<PathBuf>,
    /// The first letter of -td and -tf.
    #[arg(short = 't', action = ArgAction::Count, hide = true)]
    _prefix: u8,
    /// Not supported: functions in Java.
    #[arg(short, long, hide = true)]
    extension_dir: Option<PathBuf>,
}

/// Runs the tests, and says whether all passed.
///
/// # Errors
/// When a file can't be read or understood, or there is no test.
pub fn run(arguments: &Arguments, out: &mut dyn Write) -> Result<bool, String> {
    if arguments.extension_dir.is_some() {
        return Err("Ottla can't load functions in Java. Remove --extension-dir.".to_owned());
    }
    let now_ms = UNIX_EPOCH.elapsed().map_or(0, |time| time.as_millis() as i64);
    let options = Options { now_ms, rebuilds_state: arguments.rebuild_state };
    let mut run = Run { options, filter: arguments.filter.as_deref().unwrap_or_default(), out };
    let count = match (&arguments.sql_file, &arguments.output_file) {
        (Some(statements), Some(outputs)) => run.single(statements, arguments.input_file.as_deref(), outputs)?,
        _ if !arguments.cases.is_empty() => run.cases(&arguments.cases)?,
        _ => run.scripts(arguments.paths.iter().chain(&arguments.test_directory))?,
    };
    match (count.all, &arguments.filter) {
        (0, Some(filter)) => Err(format!("No test has {filter:?} in its name.")),
        (0, None) => Err("The files have no tests.".to_owned()),
        _ => Ok(count.passed == count.all),
    }
}

struct Run<'a> {
    options: Options,
    filter: &'a str,
    out: &'a mut dyn Write,
}

impl Run<'_> {
    fn single(&mut self, statements: &Path, inputs: Option<&Path>, outputs: &Path) -> Result<Count, String> {
        let mut case = Case { statements: vec![read(statements)?], ..Case::default() };
        case.outputs = json_file::outputs(&read(outputs)?).map_err(in_file(outputs))?;
        if let Some(path) = inputs {
            case.inputs = json_file::inputs(&read(path)?).map_err(in_file(path))?;
        }
        let (verdict, mut count) = (case.judge(self.options), Count::default());
        count.add(&verdict);
        self.report(&name_of(statements), &verdict).map(|()| count)
    }

    fn scripts<'p>(&mut self, paths: impl Iterator<Item = &'p PathBuf>) -> Result<Count, String> {
        let (mut count, filter) = (Count::default(), self.filter);
        for path in paths.map(|path| sql_files(path)).collect::<Result<Vec<_>, _>>()?.concat() {
            for script in scripts(&read(&path)?).map_err(in_file(&path))?.iter().filter(|script| script.name.contains(filter)) {
                let verdict = script.judge(self.options);
                count.add(&verdict);
                self.report(&format!("{}: {}", path.display(), script.name), &verdict)?;
            }
        }
        self.print(&format!("{count} tests passed.")).map(|()| count)
    }

    fn cases(&mut self, paths: &[PathBuf]) -> Result<Count, String> {
        let (mut tally, mut with_lost_windows) = (Tally::default(), 0);
        for path in paths {
            let (text, mut with_outputs, mut must_fail) = (read(path)?, Count::default(), Count::default());
            for (number, json) in (1..).zip(json_file::cases(&text).map_err(in_file(path))?) {
                // A case with a wrong field fails alone.
                let (case, verdict) = match json_file::parse::<Case>(json.get()) {
                    Ok(case) if !case.id.contains(self.filter) => continue,
                    Ok(mut case) => {
                        let mut verdict = self.in_each_format(&case, json.get());
                        case.sets_aside_lost_windows = verdict.is_err();
                        if verdict.is_err() && self.in_each_format(&case, json.get()).is_ok() {
                            (verdict, with_lost_windows) = (Ok(()), with_lost_windows + 1);
                            self.print(&format!(
                                ">>> Passed but for final rows that ksqlDB loses: {}: {}",
                                name_of(path),
                                case.id
                            ))?;
                        }
                        (case, verdict)
                    }
                    Err(reason) => {
                        (Case { id: format!("case {number}"), ..Case::default() }, Err(format!("{reason} of the case.")))
                    }
                };
                if case.fails.is_some() { &mut must_fail } else { &mut with_outputs }.add(&verdict);
                if verdict.is_err() {
                    self.report(&format!("{}: {}", name_of(path), case.id), &verdict)?;
                }
            }
            tally.0.push((name_of(path), with_outputs, must_fail));
        }
        self.print(&tally.to_string())?;
        if with_lost_windows > 0 {
            self.print(&format!("In {with_lost_windows} of the passed cases, Ottla also writes final rows that ksqlDB loses."))?;
        }
        Ok(tally.total())
    }

    fn in_each_format(&self, case: &Case, json: &str) -> Result<(), String> {
        if case.format.is_empty() {
            return case.judge(self.options);
        }
        case.format.iter().try_for_each(|format| {
            let variant = json_file::parse::<Case>(&json.replace("{FORMAT}", format));
            let variant = variant.map(|variant| Case { sets_aside_lost_windows: case.sets_aside_lost_windows, ..variant });
            variant.and_then(|variant| variant.judge(self.options)).map_err(|reason| format!("With {format}: {reason}"))
        })
    }

    fn report(&mut self, name: &str, verdict: &Result<(), String>) -> Result<(), String> {
        match verdict {
            Ok(()) => self.print(&format!(">>> Test passed! {name}")),
            Err(reason) => self.print(&format!(">>>>> Test failed: {name}\n{}", distinct(reason)).replace('\n', "\n    ")),
        }
    }

    fn print(&mut self, text: &str) -> Result<(), String> {
        writeln!(self.out, "{}", printable_lines(text)).map_err(|error| format!("The results can't be written: {error}."))
    }
}

/// Escapes combining accents and invisible characters, with which different values would look the same.
fn distinct(text: &str) -> String {
    text.chars().map(|letter| if letter.is_ascii() { letter.to_string() } else { letter.escape_debug().to_string() }).collect()
}

/// The file itself, or the `.sql` files in and below a folder, by name. Links to folders and hidden files are left out.
fn sql_files(path: &Path) -> Result<Vec<PathBuf>, String> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut files = Vec::new();
    for entry in path.read_dir().map_err(in_file(path))? {
        let inner = entry.map_err(in_file(path))?.path();
        let is_sql = inner.extension().is_some_and(|end| end.eq_ignore_ascii_case("sql") || end.eq_ignore_ascii_case("ksql"));
        if !name_of(&inner).starts_with('.') && if inner.is_dir() { !inner.is_symlink() } else { is_sql } {
            files.extend(sql_files(&inner)?);
        }
    }
    files.sort();
    Ok(files)
}

fn read(path: &Path) -> Result<String, String> {
    text_file::read(path).map_err(in_file(path))
}

fn name_of(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

fn in_file<E: Display>(path: &Path) -> impl Fn(E) -> String {
    move |error| printable_lines(&format!("{}: {}.", path.display(), error.to_string().trim_end_matches('.')))
}
