//! Writes a Markdown table of the deliberate bugs that test the simulator's checks, and sentences that compare the results with
//! the goals.

use ottla_core::mutant::Mutant;
use ottla_sim::shrink::{FAULTS_GOAL, OPERATIONS_GOAL, is_small};

/// Number of searches for each bug.
pub const BASES: u64 = 5;
/// The goal: the median bug dies within so many seeds,
const SEEDS_MEDIAN: u64 = 100;
/// and every bug within so many.
pub const SEEDS_WORST: u64 = 5_000;
/// The goal: so many percent of the bugs shrink to a small plan,
const SMALL_PERCENT: usize = 95;
/// within so many seconds.
pub const SHRINK_SECONDS: u64 = 60;

const HEAD: &str = "\
| bug | mistake | seeds, median | seeds of each search | CPU s, median | check | faults | operations | shrunk in s |
|--:|---|--:|---|--:|---|--:|--:|--:|
";

/// The figures of one bug.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Row {
    bug: Mutant,
    /// For each search that killed the bug, the number of its seeds.
    pub seeds: Vec<u64>,
    /// The number of seeds of a search that the bug survived.
    pub survived: Option<u64>,
    /// The median of the milliseconds of processor time up to a kill.
    pub cpu_ms: u64,
    /// The check of the first kill.
    pub check: String,
    /// Faults and operations of the smallest plan of the first kill, and the milliseconds of its search.
    pub shrunk: Option<((usize, usize), u64)>,
}

/// The middle value; the greater one of two, and 0 of none.
pub fn median(mut values: Vec<u64>) -> u64 {
    values.sort_unstable();
    values.get(values.len() / 2).copied().unwrap_or(0)
}

impl Row {
    /// A bug before its first search.
    pub fn new(bug: Mutant) -> Row {
        Row { bug, seeds: Vec::new(), survived: None, cpu_ms: 0, check: String::new(), shrunk: None }
    }

    /// Whether the bug survived one of its searches.
    pub fn has_survived(&self) -> bool {
        self.survived.is_some()
    }

    /// The seeds of each search, as text.
    pub fn all_seeds(&self) -> String {
        let seeds = self.seeds.iter().map(u64::to_string).chain(self.survived.map(|seeds| format!(">{seeds}")));
        seeds.collect::<Vec<_>>().join(", ")
    }

    fn median_seeds(&self) -> u64 {
        if self.has_survived() { u64::MAX } else { median(self.seeds.clone()) }
    }

    fn write(&self) -> String {
        let seconds = |ms: u64| format!("{}.{:02}", ms / 1_000, ms % 1_000 / 10);
        let median = if self.has_survived() { "**SURVIVED**".into() } else { self.median_seeds().to_string() };
        let shrunk = self.shrunk.map_or("- | - | -".into(), |((faults, ops), ms)| format!("{faults} | {ops} | {}", seconds(ms)));
        let (number, mistake, cpu) = (self.bug.number(), self.bug.description(), seconds(self.cpu_ms));
        format!("| {number} | {mistake} | {median} | {} | {cpu} | {} | {shrunk} |\n", self.all_seeds(), self.check)
    }
}

/// The table, and below it one sentence for each goal. The shrinker had `seconds` for each bug.
pub fn text(rows: &[Row], seconds: u64) -> String {
    let is_whole = rows.len() == Mutant::ALL.len() && rows.iter().all(|row| row.seeds.len() as u64 >= BASES);
    let verdict = |is_met: bool| match (is_met, is_whole) {
        (true, true) => "met",
        (true, false) => "met so far, but it needs all bugs and five searches",
        (false, _) => "**NOT MET**",
    };
    let (count, dead) = (rows.len(), rows.iter().filter(|row| !row.has_survived()).count());
    let middle = median(rows.iter().map(Row::median_seeds).collect());
    let worst = rows.iter().flat_map(|row| row.seeds.iter().copied()).max().unwrap_or(0);
    let middle_text = if middle == u64::MAX { "survives".into() } else { format!("needs {middle} seeds") };
    let mut text = format!(
        "{HEAD}{}\n- This table has {count} of {} deliberate bugs. {dead} of them died in every search. The median bug {middle_text}, \
         and the slowest kill needed {worst}.\n  The goal (all die, the median within {SEEDS_MEDIAN} seeds, the worst within \
         {SEEDS_WORST}) is {}.\n",
        rows.iter().map(Row::write).collect::<String>(),
        Mutant::ALL.len(),
        verdict(dead == count && middle <= SEEDS_MEDIAN && worst <= SEEDS_WORST),
    );
    if rows.iter().any(|row| row.shrunk.is_some()) {
        // A search with the limit of the goal ends with the run that it has begun, a moment after the limit.
        let is_in_time = |ms: u64| ms / 1_000 <= SHRINK_SECONDS;
        let small =
            rows.iter().filter_map(|row| row.shrunk).filter(|((faults, ops), ms)| is_small(*faults, *ops) && is_in_time(*ms));
        let small = small.count();
        text += &format!(
            "- {small} of {count} bugs shrank to at most {FAULTS_GOAL} faults and {OPERATIONS_GOAL} client operations within \
             {} s.\n  The goal ({SMALL_PERCENT} % within {SHRINK_SECONDS} s) is {}.\n",
            seconds.min(SHRINK_SECONDS),
            verdict(100 * small >= SMALL_PERCENT * count),
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_has_its_figures_and_a_survivor_misses_the_goals() {
        let dead = Row {
            seeds: vec![9, 1, 4],
            cpu_ms: 120,
            check: "I7".into(),
            shrunk: Some(((1, 2), 1_500)),
            ..Row::new(Mutant::Canary)
        };
        let page = text(std::slice::from_ref(&dead), SHRINK_SECONDS);
        assert!(page.contains("| 4 | 9, 1, 4 | 0.12 | I7 | 1 | 2 | 1.50 |") && !page.contains("NOT MET"), "{page}");
        assert_eq!(page.matches("met so far").count(), 2, "{page}");
        let alive = Row { survived: Some(5_000), ..Row::new(Mutant::AckBeforeFsync) };
        let page = text(&[alive, dead], SHRINK_SECONDS);
        assert!(page.contains("| **SURVIVED** | >5000 |"), "{page}");
        assert_eq!(page.matches("NOT MET").count(), 2, "{page}");
    }
}
