//! `sim mutants`: measures how well the simulator finds deliberate bugs (*mutants*). For each bug, it runs random seeds until a
//! check fails, and minimizes that failure. It can also rewrite the regression tests in `sim/plans`.

mod table;

use self::table::Row;
use super::Job;
use super::survivors::{self, Search};
use super::words::{Words, number};
use ottla_core::mutant::Mutant;
use ottla_plan::Plan;
use ottla_sim::campaign::{Campaign, mutant_of};
use ottla_sim::corpus::{self, Entry, hunting};
use ottla_sim::shrink::{save_path, shrink};
use ottla_sim::{draw_plan, files, workers};
use std::time::{Duration, Instant};

/// `sim mutants --help`.
pub const HELP: &str = "\
Measure the simulator with deliberate bugs. For each bug, the command runs seeds until a check fails, and shrinks this failure.
It prints one table. All bugs together take about half an hour on two processors.

Usage: cargo sim mutants [OPTIONS]

  --list                only list the bugs with their numbers
  --only NUMBERS        only these bugs, such as 3,16,42
  --bases N             search so often for each bug, each time a million seeds further (default 5)
  --base SEED           first seed of the first search (default 0)
  --max-seeds N         a bug survives if one search needs more seeds (default 5000)
  --shrink-seconds N    shrink each bug for at most so long, 0 for not at all (default 60)
  --workers N           number of threads (default: one per processor)
  --write               renew the plans of these bugs in sim/plans; `cargo fix-all` then renews the book's table
  --madsim              under madsim: try each bug's plans, then search once, and shrink nothing; --write saves the survivors in
                        target/sim/madsim-survivors.md
  --dice N              with --madsim: run each plan with so many dice before the search (default 300)

Exit code: 0 if every bug died, 1 if one survived or if a plan failed without a deliberate bug.
Under madsim, one bug in ten may survive.

Example:
  cargo sim mutants --only 3,42
  cargo sim mutants --madsim --only 3
  cargo sim mutants --list";

/// The searches for one bug begin so many seeds apart.
const BASES_APART: u64 = 1_000_000;

struct Hunt {
    bugs: Vec<Mutant>,
    bases: u64,
    base: u64,
    seeds_max: u64,
    limit: Duration,
    workers: usize,
    writes: bool,
}

/// The searches for one bug.
struct Kills {
    row: Row,
    /// The plan of the first kill.
    plan: Option<Plan>,
    /// Seeds that fail without the bug, too. They are no kills.
    strays: Vec<u64>,
}

/// Takes the options of the command.
pub fn parse(words: &mut Words) -> Result<Job, String> {
    let only = words.value("--only", "numbers of bugs")?;
    let bug =
        |word| mutant_of(number(word).filter(|n| *n > 0).ok_or_else(|| format!("--only needs numbers of bugs, not {word}"))?);
    let hunt = Hunt {
        bugs: match &only {
            Some(list) => list.split(',').map(bug).collect::<Result<_, _>>()?,
            None => Mutant::ALL.map(|(_, mutant)| mutant).into(),
        },
        bases: words.number("--bases", table::BASES)?.max(1),
        base: words.number("--base", 0)?,
        seeds_max: words.number("--max-seeds", table::SEEDS_WORST)?,
        limit: Duration::from_secs(words.number("--shrink-seconds", table::SHRINK_SECONDS)?),
        workers: words.workers()?,
        writes: words.flag("--write"),
    };
    if words.flag("--list") {
        let lines: Vec<String> = hunt.bugs.iter().map(|bug| format!("{:>3}  {}\n", bug.number(), bug.description())).collect();
        return Ok(Box::new(move || super::print(&lines.concat())));
    }
    if words.flag("--madsim") {
        let Hunt { bugs, base, seeds_max, workers, writes, .. } = hunt;
        if writes && only.is_some() {
            return Err("the list of survivors covers all bugs, so --write takes no --only".into());
        }
        let dice = words.number("--dice", survivors::DICE)?;
        let search = Search { bugs, dice, seeds: base..base.saturating_add(seeds_max), workers, writes };
        return Ok(Box::new(move || search.run()));
    }
    Ok(Box::new(move || hunt.run()))
}

impl Hunt {
    fn run(&self) -> Result<u8, String> {
        // Each search has one thread, so that it runs no seed in vain. Each shrinking has all of them, as `sim shrink` has.
        let all_kills = workers::all(self.bugs.len(), self.workers, &|n| self.search(self.bugs[n]));
        let (mut rows, mut strays) = (Vec::new(), Vec::new());
        for (&bug, Kills { mut row, plan, strays: seeds }) in self.bugs.iter().zip(all_kills) {
            strays.extend(
                seeds.iter().map(|seed| format!("Seed {seed} fails without a deliberate bug: cargo sim shrink {seed}\n")),
            );
            if let Some(plan) = plan.filter(|_| !self.limit.is_zero()) {
                strays.extend(self.shrink(bug, &plan, &mut row)?);
            }
            rows.push(row);
        }
        strays.sort();
        strays.dedup();
        super::print(&format!("{}{}", table::text(&rows, self.limit.as_secs()), strays.concat()))?;
        Ok(u8::from(!strays.is_empty() || rows.iter().any(Row::has_survived)))
    }

    /// Searches from each base, until the bug survives one search.
    fn search(&self, bug: Mutant) -> Kills {
        let mut kills = Kills { row: Row::new(bug), plan: None, strays: Vec::new() };
        let mut cpu_ms = Vec::new();
        for base in (0..self.bases).map(|n| self.base.wrapping_add(n.wrapping_mul(BASES_APART))) {
            let clock = CpuClock::start();
            let kill = (0..self.seeds_max).find_map(|n| {
                let plan = draw_plan(base.wrapping_add(n));
                let failure = hunting(bug).judge(&plan).failure?;
                let spent_ms = clock.elapsed_ms();
                if hunting(Mutant::None).judge(&plan).failure.is_some() {
                    kills.strays.push(plan.seed);
                    return None;
                }
                Some((n + 1, spent_ms, plan, failure.check))
            });
            let Some((seeds, spent_ms, plan, check)) = kill else {
                kills.row.survived = Some(self.seeds_max);
                break;
            };
            kills.row.seeds.push(seeds);
            cpu_ms.push(spent_ms);
            if kills.plan.is_none() {
                (kills.plan, kills.row.check) = (Some(plan), check);
            }
        }
        kills.row.cpu_ms = table::median(cpu_ms);
        eprintln!("bug {}: seeds to the first kill: {}", bug.number(), kills.row.all_seeds());
        kills
    }

    /// Shrinks the first kill. Returns a sentence if a plan on the way failed without the bug.
    fn shrink(&self, bug: Mutant, plan: &Plan, row: &mut Row) -> Result<Option<String>, String> {
        let (start, number) = (Instant::now(), bug.number());
        let shrunk = shrink(plan, &Campaign { workers: self.workers, ..hunting(bug) }, self.limit)?;
        let size = |plan: &Plan| (plan.fault_count(), plan.operations.len());
        row.shrunk = Some((size(&shrunk.plan), millis(start.elapsed())));
        eprintln!(
            "bug {number}: faults and operations {:?} -> {:?} in {} tries",
            shrunk.before,
            size(&shrunk.plan),
            shrunk.tries
        );
        if self.writes {
            let lines = |plan: &Plan| plan.fault_count() + plan.operations.len();
            let is_better = |old: Entry| lines(&old.plan) < lines(&shrunk.plan) && old.kill(bug, 0).is_some();
            if !Entry::read(corpus::path_of(bug)).is_ok_and(is_better) {
                let plan = Plan { comments: vec![bug.description().into()], ..shrunk.plan.clone() };
                files::write(&corpus::path_of(bug), &plan.to_string())?;
            }
        }
        shrunk.save_stray(&save_path(&format!("bug-{number}")))
    }
}

/// Measures the processor time of this thread. Only Linux tells it without a library; elsewhere this is the time that passes.
struct CpuClock {
    start: Instant,
    used: Option<Duration>,
}

impl CpuClock {
    fn start() -> CpuClock {
        CpuClock { start: Instant::now(), used: CpuClock::used() }
    }

    fn used() -> Option<Duration> {
        let text = std::fs::read_to_string("/proc/thread-self/schedstat").ok()?;
        Some(Duration::from_nanos(text.split(' ').next()?.parse().ok()?))
    }

    fn elapsed_ms(&self) -> u64 {
        millis(CpuClock::used().zip(self.used).map_or_else(|| self.start.elapsed(), |(now, before)| now.saturating_sub(before)))
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
