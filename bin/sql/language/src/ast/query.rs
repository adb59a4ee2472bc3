//! Queries. All durations are milliseconds from 0 to [`DURATION_MS_MAX`](crate::limits::DURATION_MS_MAX).

#![expect(missing_docs, reason = "the syntax above each item names its fields")]

use super::{Expression, Located, Name};

/// `SELECT select FROM from joins [WINDOW …] [WHERE filter] [GROUP BY …] [PARTITION BY …] [HAVING …] [EMIT …] [LIMIT …]`
#[derive(Clone, Debug, PartialEq)]
pub struct Query {
    pub select: Vec<Located<SelectItem>>,
    pub from: Relation,
    pub joins: Vec<Located<Join>>,
    pub window: Option<Located<Window>>,
    pub filter: Option<Expression>,
    pub group_by: Vec<Expression>,
    pub partition_by: Vec<Expression>,
    pub having: Option<Expression>,
    pub emit: Option<Located<Emit>>,
    pub limit: Option<Located<u64>>,
}

/// One item after `SELECT`.
#[derive(Clone, Debug, PartialEq)]
pub enum SelectItem {
    /// `*` or `source.*`
    All(Option<Name>),
    /// `expression->*`
    AllFields(Expression),
    /// `expression [[AS] alias]`
    Single { expression: Expression, alias: Option<Name> },
}

/// `name [[AS] alias]`
#[derive(Clone, Debug, PartialEq)]
pub struct Relation {
    pub name: Name,
    pub alias: Option<Name>,
}

/// `kind JOIN right [WITHIN …] ON on`
#[derive(Clone, Debug, PartialEq)]
pub struct Join {
    pub kind: JoinKind,
    pub right: Relation,
    pub within: Option<Located<Within>>,
    pub on: Expression,
}

/// `[INNER]`, `LEFT [OUTER]`, `RIGHT [OUTER]` or `FULL [OUTER]`
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinKind {
    Inner,
    Left,
    Right,
    Full,
}

/// `WITHIN both | (before, after) [GRACE PERIOD grace]`
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Within {
    pub before_ms: i64,
    pub after_ms: i64,
    pub grace_ms: Option<i64>,
}

/// `WINDOW kind (… [, RETENTION retention] [, GRACE PERIOD grace])`
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Window {
    pub kind: WindowKind,
    pub retention_ms: Option<i64>,
    pub grace_ms: Option<i64>,
}

/// The shape of a window: `0 < advance_ms <= size_ms`, and `0 < gap_ms`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WindowKind {
    Tumbling { size_ms: i64 },
    Hopping { size_ms: i64, advance_ms: i64 },
    Session { gap_ms: i64 },
}

/// `EMIT CHANGES` or `EMIT FINAL`
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Emit {
    Changes,
    Final,
}
