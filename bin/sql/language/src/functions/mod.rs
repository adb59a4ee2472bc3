//! The registry of functions. An entry has the name, the signatures, the description and the code, and the book's page is made
//! from it.

mod aggregate;
mod arrays;
mod bytes;
mod call;
mod dates;
mod json;
mod lambdas;
mod maps;
mod masks;
mod nulls;
mod numbers;
mod regex;
mod resolve;
mod signature;
mod strings;
mod table;
mod urls;
mod version_1;

use std::fmt;

pub use aggregate::Aggregate;
use call::Call;
pub use call::Callable;
pub(crate) use call::RecentPatterns;
pub use signature::{Parameter, Signature};
pub use table::TableFunction;

use crate::{Failure, Value};

pub(crate) static CATEGORIES: [(&str, &[Function]); 14] = [
    ("Aggregates", aggregate::FUNCTIONS),
    ("Table functions", table::FUNCTIONS),
    ("Nulls and choices", nulls::FUNCTIONS),
    ("Numbers", numbers::FUNCTIONS),
    ("Strings", strings::FUNCTIONS),
    ("Masks", masks::FUNCTIONS),
    ("Regular expressions", regex::FUNCTIONS),
    ("Bytes", bytes::FUNCTIONS),
    ("Dates and times", dates::FUNCTIONS),
    ("Arrays", arrays::FUNCTIONS),
    ("Maps", maps::FUNCTIONS),
    ("Lambdas", lambdas::FUNCTIONS),
    ("JSON", json::FUNCTIONS),
    ("URLs", urls::FUNCTIONS),
];

/// All functions, by name.
pub fn all() -> Vec<&'static Function> {
    let mut all = Vec::from_iter(CATEGORIES.iter().flat_map(|(_, functions)| *functions));
    all.sort_by_key(|function| function.name);
    all
}

/// The function with this name, in any case.
pub fn find(name: &str) -> Option<&'static Function> {
    CATEGORIES.iter().flat_map(|(_, functions)| *functions).find(|function| function.name.eq_ignore_ascii_case(name))
}

/// An entry of the registry.
#[derive(Debug)]
pub struct Function {
    /// The name, in upper case.
    pub name: &'static str,
    /// One line about the result.
    pub description: &'static str,
    /// The signatures, in the notation of [`signature`].
    forms: &'static str,
    body: Body,
}

type Outcome = Result<Value, Failure>;
type Code = fn(&mut Call) -> Outcome;

#[derive(Clone, Copy, Debug)]
enum Body {
    /// A null argument gives null, and the code does not run.
    Strict(Code),
    /// The code sees null arguments.
    Lenient(Code),
    /// The code returns an array, with one element for each row.
    Table(Code),
    Aggregate(aggregate::Start),
}

const fn strict(name: &'static str, forms: &'static str, description: &'static str, code: Code) -> Function {
    Function { name, description, forms, body: Body::Strict(code) }
}

const fn lenient(name: &'static str, forms: &'static str, description: &'static str, code: Code) -> Function {
    Function { name, description, forms, body: Body::Lenient(code) }
}

impl Function {
    /// Where a query may call it.
    pub fn kind(&self) -> FunctionKind {
        match self.body {
            Body::Strict(_) | Body::Lenient(_) => FunctionKind::Scalar,
            Body::Table(_) => FunctionKind::Table,
            Body::Aggregate(_) => FunctionKind::Aggregate,
        }
    }

    /// Its heading in the book.
    pub fn category(&self) -> &'static str {
        let found = CATEGORIES.iter().find(|(_, functions)| functions.iter().any(|function| function.name == self.name));
        found.map_or("", |(category, _)| category)
    }

    /// The ways to call it. The first that fits wins.
    pub fn signatures(&self) -> Vec<Signature> {
        self.forms().flat_map(Signature::without_options).collect()
    }

    /// The signatures, with their optional parameters.
    pub(crate) fn forms(&self) -> impl Iterator<Item = Signature> {
        self.forms.split("; ").map(Signature::new)
    }
}

/// The three kinds of functions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FunctionKind {
    /// One value from one row.
    Scalar,
    /// One value from the rows of a group.
    Aggregate,
    /// Any number of rows from one row.
    Table,
}

impl fmt::Display for FunctionKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Scalar => "SCALAR",
            Self::Aggregate => "AGGREGATE",
            Self::Table => "TABLE",
        })
    }
}
