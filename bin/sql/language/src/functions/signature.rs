//! [`Signature`]: the parameters and the result of a function, written as `text STRING, length INT? -> STRING`.
//!
//! `?` marks an optional parameter, and `...` one or more arguments. `ANY` takes every type. Another word that is no type is a
//! variable, with one type in all its places: `NUMBER` is a number, `TEXT` a string or bytes, and `SIMPLE` no array, map or struct.

use std::collections::BTreeMap;
use std::fmt;

use crate::sql_type::listed;
use crate::typed::coerce::widen;
use crate::{Expr, Field, SqlType};

/// One way to call a function. `Display` prints the parameters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Signature {
    /// The parameters.
    pub parameters: Vec<Parameter>,
    /// The type of the result.
    pub returns: &'static str,
}

/// A parameter of a function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Parameter {
    /// The name, in lower case.
    pub name: &'static str,
    /// A type, which may have variables such as `T`.
    pub type_name: &'static str,
    /// Whether it takes one or more arguments.
    pub is_variadic: bool,
    is_optional: bool,
}

impl Signature {
    pub(super) fn new(form: &'static str) -> Self {
        let (mut rest, returns) = form.split_once("-> ").expect("every form of the registry has a result");
        let mut parameters = Vec::new();
        while let Some((name, after)) = rest.split_once(' ') {
            // Types have commas too, but no small letters.
            let (written, next) = after.split_at(after.find(char::is_lowercase).unwrap_or(after.len()));
            let type_name = written.trim_end_matches([',', ' ', '?', '.']);
            parameters.push(Parameter {
                name,
                type_name,
                is_variadic: written.contains('.'),
                is_optional: written.contains('?'),
            });
            rest = next;
        }
        Self { parameters, returns }
    }

    /// One signature for each number of optional parameters.
    pub(super) fn without_options(self) -> impl Iterator<Item = Self> {
        let required = self.parameters.iter().filter(|parameter| !parameter.is_optional).count();
        (required..=self.parameters.len()).map(move |count| {
            let parameters = self.parameters[..count].iter().map(|parameter| Parameter { is_optional: false, ..*parameter });
            Self { parameters: parameters.collect(), returns: self.returns }
        })
    }

    /// The parameter of each of `count` arguments.
    pub(super) fn spread(&self, count: usize) -> Option<Vec<Parameter>> {
        let more = count.checked_sub(self.parameters.len())?;
        let repeated = self.parameters.iter().flat_map(|one| vec![*one; if one.is_variadic { 1 + more } else { 1 }]);
        Some(Vec::from_iter(repeated)).filter(|all| all.len() == count)
    }
}

impl fmt::Display for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&listed(self.parameters.iter().map(|Parameter { name, type_name, is_variadic, is_optional }| {
            let text = format!("{name} {type_name}{}", if *is_variadic { "..." } else { "" });
            if *is_optional { format!("[{text}]") } else { text }
        })))
    }
}

/// The types that the variables of a signature have in one call.
#[derive(Default)]
pub(super) struct Bindings(BTreeMap<&'static str, SqlType>);

impl Bindings {
    /// Whether an argument fits. It widens the variables in `pattern`.
    pub fn admit(&mut self, pattern: &'static str, argument: &Expr) -> bool {
        is_text_literal(argument) && self.resolve(pattern).is_some_and(|known| known.is_temporal())
            || self.admit_type(pattern, &argument.sql_type)
    }

    fn admit_type(&mut self, pattern: &'static str, found: &SqlType) -> bool {
        if let Some((base, parts)) = compound(pattern) {
            return base == found.base_name()
                && parts.into_iter().zip(found.parts()).all(|(part, found)| self.admit_type(part, found));
        }
        if let Some(wanted) = SqlType::simple(pattern) {
            return widen(&wanted, found) == Some(wanted);
        }
        let is_allowed = match pattern {
            "ANY" => return true,
            "NUMBER" => found.is_number(),
            "DECIMAL" => matches!(found, SqlType::Decimal { .. }),
            "TEXT" => matches!(found, SqlType::String | SqlType::Bytes),
            "SIMPLE" => !found.is_compound(),
            _ => true,
        };
        let common = widen(self.0.get(pattern).unwrap_or(found), found).filter(|_| is_allowed);
        common.map(|common| self.0.insert(pattern, common)).is_some()
    }

    /// The type of `pattern`, if all its variables have one.
    pub fn resolve(&self, pattern: &'static str) -> Option<SqlType> {
        if pattern == "DECIMAL(P, 0)" {
            let (precision, scale) = self.0.get("DECIMAL")?.digits()?;
            return SqlType::decimal(precision.saturating_sub(scale).max(1), 0).ok();
        }
        match compound(pattern) {
            None => SqlType::simple(pattern).or_else(|| self.0.get(pattern).cloned()),
            Some(("ARRAY", parts)) => self.resolve(parts[0]).map(SqlType::array),
            Some(("MAP", parts)) => Some(SqlType::map(self.resolve(parts[0])?, self.resolve(parts[1])?)),
            Some((_, fields)) => {
                let fields = fields.into_iter().filter_map(|field| field.split_once(' '));
                fields
                    .map(|(name, field)| Some(Field::new(name, self.resolve(field)?)))
                    .collect::<Option<_>>()
                    .map(SqlType::Struct)
            }
        }
    }
}

pub(super) fn is_text_literal(argument: &Expr) -> bool {
    argument.as_literal().is_some_and(|value| value.as_str().is_some())
}

fn compound(pattern: &'static str) -> Option<(&'static str, Vec<&'static str>)> {
    let (base, inside) = pattern.strip_suffix('>')?.split_once('<')?;
    Some((base, if base == "ARRAY" { vec![inside] } else { inside.split(", ").collect() }))
}
