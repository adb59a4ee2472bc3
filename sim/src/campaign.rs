//! Runs the simulator with many random seeds in parallel, one test run for each seed. The result does not depend on the number of
//! parallel workers.
//!
//! Each worker takes the next seed from a counter. The whole run over all seeds (the *campaign*) adds up their reports in the
//! order of the seeds. It stops early only after `failures_max` failures, and then reports the first ones in the order of the
//! seeds.

mod restores;

#[doc(hidden)]
pub use restores::Restores;

use crate::report::{Counters, Failure, FailureKind, Report};
use crate::{Options, World, draw_around, draw_plan};
use ottla_core::mutant::Mutant;
use ottla_core::sorted::SortedMap;
use ottla_plan::{ClientKind, Plan, Statement};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Instant;

/// A campaign looks through so many seeds for one with the wanted kinds of clients, before it gives up.
const SEARCH_SEEDS: usize = 100_000;

/// The deliberate bug with this number; 0 is none.
///
/// # Errors
/// No bug has this number.
pub fn mutant_of(number: u64) -> Result<Mutant, String> {
    let found = Mutant::ALL.into_iter().chain([(0, Mutant::None)]).find(|(other, _)| u64::from(*other) == number);
    found
        .map(|(_, mutant)| mutant)
        .ok_or_else(|| format!("there is no deliberate bug {number}; `cargo sim mutants --list` lists them"))
}

/// Whether only a second run of the same seed shows this deliberate bug.
#[must_use]
pub fn needs_two_runs(mutant: Mutant) -> bool {
    mutant == Mutant::HashOrder
}

/// The seeds to run, and how.
#[derive(Clone, Copy, Debug)]
pub struct Campaign {
    /// First seed.
    pub base: u64,
    /// Number of seeds.
    pub seeds: u64,
    /// Number of threads.
    pub workers: usize,
    /// Whether to run each seed twice and compare.
    pub is_checked_twice: bool,
    /// Options of each run.
    pub options: Options,
    /// Stop after this many failures.
    pub failures_max: usize,
    /// Whether to run the real shell over madsim instead of the event heap.
    pub is_madsim: bool,
}

impl Campaign {
    fn run_one(&self, plan: &Plan) -> Report {
        let report = World::of(self.is_madsim).run_plan(plan, &self.options);
        report.unwrap_or_else(|error| Report {
            seed: plan.seed,
            hash: 0,
            simulated_us: 0,
            counters: Counters::default(),
            moments: Default::default(),
            failure: Some(Failure {
                kind: FailureKind::Harness,
                check: "harness".into(),
                what: format!("The simulator can run each plan that it draws, but it refuses this one: {error}"),
                at: 0,
                faults: "none".into(),
            }),
        })
    }

    /// Runs a plan in the way of this campaign: once or twice, on the event heap or over madsim.
    #[must_use]
    pub fn judge(&self, plan: &Plan) -> Report {
        let mut report = self.run_one(plan);
        if self.is_checked_twice {
            self.differs(plan, &mut report);
        }
        report
    }

    /// Runs a plan again, on its own thread. Returns whether the run differs from the first one, and notes that in the first
    /// report.
    fn differs(&self, plan: &Plan, report: &mut Report) -> bool {
        let again = std::thread::scope(|scope| scope.spawn(|| self.run_one(plan)).join()).expect("a run doesn't panic");
        let is_mismatch = again != *report;
        if is_mismatch && report.failure.is_none() {
            report.failure = Some(Failure {
                kind: FailureKind::Nondeterminism,
                check: "trace-hash".into(),
                what: format!(
                    "A seed always gives the same run, but two runs have the trace hashes {:016x} and {:016x}.",
                    report.hash, again.hash
                ),
                at: 0,
                faults: "none that explain it".into(),
            });
        }
        is_mismatch
    }
}

/// The result of a campaign.
#[derive(Clone, Debug, Default)]
pub struct Summary {
    /// Number of seeds that ran.
    pub seeds: u64,
    /// Reports of the failed seeds, in the order of seeds.
    pub failures: Vec<Report>,
    /// Seeds whose second run differed.
    pub mismatches: u64,
    /// Counters of all seeds together.
    pub counters: Counters,
    /// The moments that aimed faults have hit.
    pub coverage: crate::aim::Coverage,
    /// Simulated microseconds.
    pub simulated_us: u64,
    /// Wall microseconds spent by all workers together.
    pub worker_us: u64,
    /// Hash over the hashes of all seeds, in their order.
    pub hash: u64,
}

impl Summary {
    /// The one line at the end of a campaign.
    #[must_use]
    pub fn line(&self) -> String {
        let speed = self.simulated_us.checked_div(self.worker_us).unwrap_or(0);
        let c = &self.counters;
        let mut line = format!(
            "seeds={} failures={} sim_s_per_wall_s={speed} elections={} truncations={} torn={} acked={} reads={}",
            self.seeds,
            self.failures.len(),
            c.elections,
            c.truncations,
            c.torn,
            c.acked,
            c.reads
        );
        for (name, value) in c.list() {
            if !["elections", "truncations", "torn", "acked", "reads"].contains(&name) {
                line.push_str(&format!(" {name}={value}"));
            }
        }
        line
    }

    /// 0 without failures, else the code of the worst kind of failure.
    #[must_use]
    pub fn exit_code(&self) -> u8 {
        let kinds: Vec<FailureKind> = self.failures.iter().filter_map(|r| r.failure.as_ref()).map(|f| f.kind).collect();
        for kind in [FailureKind::Safety, FailureKind::Liveness, FailureKind::Nondeterminism, FailureKind::Harness] {
            if kinds.contains(&kind) {
                return kind.exit_code();
            }
        }
        if self.mismatches > 0 { FailureKind::Nondeterminism.exit_code() } else { 0 }
    }
}

struct Done {
    report: Report,
    is_mismatch: bool,
    wall_us: u64,
}

/// Runs a campaign. Calls `on_failure` at each failure, in no particular order.
///
/// # Panics
/// A worker panicked, which is a bug of the simulator.
pub fn run(campaign: &Campaign, on_failure: impl Fn(&Report) + Sync) -> Summary {
    run_around(campaign, None, on_failure)
}

/// The same, but each seed keeps the lines of `given`, and draws only the others.
///
/// # Panics
/// As for [`run`].
pub fn run_around(campaign: &Campaign, given: Option<&Plan>, on_failure: impl Fn(&Report) + Sync) -> Summary {
    run_plans(campaign, &|n| plan_of(campaign, given, n), &on_failure).0
}

/// The same, and also counts the seeds with a restore.
#[doc(hidden)]
#[must_use]
pub fn run_counting_restores(campaign: &Campaign, given: Option<&Plan>) -> (Summary, Restores) {
    run_plans(campaign, &|n| plan_of(campaign, given, n), &|_| ())
}

fn plan_of(campaign: &Campaign, given: Option<&Plan>, n: u64) -> Plan {
    let seed = campaign.base.wrapping_add(n);
    given.map_or_else(|| draw_plan(seed), |given| draw_around(given, seed))
}

/// Like [`run`], but only the seeds whose plan has a client of this kind run and count. Commas separate several kinds, of which a
/// plan must have each.
///
/// # Errors
/// Plans have no such kind of client.
///
/// # Panics
/// As for [`run`].
pub fn run_with_client(campaign: &Campaign, kind: &str) -> Result<Summary, String> {
    run_with_client_counting_restores(campaign, kind).map(|(summary, _)| summary)
}

/// The same, and also counts the seeds with a restore.
#[doc(hidden)]
pub fn run_with_client_counting_restores(campaign: &Campaign, kind: &str) -> Result<(Summary, Restores), String> {
    let (known, wanted) = (kinds(), kind.split(',').map(str::trim));
    if let Some(unknown) = wanted.clone().find(|kind| !known.contains(kind)) {
        return Err(format!("there is no kind of client {unknown}; choose one of {}", known.join(", ")));
    }
    let has_it = |seed: &u64| {
        let plan = draw_plan(*seed);
        wanted.clone().all(|kind| has_kind(&plan, kind))
    };
    let all = (0..).map(|n| campaign.base.wrapping_add(n));
    if !all.clone().take(SEARCH_SEEDS).any(|seed| has_it(&seed)) {
        return Err(format!("none of {SEARCH_SEEDS} seeds has all of {kind}"));
    }
    let seeds: SortedMap<u64, u64> = (0..campaign.seeds).zip(all.filter(has_it)).collect();
    Ok(run_plans(campaign, &|n| draw_plan(seeds[&n]), &|_| ()))
}

/// The kinds by which a campaign can choose its seeds.
fn kinds() -> Vec<&'static str> {
    ClientKind::blanks().iter().map(|kind| kind.row().name).chain(["tiered", "streams"]).collect()
}

fn has_kind(plan: &Plan, kind: &str) -> bool {
    plan.clients.iter().any(|client| client.kind.row().name == kind)
        || kind == "tiered" && plan.topics.iter().any(|topic| crate::plan::is_tiered(&topic.configs))
        || kind == "streams" && plan.is(ottla_plan::Setting::MembersRunStreams)
}

/// Runs the plans with the numbers from 0 on.
fn run_plans(
    campaign: &Campaign,
    plan: &(dyn Fn(u64) -> Plan + Sync),
    on_failure: &(dyn Fn(&Report) + Sync),
) -> (Summary, Restores) {
    let (next, failed) = (AtomicU64::new(0), AtomicUsize::new(0));
    let done: Mutex<SortedMap<u64, Done>> = Mutex::new(SortedMap::new());
    std::thread::scope(|scope| {
        for _ in 0..campaign.workers.max(1) {
            scope.spawn(|| {
                loop {
                    let n = next.fetch_add(1, Ordering::Relaxed);
                    if n >= campaign.seeds {
                        return;
                    }
                    let start = Instant::now();
                    let plan = plan(n);
                    let mut report = campaign.run_one(&plan);
                    let wall_us = u64::try_from(start.elapsed().as_micros()).unwrap_or(u64::MAX);
                    let is_mismatch = campaign.is_checked_twice && campaign.differs(&plan, &mut report);
                    if report.failure.is_some() {
                        on_failure(&report);
                    }
                    let is_failed = usize::from(report.failure.is_some());
                    done.lock()
                        .expect("no worker panics while it holds the lock")
                        .insert(n, Done { report, is_mismatch, wall_us });
                    if failed.fetch_add(is_failed, Ordering::Relaxed) + is_failed >= campaign.failures_max {
                        // Workers finish their present seeds. All earlier seeds are taken, so the first failure is known.
                        next.fetch_max(campaign.seeds, Ordering::Relaxed);
                    }
                }
            });
        }
    });
    let (mut summary, mut restores) = (Summary::default(), Restores::default());
    for (_, one) in done.into_inner().expect("no worker panicked") {
        summary.seeds += 1;
        summary.simulated_us += one.report.simulated_us;
        summary.worker_us += one.wall_us;
        summary.counters.add(&one.report.counters);
        restores.add(&one.report.counters);
        summary.coverage.add(&one.report.moments);
        summary.mismatches += u64::from(one.is_mismatch);
        summary.hash = (summary.hash.rotate_left(17) ^ one.report.hash).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        if one.report.failure.is_some() && summary.failures.len() < campaign.failures_max {
            summary.failures.push(one.report);
        }
    }
    (summary, restores)
}
