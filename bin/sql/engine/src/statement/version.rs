//! Chooses the version of a command, and gives a persistent query the rules of its version.
//!
//! A command has version 1 unless it starts a query or has a pattern that version 1 refused. Until the cluster allows version 2, a new
//! query gets version 1 too, with all its rules, so that the previous release could go on with it.

use ottla_sql_language::time::DatePattern;
use ottla_sql_language::{Error, Expr};

use super::Planner;
use super::with::With;
use crate::plan::{Plan, Rules};

const FINALIZE: &str = "Run `ottla cluster finalize` first. After that, you can't go back to the previous release.";

impl Rules {
    /// The rules of a push query, and of a query of version 2.
    pub(crate) fn newest(plan: &Plan) -> Self {
        let unites_partitions =
            plan.aggregate().is_some_and(|(step, it)| it.window.is_some() && it.keeps_key && plan.steps[step].partitions > 1);
        Self { unites_partitions, is_version_1: false }
    }
}

impl Planner<'_, '_> {
    /// Settles the rules of a persistent query, which may replace the one that has created the source `name`.
    pub(super) fn settle_rules(&mut self, plan: &mut Plan, name: Option<&str>) -> Result<(), Error> {
        let replaced = name.and_then(|name| self.catalog.creator(name)).filter(|running| running.plan.has_state());
        let keeps_old_state = replaced.is_some_and(|running| running.plan.rules.is_version_1);
        if self.resolver.command.built_in.is_some() {
            self.require_version_2("A persistent query over the processing log")?;
        }
        if !keeps_old_state && self.resolver.adopt_version_2()? {
            return Ok(());
        }
        plan.rules = Rules { unites_partitions: false, is_version_1: true };
        let expressions = Vec::from_iter(plan.steps.iter_mut().flat_map(|step| step.operator.expressions_mut()));
        if self.resolver.is_live() && expressions.iter().any(|expression| expression.is_unknown_in_version_1()) {
            let error = Error::new("The query keeps the rules of release 0.2, which lacks a field of its date pattern.");
            return Err(error.with_hint(if keeps_old_state { "Drop it, and create it again." } else { FINALIZE }));
        }
        expressions.into_iter().for_each(Expr::use_version_1);
        Ok(())
    }

    pub(super) fn check_timestamp_format(&mut self, with: &With<'_>) -> Result<(), Error> {
        let is_new = |format: &str| DatePattern::of_version_1(format).is_err() && DatePattern::new(format).is_ok();
        if with.text("TIMESTAMP_FORMAT").is_some_and(|format| is_new(&format)) {
            self.require_version_2("A field of this TIMESTAMP_FORMAT")?;
        }
        Ok(())
    }

    fn require_version_2(&mut self, subject: &str) -> Result<(), Error> {
        if self.resolver.adopt_version_2()? || !self.resolver.is_live() {
            return Ok(());
        }
        Err(Error::new(format!("{subject} needs a finalized upgrade of the cluster.")).with_hint(FINALIZE))
    }
}
