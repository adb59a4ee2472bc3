//! Parses the arguments that select one simulation: `SEED` or `PLAN` (a file that lists faults and client operations), with
//! `--plan FILE` and `--mutant NUMBER`.
//!
//! `--mutant NUMBER` gives the simulated brokers a deliberate bug, and `--mutant 0` gives them none. Without this option, the
//! `bug` line of the test's plan file decides.

use super::words::{Words, number};
use ottla_core::mutant::Mutant;
use ottla_plan::Plan;
use ottla_sim::campaign::mutant_of;
use ottla_sim::files::shown;
use ottla_sim::{check_plan, draw_around, draw_plan};
use std::fmt;
use std::io::Read as _;
use std::path::Path;

/// The file of a plan has at most so many bytes.
const FILE_BYTES_MAX: u64 = 256 << 20;

/// The arguments that name one run.
#[derive(Clone, Debug)]
pub struct Source {
    /// The seed. With a file, it draws only the lines that the file does not state.
    pub seed: Option<u64>,
    /// The file of a plan.
    pub file: Option<String>,
    /// The value of `--mutant`.
    pub bug: Option<u64>,
}

impl Source {
    /// Takes the arguments. Call it after all other options with a value, because it takes the first word that is left.
    pub fn parse(words: &mut Words, command: &str) -> Result<Source, String> {
        let options = Source::parse_options(words)?;
        let word = words.word().ok_or_else(|| format!("{command} needs a seed or the file of a plan, for example 4490"))?;
        match number(&word) {
            Some(seed) => Ok(Source { seed: Some(seed), ..options }),
            None if options.file.is_some() => Err(format!("--plan needs a seed, not {word}")),
            None => Ok(Source { file: Some(word), ..options }),
        }
    }

    /// Takes only `--plan` and `--mutant`. `--bug` means the same, as in `cargo jepsen`.
    pub fn parse_options(words: &mut Words) -> Result<Source, String> {
        let bug = words.optional_number("--mutant")?.or(words.optional_number("--bug")?);
        mutant_of(bug.unwrap_or(0))?;
        Ok(Source { seed: None, file: words.value("--plan", "a file")?, bug })
    }

    /// The plan of the run, which the simulator accepts, and the deliberate bug of its brokers. The plan's `bug` line names it.
    pub fn load(&self) -> Result<(Plan, Mutant), String> {
        let mut plan = match (self.read()?, self.seed) {
            (Some(given), Some(seed)) => draw_around(&given, seed),
            (Some(plan), None) => plan,
            (None, seed) => draw_plan(seed.unwrap_or(0)),
        };
        check_plan(&plan).map_err(|error| format!("{}: {error}", self.file.as_deref().unwrap_or("the seed's plan")))?;
        if let Some(bug) = plan.bug.filter(|_| self.bug.is_none()) {
            eprintln!("The brokers have deliberate bug {bug}, as the plan says. `--mutant 0` runs them without it.");
        }
        plan.bug = self.bug.or(plan.bug).filter(|bug| *bug != 0);
        let mutant = mutant_of(plan.bug.unwrap_or(0))?;
        Ok((plan, mutant))
    }

    /// The plan in the file, as it is.
    pub fn read(&self) -> Result<Option<Plan>, String> {
        let Some(file) = &self.file else { return Ok(None) };
        let mut text = String::new();
        let bytes = std::fs::File::open(file).and_then(|open| open.take(FILE_BYTES_MAX).read_to_string(&mut text));
        if bytes.map_err(|error| format!("the plan {file} can't be read: {error}"))? as u64 == FILE_BYTES_MAX {
            return Err(format!("the plan {file} is too long; the simulator reads less than {FILE_BYTES_MAX} bytes"));
        }
        Plan::parse(&text).map(Some).map_err(|error| format!("{file}: {error}"))
    }
}

/// The arguments again, for a command that the user can copy.
impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.seed, self.file.as_deref().map(|file| shown(Path::new(file)))) {
            (Some(seed), Some(file)) => write!(f, "{seed} --plan {file}")?,
            (None, Some(file)) => f.write_str(&file)?,
            (seed, None) => write!(f, "{}", seed.unwrap_or(0))?,
        }
        self.bug.map_or(Ok(()), |bug| write!(f, " --mutant {bug}"))
    }
}
