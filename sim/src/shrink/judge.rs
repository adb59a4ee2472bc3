//! Decides whether a smaller plan (the description of a simulation) fails in the same way as the original. Does not know how
//! plans get smaller.

use crate::campaign::Campaign;
use crate::report::{Failure, Report};
use crate::{Options, World, check_plan};
use ottla_core::mutant::Mutant;
use ottla_plan::Plan;
use ottla_plan::time::SECOND;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// Two runs may differ by chance. A smaller plan must show the difference so often in a row.
const DIFFERENCES: usize = 5;

/// The outcome of one candidate.
pub(super) enum Verdict {
    /// The same check fails.
    Same(Box<(Plan, Report)>),
    /// The plan passes, or another check fails.
    Other,
    /// The plan fails without the deliberate bug, or the simulator itself fails.
    Stray(Box<(Plan, String)>),
    /// The edit changes nothing, or the simulator refuses the plan.
    Skipped,
    /// The search has no time left.
    TooLate,
}

/// Runs candidates.
pub(super) struct Judge {
    campaign: Campaign,
    /// The same without the deliberate bug, if there is one.
    control: Option<Campaign>,
    failure: Failure,
}

impl Judge {
    /// Runs the first plan, which must fail.
    pub(super) fn new(plan: &Plan, campaign: &Campaign) -> Result<(Judge, Report), String> {
        check_plan(plan).map_err(|error| error.to_string())?;
        let mut campaign = Campaign { is_checked_twice: false, ..*campaign };
        let mut report = campaign.judge(plan);
        for _ in 0..DIFFERENCES {
            if report.failure.is_none() {
                campaign.is_checked_twice = true;
                report = campaign.judge(plan);
            }
        }
        let failure = report.failure.clone().ok_or("the run keeps every promise, so there is nothing to shrink")?;
        let control = Campaign { options: Options { mutant: Mutant::None, ..campaign.options }, ..campaign };
        let has_control = campaign.options.mutant != Mutant::None;
        if has_control && control.judge(plan).failure.is_some() {
            return Err("the plan also fails without the deliberate bug, so shrink it with `--mutant 0`".into());
        }
        Ok((Judge { campaign, control: has_control.then_some(control), failure }, report))
    }

    /// The plan with the `bug` and `breaks` lines of this search.
    pub(super) fn labelled(&self, plan: &Plan) -> Plan {
        let bug = Some(u64::from(self.campaign.options.mutant.number())).filter(|bug| *bug != 0);
        Plan { bug, breaks: Some(self.failure.check.clone()), ..plan.clone() }
    }

    /// Runs a candidate. `best` is the smallest plan so far, and `last` its run.
    pub(super) fn judge(&self, plan: Plan, best: &Plan, last: &Report) -> Verdict {
        if check_plan(&plan).is_err() {
            return Verdict::Skipped;
        }
        // A candidate stops soon after the time at which it should have failed. So most never pay for the final checks.
        let after_us = last.failure.as_ref().and_then(|failure| failure.at.checked_sub(best.heal_at));
        let until_us = plan.heal_at + after_us.map_or(0, |us| 2 * us + 2 * SECOND);
        let outcome = catch_unwind(AssertUnwindSafe(|| {
            let report = self.run(&plan, until_us)?;
            Some((report, self.control.and_then(|control| control.judge(&plan).failure)))
        }));
        match outcome {
            Ok(None) => Verdict::Other,
            Ok(Some((report, None))) => Verdict::Same(Box::new((plan, report))),
            Ok(Some((_, Some(Failure { check, what, .. })))) => {
                Verdict::Stray(Box::new((Plan { bug: None, breaks: Some(check), ..plan }, what)))
            }
            Err(_) => Verdict::Stray(Box::new((plan, "The simulator itself panics.".into()))),
        }
    }

    /// The run of a plan, if it fails in the same way.
    fn run(&self, plan: &Plan, until_us: u64) -> Option<Report> {
        let is_same = |report: &Report| report.failure.as_ref().is_some_and(|failure| is_same(failure, &self.failure));
        if self.campaign.is_checked_twice {
            (0..DIFFERENCES).try_fold(None, |_, _| Some(self.campaign.judge(plan)).filter(is_same).map(Some))?
        } else {
            World::of(self.campaign.is_madsim).run_plan_until(plan, &self.campaign.options, until_us).ok().filter(is_same)
        }
    }
}

/// Each assertion of a broker is a check of its own. Its failure ends with its file and line.
fn is_same(one: &Failure, other: &Failure) -> bool {
    let has_same_end = || one.what.rsplit(' ').next() == other.what.rsplit(' ').next();
    (one.kind, &one.check) == (other.kind, &other.check) && (one.check != "panic" || has_same_end())
}
