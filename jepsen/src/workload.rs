//! The clients of a round: draws their operations, performs them with real Kafka clients, and records the history.

use crate::Result;
use crate::dice::Dice;
use clap::ValueEnum;
use ottla_history::History;
use ottla_plan::Plan;
use std::path::Path;

/// A kind of work for the clients.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub enum Kind {
    /// Producers append records, and consumers read them.
    Append,
    /// Consumer groups read records and commit offsets.
    Groups,
    /// Programs read and write in transactions.
    Transactions,
    /// Topics are deleted and created again.
    Topics,
}

/// Finds or builds the clients. Runs once, in a process of its own that can still reach package registries.
pub fn prepare(_kinds: &[Kind]) -> Result<()> {
    Ok(())
}

/// Adds topics, clients and operations for so many seconds to a plan.
pub fn draw(_dice: &mut Dice, _seconds: u64, _kinds: &[Kind], _plan: &mut Plan) {}

/// The running clients of one plan. Dropping them ends their processes.
pub struct Workloads;

impl Workloads {
    /// Creates the topics and starts the clients. Time 0 of the plan and of the history is the moment when this returns.
    pub fn start(_plan: &Plan, _bootstrap: &str, _folder: &Path) -> Result<Workloads> {
        Ok(Workloads)
    }

    /// After the healing: the last writes and reads. An error is a finding.
    pub fn finish(self) -> Result<History> {
        Err("this version has no clients".to_string())
    }
}
