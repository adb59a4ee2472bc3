//! A whole plan as data: the settings, topics, clients, faults and client operations of one test run. `reader` parses a plan's
//! text, `writer` writes it, and `check` finds lines that contradict each other.

use crate::{Client, Fault, Operation, Setting, Topic};
use std::collections::BTreeMap;

/// The version of the language that this code writes. It reads this one and all earlier ones.
pub const VERSION: u64 = 1;

/// Everything that decides a run.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Plan {
    /// The comment lines right after the first line, without `#`. The reader drops all other comments.
    pub comments: Vec<String>,
    /// The key of the random draws of network, disks, clocks and scheduling.
    pub seed: u64,
    /// The number of the deliberate bug that this plan kills.
    pub bug: Option<u64>,
    /// The name of the check that fails. It may have spaces.
    pub breaks: Option<String>,
    /// The settings that the plan states. [`Plan::get`] knows the defaults of the others.
    pub settings: BTreeMap<Setting, u64>,
    /// Kafka's settings of every broker.
    pub configs: BTreeMap<String, String>,
    /// The topics, by name.
    pub topics: Vec<Topic>,
    /// The clients, by number.
    pub clients: Vec<Client>,
    /// The faults, by time.
    pub faults: Vec<Fault>,
    /// The operations, by time. Those of equal time keep the order of their lines.
    pub operations: Vec<Operation>,
    /// The time in microseconds when all faults end. The final checks follow.
    pub heal_at: u64,
}

impl Plan {
    /// The value of a setting: the stated one, or the default.
    #[must_use]
    pub fn get(&self, setting: Setting) -> u64 {
        self.settings.get(&setting).copied().unwrap_or(setting.row().default)
    }

    /// Whether a setting is `yes`, or above zero.
    #[must_use]
    pub fn is(&self, setting: Setting) -> bool {
        self.get(setting) > 0
    }

    /// The value of a setting that counts things in memory.
    #[must_use]
    pub fn count(&self, setting: Setting) -> usize {
        usize::try_from(self.get(setting)).unwrap_or(usize::MAX)
    }

    /// Changes a setting. The plan states it unless it has its default.
    pub fn set(&mut self, setting: Setting, value: u64) {
        if value == setting.row().default {
            self.settings.remove(&setting);
        } else {
            self.settings.insert(setting, value);
        }
    }

    /// Number of brokers.
    #[must_use]
    pub fn brokers(&self) -> usize {
        self.count(Setting::Brokers)
    }

    /// The id by which the text of this plan names the broker at place 0.
    #[must_use]
    pub fn first_id(&self) -> usize {
        self.count(Setting::FirstBrokerId)
    }

    /// Number of faults. A rate of faults above zero counts as one.
    #[must_use]
    pub fn fault_count(&self) -> usize {
        self.faults.len() + self.settings.iter().filter(|(setting, value)| setting.row().is_fault && **value > 0).count()
    }

    /// The time of the last fault or operation; 0 if there is none.
    #[must_use]
    pub fn last_at(&self) -> u64 {
        self.faults.iter().map(|fault| fault.at).chain(self.operations.iter().map(|operation| operation.at)).max().unwrap_or(0)
    }

    /// Brings the lines into the order in which the reader returns them. Code that builds or changes a plan calls this last.
    pub fn sort(&mut self) {
        for topic in &mut self.topics {
            topic.configs.sort();
        }
        self.topics.sort();
        self.clients.sort_by_key(|client| client.id);
        self.faults.sort();
        self.operations.sort_by_key(|operation| operation.at);
    }
}
