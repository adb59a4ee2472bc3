//! Runs one test round on a cluster of real brokers. Clients work while faults occur; then all faults end, consumers read every
//! partition, and the checks run.
//!
//! Each test round has a folder. The folder gets the plan (the list of faults and client operations), the history (the clients'
//! results), the checker's verdict and the log files. If the round fails, it also gets the brokers' data folders.

use crate::Result;
use crate::broker::Broker;
use crate::cluster::Cluster;
use crate::figures::Figures;
use crate::nemesis;
use crate::tool::Doing;
use crate::workload::Workloads;
use ottla_history::Verdict;
use ottla_plan::Plan;
use std::path::Path;
use std::time::Instant;

/// The result of a round.
#[derive(Default)]
pub struct Round {
    /// The judgement of the history, if the clients have finished.
    pub verdict: Option<Verdict>,
    /// The broken promises that are not in the history.
    pub findings: Vec<String>,
}

impl Round {
    /// Runs the plan. The brokers are down before and after. An error is a failure of this program, not of a broker.
    pub fn run(cluster: &Cluster<'_>, plan: &Plan, folder: &Path, figures: &mut Figures) -> Result<Round> {
        std::fs::create_dir_all(folder).doing("create the folder of a round")?;
        std::fs::write(folder.join("round.plan"), plan.to_string()).doing("write the plan")?;
        let mut round = Round::default();
        let played = round.play(cluster, plan, folder, figures).and_then(|()| cluster.kill());
        for broker in &cluster.brokers {
            figures.replays.add(&String::from_utf8_lossy(&std::fs::read(&broker.log).unwrap_or_default()));
        }
        cluster.move_logs(folder);
        played?;
        round.expect(cluster.verify().map(drop));
        round.findings.splice(0..0, cluster.brokers.iter().flat_map(Broker::take_findings));
        if !round.is_clean() {
            cluster.copy_data(folder);
        }
        Ok(round)
    }

    /// Whether the brokers kept every promise, and the history has records to show it.
    pub fn is_clean(&self) -> bool {
        self.findings.is_empty() && self.verdict.as_ref().is_some_and(Verdict::is_valid)
    }

    fn play(&mut self, cluster: &Cluster<'_>, plan: &Plan, folder: &Path, figures: &mut Figures) -> Result<()> {
        cluster.heal()?;
        if !self.expect(cluster.wait_whole().and_then(|()| cluster.delete_topics())) {
            return Ok(());
        }
        let workloads = Workloads::start(plan, &cluster.bootstrap(), folder)?;
        let struck = nemesis::strike(cluster, plan)?;
        struck.outcomes.into_iter().for_each(|(name, outcome)| figures.add_fault(name, outcome));
        figures.full_journals += struck.full_journals;
        figures.successes.add(workloads.take_successes());

        cluster.heal()?;
        let healed = Instant::now();
        let is_whole = self.expect(cluster.wait_whole());
        figures.add_recovery(healed.elapsed());
        let mut history = struck.history;
        let finished = workloads.finish().map(|clients| history.merge(clients));
        std::fs::write(folder.join("history.edn"), history.to_string()).doing("write the history")?;
        if self.expect(finished) {
            let verdict = ottla_history::check(&history);
            std::fs::write(folder.join("verdict.txt"), format!("{verdict}\n")).doing("write the verdict")?;
            figures.add_verdict(&verdict);
            self.verdict = Some(verdict);
        }
        if is_whole && plan.faults.iter().any(|fault| fault.kind.is_damage()) {
            self.expect(cluster.scrub());
        }
        if is_whole {
            // The last writes must reach all replicas before these are compared.
            self.expect(cluster.wait_whole());
        }
        Ok(())
    }

    /// Keeps an error as a finding. Returns whether there was none.
    fn expect(&mut self, outcome: Result<()>) -> bool {
        outcome.map_err(|finding| self.findings.push(finding)).is_ok()
    }
}
