//! Finds the column behind each name in a query, and gives it one spelling.
//!
//! In a join, a column has its source's alias. Without a join it has none. A column that the query makes itself has none either:
//! the bounds of its window, and the synthetic key of its join.

use std::collections::BTreeSet;
use std::sync::Arc;

use ottla_sql_language::ast::{self, Expression, ExpressionKind, Query, SelectItem};
use ottla_sql_language::{Column, Error, Position, quote_name};

use crate::source::{Source, SourceField, WINDOW_BOUNDS, listed};

/// A stream or table after `FROM` or `JOIN`.
pub struct Relation {
    pub alias: String,
    pub source: Arc<Source>,
    pub fields: Vec<(SourceField, Column)>,
    names: BTreeSet<String>,
}

/// The columns that a query can name.
pub struct Names {
    pub relations: Vec<Relation>,
    /// The name of the join's key, if no column of a source holds that key.
    pub synthetic_key: Option<String>,
}

impl Names {
    pub fn new<'a>(sources: impl Iterator<Item = (&'a ast::Relation, Arc<Source>)>) -> Result<Self, Error> {
        let mut relations: Vec<Relation> = Vec::new();
        for (ast::Relation { name, alias }, source) in sources {
            let alias = alias.as_ref().unwrap_or(name);
            if relations.iter().any(|other| other.source.name == source.name) {
                let hint = "Declare a second stream or table over the same topic, and join that one.";
                return Err(name.error(format!("The query joins {name} with itself.")).with_hint(hint));
            }
            if relations.iter().any(|other| other.alias == alias.node) {
                return Err(alias.error(format!("Two sources have the name {alias}.")).with_hint("Give one another alias."));
            }
            let fields = source.fields();
            let names = fields.iter().map(|(_, column)| column.name.clone()).collect();
            relations.push(Relation { alias: alias.node.clone(), source, fields, names });
        }
        Ok(Self { relations, synthetic_key: None })
    }

    pub fn is_join(&self) -> bool {
        self.relations.len() > 1
    }

    /// A reference to a column, in its one spelling.
    pub fn reference(&self, relation: &Relation, name: &str, position: Position) -> Expression {
        Expression::column(self.is_join().then_some(relation.alias.as_str()), name, position)
    }

    /// The name of a column in the result of `*`.
    pub fn full_name(&self, relation: &Relation, name: &str) -> String {
        if self.is_join() { format!("{}_{name}", relation.alias) } else { name.to_owned() }
    }

    /// The sources that have a column of this name.
    pub fn owners(&self, name: &str) -> Vec<&Relation> {
        self.relations.iter().filter(|relation| relation.names.contains(name)).collect()
    }

    pub fn relation(&self, name: &str, position: Position) -> Result<&Relation, Error> {
        let by_alias = self.relations.iter().find(|relation| relation.alias == name);
        by_alias.or_else(|| self.relations.iter().find(|relation| relation.source.name == name)).ok_or_else(|| {
            let hint = if self.owners(name).is_empty() {
                format!("Use {}.", listed(self.relations.iter().map(|relation| quote_name(&relation.alias))))
            } else {
                format!("Write {}->field for a field of a struct.", quote_name(name))
            };
            Error::at(position, format!("The query has no source {name}.")).with_hint(hint)
        })
    }

    /// A copy of the query with one spelling for each column, except in `ON`.
    pub fn resolve_clauses(&self, query: &Query) -> Result<Query, Error> {
        let mut query = query.clone();
        let bounds: &[&str] = if query.window.is_some() { &WINDOW_BOUNDS } else { &[] };
        for item in &mut query.select {
            if let SelectItem::AllFields(expression) | SelectItem::Single { expression, .. } = &mut item.node {
                self.resolve(expression, bounds)?;
            }
        }
        for expression in
            query.filter.iter_mut().chain(&mut query.group_by).chain(&mut query.partition_by).chain(&mut query.having)
        {
            self.resolve(expression, &[])?;
        }
        Ok(query)
    }

    /// Rewrites the columns in an expression. `bounds` names the bounds of the query's own window.
    pub fn resolve(&self, expression: &mut Expression, bounds: &[&str]) -> Result<(), Error> {
        let position = expression.position;
        let Some((source, name)) = as_column(expression) else {
            return expression.children_mut().into_iter().try_for_each(|child| self.resolve(child, bounds));
        };
        let named = source.map(|source| self.relation(source, position)).transpose()?;
        if bounds.contains(&name) || (named.is_none() && self.synthetic_key.as_deref() == Some(name)) {
            *expression = Expression::column(None, name, position);
            return Ok(());
        }
        let mut owners = self.owners(name);
        owners.retain(|owner| named.is_none_or(|named| named.alias == owner.alias));
        *expression = match owners[..] {
            [] => return Err(self.unknown_column(named, name, position)),
            [owner] => self.reference(owner, name, position),
            _ => {
                let hint = format!("Write one of {}.", listed(owners.iter().map(|owner| self.reference(owner, name, position))));
                return Err(expression.error(format!("The column {name} is ambiguous.")).with_hint(hint));
            }
        };
        Ok(())
    }

    fn unknown_column(&self, named: Option<&Relation>, name: &str, position: Position) -> Error {
        if WINDOW_BOUNDS.contains(&name) {
            return misplaced_bound(name, position);
        }
        let searched = named.map_or(&self.relations[..], std::slice::from_ref);
        let sources = listed(searched.iter().map(|relation| &relation.source.name));
        let error = Error::at(position, format!("The column {name} does not exist in {sources}."));
        let known = || searched.iter().flat_map(|relation| &relation.names);
        match known().find(|known| known.eq_ignore_ascii_case(name)) {
            Some(known) => error.with_hint(format!("Did you mean {}? Only a quoted name keeps its case.", quote_name(known))),
            None if name == "ROWKEY" => error.with_hint("Use the column that the source declares with KEY or PRIMARY KEY."),
            None => error.with_hint("DESCRIBE lists the columns. A string needs single quotes.").suggest(name, known()),
        }
    }
}

pub fn misplaced_bound(name: &str, position: Position) -> Error {
    Error::at(position, format!("{name} is not available here."))
        .with_hint("A query with a WINDOW clause has its bounds only after SELECT, outside of aggregate functions.")
}

/// The source and the name, if the expression is only a column.
pub fn as_column(expression: &Expression) -> Option<(Option<&str>, &str)> {
    if let ExpressionKind::Column { source, name } = &expression.node { Some((source.as_deref(), name)) } else { None }
}

/// `NAME`, `NAME_1`, `NAME_2` and so on. A name that ends with a number continues from that number.
pub fn numbered(name: &str) -> impl Iterator<Item = String> {
    let suffix = name.rsplit_once('_').and_then(|(base, number)| Some((base, number.parse::<u32>().ok()?)));
    let (base, number) = suffix.unwrap_or((name, 0));
    std::iter::once(name.to_owned()).chain((u64::from(number) + 1..).map(move |number| format!("{base}_{number}")))
}
