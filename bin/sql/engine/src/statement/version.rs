//! Finds the statements whose meaning depends on the version of their command.

use super::Planner;
use crate::plan::{Plan, Rules};

impl Planner<'_, '_> {
    pub(super) fn rules(&mut self, plan: &Plan) -> Rules {
        let can_split_keys =
            plan.aggregate().is_some_and(|(step, it)| it.window.is_some() && it.keeps_key && plan.steps[step].partitions > 1);
        Rules { unites_partitions: can_split_keys && self.resolver.adopt_version_2() }
    }
}
