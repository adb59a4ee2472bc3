//! Measures the test coverage of *aimed* faults: crashes, network cuts and pauses that hit a simulated broker exactly between two
//! consecutive actions. The kinds of these two actions ([`Step`]), such as an fsync and a vote, form a *pair*. This module counts
//! how often each pair occurs while faults are allowed, and how often a fault hits it. `aim/draw.rs` chooses the faults for a
//! seed, and `cluster/aim.rs` injects them.

mod draw;

pub(crate) use draw::{add_aims, add_rare_aims};

use ottla_plan::{Blow, Step, Steps};
use std::fmt::{self, Write as _};

const STEPS: usize = Step::ALL.len();
/// All blows, in the order of their numbers.
const BLOWS: [Blow; 3] = [Blow::Pause, Blow::Cut, Blow::Crash];

/// A pair that occurs in so many seeds of a campaign must get all three blows. A rarer pair may miss one by chance, because most
/// of its seeds come to it only once, and one moment takes only one blow.
pub const SEEDS_ENOUGH: u64 = 40;

/// A summary names at most so many pairs.
const NAMED_MAX: usize = 30;

/// The word of a blow in a plan.
pub(crate) fn word(blow: Blow) -> &'static str {
    ottla_plan::Choice::words(&blow)[blow as usize]
}

/// The pairs of one run. Each table has, for every step, the steps that came next.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Moments {
    occurred: [Steps; STEPS],
    hit: [[Steps; STEPS]; BLOWS.len()],
}

impl Moments {
    pub(crate) fn occurs(&mut self, after: Step, before: Step) {
        self.occurred[after.number()].add(before);
    }

    pub(crate) fn hits(&mut self, after: Step, before: Step, blow: Blow) {
        self.hit[blow as usize][after.number()].add(before);
    }

    /// Whether this blow fell between such steps.
    #[must_use]
    pub fn is_hit(&self, after: Step, before: Step, blow: Blow) -> bool {
        self.hit[blow as usize][after.number()].has(before)
    }
}

/// A pair over many runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Pair {
    /// The earlier step.
    pub after: Step,
    /// The later step.
    pub before: Step,
    /// Number of seeds in which the pair occurred.
    pub seeds: u64,
    /// Number of seeds in which a pause, a cut and a crash hit it.
    pub hits: [u64; BLOWS.len()],
}

/// Names the pair and the blows that it lacks.
impl fmt::Display for Pair {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lacking: Vec<&str> = BLOWS.into_iter().filter(|blow| self.hits[*blow as usize] == 0).map(word).collect();
        let seeds = if self.seeds == 1 { "seed" } else { "seeds" };
        write!(f, "{}>{} ({} {seeds}, no {})", self.after.word(), self.before.word(), self.seeds, lacking.join("/"))
    }
}

/// The pairs of many runs.
#[derive(Clone, Debug)]
pub struct Coverage {
    seeds: u64,
    /// All pairs, by `after` and then by `before`.
    pairs: Vec<Pair>,
}

impl Default for Coverage {
    fn default() -> Coverage {
        let row = |after| Step::ALL.map(|before| Pair { after, before, seeds: 0, hits: [0; BLOWS.len()] });
        Coverage { seeds: 0, pairs: Step::ALL.into_iter().flat_map(row).collect() }
    }
}

impl Coverage {
    /// Adds a run.
    pub fn add(&mut self, run: &Moments) {
        self.seeds += 1;
        for pair in self.pairs.iter_mut().filter(|pair| run.occurred[pair.after.number()].has(pair.before)) {
            pair.seeds += 1;
            for blow in BLOWS {
                pair.hits[blow as usize] += u64::from(run.is_hit(pair.after, pair.before, blow));
            }
        }
    }

    /// Number of pairs that occurred.
    #[must_use]
    pub fn occurred(&self) -> usize {
        self.pairs.iter().filter(|pair| pair.seeds > 0).count()
    }

    /// The pairs that occurred and lack a blow, the most frequent one first.
    #[must_use]
    pub fn missed(&self) -> Vec<Pair> {
        let mut missed: Vec<Pair> = self.pairs.iter().filter(|pair| pair.seeds > 0 && pair.hits.contains(&0)).copied().collect();
        missed.sort_by_key(|pair| std::cmp::Reverse(pair.seeds));
        missed
    }

    /// One line with the number of pairs that got all blows, and one that names the most frequent of the others.
    #[must_use]
    pub fn summary(&self) -> String {
        self.lines(NAMED_MAX)
    }

    fn lines(&self, named_max: usize) -> String {
        let (occurred, missed) = (self.occurred(), self.missed());
        let hit = occurred - missed.len();
        let mut text = format!("aim: a crash, a cut and a pause each hit {hit} of the {occurred} pairs of steps that occurred");
        if !missed.is_empty() {
            let named: Vec<String> = missed.iter().take(named_max).map(Pair::to_string).collect();
            write!(text, "\naim: not hit by all three: {}", named.join(", ")).expect("strings take all");
        }
        if missed.len() > named_max {
            write!(text, ", and {} more (--aim lists them)", missed.len() - named_max).expect("strings take all");
        }
        text
    }

    /// Two tables with all pairs, and the summary with all names. The first table has the form of `sim/src/aim/pairs.txt`.
    #[must_use]
    pub fn tables(&self) -> String {
        let occurs = self.table(&|pair| (pair.seeds * 1_000).div_ceil(self.seeds.max(1)).to_string());
        let hits = self.table(&|pair| format!("{}/{}/{}", pair.hits[0], pair.hits[1], pair.hits[2]));
        format!(
            "# Seeds out of 1,000 in which the step of the column came right after the step of the row.\n{occurs}\n\
             # Seeds in which a pause/a cut/a crash hit that moment.\n{hits}\n{}",
            self.lines(usize::MAX)
        )
    }

    fn table(&self, cell: &dyn Fn(&Pair) -> String) -> String {
        let line = |head: &str, cells: Vec<String>| {
            cells.iter().fold(format!("{head:<10}"), |line, cell| format!("{line} {cell:>10}")) + "\n"
        };
        let outputs = Step::ALL.into_iter().filter(|step| step.is_output());
        let mut text = line("after", outputs.map(|step| step.word().to_string()).collect());
        for row in self.pairs.chunks(STEPS) {
            let pairs = row.iter().filter(|pair| pair.before.is_output());
            text += &line(row[0].after.word(), pairs.map(|pair| if pair.seeds == 0 { ".".into() } else { cell(pair) }).collect());
        }
        text
    }
}
