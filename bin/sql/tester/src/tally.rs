//! [`Tally`]: counts cases for each file. Those that must fail count apart, because a program that refuses everything passes them.

use std::fmt;

/// Passed tests, and all tests.
#[derive(Clone, Copy, Default)]
pub struct Count {
    pub passed: usize,
    pub all: usize,
}

impl Count {
    /// Counts one test.
    pub fn add(&mut self, verdict: &Result<(), String>) {
        self.all += 1;
        self.passed += usize::from(verdict.is_ok());
    }

    fn plus(self, other: Count) -> Count {
        Count { passed: self.passed + other.passed, all: self.all + other.all }
    }
}

impl fmt::Display for Count {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.pad(&format!("{} of {}", self.passed, self.all))
    }
}

/// For each file: its name, the cases with outputs, and the cases that must fail.
#[derive(Default)]
pub struct Tally(pub Vec<(String, Count, Count)>);

impl Tally {
    /// All cases of all files.
    pub fn total(&self) -> Count {
        self.0.iter().fold(Count::default(), |sum, (_, with_outputs, must_fail)| sum.plus(*with_outputs).plus(*must_fail))
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let width = self.0.iter().map(|(name, ..)| name.chars().count()).fold("FILE".len(), usize::max);
        writeln!(out, "{:width$}  {:>14}  {:>12}", "FILE", "WITH OUTPUTS", "MUST FAIL")?;
        let mut sums = [Count::default(); 2];
        for (name, with_outputs, must_fail) in &self.0 {
            writeln!(out, "{name:width$}  {with_outputs:>14}  {must_fail:>12}")?;
            sums = [sums[0].plus(*with_outputs), sums[1].plus(*must_fail)];
        }
        write!(out, "{:width$}  {:>14}  {:>12}", "all", sums[0], sums[1])
    }
}
