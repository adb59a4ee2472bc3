//! [`bind`]: resolves the names of an expression, and checks its types.

use super::arithmetic;
use super::coerce::{admit, admit_to_list, convert, example};
use crate::ast::{Arithmetic, Expression, ExpressionKind, Located, Name, TypeName};
use crate::cast::can_cast;
use crate::limits::EXPRESSION_TYPE_PARTS_MAX;
use crate::sql_type::listed;
use crate::{Column, Error, Expr, ExprKind, Field, Position, SqlType, Value, cast, decimal};

/// The names that an expression can use.
pub trait Scope {
    /// Resolves `source.name`.
    fn column(&mut self, source: Option<&str>, name: &str, position: Position) -> Result<Expr, Error>;

    /// Replaces a part that an earlier step computed: a key of `GROUP BY`, or a call of an aggregate or table function. The binder
    /// asks for every part but literals, from the outside in, and refuses such a call if it stays.
    fn replace(&mut self, _expression: &Expression) -> Result<Option<Expr>, Error> {
        Ok(None)
    }

    /// Resolves a name of `CREATE TYPE`.
    fn custom_type(&self, _name: &str) -> Option<SqlType> {
        None
    }

    /// The value of a setting such as `ksql.functions.collect_list.limit`.
    fn setting(&self, _name: &str) -> Option<String> {
        None
    }
}

/// The scope of one row without the name of a source.
#[derive(Clone, Copy, Debug)]
pub struct Columns<'a>(pub &'a [Column]);

impl Scope for Columns<'_> {
    fn column(&mut self, source: Option<&str>, name: &str, position: Position) -> Result<Expr, Error> {
        let index = self.0.iter().position(|column| source.is_none() && column.name == name).ok_or_else(|| {
            Error::at(position, format!("The column {} does not exist.", Expression::column(source, name, position)))
                .with_hint("A string needs 'single quotes'.")
                .suggest(name, self.0.iter().map(|column| &column.name))
        })?;
        Ok(Expr::column(index, self.0[index].sql_type.clone()))
    }
}

/// Gives an expression its types. A bare `NULL` has none, and is refused.
pub fn bind(expression: &Expression, scope: &mut dyn Scope) -> Result<Expr, Error> {
    Binder::new(scope).bind(expression)
}

/// Binds an expression that must be a `BOOLEAN`.
pub fn bind_condition(expression: &Expression, scope: &mut dyn Scope) -> Result<Expr, Error> {
    Binder::new(scope).condition(expression)
}

/// A bound operand. `None` is a `NULL` that gets its type from its neighbours.
pub(crate) type Operand = Located<Option<Expr>>;

impl Operand {
    pub(crate) fn convert(self, to: &SqlType) -> Result<Expr, Error> {
        let typed = self.node.unwrap_or_else(|| Expr::literal(Value::Null, to.clone()));
        convert(typed, to).map_err(|error| error.or_at(self.position))
    }

    /// For a place that takes any type.
    pub(crate) fn into_any(self) -> Expr {
        self.node.unwrap_or(Expr::literal(Value::Null, SqlType::String))
    }
}

pub(crate) struct Binder<'a> {
    pub scope: &'a mut dyn Scope,
    /// The parameters of the lambdas around this place.
    pub parameters: Vec<Field>,
    /// The parts of all types so far.
    type_parts: usize,
}

impl<'a> Binder<'a> {
    pub fn new(scope: &'a mut dyn Scope) -> Self {
        Self { scope, parameters: Vec::new(), type_parts: 0 }
    }

    pub fn bind(&mut self, expression: &Expression) -> Result<Expr, Error> {
        if !matches!(expression.node, ExpressionKind::Literal(_))
            && let Some(computed) = self.scope.replace(expression)?
        {
            return Ok(computed);
        }
        let bound = self.bind_kind(expression).and_then(|bound| self.count(&bound.sql_type).map(|()| bound));
        bound.map_err(|error| error.or_at(expression.position))
    }

    fn count(&mut self, sql_type: &SqlType) -> Result<(), Error> {
        self.type_parts += sql_type.count_parts()?;
        if self.type_parts <= EXPRESSION_TYPE_PARTS_MAX {
            return Ok(());
        }
        Err(Error::new(format!("The types in the expression have more than {EXPRESSION_TYPE_PARTS_MAX} parts together."))
            .with_hint("Compute a part of it in another stream."))
    }

    pub fn operand(&mut self, expression: &Expression) -> Result<Operand, Error> {
        Ok(Operand::new(if expression.is_null() { None } else { Some(self.bind(expression)?) }, expression.position))
    }

    fn bind_kind(&mut self, expression: &Expression) -> Result<Expr, Error> {
        use ExpressionKind::*;
        let boolean = |kind| Expr { kind, sql_type: SqlType::Boolean };
        match &expression.node {
            Literal(value) => literal_type(value).map(|sql_type| Expr::literal(value.clone(), sql_type)),
            Unit(ms) => Ok(Expr::literal(Value::Bigint(*ms), SqlType::Bigint)),
            Column { source, name } => self.scope.column(source.as_deref(), name, expression.position),
            Parameter(name) => self.parameter(name),
            Field { base, name } => self.bind(base).and_then(|base| field(base, name)),
            Subscript { base, index } => self.subscript(base, index),
            Negate(value) => self.bind(value).and_then(negate),
            Arithmetic { operator, left, right } => self.arithmetic(*operator, left, right),
            Comparison { operator, left, right } => self.comparison(*operator, left, right).map(boolean),
            And(operands) => self.conditions(operands.iter()).map(ExprKind::And).map(boolean),
            Or(operands) => self.conditions(operands.iter()).map(ExprKind::Or).map(boolean),
            Not(operand) => self.condition(operand).map(|operand| boolean(ExprKind::Not(operand.into()))),
            IsNull(value) => self.operand(value).map(|value| boolean(ExprKind::IsNull(value.into_any().into()))),
            Between { value, low, high } => self.between(value, low, high).map(boolean),
            In { value, list } => {
                self.candidates(value, list.iter().collect()).map(|(value, list)| boolean(ExprKind::In { value, list }))
            }
            Like { value, pattern, escape } => self.like(value, pattern, *escape).map(boolean),
            Case { operand, branches, otherwise } => self.case(operand.as_deref(), branches, otherwise.as_deref()),
            Cast { value, target } => self.cast(value, target),
            Call { name, arguments } => self.call(name, arguments),
            Lambda { .. } => Err(Error::new("A lambda can't stand here.").with_hint("Give it to TRANSFORM, FILTER or REDUCE.")),
            Array(elements) => self.array(elements),
            Map(entries) => self.map(entries),
            Struct(fields) => self.structure(fields),
        }
    }

    /// Binds an expression that must have the type `to`, or a narrower one.
    pub fn expect(&mut self, expression: &Expression, to: &SqlType) -> Result<Expr, Error> {
        let operand = self.operand(expression)?;
        match operand.node.as_ref().filter(|found| admit(to, found).as_ref() != Some(to)) {
            Some(found) => Err(mismatch(&found.sql_type, to).or_at(expression.position)),
            None => operand.convert(to),
        }
    }

    /// Binds expressions, and converts them to the type that `admit` finds for all.
    pub(super) fn unify(
        &mut self,
        items: Vec<&Expression>,
        admit: fn(&SqlType, &Expr) -> Option<SqlType>,
    ) -> Result<(Vec<Expr>, SqlType), Error> {
        let (mut operands, mut common) = (Vec::new(), None);
        for item in items {
            let operand = self.operand(item)?;
            if let Some(next) = &operand.node {
                let so_far = common.as_ref().unwrap_or(&next.sql_type);
                self.count(so_far)?;
                common = Some(admit(so_far, next).ok_or_else(|| mismatch(&next.sql_type, so_far).or_at(item.position))?);
            }
            operands.push(operand);
        }
        let common = common.ok_or_else(|| no_type("No item tells the type of this expression."))?;
        Ok((operands.into_iter().map(|operand| operand.convert(&common)).collect::<Result<_, _>>()?, common))
    }

    fn parameter(&self, name: &str) -> Result<Expr, Error> {
        let index = self.parameters.iter().position(|parameter| parameter.name == name).ok_or_else(|| {
            Error::new(format!("An aggregate or table function can't read the parameter {name}."))
                .with_hint("Move the call out of the lambda.")
        })?;
        Ok(Expr { kind: ExprKind::Parameter(index), sql_type: self.parameters[index].sql_type.clone() })
    }

    fn arithmetic(&mut self, operator: Arithmetic, left: &Expression, right: &Expression) -> Result<Expr, Error> {
        arithmetic::bind(operator, self.bind(left)?, self.bind(right)?)
    }

    fn subscript(&mut self, base: &Expression, index: &Expression) -> Result<Expr, Error> {
        let base = self.bind(base)?;
        let (index, result) = match &base.sql_type {
            SqlType::Array(element) => match self.bind(index)? {
                whole @ Expr { sql_type: SqlType::Integer | SqlType::Bigint, .. } => (whole, element),
                other => return Err(mismatch(&other.sql_type, &SqlType::Integer).or_at(index.position)),
            },
            SqlType::Map(key, value) => (self.expect(index, key)?, value),
            other => return Err(Error::new(format!("{other} has no elements.")).with_hint(ACCESS)),
        };
        Ok(Expr { sql_type: SqlType::clone(result), kind: ExprKind::Subscript { base: base.into(), index: index.into() } })
    }

    fn case(
        &mut self,
        operand: Option<&Expression>,
        branches: &[(Expression, Expression)],
        otherwise: Option<&Expression>,
    ) -> Result<Expr, Error> {
        let whens = branches.iter().map(|(when, _)| when);
        let (operand, whens) = match operand {
            Some(operand) => self.candidates(operand, whens.collect()).map(|(operand, whens)| (Some(operand), whens))?,
            None => (None, self.conditions(whens)?),
        };
        let (mut results, sql_type) = self.unify(branches.iter().map(|(_, then)| then).chain(otherwise).collect(), admit)?;
        let otherwise = otherwise.and_then(|_| results.pop()).unwrap_or_else(|| Expr::literal(Value::Null, sql_type.clone()));
        let branches = whens.into_iter().zip(results).collect();
        Ok(Expr { kind: ExprKind::Case { operand, branches, otherwise: otherwise.into() }, sql_type })
    }

    fn cast(&mut self, value: &Expression, target: &TypeName) -> Result<Expr, Error> {
        let to = target.resolve(&|name| self.scope.custom_type(name))?;
        let Some(value) = self.operand(value)?.node else { return Ok(Expr::literal(Value::Null, to)) };
        let from = &value.sql_type;
        if !can_cast(from, &to) {
            let hint = match (from, &to) {
                (SqlType::Bytes, _) | (_, SqlType::Bytes) => "Use TO_BYTES or FROM_BYTES.",
                _ if from.is_temporal() || to.is_temporal() => "Use FROM_UNIXTIME, UNIX_TIMESTAMP, FROM_DAYS or UNIX_DATE.",
                _ => "Build the value with CASE, ARRAY, MAP or STRUCT.",
            };
            return Err(Error::new(format!("{from} can't be cast to {to}.")).with_hint(hint));
        }
        Ok(match value.as_literal().map(|literal| cast(literal, from, &to)) {
            Some(constant) => Expr::literal(constant.unwrap_or_default(), to),
            None => Expr { kind: ExprKind::Cast(value.into()), sql_type: to },
        })
    }

    fn array(&mut self, elements: &[Expression]) -> Result<Expr, Error> {
        let (elements, element) = self.unify(elements.iter().collect(), admit_to_list)?;
        Ok(Expr { kind: ExprKind::Array(elements), sql_type: SqlType::array(element) })
    }

    fn map(&mut self, entries: &[(Expression, Expression)]) -> Result<Expr, Error> {
        let (keys, key) = self.unify(entries.iter().map(|(key, _)| key).collect(), admit_to_list)?;
        let (values, value) = self.unify(entries.iter().map(|(_, value)| value).collect(), admit_to_list)?;
        Ok(Expr { kind: ExprKind::Map(keys.into_iter().zip(values).collect()), sql_type: SqlType::map(key, value) })
    }

    fn structure(&mut self, fields: &[(Name, Expression)]) -> Result<Expr, Error> {
        let values: Vec<Expr> = fields.iter().map(|(_, value)| self.bind(value)).collect::<Result<_, _>>()?;
        let fields = fields.iter().zip(&values).map(|((name, _), value)| Field::new(&name.node, value.sql_type.clone()));
        Ok(Expr { sql_type: SqlType::structure(fields), kind: ExprKind::Struct(values) })
    }
}

const ACCESS: &str = "Write array[1], map['key'] or struct->field. EXTRACTJSONFIELD reads JSON in a string.";

fn field(base: Expr, name: &str) -> Result<Expr, Error> {
    let (index, sql_type) = base.sql_type.field(name).ok_or_else(|| no_field(&base.sql_type, name))?;
    Ok(Expr { sql_type: sql_type.clone(), kind: ExprKind::Field { base: base.into(), index } })
}

fn negate(value: Expr) -> Result<Expr, Error> {
    if !value.sql_type.is_number() {
        return Err(Error::new(format!("{} has no sign.", value.sql_type)).with_hint("CAST the operand to a number."));
    }
    Ok(Expr { sql_type: value.sql_type.clone(), kind: ExprKind::Negate(value.into()) })
}

pub(super) fn literal_type(value: &Value) -> Result<SqlType, Error> {
    match value {
        Value::Boolean(_) => Ok(SqlType::Boolean),
        Value::Integer(_) => Ok(SqlType::Integer),
        Value::Bigint(_) => Ok(SqlType::Bigint),
        Value::Double(_) => Ok(SqlType::Double),
        Value::Decimal(number) => decimal::type_of(number),
        Value::String(_) => Ok(SqlType::String),
        _ => Err(no_type("NULL has no type here.")),
    }
}

pub(super) fn no_field(base: &SqlType, name: &str) -> Error {
    let names = Vec::from_iter(base.fields().iter().map(|field| &field.name));
    let hint = if names.is_empty() { ACCESS.to_owned() } else { format!("Its fields are {}.", listed(&names)) };
    Error::new(format!("This {} has no field {name}.", base.base_name())).with_hint(hint).suggest(name, names)
}

pub(super) fn mismatch(found: &SqlType, expected: &SqlType) -> Error {
    Error::new(format!("This value has the type {found}, not {expected}.")).with_hint(example(expected))
}

fn no_type(message: &str) -> Error {
    Error::new(message).with_hint("Name the type, as in CAST(NULL AS STRING).")
}
