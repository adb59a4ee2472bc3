//! Bounds how often the simulated operator restores a file from a backup (`cluster/repairs.rs`).
//!
//! A seed with a restore does not show that the brokers recover alone. The bound for all seeds notices faults that destroy more.
//! The bound for seeds with damage notices an operator who restores what brokers can repair. The book states both
//! (`guarantees.md`).

use crate::report::Counters;
use std::fmt;

/// At most so many of 100 seeds have a restore.
const PERCENT_OF_ALL_MAX: u64 = 22;
/// And at most so many of 100 seeds with damage.
const PERCENT_OF_DAMAGED_MAX: u64 = 82;
/// A campaign may have so many more by chance, whatever its size.
const SLACK_SEEDS: u64 = 35;

/// Counts the seeds of a campaign in which the operator restored a file.
#[derive(Clone, Copy, Debug, Default)]
pub struct Restores {
    seeds: u64,
    with_damage: u64,
    with_restore: u64,
}

impl Restores {
    /// Adds one seed.
    pub(super) fn add(&mut self, counters: &Counters) {
        self.seeds += 1;
        self.with_damage += u64::from(counters.damaged > 0);
        self.with_restore += u64::from(counters.restored > 0);
    }

    /// Checks the bounds. They hold for ordinary seeds: without a given plan, a chosen kind of client, or a deliberate bug.
    ///
    /// # Errors
    /// Too many seeds have a restore.
    pub fn check(&self) -> Result<(), String> {
        let bounds = [(PERCENT_OF_ALL_MAX, self.seeds, "seeds"), (PERCENT_OF_DAMAGED_MAX, self.with_damage, "seeds with damage")];
        for (percent, seeds, what) in bounds {
            if self.with_restore > allowed(percent, seeds) {
                return Err(format!(
                    "The operator restores files in at most {percent} % of the {what} plus {SLACK_SEEDS}, \
                     but it did in {} of {seeds}.",
                    self.with_restore
                ));
            }
        }
        Ok(())
    }
}

/// The counts, in the form of the summary line.
impl fmt::Display for Restores {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "seeds_with_damage={} seeds_with_restore={}", self.with_damage, self.with_restore)
    }
}

fn allowed(percent: u64, seeds: u64) -> u64 {
    seeds * percent / 100 + SLACK_SEEDS
}

#[cfg(test)]
mod tests {
    use super::*;

    fn campaign(seeds: u64, with_damage: u64, with_restore: u64) -> Restores {
        let mut restores = Restores::default();
        for n in 0..seeds {
            let (damaged, restored) = (9 * u64::from(n < with_damage), 3 * u64::from(n < with_restore));
            restores.add(&Counters { damaged, restored, ..Counters::default() });
        }
        restores
    }

    #[test]
    fn one_seed_beyond_either_bound_fails_a_campaign() {
        assert_eq!(campaign(1_000, 1_000, 255).check(), Ok(()));
        assert!(campaign(1_000, 1_000, 256).check().unwrap_err().contains("256 of 1000"));
        assert_eq!(campaign(1_000, 250, 240).check(), Ok(()));
        assert!(campaign(1_000, 250, 241).check().unwrap_err().contains("241 of 250"));
    }

    /// The shares are a little above the measured ones. Each seed is a toss of a coin, so the count is binomial.
    #[test]
    fn fewer_than_one_campaign_in_a_million_fails_by_chance() {
        for (share, percent) in [(0.19_f64, PERCENT_OF_ALL_MAX), (0.77, PERCENT_OF_DAMAGED_MAX)] {
            for seeds in (10..=5_000).step_by(10) {
                let (mut log_chance, mut beyond) = (seeds as f64 * (1.0 - share).ln(), 0.0);
                for count in 1..=seeds {
                    log_chance += ((seeds - count + 1) as f64 / count as f64 * share / (1.0 - share)).ln();
                    beyond += if count > allowed(percent, seeds) { log_chance.exp() } else { 0.0 };
                }
                assert!(beyond < 0.5e-6, "{seeds} seeds exceed {percent} % with a chance of {beyond}");
            }
        }
    }
}
