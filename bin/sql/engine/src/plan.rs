//! The typed plan of a query: a tree of steps, from its sources to its projection.
//!
//! A row has a key, perhaps a window, a timestamp and columns. Expressions refer by index to the columns of their step's input.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use ottla_sql_language::ast::{JoinKind, SourceKind};
use ottla_sql_language::{Aggregate as AggregateCall, Column, Expr, ExprKind, TableFunction};

use crate::source::{KeyWindow, Source, SourceField, WindowKind, listed};

/// A query that has passed all checks. `Display` prints the tree for `EXPLAIN`.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The topics to read, each once, tables first.
    pub inputs: Vec<Input>,
    /// The steps, each after its inputs. The last one is the projection.
    pub steps: Vec<Step>,
    /// The stream or table to write.
    pub sink: Option<Arc<Source>>,
    /// The number of rows after which a push query ends.
    pub limit: Option<u64>,
    /// The query is a pull query: it ends at the offsets that its topic has now.
    pub is_bounded: bool,
    /// The state keeps the result for pull queries.
    pub(crate) is_materialized: bool,
    /// A record without a valid timestamp stops the query.
    pub(crate) stops_at_bad_timestamp: bool,
    /// For each column of a push or pull query, the part of the key or window that it repeats.
    pub(crate) key_fields: Vec<Option<SourceField>>,
    pub(crate) cache: Option<(usize, Duration)>,
    pub(crate) rules: Rules,
    pub(crate) mutation: Mutation,
}

/// The parts of a plan that depend on the version of its command. They decide what its state means, so `CREATE OR REPLACE` keeps them.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Rules {
    /// The rows of a key share their windows, even if they stay in several tasks.
    pub unites_partitions: bool,
    /// Its functions, JSON and timestamp columns have the results of version 1.
    pub is_version_1: bool,
}

/// A deliberate bug that the simulation must find. Without the feature `mutants`, no program can switch it on.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Mutation(#[cfg(feature = "mutants")] bool);

/// A topic that a query reads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Input {
    /// The name.
    pub topic: String,
    /// The partitions that it had when the statement ran.
    pub partitions: u32,
    /// The query reads it as a table.
    pub is_table: bool,
    /// The query needs all of its records, whatever `auto.offset.reset` says.
    pub from_start: bool,
}

/// An operator, and the rows that it gives.
#[derive(Clone, Debug)]
pub struct Step {
    /// The operator.
    pub operator: Operator,
    /// Indexes in [`Plan::steps`]. A join has its left input first.
    pub inputs: Vec<usize>,
    /// Whether the rows are events, or updates of their keys.
    pub kind: SourceKind,
    /// The columns of the key.
    pub key: Vec<Column>,
    /// The window that follows the key.
    pub window: Option<KeyWindow>,
    /// The columns for the next step's expressions.
    pub columns: Vec<Column>,
    /// The number of tasks.
    pub partitions: u32,
    /// The step's part of the statement, as SQL.
    pub detail: String,
}

/// The work of a step.
#[derive(Clone, Debug)]
pub enum Operator {
    /// Decodes records.
    Source {
        /// The stream or table.
        source: Arc<Source>,
        /// An index in [`Plan::inputs`].
        input: usize,
        /// The origin of each column. The step has only the columns that the query uses.
        fields: Vec<SourceField>,
    },
    /// `WHERE` or `HAVING`.
    Filter {
        /// The condition.
        predicate: Expr,
    },
    /// Replaces the key, and keeps the columns.
    Rekey {
        /// The new key; empty for `PARTITION BY NULL`.
        key: Vec<Expr>,
        /// The clause that needs it.
        purpose: RekeyPurpose,
    },
    /// Gives a row for each result of table functions.
    FlatMap {
        /// Each call appends a column.
        calls: Vec<TableFunction>,
    },
    /// `GROUP BY`. The columns are the keys, the calls, and the window's bounds.
    Aggregate(Aggregate),
    /// `JOIN`. The columns are those of the left, those of the right, and the key. A join on a foreign key omits the key.
    Join(Join),
    /// `SELECT`.
    Project {
        /// The value columns of the sink; without a sink, all columns.
        expressions: Vec<Expr>,
    },
}

/// The clause that changes a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RekeyPurpose {
    /// `PARTITION BY`
    PartitionBy,
    /// `JOIN … ON`
    Join,
}

/// Groups rows, and folds each group.
#[derive(Clone, Debug)]
pub struct Aggregate {
    /// The new key; empty if all rows are one group.
    pub group_by: Vec<Expr>,
    /// The aggregate functions.
    pub calls: Vec<AggregateCall>,
    /// The `WINDOW` clause.
    pub window: Option<Window>,
    /// A window gives one row, when it closes.
    pub emit_final: bool,
    /// The input has this key already, so each row stays in its task.
    pub keeps_key: bool,
}

/// A `WINDOW` clause with its defaults: `0 < advance_ms ≤ size_ms`, and `size_ms + grace_ms ≤ retention_ms`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Window {
    /// The shape.
    pub kind: WindowKind,
    /// The size, or a session's gap.
    pub size_ms: i64,
    /// The distance between two starts.
    pub advance_ms: i64,
    /// The stream time for which a window takes records after its end.
    pub grace_ms: i64,
    /// The stream time for which the state keeps a window.
    pub retention_ms: i64,
}

/// Combines the rows of two inputs.
#[derive(Clone, Debug)]
pub struct Join {
    /// The sides whose rows need no partner.
    pub kind: JoinKind,
    /// One side of `ON`, over the left input.
    pub left_key: Expr,
    /// The other side, over the right input.
    pub right_key: Expr,
    /// The way in which rows meet.
    pub method: JoinMethod,
}

/// The way in which the rows of a join meet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinMethod {
    /// Each row meets the other stream's rows near its time.
    StreamStream(Within),
    /// Each row of the stream meets the table's current row.
    StreamTable,
    /// Two tables have the same primary key.
    TableTable,
    /// An expression over the left table gives a primary key of the right table.
    ForeignKey,
}

/// Two rows match if `left time - before_ms ≤ right time ≤ left time + after_ms`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Within {
    /// The most by which the right row may be older.
    pub before_ms: i64,
    /// The most by which the right row may be newer.
    pub after_ms: i64,
    /// The further stream time for which a row waits for late partners.
    pub grace_ms: i64,
    /// The statement has `GRACE PERIOD`, so an outer join holds an unmatched row until its window closes.
    pub has_grace: bool,
}

impl Plan {
    /// A plan without a sink, which keeps the rows of a table for pull queries.
    pub fn materialize(table: &Arc<Source>) -> Self {
        let is_stored = |(field, _): &(SourceField, Column)| matches!(field, SourceField::Value(_) | SourceField::Header(_));
        let read = Step::source(table, 0, table.fields().into_iter().filter(is_stored).collect());
        let expressions = read.columns.iter().enumerate().map(|(at, column)| Expr::column(at, column.sql_type.clone())).collect();
        let project = read.followed_by(0, Operator::Project { expressions }, "*".into());
        Self {
            inputs: vec![Input { topic: table.topic.clone(), partitions: table.partitions, is_table: true, from_start: true }],
            steps: vec![read, project],
            sink: None,
            limit: None,
            is_bounded: false,
            is_materialized: true,
            stops_at_bad_timestamp: false,
            key_fields: Vec::new(),
            cache: None,
            rules: Rules::default(),
            mutation: Mutation::default(),
        }
    }

    /// The same plan with a deliberate bug: a window that one record closes and expires gives no final row.
    #[cfg(feature = "mutants")]
    #[doc(hidden)]
    #[must_use]
    pub fn with_expiry_before_closing(&self) -> Self {
        Self { mutation: Mutation(true), ..self.clone() }
    }

    /// The columns of the result. With a sink, these are its value columns.
    pub fn columns(&self) -> &[Column] {
        &self.result().columns
    }

    /// The last step.
    pub fn result(&self) -> &Step {
        self.steps.last().expect("a plan ends with its projection")
    }

    /// The indexes of those columns of a push or pull query that are parts of the key or its window.
    pub fn key_columns(&self) -> Vec<usize> {
        self.key_fields.iter().enumerate().filter_map(|(at, field)| field.map(|_| at)).collect()
    }

    /// The bytes of updates that a push query over a table may hold back, and for how long.
    #[doc(hidden)]
    pub fn cache(&self) -> Option<(usize, Duration)> {
        self.cache
    }

    /// Whether the query has the rules of release 0.2.
    #[doc(hidden)]
    pub fn has_old_rules(&self) -> bool {
        self.rules.is_version_1
    }

    /// The streams and tables that the query reads, from left to right.
    pub fn sources(&self) -> impl Iterator<Item = &Arc<Source>> {
        self.steps
            .iter()
            .filter_map(|step| if let Operator::Source { source, .. } = &step.operator { Some(source) } else { None })
    }

    /// Whether the query may write to its state.
    pub fn has_state(&self) -> bool {
        self.result().kind == SourceKind::Table || self.steps.iter().any(|step| step.operator.has_state())
    }

    /// The number of a step's operator in the keys of the state, from 1. A new filter does not change it.
    pub(crate) fn operator_number(&self, step: usize) -> u8 {
        let count = self.steps[..=step].iter().filter(|step| step.operator.has_state()).count();
        u8::try_from(count).expect("JOINS_MAX bounds the operators")
    }

    /// The aggregate, and the index of its step.
    pub(crate) fn aggregate(&self) -> Option<(usize, &Aggregate)> {
        let mut steps = self.steps.iter().enumerate();
        steps
            .find_map(|(at, step)| if let Operator::Aggregate(aggregate) = &step.operator { Some((at, aggregate)) } else { None })
    }

    pub(crate) fn projection(&self) -> &[Expr] {
        if let Operator::Project { expressions } = &self.result().operator { expressions } else { &[] }
    }

    fn print(&self, step: &Step, depth: usize, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let columns = step.key.iter().map(|key| format!("{key} KEY")).chain(step.columns.iter().map(Column::to_string));
        writeln!(f, "{} > [ {} ] {} | Schema: {}", "  ".repeat(depth), step.operator.name(), step.detail, listed(columns))?;
        step.inputs.iter().try_for_each(|input| self.print(&self.steps[*input], depth + 1, f))
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(sink) = &self.sink {
            writeln!(f, " > [ SINK ] {} | Topic: {}", sink.name, sink.topic)?;
        }
        self.print(self.result(), usize::from(self.sink.is_some()), f)
    }
}

impl Mutation {
    #[cfg(feature = "mutants")]
    pub(crate) fn expires_before_closing(self) -> bool {
        self.0
    }

    #[cfg(not(feature = "mutants"))]
    pub(crate) fn expires_before_closing(self) -> bool {
        false
    }
}

impl Step {
    pub(crate) fn source(source: &Arc<Source>, input: usize, fields: Vec<(SourceField, Column)>) -> Self {
        let (fields, columns) = fields.into_iter().unzip();
        Self {
            operator: Operator::Source { source: source.clone(), input, fields },
            inputs: Vec::new(),
            kind: source.kind,
            key: source.key.clone(),
            window: source.window,
            columns,
            partitions: source.partitions,
            detail: source.name.clone(),
        }
    }

    /// A step with the same key and columns as this one, which has the index `index`.
    pub(crate) fn followed_by(&self, index: usize, operator: Operator, detail: String) -> Self {
        Self { operator, inputs: vec![index], key: self.key.clone(), columns: self.columns.clone(), detail, ..*self }
    }
}

impl Operator {
    /// The name in `EXPLAIN`.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Source { .. } => "SOURCE",
            Self::Filter { .. } => "FILTER",
            Self::Rekey { .. } => "REKEY",
            Self::FlatMap { .. } => "FLAT_MAP",
            Self::Aggregate(_) => "AGGREGATE",
            Self::Join(_) => "JOIN",
            Self::Project { .. } => "PROJECT",
        }
    }

    /// A table function has state too: the results that it has not yet given when a transaction ends.
    pub(crate) fn has_state(&self) -> bool {
        matches!(self, Self::FlatMap { .. } | Self::Aggregate(_) | Self::Join(_))
    }

    pub(crate) fn predicate(&self) -> Option<&Expr> {
        if let Self::Filter { predicate } = self { Some(predicate) } else { None }
    }

    /// All its expressions, also the arguments of its calls.
    pub(crate) fn expressions_mut(&mut self) -> Vec<&mut Expr> {
        match self {
            Self::Source { .. } => Vec::new(),
            Self::Filter { predicate } => vec![predicate],
            Self::Rekey { key: list, .. } | Self::Project { expressions: list } => list.iter_mut().collect(),
            Self::FlatMap { calls } => calls.iter_mut().flat_map(|call| &mut call.arguments).collect(),
            Self::Aggregate(it) => {
                it.group_by.iter_mut().chain(it.calls.iter_mut().flat_map(|call| &mut call.arguments)).collect()
            }
            Self::Join(join) => vec![&mut join.left_key, &mut join.right_key],
        }
    }

    /// The origins of a source's columns; empty for other operators.
    pub(crate) fn fields(&self) -> &[SourceField] {
        if let Self::Source { fields, .. } = self { fields } else { &[] }
    }
}

impl Window {
    /// The start of the oldest tumbling or hopping window that contains `time`.
    pub(crate) fn first_start(&self, time: i64) -> i64 {
        self.last_start(time.saturating_sub(self.size_ms - self.advance_ms))
    }

    /// The start of the newest window that contains `time`. No window starts before 1970.
    pub(crate) fn last_start(&self, time: i64) -> i64 {
        time.max(0) / self.advance_ms * self.advance_ms
    }

    /// The start of the oldest window that still takes records.
    pub(crate) fn first_open(&self, stream_time: i64) -> i64 {
        self.first_start(stream_time.saturating_sub(self.grace_ms))
    }

    /// The state keeps no window that starts earlier.
    pub(crate) fn first_retained(&self, stream_time: i64) -> i64 {
        (self.last_start(stream_time) - self.retention_ms).max(0)
    }
}

/// Whether an expression is sure to give the same value again. A function may read the clock or draw a random number.
pub(crate) fn is_repeatable(expression: &Expr) -> bool {
    !matches!(expression.kind, ExprKind::Call { .. }) && expression.children().into_iter().all(is_repeatable)
}
