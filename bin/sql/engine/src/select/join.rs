//! Plans joins from left to right, and finds the columns that stand for their key.

use std::collections::BTreeSet;
use std::slice::from_ref;

use ottla_sql_language::ast::{self, Comparison, Expression, ExpressionKind, JoinKind, Located, Query, SourceKind};
use ottla_sql_language::{Column, Error, bind, duration_to_text};

use super::aggregate::RETENTION_MS_DEFAULT;
use super::builder::{Builder, Rows};
use super::names::{Names, as_column, numbered};
use crate::plan::{Join, JoinMethod, Operator, RekeyPurpose, Step, Within};
use crate::source::listed;

/// `ON left = right`, where `right` reads the joined source.
pub struct Condition {
    pub left: Expression,
    pub right: Expression,
    /// The expressions that this join and the joins before it have made equal to the key.
    equals: Vec<Expression>,
}

/// Reads each `ON`. Names a synthetic key if no column equals the key of the last join.
pub fn conditions(query: &Query, names: &mut Names) -> Result<Vec<Condition>, Error> {
    let mut conditions = Vec::new();
    let mut equals = Vec::new();
    for (at, join) in query.joins.iter().enumerate() {
        let (left, right) = sides(&join.on, at + 1, names)?;
        if !equals.contains(&left) {
            equals = vec![left.clone()];
        }
        equals.push(right.clone());
        if join.kind == JoinKind::Full {
            equals.clear();
        }
        conditions.push(Condition { left, right, equals: equals.clone() });
    }
    if names.is_join() && equals.iter().all(|equal| as_column(equal).is_none()) {
        names.synthetic_key = numbered("ROWKEY").find(|name| names.owners(name).is_empty());
    }
    Ok(conditions)
}

fn sides(on: &Expression, joined: usize, names: &Names) -> Result<(Expression, Expression), Error> {
    let mut resolved = on.clone();
    names.resolve(&mut resolved, &[])?;
    let ExpressionKind::Comparison { operator: Comparison::Equal, left, right } = resolved.node else {
        return Err(on
            .error("ON takes exactly one equality.")
            .with_hint("Write ON a.x = b.y, and move other conditions to WHERE."));
    };
    match (relation_of(&left, names)?, relation_of(&right, names)?) {
        (earlier, this) if this == joined && earlier < joined => Ok((*left, *right)),
        (this, earlier) if this == joined && earlier < joined => Ok((*right, *left)),
        _ => {
            let alias = &names.relations[joined].alias;
            let hint = format!("Use {alias} on one side of =, and an earlier source on the other.");
            Err(on.error(format!("This condition does not connect {alias} with an earlier source.")).with_hint(hint))
        }
    }
}

fn relation_of(side: &Expression, names: &Names) -> Result<usize, Error> {
    let aliases: BTreeSet<_> = side.walk().filter_map(|part| as_column(part)?.0).collect();
    let found = names.relations.iter().position(|relation| aliases.contains(relation.alias.as_str()));
    found.filter(|_| aliases.len() == 1).ok_or_else(|| {
        side.error("Each side of ON must read exactly one source.")
            .with_hint("Write ON a.x = b.y, and move other conditions to WHERE.")
    })
}

impl Builder<'_> {
    pub fn join(&mut self, mut left: Rows, joined: usize, clause: &Located<ast::Join>, on: &Condition) -> Result<Rows, Error> {
        let mut right = self.source(joined);
        let (left_key, right_key) = (bind(&on.left, &mut self.scope(&left))?, bind(&on.right, &mut self.scope(&right))?);
        let method = self.method(&left, &right, clause, on)?;
        if left_key.sql_type != right_key.sql_type {
            let message = format!("{} has the type {}, but {} has {}.", on.left, left_key.sql_type, on.right, right_key.sql_type);
            return Err(clause.on.error(message).with_hint(format!("Write CAST({} AS {}).", on.left, right_key.sql_type)));
        }
        check_inputs(&self.steps[left.step], &self.steps[right.step], method).map_err(|error| error.or_at(clause.position))?;
        let mut columns = self.steps[right.step].columns.clone();
        let mut meanings = right.meanings.clone();
        if method != JoinMethod::ForeignKey {
            let earlier = left.key.concat();
            self.rekey(&mut left, from_ref(&on.left), RekeyPurpose::Join)?;
            self.rekey(&mut right, from_ref(&on.right), RekeyPurpose::Join)?;
            let is_last = joined + 1 == self.names.relations.len();
            let synthetic_name = self.names.synthetic_key.as_deref().filter(|_| is_last);
            let synthetic = synthetic_name.map(|name| Expression::column(None, name, clause.position));
            left.key = vec![if is_last {
                on.equals.iter().filter(|equal| as_column(equal).is_some()).chain(&synthetic).cloned().collect()
            } else if method == JoinMethod::TableTable {
                // A table can't change its key, so each primary key stands for it, also after a full join.
                earlier.into_iter().chain([on.right.clone()]).collect()
            } else {
                on.equals.clone()
            }];
            columns
                .push(Column::new(synthetic_name.map_or(format!("JOINKEY_{joined}"), str::to_owned), left_key.sql_type.clone()));
            meanings.push(synthetic);
        }
        let join = Join { kind: clause.kind, left_key, right_key, method };
        let step = self.append(&mut left, Operator::Join(join), detail(clause.kind, method, on));
        step.inputs.push(right.step);
        step.columns.extend(columns);
        left.meanings.extend(meanings);
        Ok(left)
    }

    fn method(&self, left: &Rows, right: &Rows, clause: &Located<ast::Join>, on: &Condition) -> Result<JoinMethod, Error> {
        let left_step = &self.steps[left.step];
        if self.steps[right.step].kind == SourceKind::Stream {
            if left_step.kind == SourceKind::Table {
                return Err(clause
                    .error("A table can't join a stream.")
                    .with_hint("Put the stream first: FROM stream JOIN table."));
            }
            return within(clause).map(JoinMethod::StreamStream);
        }
        if let Some(within) = &clause.within {
            return Err(within.error("Only a join of two streams has WITHIN.").with_hint("Remove WITHIN."));
        }
        if !right.has_key(from_ref(&on.right)) {
            let hint = if right.key.len() == 1 { "Use that column in ON." } else { "Declare the key as one STRUCT column." };
            let message = format!("A join needs the whole primary key of {}: {}.", clause.right.name, listed(right.key.concat()));
            return Err(on.right.error(message).with_hint(hint));
        }
        let (method, name) = match left_step.kind {
            SourceKind::Stream => (JoinMethod::StreamTable, "A join of a stream with a table"),
            SourceKind::Table if left.has_key(from_ref(&on.left)) => return Ok(JoinMethod::TableTable),
            SourceKind::Table if left_step.inputs.is_empty() => (JoinMethod::ForeignKey, "A join on a foreign key"),
            SourceKind::Table => {
                let hint = "Put this join first, or create a table from the joins before it.";
                return Err(on.left.error("Only the first join of a query can use a foreign key.").with_hint(hint));
            }
        };
        if matches!(clause.kind, JoinKind::Right | JoinKind::Full) {
            return Err(clause.error(format!("{name} can't be RIGHT or FULL.")).with_hint("Use JOIN or LEFT JOIN."));
        }
        Ok(method)
    }
}

fn within(clause: &Located<ast::Join>) -> Result<Within, Error> {
    let Some(&ast::Within { before_ms, after_ms, grace_ms }) = clause.within.as_deref() else {
        return Err(clause
            .error("A join of two streams needs WITHIN.")
            .with_hint("Add a duration before ON, such as WITHIN 1 HOUR."));
    };
    let default_ms = (RETENTION_MS_DEFAULT - before_ms - after_ms).max(0);
    Ok(Within { before_ms, after_ms, grace_ms: grace_ms.unwrap_or(default_ms), has_grace: grace_ms.is_some() })
}

fn check_inputs(left: &Step, right: &Step, method: JoinMethod) -> Result<(), Error> {
    let windows = |step: &Step| match step.window.map(|window| window.size_ms) {
        None => "no windows".into(),
        Some(None) => "session windows".into(),
        Some(Some(size_ms)) => format!("windows of {}", duration_to_text(size_ms)),
    };
    let name = &right.detail;
    if windows(left) != windows(right) {
        let message = format!("The keys on the left have {}, but those of {name} have {}.", windows(left), windows(right));
        return Err(Error::new(message).with_hint("Join sources with the same windows."));
    }
    if method == JoinMethod::ForeignKey && right.window.is_some() {
        return Err(Error::new("A foreign key can't refer to a windowed table.").with_hint("Join on both primary keys."));
    }
    if method != JoinMethod::ForeignKey && left.partitions != right.partitions {
        let message = format!("The left side has {} partitions, but {name} has {}.", left.partitions, right.partitions);
        return Err(
            Error::new(message).with_hint(format!("Copy {name} WITH (PARTITIONS={}), and join the copy.", left.partitions))
        );
    }
    Ok(())
}

fn detail(kind: JoinKind, method: JoinMethod, on: &Condition) -> String {
    let mut text = format!("{kind:?}").to_uppercase();
    if let JoinMethod::StreamStream(within) = method {
        text += &format!(" WITHIN ({}, {})", duration_to_text(within.before_ms), duration_to_text(within.after_ms));
        if within.has_grace {
            text += &format!(" GRACE PERIOD {}", duration_to_text(within.grace_ms));
        }
    }
    format!("{text} ON {} = {}", on.left, on.right)
}
