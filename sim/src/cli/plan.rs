//! `sim plan`: prints the plan that a random seed generates: the settings, topics, clients, faults and client operations of its
//! run.

use super::Job;
use super::source::Source;
use super::words::Words;

/// `sim plan --help`.
pub const HELP: &str = "\
Print the plan of a seed: its settings, faults and client operations. You can edit the plan and replay it.

Usage: cargo sim plan SEED|PLAN [OPTIONS]

  --plan FILE        keep the lines of this plan, and draw only the others from the seed
  --mutant NUMBER    add a `bug` line with this deliberate bug

With the file of a plan, the command checks it and prints it in order. The book's page \"The plan language\" explains every line.

Example:
  cargo sim plan 4490 > 4490.plan
  cargo sim replay 4490.plan";

/// Takes the options of the command.
pub fn parse(words: &mut Words) -> Result<Job, String> {
    let source = Source::parse(words, "plan")?;
    Ok(Box::new(move || super::print(&source.load()?.0.to_string())))
}
