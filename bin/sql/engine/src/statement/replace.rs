//! Decides whether `CREATE OR REPLACE` may change a source or a query.
//!
//! Readers must still understand the topic, and the new query must understand the state of the old one.

use ottla_sql_formats::Part;
use ottla_sql_language::ast::{Name, SourceKind};
use ottla_sql_language::{Column, Error};

use crate::insert::check_writable;
use crate::plan::{JoinMethod, Operator, Plan, Step};
use crate::source::{Source, noun};

pub fn already_exists(name: &Name, existing: &Source) -> Error {
    name.error(format!("A {} with the name {name} already exists.", noun(existing.kind)))
        .with_hint("Choose another name, drop it first, or write CREATE OR REPLACE.")
}

pub fn check_source(name: &Name, old: &Source, new: &Source) -> Result<(), Error> {
    check_writable(old).map_err(|error| error.or_at(name.position))?;
    let format = |source: &Source, part| {
        let (encoding, columns) = source.part(part);
        let is_bare = encoding.format.can_wrap() && encoding.is_bare(part, columns.len());
        (encoding.format, encoding.delimiter, encoding.nullable, is_bare)
    };
    let rules = [
        (old.kind == new.kind, "the kind"),
        (old.topic == new.topic, "the topic"),
        (old.key == new.key && old.window == new.window, "the key"),
        (new.value.starts_with(&old.value) && new.headers.starts_with(&old.headers), "the existing columns"),
        (format(old, Part::Key) == format(new, Part::Key), "the key format"),
        (format(old, Part::Value) == format(new, Part::Value), "the value format"),
        (old.timestamp == new.timestamp, "the timestamp column"),
    ];
    rules.iter().find(|(holds, _)| !holds).map_or(Ok(()), |(_, part)| Err(refusal(name, part)))
}

pub fn check_plan(name: &Name, old: &Plan, new: &Plan) -> Result<(), Error> {
    let (old_steps, new_steps) = (fixed_steps(old), fixed_steps(new));
    if old_steps.len() != new_steps.len() {
        return Err(refusal(name, "the joins, keys or table functions"));
    }
    for (before, after) in old_steps.into_iter().zip(new_steps) {
        let operator = before.operator.name();
        if operator != after.operator.name() || before.detail != after.detail {
            return Err(refusal(name, &format!("the step {operator} ({})", before.detail)));
        }
        if stored_columns(old, before) != stored_columns(new, after) {
            return Err(refusal(name, &format!("the stored columns in the step {operator}")));
        }
        if before.operator.has_state() && before.partitions != after.partitions {
            return Err(refusal(name, "the number of partitions in the state"));
        }
    }
    Ok(())
}

fn fixed_steps(plan: &Plan) -> Vec<&Step> {
    plan.steps.iter().filter(|step| !matches!(step.operator, Operator::Filter { .. } | Operator::Project { .. })).collect()
}

/// The columns of those inputs whose rows a step keeps.
fn stored_columns<'a>(plan: &'a Plan, step: &Step) -> Vec<&'a [Column]> {
    let keeps = |input: &&Step| match &step.operator {
        Operator::Join(join) => join.method != JoinMethod::StreamTable || input.kind == SourceKind::Table,
        // A row can wait in the backlog between two of its hopping windows.
        Operator::Aggregate(it) => input.kind == SourceKind::Table || it.window.is_some_and(|it| it.advance_ms < it.size_ms),
        Operator::FlatMap { .. } => true,
        Operator::Source { .. } | Operator::Filter { .. } | Operator::Rekey { .. } | Operator::Project { .. } => false,
    };
    step.inputs.iter().map(|input| &plan.steps[*input]).filter(keeps).map(|input| input.columns.as_slice()).collect()
}

fn refusal(name: &Name, part: &str) -> Error {
    name.error(format!("CREATE OR REPLACE can't change {part} of {name}."))
        .with_hint(format!("It can change conditions and append columns. For other changes, drop {name} and create it again."))
}
