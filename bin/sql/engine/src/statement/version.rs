//! Finds the statements whose meaning depends on the version of their command.

use ottla_sql_language::Expr;
use ottla_sql_language::ast::SourceKind;
use ottla_sql_language::time::DatePattern;

use super::Planner;
use super::with::With;
use crate::plan::{Plan, Rules};

impl Planner<'_, '_> {
    pub(super) fn rules(&mut self, plan: &Plan) -> Rules {
        let can_split_keys =
            plan.aggregate().is_some_and(|(step, it)| it.window.is_some() && it.keeps_key && plan.steps[step].partitions > 1);
        let takes_out_changed_results = plan.aggregate().map(|(step, _)| &plan.steps[step]).is_some_and(|step| {
            plan.steps[step.inputs[0]].kind == SourceKind::Table
                && step.operator.expressions().into_iter().any(Expr::differs_in_version_1)
        });
        if plan.steps.iter().flat_map(|step| step.operator.expressions()).any(Expr::is_unknown_in_version_1) {
            self.resolver.adopt_version_2();
        }
        Rules {
            unites_partitions: can_split_keys && self.resolver.adopt_version_2(),
            keeps_old_results: takes_out_changed_results && !self.resolver.adopt_version_2(),
        }
    }

    pub(super) fn note_timestamp_format(&mut self, with: &With<'_>) {
        if with.text("TIMESTAMP_FORMAT").is_some_and(|format| DatePattern::of_version_1(&format).is_err()) {
            self.resolver.adopt_version_2();
        }
    }
}
