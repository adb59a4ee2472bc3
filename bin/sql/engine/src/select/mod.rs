//! Turns a `SELECT` into a plan: sources, joins, `WHERE`, `PARTITION BY`, table functions or `GROUP BY`, and the projection.
//!
//! The planner first gives each column one spelling (see `names`), so equal syntax trees mean equal expressions.

mod aggregate;
mod builder;
mod clauses;
mod items;
mod join;
mod names;
mod project;
mod scope;

use std::iter::once;
use std::sync::Arc;
use std::time::Duration;

use ottla_sql_language::Error;
use ottla_sql_language::ast::{Query, Relation, SourceKind};

use crate::catalog::Catalog;
use crate::command::{Properties, flag};
use crate::limits::JOINS_MAX;
use crate::plan::{Input, Mutation, Plan, Rules};
use crate::source::Source;
use builder::Builder;
use names::Names;
use scope::Environment;

/// As for a persistent query.
const COMMIT_INTERVAL_MS_DEFAULT: u32 = 100;

/// The statement around a `SELECT`.
#[derive(Clone, Copy)]
pub enum Purpose<'a> {
    /// A push or pull query.
    Transient,
    Create,
    Insert(&'a Source),
}

impl Purpose<'_> {
    pub fn is_persistent(self) -> bool {
        !matches!(self, Self::Transient)
    }
}

/// The streams and tables that a query names, from left to right.
pub fn relations(query: &Query) -> Result<impl Iterator<Item = &Relation>, Error> {
    if let Some(join) = query.joins.get(JOINS_MAX) {
        return Err(join.error(format!("The query has more than {JOINS_MAX} joins.")).with_hint("Split it into two queries."));
    }
    Ok(once(&query.from).chain(query.joins.iter().map(|join| &join.right)))
}

/// Plans a query without its sink. `sources` has one entry for each of [`relations`].
pub fn plan(
    catalog: &Catalog,
    properties: &Properties,
    query: &Query,
    sources: Vec<Arc<Source>>,
    purpose: Purpose<'_>,
) -> Result<Plan, Error> {
    clauses::check(query, &sources, purpose)?;
    let environment = Environment { catalog, properties };
    let is_bounded = !purpose.is_persistent() && query.emit.is_none();
    let asks_for_latest = properties.get("auto.offset.reset").is_some_and(|reset| reset.eq_ignore_ascii_case("latest"));
    let reads_whole_tables = purpose.is_persistent() || !query.joins.is_empty() || !asks_for_latest;
    let inputs = inputs(&sources, |source| is_bounded || (source.kind == SourceKind::Table && reads_whole_tables));
    let mut names = Names::new(relations(query)?.zip(sources))?;
    let conditions = join::conditions(query, &mut names)?;
    let query = names.resolve_clauses(query)?;
    let items = items::expand(&query, &names, environment, purpose)?;

    let used = items.iter().map(|item| &item.expression).chain(clauses::expressions(&query));
    let used = used.chain(conditions.iter().flat_map(|condition| [&condition.left, &condition.right]));
    let mut builder = Builder::new(environment, &names, &inputs, used);
    let mut rows = builder.source(0);
    for (at, (join, condition)) in query.joins.iter().zip(&conditions).enumerate() {
        rows = builder.join(rows, at + 1, join, condition)?;
    }
    if let Some(filter) = &query.filter {
        builder.filter(&mut rows, filter)?;
    }
    if clauses::grouping(&query).is_none() {
        builder.partition_by(&mut rows, &query.partition_by)?;
        builder.flat_map(&mut rows, &items)?;
    } else {
        builder.aggregate(&mut rows, &query, &items)?;
    }
    let key_fields = builder.project(&mut rows, &items, purpose)?;
    let is_table = builder.steps[rows.step].kind == SourceKind::Table;
    let is_materialized = purpose.is_persistent() && is_table;
    Ok(Plan {
        steps: builder.steps,
        inputs,
        sink: None,
        limit: query.limit.as_ref().map(|limit| limit.node),
        is_bounded,
        is_materialized,
        stops_at_bad_timestamp: flag(properties, "ksql.timestamp.throw.on.invalid")?.unwrap_or(false),
        key_fields,
        cache: cache(properties).filter(|_| is_table && !is_materialized && !is_bounded),
        rules: Rules::default(),
        mutation: Mutation::default(),
    })
}

fn cache(properties: &Properties) -> Option<(usize, Duration)> {
    let bytes = properties.get("cache.max.bytes.buffering")?.parse().ok().filter(|bytes| *bytes > 0)?;
    let interval_ms = properties.get("commit.interval.ms").and_then(|text| text.parse::<u32>().ok());
    Some((bytes, Duration::from_millis(interval_ms.unwrap_or(COMMIT_INTERVAL_MS_DEFAULT).into())))
}

fn inputs(sources: &[Arc<Source>], from_start: impl Fn(&Source) -> bool) -> Vec<Input> {
    let mut inputs: Vec<Input> = Vec::new();
    for kind in [SourceKind::Table, SourceKind::Stream] {
        for source in sources.iter().filter(|source| source.kind == kind) {
            if inputs.iter().all(|input| input.topic != source.topic) {
                let (topic, partitions) = (source.topic.clone(), source.partitions);
                inputs.push(Input { topic, partitions, is_table: kind == SourceKind::Table, from_start: from_start(source) });
            }
        }
    }
    inputs
}
