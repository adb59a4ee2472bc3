//! The syntax tree: statements as the user wrote them, with names folded and variables replaced.
//!
//! The tree knows no catalog and no types of expressions. `==` ignores positions. `Display` prints SQL that parses to an equal tree.

mod expression;
mod print;
mod print_expression;
mod query;
mod statement;

use std::fmt;
use std::ops::Deref;

pub use expression::*;
pub(crate) use print_expression::Precedence;
pub use query::*;
pub use statement::*;

use crate::{Error, Position};

/// A part of a statement, and the place where it starts.
#[derive(Clone, Debug, Default)]
pub struct Located<T> {
    /// The part.
    pub node: T,
    /// The place. For an operator between two operands, it is the place of the operator.
    pub position: Position,
}

/// A name: in upper case, unless the user quoted it. `Display` prints it without quotes.
pub type Name = Located<String>;

impl<T> Located<T> {
    /// Gives `node` a place.
    pub fn new(node: T, position: Position) -> Self {
        Self { node, position }
    }

    /// An error at this place.
    pub fn error(&self, message: impl Into<String>) -> Error {
        Error::at(self.position, message)
    }
}

impl<T> Deref for Located<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.node
    }
}

impl<T: PartialEq> PartialEq for Located<T> {
    fn eq(&self, other: &Self) -> bool {
        self.node == other.node
    }
}

impl<T: fmt::Display> fmt::Display for Located<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.node.fmt(f)
    }
}
