//! Refuses a query whose results would come back to it without end, so that one record would fill the brokers' disks.
//!
//! A circle with a condition, a join, an aggregate or a table function may end, so it stays allowed, as in ksqlDB.

use std::collections::BTreeSet;

use ottla_sql_language::Error;
use ottla_sql_language::ast::Name;

use super::Planner;
use crate::plan::{Operator, Plan};

impl Planner<'_, '_> {
    pub(super) fn check_feedback(&self, name: &Name, plan: &Plan) -> Result<(), Error> {
        let Some((input, sink)) = copied_topics(plan).filter(|_| self.resolver.is_live()) else { return Ok(()) };
        let copies: Vec<_> = self.catalog.queries().filter_map(|query| copied_topics(&query.plan)).collect();
        let (mut reached, mut unvisited) = (BTreeSet::from([sink]), vec![sink]);
        while let Some(topic) = unvisited.pop() {
            unvisited.extend(copies.iter().filter(|(from, to)| *from == topic && reached.insert(*to)).map(|(_, to)| *to));
        }
        if reached.contains(input) {
            let error = name.error(format!("Each result of the query would come back to its topic '{input}', without end."));
            return Err(error.with_hint("Write to another stream, or add a WHERE that ends the circle."));
        }
        Ok(())
    }
}

/// The input and the sink of a query that writes a record for each one that it reads.
fn copied_topics(plan: &Plan) -> Option<(&str, &str)> {
    let passes_all =
        |operator: &Operator| matches!(operator, Operator::Source { .. } | Operator::Rekey { .. } | Operator::Project { .. });
    let topics = (plan.inputs.first()?.topic.as_str(), plan.sink.as_ref()?.topic.as_str());
    plan.steps.iter().all(|step| passes_all(&step.operator)).then_some(topics)
}
