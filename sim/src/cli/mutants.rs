//! `sim mutants`: runs seeds until a check catches each deliberate bug. Prints the first such seed and the check that failed.

use super::words::Words;
use ottla_core::mutant::Mutant;
use ottla_sim::Options;
use ottla_sim::campaign::{self, Campaign, MUTANT_SEEDS, MUTANTS_NOT_CAUGHT};

/// The bugs to catch, and the seeds for each of them.
pub struct Hunt {
    seeds: u64,
    base: u64,
    workers: usize,
    only: Option<(u32, Mutant)>,
}

impl Hunt {
    /// Takes the options of the command.
    pub fn parse(words: &mut Words) -> Result<Hunt, String> {
        Ok(Hunt {
            seeds: words.number("--max-seeds", MUTANT_SEEDS)?,
            base: words.number("--base", 0)?,
            workers: words.workers()?,
            only: words.mutant("--only")?,
        })
    }

    /// Runs seeds for each bug until a check fails, and prints the table. Returns the exit code.
    pub fn run(&self) -> u8 {
        let mut survivors = 0;
        println!("{:>6}  {:<30} {:<22} {:>8}", "number", "deliberate bug", "caught by", "in seed");
        for (number, mutant) in Mutant::ALL.into_iter().filter(|(n, _)| self.only.is_none_or(|(o, _)| o == *n)) {
            if self.only.is_none() && MUTANTS_NOT_CAUGHT.contains(&number) {
                println!("{number:>6}  {:<30} a test of the core", format!("{mutant:?}"));
                continue;
            }
            let campaign = Campaign {
                base: self.base,
                seeds: self.seeds,
                workers: self.workers,
                is_checked_twice: campaign::needs_two_runs(mutant),
                options: Options { mutant, is_traced: false },
                failures_max: 1,
                is_madsim: false,
            };
            let summary = campaign::run(&campaign, |_| ());
            let name = format!("{mutant:?}");
            match summary.failures.first() {
                Some(report) => {
                    let check = report.failure.as_ref().map_or("", |f| f.check.as_str());
                    println!("{number:>6}  {name:<30} {check:<22} {:>8}", report.seed);
                }
                None => {
                    survivors += 1;
                    println!("{number:>6}  {name:<30} NOT CAUGHT in {} seeds", self.seeds);
                }
            }
        }
        u8::from(survivors > 0)
    }
}
