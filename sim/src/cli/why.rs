//! `sim why`: prints all that happened to one record in a simulation, from its produce request over the replicas to the
//! consumers.

use super::source::Source;
use super::words::Words;
use super::{Job, print, replay};
use ottla_sim::{Options, World};

/// `sim why --help`.
pub const HELP: &str = "\
Print the path of one record: who sent it, which replicas appended and fsynced it, when it was committed and acknowledged,
who read it, and how it ended. If several records had the offset one after the other, each gets its path.

Usage: cargo sim why SEED|PLAN TOPIC-PARTITION@OFFSET [OPTIONS]

  --plan FILE        keep the lines of this plan, and draw only the others from the seed
  --mutant NUMBER    build this deliberate bug into the brokers, 0 for none (default: the plan's `bug` line)
  --madsim           run the real network shell over madsim

The events have the same numbers in `cargo sim replay` with --trace, --html and --until.

Exit code: as for `cargo sim run`.

Example:
  cargo sim why 4490 t0-0@0";

/// Takes the options of the command.
pub fn parse(words: &mut Words) -> Result<Job, String> {
    let world = World::of(words.flag("--madsim"));
    let source = Source::parse(words, "why")?;
    let word = words.word().ok_or("why needs a record after the seed or plan, for example t0-0@5")?;
    let (partition, offset) =
        place(&word).ok_or_else(|| format!("{word} is no record; write TOPIC-PARTITION@OFFSET, for example t0-0@5"))?;
    Ok(Box::new(move || {
        let (plan, mutant) = source.load()?;
        let options = Options { mutant, ..Options::default() };
        let (report, text) = world.why(&plan, &options, &partition, offset).map_err(|error| error.to_string())?;
        let broken =
            report.failure.as_ref().map(|one| format!("\nThe run ends because check {} fails. {}\n", one.check, one.what));
        print(&(replay::numbering(&plan) + &text + &broken.unwrap_or_default()))?;
        Ok(report.failure.map_or(0, |failure| failure.kind.exit_code()))
    }))
}

/// Reads `TOPIC-PARTITION@OFFSET`.
fn place(word: &str) -> Option<(String, i64)> {
    let (name, offset) = word.rsplit_once('@')?;
    let (topic, partition) = name.rsplit_once('-').filter(|(topic, _)| !topic.is_empty())?;
    Some((format!("{topic}-{}", partition.parse::<u32>().ok()?), offset.parse().ok().filter(|offset| *offset >= 0)?))
}
