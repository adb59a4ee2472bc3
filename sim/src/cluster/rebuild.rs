//! Checks that a broker's state in memory equals the state that a restart would rebuild from its disk (the simulator's invariant
//! I14).
//!
//! At regular intervals, the simulator starts a second broker from the files of a running one, as `kill -9` would leave them. It
//! compares the states of the two brokers and drops the second one. The second broker's outputs are discarded, so the comparison
//! can't change the run.

use super::{Cluster, n64};
use crate::check::breach::{Breach, breach};
use crate::check::told::Rebuilt;
use crate::dice::{Stream, draw};
use crate::panics::catch;
use crate::report::FailureKind;
use crate::views;
use ottla_core::disk::{DiskAction, DiskDone, DiskOp, DiskStage, Inventory};
use ottla_core::ids::{Index, LogId};
use ottla_core::input::Input;
use ottla_core::log::ReplicaLog;
use ottla_core::output::{Output, Outputs};
use ottla_core::sorted::SortedMap;
use ottla_core::time::Now;
use ottla_core::{Broker, Recovery, RecoveryStep};

/// Rounds of the cluster between two checks.
const ROUNDS: u64 = 1_000;

impl Cluster {
    /// Now and then, rebuilds a random broker.
    pub(super) fn rebuild_sometimes(&mut self) {
        if !self.counters.rounds.is_multiple_of(ROUNDS) {
            return;
        }
        let mut dice = draw(self.seed, Stream::Checks, &[self.counters.rounds]);
        let node = usize::try_from(dice.below(n64(self.shape.brokers))).expect("an index");
        if self.nodes[node].broker.is_none() || self.nodes[node].disk.is_rotten() {
            return;
        }
        let config = self.config(node, 0);
        let this = &self.nodes[node];
        let mut inventory: Inventory = this.disk.listed();
        // A missing folder has no files, even if operations for it are on their way.
        let logs = inventory.logs.clone();
        inventory.files.retain(|(name, _)| name.log_id().is_none_or(|log_id| logs.contains(&log_id)));
        let now = this.clock.now(self.now);
        let disk = &this.disk;
        let mut outputs = Outputs::default();
        let built = catch(|| {
            let mut recovery = Recovery::new(config, inventory);
            loop {
                match recovery.poll() {
                    RecoveryStep::Read { file, position, length, is_from_disk: _ } => {
                        recovery.read_done(disk.read_now(file, position, length)?)
                    }
                    RecoveryStep::Done => {
                        let mut shadow = recovery.finish(now, &mut outputs);
                        let found = shadow.logs().map(|(log_id, log)| (log_id, log.settled())).collect::<SortedMap<_, _>>();
                        repair(&mut shadow, now, &mut outputs);
                        return Ok((shadow, found));
                    }
                    RecoveryStep::Halt(fatal) => return Err(fatal.to_string()),
                }
            }
        });
        let verdict = match built {
            Err(what) | Ok(Err(what)) => {
                breach("I14", format!("A broker can restart from its disk at any moment, but broker {node} can't: {what}."))
            }
            Ok(Ok((shadow, found))) => {
                self.counters.rebuilt += 1;
                let same = this.broker.as_ref().map_or(Ok(()), |live| same_logs(node, live, &shadow));
                let found: Vec<Rebuilt> = shadow
                    .logs()
                    .filter(|(log_id, log)| found.get(log_id) == Some(&log.settled()) && !self.watch.is_written_off(*log_id))
                    .map(|(log_id, log)| rebuilt(&shadow, log_id, log))
                    .collect();
                same.and_then(|()| self.watch.rebuilt(node, &found))
            }
        };
        if let Err(Breach { check, what }) = verdict {
            self.fail(FailureKind::Safety, check, what);
        }
    }
}

/// Completes the repairs of the rebuilt broker: a log reports its state only after they are durable. Ignores entries that the
/// broker then commits alone.
fn repair(shadow: &mut Broker, now: Now, outputs: &mut Outputs) {
    for _ in 0..4 {
        shadow.end_round(now, outputs);
        let operations: Vec<DiskOp> =
            outputs.drain().filter_map(|output| if let Output::Disk(op) = output { Some(op) } else { None }).collect();
        for DiskOp { id, action } in operations {
            let stages: &[DiskStage] = match action {
                DiskAction::Append { .. } => &[DiskStage::Written, DiskStage::Durable],
                DiskAction::Read { .. } | DiskAction::Inspect { .. } => &[],
                DiskAction::CreateLog { .. }
                | DiskAction::RemoveLog { .. }
                | DiskAction::Truncate { .. }
                | DiskAction::Overwrite { .. }
                | DiskAction::Rename { .. }
                | DiskAction::Remove { .. } => &[DiskStage::Durable],
            };
            for stage in stages {
                shadow.step(now, Input::Disk(DiskDone { id, stage: stage.clone() }), outputs);
            }
        }
    }
}

fn rebuilt(shadow: &Broker, log_id: LogId, log: &ReplicaLog) -> Rebuilt {
    let commit = log.settled();
    Rebuilt { log_id, commit, chain: log.chain_at(commit), producers: views::producers(shadow, log_id) }
}

/// Compares leader epochs and log starts up to the lower commit index.
fn same_logs(node: usize, live: &Broker, shadow: &Broker) -> Result<(), Breach> {
    for (log_id, here) in live.logs() {
        let Some((_, there)) = shadow.logs().find(|(other, _)| *other == log_id) else { continue };
        let first = here.first_index().max(there.first_index());
        let last = here.settled().min(there.settled());
        let differing = (first.0..=last.0).map(Index).find(|index| here.term(*index) != there.term(*index));
        if let Some(index) = differing {
            return breach(
                "I14",
                format!(
                    "Leader epochs follow from the log, but broker {node} has epoch {} at index {index} of log {log_id}, and a restart would find {}.",
                    here.term(index).leader_epoch(),
                    there.term(index).leader_epoch()
                ),
            );
        }
        if there.log_start() < here.log_start() {
            return breach(
                "I14",
                format!(
                    "A restart never moves a log start back, but broker {node} shows {} for log {log_id}, and a restart would find {}.",
                    here.log_start(),
                    there.log_start()
                ),
            );
        }
    }
    Ok(())
}
