//! Expands the stars after `SELECT`, and names each column of the result.

use std::collections::BTreeSet;

use ottla_sql_language::ast::{Expression, ExpressionKind, Name, Query, SelectItem};
use ottla_sql_language::functions::FunctionKind;
use ottla_sql_language::{Aggregate, Column, Error, Position, SqlType, TableFunction, bind};

use super::Purpose;
use super::clauses::calls;
use super::names::{Names, Relation, as_column, numbered};
use super::scope::{Environment, StepScope};
use crate::limits::COLUMNS_MAX;
use crate::source::{SYSTEM_COLUMNS, SourceField};

/// A column of the result.
pub struct Item {
    pub name: String,
    pub expression: Expression,
}

pub fn expand(query: &Query, names: &Names, environment: Environment<'_>, purpose: Purpose<'_>) -> Result<Vec<Item>, Error> {
    let mut expander = Expander { query, names, purpose, generated: BTreeSet::new(), unnamed_last: "KSQL_COL_0".into() };
    let mut items = Vec::new();
    for item in &query.select {
        match &item.node {
            SelectItem::All(source) => items.extend(expander.star(source.as_ref(), item.position)?),
            SelectItem::AllFields(base) => items.extend(struct_fields(base, names, environment)?),
            SelectItem::Single { expression, alias } => items.push(expander.single(expression, alias.as_ref())?),
        }
        if items.len() > COLUMNS_MAX {
            return Err(item
                .error(format!("The result has more than {COLUMNS_MAX} columns."))
                .with_hint("Select fewer columns."));
        }
    }
    let mut seen = BTreeSet::new();
    if let Some(Item { name, expression }) = items.iter().find(|item| !seen.insert(&item.name)) {
        return Err(expression.error(format!("The result has two columns {name}.")).with_hint("Rename one with AS."));
    }
    Ok(items)
}

struct Expander<'a> {
    query: &'a Query,
    names: &'a Names,
    purpose: Purpose<'a>,
    generated: BTreeSet<String>,
    unnamed_last: String,
}

impl Expander<'_> {
    fn single(&mut self, expression: &Expression, alias: Option<&Name>) -> Result<Item, Error> {
        let name = alias.map_or_else(|| self.name_of(expression), |alias| alias.node.clone());
        if self.purpose.is_persistent() && SYSTEM_COLUMNS.contains(&name.as_str()) {
            let error = expression.error(format!("{name} is the name of a system column, which a result can't store."));
            return Err(error.with_hint("Give the column another name with AS."));
        }
        Ok(Item { name, expression: expression.clone() })
    }

    fn name_of(&mut self, expression: &Expression) -> String {
        match (as_column(expression), &expression.node) {
            (Some((Some(source), name)), _) if self.names.owners(name).len() > 1 => format!("{source}_{name}"),
            (Some((_, name)), _) => name.to_owned(),
            (None, ExpressionKind::Field { name, .. }) => self.unused_name(name),
            (None, _) => {
                self.unnamed_last = self.unused_name(&self.unnamed_last.clone());
                self.unnamed_last.clone()
            }
        }
    }

    fn unused_name(&mut self, first: &str) -> String {
        let is_free = |name: &String| self.names.owners(name).is_empty() && self.generated.insert(name.clone());
        numbered(first).find(is_free).expect("the numbers do not end")
    }

    fn star(&mut self, source: Option<&Name>, position: Position) -> Result<Vec<Item>, Error> {
        let names = self.names;
        let relations = match source {
            Some(source) => std::slice::from_ref(names.relation(source, source.position)?),
            None => &names.relations[..],
        };
        let mut items: Vec<_> = relations.iter().flat_map(|relation| self.columns_of(relation, position)).collect();
        if relations.len() < names.relations.len() {
            return Ok(items);
        }
        if let Some(name) = &names.synthetic_key {
            items.insert(0, Item { name: name.clone(), expression: Expression::column(None, name, position) });
        }
        let mut keys = Vec::new();
        for key in self.query.partition_by.iter().filter(|key| !key.is_null()) {
            match items.iter().position(|item| item.expression == *key) {
                Some(at) => keys.push(items.remove(at)),
                None if self.selects(key) => {}
                None => keys.push(Item { name: self.name_of(key), expression: key.clone() }),
            }
        }
        keys.append(&mut items);
        Ok(keys)
    }

    fn selects(&self, key: &Expression) -> bool {
        self.query.select.iter().any(|item| matches!(&item.node, SelectItem::Single { expression, .. } if expression == key))
    }

    /// The key comes first, unless `PARTITION BY` replaces it. Such a query also keeps the pseudo columns of a join, as in ksqlDB.
    fn columns_of(&self, relation: &Relation, position: Position) -> Vec<Item> {
        let (is_join, is_rekeyed) = (self.names.is_join(), !self.query.partition_by.is_empty());
        let is_hidden = |field: SourceField| {
            (field.is_pseudo() && !(is_join && is_rekeyed))
                || (field.is_window_bound() && self.purpose.is_persistent() && !is_join)
        };
        let mut fields: Vec<_> = relation.fields.iter().filter(|(field, _)| !is_hidden(*field)).collect();
        if !is_rekeyed {
            fields.sort_by_key(|(field, _)| !(field.is_key() || field.is_window_bound()));
        }
        let item = |name| Item {
            name: self.names.full_name(relation, name),
            expression: self.names.reference(relation, name, position),
        };
        fields.into_iter().map(|(_, column)| item(&column.name)).collect()
    }
}

/// Expands `base->*`.
fn struct_fields(base: &Expression, names: &Names, environment: Environment<'_>) -> Result<Vec<Item>, Error> {
    let sql_type = type_of(base, names, environment)?;
    let SqlType::Struct(fields) = &sql_type else {
        return Err(base.error(format!("{base} has the type {sql_type}, which has no fields.")).with_hint("Remove ->*."));
    };
    let field = |name: &String| {
        Expression::new(ExpressionKind::Field { base: Box::new(base.clone()), name: name.clone() }, base.position)
    };
    Ok(fields
        .iter()
        .take(COLUMNS_MAX + 1)
        .map(|Column { name, .. }| Item { name: name.clone(), expression: field(name) })
        .collect())
}

/// The type of an expression, before the plan has steps.
fn type_of(expression: &Expression, names: &Names, environment: Environment<'_>) -> Result<SqlType, Error> {
    let (mut meanings, mut columns) = (Vec::new(), Vec::new());
    for relation in &names.relations {
        meanings
            .extend(relation.fields.iter().map(|(_, column)| Some(names.reference(relation, &column.name, expression.position))));
        columns.extend(relation.fields.iter().map(|(_, column)| column.clone()));
    }
    for kind in [FunctionKind::Table, FunctionKind::Aggregate] {
        for call in calls(std::iter::once(expression), kind)? {
            let scope = &mut StepScope { environment, meanings: &meanings, columns: &columns };
            let is_table = kind == FunctionKind::Table;
            let sql_type =
                if is_table { TableFunction::bind(&call, scope)?.sql_type } else { Aggregate::bind(&call, scope)?.sql_type };
            columns.push(Column::new("", sql_type));
            meanings.push(Some(call));
        }
    }
    Ok(bind(expression, &mut StepScope { environment, meanings: &meanings, columns: &columns })?.sql_type)
}
