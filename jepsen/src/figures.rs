//! Counts the injected faults and the checked results of all test rounds, for the table that `jepsen run` prints at its end.

use crate::journal::Replays;
use crate::workload::Successes;
use ottla_history::Verdict;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

/// The effect of one fault.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// A process ended or stopped, packets or requests of a disk were hit, a volume was full, or a broker showed the wrong time.
    Bit,
    /// The fault was injected, but no effect could be seen.
    Unnoticed,
    /// The broker was down already.
    Missed,
    /// The fault was not injected, for this reason.
    Skipped(String),
}

impl Outcome {
    /// The outcome of a fault that was injected.
    pub fn of(has_bitten: bool) -> Outcome {
        if has_bitten { Outcome::Bit } else { Outcome::Unnoticed }
    }

    fn column(&self) -> usize {
        match self {
            Outcome::Bit => 0,
            Outcome::Unnoticed => 1,
            Outcome::Missed => 2,
            Outcome::Skipped(_) => 3,
        }
    }
}

/// The row for the test of one broker with a full disk, which precedes the rounds.
pub const FULL_DISK_STORY: &str = "disk full of records";

const COLUMNS: [&str; 4] = ["bit", "unnoticed", "missed", "skipped"];

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(COLUMNS[self.column()])
    }
}

/// The sums of a run.
#[derive(Default)]
pub struct Figures {
    /// The work of the clients during the faults.
    pub successes: Successes,
    /// The replays of journals during the faults.
    pub replays: Replays,
    /// The volumes that filled up while they had a journal.
    pub full_journals: u64,
    faults: BTreeMap<String, [u64; 4]>,
    reasons: BTreeSet<(String, String)>,
    evidence: Vec<(&'static str, u64)>,
    allowed: BTreeMap<&'static str, u64>,
    recoveries: Vec<Duration>,
}

impl Figures {
    /// Counts a fault. Prints the reason why it was skipped, once.
    pub fn add_fault(&mut self, name: String, outcome: Outcome) {
        self.faults.entry(name.clone()).or_default()[outcome.column()] += 1;
        if let Outcome::Skipped(reason) = outcome
            && self.reasons.insert((name.clone(), reason.clone()))
        {
            println!("SKIPPED {name}: {reason}");
        }
    }

    /// Counts the time from the healing until all replicas were in sync.
    pub fn add_recovery(&mut self, time: Duration) {
        self.recoveries.insert(self.recoveries.partition_point(|other| *other < time), time);
    }

    /// Counts the evidence of a round.
    pub fn add_verdict(&mut self, verdict: &Verdict) {
        let compared = &verdict.compared;
        let rows = [
            ("rounds judged", 1),
            ("anomalies", verdict.broken().map(|finding| finding.count).sum()),
            ("operations that succeeded", compared.ok),
            ("operations that failed", compared.failed),
            ("operations with an unknown outcome", compared.unknown),
            ("records acknowledged", compared.acknowledged),
            ("records polled", compared.polled),
            ("transactions committed", compared.committed),
            ("transactions aborted", compared.aborted),
            ("offsets committed", compared.offsets_committed),
            ("rebalances", compared.rebalances),
            ("topics deleted", compared.topics_deleted),
        ];
        let before = |place: usize| self.evidence.get(place).map_or(0, |(_, sum)| *sum);
        self.evidence = rows.into_iter().enumerate().map(|(place, (name, count))| (name, before(place) + count)).collect();
        for finding in verdict.findings.iter().filter(|finding| finding.allowed.is_some()) {
            *self.allowed.entry(finding.anomaly.name()).or_default() += finding.count;
        }
    }

    /// The reason why a run without anomalies proves nothing, if there is one.
    pub fn emptiness(&self) -> Option<String> {
        let mut injected = self.faults.iter().filter(|(name, _)| *name != FULL_DISK_STORY).peekable();
        if injected.peek().is_some() && injected.all(|(_, counts)| counts[0] == 0) {
            return Some("no fault bit".to_string());
        }
        let never = self.successes.never();
        (!never.is_empty()).then(|| format!("during the faults, no client could {}", never.join(", or ")))
    }

    /// The kinds of faults in the plans that never bit. The run says nothing about them.
    pub fn untried(&self) -> Vec<&str> {
        let lacks_replay = self.replays.needed == 0 && self.faults.keys().any(|name| name.ends_with("power-cut"));
        let names = self.faults.iter().filter(|(_, counts)| counts[0] == 0).map(|(name, _)| name.as_str());
        names.chain(lacks_replay.then_some("a power cut that leaves records only in a journal")).collect()
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let total: [u64; 4] = std::array::from_fn(|column| self.faults.values().map(|counts| counts[column]).sum());
        writeln!(f, "{:<24}{}", "fault", COLUMNS.map(|name| format!("{name:>11}")).concat())?;
        for (name, counts) in self.faults.iter().map(|(name, counts)| (name.as_str(), counts)).chain([("all", &total)]) {
            writeln!(f, "{name:<24}{}", counts.map(|count| format!("{count:>11}")).concat())?;
        }
        writeln!(f)?;
        let journals = [
            ("journals replayed", self.replays.all),
            ("replays that restored records", self.replays.needed),
            ("full disks with a journal", self.full_journals),
        ];
        for (name, count) in self.evidence.iter().chain(&journals) {
            writeln!(f, "{name:<36}{count:>10}")?;
        }
        for (name, count) in &self.allowed {
            writeln!(f, "{:<36}{count:>10}", format!("allowed: {name}"))?;
        }
        if let Some(longest) = self.recoveries.last() {
            let median = self.recoveries[self.recoveries.len() / 2];
            writeln!(f, "from the healing until all replicas are in sync: median {median:.1?}, longest {longest:.1?}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn power_cuts_say_nothing_about_the_journal_until_a_replay_restores_records() {
        let mut figures = Figures::default();
        figures.add_fault("crash power-cut".to_string(), Outcome::Bit);
        for (bytes, untried) in [(0, 1), (70, 0)] {
            figures
                .replays
                .add(&format!("the broker has replayed the journal of data folder d, segments: 3, restored_bytes: {bytes}"));
            assert_eq!(figures.untried().len(), untried);
        }
    }

    #[test]
    fn a_run_in_which_no_fault_bit_proves_nothing() {
        let mut figures = Figures::default();
        figures.add_fault(FULL_DISK_STORY.to_string(), Outcome::Bit);
        assert_eq!(figures.emptiness(), None, "the run has no faults");
        figures.add_fault("cut".to_string(), Outcome::Unnoticed);
        assert_eq!(figures.emptiness().as_deref(), Some("no fault bit"));
        figures.add_fault("pause".to_string(), Outcome::Bit);
        assert_eq!(figures.emptiness(), None);
    }
}
