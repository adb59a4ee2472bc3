//! `jepsen run`: runs test rounds with faults against real brokers, until the time is over or a broker violates a guarantee.
//!
//! `jepsen run` uses two processes. The first one builds and downloads the programs that the test needs. The second one runs the
//! test in Linux namespaces of its own (`sandbox`), without a route to the outside network.

use crate::cluster::Cluster;
use crate::draw::{self, Family};
use crate::figures::{FULL_DISK_STORY, Figures, Outcome};
use crate::lab::Lab;
use crate::round::Round;
use crate::tool::Doing;
use crate::{Drawing, Result, binary, full_disk, sandbox, workload};
use clap::Args;
use ottla_history::{Anomaly, History};
use ottla_plan::{Plan, Setting};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Instant;

/// The exit status of a lane that this machine can't run.
const SKIPPED: u8 = 77;
/// Each broker is a process with a volume, and each fault a thread.
const BROKERS_MAX: usize = 9;
const FAULTS_MAX: usize = 10_000;
/// The first process passes its results to the second one in these variables.
const BINARY: &str = "OTTLA_JEPSEN_BINARY";
const FOLDER: &str = "OTTLA_JEPSEN_FOLDER";

/// The command line of `jepsen run`.
#[derive(Args)]
pub struct Run {
    /// Run this plan once, instead of drawing plans. It may come from the simulator.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["seed", "minutes", "faults", "workloads", "sites"])]
    plan: Option<PathBuf>,
    #[command(flatten)]
    drawing: Drawing,
    /// Run brokers with this deliberate bug, and succeed when a history shows it.
    #[arg(long, value_name = "NUMBER")]
    bug: Option<u32>,
    /// Keep the plan, the history and the logs of every round, not only of a failed one.
    #[arg(long)]
    keep: bool,
}

/// The needs of a test with real brokers.
pub struct Setup {
    /// The size of its largest cluster.
    pub brokers: u32,
    /// The deliberate bug of the brokers.
    pub bug: Option<u32>,
    /// Whether the files of a passed test stay.
    pub keep: bool,
    /// Downloads its clients.
    pub install: fn() -> Result<()>,
}

impl Setup {
    /// Runs the test in the second process.
    pub fn run(&self, test: impl FnOnce(&Lab) -> Result<ExitCode>) -> Result<ExitCode> {
        if !sandbox::is_inside() {
            return self.prepare();
        }
        let [binary, folder] = [BINARY, FOLDER].map(|name| PathBuf::from(std::env::var_os(name).unwrap_or_default()));
        std::fs::create_dir(&folder).doing(format_args!("create {}", folder.display()))?;
        let outcome = match Lab::new(binary, self.bug, &folder, self.brokers) {
            Ok(lab) => test(&lab),
            Err(reason) => Ok(skip(&reason)),
        };
        if self.keep || outcome.as_ref().is_ok_and(|code| *code == ExitCode::FAILURE) || outcome.is_err() {
            println!("plans, histories and logs are kept in {}", folder.display());
        } else {
            let _ = std::fs::remove_dir_all(&folder);
        }
        outcome
    }

    /// The first process.
    fn prepare(&self) -> Result<ExitCode> {
        let binary = self.bug.map_or_else(binary::real, binary::with_bug)?;
        (self.install)()?;
        let folder = std::env::temp_dir().join(format!("ottla-jepsen-{}-{:x}", std::process::id(), crate::fresh_seed()));
        let folder = std::path::absolute(folder).doing("find the folder for temporary files")?;
        match sandbox::start_again(&[(BINARY, binary.as_os_str()), (FOLDER, folder.as_os_str())]) {
            Ok(status) => {
                status.code().map(|code| ExitCode::from(code as u8)).ok_or_else(|| format!("the run ended with {status}"))
            }
            Err(reason) => Ok(skip(&reason)),
        }
    }
}

impl Run {
    pub fn run(&self) -> Result<ExitCode> {
        let plan = self.plan.as_deref().map(read_plan).transpose()?;
        let brokers = plan.as_ref().map_or(draw::BROKERS_MAX, |plan| plan.brokers() as u32);
        Setup { brokers, bug: self.bug, keep: self.keep, install: workload::prepare }.run(|lab| self.rounds(lab, plan))
    }

    fn rounds(&self, lab: &Lab, plan: Option<Plan>) -> Result<ExitCode> {
        let (began, mut figures) = (Instant::now(), Figures::default());
        let plans: Box<dyn Iterator<Item = Plan>> = match plan {
            Some(plan) => {
                tell_differences(&plan);
                Box::new(std::iter::once(plan))
            }
            None => {
                let seed = self.drawing.seed();
                println!("seed {seed} (repeat the plans with --seed {seed})");
                if self.bug.is_none() && lab.disks.is_ok() && self.drawing.faults().contains(&Family::Full) {
                    if let Err(finding) = full_disk::check(lab) {
                        println!("FAILED: brokers with full disks: {finding}");
                        return Ok(ExitCode::FAILURE);
                    }
                    println!("a broker with a full disk refuses records, serves consumers, and recovers when a topic is deleted");
                    figures.add_fault(FULL_DISK_STORY.to_string(), Outcome::Bit);
                }
                Box::new(self.drawing.plans(seed))
            }
        };
        let failed = self.first_failure(lab, plans, &mut figures)?;
        println!("\n{figures}");
        for kind in figures.untried() {
            println!("not everything was tried: this fault never bit: {kind}");
        }
        // A written plan may have clients that can't succeed, such as a consumer without a producer.
        if let Some(reason) = figures.emptiness().filter(|_| failed.is_none() && self.plan.is_none()) {
            return Err(format!("the run proves nothing, because {reason}"));
        }
        let seconds = began.elapsed().as_secs();
        let has_anomaly = |round: &Round| round.verdict.as_ref().is_some_and(|verdict| verdict.broken().next().is_some());
        let (is_passed, last_line) = match (&failed, self.bug) {
            (None, None) => (true, format!("PASSED in {seconds} s")),
            (None, Some(bug)) => (false, format!("FAILED: bug {bug} has survived for {seconds} s")),
            (Some((round, folder)), Some(bug)) if has_anomaly(round) || has_early_anomaly(folder) => {
                (true, format!("PASSED: bug {bug} is caught after {seconds} s"))
            }
            (Some((_, folder)), _) => {
                (false, format!("FAILED after {seconds} s; repeat with: cargo jepsen run --plan {}/round.plan", folder.display()))
            }
        };
        println!("{last_line}");
        Ok(if is_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    }

    /// Rounds share a cluster as long as their plans ask for the same one.
    fn first_failure(
        &self,
        lab: &Lab,
        plans: impl Iterator<Item = Plan>,
        figures: &mut Figures,
    ) -> Result<Option<(Round, PathBuf)>> {
        let shape_of = |plan: &Plan| (plan.brokers(), plan.get(Setting::Racks), plan.configs.clone());
        let mut plans = (1..).zip(plans).peekable();
        while let Some((_, first)) = plans.peek() {
            let (brokers, shape, cluster) = (first.brokers(), shape_of(first), Cluster::of(lab, first)?);
            while let Some((number, plan)) = plans.next_if(|(_, plan)| shape_of(plan) == shape) {
                let (began, folder) = (Instant::now(), lab.folder.join(format!("round-{number}")));
                let round = Round::run(&cluster, &plan, &folder, figures)?;
                let compared = round.verdict.as_ref().map(|verdict| verdict.compared).unwrap_or_default();
                println!(
                    "round {number}: {brokers} brokers, {} faults, {} records acknowledged, {} polled, {} s",
                    plan.faults.len(),
                    compared.acknowledged,
                    compared.polled,
                    began.elapsed().as_secs()
                );
                if !round.is_clean() {
                    round.findings.iter().for_each(|finding| println!("FINDING: {finding}"));
                    round.verdict.iter().for_each(|verdict| println!("{verdict}"));
                    return Ok(Some((round, folder)));
                }
                if !self.keep {
                    std::fs::remove_dir_all(&folder).doing("delete the folder of a round")?;
                }
            }
        }
        Ok(None)
    }
}

/// A bug may keep the clients from their final reads. Whether the history up to there is wrong, apart from unread records.
fn has_early_anomaly(folder: &Path) -> bool {
    let text = std::fs::read_to_string(folder.join("unfinished.edn")).unwrap_or_default();
    History::parse(&text).is_ok_and(|history| ottla_history::check(&history).broken().any(|it| it.anomaly != Anomaly::Unseen))
}

fn skip(reason: &str) -> ExitCode {
    println!("SKIPPED: {reason}");
    SKIPPED.into()
}

fn read_plan(path: &Path) -> Result<Plan> {
    let text = std::fs::read_to_string(path).doing(format_args!("read {}", path.display()))?;
    let plan = Plan::parse(&text).map_err(|error| format!("{}: {error}", path.display()))?;
    if plan.brokers() > BROKERS_MAX || plan.faults.len() > FAULTS_MAX {
        return Err(format!(
            "{}: real brokers run plans with up to {BROKERS_MAX} brokers and {FAULTS_MAX} faults",
            path.display()
        ));
    }
    Ok(plan)
}

/// Names the lines of a plan that only the simulator obeys.
fn tell_differences(plan: &Plan) {
    let is_ignored = |setting: Setting| {
        setting == Setting::ChecksWhatIf || setting.row().is_fault && !matches!(setting, Setting::RacksDelay | Setting::RacksRate)
    };
    for setting in plan.settings.keys().filter(|setting| is_ignored(**setting) && plan.is(**setting)) {
        println!("SKIPPED {}: only the simulator has this setting", setting.row().name);
    }
    if plan.get(Setting::FirstBrokerId) != 1 {
        println!("broker {} of the plan is the real broker 1, and so on", plan.first_id());
    }
    if let Some(bug) = plan.bug {
        println!("the plan is about the deliberate bug {bug}; real brokers have it only with --bug {bug}");
    }
}
